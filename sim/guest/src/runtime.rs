//! Runs guests and the simulation on a shared clock. A guest's program starts whenever its node
//! boots, pauses when the node is paused, and is dropped when the node's process exits.
//!
//! ```text
//!            node boots              node is paused
//!   Stopped ────────────► Running ◄──────────────────► paused
//!     ▲                      │         node resumes       │
//!     └────── node dies ─────┴──────── node dies ─────────┘
//! ```

use std::future::{Future, poll_fn};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use machine::{Instant, Machine, panic_message};
use madsim::runtime::{Handle, Runtime};
use madsim::task::NodeId as TaskNodeId;
use madsim::time::{Sleep, TimeHandle};
use world::{NodeId, World};

use crate::network::{GuestMachine, GuestNetwork, SharedEndpoint};

/// The future that a guest runs from the start of its node's process until that process exits.
pub type GuestFuture = Pin<Box<dyn Future<Output = Result<(), String>> + Send>>;

/// Creates the program for each new process of a guest.
pub type GuestProgram = Arc<dyn Fn(GuestNetwork) -> GuestFuture + Send + Sync>;

/// Advances the simulation while guests run.
pub trait GuestDriver {
    /// The state machine type of the simulated nodes.
    type Node: Machine;

    /// The world.
    fn world(&mut self) -> &mut World<Self::Node>;

    /// The earliest time at which anything can happen.
    fn next_at(&self) -> Option<Instant>;

    /// Handles all simulation events that are due by `until`. Returning `false` ends
    /// [`GuestRuntime::run`].
    fn run_until(&mut self, until: Instant) -> bool;

    /// Called when a guest's program has ended. A panic is reported as an error.
    fn guest_exited(&mut self, guest: NodeId, result: Result<(), String>);
}

/// The guests in one simulation.
pub struct GuestRuntime {
    runtime: Runtime,
    guests: Vec<Guest>,
    clock: Option<SharedClock>,
}

struct Guest {
    node: NodeId,
    endpoint: SharedEndpoint,
    program: GuestProgram,
    state: GuestState,
}

#[derive(Clone, Copy)]
enum GuestState {
    Stopped,
    Running { task_node: TaskNodeId, incarnation: u64, is_paused: bool },
}

impl GuestRuntime {
    /// A runtime without guests. `seed` is for madsim's own randomness.
    pub fn new(seed: u64) -> Self {
        let runtime = Runtime::with_seed_and_config(seed, madsim::Config::default());
        Self { runtime, guests: Vec::new(), clock: None }
    }

    /// Adds a guest. `add_node` must add the guest's state machine to the simulation as a node,
    /// without booting it.
    pub fn add_guest(
        &mut self,
        program: GuestProgram,
        add_node: impl FnOnce(GuestMachine) -> NodeId,
    ) {
        let endpoint = SharedEndpoint::default();
        let node = add_node(GuestMachine(endpoint.clone()));
        self.guests.push(Guest { node, endpoint, program, state: GuestState::Stopped });
    }

    /// Runs the simulation and its guests until the driver stops the run.
    ///
    /// # Panics
    /// If a task spawned by a guest panics. A panic in the guest itself is reported to the driver.
    pub fn run(&mut self, driver: &mut impl GuestDriver) {
        let Self { runtime, guests, clock } = self;
        runtime.block_on(async {
            let clock = clock.get_or_insert_with(|| SharedClock::new(driver.world().now()));
            // A new madsim sleep takes at least 1 ms, whereas a reset sleep is exact.
            let mut sleep = pin!(clock.time.sleep(Duration::ZERO));
            let mut requested_at = None;
            loop {
                if requested_at.is_none() && any_request(guests) {
                    requested_at = Some(clock.rounded_up().max(driver.world().now()));
                }
                let next = driver.next_at().into_iter().chain(requested_at).min();
                if let Some(next) = next.filter(|next| *next <= clock.rounded_down()) {
                    if !driver.run_until(next) {
                        return;
                    }
                    if requested_at == Some(next) {
                        requested_at = None;
                        perform_requests(driver, guests, next);
                    }
                    guests.iter_mut().for_each(|guest| guest.follow_node(driver.world()));
                    // Let guests with pending input run before time advances.
                    madsim::task::yield_now().await;
                } else {
                    if let Some(next) = next {
                        sleep.as_mut().reset(clock.madsim_instant(next));
                    }
                    let sleep = next.map(|_| sleep.as_mut());
                    wait_for_event(guests, sleep, requested_at.is_some()).await;
                }
            }
        });
    }
}

