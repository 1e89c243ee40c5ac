//! Processes that end, by `kill -9` and otherwise, and start again with the same data.

use std::sync::Arc;
use std::time::Duration;

use super::Effect;
use super::scene::{Scene, revive};
use crate::cluster::Cluster;
use crate::node::Node;

pub(super) async fn leader(scene: &mut Scene<'_>) -> Result<Effect, String> {
    let victims = scene.leader().await?;
    kill(scene, &victims).await
}

pub(super) async fn standby(scene: &mut Scene<'_>) -> Result<Effect, String> {
    let victims = scene.standby().await?;
    kill(scene, &victims).await
}

/// Those who are left are too few.
pub(super) async fn majority(scene: &mut Scene<'_>) -> Result<Effect, String> {
    let nodes = &scene.cluster.nodes;
    let first = usize::try_from(scene.random.within(0..nodes.len() as u64)).unwrap_or_default();
    let victims = nodes.iter().cycle().skip(first).take(nodes.len() / 2 + 1);
    let victims: Vec<_> = victims.map(Arc::clone).collect();
    kill(scene, &victims).await
}

pub(super) async fn all(scene: &mut Scene<'_>) -> Result<Effect, String> {
    kill(scene, &scene.cluster.nodes).await
}

async fn kill(scene: &mut Scene<'_>, victims: &[Arc<Node>]) -> Result<Effect, String> {
    let cluster = scene.cluster;
    let strike = async || {
        for node in victims {
            node.kill().await?;
        }
        Ok(())
    };
    scene.strike(victims, 0..400, strike, async || revive(cluster, victims).await).await
}

/// SIGTERM.
pub(super) async fn terminate(scene: &mut Scene<'_>) -> Result<Effect, String> {
    let victims = scene.leader().await?;
    end(scene, &victims).await
}

async fn end(scene: &mut Scene<'_>, victims: &[Arc<Node>]) -> Result<Effect, String> {
    let cluster = scene.cluster;
    let strike = async || {
        for node in victims {
            node.terminate().await?;
        }
        Ok(())
    };
    scene.strike(victims, 0..100, strike, async || revive(cluster, victims).await).await
}

/// One after the other, as for a new version; the longest outage of all.
pub(super) async fn rolling_restart(scene: &mut Scene<'_>) -> Result<Effect, String> {
    let mut all = Effect::new(scene.fault, Duration::ZERO, Duration::ZERO);
    for node in &scene.cluster.nodes {
        let effect = end(scene, &[Arc::clone(node)]).await?;
        all.outage = all.outage.max(effect.outage);
        all.healed += effect.healed;
    }
    Ok(all)
}

/// A node that was started again, and that nobody has unsealed, counts: another one may go.
pub(super) async fn behind_sealed(scene: &mut Scene<'_>) -> Result<Effect, String> {
    let cluster = scene.cluster;
    let sealed = scene.standby().await?;
    for node in &sealed {
        node.disturbed.begin();
        node.kill().await?;
        node.start().await?;
    }
    let others = cluster.nodes.iter().filter(|node| sealed.iter().all(|one| one.name != node.name));
    let mut victim: Vec<_> = others.take(1).map(Arc::clone).collect();
    // Just started it lacks entries; once it follows, it may have some that the unsealed standby lacks.
    if scene.random.within(0..2) == 0 {
        for node in &sealed {
            until_it_follows(cluster, node).await?;
        }
        victim = scene.leader().await?;
    }
    let strike = async || {
        for node in &victim {
            node.kill().await?;
        }
        Ok(())
    };
    let heal = async || {
        revive(cluster, &victim).await?;
        for node in &sealed {
            node.unseal(&cluster.shares()).await?;
        }
        Ok(())
    };
    let effect = scene.strike(&victim, 0..400, strike, heal).await;
    for node in &sealed {
        node.disturbed.end();
    }
    effect
}

async fn until_it_follows(cluster: &Cluster, node: &Node) -> Result<(), String> {
    let last = cluster.active().await?.progress().await.ok_or("no progress")?.last;
    let follows = async || Ok(node.progress().await.is_some_and(|now| now.applied >= last));
    node.until("to follow", follows).await
}

/// Away until the log that it lacks is purged, so that it must be sent the state.
pub(super) async fn left_behind(scene: &mut Scene<'_>) -> Result<Effect, String> {
    let cluster = scene.cluster;
    // The one that keeps its log would send that.
    while cluster.active().await?.keeps_log() {
        drop(cluster.change_leader().await?);
    }
    let leader = cluster.active().await?;
    let victims = scene.standby().await?;
    let strike = async || {
        for victim in &victims {
            victim.kill().await?;
        }
        Ok(())
    };
    let heal = async || {
        // What the victims lack begins there, or earlier.
        let last = leader.progress().await.ok_or("no progress")?.last;
        let is_purged = async || Ok(leader.progress().await.is_some_and(|now| now.purged > last));
        leader.until("to purge its log", is_purged).await?;
        revive(cluster, &victims).await?;
        for victim in &victims {
            // Another leader may have more of the log.
            let is_sent = async || {
                Ok(victim.was_sent_state().await || cluster.active().await?.name != leader.name)
            };
            victim.until("to be sent the state", is_sent).await?;
        }
        Ok(())
    };
    let mut effect = scene.strike(&victims, 0..1, strike, heal).await?;
    // One may have had to go before that.
    effect.spares_leader = false;
    Ok(effect)
}
