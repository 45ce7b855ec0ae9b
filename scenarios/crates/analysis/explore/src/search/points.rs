//! Generates the injection points from the calls and requests of a run. The faults that most often
//! expose bugs come first.

use std::collections::BTreeSet;

use cluster::RestartPolicy;
use kafka_proxy::{RequestFault, errors};
use kafka_wire::{Api, error};
use machine::Duration;
use report::activity::{Operation, RequestSite, Site};
use report::application::{CallSite, ClientProfile};
use scenario::Scenario;
use scenario::application::Application;
use scenario::application_io::{CallAction, CallFault};
use scenario::build::{
    Builder, Request, Step, delay_response, drop_request, drop_response, isolate, kill, millis,
    partition, pause, request, return_error, secs, stop, time_of,
};
use scenario::selector::{Role, Selector};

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
/// The APIs that commit offsets. A crash at their responses is among the first injection points.
const COMMIT_APIS: [Api; 2] = [Api::OffsetCommit, Api::EndTxn];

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

/// Whether a fault in this call tests anything that the other faults do not.
fn suits(action: CallAction, site: &CallSite) -> bool {
    use CallAction::*;
    match action {
        KillBefore | KillAfter | Hang | Fail => true,
        Deadlock | RepeatDeadlock => site.is_statement,
        Status400 | Status429 | Status500 | Repeat429 | Repeat500 => site.is_http,
        _ if site.is_file => false,
        LoseResponse | Outage => true,
        RespondLate | Pause => site.may_write,
        // Without a connection to set up, this is the same as an outage.
        RepeatFail if site.is_http => false,
        Block | RepeatFail | ShortOutage | OutageThenKill | OutageThenStop => {
            site.may_write || site.is_statement
        }
    }
}

/// Faults of the same kind are assumed to reach the same error handler.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum FaultKind {
    Call(String, CallAction),
    /// A fault in the retry of a call.
    Retry(String, CallAction),
    EarlyCommit,
    /// A backlog without any fault.
    Backlog,
    /// Any fault, as the next process sees it.
    Restart,
    /// The fault with this title.
    Other(String),
}

/// An injection point: one fault at one moment, on top of the faults of its ancestors.
#[derive(Clone)]
pub(super) struct Point {
    pub title: String,
    pub scenario: Scenario,
    /// Whether the input repeats its keys, so that its results may differ from the baseline's.
    pub repeats_keys: bool,
    pub kind: FaultKind,
    /// The ids of the point's own steps.
    pub steps: Vec<String>,
    /// The operation that counts as faulted once this point is reached.
    pub operation: Option<Operation>,
    /// The number of ancestors, plus one.
    pub depth: usize,
    /// The operations in the runs of the ancestors.
    pub known: BTreeSet<Operation>,
}

