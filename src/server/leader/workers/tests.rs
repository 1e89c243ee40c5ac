use std::sync::atomic::{AtomicU64, Ordering};

use strongroom_base::clock::{SystemClock, Timestamp};
use strongroom_base::log::{BoxFuture, ReplicatedLog};
use strongroom_base::record::{Leadership, View};
use strongroom_base::rng::{Rng, SystemRng};
use strongroom_base::telemetry::{self, Telemetry};
use strongroom_core::barrier::{Barrier, Keyring};
use strongroom_core::job::{Job, JobKind};
use strongroom_core::namespace::Namespace;
use strongroom_sdk::expiry::{Expiry, ExpiryEntry};
use strongroom_sdk::framework::Registry;
use strongroom_sdk::framework::{Backend, TtlLimits};
use strongroom_sdk::mount::ROOT_NAMESPACE;
use strongroom_sdk::txn::Txn;
use strongroom_system::sys;
use tokio::sync::watch;

use super::*;
use crate::cluster::{BodyChunks, ForwardError, Forwarded, Outcome};
use crate::node::consensus::{BootstrapCa, Consensus, Leader, Progress, SingleNode};
use crate::{Identity, Node, Parts, Tasks};

#[tokio::test]
async fn leadership_that_was_lost_and_won_again_unseen_is_another() {
    let role = watch::Sender::new(Role::Active);
    let consensus =
        Arc::new(Again { alone: Arc::default(), term: AtomicU64::new(3), role: role.clone() });
    let node = node(consensus.clone());
    let workers = Tasks::default();
    workers.spawn("workers", run_workers(node.control.clone(), node.pipeline.clone()));
    settled(&role).await;
    let before = mount(&node.pipeline).await;
    // The same leadership, told again, as when a node joins.
    role.send_replace(Role::Active);
    settled(&role).await;
    assert!(Arc::ptr_eq(&before, &mount(&node.pipeline).await), "nothing is forgotten");
    // In between it was a standby: nobody looked then.
    consensus.term.store(5, Ordering::SeqCst);
    role.send_replace(Role::Active);
    settled(&role).await;
    assert!(!Arc::ptr_eq(&before, &mount(&node.pipeline).await), "what it kept is of term 3");
    workers.abort();
}

#[tokio::test]
async fn one_word_that_it_leads_no_longer_makes_a_node_forget() {
    let role = watch::Sender::new(Role::Active);
    let node = node(Arc::new(Again {
        alone: Arc::default(),
        term: AtomicU64::new(3),
        role: role.clone(),
    }));
    let workers = Tasks::default();
    workers.spawn("workers", run_workers(node.control.clone(), node.pipeline.clone()));
    settled(&role).await;
    let kept = Arc::downgrade(&mount(&node.pipeline).await);
    assert_eq!(kept.strong_count(), 1);
    role.send_replace(Role::Standby(None));
    settled(&role).await;
    assert_eq!(kept.strong_count(), 0);
    workers.abort();
}

#[tokio::test]
async fn what_an_active_node_does_first_is_timed_once_and_each_failure_before() {
    let recorder = metrics_exporter_prometheus::PrometheusBuilder::new().build_recorder();
    let _counts = metrics::set_default_local_recorder(&recorder);
    let node = node(Arc::new(SingleNode::default()));
    let (control, pipeline) = (&node.control, &node.pipeline);
    let leadership = control.context.consensus.leadership();
    let damaged = "version/of the future";
    pipeline.internal(|txn| txn.scope(CORE).put(damaged, &"?")).await.unwrap();
    let mut first = LeaderSetup::default();
    for _ in 0..2 {
        first.see_to(control, pipeline, leadership).await;
    }
    pipeline.internal(|txn| txn.scope(CORE).delete(damaged)).await.unwrap();
    for _ in 0..2 {
        first.see_to(control, pipeline, leadership).await;
    }
    let text = recorder.handle().render();
    for line in ["core_leadership_setup_failed_count 2", "core_post_unseal_count 1"] {
        assert!(text.lines().any(|found| found == line), "{line}:\n{text}");
    }
}

#[tokio::test]
async fn jobs_are_worked_off_in_turns_so_that_what_is_due_ends_in_time() {
    let node = node(Arc::new(Again {
        alone: Arc::default(),
        term: AtomicU64::new(3),
        role: watch::Sender::new(Role::Active),
    }));
    let pipeline = &node.pipeline;
    let long = |txn: &mut Txn| {
        for name in ["a", "b"] {
            for number in 0..1100 {
                txn.scope(ROOT_NAMESPACE).put(&format!("gone/{name}/{number}"), &0)?;
            }
            let kind = JobKind::DeleteTree { directory: format!("gone/{name}") };
            Job { kind }.file(name, &mut txn.scope(CORE))?;
        }
        let past = Timestamp(60_000);
        Expiry::new(&mut txn.scope(CORE))
            .schedule("token.gone", past, ExpiryEntry::default())
            .map(drop)
    };
    pipeline.internal(long).await.unwrap();
    let mut stepped = String::new();
    assert_eq!(work_off(pipeline, ROOT_PLACE, &mut stepped, 1).await.unwrap(), Worked::Some);
    assert_eq!(left_to_delete(pipeline).await, [100, 1100]);
    assert_eq!(pipeline.internal(expiry::due).await.unwrap().len(), 1, "was due all along");
    end_what_is_due(pipeline).await.unwrap();
    assert!(pipeline.internal(expiry::due).await.unwrap().is_empty());
    assert_eq!(work_off(pipeline, ROOT_PLACE, &mut stepped, 1).await.unwrap(), Worked::Some);
    assert_eq!(left_to_delete(pipeline).await, [100, 100], "neither waits for the other");
    assert_eq!(work_off(pipeline, ROOT_PLACE, &mut stepped, 2).await.unwrap(), Worked::All);
    assert_eq!(left_to_delete(pipeline).await, [0, 0]);
    assert!(pipeline.internal(jobs::jobs).await.unwrap().is_empty());
}

