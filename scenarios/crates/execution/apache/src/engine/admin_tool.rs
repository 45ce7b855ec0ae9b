//! The model's admin tool, running against Apache's brokers.

use std::sync::Arc;

use history::NodeEvent;
use kafka_client::Client;
use kafka_client::event::KafkaClientEvent;
use machine::{Context, Input, Instant, Machine};

use crate::clients::split_batches;

/// Reports a read-back record by record, as the Java clients report their data.
pub struct AdminTool(pub Client);

impl Machine for AdminTool {
    type Event = NodeEvent;
    type View = ();

    fn handle(&mut self, input: Input, cx: &mut Context<'_, NodeEvent>) {
        let convert = |mut event| {
            if let KafkaClientEvent::ReadBack(contents) = &mut event {
                split_batches(Arc::make_mut(contents));
            }
            NodeEvent::KafkaClient(event)
        };
        cx.with_component("kafka", convert, |cx| self.0.handle(input, cx));
    }

    fn wake_at(&self) -> Option<Instant> {
        self.0.wake_at()
    }

    fn view(&self) {}
}
