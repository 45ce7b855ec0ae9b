//! Measures the cost of simulating Kafka with all invariants enabled: a shortened reference load,
//! the steady-state cost per event with 3 to 30 brokers and 3 to 3,000 partitions, and the cost of
//! creating the partitions.
//!
//! Run with `cargo bench -p benchmarks --bench kafka`.

use std::time::{Duration, Instant};

use criterion::measurement::WallTime;
use criterion::{
    BenchmarkGroup, BenchmarkId, Criterion, Throughput, criterion_group, criterion_main,
};
use rehearsal::Scenario;

/// The same allocator as in the `rehearsal` command.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Warm-up in simulated seconds: topics are created and caches are filled.
const WARM: u64 = 60;
/// The measured time in simulated seconds.
const SPAN: u64 = 60;

/// Builds a scenario with three ZooKeeper servers, the given number of brokers and partitions, and
/// `clients`.
fn scenario(brokers: u32, partitions: u32, seconds: u64, clients: &str) -> Scenario {
    let source = format!(
        "name = \"bench\"\ndescription = \"bench\"\nduration = \"{seconds}s\"\n\
         [cluster]\nzookeeper = 3\nbrokers = {brokers}\n\
         topics = [{{ name = \"orders\", partitions = {partitions}, replication-factor = 3, \
         min-insync-replicas = 2 }}]\n{clients}"
    );
    Scenario::parse(&source).expect("the scenario is valid")
}

/// A producer that sends 200 batches per second, without a consumer.
const LOAD: &str = "[[clients]]\nid = \"p1\"\n\
    produce = { topic = \"orders\", rate = \"200/s\", records = 10, bytes = 100 }\n";

/// The reference load without its `[expect]` table.
fn reference() -> Scenario {
    let whole = include_str!("../../../scenarios/library/reference-load.toml");
    let source = whole.split("[expect]").next().expect("split returns at least one item");
    // Dropping a `Sim` runs the rest of its scenario.
    Scenario::parse(&source.replace("\"600s\"", &format!("\"{SPAN}s\"")))
        .expect("the scenario is valid")
}

/// The number of events in a run.
fn events(scenario: &Scenario) -> u64 {
    let run = scenario
        .clone()
        .seed(1)
        .run_unchecked()
        .expect("the scenario defines its own cluster")
        .remove(0);
    assert!(run.violations.is_empty(), "{:?}", run.violations);
    run.statistics.events
}

/// Times the [`SPAN`] that follows the first `warm` seconds, and reports the time per element.
fn time(
    group: &mut BenchmarkGroup<'_, WallTime>,
    id: BenchmarkId,
    scenario: &Scenario,
    warm: u64,
    elements: u64,
) {
    group.throughput(Throughput::Elements(elements));
    group.bench_function(id, |bench| {
        let measure_round = |_| {
            let mut sim = scenario.start(1).expect("the scenario defines its own cluster");
            sim.run_for(Duration::from_secs(warm)).expect("the run passes");
            let started = Instant::now();
            sim.run_for(Duration::from_secs(SPAN)).expect("the run passes");
            started.elapsed()
        };
        bench.iter_custom(|rounds| (0..rounds).map(measure_round).sum());
    });
}

/// Measures the time per event under [`LOAD`] with the given number of brokers and partitions.
fn time_load(
    group: &mut BenchmarkGroup<'_, WallTime>,
    id: BenchmarkId,
    brokers: u32,
    partitions: u32,
) {
    let until = |seconds| scenario(brokers, partitions, seconds, LOAD);
    let count = events(&until(WARM + SPAN)) - events(&until(WARM));
    time(group, id, &until(WARM + SPAN), WARM, count);
}

fn kafka(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("reference load, per simulated second");
    group.sample_size(10);
    time(&mut group, BenchmarkId::from_parameter("60s"), &reference(), 0, SPAN);
    group.finish();

    let mut group = criterion.benchmark_group("brokers, per event");
    group.sample_size(10);
    for brokers in [3, 10, 30] {
        time_load(&mut group, BenchmarkId::from_parameter(brokers), brokers, 3);
    }
    group.finish();

    let mut group = criterion.benchmark_group("partitions, per event");
    group.sample_size(10);
    for partitions in [3, 30, 300, 3_000] {
        time_load(&mut group, BenchmarkId::from_parameter(partitions), 3, partitions);
    }
    group.finish();

    let mut group = criterion.benchmark_group("partition creation, per partition");
    group.sample_size(10);
    let without_clients = scenario(3, 3_000, SPAN, "");
    time(&mut group, BenchmarkId::from_parameter(3_000), &without_clients, 0, 3_000);
    group.finish();
}

criterion_group!(benches, kafka);
criterion_main!(benches);
