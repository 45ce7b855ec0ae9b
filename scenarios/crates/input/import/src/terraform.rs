//! Imports Amazon MSK clusters from Terraform files: an `aws_msk_cluster` with its
//! `aws_msk_configuration`, or one of two common modules. Omitted settings use MSK's defaults
//! ("Default Amazon MSK configuration" in the developer guide).

use std::ops::Range;

use cluster::{Cluster, MIN_IN_SYNC, PlatformKind, Property, UNCLEAN_ELECTION};
use hcl_edit::Span;
use hcl_edit::expr::{Expression, ObjectKey, TraversalOperator};
use hcl_edit::structure::{Block, Body};
use hcl_edit::template::Element;
use report::finding_code::FindingCode;
use report::origin::{Location, Origin};

use super::declared::{DeclaredCluster, DeclaredNode, DeclaredRole, NODES_MAX, SNAPSHOT_HELP};
use super::image::DetectedVersion;
use super::importer::{Importer, join_path, normalize_path};
use super::topics::{TopicDraft, add_topic_draft};
use super::{Source, properties};

/// Files that are read automatically from the first file's directory.
const USUAL_FILES: [&str; 3] = ["variables.tf", "locals.tf", "terraform.tfvars"];
/// Limits evaluation depth, because locals may contain circular references.
const DEPTH_MAX: usize = 12;

/// The names of a module's input variables for subnets and broker properties.
struct Inputs {
    subnets: &'static str,
    properties: &'static str,
}

/// Supported modules, identified by a substring of their `source`.
const MODULES: [(&str, Inputs); 2] = [
    (
        "msk-kafka-cluster",
        Inputs {
            subnets: "broker_node_client_subnets",
            properties: "configuration_server_properties",
        },
    ),
    ("msk-apache-kafka-cluster", Inputs { subnets: "subnet_ids", properties: "properties" }),
];

#[derive(Clone, Debug)]
enum TerraformValue {
    Text(String),
    /// Only the length of a list matters.
    List(usize),
    Map(Vec<(String, Option<TerraformValue>)>),
}

impl TerraformValue {
    fn text(self) -> Option<String> {
        if let Self::Text(text) = self { Some(text) } else { None }
    }

    fn number(self) -> Option<usize> {
        self.text()?.parse().ok()
    }
}

struct TerraformFile {
    name: String,
    base: usize,
    body: Body,
}

/// A block and the file that contains it.
#[derive(Clone, Copy)]
struct Placed<'m> {
    block: &'m Block,
    file: &'m TerraformFile,
}

impl<'m> Placed<'m> {
    fn label(self, index: usize) -> &'m str {
        self.block.labels.get(index).map_or("", |label| label.as_str())
    }

    fn get(self, key: &str) -> Option<&'m Expression> {
        Some(&self.block.body.get_attribute(key)?.value)
    }

    fn child(self, name: &str) -> Option<Self> {
        let block = self.block.body.blocks().find(|block| block.has_ident(name))?;
        Some(Self { block, ..self })
    }

    /// The span of an attribute, falling back to the block's keyword.
    fn span(self, key: &str) -> Range<usize> {
        let span = self.get(key).and_then(Span::span).or(self.block.ident.span()).unwrap_or(0..0);
        self.file.base + span.start..self.file.base + span.end
    }
}

/// The files of one Terraform module.
struct Module(Vec<TerraformFile>);

