//! Starts programs that do not use the dynamic loader's libc: static executables, and Go.
//!
//! A static executable cannot preload a library. The supervisor therefore starts a dynamically
//! linked placeholder with the same arguments. Before any of the placeholder's code runs, this
//! module maps the executable and jumps to it, as the kernel would (System V ABI, section 3.4).

use super::memory::{UserBytes, UserPtr, output, string};
use super::random;
use super::supervisor::escape;
use crate::linux::*;
use crate::protocol::LIBRARY_PATH;
use crate::syscall::{integer_syscall, syscall};

const PAGE_BYTES: i64 = 4_096;
const WORD_BYTES: i64 = 8;

/// `ldd` runs the dynamic loader with `LD_TRACE_LOADED_OBJECTS`, which would make the placeholder
/// list its libraries and exit. The placeholder therefore gets the variable without its first
/// letter.
pub const DEFERRED_TRACE: &core::ffi::CStr = c"_D_TRACE_LOADED_OBJECTS=1";

/// `Elf64_Ehdr`.
#[derive(Default)]
#[repr(C)]
struct FileHeader {
    identity: [u8; 16],
    kind: u16,
    machine_and_version: [u16; 3],
    entry: i64,
    segments_offset: i64,
    sections_and_sizes: [u16; 8],
    segment_count: u16,
}

/// `Elf64_Phdr`.
#[derive(Clone, Copy, Default)]
#[repr(C)]
struct Segment {
    kind: u32,
    flags: u32,
    offset: i64,
    address: i64,
    physical_address: i64,
    file_bytes: i64,
    memory_bytes: i64,
    alignment: i64,
}

/// The arguments, environment and auxiliary vector that the kernel has put on the stack.
#[derive(Clone, Copy)]
pub struct InitialStack {
    arguments: i64,
    environment: i64,
    auxiliary_vector: i64,
}

impl InitialStack {
    /// # Safety
    /// The addresses are those of the process's original `argv` and `envp`.
    pub unsafe fn new(arguments: i64, environment: i64) -> Self {
        let mut entry = environment;
        // SAFETY: The environment ends with a null pointer.
        while unsafe { UserPtr::<i64>::new(entry) }.read() != Some(0) {
            entry += WORD_BYTES;
        }
        Self { arguments, environment, auxiliary_vector: entry + WORD_BYTES }
    }

    fn update(self, key: i64, change: impl Fn(i64) -> [i64; 2]) {
        for address in (self.auxiliary_vector..).step_by(16) {
            // SAFETY: The vector consists of pairs, and is read up to the key 0 that ends it.
            let entry = unsafe { UserPtr::<[i64; 2]>::new(address) };
            match entry.read() {
                None | Some([0, _]) => return,
                Some([found, value]) if found == key => entry.write(change(value)),
                Some(_) => {}
            }
        }
    }

    /// Blanks this library in `LD_PRELOAD`. The executable may be the dynamic loader, which would
    /// otherwise start a second runtime in the same process. Also restores [`DEFERRED_TRACE`].
    fn prepare_environment(self) {
        const NAME: &str = "LD_PRELOAD=";
        for entry in (self.environment..self.auxiliary_vector - WORD_BYTES).step_by(8) {
            // SAFETY: Each entry points to a C string on the stack, which is writable. Only bytes
            // that were just compared are overwritten.
            unsafe {
                let Some(variable) = UserPtr::<i64>::new(entry).read() else { continue };
                let libraries = string(variable).strip_prefix(NAME).unwrap_or_default();
                if libraries.starts_with(LIBRARY_PATH) {
                    UserPtr::new(variable + NAME.len() as i64).write([b' '; LIBRARY_PATH.len()]);
                } else if string(variable).as_bytes() == DEFERRED_TRACE.to_bytes() {
                    UserPtr::new(variable).write(b'L');
                }
            }
        }
    }

