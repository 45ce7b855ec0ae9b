//! Known behaviours of Kafka are recognised by their causes, and hide nothing else.
//! `docs/reference/known-behaviours.md` is generated here; with `INSTA_UPDATE=always` the test
//! writes it.

use std::fs;

use explore::chaos::ChaosSource;
use kafka_wire::release::KafkaRelease;
use render::sweep::{SweepSummary, SweptRun};
use report::known::ViolationKind;
use report::run::{Run, Verdict, Violation};
use report::style::Style;
use runner::check_list::{self, KnownBehaviour, describe_known};
use scenario::platform::Platform;
use scenario::{Scenario, TargetCluster};
use tests::defects::FailingScenario;
use tests::{assert_generated, check_named, problems, root, run_source};

/// The scenario of `scenarios/failing` that shows a behaviour.
fn scenario_of(behaviour: KnownBehaviour) -> &'static str {
    use KnownBehaviour::*;
    match behaviour {
        EligibleWithoutLog => "isr-has-committed-records--eligible-without-a-log",
        RemovedReplicaBlocksElection => "recovery--removed-replica-blocks-the-election",
        MinIsrChangeErasesElr => "recovery--min-isr-changed-without-a-leader",
        ElrEnabledWhileLeaderless => "recovery--elr-enabled-without-a-leader",
        MinIsrRaisedBehindLeader => "isr-has-committed-records--min-isr-raised-behind-the-leader",
        ReplacedDiskErasesElr => "eligible-replicas-stay--replaced-disk-erases-the-elr",
        ReplacedDiskDelaysElection => "recovery--replaced-disk-delays-the-election",
        ReassignmentKeepsOldList => "admin-command-takes-effect--reassignment-keeps-an-old-list",
        BrokerAheadOfQuorum => "broker-rejoins--ahead-of-the-quorum",
        OnlyVoterCommitsBeforeFlush => "committed-metadata-lost--only-voter-loses-power",
        EpochReusedAfterPowerLoss => "replicas-agree--same-epoch-after-power-loss",
        FirstStateAbandoned => "partition-gets-leader--reply-to-the-first-state-lost",
        CancellationRemovesLastReplica => CANCELLATION,
        ReassignmentNotResumed => "admin-operation-completes--reassigned-before-its-first-leader",
        StrayLeader => "recovery--stray-leader",
        IsrExpansionUnnoticed => "isr-has-committed-records--isr-reply-lost-with-the-session",
        DelayedIsrExpansion => "isr-has-committed-records--delayed-isr-expansion",
        FollowerThrottlesItself => "recovery--follower-throttles-itself",
        RepeatedIsrWrite => "leader-answers-producer--controller-repeats-an-isr-write",
        ConcurrentPartitionIncrease => "partitions-keep-replicas--two-requests-at-once",
        ConfigChangeUndone => "topics-as-requested--config-change-undone",
        MinIsrLoweredTooLate => "leader-answers-producer--min-isr-lowered-too-late",
        HighWatermarkAwaitsLostFollower => "leader-answers-producer--waits-for-a-lost-follower",
        FollowerJoinsInOldEpoch => "isr-joined-too-early--joins-in-an-old-epoch",
        EmptyEpochStallsFollower => "isr-follows-replicas--epoch-without-records",
        NewerBrokerEpochRejected => "broker-rejoins--refuses-what-comes-too-early",
        FollowerMissesTombstone => "compaction-keeps-latest--follower-misses-a-tombstone",
        FollowerMissesMarker => "read-committed--follower-misses-a-marker",
        EpochStartCompacted => "replicas-agree--epoch-start-compacted",
        SnapshotHasOnlyLastBatch => "idempotent-once-in-order--snapshot-has-only-the-last-batch",
        ProducerForgottenInRestart => "idempotent-once-in-order--forgotten-in-a-restart",
        ProducerForgottenWithRecords => "idempotent-once-in-order--forgotten-with-its-records",
        FirstBatchOvertaken => "idempotent-once-in-order--first-batch-overtaken",
        HangingTransaction => "recovery--hanging-transaction",
        ProducerEpochReused => "acknowledged-offset--producer-epoch-reused",
        LateEndOfTransaction => "transaction-is-atomic--late-end-of-transaction",
        SilentBrokersBlockMetadata => "recovery--client-waits-for-two-silent-brokers",
        NoConnectionTimeout => "recovery--no-timeout-for-a-connection",
        NewPartitionsUnnoticed => "recovery--consumer-misses-new-partitions",
        AcksZeroMissesNewLeader => "recovery--acks-zero-misses-the-new-leader",
        JoinWaitsForDeadCoordinator => "recovery--join-waits-for-a-dead-coordinator",
        OldCoordinatorRejectsMember => "healthy-member-stays--old-coordinator-rejects-a-member",
        UnsyncedSnapshotLost => "zookeeper-recovers-history--snapshot-lost-with-the-power",
        EpochEnteredBeforeHistory => "zookeeper-epoch-order--epoch-ahead-of-its-history",
        EpochRenameUndone => "zookeeper-epoch-order--promised-epoch-taken-back",
        EmptyLogStopsZookeeper => "recovery--empty-log-after-a-full-disk",
        RollbackEpochAhead => "partition-gets-leader--epoch-ahead-after-a-rollback",
        FinalizedByAccident => "finalized-after-brokers--controllers-lose-the-flag",
        StaleMigrationZnode => "migration-copies-everything--znode-of-an-earlier-attempt",
        CopyUnrecorded => "dual-write-keeps-up--copy-not-recorded",
        DualWriteFails => "dual-write-keeps-up--answer-lost",
        HybridMissesDeletion => "topic-stays-deleted--missed-in-hybrid-mode",
        HybridDiskNeverLeads => "preferred-leader-returns--new-disk-in-hybrid-mode",
        RollbackLosesChanges => "rollback-keeps-metadata--controllers-stopped-too-early",
        RollbackPartitionEpoch => "isr-follows-replicas--partition-epoch-after-a-rollback",
        RollbackMeetsNewDisk => "recovery--rollback-meets-a-new-disk",
    }
}

