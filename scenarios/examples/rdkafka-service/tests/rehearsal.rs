//! Runs the unmodified service binary against a simulated cluster.

use std::error::Error;

use rehearsal::build::*;
use rehearsal::{Scenario, Verdict};

const BILLING: &str = env!("CARGO_BIN_EXE_billing");

fn scenario(command: &[&str]) -> Builder {
    let orders = topic("orders").partitions(3).replication_factor(3);
    let invoices = topic("invoices").partitions(3).replication_factor(3);
    let billing = application("billing").command(command.to_vec());
    Scenario::builder("billing")
        .duration(secs(12))
        .cluster(cluster().controllers(1).brokers(3).topic(orders).topic(invoices))
        .application(billing.input("orders").output("invoices"))
}

#[test]
fn a_lost_response_loses_no_invoice() -> Result<(), Box<dyn Error>> {
    let fault = drop_response(request(Api::Produce).from("billing").nth(3));
    scenario(&[BILLING]).step(fault).build()?.assert_holds();
    Ok(())
}

#[test]
fn the_search_finds_the_bug() -> Result<(), Box<dyn Error>> {
    assert_eq!(scenario(&[BILLING]).build()?.search()?.verdict, Verdict::Fail);
    Ok(())
}

#[test]
fn the_fixed_service_passes_the_search() -> Result<(), Box<dyn Error>> {
    scenario(&[BILLING, "--fixed"]).build()?.search()?.assert_holds();
    Ok(())
}
