//! The joining node's side of a join: by a challenge that unseal shares open, or by a join token.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use futures_util::StreamExt as _;
use rustls::pki_types::CertificateDer;
use serde_json::json;
use strongroom_base::crypto::{LockedKey, equal, sha256};
use strongroom_base::secret::Secret;
use strongroom_core::seal::{
    self, Guard, KeyringRecord, Quorum, SealConfiguration, Share, ShareSet, UnsealError,
};
use strongroom_sdk::request::Error;
use strongroom_system::sys::{Answer, Challenge, Join};
use tokio::time::Instant;

use crate::cluster::Application;
use crate::membership::challenge::{admitted_mac, answer_mac, challenge_context};
use crate::membership::join_log::{JoinLog, WARNING_PAUSE};
use crate::membership::join_request::Requested;
use crate::membership::join_tokens::{Token, ask_all};
use crate::node::context::{NodeContext, REMOVED};
use crate::node::join_source::{DISCOVERY_PAUSE_MIN, JoinSource};
use crate::node::join_target::{ANSWER_TIME, JoinTarget, RETRY_PAUSE};
use crate::seal::manager::SealManager;

/// A challenge that waits for unseal shares.
struct Pending {
    target: JoinTarget,
    challenge: Challenge,
    configuration: SealConfiguration,
    record: KeyringRecord,
    quorum: Quorum,
}

/// Whether a join keeps an earlier choice between voter and non-voter.
#[derive(Clone, Copy)]
enum Suffrage {
    /// A node that was told to join as a non-voter does so through any target.
    AsBefore,
    AsRequested,
}

/// Owns the state of this node's attempts to join a cluster.
pub(crate) struct JoinClient {
    context: Arc<NodeContext>,
    seal_manager: Arc<SealManager>,
    /// The cluster that this node has asked to join.
    pending: parking_lot::Mutex<Option<Pending>>,
    /// The last request to join, while it is retried.
    join_retry: tokio::sync::watch::Sender<Option<Arc<Requested>>>,
    /// When the last discovery for a join request began. It is locked while one runs.
    discovered_at: tokio::sync::Mutex<Option<Instant>>,
    /// Held while this node initialises or joins a cluster, so that it does only one of them.
    initialising: tokio::sync::Mutex<()>,
}

impl JoinClient {
    pub(crate) fn new(context: Arc<NodeContext>, seal_manager: Arc<SealManager>) -> Self {
        Self {
            context,
            seal_manager,
            pending: parking_lot::Mutex::default(),
            join_retry: tokio::sync::watch::Sender::new(None),
            discovered_at: tokio::sync::Mutex::default(),
            initialising: tokio::sync::Mutex::default(),
        }
    }

