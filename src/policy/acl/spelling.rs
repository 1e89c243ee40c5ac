//! A route may take several paths for one. None of them gets round a rule for another.

use std::sync::Arc;
use std::time::Duration;

use super::{Access, Acl, Pattern, Refusal, Verdict};
use crate::request::{Operation, Params, Spelling};

/// A request, as far as policies look at it.
pub struct Question<'q> {
    pub operation: Operation,
    /// Begins with the namespace, if any; that of a list ends in a slash.
    pub path: &'q str,
    pub spelling: Spelling,
    pub params: &'q Params,
    pub wrap_ttl: Option<Duration>,
    pub access: Access,
}

impl Acl {
    /// As [`Self::check`], of the path as it is written and as its route takes it. It never allows more.
    pub fn judge(&self, question: &Question<'_>) -> Verdict<'_> {
        let verdict = self.with_and_without_slash(question);
        if !question.spelling.ignores_case || !verdict.is_allowed() {
            return verdict;
        }
        let path = &lower_case(question.path);
        self.in_lower_case().with_and_without_slash(&Question { path, ..*question })
    }

    fn with_and_without_slash(&self, question: &Question<'_>) -> Verdict<'_> {
        let Question { operation, path, spelling, params, wrap_ttl, access } = *question;
        let verdict = self.check(operation, path, params, wrap_ttl, access);
        let bare = path.strip_suffix('/').filter(|_| verdict.is_allowed() && !operation.lists());
        let Some(bare) = bare else { return verdict };
        let bare = self.check(operation, bare, params, wrap_ttl, access);
        // `a/*` matches `a/`, and is meant for what is below `a`. A rule for `a/` itself is meant for `a`.
        let is_meant =
            !spelling.ignores_slash || verdict.pattern.is_some_and(|rule| rule.ends_with('/'));
        match bare.refusal {
            None => verdict,
            Some(Refusal::NoRule) if is_meant => verdict,
            Some(_) => bare,
        }
    }

    /// Rules have capitals too, as those of a template do.
    pub(super) fn in_lower_case(&self) -> &Self {
        self.lowered().map_or(self, Arc::as_ref)
    }

    /// `None` where that changes nothing.
    fn lowered(&self) -> Option<&Arc<Self>> {
        let lower = self.lower_case.get_or_init(|| {
            if !self.has_capitals() {
                return None;
            }
            let common = self.common.as_ref().map(|common| common.lowered().unwrap_or(common));
            let mut lower = Self { common: common.cloned(), ..Self::default() };
            for (shape, text, rule) in self.rules.iter() {
                lower.insert(Pattern { shape, text: lower_case(text) }, rule.clone());
            }
            Some(Arc::new(lower))
        });
        lower.as_ref()
    }

    pub(super) fn has_capitals(&self) -> bool {
        self.common.as_ref().is_some_and(|common| common.lowered().is_some())
            || self.rules.iter().any(|(_, text, _)| lower_case(text) != text)
    }
}

/// A sigma has a form of its own at the end of a word, which the end of a pattern need not be.
pub(super) fn lower_case(text: &str) -> String {
    text.to_lowercase().replace('ς', "σ")
}
