//! The calls of guests to disks, sockets and clients, and the points around them at which a step
//! can fire.
//!
//! At a point for which a step waits, the process *halts*: this call and all later ones wait until
//! the simulation has executed the step.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::panic::Location;
use std::task::{Context, Poll, ready};

use machine::Rng;
use world::guests::GuestEvent;

use crate::process::{Process, ProcessId, Waiters};
use crate::state::{RunState, intern};

/// The most polls and calls of one process at one simulated time.
const WORK_PER_INSTANT_MAX: u64 = 1_000_000;
/// A task that could continue with its sockets yields after at most this many calls, as it does
/// after tokio's budget of 128. Each process has one of the limits.
const CALLS_PER_YIELD: [u64; 3] = [4, 32, 128];

/// A call that a guest makes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Call {
    /// Such as `sync` or `commit`.
    pub(crate) operation: &'static str,
    /// A path, an address or a topic.
    pub(crate) object: String,
    /// The new path, for a rename.
    pub(crate) renames_to: Option<String>,
    pub(crate) place: &'static Location<'static>,
    pub(crate) is_disk_call: bool,
    /// Whether the caller loses a result if it is cancelled while the process halts after the call.
    is_cancel_safe: bool,
}

impl Call {
    /// A call over the network, made by the caller of this function.
    #[track_caller]
    pub fn new(operation: &'static str, object: &str) -> Self {
        Self::at(Location::caller(), operation, object)
    }

    pub(crate) fn at(
        place: &'static Location<'static>,
        operation: &'static str,
        object: &str,
    ) -> Self {
        let object = object.to_owned();
        Self {
            operation,
            object,
            renames_to: None,
            place,
            is_disk_call: false,
            is_cancel_safe: false,
        }
    }

    pub(crate) fn on_disk(self) -> Self {
        Self { is_disk_call: true, ..self }
    }

    /// A pause after this call does not hold back its result, and begins at the next call or wait.
    pub fn cancel_safe(self) -> Self {
        Self { is_cancel_safe: true, ..self }
    }

    /// Makes the call. `describe` words its result for reports, or returns `None` if it has done
    /// nothing, such as a poll without records.
    pub async fn run<R>(
        self,
        call: impl Future<Output = R>,
        describe: impl FnOnce(&R) -> Option<String>,
    ) -> R {
        let id = ProcessId::current();
        if !id.with(|process| process.calls.is_observed) {
            return call.await;
        }
        poll_fn(|cx| id.with(|process| process.poll_before(&self, cx))).await;
        let entry = id.with(|process| process.begin(&self));

        let result = call.await;
        let description = describe(&result);
        let must_wait = id.with(|process| {
            process.returned(&self, entry, description);
            !self.is_cancel_safe || process.calls.is_doomed
        });
        if must_wait {
            poll_fn(|cx| id.with(|process| process.calls.poll_halt(cx))).await;
        }
        result
    }

    /// The name of the coverage point before or after the call. It contains no source line, so that
    /// a saved scenario still applies when the code has been fixed.
    pub(crate) fn point(&self, guest: &str, is_before: bool) -> String {
        let moment = if is_before { "before" } else { "after" };
        let mut name = format!("{guest}: {moment} {} ", self.operation);
        // The numbers in a path, such as that of a log segment, differ between runs.
        let is_path = self.object.starts_with('/');
        for letter in self.object.chars() {
            if !is_path || !letter.is_ascii_digit() {
                name.push(letter);
            } else if !name.ends_with('#') {
                name.push('#');
            }
        }
        name
    }
}

/// The scheduling of one process's calls.
pub(crate) struct Calls {
    /// Whether the run is recorded, or a step waits for a point. Otherwise calls are not described.
    pub is_observed: bool,
    pub rng: Rng,
    calls_per_yield: u64,
    calls_until_yield: u64,
    /// The tasks that wait, while the process halts.
    halted: Option<Waiters>,
    /// Whether the halt ends in a crash, so that no call needs to return any more.
    is_doomed: bool,
    /// Whether a step that waited for this process has made its disk fail.
    pub expects_disk_error: bool,
    /// The time to which `work` and `visits` refer.
    instant: machine::Instant,
    /// The number of polls and calls.
    work: u64,
    /// How often each point was passed.
    visits: BTreeMap<String, u64>,
}

impl Calls {
    pub fn new(is_observed: bool, mut rng: Rng) -> Self {
        let calls_per_yield = *rng.choose(&CALLS_PER_YIELD).expect("the list is not empty");
        Self {
            is_observed,
            calls_per_yield,
            calls_until_yield: rng.below(calls_per_yield),
            rng,
            halted: None,
            is_doomed: false,
            expects_disk_error: false,
            instant: machine::Instant::ZERO,
            work: 0,
            visits: BTreeMap::new(),
        }
    }

