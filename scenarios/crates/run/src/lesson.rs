//! Lessons for `rehearsal learn`: claims about a scenario, which a learner predicts and a run
//! decides. `docs/how-to/write-a-lesson.md` describes the file.
//!
//! The answers that the author expects never reach the learner. They only test the lesson.

use cluster::diagnostic::Diagnostic;
use machine::{Duration, Instant, SortedMap};
use reports::run::Run;
use scenario::condition::Condition;
use scenario::{ScenarioFile, plan};
use serde::{Deserialize, Serialize};

use crate::build::Builder;
use crate::playground::Playground;
use crate::runner::RunObserver;
use crate::runner::interactive::InteractiveRun;
use crate::{ScenarioError, TargetCluster, what_if};

/// A client works if it has completed something within this time.
const WORKS_WITHIN: Duration = Duration::from_secs(2);

/// A text in each language: `en`, `ko`.
type Text = SortedMap<Language, String>;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
enum Language {
    En,
    Ko,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields, rename_all(deserialize = "kebab-case"))]
struct LessonFile {
    title: Text,
    minutes: u32,
    question: Text,
    claims: Vec<LessonClaim>,
    reason: Reason,
    switch: Option<Switch>,
    own_cluster: Option<OwnCluster>,
    /// Changes to the scenario, by name.
    #[serde(default, skip_serializing)]
    variants: SortedMap<String, toml::Table>,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct LessonClaim {
    text: Text,
    variant: Option<String>,
    at: String,
    observe: ClaimedFact,
    #[serde(skip_serializing)]
    expected: bool,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
enum ClaimedFact {
    /// This operation of a client succeeds: `produce(shop)`.
    Works(String),
    /// This condition of the scenario language is true.
    Condition(String),
    /// This check has not failed so far: `committed-write-lost`.
    Check(String),
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct Reason {
    rule: Text,
    text: Text,
    source: Option<String>,
}

/// Takes a rule away, which reverses the answer to a claim.
#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct Switch {
    text: Text,
    label: Text,
    explanation: Text,
    #[serde(skip_serializing)]
    change: toml::Table,
    claim: LessonClaim,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct OwnCluster {
    text: Text,
    command: String,
}

impl LessonFile {
    /// The claims of the question, then that of the switch without and with its change.
    fn all_claims(&self) -> impl Iterator<Item = (&LessonClaim, Option<&toml::Table>)> {
        let switch = self.switch.iter();
        let switch = switch.flat_map(|one| [(&one.claim, None), (&one.claim, Some(&one.change))]);
        self.claims.iter().map(|claim| (claim, None)).chain(switch)
    }

    fn texts(&self) -> Vec<&Text> {
        let mut texts = vec![&self.title, &self.question, &self.reason.rule, &self.reason.text];
        texts.extend(self.all_claims().map(|(claim, _)| &claim.text));
        texts.extend(self.switch.iter().flat_map(|one| [&one.text, &one.label, &one.explanation]));
        texts.extend(self.own_cluster.iter().map(|own| &own.text));
        texts
    }
}

/// A valid lesson. It is serialised as what a learner may see.
#[derive(Debug, Serialize)]
pub struct Lesson {
    /// The name of its scenario.
    pub name: String,
    #[serde(flatten)]
    file: LessonFile,
    /// All forms of the scenario that claims are about.
    #[serde(skip)]
    pub variants: Vec<Playground>,
    /// The variant and the time of each claim.
    #[serde(skip)]
    moments: Vec<(usize, Instant)>,
}

/// What a run says about a claim.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Outcome {
    /// Whether the claim is true.
    pub holds: bool,
    /// An index into [`Lesson::variants`].
    pub variant: usize,
    /// The time in µs at which it can be seen.
    pub at: u64,
}

impl Lesson {
    /// Reads the lesson about `script`.
    ///
    /// # Errors
    /// The file is not a lesson, a translation is missing, or a claim does not fit the scenario.
    pub fn parse(source: &str, path: &str, script: &ScenarioFile) -> Result<Self, ScenarioError> {
        let file: LessonFile = toml::from_str(source).map_err(|error| {
            let span = error.span().unwrap_or_default();
            vec![Diagnostic::error("E0001", (path, source.into()), span, error.message())]
        })?;
        let error = |message: String| ScenarioError::new(path, format!("{path}: {message}"), "");
        if file.claims.is_empty() || file.title.is_empty() {
            return Err(error("a lesson needs a title and a claim".to_owned()));
        }
        if let Some(text) = file.texts().iter().find(|text| text.keys().ne(file.title.keys())) {
            return Err(error(format!("`{}` has other languages than the title", quoted(text))));
        }
        let mut variants = Vec::<Playground>::new();
        let mut moments = Vec::new();
        for (claim, change) in file.all_claims() {
            let variant = claim.variant.as_ref().map(|name| {
                file.variants.get(name).ok_or_else(|| error(format!("no [variants.{name}]")))
            });
            let changes = variant.transpose()?.into_iter().chain(change);
            let text = Builder::from_changed_toml(&script.source, changes).to_toml();
            let index = variants.iter().take_while(|known| known.script.source != text).count();
            if index == variants.len() {
                let script = scenario::parse(&text, &script.file)?;
                let cluster = TargetCluster::FromScenario.resolve(&script)?;
                variants.push(Playground { script, cluster, imported: Vec::new() });
            }
            claim.condition(&variants[index], 0)?;
            moments.push((index, claim.validate(&variants[index].script).map_err(error)?));
        }
        Ok(Self { name: script.name.value.clone(), file, variants, moments })
    }

    /// Runs all variants. Returns their runs, and the outcomes of the claims: those of the
    /// question, then that of the switch with the rule and without it.
    ///
    /// # Errors
    /// So many checks failed that a run ended before a claim could be decided.
    pub fn run(&self, seed: u64) -> Result<(Vec<Run>, Vec<Outcome>), ScenarioError> {
        let mut runs = Vec::new();
        let mut outcomes = vec![Outcome::default(); self.moments.len()];
        for (index, variant) in self.variants.iter().enumerate() {
            let claims = self.file.all_claims().zip(&self.moments).zip(&mut outcomes);
            let claims = claims.filter(|((_, (of, _)), _)| *of == index);
            let mut claims: Vec<_> = claims.map(|(((it, _), (_, at)), to)| (*at, it, to)).collect();
            claims.sort_by_key(|(at, ..)| *at);
            let plan = plan::make_plan(&variant.script, &variant.cluster, seed);
            let observer = RunObserver { records_story: true, ..RunObserver::default() };
            let mut run = InteractiveRun::new(plan, &variant.cluster, observer, &[]);
            for (at, claim, outcome) in &mut claims {
                run.run_until(*at, &mut |_| false);
                let holds =
                    claim.condition(variant, seed)?.is_some_and(|it| it.is_true(&run.view()));
                **outcome = Outcome { holds, variant: index, at: at.as_micros() };
            }
            let run = run.finish();
            for (_, claim, outcome) in claims {
                claim.decide(&run, outcome)?;
            }
            runs.push(run);
        }
        Ok((runs, outcomes))
    }

    /// Describes the claims whose outcomes are not those that the author expects.
    pub fn surprises(&self, outcomes: &[Outcome]) -> Vec<String> {
        let claims = self.file.all_claims().zip(outcomes);
        let surprises = claims.filter_map(|((claim, change), Outcome { holds, .. })| {
            let (expected, when) = match change {
                None => (claim.expected, ""),
                Some(_) => (!claim.expected, " after the switch"),
            };
            (*holds != expected).then(|| format!("`{}` is {holds}{when}", quoted(&claim.text)))
        });
        surprises.collect()
    }
}

impl LessonClaim {
    /// Returns its time, if the scenario has that time and what is observed.
    fn validate(&self, script: &ScenarioFile) -> Result<Instant, String> {
        let at = what_if::parse_duration(&self.at)?;
        let clients = script.clients.iter();
        let operations: Vec<_> =
            clients.map(|one| format!("{}({})", one.work.keyword(), one.id.value)).collect();
        match &self.observe {
            _ if at > script.duration.value => Err(format!("{at} is after the end of the run")),
            ClaimedFact::Works(operation) if !operations.contains(operation) => {
                Err(format!("no client does `{operation}`; there are: {}", operations.join(", ")))
            }
            ClaimedFact::Check(id) if crate::check_list::find(id).is_none() => {
                Err(format!("there is no check `{id}`"))
            }
            _ => Ok(Instant::ZERO + at),
        }
    }

    fn condition(&self, on: &Playground, seed: u64) -> Result<Option<Condition>, ScenarioError> {
        let ClaimedFact::Condition(words) = &self.observe else { return Ok(None) };
        let script = on.script.with_condition(words, &on.cluster)?;
        let mut expectations = plan::make_plan(&script, &on.cluster, seed).expectations;
        Ok(expectations.finally.pop().map(|stated| stated.condition))
    }

    /// Completes an outcome with what only the finished run knows.
    fn decide(&self, run: &Run, outcome: &mut Outcome) -> Result<(), ScenarioError> {
        let story = run.story.as_deref().expect("it was recorded");
        match &self.observe {
            ClaimedFact::Condition(_) => {}
            ClaimedFact::Works(operation) => {
                let client = story.clients.iter().find(|client| client.operation == *operation);
                let done = |at| client.map(|client| client.done.at(&story.samples, at));
                let before = outcome.at.saturating_sub(WORKS_WITHIN.as_micros());
                outcome.holds = done(outcome.at) > done(before);
            }
            ClaimedFact::Check(id) => {
                let failure =
                    run.violations.iter().find(|it| it.check == *id && it.at <= outcome.at);
                outcome.holds = failure.is_none();
                outcome.at = failure.map_or(outcome.at, |failure| failure.at);
            }
        }
        if outcome.at > story.end {
            let claim = quoted(&self.text);
            let end = Instant::from_micros(story.end);
            let message = format!("`{claim}` cannot be decided: the run has ended at {end}");
            return Err(ScenarioError::new("", message, "choose an earlier `at`"));
        }
        Ok(())
    }
}

/// The first line of a text in its first language.
fn quoted(text: &Text) -> &str {
    text.values().next().and_then(|text| text.lines().next()).unwrap_or_default()
}
