//! What the web page asks of the simulator: over HTTP from `rehearsal ui` and `rehearsal learn`, or
//! from the same code in a Web Worker. Nothing is kept between two requests.
//!
//! A request may come from a stranger's link. It cannot read files, and its answer is limited to
//! what a page can show.
//!
//! The page sends all actions so far. `lessons::playground` makes a scenario of them and runs it
//! from the start, and the page animates the result.

use std::path::PathBuf;

use import::{Source, essentials, import_sources};
use lessons::playground::{Fork, Playground};
use lessons::{Lesson, LessonSource};
use machine::Instant;
use render::html::{self, PageData};
use report::recording;
use report::run::Run;
use runner::{RunObserver, TrafficWindow};
use scenario::platform::Platform;
use scenario::{ScenarioError, record};
use serde::Deserialize;
use serde_json::{Value, json};
use what_if::{Question, SurveyOptions, Surveyor};

/// A longer answer would keep a browser busy for seconds.
const ANSWER_BYTES_MAX: usize = 24 << 20;
/// Servers, brokers and clients of a run.
const NODES_MAX: usize = 250;

/// Called with the part of the work that is done, from 0 to 1.
pub type Progress<'a> = &'a (dyn Fn(f64) + Sync);

/// `backend.tsx` of the page has the same shapes. Seeds are text: they exceed JavaScript's numbers.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
enum Request {
    Run {
        subject: Subject,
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
    WhatIf(Vec<Source>),
    /// What a run needs of the files, without their secrets.
    Mask(Vec<Source>),
    /// The timeline of a scenario as SVG, and the fingerprint of its run with seed 1.
    Picture(String),
    /// The page itself.
    Site(Contents),
}

/// What a run begins with.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
enum Subject {
    /// That of `rehearsal ui`, if it has files.
    Served,
    /// The cluster of `rehearsal ui` without files, on this platform.
    Platform(String),
    Scenario(String),
    Files(Vec<Source>),
    Challenge {
        lesson: LessonSource,
        options: Vec<usize>,
    },
}

/// What the page offers.
#[derive(Debug, Default, Deserialize)]
pub struct Contents {
    /// The lessons, in their order.
    pub lessons: Vec<LessonSource>,
    /// The text of each scenario of the library.
    pub library: Vec<String>,
    /// The file with the simulator, if no server answers.
    pub simulator: Option<String>,
}

/// Answers the requests of the page.
#[derive(Debug, Default)]
pub struct Backend {
    /// The scenario of `rehearsal ui`.
    pub served: Option<Playground>,
    /// The options of the command line that its files need.
    pub options: Vec<String>,
    /// The seed of runs that have none. The default is 1.
    pub seed: Option<u64>,
}

impl Backend {
    /// The page, as HTML.
    ///
    /// # Errors
    /// A lesson or a scenario is invalid.
    pub fn page(&self, contents: &Contents) -> Result<String, ScenarioError> {
        let lesson = |source| {
            let lesson = json!(Lesson::parse(source)?);
            let [name, title, minutes] = ["name", "title", "minutes"].map(|key| &lesson[key]);
            Ok(json!({ "name": name, "title": title, "minutes": minutes, "source": source }))
        };
        let scenario = |source: &String| {
            let script = scenario::parse(source, "library")?;
            Ok(json!({ "name": script.name.value, "about": script.about, "source": source }))
        };
        let lessons =
            contents.lessons.iter().map(lesson).collect::<Result<Vec<_>, ScenarioError>>()?;
        let library =
            contents.library.iter().map(scenario).collect::<Result<Vec<_>, ScenarioError>>()?;
        let served = self.served.as_ref().map(|playground| &playground.script.name.value);
        // A link can only be sent to others if it has the scenario itself.
        let subject = self.served.as_ref().map(|Playground { script, cluster, imported }| {
            let has_files = !imported.is_empty() || script.build_cluster(None).is_none();
            let scenario = || record::standalone(script, cluster, imported).to_toml();
            let subject =
                if has_files { json!("served") } else { json!({ "scenario": scenario() }) };
            let seed = self.seed.or(script.seed).unwrap_or(1);
            json!({ "subject": subject, "seed": seed.to_string() })
        });
        let site = json!({
            "version": env!("CARGO_PKG_VERSION"),
            "served": subject,
            "simulator": contents.simulator,
            "lessons": lessons,
            "library": library,
        });
        Ok(html::served_page(served.map_or("Lessons", |name| name), &json!({ "site": site })))
    }

    /// Answers a request in JSON with JSON. An error is `{"error": MESSAGE}`.
    pub fn handle(&self, request: &[u8], progress: Progress<'_>) -> String {
        let request = serde_json::from_slice(request).map_err(|error| invalid(error.to_string()));
        let answer = request.and_then(|request| self.answer(request, progress));
        let answer = answer.map(|answer| answer.to_string()).and_then(|text| {
            if text.len() > ANSWER_BYTES_MAX { Err(too_large()) } else { Ok(text) }
        });
        answer.unwrap_or_else(|error| json!({ "error": error.to_string() }).to_string())
    }

