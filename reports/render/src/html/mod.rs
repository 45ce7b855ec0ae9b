//! A run as one web page that needs nothing else: no network, no other files.
//!
//! The text, and a picture of the timeline, are written here; they are also what remains without
//! JavaScript. The page in `reports/page` replaces the picture by one that can be explored. Vite
//! builds it into `page.html`.

mod client_groups;
mod findings;
mod glossary;
mod lanes;
mod picture;

use report::known::UNEXPLAINED;
use report::recording;
use report::run::{Outage, Run, Verdict};
use report::story::Story;
use report::style::{format_length, format_seconds, pluralize};
use report::time::Micros;
use report::timeline::{TimelineEntry, TimelineKind};
use serde::Serialize;

use crate::text;
use client_groups::{ClientGroup, ClientRow, Impact};
use lanes::{Lane, lanes};

/// Built from `reports/page`.
const PAGE: &str = include_str!("page.html");
const KOREAN_START: &str = r#"<script type="text/plain" id="korean">"#;
/// How many failures the text begins with.
const VIOLATIONS_MAX: usize = 4;
/// How many events the text has. The interactive page has all of them.
const EVENTS_MAX: usize = 200;

/// What the interactive page knows about a run.
#[derive(Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS), ts(rename = "Report"))]
pub struct PageData<'r> {
    story: &'r Story,
    lanes: Vec<Lane>,
    headline: String,
    /// The chains of the diagnoses, as indices of events.
    chains: Vec<&'r [usize]>,
}

impl<'r> PageData<'r> {
    /// `None` if the story of the run was not recorded.
    pub fn new(run: &'r Run) -> Option<Self> {
        let story = recording::story(run)?;
        let headline = findings::findings(run).headline;
        let chains = run.diagnoses.iter().map(|diagnosis| &diagnosis.chain[..]).collect();
        Some(Self { story, lanes: lanes(run, story), headline, chains })
    }

    /// The timeline as SVG, for a page that has our styles.
    pub fn picture(&self) -> String {
        picture::svg(&self.lanes, self.story.end)
    }
}

/// Returns the page; `None` if the story of the run was not recorded.
pub fn page(run: &Run) -> Option<String> {
    let data = PageData::new(run)?;
    let title = format!("{} · {}", run.scenario, word(run.verdict));
    let body = Writer { run, story: data.story, lanes: &data.lanes, html: String::new() }.write();
    // Reports are in English, and a quarter smaller without the Korean catalogue.
    let (before, korean) = PAGE.split_once(KOREAN_START).expect("the page has the catalogue");
    let (_, after) = korean.split_once("</script>").expect("the element has an end");
    Some(fill(&[before, after].concat(), "'none'", &title, &body, &data))
}

/// The page of `rehearsal ui`, of `rehearsal learn` and of the static site. It asks its own server
/// for runs, or for the simulator.
pub fn served_page(title: &str, data: &serde_json::Value) -> String {
    let body = "<noscript>This page needs JavaScript.</noscript>";
    fill(PAGE, "'self'; worker-src 'self' blob:", &format!("{title} · rehearsal"), body, data)
}

/// `connect` says to which servers the page may connect.
fn fill(template: &str, connect: &str, title: &str, body: &str, data: &impl Serialize) -> String {
    let data = serde_json::to_string(data).expect("text, numbers and lists are always JSON");
    // Neither `</script>` nor `<!--` may appear in a script.
    let title = escape(title);
    let data = data.replace('<', "\\u003c");
    let parts =
        [("{connect}", connect), ("{title}", &title), ("{report}", body), ("{data}", &data)];
    let mut page = String::new();
    let mut rest = template;
    for (mark, text) in parts {
        let (before, after) = rest.split_once(mark).expect("the page has all marks, in this order");
        page.push_str(before);
        page.push_str(text);
        rest = after;
    }
    page.push_str(rest);
    page
}

fn word(verdict: Verdict) -> &'static str {
    match verdict {
        Verdict::Pass => "Passed",
        Verdict::Inconclusive => "Inconclusive",
        Verdict::Fail => "Failed",
    }
}

pub fn escape(text: &str) -> String {
    let text = text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
    text.replace('"', "&quot;")
}

/// Writes the text of the page.
struct Writer<'r> {
    run: &'r Run,
    story: &'r Story,
    lanes: &'r [Lane],
    html: String,
}

