//! The settings of the producer that feeds the application.

use kafka_client::{ProducerConfig, Samples, TransactionConfig};
use kafka_wire::release::KafkaRelease;
use machine::Duration;
use scenario::application::Application;
use scenario::client::ProducerWorkload;

#[derive(Clone, Copy)]
pub(crate) enum Feed {
    /// The input that is produced during the scenario.
    Main,
    /// The final records, produced after the scenario to verify that the application still works.
    Last { first_number: u64, records: u64 },
}

/// Returns the input producer's configuration, or `None` if the application has no input.
pub(super) fn config(
    application: &Application,
    feed: Feed,
    release: &'static KafkaRelease,
) -> Option<ProducerConfig> {
    let (first_number, batches, abort_every) = match feed {
        Feed::Main => (1, application.records, Some(4)),
        Feed::Last { first_number, records } => (first_number, Some(records), None),
    };
    let transactions = TransactionConfig {
        id: None,
        timeout: Duration::from_secs(60),
        duration: Duration::from_millis(200),
        abort_every,
        version: None,
    };
    let workload = ProducerWorkload {
        topic: application.input.clone()?,
        every: Duration::from_secs(1).divided_by(application.records_per_second),
        records: 1,
        bytes: application.samples.iter().map(|sample| sample.len() as u32).max()?,
        idempotent: Some(true),
        transactions: application.has_transactional_input.then_some(transactions),
        batches,
        ..ProducerWorkload::default()
    };
    let samples = Samples { first_number, values: application.samples.clone() };
    Some(ProducerConfig { samples: Some(samples), ..workload.config(release) })
}
