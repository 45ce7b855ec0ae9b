//! Derives pod placement, storage and restart behaviour from pod templates.

use std::rc::Rc;

use cluster::{Container, Pod, RestartPolicy};
use machine::{Duration, SortedMap, SortedSet};
use report::finding_code::FindingCode;
use report::inspect::Severity::Warning;

use crate::declared::{DeclaredCluster, DeclaredNode, Role, read_number};
use crate::importer::{Importer, join_names};
use crate::yaml::{self, YamlNode};

/// Manifests do not specify how many zones a Kubernetes cluster has. Most clusters have three.
const ASSUMED_ZONES: [&str; 3] = ["zone-1", "zone-2", "zone-3"];
const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";
/// The default of `terminationGracePeriodSeconds`.
const GRACE_SECONDS: u64 = 30;

/// A wildcard for a label value that is known only when the chart is installed.
pub(super) const ANY_VALUE: &str = "*";

/// The properties shared by all pods of a StatefulSet or node pool.
pub(super) struct PodTemplate {
    labels: SortedMap<String, String>,
    /// The zones that the node affinity allows. Empty if any zone is allowed.
    pub allowed_zones: Vec<String>,
    rules: Vec<SchedulingRule>,
    stop_grace_period: Duration,
    pub keeps_data: bool,
    /// The size of the only data volume, in bytes.
    pub disk_size: Option<u64>,
}

/// A hard topology spread constraint or pod anti-affinity rule.
struct SchedulingRule {
    is_about_zones: bool,
    /// `None` for an anti-affinity rule.
    max_skew: Option<u32>,
    /// `None` selects no pod.
    selector: Option<Rc<YamlNode>>,
}

pub(super) fn is_zone_label(label: Option<&str>) -> bool {
    label.is_some_and(|label| label.ends_with("/zone"))
}

impl SchedulingRule {
    fn selects(&self, pods: &PodTemplate) -> bool {
        let Some(selector) = &self.selector else { return false };
        let has = |key: &str, value: Option<&str>| {
            let own = pods.labels.get(key);
            own.zip(value).is_some_and(|(own, value)| own == value || own == ANY_VALUE)
        };
        let holds = |expression: &Rc<YamlNode>| {
            let key = expression.text_at("key").unwrap_or_default();
            let is_in = expression.items_of("values").iter().any(|value| has(key, value.text()));
            match expression.text_at("operator") {
                Some("In") => is_in,
                Some("NotIn") => !is_in,
                Some("Exists") => pods.labels.contains_key(key),
                _ => !pods.labels.contains_key(key),
            }
        };
        selector.entries_of("matchLabels").iter().all(|(key, value)| has(&key.text, value.text()))
            && selector.items_of("matchExpressions").iter().all(holds)
    }
}

impl PodTemplate {
    /// Reads a template from a pod `spec`, or from a mapping with the same keys.
    pub fn read(importer: &mut Importer<'_>, spec: Option<&YamlNode>) -> Self {
        let items = |path: &str| spec.map_or(&[][..], |spec| spec.items_at(path));
        let rule = |node: &YamlNode, max_skew| SchedulingRule {
            is_about_zones: is_zone_label(node.text_at("topologyKey")),
            max_skew,
            selector: node.get("labelSelector").filter(|selector| !selector.is_null()).cloned(),
        };
        let apart = items(&format!("affinity.podAntiAffinity.{REQUIRED}"));
        let mut rules: Vec<_> = apart.iter().map(|term| rule(term, None)).collect();
        for constraint in items("topologySpreadConstraints") {
            if constraint.text_at("whenUnsatisfiable") != Some("ScheduleAnyway") {
                let max_skew = read_number(importer, constraint, "maxSkew").unwrap_or(1);
                rules.push(rule(constraint, Some(max_skew)));
            }
        }
        let mut allowed_zones = Vec::new();
        for term in items(&format!("affinity.nodeAffinity.{REQUIRED}.nodeSelectorTerms")) {
            for rule in term.items_of("matchExpressions") {
                if is_zone_label(rule.text_at("key")) && rule.text_at("operator") == Some("In") {
                    let zones = rule.items_of("values").iter().filter_map(|zone| zone.text());
                    allowed_zones.extend(zones.map(str::to_owned));
                }
            }
        }
        for (label, zone) in spec.map_or(&[][..], |spec| spec.entries_of("nodeSelector")) {
            if is_zone_label(Some(&label.text)) {
                allowed_zones = zone.text().map(str::to_owned).into_iter().collect();
            }
        }
        // Helm charts use an empty string for the default.
        let grace = spec
            .filter(|spec| spec.text_at("terminationGracePeriodSeconds") != Some(""))
            .and_then(|spec| read_number::<u32>(importer, spec, "terminationGracePeriodSeconds"));
        Self {
            labels: SortedMap::new(),
            allowed_zones,
            rules,
            stop_grace_period: Duration::from_secs(grace.map_or(GRACE_SECONDS, u64::from)),
            keeps_data: true,
            disk_size: None,
        }
    }

