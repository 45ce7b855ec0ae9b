//! The model's admin tool, running against Apache's brokers.

use std::sync::Arc;

use history::NodeEvent;
use kafka_client::event::KafkaClientEvent;
use kafka_client::{Client, KafkaClientView};
use machine::{Context, Input, Instant, Machine};

use crate::clients::split_batches;

/// Reports a read-back record by record, as the Java clients report their data.
pub struct AdminTool(pub Client);

fn to_node_event(mut event: KafkaClientEvent) -> NodeEvent {
    if let KafkaClientEvent::ReadBack(contents) = &mut event {
        split_batches(Arc::make_mut(contents));
    }
    NodeEvent::KafkaClient(event)
}

impl Machine for AdminTool {
    type Event = NodeEvent;
    type View = Option<KafkaClientView>;

    fn handle(&mut self, input: Input, cx: &mut Context<'_, NodeEvent>) {
        cx.with_component("kafka", to_node_event, |cx| self.0.handle(input, cx));
    }

    fn wake_at(&self) -> Option<Instant> {
        self.0.wake_at()
    }

    fn view(&self) -> Self::View {
        None
    }
}
