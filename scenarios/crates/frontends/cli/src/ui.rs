//! `rehearsal ui`: serves the web UI for watching a simulated cluster and injecting faults
//! interactively.

use std::panic::{self, AssertUnwindSafe};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::{Mutex, MutexGuard};

use clap::{Args, ValueHint};
use clap_complete::engine::ArgValueCompleter;
use lessons::LessonSource;
use lessons::playground::Playground;
use machine::SortedSet;
use scenario::kafka_variant::KafkaVariant;
use web::{Backend, Contents};

use crate::diagnostics::exit_of;
use crate::engine_args::check_model_support;
use crate::error::CommandError;
use crate::http::{AuthorizedRequest, HttpServer, Response};
use crate::library;
use crate::load::{LoadedScenario, TargetArgs};
use crate::terminal::{self, Exit};

/// The preferred port. Browsers store the language and lesson progress per origin, so a stable port
/// preserves them.
const DEFAULT_PORT: u16 = 9092 + 2181;
/// The maximum size of a request. The page accepts files of 64 MiB, which grow when sent as JSON.
const REQUEST_MIB_MAX: usize = 256;

const EXAMPLES: &str = "\
Examples:
  # Simulate three controllers and three brokers, with a producer and a consumer
  rehearsal ui

  # Use ZooKeeper mode instead
  rehearsal ui --kafka-version 3.9-zookeeper

  # Simulate your own cluster
  rehearsal ui docker-compose.yml

  # Watch a scenario, and inject your own faults at any point
  rehearsal ui lose-the-leader-broker --seed 42";

#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub struct UiArgs {
    /// Scenario or cluster files [default: three controllers and three brokers]
    #[arg(value_name = "FILE", value_hint = ValueHint::FilePath)]
    #[arg(add = ArgValueCompleter::new(library::complete_scenario))]
    files: Vec<PathBuf>,
    /// Seed to run [default: the seed of a saved run, otherwise 1]
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
    #[command(flatten)]
    server: ServerArgs,
    #[command(flatten)]
    target: TargetArgs,
}

#[derive(Args, Debug)]
pub struct ServerArgs {
    /// Port to listen on at 127.0.0.1 [default: 11273, or any free port if that is in use]
    #[arg(long, value_name = "N")]
    port: Option<u16>,
    /// Print the URL without opening a browser
    #[arg(long)]
    no_open: bool,
}

pub fn ui(args: &UiArgs) -> Exit {
    exit_of(load(args).and_then(|playground| {
        let options = args.target.import.without_secrets(&playground.cluster).words();
        let UiArgs { files, seed, target, .. } = args;
        let is_default =
            files.is_empty() && target.files().is_empty() && target.kafka_versions.is_empty();
        let served = if is_default { None } else { Some(playground) };
        let backend = Backend { starts_in_playground: true, served, options, seed: *seed };
        args.server.serve(backend, library::lessons(), library::puzzles())
    }))
}

fn load(UiArgs { files, target, .. }: &UiArgs) -> Result<Playground, CommandError> {
    match files.as_slice() {
        [file] if file.extension().is_none_or(|extension| extension == "toml") => {
            let LoadedScenario { scenario, cluster, .. } =
                target.load_scenario(&file.to_string_lossy(), target.import_cluster()?.as_ref())?;
            check_model_support(&scenario, &cluster)?;
            Ok(Playground { scenario, cluster, imported: target.files().to_vec() })
        }
        files => {
            let target = target.with_files(files.to_vec());
            let kafka_variant = target.kafka_variant()?;
            let playground = Playground::of_cluster(target.files(), target.import_cluster()?)?;
            match kafka_variant {
                Some(kafka_variant) => Ok(playground.on_kafka(kafka_variant)?),
                None if target.files().is_empty() => Ok(playground.on_kafka(KafkaVariant::KRAFT)?),
                None => Ok(playground),
            }
        }
    }
}

impl ServerArgs {
    /// Prints the URL, opens it in a browser, and serves until the process is terminated.
    pub fn serve(
        &self,
        backend: Backend,
        lessons: Vec<LessonSource>,
        puzzles: Vec<LessonSource>,
    ) -> Result<Exit, CommandError> {
        let contents = Contents { lessons, puzzles, library: library::sources(), simulator: None };
        let page = backend.page(&contents)?;
        let cancellations = Cancellations::default();
        let handler = move |request: &AuthorizedRequest| match (&*request.method, &*request.path) {
            ("GET", "") => Response::ok("text/html; charset=utf-8", page.clone()),
            ("POST", "ask") => respond(&backend, request, &cancellations),
            ("POST", "cancel") => Response::json(&cancellations.add(request)),
            _ => Response::error(404, "not found"),
        };

        let server = match self.port {
            Some(port) => HttpServer::bind(port),
            None => HttpServer::bind(DEFAULT_PORT).or_else(|_| HttpServer::bind(0)),
        };
        let server = server.map_err(CommandError::Listen)?.with_body_limit(REQUEST_MIB_MAX);
        let url = server.url();
        let serving = server.spawn(handler);

        terminal::print(&format!("{url}\n"));
        terminal::print_to_stderr("Open this URL in a browser. Press Ctrl-C to stop the server.\n");
        if !self.no_open && terminal::is_stdout_terminal() {
            let opener = if cfg!(target_vendor = "apple") { "open" } else { "xdg-open" };
            // If no browser is available, the user can still open the printed URL.
            let _ = Command::new(opener).arg(url).stdin(Stdio::null()).output();
        }

        match serving.join() {
            Ok(Err(error)) => Err(CommandError::Listen(error)),
            Err(_) => Ok(Exit::Panicked),
        }
    }
}

/// The ids of the requests that were cancelled and have not ended yet. All tabs share the server,
/// and a cancellation may overtake its request.
#[derive(Default)]
struct Cancellations(Mutex<SortedSet<String>>);

impl Cancellations {
    fn ids(&self) -> MutexGuard<'_, SortedSet<String>> {
        self.0.lock().expect("nothing panics while it holds the lock")
    }

    /// Cancels the request that has the same id as `cancellation`. Returns whether there is an id.
    fn add(&self, cancellation: &AuthorizedRequest) -> bool {
        self.ids().extend(cancellation.id.clone());
        cancellation.id.is_some()
    }

    fn includes(&self, request: &AuthorizedRequest) -> bool {
        request.id.as_ref().is_some_and(|id| self.ids().contains(id))
    }

    /// Forgets a request that has ended. Returns whether it was cancelled.
    fn remove(&self, request: &AuthorizedRequest) -> bool {
        request.id.as_ref().is_some_and(|id| self.ids().remove(id))
    }
}

/// Handles a simulation request. Aborts as soon as the web UI cancels it.
fn respond(
    backend: &Backend,
    request: &AuthorizedRequest,
    cancellations: &Cancellations,
) -> Response {
    let progress = |_| {
        if cancellations.includes(request) {
            // Unwind to abort the simulation. Unlike `panic!`, this prints nothing.
            panic::resume_unwind(Box::new(()));
        }
    };
    let handle = || backend.handle(&request.body, &progress);
    let response = panic::catch_unwind(AssertUnwindSafe(handle));
    if cancellations.remove(request) {
        return Response::error(409, "cancelled");
    }
    match response {
        Ok(response) => Response::ok("application/json", response),
        Err(cause) => panic::resume_unwind(cause),
    }
}
