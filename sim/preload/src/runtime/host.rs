//! The host as the program sees it: `localhost`, with two idle CPUs and 8 GiB of memory.

use super::call::SystemCall;
use super::memory::UserPtr;

/// The offset of `nodename` in `struct utsname`.
pub const NODE_NAME_OFFSET: i64 = 65;
const MEMORY_BYTES: i64 = 8 << 30;

/// Whether `path` is hidden because it would expose container limits and usage.
pub fn is_hidden(path: &str) -> bool {
    ["/proc/cgroups", "/proc/self/cgroup", "/sys/fs/cgroup"]
        .iter()
        .any(|prefix| path.starts_with(prefix))
}

/// The files that make every resolver send its queries to the supervisor.
pub fn resolver_file(path: &str) -> Option<&'static str> {
    Some(match path {
        "/etc/hosts" => "127.0.0.1 localhost\n",
        "/etc/resolv.conf" => "nameserver 127.0.0.1\n",
        "/etc/nsswitch.conf" => "passwd: files\ngroup: files\nhosts: files dns\n",
        _ => return None,
    })
}

pub fn sched_getaffinity(result: UserPtr<u64>) -> i64 {
    result.write(0b11);
    8
}

pub fn sysinfo(result: UserPtr<[i64; 14]>) -> i64 {
    // Uptime, three load averages, total and free memory, …, and finally the memory unit.
    result.write([0, 0, 0, 0, MEMORY_BYTES, MEMORY_BYTES, 0, 0, 0, 0, 0, 0, 0, 1]);
    0
}

/// Reports `localhost`, because programs resolve their own host name and this one needs no DNS.
pub fn uname(call: SystemCall, node_name: UserPtr<[u8; 10]>) -> i64 {
    let result = call.run();
    node_name.write(*b"localhost\0");
    result
}
