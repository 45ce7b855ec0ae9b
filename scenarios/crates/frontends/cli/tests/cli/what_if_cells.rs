//! The run behind each cell of `what-if`'s page agrees with that cell.

use serde_json::Value;

use super::{assert_has, json_lines, rehearsal, scenario};

const SNAPSHOT: &str = "scenarios/clusters/snapshot-three-zones/cluster.yaml";

/// The text between `start` and the next `end`.
fn between<'t>(text: &'t str, start: &str, end: &str) -> &'t str {
    let (_, rest) = text.split_once(start).expect("the text has the start");
    rest.split_once(end).expect("the text has the end").0
}

fn script(page: &str, id: &str) -> Value {
    let json = between(page, &format!("id=\"{id}\">"), "</script>");
    serde_json::from_str(json).expect("the script is JSON")
}

fn list(value: &Value) -> &[Value] {
    value.as_array().expect("the value is a list")
}

fn text(value: &Value) -> &str {
    value.as_str().expect("the value is a string")
}

fn number(value: &Value) -> f64 {
    value.as_f64().expect("the value is a number")
}

/// The longest outage that the timeline draws, in seconds. It is infinite if it does not end. A
/// client that is blocked again within a second has not recovered.
fn longest_outage(data: &Value) -> f64 {
    let mut longest = 0.0;
    for lane in list(&data["lanes"]).iter().filter(|lane| lane["operation"].is_string()) {
        let (mut start, mut end) = (0.0, f64::NEG_INFINITY);
        for bar in list(&lane["bars"]).iter().filter(|bar| bar["look"] == "stopped") {
            if bar["to"] == data["recording"]["end"] {
                return f64::INFINITY;
            }
            if number(&bar["from"]) > end + 1e6 {
                start = number(&bar["from"]);
            }
            end = number(&bar["to"]);
            longest = f64::max(longest, (end - start) / 1e6);
        }
    }
    longest
}

/// Checks the result, the subject and the outage. `subjects` are those of the cell's row.
fn assert_agreement(cell: &Value, subjects: &[&Value], report: &str) {
    let header = between(report, "<header>", "</header>");
    let context = format!("{cell}\n{header}");
    let seconds = number(&cell["write_outage"]).max(number(&cell["read_outage"])).ceil();
    let result = if cell["lose_records"] != 0 {
        "LOST".to_owned()
    } else if cell["stop_writing"] != 0 || cell["stop_reading"] != 0 {
        "DOWN".to_owned()
    } else if cell["give_up_records"] != 0 {
        "FAIL".to_owned()
    } else {
        format!("Recovers within {seconds} s")
    };
    let recovers = result.starts_with("Recovers");
    assert_eq!(between(header, "<b>", "</b>"), result, "{context}");
    assert_eq!(header.contains("verdict Passed"), recovers, "{context}");

    let kind = text(&subjects[0]["kind"]);
    let shown = between(header, "<span>", ", after losing");
    let is_of_row = match kind {
        "groups" => shown == "consumer groups",
        "transactions" => shown == "transactions",
        _ => subjects.iter().any(|subject| subject["name"] == shown),
    };
    assert!(is_of_row, "{context}");

    let data = script(report, "data");
    let partitions = list(&data["recording"]["partitions"]);
    assert!(!header.contains("rehearsal-0"), "{context}");
    assert!(partitions.iter().all(|partition| partition["name"] != "rehearsal-0"), "{context}");
    assert!(kind != "topic" || partitions.len() == 1, "{context}");

    // An admin command is a step, not a client, and an inferred outage is not simulated.
    if kind == "metadata" || header.contains("count as unavailable") {
        return;
    }
    let longest = longest_outage(&data);
    if result == "DOWN" {
        assert!(longest.is_infinite(), "{longest} s in {context}");
    } else if recovers {
        // A cell rounds up, and counts a coordinator's outage from the last commit before it. The
        // timeline counts from a request that may have been sent just before the failure.
        let slack = if kind == "topic" { 1.0 } else { 2.5 };
        assert!((seconds - slack..seconds + 0.5).contains(&longest), "{longest} s in {context}");
    }
}

fn assert_all_cells_agree(args: &[&str]) {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let file = directory.path().join("page.html").display().to_string();
    let output = rehearsal(&[&["what-if", "--json", "--html", &file], args].concat());
    assert_eq!(output.code, Some(0), "{}{}", output.out, output.err);
    let matrix = json_lines(&output.out).remove(0);
    let runs = script(&std::fs::read_to_string(&file).expect("the page was written"), "runs");
    let index = |value: &Value| value.as_u64().expect("the value is an index") as usize;

    let mut checked = 0;
    for (row_number, row) in list(&matrix["rows"]).iter().enumerate() {
        let subjects = list(&row["subjects"]).iter().map(|at| &matrix["subjects"][index(at)]);
        let subjects = Vec::from_iter(subjects);
        for (column, cell) in list(&row["cells"]).iter().enumerate() {
            let figures = cell.as_object().expect("a cell is an object").values();
            let has_impact = figures.map(number).sum::<f64>() > 0.0;
            let lines = &runs["pages"][format!("{row_number}-{column}")];
            assert_eq!(lines.is_array(), has_impact, "{cell}");
            if has_impact {
                let lines = list(lines).iter().map(|line| text(&runs["lines"][index(line)]));
                assert_agreement(cell, &subjects, &Vec::from_iter(lines).join("\n"));
                checked += 1;
            }
        }
    }
    assert!(checked > 0, "no cell has an impact");
}

#[test]
fn cells_of_a_small_cluster_agree_with_their_runs() {
    let (_directory, file) = scenario(
        "[cluster]\ncontrollers = 1\nbrokers = 3\n\
         topics = [{ name = 't', replicas = [[1, 2]], min-insync-replicas = 2 }]",
    );
    assert_all_cells_agree(&[&file, "--lose", "any broker", "--seed", "1"]);
}

#[test]
#[ignore = "full suite"]
fn cells_of_a_cluster_in_three_zones_agree_with_their_runs() {
    assert_all_cells_agree(&[SNAPSHOT]);
}

#[test]
#[ignore = "full suite"]
fn cells_of_a_zookeeper_cluster_with_unknown_placement_agree_with_their_runs() {
    let (_directory, file) = scenario(
        "[cluster]\nzookeeper = 3\nbrokers = 4\nkafka-version = '3.9'\n\
         topics = [{ name = 't', replication-factor = 3, min-insync-replicas = 2 }]",
    );
    assert_all_cells_agree(&[&file]);
}

#[test]
#[ignore = "full suite"]
fn a_single_failure_says_that_reads_of_an_unwritable_topic_work_as_in_its_cell() {
    let output = rehearsal(&["what-if", SNAPSHOT, "--lose", "zone(a)", "--seed", "1"]);
    let line = "consume from payments: from the failure until an operator intervenes; existing \
                records can be read";
    assert_has(&Vec::from_iter(output.out.split_whitespace()).join(" "), &[line]);
}
