//! Tests stage 5: the reference solution passes, and each typical mistake fails.

mod mistakes;
mod reference;

use lab::stage5;
use lab::support::scenarios::{Scenarios, stage5_lagging_follower, stage5_leader_changes};

use crate::{assert_fails, assert_fails_with_any};
use mistakes::*;
use reference::{PartitionLeader, ReplicaFetcher};

const EARLY_ACK: &str = "Wait for every member of the ISR";
const EARLY_JOIN: &str = "proposed too early";
const DIVERGED: &str = "logs diverged";
const TRUNCATED: &str = "truncated too much";
/// Names both a truncation and a leader as the possible cause.
const COUNTED: &str = "counted a truncated record";
const NO_PROGRESS: &str = "no progress";
const NO_ACK: &str = "no progress. No record";
const NO_RECOVERY: &str = "no progress. All faults have ended";

#[track_caller]
fn assert_lagging_follower_fails<M: Mistake>(reasons: &[&str]) {
    let scenario = stage5_lagging_follower::<LeaderWith<M>, FollowerWith<M>>();
    assert_fails_with_any(Scenarios(vec![scenario]), reasons);
}

#[track_caller]
fn assert_leader_changes_fails<M: Mistake>(reasons: &[&str]) {
    let scenario = stage5_leader_changes::<LeaderWith<M>, FollowerWith<M>>();
    assert_fails_with_any(Scenarios(vec![scenario]), reasons);
}

#[test]
fn the_reference_solution_passes() {
    stage5_lagging_follower::<PartitionLeader, ReplicaFetcher>().assert_holds();
    stage5_leader_changes::<PartitionLeader, ReplicaFetcher>().assert_holds();
}

#[test]
fn the_skeleton_names_its_stage() {
    let scenario = stage5_lagging_follower::<stage5::PartitionLeader, stage5::ReplicaFetcher>();
    assert_fails(Scenarios(vec![scenario]), "stage 5: ");
}

/// The guide says that epochs can wait until the second test.
#[test]
fn the_first_test_needs_no_epoch_checks_or_truncation() {
    stage5_lagging_follower::<LeaderWith<NeverTruncates>, FollowerWith<AppliesStaleResponses>>()
        .assert_holds();
}

#[test]
fn rejects_acknowledging_before_the_followers_have_the_record() {
    assert_lagging_follower_fails::<AcknowledgesAtOnce>(&[EARLY_ACK]);
}

#[test]
fn rejects_acknowledging_the_record_at_the_high_watermark() {
    assert_lagging_follower_fails::<AcknowledgesAtHighWatermark>(&[EARLY_ACK]);
}

#[test]
fn rejects_appending_under_the_minimum_isr() {
    assert_leader_changes_fails::<AppendsUnderMinIsr>(&["Return NotEnoughReplicas"]);
}

#[test]
fn rejects_appending_in_an_old_epoch() {
    assert_lagging_follower_fails::<AppendsInLastEpoch>(&["wrong record. `append`"]);
}

#[test]
fn rejects_reading_above_the_high_watermark() {
    assert_lagging_follower_fails::<ReadsAboveHighWatermark>(&["Consumers must stay below"]);
}

#[test]
fn rejects_reading_from_another_offset() {
    assert_lagging_follower_fails::<ReadsFromStart>(&["wrong record. `read`"]);
}

#[test]
fn rejects_reading_nothing() {
    assert_lagging_follower_fails::<ReadsNothing>(&["no progress. The consumer"]);
}

#[test]
fn rejects_a_majority_instead_of_the_isr() {
    assert_lagging_follower_fails::<CommitsWithMajority>(&[EARLY_ACK]);
}

#[test]
fn rejects_waiting_for_replicas_outside_the_isr() {
    assert_lagging_follower_fails::<WaitsForAllReplicas>(&[NO_ACK]);
}

#[test]
fn rejects_committing_under_the_minimum_isr() {
    assert_leader_changes_fails::<CommitsUnderMinIsr>(&["too few replicas", COUNTED]);
}

#[test]
fn rejects_shrinking_without_the_controller() {
    assert_leader_changes_fails::<ShrinksWithoutController>(&[EARLY_ACK, COUNTED]);
}

#[test]
fn rejects_ignoring_the_proposed_members() {
    assert_leader_changes_fails::<IgnoresProposedMembers>(&["a proposed ISR too", COUNTED]);
}

#[test]
fn rejects_never_shrinking() {
    assert_lagging_follower_fails::<NeverShrinks>(&[NO_ACK]);
}

#[test]
fn rejects_never_expanding() {
    assert_lagging_follower_fails::<NeverExpands>(&[NO_RECOVERY]);
}

#[test]
fn rejects_expanding_before_the_follower_has_caught_up() {
    assert_leader_changes_fails::<ExpandsAtFirstFetch>(&[EARLY_JOIN, COUNTED]);
}

#[test]
fn rejects_expanding_before_the_start_of_the_epoch() {
    assert_leader_changes_fails::<ExpandsBeforeEpochStart>(&[EARLY_JOIN, COUNTED]);
}

#[test]
fn rejects_serving_a_fetch_of_another_epoch() {
    assert_leader_changes_fails::<ServesAnyEpoch>(&["wrong epoch. The leader"]);
}

#[test]
fn rejects_applying_a_response_of_an_old_epoch() {
    assert_leader_changes_fails::<AppliesStaleResponses>(&["wrong epoch. A follower"]);
}

#[test]
fn rejects_never_truncating() {
    assert_leader_changes_fails::<NeverTruncates>(&[DIVERGED]);
}

#[test]
fn rejects_comparing_only_offsets() {
    assert_leader_changes_fails::<ComparesOnlyOffsets>(&[DIVERGED, NO_PROGRESS]);
}

#[test]
fn rejects_comparing_only_the_end_of_an_epoch() {
    assert_leader_changes_fails::<ComparesOnlyEndOffsets>(&[DIVERGED]);
}

#[test]
fn rejects_a_follower_that_ignores_a_divergence() {
    assert_leader_changes_fails::<IgnoresDivergence>(&[NO_PROGRESS]);
}

#[test]
fn rejects_truncating_to_the_high_watermark_in_each_epoch() {
    assert_leader_changes_fails::<TruncatesToHighWatermarkAtOnce>(&[TRUNCATED, COUNTED]);
}

#[test]
fn rejects_truncating_to_the_high_watermark_after_a_divergence() {
    assert_leader_changes_fails::<TruncatesToHighWatermarkIfDiverging>(&[TRUNCATED, COUNTED]);
}

#[test]
fn rejects_truncating_only_to_the_leaders_offset() {
    assert_leader_changes_fails::<TruncatesToLeadersOffset>(&[NO_PROGRESS]);
}

#[test]
fn rejects_a_follower_that_ignores_the_high_watermark() {
    assert_lagging_follower_fails::<FollowerKeepsHighWatermark>(&[NO_RECOVERY]);
}

#[test]
fn rejects_a_follower_that_commits_its_whole_log() {
    assert_lagging_follower_fails::<FollowerCommitsItsLog>(&["must not pass the leader's"]);
}

#[test]
fn rejects_a_follower_that_changes_the_epochs_of_records() {
    assert_leader_changes_fails::<FollowerChangesEpochs>(&["wrong record. The follower"]);
}

#[test]
fn rejects_fetching_from_the_high_watermark() {
    assert_lagging_follower_fails::<FetchesFromHighWatermark>(&["wrong fetch"]);
}