    /// Waits for any join or initialisation in progress, and blocks others while the guard lives.
    pub(super) async fn lock(&self) -> tokio::sync::MutexGuard<'_, ()> {
        self.initialising.lock().await
    }

    /// Returns the number of shares, the nonce and the cluster's seal, while a join waits for shares.
    pub(crate) fn progress(&self) -> Option<(usize, String, SealConfiguration)> {
        let pending = self.pending.lock();
        let Pending { quorum, configuration, .. } = pending.as_ref()?;
        Some((quorum.progress(), quorum.nonce().to_owned(), *configuration))
    }

    pub(crate) fn forget_shares(&self) {
        let mut pending = self.pending.lock();
        if let Some(pending) = pending.as_mut() {
            pending.quorum.reset();
        }
    }

    /// Returns whether this node has yet to join a cluster.
    fn needs_cluster(&self) -> Result<bool, Error> {
        let Some(node) = self.context.consensus.replicated() else {
            return Err(Error::bad_request("raft storage is not in use"));
        };
        if node.is_removed() {
            return Err(Error::bad_request(REMOVED));
        }
        Ok(node.cluster().identity().issued().is_none() && self.context.cluster()?.is_none())
    }

    /// Requests a challenge, after which this node accepts shares as if it were initialized. It
    /// does nothing if the node already belongs to a cluster.
    async fn ask_to_join(&self, target: JoinTarget) -> Result<(), Error> {
        if !self.needs_cluster()? {
            return Ok(());
        }
        let node = self.context.clustered()?;
        let has_joined = || node.cluster().identity().issued().is_some();
        let joiner = json!({
            "server_id": node.info().name,
            "raft_id": node.raft().id().to_string(),
        });
        let limit = if self.last_asked().is_some() { RENEWAL_TIME } else { ANSWER_TIME };
        let challenge: Challenge =
            target.call("sys/storage/raft/bootstrap/challenge", &joiner, limit).await?;
        let configuration = SealConfiguration::decode(&decoded(&challenge.seal_configuration)?)
            .map_err(Error::internal)?;
        let record =
            KeyringRecord::decode(&decoded(&challenge.root_key)?).map_err(Error::internal)?;
        let quorum = Quorum::default();
        if configuration.kind().is_auto_unseal() {
            let root_key = self.seal_manager.root_key_by_seals(&record).await?;
            let asked = Pending { target, challenge, configuration, record, quorum };
            return self.answer_challenge(&asked, &root_key).await;
        }
        let mut pending = self.pending.lock();
        if has_joined() {
            return Ok(());
        }
        // The shares given so far stay valid if they are for the same key.
        let quorum = match pending.take() {
            Some(before) if before.configuration == configuration => before.quorum,
            _ => quorum,
        };
        *pending = Some(Pending { target, challenge, configuration, record, quorum });
        Ok(())
    }

    /// Takes one share for the cluster to be joined. With the last share, the node joins and
    /// unseals.
    ///
    /// # Errors
    /// Fails if the share is invalid, or if the shares do not decrypt the challenge.
    pub(crate) async fn join_with(&self, share: Share) -> Result<(), Error> {
        self.refresh_challenge().await;
        // Without this lock, a second set of shares could answer the challenge concurrently.
        let _one_at_a_time = self.initialising.lock().await;
        let complete = {
            let mut pending = self.pending.lock();
            // Other shares have completed the join in the meantime.
            if self.context.belongs_to_cluster() {
                return Ok(());
            }
            let Some(asked) = pending.as_mut() else {
                return Err(Error::bad_request(if self.context.identity().retry_join.is_empty() {
                    "Vault is not initialized"
                } else {
                    "this node has not found a cluster to join: initialize and unseal the first \
                     node, then unseal this one"
                }));
            };
            let guard = Guard::of_root_key(&asked.configuration, &asked.record);
            let opened =
                asked.quorum.offer(self.context.rng(), &guard, share).map_err(not_admitting)?;
            let Some(root_key) = opened.and_then(|opened| opened.root_key) else { return Ok(()) };
            pending.take().map(|asked| (asked, root_key))
        };
        let Some((mut asked, root_key)) = complete else {
            return Ok(());
        };
        let shares = asked.quorum.take_shares();
        let joined = self.answer_challenge(&asked, &root_key).await;
        if joined.is_err() {
            // The challenge is still valid, so the shares can be entered again.
            let mut pending = self.pending.lock();
            *pending = Some(asked);
        }
        joined?;
        self.unseal_when_replicated(&shares).await
    }

    /// Requests a new challenge before each share. The old one may have expired, a rekey may have
    /// replaced the shares, the node that was asked may be gone, or [`retry_join`] may not have run
    /// yet. If no node responds, the old challenge is kept.
    async fn refresh_challenge(&self) {
        let last = self.last_asked();
        let failed = last.as_ref().map(|last| last.api_address.clone());
        let last = last.map(|last| JoinSource::Address(Box::new(last)));
        let others = self.context.identity().retry_join.iter().filter(|other| {
            !matches!(other, JoinSource::Address(other) if Some(&other.api_address) == failed.as_ref())
        });
        let sources: Vec<&JoinSource> = last.iter().chain(others).collect();
        for source in sources {
            match self.ask_any(source, Suffrage::AsBefore).await {
                Ok(_) => return,
                Err(reasons) => tracing::debug!(reasons, "cannot join yet; will retry"),
            }
        }
    }

    /// Requests a challenge from the first node of a source that gives one, and returns that node's
    /// address. It contacts nobody, not even a provider, if this node already belongs to a cluster.
    ///
    /// # Errors
    /// Returns the reasons for the first few failures, for the log.
    async fn ask_any(&self, source: &JoinSource, suffrage: Suffrage) -> Result<String, String> {
        if !self.needs_cluster().map_err(|error| error.to_string())? {
            return Ok(String::new());
        }
        let mut reasons = Vec::new();
        let mut candidates = source.candidates();
        while let Some(candidate) = candidates.next().await {
            let asked = async {
                let mut target = candidate?;
                if let (Suffrage::AsBefore, Some(last)) = (suffrage, self.last_asked()) {
                    target.non_voter = last.non_voter;
                }
                let address = target.api_address.clone();
                self.ask_to_join(target).await.map(|()| address)
            };
            match asked.await {
                Ok(address) => return Ok(address),
                Err(error) if reasons.len() < REASONS_MAX => reasons.push(error.to_string()),
                Err(_) => {}
            }
        }
        Err(reasons.join("; "))
    }

    fn last_asked(&self) -> Option<JoinTarget> {
        let pending = self.pending.lock();
        pending.as_ref().map(|asked| asked.target.clone())
    }

    async fn answer_challenge(&self, asked: &Pending, root_key: &LockedKey) -> Result<(), Error> {
        let node = self.context.consensus.replicated().ok_or(Error::NotActive)?;
        let Pending { target, challenge, .. } = asked;
        let id = node.raft().id();
        let context = challenge_context(&challenge.cluster_id, id, challenge.expires);
        let sealed = decoded(&challenge.challenge)?;
        let key = seal::open_challenge(root_key, &context, &sealed)
            .map_err(|error| Error::BadRequest(error.to_string()))?;
        let identity = node.cluster().identity();
        let request = identity.request().map_err(Error::internal)?;
        let mut answer = Answer {
            server_id: node.info().name.clone(),
            raft_id: id.to_string(),
            cluster_addr: node.info().cluster_address.clone(),
            api_addr: node.info().api_address.clone(),
            non_voter: target.non_voter,
            challenge: challenge.challenge.clone(),
            expires: challenge.expires,
            request: STANDARD.encode(request),
            answer: String::new(),
        };
        answer.answer = STANDARD.encode(answer_mac(&key, &challenge.cluster_id, &answer));
        let answer = serde_json::to_value(&answer).map_err(Error::internal)?;
        let admitted = target.answer(&answer).await?;
        let certificate = CertificateDer::from(decoded(&admitted.certificate)?);
        let mut authorities = Vec::new();
        for der in &admitted.authorities {
            authorities.push(CertificateDer::from(decoded(der)?));
        }
        let mac = admitted_mac(&key, &certificate, &authorities);
        if !equal(&mac, &decoded(&admitted.mac)?) {
            return Err(Error::Unavailable(
                "the responding server did not prove that it has the cluster's key, so its \
                 response was ignored"
                    .into(),
            ));
        }
        node.cluster().install(certificate, &authorities).map_err(Error::internal)?;
        // Drop any challenge that was requested in the meantime, together with its surplus shares.
        drop(self.pending.lock().take());
        tracing::info!(cluster = challenge.cluster_id, "joined");
        Ok(())
    }

    /// Waits until the log delivers the keyring that these shares decrypt, and unseals. Older
    /// keyrings may arrive first. On timeout, the shares are dropped and can be entered again.
    async fn unseal_when_replicated(&self, shares: &[Share]) -> Result<(), Error> {
        let node = self.context.consensus.replicated().ok_or(Error::NotActive)?;
        let mut tried = None;
        let opened = self.seal_manager.await_applied(|| {
            let record = self.context.keyring_record()?;
            if record == tried {
                return Ok(None);
            }
            tried.clone_from(&record);
            match record.map(|record| (seal::try_open(&record, shares), record)) {
                Some((Ok(keyring), record)) => Ok(Some((keyring, record))),
                // The shares are correct, so this record is damaged and waiting will not help.
                Some((Err(error @ UnsealError::Keyring(_)), _)) => {
                    Err(Error::BadRequest(error.to_string()))
                }
                _ => Ok(None),
            }
        });
        let Some((keyring, record)) = opened.await? else {
            tracing::warn!(
                "the Raft log has not been replicated to this node yet: unseal this \
                 node once it has"
            );
            return Ok(());
        };
        self.seal_manager.open(Arc::new(keyring), &record)?;
        self.seal_manager.keys().note_used(ShareSet::of_record(&record));
        node.checkpoint().await;
        Ok(())
    }

    /// Makes one attempt. Each request replaces the one that was being retried.
    pub(crate) async fn join_on_request(&self, join: Join) -> Result<(), Error> {
        let node = self.context.consensus.replicated();
        // This endpoint is unauthenticated, so a client could join the node to its own cluster.
        if self.context.identity().joins_by_token
            && node.is_some_and(|node| node.cluster().identity().issued().is_none())
        {
            return Err(Error::bad_request(
                "this node is configured to join with the token in `join_token_file`: write the \
                 token to that file, or unset it",
            ));
        }
        let retries = join.retry;
        let requested = Requested::of(join)?;
        self.join_retry.send_replace(None);
        let outcome = self.try_join(&requested).await;
        if retries && matches!(outcome, Err(Error::Unavailable(_))) {
            self.join_retry.send_replace(Some(Arc::new(requested)));
        }
        outcome
    }

    async fn try_join(&self, requested: &Requested) -> Result<(), Error> {
        match requested {
            Requested::Token(token) => self.join_by_token(token).await,
            Requested::Source(JoinSource::Address(target)) => {
                self.ask_to_join(JoinTarget::clone(target)).await
            }
            Requested::Source(source) => self.discover_on_request(source).await,
        }
    }

    /// Runs a discovery for an unauthenticated client, possibly with this node's credentials.
    ///
    /// The provider's errors and the addresses describe the operator's cloud account, so they go to
    /// the log and not to the client. One discovery runs at a time, and at most one a second, so
    /// that clients cannot use up the account's API quota.
    async fn discover_on_request(&self, source: &JoinSource) -> Result<(), Error> {
        if !self.needs_cluster()? {
            return Ok(());
        }
        let Ok(mut discovered_at) = self.discovered_at.try_lock() else {
            return Err(Error::Unavailable("another auto-join is in progress: try again".into()));
        };
        if let Some(at) = *discovered_at {
            tokio::time::sleep_until(at + DISCOVERY_PAUSE_MIN).await;
        }
        *discovered_at = Some(Instant::now());
        self.ask_any(source, Suffrage::AsRequested).await.map(drop).map_err(|reasons| {
            tracing::warn!(reasons, "{NOT_FOUND}");
            Error::Unavailable(format!("{NOT_FOUND}: see this node's log"))
        })
    }

    /// Joins the token's cluster without shares, and leaves the node sealed. It does nothing if the
    /// node already belongs to a cluster.
    ///
    /// # Errors
    /// Fails with [`Error::Forbidden`] if the token is refused, with [`Error::BadRequest`] if it is
    /// malformed or the node may not join, and with [`Error::Unavailable`] if no active node
    /// responds.
    async fn join_by_token(&self, text: &Secret<String>) -> Result<(), Error> {
        let node = self.context.replicated()?;
        let token = Token::decode(text).ok_or_else(|| {
            Error::bad_request("this is not a join token: check that it was copied completely")
        })?;
        let _one_at_a_time = self.initialising.lock().await;
        if node.is_removed() {
            return Err(Error::bad_request(REMOVED));
        }
        let identity = node.cluster().identity();
        if identity.issued().is_some() || self.context.cluster()?.is_some() {
            return Ok(());
        }
        let application =
            Application::of(identity, node.info().clone()).map_err(Error::internal)?;
        let admission = ask_all(node, &token, &application).await?;
        let known = |der: &_| sha256(&[AsRef::<[u8]>::as_ref(der)]) == token.fingerprint;
        if !admission.authorities.iter().any(known) {
            return Err(Error::Unavailable(
                "the cluster's CA does not match the join token".into(),
            ));
        }
        node.cluster()
            .install(admission.certificate, &admission.authorities)
            .map_err(Error::internal)?;
        // An earlier challenge is now obsolete.
        drop(self.pending.lock().take());
        tracing::info!(
            cluster = admission.cluster,
            "joined the cluster with a join token; waiting to be unsealed"
        );
        Ok(())
    }
}

