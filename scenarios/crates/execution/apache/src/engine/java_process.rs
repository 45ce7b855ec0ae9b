//! A JVM as a node of the simulated world.

use std::cell::RefCell;
use std::rc::Rc;

use cluster::Version;
use history::{NodeEvent, RealEvent};
use kafka_client::KafkaClientView;
use machine::{
    Conn, Context, DiskContents, Duration, Input, Instant, JvmFault, Level, Machine, SortedSet,
    WallTime,
};
use process::Activity;
use process::hosted::{HostedProcess, Signal, Termination};
use runner::external::Program;
use scenario::application_secrets::Secrets;

use super::launch::needs_format;
use super::retry_limiter::{self, RetryLimiter};
use super::run_state::Doubt;
use super::run_state::RunState;
use super::settings;
use super::stalls::{self, Stalls};
use crate::observe::jvm::{DEADLOCK_LOGGER, Finding, JvmObserver};
use crate::observe::log_line::{LastError, LogLine};
use crate::observe::observer::Observed;
use crate::observe::wire::KafkaConnections;

/// The exit code of a JVM after SIGTERM.
const TERMINATED: i32 = 143;
/// The logger name under which `Main.java` reports a missing main class.
const LAUNCH_LOGGER: &str = "rehearsal.Launch";
/// The logger name under which `Main.java` reports that a program's shutdown hooks have started.
const SHUTDOWN_LOGGER: &str = "rehearsal.Shutdown";
const CPU_SAMPLE_INTERVAL: Duration = Duration::from_millis(250);

pub struct JavaProcess {
    /// `None` until the process has booted. Dropped before `run`, which owns its snapshot.
    process: Option<(HostedProcess, Version)>,
    run: Rc<RefCell<RunState>>,
    monitor: Monitor,
    limiter: RetryLimiter,
    /// The CPU time that has been added to the run's, and when to measure it again.
    counted_cpu_time: std::time::Duration,
    measure_at: Instant,
}

/// Passes the activity of one process to the run's observers and its log.
struct Monitor {
    node: String,
    program: Program,
    connections: KafkaConnections,
    /// The connections to unobserved clusters.
    foreign_connections: SortedSet<Conn>,
    jvm: JvmObserver,
    stalls: Stalls,
    awaits_deadlock_check: bool,
    is_stopping: bool,
    last_error: LastError,
    /// The level of the last log entry, which may continue on further lines.
    level: Level,
    /// What to mask in the log.
    secrets: Secrets,
    /// The events of the current step.
    events: Vec<NodeEvent>,
}

impl JavaProcess {
    pub fn new(run: Rc<RefCell<RunState>>, node: &str, program: Program) -> Self {
        let monitor = Monitor {
            node: node.to_owned(),
            secrets: match &program {
                Program::Java(java) => Secrets::of_java(java),
                _ => Secrets::default(),
            },
            program,
            connections: KafkaConnections::default(),
            foreign_connections: SortedSet::new(),
            jvm: JvmObserver::default(),
            stalls: Stalls::default(),
            awaits_deadlock_check: false,
            is_stopping: false,
            last_error: LastError::default(),
            level: Level::Info,
            events: Vec::new(),
        };
        Self {
            process: None,
            run,
            monitor,
            limiter: RetryLimiter::default(),
            counted_cpu_time: std::time::Duration::ZERO,
            measure_at: Instant::ZERO,
        }
    }

    fn deliver(
        &mut self,
        input: Input,
        cx: &mut Context<'_, NodeEvent>,
    ) -> Result<(), Termination> {
        if std::mem::take(&mut self.run.borrow_mut().is_deadlock_check_due) {
            return self.check_for_deadlock(cx);
        }
        while let Some(delayed) = self.limiter.take_due(cx.now()) {
            self.step(delayed, cx)?;
        }
        if let Some(input) = self.limiter.admit(input, cx.now()) {
            return self.step(input, cx);
        }
        self.run.borrow_mut().remarks.insert(format!(
            "{} received the same message in quick succession, so repetitions were delayed by {}",
            self.monitor.node,
            retry_limiter::DELAY
        ));
        Ok(())
    }

    fn check_for_deadlock(&mut self, cx: &mut Context<'_, NodeEvent>) -> Result<(), Termination> {
        let Some((process, _)) = &mut self.process else { return Ok(()) };
        // The process may never run again.
        if matches!(self.monitor.program, Program::Java(_)) {
            for line in process.take_unfinished_lines() {
                self.monitor.print(&line);
            }
        }
        process.signal(Signal::SIGWINCH);
        self.monitor.awaits_deadlock_check = true;
        self.step(Input::Woke, cx)?;
        if self.monitor.awaits_deadlock_check {
            let node = &self.monitor.node;
            let warning =
                format!("{node} did not respond to the check for a deadlock at {}", cx.now());
            self.run.borrow_mut().warnings.insert(warning);
        }
        Ok(())
    }

