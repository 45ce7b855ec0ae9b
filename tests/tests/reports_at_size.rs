//! The HTML report stays readable with many topics and clients, and its timeline lanes are
//! consistent with each other.

use report::run::Run;
use runner::RunObserver;
use tests::run_observed;

/// Returns the run and the timeline SVG from its HTML report.
fn run_with_timeline(source: &str) -> (Run, String) {
    let mut observer = RunObserver { builds_recording: true, ..RunObserver::default() };
    let run = run_observed(source, "test.toml", 1, &mut observer);
    let page = render::html::page(&run).expect("recording was enabled");
    let (_, svg) = page.split_once("<svg class=\"lanes\"").expect("the report has a timeline");
    let (svg, _) = svg.split_once("</svg>").expect("the SVG element is closed");
    (run, svg.to_owned())
}

#[test]
fn ongoing_outages_are_listed_first_and_internal_topics_last() {
    let mut topics = String::new();
    let mut clients =
        "{ id = 'worker', consume = { topic = 'a0', group-id = 'billing' } },".to_owned();
    for number in 0..12 {
        // Only the last topic has a single replica. Half of the others are also led by broker 1.
        let replicas = if number == 11 { "[1]" } else { ["[2, 3]", "[1, 2]"][number % 2] };
        topics += &format!("{{ name = 'a{number}', replicas = [{replicas}] }},");
        clients += &format!("{{ id = 'p{number}', produce = {{ topic = 'a{number}' }} }},");
    }
    let (run, svg) = run_with_timeline(&format!(
        "name = 'test'\nduration = '45s'\nclients = [{clients}]\n\
         cluster = {{ controllers = 1, brokers = 3, topics = [{topics}] }}\n\
         expect.outage = [{{ operation = 'produce(*)', may-begin = '0s..end' }}, \
             {{ operation = 'consume(*)', may-begin = '0s..end' }}]\n\
         timeline.steps = [{{ at = '20s', do = 'kill', nodes = 'kafka-1' }}]"
    ));
    let names = svg.split("<text class=\"name\"").skip(1);
    let names: Vec<_> = names.filter_map(|rest| rest.split(['>', '<']).nth(1)).collect();
    assert_eq!(names[1], "a11", "{names:?}");
    assert_eq!(names[4], "quorum", "thirteen clients have three lanes: {names:?}");
    assert_eq!(svg.matches(", to the end<").count(), 1);
    let partitions = &names[names.len() - 13..];
    assert_eq!((partitions[0], partitions[12]), ("a11-0", "and 50 more"));
    assert!(!svg.contains("__consumer_offsets"));
    assert!(run.topics.find("a9") < run.topics.find("__consumer_offsets"));
}

#[test]
fn the_quorum_lane_counts_the_leaders_of_a_split_brain() {
    let (_, svg) = run_with_timeline(
        "name = 'test'\nduration = '60s'\ncluster = { zookeeper = 4, \
         zookeeper-mechanisms.injected-bugs = ['half-is-quorum'] }\ntimeline.steps = [{ at = \
         '5s', do = 'partition', from = 'zk-1, zk-2', to = 'zk-3, zk-4' }]",
    );
    assert!(svg.contains(">2 leaders<"), "{svg}");
}