    pub fn set_label(&mut self, key: &str, value: &str) {
        self.labels.insert(key.to_owned(), value.to_owned());
    }

    pub fn add_labels(&mut self, mapping: Option<&YamlNode>) {
        for (key, value) in mapping.map_or(&[][..], YamlNode::entries) {
            self.set_label(&key.text, value.text().unwrap_or_default());
        }
    }

    /// Adds an anti-affinity rule that keeps pods with this label on different machines.
    pub fn avoid_machines_with(&mut self, key: &str, value: &str) {
        let selector = yaml::parse(&format!("matchLabels: {{ {key}: {value} }}"), 0);
        let selector = selector.ok().and_then(|mut documents| documents.pop());
        self.rules.push(SchedulingRule { is_about_zones: false, max_skew: None, selector });
    }

    fn is_pinned(&self) -> bool {
        self.allowed_zones.len() == 1
    }

    fn never_shares_machine_with(&self, other: &Self) -> bool {
        let avoids = |pod: &Self, other: &Self| {
            pod.rules.iter().any(|rule| rule.max_skew.is_none() && rule.selects(other))
        };
        let are_apart =
            self.is_pinned() && other.is_pinned() && self.allowed_zones != other.allowed_zones;
        are_apart || avoids(self, other) || avoids(other, self)
    }
}

/// Selects a class of pods whose zone placement is evaluated together: brokers or voters.
type IsOfClass = fn(Role) -> bool;
const CLASSES: [IsOfClass; 2] = [Role::is_broker, |role| role != Role::Broker];

/// Pods with their templates.
#[derive(Default)]
pub(super) struct Pods(Vec<(PodTemplate, Vec<DeclaredNode>)>);

impl Pods {
    pub fn add(&mut self, template: PodTemplate, pods: Vec<DeclaredNode>) {
        if !pods.is_empty() {
            self.0.push((template, pods));
        }
    }

    pub fn nodes(&self) -> impl Iterator<Item = &DeclaredNode> {
        self.0.iter().flat_map(|(_, pods)| pods)
    }

    fn class(&self, is_of_class: IsOfClass) -> Vec<&(PodTemplate, Vec<DeclaredNode>)> {
        self.0.iter().filter(|(_, pods)| is_of_class(pods[0].role)).collect()
    }

    /// Whether each template has a rule that spreads the pods of all these templates evenly across
    /// zones. A constraint that also selects other pods does not qualify.
    fn are_spread(&self, templates: &[&PodTemplate]) -> bool {
        let spreads = |rule: &SchedulingRule| {
            let selected = self.0.iter().filter(|(other, _)| rule.selects(other)).count();
            rule.is_about_zones
                && templates.iter().all(|template| rule.selects(template))
                && rule.max_skew.is_none_or(|skew| skew == 1 && selected == templates.len())
        };
        templates.iter().all(|template| template.rules.iter().any(spreads))
    }

    /// Whether the files determine how many pods of a class are in each zone.
    fn is_placed(&self, is_of_class: IsOfClass, zones: usize) -> bool {
        let class = self.class(is_of_class);
        let templates: Vec<&PodTemplate> = class.iter().map(|(template, _)| template).collect();
        let is_placed_alone = |(template, pods): &&(PodTemplate, Vec<DeclaredNode>)| {
            template.is_pinned()
                || (self.are_spread(&[template]) && pods.len().is_multiple_of(zones))
        };
        self.are_spread(&templates) || class.iter().all(is_placed_alone)
    }

    /// Whether a pod from this template may share a machine with another pod of its class.
    fn may_share_machine(&self, index: usize) -> bool {
        let (template, pods) = &self.0[index];
        let mut others = self.0.iter().enumerate().filter(|(other, (_, theirs))| {
            (*other != index || pods.len() > 1)
                && CLASSES.iter().any(|is_of| is_of(pods[0].role) && is_of(theirs[0].role))
        });
        others.any(|(_, (other, _))| !template.never_shares_machine_with(other))
    }

