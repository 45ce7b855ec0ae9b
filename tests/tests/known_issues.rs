//! Tests that known Kafka issues are recognised by their causes and do not mask other failures.
//! Also generates `docs/reference/known-issues.md`. Run with `INSTA_UPDATE=always` to update the
//! file.

use std::fs;

use explore::chaos::ChaosSource;
use kafka_wire::release::KafkaRelease;
use report::known::ViolationKind;
use report::run::{Run, Verdict, Violation};
use report::style::Style;
use runner::Case;
use runner::invariant_list::{self, KnownIssue, describe_known};
use scenario::TargetCluster;
use scenario::kafka_variant::KafkaVariant;
use tests::defects::FailingScenario;
use tests::{assert_generated, invariant_named, problems, root, run_source};

/// The scenario in `tests/corpus/failing` that reproduces an issue.
fn scenario_of(issue: KnownIssue) -> &'static str {
    use KnownIssue::*;
    match issue {
        EligibleWithoutLog => "isr-has-committed-records--removed-replica-in-elr",
        RemovedReplicaBlocksElection => "recovery--removed-replica-blocks-the-election",
        MinIsrChangeErasesElr => "recovery--min-isr-changed-without-a-leader",
        ElrEnabledWhileLeaderless => "recovery--elr-enabled-while-leaderless",
        MinIsrRaisedBehindLeader => {
            "isr-has-committed-records--min-isr-raised-while-leader-isolated"
        }
        ReplacedDiskErasesElr => "eligible-replicas-stay--replaced-disk-erases-the-elr",
        ReplacedDiskDelaysElection => "recovery--replaced-disk-delays-the-election",
        ReassignmentKeepsOldList => {
            "admin-command-takes-effect--second-reassignment-removes-kept-replica"
        }
        BrokerAheadOfQuorum => "recovery--broker-ahead-of-quorum-epoch",
        UnregisteredBrokerLeads => "transaction-is-atomic--unregistered-broker-repeats-marker",
        RegistrationKeepsLeadership => "fenced-broker-in-isr--registration-keeps-leadership",
        MarkerSkipped => "markers-before-completion--leaderless-partition-skipped",
        RecoveryDeletesLog => "committed-metadata-truncated--restart-on-a-full-disk",
        TruncationHidesVoterChange => "one-voter-change-at-a-time--voters-skipped-after-truncation",
        UnattachedBrokerCrashes => "recovery--unattached-broker-crashes",
        RemovedLeaderStays => "recovery--removed-leader-stays",
        OnlyVoterCommitsBeforeFlush => "committed-metadata-lost--only-voter-loses-power",
        EpochReusedAfterPowerLoss => "replicas-agree--same-epoch-after-power-loss",
        FirstStateAbandoned => "partition-gets-leader--initial-state-response-lost",
        CancellationRemovesLastReplica => CANCELLATION,
        ReassignmentNotResumed => "admin-operation-completes--reassigned-before-its-first-leader",
        StrayLeader => "recovery--stale-leader-misses-stop-replica",
        IsrExpansionUnnoticed => "isr-has-committed-records--isr-expansion-response-lost",
        DelayedIsrExpansion => "isr-has-committed-records--delayed-isr-expansion",
        FollowerThrottlesItself => "recovery--follower-throttles-itself",
        RepeatedIsrWrite => "leader-answers-producer--controller-repeats-an-isr-write",
        ConcurrentPartitionIncrease => "partitions-keep-replicas--concurrent-partition-increase",
        ConfigChangeUndone => "topics-as-requested--config-change-undone",
        MinIsrLoweredTooLate => {
            "leader-answers-producer--high-watermark-stuck-after-min-isr-lowered"
        }
        HighWatermarkAwaitsLostFollower => {
            "leader-answers-producer--dead-follower-blocks-high-watermark"
        }
        FollowerJoinsInOldEpoch => "isr-joined-too-early--follower-joins-with-stale-epoch",
        EmptyEpochStallsFollower => "recovery--empty-epoch-stalls-follower",
        NewerBrokerEpochRejected => "broker-rejoins--rejects-newer-broker-epoch",
        FollowerMissesTombstone => "compaction-keeps-latest--follower-misses-a-tombstone",
        FollowerMissesMarker => "read-committed--follower-misses-a-marker",
        EpochStartCompacted => "replicas-agree--epoch-start-compacted",
        SnapshotHasOnlyLastBatch => "idempotent-once-in-order--snapshot-has-only-the-last-batch",
        ProducerForgottenInRestart => "idempotent-once-in-order--producer-state-lost-on-restart",
        ProducerForgottenWithRecords => {
            "idempotent-once-in-order--producer-state-lost-to-retention"
        }
        FirstBatchOvertaken => "idempotent-once-in-order--first-batch-reordered",
        ReelectedLeaderTrustsOldOffsets => "committed-record-truncated--leader-is-elected-again",
        RetryOutlastsSequenceCache => "recovery--stored-batch-is-out-of-order",
        HangingTransaction => "recovery--hanging-transaction",
        ProducerEpochReused => "acknowledged-offset--producer-epoch-reused",
        LateEndOfTransaction => "transaction-is-atomic--delayed-end-txn",
        SilentBrokersBlockMetadata => "recovery--unreachable-brokers-block-metadata-refresh",
        NoConnectionTimeout => "recovery--no-connection-setup-timeout",
        NewPartitionsUnnoticed => "recovery--consumer-misses-new-partitions",
        AcksZeroMissesNewLeader => "recovery--acks-zero-misses-the-new-leader",
        JoinWaitsForDeadCoordinator => "recovery--join-waits-for-a-dead-coordinator",
        OldCoordinatorRejectsMember => "healthy-member-stays--old-coordinator-rejects-a-member",
        UnsyncedSnapshotLost => "zookeeper-recovers-history--unsynced-snapshot-lost",
        EpochEnteredBeforeHistory => "zookeeper-epoch-order--current-epoch-written-before-diff",
        EpochRenameUndone => "zookeeper-epoch-order--accepted-epoch-lost-on-power-loss",
        OutdatedEpochStopsZookeeper => "recovery--snapshot-newer-than-the-epoch",
        RemovedReplicaStaysElectable => "committed-record-lost--removed-replica-is-elected",
        OldRegistrationReplacesNew => "recovery--old-registration-arrives-last",
        RemovedVoterHasLongestLog => "recovery--removed-voter-has-the-longest-log",
        TruncatedAcknowledgementCounts => "linearizable-writes--truncated-acknowledgement-counts",
        EmptyLogStopsZookeeper => "recovery--empty-txn-log-after-full-disk",
        RollbackEpochAhead => "partition-gets-leader--epoch-ahead-after-a-rollback",
        CopyAborted => "server-crashes--migration-copy-aborted",
        FinalizedByAccident => "finalized-after-brokers--restart-without-migration-flag",
        StaleMigrationZnode => "migration-copies-everything--stale-migration-znode",
        CopyUnrecorded => "dual-write-keeps-up--failover-before-migration-znode-update",
        DualWriteFails => "dual-write-keeps-up--migration-znode-response-lost",
        HybridMissesDeletion => "topic-stays-deleted--deletion-missed-in-hybrid-mode",
        HybridDiskNeverLeads => "preferred-leader-returns--new-disk-in-hybrid-mode",
        RollbackLosesChanges => "rollback-keeps-metadata--controllers-stopped-too-early",
        RollbackPartitionEpoch => "recovery--partition-epoch-mismatch-after-rollback",
        RollbackMeetsNewDisk => "recovery--rollback-fails-on-reformatted-disk",
    }
}

