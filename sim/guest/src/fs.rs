//! Files on the calling guest's simulated disk, with the names and signatures of `tokio::fs`.
//!
//! The disk starts empty, and relative paths start at `/`. Files survive a kill. A power loss keeps
//! names and truncations, and only the data that was synced or is older than about 30 s. After a
//! `torn_tail` step, it also keeps the file that was written last, and damages its last append; if
//! other files have unsynced data, only on some seeds. After a `lose_renames` step, it reverts
//! unsynced truncations and the changes to unsynced directories. A sync of a file still keeps that
//! file's creation, and all earlier changes to directories themselves. A change that survives also
//! keeps the earlier ones on, above or below its path.
//!
//! Every function fails like its counterpart if a path is missing. Disk errors only affect writes
//! and syncs.
//! Unlike on Linux, a file that is removed or replaced while it is open can no longer be used.

use std::collections::{BTreeMap, VecDeque};
use std::ffi::OsString;
use std::io::{self, ErrorKind, SeekFrom};
use std::panic::Location;
use std::path::{Component, Path, PathBuf};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use machine::{Disk, DiskError, Ticket, parent_dir, path_below};
use tokio::io::{AsyncRead, AsyncSeek, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio::sync::oneshot;

use crate::calls::{Call, describe_result};
use crate::journal::Payload;
use crate::process::{GuestContext, ProcessId, Reply};

/// Sparse files are not simulated, so the zeros of a hole take real memory.
const HOLE_BYTES_MAX: u64 = 1 << 30;

/// Returns `Pending` if the disk blocks, and is then called again.
type DiskCall = Box<dyn FnMut(&mut Files, &mut dyn Disk) -> Poll<()> + Send>;

/// The open files and the unfinished disk calls of one process.
#[derive(Default)]
pub(crate) struct Files {
    /// Whether the process has made any disk call.
    pub is_used: bool,
    /// Whether a call has failed with an I/O error.
    pub has_failed: bool,
    last_id: u64,
    open: BTreeMap<u64, OpenFile>,
    /// Calls run in order, so a blocked one holds up the others.
    calls: VecDeque<DiskCall>,
    syncs: BTreeMap<Ticket, oneshot::Sender<io::Result<()>>>,
}

struct OpenFile {
    path: String,
    position: u64,
}

impl Files {
    pub fn resume(&mut self, cx: &mut GuestContext<'_>) {
        while let Some(mut call) = self.calls.pop_front() {
            if call(self, cx.disk()).is_pending() {
                return self.calls.push_front(call);
            }
        }
    }

    pub fn synced(&mut self, ticket: Ticket, result: Result<(), DiskError>) {
        let sender = self.syncs.remove(&ticket).expect("only files start a sync");
        self.has_failed |= result == Err(DiskError::Io);
        drop(sender.send(result.map_err(io_error)));
    }

    fn file(&mut self, id: u64) -> Result<&mut OpenFile, DiskError> {
        self.open.get_mut(&id).ok_or(DiskError::NotFound)
    }
}

/// Queues a disk call, which runs even if its reply is dropped.
fn submit<R: Send + 'static>(
    process: ProcessId,
    mut call: impl FnMut(&mut Files, &mut dyn Disk) -> Result<R, DiskError> + Send + 'static,
) -> Reply<io::Result<R>> {
    let (sender, reply) = Reply::channel();
    let mut sender = Some(sender);
    let call: DiskCall = Box::new(move |files, disk| {
        let result = call(files, disk);
        if let Err(DiskError::WouldBlock(_)) = result {
            return Poll::Pending;
        }
        files.has_failed |= matches!(result, Err(DiskError::Io));
        drop(sender.take().expect("a call completes once").send(result.map_err(io_error)));
        Poll::Ready(())
    });
    process.request(|process, cx| {
        process.files.is_used = true;
        process.files.calls.push_back(call);
        if process.files.calls.len() == 1 {
            process.files.resume(cx);
        }
    });
    reply
}

