//! Generates the injection points from the requests of the baseline run. The faults that most often
//! expose bugs come first.

use std::collections::BTreeSet;

use cluster::RestartPolicy;
use kafka_proxy::{RequestFault, errors};
use kafka_wire::{Api, error};
use machine::Duration;
use report::application::{CallSite, ClientProfile};
use scenario::Scenario;
use scenario::application::Application;
use scenario::application_io::{CallAction, CallFault};
use scenario::build::{
    Builder, Request, Step, delay_response, drop_request, drop_response, isolate, kill, millis,
    partition, pause, request, return_error, secs, stop, time_of,
};
use scenario::selector::{Role, Selector};

/// The id of the first step of an injection point.
pub(super) const FIRST: &str = "fault";
/// Longer than `request.timeout.ms`.
const DELAY: Duration = Duration::from_secs(35);
/// Longer than the broker session timeout in any Kafka version, so that another broker takes over.
const BROKER_DOWNTIME: Duration = Duration::from_secs(25);
/// Long enough for two auto-commits.
const STALL: Duration = Duration::from_secs(12);
/// More than two full polls of the Java consumer.
const BACKLOG: u64 = 1_200;
const BACKLOG_RATE: u64 = 10_000;
/// The number of keys at the injection point that repeats them.
const KEYS: u64 = 12;
const SAMPLES_MAX: usize = 12;
/// How a Produce request encodes `acks=all`.
pub(super) const ACKS_ALL: i16 = -1;
/// The default `group.consumer.session.timeout.ms`, which does not appear in any request.
const DEFAULT_SESSION_MS: i32 = 45_000;
/// The APIs that commit offsets. A crash at their responses is among the first injection points.
const COMMIT_APIS: [Api; 2] = [Api::OffsetCommit, Api::EndTxn];

/// The broker that receives the request that triggers the first step.
fn trigger_broker() -> Selector {
    Selector::trigger_node(FIRST)
}

/// The application under test in a scenario.
pub(super) fn application_of(scenario: &mut Scenario) -> &mut Application {
    &mut scenario.application.as_mut().expect("a searched scenario has an application").value
}

/// For a fault after which the application is not expected to keep running.
fn allow_restart(application: &mut Application) {
    if application.process.restart == RestartPolicy::No {
        application.process.restart = RestartPolicy::OnFailure { max_retries: 0 };
    }
}

/// A third of the requests that each of `instances` sends, out of `requests` in total.
fn third_of_share(requests: u64, instances: u32) -> u64 {
    requests.div_ceil(3 * u64::from(instances))
}

/// An injection point: one fault at one moment.
#[derive(Clone)]
pub(super) struct Point {
    pub title: String,
    pub scenario: Scenario,
    /// Whether the input repeats its keys, so that its results may differ from the baseline's.
    pub repeats_keys: bool,
}

pub(super) struct Points<'a> {
    base: &'a Scenario,
    application: &'a Application,
    client: &'a ClientProfile,
    /// The topic whose Produce requests are faulted.
    output: Option<&'a String>,
    pub all: Vec<Point>,
}

impl<'a> Points<'a> {
    pub fn new(
        base: &'a Scenario,
        application: &'a Application,
        client: &'a ClientProfile,
    ) -> Self {
        let busiest = client.output_requests.iter().max_by_key(|(_, count)| **count);
        let declared = application
            .results
            .output
            .as_ref()
            .filter(|topic| client.output_requests.contains_key(*topic));
        let output = declared.or(busiest.map(|(topic, _)| topic));
        Self { base, application, client, output, all: Vec::new() }
    }

    /// Adds an injection point, and returns its application for further configuration.
    fn add(
        &mut self,
        title: impl Into<String>,
        steps: impl IntoIterator<Item = Step>,
    ) -> &mut Application {
        let title = title.into();
        let mut scenario = Builder::from(self.base.clone()).description(&title);
        for (index, step) in steps.into_iter().enumerate() {
            let step = if index == 0 { step.id(FIRST) } else { step };
            scenario = scenario.step(step.best_effort(true));
        }

        let scenario = scenario.try_into().expect("every step has a valid trigger and error code");
        let point = self.all.push_mut(Point { title, scenario, repeats_keys: false });
        application_of(&mut point.scenario)
    }

    fn count(&self, api: Api) -> u64 {
        self.client.busy_requests.get(api.name()).copied().unwrap_or(0)
    }

    fn first_instance(&self) -> String {
        format!("{}-1", self.application.name)
    }

    fn first_node(&self) -> Selector {
        Selector::node(&self.first_instance())
    }

