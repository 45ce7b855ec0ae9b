//! `rehearsal up`: runs the simulator's Kafka and ZooKeeper implementations on real sockets and
//! files, for real clients. Nothing is simulated, and no invariants are checked.

mod control;
mod ctl;
mod data_format;
mod log_output;
mod metrics;
mod settings;

use std::collections::BTreeMap;
use std::fs::{DirBuilder, File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::mpsc::channel;
use std::time::Duration;

use clap::{Args, ValueHint};
use live::{DiskFailure, LiveCluster, LiveNodeExit, NodeFaults, NodeSpec, Options};
use local_cluster::error::UpError;
use local_cluster::nodes::{AddressArgs, LocalNode, Nodes, local};
use local_cluster::ready::ExpectedCluster;
use local_cluster::registry;
use local_cluster::security;
use local_cluster::security::SecurityArgs;
use local_cluster::settings::ClusterSettings;
use scenario::kafka_variant::KafkaVariant;

use crate::diagnostics;
use crate::http::HttpServer;
use crate::json::{self, ObjectType};
use crate::output::{Kind, OutputArgs, Outputs};
use crate::terminal::{self, Exit};
use control::ControlInterface;
pub use ctl::{CtlArgs, ctl};
use metrics::MetricsArgs;
use settings::SettingsArgs;

const EXAMPLES: &str = "\
Examples:
  # Start three controllers and three brokers on free ports
  rehearsal up

  # Start ZooKeeper on ports 2181 to 2183 and Kafka 2.5 brokers on 2184 to 2186
  rehearsal up --kafka-version 2.5-zookeeper --port 2181

  # Start only ZooKeeper, with a persistent data directory
  rehearsal up --zookeepers 3 --brokers 0 --port 2181 --data ./zk

  # Start a minimal cluster, and create a topic with six partitions
  rehearsal up --controllers 1 --brokers 1 --kafka-port 9092 --topic orders:6

  # Override broker configs, and assign a rack to each broker
  rehearsal up --set num.partitions=4 --set auto.create.topics.enable=false \\
      --racks a,b,c

  # Use the brokers, settings and topics from your own cluster files
  rehearsal up --cluster docker-compose.yml

  # Enable SASL_SSL, and write client config files for Java and librdkafka
  rehearsal up --tls --user alice:secret

  # Accept clients from containers on this machine
  rehearsal up --kafka-port 9092 --host 0.0.0.0 \\
      --advertised-host host.docker.internal

  # Enable debug logging, and keep the records across restarts
  RUST_LOG=debug rehearsal up --data ./cluster

The command prints the client addresses and `ready` once the cluster is usable,
and runs until Ctrl-C or SIGTERM. Use `rehearsal ctl` to inject faults.";

#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub struct UpArgs {
    #[command(flatten)]
    settings: SettingsArgs,
    #[command(flatten)]
    addresses: AddressArgs,
    #[command(flatten)]
    security: SecurityArgs,
    #[command(flatten)]
    metrics: MetricsArgs,
    /// Data directory for all nodes [default: a new temporary directory]
    #[arg(long, value_name = "DIR", value_hint = ValueHint::DirPath)]
    data: Option<PathBuf>,
    /// Write the addresses to this file once the cluster is ready
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    ready_file: Option<PathBuf>,
    /// Print results and errors as JSON, one object per line
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    output: OutputArgs,
}

/// How long a node may take to shut down before it is killed.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);
/// A node that exits is restarted after this delay, up to `RESTARTS_MAX` times.
const RESTART_DELAY: Duration = Duration::from_millis(500);
const RESTARTS_MAX: u32 = 20;

/// Starts the cluster and runs it until the process receives a signal to stop.
pub fn up(args: &UpArgs) -> Exit {
    if let Err(invalid) = log_output::start() {
        diagnostics::print_message(&invalid.to_string(), Some(logging::InvalidDirective::HELP));
        return Exit::Unusable;
    }
    serve(args).unwrap_or_else(|UpError { message, help }| {
        diagnostics::print_message(&message, help.as_deref());
        Exit::Unusable
    })
}

