//! Answers "did my cluster do what I need?" by evaluating a scenario's `[expect]` table.
//!
//! The inputs are the state of the cluster, the executed steps and the run's
//! [`Impact`](report::impact::Impact). This crate does not depend on the invariants, so no
//! exemption or known issue can waive an expectation.

pub mod conditions;
mod obligation;
pub mod outages;
pub mod records;
pub mod recovery;
mod truth;
pub mod windows;

use locales::Message;
use machine::{Duration, Instant};
use report::run::{Expectation, ExpectationKind, ExpectationStatus};

pub use truth::ClusterState;

/// A shorter healthy period is a part of the outage around it, as in a crash loop.
pub const STABLE_TIME: Duration = Duration::from_secs(2);

/// The results of some of a scenario's expectations.
#[derive(Debug, Default)]
pub struct ExpectationResults {
    pub expectations: Vec<Expectation>,
    pub unmet: Vec<UnmetExpectation>,
}

/// One way in which a run did not meet an expectation.
#[derive(Debug)]
pub struct UnmetExpectation {
    pub kind: ExpectationKind,
    pub at: Instant,
    /// Identifies the failure. It does not depend on the seed.
    pub reason: String,
    pub message: Message,
}

impl ExpectationResults {
    fn add(&mut self, kind: ExpectationKind, text: String, status: ExpectationStatus, why: &str) {
        self.expectations.push(Expectation::new(kind, text, status, why.to_owned()));
    }

    /// Records a violated expectation that is identified by its text.
    fn add_violated(&mut self, kind: ExpectationKind, text: String, at: Instant, why: Message) {
        self.add(kind, text.clone(), ExpectationStatus::Violated, &why.to_string());
        self.unmet.push(UnmetExpectation::new(kind, text, at, why));
    }
}

impl UnmetExpectation {
    fn new(kind: ExpectationKind, expectation: String, at: Instant, why: Message) -> Self {
        let message = Message::join([Message::verbatim(&expectation), why], ": ");
        Self { kind, at, reason: expectation, message }
    }
}
