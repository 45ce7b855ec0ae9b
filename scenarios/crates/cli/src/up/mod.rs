//! `rehearsal up`: runs the same servers and brokers on real sockets and files, for real clients.
//! Nothing is simulated and nothing is checked.

mod client;
mod control;
mod ctl;
mod error;
mod logging;
mod nodes;
mod ready;
mod registry;
mod sasl;
mod security;
mod security_settings;
mod settings;

use std::collections::BTreeMap;
use std::fs::{DirBuilder, File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::mpsc::channel;
use std::time::Duration;

use clap::{Args, ValueHint};
use live::{LiveCluster, LiveNodeExit, NodeFaults, NodeSpec, Options};
use scenario::platform::Platform;
use serde_json::json;

use crate::diagnostics;
use crate::http::HttpServer;
use crate::output::{Destination, Kind, OutputArgs, Outputs};
use crate::terminal::{self, Exit};
use control::ControlInterface;
pub use ctl::{CtlArgs, ctl};
use error::UpError;
use nodes::{AddressArgs, Node, Nodes, local};
use ready::Expected;
use security::SecurityArgs;
use settings::{ClusterSettings, SettingsArgs};

const EXAMPLES: &str = "\
Examples:
  rehearsal up
      three controllers and three brokers on free ports, which are printed
  rehearsal up --platform kafka-2.5-zookeeper --port 2181
      ZooKeeper on ports 2181 to 2183, brokers of Kafka 2.5 on 2184 to 2186
  rehearsal up --zookeepers 3 --brokers 0 --port 2181 --data ./zk
      ZooKeeper alone, with files that survive
  rehearsal up --controllers 1 --brokers 1 --kafka-port 9092 --topic orders:6
      the smallest cluster, with a topic of six partitions
  rehearsal up --set num.partitions=4 --set auto.create.topics.enable=false --racks a,b,c
      with settings of server.properties, and a rack for each broker
  rehearsal up --cluster docker-compose.yml
      the brokers, settings and topics of your own cluster
  rehearsal up --tls --user alice:secret
      with SASL_SSL, and files with the settings for Java and for librdkafka
  rehearsal up --kafka-port 9092 --host 0.0.0.0 --advertised-host host.docker.internal
      for clients in containers on this machine
  RUST_LOG=debug rehearsal up --data ./cluster
      with a detailed log, and all records again at the next start

When the cluster can be used, it prints the addresses for clients and `ready`. It runs until Ctrl-C
or SIGTERM. `rehearsal ctl` injects faults meanwhile.";

#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub struct UpArgs {
    #[command(flatten)]
    settings: SettingsArgs,
    #[command(flatten)]
    addresses: AddressArgs,
    #[command(flatten)]
    security: SecurityArgs,
    /// Where servers and brokers keep their files [default: a new temporary folder]
    #[arg(long, value_name = "DIR", value_hint = ValueHint::DirPath)]
    data: Option<PathBuf>,
    /// Writes the addresses to this file when the cluster can be used
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    ready_file: Option<PathBuf>,
    /// Print nothing but one JSON object with the addresses, when the cluster can be used
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    output: OutputArgs,
}

/// How long a server or broker may take to shut down before it is killed.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);
/// A server or broker that has exited is started again after this time, up to `RESTARTS_MAX` times.
const RESTART_DELAY: Duration = Duration::from_millis(500);
const RESTARTS_MAX: u32 = 20;

/// Starts the cluster and runs it until the process receives a signal to stop.
pub fn up(args: &UpArgs) -> Exit {
    if let Err(message) = logging::start() {
        terminal::print_error(&message, Some(logging::HELP));
        return Exit::Unusable;
    }
    serve(args).unwrap_or_else(|UpError { message, help }| {
        terminal::print_error(&message, help.as_deref());
        Exit::Unusable
    })
}

