//! Reports as web pages: the text that also remains without JavaScript. The tests in `reports/page`
//! open them in a browser.

use insta::assert_snapshot;

use super::{STEADY, assert_has, rehearsal, scenario, what_if};

/// The first part of a page without its tags, one line for each element.
fn text(page: &str) -> String {
    let body = page.split_once("<main>").expect("the page has a text").1;
    let body = body.split_once("<aside").expect("and then a glossary").0;
    let parts = body.split('<').filter_map(|part| part.split_once('>'));
    let lines = parts.map(|(_, text)| text.trim()).filter(|text| !text.is_empty());
    lines.collect::<Vec<_>>().join("\n")
}

#[test]
fn a_page_says_what_broke_and_what_would_have_helped() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("report.html").display().to_string();
    let name = "lose-two-of-three-zookeepers-then-a-leader-broker";
    let output = rehearsal(&["run", name, "--html", &file]);
    assert_eq!(output.code, Some(0), "{}", output.err);
    let page = std::fs::read_to_string(&file).expect("it was written");
    assert_snapshot!(text(&page), @r"
    Passed: this test expects the interruption
    lose-two-of-three-zookeepers-then-a-leader-broker
    simulated with seed 1
    For 66 s, from 25 s on, clients could not write to or read from orders. No acknowledged record was lost.
    What caused it
    Kill kafka-1 at 25 s (step `down`): without it this does not happen.
    What else it took
    Kill zk-3, zk-2 at 15 s (step `zk-down`): without it the wait is 14 s.
    Why it lasted
    For 45 s, server.1 to server.3 (zookeeper = N of the scenario): 2 of 3 ZooKeepers are a quorum, only zk-1 is left: nothing is decided or changed.
    For 1.5 s, tickTime=2000 (zookeeper = N of the scenario): the ensemble elects a new leader, and clients reconnect.
    For 19 s, zookeeper.session.timeout.ms=18000 (default of Kafka 2.5): a dead broker counts as alive this long.
    What would have helped
    A quorum of 5 servers: 14 s instead of 66 s in the same run. The price: the new ones need machines that do not fail with the others.
    Keeping zk-2 out of step `zk-down`: 18 s instead of 66 s in the same run.
    ");
    assert_has(&page, &["<b>quorum</b>: more than half"]);
    // Two thirds of it are the script, with its English catalogue.
    assert!(page.len() < 350_000, "the page of a short run has {} bytes", page.len());
}

#[test]
fn a_page_answers_what_if() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("report.html").display().to_string();
    let question = ["what-if", what_if::CORRECTED, "--lose", "zk-1", "--seed", "1"];
    let output = rehearsal(&[&question[..], &["--html", &file]].concat());
    assert_eq!(output.code, Some(0), "{}", output.err);
    let page = std::fs::read_to_string(&file).expect("it was written");
    assert_has(&page, &["zookeeper-1", "rehearsal what-if"]);
}

#[test]
fn names_and_texts_cannot_add_markup_to_a_page() {
    let (folder, file) = scenario(&STEADY.replace("Nothing happens.", "</script><img src=x>"));
    let page = folder.path().join("report.html").display().to_string();
    rehearsal(&["run", &file, "--html", &page]);
    let page = std::fs::read_to_string(&page).expect("it was written");
    assert_has(&page, &["&lt;/script&gt;&lt;img src=x&gt;", r"\u003c/script>\u003cimg src=x>"]);
    assert!(!page.contains("<img"), "markup from a scenario");
}
