//! Tracks interruptions: times in which clients could not do their work, expected or not.
//!
//! - An interruption of an operation begins when an operation fails or has been pending for longer
//!   than [`INTERRUPTION_MIN`]. It ends with the first success that is followed by [`STABLE_TIME`]
//!   without another one.
//! - An interruption of a session lasts from the loss of the connection until the next one is
//!   established.
//! - A client that starts together with its cluster may wait for it ([`STARTUP_TIME`]). If it does
//!   not succeed in that time, it was interrupted from its first attempt on.
//! - When the process of a client ends or is paused, its interruptions end as well, and pending
//!   times are counted from its next start.

use broker::event::BrokerEvent;
use checks::NodeEvent;
use checks::history::History;
use kafka_client::event::{KafkaClientEvent, RequestFailure};
use machine::{Duration, Instant, SortedMap};
use reports::run::Outage;
use scenario::expect::OutageEnd;
use scenario::plan::{ExpectedOutage, Plan};
use scenario::time::{Anchor, TimePoint, Window};
use sim::world::NodeId;
use zookeeper::event::{ClientCnxnEvent, OperationOutcome};

use super::cluster_view::StepFirings;

/// Operations that are pending for longer count as interrupted.
const INTERRUPTION_MIN: Duration = Duration::from_secs(1);
/// An interruption that begins within this time after another one continues it.
const STABLE_TIME: Duration = Duration::from_secs(5);
/// How long the first success of a client may take.
const STARTUP_TIME: Duration = Duration::from_secs(30);

#[derive(Debug)]
pub struct OutageTracker {
    clients: SortedMap<NodeId, TrackedClient>,
    /// The earliest time at which a pending operation can become an interruption, or an
    /// interruption is over.
    next_check_at: Instant,
    /// The current step of the world.
    pub current_step: u32,
}

/// A change of a service, for the timeline.
#[derive(Debug)]
pub struct ServiceChange {
    pub at: Instant,
    /// The step of the world in which it happened, as far as there was one.
    pub step: u32,
    /// `write(w1)`, `session(w1)`
    pub service: String,
    pub message: String,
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

#[derive(Debug)]
struct TrackedClient {
    operation: Service,
    session: Service,
    /// [`Instant::NEVER`] while the client is paused or does not run.
    running_since: Instant,
    /// Since the start of the process.
    first_attempt_at: Option<Instant>,
}

#[derive(Debug)]
struct Service {
    name: String,
    has_worked: bool,
    outage: Option<OpenOutage>,
    past_outages: Vec<(Instant, Option<Instant>)>,
}

#[derive(Clone, Copy, Debug)]
struct OpenOutage {
    since: Instant,
    /// The first success after it, while it is not certain yet that it is over.
    recovered_at: Option<Instant>,
    /// The step of that success.
    recovered_step: u32,
}

impl Service {
    fn new(work: &str, client: &str) -> Self {
        let name = format!("{work}({client})");
        Self { name, has_worked: false, outage: None, past_outages: Vec::new() }
    }

    fn change(&self, at: Instant, step: u32, message: String) -> ServiceChange {
        ServiceChange { at, step, service: self.name.clone(), message }
    }

    fn interrupted(&mut self, since: Instant, why: impl FnOnce() -> String) -> Vec<ServiceChange> {
        let mut changes = Vec::new();
        if let Some(outage) = &mut self.outage {
            match outage.recovered_at {
                Some(recovered) if recovered + STABLE_TIME <= since => {
                    changes.extend(self.close());
                }
                _ => {
                    outage.recovered_at = None;
                    return changes;
                }
            }
        }
        self.outage = Some(OpenOutage { since, recovered_at: None, recovered_step: 0 });
        changes.push(self.change(since, 0, format!("interrupted: {}", why())));
        changes
    }

