//! Lessons: their answers, their languages, and the mistakes of a teacher. The tests in
//! `reports/page` take them in a browser.

use super::{Finished, assert_has, rehearsal, root, scenario};

#[test]
#[ignore = "full suite"]
fn the_runs_give_the_answers_that_all_lessons_expect() {
    let output = rehearsal(&["learn", "--check"]);
    assert_eq!(output.code, Some(0), "{}{}", output.out, output.err);
    assert_eq!(output.out.matches("PASS").count(), 21);
}

/// A lesson is refused unless all of its texts have the languages of its title.
#[test]
fn all_lessons_have_both_languages_a_prediction_and_a_challenge() {
    for entry in std::fs::read_dir(root().join("scenarios/lessons")).expect("they are there") {
        let path = entry.expect("it can be read").path();
        if path.to_string_lossy().ends_with(".lesson.toml") {
            let text = std::fs::read_to_string(path).expect("it is text");
            assert_has(&text, &["title.en", "title.ko", "prediction", "[challenge]"]);
        }
    }
}

/// Checks the example of the teachers' guide, with one part of the lesson replaced.
fn check_example(part: &str, by: &str) -> Finished {
    let guide = include_str!("../../../../../docs/how-to/write-a-lesson.md");
    let blocks: Vec<_> = guide.split("```").filter_map(|it| it.strip_prefix("toml")).collect();
    let (folder, _) = scenario(blocks[0]);
    let lesson = blocks[1].replacen(part, by, 1);
    std::fs::write(folder.path().join("scenario.lesson.toml"), lesson).expect("it is written");
    rehearsal(&["learn", "--check", &folder.path().to_string_lossy()])
}

#[test]
fn a_teacher_is_told_what_is_wrong() {
    let works = "works = \"write(app)\"";
    for (part, by, code, expected) in [
        ("", "", 0, "PASS  one-of-three  2 steps"),
        ("expected    = false", "expected = true", 1, "`Can the client still write?` is no"),
        ("\"pause\", \"zk-2\"", "\"restart\", \"zk-1\"", 1, "misses `The client waits.`"),
        ("moves          = 2", "moves = 1", 1, "too many moves"),
        ("timeline.steps = []", "cluster.zookeeper = 2", 1, "solved by doing nothing"),
        ("minutes", "minuets", 3, "unknown field `minuets`"),
        ("question.en", "question.ko", 3, "other languages"),
        ("\"two\"", "\"too\"", 3, "no [variants.too]"),
        ("\"18s\"", "\"1h\"", 3, "after the end"),
        ("\"18s\"", "\"2s\"", 3, "needs a later `to`"),
        (">= 3", ">= 300", 3, "is never true"),
        (works, "works = \"app\"", 3, "there are: write(app)"),
        (works, "check = \"ZB-0\"", 3, "no check `ZB-0`"),
        (works, "condition = \"zk-9 is up\"", 3, "zk-9"),
    ] {
        let output = check_example(part, by);
        assert_has(&(output.out + &output.err), &[expected]);
        assert_eq!(output.code, Some(code), "{by}");
    }
}