const CANCELLATION: &str = "partition-gets-leader--cancellation-removes-the-last-replica";

pub(crate) fn source_of(scenario: &str) -> String {
    let path = root().join(format!("tests/corpus/failing/{scenario}.toml"));
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{scenario}: {error}"))
}

/// Runs a scenario with `known` added to its `known-issues` list.
pub(crate) fn run_accepting(source: &str, known: &str) -> Run {
    let expect = format!("\n[expect]\nknown-issues = [\"{known}\"]\n");
    let (before, after) = source.split_once("\n[expect]\n").unwrap_or((source, ""));
    run_source(&format!("{before}{expect}{after}"), "accepting", 1)
}

#[test]
#[ignore = "full suite"]
fn each_issue_is_recognised_in_its_scenario_and_can_be_accepted() {
    let mut errors = Vec::new();
    for issue in KnownIssue::ALL {
        let name = issue.name();
        let scenario = scenario_of(*issue);
        let run = run_accepting(&source_of(scenario), name);
        let names: Vec<_> = run.known_issues().iter().map(|known| known.name.as_str()).collect();
        let mut rest = run.violations.iter();
        if names != [name]
            || rest.any(|violation| {
                violation.kind != ViolationKind::Scenario
                    || violation.invariant == invariant_named(scenario)
            })
        {
            errors.push(format!("{scenario} shows {names:?}, and:\n{}", problems(&run)));
        }
    }
    assert!(errors.is_empty(), "{}", errors.join("\n"));
}

