//! Evaluates the exit codes and the output of `java` clients and tools.

use history::RealEvent;
use invariants::InvariantFailure;
use locales::message;
use machine::{Instant, SortedMap};
use report::failure_id::FailureReason;
use report::run::ExpectationStatus::{Held, NotEvaluated, Violated};
use report::run::{Expectation, ExpectationKind};
use scenario::application_secrets::Secrets;
use scenario::java::JavaProgram;
use world::NodeId;

use crate::deploy::Deployment;
use crate::observation::invariant_list::EXPECT;
use crate::observation::run_log::RunLog;

const QUOTED_LINES_MAX: usize = 3;

#[derive(Default)]
pub(crate) struct ProgramResults(SortedMap<NodeId, ProgramResult>);

/// What all processes of one program have done.
#[derive(Default)]
struct ProgramResult {
    output: String,
    /// The program's secrets, once it has printed something.
    secrets: Secrets,
    exits: Vec<ProgramExit>,
    /// The last incarnation that began to shut down by itself, and when.
    shutdown: Option<(u64, Instant)>,
    is_running_at_end: bool,
}

struct ProgramExit {
    at: Instant,
    code: i32,
    was_stopped: bool,
    last_output: String,
}

struct ProgramCheck {
    /// Without the program's name, because a generated step id changes when steps are removed.
    claim: String,
    /// If the claim is not met: when that was established, and what happened instead.
    failure: Option<(Instant, String)>,
}

impl ProgramResults {
    pub fn on_event(&mut self, node: NodeId, event: &RealEvent, deployment: &Deployment) {
        let at = deployment.history.now;
        match event {
            RealEvent::Printed(line) => {
                let result = self.0.entry(node).or_default();
                if result.output.is_empty()
                    && let Some(program) = deployment.java_programs.get(&node)
                {
                    result.secrets = Secrets::of_java(program);
                }
                result.output.extend([line.as_str(), "\n"]);
            }
            RealEvent::ShutdownBegan => {
                let incarnation = deployment.world.incarnation(node);
                self.0.entry(node).or_default().shutdown = Some((incarnation, at));
            }
            &RealEvent::Exited { code, was_stopped } => {
                let result = self.0.entry(node).or_default();
                let last_output = result.last_output();
                result.exits.push(ProgramExit { at, code, was_stopped, last_output });
            }
            _ => {}
        }
    }

    /// Whether a running program has yet to exit or print as expected.
    pub fn need_more_time(&self, deployment: &Deployment) -> bool {
        deployment.java_programs.iter().any(|(node, program)| {
            let output = self.0.get(node).map_or("", |result| &result.output);
            let lacks_output =
                program.expect_output.iter().any(|text| !output.contains(text.as_str()));
            deployment.world.machine(*node).is_some()
                && (program.expect_exit.is_some() || lacks_output)
        })
    }

    pub fn finish(
        &mut self,
        deployment: &Deployment,
        is_complete: bool,
        log: &mut RunLog,
    ) -> Vec<Expectation> {
        let world = &deployment.world;
        let end = world.now();
        let mut expectations = Vec::new();
        for (node, program) in deployment.java_programs.iter() {
            let has_run = world.incarnation(*node) > 0 && deployment.processes.external.is_some();
            let mut result = self.0.remove(node).unwrap_or_default();
            result.is_running_at_end = world.machine(*node).is_some();
            result.shutdown.take_if(|(incarnation, _)| *incarnation != world.incarnation(*node));
            let secrets = Secrets::of_java(program);
            for ProgramCheck { claim, failure } in result.checks(program, end) {
                let claim = secrets.mask(claim);
                let condition = format!("{} {claim}", world.name_of(*node));
                let (status, explanation) = match failure {
                    _ if !has_run => (NotEvaluated, "the program never started".to_owned()),
                    None => (Held, result.last_output()),
                    Some((at, _)) if at == end && !is_complete => {
                        (NotEvaluated, "the run was aborted".to_owned())
                    }
                    Some((at, explanation)) => {
                        let message = message!("step-result-differs", "{condition}: {explanation}");
                        let reason = FailureReason::named(claim);
                        let failure = InvariantFailure::new(&EXPECT, reason, message);
                        log.add_violation(failure, at, false);
                        (Violated, explanation)
                    }
                };
                let kind = ExpectationKind::Condition;
                expectations.push(Expectation::new(kind, condition, status, explanation));
            }
        }
        expectations
    }
}

impl ProgramResult {
    fn checks(&self, program: &JavaProgram, end: Instant) -> Vec<ProgramCheck> {
        let mut checks = vec![self.check_exit(program.expect_exit, end)];
        for text in &program.expect_output {
            let mut failure = None;
            if !self.output.contains(text.as_str()) {
                failure = Some((end, format!("it never did; {}", self.last_output())));
            }
            let claim = format!("prints `{}`", text.replace('\n', "\\n"));
            checks.push(ProgramCheck { claim, failure });
        }
        checks
    }

    fn check_exit(&self, expected: Option<i32>, end: Instant) -> ProgramCheck {
        let claim = expected.map_or("does not fail".to_owned(), |code| format!("exits {code}"));
        let mut exits = self.exits.iter();
        let wrong_exit = exits.find(|exit| exit.was_stopped || exit.code != expected.unwrap_or(0));
        let failure = match wrong_exit {
            Some(ProgramExit { at, code, was_stopped, last_output }) => {
                let when = if *was_stopped { " while it was being stopped" } else { "" };
                Some((*at, format!("it exited with code {code}{when}; {last_output}")))
            }
            None if self.is_running_at_end
                && let Some((_, at)) = self.shutdown =>
            {
                let output = self.last_output();
                Some((end, format!("its shutdown began at {at} and never finished; {output}")))
            }
            None if expected.is_some() && (self.exits.is_empty() || self.is_running_at_end) => {
                Some((end, format!("it did not exit by itself; {}", self.last_output())))
            }
            None => None,
        };
        ProgramCheck { claim, failure }
    }

    fn last_output(&self) -> String {
        // The frames of a stack trace would hide its message.
        let lines = self.output.lines().filter(|line| !line.starts_with("\tat "));
        let lines = lines.rev().map(str::trim).filter(|line| !line.is_empty());
        let lines = lines.take(QUOTED_LINES_MAX).map(|line| self.secrets.mask(line.to_owned()));
        let mut quoted = Vec::from_iter(lines.map(|line| format!("`{line:.200}`")));
        if quoted.is_empty() {
            return "it printed nothing".to_owned();
        }
        quoted.reverse();
        format!("its last output was {}", quoted.join(", "))
    }
}
