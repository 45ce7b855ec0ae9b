//! Collects the inputs and results of a finished run, and derives expectations from fault-free
//! runs.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use kafka_client::cluster_contents::{FetchedBatch, FetchedLog, Visibility};
use kafka_wire::id::{Offset, TopicPartition};
use kafka_wire::record_batch::{self, RecordBatchHeader};
use machine::SortedMap;
use scenario::application::IdLocation;

use crate::baseline::{Baseline, Differences};
use crate::ids;
use crate::input::ID_HEADER;
use crate::journal::Journal;
use crate::results::{ResultItem, Sink};
use crate::setup::RunSetup;

/// The second baseline run reverses the order of the partitions within this many inputs.
const REORDERED_INPUTS: usize = 12;
/// The minimum number of consecutive inputs that the third baseline run omits.
const OMITTED_INPUTS: usize = 7;

pub type Logs = SortedMap<TopicPartition, FetchedLog>;

/// A record of the input topic, or an accepted HTTP request.
pub(crate) struct InputRecord {
    pub id: String,
    pub partition: i32,
    pub offset: Offset,
    /// The base offset of the record's batch.
    pub batch: Offset,
}

pub struct Observation {
    /// The inputs whose results the application owes, sorted by id.
    pub(crate) inputs: Vec<InputRecord>,
    pub(crate) aborted: Vec<InputRecord>,
    pub(crate) results: Vec<ResultItem>,
    /// The inputs at the end of a partition that the application apparently never processed.
    pub(crate) unprocessed: BTreeSet<String>,
    has_results_after_stop: bool,
}

