//! The log entries were captured from Kafka 3.9 to 4.4, and shortened.

use broker::config::KafkaConfig;
use broker::mechanism::Mechanisms;
use history::JvmSymptom;
use kafka_client::{ClientConfig, ClientKind};
use kafka_wire::error::{CORRUPT_MESSAGE, NONE, NOT_LEADER_OR_FOLLOWER};
use kafka_wire::fetch::{FetchRequest, FetchResponse};
use kafka_wire::id::BrokerId;
use kafka_wire::messages::HeartbeatResponse;
use kafka_wire::messages::write_txn_markers_response::*;
use kafka_wire::release::KafkaRelease;
use kafka_wire::{Request, Response, encode_request, encode_response};
use machine::{Conn, Duration, Instant};
use process::Activity;
use scenario::client::ConsumerWorkload;

use super::{BUG_CLASSES, Finding, JvmObserver};
use crate::observe::observer::Role;
use crate::observe::test_node::properties;
use crate::observe::wire::KafkaConnections;

const INVALID_CONFIG: &str = "\
[main] ERROR kafka.Kafka$ - Exiting Kafka due to fatal exception
java.lang.IllegalArgumentException: requirement failed
\tat scala.Predef$.require(Predef.scala:337)
\tat kafka.server.KafkaConfig.validateValues(KafkaConfig.scala:903)";

const UNKNOWN_VERSION: &str = "\
java.lang.IllegalArgumentException: No MetadataVersion with feature level 27
\tat org.apache.kafka.server.common.MetadataVersion.fromFeatureLevel(MetadataVersion.java:592)";

const ABORT_ON_CLOSE: &str = "\
[network] ERROR Sender - Error in kafka producer I/O thread while aborting transaction
java.lang.IllegalStateException: Cannot attempt operation
\tat org.apache.kafka.TransactionManager.handleCachedTransactionRequestResult(Unknown Source)
\tat org.apache.kafka.Sender.run(Unknown Source)";

const UNOPENED_PORT: &str = "\
[main] WARN kafka.network.DataPlaneAcceptor - Cannot invoke
java.lang.NullPointerException: Cannot invoke
\tat kafka.network.Acceptor.$anonfun$closeAll$2(SocketServer.scala:711)
\tat kafka.utils.CoreUtils$.swallow(CoreUtils.scala:68)
\tat kafka.network.Acceptor.closeAll(SocketServer.scala:711)
\tat kafka.network.Acceptor.close(SocketServer.scala:678)";

const FAILED_DISK: &str = "\
[SyncThread:3] ERROR org.apache.zookeeper.server.ZooKeeperCriticalThread - Severe unrecoverable
java.io.IOException: Input/output error
\tat java.base/java.io.FileOutputStream.writeBytes(Native Method)
\tat org.apache.zookeeper.server.persistence.FileTxnLog.commit(FileTxnLog.java:378)";

/// This entry and the next are from a patched jar.
const DEAD_THREAD: &str = "\
[worker] ERROR kafka.Worker - [worker]: Error due to
org.apache.kafka.common.KafkaException: outer
\tat kafka.Worker.doWork(Worker.java:15)
\tat org.apache.kafka.server.util.ShutdownableThread.run(ShutdownableThread.java:136)
Caused by: java.io.IOException: inner
\t... 2 more";

const DEADLOCK: &str = "\
[deadlock-detector] ERROR rehearsal.Deadlock - Found a deadlock
java.lang.Thread: thread `two` waits for `one`
\tat kafka.Kafka.two(Kafka.java:7)
java.lang.Thread: thread `one` waits for `two`
\tat java.util.concurrent.locks.ReentrantLock.lock(ReentrantLock.java:322)
\tat kafka.utils.CoreUtils$.inLock(CoreUtils.scala:180)
\tat kafka.Kafka.one(Kafka.java:6)";

#[derive(Debug, PartialEq)]
enum Treatment {
    Ignored,
    Allowed,
    Violation,
}
use Treatment::{Allowed, Ignored, Violation};

