//! The builder for a step: when it fires, and the options of its action.

use std::marker::PhantomData;

use cluster::migration::MetadataMode;
use kafka_proxy::{Moment, RequestPattern};
use kafka_wire::Api;
use machine::Instant;

use super::support::{Errors, collect_errors, setters, take};
use super::{ConditionArg, Nodes, Setting};
use crate::action::{Action, ActionKind};
use crate::admin::{AdminAction, AdminToolCommand};
use crate::file_context::NOWHERE;
use crate::node_change::NodeChange;
use crate::request::RequestEntry;
use crate::roll::{Gate, Roll, RollOrder};
use crate::selector::Selector;
use crate::step::{StepEntry, TimeKeys, default_id, trigger_key};
use crate::table_reader::TableReader;
use crate::time::{TimePoint, TimeSpan, Window};

/// The kinds of steps that have options of their own.
pub mod kind {
    /// Any step. It only has the methods that say when it fires.
    #[derive(Clone, Copy, Debug)]
    pub enum General {}

    /// A restart.
    #[derive(Clone, Copy, Debug)]
    pub enum Restart {}

    /// A rolling restart.
    #[derive(Clone, Copy, Debug)]
    pub enum Roll {}

    /// A command of an admin tool.
    #[derive(Clone, Copy, Debug)]
    pub enum Admin {}

    /// The start or the cancellation of a reassignment.
    #[derive(Clone, Copy, Debug)]
    pub enum Reassignment {}

    /// Steps that can start nodes with another version or other settings.
    pub trait StartsNodes {}
    impl StartsNodes for Restart {}
    impl StartsNodes for Roll {}

    /// Steps that run an admin tool.
    pub trait RunsTool {}
    impl RunsTool for Admin {}
    impl RunsTool for Reassignment {}
}

/// An entry of `steps`. It needs a time: [`Step::at`], [`Step::every`], [`Step::when`],
/// [`Step::on`], [`Step::request`] or [`Step::response`].
#[derive(Clone, Debug)]
pub struct Step<Kind = kind::General> {
    id: Option<String>,
    time: TimeKeys,
    action: Action,
    undo_after: Option<machine::Duration>,
    is_best_effort: bool,
    pub(super) errors: Errors,
    kind: PhantomData<Kind>,
}

impl<Kind> Step<Kind> {
    pub(super) fn new(kind: ActionKind, nodes: impl Into<Nodes>) -> Self {
        let step = Self {
            id: None,
            time: TimeKeys::default(),
            action: Action::new(kind, Selector::NOBODY),
            undo_after: None,
            is_best_effort: false,
            errors: Errors::new(),
            kind: PhantomData,
        };
        step.with_targets(nodes)
    }

    fn with_targets(mut self, nodes: impl Into<Nodes>) -> Self {
        self.action.targets = take(nodes.into().0, &mut self.errors).unwrap_or(Selector::NOBODY);
        self
    }

    pub(super) fn with_peers(mut self, nodes: impl Into<Nodes>) -> Self {
        self.action.peers = take(nodes.into().0, &mut self.errors);
        self
    }

    setters! {
        /// The id of the step. Other steps, expectations and selectors refer to it.
        id(id: &str) => id = Some(id.to_owned());
        /// Fires once, at a time or within a window: `secs(15)`, `secs(15)..=secs(18)`,
        /// `time_of("down") + secs(5)`.
        at(window: impl Into<Window>) => time.at = Some(window.into().into());
        /// Fires with this period.
        every(period: impl Into<TimeSpan>) => time.every = Some(period.into().0.into());
        /// Fires as soon as a node reaches this coverage point.
        on(mark: &str) => time.on = Some(mark.to_owned().into());
        /// Fires as soon as a client has sent this request.
        request(request: Request) => time.request = Some(request.at(Moment::Request).into());
        /// Fires just before a client gets the response to this request.
        response(request: Request) => time.request = Some(request.at(Moment::Response).into());
        /// The time of the first repetition, or from when to wait for a coverage point or request.
        starting(time: impl Into<TimePoint>) => time.starting = Some(time.into().into());
        /// How often a repeated or conditional step fires at most.
        times(count: u64) => time.times = Some(count);
        /// For how long to wait for the coverage point.
        within(span: impl Into<TimeSpan>) => time.within = Some(span.into().0);
        /// The delay after the condition, the coverage point or the request.
        after(span: impl Into<TimeSpan>) => time.after = Some(span.into().0);
        /// Undoes the step after this time (`for`). A fault of requests goes on for this time.
        lasting(span: impl Into<TimeSpan>) => undo_after = Some(span.into().0);
        /// Whether the step does what it can at that moment, and may have no effect.
        best_effort(is_set: bool) => is_best_effort = is_set;
    }