/// Asks each source in turn for a challenge, until this node belongs to a cluster.
pub(crate) async fn retry_join(joining: Arc<JoinClient>, sources: Vec<JoinSource>) {
    let mut asked = false;
    let mut warned_at: Option<Instant> = None;
    let mut logs: Vec<JoinLog> = sources.iter().map(|_| JoinLog::default()).collect();
    let discovers = sources.iter().any(JoinSource::is_discovered);
    let retry_pause = if discovers { REQUEST_RETRY_PAUSE } else { RETRY_PAUSE };
    while joining
        .context
        .consensus
        .replicated()
        .is_some_and(|node| node.cluster().identity().issued().is_none())
    {
        let may_warn = warned_at.is_none_or(|at| at.elapsed() >= WARNING_PAUSE);
        let mut failures = Vec::new();
        for (source, log) in sources.iter().zip(&mut logs) {
            match joining.ask_any(source, Suffrage::AsBefore).await {
                Ok(through) => {
                    if !asked && !through.is_empty() {
                        tracing::info!(
                            through,
                            "requested to join the cluster; waiting for unseal keys"
                        );
                    }
                    asked = true;
                    // One source that answers is enough, so the others' failures do not matter.
                    failures.clear();
                    break;
                }
                // A missing permission or a wrong filter would otherwise go unnoticed.
                Err(reasons) if source.is_discovered() && may_warn => {
                    tracing::warn!(reasons, "{NOT_FOUND}; will retry");
                    warned_at = Some(Instant::now());
                }
                Err(reasons) if source.is_discovered() => {
                    tracing::debug!(reasons, "cannot join yet; will retry");
                }
                Err(reasons) => failures.push((log, reasons)),
            }
        }
        for (log, reasons) in failures {
            log.failed(&reasons);
        }
        // A challenge is valid for minutes, and is renewed well before it expires.
        tokio::time::sleep(if asked { RENEW_PAUSE } else { retry_pause }).await;
    }
}

