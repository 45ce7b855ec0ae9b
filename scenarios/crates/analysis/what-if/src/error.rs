//! The error type of a what-if analysis.

use cluster::did_you_mean;
use machine::Duration;
use scenario::ScenarioError;
use thiserror::Error;

use crate::matrix::Unit;

/// Why a question cannot be answered for a cluster.
#[derive(Debug, Error)]
pub enum WhatIfError {
    /// A selector, or the scenario generated for the question, is invalid.
    #[error(transparent)]
    Input(#[from] ScenarioError),
    #[error("no node was selected to fail")]
    NoNodeSelected,
    #[error("the cluster has only controllers, so there is no client impact to measure")]
    OnlyControllers,
    #[error("the observation period is too short")]
    ObservationTooShort { min: Duration },
    #[error("the nodes would return before the last failure")]
    ReturnTooEarly { last_failure: Duration },
    #[error("`{client}` is a client, and only cluster nodes can fail")]
    ClientSelected { client: String },
    #[error("the cluster has no broker to host the topic `{topic}`")]
    NoBrokerForTopic { topic: String },
    #[error("the cluster already has a topic `{topic}`")]
    TopicExists { topic: String },
    #[error("--back does not apply to a rolling restart, which starts each node again")]
    ReturnInRollingRestart,
    #[error("the nodes that `{selector}` selects may change during a rolling restart")]
    DynamicSelectorInRollingRestart { selector: String },
    #[error("`{selector}` can only be resolved while a simulation is running")]
    DynamicSelector { selector: String },
    #[error("there is no topic `{pattern}`")]
    UnknownTopic { pattern: String, topics: Vec<String> },
    #[error("fault-tolerance analysis is not available for a cluster in mid-migration")]
    MigrationInProgress,
    #[error("there is no node `{pattern}`")]
    UnknownNode { pattern: String, nodes: Vec<String> },
    #[error(
        "`{selector}`: this cluster has {available} {noun}{}",
        if *available == 1 { "" } else { "s" }
    )]
    TooFewUnits { selector: String, unit: Unit, noun: &'static str, available: usize },
    #[error("`{selector}` expands to more than {max} failure cases")]
    TooManyCases { selector: String, max: usize },
    #[error("a write rate applies to no topic, because other rates override it")]
    OverriddenWriteRate,
}

impl WhatIfError {
    /// How to fix the error. The diagnostics of [`Self::Input`] have their own help.
    pub fn help(&self) -> Option<String> {
        let help = match self {
            Self::NoNodeSelected => {
                "name nodes, as in --lose \"kafka-2, kafka-3\" or --lose \"leader(orders-0)\""
            }
            Self::OnlyControllers => "pass the broker files as well",
            Self::ObservationTooShort { min } => &format!("set --for to at least {min}"),
            Self::ReturnTooEarly { last_failure } => {
                &format!("set --back to more than {last_failure}")
            }
            Self::ClientSelected { .. } => "select brokers, controllers or ZooKeeper servers",
            Self::NoBrokerForTopic { .. } => "remove --topic to analyse only ZooKeeper",
            Self::TopicExists { topic } => {
                &format!("use --topic {topic} without partition or replica counts")
            }
            Self::ReturnInRollingRestart => "remove --back",
            Self::DynamicSelectorInRollingRestart { .. } => {
                "name the nodes, as in --lose brokers or --lose \"kafka-1, kafka-2\""
            }
            Self::DynamicSelector { .. } => {
                "name the nodes, or use `any broker`, `any 2 brokers`, `any machine`, `any zone` \
                 or `any disk`"
            }
            Self::UnknownTopic { pattern, topics } => {
                &did_you_mean(pattern, topics.iter().map(String::as_str))?
            }
            Self::MigrationInProgress => {
                "use `plan migrate` to test failures at each step, or pass --lose and --topic"
            }
            Self::UnknownNode { pattern, nodes } => {
                &did_you_mean(pattern, nodes.iter().map(String::as_str))?
            }
            Self::TooFewUnits { unit: Unit::Zone, .. } => {
                "assign nodes to zones with --zone NAME=NODES"
            }
            Self::TooManyCases { .. } => "analyse zones instead",
            Self::OverriddenWriteRate => "state one rate for each topic",
            Self::Input(_) | Self::TooFewUnits { .. } => return None,
        };
        Some(help.to_owned())
    }
}
