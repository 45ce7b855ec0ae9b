//! The verdict and the runbook for each platform, version and setting.

use report::run::Verdict;
use report::style::Style;

use super::properties::gate;
use super::{all_text, options, plan, set, source, try_plan, upgrade};
use crate::findings::Findings;
use crate::runbook::Instruction;
use crate::strimzi_releases::{self, OperatorSupport};
use crate::{OperationReport, PlanOptions, PlanRequest, Tool};

pub(super) const TOPICS: (&str, &str) = (
    "topics.txt",
    "Topic: sales\tPartitionCount: 1\tReplicationFactor: 3\tConfigs: min.insync.replicas=2\n\
     \tTopic: sales\tPartition: 0\tLeader: 1\tReplicas: 1,2,3\tIsr: 1,2,3\n",
);

pub(super) const STRIMZI: &str = "
apiVersion: kafka.strimzi.io/v1beta2
kind: Kafka
metadata: { name: bank, namespace: streams }
spec:
  kafka: { version: 4.0.0, config: { min.insync.replicas: 2 }, storage: { type: persistent-claim } }
---
apiVersion: kafka.strimzi.io/v1beta2
kind: KafkaNodePool
metadata: { name: main, labels: { strimzi.io/cluster: bank } }
spec: { replicas: 3, roles: [broker] }
---
apiVersion: kafka.strimzi.io/v1beta2
kind: KafkaNodePool
metadata: { name: quorum, labels: { strimzi.io/cluster: bank } }
spec: { replicas: 3, roles: [controller] }
---
apiVersion: kafka.strimzi.io/v1beta2
kind: KafkaTopic
metadata: { name: sales, labels: { strimzi.io/cluster: bank } }
spec: { partitions: 6, replicas: 3 }
";

const MSK: &str = r#"resource "aws_msk_cluster" "bank" {
  kafka_version          = "2.8.1"
  number_of_broker_nodes = 3
  broker_node_group_info { client_subnets = ["a", "b", "c"] }
}"#;

/// Three ZooKeeper-mode brokers of a Confluent Platform release, with an additional variable.
fn compose(release: &str, variable: &str) -> String {
    let mut text = format!(
        "services:\n  zk:\n    image: confluentinc/cp-zookeeper:{release}\n    \
         environment: [ZOOKEEPER_CLIENT_PORT=2181]\n    \
         volumes: ['./zk:/var/lib/zookeeper/data', './log:/var/lib/zookeeper/log']\n"
    );
    text.extend((1..=3).map(|id| {
        format!(
            "  k{id}:\n    image: confluentinc/cp-kafka:{release}\n    \
             volumes: ['./k{id}:/var/lib/kafka/data']\n    environment: [KAFKA_BROKER_ID={id}, \
             'KAFKA_ZOOKEEPER_CONNECT=zk:2181', \
             'KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://k{id}:9092', {variable}]\n"
        )
    }));
    text
}

fn on_compose(release: &str, variable: &str, request: &PlanRequest) -> OperationReport {
    plan(&source(&[("compose.yml", &compose(release, variable)), TOPICS]), request)
}

#[track_caller]
pub(super) fn assert_says(report: &OperationReport, verdict: Verdict, phrases: &[&str]) {
    let text = all_text(report);
    assert_eq!(report.verdict(), verdict, "{text}");
    assert_eq!(text.contains("```sh"), report.runbook.setup_script.is_some(), "{text}");
    for step in report.runbook.steps.iter().chain(&report.runbook.rollback_steps) {
        let has_prose = step.instructions.iter().any(|line| matches!(line, Instruction::Text(_)));
        assert!(has_prose, "{step:?}");
    }
    for phrase in phrases {
        assert!(text.contains(phrase), "`{phrase}` is missing from\n{text}");
    }
}

#[test]
fn an_upgrade_pins_the_real_protocol_version_and_not_the_simulated_one() {
    let report = on_compose("7.2.2", "", &upgrade("3.9"));
    let pin = "+  KAFKA_INTER_BROKER_PROTOCOL_VERSION: \"3.2\"";
    assert_says(
        &report,
        Verdict::Pass,
        &[pin, "7.9.x tag", "back to `confluentinc/cp-kafka:7.2.2`"],
    );
    assert_eq!(report.point_of_no_return(), Some("Upgrade the inter-broker protocol"));
    assert_eq!(report.runbook.setup_script, None);
}

#[test]
#[ignore = "full suite"]
fn upgrades_start_from_any_release_and_keep_an_older_pinned_protocol() {
    for (release, version) in [("5.3.1", "2.3"), ("6.1.1", "2.7")] {
        let pin = format!("+  KAFKA_INTER_BROKER_PROTOCOL_VERSION: \"{version}\"");
        assert_says(&on_compose(release, "", &upgrade("3.5")), Verdict::Pass, &[&pin, ": \"3.5\""]);
    }
    let pinned = on_compose("6.1.1", "KAFKA_INTER_BROKER_PROTOCOL_VERSION=2.5", &upgrade("3.9"));
    let first_step = format!("{:?}", pinned.runbook.steps[0]);
    assert!(!first_step.contains("PROTOCOL_VERSION"), "{first_step}");
    let patch = on_compose("7.9.0", "", &upgrade("3.9.2"));
    assert_eq!((patch.point_of_no_return(), patch.runbook.steps.len()), (None, 2));
}

