//! The global flags, which every command accepts, and the client that they configure.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use hyper::Uri;
use hyper::header::{HeaderName, HeaderValue};
use strongroom_base::secret::Secret;
use strongroom_client::{
    Address, Client, Config, Mode, Proxies, Proxy, RateLimit, Redirects, Tls, Verification,
};
use strongroom_config::env;

use super::env::Env;
use super::failure::Failure;
use super::format::Format;
use super::token_helper::TokenHelper;
use super::{args, document};

/// Each flag takes precedence over its environment variable.
#[derive(clap::Args, Debug, Default)]
#[command(next_help_heading = "Global options")]
pub(super) struct GlobalFlags {
    /// Address of the server: https://, http:// or unix://. [VAULT_ADDR]
    #[arg(long, global = true, value_name = "URL")]
    pub(super) address: Option<String>,
    /// Address of an agent, which takes precedence over -address. [VAULT_AGENT_ADDR]
    #[arg(long, global = true, value_name = "URL")]
    agent_address: Option<String>,
    /// PEM file of CA certificates to verify the server with. [VAULT_CACERT]
    #[arg(long, global = true, value_name = "FILE")]
    ca_cert: Option<PathBuf>,
    /// Directory of PEM files of CA certificates. [VAULT_CAPATH]
    #[arg(long, global = true, value_name = "DIR")]
    ca_path: Option<PathBuf>,
    /// PEM file of the TLS client certificate. [VAULT_CLIENT_CERT]
    #[arg(long, global = true, value_name = "FILE")]
    client_cert: Option<PathBuf>,
    /// PEM file of the client certificate's private key. [VAULT_CLIENT_KEY]
    #[arg(long, global = true, value_name = "FILE")]
    client_key: Option<PathBuf>,
    /// Host name to expect in the server's certificate. [VAULT_TLS_SERVER_NAME]
    #[arg(long, global = true, value_name = "NAME")]
    tls_server_name: Option<String>,
    /// Do not verify the server's certificate. This is insecure. [VAULT_SKIP_VERIFY]
    #[arg(
        long, global = true, value_name = "BOOL", num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_parser = args::go_bool
    )]
    tls_skip_verify: Option<bool>,
    /// Do not follow redirects. [VAULT_DISABLE_REDIRECTS]
    #[arg(long, global = true)]
    disable_redirects: bool,
    /// Namespace for the request. [VAULT_NAMESPACE]
    #[arg(long, alias = "ns", global = true, value_name = "PATH")]
    namespace: Option<String>,
    /// Wrap the response in a token with this TTL. [VAULT_WRAP_TTL]
    #[arg(long, global = true, value_name = "DURATION", value_parser = args::duration)]
    wrap_ttl: Option<String>,
    /// Credentials for multi-factor authentication: METHOD[:PASSCODE]. [VAULT_MFA]
    #[arg(long, global = true, value_name = "CREDENTIALS")]
    mfa: Vec<String>,
    /// Additional HTTP header, as key=value. May be repeated.
    #[arg(long, global = true, value_name = "KEY=VALUE", value_parser = args::pair)]
    header: Vec<(String, String)>,
    /// Override a soft-mandatory Sentinel policy.
    #[arg(long, global = true)]
    policy_override: bool,
    /// Key that unlocks a namespace's API lock.
    #[arg(long, global = true, value_name = "KEY")]
    pub(super) unlock_key: Option<String>,
    /// Never prompt for input.
    #[arg(long, global = true)]
    pub(super) non_interactive: bool,
    /// Print a curl command instead of sending the request.
    #[arg(long, global = true)]
    pub(super) output_curl_string: bool,
    /// Print the policy that the request needs instead of sending it.
    #[arg(long, global = true)]
    pub(super) output_policy: bool,
    /// Output format: table, json, yaml, or raw (`read` only). [VAULT_FORMAT]
    #[arg(long, global = true, value_name = "FORMAT")]
    format: Option<String>,
    /// Print only this field. No newline is added unless the output is a terminal. A command that
    /// prints no fields refuses it.
    #[arg(long, global = true, value_name = "NAME")]
    pub(super) field: Option<String>,
}

impl GlobalFlags {
    pub(super) fn format(&self, env: &Env) -> Result<Format, Failure> {
        let name = self.format.as_deref().or_else(|| env.get(env::FORMAT)).unwrap_or("table");
        Format::parse(name).ok_or_else(|| Failure::local(format!("Invalid output format: {name}")))
    }

