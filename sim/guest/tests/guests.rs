//! Tests async guests that talk to a simulated node in simulated time.
#![cfg(feature = "madsim")]

use std::future::Future;
use std::io::ErrorKind;
use std::sync::Arc;
use std::time::Duration;

use guest::{GuestDriver, GuestMachine, GuestNetwork, GuestRuntime, GuestStream, task, time};
use machine::testing::TextEvent;
use machine::{Context, Input, Instant, Machine};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use world::{Fault, HostId, HostSpec, NodeId, World};

enum Node {
    /// Listens on port 1000 and echoes what it receives.
    Echo,
    Guest(GuestMachine),
}

impl Machine for Node {
    type Event = TextEvent;
    type View = ();

    fn handle(&mut self, input: Input, cx: &mut Context<'_, TextEvent>) {
        match (self, input) {
            (Self::Guest(guest), input) => guest.handle(input, cx, TextEvent),
            (Self::Echo, Input::Booted) => cx.listen("echo", "0.0.0.0:1000").expect("a free port"),
            (Self::Echo, Input::Received { conn, bytes }) => cx.send(conn, bytes),
            (Self::Echo, _) => {}
        }
    }

    fn wake_at(&self) -> Option<Instant> {
        None
    }

    fn view(&self) {}
}

/// A world with an echo server on `zk-1` and a guest on a separate host.
struct EchoWorld {
    world: World<Node>,
    hosts: [HostId; 2],
    echo: NodeId,
    until: Instant,
    log: Vec<String>,
    exit: Option<Result<(), String>>,
}

impl EchoWorld {
    fn new(seed: u64) -> Self {
        let mut world = World::new(seed);
        let hosts = ["zk-1", "guest"].map(|name| world.add_host(HostSpec::simple(name)));
        let echo = world.add_node("zk-1", hosts[0], |_| Node::Echo);
        world.apply(&Fault::Boot { node: echo });
        Self { world, hosts, echo, until: Instant::ZERO, log: Vec::new(), exit: None }
    }

    fn start<F>(&mut self, program: fn(GuestNetwork) -> F) -> GuestRuntime
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let mut runtime = GuestRuntime::new(1);
        let program = move |network| -> guest::GuestFuture {
            let program = program(network);
            Box::pin(async move {
                program.await;
                Ok(())
            })
        };
        runtime.add_guest(Arc::new(program), |machine| {
            let host = self.hosts[1];
            let node = self.world.add_node("guest", host, move |_| Node::Guest(machine.clone()));
            self.world.apply(&Fault::Boot { node });
            node
        });
        runtime
    }

    fn run_until(&mut self, millis: u64, runtime: &mut GuestRuntime) {
        self.until = Instant::ZERO + machine::Duration::from_millis(millis);
        runtime.run(self);
    }
}

impl GuestDriver for EchoWorld {
    type Node = Node;

    fn world(&mut self) -> &mut World<Node> {
        &mut self.world
    }

    fn next_at(&self) -> Option<Instant> {
        Some(self.world.next_at().map_or(self.until, |next| next.min(self.until)))
    }

    fn run_until(&mut self, until: Instant) -> bool {
        while let Some(step) = self.world.step_until(until.min(self.until)) {
            let events = step.events.iter();
            self.log.extend(events.map(|event| format!("{} {event}", step.at.as_micros() / 1000)));
        }
        until < self.until
    }

    fn guest_exited(&mut self, _: NodeId, result: Result<(), String>) {
        self.exit = Some(result);
    }
}

async fn echo(stream: &mut GuestStream, word: &[u8]) {
    stream.write_all(word).await.expect("the connection is open");
    let mut answer = vec![0; word.len()];
    stream.read_exact(&mut answer).await.expect("the echo server responds");
    assert_eq!(answer, word);
}

#[test]
fn a_connection_survives_a_short_partition() {
    async fn talk(network: GuestNetwork) {
        let mut stream = network.connect("zk-1:1000").await.expect("zk-1 listens");
        for word in ["before", "cut"] {
            time::sleep(Duration::from_millis(50)).await;
            echo(&mut stream, word.as_bytes()).await;
            network.log(word);
        }
        stream.shutdown().await.expect("a connection can be closed");
        let refused = network.connect("zk-1:1001").await.expect_err("the port has no listener");
        let unknown = network.connect("nobody:1000").await.expect_err("no such host");
        assert_eq!(
            (refused.kind(), unknown.kind()),
            (ErrorKind::ConnectionRefused, ErrorKind::NotFound)
        );
    }
    let run = |seed| {
        let mut world = EchoWorld::new(seed);
        let mut runtime = world.start(talk);
        world.run_until(90, &mut runtime);
        let [zk, guest] = world.hosts;
        for (from, to) in [(zk, guest), (guest, zk)] {
            world.world.apply(&Fault::Cut { from, to });
        }
        world.run_until(390, &mut runtime);
        assert_eq!(world.log.len(), 1, "only the first word came back: {:?}", world.log);
        world.world.apply(&Fault::HealAll);
        world.run_until(2_000, &mut runtime);
        assert_eq!(world.exit, Some(Ok(())));
        assert_eq!(world.log.len(), 2);
        (world.log, world.world.fingerprint())
    };
    assert_eq!(run(1), run(1), "the same seed gives the same run");
    assert_ne!(run(1).1, run(2).1, "a different seed gives different latencies");
}

#[test]
fn a_full_connection_blocks_the_guest() {
    async fn fill(network: GuestNetwork) {
        const TOTAL: usize = 3_000_000;
        let stream = network.connect("zk-1:1000").await.expect("zk-1 listens");
        let (mut reader, mut writer) = tokio::io::split(stream);
        let writing = task::spawn(async move {
            writer.write_all(&vec![7; TOTAL]).await.expect("the connection is open");
            writer
        });
        let mut buffer = vec![0; TOTAL];
        reader.read_exact(&mut buffer).await.expect("the echo server responds");
        drop(writing.await.expect("the writer is done"));
        assert!(buffer.iter().all(|byte| *byte == 7));
    }
    let mut world = EchoWorld::new(1);
    let mut runtime = world.start(fill);
    world.run_until(60_000, &mut runtime);
    assert_eq!(world.exit, Some(Ok(())));
}

#[test]
fn a_killed_peer_resets_the_connection() {
    async fn read_and_write(network: GuestNetwork) {
        let mut stream = network.connect("zk-1:1000").await.expect("zk-1 listens");
        let read = stream.read(&mut [0; 8]).await.expect_err("the peer is dead").kind();
        let write = stream.write(b"hello").await.expect_err("the peer is dead").kind();
        // The runtime can be dropped although this task never ends.
        task::spawn(std::future::pending::<()>());
        assert_eq!((read, write), (ErrorKind::ConnectionReset, ErrorKind::ConnectionReset));
    }
    let mut world = EchoWorld::new(1);
    let mut runtime = world.start(read_and_write);
    world.run_until(100, &mut runtime);
    assert_eq!(world.exit, None);
    world.world.apply(&Fault::Kill { node: world.echo });
    world.run_until(1_000, &mut runtime);
    assert_eq!(world.exit, Some(Ok(())));
}
