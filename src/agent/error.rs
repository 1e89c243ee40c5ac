//! The error of the agent's own work.

use std::fmt::Display;

/// Why the agent cannot start or go on, or why one attempt failed. It is one line without secrets.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Error(String);

impl Error {
    /// Returns an error with this message.
    pub fn new(message: impl Into<String>) -> Self {
        Self(message.into())
    }

    /// Returns an error that says what was tried, and then why it failed.
    pub fn during(doing: impl Display, cause: &dyn Display) -> Self {
        Self(format!("{doing}: {cause}"))
    }

    /// Returns another error's message, followed by those of its causes.
    pub fn with_causes(error: &(dyn std::error::Error + 'static)) -> Self {
        let chain = std::iter::successors(Some(error), |error| error.source());
        Self(chain.map(ToString::to_string).collect::<Vec<_>>().join(": "))
    }
}

impl From<strongroom_client::Error> for Error {
    fn from(error: strongroom_client::Error) -> Self {
        let text = error.to_string().split_whitespace().collect::<Vec<_>>().join(" ");
        let advice = TLS_ADVICE.iter().find(|(cause, _)| text.contains(cause));
        Self(match advice {
            Some((_, advice)) => format!("{text}: {advice}"),
            None => text,
        })
    }
}

/// The causes of a failed handshake that a setting resolves, each with that setting.
const TLS_ADVICE: [(&str, &str); 4] = [
    ("UnknownIssuer", CA_ADVICE),
    ("CaUsedAsEndEntity", CA_ADVICE),
    ("not valid for name", NAME_ADVICE),
    ("NotValidForName", NAME_ADVICE),
];

const CA_ADVICE: &str = "set `ca_cert` in the `vault` block to the CA that signed the server's \
                         certificate, or set VAULT_CACERT, which overrides it";

const NAME_ADVICE: &str =
    "use the certificate's host name in the address, or set `tls_server_name` in the `vault` block";

#[cfg(test)]
mod tests;
