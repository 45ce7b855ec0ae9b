//! Opening and running scenarios, and the errors reported when a scenario fails.

use rehearsal::{Diagnostic, FailureKind, Scenario, ScenarioError, Verdict};

const LIBRARY: &str = "../../../library/lose-the-leader.toml";

/// This expectation fails: there is no quorum during a leader election.
const UNMET_EXPECTATION: &str = r#"
name     = "expects-too-much"
duration = "20s"
cluster  = { zookeeper = 3 }
timeline = { steps = [{ id = "down", at = "5s", do = "kill", nodes = "zk.leader" }] }
expect   = { never = [{ condition = "not zk.quorum", during = "3s..end" }] }
"#;

/// The path that follows a label in the message of a failure.
pub fn path_after<'a>(label: &str, text: &'a str) -> &'a str {
    let rest = text.lines().find_map(|line| line.strip_prefix(label)).expect("the label exists");
    rest.split_once(" (shrunk").map_or(rest, |(path, _)| path).trim()
}

#[track_caller]
pub fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "no `{part}` in:\n{text}");
    }
}

#[test]
fn a_built_in_scenario_passes_and_can_be_replayed() -> Result<(), ScenarioError> {
    let runs = Scenario::open(LIBRARY)?.seeds(1..=2).assert_holds();
    assert_eq!(runs.iter().map(|run| run.seed).collect::<Vec<_>>(), [1, 2]);
    let again = Scenario::open(LIBRARY)?.seed(2).run_unchecked()?;
    assert_eq!(runs[1].fingerprint, again[0].fingerprint);
    assert_has(&runs[0].timeline(), &["   0.000 s   zk-2", " ! "]);
    Ok(())
}

#[test]
fn a_failure_shows_its_cause_and_replay_command() -> Result<(), ScenarioError> {
    let failure = Scenario::parse(UNMET_EXPECTATION)?
        .seeds(4..=9)
        .holds()
        .expect_err("there is no leader during the election");
    assert_has(
        &format!("{failure:#}"),
        &[
            "FAIL  expects-too-much  seed 4  3 ZooKeeper servers\n",
            "never `not zk.quorum`",
            "\nCause\n",
            "kill zk-3 (step `down`); without it",
            concat!("Test:     ", file!()),
            "REHEARSAL_SEED=4 cargo test holds::a_failure_shows_its_cause_and_replay_command\n",
        ],
    );
    let brief = failure.to_string();
    assert!(brief.contains("never `not zk.quorum`") && !brief.contains("Scenario:"), "{brief}");
    let text = format!("{failure:?}");
    let saved = Scenario::open(path_after("Scenario:", &text))?.run_unchecked()?;
    assert_eq!((saved[0].seed, saved[0].verdict), (4, Verdict::Fail));
    let report = std::fs::read_to_string(path_after("Report:", &text));
    assert!(report.is_ok_and(|html| html.contains("expects-too-much")));
    assert_eq!(failure.seed(), Some(4));
    assert!(failure.is_broken());
    Ok(())
}

#[test]
#[ignore = "full suite"]
fn a_scenario_file_failure_also_shows_the_cli_replay_command() -> Result<(), ScenarioError> {
    let compose = "../../../clusters/wurstmeister-three-by-mistake/docker-compose.yml";
    let file = "../../../library/lose-two-of-three-zookeepers.toml";
    let failure = Scenario::open(file)?.on(compose).seed(3).holds().expect_err("no ensemble");
    let command = format!("or:       rehearsal run {file} --seed 3 --cluster {compose}\n");
    assert_has(&failure.to_string(), &["REHEARSAL_SEED=3 cargo test holds::", &command]);
    let run = failure.run().expect("the scenario ran");
    assert_eq!(run.verdict, Verdict::Fail);
    assert_eq!(run.violations[0].invariant, "Z01", "configuration errors are listed first");
    Ok(())
}

#[test]
fn errors_include_their_locations() {
    let missing =
        Scenario::open("../../../library/no-such-file.toml").expect_err("the file does not exist");
    assert_has(
        &missing.to_string(),
        &["cannot read `../../../library/no-such-file.toml`", "help: "],
    );
    let errors = Scenario::parse("name = \"x\"\nduration = 5\ncluster = { zookeper = 3 }\n");
    let errors = errors.expect_err("three errors");
    assert_eq!(errors.diagnostics().len(), 3);
    assert_has(
        &errors.to_string(),
        &["scenario:2:12", "scenario:3:13", "did you mean `zookeeper`?"],
    );
    let cluster = Scenario::open(LIBRARY).expect("the file exists").on("no-such-compose.yml");
    let failure = cluster.holds().expect_err("the cluster file does not exist");
    assert_has(&failure.to_string(), &["no-such-compose.yml"]);
    assert!(failure.run().is_none() && !failure.is_broken());
    let FailureKind::Invalid(error) = failure.kind() else { panic!("{failure}") };
    assert!(error.diagnostics().iter().any(Diagnostic::is_error));
}

#[test]
#[should_panic(expected = "REHEARSAL_SEED=1 cargo test holds::a_panic_names_the_test")]
fn a_panic_names_the_test_and_the_seed() {
    Scenario::parse(UNMET_EXPECTATION).expect("the scenario is valid").assert_holds();
}

#[test]
fn an_empty_range_of_seeds_does_not_pass() -> Result<(), ScenarioError> {
    let scenario = Scenario::open(LIBRARY)?.seeds(std::ops::RangeInclusive::new(5, 1));
    let failure = scenario.holds().expect_err("nothing was run");
    assert_has(&failure.to_string(), &["the seed range 5..=1 is empty"]);
    assert!(scenario.run_unchecked().is_err());
    Ok(())
}
