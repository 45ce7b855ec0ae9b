//! Words that users write instead of a keyword: the terms of Kafka and of other tools. They are
//! rejected with an error that suggests the keyword.

/// Each keyword with its synonyms. A synonym may belong to several keywords: the suggestion is the
/// first that is valid where the word was written.
const SYNONYMS: &[(&str, &[&str])] = &[
    // Tables and top-level keys.
    ("description", &["summary", "title", "comment"]),
    ("duration", &["length", "run-time", "time"]),
    ("clients", &["client", "producers", "consumers", "producer", "consumer", "workload"]),
    ("timeline", &["steps", "faults", "events", "failures"]),
    ("steps", &["faults", "events", "actions"]),
    ("expect", &["expectations", "assert", "assertions", "checks", "invariants"]),
    // The cluster and its topics.
    ("zookeeper", &["zookeepers", "zk", "zookeeper-nodes"]),
    ("controllers", &["kraft", "mode", "kraft-controllers"]),
    ("kafka-version", &["version", "kafka"]),
    ("kafka-config", &["config", "broker-config", "server-properties", "properties"]),
    ("partitions", &["num-partitions", "partition-count"]),
    ("replication-factor", &["rf", "replication"]),
    ("min-insync-replicas", &["min-isr"]),
    // Clients.
    ("id", &["name", "client-id", "label"]),
    ("produce", &["producer", "send"]),
    ("consume", &["consumer", "subscribe"]),
    ("config", &["properties", "configs", "settings"]),
    ("group-id", &["group", "consumer-group"]),
    ("group", &["group-id"]),
    ("members", &["instances", "count", "consumers"]),
    ("bytes", &["size", "record-size", "message-size"]),
    ("instances", &["replicas"]),
    ("idempotent", &["idempotence", "enable-idempotence"]),
    ("in-flight", &["max-in-flight", "max-in-flight-requests-per-connection"]),
    ("from", &["auto-offset-reset"]),
    ("commit-interval", &["auto-commit-interval"]),
    ("instance-id", &["group-instance-id"]),
    ("protocol", &["group-protocol"]),
    ("rack", &["client-rack"]),
    ("bootstrap", &["bootstrap-servers", "bootstrap-server"]),
    ("earliest", &["beginning", "smallest", "start"]),
    ("latest", &["end", "largest"]),
    // The keys of steps.
    ("do", &["action", "fault", "type"]),
    ("nodes", &["node", "target", "targets", "broker", "brokers"]),
    ("for", &["duration", "lasts"]),
    // Actions.
    ("kill", &["crash", "fail", "sigkill", "kill-broker"]),
    ("stop", &["shutdown", "shut-down", "controlled-shutdown", "terminate", "sigterm"]),
    ("start", &["recover", "revive", "boot"]),
    ("restart", &["bounce", "reboot"]),
    ("roll", &["rolling-restart", "rolling-upgrade", "upgrade"]),
    ("pause", &["freeze", "suspend", "hang", "gc-pause", "sigstop"]),
    ("resume", &["unpause", "unfreeze", "sigcont"]),
    ("power-loss", &["power-off", "power-failure"]),
    ("wipe", &["disk-loss", "lose-disk", "wipe-disk"]),
    ("partition", &["network-partition", "split", "block"]),
    ("isolate", &["disconnect"]),
    ("reconnect", &["unisolate"]),
    ("heal", &["heal-partition", "restore-network"]),
    ("latency", &["delay", "slow-network"]),
    ("packet-loss", &["drop-packets"]),
    ("full-disk", &["disk-full", "fill-disk"]),
    ("clock-jump", &["clock-skew"]),
    ("reassign-partitions", &["reassign", "reassignment"]),
    ("elect-leaders", &["preferred-leader-election", "leader-election"]),
    ("return-error", &["inject-error"]),
    // Expectations and loss rules.
    ("outage", &["outages", "downtime", "unavailable"]),
    ("finally", &["at-end", "final"]),
    ("deletion", &["retention"]),
];

/// The keyword among `valid` that `word` stands for. Case and a suffix `.ms` are ignored, and `_`
/// and `.` count as `-`, so that Kafka property names map to their keywords.
pub(crate) fn keyword_for<'k>(word: &str, valid: &[&'k str]) -> Option<&'k str> {
    let normalised = word.to_lowercase().replace(['_', '.'], "-");
    let normalised = normalised.strip_suffix("-ms").unwrap_or(&normalised);
    let synonyms = SYNONYMS.iter().filter(|(_, synonyms)| synonyms.contains(&normalised));
    std::iter::once(normalised)
        .chain(synonyms.map(|(keyword, _)| *keyword))
        .filter(|keyword| *keyword != word)
        .find_map(|keyword| valid.iter().copied().find(|name| *name == keyword))
}
