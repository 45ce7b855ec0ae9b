//! The in-memory representation of a scenario.

use cluster::Cluster;
use machine::{Duration, SortedMap};

use crate::application::Application;
use crate::clients::client::ClientEntry;
use crate::clients::java::JavaProgram;
use crate::cluster::section::ClusterSection;
use crate::expect::Expectations;
use crate::syntax::file_context::{Located, Source};
use crate::timeline::action::ActionKind;
use crate::timeline::admin::AdminAction;
use crate::timeline::chaos::ChaosSection;
use crate::timeline::step::StepEntry;

/// A cluster, its clients, a timeline and expectations.
///
/// Load a scenario with [`crate::parse`] or construct one with [`crate::build`], edit its fields,
/// and save it with [`Self::to_toml`]. Saving and loading round-trips. After an edit, call
/// [`Self::check`] to validate the scenario again.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Scenario {
    pub source: Source,
    /// The name of the scenario: lower-case words joined by `-`.
    pub name: Located<String>,
    /// A free-text description of the scenario.
    pub description: String,
    /// The length of a run in simulated time.
    pub duration: Located<Duration>,
    pub cluster_section: ClusterSection,
    /// `[hosts]`: machines that host several nodes (names or patterns), which lose power together.
    /// Each node keeps its own address, as containers do.
    pub hosts: SortedMap<String, Vec<Located<String>>>,
    /// The clients as declared. [`Self::with_members`] expands consumer groups into their members.
    pub clients: Vec<ClientEntry>,
    /// The names of the guest programs that a test adds with `Builder::guest_server`. Each guest
    /// runs as a node with the same name.
    pub guests: Vec<Located<String>>,
    /// The `[application]` table, with the source location of its name.
    pub application: Option<Located<Application>>,
    pub steps: Vec<StepEntry>,
    pub expect: Expectations,
    pub chaos: Option<ChaosSection>,
    /// `seed` and `fingerprint` identify the run from which the file was saved.
    pub seed: Option<u64>,
    pub fingerprint: Option<String>,
    /// Set if the file was saved by version 0.3.0 or later.
    pub saved_by: Option<SavedBy>,
    /// Set if the file was saved from a run on the Apache engine.
    pub apache: Option<report::apache_build::ApacheBuild>,
}

/// The build that saved a run, and what it saved.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SavedBy {
    pub build: report::replay::Build,
    /// The [digest](crate::record::digest) of the inputs, which shows whether they have changed.
    pub digest: String,
}

/// The version of the format of scenario files. A file without `format` has version 1.
pub(crate) const FORMAT: u64 = 1;

impl Scenario {
    /// The `java` clients, with their ids.
    pub fn java_clients(&self) -> impl Iterator<Item = (&Located<String>, &JavaProgram)> {
        self.clients.iter().filter_map(|client| Some((&client.id, client.work.java()?)))
    }

    /// Whether the scenario consists of guest programs, and has no `[cluster]`.
    pub fn has_only_guests(&self) -> bool {
        !self.guests.is_empty()
            && self.clients.is_empty()
            && self.cluster_section == ClusterSection::default()
    }

    /// The same cluster and clients, without the timeline, the expectations and `[chaos]`.
    #[must_use]
    pub fn without_timeline(&self) -> Self {
        Self { steps: Vec::new(), expect: Expectations::default(), chaos: None, ..self.clone() }
    }

    /// Removes the expectations that refer to a step, client, topic or time that the scenario does
    /// not have. The scenario must be valid apart from its expectations.
    pub fn remove_invalid_expectations(&mut self, cluster: &Cluster) {
        let mut expect = std::mem::take(&mut self.expect);
        expect.outages.retain(|one| self.accepts(cluster, |all| all.outages.push(one.clone())));
        expect
            .allowed_losses
            .retain(|one| self.accepts(cluster, |all| all.allowed_losses.push(one.clone())));
        expect
            .eventually
            .retain(|one| self.accepts(cluster, |all| all.eventually.push(one.clone())));
        expect.always.retain(|one| self.accepts(cluster, |all| all.always.push(one.clone())));
        expect.never.retain(|one| self.accepts(cluster, |all| all.never.push(one.clone())));
        expect.finally.retain(|one| self.accepts(cluster, |all| all.finally.push(one.clone())));
        expect
            .recovery
            .take_if(|one| !self.accepts(cluster, |all| all.recovery = Some(one.clone())));
        self.expect = expect;
    }

    /// Whether the scenario is valid if it has only the expectation that `add` adds.
    fn accepts(&mut self, cluster: &Cluster, add: impl FnOnce(&mut Expectations)) -> bool {
        self.expect = Expectations::default();
        add(&mut self.expect);
        self.check(cluster).is_empty()
    }

    /// Finds a step by name.
    pub fn step(&self, name: &str) -> Option<&StepEntry> {
        self.steps.iter().find(|step| *step.id == name)
    }

    /// All steps that use an admin tool.
    pub(crate) fn admin_steps(&self) -> impl Iterator<Item = (&StepEntry, &AdminAction)> {
        self.steps.iter().filter_map(|step| match &step.action.kind {
            ActionKind::Admin(admin) => Some((step, &**admin)),
            _ => None,
        })
    }
}