pub(super) fn import_terraform(
    importer: &mut Importer<'_>,
    sources: &[&Source],
) -> Option<Cluster> {
    let module = Module::read(importer, sources)?;
    let (cluster, inputs) = module.find_cluster(importer)?;
    let group = cluster.child("broker_node_group_info").unwrap_or(cluster);
    let value = |block: Placed<'_>, key| module.evaluate(importer, block.get(key)?, 0);

    let zones = match value(group, inputs.map_or("client_subnets", |inputs| inputs.subnets)) {
        Some(TerraformValue::List(count @ 1..)) => Some(count.min(3)),
        _ => None,
    };
    let brokers = match (cluster.get("number_of_broker_nodes"), cluster.get("broker_per_zone")) {
        (Some(_), _) => value(cluster, "number_of_broker_nodes").and_then(TerraformValue::number),
        (None, Some(_)) => {
            let each = value(cluster, "broker_per_zone").and_then(TerraformValue::number);
            each.zip(zones).map(|(each, zones)| each.saturating_mul(zones))
        }
        (None, None) => zones,
    };

    let version = value(cluster, "kafka_version").and_then(TerraformValue::text);
    let instance = value(group, "instance_type").or(value(group, "broker_node_instance_type"));
    let is_express =
        instance.and_then(TerraformValue::text).is_some_and(|name| name.starts_with("express."));
    let is_tiered = value(cluster, "storage_mode")
        .and_then(TerraformValue::text)
        .is_some_and(|mode| mode == "TIERED");

    let storage = group.child("storage_info").and_then(|info| info.child("ebs_storage_info"));
    let gibibytes = storage.and_then(|storage| value(storage, "volume_size"));
    let gibibytes = gibibytes.or(value(group, "ebs_volume_size")).and_then(TerraformValue::number);
    // With tiered storage, the disks hold only a part of the data.
    let disk_size =
        gibibytes.filter(|_| !is_tiered).map(|size| (size as u64).saturating_mul(1 << 30));

    let Some(brokers @ 1..=NODES_MAX) = brokers else {
        return refuse_unknown(importer, cluster, "number_of_broker_nodes");
    };
    let Some(numbers) = version.as_deref().and_then(DetectedVersion::parse) else {
        return refuse_unknown(importer, cluster, "kafka_version");
    };

    let location = importer.location(&cluster.span(""));
    let zones = zones.unwrap_or_else(|| {
        let zones = if brokers.is_multiple_of(3) { 3 } else { 2 };
        // MSK places the same number of brokers in each zone, so a broker count that is a multiple
        // of 6 fits both two and three zones.
        if brokers.is_multiple_of(6) {
            importer.guess_zones(&location, "the subnets are unknown: assuming 3 zones");
        }
        zones
    });

    let mut settings = defaults(zones, is_express || is_tiered);
    settings.extend(module.configuration(importer, cluster, inputs)?);
    let mut declared = DeclaredCluster::new(numbers, location.clone());
    declared.platform.kind = PlatformKind::Msk;

    let zone = |index: usize| Some(format!("zone-{}", index + 1));
    for (id, index) in (1..).zip(0..brokers) {
        let mut node =
            DeclaredNode::new(format!("kafka-{id}"), id, DeclaredRole::Broker, &location);
        node.settings.clone_from(&settings);
        node.zone = zone(index % zones);
        node.volume = disk_size.map(cluster::Volume::dedicated);
        node.use_zone_as_rack(&Origin::Derived("the zone of its subnet".to_owned()));
        declared.nodes.push(node);
    }

    let is_kraft =
        numbers.is_at_least(4, 0) || version.is_some_and(|version| version.ends_with("kraft"));
    let (role, noun) = if is_kraft {
        (DeclaredRole::Controller, "controllers")
    } else {
        (DeclaredRole::ZooKeeper, "ZooKeeper servers")
    };
    for (index, voter) in declared.add_quorum(role, 3).iter_mut().enumerate() {
        voter.zone = zone(index);
    }
    importer
        .assume(&location, format!("Amazon manages the {noun}: assuming 3 of them, one per zone"));

    // Amazon does not document the settings of the internal topics.
    importer.is_incomplete = true;
    let mut cluster = declared.build(importer);
    module.add_topics(importer, &mut cluster);
    Some(cluster)
}

fn refuse_unknown<T>(importer: &mut Importer<'_>, block: Placed<'_>, key: &str) -> Option<T> {
    let message = format!("cannot determine the value of `{key}`");
    let help = format!(
        "set its variable with `--env NAME=VALUE` or in a .tfvars file, or {SNAPSHOT_HELP}"
    );
    importer.refuse(FindingCode::UnsetVariable, &block.span(key), message, "", help);
    None
}

