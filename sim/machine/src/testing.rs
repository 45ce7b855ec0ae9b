//! A test harness that runs a single machine and records its inputs and outputs in a readable
//! transcript. The test advances time explicitly, and the disk is an in-memory map.

use std::cell::RefCell;
use std::fmt::{self, Arguments, Write as _};
use std::rc::Rc;

use bytes::Bytes;

use crate::{
    CloseReason, Conn, Context, Disk, DiskError, Duration, Environment, Event, Input, Instant,
    Level, ListenError, Machine, Peer, Rng, RngKey, SortedMap, SortedSet, Ticket, WallTime,
    parent_dir,
};

/// An event that consists of a line of text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TextEvent(pub String);

impl Event for TextEvent {
    fn level(&self) -> Level {
        Level::Info
    }
}

impl fmt::Display for TextEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Renders the bytes of a connection for the transcript.
pub type RenderBytes = Box<dyn FnMut(Conn, &Bytes) -> String>;

/// Runs a machine in a test environment.
pub struct MachineHarness<M: Machine> {
    machine: M,
    environment: HarnessEnvironment,
}

impl<M: Machine> MachineHarness<M> {
    /// Creates a harness without booting the machine.
    pub fn new(machine: M) -> Self {
        let transcript = Transcript::default();
        let environment = HarnessEnvironment {
            now: Instant::ZERO,
            disk: MemoryDisk { transcript: transcript.clone(), ..MemoryDisk::default() },
            rngs: SortedMap::new(),
            has_manual_sync: false,
            last_conn: 0,
            connects: Vec::new(),
            sent: Vec::new(),
            render: Box::new(|_, bytes| format!("{} bytes", bytes.len())),
            transcript,
        };
        Self { machine, environment }
    }

    /// Renders sent and received bytes with `render`. By default only the byte count is shown.
    pub fn render_with(mut self, render: impl FnMut(Conn, &Bytes) -> String + 'static) -> Self {
        self.environment.render = Box::new(render);
        self
    }

    /// Syncs complete only when [`Self::complete_syncs`] is called.
    pub fn with_manual_sync(mut self) -> Self {
        self.environment.has_manual_sync = true;
        self
    }

    /// Delivers one input, then completes all syncs it requested (unless they are manual).
    pub fn deliver(&mut self, input: Input) -> &mut Self {
        self.handle(input);
        if !self.environment.has_manual_sync {
            self.complete_syncs();
        }
        self
    }

    /// Starts the process.
    pub fn boot(&mut self) -> &mut Self {
        self.deliver(Input::Booted)
    }

    /// Simulates a peer connecting to a listener.
    pub fn accept(&mut self, listener: &'static str, from: &str) -> Conn {
        let conn = self.environment.next_conn();
        self.deliver(Input::Opened { conn, peer: Peer::Accepted { listener, from: from.into() } });
        conn
    }

    /// Completes an outgoing connection attempt.
    pub fn connected(&mut self, conn: Conn) -> &mut Self {
        self.deliver(Input::Opened { conn, peer: Peer::Connected })
    }

    /// Delivers bytes on a connection.
    pub fn receive(&mut self, conn: Conn, bytes: impl Into<Bytes>) -> &mut Self {
        self.deliver(Input::Received { conn, bytes: bytes.into() })
    }

    /// Notifies the machine that a connection was closed.
    pub fn closed(&mut self, conn: Conn, reason: CloseReason) -> &mut Self {
        self.deliver(Input::Closed { conn, reason })
    }

    /// Completes all syncs requested so far.
    pub fn complete_syncs(&mut self) -> &mut Self {
        while let Some(ticket) = self.environment.disk.requested_syncs.pop_first() {
            self.handle(Input::Synced { ticket, result: Ok(()) });
        }
        self
    }

    /// Advances time by `span`, waking the machine at each deadline that it requests.
    ///
    /// # Panics
    /// If the machine keeps requesting wake-ups indefinitely.
    pub fn advance(&mut self, span: Duration) -> &mut Self {
        let end = self.environment.now + span;
        for _ in 0..1_000_000 {
            let Some(at) = self.machine.wake_at().filter(|at| *at <= end) else {
                self.environment.now = end;
                return self;
            };
            self.environment.now = self.environment.now.max(at);
            self.deliver(Input::Woke);
        }
        panic!("the machine asked to be woken a million times within {span}");
    }

    /// Starts a new process with the same disk.
    pub fn restart(&mut self, machine: M) -> &mut Self {
        self.machine = machine;
        self.environment.disk.requested_syncs.clear();
        self.comment("restart").boot()
    }

