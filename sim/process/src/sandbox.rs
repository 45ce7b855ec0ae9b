//! A folder and processes that do not outlive this program, even after `kill -9`.
//!
//! A shell watches a pipe from this process. When that closes, for whatever reason, it kills the
//! processes and removes the folder.

use std::io;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};

use crate::os;

/// `$1` is the process group, `$2` the folder, and `$3` the folder to remove or empty. A process
/// that is dying can still fork or create a file, so both steps are repeated.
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

/// The file in the folder of a running process that tells the watchdog its process group.
pub(crate) const GROUP_FILE: &str = "group";
/// A variable with the folder of a process. It identifies the children that have left the group.
pub(crate) const MARKER: &str = "REHEARSAL_SANDBOX";

pub struct Sandbox {
    dir: PathBuf,
    /// Does nothing but keep the process group in existence.
    group_leader: Child,
    watchdog: Child,
    processes: AtomicU32,
}

impl Sandbox {
    /// With a temporary folder.
    pub fn new() -> io::Result<Self> {
        if cfg!(not(unix)) {
            return Err(io::ErrorKind::Unsupported.into());
        }
        let dir = tempfile::Builder::new().prefix("rehearsal-kafka-").tempdir()?.keep();
        Self::start(dir.clone(), &dir)
    }

    /// With a folder that stays. It must be empty, or not exist.
    pub fn keeping(dir: &Path) -> io::Result<Self> {
        std::fs::create_dir_all(dir)?;
        if dir.read_dir()?.next().is_some() {
            return Err(io::Error::other(format!("`{}` is not empty", dir.display())));
        }
        Self::start(dir.canonicalize()?, Path::new(""))
    }

    fn start(dir: PathBuf, to_remove: &Path) -> io::Result<Self> {
        // Each has a group of its own, which Ctrl-C in the terminal does not reach.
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
        Ok(Self { dir, group_leader, watchdog, processes: AtomicU32::new(0) })
    }

    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// A command whose process, with all its children, ends with the sandbox.
    pub fn command(&self, program: &Path) -> Command {
        let mut command = Command::new(program);
        os::set_group(&mut command, self.group_leader.id());
        command.current_dir(&self.dir).stdin(Stdio::null());
        command
    }

    /// Creates the folder for the next process.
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
    fn nothing_is_left_not_even_a_paused_process() {
        let sandbox = Sandbox::new().expect("there is a shell");
        let dir = sandbox.dir().to_owned();
        std::fs::write(dir.join("data"), "records").expect("the folder exists");
        let mut child = sandbox.command(Path::new("sleep")).arg("600").spawn().expect("it starts");
        kill(Pid::from_raw(child.id().cast_signed()), Signal::SIGSTOP).expect("it runs");
        drop(sandbox);
        assert_eq!(child.wait().expect("it is ours").signal(), Some(Signal::SIGKILL as i32));
        assert!(!dir.exists());
    }

    #[test]
    fn a_folder_is_kept_on_request_and_never_reused() {
        let parent = tempfile::tempdir().expect("a temporary folder");
        let dir = parent.path().join("kept");
        let sandbox = Sandbox::keeping(&dir).expect("it does not exist yet");
        std::fs::write(dir.join("data"), "records").expect("the folder exists");
        drop(sandbox);
        assert!(dir.join("data").exists());
        assert!(Sandbox::keeping(&dir).is_err());
    }
}
