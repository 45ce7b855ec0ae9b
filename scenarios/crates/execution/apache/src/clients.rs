//! The line protocol of `Clients.java`, which runs workloads on the Java producer and consumer.

use std::str::{FromStr, Split};
use std::sync::Arc;

use broker::config::definition::Scope;
use bytes::Bytes;
use cluster::unmodelled::limitation;
use kafka_client::cluster_contents::{ClusterContents, FetchedBatch, Visibility};
use kafka_client::event::{KafkaClientEvent, RequestFailure};
use kafka_client::{ClientConfig, ClientKind, ConsumerConfig, GroupProtocol, ProducerConfig};
use kafka_wire::Api;
use kafka_wire::error::ErrorCode;
use kafka_wire::id::{Offset, ProducerIdAndEpoch, TopicPartition, TransactionResult};
use kafka_wire::record_batch::{Record, RecordBatchHeader, build_batch, decompress_records};
use machine::{Duration, SortedMap};
use scenario::application_secrets::expand_variables;
use scenario::client_properties::is_withheld;

/// The source code of the class `Clients`.
pub const SOURCE: &str = include_str!("java/Clients.java");

/// The first version of EndTxn with transaction version 2 (KIP-890).
pub(crate) const END_TXN_WITH_VERSION_2: i16 = 5;

/// Builds the line that starts a client: tab-separated `key=value` pairs. Keys prefixed with
/// `producer.` or `consumer.` are Kafka client settings.
pub fn start_line(client: &ClientConfig, bootstrap: &str) -> String {
    let mut settings = StartLine(Vec::new());
    settings.set("id", &client.id);
    settings.set("bootstrap", bootstrap);
    match &client.kind {
        ClientKind::Producer(producer) => settings.add_producer(producer, &client.id),
        ClientKind::Consumer(consumer) => settings.add_consumer(consumer, &client.id),
        ClientKind::Admin(_) => unreachable!("admin tools are started with a command line"),
    }
    settings.0.join("\t")
}

/// Describes the options of a producer or consumer that [`start_line`] cannot pass to Java.
pub fn unsupported(client: &ClientConfig) -> Vec<String> {
    let (producer, consumer) = parts_of(client);
    let version = producer.and_then(|producer| producer.transactions.as_ref()?.version);
    let has_version_2 = client.release.has_api(Api::EndTxn, END_TXN_WITH_VERSION_2);
    let options = [
        (client.start_delay > Duration::ZERO, "a start delay"),
        (!client.injected_bugs.is_empty(), "injected bugs"),
        (producer.is_some_and(|producer| producer.samples.is_some()), "sample records"),
        // The Java producer always uses the cluster's version.
        (version == Some(1) && has_version_2, "`transaction-version = 1`"),
    ];
    let used = options.into_iter().filter(|(is_used, _)| *is_used);
    let mut used = Vec::from_iter(used.map(|(_, option)| option.to_owned()));
    for (scope, written) in [
        (Scope::Producer, producer.map(|producer| &producer.written_properties)),
        (Scope::Consumer, consumer.map(|consumer| &consumer.written_properties)),
    ] {
        for (name, value) in written.into_iter().flatten() {
            if is_withheld(name) && limitation(scope, name, value, client.release).is_some() {
                used.push(format!("`{name}` (a `java` client can set it)"));
            }
        }
    }
    used.iter().map(|option| format!("{option} in client `{}`", client.id)).collect()
}

/// A consume-transform-produce client has both parts, and an admin tool has neither.
pub fn parts_of(client: &ClientConfig) -> (Option<&ProducerConfig>, Option<&ConsumerConfig>) {
    match &client.kind {
        ClientKind::Producer(producer) => (Some(producer), None),
        ClientKind::Consumer(consumer) => (consumer.output.as_deref(), Some(consumer)),
        ClientKind::Admin(_) => (None, None),
    }
}

struct StartLine(Vec<String>);

impl StartLine {
    fn set(&mut self, key: &str, value: impl ToString) {
        self.0.push(format!("{key}={}", value.to_string()));
    }

    fn set_if_some(&mut self, key: &str, value: Option<impl ToString>) {
        if let Some(value) = value {
            self.set(key, value);
        }
    }

    /// Adds the properties that the scenario sets. A later pair overrides an earlier one.
    fn add_written(&mut self, client: &str, properties: &SortedMap<String, String>) {
        // The engine has rejected a withheld property, unless it has its default.
        for (name, value) in properties.iter().filter(|(name, _)| !is_withheld(name)) {
            // The Apache engine has already rejected a variable that is not set.
            let value = expand_variables(value).unwrap_or_else(|_| value.clone());
            let pair = format!("{client}.{name}={value}");
            if !self.0.contains(&pair) {
                self.0.push(pair);
            }
        }
    }