    /// Adds a comment to the transcript.
    pub fn comment(&mut self, text: &str) -> &mut Self {
        self.environment.transcript.line(format_args!("-- {text}"));
        self
    }

    /// The machine.
    pub fn machine(&self) -> &M {
        &self.machine
    }

    /// The files.
    pub fn disk(&mut self) -> &mut MemoryDisk {
        &mut self.environment.disk
    }

    /// The machine's outgoing connections and their addresses, in the order they were initiated.
    pub fn connects(&self) -> &[(Conn, String)] {
        &self.environment.connects
    }

    /// Everything sent so far on a connection.
    pub fn sent(&self, conn: Conn) -> Vec<Bytes> {
        let sent = self.environment.sent.iter().filter(|(to, _)| *to == conn);
        sent.map(|(_, bytes)| bytes.clone()).collect()
    }

    /// The current time.
    pub fn now(&self) -> Instant {
        self.environment.now
    }

    /// The transcript since the last call of this method.
    pub fn take_transcript(&mut self) -> String {
        self.environment.transcript.0.take()
    }

    fn handle(&mut self, input: Input) {
        let Self { machine, environment } = self;
        let heading = match &input {
            Input::Received { conn, bytes } => {
                format!("{conn:?} received {}", (environment.render)(*conn, bytes))
            }
            other => format!("{other:?}"),
        };
        environment.transcript.line(format_args!("> {} {heading}", environment.now));
        let mut events = Vec::new();
        let mut emit = |event: M::Event| events.push(event);
        machine.handle(input, &mut Context::new(environment, &mut emit));
        events.iter().for_each(|event| environment.transcript.line(format_args!("  * {event}")));
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Transcript(Rc<RefCell<String>>);

impl Transcript {
    fn line(&self, line: Arguments<'_>) {
        writeln!(self.0.borrow_mut(), "{line}").expect("writing to a string cannot fail");
    }
}

struct HarnessEnvironment {
    now: Instant,
    disk: MemoryDisk,
    rngs: SortedMap<RngKey, Rng>,
    has_manual_sync: bool,
    last_conn: u64,
    connects: Vec<(Conn, String)>,
    sent: Vec<(Conn, Bytes)>,
    render: RenderBytes,
    transcript: Transcript,
}

impl HarnessEnvironment {
    fn next_conn(&mut self) -> Conn {
        self.last_conn += 1;
        Conn(self.last_conn)
    }
}

impl Environment for HarnessEnvironment {
    fn now(&self) -> Instant {
        self.now
    }
    fn wall_time(&self) -> WallTime {
        WallTime::from_micros(1_600_000_000_000_000 + self.now.as_micros())
    }
    fn rng(&mut self, key: RngKey) -> &mut Rng {
        self.rngs.entry(key).or_insert_with(|| Rng::for_key(1, "bench", 0, key))
    }
    fn disk(&mut self) -> &mut dyn Disk {
        &mut self.disk
    }
    fn listen(&mut self, listener: &'static str, address: &str) -> Result<(), ListenError> {
        self.transcript.line(format_args!("  listens {listener} on {address}"));
        Ok(())
    }
    fn close_listener(&mut self, listener: &'static str) {
        self.transcript.line(format_args!("  no longer listens {listener}"));
    }
    fn connect(&mut self, address: &str) -> Conn {
        let conn = self.next_conn();
        self.transcript.line(format_args!("  {conn:?} dials {address}"));
        self.connects.push((conn, address.to_owned()));
        conn
    }
    fn send(&mut self, conn: Conn, bytes: Bytes) {
        let text = (self.render)(conn, &bytes);
        self.transcript.line(format_args!("  {conn:?} sends {text}"));
        self.sent.push((conn, bytes));
    }
    fn queued_bytes(&self, _conn: Conn) -> usize {
        0
    }
    fn set_reading(&mut self, conn: Conn, is_reading: bool) {
        let verb = if is_reading { "resumes" } else { "stops" };
        self.transcript.line(format_args!("  {conn:?} {verb} reading"));
    }
    fn close(&mut self, conn: Conn) {
        self.transcript.line(format_args!("  {conn:?} closes"));
    }
    fn abort(&mut self, conn: Conn) {
        self.transcript.line(format_args!("  {conn:?} aborts"));
    }
    fn exit(&mut self, code: i32, reason: &str) {
        self.transcript.line(format_args!("  exits {code}: {reason}"));
    }
}

/// An in-memory disk that never fails, implemented as a map from paths to contents. The harness
/// completes the syncs that it records.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MemoryDisk {
    files: SortedMap<String, Vec<u8>>,
    directories: SortedSet<String>,
    last_ticket: u64,
    requested_syncs: SortedSet<Ticket>,
    transcript: Transcript,
}

impl MemoryDisk {
    /// The contents of all files, keyed by path.
    pub fn files(&self) -> &SortedMap<String, Vec<u8>> {
        &self.files
    }