#[test]
fn accepting_one_issue_does_not_accept_another() {
    let run = run_accepting(&source_of(CANCELLATION), "stray-leader");
    assert_eq!((run.verdict, run.accepted.len()), (Verdict::Fail, 0));
    assert_eq!(run_accepting(&source_of(CANCELLATION), "*").verdict, Verdict::Pass);
}

/// The new controller's quorum epoch is lower than its predecessor's epoch in ZooKeeper.
#[test]
fn a_reused_epoch_is_recognised_during_a_migration() {
    let path =
        root().join("tests/apache/known-issues/epoch-reused-after-power-loss--migration.toml");
    let source = fs::read_to_string(path).expect("the scenario exists");
    let run = run_accepting(&source, "epoch-reused-after-power-loss");
    assert_eq!(run.verdict, Verdict::Pass, "{}", problems(&run));
    assert!(run.accepted.iter().any(|violation| violation.invariant == "replicas-agree"));
}

#[test]
fn random_runs_accept_all_issues() {
    let (scenario, _) =
        ChaosSource::Default.generate(1).expect("the default source needs no files");
    assert_eq!(scenario.expect.known, KnownIssue::ALL);
}

/// An injected bug leaves a partition leaderless at `bug_at`, and a known issue leaves another one
/// leaderless at 120 s.
fn bug_and_known_issue(bug_at: u32, expect: &str) -> Run {
    let source = format!(
        r#"
        name = "two-causes"
        duration = "220s"
        [cluster]
        zookeeper = 1
        brokers = 5
        kafka-mechanisms = {{ injected-bugs = ["elects-no-leader"] }}
        topics = [{{ name = "orders", replicas = [[1, 3]] }}, {{ name = "other", replicas = [[4, 5]] }}]
        [timeline]
        steps = [
          {{ at = "110s", do = "stop", nodes = "kafka-3" }},
          {{ at = "112s", do = "reassign-partitions", topic = "orders", replicas = [[1, 2, 3]], admin-client = true }},
          {{ at = "116s", do = "stop", nodes = "kafka-1" }},
          {{ at = "120s", do = "reassign-partitions", topic = "orders", cancel = true }},
          {{ at = "{bug_at}s", do = "kill", nodes = "kafka-4" }},
        ]
[expect]
        {expect}"#
    );
    run_accepting(&source, "*")
}

#[test]
fn a_violation_is_after_a_known_issue_only_once_its_cause_is_met() {
    let is_of_bug = |violation: &Violation| violation.message.starts_with("other-0");
    let before = bug_and_known_issue(15, "");
    assert!(before.violations.iter().any(is_of_bug), "{}", problems(&before));

    let after = bug_and_known_issue(125, "");
    assert!(after.accepted.iter().any(is_of_bug), "{}", problems(&after));
    let [cause] = &after.known_causes[..] else { panic!("{:?}", after.known_causes) };
    assert_eq!((&*cause.issue, cause.at.as_secs()), ("cancellation-removes-last-replica", 120));
}

#[test]
fn an_accepted_issue_waives_no_expectation() {
    let run = bug_and_known_issue(125, "finally = ['offline-partitions = 0']");
    assert!(run.violations.iter().any(Violation::is_expectation), "{}", problems(&run));
}

