//! The table of the system calls that a hosted process may make.

use std::collections::BTreeMap;

use nix::errno::Errno;
use nix::libc::{self, AT_FDCWD};

use super::descriptors::{Fd, Object};
use super::kernel::{CallError, CallResult, Kernel};
use super::memory::Buffer;
use super::paths::USER_ID;

/// The size of every file system, in blocks of 4 KiB. `statfs` always reports it as empty.
const DISK_BLOCKS: i64 = 1 << 28;

impl Kernel<'_, '_> {
    pub fn execute(&mut self, number: i64, arguments: [i64; 6]) -> CallResult {
        let [a, b, c, d, ..] = arguments;
        let fd = a as Fd;
        let buffer = [Buffer { address: b, length: c as usize }];
        let has_plain_flags = d as i32 & !libc::MSG_NOSIGNAL == 0;
        match number {
            // Descriptors
            libc::SYS_read => self.read(fd, &buffer, None),
            libc::SYS_pread64 => self.read(fd, &buffer, Some(d as u64)),
            libc::SYS_readv => self.read(fd, &self.memory.read_buffers(b, c as i32)?, None),
            libc::SYS_recvfrom if has_plain_flags => self.read(fd, &buffer, None),
            libc::SYS_write => self.write(fd, &buffer, None),
            libc::SYS_pwrite64 => self.write(fd, &buffer, Some(d as u64)),
            libc::SYS_writev => self.write(fd, &self.memory.read_buffers(b, c as i32)?, None),
            libc::SYS_sendto if has_plain_flags => self.write(fd, &buffer, None),
            libc::SYS_sendfile => self.send_file(fd, b as Fd, c, d as usize),
            libc::SYS_close => self.close(fd),
            libc::SYS_dup => self.duplicate(fd, None),
            libc::SYS_dup2 | libc::SYS_dup3 => self.duplicate(fd, Some(b as Fd)),
            libc::SYS_fcntl => self.fcntl(fd, b as i32, c as i32),
            libc::SYS_ioctl => self.ioctl(fd, b as u64, c),
            libc::SYS_pipe => self.pipe(a, 0),
            libc::SYS_pipe2 => self.pipe(a, b as i32),
            libc::SYS_socketpair => self.pipe(d, b as i32),
            libc::SYS_eventfd2 => {
                let is_nonblocking = b as i32 & libc::EFD_NONBLOCK != 0;
                let counter = Object::EventFd((a as u32).into());
                Ok(self.state.descriptors.open(counter, is_nonblocking).into())
            }

            // Polling
            libc::SYS_poll => self.poll(a, b as usize, c as i32),
            libc::SYS_epoll_create | libc::SYS_epoll_create1 => {
                Ok(self.state.descriptors.open(Object::Epoll(BTreeMap::new()), false).into())
            }
            libc::SYS_epoll_ctl => self.epoll_control(fd, b as i32, c as Fd, d),
            libc::SYS_epoll_wait => self.epoll_wait(fd, b, c as u32 as usize, d as i32),

            // Sockets
            libc::SYS_socket => self.socket(a as i32, b as i32),
            libc::SYS_bind => self.bind(fd, b),
            libc::SYS_listen => self.listen(fd),
            libc::SYS_accept => self.accept(fd, b, c, 0),
            libc::SYS_accept4 => self.accept(fd, b, c, d as i32),
            libc::SYS_connect => self.connect(fd, b),
            libc::SYS_shutdown => self.shut_down(fd, b as i32),
            libc::SYS_setsockopt => self.set_option(fd, (b as i32, c as i32), d),
            libc::SYS_getsockopt => self.get_option(fd, (b as i32, c as i32), d),
            libc::SYS_getsockname => {
                let address = self.state.descriptors.socket(fd)?.local;
                self.write_address(Some(address), b, c)
            }
            libc::SYS_getpeername => {
                let address = self.state.descriptors.socket(fd)?.peer;
                self.write_address(address, b, c)
            }

            // Open files
            libc::SYS_lseek => self.seek(fd, b, c as i32),
            libc::SYS_ftruncate => self.truncate(fd, b as u64),
            libc::SYS_fsync | libc::SYS_fdatasync => self.sync(fd),
            libc::SYS_fstat => self.fstat(fd, b),
            libc::SYS_newfstatat if self.memory.read_array(b)? == [0] => self.fstat(fd, c),
            libc::SYS_getdents64 => self.read_directory(fd, b, c as u32 as usize),
            libc::SYS_mmap => self.map(arguments),
            libc::SYS_msync => self.sync_mapping(a),
            libc::SYS_munmap => self.unmap(a),
            libc::SYS_fchmod | libc::SYS_fchown | libc::SYS_fadvise64 => Ok(0),
            libc::SYS_fstatfs => self.describe_file_system(b),
            // Neither call guarantees any effect.
            libc::SYS_readahead | libc::SYS_sync_file_range => Ok(0),
            libc::SYS_fallocate => Err(Errno::EOPNOTSUPP.into()),

            // Paths
            libc::SYS_open
            | libc::SYS_stat
            | libc::SYS_lstat
            | libc::SYS_access
            | libc::SYS_chmod
            | libc::SYS_mkdir
            | libc::SYS_rmdir
            | libc::SYS_unlink
            | libc::SYS_rename
            | libc::SYS_readlink
            | libc::SYS_utimes
            | libc::SYS_statfs => {
                let path = self.path_at(AT_FDCWD, a)?;
                self.execute_with_path(number, path, b, c)
            }
            libc::SYS_openat
            | libc::SYS_newfstatat
            | libc::SYS_faccessat
            | libc::SYS_faccessat2
            | libc::SYS_mkdirat
            | libc::SYS_unlinkat
            | libc::SYS_renameat
            | libc::SYS_readlinkat
            | libc::SYS_utimensat => {
                let path = self.path_at(fd, b)?;
                self.execute_with_path(number, path, c, d)
            }

            // The process and its host
            libc::SYS_exit_group => self.exit(a as i32 & 0xff),
            libc::SYS_getcwd => Ok(self.memory.write(a, b"/\0").map(|()| 2)?),
            libc::SYS_getuid | libc::SYS_geteuid | libc::SYS_getgid | libc::SYS_getegid => {
                Ok(USER_ID)
            }
            libc::SYS_getppid => Ok(1),
            libc::SYS_uname => self.uname(a),
            libc::SYS_clock_getres => self.return_words(b, [0, 1]),
            libc::SYS_prlimit64 => self.return_words(d, [resource_limit(b as u32); 2]),
            libc::SYS_prctl if a as i32 == libc::PR_SET_NAME => Ok(0),
            // Programs fall back to other calls when these are missing, as on older kernels.
            libc::SYS_statx
            | libc::SYS_copy_file_range
            | libc::SYS_membarrier
            | libc::SYS_prctl
            | libc::SYS_getcpu
            | libc::SYS_io_uring_setup
            | libc::SYS_arch_prctl => Err(Errno::ENOSYS.into()),
            // Libraries such as RocksDB try to run commands to identify the platform.
            libc::SYS_clone | libc::SYS_fork | libc::SYS_vfork => Err(Errno::ENOSYS.into()),
            libc::SYS_execve => Err(CallError::Unsupported("starts another program".to_owned())),
            _ => Err(CallError::Unsupported(format!("makes the unsupported system call {number}"))),
        }
    }

