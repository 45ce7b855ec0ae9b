//! The instructions for a Strimzi cluster, where the operator performs most stages and applies its
//! own gates. They follow "Deploying and Managing Strimzi".

use cluster::PlatformKind;
use cluster::migration::MetadataMode;
use explore::runbook::{FINALIZE, Safeguard, Stage, StageAction, TO_KRAFT, TO_MIGRATION};
use machine::SortedSet;
use serde_json::json;

use super::{Instruction, Writer};
use crate::request::split_pod_name;

fn by_operator() -> Vec<Instruction> {
    vec![Instruction::text("The operator does this by itself, as part of an adjacent step.")]
}

fn migrate_to(value: &str, state: &str) -> Instruction {
    Instruction::Shell(format!(
        "kube annotate kafka \"$CLUSTER\" strimzi.io/kraft={value} --overwrite &&\n  \
         wait_for has_metadata_state {state}"
    ))
}

impl Writer<'_> {
    /// Returns `None` if this is not a Strimzi cluster, or if the stage needs no operator.
    pub(super) fn strimzi_instructions(&mut self, stage: &Stage) -> Option<Vec<Instruction>> {
        let PlatformKind::Strimzi { name: cluster, has_node_pools } = self.platform() else {
            return None;
        };

        let in_sync = self.gate(Safeguard::InSync);
        let instructions = match &stage.action {
            StageAction::Restart => [in_sync, Self::manual_rolling_update(&stage.rolled)].concat(),
            StageAction::Configure
            | StageAction::Restore
            | StageAction::Upgrade
            | StageAction::Downgrade
            | StageAction::RaiseProtocol => {
                // One change to the resource rolls the controllers and then the brokers.
                if !self.node(&stage.rolled[0]).is_broker() {
                    return Some(by_operator());
                }
                [in_sync, self.resource_change(stage)].concat()
            }
            StageAction::UpgradeFeatures => {
                let version = self.target().without_patch().to_string();
                vec![Self::patch_kafka(&json!({ "metadataVersion": version }))]
            }
            StageAction::ReplaceDisk(pod) => {
                let commands = format!(
                    "uid() {{ kube get pod {pod} -o jsonpath='{{.metadata.uid}}'; }}\n\
                     is_replaced() {{ [ \"$(uid)\" != \"$OLD_UID\" ]; }}\n\
                     OLD_UID=$(uid) &&\n  \
                     kube annotate pod {pod} strimzi.io/delete-pod-and-pvc=true &&\n  \
                     wait_for is_replaced && start_node {pod} && wait_for in_sync"
                );
                [in_sync, vec![Instruction::Shell(commands)]].concat()
            }
            StageAction::Decommission(_) if !has_node_pools => {
                let patch = json!({ "replicas": self.cluster.brokers.len() - 1 });
                [self.gate(Safeguard::Moved), vec![Self::patch_kafka(&patch)]].concat()
            }
            StageAction::Decommission(pod) => {
                [self.gate(Safeguard::Moved), vec![self.scale_down(cluster, pod)]].concat()
            }
            StageAction::Unregister(_) => {
                vec![Instruction::text("Strimzi 0.43 and later unregister the broker themselves.")]
            }
            StageAction::StartControllers => {
                let prerequisite = Instruction::text(
                    "The migration requires node pools. Create a KafkaNodePool with the role \
                     `broker`, and the replicas and storage of `spec.kafka`. It must be named \
                     `kafka`, or the brokers lose their data. Then enable node pools:",
                );
                let enable = Instruction::shell(
                    "kube annotate kafka \"$CLUSTER\" strimzi.io/node-pools=enabled --overwrite",
                );
                let mut all = if *has_node_pools { Vec::new() } else { vec![prerequisite, enable] };
                all.push(Instruction::Text(format!(
                    "Create a KafkaNodePool with the role `controller` and {} replicas.",
                    self.cluster.controllers.len()
                )));
                all
            }
            StageAction::SwitchMode(mode) => match (&*stage.id, mode) {
                (TO_MIGRATION, _) => vec![migrate_to("migration", "KRaftPostMigration")],
                (TO_KRAFT, _) => by_operator(),
                (FINALIZE, _) => vec![migrate_to("enabled", "KRaft")],
                (_, MetadataMode::ZooKeeper) => vec![migrate_to("disabled", "ZooKeeper")],
                _ => vec![migrate_to("rollback", "KRaftDualWriting")],
            },
            StageAction::StopControllers => {
                vec![Instruction::text("Delete the controllers' KafkaNodePool.")]
            }
            StageAction::RaiseEpoch | StageAction::DeleteZnode("/migration") => {
                vec![Instruction::text(
                    "Strimzi's procedure has no such step, and its ZooKeeper accepts only the \
                     operator and the brokers. See the known issues for what can go wrong.",
                )]
            }
            StageAction::AwaitCopy | StageAction::DeleteZnode(_) => by_operator(),
            StageAction::WipeControllers => {
                vec![Instruction::text("Delete the controllers' PersistentVolumeClaims.")]
            }
            _ => return None,
        };
        Some(instructions)
    }

    fn manual_rolling_update(pods: &[String]) -> Vec<Instruction> {
        let sets: SortedSet<&str> = pods.iter().map(|pod| split_pod_name(pod).0).collect();
        let roll = |set| {
            Instruction::Shell(format!(
                "kube annotate strimzipodset {set} strimzi.io/manual-rolling-update=true &&\n  \
                 wait_for is_rolled {set}"
            ))
        };
        sets.into_iter().map(roll).collect()
    }

    fn resource_change(&mut self, stage: &Stage) -> Vec<Instruction> {
        let edits = self.apply(stage);
        // All brokers share one resource, so the first edit stands for all of them.
        let mut all = self.describe_edits(&edits[..1]);
        let (_, edit) = &edits[0];
        if !edit.is_empty() {
            all.push(Self::patch_config(edit));
        }

        let version = match stage.action {
            StageAction::Upgrade => self.target(),
            StageAction::Downgrade => self.running_version().expect("the version is known"),
            _ => return all,
        };

        if stage.action == StageAction::Upgrade && self.cluster.is_kraft() {
            all.extend([
                Instruction::text(
                    "Pin the metadata version. Otherwise the operator raises it right after the \
                     rolling update, and you cannot roll back:",
                ),
                Instruction::shell(
                    "CURRENT=$(kube get kafka \"$CLUSTER\" -o \
                     jsonpath='{.status.kafkaMetadataVersion}')\n\
                     kube patch kafka \"$CLUSTER\" --type merge \\\n  \
                     --patch \
                     '{\"spec\":{\"kafka\":{\"metadataVersion\":\"'\"${CURRENT:?}\"'\"}}}' &&\n  \
                     wait_for is_reconciled",
                ),
            ]);
        }

        let number = format!("{}.{}", version.without_patch(), version.patch.unwrap_or_default());
        all.extend([
            Instruction::Text(format!("Check that your Strimzi release supports Kafka {number}.")),
            Self::patch_kafka(&json!({ "version": number })),
        ]);
        all
    }

    fn scale_down(&self, cluster: &str, pod: &str) -> Instruction {
        let (set, id) = split_pod_name(pod);
        let pool = set.strip_prefix(&format!("{cluster}-")).unwrap_or(set);
        let pods = self.cluster.kafka_nodes().filter(|node| split_pod_name(&node.name).0 == set);
        Instruction::Shell(format!(
            "kube annotate kafkanodepool {pool} 'strimzi.io/remove-node-ids=[{id}]' --overwrite \
             &&\n  \
             kube scale kafkanodepool {pool} --replicas {} &&\n  \
             kube wait --for delete pod {pod} --timeout 10m",
            pods.count() - 1
        ))
    }
}