    /// Fires as soon as this condition is true.
    #[must_use]
    pub fn when(mut self, condition: impl Into<ConditionArg>) -> Self {
        self.time.when = take(condition.into().0, &mut self.errors);
        self
    }

    /// The same step without its time, to fire at the start of the run.
    #[must_use]
    pub fn immediately(self) -> Self {
        Self { time: TimeKeys::default(), ..self }.at(TimePoint::START)
    }

    /// The same step without the methods of its kind, so that it can be in a list with others.
    pub fn general(self) -> Step {
        let Self { id, time, action, undo_after, is_best_effort, errors, .. } = self;
        Step { id, time, action, undo_after, is_best_effort, errors, kind: PhantomData }
    }

    /// `number` is the position of the step, from 1.
    pub(super) fn finish(mut self, number: usize, errors: &mut Errors) -> Option<StepEntry> {
        if !self.errors.is_empty() {
            errors.append(&mut self.errors);
            return None;
        }
        let id = self.id.unwrap_or_else(|| default_id(number));
        let mut when = None;
        collect_errors(errors, |cx| {
            TableReader::check_value(cx, &NOWHERE, Some(("step", &id)), |fields| {
                let key = trigger_key(|key| self.time.has(key), fields);
                when = key.and_then(|key| self.time.resolve(key, fields));
            });
        });
        if let ActionKind::Request { lasts, .. } = &mut self.action.kind {
            *lasts = self.undo_after.take().unwrap_or_default();
        }
        self.action.change.take_if(|change| **change == NodeChange::default());
        Some(StepEntry {
            id: id.into(),
            when: when?,
            action: self.action,
            undo_after: self.undo_after,
            is_best_effort: self.is_best_effort,
            span: NOWHERE,
        })
    }
}

impl<Kind: kind::StartsNodes> Step<Kind> {
    /// The release with which the nodes start, such as `4.0`.
    #[must_use]
    pub fn kafka_version(self, name: &str) -> Self {
        self.with_change(|change| change.kafka_version = Some(name.to_owned()))
    }

    /// A key of `server.properties` with which the nodes start.
    #[must_use]
    pub fn kafka_config(self, key: &str, value: impl Into<Setting>) -> Self {
        let value = Some(value.into().for_kafka());
        self.with_change(|change| _ = change.kafka_config.insert(key.to_owned(), value))
    }

    /// A key of `server.properties` that the nodes no longer have.
    #[must_use]
    pub fn remove_config(self, key: &str) -> Self {
        self.with_change(|change| _ = change.kafka_config.insert(key.to_owned(), None))
    }

    /// Whether the nodes get another IP address.
    #[must_use]
    pub fn new_address(self, is_set: bool) -> Self {
        self.with_change(|change| change.has_new_address = is_set)
    }

    /// The configuration of the nodes in a migration.
    #[must_use]
    pub fn mode(self, mode: MetadataMode) -> Self {
        self.with_change(|change| change.mode = Some(mode))
    }

    fn with_change(mut self, edit: impl FnOnce(&mut NodeChange)) -> Self {
        edit(self.action.change.get_or_insert_default());
        self
    }
}

impl Step<kind::Roll> {
    /// The order of the nodes.
    #[must_use]
    pub fn order(self, order: RollOrder) -> Self {
        self.with_roll(|roll| roll.order = order)
    }

    /// What must hold before each stop.
    #[must_use]
    pub fn gate(self, gate: Gate) -> Self {
        self.with_roll(|roll| roll.gate = gate)
    }

    /// The time from SIGTERM to SIGKILL.
    #[must_use]
    pub fn grace_period(self, span: impl Into<TimeSpan>) -> Self {
        self.with_roll(|roll| roll.grace_period = Some(span.into().0))
    }

    /// Whether each node comes back with an empty disk.
    #[must_use]
    pub fn wipe(self, is_set: bool) -> Self {
        self.with_roll(|roll| roll.wipes = is_set)
    }

    /// The pause after each start.
    #[must_use]
    pub fn sleep(self, span: impl Into<TimeSpan>) -> Self {
        self.with_roll(|roll| roll.sleep = span.into().0)
    }

    /// What must hold after each start.
    #[must_use]
    pub fn wait_for(self, gate: Gate) -> Self {
        self.with_roll(|roll| roll.wait_for = gate)
    }

