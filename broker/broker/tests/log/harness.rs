//! A log manager with one log, `t-0`. Blocked calls are retried, and time advances only under the
//! test's control.
use std::sync::Arc;

use broker::config::{KafkaConfig, TopicConfig};
use broker::event::{BrokerContext, BrokerEvent};
use broker::log::{AppendOrigin, Log, LogAppendInfo, LogError, LogEvent, LogManager};
use broker::mechanism::Mechanisms;
use bytes::Bytes;
use kafka_wire::id::{LeaderEpoch, Offset, TopicPartition};
use kafka_wire::record_batch::{Record, RecordBatchHeader, build_batch, split_batches};
use kafka_wire::release::table;
use machine::{DiskError, Duration, Input, SortedMap};

use crate::environment::{FaultyDisk, TestEnvironment};

pub struct LogHarness {
    environment: TestEnvironment,
    pub config: KafkaConfig,
    pub manager: LogManager,
    pub events: Vec<BrokerEvent>,
    pub log_events: Vec<LogEvent>,
}

pub fn config(properties: &[(&str, &str)]) -> KafkaConfig {
    let fixed = [("broker.id", "1"), ("zookeeper.connect", "zk:2181"), ("log.dirs", "/data")];
    let properties = fixed.iter().chain(properties);
    let properties: Vec<_> =
        properties.map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
    let mechanisms = Mechanisms::of(table::V2_5);
    let config = KafkaConfig::from_properties(&properties, table::V2_5, mechanisms);
    config.expect("the properties are valid").0
}

/// A batch with one record per value.
pub fn batch(timestamp: i64, values: &[&str]) -> Bytes {
    let record = |value: &&str| {
        let value = Some(Bytes::copy_from_slice(value.as_bytes()));
        Record { timestamp, key: None, value }
    };
    build_batch(&values.iter().map(record).collect::<Vec<_>>())
}

pub fn headers(records: &Bytes) -> Vec<RecordBatchHeader> {
    let batches = split_batches(records).expect("the batches are complete");
    batches.into_iter().map(|(header, _)| header).collect()
}

fn partition() -> TopicPartition {
    TopicPartition::new("t", 0)
}

impl LogHarness {
    /// An empty log on an empty disk.
    pub fn new(properties: &[(&str, &str)]) -> Self {
        let mut harness = Self::start(FaultyDisk::new(1, 0), config(properties));
        harness.create_log(|_| {});
        harness
    }

    /// Starts a log manager and loads the logs on the disk.
    pub fn start(disk: FaultyDisk, config: KafkaConfig) -> Self {
        let mut harness = Self::unloaded(disk, config);
        harness.settle();
        harness
    }

    /// Starts to load the logs on the disk.
    pub fn unloaded(disk: FaultyDisk, config: KafkaConfig) -> Self {
        let mut harness = Self {
            environment: TestEnvironment::new(disk),
            manager: LogManager::new(Arc::new(config.clone())),
            config,
            events: Vec::new(),
            log_events: Vec::new(),
        };
        harness.call(|manager, cx| manager.load_logs(&SortedMap::new(), cx));
        harness
    }

    /// Starts the next process on the same disk.
    pub fn restart(mut self) -> Self {
        self.disk().kill();
        Self::start(self.environment.disk, self.config)
    }

    /// Performs a clean shutdown.
    pub fn close(&mut self) {
        self.call(|manager, cx| manager.shutdown(cx));
        self.settle();
        assert_eq!(self.log_events.pop(), Some(LogEvent::Closed));
    }

    pub fn disk(&mut self) -> &mut FaultyDisk {
        &mut self.environment.disk
    }

