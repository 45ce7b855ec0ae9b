//! Measures the simulator's throughput in events per CPU second. Clients and a server exchange
//! 100-byte frames, with several in flight at a time.
//!
//! Run with `cargo bench -p benchmarks --bench events_per_second`.

use bytes::{Bytes, BytesMut};
use machine::testing::TextEvent;
use machine::{Context, Duration, Input, Instant, Machine};
use world::{Fault, HostSpec, World};

/// Echoes every frame and resets its wake-up timer each time, as a heartbeat would.
struct EchoMachine {
    is_client: bool,
    frame: Bytes,
    /// Number of bytes received so far for the current partial frame, per connection.
    pending: Vec<usize>,
    deadline: Instant,
}

const FRAME: usize = 100;
const FRAMES_IN_FLIGHT: usize = 8;

impl EchoMachine {
    fn new(is_client: bool) -> Self {
        let frame = BytesMut::zeroed(FRAME).freeze();
        Self { is_client, frame, pending: Vec::new(), deadline: Instant::NEVER }
    }
}

impl Machine for EchoMachine {
    type Event = TextEvent;
    type View = ();

    fn handle(&mut self, input: Input, cx: &mut Context<'_, TextEvent>) {
        match input {
            Input::Booted if self.is_client => {
                cx.connect("server:1");
            }
            Input::Booted => cx.listen("echo", "0.0.0.0:1").expect("the port is free"),
            Input::Opened { conn, .. } => {
                // Connections are numbered from 1 in each process, and none is closed here.
                self.pending.push(0);
                for _ in 0..if self.is_client { FRAMES_IN_FLIGHT } else { 0 } {
                    cx.send(conn, self.frame.clone());
                }
            }
            Input::Received { conn, bytes } => {
                let pending = &mut self.pending[conn.0 as usize - 1];
                *pending += bytes.len();
                while *pending >= FRAME {
                    *pending -= FRAME;
                    cx.send(conn, self.frame.clone());
                }
                self.deadline = cx.now() + Duration::from_secs(1);
            }
            _ => {}
        }
    }

    fn wake_at(&self) -> Option<Instant> {
        Some(self.deadline)
    }

    fn view(&self) {}
}

/// Builds a world with one running server and `clients` running clients, each on its own host.
fn echo_world(seed: u64, clients: usize) -> World<EchoMachine> {
    let mut world = World::new(seed);
    let host = world.add_host(HostSpec::simple("server"));
    let node = world.add_node("server", host, |_| EchoMachine::new(false));
    world.apply(&Fault::Boot { node });
    // The server listens before any client connects.
    world.step();
    for client in 0..clients {
        let host = world.add_host(HostSpec::simple(&format!("client-{client}")));
        let node = world.add_node(&format!("client-{client}"), host, |_| EchoMachine::new(true));
        world.apply(&Fault::Boot { node });
    }
    world
}

const EVENTS: u64 = 20_000_000;

/// CPU time used by this process, in ticks of 1/100 s (Linux). Elapsed time would include other
/// processes.
fn cpu_ticks() -> u64 {
    let stat = std::fs::read_to_string("/proc/self/stat").expect("this benchmark requires Linux");
    let after_name = stat.rsplit_once(')').expect("the process name is in parentheses").1;
    let fields: Vec<&str> = after_name.split_whitespace().collect();
    let ticks = |field: usize| fields[field].parse::<u64>().expect("a number of ticks");
    ticks(11) + ticks(12)
}

fn main() {
    for clients in [1, 5, 25] {
        let mut world = echo_world(1, clients);
        let before = cpu_ticks();
        while world.step_count() < EVENTS {
            world.step();
        }
        let ticks = (cpu_ticks() - before).max(1);
        let millions = EVENTS as f64 / ticks as f64 * 100.0 / 1e6;
        println!(
            "{clients:2} clients: {millions:.2} million events per CPU second, \
             {} simulated, fingerprint {:016x}",
            world.now(),
            world.fingerprint()
        );
    }
}
