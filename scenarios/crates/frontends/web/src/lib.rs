//! The backend of the web UI. It is served over HTTP by `rehearsal ui` and `rehearsal learn`, or
//! runs in a Web Worker. No state is kept between requests.
//!
//! A request may come from an untrusted link. It cannot read files, and the response size is
//! limited to what a browser can display.
//!
//! The UI sends all of the user's actions so far. `lessons::playground` turns them into a scenario
//! and runs it from the start, and the UI animates the result.

mod error;
mod own_files;

use std::path::{PathBuf, absolute};

use cluster::Cluster;
use cluster::shell::quote;
use import::Source;
use lessons::playground::{Fork, Playground};
use lessons::puzzle::{Puzzle, PuzzleServer};
use lessons::{Lesson, LessonSource};
use machine::Instant;
use render::html::{self, PageData};
use report::run::Run;
use report::run_data;
use runner::{RunObserver, TrafficWindow};
use scenario::{ScenarioError, record};
use serde::Deserialize;
use serde_json::{Value, json};

use error::RequestError;
use own_files::OwnFiles;

/// The maximum response size. A larger response would block the browser for seconds.
const RESPONSE_BYTES_MAX: usize = 24 << 20;
/// The maximum total number of servers, brokers and clients in a run.
const NODES_MAX: usize = 250;
const MICROS_PER_MINUTE: f64 = 60e6;

/// A callback that receives the completed fraction of the work, from 0 to 1.
pub type OnProgress<'a> = &'a (dyn Fn(f64) + Sync);

/// A request from the UI, mirrored by the types in `backend.tsx`. Seeds are strings because they
/// can exceed JavaScript's safe integer range.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
enum UiRequest {
    Run {
        subject: PageSubject,
        seed: Option<String>,
        fork: Fork,
        traffic_from: u64,
    },
    Lesson(LessonSource),
    Scenes {
        lesson: LessonSource,
        variant: Option<String>,
    },
    Mark {
        lesson: LessonSource,
        options: Vec<usize>,
        fork: Fork,
    },
    Grade {
        puzzle: LessonSource,
        fork: Fork,
    },
    WhatIf(Vec<Source>),
    /// Reduces the files to what a run needs, without secrets.
    Mask(Vec<Source>),
    /// Renders a scenario's timeline as SVG, and returns the fingerprint of its run with seed 1.
    Picture(String),
    /// Renders the HTML of the UI itself.
    Site(Contents),
}

/// The source of a run's base scenario.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
enum PageSubject {
    /// The scenario that `rehearsal ui` loaded, if it depends on local files.
    Served,
    Scenario(String),
    Files(Vec<Source>),
    Challenge {
        lesson: LessonSource,
        options: Vec<usize>,
    },
    Puzzle {
        source: LessonSource,
        server: PuzzleServer,
    },
}

/// The lessons, puzzles and scenarios that the UI offers.
#[derive(Debug, Default, Deserialize)]
pub struct Contents {
    /// The lessons, in display order.
    pub lessons: Vec<LessonSource>,
    /// The puzzles, in display order.
    pub puzzles: Vec<LessonSource>,
    /// The source text of each built-in scenario.
    pub library: Vec<String>,
    /// The simulator file to load if there is no server.
    pub simulator: Option<String>,
}

/// Handles requests from the web UI.
#[derive(Debug, Default)]
pub struct Backend {
    /// Whether the first page is the playground instead of the lessons.
    pub starts_in_playground: bool,
    /// The scenario that `rehearsal ui` loaded. Without one, the page sets up its own cluster.
    pub served: Option<Playground>,
    /// The command-line options needed to import the served cluster files.
    pub options: Vec<String>,
    /// The seed for runs that do not specify one. The default is 1.
    pub seed: Option<u64>,
}

