//! The web page keeps its shape with many topics and clients, and its lanes agree with each other.

use report::run::Run;
use runner::RunObserver;
use tests::run_observed;

/// The run, and the picture of its page.
fn run_with_picture(source: &str) -> (Run, String) {
    let mut observer = RunObserver { records_story: true, ..RunObserver::default() };
    let run = run_observed(source, "test.toml", 1, &mut observer);
    let page = render::html::page(&run).expect("the story was recorded");
    let (_, picture) = page.split_once("<svg class=\"lanes\"").expect("it has a picture");
    let (picture, _) = picture.split_once("</svg>").expect("the picture ends");
    (run, picture.to_owned())
}

#[test]
fn what_lasts_comes_first_and_kafkas_own_topics_last() {
    let mut topics = String::new();
    let mut clients =
        "{ id = 'worker', consume = { topic = 'a0', group = 'billing' } },".to_owned();
    for number in 0..12 {
        // Only the last topic has no other replica. The others are led by the same broker, or not.
        let replicas = if number == 11 { "[1]" } else { ["[2, 3]", "[1, 2]"][number % 2] };
        topics += &format!("{{ name = 'a{number}', replicas = [{replicas}] }},");
        clients += &format!("{{ id = 'p{number}', produce = {{ topic = 'a{number}' }} }},");
    }
    let (run, picture) = run_with_picture(&format!(
        "name = 'test'\nduration = '45s'\nclients = [{clients}]\n\
         cluster = {{ controllers = 1, brokers = 3, topics = [{topics}] }}\n\
         timeline.steps = [{{ at = '20s', do = 'kill', nodes = 'kafka-1' }}]"
    ));
    let names = picture.split("<text class=\"name\"").skip(1);
    let names: Vec<_> = names.filter_map(|rest| rest.split(['>', '<']).nth(1)).collect();
    assert_eq!(names[1], "a11", "{names:?}");
    assert_eq!(names[4], "quorum", "thirteen clients have three lanes: {names:?}");
    assert_eq!(picture.matches(", to the end<").count(), 1);
    let partitions = &names[names.len() - 13..];
    assert_eq!((partitions[0], partitions[12]), ("a11-0", "and 50 more"));
    assert!(!picture.contains("__consumer_offsets"));
    assert!(run.topics.find("a9") < run.topics.find("__consumer_offsets"));
}

#[test]
fn the_quorum_lane_counts_the_leaders_of_a_split_brain() {
    let (_, picture) = run_with_picture(
        "name = 'test'\nduration = '60s'\n\
         cluster = { zookeeper = 4, zookeeper-mechanisms.injected-defects = ['half-is-quorum'] }\n\
         timeline.steps = [{ at = '5s', do = 'cut', from = 'zk-1, zk-2', to = 'zk-3, zk-4' }]",
    );
    assert!(picture.contains(">2 leaders<"), "{picture}");
}
