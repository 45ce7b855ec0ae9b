//! `rehearsal ui`: serves the page on which a cluster is watched and broken by hand.

use std::panic::{self, AssertUnwindSafe};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicU64, Ordering};

use clap::{Args, ValueHint};
use clap_complete::engine::ArgValueCompleter;
use lessons::LessonSource;
use lessons::playground::Playground;
use scenario::ScenarioError;
use web::{Backend, Contents};

use crate::diagnostics::exit_of;
use crate::http::{HttpServer, Request, Response};
use crate::library;
use crate::load::{LoadedScenario, TargetArgs};
use crate::terminal::{self, Exit};

/// A browser keeps the language and a learner's answers for each port, so this one is tried first.
const USUAL_PORT: u16 = 9092 + 2181;

const EXAMPLES: &str = "\
Examples:
  rehearsal ui
      three controllers and three brokers, with a producer and a consumer
  rehearsal ui --platform kafka-3.9-zookeeper
      the same with ZooKeeper
  rehearsal ui docker-compose.yml
      your own cluster
  rehearsal ui lose-the-leader-broker --seed 42
      watch a scenario, and step in at any moment";

#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub struct UiArgs {
    /// One scenario, or the files of your cluster [default: three controllers and three brokers]
    #[arg(value_name = "FILE", value_hint = ValueHint::FilePath)]
    #[arg(add = ArgValueCompleter::new(library::complete_scenario))]
    files: Vec<PathBuf>,
    /// The seed [default: that of a saved run, or else 1]
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
    #[command(flatten)]
    server: ServerArgs,
    #[command(flatten)]
    target: TargetArgs,
}

#[derive(Args, Debug)]
pub struct ServerArgs {
    /// The port on 127.0.0.1 [default: 11273, or else any free one]
    #[arg(long, value_name = "N")]
    port: Option<u16>,
    /// Only print the address, and do not open a browser
    #[arg(long)]
    no_open: bool,
}

pub fn ui(args: &UiArgs) -> Exit {
    exit_of(load(args).and_then(|playground| {
        let options = args.target.import.without_secrets(&playground.cluster).words();
        let backend = Backend { served: Some(playground), options, seed: args.seed };
        args.server.serve(backend, library::lessons())
    }))
}

fn load(UiArgs { files, target, .. }: &UiArgs) -> Result<Playground, ScenarioError> {
    match files.as_slice() {
        [file] if file.extension().is_none_or(|ending| ending == "toml") => {
            let LoadedScenario { script, cluster, .. } =
                target.load_scenario(&file.to_string_lossy(), target.import_cluster()?.as_ref())?;
            Ok(Playground { script, cluster, imported: target.files().to_vec() })
        }
        files => {
            let target = target.with_files(files.to_vec());
            let default = target.files().is_empty().then_some(scenario::platform::Platform::KRAFT);
            let platform = target.platform()?.or(default);
            let playground = Playground::of_cluster(target.files(), target.import_cluster()?)?;
            match platform {
                Some(platform) => playground.on_platform(platform),
                None => Ok(playground),
            }
        }
    }
}

impl ServerArgs {
    /// Prints the address, opens it, and serves until the process is ended.
    pub fn serve(
        &self,
        backend: Backend,
        lessons: Vec<LessonSource>,
    ) -> Result<Exit, ScenarioError> {
        let contents = Contents { lessons, library: library::sources(), simulator: None };
        let page = backend.page(&contents)?;
        let cancellations = AtomicU64::new(0);
        let handler = move |request: &Request| match (&*request.method, &*request.path) {
            ("GET", "") => Response::ok("text/html; charset=utf-8", page.clone()),
            ("POST", "ask") => answer(&backend, &request.body, &cancellations),
            ("POST", "cancel") => Response::json(&cancellations.fetch_add(1, Ordering::Relaxed)),
            _ => Response::error(404, "there is nothing at this address"),
        };
        let failed = |error| {
            let message = format!("cannot listen on 127.0.0.1: {error}");
            ScenarioError::new("", message, "--port 0 takes any free port")
        };
        let usual = || HttpServer::bind(USUAL_PORT).or_else(|_| HttpServer::bind(0));
        let server = self.port.map_or_else(usual, HttpServer::bind).map_err(failed)?;
        let url = server.url();
        let serving = server.spawn(handler);
        terminal::print(&format!("{url}\n"));
        terminal::print_to_stderr("Open this address in a browser. Ctrl-C ends the server.\n");
        if !self.no_open && terminal::is_stdout_terminal() {
            let opener = if cfg!(target_vendor = "apple") { "open" } else { "xdg-open" };
            // If there is no browser, the printed address remains.
            let _ = Command::new(opener).arg(url).stdin(Stdio::null()).output();
        }
        match serving.join() {
            Ok(Err(error)) => Err(failed(error)),
            Err(_) => Ok(Exit::Panicked),
        }
    }
}

/// Gives up as soon as the page has cancelled its requests.
fn answer(backend: &Backend, request: &[u8], cancellations: &AtomicU64) -> Response {
    let before = cancellations.load(Ordering::Relaxed);
    let is_cancelled = || cancellations.load(Ordering::Relaxed) != before;
    let progress = |_| {
        if is_cancelled() {
            // Unlike a panic, this prints nothing.
            panic::resume_unwind(Box::new(()));
        }
    };
    let answer = panic::catch_unwind(AssertUnwindSafe(|| backend.handle(request, &progress)));
    match answer {
        _ if is_cancelled() => Response::error(409, "cancelled"),
        Ok(answer) => Response::ok("application/json", answer),
        Err(cause) => panic::resume_unwind(cause),
    }
}