    fn succeeded(&mut self, now: Instant, step: u32) {
        self.has_worked = true;
        if let Some(outage) = self.outage.as_mut().filter(|one| one.recovered_at.is_none()) {
            (outage.recovered_at, outage.recovered_step) = (Some(now), step);
        }
    }

    /// When it is certain that the interruption is over.
    fn settles_at(&self) -> Option<Instant> {
        Some(self.outage?.recovered_at? + STABLE_TIME + INTERRUPTION_MIN)
    }

    /// Ends an interruption after which something succeeded.
    fn close(&mut self) -> Option<ServiceChange> {
        let OpenOutage { since, recovered_at, recovered_step } = self.outage?;
        let recovered = recovered_at?;
        self.outage = None;
        self.past_outages.push((since, Some(recovered)));
        let length = Duration::from_millis(recovered.duration_since(since).as_millis());
        Some(self.change(recovered, recovered_step, format!("works again after {length}")))
    }

    fn client_gone(&mut self, now: Instant, why: &str) -> Option<ServiceChange> {
        if let Some(change) = self.close() {
            return Some(change);
        }
        let OpenOutage { since, .. } = self.outage.take()?;
        self.past_outages.push((since, Some(now)));
        Some(self.change(now, 0, format!("no longer waiting: {why}")))
    }
}

impl OutageTracker {
    /// `nodes` are the nodes of the plan's clients, in the same order.
    pub fn new(plan: &Plan, nodes: &[NodeId]) -> Self {
        let clients = plan.clients.iter().zip(nodes).map(|(client, node)| {
            let tracked = TrackedClient {
                operation: Service::new(client.work.keyword(), &client.id),
                session: Service::new("session", &client.id),
                running_since: Instant::NEVER,
                first_attempt_at: None,
            };
            (*node, tracked)
        });
        Self { clients: clients.collect(), next_check_at: Instant::NEVER, current_step: 0 }
    }

    pub fn process_started(&mut self, node: NodeId, now: Instant) {
        if let Some(client) = self.clients.get_mut(&node) {
            client.running_since = now;
            self.next_check_at = self.next_check_at.min(now + STARTUP_TIME);
        }
    }

    pub fn process_exited(&mut self, node: NodeId, now: Instant) -> Vec<ServiceChange> {
        let changes = self.stop_waiting(node, now, "the client has exited");
        if let Some(client) = self.clients.get_mut(&node) {
            (client.running_since, client.first_attempt_at) = (Instant::NEVER, None);
            (client.operation.has_worked, client.session.has_worked) = (false, false);
        }
        changes
    }

    pub fn paused(&mut self, node: NodeId, now: Instant) -> Vec<ServiceChange> {
        let changes = self.stop_waiting(node, now, "the client is paused");
        if let Some(client) = self.clients.get_mut(&node) {
            client.running_since = Instant::NEVER;
        }
        changes
    }

    fn stop_waiting(&mut self, node: NodeId, now: Instant, why: &str) -> Vec<ServiceChange> {
        let Some(client) = self.clients.get_mut(&node) else { return Vec::new() };
        let services = [&mut client.operation, &mut client.session];
        services.into_iter().filter_map(|service| service.client_gone(now, why)).collect()
    }

    pub fn resumed(&mut self, node: NodeId, now: Instant) {
        if let Some(client) = self.clients.get_mut(&node)
            && client.running_since == Instant::NEVER
        {
            client.running_since = now;
            self.wait_started(now);
        }
    }

    fn wait_started(&mut self, now: Instant) {
        self.next_check_at = self.next_check_at.min(now + INTERRUPTION_MIN);
    }

