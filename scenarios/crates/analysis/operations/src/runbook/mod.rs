//! Writes the runbook: the stages that were simulated, for every node of the real cluster and in
//! the terms of its platform. It uses only real versions, settings and addresses.
//!
//! Each step is complete in prose. It also has commands only for machines with `ssh` and systemd,
//! because `tests/runbooks/run` executes those. Other platforms get the prose as a checklist.

mod edits;
mod gates;
mod scale_out;
mod setup;
mod steps;
mod strimzi;

use cluster::{Broker, Cluster, Fact, PlatformKind, Version};
use explore::runbook::{Safeguard, Stage};
use serde::Serialize;
use what_if::MoveEstimate;
use what_if::matrix::{Fix, Move, copy_json, reassignment_json};

use crate::durability::PreservedSetting;
use crate::request::{self, PlanRequest};
use crate::tool::Tool;

pub(crate) use gates::rule_of;

pub const SETUP_FILE: &str = "setup.sh";
pub const REASSIGNMENT_FILE: &str = "reassignment.json";
pub const COPY_FILE: &str = "copy.json";

#[derive(Clone, Debug, Serialize)]
pub struct Runbook {
    /// The tool that the runbook uses, which may be safer than the one that the verdict is about.
    pub tool: Tool,
    /// The content of [`SETUP_FILE`]. `None` if the runbook is a checklist without commands.
    pub setup_script: Option<String>,
    /// The content of [`REASSIGNMENT_FILE`], if the operation moves replicas.
    pub reassignment: Option<String>,
    /// The content of [`COPY_FILE`], if the move is throttled: a reassignment that adds the new
    /// replicas and keeps the old ones.
    pub copy: Option<String>,
    pub preparation: Vec<Instruction>,
    /// The steps, ending with the final check.
    pub steps: Vec<RunbookStep>,
    /// How to undo all steps before the first irreversible one. Empty if there is no rollback.
    pub rollback_steps: Vec<RunbookStep>,
}

impl Runbook {
    /// Adds a first step that cannot succeed, because the gates of the others would pass.
    pub(crate) fn stop_until_fixed(&mut self, fixes: &[Fix]) {
        let mut instructions = vec![Instruction::text(
            "The next steps would cause the problems above, and their gates would not prevent it. \
             Fix those problems, describe the cluster again, and run `rehearsal plan` again. Skip \
             this step only if you intend them.",
        )];
        for fix in fixes {
            instructions.push(Instruction::text(format!("Fix: {}.", fix.change)));
        }
        if self.setup_script.is_some() {
            instructions.push(Instruction::shell("echo 'this plan has failed' >&2; false"));
        }
        let title = "Stop until the plan passes".to_owned();
        self.steps.insert(0, RunbookStep { title, is_irreversible: false, instructions });
    }
}

#[derive(Clone, Debug, Serialize)]
pub struct RunbookStep {
    pub title: String,
    pub is_irreversible: bool,
    pub instructions: Vec<Instruction>,
}

#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Instruction {
    Text(String),
    /// The condition of a gate.
    Gate(&'static str),
    /// Commands for a shell that has loaded the setup script.
    Shell(String),
    /// A change to a configuration file.
    Diff(String),
}

impl Instruction {
    fn text(text: impl Into<String>) -> Self {
        Self::Text(text.into())
    }

    fn shell(commands: impl Into<String>) -> Self {
        Self::Shell(commands.into())
    }
}

#[derive(Clone)]
pub(crate) struct Writer<'a> {
    request: &'a PlanRequest,
    /// The whole cluster before the operation.
    cluster: &'a Cluster,
    tool: Tool,
    /// Whether the runbook has commands.
    is_scripted: bool,
    moves: &'a [Move],
    /// The prediction for the replicas that the operation copies.
    estimate: Option<MoveEstimate>,
    /// The configuration of each node after the steps that have been written so far.
    nodes: Vec<Broker>,
}

impl<'a> Writer<'a> {
    pub fn new(
        request: &'a PlanRequest,
        cluster: &'a Cluster,
        tool: Tool,
        is_scripted: bool,
        moves: &'a [Move],
        estimate: Option<MoveEstimate>,
    ) -> Self {
        Self {
            request,
            cluster,
            tool,
            is_scripted,
            moves,
            estimate,
            nodes: cluster.kafka_nodes().cloned().collect(),
        }
    }

