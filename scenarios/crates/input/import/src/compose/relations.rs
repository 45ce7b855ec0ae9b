//! Checks services that refer to each other, use the same name or port, or have several replicas.
use std::ops::Range;

use cluster::RestartPolicy;
use machine::{SortedMap, SortedSet};
use report::finding_code::FindingCode;
use report::inspect::Severity::{Error, Information, Warning};

use super::Service;
use crate::image::ImageSoftware;
use crate::importer::{Importer, join_names};
use crate::interpolate::text_of;
use crate::yaml::YamlNode;

/// The maximum number of simulated replicas of a service.
const REPLICAS_MAX: usize = 16;

/// An entry of `depends_on`.
struct DependsOn<'y> {
    name: &'y str,
    span: &'y Range<usize>,
    condition: Option<&'y str>,
}

/// Checks `depends_on` (N01, N06). Returns the reason if Compose would not start the service.
pub(super) fn check_depends_on(
    importer: &mut Importer<'_>,
    service: &Service,
    services: &[Service],
) -> Option<String> {
    let depends = service.node.get("depends_on")?;
    let mut failure = None;
    let mut only_ordered = None;
    let items = depends.items().iter().filter_map(|item| {
        Some(DependsOn { name: item.text()?, span: &item.span, condition: None })
    });
    let keys = depends.entries().iter().map(|(key, settings)| DependsOn {
        name: &key.text,
        span: &key.span,
        condition: settings.get_text("condition"),
    });

    for DependsOn { name, span, condition } in items.chain(keys) {
        let Some(index) = find_service(importer, service, name, span, services) else { continue };
        if condition != Some("service_healthy") {
            if only_ordered.is_none() && services[index].has_server() {
                only_ordered = Some(span);
            }
        } else if !has_healthcheck(&services[index].node) {
            let message = format!(
                "the service waits for {name} to become healthy, but {name} has no healthcheck, \
                 so Compose never starts it"
            );
            let help = format!("give {name} a `healthcheck:`, or wait for `service_started`");
            importer.report(
                Error,
                FindingCode::DependsOnDoesNotWait,
                span,
                &service.name,
                message,
                help,
            );
            failure = Some(format!("dependency failed to start: {name} has no healthcheck"));
        }
    }

    if let Some(span) = only_ordered
        && service.is_deployed()
    {
        let message = "`depends_on` does not wait until the other services are ready";
        importer.remark(
            Information,
            FindingCode::DependsOnDoesNotWait,
            span,
            &service.name,
            message,
        );
    }
    failure
}

/// Returns the index of a referenced service, or reports N01 if it does not exist.
fn find_service(
    importer: &mut Importer<'_>,
    from: &Service,
    name: &str,
    span: &Range<usize>,
    services: &[Service],
) -> Option<usize> {
    let found = services.iter().position(|service| service.name == name);
    if found.is_none() {
        let message = format!("service `{}` refers to `{name}`, which does not exist", from.name);
        let known: Vec<&str> = services.iter().map(|service| &*service.name).collect();
        let help = format!("defined services: {}", join_names(&known));
        importer.refuse(FindingCode::UndeclaredResource, span, message, "undefined service", help);
    }
    found
}

fn has_healthcheck(node: &YamlNode) -> bool {
    let Some(check) = node.get("healthcheck") else { return false };
    let is_none = check.items_of("test").first().and_then(|first| first.text()) == Some("NONE");
    check.get_text("disable") != Some("true") && !is_none
}

/// N07: reports a broker without a restart policy.
pub(super) fn check_restart_policy(importer: &mut Importer<'_>, service: &Service) {
    if service.server != ImageSoftware::Kafka || !service.is_deployed() {
        return;
    }
    if service.container.restart_policy == RestartPolicy::No {
        let message = "no `restart:` policy, so Docker does not restart containers that exit";
        importer.remark(
            Warning,
            FindingCode::NoRestartPolicy,
            &service.span,
            &service.name,
            message,
        );
    }
}

/// Applies `links`: each adds an alias for the linked service on the networks that both services
/// share.
pub(super) fn apply_links(importer: &mut Importer<'_>, services: &mut [Service]) {
    for index in 0..services.len() {
        let service = services[index].clone();
        for item in service.node.items_of("links") {
            let Some(text) = text_of(importer, item) else { continue };
            let (name, alias) = text.split_once(':').unwrap_or((&text, &text));
            let Some(linked) = find_service(importer, &service, name, &item.span, services) else {
                continue;
            };
            for network in &mut services[linked].networks {
                let is_shared = service.networks.iter().any(|own| own.network == network.network);
                if is_shared && !network.aliases.iter().any(|known| known == alias) {
                    network.aliases.push(alias.to_owned());
                }
            }
            if alias != name {
                let message = format!(
                    "the link gives {name} the alias `{alias}`; in the simulation, all other \
                     services can use this alias too"
                );
                let help = "use the service name instead of a link";
                importer.report(
                    Information,
                    FindingCode::UnknownHost,
                    &item.span,
                    &service.name,
                    message,
                    help,
                );
            }
        }
    }
}

/// Replaces each service with its replicas. Reports N08 if the replicas would conflict.
pub(super) fn expand_replicas(importer: &mut Importer<'_>, services: Vec<Service>) -> Vec<Service> {
    let names: Vec<String> = services.iter().map(|service| service.name.clone()).collect();
    let mut expanded = Vec::new();
    for mut service in services {
        match replica_count(importer, &service) {
            0 => {
                service.inactive.get_or_insert("scaled to 0".to_owned());
                expanded.push(service);
            }
            1 => expanded.push(service),
            count => expanded.extend((1..=count).map(|number| replica(&service, number, &names))),
        }
    }
    expanded
}

