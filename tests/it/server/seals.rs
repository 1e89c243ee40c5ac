//! A node whose seal opens by itself, and who may open it once it was sealed.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use bytes::Bytes;
use futures_util::FutureExt as _;
use parking_lot::Mutex;
use serde_json::{Map, Value, json};
use strongroom_base::clock::{SystemClock, Timestamp};
use strongroom_base::crypto::LockedKey;
use strongroom_base::log::BoxFuture;
use strongroom_base::record::{LEVEL_OF_CLOUD_SEALS, SystemKey, encode_feature_level};
use strongroom_base::rng::{Rng, SystemRng};
use strongroom_base::secret::Secret;
use strongroom_core::barrier::{Barrier, Keyring, Repeat};
use strongroom_core::seal::{KeyringRecord, SealConfiguration, SealKind};
use strongroom_sdk::framework::TtlLimits;
use strongroom_sdk::request::{Body, Error, Operation, Request};
use strongroom_server::kms::{Kms, KmsError, Seal, Seals, VaultCiphertext};
use strongroom_server::{
    Consensus, Control, Identity, Node, Parts, SingleNode, maintain_keys, run_auto_unseal,
    run_seal_migration, watch_seals,
};
use strongroom_storage::memory_log::MemoryLog;
use strongroom_system::sys::{Init, InitReply, SealControl as _, Unseal};

type Hook = Box<dyn FnOnce() -> BoxFuture<'static, ()> + Send>;

/// A key service in memory.
#[derive(Default)]
struct Service {
    keys: Mutex<BTreeMap<Vec<u8>, [u8; 32]>>,
    unwrapped: AtomicUsize,
    wrapped: AtomicUsize,
    is_away: AtomicBool,
    /// Replaces the type `transit`.
    kind: Mutex<Option<SealKind>>,
    /// Done while it is asked to unwrap.
    meanwhile: Mutex<Option<Hook>>,
}

struct Handle(Arc<Service>);

impl Kms for Handle {
    fn kind(&self) -> SealKind {
        self.0.kind.lock().unwrap_or(SealKind::Transit)
    }

    fn wrap<'a>(
        &'a self,
        key: &'a LockedKey,
    ) -> futures_util::future::BoxFuture<'a, Result<(String, Vec<u8>), KmsError>> {
        Box::pin(async {
            let number = self.0.wrapped.fetch_add(1, Ordering::Relaxed);
            let wrapped = number.to_be_bytes().to_vec();
            self.0.keys.lock().insert(wrapped.clone(), *key.expose());
            Ok(("1".into(), wrapped))
        })
    }

    fn unwrap<'a>(
        &'a self,
        _: &'a str,
        wrapped: &'a [u8],
    ) -> futures_util::future::BoxFuture<'a, Result<LockedKey, KmsError>> {
        Box::pin(async {
            self.0.unwrapped.fetch_add(1, Ordering::Relaxed);
            if self.0.is_away.load(Ordering::Relaxed) {
                return Err(KmsError::Unreachable("it is away".into()));
            }
            let meanwhile = self.0.meanwhile.lock().take();
            if let Some(meanwhile) = meanwhile {
                meanwhile().await;
            }
            let keys = self.0.keys.lock();
            keys.get(wrapped).map(LockedKey::new).ok_or(KmsError::WrongKey)
        })
    }

    fn decrypt_for_vault<'a>(
        &'a self,
        _: VaultCiphertext<'a>,
    ) -> futures_util::future::BoxFuture<'a, Result<Secret<Vec<u8>>, KmsError>> {
        Box::pin(async { Err(KmsError::WrongKey) })
    }
}

struct Sealed {
    node: Node,
    service: Arc<Service>,
    shares: Vec<String>,
}

fn node(seals: Seals) -> Node {
    let barrier = Arc::new(Barrier::new(Arc::new(SystemRng)));
    let consensus = Arc::new(SingleNode::of(&barrier));
    node_of(seals, barrier, consensus)
}

