//! Stored data opens whole, what we write has a format version, and a newer format is left alone.

use std::fs;
use std::path::Path;

use rusqlite::Connection;
use rusqlite::types::Value;

use super::{RELEASES, copy_of, files, read, replace, run_in};
use crate::up::{Up, fetch, leader, produce};
use crate::{assert_has, json_lines};

const RESUME: &str =
    "sweep sweep/slow-stop.toml --seeds 1..5 --database sweep/slow-stop.sqlite --resume --json";
const COMBINE: &str = "sweep --combine sweep/slow-stop.sqlite --json";
const GATE: &str =
    "what-if snapshot.yaml --seed 1 --must-survive 'any broker' --baseline gate.json";

fn open(directory: &Path) -> Connection {
    Connection::open(directory.join("sweep/slow-stop.sqlite")).expect("the database opens")
}

fn rows(directory: &Path, query: &str) -> Vec<Vec<Value>> {
    let connection = open(directory);
    let mut select = connection.prepare(query).expect("the query is valid");
    let columns = select.column_count();
    let rows = select.query_map([], |row| (0..columns).map(|column| row.get(column)).collect());
    rows.and_then(Iterator::collect).expect("the rows are readable")
}

#[test]
fn combining_leaves_an_earlier_database_as_it_is() {
    for (release, _) in RELEASES {
        let copy = copy_of(release);
        let before = files(copy.path());
        let combined = run_in(&copy, COMBINE);
        assert_eq!(json_lines(&combined.out)[0]["runs"], 5, "{}", combined.err);
        assert_has(&combined.err, &["5 runs of another simulation revision"]);
        assert!(files(copy.path()) == before, "a file of {release} has changed");
    }
}

#[test]
fn resuming_keeps_every_earlier_row_and_runs_its_seed_again() {
    for (release, format) in [("92a7b0e8", 1), ("0c08d7ab", 2)] {
        let copy = copy_of(release);
        let query = |query: &str| rows(copy.path(), query);
        let summary = "SELECT scenario, seed, verdict, fingerprint, message FROM runs";
        let before = ["SELECT * FROM runs", "SELECT * FROM scenarios", summary].map(query);
        let combined = run_in(&copy, COMBINE).out;

        // Only the migration happens, because this command has another scenario.
        let foreign = "sweep --seed 1 --database sweep/slow-stop.sqlite --resume";
        assert_has(&run_in(&copy, foreign).err, &["which this sweep does not include"]);
        assert_eq!(query("PRAGMA user_version"), [[Value::Integer(3)]]);
        assert_eq!(run_in(&copy, COMBINE).out, combined);

        let resumed = run_in(&copy, RESUME);
        assert_has(&resumed.err, &["5 runs of another simulation revision"]);
        let after = [
            format!("SELECT * FROM runs_format_{format}"),
            format!("SELECT * FROM scenarios_format_{format}"),
            format!("{summary} WHERE revision = 'unknown' ORDER BY seed"),
        ];
        assert_eq!(after.map(|text| query(&text)), before);
        let new_rows = query("SELECT result FROM runs WHERE revision != 'unknown'");
        assert_eq!(new_rows.len(), 5);

        // The CPU time in each result would differ if its seed ran once more.
        for line in [RESUME, COMBINE] {
            let again = run_in(&copy, line);
            assert_eq!((again.out.as_str(), again.err.as_str()), (resumed.out.as_str(), ""));
        }
        assert_eq!(query("SELECT result FROM runs WHERE revision != 'unknown'"), new_rows);
    }
}

#[test]
fn passes_of_another_revision_cannot_make_a_resumed_sweep_pass() {
    let copy = copy_of("0c08d7ab");
    let never_recovers = "kafka-config = { 'replica.fetch.backoff.ms' = 600000 }";
    replace(
        &copy.path().join("sweep/slow-stop.toml"),
        r#"broker-stop-time = "10m""#,
        never_recovers,
    );
    fs::remove_file(copy.path().join("sweep/slow-stop.sqlite")).expect("the database exists");
    let exit_code = run_in(&copy, RESUME).code;
    let all_pass =
        "UPDATE runs SET result = json_set(result, '$.verdict', 'pass', '$.failures', json('[]'))";
    open(copy.path()).execute_batch(all_pass).expect("the database is writable");
    assert_eq!(run_in(&copy, RESUME).code, Some(0), "the rows of this revision are reused");
    let other_revision = "UPDATE runs SET revision = 'other'";
    open(copy.path()).execute_batch(other_revision).expect("the database is writable");
    assert_eq!((run_in(&copy, RESUME).code, exit_code), (Some(5), Some(5)));
}

