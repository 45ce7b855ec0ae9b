//! The operating system process behind a hosted process.

use std::os::unix::net::UnixListener;
use std::process::Command;

use nix::sys::wait::waitpid;
use nix::unistd::Pid;
use preload::protocol::{LIBRARY_PATH, Reply, ReplyKind, Request, RequestKind};

use crate::driver::Escape;
use crate::process_group::ProcessGroup;
use crate::sandbox::Sandbox;
use crate::simulated_clock::control::Control;
use crate::{os, simulated_clock};

/// Dropping it kills the process.
pub struct Child {
    pub control: Control,
    /// `None` in a copy, which belongs to the process group of its original.
    group: Option<(ProcessGroup, UnixListener)>,
}

impl Child {
    pub fn spawn(mut command: Command, sandbox: &Sandbox) -> Result<Self, Escape> {
        command.env_clear().env("LD_PRELOAD", LIBRARY_PATH).current_dir(sandbox.dir());
        let (group, control, listener) = simulated_clock::start(command, sandbox)?;
        Ok(Self { control, group: Some((group, listener)) })
    }

    /// Copies a process whose threads are all blocked.
    pub fn duplicate(&mut self) -> Result<Self, Escape> {
        self.control.reply(Reply { kind: ReplyKind::Duplicate, ..Reply::at(0, 0) });
        let fork = self.receive()?;
        let (Some((_, listener)), RequestKind::Fork) = (&self.group, fork.kind) else {
            return Err(Escape("cannot be copied".to_owned()));
        };
        let control = Control::new(fork.value as u32, listener.accept()?.0)?;
        let copy = Self { control, group: None };
        self.control.reply(Reply::at(0, 0));
        self.receive()?;
        Ok(copy)
    }

    pub fn receive(&mut self) -> Result<Request, Escape> {
        match self.control.receive()? {
            Some((Request { kind: RequestKind::Escape, .. }, reason)) => Err(Escape(reason)),
            Some((request, _)) => Ok(request),
            // A regular exit is a system call, which the supervisor handles.
            None => Err(Escape("crashed or was killed from outside the simulation".to_owned())),
        }
    }
}

impl Drop for Child {
    fn drop(&mut self) {
        if self.group.is_none() {
            os::signal(self.control.pid, os::KILL);
            // If this fails, nothing else can be done.
            let _ = waitpid(Pid::from_raw(self.control.pid.cast_signed()), None);
        }
    }
}
