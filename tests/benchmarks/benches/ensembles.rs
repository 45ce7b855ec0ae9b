//! Measures the cost per simulated second of a ZooKeeper ensemble with all invariants enabled: idle
//! and under load, with 3 to 9 servers.
//!
//! Run with `cargo bench -p benchmarks --bench ensembles`.

use criterion::{BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use runner::Case;

/// Simulates an ensemble of `servers` nodes with the given clients for `seconds`.
fn simulate(servers: u32, seconds: u32, clients: &str) {
    let source = format!(
        "name = \"bench\"\ndescription = \"bench\"\nduration = \"{seconds}s\"\n\
         [cluster]\nzookeeper = {servers}\n{clients}"
    );
    let scenario = scenario::parse(&source, "bench.toml").expect("the scenario is valid");
    let cluster = scenario.build_cluster(None).expect("the scenario defines its own cluster");
    let run = Case::new(&scenario, &cluster, 1).run();
    assert!(run.violations.is_empty(), "{:?}", run.violations);
}

const LOAD: &str = "[[clients]]\nid = \"w1\"\nwrite = { path = \"/w\", every = \"10ms\" }\n\
                    [[clients]]\nid = \"r1\"\nread = { path = \"/w\", every = \"10ms\" }\n\
                    [[clients]]\nid = \"l1\"\nlock = { path = \"/l\" }\n";

fn ensembles(criterion: &mut Criterion) {
    for (name, seconds, clients) in [("idle", 1_000, ""), ("load", 60, LOAD)] {
        let mut group = criterion.benchmark_group(name);
        group.sample_size(10).throughput(Throughput::Elements(u64::from(seconds)));
        for servers in [3, 5, 7, 9] {
            let id = BenchmarkId::from_parameter(servers);
            group.bench_function(id, |bench| bench.iter(|| simulate(servers, seconds, clients)));
        }
        group.finish();
    }
}

criterion_group!(benches, ensembles);
criterion_main!(benches);