fn read_input(topic: &str, logs: &Logs, visibility: Visibility) -> Vec<InputRecord> {
    let location = IdLocation::Header(ID_HEADER.to_owned());
    let mut inputs = BTreeMap::new();
    for (name, log) in logs.iter().filter(|(name, _)| *name.topic == *topic) {
        for batch in log.batches.iter().filter(|batch| batch.visibility == visibility) {
            let Ok(header) = RecordBatchHeader::read(payload_of(batch)) else { continue };
            // The application may have written copies and other records to its own input.
            let _ = record_batch::visit_records(
                &header,
                payload_of(batch),
                &mut |offset, record, raw| {
                    let Some(id) = ids::locate(record, raw, &location) else { return };
                    let id = ids::display(&id);
                    let input = InputRecord {
                        id: id.clone(),
                        partition: name.partition,
                        offset,
                        batch: batch.base,
                    };
                    inputs.entry(id).or_insert(input);
                },
            );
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
    for partition in BTreeSet::from_iter(inputs.iter().map(|input| input.partition)) {
        let in_partition =
            Vec::from_iter(inputs.iter().filter(|input| input.partition == partition));
        let mut gaps = in_partition.split(|input| with_result.contains(&input.id));
        let tail = gaps.next_back().unwrap_or_default();
        let committed = journal.consumption.highest_commits.get(&partition);
        let longest = gaps.map(<[_]>::len).max();
        // Without any id in the results, only the commits show how far the consumer has come.
        let is_unusual = match longest {
            Some(longest) => tail.len() > 2 * longest,
            None => committed.is_some(),
        };

        for input in tail {
            let offset = Some(&input.offset);
            let was_fetched = journal.consumption.fetched_until.get(&partition) > offset;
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
        let initial: BTreeSet<_> = journal.initial_rows.iter().map(|row| &row.fields).collect();
        if let Some(row) =
            results.iter().find(|row| !row.ids.is_empty() && initial.contains(&row.fields))
            && application.process.reset.is_none()
        {
            return Err(format!(
                "{} contained record {} before the run. Provide a `reset` command that removes the \
                 results of earlier runs",
                row.sink, row.ids[0]
            ));
        }
        results.retain(|row| row.ids.is_empty() || !initial.contains(&row.fields));

        // An acknowledged record may have been lost, so results in topics are read from the logs.
        for result in &journal.results.acknowledged {
            if !matches!(result.sink, Sink::Topic(_)) {
                results.push(result.clone());
            }
        }
        for (name, log) in logs.iter().filter(|(name, _)| setup.is_result_topic(&name.topic)) {
            for batch in
                log.batches.iter().filter(|batch| batch.visibility == Visibility::Committed)
            {
                let TopicPartition { topic, partition } = name;
                results.extend(ResultItem::of_batch(
                    payload_of(batch),
                    topic,
                    *partition,
                    application,
                    journal.last_id,
                ));
            }
        }

        let topic = application.input.topic.as_deref().unwrap_or_default();
        let mut inputs = read_input(topic, logs, Visibility::Committed);
        let unprocessed = find_unprocessed(&inputs, &results, &journal);
        inputs.extend(setup.http_load.borrow().accepted.iter().map(|id| InputRecord {
            id: id.to_string(),
            partition: 0,
            offset: Offset(id.cast_signed()),
            batch: Offset(0),
        }));

        Ok(Self {
            inputs,
            aborted: read_input(topic, logs, Visibility::Aborted),
            results,
            unprocessed,
            has_results_after_stop: journal.has_results_after_stop(),
        })
    }

    pub fn input_ids(&self) -> Vec<u64> {
        self.inputs.iter().flat_map(|input| input.id.parse()).collect()
    }
}

/// What the application does with certain inputs if there are no faults.
pub struct Expected {
    pub(crate) baseline: Baseline,
    /// The inputs that must have some result, although the baseline never processed them.
    pub(crate) unprocessed: BTreeSet<String>,
    pub(crate) accepted_inputs: usize,
    pub(crate) has_results_after_stop: bool,
}

/// The input of one fault-free run.
pub struct BaselineInput {
    pub ids: Vec<u64>,
    /// Whether the run uses another seed and rate.
    pub is_varied: bool,
}

impl Expected {
    /// The inputs of the baseline for a run in which the `committed` records were produced.
    pub fn inputs_for(setup: &RunSetup, committed: &[u64]) -> Vec<u64> {
        let load = setup.http_load.borrow();
        let requests = load.sent.range(..load.first_final_id.unwrap_or(u64::MAX));
        let ids: BTreeSet<_> = committed.iter().chain(requests).chain(&load.accepted).collect();
        ids.into_iter().copied().filter(|id| setup.resources().source.is_in_baseline(*id)).collect()
    }

    /// Calls `run` for each fault-free run that is needed.
    ///
    /// # Errors
    /// The first error from `run`.
    pub fn learn(
        setup: &RunSetup,
        ids: &[u64],
        partitions: usize,
        run: &dyn Fn(BaselineInput) -> Result<Observation, String>,
    ) -> Result<Self, String> {
        let application = &setup.application;
        let first = run(BaselineInput { ids: ids.to_vec(), is_varied: false })?;

        // The second run varies the order across partitions, to reveal what depends on it.
        let mut reordered = ids.to_vec();
        for chunk in reordered.chunks_mut(REORDERED_INPUTS) {
            chunk.sort_by_key(|id| -setup.resources().source.partition(*id, partitions));
        }
        let second = run(BaselineInput { ids: reordered, is_varied: true })?;

        let run_with_loss = || {
            let third = ids.len() / 3;
            let count = OMITTED_INPUTS.max(application.input.samples.len()).min(third);
            let ids = [&ids[..third], &ids[third + count..]].concat();
            run(BaselineInput { ids, is_varied: false }).map(|third| third.results)
        };

        let names = Vec::from_iter(ids.iter().map(u64::to_string));
        let runs = [&first.results[..], &second.results];
        Ok(Self {
            baseline: Baseline::learn(application, &names, runs, run_with_loss)?,
            unprocessed: &first.unprocessed | &second.unprocessed,
            accepted_inputs: first.inputs.len(),
            has_results_after_stop: first.has_results_after_stop || second.has_results_after_stop,
        })
    }

    /// Compares results with the baseline, and drops the differences that are allowed.
    pub(crate) fn compare(&self, setup: &RunSetup, results: &[ResultItem]) -> Differences {
        let application = &setup.application;
        let mut differences = self.baseline.compare(results);
        let Differences { missing, changed, unexpected, matched, phantom, .. } = &mut differences;
        let load = setup.http_load.borrow();
        let is_owed = |id: &String| {
            if sinks_with(unexpected, id).any(|sink| sink.is_dead_letters(application)) {
                return false;
            }
            // A failed request that is stored like a successful one must have its other results
            // too.
            application.input.http.is_none()
                || id.parse().is_ok_and(|id| load.accepted.contains(&id))
                || sinks_with(matched, id).any(|sink| matches!(sink, Sink::Rows(_)))
        };

        if application.input.http.is_some() {
            let rows = missing.iter().filter(|(sink, _)| matches!(sink, Sink::Rows(_)));
            let mut not_stored = rows.flat_map(|(_, ids)| ids).filter(|id| !is_owed(id));
            *phantom = not_stored
                .find(|id| sinks_with(matched, id).any(|sink| matches!(sink, Sink::Topic(_))))
                .cloned();
        }

        for ids in missing.values_mut() {
            ids.retain(is_owed);
        }
        missing.retain(|_, ids| !ids.is_empty());
        changed.retain(|change| change.id.as_ref().is_none_or(is_owed));
        differences
    }

    /// Whether a running application has produced everything that is expected of it.
    pub fn is_met(&self, setup: &RunSetup) -> bool {
        let Ok(mut results) = setup.read_rows() else { return false };
        results.extend(setup.journal.borrow().results.acknowledged.iter().cloned());
        let Differences { missing, changed, unexpected, phantom, .. } =
            self.compare(setup, &results);
        // An unexpected row may be about to be deleted.
        !unexpected.keys().any(|sink| matches!(sink, Sink::Rows(_)))
            && phantom.is_none()
            && missing.is_empty()
            && changed.is_empty()
            && self.unprocessed.is_empty()
    }
}

fn sinks_with<'a>(
    ids_by_sink: &'a BTreeMap<Sink, BTreeSet<String>>,
    id: &'a str,
) -> impl Iterator<Item = &'a Sink> {
    ids_by_sink.iter().filter(move |(_, ids)| ids.contains(id)).map(|(sink, _)| sink)
}

fn payload_of(batch: &FetchedBatch) -> &Bytes {
    batch.payload.as_ref().expect("a run with an application keeps payloads")
}
