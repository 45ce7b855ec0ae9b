//! Tests for ISR shrinking and expansion, with scripted ZooKeeper replies.

use broker::mechanism::{HighWatermarkPropagation, IsrExpand, IsrWrite, Mechanisms};
use broker::zk::ZkError;
use broker::zk::znode::TopicPartitionState;
use bytes::Bytes;
use kafka_wire::id::{BrokerId, ControllerEpoch, LeaderEpoch};
use kafka_wire::release::table;
use machine::Duration;
use zookeeper::error_code;
use zookeeper::wire::client::{Response as ZkResponse, Stat};

use super::harness::BrokerHarness;
use super::requests::{fetch, fetch_from, leader_and_isr, produce};

/// The reply to a successful write, with the new version.
fn written(version: i32) -> Result<ZkResponse, ZkError> {
    Ok(ZkResponse::Stat(Stat { version, ..Stat::default() }))
}

/// The reply to a read, with this state and version.
pub fn stored(epoch: i32, isr: &[i32], version: i32) -> Result<ZkResponse, ZkError> {
    let state = TopicPartitionState {
        controller_epoch: ControllerEpoch(1),
        leader: BrokerId(1),
        leader_epoch: LeaderEpoch(epoch),
        isr: isr.iter().map(|id| BrokerId(*id)).collect(),
    };
    let data = Some(Bytes::from(state.to_json()));
    Ok(ZkResponse::Data { data, stat: Stat { version, ..Stat::default() } })
}

fn bad_version() -> Result<ZkResponse, ZkError> {
    Err(ZkError::ErrorCode(error_code::BAD_VERSION))
}

/// Makes Kafka 2.5 serve requests during an ISR write, and stops it from completing follower
/// fetches just to send a new high watermark.
fn non_blocking(mechanisms: &mut Mechanisms) {
    mechanisms.isr_write = IsrWrite::NonBlocking;
    mechanisms.high_watermark_propagation = HighWatermarkPropagation::WithNextData;
}

/// Broker 1 leads `orders-0`. Follower 3 is missing a record, and its removal from the ISR was
/// requested after 45 seconds.
fn lagging_follower(change: impl FnOnce(&mut Mechanisms)) -> BrokerHarness {
    let mut harness = BrokerHarness::new(table::V2_5, change);
    harness.send(leader_and_isr(0, 1, 0, &[1, 2, 3]));
    harness.send(produce(0, -1, 1));
    harness.send(fetch_from(2, 1, 0));
    harness.advance(Duration::from_secs(31));
    harness.take_transcript();
    harness.advance(Duration::from_secs(14));
    harness
}

#[test]
fn a_lagging_follower_leaves_the_isr_and_joins_it_again() {
    let mut harness = lagging_follower(non_blocking);
    harness.comment("until ZooKeeper replies, the old ISR is valid");
    harness.zk_reply(written(1));
    harness.comment("a fetch from behind, then one from the end");
    harness.send(fetch_from(3, 0, 0));
    harness.send(fetch_from(3, 1, 0));
    harness.zk_reply(written(2));
    insta::assert_snapshot!(harness.take_transcript());
}

#[test]
fn before_2_7_a_partition_is_blocked_until_zookeeper_has_the_new_isr() {
    let mut harness = lagging_follower(|_| {});
    harness.comment("requests for the partition keep their request handlers");
    harness.send(produce(0, 1, 1));
    harness.send(fetch_from(2, 1, 0));
    harness.send(leader_and_isr(0, 2, 1, &[2]));
    harness.advance(Duration::from_secs(60));
    harness.zk_reply(written(1));
    insta::assert_snapshot!(harness.take_transcript());
}

#[test]
fn before_2_7_a_joining_followers_fetch_is_blocked() {
    let mut harness = lagging_follower(|_| {});
    harness.zk_reply(written(1));
    harness.send(fetch_from(3, 1, 0));
    harness.send(fetch_from(2, 1, 0));
    harness.advance(Duration::from_secs(40));
    assert_eq!(
        harness.pending.values().collect::<Vec<_>>(),
        [&false, &false],
        "blocked requests must not be delayed"
    );
    harness.zk_reply(written(2));
    harness.advance(Duration::from_secs(1));
    assert!(harness.pending.is_empty());
}

