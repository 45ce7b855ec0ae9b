//! The whole answer of `what-if` for clusters of production size: every broker, disk, controller
//! and zone, every pair, and the fixes. Reading the snapshot is included.
//!
//! Run with `cargo bench -p benchmarks --bench what_if`. Results: `docs/explanation/benchmarks.md`.

use std::path::PathBuf;

use criterion::{BenchmarkId, Criterion, SamplingMode, criterion_group, criterion_main};
use what_if::{Question, SurveyOptions, Surveyor, read_source};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const PARTITIONS_PER_TOPIC: usize = 20;

/// Brokers in three zones. Of twenty topics, one has a single replica and one ignores the zones.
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

fn answer(file: &PathBuf) {
    let source = read_source(std::slice::from_ref(file), &Default::default()).expect("a snapshot");
    let question = Question { seeds: 1..=2, ..Question::default() };
    let options = SurveyOptions::default();
    let mut surveyor = Surveyor::new(&question, &options, &|_, _| {});
    let mut survey = surveyor.survey(&source).expect("it can be asked");
    surveyor.add_fixes(&source, &mut survey).expect("it can be asked");
    assert_eq!(survey.fixes.len(), 2);
}

fn what_if(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("what-if");
    group.sample_size(10).sampling_mode(SamplingMode::Flat);
    for (brokers, partitions) in [(6, 600), (30, 10_000), (100, 100_000)] {
        let file = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("cluster.yaml");
        std::fs::write(&file, snapshot(brokers, partitions)).expect("it can be written");
        let id = BenchmarkId::new(format!("{brokers} brokers"), partitions);
        group.bench_function(id, |bench| bench.iter(|| answer(&file)));
    }
    group.finish();
}

criterion_group!(benches, what_if);
criterion_main!(benches);
