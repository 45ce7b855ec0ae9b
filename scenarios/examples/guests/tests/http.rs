//! An axum service that hands out ticket numbers. If it answers before it has stored the counter,
//! a crash makes it hand out a number twice.

use std::error::Error;
use std::io;
use std::sync::Arc;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::get;
use hyper_util::client::legacy::Client;
use hyper_util::rt::TokioExecutor;
use rehearsal::guest::net::{Connector, TcpListener};
use rehearsal::guest::{always, fs, now};
use rehearsal::{Scenario, build::*};
use tokio::sync::Mutex;
use tokio::time::{sleep, timeout};

struct Tickets {
    last: Mutex<u64>,
    answers_first: bool,
}

async fn store(number: u64) -> io::Result<()> {
    fs::write("new", number.to_string()).await?;
    fs::File::open("new").await?.sync_all().await?;
    fs::rename("new", "last").await?;
    fs::File::open("/").await?.sync_all().await
}

async fn next_ticket(State(tickets): State<Arc<Tickets>>) -> Result<String, StatusCode> {
    let mut last = tickets.last.lock().await;
    *last += 1;
    if tickets.answers_first {
        tokio::spawn(store(*last));
    } else {
        store(*last).await.map_err(|_| StatusCode::INTERNAL_SERVER_ERROR)?;
    }
    Ok(last.to_string())
}

async fn server(answers_first: bool) -> Result<(), Box<dyn Error>> {
    let last = match fs::read_to_string("last").await {
        Err(error) if error.kind() == io::ErrorKind::NotFound => 0,
        text => text?.parse()?,
    };
    let tickets = Arc::new(Tickets { last: Mutex::new(last), answers_first });
    let router = Router::new().route("/ticket", get(next_ticket)).with_state(tickets);
    Ok(axum::serve(TcpListener::bind("0.0.0.0:80").await?, router).await?)
}

async fn customer() {
    let client = Client::builder(TokioExecutor::new()).build::<_, Body>(Connector::new());
    let ask = async || -> Result<u64, Box<dyn Error>> {
        let response = client.get("http://tickets/ticket".parse()?).await?;
        let body = to_bytes(Body::new(response.into_body()), usize::MAX).await?;
        Ok(str::from_utf8(&body)?.parse()?)
    };
    let mut last = 0;
    while now() < secs(9) {
        sleep(millis(200)).await;
        if let Ok(Ok(number)) = timeout(millis(500), ask()).await {
            always(number > last, "ticket numbers increase");
            last = number;
        }
    }
    always(last > 0, "the customer gets a ticket");
}

fn scenario(answers_first: bool) -> Scenario {
    Scenario::builder("tickets")
        .duration(secs(10))
        .guest_server("tickets", move || server(answers_first))
        .guest_client("customer", customer)
        .build()
        .expect("the scenario is valid")
}

#[test]
fn the_buggy_service_repeats_a_number() {
    let failure = scenario(true).search().map(drop).expect_err("it answers too early");
    println!("{failure:#}");
    assert!(failure.to_string().contains("ticket numbers increase"));
}

#[test]
fn the_fixed_service_survives_the_search() {
    scenario(false).seed(1).search().expect("the number is durable before it is sent");
}

#[test]
fn the_fixed_service_survives_random_faults() {
    scenario(false).chaos().seeds(1..=200).assert_holds();
}
