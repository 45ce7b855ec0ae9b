//! The exceptions and retry loops that are not bugs. Each function returns the reason, which the
//! report shows. Keep the entries narrow, and list them in `docs/reference/apache-engine.md`.

use history::JvmSymptom;
use kafka_wire::Api;
use kafka_wire::error::ErrorCode;
use machine::{Duration, SortedMap};

use super::retries::{RetryLoop, Sender};
use super::stack_trace::Throwable;
use crate::clients::parts_of;
use crate::observe::log_line::LogLine;
use crate::observe::observer::Role;

/// Kafka subtracts a jitter and counts whole milliseconds, so such a backoff may have no effect.
const NEGLIGIBLE_BACKOFF: Duration = Duration::from_millis(2);

pub fn for_exception(
    symptom: JvmSymptom,
    thrown: &Throwable<'_>,
    line: Option<&LogLine<'_>>,
) -> Option<&'static str> {
    match (symptom, thrown.simple_class()) {
        (JvmSymptom::Exception, "IllegalArgumentException")
            if thrown.method().starts_with("KafkaConfig.validate") =>
        {
            Some("the server rejects an invalid configuration this way")
        }
        (JvmSymptom::Exception, "IllegalArgumentException")
            if thrown.method() == "MetadataVersion.fromFeatureLevel" =>
        {
            Some("the release does not support the cluster's metadata.version")
        }
        (JvmSymptom::Exception, "NullPointerException")
            if thrown.method().starts_with("Acceptor.$anonfun$closeAll$")
                && thrown.frames.iter().any(|frame| frame.contains(".Acceptor.close(")) =>
        {
            Some("a server that shuts down before it has opened its port ignores this error")
        }
        // KAFKA-16217
        (JvmSymptom::Exception, "IllegalStateException")
            if thrown.method() == "TransactionManager.handleCachedTransactionRequestResult"
                && thrown.frames.iter().any(|frame| frame.contains(".Sender.run(")) =>
        {
            Some("a closing producer that cannot abort its transaction forces the close")
        }
        (
            JvmSymptom::DeadThread,
            "IOException" | "FileNotFoundException" | "SyncFailedException" | "SocketException",
        ) if line?.logger.ends_with(".ZooKeeperCriticalThread") => {
            Some("ZooKeeper deliberately stops serving after an I/O error in a request processor")
        }
        _ => None,
    }
}

pub fn for_loop(found: &RetryLoop, role: &Role) -> Option<&'static str> {
    let has_only = |allowed: &[ErrorCode]| found.errors.iter().all(|code| allowed.contains(code));
    match (found.sender, found.api) {
        _ if has_disabled_backoff(found, role) => Some("the configuration disables the backoff"),
        // `FetchCollector.handleInitializeErrors`
        (Sender::Client, Api::Fetch) => Some("a consumer has no backoff for failed fetches"),
        // `KafkaRaftClient.maybeHandleCommonResponse`
        (Sender::Raft, Api::Fetch)
            if has_only(&[ErrorCode::NOT_LEADER_OR_FOLLOWER, ErrorCode::UNKNOWN_LEADER_EPOCH]) =>
        {
            Some("a KRaft replica looks for the leader without a backoff")
        }
        // `TransactionMarkerRequestCompletionHandler`
        (Sender::Server, Api::WriteTxnMarkers)
            if has_only(&[
                ErrorCode::NOT_ENOUGH_REPLICAS,
                ErrorCode::NOT_LEADER_OR_FOLLOWER,
                ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
                ErrorCode::KAFKA_STORAGE_ERROR,
            ]) =>
        {
            Some("a coordinator has no backoff for markers to an unavailable partition")
        }
        _ => None,
    }
}

fn has_disabled_backoff(found: &RetryLoop, role: &Role) -> bool {
    match role {
        Role::Client(config) => {
            let (producer, consumer) = parts_of(config);
            let producer = producer.map(|part| (part.retry_backoff, &part.written_properties));
            let consumer = consumer.map(|part| (part.retry_backoff, &part.written_properties));
            producer.into_iter().chain(consumer).any(|(backoff, properties)| {
                backoff <= NEGLIGIBLE_BACKOFF || is_negligible(properties, "retry.backoff.max.ms")
            })
        }
        Role::Kafka(config) => {
            let key = match found.api {
                _ if found.sender == Sender::Raft => "controller.quorum.retry.backoff.ms",
                Api::Fetch | Api::OffsetForLeaderEpoch => "replica.fetch.backoff.ms",
                Api::ControlledShutdown => "controlled.shutdown.retry.backoff.ms",
                Api::AddPartitionsToTxn => "add.partitions.to.txn.retry.backoff.ms",
                _ => return false,
            };
            is_negligible(&config.originals, key)
        }
        Role::ZooKeeper(_) | Role::Java(_) => false,
    }
}

fn is_negligible(settings: &SortedMap<String, String>, key: &str) -> bool {
    let millis = settings.get(key).and_then(|value| value.parse::<u64>().ok());
    millis.is_some_and(|millis| millis <= NEGLIGIBLE_BACKOFF.as_millis())
}