    /// The zones named in the templates, padded with assumed zones if there are fewer than two.
    fn zones(&self) -> Vec<String> {
        let named = self.0.iter().flat_map(|(template, _)| template.allowed_zones.clone());
        let mut zones: Vec<String> = named.collect::<SortedSet<_>>().into_iter().collect();
        if zones.len() < 2 {
            zones.extend(ASSUMED_ZONES[zones.len()..].iter().map(|zone| (*zone).to_owned()));
        }
        zones
    }

    /// K33: reports voters that no scheduling rule spreads across zones.
    fn check_voters(&self, importer: &mut Importer<'_>, zones: usize) {
        let [_, is_voter] = CLASSES;
        let voters: Vec<&DeclaredNode> = self.nodes().filter(|pod| is_voter(pod.role)).collect();
        if voters.len() < 2 || self.is_placed(is_voter, zones) {
            return;
        }
        let may_share =
            |index: usize| is_voter(self.0[index].1[0].role) && self.may_share_machine(index);
        let place = if (0..self.0.len()).any(may_share) { "a zone or a machine" } else { "a zone" };
        let names = join_names(&voters.iter().map(|pod| &pod.name).collect::<Vec<_>>());
        let message = format!("no scheduling rule separates {names}, so voters may share {place}");
        let help = "add `topologySpreadConstraints` on topology.kubernetes.io/zone, with a \
             selector that matches only these pods";
        importer.report(
            Warning,
            FindingCode::VotersShareDomain,
            &voters[0].location,
            "",
            message,
            help,
        );
    }

    /// Assigns the pods to zones and adds them to the cluster. With `has_racks`, brokers get zones
    /// even if no rule spreads them. Reports F09, K13, K33 and Z12.
    pub fn schedule(
        self,
        importer: &mut Importer<'_>,
        cluster: &mut DeclaredCluster,
        has_racks: bool,
    ) {
        let all_zones = self.zones();
        self.check_voters(importer, all_zones.len());
        let are_placed = CLASSES.map(|is_of_class| self.is_placed(is_of_class, all_zones.len()));
        // Brokers and dedicated voters are assigned to zones round-robin, independently of each
        // other.
        let mut turns = [0, 0];
        for (index, (template, pods)) in self.0.iter().enumerate() {
            let mut pods = pods.clone();
            let first = pods[0].clone();
            let allowed = &template.allowed_zones;
            let zones = if allowed.is_empty() { &all_zones } else { allowed };
            let mut classes = CLASSES.iter().zip(are_placed);
            let is_placed = template.is_pinned()
                || classes.all(|(is_of_class, is_placed)| is_placed || !is_of_class(first.role));
            let is_meant = has_racks || template.rules.iter().any(|rule| rule.is_about_zones);
            let has_zones = is_placed || (is_meant && first.role.is_broker());
            if has_zones && allowed.is_empty() {
                let message = format!("the zones are assumed to be {}", join_names(zones));
                importer.assume(&first.location, message);
            }
            if has_zones && !is_placed {
                let names = join_names(&pods.iter().map(|pod| &pod.name).collect::<Vec<_>>());
                let message = format!("{names} are assumed to be spread evenly across the zones");
                importer.guess_zones(
                    &first.location,
                    format!("{message}, but no scheduling rule enforces this"),
                );
            }
            let may_share_machine = self.may_share_machine(index);
            let turn = &mut turns[usize::from(first.role.is_broker())];
            for pod in &mut pods {
                pod.zone = has_zones.then(|| zones[*turn % zones.len()].clone());
                *turn += usize::from(!template.is_pinned());
                pod.volume = template.disk_size.map(cluster::Volume::dedicated);
                pod.container = Some(Container {
                    restart_policy: RestartPolicy::Always,
                    stop_grace_period: template.stop_grace_period,
                    pod: Some(Pod { keeps_data: template.keeps_data, may_share_machine }),
                });
                if !template.keeps_data {
                    let rule = if pod.role == Role::ZooKeeper {
                        FindingCode::EphemeralZooKeeperData
                    } else {
                        FindingCode::EphemeralBrokerData
                    };
                    let message = "the data is not on a persistent volume, so every new pod starts \
                         empty, even in a rolling update";
                    let help = match pod.role {
                        Role::ZooKeeper => "store dataDir and dataLogDir on persistent volumes",
                        _ => "store the data directory on a persistent volume claim",
                    };
                    importer.report(Warning, rule, &pod.location, &pod.name, message, help);
                }
            }
            cluster.nodes.extend(pods);
        }
    }
}
