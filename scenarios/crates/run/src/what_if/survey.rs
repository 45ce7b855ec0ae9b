//! "What can I lose?": tries every single node, machine and zone, and every pair of these, or each
//! choice of `any 2 of brokers`.

use std::path::Path;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use cluster::Cluster;
use machine::{SortedMap, SortedSet};
use reports::style::{Paint, Style};
use scenario::selector::Selector;
use serde::Serialize;

use super::answer::{Answer, describe_topics, file_errors, group_warning, migration_warning};
use super::experiment::TestTopic;
use super::interruptions::{ClientWork, Interruption};
use super::question::{FailureMode, Question};
use super::source::SourceCluster;
use super::text::loss_rule;
use super::{QuestionRunner, scenario_name};
use crate::ScenarioError;

/// Pairs and choices are only tried if there are at most this many of them.
const LOSSES_MAX: usize = 150;
/// More losses in one row are counted.
const LISTED_LOSSES_MAX: usize = 6;
/// Losses with interruptions up to this length are reported like those without any.
const SHORT_PAUSE_SECONDS: u64 = 2;
/// Larger sets are not enumerated.
const CHOICES_MAX: usize = 10_000;

/// What happens to a cluster when any part of it is lost.
#[derive(Clone, Debug, Serialize)]
pub struct Survey {
    /// A short description of the cluster.
    pub cluster: String,
    /// How the nodes fail.
    pub how: FailureMode,
    /// Topics that behave alike are one.
    pub topics: Vec<TopicSurvey>,
    /// Whether all losses were tried. Large clusters have too many pairs.
    pub is_complete: bool,
    /// The number of runs for each loss.
    pub runs: u64,
    /// What the tables do not show.
    pub warnings: Vec<String>,
}

/// The effects on topics that behave alike.
#[derive(Clone, Debug, Serialize)]
pub struct TopicSurvey {
    /// Short descriptions of the topics; empty without brokers.
    pub topics: Vec<String>,
    /// Single nodes, machines and zones first, then pairs.
    pub losses: Vec<LossEffects>,
    /// The numbers of ZooKeepers or controllers, and of brokers of the cluster.
    #[serde(skip)]
    servers: usize,
    #[serde(skip)]
    brokers: usize,
}

/// What happens when certain nodes are lost at once.
#[derive(Clone, Debug, Serialize)]
pub struct LossEffects {
    /// The lost nodes, or machines or zones with their nodes.
    pub lost: Vec<String>,
    /// Producers.
    pub write: Effect,
    /// Consumers.
    pub read: Effect,
    /// Admin commands, such as the creation of a topic.
    pub admin: Effect,
    /// The maximum number of acknowledged records that are lost.
    pub lost_records: u64,
    /// The rules of Kafka that allow the loss of records.
    pub lost_by: Vec<String>,
    /// The settings that decide, by operation (`zookeeper.session.timeout.ms=18000`).
    pub decided_by: SortedMap<ClientWork, Vec<String>>,
    /// The kind of each lost unit.
    #[serde(skip)]
    units: Vec<UnitKind>,
}

/// How an operation is affected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Effect {
    /// It is never interrupted for more than a second.
    KeepsWorking,
    /// It is interrupted, and works again without any help. The shortest and the longest
    /// interruption in seconds, rounded up; 0 if some runs had none.
    InterruptedSeconds(u64, u64),
    /// It does not work until somebody repairs the cluster.
    Stops,
    /// It does not work even if nothing is lost.
    NeverWorks,
}