#[test]
#[ignore = "full suite"]
fn a_stated_version_replaces_the_versions_that_the_import_assumed() {
    let properties = "broker.id=1\nlisteners=PLAINTEXT://k1:9092\nzookeeper.connect=zk:2181";
    let cluster = source(&[("server.properties", properties), TOPICS]);
    let variant = "2.8".parse().expect("it is a model");
    let kafka_version = Some(("2.7.2".parse().expect("it is a version"), variant));
    let options = PlanOptions { kafka_version, ..options() };
    let report = crate::rehearse(&cluster, &upgrade("3.9"), &options).expect("it is later");
    assert_says(&report, Verdict::Inconclusive, &["requires ZooKeeper 3.5", "`--brokers N`"]);
    assert!(!all_text(&report).contains("no Kafka version specified"));
}

#[test]
#[ignore = "full suite"]
fn a_restart_that_blocks_transactions_fails() {
    let files = compose("7.9.0", "KAFKA_TRANSACTION_STATE_LOG_MIN_ISR=3");
    let report = plan(&source(&[("compose.yml", &files), TOPICS]), &PlanRequest::Restart);
    assert_says(&report, Verdict::Fail, &["causes an outage for transactions"]);
}

#[test]
#[ignore = "full suite"]
fn a_plan_without_topics_is_inconclusive_and_invents_none() {
    let files = compose("7.9.0", "KAFKA_DEFAULT_REPLICATION_FACTOR=3");
    let report = plan(&source(&[("compose.yml", &files)]), &PlanRequest::Restart);
    assert_says(&report, Verdict::Inconclusive, &["lists no topics"]);
    let single = plan(&source(&[("compose.yml", &compose("7.9.0", ""))]), &PlanRequest::Restart);
    assert_says(&single, Verdict::Fail, &["a topic with the default settings"]);
    assert!(!all_text(&single).contains("orders"));
}

#[test]
#[ignore = "full suite"]
fn a_setting_is_reviewed_as_well_as_rolled() {
    use Verdict::{Fail, Inconclusive, Pass};
    for (key, value, verdict, phrase) in [
        ("num.replica.fetchers", "4", Pass, "no restart is needed"),
        ("log.retention.hours", "336", Inconclusive, "+  KAFKA_LOG_RETENTION_HOURS: \"336\""),
        ("default.replication.factor", "3", Pass, "changes no existing topic"),
        ("ssl.keystore.location", "/new.jks", Inconclusive, "is not simulated"),
        ("compression.type", "uncompressed", Inconclusive, "are not checked"),
        ("log.message.timestamp.before.max.ms", "0", Fail, "causes an outage for sales"),
        ("log.cleaner.threads", "-1", Fail, "k1 would not start"),
        ("max.connections", "1", Inconclusive, "the value and the effect"),
        ("transaction.max.timeout.ms", "1000", Inconclusive, "more restrictive"),
        ("auto.create.topics.enable", "false", Inconclusive, "more restrictive"),
        ("log.segment.bytes", "500000", Inconclusive, "more restrictive"),
        ("default.replication.factor", "9", Fail, "cannot be created on 3 brokers"),
        ("log.retention.ms", "1000", Fail, "records older than 1 second are deleted from sales"),
        ("log.cleanup.policy", "compact", Fail, "all but the latest record"),
        ("log.dirs", "/new", Fail, "without the data in /var/lib/kafka/data"),
        ("num.io.threads", "0", Fail, "k1 would not start"),
        ("min.insync.replicas", "3", Fail, "causes an outage for consumer groups"),
    ] {
        assert_says(&on_compose("7.9.0", "", &set(key, value)), verdict, &[phrase]);
    }
    let cluster = source(&[("compose.yml", &compose("7.9.0", "")), TOPICS]);
    for key in ["num.replica.fetcher", "retention.ms", "broker.id"] {
        assert!(try_plan(&cluster, &set(key, "1")).is_err(), "{key}");
    }
}

#[test]
#[ignore = "full suite"]
fn cp_ansible_must_be_told_to_take_one_broker_at_a_time() {
    let cluster = source(&[("compose.yml", &compose("7.9.0", "")), TOPICS]);
    for (tool, verdict) in
        [(Tool::CpAnsible, Verdict::Fail), (Tool::CpAnsibleRolling, Verdict::Pass)]
    {
        let catch_up_time = Some(machine::Duration::from_secs(30));
        let options = PlanOptions { tool: Some(tool), catch_up_time, ..options() };
        let report = crate::rehearse(&cluster, &set("num.network.threads", "6"), &options);
        assert_says(
            &report.expect("the setting is valid"),
            verdict,
            &["deployment_strategy=rolling"],
        );
    }
}