    fn add_producer(&mut self, config: &ProducerConfig, id: &str) {
        self.set("output", &config.topic);
        self.set_if_some("partition", config.partition);
        self.set("interval.micros", config.interval.as_micros());
        self.set("records", config.records_per_batch.max(1));
        self.set("bytes", config.record_bytes);
        self.set_if_some("keys", config.keys);
        self.set_if_some("tombstone.every", config.tombstone_every);
        self.set_if_some("batches", config.batches_max);

        self.set("producer.acks", config.acks);
        self.set("producer.enable.idempotence", config.idempotent);
        self.set("producer.retries", config.retries);
        self.set("producer.retry.backoff.ms", config.retry_backoff.as_millis());
        self.set("producer.linger.ms", config.linger.as_millis());
        self.set("producer.max.in.flight.requests.per.connection", config.in_flight_max);
        self.set("producer.request.timeout.ms", config.request_timeout.as_millis());
        self.set("producer.delivery.timeout.ms", config.delivery_timeout.as_millis());
        self.set("producer.batch.size", config.batch_bytes);
        self.set("producer.buffer.memory", config.buffer_bytes);
        self.set_if_some("producer.max.block.ms", config.block_max.map(|time| time.as_millis()));
        self.set("producer.metadata.max.age.ms", config.metadata_age_max.as_millis());
        self.add_written("producer", &config.written_properties);

        if let Some(transactions) = &config.transactions {
            self.set("producer.transactional.id", transactions.id.as_deref().unwrap_or(id));
            self.set("producer.transaction.timeout.ms", transactions.timeout.as_millis());
            self.set("transaction.micros", transactions.duration.as_micros());
            self.set_if_some("abort.every", transactions.abort_every);
        }
    }

    fn add_consumer(&mut self, config: &ConsumerConfig, id: &str) {
        self.set("input", &config.topic);
        if let Some(partitions) = &config.partitions {
            self.set("partitions", Vec::from_iter(partitions.iter().map(i32::to_string)).join(","));
        }

        let reset = if config.from_beginning { "earliest" } else { "latest" };
        self.set("consumer.auto.offset.reset", reset);
        let isolation = if config.read_committed { "read_committed" } else { "read_uncommitted" };
        self.set("consumer.isolation.level", isolation);
        self.set("consumer.request.timeout.ms", config.request_timeout.as_millis());
        self.set("consumer.fetch.max.wait.ms", config.fetch_wait_max.as_millis());
        self.set("consumer.retry.backoff.ms", config.retry_backoff.as_millis());
        self.set("consumer.metadata.max.age.ms", config.metadata_age_max.as_millis());
        self.set("consumer.max.poll.records", config.poll_records_max);
        self.set_if_some("consumer.client.rack", config.rack.as_ref());
        self.set("processing.micros", config.processing_time.as_micros());

        let auto_commit = config.group.as_ref().and_then(|group| group.auto_commit);
        self.set("consumer.enable.auto.commit", auto_commit.is_some());
        self.set_if_some(
            "consumer.auto.commit.interval.ms",
            auto_commit.map(|time| time.as_millis()),
        );

        if let Some(group) = &config.group {
            self.set("consumer.group.id", &group.id);
            self.set_if_some("consumer.group.instance.id", group.instance_id.as_ref());
            self.set("consumer.max.poll.interval.ms", group.poll_interval_max.as_millis());
            if let GroupProtocol::Consumer { assignor } = &group.protocol {
                self.set("consumer.group.protocol", "consumer");
                self.set_if_some("consumer.group.remote.assignor", assignor.as_ref());
            } else {
                self.set("consumer.session.timeout.ms", group.session_timeout.as_millis());
                self.set("consumer.heartbeat.interval.ms", group.heartbeat_interval.as_millis());
            }
            if group.protocol == GroupProtocol::Cooperative {
                let class = "org.apache.kafka.clients.consumer.CooperativeStickyAssignor";
                self.set("consumer.partition.assignment.strategy", class);
            }
        }

        self.add_written("consumer", &config.written_properties);
        if let Some(output) = &config.output {
            self.add_producer(output, id);
        }
    }
}

