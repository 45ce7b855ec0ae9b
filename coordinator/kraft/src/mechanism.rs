//! Differences between versions of KRaft: one enum for each mechanism, with the versions of each
//! variant. The default is the latest behaviour; presets set the mechanisms of a version.

use kafka_wire::api_versions::Preset;
use machine::SortedSet;
use serde::{Deserialize, Serialize};

use crate::defect::InjectedDefect;

/// Whether a voter asks the others before it begins an election.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PreVote {
    /// Up to 3.9: a voter without a leader raises its epoch again and again. When it returns from a
    /// network partition, it forces an election.
    Off,
    /// Since 4.0 (KIP-996): it raises its epoch only if a majority would vote for it. While it
    /// knows no leader, it also looks for one with fetches (KAFKA-17030).
    #[default]
    On,
}

/// When controllers and brokers learn that metadata records are committed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CommitPropagation {
    /// Up to 4.0: with the response to a fetch that has records or has waited for 500 ms.
    WithNextData,
    /// Since 4.1 (KIP-1166): at once. A fetch contains the high watermark that the replica knows,
    /// and waits only if that is the leader's.
    #[default]
    Immediate,
}

/// Which replicas may lead a partition that has lost its last in-sync replica. The first controller
/// of a cluster writes this into the log (`eligible.leader.replicas.version`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EligibleLeaderReplicas {
    /// Up to 4.0, and in upgraded clusters: only that replica, even if it has lost records.
    Off,
    /// In new clusters since 4.1 (KIP-966): all that left an ISR which became smaller than
    /// `min.insync.replicas`, except those that have had an unclean shutdown since.
    #[default]
    On,
}

/// When the controller fences silent brokers, and holds preferred and unclean elections.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ControllerTasks {
    /// Up to 3.9: it fences a broker at the end of its session. It holds elections one interval
    /// after the first partition has come to need one.
    OnDemand,
    /// Since 4.0 (`PeriodicTaskControlManager`): at fixed intervals from its activation. It looks
    /// at sessions eight times per `broker.session.timeout.ms`.
    #[default]
    Periodic,
}

/// What ends the session of a broker that has shut down. Its next process cannot register before.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum BrokerSessionEnd {
    /// Up to 3.9: being fenced, which is the last step of a controlled shutdown.
    Fencing,
    /// Since 4.0 (KAFKA-19047, KAFKA-19130): only the timeout, or a new active controller.
    #[default]
    Timeout,
}

/// The KRaft mechanisms of one controller or broker.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Mechanisms {
    pub pre_vote: PreVote,
    pub commit_propagation: CommitPropagation,
    pub eligible_leader_replicas: EligibleLeaderReplicas,
    pub controller_tasks: ControllerTasks,
    pub broker_session_end: BrokerSessionEnd,
    pub injected_defects: SortedSet<InjectedDefect>,
}

impl Mechanisms {
    pub fn of(preset: Preset) -> Self {
        let v4_1 = Self::default();
        let v4_0 = Self {
            commit_propagation: CommitPropagation::WithNextData,
            eligible_leader_replicas: EligibleLeaderReplicas::Off,
            ..v4_1.clone()
        };
        match preset {
            Preset::V4_1 => v4_1,
            Preset::V4_0 => v4_0,
            _ => Self {
                pre_vote: PreVote::Off,
                controller_tasks: ControllerTasks::OnDemand,
                broker_session_end: BrokerSessionEnd::Fencing,
                ..v4_0
            },
        }
    }

    pub fn has_defect(&self, defect: InjectedDefect) -> bool {
        self.injected_defects.contains(&defect)
    }
}