/// What `plan` finds without a simulation.
fn review(source: &what_if::SourceCluster, request: &PlanRequest, tool: Tool) -> Findings {
    let mut findings = Findings::default();
    crate::preflight::check(request, &source.cluster, tool, &mut findings);
    findings
}

/// A cp-ansible inventory with an additional variable.
fn inventory(quorum: &str, variable: &str) -> what_if::SourceCluster {
    let text = format!(
        "[{quorum}]\nq1\n[kafka_broker]\nk[1:4]\n[all:vars]\nconfluent_package_version=7.9.0\n\
         deployment_strategy=rolling\n{variable}"
    );
    source(&[("hosts.ini", &text), TOPICS])
}

#[test]
fn a_default_topic_gets_the_replication_factor_of_the_controllers() {
    let hosts =
        "all: { vars: { kafka_broker_custom_properties: { default.replication.factor: 3 } } }
kafka_controller: { hosts: { q1: } }
kafka_broker: { hosts: { k1: , k2: , k3: } }";
    let report = plan(&source(&[("hosts.yml", hosts)]), &PlanRequest::Restart);
    assert_says(&report, Verdict::Fail, &["an outage for a topic with the default settings"]);
    assert!(!all_text(&report).contains("safe if"), "{}", all_text(&report));
}

#[test]
#[ignore = "full suite"]
fn the_quorum_gate_reaches_controllers_on_localhost() {
    let file = |id: u32| {
        format!(
            "node.id={id}\nprocess.roles=broker,controller\ncontroller.listener.names=CONTROLLER\n\
             controller.quorum.voters=1@localhost:19093,2@localhost:29093,3@localhost:39093\n\
             listeners=PLAINTEXT://localhost:{id}9092,CONTROLLER://localhost:{id}9093\n\
             log.dirs=/data/{id}"
        )
    };
    let files =
        [("a.properties", &*file(1)), ("b.properties", &file(2)), ("c.properties", &file(3))];
    let report = plan(&source(&[&files[..], &[TOPICS]].concat()), &PlanRequest::Restart);
    assert_says(&report, Verdict::Pass, &[]);
}

#[test]
#[ignore = "full suite"]
fn a_rollback_first_repairs_the_broker_that_does_not_start() {
    let options = PlanOptions { injects_failures: true, ..options() };
    let cluster = snapshot(0, "{ leader: 1, replicas: [1, 2, 3], isr: [1, 2, 3] }");
    let report = crate::rehearse(&cluster, &upgrade("4.2"), &options).expect("it is later");
    let phrases = ["rollback:** [works if", "confirm_irreversible &&\n  kafka features upgrade"];
    assert_says(&report, Verdict::Pass, &phrases);
    assert!(report.rows.is_empty() && !report.gates.is_empty());

    let first = format!("{:?}", report.runbook.rollback_steps[0]);
    assert!(first.contains("start_stopped_nodes") && !first.contains("wait_for"), "{first}");
    let scenario = report.rollback.expect("the rollback was run").scenario.to_toml();
    let repairs = Vec::from_iter(scenario.lines().filter(|line| line.contains("remove-config")));
    assert!(matches!(repairs[..], [only] if only.contains("id = \"revive\"")), "{scenario}");
}

#[test]
#[ignore = "full suite"]
fn tolerance_that_the_cluster_never_had_is_not_reported_as_lost() {
    let single = "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1";
    let cluster = source(&[("compose.yml", &compose("7.9.0", single))]);
    let text = all_text(&plan(&cluster, &PlanRequest::Migrate { controllers: 3 }));
    assert!(text.contains("the loss of any disk has a worse impact than before"), "{text}");
    assert!(!text.contains("no longer survives"), "{text}");
}

#[test]
fn a_template_can_use_the_old_name_of_ansible_host() {
    let template = "broker.id=1\nlisteners=PLAINTEXT://{{ ansible_ssh_host }}:9093\n\
                    zookeeper.connect=z1:2181";
    let hosts = ("hosts.ini", "[kafka]\nk1 ansible_host=192.0.2.1");
    let cluster = source(&[hosts, ("server.properties.j2", template)]).cluster;
    assert_eq!(cluster.platform.addresses["k1"].to_string(), "192.0.2.1:9093");
}

#[test]
fn inventory_variables_can_defeat_the_rolling_restart_of_cp_ansible() {
    let change = set("num.io.threads", "16");
    for (variable, value, request, is_blocker) in [
        ("kafka_broker_deployment_strategy", "parallel", &change, true),
        ("kafka_controller_deployment_strategy", "parallel", &change, true),
        ("health_checks_enabled", "false", &change, true),
        ("health_checks_enabled", "false", &PlanRequest::Restart, false),
        ("restart_strategy", "parallel", &PlanRequest::Restart, true),
        ("kafka_broker_skip_restarts", "true", &change, true),
    ] {
        let cluster = inventory("kafka_controller", &format!("{variable}={value}"));
        let blockers = review(&cluster, request, Tool::CpAnsibleRolling).blockers;
        assert_eq!(blockers.iter().any(|text| text.ends_with(variable)), is_blocker, "{variable}");
    }
}