fn serve(args: &UpArgs) -> Result<Exit, UpError> {
    let settings = args.settings.resolve()?;
    let security = args.security.resolve(&args.settings.set)?;
    let is_kraft = settings.kafka_variant.is_kraft;
    if security.is_enabled() && settings.brokers.is_empty() {
        return Err("TLS and SASL require at least one broker".into());
    }

    let mut live = LiveCluster::new(Options::default());
    let nodes = Nodes::configure(&settings, &args.addresses, &security, &mut live)?;
    let metrics_server = args.metrics.bind(args.addresses.host)?;

    let mut outputs = Outputs::new(args.output, settings.input_files.clone()).with_json(args.json);
    if let Some(directory) = &args.data {
        outputs.directory(directory)?;
    }
    let ready_file = outputs.optional(args.ready_file.as_deref(), Kind::ReadyFile)?;

    let directory = data_directory(args.data.as_deref())?;
    if !args.output.force {
        check_no_foreign_files(&directory)?;
    }
    data_format::check(&directory)?;
    let _lock = lock_directory(&directory)?;
    check_earlier_cluster(&directory, &settings)?;
    data_format::record(&directory)?;
    if let Some(file) = &ready_file {
        file.remove()?;
    }

    let tls = security.tls_config(args.addresses.advertised_hosts(), &directory)?;
    let client_files = security
        .write_client_files(&directory)
        .map_err(|error| cannot_write(&directory, &error))?;
    print_warnings(&settings, &nodes);

    // Install the signal handlers before printing any address, because the caller may stop this
    // process as soon as it reads one.
    live.watch_signals().map_err(cannot_receive_signals)?;
    let servers = nodes.servers.iter().map(|server| (server, None));
    for (node, tls) in servers.chain(nodes.brokers.iter().map(|broker| (broker, tls.clone()))) {
        let spec = NodeSpec { tls, ..NodeSpec::new(&node.name, directory.join(&node.name)) };
        node.start(spec, &mut live)?;
        if !args.json {
            let data = if node.kafka_config().is_some() { "kafka" } else { "data" };
            let data = directory.join(&node.name).join(data);
            terminal::print(&format!("{}  {}  {}\n", node.name, node.address, data.display()));
        }
    }

    let http = HttpServer::bind(0).map_err(|error| format!("no port is free: {error}"))?;
    let _entry = registry::register(&http.url());
    let mut entries = vec![("control".to_owned(), http.url())];
    let metrics_url = format!("http://{}/metrics", local(metrics_server.address()));
    entries.push(("metrics".to_owned(), metrics_url));
    let label = if is_kraft { "controllers" } else { "connect" };
    entries.push((label.to_owned(), nodes.connect.clone()));
    for (number, addresses) in (1..).zip(&nodes.bootstrap) {
        let name = if number == 1 { "bootstrap".to_owned() } else { format!("bootstrap-{number}") };
        entries.push((name, addresses.clone()));
    }
    for (kind, path) in client_files {
        entries.push((kind.to_owned(), path.display().to_string()));
    }

    let text: String = entries
        .iter()
        .filter(|(_, value)| !value.is_empty())
        .map(|(name, value)| format!("{name}  {value}\n"))
        .collect();
    let ready_text = if args.json {
        entries.push(("data".to_owned(), directory.display().to_string()));
        json::line(ObjectType::LocalCluster, &BTreeMap::from_iter(entries))
    } else {
        format!("{text}ready\n")
    };

    let servers = names(&nodes.servers);
    let brokers = names(&nodes.brokers);
    let expected = expectation(settings, &nodes);
    let names = [&servers[..], &brokers].concat();
    args.metrics.serve(metrics_server, live.handle(), names);
    let control = ControlInterface::new(live.handle(), &servers, &brokers, expected.clone());
    http.spawn(move |request| control.handle(request));

    // Readiness is awaited on another thread, because this one has to supervise the nodes.
    let (write_failed, write_failures) = channel();
    let (running, stopped) = channel();
    std::thread::spawn(move || {
        if !expected.wait(&stopped, |message| diagnostics::print_message(message, None)) {
            return;
        }
        if let Some(file) = ready_file
            && let Err(error) = file.write(&text)
        {
            diagnostics::print_error(&error.into());
            // Sending fails only while the process is exiting.
            let _ = write_failed.send(());
        }
        terminal::print(&ready_text);
    });

    std::thread::spawn(return_free_memory);
    let was_signalled = restart_until_signal(&mut live, &[&brokers[..], &servers].concat())?;
    // This ends the readiness check, if it is still waiting.
    drop(running);
    stop_nodes(&mut live, &brokers, &servers, is_kraft);

    if let Some(failure) = live.disk_failure() {
        return Err(disk_error(&directory, failure));
    }
    if !was_signalled {
        diagnostics::print_message("all servers have exited", None);
    }
    if write_failures.try_recv().is_ok() {
        return Ok(Exit::Unusable);
    }
    Ok(if was_signalled { Exit::Pass } else { Exit::Fail })
}

