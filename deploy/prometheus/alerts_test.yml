# promtool test rules deploy/prometheus/alerts_test.yml
rule_files:
  - alerts.yml
evaluation_interval: 10s
tests:
  - name: a sealed node pages, and only it
    interval: 10s
    input_series:
      - {series: 'vault_core_unsealed{job="strongroom",instance="a"}', values: "1x60"}
      - {series: 'vault_core_unsealed{job="strongroom",instance="b"}', values: "1 0x60"}
    alert_rule_test:
      - eval_time: 30s
        alertname: StrongroomSealed
        exp_alerts: []
      - eval_time: 3m
        alertname: StrongroomSealed
        exp_alerts:
          - exp_labels: {severity: page, job: strongroom, instance: b}
            exp_annotations:
              summary: "b is sealed"
              description: "It replicates and votes, but cannot serve or take over. Give it a threshold of shares: strongroom operator unseal."
              runbook: docs/runbooks/lost-one-node.md
  - name: a cluster without an active node pages, also when nobody answers
    interval: 5s
    input_series:
      - {series: 'up{job="strongroom",instance="a"}', values: "1x20 0x60"}
      - {series: 'vault_core_active{job="strongroom",instance="a"}', values: "1x20 stale"}
      - {series: 'vault_core_active{job="strongroom",instance="b"}', values: "0x20 stale"}
    alert_rule_test:
      - eval_time: 1m
        alertname: StrongroomNoActive
        exp_alerts: []
      - eval_time: 3m
        alertname: StrongroomNoActive
        exp_alerts:
          - exp_labels: {severity: page, job: strongroom}
            exp_annotations:
              summary: "no node is active: clients are not served"
              description: "Too many nodes are down or sealed, or they do not reach each other's cluster_addr."
              runbook: docs/runbooks/lost-two-nodes.md
  - name: a failover is no flapping, many are
    interval: 1m
    input_series:
      - {series: 'vault_failover_count{job="strongroom",instance="a"}', values: "1x5 2x20"}
      - {series: 'vault_failover_count{job="other",instance="x"}', values: "1+1x30"}
    alert_rule_test:
      - eval_time: 20m
        alertname: StrongroomLeaderFlapping
        exp_alerts:
          - exp_labels: {severity: page, job: other}
            exp_annotations:
              summary: "the leader has changed 15 times in 15 minutes"
              description: "A slow disk, a starved processor or a lossy network makes heartbeats late. ha_profile = \"wan\" helps where latency is high by nature."
              runbook: docs/runbooks/lost-one-node.md
  - name: server errors count by their share
    interval: 1m
    input_series:
      - {series: 'vault_http_requests{instance="a",status="200"}', values: "0+6000x30"}
      - {series: 'vault_http_requests{instance="a",status="503"}', values: "0+60x30"}
      - {series: 'vault_http_requests{instance="b",status="200"}', values: "0+6000x30"}
      - {series: 'vault_http_requests{instance="b",status="503"}', values: "0+600x30"}
    promql_expr_test:
      - expr: count(ALERTS{alertname="StrongroomErrors",alertstate="firing",instance="b"})
        eval_time: 15m
        exp_samples: [{labels: "{}", value: 1}]
      - expr: count(ALERTS{alertname="StrongroomErrors",instance="a"})
        eval_time: 15m
        exp_samples: []
  - name: a node that does not answer pages after a minute
    interval: 10s
    input_series:
      - {series: 'up{job="strongroom",instance="a"}', values: "1x60"}
      - {series: 'up{job="strongroom",instance="b"}', values: "1x12 0x40"}
    alert_rule_test:
      - eval_time: 2m30s
        alertname: StrongroomDown
        exp_alerts: []
      - eval_time: 4m
        alertname: StrongroomDown
        exp_alerts:
          - exp_labels: {severity: page, job: strongroom, instance: b}
            exp_annotations:
              summary: "b does not answer"
              description: "The process, its host or the network is down. The cluster serves as long as a majority is up."
              runbook: docs/runbooks/lost-one-node.md
  - name: a disk is full by bytes or by share
    interval: 1m
    input_series:
      - {series: 'vault_storage_disk_free_bytes{job="strongroom",instance="a"}', values: "4e9x30"}
      - {series: 'vault_storage_disk_total_bytes{job="strongroom",instance="a"}', values: "6e10x30"}
      - {series: 'vault_storage_disk_free_bytes{job="strongroom",instance="b"}', values: "4e9x30"}
      - {series: 'vault_storage_disk_total_bytes{job="strongroom",instance="b"}', values: "1e11x30"}
    alert_rule_test:
      - eval_time: 10m
        alertname: StrongroomDiskFull
        exp_alerts:
          - exp_labels: {severity: page, job: strongroom, instance: b}
            exp_annotations:
              summary: "b has 4G of its data disk left"
              description: "Below a reserve of some 320 MB on a majority, writes are refused with 507; reads go on."
              runbook: docs/runbooks/disk-full.md
  - name: a small disk too, though a fifth is free
    interval: 1m
    input_series:
      - {series: 'vault_storage_disk_free_bytes{job="strongroom",instance="a"}', values: "2e9x5 9e8x30"}
      - {series: 'vault_storage_disk_total_bytes{job="strongroom",instance="a"}', values: "5e9x40"}
    alert_rule_test:
      - eval_time: 5m
        alertname: StrongroomDiskFull
        exp_alerts: []
      - eval_time: 10m
        alertname: StrongroomDiskFull
        exp_alerts:
          - exp_labels: {severity: page, job: strongroom, instance: a}
            exp_annotations:
              summary: "a has 900M of its data disk left"
              description: "Below a reserve of some 320 MB on a majority, writes are refused with 507; reads go on."
              runbook: docs/runbooks/disk-full.md
  - name: two active nodes page once a failover would be over
    interval: 10s
    input_series:
      - {series: 'vault_core_active{job="strongroom",instance="a"}', values: "1x60"}
      - {series: 'vault_core_active{job="strongroom",instance="b"}', values: "0x12 1x40"}
    alert_rule_test:
      - eval_time: 2m30s
        alertname: StrongroomTwoActive
        exp_alerts: []
      - eval_time: 4m
        alertname: StrongroomTwoActive
        exp_alerts:
          - exp_labels: {severity: page, job: strongroom}
            exp_annotations:
              summary: "2 nodes say that they are active"
              description: "One of them is cut off and has not noticed: it answers nothing, as it cannot confirm its leadership. Look at the network between nodes."
              runbook: docs/runbooks/lost-one-node.md
  - name: a removed node that still runs
    interval: 1m
    input_series:
      - {series: 'vault_removed_from_cluster{job="strongroom",instance="a"}', values: "0x30"}
      - {series: 'vault_removed_from_cluster{job="strongroom",instance="b"}', values: "0x5 1x30"}
    alert_rule_test:
      - eval_time: 5m
        alertname: StrongroomRemoved
        exp_alerts: []
      - eval_time: 10m
        alertname: StrongroomRemoved
        exp_alerts:
          - exp_labels: {severity: ticket, job: strongroom, instance: b}
            exp_annotations:
              summary: "b was taken out of its cluster and is still running"
              description: "Stop it, or wipe its data folder and let it join again."
              runbook: docs/runbooks/lost-one-node.md
  - name: the slowest requests, not the middle ones
    interval: 1m
    input_series:
      - {series: 'vault_core_handle_request{job="strongroom",instance="a",quantile="0.5"}', values: "900x30"}
      - {series: 'vault_core_handle_request{job="strongroom",instance="b",quantile="0.99"}', values: "900x30"}
    alert_rule_test:
      - eval_time: 9m
        alertname: StrongroomSlow
        exp_alerts: []
      - eval_time: 15m
        alertname: StrongroomSlow
        exp_alerts:
          - exp_labels: {severity: ticket, job: strongroom, instance: b, quantile: "0.99"}
            exp_annotations:
              summary: "the slowest requests of b take 900 ms"
              description: "Compare with vault_raft_commitTime (disk and network) and vault_audit_log_request (audit devices)."
              runbook: docs/runbooks/disk-full.md
  - name: requests that wait
    interval: 10s
    input_series:
      - {series: 'vault_standby_held_requests{job="strongroom",instance="a"}', values: "100x60"}
      - {series: 'vault_standby_held_requests{job="strongroom",instance="b"}', values: "500x60"}
    alert_rule_test:
      - eval_time: 20s
        alertname: StrongroomHeldRequests
        exp_alerts: []
      - eval_time: 1m
        alertname: StrongroomHeldRequests
        exp_alerts:
          - exp_labels: {severity: page, job: strongroom, instance: b}
            exp_annotations:
              summary: "500 requests wait on b for an active node"
              description: "They get 503 when their time is over."
              runbook: docs/runbooks/lost-two-nodes.md
  - name: a node that stays stalled, and one that was for a moment
    interval: 10s
    input_series:
      - {series: 'vault_stalled{job="strongroom",instance="a"}', values: "1x1 0x30"}
      - {series: 'vault_stalled{job="strongroom",instance="b"}', values: "1x30"}
    alert_rule_test:
      - eval_time: 10s
        alertname: StrongroomStalled
        exp_alerts: []
      - eval_time: 1m
        alertname: StrongroomStalled
        exp_alerts:
          - exp_labels: {severity: page, job: strongroom, instance: b}
            exp_annotations:
              summary: "a part of b hangs"
              description: "It cannot take over, and the cluster may not survive the loss of another. Its log says what hangs: most often the data disk."
              runbook: docs/runbooks/lost-one-node.md
  - name: a node that lost its log and cannot catch up, and one that did at once
    interval: 10s
    input_series:
      - {series: 'vault_raft_log_lost{job="strongroom",instance="a"}', values: "1x1 0x30"}
      - {series: 'vault_raft_log_lost{job="strongroom",instance="b"}', values: "1x30"}
    alert_rule_test:
      - eval_time: 1m
        alertname: StrongroomLogLost
        exp_alerts:
          - exp_labels: {severity: page, job: strongroom, instance: b}
            exp_annotations:
              summary: "b has lost part of its log"
              description: "It does not vote until it has caught up with a leader. Check its disk, and that the other nodes are running."
              runbook: docs/runbooks/lost-log.md
  - name: a second process with a member's identity
    interval: 1m
    input_series:
      - {series: 'vault_cluster_duplicate_identity{job="strongroom",instance="a"}', values: "0x2 4x30"}
    alert_rule_test:
      - eval_time: 5m
        alertname: StrongroomDuplicateIdentity
        exp_alerts:
          - exp_labels: {severity: page, job: strongroom, instance: a}
            exp_annotations:
              summary: "a has refused a second process with a member's identity"
              description: "A data directory was copied, or a machine was cloned."
              runbook: docs/runbooks/copied-data-directory.md
      - eval_time: 20m
        alertname: StrongroomDuplicateIdentity
        exp_alerts: []
  - name: the state of one node is damaged
    interval: 1m
    input_series:
      - {series: 'vault_state_damaged{job="strongroom",instance="a"}', values: "1x1 0x30"}
      - {series: 'vault_state_damaged{job="strongroom",instance="b"}', values: "1x30"}
    alert_rule_test:
      - eval_time: 20m
        alertname: StrongroomStateDamaged
        exp_alerts:
          - exp_labels: {severity: page, job: strongroom, instance: b}
            exp_annotations:
              summary: "the state of b is damaged"
              description: "It has not been able to repair itself, and it saves no intact snapshots. Its log says why."
              runbook: docs/runbooks/damaged-data.md
  - name: one node has repaired its damaged state
    interval: 1m
    input_series:
      - {series: 'vault_state_repairs{job="strongroom",instance="a"}', values: "0x30"}
      - {series: 'vault_state_repairs{job="strongroom",instance="b"}', values: "0x2 1x30"}
    alert_rule_test:
      - eval_time: 20m
        alertname: StrongroomStateRepaired
        exp_alerts:
          - exp_labels: {severity: ticket, job: strongroom, instance: b}
            exp_annotations:
              summary: "b has repaired its damaged state"
              description: "Check its disk and its memory."
              runbook: docs/runbooks/damaged-data.md
  - name: the state of one node differs from another node's
    interval: 1m
    input_series:
      - {series: 'vault_state_disputed{job="strongroom",instance="a"}', values: "1x5 0x30"}
      - {series: 'vault_state_disputed{job="strongroom",instance="b"}', values: "1x30"}
    alert_rule_test:
      - eval_time: 20m
        alertname: StrongroomStateDisputed
        exp_alerts:
          - exp_labels: {severity: page, job: strongroom, instance: b}
            exp_annotations:
              summary: "the state of b differs from another node's"
              description: "No majority says which is right. Start the voters that are down."
              runbook: docs/runbooks/damaged-data.md
  - name: records on one node fail authentication
    interval: 1m
    input_series:
      - {series: 'vault_barrier_damaged_reads{job="strongroom",instance="a"}', values: "0x30"}
      - {series: 'vault_barrier_damaged_reads{job="strongroom",instance="b"}', values: "0x2 3x30"}
    alert_rule_test:
      - eval_time: 20m
        alertname: StrongroomDamagedRecords
        exp_alerts:
          - exp_labels: {severity: page, job: strongroom, instance: b}
            exp_annotations:
              summary: "records on b fail authentication"
              description: "They match their checksums, so they were damaged before an upgrade computed those, or were tampered with."
              runbook: docs/runbooks/damaged-data.md
  - name: a voter that the leader does not hear of
    interval: 10s
    input_series:
      - {series: 'vault_autopilot_node_healthy{job="strongroom",instance="a",node_id="n2"}', values: "1x60"}
      - {series: 'vault_autopilot_node_healthy{job="strongroom",instance="a",node_id="n3"}', values: "0x60"}
    alert_rule_test:
      - eval_time: 50s
        alertname: StrongroomUnhealthyVoter
        exp_alerts: []
      - eval_time: 2m
        alertname: StrongroomUnhealthyVoter
        exp_alerts:
          - exp_labels: {severity: page, job: strongroom, instance: a, node_id: n3}
            exp_annotations:
              summary: "the leader does not hear of n3, or that is behind or stalled"
              description: "Its process, its disk, its cluster_addr or the network between them."
              runbook: docs/runbooks/lost-one-node.md
  - name: a cluster that the next loss stops
    interval: 1m
    input_series:
      - {series: 'vault_autopilot_failure_tolerance{job="strongroom",instance="a"}', values: "1x5 0x30"}
    alert_rule_test:
      - eval_time: 9m
        alertname: StrongroomNoFailureTolerance
        exp_alerts: []
      - eval_time: 15m
        alertname: StrongroomNoFailureTolerance
        exp_alerts:
          - exp_labels: {severity: page, job: strongroom}
            exp_annotations:
              summary: "the next node that fails stops the cluster"
              description: "Too few voters are healthy: bring back or replace the missing one."
              runbook: docs/runbooks/lost-one-node.md
  - name: a follower that is behind
    interval: 1m
    input_series:
      - {series: 'vault_raft_storage_follower_applied_index_delta{job="strongroom",instance="a",peer_id="n2"}', values: "5000x30"}
      - {series: 'vault_raft_storage_follower_applied_index_delta{job="strongroom",instance="a",peer_id="n3"}', values: "9000x30"}
    alert_rule_test:
      - eval_time: 1m
        alertname: StrongroomFollowerBehind
        exp_alerts: []
      - eval_time: 5m
        alertname: StrongroomFollowerBehind
        exp_alerts:
          - exp_labels: {severity: ticket, job: strongroom, instance: a, peer_id: n3}
            exp_annotations:
              summary: "n3 is 9000 entries behind"
              description: "It catches up, or its disk is too slow for the load; after a long pause it is sent a snapshot."
              runbook: docs/runbooks/lost-one-node.md
  - name: a follower that says nothing
    interval: 10s
    input_series:
      - {series: 'vault_raft_storage_follower_last_heartbeat_ms{job="strongroom",instance="a",peer_id="n2"}', values: "150x60"}
      - {series: 'vault_raft_storage_follower_last_heartbeat_ms{job="strongroom",instance="a",peer_id="n3"}', values: "9000x60"}
    alert_rule_test:
      - eval_time: 20s
        alertname: StrongroomFollowerSilent
        exp_alerts: []
      - eval_time: 1m
        alertname: StrongroomFollowerSilent
        exp_alerts:
          - exp_labels: {severity: ticket, job: strongroom, instance: a, peer_id: n3}
            exp_annotations:
              summary: "n3 has not answered its leader for 9k ms"
              description: "If the leader fails now, this node may be needed."
              runbook: docs/runbooks/lost-one-node.md
  - name: commits that are slow for long
    interval: 1m
    input_series:
      - {series: 'vault_raft_commitTime{job="strongroom",instance="a",quantile="0.99"}', values: "20x30"}
      - {series: 'vault_raft_commitTime{job="strongroom",instance="b",quantile="0.99"}', values: "900x30"}
    alert_rule_test:
      - eval_time: 9m
        alertname: StrongroomCommitSlow
        exp_alerts: []
      - eval_time: 15m
        alertname: StrongroomCommitSlow
        exp_alerts:
          - exp_labels: {severity: ticket, job: strongroom, instance: b, quantile: "0.99"}
            exp_annotations:
              summary: "commits take up to 900 ms"
              description: "Each waits for a majority's disks: look at fsync latency and at the network between nodes."
              runbook: docs/runbooks/disk-full.md
  - name: entries that are committed and not applied
    interval: 10s
    input_series:
      - {series: 'vault_raft_storage_stats_fsm_pending{job="strongroom",instance="a"}', values: "10x30"}
      - {series: 'vault_raft_storage_stats_fsm_pending{job="strongroom",instance="b"}', values: "5000x30"}
    alert_rule_test:
      - eval_time: 50s
        alertname: StrongroomApplyBehind
        exp_alerts: []
      - eval_time: 3m
        alertname: StrongroomApplyBehind
        exp_alerts:
          - exp_labels: {severity: ticket, job: strongroom, instance: b}
            exp_annotations:
              summary: "b has 5000 committed entries to apply"
              description: "It could not serve at once if it became active."
              runbook: docs/runbooks/lost-one-node.md
  - name: a node that cannot forward
    interval: 1m
    input_series:
      - {series: 'vault_ha_rpc_client_forward_errors{job="strongroom",instance="a"}', values: "0+1x30"}
      - {series: 'vault_ha_rpc_client_forward_errors{job="strongroom",instance="b"}', values: "0+600x30"}
    alert_rule_test:
      - eval_time: 4m
        alertname: StrongroomForwardErrors
        exp_alerts: []
      - eval_time: 15m
        alertname: StrongroomForwardErrors
        exp_alerts:
          - exp_labels: {severity: ticket, job: strongroom, instance: b}
            exp_annotations:
              summary: "b cannot forward requests to the active node"
              description: "Its clients wait or get 503 while those of other nodes are served: look at cluster_addr and certificates."
              runbook: docs/runbooks/certificate-expired.md
  - name: versions differ for longer than an upgrade takes
    interval: 1m
    input_series:
      - {series: 'vault_build_info{job="strongroom",instance="a",version="1"}', values: "1x90"}
      - {series: 'vault_build_info{job="strongroom",instance="b",version="1"}', values: "1x5 stale"}
      - {series: 'vault_build_info{job="strongroom",instance="b",version="2"}', values: "_x5 1x90"}
    alert_rule_test:
      - eval_time: 60m
        alertname: StrongroomVersionSkew
        exp_alerts: []
      - eval_time: 80m
        alertname: StrongroomVersionSkew
        exp_alerts:
          - exp_labels: {severity: ticket, job: strongroom}
            exp_annotations:
              summary: "nodes run 2 different versions"
              description: "An upgrade was not finished: new formats are written only once all nodes can read them."
              runbook: docs/runbooks/rolling-upgrade.md
  - name: the first request that audit did not take
    interval: 10s
    input_series:
      - {series: 'vault_audit_log_request_failure{job="strongroom",instance="a"}', values: "0x60"}
      - {series: 'vault_audit_log_request_failure{job="strongroom",instance="b"}', values: "0x12 1x60"}
    alert_rule_test:
      - eval_time: 2m
        alertname: StrongroomAuditRequestFailure
        exp_alerts: []
      - eval_time: 3m
        alertname: StrongroomAuditRequestFailure
        exp_alerts:
          - exp_labels: {severity: page, job: strongroom, instance: b}
            exp_annotations:
              summary: "requests were refused because no audit device took them"
              description: "b: a disk is full, a collector is down, or a device hangs."
              runbook: docs/runbooks/audit-blocked.md
  - name: the first response that audit did not take
    interval: 10s
    input_series:
      - {series: 'vault_audit_log_response_failure{job="strongroom",instance="a"}', values: "0x60"}
      - {series: 'vault_audit_log_response_failure{job="strongroom",instance="b"}', values: "0x12 1x60"}
    alert_rule_test:
      - eval_time: 2m
        alertname: StrongroomAuditResponseFailure
        exp_alerts: []
      - eval_time: 3m
        alertname: StrongroomAuditResponseFailure
        exp_alerts:
          - exp_labels: {severity: page, job: strongroom, instance: b}
            exp_annotations:
              summary: "requests ran whose answers no audit device took"
              description: "b: their clients got an error, yet what they asked for was done."
              runbook: docs/runbooks/audit-blocked.md
  - name: audit that is slow for long
    interval: 1m
    input_series:
      - {series: 'vault_audit_log_request{job="strongroom",instance="a",quantile="0.99"}', values: "10x30"}
      - {series: 'vault_audit_log_request{job="strongroom",instance="b",quantile="0.99"}', values: "900x30"}
    alert_rule_test:
      - eval_time: 9m
        alertname: StrongroomAuditSlow
        exp_alerts: []
      - eval_time: 15m
        alertname: StrongroomAuditSlow
        exp_alerts:
          - exp_labels: {severity: ticket, job: strongroom, instance: b, quantile: "0.99"}
            exp_annotations:
              summary: "audit takes up to 900 ms of each request"
              description: "Every request waits for it, twice."
              runbook: docs/runbooks/audit-blocked.md
  - name: a disk that is full tomorrow
    interval: 1m
    input_series:
      - {series: 'vault_storage_disk_free_bytes{job="strongroom",instance="a"}', values: "5e10-1e6x500"}
      - {series: 'vault_storage_disk_free_bytes{job="strongroom",instance="b"}', values: "5e10-5e7x500"}
    alert_rule_test:
      - eval_time: 30m
        alertname: StrongroomDiskFilling
        exp_alerts: []
      - eval_time: 7h
        alertname: StrongroomDiskFilling
        exp_alerts:
          - exp_labels: {severity: ticket, job: strongroom, instance: b}
            exp_annotations:
              summary: "the data disk of b is full within a day at this rate"
              description: "The log is kept short by snapshots: what grows is data, or another program's."
              runbook: docs/runbooks/disk-full.md
  - name: a schedule that saves no more, and one that never did, also after a change of the active node
    interval: 1m
    input_series:
      - {series: 'vault_autosnapshots_last_success_time{job="strongroom",instance="a",cluster="c",snapshot_config_name="good"}', values: "0x20 1200x40 stale"}
      - {series: 'vault_autosnapshots_last_success_time{job="strongroom",instance="b",cluster="c",snapshot_config_name="good"}', values: "_x61 3600x60"}
      - {series: 'vault_autosnapshots_interval_seconds{job="strongroom",instance="a",cluster="c",snapshot_config_name="good"}', values: "3600x60 stale"}
      - {series: 'vault_autosnapshots_interval_seconds{job="strongroom",instance="b",cluster="c",snapshot_config_name="good"}', values: "_x61 3600x60"}
      - {series: 'vault_autosnapshots_last_success_time{job="strongroom",instance="a",cluster="c",snapshot_config_name="late"}', values: "600x120"}
      - {series: 'vault_autosnapshots_interval_seconds{job="strongroom",instance="a",cluster="c",snapshot_config_name="late"}', values: "1800x120"}
    alert_rule_test:
      - eval_time: 60m
        alertname: StrongroomSnapshotStale
        exp_alerts: []
      - eval_time: 110m
        alertname: StrongroomSnapshotStale
        exp_alerts:
          - exp_labels: {severity: ticket, job: strongroom, cluster: c, snapshot_config_name: late}
            exp_annotations:
              summary: "the snapshots of late are overdue"
              description: "None was saved for one and a half intervals, or none ever. Its status says why."
              runbook: docs/runbooks/snapshot-stale.md
  - name: a restored copy that stays paused, not one that is resumed promptly
    interval: 1m
    input_series:
      - {series: 'vault_external_effects_paused{job="strongroom",instance="a",cluster="resumed"}', values: "1x3 0x30"}
      - {series: 'vault_external_effects_paused{job="strongroom",instance="b",cluster="copy"}', values: "1x30"}
      - {series: 'vault_external_effects_paused{job="strongroom",instance="c",cluster="copy"}', values: "1x30"}
    alert_rule_test:
      - eval_time: 3m
        alertname: StrongroomExternalEffectsPaused
        exp_alerts: []
      - eval_time: 10m
        alertname: StrongroomExternalEffectsPaused
        exp_alerts:
          - exp_labels: {severity: ticket, job: strongroom, cluster: copy}
            exp_annotations:
              summary: "copy is a restored copy, and its external effects are paused"
              description: "It revokes no database users, rotates no passwords and saves no automatic snapshots. If it replaces the original cluster, run `strongroom operator resume-external-effects`."
              runbook: docs/runbooks/external-effects-paused.md
  - name: a certificate of a listener that ends within two weeks
    interval: 1m
    input_series:
      - {series: 'vault_listener_cert_not_after_seconds{job="strongroom",instance="a",listener="l"}', values: "1296600x30"}
      - {series: 'vault_listener_cert_not_after_seconds{job="strongroom",instance="b",listener="m"}', values: "864600x30"}
    alert_rule_test:
      - eval_time: 10m
        alertname: StrongroomCertificateExpiring
        exp_alerts:
          - exp_labels: {severity: ticket, job: strongroom, instance: b, listener: m}
            exp_annotations:
              summary: "the certificate of m ends in 10d 0h 0m 0s"
              description: "Put a new pair in its place: it is taken up within seconds, without a restart."
              runbook: docs/runbooks/certificate-expired.md
  - name: a certificate of the cluster that was not renewed
    interval: 1m
    input_series:
      - {series: 'vault_cluster_cert_not_after_seconds{job="strongroom",instance="a"}', values: "864000x90"}
      - {series: 'vault_cluster_cert_not_after_seconds{job="strongroom",instance="b"}', values: "86400x90"}
    alert_rule_test:
      - eval_time: 50m
        alertname: StrongroomClusterCertificateExpiring
        exp_alerts: []
      - eval_time: 80m
        alertname: StrongroomClusterCertificateExpiring
        exp_alerts:
          - exp_labels: {severity: ticket, job: strongroom, instance: b}
            exp_annotations:
              summary: "b has not renewed its certificate for the cluster"
              description: "It renews by itself at two thirds of its life, with an unsealed active node."
              runbook: docs/runbooks/certificate-expired.md
  - name: open connections and files
    interval: 1m
    input_series:
      - {series: 'process_open_fds{job="strongroom",instance="a"}', values: "50000x30"}
      - {series: 'process_open_fds{job="strongroom",instance="b"}', values: "60000x30"}
    alert_rule_test:
      - eval_time: 4m
        alertname: StrongroomFileDescriptors
        exp_alerts: []
      - eval_time: 8m
        alertname: StrongroomFileDescriptors
        exp_alerts:
          - exp_labels: {severity: ticket, job: strongroom, instance: b}
            exp_annotations:
              summary: "b has 60000 connections and files open"
              description: "Clients that do not reuse connections, or an attack; max_connections bounds a listener."
              runbook: docs/runbooks/lease-storm.md
  - name: a clock that is wrong
    interval: 1m
    input_series:
      - {series: 'vault_clock_skew_seconds{job="strongroom",instance="a",peer_id="b"}', values: "0.2x30"}
      - {series: 'vault_clock_skew_seconds{job="strongroom",instance="a",peer_id="c"}', values: "-40x30"}
    alert_rule_test:
      - eval_time: 4m
        alertname: StrongroomClockSkew
        exp_alerts: []
      - eval_time: 8m
        alertname: StrongroomClockSkew
        exp_alerts:
          - exp_labels: {severity: ticket, job: strongroom, instance: a, peer_id: c}
            exp_annotations:
              summary: "the clock of c is 40 s off its leader's"
              description: "Its time service is not working. The cluster follows the majority of the clocks."
              runbook: docs/runbooks/clock-skew.md
  - name: a clock that jumps
    interval: 1m
    input_series:
      - {series: 'vault_clock_error_seconds{job="strongroom",instance="a"}', values: "0.1 -2 86400x5"}
      - {series: 'vault_clock_expiry_paused{job="strongroom",instance="a"}', values: "0 0 1x5"}
      - {series: 'vault_clock_jumps{job="strongroom",instance="a"}', values: "0 0 1x5"}
    alert_rule_test:
      - eval_time: 1m
        alertname: StrongroomClockWrong
        exp_alerts: []
      - eval_time: 3m
        alertname: StrongroomClockWrong
        exp_alerts:
          - exp_labels: {severity: page, job: strongroom, instance: a}
            exp_annotations:
              summary: "the clock of a is far from the cluster's time"
              description: "If most clocks have jumped forward, the cluster follows them within five minutes, and tokens and leases expire."
              runbook: docs/runbooks/clock-skew.md
      - eval_time: 1m
        alertname: StrongroomExpiryPaused
        exp_alerts: []
      - eval_time: 3m
        alertname: StrongroomExpiryPaused
        exp_alerts:
          - exp_labels: {severity: page, job: strongroom, instance: a}
            exp_annotations:
              summary: "the cluster's time has advanced suddenly on a"
              description: "This is expected after a long downtime. Otherwise correct the clocks: revocations resume within five minutes."
              runbook: docs/runbooks/clock-skew.md
      - eval_time: 1m
        alertname: StrongroomClockJumped
        exp_alerts: []
      - eval_time: 3m
        alertname: StrongroomClockJumped
        exp_alerts:
          - exp_labels: {severity: ticket, job: strongroom, instance: a}
            exp_annotations:
              summary: "the clock of a has jumped, or the cluster's time was set back"
              description: "The node's log says by how much."
              runbook: docs/runbooks/clock-skew.md
  - name: the first root token that someone makes
    interval: 10s
    input_series:
      - {series: 'vault_token_create_root{job="strongroom",instance="a"}', values: "0x12 1x60"}
      - {series: 'vault_token_create_root{job="strongroom",instance="b"}', values: "1x60"}
    alert_rule_test:
      - eval_time: 2m
        alertname: StrongroomRootToken
        exp_alerts: []
      - eval_time: 3m
        alertname: StrongroomRootToken
        exp_alerts:
          - exp_labels: {severity: ticket, job: strongroom, instance: a}
            exp_annotations:
              summary: "someone has made a root token"
              description: "It may do everything. If nobody has planned it, audit tells who it was."
              runbook: docs/runbooks/leaked-root-token.md
  - name: leases that a backend does not end
    interval: 1m
    input_series:
      - {series: 'vault_expire_job_manager_total_jobs{job="strongroom",instance="a"}', values: "5000x5 0x30"}
      - {series: 'vault_expire_job_manager_total_jobs{job="strongroom",instance="b"}', values: "2000x40"}
    alert_rule_test:
      - eval_time: 14m
        alertname: StrongroomRevocationsWait
        exp_alerts: []
      - eval_time: 20m
        alertname: StrongroomRevocationsWait
        exp_alerts:
          - exp_labels: {severity: ticket, job: strongroom, instance: b}
            exp_annotations:
              summary: "2000 leases wait to be ended"
              description: "What they gave access to is still open: a backend is down or slow, or more end than it can take."
              runbook: docs/runbooks/lease-storm.md
  - name: a webhook whose receiver is down
    interval: 1m
    input_series:
      - {series: 'vault_webhooks_failing{job="strongroom",instance="a"}', values: "1x30"}
      - {series: 'vault_webhooks_failing{job="strongroom",instance="b"}', values: "1x5 0x25"}
      - {series: 'vault_webhook_events_dropped{job="strongroom",instance="a"}', values: "0x16 7x14"}
    alert_rule_test:
      - eval_time: 14m
        alertname: StrongroomWebhookFailing
        exp_alerts: []
      - eval_time: 20m
        alertname: StrongroomWebhookFailing
        exp_alerts:
          - exp_labels: {severity: ticket, job: strongroom, instance: a}
            exp_annotations:
              summary: "a webhook has failed for 15 minutes"
              description: "Its events wait, and are dropped after three days. Its status says why."
              runbook: docs/runbooks/webhook-failing.md
      - eval_time: 14m
        alertname: StrongroomWebhookEventsDropped
        exp_alerts: []
      - eval_time: 20m
        alertname: StrongroomWebhookEventsDropped
        exp_alerts:
          - exp_labels: {severity: ticket, job: strongroom, instance: a}
            exp_annotations:
              summary: "a webhook has dropped events"
              description: "Its receiver will never get them. The status of each webhook counts them."
              runbook: docs/runbooks/webhook-failing.md
