//! A scenario built in Rust is equivalent to the same scenario in a file.

use rehearsal::Scenario;
use rehearsal::build::*;
use scenario::plan;

/// Returns a scenario's plan on its own cluster, so that two scenarios can be compared.
fn plan_of(scenario: &scenario::Scenario, seed: u64) -> plan::Plan {
    let cluster = scenario.build_cluster(None).expect("the scenario defines its cluster");
    plan::make_plan(scenario, &cluster, seed)
}

fn assert_same(built: &Builder, file: &str) {
    let path = format!("../../../library/{file}.toml");
    let text = std::fs::read_to_string(&path).expect("the library file exists");
    let written = scenario::parse(&text, &path).expect("the library is valid");
    let built = scenario::Scenario::try_from(built.clone()).expect("the scenario is valid");
    assert_eq!(built.validate(), Ok(()));
    assert_eq!(
        built.build_cluster(None),
        written.build_cluster(None),
        "{file}: the clusters differ"
    );
    for seed in 1..=3 {
        let built = plan_of(&built, seed);
        let written = plan_of(&written, seed);
        assert_eq!(
            built,
            plan::Plan { description: built.description.clone(), ..written },
            "{file}"
        );
    }
}

#[test]
fn the_builder_matches_the_built_in_leader_failure_scenario() {
    let orders = topic("orders").partitions(1).replication_factor(3).min_insync_replicas(2);
    let built = Scenario::builder("lose-the-leader-broker-2-5")
        .description("The broker that leads the partition dies.")
        .duration(secs(90))
        .cluster(cluster().zookeepers(3).brokers(3).kafka_version("2.5").topic(orders))
        .client(client("p1").does(produce("orders").rate(20).acks(Acks::All)))
        .client(client("c1").does(consume("orders")))
        .step(kill("leader(orders-0)").id("down").at(secs(15)..=secs(18)))
        .step(start("victims(down)").id("back").at(time_of("down") + secs(30)))
        .step(describe_topic("orders").id("describe").at(secs(85)))
        .expect(
            outage("produce(p1)")
                .begins(time_of("down")..=time_of("down") + secs(1))
                .ends(time_of("down") + secs(12)..=time_of("down") + secs(22)),
        )
        .expect(
            outage("consume(c1)")
                .may_begin(time_of("down")..=time_of("down") + secs(22))
                .ends_by(time_of("down") + secs(22)),
        )
        .expect(
            always("offline-partitions = 0 and under-replicated-partitions = 0")
                .during(START + secs(10)..=time_of("down")),
        )
        .expect(
            always("believed(leader-epoch(orders-0) = 0 and victims(down) is registered)")
                .during(time_of("down")..=time_of("down") + secs(12)),
        )
        .expect(
            always("leader-epoch(orders-0) >= 1 and leader-epoch(orders-0) <= 2")
                .during(time_of("down") + secs(22)..=END),
        )
        .expect(
            eventually("victims(down) is not registered and offline-partitions = 0")
                .within(secs(22), time_of("down")),
        )
        .expect(eventually("isr(orders-0).size = 2").within(secs(22), time_of("down")))
        .expect(
            eventually("isr(orders-0).size = 3 and leader(orders-0) is not victims(down)")
                .within(secs(10), time_of("back")),
        )
        .expect(sometimes("leader-elected"))
        .expect(finally("failed(p1) = 0"))
        .expect(finally("lost(orders) = 0"))
        .expect(finally("under-replicated-partitions = 0"))
        .expect(finally("leader(orders-0) is not victims(down)"));
    assert_same(&built, "lose-the-leader-broker-2-5");
}

#[test]
fn the_builder_matches_a_built_in_scenario_with_replica_lists_and_allowed_losses() {
    let built = Scenario::builder("logs-diverge-after-follower-power-loss")
        .duration(secs(90))
        .cluster(
            cluster()
                .zookeepers(3)
                .brokers(3)
                .kafka_version("3.9")
                .kafka_config("zookeeper.session.timeout.ms", 6000)
                .topic(topic("orders").replicas([[1, 2]])),
        )
        .client(client("p1").does(produce("orders").every(secs(7)).records(20).acks(Acks::All)))
        .client(client("c1").does(consume("orders")))
        .step(kill("kafka-1").id("dead").at(secs(29)))
        .step(power_loss("kafka-2").id("dark").at(time_of("dead") + millis(2500)))
        .step(start("kafka-2").id("first").at(time_of("dark") + secs(15)))
        .step(start("kafka-1").id("second").at(time_of("first") + secs(20)))
        .expect(allowed_loss("orders", LossCause::LostDiskData))
        .expect(
            outage("produce(p1)")
                .may_begin(time_of("dead") - secs(1)..=time_of("dead") + secs(8))
                .ends(time_of("first")..=time_of("dark") + secs(34)),
        )
        .expect(
            outage("consume(c1)")
                .may_begin(time_of("dead") - secs(1)..=time_of("second"))
                .ends_by(time_of("second") + secs(10)),
        )
        .expect(eventually("leader(orders-0) is kafka-2").within(secs(8), time_of("first")))
        .expect(eventually("isr(orders-0).size = 2").within(secs(10), time_of("second")))
        .expect(never("leader(orders-0) is kafka-1").during(time_of("first")..=END))
        .expect(sometimes("replica-truncated"))
        .expect(finally("kafka-* is registered"))
        .expect(finally("failed(p1) = 0"));
    assert_same(&built, "logs-diverge-after-follower-power-loss");
}

#[test]
fn errors_name_the_invalid_step_client_or_topic() {
    let orders = || topic("orders").replication_factor(3);
    let nodes = || cluster().zookeepers(3).brokers(3);
    let valid = || Scenario::builder("errors").duration(secs(20)).cluster(nodes().topic(orders()));
    let shop = |producer: Producer| valid().client(client("shop").does(producer));
    _ = valid().build().expect("the base scenario is valid");
    for (builder, expected) in [
        (valid().step(kill("kafka-9").id("down").at(secs(1))), "step `down`: no node `kafka-9`"),
        (valid().step(kill("leader(").at(secs(1))), "expected a partition"),
        (valid().step(kill("kafka-1")), "step `step-1`: this step has no trigger"),
        (valid().step(kill("kafka-1").at(secs(30))), "step `step-1` may be due after the end"),
        (valid().step(wipe("kafka-1").at(secs(1)).lasting(secs(1))), "cannot be undone"),
        (valid().expect(finally("acked(nobody-else) > 0")), "no client `nobody-else`"),
        (valid().expect(known_issue("no-such-issue")), "no known issue named `no-such-issue`"),
        (valid().cluster(nodes().topic(orders().partitions(0))), "topic `orders`: `partitions`"),
        (valid().cluster(nodes().combined(true)), "`combined` requires `controllers`"),
        (valid().cluster(nodes().kafka_version("1.0")), "invalid value `1.0` for `kafka-version`"),
        (
            valid().cluster(nodes().zookeeper_mechanism("truncation", "when-offered")),
            "invalid value `when-offered` for `truncation`",
        ),
        (shop(produce("order")), "client `shop`: no topic `order`"),
        (shop(produce("orders").transactional().acks(Acks::Leader)), "a transactional producer"),
    ] {
        let error = builder.build().map(drop).expect_err(expected).to_string();
        assert!(error.contains(expected), "{error}");
    }
}
