//! Tests runs with an `[application]` process: every invariant on its output can be violated, and a
//! broken setup never passes. Applications that use real client libraries are in
//! `scenarios/applications`.

#![cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]

mod bounds;
mod causes;
mod contracts;
mod dependencies;
mod error_handling;
mod exemptions;
mod inputs;

use std::io::ErrorKind;
use std::net::TcpListener;
use std::ops::ControlFlow;

use explore::search::SearchOptions;
use explore::shrink;
use rehearsal::build::*;
use rehearsal::results::{PointOutcome, Search};
use rehearsal::{FailureKind, Run, Scenario, Verdict};
use report::rule::Rule;
use runner::Case;
use tests::{problems, run_source, text_of};
use web::Backend;

const TOY: &str = env!("CARGO_BIN_EXE_toy_application");

fn toy(mode: &str) -> Application {
    program(mode).input("orders").output("invoices")
}

fn program(arguments: &str) -> Application {
    let command = [TOY].into_iter().chain(arguments.split(' '));
    application("toy").command(command).records(20).recovers_within(secs(70))
}

fn payments(mode: &str) -> Application {
    program(mode).input("orders").dependencies(["http://payments=stub"])
}

fn ledger(mode: &str) -> Application {
    let process_id = declaring("results", |output| output.varying = vec!["column2".into()]);
    program(mode).input("orders").results(["cat toy-ledger"]).contract(process_id)
}

/// A contract that declares one output.
fn declaring(name: &str, edit: fn(&mut OutputContract)) -> Contract {
    let mut output = OutputContract { name: name.to_owned(), ..OutputContract::default() };
    edit(&mut output);
    Contract { outputs: vec![output], ..Contract::default() }
}

fn without_charges() -> Contract {
    declaring("payments: POST /charges/#", |output| output.is_ignored = true)
}

fn filter(mode: &str) -> Application {
    toy(mode).contract(Contract { filtered_samples: vec![1], ..Contract::default() })
}

fn counter(mode: &str) -> Application {
    toy(mode)
        .contract(declaring("invoices", |output| output.aggregate = Some(Aggregate::LastPerKey)))
}

fn endpoint(mode: &str) -> Application {
    program(mode).http_input("POST :8080/orders/{id}")
}

/// An application with an external side effect instead of an output topic. `rest` is appended to
/// its shell command line.
fn sink(rest: &str) -> Application {
    application("toy").command(["sh", "-c", &format!("'{TOY}' {rest}")]).input("orders").records(20)
}

fn scenario(application: Application) -> Builder {
    let scenario = Scenario::builder("toy").duration(secs(100));
    scenario.cluster(single_broker(topic("invoices"))).application(application)
}

fn single_broker(output: Topic) -> Cluster {
    let mut cluster = cluster()
        .controllers(1)
        .brokers(1)
        .kafka_config("log.retention.ms", -1)
        .kafka_config("transaction.state.log.min.isr", 1)
        .topic(topic("orders"))
        .topic(topic("shipments"))
        .topic(output);
    for topic in ["offsets.topic", "transaction.state.log"] {
        cluster = cluster
            .kafka_config(&format!("{topic}.num.partitions"), 1)
            .kafka_config(&format!("{topic}.replication.factor"), 1);
    }
    cluster
}

fn run(scenario: &Builder) -> Run {
    run_source(&text_of(scenario), "toy", 1)
}

/// Searches through the library, which must return an error unless the application passes.
fn search(application: Application) -> Search {
    match scenario(application).build().expect("the scenario is valid").search() {
        Ok(found) => {
            assert_eq!(found.verdict, Verdict::Pass);
            found
        }
        Err(failure) => match failure.kind() {
            FailureKind::Search(found) if found.verdict != Verdict::Pass => (**found).clone(),
            _ => panic!("{failure}"),
        },
    }
}

fn search_with(application: Application, options: &SearchOptions<'_>) -> Search {
    let built = scenario(application).try_into().expect("the scenario is valid");
    explore::search::search(&built, &scenario::TargetCluster::FromScenario, options)
        .expect("the scenario defines its own cluster")
}

fn fifth_call(call: &str, action: CallAction) -> CallFault {
    CallFault { call: call.to_owned(), nth: 5, action }
}

