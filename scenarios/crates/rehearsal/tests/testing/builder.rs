//! A scenario built in Rust is equivalent to the same scenario in a file.

use rehearsal::Scenario;
use rehearsal::build::*;
use scenario::ScenarioFile;
use scenario::plan;

/// The plan of a scenario on its own cluster, for comparison.
fn plan_of(script: &ScenarioFile, seed: u64) -> plan::Plan {
    let cluster = script.build_cluster(None).expect("it has its own cluster");
    plan::make_plan(script, &cluster, seed)
}

fn assert_same(built: &Builder, file: &str) {
    let path = format!("../../library/{file}.toml");
    let text = std::fs::read_to_string(&path).expect("a file of the library");
    let written = scenario::parse(&text, &path).expect("the library is valid");
    let built = scenario::parse(&built.to_toml(), "built").expect("it is a scenario");
    assert_eq!(
        built.build_cluster(None),
        written.build_cluster(None),
        "{file}: another cluster was built"
    );
    for seed in 1..=3 {
        let built = plan_of(&built, seed);
        let written = plan_of(&written, seed);
        assert_eq!(built, plan::Plan { about: built.about.clone(), ..written }, "{file}");
    }
}

#[test]
fn a_leader_broker_is_lost_as_in_the_library() {
    let orders = topic("orders").partitions(1).replication_factor(3).min_insync_replicas(2);
    let built = Scenario::builder("lose-the-leader-broker")
        .about("The broker that leads the partition dies.")
        .duration("90s")
        .cluster(cluster().zookeepers(3).brokers(3).kafka_version("2.5").topic(orders))
        .client(client("p1").does(produce("orders").rate("20/s").acks("all")))
        .client(client("c1").does(consume("orders").from("beginning")))
        .step(kill("leader(orders-0)").id("down").at("15s..18s"))
        .step(restart("victims(down)").id("back").at("down + 30s"))
        .step(describe_topic().id("describe").at("85s").topic("orders"))
        .expect(outage("produce(p1)").begins("down..down + 1s").ends("down + 12s..down + 22s"))
        .expect(outage("consume(c1)").may_begin("down..down + 22s").ends("<= down + 22s"))
        .expect(
            always("offline-partitions = 0 and under-replicated-partitions = 0")
                .during("10s..down"),
        )
        .expect(
            always("leader-epoch(orders-0) = 0 and victims(down) is registered")
                .during("down..down + 12s"),
        )
        .expect(
            always("leader-epoch(orders-0) >= 1 and leader-epoch(orders-0) <= 2")
                .during("down + 22s..end"),
        )
        .expect(
            eventually("victims(down) is not registered and offline-partitions = 0")
                .within("22s after down"),
        )
        .expect(eventually("isr(orders-0).size = 2").within("22s after down"))
        .expect(
            eventually("isr(orders-0).size = 3 and leader(orders-0) is not victims(down)")
                .within("10s after back"),
        )
        .expect(sometimes("leader-elected"))
        .expect(finally("failed(p1) = 0"))
        .expect(finally("lost(orders) = 0"))
        .expect(finally("under-replicated-partitions = 0"))
        .expect(finally("leader(orders-0) is not victims(down)"));
    assert_same(&built, "lose-the-leader-broker");
}

#[test]
fn lists_windows_and_losses_are_built_as_in_the_library() {
    let built = Scenario::builder("leader-returns-after-its-follower-has-lost-power")
        .duration(std::time::Duration::from_secs(90))
        .cluster(
            cluster()
                .zookeepers(3)
                .brokers(3)
                .kafka_version("2.3")
                .topic(topic("orders").replicas([[1, 2]])),
        )
        .client(client("p1").does(produce("orders").every("7s").records(20).acks("all")))
        .client(client("c1").does(consume("orders").from("beginning")))
        .step(kill("kafka-1").id("dead").at("29s"))
        .step(power_loss("kafka-2").id("dark").at("dead + 2500ms"))
        .step(power_on("kafka-2").id("first").at("dark + 15s"))
        .step(restart("kafka-1").id("second").at("first + 20s"))
        .expect(allowed_loss("acked(orders)", "E2"))
        .expect(outage("produce(p1)").may_begin("dead - 1s..dead + 8s").ends("first..dark + 34s"))
        .expect(outage("consume(c1)").may_begin("dead - 1s..second").ends("<= second + 10s"))
        .expect(eventually("leader(orders-0) is kafka-2").within("8s after first"))
        .expect(eventually("isr(orders-0).size = 2").within("10s after second"))
        .expect(never("leader(orders-0) is kafka-1").during("first..end"))
        .expect(sometimes("replica-truncated"))
        .expect(finally("kafka-* is registered"))
        .expect(finally("failed(p1) = 0"));
    assert_same(&built, "leader-returns-after-its-follower-has-lost-power");
}

#[test]
fn every_verb_of_the_language_has_its_function() {
    let mut built: Vec<_> = VERBS.to_vec();
    let mut written = scenario::VERBS.to_vec();
    built.sort_unstable();
    built.dedup();
    written.sort_unstable();
    assert_eq!(built, written);
}

#[test]
fn errors_are_shown_in_the_file_that_was_built() {
    let result = Scenario::builder("odd-ones")
        .about("With \"quotes\", a \\ and\nlines.")
        .duration("20s")
        .cluster(
            cluster()
                .zookeepers(3)
                .brokers(2)
                .zookeeper_version("3.4.14")
                .server_entries("correct")
                .zookeeper_config("tickTime", 1000)
                .zookeeper_config("autopurge.snapRetainCount", 3)
                .kafka_version("2.5")
                .kafka_config("zookeeper.session.timeout.ms", 6000)
                .zookeeper_mechanism("truncation", "when-offered")
                .topic(topic("orders").partitions(2).config("retention.ms", 60000)),
        )
        .host("h1", ["zk-1", "kafka-1"])
        .client(
            client("w1")
                .does(write("/app").every("50ms").bytes(64).checked(true))
                .start("2s")
                .session_timeout("8s")
                .servers("zk-1, zk-2"),
        )
        .step(step("power-loss").hosts("h1").every("8s").starting("5s").times(1))
        .step(loss("zk-1", "zk-2").percent(5).when("zk.quorum").after("1s").lasting("2s"))
        .build();
    let error = result.map(drop).expect_err("one word is not in the language").to_string();
    for part in ["`truncation` cannot be `when-offered`", "{ truncation = \"when-offered\" }"] {
        assert!(error.contains(part), "{error}");
    }
}
