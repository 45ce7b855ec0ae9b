//! Nodes that come back with another release, other settings or a new address.

use rehearsal::build::*;
use rehearsal::{Run, Scenario, Verdict};
use tests::{is_thorough, problems, run_source};

const NODES: [&str; 6] =
    ["controller-1", "controller-2", "controller-3", "kafka-1", "kafka-2", "kafka-3"];

fn scenario(release: &str) -> Builder {
    let cluster = cluster()
        .controllers(3)
        .brokers(3)
        .kafka_version(release)
        .kafka_config("offsets.topic.num.partitions", 1)
        .kafka_config("transaction.state.log.num.partitions", 1)
        .topic(topic("orders").partitions(3).replication_factor(3));
    Scenario::builder("changes").duration("60s").cluster(cluster)
}

fn run(scenario: &Builder, seed: u64) -> Run {
    run_source(&scenario.to_toml(), "changes", seed)
}

#[test]
fn a_rolling_upgrade_keeps_all_replicas_in_sync_between_its_steps() {
    let releases = ["3.9", "4.0", "4.1", "4.2", "4.3", "4.4"];
    let neighbours = releases.windows(2).map(|it| (it[0], it[1])).filter(|_| is_thorough());
    for (seed, (from, to)) in (1..).zip(neighbours.chain([("3.9", "4.4"); 2])) {
        let mut nodes = NODES;
        if seed % 2 == 0 {
            nodes.reverse();
        }
        let mut scenario = scenario(from)
            .duration("200s")
            .client(client("shop").does(produce("orders").rate("5/s").transactional(true)))
            .client(client("billing").does(consume("orders").group("billing")))
            .expect(outage("produce(*)").may_begin("0s..170s").ends("<= 190s"))
            .expect(outage("consume(*)").may_begin("0s..170s").ends("<= 190s"))
            .expect(finally("lost(orders) = 0"))
            .step(upgrade_features(to).all(true).at("20s").expect_exit(1))
            .step(upgrade_features(to).all(true).at("170s").expect_exit(0));
        for (at, node) in (10..).step_by(25).zip(nodes) {
            let settled = format!("{}s..{}s", at + 23, at + 24);
            scenario = scenario
                .step(stop(node).at(format!("{at}s")))
                .step(restart(node).at(format!("{}s", at + 1)).kafka_version(to))
                .expect(
                    always("controller.quorum and under-replicated-partitions = 0").during(settled),
                );
        }
        assert_eq!(problems(&run(&scenario, seed)), "", "from {from} to {to}");
    }
}

#[test]
fn a_node_with_a_wrong_value_is_down_until_the_line_is_removed() {
    let key = "min.insync.replicas";
    let scenario = scenario("3.9")
        .step(stop("kafka-1").at("10s"))
        .step(restart("kafka-1").at("15s").kafka_config(key, "two"))
        .step(restart("kafka-1").at("25s"))
        .step(restart("kafka-1").at("40s").remove_config([key]))
        .expect(never("kafka-1 is serving").during("15s..40s"))
        .expect(finally("kafka-1 is serving"));
    assert_eq!(problems(&run(&scenario, 1)), "");
}

#[test]
fn a_change_that_one_node_has_not_read_is_inconclusive() {
    let scenario = scenario("3.9")
        .step(kill("kafka-1").at("10s"))
        .step(restart("kafka-1, kafka-2").at("15s").kafka_version("4.0"));
    let run = run(&scenario, 1);
    assert_eq!(run.verdict, Verdict::Inconclusive);
    assert!(problems(&run).contains("kafka-2 was not started with the change"));
}

#[test]
fn changes_that_are_not_simulated_are_refused() {
    for key in ["node.id", "listeners", "controller.quorum.voters", "ssl.protocol"] {
        let step = restart("kafka-1").at("15s").kafka_config(key, "1");
        let error = scenario("3.9").step(step).build().expect_err("it would be ignored");
        assert!(error.to_string().contains("is not simulated"), "{error}");
    }
}
