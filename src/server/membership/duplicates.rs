//! Decides whether this process runs on a copy of another member's data directory, and must end.

use strongroom_storage::raft::{Member, NodeInfo};

use crate::node::replicated::Replicated;

/// The evidence so far. It is gathered in the rounds of [`crate::membership::addresses::watch_addresses`].
#[derive(Default)]
pub(crate) struct DuplicateCheck {
    /// The address in the membership has been checked, which happens once.
    has_looked: bool,
    /// Rounds with a refusal since this node last had contact with a quorum.
    refusals: u32,
}

impl DuplicateCheck {
    /// Returns why this process must end, if it is a duplicate.
    pub(crate) async fn verdict(
        &mut self,
        node: &Replicated,
        members: &[Member],
        is_in_contact: bool,
    ) -> Option<String> {
        // One member's view may be stale, so its word does not stop a node that a leader accepts.
        let was_refused = node.cluster().was_refused_as_duplicate();
        self.refusals = if is_in_contact { 0 } else { self.refusals + u32::from(was_refused) };
        let own = &members.iter().find(|member| member.id == node.raft().id())?.info;
        let is_first = !std::mem::replace(&mut self.has_looked, true);
        let has_moved = is_first && own.cluster_address != node.info().cluster_address;
        let NodeInfo { name, cluster_address, .. } = own;
        let evidence = if has_moved && takes_place_of_another(members, own, node.info()) {
            let other = &node.info().name;
            format!(
                "the configuration has the `node_id` and `cluster_addr` of the member {other:?}"
            )
        } else if has_moved && node.cluster().has_duplicate_at(cluster_address).await {
            format!("that member is running at {cluster_address}")
        } else if self.refusals >= REFUSALS_MAX {
            "the cluster refuses this process because another one runs as that member".to_owned()
        } else {
            return None;
        };
        Some(format!(
            "this data directory belongs to the member {name:?}, but {evidence}. Two processes must \
             never share an identity: put this node's own data directory back, or start with an \
             empty one and join (docs/runbooks/copied-data-directory.md)"
        ))
    }
}

/// Returns whether the configuration describes a different member than the data directory does.
/// This finds a copy even while the original is stopped. A name or an address alone proves nothing,
/// because either may be handed on.
fn takes_place_of_another(members: &[Member], own: &NodeInfo, configured: &NodeInfo) -> bool {
    own.name != configured.name
        && members.iter().any(|member| {
            member.info.name == configured.name
                && member.info.cluster_address == configured.cluster_address
        })
}

const REFUSALS_MAX: u32 = 3;
