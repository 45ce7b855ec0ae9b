//! Failures close to a situation in which an invariant does not apply must still be caught.

use broker::config::KafkaConfig;
use broker::event::BrokerEvent;
use broker::mechanism::Mechanisms;
use history::{DiskDamage, History, NodeEvent};
use kafka_wire::release::KafkaRelease;
use kraft::raft::{RaftEvent, RecoveredReplica};
use rehearsal::Verdict;
use tests::run_source;
use world::NodeId;

use crate::known_issues::{run_accepting, source_of};

/// What a coordinator does before it has registered is ignored, but nothing after that.
#[test]
fn a_coordinator_that_led_before_it_registered_must_still_fence_producers() {
    let source = source_of("transaction-timeout--aborted-without-fencing")
        .replace("zookeeper ", "kafka-version = '3.9'\ncontrollers ")
        .replace("\"25s\"", "'45s'")
        .replace("\"5s\"", "'15s'")
        .replace("\"20s\"", "'40s'");
    let restart =
        "[timeline]\nsteps = [{ at = '12s', do = 'kill', nodes = 'brokers', for = '0.1s' }]";
    let run = run_accepting(&format!("{source}{restart}"), "*");
    assert!(run.violations.iter().any(|violation| violation.invariant == "transaction-timeout"));
}

/// A marker may take `request.timeout.ms`, but no other timeout between brokers.
#[test]
fn only_the_timeout_of_a_marker_excuses_an_open_transaction() {
    let is_found_with = |setting: &str| {
        let source = source_of("transaction-ends-in-time--transaction-never-aborted").replace(
            "[cluster.kafka-config]",
            &format!("[cluster.kafka-config]\n'{setting}' = 120000"),
        );
        let run = run_accepting(&source, "*");
        run.violations.iter().any(|violation| violation.invariant == "transaction-ends-in-time")
    };
    assert!(is_found_with("replica.socket.timeout.ms"));
    assert!(!is_found_with("request.timeout.ms"));
}

/// A group need not read a topic that awaits deletion, but must still read all others.
#[test]
fn a_pending_deletion_does_not_excuse_an_unassigned_partition_of_another_topic() {
    let source = source_of("group-reads-all-partitions--new-partition-is-ignored")
        .replace("[{ name = ", "[{ name = 'old', replicas = [[3]] }, { name = ")
        .replace(
            "steps = [",
            "steps = [{ at = '11s', do = 'stop', nodes = 'kafka-3' },\n\
         { at = '13s', do = 'delete-topic', topic = 'old' },",
        );
    let run = run_accepting(&source, "*");
    assert!(
        run.violations.iter().any(|violation| violation.invariant == "group-reads-all-partitions")
    );
}

#[test]
fn retention_bytes_excuses_an_early_deletion_only_from_a_large_log() {
    let with_limit = |bytes: u64| {
        source_of("retention-time--deleted-too-early")
            .replace("config = { \"ret", &format!("config = {{ 'retention.bytes' = {bytes}, \"ret"))
    };
    let run = run_source(&with_limit(1 << 30), "bug", 1);
    assert!(run.violations.iter().any(|violation| violation.invariant == "retention-time"));
    let correct = with_limit(20_000).replace("\"retention-counts-seconds\"", "");
    let run = run_source(&correct, "correct", 1);
    assert_eq!(run.verdict, Verdict::Pass);
    assert!(format!("{:?}", run.exempt_periods).contains("retention-bytes"));
}

#[test]
fn a_completed_isr_expansion_does_not_excuse_a_write_below_min_isr() {
    let source = source_of("min-insync-replicas--accepts-writes-below-min-isr")
        .replace("\"10s\"", "'20s'")
        .replace(
            "steps = [",
            "steps = [{ at = '8s', do = 'stop', nodes = 'kafka-2', for = '3s' },",
        );
    let run = run_source(&source, "bug", 1);
    assert!(run.violations.iter().any(|violation| violation.invariant == "min-insync-replicas"));
    assert!(!format!("{:?}", run.exempt_periods).contains("pending-isr-change"));
}

/// Kafka caps `min.insync.replicas` at the number of replicas that the leader knows of. The new
/// replica cannot join the ISR.
#[test]
fn a_new_replica_counts_for_min_isr_once_the_leader_knows_of_it() {
    let steps = "steps = [
        { at = '9s', do = 'latency', from = 'controllers', to = 'kafka-1', latency = '2s', \
          for = '6s' },
        { at = '9s', do = 'partition', from = 'kafka-1', to = 'kafka-2' },
        { at = '10s', do = 'reassign-partitions', topic = 'orders', replicas = [[1, 2]] },";
    let kraft = source_of("min-insync-replicas--accepts-writes-below-min-isr")
        .replace("zookeeper ", "kafka-version = '3.9'\ncontrollers ")
        .replace("[[1, 2, 3]]", "[[1]]")
        .replace("\"10s\"", "'30s'")
        .replace("steps = [", steps);
    let zookeeper = kraft.replace("controllers ", "zookeeper ").replace("'controllers'", "'zk-*'");
    for source in [kraft, zookeeper] {
        let run = run_source(&source, "bug", 1);
        assert!(run.violations.iter().any(|found| found.invariant == "min-insync-replicas"));
        let run = run_source(&source.replace("\"accepts-one-replica-less\"", ""), "correct", 1);
        assert_eq!(run.verdict, Verdict::Pass);
    }
}

