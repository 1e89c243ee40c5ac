//! Finds the Kubernetes API server and the credentials for it, in a kubeconfig file or in the pod.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;
use serde::de::IgnoredAny;
use strongroom_base::platform;
use strongroom_base::secret::Secret;
use strongroom_client::{Tls, Verification};
use tokio::io::AsyncReadExt as _;

use super::syntax::invalid;
use crate::{Environment, Error};

pub(super) struct ApiServer {
    /// The URL, without a slash at its end.
    pub(super) url: String,
    pub(super) tls: Tls,
    pub(super) token: Option<Secret<String>>,
}

impl ApiServer {
    /// Uses the first of `kubeconfig`, the files in `KUBECONFIG`, `~/.kube/config` and the pod's
    /// service account.
    pub(super) async fn find(
        kubeconfig: Option<&Path>,
        environment: &Environment,
    ) -> Result<Self, Error> {
        if let Some(file) = kubeconfig {
            return Self::of_files(&[file.to_owned()]).await;
        }
        let home = platform::HOME_VARIABLES.iter().find_map(|name| environment.get(name));
        let mut files: Vec<PathBuf> = match (environment.get("KUBECONFIG"), home) {
            (Some(list), _) => std::env::split_paths(list).collect(),
            (None, home) => Vec::from_iter(home.map(|home| Path::new(home).join(".kube/config"))),
        };
        files.retain(|file| file.exists());
        if files.is_empty() {
            return Self::of_pod(Path::new(crate::kubernetes::POD_DIRECTORY), environment).await;
        }
        Self::of_files(&files).await
    }

    pub(super) async fn of_pod(directory: &Path, environment: &Environment) -> Result<Self, Error> {
        let host = environment.get("KUBERNETES_SERVICE_HOST").ok_or_else(|| {
            Error::Credentials("there is no kubeconfig, and the server is not in a pod".into())
        })?;
        let host = if host.contains(':') { format!("[{host}]") } else { host.to_owned() };
        let port = environment.get("KUBERNETES_SERVICE_PORT").unwrap_or("443");
        Ok(Self {
            url: format!("https://{host}:{port}"),
            tls: Tls { ca_cert: Some(directory.join("ca.crt")), ..Tls::default() },
            token: Some(read(&directory.join("token")).await?),
        })
    }

    /// As in `kubectl`, the first file that defines a name wins.
    async fn of_files(files: &[PathBuf]) -> Result<Self, Error> {
        let mut all = Kubeconfig::default();
        for file in files {
            let one = Kubeconfig::load(file).await?;
            all.current_context = given(all.current_context).or(one.current_context);
            all.contexts.get_or_insert_default().extend(one.contexts.into_iter().flatten());
            all.clusters.get_or_insert_default().extend(one.clusters.into_iter().flatten());
            all.users.get_or_insert_default().extend(one.users.into_iter().flatten());
        }
        let current = given(all.current_context);
        let current = current.ok_or_else(|| invalid("the kubeconfig has no current-context"))?;
        let context = named(all.contexts, "context", &current)?;
        let cluster = named(all.clusters, "cluster", &context.cluster)?;
        let user = given(context.user).map(|user| named(all.users, "user", &user)).transpose()?;
        Self::of(cluster, user.unwrap_or_default()).await
    }

