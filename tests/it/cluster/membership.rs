//! Who is in the cluster, and how one sees it from outside.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use serde_json::{Value, json};
use strongroom_base::record::{FEATURE_LEVEL, SystemKey, encode_feature_level, feature_level};
use strongroom_base::rng::SystemRng;
use strongroom_base::secret::Secret;
use strongroom_sdk::request::{Error, Operation, Request};
use strongroom_sdk::txn::Txn;
use strongroom_server::{Running, Service};
use tokio::runtime::Handle;
use tokio::time::Instant;

use super::joining::{join, token};
use super::{Node, founded, three, until};

#[tokio::test(flavor = "multi_thread")]
async fn joiner_takes_the_place_of_a_member_of_its_name_once_that_is_out_of_contact() {
    let ([a, b, c], _, root) = three().await;
    let old = b.raft().raft().id();
    let folder = b.stop().await;
    let twin = Node::start("b").await;
    let text = token(&a, &root).await;
    let refused = join(&twin, &text).await;
    let Err(Error::BadRequest(refusal)) = refused else { panic!("{refused:?}") };
    assert!(refusal.contains("reachable"), "{refusal}");
    assert_eq!(a.names().len(), 3, "nothing has changed");
    until("the old one is out of contact", async || join(&twin, &text).await.is_ok()).await;
    let new = twin.raft().raft().id();
    until("it has the place", async || {
        let members = a.raft().raft().configuration();
        let voters: Vec<u64> =
            members.iter().filter(|member| member.voter).map(|member| member.id).collect();
        voters.len() == 3 && voters.contains(&new) && members.iter().all(|member| member.id != old)
    })
    .await;
    // The old one may not come back, and is told so.
    let b = Node::start_in(folder, "b").await;
    until("it knows", async || b.read("sys/health").await.0 == Some(530)).await;
    drop(c);
}

#[tokio::test(flavor = "multi_thread")]
async fn node_that_was_removed_while_it_was_off_learns_it() {
    let ([a, b, c], share, root) = three().await;
    let folder = b.stop().await;
    a.write("sys/storage/raft/remove-peer", &root, json!({ "server_id": "b" })).await.unwrap();
    assert_eq!(a.names().len(), 2);
    let b = Node::start_in(folder, "b").await;
    until("it knows", async || b.read("sys/health").await.0 == Some(530)).await;
    let (_, status) = b.read("sys/seal-status").await;
    assert_eq!((&status["removed_from_cluster"], &status["sealed"]), (&json!(true), &json!(true)));
    assert!(matches!(b.unseal(&share).await, Err(Error::Unavailable(_))));
    drop(c);
}

