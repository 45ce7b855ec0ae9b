//! Tests drafted contracts and `check` commands on whole runs.

use super::*;

/// Checks that the value of each input occurs once more as a result.
const STRICT: &str = r#"! grep -o '{"id":[0-9]*}' | sort | uniq -u | grep ."#;

fn checked_by(mode: &str, script: &str) -> Application {
    toy(mode).contract(Contract { check: Some(script.to_owned()), ..Contract::default() })
}

#[test]
#[ignore = "full suite"]
fn only_an_accepted_draft_passes() {
    for application in [toy("counts"), toy("filters").samples(["{n}"])] {
        let unstated = scenario(application);
        let first = run(&unstated);
        assert_reports(&first, Verdict::Inconclusive, "the default contract does not fit");
        let draft = first.application.and_then(|report| report.contract_draft).expect("a draft");
        assert_eq!(problems(&run_source(&(text_of(&unstated) + &draft), "toy", 1)), "");
    }
}

#[test]
#[ignore = "full suite"]
fn a_search_without_a_fitting_contract_finds_failures_but_does_not_pass() {
    let careless = search(toy("ignores-errors filters").samples(["{n}"]));
    assert_reports(&careless.run, Verdict::Fail, "result-lost");
    let correct = search(toy("filters").samples(["{n}"]));
    assert_eq!(correct.verdict, Verdict::Inconclusive);
    assert!(correct.render(false, &Default::default()).contains("filtered-samples = [1]"));
}

#[test]
#[ignore = "full suite"]
fn a_check_command_decides_once_it_has_noticed_damage() {
    let faulted = |application| run(&scenario(application).step(rejected_produce(5)));
    assert_reports(&faulted(checked_by("", STRICT)), Verdict::Pass, "by the `check` command");
    let careless = faulted(checked_by("ignores-errors", STRICT));
    assert_reports(&careless, Verdict::Fail, "result-rejected");

    let ids_only = r#"! grep -o '"key":"[0-9]*' | sort | uniq -u | grep ."#;
    for (application, why) in [
        (checked_by("", "true"), "is removed"),
        (checked_by("", ids_only), "is altered"),
        (checked_by("", STRICT).guarantee(Guarantee::ExactlyOnce), "is duplicated"),
        (checked_by("", "no-such-program"), "exit code 127"),
    ] {
        assert_reports(&run(&scenario(application)), Verdict::Inconclusive, why);
    }
}

#[test]
#[ignore = "full suite"]
fn a_dead_letter_for_any_final_input_prevents_a_pass() {
    let fault = fifth_call("payments: POST /charges/#", CallAction::Fail);
    let broken = payments("rejects-forever").dead_letters("shipments").call_fault(fault);
    for application in [
        // Of the two final inputs, the last one has its usual result.
        broken.clone().samples(["other", "important"]).contract(without_charges()),
        broken.contract(Contract { check: Some(STRICT.to_owned()), ..without_charges() }),
    ] {
        assert_reports(&run(&scenario(application)), Verdict::Inconclusive, "may never recover");
    }
}
