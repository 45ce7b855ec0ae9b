//! Runs one of the simulator's own tools against real servers for tasks that no Kafka tool covers:
//! rolling restart gates, znode edits and the final read-back.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;

use kafka_client::event::KafkaClientEvent;
use kafka_client::{Client, ClientConfig, KafkaClientView};
use live::{ExitCause, LiveCluster, NodeSpec, Options};
use machine::{Context, Input, Instant, Machine};

/// A tool that runs on its own thread and is killed on drop.
pub struct OwnTool {
    live: LiveCluster,
    events: Receiver<KafkaClientEvent>,
}

impl OwnTool {
    /// Starts the tool. `addresses` maps server host names to real socket addresses.
    pub fn start<M: Machine + 'static>(
        make: impl Fn(Sender<KafkaClientEvent>) -> M + Send + Sync + 'static,
        addresses: &[(String, SocketAddr)],
        dir: PathBuf,
    ) -> io::Result<Self> {
        let mut live = LiveCluster::new(Options::default());
        for (host, address) in addresses {
            live.map_address(host, address.port(), *address);
        }
        let (sender, events) = channel();
        live.start(NodeSpec::new("tool", dir), move |_| make(sender.clone()))?;
        Ok(Self { live, events })
    }

    pub fn client(
        config: ClientConfig,
        addresses: &[(String, SocketAddr)],
        dir: PathBuf,
    ) -> io::Result<Self> {
        let make = move |events| ReportingClient { client: Client::new(config.clone()), events };
        Self::start(make, addresses, dir)
    }

    /// Returns the exit code and reason if the tool exits within `timeout`.
    pub fn wait(&mut self, timeout: Duration) -> Option<(i32, String)> {
        Some(match self.live.wait_any_exit(timeout)?.cause {
            ExitCause::Exited { code, reason } => (code, reason),
            other => (1, other.to_string()),
        })
    }

    /// The events since the last call.
    pub fn events(&self) -> impl Iterator<Item = KafkaClientEvent> {
        self.events.try_iter()
    }
}

/// Wraps a client and forwards its events to a channel.
struct ReportingClient {
    client: Client,
    events: Sender<KafkaClientEvent>,
}

impl Machine for ReportingClient {
    type Event = KafkaClientEvent;
    type View = KafkaClientView;

    fn handle(&mut self, input: Input, cx: &mut Context<'_, KafkaClientEvent>) {
        let pass_on = |event: KafkaClientEvent| {
            let _ = self.events.send(event.clone());
            event
        };
        cx.with_component("client", pass_on, |cx| self.client.handle(input, cx));
    }

    fn wake_at(&self) -> Option<Instant> {
        self.client.wake_at()
    }

    fn view(&self) -> KafkaClientView {
        self.client.view()
    }
}