    /// `rollback` undoes the first `reversible` of the `stages`.
    pub fn write(
        mut self,
        preserved: &[PreservedSetting],
        stages: &[Stage],
        reversible: usize,
        rollback: &[Stage],
    ) -> Runbook {
        let (first, last) = stages.split_at(reversible);
        let mut steps = Vec::from_iter(preserved.iter().map(|setting| self.preservation(setting)));
        steps.extend(self.steps(first));
        // Writing a step changes `nodes`. The rollback and the remaining steps both continue from
        // the configuration at this point.
        let mut rollback_steps = self.clone().steps(rollback);
        let mut irreversible = self.steps(last);
        if let Some(step) = irreversible.first_mut() {
            self.require_confirmation(step);
        }
        steps.extend(irreversible);

        steps.push(Self::final_check());
        if !rollback_steps.is_empty() {
            rollback_steps.insert(0, self.revival());
            rollback_steps.push(Self::final_check());
        }
        if !self.is_scripted {
            for step in steps.iter_mut().chain(&mut rollback_steps) {
                step.instructions.retain(|line| !matches!(line, Instruction::Shell(_)));
            }
        }

        Runbook {
            tool: self.tool,
            setup_script: self.is_scripted.then(|| self.setup_script()),
            reassignment: if self.moves.is_empty() {
                None
            } else {
                Some(reassignment_json(self.moves))
            },
            copy: self.throttled_copy(),
            preparation: self.preparation(),
            steps,
            rollback_steps,
        }
    }

    /// Nothing is removed until the throttle has been lifted.
    fn throttled_copy(&self) -> Option<String> {
        self.estimate.as_ref()?.throttle?;
        Some(copy_json(self.moves, self.cluster))
    }