fn serve(args: &UpArgs) -> Result<Exit, UpError> {
    let settings = args.settings.resolve()?;
    let security = args.security.resolve(&args.settings.set)?;
    let is_kraft = settings.platform.is_kraft;
    if security.is_enabled() && settings.brokers.is_empty() {
        return Err("TLS and logins are for brokers, and there are none".into());
    }
    let mut live = LiveCluster::new(Options::default());
    let nodes = Nodes::configure(&settings, &args.addresses, &security, &mut live)?;
    let mut outputs = Outputs::new(args.output, settings.input_files.clone()).with_json(args.json);
    if let Some(directory) = &args.data {
        outputs.directory(directory).map_err(UpError::of_output)?;
    }
    let ready_file = outputs.optional(args.ready_file.as_deref(), Kind::ReadyFile);
    let ready_file = ready_file.map_err(UpError::of_output)?;
    let folder = data_folder(args.data.as_deref())?;
    if !args.output.force {
        check_no_foreign_files(&folder)?;
    }
    let _lock = lock_folder(&folder)?;
    check_earlier_cluster(&folder, &settings)?;
    ready_file.iter().try_for_each(Destination::remove).map_err(UpError::of_output)?;
    let tls = security.tls_config(args.addresses.advertised_hosts(), &folder)?;
    let client_files =
        security.write_client_files(&folder).map_err(|error| cannot_write(&folder, &error))?;
    print_warnings(&settings, &nodes);
    // Handle signals before any address is printed: the reader may stop this process from then on.
    live.watch_signals().map_err(cannot_receive_signals)?;
    let servers = nodes.servers.iter().map(|server| (server, None));
    for (node, tls) in servers.chain(nodes.brokers.iter().map(|broker| (broker, tls.clone()))) {
        let spec = NodeSpec { tls, ..NodeSpec::new(&node.name, folder.join(&node.name)) };
        node.start(spec, &mut live)?;
        if !args.json {
            let data = if node.kafka_config().is_some() { "kafka" } else { "data" };
            let data = folder.join(&node.name).join(data);
            terminal::print(&format!("{}  {}  {}\n", node.name, node.address, data.display()));
        }
    }
    let http = HttpServer::bind(0).map_err(|error| format!("no port is free: {error}"))?;
    let _entry = registry::register(&http.url());
    let mut facts = vec![("control".to_owned(), http.url())];
    let label = if is_kraft { "controllers" } else { "connect" };
    facts.push((label.to_owned(), nodes.connect.clone()));
    for (number, addresses) in (1..).zip(&nodes.bootstrap) {
        let name = if number == 1 { "bootstrap".to_owned() } else { format!("bootstrap-{number}") };
        facts.push((name, addresses.clone()));
    }
    for (kind, path) in client_files {
        facts.push((kind.to_owned(), path.display().to_string()));
    }
    let known = facts.iter().filter(|(_, value)| !value.is_empty());
    let text: String = known.map(|(name, value)| format!("{name}  {value}\n")).collect();
    let ready_text = if args.json {
        facts.push(("data".to_owned(), folder.display().to_string()));
        format!("{}\n", json!(BTreeMap::from_iter(facts)))
    } else {
        format!("{text}ready\n")
    };
    let servers = names(&nodes.servers);
    let brokers = names(&nodes.brokers);
    let expected = expectation(settings, &nodes);
    let names = [&servers[..], &brokers].concat();
    let control = ControlInterface { live: live.handle(), names, expected: expected.clone() };
    http.spawn(move |request| control.handle(request));
    let (write_failed, write_failures) = channel();
    let (running, stopped) = channel();
    std::thread::spawn(move || {
        let report = |message: &str| terminal::print_error(message, None);
        if !expected.wait(&stopped, report) {
            return;
        }
        if let Some(file) = ready_file
            && let Err(error) = file.write(&text)
        {
            diagnostics::print_error(&error);
            // The receiver is gone only if the process is ending.
            let _ = write_failed.send(());
        }
        terminal::print(&ready_text);
    });
    std::thread::spawn(return_free_memory);
    let was_asked = restart_until_signal(&mut live, &[&brokers[..], &servers].concat())?;
    drop(running);
    for name in brokers.iter().chain(&servers) {
        live.change_faults(name, |faults| *faults = NodeFaults::default());
    }
    // Brokers first: they close their sessions.
    live.stop_all(&brokers, STOP_TIMEOUT);
    // The active controller would wait for a successor, and all have synced their logs.
    if is_kraft {
        servers.iter().for_each(|name| drop(live.kill(name)));
    }
    live.stop_all(&servers, STOP_TIMEOUT);
    if !was_asked {
        terminal::print_error("all servers have exited", None);
    }
    if write_failures.try_recv().is_ok() {
        return Ok(Exit::Unusable);
    }
    Ok(if was_asked { Exit::Pass } else { Exit::Fail })
}

/// Starts nodes again that have exited. Returns false if none is left before a signal comes.
fn restart_until_signal(live: &mut LiveCluster, names: &[String]) -> Result<bool, String> {
    let mut restarts: BTreeMap<String, u32> = BTreeMap::new();
    let mut was_asked = true;
    let restart = |live: &mut LiveCluster, exit: &LiveNodeExit| {
        let count = restarts.entry(exit.node.clone()).or_default();
        *count += 1;
        if *count <= RESTARTS_MAX {
            // Without another thread, the node stays down.
            live.restart_after(&exit.node, RESTART_DELAY).ok();
        }
        was_asked = names.iter().any(|name| live.is_running(name));
        was_asked
    };
    live.run_until_signal(restart).map_err(cannot_receive_signals)?;
    Ok(was_asked)
}

/// mimalloc gives unused memory back to the system only when it frees another large block. So an
/// idle cluster would keep all that its clients once made it use. The block here is never touched.
fn return_free_memory() {
    loop {
        std::thread::park_timeout(Duration::from_secs(1));
        drop(std::hint::black_box(Vec::<u8>::with_capacity(20 << 20)));
    }
}

