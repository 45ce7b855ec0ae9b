//! The `Machine` implementation that covers every kind of node.

use std::cell::RefCell;
use std::rc::Rc;

use broker::kafka_process::{BrokerView, KafkaProcess};
use broker::zk::zookeeper_shell::ZooKeeperShell;
use history::NodeEvent;
use kafka_client::KafkaClientView;
use kafka_proxy::Proxy;
use machine::{Context, Input, Instant, Machine, Scrape};
use serde::Serialize;
use world::ProcessStart;
use world::guests::GuestProcess;
use zookeeper::event::QuorumPeerEvent;
use zookeeper::quorum_peer::{QuorumPeer, QuorumPeerView};
use zookeeper::workload::{WorkloadClient, WorkloadClientView};

use crate::deploy::external::{ExternalProcess, ExternalRun, Program};
use crate::deploy::user_code::ApplicationProcess;

/// The exit code and reason of a real process, once it has exited.
pub type RealExit = Rc<RefCell<Option<(i32, String)>>>;

/// A node of any kind.
pub enum Node {
    /// A ZooKeeper server.
    ZooKeeper(Box<QuorumPeer>),
    /// A ZooKeeper client with its workload.
    ZooKeeperClient(Box<WorkloadClient>),
    /// A Kafka broker.
    Broker(Box<KafkaProcess>),
    /// The ZooKeeper shell that a step uses to edit a znode.
    ZooKeeperShell(Box<ZooKeeperShell>),
    /// A producer, a consumer or an admin tool.
    KafkaClient(Box<kafka_client::Client>),
    /// A process of the user's application.
    Application(Box<dyn ApplicationProcess>),
    /// A client, server or application behind a proxy, used when a step is triggered by one of its
    /// requests.
    Proxied(Box<Proxy<Node>>),
    /// Test code that runs as a node in the simulation.
    Guest(Box<dyn GuestProcess>),
    /// A container that exits before it starts a server, with the reason.
    FailsToStart(String),
    /// A placeholder for a real Kafka process. It does nothing except exit when that process does.
    Real(RealExit),
    /// A server or client of another engine.
    External(ExternalProcess),
}

/// The visible state of any kind of node.
#[derive(Clone, Debug, Serialize)]
#[serde(untagged)]
pub enum NodeView {
    /// The state of a ZooKeeper server.
    ZooKeeper(Box<QuorumPeerView>),
    /// The state of a ZooKeeper client.
    ZooKeeperClient(Box<WorkloadClientView>),
    /// The state of a broker.
    Broker(Box<BrokerView>),
    /// The state of a Kafka client.
    KafkaClient(Box<KafkaClientView>),
    /// Any other node.
    Empty,
}

impl Node {
    /// Creates a process on the external engine if there is one, and otherwise on the model.
    pub(super) fn new(
        program: Program,
        start: &ProcessStart,
        external: &Option<Rc<dyn ExternalRun>>,
    ) -> Self {
        if let Some(external) = external {
            return Self::External(external.clone().start(&start.node, program));
        }
        match program {
            Program::ZooKeeper(config) => {
                Self::ZooKeeper(QuorumPeer::new(Rc::unwrap_or_clone(config)).into())
            }
            Program::Kafka(config) => {
                Self::Broker(KafkaProcess::new(Rc::unwrap_or_clone(config)).into())
            }
            Program::Java(_) => Self::FailsToStart("it needs `--engine apache`".to_owned()),
            Program::Client(config) => {
                Self::KafkaClient(kafka_client::Client::new(Rc::unwrap_or_clone(config)).into())
            }
        }
    }

    /// The node itself, whether or not its requests are intercepted.
    pub(crate) fn behind_proxy(&self) -> &Self {
        match self {
            Self::Proxied(proxy) => proxy.client(),
            node => node,
        }
    }

    pub(super) fn kafka_client_mut(&mut self) -> Option<&mut kafka_client::Client> {
        match self {
            Self::KafkaClient(client) => Some(client),
            Self::Proxied(proxy) => proxy.client_mut().kafka_client_mut(),
            _ => None,
        }
    }
}

impl Machine for Node {
    type Event = NodeEvent;
    type View = NodeView;

    #[inline(always)]
    fn handle(&mut self, input: Input, cx: &mut Context<'_, NodeEvent>) {
        match self {
            Self::ZooKeeper(server) => {
                cx.with_component("server", NodeEvent::ZooKeeper, |cx| server.handle(input, cx));
            }
            Self::ZooKeeperClient(client) => {
                cx.with_component("client", NodeEvent::ZooKeeperClient, |cx| {
                    client.handle(input, cx)
                });
            }
            Self::Broker(broker) => {
                cx.with_component("broker", NodeEvent::Broker, |cx| broker.handle(input, cx));
            }
            Self::KafkaClient(client) => {
                cx.with_component("kafka", NodeEvent::KafkaClient, |cx| client.handle(input, cx));
            }
            Self::Guest(process) => {
                cx.with_component("guest", NodeEvent::Guest, |cx| process.handle(input, cx));
            }
            Self::ZooKeeperShell(shell) => {
                cx.with_component("shell", NodeEvent::Broker, |cx| shell.handle(input, cx))
            }
            Self::Application(process) => process.handle(input, cx),
            Self::Proxied(proxy) => proxy.handle(input, cx),
            Self::External(process) => process.handle(input, cx),
            Self::Real(exit) => {
                if input == Input::Booted {
                    exit.take();
                    // Write a file, so that wiping the disk counts as having an effect.
                    cx.disk().append("/data", b".").expect("no fault reaches this disk");
                } else if let Some((code, why)) = exit.take() {
                    cx.exit(code, &why);
                }
            }
            Self::FailsToStart(why) => {
                cx.emit(NodeEvent::ZooKeeper(QuorumPeerEvent::StartupFailed(why.to_owned())));
                cx.exit(1, why);
            }
        }
    }

    fn wake_at(&self) -> Option<Instant> {
        match self {
            Self::ZooKeeper(server) => server.wake_at(),
            Self::ZooKeeperClient(client) => client.wake_at(),
            Self::Broker(broker) => broker.wake_at(),
            Self::KafkaClient(client) => client.wake_at(),
            Self::Guest(process) => process.wake_at(),
            Self::External(process) => process.wake_at(),
            Self::ZooKeeperShell(shell) => shell.wake_at(),
            Self::Application(process) => process.wake_at(),
            Self::Proxied(proxy) => proxy.wake_at(),
            Self::FailsToStart(_) | Self::Real(_) => None,
        }
    }

    fn scrape(&self, scrape: &mut Scrape) {
        if let Self::Broker(broker) = self.behind_proxy() {
            broker.scrape(scrape);
        }
    }

    fn view(&self) -> NodeView {
        match self {
            Self::ZooKeeper(server) => NodeView::ZooKeeper(Box::new(server.view())),
            Self::ZooKeeperClient(client) => NodeView::ZooKeeperClient(Box::new(client.view())),
            Self::Broker(broker) => NodeView::Broker(Box::new(broker.view())),
            Self::KafkaClient(client) => NodeView::KafkaClient(Box::new(client.view())),
            Self::External(process) => {
                process.view().map_or(NodeView::Empty, |view| NodeView::KafkaClient(Box::new(view)))
            }
            Self::Guest(_) => NodeView::Empty,
            Self::Proxied(proxy) => proxy.view(),
            Self::ZooKeeperShell(_)
            | Self::Application(_)
            | Self::FailsToStart(_)
            | Self::Real(_) => NodeView::Empty,
        }
    }
}
