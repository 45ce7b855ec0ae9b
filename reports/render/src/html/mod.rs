//! Formats a run as a self-contained HTML report that needs no network access or other files.
//!
//! This module writes the text and a static SVG timeline, which also work without JavaScript. The
//! script in `reports/page` replaces the static timeline with an interactive one. Vite builds that
//! script into `page.html`.

mod client_groups;
mod findings;
mod glossary;
mod header;
mod incidents;
mod lanes;
mod losses;
mod page_data;
mod picture;
mod status;
mod template;

use report::recording::Recording;
use report::run::{Run, Verdict};
use report::run_data;
use report::style::{format_length, format_seconds, pluralize};
use report::timeline::TimelineKind;

use crate::text;
use client_groups::{ClientGroup, ClientImpact, ClientOutage, ClientRow};
pub use header::Caption;
use lanes::Lane;
pub use page_data::PageData;
pub use template::escape;
pub use template::served_page;
#[cfg(feature = "analyses")]
pub(crate) use template::style_sheet;

/// The maximum number of events in the static list. The interactive report has all of them.
const EVENTS_MAX: usize = 200;

/// Returns the HTML report, or `None` if the run has no recording.
pub fn page(run: &Run) -> Option<String> {
    page_with(run, None)
}

/// Like [`page`], for a run that is embedded in the page of an analysis.
pub fn embedded_page(run: &Run, caption: &Caption) -> Option<String> {
    page_with(run, Some(caption))
}

fn page_with(run: &Run, caption: Option<&Caption>) -> Option<String> {
    let data = PageData::new(run)?;
    let title = format!("{} · {}", run.scenario, word(run.verdict));
    let body = HtmlReport {
        run,
        caption,
        recording: data.recording,
        lanes: &data.lanes,
        html: String::new(),
    }
    .write();
    Some(template::report_page(&title, &body, &data))
}

pub(crate) fn word(verdict: Verdict) -> &'static str {
    match verdict {
        Verdict::Pass => "Passed",
        Verdict::Inconclusive => "Inconclusive",
        Verdict::Fail => "Failed",
    }
}

/// Escapes text, and marks up the parts between backticks as code.
pub fn with_code(text: &str) -> String {
    let mut html = String::new();
    for (index, part) in escape(text).split('`').enumerate() {
        if index % 2 == 0 {
            html += part;
        } else {
            html += &format!("<code>{part}</code>");
        }
    }
    html
}

/// A link that moves the cursor to `at`, in µs. `html` must be escaped.
fn time_link(class: &str, at: u64, html: &str) -> String {
    format!("<a class=\"{class}\" href=\"#t={}\">{html}</a>", at as f64 / 1e6)
}

/// Writes the static content of the report.
struct HtmlReport<'r> {
    run: &'r Run,
    caption: Option<&'r Caption>,
    recording: &'r Recording,
    lanes: &'r [Lane],
    html: String,
}

