//! The simulated clock, implemented as the supervisor of the `preload` crate's library.
//!
//! The program and its children take turns. A turn ends when all threads of the process are
//! blocked, and a `run` ends when no process has anything left to do. Between runs, all processes
//! are suspended.

pub(crate) mod control;
mod environment;
mod executable;
mod watchdog;

use std::collections::VecDeque;
use std::fs::{self, File};
use std::io;
use std::net::Shutdown;
use std::os::fd::AsRawFd;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::process::Command;

use machine::{Duration, Instant, Rng, RngKey, WallTime};
use preload::protocol::{NEVER, Reply, RequestKind};

use self::control::Control;
use crate::connections::{Connections, Stream};
use crate::driver::{Driver, Escape, State};
use crate::launch::Launch;
use crate::process_group::ProcessGroup;
use crate::sandbox::Sandbox;

/// Simulated process ids are higher than any id that Linux assigns.
const MIN_PID: u64 = 5_000_000;
/// The gap between process ids, which leaves room for thread ids.
const PID_STEP: i64 = 1_000;
const MAX_PROCESSES: usize = 256;
/// The request limit for one `run`. It breaks endless loops, such as a script that executes itself.
const MAX_REQUESTS: u32 = 50_000;
/// A short delay that lets the other threads finish any work that is ready.
const REPORT_DELAY: Duration = Duration::from_micros(100);

/// The program, or one of its descendants.
struct Member {
    control: Control,
    /// The deadline that the process is waiting for, in microseconds. `None` until it is first
    /// scheduled.
    deadline: Option<i64>,
}

enum Turn {
    /// Nothing happened that another process could notice.
    Idle,
    Active,
    Exited,
}

struct SimulatedClock {
    /// The processes, in scheduling order.
    members: VecDeque<Member>,
    /// The real process ids of all past and present members, ordered by simulated id.
    real_pids: Vec<i64>,
    first_pid: i64,
    /// The program being executed, until its preloaded library sends the first request.
    loading: Option<String>,
    listener: UnixListener,
    ports: Vec<u16>,
    rng: Rng,
    requests: u32,
    /// The delay to apply to the next work report.
    report_delay: Duration,
}

pub fn spawn(launch: Launch, sandbox: &Sandbox) -> io::Result<State> {
    let program = &launch.command[0];
    let path = executable::find(program, environment::variable(&launch, "PATH").as_ref());
    if let Some(obstacle) = path.and_then(|path| executable::obstacle(&path, &|name| name.into())) {
        return Ok(State::Refused(Escape(format!("is {obstacle}"))));
    }
    fs::create_dir_all(sandbox.dir().join(environment::TEMP_DIRECTORY))?;
    let command = environment::command(&launch, sandbox.dir());
    let (group, control, listener) = start(command, sandbox)?;
    let mut rng = Rng::for_key(launch.seed, "", 0, RngKey { component: 0, purpose: "process" });
    let clock = SimulatedClock {
        members: [Member { control, deadline: None }].into(),
        real_pids: vec![group.id().into()],
        first_pid: rng.between(MIN_PID, MIN_PID + 1_000_000).cast_signed(),
        loading: Some(program.clone()),
        listener,
        ports: launch.ports.numbers().to_vec(),
        rng,
        requests: 0,
        report_delay: launch.first_report_delay.unwrap_or_default(),
    };
    Ok(State::Running(group, Box::new(clock)))
}

/// Starts a command with the runtime preloaded. The listener receives its further connections.
pub(crate) fn start(
    mut command: Command,
    sandbox: &Sandbox,
) -> io::Result<(ProcessGroup, Control, UnixListener)> {
    let dir = sandbox.process_dir()?;
    // The full path may be too long for a Unix socket address.
    let open_dir = File::open(&dir)?;
    let address = PathBuf::from(format!("/proc/self/fd/{}/listener", open_dir.as_raw_fd()));
    let listener = UnixListener::bind(&address)?;
    listener.set_nonblocking(true)?;

    let socket = preload::inject(&mut command, &address, sandbox.dir())?;
    let group = ProcessGroup::spawn(command, dir)?;
    let control = Control::new(group.id(), socket)?;
    Ok((group, control, listener))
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
}

