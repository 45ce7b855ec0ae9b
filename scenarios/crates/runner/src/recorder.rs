//! The optional outputs of a run: callbacks, the trace, and the recording for the HTML report. None
//! of them influences the run.

use std::io::{self, Write};

use cluster::Cluster;
use history::{History, NodeEvent};
use locales::Message;
use machine::{Duration, Instant};
use report::recording::Recording;
use report::timeline::Timeline;
use scenario::action::ActionKind;
use scenario::plan::Plan;
use world::{Fault, NodeId, Trace, World};

use crate::cluster_view::ClusterView;
use crate::deploy::{Deployment, Node};
use crate::outages;
use crate::recording_builder::RecordingBuilder;
use crate::traffic::{TrafficRecorder, TrafficWindow};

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
}

/// A callback that receives a node's name, its event, and the history with that event applied.
pub type EventListener<'a> = dyn FnMut(&str, &NodeEvent, &History) + 'a;

/// Produces the outputs that a [`RunObserver`] requests.
pub(crate) struct Recorder<'w> {
    observer: RunObserver<'w>,
    recording: Option<RecordingBuilder>,
    traffic: Option<Box<TrafficRecorder>>,
    trace: Option<Trace<Vec<u8>>>,
    next_progress_at: Instant,
}

impl<'w> Recorder<'w> {
    pub fn new(
        observer: RunObserver<'w>,
        plan: &Plan,
        cluster: &Cluster,
        deployment: &Deployment,
    ) -> Self {
        let new_trace =
            || Trace::new(Vec::new(), plan.seed).expect("writing to memory cannot fail");
        Self {
            trace: observer.trace.is_some().then(new_trace),
            recording: observer
                .builds_recording
                .then(|| RecordingBuilder::new(plan, cluster, deployment)),
            traffic: observer.traffic.map(|window| Box::new(TrafficRecorder::new(window))),
            next_progress_at: Instant::ZERO,
            observer,
        }
    }

    /// Whether [`Self::record_io`] must be called for every simulation step.
    #[inline]
    pub fn records_io(&self) -> bool {
        self.trace.is_some() || self.traffic.is_some()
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
        }
    }

    /// Samples the state of the cluster, if the traffic recording needs a sample now.
    #[inline]
    pub fn sample(&mut self, at: Instant, history: &History) {
        if let (Some(recording), Some(traffic)) = (&mut self.recording, &mut self.traffic)
            && traffic.takes_sample(at)
        {
            recording.sample(at, history);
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
    }

    pub fn before_fault(&mut self, now: Instant, fault: &Fault) {
        if let Some(trace) = &mut self.trace {
            trace.fault(now, fault).expect("writing to memory cannot fail");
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
        timeline: &Timeline,
    ) -> Option<Box<Recording>> {
        let recording = self.recording.take()?;
        let expected = outages::expected_outages(view.plan, view.firings, end);
        let mut recording = recording.finish(end, &view.deployment.history, expected, timeline);
        recording.traffic = self.traffic.take().map(|traffic| traffic.finish(end, view.deployment));
        Some(Box::new(recording))
    }

    pub fn into_reproduce_command(self) -> String {
        self.observer.reproduce_command
    }
}