fn node_of(seals: Seals, barrier: Arc<Barrier>, consensus: Arc<dyn Consensus>) -> Node {
    let rng: Arc<dyn Rng> = Arc::new(SystemRng);
    let identity = Identity {
        api_address: String::new(),
        cluster_address: String::new(),
        cluster_name: String::new(),
        version: String::new(),
        build_date: String::new(),
        retry_join: Vec::new(),
        joins_by_token: false,
        is_single_node: false,
    };
    let node = Node::new(Parts {
        registry: &strongroom::registry::REGISTRY,
        audit: strongroom_core::audit::Rules::default(),
        telemetry: Arc::new(strongroom_base::telemetry::Telemetry::new(Default::default())),
        consensus,
        barrier,
        clock: Arc::new(SystemClock),
        identity,
        process: strongroom_server::NodeProcess::default(),
        rng,
        seals: Arc::new(seals),
        ttl: TtlLimits::default(),
        lockout: strongroom_core::lockout::LockoutSettings::default(),
        value_bytes_max: strongroom_core::pipeline::VALUE_BYTES_MAX,
    });
    let node = node.unwrap();
    node.pipeline.allow_unauthenticated(&[strongroom_core::pipeline::KeyOperation::Rekey]);
    node
}

fn seals(service: &Arc<Service>) -> Seals {
    let kms = Box::new(Handle(service.clone()));
    Seals::new(vec![Seal { name: "a".into(), priority: 1, disabled: false, kms }])
}

async fn initialised(node: &Node, numbers: [i64; 4]) -> Vec<String> {
    let made = founded(node, numbers).await;
    made.shares.iter().map(|share| share.hex.expose().clone()).collect()
}

async fn founded(node: &Node, numbers: [i64; 4]) -> InitReply {
    let [secret_shares, secret_threshold, recovery_shares, recovery_threshold] = numbers;
    let init = Init {
        secret_shares,
        secret_threshold,
        recovery_shares,
        recovery_threshold,
        stored_shares: 0,
        pgp_keys: Vec::new(),
        recovery_pgp_keys: Vec::new(),
        root_token_pgp_key: None,
    };
    node.control.init(init).await.unwrap()
}

async fn write(node: &Node, path: &str, body: Value) -> Result<Map<String, Value>, Error> {
    let params = body.as_object().cloned().unwrap_or_default();
    let operation = Operation::Update;
    let request = Request { operation, path: path.into(), params, ..Request::default() };
    match node.pipeline.handle(&request).await?.body {
        Body::Bare(Value::Object(body)) => Ok(body),
        other => panic!("{other:?}"),
    }
}

/// A cluster of one node that was open and that someone has sealed.
async fn sealed(recovery_shares: i64, recovery_threshold: i64) -> Sealed {
    let service = Arc::new(Service::default());
    let node = node(seals(&service));
    let shares = initialised(&node, [0, 0, recovery_shares, recovery_threshold]).await;
    assert!(!node.control.context.barrier.is_sealed());
    node.control.seal().await.unwrap();
    service.unwrapped.store(0, Ordering::Relaxed);
    Sealed { node, service, shares }
}

impl Sealed {
    async fn give(&self, share: &str) -> Result<usize, Error> {
        let share = Unseal::Share(Secret::new(share.to_owned()));
        self.node.control.unseal(share).await.map(|status| status.progress)
    }

    fn is_sealed(&self) -> bool {
        self.node.control.context.barrier.is_sealed()
    }

    fn asked(&self) -> usize {
        self.service.unwrapped.load(Ordering::Relaxed)
    }
}

fn changed(share: &str) -> String {
    let first = if share.starts_with("00") { "01" } else { "00" };
    format!("{first}{}", &share[2..])
}

