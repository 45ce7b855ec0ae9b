//! Enumerates the failures to analyse: nodes, disks, machines and zones, alone and in combination.

use cluster::Cluster;
use machine::{Duration, SortedMap};
use scenario::selector::{NameKind, Selector, is_zone};

use crate::error::WhatIfError;
use crate::matrix::{LossClass, Prominence, Unit};
use crate::question::{FailureMode, POD_RESTART_AFTER, Question};
use crate::source::SourceCluster;

/// The maximum number of combinations to enumerate.
const LOSSES_MAX: usize = 200_000;

/// Nodes that fail together.
#[derive(Clone, Debug)]
pub struct Loss {
    /// The failure as a selector, such as `kafka-1, kafka-2` or `zone(a)`.
    pub name: String,
    /// Indices into [`Cluster::nodes`].
    pub nodes: Vec<usize>,
    pub how: FailureMode,
    pub return_after: Option<Duration>,
}

/// The failures in one column of the matrix.
#[derive(Clone, Debug)]
pub struct LossSet {
    pub class: LossClass,
    pub losses: Vec<Loss>,
}

/// The parts of a cluster that can fail (nodes, disks, machines and zones), together with the
/// question's failure mode.
pub struct Units<'a> {
    source: &'a SourceCluster,
    cluster: &'a Cluster,
    question: &'a Question,
    names: Vec<&'a str>,
}

impl<'a> Units<'a> {
    pub fn new(source: &'a SourceCluster, question: &'a Question) -> Self {
        let cluster = &source.cluster;
        Self { source, cluster, question, names: cluster.nodes().map(|(name, _)| name).collect() }
    }

    /// Builds a failure that affects these nodes, excluding any that are already down.
    pub fn loss(&self, name: &str, nodes: &[impl AsRef<str>]) -> Loss {
        let mut nodes: Vec<String> = nodes.iter().map(|node| node.as_ref().to_owned()).collect();
        if self.question.how == FailureMode::PowerLoss {
            // A power loss affects every node on the same machine.
            let shared = self
                .machines()
                .into_values()
                .filter(|on| on.iter().any(|node| nodes.contains(node)));
            nodes = shared.flatten().chain(nodes.clone()).collect();
        }
        nodes.retain(|node| !self.cluster.state.down.contains(node));

        // A rolling restart stops one node at a time, for an unknown duration.
        let how = match self.question.how {
            FailureMode::Restart => FailureMode::Stop,
            how => how,
        };
        Loss {
            name: name.to_owned(),
            nodes: (0..self.names.len())
                .filter(|index| nodes.iter().any(|node| node == self.names[*index]))
                .collect(),
            how,
            return_after: self.question.return_after,
        }
    }

    pub fn loss_of_node(&self, name: &str) -> Loss {
        self.loss(name, &[name])
    }

    fn machines(&self) -> SortedMap<String, Vec<String>> {
        let mut machines: SortedMap<_, _> = self.source.declared_hosts().into_iter().collect();
        for (node, host) in self.cluster.nodes() {
            if machines.values().flatten().all(|declared| declared != node) {
                machines
                    .entry(self.cluster.machine_of(host).to_owned())
                    .or_default()
                    .push(node.to_owned());
            }
        }
        machines
    }

    fn each(&self, unit: Unit) -> Vec<Loss> {
        let brokers = self.cluster.brokers.iter().map(|broker| self.loss_of_node(&broker.name));
        let dedicated = &self.names[..self.names.len() - self.cluster.brokers.len()];
        let mut all: Vec<Loss> = match unit {
            Unit::Broker => brokers.collect(),
            Unit::Disk => brokers.map(|loss| Loss { how: FailureMode::Wipe, ..loss }).collect(),
            Unit::Voter if dedicated.is_empty() => {
                self.cluster.voters().into_iter().map(|name| self.loss_of_node(name)).collect()
            }
            Unit::Voter => dedicated.iter().map(|name| self.loss_of_node(name)).collect(),
            Unit::Node => self.names.iter().map(|name| self.loss_of_node(name)).collect(),
            Unit::Pod => self
                .each(Unit::Node)
                .into_iter()
                .filter_map(|loss| self.restart_of_pod(loss))
                .collect(),
            Unit::Machine => self
                .machines()
                .iter()
                .map(|(name, nodes)| self.loss(&format!("host({name})"), nodes))
                .collect(),
            Unit::Zone => {
                let zones = self.cluster.nodes_by_zone();
                zones
                    .iter()
                    .map(|(name, nodes)| self.loss(&format!("zone({name})"), nodes))
                    .collect()
            }
        };

        all.retain(|loss| !loss.nodes.is_empty());
        all
    }

