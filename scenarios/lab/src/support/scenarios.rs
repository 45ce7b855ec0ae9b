//! The test of each stage: its servers, its faults, and the clients that call your code.

use std::fmt::{self, Display};
use std::sync::Arc;
use std::time::Duration;

use rehearsal::Scenario;
use rehearsal::build::ChaosFault::{Isolate, Pause, PowerLoss};
use rehearsal::build::{RandomFaults, millis, random_faults};
use rehearsal::guest::rand::{Rng, random, thread_rng};
use rehearsal::guest::{Shared, now};
use tokio::sync::Mutex;
use tokio::time::{sleep, timeout};
use tracing::info;

use super::client::Client;
use super::history::{Access, History, Operation, seconds, start_checker};
use super::message::Value;
use super::server::{Server, serve};

/// Each test runs the seeds from 1 to this one.
const LAST_SEED: u64 = 100;
const CLIENTS: u64 = 3;
/// Random faults occur in the first half of a run.
const DURATION: Duration = Duration::from_secs(16);
const FAULTS_END: Duration = Duration::from_secs(DURATION.as_secs() / 2);
/// How long an operation may take while a majority of the servers is available.
const OPERATION_TIMEOUT: Duration = Duration::from_secs(2);

const HISTORY: Shared<History> = Shared::new("history");
const TURNS: Shared<Arc<Mutex<()>>> = Shared::new("turns");

/// An `async fn(&Client, Value)`.
pub trait WriteFn: AsyncFn(&Client, Value) + Copy + Send + Sync + 'static {}
impl<F: AsyncFn(&Client, Value) + Copy + Send + Sync + 'static> WriteFn for F {}

/// An `async fn(&Client) -> Value`.
pub trait ReadFn: AsyncFn(&Client) -> Value + Copy + Send + Sync + 'static {}
impl<F: AsyncFn(&Client) -> Value + Copy + Send + Sync + 'static> ReadFn for F {}

pub fn stage1<S: Server>(write: impl WriteFn, read: impl ReadFn) -> Scenario {
    let stage = Stage { servers: 1, takes_turns: false, keeps_majority: false };
    stage.scenario::<S>("one-server", random_faults().kinds([Pause]), write, read)
}

pub fn stage2<S: Server>(write: impl WriteFn) -> Scenario {
    let stage = Stage { servers: 3, takes_turns: true, keeps_majority: true };
    stage.scenario::<S>("majority-writes", minority_faults(), write, read_two_servers)
}

pub fn stage3<S: Server>(write: impl WriteFn, read: impl ReadFn) -> Scenario {
    let stage = Stage { servers: 3, takes_turns: false, keeps_majority: true };
    stage.scenario::<S>("majority-reads", minority_faults(), write, read)
}

pub fn stage4<S: Server>(write: impl WriteFn, read: impl ReadFn) -> Scenario {
    let stage = Stage { servers: 3, takes_turns: false, keeps_majority: false };
    stage.scenario::<S>("power-loss", random_faults().kinds([PowerLoss]), write, read)
}

/// No server is killed, because a restart with empty memory is the subject of stage 4.
fn minority_faults() -> RandomFaults {
    random_faults().kinds([Isolate, Pause]).at_once(1)
}

/// Returns the value that would survive if the slowest of three servers were lost now.
async fn read_two_servers(client: &Client) -> Value {
    let mut replies = client.get_from_all();
    let first = replies.next().await;
    let second = replies.next().await;
    if second.version > first.version { second.value } else { first.value }
}

#[derive(Clone, Copy)]
struct Stage {
    servers: usize,
    /// Whether only one operation runs at a time.
    takes_turns: bool,
    /// Whether the faults always leave a majority of the servers available.
    keeps_majority: bool,
}

impl Stage {
    fn scenario<S: Server>(
        self,
        name: &str,
        faults: RandomFaults,
        write: impl WriteFn,
        read: impl ReadFn,
    ) -> Scenario {
        start_checker();
        let mut builder = Scenario::builder(name).duration(DURATION);
        for server in self.server_names() {
            builder = builder.guest_server(&server, serve::<S>);
        }
        for id in 1..=CLIENTS {
            let main = move || self.run_client(id, write, read);
            builder = builder.guest_client(&format!("client-{id}"), main);
        }
        let scenario = builder.build().expect("the scenario is valid");
        scenario.chaos_with(faults).expect("the faults are valid").seeds(1..=LAST_SEED)
    }

    fn server_names(self) -> Vec<String> {
        (1..=self.servers).map(|id| format!("server-{id}")).collect()
    }

    async fn run_client(
        self,
        id: u64,
        write: impl WriteFn,
        read: impl ReadFn,
    ) -> Result<(), WrongRead> {
        let client = Client::new(id, self.server_names());
        let turns = TURNS.with(|turns| turns.clone());
        while now() < FAULTS_END {
            let _turn = if self.takes_turns { Some(turns.lock().await) } else { None };
            sleep(millis(thread_rng().gen_range(2..150))).await;
            if random() {
                self.test_write(&client, write).await;
            } else {
                self.test_read(&client, read).await?;
            }
        }
        Ok(())
    }

    async fn test_write(self, client: &Client, write: impl WriteFn) {
        let value = HISTORY.with(|history| history.start_write(client.id(), now()));
        info!("calls write({value})");
        self.in_time("write", write(client, value)).await;
        info!("write({value}) returns");
        HISTORY.with(|history| history.end_write(value, now()));
    }

    /// Checks the history after every read, so that a failed run ends at the wrong read.
    async fn test_read(self, client: &Client, read: impl ReadFn) -> Result<(), WrongRead> {
        let start = now();
        info!("calls read()");
        let value = self.in_time("read", read(client)).await;
        info!("read() returns {value}");
        if !client.has_received(value) {
            return Err(WrongRead::NotFromServer(value));
        }
        let access = Access::Read(value);
        let operation = Operation { client: client.id(), access, start, end: Some(now()) };
        HISTORY.with(|history| history.add_read(operation)).map_err(WrongRead::NotLinearizable)
    }

    async fn in_time<T>(self, name: &str, operation: impl Future<Output = T>) -> T {
        let start = now();
        let mut limit = OPERATION_TIMEOUT;
        if !self.keeps_majority {
            limit += FAULTS_END.saturating_sub(start);
        }
        // Shrinking distinguishes a panic from an error, so it cannot turn one into the other.
        let Ok(result) = timeout(limit, operation).await else {
            panic!(
                "no progress. The {name} that started at {} s has not returned, although a \
                 majority of the servers is available",
                seconds(start)
            );
        };
        result
    }
}

enum WrongRead {
    NotFromServer(Value),
    NotLinearizable(Vec<Operation>),
}

impl Display for WrongRead {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotFromServer(value) => {
                write!(f, "read() returned {value}, which no server has sent to this client")
            }
            Self::NotLinearizable(operations) => {
                let list = Vec::from_iter(operations.iter().map(Operation::to_string)).join("; ");
                write!(f, "not linearizable. A single register could not do this: {list}")
            }
        }
    }
}
