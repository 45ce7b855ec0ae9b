//! Derives the events of Java producers and consumers. `Clients.java` prints what the application
//! sees, and the wire shows what the client library does on its behalf.

mod consumer;
mod member;
mod network;
mod producer;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use history::NodeEvent;
use kafka_client::event::KafkaClientEvent;
use kafka_client::{ClientConfig, ClientKind};
use machine::Instant;
use process::Activity;
use report::rule::Rule;

use super::log_line::LogLine;
use super::observer::{Observed, Observer, Role};
use super::wire::KafkaMessage;
use crate::clients::parse_line;
use consumer::Consumer;
use member::Member;
use network::Network;
use producer::Producer;

#[derive(Default)]
pub struct ClientObserver {
    /// The current process of each client node.
    processes: BTreeMap<String, ClientProcess>,
}

#[derive(Default)]
struct ClientProcess {
    network: Network,
    producer: Producer,
    consumer: Consumer,
    member: Option<Member>,
    events: Vec<KafkaClientEvent>,
}

impl ClientProcess {
    fn new(config: &ClientConfig) -> Self {
        let ClientKind::Consumer(consumer) = &config.kind else { return Self::default() };
        let member = consumer.group.clone().map(Member::new);
        Self { consumer: Consumer::new(consumer), member, ..Self::default() }
    }

    /// Returns `None` if the activity cannot be interpreted.
    fn on_activity(
        &mut self,
        activity: &Activity,
        config: &ClientConfig,
        now: Instant,
    ) -> Option<()> {
        let Self { network, producer, consumer, events, .. } = self;
        match activity {
            Activity::Printed(line) => {
                for mut event in parse_line(line, config)? {
                    producer.on_printed(&mut event)?;
                    consumer.forward_printed(event, events)?;
                }
            }
            Activity::Connecting { conn, address } => network.open(*conn, address, config, events),
            Activity::Closed { conn } => {
                let reason = network.close(*conn, config, now, events);
                producer.on_closed(*conn, reason, events);
                consumer.on_closed(*conn, reason, events);
            }
            Activity::Sent { conn, .. } => network.on_write(*conn),
            Activity::Idle => {
                producer.report_retries(events);
                network.report_waits(config, now, events);
            }
            _ => {}
        }
        Some(())
    }

    /// Returns `None` if the message cannot be interpreted.
    fn on_message(&mut self, message: &KafkaMessage, now: Instant) -> Option<()> {
        let exchange = self.network.on_message(message, now, &mut self.events)?;
        if let Some(member) = &mut self.member {
            member.on_exchange(&exchange, now, &mut self.events);
        }
        self.producer.on_exchange(&exchange, &mut self.events)?;
        self.consumer.on_exchange(&exchange, &mut self.events)
    }

    fn publish(&mut self, observed: &mut Observed<'_>) {
        observed.events.extend(self.events.drain(..).map(NodeEvent::KafkaClient));
    }
}

impl Observer for ClientObserver {
    fn invariants(&self) -> &'static [Rule] {
        &[
            Rule::ExactlyOnce,
            Rule::GroupOffsetsAsCommitted,
            Rule::HealthyMemberStays,
            Rule::AcknowledgedOffset,
            Rule::IdempotentOnceInOrder,
            Rule::ProducerOrder,
            Rule::RefusedBatchAppended,
            Rule::BatchWronglyRefused,
            Rule::LeaderAnswersProducer,
            Rule::ReadBelowHighWatermark,
            Rule::ConsumerOrder,
            Rule::ConsumedRecordChanged,
            Rule::ReadCommitted,
            Rule::ConsumerSkipsRecord,
            Rule::ConsumerPosition,
            Rule::FetchAnsweredInTime,
            Rule::GroupSkipsRecord,
        ]
    }

    fn on_activity(&mut self, activity: &Activity, observed: &mut Observed<'_>) {
        let Role::Client(config) = observed.role else { return };
        if *activity == Activity::Started {
            self.processes.insert(observed.node.to_owned(), ClientProcess::new(config));
        }
        let Some(process) = self.processes.get_mut(observed.node) else { return };
        if process.on_activity(activity, config, observed.now).is_none() {
            observed.gaps.push(format!("unexpected client activity: {activity:?}"));
        }
        process.publish(observed);
    }

    fn on_log_line(&mut self, line: &LogLine<'_>, observed: &mut Observed<'_>) {
        let Some(process) = self.processes.get_mut(observed.node) else { return };
        if let Some(member) = &mut process.member {
            member.on_log_line(line, observed.now, &mut process.events);
        }
        if process.consumer.on_log_line(line, &mut process.events).is_none() {
            observed.gaps.push(format!("unknown log format: {}", line.message));
        }
        process.publish(observed);
    }

    fn on_message(&mut self, message: &KafkaMessage, observed: &mut Observed<'_>) {
        let Some(process) = self.processes.get_mut(observed.node) else { return };
        let Some(api) = message.api() else { return };
        if process.on_message(message, observed.now).is_none() {
            observed.gaps.push(format!("a client's {api:?} message cannot be interpreted"));
        }
        process.publish(observed);
    }
}
