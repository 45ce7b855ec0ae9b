//! The `[chaos]` table: which random faults `--chaos` may inject.
//!
//! | key | what it says |
//! |---|---|
//! | `faults` | the kinds of faults, named like the verbs of steps; by default all that a cluster must survive |
//! | `nodes` | a selector of the nodes that are hit: by default all servers and brokers |
//! | `at-once` | how many nodes are broken at the same time, at most |
//! | `lasts` | how long faults are injected: 30 s by default |
//!
//! The seed decides which of these kinds are used at all, how often, and when.

use machine::Duration;

use crate::selector::{self, Selector};
use crate::table_reader::{TableReader, text};

/// The `[chaos]` table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChaosSection {
    pub faults: Vec<ChaosFault>,
    /// `None` for all servers and brokers.
    pub nodes: Option<Selector>,
    pub at_once: Option<u64>,
    pub lasts: Duration,
}

impl Default for ChaosSection {
    fn default() -> Self {
        let faults = ChaosFault::ALL.into_iter().map(|(_, fault)| fault);
        let faults = faults.filter(|fault| !fault.destroys_data()).collect();
        Self { faults, nodes: None, at_once: None, lasts: Duration::from_secs(30) }
    }
}

/// A kind of random fault. Most are verbs of steps.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ChaosFault {
    Kill,
    Stop,
    PowerLoss,
    Pause,
    Isolate,
    Cut,
    /// A cut of one direction only.
    OneWayCut,
    Loss,
    Latency,
    SlowFsync,
    StallDisk,
    FullDisk,
    FailDisk,
    ClockJump,
    ClockDrift,
    /// Separates a broker from ZooKeeper or the controllers for longer than its session timeout.
    ExpireSession,
    ElectLeaders,
    AlterConfig,
    /// Creates a topic, and deletes it later.
    CreateTopic,
    AddPartitions,
    /// Moves a partition to other brokers, and may cancel that.
    ReassignPartitions,
    /// Kills or pauses a member of a group or a transactional producer.
    ClientFailure,
    Wipe,
    LyingFsync,
    BitRot,
    CorruptPacket,
    /// Adds and removes voters, if the KRaft quorum is dynamic.
    ChangeVoters,
    ServiceTime,
    /// Stops a member of a group for a while, or adds one.
    ChangeMembers,
    /// Lists and describes topics and the quorum.
    Describe,
    /// Holds up the requests of a node until after it has been restarted, or has given them up.
    DelayRequests,
    /// Gives one broker an empty disk. Kafka tolerates that while other replicas are in sync.
    ReplaceDisk,
    /// Stops the members of a group, deletes it, and starts them again.
    DeleteGroup,
    /// Deletes the last topic of the scenario while it has clients, and creates it again.
    DeleteTopic,
    UncleanElection,
    LoseRenames,
    ForceStandalone,
    SlowDisk,
    /// Drops, delays or rejects requests of a client, or kills it at a request or response.
    FailRequests,
    /// A rolling restart while the other faults happen, perhaps with new addresses or settings.
    Roll,
    /// Unregisters a KRaft broker that is permanently lost.
    UnregisterBroker,
}

impl ChaosFault {
    /// All kinds with their keywords.
    pub const ALL: [(&str, Self); 41] = [
        ("kill", Self::Kill),
        ("stop", Self::Stop),
        ("power-loss", Self::PowerLoss),
        ("pause", Self::Pause),
        ("isolate", Self::Isolate),
        ("cut", Self::Cut),
        ("one-way-cut", Self::OneWayCut),
        ("loss", Self::Loss),
        ("latency", Self::Latency),
        ("slow-fsync", Self::SlowFsync),
        ("stall-disk", Self::StallDisk),
        ("full-disk", Self::FullDisk),
        ("fail-disk", Self::FailDisk),
        ("clock-jump", Self::ClockJump),
        ("clock-drift", Self::ClockDrift),
        ("expire-session", Self::ExpireSession),
        ("elect-leaders", Self::ElectLeaders),
        ("alter-config", Self::AlterConfig),
        ("create-topic", Self::CreateTopic),
        ("add-partitions", Self::AddPartitions),
        ("reassign-partitions", Self::ReassignPartitions),
        ("client-failure", Self::ClientFailure),
        ("wipe", Self::Wipe),
        ("lying-fsync", Self::LyingFsync),
        ("bit-rot", Self::BitRot),
        ("corrupt-packet", Self::CorruptPacket),
        ("change-voters", Self::ChangeVoters),
        ("service-time", Self::ServiceTime),
        ("change-members", Self::ChangeMembers),
        ("describe", Self::Describe),
        ("delay-requests", Self::DelayRequests),
        ("replace-disk", Self::ReplaceDisk),
        ("delete-group", Self::DeleteGroup),
        ("delete-topic", Self::DeleteTopic),
        ("unclean-election", Self::UncleanElection),
        ("lose-renames", Self::LoseRenames),
        ("force-standalone", Self::ForceStandalone),
        ("slow-disk", Self::SlowDisk),
        ("fail-requests", Self::FailRequests),
        ("roll", Self::Roll),
        ("unregister-broker", Self::UnregisterBroker),
    ];

    pub fn keyword(self) -> &'static str {
        Self::ALL.into_iter().find(|(_, fault)| *fault == self).expect("all are listed").0
    }

    /// Whether acknowledged data may be lost by it. Such faults are only injected into a scenario
    /// that names them.
    pub fn destroys_data(self) -> bool {
        self.damages_disks()
            || matches!(
                self,
                Self::DeleteGroup
                    | Self::DeleteTopic
                    | Self::UncleanElection
                    | Self::ForceStandalone
            )
    }

    /// Whether any number of nodes may lose or corrupt what they have synced.
    pub fn damages_disks(self) -> bool {
        matches!(
            self,
            Self::Wipe | Self::LyingFsync | Self::BitRot | Self::CorruptPacket | Self::LoseRenames
        )
    }
}

/// Reads the `[chaos]` table.
pub(crate) fn read(fields: &mut TableReader<'_>) -> Option<ChaosSection> {
    let default = ChaosSection::default();
    let cx = fields.cx;
    let keywords = || ChaosFault::ALL.into_iter().map(|(keyword, _)| keyword);
    let schema = || serde_json::json!({ "enum": keywords().collect::<Vec<_>>() });
    let read_fault = |value| {
        let word = text(value, "each of `faults`", cx)?;
        let found = ChaosFault::ALL.into_iter().find(|(keyword, _)| *keyword == word.value);
        if found.is_none() {
            let message = format!("`{}` is not a kind of random fault", word.value);
            cx.error("E0106", &word.span, message).suggest(&word, keywords());
        }
        found.map(|(_, fault)| fault)
    };
    let about = "The kinds of random faults; by default all that a cluster must survive";
    let faults = fields.list("faults", about, schema, read_fault);
    let faults = faults.into_iter().collect::<Option<Vec<_>>>()?;
    let nodes = selector::read(fields, "nodes", "Who is hit: all servers and brokers by default");
    let about = "How many nodes are broken at the same time, at most";
    let at_once = fields.number("at-once", about, 1..=99);
    let lasts = fields.duration("lasts", "How long faults are injected: 30s by default");
    Some(ChaosSection {
        faults: if faults.is_empty() { default.faults } else { faults },
        nodes,
        at_once,
        lasts: lasts.map_or(default.lasts, |lasts| lasts.value),
    })
}
