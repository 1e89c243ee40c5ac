use super::*;

#[test]
fn names_are_declared_once_and_in_order() {
    let order = |metric: &Metric| (format!("{:?}", metric.kind), metric.name);
    for pair in METRICS.windows(2) {
        let [a, b] = pair else { unreachable!() };
        assert!(order(a) < order(b), "{} and {}", a.name, b.name);
    }
}

#[test]
fn samples_get_the_prefix_and_the_common_labels() {
    let telemetry = Telemetry::new(Settings { host: Some("a\"b".into()), ..Settings::default() });
    telemetry.add(Box::new(|| {
        metrics::gauge!("core.unsealed").set(1.0);
        metrics::gauge!("raft.peers", "of" => "x y").set(3.0);
    }));
    let text = telemetry.prometheus(Some("main"));
    for line in [
        "# TYPE vault_core_unsealed gauge",
        "# HELP vault_core_unsealed 1 if this node is unsealed.",
        "vault_core_unsealed{cluster=\"main\",host=\"a\\\"b\"} 1",
        "vault_raft_peers{cluster=\"main\",host=\"a\\\"b\",of=\"x y\"} 3",
    ] {
        assert!(text.lines().any(|found| found == line), "{line} is not in\n{text}");
    }
    assert!(text.contains("\nprocess_resident_memory_bytes{"), "{text}");
}

/// Otherwise an alert on their growth would miss the first failure.
#[test]
fn what_alerts_watch_the_growth_of_is_shown_before_there_is_any() {
    let telemetry = Telemetry::new(Settings::default());
    for count in [0, 1] {
        let text = telemetry.prometheus(None);
        for name in SHOWN_AT_ZERO {
            assert!(METRICS.iter().any(|known| known.name == name), "{name}");
            let line = format!("vault_{} {count}", name.replace('.', "_"));
            assert!(text.lines().any(|found| found == line), "{line} is not in\n{text}");
            metrics::with_local_recorder(&telemetry.events, || {
                metrics::counter!(name).increment(1);
            });
        }
    }
}

#[test]
fn what_has_rested_for_long_is_shown_when_it_goes_on() {
    let retention = Duration::from_nanos(1);
    let telemetry = Telemetry::new(Settings { retention, ..Settings::default() });
    let apply = metrics::with_local_recorder(&telemetry.events, || metrics::counter!("raft.apply"));
    for count in 1..=3 {
        apply.increment(1);
        for _ in 0..3 {
            let text = telemetry.prometheus(None);
            let line = format!("vault_raft_apply {count}");
            assert!(text.lines().any(|found| found == line), "{line} is not in\n{text}");
        }
    }
}

#[test]
fn what_is_looked_up_is_gone_with_what_it_was_of() {
    let telemetry = Telemetry::new(Settings::default());
    let peers = Arc::new(Mutex::new(vec!["a", "b"]));
    let seen = peers.clone();
    telemetry.add(Box::new(move || {
        for peer in seen.lock().iter() {
            metrics::gauge!("raft_storage.follower.last_heartbeat_ms", "peer_id" => *peer).set(1.0);
        }
    }));
    assert!(telemetry.prometheus(None).contains("peer_id=\"b\""));
    peers.lock().pop();
    assert!(!telemetry.prometheus(None).contains("peer_id=\"b\""));
}

#[test]
fn the_json_form_tells_gauges_counters_and_samples_apart() {
    let telemetry = Telemetry::new(Settings::default());
    metrics::with_local_recorder(&telemetry.events, || {
        metrics::counter!("http.requests", "status" => "200").increment(2);
        metrics::histogram!("core.handle_request").record(3.0);
        metrics::histogram!("core.handle_request").record(5.0);
        metrics::histogram!("route.read.secret-").record(1.0);
    });
    telemetry.add(Box::new(|| metrics::gauge!("core.active").set(1.0)));
    let json = telemetry.json(None, Timestamp(0));
    let find = |list: &str, name: &str| {
        let list = json[list].as_array().unwrap();
        list.iter()
            .find(|metric| metric["Name"] == name)
            .unwrap_or_else(|| panic!("{name}: {json}"))
            .clone()
    };
    assert_eq!(find("Gauges", "vault.core.active")["Value"], 1.0);
    let counter = find("Counters", "vault.http.requests");
    assert_eq!((&counter["Count"], &counter["Labels"]["status"]), (&2.0.into(), &"200".into()));
    let sample = find("Samples", "vault.core.handle_request");
    assert_eq!((&sample["Count"], &sample["Sum"]), (&2.0.into(), &8.0.into()));
    find("Samples", "vault.route.read.secret_");
}

