//! Collects the inputs and results of a finished run.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use kafka_client::cluster_contents::{FetchedLog, Visibility};
use kafka_wire::id::{Offset, TopicPartition};
use kafka_wire::record_batch::{self, RecordBatchHeader};
use machine::SortedMap;
use scenario::application::IdLocation;

use crate::ids;
use crate::input::ID_HEADER;
use crate::journal::Journal;
use crate::results::{ResultItem, Sink};
use crate::setup::RunSetup;

pub type Logs = SortedMap<TopicPartition, FetchedLog>;

/// A record of an input topic, or an accepted HTTP request.
pub(crate) struct InputRecord {
    pub id: String,
    /// The topic is empty for an HTTP request.
    pub partition: TopicPartition,
    pub offset: Offset,
    /// The base offset of the record's batch.
    pub batch: Offset,
}

impl InputRecord {
    pub fn of_request(id: u64) -> Self {
        Self {
            id: id.to_string(),
            partition: TopicPartition::new("", 0),
            offset: Offset(id.cast_signed()),
            batch: Offset(0),
        }
    }
}

pub struct Observation {
    /// The inputs whose results the application owes, sorted by id.
    pub(crate) inputs: Vec<InputRecord>,
    pub(crate) aborted: Vec<InputRecord>,
    pub(crate) results: Vec<ResultItem>,
    /// The inputs at the end of a partition that the application apparently never processed.
    pub(crate) unprocessed: BTreeSet<String>,
    pub(crate) has_results_after_stop: bool,
    pub(crate) shared_idempotency_key: Option<String>,
}

fn read_input(setup: &RunSetup, logs: &Logs, visibility: Visibility) -> Vec<InputRecord> {
    let application = &setup.application;
    let location = IdLocation::Header(ID_HEADER.to_owned());
    let mut inputs = BTreeMap::new();
    for (name, log) in logs.iter().filter(|(name, _)| application.is_input(&name.topic)) {
        for payload in payloads(log, visibility) {
            let Ok(header) = RecordBatchHeader::read(payload) else { continue };
            // The application may have written copies and other records to its own input.
            let _ = record_batch::visit_records(&header, payload, &mut |offset, record, raw| {
                let Some(id) = ids::locate(record, raw, &location) else { return };
                let id = ids::display(&id);
                // A copy in another input topic must not replace the original.
                let number = id.parse::<u64>().unwrap_or_default();
                if number < ids::FIRST || *setup.source().topic(number) != *name.topic {
                    return;
                }
                let input = InputRecord {
                    id: id.clone(),
                    partition: name.clone(),
                    offset,
                    batch: header.base_offset,
                };
                inputs.entry(id).or_insert(input);
            });
        }
    }
    inputs.into_values().collect()
}

/// Tells a consumer that has stopped from a filter: the uncommitted inputs after its last result
/// were never fetched, or are many more than it has skipped anywhere before.
fn find_unprocessed(
    inputs: &[InputRecord],
    results: &[ResultItem],
    journal: &Journal,
) -> BTreeSet<String> {
    let with_result: BTreeSet<_> = results.iter().flat_map(|result| &result.ids).collect();
    let mut unprocessed = BTreeSet::new();
    for partition in BTreeSet::from_iter(inputs.iter().map(|input| &input.partition)) {
        let in_partition =
            Vec::from_iter(inputs.iter().filter(|input| input.partition == *partition));
        let mut gaps = in_partition.split(|input| with_result.contains(&input.id));
        let tail = gaps.next_back().unwrap_or_default();
        let committed = journal.consumption.committed_by_all(partition);
        let longest = gaps.map(<[_]>::len).max();
        // Without any id in the results, only the commits show how far the consumer has come.
        let is_unusual = match longest {
            Some(longest) => tail.len() > 2 * longest,
            None => committed.is_some(),
        };

        for input in tail {
            let offset = Some(&input.offset);
            let was_fetched = journal.consumption.fetched_until.get(partition) > offset;
            // The committed offset is that of the next record to process.
            let has_stopped_here = longest == Some(0) && committed == offset;
            if !was_fetched || has_stopped_here || (is_unusual && committed < offset) {
                unprocessed.insert(input.id.clone());
            }
        }
    }
    unprocessed
}

impl Observation {
    /// `logs` are the complete logs of the application's topics, without open transactions.
    ///
    /// # Errors
    /// The reason why the results cannot be read.
    pub fn read(setup: &RunSetup, logs: &Logs) -> Result<Self, String> {
        let application = &setup.application;
        let mut results = setup.read_rows()?;
        let journal = setup.journal.borrow();

        // A row that was there before the run proves nothing. It may be a fixture that gets
        // updated.
        let initial: BTreeSet<_> = journal.initial_rows.iter().map(ResultItem::fields).collect();
        if let Some(row) =
            results.iter().find(|row| !row.ids.is_empty() && initial.contains(&row.fields()))
            && application.process.reset.is_none()
            && application.process.postgres_template.is_none()
        {
            return Err(format!(
                "{} contained record {} before the run. Provide a `reset` command that removes the \
                 results of earlier runs",
                row.sink, row.ids[0]
            ));
        }
        results.retain(|row| row.ids.is_empty() || !initial.contains(&row.fields()));

        // An acknowledged record may have been lost, so results in topics are read from the logs.
        for result in &journal.results.acknowledged {
            if !matches!(result.sink, Sink::Topic(_)) {
                results.push(result.clone());
            }
        }
        for (name, log) in logs.iter().filter(|(name, _)| setup.is_result_topic(&name.topic)) {
            for payload in payloads(log, Visibility::Committed) {
                let TopicPartition { topic, partition } = name;
                results.extend(ResultItem::of_batch(
                    payload,
                    topic,
                    *partition,
                    application,
                    &setup.decoder(),
                    journal.last_id,
                ));
            }
        }

        let mut inputs = read_input(setup, logs, Visibility::Committed);
        let unprocessed = find_unprocessed(&inputs, &results, &journal);
        inputs.extend(
            setup.http_load.borrow().accepted.iter().map(|id| InputRecord::of_request(*id)),
        );

        Ok(Self {
            inputs,
            aborted: read_input(setup, logs, Visibility::Aborted),
            results,
            unprocessed,
            has_results_after_stop: journal.has_results_after_stop(),
            shared_idempotency_key: journal.idempotence.shared_key.clone(),
        })
    }

    pub fn input_ids(&self) -> Vec<u64> {
        self.inputs.iter().flat_map(|input| input.id.parse()).collect()
    }
}

/// The encoded batches. The Apache engine lists each record separately, and only the first record
/// of a batch has its payload.
fn payloads(log: &FetchedLog, visibility: Visibility) -> impl Iterator<Item = &Bytes> {
    let batches = log.batches.iter().filter(move |batch| batch.visibility == visibility);
    batches.filter_map(|batch| batch.payload.as_deref())
}
