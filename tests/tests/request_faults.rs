//! Tests faults that affect individual requests from simulated clients.

use kafka_wire::error;
use rehearsal::build::*;
use rehearsal::{Scenario, Verdict};
use tests::{problems, run_source, text_of};

fn scenario(producer: Producer) -> Builder {
    let cluster = cluster()
        .controllers(1)
        .brokers(3)
        .kafka_config("offsets.topic.num.partitions", 1)
        .kafka_config("transaction.state.log.num.partitions", 1)
        .topic(topic("orders").replication_factor(3))
        .topic(topic("invoices").replication_factor(3));
    Scenario::builder("requests")
        .duration(secs(25))
        .cluster(cluster)
        .client(client("shop").does(producer.rate(2)))
}

#[track_caller]
fn assert_passes(scenario: &Builder) {
    let source = text_of(scenario);
    let run = run_source(&source, "requests", 1);
    assert_eq!(run.verdict, Verdict::Pass, "{source}\n{}", problems(&run));
}

#[test]
fn only_a_fault_after_the_append_without_idempotence_duplicates_a_record() {
    let third = || request(Api::Produce).from("shop").topic("orders").nth(3);
    for (step, duplicates) in [
        (drop_request(third()), 0),
        (drop_response(third()), 1),
        (delay_response(third(), millis(300)), 0),
        (return_error(third(), "NOT_ENOUGH_REPLICAS"), 0),
        (return_error(third(), "NOT_ENOUGH_REPLICAS_AFTER_APPEND"), 1),
    ] {
        for (idempotent, duplicates) in [(false, duplicates), (true, 0)] {
            let expected = finally(format!("duplicated(shop) = {duplicates} and failed(shop) = 0"));
            assert_passes(
                &scenario(produce("orders").idempotent(idempotent))
                    .step(step.clone())
                    .expect(expected),
            );
        }
    }
}

#[test]
fn a_response_trigger_fires_before_the_client_receives_the_response() {
    let step = pause("shop").id("held").response(request(Api::Produce).nth(3));
    let expected = "acked(shop) = 2 and high-watermark(orders-0) = 3 and trigger-node(held) is \
         leader(orders-0)";
    let waits = outage("produce(shop)").may_begin(START..=END);
    assert_passes(&scenario(produce("orders")).step(step).expect(finally(expected)).expect(waits));
}

#[test]
fn a_fault_whose_request_is_never_sent_is_inconclusive() {
    let scenario =
        scenario(produce("orders")).step(drop_request(request(Api::Produce).topic("invoices")));
    assert_eq!(run_source(&text_of(&scenario), "requests", 1).verdict, Verdict::Inconclusive);
}

#[test]
fn guarantees_hold_for_every_error_code_of_every_api() {
    let output = produce("invoices").transactional().transaction_version(1);
    let scenario = scenario(produce("orders"))
        .client(client("reader").does(
            consume("orders").group("readers").protocol(GroupProtocol::Consumer { assignor: None }),
        ))
        .client(client("biller").does(consume("orders").group("billing").output(output)))
        .step(stop("biller").at(secs(20)).best_effort(true));
    for api in Api::ALL {
        for code in kafka_proxy::errors::of_api(*api) {
            assert_passes(&scenario.clone().step(return_error(request(*api), &error::name(*code))));
        }
    }
}

#[test]
fn failing_requests_are_an_outage_for_a_client_that_is_starting_or_idle() {
    for (workload, api, error) in [
        (
            "produce = { topic = 't', transactional = true }",
            "InitProducerId",
            "COORDINATOR_LOAD_IN_PROGRESS",
        ),
        ("consume = { topic = 't', group-id = 'g' }", "JoinGroup", "NOT_COORDINATOR"),
        ("consume = { topic = 't' }", "ListOffsets", "NOT_LEADER_OR_FOLLOWER"),
        // The later fetches of an idle consumer list no partitions.
        ("consume = { topic = 't' }", "Fetch", "NOT_LEADER_OR_FOLLOWER"),
    ] {
        let nth = if api == "Fetch" { 5 } else { 1 };
        let source = format!(
            "name = 'late'\nduration = '30s'\n\
             cluster = {{ controllers = 1, brokers = 3, topics = [{{ name = 't' }}] }}\n\
             clients = [{{ id = 'c', start = '10s', {workload} }}]\n\
             [[timeline.steps]]\nrequest = {{ api = '{api}', nth = {nth} }}\n\
             do = 'return-error'\nerror = '{error}'\nfor = '8s'\n[expect]\noutage = []"
        );
        let run = run_source(&source, "late", 1);
        assert!(problems(&run).contains("had an outage"), "{api}: {}", problems(&run));
    }
}

/// A step whose request never occurs would make the run inconclusive.
#[test]
fn requests_between_controllers_can_be_faulted() {
    let source = include_str!("../apache/features/server-request-faults.toml");
    let run = run_source(source, "controllers", 1);
    assert_eq!(run.verdict, Verdict::Pass, "{}", problems(&run));
}

#[test]
fn requests_between_servers_can_be_faulted() {
    for (cluster, apis) in [
        ("controllers = 1", ["BrokerHeartbeat", "AlterPartition", "WriteTxnMarkers"]),
        (
            "zookeeper = 1, kafka-version = '3.9'",
            ["LeaderAndIsr", "AlterPartition", "WriteTxnMarkers"],
        ),
    ] {
        let faults = apis.map(|api| {
            format!("{{ request.api = '{api}', starting = '9s', do = 'drop-response' }}")
        });
        let source = format!(
            "name = 'servers'\nduration = '40s'\n\
             cluster = {{ {cluster}, brokers = 3, \
                 topics = [{{ name = 't', replication-factor = 3 }}] }}\n\
             clients = [{{ id = 'p', produce = {{ topic = 't', transactional = true }} }}]\n\
             expect = {{ no-data-loss = true, recovers = '25s after down' }}\n\
             timeline.steps = [{}, \
                 {{ request = {{ api = 'Fetch', from = 'kafka-2' }}, do = 'drop-request' }}, \
                 {{ id = 'down', at = '10s', do = 'restart', nodes = 'kafka-3' }}]",
            faults.join(", ")
        );
        let run = run_source(&source, "servers", 1);
        assert_eq!(run.verdict, Verdict::Pass, "{source}\n{}", problems(&run));
        let dropped = run.steps.iter().filter(|step| step.action.contains("from kafka-"));
        assert_eq!(dropped.count(), 4, "{:?}", run.steps);
    }
}
