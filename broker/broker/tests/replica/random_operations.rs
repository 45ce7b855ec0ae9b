//! Random requests, replies and disk faults: every request is completed exactly once, and the high
//! watermark of a leader never decreases.

use broker::mechanism::IsrWrite;
use broker::zk::ZkError;
use kafka_wire::id::BrokerId;
use kafka_wire::release::table;
use machine::Duration;
use proptest::prelude::*;
use zookeeper::error_code;
use zookeeper::wire::client::{Response as ZkResponse, Stat};

use super::harness::BrokerHarness;
use super::isr::stored;
use super::requests::{fetch, leader_and_isr, produce, stop_replica};

#[derive(Clone, Debug)]
enum Operation {
    Produce { partition: i32, acks: i16 },
    Fetch { replica: i32, partition: i32, behind: i64, epoch: i32, session: u8 },
    LeaderAndIsr { partition: i32, leader: i32, isr: u8 },
    StopReplica { partition: i32, delete: bool },
    ZkReply(u8),
    PauseDisk,
    ResumeDisk,
    Advance(u64),
    JumpCalendar,
}

fn operation() -> impl Strategy<Value = Operation> {
    prop_oneof![
        4 => (0..2, -2_i16..2).prop_map(|(partition, acks)| Operation::Produce { partition, acks }),
        8 => (-1..4, 0..3, 0_i64..3, -1..3, 0_u8..4).prop_map(
            |(replica, partition, behind, epoch, session)| Operation::Fetch {
                replica, partition, behind, epoch, session
            }
        ),
        3 => (0..2, 1..3, 0_u8..4).prop_map(
            |(partition, leader, isr)| Operation::LeaderAndIsr { partition, leader, isr }
        ),
        1 => (0..2, any::<bool>())
            .prop_map(|(partition, delete)| Operation::StopReplica { partition, delete }),
        3 => (0_u8..4).prop_map(Operation::ZkReply),
        1 => prop_oneof![Just(Operation::PauseDisk), Just(Operation::ResumeDisk)],
        4 => (1_u64..20_000).prop_map(Operation::Advance),
        1 => Just(Operation::JumpCalendar),
    ]
}

struct Test {
    harness: BrokerHarness,
    /// The leader epochs of both partitions.
    epochs: [i32; 2],
    session_epoch: i32,
}

impl Test {
    fn run(&mut self, operation: &Operation) {
        let harness = &mut self.harness;
        match *operation {
            Operation::Produce { partition, acks } => {
                drop(harness.send(produce(partition, acks, 2)))
            }
            Operation::Fetch { replica, partition, behind, epoch, session } => {
                let views = harness.manager.view();
                let view = views.iter().find(|view| view.partition.partition == partition);
                let offset = view.map_or(0, |view| view.log_end_offset.0) - behind;
                let current = self.epochs[usize::from(partition == 1)];
                let epoch = if epoch < 0 { -1 } else { current - epoch.min(1) };
                let session = match session {
                    0 => (0, -1),
                    1 => (harness.session, 0),
                    2 => (harness.session, self.session_epoch),
                    _ => (0, 0),
                };
                self.session_epoch = if session.1 > 0 { session.1 + 1 } else { 1 };
                harness.send(fetch(replica, session, &[(partition, offset, epoch)]));
            }
            Operation::LeaderAndIsr { partition, leader, isr } => {
                let epoch = &mut self.epochs[partition as usize];
                *epoch += 1;
                let isr = [&[1][..], &[1, 2], &[1, 2, 3], &[2, 1]][usize::from(isr)];
                harness.send(leader_and_isr(partition, leader, *epoch, isr));
            }
            Operation::StopReplica { partition, delete } => {
                harness.send(stop_replica(partition, delete));
            }
            Operation::ZkReply(reply) => harness.zk_reply_to_all(&match reply {
                0 => Ok(ZkResponse::Stat(Stat { version: 7, ..Stat::default() })),
                1 => Err(ZkError::ErrorCode(error_code::BAD_VERSION)),
                2 => stored(self.epochs[0], &[1], 7),
                _ => Err(ZkError::SessionExpired),
            }),
            Operation::PauseDisk => harness.pause_disk(100),
            Operation::ResumeDisk => harness.resume_disk(),
            Operation::Advance(ms) => harness.advance(Duration::from_millis(ms)),
            Operation::JumpCalendar => harness.environment.calendar_jump += 40_000_000,
        }
    }
}

proptest! {
    #[test]
    fn every_request_is_completed_once(
        release in prop_oneof![Just(table::V2_5), Just(table::V2_3)],
        isr_write in prop_oneof![Just(IsrWrite::Blocking), Just(IsrWrite::NonBlocking)],
        operations in prop::collection::vec(operation(), 1..80),
    ) {
        let harness = BrokerHarness::new(release, |mechanisms| mechanisms.isr_write = isr_write);
        let mut test = Test { harness, epochs: [-1, -1], session_epoch: 1 };
        for partition in 0..2 {
            test.run(&Operation::LeaderAndIsr { partition, leader: 1, isr: 2 });
        }
        for operation in &operations {
            let before = test.harness.manager.view();
            test.run(operation);
            for view in test.harness.manager.view() {
                prop_assert!(view.high_watermark <= view.log_end_offset, "{view:?}");
                let is_same_leader = |earlier: &&broker::replica::PartitionView| {
                    earlier.partition == view.partition
                        && earlier.leader_epoch == view.leader_epoch
                        && (earlier.leader, view.leader) == (BrokerId(1), BrokerId(1))
                };
                if let Some(before) = before.iter().find(is_same_leader) {
                    let before = before.high_watermark;
                    let now = view.high_watermark;
                    prop_assert!(before <= now, "{before} {view:?}");
                }
            }
        }
        test.harness.resume_disk();
        for _ in 0..100 {
            test.harness.zk_reply_to_all(&Err(ZkError::SessionExpired));
            test.harness.advance(Duration::from_millis(400));
        }
        prop_assert!(test.harness.pending.is_empty(), "{:?}", test.harness.pending);
    }
}
