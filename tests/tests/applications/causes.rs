//! Tests failures that resemble another kind of failure, whose advice would be wrong.

use super::*;

#[test]
fn a_reused_idempotency_key_is_named() {
    let fault = fifth_call("payments: POST /charges/#", CallAction::KillBefore);
    let run = run(&scenario(payments("charges numbers-keys").call_fault(fault)));
    assert_reports(&run, Verdict::Fail, "the idempotency key of another call");
}

#[test]
fn a_truncated_file_is_not_an_early_commit() {
    let fault = fifth_call("file: write toy-ledger", CallAction::KillBefore);
    let run = run(&scenario(ledger("rewrites").call_fault(fault)));
    assert_reports(&run, Verdict::Fail, "renaming a complete copy");
}

#[test]
fn a_stalled_aggregation_is_not_a_wrong_total() {
    let run = run(&scenario(counter("counts hangs")).step(rejected_produce(5)));
    assert_eq!(run.violations[0].invariant, "application-recovers");
}

#[test]
fn a_rejected_api_version_is_the_first_thing_to_fix() {
    let run = run(&scenario(toy("ignores-errors probes")).step(rejected_produce(5)));
    let mitigation = run.application.and_then(|report| report.mitigation).unwrap_or_default();
    assert!(mitigation.contains("rejected OffsetFetch v0"), "{mitigation}");
}

#[test]
fn a_service_that_breaks_at_its_first_request_is_not_misconfigured() {
    let run = run(&scenario(endpoint("serves hangs")).step(rejected_produce(1)));
    assert_reports(&run, Verdict::Fail, "accepted no further request");
}

#[test]
fn a_loss_in_an_undeclared_output_topic_is_a_lost_result() {
    let cluster = single_broker(topic("invoices").replicas([[1, 2]])).brokers(2);
    let fifth = request(Api::Produce).from("toy-1").nth(5);
    let scenario = scenario(endpoint("serves acks-1"))
        .cluster(cluster)
        .step(partition("kafka-1", "kafka-2").id("alone").request(fifth).lasting(secs(5)))
        .step(kill("kafka-1").at(time_of("alone") + secs(3)).lasting(secs(25)));
    let run = run(&scenario);
    assert_reports(&run, Verdict::Fail, "with acks=1. The leader acknowledged");
    assert_eq!(run.violations[0].invariant, "result-lost");
}

#[test]
fn the_output_after_the_fault_is_shown() {
    let script = format!("'{TOY}' charges; seq 1001 1010; exit 1");
    let application = payments("").command(["sh", "-c", &script]).guarantee(Guarantee::ExactlyOnce);
    let fault = fifth_call("payments: POST /charges/#", CallAction::LoseResponse);
    let text = search(application.call_fault(fault)).render(false, &Default::default());
    assert!(text.contains("| Error: ") && !text.contains("| 1010"), "{text}");
}

#[test]
fn one_of_two_results_can_be_missing_or_late() {
    let faulted = |mode| run(&scenario(toy(mode).in_order(true)).step(rejected_produce(5)));
    assert_reports(&faulted("announces"), Verdict::Fail, "every acknowledged result");
    assert_reports(&faulted("announces later"), Verdict::Fail, "overwrote a newer one");
}