const CANCELLATION: &str = "partition-gets-leader--cancellation-removes-the-last-replica";

fn source_of(scenario: &str) -> String {
    let path = root().join(format!("scenarios/failing/{scenario}.toml"));
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{scenario}: {error}"))
}

/// Runs a scenario that accepts these known behaviours.
fn run_accepting(source: &str, known: &str) -> Run {
    let expect = format!("\n[expect]\nknown = [\"{known}\"]\n");
    let (before, after) = source.split_once("\n[expect]\n").unwrap_or((source, ""));
    run_source(&format!("{before}{expect}{after}"), "accepting", 1)
}

#[test]
fn each_behaviour_is_recognised_in_its_scenario_and_can_be_accepted() {
    let mut wrong = Vec::new();
    for behaviour in KnownBehaviour::ALL {
        let name = behaviour.name();
        let scenario = scenario_of(*behaviour);
        let run = run_accepting(&source_of(scenario), name);
        let names: Vec<_> = run.known_behaviours().iter().map(|it| it.name.as_str()).collect();
        let mut rest = run.violations.iter();
        if names != [name]
            || rest
                .any(|it| it.kind != ViolationKind::Scenario || it.check == check_named(scenario))
        {
            wrong.push(format!("{scenario} shows {names:?}, and:\n{}", problems(&run)));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn accepting_one_behaviour_does_not_accept_another() {
    let run = run_accepting(&source_of(CANCELLATION), "stray-leader");
    assert_eq!((run.verdict, run.accepted.len()), (Verdict::Fail, 0));
    assert_eq!(run_accepting(&source_of(CANCELLATION), "*").verdict, Verdict::Pass);
}

#[test]
fn random_runs_accept_all_behaviours() {
    let (script, _) = ChaosSource::Default.draw(1).expect("the default needs no files");
    assert_eq!(script.expect.known, KnownBehaviour::ALL);
}

/// 24 partitions lose their leaders by a known behaviour, which is more than the number of
/// violations after which a run ends. Then a defect takes the leader of another one.
#[test]
fn the_same_check_still_fails_for_another_partition() {
    let each = |replicas: &str| format!("[{}]", [replicas; 24].join(", "));
    let source = format!(
        r#"
        name = "two-causes"
        duration = "110s"
        [cluster]
        zookeeper = 1
        brokers = 4
        kafka-mechanisms = {{ injected-defects = ["elects-no-leader"] }}
        topics = [{{ name = "orders", replicas = {} }}, {{ name = "other", replicas = [[4, 2]] }}]
        [timeline]
        steps = [
          {{ at = "10s", do = "stop", nodes = "kafka-3" }},
          {{ at = "12s", do = "reassign-partitions", topic = "orders", replicas = {}, admin-client = true }},
          {{ at = "16s", do = "stop", nodes = "kafka-1" }},
          {{ at = "20s", do = "reassign-partitions", topic = "orders", cancel = true }},
          {{ at = "25s", do = "kill", nodes = "kafka-4" }},
        ]"#,
        each("[1, 3]"),
        each("[1, 2, 3]"),
    );
    let run = run_accepting(&source, "*");
    assert!(run.accepted.iter().any(|it| it.check == "partition-gets-leader"));
    let failed = run.violations.iter().find(|it| it.check == "partition-gets-leader");
    assert!(failed.is_some_and(|it| it.message.starts_with("other-0")), "{}", problems(&run));
}

/// The broker restarts as in the known story, but a defect has appended the retry before that.
#[test]
fn the_same_check_still_fails_for_another_reason() {
    let source = source_of(scenario_of(KnownBehaviour::SnapshotHasOnlyLastBatch));
    let defect =
        "[cluster]\nkafka-mechanisms = { injected-defects = [\"appends-repeated-batches\"] }";
    let run = run_accepting(&source.replace("[cluster]", defect), "*");
    assert!(run.violations.iter().any(|it| it.check == "idempotent-once-in-order"));
    assert_eq!(run.accepted, []);
}

#[test]
fn recovery_fails_for_what_no_behaviour_explains() {
    let source = source_of(scenario_of(KnownBehaviour::MinIsrChangeErasesElr));
    let lost = "steps = [\n{ at = \"50s\", do = \"kill\", nodes = \"controller-1\" },";
    let run = run_accepting(&source.replace("steps = [", lost), "*");
    let [violation] = &run.violations[..] else { panic!("{}", problems(&run)) };
    assert!(violation.message.ends_with(": controller-1 is not serving"), "{}", violation.message);
    assert_eq!((&violation.kind, run.accepted.len()), (&ViolationKind::Unexplained, 1));
    let text = render::text::answer(&run, &Style { colour: false, width: 400 });
    assert!(text.contains("either a new finding or a bug of the simulator"), "{text}");
}

#[test]
fn a_failure_of_dual_write_without_a_fault_is_not_known() {
    let run = run_source(&source_of("dual-write-keeps-up--fails-without-a-fault"), "defect", 1);
    assert_eq!((run.verdict, run.known_behaviours().len()), (Verdict::Fail, 0));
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
        recovers = { within = "90s after wall" }"#;
    let run = run_accepting(source, "*");
    assert_eq!((run.verdict, run.known_behaviours().len()), (Verdict::Fail, 0));
}

/// A release whose mechanisms were changed has the symptom, and not the issue.
#[test]
fn a_symptom_on_an_unaffected_release_is_not_known() {
    let source = source_of(scenario_of(KnownBehaviour::MinIsrChangeErasesElr));
    let other = "[cluster]\nkafka-version = '4.0'\n\
                 kraft-mechanisms = { eligible-leader-replicas = 'on' }";
    let lines = source.lines().filter(|line| !line.starts_with("kafka-version"));
    let source = lines.collect::<Vec<_>>().join("\n").replace("[cluster]", other);
    let run = run_accepting(&source, "*");
    assert!(run.violations.iter().any(|it| it.check == "recovery"), "{}", problems(&run));
    assert_eq!(run.accepted, []);
}

/// Provides every trigger of a known issue, on a client and a topic that nothing else needs.
fn with_all_triggers(script: Scenario) -> Option<Scenario> {
    use scenario::build::*;
    let mut builder = Builder::from(script.clone());
    let brokers = script.build_cluster(None)?.brokers;
    if let Some(broker) = brokers.first() {
        builder =
            builder.client(client("spare").does(consume("spare").group("spare")).start(secs(5)));
        let commands = [
            create_topic(topic("spare").replicas([[1]])),
            alter_config("spare", [("retention.ms", 600_000)]),
            add_partitions("spare", 2),
            elect_topic_leaders(Election::Preferred, "spare"),
            delete_topic("spare"),
        ];
        let move_it = reassign_partitions("spare", [[1]]).general();
        let move_it = broker.release.has_reassignment_api().then_some(move_it);
        for step in commands.into_iter().map(Step::general).chain(move_it) {
            builder = builder.step(step.at(secs(4)).best_effort(true));
        }
    } else {
        builder = builder.client(client("spare").does(read("/spare")).start(secs(5)));
    }
    let faults = [power_loss("spare"), wipe("spare"), stall_disk("spare")];
    builder = builder.steps(faults.map(|step| step.at(secs(5)).best_effort(true)));
    Scenario::try_from(builder).ok()
}

/// Only the issue's own cause reaches the statement that reports its symptom. Its counterpart
/// violates the same invariant in another way.
const OWN_STATEMENT: [KnownBehaviour; 2] =
    [KnownBehaviour::ConcurrentPartitionIncrease, KnownBehaviour::FollowerJoinsInOldEpoch];

/// Each issue has a scenario in which an injected bug causes its symptom, on an affected release
/// and after its trigger. That violation must not be attributed to any issue.
#[test]
#[ignore = "full suite"]
fn the_same_symptom_from_an_injected_bug_is_not_known() {
    let parse = |source: &str| scenario::parse(source, "test").expect("it is valid");
    let mut others = FailingScenario::all();
    others.retain(|it| it.source.contains("injected-defects"));
    let violations: Vec<_> =
        others.iter().map(|it| run_source(&it.source, "bug", 1).violations).collect();
    let mut without_counterpart = Vec::new();
    for issue in KnownBehaviour::ALL {
        let own = source_of(scenario_of(*issue));
        let check = check_named(scenario_of(*issue));
        let known = run_source(&own, "known", 1).violations;
        let symptom = known.iter().find(|it| it.check == check && it.kind.known().is_some());
        let symptom = &symptom.expect("its scenario shows it").reason;
        let is_symptom = |it: &&Violation| {
            it.check == check && (it.reason == *symptom || OWN_STATEMENT.contains(issue))
        };
        let cluster = parse(&own).build_cluster(None).expect("it defines its own cluster");
        let shows_symptom = |other: &FailingScenario| {
            let mut script = parse(&other.source);
            let its_own = script.build_cluster(None)?;
            let releases: Vec<_> = its_own.kafka_nodes().map(|node| node.release).collect();
            let zookeeper: Vec<_> = its_own.zookeepers.iter().map(|it| it.release).collect();
            if !issue.description().releases.include_any(&releases, &zookeeper) {
                if cluster.brokers.is_empty() {
                    script.cluster_section.zookeeper_version = Some(cluster.zookeepers[0].release);
                } else {
                    script.cluster_section.platform = Some(Platform::of(&cluster)?);
                }
            }
            let script = with_all_triggers(script)?;
            let moved = TargetCluster::FromScenario.resolve(&script).ok()?;
            let plan = scenario::plan::make_plan(&script, &moved, script.seed.unwrap_or(1));
            let run = runner::run(&plan, &moved, &mut runner::RunObserver::default());
            let kind = &run.violations.iter().find(is_symptom)?.kind;
            assert!(kind.known().is_none(), "{} passes for {kind:?}", other.name);
            Some(())
        };
        let mut candidates = others.iter().zip(&violations);
        if !candidates.any(|(other, violations)| {
            violations.iter().any(|it| it.check == check) && shows_symptom(other).is_some()
        }) {
            without_counterpart.push(issue.name());
        }
    }
    // It has the next test.
    assert_eq!(without_counterpart, ["only-voter-commits-before-flush"]);
}

#[test]
fn an_only_voter_that_loses_flushed_metadata_has_no_known_issue() {
    let source = source_of(scenario_of(KnownBehaviour::OnlyVoterCommitsBeforeFlush));
    let ignores_syncs = "steps = [\n{ at = '1s', do = 'lying-fsync', nodes = 'controller-1' },";
    let run = run_accepting(&source.replace("steps = [", ignores_syncs), "*");
    assert!(run.violations.iter().any(|it| it.check == "committed-metadata-lost"));
    assert_eq!(run.accepted, []);
}

#[test]
fn a_known_issue_far_above_its_recorded_rate_fails_a_sweep() {
    let known = run_accepting(&source_of(CANCELLATION), "*");
    let known = SweptRun::from(&known);
    let clean = SweptRun { known: Vec::new(), ..known.clone() };
    for (affected, verdict) in [(2, Verdict::Pass), (20, Verdict::Fail)] {
        let mut summary = SweepSummary::default();
        (0..200).for_each(|run| summary.add(if run < affected { &known } else { &clean }));
        summary.limit_known_issues(|name, runs| {
            explore::chaos::runs_max(KnownBehaviour::named(name).expect("it is known"), runs)
        });
        assert_eq!(summary.verdict(), verdict);
    }
}

#[test]
fn every_release_on_which_an_issue_was_seen_is_listed_as_affected() {
    for behaviour in KnownBehaviour::ALL {
        let description = behaviour.description();
        for version in description.evidence.seen_on() {
            let numbers: Vec<u32> = version.split('.').flat_map(str::parse).collect();
            let release = KafkaRelease::for_version(numbers.try_into().expect("three numbers"));
            assert!(description.releases.include_any(&[release], &[]), "{behaviour:?} {version}");
        }
    }
}

#[test]
fn no_name_is_used_twice() {
    for behaviour in KnownBehaviour::ALL {
        assert_eq!(KnownBehaviour::named(behaviour.name()), Some(*behaviour));
        assert_eq!(check_list::find(behaviour.name()), None);
    }
}

const INTRODUCTION: &str = "# Known behaviours of Kafka

Real Kafka and ZooKeeper break some of [the checks](checks.md), and so does a faithful simulation
of them. These known behaviours have names. A violation gets one only if that rule has acted on the
same partition, client or server, and still holds; the same check failing elsewhere stays a failure.
A node must also have run an affected release, and the scenario must have provided the trigger.

- A run with random faults reports them and passes, unless `--deny known` is given.
- A scripted scenario fails, unless its `[expect]` table has `known = [\"NAME\"]`.
- A run continues after a behaviour that has left a server with wrong data: diverged logs, a leader
  without committed records, or a ZooKeeper server without a part of its history. Later violations
  that depend on that data are reported as its consequences. Expectations are still evaluated.
- Any other failure of a sweep is a new finding or a bug of the simulator. Please `shrink` it, and
  attach the file to an issue.

What cannot recover by design fails no run either, and is named in its report: a partition whose
last in-sync replica is lost, a ZooKeeper server that refuses a file with a torn write, or a client
that [knows only lost brokers](../../scenarios/library/client-knows-only-lost-brokers.toml).

`rehearsal explain NAME` prints one entry. This page is generated from
`scenarios/crates/scenario/src/known_behaviour.rs`.
";

#[test]
fn the_page_lists_every_behaviour() {
    let style = Style { colour: false, width: 100 };
    let mut page = INTRODUCTION.to_owned();
    for behaviour in KnownBehaviour::ALL {
        let known = describe_known(*behaviour);
        let scenario = scenario_of(*behaviour);
        page += &format!("\n## {}\n\n{}\n", known.name, style.wrap_after("", &known.what_happens));
        for (label, fact) in known.facts() {
            page += &style.wrap_after("- ", &format!("**{label}**: {fact}"));
        }
        let triggers = behaviour.description().triggers.iter().map(ToString::to_string);
        page += &format!("- **trigger**: {}\n", triggers.collect::<Vec<_>>().join(", or "));
        page += &format!(
            "- **scenario**: [{}](../../scenarios/failing/{scenario}.toml)\n",
            check_named(scenario)
        );
    }
    assert_generated("docs/reference/known-behaviours.md", &page);
}
