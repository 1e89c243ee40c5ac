//! Snapshots under load, and back to one of them, with the command line.

use std::path::Path;

use serde_json::json;
use strongroom::client::Request;

use super::Effect;
use super::scene::Scene;
use crate::checker::refusals;
use crate::cluster::Cluster;
use crate::node::Node;

/// Of whichever node; nobody notices.
pub(super) async fn save(scene: &mut Scene<'_>) -> Result<Effect, String> {
    let nodes = scene.any()?;
    let cluster = scene.cluster;
    let act = async || {
        for node in &nodes {
            let file = node.folder.join("backup.snap");
            save_one(cluster, node, &file).await?;
        }
        Ok(())
    };
    scene.undisturbed(act).await
}

pub(super) async fn save_one(cluster: &Cluster, node: &Node, file: &Path) -> Result<(), String> {
    let file = file.display().to_string();
    node.operate(&cluster.root_token, &["operator", "raft", "snapshot", "save", &file]).await?;
    node.operate(&cluster.root_token, &["operator", "raft", "snapshot", "verify", &file])
        .await
        .map(drop)
}

pub(super) async fn restore_one(
    cluster: &Cluster,
    through: &Node,
    file: &Path,
) -> Result<(), String> {
    let file = file.display().to_string();
    let restore = ["operator", "raft", "snapshot", "restore", &file];
    through.operate(&cluster.root_token, &restore).await
}

/// While nobody writes: else what was acknowledged since would be gone, as it should.
pub(super) async fn restore(scene: &mut Scene<'_>) -> Result<Effect, String> {
    let (saved, through) = (scene.any()?, scene.any()?);
    let (cluster, workload) = (scene.cluster, scene.workload);
    let marker = workload.canary.data_path("after-the-snapshot");
    let act = async || {
        let _held = workload.hold().await;
        for (saved, through) in saved.iter().zip(&through) {
            let file = saved.folder.join("backup.snap");
            save_one(cluster, saved, &file).await?;
            let since = json!({ "data": workload.canary.payload(0) });
            cluster.ask(saved, &Request::write(&marker, &since)).await?;
            restore_one(cluster, through, &file).await?;
            refusals::is_restored(cluster, &marker).await?;
        }
        // Nobody has asked until here, so nobody was kept waiting.
        workload.watch_gaps();
        Ok(())
    };
    scene.undisturbed(act).await
}
