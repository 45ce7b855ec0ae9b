//! Tests applications with several input topics, preloaded topics or several groups.

use super::*;

fn shipment(value: &str) -> Sample {
    Sample { topic: Some("shipments".into()), ..value.into() }
}

fn with_shipments(mode: &str) -> Application {
    toy(mode).samples([shipment("{id}"), "{id}".into()]).records(19)
}

#[test]
fn a_join_gets_matching_records() {
    let correct = run(&scenario(with_shipments("enriches")).step(rejected_produce(3)));
    assert_reports(&correct, Verdict::Pass, "invoices");
    let careless = run(&scenario(with_shipments("enriches careless")).step(rejected_produce(3)));
    assert_eq!(careless.violations[0].invariant, "result-lost");
}

#[test]
fn an_unread_input_topic_is_named() {
    let run = run(&scenario(with_shipments("")));
    assert_reports(&run, Verdict::Inconclusive, "has not read from shipments");
}

#[test]
fn a_table_is_loaded_before_the_application_starts() {
    let run = run(&scenario(toy("enriches").keys(4).preload([shipment("{key}")])));
    assert_reports(&run, Verdict::Pass, "invoices");
    let report = run.application.expect("the run has an application");
    assert_eq!(report.output[0].text, "found 4 shipments");
}

#[test]
fn a_preloaded_record_has_no_id_and_needs_a_key_and_a_topic() {
    for application in [
        toy("").keys(4).preload([shipment("{id}")]),
        toy("").preload([shipment("a")]),
        toy("").keys(4).preload([Sample::from("a")]),
    ] {
        assert!(scenario(application).build().is_err());
    }
}

#[test]
fn the_commit_of_another_group_loses_nothing() {
    let correct = run(&scenario(toy("two-groups")).step(rejected_produce(5)));
    assert_reports(&correct, Verdict::Pass, "invoices");
    let stalled = run(&scenario(toy("two-groups hangs")).step(rejected_produce(5)));
    assert_eq!(stalled.violations[0].invariant, "application-recovers");
}

#[test]
fn a_cause_does_not_guess_which_group_lost_a_result() {
    let run = run(&scenario(toy("commits-first two-groups")).step(rejected_produce(5)));
    assert_reports(&run, Verdict::Fail, "group metrics committed past");
    assert_reports(&run, Verdict::Fail, "group toy committed past");
}
