//! Says what a run has shown in plain sentences, for readers who know little about Kafka: what
//! broke, for whom, why it took so long, and what would have helped.

use crate::run::{Outage, Run};
use crate::story::{Broker, Partition, Step, StepKind, Story};
use crate::style::group_digits;

use super::lanes::length;

/// A step this long after the beginning of an interruption may still have caused it, in µs: the
/// client had requested something just before it.
const IN_FLIGHT_MICROS: u64 = 1_000_000;
/// How long after its repair a fault may still have an effect, in µs.
const RECENT_MICROS: u64 = 10_000_000;
/// Shorter elections are not worth a sentence, in µs.
const WITHOUT_QUORUM_MIN: u64 = 1_000_000;

pub struct Findings {
    pub headline: String,
    /// Questions with their answers.
    pub answers: Vec<(&'static str, String)>,
}

pub fn findings(run: &Run, story: &Story) -> Findings {
    let lost: u64 = run.clients.iter().map(|client| client.lost).sum();
    let longest = run.outages.iter().max_by_key(|one| one.to.unwrap_or(story.end) - one.from);
    let mut sentences = Vec::new();
    if lost > 0 {
        let records = if lost == 1 { "record was" } else { "records were" };
        sentences.push(format!("{} acknowledged {records} lost.", group_digits(lost)));
    }
    if let Some(outage) = longest {
        sentences.push(interruption(run, story, outage));
    } else if lost == 0 && run.violations.is_empty() {
        let noticed =
            if run.clients.is_empty() { "Nothing failed." } else { "Clients noticed nothing." };
        sentences.push(noticed.to_owned());
    }
    let has_producers = run.clients.iter().any(|client| client.operation.starts_with("produce"));
    let lost_some = lost > 0 || run.losses.iter().any(|loss| loss.records > 0);
    if has_producers && !lost_some && run.violations.is_empty() {
        sentences.push("No acknowledged record was lost.".to_owned());
    }
    let mut answers = Vec::new();
    if let Some(violation) = run.violations.first().filter(|_| lost == 0) {
        sentences.insert(
            0,
            match is_expectation(&violation.check) {
                true => "The run did not go as the scenario expects.".to_owned(),
                false => "A guarantee was broken.".to_owned(),
            },
        );
    }
    if !run.inconclusive_reasons.is_empty() {
        let reasons = run.inconclusive_reasons.join("; ");
        answers.push(("What could not be judged", format!("{reasons}.")));
    }

    for loss in run.losses.iter().filter(|loss| loss.records > 0) {
        let (topic, records) = (&loss.topic, group_digits(loss.records));
        let rule = &loss.allowed_by;
        answers.push(("What was lost", format!("{records} records of {topic}, as {rule} allows.")));
    }
    let failed_at = run.violations.first().map(|violation| violation.at);
    if let Some(at) = failed_at.or(longest.map(|outage| outage.from + IN_FLIGHT_MICROS)) {
        answers.extend(what_was_done(story, at));
    }
    if let Some(outage) = longest {
        answers.extend(explanation(story, outage));
    }
    if !run.differences.is_empty() {
        answers.push((crate::text::DIFFERENCES, format!("{}.", run.differences.join("; "))));
    }
    Findings { headline: sentences.join(" "), answers }
}

/// Whether a violation is about the scenario and not about a guarantee of Kafka or ZooKeeper.
pub fn is_expectation(check: &str) -> bool {
    ["expect", "outage", "recovery", "guest"].contains(&check)
}

/// `For 66 s, clients could not write to or read from orders.`
fn interruption(run: &Run, story: &Story, longest: &Outage) -> String {
    let (mut verbs, mut topics) = (Vec::new(), Vec::new());
    for outage in &run.outages {
        let client = story.clients.iter().find(|one| one.operation == outage.operation);
        let (verb, topic) = match client.and_then(|client| client.topic.as_deref()) {
            Some(topic) if outage.operation.starts_with("produce") => ("write to", topic),
            Some(topic) => ("read from", topic),
            None => ("use", "ZooKeeper"),
        };
        if !verbs.contains(&verb) {
            verbs.push(verb);
        }
        if !topics.contains(&topic) {
            topics.push(topic);
        }
    }
    verbs.sort_by_key(|verb| *verb != "write to");
    let (verbs, topics) = (verbs.join(" or "), topics.join(" or "));
    match longest.to {
        Some(to) => {
            let (lasted, from) = (length(to - longest.from), length(longest.from));
            format!("For {lasted}, from {from} on, clients could not {verbs} {topics}.")
        }
        None => {
            let from = length(longest.from);
            format!("From {from} to the end, clients could not {verbs} {topics}.")
        }
    }
}

/// The faults that had an effect at some time, or shortly before it.
fn causes(story: &Story, at: u64) -> Vec<&Step> {
    let is_fault = |step: &&Step| !matches!(step.kind, StepKind::Repair | StepKind::Command);
    let faults = story.steps.iter().filter(is_fault).filter(|step| step.at <= at);
    faults.filter(|step| step.until + RECENT_MICROS > at).collect()
}

fn what_was_done(story: &Story, at: u64) -> Option<(&'static str, String)> {
    let causes = causes(story, at);
    let last = causes.last()?;
    let role = match (&brokers_of(story, last)[..], &led_by(story, last)[..]) {
        ([broker], [one]) => format!(" {} was the leader of the partition {one}.", broker.name),
        ([broker], [_, _, ..]) => format!(" {} was the leader of several partitions.", broker.name),
        _ => String::new(),
    };
    let steps = causes.iter().map(|step| format!("{} at {}", in_words(step), length(step.at)));
    let steps = steps.collect::<Vec<_>>().join(", then ");
    Some(("What was done", format!("{steps}.{role}")))
}

fn brokers_of<'s>(story: &'s Story, step: &Step) -> Vec<&'s Broker> {
    story.brokers.iter().filter(|broker| step.nodes.contains(&broker.name)).collect()
}