fn io_error(error: DiskError) -> io::Error {
    let kind = match error {
        DiskError::NotFound => ErrorKind::NotFound,
        DiskError::NoSpace => ErrorKind::StorageFull,
        _ => ErrorKind::Other,
    };
    io::Error::new(kind, error.text())
}

/// The normalised, absolute path that the disk expects.
fn absolute(path: impl AsRef<Path>) -> String {
    let mut names = Vec::new();
    for component in path.as_ref().components() {
        match component {
            Component::Normal(name) => names.push(name.to_string_lossy()),
            Component::ParentDir => drop(names.pop()),
            _ => {}
        }
    }
    format!("/{}", names.join("/"))
}

fn is_dir(disk: &dyn Disk, path: &str) -> bool {
    disk.contents().expect("the disk is simulated").is_dir(path)
}

/// A disk call of the guest's code that has called the caller.
#[track_caller]
fn disk_call(operation: &'static str, path: &str) -> Call {
    Call::new(operation, path).on_disk()
}

/// Reads a whole file.
#[track_caller]
pub fn read(path: impl AsRef<Path>) -> impl Future<Output = io::Result<Vec<u8>>> {
    let path = absolute(path);
    let call = disk_call("read", &path);
    let contents = async move {
        let bytes = submit(ProcessId::current(), move |_, disk| {
            let len = disk.len(&path)?;
            disk.read(&path, 0, len as usize)
        });
        Ok(Vec::from(bytes.await?))
    };
    call.run(contents, |result| match result {
        Ok(bytes) => Some(Payload(bytes).to_string()),
        Err(_) => describe_result(result),
    })
}

/// Reads a whole file as UTF-8.
#[track_caller]
pub fn read_to_string(path: impl AsRef<Path>) -> impl Future<Output = io::Result<String>> {
    let bytes = read(path);
    async {
        let text = String::from_utf8(bytes.await?);
        text.map_err(|error| io::Error::new(ErrorKind::InvalidData, error))
    }
}

/// Creates or truncates a file, and then writes to it. This does not sync.
#[track_caller]
pub fn write(
    path: impl AsRef<Path>,
    contents: impl AsRef<[u8]>,
) -> impl Future<Output = io::Result<()>> {
    let file = File::create(path);
    async move {
        let mut file = file.await?;
        file.write_all(contents.as_ref()).await?;
        file.flush().await
    }
}

/// Copies a file, and returns its length. This does not sync.
#[track_caller]
pub fn copy(from: impl AsRef<Path>, to: impl AsRef<Path>) -> impl Future<Output = io::Result<u64>> {
    let (bytes, file) = (read(from), File::create(to));
    async {
        let (bytes, mut file) = (bytes.await?, file.await?);
        file.write_all(&bytes).await?;
        file.flush().await.map(|()| bytes.len() as u64)
    }
}

/// Renames a file or a directory. A file replaces any file that has the new name.
#[track_caller]
pub fn rename(
    from: impl AsRef<Path>,
    to: impl AsRef<Path>,
) -> impl Future<Output = io::Result<()>> {
    let (from, to) = (absolute(from), absolute(to));
    let mut call = disk_call("rename", &format!("{from} to {to}"));
    call.renames_to = Some(to.clone());
    call.run(rename_now(from, to), describe_result)
}

async fn rename_now(from: String, to: String) -> io::Result<()> {
    if from != to && path_below(&to, &from).is_some() {
        return Err(ErrorKind::InvalidInput.into());
    }
    let renamed = submit(ProcessId::current(), move |files, disk| {
        if is_dir(disk, &from) {
            disk.rename_dir(&from, &to)?;
        } else {
            disk.rename(&from, &to)?;
        }
        files.open.retain(|_, file| file.path != to || from == to);
        for file in files.open.values_mut() {
            if let Some(rest) = path_below(&file.path, &from) {
                file.path = format!("{to}{rest}");
            }
        }
        Ok(())
    });
    renamed.await
}

/// Removes a file.
#[track_caller]
pub fn remove_file(path: impl AsRef<Path>) -> impl Future<Output = io::Result<()>> {
    let path = absolute(path);
    disk_call("remove", &path).run(remove_file_now(path), describe_result)
}

