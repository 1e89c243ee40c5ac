//! The types of configuration values, which are parsed as leniently as in Vault.
//!
//! For example, `true`, `"true"` and `1` are equivalent, and a duration may be `90`, `"90"`,
//! `"90s"` or `"1h30m"`.

mod address;
mod version;

#[cfg(test)]
mod tests;

use std::path::PathBuf;
use std::time::Duration;

pub(crate) use address::ClusterEndpoint;
pub use address::{Endpoint, ListenAddress, Scheme};
use strongroom_base::duration::SignedDuration;
use strongroom_base::network::Network;
use strongroom_base::secret::Secret;
use strongroom_providers::discovery::{Origin, Query};
pub use version::{VAULT_VERSION, Version};

use super::stanza::{Invalid, Reader, Scalar};
use super::syntax::{Node, Value};

/// Declares an enum of words; the first word of each is the one to use, the others are synonyms.
#[macro_export]
macro_rules! choice {
    (
        $(#[doc = $about:literal])*
        pub enum $name:ident: $expected:literal {
            $( $(#[doc = $help:literal])* $variant:ident = $($word:literal)|+, )*
        }
    ) => {
        $(#[doc = $about])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum $name {
            $( $(#[doc = $help])* $variant, )*
        }

        impl $crate::stanza::Scalar for $name {
            const EXPECTED: &'static str = $expected;

            fn parse(
                value: &$crate::syntax::Value,
                _: &$crate::stanza::Reader<'_>,
            ) -> Result<Self, $crate::stanza::Invalid> {
                let $crate::syntax::Value::Text(text) = value else {
                    return Err($crate::stanza::Invalid::Kind);
                };
                Self::from_word(text).ok_or($crate::stanza::Invalid::Kind)
            }
        }

        impl $name {
            /// `None` where it is none of the words.
            pub fn from_word(text: &str) -> Option<Self> {
                match text.trim().to_ascii_lowercase().as_str() {
                    $( $($word)|+ => Some(Self::$variant), )*
                    _ => None,
                }
            }
        }
    };
}

pub use choice;

impl Scalar for bool {
    const EXPECTED: &'static str = "true or false";

    fn parse(value: &Value, _: &Reader<'_>) -> Result<Self, Invalid> {
        match value {
            Value::Bool(value) => Ok(*value),
            Value::Number(text) if text == "1" => Ok(true),
            Value::Number(text) if text == "0" => Ok(false),
            // The words of Go's `strconv.ParseBool`, through which Vault reads them.
            Value::Text(text) => match text.trim() {
                "1" | "t" | "T" | "true" | "TRUE" | "True" => Ok(true),
                "0" | "f" | "F" | "false" | "FALSE" | "False" => Ok(false),
                _ => Err(Invalid::Kind),
            },
            _ => Err(Invalid::Kind),
        }
    }
}

impl Scalar for String {
    const EXPECTED: &'static str = "text";

    fn parse(value: &Value, _: &Reader<'_>) -> Result<Self, Invalid> {
        match value {
            Value::Text(text) | Value::Number(text) => Ok(text.clone()),
            _ => Err(Invalid::Kind),
        }
    }
}

impl Scalar for Secret<String> {
    const EXPECTED: &'static str = "text";
    const IS_SECRET: bool = true;

    fn parse(value: &Value, reader: &Reader<'_>) -> Result<Self, Invalid> {
        String::parse(value, reader).map(Self::new)
    }
}

impl Scalar for Query {
    const EXPECTED: &'static str = "text such as \"provider=aws tag_key=cluster tag_value=vault\"";
    const IS_SECRET: bool = true;

    fn parse(value: &Value, _: &Reader<'_>) -> Result<Self, Invalid> {
        let Value::Text(text) = value else { return Err(Invalid::Kind) };
        Self::parse(text, Origin::Configuration)
            .map_err(|error| Invalid::Because(format!("is invalid: {error}")))
    }
}

impl Scalar for u16 {
    const EXPECTED: &'static str = "a whole number from 0 to 65535";

    fn parse(value: &Value, reader: &Reader<'_>) -> Result<Self, Invalid> {
        u32::parse(value, reader)?.try_into().map_err(|_| Invalid::Kind)
    }
}

impl Scalar for PathBuf {
    const EXPECTED: &'static str = "a path";

    fn parse(value: &Value, _: &Reader<'_>) -> Result<Self, Invalid> {
        match value {
            Value::Text(text) if !text.is_empty() => Ok(Self::from(text)),
            _ => Err(Invalid::Kind),
        }
    }
}

impl Scalar for u32 {
    const EXPECTED: &'static str = "a whole number of 0 or more";

    fn parse(value: &Value, _: &Reader<'_>) -> Result<Self, Invalid> {
        match value {
            Value::Number(text) | Value::Text(text) => {
                text.trim().parse().map_err(|_| Invalid::Kind)
            }
            _ => Err(Invalid::Kind),
        }
    }
}

impl Scalar for u64 {
    const EXPECTED: &'static str = "a whole number of 0 or more";

    fn parse(value: &Value, _: &Reader<'_>) -> Result<Self, Invalid> {
        match value {
            Value::Number(text) | Value::Text(text) => {
                text.trim().parse().map_err(|_| Invalid::Kind)
            }
            _ => Err(Invalid::Kind),
        }
    }
}

impl Scalar for i64 {
    const EXPECTED: &'static str = "a whole number";

    fn parse(value: &Value, _: &Reader<'_>) -> Result<Self, Invalid> {
        match value {
            Value::Number(text) | Value::Text(text) => {
                text.trim().parse().map_err(|_| Invalid::Kind)
            }
            _ => Err(Invalid::Kind),
        }
    }
}

/// A century: longer can only be a mistake, and would overflow sums with the present time.
const DURATION_MAX: Duration = Duration::from_secs(100 * 366 * 24 * 60 * 60);

impl Scalar for Duration {
    const EXPECTED: &'static str = "a duration such as 90, \"90s\", \"1h30m\" or \"7d\"";

    fn parse(value: &Value, _: &Reader<'_>) -> Result<Self, Invalid> {
        match value {
            Value::Number(text) | Value::Text(text) => SignedDuration::parse(text)
                .ok()
                .and_then(SignedDuration::unsigned)
                .filter(|length| *length <= DURATION_MAX)
                .ok_or(Invalid::Kind),
            _ => Err(Invalid::Kind),
        }
    }
}

/// A number of bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Size(pub u64);

impl Scalar for Size {
    const EXPECTED: &'static str = "a number of bytes such as 1048576 or \"1MiB\"";

    fn parse(value: &Value, _: &Reader<'_>) -> Result<Self, Invalid> {
        match value {
            Value::Number(text) | Value::Text(text) => bytes(text).map(Self).ok_or(Invalid::Kind),
            _ => Err(Invalid::Kind),
        }
    }
}

/// A largest number of bytes, if there is one: a negative number sets none, as in Vault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SizeLimit(pub Option<u64>);

impl Scalar for SizeLimit {
    const EXPECTED: &'static str =
        "a number of bytes such as 33554432 or \"32MiB\", or -1 for no limit";

    fn parse(value: &Value, reader: &Reader<'_>) -> Result<Self, Invalid> {
        if let Value::Number(text) | Value::Text(text) = value
            && text.trim().parse::<i64>().is_ok_and(i64::is_negative)
        {
            return Ok(Self(None));
        }
        match Size::parse(value, reader)? {
            Size(0) => Err(Invalid::Kind),
            Size(bytes) => Ok(Self(Some(bytes))),
        }
    }
}

/// A list, or words with commas between.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Words(pub Vec<String>);

impl Scalar for Words {
    const EXPECTED: &'static str = "a list of strings";

    fn parse(value: &Value, _: &Reader<'_>) -> Result<Self, Invalid> {
        let words = match value {
            Value::Text(text) => {
                text.split(',').map(|word| word.trim().to_owned()).collect::<Vec<_>>()
            }
            Value::List(nodes) => nodes.iter().map(word).collect::<Result<_, _>>()?,
            _ => return Err(Invalid::Kind),
        };
        Ok(Self(words.into_iter().filter(|word| !word.is_empty()).collect()))
    }
}

/// The path of a namespace with a trailing slash; empty for the root namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NamespacePath(pub String);

impl Scalar for NamespacePath {
    const EXPECTED: &'static str = "the path of a namespace such as \"team/app\"";

    fn parse(value: &Value, reader: &Reader<'_>) -> Result<Self, Invalid> {
        let text = String::parse(value, reader)?;
        let names: Vec<&str> = text.split('/').filter(|name| !name.is_empty()).collect();
        if matches!(names.as_slice(), [] | ["root"]) {
            return Ok(Self::default());
        }
        if text.contains(char::is_whitespace)
            || names.iter().any(|name| matches!(*name, "." | ".."))
        {
            return Err(Invalid::Kind);
        }
        Ok(Self(format!("{}/", names.join("/"))))
    }
}

/// Addresses and networks from which something is believed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Networks(pub Vec<Network>);

impl Scalar for Networks {
    const EXPECTED: &'static str = "a list of addresses and networks such as \"10.0.0.0/8\"";

    fn parse(value: &Value, reader: &Reader<'_>) -> Result<Self, Invalid> {
        let Words(words) = Words::parse(value, reader).map_err(|_| Invalid::Kind)?;
        let networks = words.iter().map(|word| {
            word.parse().map_err(|_| {
                Invalid::Because(format!("must be {}, found {word:?}", Self::EXPECTED))
            })
        });
        networks.collect::<Result<_, _>>().map(Self)
    }
}

/// Permissions of a file, in octal: `"0660"`, `"660"`, or 660.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Mode(pub u32);

impl Scalar for Mode {
    const EXPECTED: &'static str = "permissions in octal such as \"660\"";

    fn parse(value: &Value, _: &Reader<'_>) -> Result<Self, Invalid> {
        let (Value::Text(text) | Value::Number(text)) = value else {
            return Err(Invalid::Kind);
        };
        match u32::from_str_radix(text, 8) {
            Ok(mode) if mode <= 0o777 => Ok(Self(mode)),
            _ => Err(Invalid::Kind),
        }
    }
}

fn word(node: &Node) -> Result<String, Invalid> {
    match &node.value {
        Value::Text(text) | Value::Number(text) => Ok(text.clone()),
        _ => Err(Invalid::Kind),
    }
}

fn bytes(text: &str) -> Option<u64> {
    let text = text.trim();
    let end = text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len());
    let (number, unit) = text.split_at_checked(end)?;
    let factor: u64 = match unit.trim().to_ascii_lowercase().as_str() {
        "" | "b" => 1,
        "kb" => 1000,
        "kib" => 1 << 10,
        "mb" => 1_000_000,
        "mib" => 1 << 20,
        "gb" => 1_000_000_000,
        "gib" => 1 << 30,
        _ => return None,
    };
    number.parse::<u64>().ok()?.checked_mul(factor)
}