impl Effect {
    /// The effect on an operation. `topic` is `None` if it does not concern topics.
    fn of(answer: &Answer, work: ClientWork, topic: Option<&String>) -> Self {
        // Without brokers, everything is a request to ZooKeeper.
        let work = if answer.topics.is_empty() { ClientWork::Session } else { work };
        if answer.not_working.iter().any(|(one, of)| *one == work && of.as_ref() == topic) {
            return Self::NeverWorks;
        }
        let is_it = |one: &&Interruption| {
            one.work == work && topic.is_none_or(|topic| one.topics.contains(topic))
        };
        let effect = |one: &Interruption| match one.duration_ms {
            Some((shortest, longest)) => {
                let shortest = if one.runs == one.total_runs { shortest } else { 0 };
                Self::InterruptedSeconds(shortest.div_ceil(1_000), longest.div_ceil(1_000))
            }
            None if one.would_recover => {
                Self::InterruptedSeconds(answer.observed_seconds, answer.observed_seconds)
            }
            None => Self::Stops,
        };
        let effects = answer.interruptions.iter().filter(is_it).map(effect);
        effects.reduce(Self::worse).unwrap_or(Self::KeepsWorking)
    }

    /// The effect of two interruptions of the same operation.
    fn worse(self, other: Self) -> Self {
        match (self, other) {
            (Self::InterruptedSeconds(a, b), Self::InterruptedSeconds(c, d)) => {
                Self::InterruptedSeconds(a.max(c), b.max(d))
            }
            (one, other) => one.max(other),
        }
    }

    /// The effect of one of two losses.
    fn either(self, other: Self) -> Self {
        match (self, other) {
            (Self::InterruptedSeconds(a, b), Self::InterruptedSeconds(c, d)) => {
                Self::InterruptedSeconds(a.min(c), b.max(d))
            }
            (Self::InterruptedSeconds(_, most), Self::KeepsWorking)
            | (Self::KeepsWorking, Self::InterruptedSeconds(_, most)) => {
                Self::InterruptedSeconds(0, most)
            }
            (one, other) => one.max(other),
        }
    }

    fn text(self) -> String {
        match self {
            Self::KeepsWorking => "keeps working".to_owned(),
            Self::InterruptedSeconds(0, most) => format!("up to {most} s"),
            Self::InterruptedSeconds(least, most) if least == most => format!("{most} s"),
            Self::InterruptedSeconds(least, most) => format!("{least} to {most} s"),
            Self::Stops => "STOPS".to_owned(),
            Self::NeverWorks => "never works".to_owned(),
        }
    }
}

