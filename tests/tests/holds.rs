//! Correct servers violate no invariant, whichever links are held and for however long.
//!
//! `REHEARSAL_SEEDS=1..1000 cargo test --test main holds:: -- --ignored` runs a thousand seeds.

use machine::{Rng, RngKey};
use tests::{allowing_outages, problems, run_source, seeds_or};

/// A scenario with random holds. `quorum` is the cluster's key for the servers named `prefix-N`.
fn random_holds(quorum: &str, prefix: &str, seed: u64) -> String {
    let mut rng = Rng::for_key(seed, "holds", 0, RngKey { component: 0, purpose: "steps" });
    let mut nodes = vec!["p1".to_owned(), "c1".to_owned()];
    for suffix in ["1", "2", "3", "*"] {
        nodes.push(format!("{prefix}-{suffix}"));
        nodes.push(format!("kafka-{suffix}"));
    }
    let mut steps = String::new();
    for _ in 0..rng.between(1, 10) {
        rng.shuffle(&mut nodes);
        let at = rng.between(5_000_000, 50_000_000);
        let longest = *rng.choose(&[100, 10_000, 60_000]).expect("the list is not empty");
        let length = rng.between(1, longest);
        steps += &format!(
            "{{ at = '{at}us', do = 'hold', from = '{}', to = '{}', for = '{length}ms', \
             best-effort = true }},\n",
            nodes[0], nodes[1]
        );
    }
    format!(
        "name = 'holds'
        duration = '180s'
        clients = [
          {{ id = 'p1', produce = {{ topic = 'orders', rate = '2/s' }} }},
          {{ id = 'c1', consume = {{ topic = 'orders', group-id = 'billing' }} }},
        ]
        timeline.steps = [{steps}]
        [cluster]
        {quorum} = 3
        brokers = 3
        topics = [{{ name = 'orders', replication-factor = 3, min-insync-replicas = 2 }}]"
    )
}

#[test]
#[ignore = "full suite"]
fn random_holds_violate_no_invariant() {
    for seed in seeds_or(1..=10) {
        for (quorum, prefix) in [("zookeeper", "zk"), ("controllers", "controller")] {
            let source = random_holds(quorum, prefix, seed);
            let run = allowing_outages(&run_source(&source, "holds", seed));
            assert!(run.violations.is_empty(), "seed {seed}: {}\n{source}", problems(&run));
        }
    }
}
