//! Deploys the user's application and the producers that feed it.

use std::rc::Rc;
use std::sync::Arc;

use application::{Bridge, Cancellation, Feed, InputSequence, RunSetup};
use cluster::Container;
use kafka_client::{ClientConfig, ClientKind, ProducerConfig, TransactionConfig};
use kafka_wire::release::KafkaRelease;
use machine::{Duration, SortedSet};
use scenario::application::Application;
use scenario::client::ProducerWorkload;
use world::{Fault, NodeId};

use super::{Deployment, Node};

/// Kubernetes' `terminationGracePeriodSeconds`, used when a step stops the application.
const APPLICATION_GRACE_PERIOD: Duration = Duration::from_secs(30);
const TRANSACTION_TIMEOUT: Duration = Duration::from_secs(60);
const TRANSACTION_DURATION: Duration = Duration::from_millis(200);
const PRELOAD_INTERVAL: Duration = Duration::from_micros(100);

impl Deployment {
    pub(super) fn add_application(
        &mut self,
        application: &Application,
        cancellation: &Cancellation,
    ) {
        let site = Rc::new(RunSetup::new(
            application.clone(),
            self.network.broker_addresses.clone(),
            self.release,
            cancellation.clone(),
        ));

        for (instance, name) in (1..).zip(application.nodes()) {
            let host = self.network.add_client_host(&mut self.world, &name);
            let site = site.clone();
            let node = self.add_node(&name, host, move |start| {
                Node::Application(Box::new(Bridge::new(site.clone(), &start.node, instance)))
            });
            let container = Container {
                restart_policy: application.process.restart,
                stop_grace_period: APPLICATION_GRACE_PERIOD,
                pod: None,
            };
            self.containers.insert(node, container);
            self.application.instances.push(node);
        }

        for topic in application.input.topics() {
            let mut id = format!("input of {}", application.name);
            if application.input.topic.as_deref() != Some(topic) {
                id += &format!(" in {topic}");
            }
            let config = feeder_config(application, topic, None, false, self.release);
            let node = self.add_feeder(id, config);
            self.application.feeders.push(node);
        }
        for (topic, feed) in site.preloaded() {
            let config = feeder_config(application, topic, Some(feed), false, self.release);
            let config =
                ProducerConfig { interval: PRELOAD_INTERVAL, transactions: None, ..config };
            let node = self.add_feeder(format!("preload of {topic}"), config);
            self.application.preloaders.push(node);
        }

        self.application.site = Some(site);
        self.history.has_guests = true;
    }

    fn add_feeder(&mut self, id: String, config: ProducerConfig) -> NodeId {
        self.add_kafka_client(ClientConfig {
            id,
            bootstrap: self.network.broker_addresses.clone(),
            release: self.release,
            start_delay: Duration::ZERO,
            kind: ClientKind::Producer(config),
            injected_bugs: SortedSet::new(),
        })
    }

    /// Configures each input producer's next process, and returns the faults that start them.
    pub(crate) fn feed(&self, inputs: Arc<InputSequence>, aborts: bool) -> Vec<Fault> {
        let Some(site) = &self.application.site else { return Vec::new() };
        let mut faults = Vec::new();
        for (&node, topic) in self.application.feeders.iter().zip(site.application.input.topics()) {
            let feed = Some(inputs.feed(topic));
            let config = feeder_config(&site.application, topic, feed, aborts, self.release);
            let mut client = self.client_configs.edit(node).expect("the feeder is a Kafka client");
            client.kind = ClientKind::Producer(config);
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
