//! A solution for stages 1 to 4.

use std::io;

use lab::support::{Client, Entry, Server, Value, Version, sync};
use rehearsal::guest::fs;

// Stage 1

pub struct SingleServer {
    entry: Entry,
}

impl Server for SingleServer {
    async fn start() -> io::Result<Self> {
        Ok(Self { entry: Entry::default() })
    }

    fn get(&self) -> Entry {
        self.entry
    }

    async fn put(&mut self, entry: Entry) -> io::Result<()> {
        self.entry = entry;
        Ok(())
    }
}

pub async fn write_one(client: &Client, value: Value) {
    client.put_to_all(Entry { value, version: Version::default() }).next().await;
}

pub async fn read_one(client: &Client) -> Value {
    client.get_from_all().next().await.value
}

// Stage 2

pub struct Replica {
    entry: Entry,
}

impl Server for Replica {
    async fn start() -> io::Result<Self> {
        Ok(Self { entry: Entry::default() })
    }

    fn get(&self) -> Entry {
        self.entry
    }

    async fn put(&mut self, entry: Entry) -> io::Result<()> {
        if entry.version > self.entry.version {
            self.entry = entry;
        }
        Ok(())
    }
}

pub async fn write(client: &Client, value: Value) {
    let version = next_version(client).await;
    store(client, Entry { value, version }, majority(client)).await;
}

pub fn majority(client: &Client) -> usize {
    client.server_count() / 2 + 1
}

pub async fn next_version(client: &Client) -> Version {
    let newest = newest_of(client, majority(client)).await;
    Version { counter: newest.version.counter + 1, writer: client.id() }
}

pub async fn newest_of(client: &Client, servers: usize) -> Entry {
    let mut replies = client.get_from_all();
    let mut newest = Entry::default();
    for _ in 0..servers {
        let entry = replies.next().await;
        if entry.version > newest.version {
            newest = entry;
        }
    }
    newest
}

pub async fn store(client: &Client, entry: Entry, servers: usize) {
    let mut acks = client.put_to_all(entry);
    for _ in 0..servers {
        acks.next().await;
    }
}

// Stage 3

pub async fn read(client: &Client) -> Value {
    let newest = newest_of(client, majority(client)).await;
    // An unfinished write may have reached only one server, which the next read could miss.
    store(client, newest, majority(client)).await;
    newest.value
}

// Stage 4

pub struct DurableReplica {
    entry: Entry,
}

impl Server for DurableReplica {
    async fn start() -> io::Result<Self> {
        if !fs::try_exists("entry").await? {
            return Ok(Self { entry: Entry::default() });
        }
        // A process that was killed, unlike one that lost power, may have left a rename unsynced.
        sync("/").await?;
        Ok(Self { entry: fs::read_to_string("entry").await?.parse()? })
    }

    fn get(&self) -> Entry {
        self.entry
    }

    async fn put(&mut self, entry: Entry) -> io::Result<()> {
        if entry.version > self.entry.version {
            fs::write("entry.new", entry.to_string()).await?;
            sync("entry.new").await?;
            fs::rename("entry.new", "entry").await?;
            sync("/").await?;
            self.entry = entry;
        }
        Ok(())
    }
}