    pub fn call<R>(
        &mut self,
        call: impl FnOnce(&mut LogManager, &mut BrokerContext<'_>) -> R,
    ) -> R {
        let (result, events) = self.environment.call(|cx| call(&mut self.manager, cx));
        let is_routine = |event: &BrokerEvent| matches!(event, BrokerEvent::LogConfigured { .. });
        self.events.extend(events.into_iter().filter(|event| !is_routine(event)));
        result
    }

    /// Handles one due input: a wake-up or a disk response.
    pub fn step(&mut self) -> bool {
        let is_due = self.manager.wake_at().is_some_and(|at| at <= self.environment.now);
        let input = if is_due { Some(Input::Woke) } else { self.disk().respond() };
        let Some(input) = input else { return false };
        let mut events = Vec::new();
        self.call(|manager, cx| manager.handle(&input, cx, &mut events));
        self.log_events.extend(events);
        true
    }

    pub fn settle(&mut self) {
        assert!((0..100_000).any(|_| !self.step()), "something is always due");
    }

    pub fn advance(&mut self, seconds: u64) {
        let end = self.environment.now + Duration::from_secs(seconds);
        self.settle();
        while let Some(at) = self.manager.wake_at().filter(|at| *at <= end) {
            self.environment.now = at;
            self.settle();
        }
        self.environment.now = end;
    }

    /// Handles this many inputs, whenever they are due.
    pub fn advance_steps(&mut self, steps: u8) {
        for _ in 0..steps {
            if !self.step() {
                self.environment.now = self.manager.wake_at().expect("tasks are periodic");
            }
        }
    }

    fn retry<R>(
        &mut self,
        mut call: impl FnMut(&mut LogManager, &mut BrokerContext<'_>) -> Result<R, LogError>,
    ) -> Result<R, LogError> {
        loop {
            match self.call(&mut call) {
                Err(LogError::Disk(DiskError::WouldBlock(_))) => _ = self.step(),
                result => return result,
            }
        }
    }

    pub fn create_log(&mut self, change: impl FnOnce(&mut TopicConfig)) {
        let mut config = self.config.topic_defaults.clone();
        change(&mut config);
        let config = Arc::new(config);
        let created =
            self.retry(|manager, cx| Ok(manager.get_or_create_log(&partition(), &config, cx)?));
        created.expect("the disk is healthy");
    }

    pub fn delete_log(&mut self) -> Result<(), DiskError> {
        self.call(|manager, cx| manager.async_delete(&partition(), cx))
    }

    pub fn has_log(&self) -> bool {
        self.manager.get(&partition()).is_some()
    }

    pub fn log(&self) -> &Log {
        self.manager.get(&partition()).expect("the log exists")
    }

    pub fn with_log<R>(
        &mut self,
        mut call: impl FnMut(&mut Log, &mut BrokerContext<'_>) -> Result<R, LogError>,
    ) -> Result<R, LogError> {
        self.retry(|manager, cx| {
            let id = manager.id_of(&partition()).expect("the log exists");
            call(manager.log_mut(id), cx)
        })
    }

    pub fn append(&mut self, batch: &Bytes, epoch: i32) -> LogAppendInfo {
        let appended = self.with_log(|log, cx| {
            log.append_as_leader(batch, LeaderEpoch(epoch), AppendOrigin::Client, cx)
        });
        appended.expect("the batch is valid")
    }

    /// Appends a batch for each value.
    pub fn append_values(&mut self, timestamp: i64, values: &[&str]) {
        for value in values {
            self.append(&batch(timestamp, &[value]), 0);
        }
    }

    pub fn read(&mut self, from: i64, max_bytes: usize) -> Bytes {
        let read =
            self.with_log(|log, cx| log.read(Offset(from), log.log_end_offset(), max_bytes, cx));
        read.expect("the offset is in the log")
    }

    pub fn truncate(&mut self, to: i64) {
        let truncated = self.with_log(|log, cx| Ok(log.truncate_to(Offset(to), cx)?));
        truncated.expect("the disk is healthy");
    }

    pub fn commit(&mut self, to: i64) {
        let updated = self.with_log(|log, _| {
            log.update_high_watermark(Offset(to));
            Ok(())
        });
        updated.expect("no disk is used");
    }

    /// The log start and log end offsets.
    pub fn bounds(&self) -> (i64, i64) {
        (self.log().log_start_offset().0, self.log().log_end_offset().0)
    }

    pub fn segments(&self) -> Vec<i64> {
        self.log().segment_base_offsets().map(|offset| offset.0).collect()
    }

    pub fn file(&self, path: &str) -> &[u8] {
        let files = self.environment.disk.files();
        files.get(&format!("/data/{path}")).unwrap_or_else(|| panic!("{path} does not exist"))
    }

    pub fn text(&self, path: &str) -> String {
        String::from_utf8_lossy(self.file(path)).into_owned()
    }

    /// Names and sizes of the files in a directory.
    pub fn listing(&self, dir: &str) -> String {
        let files = self.environment.disk.files().iter();
        let inside = files.filter_map(|(path, bytes)| Some((path.strip_prefix(dir)?, bytes)));
        inside.map(|(name, bytes)| format!("{name} {}\n", bytes.len())).collect()
    }

    /// Names and sizes of the log's files as they would be in Kafka.
    pub fn displayed_files(&self) -> String {
        let files = self.log().file_sizes().into_iter();
        files.map(|(name, size)| format!("{name} {size}\n")).collect()
    }
}