fn rejected_produce(nth: u64) -> Step {
    return_error(request(Api::Produce).from("toy-1").nth(nth), "KAFKA_STORAGE_ERROR")
}

/// Asserts the verdict, and that the problems or the application's report contain `text`.
#[track_caller]
fn assert_reports(run: &Run, verdict: Verdict, text: &str) {
    let facts = run.application.as_ref().expect("the run has an application").facts();
    let report = format!("{}\n{facts:#?}", problems(run));
    assert!(run.verdict == verdict && report.contains(text), "{:?}: {report}", run.verdict);
}

/// Asserts that an injection point whose title starts with `prefix` was reached, and has passed.
#[track_caller]
fn assert_passed_at(found: &Search, prefix: &str) {
    use PointOutcome::{Passed, PassedAfterCrash};
    let point = found.points.iter().find(|point| point.title.starts_with(prefix));
    let outcome = point.map(|point| point.outcome);
    assert!(matches!(outcome, Some(Passed | PassedAfterCrash)), "{prefix}: {:?}", found.points);
}

#[test]
#[ignore = "full suite"]
fn a_correct_application_passes_at_every_injection_point() {
    let found = search(toy("").in_order(true));
    assert_eq!(found.verdict, Verdict::Pass, "{}", found.headline);
    assert!(found.run.is_reproducible() && found.points.len() > 40);
    assert!(
        found.points.iter().all(|point| point.outcome != PointOutcome::NotReached),
        "{:?}",
        found.points
    );
    let invalid = "return INVALID_RECORD for Produce";
    assert_passed_at(&found, invalid);
    for fault in ["kill the application at OffsetCommit", "make the output topic", invalid] {
        assert_passed_at(&found, &format!("process a backlog of 1200 records, then {fault}"));
    }
}

#[test]
#[ignore = "full suite"]
fn a_group_member_is_stopped_twice_so_that_partitions_return() {
    // These match all earlier points.
    let skip = ["the ", "backlog", "Produce", "paused", "restarted", "killed"].map(String::from);
    let options = SearchOptions { skip: &skip, points_max: Some(1), ..SearchOptions::default() };
    assert_passed_at(&search_with(toy("joins"), &options), "one of 2 instances is stopped twice");
}

#[test]
#[ignore = "full suite"]
fn correct_applications_of_each_shape_pass() {
    for (application, verified) in [
        (filter("filters"), "invoices (for 17 inputs)"),
        (counter("counts"), "invoices (1 final value)"),
        (payments("charges"), "payments: POST /charges/# (for 21 inputs)"),
        (ledger("appends"), "results (for 21 inputs)"),
        (endpoint("serves"), "invoices (for 21 inputs)"),
    ] {
        let found = search(application);
        assert_eq!(found.verdict, Verdict::Pass, "{}", found.headline);
        assert!(found.points.iter().all(|point| point.outcome != PointOutcome::NotReached));
        assert_eq!(found.run.application.expect("the run has an application").verified, [verified]);
    }
    assert!(!std::path::Path::new("toy-ledger").exists());
}

#[test]
#[ignore = "full suite"]
fn a_hard_coded_cluster_on_loopback_receives_no_connection() {
    let cluster = TcpListener::bind("127.0.0.1:0").expect("a free port");
    cluster.set_nonblocking(true).expect("the socket is open");
    let address = cluster.local_addr().expect("the socket is bound");
    let hard_coded = |address: &str| toy("").env([format!("KAFKA_BOOTSTRAP_SERVERS={address}")]);
    for address in [&address.to_string(), "kafka.example.com:9092"] {
        assert_eq!(problems(&run(&scenario(hard_coded(address)))), "");
    }
    assert_eq!(cluster.accept().err().map(|error| error.kind()), Some(ErrorKind::WouldBlock));
    // Without containment, the same program does reach that address.
    run(&scenario(hard_coded(&address.to_string()).clock(Clock::Real).recovers_within(secs(2))));
    cluster.accept().expect("the program has connected");
}

