//! Feeds scripted output and traffic to the observer of one client process.

use bytes::{Bytes, BytesMut};
use kafka_client::event::KafkaClientEvent::{self, *};
use kafka_client::event::RequestFailure;
use kafka_client::{ClientConfig, ClientKind};
use kafka_wire::fetch::{FetchPartition, FetchRequest, FetchResponse, PartitionData};
use kafka_wire::id::{BrokerId, LeaderEpoch, Offset, ProducerIdAndEpoch, TransactionResult};
use kafka_wire::messages::TopicName;
use kafka_wire::produce::{PartitionProduceData, ProduceRequest};
use kafka_wire::record_batch::{EndTransactionMarker, Record, build_batch, set_offset_and_epoch};
use kafka_wire::release::KafkaRelease;
use kafka_wire::{Request, Response};
use machine::{Conn, Duration, Instant};
use process::Activity;
use scenario::client::{ConsumerWorkload, ProducerWorkload};

use super::ClientProcess;
use super::network::Exchange;
use crate::observe::log_line::LogLine;

struct Script(ClientProcess, ClientConfig);

impl Script {
    fn new(kind: ClientKind) -> Self {
        let config = ClientConfig {
            id: "c".to_owned(),
            bootstrap: Vec::new(),
            release: KafkaRelease::LATEST,
            start_delay: Duration::ZERO,
            kind,
            injected_bugs: Default::default(),
        };
        Self(ClientProcess::new(&config), config)
    }

    fn act(&mut self, activity: Activity) -> Option<()> {
        self.0.on_activity(&activity, &self.1, Instant::ZERO)
    }

    fn print(&mut self, line: &str) -> Option<()> {
        self.act(Activity::Printed(line.replace(' ', "\t")))
    }

    fn exchange(&mut self, request: &Request, response: Option<&Response>) {
        let exchange = Exchange {
            conn: Conn(1),
            correlation_id: 1,
            broker: BrokerId(1),
            sent_at: Instant::ZERO,
            request,
            response,
            names: &Default::default(),
        };
        self.0.producer.on_exchange(&exchange, &mut self.0.events).expect("the message is valid");
        self.0.consumer.on_exchange(&exchange, &mut self.0.events).expect("the message is valid");
    }
}

fn topic() -> TopicName {
    TopicName("t".to_owned().into())
}

#[test]
fn a_record_is_retried_unless_its_callback_has_run() {
    let config = ProducerWorkload::new("t").config(KafkaRelease::LATEST);
    let mut script = Script::new(ClientKind::Producer(config));
    script.print("sent t-0 0 5  1 a");
    script.print("sent t-0 1 5  1 b");
    let record = |value| Record { timestamp: 5, key: None, value: Some(Bytes::from(value)) };
    let records = build_batch(&[record("a"), record("b")]);
    let partitions =
        [PartitionProduceData { topic: topic(), records, ..Default::default() }].into();
    script.exchange(&Request::Produce(ProduceRequest { partitions, ..Default::default() }), None);
    script.act(Activity::Closed { conn: Conn(1) });
    script.print("failed t-0 0 expired");
    script.act(Activity::Idle);
    assert!(matches!(
        script.0.events[4..],
        [
            Sent { batch: 0, .. },
            Sent { batch: 1, .. },
            DeliveryFailed { batch: 0, .. },
            Retrying { batch: 1, reason: RequestFailure::Disconnected, .. }
        ]
    ));
}

#[test]
fn a_consumer_passes_markers_but_its_skips_and_repeats_stay_visible() {
    let config = ConsumerWorkload::new("t").config("c", KafkaRelease::LATEST);
    let mut script = Script::new(ClientKind::Consumer(config));
    assert_eq!(script.print("consumed t-0 0 5  1 a"), None, "there is no position yet");
    let line = "[main] INFO S - [Consumer] Resetting offset for partition t-0 to offset 0.";
    let line = LogLine::parse(line).expect("the line has the log format");
    script.0.consumer.on_log_line(&line, &mut script.0.events);

    let marker = EndTransactionMarker {
        result: TransactionResult::Commit,
        coordinator_epoch: LeaderEpoch(0),
    };
    let mut batch = BytesMut::from(marker.to_batch(ProducerIdAndEpoch { id: 1, epoch: 0 }, 5));
    set_offset_and_epoch(&mut batch, Offset(1), LeaderEpoch(0));
    let partitions = [FetchPartition { topic: topic(), ..Default::default() }].into();
    let request = Request::Fetch(FetchRequest { partitions, ..Default::default() });
    let partitions = [PartitionData { records: batch.freeze(), ..Default::default() }].into();
    let response = Response::Fetch(FetchResponse { partitions, ..Default::default() });
    script.exchange(&request, None);
    script.exchange(&request, Some(&response));
    for offset in [0, 7, 7] {
        script.print(&format!("consumed t-0 {offset} 5  1 a"));
    }
    let events = Vec::from_iter(script.0.events.iter().map(KafkaClientEvent::to_string));
    assert_eq!(events[0], "starts at t-0:0");
    assert_eq!(events[1..], [0, 1, 7, 7].map(|at| format!("consumes t-0:{at}..{at}")));
}
