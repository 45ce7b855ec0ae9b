//! A naive observer, which shares no code with the history, notes when each record is sent,
//! answered and read. It must agree with the interruptions and counts of the report.
//!
//! `REHEARSAL_SEEDS=1..2000 cargo test --test main second_opinion -- --ignored` tries more.

use std::collections::{BTreeMap, BTreeSet};

use explore::chaos::ChaosSource;
use history::NodeEvent;
use kafka_client::event::KafkaClientEvent::{self, *};
use kafka_client::event::RequestFailure;
use machine::{Rng, RngKey};
use report::run::Run;
use report::time::Micros;
use runner::RunObserver;
use scenario::plan;
use tests::seeds_or;

const SECOND: u64 = 1_000_000;
const NEVER: u64 = u64::MAX;

#[test]
#[ignore = "full suite"]
fn a_naive_observer_agrees_with_the_report() {
    let mut interrupted = 0;
    for seed in seeds_or(1..=16) {
        let (run, observer, source) = run(seed);
        let context = format!("seed {seed}\n{source}");
        observer.compare_producer(&run, &context);
        observer.compare_consumer(&run, &context);
        interrupted += usize::from(!run.impact.outages.is_empty());
    }
    assert!(interrupted > 0, "the runs have to show something");
}

fn run(seed: u64) -> (Run, NaiveObserver, String) {
    let mut rng = Rng::for_key(seed, "second-opinion", 0, RngKey { component: 0, purpose: "load" });
    let mut draw = |choices: &[&'static str]| *rng.choose(choices).expect("there are choices");
    let platform = draw(&[
        "zookeeper = 3\nkafka-version = '2.3'",
        "zookeeper = 3\nkafka-version = '2.5'",
        "zookeeper = 3\nkafka-version = '3.9'",
        "controllers = 3\nkafka-version = '3.9'",
        "controllers = 3\nkafka-version = '4.1'",
    ]);
    let topic = draw(&[
        "partitions = 1, replication-factor = 1",
        "partitions = 3, replication-factor = 2",
        "partitions = 2, replication-factor = 3, min-insync-replicas = 2",
    ]);
    let rate = draw(&["1/s", "7/s", "40/s", "200/s"]);
    let linger = draw(&["0", "5", "100", "1500"]);
    let bytes = draw(&["20", "500", "9000"]);
    let records = draw(&["1", "1", "4"]);
    let acks = draw(&["0", "1", "'all'", "'all'"]);
    let patience =
        draw(&["", ", delivery-timeout = '8s', request-timeout = '3s'", ", retries = 0"]);
    let source = format!(
        "name = 'drawn'\nduration = '60s'\n\
         [cluster]\n{platform}\nbrokers = 3\ntopics = [{{ name = 't', {topic} }}]\n\
         [[clients]]\nid = 'p'\n\
         produce = {{ topic = 't', rate = '{rate}', linger = '{linger}ms', bytes = {bytes}, \
         records = {records}, acks = {acks}{patience} }}\n\
         [[clients]]\nid = 'c'\nconsume = {{ topic = 't' }}\n"
    );
    let base = scenario::parse(&source, "drawn")
        .unwrap_or_else(|problems| panic!("{}", scenario::render(&problems, false)));
    let cluster = base.build_cluster(None).expect("it defines its own cluster");
    let (script, cluster) =
        ChaosSource::Scenario(base.into(), cluster.into()).draw(seed).expect("its nodes exist");

    let linger = linger.parse::<u64>().expect("it is a number") * 1_000;
    let mut observer = NaiveObserver { linger, ..NaiveObserver::default() };
    let mut on_event = |client: &str, event: &NodeEvent, history: &history::History| {
        let at = history.now;
        if let (NodeEvent::KafkaClient(event), "p" | "c") = (event, client) {
            observer.note(at.as_micros(), event);
        }
    };
    let mut listener = RunObserver { on_event: Some(&mut on_event), ..RunObserver::default() };
    let run = runner::run(&plan::make_plan(&script, &cluster, seed), &cluster, &mut listener);
    (run, observer, script.to_toml())
}

/// One call of `send`.
struct Call {
    partition: i32,
    records: u64,
    called_at: u64,
    returned_at: u64,
    answered_at: u64,
    failure: Option<RequestFailure>,
}

#[derive(Default)]
struct NaiveObserver {
    linger: u64,
    sends: Vec<Call>,
    /// Indices into `sends`.
    batches: BTreeMap<u64, Vec<usize>>,
    /// When the call was made that has not returned.
    called_at: Option<u64>,
    /// By partition, offset and checksum.
    acknowledged_at: BTreeMap<(i32, i64, u32), u64>,
    read_at: BTreeMap<(i32, i64, u32), u64>,
    /// By partition.
    reads: BTreeMap<i32, Vec<u64>>,
    /// When the consumer learnt of each partition.
    begun_at: BTreeMap<i32, u64>,
    read_offsets: BTreeSet<(i32, i64)>,
    records_read: u64,
}

impl NaiveObserver {
    fn note(&mut self, now: u64, event: &KafkaClientEvent) {
        match event {
            SendBlocked => self.called_at = Some(now),
            Offered { partition, batch, records } => {
                self.batches.entry(*batch).or_default().push(self.sends.len());
                self.sends.push(Call {
                    partition: partition.partition,
                    records: u64::from(*records),
                    called_at: self.called_at.take().unwrap_or(now),
                    returned_at: now,
                    answered_at: NEVER,
                    failure: None,
                });
            }
            Acknowledged { partition, batch, base, crc, .. } => {
                self.answered(*batch, now, None);
                self.acknowledged_at.insert((partition.partition, base.0, *crc), now);
            }
            PositionSet { partition, .. } => {
                _ = self.begun_at.entry(partition.partition).or_insert(now)
            }
            DeliveryFailed { batch, reason, .. } => self.answered(*batch, now, Some(*reason)),
            Consumed { partition, base, last, crc, records, .. } => {
                self.read_at.entry((partition.partition, base.0, *crc)).or_insert(now);
                self.reads.entry(partition.partition).or_default().push(now);
                self.read_offsets.extend((base.0..=last.0).map(|it| (partition.partition, it)));
                self.records_read += u64::from(*records);
            }
            _ => {}
        }
    }

    fn answered(&mut self, batch: u64, now: u64, failure: Option<RequestFailure>) {
        for index in self.batches.remove(&batch).expect("a batch is answered once") {
            self.sends[index].answered_at = now;
            self.sends[index].failure = failure;
        }
    }

    fn compare_producer(&self, run: &Run, context: &str) {
        let count = |wanted: &dyn Fn(&Call) -> bool| -> u64 {
            self.sends.iter().filter(|send| wanted(send)).map(|send| send.records).sum()
        };
        let is_refused = |send: &Call| matches!(send.failure, Some(RequestFailure::Error(_)));
        let counted = [
            count(&|_| true),
            count(&|send| send.answered_at != NEVER && send.failure.is_none()),
            count(&is_refused),
            count(&|send| send.failure.is_some() && !is_refused(send)),
            count(&|send| send.failure == Some(RequestFailure::Expired)),
            count(&|send| send.answered_at == NEVER),
        ];
        let it = &run.clients[0];
        let reported =
            [it.offered, it.acknowledged, it.refused, it.given_up, it.expired, it.waiting];
        assert_eq!(reported, counted, "{context}");

        let end = run.end().micros();
        let wait = |send: &Call| send.answered_at.min(end) - send.returned_at;
        let oldest = self.sends.iter().filter(|send| send.answered_at == NEVER).map(wait).max();
        assert_eq!(it.oldest_waiting.micros(), oldest.unwrap_or(0), "{context}");
        assert!(
            it.longest_wait.micros() >= self.sends.iter().map(wait).max().unwrap_or(0),
            "{context}"
        );

        assert_eq!(outages(run, "produce(p)"), self.interruptions(run), "{context}");
    }

    /// The times in which some call has waited for more than a second or has failed, with gaps of
    /// less than 5 s closed. A cluster that is starting may be slower.
    fn interruptions(&self, run: &Run) -> Vec<(u64, u64)> {
        let mut waits: Vec<_> = self.called_at.map(|at| (at, NEVER)).into_iter().collect();
        for send in &self.sends {
            waits.push((send.called_at, send.returned_at));
            if send.answered_at.min(run.end().micros()) - send.returned_at > SECOND + self.linger {
                waits.push((send.returned_at, send.answered_at));
            }
        }
        let first_step = run.steps[0].at.micros();
        waits.retain(|(from, to)| run.end().micros().min(*to) - from > SECOND && *to > first_step);

        let mut successes: BTreeMap<i32, BTreeSet<u64>> = BTreeMap::new();
        for send in self.sends.iter().filter(|send| send.failure.is_none()) {
            successes.entry(send.partition).or_default().insert(send.answered_at);
        }
        for send in self.sends.iter().filter(|send| send.failure.is_some()) {
            let later =
                successes.get(&send.partition).and_then(|it| it.range(send.answered_at..).next());
            waits.push((send.returned_at, later.copied().unwrap_or(NEVER)));
        }

        waits.sort_unstable();
        let mut merged: Vec<(u64, u64)> = Vec::new();
        for (from, to) in waits {
            match merged.last_mut() {
                Some((_, end)) if from < end.saturating_add(5 * SECOND) => *end = to.max(*end),
                _ => merged.push((from, to)),
            }
        }
        merged
    }

    /// Records alone do not tell when an idle consumer cannot read, so each direction has its test.
    fn compare_consumer(&self, run: &Run, context: &str) {
        let consumer = &run.clients[1];
        assert_eq!(consumer.read + consumer.duplicated, self.records_read, "{context}");
        let reported = outages(run, "consume(c)");
        let is_reported = |from, to| reported.iter().any(|it| it.0 <= from && to <= it.1);
        let has_lost = run.clients[0].lost > 0 || run.marks.iter().any(|it| it == "position-reset");

        let mut late = Vec::new();
        for (batch, acknowledged_at) in &self.acknowledged_at {
            let read_at = match self.read_at.get(batch) {
                Some(at) => *at,
                // With acks=0 the offset is unknown, and a record may never arrive.
                None if has_lost || batch.1 < 0 => continue,
                None => run.end().micros(),
            };
            // Nobody waits for a partition that they do not know.
            let is_known =
                self.begun_at.get(&batch.0).is_some_and(|at| at + SECOND < *acknowledged_at);
            if read_at > acknowledged_at + SECOND
                && *acknowledged_at > run.steps[0].at.micros()
                && is_known
            {
                assert!(
                    is_reported(*acknowledged_at, read_at),
                    "{batch:?} {acknowledged_at} {read_at} {reported:?} {context}"
                );
                late.push((*acknowledged_at, read_at));
            }
        }

        let mut silences = late;
        for reads in self.reads.values() {
            let times = || [0].into_iter().chain(reads.iter().copied()).chain([run.end().micros()]);
            // Earlier records may still be read after the late one was written.
            let gaps = times().zip(times().skip(1));
            silences.extend(gaps.filter(|(from, to)| to - from > SECOND / 2));
        }
        // With acks=all, a record that is committed late is also acknowledged late.
        let answers = self.sends.iter().map(|send| (send.returned_at, send.answered_at));
        silences.extend(answers.filter(|(from, to)| to - from > SECOND));
        for (from, to) in &reported {
            let has_silence = silences.iter().any(|it| it.0 < *to && *from < it.1);
            assert!(has_silence || self.reads.is_empty(), "reads all along at {from}: {context}");
        }

        let books = &run.readers[0];
        // What a deposed leader has served counts as committed only when there is a new one.
        let has_leaders = reported.iter().all(|(_, to)| *to != NEVER);
        if !has_lost && has_leaders {
            assert_eq!(
                (books.read, books.skipped),
                (self.read_offsets.len() as u64, 0),
                "{context}"
            );
        }
    }
}

fn outages(run: &Run, operation: &str) -> Vec<(u64, u64)> {
    let own = run.impact.outages.iter().filter(|outage| outage.operation == operation);
    own.map(|outage| (outage.from.micros(), outage.to.map_or(NEVER, Micros::micros))).collect()
}
