//! The instructions for each stage, on every platform where the user performs the stages.

use broker::config::PROTOCOL_VERSION;
use cluster::shell::quote;
use cluster::{Broker, MIN_IN_SYNC, Origin, PlatformKind, Property, Version};
use explore::runbook::{Safeguard, Stage, StageAction, TO_KRAFT};
use report::style::first_names;

use super::edits::ConfigEdit;
use super::{COPY_FILE, Instruction, REASSIGNMENT_FILE, RunbookStep, Writer};
use crate::durability::PreservedSetting;
use crate::request::{PlanRequest, split_pod_name};
use crate::settings;
use crate::tool::Tool;

/// The number of node names on each line of a `roll` command.
const NODES_PER_LINE: usize = 6;

/// The origin of the settings that the runbook itself adds.
fn origin() -> Origin {
    Origin::Derived("the runbook".to_owned())
}

fn protocol(version: Version) -> Property {
    Property::new(PROTOCOL_VERSION, &version.without_patch().to_string(), origin())
}

/// Whether the setting is in the user's files, as opposed to being a default.
fn is_written(line: &Property) -> bool {
    !matches!(line.origin, Origin::Image { .. } | Origin::Default(_))
}

impl Writer<'_> {
    pub(super) fn instructions(&mut self, stage: &Stage) -> Vec<Instruction> {
        let mut all = Vec::new();
        match &stage.action {
            StageAction::Upgrade => all.push(self.select_software(&stage.rolled, self.target())),
            StageAction::Downgrade => {
                let version =
                    self.running_version().expect("an upgrade starts from a known version");
                all.push(self.select_software(&stage.rolled, version));
            }
            StageAction::UpgradeFeatures => return self.feature_upgrade(),
            StageAction::ReplaceDisk(node) => return self.disk_replacement(node),
            StageAction::RemoveVoter(node) => return self.voter_removal(node),
            StageAction::AddVoter(node) => return self.voter_addition(node),
            StageAction::StartBrokers => return self.broker_creation(),
            StageAction::Reassign => return self.reassignment(),
            StageAction::Decommission(node) => return self.decommissioning(node),
            StageAction::Unregister(node) => return self.unregistration(node),
            action if stage.rolled.is_empty() => return self.migration_step(action),
            _ => {}
        }

        let edits = self.apply(stage);
        all.extend(self.describe_edits(&edits));
        if stage.id == TO_KRAFT {
            all.extend(self.kraft_prerequisites());
        }
        all.extend(self.rolling_restart(stage));
        all
    }

    /// The step that sets a cluster-wide dynamic config to the value that is in effect.
    pub(super) fn preservation(&self, setting: &PreservedSetting) -> RunbookStep {
        let PreservedSetting { key, value, hazard } = setting;
        let mut instructions = self.gate(Safeguard::InSync);
        let mut commands = String::new();
        // Files do not show dynamic configs, which this step could otherwise lower.
        if *key == MIN_IN_SYNC {
            instructions.push(Instruction::Text(format!(
                "Check with `kafka-configs --describe --all --entity-type brokers` that the \
                 brokers' highest `{key}` is {value}. If not, take a snapshot and plan again."
            )));
            commands = format!("highest_min_isr_is {} &&\n  ", quote(value));
        }
        let options = format!(
            "--alter --entity-type brokers --entity-default --add-config {}",
            quote(&format!("{key}={value}"))
        );
        instructions.extend([
            Instruction::Text(format!(
                "Keep the current value with `kafka-configs {options}`. Otherwise {hazard}. From \
                 now on, this value overrides the one in the nodes' files, also after a rollback."
            )),
            Instruction::Shell(format!("{commands}kafka configs {options}")),
        ]);
        RunbookStep {
            title: format!("Set {key} cluster-wide"),
            is_irreversible: false,
            instructions,
        }
    }

    /// What a broker needs in KRaft mode, apart from the settings that the input shows.
    fn kraft_prerequisites(&self) -> Vec<Instruction> {
        let mut all = Vec::new();
        if *self.platform() != PlatformKind::Machines {
            all.push(Instruction::text(
                "Also give the brokers the cluster id from the znode `/cluster/id`. In KRaft \
                 mode, most images need it in the variable `CLUSTER_ID`, and Bitnami's in \
                 `KAFKA_KRAFT_CLUSTER_ID`.",
            ));
        }
        if self.cluster.platform.has_generated_addresses {
            all.push(Instruction::text(
                "The input may not show security settings. If `authorizer.class.name` is \
                 `AclAuthorizer`, also change it to \
                 `org.apache.kafka.metadata.authorizer.StandardAuthorizer`, which the controllers \
                 need too. Change it back in a rollback.",
            ));
        }
        all
    }

    /// The version that an upgrade installs.
    pub(super) fn target(&self) -> Version {
        let PlanRequest::Upgrade(version) = self.request else {
            unreachable!("only upgrades install")
        };
        *version
    }

    /// Applies a stage's changes to the configuration of its nodes, and returns them.
    pub(super) fn apply(&mut self, stage: &Stage) -> Vec<(Broker, ConfigEdit)> {
        let mut edits = Vec::new();
        for index in 0..self.nodes.len() {
            let before = &self.nodes[index];
            if !stage.rolled.contains(&before.name) {
                continue;
            }
            let after = self.reconfigure(before, &stage.action);
            edits.push((after.clone(), ConfigEdit::between(before, &after, is_written)));
            self.nodes[index] = after;
        }
        edits
    }

    fn reconfigure(&self, node: &Broker, action: &StageAction) -> Broker {
        let mut node = node.clone();
        match (action, self.request) {
            (StageAction::Configure, PlanRequest::Set(lines)) => {
                return settings::apply(&node, lines);
            }
            (StageAction::Restore, _) => return self.node(&node.name).clone(),
            // A protocol that is already pinned may be older than the software, and stays so.
            (StageAction::Upgrade, _)
                if !self.cluster.is_kraft()
                    && self.tool != Tool::Msk
                    && !self.request.is_patch_upgrade(self.cluster)
                    && node.property(PROTOCOL_VERSION).is_none() =>
            {
                node.set(protocol(self.running_version().expect("the version is known")));
            }
            (StageAction::RaiseProtocol, _) => node.set(protocol(self.target())),
            (StageAction::SwitchMode(mode), _) => mode.apply_to(&mut node, self.cluster, &origin()),
            _ => {}
        }
        node
    }

    fn rolling_restart(&self, stage: &Stage) -> Vec<Instruction> {
        let is_change = stage.action != StageAction::Restart;
        let are_brokers = self.node(&stage.rolled[0]).is_broker();
        let mut all = Vec::new();
        match (self.tool, self.platform()) {
            (Tool::CpAnsibleRolling, _) => {
                let (playbook, strategy) =
                    if is_change { ("all", "deployment") } else { ("restart", "restart") };
                let role = if are_brokers { "broker" } else { "controller" };
                return vec![Instruction::Text(format!(
                    "Run the playbook `confluent.platform.{playbook}` with the tag `kafka_{role}` \
                     and `{strategy}_strategy=rolling`."
                ))];
            }
            (Tool::Msk, _) if is_change => {
                return vec![Instruction::text(
                    "Apply the change, and wait until the cluster is `ACTIVE`. Amazon restarts the \
                     brokers itself.",
                )];
            }
            (_, PlatformKind::Compose) if is_change => {
                all.push(Instruction::text(
                    "To restart a node, recreate its container and no other. An existing container \
                     keeps its old image and variables.",
                ));
            }
            (_, PlatformKind::Workloads) if is_change => {
                all.push(Instruction::text("Apply the manifests. No pod restarts yet."));
            }
            _ => {}
        }

        // In a migration, only the restart of the controllers depends on their quorum.
        let mode = if self.cluster.is_kraft() || are_brokers { "" } else { "USES_KRAFT=yes " };
        let lines = stage.rolled.chunks(NODES_PER_LINE).map(|nodes| nodes.join(" "));
        all.extend([
            Instruction::Text(format!(
                "Restart {} one at a time, the active controller last. Allow each node six minutes \
                 to shut down. After each, wait until it has rejoined, no partition is \
                 under-replicated and no voter lags.",
                first_names(&stage.rolled, usize::MAX - 1)
            )),
            Instruction::Shell(format!("{mode}roll {}", Vec::from_iter(lines).join(" \\\n  "))),
        ]);
        all
    }

    fn feature_upgrade(&self) -> Vec<Instruction> {
        let version = self.target().without_patch();
        let option = if version.is_at_least(4, 0) { "--release-version" } else { "--metadata" };
        let mut all = vec![
            Instruction::Text(format!(
                "Raise the feature levels to {version}, with `kafka-features` of Kafka {version}."
            )),
            Instruction::Shell(format!("kafka features upgrade {option} {version}")),
        ];
        if version.is_at_least(4, 1) {
            all.push(Instruction::text(
                "This also enables eligible leader replicas, after which `min.insync.replicas` can \
                 only be changed cluster-wide or per topic. It may raise `kraft.version` too.",
            ));
        }
        all
    }

    fn disk_replacement(&self, name: &str) -> Vec<Instruction> {
        let node = self.node(name);
        let is_dynamic = node.is_kraft() && node.property("controller.quorum.voters").is_none();

        let mut all = Vec::new();
        if is_dynamic && node.is_controller() && *self.platform() != PlatformKind::Machines {
            all.push(Instruction::text(
                "Make sure that the container formats an empty disk with \
                 `--no-initial-controllers`. With `--standalone` or `--initial-controllers`, it \
                 would start a second quorum.",
            ));
        }

        if self.platform().has_pods() {
            all.push(Instruction::Text(format!(
                "Request the deletion of the PersistentVolumeClaims of {name}, and then delete the \
                 pod. If it stays pending, delete it again. Wait until it is in sync."
            )));
            return all;
        }

        all.extend([
            Instruction::Text(format!("Confirm that the data of {name} may be discarded.")),
            Instruction::shell("confirm_irreversible"),
            Instruction::Text(format!("Stop {name}, unless its machine is down.")),
            Instruction::Shell(format!("stop_node {name}")),
            Instruction::Text(format!(
                "Replace the disk or volume of {name}, so that its data directories are empty. \
                 Keep its id and its address."
            )),
        ]);
        if node.is_kraft() && *self.platform() == PlatformKind::Machines {
            all.extend(self.disk_formatting(&[node]));
        }
        all.extend([
            Instruction::Text(format!("Start {name}, and wait until it is in sync.")),
            Instruction::Shell(format!("start_node {name} && wait_for in_sync {name}")),
        ]);
        all
    }

    /// Formats the empty disks of KRaft nodes that join the running cluster.
    pub(super) fn disk_formatting(&self, nodes: &[&Broker]) -> [Instruction; 2] {
        let id = match &self.cluster.platform.cluster_id {
            Some(id) => quote(id),
            None => "$(quorum describe --status | awk '$1 == \"ClusterId:\" { print $2 }')".into(),
        };

        let mut commands = Vec::new();
        for node in nodes {
            let is_dynamic = node.property("controller.quorum.voters").is_none();
            let joins = if is_dynamic { " --no-initial-controllers" } else { "" };
            commands.push(format!("{}{joins}", format_command(&node.name)));
        }
        let commands = commands.join(" &&\n");
        [
            Instruction::text(
                "Format the new disk with the cluster's id and without initial controllers, as the \
                 user that runs Kafka.",
            ),
            Instruction::Shell(format!("CLUSTER_ID={id}\n{commands}")),
        ]
    }

    fn voter_removal(&self, name: &str) -> Vec<Instruction> {
        let id = self.id_of(name);
        let text = format!("Remove voter {id} from the quorum, with `kafka-metadata-quorum`.");
        let commands = format!(
            "DIRECTORY_ID=$(quorum describe --replication | awk '$1 == {id} && $NF != \"Observer\" \
             {{ print $2 }}')\n\
             quorum remove-controller --controller-id {id} --controller-directory-id \
             \"$DIRECTORY_ID\""
        );
        vec![Instruction::Text(text), Instruction::Shell(commands)]
    }

    fn voter_addition(&self, name: &str) -> Vec<Instruction> {
        let id = self.id_of(name);
        let text = format!("Once {name} has caught up as an observer, add it to the quorum.");
        let commands = format!(
            "has_caught_up() {{\n  quorum describe --replication |\n    \
             awk -v old=\"$DIRECTORY_ID\" '$1 == {id} && $2 != old && $3 > 0 && $4 < 10 {{ ok = 1 \
             }} END {{ exit !ok }}'\n}}\n\
             wait_for has_caught_up && on_node {name} \"kafka-metadata-quorum$SUFFIX\" \\\n  \
             --bootstrap-server \"$BOOTSTRAP\" --command-config \"$SERVER_PROPERTIES\" \
             add-controller"
        );
        vec![Instruction::Text(text), Instruction::Shell(commands)]
    }

    fn unregistration(&self, name: &str) -> Vec<Instruction> {
        let id = self.id_of(name);
        let text = format!("Unregister broker {id}, with `kafka-cluster`.");
        let commands = format!(
            "\"kafka-cluster$SUFFIX\" unregister --bootstrap-server \"$BOOTSTRAP\" \\\n  \
             --config \"$COMMAND_CONFIG\" --id {id}"
        );
        vec![Instruction::Text(text), Instruction::Shell(commands)]
    }

    pub(super) fn reassignment(&self) -> Vec<Instruction> {
        let Some(estimate) = &self.estimate else {
            return vec![Instruction::text(match self.request {
                PlanRequest::Remove(name) => format!(
                    "The input shows no replica on {name} that can be moved. If the next gate \
                     finds any, take a snapshot and plan again; the runbook will then include the \
                     reassignment."
                ),
                _ => "The plan moves no replica. Unless its input was a snapshot, take one, and \
                      run `plan add --count 0` on it."
                    .to_owned(),
            })];
        };

        let which = match self.request {
            PlanRequest::Remove(name) => format!("the replicas of {name} and no others"),
            _ => "replicas only to the new or nearly empty brokers".to_owned(),
        };
        let mut text = format!("`{REASSIGNMENT_FILE}` moves {which}: {}.", estimate.description);
        let file = format!("--reassignment-json-file {REASSIGNMENT_FILE}");
        let commands = if let Some(throttle) = estimate.throttle {
            text += &format!(
                " With `kafka-reassign-partitions`, first execute `{COPY_FILE}` with a throttle of \
                 {throttle} bytes per second. It only adds the new replicas, because removing the \
                 old ones under a throttle can stall writes. Verify it until it has finished, \
                 which lifts the throttle. Then execute and verify `{REASSIGNMENT_FILE}`."
            );
            format!(
                "kafka reassign-partitions --execute --reassignment-json-file {COPY_FILE} \
                 --throttle \"$THROTTLE\" &&\n  \
                 wait_for is_reassigned {COPY_FILE} &&\n  \
                 kafka reassign-partitions --execute {file} &&\n  \
                 wait_for is_reassigned {REASSIGNMENT_FILE}"
            )
        } else {
            text += " Execute it with `kafka-reassign-partitions`. The tool cannot set a throttle \
                     on a broker that is down (KAFKA-13392).";
            format!("kafka reassign-partitions --execute {file}")
        };
        vec![Instruction::Text(text), Instruction::Shell(commands)]
    }

    fn decommissioning(&self, name: &str) -> Vec<Instruction> {
        let (set, ordinal) = split_pod_name(name);
        match self.platform() {
            PlatformKind::Workloads => vec![Instruction::Text(format!(
                "Scale the StatefulSet {set} to {ordinal} replicas, and wait until {name} is gone."
            ))],
            _ => vec![
                Instruction::Text(format!(
                    "Stop {name}, unless its machine is down, and make sure that nothing restarts \
                     it."
                )),
                Instruction::Shell(format!("stop_node {name}")),
            ],
        }
    }

    /// Runs a command for each controller, until one fails.
    fn on_each_controller(&self, command: fn(&str) -> String) -> Instruction {
        let lines: Vec<String> =
            self.cluster.controllers.iter().map(|node| command(&node.name)).collect();
        Instruction::Shell(lines.join(" &&\n"))
    }

    /// The stages of a migration that restart no node.
    fn migration_step(&self, action: &StageAction) -> Vec<Instruction> {
        let controllers = &self.cluster.controllers;
        match action {
            StageAction::StartControllers => {
                let mut edits = Vec::new();
                for node in controllers {
                    let unconfigured = Broker::new("", node.release);
                    edits.push((node.clone(), ConfigEdit::between(&unconfigured, node, |_| true)));
                }
                let mut all = self.describe_edits(&edits);
                all.push(Instruction::text(
                    "Give each controller a persistent volume or disk for its `log.dirs`, format \
                     it with the cluster id from the znode `/cluster/id`, and start the node.",
                ));
                all.push(Instruction::shell(
                    "CLUSTER_ID=$(zk get /cluster/id | sed -nE 's/.*\"id\":\"([^\"]+)\".*/\\1/p')",
                ));
                all.push(self.on_each_controller(format_command));
                all.push(self.on_each_controller(|node| format!("start_node {node}")));
                all
            }
            StageAction::AwaitCopy => vec![Instruction::text(
                "The active controller copies the metadata once every broker is in migration mode. \
                 The next gate waits for that.",
            )],
            StageAction::AwaitDualWrite => vec![Instruction::text(
                "The controller now writes every change to both KRaft and ZooKeeper. Stay in this \
                 mode until you are confident, because it is your last chance to roll back.",
            )],
            StageAction::StopControllers => vec![
                Instruction::text(
                    "Stop the controllers, and make sure that nothing restarts them.",
                ),
                self.on_each_controller(|node| format!("stop_node {node}")),
            ],
            StageAction::RaiseEpoch => vec![
                Instruction::text(
                    "Unless the znode `/controller_epoch` is above `kraft_controller_epoch` in \
                     `/migration`, set it to that epoch plus 1. Never lower it.",
                ),
                Instruction::shell("raise_epoch"),
            ],
            StageAction::DeleteZnode(path) => vec![
                Instruction::Text(format!("Delete the znode `{path}`, within any chroot.")),
                Instruction::Shell(format!("zk delete {path}")),
            ],
            StageAction::WipeControllers => {
                let names: Vec<&str> = controllers.iter().map(|node| &*node.name).collect();
                let names = first_names(&names, 9);
                vec![Instruction::Text(format!("Empty the data directories of {names}."))]
            }
            other => unreachable!("{other:?} is not a stage of a migration"),
        }
    }
}

fn format_command(node: &str) -> String {
    format!(
        "on_node {node} \"kafka-storage$SUFFIX\" format --cluster-id=\"$CLUSTER_ID\" \
         --config \"$SERVER_PROPERTIES\""
    )
}