    /// The client that these flags and the environment describe.
    pub(super) fn client(&self, env: &Env) -> Result<Client, Failure> {
        let address = self.agent_address.as_deref().or_else(|| env.get(env::AGENT_ADDR));
        let address = address.or(self.address.as_deref()).filter(|address| !address.is_empty());
        let address = address.or_else(|| env.get(env::ADDR));
        let address = address.unwrap_or(ADDRESS_DEFAULT);
        Ok(Client::new(self.client_config(env, address)?)?)
    }

    /// As for [`Self::client`], but of a server at another address.
    pub(super) fn client_config(&self, env: &Env, address: &str) -> Result<Config, Failure> {
        let mut config = self.anonymous_config(env, address)?;
        config.token = token(env)?;
        Ok(config)
    }

    /// Returns the settings of an agent's client, which has no token and ignores the address of an
    /// agent. `address` and `tls` apply where no flag or variable does.
    pub(super) fn agent_config(
        &self,
        env: &Env,
        address: Option<&str>,
        tls: &Tls,
    ) -> Result<Config, Failure> {
        let given = self.address.as_deref().filter(|address| !address.is_empty());
        let address = given.or_else(|| env.get(env::ADDR)).or(address).unwrap_or(ADDRESS_DEFAULT);
        let mut config = self.anonymous_config(env, address)?;
        let (own, tls) = (&mut config.tls, tls.clone());
        if own.ca_cert.is_none() && own.ca_cert_pem.is_none() && own.ca_path.is_none() {
            (own.ca_cert, own.ca_path) = (tls.ca_cert, tls.ca_path);
        }
        own.client_cert = own.client_cert.take().or(tls.client_cert);
        own.client_key = own.client_key.take().or(tls.client_key);
        own.server_name = own.server_name.take().or(tls.server_name);
        if self.tls_skip_verify.is_none() && env.get(env::SKIP_VERIFY).is_none() {
            own.verification = tls.verification;
        }
        Ok(config)
    }

    fn anonymous_config(&self, env: &Env, address: &str) -> Result<Config, Failure> {
        let mut config = Config::new(Address::parse(address)?);
        config.tls = self.tls(env)?;
        let namespace = self.namespace.as_deref().or_else(|| env.get(env::NAMESPACE));
        config.namespace = namespace
            .map(|path| path.trim_matches('/'))
            .filter(|path| !path.is_empty())
            .map(|path| format!("{path}/"));
        config.wrap_ttl = self.wrap_ttl(env)?;
        let proxy = env.get(env::PROXY_ADDR).or_else(|| env.get(env::HTTP_PROXY));
        let proxy = proxy.map(Proxy::parse).transpose().map_err(|reason| {
            Failure::local(format!("VAULT_PROXY_ADDR or VAULT_HTTP_PROXY: {reason}"))
        })?;
        config.proxies = proxy.map_or_else(Proxies::from_environment, Proxies::always);
        config.rate_limit = env.get(env::RATE_LIMIT).map(rate_limit).transpose()?;
        // Vault looks the record up only for an address without a port.
        let has_no_port = address.parse::<Uri>().is_ok_and(|uri| uri.port().is_none());
        if has_no_port && switch(env, env::SRV_LOOKUP)? {
            return Err(Failure::local(
                "VAULT_SRV_LOOKUP is not supported: give the host and the port in VAULT_ADDR",
            ));
        }
        config.headers = self.headers(env)?;
        if let Some(timeout) = env.get(env::CLIENT_TIMEOUT) {
            let seconds = args::seconds(timeout)
                .map_err(|reason| Failure::local(format!("VAULT_CLIENT_TIMEOUT: {reason}")))?;
            config.timeout = Duration::from_secs(u64::try_from(seconds).unwrap_or_default().max(1));
        }
        // As in Vault: a person at a terminal decides about another try.
        config.retries_max = match env.get(env::MAX_RETRIES) {
            None => 0,
            Some(count) => count.parse().map_err(|_| {
                Failure::local(format!("VAULT_MAX_RETRIES: `{count}` is not a whole number"))
            })?,
        };
        if self.disable_redirects || switch(env, env::DISABLE_REDIRECTS)? {
            config.redirects = Redirects::Refuse;
        }
        if self.output_curl_string || self.output_policy {
            config.mode = Mode::Outline;
        }
        Ok(config)
    }