    /// Ends a halt.
    pub fn begin_turn(&mut self, now: machine::Instant) {
        assert!(!self.is_doomed, "a step was to crash this process");
        if let Some(mut waiters) = self.halted.take() {
            waiters.wake();
        }
        if std::mem::replace(&mut self.instant, now) != now {
            self.work = 0;
            self.visits.clear();
        }
    }

    /// The coverage point of the next visit. Most calls take no time, so the time alone does not
    /// tell their visits apart.
    fn next_visit(&self, point: &str) -> String {
        match self.visits.get(point) {
            None => point.to_owned(),
            Some(count) => format!("{point} ({})", count + 1),
        }
    }

    fn visit(&mut self, point: String) -> String {
        let visit = self.next_visit(&point);
        *self.visits.entry(point).or_default() += 1;
        visit
    }

    fn poll_halt(&mut self, cx: &Context<'_>) -> Poll<()> {
        let Some(waiters) = &mut self.halted else { return Poll::Ready(()) };
        waiters.add(cx);
        Poll::Pending
    }

    /// Begins a call on a socket that is ready. Now and then it lets other tasks run first, which
    /// varies their order with the seed.
    pub fn poll_turn(&mut self, cx: &Context<'_>) -> Poll<()> {
        ready!(self.poll_halt(cx));
        self.work += 1;
        if self.calls_until_yield > 0 {
            self.calls_until_yield -= 1;
            return Poll::Ready(());
        }
        self.calls_until_yield = self.rng.between(1, self.calls_per_yield);
        cx.waker().wake_by_ref();
        Poll::Pending
    }
}

impl Process {
    /// Halts the process if a step waits for this point. Returns whether it does.
    pub fn pass(&mut self, point: &str) -> bool {
        let fired = RunState::with(|run| {
            let mut awaited = run.awaited_points.borrow_mut();
            let now = run.now.get();
            Vec::from_iter(awaited.extract_if(.., |it| it.name == point && it.times.contains(&now)))
        });
        if fired.is_empty() {
            return false;
        }
        let own = Some(&self.guest.name);
        self.calls.is_doomed |= fired.iter().any(|it| it.crashes.as_ref() == own);
        self.calls.expects_disk_error |= fired.iter().any(|it| it.fails_disk_of.as_ref() == own);
        self.calls.halted.get_or_insert_default();
        self.emit(GuestEvent::Reached(intern(point)));
        self.note_halt();
        self.set_due();
        true
    }

    /// Is ready when the call may begin.
    pub fn poll_before(&mut self, call: &Call, cx: &Context<'_>) -> Poll<()> {
        ready!(self.calls.poll_halt(cx));
        self.pass(&self.calls.next_visit(&call.point(&self.guest.name, true)));
        self.calls.poll_halt(cx)
    }

    /// Records that a call begins after [`Self::poll_before`]. Returns its journal entry.
    pub fn begin(&mut self, call: &Call) -> Option<usize> {
        let point = self.calls.visit(call.point(&self.guest.name, true));
        self.note_call(call, Some(point))
    }

    fn returned(&mut self, call: &Call, entry: Option<usize>, description: Option<String>) {
        let Some(description) = description else { return self.note_result(entry, None) };
        let point = self.calls.visit(call.point(&self.guest.name, false));
        self.note_result(entry, Some((point.clone(), description)));
        self.pass(&point);
    }

    /// Records a call that has taken effect without waiting. `has_point_before` is whether it began
    /// with [`Self::poll_before`]. It never returns if the process crashes just after it.
    pub fn called(&mut self, call: &Call, has_point_before: bool, description: String) -> Poll<()> {
        let entry = if has_point_before { self.begin(call) } else { self.note_call(call, None) };
        self.returned(call, entry, Some(description));
        if self.calls.is_doomed { Poll::Pending } else { Poll::Ready(()) }
    }

    /// Ends the process as a failed server ends in production, if it is giving up on a disk error
    /// that was aimed at one of its calls. Returns whether it does.
    pub fn exit_after_disk_error(&mut self, why: &str) -> bool {
        let gives_up = self.calls.expects_disk_error && self.files.has_failed && !self.has_ended();
        if gives_up {
            self.note(|| format!("exits: {why}"), None);
            self.request(|_, cx| cx.exit(1, "gave up on a disk error"));
            self.end(crate::process::Phase::Killed);
        }
        gives_up
    }

    /// Fails the run if the process keeps the simulated time from advancing.
    pub fn count_work(&mut self, polls: u64) {
        self.calls.work += polls;
        if self.calls.work > WORK_PER_INSTANT_MAX {
            self.fail(
                "spins",
                "spins: its tasks were polled or made a call a million times without waiting, so \
                 the simulated clock cannot advance. Sleep in the loop, or wait for an event",
            );
        }
    }
}

/// Words the result of a call whose value does not matter.
pub fn describe_result<T, E: std::fmt::Display>(result: &Result<T, E>) -> Option<String> {
    Some(result.as_ref().err().map(|error| format!("failed: {error}")).unwrap_or_default())
}