    fn noun(&self, unit: Unit) -> &'static str {
        match unit {
            Unit::Broker => "broker",
            Unit::Disk => "disk",
            Unit::Voter if self.cluster.is_kraft() => "controller",
            Unit::Voter => "ZooKeeper server",
            Unit::Node => "node",
            Unit::Pod => "pod restart",
            Unit::Machine => "machine",
            Unit::Zone => "zone",
        }
    }

    /// The noun for a column heading, shortened to keep the table narrow.
    fn short_noun(&self, unit: Unit) -> &'static str {
        if unit == Unit::Voter && !self.cluster.is_kraft() { "ZK server" } else { self.noun(unit) }
    }

    /// Every combination of `count` units. Returns `None` if there are too many.
    pub fn any(&self, count: usize, unit: Unit) -> Option<LossSet> {
        self.choose(count, unit, &self.each(unit))
    }

    /// Every combination of `count` of the given failures. Returns `None` if there are too many.
    pub fn choose(&self, count: usize, unit: Unit, units: &[Loss]) -> Option<LossSet> {
        // Each combination is paired with the index of its last unit.
        let mut chosen: Vec<(Loss, usize)> = units.iter().cloned().zip(0..).collect();
        for _ in 1..count.min(units.len() + 1) {
            let mut larger = Vec::new();
            for (loss, last) in &chosen {
                larger.extend(
                    // Adding only later units yields each combination once.
                    (last + 1..units.len()).map(|next| (together(loss, &units[next]), next)),
                );
                if larger.len() > LOSSES_MAX {
                    return None;
                }
            }
            chosen = larger;
        }

        let noun = self.noun(unit);
        let (all, plural) = match count {
            1 if unit == Unit::Pod => ("any pod".to_owned(), "pods".to_owned()),
            1 => (format!("any {noun}"), format!("{noun}s")),
            2 => (format!("any 2 {noun}s"), format!("pairs of {noun}s")),
            _ => (format!("any {count} {noun}s"), format!("sets of {count} {noun}s")),
        };
        let short_noun = self.short_noun(unit);
        let heading =
            if count == 1 { short_noun.to_owned() } else { format!("{count} {short_noun}s") };
        let class = LossClass {
            heading,
            all,
            plural,
            units: vec![unit],
            size: count,
            prominence: Prominence::Usual,
        };
        Some(LossSet { class, losses: chosen.into_iter().map(|(loss, _)| loss).collect() })
    }

    /// The default failures: every node, disk, pod, machine and zone alone, and then pairs.
    pub fn all(&self) -> Vec<LossSet> {
        let mut units = vec![Unit::Broker];
        if !self.cluster.controllers.is_empty() || !self.cluster.zookeepers.is_empty() {
            units.push(Unit::Voter);
        }
        if self.machines().values().any(|nodes| nodes.len() > 1) {
            units.push(Unit::Machine);
        }
        units.push(Unit::Zone);

        let mut sets: Vec<_> = units.iter().filter_map(|unit| self.any(1, *unit)).collect();
        if self.question.how == FailureMode::Kill && self.question.return_after.is_none() {
            // These columns follow the one for brokers.
            sets.splice(1..1, self.any(1, Unit::Disk).into_iter().chain(self.any(1, Unit::Pod)));
        }
        // A worst case must directly follow its column, which is why zones come last.
        sets.extend(self.zones_at_worst(1));

        sets.extend(units.iter().filter_map(|unit| self.any(2, *unit)));
        if units.contains(&Unit::Voter) {
            sets.push(self.broker_and_voter());
        }

        sets.retain(|set| !set.losses.is_empty());
        sets
    }

    /// Turns a node failure into a pod restart. Returns `None` if the node is not a pod.
    fn restart_of_pod(&self, loss: Loss) -> Option<Loss> {
        let pod = self.cluster.container_of(&loss.name)?.pod?;
        let how = if pod.keeps_data { FailureMode::Kill } else { FailureMode::Wipe };
        Some(Loss { how, return_after: Some(POD_RESTART_AFTER), ..loss })
    }

    /// Every combination of `count` zones, each together with all nodes whose zone is unknown.
    pub fn zones_at_worst(&self, count: usize) -> Option<LossSet> {
        let unknown = self.cluster.nodes_without_zone();
        if unknown.is_empty() {
            return None;
        }
        let others = self.loss(&unknown.join(", "), &unknown);
        let LossSet { class, losses } = self.any(count, Unit::Zone)?;
        let class = LossClass {
            heading: "zone (worst case)".to_owned(),
            prominence: Prominence::WorstCase,
            ..class
        };
        Some(LossSet { class, losses: losses.iter().map(|loss| together(loss, &others)).collect() })
    }

    /// The column for the cluster's current state, without a failure.
    pub fn nothing(&self) -> LossSet {
        let loss = Loss {
            name: "nothing".to_owned(),
            nodes: Vec::new(),
            how: FailureMode::Kill,
            return_after: None,
        };
        LossSet { class: LossClass::of_one("now", Vec::new(), 0), losses: vec![loss] }
    }

    /// The column for one specific failure. A zone failure is followed by its worst case if some
    /// nodes have an unknown zone.
    pub fn named(&self, name: &str, selector: &Selector, nodes: &[String]) -> Vec<LossSet> {
        let loss = self.loss(name, nodes);
        let unknown = self.cluster.nodes_without_zone();
        let units = units_of(selector);
        let size = if units.contains(&Unit::Node) { nodes.len().max(1) } else { units.len() };
        let class = LossClass::of_one(name, units, size);

        let mut sets = vec![LossSet { class: class.clone(), losses: vec![loss.clone()] }];
        if class.units.contains(&Unit::Zone) && !unknown.is_empty() {
            let class = LossClass { prominence: Prominence::WorstCase, ..class };
            sets.push(LossSet {
                class,
                losses: vec![together(&loss, &self.loss(&unknown.join(", "), &unknown))],
            });
        }
        sets
    }

    fn broker_and_voter(&self) -> LossSet {
        let noun = self.noun(Unit::Voter);
        let voters = self.each(Unit::Voter);
        let mut losses = Vec::new();
        for broker in self.each(Unit::Broker) {
            losses.extend(voters.iter().map(|voter| together(&broker, voter)));
        }

        let class = LossClass {
            heading: format!("broker + {}", self.short_noun(Unit::Voter)),
            all: format!("one broker and one {noun} at the same time"),
            plural: format!("pairs of a broker and a {noun}"),
            units: vec![Unit::Broker, Unit::Voter],
            size: 2,
            prominence: Prominence::Detail,
        };
        LossSet { class, losses }
    }

    /// Parses `any zone`, `any two brokers` or `any 2 of brokers`. Returns `None` for other text.
    ///
    /// # Errors
    /// The cluster has too few such units, or there are too many combinations.
    pub fn parse(&self, text: &str) -> Result<Option<Vec<LossSet>>, WhatIfError> {
        let text = text.trim().to_lowercase();
        let short = text.replace("zookeeper server", "zookeeper");
        let words: Vec<&str> = short.split_whitespace().filter(|word| *word != "of").collect();
        let (count, noun) = match words[..] {
            ["any" | "a" | "one", noun] | ["any", "one", noun] => (1, noun),
            ["any", "two", noun] | ["two", noun] => (2, noun),
            ["any", "three", noun] => (3, noun),
            ["any", count, noun] | [count, noun] if let Ok(count @ 1..) = count.parse() => {
                (count, noun)
            }
            _ => return Ok(None),
        };

        let unit = match noun.strip_suffix('s').unwrap_or(noun) {
            "broker" => Unit::Broker,
            "disk" => Unit::Disk,
            "controller" | "voter" | "zookeeper" => Unit::Voter,
            "node" => Unit::Node,
            "machine" | "host" => Unit::Machine,
            "zone" | "rack" => Unit::Zone,
            _ => return Ok(None),
        };

        // A rolling restart stops one node at a time.
        let count = if self.question.how == FailureMode::Restart { 1 } else { count };
        let set = self.any(count, unit).ok_or_else(|| too_many(&text))?;
        if set.losses.is_empty() {
            return Err(WhatIfError::TooFewUnits {
                selector: text,
                unit,
                noun: self.noun(unit),
                available: self.each(unit).len(),
            });
        }

        let mut sets = vec![set];
        if unit == Unit::Zone
            && let Some(at_worst) = self.zones_at_worst(count)
        {
            sets.push(at_worst);
        }
        Ok(Some(sets))
    }
}

/// The unit type that each part of a selector refers to.
fn units_of(selector: &Selector) -> Vec<Unit> {
    match selector {
        Selector::Named(NameKind::Host, name) => vec![unit_of_host(name)],
        Selector::Union(parts) => parts.iter().flat_map(units_of).collect(),
        Selector::Difference(selector, _) => units_of(selector),
        _ => vec![Unit::Node],
    }
}

pub fn unit_of_host(name: &str) -> Unit {
    if is_zone(name) { Unit::Zone } else { Unit::Machine }
}

pub fn too_many(text: &str) -> WhatIfError {
    WhatIfError::TooManyCases { selector: text.to_owned(), max: LOSSES_MAX }
}

fn together(first: &Loss, second: &Loss) -> Loss {
    let mut nodes = [&first.nodes[..], &second.nodes].concat();
    nodes.sort_unstable();
    nodes.dedup();
    Loss { name: format!("{}, {}", first.name, second.name), nodes, ..first.clone() }
}