#[test]
fn a_put_can_be_repeated_only_for_the_same_resource() {
    for (sample, verdict) in [("put", Verdict::Pass), ("put-new", Verdict::Fail)] {
        let fault = fifth_call("payments: PUT /charges/#", CallAction::KillAfter);
        let application = payments("charges").samples([sample]).guarantee(Guarantee::ExactlyOnce);
        assert_eq!(run(&scenario(application.call_fault(fault))).verdict, verdict);
    }
}

#[test]
#[ignore = "full suite"]
fn each_invariant_detects_a_bug() {
    assert_diagnosed_and_reproduced(vec![
        (toy("commits-first"), "result-lost", "committed offset"),
        (sink("prints-in-thread"), "result-lost", "committed offset"),
        (counter("counts-from-zero"), "result-changed", "invoices has `key=orders"),
        (toy("parses").malformed(true), "application-recovers", "exited with code 1"),
        (payments("charges").guarantee(Guarantee::ExactlyOnce), "result-duplicated", "repeated"),
        (toy("reverses").in_order(true), "result-reordered", "after a later one"),
        (toy("").transactional_input(true), "result-of-aborted-input", "read_uncommitted"),
    ]);
}

#[test]
#[ignore = "full suite"]
fn further_bugs_are_detected() {
    assert_diagnosed_and_reproduced(vec![
        (toy("ignores-errors"), "result-lost", "NOT_LEADER_OR_FOLLOWER"),
        (toy("skips-seen"), "result-lost", "an earlier process read"),
        (sink("posts-in-thread"), "result-lost", "committed offset"),
        (toy("ships-carelessly"), "result-lost", "to shipments-0"),
        (toy("filters"), "result-lost", "never sent"),
        (toy("reuses-sequence"), "result-lost", "sequence number 14"),
        (toy("parses").tombstones(true), "application-recovers", "exited with code 1"),
        (
            payments("charges-carelessly").samples(["other", "important", "important"]),
            "result-lost",
            "`payments: POST /charges/#` failed",
        ),
        (payments("refunds-carelessly"), "result-lost", "failed at"),
        (ledger("appends-unseen"), "result-lost", "interrupted at `file: "),
        (endpoint("serves-early"), "result-lost", "NOT_LEADER_OR_FOLLOWER"),
        (toy("gives-up"), "application-recovers", "exited with code 0"),
        (toy("").restart(Restart::Never), "application-recovers", "exited with code 1"),
    ]);
}

/// Each case is an application, the invariant that it violates, and a part of the reported reason.
fn assert_diagnosed_and_reproduced(cases: Vec<(Application, &str, &str)>) {
    for (application, invariant, reason) in cases {
        let Search { run, scenario, headline, .. } = search(application);
        assert_eq!(
            run.violations.first().map(|violation| violation.invariant.as_str()),
            Some(invariant),
            "{headline}"
        );
        let found = run.application.and_then(|application| application.reason).unwrap_or_default();
        assert!(found.contains(reason), "{found}");
        assert_eq!(run_source(&scenario, "saved", 1).fingerprint, run.fingerprint, "{scenario}");
    }
}

#[test]
#[ignore = "full suite"]
fn calls_also_fail_in_the_middle_of_a_batch() {
    let found = search(payments("checks-last-charge").rate(2));
    assert_reports(&found.run, Verdict::Fail, "result-lost");
    assert!(found.point.is_some_and(|title| title.starts_with("during a backlog")));
}

#[test]
#[ignore = "full suite"]
fn the_produce_request_of_each_sample_is_rejected() {
    // The faults that reject several requests would find the bug by chance.
    let skip = ["unavailable".to_owned(), "some batches".to_owned()];
    let mut samples = ["minor", "a", "b"];
    for _ in 0..samples.len() {
        samples.rotate_left(1);
        let options = SearchOptions { skip: &skip, ..SearchOptions::default() };
        let found = search_with(toy("ignores-minor-errors").samples(samples).rate(2), &options);
        assert_reports(&found.run, Verdict::Fail, "result-lost");
    }
}

#[test]
#[ignore = "full suite"]
fn a_call_for_a_whole_backlog_is_faulted() {
    let application = payments("charges-batches").contract(without_charges());
    let found = search(application.records(240));
    let point = found.points.iter().find(|point| point.title.starts_with("during a backlog, fail"));
    assert_eq!(point.map(|point| point.outcome), Some(PointOutcome::Passed));
}

