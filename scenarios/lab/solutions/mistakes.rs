//! Typical wrong solutions. Each replaces one part of the reference solution.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::io;
use std::marker::PhantomData;

use lab::support::{Client, Entry, Server, Value, Version, sync};
use rehearsal::guest::fs;

use crate::reference::{majority, newest_of, next_version, store};

// Each run has its own thread, so these are reset between runs, and harder to detect than a static.
thread_local! {
    static REGISTER: Cell<Value> = const { Cell::new(0) };
    static COUNTERS: RefCell<BTreeMap<u64, u64>> = const { RefCell::new(BTreeMap::new()) };
}

pub async fn write_static(_: &Client, value: Value) {
    REGISTER.set(value);
}

pub async fn read_static(_: &Client) -> Value {
    REGISTER.get()
}

pub async fn write_nothing(_: &Client, _: Value) {}

pub async fn write_without_ack(client: &Client, value: Value) {
    store(client, Entry { value, version: Version::default() }, 0).await;
}

pub async fn write_with_one_ack(client: &Client, value: Value) {
    let version = next_version(client).await;
    store(client, Entry { value, version }, 1).await;
}

pub async fn write_with_all_acks(client: &Client, value: Value) {
    let version = next_version(client).await;
    store(client, Entry { value, version }, client.server_count()).await;
}

pub async fn write_without_query(client: &Client, value: Value) {
    let writer = client.id();
    let counter = COUNTERS.with_borrow_mut(|counters| {
        let counter = counters.entry(writer).or_default();
        *counter += 1;
        *counter
    });
    store(client, Entry { value, version: Version { counter, writer } }, majority(client)).await;
}

pub async fn write_without_writer(client: &Client, value: Value) {
    let version = Version { writer: 0, ..next_version(client).await };
    store(client, Entry { value, version }, majority(client)).await;
}

/// Takes `quorum` servers for a majority.
pub async fn write_with_quorum(client: &Client, value: Value, quorum: usize) {
    let counter = newest_of(client, quorum).await.version.counter + 1;
    let version = Version { counter, writer: client.id() };
    store(client, Entry { value, version }, quorum).await;
}

/// Takes `quorum` servers for a majority.
pub async fn read_with_quorum(client: &Client, quorum: usize) -> Value {
    let entry = newest_of(client, quorum).await;
    store(client, entry, quorum).await;
    entry.value
}

pub async fn read_first_reply(client: &Client) -> Value {
    let entry = newest_of(client, 1).await;
    store(client, entry, majority(client)).await;
    entry.value
}

pub async fn read_without_write_back(client: &Client) -> Value {
    newest_of(client, majority(client)).await.value
}

pub async fn read_without_acks(client: &Client) -> Value {
    let entry = newest_of(client, majority(client)).await;
    store(client, entry, 0).await;
    entry.value
}

/// A way to replace the contents of the file `entry`.
pub trait Save: 'static {
    async fn save(text: String) -> io::Result<()>;
}

pub struct NoFileSync;

impl Save for NoFileSync {
    async fn save(text: String) -> io::Result<()> {
        fs::write("entry.new", text).await?;
        fs::rename("entry.new", "entry").await?;
        sync("/").await
    }
}

pub struct NoDirectorySync;

impl Save for NoDirectorySync {
    async fn save(text: String) -> io::Result<()> {
        fs::write("entry.new", text).await?;
        sync("entry.new").await?;
        fs::rename("entry.new", "entry").await
    }
}

pub struct InPlace;

impl Save for InPlace {
    async fn save(text: String) -> io::Result<()> {
        fs::write("entry", text).await?;
        sync("entry").await
    }
}

/// Ignores a damaged file, which is harder to detect than a failure to start.
pub struct FileReplica<S> {
    entry: Entry,
    save: PhantomData<S>,
}

impl<S: Save> Server for FileReplica<S> {
    async fn start() -> io::Result<Self> {
        let text = fs::read_to_string("entry").await.unwrap_or_default();
        Ok(Self { entry: text.parse().unwrap_or_default(), save: PhantomData })
    }

    fn get(&self) -> Entry {
        self.entry
    }

    async fn put(&mut self, entry: Entry) -> io::Result<()> {
        if entry.version > self.entry.version {
            S::save(entry.to_string()).await?;
            self.entry = entry;
        }
        Ok(())
    }
}
