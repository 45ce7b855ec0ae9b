//! The interface of an engine that replaces the model's servers and clients with other code. The
//! simulated world, the steps, the invariants and the report stay the same.

use std::rc::Rc;

use broker::config::KafkaConfig;
use cluster::{Cluster, Version};
use history::NodeEvent;
use kafka_client::{ClientConfig, KafkaClientView};
use machine::Machine;
use report::apache_build::ApacheBuild;
use report::rule::Rule;
use report::run::Run;
use report::verdict::Finding;
use scenario::ScenarioError;
use scenario::java::JavaProgram;
use scenario::plan::Plan;
use zookeeper::config::QuorumPeerConfig;

/// Shared by all runs of a command, on any number of threads.
pub trait ExternalEngine: Send + Sync {
    /// Obtains what a plan needs, and returns a description of the code that would run it.
    ///
    /// # Errors
    /// A prerequisite is missing, or the engine cannot run this cluster.
    fn prepare(&self, plan: &Plan, cluster: &Cluster) -> Result<ApacheBuild, ScenarioError>;

    /// Begins a run. If [`Self::prepare`] would fail, the run must end as inconclusive.
    fn begin(&self, plan: &Plan, cluster: &Cluster) -> Rc<dyn ExternalRun>;
}

/// The engine's state for one run.
pub trait ExternalRun {
    /// Creates the next process of a node.
    fn start(self: Rc<Self>, node: &str, program: Program) -> ExternalProcess;

    /// Begins an independent run on the same engine, such as an application's baseline run.
    fn begin_another(&self, plan: &Plan, cluster: &Cluster) -> Rc<dyn ExternalRun>;

    /// Why the engine could not simulate or observe a process, if that has happened so far.
    fn doubt(&self) -> Option<String>;

    /// Whether the engine cannot continue this run.
    fn has_failed(&self) -> bool;

    /// Sets the version of a server's later processes, as a step has stated it.
    fn set_version(&self, node: &str, version: Version);

    /// Returns whether the node runs JVMs. If so, the world's next step must wake that node, which
    /// then checks its threads for a deadlock.
    fn request_deadlock_check(&self, node: &str) -> bool;

    /// Whether the processes emit the events that this invariant needs.
    fn evaluates(&self, invariant: Rule) -> bool;

    /// What the engine contributes to the verdict.
    fn findings(&self) -> Vec<Finding>;

    /// Adds the engine's description, costs and warnings to a finished run.
    fn describe(&self, run: &mut Run);
}

/// Only a producer of an application's input has a view.
pub type ExternalProcess = Box<dyn Machine<Event = NodeEvent, View = Option<KafkaClientView>>>;

/// What a process runs, with the configuration that the model would use.
#[derive(Clone)]
pub enum Program {
    ZooKeeper(Rc<QuorumPeerConfig>),
    /// A broker, a controller, or both.
    Kafka(Rc<KafkaConfig>),
    /// A producer, a consumer or an admin tool.
    Client(Rc<ClientConfig>),
    /// A `java` client or one of Apache's tools, which the model cannot run.
    Java(Rc<JavaProgram>),
}
