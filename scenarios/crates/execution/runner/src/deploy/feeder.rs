//! The settings of the producer that feeds the application.

use std::sync::Arc;

use application::InputSequence;
use kafka_client::{ProducerConfig, Samples, TransactionConfig};
use kafka_wire::release::KafkaRelease;
use machine::Duration;
use scenario::application::Application;
use scenario::client::ProducerWorkload;

const TRANSACTION_TIMEOUT: Duration = Duration::from_secs(60);
const TRANSACTION_DURATION: Duration = Duration::from_millis(200);

/// Returns the input producer's configuration, or `None` if the application has no input topic.
/// With `transactional-input`, `aborts` makes the producer abort one transaction in four.
pub(super) fn config(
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
