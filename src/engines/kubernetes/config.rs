//! The `config` and `check` endpoints, and the choice of the token that the engine sends.
//!
//! The token of the server's own pod belongs to the operator. A mount gets it only in the root
//! namespace, and only for the pod's own API server under the pod's own CA. This is checked on each
//! use, because a mount can move to another namespace, and the server into a pod.

use std::sync::Arc;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strongroom_base::secret::Secret;
use strongroom_client::HttpClient;
use strongroom_providers::kubernetes::{Pod, host_url};
use strongroom_sdk::destination::{self, Credential, Destinations};
use strongroom_sdk::framework::NoParams;
use strongroom_sdk::password::Password;
use strongroom_sdk::request::{Error, Reply};

use super::Call;
use crate::management::check_url;

/// The stored configuration.
#[derive(Clone, Default, Deserialize, Serialize)]
pub(super) struct Config {
    pub(super) settings: Settings,
    pub(super) service_account_jwt: Password,
}

/// The part of the configuration that can be read.
#[derive(Clone, Default, Deserialize, JsonSchema, Serialize)]
pub(super) struct Settings {
    /// The URL of the API server, or empty for that of this server's pod.
    pub(super) kubernetes_host: String,
    /// The CA certificate of the API server, in PEM.
    pub(super) kubernetes_ca_cert: String,
    /// Whether the CA certificate and the token of this server's pod are left unused.
    pub(super) disable_local_ca_jwt: bool,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct Write {
    /// The URL of the Kubernetes API server. The default is the API server of this server's pod.
    kubernetes_host: Option<String>,
    /// The CA certificate of the API server, in PEM. The default is the CA of this server's pod, or
    /// else the system's CAs.
    kubernetes_ca_cert: Option<String>,
    /// The token with which the engine manages service accounts, roles and bindings. In the root
    /// namespace, the default for the pod's own API server is the token of this server's pod.
    service_account_jwt: Option<Secret<String>>,
    /// Prevents the use of the CA certificate and the token of this server's pod. The default is
    /// false.
    disable_local_ca_jwt: Option<bool>,
}

/// What decides whether a mount may use the token of the server's pod.
pub(super) struct Surroundings {
    pub(super) pod: Pod,
    /// The URL of the pod's API server, if the environment names one.
    pub(super) pod_url: Option<String>,
    pub(super) is_root_namespace: bool,
}

impl Surroundings {
    pub(super) fn of(call: &Call<'_>) -> Self {
        let [host, port] = VARIABLES.map(variable);
        let pod_url = host.zip(port).map(|(host, port)| {
            let host = if host.contains(':') { format!("[{host}]") } else { host };
            format!("https://{host}:{port}")
        });
        let is_root_namespace = call.storage.is_of_root_namespace();
        Self { pod: call.state.pod.clone(), pod_url, is_root_namespace }
    }

    /// Returns whether this is the pod's API server, by its address or by its service's name.
    fn is_own_server(&self, url: &str) -> bool {
        let short = |url: &str| url.strip_suffix(":443").unwrap_or(url).to_owned();
        let mut own = self.pod_url.as_deref().into_iter().chain(SERVICE_URLS);
        own.any(|own| short(own) == short(url))
    }
}

impl Config {
    pub(super) fn get(call: &mut Call<'_>) -> Result<Arc<Self>, Error> {
        let config = call.storage.get_shared(KEY)?;
        config.ok_or_else(|| Error::Failed("could not load backend configuration".into()))
    }

    /// Returns the URL of the API server, without a trailing slash.
    pub(super) fn url(&self, surroundings: &Surroundings) -> Result<String, Error> {
        match self.settings.kubernetes_host.trim() {
            "" => surroundings.pod_url.clone().ok_or_else(|| {
                Error::Failed(
                    "kubernetes_host was unset and could not be determined from environment \
                     variables"
                        .into(),
                )
            }),
            host => Ok(host_url(host).trim_end_matches('/').to_owned()),
        }
    }

    /// Returns the CA certificate to trust, which is empty for the system's CAs.
    pub(super) async fn ca_pem(&self, pod: &Pod) -> String {
        let Settings { kubernetes_ca_cert, disable_local_ca_jwt, .. } = &self.settings;
        if kubernetes_ca_cert.is_empty() && !disable_local_ca_jwt {
            return pod.ca_pem().await.unwrap_or_default();
        }
        kubernetes_ca_cert.clone()
    }

