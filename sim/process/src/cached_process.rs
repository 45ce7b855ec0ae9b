//! Skips the work that a program has already done in an earlier run.
//!
//! On the simulated clock, a program is a function of its inputs. The cache is a tree of the inputs
//! that earlier processes received, with their effects. As long as a new process receives known
//! inputs, it does not exist: the caller gets the recorded effects. At the first new input, the
//! process is restored from the latest snapshot on its path, and catches up from there.
//!
//! The caller cannot tell the difference, so a database still receives every query. The one
//! exception is the wall clock: see [`CLOCK_SKEW_MAX`].

use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;
use std::sync::{Arc, Mutex, MutexGuard, Weak};
use std::{io, time};

use bytes::Bytes;
use machine::{Duration, Instant, WallTime};

use crate::driver::{FileUse, Snapshot};
use crate::effect::{Effect, Socket};
use crate::launch::{Clock, Launch};
use crate::process::Process;
use crate::sandbox::Sandbox;

/// Processes that start within the same period of this length share a tree, and the wall clock of
/// the first one.
const CLOCK_SKEW_MAX: Duration = Duration::from_secs(30);
/// The real time that a snapshot must save: at a branch of the tree, and anywhere else.
const BRANCH_SAVING: time::Duration = time::Duration::from_millis(if cfg!(test) { 0 } else { 40 });
const OTHER_SAVING: time::Duration = time::Duration::from_millis(1_000);
/// The limit for each of the two lists of snapshots.
const SNAPSHOTS_MAX: usize = 12;
/// The number of steps that one process adds to the tree.
const NEW_STEPS_MAX: usize = 4_000;

/// What the caller does to a process. See the methods of [`Process`].
#[derive(Clone, PartialEq, Eq)]
pub enum ProcessInput {
    Send(Socket, Bytes),
    Close(Socket),
    Connect(Socket, u16),
    Terminate,
}

/// One call of [`Process::run`]. Times are relative to the start of the process.
#[derive(PartialEq, Eq)]
struct CachedStep {
    inputs: Vec<ProcessInput>,
    now: Instant,
    wall_us: u64,
}

type SharedSnapshot = Mutex<Box<dyn Snapshot>>;

struct Node {
    step: CachedStep,
    effects: Vec<Effect>,
    wake_at: Option<Instant>,
    files: FileUse,
    /// The state after the step.
    snapshot: Mutex<Weak<SharedSnapshot>>,
    id: usize,
}

impl Node {
    fn has_request(&self) -> bool {
        self.effects
            .iter()
            .any(|effect| matches!(effect, Effect::Connected { .. } | Effect::Sent { .. }))
    }
}

#[derive(Default)]
struct Trees {
    /// The id and the wall-clock start of each tree, keyed by a description of the launch.
    roots: BTreeMap<String, (usize, WallTime)>,
    /// The children of each root and node, by id.
    children: Vec<Vec<Arc<Node>>>,
    /// In both lists, the least recently used snapshot is first. A new snapshot cannot displace one
    /// that has proven useful.
    unused: VecDeque<Arc<SharedSnapshot>>,
    used: VecDeque<Arc<SharedSnapshot>>,
    restores: u64,
    is_disabled: bool,
}

impl Trees {
    fn new_id(&mut self) -> usize {
        self.children.push(Vec::new());
        self.children.len() - 1
    }

    fn mark_used(&mut self, snapshot: Arc<SharedSnapshot>) {
        for list in [&mut self.unused, &mut self.used] {
            list.retain(|other| !Arc::ptr_eq(other, &snapshot));
        }
        keep(&mut self.used, snapshot);
        self.restores += 1;
    }
}

