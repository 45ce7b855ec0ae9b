//! The faults to try, given the requests of an undisturbed run. Those that most often show a
//! mistake come first.

use cluster::RestartPolicy;
use kafka_proxy::{RequestFault, errors};
use kafka_wire::{Api, error};
use machine::Duration;
use report::application::ClientProfile;
use scenario::Scenario;
use scenario::application::Application;
use scenario::build::{
    Builder, Request, Step, answer_error, cut, delay_response, drop_request, drop_response,
    isolate, kill, millis, pause, request, secs, stop, time_of,
};
use scenario::selector::{Role, Selector};

/// The id of the first step of a point.
pub(super) const FIRST: &str = "fault";
/// Longer than `request.timeout.ms`.
const DELAY: Duration = Duration::from_secs(35);
/// Longer than a broker's session on any platform, so that another one takes over.
const BROKER_AWAY: Duration = Duration::from_secs(25);
/// Time for two automatic commits.
const STALL: Duration = Duration::from_secs(12);
/// More than two full polls of Java's consumer.
const BACKLOG: u64 = 1_200;
/// `group.consumer.session.timeout.ms`, which is not on the wire.
const DEFAULT_SESSION_MS: i32 = 45_000;

/// The broker that gets the request of the first step.
fn its_broker() -> Selector {
    Selector::marked(FIRST)
}

/// The application of a scenario that is searched.
pub(super) fn application_of(scenario: &mut Scenario) -> &mut Application {
    &mut scenario.application.as_mut().expect("only an application is searched").value
}

/// One fault at one moment.
#[derive(Clone)]
pub(super) struct Point {
    pub title: String,
    pub scenario: Scenario,
}

pub(super) struct Points<'a> {
    base: &'a Scenario,
    application: &'a Application,
    client: &'a ClientProfile,
    pub all: Vec<Point>,
}

impl<'a> Points<'a> {
    pub fn new(
        base: &'a Scenario,
        application: &'a Application,
        client: &'a ClientProfile,
    ) -> Self {
        Self { base, application, client, all: Vec::new() }
    }

    /// Returns the application of the new point.
    fn add(
        &mut self,
        title: impl Into<String>,
        steps: impl IntoIterator<Item = Step>,
    ) -> &mut Application {
        let title = title.into();
        let mut scenario = Builder::from(self.base.clone()).about(&title);
        for (index, step) in steps.into_iter().enumerate() {
            let step = if index == 0 { step.id(FIRST) } else { step };
            scenario = scenario.step(step.best_effort(true));
        }
        let scenario = scenario.try_into().expect("each step has one time, and a possible error");
        application_of(&mut self.all.push_mut(Point { title, scenario }).scenario)
    }

    fn count(&self, api: Api) -> u64 {
        self.client.requests.get(api.name()).copied().unwrap_or(0)
    }

    fn first_copy(&self) -> String {
        format!("{}-1", self.application.name)
    }

    fn first_node(&self) -> Selector {
        Selector::node(&self.first_copy())
    }

    /// A request of the first copy, after about a third of its work if there are so many copies.
    fn request_among(&self, api: Api, copies: u32) -> Request {
        let mut request = request(api).from(&self.first_copy());
        let mut count = self.count(api);
        if let (Api::Produce, Some(topic)) = (api, &self.application.output) {
            request = request.topic(topic.as_str());
            count = self.client.output_requests;
        }
        request.nth(count.div_ceil(3 * u64::from(copies)).max(1))
    }

    fn request(&self, api: Api) -> Request {
        self.request_among(api, self.application.copies)
    }

    /// The API of which it sends requests for as long as it works.
    fn steady_api(&self) -> Api {
        if self.application.output.is_some() { Api::Produce } else { Api::Fetch }
    }

    /// Until its group has given its partitions to others.
    fn beyond_session(&self) -> Duration {
        if self.client.group.is_none() {
            return Duration::from_secs(2);
        }
        let session = self.client.session_timeout_ms.unwrap_or(DEFAULT_SESSION_MS).unsigned_abs();
        Duration::from_millis(session.into()) + Duration::from_secs(8)
    }

