//! Fills in the page that `reports/page` builds.

use serde::Serialize;

/// The HTML template, built from `reports/page`.
const PAGE: &str = include_str!("page.html");
const KOREAN_START: &str = r#"<script type="text/plain" id="korean">"#;

/// The page of a report, which needs no network access.
pub(super) fn report_page(title: &str, body: &str, data: &impl Serialize) -> String {
    // Reports are in English, so omit the Korean message catalogue. That makes them a quarter
    // smaller.
    let (before, korean) = PAGE.split_once(KOREAN_START).expect("the page has the catalogue");
    let (_, after) = korean.split_once("</script>").expect("the element has an end");
    fill(&[before, after].concat(), "'none'", title, body, data)
}

/// The page for `rehearsal ui`, `rehearsal learn` and the static site. It loads runs, or the
/// simulator itself, from the server that serves it.
pub fn served_page(title: &str, data: &serde_json::Value) -> String {
    let body = "<noscript>This page needs JavaScript.</noscript>";
    fill(PAGE, "'self'; worker-src 'self' blob:", &format!("{title} · rehearsal"), body, data)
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
fn fill(template: &str, connect: &str, title: &str, body: &str, data: &impl Serialize) -> String {
    let data = serde_json::to_string(data).expect("text, numbers and lists are always JSON");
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