fn defaults(zones: usize, elects_cleanly: bool) -> Vec<Property> {
    let (factor, min_in_sync) = if zones == 3 { ("3", "2") } else { ("2", "1") };
    let defaults = [
        ("auto.create.topics.enable", "false"),
        ("default.replication.factor", factor),
        (MIN_IN_SYNC, min_in_sync),
        ("num.replica.fetchers", "2"),
        ("replica.lag.time.max.ms", "30000"),
        (UNCLEAN_ELECTION, if elects_cleanly { "false" } else { "true" }),
        ("zookeeper.session.timeout.ms", "18000"),
    ];
    let origin = Origin::Default("Amazon MSK".to_owned());
    let mut settings =
        defaults.map(|(key, value)| Property::new(key, value, origin.clone())).to_vec();
    let assumed = Origin::Derived("assumed for Amazon MSK".to_owned());
    settings.push(Property::new("offsets.topic.replication.factor", factor, assumed));
    settings
}

impl Module {
    fn read(importer: &mut Importer<'_>, sources: &[&Source]) -> Option<Self> {
        let mut sources: Vec<Source> = sources.iter().map(|source| (*source).clone()).collect();
        for name in USUAL_FILES.map(|name| join_path(&sources[0].name, name)) {
            if sources.iter().all(|source| normalize_path(&source.name) != normalize_path(&name)) {
                sources.extend(importer.read(&name).map(|text| Source { name, text }));
            }
        }

        let json = join_path(&sources[0].name, "terraform.tfvars.json");
        if importer.read(&json).is_some() {
            let message = "variables in `terraform.tfvars.json` are not imported";
            importer.leave_out(&Location::line(&json, 1), message);
        }

        // Use Terraform's precedence order, in which later values override earlier ones.
        sources.sort_by_key(|source| match &source.name {
            name if name.ends_with(".tf") => (0, None),
            name if name.ends_with("terraform.tfvars") => (1, None),
            name if name.ends_with(".auto.tfvars") => (2, Some(name.clone())),
            _ => (3, None),
        });

        let mut files = Vec::new();
        for Source { name, text } in sources {
            let base = importer.add_file(&name, &text);
            match text.parse::<Body>() {
                Ok(body) => files.push(TerraformFile { name, base, body }),
                Err(error) => {
                    let at = base + text.floor_char_boundary(error.location().offset());
                    let message = format!("not valid HCL: {}", error.message());
                    importer.refuse(
                        FindingCode::UnusableFile,
                        &(at..at),
                        message,
                        "here",
                        "run `terraform validate` for details",
                    );
                    return None;
                }
            }
        }
        Some(Self(files))
    }

    fn blocks(&self, kind: &'static str) -> impl Iterator<Item = Placed<'_>> {
        let all = self
            .0
            .iter()
            .flat_map(|file| file.body.blocks().map(move |block| Placed { block, file }));
        all.filter(move |placed| placed.block.has_ident(kind))
    }

    fn resource(&self, kind: &str, name: &str) -> Option<Placed<'_>> {
        self.blocks("resource")
            .find(|resource| resource.label(0) == kind && resource.label(1) == name)
    }

    /// Finds the cluster's block, and its input names if the block is a module.
    fn find_cluster(
        &self,
        importer: &mut Importer<'_>,
    ) -> Option<(Placed<'_>, Option<&'static Inputs>)> {
        let resources =
            self.blocks("resource").filter(|resource| resource.label(0) == "aws_msk_cluster");
        let modules = self.blocks("module").filter_map(|module| {
            let source = module.get("source")?.as_str()?;
            Some((module, Some(&MODULES.iter().find(|(name, _)| source.contains(name))?.1)))
        });
        let all: Vec<_> = resources.map(|resource| (resource, None)).chain(modules).collect();
        let (span, message) = match all[..] {
            [only] => return Some(only),
            [] => (
                self.0[0].base..self.0[0].base,
                "no `aws_msk_cluster` found; other Terraform cluster resources are not supported",
            ),
            [_, (second, _), ..] => (second.span(""), "these files describe several MSK clusters"),
        };
        importer.refuse(FindingCode::NoCluster, &span, message, "", SNAPSHOT_HELP);
        None
    }

