//! A program, its child processes and their combined output.

use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::{fs, io};

use crate::output::Output;
use crate::sandbox::{GROUP_FILE, MARKER};
use crate::{os, procfs};

pub struct ProcessGroup {
    /// A child of this process.
    leader: u32,
    exit_code: Option<i32>,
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
        Self::adopt(command.spawn()?.id(), output, dir)
    }

    /// Takes ownership of a child process that leads its group.
    pub fn adopt(leader: u32, output: Output, dir: PathBuf) -> io::Result<Self> {
        let group = Self { leader, exit_code: None, output, dir };
        fs::write(group.dir.join(GROUP_FILE), format!("{}\n", group.id()))?;
        Ok(group)
    }

    pub fn id(&self) -> u32 {
        self.leader
    }

    pub fn exit_code(&mut self) -> Option<i32> {
        self.exit_code = self.exit_code.or_else(|| os::try_wait(self.leader));
        self.exit_code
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
        // If this fails, nothing else can be done.
        let _ = fs::remove_file(self.dir.join(GROUP_FILE));
        if self.exit_code.is_none() {
            os::kill_child(self.leader);
        }
    }
}