fn cannot_receive_signals(error: io::Error) -> String {
    format!("cannot receive signals: {error}")
}

fn names(nodes: &[Node]) -> Vec<String> {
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

fn expectation(settings: ClusterSettings, nodes: &Nodes) -> Expected {
    let addresses = nodes.brokers.iter().map(|broker| local(broker.address));
    let config = nodes.brokers.first().and_then(Node::kafka_config);
    Expected {
        is_kraft: settings.platform.is_kraft,
        servers: nodes.servers.iter().map(|server| local(server.address)).collect(),
        brokers: settings.brokers.keys().copied().zip(addresses).collect(),
        topics: settings.topics,
        partitions: config.map_or(1, |config| config.num_partitions),
        replicas: config.map_or(1, |config| config.replication_factor),
    }
}

/// Has the platform of the first cluster in a data directory.
const PLATFORM_FILE: &str = "first-platform";

/// In a directory that no earlier `up` has used, files with our names belong to someone else.
fn check_no_foreign_files(directory: &Path) -> Result<(), UpError> {
    let is_node = |name: &str| {
        let ids = ["kafka-", "controller-", "zk-"].map(|prefix| name.strip_prefix(prefix));
        ids.into_iter().flatten().any(|id| id.parse::<u32>().is_ok())
    };
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    let names = entries.filter_map(|entry| entry.file_name().into_string().ok());
    match names.filter(|name| is_node(name) || security::FILES.contains(&name.as_str())).min() {
        Some(name) if !directory.join(PLATFORM_FILE).exists() => Err(UpError::new(
            format!("`{}` exists, and is not from `rehearsal up`", directory.join(name).display()),
            "give --data an empty directory, or add --force to use this one",
        )),
        _ => Ok(()),
    }
}

/// Files of an earlier process only fit the same mode and all of its brokers; with KRaft, also the
/// same voters, and a release that knows their `metadata.version`.
fn check_earlier_cluster(folder: &Path, settings: &ClusterSettings) -> Result<(), String> {
    let controllers = settings.platform.is_kraft.then_some(settings.servers);
    let exists = |number: &u16| folder.join(format!("controller-{number}")).is_dir();
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    let ids =
        entries.filter_map(|it| it.file_name().to_str()?.strip_prefix("kafka-")?.parse().ok());
    let missing = ids.filter(|id| !settings.brokers.contains_key(id)).min();
    let record = folder.join(PLATFORM_FILE);
    let first =
        std::fs::read_to_string(&record).ok().and_then(|it| it.trim().parse::<Platform>().ok());
    let level = |it: Platform| if it.is_kraft { it.version.kraft().metadata_versions.1 } else { 0 };
    let advice = match (1..=99).take_while(exists).last() {
        Some(count) if controllers != Some(count) => format!("start it with --controllers {count}"),
        None if controllers.is_some() && folder.join("zk-1").is_dir() => {
            "start it with --zookeepers".to_owned()
        }
        _ if let Some(first) = first.filter(|it| level(*it) > level(settings.platform)) => {
            format!("start it with --platform {first}, or a later one")
        }
        _ if let Some(id) = missing => {
            format!("choose --brokers and --first-broker-id so that broker {id} starts too")
        }
        _ if first.is_some() => return Ok(()),
        _ => {
            let written = std::fs::write(&record, format!("{}\n", settings.platform));
            return written.map_err(|error| cannot_write(&record, &error));
        }
    };
    Err(format!("`{}` has the files of another cluster: {advice}", folder.display()))
}

/// The absolute path of the data directory: the given one, or a new temporary one that only its
/// owner can read.
fn data_folder(given: Option<&Path>) -> Result<PathBuf, String> {
    if let Some(given) = given {
        return given
            .canonicalize()
            .map_err(|error| format!("cannot use the folder `{}`: {error}", given.display()));
    }
    let failed = |error| format!("cannot make a temporary folder: {error}");
    let parent = std::env::temp_dir().canonicalize().map_err(failed)?;
    let mut builder = DirBuilder::new();
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    for number in 0.. {
        let folder = parent.join(format!("rehearsal-{}-{number}", std::process::id()));
        match builder.create(&folder) {
            // Left over from an earlier process with the same pid.
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            made => return made.map(|()| folder).map_err(failed),
        }
    }
    unreachable!("some number is free")
}

/// Two processes must not use the same files. The lock ends with the process.
fn lock_folder(folder: &Path) -> Result<File, String> {
    let path = folder.join(".lock");
    let file = File::create(&path).map_err(|error| cannot_write(&path, &error))?;
    match file.try_lock() {
        // Some file systems have no locks.
        Ok(()) | Err(TryLockError::Error(_)) => Ok(file),
        Err(TryLockError::WouldBlock) => {
            Err(format!("the folder `{}` is used by another `rehearsal up`", folder.display()))
        }
    }
}

fn cannot_write(path: &Path, error: &io::Error) -> String {
    format!("cannot write `{}`: {error}", path.display())
}