fn keep(list: &mut VecDeque<Arc<SharedSnapshot>>, snapshot: Arc<SharedSnapshot>) {
    list.push_back(snapshot);
    if list.len() > SNAPSHOTS_MAX {
        list.pop_front();
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().expect("no thread panics while it holds the lock")
}

/// The recorded steps and snapshots that a series of runs shares.
pub struct ProcessCache {
    trees: Mutex<Trees>,
    store: Sandbox,
}

impl ProcessCache {
    pub fn new() -> io::Result<Self> {
        Ok(Self { trees: Mutex::default(), store: Sandbox::new()? })
    }

    /// The number of processes that were restored from a snapshot.
    pub fn restores(&self) -> u64 {
        lock(&self.trees).restores
    }

    /// Whether a process did not repeat its recorded effects. Later processes start from scratch.
    pub fn is_disabled(&self) -> bool {
        lock(&self.trees).is_disabled
    }
}

/// A process's position in the cache.
struct Cursor {
    cache: Arc<ProcessCache>,
    root: usize,
    path: Vec<Arc<Node>>,
    new_steps: usize,
    snapshots: u32,
    /// The real time that the process has run since the last snapshot on its path.
    unsaved: time::Duration,
}

impl Cursor {
    fn id(&self) -> usize {
        self.path.last().map_or(self.root, |node| node.id)
    }

    fn save_if_worth(&mut self, saving: time::Duration, process: &mut Process, node: &Node) {
        if self.unsaved <= saving {
            return;
        }
        let Some(snapshot) = process.snapshot(self.cache.store.dir()) else {
            // Try again soon, but not at every step.
            self.unsaved = saving.mul_f32(0.95);
            return;
        };
        let snapshot = Arc::new(Mutex::new(snapshot));
        *lock(&node.snapshot) = Arc::downgrade(&snapshot);
        keep(&mut lock(&self.cache.trees).unused, snapshot);
        self.unsaved = time::Duration::ZERO;
        self.snapshots += 1;
    }
}

/// A [`Process`] that can use a [`ProcessCache`].
pub struct CachedProcess {
    /// Exactly one of `launch` and `process` is set, unless the process could not be started.
    launch: Option<Launch>,
    process: Option<Process>,
    sandbox: Rc<Sandbox>,
    cursor: Option<Cursor>,
    inputs: Vec<ProcessInput>,
    started_at: Instant,
    /// The wall-clock time at the start, for the caller and for the program.
    caller_wall: WallTime,
    program_wall: WallTime,
    wake_at: Option<Instant>,
}

impl CachedProcess {
    /// Fails if the program cannot be executed.
    pub fn spawn(
        launch: Launch,
        sandbox: Rc<Sandbox>,
        cache: Option<Arc<ProcessCache>>,
        now: Instant,
        wall: WallTime,
    ) -> io::Result<Self> {
        let mut program_wall = wall;
        let mut is_known = false;
        let cache =
            cache.filter(|cache| launch.ports.clock == Clock::Simulated && !cache.is_disabled());
        let cursor = cache.map(|cache| {
            let Launch { command, variables, seed, first_report_delay, .. } = &launch;
            let period = wall.as_micros() / CLOCK_SKEW_MAX.as_micros();
            let key = format!("{:?}", (command, variables, seed, first_report_delay, period));
            let mut trees = lock(&cache.trees);
            let new_root = (trees.new_id(), wall);
            let root;
            (root, program_wall) = *trees.roots.entry(key).or_insert(new_root);
            is_known = !trees.children[root].is_empty();
            drop(trees);
            Cursor {
                cache,
                root,
                path: Vec::new(),
                new_steps: 0,
                snapshots: 0,
                unsaved: time::Duration::ZERO,
            }
        });
        let (launch, process) = if is_known {
            (Some(launch), None)
        } else {
            (None, Some(Process::spawn(launch, &sandbox)?))
        };
        Ok(Self {
            launch,
            process,
            sandbox,
            cursor,
            inputs: Vec::new(),
            started_at: now,
            caller_wall: wall,
            program_wall,
            wake_at: Some(Instant::ZERO),
        })
    }

    /// Queues an input for the next `run`.
    pub fn push(&mut self, input: ProcessInput) {
        self.inputs.push(input);
    }

    /// See [`Process::run`]. Does nothing before [`Self::wake_at`].
    pub fn run(&mut self, now: Instant, wall: WallTime) -> Vec<Effect> {
        if self.wake_at().is_none_or(|at| now < at) {
            return Vec::new();
        }
        let step = CachedStep {
            inputs: std::mem::take(&mut self.inputs),
            now: Instant::ZERO + now.duration_since(self.started_at),
            wall_us: wall.as_micros().wrapping_sub(self.caller_wall.as_micros()),
        };
        if let Some(node) = self.follow(&step) {
            self.wake_at = node.wake_at;
            return node.effects.clone();
        }
        if let Some(launch) = self.launch.take() {
            let cancellation = launch.cancellation.clone();
            self.process = self.catch_up(launch);
            if cancellation.is_cancelled() {
                // An interrupted catch-up is no reason to disable the cache.
                self.cursor = None;
            }
        }
        let Some(process) = &mut self.process else {
            self.cursor.iter().for_each(|cursor| lock(&cursor.cache.trees).is_disabled = true);
            self.wake_at = None;
            return vec![Effect::Escaped("did not repeat an earlier run".to_owned())];
        };
        let (effects, files, cost) = execute(process, &step, self.program_wall);
        self.wake_at = process.wake_at();
        // Files that outlive the process are inputs and effects that the tree does not record.
        self.cursor.take_if(|cursor| {
            files.has_shared_files
                || cursor.new_steps == NEW_STEPS_MAX
                || step.inputs.contains(&ProcessInput::Terminate)
                || matches!(effects.last(), Some(Effect::Escaped(_)))
        });
        if let Some(cursor) = &mut self.cursor {
            let mut trees = lock(&cursor.cache.trees);
            let node = Arc::new(Node {
                step,
                effects: effects.clone(),
                wake_at: self.wake_at,
                files,
                snapshot: Mutex::default(),
                id: trees.new_id(),
            });
            trees.children[cursor.id()].push(node.clone());
            drop(trees);
            cursor.unsaved += cost;
            // A later run can only differ in a response, and rarely takes a later branch twice.
            if cursor.new_steps == cursor.path.len() && node.has_request() {
                cursor.save_if_worth(OTHER_SAVING * (1 + cursor.snapshots), process, &node);
            }
            cursor.new_steps += 1;
            cursor.path.push(node);
        }
        effects
    }

    /// Moves to the recorded step, if there is one and the process does not exist yet.
    fn follow(&mut self, step: &CachedStep) -> Option<Arc<Node>> {
        let cursor = self.cursor.as_mut().filter(|_| self.launch.is_some())?;
        let trees = lock(&cursor.cache.trees);
        let node = trees.children[cursor.id()].iter().find(|node| node.step == *step)?;
        let private = self.sandbox.private_files();
        let FileUse { opened, inspected, .. } = &node.files;
        if opened.iter().chain(inspected).any(|path| private.is_redirected(path))
            || opened.iter().any(|path| private.has_changed_entries(path))
        {
            return None;
        }
        cursor.path.push(node.clone());
        Some(node.clone())
    }

    /// Creates the process in the state after the steps so far. Returns `None` if that fails.
    fn catch_up(&mut self, launch: Launch) -> Option<Process> {
        let cursor = self.cursor.as_mut()?;
        let path = cursor.path.clone();
        let saved =
            |(index, node): (usize, &Arc<Node>)| Some((index, lock(&node.snapshot).upgrade()?));
        let (mut process, remaining) = match path.iter().enumerate().rev().find_map(saved) {
            Some((index, snapshot)) => {
                let process = Process::restore(&mut **lock(&snapshot), launch, &self.sandbox)?;
                lock(&cursor.cache.trees).mark_used(snapshot);
                (process, &path[index + 1..])
            }
            None => (Process::spawn(launch, &self.sandbox).ok()?, &path[..]),
        };
        for node in remaining {
            let (effects, _, cost) = execute(&mut process, &node.step, self.program_wall);
            // Log lines may contain real measurements, such as the free memory.
            let is_compared = |effect: &&Effect| !matches!(effect, Effect::Printed(_));
            if effects.iter().filter(is_compared).ne(node.effects.iter().filter(is_compared)) {
                return None;
            }
            cursor.unsaved += cost;
            let saving = if node.id == cursor.id() { BRANCH_SAVING } else { OTHER_SAVING };
            if node.id == cursor.id() || node.has_request() {
                cursor.save_if_worth(saving, &mut process, node);
            }
        }
        Some(process)
    }

    /// The time at which `run` should next be called, which may be in the past.
    pub fn wake_at(&self) -> Option<Instant> {
        if !self.inputs.is_empty() {
            return Some(self.started_at);
        }
        self.wake_at.map(|at| self.started_at + at.duration_since(Instant::ZERO))
    }

    /// See [`Process::pause`].
    pub fn pause(&self) {
        self.process.iter().for_each(Process::pause);
    }

    pub fn resume(&self) {
        self.process.iter().for_each(Process::resume);
    }

    /// See [`Process::kill`].
    pub fn kill(self) -> Vec<String> {
        self.process.map(|mut process| process.kill()).unwrap_or_default()
    }
}

/// Also returns the real time that the step took.
fn execute(
    process: &mut Process,
    step: &CachedStep,
    start: WallTime,
) -> (Vec<Effect>, FileUse, time::Duration) {
    let started = time::Instant::now();
    for input in &step.inputs {
        match input {
            ProcessInput::Send(socket, bytes) => process.send(*socket, bytes),
            ProcessInput::Close(socket) => process.close(*socket),
            ProcessInput::Connect(socket, port) => process.connect(*socket, *port),
            ProcessInput::Terminate => process.terminate(),
        }
    }
    let wall = WallTime::from_micros(start.as_micros().wrapping_add(step.wall_us));
    let effects = process.run(step.now, wall);
    (effects, process.take_file_use(), started.elapsed())
}
