//! Reads the services in a compose file: images, variables, networks, ports and mounts. Anything
//! that Compose rejects aborts the import. The `images` module determines how each image uses the
//! variables.

mod commands;
mod container;
mod environment;
mod fields;
mod merge;
mod networking;
mod relations;

use std::ops::Range;
use std::rc::Rc;

use cluster::Container;
use report::finding_code::FindingCode;
use report::inspect::Severity::Warning;

use super::command_line::CommandLine;
use super::image::{Image, ImageSoftware};
use super::importer::{Importer, Located};
use super::interpolate::{empty_variable, field_text, located_field};
use super::startup::{ContainerSpec, Mount, Startup, Variable};
use super::yaml::{YamlKey, YamlNode};

pub(super) use merge::{DEFAULT_NAMES, load_compose_files};

#[derive(Clone, Debug)]
pub(super) struct Service {
    pub name: String,
    /// The location of the name.
    pub span: Range<usize>,
    node: Rc<YamlNode>,
    /// Empty if the service has no `image:`.
    pub image: Image,
    /// The servers that the container runs, or appears to run.
    pub server: ImageSoftware,
    command: Option<CommandLine>,
    pub startup: Startup,
    /// The location of `build:` or of the image, falling back to the service name.
    pub image_span: Range<usize>,
    pub environment: Vec<Variable>,
    pub missing_env_files: Vec<Located<String>>,
    /// Empty with `network_mode: host`.
    pub networks: Vec<NetworkAttachment>,
    /// Whether the service has `network_mode: host`.
    pub uses_host_network: bool,
    pub container_name: Option<Located<String>>,
    pub hostname: Option<Located<String>>,
    pub ports: Vec<PortMapping>,
    pub mounts: Vec<Mount>,
    pub container: Container,
    /// The reason why the service is not started by default: an inactive profile, or a scale of 0.
    pub inactive: Option<String>,
    /// The reason why Compose cannot start the container.
    pub startup_failure: Option<String>,
}

#[derive(Clone, Debug)]
pub(super) struct NetworkAttachment {
    pub network: String,
    pub aliases: Vec<String>,
}

#[derive(Clone, Debug)]
pub(super) struct PortMapping {
    /// `None` if Docker picks the host port and none has been assigned yet.
    pub host_port: Option<u16>,
    pub container_port: u16,
    pub is_chosen_by_docker: bool,
    pub span: Range<usize>,
}

impl Service {
    /// Returns a variable if it is set and not empty.
    pub fn variable(&self, name: &str) -> Option<&Variable> {
        self.environment.iter().find(|variable| variable.name == name && !variable.value.is_empty())
    }

    /// Returns the first of these variables that is set.
    pub fn first_variable(&self, names: &[&str]) -> Option<&Variable> {
        names.iter().find_map(|name| self.variable(name))
    }

    /// Whether the container includes ZooKeeper or Kafka.
    fn has_server(&self) -> bool {
        self.server != ImageSoftware::Other
    }

    /// Whether this service runs a ZooKeeper server or broker in the simulation.
    pub fn is_deployed(&self) -> bool {
        self.has_server() && self.inactive.is_none()
    }
}

/// Reads all services. Anything that Compose rejects is added to `importer.errors`.
pub(super) fn read_services(importer: &mut Importer<'_>, root: &YamlNode) -> Vec<Service> {
    fields::check_top_level(importer, root);
    let nodes = root.entries_of("services");
    let mut services: Vec<Service> =
        nodes.iter().map(|(key, node)| read_service(importer, root, key, node)).collect();
    for index in 0..services.len() {
        services[index].startup_failure =
            relations::check_depends_on(importer, &services[index], &services);
        relations::check_restart_policy(importer, &services[index]);
        commands::check_commands(importer, &services[index]);
        fields::check_service_fields(importer, &services[index]);
    }
    relations::apply_links(importer, &mut services);
    let mut services = relations::expand_replicas(importer, services);
    relations::check_conflicts(importer, &mut services);
    relations::choose_host_ports(&mut services);
    services
}

fn read_service(
    importer: &mut Importer<'_>,
    root: &YamlNode,
    key: &YamlKey,
    node: &Rc<YamlNode>,
) -> Service {
    let name = key.text.to_string();
    if !node.is_null() && node.entries().is_empty() {
        let message = format!("service `{name}` is not a mapping");
        importer.refuse(
            FindingCode::MisplacedKey,
            &node.span,
            message,
            "here",
            "give it at least an `image:`",
        );
    }

    let mode = field_text(importer, node, "network_mode");
    let uses_host_network = mode.as_deref() == Some("host");
    if let Some(mode) = &mode
        && !uses_host_network
    {
        let message =
            format!("`network_mode: {mode}` is not modelled: the default network is used");
        let help = "use `networks:`, or `network_mode: host`";
        importer.report(Warning, FindingCode::UndeclaredResource, &key.span, &name, message, help);
    }

    let image = located_field(importer, node, "image");
    let container_name = located_field(importer, node, "container_name");
    let hostname = located_field(importer, node, "hostname");

    let mut image_span = image.as_ref().map_or(&key.span, |image| &image.span).clone();
    let mut image = Image::parse(image.as_ref().map_or("", |image| &image.value));
    if let Some((build, _)) = node.entry("build").filter(|(_, build)| !build.is_null()) {
        image = image.into_built();
        image_span = build.span.clone();
    }

    let (environment, missing_env_files) = environment::read_environment(importer, &name, node);
    let command = commands::read_command(importer, node);
    let ports = networking::read_ports(importer, &name, node);
    let mounts = networking::read_mounts(importer, root, node);
    let spec = ContainerSpec {
        name: &name,
        image: &image,
        image_span: &image_span,
        command: command.as_ref(),
        variables: &environment,
        mounts: &mounts,
        ports: ports.iter().map(|port| port.container_port).collect(),
    };
    let startup = spec.startup(importer);
    let server = spec.server(importer, &startup);

    let service = Service {
        missing_env_files,
        environment,
        networks: if uses_host_network {
            Vec::new()
        } else {
            networking::read_networks(importer, root, node)
        },
        ports,
        mounts,
        container: container::read_container(importer, &name, node),
        inactive: relations::missing_profile(importer, node),
        server,
        command,
        startup,
        image,
        image_span,
        span: key.span.clone(),
        node: node.clone(),
        name,
        uses_host_network,
        container_name,
        hostname,
        startup_failure: None,
    };
    check_image(importer, &service);
    service
}

/// Y06, V03: image references that Docker rejects, and images that cannot be pulled.
fn check_image(importer: &mut Importer<'_>, service: &Service) {
    let image = &service.image;
    let span = &service.image_span;
    if image.is_malformed() {
        let message =
            format!("`{}` is not a valid image name: invalid reference format", image.text);
        let help =
            "a variable in the name is empty: set it with `export`, with `--env`, or in `.env`";
        let span = empty_variable(importer, span).unwrap_or(span.clone());
        return importer.refuse(
            FindingCode::UnsetVariable,
            &span,
            message,
            "rejected by Docker",
            help,
        );
    }
    if let Some((message, help)) = image.replacement()
        && service.inactive.is_none()
    {
        let (code, name) = (FindingCode::MissingImage, &service.name);
        if service.has_server() {
            importer.report_unsimulated(code, span, name, message, help);
        } else {
            importer.report(Warning, code, span, name, message, help);
        }
    }
}
