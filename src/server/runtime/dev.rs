//! Starts the server for `server -dev`: in memory, unsealed, and with a KV mount.

use std::sync::Arc;

use serde_json::json;
use strongroom_base::secret::Secret;
use strongroom_config::Config;
use strongroom_sdk::framework::Registry;
use strongroom_sdk::request::{Error, Operation, Request};
use strongroom_system::sys::{Init, SealControl as _, Unseal};

use crate::Node;
use crate::http::UiFiles;
use crate::leader::audit::declare;
use crate::runtime::running::Running;
use crate::runtime::start::{assemble, open};

/// What a development server is asked to be.
#[derive(Debug)]
pub struct Dev {
    pub root_token: Option<Secret<String>>,
    /// KV v1 at `secret/` instead of v2.
    pub kv_v1: bool,
}

/// A development server at work, and what opens it.
pub struct DevServer {
    pub running: Running,
    pub unseal_key: Secret<String>,
    pub root_token: Secret<String>,
}

/// # Errors
/// Where the address cannot be had.
pub async fn start_dev(
    config: &Config,
    registry: &'static Registry,
    ui: UiFiles,
    build_date: &str,
    dev: Dev,
) -> Result<DevServer, Box<dyn std::error::Error + Send + Sync>> {
    let (node, bound_listeners) = assemble(config, registry, ui, build_date).await?;
    let init = Init { secret_shares: 1, secret_threshold: 1, ..Init::default() };
    let made = node.control.initializer.initialise(init, dev.root_token).await?;
    let share =
        made.shares.into_iter().next().ok_or("the initialization returned no unseal key")?;
    let unseal = Unseal::Share(Secret::new(share.hex.expose().clone()));
    node.control.unseal(unseal).await?;
    // No request is served before the audit devices of the configuration are enabled.
    declare(&node.pipeline, None).await?;
    mount_kv(&node, &made.root_token, dev.kv_v1).await?;
    Ok(DevServer {
        running: open(config, node, bound_listeners)?,
        unseal_key: share.base64,
        root_token: made.root_token,
    })
}

async fn mount_kv(node: &Node, root: &Secret<String>, kv_v1: bool) -> Result<(), Error> {
    let version = if kv_v1 { "1" } else { "2" };
    let body = json!({
        "type": "kv",
        "description": "key/value secret storage",
        "options": { "version": version },
    });
    let request = Request {
        operation: Operation::Update,
        path: "sys/mounts/secret".into(),
        params: body.as_object().cloned().unwrap_or_default(),
        token: Some(Arc::new(Secret::new(root.expose().clone()))),
        ..Request::default()
    };
    node.pipeline.handle(&request).await.map(|_| ())
}
