//! The request log agrees with what the clients themselves report.

use report::run_data;
use runner::{RequestFilter, RunObserver};
use tests::run_observed;

const LEADER_LOST: &str = include_str!("../../scenarios/library/lose-the-leader-broker.toml");

fn exchanges(
    source: &str,
    filter: RequestFilter,
) -> (report::run::Run, Vec<report::requests::Exchange>) {
    let mut observer = RunObserver { requests: Some(filter), ..RunObserver::default() };
    let mut run = run_observed(source, "requests", 1, &mut observer);
    let log = run_data::requests_mut(&mut run).take().expect("requests were recorded");
    (run, log.exchanges)
}

fn everything() -> RequestFilter {
    RequestFilter {
        merges_repeats: false,
        exchanges_max: usize::MAX,
        ..RequestFilter::for_report()
    }
}

#[test]
fn successful_produce_requests_add_up_to_the_acknowledged_records() {
    let filter = RequestFilter { apis: vec!["produce".to_owned()], ..everything() };
    let (run, all) = exchanges(LEADER_LOST, filter);
    let mut records = 0;
    for exchange in all.iter().filter(|exchange| exchange.errors.is_empty()) {
        assert_eq!(
            (&*exchange.from, &exchange.partitions[..]),
            ("p1", &["orders-0".to_owned()][..])
        );
        let (_, count) = exchange.request.split_once("orders-0(records=").expect("it has records");
        records += count.trim_end_matches([')', ']']).parse::<u64>().expect("it is a number");
    }
    assert_eq!(records, run.clients[0].acknowledged);
}

#[test]
fn an_incremental_fetch_without_partitions_is_not_mistaken_for_a_raft_fetch() {
    let (_, all) = exchanges(
        "name = 'idle'\nduration = '20s'\n\
         cluster = { zookeeper = 1, brokers = 2, kafka-version = '3.9', \
         topics = [{ name = 't', replicas = [[1, 2]] }] }\n\
         clients = [{ id = 'p', produce = { topic = 't', every = '2s' } }, \
         { id = 'c', consume = { topic = 't' } }]",
        RequestFilter { apis: vec!["fetch".to_owned()], ..everything() },
    );
    let woken = all.iter().filter(|it| it.from == "c" && !it.request.contains("t-0"));
    let responses = Vec::from_iter(woken.filter_map(|exchange| exchange.response.as_ref()));
    assert!(responses.iter().any(|response| response.contains("records=1")), "{responses:?}");
}

#[test]
fn merging_repeats_keeps_every_request_and_every_kind_of_failure() {
    let zookeeper = include_str!(
        "../../scenarios/library/lose-two-of-three-zookeepers-then-a-leader-broker.toml"
    );
    for source in [LEADER_LOST, zookeeper] {
        let (_, all) = exchanges(source, everything());
        let (_, merged) = exchanges(source, RequestFilter::for_report());
        assert!(merged.len() * 5 < all.len(), "{} of {}", merged.len(), all.len());
        let count = |list: &[report::requests::Exchange], error: Option<&str>| {
            let matching = list.iter().filter(|it| it.errors.first().map(|name| &**name) == error);
            matching.map(|exchange| exchange.repeats + 1).sum::<u64>()
        };
        assert!(count(&all, Some("connection refused")) > 0);
        assert_eq!(count(&all, Some("the response is malformed")), 0);
        for error in std::collections::BTreeSet::from_iter(all.iter().map(|it| it.errors.first())) {
            let error = error.map(|name| &**name);
            assert_eq!(count(&merged, error), count(&all, error), "{error:?}");
        }
    }
}