    /// `state` already includes this event.
    pub fn on_event(
        &mut self,
        now: Instant,
        node: NodeId,
        event: &NodeEvent,
        state: &History,
    ) -> Vec<ServiceChange> {
        if let NodeEvent::Broker(event) = event {
            if matches!(event, BrokerEvent::Appended { as_leader: true, .. }) {
                self.wait_started(now);
            }
            return Vec::new();
        }
        let changes = self.changes_of_event(now, node, event, state);
        if let Some(client) = self.clients.get(&node) {
            let services = [&client.operation, &client.session];
            let settles_at = services.into_iter().filter_map(Service::settles_at).min();
            self.next_check_at = self.next_check_at.min(settles_at.unwrap_or(Instant::NEVER));
        }
        changes
    }

    fn changes_of_event(
        &mut self,
        now: Instant,
        node: NodeId,
        event: &NodeEvent,
        state: &History,
    ) -> Vec<ServiceChange> {
        let is_attempt = matches!(
            event,
            NodeEvent::KafkaClient(
                KafkaClientEvent::Produced { .. }
                    | KafkaClientEvent::TransactionEnding { .. }
                    | KafkaClientEvent::FetchFailed { .. }
            ) | NodeEvent::ZooKeeperClient(ClientCnxnEvent::Invoked { .. })
        );
        if is_attempt {
            self.wait_started(now);
        }
        let Some(client) = self.clients.get_mut(&node) else { return Vec::new() };
        if is_attempt {
            client.first_attempt_at.get_or_insert(now);
            return Vec::new();
        }
        match event {
            NodeEvent::KafkaClient(
                KafkaClientEvent::Acknowledged { .. }
                | KafkaClientEvent::Consumed { .. }
                | KafkaClientEvent::TransactionEnded { .. }
                | KafkaClientEvent::FetchRecovered { .. },
            ) => {
                // One partition may work while another one does not.
                let waits = client.operation.outage.is_some()
                    && client
                        .waiting_since(node, state)
                        .is_some_and(|since| since + INTERRUPTION_MIN <= now);
                if !waits {
                    client.operation.succeeded(now, self.current_step);
                }
            }
            // A member without partitions has nothing to wait for.
            NodeEvent::KafkaClient(KafkaClientEvent::PartitionsAssigned { partitions, .. })
                if partitions.is_empty() =>
            {
                client.operation.succeeded(now, self.current_step);
            }
            NodeEvent::KafkaClient(KafkaClientEvent::PositionSet { partition, offset, reset }) => {
                client.operation.has_worked = true;
                // Nor has a member that is given partitions without unread records.
                let end = state.kafka.log_end(&partition.topic, partition.partition);
                if !reset
                    && end.is_some_and(|end| end <= *offset)
                    && client.waiting_since(node, state).is_none()
                {
                    client.operation.succeeded(now, self.current_step);
                }
            }
            NodeEvent::KafkaClient(KafkaClientEvent::DeliveryFailed { reason, .. }) => {
                let known = state.kafka.client_on(node);
                let since = known.and_then(|client| client.last_failed_since).unwrap_or(now);
                let since = since.max(client.running_since.min(now));
                return client.operation.interrupted(since, || match reason {
                    RequestFailure::Error(_) => format!("records were refused: {reason}"),
                    _ => format!("records were given up: {reason}"),
                });
            }
            NodeEvent::ZooKeeperClient(ClientCnxnEvent::Connected { .. }) => {
                client.session.succeeded(now, self.current_step);
            }
            NodeEvent::ZooKeeperClient(ClientCnxnEvent::Disconnected(_))
                if client.session.has_worked =>
            {
                // The event itself is already in the timeline.
                client.session.interrupted(now, String::new);
            }
            NodeEvent::ZooKeeperClient(ClientCnxnEvent::Completed { outcome, .. }) => match outcome
            {
                OperationOutcome::ConnectionLoss | OperationOutcome::SessionExpired => {
                    if client.operation.has_worked {
                        return client
                            .operation
                            .interrupted(now, || "an operation was lost".to_owned());
                    }
                }
                _ => client.operation.succeeded(now, self.current_step),
            },
            _ => {}
        }
        Vec::new()
    }

