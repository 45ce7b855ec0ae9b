//! Schedules the processes of a program, and handles the requests of their runtimes.
//!
//! The program and its children take turns. A turn ends when all threads of the process are
//! blocked, and a `run` ends when no process has anything left to do. Between runs, all processes
//! are suspended.

use std::collections::{BTreeMap, VecDeque};
use std::ffi::OsStr;
use std::io;
use std::net::Shutdown;
use std::os::fd::AsRawFd;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::os::unix::net::{SocketAddr, UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::process::Command;

use machine::{Duration, Instant, Rng, RngKey, WallTime};
use nix::libc;
use nix::unistd::{AccessFlags, access};
use preload::linux::{AF_INET, AF_INET6, AT_FDCWD};
use preload::protocol::{
    CRASH_AFTERWARDS, NEVER, OwnAddress, PathAccess, Reply, ReplyKind, Request, RequestKind,
    UNIX_ADDRESS_BYTES,
};

use super::affinity::Affinity;
use super::control::{self, Control};
use super::descriptors::KnownLinks;
use super::executable::{self, Executable};
use super::file_view::{FileView, Resolved, seen_from_outside};
use super::frozen::{FrozenProcess, ThawedProcess};
use super::names::HostNames;
use super::{environment, watchdog};
use crate::cancellation::Cancellation;
use crate::connections::{Connections, Stream};
use crate::driver::{Driver, Escape, FileUse, Snapshot, State};
use crate::effect::{Effect, Socket};
use crate::launch::{FileFault, FileObserver, FileOperation, Launch};
use crate::process_group::ProcessGroup;
use crate::sandbox::Sandbox;

const KILLED_EXIT_CODE: i32 = 128 + libc::SIGKILL;
const DNS_PORT: i64 = 53;
/// Simulated process ids are higher than any id that Linux assigns.
const MIN_PID: u64 = 5_000_000;
/// The gap between process ids, which leaves room for thread ids.
const PID_STEP: i64 = 1_000;
const MAX_PROCESSES: usize = 256;
/// The request limit for one `run`. It breaks endless loops, such as a script that executes itself.
const MAX_REQUESTS: u32 = 500_000;
/// A short delay that lets the other threads finish any work that is ready.
const REPORT_DELAY: Duration = Duration::from_micros(100);

/// The program, or one of its descendants.
struct Member {
    control: Control,
    /// The deadline that the process is waiting for, in microseconds. `None` until it is first
    /// scheduled.
    deadline: Option<i64>,
    executable: Executable,
    affinity: Affinity,
}

impl Member {
    fn new(control: Control, deadline: Option<i64>, executable: Executable) -> Self {
        Self { control, deadline, executable, affinity: Affinity::new() }
    }
}

enum Turn {
    /// Nothing happened that another process could notice.
    Idle,
    Active,
    Exited,
    /// A fault kills the whole program.
    Crashed,
}

/// The value and the text of a reply.
#[derive(Default)]
struct Answer(i64, Vec<u8>);

impl From<i64> for Answer {
    fn from(value: i64) -> Self {
        Self(value, Vec::new())
    }
}

impl From<io::Error> for Answer {
    fn from(error: io::Error) -> Self {
        i64::from(-error.raw_os_error().unwrap_or(libc::EACCES)).into()
    }
}

/// The part of the supervisor's state that a snapshot copies.
#[derive(Clone)]
struct ProgramState {
    /// The real process ids of all past and present members, ordered by simulated id.
    real_pids: Vec<i64>,
    first_pid: i64,
    rng: Rng,
    names: HostNames,
    /// The delay to apply to the next work report.
    report_delay: Duration,
}

struct SimulatedClock {
    /// The processes, in scheduling order.
    members: VecDeque<Member>,
    state: ProgramState,
    /// The program being executed, until its preloaded library sends the first request.
    loading: Option<String>,
    listener: UnixListener,
    /// The program's connections, keyed by the targets of their links in `/proc`.
    connection_links: BTreeMap<String, Socket>,
    files: FileView,
    on_file_change: FileObserver,
    cancellation: Cancellation,
    requests: u32,
    has_crashed: bool,
}

pub fn spawn(launch: Launch, sandbox: &Sandbox) -> io::Result<State> {
    let program = &launch.command[0];
    let path = executable::find(program, environment::variable(&launch, "PATH").as_ref());
    let path = path.unwrap_or_else(|| program.into());
    access(&path, AccessFlags::X_OK)?;
    let executable = match executable::inspect(&path, "".as_ref()) {
        Ok(executable) => executable,
        Err(obstacle) => return Ok(State::Refused(Escape(format!("is {obstacle}")))),
    };
    let dir = sandbox.process_dir()?;
    let files = FileView::new(sandbox.private_files.clone(), dir.join("tmp"))?;
    let command = environment::command(&launch, executable.file(&path));
    let (group, control, listener) = start(command, dir)?;
    let mut rng = Rng::for_key(launch.seed, "", 0, RngKey { component: 0, purpose: "process" });
    let clock = SimulatedClock {
        members: [Member::new(control, None, executable)].into(),
        state: ProgramState {
            real_pids: vec![group.id().into()],
            first_pid: rng.between(MIN_PID, MIN_PID + 1_000_000).cast_signed(),
            rng,
            names: HostNames::default(),
            report_delay: launch.first_report_delay.unwrap_or_default(),
        },
        loading: Some(program.clone()),
        listener,
        connection_links: BTreeMap::new(),
        files,
        on_file_change: launch.on_file_change,
        cancellation: launch.cancellation,
        requests: 0,
        has_crashed: false,
    };
    Ok(State::Running(group, Box::new(clock)))
}

/// Starts a command with the runtime preloaded. `dir` is the process's directory in the sandbox.
/// The listener receives its further connections.
pub(crate) fn start(
    mut command: Command,
    dir: PathBuf,
) -> io::Result<(ProcessGroup, Control, UnixListener)> {
    let (listener, address) = control::listen(&dir)?;
    let socket = preload::inject(&mut command, &address)?;
    let group = ProcessGroup::spawn(command, dir)?;
    let control = Control::new(group.id(), socket)?;
    Ok((group, control, listener))
}

struct SavedProgram {
    process: FrozenProcess,
    state: ProgramState,
    deadline: Option<i64>,
    executable: Executable,
    open: Vec<Socket>,
    socket_count: u64,
}

impl Snapshot for SavedProgram {
    fn restore(
        &mut self,
        launch: Launch,
        sandbox: &Sandbox,
    ) -> Result<(State, Connections), Escape> {
        let mut connections = Connections::default();
        connections.count = self.socket_count;
        let ThawedProcess { group, control, listener, files, connection_links } =
            self.process.thaw(sandbox, &self.open, &mut connections)?;
        let mut state = self.state.clone();
        state.real_pids[0] = group.id().into();
        let executable = self.executable.clone();
        let clock = SimulatedClock {
            members: [Member::new(control, self.deadline, executable)].into(),
            state,
            loading: None,
            listener,
            connection_links,
            files,
            on_file_change: launch.on_file_change,
            cancellation: launch.cancellation,
            requests: 0,
            has_crashed: false,
        };
        Ok((State::Running(group, Box::new(clock)), connections))
    }
}

impl Driver for SimulatedClock {
    fn run(
        &mut self,
        now: Instant,
        wall: WallTime,
        group: &mut ProcessGroup,
        connections: &mut Connections,
    ) -> Result<Option<i32>, Escape> {
        let now_us = now.as_micros().cast_signed();
        let clocks = Reply::at(now_us, wall.as_micros().cast_signed());
        self.requests = 0;
        // The number of members that have observed all activity so far.
        let mut settled = 0;
        while settled < self.members.len() {
            let mut member = self.members.pop_front().expect("a member has not settled yet");
            let turn = self.take_turn(&mut member, clocks, connections);
            if let Some(program) = self.loading.take() {
                // The loader exits with 127 if a library is missing. Higher codes indicate signals.
                let code = group.exit_code().filter(|&code| code >= 127);
                let reason = format!("runs `{program}`, which does not load preloaded libraries");
                return code.map(Some).ok_or(Escape(reason));
            }
            match turn? {
                Turn::Idle => settled += 1,
                Turn::Active => settled = 1,
                Turn::Crashed => {
                    // Without its control socket, the process would exit while its effects are
                    // read.
                    self.members.push_back(member);
                    return Ok(Some(KILLED_EXIT_CODE));
                }
                Turn::Exited => {
                    // This also waits for the kernel lock that is held while SIGCHLD is sent.
                    if let Some(code) = group.exit_code() {
                        return Ok(Some(code));
                    }
                    settled = 0;
                    continue;
                }
            }
            self.members.push_back(member);
        }
        Ok(None)
    }

    fn wake_at(&self) -> Option<Instant> {
        let deadline = self.members.iter().map(|member| member.deadline.unwrap_or(0)).min()?;
        (deadline != NEVER).then(|| Instant::from_micros(deadline.cast_unsigned()))
    }

    fn connect(&self, group: &ProcessGroup, port: u16) -> Option<Box<dyn Stream>> {
        let stream = [AF_INET, AF_INET6].into_iter().find_map(|family| {
            let address = OwnAddress { group: group.id().into(), family, port: port.into() };
            let mut name = address.to_string().into_bytes();
            // The name follows the family and a zero.
            name.resize(UNIX_ADDRESS_BYTES - 3, 0);
            UnixStream::connect_addr(&SocketAddr::from_abstract_name(name).ok()?).ok()
        })?;
        stream.set_nonblocking(true).ok()?;
        Some(Box::new(stream))
    }

    fn take_file_use(&mut self) -> FileUse {
        std::mem::take(&mut self.files.used)
    }

    fn snapshot(
        &mut self,
        group: &ProcessGroup,
        open: Vec<Socket>,
        socket_count: u64,
        store: &Path,
    ) -> Option<Box<dyn Snapshot>> {
        let [member] = self.members.make_contiguous() else { return None };
        let output =
            control::link(std::process::id(), group.output.pipe.as_raw_fd().into()).ok()?;
        let known = KnownLinks {
            output: output.to_str()?,
            connections: &self.connection_links,
            files: &self.files,
        };
        Some(Box::new(SavedProgram {
            process: FrozenProcess::new(&mut member.control, &self.listener, &known, store)?,
            state: self.state.clone(),
            deadline: member.deadline,
            executable: member.executable.clone(),
            open,
            socket_count,
        }))
    }
}

impl SimulatedClock {
    fn take_turn(
        &mut self,
        member: &mut Member,
        clocks: Reply,
        connections: &mut Connections,
    ) -> Result<Turn, Escape> {
        member.affinity.update(member.control.pid);
        if member.deadline.is_some() {
            member.control.reply(clocks);
        }
        while let Some((request, text)) = member.control.receive_unless(Some(&self.cancellation))? {
            self.loading = None;
            self.requests += 1;
            if self.requests > MAX_REQUESTS {
                return Err(Escape("spins: its processes are never all blocked".to_owned()));
            }
            if let RequestKind::Wait | RequestKind::WaitAgain = request.kind {
                member.deadline = Some(request.value);
                let is_active = request.kind == RequestKind::Wait;
                return Ok(if is_active { Turn::Active } else { Turn::Idle });
            }
            let Answer(value, text) = self.answer(member, request, &text, connections)?;
            if self.has_crashed {
                return Ok(Turn::Crashed);
            }
            let mut reply = Reply { value, ..clocks };
            if request.kind == RequestKind::Start && member.executable.is_go {
                reply.kind = ReplyKind::SmallStacks;
            }
            member.control.reply_with_text(reply, &text);
        }
        Ok(Turn::Exited)
    }

    fn answer(
        &mut self,
        member: &mut Member,
        request: Request,
        text: &[u8],
        connections: &mut Connections,
    ) -> Result<Answer, Escape> {
        let value = request.value;
        let pid = member.control.pid;
        let path = Path::new(OsStr::from_bytes(text));
        let mut report = |effect| {
            connections.report(effect);
            Answer::default()
        };
        Ok(match request.kind {
            RequestKind::Start => {
                let path = member.executable.static_path.clone().unwrap_or_default();
                Answer(self.state.rng.next_u64().cast_signed(), path.into_os_string().into_vec())
            }
            RequestKind::Connect => {
                let (stream, _) = self.listener.accept()?;
                stream.set_nonblocking(true)?;
                let address = self.state.names.name_of(&String::from_utf8_lossy(text));
                let link = control::link(pid, value)?.display().to_string();
                self.connection_links.insert(link, connections.add(Box::new(stream), address));
                Answer::default()
            }
            RequestKind::Listen => report(Effect::Listening { port: value as u16 }),
            RequestKind::Datagram if value == DNS_PORT => {
                Answer(0, self.state.names.respond(text).unwrap_or_default())
            }
            RequestKind::Datagram => report(Effect::DroppedDatagram { port: value as u16 }),
            RequestKind::Path => {
                let access = PathAccess::decode(request.arguments[0]).expect("the runtime is ours");
                self.access_path(member, value, path, access).unwrap_or_else(Answer::from)
            }
            RequestKind::Write => {
                let path = self.files.name_of(&control::link(pid, value).unwrap_or_default());
                self.before_change(FileOperation::Write, &path).into()
            }
            RequestKind::Crash => {
                self.has_crashed = true;
                Answer::default()
            }
            RequestKind::Fork => self.add_child(value, member.executable.clone())?.into(),
            RequestKind::Execute => self.execute(member, path)?,
            RequestKind::Kill => watchdog::wait_until_dead(value as u32).map(|()| 0)?.into(),
            RequestKind::SimulatedPid => self.state.simulated_pid(value).into(),
            RequestKind::RealPid => self.state.real_pid(value).into(),
            RequestKind::Report => self.state.next_report_delay().as_micros().cast_signed().into(),
            RequestKind::Escape => return Err(Escape(String::from_utf8_lossy(text).into_owned())),
            other => unreachable!("a running program that is not hosted does not send {other:?}"),
        })
    }

    fn resolve(
        &mut self,
        member: &Member,
        directory: i64,
        path: &Path,
        access: PathAccess,
    ) -> io::Result<Resolved> {
        let pid = member.control.pid;
        let translated = self.state.with_real_pid(path);
        let path = translated.as_deref().unwrap_or(path);
        if let Some(program) = &member.executable.static_path
            && seen_from_outside(path, pid) == *format!("/proc/{pid}/exe")
        {
            let real = self.files.temp.with_file_name("exe");
            let _ = std::fs::remove_file(&real);
            std::os::unix::fs::symlink(program, &real)?;
            return Ok(Resolved { path: path.to_owned(), real });
        }
        if path.is_absolute() {
            return self.files.resolve(path, access, pid);
        }
        self.files.resolve(&control::link(pid, directory)?.join(path), access, pid)
    }

    fn access_path(
        &mut self,
        member: &Member,
        directory: i64,
        given: &Path,
        access: PathAccess,
    ) -> io::Result<Answer> {
        let Resolved { path, mut real } = self.resolve(member, directory, given, access)?;
        let decision = match access {
            PathAccess::Overwrite | PathAccess::Create => {
                self.before_change(FileOperation::Create, &path)
            }
            PathAccess::Modify if !real.exists() => {
                self.before_change(FileOperation::Create, &path)
            }
            PathAccess::Remove => self.before_change(FileOperation::Remove, &path),
            PathAccess::Replace => self.before_change(FileOperation::Rename, &path),
            _ => 0,
        };
        if given.as_os_str().as_bytes().ends_with(b"/") {
            real.push("");
        }
        Ok(Answer(decision, real.into_os_string().into_vec()))
    }

    /// Returns the reply to [`RequestKind::Write`].
    fn before_change(&mut self, operation: FileOperation, path: &Path) -> i64 {
        if !self.files.is_shared(path) {
            return 0;
        }
        match (self.on_file_change)(operation, path) {
            None => {}
            Some(FileFault::CrashBefore) => self.has_crashed = true,
            Some(FileFault::CrashAfter) => return CRASH_AFTERWARDS,
            Some(FileFault::Hang(time)) => return time.as_micros().cast_signed(),
            Some(FileFault::Fail) => return (-libc::ENOSPC).into(),
        }
        0
    }

    /// Registers a child process and returns its simulated id.
    fn add_child(&mut self, pid: i64, executable: Executable) -> Result<i64, Escape> {
        if self.members.len() >= MAX_PROCESSES {
            return Err(Escape(format!("has more than {MAX_PROCESSES} processes")));
        }
        let control = Control::new(pid as u32, self.listener.accept()?.0)?;
        self.members.push_back(Member::new(control, None, executable));
        self.state.real_pids.push(pid);
        Ok(self.state.simulated_pid(pid))
    }

    fn execute(&mut self, member: &mut Member, given: &Path) -> Result<Answer, Escape> {
        let Resolved { path, real } = match self.resolve(member, AT_FDCWD, given, PathAccess::Open)
        {
            Ok(resolved) => resolved,
            Err(error) => return Ok(error.into()),
        };
        let located = seen_from_outside(&real, member.control.pid);
        if let Err(error) = access(&located, AccessFlags::X_OK) {
            return Ok(io::Error::from(error).into());
        }
        if executable::is_32_bit_loader(given) {
            return Ok(i64::from(-libc::EACCES).into());
        }
        let program = given.display().to_string();
        let directory = control::link(member.control.pid, AT_FDCWD)?;
        member.executable = executable::inspect(&located, &directory)
            .map_err(|obstacle| Escape(format!("runs `{program}`, {obstacle}")))?;
        self.loading = Some(program);
        // A script receives this path as `$0`, so keep its symbolic links.
        let file = member.executable.file(if real == path { given } else { &real });
        let is_static = member.executable.static_path.is_some();
        Ok(Answer(is_static.into(), file.as_os_str().as_bytes().to_vec()))
    }
}

impl ProgramState {
    fn next_report_delay(&mut self) -> Duration {
        let delay = self.report_delay;
        self.report_delay = delay.min(REPORT_DELAY);
        delay
    }

    fn simulated_pid(&self, real: i64) -> i64 {
        let index = self.real_pids.iter().rposition(|&pid| pid == real);
        index.map_or(real, |index| self.first_pid + index as i64 * PID_STEP)
    }

    /// Translates the simulated id in a path below `/proc/ID`. Returns `None` for other paths.
    fn with_real_pid(&self, path: &Path) -> Option<PathBuf> {
        let mut rest = path.strip_prefix("/proc").ok()?.iter();
        let simulated = rest.next()?.to_str()?.parse().ok()?;
        Some(Path::new("/proc").join(self.real_pid(simulated).to_string()).join(rest))
    }

    fn real_pid(&self, simulated: i64) -> i64 {
        let mut pids = (self.first_pid..).step_by(PID_STEP as usize).zip(&self.real_pids);
        pids.find(|(pid, _)| *pid == simulated).map_or(simulated, |(_, &real)| real)
    }
}

impl Stream for UnixStream {
    fn shut_down(&self) {
        let _ = self.shutdown(Shutdown::Both);
    }
}
