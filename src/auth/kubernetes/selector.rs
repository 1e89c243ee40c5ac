//! Kubernetes' label selectors (`metav1.LabelSelector`): all that is demanded must hold.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_saphyr::Budget;

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub(super) struct Selector {
    match_labels: BTreeMap<String, String>,
    match_expressions: Vec<Expression>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Expression {
    key: String,
    operator: Operator,
    #[serde(default)]
    values: Vec<String>,
}

#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq)]
enum Operator {
    DoesNotExist,
    Exists,
    In,
    NotIn,
}

impl Selector {
    /// Whether it may be written.
    ///
    /// # Errors
    /// With what is wrong with it.
    pub(super) fn check(text: &str) -> Result<(), String> {
        if text.len() > BYTES_MAX {
            return Err(format!("it is longer than {BYTES_MAX} bytes"));
        }
        let budget =
            serde_saphyr::budget! { max_nodes: NODES_MAX, max_total_scalar_bytes: BYTES_MAX };
        Self::within(text, budget).map(drop)
    }

    /// One that is stored: older versions took more than [`Self::check`] does.
    ///
    /// # Errors
    /// With what is wrong with it.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        Self::within(text, Some(Budget::default()))
    }

    fn within(text: &str, budget: Option<Budget>) -> Result<Self, String> {
        // JSON is YAML too. As in Kubernetes, a value that reads as a number is none of a label.
        let options =
            serde_saphyr::options! { no_schema: true, with_snippet: false, budget: budget };
        let selector = serde_saphyr::from_str_with_options(text, options);
        let selector: Self = selector.map_err(|error| {
            format!("a label selector as JSON or YAML is expected, such as {EXAMPLE}: {error}")
        })?;
        for Expression { key, operator, values } in &selector.match_expressions {
            let wants_values = matches!(operator, Operator::In | Operator::NotIn);
            if wants_values == values.is_empty() {
                let have = if wants_values { "needs values" } else { "takes no values" };
                return Err(format!("{operator:?} of {key:?} {have}"));
            }
        }
        if selector.match_labels.is_empty() && selector.match_expressions.is_empty() {
            return Err("it demands nothing, and so would select every namespace".into());
        }
        Ok(selector)
    }

    pub(super) fn matches(&self, labels: &BTreeMap<String, String>) -> bool {
        let holds = |expression: &Expression| {
            let value = labels.get(&expression.key);
            match expression.operator {
                Operator::DoesNotExist => value.is_none(),
                Operator::Exists => value.is_some(),
                Operator::In => value.is_some_and(|value| expression.values.contains(value)),
                // As in Kubernetes, also where there is no such label.
                Operator::NotIn => value.is_none_or(|value| !expression.values.contains(value)),
            }
        };
        self.match_labels.iter().all(|(name, value)| labels.get(name) == Some(value))
            && self.match_expressions.iter().all(holds)
    }
}

/// As written, and with YAML's aliases expanded.
const BYTES_MAX: usize = 16 * 1024;

/// Keys, values, lists and maps, with aliases expanded.
const NODES_MAX: usize = 2048;

const EXAMPLE: &str = r#"{"matchLabels":{"team":"a"}}"#;

#[cfg(test)]
mod tests;
