//! A replicated register on the unmodified `raft` crate. If its storage does not sync, a power loss
//! undoes acknowledged writes.

mod server;
mod storage;

use porcupine_rs::{Model, Operation};
use rehearsal::guest::rand::{Rng, random, thread_rng};
use rehearsal::guest::{Shared, now};
use rehearsal::{Scenario, build::*};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{sleep, timeout};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

const SERVERS: [u64; 3] = [1, 2, 3];
const HISTORY: Shared<History> = Shared::new("history");

#[derive(Clone, Copy)]
struct Options {
    syncs: bool,
    pins_election_timeout: bool,
}

const FIXED: Options = Options { syncs: true, pins_election_timeout: true };

/// An operation on the register, which also serves as its sequential specification.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Access {
    Read(u64),
    Write(u64),
}

impl Model for Access {
    type State = u64;
    type Op = Self;
    type Metadata = ();

    fn init() -> u64 {
        0
    }

    fn step(state: &u64, access: &Self) -> (bool, u64) {
        match *access {
            Self::Read(value) => (value == *state, *state),
            Self::Write(value) => (true, value),
        }
    }
}

type History = Vec<Operation<Access>>;

/// The return time of a write without a response, which may take effect at any later time.
const NEVER: i64 = i64::MAX;

async fn call(kind: u8, number: u64) -> Result<u64> {
    let mut stream = server::connect(thread_rng().gen_range(1..=3), kind).await?;
    stream.write_u64(number).await?;
    Ok(stream.read_u64().await?)
}

/// Only finishes if the register works again after the faults.
async fn client() {
    loop {
        sleep(millis(thread_rng().gen_range(1..800))).await;
        let kind = if random() { server::READ } else { server::WRITE };
        let number = random();
        let call_time = now().as_nanos() as i64;
        let response = timeout(secs(1), call(kind, number)).await;
        let (op, return_time) = match (kind, response) {
            (server::READ, Ok(Ok(value))) => (Access::Read(value), now().as_nanos() as i64),
            (server::READ, _) => continue,
            (_, Ok(Ok(_))) => (Access::Write(number), now().as_nanos() as i64),
            _ => (Access::Write(number), NEVER),
        };
        let operation = Operation { client_id: None, call_time, return_time, op, metadata: None };
        HISTORY.with(|history| history.push(operation));
        if now() > secs(24) && return_time != NEVER {
            return;
        }
    }
}

fn is_linearizable(history: &mut History) {
    // If nobody has read such a write, it can come last. Omitting it keeps the search short.
    let accesses = Vec::from_iter(history.iter().map(|operation| operation.op));
    history.retain(|operation| match operation.op {
        Access::Write(value) if operation.return_time == NEVER => {
            accesses.contains(&Access::Read(value))
        }
        _ => true,
    });
    assert!(porcupine_rs::check_operations(history), "not linearizable");
}

fn scenario(options: Options) -> Scenario {
    let mut builder = Scenario::builder("raft-register").duration(secs(40));
    for id in SERVERS {
        builder = builder.guest_server(&format!("raft-{id}"), move || server::serve(id, options));
    }
    builder
        .guest_client("client-1", client)
        .guest_client("client-2", client)
        .final_check(|| HISTORY.with(is_linearizable))
        .build()
        .expect("the scenario is valid")
        .chaos()
}

#[test]
fn the_buggy_register_is_not_linearizable() {
    let buggy = scenario(Options { syncs: false, ..FIXED });
    // In other seeds, `raft` panics first, because it notices that a follower has lost entries.
    let mut failures = (1..=200).filter_map(|seed| buggy.clone().seed(seed).holds().err());
    let failure = failures.find(|failure| failure.to_string().contains("not linearizable"));
    let failure = failure.expect("the storage does not sync");
    println!("{failure:#}");
    assert!(matches!(failure.shrunk_steps(), Some(1..=5)));
}

#[test]
fn the_fixed_register_passes() {
    scenario(FIXED).seeds(1..=100).assert_holds();
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "`rand` may get its seed in another way")]
fn a_timeout_that_escapes_the_seed_is_detected() {
    let leaky = scenario(Options { pins_election_timeout: false, ..FIXED });
    let failure = leaky.seeds(1..=100).holds().expect_err("the runs do not repeat");
    println!("{failure:#}");
    assert!(failure.to_string().contains("Two runs first differ here"));
}
