//! The test of each stage: its servers, its faults, and the clients that call your code.

use std::fmt::{self, Display};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use rehearsal::Scenario;
use rehearsal::build::ChaosFault::{self, Isolate, Pause, PowerLoss};
use rehearsal::build::{millis, random_faults};
use rehearsal::guest::rand::{Rng, random, thread_rng};
use rehearsal::guest::{Shared, now};
use tokio::sync::Mutex;
use tokio::time::{sleep, timeout};
use tracing::info;

use super::client::Client;
use super::history::{Access, History, Operation, seconds, start_checker};
use super::message::Value;
use super::server::{Server, serve};

pub use super::kafka::scenarios::{stage5_lagging_follower, stage5_leader_changes};

/// The seeds of a stage's smallest cluster.
const SEEDS: RangeInclusive<u64> = 1..=100;
/// These are among [`SEEDS`], so that the replay of one gets past the smallest cluster.
const SEEDS_OF_LARGER_CLUSTERS: RangeInclusive<u64> = 1..=25;
const CLIENTS: u64 = 3;
/// Random faults occur in the first half of a run.
const DURATION: Duration = Duration::from_secs(16);
const FAULTS_END: Duration = Duration::from_secs(DURATION.as_secs() / 2);
/// How long an operation may take while a majority of the servers is available.
const OPERATION_TIMEOUT: Duration = Duration::from_secs(2);
/// A restart with empty memory is the subject of stage 4.
const FAULTS_WITHOUT_RESTART: [ChaosFault; 2] = [Isolate, Pause];

const HISTORY: Shared<History> = Shared::new("history");
const TURNS: Shared<Arc<Mutex<()>>> = Shared::new("turns");

/// An `async fn(&Client, Value)`.
pub trait WriteFn: AsyncFn(&Client, Value) + Copy + Send + Sync + 'static {}
impl<F: AsyncFn(&Client, Value) + Copy + Send + Sync + 'static> WriteFn for F {}

/// An `async fn(&Client) -> Value`.
pub trait ReadFn: AsyncFn(&Client) -> Value + Copy + Send + Sync + 'static {}
impl<F: AsyncFn(&Client) -> Value + Copy + Send + Sync + 'static> ReadFn for F {}

/// The scenarios of a stage, one for each number of servers.
#[must_use = "run the scenarios with `assert_holds`"]
pub struct Scenarios(pub Vec<Scenario>);

impl Scenarios {
    /// # Panics
    /// At the first run that fails.
    #[track_caller]
    pub fn assert_holds(&self) {
        for scenario in &self.0 {
            scenario.assert_holds();
        }
    }
}

pub fn stage1<S: Server>(write: impl WriteFn, read: impl ReadFn) -> Scenarios {
    let stage = Stage { servers: 1, takes_turns: false, keeps_majority: false };
    Scenarios(vec![stage.scenario::<S>("one-server", &[Pause], write, read).seeds(SEEDS)])
}

pub fn stage2<S: Server>(write: impl WriteFn) -> Scenarios {
    for_each_size("majority-writes", |name, servers| {
        let stage = Stage { servers, takes_turns: true, keeps_majority: true };
        stage.scenario::<S>(name, &FAULTS_WITHOUT_RESTART, write, read_majority)
    })
}

pub fn stage3<S: Server>(write: impl WriteFn, read: impl ReadFn) -> Scenarios {
    for_each_size("majority-reads", |name, servers| {
        let stage = Stage { servers, takes_turns: false, keeps_majority: true };
        stage.scenario::<S>(name, &FAULTS_WITHOUT_RESTART, write, read)
    })
}

pub fn stage4<S: Server>(write: impl WriteFn, read: impl ReadFn) -> Scenarios {
    for_each_size("power-loss", |name, servers| {
        let stage = Stage { servers, takes_turns: false, keeps_majority: false };
        stage.scenario::<S>(name, &[PowerLoss], write, read)
    })
}

/// No constant works as the majority of both three and five servers. With four servers, a half does
/// not work either.
fn for_each_size(name: &str, scenario: impl Fn(&str, usize) -> Scenario) -> Scenarios {
    let sizes = [(3, SEEDS), (4, SEEDS_OF_LARGER_CLUSTERS), (5, SEEDS_OF_LARGER_CLUSTERS)];
    let scenarios = sizes.map(|(servers, seeds)| {
        scenario(&format!("{name}-{servers}-servers"), servers).seeds(seeds)
    });
    Scenarios(scenarios.into())
}

fn majority_of(servers: usize) -> usize {
    servers / 2 + 1
}

/// Returns the value that would survive if the slowest minority of the servers were lost now.
async fn read_majority(client: &Client) -> Value {
    let mut replies = client.get_from_all();
    let mut newest = replies.next().await;
    for _ in 1..majority_of(client.server_count()) {
        let entry = replies.next().await;
        if entry.version > newest.version {
            newest = entry;
        }
    }
    newest.value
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
        kinds: &[ChaosFault],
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
        let mut faults = random_faults().kinds(kinds.iter().copied());
        if self.keeps_majority {
            faults = faults.at_once((self.servers - majority_of(self.servers)) as u64);
        }
        scenario.chaos_with(faults).expect("the faults are valid")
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