async fn remove_file_now(path: String) -> io::Result<()> {
    let removed = submit(ProcessId::current(), move |files, disk| {
        disk.remove(&path)?;
        files.open.retain(|_, file| file.path != path);
        Ok(())
    });
    removed.await
}

/// Creates a directory, whose parent must exist.
#[track_caller]
pub fn create_dir(path: impl AsRef<Path>) -> impl Future<Output = io::Result<()>> {
    let path = absolute(path);
    let created = create_dir_all(path.clone());
    async move {
        if try_exists(&path).await? {
            return Err(ErrorKind::AlreadyExists.into());
        }
        metadata(parent_dir(&path)).await?;
        created.await
    }
}

/// Creates a directory and its parents, unless they exist.
#[track_caller]
pub fn create_dir_all(path: impl AsRef<Path>) -> impl Future<Output = io::Result<()>> {
    let path = absolute(path);
    disk_call("mkdir", &path).run(create_dir_all_now(path), describe_result)
}

async fn create_dir_all_now(path: String) -> io::Result<()> {
    let created = submit(ProcessId::current(), move |_, disk| {
        let contents = disk.contents().expect("the disk is simulated");
        if Path::new(&path).ancestors().any(|path| contents.file_len(&absolute(path)).is_some()) {
            return Ok(Err(ErrorKind::AlreadyExists.into()));
        }
        disk.create_dir(&path).map(Ok)
    });
    created.await?
}

/// Removes an empty directory.
#[track_caller]
pub fn remove_dir(path: impl AsRef<Path>) -> impl Future<Output = io::Result<()>> {
    let path = absolute(path);
    disk_call("rmdir", &path).run(remove_dir_now(path), describe_result)
}

async fn remove_dir_now(path: String) -> io::Result<()> {
    submit(ProcessId::current(), move |_, disk| disk.remove_dir(&path)).await
}

/// Removes a directory and everything in it, one entry at a time.
#[track_caller]
pub fn remove_dir_all(path: impl AsRef<Path>) -> impl Future<Output = io::Result<()>> {
    let place = Location::caller();
    let mut directories = vec![absolute(path)];
    async move {
        let mut next = 0;
        while let Some(directory) = directories.get(next) {
            next += 1;
            for entry in read_dir(directory).await?.0 {
                let path = absolute(entry.path());
                if entry.metadata().await?.is_dir() {
                    directories.push(path);
                } else {
                    let call = Call::at(place, "remove", &path).on_disk();
                    call.run(remove_file_now(path), describe_result).await?;
                }
            }
        }
        for path in directories.into_iter().rev() {
            let call = Call::at(place, "rmdir", &path).on_disk();
            call.run(remove_dir_now(path), describe_result).await?;
        }
        Ok(())
    }
}

/// Whether a file or directory exists.
pub async fn try_exists(path: impl AsRef<Path>) -> io::Result<bool> {
    match metadata(path).await {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
        result => result.map(|_| true),
    }
}

/// The type and the length of a file or directory.
pub async fn metadata(path: impl AsRef<Path>) -> io::Result<Metadata> {
    let path = absolute(path);
    submit(ProcessId::current(), move |_, disk| Metadata::of(&path, disk)).await
}

/// See [`metadata`].
#[derive(Clone, Copy, Debug)]
pub struct Metadata {
    /// `None` for a directory.
    file_len: Option<u64>,
}

#[expect(clippy::len_without_is_empty, reason = "this mirrors `std::fs::Metadata`")]
impl Metadata {
    fn of(path: &str, disk: &mut dyn Disk) -> Result<Self, DiskError> {
        Ok(Self { file_len: if is_dir(disk, path) { None } else { Some(disk.len(path)?) } })
    }

    /// The length in bytes; 0 for a directory.
    pub fn len(&self) -> u64 {
        self.file_len.unwrap_or(0)
    }

    /// Whether this is a file.
    pub fn is_file(&self) -> bool {
        self.file_len.is_some()
    }