/// The partitions that were led by the brokers to which a step was applied.
fn led_by<'s>(story: &'s Story, step: &Step) -> Vec<&'s str> {
    let brokers = brokers_of(story, step);
    let led = story.partitions.iter().filter(|partition| {
        let state = partition.state.at(step.at.saturating_sub(1)).and_then(Option::as_ref);
        state.is_some_and(|state| brokers.iter().any(|broker| broker.id == state.leader))
    });
    led.map(|partition| partition.name.as_str()).collect()
}

/// Why an interruption lasted, as far as the elections of ZooKeeper and Kafka explain it.
fn explanation(story: &Story, outage: &Outage) -> Vec<(&'static str, String)> {
    let (to, mut answers) = (outage.to.unwrap_or(story.end), Vec::new());
    let uses_kafka =
        story.clients.iter().any(|one| one.operation == outage.operation && one.topic.is_some());
    let causes = causes(story, outage.from + IN_FLIGHT_MICROS);
    let mut broken = causes.iter().rev().filter(|step| step.kind == StepKind::Process);
    let last = broken.find(|step| uses_kafka && !brokers_of(story, step).is_empty());
    let brokers = last.map(|step| brokers_of(story, step)).unwrap_or_default();
    let names = list(brokers.iter().map(|broker| broker.name.as_str()));
    if !brokers.is_empty() && brokers.len() == story.brokers.len() {
        // Nobody is left who could take over.
        return answers;
    }
    let timeout = length(brokers.first().map_or(0, |broker| broker.session_timeout_ms * 1_000));
    let (quorum, members, timeout_key) = match story.is_kraft {
        true => ("The cluster", "controllers", "broker.session.timeout.ms"),
        false => ("ZooKeeper", "servers", "zookeeper.session.timeout.ms"),
    };
    let has_led = last.is_some_and(|step| !led_by(story, step).is_empty());
    let session_end = last.zip(brokers.first()).and_then(|(step, broker)| {
        let registered = broker.registered.intervals(story.end);
        let mut ended = registered.filter(|(from, _, is_there)| *from > step.at && !**is_there);
        ended.next().map(|(from, ..)| from)
    });
    // Whether the others went on without these brokers before the interruption was over.
    let session_end = session_end.filter(|end| {
        let is_new = |partition: &&Partition| {
            let state = |at: u64| partition.state.at(at).and_then(Option::as_ref);
            // KRaft fences a broker and replaces it as a leader in one step.
            state(to).zip(state(*end - 1)).is_some_and(|(now, before)| now.epoch > before.epoch)
        };
        *end <= to && story.partitions.iter().any(|partition| is_new(&partition))
    });
    if let Some((from, until, up, all)) = without_quorum(story, outage.from, to) {
        if uses_kafka && brokers.is_empty() {
            return answers;
        }
        let consequence = match (uses_kafka, has_led) {
            (false, _) => "Without one it answers nobody.".to_owned(),
            (true, true) => format!(
                "Without one it cannot declare {names} dead, and no other broker may become the \
                 leader."
            ),
            (true, false) => format!(
                "Without one the leader cannot take {names} out of the in-sync replicas, and waits \
                 for what {names} will never confirm."
            ),
        };
        let is_repair = |step: &&Step| {
            step.kind == StepKind::Repair
                && (from..=until).contains(&step.at)
                && story.servers.iter().any(|server| step.nodes.contains(&server.name))
        };
        let repair = story.steps.iter().rfind(is_repair).filter(|_| until < story.end);
        let repair = repair.map(|step| {
            format!(" The quorum returned after {} at {}.", in_words(step), length(step.at))
        });
        let repair = repair.unwrap_or_default();
        let (from, back) = (length(from), length(until));
        answers.push((
            "Why it lasted",
            format!(
                "{quorum} had no quorum from {from} to {back}, with {up} of {all} {members} \
                 running. {consequence}{repair}"
            ),
        ));
        if let Some(end) = session_end.filter(|end| has_led && *end > until) {
            let waited = length(end - until);
            answers.push((
                "Why it lasted longer still",
                format!(
                    "{quorum} then began to wait for {names} all over again. It gave up \
                     {waited} later, and only then did another broker take over."
                ),
            ));
        }
        let more = match all - up {
            lost if up > 0 && lost >= up => {
                format!(" It takes {} {members} to survive the loss of {lost}.", 2 * lost + 1)
            }
            _ => String::new(),
        };
        let then = match (uses_kafka, has_led) {
            (false, _) => String::new(),
            (true, true) => format!(
                " A crash of {names} would still stop clients for about {timeout} \
                 ({timeout_key}); only an orderly shutdown avoids that wait."
            ),
            (true, false) => format!(" Then the leader soon goes on without {names}."),
        };
        let members = if story.is_kraft { members } else { "ZooKeeper servers" };
        answers.push((
            "What would have helped",
            format!("Keeping more than half of the {all} {members} running.{more}{then}"),
        ));
        return answers;
    }
    let killed = last.filter(|step| has_led && step.participle == Some("killed"));
    if let (Some(step), Some(end), [broker]) = (killed, session_end, &brokers[..]) {
        let (name, after) = (&broker.name, length(end - step.at));
        let noticed = match story.is_kraft {
            true => format!("the controllers have fenced {name}"),
            false => format!("the ZooKeeper session of {name} has ended"),
        };
        answers.push((
            "Why it lasted",
            format!(
                "Another broker may take over only when {noticed}. That was {after} after it had \
                 died."
            ),
        ));
        let gaps = story.controller.intervals(story.end).filter(|(.., id)| id.is_none());
        let gap = gaps.filter(|(_, until, _)| (step.at..end).contains(until)).last();
        if let Some((from, until, _)) = gap.filter(|_| story.is_kraft) {
            let gap = length(until - from);
            answers.push((
                "Why it lasted longer still",
                format!(
                    "There was no active controller for {gap}. The next one began to wait for \
                     {name} all over again."
                ),
            ));
        }
        answers.push((
            "What would have helped",
            format!(
                "Stopping {name} in an orderly way: it hands over its partitions first. After a \
                 crash, a shorter {timeout_key} (now {timeout}) shortens the wait."
            ),
        ));
    }
    answers
}

