//! Typed builder arguments, the locations of their errors, strategies and run summaries.

use std::panic::{AssertUnwindSafe, catch_unwind};

use rehearsal::build::*;
use rehearsal::{ClusterState, Scenario, ScenarioError};

fn orders_on(cluster: Cluster) -> Builder {
    Scenario::builder("typed")
        .duration(secs(40))
        .cluster(cluster.topic(topic("orders").replication_factor(3).min_insync_replicas(2)))
        .client(client("shop").does(produce("orders").rate(5)))
}

fn orders() -> Builder {
    orders_on(cluster().controllers(3).brokers(3))
}

fn down() -> Step {
    kill(leader("orders", 0)).id("down").at(secs(10))
}

/// Saves the scenario with the step and the consumer that the selectors and conditions refer to.
fn saved(builder: Builder) -> String {
    let reader = client("reader").does(consume("orders").group("billing"));
    builder.client(reader).step(down()).build().expect("the scenario is valid").to_toml()
}

#[test]
fn typed_selectors_equal_their_text() {
    let names = vec!["kafka-1".to_owned(), "kafka-2".to_owned()];
    for (typed, text) in [
        (leader("orders", 0), "leader(orders-0)"),
        (followers("orders", 0), "followers(orders-0)"),
        (isr("orders", 0), "isr(orders-0)"),
        (controller(), "controller"),
        (quorum_leader(), "zk.leader"),
        (coordinator("billing"), "coordinator(billing)"),
        (zookeepers(), "zk.servers"),
        (victims(&down()), "victims(down)"),
        (any_of(2, brokers().without(broker(2))), "any 2 of brokers - broker(2)"),
        (any_of(1, controllers().union("shop")), "any 1 of (controllers, shop)"),
        (Nodes::from(&names[0]), "kafka-1"),
        (Nodes::from(&names), "kafka-1, kafka-2"),
        (Nodes::from(["kafka-1", "shop"]), "kafka-1, shop"),
    ] {
        assert_eq!(
            saved(orders().step(pause(typed).at(time_of(&down()) + secs(1)))),
            saved(orders().step(pause(text).at(time_of("down") + secs(1))))
        );
    }
}

#[test]
fn typed_conditions_equal_their_text() {
    for (typed, text) in [
        (leader("orders", 0).is_up(), "leader(orders-0) is up"),
        (broker(1).is_down(), "broker(1) is down"),
        (controller().is("controller-1"), "controller is controller-1"),
        (controller().is_not(victims("down")), "controller is not victims(down)"),
        (acked("shop").above(100), "acked(shop) > 100"),
        (consumed("reader").below(5), "consumed(reader) < 5"),
        (lost("orders").equals(0), "lost(orders) = 0"),
        (isr("orders", 0).size().at_least(2), "isr(orders-0).size >= 2"),
        (leader_epoch("orders", 0).at_most(1), "leader-epoch(orders-0) <= 1"),
        (!has_quorum().and(done(&down())), "not (zk.quorum and done(down))"),
        (has_quorum().or("shop is up"), "zk.quorum or shop is up"),
    ] {
        assert_eq!(typed.to_string(), text);
        assert_eq!(saved(orders().expect(finally(typed))), saved(orders().expect(finally(text))));
    }
}

#[test]
#[should_panic(expected = "a step without an id")]
fn a_step_reference_needs_an_id() {
    _ = victims(&kill(brokers()));
}

#[test]
fn errors_show_the_line_of_the_call() {
    for (line, builder, expected) in [
        (line!(), orders().step(kill("leader(").at(START)), "selector `leader(`: expected"),
        (line!(), orders().step(kill(Vec::<String>::new())), "the list of nodes is empty"),
        (line!(), orders().step(kill(brokers())), "no trigger"),
        (line!(), orders().step(kill(broker(9)).at(START)), "no broker has the id 9"),
        (line!(), orders().steps([down().at(secs(99))]), "after the end"),
        (line!(), orders().client(client("p").does(produce("order"))), "no topic `order`"),
        (line!(), orders().expect(finally(acked("shp").above(1))), "no client `shp`"),
        (line!(), orders().expect(never(!has_quorum().or("1 >"))), "expected a number"),
    ] {
        let error = builder.build().map(drop).expect_err(expected).to_string();
        assert!(error.contains(expected), "{error}");
        assert!(error.contains(&format!("--> {}:{line}:", file!())), "{error}");
    }
}