/// Parses a line into client events. Returns `None` if the line is malformed.
pub fn parse_line(line: &str, client: &ClientConfig) -> Option<Vec<KafkaClientEvent>> {
    use KafkaClientEvent::*;
    let (producer, consumer) = parts_of(client);
    let group = consumer.and_then(|consumer| consumer.group.as_ref());
    let mut fields = LineFields(line.split('\t'));

    let event = match fields.0.next()? {
        "ready" => return Some(Vec::new()),
        "blocked" => SendBlocked,
        "sent" => {
            let partition: TopicPartition = fields.next()?;
            let batch = fields.next()?;
            let (bytes, crc) = fields.record()?;
            let offered = Offered { partition: partition.clone(), batch, records: 1 };
            return Some(vec![offered, Produced { partition, batch, records: 1, crc, bytes }]);
        }
        "acknowledged" => Acknowledged {
            partition: fields.next()?,
            batch: fields.next()?,
            base: Offset(fields.next()?),
            records: 1,
            crc: fields.record()?.1,
            acks: producer?.acks,
            idempotent: producer?.idempotent,
        },
        "failed" => DeliveryFailed {
            partition: fields.next()?,
            batch: fields.next()?,
            reason: match fields.0.next()? {
                "expired" => RequestFailure::Expired,
                "blocked" => RequestFailure::BlockedTooLong,
                "unanswered" => RequestFailure::TimedOut,
                "disconnected" => RequestFailure::Disconnected,
                code => RequestFailure::Error(ErrorCode(code.parse().ok()?)),
            },
        },
        "initialized" => {
            let id = producer?.transactions.as_ref()?.id.as_ref().unwrap_or(&client.id);
            TransactionsInitialized {
                transactional_id: id[..].into(),
                producer: ProducerIdAndEpoch::NONE,
            }
        }
        "ending" => TransactionEnding { result: fields.transaction_result()? },
        "ended" => TransactionEnded { result: fields.transaction_result()?, next: None },
        "fatal" => TransactionsFailed {
            producer: ProducerIdAndEpoch::NONE,
            code: ErrorCode(fields.next()?),
            ending: None,
        },
        "assigned" => {
            let generation = fields.next()?;
            PartitionsAssigned {
                group: group?.id.clone(),
                generation,
                partitions: fields.partitions()?,
            }
        }
        "revoked" => {
            PartitionsRevoked { group: group?.id.clone(), partitions: fields.partitions()? }
        }
        "busy" => {
            let busy_for = Duration::from_micros(fields.next()?);
            FetchesDeferred { partitions: fields.partitions()?, busy_for }
        }
        "replaced" => ConsumerFailed { group: group?.id.clone(), code: ErrorCode(fields.next()?) },
        "committed" => OffsetFetched {
            group: group?.id.clone(),
            partition: fields.next()?,
            offset: Offset(fields.next()?),
        },
        "position" => PositionSet {
            partition: fields.next()?,
            offset: Offset(fields.next()?),
            reset: fields.next()?,
        },
        "consumed" => {
            let partition = fields.next()?;
            let offset = Offset(fields.next()?);
            let crc = fields.record()?.1;
            Consumed {
                partition,
                base: offset,
                last: offset,
                crc,
                records: 1,
                next: Offset(offset.0 + 1),
            }
        }
        "fetched" => FetchedNothing { partition: fields.next()?, from: None },
        "processed" => Processed {
            source: fields.next()?,
            offset: Offset(fields.next()?),
            to: fields.next()?,
            number: fields.next()?,
        },
        _ => return None,
    };
    Some(vec![event])
}

struct LineFields<'a>(Split<'a, char>);

impl LineFields<'_> {
    fn next<T: FromStr>(&mut self) -> Option<T> {
        self.0.next()?.parse().ok()
    }

    fn partitions(&mut self) -> Option<Arc<[TopicPartition]>> {
        self.0.by_ref().map(|name| name.parse().ok()).collect()
    }

    fn transaction_result(&mut self) -> Option<TransactionResult> {
        Some(if self.next()? { TransactionResult::Commit } else { TransactionResult::Abort })
    }

    /// Parses a record: timestamp, key, value length (-1 for null) and unpadded value.
    fn record(&mut self) -> Option<(Bytes, u32)> {
        let timestamp = self.next()?;
        let key = Some(self.0.next()?).filter(|key| !key.is_empty());
        let length = usize::try_from(self.next::<i64>()?).ok();
        let text = self.0.next()?;
        let value = length.map(|length| {
            let mut value = text.as_bytes().to_vec();
            value.resize(length, b'.');
            value.into()
        });
        Some(batch_of(Record { timestamp, key: key.map(|key| key.to_owned().into()), value }))
    }
}

/// Turns every record of a read-back into a batch of its own, as the Java clients report them.
/// The first record of a batch keeps the whole payload, for the checks of an application.
pub fn split_batches(contents: &mut ClusterContents) {
    for log in contents.logs.values_mut() {
        log.batches = log.batches.iter().flat_map(split).collect();
    }
}

fn split(batch: &FetchedBatch) -> Vec<FetchedBatch> {
    let payload = batch.payload.as_ref().expect("a run with real clients keeps payloads");
    let records = decompress_records(payload).unwrap_or_default();
    if batch.visibility == Visibility::Marker || !batch.is_valid || records.is_empty() {
        return vec![batch.clone()];
    }
    let mut singles = Vec::with_capacity(records.len());
    for (offset, record) in records {
        let (bytes, crc) = batch_of(record);
        let keyed_records = batch.keyed_records.iter().filter(|keyed| keyed.offset == offset);
        singles.push(FetchedBatch {
            base: offset,
            last: offset,
            crc,
            records: 1,
            size: bytes.len(),
            payload: if singles.is_empty() { batch.payload.clone() } else { None },
            keyed_records: keyed_records.cloned().collect(),
            ..*batch
        });
    }
    singles
}

/// Builds a single-record batch and returns it with its checksum. Real clients do not expose their
/// own batches.
pub fn batch_of(record: Record) -> (Bytes, u32) {
    let bytes = build_batch(&[record]);
    let crc = RecordBatchHeader::read(&bytes).expect("the batch was just built").crc;
    (bytes, crc)
}
