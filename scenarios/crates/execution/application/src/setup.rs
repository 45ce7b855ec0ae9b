//! The state that all application processes of one run share, and the user's `reset` and `results`
//! commands.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::rc::{Rc, Weak};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use history::History;
use kafka_wire::api_versions::ApiVersionRanges;
use kafka_wire::release::KafkaRelease;
use machine::{Metric, Scrape};
use process::{ProcessCache, RUN_DIRECTORY, Sandbox};
use scenario::application::Application;
use scenario::application_io::{Dependency, Protocol};
use scenario::application_secrets::{Secrets, expand_variables};

use crate::http_input::HttpLoad;
use crate::ids;
use crate::input::{InputSequence, InputSource};
use crate::journal::Journal;
use crate::remote_hosts::check_dependencies;
use crate::results::{ResultItem, Sink};
use crate::schemas::Registry;
use crate::script;
use crate::security::{self, CA_FILE, Security};

const STATE_DIRECTORY: &str = "state";
/// The number of ids to look for in the results that remain after a reset.
const LEFTOVER_IDS: u64 = 2_000;

type Turn = MutexGuard<'static, ()>;

/// Waits until no run on another thread uses state outside its sandbox.
fn take_turn() -> Rc<Turn> {
    static OUTSIDE_STATE: Mutex<()> = Mutex::new(());
    thread_local! {
        static HELD: RefCell<Weak<Turn>> = const { RefCell::new(Weak::new()) };
    }
    // A thread that already has the turn shares it, because locking again would deadlock.
    if let Some(turn) = HELD.with_borrow(Weak::upgrade) {
        return turn;
    }
    let turn = Rc::new(OUTSIDE_STATE.lock().unwrap_or_else(PoisonError::into_inner));
    HELD.set(Rc::downgrade(&turn));
    turn
}

pub(crate) fn expand(word: &str) -> Result<String, String> {
    expand_variables(word).map_err(|name| format!("the environment variable {name} is not set"))
}

fn short_name(dependency: &Dependency) -> String {
    match dependency.protocol {
        Protocol::Postgres => "postgres".to_owned(),
        Protocol::Registry => "registry".to_owned(),
        _ => dependency.address.split(':').next().unwrap_or_default().to_owned(),
    }
}

/// The parts of the setup that can fail.
pub(crate) struct Resources {
    pub sandbox: Rc<Sandbox>,
    pub source: Arc<InputSource>,
    pub dependencies: Vec<Dependency>,
    pub security: Security,
    env: Vec<(String, String)>,
}

/// No process outlives this state.
pub struct RunSetup {
    pub application: Application,
    pub journal: RefCell<Journal>,
    pub http_load: RefCell<HttpLoad>,
    pub process_cache: RefCell<Option<Arc<ProcessCache>>>,
    /// The client addresses of the brokers.
    pub(crate) brokers: Vec<String>,
    pub(crate) api_versions: ApiVersionRanges,
    /// Secrets to mask in all application output before it reaches the journal or the timeline.
    pub(crate) secrets: Secrets,
    pub(crate) registry: RefCell<Registry>,
    /// The number of PostgreSQL connections that are in a transaction.
    pub(crate) open_transactions: Cell<usize>,
    /// The names of the calls to which a real server has not responded in time.
    pub(crate) slow_calls: RefCell<BTreeSet<Option<String>>>,
    resources: Option<Resources>,
    _turn: Option<Rc<Turn>>,
}

impl RunSetup {
    /// Creates the sandbox and runs the `reset` command. An error becomes the journal's `problem`.
    pub fn new(
        application: Application,
        brokers: Vec<String>,
        release: &'static KafkaRelease,
    ) -> Self {
        let mut setup = Self {
            _turn: if application.has_outside_state() { Some(take_turn()) } else { None },
            journal: Journal::new(application.process.call_fault.clone()).into(),
            http_load: RefCell::default(),
            process_cache: RefCell::default(),
            brokers,
            api_versions: ApiVersionRanges::for_release(release),
            secrets: Secrets::of(&application),
            registry: RefCell::default(),
            open_transactions: Cell::new(0),
            slow_calls: RefCell::default(),
            resources: None,
            application,
        };
        if let Err(error) = setup.prepare(release) {
            setup.give_up(format!("cannot be started: {error}"));
        }
        setup
    }

    fn prepare(&mut self, release: &KafkaRelease) -> Result<(), Box<dyn std::error::Error>> {
        let application = &self.application;
        check_dependencies(application)?;
        let sandbox = Rc::new(Sandbox::new()?);
        let directory = sandbox.private_files().run_directory();
        std::fs::create_dir_all(directory.join(STATE_DIRECTORY))?;

        let mut dependencies = Vec::new();
        for entry in &application.process.dependencies {
            let dependency = expand(entry)?.parse();
            dependencies.push(dependency.map_err(|hint| format!("invalid dependency; {hint}"))?);
        }

        let mut env = Vec::new();
        for entry in &application.process.env {
            if let Some((name, value)) = expand(entry)?.split_once('=') {
                env.push((name.to_owned(), value.to_owned()));
            }
        }

        let source = Arc::new(InputSource::new(application, self.registry.get_mut())?);
        let security = security::of(application, release, &directory)?;
        self.resources = Some(Resources { sandbox, source, dependencies, security, env });

        if let Some(script) = &application.process.reset {
            self.run_script("reset", script)?;
        }

        // A command may fail because the application has not created its tables yet.
        for index in 0..application.results.commands.len() {
            let rows = self.read_rows_of(index, ids::FIRST + LEFTOVER_IDS).unwrap_or_default();
            self.journal.get_mut().initial_rows.extend(rows);
        }
        Ok(())
    }

