//! A test environment for broker components: a clock that the test advances, and a disk that can
//! block, fail, complete syncs in any order and lose power.

use std::collections::VecDeque;
use std::fmt::Write as _;

use bytes::Bytes;
use machine::SortedMap;
use machine::testing::MemoryDisk;
use machine::{
    Conn, Context, Disk, DiskError, Environment, Input, Instant, ListenError, Rng, RngKey, Ticket,
    WallTime,
};

/// The initial wall clock time in ms.
pub const EPOCH_MS: i64 = 1_795_212_500_000;

/// The pending disk response for a ticket.
#[derive(Clone)]
enum Response {
    Ready,
    /// A file was synced with this content; `None` for a directory.
    Synced(Option<(String, Vec<u8>)>),
}

#[derive(Clone)]
pub struct FaultyDisk {
    /// The page cache.
    files: MemoryDisk,
    /// The synced content of each file, with the ticket of that sync.
    durable: SortedMap<String, (u64, Vec<u8>)>,
    pending: Vec<(Ticket, Response)>,
    next_ticket: u64,
    rng: Rng,
    /// The percentage of calls that block.
    pub blocking_percent: u64,
    /// If set, every write and every sync fails with this error.
    pub fails: Option<DiskError>,
}

impl FaultyDisk {
    pub fn new(seed: u64, blocking_percent: u64) -> Self {
        Self {
            files: MemoryDisk::default(),
            durable: SortedMap::new(),
            pending: Vec::new(),
            next_ticket: 0,
            rng: Rng::for_key(seed, "disk", 0, RngKey { component: 0, purpose: "disk" }),
            blocking_percent,
            fails: None,
        }
    }

    pub fn files(&self) -> &SortedMap<String, Vec<u8>> {
        self.files.files()
    }

    /// Corrupts a file, or replaces its content.
    pub fn change(&mut self, path: &str, change: impl FnOnce(&mut Vec<u8>)) {
        let mut bytes = self.files().get(path).cloned().unwrap_or_default();
        change(&mut bytes);
        self.files.write_file(path, bytes);
    }

    pub fn delete(&mut self, path: &str) {
        self.files.remove(path).expect("the file exists");
    }

    fn request(&mut self, response: Response) -> Ticket {
        self.next_ticket += 1;
        self.pending.push((Ticket(self.next_ticket), response));
        Ticket(self.next_ticket)
    }

    fn check_read(&mut self) -> Result<(), DiskError> {
        if self.rng.below(100) < self.blocking_percent {
            Err(DiskError::WouldBlock(self.request(Response::Ready)))
        } else {
            Ok(())
        }
    }

    fn check_write(&mut self) -> Result<(), DiskError> {
        self.check_read()?;
        self.fails.map_or(Ok(()), Err)
    }

    /// Completes one of the pending requests, chosen at random.
    pub fn respond(&mut self) -> Option<Input> {
        if self.pending.is_empty() {
            return None;
        }
        let index = self.rng.below(self.pending.len() as u64) as usize;
        let (ticket, response) = self.pending.remove(index);
        let Response::Synced(content) = response else { return Some(Input::DiskReady { ticket }) };
        if let Some((path, bytes)) = content
            && self.fails.is_none()
            // An older sync does not overwrite the result of a newer one.
            && self.durable.get(&path).is_none_or(|(newest, _)| *newest < ticket.0)
            && self.files().contains_key(&path)
        {
            self.durable.insert(path, (ticket.0, bytes));
        }
        Some(Input::Synced { ticket, result: self.fails.map_or(Ok(()), Err) })
    }

    /// The process is killed. Its pending syncs still complete.
    pub fn kill(&mut self) {
        while self.respond().is_some() {}
    }

    /// Keeps what was synced, and a random part of the rest.
    pub fn lose_power(&mut self) {
        self.pending.clear();
        let mut durable = std::mem::take(&mut self.durable);
        for (path, cached) in self.files().clone() {
            let was_synced = durable.contains_key(&path);
            let (_, synced) = durable.remove(&path).unwrap_or_default();
            let left = if cached.starts_with(&synced) {
                let kept = self.rng.between(synced.len() as u64, cached.len() as u64) as usize;
                let mut left = cached[..kept].to_vec();
                if self.rng.random_ratio(1, 3) {
                    left.resize(cached.len(), 0);
                }
                left
            } else if self.rng.random_ratio(1, 2) {
                cached
            } else {
                synced
            };
            if was_synced || !left.is_empty() || self.rng.random_ratio(1, 2) {
                self.durable.insert(path.clone(), (0, left.clone()));
                self.files.write_file(&path, left);
            } else {
                self.delete(&path);
            }
        }
    }
}

