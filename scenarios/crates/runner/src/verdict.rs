//! Results that are only evaluated at the end of a run: lost records compared with the allowed
//! losses, and the results of admin tools.

use invariants::{CheckFailure, CheckSet};
use locales::message;
use report::failure_id::FailureReason;
use report::run::{AllowedLoss, Expectation, ExpectationKind, ExpectationStatus};
use scenario::action::ActionKind;
use scenario::plan::Plan;

use crate::check_list::EXPECT;
use crate::cluster_view::ClusterView;
use crate::run_log::RunLog;

/// Returns the allowed losses, each with the number of records that were actually lost, and logs
/// the losses that the scenario does not allow. Results of the application are left to its own
/// verdict, which knows whether it has written them again.
pub(crate) fn evaluate_losses(
    plan: &Plan,
    checks: &mut CheckSet,
    log: &mut RunLog,
) -> Vec<AllowedLoss> {
    let allowed = &plan.expectations.allowed_losses;
    let allowed_loss = |loss: &scenario::expect::LossEntry| {
        AllowedLoss::new(loss.topic.clone(), loss.exception.keyword().to_owned())
    };
    let mut losses: Vec<AllowedLoss> = allowed.iter().map(allowed_loss).collect();
    for (mut failure, loss) in checks.permissible_losses() {
        log.allowed_violations.insert(failure.check.name);
        let is_allowed = |one: &scenario::expect::LossEntry| {
            *one.topic == *loss.topic && loss.cause.is_allowed_by(one.exception)
        };
        if let Some(index) = allowed.iter().position(is_allowed) {
            losses[index].records = losses[index].records.max(loss.records);
        } else if plan.application.as_ref().is_none_or(|it| !it.has_results_in(&loss.topic)) {
            let cause = loss.cause.keyword();
            failure.message = message!(
                "loss-not-allowed",
                "{@failure}; `allowed-losses` with rule {cause} would allow it",
                failure = failure.message
            );
            log.add_violation(failure, loss.first_detected_at, false);
        }
    }
    losses
}

/// Compares the results of admin tools with the expectations of their steps. Returns all
/// expectations and those that failed.
pub(crate) fn judge_admin_steps(view: &ClusterView<'_>) -> (Vec<Expectation>, Vec<CheckFailure>) {
    let mut expectations = Vec::new();
    let mut failed = Vec::new();
    for (index, node) in &view.deployment.step_admins {
        let step = &view.plan.steps[*index];
        let ActionKind::Admin(admin) = &step.action.kind else { continue };
        let was_executed = view.firings.contains_key(&step.id);
        let name = view.deployment.world.name_of(*node);
        let client = view.deployment.history.kafka.client_on(*node);
        let result = client.and_then(|client| client.admin_results.get(name));
        let exit = admin.expect_exit.map(|exit| {
            (format!("exits {exit}"), result.is_some_and(|result| result.exit_code == exit))
        });
        let output = admin.expected_output.iter().map(|text| {
            (format!("prints `{text}`"), result.is_some_and(|result| result.output.contains(text)))
        });
        for (what, held) in exit.into_iter().chain(output) {
            let explanation = match result {
                None if !was_executed => "the step was never executed".to_owned(),
                None => "it has not ended".to_owned(),
                Some(result) => {
                    let first_line = result.output.lines().next().unwrap_or("no output");
                    format!("exit {}, {first_line}", result.exit_code)
                }
            };
            let condition = format!("{} {what}", step.id);
            let status = match (held, was_executed) {
                (true, _) => ExpectationStatus::Held,
                (false, true) => ExpectationStatus::Violated,
                (false, false) => ExpectationStatus::NotEvaluated,
            };
            if status == ExpectationStatus::Violated {
                // The id of the step is left out: a generated id changes when steps are removed.
                let message = message!("step-result-differs", "{condition}: {explanation}");
                failed.push(CheckFailure::new(&EXPECT, FailureReason::named(what), message));
            }
            expectations.push(Expectation::new(
                ExpectationKind::Condition,
                condition,
                status,
                explanation,
            ));
        }
    }
    (expectations, failed)
}
