//! The names with which a list is answered.

use std::fmt;

use serde_json::Value;

use super::Params;

/// Many short texts in two allocations. As values of JSON each has one of its own, and to make, write and wipe
/// those was most of what a list of 10,000 cost.
#[derive(Clone, Default)]
pub struct Keys {
    /// All, with nothing between them.
    text: String,
    /// Where each ends in `text`.
    ends: Vec<usize>,
}

impl Keys {
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &str> {
        let mut start = 0;
        self.ends.iter().map(move |end| {
            self.text.get(std::mem::replace(&mut start, *end)..*end).unwrap_or_default()
        })
    }

    pub fn len(&self) -> usize {
        self.ends.len()
    }

    pub fn is_empty(&self) -> bool {
        self.ends.is_empty()
    }

    /// `{"keys": […]}`, for whoever looks into a reply's data.
    pub fn to_data(&self) -> Params {
        Params::from_iter([("keys".to_owned(), self.iter().collect::<Value>())])
    }

    /// All, with nothing between them.
    pub(super) fn joined(&self) -> &str {
        &self.text
    }
}

impl<S: AsRef<str>> FromIterator<S> for Keys {
    fn from_iter<I: IntoIterator<Item = S>>(names: I) -> Self {
        let mut text = String::new();
        let add = |name: S| {
            text.push_str(name.as_ref());
            text.len()
        };
        let ends = names.into_iter().map(add).collect();
        Self { text, ends }
    }
}

impl fmt::Debug for Keys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}
