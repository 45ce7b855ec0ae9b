//! Connects one run on the Apache engine to the runner.

use std::cell::RefCell;
use std::io::BufWriter;
use std::rc::Rc;
use std::sync::Arc;

use cluster::{Cluster, Version};
use kafka_client::{Client, ClientKind};
use machine::Instant;
use report::apache_build::{ApacheBuild, Instrumentation};
use report::rule::Rule;
use report::run::{InconclusiveKind, Run};
use report::time::duration;
use report::verdict::Finding;
use runner::external::{ExternalProcess, ExternalRun, Program};
use scenario::plan::Plan;

use super::admin_tool::AdminTool;
use super::input_producer::InputProducer;
use super::installation::Installation;
use super::java_process::JavaProcess;
use super::run_state::Doubt;
use super::run_state::RunState;
use super::stalls::UNSOUND_INVARIANTS;
use super::{settings, support, zoo_cfg};
use crate::error::LaunchError;

pub struct ApacheRun {
    state: Rc<RefCell<RunState>>,
    build: Option<ApacheBuild>,
}

impl ApacheRun {
    pub fn new(installation: Arc<Installation>, plan: &Plan, cluster: &Cluster) -> Self {
        let mut state = RunState::new(installation, plan, cluster);
        let prepared = prepare(&mut state, plan);
        if let Err(error) = &prepared {
            state.fail(Instant::ZERO, error.message.clone());
        }
        Self { state: Rc::new(RefCell::new(state)), build: prepared.ok() }
    }
}

fn prepare(state: &mut RunState, plan: &Plan) -> Result<ApacheBuild, LaunchError> {
    support::check(plan, &state.cluster)?;
    state.releases.check(plan, &state.cluster)?;
    settings::check(plan, &state.cluster)?;
    state.warnings.extend(omissions(plan, &state.cluster));
    let undefined = settings::undefined_names(plan, &state.releases, &state.installation)?;
    if !undefined.is_empty() {
        let names = undefined.join("`, `");
        let warning = format!("only a plug-in can read `{names}`, which Kafka does not define");
        state.warnings.insert(warning);
    }
    if let Some(directory) = &state.installation.options.trace_directory {
        let prefix = format!("seed-{}-", plan.seed);
        let file = tempfile::Builder::new()
            .prefix(&prefix)
            .disable_cleanup(true)
            .tempfile_in(directory)?;
        state.trace = Some(Rc::new(RefCell::new(BufWriter::new(file))));
    }
    state.installation.describe(&state.releases, plan)
}

impl ExternalRun for ApacheRun {
    fn start(self: Rc<Self>, node: &str, program: Program) -> ExternalProcess {
        match program {
            Program::Client(config) if matches!(config.kind, ClientKind::Admin(_)) => {
                Box::new(AdminTool(Client::new(Rc::unwrap_or_clone(config))))
            }
            Program::Client(config)
                if let ClientKind::Producer(producer) = &config.kind
                    && producer.samples.is_some() =>
            {
                Box::new(InputProducer::new(Rc::unwrap_or_clone(config)))
            }
            _ => Box::new(JavaProcess::new(self.state.clone(), node, program)),
        }
    }

    fn begin_another(&self, plan: &Plan, cluster: &Cluster) -> Rc<dyn ExternalRun> {
        Rc::new(Self::new(self.state.borrow().installation.clone(), plan, cluster))
    }

    fn doubt(&self) -> Option<String> {
        self.state.borrow().doubt.as_ref().map(|doubt| doubt.reason.clone())
    }

    fn has_failed(&self) -> bool {
        self.state.borrow().has_failed
    }

    fn set_version(&self, node: &str, version: Version) {
        self.state.borrow_mut().upgrades.insert(node.to_owned(), version);
    }

    fn request_deadlock_check(&self, node: &str) -> bool {
        let state = &mut *self.state.borrow_mut();
        state.is_deadlock_check_due = state.has_started_jvm(node) && !state.has_failed;
        state.is_deadlock_check_due
    }

    fn evaluates(&self, invariant: Rule) -> bool {
        if self.state.borrow().releases.predates(invariant) {
            return false;
        }
        if self.state.borrow().releases.are_instrumented && UNSOUND_INVARIANTS.contains(&invariant)
        {
            return false;
        }
        let observers = &self.state.borrow().observers;
        observers.iter().any(|observer| observer.invariants().contains(&invariant))
            && !self.state.borrow().waived.contains_key(&invariant)
    }

    fn findings(&self) -> Vec<Finding> {
        let state = self.state.borrow();
        let mut findings = Vec::new();
        if let Some(Doubt { since, reason }) = &state.doubt {
            findings.push(Finding::UnreliableHistory {
                since: duration(since.as_micros()),
                reason: format!("at {since}, {reason}"),
            });
        }
        if let Some(reason) = state.missing_class.clone() {
            findings.push(Finding::Inconclusive(InconclusiveKind::MissingClass.with(reason)));
        }
        findings
    }

    fn describe(&self, run: &mut Run) {
        let state = self.state.borrow();
        let releases = Vec::from_iter(state.started_releases.iter().cloned());
        run.apache = self.build.clone().map(|build| ApacheBuild { releases, ..build });
        if state.releases.are_instrumented {
            let unsound_invariants = UNSOUND_INVARIANTS.to_vec();
            run.instrumentation =
                Some(Instrumentation { stalls: state.thread_stalls, unsound_invariants });
        }
        // The caller adds the time of this thread to `cpu_seconds`.
        let warm_up = &state.warm_up_cost;
        run.statistics.cpu_seconds = (state.cpu_time + warm_up.jvm).as_secs_f64();
        run.statistics.warm_up_cpu_seconds = (warm_up.jvm + warm_up.supervisor).as_secs_f64();
        run.remarks.extend(state.remarks.iter().chain(state.first_exits.values()).cloned());
        if let Some(build) = &self.build {
            run.not_simulated.retain(|limit| !build.simulates(limit));
        }
        run.warnings.extend(state.warnings.iter().cloned());
        for (invariant, reason) in &state.waived {
            run.warnings.push(format!("`{invariant}` was not evaluated, because {reason}"));
        }
        if state.has_failed {
            // The run ended when the engine stopped the first process, which may have been a voter.
            let end = run.end();
            run.impact.quorum_outages.retain(|outage| outage.period.from < end);
        }
    }
}

/// Describes what the cluster's definition has, but this run lacks.
fn omissions(plan: &Plan, cluster: &Cluster) -> Vec<String> {
    let mut found = Vec::new();
    if cluster.kafka_nodes().any(|node| settings::secure_listener(node).is_some()) {
        found.push("all listeners ran without TLS and SASL".to_owned());
    }
    let mut withheld = Vec::from_iter(zoo_cfg::initial_keys(cluster).into_iter().cloned());
    withheld.retain(|key| zoo_cfg::is_withheld(key) && !key.starts_with("admin."));
    if !withheld.is_empty() {
        found.push(format!("ZooKeeper ran without {}", withheld.join(", ")));
    }
    for (defined, planned) in cluster.topics.iter().zip(&plan.topics) {
        const TIERING: &str = "remote.storage.enable";
        let is_tiered = defined.config.get(TIERING).is_some_and(|value| value == "true");
        if is_tiered && !planned.config.contains_key(TIERING) {
            found.push("imported topics ran without tiered storage, which needs `jars`".to_owned());
        }
    }
    found
}
