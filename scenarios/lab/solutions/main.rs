//! Tests the lab itself: the reference solution passes, and each typical mistake fails.

mod mistakes;
mod reference;

use lab::support::scenarios::{stage1, stage2, stage3, stage4};
use rehearsal::{Run, Scenario};

use mistakes::*;
use reference::{DurableReplica, Replica, SingleServer, read, read_one, write, write_one};

const NOT_LINEARIZABLE: &str = "not linearizable";
const LOST_ENTRY: &str = "lost an entry";
/// A student's version of a mistake has other timings, so one lucky seed is not enough.
const FAILED_SEEDS_MIN: usize = 10;

#[track_caller]
fn assert_fails(scenario: Scenario, reason: &str) {
    let runs = scenario.run_unchecked().expect("the scenario is valid");
    let failures = Vec::from_iter(runs.iter().filter_map(Run::guest_failure));
    println!("{} of {} seeds fail", failures.len(), runs.len());
    assert!(failures.len() >= FAILED_SEEDS_MIN);
    for failure in failures {
        assert!(failure.message.contains(reason), "{}", failure.message);
    }

    let failure = scenario.holds().expect_err("some seeds fail");
    println!("{failure:#}");
    assert!(failure.shrunk_steps().is_some());
    assert!(format!("{failure:#}").contains("\nReport: "));
}

#[test]
fn the_reference_solution_passes() {
    stage1::<SingleServer>(write_one, read_one).assert_holds();
    stage2::<Replica>(write).assert_holds();
    stage3::<Replica>(write, read).assert_holds();
    stage4::<DurableReplica>(write, read).assert_holds();
}

#[test]
fn each_skeleton_names_its_stage() {
    assert_fails(stage1::<lab::stage1::SingleServer>(write_one, read_one), "stage 1: ");
    assert_fails(stage2::<lab::stage2::Replica>(lab::stage2::write), "stage 2: ");
    assert_fails(stage3::<Replica>(write, lab::stage3::read), "stage 3: ");
    assert_fails(stage4::<lab::stage4::DurableReplica>(write, read), "stage 4: ");
}

#[test]
fn stage1_rejects_a_write_that_does_nothing() {
    assert_fails(stage1::<SingleServer>(write_nothing, read_one), NOT_LINEARIZABLE);
}

#[test]
fn stage1_rejects_a_write_that_does_not_wait() {
    assert_fails(stage1::<SingleServer>(write_without_ack, read_one), NOT_LINEARIZABLE);
}

#[test]
fn stage1_rejects_clients_that_share_a_static() {
    assert_fails(stage1::<SingleServer>(write_static, read_static), "no server has sent");
}

#[test]
fn stage2_rejects_the_previous_solution() {
    assert_fails(stage2::<SingleServer>(write_one), NOT_LINEARIZABLE);
}

#[test]
fn stage2_rejects_waiting_for_one_server() {
    assert_fails(stage2::<Replica>(write_with_one_ack), NOT_LINEARIZABLE);
}

#[test]
fn stage2_rejects_waiting_for_all_servers() {
    assert_fails(stage2::<Replica>(write_with_all_acks), "no progress");
}

#[test]
fn stage2_rejects_overwriting_a_newer_entry() {
    assert_fails(stage2::<SingleServer>(write), NOT_LINEARIZABLE);
}

#[test]
fn stage2_rejects_a_version_without_a_query() {
    assert_fails(stage2::<Replica>(write_without_query), NOT_LINEARIZABLE);
}

#[test]
fn stage3_rejects_the_previous_solution_without_write_back() {
    assert_fails(stage3::<Replica>(write, read_without_write_back), NOT_LINEARIZABLE);
}

#[test]
fn stage3_rejects_a_write_back_that_does_not_wait() {
    assert_fails(stage3::<Replica>(write, read_without_acks), NOT_LINEARIZABLE);
}

#[test]
fn stage3_rejects_reading_one_server() {
    assert_fails(stage3::<Replica>(write, read_first_reply), NOT_LINEARIZABLE);
}

#[test]
fn stage3_rejects_a_version_without_a_writer() {
    assert_fails(stage3::<Replica>(write_without_writer, read), NOT_LINEARIZABLE);
}

#[test]
fn stage4_rejects_the_previous_solution_without_a_disk() {
    assert_fails(stage4::<Replica>(write, read), LOST_ENTRY);
}

#[test]
fn stage4_rejects_an_unsynced_file() {
    assert_fails(stage4::<FileReplica<NoFileSync>>(write, read), LOST_ENTRY);
}

#[test]
fn stage4_rejects_an_unsynced_rename() {
    assert_fails(stage4::<FileReplica<NoDirectorySync>>(write, read), LOST_ENTRY);
}

#[test]
fn stage4_rejects_overwriting_in_place() {
    assert_fails(stage4::<FileReplica<InPlace>>(write, read), LOST_ENTRY);
}
