//! `rehearsal plan`, and files from the middle of a migration.

use serde_json::Value;

use super::{assert_has, rehearsal};

const ON_ZOOKEEPER: &str = "scenarios/clusters/confluent-corrected/docker-compose.yml";
const ON_KRAFT: &str = "scenarios/clusters/kraft-apache-dedicated/docker-compose.yml";
const HYBRID: &str = "scenarios/clusters/migration-hybrid/docker-compose.yml";

fn plan(args: &[&str]) -> Value {
    let output = rehearsal(&[&["plan"], args, &["--json"]].concat());
    let mut answer: Value = serde_json::from_str(&output.out).expect(&output.err);
    answer["plan"].take()
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

#[test]
#[ignore = "full suite"]
fn the_table_of_a_migration_finds_its_traps_and_justifies_every_gate() {
    let plan = plan(&["migrate", ON_ZOOKEEPER, "--platform", "kafka-3.9-zookeeper"]);
    let cells = items(&plan["rows"]).flat_map(|row| items(&row["cells"]));
    let runs: Vec<_> = cells.flat_map(|cell| [&cell["forward"], &cell["back"]]).collect();
    for trap in ["rollback-epoch-ahead", "finalized-by-accident"] {
        let mut known = runs.iter().flat_map(|run| items(&run["known"]));
        assert!(known.any(|it| it["name"] == trap), "{trap}");
    }
    assert_eq!(runs.iter().find(|run| !run["violation"].is_null()), None);
    for row in items(&plan["rows"]) {
        let undisturbed = &row["cells"][0];
        assert!(undisturbed["forward"]["stops"].is_null(), "{undisturbed}");
        let is_reversible = row["step"] != plan["point_of_no_return"];
        assert_eq!(undisturbed["back"]["stops"].is_null(), is_reversible, "{undisturbed}");
    }
    assert_eq!(items(&plan["gates"]).filter(|gate| gate["without"].is_object()).count(), 8);
}

#[test]
#[ignore = "full suite"]
fn tools_that_do_not_look_at_replicas_interrupt_producers_for_long() {
    let plan = plan(&["restart", ON_KRAFT, "--catch-up", "2m"]);
    let is_long = |it: &&Value| it["outcome"]["longest_interruption"].as_f64() > Some(60.0);
    let tools: Vec<_> = items(&plan["tools"]).filter(is_long).map(|it| &it["tool"]).collect();
    assert_eq!(tools, ["shell", "statefulset", "drain"]);
    assert_eq!(plan["undisturbed"]["harm"], "none");
}

#[test]
fn a_saved_run_is_a_scenario_to_which_the_runbook_links() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = |name: &str| folder.path().join(name).display().to_string();
    plan(&["replace", ON_ZOOKEEPER, "--node", "cp-kafka-2", "--save", &path("")]);
    let runbook = std::fs::read_to_string(path("runbook.md")).expect("it is written");
    assert_has(&runbook, &["(replace--none.html", "--under-replicated-partitions"]);
    let run = rehearsal(&["run", "--quiet", &path("replace--none.toml")]);
    assert_eq!(run.code, Some(0), "{}{}", run.out, run.err);
}

#[test]
fn an_operation_that_does_not_fit_is_refused_with_a_hint() {
    assert_has(&rehearsal(&["plan", "migrate", ON_KRAFT]).err, &["already uses KRaft"]);
    let unknown = rehearsal(&["plan", "remove", ON_ZOOKEEPER, "--node", "kafka-9"]);
    assert_has(&unknown.err, &["choose one of cp-kafka-1"]);
}

#[test]
fn files_in_hybrid_mode_have_a_kraft_controller_that_can_be_lost() {
    let check = rehearsal(&["check", HYBRID]).out;
    assert_has(&check, &["in hybrid mode", "still a way back", "K28", "The controller is vote"]);
    let answer = rehearsal(&["what-if", HYBRID, "--lose", "vote", "--seed", "1"]).out;
    assert_has(&answer, &["interrupted    admin commands", "keeps working  produce"]);
}

#[test]
#[ignore = "full suite"]
fn what_no_run_shows_still_fails_the_plan() {
    let single = plan(&["restart", "scenarios/clusters/confluent-single/docker-compose.yml"]);
    assert_eq!(single["undisturbed"]["harm"], "offline");
    let removal = plan(&["remove", ON_KRAFT, "--node", "broker-1"]);
    assert_has(&removal["blockers"].to_string(), &["too few brokers", "__consumer_offsets"]);
}

#[test]
#[ignore = "full suite"]
fn the_saved_scenario_and_its_page_have_the_verdict_of_the_plan() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = |name: &str| folder.path().join(name).display().to_string();
    let cluster = "[cluster]\ncontrollers = 1\nbrokers = 3\n\
                   topics = [{ name = 't', replicas = [[1, 2, 3]], min-insync-replicas = 2 }]";
    std::fs::write(path("cluster.toml"), cluster).expect("it is writable");
    for (tool, code) in [("shell", 1), ("runbook", 0)] {
        let saved = path(tool);
        let options = ["--by", tool, "--catch-up", "1m", "--save", &saved];
        let plan = rehearsal(&[&["plan", "restart", &path("cluster.toml")], &options[..]].concat());
        assert_eq!(plan.code, Some(code), "{}{}", plan.out, plan.err);
        let run = rehearsal(&["run", "--quiet", &format!("{saved}/undisturbed.toml")]);
        assert_eq!(run.code, Some(code), "{}{}", run.out, run.err);
        for name in ["undisturbed".to_owned(), format!("by-{tool}")] {
            let page = std::fs::read_to_string(format!("{saved}/{name}.html")).expect("a page");
            let (_, main) = page.split_once("<main>").expect("the page has a text");
            let (text, _) = main.split_once("<aside").expect("and then a glossary");
            assert_eq!(text.contains("Passed"), code == 0, "{name}: {text}");
        }
    }
}