#[test]
fn a_failed_migration_changes_nothing() {
    let copy = copy_of("92a7b0e8");
    let damage = "UPDATE runs SET impact = 'not JSON' WHERE seed = 5";
    open(copy.path()).execute_batch(damage).expect("the database is writable");
    let queries = ["SELECT * FROM sqlite_schema", "SELECT * FROM runs", "PRAGMA user_version"];
    let before = queries.map(|query| rows(copy.path(), query));
    assert_has(&run_in(&copy, RESUME).out, &["cannot use the sweep database"]);
    assert_eq!(queries.map(|query| rows(copy.path(), query)), before);
}

#[test]
fn a_data_directory_keeps_its_records() {
    for (name, servers) in [("kraft", "--controllers 1"), ("zookeeper", "--zookeepers 1")] {
        let copy = copy_of("0c08d7ab");
        let data = copy.path().join("data").join(name);
        let segment = fs::read(data.join("kafka-1/kafka/orders-0/00000000000000000000.log"));
        let up = Up::start(&format!("{servers} --brokers 1 --topic orders:1"), &data);
        let leader = leader(up.broker());
        assert_eq!(fetch(&leader), segment.expect("the segment exists"), "{name}");
        assert_eq!(produce(&leader), 3, "{name}");
        assert_eq!(read(data.join("rehearsal-format")), "1\n");
    }
}

#[test]
fn a_newer_format_is_rejected_and_left_as_it_is() {
    let copy = copy_of("0c08d7ab");
    let path = |name: &str| copy.path().join(name);
    let write = |name: &str, text: &str| fs::write(path(name), text).expect("it is writable");
    open(copy.path()).pragma_update(None, "user_version", 99).expect("it is writable");
    write("data/kraft/rehearsal-format", "99\n");
    // A newer format need not have any of today's keys.
    write("recording/broker-is-killed.jsonl", "{\"format\": 99}\n");
    write("lesson/one-of-three.lesson.toml", "format = 99\nnew-key = 1\n");
    write("puzzle/01-stale-read.puzzle.toml", "format = 99\nnew-key = 1\n");
    assert_eq!(run_in(&copy, &format!("{GATE} --update-baseline")).code, Some(0));
    assert_eq!(run_in(&copy, GATE).code, Some(0));
    replace(&path("gate.json"), r#""format": 2, "weaknesses""#, r#""format": 99, "accepted""#);

    let before = files(copy.path());
    let confirm = "confirm recording/broker-is-killed.toml";
    for line in [
        RESUME,
        COMBINE,
        GATE,
        &format!("{GATE} --update-baseline"),
        &format!("{confirm} --recorded recording/broker-is-killed.jsonl"),
        &format!("{confirm} --wall-clock --record recording/broker-is-killed.jsonl"),
        "learn lesson --check",
        "learn puzzle --check",
        "up --controllers 1 --brokers 1 --data data/kraft",
    ] {
        let output = run_in(&copy, line);
        assert_eq!(output.code, Some(3), "{line}: {}", output.err);
        let text = (output.out + &output.err).split_whitespace().collect::<Vec<_>>().join(" ");
        assert_has(&text, &["format 99, which is newer", "upgrade rehearsal"]);
        assert!(files(copy.path()) == before, "`{line}` has changed a file");
    }
}

#[test]
fn a_file_that_the_user_writes_may_state_its_format() {
    let copy = copy_of("0c08d7ab");
    for (file, line) in [
        ("lesson/one-of-three.lesson.toml", "learn lesson --check"),
        ("puzzle/01-stale-read.puzzle.toml", "learn puzzle --check"),
    ] {
        let path = copy.path().join(file);
        fs::write(&path, format!("format = 1\n{}", read(&path))).expect("it is writable");
        let output = run_in(&copy, line);
        assert_eq!(output.code, Some(0), "{line}: {}", output.err);
    }
}

#[test]
fn a_recording_is_written_with_its_format_and_loses_nothing() {
    let frozen = read(super::frozen("0c08d7ab").join("recording/broker-is-killed.jsonl"));
    let recordings = differential::recording::RealRecording::parse_all(&frozen);
    let line = recordings.expect("the recording is valid")[0].to_line();
    assert_eq!(line, frozen.replacen('{', "{\"format\":1,", 1));
}
