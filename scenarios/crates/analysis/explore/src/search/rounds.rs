//! Runs the injection points in rounds. The points that a round leads to form the next one. They
//! are derived in list order once the round is complete, so the number of jobs does not matter.

use std::collections::VecDeque;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use render::search::{PointOutcome, Search, TriedPoint};
use report::batch::SweptRun;
use report::run::Verdict;
use scenario::{Scenario, record};

use super::follow_ups::FollowUps;
use super::points::{Point, application_of};
use super::{Searcher, Trial, default_topic};
use crate::parallel;

/// How far the search has come before a round.
struct Progress {
    /// The number of points that have run.
    done: usize,
    /// The number of known points that are to run, including those.
    wanted: usize,
}

impl Searcher<'_> {
    pub(super) fn try_points(mut self, first: Trial, has_rebalances: bool) -> Search {
        let mut rounds = VecDeque::from(self.list_points(first.report(), has_rebalances));
        let application = self.application.clone();
        let mut follow_ups = FollowUps::new(&application, first.report());
        let mut tried = Vec::new();
        let mut passed = Vec::new();
        let mut done = 0;
        let mut worst = first.clone();
        let mut worst_title = None;

        while let Some(points) = rounds.pop_front() {
            let left = points.iter().chain(rounds.iter().flatten());
            let known = done + left.filter(|point| !self.is_skipped(point)).count();
            let limit = match worst.run.verdict {
                Verdict::Fail => done,
                _ => self.options.points_max.unwrap_or(known),
            };
            let progress = Progress { done, wanted: known.min(limit) };
            let results = self.run_round(&points, &first, &progress);

            let mut next = Vec::new();
            for (point, (outcome, trial)) in points.into_iter().zip(results) {
                tried.push(TriedPoint::new(point.title.clone(), outcome));
                if !matches!(outcome, PointOutcome::NotReached | PointOutcome::NotTried) {
                    follow_ups.cover(&point);
                }
                let Some(trial) = trial else { continue };
                done += 1;
                self.add_note(&point, outcome, &trial);
                match outcome {
                    PointOutcome::Passed | PointOutcome::PassedAfterCrash => {
                        passed.push(SweptRun::from(&trial.run));
                        let scenario = record::unsaved(trial.scenario.clone());
                        next.extend(follow_ups.after(&point, &scenario, trial.report()));
                    }
                    PointOutcome::Failed | PointOutcome::Inconclusive
                        if trial.run.verdict > worst.run.verdict =>
                    {
                        worst = trial;
                        worst_title = Some(point.title);
                    }
                    _ => {}
                }
            }
            if !next.is_empty() {
                rounds.push_front(next);
            }
        }

        if follow_ups.ignores_new_files {
            let note = "the application uses many file names, so those that appear only under a \
                 fault were not faulted";
            self.notes.push(note.to_owned());
        }
        let mut gaps = follow_ups.gaps(self.options.skip);
        if !tried.is_empty() && tried.iter().all(|point| point.outcome == PointOutcome::Skipped) {
            gaps.insert(0, "no fault was tested, because every injection point was skipped".into());
        }
        let mut search = self.finish_with(worst, tried, passed, gaps);
        search.point = worst_title;
        search
    }

    fn is_skipped(&self, point: &Point) -> bool {
        self.options.skip.iter().any(|text| point.title.contains(text))
    }

    fn run_round(
        &self,
        points: &[Point],
        first: &Trial,
        progress: &Progress,
    ) -> Vec<(PointOutcome, Option<Trial>)> {
        let has_real_clock = self.application.process.has_real_clock;
        let mut selected = (0..points.len()).filter(|index| !self.is_skipped(&points[*index]));
        // Injection points from this index onwards are not needed.
        let end = selected.nth(progress.wanted - progress.done).unwrap_or(points.len());
        let end = AtomicUsize::new(end);
        let done = AtomicUsize::new(progress.done);

        let mut results = parallel::map(self.jobs, points.len(), |index| {
            if self.is_skipped(&points[index]) {
                return (PointOutcome::Skipped, None);
            }
            (self.options.on_progress)(done.load(Relaxed), progress.wanted);
            let is_cancelled = || index >= end.load(Relaxed);
            let Some(trial) = self.run_point(&points[index], first, &is_cancelled) else {
                return (PointOutcome::NotTried, None);
            };
            done.fetch_add(1, Relaxed);

            let outcome = self.outcome(&points[index], &trial, first);
            if outcome == PointOutcome::Failed {
                // If runs are reproducible, the first failure in the list is the result.
                end.fetch_min(if has_real_clock { 0 } else { index }, Relaxed);
            }
            (outcome, Some(trial))
        });

        // Which runs after a failure were completed depends on the number of jobs.
        let from_failure = results.iter_mut().skip_while(|result| result.0 != PointOutcome::Failed);
        for result in from_failure.skip(1).filter(|result| result.1.is_some()) {
            *result = (PointOutcome::NotTried, None);
        }
        results
    }

    fn outcome(&self, point: &Point, trial: &Trial, first: &Trial) -> PointOutcome {
        let report = trial.report();
        let has_passed = trial.run.verdict.is_pass()
            || trial.lacks_only_contract() && first.lacks_only_contract();
        if !self.options.denies_known && trial.library_bug().is_some() {
            PointOutcome::StalledByLibrary
        } else if trial.run.verdict == Verdict::Fail {
            PointOutcome::Failed
        } else if trial.has_missed(point) {
            PointOutcome::NotReached
        } else if has_passed && report.crashes > 0 {
            PointOutcome::PassedAfterCrash
        } else if has_passed {
            PointOutcome::Passed
        } else if point.repeats_keys && trial.was_evaluated() && !report.has_traced_results {
            PointOutcome::NotComparable
        } else {
            PointOutcome::Inconclusive
        }
    }

    fn add_note(&mut self, point: &Point, outcome: PointOutcome, trial: &Trial) {
        let note = match outcome {
            PointOutcome::StalledByLibrary => trial.library_bug(),
            PointOutcome::NotComparable => {
                let note = "repeated keys were not tested, because the results then contain no id";
                Some(note.to_owned())
            }
            PointOutcome::Failed | PointOutcome::Inconclusive if point.repeats_keys => {
                let note = "if input keys never repeat, declare that with `key = \"{id}\"` in each \
                     sample";
                Some(note.to_owned())
            }
            _ => None,
        };
        if let Some(note) = note
            && !self.notes.contains(&note)
        {
            self.notes.push(note);
        }
    }

    fn run_point(
        &self,
        point: &Point,
        first: &Trial,
        is_cancelled: &dyn Fn() -> bool,
    ) -> Option<Trial> {
        let mut trial = self.run_unless(&point.scenario, is_cancelled)?;
        let mut scenario = point.scenario.clone();

        // An application that makes one call for a whole batch makes few calls in a backlog. If the
        // faulted call is never made, an earlier one with the same name is faulted instead.
        if point.depth == 1
            && self.outcome(point, &trial, first) == PointOutcome::NotReached
            && let Some(fault) = application_of(&mut scenario).process.call_faults.last_mut()
            && let Some(site) = trial.report().calls.iter().rfind(|site| site.name == fault.call)
        {
            fault.nth = site.nth;
            trial = self.run_unless(&scenario, is_cancelled)?;
        }
        if self.add_new_topics(&mut scenario, &trial, first) {
            trial = self.run_unless(&scenario, is_cancelled)?;
        }
        Some(trial)
    }

    /// Creates the topics that the application uses only under a fault. Returns whether any were
    /// missing.
    fn add_new_topics(&self, scenario: &mut Scenario, trial: &Trial, first: &Trial) -> bool {
        let client = &trial.report().client;
        let replicas = self.cluster.brokers.len().clamp(1, 3) as i16;
        let mut has_added = false;
        for name in client.topics.difference(&first.report().client.topics) {
            if client.missing_topics.contains(name) {
                let topic: Result<cluster::Topic, _> = default_topic(name, replicas).try_into();
                let Ok(topic) = topic else { continue };
                scenario.cluster_section.topics.push(topic.into());
                has_added = true;
            }
            if let Some(others) = &mut application_of(scenario).results.other_topics
                && !others.contains(name)
                && !self.application.has_results_in(name)
            {
                others.push(name.clone());
                has_added = true;
            }
        }
        has_added
    }
}