#[test]
fn an_unclear_update_is_read_back() {
    let mut harness = lagging_follower(non_blocking);
    harness.comment("the reply to the update was lost: ZooKeeper has the requested state");
    harness.zk_reply(bad_version());
    harness.zk_reply(stored(0, &[1, 2], 1));
    harness.comment("the session ends before the reply: the state is read back in the next one");
    harness.send(produce(0, 1, 1));
    harness.advance(Duration::from_secs(45));
    harness.zk_reply(Err(ZkError::SessionExpired));
    harness.zk_reply(stored(0, &[1, 2], 1));
    harness.comment("ZooKeeper has the state of another epoch: the old ISR stays until it arrives");
    harness.advance(Duration::from_secs(15));
    harness.zk_reply(bad_version());
    harness.zk_reply(stored(1, &[2, 3], 5));
    harness.advance(Duration::from_secs(60));
    insta::assert_snapshot!(harness.take_transcript());
}

#[test]
fn a_follower_that_has_all_records_does_not_lag() {
    let mut harness = BrokerHarness::new(table::V2_5, non_blocking);
    harness.send(leader_and_isr(0, 1, 0, &[1, 2, 3]));
    harness.send(fetch_from(2, 0, 0));
    harness.send(fetch_from(3, 0, 0));
    harness.advance(Duration::from_secs(200));
    harness.zk_reply_to_all(&written(1));
    assert_eq!(harness.manager.view()[0].isr.len(), 3);
    // When the wall clock jumps forward, every follower that is missing a record at that moment
    // counts as lagging.
    harness.send(fetch_from(2, 0, 0));
    harness.send(fetch_from(3, 0, 0));
    harness.send(produce(0, 1, 1));
    harness.environment.calendar_jump += 40_000_000;
    harness.advance(Duration::from_secs(15));
    harness.zk_reply_to_all(&written(1));
    assert_eq!(harness.manager.view()[0].isr, [BrokerId(1)]);
}

#[test]
fn a_follower_joins_the_isr_at_the_epoch_start_not_at_a_lagging_high_watermark() {
    for (rule, joins) in [(IsrExpand::AtHighWatermark, true), (IsrExpand::AtEpochStart, false)] {
        let mut harness = BrokerHarness::new(table::V2_5, |mechanisms| {
            non_blocking(mechanisms);
            mechanisms.isr_expand = rule;
        });
        harness.send(leader_and_isr(0, 1, 0, &[1, 2]));
        harness.send(produce(0, 1, 10));
        harness.send(fetch_from(2, 4, 0));
        // The epoch begins at 10; the high watermark is 4.
        harness.send(leader_and_isr(0, 1, 1, &[1, 2]));
        harness.send(fetch_from(3, 6, 1));
        harness.zk_reply(written(2));
        assert_eq!(harness.manager.view()[0].isr.contains(&BrokerId(3)), joins, "{rule:?}");
    }
}

#[test]
fn an_idle_follower_with_a_session_is_caught_up_when_records_arrive() {
    let mut harness = BrokerHarness::new(table::V2_5, non_blocking);
    harness.send(leader_and_isr(0, 1, 0, &[1, 2]));
    harness.send(fetch(2, (0, 0), &[(0, 0, 0)]));
    harness.advance(Duration::from_millis(500));
    for epoch in 1..200 {
        harness.send(fetch(2, (harness.session, epoch), &[]));
        harness.advance(Duration::from_millis(500));
    }
    harness.take_transcript();
    // The ISR is checked before the follower's next fetch.
    harness.send(produce(0, 1, 1));
    harness.advance(Duration::from_secs(20));
    harness.zk_reply_to_all(&written(1));
    assert_eq!(harness.manager.view()[0].isr, [BrokerId(1), BrokerId(2)]);
}