/// Repeats a request with `retry` for as long as the cluster cannot be reached. Runs until dropped.
pub(crate) async fn retry_join_requests(joining: Arc<JoinClient>) {
    let mut requests = joining.join_retry.subscribe();
    let mut log = JoinLog::default();
    while requests.wait_for(Option::is_some).await.is_ok() {
        tokio::time::sleep(REQUEST_RETRY_PAUSE).await;
        let Some(join) = requests.borrow().clone() else { continue };
        match joining.try_join(&join).await {
            Err(Error::Unavailable(reason)) => {
                log.failed(&reason);
                continue;
            }
            Err(error) => tracing::error!(%error, "the join request failed"),
            Ok(()) => tracing::info!("the join request succeeded"),
        }
        joining
            .join_retry
            .send_if_modified(|last| last.take_if(|last| Arc::ptr_eq(last, &join)).is_some());
    }
}

/// Joins with the token in this file, and retries until this node belongs to a cluster. A refused
/// token is not presented again.
pub(crate) async fn join_with_file(joining: Arc<JoinClient>, file: PathBuf) {
    let mut refused: Option<[u8; 32]> = None;
    let mut log = JoinLog::default();
    while joining
        .context
        .consensus
        .replicated()
        .is_some_and(|node| node.cluster().identity().issued().is_none() && !node.is_removed())
    {
        if let Some(text) = read_token(&file) {
            let hash = sha256(&[text.expose().as_bytes()]);
            if refused != Some(hash) {
                match joining.join_by_token(&text).await {
                    Ok(()) => return,
                    Err(Error::Unavailable(reason)) => log.failed(&reason),
                    Err(error) => {
                        tracing::error!(file = %file.display(), %error, "cannot join the cluster");
                        refused = Some(hash);
                    }
                }
            }
        }
        tokio::time::sleep(FILE_PAUSE).await;
    }
}

