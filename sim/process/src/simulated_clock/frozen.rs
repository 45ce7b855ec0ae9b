//! A suspended copy of a process, from which any number of running copies can be made.

use std::collections::BTreeMap;
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::net::UnixListener;
use std::path::{Path, PathBuf};

use nix::libc;
use preload::protocol::{CONTROL_FD, LISTENER_FD, Reply};

use super::control::{self, Control};
use super::descriptors::{self, Descriptors, KnownLinks};
use super::file_view::FileView;
use crate::connections::{Connections, Stream};
use crate::driver::Escape;
use crate::effect::Socket;
use crate::output::Output;
use crate::private_files::copy_tree;
use crate::process_group::ProcessGroup;
use crate::sandbox::Sandbox;
use crate::{os, procfs};

pub struct FrozenProcess {
    control: Control,
    descriptors: Descriptors,
    /// A copy of the program's temporary directory.
    temp: tempfile::TempDir,
}

pub struct ThawedProcess {
    pub group: ProcessGroup,
    pub control: Control,
    pub listener: UnixListener,
    pub files: FileView,
    pub connection_links: BTreeMap<String, Socket>,
}

/// Copies a blocked process into a process group of its own.
fn duplicate(original: &mut Control, listener: &UnixListener) -> Result<Control, Escape> {
    let mut copy = original.duplicate(listener)?;
    copy.receive()?;
    copy.reply(Reply::at(0, 0));
    copy.receive()?;
    copy.call(libc::SYS_setpgid, &[0, 0])?;
    Ok(copy)
}

impl FrozenProcess {
    /// Returns `None` if the process has state that cannot be copied. `store` receives its files.
    pub fn new(
        original: &mut Control,
        listener: &UnixListener,
        known: &KnownLinks<'_>,
        store: &Path,
    ) -> Option<Self> {
        let pid = original.pid;
        let directory = control::link(pid, libc::AT_FDCWD.into()).ok()?;
        if procfs::has_children(pid)
            || procfs::read(pid, "maps").contains(" rw-s ")
            || known.files.name_of(&directory) != directory
        {
            return None;
        }
        let descriptors = Descriptors::save(original, known).ok()?;
        let temp = tempfile::tempdir_in(store).ok()?;
        copy_tree(&known.files.temp, temp.path(), &|_| false).ok()?;
        let mut frozen = Self { control: duplicate(original, listener).ok()?, descriptors, temp };
        frozen.control.call(libc::SYS_close_range, &[0, CONTROL_FD - 1]).ok()?;
        Some(frozen)
    }

    /// Starts a copy, and gives `connections` the new streams of the `open` sockets.
    pub fn thaw(
        &mut self,
        sandbox: &Sandbox,
        open: &[Socket],
        connections: &mut Connections,
    ) -> Result<ThawedProcess, Escape> {
        let dir = sandbox.process_dir()?;
        let files = FileView::new(sandbox.private_files.clone(), dir.join("tmp"))?;
        copy_tree(self.temp.path(), &files.temp, &|_| false)?;
        let (listener, address) = control::listen(&dir)?;
        let fd = descriptors::open(&mut self.control, &address, libc::O_PATH)?;
        self.control.call(libc::SYS_dup2, &[fd, LISTENER_FD])?;
        self.control.call(libc::SYS_close, &[fd])?;

        let mut control = duplicate(&mut self.control, &listener)?;
        let pid = control.pid;
        let (output, writer) = Output::open()?;
        let group = ProcessGroup::adopt(pid, output, dir)?;
        let output =
            PathBuf::from(format!("/proc/{}/fd/{}", std::process::id(), writer.as_raw_fd()));
        let mut connection_links = BTreeMap::new();
        let mut on_connect = |socket, fd| -> io::Result<()> {
            let (stream, _) = listener.accept()?;
            stream.set_nonblocking(true)?;
            if open.contains(&socket) {
                connections.insert(socket, Box::new(stream));
            } else {
                stream.shut_down();
            }
            connection_links.insert(control::link(pid, fd)?.display().to_string(), socket);
            Ok(())
        };
        self.descriptors.restore(&mut control, &output, &files, &mut on_connect)?;
        Ok(ThawedProcess { group, control, listener, files, connection_links })
    }
}

impl Drop for FrozenProcess {
    fn drop(&mut self) {
        os::kill_child(self.control.pid);
    }
}
