//! The optional outputs of a run: callbacks, the log, the trace, metrics, requests, and the
//! recording for the HTML report. None of them influences the run.

use std::fmt::{self, Display};
use std::io::{self, Write};

use broker::topic_names;
use cluster::Cluster;
use expectations::outages::expected_windows;
use expectations::windows::FiringTimes;
use history::{History, NodeEvent, RealEvent};
use locales::Message;
use logging::{Level, Logger, Record};
use machine::{Component, Duration, Event, Instant};
use report::metrics::Metrics;
use report::recording::Recording;
use report::requests::RequestLog;
use report::timeline::{Timeline, TimelineEntry, TimelineKind};
use scenario::action::ActionKind;
use scenario::plan::Plan;
use world::{Fault, NodeId, Trace, World};

use crate::deploy::{Deployment, Node};
use crate::observation::cluster_view::ClusterView;
use crate::observation::run_log::RunLog;
use crate::observation::scraper::{ScrapeOptions, Scraper};
use crate::recording::logs::znodes::ZnodeRecorder;
use crate::recording::recording_builder::RecordingBuilder;
use crate::recording::requests::{RequestFilter, RequestRecorder};
use crate::recording::traffic::{TrafficRecorder, TrafficWindow};

/// How often progress is reported, in simulated time.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

/// Callbacks and outputs of a run.
#[derive(Default)]
pub struct RunObserver<'a> {
    /// Receives the complete trace at the end of the run. The trace is kept in memory until then.
    pub trace: Option<&'a mut dyn Write>,
    /// Called periodically with the simulated time.
    pub on_progress: Option<&'a mut dyn FnMut(Instant)>,
    /// Called for every event.
    pub on_event: Option<&'a mut EventListener<'a>>,
    /// The command that reproduces this run.
    pub reproduce_command: String,
    /// Whether to build [`report::run::Run::recording`], which the HTML report needs.
    pub builds_recording: bool,
    /// The window in which the recording also captures network messages and timeouts.
    pub traffic: Option<TrafficWindow>,
    /// Called for every line of the log, at all levels. Outages are logged at the end of the run.
    pub on_log: Option<&'a mut LogListener<'a>>,
    /// Receives the same lines as `on_log`.
    pub logger: Option<Logger>,
    /// When to scrape the metrics for [`report::run_data::metrics`].
    pub scrapes: Option<ScrapeOptions>,
    /// The requests to record for [`report::run_data::requests`].
    pub requests: Option<RequestFilter>,
    /// Whether the run ends as inconclusive at [the memory limit](crate::evaluation::memory). Set
    /// it only if the run's own verdict is reported: an analysis would mistake a stopped run for a
    /// harmless one.
    pub stops_at_memory_limit: bool,
}

/// A callback that receives the lines of a run's log.
pub type LogListener<'a> = dyn FnMut(&Record<'_>) + 'a;

impl RunObserver<'_> {
    /// Records everything that the HTML report shows, except the animation.
    #[must_use]
    pub fn with_report(mut self, plan: &Plan) -> Self {
        self.builds_recording = true;
        self.scrapes.get_or_insert_with(|| ScrapeOptions::for_charts(plan));
        self.requests = Some(RequestFilter::for_report());
        self
    }

    pub(crate) fn has_log(&self) -> bool {
        self.on_log.is_some() || self.logger.is_some()
    }

    fn log(&mut self, record: &Record<'_>) {
        if let Some(on_log) = &mut self.on_log {
            on_log(record);
        }
        if let Some(logger) = &self.logger {
            logger.log(record);
        }
    }

    /// Whether the simulation must record every step's input and outputs.
    pub(crate) fn needs_io(&self) -> bool {
        self.trace.is_some() || self.traffic.is_some() || self.requests.is_some()
    }
}

/// A callback that receives a node's name, its event, and the history with that event applied.
pub type EventListener<'a> = dyn FnMut(&str, &NodeEvent, &History) + 'a;

/// Produces the outputs that a [`RunObserver`] requests.
pub(crate) struct Recorder<'w> {
    observer: RunObserver<'w>,
    recording: Option<RecordingBuilder>,
    traffic: Option<Box<TrafficRecorder>>,
    znodes: Option<Box<ZnodeRecorder>>,
    trace: Option<Trace<Vec<u8>>>,
    requests: Option<Box<RequestRecorder>>,
    scraper: Option<Box<Scraper>>,
    /// The time of the next scrape, or `NEVER`.
    pub next_scrape_at: Instant,
    /// Whether [`Self::record_io`] must be called for every simulation step.
    pub records_io: bool,
    next_progress_at: Instant,
}