    /// Matches a request from the first instance after about a third of its work, assuming that the
    /// work is shared by `instances` instances.
    fn request_among(&self, api: Api, instances: u32) -> Request {
        let mut request = request(api).from(&self.first_instance());
        let mut count = self.count(api);
        if let (Api::Produce, Some(topic)) = (api, self.output) {
            request = request.topic(topic.as_str());
            count = self.client.output_requests[topic];
        }

        // The bridge's own FindCoordinator request comes first.
        let skipped = if api == Api::FindCoordinator && self.application.input.topic.is_some() {
            1
        } else {
            0
        };
        request.nth(skipped + third_of_share(count, instances).max(1))
    }

    fn request(&self, api: Api) -> Request {
        self.request_among(api, self.application.process.instances)
    }

    /// The API that the application calls continuously while it is working.
    fn steady_api(&self) -> Api {
        if self.output.is_some() { Api::Produce } else { Api::Fetch }
    }

    /// A duration long enough for the consumer group to reassign the instance's partitions.
    fn beyond_session(&self) -> Duration {
        if self.client.group.is_none() {
            return Duration::from_secs(2);
        }
        let session = self.client.session_timeout_ms.unwrap_or(DEFAULT_SESSION_MS).unsigned_abs();
        Duration::from_millis(session.into()) + Duration::from_secs(8)
    }

    /// Kills the first instance and keeps it down until its session expires. A restarted process
    /// would have to wait for the old session anyway, and simulating time without a running process
    /// costs nothing.
    fn kill_program(&self) -> Step {
        kill(self.first_node()).lasting(self.beyond_session())
    }

    /// Adds the crashes that are most likely to lose a record whose offset was committed too early.
    pub fn add_worst_crashes(&mut self) {
        self.add_crashes_during_outage();
        for api in COMMIT_APIS {
            if self.count(api) > 0 {
                let title = format!("kill the application at the {} response", api.name());
                self.add(title, [self.kill_program().response(self.request(api))]);
            }
        }
    }

    /// Repeats the faults in Produce requests for each further output topic, which may have its own
    /// producer and error handling.
    pub fn add_other_outputs(&mut self) {
        let main = self.output;
        for topic in self.client.output_requests.keys().filter(|topic| Some(*topic) != main) {
            let first = self.all.len();
            self.output = Some(topic);
            self.add_crashes_during_outage();
            self.add_overtaken_batches();
            self.add_lost_leader();
            self.add_request_faults(Api::Produce);
            self.add_errors_for_samples();
            self.add_long_outage();
            for point in &mut self.all[first..] {
                point.title += &format!(" ({topic})");
            }
        }
        self.output = main;
    }

    /// Adds the faults in calls to dependencies and in file changes.
    pub fn add_call_faults(&mut self, sites: &[CallSite]) {
        use CallAction::*;
        for action in [KillBefore, Fail, Deadlock, Hang, KillAfter, LoseResponse, Outage] {
            let mut seen = BTreeSet::new();
            for CallSite { name, nth, is_file, is_statement, .. } in sites {
                let is_useful = match action {
                    KillBefore | Fail => true,
                    Deadlock => *is_statement,
                    Hang => seen.insert(name),
                    // A `done` report cannot be atomic with the call that it reports.
                    KillAfter => !self.client.has_reports,
                    LoseResponse => !self.client.has_reports && !is_file,
                    Outage => !is_file && seen.insert(name),
                };
                if !is_useful {
                    continue;
                }

                let fault = CallFault { call: name.clone(), nth: *nth, action };
                let point = self.add(fault.to_string(), []);
                point.process.call_fault = Some(fault);
                if matches!(action, KillBefore | KillAfter | Hang) {
                    allow_restart(point);
                }
            }
        }
    }

    /// Repeats some faults in the calls that are made for most records, while the application is in
    /// the middle of a large batch.
    pub fn add_call_faults_in_backlog(&mut self, sites: &[CallSite], records: u64) {
        let mut seen = BTreeSet::new();
        for site in sites.iter().filter(|site| site.nth > records / 12 && seen.insert(&site.name)) {
            let mut actions = vec![CallAction::Fail, CallAction::Hang];
            if site.is_statement {
                actions.push(CallAction::Deadlock);
            }
            for action in actions {
                let fault = CallFault { call: site.name.clone(), nth: site.nth / 2 + 1, action };
                let what = action.describe(&format!("`{}`", site.name));
                let point = self.add(format!("during a backlog, {what}"), []);
                point.process.call_fault = Some(fault);
                point.input.records_per_second = BACKLOG_RATE;
                allow_restart(point);
            }
        }
    }