    /// The next process would wait for the old session anyway, and time in which no process runs
    /// costs nothing.
    fn kill_program(&self) -> Step {
        kill(self.first_node()).lasting(self.beyond_session())
    }

    /// Crashes that turn a record at risk into a lost one.
    pub fn add_worst_crashes(&mut self) {
        if self.application.output.is_some() {
            let produce = self.request(Api::Produce);
            let outage = if self.client.acks == Some(0) {
                drop_request(produce)
            } else {
                answer_error(produce, "NOT_LEADER_OR_FOLLOWER")
            };
            let outage = outage.lasting(STALL);
            let killed = self.kill_program().at(time_of(FIRST) + secs(11));
            self.add("its output is unavailable, then it is killed", [outage.clone(), killed]);
            let stopped = stop(self.first_node()).at(time_of(FIRST) + secs(8)).lasting(secs(6));
            self.add("its output is unavailable, then it gets SIGTERM", [outage, stopped]);
        }
        for api in [Api::OffsetCommit, Api::EndTxn] {
            if self.count(api) > 0 {
                let title = format!("kill it at the response to {}", api.name());
                self.add(title, [self.kill_program().response(self.request(api))]);
            }
        }
    }

    /// The step comes while it works on batches, which at the usual rate have a single record.
    fn add_backlog(&mut self, title: &str, step: Option<Step>) -> &mut Application {
        let first_fetch = request(Api::Fetch).from(&self.first_copy());
        let point = self.add(title, step.map(|it| it.request(first_fetch).after(secs(1))));
        point.records = Some(BACKLOG);
        point.records_per_second = 10_000;
        point
    }

    pub fn add_interrupted_backlogs(&mut self, has_rebalances: bool) {
        if self.application.input.is_none() {
            return;
        }
        let restart = stop(self.first_node()).lasting(secs(2));
        self.add_backlog("restart it with SIGTERM in a backlog", Some(restart.clone()));
        self.add_backlog("kill it in a backlog", Some(self.kill_program()));
        if has_rebalances {
            let copies = self.application.copies.max(2);
            let title = format!("one of {copies} copies is restarted in a backlog");
            self.add_backlog(&title, Some(restart)).copies = copies;
        }
    }

    pub fn add_inputs(&mut self) {
        if self.application.input.is_none() {
            return;
        }
        self.add_backlog(&format!("a backlog of {BACKLOG} records"), None);
        if self.application.is_exactly_once && !self.application.has_transactional_input {
            self.add("aborted transactions in its input", []).has_transactional_input = true;
        }
    }

    /// Lets commits and later records overtake work outside Kafka.
    pub fn add_slow_effect(&mut self) {
        let point = self.add(format!("an effect that takes {STALL}"), []);
        point.first_effect_takes = Some(STALL);
    }

    /// A batch that is refused is only overtaken if the next of its partition is on the way. Slow
    /// responses keep many in flight, and growing gaps between the errors meet any rhythm.
    pub fn add_overtaken_batches(&mut self) {
        let error = match self.client.acks {
            Some(-1) => "NOT_ENOUGH_REPLICAS",
            Some(1) => "NOT_LEADER_OR_FOLLOWER",
            _ => return,
        };
        let produce = self.request(Api::Produce);
        let refusals = (1..=8).map(|n| answer_error(produce.clone().nth(n * n + 1), error));
        let slow = delay_response(produce.clone().nth(1), millis(300)).lasting(STALL);
        self.add("its output is slow, and some batches are refused", refusals.chain([slow]));
    }

    /// If that broker also has its offsets, the program may write the lost records again by luck.
    /// So without acks=all, this is tried at several requests, which go to different brokers.
    pub fn add_lost_leader(&mut self) {
        let Some(acks) = self.client.acks else { return };
        let first = self.client.output_requests.div_ceil(3 * u64::from(self.application.copies));
        let tries = if acks == -1 { 1 } else { 6 };
        for nth in first..first + tries {
            let produce = self.request(Api::Produce).nth(nth);
            let alone = cut(its_broker(), Selector::Brokers).request(produce).lasting(secs(5));
            let killed = kill(its_broker()).at(time_of(FIRST) + secs(3)).lasting(BROKER_AWAY);
            let title =
                format!("the leader for Produce {nth} is cut from its followers, then killed");
            self.add(title, [alone, killed]);
        }
    }