/// The controller tells the leader first, and a slow ZooKeeper stores the new assignment later.
#[test]
fn a_removed_replica_does_not_count_for_min_isr() {
    let source = |replicas: &str| {
        let steps = format!(
            "steps = [
            {{ at = '9s', do = 'latency', from = 'brokers', to = 'zk-*', latency = '200ms' }},
            {{ at = '30s', do = 'reassign-partitions', topic = 'orders', \
               replicas = [{replicas}] }},"
        );
        source_of("min-insync-replicas--accepts-writes-below-min-isr")
            .replace("zookeeper ", "kafka-version = '3.9'\nzookeeper ")
            .replace("steps = [", &steps)
    };
    let run = run_source(&source("[1]").replace("\"accepts-one-replica-less\"", ""), "correct", 1);
    assert_eq!(run.verdict, Verdict::Pass);
    let run = run_source(&source("[1, 2]").replace("'30s'", "'7s'"), "bug", 1);
    assert!(run.violations.iter().any(|found| found.invariant == "min-insync-replicas"));
}

/// The marker is lost after the response in one case, and before it in the other.
#[test]
fn an_acknowledgement_counts_although_its_replica_was_deleted_meanwhile() {
    let moved = r#"do = "reassign-partitions", topic = "orders", replicas = [[3], [1, 2]]"#;
    for wait in ["6s", "22s"] {
        let source =
            include_str!("../apache/features/marker-of-deleted-replica.toml").replace("22s", wait);
        assert_eq!(run_source(&source, "moved", 2).impact.lost.len(), 1);

        let deleted = source.replace(moved, "do = 'delete-topic', topic = 'orders'");
        assert_eq!(run_source(&deleted, "deleted", 2).violations, []);

        let back = moved.replace("[3]", "[1]");
        let moved_back = source.replace(moved, &format!("{moved} }}, {{ at = '58s', {back}"));
        let run = run_source(&moved_back, "moved back", 2);
        let violated = Vec::from_iter(run.violations.iter().map(|found| found.invariant));
        assert_eq!(violated, ["committed-record-lost", "data-loss"]);
    }
}

#[test]
fn a_run_that_ends_on_recovery_also_ends_once_recovery_has_failed() {
    let source = "name = 'never'\nduration = '500s'\ncluster = { controllers = 1, brokers = 1 }\n\
        timeline = { steps = [{ id = 'last', at = '5s', do = 'kill', nodes = 'kafka-1' }] }\n\
        expect = { recovery-phase = { within = '20s after last', ends-run = true } }";
    let run = run_source(source, "never", 1);
    assert_eq!(run.verdict, Verdict::Fail);
    assert!(run.statistics.simulated_seconds < 30.0, "{:?}", run.statistics);
}

#[test]
fn a_controller_that_cannot_reload_its_own_undamaged_files_has_crashed() {
    let settings = "process.roles=controller node.id=1 listeners=CONTROLLER://a:9093 \
                    controller.listener.names=CONTROLLER controller.quorum.voters=1@a:9093";
    let pairs = settings.split(' ').filter_map(|setting| setting.split_once('='));
    let properties: Vec<_> = pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
    let release = KafkaRelease::LATEST;
    let (config, _) = KafkaConfig::from_properties(&properties, release, Mechanisms::of(release))
        .expect("the settings are valid");
    let node = NodeId(0);
    let crashes_after = |change: &dyn Fn(&mut History)| {
        let mut history = History::default();
        history.node_reconfigured(node, &config);
        let recovered = RaftEvent::Recovered(Box::new(RecoveredReplica {
            directory_id: Default::default(),
            election: Default::default(),
            log_end: Default::default(),
            snapshots: Vec::new(),
        }));
        history.apply_event(history.now, node, &NodeEvent::Broker(BrokerEvent::Raft(recovered)));
        history.process_exited(node);
        change(&mut history);
        history.process_fails(node, "controller-1", "quorum-state is corrupt");
        history.crashes.len()
    };
    assert_eq!(crashes_after(&|history| history.disk_damaged(node, DiskDamage::PowerLoss, "")), 1);
    assert_eq!(crashes_after(&|history| history.disk_damaged(node, DiskDamage::Corrupted, "")), 0);
    assert_eq!(crashes_after(&|history| history.node_reconfigured(node, &config)), 0);
}
