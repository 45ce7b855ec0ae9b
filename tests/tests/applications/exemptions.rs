//! Tests behaviour that does not fail a run, each together with a similar bug that still does.

use super::*;

/// Asserts that `argument` passes with this note, and does not hide an ignored Produce error.
#[track_caller]
fn assert_hides_no_loss(argument: &str, note: &str) {
    let faulted = |arguments: &str| run(&scenario(filter(arguments)).step(rejected_produce(5)));
    assert_reports(&faulted(argument), Verdict::Pass, note);
    assert_reports(&faulted(&format!("ignores-errors {argument}")), Verdict::Fail, "result-lost");
}

#[test]
fn a_filter_hides_no_loss() {
    assert_hides_no_loss("filters", "invoices (for 17 inputs)");
}

#[test]
fn a_refused_connection_hides_no_loss() {
    assert_hides_no_loss("reports-metrics", "all use of payments:80 (refused)");
}

#[test]
#[ignore = "full suite"]
fn a_log_file_hides_no_early_commit() {
    assert_reports(&search(toy("commits-first logs")).run, Verdict::Fail, "result-lost");
}

#[test]
fn a_dead_letter_topic_hides_no_duplicate() {
    let application = toy("dead-letters").dead_letters("shipments");
    let rejected =
        scenario(application.guarantee(Guarantee::ExactlyOnce)).step(rejected_produce(5));
    assert_reports(&run(&rejected), Verdict::Pass, "1 record reached shipments");
    let repeated = rejected.step(drop_response(request(Api::Produce).from("toy-1").nth(9)));
    assert_reports(&run(&repeated), Verdict::Fail, "result-duplicated");
}

#[test]
#[ignore = "full suite"]
fn only_a_consumer_that_keeps_fetching_may_be_filtering() {
    let filter = run(&scenario(toy("skips-late-input")));
    assert_reports(&filter, Verdict::Inconclusive, "filters out all of the later samples");
    let restart = kill("toy").request(request(Api::OffsetCommit).nth(3)).lasting(secs(1));
    let restarted = run(&scenario(toy("skips-late-input").rate(2)).step(restart.clone()));
    assert_reports(&restarted, Verdict::Inconclusive, "filters out all of the later samples");
    let crashing = run(&scenario(toy("exits-at-late-input").rate(2)).step(restart));
    assert_reports(&crashing, Verdict::Fail, "application-recovers");
    let stuck = run(&scenario(toy("stops-at-late-input")));
    assert_reports(&stuck, Verdict::Fail, "application-recovers");
}

#[test]
fn an_idle_producer_fails_only_after_a_fault() {
    let idle = scenario(program("sends-once").output("invoices"));
    assert_reports(&run(&idle), Verdict::Inconclusive, "stopped producing without any fault");
    assert_reports(&run(&idle.step(rejected_produce(1))), Verdict::Fail, "application-recovers");
}

#[test]
fn only_a_rejected_request_may_explain_the_changes_in_later_results() {
    let service = || scenario(endpoint("serves marks-early-requests").rate(1));
    let rejected = run(&service().step(rejected_produce(5)));
    assert_reports(&rejected, Verdict::Inconclusive, "some inputs were rejected");
    let fifth = request(Api::Produce).from("toy-1").nth(5);
    let restart = kill("toy").response(fifth).after(millis(100)).lasting(millis(100));
    assert_reports(&run(&service().step(restart)), Verdict::Fail, "result-changed");
}

#[test]
fn old_timestamps_explain_only_the_deletion_of_the_applications_records() {
    let cluster = single_broker(topic("invoices").config("retention.ms", 3_600_000));
    let backdated = run(&scenario(toy("backdates")).cluster(cluster));
    assert_reports(&backdated, Verdict::Inconclusive, "the simulated date");
    let bug = format!(
        "{}\n[application]\nname = 'idle'\ncommand = ['sleep', '600']\noutput = 'other'",
        crate::known_issues::source_of("retention-time--deleted-too-early")
            .replace("[{ name", "[{ name = 'other' }, { name")
    );
    assert_reports(&run_source(&bug, "bug", 1), Verdict::Fail, "retention-time");
}

#[test]
fn a_conflict_between_two_instances_hides_no_loss() {
    let found = search(toy("shares-markers joins"));
    assert_reports(&found.run, Verdict::Fail, "result-lost");
    assert_eq!(found.notes, ["this run had two instances of the application"]);
}
