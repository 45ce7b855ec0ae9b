//! A process in a run: each check of its results is seen failing, and no trouble ends in a pass.
//! Programs with real client libraries are in `scenarios/gallery`.

#![cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]

use explore::shrink;
use rehearsal::build::*;
use rehearsal::results::{PointOutcome, Search};
use rehearsal::{Run, Scenario, Verdict};
use tests::{problems, run_source, text_of};
use web::Backend;

const TOY: &str = env!("CARGO_BIN_EXE_toy_application");

fn toy(mistake: &str) -> Application {
    application("toy").command([TOY, mistake]).input("orders").output("invoices").records(20)
}

/// Its effect is elsewhere. `rest` follows the program in a line of the shell.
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
    scenario(application).build().and_then(|it| it.search()).expect("it is valid")
}

#[test]
fn a_correct_program_passes_every_point() {
    let found = search(toy("").in_order(true));
    found.assert_holds();
    assert!(found.run.is_repeatable() && found.points.len() > 40);
    assert!(
        found.points.iter().all(|it| it.outcome != PointOutcome::NotReached),
        "{:?}",
        found.points
    );
}

#[test]
fn each_mistake_is_found_with_its_reason_and_repeats_from_its_file() {
    for (application, check, reason) in [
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
        assert_eq!(run.violations.first().map(|it| &*it.check), Some(check), "{headline}");
        let found = run.application.and_then(|it| it.reason).unwrap_or_default();
        assert!(found.contains(reason), "{found}");
        assert_eq!(run_source(&scenario, "saved", 1).fingerprint, run.fingerprint);
    }
}

#[test]
fn a_program_without_acks_all_does_not_pass_by_luck() {
    let found = search(toy("acks-1"));
    assert_eq!(found.verdict, Verdict::Inconclusive, "{}", found.headline);
}

#[test]
fn an_early_commit_is_seen_without_a_crash() {
    assert_eq!(run(&scenario(toy("commits-first"))).violations[0].check, "result-at-risk");
    assert_eq!(run(&scenario(toy("commits-first").allow_at_risk(true))).verdict, Verdict::Pass);
}

#[test]
fn a_slow_effect_does_not_blame_a_program_that_waits_for_it() {
    for rest in ["prints", "posts", "prints | cat"] {
        let run = run(&scenario(sink(rest).first_effect_takes(secs(12))));
        assert_eq!(run.verdict, Verdict::Pass, "{rest}: {}", problems(&run));
    }
}

#[test]
fn a_lost_response_repeats_a_result_on_both_clocks() {
    for clock in [Clock::Simulated, Clock::Real] {
        let application = toy("")
            .clock(clock)
            .promise(Guarantee::ExactlyOnce)
            .matching(IdLocation::JsonField("/id".to_owned()));
        let run = run(&scenario(application).step(drop_response(request(Api::Produce))));
        assert_eq!(run.is_repeatable(), clock == Clock::Simulated);
        assert_eq!(
            run.application.expect("it has one").failed_records["result-duplicated"][0],
            "1"
        );
    }
}

#[test]
fn a_program_that_outlasts_its_grace_period_is_started_again() {
    let deaf = toy("").command(["sh", "-c", &format!("trap '' TERM; exec '{TOY}'")]).records(800);
    let restart = stop("toy").request(request(Api::Produce)).lasting(secs(2)).best_effort(true);
    assert_eq!(problems(&run(&scenario(deaf).step(restart))), "");
}

#[test]
#[ignore = "full suite"]
fn a_failure_shrinks_to_its_step() {
    let error = answer_error(request(Api::Produce).nth(3), "KAFKA_STORAGE_ERROR");
    let scenario =
        scenario(toy("ignores-errors")).step(error).step(pause("toy").at(secs(8)).lasting(secs(1)));
    let script = scenario::Scenario::try_from(scenario).expect("it is valid");
    let cluster = script.build_cluster(None).expect("it has one");
    let shrunk = shrink::shrink(&script, &cluster, 1, &mut |_| {}).expect("it fails");
    assert_eq!(shrunk.steps, (2, 1));
    assert_eq!(shrunk.violation.check, "result-lost");
}

#[test]
fn what_cannot_be_judged_is_inconclusive() {
    let shell =
        |script: &str| scenario(toy("").command(["sh", "-c", script]).recovers_within(secs(5)));
    for (scenario, why) in [
        (shell("exit 3"), "exited with code 3"),
        (shell("trap '' TERM; sleep 600 & yes"), "never connected"),
        (scenario(toy("").command(["no-such-program"])), "cannot be started"),
        (scenario(toy("").reset("false")), "`reset` has failed"),
        (scenario(toy("").matching(IdLocation::Header("order".to_owned()))), "has no id"),
        (scenario(toy("").samples(["9{id}"]).matching(IdLocation::Value)), "is `match` right?"),
        (scenario(toy("").samples(["{id}-1"]).matching(IdLocation::Value)), "The last number"),
        (scenario(toy("")).step(isolate("toy").request(request(Api::Produce))), "had not ended"),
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
fn a_link_cannot_execute_a_command() {
    let request = format!(r#"{{"picture": {:?}}}"#, text_of(&scenario(toy(""))));
    let answer = Backend::default().handle(request.as_bytes(), &|_| {});
    assert!(answer.contains("does not run an [application]"), "{answer}");
}