/// The broker restarts as in the known issue's scenario, but an injected bug has already appended
/// the retry as a duplicate.
#[test]
fn the_same_invariant_still_fails_for_another_reason() {
    let source = source_of(scenario_of(KnownIssue::SnapshotHasOnlyLastBatch));
    let injected_bug =
        "[cluster]\nkafka-mechanisms = { injected-bugs = [\"appends-repeated-batches\"] }";
    let run = run_accepting(&source.replace("[cluster]", injected_bug), "*");
    assert!(
        run.violations.iter().any(|violation| violation.invariant == "idempotent-once-in-order")
    );
    assert_eq!(run.accepted, []);
}

/// The leader's last five batches are another producer's, so it must still know this one's.
#[test]
fn other_producers_batches_do_not_explain_a_rejected_retry() {
    let source = r#"
        name = "two-producers"
        duration = "50s"
        [cluster]
        controllers = 1
        brokers = 1
        kafka-mechanisms = { injected-bugs = ["rejects-repeated-batches"] }
        topics = [{ name = "orders", replicas = [[1]] }]
        [[clients]]
        id = "p1"
        produce = { topic = "orders", rate = "5/s", acks = "all" }
        [[clients]]
        id = "p2"
        produce = { topic = "orders", rate = "50/s", acks = "all" }
        [timeline]
        steps = [
          { at = "10s", do = "latency", from = "p1", to = "kafka-1", latency = "200ms", for = "10s" },
          { request = { api = "Produce", from = "p1" }, starting = "15s", do = "return-error", error = "NOT_ENOUGH_REPLICAS_AFTER_APPEND" },
          { id = "healed", at = "20s", do = "nothing" },
        ]
[expect]
        outage = [{ operation = "produce(p1)", may-begin = "10s..end" }]
        recovery-phase = { within = "25s after healed" }"#;
    let run = run_accepting(source, "*");
    assert!(run.violations.iter().any(|it| it.invariant == "recovery"), "{}", problems(&run));
    assert_eq!(run.known_causes, []);
}

/// The follower that truncated has left the ISR, so the leader does not use its old offset.
#[test]
fn a_reelected_leader_without_such_a_follower_explains_nothing() {
    let injected_bug =
        "[cluster]\nkafka-mechanisms = { injected-bugs = [\"commits-without-followers\"] }";
    let stop = "steps = [\n{ at = '26s', do = 'stop', nodes = 'kafka-2', for = '12s' },";
    let source = source_of(scenario_of(KnownIssue::ReelectedLeaderTrustsOldOffsets));
    let run =
        run_accepting(&source.replace("[cluster]", injected_bug).replace("steps = [", stop), "*");
    assert_eq!(run.known_causes, []);
    assert_eq!(run.accepted, []);
    assert!(run.violations.iter().any(|it| it.invariant == "leader-isr-has-committed-records"));
}

#[test]
fn the_stall_of_a_client_does_not_explain_that_a_server_has_not_recovered() {
    let source = source_of(scenario_of(KnownIssue::NewPartitionsUnnoticed));
    let lost = "steps = [\n{ at = \"50s\", do = \"kill\", nodes = \"controller-1\" },";
    let run = run_accepting(&source.replace("steps = [", lost), "*");
    let [violation] = &run.violations[..] else { panic!("{}", problems(&run)) };
    assert!(violation.message.ends_with(" controller-1 is not serving"), "{}", violation.message);
    assert_eq!((&violation.kind, run.accepted.len()), (&ViolationKind::Unexplained, 1));
    let text = render::text::short(&run, &Style { colour: false, width: 400 });
    assert!(text.contains("either a new finding or a simulator bug"), "{text}");
}

#[test]
fn a_dual_write_failure_without_a_fault_is_not_a_known_issue() {
    let run =
        run_source(&source_of("dual-write-keeps-up--migration-driver-always-fails"), "defect", 1);
    assert_eq!((run.verdict, run.known_issues().len()), (Verdict::Fail, 0));
}

#[test]
fn a_client_that_can_reach_no_broker_has_no_known_issue() {
    let source = r#"
        name = "firewall"
        duration = "110s"
        [cluster]
        controllers = 1
        brokers = 3
        topics = [{ name = "t", replicas = [[1, 2, 3]] }]
        [[clients]]
        id = "p"
        produce = { topic = "t", rate = "2/s" }
        [timeline]
        steps = [{ id = "wall", at = "10s", do = "isolate", nodes = "p" }]
[expect]
        outage = [{ operation = "produce(p)", may-begin = "0s..end" }]
        recovery-phase = { within = "90s after wall" }"#;
    let run = run_accepting(source, "*");
    assert_eq!((run.verdict, run.known_issues().len()), (Verdict::Fail, 0));
}

