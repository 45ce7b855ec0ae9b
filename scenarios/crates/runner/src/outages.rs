//! Compares the interruptions in the history with those that the scenario expects.

use history::waits::{INTERRUPTION_MIN, Interruption};
use history::{History, Service};
use invariants::CheckFailure;
use locales::{Message, message};
use machine::{Duration, Instant, SortedMap};
use report::failure_id::FailureReason;
use report::recording::symptom_phrase;
use report::run::ExpectationStatus::{Held, NotEvaluated, Violated};
use report::run::{Expectation, ExpectationKind, Outage, Work};
use report::time::duration;
use report::timeline::{TimelineEntry, TimelineKind};
use scenario::client::ClientWorkload;
use scenario::expect::OutageEnd;
use scenario::plan::{ExpectedOutage, Plan};
use scenario::time::{Anchor, TimePoint, Window};
use world::NodeId;

use crate::check_list::OUTAGE;
use crate::cluster_view::{ClusterView, StepFirings};

/// Something that a client of the scenario does.
#[derive(Clone, Debug)]
pub struct ClientService {
    /// `write(w1)`, `session(w1)`
    pub name: String,
    pub node: NodeId,
    pub service: Service,
    work: Work,
    topic: Option<String>,
}

pub(crate) fn work_of(workload: &ClientWorkload) -> Work {
    match workload {
        ClientWorkload::Produce(_) => Work::Produce,
        ClientWorkload::Consume(_) => Work::Consume,
        _ => Work::ZooKeeper,
    }
}

/// The services of all clients. `nodes` are those of the plan's clients, in the same order.
pub fn services(plan: &Plan, nodes: &[NodeId]) -> Vec<ClientService> {
    let mut services = Vec::new();
    for (client, &node) in plan.clients.iter().zip(nodes) {
        let work = work_of(&client.work);
        let mut add = |keyword: &str, service| {
            let name = format!("{keyword}({})", client.id);
            let topic = client.work.topic().map(str::to_owned);
            services.push(ClientService { name, node, service, work, topic });
        };
        add(client.work.keyword(), Service::Operations);
        if work == Work::ZooKeeper {
            add("session", Service::Session);
        }
    }
    services
}

/// A time in which the scenario expects a service to be interrupted, at the longest.
#[derive(Debug)]
pub struct ExpectedInterruption {
    pub service: String,
    pub from: Instant,
    pub to: Instant,
}

/// All times in which the scenario expects interruptions.
pub fn expected_interruptions(
    plan: &Plan,
    firings: &StepFirings,
    end: Instant,
) -> Vec<ExpectedInterruption> {
    let expected = plan.expectations.outages.iter().map(|one| Expected::new(one, plan, firings));
    let interruptions = expected.flat_map(|expected| {
        let Expected { outage, services, opens, closes } = expected;
        let windows = opens.into_iter().enumerate().map(|(round, (from, last))| {
            let longest = outage.lasts.max.map_or(end, |max| last + max);
            (from, closes.get(round).map_or(longest, |(_, to)| *to))
        });
        let windows: Vec<_> = windows.collect();
        services.into_iter().flat_map(move |service| {
            let name =
                move |&(from, to)| ExpectedInterruption { service: service.clone(), from, to };
            windows.iter().map(name).collect::<Vec<_>>()
        })
    });
    interruptions.collect()
}

/// The clients that are waiting for too long now or have exited with an error, by name, each with
/// its service (`produce(p1)`).
pub fn interrupted_now<'v>(view: &ClusterView<'v>) -> Vec<(&'v str, String)> {
    let history = &view.deployment.history;
    let mut services = services(view.plan, &view.deployment.clients);
    services.retain(|one| {
        let mut waits = history.open_waits(one.node, one.service).into_iter();
        waits.any(|wait| wait.is_overdue(history.now))
    });
    services.into_iter().map(|one| (view.deployment.world.name_of(one.node), one.name)).collect()
}

/// The interruptions of a run that has ended.
#[derive(Debug, Default)]
pub struct JudgedOutages {
    pub outages: Vec<Outage>,
    /// Their beginnings and ends.
    pub timeline: Vec<TimelineEntry>,
    /// The result of each outage that must happen, or whose length is limited.
    pub expectations: Vec<Expectation>,
    /// Clients that never succeeded, which fails every scenario.
    pub never_worked: Vec<(Instant, CheckFailure)>,
    /// Interruptions that the scenario does not expect, and expected ones that did not happen.
    pub unexpected: Vec<(Instant, CheckFailure)>,
}