    fn step(&mut self, input: Input, cx: &mut Context<'_, NodeEvent>) -> Result<(), Termination> {
        let run = &mut *self.run.borrow_mut();
        if run.has_failed {
            return Err(Termination::Escaped("was stopped, because the engine failed".to_owned()));
        }

        let Self { process, monitor, .. } = self;
        let (process, version) = match process {
            Some(process) => process,
            None => process.insert(run.start(&monitor.node, &monitor.program, cx)?),
        };

        let now = cx.now();
        let wall_time = cx.wall_time();
        monitor.stalls.switch(cx.has_fault(JvmFault::ThreadStalls), process);
        let result = process.handle(input, cx, &mut |activity, disk| {
            monitor.observe(activity, *version, now, wall_time, disk, run)
        });
        for event in monitor.events.drain(..) {
            cx.emit(event);
        }
        if monitor.stalls.begun > 0 {
            run.thread_stalls += std::mem::take(&mut monitor.stalls.begun);
            cx.note_injection(JvmFault::ThreadStalls);
        }

        // The CPU time is sampled at intervals, and a last time when the process ends.
        if now >= self.measure_at || result.is_err() {
            let added = process.cpu_time().saturating_sub(self.counted_cpu_time);
            self.counted_cpu_time += added;
            run.cpu_time += added;
            self.measure_at = now + CPU_SAMPLE_INTERVAL;
        }
        result
    }
}

impl Machine for JavaProcess {
    type Event = NodeEvent;
    type View = Option<KafkaClientView>;

    fn handle(&mut self, input: Input, cx: &mut Context<'_, NodeEvent>) {
        self.monitor.is_stopping |= matches!(input, Input::Stop);
        let was_stopped = self.monitor.is_stopping;
        match self.deliver(input, cx) {
            Ok(()) => {}
            Err(Termination::Exited(code))
                if matches!(self.monitor.program, Program::Java(_))
                    && !(was_stopped && matches!(code, 0 | TERMINATED)) =>
            {
                cx.emit(NodeEvent::Real(RealEvent::Exited { code, was_stopped }));
                cx.exit(code, "the program has ended");
            }
            Err(Termination::Exited(0 | TERMINATED)) => cx.exit(0, "stopped"),
            Err(Termination::Exited(code)) => {
                let Monitor { node, program, last_error, .. } = &self.monitor;
                // A mistake in `features` says nothing about Kafka.
                if let Program::Kafka(config) = program
                    && !self.run.borrow().setup.features.is_empty()
                    && needs_format(config, cx.disk().contents().expect("the disk is simulated"))
                {
                    let reason = format!("{node} could not be formatted: {last_error}");
                    self.run.borrow_mut().fail(cx.now(), reason);
                }
                cx.exit(code, &last_error.to_string());
                let remark =
                    format!("{node} exited with code {code} at {}: {last_error}", cx.now());
                self.run.borrow_mut().first_exits.entry(node.clone()).or_insert(remark);
            }
            Err(Termination::Escaped(reason)) => {
                let message = format!("the JVM of {} {reason}", self.monitor.node);
                cx.exit(1, &message);
                self.run.borrow_mut().fail(cx.now(), message);
            }
        }
    }

    fn wake_at(&self) -> Option<Instant> {
        let (process, _) = self.process.as_ref()?;
        process.wake_at().into_iter().chain(self.limiter.wake_at()).min()
    }

    fn view(&self) -> Self::View {
        None
    }
}