    /// Rejects the Produce requests that follow the usual one, because each sample may have its own
    /// error handling.
    pub fn add_errors_for_samples(&mut self) {
        let (Some(topic), Some(ACKS_ALL | 1)) = (self.output, self.client.acks) else { return };
        let first =
            third_of_share(self.client.output_requests[topic], self.application.process.instances);
        for nth in (first + 1..).take(self.application.input.samples.len().min(SAMPLES_MAX) - 1) {
            let error = "TOPIC_AUTHORIZATION_FAILED";
            let step = return_error(self.request(Api::Produce).nth(nth), error);
            allow_restart(self.add(format!("return {error} for Produce request {nth}"), [step]));
        }
    }

    /// `delivery.timeout.ms` defaults to 2 minutes in the Java client and 5 minutes in librdkafka.
    pub fn add_long_outage(&mut self) {
        if self.output.is_some() && !self.application.process.has_real_clock {
            let outage = drop_request(self.request(Api::Produce)).lasting(secs(310));
            self.add("make the output topic unavailable for five minutes", [outage]);
        }
    }

    fn add_crashes_during_outage(&mut self) {
        if self.output.is_some() {
            let produce = self.request(Api::Produce);
            // With acks=0, there is no response that could carry an error.
            let outage = if self.client.acks == Some(0) {
                drop_request(produce)
            } else {
                return_error(produce, "NOT_LEADER_OR_FOLLOWER")
            };
            let outage = outage.lasting(STALL);

            // Both signals arrive before the outage ends, which is after `STALL`.
            let killed = self.kill_program().at(time_of(FIRST) + secs(11));
            self.add(
                "make the output topic unavailable, then kill the application",
                [outage.clone(), killed],
            );
            let stopped = stop(self.first_node()).at(time_of(FIRST) + secs(8)).lasting(secs(6));
            self.add("make the output topic unavailable, then send SIGTERM", [outage, stopped]);
        }
    }

    /// Adds an injection point with an input backlog, so that the step occurs during a large batch.
    /// At the normal input rate, each batch has a single record.
    fn add_backlog(&mut self, title: &str, step: Option<Step>) -> &mut Application {
        let first_fetch = request(Api::Fetch).from(&self.first_instance());
        let point = self.add(title, step.map(|step| step.request(first_fetch).after(secs(1))));
        point.input.records = Some(BACKLOG);
        point.input.records_per_second = BACKLOG_RATE;
        point
    }

    pub fn add_stalled_backlogs(&mut self, has_rebalances: bool) {
        if self.application.input.topic.is_none() {
            return;
        }
        let restart = stop(self.first_node()).lasting(secs(2));
        self.add_backlog(
            "restart the application (SIGTERM) during a backlog",
            Some(restart.clone()),
        );
        self.add_backlog("kill the application during a backlog", Some(self.kill_program()));
        if has_rebalances {
            let instances = self.application.process.instances.max(2);
            let title = format!("restart one of {instances} instances during a backlog");
            self.add_backlog(&title, Some(restart)).process.instances = instances;
        }
    }

    pub fn add_inputs(&mut self) {
        if self.application.input.topic.is_none() {
            return;
        }
        self.add_backlog(&format!("process a backlog of {BACKLOG} records"), None);

        if self.application.input.keys.is_none()
            && self
                .application
                .input
                .samples
                .iter()
                .any(|sample| sample.key.as_ref().is_none_or(|key| key.contains("{key}")))
        {
            self.add("repeat the input keys", []).input.keys = Some(KEYS);
            self.all.last_mut().expect("the point was just added").repeats_keys = true;
        }

        if self.application.results.is_exactly_once && !self.application.input.is_transactional {
            self.add("abort transactions in the input topic", []).input.is_transactional = true;
        }
    }

    /// Adds a slow side effect outside Kafka, so that offset commits and later records can overtake
    /// it.
    pub fn add_slow_effect(&mut self) {
        let point = self.add(format!("delay a side effect by {STALL}"), []);
        point.process.first_effect_takes = Some(STALL);
    }

    /// Adds rejected batches that later batches can overtake. That requires the partition's next
    /// batch to be in flight already. Slow responses keep many batches in flight, and increasing
    /// gaps between the errors cover any send pattern.
    pub fn add_overtaken_batches(&mut self) {
        let error = match self.client.acks {
            Some(ACKS_ALL) => "NOT_ENOUGH_REPLICAS",
            Some(1) => "NOT_LEADER_OR_FOLLOWER",
            _ => return,
        };
        let produce = self.request(Api::Produce);
        let rejections = (1..=8).map(|n| return_error(produce.clone().nth(n * n + 1), error));
        let slow = delay_response(produce.clone().nth(1), millis(300)).lasting(STALL);
        self.add("delay Produce responses and reject some batches", rejections.chain([slow]));
    }