impl SimulatedClock {
    fn take_turn(
        &mut self,
        member: &mut Member,
        clocks: Reply,
        connections: &mut Connections,
    ) -> Result<Turn, Escape> {
        if member.deadline.is_some() {
            member.control.reply(clocks);
        }
        while let Some((request, text)) = member.control.receive()? {
            self.loading = None;
            self.requests += 1;
            if self.requests > MAX_REQUESTS {
                return Err(Escape("spins: its processes are never all blocked".to_owned()));
            }
            let value = match request.kind {
                RequestKind::Wait | RequestKind::WaitAgain => {
                    member.deadline = Some(request.value);
                    let is_active = request.kind == RequestKind::Wait;
                    return Ok(if is_active { Turn::Active } else { Turn::Idle });
                }
                RequestKind::Start => self.rng.next_u64().cast_signed(),
                RequestKind::Connect => self.connect(request.value, connections).map(|()| 0)?,
                RequestKind::Fork => self.add_child(request.value)?,
                RequestKind::Execute if executable::is_harmless(&text) => 1,
                RequestKind::Execute => self.execute(member.control.pid, text).map(|()| 0)?,
                RequestKind::Kill => watchdog::wait_until_dead(request.value as u32).map(|()| 0)?,
                RequestKind::SimulatedPid => self.simulated_pid(request.value),
                RequestKind::RealPid => self.real_pid(request.value),
                RequestKind::Report => self.next_report_delay().as_micros().cast_signed(),
                RequestKind::Escape => return Err(Escape(text)),
                RequestKind::Call | RequestKind::Cancel | RequestKind::RealFile => {
                    unreachable!("the program is not hosted")
                }
            };
            member.control.reply(Reply { value, ..clocks });
        }
        Ok(Turn::Exited)
    }

    fn next_report_delay(&mut self) -> Duration {
        let delay = self.report_delay;
        self.report_delay = delay.min(REPORT_DELAY);
        delay
    }

    fn connect(&self, port: i64, connections: &mut Connections) -> Result<(), Escape> {
        let Some(port_index) = self.ports.iter().position(|&known| i64::from(known) == port) else {
            return Err(Escape(format!("connects to 127.0.0.1:{port}")));
        };
        let (stream, _) = self.listener.accept()?;
        stream.set_nonblocking(true)?;
        connections.add(Box::new(stream), port_index);
        Ok(())
    }

    /// Registers a child process and returns its simulated id.
    fn add_child(&mut self, pid: i64) -> Result<i64, Escape> {
        if self.members.len() >= MAX_PROCESSES {
            return Err(Escape(format!("has more than {MAX_PROCESSES} processes")));
        }
        let control = Control::new(pid as u32, self.listener.accept()?.0)?;
        self.members.push_back(Member { control, deadline: None });
        self.real_pids.push(pid);
        Ok(self.simulated_pid(pid))
    }

    fn execute(&mut self, pid: u32, program: String) -> Result<(), Escape> {
        let locate = |name: &str| {
            let path = name.replace("/proc/self/", &format!("/proc/{pid}/"));
            Path::new(&format!("/proc/{pid}/cwd")).join(path)
        };
        if let Some(obstacle) = executable::obstacle(&locate(&program), &locate) {
            return Err(Escape(format!("runs `{program}`, {obstacle}")));
        }
        self.loading = Some(program);
        Ok(())
    }

    fn simulated_pid(&self, real: i64) -> i64 {
        let index = self.real_pids.iter().rposition(|&pid| pid == real);
        index.map_or(real, |index| self.first_pid + index as i64 * PID_STEP)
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
