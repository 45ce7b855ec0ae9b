//! Builds scenarios in Rust, with one function for each keyword of the scenario language.
//!
//! A builder is converted to the text of a scenario file and then parsed. The language therefore
//! has a single definition, and errors are reported as for a file.

mod application;
mod expectations;
mod parts;
mod steps;
mod value;

pub use application::{Application, Request, application, request};
pub use expectations::{
    ExpectEntry, allowed_loss, always, eventually, finally, known, never, outage, sometimes,
};
pub use parts::{Client, Cluster, Topic, WorkloadEntry};
pub use parts::{
    client, cluster, consume, lock, multi, produce, read, sequence, topic, watch, write,
};
pub use steps::*;
pub use value::toml_string;
pub use value::{Table, Value};

use toml::de::DeTable;

/// Builds a scenario; see `Scenario::builder`.
#[derive(Clone, Debug, Default)]
pub struct Builder {
    pub top_level: Table,
    pub cluster: Table,
    hosts: Table,
    pub clients: Vec<Table>,
    pub application: Table,
    pub steps: Vec<Value>,
    pub expect: Table,
    chaos: Table,
}

impl Builder {
    /// An empty scenario with this name.
    pub fn new(name: &str) -> Self {
        Self::default().with("name", name)
    }

    /// A scenario file, to be changed. Comments are lost. `source` must be valid TOML.
    pub fn from_toml(source: &str) -> Self {
        Self::from_changed_toml(source, [])
    }

    /// As [`Self::from_toml`], with the keys of each of `changes` in the place of the file's own.
    pub fn from_changed_toml<'c>(
        source: &str,
        changes: impl IntoIterator<Item = &'c toml::Table>,
    ) -> Self {
        let Ok(document) = DeTable::parse(source) else { return Self::default() };
        let mut top_level = Table::from_toml(document.get_ref(), source);
        changes.into_iter().for_each(|change| top_level.merge(change));
        let mut table = |key: &str| match top_level.remove(key) {
            Some(Value::Table(table)) => table,
            _ => Table::default(),
        };
        let cluster = table("cluster");
        let hosts = table("hosts");
        let application = table("application");
        let expect = table("expect");
        let chaos = table("chaos");
        let steps = table("timeline").remove("steps").map(Value::into_list);
        let clients = top_level.remove("clients").map(Value::into_list).unwrap_or_default();
        let clients = clients.into_iter().filter_map(|client| match client {
            Value::Table(table) => Some(table),
            _ => None,
        });
        let clients = clients.collect();
        Self {
            steps: steps.unwrap_or_default(),
            top_level,
            cluster,
            hosts,
            clients,
            application,
            expect,
            chaos,
        }
    }

    /// The same scenario without its timeline, its expectations and its random faults.
    pub fn without_story(self) -> Self {
        let Self { top_level, cluster, hosts, clients, application, .. } = self;
        Self { top_level, cluster, hosts, clients, application, ..Self::default() }
    }

    /// Forgets of which run this is a record.
    pub fn remove_record(&mut self) {
        self.top_level.remove("seed");
        self.top_level.remove("fingerprint");
    }

    /// The record of the run with this seed and fingerprint.
    pub fn with_record(self, seed: u64, fingerprint: &str) -> Self {
        self.with("seed", Value::Scalar(seed.to_string())).with("fingerprint", fingerprint)
    }

    /// What the scenario is about (`about`).
    #[must_use]
    pub fn about(self, story: &str) -> Self {
        self.with("about", story)
    }

    /// How long the scenario runs in simulated time: `60s`.
    #[must_use]
    pub fn duration(self, duration: impl Into<Value>) -> Self {
        self.with("duration", duration)
    }

    /// The cluster to run on, unless `Scenario::on` sets another one.
    #[must_use]
    pub fn cluster(mut self, cluster: Cluster) -> Self {
        self.cluster = cluster.table;
        self
    }

    /// A machine that hosts these nodes. They lose power together.
    #[must_use]
    pub fn host(mut self, name: &str, nodes: impl Into<Value>) -> Self {
        self.hosts.set(name, nodes);
        self
    }

    /// Adds a client.
    #[must_use]
    pub fn client(mut self, client: Client) -> Self {
        self.clients.push(client.table);
        self
    }

    /// Runs a program of your own in the scenario, and judges its results.
    #[must_use]
    pub fn application(mut self, application: Application) -> Self {
        self.application = application.table;
        self
    }

    /// Adds a step.
    #[must_use]
    pub fn step(mut self, step: Step) -> Self {
        self.steps.push(step.into());
        self
    }

    /// Adds an expectation.
    #[must_use]
    pub fn expect(mut self, expectation: ExpectEntry) -> Self {
        self.expect.push(expectation.key, expectation.value());
        self
    }

    /// Sets a top-level key by its name in the scenario language.
    #[must_use]
    pub fn with(mut self, key: &str, value: impl Into<Value>) -> Self {
        self.top_level.set(key, value);
        self
    }

    /// The equivalent scenario file.
    pub fn to_toml(&self) -> String {
        let mut text = self.top_level.lines();
        let mut steps = Table::default();
        if !self.steps.is_empty() {
            steps.set("steps", self.steps.clone());
        }
        let clients = self.clients.iter().map(|client| ("[[clients]]", client));
        let sections = [("[cluster]", &self.cluster), ("[hosts]", &self.hosts)].into_iter();
        let rest = [
            ("[application]", &self.application),
            ("[timeline]", &steps),
            ("[expect]", &self.expect),
            ("[chaos]", &self.chaos),
        ];
        for (head, table) in sections.chain(clients).chain(rest) {
            if !table.0.is_empty() || head == "[cluster]" {
                text.push_str(&format!("\n{head}\n{}", table.lines()));
            }
        }
        crate::format_source(&text, "").unwrap_or(text)
    }
}
