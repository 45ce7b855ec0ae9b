//! Reads the services in a compose file: images, variables, networks, ports and mounts. Anything
//! that Compose rejects aborts the import. The `images` module determines how each image uses the
//! variables.

mod commands;
mod container;
mod dockerfile;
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

use super::image::{Image, ImageSoftware, Vendor};
use super::importer::{Importer, Located};
use super::interpolate::{empty_variable, field_text, located_field};
use super::storage_tool::FormatArguments;
use super::yaml::{YamlKey, YamlNode};

pub(super) use merge::load_compose_files;

#[derive(Clone, Debug)]
pub(super) struct Service {
    pub name: String,
    /// The location of the name.
    pub span: Range<usize>,
    node: Rc<YamlNode>,
    /// The image, or the base image for a service with `build:`. Empty if neither is known.
    pub image: Image,
    /// The servers in the container.
    pub server: ImageSoftware,
    /// The servers that the command starts directly, bypassing the image's start scripts.
    pub script_starts: Vec<ScriptStart>,
    pub format_command: Option<FormatCommand>,
    /// The location of `build:`, if its Dockerfile cannot be read.
    pub unknown_build: Option<Range<usize>>,
    /// The location of the image, falling back to the service name.
    pub image_span: Range<usize>,
    pub environment: Vec<Variable>,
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
    /// The program that the service runs instead of the server in its image.
    pub other_program: Option<String>,
    /// The reason why Compose cannot start the container.
    pub startup_failure: Option<String>,
}

/// A server that is started with a script from the Kafka distribution.
#[derive(Clone, Debug)]
pub(super) struct ScriptStart {
    /// ZooKeeper or Kafka.
    pub server: ImageSoftware,
    /// The config file's path in the container, as the Compose file gives it.
    pub config_file: String,
    /// The `--override KEY=VALUE` arguments.
    pub overrides: Vec<(String, String)>,
    /// The settings that the command writes to the file before it starts the server. `None` if they
    /// cannot be determined.
    pub written_lines: Option<Vec<(String, String)>>,
    /// Whether `written_lines` replace the file's content.
    pub replaces_file: bool,
    /// The environment variables that the command references.
    pub variables: Vec<String>,
    /// The location of the command.
    pub span: Range<usize>,
}

/// A call to `kafka-storage format` in a container's command.
#[derive(Clone, Debug)]
pub(super) struct FormatCommand {
    pub arguments: FormatArguments,
    pub config_file: String,
    /// Whether the container exits if the disk is already formatted.
    pub fails_if_formatted: bool,
}

/// An environment variable in the container.
#[derive(Clone, Debug)]
pub(super) struct Variable {
    pub name: String,
    pub value: String,
    /// The location of the name.
    pub span: Range<usize>,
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

/// A volume or a file mounted into the container.
#[derive(Clone, Debug)]
pub(super) struct Mount {
    /// A volume's name or a path; `None` for an anonymous volume.
    pub source: Option<String>,
    /// The path in the container, without a trailing slash.
    pub target: String,
    pub span: Range<usize>,
}

/// Whether `path` is `directory` or is below it.
pub(super) fn is_within(path: &str, directory: &str) -> bool {
    path.strip_prefix(directory).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

impl Mount {
    /// Whether the mount covers this container directory.
    pub fn contains(&self, directory: &str) -> bool {
        is_within(directory, &self.target)
    }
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

    /// Whether a custom command, Dockerfile or mounted script may change how the image starts.
    pub fn has_own_scripts(&self) -> bool {
        ["build", "command", "entrypoint"].iter().any(|field| self.node.at(field).is_some())
            || self.mounts.iter().any(|mount| mount.target.contains("/docker/"))
    }

    /// Whether the container includes ZooKeeper or Kafka.
    fn has_server(&self) -> bool {
        self.server != ImageSoftware::Other
    }

    /// Whether this service runs a ZooKeeper server or broker in the simulation.
    fn is_deployed(&self) -> bool {
        self.has_server() && self.inactive.is_none() && self.other_program.is_none()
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

    let built = dockerfile::read_build(importer, node);
    let build = node.entry("build").filter(|(_, build)| !build.is_null());
    let unknown_build = if built.is_none() { build.map(|(key, _)| key.span.clone()) } else { None };
    let image_span = match (&built, build, &image) {
        (Some(_), Some((key, _)), _) => key.span.clone(),
        (_, _, Some(image)) => image.span.clone(),
        _ => key.span.clone(),
    };
    let image = match &built {
        Some(built) => Image::parse(&built.base),
        None => Image::parse(image.as_ref().map_or("", |image| &image.value)),
    };

    let of_image = built.map(|built| built.variables).unwrap_or_default();
    let environment = environment::read_environment(importer, &name, node, of_image);
    let script_starts = commands::script_starts(importer, node, &environment);

    let service = Service {
        format_command: commands::format_command(importer, node, &environment),
        environment,
        networks: if uses_host_network {
            Vec::new()
        } else {
            networking::read_networks(importer, root, node)
        },
        ports: networking::read_ports(importer, &name, node),
        mounts: networking::read_mounts(importer, root, node),
        container: container::read_container(importer, &name, node),
        inactive: relations::missing_profile(importer, node),
        other_program: commands::other_program(importer, node),
        server: match script_starts.as_slice() {
            // The name of an unknown image does not prove that it contains a server.
            [] if image.vendor == Vendor::Unknown => ImageSoftware::Other,
            [] => image.server,
            [only] => only.server,
            _ => ImageSoftware::Both,
        },
        script_starts,
        unknown_build,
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
        importer.report_unsimulated(FindingCode::MissingImage, span, &service.name, message, help);
    }
}
