//! The `quorum-state` file, which persists a replica's election state (`FileQuorumStateStore`).

use kafka_wire::id::{BrokerId, LeaderEpoch, Uuid};
use serde::Serialize;

use super::voter_set::{ReplicaKey, VoterSet};

pub const QUORUM_STATE_FILE: &str = "quorum-state";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct ElectionState {
    pub epoch: LeaderEpoch,
    pub leader: Option<BrokerId>,
    /// The candidate that this replica voted for in this epoch.
    pub voted: Option<ReplicaKey>,
}

impl ElectionState {
    /// A static quorum uses version 0 of the file, which lists the voters.
    pub(super) fn to_json(self, static_voters: Option<&VoterSet>) -> String {
        let leader = self.leader.unwrap_or(BrokerId::NONE);
        let epoch = self.epoch;
        let nobody = ReplicaKey { id: BrokerId::NONE, directory_id: Uuid::ZERO };
        let ReplicaKey { id, directory_id } = self.voted.unwrap_or(nobody);
        let common = format!(r#""leaderId":{leader},"leaderEpoch":{epoch},"votedId":{id}"#);
        let Some(voters) = static_voters else {
            return format!(r#"{{{common},"votedDirectoryId":"{directory_id}","data_version":1}}"#);
        };
        let voters: Vec<_> =
            voters.ids().iter().map(|id| format!(r#"{{"voterId":{id}}}"#)).collect();
        let voters = format!(r#""currentVoters":[{}]"#, voters.join(","));
        format!(r#"{{"clusterId":"",{common},"appliedOffset":0,{voters},"data_version":0}}"#)
    }

    pub fn from_json(file: &[u8]) -> Option<Self> {
        let json: serde_json::Value = str::from_utf8(file).ok()?.parse().ok()?;
        let number = |key: &str| i32::try_from(json[key].as_i64()?).ok();
        let node = |key| number(key).map(|id| (id >= 0).then_some(BrokerId(id)));
        let directory_id =
            json["votedDirectoryId"].as_str().map_or(Some(Uuid::ZERO), Uuid::parse)?;
        Some(Self {
            epoch: LeaderEpoch(number("leaderEpoch")?),
            leader: node("leaderId")?,
            voted: node("votedId")?.map(|id| ReplicaKey { id, directory_id }),
        })
    }
}