    /// Whether this is a directory.
    pub fn is_dir(&self) -> bool {
        self.file_len.is_none()
    }
}

/// Lists a directory. As on Linux, the order is arbitrary.
pub async fn read_dir(path: impl AsRef<Path>) -> io::Result<ReadDir> {
    use madsim::rand::seq::SliceRandom;
    let directory = path.as_ref().to_owned();
    let path = absolute(path);
    let mut names = submit(ProcessId::current(), move |_, disk| disk.list(&path)).await?;
    names.shuffle(&mut madsim::rand::thread_rng());
    Ok(ReadDir(names.iter().map(|name| DirEntry(directory.join(name))).collect()))
}

/// See [`read_dir`].
#[derive(Debug)]
pub struct ReadDir(Vec<DirEntry>);

impl ReadDir {
    /// The next entry, or `None` after the last.
    pub async fn next_entry(&mut self) -> io::Result<Option<DirEntry>> {
        Ok(self.0.pop())
    }
}

/// An entry of a directory.
#[derive(Debug)]
pub struct DirEntry(PathBuf);

impl DirEntry {
    /// The path given to [`read_dir`], followed by the entry's name.
    pub fn path(&self) -> PathBuf {
        self.0.clone()
    }

    /// The type and the length of the entry.
    pub async fn metadata(&self) -> io::Result<Metadata> {
        metadata(&self.0).await
    }

    /// The same as [`Self::metadata`], which has the methods of a file type.
    pub async fn file_type(&self) -> io::Result<Metadata> {
        self.metadata().await
    }

    /// The entry's name.
    pub fn file_name(&self) -> OsString {
        self.0.file_name().expect("the path ends with the name").to_owned()
    }
}

/// How to open a file.
#[derive(Clone, Copy, Debug, Default)]
pub struct OpenOptions {
    read: bool,
    write: bool,
    append: bool,
    truncate: bool,
    create: bool,
    create_new: bool,
}

macro_rules! flags {
    ($($name:ident)*) => {$(
        #[doc = concat!("See [`std::fs::OpenOptions::", stringify!($name), "`].")]
        pub fn $name(&mut self, $name: bool) -> &mut Self {
            self.$name = $name;
            self
        }
    )*};
}

impl OpenOptions {
    /// Options with all flags off.
    pub fn new() -> Self {
        Self::default()
    }

    flags!(read write append truncate create create_new);

    /// Opens a file, or a directory in order to sync it.
    #[track_caller]
    pub fn open(&self, path: impl AsRef<Path>) -> impl Future<Output = io::Result<File>> {
        self.open_from(Location::caller(), absolute(path))
    }

    async fn open_from(self, place: &'static Location<'static>, path: String) -> io::Result<File> {
        let operation = match self {
            Self { truncate: true, .. } => "create or truncate",
            Self { create_new: true, .. } => "create",
            Self { create: true, .. } => "create or open",
            _ => "open",
        };
        let call = Call::at(place, operation, &path).on_disk();
        call.run(self.open_now(place, path), describe_result).await
    }

    async fn open_now(self, place: &'static Location<'static>, path: String) -> io::Result<File> {
        let Self { read, truncate, create, create_new, .. } = self;
        if !self.may_write() && (!read || truncate || create || create_new) {
            return Err(ErrorKind::InvalidInput.into());
        }
        let process = ProcessId::current();
        let opened_as = path.clone();
        let id = submit(process, move |files, disk| {
            match Metadata::of(&path, disk) {
                Ok(_) if create_new => return Ok(None),
                Ok(_) if truncate => disk.truncate(&path, 0)?,
                Ok(_) => {}
                Err(DiskError::NotFound) if create || create_new => disk.append(&path, &[])?,
                Err(error) => return Err(error),
            }
            files.last_id += 1;
            files.open.insert(files.last_id, OpenFile { path: path.clone(), position: 0 });
            Ok(Some(files.last_id))
        });
        let id = id.await?.ok_or(ErrorKind::AlreadyExists)?;
        Ok(File {
            process,
            id,
            opened_as,
            place,
            options: self,
            reading: None,
            writing: None,
            seeking: None,
        })
    }

