//! The list of all metrics, with their help texts. `docs/reference/metrics.md` is generated from it.

/// One metric.
#[derive(Clone, Copy, Debug)]
pub struct Metric {
    /// Without the prefix, with dots, as in Vault's documentation.
    pub name: &'static str,
    pub kind: Kind,
    pub about: &'static str,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Kind {
    Counter,
    /// Set where it changes.
    Gauge,
    /// In buckets of seconds.
    Histogram,
    /// A gauge that is looked up when someone asks.
    LookedUp,
    /// Quantiles of the last minute, in milliseconds.
    Summary,
}

const fn of(kind: Kind, name: &'static str, about: &'static str) -> Metric {
    Metric { name, kind, about }
}

/// Sorted by kind and name. On top come `route.OPERATION.MOUNT`, for the first mounts that are
/// used, and `audit.DEVICE.` with what is here of all devices together.
pub const METRICS: &[Metric] = &[
    of(Kind::Counter, "agent.auth.failure", "Logins of the agent that failed."),
    of(Kind::Counter, "agent.auth.success", "Logins of the agent that succeeded."),
    of(Kind::Counter, "agent.cache.hit", "Requests that the proxy answered from its cache."),
    of(Kind::Counter, "agent.cache.miss", "Requests that the proxy did not find in its cache."),
    of(Kind::Counter, "agent.proxy.client_error", "Proxied requests that got an error response."),
    of(Kind::Counter, "agent.proxy.error", "Proxied requests that the server did not answer."),
    of(Kind::Counter, "agent.proxy.success", "Proxied requests with a status below 400."),
    of(Kind::Counter, "audit.log_request_failure", "Requests that no audit device could log."),
    of(Kind::Counter, "audit.log_response_failure", "Responses that no audit device could log."),
    of(
        Kind::Counter,
        "autosnapshots.save.errors",
        "Automatic snapshots that were not saved, by schedule.",
    ),
    of(
        Kind::Counter,
        "barrier.auto_rotation",
        "Automatic rotations of the barrier's encryption key.",
    ),
    of(Kind::Counter, "barrier_damaged_reads", "Reads of records that failed authentication."),
    of(
        Kind::Counter,
        "clock_jumps",
        "Jumps of this node's clock, and times that it has set the cluster's time back.",
    ),
    of(
        Kind::Counter,
        "cluster_duplicate_identity",
        "Times that a second process with a running member's identity was refused.",
    ),
    of(Kind::Counter, "database.DeleteUser.error", "Failed attempts to delete a database user."),
    of(Kind::Counter, "database.NewUser.error", "Failed attempts to create a database user."),
    of(
        Kind::Counter,
        "database.UpdateUser.error",
        "Failed attempts to change a database user's password or expiration.",
    ),
    of(Kind::Counter, "events_delivered", "Events that this node has sent to subscribers."),
    of(Kind::Counter, "events_missed", "Gaps that this node has reported to subscribers."),
    of(
        Kind::Counter,
        "expire.lease_expiration",
        "Leases that were revoked, including their engines' cleanup.",
    ),
    of(Kind::Counter, "expire.lease_expiration.error", "Failed attempts to revoke a lease."),
    of(Kind::Counter, "failover.count", "Times that the cluster's leader changed, as seen here."),
    of(Kind::Counter, "ha.rpc.client.forward.errors", "Requests whose forwarding failed."),
    of(
        Kind::Counter,
        "http.evictions",
        "Idle or stalled connections and bodies that were dropped to make room, by kind.",
    ),
    of(Kind::Counter, "http.requests", "Requests answered, by status."),
    of(Kind::Counter, "quota.lease_count.violation", "Leases refused by a lease-count quota."),
    of(Kind::Counter, "quota.rate_limit.violation", "Requests refused by a rate-limit quota."),
    of(Kind::Counter, "raft.apply", "Entries that this node proposed as leader."),
    of(Kind::Counter, "raft.replication.appendEntries.logs", "Entries that were sent to a member."),
    of(Kind::Counter, "raft.state.candidate", "Times that this node started an election."),
    of(Kind::Counter, "raft.state.follower", "Times that this node became a follower."),
    of(Kind::Counter, "raft.state.leader", "Times that this node became leader."),
    of(
        Kind::Counter,
        "raft.transition.heartbeat_timeout",
        "Times that this node started an election because its leader stopped responding.",
    ),
    of(
        Kind::Counter,
        "raft.transition.leader_lease_timeout",
        "Times that this node was the leader and lost contact with a quorum.",
    ),
    of(
        Kind::Counter,
        "request.conflicts",
        "Request attempts that conflicted with another request.",
    ),
    of(
        Kind::Counter,
        "request.witnessed",
        "Requests that needed no quorum check, because the forwarding standby confirmed this \
         node's leadership.",
    ),
    of(Kind::Counter, "seal.decrypt", "Keys that a configured seal has unwrapped."),
    of(
        Kind::Counter,
        "seal.decrypt.error",
        "Times that a configured seal failed to unwrap its key.",
    ),
    of(Kind::Counter, "seal.encrypt", "Keys that a configured seal has wrapped."),
    of(Kind::Counter, "seal.encrypt.error", "Times that a configured seal failed to wrap a key."),
    of(
        Kind::Counter,
        "secret.lease.creation",
        "Leases created for secrets, by engine, mount and TTL.",
    ),
    of(
        Kind::Counter,
        "snapshot_failures",
        "Manual or automatic snapshots that this node started but did not complete.",
    ),
    of(Kind::Counter, "state_repairs", "Times that this node's damaged state was repaired."),
    of(Kind::Counter, "state_scrubs", "Completed passes of the scrub over this node's state."),
    of(
        Kind::Counter,
        "token.create_root",
        "Root tokens created, not counting a new cluster's initial one.",
    ),
    of(
        Kind::Counter,
        "token.creation",
        "Tokens created, by auth method, mount, namespace, type and TTL.",
    ),
    of(
        Kind::Counter,
        "webhook_attempts_failed",
        "Attempts to deliver an event to a webhook that have failed.",
    ),
    of(
        Kind::Counter,
        "webhook_events_delivered",
        "Events that the receivers of webhooks have accepted.",
    ),
    of(
        Kind::Counter,
        "webhook_events_dropped",
        "Events that webhooks have given up, for lack of room or for their age.",
    ),
    of(Kind::Gauge, "agent.authenticated", "1 if the agent's last login succeeded."),
    of(
        Kind::Gauge,
        "clock_error_seconds",
        "How far this node's clock is ahead of the cluster's time. Negative if it is behind.",
    ),
    of(
        Kind::Gauge,
        "clock_expiry_paused",
        "1 while expiry waits after a forward jump of the cluster's time or a long downtime.",
    ),
    of(Kind::Gauge, "core.in_flight_requests", "Requests in flight on this node's listeners."),
    of(Kind::Gauge, "events_subscriptions", "The subscribers to events on this node."),
    of(
        Kind::Gauge,
        "failover_last_seconds",
        "Duration of the most recent period without a leader.",
    ),
    of(
        Kind::Gauge,
        "snapshot_last_success_timestamp_seconds",
        "Start time of the last snapshot that this node saved, as Unix time.",
    ),
    of(
        Kind::Gauge,
        "snapshot_last_verified_timestamp_seconds",
        "Start time of the last snapshot that this node saved and read back, as Unix time.",
    ),
    of(
        Kind::Gauge,
        "storage_reclaimable_bytes",
        "Disk space that this node could reclaim, by part: the log or the state.",
    ),
    of(Kind::Gauge, "webhook_events_pending", "Events that wait for webhooks, on the active node."),
    of(
        Kind::Gauge,
        "webhooks_failing",
        "Webhooks with waiting events whose last attempt failed, on the active node.",
    ),
    of(
        Kind::Histogram,
        "http.request.duration_seconds",
        "Time from receiving a request's headers to its response.",
    ),
    of(
        Kind::LookedUp,
        "autopilot.failure_tolerance",
        "Number of voters that can fail without losing the quorum. On the leader.",
    ),
    of(Kind::LookedUp, "autopilot.healthy", "1 if all nodes are healthy. On the leader."),
    of(
        Kind::LookedUp,
        "autopilot.node.healthy",
        "1 if the node is in contact, and neither behind nor stalled. On the leader.",
    ),
    of(
        Kind::LookedUp,
        "autosnapshots.interval_seconds",
        "How often a schedule takes a snapshot. On the active node.",
    ),
    of(
        Kind::LookedUp,
        "autosnapshots.last.success.time",
        "Start time of the last snapshot that a schedule saved, as Unix time, or 0 if it has \
         saved none. On the active node.",
    ),
    of(
        Kind::LookedUp,
        "autosnapshots.percent.maxspace.used",
        "How much of `local_max_space` a schedule's snapshots take. On the active node.",
    ),
    of(
        Kind::LookedUp,
        "autosnapshots.total.snapshot.size",
        "Bytes of all snapshots that a schedule keeps. On the active node.",
    ),
    of(
        Kind::LookedUp,
        "barrier.estimated_encryptions",
        "Encryptions that this process has performed with the newest key.",
    ),
    of(Kind::LookedUp, "build_info", "Always 1, with the Strongroom and Vault versions as labels."),
    of(
        Kind::LookedUp,
        "clock_skew_seconds",
        "How far another node's clock is ahead of this one's. Negative if it is behind. On the \
         leader.",
    ),
    of(
        Kind::LookedUp,
        "cluster_cert_not_after_seconds",
        "When this node's cluster certificate expires, as Unix time.",
    ),
    of(Kind::LookedUp, "core.active", "1 if this node is the active node."),
    of(
        Kind::LookedUp,
        "core.locked_users",
        "Users that are locked out after failed logins. Counted periodically, on the active node.",
    ),
    of(
        Kind::LookedUp,
        "core.mount_table.num_entries",
        "Mounts of the root namespace, by type. On the active node.",
    ),
    of(Kind::LookedUp, "core.performance_standby", "Always 0, because no node has this role."),
    of(Kind::LookedUp, "core.unsealed", "1 if this node is unsealed."),
    of(
        Kind::LookedUp,
        "expire.job_manager.queue_length",
        "Leases of a mount that are waiting to be revoked. On the active node.",
    ),
    of(
        Kind::LookedUp,
        "expire.job_manager.total_jobs",
        "Leases that are waiting to be revoked. On the active node.",
    ),
    of(
        Kind::LookedUp,
        "expire.leases.by_expiration",
        "Leases, including tokens, by expiration time. Counted periodically, on the active node.",
    ),
    of(
        Kind::LookedUp,
        "expire.num_irrevocable_leases",
        "Irrevocable leases, whose revocation was abandoned. On the active node.",
    ),
    of(Kind::LookedUp, "expire.num_leases", "Leases, including tokens. On the active node."),
    of(
        Kind::LookedUp,
        "external_effects_paused",
        "1 while a restored copy of another cluster may not act on external systems.",
    ),
    of(
        Kind::LookedUp,
        "identity.entity.alias.count",
        "Entity aliases of the root namespace. On the active node.",
    ),
    of(
        Kind::LookedUp,
        "identity.entity.count",
        "Entities of the root namespace. On the active node.",
    ),
    of(
        Kind::LookedUp,
        "listener_cert_not_after_seconds",
        "When a listener's certificate expires, as Unix time.",
    ),
    of(Kind::LookedUp, "process_cpu_seconds_total", "CPU time of this process, in seconds."),
    of(Kind::LookedUp, "process_open_fds", "Open files and connections."),
    of(Kind::LookedUp, "process_resident_memory_bytes", "Memory in use, mapped files included."),
    of(Kind::LookedUp, "process_start_time_seconds", "When the process started, as Unix time."),
    of(Kind::LookedUp, "process_threads", "Threads of the process."),
    of(Kind::LookedUp, "process_virtual_memory_bytes", "Address space in use."),
    of(Kind::LookedUp, "raft.last_index", "Index of the newest entry in this node's log."),
    of(Kind::LookedUp, "raft.peers", "Members of the cluster."),
    of(Kind::LookedUp, "raft_log_disk_bytes", "Size of this node's log on disk."),
    of(Kind::LookedUp, "raft_log_first_index", "Index of the oldest entry in this node's log."),
    of(
        Kind::LookedUp,
        "raft_log_lost",
        "1 while this node does not vote because it has lost part of its log.",
    ),
    of(
        Kind::LookedUp,
        "raft_storage.follower.applied_index_delta",
        "Entries that a follower is behind. On the leader.",
    ),
    of(
        Kind::LookedUp,
        "raft_storage.follower.last_heartbeat_ms",
        "Time since a follower last responded. On the leader.",
    ),
    of(
        Kind::LookedUp,
        "raft_storage.stats.applied_index",
        "Index of the newest entry that this node has applied.",
    ),
    of(
        Kind::LookedUp,
        "raft_storage.stats.commit_index",
        "Index of the newest committed entry that this node knows of.",
    ),
    of(
        Kind::LookedUp,
        "raft_storage.stats.fsm_pending",
        "Committed entries that this node has yet to apply.",
    ),
    of(
        Kind::LookedUp,
        "raft_storage.stats.snapshot_index",
        "Index of the newest entry in this node's snapshot.",
    ),
    of(Kind::LookedUp, "raft_storage.stats.term", "Raft's term."),
    of(Kind::LookedUp, "removed_from_cluster", "1 if this node was removed from its cluster."),
    of(Kind::LookedUp, "runtime.alloc_bytes", "Private memory of the process."),
    of(Kind::LookedUp, "runtime.sys_bytes", "Memory in use, mapped files included."),
    of(Kind::LookedUp, "seal_unseal_progress", "Unseal key shares submitted to this node so far."),
    of(Kind::LookedUp, "seal_unseal_threshold", "Unseal key shares that are required."),
    of(
        Kind::LookedUp,
        "secret.kv.count",
        "Secrets of a mount. Counted periodically, on the active node.",
    ),
    of(Kind::LookedUp, "stalled", "1 if a part of this node is stalled. Its log says which."),
    of(Kind::LookedUp, "standby_held_requests", "Requests that wait for an active node."),
    of(Kind::LookedUp, "state_damaged", "1 while this node's state is damaged."),
    of(
        Kind::LookedUp,
        "state_disputed",
        "1 while this node's state differs from another's, and no majority says which is right.",
    ),
    of(Kind::LookedUp, "storage_disk_free_bytes", "Free space where this node keeps its data."),
    of(
        Kind::LookedUp,
        "storage_disk_total_bytes",
        "Size of the file system where this node keeps its data.",
    ),
    of(Kind::LookedUp, "token.count", "Service tokens of the root namespace. On the active node."),
    of(
        Kind::LookedUp,
        "token.count.by_auth",
        "Service tokens by auth method. Counted periodically, on the active node.",
    ),
    of(
        Kind::LookedUp,
        "token.count.by_policy",
        "Service tokens by policy. Counted periodically, on the active node.",
    ),
    of(
        Kind::LookedUp,
        "token.count.by_ttl",
        "Service tokens by creation TTL. Counted periodically, on the active node.",
    ),
    of(Kind::Summary, "audit.log_request", "Time to write a request to the audit log."),
    of(Kind::Summary, "audit.log_response", "Time to write a response to the audit log."),
    of(
        Kind::Summary,
        "autosnapshots.rotate.duration",
        "Time to delete the snapshots that a schedule no longer retains.",
    ),
    of(
        Kind::Summary,
        "autosnapshots.save.duration",
        "Time to take and save an automatic snapshot.",
    ),
    of(Kind::Summary, "autosnapshots.snapshot.size", "Size of automatic snapshots, in bytes."),
    of(Kind::Summary, "barrier.delete", "Time to compute the storage key of a record to delete."),
    of(Kind::Summary, "barrier.get", "Time to read and decrypt a record."),
    of(Kind::Summary, "barrier.list", "Time to list and decrypt a directory's names."),
    of(Kind::Summary, "barrier.put", "Time to encrypt a record."),
    of(Kind::Summary, "core.check_token", "Time to authenticate and authorize a request."),
    of(
        Kind::Summary,
        "core.fetch_acl_and_token",
        "Time to look up a request's token and its policies.",
    ),
    of(
        Kind::Summary,
        "core.handle_login_request",
        "Time to handle a login, from token check to commit.",
    ),
    of(
        Kind::Summary,
        "core.handle_request",
        "Time to handle a request, from token check to commit.",
    ),
    of(Kind::Summary, "core.leadership_lost", "How long this node had been active."),
    of(
        Kind::Summary,
        "core.leadership_setup_failed",
        "Duration of a failed attempt to set up a newly active node. The setup is retried.",
    ),
    of(Kind::Summary, "core.post_unseal", "Time to set up a newly active node."),
    of(
        Kind::Summary,
        "core.pre_seal",
        "Time to drop the keys and the cached plaintext when sealing.",
    ),
    of(Kind::Summary, "core.seal", "Time to seal this node, including the leadership transfer."),
    of(Kind::Summary, "core.step_down", "Time to transfer leadership."),
    of(Kind::Summary, "core.unseal", "Time to process an unseal key share."),
    of(Kind::Summary, "database.DeleteUser", "Time to delete a database user."),
    of(Kind::Summary, "database.NewUser", "Time to create a database user."),
    of(
        Kind::Summary,
        "database.UpdateUser",
        "Time to change a database user's password or expiration.",
    ),
    of(Kind::Summary, "expire.fetch-lease-times", "Time to look up a lease for a client."),
    of(
        Kind::Summary,
        "expire.lease_expiration.time_in_queue",
        "Time from a lease's expiration until its engine is asked to revoke it.",
    ),
    of(Kind::Summary, "expire.register", "Time to register a lease."),
    of(Kind::Summary, "expire.register-auth", "Time to register a login's token as a lease."),
    of(Kind::Summary, "expire.renew", "Time to renew a lease, including its engine's work."),
    of(Kind::Summary, "expire.renew-token", "Time to renew a login's token."),
    of(Kind::Summary, "expire.revoke", "Time to revoke a lease, including its engine's work."),
    of(Kind::Summary, "expire.revoke-by-token", "Time to revoke the leases of a revoked token."),
    of(
        Kind::Summary,
        "expire.revoke-prefix",
        "Time to revoke all leases under a prefix synchronously.",
    ),
    of(Kind::Summary, "ha.rpc.client.forward", "Time from forwarding a request to its response."),
    of(Kind::Summary, "policy.delete_policy", "Time to delete a policy."),
    of(Kind::Summary, "policy.get_policy", "Time to read a policy for a client."),
    of(Kind::Summary, "policy.list_policies", "Time to list policies."),
    of(Kind::Summary, "policy.set_policy", "Time to write a policy."),
    of(
        Kind::Summary,
        "raft-storage.entry_size",
        "Size of the entries that this node has applied, in bytes.",
    ),
    of(Kind::Summary, "raft-storage.get", "Time to read an encrypted record from storage."),
    of(Kind::Summary, "raft-storage.list", "Time to read the records of a directory from storage."),
    of(
        Kind::Summary,
        "raft-storage.transaction",
        "Time to write and apply an entry, including the wait for admission.",
    ),
    of(
        Kind::Summary,
        "raft.commitTime",
        "Time from proposing an entry until this node has applied it.",
    ),
    of(Kind::Summary, "raft.fsm.apply", "Time to apply an entry."),
    of(
        Kind::Summary,
        "raft.fsm.restore",
        "Time to replace the state with a snapshot from the leader.",
    ),
    of(
        Kind::Summary,
        "raft.fsm.snapshot",
        "Time to write a checkpoint of the state, after which the log can be purged.",
    ),
    of(Kind::Summary, "raft.fsm.store_config", "Time to apply a membership change."),
    of(Kind::Summary, "raft.leader.dispatchLog", "Time to write entries to the leader's own disk."),
    of(
        Kind::Summary,
        "raft.leader.lastContact",
        "Time since the followers last responded to the leader.",
    ),
    of(
        Kind::Summary,
        "raft.replication.appendEntries.rpc",
        "Round-trip time of sending entries to a member.",
    ),
    of(Kind::Summary, "raft.replication.heartbeat", "Round-trip time of a heartbeat to a member."),
    of(Kind::Summary, "raft.rpc.appendEntries", "Time to handle a leader's AppendEntries request."),
    of(
        Kind::Summary,
        "raft.rpc.appendEntries.storeLogs",
        "Time to write a leader's entries to this node's disk.",
    ),
    of(
        Kind::Summary,
        "raft.rpc.installSnapshot",
        "Time to receive and install a leader's snapshot.",
    ),
    of(Kind::Summary, "raft.rpc.processHeartbeat", "Time to handle a leader's heartbeat."),
    of(Kind::Summary, "raft.rpc.requestVote", "Time to handle a candidate's vote request."),
    of(Kind::Summary, "seal.decrypt.time", "Time for a configured seal to unwrap a key."),
    of(Kind::Summary, "seal.encrypt.time", "Time for a configured seal to wrap a key."),
    of(Kind::Summary, "token.create", "Time to create a token of any type."),
    of(Kind::Summary, "token.createAccessor", "Time to create a token's accessor."),
    of(Kind::Summary, "token.lookup", "Time to look up and validate a token."),
    of(
        Kind::Summary,
        "token.revoke",
        "Time to revoke one token, or one batch of its children and leases.",
    ),
    of(Kind::Summary, "token.revoke-tree", "Time to revoke a token and all its children."),
    of(Kind::Summary, "token.store", "Time to store a token."),
];