    /// The broker settings that the files define for a cluster. Returns `None` if they cannot be
    /// determined.
    fn configuration(
        &self,
        importer: &mut Importer<'_>,
        cluster: Placed<'_>,
        inputs: Option<&Inputs>,
    ) -> Option<Vec<Property>> {
        let (block, key) = match (inputs, cluster.child("configuration_info")) {
            (Some(_), _) if cluster.get("configuration_arn").is_some() => {
                return refuse_unknown(importer, cluster, "configuration_arn");
            }
            (Some(inputs), _) => (cluster, inputs.properties),
            (None, None)
                if cluster
                    .child("dynamic")
                    .is_some_and(|block| block.label(0) == "configuration_info") =>
            {
                return refuse_unknown(importer, cluster, "configuration_info");
            }
            (None, None) => return Some(Vec::new()),
            (None, Some(info)) => {
                let arn = info.get("arn").map(ToString::to_string).unwrap_or_default();
                let mut words = arn.trim().trim_matches(['"', '$', '{', '}']).split(['.', '[']);
                let found = words
                    .next()
                    .zip(words.next())
                    .and_then(|(kind, name)| self.resource(kind, name));
                match found {
                    Some(configuration) => (configuration, "server_properties"),
                    None => return refuse_unknown(importer, info, "arn"),
                }
            }
        };

        let Some(expression) = block.get(key) else { return Some(Vec::new()) };
        let pairs: Option<Vec<(String, String)>> = match self.evaluate(importer, expression, 0) {
            Some(TerraformValue::Text(text)) => Some(
                properties::parse(&text)
                    .into_iter()
                    .map(|entry| (entry.key, entry.value))
                    .collect(),
            ),
            Some(TerraformValue::Map(entries)) => {
                entries.into_iter().map(|(key, value)| Some((key, value?.text()?))).collect()
            }
            _ => None,
        };
        let Some(pairs) = pairs else { return refuse_unknown(importer, block, key) };

        let span = block.span(key);
        let property = |(key, value): &(String, String)| {
            let at = span.start + importer.text_in(&span).find(key.trim()).unwrap_or_default();
            Property::new(key.trim(), value.trim(), importer.origin(&(at..at)))
        };
        Some(pairs.iter().map(property).collect())
    }

    /// Adds the resources `aws_msk_topic` and `kafka_topic`.
    fn add_topics(&self, importer: &mut Importer<'_>, cluster: &mut Cluster) {
        for block in self.blocks("resource") {
            let (partitions, config) = match block.label(0) {
                "aws_msk_topic" => ("partition_count", "configs"),
                "kafka_topic" => ("partitions", "config"),
                _ => continue,
            };
            match self.topic(importer, block, partitions, config) {
                Some(draft) => add_topic_draft(importer, draft, cluster),
                None => {
                    let message = format!("cannot evaluate topic resource `{}`", block.label(1));
                    importer.leave_out(&block.span(""), message);
                }
            }
        }
    }

    fn topic(
        &self,
        importer: &Importer<'_>,
        block: Placed<'_>,
        partitions_key: &str,
        config_key: &str,
    ) -> Option<TopicDraft> {
        let value = |key| self.evaluate(importer, block.get(key)?, 0);
        let mut draft = TopicDraft::new(&value("name")?.text()?, block.span("name"));
        draft.partitions = Some(value(partitions_key)?.text()?.parse().ok()?);
        draft.factor = Some(value("replication_factor")?.text()?.parse().ok()?);
        if block.get(config_key).is_some() {
            let TerraformValue::Map(entries) = value(config_key)? else { return None };
            for (key, value) in entries {
                draft.config.insert(key, value?.text()?);
            }
        }
        Some(draft)
    }

