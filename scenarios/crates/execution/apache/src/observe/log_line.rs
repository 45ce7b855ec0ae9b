//! The log format of the Java processes, and the loggers that are more verbose than INFO.

/// Logger names or package prefixes, with the level that the observers need.
pub const LOG_LEVELS: &[(&str, &str)] = &[
    // High watermarks.
    ("kafka.log.Log", "trace"),
    ("kafka.log.UnifiedLog", "trace"),
    ("org.apache.kafka.storage.internals.log.UnifiedLog", "trace"),
    // ISR expansions and fetch offsets.
    ("kafka.cluster.Partition", "debug"),
    // Replication throttles.
    ("kafka.server.ReplicationQuotaManager", "trace"),
    ("org.apache.kafka.server.quota.ReplicationQuotaManager", "trace"),
    // The transactions that a ZooKeeper server applies, and the ephemeral znodes that it deletes.
    ("org.apache.zookeeper.server.FinalRequestProcessor", "debug"),
    ("org.apache.zookeeper.server.DataTree", "debug"),
    // The start of a session.
    ("org.apache.zookeeper.server.SessionTrackerImpl", "trace"),
    // When a transaction state takes effect.
    ("kafka.coordinator.transaction.TransactionStateManager", "debug"),
    // The high watermark of the metadata log.
    ("org.apache.kafka.raft.KafkaRaftClient", "debug"),
];

/// The first line of a log entry: `[THREAD] LEVEL LOGGER - MESSAGE`.
#[derive(Debug, PartialEq, Eq)]
pub struct LogLine<'a> {
    pub thread: &'a str,
    /// `TRACE`, `DEBUG`, `INFO`, `WARN` or `ERROR`.
    pub level: &'a str,
    /// The logger's full name, such as `kafka.cluster.Partition`.
    pub logger: &'a str,
    pub message: &'a str,
}

impl<'a> LogLine<'a> {
    /// Returns `None` for other output, such as the lines of a stack trace.
    pub fn parse(line: &'a str) -> Option<Self> {
        let line = line.strip_prefix('[')?;
        // A thread's name may contain brackets and spaces.
        line.match_indices("] ").find_map(|(end, _)| {
            let (level, rest) = line[end + 2..].split_once(' ')?;
            let (logger, message) = rest.split_once(" - ")?;
            let is_level = ["TRACE", "DEBUG", "INFO", "WARN", "ERROR"].contains(&level);
            is_level.then_some(Self { thread: &line[..end], level, logger, message })
        })
    }

    /// Parses the word that follows the first occurrence of `label` in the message.
    pub fn value_after<T: std::str::FromStr>(&self, label: &str) -> Option<T> {
        super::text::value_after(self.message, label)
    }

    /// The text between the first occurrence of `start` in the message and the next `end`.
    pub fn between(&self, start: &str, end: &str) -> Option<&'a str> {
        Some(self.message.split_once(start)?.1.split_once(end)?.0)
    }
}

/// Finds the line that most likely explains why a process exited: the last exception or error, or
/// else the last line.
#[derive(Default)]
pub struct LastError {
    line: String,
    is_error: bool,
}

impl LastError {
    pub fn add(&mut self, line: &str) {
        let is_error =
            !line.starts_with('\t') && (line.contains("Exception: ") || line.contains(" ERROR "));
        if is_error || !self.is_error {
            self.is_error = is_error;
            line.clone_into(&mut self.line);
        }
    }
}

impl std::fmt::Display for LastError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let message = LogLine::parse(&self.line).map_or(&self.line[..], |line| line.message);
        write!(f, "{:.300}", if message.is_empty() { "no log output" } else { message })
    }
}
