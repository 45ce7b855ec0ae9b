//! A PASS verdict requires evidence: no library scenario may pass if an expectation is negated, or
//! if its window is moved past the end of the run.
//!
//! Expectations do not influence a run, so one run evaluates all changed expectations at once.

use cluster::Cluster;
use machine::Duration;
use report::run::{ExpectationKind, Run, Verdict};
use report::verdict::{Conclusion, Finding};
use runner::Case;
use scenario::action::ActionKind;
use scenario::build::START;
use scenario::condition::StatedCondition;
use scenario::plan::{self, Plan, WindowedCondition};
use scenario::time::Window;
use tests::{library_sample, load, stem};

fn negated(stated: &StatedCondition) -> StatedCondition {
    stated.condition.clone().negated().into()
}

/// Negates conditions and expected exit codes, and removes all other expectations.
fn negate(plan: &mut Plan) {
    let expected = &mut plan.expectations;
    let opposite = |(stated, window): &WindowedCondition| (negated(stated), window.clone());
    let never = std::mem::take(&mut expected.never);
    expected.never = std::mem::replace(&mut expected.eventually, never);
    expected.eventually.extend(expected.always.drain(..).map(|always| opposite(&always)));
    expected.finally = expected.finally.iter().map(negated).collect();
    expected.outage_max = None;
    for step in &mut plan.steps {
        if let ActionKind::Admin(admin) = &mut step.action.kind {
            admin.expect_exit = admin.expect_exit.map(|code| i32::from(code == 0));
            admin.expected_output.clear();
        }
    }
}

/// Moves every window past the end of the run. The original outages remain allowed, but are no
/// longer required.
fn postpone(plan: &mut Plan) {
    let after = |seconds| START + (plan.duration + Duration::from_secs(seconds));
    let late = Window { from: after(1), to: after(10) };
    let expected = &mut plan.expectations;
    let conditions = [&mut expected.eventually, &mut expected.always, &mut expected.never];
    for (_, window) in conditions.into_iter().flatten() {
        window.value = late.clone();
    }
    if let Some(recovery) = &mut expected.recovery {
        recovery.within.value = late.clone();
    }
    for mut outage in expected.outages.clone().into_iter().filter(|outage| outage.must) {
        outage.opens.value = late.clone();
        expected.outages.push(outage);
    }
    let added = expected.outages.iter().filter(|outage| outage.opens.value == late).count();
    let kept = expected.outages.len() - added;
    expected.outages[..kept].iter_mut().for_each(|outage| outage.must = false);
    expected.finally.clear();
    // A limit has no window.
    expected.outage_max = None;
    for step in &mut plan.steps {
        if let ActionKind::Admin(admin) = &mut step.action.kind {
            admin.expect_exit = admin.expect_exit.filter(|code| *code != 0);
            admin.expected_output.clear();
        }
    }
}

fn run_changed(plan: &Plan, cluster: &Cluster, change: impl Fn(&mut Plan)) -> Run {
    let mut plan = plan.clone();
    change(&mut plan);
    Case::of_plan(plan, cluster).run()
}

/// Asserts that none of the changed expectations held, and that each of them is enough to prevent a
/// pass. Returns the number of changed expectations.
fn assert_none_held(run: &Run, is_changed: impl Fn(&report::run::Expectation) -> bool) -> usize {
    let changed: Vec<_> =
        run.expectations.iter().filter(|expectation| is_changed(expectation)).collect();
    for expectation in &changed {
        assert!(!expectation.has_held(), "{}: {expectation:?}", run.scenario);
        let findings = vec![Finding::Expectation((*expectation).clone())];
        let alone = Conclusion::of(findings, true, run.end());
        assert!(alone.verdict != Verdict::Pass && run.verdict != Verdict::Pass, "{expectation:?}");
    }
    changed.len()
}

#[test]
#[ignore = "full suite"]
fn negated_and_postponed_expectations_do_not_pass() {
    for path in library_sample().iter().filter(|path| !stem(path).contains("reference-load")) {
        let (scenario, cluster) = load(path);
        let plan = plan::make_plan(&scenario, &cluster, scenario.seed.unwrap_or(1));

        let stated = &plan.expectations;
        let windowed = stated.eventually.len() + stated.always.len() + stated.never.len();

        let has_outage = plan.expectations.outages.iter().any(|outage| outage.must);
        let opposite = run_changed(&plan, &cluster, |plan| {
            negate(plan);
            plan.expectations.outages.clear();
        });
        let negated = assert_none_held(&opposite, |expectation| {
            expectation.kind != ExpectationKind::Recovery
        });
        assert!(negated >= windowed + stated.finally.len(), "{}: {negated}", opposite.scenario);
        let is_unexpected =
            opposite.violations.iter().any(|violation| violation.is_about_outages());
        assert!(is_unexpected || !has_outage, "{}", opposite.scenario);

        let postponed = run_changed(&plan, &cluster, postpone);
        let late =
            assert_none_held(&postponed, |expectation| !expectation.condition.contains(" exits "));
        assert!(late >= windowed, "{}: {late}", postponed.scenario);
        assert!(negated + late > 0, "{} expects nothing", postponed.scenario);
    }
}