/// An unaffected release with overridden mechanisms shows the symptom, which must not be attributed
/// to the known issue.
#[test]
fn a_symptom_on_an_unaffected_release_is_not_a_known_issue() {
    let source = source_of(scenario_of(KnownIssue::ReplacedDiskErasesElr));
    let other = "[cluster]\nkafka-version = '4.3'\n\
                 kraft-mechanisms = { directory-assignment = 'erases-elr' }";
    let lines = source.lines().filter(|line| !line.starts_with("kafka-version"));
    let source = lines.collect::<Vec<_>>().join("\n").replace("[cluster]", other);
    let run = run_accepting(&source, "*");
    assert!(
        run.violations.iter().any(|violation| violation.invariant == "eligible-replicas-stay"),
        "{}",
        problems(&run)
    );
    assert_eq!(run.accepted, []);
}

/// Issues whose violation message can be produced only by the issue's own cause. For these, the
/// injected bug only has to violate the same invariant in a different way.
const UNIQUE_SYMPTOM: [KnownIssue; 4] = [
    KnownIssue::RecoveryDeletesLog,
    KnownIssue::TruncationHidesVoterChange,
    KnownIssue::ConcurrentPartitionIncrease,
    KnownIssue::FollowerJoinsInOldEpoch,
];

/// For each issue, there is a scenario in which an injected bug causes the same symptom, on an
/// affected release. That violation must not be attributed to any known issue.
#[test]
#[ignore = "full suite"]
fn the_same_symptom_from_an_injected_bug_is_not_a_known_issue() {
    let parse = |source: &str| scenario::parse(source, "test").expect("the scenario is valid");
    let mut others = FailingScenario::all();
    others.retain(|other| other.source.contains("injected-bugs"));
    let violations: Vec<_> =
        others.iter().map(|other| run_source(&other.source, "bug", 1).violations.clone()).collect();
    let mut without_counterpart = Vec::new();
    for issue in KnownIssue::ALL {
        let issue_source = source_of(scenario_of(*issue));
        let invariant = invariant_named(scenario_of(*issue));
        let known = run_source(&issue_source, "known", 1).violations.clone();
        let symptom = known
            .iter()
            .find(|violation| violation.invariant == invariant && violation.kind.known().is_some());
        let symptom = &symptom.expect("the scenario reproduces the issue").reason;
        let is_symptom = |violation: &&Violation| {
            violation.invariant == invariant
                && (violation.reason == *symptom || UNIQUE_SYMPTOM.contains(issue))
        };
        let cluster =
            parse(&issue_source).build_cluster(None).expect("the scenario defines its cluster");
        let shows_symptom = |other: &FailingScenario| {
            let mut scenario = parse(&other.source);
            let other_cluster = scenario.build_cluster(None)?;
            let releases: Vec<_> = other_cluster.kafka_nodes().map(|node| node.release).collect();
            let zookeeper: Vec<_> =
                other_cluster.zookeepers.iter().map(|server| server.release).collect();
            if !issue.description().releases.include_any(&releases, &zookeeper) {
                if cluster.brokers.is_empty() {
                    scenario.cluster_section.zookeeper_version =
                        cluster.zookeepers[0].release.name().parse().ok();
                } else {
                    scenario.cluster_section.kafka_variant = Some(KafkaVariant::of(&cluster)?);
                }
            }
            let moved = TargetCluster::FromScenario.resolve(&scenario).ok()?;
            let run = Case::new(&scenario, &moved, scenario.seed.unwrap_or(1)).run();
            let kind = &run.violations.iter().find(is_symptom)?.kind;
            assert!(kind.known().is_none(), "{} is misclassified as {kind:?}", other.name);
            Some(())
        };
        let mut candidates = others.iter().zip(&violations);
        if !candidates.any(|(other, violations)| {
            violations.iter().any(|violation| violation.invariant == invariant)
                && shows_symptom(other).is_some()
        }) {
            without_counterpart.push(issue.name());
        }
    }
    // The next test covers the one issue that has no such scenario.
    assert_eq!(without_counterpart, ["only-voter-commits-before-flush"]);
}