/// A part of the cluster that can fail: its name and its nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
struct FailureUnit {
    kind: UnitKind,
    name: String,
    nodes: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum UnitKind {
    ZooKeeper,
    Controller,
    /// A broker that is a controller too.
    Combined,
    Broker,
    /// A machine or a zone.
    Group,
}

impl FailureUnit {
    fn new(name: &str, nodes: Vec<String>, cluster: &Cluster) -> Self {
        let kind = match &nodes[..] {
            [node] => match cluster.kafka_nodes().find(|one| one.name == *node) {
                Some(one) if !one.is_broker() => UnitKind::Controller,
                Some(one) if one.is_controller() => UnitKind::Combined,
                Some(_) => UnitKind::Broker,
                None => UnitKind::ZooKeeper,
            },
            _ => UnitKind::Group,
        };
        Self { kind, name: name.to_owned(), nodes }
    }
}

/// All nodes, then machines with several nodes (of `hosts` and of the files), then zones
/// (`broker.rack`).
fn failure_units(cluster: &Cluster, hosts: &[(String, String)]) -> Vec<FailureUnit> {
    let nodes = cluster.zookeepers.iter().map(|one| (&one.name, &one.host));
    let nodes: Vec<_> =
        nodes.chain(cluster.kafka_nodes().map(|one| (&one.name, &one.host))).collect();
    let mut units: Vec<_> = nodes
        .iter()
        .map(|(name, _)| FailureUnit::new(name, vec![(*name).clone()], cluster))
        .collect();
    units.sort_by_key(|unit| unit.kind);
    let mut groups: SortedMap<String, Vec<String>> = SortedMap::new();
    for (name, nodes) in hosts {
        let nodes = nodes.split(',').map(|node| node.trim().to_owned());
        groups.insert(format!("machine {name}"), nodes.collect());
    }
    for (name, host) in &nodes {
        let host = cluster.machine_of(host);
        groups.entry(format!("machine {host}")).or_default().push((*name).clone());
    }
    for broker in cluster.kafka_nodes() {
        if let Some(rack) = broker.rack() {
            groups.entry(format!("zone {rack}")).or_default().push(broker.name.clone());
        }
    }
    let groups = groups.into_iter().filter(|(_, nodes)| nodes.len() > 1);
    units.extend(groups.map(|(name, nodes)| FailureUnit::new(&name, nodes, cluster)));
    units
}

/// All single units, and the pairs unless there are too many. The flag tells whether it is all.
fn all_losses(units: &[FailureUnit]) -> (Vec<Vec<FailureUnit>>, bool) {
    let mut losses: Vec<_> = units.iter().map(|unit| vec![unit.clone()]).collect();
    let pairs = units.iter().enumerate().flat_map(|(index, one)| {
        let others = units[index + 1..].iter().filter(|other| {
            let overlaps = one.nodes.iter().any(|node| other.nodes.contains(node));
            // Pairs of a node and a machine add nothing to pairs of nodes and pairs of machines.
            !overlaps && (one.nodes.len() == 1) == (other.nodes.len() == 1)
        });
        others.map(|other| vec![one.clone(), other.clone()])
    });
    let pairs: Vec<_> = pairs.collect();
    let is_complete = pairs.len() <= LOSSES_MAX;
    if is_complete {
        losses.extend(pairs);
    }
    (losses, is_complete)
}

/// All choices of `any N of` nodes, machines or zones; `None` if the question is another one.
fn choices(
    question: &Question,
    runner: &QuestionRunner<'_>,
) -> Result<Option<Vec<Vec<FailureUnit>>>, ScenarioError> {
    let [text] = &question.lose[..] else { return Ok(None) };
    if !text.trim_start().starts_with("any") || question.how == FailureMode::Restart {
        return Ok(None);
    }
    let (names, selectors) = runner.selectors(question)?;
    let cluster = &runner.source.cluster;
    let node = |name: &String| FailureUnit::new(name, vec![name.clone()], cluster);
    let (count, units): (_, Vec<_>) = match &selectors[0] {
        Selector::Any { count, selector, .. } => match names.static_nodes(selector) {
            Some(nodes) => (*count, nodes.iter().map(node).collect()),
            None => return Ok(None),
        },
        Selector::AnyHosts { count, pattern } => {
            let unit = |host: &String| {
                FailureUnit::new(host, names.on_hosts(std::slice::from_ref(host)), cluster)
            };
            (*count, names.hosts(pattern).iter().map(unit).collect())
        }
        _ => return Ok(None),
    };
    let mut all: Vec<Vec<FailureUnit>> = vec![Vec::new()];
    for unit in &units {
        let with = all.iter().filter(|chosen| (chosen.len() as u64) < count);
        let with: Vec<_> =
            with.map(|chosen| [&chosen[..], std::slice::from_ref(unit)].concat()).collect();
        all.extend(with);
        if all.len() > CHOICES_MAX {
            return Ok(None);
        }
    }
    all.retain(|chosen| chosen.len() as u64 == count);
    Ok(Some(all).filter(|all| all.len() <= LOSSES_MAX))
}

/// Whether the question is answered by [`survey`]: nothing particular is lost, or any of several.
///
/// # Errors
/// The question is invalid for this cluster.
pub fn is_choice(question: &Question, source: &SourceCluster) -> Result<bool, ScenarioError> {
    let runner = QuestionRunner { source, folder: Path::new(""), name: "choice" };
    Ok(question.lose.is_empty() || choices(question, &runner)?.is_some())
}

/// Tries all losses that `question` leaves open, with its other options. Calls `on_progress` with
/// the number of finished and of all experiments.
///
/// # Errors
/// The question is invalid for this cluster.
pub fn survey(
    question: &Question,
    source: &SourceCluster,
    on_progress: &(dyn Fn(usize, usize) + Sync),
) -> Result<Survey, ScenarioError> {
    let runner = QuestionRunner { source, folder: Path::new(""), name: "choice" };
    let (losses, is_complete) = match choices(question, &runner)? {
        Some(losses) => (losses, true),
        None => {
            let hosts = [source.declared_hosts(), question.hosts.clone()].concat();
            all_losses(&failure_units(&source.cluster, &hosts))
        }
    };
    let (topics, answers) = run_all(&losses, question, source, on_progress)?;
    let effects = |topic: Option<&String>| {
        let effects = losses.iter().zip(&answers).map(|(loss, answer)| LossEffects {
            lost: loss.iter().map(|unit| unit.name.clone()).collect(),
            write: Effect::of(answer, ClientWork::Produce, topic),
            read: Effect::of(answer, ClientWork::Consume, topic),
            admin: Effect::of(answer, ClientWork::Admin, None),
            lost_records: topic
                .and_then(|topic| answer.records.lost_by_topic.get(topic).copied())
                .unwrap_or_default(),
            lost_by: answer.records.lost.keys().map(|rule| loss_rule(rule)).collect(),
            decided_by: deciding_settings(answer, topic),
            units: loss.iter().map(|unit| unit.kind).collect(),
        });
        effects.collect::<Vec<_>>()
    };
    // Topics with the same settings that behave alike are told together.
    let mut groups: Vec<(Vec<TestTopic>, Vec<LossEffects>)> = Vec::new();
    for tested in topics {
        let of_topic = effects(Some(&tested.topic.name));
        let kinds = |all: &[LossEffects]| all.iter().map(LossEffects::kind).collect::<Vec<_>>();
        let is_alike = |(topics, known): &&mut (Vec<TestTopic>, Vec<LossEffects>)| {
            topics[0].replication() == tested.replication() && kinds(known) == kinds(&of_topic)
        };
        match groups.iter_mut().find(is_alike) {
            Some((topics, known)) => {
                topics.push(tested);
                known.iter_mut().zip(&of_topic).for_each(|(known, other)| known.add(other));
            }
            None => groups.push((vec![tested], of_topic)),
        }
    }
    if groups.is_empty() {
        groups.push((Vec::new(), effects(None)));
    }
    // Chance decides which brokers get the replicas of a new topic.
    for (topics, losses) in &mut groups {
        if topics.iter().all(|tested| tested.is_added) {
            make_brokers_equal(losses);
        }
    }
    let of_group = |(topics, losses): (Vec<TestTopic>, _)| {
        let topics = describe_topics(&topics);
        let servers = source.cluster.zookeepers.len() + source.cluster.all_controllers().count();
        let brokers = source.cluster.brokers.len();
        TopicSurvey { topics, losses, servers, brokers }
    };
    let warnings = [
        file_errors(&source.cluster),
        migration_warning(&source.cluster),
        group_warning(&source.cluster, 1),
    ];
    let missing = answers.first().into_iter().flat_map(|answer| &answer.not_simulated);
    let missing = missing.map(|one| format!("not simulated: {one}"));
    Ok(Survey {
        cluster: answers.first().map(|answer| answer.cluster.clone()).unwrap_or_default(),
        how: question.how,
        topics: groups.into_iter().map(of_group).collect(),
        is_complete,
        runs: question.seeds.clone().count() as u64,
        warnings: warnings.into_iter().flatten().chain(missing).collect(),
    })
}

/// Gives losses of the same kinds of nodes the same effects.
fn make_brokers_equal(losses: &mut [LossEffects]) {
    let mut known: SortedMap<Vec<UnitKind>, LossEffects> = SortedMap::new();
    let is_of_nodes = |one: &LossEffects| !one.units.contains(&UnitKind::Group);
    for one in losses.iter().filter(|one| is_of_nodes(one)) {
        match known.get_mut(&one.units) {
            Some(known) => known.add(one),
            None => drop(known.insert(one.units.clone(), one.clone())),
        }
    }
    for one in losses.iter_mut().filter(|one| is_of_nodes(one)) {
        let lost = std::mem::take(&mut one.lost);
        *one = LossEffects { lost, ..known[&one.units].clone() };
    }
}

/// Answers all questions in parallel, in this order. Also returns the tested topics.
fn run_all(
    losses: &[Vec<FailureUnit>],
    question: &Question,
    source: &SourceCluster,
    on_progress: &(dyn Fn(usize, usize) + Sync),
) -> Result<(Vec<TestTopic>, Vec<Answer>), ScenarioError> {
    let next = AtomicUsize::new(0);
    let done = AtomicUsize::new(0);
    let answers = Mutex::new(SortedMap::new());
    let work = || {
        loop {
            let index = next.fetch_add(1, Ordering::Relaxed);
            let Some(loss) = losses.get(index) else { return };
            let nodes = loss.iter().flat_map(|unit| unit.nodes.iter().cloned());
            let lose = vec![nodes.collect::<Vec<_>>().join(", ")];
            let answer = measure(&Question { lose, ..question.clone() }, source);
            answers.lock().expect("no thread panics while it holds the lock").insert(index, answer);
            on_progress(done.fetch_add(1, Ordering::Relaxed) + 1, losses.len());
        }
    };
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(work);
        }
    });
    let answers = answers.into_inner().expect("all threads have finished").into_values();
    let answers = answers.collect::<Result<Vec<_>, _>>()?;
    let topics = answers.first().map(|(topics, _)| topics.clone()).unwrap_or_default();
    Ok((topics, answers.into_iter().map(|(_, answer)| answer).collect()))
}