    pub fn add_rebalances(&mut self) {
        let copies = self.application.copies.max(2);
        let at = |api| self.request_among(api, copies);
        let steady = self.steady_api();
        let away = self.beyond_session();
        let steps = [
            (
                "is paused beyond its session, at a request",
                pause(self.first_node()).request(at(steady)).lasting(away),
            ),
            (
                "is paused beyond its session, before a fetch returns",
                pause(self.first_node()).response(at(Api::Fetch)).lasting(away),
            ),
            ("is restarted", stop(self.first_node()).request(at(steady)).lasting(secs(4))),
            ("is killed", self.kill_program().response(at(steady))),
        ];
        for (what, step) in steps {
            self.add(format!("one of {copies} copies {what}"), [step]).copies = copies;
        }
    }

    /// Every fault for one kind of request, if it has sent any.
    pub fn add_request_faults(&mut self, api: Api) {
        if self.count(api) == 0 {
            return;
        }
        let name = api.name();
        let request = self.request(api);
        let acks = if api == Api::Produce { self.client.acks } else { None };
        if acks != Some(0) {
            self.add(format!("drop the response to {name}"), [drop_response(request.clone())]);
            for code in errors::of_api(api).iter().copied() {
                if acks != Some(1) || !errors::needs_all_acks(code) {
                    let title = format!("{} {name}", RequestFault::AnswerError(code));
                    let may_exit = code == error::TOPIC_AUTHORIZATION_FAILED
                        && self.application.restart == RestartPolicy::No;
                    let point =
                        self.add(title, [answer_error(request.clone(), &error::name(code))]);
                    // To exit after an error that is not retriable is not to give up too early.
                    if may_exit {
                        point.restart = RestartPolicy::OnFailure { max_retries: 0 };
                    }
                }
            }
            self.add(
                format!("delay the response to {name} by {DELAY}"),
                [delay_response(request.clone(), DELAY)],
            );
            let title = format!("kill it at the response to {name}");
            if self.all.iter().all(|point| point.title != title) {
                self.add(title, [self.kill_program().response(request.clone())]);
            }
        }
        self.add(format!("drop a {name} request"), [drop_request(request.clone())]);
        self.add(
            format!("kill the broker that gets {name}"),
            [kill(its_broker()).request(request).lasting(BROKER_AWAY)],
        );
    }

    pub fn add_lost_nodes(&mut self) {
        let away = self.beyond_session();
        let mut steps = vec![
            ("kill it in the middle of its work", self.kill_program()),
            ("restart it with SIGTERM", stop(self.first_node()).lasting(secs(2))),
            ("pause it", pause(self.first_node()).lasting(away)),
            ("cut it off", isolate(self.first_node()).lasting(away)),
            ("restart a broker in order", stop(its_broker()).lasting(secs(15))),
            ("pause a broker", pause(its_broker()).lasting(BROKER_AWAY)),
            ("kill the controller", kill(Selector::role(Role::Controller)).lasting(secs(10))),
            ("kill all brokers", kill(Selector::Brokers).lasting(BROKER_AWAY)),
        ];
        if self.application.output.is_some() && !self.application.has_real_clock {
            // `delivery.timeout.ms` is 2 minutes in Java, and 5 in librdkafka.
            let outage = drop_request(self.request(Api::Produce)).lasting(secs(310));
            steps.push(("its output is unavailable for five minutes", outage));
        }
        for (title, step) in steps {
            self.add(title, [step.request(self.request(self.steady_api()))]);
        }
        if self.application.input.is_some() {
            let early = request(Api::Fetch)
                .from(&self.first_copy())
                .nth(self.count(Api::Fetch).div_ceil(100));
            self.add("kill it before its first commit", [self.kill_program().response(early)]);
        }
    }
}