#[tokio::test]
async fn a_node_that_was_sealed_opens_to_recovery_shares_alone() {
    let sealed = sealed(3, 2).await;
    let shares = &sealed.shares;
    for _ in 0..3 {
        // One alone is changed: two changes of the same byte can cancel out.
        assert_eq!(sealed.give(&shares[0]).await.unwrap(), 1);
        let told = sealed.give(&changed(&shares[1])).await.unwrap_err();
        assert!(matches!(told, Error::BadRequest(_)), "{told}");
        assert!(sealed.is_sealed());
    }
    assert_eq!(sealed.asked(), 1, "whatever is typed asks the key service once");
    assert_eq!(sealed.give(&shares[0]).await.unwrap(), 1);
    sealed.service.is_away.store(true, Ordering::Relaxed);
    let told = sealed.give(&shares[2]).await.unwrap_err();
    assert!(matches!(told, Error::Unavailable(_)), "{told}");
    assert!(sealed.is_sealed());
    sealed.service.is_away.store(false, Ordering::Relaxed);
    sealed.give(&shares[2]).await.unwrap();
    assert!(!sealed.is_sealed(), "the shares that were given are still there");
}

#[tokio::test]
async fn without_a_recovery_key_only_a_restart_opens_a_node_that_was_sealed() {
    let sealed = sealed(0, 0).await;
    let told = sealed.give(&"ab".repeat(33)).await.unwrap_err().to_string();
    assert!(told.contains("restart it"), "{told}");
    assert!(sealed.is_sealed());
    assert_eq!(sealed.asked(), 0);
}

/// Stores what another node makes of the keyring's record. What was stored before.
async fn put_keyring(
    control: &Control,
    service: &Service,
    change: impl FnOnce(&Keyring, &KeyringRecord) -> Bytes,
) -> Bytes {
    let view = control.context.consensus.view();
    let before = view.system(SystemKey::Keyring).unwrap().unwrap().1;
    let record = KeyringRecord::decode(&before).unwrap();
    let key = *service.keys.lock().values().next().unwrap();
    let root_key = record.open_root_key(&LockedKey::new(&key)).unwrap();
    let keyring = record.open_with(&root_key).unwrap();
    let stored = change(&keyring, &record);
    let leader = Barrier::new(Arc::new(SystemRng));
    leader.open(Arc::new(keyring));
    let log = control.context.consensus.clone().log();
    let mut txn = leader.begin(log.begin().await.unwrap(), Timestamp(1)).unwrap();
    txn.put_system(SystemKey::Keyring, stored);
    let batch = txn.into_batch().unwrap().unwrap();
    log.propose(leader.seal(batch, Repeat::default()).unwrap()).await.unwrap();
    before
}

fn rotated(keyring: &Keyring, record: &KeyringRecord) -> Bytes {
    strongroom_core::seal::rotate(&SystemRng, Timestamp(1), keyring, record).unwrap().1.encode()
}

#[tokio::test]
async fn a_keyring_that_changes_while_the_key_service_is_asked_is_followed() {
    let sealed = sealed(1, 1).await;
    sealed.give(&changed(&sealed.shares[0])).await.unwrap_err();
    let (control, service) = (sealed.node.control.clone(), sealed.service.clone());
    let meanwhile = move || -> BoxFuture<'static, ()> {
        Box::pin(async move { drop(put_keyring(&control, &service, rotated).await) })
    };
    *sealed.service.meanwhile.lock() = Some(Box::new(meanwhile));
    sealed.give(&sealed.shares[0]).await.unwrap();
    let keyring = sealed.node.control.context.barrier.keyring().unwrap();
    assert_eq!(keyring.active_term(), 2);
}

#[tokio::test]
async fn a_keyring_that_is_restored_while_the_key_service_is_asked_is_gone_back_to() {
    let sealed = sealed(1, 1).await;
    sealed.give(&changed(&sealed.shares[0])).await.unwrap_err();
    let (control, service) = (sealed.node.control.clone(), sealed.service.clone());
    let first = put_keyring(&control, &service, rotated).await;
    let meanwhile = move || -> BoxFuture<'static, ()> {
        Box::pin(async move { drop(put_keyring(&control, &service, |_, _| first).await) })
    };
    *sealed.service.meanwhile.lock() = Some(Box::new(meanwhile));
    sealed.give(&sealed.shares[0]).await.unwrap();
    // With the newer one, what this node seals could not be read by others.
    let keyring = sealed.node.control.context.barrier.keyring().unwrap();
    assert_eq!(keyring.active_term(), 1);
}