impl HtmlReport<'_> {
    fn write(mut self) -> String {
        self.verdict();
        if let Some(table) = losses::table(self.run, self.recording) {
            self.section("losses", "Lost records", |page| page.html.push_str(&table));
        }
        self.clients();
        self.section("explore", "Timeline", |page| {
            page.html.push_str("<div class=\"scroll\">");
            page.html.push_str(&picture::svg(page.lanes, page.recording.end));
            page.html.push_str("</div>");
            page.events();
        });
        self.application_output();
        self.section("again", "Replay", |page| {
            let run = page.run;
            page.paragraph(&page.recording.description);
            let command = escape(&run.reproduce);
            page.html.push_str(&format!("<pre tabindex=\"0\"><code>{command}</code></pre>"));
            if !run.is_reproducible() {
                return;
            }
            page.paragraph(&format!(
                "The simulation is deterministic: the same seed reproduces this run (fingerprint \
                 {}) with {}.",
                run.fingerprint, run.build
            ));
        });
        if !self.run.has_only_guests {
            self.section("words", "Glossary", |page| {
                page.html.push_str(&glossary::all(page.recording.is_kraft))
            });
        }
        self.html
    }

    fn section(&mut self, id: &str, title: &str, content: impl FnOnce(&mut Self)) {
        self.html.push_str(&format!("<section id=\"{id}\"><h2>{title}</h2>"));
        content(self);
        self.html.push_str("</section>");
    }

    fn application_output(&mut self) {
        let Some(application) = &self.run.application else { return };
        self.section("output", "Application output", |page| {
            let count = pluralize(application.output.len() as u64, "line", "lines");
            page.html.push_str(&format!("<details><summary>Last {count}</summary>"));
            page.html.push_str("<pre tabindex=\"0\">");
            for line in &application.output {
                let at = format_seconds(line.at);
                page.html.push_str(&escape(&format!("{at}  {}  {}\n", line.node, line.text)));
            }
            page.html.push_str("</pre></details>");
        });
    }

    fn paragraph(&mut self, text: &str) {
        self.html.push_str(&format!("<p>{}</p>", escape(text)));
    }

    /// Writes one row per client with its outages. If there are many clients, the rows are
    /// collapsed below a table of groups.
    fn clients(&mut self) {
        let rows = client_groups::rows(self.run, self.recording);
        if rows.is_empty() {
            return;
        }

        let names_topics = client_groups::has_several_topics(&rows);
        let clients: String = rows.iter().map(|row| self.client_row(row, names_topics)).collect();
        let clients = format!("<table><tbody>{clients}</tbody></table>");

        let groups = client_groups::groups(&rows);
        let groups: String = groups.iter().map(|group| Self::group_row(group)).collect();
        let html = if groups.is_empty() {
            clients
        } else {
            format!(
                "<table class=\"groups\"><tbody>{groups}</tbody></table>\
                 <details><summary>All {} clients</summary>{clients}</details>",
                rows.len()
            )
        };
        self.section("clients", "Clients", |page| page.html.push_str(&html));
    }

    fn client_row(&self, row: &ClientRow<'_>, names_topic: bool) -> String {
        let outages: Vec<_> = row.outages.iter().map(outage_text).collect();
        let outages =
            if outages.is_empty() { "no outage".to_owned() } else { outages.join("<br>") };
        let client = self.run.clients.iter().find(|client| client.operation == row.operation);
        let done = escape(&client.map(text::client_summary).unwrap_or_default());
        let topic = match row.topic {
            Some(topic) if names_topic => format!("<small>{}</small>", escape(topic)),
            _ => String::new(),
        };
        let name = escape(&row.operation);
        format!("<tr><th scope=\"row\">{name}{topic}</th><td>{outages}</td><td>{done}</td></tr>")
    }

    fn group_row(group: &ClientGroup<'_, '_>) -> String {
        let typical = group
            .outages()
            .filter(|outage| outage.is_lasting || group.impact != ClientImpact::Lasting);
        let what = match typical.max_by_key(ClientOutage::length) {
            None => "no outage".to_owned(),
            Some(longest) => {
                let is_failure = group.outages().any(|outage| outage.is_rejected);
                let class = if is_failure { "unexpected" } else { "stopped" };
                let how = match group.impact {
                    ClientImpact::Lasting => "still unavailable at the end",
                    _ => "recovered",
                };
                let length = format_length(longest.length());
                format!("{} (longest outage: {length})", time_link(class, longest.from, how))
            }
        };

        let clients = match group.members[..] {
            [only] => only.operation.clone(),
            [first, second] => format!("{}, {}", first.operation, second.operation),
            ref many => pluralize(many.len() as u64, "client", "clients"),
        };
        let name = escape(&group.name());
        let clients = escape(&clients);
        format!("<tr><th scope=\"row\">{name}</th><td>{what}</td><td>{clients}</td></tr>")
    }

    /// Writes the static list of key events, which the interactive report replaces.
    fn events(&mut self) {
        let key_events = run_data::timeline(self.run)
            .iter()
            .filter(|line| !matches!(line.kind, TimelineKind::Event | TimelineKind::IdleStep));
        self.html.push_str("<ol class=\"events\">");
        for line in key_events.take(EVENTS_MAX) {
            let at = format_seconds(line.at);
            let message = escape(&line.message.to_string());
            let what = match line.kind {
                TimelineKind::Fault => format!("<b>{message}</b>"),
                _ => format!("<b>{}</b> {message}", escape(&line.node)),
            };
            self.html.push_str(&format!("<li><time>{at}</time> {what}</li>"));
        }
        self.html.push_str("</ol>");
    }
}

fn outage_text(outage: &ClientOutage) -> String {
    let (class, expected) = match outage {
        ClientOutage { is_expected: true, .. } => ("stopped", ", as expected"),
        ClientOutage { is_rejected: true, .. } => ("unexpected", ", not expected"),
        _ => ("stopped", ""),
    };
    let end = if outage.is_lasting { "the end".to_owned() } else { format_length(outage.to) };
    let text = format!("unavailable for {}", format_length(outage.length()));
    let link = time_link(class, outage.from, &text);
    format!("{link}, from {} to {end}{expected}", format_length(outage.from))
}