fn treatment(finding: Option<Finding>) -> Treatment {
    match finding {
        None => Ignored,
        Some(Finding { allowed_because: Some(_), .. }) => Allowed,
        Some(_) => Violation,
    }
}

fn log(text: &str) -> Option<Finding> {
    let mut observer = JvmObserver::default();
    let lines = text.lines().map(|line| Activity::Logged(line.to_owned()));
    lines.chain([Activity::Idle]).find_map(|activity| observer.on_activity(&activity, "kafka-1"))
}

#[test]
fn a_fault_is_a_finding_only_if_it_ends_a_thread() {
    let failure = log(DEAD_THREAD).expect("the thread has died").failure;
    assert_eq!(failure.symptom, JvmSymptom::DeadThread);
    assert_eq!(failure.identity, "IOException in Worker.doWork");
    assert_eq!(treatment(log(&DEAD_THREAD.replace("Error due to", "Retrying"))), Ignored);
}

#[test]
fn a_bug_is_found_among_the_causes() {
    let text = DEAD_THREAD.replace("Error due to", "Retrying").replace("io.IO", "lang.NullPointer");
    let failure = log(&(text + "\n[main] INFO kafka.Kafka - Next")).expect("it is a bug").failure;
    assert_eq!(failure.symptom, JvmSymptom::Exception);
    assert_eq!(
        failure.message,
        "kafka-1 logged NullPointerException at Worker.doWork(Worker.java:15): \"inner\", after \
         the log message \"[worker]: Retrying\""
    );
}

#[test]
fn a_deadlock_is_identified_by_its_sorted_methods() {
    let failure = log(DEADLOCK).expect("it is a deadlock").failure;
    assert_eq!(failure.symptom, JvmSymptom::Deadlock);
    assert_eq!(failure.identity, "Kafka.one and Kafka.two");
}

#[test]
fn an_allowed_exception_does_not_hide_a_similar_bug() {
    for (entry, harmless, harmful) in [
        (INVALID_CONFIG, "IllegalArgument", "NullPointer"),
        (INVALID_CONFIG, "KafkaConfig.validateValues", "ReplicaManager.appendRecords"),
        (UNKNOWN_VERSION, "IllegalArgument", "IllegalState"),
        (UNKNOWN_VERSION, "fromFeatureLevel", "featureLevel"),
        (UNOPENED_PORT, "NullPointer", "IllegalState"),
        (UNOPENED_PORT, "Acceptor.close(", "Acceptor.run("),
        (ABORT_ON_CLOSE, "Sender.run(", "KafkaProducer.abortTransaction("),
        (ABORT_ON_CLOSE, "handleCachedTransactionRequestResult", "transitionTo"),
        (FAILED_DISK, "io.IO", "lang.NullPointer"),
        (FAILED_DISK, "CriticalThread", "Thread"),
    ] {
        assert_eq!(treatment(log(entry)), Allowed, "{entry}");
        assert_eq!(treatment(log(&entry.replace(harmless, harmful))), Violation, "{harmful}");
    }
}

#[test]
fn the_reference_lists_exactly_the_unexpected_classes() {
    let page = include_str!("../../../../../../../docs/reference/apache-engine.md");
    let (_, rest) = page.split_once("subclasses:\n\n").expect("the page has the list");
    let list = rest.split("\n\n").next().unwrap_or_default();
    let names = BUG_CLASSES.map(|class| class.rsplit('.').next().unwrap_or_default());
    assert_eq!(Vec::from_iter(list.split('`').skip(1).step_by(2)), names);
}

fn server(setting: &str) -> Role {
    let release = KafkaRelease::LATEST;
    let settings = properties(&format!(
        "process.roles=broker node.id=1 controller.quorum.voters=2@b:9093 \
         listeners=PLAINTEXT://a:9092 controller.listener.names=CONTROLLER {setting}"
    ));
    let (config, _) = KafkaConfig::from_properties(&settings, release, Mechanisms::of(release))
        .expect("the settings are valid");
    Role::Kafka(config.into())
}

