//! The values of all metrics at one moment, and their two formats: Prometheus text and JSON.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::LazyLock;

use metrics::Key;
use serde_json::{Map, Value, json};

use super::names::{METRICS, Metric};
use crate::clock::Timestamp;

/// The value of every series.
pub(super) type Snapshot = BTreeMap<SeriesId, Reading>;

/// Identifies a series as Prometheus does, so keys that it would spell alike are one series.
#[derive(Clone, Eq, Ord, PartialEq, PartialOrd)]
pub(super) struct SeriesId {
    name: String,
    labels: Vec<(String, String)>,
}

pub(super) enum Reading {
    Counter(u64),
    Gauge(f64),
    /// `buckets` has each upper bound with the number of values up to it.
    Histogram {
        buckets: Vec<(String, u64)>,
        sum: f64,
        count: u64,
    },
    /// `quantiles` has each quantile with its value, from the minimum to the maximum.
    Summary {
        quantiles: [(f64, f64); 5],
        sum: f64,
        count: u64,
    },
}

impl SeriesId {
    pub(super) fn of(key: &Key) -> Self {
        let labels = key.labels().map(|label| (sanitize(label.key()), label.value().to_owned()));
        Self { name: sanitize(key.name()), labels: labels.collect() }
    }

    /// Returns the series' labels after the common ones.
    fn labels<'a>(&'a self, common: &'a [(&str, String)]) -> Vec<(&'a str, &'a str)> {
        let common = common.iter().map(|(name, value)| (*name, value.as_str()));
        let own = self.labels.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        common.chain(own).collect()
    }
}

impl Reading {
    fn type_name(&self) -> &'static str {
        match self {
            Self::Counter(_) => "counter",
            Self::Gauge(_) => "gauge",
            Self::Histogram { .. } => "histogram",
            Self::Summary { .. } => "summary",
        }
    }
}

/// Renders Prometheus' text format. Every sample gets the `common` labels.
pub(super) fn prometheus(snapshot: &Snapshot, prefix: &str, common: &[(&str, String)]) -> String {
    let mut text = String::new();
    let mut family = "";
    for (id, reading) in snapshot {
        let name = prefixed(prefix, '_', &id.name);
        if family != id.name {
            family = id.name.as_str();
            if let Some(metric) = DECLARED.get(family) {
                text.push_str(&format!("# HELP {name} {}\n", escape(metric.about)));
            }
            text.push_str(&format!("# TYPE {name} {}\n", reading.type_name()));
        }
        let pair = |&(name, value): &(&str, &str)| {
            format!("{name}=\"{}\"", escape(value).replace('"', "\\\""))
        };
        let labels: Vec<String> = id.labels(common).iter().map(pair).collect();
        let mut sample = |suffix: &str, extra: Option<String>, value: &dyn Display| {
            let all: Vec<&str> = labels.iter().chain(&extra).map(String::as_str).collect();
            let all = if all.is_empty() { String::new() } else { format!("{{{}}}", all.join(",")) };
            text.push_str(&format!("{name}{suffix}{all} {value}\n"));
        };
        match reading {
            Reading::Counter(value) => sample("", None, value),
            Reading::Gauge(value) => sample("", None, value),
            Reading::Histogram { buckets, .. } => {
                for (bound, count) in buckets {
                    sample("_bucket", Some(format!("le=\"{bound}\"")), count);
                }
            }
            Reading::Summary { quantiles, .. } => {
                for (quantile, value) in quantiles {
                    sample("", Some(format!("quantile=\"{quantile}\"")), value);
                }
            }
        }
        if let Reading::Histogram { sum, count, .. } | Reading::Summary { sum, count, .. } = reading
        {
            sample("_sum", None, sum);
            sample("_count", None, count);
        }
    }
    text
}

/// Renders Vault's JSON format, without `Stddev`, which is not tracked. Rates are averages over
/// `interval` seconds.
pub(super) fn json(
    snapshot: &Snapshot,
    prefix: &str,
    common: &[(&str, String)],
    now: Timestamp,
    interval: f64,
) -> Value {
    let (mut gauges, mut counters, mut samples) = (Vec::new(), Vec::new(), Vec::new());
    for (id, reading) in snapshot {
        let name = prefixed(prefix, '.', &dotted(&id.name));
        let labels: BTreeMap<&str, &str> = id.labels(common).into_iter().collect();
        let labels: Map<String, Value> =
            labels.into_iter().map(|(name, value)| (name.to_owned(), value.into())).collect();
        let aggregate = |count: f64, sum: f64, [min, max, mean]: [f64; 3]| {
            json!({
                "Name": name, "Count": count, "Rate": sum / interval, "Sum": sum,
                "Min": min, "Max": max, "Mean": mean, "Labels": labels,
            })
        };
        let sample = |count: u64, sum: f64, min: f64, max: f64| {
            let mean = if count > 0 { sum / count as f64 } else { 0.0 };
            aggregate(count as f64, sum, [min, max, mean])
        };
        match *reading {
            Reading::Counter(total) => {
                let total = total as f64;
                counters.push(aggregate(total, total, [total; 3]));
            }
            Reading::Gauge(value) => {
                gauges.push(json!({ "Name": name, "Value": value, "Labels": labels }));
            }
            Reading::Histogram { sum, count, .. } => samples.push(sample(count, sum, 0.0, 0.0)),
            Reading::Summary { quantiles: [(_, min), .., (_, max)], sum, count } => {
                samples.push(sample(count, sum, min, max));
            }
        }
    }
    json!({
        "Timestamp": now.go_seconds(),
        "Gauges": gauges,
        "Points": [],
        "Counters": counters,
        "Samples": samples,
    })
}

/// The `process_` metrics have standard names, and get no prefix.
fn prefixed(prefix: &str, separator: char, name: &str) -> String {
    if prefix.is_empty() || name.starts_with("process_") {
        return name.to_owned();
    }
    format!("{prefix}{separator}{name}")
}

/// Replaces each character that Prometheus does not allow in a name with an underscore.
fn sanitize(name: &str) -> String {
    name.chars().map(|c| if c.is_ascii_alphanumeric() || c == ':' { c } else { '_' }).collect()
}

fn escape(text: &str) -> String {
    text.replace('\\', "\\\\").replace('\n', "\\n")
}

/// Returns the name with dots, as Vault's JSON spells it.
fn dotted(name: &str) -> String {
    if let Some(metric) = DECLARED.get(name) {
        return metric.name.to_owned();
    }
    if let Some((operation, mount)) =
        name.strip_prefix("route_").and_then(|rest| rest.split_once('_'))
    {
        return format!("route.{operation}.{mount}");
    }
    let of_device = name.strip_prefix("audit_").and_then(|rest| rest.split_once("_log_"));
    of_device.map_or_else(|| name.to_owned(), |(device, what)| format!("audit.{device}.log_{what}"))
}

/// The declared metrics, by their Prometheus names.
static DECLARED: LazyLock<BTreeMap<String, Metric>> =
    LazyLock::new(|| METRICS.iter().map(|metric| (sanitize(metric.name), *metric)).collect());
