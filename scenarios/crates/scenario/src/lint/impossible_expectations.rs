//! Expectations that no run can meet for reasons other than their condition: they end before their
//! subject exists (W0606), name unknown coverage marks (W0607), or need more replicas than the
//! topic has (W0608).

use broker::mechanism::HighWatermarkUnderMinIsr;

use super::LintContext;
use crate::admin::AdminToolCommand;
use crate::expect::COVERAGE_MARKS;
use crate::references::{Owner, ReferenceKind};
use crate::step::StepEntry;
use crate::topic::MIN_INSYNC;

pub(super) fn check(lint: &LintContext<'_>) {
    check_topics_not_yet_created(lint);
    for one in lint.references {
        if one.kind == ReferenceKind::Mark && !COVERAGE_MARKS.contains(&one.name.as_str()) {
            let report =
                lint.cx.warn("W0607", &one.span, format!("there is no mark `{}`", one.name));
            report.label("unknown mark").suggest(&one.name, COVERAGE_MARKS);
        }
    }
    check_min_insync(lint);
}

fn check_topics_not_yet_created(lint: &LintContext<'_>) {
    let expect = &lint.script.expect;
    for (index, (_, window)) in expect.eventually.iter().chain(&expect.always).enumerate() {
        let Some((_, ends)) = lint.step_times.range(&window.to) else { continue };
        for mention in lint.references.iter().filter(|one| one.owner == Owner::Expected(index)) {
            let topic = match mention.kind {
                ReferenceKind::Topic => mention.name.as_str(),
                ReferenceKind::Partition => {
                    mention.name.rsplit_once('-').map_or("", |(topic, _)| topic)
                }
                _ => continue,
            };
            let mut creating = lint.script.admin_steps().filter_map(|(step, admin)| {
                let AdminToolCommand::CreateTopic(new) = &admin.command else { return None };
                (new.name == topic).then_some(step)
            });
            let is_late = |step: &StepEntry| {
                lint.step_times.first_firing(&step.id).is_some_and(|(from, _)| from > ends)
            };
            if !lint.cluster.topics.iter().any(|there| there.name == topic)
                && let Some(first) = creating.next()
                && is_late(first)
                && creating.all(is_late)
            {
                let message = format!("this ends before topic `{topic}` exists");
                let report = lint.cx.warn("W0606", &window.span, message).label("too early");
                report.also(&mention.span, "about this topic").also(&first.span, "created here");
            }
        }
    }
}

/// Checks the `min.insync.replicas` of each topic: its own, or else that of the brokers.
fn check_min_insync(lint: &LintContext<'_>) {
    let section = &lint.script.cluster_section;
    let declared = section.topics.iter().map(|topic| (&topic.value, &topic.span));
    let created = lint.script.admin_steps().filter_map(|(step, admin)| match &admin.command {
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
        let own = topic.config.get(MIN_INSYNC);
        let default = section.kafka_config.get(MIN_INSYNC);
        let written = own.or(default.map(|written| &written.value));
        let Some(needed) = written.and_then(|text| text.parse::<i16>().ok()) else { continue };
        let name = &topic.name;
        let factor = topic.replication_factor;
        if factor >= needed {
            continue;
        }
        let effect = if is_capped {
            let copies = if factor == 1 { "copy" } else { "copies" };
            format!(
                "since Kafka 3.7, writes to `{name}` with acks=all are acknowledged with only \
                 {factor} {copies}"
            )
        } else {
            format!("nobody could write to `{name}` with acks=all")
        };
        let message = format!("{needed} in-sync replicas of {factor}: {effect}");
        let report = lint.cx.warn("W0608", span, message).label(format!("replicas: {factor}"));
        let report = report.help("raise `replication-factor`");
        if let (None, Some(default)) = (own, default) {
            report.also(&default.span, "for every topic");
        }
    }
}
