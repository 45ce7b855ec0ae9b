//! Lessons: expected answers, translations and authoring errors. The tests in `reports/page` run
//! the lessons in a browser.

use import::Source;
use lessons::{Attempt, Lesson, LessonSource};

use super::{Finished, assert_has, rehearsal, root, scenario};

#[test]
#[ignore = "full suite"]
fn all_built_in_lessons_pass_their_check() {
    let output = rehearsal(&["learn", "--check"]);
    assert_eq!(output.code, Some(0), "{}{}", output.out, output.err);
    assert_eq!(output.out.matches(" steps\n").count(), 26);
    assert_eq!(output.out.matches(" puzzle\n").count(), 8);
}

/// The sources of the built-in lessons, ordered by file name.
fn built_in_lessons() -> Vec<LessonSource> {
    let read = |name: String| {
        let text = std::fs::read_to_string(&name).expect("the content is UTF-8");
        Source { name, text }
    };
    let mut sources = Vec::new();
    for entry in std::fs::read_dir(root().join("scenarios/lessons")).expect("the lessons exist") {
        let path = entry.expect("directory entries are readable").path().display().to_string();
        if let Some(stem) = path.strip_suffix(".lesson.toml") {
            let scenario = read(format!("{stem}.toml"));
            sources.push(LessonSource { lesson: read(path), scenario });
        }
    }
    sources.sort_by(|a, b| a.lesson.name.cmp(&b.lesson.name));
    sources
}

/// A lesson is rejected unless every text has the same languages as the title, so checking the
/// title is enough.
#[test]
fn all_lessons_have_both_languages_a_prediction_and_two_wrong_solutions() {
    for source in built_in_lessons() {
        assert_has(&source.lesson.text, &["title.en", "title.ko", "prediction"]);
        let lesson = Lesson::parse(&source).expect("the lesson is valid");
        let wrong = lesson.wrong_solutions().expect("the lesson has a challenge");
        assert!(wrong.len() >= 2, "{}", lesson.name);
    }
}

/// Asserts that only the right solution passes, however long the learner watches the run.
fn assert_waiting_changes_nothing(source: &LessonSource) {
    let lesson = Lesson::parse(source).expect("the lesson is valid");
    let solves_after_waiting = |attempt: &Attempt| {
        let mut fork = attempt.fork.clone();
        fork.extra_minutes = 2;
        lesson.grade(&attempt.options, &fork, 1).expect("the attempt is valid").is_solved
    };

    let solution = lesson.solution().expect("the lesson has a challenge");
    assert!(solves_after_waiting(&solution), "{}", lesson.name);
    for wrong in lesson.wrong_solutions().expect("the lesson has a challenge") {
        assert!(!solves_after_waiting(&wrong), "{}: {wrong:?}", lesson.name);
    }
}

#[test]
fn waiting_does_not_solve_a_challenge_with_a_deadline() {
    let sources = built_in_lessons();
    let source = sources.iter().find(|source| source.lesson.name.contains("the-leader-dies"));
    assert_waiting_changes_nothing(source.expect("the lesson exists"));
}

#[test]
fn a_move_in_the_extra_minutes_fails_the_attempt() {
    let lesson = Lesson::parse(&built_in_lessons()[0]).expect("the lesson is valid");
    let Attempt { options, mut fork } = lesson.solution().expect("the lesson has a challenge");
    let kill = lessons::playground::ManualAction::Node("kill".into(), "zk-5".into());
    fork.actions.push((100_000_000, kill));
    fork.extra_minutes = 1;
    assert!(!lesson.grade(&options, &fork, 1).expect("the attempt is valid").is_solved);
}

#[test]
#[ignore = "full suite"]
fn waiting_solves_no_challenge() {
    for source in built_in_lessons() {
        assert_waiting_changes_nothing(&source);
    }
}

/// Runs `learn --check` on the example from the lesson-writing guide, with `part` replaced by `by`.
fn check_example(part: &str, by: &str) -> Finished {
    let guide = include_str!("../../../../../../docs/how-to/write-a-lesson.md");
    let blocks: Vec<_> =
        guide.split("```").filter_map(|block| block.strip_prefix("toml")).collect();
    let (directory, _) = scenario(blocks[0]);
    let lesson = blocks[1].replacen(part, by, 1);
    std::fs::write(directory.path().join("scenario.lesson.toml"), lesson)
        .expect("the file was written");
    rehearsal(&["learn", "--check", &directory.path().to_string_lossy()])
}