impl Disk for FaultyDisk {
    fn create_dir(&mut self, path: &str) -> Result<(), DiskError> {
        self.check_write()?;
        self.files.create_dir(path)
    }
    fn list(&mut self, path: &str) -> Result<Vec<String>, DiskError> {
        self.check_read()?;
        self.files.list(path)
    }
    fn len(&mut self, path: &str) -> Result<u64, DiskError> {
        self.check_read()?;
        self.files.len(path)
    }
    fn append(&mut self, path: &str, bytes: &[u8]) -> Result<(), DiskError> {
        self.check_write()?;
        self.files.append(path, bytes)
    }
    fn write(&mut self, path: &str, offset: u64, bytes: &[u8]) -> Result<(), DiskError> {
        self.check_write()?;
        self.files.write(path, offset, bytes)
    }
    fn read(&mut self, path: &str, offset: u64, length: usize) -> Result<Bytes, DiskError> {
        self.check_read()?;
        self.files.read(path, offset, length)
    }
    fn truncate(&mut self, path: &str, length: u64) -> Result<(), DiskError> {
        self.check_write()?;
        self.files.truncate(path, length)
    }
    fn rename(&mut self, from: &str, to: &str) -> Result<(), DiskError> {
        self.check_write()?;
        self.files.rename(from, to)?;
        // Renames are immediately durable. A pending sync follows the file to its new name.
        self.durable.remove(to);
        let synced = self.durable.remove(from);
        self.durable.extend(synced.map(|synced| (to.to_owned(), synced)));
        for (_, response) in &mut self.pending {
            if let Response::Synced(Some((path, _))) = response
                && path == from
            {
                to.clone_into(path);
            }
        }
        Ok(())
    }
    fn remove(&mut self, path: &str) -> Result<(), DiskError> {
        self.check_write()?;
        self.durable.remove(path);
        self.files.remove(path)
    }
    fn sync(&mut self, path: &str) -> Ticket {
        let bytes = self.files().get(path).cloned().unwrap_or_default();
        self.request(Response::Synced(Some((path.to_owned(), bytes))))
    }
    fn sync_dir(&mut self, _path: &str) -> Ticket {
        self.request(Response::Synced(None))
    }
}

pub struct TestEnvironment {
    pub disk: FaultyDisk,
    pub now: Instant,
    /// How far the wall clock was set forward, in µs.
    pub calendar_jump: u64,
    rngs: SortedMap<RngKey, Rng>,
    connections: u64,
    pub sent: VecDeque<(Conn, Bytes)>,
    pub transcript: String,
}

impl TestEnvironment {
    pub fn new(disk: FaultyDisk) -> Self {
        Self {
            disk,
            now: Instant::ZERO,
            calendar_jump: 0,
            rngs: SortedMap::new(),
            connections: 0,
            sent: VecDeque::new(),
            transcript: String::new(),
        }
    }

    /// Calls a method of a component. Returns its result and its events.
    pub fn call<E, R>(&mut self, call: impl FnOnce(&mut Context<'_, E>) -> R) -> (R, Vec<E>) {
        let mut events = Vec::new();
        let mut emit = |event| events.push(event);
        let result = call(&mut Context::new(self, &mut emit));
        (result, events)
    }

    pub fn log(&mut self, text: &str) {
        writeln!(self.transcript, "{} {text}", self.now).expect("writing to a string cannot fail");
    }
}

impl Environment for TestEnvironment {
    fn now(&self) -> Instant {
        self.now
    }
    fn wall_time(&self) -> WallTime {
        let elapsed = self.now.as_micros() + self.calendar_jump;
        WallTime::from_micros(EPOCH_MS as u64 * 1_000 + elapsed)
    }
    fn rng(&mut self, key: RngKey) -> &mut Rng {
        self.rngs.entry(key).or_insert_with(|| Rng::for_key(1, "test", 0, key))
    }
    fn disk(&mut self) -> &mut dyn Disk {
        &mut self.disk
    }
    fn listen(&mut self, _listener: &'static str, _address: &str) -> Result<(), ListenError> {
        Ok(())
    }
    fn close_listener(&mut self, _listener: &'static str) {}
    fn connect(&mut self, address: &str) -> Conn {
        self.connections += 1;
        self.log(&format!("  c{} connects to {address}", self.connections));
        Conn(self.connections)
    }
    fn send(&mut self, conn: Conn, bytes: Bytes) {
        self.sent.push_back((conn, bytes));
    }
    fn queued_bytes(&self, _conn: Conn) -> usize {
        0
    }
    fn close(&mut self, conn: Conn) {
        self.log(&format!("  {conn:?} is closed"));
    }
    fn abort(&mut self, conn: Conn) {
        self.log(&format!("  {conn:?} is aborted"));
    }
    fn exit(&mut self, code: i32, reason: &str) {
        self.log(&format!("  exits with {code}: {reason}"));
    }
}