pub fn judge(view: &ClusterView<'_>) -> JudgedOutages {
    let ClusterView { plan, deployment, firings } = *view;
    let history = &deployment.history;
    let mut judged = JudgedOutages::default();
    let expected: Vec<_> =
        plan.expectations.outages.iter().map(|one| Expected::new(one, plan, firings)).collect();
    let mut matched = vec![Vec::new(); expected.len()];
    for service in services(plan, &deployment.clients) {
        let ClientService { name, node, .. } = &service;
        let has_worked =
            history.wait_log(*node, service.service).is_some_and(|it| it.has_ever_worked());
        for interruption in history.interruptions(*node, service.service) {
            let from = interruption.from;
            let to = interruption.to.map(|to| to.at);
            let mut candidates = expected.iter().enumerate().filter(|(_, one)| one.names(name));
            let found = candidates.clone().find(|(_, one)| one.matches(from, to, history.now));
            if let Some((index, one)) = found {
                let is_open = to.is_none()
                    && one.outage.lasts.max.is_some()
                    && one.outage.closes != OutageEnd::Never;
                let status = if is_open { NotEvaluated } else { Held };
                matched[index].push((name.clone(), status));
            } else if !has_worked && to.is_none() {
                let error = history.kafka.client_on(*node).and_then(|client| client.last_error);
                let error = error.map(|error| error.message(deployment.release));
                let error = error.map(|error| Message::join([Message::default(), error], ": "));
                let error = error.unwrap_or_default();
                let reason = format!("never-succeeded{error}");
                let message = message!("never-succeeded", "{name} never succeeded{@error}");
                judged.never_worked.push((from, failure(reason, message)));
            } else if plan.expectations.are_given {
                let near = candidates.find(|(_, one)| one.opens_at(from, to));
                if let Some((index, _)) = near {
                    // The expected outage with other times is one failure, not two.
                    matched[index].push((name.clone(), Violated));
                }
                let (reason, why) = match near {
                    Some((_, one)) => (
                        "other-times",
                        message!("outage-expected", "expected: {outage}", outage = one.describe()),
                    ),
                    None => (
                        "unexpected",
                        message!("outage-unexpected", "not expected by the scenario"),
                    ),
                };
                let message = match to {
                    Some(to) => message!(
                        "outage-violation",
                        "{name} had an outage from {from} to {to}: {@why}"
                    ),
                    None => message!(
                        "lasting-outage-violation",
                        "{name} had an outage from {from} to the end: {@why}"
                    ),
                };
                let lasting = if to.is_none() { " permanent" } else { "" };
                let reason = format!("{reason} {:?}{lasting}", service.work);
                judged.unexpected.push((from, failure(reason, message)));
            }
            let topic = service.topic.as_ref().and_then(|name| history.kafka.topics.get(&name[..]));
            let symptom = interruption.symptom(history.now);
            let mut outage =
                Outage::new(name.clone(), duration(from.as_micros()), service.work, symptom);
            outage.to = to.map(|to| duration(to.as_micros()));
            outage.topic = service.topic.clone();
            outage.topic_partitions = topic.map_or(0, |topic| topic.assignment.len());
            outage.partitions = partitions_of(&interruption, history);
            outage.expected = found.map(|(_, one)| one.describe());
            judged.timeline.extend(timeline_entries(&outage, &interruption));
            judged.outages.push(outage);
        }
    }
    for (one, matched) in expected.iter().zip(&matched) {
        let has = |status| matched.iter().any(|(_, found)| *found == status);
        let is_missing = |name: &&String| matched.iter().all(|(found, _)| found != *name);
        let missing: Vec<_> = one.services.iter().filter(is_missing).collect();
        let (status, explanation) = if has(Violated) {
            (Violated, "it happened with other times")
        } else if has(NotEvaluated) {
            (NotEvaluated, "it had not ended when the run did, so its length is unknown")
        } else if !one.outage.must {
            continue;
        } else if missing.is_empty() {
            (Held, "it happened")
        } else if one.opens.last().is_none_or(|(first, _)| *first >= history.now) {
            (NotEvaluated, "its window never began")
        } else {
            for name in missing {
                let message = message!(
                    "outage-missing",
                    "{name} had no outage; expected: {outage}",
                    outage = one.describe()
                );
                let reason = format!("missing {}", one.outage.work);
                judged.unexpected.push((history.now, failure(reason, message)));
            }
            (Violated, "it did not happen")
        };
        let text = format!("outage of {}, {}", one.outage.text, one.describe());
        let result =
            Expectation::new(ExpectationKind::Outage, text, status, explanation.to_owned());
        judged.expectations.push(result);
    }
    judged.outages.sort_by(|a, b| (a.from, &a.operation).cmp(&(b.from, &b.operation)));
    judged.unexpected.sort_by_key(|(at, failure)| (*at, failure.message.to_string()));
    judged
}

fn failure(reason: String, message: Message) -> CheckFailure {
    CheckFailure::new(&OUTAGE, FailureReason::named(reason), message)
}

