//! Shares that were given, asked about and forgotten from several sides at once.

use std::sync::{Arc, mpsc};
use std::time::Duration;

use strongroom_base::clock::SystemClock;
use strongroom_base::rng::{Rng, SystemRng};
use strongroom_core::barrier::Barrier;
use strongroom_sdk::framework::TtlLimits;
use strongroom_server::{Identity, Node, Parts, SingleNode};
use strongroom_system::sys::{NodeControl as _, SealControl as _, Unseal};

#[test]
fn health_is_told_while_shares_are_forgotten() {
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
        barrier: Arc::new(Barrier::new(rng.clone())),
        clock: Arc::new(SystemClock),
        consensus: Arc::new(SingleNode::default()),
        identity,
        process: strongroom_server::NodeProcess::default(),
        rng,
        seals: Arc::default(),
        ttl: TtlLimits::default(),
        lockout: strongroom_core::lockout::LockoutSettings::default(),
        value_bytes_max: strongroom_core::pipeline::VALUE_BYTES_MAX,
    });
    let control = node.unwrap().control;
    let (done, all_done) = mpsc::channel();
    for resets in [true, false] {
        let (control, done) = (control.clone(), done.clone());
        std::thread::spawn(move || {
            for _ in 0..20_000 {
                if resets {
                    futures_util::future::FutureExt::now_or_never(control.unseal(Unseal::Reset))
                        .unwrap()
                        .unwrap();
                } else {
                    futures_util::future::FutureExt::now_or_never(control.health())
                        .unwrap()
                        .unwrap();
                }
            }
            done.send(()).unwrap();
        });
    }
    for _ in 0..2 {
        all_done.recv_timeout(Duration::from_secs(20)).expect("each waits for the other");
    }
}
