//! Disks that lose power, fill, hang and fail.

use std::cell::RefCell;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};

use super::Effect;
use super::scene::{Scene, revive};
use crate::cluster::Cluster;
use crate::machine::Disk;
use crate::node::Node;

/// All at once, as when a building goes dark: what was acknowledged is there.
pub(super) async fn power_cut(scene: &mut Scene<'_>) -> Result<Effect, String> {
    cut(scene, &scene.cluster.nodes).await
}

pub(super) async fn power_cut_of_one(scene: &mut Scene<'_>) -> Result<Effect, String> {
    let victims = scene.any()?;
    cut(scene, &victims).await
}

async fn cut(scene: &mut Scene<'_>, victims: &[Arc<Node>]) -> Result<Effect, String> {
    let cluster = scene.cluster;
    let strike = async || {
        // The disks first: nothing that is written in between gets there.
        for node in victims {
            disk(node)?.cut_power().await?;
        }
        for node in victims {
            node.kill().await?;
        }
        Ok(())
    };
    scene.strike(victims, 0..400, strike, async || restart(cluster, victims).await).await
}

/// Each write and each sync is an error: the node must end, and may not say that it has written.
pub(super) async fn fails(scene: &mut Scene<'_>) -> Result<Effect, String> {
    let victims = scene.any()?;
    let cluster = scene.cluster;
    let strike = async || {
        for node in &victims {
            disk(node)?.cut_power().await?;
            node.until("to end, as its disk fails", async || Ok(node.has_ended().await)).await?;
        }
        Ok(())
    };
    scene.strike(&victims, 0..400, strike, async || restart(cluster, &victims).await).await
}

async fn restart(cluster: &Cluster, nodes: &[Arc<Node>]) -> Result<(), String> {
    for node in nodes {
        node.kill().await?;
        disk(node)?.restore_power().await?;
    }
    revive(cluster, nodes).await
}

/// Each sync takes long, now and then: half the time not so long that a leader would have to go.
pub(super) async fn slow(scene: &mut Scene<'_>) -> Result<Effect, String> {
    let victims = scene.any()?;
    let heartbeat = scene.cluster.timing.heartbeat;
    let most = match scene.random.within(0..2) {
        0 => u64::try_from(heartbeat.as_millis() / 2).unwrap_or_default(),
        _ => 500,
    };
    let pauses: Vec<Duration> = (0..8).map(|_| scene.milliseconds(most / 10..most)).collect();
    let mut longest = Duration::ZERO;
    let strike = async || {
        for node in &victims {
            for pause in &pauses {
                let begun = Instant::now();
                let frozen = disk(node)?.freeze().await?;
                sleep(*pause).await;
                frozen.thaw().await?;
                longest = longest.max(begun.elapsed());
                sleep(*pause / 4).await;
            }
        }
        Ok(())
    };
    let mut effect = scene.strike(&victims, 0..100, strike, async || Ok(())).await?;
    effect.spares_leader |= longest < heartbeat;
    Ok(effect)
}

/// It has to make way: what it commits without its disk only fills its memory.
pub(super) async fn hung_of_leader(scene: &mut Scene<'_>) -> Result<Effect, String> {
    let hung = scene.leader().await?;
    Ok(Effect { spares_leader: false, ..hang(scene, &hung).await? })
}

pub(super) async fn hung_of_standby(scene: &mut Scene<'_>) -> Result<Effect, String> {
    let hung = scene.standby().await?;
    hang(scene, &hung).await
}

/// As a volume that takes no more writes: the node lives, and talks. Not even its own clients may see an error.
async fn hang(scene: &mut Scene<'_>, hung: &[Arc<Node>]) -> Result<Effect, String> {
    let all_frozen = RefCell::new(Vec::new());
    let strike = async || {
        for node in hung {
            let frozen = disk(node)?.freeze().await?;
            let was_active = node.health().await == Some(200);
            all_frozen.borrow_mut().push((node, frozen, was_active));
            node.until("not to be active", async || Ok(node.health().await != Some(200))).await?;
        }
        Ok(())
    };
    let heal = async || {
        for (node, frozen, was_active) in all_frozen.take() {
            // It cannot take its successor's log, and has to tell a load balancer so.
            if was_active {
                node.until("to answer 474", async || Ok(node.health().await == Some(474))).await?;
            }
            frozen.thaw().await?;
        }
        Ok(())
    };
    scene.strike(&[], 0..4000, strike, heal).await
}

/// One full disk of several stops nobody.
pub(super) async fn full(scene: &mut Scene<'_>) -> Result<Effect, String> {
    let victims = scene.any()?;
    let cluster = scene.cluster;
    let strike = async || {
        for node in &victims {
            disk(node)?.fill().await?;
        }
        Ok(())
    };
    let heal = async || {
        for node in &victims {
            disk(node)?.make_room()?;
            // It may have ended, where it had to write; or be about to.
            let ends = node.until("to end", async || Ok(node.has_ended().await));
            if let Ok(Ok(())) = timeout(ENDING_MAX, ends).await {
                node.kill().await?;
                revive(cluster, &victims).await?;
            }
        }
        Ok(())
    };
    scene.strike(&victims, 500..3000, strike, heal).await
}

fn disk(node: &Node) -> Result<&Disk, String> {
    node.disk.as_ref().ok_or_else(|| format!("{} has no disk of its own", node.name))
}

/// From a write that fails to the end of the process: some 50 ms where the machine is not busy.
const ENDING_MAX: Duration = Duration::from_secs(3);
