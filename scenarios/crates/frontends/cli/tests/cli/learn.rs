//! Lessons: expected answers, translations and authoring errors. The tests in `reports/page` run
//! the lessons in a browser.

use super::{Finished, assert_has, rehearsal, root, scenario};

#[test]
#[ignore = "full suite"]
fn all_built_in_lessons_pass_their_check() {
    let output = rehearsal(&["learn", "--check"]);
    assert_eq!(output.code, Some(0), "{}{}", output.out, output.err);
    assert_eq!(output.out.matches("PASS").count(), 22);
}

/// A lesson is rejected unless every text has the same languages as the title, so checking the
/// title is enough.
#[test]
fn all_lessons_have_both_languages_a_prediction_and_a_challenge() {
    for entry in std::fs::read_dir(root().join("scenarios/lessons")).expect("the lessons exist") {
        let path = entry.expect("directory entries are readable").path();
        if path.to_string_lossy().ends_with(".lesson.toml") {
            let text = std::fs::read_to_string(path).expect("the content is UTF-8");
            assert_has(&text, &["title.en", "title.ko", "prediction", "[challenge]"]);
        }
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
    for (part, by, code, expected) in [
        ("", "", 0, "PASS  one-of-three  2 steps"),
        ("expected    = false", "expected = true", 1, "`Can the client still write?` is no"),
        (
            "\"pause\", \"zk-2\"",
            "\"restart\", \"zk-1\"",
            1,
            "does not meet the goal `The client waits.`",
        ),
        ("moves          = 2", "moves = 1", 1, "too many moves"),
        ("timeline.steps = []", "cluster.zookeeper = 2", 1, "solved by doing nothing"),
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
        assert_has(&(output.out + &output.err), &[expected]);
        assert_eq!(output.code, Some(code), "{by}");
    }
}
