//! Declares nodes by rendering a role's `server.properties` and `zoo.cfg` templates for each host.

use std::ops::Range;
use std::path::Path;

use broker::config::is_broker_key;
use cluster::{Broker, Property};
use kafka_wire::release::KafkaRelease;
use report::finding_code::FindingCode;
use report::origin::Location;

use super::inventory::{Inventory, Variables, read_variables, variables_in};
use super::jinja::{HostVariables, UNKNOWN};
use super::{HashBehaviour, PlacedNode, PlayVariables, hosts_with};
use crate::connect_string::{server_addresses, split_chroot};
use crate::declared::{
    DeclaredCluster, DeclaredRole, GENERATED_ID, SNAPSHOT_HELP, is_generated_key,
};
use crate::image::DetectedVersion;
use crate::imported::ListedController;
use crate::importer::{Importer, join_names, join_path};
use crate::name_resolution::is_loopback;
use crate::{Source, properties, yaml};

/// The `zoo.cfg` settings that affect failures.
const ZOOKEEPER_KEYS: [&str; 5] =
    ["tickTime", "initLimit", "syncLimit", "minSessionTimeout", "maxSessionTimeout"];
/// Words that mark an inventory group with `kafka` in its name as something other than brokers.
const OTHER_SERVICES: [&str; 11] = [
    "client",
    "connect",
    "controller",
    "exporter",
    "manager",
    "mirror",
    "rest",
    "schema",
    "ui",
    "zk",
    "zookeeper",
];

struct Template<'s> {
    source: &'s Source,
    /// The start of the file.
    start: Range<usize>,
    /// What the file configures, judging by its name and keys.
    role: DeclaredRole,
}

/// The play that installs a template.
#[derive(Default)]
struct Play {
    hosts: Vec<String>,
    /// The path of its playbook.
    playbook: Option<String>,
    variables: Variables,
    /// The variables in its entry for the template's role, which override the role's own.
    role_parameters: Variables,
}

pub fn declare(
    importer: &mut Importer<'_>,
    inventory: &Inventory,
    playbooks: &[&Source],
    sources: &[&Source],
) -> Option<(DeclaredCluster, Vec<PlacedNode>)> {
    let mut nodes: Vec<PlacedNode> = Vec::new();
    let mut version = None;
    for source in sources {
        let template = Template::new(importer, source);
        let play = template.play(importer, inventory, playbooks)?;
        let mut of_role = |kind| read_variables(importer, &join_path(&source.name, kind));
        let overrides = [play.variables, of_role("../vars"), play.role_parameters];
        let variables = PlayVariables {
            defaults: of_role("../defaults"),
            overrides: overrides.into_iter().flatten().collect(),
            playbook: play.playbook,
        };
        let hosts = hosts_with(importer, inventory, &variables, HashBehaviour::Replace);
        for (number, host) in (1..).zip(&play.hosts) {
            let scope = HostVariables::new(&hosts, host);
            nodes.push(template.node(importer, &scope, host, number)?);
            version = version
                .or(kafka_version(&scope).filter(|_| template.role != DeclaredRole::ZooKeeper));
        }
    }

    let Some(first) = nodes.iter().find(|placed| placed.node.role.is_broker()) else {
        let help = format!("pass the template of `server.properties` too, or {SNAPSHOT_HELP}");
        let base = importer.add_file(&sources[0].name, &sources[0].text);
        importer.refuse(
            FindingCode::NoCluster,
            &(base..base),
            "these templates describe no broker",
            "",
            help,
        );
        return None;
    };

    let (location, settings) = (first.node.location.clone(), first.node.settings.clone());
    let version = version.unwrap_or(DetectedVersion::assumed(3, 9, 1));
    let mut declared = DeclaredCluster::new(version, location);
    declared.has_dynamic_voters =
        settings.iter().any(|line| line.key.ends_with("bootstrap.servers"));
    add_listed_voters(importer, &mut nodes, &settings, &declared)?;
    Some((declared, nodes))
}

/// The version in one of the variables that roles commonly use for it.
fn kafka_version(scope: &HostVariables) -> Option<DetectedVersion> {
    let value = ["kafka_version", "kafkaversion"].into_iter().find_map(|name| scope.get(name))?;
    // The value may start with the Scala version, as in `2.13-3.5.0`.
    DetectedVersion::parse(value.to_string().rsplit('-').next()?)
        .filter(|version| !version.is_at_least(5, 0))
}

