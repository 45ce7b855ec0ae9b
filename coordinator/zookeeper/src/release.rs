//! The simulated ZooKeeper releases, described as data. Code looks up a property of its
//! [`ZooKeeperRelease`], and never tests which release it is. Releases are therefore not ordered.

use std::fmt;

use crate::mechanism::Mechanisms;

/// One row of the [`table`].
#[derive(Clone, Copy)]
pub struct ZooKeeperRelease {
    name: &'static str,
    /// The first version that this row covers in each release branch.
    first_versions: &'static [[u32; 3]],
    /// The version reported by `srvr` and `stat`. Clients use it to decide which requests to send.
    pub reported_version: &'static str,
    mechanisms: fn() -> Mechanisms,
    /// The `zoo.cfg` syntax of this release.
    pub syntax: ZooCfgSyntax,
    pub four_letter_words: FourLetterWords,
    /// Whether a server sends its own address when it connects to another server's election port.
    pub sends_election_address: bool,
    /// Whether a server follows a leader of its own round as soon as the leader's vote completes a
    /// quorum. Before 3.6, `FastLeaderElection.checkLeader` does not see that vote's state until a
    /// later notification arrives (ZOOKEEPER-3537).
    pub checks_leader_in_round: bool,
    /// Whether a leader sends TRUNC to a follower although its own next transaction belongs to
    /// another epoch. Since 3.5, it sends SNAP (`LearnerHandler.queueCommittedProposals`).
    pub truncates_across_epochs: bool,
    /// Features that are not modelled. Reports list them, because the verdict does not cover them.
    pub not_modelled: &'static [&'static str],
}

/// The syntax of `zoo.cfg`. It changed in 3.5. A file of either syntax may be used with the
/// mechanisms of any version.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum ZooCfgSyntax {
    /// Up to 3.4: `clientPort` is required, `server.N` ends with the election port.
    #[default]
    V3_4,
    /// 3.5 and later: the client port may follow a semicolon in `server.N`. Without a client port
    /// the server starts and serves no clients.
    V3_5,
}

/// Which four-letter words a server accepts, in addition to `srvr` and `isro`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FourLetterWords {
    /// Up to 3.4.9: there is no `4lw.commands.whitelist`.
    All,
    /// 3.4.10 (ZOOKEEPER-2693): the whitelisted commands or, if there is no whitelist, all except
    /// `wchc` and `wchp`.
    ListedOrMost,
    /// Since 3.5.3: only the whitelisted commands.
    Listed,
}

/// The release table. Each row lists the changes from the previous row.
pub mod table {
    use super::{FourLetterWords, ZooCfgSyntax, ZooKeeperRelease};
    use crate::mechanism::*;

    pub(super) const ROWS: &[&ZooKeeperRelease] = &[V3_4_6, V3_4_14, V3_6_3];

    /// Released in 2014; used by the wurstmeister image.
    pub const V3_4_6: &ZooKeeperRelease = &ZooKeeperRelease {
        name: "3.4.6",
        first_versions: &[[0, 0, 0], [3, 5, 0]],
        reported_version: "3.4.6",
        mechanisms: || Mechanisms {
            synchronisation: Synchronisation::SnapAlways,
            session_clock: SessionClock::Wall,
            truncation: Truncation::KeepsNewerSnapshots,
            epoch_file: EpochFile::Rename,
            database: DatabaseRetention::Reloaded,
            disk_failure: DiskFailure::Exits,
            empty_log: EmptyLog::Refused,
            missing_snapshot: MissingSnapshot::StartsEmpty,
            outdated_epoch: OutdatedEpoch::Corrected,
            leader_connection: LeaderConnection::FiveAttempts,
            ..Mechanisms::default()
        },
        syntax: ZooCfgSyntax::V3_4,
        four_letter_words: FourLetterWords::All,
        sends_election_address: false,
        checks_leader_in_round: false,
        truncates_across_epochs: true,
        not_modelled: &[
            "a pending write blocks all later requests on the same server (CommitProcessor \
             before 3.5)",
            "NEWLEADER queued before the snapshot stream (ZOOKEEPER-3104)",
        ],
    };

    /// Released in 2019; used by Confluent Platform 5.3.
    pub const V3_4_14: &ZooKeeperRelease = &ZooKeeperRelease {
        name: "3.4.14",
        first_versions: &[[3, 4, 10], [3, 5, 3], [3, 6, 0]],
        reported_version: "3.4.14",
        mechanisms: || Mechanisms {
            synchronisation: Synchronisation::DiffNolog, // ZOOKEEPER-2678
            session_clock: SessionClock::Monotonic,      // ZOOKEEPER-1366
            database: DatabaseRetention::RetainedAndFastForwarded, // ZOOKEEPER-2845
            disk_failure: DiskFailure::LeavesTheRole,
            ..V3_4_6.mechanisms()
        },
        four_letter_words: FourLetterWords::ListedOrMost, // ZOOKEEPER-2693
        ..*V3_4_6
    };

    /// Released in 2021; used by Confluent Platform 7.0.
    pub const V3_6_3: &ZooKeeperRelease = &ZooKeeperRelease {
        name: "3.6.3",
        first_versions: &[[3, 5, 10], [3, 6, 3]],
        reported_version: "3.6.3",
        mechanisms: || Mechanisms {
            synchronisation: Synchronisation::DiffAsync, // ZOOKEEPER-3911
            missing_snapshot: MissingSnapshot::Refused,  // ZOOKEEPER-2325
            outdated_epoch: OutdatedEpoch::Refused,
            leader_connection: LeaderConnection::WithinInitLimit,
            ..V3_4_14.mechanisms()
        },
        syntax: ZooCfgSyntax::V3_5,
        four_letter_words: FourLetterWords::Listed,
        sends_election_address: true,
        checks_leader_in_round: true,
        truncates_across_epochs: false,
        not_modelled: &["dynamic reconfiguration", "local sessions", "container and TTL znodes"],
    };
}

impl ZooKeeperRelease {
    /// The row that covers 3.8.4, which ships with Kafka 3.9.
    pub const DEFAULT: &Self = table::V3_6_3;

    pub fn all() -> impl Iterator<Item = &'static Self> {
        table::ROWS.iter().copied()
    }

    /// The release that is simulated for a real version: the one with the same synchronisation
    /// protocol, or else the closest older one.
    pub fn for_version(version: [u32; 3]) -> &'static Self {
        let latest_start =
            |row: &&Self| row.first_versions.iter().filter(|first| **first <= version).max();
        Self::all().max_by_key(latest_start).expect("the table has rows")
    }

    /// The release assumed for a file in this syntax if no version is specified.
    pub fn for_syntax(syntax: ZooCfgSyntax) -> &'static Self {
        let rows = Self::all().filter(|row| row.syntax == syntax);
        rows.last().expect("every syntax belongs to a release")
    }

    /// The release name used in scenario files.
    pub const fn name(&self) -> &'static str {
        self.name
    }

    pub fn mechanisms(&self) -> Mechanisms {
        (self.mechanisms)()
    }
}

impl PartialEq for ZooKeeperRelease {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

impl Eq for ZooKeeperRelease {}

impl fmt::Debug for ZooKeeperRelease {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

impl fmt::Display for ZooKeeperRelease {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}