impl Writer<'_> {
    fn write(mut self) -> String {
        self.verdict();
        self.clients();
        self.section("explore", "Timeline", |page| {
            page.html.push_str("<div class=\"scroll\">");
            page.html.push_str(&picture::svg(page.lanes, page.story.end));
            page.html.push_str("</div>");
            page.events();
        });
        self.application_output();
        self.section("again", "Run it again", |page| {
            let run = page.run;
            page.paragraph(&page.story.about);
            page.html.push_str(&format!("<pre><code>{}</code></pre>", escape(&run.reproduce)));
            if !run.is_repeatable() {
                return;
            }
            page.paragraph(&format!(
                "The same seed always gives the same run: fingerprint {}.",
                run.fingerprint
            ));
        });
        self.section("words", "Words", |page| {
            page.html.push_str(&glossary::all(page.story.is_kraft))
        });
        self.html
    }

    fn section(&mut self, id: &str, title: &str, content: impl FnOnce(&mut Self)) {
        self.html.push_str(&format!("<section id=\"{id}\"><h2>{title}</h2>"));
        content(self);
        self.html.push_str("</section>");
    }

    fn application_output(&mut self) {
        let Some(application) = &self.run.application else { return };
        self.section("output", "What the application printed", |page| {
            let count = pluralize(application.output.len() as u64, "line", "lines");
            page.html.push_str(&format!("<details><summary>The last {count}</summary><pre>"));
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

    fn verdict(&mut self) {
        let run = self.run;
        let findings = findings::findings(self.run);
        let word = word(run.verdict);
        let name = escape(&run.title());
        // "Passed" alone is puzzling above a sentence about an outage.
        let outage = if run.verdict == Verdict::Pass { run.impact.outages.first() } else { None };
        let meaning = match outage {
            _ if run.verdict == Verdict::Pass && !run.accepted.is_empty() => {
                ": this test accepts a known behaviour"
            }
            Some(Outage { expected: Some(_), .. }) => ": this test expects the interruption",
            Some(_) => ": an interruption breaks no guarantee",
            None => "",
        };
        self.html.push_str(&format!(
            "<header><p class=\"verdict {word}\"><b>{word}{meaning}</b> <span>{name}</span> \
             <span>simulated with seed {}</span></p><h1>{}</h1><dl>",
            run.seed,
            escape(&findings.headline)
        ));
        self.failures();
        self.known_behaviours();
        for answers in findings.answers.chunk_by(|one, other| one.0 == other.0) {
            let question = answers[0].0;
            let answers: Vec<_> = answers.iter().map(|(_, answer)| escape(answer)).collect();
            self.html.push_str(&format!("<dt>{question}</dt><dd>{}</dd>", answers.join("<br>")));
        }
        self.caveats();
        let answers: String = findings.answers.iter().map(|(_, answer)| answer.as_str()).collect();
        self.html.push_str(&format!(
            "</dl>{}</header>",
            glossary::beside(&answers, self.story.is_kraft)
        ));
    }

    /// What the verdict does not cover.
    fn caveats(&mut self) {
        if let Some(loss) = self.run.metadata_loss.as_ref().filter(|loss| loss.at.is_some()) {
            let text = escape(&text::metadata_loss(loss));
            self.html.push_str(&format!("<dt>What was destroyed</dt><dd>{text}.</dd>"));
        }
        for missing in &self.run.not_simulated {
            let text = escape(&missing.to_string().replace('`', ""));
            self.html.push_str(&format!("<dt>Not simulated</dt><dd>{text}.</dd>"));
        }
    }

    /// A row for each client, with its interruptions. Many are folded below rows for their groups.
    fn clients(&mut self) {
        let rows = client_groups::rows(self.run, self.story);
        if rows.is_empty() {
            return;
        }
        let names_topics = client_groups::has_several_topics(&rows);
        let clients: String = rows.iter().map(|row| self.client_row(row, names_topics)).collect();
        let clients = format!("<table><tbody>{clients}</tbody></table>");
        let groups = client_groups::groups(&rows);
        let groups: String = groups.iter().map(|group| self.group_row(group)).collect();
        let html = if groups.is_empty() {
            clients
        } else {
            format!(
                "<table class=\"groups\"><tbody>{groups}</tbody></table>\
                 <details><summary>Each of the {} clients</summary>{clients}</details>",
                rows.len()
            )
        };
        self.section("clients", "What clients noticed", |page| page.html.push_str(&html));
    }

    fn client_row(&self, row: &ClientRow<'_>, names_topic: bool) -> String {
        let outages: Vec<_> = row.outages.iter().map(|one| self.outage(one)).collect();
        let outages =
            if outages.is_empty() { "not interrupted".to_owned() } else { outages.join("<br>") };
        let client = self.run.clients.iter().find(|one| one.operation == row.operation);
        let done = escape(&client.map(text::client_summary).unwrap_or_default());
        let topic = match row.topic {
            Some(topic) if names_topic => format!("<small>{}</small>", escape(topic)),
            _ => String::new(),
        };
        let name = escape(row.operation);
        format!("<tr><th scope=\"row\">{name}{topic}</th><td>{outages}</td><td>{done}</td></tr>")
    }

    fn group_row(&self, group: &ClientGroup<'_, '_>) -> String {
        let length = |outage: &&Outage| {
            outage.to.map_or(self.story.end, Micros::micros) - outage.from.micros()
        };
        let is_typical = |outage: &&Outage| outage.to.is_none() || group.impact != Impact::Lasting;
        let what = match group.outages().filter(is_typical).max_by_key(length) {
            None => "not interrupted".to_owned(),
            Some(longest) => {
                let is_failure = group.outages().any(|outage| self.run.is_failure(outage));
                let class = if is_failure { "unexpected" } else { "stopped" };
                let how = match group.impact {
                    Impact::Lasting => "still stopped at the end",
                    _ => "working again",
                };
                let seconds = longest.from.micros() as f64 / 1e6;
                let length = format_length(length(&longest));
                format!(
                    "<a class=\"{class}\" href=\"#t={seconds}\">{how}</a>, after up to {length}"
                )
            }
        };
        let clients = match group.members[..] {
            [one] => one.operation.to_owned(),
            [one, other] => format!("{}, {}", one.operation, other.operation),
            ref many => pluralize(many.len() as u64, "client", "clients"),
        };
        let name = escape(&group.name());
        let clients = escape(&clients);
        format!("<tr><th scope=\"row\">{name}</th><td>{what}</td><td>{clients}</td></tr>")
    }

    fn outage(&self, outage: &Outage) -> String {
        let from = outage.from.micros();
        let to = outage.to.map_or(self.story.end, Micros::micros);
        let (class, expected) = match &outage.expected {
            Some(_) => ("stopped", ", as the scenario expects"),
            None if self.run.is_failure(outage) => ("unexpected", ", not expected"),
            None => ("stopped", ""),
        };
        let end = outage.to.map_or("the end".to_owned(), format_length);
        let seconds = from as f64 / 1e6;
        let length = format_length(to - from);
        let from = format_length(from);
        format!(
            "<a class=\"{class}\" href=\"#t={seconds}\">stopped for {length}</a>, from {from} to \
             {end}{expected}"
        )
    }

    /// Each broken rule with what was observed.
    fn failures(&mut self) {
        for one in self.run.violations.iter().take(VIOLATIONS_MAX) {
            let at = format_seconds(one.at);
            let message = escape(&one.message);
            let at = format!("<a href=\"#t={}\">{at}</a>", one.at.micros() as f64 / 1e6);
            let (title, text) = if findings::is_expectation(&one.check) {
                ("Not as expected".to_owned(), format!("At {at}: {message}."))
            } else {
                let rule = escape(&one.property);
                (format!("{} failed", one.check), format!("{rule} But at {at}: {message}."))
            };
            let title = escape(&title);
            self.html.push_str(&format!("<dt class=\"failure\">{title}</dt><dd>{text}</dd>"));
        }
        let more = self.run.violations.len().saturating_sub(VIOLATIONS_MAX);
        if more > 0 {
            self.html
                .push_str(&format!("<dt></dt><dd>and {more} more, among the events below</dd>"));
        }
    }

    /// Each known behaviour of the run, and what to do about a failure that none explains.
    fn known_behaviours(&mut self) {
        let run = self.run;
        if let Some(command) = run.report_command().map(escape) {
            self.html.push_str(&format!(
                "<dt>Not a known behaviour</dt><dd>{UNEXPLAINED} <code>{command}</code></dd>"
            ));
        }
        for behaviour in run.known_behaviours() {
            let mut all = run.violations.iter().chain(&run.accepted);
            let first = all.find(|one| one.kind.known() == Some(behaviour)).expect("it is of one");
            let at = format_seconds(first.at);
            let message = &first.message;
            let mut text = format!("At {at}: {message}. {}", behaviour.paragraph());
            if !run.accepts(behaviour) {
                text = format!("{text} {}", behaviour.how_to_accept());
            }
            let name = escape(&behaviour.name);
            let text = escape(&text);
            self.html
                .push_str(&format!("<dt>Known behaviour</dt><dd><code>{name}</code>. {text}</dd>"));
        }
    }

    /// The decisive events, which the interactive page replaces.
    fn events(&mut self) {
        let run = self.run;
        let is_decisive = |line: &&TimelineEntry| {
            !matches!(line.kind, TimelineKind::Event | TimelineKind::IdleStep)
        };
        self.html.push_str("<ol class=\"events\">");
        for line in recording::timeline(run).iter().filter(is_decisive).take(EVENTS_MAX) {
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
