//! A directory and a set of processes that are cleaned up when this program exits, even after `kill
//! -9`.
//!
//! A shell watches a pipe from this process. When the pipe closes for any reason, the shell kills
//! the processes and removes the directory.

use std::io;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};

use crate::os;
use crate::private_files::PrivateFiles;

/// `$1` is the process group, `$2` is the sandbox directory, and `$3` is the directory to remove
/// (or an empty string). A dying process can still fork or create a file, so both steps are
/// retried.
const WATCHDOG: &str = r#"
trap '' INT TERM HUP
read -r _
kill -s KILL -- "-$1"
for file in "$2"/.process-*/group; do
    read -r group < "$file" || continue
    kill -s KILL -- "-$group"
    marker="REHEARSAL_SANDBOX=${file%/*}"
    for _ in 1 2 3; do
        kill -s KILL $(grep -lzxF "$marker" /proc/[0-9]*/environ | cut -d/ -f3)
    done
done
for _ in 1 2 3; do
    [ -z "$3" ] || rm -rf -- "$3" && exit
    sleep 1
done
"#;

/// The file in a running process's directory from which the watchdog reads the process group id.
pub(crate) const GROUP_FILE: &str = "group";
/// An environment variable set to the process's directory. It identifies children that have left
/// the process group.
pub(crate) const MARKER: &str = "REHEARSAL_SANDBOX";

pub struct Sandbox {
    dir: PathBuf,
    /// An idle process that keeps the process group alive.
    group_leader: Child,
    watchdog: Child,
    processes: AtomicU32,
    pub(crate) private_files: Arc<Mutex<PrivateFiles>>,
}

fn require_unix() -> io::Result<()> {
    if cfg!(unix) {
        return Ok(());
    }
    let message = "running other programs needs Linux or macOS; on Windows, use WSL";
    Err(io::Error::new(io::ErrorKind::Unsupported, message))
}

impl Sandbox {
    /// Creates a sandbox in a temporary directory.
    pub fn new() -> io::Result<Self> {
        require_unix()?;
        let dir = tempfile::Builder::new().prefix("rehearsal-kafka-").tempdir()?.keep();
        Self::start(dir.canonicalize()?, &dir)
    }

    /// Creates a sandbox in a directory that is kept afterwards. The directory must be empty or not
    /// exist.
    pub fn keeping(dir: &Path) -> io::Result<Self> {
        require_unix()?;
        std::fs::create_dir_all(dir)?;
        if dir.read_dir()?.next().is_some() {
            return Err(io::Error::other(format!("`{}` is not empty", dir.display())));
        }
        Self::start(dir.canonicalize()?, Path::new(""))
    }

    fn start(dir: PathBuf, to_remove: &Path) -> io::Result<Self> {
        // Each shell gets its own process group, so that Ctrl-C in the terminal does not reach it.
        let shell = |script: &str| {
            let mut command = Command::new("/bin/sh");
            command.args(["-c", script, "watchdog"]);
            os::set_group(&mut command, 0);
            command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
            command
        };
        let group_leader = shell("read -r _").spawn()?;
        let watchdog =
            shell(WATCHDOG).arg(group_leader.id().to_string()).arg(&dir).arg(to_remove).spawn()?;
        let private_files = Arc::new(PrivateFiles::new(dir.join(".files")).into());
        Ok(Self { dir, group_leader, watchdog, processes: AtomicU32::new(0), private_files })
    }

    /// The files that programs on the simulated clock have changed.
    pub fn private_files(&self) -> MutexGuard<'_, PrivateFiles> {
        self.private_files.lock().expect("no thread panics while it holds the lock")
    }

    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// Creates a command whose process and children are killed when the sandbox is dropped.
    pub fn command(&self, program: &Path) -> Command {
        let mut command = Command::new(program);
        os::set_group(&mut command, self.group_leader.id());
        command.current_dir(&self.dir).stdin(Stdio::null());
        command
    }

    /// Creates the directory for the next process.
    pub(crate) fn process_dir(&self) -> io::Result<PathBuf> {
        let number = self.processes.fetch_add(1, Ordering::Relaxed);
        let dir = self.dir.join(format!(".process-{number}"));
        std::fs::create_dir(&dir)?;
        Ok(dir)
    }
}

impl Drop for Sandbox {
    fn drop(&mut self) {
        // `wait` closes the pipe first. If it fails, nothing else can be done.
        let _ = self.watchdog.wait();
        let _ = self.group_leader.wait();
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt;

    use nix::sys::signal::{Signal, kill};
    use nix::unistd::Pid;

    use super::*;

    #[test]
    fn drop_removes_the_directory_and_kills_paused_processes() {
        let sandbox = Sandbox::new().expect("a shell is installed");
        let dir = sandbox.dir().to_owned();
        std::fs::write(dir.join("data"), "records").expect("the directory exists");
        let mut child =
            sandbox.command(Path::new("sleep")).arg("600").spawn().expect("`sleep` starts");
        kill(Pid::from_raw(child.id().cast_signed()), Signal::SIGSTOP)
            .expect("the child is running");
        drop(sandbox);
        assert_eq!(
            child.wait().expect("the child can be waited for").signal(),
            Some(Signal::SIGKILL as i32)
        );
        assert!(!dir.exists());
    }

    #[test]
    fn a_directory_is_kept_on_request_and_never_reused() {
        let parent = tempfile::tempdir().expect("a temporary directory");
        let dir = parent.path().join("kept");
        let sandbox = Sandbox::keeping(&dir).expect("the directory does not exist yet");
        std::fs::write(dir.join("data"), "records").expect("the directory exists");
        drop(sandbox);
        assert!(dir.join("data").exists());
        assert!(Sandbox::keeping(&dir).is_err());
    }
}