#[test]
fn a_run_does_not_end_before_a_delayed_duplicate() {
    let skip = ["kill".to_owned(), "fail ".to_owned()];
    let options = SearchOptions { skip: &skip, points_max: Some(1), ..SearchOptions::default() };
    let found = search_with(payments("retries-later").guarantee(Guarantee::ExactlyOnce), &options);
    assert_reports(&found.run, Verdict::Fail, "result-duplicated");
}

#[test]
fn skipped_points_do_not_count_towards_the_limit() {
    let skip = ["unavailable".to_owned()];
    let options = SearchOptions { skip: &skip, points_max: Some(1), ..SearchOptions::default() };
    let found = search_with(toy(""), &options);
    let outcomes = Vec::from_iter(found.points.iter().map(|point| point.outcome));
    use PointOutcome::{NotTried, Passed, Skipped};
    assert_eq!(outcomes[..4], [Skipped, Skipped, Passed, NotTried]);
    assert_eq!(found.verdict, Verdict::Inconclusive);
}

#[test]
fn a_search_that_skips_every_point_does_not_pass() {
    let skip = [String::new()];
    let found = search_with(toy(""), &SearchOptions { skip: &skip, ..SearchOptions::default() });
    assert_eq!((found.run.verdict, found.verdict), (Verdict::Pass, Verdict::Inconclusive));
    assert_eq!(found.batch().conclude(found.run).verdict, Verdict::Inconclusive);
}

#[test]
fn a_search_compares_its_first_run_with_the_saved_one() {
    let with_timeline = scenario(toy("")).step(nothing().at(secs(1)));
    let saved = with_timeline.build().expect("the scenario is valid").search();
    let saved = saved.expect("the application is correct").scenario;
    let search = |text: &str| Scenario::parse(text).expect("the scenario is valid").search();
    let replayed = search(&saved).expect("the replay is identical").run;
    assert_eq!(
        replayed.saved_run.map(|saved| saved.replay),
        Some(report::replay::Replay::Identical)
    );

    let stale = saved.replace(&replayed.fingerprint, "0123456789abcdef");
    let stale = stale.replace(&replayed.build.simulation, "00000000");
    let failure = search(&stale).expect_err("the simulator has changed");
    assert!(failure.to_string().contains("The simulator has changed"), "{failure}");
}

#[test]
#[ignore = "full suite"]
fn an_application_without_acks_all_is_inconclusive() {
    let found = search(toy("acks-1"));
    assert_eq!(found.verdict, Verdict::Inconclusive, "{}", found.headline);
}

#[test]
fn an_early_commit_proposes_an_injection_point() {
    let early = |mode| run(&scenario(toy(mode))).application?.activity.early_commit;
    assert!(early("commits-first").is_some());
    assert!(early("").is_none());
}

#[test]
#[ignore = "full suite"]
fn an_application_that_waits_for_a_slow_side_effect_passes() {
    for rest in ["prints", "posts", "prints | cat"] {
        let run = run(&scenario(sink(rest).first_effect_takes(secs(12))));
        assert_eq!(run.verdict, Verdict::Pass, "{rest}: {}", problems(&run));
    }
}

#[test]
#[ignore = "full suite"]
fn a_lost_response_duplicates_a_result_on_both_clocks() {
    for clock in [Clock::Simulated, Clock::Real] {
        let application = toy("")
            .clock(clock)
            .records(3)
            .recovers_within(secs(3))
            .guarantee(Guarantee::ExactlyOnce);
        let run = run(&scenario(application).step(drop_response(request(Api::Produce))));
        assert_eq!(run.is_reproducible(), clock == Clock::Simulated);
        assert_eq!(
            run.application.expect("the run has an application").failed_records
                [&Rule::ResultDuplicated][0],
            "7100001"
        );
    }
}

#[test]
#[ignore = "full suite"]
fn an_application_that_exceeds_its_grace_period_is_restarted() {
    let ignores_sigterm =
        toy("").command(["sh", "-c", &format!("trap '' TERM; exec '{TOY}'")]).records(800);
    let restart = stop("toy").request(request(Api::Produce)).lasting(secs(2)).best_effort(true);
    assert_eq!(problems(&run(&scenario(ignores_sigterm).step(restart))), "");
}

