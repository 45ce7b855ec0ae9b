//! Asks a run when conditions become true, and whether facts hold.

use machine::{Duration, Instant};
use report::recording;
use report::run::Run;
use report::time::Micros;
use runner::RunObserver;
use runner::interactive::InteractiveRun;
use scenario::condition::Condition;
use scenario::{ScenarioError, plan};

use super::file::Fact;
use crate::playground::Playground;

/// A client works if it has completed something within this time.
const WORKS_WITHIN: Duration = Duration::from_secs(2);
/// Before this, nodes are down only because the run has not begun.
const STARTED: Instant = Instant::from_micros(1);

pub(super) struct Examiner<'a> {
    playground: &'a Playground,
    seed: u64,
    /// Continues for the next question, unless that is about an earlier time.
    running: Option<InteractiveRun>,
}

impl<'a> Examiner<'a> {
    pub fn new(playground: &'a Playground, seed: u64) -> Self {
        Self { playground, seed, running: None }
    }

    fn run_at(&mut self, at: Instant) -> &mut InteractiveRun {
        let Playground { script, cluster, .. } = self.playground;
        self.running.take_if(|run| run.now() > at);
        let run = self.running.get_or_insert_with(|| {
            let plan = plan::make_plan(script, cluster, self.seed);
            InteractiveRun::new(plan, cluster, RunObserver::default())
        });
        if run.now() < at {
            run.run_until(at, &mut |_| false);
        }
        run
    }

    fn condition(&self, words: &str) -> Result<Condition, ScenarioError> {
        let Playground { script, cluster, .. } = self.playground;
        let script = script.with_condition(words, cluster)?;
        let stated = plan::make_plan(&script, cluster, self.seed).expectations.finally.pop();
        Ok(stated.expect("it was just added").condition)
    }

    /// The first time in `from..=until` at which a condition is true.
    pub fn first_time(
        &mut self,
        words: &str,
        from: Instant,
        until: Instant,
    ) -> Result<Option<Instant>, ScenarioError> {
        let condition = self.condition(words)?;
        let run = self.run_at(from);
        Ok(run.run_until(until, &mut |view| condition.is_true(view)).then(|| run.now()))
    }

    /// `run` is the whole run, with its story.
    pub fn holds(&mut self, fact: &Fact, at: Instant, run: &Run) -> Result<bool, ScenarioError> {
        let story = recording::story(run).expect("it was recorded");
        let error =
            |message: String| ScenarioError::new(&self.playground.script.source.file, message, "");
        match fact {
            Fact::Condition(words) => Ok(self.first_time(words, at, at)?.is_some()),
            Fact::Ever(words) => Ok(self.first_time(words, STARTED, at)?.is_some()),
            Fact::Works(operation) => {
                let Some(client) = story.clients.iter().find(|it| it.operation == *operation)
                else {
                    let all: Vec<_> = story.clients.iter().map(|it| &*it.operation).collect();
                    let all = all.join(", ");
                    return Err(error(format!("no client does `{operation}`; there are: {all}")));
                };
                let done = |at| client.done.at(&story.samples, at);
                let at = at.as_micros();
                Ok(done(at) > done(at.saturating_sub(WORKS_WITHIN.as_micros())))
            }
            Fact::Check(id) if runner::check_list::find(id).is_none() => {
                Err(error(format!("there is no check `{id}`")))
            }
            Fact::Check(id) => Ok(!run
                .violations
                .iter()
                .any(|it| it.check == *id && it.at.micros() <= at.as_micros())),
        }
    }
}