    /// Returns the token to send to `url`, if there is any.
    pub(super) async fn token(
        &self,
        url: &str,
        surroundings: &Surroundings,
    ) -> Result<Option<Password>, &'static str> {
        if !self.service_account_jwt.is_empty() {
            return Ok(Some(self.service_account_jwt.clone()));
        }
        if self.settings.disable_local_ca_jwt {
            return Ok(None);
        }
        let Some(token) = surroundings.pod.token().await else { return Ok(None) };
        if !surroundings.is_root_namespace {
            return Err("only mounts in the root namespace can use the server's own service \
                        account token: set service_account_jwt");
        }
        let ca_pem = &self.settings.kubernetes_ca_cert;
        if !surroundings.is_own_server(url) || !surroundings.pod.is_only_ca(ca_pem).await {
            return Err("the server's own service account token is sent only to its own cluster: \
                        set service_account_jwt, or clear kubernetes_host and kubernetes_ca_cert");
        }
        Ok(Some(token.into()))
    }

    fn destinations(&self, url: String) -> Destinations {
        let credential = if self.service_account_jwt.is_empty() {
            Credential::Server
        } else {
            Credential::Stored("service_account_jwt")
        };
        Destinations { credential, endpoints: vec![("kubernetes_host", url)] }
    }
}

pub(super) async fn read(call: &mut Call<'_>, _: NoParams) -> Result<Option<Settings>, Error> {
    Ok(call.storage.get::<Config>(KEY)?.map(|config| config.settings))
}

/// Changes the fields that are given.
pub(super) async fn write(call: &mut Call<'_>, input: Write) -> Result<(), Error> {
    let before = call.storage.get::<Config>(KEY)?.unwrap_or_default();
    let (kept, is_supplied) = (before.settings.clone(), input.service_account_jwt.is_some());
    let config = Config {
        settings: Settings {
            kubernetes_host: input.kubernetes_host.unwrap_or(kept.kubernetes_host),
            kubernetes_ca_cert: input.kubernetes_ca_cert.unwrap_or(kept.kubernetes_ca_cert),
            disable_local_ca_jwt: input.disable_local_ca_jwt.unwrap_or(kept.disable_local_ca_jwt),
        },
        service_account_jwt: match input.service_account_jwt {
            Some(given) => parse_token(given.expose())?,
            None => before.service_account_jwt.clone(),
        },
    };
    let surroundings = Surroundings::of(call);
    let url = config.url(&surroundings)?;
    check_url("kubernetes_host", &url)?;
    if HttpClient::new(&config.settings.kubernetes_ca_cert).is_err() {
        return Err(Error::bad_request("kubernetes_ca_cert contains no PEM certificates"));
    }
    let before = before.destinations(before.url(&surroundings).unwrap_or_default());
    destination::check_change(call, &before, &config.destinations(url.clone()), is_supplied)?;
    if config.service_account_jwt.is_empty() {
        let checked = config.clone();
        let check = || async move { checked.token(&url, &surroundings).await.map(drop) };
        call.external_lookup("pod token", &config.settings, check)?.map_err(Error::bad_request)?;
    }
    call.storage.put(KEY, &config)
}

pub(super) async fn delete(call: &mut Call<'_>, _: NoParams) -> Result<(), Error> {
    call.storage.delete(KEY)
}

pub(super) async fn check_environment(_: &mut Call<'_>, _: NoParams) -> Result<Reply, Error> {
    let missing: Vec<_> = VARIABLES.into_iter().filter(|name| variable(name).is_none()).collect();
    if missing.is_empty() {
        return Ok(Reply { status: Some(204), ..Reply::default() });
    }
    Err(Error::BadRequest(format!("Missing environment variables: {}", missing.join(", "))))
}

/// Removes what an editor may have put around a token in a file.
pub(super) fn parse_token(text: &str) -> Result<Password, Error> {
    let token = text.trim_start_matches('\u{feff}').trim();
    if !token.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err(Error::bad_request("service_account_jwt must be one token without spaces"));
    }
    Ok(Password::new(token.to_owned()))
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

pub(super) const KEY: &str = "config";

/// The variables in which Kubernetes gives a pod the host and the port of its API server.
const VARIABLES: [&str; 2] = ["KUBERNETES_SERVICE_HOST", "KUBERNETES_SERVICE_PORT_HTTPS"];

/// The names under which a pod reaches its own API server.
const SERVICE_URLS: [&str; 3] = [
    "https://kubernetes.default",
    "https://kubernetes.default.svc",
    "https://kubernetes.default.svc.cluster.local",
];