pub(super) struct Points<'a> {
    base: &'a Scenario,
    application: &'a Application,
    client: &'a ClientProfile,
    /// The topic whose Produce requests are faulted.
    output: Option<String>,
    /// The request to fault, instead of one about a third into the run.
    target: Option<RequestSite>,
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
        let output = declared.or(busiest.map(|(topic, _)| topic)).cloned();
        Self { base, application, client, output, target: None, all: Vec::new() }
    }

    /// Returns the points as children of `parent`, whose run had these operations.
    pub fn on_top_of(mut self, parent: &Point, operations: &BTreeSet<Operation>) -> Vec<Point> {
        for point in &mut self.all {
            point.title = format!("{}, then {}", parent.title, point.title);
            point.scenario.description.clone_from(&point.title);
            point.depth = parent.depth + 1;
            point.known = &parent.known | operations;
            allow_restart(application_of(&mut point.scenario));
        }
        self.all
    }

    /// The id of the step with this index among an injection point's own steps.
    fn step_id(&self, index: usize) -> String {
        match self.base.steps.len() + index {
            0 => "fault".to_owned(),
            earlier => format!("fault{}", earlier + 1),
        }
    }

    /// The broker that receives the request that triggers the first step.
    fn trigger_broker(&self) -> Selector {
        Selector::trigger_node(&self.step_id(0))
    }

    fn last(&mut self) -> &mut Point {
        self.all.last_mut().expect("a point was just added")
    }

    /// Adds an injection point, and returns its application for further configuration.
    fn add(
        &mut self,
        title: impl Into<String>,
        steps: impl IntoIterator<Item = Step>,
    ) -> &mut Application {
        let title = title.into();
        let mut scenario = Builder::from(self.base.clone()).description(&title);
        let mut ids = Vec::new();
        for (index, step) in steps.into_iter().enumerate() {
            let id = self.step_id(index);
            scenario = scenario.step(step.id(&id).best_effort(true));
            ids.push(id);
        }

        let scenario = scenario.try_into().expect("every step has a valid trigger and error code");
        let point = self.all.push_mut(Point {
            kind: FaultKind::Other(title.clone()),
            title,
            scenario,
            repeats_keys: false,
            steps: ids,
            operation: None,
            depth: 1,
            known: BTreeSet::new(),
        });
        application_of(&mut point.scenario)
    }

    fn count(&self, api: Api) -> u64 {
        self.client.busy_requests.get(api.name()).copied().unwrap_or(0)
    }

    fn first_instance(&self) -> String {
        match &self.target {
            Some(target) => target.node.clone(),
            None => format!("{}-1", self.application.name),
        }
    }

    fn first_node(&self) -> Selector {
        Selector::node(&self.first_instance())
    }

    /// Matches a request from the first instance after about a third of its work, assuming that the
    /// work is shared by `instances` instances.
    fn request_among(&self, api: Api, instances: u32) -> Request {
        let mut request = request(api).from(&self.first_instance());
        if let (Api::Produce, Some(topic)) = (api, &self.output) {
            request = request.topic(topic.as_str());
        }
        request.nth(self.nth_among(api, instances))
    }

    fn nth_among(&self, api: Api, instances: u32) -> u64 {
        // The bridge's own FindCoordinator request comes first.
        let skipped = if api == Api::FindCoordinator && self.application.input.topic.is_some() {
            1
        } else {
            0
        };
        let count = match (&self.target, api, &self.output) {
            (Some(target), ..) => return skipped + target.nth,
            (None, Api::Produce, Some(topic)) => self.client.output_requests[topic],
            _ => self.count(api),
        };
        skipped + third_of_share(count, instances).max(1)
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
        if self.client.groups.is_empty() {
            return Duration::from_secs(2);
        }
        application::beyond_session(self.client)
    }

    /// Kills the first instance and keeps it down until its session expires. A restarted process
    /// would have to wait for the old session anyway, and simulating time without a running process
    /// costs nothing.
    fn kill_program(&self) -> Step {
        kill(self.first_node()).lasting(self.beyond_session())
    }

    /// Adds the crashes that are most likely to lose a record whose offset was committed too early.
    pub fn add_worst_crashes(&mut self) {
        self.add_kill_during_outage();
        self.add_sigterm_during_outage();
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
        let main = self.output.clone();
        for topic in
            self.client.output_requests.keys().filter(|topic| Some(*topic) != main.as_ref())
        {
            let first = self.all.len();
            self.output = Some(topic.clone());
            self.add_kill_during_outage();
            self.add_sigterm_during_outage();
            self.add_overtaken_batches();
            self.add_lost_leader();
            self.add_request_faults(Api::Produce);
            self.add_errors_for_samples();
            self.add_long_outage();
            for point in &mut self.all[first..] {
                point.title += &format!(" (topic {topic})");
            }
        }
        self.output = main;
    }

    fn add_call_fault(&mut self, title: String, fault: CallFault) -> &mut Application {
        use CallAction::*;
        self.add(title, []);
        let point = self.last();
        point.kind = FaultKind::Call(fault.call.clone(), fault.action);
        point.operation = Some(Operation::Call(fault.call.clone()));
        let application = application_of(&mut point.scenario);
        if matches!(fault.action, KillBefore | KillAfter | Hang | OutageThenKill) {
            allow_restart(application);
        }
        application.process.call_faults.push(fault);
        application
    }

    /// Adds those of the faults that suit the call, and returns their points.
    fn add_at_call(&mut self, site: &CallSite, actions: &[CallAction]) -> &mut [Point] {
        let first = self.all.len();
        for action in actions.iter().copied().filter(|action| suits(*action, site)) {
            let fault = CallFault { call: site.name.clone(), nth: site.nth, action };
            self.add_call_fault(fault.to_string(), fault);
        }
        &mut self.all[first..]
    }

    /// Adds the faults in calls to dependencies and in file changes.
    pub fn add_call_faults(&mut self, sites: &[CallSite]) {
        use CallAction::*;
        let brief = [KillBefore, Fail, Deadlock, Hang, KillAfter, LoseResponse];
        let statuses = [Status429, Status500, Status400];
        let lasting = [ShortOutage, OutageThenKill, OutageThenStop, Outage, Block, RespondLate];
        for action in brief.into_iter().chain(statuses).chain(lasting) {
            let is_useful = match action {
                // A `done` report cannot be atomic with the call that it reports.
                KillAfter | LoseResponse | RespondLate => !self.client.has_reports,
                // Without a dead-letter topic, dropping a rejected record may be intended.
                Status400 => self.application.results.dead_letters.is_some(),
                _ => true,
            };
            let is_slow = action == Hang || lasting.contains(&action);
            let mut seen = BTreeSet::new();
            for site in sites {
                if is_useful && (!is_slow || seen.insert(&site.name)) {
                    self.add_at_call(site, &[action]);
                }
            }
        }
    }

    /// Lets another instance take over a record between a check and the write that depends on it.
    pub fn add_pauses_at_calls(&mut self, sites: &[CallSite]) {
        let instances = self.application.process.instances.max(2);
        let mut seen = BTreeSet::new();
        for site in sites.iter().filter(|site| seen.insert(&site.name)) {
            for point in self.add_at_call(site, &[CallAction::Pause]) {
                application_of(&mut point.scenario).process.instances = instances;
            }
        }
    }

    /// Fails the retry that followed `action`. With `exhausts`, all further retries fail too.
    pub fn add_retry_faults(&mut self, site: &CallSite, action: CallAction, exhausts: bool) {
        use CallAction::*;
        let actions: &[CallAction] = match action {
            Fail if exhausts => &[Fail, RepeatFail],
            Deadlock if exhausts => &[Fail, RepeatDeadlock],
            Status429 if exhausts => &[Fail, Repeat429],
            Status500 if exhausts => &[Fail, Repeat500],
            Fail | Deadlock | Status400 | Status429 | Status500 | LoseResponse | Block => &[Fail],
            _ => return,
        };
        for &next in actions {
            for point in self.add_at_call(site, &[next]) {
                point.kind = FaultKind::Retry(site.name.clone(), next);
            }
        }
    }

    pub fn add_kill_at_commit(&mut self, site: &RequestSite) {
        self.target = Some(site.clone());
        let step = self.kill_program().response(self.request(Api::OffsetCommit));
        self.add("kill the application after an early commit", [step]);
        self.last().kind = FaultKind::EarlyCommit;
        self.target = None;
    }

    /// Adds the faults in an operation that another fault has led to: all of them the first time,
    /// and then only those that reveal an unchecked result.
    pub fn add_operation(&mut self, operation: &Operation, site: &Site, is_first: bool) {
        let first = self.all.len();
        match site {
            Site::Call(site) => self.add_new_call(operation, site, is_first),
            Site::Request(site) => {
                self.target = Some(site.clone());
                match operation {
                    Operation::Produce(topic) => self.add_new_topic(topic, is_first),
                    Operation::Request(name) if is_first => self.add_new_api(name),
                    _ => {}
                }
                self.target = None;
            }
        }
        for point in &mut self.all[first..] {
            point.operation = Some(operation.clone());
        }
    }

    fn add_new_call(&mut self, operation: &Operation, site: &CallSite, is_first: bool) {
        use CallAction::*;
        let actions: &[CallAction] = match operation {
            // Frameworks make many calls at startup. What matters is whether they restore state.
            Operation::StartupCall(_) if is_first && site.is_http => {
                &[Fail, Status429, Status500, Outage, Block]
            }
            Operation::StartupCall(_) if is_first || site.is_statement || site.may_write => {
                &[Fail, Deadlock]
            }
            _ if is_first => return self.add_call_faults(std::slice::from_ref(site)),
            _ if site.may_write => &[Fail, Hang],
            _ => return,
        };
        self.add_at_call(site, actions);
    }

    fn add_new_topic(&mut self, topic: &str, is_first: bool) {
        let first = self.all.len();
        self.output = Some(topic.to_owned());
        self.add_kill_during_outage();
        if is_first {
            self.add_sigterm_during_outage();
            self.add_request_faults(Api::Produce);
            self.add_lost_leader();
            self.add_long_outage();
        } else {
            let error = "TOPIC_AUTHORIZATION_FAILED";
            let step = return_error(self.request(Api::Produce), error);
            self.add(format!("return {error} for Produce"), [step]);
        }
        for point in &mut self.all[first..] {
            point.title += &format!(" (topic {topic})");
        }
    }

    fn add_new_api(&mut self, name: &str) {
        let api = *Api::ALL.iter().find(|api| api.name() == name).expect("the request was decoded");
        self.add(format!("drop the {name} response"), [drop_response(self.request(api))]);
        if let Some(&code) = errors::of_api(api).first() {
            let step = return_error(self.request(api), &error::name(code));
            self.add(format!("{} {name}", RequestFault::ReturnError(code)), [step]);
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
                let point = self.add_call_fault(format!("during a backlog, {what}"), fault);
                point.input.records_per_second = BACKLOG_RATE;
                allow_restart(point);
            }
        }
    }

    /// Rejects the Produce requests that follow the usual one, because each sample may have its own
    /// error handling.
    pub fn add_errors_for_samples(&mut self) {
        let (Some(_), Some(ACKS_ALL | 1)) = (&self.output, self.client.acks) else { return };
        let first = self.nth_among(Api::Produce, self.application.process.instances);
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

    /// `signal` must arrive before the outage ends, which is after `STALL`.
    fn add_during_outage(&mut self, what: &str, signal: Step) {
        let Some(topic) = self.output.clone() else { return };
        let produce = self.request(Api::Produce);
        // With acks=0, there is no response that could carry an error.
        let outage = if self.client.acks == Some(0) {
            drop_request(produce)
        } else {
            return_error(produce, "NOT_LEADER_OR_FOLLOWER")
        };
        let title = format!("make the output topic unavailable, then {what}");
        self.add(title, [outage.lasting(STALL), signal]);
        self.last().operation = Some(Operation::Produce(topic));
    }

    fn add_kill_during_outage(&mut self) {
        let killed = self.kill_program().at(time_of(&self.step_id(0)) + secs(11));
        self.add_during_outage("kill the application", killed);
    }

    fn add_sigterm_during_outage(&mut self) {
        let stopped = stop(self.first_node()).at(time_of(&self.step_id(0)) + secs(8));
        self.add_during_outage("send SIGTERM", stopped.lasting(secs(6)));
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

    /// Adds faults at the requests of a run with a backlog, which a timer can miss. One of two
    /// consecutive commits is inside a batch, if the application commits there at all.
    pub fn add_faults_in_batches(&mut self) {
        for api in COMMIT_APIS {
            let first = self.nth_among(api, self.application.process.instances);
            for nth in first..=self.count(api).min(first + 1) {
                let title = format!("kill the application at {} response {nth}", api.name());
                self.add(title, [self.kill_program().response(self.request(api).nth(nth))]);
            }
        }
        self.add_kill_during_outage();
        if self.output.is_some() && self.client.acks != Some(0) {
            let error = "INVALID_RECORD";
            let step = return_error(self.request(Api::Produce), error);
            self.add(format!("return {error} for Produce"), [step]);
        }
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
        self.last().kind = FaultKind::Backlog;

        if self.application.input.keys.is_none()
            && self
                .application
                .input
                .samples
                .iter()
                .any(|sample| sample.key_template().contains("{key}") || sample.uses("{round}"))
        {
            self.add("repeat the input keys", []).input.keys = Some(KEYS);
            self.last().repeats_keys = true;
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
        let (Some(acks), Some(_)) = (self.client.acks, &self.output) else { return };
        let first = self.nth_among(Api::Produce, self.application.process.instances);
        let tries = if acks == ACKS_ALL { 1 } else { 6 };
        for nth in first..first + tries {
            let produce = self.request(Api::Produce).nth(nth);
            let alone = partition(self.trigger_broker(), Selector::Brokers)
                .request(produce)
                .lasting(secs(5));
            let killed = kill(self.trigger_broker())
                .at(time_of(&self.step_id(0)) + secs(3))
                .lasting(BROKER_DOWNTIME);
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

    /// Moves partitions to an instance, away from it and back, which reveals stale state. The input
    /// is slow, so that it lasts through all three rebalances.
    pub fn add_returning_partitions(&mut self) {
        if self.application.input.topic.is_none() || self.application.process.has_real_clock {
            return;
        }
        let downtime = self.beyond_session() + STALL;
        let period = downtime + STALL + STALL;
        let restart = stop(self.first_node()).lasting(downtime);
        let first = restart.clone().request(request(Api::Fetch).from(&self.first_instance()));
        let second = restart.at(time_of(&self.step_id(0)) + period);
        let instances = self.application.process.instances.max(2);
        let title = format!("one of {instances} instances is stopped twice during slow input");
        let point = self.add(title, [first.after(secs(3)), second]);
        point.process.instances = instances;
        point.input.records_per_second = 1;
        point.input.records = point.input.records.max(Some(2 * period.as_millis() / 1_000));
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
                    if errors::NOT_RETRIABLE.contains(&code) {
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
            [kill(self.trigger_broker()).request(request).lasting(BROKER_DOWNTIME)],
        );
    }

    pub fn add_lost_nodes(&mut self) {
        let downtime = self.beyond_session();
        let steps = [
            ("kill the application while it is processing", self.kill_program()),
            ("restart the application (SIGTERM)", stop(self.first_node()).lasting(secs(2))),
            ("pause the application", pause(self.first_node()).lasting(downtime)),
            ("isolate the application", isolate(self.first_node()).lasting(downtime)),
            (
                "restart a broker (controlled shutdown)",
                stop(self.trigger_broker()).lasting(secs(15)),
            ),
            ("pause a broker", pause(self.trigger_broker()).lasting(BROKER_DOWNTIME)),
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