    /// `a` and `b` are the arguments that follow the path.
    fn execute_with_path(&mut self, number: i64, path: String, a: i64, b: i64) -> CallResult {
        match number {
            libc::SYS_open | libc::SYS_openat => self.open(path, a as i32),
            libc::SYS_stat | libc::SYS_lstat | libc::SYS_newfstatat => self.stat(&path, a),
            libc::SYS_mkdir | libc::SYS_mkdirat => self.make_directory(&path),
            libc::SYS_rmdir => self.remove(path, true),
            libc::SYS_unlink => self.remove(path, false),
            libc::SYS_unlinkat => self.remove(path, a as i32 & libc::AT_REMOVEDIR != 0),
            libc::SYS_rename => self.path_at(AT_FDCWD, a).and_then(|to| self.rename(path, to)),
            libc::SYS_renameat => self.path_at(a as Fd, b).and_then(|to| self.rename(path, to)),
            libc::SYS_readlink | libc::SYS_readlinkat => self.read_link(&path, a, b as usize),
            libc::SYS_utimes => self.set_times(&path, a, 1),
            libc::SYS_utimensat => self.set_times(&path, a, 1_000),
            libc::SYS_statfs => {
                self.look_up(&path)?;
                self.describe_file_system(a)
            }
            // The remaining calls check or change permissions, and every access is permitted.
            _ => Ok(self.look_up(&path).map(|_| 0)?),
        }
    }

    fn describe_file_system(&self, result: i64) -> CallResult {
        let all = DISK_BLOCKS;
        let kind = libc::EXT4_SUPER_MAGIC;
        self.return_words(result, [kind, 4_096, all, all, all, all, all, 0, 255, 4_096, 32])
    }

    fn return_words<const N: usize>(&self, result: i64, words: [i64; N]) -> CallResult {
        self.memory.write_words(result, words)?;
        Ok(0)
    }

    fn uname(&self, result: i64) -> CallResult {
        let fields = ["Linux", &self.host.name, "6.1.0", "#1", "x86_64", ""];
        let bytes = fields.map(|field| {
            let mut bytes = Vec::from_iter(field.bytes().take(64));
            bytes.resize(65, 0);
            bytes
        });
        self.memory.write(result, &bytes.concat())?;
        Ok(0)
    }
}

fn resource_limit(resource: u32) -> i64 {
    match resource {
        libc::RLIMIT_NOFILE => u16::MAX.into(),
        libc::RLIMIT_STACK => 8 << 20,
        libc::RLIMIT_CORE => 0,
        _ => libc::RLIM_INFINITY as i64,
    }
}