    fn answer(&self, request: Request, progress: Progress<'_>) -> Result<Value, ScenarioError> {
        let default_seed = self.seed.unwrap_or(1);
        match request {
            Request::Run { subject, seed, fork, traffic_from } => {
                let seed = seed
                    .map(|text| text.parse().map_err(|_| invalid(format!("`{text}` is no seed"))));
                let traffic = TrafficWindow::complete(Instant::from_micros(traffic_from));
                self.run(subject, seed.transpose()?, &fork, traffic, progress)
            }
            Request::Lesson(source) => Ok(json!(Lesson::parse(&source)?)),
            Request::Scenes { lesson, variant } => {
                let lesson = Lesson::parse(&lesson)?;
                let (run, scenes) = lesson.scenes(variant.as_ref(), default_seed)?;
                let scenario = lesson.variant(&variant)?.script.to_toml();
                Ok(json!({ "report": page_data(&run)?, "scenes": scenes, "scenario": scenario }))
            }
            Request::Mark { lesson, options, fork } => {
                Ok(json!(Lesson::parse(&lesson)?.mark(&options, &fork, default_seed)?))
            }
            Request::WhatIf(files) => Ok(json!({ "page": what_if_page(&files, progress)? })),
            Request::Mask(files) => match &files[..] {
                [Source { name, text }] if name.ends_with(".toml") => {
                    let Playground { script, cluster, .. } = Playground::of_scenario(text, name)?;
                    let text = record::without_secrets(&script, &cluster).to_toml();
                    Ok(json!([Source { name: name.clone(), text }]))
                }
                _ => essentials(&files).map(|files| json!(files)).ok_or_else(too_large),
            },
            Request::Picture(source) => {
                let mut observer = RunObserver { records_story: true, ..RunObserver::default() };
                let playground = Playground::of_scenario(&source, "library")?;
                let (run, _) = playground.run(&Fork::default(), 1, &mut observer)?;
                Ok(json!({ "picture": page_data(&run)?.picture(), "fingerprint": run.fingerprint }))
            }
            Request::Site(contents) => Ok(json!({ "page": self.page(&contents)? })),
        }
    }

    fn run(
        &self,
        subject: Subject,
        seed: Option<u64>,
        fork: &Fork,
        traffic: TrafficWindow,
        progress: Progress<'_>,
    ) -> Result<Value, ScenarioError> {
        let is_served = matches!(subject, Subject::Served);
        let playground = self.playground(subject)?;
        let seed = seed.or(playground.script.seed).or(self.seed).unwrap_or(1);
        let minutes = fork.extra_minutes as f64;
        let length = playground.script.duration.as_micros() as f64 + minutes * 60e6;
        let mut on_progress = |now: Instant| progress(now.as_micros() as f64 / length);
        let mut observer = RunObserver {
            records_story: true,
            traffic: Some(traffic),
            on_progress: Some(&mut on_progress),
            ..RunObserver::default()
        };
        let (run, scenario) = playground.run(fork, seed, &mut observer)?;
        let name = &playground.script.name.value;
        let mut command = vec![format!("rehearsal run {name}.toml")];
        if is_served {
            command.extend(self.options.iter().cloned());
        }
        Ok(json!({
            "name": name,
            "seed": seed.to_string(),
            "report": page_data(&run)?,
            "fingerprint": run.fingerprint,
            "command": command.join(" "),
            "test": record::rust_test(name, &scenario),
            "scenario": scenario,
        }))
    }

    fn playground(&self, subject: Subject) -> Result<Playground, ScenarioError> {
        match subject {
            Subject::Served => {
                self.served.clone().ok_or_else(|| invalid("this link needs `rehearsal ui`"))
            }
            Subject::Platform(name) => {
                let platform = name
                    .parse::<Platform>()
                    .map_err(|_| invalid(format!("no platform `{name}`")))?;
                Playground::of_cluster(&[], None)?.on_platform(platform)
            }
            Subject::Scenario(source) => Playground::of_scenario(&source, "scenario.toml"),
            Subject::Files(files) => match &files[..] {
                [Source { name, text }] if name.ends_with(".toml") => {
                    Playground::of_scenario(text, name)
                }
                _ => {
                    let names: Vec<_> =
                        files.iter().map(|file| PathBuf::from(&file.name)).collect();
                    Playground::of_cluster(&names, Some(import_sources(&files)?))
                }
            },
            Subject::Challenge { lesson, options } => {
                Lesson::parse(&lesson)?.challenge_with(&options)
            }
        }
    }
}

fn what_if_page(files: &[Source], progress: Progress<'_>) -> Result<String, ScenarioError> {
    let source = what_if::source_of_files(files)?;
    let names: Vec<_> = files.iter().map(|file| &*file.name).collect();
    let question = Question {
        acks: source.written_acks().unwrap_or_default(),
        seeds: what_if::SURVEY_SEEDS,
        command_line: format!("rehearsal what-if {}", names.join(" ")),
        ..Question::default()
    };
    let options = SurveyOptions::default();
    let on_progress = |done, all| progress(done as f64 / all as f64);
    let mut surveyor = Surveyor::new(&question, &options, &on_progress);
    let mut survey = surveyor.survey(&source)?;
    surveyor.add_fixes(&source, &mut survey)?;
    surveyor.page(&source, &survey)
}

fn page_data(run: &Run) -> Result<PageData<'_>, ScenarioError> {
    let story = recording::story(run).expect("it was recorded");
    if story.servers.len() + story.brokers.len() + story.clients.len() > NODES_MAX {
        return Err(too_large());
    }
    Ok(PageData::new(run).expect("it has a story"))
}

fn invalid(message: impl Into<String>) -> ScenarioError {
    ScenarioError::new("", message, "")
}

fn too_large() -> ScenarioError {
    ScenarioError::new("", "this is too large for a page", "the command `rehearsal` can run it")
}