#[test]
fn errors_in_generated_scenarios_show_no_rust_line() {
    let error = scenario::Scenario::try_from(
        scenario::build::Builder::new("generated").step(kill("leader(")),
    )
    .expect_err("a syntax error");
    assert!(!error.to_string().contains("-->"), "{error}");
}

#[test]
fn steps_accept_what_the_cluster_state_returns() -> Result<(), Box<dyn std::error::Error>> {
    let mut sim = orders().build()?.start(1)?;
    sim.step_until(|state| state.acked("shop") > 0)?;
    let name = sim.inspect(|state| state.leader("orders", 0)).expect("a record was acknowledged");
    let paused = sim.perform(pause(&name))?;
    assert_eq!(sim.perform(resume(paused))?, [name]);
    assert_eq!(sim.perform(pause(broker(2)).lasting(secs(1)))?, ["kafka-2"]);
    Ok(())
}

#[test]
fn the_cluster_state_rejects_unknown_names() -> Result<(), ScenarioError> {
    let sim = orders().build()?.start(1)?;
    let message = |query: fn(&ClusterState<'_>) -> bool| {
        let panic = catch_unwind(AssertUnwindSafe(|| sim.inspect(query))).expect_err("a typo");
        *panic.downcast::<String>().expect("the message is formatted")
    };
    assert!(message(|state| state.is_up("kafka1")).contains("kafka-1, kafka-2"));
    assert!(message(|state| state.is_fenced("shop")).starts_with("no broker `shop`"));
    assert!(message(|state| state.failed("shp") == 0).ends_with("known clients: shop"));
    assert!(message(|state| state.consumed("shop") == 0).ends_with("known consumers: none"));
    assert!(message(|state| state.lost_records("order") == 0).ends_with("known topics: orders"));
    Ok(())
}

#[test]
fn a_summary_is_short_and_independent_of_the_seed() -> Result<(), ScenarioError> {
    let down = down();
    let builder = orders().step(&down).expect(finally(has_quorum()));
    let runs =
        builder.expect(finally(victims(&down).is_up())).build()?.seeds(1..=2).run_unchecked()?;
    assert!(runs.iter().all(|run| run.summary() == runs[0].summary()));
    insta::assert_snapshot!(runs[0].summary(), @"
    FAIL
    violations: expect
    met: finally zk.quorum
    not met: finally victims(down) is up
    outages: produce(shop)
    lost: none
    duplicated: no
    ");
    assert!(format!("{:#?}", runs[0]).lines().count() < 20);
    Ok(())
}

#[cfg(feature = "proptest")]
mod generated {
    use proptest::prelude::*;
    use proptest::strategy::ValueTree;
    use proptest::test_runner::TestRunner;
    use rehearsal::strategies::{clusters, timelines};

    use super::*;

    fn scenarios(nodes: Nodes, from_secs: u64, to_secs: u64) -> impl Strategy<Value = Scenario> {
        let faults = timelines(nodes, secs(from_secs)..=secs(to_secs), 1..=4);
        (clusters(), faults).prop_map(|(cluster, steps)| {
            orders_on(cluster).steps(steps).build().expect("every generated scenario is valid")
        })
    }

    #[test]
    fn scenarios_are_valid_and_shrink_to_one_short_kill() -> Result<(), ScenarioError> {
        let mut runner = TestRunner::deterministic();
        for _ in 0..20 {
            let mut tree = scenarios(brokers(), 0, 40).new_tree(&mut runner).expect("no filter");
            let text = tree.current().to_toml();
            assert_eq!(Scenario::parse(&text)?.to_toml(), text);

            while tree.simplify() {}
            let shrunk = tree.current().to_toml();
            let id =
                &shrunk[shrunk.find("fault-").expect("a step is left")..][.."fault-".len() + 8];
            let step = kill(any_of(1, brokers())).id(id).at(START).lasting(millis(1));
            assert_eq!(shrunk, orders().step(step.best_effort(true)).build()?.to_toml());
        }
        Ok(())
    }

    #[test]
    fn overlapping_faults_on_one_broker_pass() -> Result<(), rehearsal::ScenarioFailure> {
        let mut runner = TestRunner::deterministic();
        for _ in 0..4 {
            let tree = scenarios(broker(2), 10, 15).new_tree(&mut runner).expect("no filter");
            _ = tree.current().holds()?;
        }
        Ok(())
    }
}