    /// Evaluates an expression. Returns `None` for values known only after `terraform apply`, and
    /// for most functions.
    fn evaluate(
        &self,
        importer: &Importer<'_>,
        expression: &Expression,
        depth: usize,
    ) -> Option<TerraformValue> {
        // Every value is made of the text of the expressions, variables and files that it uses.
        let length = expression.span().map_or(0, |span| span.len());
        if depth > DEPTH_MAX || !importer.expansion.admit(length) {
            return None;
        }

        let evaluate = |inner: &Expression| self.evaluate(importer, inner, depth + 1);
        let element = |element: &Element| match element {
            Element::Literal(text) => Some(text.to_string()),
            Element::Interpolation(inner) => evaluate(&inner.expr)?.text(),
            Element::Directive(_) => None,
        };

        Some(match expression {
            Expression::Bool(flag) => TerraformValue::Text(flag.value().to_string()),
            Expression::Number(number) => TerraformValue::Text(number.value().to_string()),
            Expression::String(text) => TerraformValue::Text(text.value().clone()),
            Expression::Array(items) => TerraformValue::List(items.len()),
            Expression::Object(entries) => {
                let entries = entries.iter().map(|(key, value)| {
                    let key = match key {
                        ObjectKey::Ident(name) => name.as_str().to_owned(),
                        ObjectKey::Expression(key) => evaluate(key)?.text()?,
                    };
                    Some((key, evaluate(value.expr())))
                });
                TerraformValue::Map(entries.collect::<Option<_>>()?)
            }
            Expression::StringTemplate(parts) => {
                TerraformValue::Text(parts.iter().map(element).collect::<Option<_>>()?)
            }
            Expression::HeredocTemplate(heredoc) => {
                TerraformValue::Text(heredoc.template.iter().map(element).collect::<Option<_>>()?)
            }
            Expression::Parenthesis(inner) => evaluate(inner.inner())?,
            Expression::Conditional(choice) => match &*evaluate(&choice.cond_expr)?.text()? {
                "true" => evaluate(&choice.true_expr)?,
                _ => evaluate(&choice.false_expr)?,
            },
            Expression::FuncCall(call) => {
                let argument = |index| evaluate(call.args.get(index)?);
                match (call.name.name.as_str(), argument(0)) {
                    ("slice", _) => TerraformValue::List(
                        argument(2)?.number()?.checked_sub(argument(1)?.number()?)?,
                    ),
                    ("jsonencode", Some(value)) => value,
                    ("length", Some(TerraformValue::List(length))) => {
                        TerraformValue::Text(length.to_string())
                    }
                    ("file", Some(TerraformValue::Text(path))) => {
                        TerraformValue::Text(importer.read(&join_path(&self.0[0].name, &path))?)
                    }
                    _ => return None,
                }
            }
            Expression::Traversal(path) => {
                let root = path.expr.as_variable()?.as_str();
                let operators: Vec<_> =
                    path.operators.iter().map(|operator| operator.value()).collect();
                self.look_up(importer, root, &operators, depth + 1)?
            }
            _ => return None,
        })
    }

    /// The value of `var.x`, `local.x.y` or `aws_subnet.private[*].id`.
    fn look_up(
        &self,
        importer: &Importer<'_>,
        root: &str,
        operators: &[&TraversalOperator],
        depth: usize,
    ) -> Option<TerraformValue> {
        let [TraversalOperator::GetAttr(name), rest @ ..] = operators else { return None };
        let name = name.as_str();
        let evaluate = |inner: &Expression| self.evaluate(importer, inner, depth);
        let mut value = match (root, rest) {
            ("path", []) => TerraformValue::Text(".".to_owned()),
            ("local", _) => evaluate(self.blocks("locals").find_map(|block| block.get(name))?)?,
            ("var", _) => {
                let given =
                    importer.variable(&format!("TF_VAR_{name}")).or(importer.variable(name));
                let assigned = self.0.iter().rev().find_map(|file| file.body.get_attribute(name));
                let default = || {
                    self.blocks("variable")
                        .find(|variable| variable.label(0) == name)?
                        .get("default")
                };
                match given {
                    Some(text) => TerraformValue::Text(text),
                    None => evaluate(assigned.map(|attribute| &attribute.value).or_else(default)?)?,
                }
            }
            (kind, [TraversalOperator::FullSplat(_) | TraversalOperator::AttrSplat(_), ..]) => {
                return Some(TerraformValue::List(
                    evaluate(self.resource(kind, name)?.get("count")?)?.number()?,
                ));
            }
            _ => return None,
        };

        for operator in rest {
            let (TraversalOperator::GetAttr(key), TerraformValue::Map(entries)) = (operator, value)
            else {
                return None;
            };
            value = entries.into_iter().find(|(known, _)| known == key.as_str())?.1?;
        }
        Some(value)
    }
}