/// The settings behind the interruptions of this topic, and of admin commands.
fn deciding_settings(
    answer: &Answer,
    topic: Option<&String>,
) -> SortedMap<ClientWork, Vec<String>> {
    let mut settings: SortedMap<ClientWork, Vec<String>> = SortedMap::new();
    for one in &answer.interruptions {
        // What only delays an operation is not the reason why it stops.
        let stops = |other: &Interruption| {
            (other.work, &other.topics, other.duration_ms) == (one.work, &one.topics, None)
        };
        if one.duration_ms.is_some() && answer.interruptions.iter().any(stops) {
            continue;
        }
        if one.topics.is_empty() || topic.is_some_and(|topic| one.topics.contains(topic)) {
            settings.entry(one.work).or_default().extend(one.decided_by.iter().cloned());
        }
    }
    settings
}

/// `n` over `k`
fn combinations(n: usize, k: usize) -> usize {
    (0..k).fold(1, |product, index| product * n.saturating_sub(index) / (index + 1))
}

/// Answers one question without generating a scenario to keep.
fn measure(
    question: &Question,
    source: &SourceCluster,
) -> Result<(Vec<TestTopic>, Answer), ScenarioError> {
    let name = scenario_name(question);
    let runner = QuestionRunner { source, folder: Path::new(""), name: &name };
    let (experiment, runs) = runner.run_all(question)?;
    let answer = Answer::new(question, &source.cluster, &experiment, &runs);
    Ok((experiment.topics, answer))
}

