//! The glossary in the HTML report, for readers who do not know Kafka.

/// The terms needed to understand the summary.
const BASIC: [(&str, &str); 5] = [
    ("broker", "a Kafka server. Producers write records to brokers, and consumers read them."),
    (
        "partition",
        "one shard of a topic, which is a named stream of records (orders-0 is the first \
         partition of orders). Several brokers hold replicas of it, and the leader replica \
         serves clients.",
    ),
    (
        "ZooKeeper",
        "a separate service that stores cluster metadata, such as the live brokers and the \
         partition leaders.",
    ),
    ("quorum", "a majority of the ZooKeeper servers. Without a quorum, metadata cannot change."),
    (
        "session",
        "a broker's lease in ZooKeeper. The broker is considered alive until it sends no \
         heartbeat for the session timeout.",
    ),
];

const FURTHER: [(&str, &str); 9] = [
    ("acknowledged", "the broker confirmed to the producer that the record was written."),
    ("in-sync replicas (ISR)", "the replicas of a partition that are caught up with its leader."),
    ("committed", "replicated to all in-sync replicas. Consumers can only read committed records."),
    ("offset", "the position of a record in its partition."),
    ("controller", "the broker that elects partition leaders."),
    (
        "leader",
        "the replica that handles the writes to a partition. The ZooKeeper ensemble also elects \
         its own leader.",
    ),
    (
        "epoch",
        "a counter that increases with each new leader, so that requests from stale leaders can \
         be rejected.",
    ),
    ("0x…", "a ZooKeeper transaction id (zxid) or session id."),
    ("seed", "the number that determines every random choice in the simulation."),
];

/// The entries that differ in KRaft mode, each keyed by the term that it replaces.
const ON_KRAFT: [(&str, (&str, &str)); 6] = [
    (
        "ZooKeeper",
        (
            "controllers",
            "the servers that store cluster metadata, such as the live brokers and the partition \
             leaders.",
        ),
    ),
    (
        "quorum",
        (
            "quorum",
            "a majority of the voting controllers. Without a quorum, metadata cannot change.",
        ),
    ),
    (
        "session",
        (
            "fenced",
            "the state of a broker that sent no heartbeat for the session timeout. A fenced \
             broker cannot lead partitions.",
        ),
    ),
    ("controller", ("active controller", "the controller that elects partition leaders.")),
    (
        "leader",
        (
            "leader",
            "the replica that handles the writes to a partition. The leader of the controller \
             quorum is the active controller.",
        ),
    ),
    (
        "0x…",
        (
            "metadata log",
            "the log of metadata changes that the controllers write and every broker fetches.",
        ),
    ),
];

fn for_mode(entry: (&'static str, &'static str), is_kraft: bool) -> (&'static str, &'static str) {
    if !is_kraft {
        return entry;
    }
    let (term, _) = entry;
    ON_KRAFT.iter().find(|(replaced, _)| *replaced == term).map_or(entry, |(_, new)| *new)
}

/// Formats the basic terms that occur in `text` as a margin note.
pub fn margin_note(text: &str, is_kraft: bool) -> String {
    let basic = BASIC.map(|entry| for_mode(entry, is_kraft));
    let used = basic.iter().filter(|(term, _)| text.contains(term));
    let used: String = used.map(|(term, definition)| entry(term, definition)).collect();
    let more = if used.is_empty() { "" } else { "<p><a href=\"#words\">Full glossary</a></p>" };
    format!("<aside>{used}{more}</aside>")
}

pub fn all(is_kraft: bool) -> String {
    let entries = BASIC.into_iter().chain(FURTHER).map(|term| for_mode(term, is_kraft));
    let entries = entries.map(|(term, definition)| entry(term, definition));
    format!("<div>{}</div>", entries.collect::<String>())
}

fn entry(term: &str, definition: &str) -> String {
    format!("<p><b>{term}</b>: {definition}</p>")
}
