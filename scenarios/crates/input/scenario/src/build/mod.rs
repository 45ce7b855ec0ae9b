//! Builds scenarios in Rust, with one function for each keyword of the scenario language.
//!
//! Arguments are typed, and each method is only available on the steps that it applies to:
//!
//! ```
//! use scenario::build::*;
//!
//! let down = kill("leader(orders-0)").id("down").at(secs(15)..=secs(18));
//! let back = start("victims(down)").at(time_of("down") + secs(30)).kafka_version("4.0");
//! ```
//!
//! ```compile_fail,E0599
//! use scenario::build::*;
//!
//! let down = kill("leader(orders-0)").kafka_version("4.0");
//! ```
//!
//! Selectors and conditions are written as in a scenario file. Syntax errors, unknown names and
//! out-of-range numbers are reported when the scenario is built.

mod application;
mod arguments;
mod clients;
mod cluster;
mod expectations;
mod steps;
mod support;
mod verbs;

pub use ::cluster::migration::MetadataMode;
pub use application::{Application, Clock, Guarantee, Restart, application};
pub use arguments::{
    ClientOperation, ConditionArg, END, Nodes, START, Setting, millis, secs, time_of,
};
pub use clients::{
    Client, Consumer, Lock, Producer, Read, Repeated, Watch, Workload, Write, client, consume,
    lock, multi, produce, read, sequence, watch, write,
};
pub use cluster::{Cluster, Topic, cluster, topic};
pub use expectations::{
    Eventually, Expectation, Outage, OutageOf, Recovery, Throughout, allowed_loss,
    allowed_metadata_loss, always, eventually, finally, known_issue, max_outage, never,
    no_data_loss, no_duplicates, no_outages, outage, recovers, recovers_within, sometimes,
};
pub use kafka_client::GroupProtocol;
pub use kafka_wire::Api;
pub use steps::{Request, Step, kind, request};
pub use verbs::*;

pub use crate::application::IdLocation;
pub use crate::application_io::{CallAction, CallFault, Sample};
pub use crate::client::Acks;
pub use crate::client::GivesUp;
pub use crate::cluster_section::ServerLists;
pub use crate::expect::LossCause;
pub use crate::roll::{Gate, RollOrder};
pub use crate::time::{TimePoint, TimeSpan, Window};

use support::{Errors, located_names, setters};

use crate::{Scenario, ScenarioError};

/// Builds a scenario; see `Scenario::builder`.
#[derive(Clone, Debug)]
pub struct Builder {
    scenario: Scenario,
    errors: Errors,
}

impl Builder {
    /// An empty scenario with this name.
    pub fn new(name: &str) -> Self {
        Scenario { name: name.to_owned().into(), ..Scenario::default() }.into()
    }

    setters! {
        /// A free-text description of the scenario.
        description(text: &str) => scenario.description = text.trim().to_owned();
        /// How long the scenario runs in simulated time.
        duration(span: impl Into<TimeSpan>) => scenario.duration = span.into().0.into();
    }

    /// The cluster to run on, unless `Scenario::on` sets another one.
    #[must_use]
    pub fn cluster(mut self, cluster: Cluster) -> Self {
        self.scenario.cluster_section = cluster.finish(&mut self.errors);
        self
    }

    /// Adds a machine that hosts these nodes, given by name or pattern. They lose power together.
    #[must_use]
    pub fn host<N: Into<String>>(mut self, name: &str, nodes: impl IntoIterator<Item = N>) -> Self {
        self.scenario.hosts.insert(name.to_owned(), located_names(nodes));
        self
    }

    /// Adds a client.
    #[must_use]
    pub fn client(mut self, client: Client) -> Self {
        self.scenario.clients.extend(client.finish(&mut self.errors));
        self
    }

    /// Declares a guest program, so that steps can name it; see `Scenario::guest`.
    #[must_use]
    pub fn guest(mut self, name: &str) -> Self {
        self.scenario.guests.push(name.to_owned().into());
        self
    }

    /// Runs your own program in the scenario, and verifies its results.
    #[must_use]
    pub fn application(mut self, application: Application) -> Self {
        self.scenario.application = Some(application.0.into());
        self
    }

    /// Adds a step.
    #[must_use]
    pub fn step<K>(mut self, step: Step<K>) -> Self {
        let number = self.scenario.steps.len() + 1;
        self.scenario.steps.extend(step.finish(number, &mut self.errors));
        self
    }

    /// Adds several steps.
    #[must_use]
    pub fn steps(self, steps: impl IntoIterator<Item = Step>) -> Self {
        steps.into_iter().fold(self, Self::step)
    }

    /// Adds an expectation.
    #[must_use]
    pub fn expect(mut self, expectation: impl Into<Expectation>) -> Self {
        expectation.into().add_to(&mut self.scenario.expect, &mut self.errors);
        self
    }
}

impl From<Scenario> for Builder {
    /// Creates a builder that extends an existing scenario.
    fn from(scenario: Scenario) -> Self {
        Self { scenario, errors: Errors::new() }
    }
}

impl TryFrom<Builder> for Scenario {
    type Error = ScenarioError;

    /// Reports any errors in the builder's arguments. The scenario as a whole still has to be
    /// checked.
    fn try_from(builder: Builder) -> Result<Self, ScenarioError> {
        if builder.errors.is_empty() { Ok(builder.scenario) } else { Err(builder.errors.into()) }
    }
}
