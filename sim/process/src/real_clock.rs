//! The real clock: the program runs freely, and the caller is slowed down to its pace.

use std::cell::Cell;
use std::net::{Shutdown, TcpListener, TcpStream};
use std::process::Command;
use std::{io, thread, time};

use machine::{Duration, Instant, WallTime};

use crate::connections::{Connections, Stream};
use crate::driver::{Driver, Escape, State};
use crate::launch::Launch;
use crate::os;
use crate::process_group::ProcessGroup;
use crate::sandbox::{MARKER, Sandbox};

const POLL_INTERVAL: Duration = Duration::from_millis(2);
/// The maximum lag behind real time that the caller makes up by running faster. Making up a longer
/// lag would make the program appear frozen.
const MAX_LAG: time::Duration = time::Duration::from_millis(100);

struct RealClock {
    listeners: Vec<TcpListener>,
    now: Instant,
    /// The real time that corresponds to `now`.
    anchor: Cell<Option<time::Instant>>,
}

pub fn spawn(launch: Launch, sandbox: &Sandbox) -> io::Result<State> {
    let dir = sandbox.process_dir()?;
    let mut command = Command::new(&launch.command[0]);
    command.args(&launch.command[1..]).envs(launch.variables).env(MARKER, &dir);
    let listeners = launch.ports.listeners;
    let clock = RealClock { listeners, now: Instant::ZERO, anchor: Cell::new(None) };
    Ok(State::Running(ProcessGroup::spawn(command, dir)?, Box::new(clock)))
}

impl Driver for RealClock {
    fn run(
        &mut self,
        now: Instant,
        _: WallTime,
        group: &mut ProcessGroup,
        connections: &mut Connections,
    ) -> Result<Option<i32>, Escape> {
        let step = time::Duration::from_micros(now.duration_since(self.now).as_micros());
        let real_now = time::Instant::now();
        let due = match self.anchor.get() {
            Some(anchor) if real_now <= anchor + step + MAX_LAG => anchor + step,
            _ => real_now,
        };
        thread::sleep(due.saturating_duration_since(real_now));
        self.now = now;
        self.anchor.set(Some(due));
        let exit_code = group.exit_code();
        for listener in &self.listeners {
            for stream in listener.incoming().map_while(Result::ok).take(128) {
                if stream.set_nonblocking(true).is_ok() && stream.set_nodelay(true).is_ok() {
                    let address = format!("localhost:{}", listener.local_addr()?.port());
                    connections.add(Box::new(stream), address);
                }
            }
        }
        Ok(exit_code)
    }

    fn wake_at(&self) -> Option<Instant> {
        Some(self.now + POLL_INTERVAL)
    }

    fn pause(&self, group: &ProcessGroup) {
        group.signal(os::STOP);
    }

    fn resume(&self, group: &ProcessGroup) {
        self.anchor.set(None);
        group.signal(os::CONTINUE);
    }
}

impl Stream for TcpStream {
    fn shut_down(&self) {
        let _ = self.shutdown(Shutdown::Both);
    }
}