    /// Returns the lifetime of wrapping tokens, if replies are to be wrapped.
    pub(super) fn wrap_ttl(&self, env: &Env) -> Result<Option<String>, Failure> {
        let ttl = match (&self.wrap_ttl, env.get(env::WRAP_TTL)) {
            (Some(ttl), _) => Some(ttl.clone()),
            (None, Some(ttl)) => Some(args::duration(ttl).map_err(Failure::local)?),
            (None, None) => None,
        };
        Ok(ttl.filter(|ttl| ttl != "0s"))
    }

    pub(super) fn tls(&self, env: &Env) -> Result<Tls, Failure> {
        let path = |flag: &Option<PathBuf>, name| {
            flag.clone().or_else(|| env.get(name).map(PathBuf::from))
        };
        let skips = self.tls_skip_verify.map_or_else(|| switch(env, env::SKIP_VERIFY), Ok)?;
        Ok(Tls {
            ca_cert: path(&self.ca_cert, env::CACERT),
            ca_cert_pem: env.get(env::CACERT_BYTES).map(str::to_owned),
            ca_path: path(&self.ca_path, env::CAPATH),
            client_cert: path(&self.client_cert, env::CLIENT_CERT),
            client_key: path(&self.client_key, env::CLIENT_KEY),
            client_cert_pem: None,
            client_key_pem: None,
            server_name: self
                .tls_server_name
                .clone()
                .or_else(|| env.get(env::TLS_SERVER_NAME).map(str::to_owned)),
            verification: if skips { Verification::Skip } else { Verification::Full },
        })
    }

    fn headers(&self, env: &Env) -> Result<Vec<(HeaderName, HeaderValue)>, Failure> {
        let mut headers = Vec::new();
        let of_env: BTreeMap<String, String> =
            serde_json::from_str(env.get(env::HEADERS).unwrap_or("{}")).map_err(|_| {
                Failure::local("VAULT_HEADERS must be a JSON object whose values are strings")
            })?;
        for (name, value) in
            of_env.iter().chain(self.header.iter().map(|(name, value)| (name, value)))
        {
            if name.to_ascii_lowercase().starts_with("x-vault-") {
                return Err(Failure::local(format!(
                    "Custom headers that start with X-Vault- are not allowed: {name}"
                )));
            }
            headers.push(header(name, value)?);
        }
        let mfa_from_env = env.get(env::MFA).filter(|_| self.mfa.is_empty());
        for credentials in self.mfa.iter().map(String::as_str).chain(mfa_from_env) {
            headers.push(header("x-vault-mfa", credentials)?);
        }
        if self.policy_override {
            headers.push(header("x-vault-policy-override", "true")?);
        }
        if let Some(key) = &self.unlock_key {
            headers.push(header("x-vault-unlock-key", key)?);
        }
        Ok(headers)
    }
}

/// The token of the environment, else that of the last login.
pub(super) fn token(env: &Env) -> Result<Option<Secret<String>>, Failure> {
    match env.get(env::TOKEN) {
        Some(token) => Ok(Some(Secret::new(document::trimmed(token).to_owned()))),
        None => TokenHelper::find(env)?.get(),
    }
}

fn rate_limit(text: &str) -> Result<RateLimit, Failure> {
    RateLimit::parse(text).ok_or_else(|| {
        Failure::local(format!(
            "VAULT_RATE_LIMIT: `{text}` is not RATE or RATE:BURST, such as 10:5"
        ))
    })
}

fn header(name: &str, value: &str) -> Result<(HeaderName, HeaderValue), Failure> {
    match (name.parse(), value.parse()) {
        (Ok(name), Ok(value)) => Ok((name, value)),
        _ => Err(Failure::local(format!("the header `{name}` has an invalid name or value"))),
    }
}

fn switch(env: &Env, name: &str) -> Result<bool, Failure> {
    env.get(name)
        .map_or(Ok(false), args::go_bool)
        .map_err(|reason| Failure::local(format!("VAULT_{name}: {reason}")))
}

const ADDRESS_DEFAULT: &str = "https://127.0.0.1:8200";

#[cfg(test)]
mod tests;
