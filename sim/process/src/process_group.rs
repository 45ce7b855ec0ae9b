//! A program, its child processes and their combined output.

use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::{fs, io};

use crate::output::Output;
use crate::sandbox::{GROUP_FILE, MARKER};
use crate::{os, procfs};

pub struct ProcessGroup {
    leader: Child,
    pub output: Output,
    dir: PathBuf,
}

impl ProcessGroup {
    /// `dir` is the process's directory in the sandbox.
    pub fn spawn(mut command: Command, dir: PathBuf) -> io::Result<Self> {
        let (output, writer) = Output::open()?;
        command.stdin(Stdio::null()).stdout(writer.try_clone()?).stderr(writer);
        // Otherwise Python buffers its output and loses it when killed.
        command.env("PYTHONUNBUFFERED", "1");
        os::set_group(&mut command, 0);
        let group = Self { leader: command.spawn()?, output, dir };
        fs::write(group.dir.join(GROUP_FILE), format!("{}\n", group.id()))?;
        Ok(group)
    }

    pub fn id(&self) -> u32 {
        self.leader.id()
    }

    pub fn exit_code(&mut self) -> Option<i32> {
        self.leader.try_wait().ok().flatten().map(os::exit_code)
    }

    pub fn terminate(&self) {
        if cfg!(not(target_os = "linux")) {
            return os::signal_group(self.id(), os::TERMINATE);
        }
        for pid in procfs::behind_shells(self.id()) {
            os::signal(pid, os::TERMINATE);
        }
    }

    /// Signals the process group and any children that have left it. Returns whether any process
    /// was found.
    pub fn signal(&self, signal: os::Signal) -> bool {
        os::signal_group(self.id(), signal);
        let marked = procfs::with_variable(&format!("{MARKER}={}", self.dir.display()));
        marked.iter().for_each(|&pid| os::signal(pid, signal));
        !marked.is_empty()
    }

    /// Kills the process group and returns the remaining output lines.
    pub fn kill(mut self) -> Vec<String> {
        os::signal_group(self.id(), os::KILL);
        self.output.last_lines()
    }
}

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        // A child outside the group can fork between being found and being killed.
        for _ in 0..10 {
            if !self.signal(os::KILL) {
                break;
            }
        }
        // If these fail, nothing else can be done.
        let _ = fs::remove_file(self.dir.join(GROUP_FILE));
        let _ = self.leader.kill();
        let _ = self.leader.wait();
    }
}