#[test]
#[ignore = "full suite"]
fn a_runbook_for_ansible_keeps_the_real_ids_listeners_and_chroot() {
    let cluster = inventory("zookeeper", "");
    let removal = plan(&cluster, &PlanRequest::Remove("k2".to_owned()));
    assert_says(&removal, Verdict::Inconclusive, &["pin every broker's id", "a throttled move"]);
    let text = all_text(&plan(&cluster, &PlanRequest::Migrate { controllers: 3 }));
    for phrase in [
        "+zookeeper.connect=<CONNECT_STRING>",
        "+listener.security.protocol.map=<CURRENT_ENTRIES>,CONTROLLER:PLAINTEXT",
        "persistent volumes",
        "do not run the playbook",
    ] {
        assert!(text.contains(phrase), "`{phrase}` is missing from\n{text}");
    }
    assert!(!text.contains("q1:2181") && !text.contains("SASL_SSL"), "{text}");
    assert!(!text.contains("setup.sh") && !text.contains("systemctl"), "{text}");
}

/// A StatefulSet of four ZooKeeper-mode brokers, with an additional variable.
fn stateful_set(variable: &str, value: &str) -> what_if::SourceCluster {
    let text = format!(
        "apiVersion: apps/v1\nkind: StatefulSet\nmetadata: {{ name: kafka }}\nspec:\n  \
         replicas: 4\n  volumeClaimTemplates: [{{ metadata: {{ name: data }} }}]\n  \
         template: {{ spec: {{ containers: [{{ image: 'bitnami/kafka:3.9.0', \
         volumeMounts: [{{ name: data, mountPath: /bitnami }}], env: [\
         {{ name: KAFKA_CFG_ZOOKEEPER_CONNECT, value: 'zk:2181' }}, \
         {{ name: KAFKA_CFG_OFFSETS_TOPIC_REPLICATION_FACTOR, value: '3' }}, \
         {{ name: KAFKA_CFG_TRANSACTION_STATE_LOG_REPLICATION_FACTOR, value: '3' }}, \
         {{ name: KAFKA_CFG_MIN_INSYNC_REPLICAS, value: '2' }}, \
         {{ name: KAFKA_CFG_{variable}, value: '{value}' }}] }}] }} }}"
    );
    source(&[("kafka.yaml", &text)])
}

#[test]
fn a_pod_with_a_generated_id_is_neither_replaced_nor_removed_blindly() {
    for (id, is_generated) in [("-1", true), ("$(ORDINAL)", false)] {
        let of = |request| review(&stateful_set("BROKER_ID", id), &request, Tool::Runbook);
        let blockers = of(PlanRequest::Replace("kafka-1".to_owned())).blockers;
        assert_eq!(blockers.concat().contains("generated id"), is_generated, "{blockers:?}");
        let doubts = of(PlanRequest::Remove("kafka-3".to_owned())).inconclusive;
        assert_eq!(doubts.concat().contains("ids are generated"), is_generated, "{doubts:?}");
    }
}

#[test]
fn a_new_value_is_compared_with_what_the_platform_sets_and_accepts() {
    let doubts = |cluster, request| review(&cluster, request, Tool::Runbook).inconclusive.concat();
    let retention = set("log.retention.hours", "400");
    let unknown = doubts(stateful_set("LOG_RETENTION_HOURS", "$(HOURS)"), &retention);
    assert!(unknown.contains("the value of KAFKA_CFG_LOG_RETENTION_HOURS"), "{unknown}");
    let [refused, accepted] = ["60000", "20000"].map(|ms| set("replica.lag.time.max.ms", ms));
    assert!(doubts(source(&[("msk.tf", MSK)]), &refused).contains("may not accept"));
    assert!(!doubts(source(&[("msk.tf", MSK)]), &accepted).contains("may not accept"));
}

#[test]
fn one_strimzi_release_must_support_both_versions_of_an_upgrade() {
    let releases = |ranges: &str| OperatorSupport::Releases(ranges.to_owned());
    for (from, to, is_kraft, expected) in [
        ("3.9.0", "4.0", true, releases("0.46.0 to 0.47.0")),
        ("3.9.0", "3.9.1", true, releases("0.45.1 to 0.45.2 or 0.47.0")),
        ("3.9.0", "3.9.1", false, releases("0.45.1 to 0.45.2")),
        ("3.9.2", "4.0", true, OperatorSupport::None),
        ("4.2.0", "9.0", true, OperatorSupport::Unknown),
    ] {
        let [from, to] =
            [from, to].map(|text| text.parse::<cluster::Version>().expect("a version"));
        assert_eq!(strimzi_releases::support(from, to, is_kraft), expected);
    }
    let old = source(&[("kafka.yaml", &STRIMZI.replace("4.0.0", "3.7.0"))]);
    let blockers = review(&old, &upgrade("4.1"), Tool::Strimzi).blockers.concat();
    assert!(blockers.contains("upgrade the operator"), "{blockers}");
}

