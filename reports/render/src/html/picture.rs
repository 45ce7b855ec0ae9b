//! Renders the timeline lanes as SVG, for readers without JavaScript and for documents.

use report::style::format_length;

use super::escape;
use super::lanes::{Bar, Lane, Look};

const WIDTH: f64 = 1000.0;
const NAMES_WIDTH_MIN: f64 = 130.0;
const NAMES_WIDTH_MAX: f64 = 280.0;
const LANE_HEIGHT: f64 = 24.0;
const PARTITION_LANE_HEIGHT: f64 = 53.0;
const GROUP_GAP: f64 = 12.0;
const BAR_HEIGHT: f64 = 16.0;
/// The number of parts into which the labels divide the time axis.
const AXIS_INTERVALS: u64 = 6;
/// The number of broker colours in `style.css`.
const BROKER_COLOURS: usize = 12;
/// The approximate width of a character.
const LETTER_WIDTH: f64 = 6.2;
/// The hatch pattern for expected outages.
const HATCH: &str = "<defs><pattern id=\"hatch\" width=\"5\" height=\"5\" \
                     patternUnits=\"userSpaceOnUse\" patternTransform=\"rotate(45)\"><rect \
                     width=\"1.5\" height=\"5\"/></pattern></defs>";

pub fn svg(lanes: &[Lane], end: u64) -> String {
    let lanes: Vec<_> = lanes.iter().filter(|lane| !lane.is_folded).collect();
    let longest = lanes.iter().map(|lane| lane.name.to_string().chars().count()).max().unwrap_or(0);
    let names = (longest as f64 * LETTER_WIDTH + 16.0).clamp(NAMES_WIDTH_MIN, NAMES_WIDTH_MAX);
    let scale = |at: u64| names + (WIDTH - names) * at as f64 / end.max(1) as f64;

    let mut y = 0.0;
    let mut group = None;
    let mut content = String::new();
    for lane in lanes {
        let is_first = group != Some(&lane.group);
        if is_first && group.is_some() {
            y += GROUP_GAP;
        }
        group = Some(&lane.group);

        let height = if lane.minimum.is_some() { PARTITION_LANE_HEIGHT } else { LANE_HEIGHT };
        let name = lane.name.to_string();
        let name = if name.is_empty() && is_first { lane.group.to_string() } else { name };
        let middle = y + height / 2.0 + 4.0;
        content.push_str(&format!(
            "<text class=\"name\" x=\"0\" y=\"{middle:.0}\">{}</text>",
            escape(&name)
        ));

        // A label beside a bar may extend as far as the next bar.
        let ends = lane.bars.iter().skip(1).map(|next| scale(next.from)).chain([WIDTH]);
        for (bar, end) in lane.bars.iter().zip(ends) {
            content.push_str(&draw(bar, y, height, end, &scale));
        }
        if let Some(minimum) = lane.minimum {
            let level = y + height - 4.0 - (height - 8.0) * minimum;
            content.push_str(&format!(
                "<line class=\"minimum\" x1=\"{names}\" x2=\"{WIDTH}\" y1=\"{level:.1}\" \
                 y2=\"{level:.1}\"/>"
            ));
        }
        y += height;
    }

    // The time axis.
    for tick in 0..=AXIS_INTERVALS {
        let at = end * tick / AXIS_INTERVALS;
        let anchor = if tick == AXIS_INTERVALS { "end" } else { "start" };
        content.push_str(&format!(
            "<text class=\"tick\" x=\"{:.0}\" y=\"{:.0}\" text-anchor=\"{anchor}\">{}</text>",
            scale(at),
            y + 20.0,
            format_length(at)
        ));
    }

    let height = y + 26.0;
    format!(
        "<svg class=\"lanes\" viewBox=\"0 0 {WIDTH} {height}\" role=\"img\" \
         aria-label=\"Timeline of the run\">{HATCH}{content}</svg>"
    )
}

/// Draws a bar with its label inside. If the bar for a step or violation is too narrow, the label
/// goes next to the bar, provided that it fits before `end`.
fn draw(bar: &Bar, y: f64, lane: f64, end: f64, scale: &impl Fn(u64) -> f64) -> String {
    let x = scale(bar.from);
    // The minimum width keeps an instantaneous event visible.
    let width = (scale(bar.to) - scale(bar.from)).max(2.0);
    let full = if bar.height.is_some() { lane - 8.0 } else { BAR_HEIGHT };
    let height = full * bar.height.unwrap_or(1.0);
    let (top, height) = match bar.look {
        Look::Session => (y + lane - 4.0, 2.0),
        _ => (y + (lane - full) / 2.0 + full - height, height),
    };

    let broker =
        bar.broker.map(|index| format!(" broker-{}", index % BROKER_COLOURS)).unwrap_or_default();
    let shape = format!(
        "<rect class=\"{}{broker}\" x=\"{x:.1}\" y=\"{top:.1}\" width=\"{width:.1}\" \
         height=\"{height:.1}\"/>",
        bar.look.css_class()
    );

    // The label goes inside the bar if it fits. That of a step or a failure may also go beside it.
    let needed = bar.text.to_string().chars().count() as f64 * LETTER_WIDTH + 8.0;
    let (class, x) = match bar.look {
        Look::Session => return shape,
        look if needed <= width => (format!("{}-text", look.css_class()), x + 5.0),
        Look::Fault | Look::Repair | Look::Command | Look::Failure | Look::Incident
            if x + width + needed <= end =>
        {
            ("beside".to_owned(), x + width + 4.0)
        }
        _ => return shape,
    };
    let middle = if bar.height.is_some() { lane - 7.0 } else { lane / 2.0 + 4.0 };
    let text = escape(&bar.text.to_string());
    let y = y + middle;
    format!("{shape}<text class=\"{class}\" x=\"{x:.1}\" y=\"{y:.1}\">{text}</text>")
}