fn replica_count(importer: &mut Importer<'_>, service: &Service) -> usize {
    let deployed = service.node.get("deploy").and_then(|deploy| deploy.get("replicas"));
    let Some(scale) = service.node.get("scale").or(deployed) else { return 1 };
    let text = text_of(importer, scale).unwrap_or_default();
    let count = match text.trim().parse::<usize>() {
        Ok(count) if count < 2 || !service.has_server() => return count.min(1),
        Ok(count) => count,
        Err(_) => {
            let message = format!("`{text}` is not a valid replica count");
            importer.refuse(
                FindingCode::ConflictingReplicas,
                &scale.span,
                message,
                "here",
                "use a number",
            );
            return 1;
        }
    };

    let ids = ["KAFKA_BROKER_ID", "KAFKA_CFG_BROKER_ID", "BROKER_ID", "NODE_ID"];
    let fixed_id = ids.iter().find_map(|name| service.variable(name)).filter(|id| id.value != "-1");
    let is_for_swarm =
        service.node.items_of("ports").iter().any(|port| port.get_text("mode") == Some("host"));
    let (problem, help) = if is_for_swarm {
        let help = "pass one file per machine, with that broker's id and addresses";
        ("target a Docker swarm, which is not simulated".to_owned(), help)
    } else if service.server != ImageSoftware::Kafka {
        (
            "would all be the same server".to_owned(),
            "define one service per server, each with its own id",
        )
    } else if let Some(id) = fixed_id {
        let help = "define one service per broker, or remove its id";
        (format!("would all be broker {}", id.value), help)
    } else if service.container_name.is_some() {
        ("would have the same `container_name`".to_owned(), "remove it")
    } else if service.ports.iter().any(|port| port.host_port.is_some()) {
        let help = "publish only the container's port: `\"9092\"`";
        ("would publish the same port on the Docker host".to_owned(), help)
    } else if count > REPLICAS_MAX {
        (format!("exceed the simulation limit of {REPLICAS_MAX}"), "reduce the number of replicas")
    } else {
        return count;
    };

    let message = format!("{count} replicas of `{}` {problem}", service.name);
    importer.refuse(FindingCode::ConflictingReplicas, &scale.span, message, "more than one", help);
    1
}

/// Creates a replica with a unique name. Every replica also gets the service name as a network
/// alias.
fn replica(service: &Service, number: usize, names: &[String]) -> Service {
    let mut name = format!("{}-{number}", service.name);
    while names.contains(&name) {
        name.push_str("-copy");
    }
    let mut copy = Service { name, ..service.clone() };
    for network in &mut copy.networks {
        network.aliases.push(service.name.clone());
    }
    copy
}

/// N05, N08: a container whose host port or name is already in use does not start.
pub(super) fn check_conflicts(importer: &mut Importer<'_>, services: &mut [Service]) {
    let mut ports: SortedMap<u16, String> = SortedMap::new();
    let mut names: SortedMap<String, String> = SortedMap::new();
    for service in services.iter_mut().filter(|service| service.inactive.is_none()) {
        for port in &service.ports {
            let Some(host_port) = port.host_port else { continue };
            let first = ports.entry(host_port).or_insert_with(|| service.name.clone());
            if *first != service.name {
                let message = format!("host port {host_port} is already allocated by {first}");
                let help =
                    format!("publish a different host port: `\"PORT:{}\"`", port.container_port);
                importer.report(
                    Error,
                    FindingCode::SharedPublishedPort,
                    &port.span,
                    &service.name,
                    message,
                    help,
                );
                service.startup_failure = Some(format!("port is already allocated: {host_port}"));
            }
        }
        let Some(name) = &service.container_name else { continue };
        let first = names.entry(name.value.clone()).or_insert_with(|| service.name.clone());
        if *first != service.name {
            let message = format!("container name `{}` is already in use by {first}", name.value);
            let help = "give each container a unique name, or remove `container_name`";
            importer.refuse(
                FindingCode::ConflictingReplicas,
                &name.span,
                message,
                "duplicate",
                help,
            );
        }
    }
}

/// The lowest host port that Docker assigns automatically (`net.ipv4.ip_local_port_range`).
const CHOSEN_PORT_MIN: u16 = 32_768;

/// Assigns a free host port to each mapping that has none (`"9092"`), as Docker does.
pub(super) fn choose_host_ports(services: &mut [Service]) {
    let ports = services.iter().flat_map(|service| &service.ports);
    let taken: SortedSet<u16> = ports.filter_map(|port| port.host_port).collect();
    let mut free = (CHOSEN_PORT_MIN..u16::MAX).filter(|port| !taken.contains(port));
    for service in services.iter_mut().filter(|service| service.inactive.is_none()) {
        for port in service.ports.iter_mut().filter(|port| port.host_port.is_none()) {
            port.host_port = free.next();
            port.is_chosen_by_docker = true;
        }
    }
}

/// The reason why the service is not started by default. `COMPOSE_PROFILES` activates profiles.
pub(super) fn missing_profile(importer: &Importer<'_>, node: &YamlNode) -> Option<String> {
    let active = importer.variable("COMPOSE_PROFILES").unwrap_or_default();
    let profiles: Vec<&str> =
        node.items_of("profiles").iter().filter_map(|profile| profile.text()).collect();
    let first = profiles.first()?;
    if active.split(',').map(str::trim).any(|name| name == "*" || profiles.contains(&name)) {
        return None;
    }
    Some(format!("only started with `--profile {first}`"))
}
