//! Judges the loss of the metadata after the disks of a quorum were wiped. It fails the run, unless
//! `allowed-losses` names it.

use history::History;
use invariants::{CheckFailure, metadata_loss};
use locales::message;
use machine::Instant;
use report::failure_id::FailureReason;
use report::run::AllowedMetadataLoss;
use report::time::duration;
use scenario::plan::Plan;

use crate::deploy::Deployment;

const ALLOWANCE: &str = "{ records = \"metadata\", rule = \"E5\" }";

pub(crate) struct MetadataLoss {
    /// `None` if the scenario does not allow it.
    allowed: Option<AllowedMetadataLoss>,
}

impl MetadataLoss {
    pub fn new(plan: &Plan) -> Self {
        Self { allowed: plan.expectations.allows_metadata_loss.then(AllowedMetadataLoss::default) }
    }

    /// Returns the failure, unless the scenario allows it.
    pub fn judge(
        &mut self,
        mut failure: CheckFailure,
        at: Instant,
        history: &History,
    ) -> Option<CheckFailure> {
        if !metadata_loss::explains(failure.check, at, history) {
            return Some(failure);
        }
        let Some(allowed) = &mut self.allowed else {
            failure.message = message!(
                "metadata-loss-not-allowed",
                "{@failure}; `allowed-losses` with `{allowance}` would allow it",
                failure = failure.message,
                allowance = ALLOWANCE
            );
            return Some(failure);
        };
        if !allowed.excused_checks.iter().any(|name| name == failure.check.name) {
            allowed.excused_checks.push(failure.check.name.to_owned());
        }
        None
    }

    /// Returns the loss if it is allowed, and otherwise a failure for each time that it happened.
    pub fn finish(
        &mut self,
        deployment: &Deployment,
    ) -> (Option<AllowedMetadataLoss>, Vec<(CheckFailure, Instant)>) {
        let Deployment { history, world, .. } = deployment;
        let mut failures = Vec::new();
        for wipe in history.metadata_wipes.all() {
            let Some((leader, at)) = wipe.loss else { continue };
            if let Some(allowed) = &mut self.allowed {
                allowed.at.get_or_insert(duration(at.as_micros()));
            }
            let message = message!(
                "metadata-wiped",
                "{leader} leads without committed metadata: the disks of a quorum were empty \
                     at {time}",
                leader = world.name_of(leader),
                time = wipe.from
            );
            let check = metadata_loss::check_of(wipe.store);
            let failure = CheckFailure::new(check, FailureReason::named("quorum-wiped"), message);
            failures.extend(self.judge(failure, at, history).map(|failure| (failure, at)));
        }
        (self.allowed.take(), failures)
    }
}
