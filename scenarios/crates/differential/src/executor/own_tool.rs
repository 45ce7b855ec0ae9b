//! Runs a tool of the simulation against real servers, where Kafka has none that does the same: for
//! the gates of a roll, the edits of znodes, and the read-back.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;

use kafka_client::event::KafkaClientEvent;
use kafka_client::{Client, ClientConfig, KafkaClientView};
use live::{ExitCause, LiveCluster, NodeSpec, Options};
use machine::{Context, Input, Instant, Machine};

/// It has a thread of its own, and is killed when it is dropped.
pub struct OwnTool {
    live: LiveCluster,
    events: Receiver<KafkaClientEvent>,
}

impl OwnTool {
    /// `addresses` tell where it reaches the hosts of servers.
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

    /// Its exit code and the reason, if it ends within this time.
    pub fn wait(&mut self, timeout: Duration) -> Option<(i32, String)> {
        Some(match self.live.wait_any_exit(timeout)?.cause {
            ExitCause::Exited { code, reason } => (code, reason),
            other => (1, other.to_string()),
        })
    }

    /// Those since the last call.
    pub fn events(&self) -> impl Iterator<Item = KafkaClientEvent> {
        self.events.try_iter()
    }
}

/// Passes on the events of a client.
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
