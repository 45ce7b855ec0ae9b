//! `rehearsal ui`: serves the page on which a cluster is watched and broken by hand.

use std::path::PathBuf;
use std::process::{Command, Stdio};

use clap::{Args, ValueHint};
use clap_complete::engine::ArgValueCompleter;
use rehearsal::playground::{Fork, Playground};
use rehearsal::{ScenarioError, record};
use reports::html::{self, PageData};
use serde_json::json;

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
        let seed = args.seed.or(playground.script.seed).unwrap_or(1);
        let options = args.target.import.words();
        args.server.serve(move |request| handle(&playground, seed, &options, request))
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
            let default = target.files().is_empty().then_some(rehearsal::Platform::KRAFT);
            let platform = target.platform()?.or(default);
            let playground = Playground::of_cluster(target.files(), target.import_cluster()?)?;
            match platform {
                Some(platform) => playground.on_platform(platform),
                None => Ok(playground),
            }
        }
    }
}

/// Answers the requests of the live page. `options` are those that the cluster's files need.
pub fn handle(
    playground: &Playground,
    seed: u64,
    options: &[String],
    request: &Request,
) -> Response {
    let name = &playground.script.name.value;
    match (request.method.as_str(), request.path.as_str()) {
        // JavaScript's numbers cannot hold every seed.
        ("GET", "") => page(name, &json!({ "live": { "name": name, "seed": seed.to_string() } })),
        ("POST", "run") => {
            let fork = serde_json::from_slice::<Fork>(&request.body).map_err(|it| it.to_string());
            match fork.and_then(|fork| playground.run(&fork, seed).map_err(|it| it.to_string())) {
                Err(message) => Response::error(400, &message),
                Ok((run, scenario)) => Response::json(&json!({
                    "report": PageData::new(&run),
                    "fingerprint": run.fingerprint,
                    "command": match options {
                        [] => format!("rehearsal run {name}.toml"),
                        _ => format!("rehearsal run {name}.toml {}", options.join(" ")),
                    },
                    "test": record::rust_test(name, &scenario),
                    "scenario": scenario,
                })),
            }
        }
        _ => not_found(),
    }
}

pub fn page(title: &str, data: &serde_json::Value) -> Response {
    Response::ok("text/html; charset=utf-8", html::served_page(title, data))
}

pub fn not_found() -> Response {
    Response::error(404, "there is nothing at this address")
}

impl ServerArgs {
    /// Prints the address, opens it, and serves until the process is ended.
    pub fn serve(
        &self,
        handler: impl Fn(&Request) -> Response + Send + Sync + 'static,
    ) -> Result<Exit, ScenarioError> {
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
