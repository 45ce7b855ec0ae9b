//! Fails the run if a guest uses the real machine, which no fault reaches and no seed controls.
//!
//! As madsim does for the clock, this defines functions of the C library in the test binary.
//! Outside a guest they call the original.

#![expect(unsafe_code, reason = "these functions replace those of the C library")]

use std::cell::Cell;
use std::ffi::{CStr, c_char, c_int, c_uint, c_void};
use std::ptr::null_mut;
use std::sync::atomic::{AtomicPtr, Ordering};

use crate::process::ProcessId;
use crate::state::{RunState, fail};

thread_local! {
    /// Whether this thread is running a guest's code. It has no destructor, so it can be read at
    /// any time.
    static IS_IN_GUEST: Cell<bool> = const { Cell::new(false) };
    static MAY_START_THREAD: Cell<bool> = const { Cell::new(false) };
    static REFUSALS: Cell<u32> = const { Cell::new(0) };
}

pub(crate) fn set_in_guest(is_in_guest: bool) {
    IS_IN_GUEST.set(is_in_guest);
}

pub(crate) fn is_in_guest() -> bool {
    IS_IN_GUEST.get()
}

/// Fails the run. A guest that retries without waiting would keep it from ever ending.
fn refuse(function: &str, what: &str) {
    const REFUSALS_MAX: u32 = 10_000;
    match REFUSALS.replace(REFUSALS.get() + 1) {
        0 => fail(ProcessId::try_current(), function, what),
        REFUSALS_MAX => RunState::with(|run| run.progress.fail_test_binary(what)),
        _ => {}
    }
}

/// Fails the run and sets `errno`, if a guest is running and `misuse` describes what it has done.
fn is_refused(function: &str, misuse: impl FnOnce() -> Option<String>) -> bool {
    let Some(what) = IS_IN_GUEST.get().then(misuse).flatten() else { return false };
    refuse(function, &what);
    errno::set_errno(errno::Errno(libc::EPERM));
    true
}

/// Lets the guest start one thread, which the executor controls.
pub(crate) fn allow_next_thread() {
    MAY_START_THREAD.set(true);
}

const USE_APPLICATION: &str =
    "To test code that needs this, such as `rdkafka`, run it as an `application`";

