//! Compares a run with the one that its scenario file has saved.

use cluster::Cluster;
use report::apache_build::ApacheBuild;
use report::replay::{Build, Replay, SavedRun};
use report::run::{InconclusiveKind, Run};
use report::verdict::Finding;
use scenario::{Scenario, record};

/// What a scenario file says about the run from which it was saved.
#[derive(Clone)]
pub(crate) struct Original {
    fingerprint: String,
    build: Option<Build>,
    apache: Option<ApacheBuild>,
    /// Whether the scenario or its cluster has changed, or the run has the user's own code.
    pub may_have_other_inputs: bool,
}

impl Original {
    /// `None` unless the scenario is a saved run with this seed.
    pub fn of(scenario: &Scenario, cluster: &Cluster, seed: u64) -> Option<Self> {
        // Without `seed`, a file runs with seed 1.
        if scenario.seed.unwrap_or(1) != seed {
            return None;
        }
        let fingerprint = scenario.fingerprint.clone()?;
        let saved_by = scenario.saved_by.as_ref();
        let may_have_other_inputs = saved_by
            .is_some_and(|saved| saved.digest != record::digest(scenario, cluster))
            || !scenario.guests.is_empty()
            || scenario.application.is_some();
        Some(Self {
            fingerprint,
            build: saved_by.map(|saved| saved.build.clone()),
            apache: scenario.apache.clone(),
            may_have_other_inputs,
        })
    }

    /// Adds the comparison to the run.
    pub fn compare(self, mut run: Run) -> Run {
        // The seed does not determine where such a run ends.
        let was_stopped = run.inconclusive_reasons.iter().any(|reason| {
            matches!(reason.kind, InconclusiveKind::MemoryLimit | InconclusiveKind::Cancelled)
        });
        // A run on the other engine is no replay.
        if was_stopped || self.apache.is_some() != run.apache.is_some() {
            return run;
        }

        let (replay, message) = self.explain(&run);
        let Self { fingerprint, build, .. } = self;
        run.saved_run = Some(SavedRun { fingerprint, build, replay, message: message.clone() });
        if replay == Replay::SimulatorChanged {
            return run.with_finding(Finding::Inconclusive(
                InconclusiveKind::SavedRunDiffers.with(message),
            ));
        }
        if replay == Replay::InputsChanged {
            run.warnings.push(message);
        }
        run
    }

    fn explain(&self, run: &Run) -> (Replay, String) {
        let (saved, now) = (&self.fingerprint, &run.fingerprint);
        if saved == now {
            return (
                Replay::Identical,
                format!("this run matches the saved run (fingerprint {now})"),
            );
        }

        let differs =
            format!("this run differs from the saved run (fingerprint {now}, not {saved})");
        let engines = self.apache.as_ref().zip(run.apache.as_ref());
        let cause = match (&self.build, engines) {
            (None, _) => format!(
                "Like all files of rehearsal 0.2.0, the file does not name its build, so the \
                 simulator may have changed. This is {}",
                run.build
            ),
            (Some(build), _) if !build.simulates_alike() => {
                format!("The simulator has changed from {build} to {}", run.build)
            }
            (Some(build), Some((saved, now))) if saved.java != now.java => {
                format!("{build} saved it on Java {}, and this is Java {}", saved.java, now.java)
            }
            (Some(build), _)
                if self.may_have_other_inputs
                    || engines.is_some_and(|(saved, now)| !saved.starts_like(now)) =>
            {
                let cause = "so the scenario, its cluster or your code has changed";
                let message =
                    format!("{differs}. It was saved with the same simulator ({build}), {cause}");
                return (Replay::InputsChanged, message);
            }
            (Some(build), _) => format!(
                "The inputs and the simulation revision are the same as when {build} saved it, \
                 so the fingerprint was edited, or this machine simulates differently"
            ),
        };
        let next = "Check that the run still tests what it should, and save it again with \
                    `rehearsal run FILE --save NEW.toml`, or copy the new fingerprint into the file";
        (Replay::SimulatorChanged, format!("{differs}. {cause}. {next}"))
    }
}
