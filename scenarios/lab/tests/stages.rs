//! Tests your code for each stage. `cargo test stage1` runs the first test.

use lab::support::scenarios;
use lab::{stage1, stage2, stage3, stage4, stage5};

#[test]
fn stage1() {
    scenarios::stage1::<stage1::SingleServer>(stage1::write, stage1::read).assert_holds();
}

#[test]
fn stage2() {
    scenarios::stage2::<stage2::Replica>(stage2::write).assert_holds();
}

#[test]
fn stage3() {
    scenarios::stage3::<stage2::Replica>(stage2::write, stage3::read).assert_holds();
}

#[test]
fn stage4() {
    scenarios::stage4::<stage4::DurableReplica>(stage2::write, stage3::read).assert_holds();
}

#[test]
fn stage5_lagging_follower() {
    scenarios::stage5_lagging_follower::<stage5::PartitionLeader, stage5::ReplicaFetcher>()
        .assert_holds();
}

#[test]
fn stage5_leader_changes() {
    scenarios::stage5_leader_changes::<stage5::PartitionLeader, stage5::ReplicaFetcher>()
        .assert_holds();
}