    /// The time between two evaluations of a gate.
    #[must_use]
    pub fn interval(self, span: impl Into<TimeSpan>) -> Self {
        self.with_roll(|roll| roll.interval = span.into().0)
    }

    /// Gives up waiting for a node after this time (`timeout`).
    #[must_use]
    pub fn wait_timeout(self, span: impl Into<TimeSpan>) -> Self {
        self.with_roll(|roll| roll.timeout = Some(span.into().0))
    }

    /// Whether the roll goes on after a timeout.
    #[must_use]
    pub fn ignore_errors(self, is_set: bool) -> Self {
        self.with_roll(|roll| roll.ignores_errors = is_set)
    }

    /// Restarts these nodes instead.
    #[must_use]
    pub fn nodes(self, nodes: impl Into<Nodes>) -> Self {
        self.with_targets(nodes)
    }

    fn with_roll(mut self, edit: impl FnOnce(&mut Roll)) -> Self {
        let ActionKind::Roll(roll) = &mut self.action.kind else { unreachable!("it is a roll") };
        edit(roll);
        self
    }
}

impl<Kind: kind::RunsTool> Step<Kind> {
    /// `--bootstrap-server`, instead of all brokers.
    #[must_use]
    pub fn bootstrap(self, addresses: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.with_admin(|admin| admin.bootstrap = addresses.into_iter().map(Into::into).collect())
    }

    /// The timeout of the command.
    #[must_use]
    pub fn timeout(self, span: impl Into<TimeSpan>) -> Self {
        self.with_admin(|admin| admin.timeout = Some(span.into().0))
    }

    /// The exit code with which the command must end.
    #[must_use]
    pub fn expect_exit(self, code: u8) -> Self {
        self.with_admin(|admin| admin.expect_exit = Some(code.into()))
    }

    /// Adds a text that the output of the command must contain.
    #[must_use]
    pub fn expect_output(self, text: &str) -> Self {
        self.with_admin(|admin| admin.expected_output.push(text.to_owned()))
    }

    fn with_admin(mut self, edit: impl FnOnce(&mut AdminAction)) -> Self {
        let ActionKind::Admin(admin) = &mut self.action.kind else {
            unreachable!("it runs a tool")
        };
        edit(admin);
        self
    }
}

impl Step<kind::Reassignment> {
    /// The partition with which the new replicas begin, or the only one to cancel.
    #[must_use]
    pub fn partition(self, first: i32) -> Self {
        self.with_admin(|admin| {
            if let AdminToolCommand::ReassignPartitions { replicas, .. } = &mut admin.command {
                let mut targets: Vec<_> = std::mem::take(replicas).into_values().collect();
                targets.resize(targets.len().max(1), None);
                replicas.extend((first..=i32::MAX).zip(targets));
            }
        })
    }

    /// Whether it sends the request of the admin client, which may name brokers that are down.
    #[must_use]
    pub fn admin_client(self, is_set: bool) -> Self {
        self.with_admin(|admin| {
            if let AdminToolCommand::ReassignPartitions { is_admin_client, .. } = &mut admin.command
            {
                *is_admin_client = is_set;
            }
        })
    }

    /// Limits the reassignment to this many bytes per second for each broker.
    #[must_use]
    pub fn throttle(self, bytes: u64) -> Self {
        self.with_admin(|admin| {
            if let AdminToolCommand::ReassignPartitions { throttle, .. } = &mut admin.command {
                *throttle = Some(bytes);
            }
        })
    }
}

/// The request that a step waits for; see [`request`].
#[derive(Clone, Debug)]
pub struct Request {
    pub(super) api: Api,
    sender: Option<String>,
    topic: Option<String>,
    nth: u64,
}

/// The first request of this API from any client.
pub fn request(api: Api) -> Request {
    Request { api, sender: None, topic: None, nth: 1 }
}

impl Request {
    setters! {
        /// Only requests of this client, group or application.
        from(name: &str) => sender = Some(name.to_owned());
        /// Only requests that name this topic.
        topic(name: &str) => topic = Some(name.to_owned());
        /// Which of them, from 1.
        nth(number: u64) => nth = number;
    }

    fn at(self, moment: Moment) -> RequestEntry {
        let Self { api, sender, topic, nth } = self;
        let name = api.name().to_owned();
        let pattern = RequestPattern { moment, api: name, topic, nth, starting: Instant::ZERO };
        RequestEntry { api, pattern, from: sender }
    }
}
