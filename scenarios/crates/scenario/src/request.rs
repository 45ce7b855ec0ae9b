//! Steps that wait for a request or its response, and the faults that hit such a request.

use kafka_proxy::frames::APIS_WITH_TOPICS;
use kafka_proxy::{Moment, RequestFault, RequestPattern, errors};
use kafka_wire::{Api, error};
use machine::{Duration, Instant};

use crate::file_context::Located;
use crate::limits;
use crate::table_reader::TableReader;

pub const VERBS: [&str; 4] = ["drop-request", "drop-response", "delay-response", "answer-error"];

/// `request` or `response` of a step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequestEntry {
    pub api: Api,
    pub pattern: RequestPattern,
    /// A client, a group, the application, or a pattern; `None` for all of them.
    pub from: Option<String>,
}

pub fn read(fields: &mut TableReader<'_>, moment: Moment) -> Option<Located<RequestEntry>> {
    let cx = fields.cx;
    let name = fields.required_text("api", "Its kind: Produce, OffsetCommit, EndTxn, …");
    let from = fields.text("from", "The client or the application; any by default");
    let topic = fields.text("topic", "Only requests that name this topic");
    let nth = fields.number("nth", "Which of them: the first by default", limits::POSITIVE);
    let name = name?;
    let Some(api) = Api::ALL.iter().copied().find(|api| api.name() == name.as_str()) else {
        let report = cx.error("E0106", &name.span, format!("`{}` is no API of Kafka", name.value));
        report.suggest(&name, Api::ALL.iter().map(|api| api.name()));
        return None;
    };
    if let Some(from) = &from {
        cx.mention(from, &from.span);
    }
    let pattern = RequestPattern {
        moment,
        api: name.value,
        topic: topic.map(|topic| topic.value),
        nth: nth.unwrap_or(1),
        starting: Instant::ZERO,
    };
    let value = RequestEntry { api, pattern, from: from.map(|from| from.value) };
    check(&value, fields);
    Some(Located { value, span: fields.span.clone() })
}

pub fn check(request: &RequestEntry, fields: &TableReader<'_>) {
    fields.check_range("nth", Some(request.pattern.nth), limits::POSITIVE);
    if request.pattern.topic.is_some() && !APIS_WITH_TOPICS.contains(&request.api) {
        let message = format!("{} requests cannot be told apart by topic", request.api.name());
        fields.cx.error("E0101", &fields.text_span("topic"), message).help("leave `topic` out");
    }
}

/// Reads the keys of one of [`VERBS`]. Returns the fault, and for how long it goes on.
pub fn read_fault(
    verb: &str,
    api: Option<Api>,
    fields: &mut TableReader<'_>,
) -> Option<(RequestFault, Duration)> {
    fields.require("request", "as in `request = { api = \"Produce\", nth = 3 }`");
    if fields.has("after") {
        report_delay(fields);
    }
    let lasts = fields.duration("for", "Also hits all such requests that follow within this time");
    let fault = match verb {
        "drop-request" => RequestFault::DropRequest,
        "drop-response" => RequestFault::DropResponse,
        "delay-response" => {
            fields.require("by", "as in `by = \"35s\"`");
            RequestFault::DelayResponse(fields.duration("by", "The delay")?.value)
        }
        _ => {
            let name = fields.required_text("error", "An error that a broker could give there")?;
            RequestFault::AnswerError(error_code(&name, api?, fields)?)
        }
    };
    Some((fault, lasts.map_or(Duration::ZERO, |lasts| lasts.value)))
}

pub fn report_delay(fields: &TableReader<'_>) {
    let message = "a fault hits its request at once, so it has no `after`";
    fields.cx.error("E0101", &fields.key_span("after"), message).help("use `starting` or `nth`");
}

/// The code of the error with this name. Reports it unless a broker can respond to `api` with it.
pub fn error_code(name: &Located<String>, api: Api, fields: &TableReader<'_>) -> Option<i16> {
    let codes = errors::of_api(api).iter().copied();
    let found = codes.clone().find(|code| error::name(*code) == name.as_str());
    if found.is_none() {
        let message = format!("{} cannot be answered with `{}`", api.name(), name.value);
        let names: Vec<_> = codes.map(error::name).collect();
        let help = if names.is_empty() {
            "it can only be dropped or delayed".to_owned()
        } else {
            format!("take one of {}", names.join(", "))
        };
        fields.cx.error("E0106", &name.span, message).help(help);
    }
    found
}