fn disk_error(directory: &Path, failure: &DiskFailure) -> UpError {
    let (problem, remedy) = if failure.is_full {
        ("is on a full disk", "free some space")
    } else {
        ("has an I/O error", "fix the error")
    };
    UpError::new(
        format!("the data directory `{}` {problem}: {failure}", directory.display()),
        format!("{remedy}, and pass the same directory to --data to continue with its records"),
    )
}

fn stop_nodes(live: &mut LiveCluster, brokers: &[String], servers: &[String], is_kraft: bool) {
    // A controlled shutdown would need the disk.
    if live.disk_failure().is_some() {
        for name in brokers.iter().chain(servers) {
            live.kill(name);
        }
        return;
    }
    for name in brokers.iter().chain(servers) {
        live.change_faults(name, |faults| *faults = NodeFaults::default());
    }
    // Stop the brokers first, so that they can close their sessions.
    live.stop_all(brokers, STOP_TIMEOUT);
    // Kill the controllers, because the active one would wait for a successor. Their logs are
    // already synced.
    if is_kraft {
        for name in servers {
            live.kill(name);
        }
    }
    live.stop_all(servers, STOP_TIMEOUT);
}

/// Restarts nodes that exit, until a signal arrives. Returns `false` if all nodes are down before
/// then.
fn restart_until_signal(live: &mut LiveCluster, names: &[String]) -> Result<bool, String> {
    let mut restarts: BTreeMap<String, u32> = BTreeMap::new();
    let mut was_signalled = true;
    let restart = |live: &mut LiveCluster, exit: &LiveNodeExit| {
        let count = restarts.entry(exit.node.clone()).or_default();
        *count += 1;
        if *count <= RESTARTS_MAX {
            // If the restart thread cannot be spawned, the node stays down.
            live.restart_after(&exit.node, RESTART_DELAY).ok();
        }
        was_signalled = names.iter().any(|name| live.is_running(name));
        was_signalled
    };
    live.run_until_signal(restart).map_err(cannot_receive_signals)?;
    Ok(was_signalled)
}

/// Periodically allocates and frees a large block, because only that makes mimalloc return unused
/// memory to the OS. Otherwise, an idle cluster would keep its peak memory usage. The block is
/// never written to, so it uses no physical memory.
fn return_free_memory() {
    const BLOCK_BYTES: usize = 20 << 20;
    loop {
        std::thread::park_timeout(Duration::from_secs(1));
        drop(std::hint::black_box(Vec::<u8>::with_capacity(BLOCK_BYTES)));
    }
}

fn cannot_receive_signals(error: io::Error) -> String {
    format!("cannot install signal handlers: {error}")
}

fn names(nodes: &[LocalNode]) -> Vec<String> {
    nodes.iter().map(|node| node.name.clone()).collect()
}

fn print_warnings(settings: &ClusterSettings, nodes: &Nodes) {
    for warning in &settings.warnings {
        terminal::print_warning(warning);
    }
    if !nodes.ignored_keys.is_empty() {
        let keys: Vec<_> = nodes.ignored_keys.iter().map(String::as_str).collect();
        terminal::print_warning(&format!("these settings have no effect: {}", keys.join(", ")));
    }
}

fn expectation(settings: ClusterSettings, nodes: &Nodes) -> ExpectedCluster {
    let addresses = nodes.brokers.iter().map(|broker| local(broker.address));
    let config = nodes.brokers.first().and_then(LocalNode::kafka_config);
    ExpectedCluster {
        is_kraft: settings.kafka_variant.is_kraft,
        servers: nodes.servers.iter().map(|server| local(server.address)).collect(),
        brokers: settings.brokers.keys().copied().zip(addresses).collect(),
        topics: settings.topics,
        partitions: config.map_or(1, |config| config.num_partitions),
        replicas: config.map_or(1, |config| config.replication_factor),
    }
}

/// The file that records the Kafka version and mode of the first cluster in a data directory.
const VARIANT_FILE: &str = "first-kafka-version";

