//! Tests the lab itself: the reference solution passes, and each typical mistake fails.

mod kafka;
mod mistakes;
mod reference;

use lab::support::scenarios::{Scenarios, stage1, stage2, stage3, stage4};
use lab::support::{Client, Value};
use rehearsal::Run;

use mistakes::*;
use reference::{DurableReplica, Replica, SingleServer, read, read_one, write, write_one};

const NOT_LINEARIZABLE: &str = "not linearizable";
const LOST_ENTRY: &str = "lost an entry";
/// A student's version of a mistake has other timings, so one lucky seed is not enough.
const FAILED_SEEDS_MIN: usize = 10;

#[track_caller]
fn assert_fails(scenarios: Scenarios, reason: &str) {
    assert_fails_with_any(scenarios, &[reason]);
}

/// Every failure must give one of the reasons, because any other would mislead the student.
#[track_caller]
fn assert_fails_with_any(Scenarios(scenarios): Scenarios, reasons: &[&str]) {
    let mut failed_seeds = 0;
    for scenario in scenarios {
        let runs = scenario.run_unchecked().expect("the scenario is valid");
        let failures = Vec::from_iter(runs.iter().filter_map(Run::guest_failure));
        println!("{} of {} seeds fail", failures.len(), runs.len());
        for failure in &failures {
            let message = &failure.message;
            assert!(reasons.iter().any(|reason| message.contains(reason)), "{message}");
        }

        // The student sees the first failure.
        if failed_seeds == 0
            && let Some(run) = runs.iter().find(|run| run.guest_failure().is_some())
        {
            let failure = scenario.seed(run.seed).holds().expect_err("this seed fails");
            println!("{failure:#}");
            assert!(failure.shrunk_steps().is_some());
            assert!(format!("{failure:#}").contains("\nReport: "));
        }
        failed_seeds += failures.len();
        if failed_seeds >= FAILED_SEEDS_MIN {
            return;
        }
    }
    panic!("only {failed_seeds} seeds fail");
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
fn stage2_rejects_a_hard_coded_majority() {
    let write = async |client: &Client, value: Value| write_with_quorum(client, value, 2).await;
    assert_fails(stage2::<Replica>(write), NOT_LINEARIZABLE);
}

#[test]
fn stage3_rejects_a_hard_coded_majority() {
    let read = async |client: &Client| read_with_quorum(client, 2).await;
    assert_fails(stage3::<Replica>(write, read), NOT_LINEARIZABLE);
}

#[test]
fn stage3_rejects_half_of_the_servers_as_a_majority() {
    let half = |client: &Client| client.server_count().div_ceil(2);
    let write = async move |client: &Client, value: Value| {
        write_with_quorum(client, value, half(client)).await;
    };
    let read = async move |client: &Client| read_with_quorum(client, half(client)).await;
    assert_fails(stage3::<Replica>(write, read), NOT_LINEARIZABLE);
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
