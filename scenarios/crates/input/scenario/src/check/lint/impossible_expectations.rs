//! Finds expectations that no run can meet for reasons other than their condition: their window
//! ends before their topic exists (W0606), they name an unknown coverage point (W0607), or
//! `min.insync.replicas` exceeds the replication factor (W0608).

use broker::mechanism::HighWatermarkUnderMinIsr;
use report::diagnostic_code::ScenarioCode::{
    MinIsrAboveReplicas, TopicCreatedTooLate, UnknownCoveragePoint,
};

use super::LintContext;
use crate::check::references::{Owner, ReferenceKind};
use crate::cluster::topic::MIN_INSYNC;
use crate::expect::COVERAGE_POINTS;
use crate::timeline::admin::AdminToolCommand;
use crate::timeline::step::StepEntry;

pub(super) fn check(lint: &LintContext<'_>) {
    check_topics_not_yet_created(lint);
    for reference in lint.references {
        // Guests have coverage points of their own.
        if reference.kind == ReferenceKind::CoveragePoint
            && lint.scenario.guests.is_empty()
            && !COVERAGE_POINTS.contains(&reference.name.as_str())
        {
            let report = lint.cx.warn(
                UnknownCoveragePoint,
                &reference.span,
                format!("unknown coverage point `{}`", reference.name),
            );
            report.label("no run can reach this").suggest(&reference.name, COVERAGE_POINTS);
        }
    }
    check_min_insync(lint);
}

fn check_topics_not_yet_created(lint: &LintContext<'_>) {
    let expect = &lint.scenario.expect;
    for (index, (_, window)) in expect.eventually.iter().chain(&expect.always).enumerate() {
        let Some(end) = lint.step_times.range(&window.to) else { continue };
        for mention in
            lint.references.iter().filter(|reference| reference.owner == Owner::Expected(index))
        {
            let topic = match mention.kind {
                ReferenceKind::Topic => mention.name.as_str(),
                ReferenceKind::Partition => {
                    mention.name.rsplit_once('-').map_or("", |(topic, _)| topic)
                }
                _ => continue,
            };
            if let Some(first) = creation_after(topic, end.latest, lint) {
                let message = format!("this window ends before topic `{topic}` is created");
                let report =
                    lint.cx.warn(TopicCreatedTooLate, &window.span, message).label("too early");
                report
                    .also(&mention.span, "topic used here")
                    .also(&first.span, "created here")
                    .help("use a later window, or create the topic earlier");
            }
        }
    }
}

/// The first step that creates `topic`, if the topic cannot exist until after `deadline` (in µs).
fn creation_after<'s>(topic: &str, deadline: u64, lint: &LintContext<'s>) -> Option<&'s StepEntry> {
    if lint.cluster.topics.iter().any(|declared| declared.name == topic) {
        return None;
    }
    let mut first = None;
    for (step, admin) in lint.scenario.admin_steps() {
        if let AdminToolCommand::CreateTopic(new) = &admin.command
            && new.name == topic
        {
            if lint.step_times.first_firing(&step.id)?.earliest <= deadline {
                return None;
            }
            first.get_or_insert(step);
        }
    }
    first
}

/// Checks each topic's `min.insync.replicas`: the topic config, or else the broker default.
fn check_min_insync(lint: &LintContext<'_>) {
    let section = &lint.scenario.cluster_section;
    let declared = section.topics.iter().map(|topic| (&topic.value, &topic.span));
    let created = lint.scenario.admin_steps().filter_map(|(step, admin)| match &admin.command {
        AdminToolCommand::CreateTopic(topic) if topic.config.contains_key(MIN_INSYNC) => {
            Some((topic, &step.span))
        }
        _ => None,
    });

    let is_capped = lint.cluster.brokers.iter().any(|broker| {
        let mechanisms = section.kafka_mechanisms.apply_to(broker.mechanisms());
        mechanisms.high_watermark_under_min_isr == HighWatermarkUnderMinIsr::Stays
    });

    for (topic, span) in declared.chain(created) {
        let of_topic = topic.config.get(MIN_INSYNC);
        let default = section.kafka_config.get(MIN_INSYNC);
        let written = of_topic.or(default.map(|written| &written.value));
        let Some(needed) = written.and_then(|text| text.parse::<i16>().ok()) else { continue };
        let name = &topic.name;
        let factor = topic.replication_factor;
        if factor >= needed {
            continue;
        }

        let effect = if is_capped {
            let replicas = if factor == 1 { "replica" } else { "replicas" };
            format!(
                "since Kafka 3.7, writes to `{name}` with acks=all are acknowledged by only \
                 {factor} {replicas}"
            )
        } else {
            format!("all writes to `{name}` with acks=all will be rejected")
        };
        let message = format!(
            "min.insync.replicas ({needed}) exceeds the replication factor ({factor}): {effect}"
        );
        let report = lint
            .cx
            .warn(MinIsrAboveReplicas, span, message)
            .label(format!("replication factor {factor}"));
        let report = report.help("raise `replication-factor`, or lower min.insync.replicas");
        if of_topic.is_none()
            && let Some(default) = default
        {
            report.also(&default.span, "the default for all topics is set here");
        }
    }
}
