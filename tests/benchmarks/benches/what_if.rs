//! Measures a complete `what-if` analysis of production-sized clusters: the failure of every
//! broker, disk, controller and zone, every pair of failures, and the suggested fixes. The time
//! includes reading the snapshot.
//!
//! Run with `cargo bench -p benchmarks --bench what_if`. Results: `docs/explanation/benchmarks.md`.

use std::path::PathBuf;

use criterion::{BenchmarkId, Criterion, SamplingMode, criterion_group, criterion_main};
use what_if::{Question, ToleranceAnalyzer, ToleranceOptions, read_source};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const PARTITIONS_PER_TOPIC: usize = 20;

/// Generates a snapshot with brokers in three zones. One topic in twenty has a single replica, and
/// one in twenty has a placement that is not rack-aware.
fn snapshot(brokers: usize, partitions: usize) -> String {
    let mut text = "rehearsal-snapshot: 1\nkafka-version: '4.1'\n\
                    settings: { min.insync.replicas: 2 }\nbrokers:\n"
        .to_owned();
    text.extend((0..brokers).map(|id| format!("- {{ id: {id}, rack: z{} }}\n", id % 3)));
    text += "controllers:\n";
    text.extend((0..3).map(|zone| format!("- {{ id: {}, zone: z{zone} }}\n", 1_000 + zone)));
    text += "topics:\n";
    for topic in 0..partitions / PARTITIONS_PER_TOPIC {
        text += &format!("- name: topic-{topic}\n  partitions:\n");
        let distances: &[usize] = match topic % 20 {
            0 => &[0],
            1 => &[0, 1, 3],
            _ => &[0, 1, 2],
        };
        for leader in (topic..topic + PARTITIONS_PER_TOPIC).map(|first| first % brokers) {
            let ids: Vec<usize> = distances.iter().map(|by| (leader + by) % brokers).collect();
            text += &format!("  - {{ leader: {leader}, replicas: {ids:?}, isr: {ids:?} }}\n");
        }
    }
    text
}

fn analyse(file: &PathBuf) {
    let source = read_source(std::slice::from_ref(file), &Default::default())
        .expect("the snapshot is valid");
    let question = Question { seeds: 1..=2, ..Question::default() };
    let options = ToleranceOptions::default();
    let mut analyzer = ToleranceAnalyzer::new(&question, &options, &|_, _| {});
    let mut tolerance = analyzer.tolerance(&source).expect("the analysis succeeds");
    analyzer.add_fixes(&source, &mut tolerance).expect("the analysis succeeds");
    assert_eq!(tolerance.fixes.len(), 2);
}

fn what_if(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("what-if");
    group.sample_size(10).sampling_mode(SamplingMode::Flat);
    for (brokers, partitions) in [(6, 600), (30, 10_000), (100, 100_000)] {
        let file = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("cluster.yaml");
        std::fs::write(&file, snapshot(brokers, partitions)).expect("the file is writable");
        let id = BenchmarkId::new(format!("{brokers} brokers"), partitions);
        group.bench_function(id, |bench| bench.iter(|| analyse(&file)));
    }
    group.finish();
}

criterion_group!(benches, what_if);
criterion_main!(benches);
