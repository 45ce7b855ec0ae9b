//! The expectations of a scenario: one function for each key of `[expect]`.

use super::support::{Errors, collect_errors, setters, take};
use super::{ClientOperation, ConditionArg, Nodes};
use crate::expect::{
    Expectations, ExpectedOutage, ExpectedRecovery, LossCause, LossEntry, OutageEnd, RecoveryPhase,
    find_known,
};
use crate::expression::condition::StatedCondition;
use crate::syntax::file_context::{Located, Span};
use crate::syntax::time::{DurationRange, TimePoint, TimeSpan, Window};

/// One entry of `[expect]`.
#[derive(Clone, Debug)]
#[must_use]
pub struct Expectation(Entry);

#[derive(Clone, Debug)]
enum Entry {
    Outage(Box<Outage>),
    Eventually(ConditionArg, Window),
    Throughout(Throughout),
    Finally(ConditionArg),
    Sometimes(String),
    Loss(LossEntry),
    MetadataLoss,
    Recovery(Recovery),
    RecoveryPhase(Recovery, Vec<String>),
    Known(String),
    NoOtherOutages,
    MaxOutage(TimeSpan),
    NoDataLoss,
    NoDuplicates,
}

impl Expectation {
    pub(super) fn add_to(self, expect: &mut Expectations, span: &Span, errors: &mut Errors) {
        match self.0 {
            Entry::Outage(outage) => {
                expect.lists_outages = true;
                expect.outages.extend(outage.finish(span, errors));
            }
            Entry::NoOtherOutages => expect.lists_outages = true,
            Entry::MaxOutage(limit) => {
                expect.outage_max = Some(expect.outage_max.unwrap_or(limit.0).min(limit.0));
            }
            Entry::NoDataLoss => expect.denies_data_loss = true,
            Entry::NoDuplicates => expect.denies_duplicates = true,
            Entry::Eventually(condition, window) => {
                expect
                    .eventually
                    .extend(stated(condition, span, errors).zip(Some(located(window, span))));
            }
            Entry::Throughout(Throughout { condition, is_true, window }) => {
                let entries = if is_true { &mut expect.always } else { &mut expect.never };
                entries.extend(stated(condition, span, errors).zip(Some(located(window, span))));
            }
            Entry::Finally(condition) => expect.finally.extend(stated(condition, span, errors)),
            Entry::Sometimes(coverage_point) => expect.sometimes.push(coverage_point),
            Entry::Loss(entry) => expect.allowed_losses.push(entry),
            Entry::MetadataLoss => expect.allows_metadata_loss = true,
            Entry::Recovery(recovery) => expect.recovery = recovery.finish(span, errors),
            Entry::RecoveryPhase(recovery, probes) => {
                expect.recovery_phase =
                    recovery.finish(span, errors).map(|goal| RecoveryPhase { goal, probes });
            }
            Entry::Known(name) => {
                let found = collect_errors(errors, |cx| find_known(&name.into(), cx));
                expect.known.extend(found.into_iter().flatten());
            }
        }
    }
}

fn stated(condition: ConditionArg, span: &Span, errors: &mut Errors) -> Option<StatedCondition> {
    let mut stated = take(condition.0, errors)?;
    stated.text.span = span.clone();
    Some(stated)
}

fn located(window: Window, span: &Span) -> Located<Window> {
    Located { value: window, span: span.clone() }
}

fn window_after(start: impl Into<TimePoint>, length: impl Into<TimeSpan>) -> Window {
    let from = start.into();
    Window { to: from.plus(length.into().0), from }
}

/// Expects that no acknowledged record and no committed metadata is lost, whatever the cause.
pub fn no_data_loss() -> Expectation {
    Expectation(Entry::NoDataLoss)
}

/// Expects that no record is stored twice, or delivered twice to a consumer group.
pub fn no_duplicates() -> Expectation {
    Expectation(Entry::NoDuplicates)
}