/// Adds the ZooKeeper servers or controllers that the brokers list, if no template describes them.
fn add_listed_voters(
    importer: &mut Importer<'_>,
    nodes: &mut Vec<PlacedNode>,
    settings: &[Property],
    declared: &DeclaredCluster,
) -> Option<()> {
    let setting = |key: &str| Some(&*settings.iter().rfind(|line| line.key == key)?.value);
    let (role, listed): (DeclaredRole, Vec<(&str, Option<i32>)>) = match setting("process.roles") {
        Some(_) => (
            DeclaredRole::Controller,
            ListedController::all(&setting)
                .into_iter()
                .map(|voter| (voter.host, voter.id))
                .collect(),
        ),
        None => {
            let connect = split_chroot(setting("zookeeper.connect").unwrap_or_default()).0;
            (
                DeclaredRole::ZooKeeper,
                server_addresses(connect).map(|(host, _)| (host, None)).collect(),
            )
        }
    };

    let location = &declared.location;
    let is_vague = listed.iter().any(|(host, _)| host.is_empty() || host.contains(UNKNOWN));
    let is_local = listed.iter().any(|(host, _)| is_loopback(host)) && nodes.len() > 1;
    let described = nodes.iter().filter(|placed| placed.node.role != DeclaredRole::Broker).count();
    if is_local
        || is_vague
        || (described > 0 && role == DeclaredRole::Controller && listed.len() != described)
    {
        importer.leave_out(location, "cannot confirm that all brokers use the same quorum");
    }

    if described > 0 {
        return Some(());
    }
    if listed.is_empty() || is_vague {
        let message = "cannot determine the brokers' ZooKeeper servers or controllers";
        let help = format!("pass their template too, or {SNAPSHOT_HELP}");
        let error = crate::file_error(FindingCode::NoCluster, &location.path, message);
        importer.errors.push(cluster::diagnostic::Diagnostic { help: Some(help), ..error });
        return None;
    }

    let hosts: Vec<&str> = listed.iter().map(|(host, _)| *host).collect();
    let message = format!("no template for {}: assuming the usual settings", join_names(&hosts));
    importer.assume(location, message);

    for (number, (host, id)) in (1..).zip(listed) {
        let unused = if role == DeclaredRole::Controller { 1_000 + number } else { number };
        let mut placed = PlacedNode::new(host, id.unwrap_or(unused), role, location);
        if role == DeclaredRole::Controller {
            placed
                .node
                .settings
                .extend(settings.iter().filter(|line| line.key != "broker.rack").cloned());
        }
        nodes.push(placed);
    }
    Some(())
}

/// Finds the plays that apply a role.
fn plays_in(
    importer: &mut Importer<'_>,
    inventory: &Inventory,
    playbook: &Source,
    role: &str,
) -> Vec<Play> {
    let root = yaml::parse(&playbook.text, 0).ok().and_then(|mut documents| documents.pop());
    let mut found = Vec::new();
    for play in root.iter().flat_map(|root| root.items()) {
        for entry in play.items_of("roles") {
            let name = entry.text().or(entry.get_text("role")).or(entry.get_text("name"));
            if name.and_then(|name| name.rsplit('/').next()) != Some(role) {
                continue;
            }
            let mut variables = play.get("vars").map(|node| variables_in(node)).unwrap_or_default();
            for file in play.items_of("vars_files").iter().filter_map(|file| file.text()) {
                if file.contains("{{") {
                    let message = format!("the variables in `{file}` are not read");
                    importer.leave_out(&Location::line(&playbook.name, 1), message);
                }
                variables.extend(read_variables(importer, &join_path(&playbook.name, file)));
            }
            let parameters = entry.get("vars").into_iter().chain([entry]);
            found.push(Play {
                hosts: inventory.hosts_in(play.get_text("hosts").unwrap_or_default()),
                playbook: Some(playbook.name.clone()),
                variables,
                role_parameters: parameters.flat_map(|node| variables_in(node)).collect(),
            });
        }
    }
    found
}

impl<'s> Template<'s> {
    fn new(importer: &mut Importer<'_>, source: &'s Source) -> Self {
        let base = importer.add_file(&source.name, &source.text);
        let name = Path::new(&source.name).file_name().unwrap_or_default().to_string_lossy();
        let role = if source.text.contains("dataDir") || name.starts_with("zoo") {
            DeclaredRole::ZooKeeper
        } else if name.contains("controller") {
            DeclaredRole::Controller
        } else {
            DeclaredRole::Broker
        };
        Self { source, start: base..base, role }
    }

    /// The name of the role to which this template belongs.
    fn role_name(&self) -> Option<String> {
        let path =
            std::path::absolute(&self.source.name).unwrap_or(self.source.name.clone().into());
        Some(path.parent()?.parent()?.file_name()?.to_str()?.to_owned())
    }