fn consumer(backoff_ms: u64) -> Role {
    let mut consumer = ConsumerWorkload::new("t").config("c", KafkaRelease::LATEST);
    consumer.retry_backoff = Duration::from_millis(backoff_ms);
    let config = ClientConfig {
        id: "c".to_owned(),
        bootstrap: Vec::new(),
        release: KafkaRelease::LATEST,
        start_delay: Duration::ZERO,
        kind: ClientKind::Consumer(consumer),
        injected_bugs: Default::default(),
    };
    Role::Client(config.into())
}

fn fetch(error_code: i16) -> (Request, Response) {
    let response = FetchResponse { error_code, ..FetchResponse::default() };
    let request = FetchRequest { replica_id: BrokerId(1), ..FetchRequest::default() };
    (Request::Fetch(request), Response::Fetch(response))
}

fn heartbeat(error_code: i16) -> (Request, Response) {
    let response = HeartbeatResponse::default().with_error_code(error_code);
    (Request::Heartbeat(Default::default()), Response::Heartbeat(response))
}

fn marker(error_code: i16) -> (Request, Response) {
    let partition = WritableTxnMarkerPartitionResult::default().with_error_code(error_code);
    let topic = WritableTxnMarkerTopicResult::default().with_partitions(vec![partition]);
    let marker = WritableTxnMarkerResult::default().with_topics(vec![topic]);
    let response = WriteTxnMarkersResponse::default().with_markers(vec![marker]);
    (Request::WriteTxnMarkers(Default::default()), Response::WriteTxnMarkers(response))
}

/// Repeats an exchange that takes 2 ms, with a pause before each request.
fn repeat(role: &Role, client_id: &str, exchange: (Request, Response), pause_ms: u64) -> Treatment {
    let (request, response) = exchange;
    let version = request.api().highest_version();
    let conn = Conn(1);
    let mut connections = KafkaConnections::default();
    connections.open(conn, false);
    let mut observer = JvmObserver::default();
    let mut now = Instant::ZERO;
    let mut finding = None;
    for id in 0..200 {
        let sent = Activity::Sent { conn, bytes: encode_request(&request, version, id, client_id) };
        let received = Activity::Received { conn, bytes: encode_response(&response, version, id) };
        for (delay_ms, activity) in [(pause_ms, sent), (2, received)] {
            now += Duration::from_millis(delay_ms);
            for message in connections.messages(&activity) {
                finding = finding.or(observer.on_message(&message, "a", role, now));
            }
        }
    }
    treatment(finding)
}

#[test]
fn a_retry_loop_needs_an_error_and_no_pause() {
    assert_eq!(repeat(&server(""), "b", fetch(CORRUPT_MESSAGE), 0), Violation);
    assert_eq!(repeat(&server(""), "b", fetch(CORRUPT_MESSAGE), 1), Ignored);
    assert_eq!(repeat(&server(""), "b", fetch(NONE), 0), Ignored);
}

#[test]
fn an_allowed_loop_does_not_hide_a_similar_bug() {
    let code = NOT_LEADER_OR_FOLLOWER;
    assert_eq!(repeat(&consumer(100), "c", fetch(code), 0), Allowed);
    assert_eq!(repeat(&consumer(100), "c", heartbeat(code), 0), Violation);
    assert_eq!(repeat(&consumer(0), "c", heartbeat(code), 0), Allowed);
    let consumer_fetch = (Request::Fetch(FetchRequest::default()), fetch(code).1);
    assert_eq!(repeat(&server(""), "plug-in", consumer_fetch, 0), Allowed);

    assert_eq!(repeat(&server(""), "raft-client-1", fetch(code), 0), Allowed);
    assert_eq!(repeat(&server(""), "raft-client-1", fetch(CORRUPT_MESSAGE), 0), Violation);
    assert_eq!(repeat(&server("replica.fetch.backoff.ms=0"), "b", fetch(code), 0), Allowed);
    assert_eq!(repeat(&server("log.cleaner.backoff.ms=0"), "b", fetch(code), 0), Violation);

    assert_eq!(repeat(&server(""), "b", marker(code), 0), Allowed);
    assert_eq!(repeat(&server(""), "b", marker(CORRUPT_MESSAGE), 0), Violation);
}
