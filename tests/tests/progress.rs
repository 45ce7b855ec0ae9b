//! Compares a run's outages with the successes in its exported requests, and with nothing else.
//!
//! `REHEARSAL_SEEDS=1..2000 cargo test --test main progress:: -- --ignored` runs more seeds.

use machine::{Rng, RngKey};
use report::requests::Exchange;
use report::run::{ExpectationKind, Run};
use report::run_data;
use report::time::Micros;
use runner::{RequestFilter, RunObserver};
use tests::{run_observed, seeds_or};

const LIMIT_MICROS: u64 = 8_000_000;
/// A client has no work until its next record is due, and its fetch may wait for half a second.
const SLACK_MICROS: u64 = 1_000_000;

#[test]
#[ignore = "full suite"]
fn outages_are_the_gaps_between_successes() {
    let (mut held, mut outages) = (0, 0);
    for seed in seeds_or(1..=60) {
        let source = generate(seed);
        let (run, exchanges) = run_with_requests(&source, seed);
        let context = format!("seed {seed}\n{source}\n{:#?}", run.impact.outages);
        let writes = successes(&exchanges, "Produce");
        let reads = successes(&exchanges, "Fetch");

        for outage in run.impact.outages.iter().filter(|outage| outage.client == "p") {
            let to = outage.to.unwrap_or(run.end()).micros();
            let inside = writes.iter().find(|at| outage.from.micros() < **at && **at < to);
            assert_eq!(inside, None, "an outage contains a write: {context}");
            outages += 1;
        }

        let mut limits = run.expectations.iter();
        if limits.any(|limit| limit.kind == ExpectationKind::OutageLimit && limit.has_held()) {
            held += 1;
            let started = exchanges.iter().find(|exchange| exchange.from == "p");
            let started = started.expect("the producer has started").sent;
            let gap = longest_wait(&[&[started], &writes[..]].concat(), &writes, &run);
            assert!(gap <= LIMIT_MICROS + SLACK_MICROS, "no write for {gap} µs: {context}");
            let first_read = reads.first().copied().unwrap_or_default();
            let work = Vec::from_iter(writes.iter().copied().filter(|at| *at > first_read));
            let gap = longest_wait(&work, &reads, &run);
            assert!(gap <= LIMIT_MICROS + SLACK_MICROS, "no read for {gap} µs: {context}");
        }
    }
    assert!(held > 0 && outages > 0, "the limit held {held} times, with {outages} outages");
}

/// The longest time from one of `starts` to the next success. A record can be read just before
/// its producer has the response.
fn longest_wait(starts: &[u64], successes: &[u64], run: &Run) -> u64 {
    let waits = starts.iter().map(|start| {
        let next = successes.iter().find(|at| **at > *start);
        next.copied().unwrap_or(run.end().micros()) - start
    });
    waits.max().unwrap_or(0)
}

/// When the clients received the responses that stored or delivered records.
fn successes(exchanges: &[Exchange], api: &str) -> Vec<u64> {
    let mut times = Vec::new();
    for exchange in exchanges.iter().filter(|exchange| exchange.api == api) {
        let Some(response) = &exchange.response else { continue };
        let is_client = exchange.from == "p" || exchange.from.starts_with("m-");
        let has_records =
            api == "Produce" || response.contains("records=") && !response.contains("records=0");
        if is_client && has_records && exchange.errors.is_empty() {
            times.extend(exchange.ended);
        }
    }
    times.sort_unstable();
    times
}

fn run_with_requests(source: &str, seed: u64) -> (Run, Vec<Exchange>) {
    let filter = RequestFilter {
        merges_repeats: false,
        exchanges_max: usize::MAX,
        ..RequestFilter::for_report()
    };
    let mut observer = RunObserver { requests: Some(filter), ..RunObserver::default() };
    let mut run = run_observed(source, "progress", seed, &mut observer);
    let log = run_data::requests_mut(&mut run).take().expect("requests were recorded");
    (run, log.exchanges)
}

fn generate(seed: u64) -> String {
    let mut rng = Rng::for_key(seed, "progress", 0, RngKey { component: 0, purpose: "scenario" });
    let mut choose = |choices: &[&'static str]| *rng.choose(choices).expect("it is not empty");
    let mut steps = String::new();
    for at in ["14s..20s", "20s..40s"] {
        let fault = choose(&[
            "do = 'kill', nodes = 'any 1 of brokers'",
            "do = 'stop', nodes = 'any 2 of brokers'",
            "do = 'pause', nodes = 'any 1 of brokers'",
            "do = 'stall-disk', nodes = 'any 1 of brokers'",
            "do = 'latency', from = 'kafka-1', to = 'kafka-2, kafka-3', latency = '400ms'",
            "do = 'kill', nodes = 'm-1'",
            "do = 'kill', nodes = 'm-1, m-2'",
            "do = 'stop', nodes = 'm-1, m-2'",
            "do = 'kill', nodes = 'p'",
        ]);
        let length = choose(&["2s", "6s", "7s", "14s"]);
        steps += &format!("{{ at = '{at}', {fault}, for = '{length}', best-effort = true }},\n");
    }
    format!(
        "name = 'progress'\nduration = '90s'\n\
         [cluster]\n{}\nbrokers = 3\n\
         topics = [{{ name = 't', replicas = [[1, 2, 3]], min-insync-replicas = 2 }}]\n\
         [[clients]]\nid = 'p'\nstart = '{}'\nproduce = {{ topic = 't', rate = '4/s' }}\n\
         [[clients]]\nid = 'm'\nconsume = {{ topic = 't', group-id = 'g', members = 2, {} }}\n\
         [timeline]\nsteps = [{steps}]\n[expect]\nmax-outage = '8s'",
        choose(&["controllers = 1", "zookeeper = 1\nkafka-version = '2.8'"]),
        choose(&["0s", "0s", "20s"]),
        choose(&["session-timeout = '6s'", "session-timeout = '25s'"]),
    )
}
