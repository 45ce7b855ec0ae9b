//! Runs the unmodified service binary against a simulated cluster, under injected faults.

use std::collections::HashSet;

use rehearsal::{Scenario, ScenarioFailure, build::*, results::Search};

const BILLING: &str = env!("CARGO_BIN_EXE_billing");

fn search(command: Vec<&str>) -> Result<Search, ScenarioFailure> {
    let orders = topic("orders").partitions(3).replication_factor(3);
    let invoices = topic("invoices").partitions(3).replication_factor(3);
    let billing = application("billing").command(command).input("orders").output("invoices");
    Scenario::builder("billing")
        .duration(secs(12))
        .cluster(cluster().controllers(1).brokers(3).topic(orders).topic(invoices))
        .application(billing.check(|orders, invoices| {
            let billed: HashSet<_> = invoices.iter().map(|invoice| &invoice["value"]).collect();
            match orders.iter().find(|order| !billed.contains(&order["value"])) {
                Some(order) => Err(format!("order {} has no invoice", order["id"])),
                None => Ok(()),
            }
        }))
        .build()?
        .search()
}

#[test]
fn the_fixed_service_loses_no_invoice() {
    search(vec![BILLING, "--fixed"]).expect("the service survives every fault");
}

#[test]
fn the_search_finds_the_bug() {
    let failure = search(vec![BILLING]).map(drop).expect_err("delivery errors are ignored");
    assert!(failure.is_broken(), "{failure}");
    for part in ["has no invoice", "Scenario: ", "Replay: "] {
        assert!(failure.to_string().contains(part), "{failure}");
    }
}