    fn may_write(&self) -> bool {
        self.write || self.append
    }
}

/// An open file. As with tokio, a write completes in the background, and its error is returned by
/// the next write or `flush`, but not by [`Self::sync_all`].
#[derive(Debug)]
pub struct File {
    process: ProcessId,
    id: u64,
    opened_as: String,
    /// Where the file was opened. Reads and writes come from tokio's code, so they have this place.
    place: &'static Location<'static>,
    options: OpenOptions,
    reading: Option<Reply<io::Result<Bytes>>>,
    writing: Option<Reply<io::Result<()>>>,
    /// The new position, or `None` if it would be negative.
    seeking: Option<Reply<io::Result<Option<u64>>>>,
}

impl File {
    /// Opens a file for reading, or a directory in order to sync it.
    #[track_caller]
    pub fn open(path: impl AsRef<Path>) -> impl Future<Output = io::Result<Self>> {
        Self::options().read(true).open_from(Location::caller(), absolute(path))
    }

    /// Creates or truncates a file, and opens it for writing.
    #[track_caller]
    pub fn create(path: impl AsRef<Path>) -> impl Future<Output = io::Result<Self>> {
        let options = *Self::options().write(true).create(true).truncate(true);
        options.open_from(Location::caller(), absolute(path))
    }

    /// Creates a file that must not exist, and opens it for reading and writing.
    #[track_caller]
    pub fn create_new(path: impl AsRef<Path>) -> impl Future<Output = io::Result<Self>> {
        let options = *Self::options().read(true).write(true).create_new(true);
        options.open_from(Location::caller(), absolute(path))
    }

    /// The same as [`OpenOptions::new`].
    pub fn options() -> OpenOptions {
        OpenOptions::new()
    }

    /// Waits until all earlier writes are durable (fsync).
    #[track_caller]
    pub fn sync_all(&self) -> impl Future<Output = io::Result<()>> {
        disk_call("sync", &self.opened_as).run(self.sync_now(), describe_result)
    }

    async fn sync_now(&self) -> io::Result<()> {
        let id = self.id;
        let started = submit(self.process, move |files, disk| {
            let path = &files.file(id)?.path;
            let ticket = if is_dir(disk, path) { disk.sync_dir(path) } else { disk.sync(path) };
            let (sender, synced) = Reply::channel();
            files.syncs.insert(ticket, sender);
            Ok(synced)
        });
        started.await?.await
    }

    /// The same as [`Self::sync_all`].
    #[track_caller]
    pub fn sync_data(&self) -> impl Future<Output = io::Result<()>> {
        self.sync_all()
    }

    /// Truncates the file to `size` bytes, or extends it with zeros.
    #[track_caller]
    pub fn set_len(&self, size: u64) -> impl Future<Output = io::Result<()>> {
        disk_call("truncate", &self.opened_as).run(self.set_len_now(size), describe_result)
    }

    async fn set_len_now(&self, size: u64) -> io::Result<()> {
        require(self.options.may_write())?;
        let resized = self.submit(move |file, disk| {
            extend(&file.path, size, disk)?;
            disk.truncate(&file.path, size)
        });
        resized.await
    }

    /// The length of the file.
    pub async fn metadata(&self) -> io::Result<Metadata> {
        self.submit(|file, disk| Metadata::of(&file.path, disk)).await
    }

    fn call(&self, operation: &'static str) -> Call {
        Call::at(self.place, operation, &self.opened_as).on_disk()
    }

    fn submit<R: Send + 'static>(
        &self,
        call: impl Fn(&mut OpenFile, &mut dyn Disk) -> Result<R, DiskError> + Send + 'static,
    ) -> Reply<io::Result<R>> {
        let id = self.id;
        submit(self.process, move |files, disk| call(files.file(id)?, disk))
    }
}

fn require(is_allowed: bool) -> io::Result<()> {
    if is_allowed { Ok(()) } else { Err(io::Error::other("Bad file descriptor")) }
}