#[tokio::test]
async fn a_seal_is_asked_whether_it_answers_by_the_node_and_not_by_whoever_wants_to_know() {
    let service = Arc::new(Service::default());
    let node = node(seals(&service));
    for _ in 0..3 {
        let [told] = node.control.seal_backends().await.try_into().unwrap();
        assert!(told.healthy);
        assert_eq!(service.wrapped.load(Ordering::Relaxed), 1);
    }
    service.is_away.store(true, Ordering::Relaxed);
    let watch = std::pin::pin!(watch_seals(node.control.seal_manager.clone()));
    assert!(futures_util::FutureExt::now_or_never(watch).is_none(), "it goes on");
    for _ in 0..3 {
        let [told] = node.control.seal_backends().await.try_into().unwrap();
        assert!(told.error.unwrap().contains("it is away"));
        assert_eq!(service.wrapped.load(Ordering::Relaxed), 2);
    }
}

#[tokio::test]
async fn a_rekey_asks_the_key_service_once_enough_shares_were_given() {
    let Sealed { node, service, shares } = sealed(3, 2).await;
    for share in &shares[..2] {
        let share = Unseal::Share(Secret::new(share.clone()));
        node.control.unseal(share).await.unwrap();
    }
    let asked = || service.wrapped.load(Ordering::Relaxed);
    let before = asked();
    let begin = json!({ "secret_shares": 1, "secret_threshold": 1 });
    let nonce = write(&node, "sys/rekey/init", begin).await.unwrap()["nonce"].clone();
    let give =
        |share: &str| write(&node, "sys/rekey/update", json!({ "key": share, "nonce": nonce }));
    assert_eq!(give(&shares[0]).await.unwrap()["progress"], 1);
    give(&changed(&shares[1])).await.unwrap_err();
    assert_eq!(asked(), before);
    give(&shares[2]).await.unwrap();
    assert_eq!(give(&shares[0]).await.unwrap()["complete"], true);
    assert_eq!(asked(), before + 1);
}

#[tokio::test]
async fn a_migration_that_a_rekey_has_overtaken_is_forgotten() {
    for rekeyed in [false, true] {
        let service = Arc::new(Service::default());
        let barrier = Arc::new(Barrier::new(Arc::new(SystemRng)));
        let consensus: Arc<dyn Consensus> = Arc::new(SingleNode::of(&barrier));
        let old = node_of(Seals::default(), barrier, consensus.clone());
        let shares = initialised(&old, [1, 1, 0, 0]).await;
        let barrier = Arc::new(Barrier::new(Arc::new(SystemRng)));
        let new = node_of(seals(&service), barrier, consensus.clone());
        let share = || Secret::new(shares[0].clone());
        old.control.unseal(Unseal::Share(share())).await.unwrap();
        new.control.unseal(Unseal::Migrate(share())).await.unwrap();
        if rekeyed {
            let begin = json!({ "secret_shares": 1, "secret_threshold": 1 });
            let nonce = write(&old, "sys/rekey/init", begin).await.unwrap()["nonce"].clone();
            let give = json!({ "key": shares[0], "nonce": nonce });
            write(&old, "sys/rekey/update", give).await.unwrap();
        }
        let settle = std::pin::pin!(run_seal_migration(
            new.control.seal_manager.clone(),
            new.pipeline.clone()
        ));
        assert!(settle.now_or_never().is_none(), "it goes on");
        let stored = consensus.view().system(SystemKey::SealConfiguration).unwrap().unwrap().1;
        let kind = SealConfiguration::decode(&stored).unwrap().kind();
        let expected = if rekeyed { SealKind::Shamir } else { SealKind::Transit };
        assert_eq!(kind, expected);
    }
}