#[test]
#[ignore = "full suite"]
fn strimzi_is_judged_as_strimzi_and_its_upgrade_pins_the_metadata_version() {
    let cluster = source(&[("kafka.yaml", STRIMZI)]);
    let report = plan(&cluster, &upgrade("4.1.1"));
    assert_eq!(Vec::from_iter(report.tools.iter().map(|result| result.tool)), [Tool::Strimzi]);
    let phrases = ["Use Strimzi 0.49.0 to 0.50.1", "version` to 4.1.1", "version` to 4.0.0"];
    assert_says(&report, Verdict::Pass, &phrases);
    let text = report.to_markdown();
    assert!(
        text.find("kafkaMetadataVersion").expect("it is pinned")
            < text.find(phrases[1]).expect("it is set")
    );
    assert_says(&plan(&cluster, &set("broker.rack", "a")), Verdict::Fail, &["Strimzi ignores"]);

    // Pods get new addresses whichever tool restarts them.
    let shell = PlanOptions { tool: Some(Tool::Shell), ..options() };
    let report =
        crate::rehearse(&cluster, &PlanRequest::Restart, &shell).expect("a restart applies");
    assert!(report.fault_free().scenario.to_toml().contains("new-address = true"));
}

#[test]
#[ignore = "full suite"]
fn strimzi_without_node_pools_is_scaled_through_its_kafka_resource() {
    let resource = "apiVersion: kafka.strimzi.io/v1beta2\nkind: Kafka\nmetadata: { name: bus }\n\
        spec:\n  kafka: { version: 3.9.0, replicas: 4, storage: { type: persistent-claim } }\n  \
        zookeeper: { replicas: 3, storage: { type: persistent-claim } }";
    let cluster = source(&[("kafka.yaml", resource)]);
    let remove = |pod: &str| PlanRequest::Remove(pod.to_owned());
    for (request, change) in
        [(PlanRequest::Add(1), "replicas` to 5"), (remove("bus-kafka-3"), "replicas` to 3")]
    {
        let runbook = plan(&cluster, &request).to_markdown();
        assert!(runbook.contains(change) && !runbook.contains("KafkaNodePool"), "{runbook}");
    }
    assert!(try_plan(&cluster, &remove("bus-kafka-1")).is_err());
    for (key, value) in [("controller.socket.timeout.ms", "40000"), ("ssl.client.auth", "none")] {
        assert_says(&plan(&cluster, &set(key, value)), Verdict::Fail, &["Strimzi ignores"]);
    }
}

#[test]
#[ignore = "full suite"]
fn a_sole_replica_of_unknown_placement_may_be_on_any_broker() {
    let files = STRIMZI.replace("partitions: 6, replicas: 3", "partitions: 1, replicas: 1");
    for pod in ["bank-main-0", "bank-main-2"] {
        let report =
            plan(&source(&[("kafka.yaml", &files)]), &PlanRequest::Replace(pod.to_owned()));
        assert_says(&report, Verdict::Fail, &["can lose the data of sales"]);
    }
}

#[test]
#[ignore = "full suite"]
fn a_statefulset_is_safe_only_up_to_a_catch_up_time() {
    let cluster = stateful_set("DEFAULT_REPLICATION_FACTOR", "3");
    let report = plan(&cluster, &set("num.network.threads", "6"));
    let phrases = ["with `statefulset`", "OnDelete", "+num.network.threads=6"];
    assert_says(&report, Verdict::Inconclusive, &phrases);
    let slow = PlanOptions { catch_up_time: Some(machine::Duration::from_secs(120)), ..options() };
    let report =
        crate::rehearse(&cluster, &PlanRequest::Restart, &slow).expect("a restart applies");
    assert_says(&report, Verdict::Fail, &["`runbook`: safe"]);
    assert!(try_plan(&cluster, &PlanRequest::Remove("kafka-0".to_owned())).is_err());
}

#[test]
#[ignore = "full suite"]
fn msk_is_never_offered_a_rollback_or_a_manual_restart_in_an_upgrade() {
    let cluster = source(&[("msk.tf", MSK), TOPICS]);
    let report = plan(&cluster, &upgrade("3.9"));
    assert_eq!(report.point_of_no_return(), Some("Upgrade the brokers"));
    assert!(report.runbook.rollback_steps.is_empty());
    assert!(!report.to_markdown().contains("one at a time, the active"));
    for request in
        [PlanRequest::Replace("kafka-1".to_owned()), PlanRequest::Migrate { controllers: 3 }]
    {
        assert!(try_plan(&cluster, &request).is_err());
    }
}

#[test]
fn a_setting_of_confluent_server_uses_the_kafka_prefix() {
    let files = compose("7.9.0", "CONFLUENT_METRICS_ENABLE=false").replace("cp-kafka", "cp-server");
    let cluster = source(&[("compose.yml", &files)]).cluster;
    assert_eq!(cluster.platform.services["k1"].variable_prefix, Some("KAFKA_"));
}