/// Defines a function that returns `$refusal` in a guest if `$misuse` describes what it has done.
/// It returns a `c_int`, unless another type precedes `$refusal`.
macro_rules! guard {
    ($(#[$cfg:meta])* $name:ident $arguments:tt -> $refusal:expr, $misuse:expr) => {
        guard!($(#[$cfg])* $name $arguments: c_int = $refusal, $misuse);
    };
    ($(#[$cfg:meta])* $name:ident($($argument:ident: $type:ty),* $(,)?): $result:ty =
        $refusal:expr, $misuse:expr) => {
        $(#[$cfg])*
        #[unsafe(no_mangle)]
        unsafe extern "C" fn $name($($argument: $type),*) -> $result {
            if is_refused(stringify!($name), || $misuse) {
                return $refusal;
            }
            static ORIGINAL: AtomicPtr<c_void> = AtomicPtr::new(null_mut());
            let address = original(&ORIGINAL, concat!(stringify!($name), "\0"));
            // SAFETY: the original has this signature, and gets the caller's arguments.
            unsafe {
                type Function = unsafe extern "C" fn($($type),*) -> $result;
                std::mem::transmute::<*mut c_void, Function>(address)($($argument),*)
            }
        }
    };
}

const CHANGING_FLAGS: c_int = libc::O_WRONLY | libc::O_RDWR | libc::O_CREAT | libc::O_TRUNC;

/// Like `guard!`, for the variadic functions that open a file. These only let a guest read.
macro_rules! guard_open {
    ($(#[$cfg:meta])* $name:ident($($directory:ident: $type:ty)?)) => {
        $(#[$cfg])*
        #[unsafe(no_mangle)]
        unsafe extern "C" fn $name(
            $($directory: $type,)? path: Text, flags: c_int, mut rest: ...
        ) -> c_int {
            let writes = flags & CHANGING_FLAGS != 0;
            if writes && is_refused(stringify!($name), || changes_file(path)) {
                return -1;
            }
            static ORIGINAL: AtomicPtr<c_void> = AtomicPtr::new(null_mut());
            let address = original(&ORIGINAL, concat!(stringify!($name), "\0"));
            // SAFETY: these flags come with a mode. The original has this signature, and gets the
            // caller's arguments.
            unsafe {
                let mode: c_uint = if needs_mode(flags) { rest.next_arg() } else { 0 };
                type Function = unsafe extern "C" fn($($type,)? Text, c_int, ...) -> c_int;
                let function = std::mem::transmute::<*mut c_void, Function>(address);
                function($($directory,)? path, flags, mode)
            }
        }
    };
}

fn needs_mode(flags: c_int) -> bool {
    #[cfg(target_os = "linux")]
    if flags & libc::O_TMPFILE == libc::O_TMPFILE {
        return true;
    }
    flags & libc::O_CREAT != 0
}

/// The address of the C library's function. `name` ends with a null byte.
fn original(cache: &AtomicPtr<c_void>, name: &str) -> *mut c_void {
    // A lock could be held by another thread at the time of a `fork`.
    let mut address = cache.load(Ordering::Relaxed);
    if address.is_null() {
        // SAFETY: the name is a C string.
        address = unsafe { libc::dlsym(libc::RTLD_NEXT, name.as_ptr().cast()) };
        assert!(!address.is_null(), "the C library has `{name}`");
        cache.store(address, Ordering::Relaxed);
    }
    address
}

type Text = *const c_char;
type Opaque = *mut c_void;

fn changes_file(path: Text) -> Option<String> {
    // SAFETY: the callers of all these functions pass a C string.
    let path = unsafe { CStr::from_ptr(path) }.to_string_lossy();
    Some(format!(
        "tried to change `{path}` on the real disk, which no fault reaches. Use \
         `rehearsal::guest::fs`"
    ))
}

fn opens_stream_for_writing(path: Text, mode: Text) -> Option<String> {
    // SAFETY: the mode of `fopen` is a C string.
    let mode = unsafe { CStr::from_ptr(mode) }.to_bytes();
    changes_file(path).filter(|_| !mode.starts_with(b"r") || mode.contains(&b'+'))
}

/// Standard output and standard error may be files too, but hold no state.
fn changes_open_file(descriptor: c_int) -> Option<String> {
    let mut status = std::mem::MaybeUninit::<libc::stat>::uninit();
    // SAFETY: `fstat` initialises the status if it succeeds.
    let is_file = descriptor > libc::STDERR_FILENO
        && unsafe {
            libc::fstat(descriptor, status.as_mut_ptr()) == 0
                && status.assume_init().st_mode & libc::S_IFMT == libc::S_IFREG
        };
    is_file.then(|| {
        "tried to change an open file on the real disk, which no fault reaches. Use \
         `rehearsal::guest::fs`"
            .to_owned()
    })
}

fn uses_network() -> Option<String> {
    Some(
        "tried to use the real network, which no fault reaches. Use `rehearsal::guest::net`".into(),
    )
}

fn sleeps() -> Option<String> {
    Some("slept in real time, which stops the simulated clock. Use `tokio::time::sleep`".to_owned())
}

fn starts_program() -> Option<String> {
    Some(format!("tried to start a program, which no seed controls. {USE_APPLICATION}"))
}

fn starts_thread() -> Option<String> {
    if MAY_START_THREAD.take() {
        return None;
    }
    Some(format!("tried to start a thread, which no seed controls. {USE_APPLICATION}"))
}

guard_open!(open());
guard_open!(openat(directory: c_int));
guard_open!(
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    open64()
);
guard_open!(#[cfg(all(target_os = "linux", target_env = "gnu"))] openat64(directory: c_int));

// A stream's writes stay inside the C library, so only its opening can be refused.
guard!(fopen(path: Text, mode: Text): Opaque = null_mut(), opens_stream_for_writing(path, mode));
guard!(#[cfg(all(target_os = "linux", target_env = "gnu"))]
    fopen64(path: Text, mode: Text): Opaque = null_mut(), opens_stream_for_writing(path, mode));

guard!(write(file: c_int, data: *const c_void, len: usize): isize = -1, changes_open_file(file));
guard!(writev(file: c_int, parts: Opaque, count: c_int): isize = -1, changes_open_file(file));
guard!(pwrite(file: c_int, data: Opaque, len: usize, offset: libc::off_t): isize = -1,
    changes_open_file(file));
guard!(#[cfg(all(target_os = "linux", target_env = "gnu"))]
    pwrite64(file: c_int, data: Opaque, len: usize, offset: i64): isize = -1,
    changes_open_file(file));
guard!(pwritev(file: c_int, parts: Opaque, count: c_int, offset: libc::off_t): isize = -1,
    changes_open_file(file));
guard!(ftruncate(file: c_int, len: libc::off_t) -> -1, changes_open_file(file));
guard!(#[cfg(all(target_os = "linux", target_env = "gnu"))]
    ftruncate64(file: c_int, len: i64) -> -1, changes_open_file(file));

// `io::copy` lets the kernel copy between files.
guard!(#[cfg(target_os = "linux")]
    copy_file_range(from: c_int, at: Opaque, file: c_int, to: Opaque, len: usize, flags: c_uint):
        isize = -1,
    changes_open_file(file));
guard!(#[cfg(target_os = "linux")]
    splice(from: c_int, at: Opaque, file: c_int, to: Opaque, len: usize, flags: c_uint): isize = -1,
    changes_open_file(file));
guard!(#[cfg(all(target_os = "linux", target_env = "gnu"))]
    sendfile64(file: c_int, from: c_int, at: Opaque, len: usize): isize = -1,
    changes_open_file(file));
guard!(#[cfg(target_os = "macos")]
    fclonefileat(from: c_int, directory: c_int, path: Text, flags: u32) -> -1, changes_file(path));

guard!(truncate(path: Text, len: libc::off_t) -> -1, changes_file(path));
guard!(linkat(base: c_int, target: Text, directory: c_int, path: Text, flags: c_int) -> -1,
    changes_file(path));
guard!(renameat(base: c_int, from: Text, directory: c_int, to: Text) -> -1, changes_file(from));
guard!(mkdir(path: Text, mode: libc::mode_t) -> -1, changes_file(path));
guard!(rename(from: Text, to: Text) -> -1, changes_file(from));
guard!(unlink(path: Text) -> -1, changes_file(path));
guard!(unlinkat(directory: c_int, path: Text, flags: c_int) -> -1, changes_file(path));
guard!(rmdir(path: Text) -> -1, changes_file(path));
guard!(symlink(target: Text, path: Text) -> -1, changes_file(path));

guard!(socket(domain: c_int, kind: c_int, protocol: c_int) -> -1, uses_network());
guard!(
    getaddrinfo(host: Text, service: Text, hints: Opaque, result: Opaque) -> libc::EAI_FAIL,
    uses_network()
);

guard!(nanosleep(time: Opaque, left: Opaque) -> 0, sleeps());
guard!(#[cfg(target_os = "linux")]
    clock_nanosleep(clock: libc::clockid_t, flags: c_int, time: Opaque, left: Opaque) -> 0,
    sleeps());

guard!(
    pthread_create(thread: Opaque, options: Opaque, main: Opaque, argument: Opaque) -> libc::EPERM,
    starts_thread()
);
guard!(
    posix_spawnp(
        id: Opaque,
        file: Text,
        files: Opaque,
        options: Opaque,
        arguments: Opaque,
        environment: Opaque,
    ) -> libc::EPERM,
    starts_program()
);
guard!(fork() -> -1, starts_program());

#[unsafe(no_mangle)]
unsafe extern "C" fn exit(code: c_int) -> ! {
    if IS_IN_GUEST.get() {
        let what = format!(
            "called `process::exit({code})`, which ends the test binary. Return from its main \
             function instead"
        );
        RunState::with(|run| run.progress.fail_test_binary(&what));
    }
    static ORIGINAL: AtomicPtr<c_void> = AtomicPtr::new(null_mut());
    let address = original(&ORIGINAL, "exit\0");
    // SAFETY: the original has this signature.
    unsafe { std::mem::transmute::<*mut c_void, unsafe extern "C" fn(c_int) -> !>(address)(code) }
}
