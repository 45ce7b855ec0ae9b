//! What the input does not say about a cluster, and which questions that leaves open.
//!
//! A simulation needs a value for everything, so a [`Cluster`](crate::Cluster) has a placeholder
//! for each unknown, usually Kafka's default. No result may pass on a placeholder: an analysis
//! states what it depends on, and [`Cluster::unknowns_for`](crate::Cluster::unknowns_for) lists the
//! unknowns that could change its answer.

use std::fmt;

use report::origin::Location;

/// Something that a description of a cluster can lack.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fact {
    /// Which brokers exist, their roles, or whether they form one cluster.
    Nodes,
    /// The number of dedicated controllers or ZooKeeper servers, or whether they are up.
    Quorum,
    /// The zones of the nodes.
    Zones,
    /// Which nodes share a machine.
    Machines,
    /// The Kafka release.
    Version,
    /// How the nodes are deployed, and whether they keep their data when they restart.
    Platform,
    /// One key of `server.properties` or `zoo.cfg`, on at least one node.
    Setting(String),
    /// Any setting of at least one broker, even a setting that the input has a value for.
    Settings,
    /// Any setting of a dedicated controller or a ZooKeeper server.
    QuorumSettings,
    /// Which topics exist.
    Topics,
    /// The effect of a command or a resource that may create or change any topic.
    TopicChanges,
    /// The replicas or the settings of the named topic.
    Topic(String),
    /// Whether topics set this topic config themselves, or inherit the value that they show.
    Inheritance(String),
    /// The sizes of the partitions or of the disks.
    Sizes,
    /// The settings of the user's producers or consumers.
    Clients,
    /// The effect of a setting in a client's file that a scenario's own clients do not use.
    UnusedClientSetting,
    /// The effect of a setting that the model lacks. A run on Apache's code establishes it.
    Unmodelled(String),
}

/// A fact that the input does not establish.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unknown {
    pub fact: Fact,
    pub location: Location,
    /// What is unknown and why, such as ``` `min.insync.replicas` depends on `var.min_isr` ```.
    pub message: String,
    /// The one option, file or command that supplies the fact, in the imperative.
    pub help: String,
}

impl fmt::Display for Unknown {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}; {}", self.message, self.help)
    }
}

/// The value of a setting, by its source.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Value<'c> {
    /// Reported by the running cluster.
    Observed(&'c str),
    /// Set by a file, an image or an option.
    Declared(&'c str),
    /// A topic config that comes from a broker setting.
    Inherited(&'c str),
    /// The release's default. `None` if the setting has no default.
    Default(Option<&'c str>),
    Unknown(&'c Unknown),
}

impl<'c> Value<'c> {
    /// The value, wherever it comes from. `None` if it is known not to be set.
    ///
    /// # Errors
    /// The value is unknown.
    pub fn known(self) -> Result<Option<&'c str>, &'c Unknown> {
        match self {
            Self::Observed(text) | Self::Declared(text) | Self::Inherited(text) => Ok(Some(text)),
            Self::Default(text) => Ok(text),
            Self::Unknown(unknown) => Err(unknown),
        }
    }
}