impl<'w> Recorder<'w> {
    pub fn new(
        observer: RunObserver<'w>,
        plan: &Plan,
        cluster: &Cluster,
        deployment: &Deployment,
    ) -> Self {
        let mut trace = None;
        if observer.trace.is_some() {
            trace = Some(Trace::new(Vec::new(), plan.seed).expect("writing to memory cannot fail"));
        }
        let mut recording = None;
        if observer.builds_recording {
            recording = Some(RecordingBuilder::new(plan, cluster, deployment, observer.traffic));
        }
        let mut znodes = None;
        if observer.traffic.is_some_and(|window| window.spacing == Duration::ZERO) {
            znodes = Some(Box::default());
        }
        let scraper = observer.scrapes.map(|options| Box::new(Scraper::new(options)));

        Self {
            next_scrape_at: scraper.as_ref().map_or(Instant::NEVER, |scraper| scraper.next_at()),
            scraper,
            requests: observer.requests.clone().map(|filter| RequestRecorder::new(filter).into()),
            records_io: observer.needs_io(),
            trace,
            recording,
            traffic: observer.traffic.map(|window| Box::new(TrafficRecorder::new(window))),
            znodes,
            next_progress_at: Instant::ZERO,
            observer,
        }
    }

    #[cold]
    pub fn record_io(&mut self, step: &world::Step<NodeEvent>, deployment: &Deployment) {
        if let Some(trace) = &mut self.trace {
            let name = deployment.world.name_of(step.node);
            trace.step(name, step).expect("writing to memory cannot fail");
        }
        if let Some(traffic) = &mut self.traffic {
            traffic.on_step(step, deployment);
        }
        if let Some(requests) = &mut self.requests {
            requests.on_step(step, deployment);
        }
    }

    pub fn builds_recording(&self) -> bool {
        self.recording.is_some()
    }

    /// Takes the scrape that is due.
    #[cold]
    pub fn scrape(&mut self, deployment: &Deployment) {
        if let Some(scraper) = &mut self.scraper {
            scraper.scrape(deployment);
            self.next_scrape_at = scraper.next_at();
        }
    }

    /// Records that the cluster will have started at this time.
    pub fn set_ready(&mut self, at: Instant) {
        if let Some(scraper) = &mut self.scraper {
            scraper.set_ready(at);
            self.next_scrape_at = scraper.next_at();
        }
    }

    /// Logs a node's event, after the simulator's entries that precede it.
    #[inline]
    pub fn log_event(
        &mut self,
        node: NodeId,
        event: &NodeEvent,
        log: &mut RunLog,
        deployment: &Deployment,
    ) {
        if log.unlogged.is_some() {
            self.write_event(node, event, log, deployment);
        }
    }

    #[cold]
    fn write_event(
        &mut self,
        node: NodeId,
        event: &NodeEvent,
        log: &mut RunLog,
        deployment: &Deployment,
    ) {
        let is_internal =
            event.partition().is_some_and(|name| topic_names::is_internal(&name.topic));
        self.log_entries(log);
        self.observer.log(&Record {
            at: Some(deployment.history.now),
            level: logging::level_of(match event {
                // These lines are too many for the timeline, so the event itself has a low level.
                NodeEvent::Real(RealEvent::Logged { level, .. }) => *level,
                // An internal topic has 50 partitions, whose routine lines would drown all others.
                _ if is_internal
                    && event.level() < machine::Level::Warning
                    && !event.is_notable() =>
                {
                    machine::Level::Debug
                }
                _ => event.level(),
            }),
            node: deployment.world.name_of(node),
            partition: event.partition().map(|partition| partition as &dyn Display),
            component: event.component(),
            message: &fmt::from_fn(|f| event.message(deployment.release).fmt(f)),
        });
    }

    /// Logs a node's failure to connect under the logger of its network code, and adds it to the
    /// timeline.
    pub fn log_connect_failure(
        &mut self,
        entry: TimelineEntry,
        log: &mut RunLog,
        deployment: &Deployment,
    ) {
        let node = deployment.nodes.get(&entry.node);
        let peer = entry.peer.as_ref().and_then(|name| deployment.nodes.get(name));
        let component = if node.is_some_and(|node| deployment.servers.contains(node)) {
            Component::QuorumPeer
        } else if peer.is_some_and(|peer| deployment.servers.contains(peer)) {
            Component::ZooKeeperClient
        } else {
            Component::NetworkClient
        };

        self.log_entries(log);
        self.observer.log(&Record {
            at: Some(Instant::from_micros(entry.at)),
            level: Level::INFO,
            node: &entry.node,
            partition: None,
            component,
            message: &entry.message,
        });
        log.add_to_timeline(TimelineEntry { logger: Some(component.logger()), ..entry });
    }

    /// Logs the steps, process exits, outages and violations that have not been logged yet.
    pub fn log_entries(&mut self, log: &mut RunLog) {
        let Some(unlogged) = &mut log.unlogged else { return };
        for entry in unlogged.drain(..) {
            let level = match entry.kind {
                TimelineKind::Violation => Level::ERROR,
                TimelineKind::Fault | TimelineKind::Outage => Level::WARN,
                _ => Level::INFO,
            };
            // A step's message names its targets, and does not follow the step's id as a sentence.
            let colon = matches!(entry.kind, TimelineKind::Fault | TimelineKind::Violation);
            self.observer.log(&Record {
                at: Some(Instant::from_micros(entry.at)),
                level,
                node: &format!("{}{}", entry.node, if colon { ":" } else { "" }),
                partition: entry.partition.as_ref().map(|partition| partition as &dyn Display),
                component: Component::Simulator,
                message: &entry.message,
            });
        }
    }