    async fn of(cluster: Cluster, user: User) -> Result<Self, Error> {
        let unsupported = [
            ("proxy-url", cluster.proxy_url.is_some()),
            ("exec", user.exec.is_some()),
            ("auth-provider", user.auth_provider.is_some()),
            ("username", user.username.is_some()),
            ("as", user.r#as.is_some()),
        ];
        if let Some((key, _)) = unsupported.iter().find(|(_, is_set)| *is_set) {
            return Err(invalid(format!("`{key}` in the kubeconfig is not supported")));
        }
        let pem = |key: &str, data: Option<&String>| {
            let decode = |data: &String| String::from_utf8(STANDARD.decode(data.trim()).ok()?).ok();
            let wrong = || invalid(format!("`{key}` in the kubeconfig is not PEM in base64"));
            data.filter(|data| !data.is_empty())
                .map(|data| decode(data).ok_or_else(wrong))
                .transpose()
        };
        let ca = pem("certificate-authority-data", cluster.certificate_authority_data.as_ref())?;
        let key = pem("client-key-data", user.client_key_data.as_ref().map(Secret::expose))?;
        let tls = Tls {
            ca_cert: cluster.certificate_authority.filter(|_| ca.is_none()),
            ca_cert_pem: ca,
            ca_path: None,
            client_cert: user.client_certificate,
            client_key: user.client_key,
            client_cert_pem: pem("client-certificate-data", user.client_certificate_data.as_ref())?,
            client_key_pem: key.map(|key| Arc::new(Secret::new(key))),
            server_name: given(cluster.tls_server_name),
            verification: match cluster.insecure_skip_tls_verify {
                true => Verification::Skip,
                false => Verification::Full,
            },
        };
        let token = match user.token_file {
            Some(file) => Some(read(&file).await?),
            None => user.token.filter(|token| !token.expose().is_empty()),
        };
        Ok(Self { url: cluster.server.trim_end_matches('/').to_owned(), tls, token })
    }
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
struct Kubeconfig {
    current_context: Option<String>,
    contexts: Option<Vec<Named<Context>>>,
    clusters: Option<Vec<Named<Cluster>>>,
    users: Option<Vec<Named<User>>>,
}

impl Kubeconfig {
    /// Reads a file, whose relative paths start at its own directory.
    async fn load(file: &Path) -> Result<Self, Error> {
        // The parser's message may quote a token.
        let malformed = |_| invalid(format!("{} is not a valid kubeconfig", file.display()));
        let mut loaded: Self =
            serde_saphyr::from_str(read(file).await?.expose()).map_err(malformed)?;
        let clusters = loaded.clusters.iter_mut().flatten();
        let of_clusters = clusters.map(|cluster| &mut cluster.value.certificate_authority);
        let of_users =
            loaded.users.iter_mut().flatten().flat_map(|Named { value: user, .. }| {
                [&mut user.client_certificate, &mut user.client_key, &mut user.token_file]
            });
        let directory = file.parent().unwrap_or(file);
        for path in of_clusters.chain(of_users) {
            let relative = path.take().filter(|path| !path.as_os_str().is_empty());
            *path = relative.map(|relative| directory.join(relative));
        }
        Ok(loaded)
    }
}

#[derive(Deserialize)]
struct Named<T> {
    name: String,
    #[serde(rename = "context", alias = "cluster", alias = "user")]
    value: T,
}

#[derive(Deserialize)]
struct Context {
    cluster: String,
    user: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
struct Cluster {
    server: String,
    certificate_authority: Option<PathBuf>,
    certificate_authority_data: Option<String>,
    insecure_skip_tls_verify: bool,
    tls_server_name: Option<String>,
    proxy_url: Option<IgnoredAny>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
struct User {
    token: Option<Secret<String>>,
    #[serde(rename = "tokenFile")]
    token_file: Option<PathBuf>,
    client_certificate: Option<PathBuf>,
    client_certificate_data: Option<String>,
    client_key: Option<PathBuf>,
    client_key_data: Option<Secret<String>>,
    exec: Option<IgnoredAny>,
    auth_provider: Option<IgnoredAny>,
    username: Option<IgnoredAny>,
    r#as: Option<IgnoredAny>,
}

fn named<T>(list: Option<Vec<Named<T>>>, kind: &str, name: &str) -> Result<T, Error> {
    let found = list.into_iter().flatten().find(|one| one.name == name);
    let missing = || invalid(format!("the kubeconfig has no {kind} named {name:?}"));
    found.map(|one| one.value).ok_or_else(missing)
}

fn given(text: Option<String>) -> Option<String> {
    text.filter(|text| !text.is_empty())
}

async fn read(file: &Path) -> Result<Secret<String>, Error> {
    let failed =
        |reason: String| Error::Credentials(format!("cannot read {}: {reason}", file.display()));
    let opened = tokio::fs::File::open(file).await.map_err(|error| failed(error.to_string()))?;
    let mut text = String::new();
    let read = opened.take(FILE_BYTES_MAX + 1).read_to_string(&mut text).await;
    let text = Secret::new(text);
    if read.map_err(|error| failed(error.to_string()))? as u64 > FILE_BYTES_MAX {
        return Err(failed(format!("it is larger than {FILE_BYTES_MAX} bytes")));
    }
    Ok(text)
}

const FILE_BYTES_MAX: u64 = 4 << 20;