/// What dashboards and alerts for Vault read (`vault_` before it, and `_` for dots), by type. Who
/// asks for another one finds nothing; one of another type would be worse.
const OF_VAULT: [(&[Kind], &str); 3] = [
    (
        &[Kind::Gauge, Kind::LookedUp],
        "core.unsealed core.active core.performance_standby core.in_flight_requests \
         core.mount_table.num_entries barrier.estimated_encryptions expire.num_leases \
         expire.num_irrevocable_leases token.count identity.entity.count \
         identity.entity.alias.count raft.peers raft.last_index \
         raft_storage.stats.applied_index raft_storage.stats.commit_index \
         raft_storage.stats.fsm_pending raft_storage.stats.term \
         raft_storage.follower.applied_index_delta raft_storage.follower.last_heartbeat_ms \
         autopilot.healthy autopilot.failure_tolerance autopilot.node.healthy \
         runtime.alloc_bytes runtime.sys_bytes autosnapshots.interval_seconds \
         autosnapshots.last.success.time autosnapshots.percent.maxspace.used \
         autosnapshots.total.snapshot.size core.locked_users expire.job_manager.queue_length \
         expire.job_manager.total_jobs expire.leases.by_expiration secret.kv.count \
         token.count.by_auth token.count.by_policy token.count.by_ttl agent.authenticated",
    ),
    (
        &[Kind::Counter],
        "audit.log_request_failure audit.log_response_failure token.creation \
         secret.lease.creation raft.apply raft.state.leader raft.state.follower \
         quota.rate_limit.violation quota.lease_count.violation ha.rpc.client.forward.errors \
         autosnapshots.save.errors database.DeleteUser.error database.NewUser.error \
         database.UpdateUser.error expire.lease_expiration expire.lease_expiration.error \
         seal.decrypt.error seal.encrypt.error barrier.auto_rotation \
         raft.replication.appendEntries.logs raft.state.candidate \
         raft.transition.heartbeat_timeout raft.transition.leader_lease_timeout seal.decrypt seal.encrypt \
         token.create_root agent.auth.failure agent.auth.success agent.cache.hit agent.cache.miss \
         agent.proxy.client_error agent.proxy.error agent.proxy.success",
    ),
    (
        &[Kind::Summary],
        "core.handle_request core.handle_login_request core.check_token core.unseal core.seal \
         core.step_down core.leadership_lost audit.log_request audit.log_response \
         raft.commitTime raft.leader.lastContact ha.rpc.client.forward \
         autosnapshots.rotate.duration autosnapshots.save.duration autosnapshots.snapshot.size \
         barrier.get barrier.list barrier.put database.DeleteUser database.NewUser \
         database.UpdateUser expire.register expire.renew expire.renew-token expire.revoke \
         policy.delete_policy policy.get_policy policy.list_policies policy.set_policy \
         seal.decrypt.time seal.encrypt.time barrier.delete core.fetch_acl_and_token \
         core.leadership_setup_failed core.post_unseal core.pre_seal expire.fetch-lease-times \
         expire.lease_expiration.time_in_queue expire.register-auth expire.revoke-by-token \
         expire.revoke-prefix raft-storage.entry_size raft-storage.get raft-storage.list \
         raft-storage.transaction raft.fsm.apply raft.fsm.restore raft.fsm.snapshot \
         raft.fsm.store_config raft.leader.dispatchLog raft.replication.appendEntries.rpc \
         raft.replication.heartbeat raft.rpc.appendEntries raft.rpc.appendEntries.storeLogs \
         raft.rpc.installSnapshot raft.rpc.processHeartbeat raft.rpc.requestVote token.create \
         token.createAccessor token.lookup token.revoke token.revoke-tree token.store",
    ),
];

#[test]
fn metrics_of_vault_have_its_names_and_types() {
    for (kinds, names) in OF_VAULT {
        for name in names.split_whitespace() {
            let metric = METRICS.iter().find(|metric| metric.name == name);
            let metric = metric.unwrap_or_else(|| panic!("`{name}` is missing"));
            assert!(kinds.contains(&metric.kind), "{metric:?}");
        }
    }
    // Those with a dot are named after Vault's; our own are not.
    let own = [
        "failover.count",
        "http.evictions",
        "http.requests",
        "request.conflicts",
        "request.witnessed",
        "http.request.duration_seconds",
    ];
    let known =
        |name: &str| OF_VAULT.iter().any(|(_, all)| all.split_whitespace().any(|of| of == name));
    for metric in METRICS.iter().filter(|metric| metric.name.contains('.')) {
        let is_own =
            own.contains(&metric.name) || metric.name == "raft_storage.stats.snapshot_index";
        assert!(is_own != known(metric.name), "{metric:?}");
    }
}

#[test]
fn every_metric_that_the_source_names_is_in_the_table() {
    let mut folders = vec![std::path::PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("..")];
    let mut found = 0;
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                folders.push(path);
                continue;
            }
            if path.ends_with("telemetry/tests.rs") {
                continue;
            }
            let text = std::fs::read_to_string(&path).unwrap_or_default();
            for macro_name in ["counter!(\"", "gauge!(\"", "histogram!(\"", "Summary::new(\""] {
                for use_of in text.split(macro_name).skip(1) {
                    let name = use_of.split('"').next().unwrap();
                    found += 1;
                    assert!(
                        METRICS.iter().any(|metric| metric.name == name),
                        "{}: `{name}` is not in METRICS",
                        path.display()
                    );
                }
            }
        }
    }
    assert!(found > 20);
}

#[test]
fn a_label_is_escaped_in_text_and_unchanged_in_json() {
    let value = "a\\\"b\n} c\\\\";
    let telemetry = Telemetry::new(Settings::default());
    telemetry.add(Box::new(move || metrics::gauge!("raft.peers", "of" => value).set(3.0)));
    let text = telemetry.prometheus(None);
    let line = r#"vault_raft_peers{of="a\\\"b\n} c\\\\"} 3"#;
    assert!(text.lines().any(|found| found == line), "{line} is not in\n{text}");
    let json = telemetry.json(None, Timestamp(0));
    let mut gauges = json["Gauges"].as_array().unwrap().iter();
    let gauge = gauges.find(|gauge| gauge["Name"] == "vault.raft.peers").unwrap();
    assert_eq!(gauge["Labels"]["of"], value);
}