#[test]
fn an_engine_that_does_not_run_the_application_never_passes() {
    let plain = scenario(toy("correct"));
    for scenario in [plain.clone(), plain.step(kill("toy").at(secs(8)).lasting(secs(1)))] {
        let built = scenario::Scenario::try_from(scenario).expect("the scenario is valid");
        let cluster = built.build_cluster(None).expect("the scenario defines its own cluster");
        let run = Case::new(&built, &cluster, 1).run();
        assert_eq!(run.verdict, Verdict::Inconclusive);
        assert!(problems(&run).contains("toy did not run"), "{}", problems(&run));
    }
}

#[test]
#[ignore = "full suite"]
fn a_failure_shrinks_to_the_step_that_causes_it() {
    let error = return_error(request(Api::Produce).nth(3), "KAFKA_STORAGE_ERROR");
    let scenario =
        scenario(toy("ignores-errors")).step(error).step(pause("toy").at(secs(8)).lasting(secs(1)));
    let built = scenario::Scenario::try_from(scenario).expect("the scenario is valid");
    let cluster = built.build_cluster(None).expect("the scenario defines its own cluster");
    let engine = tests::engine();
    let preserve = shrink::Preserve::MainViolation;
    let mut on_progress = |_| ControlFlow::Continue(());
    let shrunk = shrink::shrink_on(&engine, &built, &cluster, &[], 1, preserve, &mut on_progress)
        .expect("the run fails");
    assert_eq!(shrunk.steps, (2, 1));
    assert_eq!(shrunk.violation.invariant, "result-lost");
}

#[test]
#[ignore = "full suite"]
fn a_run_that_cannot_be_evaluated_is_inconclusive() {
    let shell = |code: &str| scenario(toy("").command(["sh", "-c", code]).recovers_within(secs(5)));
    let call = "payments: POST /charges/#";
    let fault = CallFault { call: call.to_owned(), nth: 5, action: CallAction::Fail };
    let failing = |mode| {
        payments(mode)
            .call_fault(fault.clone())
            .contract(Contract { filtered_samples: vec![1], ..without_charges() })
    };
    let full_disk = CallFault { call: "file: write toy-ledger".to_owned(), ..fault };
    let dual_write =
        endpoint("serves-and-stores").results(["cat toy-ledger"]).call_fault(full_disk);
    for (scenario, why) in [
        (scenario(dual_write), "its record was published"),
        (scenario(failing("fails-open")), "reached invoices only in this run"),
        (scenario(failing("rejects-forever").dead_letters("shipments")), "may never recover"),
        (shell("exit 3"), "exited with code 3"),
        (shell("trap '' TERM; sleep 600 & yes"), "never connected"),
        (scenario(toy("").command(["no-such-program"])), "cannot be started"),
        (scenario(toy("").reset("false")), "`reset` command failed"),
        (scenario(toy("old-client")), "rejected OffsetFetch v0"),
        (scenario(toy("charges")), "payments:80 (HTTP) were refused"),
        (scenario(program("appends").input("orders")), "no result depends on the input"),
        (scenario(ledger("appends").results(["false"])), "`results` command failed"),
        (scenario(ledger("appends").results(["seq 7100001 7100021"])), "before the run"),
        (
            scenario(ledger("appends").results(["tail -n 1 toy-ledger | cut -c-7"])),
            "would not be noticed",
        ),
        (scenario(payments("charges").dependencies(["http://payments=localhost:1"])), "reach"),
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
fn built_in_clients_cannot_show_that_an_application_has_no_duplicates() {
    let shop = client("shop").does(produce("shipments").rate(1));
    let run = run(&scenario(toy("")).client(shop).expect(no_duplicates()));
    assert_reports(&run, Verdict::Inconclusive, "duplicates of an application are not counted");
}

#[test]
fn a_shared_link_cannot_execute_a_command() {
    let request = format!(r#"{{"picture": {:?}}}"#, text_of(&scenario(toy(""))));
    let response = Backend::default().handle(request.as_bytes(), &|_| {});
    assert!(response.contains("cannot run a scenario with an [application]"), "{response}");
}
