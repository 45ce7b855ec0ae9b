//! Deploys the user's application and the producer that feeds it.

use std::rc::Rc;
use std::sync::Arc;

use application::{Bridge, InputSequence, RunSetup};
use cluster::Container;
use kafka_client::{ClientConfig, ClientKind, ProducerConfig, Samples, TransactionConfig};
use kafka_wire::release::KafkaRelease;
use machine::{Duration, SortedSet};
use scenario::application::Application;
use scenario::client::ProducerWorkload;
use world::Fault;

use super::{Deployment, Node};

/// Kubernetes' `terminationGracePeriodSeconds`, used when a step stops the application.
const APPLICATION_GRACE_PERIOD: Duration = Duration::from_secs(30);
const TRANSACTION_TIMEOUT: Duration = Duration::from_secs(60);
const TRANSACTION_DURATION: Duration = Duration::from_millis(200);

impl Deployment {
    pub(super) fn add_application(&mut self, application: &Application) {
        let site = Rc::new(RunSetup::new(
            application.clone(),
            self.network.broker_addresses.clone(),
            self.release,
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

        if let Some(config) = feeder_config(application, None, false, self.release) {
            self.application.feeder = Some(self.add_kafka_client(ClientConfig {
                id: format!("input of {}", application.name),
                bootstrap: self.network.broker_addresses.clone(),
                release: self.release,
                start_delay: Duration::ZERO,
                kind: ClientKind::Producer(config),
                injected_bugs: SortedSet::new(),
            }));
        }

        self.application.site = Some(site);
        self.history.has_guests = true;
    }

    /// Configures the input producer's next process, and returns the faults that start it.
    pub(crate) fn feed(&self, inputs: InputSequence, aborts: bool) -> Vec<Fault> {
        let (Some(node), Some(site)) = (self.application.feeder, &self.application.site) else {
            return Vec::new();
        };
        let config = feeder_config(&site.application, Some(inputs), aborts, self.release)
            .expect("the application has an input");
        let mut client = self.client_configs.edit(node).expect("the feeder is a Kafka client");
        client.kind = ClientKind::Producer(config);
        vec![Fault::Kill { node }, Fault::Restart { node }]
    }
}

/// Returns the input producer's configuration, or `None` if the application has no input topic.
/// With `transactional-input`, `aborts` makes the producer abort one transaction in four.
fn feeder_config(
    application: &Application,
    inputs: Option<InputSequence>,
    aborts: bool,
    release: &'static KafkaRelease,
) -> Option<ProducerConfig> {
    let transactions = TransactionConfig {
        id: None,
        timeout: TRANSACTION_TIMEOUT,
        duration: TRANSACTION_DURATION,
        abort_every: if aborts { Some(4) } else { None },
        version: None,
    };
    let workload = ProducerWorkload {
        topic: application.input.topic.clone()?,
        every: Duration::from_secs(1).divided_by(application.input.records_per_second),
        records: 1,
        bytes: application.input.samples.iter().map(|sample| sample.value.len() as u32).max()?,
        idempotent: Some(true),
        transactions: if application.input.is_transactional { Some(transactions) } else { None },
        batches: Some(inputs.as_ref().map_or(0, |inputs| inputs.ids.len() as u64)),
        ..ProducerWorkload::default()
    };
    let samples = inputs.map(|inputs| Arc::new(inputs) as Arc<dyn Samples>);
    Some(ProducerConfig { samples, ..workload.config(release) })
}
