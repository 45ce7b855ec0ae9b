//! Scripted machines and a small world to run them in, so that each test can describe its actions
//! in a few lines.

use std::collections::BTreeMap;

use bytes::Bytes;
use machine::testing::TextEvent;
use machine::{
    CloseReason, Conn, Context, Disk, DiskError, Duration, Input, Instant, Machine, Peer, Ticket,
    WallTime,
};
use world::{Fault, Hardware, HostId, HostSpec, NodeId, Step, World};

/// An action that a scripted machine performs at a given time on its own clock.
pub type Act = fn(&mut Script, &mut Context<'_, TextEvent>);

/// A machine that listens, performs scheduled actions, and records its inputs with timestamps from
/// its own clock.
#[derive(Default)]
pub struct Script {
    pub listens: Option<&'static str>,
    /// The address to connect to on boot.
    pub connects: Option<&'static str>,
    pub acts: Vec<(Instant, Act)>,
    pub echo: bool,
    pub received: BTreeMap<Conn, Vec<u8>>,
    pub arrivals: Vec<(Instant, Bytes)>,
    pub opened: Vec<(Instant, Conn, Peer)>,
    pub closed: Vec<(Instant, Conn, CloseReason)>,
    pub drained: Vec<Instant>,
    pub woke: Vec<Instant>,
    pub synced: Vec<(Instant, Ticket, Result<(), DiskError>)>,
    pub ready: Vec<(Instant, Ticket)>,
    pub conn: Option<Conn>,
    pub walls: Vec<WallTime>,
    pub disk: Vec<Result<(), DiskError>>,
    pub queued: Vec<usize>,
    pub incarnation: u64,
}

impl Script {
    pub fn listening(address: &'static str) -> Self {
        Self { listens: Some(address), ..Self::default() }
    }

    /// Schedules `act` for when the machine's own clock reads `millis`.
    pub fn at(mut self, millis: u64, act: Act) -> Self {
        self.acts.push((ms(millis), act));
        self
    }

    pub fn text(&self) -> String {
        let all = self.received.values().flatten().copied().collect();
        String::from_utf8(all).expect("scripts send text")
    }
}

impl Machine for Script {
    type Event = TextEvent;
    type View = ();

    fn handle(&mut self, input: Input, cx: &mut Context<'_, TextEvent>) {
        let now = cx.now();
        match input {
            Input::Booted => {
                if let Some(address) = self.listens
                    && let Err(error) = cx.listen(address, address)
                {
                    cx.emit(TextEvent(format!("cannot listen on {address}: {error:?}")));
                }
                self.conn = self.connects.map(|address| cx.connect(address));
            }
            Input::Opened { conn, peer } => self.opened.push((now, conn, peer)),
            Input::Received { conn, bytes } => {
                self.received.entry(conn).or_default().extend_from_slice(&bytes);
                if self.echo {
                    cx.send(conn, bytes.clone());
                }
                self.arrivals.push((now, bytes));
            }
            Input::Drained { .. } => self.drained.push(now),
            Input::Closed { conn, reason } => self.closed.push((now, conn, reason)),
            Input::Synced { ticket, result } => self.synced.push((now, ticket, result)),
            Input::DiskReady { ticket } => self.ready.push((now, ticket)),
            Input::Woke => {
                self.woke.push(now);
                self.walls.push(cx.wall_time());
            }
            Input::Stop => cx.exit(0, "asked to"),
        }
        while let Some((at, act)) = self.acts.first().copied()
            && at <= now
        {
            self.acts.remove(0);
            act(self, cx);
        }
    }

    fn wake_at(&self) -> Option<Instant> {
        self.acts.first().map(|(at, _)| *at)
    }

    fn view(&self) {}
}

pub fn ms(millis: u64) -> Instant {
    Instant::ZERO + Duration::from_millis(millis)
}

pub fn secs(secs: u64) -> Instant {
    ms(secs * 1_000)
}

/// A world with one scripted node on each host `a`, `b`, ….
pub struct TestWorld {
    pub world: World<Script>,
    pub hosts: Vec<HostId>,
    pub nodes: Vec<NodeId>,
}

impl TestWorld {
    /// Boots all nodes at time 0. A restarted node performs no scripted actions.
    pub fn new<const N: usize>(seed: u64, scripts: [fn() -> Script; N]) -> Self {
        Self::with_hardware(Hardware::default(), seed, scripts)
    }

    pub fn with_hardware<const N: usize>(
        hardware: Hardware,
        seed: u64,
        scripts: [fn() -> Script; N],
    ) -> Self {
        let mut test = Self { world: World::new(seed), hosts: Vec::new(), nodes: Vec::new() };
        test.world.set_hardware(hardware);
        for (name, make) in ["a", "b", "c", "d"].into_iter().zip(scripts) {
            let host = test.world.add_host(HostSpec::simple(name));
            let node = test.world.add_node(name, host, move |start| {
                let mut script = Script { incarnation: start.incarnation, ..make() };
                if start.incarnation > 1 {
                    script.acts.clear();
                }
                script
            });
            test.hosts.push(host);
            test.nodes.push(node);
            test.world.apply(&Fault::Boot { node });
        }
        test
    }

    /// Runs the simulation until `at`.
    pub fn run(&mut self, at: Instant) -> &mut Self {
        self.run_seeing(at, |_| {})
    }

    /// Runs the simulation until `at` and calls `see` for every step.
    pub fn run_seeing(&mut self, at: Instant, mut see: impl FnMut(&Step<TextEvent>)) -> &mut Self {
        while let Some(step) = self.world.step_until(at) {
            see(step);
        }
        self.world.advance_to(at);
        self
    }

    pub fn apply(&mut self, fault: Fault) -> &mut Self {
        self.world.apply(&fault);
        self
    }

    pub fn node(&self, place: usize) -> &Script {
        self.world.machine(self.nodes[place]).expect("the node is running")
    }

    pub fn cut(&mut self, from: usize, to: usize) -> &mut Self {
        self.apply(Fault::Cut { from: self.hosts[from], to: self.hosts[to] })
    }

    pub fn heal(&mut self, from: usize, to: usize) -> &mut Self {
        self.apply(Fault::Heal { from: self.hosts[from], to: self.hosts[to] })
    }

    pub fn cut_both(&mut self, a: usize, b: usize) -> &mut Self {
        self.cut(a, b).cut(b, a)
    }

    pub fn heal_both(&mut self, a: usize, b: usize) -> &mut Self {
        self.heal(a, b).heal(b, a)
    }

    pub fn kill(&mut self, place: usize) -> &mut Self {
        self.apply(Fault::Kill { node: self.nodes[place] })
    }

    pub fn restart(&mut self, place: usize) -> &mut Self {
        self.apply(Fault::Restart { node: self.nodes[place] })
    }

    pub fn power_loss(&mut self, place: usize) -> &mut Self {
        self.apply(Fault::PowerLoss { host: self.hosts[place] })
    }
}

/// Whether `at` is within an inclusive range of milliseconds.
pub fn within(at: Instant, from_millis: u64, to_millis: u64) -> bool {
    (ms(from_millis)..=ms(to_millis)).contains(&at)
}

/// Connects to port 1 of `b` after 1 ms.
pub fn client() -> Script {
    Script::default().at(1, |me, cx| me.conn = Some(cx.connect("b:1")))
}

/// Listens on port 1.
pub fn listener() -> Script {
    Script::listening("0.0.0.0:1")
}

/// Listens on port 1 and echoes what it receives.
pub fn echo() -> Script {
    Script { echo: true, ..listener() }
}

/// Sends `text` on the script's stored connection.
pub fn send(me: &mut Script, cx: &mut Context<'_, TextEvent>, text: &'static str) {
    cx.send(me.conn.expect("the script has connected"), Bytes::from_static(text.as_bytes()));
}

/// Makes a disk call and records the result.
pub fn on_disk(
    me: &mut Script,
    cx: &mut Context<'_, TextEvent>,
    call: impl FnOnce(&mut dyn Disk) -> Result<(), DiskError>,
) {
    me.disk.push(call(cx.disk()));
}
