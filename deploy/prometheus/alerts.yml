# What someone should know of, and the runbook that says what to do. `severity: page` wakes people:
# clients notice, or the next failure would make them; `severity: ticket` can wait for the morning.
groups:
  - name: strongroom-service
    rules:
      - alert: StrongroomDown
        expr: up{job="strongroom"} == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "The process, its host or the network is down. The cluster serves as long as a majority is up."
          runbook: docs/runbooks/lost-one-node.md
      - alert: StrongroomSealed
        expr: vault_core_unsealed == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} is sealed"
          description: "It replicates and votes, but cannot serve or take over. Give it a threshold of shares: strongroom operator unseal."
          runbook: docs/runbooks/lost-one-node.md
      - alert: StrongroomStalled
        expr: vault_stalled == 1
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "a part of {{ $labels.instance }} hangs"
          description: "It cannot take over, and the cluster may not survive the loss of another. Its log says what hangs: most often the data disk."
          runbook: docs/runbooks/lost-one-node.md
      - alert: StrongroomLogLost
        expr: vault_raft_log_lost == 1
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} has lost part of its log"
          description: "It does not vote until it has caught up with a leader. Check its disk, and that the other nodes are running."
          runbook: docs/runbooks/lost-log.md
      - alert: StrongroomDuplicateIdentity
        expr: increase(vault_cluster_duplicate_identity[10m]) > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} has refused a second process with a member's identity"
          description: "A data directory was copied, or a machine was cloned."
          runbook: docs/runbooks/copied-data-directory.md
      - alert: StrongroomStateDamaged
        expr: vault_state_damaged == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "the state of {{ $labels.instance }} is damaged"
          description: "It has not been able to repair itself, and it saves no intact snapshots. Its log says why."
          runbook: docs/runbooks/damaged-data.md
      - alert: StrongroomStateRepaired
        expr: increase(vault_state_repairs[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has repaired its damaged state"
          description: "Check its disk and its memory."
          runbook: docs/runbooks/damaged-data.md
      - alert: StrongroomStateDisputed
        expr: vault_state_disputed == 1
        for: 15m
        labels: {severity: page}
        annotations:
          summary: "the state of {{ $labels.instance }} differs from another node's"
          description: "No majority says which is right. Start the voters that are down."
          runbook: docs/runbooks/damaged-data.md
      - alert: StrongroomDamagedRecords
        expr: increase(vault_barrier_damaged_reads[1h]) > 0
        labels: {severity: page}
        annotations:
          summary: "records on {{ $labels.instance }} fail authentication"
          description: "They match their checksums, so they were damaged before an upgrade computed those, or were tampered with."
          runbook: docs/runbooks/damaged-data.md
      - alert: StrongroomNoActive
        expr: (sum by (job) (vault_core_active) or sum by (job) (up{job="strongroom"}) * 0) == 0
        for: 15s
        labels: {severity: page}
        annotations:
          summary: "no node is active: clients are not served"
          description: "Too many nodes are down or sealed, or they do not reach each other's cluster_addr."
          runbook: docs/runbooks/lost-two-nodes.md
      - alert: StrongroomTwoActive
        expr: sum by (job) (vault_core_active) > 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} nodes say that they are active"
          description: "One of them is cut off and has not noticed: it answers nothing, as it cannot confirm its leadership. Look at the network between nodes."
          runbook: docs/runbooks/lost-one-node.md
      - alert: StrongroomLeaderFlapping
        expr: max by (job) (increase(vault_failover_count[15m])) > 3
        labels: {severity: page}
        annotations:
          summary: "the leader has changed {{ $value | humanize }} times in 15 minutes"
          description: "A slow disk, a starved processor or a lossy network makes heartbeats late. ha_profile = \"wan\" helps where latency is high by nature."
          runbook: docs/runbooks/lost-one-node.md
      - alert: StrongroomRemoved
        expr: vault_removed_from_cluster == 1
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} was taken out of its cluster and is still running"
          description: "Stop it, or wipe its data folder and let it join again."
          runbook: docs/runbooks/lost-one-node.md
      - alert: StrongroomErrors
        expr: >-
          sum by (instance) (rate(vault_http_requests{status=~"5.."}[5m]))
          / sum by (instance) (rate(vault_http_requests[5m])) > 0.02
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the answers of {{ $labels.instance }} are server errors"
          description: "The server's log tells which; 503 is a missing leader or a sealed node, 507 a full disk, 500 most often audit."
          runbook: docs/runbooks/audit-blocked.md
      - alert: StrongroomSlow
        expr: vault_core_handle_request{quantile="0.99"} > 500
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "the slowest requests of {{ $labels.instance }} take {{ $value | humanize }} ms"
          description: "Compare with vault_raft_commitTime (disk and network) and vault_audit_log_request (audit devices)."
          runbook: docs/runbooks/disk-full.md
      - alert: StrongroomHeldRequests
        expr: vault_standby_held_requests > 100
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} requests wait on {{ $labels.instance }} for an active node"
          description: "They get 503 when their time is over."
          runbook: docs/runbooks/lost-two-nodes.md

  - name: strongroom-replication
    rules:
      - alert: StrongroomUnhealthyVoter
        expr: vault_autopilot_node_healthy == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "the leader does not hear of {{ $labels.node_id }}, or that is behind or stalled"
          description: "Its process, its disk, its cluster_addr or the network between them."
          runbook: docs/runbooks/lost-one-node.md
      - alert: StrongroomNoFailureTolerance
        expr: max by (job) (vault_autopilot_failure_tolerance) < 1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "the next node that fails stops the cluster"
          description: "Too few voters are healthy: bring back or replace the missing one."
          runbook: docs/runbooks/lost-one-node.md
      - alert: StrongroomFollowerBehind
        expr: vault_raft_storage_follower_applied_index_delta > 5000
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.peer_id }} is {{ $value }} entries behind"
          description: "It catches up, or its disk is too slow for the load; after a long pause it is sent a snapshot."
          runbook: docs/runbooks/lost-one-node.md
      - alert: StrongroomFollowerSilent
        expr: vault_raft_storage_follower_last_heartbeat_ms > 2000
        for: 30s
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.peer_id }} has not answered its leader for {{ $value | humanize }} ms"
          description: "If the leader fails now, this node may be needed."
          runbook: docs/runbooks/lost-one-node.md
      - alert: StrongroomCommitSlow
        expr: vault_raft_commitTime{quantile="0.99"} > 200
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "commits take up to {{ $value | humanize }} ms"
          description: "Each waits for a majority's disks: look at fsync latency and at the network between nodes."
          runbook: docs/runbooks/disk-full.md
      - alert: StrongroomApplyBehind
        expr: vault_raft_storage_stats_fsm_pending > 1000
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} committed entries to apply"
          description: "It could not serve at once if it became active."
          runbook: docs/runbooks/lost-one-node.md
      - alert: StrongroomForwardErrors
        expr: rate(vault_ha_rpc_client_forward_errors[5m]) > 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} cannot forward requests to the active node"
          description: "Its clients wait or get 503 while those of other nodes are served: look at cluster_addr and certificates."
          runbook: docs/runbooks/certificate-expired.md
      - alert: StrongroomClockSkew
        expr: abs(vault_clock_skew_seconds) > 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "the clock of {{ $labels.peer_id }} is {{ $value | humanize }} s off its leader's"
          description: "Its time service is not working. The cluster follows the majority of the clocks."
          runbook: docs/runbooks/clock-skew.md
      - alert: StrongroomClockWrong
        expr: abs(vault_clock_error_seconds) > 10
        labels: {severity: page}
        annotations:
          summary: "the clock of {{ $labels.instance }} is far from the cluster's time"
          description: "If most clocks have jumped forward, the cluster follows them within five minutes, and tokens and leases expire."
          runbook: docs/runbooks/clock-skew.md
      - alert: StrongroomExpiryPaused
        expr: vault_clock_expiry_paused == 1
        labels: {severity: page}
        annotations:
          summary: "the cluster's time has advanced suddenly on {{ $labels.instance }}"
          description: "This is expected after a long downtime. Otherwise correct the clocks: revocations resume within five minutes."
          runbook: docs/runbooks/clock-skew.md
      - alert: StrongroomClockJumped
        expr: increase(vault_clock_jumps[15m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "the clock of {{ $labels.instance }} has jumped, or the cluster's time was set back"
          description: "The node's log says by how much."
          runbook: docs/runbooks/clock-skew.md
      - alert: StrongroomVersionSkew
        expr: count by (job) (count by (job, version) (vault_build_info)) > 1
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "nodes run {{ $value }} different versions"
          description: "An upgrade was not finished: new formats are written only once all nodes can read them."
          runbook: docs/runbooks/rolling-upgrade.md

  - name: strongroom-audit
    rules:
      - alert: StrongroomAuditRequestFailure
        expr: increase(vault_audit_log_request_failure[5m]) > 0
        labels: {severity: page}
        annotations:
          summary: "requests were refused because no audit device took them"
          description: "{{ $labels.instance }}: a disk is full, a collector is down, or a device hangs."
          runbook: docs/runbooks/audit-blocked.md
      - alert: StrongroomAuditResponseFailure
        expr: increase(vault_audit_log_response_failure[5m]) > 0
        labels: {severity: page}
        annotations:
          summary: "requests ran whose answers no audit device took"
          description: "{{ $labels.instance }}: their clients got an error, yet what they asked for was done."
          runbook: docs/runbooks/audit-blocked.md
      - alert: StrongroomAuditSlow
        expr: vault_audit_log_request{quantile="0.99"} > 100
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "audit takes up to {{ $value | humanize }} ms of each request"
          description: "Every request waits for it, twice."
          runbook: docs/runbooks/audit-blocked.md

  - name: strongroom-resources
    rules:
      - alert: StrongroomDiskFull
        # Bytes on both sides of `or`: the summary shows them.
        expr: >-
          vault_storage_disk_free_bytes < 1e9
          or vault_storage_disk_free_bytes < 0.05 * vault_storage_disk_total_bytes
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize }} of its data disk left"
          description: "Below a reserve of some 320 MB on a majority, writes are refused with 507; reads go on."
          runbook: docs/runbooks/disk-full.md
      - alert: StrongroomDiskFilling
        expr: predict_linear(vault_storage_disk_free_bytes[6h], 86400) < 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "the data disk of {{ $labels.instance }} is full within a day at this rate"
          description: "The log is kept short by snapshots: what grows is data, or another program's."
          runbook: docs/runbooks/disk-full.md
      - alert: StrongroomExternalEffectsPaused
        expr: max by (job, cluster) (vault_external_effects_paused) == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.cluster }} is a restored copy, and its external effects are paused"
          description: "It revokes no database users, rotates no passwords and saves no automatic snapshots. If it replaces the original cluster, run `strongroom operator resume-external-effects`."
          runbook: docs/runbooks/external-effects-paused.md
      - alert: StrongroomSnapshotStale
        expr: >-
          time() - max by (job, cluster, snapshot_config_name) (vault_autosnapshots_last_success_time)
          > 1.5 * max by (job, cluster, snapshot_config_name) (vault_autosnapshots_interval_seconds)
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "the snapshots of {{ $labels.snapshot_config_name }} are overdue"
          description: "None was saved for one and a half intervals, or none ever. Its status says why."
          runbook: docs/runbooks/snapshot-stale.md
      - alert: StrongroomWebhookFailing
        expr: vault_webhooks_failing > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "a webhook has failed for 15 minutes"
          description: "Its events wait, and are dropped after three days. Its status says why."
          runbook: docs/runbooks/webhook-failing.md
      - alert: StrongroomWebhookEventsDropped
        expr: increase(vault_webhook_events_dropped[15m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "a webhook has dropped events"
          description: "Its receiver will never get them. The status of each webhook counts them."
          runbook: docs/runbooks/webhook-failing.md
      - alert: StrongroomCertificateExpiring
        expr: vault_listener_cert_not_after_seconds - time() < 14 * 86400
        labels: {severity: ticket}
        annotations:
          summary: "the certificate of {{ $labels.listener }} ends in {{ $value | humanizeDuration }}"
          description: "Put a new pair in its place: it is taken up within seconds, without a restart."
          runbook: docs/runbooks/certificate-expired.md
      - alert: StrongroomClusterCertificateExpiring
        expr: vault_cluster_cert_not_after_seconds - time() < 3 * 86400
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has not renewed its certificate for the cluster"
          description: "It renews by itself at two thirds of its life, with an unsealed active node."
          runbook: docs/runbooks/certificate-expired.md
      - alert: StrongroomFileDescriptors
        expr: process_open_fds{job="strongroom"} > 50000
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} connections and files open"
          description: "Clients that do not reuse connections, or an attack; max_connections bounds a listener."
          runbook: docs/runbooks/lease-storm.md

  - name: strongroom-tokens
    rules:
      - alert: StrongroomRootToken
        expr: increase(vault_token_create_root[5m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "someone has made a root token"
          description: "It may do everything. If nobody has planned it, audit tells who it was."
          runbook: docs/runbooks/leaked-root-token.md
      - alert: StrongroomRevocationsWait
        expr: vault_expire_job_manager_total_jobs > 1000
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} leases wait to be ended"
          description: "What they gave access to is still open: a backend is down or slow, or more end than it can take."
          runbook: docs/runbooks/lease-storm.md
