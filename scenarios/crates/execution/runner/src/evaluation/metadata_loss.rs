//! Evaluates metadata loss after a quorum's disks were wiped. The loss fails the run unless
//! `allowed-losses` lists it.

use history::History;
use invariants::{InvariantFailure, metadata_loss};
use locales::message;
use machine::Instant;
use report::failure_id::FailureReason;
use report::run::AllowedMetadataLoss;
use report::time::duration;
use scenario::plan::Plan;

use crate::deploy::Deployment;

const ALLOWANCE: &str = "{ records = \"metadata\", rule = \"external-damage\" }";

pub(crate) struct MetadataLoss {
    /// `None` if the scenario does not allow metadata loss.
    allowed: Option<AllowedMetadataLoss>,
}

impl MetadataLoss {
    pub fn new(plan: &Plan) -> Self {
        let is_allowed = plan.expectations.allows_metadata_loss;
        Self { allowed: if is_allowed { Some(AllowedMetadataLoss::default()) } else { None } }
    }

    /// Returns the failure, unless the scenario allows it.
    pub fn evaluate(
        &mut self,
        mut failure: InvariantFailure,
        at: Instant,
        history: &History,
    ) -> Option<InvariantFailure> {
        if !metadata_loss::explains(failure.invariant, at, history) {
            return Some(failure);
        }
        let Some(allowed) = &mut self.allowed else {
            failure.message = message!(
                "metadata-loss-not-allowed",
                "{@failure}; to allow this, add `{allowance}` to `allowed-losses`",
                failure = failure.message,
                allowance = ALLOWANCE
            );
            return Some(failure);
        };
        if !allowed.exempted_invariants.contains(&failure.invariant.id) {
            allowed.exempted_invariants.push(failure.invariant.id);
        }
        None
    }

    /// Returns the metadata loss if the scenario allows it. Otherwise, returns one failure for each
    /// time metadata was lost.
    pub fn finish(
        &mut self,
        deployment: &Deployment,
    ) -> (Option<AllowedMetadataLoss>, Vec<(InvariantFailure, Instant)>) {
        let Deployment { history, world, .. } = deployment;
        let mut failures = Vec::new();
        for wipe in history.metadata_wipes.all() {
            let Some((leader, at)) = wipe.loss else { continue };
            if let Some(allowed) = &mut self.allowed {
                allowed.at.get_or_insert(duration(at.as_micros()));
            }

            let message = message!(
                "metadata-wiped",
                "{leader} leads without the committed metadata, because a majority of the quorum \
                 had empty disks at {time}",
                leader = world.name_of(leader),
                time = wipe.from
            );
            let invariant = metadata_loss::invariant_for(wipe.store);
            let failure =
                InvariantFailure::new(invariant, FailureReason::named("quorum-wiped"), message);
            if let Some(failure) = self.evaluate(failure, at, history) {
                failures.push((failure, at));
            }
        }
        (self.allowed.take(), failures)
    }
}