#[tokio::test]
async fn a_seal_that_an_older_member_cannot_read_waits_for_the_upgrade() {
    let service = Arc::new(Service::default());
    let node = node(seals(&service));
    initialised(&node, [0, 0, 1, 1]).await;
    *service.kind.lock() = Some(SealKind::GcpCkms);
    let context = &node.control.context;
    for (level, expected) in
        [(LEVEL_OF_CLOUD_SEALS - 1, SealKind::Transit), (LEVEL_OF_CLOUD_SEALS, SealKind::GcpCkms)]
    {
        let log = context.consensus.clone().log();
        let mut txn = context.barrier.begin(log.begin().await.unwrap(), Timestamp(1)).unwrap();
        txn.put_system(SystemKey::FeatureLevel, encode_feature_level(level));
        let batch = txn.into_batch().unwrap().unwrap();
        log.propose(context.barrier.seal(batch, Repeat::default()).unwrap()).await.unwrap();
        let migration =
            run_seal_migration(node.control.seal_manager.clone(), node.pipeline.clone());
        assert!(migration.now_or_never().is_none(), "the task never ends");
        let stored = context.consensus.view().system(SystemKey::SealConfiguration).unwrap();
        let kind = SealConfiguration::decode(&stored.unwrap().1).unwrap().kind();
        assert_eq!(kind, expected, "at level {level}");
    }
}

#[tokio::test]
async fn a_new_wrapping_is_logged_once_it_is_stored_even_if_leadership_was_lost_meanwhile() {
    type Fault = fn(&MemoryLog);
    let faults: [(&str, Fault, [usize; 3]); 3] = [
        ("no fault", |_| {}, [1, 1, 1]),
        ("never appended", MemoryLog::refuse_next_proposal, [0, 1, 1]),
        ("committed without an answer", MemoryLog::lose_next_answer, [0, 1, 1]),
    ];
    for (name, fault, expected) in faults {
        let service = Arc::new(Service::default());
        let barrier = Arc::new(Barrier::new(Arc::new(SystemRng)));
        let consensus = Arc::new(SingleNode::of(&barrier));
        let old = node_of(seals(&service), barrier.clone(), consensus.clone());
        founded(&old, [0, 0, 0, 0]).await;
        let kms = Box::new(Handle(service));
        let renamed =
            Seals::new(vec![Seal { name: "b".into(), priority: 1, disabled: false, kms }]);
        let new = node_of(renamed, barrier, consensus.clone());
        // Each of these tasks does one round of its work before it first sleeps.
        assert!(run_auto_unseal(new.control.seal_manager.clone()).now_or_never().is_none());

        let log = tempfile::NamedTempFile::new().unwrap();
        let subscriber = tracing_subscriber::fmt().with_writer(Arc::new(log.reopen().unwrap()));
        let _logging = tracing::subscriber::set_default(subscriber.finish());
        fault(consensus.memory_log());
        let lines = expected.map(|_| {
            assert!(
                run_seal_migration(new.control.seal_manager.clone(), new.pipeline.clone())
                    .now_or_never()
                    .is_none()
            );
            std::fs::read_to_string(log.path()).unwrap().matches("wrapped by the seals").count()
        });
        assert_eq!(lines, expected, "{name}");
    }
}

#[tokio::test]
async fn a_key_of_the_barrier_that_has_served_its_time_is_rotated_and_that_is_counted() {
    let recorder = metrics_exporter_prometheus::PrometheusBuilder::new().build_recorder();
    let _counts = metrics::set_default_local_recorder(&recorder);
    let service = Arc::new(Service::default());
    let node = node(seals(&service));
    let token = founded(&node, [0, 0, 0, 0]).await.root_token;
    // In use since 1970.
    put_keyring(&node.control, &service, rotated).await;
    let request = Request {
        operation: Operation::Update,
        path: "sys/rotate/config".into(),
        params: json!({ "interval": "24h" }).as_object().cloned().unwrap(),
        token: Some(Arc::new(token)),
        ..Request::default()
    };
    node.pipeline.handle(&request).await.unwrap();
    let counted = async {
        while !recorder.handle().render().lines().any(|line| line == "barrier_auto_rotation 1") {
            tokio::task::yield_now().await;
        }
    };
    tokio::select! {
        () = maintain_keys(node.control.seal_manager.clone(), node.pipeline.clone()) => panic!("it ends never"),
        () = counted => {}
    }
}

#[tokio::test]
async fn a_seal_that_cannot_unwrap_is_given_no_key_to_keep() {
    let service = Arc::new(Service::default());
    service.is_away.store(true, Ordering::Relaxed);
    assert!(seals(&service).wrap(&LockedKey::generate(&SystemRng)).await.is_err());
}
