//! Executes the fault-free runs that determine which results were due.

use std::any::Any;
use std::sync::Arc;

use machine::Duration;
use runner::user_code::FinishedRun;
use scenario::plan::Plan;

use super::baseline_cache::BaselineKey;
use super::{ApplicationOptions, ApplicationRun};
use crate::contract::{BaselineInput, Expected};
use crate::observation::Observation;

/// Baselines use a moderate rate, so that they show which results a backlog must have too.
const BASELINE_RATE_MAX: u64 = 100;
/// How much longer than its input a baseline run may last.
const BASELINE_SPARE_TIME: Duration = Duration::from_secs(3_600);
/// HTTP requests with different keys may be reordered too, as if they were in this many partitions.
const HTTP_INPUT_PARTITIONS: usize = 3;

impl ApplicationRun {
    fn baseline_plan(&self, input: &BaselineInput) -> Plan {
        let original = &self.setup.application;
        let records = input.ids.len() as u64;
        let rate = original.input.records_per_second.min(BASELINE_RATE_MAX);
        let rate = if input.is_varied { (rate * 2).div_ceil(3) } else { rate };

        // Without a group, each instance may be responsible for its own partitions.
        let has_group = !self.setup.journal.borrow().client.groups.is_empty();
        let mut application = original.clone();
        if has_group {
            application.process.instances = 1;
        }
        application.process.first_effect_takes = None;
        application.process.call_faults.clear();
        application.input.records = Some(records);
        application.input.records_per_second = rate;
        application.input.is_transactional = false;

        Plan {
            seed: if input.is_varied { self.plan.seed.wrapping_add(1) } else { self.plan.seed },
            duration: Duration::from_secs(records / rate) + BASELINE_SPARE_TIME,
            application: Some(application),
            steps: Vec::new(),
            guests: Vec::new(),
            expectations: Default::default(),
            ..self.plan.clone()
        }
    }

    /// Runs the application on these inputs without faults, and returns its results.
    fn run_baseline(
        &self,
        input: BaselineInput,
        original: &FinishedRun<'_>,
    ) -> Result<Observation, String> {
        let plan = self.baseline_plan(&input);
        let options = ApplicationOptions {
            processes: self.options.processes.clone(),
            inputs: Some(input.ids.into()),
            cancellation: self.options.cancellation.clone(),
            ..ApplicationOptions::default()
        };
        let mut result = None;
        (original.run_baseline)(original, &plan, &self.cluster, &options, &mut |end| {
            let code: &dyn Any = end.deployment.user_code.as_deref().expect("it was deployed");
            let baseline: &Self = code.downcast_ref().expect("the options deploy an application");
            result = Some((baseline.setup.storm.get().cloned(), baseline.observe(end)));
        });
        let (storm, observation) = result.expect("every baseline run finishes");

        self.setup.check_cancelled("a fault-free baseline run")?;
        if let Some(mut storm) = storm {
            storm.is_in_baseline = true;
            self.setup.storm.get_or_init(|| storm);
        }
        observation.map_err(|why| format!("in a fault-free baseline run, {why}"))
    }

    pub(super) fn expected_for(
        &self,
        observation: &Observation,
        end: &FinishedRun<'_>,
    ) -> Result<Arc<Expected>, String> {
        let setup = &self.setup;
        let key = BaselineKey::new(setup, &observation.input_ids());
        if key.inputs.is_empty() {
            return Err("no input record could be produced".to_owned());
        }
        let cache = self.options.baselines.as_ref();
        if let Some(expected) = cache.and_then(|cache| cache.get(&key)) {
            return Ok(expected);
        }

        let partitions = if setup.application.input.topic.is_some() {
            greatest_common_divisor(&self.phases.borrow().initial_partitions)
        } else {
            HTTP_INPUT_PARTITIONS
        };
        let run = |input| self.run_baseline(input, end);
        let expected = Arc::new(Expected::learn(setup, &key.inputs, partitions, &run)?);
        setup.check_cancelled("the evaluation of the baseline")?;
        if let Some(cache) = cache {
            cache.insert(key, expected.clone());
        }
        Ok(expected)
    }
}

fn greatest_common_divisor(numbers: &[usize]) -> usize {
    let mut candidates = 1..=numbers.first().copied().unwrap_or(1);
    candidates
        .rfind(|divisor| numbers.iter().all(|number| number.is_multiple_of(*divisor)))
        .unwrap_or(1)
}
