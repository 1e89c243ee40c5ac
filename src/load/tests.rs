//! Tests the load generator against a scripted server.

#![cfg(test)]

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use strongroom_load::{Call, Connection, Error, Load, Plan, Setup, Stop, Workload};
use tokio::runtime::Handle;

#[tokio::test]
async fn open_loop_sends_its_rate_and_counts_its_whole_time() {
    let server = Server::default();
    let load = Load { rate: Some(2.0), ..load(&server, "token-lookup").await };
    let tally = load.run(vec![server.clone(), server.clone(), server]).await;
    // The second request would be due as the time ends.
    assert_eq!((tally.requests(), tally.errors), (1, 0));
    assert!(tally.elapsed >= load.duration);
}

#[tokio::test]
async fn refusals_and_wrong_responses_are_errors_without_a_latency() {
    for (workload, refused, said) in
        [("token-lookup", "GET", "refused"), ("encrypt", "nothing", "\"ciphertext\"")]
    {
        let server = Server { refused: Some(refused), ..Server::default() };
        let load = Load { rate: Some(2.0), ..load(&server, workload).await };
        let tally = load.run(vec![server]).await;
        assert_eq!((tally.requests(), tally.errors, tally.latency(0.5)), (0, 1, None));
        assert!(tally.first_error.unwrap().message.contains(said), "{workload}");
    }
}

#[tokio::test]
async fn stop_wakes_clients_that_wait_for_their_turn() {
    let server = Server::default();
    let duration = Duration::from_secs(7200);
    let load = Load { rate: Some(0.001), duration, ..load(&server, "token-lookup").await };
    let stop = async {
        tokio::task::yield_now().await;
        load.stop.set();
    };
    let (tally, ()) = tokio::join!(load.run(vec![server.clone(), server]), stop);
    assert!(tally.requests() <= 1 && tally.elapsed < duration);
}

#[tokio::test]
async fn failed_set_up_removes_exactly_what_it_created() {
    let server = Server { refused: Some("POST sys/mounts/b-transit"), ..Server::default() };
    let mut setup = Setup::new(vec![server.clone()], Stop::default());
    let workloads = ["kv-read", "encrypt"].map(|name| Workload::find(name).unwrap());
    assert!(setup.prepare(&plan(&workloads)).await.is_err());
    server.requests.lock().clear();
    assert!(setup.clean_up().await.is_empty());
    assert_eq!(
        *server.requests.lock(),
        ["DELETE sys/mounts/b-kv", "POST auth/token/revoke-accessor", "DELETE sys/policies/acl/b"]
    );
}

#[tokio::test]
async fn clean_up_goes_on_after_a_refusal_and_names_the_leftover() {
    let server = Server { refused: Some("DELETE sys/mounts"), ..Server::default() };
    let mut setup = Setup::new(vec![server.clone()], Stop::default());
    assert!(setup.prepare(&plan(&[Workload::find("kv-read").unwrap()])).await.is_ok());
    let leftovers: Vec<_> = setup.clean_up().await.into_iter().map(|(what, _)| what).collect();
    assert_eq!(leftovers, ["sys/mounts/b-kv"]);
    assert_eq!(server.requests.lock().last().unwrap(), "DELETE sys/policies/acl/b");
}

/// Answers every request with a token, except those that start with `refused`.
#[derive(Clone, Default)]
struct Server {
    refused: Option<&'static str>,
    requests: Arc<Mutex<Vec<String>>>,
}

impl Connection for Server {
    async fn send(&mut self, call: Call) -> Result<Bytes, Error> {
        let request = format!("{} {}", call.method, call.path);
        let is_refused = self.refused.is_some_and(|start| request.starts_with(start));
        self.requests.lock().push(request);
        if is_refused {
            return Err(Error { status: Some(403), message: "refused".into() });
        }
        Ok(Bytes::from_static(br#"{"auth":{"client_token":"t","accessor":"a"}}"#))
    }
}

fn plan<'a>(workloads: &'a [&'static Workload]) -> Plan<'a> {
    Plan { name: "b", workloads, secrets: 2, token_ttl: Duration::from_secs(60) }
}

async fn load(server: &Server, workload: &str) -> Load {
    let workload = Workload::find(workload).unwrap();
    let mut setup = Setup::new(vec![server.clone()], Stop::default());
    Load {
        workload,
        fixture: Arc::new(setup.prepare(&plan(&[workload])).await.unwrap()),
        duration: Duration::from_millis(500),
        rate: None,
        stop: Stop::default(),
        runtime: Handle::current(),
    }
}
