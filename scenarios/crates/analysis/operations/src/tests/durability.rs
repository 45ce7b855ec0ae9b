//! No plan passes if its runbook weakens a durability setting.

use std::path::Path;

use explore::runbook::{Operation, Runbook, Safeguard};
use report::run::Verdict;
use runner::{Case, RunObserver};
use scenario::build::{self, Builder, secs};
use scenario::condition::Condition;
use what_if::SourceCluster;

use super::platforms::{STRIMZI, TOPICS, assert_says};
use super::{all_text, options, plan, set, source, upgrade};
use crate::runbook::Instruction;
use crate::{OperationReport, PlanOptions, PlanRequest};

type Files = Vec<(String, String)>;

/// The `server.properties` of three brokers and three dedicated controllers, with additional lines.
fn server_files(of_brokers: [&str; 3], of_controller: &str) -> Files {
    let quorum = "controller.quorum.voters=101@c101:9093,102@c102:9093,103@c103:9093\n\
                  controller.listener.names=CONTROLLER";
    let mut files = Vec::new();
    for (id, lines) in (1..).zip(of_brokers) {
        let own = format!("node.id={id}\nprocess.roles=broker\nlisteners=PLAINTEXT://k{id}:9092");
        files.push((format!("k{id}/server.properties"), format!("{own}\n{quorum}\n{lines}")));
    }
    for id in 101..=103 {
        let own =
            format!("node.id={id}\nprocess.roles=controller\nlisteners=CONTROLLER://c{id}:9093");
        files.push((
            format!("c{id}/server.properties"),
            format!("{own}\n{quorum}\n{of_controller}"),
        ));
    }
    files
}

/// A snapshot of such a cluster, which does not show the controllers' settings.
fn snapshot(version: &str, settings: &str) -> Files {
    let text = format!(
        "rehearsal-snapshot: 2\nkafka-version: '{version}'\nfeatures: {{ metadata.version: 20 }}\n\
         brokers: [{{ id: 1 }}, {{ id: 2 }}, {{ id: 3 }}]\n\
         controllers: [{{ id: 101, settings: null }}, {{ id: 102, settings: null }}, \
         {{ id: 103, settings: null }}]\n{settings}\ntopics:\n- name: sales\n  \
         partitions: [{{ leader: 1, replicas: [1, 2, 3], isr: [1, 2, 3] }}]\n"
    );
    vec![("cluster.yaml".to_owned(), text)]
}

fn source_of(files: &Files) -> SourceCluster {
    source(&Vec::from_iter(files.iter().map(|(name, text)| (&**name, &**text))))
}

fn plan_from(version: &str, files: &Files, request: &PlanRequest) -> OperationReport {
    let model = "3.9-kraft".parse().expect("it is a model");
    let kafka_version = Some((version.parse().expect("it is a version"), model));
    let options = PlanOptions { kafka_version, ..options() };
    crate::rehearse(&source_of(files), request, &options).expect("the request applies")
}

/// The cluster-wide configs that the runbook's commands set before its irreversible step.
fn cluster_wide_configs(report: &OperationReport) -> Vec<(&str, &str)> {
    let steps = report.runbook.steps.iter().take_while(|step| !step.is_irreversible);
    let mut configs = Vec::new();
    for instruction in steps.flat_map(|step| &step.instructions) {
        if let Instruction::Shell(commands) = instruction
            && let Some((_, config)) = commands.split_once("--entity-default --add-config ")
        {
            configs.extend(config.trim_matches('\'').split_once('='));
        }
    }
    configs
}

/// Sets the configs on a simulated Kafka 3.9 cluster, and upgrades it to 4.4. Returns the
/// `min.insync.replicas` that its controller has made cluster-wide.
fn min_isr_after_upgrade(files: &Files, configs: &[(&str, &str)]) -> String {
    let mut source = source_of(files);
    source.move_to("3.9-kraft".parse().expect("it is a model"));
    let release = scenario::versions::kafka_model("4.4", true).expect("it is a model");
    let runbook = Runbook {
        operation: &Operation::Upgrade(release),
        cluster: &source.cluster,
        tool: "runbook",
        has_pods: false,
        safeguards: &Safeguard::ALL,
    };
    let first = match configs {
        [] => build::nothing(),
        _ => build::alter_cluster_config(configs.iter().copied()).general(),
    };
    let scenario = Builder::from(source.scenario("upgrade", Path::new(".")))
        .duration(secs(240))
        .step(first.id("first").at(secs(20)))
        .steps(runbook.chain(Condition::done("first"), &runbook.stages()));
    let scenario: scenario::Scenario = scenario.try_into().expect("the scenario is valid");
    let cluster = scenario.build_cluster(source.imported.clone()).expect("it was imported");
    let case = Case::new(&scenario, &cluster, 1);
    let (_, deployment) = case.run_with_deployment(&mut RunObserver::default());
    deployment.history.kafka.metadata.cluster_config["min.insync.replicas"].to_string()
}