impl Backend {
    /// Renders the HTML of the UI.
    ///
    /// # Errors
    /// A lesson, a puzzle or a scenario is invalid.
    pub fn page(&self, contents: &Contents) -> Result<String, ScenarioError> {
        let mut lessons = Vec::new();
        for source in &contents.lessons {
            let lesson = json!(Lesson::parse(source)?);
            let mut entry = json!({ "source": source });
            for key in ["name", "title", "chapter", "minutes"] {
                entry[key] = lesson[key].clone();
            }
            lessons.push(entry);
        }

        let puzzles = contents.puzzles.iter().map(Puzzle::parse).collect::<Result<Vec<_>, _>>()?;

        let mut library = Vec::new();
        for source in &contents.library {
            let scenario = scenario::parse(source, "library")?;
            library.push(json!({
                "name": scenario.name.value,
                "description": scenario.description,
                "source": source,
            }));
        }

        let served = self.served.as_ref().map(|playground| &playground.scenario.name.value);
        // A link is shareable only if it embeds the scenario itself.
        let subject = self.served.as_ref().map(|Playground { scenario, cluster, imported }| {
            let has_files = !imported.is_empty() || scenario.build_cluster(None).is_none();
            let subject = if has_files {
                json!("served")
            } else if scenario.fingerprint.is_some() {
                // The run is compared with the saved one, so it needs the keys that identify it.
                json!({ "scenario": scenario.to_toml() })
            } else {
                json!({ "scenario": record::standalone(scenario, cluster, imported).to_toml() })
            };
            // The seed is sent as text, because a JavaScript number cannot hold every `u64`.
            let seed = self.seed.or(scenario.seed).unwrap_or(1);
            json!({ "subject": subject, "seed": seed.to_string() })
        });

        let site = json!({
            "version": env!("CARGO_PKG_VERSION"),
            "starts_in_playground": self.starts_in_playground,
            "served": subject,
            "simulator": contents.simulator,
            "lessons": lessons,
            "puzzles": puzzles,
            "library": library,
        });
        let first_page = if self.starts_in_playground { "Playground" } else { "Lessons" };
        Ok(html::served_page(served.map_or(first_page, |name| name), &json!({ "site": site })))
    }

    /// Handles a JSON request and returns a JSON response. Errors are returned as `{"error":
    /// MESSAGE}`.
    pub fn handle(&self, request: &[u8], progress: OnProgress<'_>) -> String {
        self.try_handle(request, progress)
            .unwrap_or_else(|error| json!({ "error": error.render() }).to_string())
    }

    fn try_handle(&self, request: &[u8], progress: OnProgress<'_>) -> Result<String, RequestError> {
        let request = serde_json::from_slice(request).map_err(RequestError::Malformed)?;
        let response = self.respond(request, progress)?.to_string();
        if response.len() > RESPONSE_BYTES_MAX {
            return Err(RequestError::TooLarge);
        }
        Ok(response)
    }

    fn respond(&self, request: UiRequest, progress: OnProgress<'_>) -> Result<Value, RequestError> {
        let default_seed = self.seed.unwrap_or(1);
        match request {
            UiRequest::Run { subject, seed, fork, traffic_from } => {
                let seed =
                    seed.map(|text| text.parse().map_err(|_| RequestError::InvalidSeed(text)));
                let traffic = TrafficWindow::complete(Instant::from_micros(traffic_from));
                self.run(subject, seed.transpose()?, &fork, traffic, progress)
            }
            UiRequest::Lesson(source) => Ok(json!(Lesson::parse(&source)?)),
            UiRequest::Scenes { lesson, variant } => {
                let lesson = Lesson::parse(&lesson)?;
                let (run, scenes) = lesson.scenes(variant.as_ref(), default_seed)?;
                let scenario = lesson.variant(&variant)?.scenario.to_toml();
                Ok(json!({ "report": page_data(&run)?, "scenes": scenes, "scenario": scenario }))
            }
            UiRequest::Mark { lesson, options, fork } => {
                Ok(json!(Lesson::parse(&lesson)?.grade(&options, &fork, default_seed)?))
            }
            UiRequest::Grade { puzzle, fork } => Ok(json!(Puzzle::parse(&puzzle)?.grade(&fork)?)),
            UiRequest::WhatIf(files) => OwnFiles::sort(files)?.analyse(progress),
            UiRequest::Mask(files) => Ok(json!(OwnFiles::sort(files)?.masked()?)),
            UiRequest::Picture(source) => {
                let mut observer = RunObserver { builds_recording: true, ..RunObserver::default() };
                let playground = Playground::of_scenario(&source, "library")?;
                let (run, _) = playground.run(&Fork::default(), 1, &mut observer)?;
                Ok(json!({ "picture": page_data(&run)?.picture(), "fingerprint": run.fingerprint }))
            }
            UiRequest::Site(contents) => Ok(json!({ "page": self.page(&contents)? })),
        }
    }