    /// Finds the play in the playbooks, or else guesses its hosts from the group names.
    fn play(
        &self,
        importer: &mut Importer<'_>,
        inventory: &Inventory,
        playbooks: &[&Source],
    ) -> Option<Play> {
        let role = self.role_name().unwrap_or_default();
        let plays = playbooks.iter().flat_map(|book| plays_in(importer, inventory, book, &role));
        let mut plays: Vec<Play> = plays.collect();
        if plays.len() > 1 {
            let message = format!("several plays apply the role `{role}`; only the first is read");
            importer.leave_out(&self.start, message);
        }

        if plays.first().is_some_and(|play| !play.hosts.is_empty()) {
            return Some(plays.swap_remove(0));
        }
        if !role.is_empty() && playbooks.iter().any(|book| book.text.contains(&role)) {
            let message = format!(
                "the playbook's variables are not read, because it has no play that lists \
                 `{role}` under `roles` for a single group"
            );
            importer.leave_out(&self.start, message);
        }

        // No play gives the hosts. Guess them, but only if all likely groups agree.
        let is_match = |group: &&str| {
            let group = group.to_lowercase();
            let has = |words: &[&str]| words.iter().any(|word| group.contains(word));
            match self.role {
                DeclaredRole::ZooKeeper => has(&["zk", "zookeeper"]),
                DeclaredRole::Controller => has(&["controller"]),
                _ => has(&["kafka", "broker"]) && !has(&OTHER_SERVICES),
            }
        };
        let groups: Vec<&str> = inventory.group_names().filter(is_match).collect();
        let hosts = groups.first().map(|group| inventory.hosts_in(group)).unwrap_or_default();
        if hosts.is_empty() || groups.iter().any(|group| inventory.hosts_in(group) != hosts) {
            let message = "cannot determine which hosts this template is for";
            importer.refuse(
                FindingCode::NoCluster,
                &self.start,
                message,
                "",
                "pass the playbook that applies its role",
            );
            return None;
        }

        let message = format!(
            "this template is assumed to be for group `{}`, in a play that sets no variables",
            groups[0]
        );
        importer.assume(&self.start, message);
        // A playbook is usually next to the `roles` directory.
        let playbook =
            self.source.name.rfind("roles/").map(|at| &self.source.name[..at + "roles".len()]);
        Some(Play { hosts, playbook: playbook.map(str::to_owned), ..Play::default() })
    }

    /// The span of the first mention of a key.
    fn span_of(&self, key: &str) -> Range<usize> {
        let text = &self.source.text;
        let offset = text.find(&format!("\n{key}")).map_or(0, |newline| newline + 1);
        self.start.start + offset..self.start.start + offset
    }

    /// Renders the template for the `number`th host of its group.
    fn node(
        &self,
        importer: &mut Importer<'_>,
        scope: &HostVariables,
        host: &str,
        number: i32,
    ) -> Option<PlacedNode> {
        let text = self.render(importer, scope, host)?;

        let mut settings = Vec::new();
        for entry in properties::parse(&text) {
            let (key, value) = (entry.key.trim(), entry.value.trim());
            let span = self.span_of(key);
            let is_id = matches!(key, "broker.id" | "node.id");
            if (is_id && value.parse::<i32>().is_err())
                || (key == "process.roles" && value.contains(UNKNOWN))
            {
                let message = format!("cannot determine `{key}` for {host}");
                let help =
                    format!("pass the playbook that defines its variables, or {SNAPSHOT_HELP}");
                importer.refuse(FindingCode::UnsetVariable, &span, message, "", help);
                return None;
            } else if !value.contains(UNKNOWN) || is_generated_key(key) {
                settings.push(Property::new(key, value, importer.origin(&span)));
            } else if is_broker_key(key) || ZOOKEEPER_KEYS.contains(&key) {
                let message = format!("`{key}` is ignored because its value cannot be determined");
                importer.leave_out_setting(&span, key, message);
            }
        }

        let location = importer.location(&self.start);
        if self.role == DeclaredRole::ZooKeeper {
            let servers = settings.iter().filter(|line| line.key.starts_with("server."));
            if number
                > servers.filter(|line| !line.value.contains("observer")).count().max(1) as i32
            {
                importer.leave_out(&location, "this template does not list every host as a voter");
            }
            settings.retain(|line| ZOOKEEPER_KEYS.contains(&&*line.key));
            let mut placed = PlacedNode::new(host, number, DeclaredRole::ZooKeeper, &location);
            placed.node.settings = settings;
            return Some(placed);
        }

        let broker = Broker { properties: settings, ..Broker::new(host, KafkaRelease::LATEST) };
        let role = DeclaredRole::of(broker.list("process.roles")).unwrap_or(DeclaredRole::Broker);
        let unset = if broker.is_kraft() { number } else { GENERATED_ID };
        let id = broker.id().filter(|id| *id >= 0).unwrap_or(unset);
        let mut placed = PlacedNode::new(host, id, role, &location);
        placed.address = Some(broker.client_address()).filter(|address| !address.contains(UNKNOWN));
        placed.node.settings = broker.properties;
        Some(placed)
    }

    fn render(
        &self,
        importer: &mut Importer<'_>,
        scope: &HostVariables,
        host: &str,
    ) -> Option<String> {
        let template = &self.source.text;
        let text = scope.render(template).inspect_err(|error| {
            let before = template.split_inclusive('\n').take(error.line().unwrap_or(1) - 1);
            let at = self.start.start + before.map(str::len).sum::<usize>();
            let message = format!(
                "cannot render this template for {host}: {}",
                error.detail().map_or(error.kind().to_string(), str::to_owned)
            );
            importer.refuse(FindingCode::UnsetVariable, &(at..at), message, "", SNAPSHOT_HELP);
        });
        // An unknown value in a condition or a loop may have changed which lines there are.
        let statements = || template.split("{%").skip(1).filter_map(|rest| rest.split("%}").next());
        for name in scope.undefined() {
            if statements().any(|statement| statement.contains(&name)) {
                importer.leave_out(&self.start, format!("no file defines the variable `{name}`"));
            }
        }
        text.ok()
    }
}
