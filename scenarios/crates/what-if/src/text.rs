//! Formats an answer as text.

use report::style::{Paint, Style};
use report::why::Label;
use scenario::expect::LossCause;

use super::answer::{Answer, NodeLoss};
use super::interruptions::{AffectedPartitions, Interruption, list_topics};
use super::measurement::{NEVER_ARRIVED, NO_COPY_LEFT};
use super::question::FailureMode;

/// The maximum width of comments in a scenario.
const COMMENT_WIDTH: usize = 98;

/// More kinds of topics are listed below the answer, and not above it.
const TOPIC_KINDS_MAX: usize = 2;

/// The label of a line, its colour, and its text.
type Line = (&'static str, Paint, String);

impl Answer {
    /// Formats the answer for the terminal.
    pub fn render(&self, style: &Style) -> String {
        let line = |(label, paint, text): &Line| {
            let line = style.wrap_after(&format!("  {label:13}  "), text);
            line.replacen(label, &style.paint(*paint, label), 1)
        };
        let question = style.paint(Paint::Bold, style.wrap_after("", &self.question_text()).trim());
        let mut cluster = self.cluster.clone();
        let mut lines = self.lines();
        if self.topics.len() <= TOPIC_KINDS_MAX {
            cluster.extend(self.topics.iter().map(|topics| format!("; {topics}")));
        } else {
            lines.extend(self.topics.iter().map(|topics| ("topics", Paint::Dim, topics.clone())));
        }
        let summary = style.wrap_after("", &self.summary());
        let cluster = style.wrap_after("", &cluster);
        format!("{question}\n{summary}{cluster}\n{}", lines.iter().map(line).collect::<String>())
    }

    /// The answer in one sentence: what is lost, what lasts, and what passes.
    pub(super) fn summary(&self) -> String {
        let (lasting, mut passing): (Vec<_>, Vec<_>) =
            self.interruptions.iter().partition(|one| one.duration_ms.is_none());
        let mut parts = Vec::new();
        if self.ignores_state {
            parts.push(
                "this is for a cluster that has recovered, not for the state in the files"
                    .to_owned(),
            );
        }
        if !self.never_started.is_empty() {
            parts.push("some clients do not work even before the loss".to_owned());
        }
        if self.records.lost.values().any(|(_, most)| *most > 0) {
            parts.push("acknowledged records are lost".to_owned());
        }
        if !lasting.is_empty() {
            parts.push(format!("still interrupted at the end: {}", affected(&lasting, &[])));
        }
        let stopped =
            self.coordinators.iter().filter(|one| one.stops.is_some() && !one.never_works);
        let stopped: Vec<&str> = stopped.map(|one| &*one.subject).collect();
        if !stopped.is_empty() {
            parts.push(format!("{} stop", stopped.join(" and ")));
        }
        passing.retain(|one| !affected(&[one], &lasting).is_empty());
        let durations = passing.iter().filter_map(|one| one.duration_ms);
        if let Some(longest) = durations.map(|(_, longest)| longest).max() {
            let others = affected(&passing, &lasting);
            parts.push(format!("interrupted for up to {}: {others}", seconds(longest, longest)));
        }
        if self.interruptions.is_empty() {
            let others =
                if self.never_started.is_empty() && stopped.is_empty() { "" } else { "other " };
            parts.push(format!("no {others}client is interrupted"));
        }
        let mut sentence = parts.join("; ") + ".";
        sentence[..1].make_ascii_uppercase();
        sentence
    }

    /// Formats the answer as comments for the header of a scenario that `command` generated.
    pub(super) fn as_comment(&self, command: &str) -> String {
        let style = Style { colour: false, width: COMMENT_WIDTH };
        let text = style.wrap_after("", &format!("Written by `{command}`.")) + &self.render(&style);
        text.lines().map(|line| format!("# {line}").trim_end().to_owned() + "\n").collect()
    }

    /// The question in words.
    pub fn question_text(&self) -> String {
        let any = |matches: &[String]| match matches {
            [first @ .., last] if !first.is_empty() => {
                if last.contains(',') {
                    matches.join("; or ")
                } else {
                    format!("{} or {last}", first.join(", "))
                }
            }
            matches => matches.concat(),
        };
        let who = |loss: &NodeLoss| match any(&Vec::from_iter(
            loss.matches.iter().map(|nodes| nodes.join(", ")),
        )) {
            nodes if nodes == loss.selector || nodes.is_empty() => loss.selector.clone(),
            nodes => format!("{} ({nodes})", loss.selector),
        };
        let (first, others) = self.losses.split_first().expect("something is lost");
        let verb = if first.nodes.len() == 1 { "is" } else { "are" };
        let how = match self.how {
            FailureMode::Restart if first.nodes.len() == 1 => "restarted",
            how => how.participle(),
        };
        let mut text = format!("What if {} {verb} {how}", who(first));
        for loss in others {
            text.push_str(&format!(", and {} {} s later", who(loss), loss.after_seconds));
        }
        if let Some(seconds) = self.return_after_seconds {
            let after = if others.is_empty() { "later" } else { "after the first loss" };
            text.push_str(&format!(", and back {seconds} s {after}"));
        }
        text + "?"
    }

    fn lines(&self) -> Vec<Line> {
        let mut lines: Vec<Line> = Vec::new();
        if !self.already_down.is_empty() {
            let text =
                format!("{}, as the files show: down, or in no ISR", self.already_down.join(", "));
            lines.push(("already away", Paint::Warning, text));
        }
        if !self.never_started.is_empty() {
            let text = format!("{}, even before the loss", self.never_started.join("; "));
            lines.push(("not working", Paint::Failure, text));
        }
        let mut interruptions: Vec<_> = self.interruptions.iter().collect();
        interruptions.sort_by_key(|one| (one.duration_ms.is_some(), one.would_recover));
        for one in interruptions {
            let paint = if one.duration_ms.is_none() { Paint::Failure } else { Paint::Warning };
            lines.push(("interrupted", paint, self.interruption(one)));
        }
        if !self.uninterrupted.is_empty() {
            lines.push(("keeps working", Paint::Success, self.uninterrupted.join("; ")));
        }
        for one in &self.coordinators {
            let label = if one.subject == "transactions" { "transactions" } else { "groups" };
            let (paint, text) = match (&one.stops, one.longest_pause_ms) {
                (Some(which), _) if one.never_works => {
                    (Paint::Warning, format!("even before the loss, {which}"))
                }
                (Some(which), _) => (Paint::Failure, which.clone()),
                (None, 0) => (Paint::Success, "keep working".to_owned()),
                (None, ms) => (Paint::Warning, format!("go on, after up to {}", seconds(ms, ms))),
            };
            lines.push((label, paint, text));
        }
        lines.extend(
            self.with_restart_of_pods.iter().map(|text| ("as a pod", Paint::Bold, text.clone())),
        );
        if !self.topics.is_empty() && self.records.acknowledged > 0 {
            let (paint, text) = self.lost_records();
            lines.push(("records lost", paint, text));
        }
        for setting in &self.deciding_settings {
            lines.push((Label::Rule.words(), Paint::Bold, setting.to_string()));
        }
        for remedy in &self.remedies {
            let of = self.remedied_topic.as_deref().unwrap_or("ZooKeeper");
            lines.push((
                Label::Remedy.words(),
                Paint::Success,
                format!("for clients of {of}, {remedy}"),
            ));
        }
        let warnings = self.warnings.iter();
        lines.extend(warnings.map(|warning| ("warning", Paint::Warning, warning.clone())));
        lines.extend(self.assumptions.iter().map(|text| ("assumed", Paint::Dim, text.clone())));
        let missing = self.not_simulated.iter();
        lines.extend(missing.map(|one| ("not simulated", Paint::Warning, one.to_string())));
        let seeds = match self.seeds {
            (first, last) if first == last => format!("seed {first}"),
            (first, last) => format!("seeds {first} to {last}"),
        };
        let text = format!("{seeds}, each until {} s after the last event", self.observed_seconds);
        lines.push(("simulated", Paint::Dim, text));
        lines
    }

    fn interruption(&self, one: &Interruption) -> String {
        let partitions = describe_partitions(one);
        let step = self.describe_step(&one.after_step);
        let (first, last) = one.begins_ms;
        let after =
            if one.is_late() { format!("{} after {step}", seconds(first, last)) } else { step };
        let repair = if self.with_restart_of_pods.is_some() {
            "the pod is back"
        } else {
            "somebody repairs it"
        };
        let how_long = match (one.duration_ms, &one.error) {
            (Some((shortest, longest)), _) if self.how == FailureMode::Restart => {
                format!("for {} at {after}", seconds(shortest, longest))
            }
            (Some((shortest, longest)), _) if one.is_late() => {
                format!("for {}, beginning {after}", seconds(shortest, longest))
            }
            (Some((shortest, longest)), error) => {
                let error = error.as_ref().map(|error| format!(" ({error})")).unwrap_or_default();
                format!("for {} after {after}{error}", seconds(shortest, longest))
            }
            (None, _) if one.would_recover => format!("from {after} on, longer than was observed"),
            (None, Some(error)) => format!("from {after} on ({error})"),
            (None, None) if one.is_late() => {
                format!("beginning {after}, until {repair}")
            }
            (None, None) if self.return_after_seconds.is_some() => {
                format!("from {after} to the end")
            }
            (None, None) => format!("from {after} on, until {repair}"),
        };
        let runs = if one.runs == one.total_runs {
            String::new()
        } else {
            format!(" (in {} of {} runs)", one.runs, one.total_runs)
        };
        format!("{}{partitions}: {how_long}{runs}", one.operation)
    }

    fn describe_step(&self, id: &str) -> String {
        match self.losses.iter().position(|loss| loss.step == id) {
            Some(_) if self.how == FailureMode::Restart => "a restart".to_owned(),
            Some(0) if self.losses.len() == 1 => "the loss".to_owned(),
            Some(0) => "the first loss".to_owned(),
            Some(1) => "the second loss".to_owned(),
            Some(place) => format!("loss {}", place + 1),
            None => "their return".to_owned(),
        }
    }

    fn lost_records(&self) -> (Paint, String) {
        let records = &self.records;
        let lost = records.lost.iter().filter(|(_, (_, most))| *most > 0);
        let lost = lost.map(|(rule, (least, most))| {
            let count = if least == most { most.to_string() } else { format!("{least} to {most}") };
            format!("{count} per run, {}", loss_rule(rule))
        });
        let lost: Vec<_> = lost.collect();
        let (mut paint, mut text) = if lost.is_empty() {
            (Paint::Success, format!("none of {} that were acknowledged", records.acknowledged))
        } else {
            (Paint::Failure, lost.join("; "))
        };
        if records.given_up > 0 {
            paint = Paint::Failure;
            let count = records.given_up;
            text.push_str(&format!("; {count} records were refused or given up"));
        }
        if records.offline_partitions > 0 {
            paint = if lost.is_empty() { Paint::Warning } else { paint };
            let count = records.offline_partitions;
            text.push_str(&format!(", but {count} of the partitions cannot be read"));
        }
        if let Some(behind) = records.lost_if_behind.filter(|behind| *behind > 0) {
            paint = Paint::Failure;
            text.push_str(&format!("; if followers are 5 s behind: {behind} (--behind 5s)"));
        }
        (paint, text)
    }
}

/// The topics and other operations of these interruptions, without those of `named`.
fn affected(these: &[&Interruption], named: &[&Interruption]) -> String {
    let mut topics: Vec<&str> = Vec::new();
    let mut others: Vec<&str> = Vec::new();
    for one in these {
        for topic in &one.topics {
            let is_named = named.iter().any(|other| other.topics.contains(topic));
            if !is_named && !topics.contains(&topic.as_str()) {
                topics.push(topic);
            }
        }
        let is_named = named.iter().any(|other| other.work == one.work);
        if one.topics.is_empty() && !is_named && !others.contains(&one.operation.as_str()) {
            others.push(&one.operation);
        }
    }
    let clients = format!("clients of {}", list_topics(&topics));
    if !topics.is_empty() {
        others.insert(0, &clients);
    }
    match &others[..] {
        [first @ .., last] if !first.is_empty() => format!("{}, and {last}", first.join(", ")),
        one => one.concat(),
    }
}

fn describe_partitions(one: &Interruption) -> String {
    let Some(partitions) = &one.partitions else { return String::new() };
    let AffectedPartitions { min, max, total, names } = partitions;
    let count = names.len();
    // The topic was already named.
    let number = |name: &String| match one.topics.len() {
        1 => name.rsplit('-').next().unwrap_or_default().to_owned(),
        _ => name.clone(),
    };
    let names = names.iter().map(number).collect::<Vec<_>>().join(", ");
    match count {
        _ if *total == 1 => String::new(),
        _ if min == total => ", all partitions".to_owned(),
        1 => format!(", partition {names} of {total}"),
        2..=4 => format!(", partitions {names} of {total}"),
        _ if min == max => format!(", {max} of {total} partitions"),
        _ => format!(", {min} to {max} of {total} partitions"),
    }
}

fn loss_rule(keyword: &str) -> String {
    if keyword == NO_COPY_LEFT {
        return "of which no replica has a copy".to_owned();
    }
    if keyword == NEVER_ARRIVED {
        return "which never arrived (acks=0)".into();
    }
    let cause = LossCause::ALL.into_iter().find(|(known, _)| *known == keyword);
    cause.map_or_else(
        || "which no rule of Kafka allows".to_owned(),
        |(_, cause)| format!("allowed by {keyword}: {}", cause.phrase()),
    )
}

fn seconds(shortest: u64, longest: u64) -> String {
    let tenths = |ms: u64| format!("{}.{}", ms / 1_000, ms % 1_000 / 100);
    match (tenths(shortest), tenths(longest)) {
        (shortest, longest) if shortest == longest => format!("{longest} s"),
        (shortest, longest) => format!("{shortest} to {longest} s"),
    }
}