#[test]
fn lesson_authoring_errors_are_reported() {
    let works = "works = \"write(app)\"";
    let solution = r#"[["3s", { node = ["kill", "zk-1"] }], ["4s", { node = ["pause", "zk-2"] }]]"#;
    let both_down = r#"{ moves = [["2s", { node = ["kill", "zk-1"] }], ["3s""#;
    let zk_1_down = r#"timeline.steps = [{ at = "2s", do = "kill", nodes = "zk-1" }]"#;
    for (part, by, code, expected) in [
        ("", "", 0, "PASS one-of-three 3 steps"),
        ("expected    = false", "expected = true", 1, "`Can the client still write?` is no"),
        (
            "\"pause\", \"zk-2\"",
            "\"restart\", \"zk-1\"",
            1,
            "does not meet the goal `The client waits.`",
        ),
        ("moves          = 2", "moves = 1", 1, "too many moves"),
        ("\"4s\", { node", "\"25s\", { node", 1, "does not meet the goal"),
        // The client still waits for the election at the end, but not a minute later.
        (solution, "[[\"17s\", { node = [\"pause\", \"zk-3\"] }]]", 1, "does not meet the goal"),
        ("{ moves = [[\"3s\"", both_down, 1, "wrong solution 1 solves the challenge"),
        ("moves          = 2", "moves = 0", 1, "wrong solution 1 has too many moves"),
        ("timeline.steps = []", zk_1_down, 1, "a move that is not necessary"),
        ("timeline.steps = []", "cluster.zookeeper = 2", 1, "solved by doing nothing"),
        ("expected    = \"2\"", "expected = \"0\"", 1, "serve clients?` is `2`"),
        ("serving) = 0", "serving) > 0", 3, "2 options hold"),
        ("serving) = 2", "serving) = 1", 3, "0 options hold"),
        ("observe     =", "# observe =", 3, "either `observe` or `options`"),
        ("text = \"0\"", "text.ko = \"0\"", 3, "languages as the title"),
        ("[\"zk-2\"]", "[\"zk-3\"]", 3, "unknown subject `zk-3`"),
        ("minutes", "minuets", 3, "unknown field `minuets`"),
        ("question.en", "question.ko", 3, "languages as the title"),
        ("\"two\"", "\"too\"", 3, "no [variants.too]"),
        ("\"18s\"", "\"1h\"", 3, "after the end"),
        ("\"18s\"", "\"2s\"", 3, "needs a later `to`"),
        (">= 3", ">= 300", 3, "is never true"),
        (works, "works = \"app\"", 3, "expected one of: write(app)"),
        (works, "check = \"ZB-0\"", 3, "unknown invariant `ZB-0`"),
        (works, "condition = \"zk-9 is up\"", 3, "zk-9"),
    ] {
        let output = check_example(part, by);
        // Messages are wrapped at a point that depends on the length of the path.
        let text = output.out + &output.err;
        let words: Vec<_> = text.split_whitespace().collect();
        assert_has(&words.join(" "), &[expected]);
        assert_eq!(output.code, Some(code), "{by}");
    }
}

/// Runs `learn --check` on the first puzzle, with `part` replaced by `by` in both of its files.
fn check_puzzle(part: &str, by: &str) -> Finished {
    let source = include_str!("../../../../../puzzles/01-stale-read.toml");
    let puzzle = include_str!("../../../../../puzzles/01-stale-read.puzzle.toml");
    let (directory, _) = scenario(&source.replace(part, by));
    std::fs::write(directory.path().join("scenario.puzzle.toml"), puzzle.replace(part, by))
        .expect("the file was written");
    rehearsal(&["learn", "--check", &directory.path().to_string_lossy()])
}

#[test]
#[ignore = "full suite"]
fn puzzle_authoring_errors_are_reported() {
    let held = "[[timeline.steps]]\nat = '6s'\ndo = 'hold'\nfrom = 'zk-3'\nto = 'zk-1'\n[cluster]";
    for (part, by, code, expected) in [
        ("", "", 0, "PASS  stale-read  puzzle"),
        ("\"zk-3\", \"zk-1\"", "\"zk-3\", \"zk-2\"", 1, "does not reach the goal"),
        ("[cluster]", held, 1, "reached by doing nothing"),
        ("[\"6s\"", "[\"5s\"", 3, "before the start"),
        ("sync-sees-committed", "fresh", 3, "unknown invariant `fresh`"),
        ("seed ", "# seed", 3, "must set `seed`"),
        ("title.ko", "# title.ko", 3, "languages"),
    ] {
        let output = check_puzzle(part, by);
        assert_has(&(output.out + &output.err), &[expected]);
        assert_eq!(output.code, Some(code), "{by}");
    }
}

#[test]
fn a_dropped_file_that_another_refers_to_is_never_skipped() {
    let compose = "services:\n  zk:\n    image: zookeeper:3.8\n    env_file: zk.vars\n";
    let files = [("compose.yml", compose), ("zk.vars", "TZ=UTC\n"), ("notes.md", "# Notes\n")];
    let files = files.map(|(name, text)| serde_json::json!({ "name": name, "text": text }));
    let request = serde_json::json!({ "mask": files }).to_string();
    let answer = web::Backend::default().handle(request.as_bytes(), &|_| ());
    assert!(answer.contains("the format of `zk.vars` is not recognised"), "{answer}");
    assert!(!answer.contains("notes.md"), "{answer}");
}
