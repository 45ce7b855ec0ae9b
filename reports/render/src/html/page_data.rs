//! Everything that the interactive page shows of a run. The page only displays it.

use locales::Message;
use report::metrics::Metrics;
use report::recording::Recording;
use report::requests::RequestLog;
use report::run::{Run, Verdict};
use report::run_data;
use report::time::Micros;
use serde::Serialize;

use super::incidents::{ShownIncident, incidents};
use super::lanes::{Lane, impact_lanes, lanes};
use super::status::statuses;
use super::{findings, picture};
use crate::text;

const REASONS_MAX: usize = 4;

/// The run data that the interactive report uses.
#[derive(Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS), ts(rename = "Report"))]
pub struct PageData<'r> {
    pub(super) recording: &'r Recording,
    pub(super) lanes: Vec<Lane>,
    #[cfg_attr(feature = "typescript", ts(type = r#""pass" | "inconclusive" | "fail""#))]
    verdict: Verdict,
    headline: String,
    /// Why the verdict is not a pass, apart from what the headline says.
    reasons: Vec<String>,
    /// Ranked by harm.
    incidents: Vec<ShownIncident>,
    /// Each status of the run, with the time from which it applies.
    #[cfg_attr(feature = "typescript", ts(type = "Array<[number, Localizable]>"))]
    statuses: Vec<(u64, Message)>,
    /// The time that a report shows first, in µs.
    opens_at: u64,
    /// The event chain of each diagnosis, as event indices.
    chains: Vec<&'r [usize]>,
    metrics: Option<Metrics>,
    requests: Option<&'r RequestLog>,
    mitigations: Vec<MitigatedRun<'r>>,
}

/// What clients see if the run is repeated with a mitigation.
#[derive(Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
struct MitigatedRun<'r> {
    change: &'r str,
    lanes: Vec<Lane>,
}

impl<'r> PageData<'r> {
    /// Returns `None` if the run has no recording.
    pub fn new(run: &'r Run) -> Option<Self> {
        let recording = run_data::recording(run)?;
        let headline = findings::findings(run).headline;
        let chains = run.diagnoses.iter().map(|diagnosis| &diagnosis.chain[..]).collect();
        let mut metrics = run_data::metrics(run).filter(|_| !run.has_only_guests).cloned();
        if let Some(metrics) = &mut metrics {
            // These counts change at every scrape, and would be most of the report's size.
            metrics.series.retain(|series| series.label("error") != Some("NONE"));
        }
        let mitigations = run_data::mitigated_runs(run).iter().filter_map(|(change, run)| {
            Some(MitigatedRun { change, lanes: impact_lanes(run, run_data::recording(run)?) })
        });

        let incidents = incidents(run);
        let violations =
            run.violations.iter().map(|it| format!("{}: {}", it.invariant, it.message));
        let inconclusive = text::inconclusive_reasons(run).into_iter().map(ToString::to_string);
        let mut reasons = Vec::from_iter(violations.chain(inconclusive));
        if reasons.len() > REASONS_MAX {
            let more = reasons.split_off(REASONS_MAX).len();
            reasons.push(format!("and {more} more"));
        }

        Some(Self {
            recording,
            lanes: lanes(run, recording, &incidents),
            verdict: run.verdict,
            headline,
            reasons,
            statuses: statuses(run, recording, &incidents),
            opens_at: worst_moment(run, recording),
            incidents,
            chains,
            metrics,
            requests: run_data::requests(run).filter(|_| !run.has_only_guests),
            mitigations: mitigations.collect(),
        })
    }

    /// The timeline as SVG. The embedding page must include the report's stylesheet.
    pub fn picture(&self) -> String {
        picture::svg(&self.lanes, self.recording.end)
    }
}

/// The time of the first loss or else of the first violation, or else the middle of the longest
/// outage.
fn worst_moment(run: &Run, recording: &Recording) -> u64 {
    let loss = recording.lost.first_change().filter(|_| run.impact.lost_records() > 0);
    let violation = run.violations.iter().map(|violation| violation.at.micros()).min();
    let outages = run.impact.unavailable_operations().map(|(_, outage)| outage.period);
    let longest = outages.max_by_key(|period| period.length(run.end()));
    let middle = longest.map(|period| (period.from + period.length(run.end()) / 2).micros());
    loss.map(|sample| recording.samples[sample]).or(violation).or(middle).unwrap_or(recording.end)
}