#[tokio::test(flavor = "multi_thread")]
async fn ha_status_shows_each_node_whichever_is_asked() {
    let ([a, b, c], _, root) = three().await;
    for node in [&a, &b, &c] {
        let asked = node.ask(Operation::Read, "sys/ha-status", &root, json!({})).await.unwrap();
        let nodes = asked.1["nodes"].as_array().unwrap().clone();
        let names: Vec<&str> = nodes.iter().filter_map(|node| node["hostname"].as_str()).collect();
        assert_eq!(names, ["a", "b", "c"]);
        for (shown, node) in nodes.iter().zip([&a, &b, &c]) {
            let info = node.raft().info();
            assert_eq!(shown["api_address"], json!(info.api_address), "{shown}");
            let cluster = format!("https://{}", info.cluster_address);
            assert_eq!(shown["cluster_address"], json!(cluster), "{shown}");
            let active = info.name == "a";
            assert_eq!(shown["active_node"], active, "{shown}");
            // The active node alone hears the others, and it was forwarded to it.
            assert_eq!(shown["last_echo"].is_null(), active, "{shown}");
            for name in ["version", "strongroom_version"] {
                assert_ne!(shown[name], "", "{name}: {shown}");
            }
            for name in ["echo_duration_ms", "clock_skew_ms"] {
                assert_eq!(shown[name], 0, "{shown}");
            }
        }
    }
    let refused = a.ask(Operation::Read, "sys/ha-status", "", json!({})).await;
    assert!(matches!(refused, Err(Error::Denied)), "{refused:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn ha_status_of_a_node_alone_is_itself() {
    let (a, _, root) = founded().await;
    let (_, told) = a.ask(Operation::Read, "sys/ha-status", &root, json!({})).await.unwrap();
    let nodes = told["nodes"].as_array().unwrap();
    assert_eq!(nodes.len(), 1, "{told}");
    assert_eq!(nodes[0]["active_node"], true);
    assert_eq!(nodes[0]["last_echo"], Value::Null);
}

/// A load balancer goes by this: no request that it sends there could succeed.
#[tokio::test(flavor = "multi_thread")]
async fn active_node_that_has_lost_its_quorum_answers_as_a_standby() {
    let ([a, b, c], _, root) = three().await;
    assert_eq!(a.read("sys/health").await.0, Some(200));
    b.stop().await;
    until("two are a quorum", async || a.read("sys/health").await.0 == Some(200)).await;
    c.stop().await;
    // What no quorum takes any more, and nobody can tell yet, must not keep later ones from being told.
    let doomed = ["x", "y", "z"].map(|name| {
        let service = a.running.node.service.clone();
        let mut request = Request {
            operation: Operation::Update,
            path: format!("cubbyhole/{name}"),
            params: json!({ "a": 1 }).as_object().unwrap().clone(),
            token: Some(Arc::new(Secret::new(root.clone()))),
            ..Request::default()
        };
        Handle::current().spawn(async move { Box::pin(service.answer(&mut request)).await.outcome })
    });
    until("one is none", async || a.read("sys/health").await.0 == Some(429)).await;
    let (_, health) = a.read("sys/health").await;
    assert_eq!((&health["standby"], &health["sealed"]), (&json!(true), &json!(false)), "{health}");
    let (code, _) =
        a.ask(Operation::Read, "sys/health", "", json!({ "standbycode": 473 })).await.unwrap();
    assert_eq!(code, Some(473));
    // As many are held as there is room for; who comes then is told at once.
    let Running { node, .. } = &a.running;
    let (control, pipeline) = (node.control.clone(), node.pipeline.clone());
    let service = Arc::new(Service::new(control, pipeline, &SystemRng, 1));
    let ask = || {
        let (service, path) = (service.clone(), "sys/mounts".to_owned());
        async move {
            Box::pin(service.answer(&mut Request { path, ..Request::default() })).await.outcome
        }
    };
    let held = Handle::current().spawn(ask());
    until("one is held", async || service.held_now() == 1).await;
    let refused = ask().await;
    assert!(
        matches!(&refused, Err(Error::Unavailable(text)) if text.contains("too many requests")),
        "{refused:?}"
    );
    held.abort();
    // That nobody follows takes time to find out, which is no work on a request: it is held for ten
    // seconds as anywhere, not for the ninety that a leader may work on one.
    let asked = Instant::now();
    let refused = a.write("sys/mounts/kv", &root, json!({ "type": "kv" })).await;
    assert!(matches!(refused, Err(Error::Unavailable(_))), "{refused:?}");
    assert!(asked.elapsed() < Duration::from_secs(60), "{:?}", asked.elapsed());
    doomed.iter().for_each(tokio::task::JoinHandle::abort);
    a.stop().await;
}

/// For as long as requests are held, a load balancer goes on sending them; then no longer.
#[tokio::test(flavor = "multi_thread")]
async fn node_that_has_missed_an_active_one_for_long_is_healthy_no_more_until_there_is_one() {
    let ([a, b, c], share, _) = three().await;
    let ([x, y, z], other, _) = three().await;
    let codes = async |node: &Node| {
        let mut codes = Vec::new();
        for asked in [json!({}), json!({ "standbyok": true }), json!({ "haunhealthycode": 299 })] {
            codes.push(node.ask(Operation::Read, "sys/health", "", asked).await.unwrap().0);
        }
        codes
    };
    let folder = b.stop().await;
    c.stop().await;
    until("it serves no more", async || a.read("sys/health").await.0 == Some(429)).await;
    assert_eq!(codes(&a).await, [Some(429), Some(200), Some(429)], "requests are held");
    // `a` still leads, though nobody; `y` comes back alone, and follows nobody.
    x.stop().await;
    z.stop().await;
    let y = Node::start_in(y.stop().await, "b").await;
    y.unseal(&other).await.unwrap();
    for node in [&a, &y] {
        until("it tells so", async || node.read("sys/health").await.0 == Some(474)).await;
        assert_eq!(codes(node).await, [Some(474), Some(474), Some(299)]);
        assert_eq!(node.read("sys/health").await.1["ha_connection_healthy"], false);
    }
    let b = Node::start_in(folder, "b").await;
    b.unseal(&share).await.unwrap();
    until("one of two leads", async || {
        let codes = [a.read("sys/health").await.0, b.read("sys/health").await.0];
        codes == [Some(200), Some(429)] || codes == [Some(429), Some(200)]
    })
    .await;
}

/// Each start takes other ports, as a container may get another address.
#[tokio::test(flavor = "multi_thread")]
async fn node_that_comes_back_sealed_with_other_addresses_is_found_again() {
    let ([a, b, c], share, _) = three().await;
    let before = b.raft().info().clone();
    let b = Node::start_in(b.stop().await, "b").await;
    let now = b.raft().info().clone();
    assert_ne!(
        (&before.cluster_address, &before.api_address),
        (&now.cluster_address, &now.api_address)
    );
    for node in [&a, &b, &c] {
        until("all know where it is", async || {
            let members = node.raft().raft().configuration();
            let found = members.iter().find(|member| member.info.name == "b").unwrap();
            // Clients are not sent to a node that has shown no keys.
            assert_eq!(found.info.api_address, before.api_address);
            found.info.cluster_address == now.cluster_address && found.voter && members.len() == 3
        })
        .await;
    }
    assert!(matches!(b.read("sys/seal-status").await.1["sealed"], Value::Bool(true)));
    // It counts: without it there is no quorum.
    c.stop().await;
    until("two are a quorum", async || a.read("sys/health").await.0 == Some(200)).await;
    b.unseal(&share).await.unwrap();
    until("clients are sent there", async || {
        a.raft().raft().configuration().iter().any(|member| member.info == now)
    })
    .await;
}

/// Two have moved, so that neither finds the other before the third has told where it is.
#[tokio::test(flavor = "multi_thread")]
async fn all_but_one_node_may_move_at_once() {
    let ([a, b, c], share, root) = three().await;
    let (a, b) = (a.stop().await, b.stop().await);
    let (a, b) = (Node::start_in(a, "a").await, Node::start_in(b, "b").await);
    for node in [&a, &b] {
        node.unseal(&share).await.unwrap();
    }
    until("all know where the others are", async || {
        [&a, &b, &c].iter().all(|node| {
            let members = node.raft().raft().configuration();
            let known = |of: &Node| members.iter().any(|member| member.info == *of.raft().info());
            [&a, &b, &c].iter().all(|of| known(of))
        })
    })
    .await;
    // Forwarded, or answered by the active node itself.
    for node in [&a, &b, &c] {
        until("it serves", async || {
            node.ask(Operation::Read, "sys/ha-status", &root, json!({})).await.is_ok()
        })
        .await;
    }
}

/// Whoever of the two leads cannot reach the other, and the one whom both reach does not lead.
#[tokio::test(flavor = "multi_thread")]
async fn two_that_have_moved_find_each_other_through_one_that_is_sealed() {
    let ([a, b, c], share, root) = three().await;
    c.write("sys/seal", &root, json!({})).await.unwrap();
    let (a, b) = (a.stop().await, b.stop().await);
    let (a, b) = (Node::start_in(a, "a").await, Node::start_in(b, "b").await);
    for node in [&a, &b] {
        node.unseal(&share).await.unwrap();
    }
    for node in [&a, &b] {
        until("it serves", async || {
            node.ask(Operation::Read, "sys/ha-status", &root, json!({})).await.is_ok()
        })
        .await;
    }
    drop(c);
}

#[tokio::test(flavor = "multi_thread")]
async fn non_voter_stays_one_serves_and_may_be_promoted() {
    let (a, share, root) = founded().await;
    let (b, c) = (Node::start("b").await, Node::start("c").await);
    join(&b, &token_without_vote(&a, &root).await).await.unwrap();
    join(&c, &token(&a, &root).await).await.unwrap();
    // Whoever came later votes by then.
    super::joining::settled(&a, &c, "c").await;
    let votes = || {
        let members = a.raft().raft().configuration();
        members.iter().any(|member| member.info.name == "b" && member.voter)
    };
    assert!(!votes());
    until("the log arrives", async || b.read("sys/seal-status").await.1["initialized"] == true)
        .await;
    b.unseal(&share).await.unwrap();
    let policy = json!({ "policy": "path \"x\" {}" });
    b.write("sys/policies/acl/p", &root, policy).await.unwrap();
    a.write("sys/storage/raft/promote", &root, json!({ "server_id": "b" })).await.unwrap();
    assert!(votes());
}

/// Whoever joins with it never votes.
async fn token_without_vote(active: &Node, root: &str) -> String {
    let asked = json!({ "non_voter": true });
    let made = active.write("sys/storage/raft/join-token", root, asked).await.unwrap();
    made["token"].as_str().unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn non_voter_that_comes_back_empty_leaves_no_other_of_its_name() {
    let (a, _, root) = founded().await;
    let b = Node::start("b").await;
    join(&b, &token_without_vote(&a, &root).await).await.unwrap();
    until("the log arrives", async || b.read("sys/seal-status").await.1["initialized"] == true)
        .await;
    b.stop().await;
    let b = Node::start("b").await;
    let text = token_without_vote(&a, &root).await;
    until("the old one is out of contact", async || join(&b, &text).await.is_ok()).await;
    until("the old one is out of the cluster", async || a.names().len() == 2).await;
    let members = a.raft().raft().configuration();
    assert!(members.iter().any(|member| member.id == b.raft().raft().id()));
}

#[tokio::test(flavor = "multi_thread")]
async fn who_is_noted_as_removed_and_still_a_member_is_taken_out() {
    let (a, _, root) = founded().await;
    let b = Node::start("b").await;
    join(&b, &token(&a, &root).await).await.unwrap();
    super::joining::settled(&a, &b, "b").await;
    // As a leader leaves it that is killed between the two.
    let id = b.raft().raft().id().to_be_bytes();
    let note = |txn: &mut Txn| {
        txn.put_system(SystemKey::RemovedNodes, Bytes::copy_from_slice(&id));
        Ok(())
    };
    a.running.node.pipeline.internal(note).await.unwrap();
    until("it is taken out", async || a.names() == ["a"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn node_whose_program_is_too_old_for_what_its_cluster_writes_says_so() {
    let (a, share, root) = founded().await;
    let level = || feature_level(a.running.node.control.context.consensus.view().as_ref()).unwrap();
    assert_eq!(level(), FEATURE_LEVEL);
    // As the program before has left it.
    let lower = |txn: &mut Txn| {
        txn.put_system(SystemKey::FeatureLevel, encode_feature_level(FEATURE_LEVEL - 1));
        Ok(())
    };
    a.running.node.pipeline.internal(lower).await.unwrap();
    until("what all read is noted", async || level() == FEATURE_LEVEL).await;
    let newer = encode_feature_level(FEATURE_LEVEL + 1);
    let note = |txn: &mut Txn| {
        txn.put_system(SystemKey::FeatureLevel, newer.clone());
        Ok(())
    };
    a.running.node.pipeline.internal(note).await.unwrap();
    a.write("sys/seal", &root, json!({})).await.unwrap();
    let Err(Error::Unavailable(refused)) = a.unseal(&share).await else { panic!("it opens") };
    assert!(refused.contains("start the version"), "{refused}");
    let folder = a.stop().await;
    let mut told = String::new();
    // What a node has ended lets go of its folder a moment later.
    until("it says why it does not start", async || {
        let started = strongroom_server::start(
            &super::config(&folder, "a", ""),
            &strongroom::registry::REGISTRY,
            strongroom_server::http::UiFiles::default(),
            "2026-01-01T00:00:00Z",
        )
        .await;
        told = started.err().expect("it starts").to_string();
        told.contains("start the version")
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_last_voter_cannot_be_removed() {
    let ([a, _b, _c], _, root) = three().await;
    let remove =
        |name| a.write("sys/storage/raft/remove-peer", &root, json!({ "server_id": name }));
    remove("b").await.unwrap();
    remove("c").await.unwrap();
    assert!(matches!(remove("a").await, Err(Error::BadRequest(why)) if why.contains("last voter")));
    assert_eq!(a.names().len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_active_node_is_removed_of_three_and_not_of_two() {
    let ([a, b, c], _, root) = three().await;
    let remove = async |node: &Node| {
        let itself = json!({ "server_id": node.raft().info().name });
        node.write("sys/storage/raft/remove-peer", &root, itself).await
    };
    let leads = |node: &Node| node.raft().raft().successor().is_some();
    until("another could lead", async || leads(&a)).await;
    remove(&a).await.unwrap();
    until("it knows", async || a.raft().is_removed()).await;
    until("it is out", async || b.names().len() == 2 && (leads(&b) || leads(&c))).await;
    let refused = remove(if leads(&b) { &b } else { &c }).await.unwrap_err();
    assert!(refused.to_string().contains("step down first"), "{refused}");
    b.write("cubbyhole/a", &root, json!({ "a": 1 })).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_voter_that_the_quorum_needs_keeps_its_place_and_its_vote() {
    let ([a, _b, c], _, root) = three().await;
    c.stop().await;
    for path in ["sys/storage/raft/remove-peer", "sys/storage/raft/demote"] {
        let refused = a.write(path, &root, json!({ "server_id": "b" })).await.unwrap_err();
        assert!(refused.to_string().contains("too few voters"), "{refused}");
    }
    for name in ["c", "b"] {
        a.write("sys/storage/raft/remove-peer", &root, json!({ "server_id": name })).await.unwrap();
    }
    assert_eq!(a.names(), ["a"]);
}
