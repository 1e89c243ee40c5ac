//! Tells apart two processes that have the same certificate, because one runs on a copy of the
//! other's data directory.
//!
//! Each process has a random id. The member is whichever process answers at the member's known
//! address. Any other is refused for as long as that one answers, so a restart or a move, which
//! leaves nobody behind at the old address, never waits for a lease to expire.

use std::sync::atomic::Ordering;

use metrics::counter;
use strongroom_base::rng::{Rng, SystemRng};

use super::Cluster;
use super::dial::Dialler;

/// Identifies one run of a node. Nodes of feature level 3 have none.
///
/// A dialler sends it as the TLS server name, which older nodes ignore. They would refuse a longer
/// hello.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct ProcessId(pub(super) u64);

impl ProcessId {
    pub(super) fn random() -> Self {
        let rng: &dyn Rng = &SystemRng;
        Self(u64::from_le_bytes(rng.bytes()))
    }

    pub(super) fn server_name(self) -> String {
        format!("{:016x}{SERVER_NAME_SUFFIX}", self.0)
    }

    pub(super) fn from_server_name(name: &str) -> Option<Self> {
        u64::from_str_radix(name.strip_suffix(SERVER_NAME_SUFFIX)?, 16).ok().map(Self)
    }
}

/// A process that has shown a node's certificate.
#[derive(Clone, Copy, Debug)]
pub(super) struct Claim {
    pub(super) node: u64,
    pub(super) process: Option<ProcessId>,
}

impl Claim {
    /// Returns whether another process answers as that node at `address`, and reports it if so.
    pub(super) async fn is_refuted_at(self, address: &str, dialler: &Dialler) -> bool {
        let found = dialler.identify(self.node, address).await;
        let is_refuted = found.is_ok_and(|found| found != self.process);
        if is_refuted {
            counter!("cluster_duplicate_identity").increment(1);
            tracing::error!(
                node = self.node,
                address,
                "a second process has the identity of the member at this address, and is refused \
                 (docs/runbooks/copied-data-directory.md)"
            );
        }
        is_refuted
    }
}

/// Makes the counter start at zero, so that an alert sees its first increase.
pub(super) fn register_metric() {
    counter!("cluster_duplicate_identity").increment(0);
}

impl Cluster {
    /// Returns whether another process answers with this node's identity at `address`.
    pub async fn has_duplicate_at(&self, address: &str) -> bool {
        let claim = Claim { node: self.identity.id(), process: Some(self.dialler.process()) };
        claim.is_refuted_at(address, &self.dialler).await
    }

    /// Returns whether a member has refused this process as a duplicate since the last call.
    pub fn was_refused_as_duplicate(&self) -> bool {
        self.dialler.is_refused_as_duplicate().swap(false, Ordering::Relaxed)
    }
}

const SERVER_NAME_SUFFIX: &str = ".node";