#[test]
#[ignore = "full suite"]
fn removing_a_broker_does_not_stop_replicas_of_unknown_placement_or_its_neighbours() {
    let file = |id| {
        format!(
            "broker.id={id}\nlisteners=PLAINTEXT://10.0.0.7:909{id}\nlog.dirs=/data/{id}\n\
             zookeeper.connect=localhost:2181\noffsets.topic.replication.factor=1\n\
             transaction.state.log.replication.factor=1\ntransaction.state.log.min.isr=1\n"
        )
    };
    let files =
        [("a.properties", &*file(1)), ("b.properties", &*file(2)), ("c.properties", &*file(3))];
    let cluster = source(&files);
    let report = plan(&cluster, &PlanRequest::Remove(cluster.cluster.brokers[1].name.clone()));
    assert!(report.states.impacts.is_empty(), "{}", all_text(&report));
    assert!(!all_text(&report).contains("is uncertain"), "{}", all_text(&report));
    assert_says(&report, Verdict::Inconclusive, &[" 2 10.0.0.7 broker", "define unit_of"]);
}

#[test]
#[ignore = "full suite"]
fn brokers_are_added_in_the_terms_of_each_platform() {
    let report = plan(&source(&[("kafka.yaml", STRIMZI)]), &PlanRequest::Add(2));
    let phrases = ["next-node-ids=[6, 7]", "KafkaNodePool main", "to 5 replicas"];
    assert_says(&report, Verdict::Inconclusive, &phrases);
    assert!(try_plan(&source(&[("msk.tf", MSK), TOPICS]), &PlanRequest::Add(1)).is_err());
    let combined = STRIMZI.replace("[broker]", "[broker, controller]");
    assert!(try_plan(&source(&[("kafka.yaml", &combined)]), &PlanRequest::Add(1)).is_err());
    let report = on_compose("7.9.0", "", &PlanRequest::Add(1));
    assert_says(&report, Verdict::Pass, &["service of k3 for k4", "+  KAFKA_BROKER_ID: \"4\""]);
}

#[test]
#[ignore = "full suite"]
fn a_rebalance_says_why_it_moves_nothing() {
    let snapshot = |min_isr: u32| {
        let mut text = format!(
            "rehearsal-snapshot: 2\nkafka-version: '4.1'\ncontrollers: [{{ id: 7 }}]\n\
             brokers: [{{ id: 1, rack: a }}, {{ id: 2, rack: b }}, {{ id: 3, rack: c }}]\n\
             topics:\n- name: sales\n  settings: {{ min.insync.replicas: {min_isr} }}\n  \
             partitions:\n"
        );
        text += &"  - { leader: 1, replicas: [1, 2], isr: [1, 2], bytes: 1000000 }\n".repeat(6);
        source(&[("cluster.yaml", &text)])
    };
    for (min_isr, keeps_zones) in [(1, false), (2, true)] {
        let text = plan(&snapshot(min_isr), &PlanRequest::Add(0)).to_text(&Style::default());
        assert_eq!(text.contains("the plan moves no replica"), keeps_zones, "{text}");
    }
}

/// Four brokers with disks of 1 TB, and four partitions of this many GB, each on three brokers.
fn sized_snapshot(gigabytes: u64) -> what_if::SourceCluster {
    source(&[("cluster.yaml", &sized_snapshot_text(gigabytes))])
}

fn sized_snapshot_text(gigabytes: u64) -> String {
    let mut text = "rehearsal-snapshot: 2\nkafka-version: '4.1'\nbrokers:\n".to_owned();
    let free = (1_000 - 3 * gigabytes) * 1_000_000_000;
    text.extend(
        (1..=4)
            .map(|id| format!("- {{ id: {id}, disk-bytes: 1000000000000, free-bytes: {free} }}\n")),
    );
    text += "controllers: [{ id: 7 }, { id: 8 }, { id: 9 }]\n";
    text += "topics:\n- name: sales\n  settings: { retention.bytes: 1 }\n  partitions:\n";
    text.extend([[1, 2, 3], [2, 3, 4], [3, 4, 1], [4, 1, 2]].map(|ids| {
        let bytes = gigabytes * 1_000_000_000;
        format!("  - {{ leader: {}, replicas: {ids:?}, isr: {ids:?}, bytes: {bytes} }}\n", ids[0])
    }));
    text
}