impl Monitor {
    fn observe(
        &mut self,
        activity: &Activity,
        version: Version,
        now: Instant,
        wall_time: WallTime,
        disk: &dyn DiskContents,
        run: &mut RunState,
    ) {
        if let Activity::Logged(text) | Activity::Printed(text) = activity {
            run.check_for_missing_class(&self.node, &self.program, text, now);
        }
        if let Activity::Logged(text) = activity
            && let Some(line) = LogLine::parse(text)
        {
            if line.logger == DEADLOCK_LOGGER {
                self.awaits_deadlock_check = false;
            } else if line.logger == stalls::LOGGER && self.stalls.on_log_line(&line, now).is_none()
            {
                run.fail(now, format!("{} {}", self.node, line.message));
            }
        }

        let mut log_line = None;
        match (activity, &self.program) {
            // A client prints its events, which its observer parses.
            (Activity::Printed(_), Program::Client(_)) => {}
            (Activity::Printed(text), Program::Java(_)) => self.print(text),
            (Activity::Logged(text), Program::Java(_)) => {
                match LogLine::parse(text) {
                    Some(LogLine { logger: LAUNCH_LOGGER, message, .. }) => {
                        let hint = "check `main` and `jars`";
                        run.fail(now, format!("{} cannot start: {message}; {hint}", self.node));
                    }
                    Some(LogLine { logger: SHUTDOWN_LOGGER, .. }) if !self.is_stopping => {
                        self.events.push(NodeEvent::Real(RealEvent::ShutdownBegan));
                    }
                    Some(LogLine { level: "ERROR", message, .. }) => self.print(message),
                    // Stack frames and configuration dumps are indented.
                    None if !text.is_empty() && !text.starts_with('\t') => self.print(text),
                    line => self.log(&self.secrets.mask(text.clone()), line.as_ref()),
                }
            }
            (Activity::Logged(text) | Activity::Printed(text), _) => {
                log_line = LogLine::parse(text);
                self.log(text, log_line.as_ref());
            }
            // Connections from and to ZooKeeper do not carry the Kafka protocol.
            (_, Program::ZooKeeper(_)) => {}
            (Activity::Connecting { address, .. }, Program::Kafka(config))
                if config.zookeeper_connect.contains(address) => {}
            (Activity::Connecting { conn, address }, program) => {
                self.connections.open(*conn, false);
                if run.foreign_nodes.listen_at(address, program, &run.cluster) {
                    self.foreign_connections.insert(*conn);
                }
            }
            (Activity::Accepted { conn, .. }, _) => self.connections.open(*conn, true),
            (Activity::Wrote { path, bytes, .. }, Program::Kafka(config))
                if config.roles.is_none() && path.contains("/meta.properties") =>
            {
                let text = String::from_utf8_lossy(bytes);
                let id = text.lines().find_map(|line| line.strip_prefix("cluster.id="));
                if run.setup.generated_id.is_none() {
                    run.setup.generated_id = id.map(str::to_owned);
                }
            }
            _ => {}
        }

        let mut messages = self.connections.messages(activity);
        if let Some(finding) = self.jvm.on_activity(activity, &self.node) {
            self.report(finding, run);
        }
        for message in &messages {
            run.warnings.extend(settings::denial(message, &self.node, &self.program));
            if let Some(finding) = self.jvm.on_message(message, &self.node, &self.program, now) {
                self.report(finding, run);
            }
        }

        if run.foreign_nodes.contains(&self.node) {
            return;
        }
        messages.retain(|message| !self.foreign_connections.contains(&message.conn));

        // Observers draw conclusions from what an idle process has not done, which a stalled thread
        // may still do. ZooKeeper's transactions cannot wait, because clients see their results.
        if matches!(activity, Activity::Idle)
            && now < self.stalls.until
            && !matches!(self.program, Program::ZooKeeper(_))
        {
            return;
        }

        let mut gaps = Vec::new();
        let mut observed = Observed {
            node: &self.node,
            role: &self.program,
            version,
            now,
            wall_time,
            disk,
            events: &mut self.events,
            gaps: &mut gaps,
        };
        for observer in &mut run.observers {
            observer.on_activity(activity, &mut observed);
            if let Some(line) = &log_line {
                observer.on_log_line(line, &mut observed);
            }
            for message in &messages {
                observer.on_message(message, &mut observed);
            }
        }

        if run.doubt.is_none()
            && let Some(gap) = gaps.first()
        {
            let reason = format!("{} could not be observed: {gap}", self.node);
            run.doubt = Some(Doubt { since: now, reason });
        }
    }

    fn report(&mut self, Finding { failure, allowed_because }: Finding, run: &mut RunState) {
        if let Some(reason) = allowed_because {
            let remark = format!("{}: {}; allowed, because {reason}", self.node, failure.identity);
            run.remarks.insert(remark);
        } else {
            self.events.push(NodeEvent::Real(RealEvent::Failed(Box::new(failure))));
        }
    }

    /// Records a line of a program's own output, which `expect-output` can match.
    fn print(&mut self, text: &str) {
        let masked = self.secrets.mask(text.to_owned());
        self.last_error.add(&masked);
        self.level = Level::Warning;
        let logged = RealEvent::Logged { level: self.level, text: masked };
        self.events.extend([logged, RealEvent::Printed(text.to_owned())].map(NodeEvent::Real));
    }

    fn log(&mut self, text: &str, line: Option<&LogLine<'_>>) {
        self.last_error.add(text);
        self.level = match line.map(|line| line.level) {
            Some("ERROR" | "WARN") => Level::Warning,
            Some("INFO") => Level::Info,
            // Show the stack traces of warnings, but not the configuration dumps.
            None if self.level == Level::Warning || !text.starts_with('\t') => self.level,
            _ => Level::Debug,
        };
        if !text.is_empty() {
            let text =
                line.map_or(text.to_owned(), |line| format!("{} ({})", line.message, line.logger));
            self.events.push(NodeEvent::Real(RealEvent::Logged { level: self.level, text }));
        }
    }
}