    /// Creates a file and its directory.
    pub fn write_file(&mut self, path: &str, bytes: impl Into<Vec<u8>>) {
        self.create_dir(parent_dir(path)).expect("an in-memory disk never fails");
        self.files.insert(path.to_owned(), bytes.into());
    }

    fn next_ticket(&mut self) -> Ticket {
        self.last_ticket += 1;
        self.requested_syncs.insert(Ticket(self.last_ticket));
        Ticket(self.last_ticket)
    }

    fn has_dir(&self, path: &str) -> bool {
        path == "/" || self.directories.contains(path)
    }

    fn file(&mut self, path: &str) -> Result<&mut Vec<u8>, DiskError> {
        self.files.get_mut(path).ok_or(DiskError::NotFound)
    }
}

impl Disk for MemoryDisk {
    fn create_dir(&mut self, path: &str) -> Result<(), DiskError> {
        let mut path = path;
        while path != "/" {
            self.directories.insert(path.to_owned());
            path = parent_dir(path);
        }
        Ok(())
    }
    fn list(&mut self, path: &str) -> Result<Vec<String>, DiskError> {
        if !self.has_dir(path) {
            return Err(DiskError::NotFound);
        }
        let entries = self.files.keys().chain(&self.directories);
        let entries = entries.filter(|entry| *entry != path && parent_dir(entry) == path);
        let mut names: Vec<String> =
            entries.filter_map(|entry| Some(entry.rsplit_once('/')?.1.to_owned())).collect();
        names.sort();
        Ok(names)
    }
    fn len(&mut self, path: &str) -> Result<u64, DiskError> {
        Ok(self.file(path)?.len() as u64)
    }
    fn append(&mut self, path: &str, bytes: &[u8]) -> Result<(), DiskError> {
        self.transcript.line(format_args!("  appends {} bytes to {path}", bytes.len()));
        if !self.has_dir(parent_dir(path)) {
            return Err(DiskError::NotFound);
        }
        self.files.entry(path.to_owned()).or_default().extend_from_slice(bytes);
        Ok(())
    }
    fn write(&mut self, path: &str, offset: u64, bytes: &[u8]) -> Result<(), DiskError> {
        self.transcript.line(format_args!("  writes {} bytes at {offset} of {path}", bytes.len()));
        let file = self.file(path)?;
        let start = usize::try_from(offset).unwrap_or(usize::MAX);
        if start > file.len() {
            return Err(DiskError::Io);
        }
        let end = (start + bytes.len()).min(file.len());
        file.splice(start..end, bytes.iter().copied());
        Ok(())
    }
    fn read(&mut self, path: &str, offset: u64, length: usize) -> Result<Bytes, DiskError> {
        let file = self.file(path)?;
        let start = usize::try_from(offset).unwrap_or(usize::MAX).min(file.len());
        let end = start.saturating_add(length).min(file.len());
        Ok(Bytes::copy_from_slice(&file[start..end]))
    }
    fn truncate(&mut self, path: &str, length: u64) -> Result<(), DiskError> {
        self.transcript.line(format_args!("  truncates {path} to {length}"));
        self.file(path)?.truncate(usize::try_from(length).unwrap_or(usize::MAX));
        Ok(())
    }
    fn rename(&mut self, from: &str, to: &str) -> Result<(), DiskError> {
        self.transcript.line(format_args!("  renames {from} to {to}"));
        let bytes = self.files.remove(from).ok_or(DiskError::NotFound)?;
        self.files.insert(to.to_owned(), bytes);
        Ok(())
    }
    fn remove(&mut self, path: &str) -> Result<(), DiskError> {
        self.files.remove(path).map(drop).ok_or(DiskError::NotFound)
    }
    fn sync(&mut self, path: &str) -> Ticket {
        self.transcript.line(format_args!("  syncs {path}"));
        self.next_ticket()
    }
    fn sync_dir(&mut self, path: &str) -> Ticket {
        self.transcript.line(format_args!("  syncs directory {path}"));
        self.next_ticket()
    }
}
