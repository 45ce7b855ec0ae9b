//! The words of a report, for readers who do not know Kafka.

/// Those that the findings cannot do without.
const BASIC: [(&str, &str); 5] = [
    ("broker", "a server of Kafka. Clients write records to it (produce) and read them (consume)."),
    (
        "partition",
        "a part of a topic, a named stream of records (the first part of orders is orders-0). \
         Several brokers have a copy, and one of them, its leader, serves the clients.",
    ),
    ("ZooKeeper", "separate servers that record which brokers are alive, and which one leads."),
    ("quorum", "more than half of the ZooKeeper servers. Fewer can decide nothing."),
    ("session", "a broker counts as alive until ZooKeeper has not heard from it for a while."),
];

const FURTHER: [(&str, &str); 9] = [
    ("acknowledged", "the client was told that its record is stored."),
    ("in-sync replicas (ISR)", "the copies of a partition that keep up with its leader."),
    ("committed", "on all in-sync replicas. Only such records can be read."),
    ("offset", "the number of a record in its partition."),
    ("controller", "the broker that appoints the leaders of partitions."),
    ("leader", "each partition has one. The ZooKeeper servers also elect one of their own."),
    ("epoch", "a number that grows with each new leader, so that old ones can be ignored."),
    ("0x…", "the number of a change in ZooKeeper (zxid), or of a session."),
    ("seed", "the number that decides everything that the simulation leaves to chance."),
];

/// The entries that are different on KRaft, each after the word that it replaces.
const ON_KRAFT: [(&str, (&str, &str)); 6] = [
    (
        "ZooKeeper",
        ("controllers", "servers that record which brokers are alive, and which one leads."),
    ),
    ("quorum", ("quorum", "more than half of the voting controllers. Fewer can decide nothing.")),
    ("session", ("fenced", "a broker that has been silent for a whole session. It may not lead.")),
    ("controller", ("active controller", "the one that appoints the leaders of partitions.")),
    ("leader", ("leader", "each partition has one. That of the controllers is the active one.")),
    ("0x…", ("metadata log", "the decisions of the controllers. Every broker reads them.")),
];

fn on_platform(
    entry: (&'static str, &'static str),
    is_kraft: bool,
) -> (&'static str, &'static str) {
    ON_KRAFT.iter().find(|(word, _)| is_kraft && *word == entry.0).map_or(entry, |(_, new)| *new)
}

/// The basic words that a text uses, as a note in the margin.
pub fn beside(text: &str, is_kraft: bool) -> String {
    let basic = BASIC.map(|entry| on_platform(entry, is_kraft));
    let used = basic.iter().filter(|(word, _)| text.contains(word));
    let used: String = used.map(|(word, meaning)| entry(word, meaning)).collect();
    let more = if used.is_empty() { "" } else { "<p><a href=\"#words\">More words</a></p>" };
    format!("<aside>{used}{more}</aside>")
}

pub fn all(is_kraft: bool) -> String {
    let entries = BASIC.into_iter().chain(FURTHER).map(|one| on_platform(one, is_kraft));
    let entries = entries.map(|(word, meaning)| entry(word, meaning));
    format!("<div>{}</div>", entries.collect::<String>())
}

fn entry(word: &str, meaning: &str) -> String {
    format!("<p><b>{word}</b>: {meaning}</p>")
}
