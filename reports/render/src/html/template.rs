//! Fills in the page that `reports/page` builds.

use std::collections::BTreeSet;

use serde::Serialize;

/// The HTML template, built from `reports/page`.
const PAGE: &str = include_str!("page.html");
const SIMULATOR_START: &str = r#"<script type="text/plain" id="simulator">"#;
const KOREAN_START: &str = r#"<script type="text/plain" id="korean">"#;

/// The page of a report, which needs no network access.
pub(super) fn report_page(title: &str, body: &str, data: &impl Serialize) -> String {
    // Reports are in English, and need only the simulator's messages that their data refers to.
    // That makes them a third smaller.
    let data = to_json(data);
    let ids = data.split(r#""id":""#).skip(1).filter_map(|rest| rest.split('"').next());
    let ids = BTreeSet::from_iter(ids);
    let is_used = |line: &&str| line.split_once(" =").is_some_and(|(id, _)| ids.contains(id));

    let (before, rest) = PAGE.split_once(SIMULATOR_START).expect("the page has the catalogue");
    let (english, rest) = rest.split_once("</script>").expect("the element has an end");
    let (_, korean) = rest.split_once(KOREAN_START).expect("the Korean catalogue comes next");
    let (_, after) = korean.split_once("</script>").expect("the element has an end");
    let english = String::from_iter(english.split_inclusive('\n').filter(is_used));
    let template = [before, SIMULATOR_START, &english, "</script>", after].concat();
    fill(&template, "'none'", title, body, &data)
}

fn to_json(data: &impl Serialize) -> String {
    serde_json::to_string(data).expect("text, numbers and lists are always JSON")
}

/// The page for `rehearsal ui`, `rehearsal learn` and the static site. It loads runs, or the
/// simulator itself, from the server that serves it.
pub fn served_page(title: &str, data: &serde_json::Value) -> String {
    let body = "<noscript>This page needs JavaScript.</noscript>";
    fill(
        PAGE,
        "'self'; worker-src 'self' blob:",
        &format!("{title} · rehearsal"),
        body,
        &to_json(data),
    )
}

/// The style sheet of the report, which the pages that summarise many runs share.
#[cfg(feature = "analyses")]
pub(crate) fn style_sheet() -> &'static str {
    let (_, rest) = PAGE.split_once("<style>").expect("the page has a style sheet");
    let (style, _) = rest.split_once("</style>").expect("the element has an end");
    style
}

/// Fills in the template. `connect` lists the sources that the content security policy lets the
/// page connect to.
fn fill(template: &str, connect: &str, title: &str, body: &str, data: &str) -> String {
    let title = escape(title);
    // Neither `</script>` nor `<!--` may appear in a script.
    let data = data.replace('<', "\\u003c");
    let parts =
        [("{connect}", connect), ("{title}", &title), ("{report}", body), ("{data}", &data)];

    // Only the template is searched, because the inserted texts may contain placeholders too.
    let mut page = String::new();
    let mut rest = template;
    for (placeholder, text) in parts {
        let (before, after) =
            rest.split_once(placeholder).expect("the template has all placeholders in order");
        page.push_str(before);
        page.push_str(text);
        rest = after;
    }
    page.push_str(rest);
    page
}

pub fn escape(text: &str) -> String {
    let text = text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
    text.replace('"', "&quot;")
}
