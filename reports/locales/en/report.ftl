### The texts of an interactive report.

cluster-agrees =
    { $mode ->
        [kraft] All brokers agree with the metadata log.
       *[zookeeper] All brokers agree with the state in ZooKeeper.
    }
cluster-committed = committed
cluster-dead-but-registered =
    { $mode ->
        [kraft] { $broker } is dead, but has not been fenced yet.
       *[zookeeper] { $broker } is dead, but its ZooKeeper session has not expired yet.
    }
cluster-dead-leader =
    { $mode ->
        [kraft] The metadata log lists { $broker } as the leader of { $partition }, but it is dead.
       *[zookeeper] ZooKeeper lists { $broker } as the leader of { $partition }, but it is dead.
    }
cluster-leader-without-quorum =
    { $mode ->
        [kraft] Controllers: a leader without a quorum, { $up } of { $voters } voters up
       *[zookeeper] ZooKeeper: a leader without a quorum, { $up } of { $voters } up
    }
cluster-more-differences = and { $count } more differences
cluster-new-leader =
    { $mode ->
        [kraft] Controllers: a new leader is waiting for its followers, { $up } of { $voters } voters up
       *[zookeeper] ZooKeeper: a new leader is waiting for its followers, { $up } of { $voters } up
    }
cluster-no-leader =
    { $mode ->
        [kraft] Controllers: no leader, { $up } of { $voters } voters up
       *[zookeeper] ZooKeeper: no leader, { $up } of { $voters } up
    }
cluster-partition = Partition
cluster-quorum =
    { $mode ->
        [kraft] Controllers: quorum, { $up } of { $voters } voters up
       *[zookeeper] ZooKeeper: quorum, { $up } of { $voters } up
    }
cluster-running-but-unregistered =
    { $mode ->
        [kraft] { $broker } is running, but is fenced.
       *[zookeeper] { $broker } is running, but has no ZooKeeper session.
    }
cluster-separate-ensembles = ZooKeeper: separate ensembles
cluster-several-leaders =
    { $mode ->
        [kraft] Controllers: { $count } leaders at once
       *[zookeeper] ZooKeeper: { $count } leaders at once
    }
cluster-stale-controller =
    { $mode ->
        [kraft] { $broker } acts as the controller (epoch { $epoch }), but the active one is { $actual }.
       *[zookeeper] { $broker } acts as the controller (epoch { $epoch }), but ZooKeeper lists { $actual }.
    }
cluster-stale-leader =
    { $mode ->
        [kraft] { $broker } acts as the leader of { $partition } (epoch { $epoch }), but the metadata log lists { $actual } (epoch { $actualEpoch }).
       *[zookeeper] { $broker } acts as the leader of { $partition } (epoch { $epoch }), but ZooKeeper lists { $actual } (epoch { $actualEpoch }).
    }
cluster-title = The cluster at { $time }
events-all = all { $count }
events-causes = Causes
events-client = client
events-failed = failed
events-no-causes = No cause was recorded.
events-search-events = Search events
events-step = step
events-title = Events
events-why-label = Why: { $node } { $event }
legend-available = available
legend-expected = expected outage
legend-outage = outage
legend-partition = colour: leader; height: ISR size; dotted line: min.insync.replicas
legend-session =
    { $mode ->
        [kraft] unfenced: the controller considers the broker alive
       *[zookeeper] session: ZooKeeper considers the broker alive
    }
logs-acknowledged = acknowledged, not known to be committed
logs-committed = committed, in this node's view
logs-about-down = A node that is down or starting shows its last known log.
logs-about-transactions = “Committed” means replicated, even in an aborted transaction.
logs-different = logs differ
logs-index = index
logs-lost = lost
logs-lost-count = { $count } lost
logs-metadata = Metadata log
logs-offset = offset
logs-removed = removed
logs-stale-leader = stale leader
logs-sampled = The logs were last sampled at { $time }.
logs-title = Replicas at { $time }
logs-uncommitted = not known to be committed
logs-zookeeper = ZooKeeper transaction log
picture-entries-lost = Committed entries lost: { $count }
picture-faster = { $factor }× faster
majorities-commit = first to store { $leader }'s last commit
majorities-disjoint = no server in both
majorities-election = elected { $leader }
majorities-in-both = { $servers } are in both
majorities-not-voter = not a voter
majorities-one-in-both = { $servers } is in both
majorities-title = Who decided, oldest first
picture-logs = Logs: { $name }
picture-real-time = real time
picture-records-lost = Acknowledged records lost: { $count }
picture-injected-bug = Injected bug: { $names }
picture-save-picture = Save the picture
picture-slow-motion = slow motion
state-ended = finished
state-leading = leader
state-looking = looking
state-running = running
state-serving = serving
state-standalone = standalone
state-starting = starting
state-stopping = stopping
state-synchronizing = syncing
timeline-all-lanes = all { $count } lanes
timeline-compare = Compare with a mitigation
timeline-legend = Legend
timeline-mitigated = Mitigated
timeline-first-difference = first difference
timeline-outage = outage
metrics-no-partitions = No metric matches. This run has too many partitions to record metrics for each.
metrics-none = No metric matches.
metrics-steady = Metrics that do not change: { $count }
sequence-arrival = { $to } receives “{ $label }” from { $from }.
sequence-elections = Elections
sequence-everything = Everything
sequence-go-there = Go there
sequence-key = Time runs downwards, not to scale. ✕ marks a lost message, and ‖ one that waits.
sequence-none = No messages so far.
sequence-not-recorded = Messages were recorded only from { $from } to { $until }.
sequence-sampled = Routine messages are sampled: at most one of each type per link in { $time }.
sequence-title = Message sequence diagram
sequence-writes = Writes
requests-dropped = { $count } requests are omitted. rehearsal explain --show requests lists all of them.
requests-no-response = none
requests-only-errors = only errors
requests-repeats = and { $count } similar until { $time }
requests-request = Request
requests-response = Response
requests-search = Search requests
tab-logs = Logs
tab-metrics = Metrics
tab-replicas = Replicas
tab-requests = Requests
tab-sequence = Sequence
tab-summary = Summary
window-panels = Panels
window-violation = Violation at { $time }
window-watch = Watch it happen