    /// Adds the loss of an output partition's leader. If that broker also stores the group's
    /// offsets, the application may happen to rewrite the lost records. Without acks=all, the fault
    /// is therefore injected at several requests, which go to different brokers.
    pub fn add_lost_leader(&mut self) {
        let (Some(acks), Some(topic)) = (self.client.acks, self.output) else { return };
        let first =
            third_of_share(self.client.output_requests[topic], self.application.process.instances);
        let tries = if acks == ACKS_ALL { 1 } else { 6 };
        for nth in first..first + tries {
            let produce = self.request(Api::Produce).nth(nth);
            let alone =
                partition(trigger_broker(), Selector::Brokers).request(produce).lasting(secs(5));
            let killed =
                kill(trigger_broker()).at(time_of(FIRST) + secs(3)).lasting(BROKER_DOWNTIME);
            let title = format!(
                "partition the leader from its followers at Produce request {nth}, then kill it"
            );
            self.add(title, [alone, killed]);
        }
    }

    pub fn add_rebalances(&mut self) {
        let instances = self.application.process.instances.max(2);
        let steady = self.request_among(self.steady_api(), instances);
        let fetch = self.request_among(Api::Fetch, instances);
        let downtime = self.beyond_session();
        let steps = [
            (
                "is paused at a request until its session expires",
                pause(self.first_node()).request(steady.clone()).lasting(downtime),
            ),
            (
                "is paused at a Fetch response until its session expires",
                pause(self.first_node()).response(fetch).lasting(downtime),
            ),
            ("is restarted", stop(self.first_node()).request(steady.clone()).lasting(secs(4))),
            ("is killed", self.kill_program().response(steady)),
        ];
        for (what, step) in steps {
            self.add(format!("one of {instances} instances {what}"), [step]).process.instances =
                instances;
        }
    }

    /// Adds every request fault for one API, if the application uses it.
    pub fn add_request_faults(&mut self, api: Api) {
        if self.count(api) == 0 {
            return;
        }

        let name = api.name();
        let request = self.request(api);
        let acks = if api == Api::Produce { self.client.acks } else { None };
        // With acks=0, a Produce request has no response.
        if acks != Some(0) {
            self.add(format!("drop the {name} response"), [drop_response(request.clone())]);
            for code in errors::of_api(api).iter().copied() {
                if acks != Some(1) || !errors::needs_all_acks(code) {
                    let title = format!("{} {name}", RequestFault::ReturnError(code));
                    let point =
                        self.add(title, [return_error(request.clone(), &error::name(code))]);
                    // Exiting after a non-retriable error is legitimate, so restart the
                    // application.
                    if code == error::TOPIC_AUTHORIZATION_FAILED {
                        allow_restart(point);
                    }
                }
            }
            self.add(
                format!("delay the {name} response by {DELAY}"),
                [delay_response(request.clone(), DELAY)],
            );
            if !COMMIT_APIS.contains(&api) {
                let title = format!("kill the application at the {name} response");
                self.add(title, [self.kill_program().response(request.clone())]);
            }
        }

        self.add(format!("drop the {name} request"), [drop_request(request.clone())]);
        self.add(
            format!("kill the broker that receives the {name} request"),
            [kill(trigger_broker()).request(request).lasting(BROKER_DOWNTIME)],
        );
    }

    pub fn add_lost_nodes(&mut self) {
        let downtime = self.beyond_session();
        let steps = [
            ("kill the application while it is processing", self.kill_program()),
            ("restart the application (SIGTERM)", stop(self.first_node()).lasting(secs(2))),
            ("pause the application", pause(self.first_node()).lasting(downtime)),
            ("isolate the application", isolate(self.first_node()).lasting(downtime)),
            ("restart a broker (controlled shutdown)", stop(trigger_broker()).lasting(secs(15))),
            ("pause a broker", pause(trigger_broker()).lasting(BROKER_DOWNTIME)),
            ("kill the controller", kill(Selector::role(Role::Controller)).lasting(secs(10))),
            ("kill all brokers", kill(Selector::Brokers).lasting(BROKER_DOWNTIME)),
        ];
        for (title, step) in steps {
            self.add(title, [step.request(self.request(self.steady_api()))]);
        }

        if self.application.input.topic.is_some() {
            let early = request(Api::Fetch)
                .from(&self.first_instance())
                .nth(self.count(Api::Fetch).div_ceil(100));
            self.add(
                "kill the application before its first commit",
                [self.kill_program().response(early)],
            );
        }
    }
}