    /// Whether [`Self::on_time_advanced`] can have anything to report.
    #[inline]
    pub fn is_check_due(&self, now: Instant) -> bool {
        now >= self.next_check_at
    }

    /// Reports operations that have been pending for too long, whose interruption began when they
    /// were requested, and interruptions that are over.
    pub fn on_time_advanced(&mut self, now: Instant, state: &History) -> Vec<ServiceChange> {
        let mut changes = Vec::new();
        if now < self.next_check_at {
            return changes;
        }
        self.next_check_at = Instant::NEVER;
        for (node, client) in &mut self.clients {
            if let Some(since) = client.waiting_since(*node, state) {
                let limit =
                    if client.operation.has_worked { INTERRUPTION_MIN } else { STARTUP_TIME };
                if since + limit > now {
                    self.next_check_at = self.next_check_at.min(since + limit);
                } else {
                    let why = || format!("no response since {since}");
                    changes.extend(client.operation.interrupted(since, why));
                }
            }
            for service in [&mut client.operation, &mut client.session] {
                match service.settles_at() {
                    Some(at) if at <= now => changes.extend(service.close()),
                    Some(at) => self.next_check_at = self.next_check_at.min(at),
                    None => {}
                }
            }
        }
        changes
    }

    /// The clients that are interrupted, by name, each with its service (`produce(p1)`).
    pub fn interrupted_now(&self) -> impl Iterator<Item = (&str, &str)> {
        let services = self.clients.values().flat_map(|one| [&one.operation, &one.session]);
        services.filter_map(|service| {
            service.outage.filter(|outage| outage.recovered_at.is_none())?;
            let client = service.name.split_once('(')?.1.strip_suffix(')')?;
            Some((client, service.name.as_str()))
        })
    }

    /// Evaluates the interruptions at the end of the run: each must be expected, and each expected
    /// one must have happened unless it is optional. Returns all interruptions and the violations.
    /// Without an `[expect]` table only clients that never succeeded are violations. Each says
    /// whether it is of that kind.
    pub fn evaluate(
        &mut self,
        end: Instant,
        state: &History,
        plan: &Plan,
        firings: &StepFirings,
    ) -> (Vec<Outage>, Vec<(Instant, String, bool)>) {
        let (mut outages, mut failed) = (Vec::new(), Vec::new());
        let expected: Vec<_> =
            plan.expectations.outages.iter().map(|one| Expected::new(one, plan, firings)).collect();
        let mut matched = vec![Vec::new(); expected.len()];
        let mut never_worked = Vec::new();
        for (node, client) in &mut self.clients {
            // A client that does not even learn where its partitions are has no pending records.
            let is_mute = !client.session.has_worked && client.running_since + STARTUP_TIME <= end;
            let since = client.first_attempt_at.or(is_mute.then_some(client.running_since));
            let Some(since) = since.filter(|since| {
                !client.operation.has_worked
                    && client.running_since != Instant::NEVER
                    && *since + INTERRUPTION_MIN <= end
            }) else {
                continue;
            };
            client.operation.outage.get_or_insert(OpenOutage {
                since,
                recovered_at: None,
                recovered_step: 0,
            });
            let error = state.kafka.client_on(*node).and_then(|client| client.last_error);
            let error = error.map(|error| format!(": {error}")).unwrap_or_default();
            never_worked.push((client.operation.name.clone(), error));
        }
        let services =
            self.clients.values_mut().flat_map(|one| [&mut one.operation, &mut one.session]);
        for service in services {
            service.close();
            service.past_outages.extend(service.outage.take().map(|open| (open.since, None)));
            let name = &service.name;
            for (from, to) in &service.past_outages {
                let mut candidates = expected.iter().enumerate().filter(|(_, one)| one.names(name));
                let found = candidates.clone().find(|(_, one)| one.matches(*from, *to, end));
                if let Some((index, _)) = found {
                    matched[index].push(name.clone());
                } else if let Some((_, error)) =
                    never_worked.iter().find(|(never, _)| never == name && to.is_none())
                {
                    failed.push((*from, format!("{name} never succeeded{error}"), true));
                } else if plan.expectations.are_given {
                    let until = to.map_or("the end".to_owned(), |to| to.to_string());
                    let near = candidates.find(|(_, one)| one.opens_at(*from));
                    if let Some((index, _)) = near.filter(|_| plan.is_moved) {
                        // The expected interruption with other times is one difference, not two.
                        matched[index].push(name.clone());
                    }
                    let why = match near {
                        Some((_, one)) => format!("expected: {}", one.describe()),
                        None => "not expected by the scenario".to_owned(),
                    };
                    let message = format!("{name} was interrupted from {from} to {until}: {why}");
                    failed.push((*from, message, false));
                }
                outages.push(Outage {
                    operation: name.clone(),
                    from: from.as_micros(),
                    to: to.map(|to| to.as_micros()),
                    expected: found.map(|(_, one)| one.describe()),
                });
            }
        }
        for (one, matched) in expected.iter().zip(&matched) {
            let missing = one.services.iter().filter(|name| !matched.contains(name));
            for name in missing.filter(|_| one.outage.must && !one.opens.is_empty()) {
                let message = format!("{name} was not interrupted; expected: {}", one.describe());
                failed.push((end, message, false));
            }
        }
        outages.sort_by(|a, b| (a.from, &a.operation).cmp(&(b.from, &b.operation)));
        failed.sort();
        (outages, failed)
    }
}

impl TrackedClient {
    fn waiting_since(&self, node: NodeId, state: &History) -> Option<Instant> {
        let since = match state.kafka.client_on(node) {
            Some(client) => client.waiting_since(),
            None => state.clients.get(&node)?.waiting_since(),
        };
        let is_running = self.running_since != Instant::NEVER;
        since.filter(|_| is_running).map(|since| since.max(self.running_since))
    }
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