/// The partitions for which the client waited, that which it waited for last first.
fn partitions_of(interruption: &Interruption, history: &History) -> Vec<String> {
    let mut ends = SortedMap::new();
    for wait in &interruption.waits {
        if let Some(partition) = wait.partition {
            let end = ends.entry(partition).or_insert(Instant::ZERO);
            *end = wait.to.map_or(Instant::NEVER, |to| to.at).max(*end);
        }
    }
    let mut ends: Vec<_> = ends.into_iter().collect();
    ends.sort_by_key(|(_, end)| std::cmp::Reverse(*end));
    ends.iter().map(|(index, _)| history.kafka.partitions[*index].name.to_string()).collect()
}

fn timeline_entries(outage: &Outage, interruption: &Interruption) -> Vec<TimelineEntry> {
    let entry = |at: Instant, step, message| TimelineEntry {
        step,
        partition: outage.partitions.first().cloned(),
        ..TimelineEntry::new(at.as_micros(), TimelineKind::Outage, &outage.operation, message)
    };
    let begins = entry(
        interruption.from,
        0,
        message!(
            "outage-starts",
            "outage starts: {@symptom}",
            symptom = symptom_phrase(outage.symptom)
        ),
    );
    let ends = interruption.to.map(|to| {
        let length = Duration::from_millis(to.at.duration_since(interruption.from).as_millis());
        entry(to.at, to.step, message!("outage-ends", "recovers after {length}"))
    });
    [begins].into_iter().chain(ends).collect()
}

/// An expected outage with its windows: one for each execution of the step they are relative to.
struct Expected<'a> {
    outage: &'a ExpectedOutage,
    services: Vec<String>,
    opens: Vec<(Instant, Instant)>,
    closes: Vec<(Instant, Instant)>,
}

impl<'a> Expected<'a> {
    fn new(outage: &'a ExpectedOutage, plan: &Plan, firings: &StepFirings) -> Self {
        let closes = match &outage.closes {
            OutageEnd::Within(window) => window_times(window, plan, firings),
            OutageEnd::Anytime | OutageEnd::Never => Vec::new(),
        };
        let name = |client: &String| format!("{}({client})", outage.work);
        let services = outage.clients.iter().map(name).collect();
        Self { outage, services, opens: window_times(&outage.opens, plan, firings), closes }
    }

    fn names(&self, service: &str) -> bool {
        self.services.iter().any(|one| one == service)
    }

    /// Whether an interruption begins in one of the windows.
    fn opens_at(&self, from: Instant, to: Option<Instant>) -> bool {
        self.opens.iter().any(|&(first, last)| {
            // An operation that was already pending at the start of the window was requested just
            // before it.
            let was_pending = from < first
                && first.duration_since(from) <= INTERRUPTION_MIN
                && to.is_none_or(|to| first < to);
            was_pending || (first..=last).contains(&from)
        })
    }

    fn matches(&self, from: Instant, to: Option<Instant>, end: Instant) -> bool {
        let closes = match (&self.outage.closes, to) {
            (OutageEnd::Anytime, _) => true,
            (OutageEnd::Never, to) => to.is_none(),
            (OutageEnd::Within(_), to) => to.is_some_and(|to| {
                self.closes.iter().any(|(first, last)| *first <= to && to <= *last)
            }),
        };
        let length = to.unwrap_or(end).duration_since(from);
        let lasts = self.outage.lasts;
        self.opens_at(from, to)
            && closes
            && lasts.min.is_none_or(|min| min <= length)
            && lasts.max.is_none_or(|max| length <= max)
    }

    /// Describes the expectation in the keywords of the scenario language.
    fn describe(&self) -> String {
        let ExpectedOutage { opens, closes, lasts, .. } = self.outage;
        let closes = match closes {
            OutageEnd::Anytime => String::new(),
            OutageEnd::Within(window) => format!(", ends {window}"),
            OutageEnd::Never => ", never ends".to_owned(),
        };
        let is_limited = lasts.min.is_some() || lasts.max.is_some();
        let lasts = if is_limited { format!(", lasts {lasts}") } else { String::new() };
        format!("begins {opens}{closes}{lasts}")
    }
}

fn window_times(window: &Window, plan: &Plan, firings: &StepFirings) -> Vec<(Instant, Instant)> {
    let rounds = |moment: &TimePoint| match &moment.anchor {
        Anchor::Step(step) => firings.get(step).map_or(0, Vec::len),
        _ => 1,
    };
    let time = |moment: &TimePoint, round: usize| {
        plan.time_of(moment, |step| {
            let firings = firings.get(step)?;
            firings.get(round).or(firings.last()).map(|firing| firing.at)
        })
    };
    let rounds = 0..rounds(&window.from).max(rounds(&window.to));
    rounds
        .filter_map(|round| Some((time(&window.from, round)?, time(&window.to, round)?)))
        .collect()
}