/// What is the same for losses with similar effects.
type EffectKind = (Vec<UnitKind>, [u8; 3], bool);

impl LossEffects {
    /// Adds the effects on another topic, or of a similar loss.
    fn add(&mut self, other: &Self) {
        self.write = self.write.either(other.write);
        self.read = self.read.either(other.read);
        self.admin = self.admin.either(other.admin);
        self.lost_records = self.lost_records.max(other.lost_records);
        self.lost_by.extend(other.lost_by.iter().cloned());
        for (work, settings) in &other.decided_by {
            let known = self.decided_by.entry(*work).or_default();
            known.extend(settings.iter().cloned());
            known.sort();
            known.dedup();
        }
        self.lost_by.sort();
        self.lost_by.dedup();
    }

    fn kind(&self) -> EffectKind {
        let kind = |effect: Effect| match effect {
            Effect::KeepsWorking => 0,
            Effect::InterruptedSeconds(_, most) if most <= SHORT_PAUSE_SECONDS => 0,
            Effect::InterruptedSeconds(..) => 1,
            Effect::Stops => 2,
            Effect::NeverWorks => 3,
        };
        // Which broker is the controller is left to chance.
        let admin = if self.admin < Effect::Stops { Effect::KeepsWorking } else { self.admin };
        let kinds = [self.write, self.read, admin].map(kind);
        (self.units.clone(), kinds, self.lost_records > 0)
    }
}

