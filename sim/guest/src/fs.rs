//! Files on the calling guest's simulated disk, with the names and signatures of `tokio::fs`.
//!
//! The disk starts empty, and relative paths start at `/`. Files survive a kill. A power loss keeps
//! what was synced or is older than about 30 s, and a random prefix of each file's other writes.
//! After a `torn_tail` step, the last of them may be damaged. As on ext4, any completed sync also
//! makes earlier creations and renames durable, unless there was a `lose_renames` step.
//!
//! Every function fails like its counterpart if a path is missing, or the disk is full or broken.
//! Unlike on Linux, a file that is removed or replaced while it is open can no longer be used.

use std::collections::{BTreeMap, VecDeque};
use std::ffi::OsString;
use std::io::{self, ErrorKind, SeekFrom};
use std::path::{Component, Path, PathBuf};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use machine::{Disk, DiskError, Ticket, path_below};
use tokio::io::{AsyncRead, AsyncSeek, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio::sync::oneshot;

use crate::journal::{self, Payload};
use crate::process::{GuestContext, ProcessId, Reply};

/// Sparse files are not simulated, so the zeros of a hole take real memory.
const HOLE_BYTES_MAX: u64 = 1 << 30;

/// Returns `Pending` if the disk blocks, and is then called again.
type DiskCall = Box<dyn FnMut(&mut Files, &mut dyn Disk) -> Poll<()>>;

/// The open files and the unfinished disk calls of one process.
#[derive(Default)]
pub(crate) struct Files {
    /// Whether the process has made any disk call.
    pub is_used: bool,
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
        drop(sender.send(result.map_err(io_error)));
    }

    fn file(&mut self, id: u64) -> Result<&mut OpenFile, DiskError> {
        self.open.get_mut(&id).ok_or(DiskError::NotFound)
    }
}

/// Queues a disk call, which runs even if its reply is dropped.
fn submit<R: 'static>(
    process: ProcessId,
    mut call: impl FnMut(&mut Files, &mut dyn Disk) -> Result<R, DiskError> + 'static,
) -> Reply<io::Result<R>> {
    let (sender, reply) = Reply::channel();
    let mut sender = Some(sender);
    let call: DiskCall = Box::new(move |files, disk| {
        let result = call(files, disk);
        if let Err(DiskError::WouldBlock(_)) = result {
            return Poll::Pending;
        }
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

/// Reads a whole file.
pub async fn read(path: impl AsRef<Path>) -> io::Result<Vec<u8>> {
    let path = absolute(path);
    let bytes = submit(ProcessId::current(), move |_, disk| {
        let len = disk.len(&path)?;
        disk.read(&path, 0, len as usize)
    });
    Ok(bytes.await?.into())
}

/// Reads a whole file as UTF-8.
pub async fn read_to_string(path: impl AsRef<Path>) -> io::Result<String> {
    String::from_utf8(read(path).await?)
        .map_err(|error| io::Error::new(ErrorKind::InvalidData, error))
}

/// Creates or truncates a file, and then writes to it. This does not sync.
pub async fn write(path: impl AsRef<Path>, contents: impl AsRef<[u8]>) -> io::Result<()> {
    let mut file = File::create(path).await?;
    file.write_all(contents.as_ref()).await?;
    file.flush().await
}

/// Renames a file or a directory. A file replaces any file that has the new name.
pub async fn rename(from: impl AsRef<Path>, to: impl AsRef<Path>) -> io::Result<()> {
    let (from, to) = (absolute(from), absolute(to));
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
pub async fn remove_file(path: impl AsRef<Path>) -> io::Result<()> {
    let path = absolute(path);
    let removed = submit(ProcessId::current(), move |files, disk| {
        disk.remove(&path)?;
        files.open.retain(|_, file| file.path != path);
        Ok(())
    });
    removed.await
}

/// Creates a directory and its parents, unless they exist.
pub async fn create_dir_all(path: impl AsRef<Path>) -> io::Result<()> {
    let path = absolute(path);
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
pub async fn remove_dir(path: impl AsRef<Path>) -> io::Result<()> {
    let path = absolute(path);
    submit(ProcessId::current(), move |_, disk| disk.remove_dir(&path)).await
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
    pub async fn open(&self, path: impl AsRef<Path>) -> io::Result<File> {
        let Self { read, truncate, create, create_new, .. } = *self;
        if !self.may_write() && (!read || truncate || create || create_new) {
            return Err(ErrorKind::InvalidInput.into());
        }
        let path = absolute(path);
        let process = ProcessId::current();
        process.with(|process| journal::add(&process.guest, format_args!("opens {path}")));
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
        Ok(File { process, id, options: *self, reading: None, writing: None, seeking: None })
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
    options: OpenOptions,
    reading: Option<Reply<io::Result<Bytes>>>,
    writing: Option<Reply<io::Result<()>>>,
    /// The new position, or `None` if it would be negative.
    seeking: Option<Reply<io::Result<Option<u64>>>>,
}

impl File {
    /// Opens a file for reading, or a directory in order to sync it.
    pub async fn open(path: impl AsRef<Path>) -> io::Result<Self> {
        Self::options().read(true).open(path).await
    }

    /// Creates or truncates a file, and opens it for writing.
    pub async fn create(path: impl AsRef<Path>) -> io::Result<Self> {
        Self::options().write(true).create(true).truncate(true).open(path).await
    }

    /// The same as [`OpenOptions::new`].
    pub fn options() -> OpenOptions {
        OpenOptions::new()
    }

    /// Waits until all earlier writes are durable (fsync).
    pub async fn sync_all(&self) -> io::Result<()> {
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
    pub async fn sync_data(&self) -> io::Result<()> {
        self.sync_all().await
    }

    /// Truncates the file to `size` bytes, or extends it with zeros.
    pub async fn set_len(&self, size: u64) -> io::Result<()> {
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

    fn submit<R: 'static>(
        &self,
        call: impl Fn(&mut OpenFile, &mut dyn Disk) -> Result<R, DiskError> + 'static,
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
        buffer.put_slice(&bytes);
        self.process.with(|process| {
            if let Ok(file) = process.files.file(self.id) {
                file.position += bytes.len() as u64;
            }
        });
        Poll::Ready(Ok(()))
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
        self.process.with(|process| {
            journal::add(&process.guest, format_args!("writes {} to a file", Payload(bytes)));
        });
        let appends = self.options.append;
        let copy = bytes.to_vec();
        self.reading = None;
        self.writing = Some(self.submit(move |file, disk| {
            if appends {
                file.position = disk.len(&file.path)?;
            }
            extend(&file.path, file.position, disk)?;
            disk.write(&file.path, file.position, &copy)?;
            file.position += copy.len() as u64;
            Ok(())
        }));
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.writing.is_some() { poll_call(&mut self.writing, cx) } else { Poll::Ready(Ok(())) }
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
        submit(self.process, move |files, _| Ok(files.open.remove(&id)));
    }
}
