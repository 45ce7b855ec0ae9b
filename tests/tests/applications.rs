//! Tests runs with an `[application]` process: every invariant on its output can be violated, and a
//! broken setup never passes. Applications that use real client libraries are in
//! `scenarios/applications`.

#![cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]

use explore::shrink;
use rehearsal::build::*;
use rehearsal::results::{PointOutcome, Search};
use rehearsal::{Run, Scenario, Verdict};
use tests::{problems, run_source, text_of};
use web::Backend;

const TOY: &str = env!("CARGO_BIN_EXE_toy_application");

fn toy(mode: &str) -> Application {
    application("toy").command([TOY, mode]).input("orders").output("invoices").records(20)
}

/// An application with an external side effect instead of an output topic. `rest` is appended to
/// its shell command line.
fn sink(rest: &str) -> Application {
    application("toy").command(["sh", "-c", &format!("'{TOY}' {rest}")]).input("orders").records(20)
}

fn scenario(application: Application) -> Builder {
    let mut cluster = cluster()
        .controllers(1)
        .brokers(1)
        .kafka_config("transaction.state.log.min.isr", 1)
        .topic(topic("orders"))
        .topic(topic("invoices"));
    for topic in ["offsets.topic", "transaction.state.log"] {
        cluster = cluster
            .kafka_config(&format!("{topic}.num.partitions"), 1)
            .kafka_config(&format!("{topic}.replication.factor"), 1);
    }
    Scenario::builder("toy").duration(secs(100)).cluster(cluster).application(application)
}

fn run(scenario: &Builder) -> Run {
    run_source(&text_of(scenario), "toy", 1)
}

fn search(application: Application) -> Search {
    scenario(application)
        .build()
        .and_then(|scenario| scenario.search())
        .expect("the scenario is valid")
}

#[test]
fn a_correct_application_passes_at_every_injection_point() {
    let found = search(toy("").in_order(true));
    found.assert_holds();
    assert!(found.run.is_reproducible() && found.points.len() > 40);
    assert!(
        found.points.iter().all(|point| point.outcome != PointOutcome::NotReached),
        "{:?}",
        found.points
    );
}

#[test]
fn each_bug_is_diagnosed_and_reproduced_by_the_saved_scenario() {
    for (application, invariant, reason) in [
        (toy("commits-first"), "result-lost", "committed offset"),
        (toy("ignores-errors"), "result-lost", "NOT_LEADER_OR_FOLLOWER"),
        (toy("skips-seen"), "result-lost", "an earlier process read"),
        (sink("prints-in-thread"), "result-at-risk", "committed offset"),
        (sink("posts-in-thread"), "result-at-risk", "committed offset"),
        (toy("gives-up"), "application-recovers", "exited with code 0"),
        (toy("").restart(Restart::Never), "application-recovers", "exited with code 1"),
        (toy("reverses").in_order(true), "result-reordered", "after a later one"),
        (toy("").transactional_input(true), "result-of-aborted-input", "read_uncommitted"),
    ] {
        let Search { run, scenario, headline, .. } = search(application);
        assert_eq!(
            run.violations.first().map(|violation| &*violation.invariant),
            Some(invariant),
            "{headline}"
        );
        let found = run.application.and_then(|application| application.reason).unwrap_or_default();
        assert!(found.contains(reason), "{found}");
        assert_eq!(run_source(&scenario, "saved", 1).fingerprint, run.fingerprint);
    }
}

#[test]
fn an_application_without_acks_all_is_inconclusive() {
    let found = search(toy("acks-1"));
    assert_eq!(found.verdict, Verdict::Inconclusive, "{}", found.headline);
}

#[test]
fn an_early_commit_is_detected_without_a_crash() {
    assert_eq!(run(&scenario(toy("commits-first"))).violations[0].invariant, "result-at-risk");
    assert_eq!(run(&scenario(toy("commits-first").allow_at_risk(true))).verdict, Verdict::Pass);
}

#[test]
fn an_application_that_waits_for_a_slow_side_effect_passes() {
    for rest in ["prints", "posts", "prints | cat"] {
        let run = run(&scenario(sink(rest).first_effect_takes(secs(12))));
        assert_eq!(run.verdict, Verdict::Pass, "{rest}: {}", problems(&run));
    }
}

#[test]
fn a_lost_response_duplicates_a_result_on_both_clocks() {
    for clock in [Clock::Simulated, Clock::Real] {
        let application = toy("")
            .clock(clock)
            .guarantee(Guarantee::ExactlyOnce)
            .matching(IdLocation::JsonField("/id".to_owned()));
        let run = run(&scenario(application).step(drop_response(request(Api::Produce))));
        assert_eq!(run.is_reproducible(), clock == Clock::Simulated);
        assert_eq!(
            run.application.expect("the run has an application").failed_records["result-duplicated"]
                [0],
            "1"
        );
    }
}

#[test]
fn an_application_that_exceeds_its_grace_period_is_restarted() {
    let ignores_sigterm =
        toy("").command(["sh", "-c", &format!("trap '' TERM; exec '{TOY}'")]).records(800);
    let restart = stop("toy").request(request(Api::Produce)).lasting(secs(2)).best_effort(true);
    assert_eq!(problems(&run(&scenario(ignores_sigterm).step(restart))), "");
}

#[test]
#[ignore = "full suite"]
fn a_failure_shrinks_to_the_step_that_causes_it() {
    let error = return_error(request(Api::Produce).nth(3), "KAFKA_STORAGE_ERROR");
    let scenario =
        scenario(toy("ignores-errors")).step(error).step(pause("toy").at(secs(8)).lasting(secs(1)));
    let built = scenario::Scenario::try_from(scenario).expect("the scenario is valid");
    let cluster = built.build_cluster(None).expect("the scenario defines its own cluster");
    let shrunk = shrink::shrink(&built, &cluster, 1, &mut |_| {}).expect("the run fails");
    assert_eq!(shrunk.steps, (2, 1));
    assert_eq!(shrunk.violation.invariant, "result-lost");
}

#[test]
fn a_run_that_cannot_be_evaluated_is_inconclusive() {
    let shell = |code: &str| scenario(toy("").command(["sh", "-c", code]).recovers_within(secs(5)));
    for (scenario, why) in [
        (shell("exit 3"), "exited with code 3"),
        (shell("trap '' TERM; sleep 600 & yes"), "never connected"),
        (scenario(toy("").command(["no-such-program"])), "cannot be started"),
        (scenario(toy("").reset("false")), "`reset` command failed"),
        (scenario(toy("").matching(IdLocation::Header("order".to_owned()))), "has no id"),
        (
            scenario(toy("").samples(["9{id}"]).matching(IdLocation::Value)),
            "Check the `match` setting",
        ),
        (scenario(toy("").samples(["{id}-1"]).matching(IdLocation::Value)), "The last number"),
        (scenario(toy("")).step(isolate("toy").request(request(Api::Produce))), "was still active"),
    ] {
        let run = run(&scenario);
        assert_eq!(run.verdict, Verdict::Inconclusive, "{why}: {}", problems(&run));
        assert!(
            run.inconclusive_reasons[0].message.contains(why),
            "{:?}",
            run.inconclusive_reasons
        );
    }
}

#[test]
fn a_shared_link_cannot_execute_a_command() {
    let request = format!(r#"{{"picture": {:?}}}"#, text_of(&scenario(toy(""))));
    let response = Backend::default().handle(request.as_bytes(), &|_| {});
    assert!(response.contains("cannot run a scenario with an [application]"), "{response}");
}