impl TopicSurvey {
    fn title(&self) -> String {
        if self.topics.is_empty() {
            "ZooKeeper's own clients".to_owned()
        } else {
            self.topics.join("; ")
        }
    }

    /// The smallest losses with this effect.
    fn smallest(&self, has_effect: impl Fn(&LossEffects) -> bool) -> Vec<&LossEffects> {
        let found: Vec<_> = self.losses.iter().filter(|one| has_effect(one)).collect();
        let size = found.iter().map(|one| one.lost.len()).min();
        found.into_iter().filter(|one| Some(one.lost.len()) == size).collect()
    }

    /// Losses with the same effects are one row. Durations are combined.
    fn rows(&self) -> Vec<[String; 4]> {
        let mut rows: Vec<(EffectKind, Vec<&LossEffects>)> = Vec::new();
        for one in &self.losses {
            match rows.iter_mut().find(|(known, _)| *known == one.kind()) {
                Some((_, same)) => same.push(one),
                None => rows.push((one.kind(), vec![one])),
            }
        }
        let row = |(_, same): (EffectKind, Vec<&LossEffects>)| {
            let worst = |of: fn(&LossEffects) -> Effect| {
                let effects = same.iter().map(|one| of(one));
                effects.reduce(Effect::either).unwrap_or(Effect::KeepsWorking).text()
            };
            let lost = same.iter().map(|one| one.lost_records).max().unwrap_or_default();
            let lost = if lost > 0 { format!("; {lost} records LOST") } else { String::new() };
            [
                self.describe_losses(&same),
                worst(|one| one.write) + &lost,
                worst(|one| one.read),
                worst(|one| one.admin),
            ]
        };
        rows.into_iter().map(row).collect()
    }

    /// Names these losses in few words: `any 2 brokers`. They have the same kinds of units.
    fn describe_losses(&self, losses: &[&LossEffects]) -> String {
        let kinds: SortedSet<UnitKind> = losses.iter().flat_map(|one| one.units.clone()).collect();
        let mut parts = Vec::new();
        let mut all = 1;
        for kind in kinds {
            let mut names: Vec<&str> = Vec::new();
            for one in losses {
                let of_kind = one.lost.iter().zip(&one.units).filter(|(_, unit)| **unit == kind);
                names.extend(of_kind.map(|(name, _)| name.as_str()));
            }
            names.sort_unstable();
            names.dedup();
            let count = losses[0].units.iter().filter(|unit| **unit == kind).count();
            all *= combinations(names.len(), count);
            let (total, word) = match kind {
                UnitKind::ZooKeeper => (self.servers, "ZooKeeper"),
                UnitKind::Controller => (self.servers, "controller"),
                UnitKind::Combined | UnitKind::Broker => (self.brokers, "broker"),
                UnitKind::Group => self.groups_like(names[0]),
            };
            parts.push(match (count, names.len()) {
                (count, found) if count == found => names.join(" + "),
                (1, found) if found == total => format!("any {word}"),
                (_, found) if found == total => format!("any {count} {word}s"),
                (count, _) => format!("any {count} of {}", names.join(", ")),
            });
        }
        if all == losses.len() {
            return parts.join(" + ");
        }
        let (listed, others) = losses.split_at(losses.len().min(LISTED_LOSSES_MAX));
        let mut text = listed.iter().map(|one| one.lost.join(" + ")).collect::<Vec<_>>();
        if !others.is_empty() {
            text.push(format!("{} others", others.len()));
        }
        text.join(", or ")
    }

    /// The number of machines or zones in this table, whichever `name` is, and the word for them.
    fn groups_like(&self, name: &str) -> (usize, &'static str) {
        let word = ["machine", "zone"].into_iter().find(|word| name.starts_with(word));
        let Some(word) = word else { return (0, "") };
        let names = self.losses.iter().flat_map(|one| &one.lost);
        let names: SortedSet<_> = names.filter(|name| name.starts_with(word)).collect();
        (names.len(), word)
    }

