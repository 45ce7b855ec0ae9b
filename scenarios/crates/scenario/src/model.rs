//! A scenario as a value.

use cluster::Cluster;
use kafka_wire::topic_names;
use machine::{Duration, SortedMap};

use crate::action::ActionKind;
use crate::admin::AdminAction;
use crate::application::Application;
use crate::chaos::ChaosSection;
use crate::client::ClientEntry;
use crate::cluster_section::{self, ClusterSection};
use crate::expect::Expectations;
use crate::file_context::{Located, Source};
use crate::step::StepEntry;

/// A cluster, its clients, a timeline and expectations.
///
/// It is loaded by [`crate::parse`], built by [`crate::build`], edited through its fields, and
/// saved by [`Self::to_toml`]. Loading a saved scenario gives an equal one. After an edit,
/// [`Self::check`] tells whether it is still valid.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Scenario {
    pub source: Source,
    /// The name of the scenario: lower-case words joined by `-`.
    pub name: Located<String>,
    /// What the scenario is about.
    pub about: String,
    /// The length of a run in simulated time.
    pub duration: Located<Duration>,
    pub cluster_section: ClusterSection,
    /// `[hosts]`: machines that host several nodes (names or patterns), which lose power together.
    /// Each node keeps its own address, as containers do.
    pub hosts: SortedMap<String, Vec<Located<String>>>,
    /// As declared: see [`Self::with_members`] for the members of groups.
    pub clients: Vec<ClientEntry>,
    /// The names of guest programs that a test adds (`rehearsal::Scenario::guest`), and of their
    /// nodes.
    pub guests: Vec<Located<String>>,
    /// Located at its name.
    pub application: Option<Located<Application>>,
    pub steps: Vec<StepEntry>,
    pub expect: Expectations,
    pub chaos: Option<ChaosSection>,
    /// The seed and the fingerprint of the run from which the file was saved.
    pub seed: Option<u64>,
    pub fingerprint: Option<String>,
}

impl Scenario {
    /// The cluster to run on: the imported one if there is one, otherwise the inline one, with the
    /// versions and settings of this scenario. `None` if the scenario names files but none were
    /// imported.
    pub fn build_cluster(&self, imported: Option<Cluster>) -> Option<Cluster> {
        let mut cluster = self.cluster_section.build_cluster(imported)?;
        for nodes in self.hosts.values() {
            cluster_section::share_zone(&mut cluster, nodes.iter().map(|node| node.as_str()));
        }
        if let Some(application) = &self.application
            && let Some(others) = &application.other_topics
        {
            cluster.topics.retain(|topic| {
                others.contains(&topic.name)
                    || topic_names::is_internal(&topic.name)
                    || application.topics().any(|own| own == topic.name)
            });
        }
        Some(cluster)
    }

    /// The same cluster and clients, without the timeline, the expectations and `[chaos]`.
    #[must_use]
    pub fn without_timeline(&self) -> Self {
        Self { steps: Vec::new(), expect: Expectations::default(), chaos: None, ..self.clone() }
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
