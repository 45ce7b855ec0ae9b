//! The header of a report: the verdict, the headline and the findings.

use report::known::UNEXPLAINED;
use report::run::{Outage, Verdict};
use report::style::format_seconds;
use report::time::Micros;

use super::{HtmlReport, escape, findings, glossary, with_code, word};

/// The maximum number of violations shown in the summary.
const VIOLATIONS_MAX: usize = 4;

/// What a run shows for the analysis that embeds it. The run's own verdict would mislead there,
/// because its generated scenario expects every outage.
pub struct Caption {
    /// The report shows the worse of this verdict and the run's.
    pub verdict: Verdict,
    /// The result in the words of the analysis, such as `DOWN`.
    pub result: String,
    pub subject: String,
    pub headline: String,
    /// Sentences on how the run relates to the analysis.
    pub notes: Vec<String>,
}

impl HtmlReport<'_> {
    fn own_caption(&self, headline: String) -> Caption {
        let run = self.run;
        // A bare "Passed" would be confusing above a headline about an outage.
        let (has_loss, has_known) =
            (run.impact.lost_or_never_stored() > 0, !run.accepted.is_empty());
        let meaning = match run.impact.outages.first() {
            _ if !run.verdict.is_pass() => "",
            _ if has_loss && has_known => ": records were lost, and a known issue occurred",
            _ if has_loss => ": records were lost",
            _ if has_known => ": the scenario accepts a known issue",
            Some(Outage { expected: Some(_), .. }) => ": the scenario expects this outage",
            Some(_) => ": the outage violates no invariant",
            None => "",
        };
        Caption {
            verdict: run.verdict,
            result: format!("{}{meaning}", word(run.verdict)),
            subject: run.title(),
            headline,
            notes: Vec::new(),
        }
    }

    pub(super) fn verdict(&mut self) {
        let run = self.run;
        let findings = findings::findings(run);
        let own = self.own_caption(findings.headline);
        let caption = self.caption.unwrap_or(&own);
        self.html.push_str(&format!(
            "<header><p class=\"verdict {}\"><b>{}</b> <span>{}</span> \
             <span>simulated with seed {}</span></p><h1>{}</h1><dl>",
            word(caption.verdict.max(run.verdict)),
            escape(&caption.result),
            escape(&caption.subject),
            run.seed,
            escape(&caption.headline)
        ));
        if !caption.notes.is_empty() {
            let notes = escape(&caption.notes.join(" "));
            self.html.push_str(&format!("<dt>This run</dt><dd>{notes}</dd>"));
        }
        self.failures();
        self.known_issues();
        for fields in findings.fields.chunk_by(|field, other| field.0 == other.0) {
            let label = fields[0].0;
            let fields: Vec<_> = fields.iter().map(|(_, field)| with_code(field)).collect();
            self.html.push_str(&format!("<dt>{label}</dt><dd>{}</dd>", fields.join("<br>")));
        }

        self.caveats();
        let fields: String = findings.fields.iter().map(|(_, field)| field.as_str()).collect();
        self.html.push_str("</dl>");
        if !run.has_only_guests {
            self.html.push_str(&glossary::margin_note(&fields, self.recording.is_kraft));
        }
        self.html.push_str("</header>");
    }

    /// Writes the caveats: an allowed metadata loss, and features that are not simulated.
    fn caveats(&mut self) {
        if let Some(loss) = self.run.metadata_loss.as_ref().filter(|loss| loss.at.is_some()) {
            let text = escape(&crate::impact_rows::metadata_loss(loss));
            self.html.push_str(&format!("<dt>Metadata loss</dt><dd>{text}.</dd>"));
        }
        for missing in &self.run.not_simulated {
            let text = escape(&missing.to_string().replace('`', ""));
            self.html.push_str(&format!("<dt>Not simulated</dt><dd>{text}.</dd>"));
        }
    }

    /// Writes each violated property and the observed behaviour.
    fn failures(&mut self) {
        for violation in self.run.violations.iter().take(VIOLATIONS_MAX) {
            let at = format_seconds(violation.at);
            let message = escape(&violation.message);
            let at = format!("<a href=\"#t={}\">{at}</a>", violation.at.micros() as f64 / 1e6);
            let (title, text) = if violation.is_guest_failure() {
                ("Guest failure".to_owned(), format!("At {at}: {message}."))
            } else if findings::is_expectation(violation.invariant) {
                ("Expectation not met".to_owned(), format!("At {at}: {message}."))
            } else {
                let rule = escape(&violation.property);
                (
                    format!("{} failed", violation.invariant),
                    format!("{rule} Violated at {at}: {message}."),
                )
            };
            let title = escape(&title);
            self.html.push_str(&format!("<dt class=\"failure\">{title}</dt><dd>{text}</dd>"));
        }

        let more = self.run.violations.len().saturating_sub(VIOLATIONS_MAX);
        if more > 0 {
            self.html.push_str(&format!("<dt></dt><dd>and {more} more (see the logs)</dd>"));
        }
    }

    /// Writes the advice for an unexplained failure, and each known issue that occurred.
    fn known_issues(&mut self) {
        let run = self.run;
        if let Some(command) = run.report_command().map(escape) {
            self.html.push_str(&format!(
                "<dt>Unexplained failure</dt><dd>{UNEXPLAINED} <code>{command}</code></dd>"
            ));
        }

        for issue in run.known_issues() {
            let first = run
                .violations
                .iter()
                .chain(&run.accepted)
                .find(|violation| violation.kind.known() == Some(issue))
                .expect("a violation has this issue");
            let at = format_seconds(first.at);
            let message = &first.message;
            let mut text = format!("At {at}: {message}. {}", issue.paragraph());
            if !run.accepts(issue) {
                text = format!("{text} {}", issue.how_to_accept());
            }
            let name = escape(&issue.name);
            let text = escape(&text);
            self.html
                .push_str(&format!("<dt>Known issue</dt><dd><code>{name}</code>. {text}</dd>"));
        }
    }
}