fn assert_upgrade_keeps_min_isr(of_brokers: u32, of_controller: u32) {
    let line = |value| format!("min.insync.replicas={value}");
    let real = server_files([&line(of_brokers); 3].map(String::as_str), &line(of_controller));
    let snapshot = snapshot("3.9", &format!("settings: {{ min.insync.replicas: {of_brokers} }}"));
    let topics = (TOPICS.0.to_owned(), TOPICS.1.to_owned());
    for input in [[&real[..], &[topics]].concat(), [&snapshot[..], &real].concat(), snapshot] {
        let report = plan_from("3.9", &input, &upgrade("4.4"));
        let after = min_isr_after_upgrade(&real, &cluster_wide_configs(&report));
        assert_eq!(after, of_brokers.to_string(), "{input:?}\n{}", all_text(&report));
        // Only a snapshot shows the `metadata.version` that Kafka 4 requires.
        let has_snapshot = input[0].0 == "cluster.yaml";
        let verdict = if has_snapshot { Verdict::Pass } else { Verdict::Inconclusive };
        assert_says(&report, verdict, &[]);
    }
}

#[test]
fn an_upgrade_keeps_the_minimum_isr_of_the_brokers() {
    let files = server_files(["min.insync.replicas=2"; 3], "");
    assert_eq!(min_isr_after_upgrade(&files, &[]), "1", "an upgrade without precautions lowers it");
    assert_upgrade_keeps_min_isr(2, 1);
}

#[test]
#[ignore = "full suite"]
fn an_upgrade_keeps_the_minimum_isr_whatever_the_controller_has() {
    for (of_brokers, of_controller) in [(1, 1), (1, 2), (1, 3), (2, 2), (2, 3)] {
        assert_upgrade_keeps_min_isr(of_brokers, of_controller);
    }
}

#[test]
#[ignore = "full suite"]
fn an_upgrade_does_not_enable_unclean_elections() {
    let kept = [("unclean.leader.election.enable", "false")];
    let mut files = server_files([""; 3], "unclean.leader.election.enable=true");
    files.push((TOPICS.0.to_owned(), TOPICS.1.to_owned()));
    assert_eq!(cluster_wide_configs(&plan_from("3.8", &files, &upgrade("3.9"))), kept);
    assert_eq!(cluster_wide_configs(&plan_from("3.9", &files, &upgrade("4.0"))), []);
    let unknown = plan(&source_of(&snapshot("3.8", "")), &upgrade("3.9"));
    assert_eq!(cluster_wide_configs(&unknown), kept);

    let mut files = server_files([""; 3], "");
    let topics = TOPICS.1.replace("min.insync.replicas=2", "unclean.leader.election.enable=true");
    files.push((TOPICS.0.to_owned(), topics));
    let report = plan_from("3.8", &files, &upgrade("3.9"));
    assert_says(&report, Verdict::Fail, &["enables unclean elections for sales"]);
}

#[test]
#[ignore = "full suite"]
fn a_migration_fails_if_its_controllers_have_weaker_settings() {
    let migration = "zookeeper.connect=zk:2181\nzookeeper.metadata.migration.enable=true\n\
                     inter.broker.listener.name=PLAINTEXT";
    for (of_brokers, of_controller, is_weaker) in [
        ("default.replication.factor=3", "", true),
        ("default.replication.factor=3", "default.replication.factor=3", false),
        ("", "unclean.leader.election.enable=true", true),
        ("delete.topic.enable=false", "", true),
        ("create.topic.policy.class.name=com.example.Policy", "", true),
        // Without eligible leader replicas, the controller's value has no effect.
        ("min.insync.replicas=2", "", false),
    ] {
        let mut files = server_files([""; 3], &format!("{migration}\n{of_controller}"));
        for (id, (_, text)) in (1..=3).zip(&mut files) {
            *text = format!(
                "broker.id={id}\nlisteners=PLAINTEXT://k{id}:9092\nzookeeper.connect=zk:2181\n\
                 inter.broker.protocol.version=3.9\n{of_brokers}"
            );
        }
        files.push((TOPICS.0.to_owned(), TOPICS.1.to_owned()));
        let report = plan(&source_of(&files), &PlanRequest::Migrate { controllers: 3 });
        let blockers = &report.findings.blockers;
        assert_eq!(blockers.len(), usize::from(is_weaker), "{of_brokers}: {blockers:?}");
        assert!(blockers.iter().all(|text| text.contains("the operation weakens")), "{blockers:?}");
    }
}

#[test]
#[ignore = "full suite"]
fn replicas_do_not_move_to_a_broker_with_a_lower_minimum_isr() {
    let kept = [("min.insync.replicas", "2")];
    let mut files = server_files(["min.insync.replicas=2", "", ""], "");
    files.push((TOPICS.0.to_owned(), TOPICS.1.to_owned()));
    for request in [PlanRequest::Add(1), PlanRequest::Remove("k1".to_owned())] {
        assert_eq!(cluster_wide_configs(&plan_from("3.9", &files, &request)), kept);
    }
    for request in [PlanRequest::Restart, set("min.insync.replicas", "1")] {
        assert_eq!(cluster_wide_configs(&plan_from("3.9", &files, &request)), []);
    }

    // A new broker does not inherit a config that was set on each running broker.
    let dynamic = "settings: { min.insync.replicas: 2 }\ndynamic-settings: [min.insync.replicas]";
    let report = plan(&source_of(&snapshot("3.9", dynamic)), &PlanRequest::Add(1));
    assert_eq!(cluster_wide_configs(&report), kept);
}

#[test]
#[ignore = "full suite"]
fn strimzi_gives_its_controllers_the_settings_of_the_brokers() {
    let report = plan(&source(&[("kafka.yaml", STRIMZI)]), &upgrade("4.1"));
    assert!(!all_text(&report).contains("--add-config"), "{}", all_text(&report));
    assert_eq!(report.findings.blockers, [""; 0]);
}