    /// The smallest losses that matter most, each as a label and a text.
    fn headlines(&self) -> Vec<(&'static str, String)> {
        let describe = |found: Vec<&LossEffects>, why: &dyn Fn(&LossEffects) -> Vec<String>| {
            let mut kinds: Vec<(Vec<UnitKind>, Vec<&LossEffects>)> = Vec::new();
            for one in &found {
                match kinds.iter_mut().find(|(known, _)| *known == one.units) {
                    Some((_, same)) => same.push(one),
                    None => kinds.push((one.units.clone(), vec![one])),
                }
            }
            if kinds.is_empty() {
                return "in no case of this table".to_owned();
            }
            let losses = kinds.iter().map(|(_, same)| self.describe_losses(same));
            let losses = losses.collect::<Vec<_>>().join(", or ");
            let mut reasons: Vec<String> = found.iter().flat_map(|one| why(one)).collect();
            reasons.sort();
            reasons.dedup();
            let reasons = reasons.join(", ");
            let reasons = if reasons.is_empty() { reasons } else { format!(" ({reasons})") };
            format!("if you lose {losses}{reasons}")
        };
        let settings = |one: &LossEffects, work: ClientWork| {
            let work = if self.topics.is_empty() { ClientWork::Session } else { work };
            one.decided_by.get(&work).cloned()
        };
        let write = |one: &LossEffects| settings(one, ClientWork::Produce).unwrap_or_default();
        let read = |one: &LossEffects| settings(one, ClientWork::Consume).unwrap_or_default();
        vec![
            ("writing stops", describe(self.smallest(|one| one.write >= Effect::Stops), &write)),
            ("reading stops", describe(self.smallest(|one| one.read >= Effect::Stops), &read)),
            (
                "records are lost",
                describe(self.smallest(|one| one.lost_records > 0), &|one| one.lost_by.clone()),
            ),
        ]
    }
}

const COLUMNS: [&str; 4] = ["lost at once", "writing", "reading", "admin commands"];

impl Survey {
    /// Formats the survey for the terminal.
    pub fn render(&self, style: &Style) -> String {
        let title = style.paint(Paint::Bold, "What can this cluster lose?");
        let mut text = format!("{title}\n{}", style.wrap_after("", &self.cluster));
        for topic in &self.topics {
            text.push('\n');
            text.push_str(&style.wrap_after("", &topic.title()));
            for (label, reason) in topic.headlines() {
                text.push_str(&style.wrap_after(&format!("  {label:16}  "), &reason));
            }
            let rows = topic.rows().into_iter().map(|row| row.to_vec()).collect();
            text.push('\n');
            text.push_str(&reports::text::table(COLUMNS, rows, style));
        }
        for warning in &self.warnings {
            text.push_str(&format!("\n{}", style.wrap_after("warning: ", warning)));
        }
        text.push_str(&format!("\n{}", style.wrap_after("", &self.explanation())));
        text
    }

    /// Formats the survey as Markdown, for example for a pull request.
    pub fn to_markdown(&self) -> String {
        let mut text = format!("### What can this cluster lose?\n\n{}\n", self.cluster);
        for topic in &self.topics {
            text.push_str(&format!("\n**{}**\n\n", topic.title()));
            for (label, reason) in topic.headlines() {
                text.push_str(&format!("- {label} {reason}\n"));
            }
            text.push_str(&format!("\n| {} |\n|---|---|---|---|\n", COLUMNS.join(" | ")));
            for row in topic.rows() {
                text.push_str(&format!("| {} |\n", row.join(" | ")));
            }
        }
        for warning in &self.warnings {
            text.push_str(&format!("\n**Warning:** {warning}\n"));
        }
        format!("{text}\n{}\n", &self.explanation())
    }

    fn explanation(&self) -> String {
        let how = self.how.participle();
        let incomplete =
            if self.is_complete { "" } else { " Pairs were not tried: the cluster has too many." };
        format!(
            "Nodes are {how}. Seconds: how long clients wait until it works again by itself, in {} \
             runs each. STOPS: until somebody repairs it. Details: --lose NODES.{incomplete}",
            self.runs
        )
    }
}
