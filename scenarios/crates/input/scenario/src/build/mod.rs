//! Builds scenarios in Rust, with one function for each keyword of the scenario language.
//!
//! Arguments are typed, and each method is only available on the steps that it applies to:
//!
//! ```
//! use scenario::build::*;
//!
//! let down = kill(leader("orders", 0)).id("down").at(secs(15)..=secs(18));
//! let back = start(victims(&down)).at(time_of(&down) + secs(30)).kafka_version("4.0");
//! ```
//!
//! ```compile_fail,E0599
//! use scenario::build::*;
//!
//! let down = kill("leader(orders-0)").kafka_version("4.0");
//! ```
//!
//! Common selectors and conditions have functions, such as [`leader`] and [`acked`]. All of them
//! can also be written as in a scenario file. Syntax errors, unknown names and out-of-range numbers
//! are reported when the scenario is built.

mod application;
mod arguments;
mod clients;
mod cluster;
mod expectations;
mod expressions;
mod random_faults;
mod steps;
mod support;
mod verbs;

pub use ::cluster::migration::MetadataMode;
pub use application::{Application, Clock, Guarantee, Restart, application};
pub use arguments::{ClientOperation, ConditionArg, END, Nodes, START, Setting, millis, secs};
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
pub use expressions::*;
pub use kafka_client::GroupProtocol;
pub use kafka_wire::Api;
pub use random_faults::{RandomFaults, random_faults};
pub use steps::{Request, Step, kind, request};
pub use verbs::*;

pub use crate::application::IdLocation;
pub use crate::application::contract::{Aggregate, Contract, OutputContract};
pub use crate::application::io::{CallAction, CallFault, Sample};
pub use crate::clients::client::Acks;
pub use crate::clients::client::GivesUp;
pub use crate::cluster::section::ServerLists;
pub use crate::expect::LossCause;
pub use crate::syntax::time::{TimePoint, TimeSpan, Window};
pub use crate::timeline::chaos::ChaosFault;
pub use crate::timeline::roll::{Gate, RollOrder};

use std::panic::Location;

use support::{Errors, located_names, setters};

use crate::syntax::file_context::{NOWHERE, Span};
use crate::{Scenario, ScenarioError};

/// Builds a scenario; see `Scenario::builder`.
#[derive(Clone, Debug)]
#[must_use]
pub struct Builder {
    scenario: Scenario,
    errors: Errors,
    reports_call_sites: bool,
}

impl Builder {
    /// An empty scenario with this name.
    pub fn new(name: &str) -> Self {
        Scenario { name: name.to_owned().into(), ..Scenario::default() }.into()
    }

    /// Makes errors show the file and line of the call that added the invalid cluster, client, step
    /// or expectation. `Scenario::builder` enables this. Generated scenarios do not, because their
    /// users did not write the calls.
    pub fn with_call_sites(self) -> Self {
        Self { reports_call_sites: true, ..self }
    }

    /// Calls `add` with the caller's location as a span, and locates its errors at the caller.
    #[track_caller]
    fn add_part(mut self, add: impl FnOnce(&mut Scenario, &Span, &mut Errors)) -> Self {
        let call_site = if self.reports_call_sites { Some(Location::caller()) } else { None };
        let span = call_site.map_or(NOWHERE, |site| self.scenario.source.add_call_site(site));
        let first = self.errors.len();
        add(&mut self.scenario, &span, &mut self.errors);
        for error in &mut self.errors[first..] {
            error.call_site = call_site;
        }
        self
    }

    setters! {
        /// A free-text description of the scenario.
        description(text: &str) => scenario.description = text.trim().to_owned();
        /// How long the scenario runs in simulated time.
        duration(span: impl Into<TimeSpan>) => scenario.duration = span.into().0.into();
    }

    /// The cluster to run on, unless `Scenario::on` sets another one.
    #[track_caller]
    pub fn cluster(self, cluster: Cluster) -> Self {
        self.add_part(|scenario, span, errors| {
            scenario.cluster_section = cluster.finish(errors);
            for topic in &mut scenario.cluster_section.topics {
                topic.span = span.clone();
            }
        })
    }

    /// Adds a machine that hosts these nodes, given by name or pattern. They lose power together.
    pub fn host<N: Into<String>>(mut self, name: &str, nodes: impl IntoIterator<Item = N>) -> Self {
        self.scenario.hosts.insert(name.to_owned(), located_names(nodes));
        self
    }

    /// Adds a client.
    #[track_caller]
    pub fn client(self, client: Client) -> Self {
        self.add_part(|scenario, span, errors| {
            let Some(mut client) = client.finish(errors) else { return };
            client.id.span = span.clone();
            scenario.clients.push(client);
        })
    }

    /// Declares a guest program, so that steps can name it.
    pub fn guest(mut self, name: &str) -> Self {
        self.scenario.guests.push(name.to_owned().into());
        self
    }

    /// Runs your own program in the scenario, and verifies its results.
    pub fn application(mut self, application: Application) -> Self {
        self.scenario.application = Some(application.0.into());
        self
    }

    /// Adds a step. Pass a reference to use the step again, as in `time_of(&step)`.
    #[track_caller]
    pub fn step<K>(self, step: impl Into<Step<K>>) -> Self {
        let step: Step<K> = step.into();
        self.add_part(|scenario, span, errors| {
            let Some(mut step) = step.finish(scenario.steps.len() + 1, errors) else { return };
            step.span = span.clone();
            step.id.span = span.clone();
            step.when.set_span(span.clone());
            scenario.steps.push(step);
        })
    }

    /// Adds several steps.
    #[track_caller]
    pub fn steps(mut self, steps: impl IntoIterator<Item = Step>) -> Self {
        // `fold` would lose the caller's location.
        for step in steps {
            self = self.step(step);
        }
        self
    }

    /// Adds an expectation.
    #[track_caller]
    pub fn expect(self, expectation: impl Into<Expectation>) -> Self {
        self.add_part(|scenario, span, errors| {
            expectation.into().add_to(&mut scenario.expect, span, errors);
        })
    }
}

impl From<Scenario> for Builder {
    /// Creates a builder that extends an existing scenario.
    fn from(scenario: Scenario) -> Self {
        Self { scenario, errors: Errors::new(), reports_call_sites: false }
    }
}

impl TryFrom<Builder> for Scenario {
    type Error = ScenarioError;

    /// Reports any errors in the builder's arguments. The scenario as a whole still has to be
    /// checked.
    fn try_from(mut builder: Builder) -> Result<Self, ScenarioError> {
        builder.scenario.mask_settings();
        if builder.errors.is_empty() { Ok(builder.scenario) } else { Err(builder.errors.into()) }
    }
}