    /// Ends the scrapes and the request log.
    pub fn finish_monitoring(
        &mut self,
        deployment: &Deployment,
    ) -> (Option<Metrics>, Option<RequestLog>) {
        let end = deployment.world.now();
        if self.next_scrape_at <= end {
            self.scrape(deployment);
        }
        let metrics = self.scraper.take().map(|scraper| scraper.finish(deployment));
        (metrics, self.requests.take().map(|requests| requests.finish(end, deployment)))
    }

    #[inline]
    pub fn notify_listener(
        &mut self,
        node: NodeId,
        event: &NodeEvent,
        history: &History,
        world: &World<Node>,
    ) {
        if let Some(listener) = &mut self.observer.on_event {
            listener(world.name_of(node), event, history);
        }
    }

    #[inline]
    pub fn on_event(
        &mut self,
        at: Instant,
        node: NodeId,
        event: &NodeEvent,
        deployment: &Deployment,
    ) {
        if let Some(recording) = &mut self.recording {
            recording.on_event(at, node, event, &deployment.history, &deployment.world);
            if let Some(znodes) = &mut self.znodes {
                znodes.on_event(deployment.world.name_of(node), event);
            }
        }
        if let Some(scraper) = &mut self.scraper {
            scraper.on_event(at, node, event);
        }
    }

    /// Must be called before an event or a fault changes `history`.
    #[inline]
    pub fn advance_to(&mut self, now: Instant, history: &History) {
        if let Some(recording) = &mut self.recording {
            recording.advance_to(now, history);
        }
    }

    /// Samples the state of the cluster, if the traffic recording needs a sample now.
    #[inline]
    pub fn sample(&mut self, at: Instant, history: &History) {
        if let (Some(recording), Some(traffic)) = (&mut self.recording, &mut self.traffic)
            && traffic.takes_sample(at)
        {
            recording.sample(at, history);
            if let Some(znodes) = &mut self.znodes {
                znodes.sample(at, history);
            }
        }
    }

    /// Records that a step of the plan was executed.
    pub fn on_step(
        &mut self,
        now: Instant,
        id: &str,
        text: &Message,
        kind: &ActionKind,
        nodes: &[String],
    ) {
        if let Some(recording) = &mut self.recording {
            recording.on_step(now, id, text, kind, nodes);
        }
        if let Some(requests) = &mut self.requests {
            requests.on_scenario_step();
        }
    }

    pub fn before_fault(&mut self, now: Instant, fault: &Fault) {
        if let Some(trace) = &mut self.trace {
            trace.fault(now, fault).expect("writing to memory cannot fail");
        }
        if let (Some(scraper), Fault::Restart { node }) = (&mut self.scraper, fault) {
            scraper.process_started(*node);
        }
    }

    /// Records the state after a fault. `fault` is `None` if a process exited on its own.
    pub fn after_fault(&mut self, now: Instant, fault: Option<&Fault>, deployment: &Deployment) {
        if let Some(recording) = &mut self.recording {
            recording.on_fault(now, fault, &deployment.history, &deployment.world);
        }
    }

    #[inline]
    pub fn is_progress_due(&self, now: Instant) -> bool {
        now >= self.next_progress_at
    }

    pub fn report_progress(&mut self, now: Instant) {
        if self.is_progress_due(now) {
            self.next_progress_at = now + PROGRESS_INTERVAL;
            if let Some(on_progress) = &mut self.observer.on_progress {
                on_progress(now);
            }
        }
    }

    pub fn write_trace(&mut self) -> io::Result<()> {
        let (Some(out), Some(trace)) = (&mut self.observer.trace, self.trace.take()) else {
            return Ok(());
        };
        out.write_all(&trace.into_inner().expect("writing to memory cannot fail"))
    }

    pub fn finish_recording(
        &mut self,
        end: Instant,
        view: &ClusterView<'_>,
        firings: &FiringTimes,
        timeline: &Timeline,
    ) -> Option<Box<Recording>> {
        let recording = self.recording.take()?;
        let expected = expected_windows(view.plan, firings, end);
        let mut recording = recording.finish(end, &view.deployment.history, expected, timeline);
        recording.traffic = self.traffic.take().map(|traffic| traffic.finish(end, view.deployment));
        recording.znodes = self.znodes.take().map(|znodes| znodes.finish()).unwrap_or_default();
        Some(Box::new(recording))
    }

    pub fn into_reproduce_command(self) -> String {
        self.observer.reproduce_command
    }
}
