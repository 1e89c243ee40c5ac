//! A Strongroom node: its listeners, cluster connections, seal, membership and background work.
//!
//! [`start`] builds a [`Node`] from a configuration and returns it [`Running`]. Each module below
//! imports only those that come after it:
//!
//! - `runtime` starts the node, runs its tasks and shuts it down.
//! - `leader` does the active node's background work.
//! - `dispatch` answers a request locally or forwards it to the active node.
//! - `control` connects the `sys/` routes to the next three modules.
//! - `snapshot` saves, loads and restores snapshots.
//! - `membership` creates a cluster, and adds and removes its members.
//! - `seal` unseals and seals the node.
//! - `events` delivers events to subscribers. Its journal is filled by `node`.
//! - `node` holds the shared handles and the consensus layer.
//! - `observe`, [`cluster`], [`http`] and [`kms`] provide logging, node-to-node connections,
//!   listeners and auto-unseal key services.

#![forbid(unsafe_code)]

pub mod cluster;
mod control;
mod dispatch;
mod events;
pub mod http;
pub mod kms;
mod leader;
mod membership;
mod node;
mod observe;
mod runtime;
mod seal;
mod snapshot;

use std::sync::Arc;

pub use control::Control;
pub use dispatch::request_handler::RequestHandler;
pub use dispatch::service::Service;
pub use events::Journal;
pub use leader::revoker::end_leases_now;
pub use leader::workers::end_what_is_due;
pub use membership::admission::Admissions;
pub use membership::autopilot::Autopilot;
pub use membership::initialise::Initializer;
pub use membership::renewal::Renewal;
pub use node::consensus::{BootstrapCa, Consensus, Leader, Progress, Role, SingleNode, follow};
pub use node::context::{Identity, NodeContext};
pub use node::join_source::{AutoJoin, JoinSource};
pub use node::join_target::JoinTarget;
pub use node::preflight;
pub use node::replicated::{Replicated, Replication};
pub use observe::log::{Log, WatchFilter, WatchLayer, directives, log, word};
pub use observe::process::{AtWork, NodeProcess};
pub use runtime::dev::{Dev, DevServer, start_dev};
pub use runtime::notify::Notify;
pub use runtime::registration::{Pod, register};
pub use runtime::running::{Listeners, Running};
pub use runtime::settings::{NodeHeaders, listener_settings, with_port};
pub use runtime::signals::{SignalAction, Signals};
pub use runtime::start::{join_source, start};
pub use runtime::tasks::{Pulses, Tasks};
pub use seal::auto_unseal::open_seals;
pub use seal::keys::{maintain_keys, run_seal_migration};
pub use seal::manager::{SealManager, run_auto_unseal, watch_seals};
use strongroom_base::clock::Clock;
pub use strongroom_base::platform::host_name;
use strongroom_base::rng::Rng;
use strongroom_base::telemetry::Telemetry;
use strongroom_core::audit::{Broker, Rules};
use strongroom_core::barrier::Barrier;
use strongroom_core::lockout::LockoutSettings;
use strongroom_core::mounts::Router;
use strongroom_core::pipeline::{self, Pipeline, StandbyAnswers};
pub use strongroom_listen::CertificateWatch;
use strongroom_sdk::framework::{Backend, Overlap, Registry, TtlLimits};
use strongroom_sdk::mount::MountEntry;
use strongroom_system::sys;

use crate::kms::Seals;

/// The services and settings that a [`Node`] is built from.
pub struct Parts {
    pub audit: Rules,
    /// Sealed.
    pub barrier: Arc<Barrier>,
    pub clock: Arc<dyn Clock>,
    pub consensus: Arc<dyn Consensus>,
    pub identity: Identity,
    pub process: NodeProcess,
    pub registry: &'static Registry,
    pub rng: Arc<dyn Rng>,
    /// The auto-unseal seals from the configuration.
    pub seals: Arc<Seals>,
    pub telemetry: Arc<Telemetry>,
    pub ttl: TtlLimits,
    pub lockout: LockoutSettings,
    /// The size limit of each record that a request writes.
    pub value_bytes_max: usize,
}

/// A node without its listeners and background tasks. It starts sealed.
pub struct Node {
    pub control: Arc<Control>,
    pub pipeline: Arc<Pipeline>,
    pub service: Arc<Service>,
}

impl Node {
    /// Builds a sealed node.
    ///
    /// # Errors
    /// Fails if an engine has two routes for the same paths.
    pub fn new(parts: Parts) -> Result<Self, Overlap> {
        let Parts {
            audit,
            barrier,
            clock,
            consensus,
            identity,
            process,
            registry,
            rng,
            seals,
            telemetry,
            ttl,
            lockout,
            value_bytes_max,
        } = parts;
        let node = identity.api_address.clone();
        let audit = Arc::new(Broker::new(clock.clone(), rng.clone(), node, audit));
        let context = NodeContext::new(
            barrier.clone(),
            clock.clone(),
            consensus.clone(),
            identity,
            process,
            rng.clone(),
            telemetry,
        );
        let control = Arc::new(Control::new(Arc::new(context), audit.clone(), registry, seals));
        let system: Arc<dyn Backend> = sys::engine()?.mount(control.clone() as sys::Node).into();
        let for_router = system.clone();
        let open = move |entry: &MountEntry| open(registry, entry, &for_router);
        let router = Router::new(sys::system_entry(rng.as_ref()), system, Box::new(open));
        let pipeline = Pipeline::new(pipeline::Parts {
            audit,
            barrier,
            clock,
            log: consensus.clone().log(),
            registry,
            rng,
            router: Arc::new(router),
            ttl,
            value_bytes_max,
        });
        let pipeline = Arc::new(
            pipeline
                .with_lockout(lockout)
                .with_mfa_verifier(strongroom_system::identity::mfa::verifier())
                .with_snapshot_slot(control.snapshots.past().clone()),
        );
        let rng = pipeline.rng.as_ref();
        let service = Arc::new(Service::new(control.clone(), pipeline.clone(), rng, HELD_MAX));
        runtime::metrics::register(&control, &service);
        Ok(Self { control, pipeline, service })
    }

    /// Lets this node serve the given kinds of linearizable reads while it is a standby. Only the
    /// first call has an effect.
    pub fn answer_on_standby(&self, answers: StandbyAnswers) {
        if let Some(log) = self.control.context.consensus.follower_log() {
            drop(self.service.reader.set(Arc::new(self.pipeline.reader(log, answers))));
        }
    }
}

/// How many requests may wait for a leader. The listener bounds the memory that they hold.
const HELD_MAX: usize = 4096;

/// Returns an I/O error's text without the error number, such as `address in use`.
pub fn plain(error: &std::io::Error) -> String {
    match error.kind() {
        std::io::ErrorKind::AddrInUse => "address in use".to_owned(),
        _ => {
            let text = error.to_string();
            let end = text.find(" (os error ").unwrap_or(text.len());
            let mut letters = text.chars().take(end);
            let first = letters.next().map(|letter| letter.to_ascii_lowercase());
            first.into_iter().chain(letters).collect()
        }
    }
}

fn open(
    registry: &Registry,
    entry: &MountEntry,
    system: &Arc<dyn Backend>,
) -> Option<Arc<dyn Backend>> {
    if entry.administers() {
        return Some(system.clone());
    }
    registry.open(entry).unwrap_or_else(|overlap| {
        tracing::error!(kind = entry.kind, %overlap, "cannot open a secrets engine or auth method");
        None
    })
}