/// Expects that no client and no partition is unavailable for longer than `limit`.
pub fn max_outage(limit: impl Into<TimeSpan>) -> Expectation {
    Expectation(Entry::MaxOutage(limit.into()))
}

/// Expects no client outages, except those that [`outage`] lists.
pub fn no_outages() -> Expectation {
    Expectation(Entry::NoOtherOutages)
}

/// An expected outage whose start window is not set yet; see [`outage`].
#[derive(Clone, Debug)]
#[must_use]
pub struct OutageOf(ClientOperation);

/// Expects an outage of a client operation, such as `"produce(shop)"`. Any outage that is not
/// expected in this way then fails the run.
pub fn outage(operation: impl Into<ClientOperation>) -> OutageOf {
    OutageOf(operation.into())
}

impl OutageOf {
    /// The outage must begin in this window.
    pub fn begins(self, window: impl Into<Window>) -> Outage {
        Outage { is_required: true, ..self.may_begin(window) }
    }

    /// The outage may begin in this window.
    pub fn may_begin(self, window: impl Into<Window>) -> Outage {
        Outage {
            operation: self.0,
            is_required: false,
            opens: window.into(),
            closes: OutageEnd::Anytime,
            lasts: DurationRange::default(),
        }
    }
}

/// An expected outage; see [`outage`].
#[derive(Clone, Debug)]
#[must_use]
pub struct Outage {
    operation: ClientOperation,
    is_required: bool,
    opens: Window,
    closes: OutageEnd,
    lasts: DurationRange,
}

impl Outage {
    setters! {
        /// The outage ends in this window.
        ends(window: impl Into<Window>) => closes = OutageEnd::Within(window.into().into());
        /// The outage lasts at least this long.
        lasts_at_least(span: impl Into<TimeSpan>) => lasts.min = Some(span.into().0);
        /// The outage lasts at most this long.
        lasts_at_most(span: impl Into<TimeSpan>) => lasts.max = Some(span.into().0);
    }

    /// The outage ends at this time or earlier.
    pub fn ends_by(self, time: impl Into<TimePoint>) -> Self {
        self.ends(TimePoint::START..=time.into())
    }

    /// The outage lasts until the end of the run.
    pub fn never_ends(self) -> Self {
        Self { closes: OutageEnd::Never, ..self }
    }

    fn finish(mut self, span: &Span, errors: &mut Errors) -> Option<ExpectedOutage> {
        if let OutageEnd::Within(window) = &mut self.closes {
            window.span = span.clone();
        }
        let (work, clients) = take(self.operation.0, errors)?;
        Some(ExpectedOutage {
            text: format!("{work}({})", clients.join(", ")),
            work: work.to_owned(),
            clients,
            must: self.is_required,
            opens: located(self.opens, span),
            closes: self.closes,
            lasts: self.lasts,
        })
    }
}

impl From<Outage> for Expectation {
    fn from(outage: Outage) -> Self {
        Self(Entry::Outage(Box::new(outage)))
    }
}

/// An expected condition whose deadline is not set yet; see [`eventually`].
#[derive(Clone, Debug)]
#[must_use]
pub struct Eventually(ConditionArg);

/// Expects the condition to become true before a deadline.
pub fn eventually(condition: impl Into<ConditionArg>) -> Eventually {
    Eventually(condition.into())
}

impl Eventually {
    /// Sets the deadline to `length` after `start`: `within(secs(40), time_of("up"))`.
    pub fn within(self, length: impl Into<TimeSpan>, start: impl Into<TimePoint>) -> Expectation {
        Expectation(Entry::Eventually(self.0, window_after(start, length)))
    }

    /// Sets the deadline to this time.
    pub fn by(self, time: impl Into<TimePoint>) -> Expectation {
        Expectation(Entry::Eventually(self.0, (TimePoint::START..=time.into()).into()))
    }
}

