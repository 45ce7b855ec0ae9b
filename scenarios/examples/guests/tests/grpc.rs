//! A tonic server and a client that watches its health. A client that sends no keep-alive pings
//! never notices that the server has lost power, and so misses its return.

use std::error::Error;

use rehearsal::guest::net::{Connector, TcpListener};
use rehearsal::guest::{Shared, now};
use rehearsal::{Scenario, build::*};
use tokio::time::sleep;
use tonic::transport::{Channel, Endpoint, Server};
use tonic_health::ServingStatus;
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_client::HealthClient;
use tonic_health::server::health_reporter;

const HAS_SEEN_THE_DRAIN: Shared<bool> = Shared::new("has seen the drain");

/// Reports that it no longer serves when most of the run is over.
async fn server() -> Result<(), Box<dyn Error>> {
    let (reporter, health) = health_reporter();
    tokio::spawn(async move {
        sleep(secs(50).saturating_sub(now())).await;
        reporter.set_service_status("", ServingStatus::NotServing).await;
    });
    let listener = TcpListener::bind("0.0.0.0:50051").await?;
    Ok(Server::builder().add_service(health).serve_with_incoming(listener).await?)
}

async fn watch(channel: Channel) -> Result<(), tonic::Status> {
    let request = HealthCheckRequest::default();
    let mut updates = HealthClient::new(channel).watch(request).await?.into_inner();
    while let Some(update) = updates.message().await? {
        let is_draining = update.status() == ServingStatus::NotServing.into();
        HAS_SEEN_THE_DRAIN.with(|has_seen| *has_seen = is_draining);
    }
    Ok(())
}

async fn balancer(sends_pings: bool) {
    let mut endpoint = Endpoint::from_static("http://backend:50051").connect_timeout(secs(1));
    if sends_pings {
        endpoint = endpoint.http2_keep_alive_interval(secs(2)).keep_alive_timeout(secs(2));
        // hyper counts a connection as idle once its client is dropped, even with an open stream.
        endpoint = endpoint.keep_alive_while_idle(true);
    }
    loop {
        if let Ok(channel) = endpoint.connect_with_connector(Connector::new()).await {
            watch(channel).await.ok();
        }
        sleep(millis(500)).await;
    }
}

fn scenario(sends_pings: bool) -> Scenario {
    Scenario::builder("health")
        .duration(secs(60))
        .guest_server("backend", server)
        .guest_server("balancer", move || balancer(sends_pings))
        .final_check(|| assert!(HAS_SEEN_THE_DRAIN.with(|has_seen| *has_seen), "missed the drain"))
        .build()
        .expect("the scenario is valid")
        .chaos()
}

#[test]
fn the_buggy_client_misses_an_update() {
    let failure = scenario(false).seeds(1..=200).holds().expect_err("it sends no pings");
    println!("{failure:#}");
    assert!(failure.to_string().contains("missed the drain"));
}

#[test]
fn the_fixed_client_passes() {
    scenario(true).seeds(1..=200).assert_holds();
}