impl Drop for GuestRuntime {
    /// Tasks that are still running would keep the runtime alive.
    fn drop(&mut self) {
        let Self { runtime, guests, .. } = self;
        runtime.block_on(async {
            guests.iter_mut().for_each(Guest::stop);
            madsim::task::yield_now().await;
        });
        guests.iter().for_each(|guest| guest.endpoint.clear());
    }
}

fn any_request(guests: &[Guest]) -> bool {
    guests.iter().any(|guest| guest.endpoint.lock().needs_runtime())
}

fn perform_requests(driver: &mut impl GuestDriver, guests: &[Guest], at: Instant) {
    driver.world().advance_to(at);
    for guest in guests {
        if guest.endpoint.lock().take_wake() {
            driver.world().wake(guest.node);
        }
    }
    for guest in guests {
        let exit = guest.endpoint.lock().take_exit();
        if let Some(result) = exit {
            driver.guest_exited(guest.node, result);
        }
    }
}

/// Waits for the timer, or for a guest's first request.
async fn wait_for_event(guests: &[Guest], mut sleep: Option<Pin<&mut Sleep>>, is_requested: bool) {
    poll_fn(|cx| {
        if !is_requested && any_request(guests) {
            return Poll::Ready(());
        }
        for guest in guests {
            guest.endpoint.lock().set_runtime(cx.waker().clone());
        }
        sleep.as_mut().map_or(Poll::Pending, |sleep| sleep.as_mut().poll(cx))
    })
    .await;
}

impl Guest {
    /// Starts, pauses, resumes or stops the program to match the state of its node.
    fn follow_node<M: Machine>(&mut self, world: &World<M>) {
        let is_alive = world.machine(self.node).is_some();
        let current = world.incarnation(self.node);
        if let GuestState::Running { incarnation, .. } = self.state
            && (!is_alive || incarnation != current)
        {
            self.stop();
        }
        if !is_alive {
            return;
        }
        let pause = !world.is_up(self.node);
        match &mut self.state {
            GuestState::Stopped => self.start(current),
            GuestState::Running { task_node, is_paused, .. } if *is_paused != pause => {
                let handle = Handle::current();
                if pause {
                    handle.pause(*task_node)
                } else {
                    handle.resume(*task_node)
                }
                *is_paused = pause;
            }
            GuestState::Running { .. } => {}
        }
    }

    fn start(&mut self, incarnation: u64) {
        let task_node = Handle::current().create_node().build();
        let program = Arc::clone(&self.program);
        let endpoint = self.endpoint.clone();
        task_node.spawn(async move {
            let network = GuestNetwork(endpoint.clone());
            let mut process = pin!(async move { program(network).await });
            let result = poll_fn(|cx| {
                catch_unwind(AssertUnwindSafe(|| process.as_mut().poll(cx))).unwrap_or_else(
                    |panic| Poll::Ready(Err(format!("panicked: {}", panic_message(&*panic)))),
                )
            });
            let result = result.await;
            endpoint.lock().set_exit(result);
        });
        let task_node = task_node.id();
        self.state = GuestState::Running { task_node, incarnation, is_paused: false };
    }

    fn stop(&mut self) {
        if let GuestState::Running { task_node, .. } = self.state {
            Handle::current().kill(task_node);
            self.state = GuestState::Stopped;
        }
    }
}

/// Converts between simulated time and madsim's clock, which started at the same moment.
struct SharedClock {
    time: TimeHandle,
    started_at: Duration,
    world_start: Instant,
}

impl SharedClock {
    /// Starts both clocks now. Must be called inside a runtime.
    fn new(world_start: Instant) -> Self {
        let time = TimeHandle::current();
        let started_at = time.elapsed();
        Self { time, started_at, world_start }
    }

    fn rounded_down(&self) -> Instant {
        self.world_start + micros(self.elapsed().as_micros())
    }

    fn rounded_up(&self) -> Instant {
        self.world_start + micros(self.elapsed().as_nanos().div_ceil(1_000))
    }

    fn elapsed(&self) -> Duration {
        self.time.elapsed() - self.started_at
    }

    /// Converts `at` to madsim's clock, clamped so that it is never in the past.
    fn madsim_instant(&self, at: Instant) -> std::time::Instant {
        let since_start = at.as_micros().saturating_sub(self.world_start.as_micros());
        let remaining = Duration::from_micros(since_start).saturating_sub(self.elapsed());
        self.time.now_instant() + remaining
    }
}

fn micros(micros: u128) -> machine::Duration {
    machine::Duration::from_micros(micros as u64)
}
