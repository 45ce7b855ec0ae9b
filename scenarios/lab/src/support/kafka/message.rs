//! What brokers, clients and the controller send. Reports show a message of up to 40 bytes as text.

use std::collections::BTreeSet;
use std::fmt::{self, Display};
use std::io::ErrorKind;
use std::str::FromStr;

use super::partition::{BrokerId, Epoch, EpochEndOffset, Offset, PartitionState, Record};
use crate::support::message::Value;

/// A response carries at most this many records, so that its text fits in a report.
pub(super) const RECORDS_MAX: usize = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FetchRequest {
    /// The follower that sends this.
    pub replica_id: BrokerId,
    /// The newest leader epoch that the follower knows.
    pub current_leader_epoch: Epoch,
    /// The offset of the first record that the follower lacks.
    pub fetch_offset: Offset,
    /// The epoch of the record before `fetch_offset`, or 0 if there is none.
    pub last_fetched_epoch: Epoch,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FetchResponse {
    /// The records from the fetch offset on. The follower may receive only the first few.
    Records { records: Vec<Record>, high_watermark: Offset },
    /// The follower has records that the leader lacks (KIP-595).
    Diverging(EpochEndOffset),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorCode {
    /// The ISR is smaller than `min.insync.replicas`.
    NotEnoughReplicas,
    /// The request's leader epoch is older than the broker's.
    FencedLeaderEpoch,
    /// The request's leader epoch is newer than the broker's.
    UnknownLeaderEpoch,
    /// The broker is not the leader. The given code sends this for you.
    NotLeaderOrFollower,
}

impl ErrorCode {
    const ALL: [Self; 4] = [
        Self::NotEnoughReplicas,
        Self::FencedLeaderEpoch,
        Self::UnknownLeaderEpoch,
        Self::NotLeaderOrFollower,
    ];
}

#[derive(Clone, Debug)]
pub(super) enum Message {
    Produce(Value),
    Ack(Offset),
    Consume(Offset),
    Consumed(Vec<Record>),
    Fetch(FetchRequest),
    /// With the leader epoch of its sender.
    Fetched(Epoch, FetchResponse),
    Heartbeat(BrokerId),
    /// Valid only while the controller's state has this partition epoch.
    AlterPartition {
        partition_epoch: u32,
        isr: BTreeSet<BrokerId>,
    },
    /// The controller's reply to every request.
    State(PartitionState),
    Error(ErrorCode),
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Produce(value) => write!(f, "produce {value}"),
            Self::Ack(offset) => write!(f, "ack offset={offset}"),
            Self::Consume(offset) => write!(f, "consume offset={offset}"),
            Self::Consumed(records) => write!(f, "consumed {}", join(records, " ")),
            Self::Fetch(request) => write!(
                f,
                "fetch b{} e{} offset={} last=e{}",
                request.replica_id,
                request.current_leader_epoch,
                request.fetch_offset,
                request.last_fetched_epoch
            ),
            Self::Fetched(epoch, FetchResponse::Records { records, high_watermark }) => {
                write!(f, "records e{epoch} hw={high_watermark} {}", join(records, " "))
            }
            Self::Fetched(epoch, FetchResponse::Diverging(end)) => {
                write!(f, "diverging e{epoch} last=e{} end={}", end.epoch, end.end_offset)
            }
            Self::Heartbeat(id) => write!(f, "heartbeat b{id}"),
            Self::AlterPartition { partition_epoch, isr } => {
                write!(f, "propose v{partition_epoch} isr={}", join(isr, ","))
            }
            Self::State(PartitionState { leader, leader_epoch, partition_epoch, isr }) => {
                let isr = join(isr, ",");
                write!(f, "state v{partition_epoch} e{leader_epoch} leader=b{leader} isr={isr}")
            }
            Self::Error(code) => write!(f, "error {code:?}"),
        }
    }
}

fn join(items: impl IntoIterator<Item: Display>, separator: &str) -> String {
    Vec::from_iter(items.into_iter().map(|item| item.to_string())).join(separator)
}

impl FromStr for Message {
    type Err = ErrorKind;

    fn from_str(line: &str) -> Result<Self, ErrorKind> {
        parse(line).ok_or(ErrorKind::InvalidData)
    }
}

/// The first word and the numbers determine a message. The other letters are for the reader.
fn parse(line: &str) -> Option<Message> {
    let (word, rest) = line.split_once(' ')?;
    let numbers = rest.split(|letter: char| !letter.is_ascii_digit());
    let numbers: Vec<u64> = numbers.filter_map(|number| number.parse().ok()).collect();
    Some(match (word, &numbers[..]) {
        ("produce", &[value]) => Message::Produce(value),
        ("ack", &[offset]) => Message::Ack(offset as Offset),
        ("consume", &[offset]) => Message::Consume(offset as Offset),
        ("consumed", pairs) => Message::Consumed(records(pairs)),
        ("fetch", &[id, epoch, offset, last_epoch]) => Message::Fetch(FetchRequest {
            replica_id: id as BrokerId,
            current_leader_epoch: epoch as Epoch,
            fetch_offset: offset as Offset,
            last_fetched_epoch: last_epoch as Epoch,
        }),
        ("records", &[epoch, offset, ref pairs @ ..]) => {
            let (records, high_watermark) = (records(pairs), offset as Offset);
            Message::Fetched(epoch as Epoch, FetchResponse::Records { records, high_watermark })
        }
        ("diverging", &[epoch, last_epoch, offset]) => {
            let end = EpochEndOffset { epoch: last_epoch as Epoch, end_offset: offset as Offset };
            Message::Fetched(epoch as Epoch, FetchResponse::Diverging(end))
        }
        ("heartbeat", &[id]) => Message::Heartbeat(id as BrokerId),
        ("propose", &[version, ref isr @ ..]) => {
            Message::AlterPartition { partition_epoch: version as u32, isr: brokers(isr) }
        }
        ("state", &[version, epoch, leader, ref isr @ ..]) => Message::State(PartitionState {
            leader: leader as BrokerId,
            leader_epoch: epoch as Epoch,
            partition_epoch: version as u32,
            isr: brokers(isr),
        }),
        ("error", []) => {
            Message::Error(ErrorCode::ALL.into_iter().find(|code| format!("{code:?}") == rest)?)
        }
        _ => return None,
    })
}

fn records(numbers: &[u64]) -> Vec<Record> {
    let (pairs, _) = numbers.as_chunks();
    pairs.iter().map(|&[value, epoch]| Record { value, epoch: epoch as Epoch }).collect()
}

fn brokers(numbers: &[u64]) -> BTreeSet<BrokerId> {
    numbers.iter().map(|&id| id as BrokerId).collect()
}