/// `zk-3 and zk-2 were killed`
fn in_words(step: &Step) -> String {
    let Some(verb) = step.participle else { return step.action.clone() };
    match step.nodes.len() {
        0 => step.action.clone(),
        1 => format!("{} was {verb}", step.nodes[0]),
        _ => format!("{} were {verb}", list(step.nodes.iter().map(String::as_str))),
    }
}

/// `kafka-1, kafka-2 and kafka-3`
fn list<'s>(names: impl Iterator<Item = &'s str>) -> String {
    let names: Vec<_> = names.collect();
    match &names[..] {
        [others @ .., last] if !others.is_empty() => format!("{} and {last}", others.join(", ")),
        _ => names.concat(),
    }
}

/// The first time without a quorum of ZooKeeper servers during an interruption, with the numbers of
/// voting servers that were up and that there are.
fn without_quorum(story: &Story, from: u64, to: u64) -> Option<(u64, u64, usize, usize)> {
    let ensemble = story.ensembles.iter().max_by_key(|ensemble| ensemble.voters)?;
    let mut found: Option<(u64, u64, usize)> = None;
    for (since, until, state) in ensemble.state.intervals(story.end) {
        // The last one is over when the next leader serves.
        let is_without = !state.is_quorum || (found.is_some() && state.leader.is_none());
        match &mut found {
            _ if since >= to || until <= from => {}
            Some((_, end, _)) if is_without && *end == since => *end = until,
            None if is_without => found = Some((since, until, state.up)),
            _ => {}
        }
    }
    let (since, until, up) = found?;
    (until - since >= WITHOUT_QUORUM_MIN).then_some((
        since,
        until,
        up,
        ensemble.state.at(since)?.voters,
    ))
}