#[test]
fn a_single_voter_that_loses_flushed_metadata_has_no_known_issue() {
    let source = source_of(scenario_of(KnownIssue::OnlyVoterCommitsBeforeFlush));
    let ignores_syncs = "steps = [\n{ at = '1s', do = 'lying-fsync', nodes = 'controller-1' },";
    let run = run_accepting(&source.replace("steps = [", ignores_syncs), "*");
    assert!(
        run.violations.iter().any(|violation| violation.invariant == "committed-metadata-lost")
    );
    assert_eq!(run.accepted, []);
}

/// With this injected bug, the leader also keeps leading, although no request has timed out.
#[test]
#[ignore = "full suite"]
fn a_leader_that_stays_after_an_acknowledged_removal_has_no_known_issue() {
    let injected_bug =
        "[cluster]\nkraft-mechanisms = { injected-bugs = ['answers-voter-change-before-commit'] }";
    let source = source_of(scenario_of(KnownIssue::RemovedLeaderStays));
    let run = run_accepting(&source.replace("[cluster]", injected_bug), "*");
    let is_fenced = |violation: &Violation| violation.message.ends_with("kafka-1 is fenced");
    assert!(run.violations.iter().any(is_fenced), "{}", problems(&run));
    assert_eq!(run.accepted, []);
}

#[test]
fn recovery_deletes_the_log_only_if_kafka_4_cannot_write_a_producer_snapshot() {
    let full_disk = source_of(scenario_of(KnownIssue::RecoveryDeletesLog));
    let failing_syncs = full_disk
        .replace("\"full-disk\"", "'fail-disk'")
        .replace("free-bytes = 0", "operations = 'syncs'");
    // The snapshot from a clean shutdown is deleted first, which frees enough space.
    let stop = "steps = [{ at = '5s', do = 'stop', nodes = 'controller-1' },";
    for (source, is_deleted) in [
        (failing_syncs, true),
        (full_disk.replace("4.4", "4.0"), true),
        (full_disk.replace("4.4", "3.9"), false),
        (full_disk.replace("steps = [", stop), false),
    ] {
        let run = run_accepting(&source, "recovery-deletes-log");
        assert_eq!(
            (run.verdict, !run.accepted.is_empty()),
            (Verdict::Pass, is_deleted),
            "{source}"
        );
    }
}

#[test]
fn every_release_on_which_an_issue_was_seen_is_listed_as_affected() {
    for issue in KnownIssue::ALL {
        let description = issue.description();
        for version in description.evidence.seen_on() {
            let numbers: Vec<u32> = version.split('.').flat_map(str::parse).collect();
            let release = KafkaRelease::for_version(numbers.try_into().expect("three numbers"));
            assert!(description.releases.include_any(&[release], &[]), "{issue:?} {version}");
        }
    }
}

#[test]
fn issue_and_invariant_names_are_unique() {
    for issue in KnownIssue::ALL {
        assert_eq!(KnownIssue::named(issue.name()), Some(*issue));
        assert_eq!(invariant_list::find(issue.name()), None);
    }
}

const MARKER: &str = "<!-- The rest is generated by tests/tests/known_issues.rs. -->\n";

#[test]
fn the_reference_lists_every_issue() {
    let style = Style { colour: false, width: 100 };
    let committed = crate::tidy::read(&tests::root().join("docs/reference/known-issues.md"));
    let (written, _) = committed.split_once(MARKER).expect("the page has a generated part");
    let mut page = format!("{written}{MARKER}");
    for issue in KnownIssue::ALL {
        let known = describe_known(*issue);
        let scenario = scenario_of(*issue);
        page += &format!("\n## {}\n\n{}\n", known.name, style.wrap_after("", &known.what_happens));
        for (label, fact) in known.facts() {
            page += &style.wrap_after("- ", &format!("**{label}**: {fact}"));
        }
        page += &format!(
            "- **scenario**: [{}](../../tests/corpus/failing/{scenario}.toml)\n",
            invariant_named(scenario)
        );
    }
    assert_generated("docs/reference/known-issues.md", &page);
}