    fn platform(&self) -> &'a PlatformKind {
        &self.cluster.platform.kind
    }

    fn running_version(&self) -> Option<Version> {
        request::running_version(self.cluster)
    }

    fn node(&self, name: &str) -> &'a Broker {
        self.cluster
            .kafka_nodes()
            .find(|node| node.name == name)
            .expect("stages name nodes of the cluster")
    }

    fn id_of(&self, name: &str) -> i32 {
        self.node(name).id().unwrap_or(-1)
    }

    fn steps(&mut self, stages: &[Stage]) -> Vec<RunbookStep> {
        let mut steps = Vec::new();
        for stage in stages.iter().filter(|stage| !stage.title.is_empty()) {
            let instructions = match self.strimzi_instructions(stage) {
                Some(instructions) => instructions,
                None => {
                    let gates: Vec<Instruction> =
                        stage.safeguards.iter().flat_map(|gate| self.gate(*gate)).collect();
                    [gates, self.instructions(stage)].concat()
                }
            };
            steps.push(RunbookStep {
                title: stage.title.clone(),
                is_irreversible: false,
                instructions,
            });
        }
        steps
    }

    fn require_confirmation(&self, step: &mut RunbookStep) {
        let confirmation = if self.is_scripted {
            "The last command asks you to type a confirmation."
        } else {
            "Continue only when the cluster's owner has confirmed this step in writing."
        };
        let advice = format!(
            "First observe the cluster and its clients through a period of peak load, until you \
             are sure that you will not need to roll back. {confirmation}"
        );
        step.is_irreversible = true;
        step.instructions.insert(0, Instruction::Text(advice));
        if let Some(Instruction::Shell(commands)) =
            step.instructions.iter_mut().rfind(|line| matches!(line, Instruction::Shell(_)))
        {
            commands.insert_str(0, "confirm_irreversible &&\n  ");
        }
    }

    /// The first step of every rollback, which [`Stage::revival`] simulates. It has no gate,
    /// because no gate opens while a node is down.
    fn revival(&self) -> RunbookStep {
        let text = match self.platform() {
            PlatformKind::Strimzi { .. } => {
                "If a pod does not start, do not wait for it, and make the next step's change at \
                 once. Delete that pod if the operator does not replace it."
            }
            PlatformKind::Msk => {
                "Only Amazon can start a broker. If one stays down, skip the next gate, and \
                 contact AWS Support if MSK rejects the change."
            }
            _ => {
                "If a node did not come back after a change, stop it and undo that change on it: \
                 restore its previous settings and software. Then start every node that is down, \
                 without waiting for a gate."
            }
        };
        RunbookStep {
            title: "Restore and start any node that is down".to_owned(),
            is_irreversible: false,
            instructions: vec![
                Instruction::text(text),
                Instruction::shell("start_stopped_nodes"),
                Instruction::text("Below, skip any step that undoes one you have not begun."),
            ],
        }
    }

    fn final_check() -> RunbookStep {
        let text =
            "Every partition has a leader and all of its replicas in sync, and no voter lags.";
        let instructions = vec![Instruction::text(text), Instruction::shell("wait_for is_healthy")];
        RunbookStep { title: "Final check".to_owned(), is_irreversible: false, instructions }
    }

    fn shell_preparation(&self) -> Vec<Instruction> {
        let mut text = format!(
            "Run the commands in bash, in this directory, with the admin tools of Kafka 3.9 or \
             later on the PATH. Check the values and the functions `stop_node` and `start_node` in \
             `{SETUP_FILE}`."
        );
        let unknown = self.unknown_variables();
        if !unknown.is_empty() {
            text += &format!(" First set what the input does not reveal: {}.", unknown.join(", "));
        }
        text += " Stop if a command fails. A gate fails after `GATE_TIMEOUT` seconds.";
        let comparison = "Before the first step, check that the running cluster has the brokers, \
                          the replicas and the minimum ISRs that this plan has analysed.";
        vec![
            Instruction::Text(text),
            Instruction::Shell(format!(". ./{SETUP_FILE}")),
            Instruction::text(comparison),
            Instruction::shell("matches_plan"),
        ]
    }

    fn preparation(&self) -> Vec<Instruction> {
        let mut all = if self.is_scripted {
            self.shell_preparation()
        } else {
            vec![Instruction::text(
                "This is a checklist without commands, because our tests do not run on your \
                 platform. Try it on a test cluster first. Set a time limit for each gate and each \
                 wait. When it expires, stop no further node, and read the log of the node that \
                 you changed last.",
            )]
        };
        if self.cluster.is_kraft()
            && self.cluster.unknown(&Fact::QuorumSettings).is_some()
            && matches!(self.request, PlanRequest::Set(_))
        {
            all.push(Instruction::text(
                "Save a copy of each controller's configuration, and restore that copy in a \
                 rollback. The input lacks their settings, so the diffs show the brokers' values.",
            ));
        }
        all.extend(self.platform_preparation().map(Instruction::text));
        all.extend(self.operator_prerequisite().map(Instruction::Text));

        if matches!(self.request, PlanRequest::Migrate { .. }) {
            all.push(Instruction::text(
                "Back up the data directory of a ZooKeeper server, and enable JMX on the \
                 controllers. The controllers need persistent volumes or disks: without them, the \
                 cluster's metadata is lost when they are recreated.",
            ));
            all.extend(self.explain_placeholders());
        }
        all
    }

    fn platform_preparation(&self) -> Option<&'static str> {
        let changes_pods = self.request.is_rolling() && *self.request != PlanRequest::Restart;
        Some(match self.platform() {
            PlatformKind::Workloads if changes_pods => {
                "Set `spec.updateStrategy: { type: OnDelete, rollingUpdate: null }` on each \
                 StatefulSet. Otherwise Kubernetes replaces the pods itself, without waiting for \
                 replication."
            }
            PlatformKind::Machines if self.cluster.platform.is_managed_by_ansible => {
                return self.ansible_preparation();
            }
            _ => return None,
        })
    }

    fn ansible_preparation(&self) -> Option<&'static str> {
        match self.request {
            PlanRequest::Restart | PlanRequest::Replace(_) => None,
            PlanRequest::Add(_) | PlanRequest::Remove(_) => Some(
                "Ansible roles often derive a broker's id from its position in the inventory, as \
                 cp-ansible does unless `broker_id` is set. First pin every broker's id to its \
                 current value. Add or remove the hosts in the inventory before the next playbook \
                 run.",
            ),
            _ if self.tool == Tool::CpAnsibleRolling => None,
            _ => Some(
                "Ansible manages the nodes' files, so make each change in its variables or \
                 templates too. Until then, do not run the playbook: it would revert the change \
                 and may restart the nodes.",
            ),
        }
    }

    fn gate(&self, safeguard: Safeguard) -> Vec<Instruction> {
        let mut all = vec![Instruction::Gate(rule_of(safeguard, self.request))];
        if let Some(command) = self.gate_command(safeguard) {
            all.push(Instruction::Shell(command));
        }
        all
    }
}