/// A condition that is evaluated after every event; see [`always`] and [`never()`].
#[derive(Clone, Debug)]
#[must_use]
pub struct Throughout {
    condition: ConditionArg,
    is_true: bool,
    window: Window,
}

/// Expects the condition to be true after every event.
pub fn always(condition: impl Into<ConditionArg>) -> Throughout {
    Throughout { condition: condition.into(), is_true: true, window: Window::WHOLE_RUN }
}

/// Expects the condition to be false after every event.
pub fn never(condition: impl Into<ConditionArg>) -> Throughout {
    Throughout { is_true: false, ..always(condition) }
}

impl Throughout {
    setters! {
        /// The window in which the condition is evaluated, instead of the whole run.
        during(window: impl Into<Window>) => window = window.into();
    }
}

impl From<Throughout> for Expectation {
    fn from(throughout: Throughout) -> Self {
        Self(Entry::Throughout(throughout))
    }
}

/// The expectation that [`recovers`] creates.
#[derive(Clone, Debug)]
#[must_use]
pub struct Recovery {
    nodes: Nodes,
    within: Window,
    follows_last_step: bool,
    ends_run: bool,
}

/// Expects the cluster and its clients to recover no later than `within` after `start`.
pub fn recovers(within: impl Into<TimeSpan>, start: impl Into<TimePoint>) -> Recovery {
    let nodes = ExpectedRecovery::all_nodes().into();
    Recovery {
        nodes,
        within: window_after(start, within),
        follows_last_step: false,
        ends_run: false,
    }
}

/// Expects the cluster and its clients to recover no later than `limit` after the last fault or
/// repair.
pub fn recovers_within(limit: impl Into<TimeSpan>) -> Recovery {
    Recovery { follows_last_step: true, ..recovers(limit, TimePoint::START) }
}

impl Recovery {
    /// Makes this the `recovery-phase`: an invariant that exempts whatever cannot recover by
    /// Kafka's design. `probes` are the clients that only exist to test the recovery.
    pub fn into_phase(self, probes: Vec<String>) -> Expectation {
        Expectation(Entry::RecoveryPhase(self, probes))
    }

    fn finish(self, span: &Span, errors: &mut Errors) -> Option<ExpectedRecovery> {
        let Self { nodes, within, follows_last_step, ends_run } = self;
        let nodes = take(nodes.0, errors)?;
        Some(ExpectedRecovery { nodes, within: located(within, span), follows_last_step, ends_run })
    }

    setters! {
        /// The nodes that must recover: all servers and brokers by default.
        nodes(nodes: impl Into<Nodes>) => nodes = nodes.into();
        /// Whether the run ends as soon as the cluster has recovered.
        ends_run(is_set: bool) => ends_run = is_set;
    }
}

impl From<Recovery> for Expectation {
    fn from(recovery: Recovery) -> Self {
        Self(Entry::Recovery(recovery))
    }
}

/// Expects the condition to be true at the end of the run.
pub fn finally(condition: impl Into<ConditionArg>) -> Expectation {
    Expectation(Entry::Finally(condition.into()))
}

/// Expects at least one run to reach this coverage point.
pub fn sometimes(coverage_point: &str) -> Expectation {
    Expectation(Entry::Sometimes(coverage_point.to_owned()))
}

/// Allows acknowledged records of this topic to be lost for this reason.
pub fn allowed_loss(topic: &str, cause: LossCause) -> Expectation {
    Expectation(Entry::Loss(LossEntry { topic: topic.to_owned(), exception: cause }))
}

/// Allows the metadata to be lost when the quorum's disks are wiped.
pub fn allowed_metadata_loss() -> Expectation {
    Expectation(Entry::MetadataLoss)
}

/// Allows a known Kafka issue (`hanging-transaction`, or `*` for all). The issue is reported but
/// does not fail the run.
pub fn known_issue(name: &str) -> Expectation {
    Expectation(Entry::Known(name.to_owned()))
}