/// Of each job.
async fn left_to_delete(pipeline: &Pipeline) -> [u64; 2] {
    let look = |txn: &mut Txn| {
        let mut scope = txn.scope(ROOT_NAMESPACE);
        Ok([scope.directory_records("gone/a")?, scope.directory_records("gone/b")?])
    };
    pipeline.internal(look).await.unwrap()
}

/// On one thread: whoever can go on has done so after a while.
async fn settled(role: &watch::Sender<Role>) {
    for _ in 0..1000 {
        tokio::task::yield_now().await;
    }
    assert_eq!(role.receiver_count(), 1, "the workers look at it");
}

async fn mount(pipeline: &Pipeline) -> Arc<dyn Backend> {
    let open =
        pipeline.internal(|txn| pipeline.router.resolve(txn, &Namespace::root(), "secret/x"));
    open.await.unwrap().unwrap().mount
}

static REGISTRY: Registry = Registry {
    auth: &[],
    secret: &[strongroom_system::kv::FACTORY],
    database_plugins: &[],
    identity_tokens: &oidc::WorkloadTokens,
};

/// With a mount `secret/`.
pub(crate) fn node(consensus: Arc<dyn Consensus>) -> Node {
    let rng: Arc<dyn Rng> = Arc::new(SystemRng);
    let barrier = Arc::new(Barrier::new(rng.clone()));
    barrier.open(Arc::new(Keyring::generate(rng.as_ref(), Timestamp(1))));
    let node = Node::new(Parts {
        registry: &REGISTRY,
        seals: Arc::default(),
        audit: strongroom_core::audit::Rules::default(),
        barrier,
        clock: Arc::new(SystemClock),
        consensus,
        identity: Identity {
            api_address: String::new(),
            cluster_address: String::new(),
            cluster_name: String::new(),
            version: String::new(),
            build_date: String::new(),
            retry_join: Vec::new(),
            joins_by_token: false,
            is_single_node: false,
        },
        process: crate::NodeProcess::default(),
        rng: rng.clone(),
        telemetry: Arc::new(Telemetry::new(telemetry::Settings::default())),
        ttl: TtlLimits::default(),
        lockout: strongroom_core::lockout::LockoutSettings::default(),
        value_bytes_max: 1 << 20,
    });
    let node = node.unwrap();
    let write = node.pipeline.internal(|txn| {
        sys::write_first_records(txn, rng.as_ref(), None)?;
        let entry = strongroom_sdk::mount::MountEntry {
            kind: "kv".into(),
            uuid: "u".into(),
            path: "secret/".into(),
            ..sys::system_entry(rng.as_ref())
        };
        txn.scope(ROOT_NAMESPACE).put(&entry.table.key(&entry.path), &entry)
    });
    futures_util::FutureExt::now_or_never(write).unwrap().unwrap();
    node
}

/// As [`SingleNode`], but that others could lead in between.
struct Again {
    alone: Arc<SingleNode>,
    term: AtomicU64,
    role: watch::Sender<Role>,
}

impl Consensus for Again {
    fn log(self: Arc<Self>) -> Arc<dyn ReplicatedLog> {
        self.alone.clone().log()
    }

    fn view(&self) -> Arc<dyn View> {
        self.alone.view()
    }

    fn role(&self) -> Role {
        self.role.borrow().clone()
    }

    fn roles(&self) -> watch::Receiver<Role> {
        self.role.subscribe()
    }

    fn leadership(&self) -> Option<Leadership> {
        let term = self.term.load(Ordering::SeqCst);
        (self.role() == Role::Active).then_some(Leadership { term, node: 1 })
    }

    fn progress(&self) -> Option<Progress> {
        None
    }

    fn initialize<'a>(&'a self, id: &'a str) -> BoxFuture<'a, Result<Option<BootstrapCa>, Error>> {
        self.alone.initialize(id)
    }

    fn forward<'a>(
        &'a self,
        leader: &'a Leader,
        forwarded: &'a Forwarded,
    ) -> BoxFuture<'a, Result<Outcome, ForwardError>> {
        self.alone.forward(leader, forwarded)
    }

    fn upload<'a>(
        &'a self,
        leader: &'a Leader,
        forwarded: &'a Forwarded,
        body: BodyChunks,
    ) -> BoxFuture<'a, Result<Outcome, ForwardError>> {
        self.alone.upload(leader, forwarded, body)
    }

    fn transfer_leadership(&self) -> BoxFuture<'_, Result<(), Error>> {
        self.alone.transfer_leadership()
    }

    fn follow_seal(&self) {}

    fn stopped(&self) -> watch::Receiver<Option<String>> {
        self.alone.stopped()
    }

    fn shut_down(&self) -> BoxFuture<'_, ()> {
        self.alone.shut_down()
    }

    fn storage_type(&self) -> &'static str {
        "inmem"
    }
}