fn is_node_name(name: &str) -> bool {
    let Some((role, id)) = name.split_once('-') else { return false };
    matches!(role, "kafka" | "controller" | "zk") && id.parse::<u32>().is_ok()
}

/// Fails if a directory that `up` has never used contains files that `up` would overwrite.
fn check_no_foreign_files(directory: &Path) -> Result<(), UpError> {
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    let names = entries.filter_map(|entry| entry.file_name().into_string().ok());
    match names.filter(|name| is_node_name(name) || security::FILES.contains(&name.as_str())).min()
    {
        Some(name) if !directory.join(VARIANT_FILE).exists() => Err(UpError::new(
            format!(
                "`{}` exists and was not created by `rehearsal up`",
                directory.join(name).display()
            ),
            "pass an empty directory to --data, or add --force to use this one",
        )),
        _ => Ok(()),
    }
}

/// Checks that existing data is compatible with the requested cluster: the mode must be the same,
/// and no broker may be missing. KRaft also requires the same voters and a release that supports
/// the stored `metadata.version`.
fn check_earlier_cluster(directory: &Path, settings: &ClusterSettings) -> Result<(), String> {
    let is_kraft = settings.kafka_variant.is_kraft;
    let earlier_controllers = (1..=99)
        .take_while(|number| directory.join(format!("controller-{number}")).is_dir())
        .last();

    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    let ids = entries
        .filter_map(|entry| entry.file_name().to_str()?.strip_prefix("kafka-")?.parse().ok());
    let missing = ids.filter(|id| !settings.brokers.contains_key(id)).min();

    let record = directory.join(VARIANT_FILE);
    let first =
        cluster::text::read(&record).ok().and_then(|text| text.trim().parse::<KafkaVariant>().ok());

    let advice = if let Some(count) = earlier_controllers
        && (!is_kraft || count != settings.servers)
    {
        format!("start it with --controllers {count}")
    } else if is_kraft && earlier_controllers.is_none() && directory.join("zk-1").is_dir() {
        "start it with --zookeepers".to_owned()
    } else if let Some(first) = first
        && metadata_level(first) > metadata_level(settings.kafka_variant)
    {
        format!("start it with --kafka-version {first} or later")
    } else if let Some(id) = missing {
        format!("choose --brokers and --first-broker-id to include broker {id}")
    } else {
        if first.is_none() {
            std::fs::write(&record, format!("{}\n", settings.kafka_variant))
                .map_err(|error| cannot_write(&record, &error))?;
        }
        return Ok(());
    };
    Err(format!("`{}` contains data from a different cluster: {advice}", directory.display()))
}

/// The highest `metadata.version` that a release supports, or 0 in ZooKeeper mode.
fn metadata_level(variant: KafkaVariant) -> i16 {
    if variant.is_kraft { variant.version.kraft().metadata_versions.1 } else { 0 }
}

/// Returns the absolute path of the data directory. By default, creates a temporary directory that
/// only the current user can read.
fn data_directory(given: Option<&Path>) -> Result<PathBuf, String> {
    if let Some(given) = given {
        return given
            .canonicalize()
            .map_err(|error| format!("cannot use the directory `{}`: {error}", given.display()));
    }

    let failed = |error| format!("cannot create a temporary directory: {error}");
    let parent = std::env::temp_dir().canonicalize().map_err(failed)?;
    let mut builder = DirBuilder::new();
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);

    for number in 0.. {
        let directory = parent.join(format!("rehearsal-{}-{number}", std::process::id()));
        match builder.create(&directory) {
            // The directory is left over from an earlier process with the same pid.
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            result => return result.map(|()| directory).map_err(failed),
        }
    }
    unreachable!("some number is free")
}

/// Locks the data directory against other `up` processes. The lock is released when the process
/// exits.
fn lock_directory(directory: &Path) -> Result<File, String> {
    let path = directory.join(".lock");
    let file = File::create(&path).map_err(|error| cannot_write(&path, &error))?;
    match file.try_lock() {
        // Some file systems do not support locks, so continue without one.
        Ok(()) | Err(TryLockError::Error(_)) => Ok(file),
        Err(TryLockError::WouldBlock) => Err(format!(
            "the directory `{}` is in use by another `rehearsal up` process",
            directory.display()
        )),
    }
}

fn cannot_write(path: &Path, error: &io::Error) -> String {
    format!("cannot write `{}`: {error}", path.display())
}