#[test]
#[ignore = "full suite"]
fn a_throttled_move_only_adds_replicas_and_is_inconclusive_in_zookeeper_mode() {
    let remove = PlanRequest::Remove("kafka-4".to_owned());
    let kraft = plan(&sized_snapshot(100), &remove);
    assert_says(&kraft, Verdict::Pass, &["copy.json --throttle"]);
    let copy = kraft.runbook.copy.expect("the move is throttled");
    assert!(copy.contains(r#""partition": 1, "replicas": [2, 3, 4, 1]"#), "{copy}");

    let text =
        sized_snapshot_text(100).replace("'4.1'", "'3.9'").replace("controllers:", "zookeepers:");
    let zookeeper = plan(&source(&[("cluster.yaml", &text)]), &remove);
    assert_says(&zookeeper, Verdict::Inconclusive, &["a throttled move can stall writes"]);
}

#[test]
#[ignore = "full suite"]
fn a_plan_fails_if_a_disk_a_network_or_the_throttle_is_too_small() {
    let remove = PlanRequest::Remove("kafka-4".to_owned());
    let full = plan(&sized_snapshot(300), &remove);
    assert_says(&full, Verdict::Fail, &["would need 1.2 TB of 1 TB (120 %)"]);

    let with = |request: &PlanRequest, network: u64, throttle: Option<u64>| {
        let writes = what_if::WriteRate { topics: None, bytes_per_second: 40_000_000 };
        let capacity = what_if::CapacityInputs {
            write_rates: vec![writes],
            network: Some(network * 1_000_000),
            ..Default::default()
        };
        let throttle = throttle.map(|megabytes| megabytes * 1_000_000);
        let options = PlanOptions { capacity, throttle, ..options() };
        crate::rehearse(&sized_snapshot(100), request, &options).expect("the request applies")
    };
    let phrases = ["holds 400 GB of 1 TB", "must exceed 30 MB/s", "THROTTLE-60000000"];
    assert_says(&with(&remove, 125, None), Verdict::Pass, &phrases);
    assert_says(&with(&remove, 125, Some(25)), Verdict::Fail, &["never catches up"]);
    assert_says(&with(&remove, 125, Some(200)), Verdict::Fail, &["can saturate the network"]);
    // Each broker sends 30 MB/s, and up to 50 MB/s while another one is down.
    let overload = "would have to send 50 MB/s but has only 45 MB/s";
    assert_says(&with(&PlanRequest::Restart, 45, None), Verdict::Fail, &[overload]);
}

#[test]
#[ignore = "full suite"]
fn a_restart_considers_every_brokers_settings_and_free_space() {
    let with_third_broker = |fields: &str| {
        let text = format!(
            "rehearsal-snapshot: 2\nkafka-version: '4.1'\ncontrollers: [{{ id: 1 }}, {{ id: 2 }}, \
             {{ id: 3 }}]\nbrokers: [{{ id: 1 }}, {{ id: 2 }}, {{ id: 3, {fields} }}]\ntopics:\n\
             - {{ name: sales, partitions: [{{ leader: 1, replicas: [1, 2, 3], isr: [1, 2, 3], \
             bytes: 1000 }}] }}"
        );
        source(&[("cluster.yaml", &text)])
    };
    let longer = with_third_broker("settings: { log.retention.hours: 720 }");
    let report = plan(&longer, &set("log.retention.hours", "168"));
    assert_says(&report, Verdict::Fail, &["records older than 7 days are deleted from sales"]);
    let report = plan(&longer, &set("log.segment.bytes", "1000000"));
    assert_says(&report, Verdict::Fail, &["would not start"]);

    let full = with_third_broker("disk-bytes: 1000000, free-bytes: 0");
    assert_says(
        &plan(&full, &PlanRequest::Restart),
        Verdict::Fail,
        &["kafka-3 holds 1 MB of 1 MB"],
    );
    assert_eq!(gate(&full, vec!["kafka-1".to_owned()], what_if::FailureMode::Stop), Verdict::Fail);
}

#[test]
#[ignore = "full suite"]
fn an_operation_names_its_prerequisites() {
    let with = |lines: &str, first: i32| {
        let ids = Vec::from_iter(first..first + 4);
        let brokers = Vec::from_iter(ids.iter().map(|id| format!("{{ id: {id} }}"))).join(", ");
        let replicas = &ids[..3];
        let text = format!(
            "rehearsal-snapshot: 2\nkafka-version: '3.9'\n{lines}\nbrokers: [{brokers}]\ntopics:\n\
             - {{ name: sales, partitions: [{{ leader: {first}, replicas: {replicas:?}, \
             isr: {replicas:?} }}] }}"
        );
        source(&[("cluster.yaml", &text)])
    };
    let kraft = with(
        "controllers: [{ id: 7, zone: a }, { id: 8, zone: b }, { id: 9, zone: c }]\n\
         features: { metadata.version: 5 }\nsettings: { default.replication.factor: 4 }",
        1,
    );
    assert_says(&plan(&kraft, &upgrade("4.1")), Verdict::Fail, &["metadata.version at level 5"]);
    let removal = plan(&kraft, &PlanRequest::Remove("kafka-4".to_owned()));
    assert_says(&removal, Verdict::Fail, &["default.replication.factor, so lower it"]);
    let survived = removal.states.survives_afterwards.unwrap_or_default();
    assert!(!survived.contains(&"any zone".to_owned()), "the brokers' zones are unknown");

    let migrate = PlanRequest::Migrate { controllers: 3 };
    let generated = plan(&with("zookeepers: [{ id: 1 }]", 1_001), &migrate);
    assert_says(&generated, Verdict::Inconclusive, &["appear to be generated", "AclAuthorizer"]);
    assert!(on_compose("7.9.0", "", &migrate).to_markdown().contains("variable `CLUSTER_ID`"));
    assert_says(&on_compose("5.3.1", "", &upgrade("3.9")), Verdict::Inconclusive, &["KIP-902"]);
}

/// Five brokers in three zones, with the given partitions in one topic.
fn snapshot(down: i32, partitions: &str) -> what_if::SourceCluster {
    let mut text = "rehearsal-snapshot: 2\nkafka-version: '4.1'\nbrokers:\n".to_owned();
    text.extend((1..=5).map(|id| {
        format!(
            "- {{ id: {id}, address: 'h{id}:9092', rack: z{}, down: {} }}\n",
            id % 3,
            id == down
        )
    }));
    text += "controllers: [{ id: 7, zone: z0 }, { id: 8, zone: z1 }, { id: 9, zone: z2 }]\n";
    text += "topics:\n- name: __consumer_offsets\n  partitions:\n";
    text += "  - { leader: 1, replicas: [1, 2], isr: [1, 2] }\n";
    text += &format!(
        "- {{ name: sales, settings: {{ min.insync.replicas: 2 }}, partitions: [{partitions}] }}"
    );
    source(&[("cluster.yaml", &text)])
}

#[test]
#[ignore = "full suite"]
fn removing_the_last_broker_of_a_zone_reports_the_lost_tolerance() {
    let cluster = snapshot(0, "{ leader: 1, replicas: [1, 2, 3], isr: [1, 2, 3] }");
    let report = plan(&cluster, &PlanRequest::Remove("kafka-3".to_owned()));
    assert_says(&report, Verdict::Fail, &["no longer survives the loss of zone("]);
    let report = plan(&cluster, &PlanRequest::Remove("kafka-2".to_owned()));
    assert_says(&report, Verdict::Inconclusive, &["h1:9092,h3:9092,h4:9092", "--throttle"]);
    assert!(report.runbook.reassignment.is_some_and(|json| json.contains("[1, 5, 3]")));
}

#[test]
#[ignore = "full suite"]
fn a_dead_broker_can_be_replaced_unless_it_was_the_last_in_sync() {
    let replace = PlanRequest::Replace("kafka-3".to_owned());
    let report = plan(&snapshot(3, "{ leader: 1, replicas: [1, 2, 3], isr: [1, 2] }"), &replace);
    assert_says(&report, Verdict::Pass, &["wait_for others_in_sync 3\n"]);
    let report = plan(&snapshot(3, "{ leader: null, replicas: [3], isr: [] }"), &replace);
    assert_says(&report, Verdict::Fail, &["has the latest records of these partitions: sales-0"]);
}

#[test]
#[ignore = "full suite"]
fn the_last_replica_outside_the_zone_of_the_quorum_must_stay_there() {
    let text = "rehearsal-snapshot: 2\nkafka-version: '4.1'\nbrokers:\n\
        - { id: 1, address: 'h1:9092', rack: a }\n- { id: 2, address: 'h2:9092', rack: a }\n\
        - { id: 3, address: 'h3:9092', rack: b }\n- { id: 4, address: 'h4:9092', rack: a }\n\
        controllers: [{ id: 7, zone: a }, { id: 8, zone: a }, { id: 9, zone: b }]\n\
        topics: [{ name: t, partitions: [{ leader: 1, replicas: [1, 3], isr: [1, 3] }] }]";
    let report =
        plan(&source(&[("cluster.yaml", text)]), &PlanRequest::Remove("kafka-3".to_owned()));
    assert_says(&report, Verdict::Fail, &["no longer have a replica outside zone(a)"]);
    let text = text.replace("'h4:9092', rack: a", "'h4:9092'");
    let report =
        plan(&source(&[("cluster.yaml", &text)]), &PlanRequest::Remove("kafka-3".to_owned()));
    assert_says(&report, Verdict::Inconclusive, &["brokers without a known zone"]);
}

#[test]
fn prerequisites_are_neither_assumed_nor_invented() {
    let problems = |lines: &str, request: &PlanRequest| {
        let text = format!(
            "rehearsal-snapshot: 2\nkafka-version: '3.9'\n{lines}\ncontrollers: [{{ id: 9 }}]\n\
             brokers: [{{ id: 1 }}, {{ id: 2 }}, {{ id: 3 }}, {{ id: 4 }}]\n\
             topics: [{{ name: t, partitions: [{{ leader: 1, replicas: [1], isr: [1] }}] }}]"
        );
        let findings = review(&source(&[("cluster.yaml", &text)]), request, Tool::Runbook);
        findings.blockers.concat() + &findings.inconclusive.concat()
    };
    assert_eq!(problems("features: { metadata.version: 21 }", &upgrade("4.1")), "");
    assert!(problems("", &upgrade("4.1")).contains("metadata.version"));

    let remove = PlanRequest::Remove("kafka-4".to_owned());
    assert_eq!(problems("", &remove), "");
    assert!(problems("settings: { cordoned.log.dirs: '*' }", &remove).contains("cordoned"));
    let wide_log = "settings: { transaction.state.log.replication.factor: 4 }";
    assert!(problems(wide_log, &remove).contains("__transaction_state"));
}
