//! Nodes that do not reach each other, or not well, while clients reach all of them.

use std::sync::Arc;

use super::Effect;
use super::scene::Scene;
use crate::machine::Network;
use crate::node::Node;

pub(super) async fn isolate_leader(scene: &mut Scene<'_>) -> Result<Effect, String> {
    let victims = scene.leader().await?;
    isolate(scene, &victims).await
}

pub(super) async fn isolate_standby(scene: &mut Scene<'_>) -> Result<Effect, String> {
    let victims = scene.standby().await?;
    isolate(scene, &victims).await
}

pub(super) async fn isolate_all(scene: &mut Scene<'_>) -> Result<Effect, String> {
    isolate(scene, &scene.cluster.nodes).await
}

async fn isolate(scene: &mut Scene<'_>, victims: &[Arc<Node>]) -> Result<Effect, String> {
    let network = network(scene)?;
    let strike = async || {
        for node in victims {
            network.isolate(node.number).await?;
        }
        Ok(())
    };
    scene.strike(victims, LASTING, strike, async || network.heal().await).await
}

/// The leader is not heard by the others, or does not hear them.
pub(super) async fn one_way(scene: &mut Scene<'_>) -> Result<Effect, String> {
    let (network, cluster) = (network(scene)?, scene.cluster);
    let victims = scene.leader().await?;
    let is_mute = scene.random.within(0..2) == 0;
    let strike = async || {
        for victim in &victims {
            for other in cluster.nodes.iter().filter(|node| node.number != victim.number) {
                let (from, to) = if is_mute { (victim, other) } else { (other, victim) };
                network.cut(from.number, to.number).await?;
            }
        }
        Ok(())
    };
    scene.strike(&victims, LASTING, strike, async || network.heal().await).await
}

/// Two halves reach each other through one node alone: the leader stays where a quorum sees it, and
/// nobody deposes it in turn with another.
pub(super) async fn bridge(scene: &mut Scene<'_>) -> Result<Effect, String> {
    let cluster = scene.cluster;
    let standbys = cluster.standbys().await?;
    // The side without the leader, which has to do without it.
    let victims: Vec<_> = standbys.iter().take(cluster.nodes.len() / 2).map(Arc::clone).collect();
    let Some(between) = standbys.last() else { return Err("no nodes".into()) };
    part(scene, &victims, Some(between.number)).await
}

pub(super) async fn minority(scene: &mut Scene<'_>) -> Result<Effect, String> {
    let mut victims = [scene.leader().await?, scene.cluster.standbys().await?].concat();
    victims.truncate((scene.cluster.nodes.len() - 1) / 2);
    part(scene, &victims, None).await
}

/// The victims reach each other, and of the others only the one `between`.
async fn part(
    scene: &mut Scene<'_>,
    victims: &[Arc<Node>],
    between: Option<usize>,
) -> Result<Effect, String> {
    let (network, cluster) = (network(scene)?, scene.cluster);
    let is_victim = |node: &Node| victims.iter().any(|victim| victim.number == node.number);
    let others = cluster.nodes.iter().filter(|node| Some(node.number) != between);
    let others: Vec<_> = others.filter(|node| !is_victim(node)).collect();
    let strike = async || {
        for (other, victim) in others.iter().flat_map(|o| victims.iter().map(move |v| (o, v))) {
            network.cut(other.number, victim.number).await?;
            network.cut(victim.number, other.number).await?;
        }
        Ok(())
    };
    scene.strike(victims, LASTING, strike, async || network.heal().await).await
}

/// A narrow wire, on which packets are lost.
pub(super) async fn slow(scene: &mut Scene<'_>) -> Result<Effect, String> {
    let network = network(scene)?;
    let victims = scene.any()?;
    let strike = async || {
        for node in &victims {
            network.slow(node.number).await?;
        }
        Ok(())
    };
    scene.strike(&victims, LASTING, strike, async || network.heal().await).await
}

fn network<'a>(scene: &Scene<'a>) -> Result<&'a Network, String> {
    scene.cluster.network.as_ref().ok_or_else(|| "there is no network for each node".into())
}

const LASTING: std::ops::Range<u64> = 0..4000;