    pub(crate) fn resources(&self) -> &Resources {
        self.resources.as_ref().expect("a run whose setup has failed does not start")
    }

    /// Ends the run as inconclusive. `problem` is phrased to follow the application's name.
    pub(crate) fn give_up(&self, problem: String) {
        self.journal.borrow_mut().problem.get_or_insert(self.secrets.mask(problem));
    }

    /// The prefix of a dependency's call names. If possible it omits the port, which may change
    /// before a saved run is replayed.
    pub(crate) fn name_of(&self, dependency: &Dependency) -> String {
        let name = short_name(dependency);
        let equal = self.resources().dependencies.iter().filter(|other| short_name(other) == name);
        if equal.count() > 1 { dependency.address.clone() } else { name }
    }

    /// Whether the application has written results to the topic.
    pub fn is_result_topic(&self, topic: &str) -> bool {
        self.journal.borrow().client.output_requests.contains_key(topic)
    }

    /// Whether the topic holds the application's input or results.
    pub fn uses_topic(&self, topic: &str) -> bool {
        self.application.topics().any(|declared| declared == topic) || self.is_result_topic(topic)
    }

    /// The current values of the application's metrics.
    pub fn scrape(&self, history: &History) -> Scrape {
        let journal = self.journal.borrow();
        let mut scrape = Scrape::new(Default::default(), false);
        scrape.add(Metric::ApplicationAcknowledged, journal.results.completed);
        if let Some(group) = &journal.client.group {
            let mut committed = 0;
            for (id, _, offset) in history.kafka.groups.committed_offsets() {
                if **id == **group {
                    committed += offset.0;
                }
            }
            scrape.add(Metric::ApplicationCommitted, committed);
        }
        if !journal.consumption.fetched_until.is_empty() {
            let ends = journal.consumption.fetched_until.values();
            scrape.add(Metric::ApplicationConsumed, ends.map(|end| end.0).sum::<i64>());
        }
        scrape
    }

    /// Prepares inputs that are about to be sent. Returns `None` if one cannot be encoded.
    pub fn inputs(&self, ids: Arc<[u64]>) -> Option<InputSequence> {
        let source = self.resources().source.clone();
        let has_schema =
            self.application.input.schema.is_some() || self.application.input.key_schema.is_some();
        if has_schema && let Some(error) = ids.iter().find_map(|id| source.message(*id).err()) {
            self.give_up(format!("has an invalid sample: {error}"));
            return None;
        }
        Some(InputSequence { source, ids })
    }

    /// The environment variables that do not depend on the process. A program that is not contained
    /// needs real paths.
    pub(crate) fn variables(&self) -> Vec<(String, String)> {
        let real = self.resources().sandbox.private_files().run_directory();
        let directory = if self.application.process.has_real_clock {
            real.clone()
        } else {
            PathBuf::from(RUN_DIRECTORY)
        };
        let state = directory.join(STATE_DIRECTORY).display().to_string();
        let mut variables = vec![("REHEARSAL_STATE".to_owned(), state)];
        if real.join(CA_FILE).exists() {
            let ca = directory.join(CA_FILE).display().to_string();
            variables.push(("REHEARSAL_CA".to_owned(), ca));
        }
        variables.extend(self.resources().env.iter().cloned());
        variables
    }

    /// Returns the script's standard output.
    fn run_script(&self, key: &str, script: &str) -> Result<String, String> {
        let sandbox = &self.resources().sandbox;
        let output = script::run(&expand(script)?, self.variables(), &self.application, sandbox)
            .map_err(|error| format!("the `{key}` command failed: {error}"))?;
        if output.exit_code != 0 {
            return Err(format!(
                "the `{key}` command failed with exit code {}: {:.500}",
                output.exit_code,
                self.secrets.mask(output.stderr).trim()
            ));
        }
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }

    fn read_rows_of(&self, index: usize, last_id: u64) -> Result<Vec<ResultItem>, String> {
        let text = self.run_script("results", &self.application.results.commands[index])?;
        let lines = text.lines().filter(|line| !line.trim().is_empty());
        Ok(lines.map(|line| ResultItem::of_line(Sink::Rows(index), line, last_id)).collect())
    }

    /// Runs the `results` commands.
    pub(crate) fn read_rows(&self) -> Result<Vec<ResultItem>, String> {
        let last_id = self.journal.borrow().last_id;
        let mut rows = Vec::new();
        for index in 0..self.application.results.commands.len() {
            if Sink::Rows(index).is_verified(&self.application) {
                rows.extend(self.read_rows_of(index, last_id)?);
            }
        }
        Ok(rows)
    }
}
