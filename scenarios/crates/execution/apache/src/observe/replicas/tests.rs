//! Feeds the observer the activity of one broker, without Java.

use bytes::{Bytes, BytesMut};
use kafka_wire::id::{LeaderEpoch, Offset};
use kafka_wire::record_batch::{Record, build_batch, set_offset_and_epoch};
use kafka_wire::release::table;
use process::Activity;

use super::ReplicaObserver;
use crate::observe::test_node::TestNode;

const SEGMENT: &str = "/kafka/t-0/00000000000000000000.log";

type Broker = TestNode<ReplicaObserver>;

impl Broker {
    /// The leader of `t-0`, with two records in its log.
    fn leader() -> Self {
        let mut broker =
            Self::kafka(table::V3_9, "zookeeper.connect=zk:2181 broker.id=1 log.dirs=/kafka,/d2");
        broker.does(Activity::Started);
        broker.logs("kafka.log.LogManager - Loaded 0 logs in 0ms");
        broker.does(Activity::Created { path: SEGMENT.into() });
        broker.unified_log_logs("Setting high watermark (offset=0)");
        broker.leads_from(0);
        broker.writes(batch(0));
        broker
    }

    /// Returns the events and the gaps, as text.
    fn does(&mut self, activity: Activity) -> Vec<String> {
        self.observe(&activity).iter().map(ToString::to_string).chain(self.gaps.drain(..)).collect()
    }

    fn logs(&mut self, line: &str) -> Vec<String> {
        self.does(Activity::Logged(format!("[main] INFO {line}")))
    }

    fn unified_log_logs(&mut self, text: &str) -> Vec<String> {
        self.logs(&format!("kafka.log.UnifiedLog - [UnifiedLog partition=t-0, dir=/kafka] {text}"))
    }

    fn writes(&mut self, bytes: Bytes) -> Vec<String> {
        self.does(Activity::Wrote { path: SEGMENT.into(), offset: 0, bytes })
    }

    fn leads_from(&mut self, offset: i64) -> Vec<String> {
        self.logs(&format!(
            "state.change.logger - [Broker id=1] Leader t-0 starts at leader epoch 0 from offset \
             {offset} with partition epoch 0, high watermark 0, ISR [1,2], adding replicas []"
        ))
    }
}

fn batch(base: i64) -> Bytes {
    let records = [0, 1].map(|timestamp| Record { timestamp, key: None, value: None });
    let mut batch = BytesMut::from(build_batch(&records));
    set_offset_and_epoch(&mut batch, Offset(base), LeaderEpoch(0));
    batch.freeze()
}

#[test]
fn records_are_appended_once_their_batch_is_complete() {
    let mut broker = Broker::leader();
    assert!(broker.writes(batch(2).slice(..65)).is_empty());
    let expected =
        ["appends offsets 2..2 to t-0 (epoch 0)", "appends offsets 3..3 to t-0 (epoch 0)"];
    assert_eq!(broker.writes(batch(2).slice(65..)), expected);
}

#[test]
fn a_high_watermark_that_exceeds_the_log_or_decreases_is_reported_as_it_is() {
    let mut broker = Broker::leader();
    for offset in [7, 1] {
        let events = broker.unified_log_logs(&format!("Setting high watermark (offset={offset})"));
        assert_eq!(events, [format!("sets the high watermark of t-0 to {offset}")]);
    }
}

#[test]
fn a_truncation_counts_once_it_reaches_the_file() {
    let mut broker = Broker::leader();
    assert!(broker.unified_log_logs("Truncating to offset 0").is_empty());
    broker.files.0.insert(SEGMENT, Vec::new());
    let events = broker.does(Activity::Truncated { path: SEGMENT.into(), length: 0 });
    assert_eq!(events, ["truncates t-0 from offset 2 to 0"]);
}

#[test]
fn a_log_end_offset_that_contradicts_the_files_is_a_gap() {
    assert_eq!(Broker::leader().leads_from(2).len(), 1);
    assert!(Broker::leader().leads_from(5)[1].starts_with("unexpected log message"));
}

#[test]
fn a_future_log_is_ignored_until_it_replaces_the_log() {
    const FUTURE: &str = "/d2/t-0.1f-future";
    let promotion = || Activity::Renamed { from: FUTURE.into(), to: "/d2/t-0".into() };
    let line = "UnifiedLog - [UnifiedLog partition=t-0, dir=/d2] Setting high watermark (offset=1)";
    let mut broker = Broker::leader();
    assert!(broker.logs(line).is_empty());
    assert!(broker.does(promotion())[0].contains("does not end where"));

    broker.files.0.insert("/d2/t-0/00000000000000000000.log", batch(0).to_vec());
    broker.does(promotion());
    assert!(broker.does(Activity::Removed { path: "/kafka/t-0".into() }).is_empty());
    assert_eq!(broker.logs(line), ["sets the high watermark of t-0 to 1"]);
}