/// Appends zeros until the file has at least `size` bytes.
fn extend(path: &str, size: u64, disk: &mut dyn Disk) -> Result<(), DiskError> {
    match size.saturating_sub(disk.len(path)?) {
        0 => Ok(()),
        missing if missing > HOLE_BYTES_MAX => Err(DiskError::NoSpace),
        missing => disk.append(path, &vec![0; missing as usize]),
    }
}

/// Polls the call in `slot`, and empties the slot when the call completes.
fn poll_call<R>(slot: &mut Option<Reply<R>>, cx: &mut Context<'_>) -> Poll<R> {
    let result = ready!(Pin::new(slot.as_mut().expect("a call is in progress")).poll(cx));
    *slot = None;
    Poll::Ready(result)
}

impl AsyncRead for File {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        require(self.options.read)?;
        let room = buffer.remaining();
        if self.reading.is_none() {
            let call = self.submit(move |file, disk| disk.read(&file.path, file.position, room));
            self.reading = Some(call);
        }
        // The position only moves now, because a cancelled read must consume nothing.
        let mut bytes = ready!(poll_call(&mut self.reading, cx))?;
        bytes.truncate(room);
        self.process.with(|process| {
            if let Ok(file) = process.files.file(self.id) {
                file.position += bytes.len() as u64;
            }
            if process.calls.is_observed && !bytes.is_empty() {
                let description = Payload(&bytes).to_string();
                ready!(process.called(&self.call("read"), false, description));
            }
            buffer.put_slice(&bytes);
            Poll::Ready(Ok(()))
        })
    }
}

impl AsyncWrite for File {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        require(self.options.may_write())?;
        ready!(self.as_mut().poll_flush(cx))?;
        let call =
            self.process.with(|process| process.calls.is_observed).then(|| self.call("write"));
        if let Some(call) = &call {
            ready!(self.process.with(|process| process.poll_before(call, cx)));
        }
        let appends = self.options.append;
        let copy = bytes.to_vec();
        self.reading = None;
        self.writing = Some(self.submit(move |file, disk| {
            if appends {
                file.position = disk.len(&file.path)?;
            }
            extend(&file.path, file.position, disk)?;
            // Only an append can be torn.
            if file.position == disk.len(&file.path)? {
                disk.append(&file.path, &copy)?;
            } else {
                disk.write(&file.path, file.position, &copy)?;
            }
            file.position += copy.len() as u64;
            Ok(())
        }));
        if let Some(call) = &call {
            let description = Payload(bytes).to_string();
            ready!(self.process.with(|process| process.called(call, true, description)));
        }
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.writing.is_none() {
            return Poll::Ready(Ok(()));
        }
        let result = ready!(poll_call(&mut self.writing, cx));
        if let Err(error) = &result {
            let text = || format!("learns that its write to {} failed: {error}", self.opened_as);
            self.process.with(|process| process.note(text, Some(self.place)));
        }
        Poll::Ready(result)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll_flush(cx)
    }
}

impl AsyncSeek for File {
    fn start_seek(mut self: Pin<&mut Self>, target: SeekFrom) -> io::Result<()> {
        self.reading = None;
        self.seeking = Some(self.submit(move |file, disk| {
            let position = match target {
                SeekFrom::Start(position) => Some(position),
                SeekFrom::Current(offset) => file.position.checked_add_signed(offset),
                SeekFrom::End(offset) => disk.len(&file.path)?.checked_add_signed(offset),
            };
            file.position = position.unwrap_or(file.position);
            Ok(position)
        }));
        Ok(())
    }

    fn poll_complete(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<u64>> {
        if self.seeking.is_none() {
            self.as_mut().start_seek(SeekFrom::Current(0))?;
        }
        let position = ready!(poll_call(&mut self.seeking, cx))?;
        Poll::Ready(position.ok_or(ErrorKind::InvalidInput.into()))
    }
}

impl Drop for File {
    fn drop(&mut self) {
        let id = self.id;
        submit(self.process, move |files, _| Ok(files.open.remove(&id).is_some()));
    }
}