    fn opens_at(&self, from: Instant) -> bool {
        self.opens.iter().any(|(first, last)| *first <= from && from <= *last)
    }

    fn matches(&self, from: Instant, to: Option<Instant>, end: Instant) -> bool {
        // An operation that was already pending at the start of the window was requested just
        // before it.
        let was_pending = self.opens.iter().any(|(first, _)| {
            from < *first
                && first.duration_since(from) <= INTERRUPTION_MIN
                && to.is_none_or(|to| *first < to)
        });
        let closes = match (&self.outage.closes, to) {
            (OutageEnd::Anytime, _) => true,
            (OutageEnd::Never, to) => to.is_none(),
            (OutageEnd::Within(_), to) => to.is_some_and(|to| {
                self.closes.iter().any(|(first, last)| *first <= to && to <= *last)
            }),
        };
        let (length, lasts) = (to.unwrap_or(end).duration_since(from), self.outage.lasts);
        (was_pending || self.opens_at(from))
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

#[cfg(test)]
mod tests {
    use reports::run::{Run, Verdict};
    use scenario::plan;

    use crate::runner::{RunObserver, run};

    #[test]
    fn outages_end_with_their_client_and_start_anew() {
        let cases = [
            (
                r#"{ id = "gone", at = "25s", do = "kill", nodes = "p1" },"#,
                r#"closes = "gone..gone""#,
                1,
            ),
            (
                r#"{ id = "still", at = "25s", do = "pause", nodes = "p1" },"#,
                r#"closes = "still..still""#,
                1,
            ),
            (
                r#"{ id = "still", at = "25s", do = "pause", nodes = "p1" },
                   { id = "on", at = "30s", do = "resume", nodes = "p1" },"#,
                r#"closes = "still..still" },
                   { of = "produce(p1)", opens = "on..on + 1ms", closes = "back..back + 10s""#,
                2,
            ),
        ];
        for (steps, outage, count) in cases {
            let source = format!(
                r#"
name     = "clients-that-end"
about    = "A producer is gone or paused while its brokers are down."
duration = "60s"

[cluster]
zookeeper = 1
brokers   = 1
kafka     = "2.3"
topics    = [{{ name = "orders", replicas = [[1]] }}]

[[clients]]
id      = "p1"
produce = {{ topic = "orders", rate = "10/s", acks = "all" }}

[timeline]
steps = [
  {{ id = "dark", at = "20s", do = "kill", nodes = "kafka-1" }},
  {steps}
  {{ id = "back", at = "40s", do = "restart", nodes = "kafka-1" }},
]

[expect]
outage = [{{ of = "produce(p1)", opens = "dark - 1s..dark + 1s", {outage} }}]
"#
            );
            let script = scenario::parse(&source, "clients").expect("the scenario parses");
            let cluster = script.build_cluster(None).expect("it has its own cluster");
            let plan = plan::make_plan(&script, &cluster, 1);
            let run = run(&plan, &cluster, &mut RunObserver::default());
            assert_eq!(run.verdict, Verdict::Pass, "{steps}: {:?}", run.violations);
            assert_eq!(run.outages.len(), count, "{steps}: {:?}", run.outages);
        }
    }

    fn run_of(cluster: &str, rest: &str) -> Run {
        let source = format!(
            "name = \"run\"\nabout = \"run\"\nduration = \"60s\"\n[cluster]\n\
             zookeeper = 1\nbrokers = 3\n{cluster}\n{rest}"
        );
        let script = scenario::parse(&source, "clients").expect("the scenario parses");
        let cluster = script.build_cluster(None).expect("it has its own cluster");
        run(&plan::make_plan(&script, &cluster, 1), &cluster, &mut RunObserver::default())
    }

    #[test]
    fn a_producer_that_never_succeeds_is_interrupted_from_its_first_attempt() {
        let run = run_of(
            "kafka-config = { \"min.insync.replicas\" = 2 }\n\
             topics = [{ name = \"orders\", partitions = 1, replication-factor = 1 }]",
            "[[clients]]\nid = \"p\"\nproduce = { topic = \"orders\", rate = \"5/s\" }",
        );
        assert_eq!(run.verdict, Verdict::Fail);
        assert_eq!(run.violations[0].message, "produce(p) never succeeded: NOT_ENOUGH_REPLICAS");
        let [outage] = &run.outages[..] else { panic!("{:?}", run.outages) };
        assert!(outage.from < 5_000_000 && outage.to.is_none(), "{outage:?}");
        assert_eq!(run.clients[0].acknowledged, 0);
        assert!(run.clients[0].offered > 250, "{:?}", run.clients);
    }

    /// The high watermark stands still until the leader has removed the dead follower from the ISR.
    /// Without an `[expect]` table this is reported and does not fail the run.
    #[test]
    fn a_consumer_that_receives_nothing_is_interrupted() {
        let run = run_of(
            "kafka-version = \"2.3\"\n\
             topics = [{ name = \"orders\", replicas = [[1, 2, 3]], min-insync-replicas = 2 }]",
            "[[clients]]\nid = \"p\"\nproduce = { topic = \"orders\", rate = \"5/s\", acks = 1 }\n\
             [[clients]]\nid = \"c\"\nconsume = { topic = \"orders\" }\n\
             [timeline]\nsteps = [{ id = \"down\", at = \"20s\", do = \"kill\", nodes = \"kafka-3\" }]",
        );
        assert_eq!(run.verdict, Verdict::Pass, "{:?}", run.violations);
        let [outage] = &run.outages[..] else { panic!("{:?}", run.outages) };
        assert_eq!(outage.operation, "consume(c)");
        let length = outage.to.expect("it ends") - outage.from;
        assert!((5_000_000..20_000_000).contains(&length), "{outage:?}");
    }
}
