//! Checks the DNS names, reachability and clocks of the nodes in `retry_join`.

use std::time::Duration;

use serde_json::Value;
use strongroom_base::clock::{Clock as _, SystemClock};
use strongroom_client::{Address, Client, Config as ClientConfig, GET, Proxies, Request};
use strongroom_config::{Config, Endpoint, Storage};
use strongroom_server::{JoinSource, JoinTarget, join_source};
use tokio::net::{TcpStream, lookup_host};
use tokio::time::timeout;

use super::check::Check;
use super::describe;

pub(super) async fn run_checks(config: &Config) -> Check {
    const NAME: &str = "Check Other Nodes";
    let sources: Vec<JoinSource> = match &config.settings.storage {
        Storage::Raft(raft) => {
            raft.retry_join.iter().filter_map(|join| join_source(join, raft)).collect()
        }
        Storage::Inmem(_) => Vec::new(),
    };
    if sources.is_empty() {
        return Check::skipped(NAME, "No `retry_join` is configured.");
    }
    let mut parts = Vec::new();
    let mut reached = 0_usize;
    for source in sources {
        for target in targets(source, &mut parts).await {
            let Some(endpoint) = Endpoint::parse(&target.api_address) else { continue };
            let looked = one(&endpoint, &target).await;
            reached = reached.saturating_add(usize::from(looked.1));
            parts.push(looked.0);
        }
    }
    if reached == 0 {
        parts.push(Check::warn(
            "Check Joining",
            "No node responded. A new node could not join, and will not bootstrap a cluster by \
             itself.",
            "Start another node first. On the first node of a new cluster, remove `retry_join` \
             or run `strongroom operator init`.",
        ));
    }
    Check::group(NAME, parts)
}

/// Returns the nodes of one `retry_join` block. The outcome of a discovery is added to `checks`.
async fn targets(source: JoinSource, checks: &mut Vec<Check>) -> Vec<JoinTarget> {
    const NAME: &str = "Discover Nodes";
    let found = match source {
        JoinSource::Address(target) => return vec![*target],
        JoinSource::Discovered(auto_join) => auto_join.targets().await,
    };
    checks.push(match &found {
        Ok(targets) => Check::ok(NAME, &format!("Addresses found: {}.", targets.len())),
        Err(error) => Check::fail(
            NAME,
            &error.to_string(),
            "Check the filter in `auto_join`, and that the credentials may list the machines.",
        ),
    });
    found.unwrap_or_default()
}

/// Checks one node, and also returns whether it could be reached.
async fn one(endpoint: &Endpoint, target: &JoinTarget) -> (Check, bool) {
    let name = format!("Check {endpoint}");
    let mut parts = Vec::new();
    if let Err(check) = connect(endpoint).await {
        return (Check::group(&name, [check]), false);
    }
    parts.push(Check::ok("Connect", ""));
    let health = match health(target).await {
        Ok(health) => health,
        Err(text) => {
            parts.push(Check::fail(
                "Ask For Health",
                &text,
                "If a private CA issued the node's certificate, set `leader_ca_cert_file`. If \
                 the certificate is for a different name, set `leader_tls_servername`.",
            ));
            return (Check::group(&name, parts), false);
        }
    };
    let version = health.get("version").and_then(Value::as_str).unwrap_or_default();
    parts.push(Check::ok("Ask For Health", &format!("The node reports version {version}.")));
    parts.extend(clock(&health));
    (Check::group(&name, parts), true)
}

async fn connect(endpoint: &Endpoint) -> Result<(), Check> {
    let authority = endpoint.authority();
    let resolved = timeout(WAIT, lookup_host(authority.as_str())).await;
    let addresses: Vec<_> = match resolved {
        Ok(Ok(addresses)) => addresses.collect(),
        Ok(Err(error)) => {
            let advice = "Correct `leader_api_addr`, or add the name to DNS or /etc/hosts.";
            return Err(Check::fail("Resolve", &describe(error), advice));
        }
        Err(_) => {
            let advice = "Check the machine's resolver (/etc/resolv.conf).";
            return Err(Check::fail("Resolve", "The DNS lookup timed out.", advice));
        }
    };
    match timeout(WAIT, TcpStream::connect(addresses.as_slice())).await {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(error)) => Err(Check::warn(
            "Connect",
            &describe(error),
            "Check that the node is running and that `leader_api_addr` has the right port.",
        )),
        Err(_) => Err(Check::warn(
            "Connect",
            "The connection timed out.",
            "Check that the machine is up and that no firewall blocks the connection.",
        )),
    }
}

async fn health(target: &JoinTarget) -> Result<Value, String> {
    let address = Address::parse(&target.api_address);
    let mut config = ClientConfig::new(address.map_err(|error| error.to_string())?);
    config.tls = target.tls.clone();
    config.timeout = WAIT;
    config.retries_max = 0;
    config.proxies = Proxies::none();
    let client = Client::new(config).map_err(|error| error.to_string())?;
    let request = ["standbycode", "sealedcode", "uninitcode", "removedcode", "haunhealthycode"]
        .iter()
        .fold(Request::new(GET, "sys/health"), |request, code| request.query(code, "200"));
    let answer = client.send(&request).await.map_err(|error| error.to_string())?;
    answer.json().map_err(|error| error.to_string())
}

/// Both times are whole seconds, and the answer takes its time.
fn clock(health: &Value) -> Option<Check> {
    const NAME: &str = "Check Clock";
    let there = health.get("server_time_utc").and_then(Value::as_u64)?;
    let here = SystemClock.now().seconds();
    let apart = here.abs_diff(there);
    let side = if there > here { "ahead" } else { "behind" };
    let text = format!("The node's clock is {apart} s {side}.");
    let advice = "Synchronize both machines with a time server (chrony, systemd-timesyncd). \
                  Tokens, leases and certificates expire by the clock \
                  (docs/runbooks/clock-skew.md).";
    let error = health.get("clock_skew_ms").and_then(Value::as_u64).unwrap_or_default() / 1000;
    if error > 0 && apart < MUCH_SKEW_SECONDS {
        let text = format!("{text} It differs from its cluster's time by {error} s.");
        return Some(Check::warn(NAME, &text, advice));
    }
    Some(match apart {
        0..SKEW_SECONDS => Check::ok(NAME, &text),
        SKEW_SECONDS..MUCH_SKEW_SECONDS => Check::warn(NAME, &text, advice),
        _ => Check::fail(NAME, &text, advice),
    })
}

const WAIT: Duration = Duration::from_secs(5);
const SKEW_SECONDS: u64 = 3;
const MUCH_SKEW_SECONDS: u64 = 60;