fn read_token(file: &Path) -> Option<Secret<String>> {
    let text = Secret::new(std::fs::read_to_string(file).ok()?);
    (!text.expose().trim().is_empty()).then_some(text)
}

/// Always adds the advice, so that unauthenticated clients cannot learn whether old shares are
/// still valid.
fn not_admitting(error: UnsealError) -> Error {
    Error::BadRequest(format!(
        "{error}; only the newest shares admit a node: if the shares from the last rekey were \
         lost, rekey again or use a join token"
    ))
}

fn decoded(text: &str) -> Result<Vec<u8>, Error> {
    STANDARD.decode(text).map_err(|_| Error::bad_request("the join response is not valid base64"))
}

/// The timeout for each target when a challenge is renewed. A submitted share waits for every
/// unresponsive one.
const RENEWAL_TIME: Duration = Duration::from_secs(3);

const RENEW_PAUSE: Duration = Duration::from_secs(120);

/// The pause before a join request or a discovery is repeated.
const REQUEST_RETRY_PAUSE: Duration = Duration::from_secs(2);

/// The number of failed addresses that one line of the log explains.
const REASONS_MAX: usize = 8;

const NOT_FOUND: &str = "auto-join found no cluster to join";

/// How often the token file is read.
const FILE_PAUSE: Duration = Duration::from_millis(500);
