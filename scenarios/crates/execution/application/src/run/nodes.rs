//! Deploys the user's application and the producers that feed it.

use std::rc::Rc;
use std::sync::Arc;

use cluster::Container;
use kafka_client::{ClientConfig, ClientKind, ProducerConfig, TransactionConfig};
use kafka_wire::release::KafkaRelease;
use machine::{Duration, SortedSet};
use runner::deploy::Deployment;
use scenario::application::Application;
use scenario::client::ProducerWorkload;
use world::{Fault, NodeId};

use crate::bridge::Bridge;
use crate::feed::{Feed, InputSequence};
use crate::setup::RunSetup;

/// Kubernetes' `terminationGracePeriodSeconds`, used when a step stops the application.
const APPLICATION_GRACE_PERIOD: Duration = Duration::from_secs(30);
const TRANSACTION_TIMEOUT: Duration = Duration::from_secs(60);
const TRANSACTION_DURATION: Duration = Duration::from_millis(200);
const PRELOAD_INTERVAL: Duration = Duration::from_micros(100);

#[derive(Default)]
pub(super) struct InputProducers {
    /// The producers of the application's input, in the order of `InputOptions::topics`.
    pub feeders: Vec<NodeId>,
    /// The producers that must finish before the instances start.
    pub preloaders: Vec<NodeId>,
}

pub(super) fn deploy(setup: &Rc<RunSetup>, deployment: &mut Deployment) -> InputProducers {
    let application = &setup.application;
    let release = deployment.release;
    let container = Container {
        restart_policy: application.process.restart,
        stop_grace_period: APPLICATION_GRACE_PERIOD,
        pod: None,
    };
    for (instance, name) in (1..).zip(application.nodes()) {
        let setup = setup.clone();
        deployment.add_application_instance(&name, container, move |node| {
            Box::new(Bridge::new(setup.clone(), node, instance))
        });
    }

    let mut producers = InputProducers::default();
    for topic in application.input.topics() {
        let mut id = format!("input of {}", application.name);
        if application.input.topic.as_deref() != Some(topic) {
            id += &format!(" in {topic}");
        }
        let config = feeder_config(application, topic, None, false, release);
        producers.feeders.push(add_producer(id, config, deployment));
    }
    for (topic, feed) in setup.preloaded() {
        let config = feeder_config(application, topic, Some(feed), false, release);
        let config = ProducerConfig { interval: PRELOAD_INTERVAL, transactions: None, ..config };
        producers.preloaders.push(add_producer(format!("preload of {topic}"), config, deployment));
    }
    producers
}

fn add_producer(id: String, config: ProducerConfig, deployment: &mut Deployment) -> NodeId {
    deployment.add_kafka_client(ClientConfig {
        id,
        bootstrap: deployment.broker_addresses().to_vec(),
        release: deployment.release,
        start_delay: Duration::ZERO,
        kind: ClientKind::Producer(config),
        injected_bugs: SortedSet::new(),
    })
}

impl InputProducers {
    /// Configures each input producer's next process, and returns the faults that start them.
    pub fn feed(
        &self,
        application: &Application,
        inputs: Arc<InputSequence>,
        aborts: bool,
        deployment: &Deployment,
    ) -> Vec<Fault> {
        let mut faults = Vec::new();
        for (&node, topic) in self.feeders.iter().zip(application.input.topics()) {
            let feed = Some(inputs.feed(topic));
            let config = feeder_config(application, topic, feed, aborts, deployment.release);
            deployment.set_client_kind(node, ClientKind::Producer(config));
            faults.extend([Fault::Kill { node }, Fault::Restart { node }]);
        }
        faults
    }
}

/// With `transactional-input`, `aborts` makes the producer abort one transaction in four.
fn feeder_config(
    application: &Application,
    topic: &str,
    feed: Option<Feed>,
    aborts: bool,
    release: &'static KafkaRelease,
) -> ProducerConfig {
    let transactions = TransactionConfig {
        id: None,
        timeout: TRANSACTION_TIMEOUT,
        duration: TRANSACTION_DURATION,
        abort_every: if aborts { Some(4) } else { None },
        version: None,
    };
    let sizes = application.input.templates().map(|sample| sample.value.len() as u32);
    let workload = ProducerWorkload {
        topic: topic.to_owned(),
        every: Duration::from_secs(1).divided_by(application.input.records_per_second),
        records: 1,
        bytes: sizes.max().unwrap_or_default(),
        idempotent: Some(true),
        transactions: if application.input.is_transactional { Some(transactions) } else { None },
        batches: Some(feed.as_ref().map_or(0, |feed| feed.count)),
        ..ProducerWorkload::default()
    };
    ProducerConfig { samples: feed.map(|feed| feed.records), ..workload.config(release) }
}