    /// Hides the vDSO, which reads the real clock without a system call, and replaces the random
    /// bytes from which Go seeds its scheduler and its maps.
    pub fn make_deterministic(self) {
        self.update(AT_SYSINFO_EHDR, |_| [AT_IGNORE, 0]);
        self.update(AT_RANDOM, |bytes| {
            // SAFETY: The entry points to 16 bytes.
            random::fill(unsafe { UserBytes::new(bytes, 16) });
            [AT_RANDOM, bytes]
        });
    }
}

fn check(result: i64) -> i64 {
    if result < 0 {
        escape!("is a static executable that cannot be loaded (os error {})", -result);
    }
    result
}

/// Replaces the placeholder with the static executable that is open as `fd`.
pub fn run(fd: i64, stack: InitialStack) -> ! {
    let mut header = FileHeader::default();
    let mut segments = [Segment::default(); 32];
    // SAFETY: The kernel writes at most the size of each value, and any bytes are valid for them.
    unsafe {
        check(syscall(SYS_PREAD64, [fd, output(&mut header), size_of_val(&header) as i64, 0]));
        let bytes = size_of_val(&segments) as i64;
        check(syscall(SYS_PREAD64, [fd, output(&mut segments), bytes, header.segments_offset]));
    }
    let segments = segments.iter().take(header.segment_count.into());
    let segments = segments.filter(|segment| i64::from(segment.kind) == PT_LOAD);
    let first = segments.clone().next().copied().unwrap_or_default();
    let start = first.address & -PAGE_BYTES;
    let end = segments.clone().map(|segment| segment.address + segment.memory_bytes).max();
    let placement = if i64::from(header.kind) == ET_EXEC { MAP_FIXED_NOREPLACE } else { 0 };
    let flags = MAP_PRIVATE | MAP_ANONYMOUS | placement;
    let length = end.unwrap_or(0) - start;
    // SAFETY: The mapping replaces nothing.
    let base = check(unsafe { syscall(SYS_MMAP, [start, length, PROT_READ_WRITE, flags, -1]) });
    let shift = base - start;
    for segment in segments {
        // SAFETY: The segment lies within the new mapping.
        check(unsafe { load_segment(fd, segment, shift) });
    }
    integer_syscall(SYS_CLOSE, [fd]);
    stack.prepare_environment();
    for [key, value] in [
        [AT_PHDR, shift + first.address - first.offset + header.segments_offset],
        [AT_PHNUM, header.segment_count.into()],
        [AT_ENTRY, shift + header.entry],
        [AT_BASE, 0],
    ] {
        stack.update(key, |_| [key, value]);
    }
    // SAFETY: This is the state in which the kernel starts a program: the stack pointer is at
    // `argc`, and `rdx` holds no exit handler. Nothing returns to the frames below it.
    unsafe {
        core::arch::asm!(
            "mov rsp, {stack}; jmp {entry}",
            stack = in(reg) stack.arguments - WORD_BYTES,
            entry = in(reg) shift + header.entry,
            in("rdx") 0,
            options(noreturn),
        )
    }
}

/// # Safety
/// The segment's pages, moved by `shift`, are zeroed and writable memory that is reserved for it.
unsafe fn load_segment(fd: i64, segment: &Segment, shift: i64) -> i64 {
    let Segment { flags, offset, address, file_bytes, .. } = *segment;
    let address = address + shift;
    if i64::from(flags) & PF_W != 0 {
        // SAFETY: The caller has reserved this memory.
        return unsafe { syscall(SYS_PREAD64, [fd, address, file_bytes, offset]) };
    }
    let padding = address % PAGE_BYTES;
    let start = address - padding;
    let length = file_bytes + padding;
    let flags = MAP_PRIVATE | MAP_FIXED;
    // SAFETY: The caller has reserved these pages.
    unsafe { syscall(SYS_MMAP, [start, length, PROT_READ_EXEC, flags, fd, offset - padding]) }
}