    fn run(
        &self,
        subject: PageSubject,
        seed: Option<u64>,
        fork: &Fork,
        traffic: TrafficWindow,
        progress: OnProgress<'_>,
    ) -> Result<Value, RequestError> {
        let is_served = matches!(subject, PageSubject::Served);
        let (playground, dropped) = self.playground(subject)?;
        let seed = seed.or(playground.scenario.seed).or(self.seed).unwrap_or(1);

        let minutes = fork.extra_minutes as f64;
        let length = playground.scenario.duration.as_micros() as f64 + minutes * MICROS_PER_MINUTE;
        let on_progress = |now: Instant| progress(now.as_micros() as f64 / length);
        let (run, mut saved) = playground.run_with_report(fork, seed, traffic, &on_progress)?;
        if !dropped.is_empty() {
            // The page exports these files next to the scenario.
            saved.cluster_section.import_from(dropped.clone());
        }
        let scenario = record::saved_text(&saved);

        let name = &playground.scenario.name.value;
        let mut command = vec![format!("rehearsal run {name}.toml")];
        let mut readable = Vec::new();
        if is_served {
            command.extend(self.options.iter().cloned());
            readable = directories_of(&playground.cluster);
        }
        for directory in &readable {
            command.push(format!("--allow-read {}", quote(&directory.to_string_lossy())));
        }
        Ok(json!({
            "name": name,
            "seed": seed.to_string(),
            "report": page_data(&run)?,
            "verdict": run.verdict,
            "violations": run.violations,
            "inconclusive_reasons": run.inconclusive_reasons,
            "saved_run": run.saved_run,
            "fingerprint": run.fingerprint,
            "command": command.join(" "),
            "test": record::rust_test_of_results(&run, &scenario, &readable),
            "scenario": scenario,
            "files": dropped,
        }))
    }

    /// Also returns the names of the dropped files from which the cluster was imported.
    fn playground(&self, subject: PageSubject) -> Result<(Playground, Vec<String>), RequestError> {
        let playground = match subject {
            PageSubject::Served => self.served.clone().ok_or(RequestError::NothingServed)?,
            PageSubject::Scenario(source) => Playground::of_scenario(&source, "scenario.toml")?,
            PageSubject::Files(files) => {
                let files = OwnFiles::sort(files)?;
                return Ok((files.playground()?, files.cluster_file_names()));
            }
            PageSubject::Challenge { lesson, options } => {
                Lesson::parse(&lesson)?.challenge_with(&options)?
            }
            PageSubject::Puzzle { source, server } => Puzzle::parse(&source)?.playground(server),
        };
        Ok((playground, Vec::new()))
    }
}

/// The outermost directories with the files of a cluster. A downloaded scenario is outside their
/// project, so it may read them only with permission.
fn directories_of(cluster: &Cluster) -> Vec<PathBuf> {
    let files = cluster.source_files.iter().flat_map(absolute);
    let mut directories = Vec::from_iter(files.filter_map(|file| file.parent().map(PathBuf::from)));
    directories.sort();
    directories.dedup_by(|inner, outer| {
        // A path that continues with `..` only seems to be inside.
        inner.strip_prefix(outer).is_ok_and(|rest| rest.iter().all(|part| part != ".."))
    });
    directories
}

fn page_data(run: &Run) -> Result<PageData<'_>, RequestError> {
    let recording = run_data::recording(run).expect("the run was recorded");
    if recording.servers.len() + recording.brokers.len() + recording.clients.len() > NODES_MAX {
        return Err(RequestError::TooLarge);
    }
    Ok(PageData::new(run).expect("the run was recorded"))
}
