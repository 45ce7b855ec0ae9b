//! A running child process that accepts signals and input, and reports its output lines and exit
//! code.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Write};
use std::process::{ChildStdin, Command, Stdio};
use std::thread::{self, JoinHandle};

use process::os::{self, Signal};

pub enum ProcessOutput {
    /// A line of stdout.
    Line(String),
    /// The exit code, or 128 plus the signal number. Reported after all output lines.
    Exited(i32),
}

pub struct Process {
    pid: u32,
    stdin: ChildStdin,
    reader: JoinHandle<()>,
}

impl Process {
    /// Starts the process. `on_output` is called on another thread.
    pub fn spawn(
        command: &mut Command,
        stderr: File,
        mut on_output: impl FnMut(ProcessOutput) + Send + 'static,
    ) -> io::Result<Self> {
        let mut child =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(stderr).spawn()?;
        let pid = child.id();
        let stdin = child.stdin.take().expect("stdin is piped");
        let mut stdout = BufReader::new(child.stdout.take().expect("stdout is piped"));
        let reader = thread::spawn(move || {
            let mut line = Vec::new();
            // A killed process may leave an incomplete line.
            while stdout.read_until(b'\n', &mut line).is_ok() && line.pop() == Some(b'\n') {
                on_output(ProcessOutput::Line(String::from_utf8_lossy(&line).into_owned()));
                line.clear();
            }
            let status = child.wait().expect("the child can be waited for");
            on_output(ProcessOutput::Exited(os::exit_code(status)));
        });
        Ok(Self { pid, stdin, reader })
    }

    pub fn id(&self) -> u32 {
        self.pid
    }

    /// Sends a signal. Does nothing if the process has exited.
    pub fn signal(&self, signal: Signal) {
        if !self.reader.is_finished() {
            os::signal(self.pid, signal);
        }
    }

    /// Writes a line to stdin. Does nothing if the process has exited.
    pub fn send_line(&mut self, line: &str) {
        let _ = self.stdin.write_all(format!("{line}\n").as_bytes());
    }

    /// Kills the process. Returns once its ports and files are closed and all its output has been
    /// reported.
    pub fn kill(self) {
        self.signal(os::KILL);
        self.reader.join().expect("the reader does not panic");
    }
}
