//! Access to the program's memory, and the runtime's own state.
//!
//! Addresses come from the program's system calls and are trusted to be valid for those calls. An
//! invalid address crashes the program, whereas the kernel would return `EFAULT`.

use core::cell::Cell;
use core::ffi::CStr;
use core::fmt::{self, Write};
use core::marker::PhantomData;

/// A pointer from the program to a `T`, which may be null or unaligned.
#[derive(Clone, Copy)]
#[repr(transparent)]
pub struct UserPtr<T>(i64, PhantomData<T>);

impl<T: Copy> UserPtr<T> {
    pub const NULL: Self = Self(0, PhantomData);

    /// # Safety
    /// `address` is null, or valid for each read and write of a `T` that is made through the
    /// result. Any bytes must be a valid `T`.
    pub unsafe fn new(address: i64) -> Self {
        Self(address, PhantomData)
    }

    pub fn address(self) -> i64 {
        self.0
    }

    /// Returns `None` for a null pointer.
    pub fn read(self) -> Option<T> {
        // SAFETY: `new` requires a non-null address to be valid.
        (self.0 != 0).then(|| unsafe { (self.0 as *const T).read_unaligned() })
    }

    /// Does nothing for a null pointer, which a program passes when it does not want the result.
    pub fn write(self, value: T) {
        if self.0 != 0 {
            // SAFETY: `new` requires a non-null address to be valid.
            unsafe { (self.0 as *mut T).write_unaligned(value) }
        }
    }
}

/// A buffer in the program's memory.
#[derive(Clone, Copy)]
pub struct UserBytes {
    address: i64,
    length: usize,
}

impl UserBytes {
    /// The buffer is empty if the address is null or the length is negative (an error code).
    ///
    /// # Safety
    /// Same as [`UserPtr::new`], for `length` bytes.
    pub unsafe fn new(address: i64, length: i64) -> Self {
        Self { address, length: if address == 0 { 0 } else { length.max(0) as usize } }
    }

    pub fn length(self) -> usize {
        self.length
    }

    /// Copies bytes from the start of the buffer into `target`, as many as fit.
    pub fn read(self, target: &mut [u8]) {
        let count = target.len().min(self.length);
        // SAFETY: `new` guarantees that the source is valid, and `count` is within both buffers.
        unsafe { core::ptr::copy(self.address as *const u8, target.as_mut_ptr(), count) }
    }

    /// Copies as much of `source` as fits into the buffer at `offset`.
    pub fn write(self, offset: usize, source: &[u8]) {
        if offset < self.length {
            let count = source.len().min(self.length - offset);
            // SAFETY: `new` guarantees that the target is valid, and `offset + count` is within it.
            unsafe {
                core::ptr::copy(source.as_ptr(), (self.address as *mut u8).add(offset), count)
            }
        }
    }

    pub fn contains(self, part: &[u8]) -> bool {
        if self.length == 0 {
            return false;
        }
        // SAFETY: `new` guarantees that the buffer is valid, and no other thread runs while the
        // slice exists.
        let bytes = unsafe { core::slice::from_raw_parts(self.address as *const u8, self.length) };
        bytes.windows(part.len()).any(|window| window == part)
    }
}

/// Reads a C string from the program's memory. Returns an empty string if it is null or not UTF-8.
///
/// # Safety
/// `address` is null, or a C string that stays unchanged for `'a`.
pub unsafe fn string<'a>(address: i64) -> &'a str {
    // SAFETY: The caller guarantees that the address is valid.
    str::from_utf8(unsafe { c_bytes(address) }).unwrap_or_default()
}

/// Like [`string`], for any bytes.
///
/// # Safety
/// See [`string`].
pub unsafe fn c_bytes<'a>(address: i64) -> &'a [u8] {
    if address == 0 {
        return &[];
    }
    // SAFETY: The caller guarantees that the address is valid.
    unsafe { CStr::from_ptr(address as *const _) }.to_bytes()
}

/// The bytes before the first zero.
pub fn until_zero(bytes: &[u8]) -> &[u8] {
    bytes.split(|byte| *byte == 0).next().unwrap_or_default()
}

/// The address of an output argument, which the kernel writes to.
pub fn output<T>(value: &mut T) -> i64 {
    core::ptr::from_mut(value).expose_provenance() as i64
}

/// Formats a C string, truncating it if it does not fit.
pub fn format<const N: usize>(text: fmt::Arguments) -> [u8; N] {
    struct Rest<'a>(&'a mut [u8]);
    impl Write for Rest<'_> {
        fn write_str(&mut self, text: &str) -> fmt::Result {
            self.0.split_off_mut(..text.len()).ok_or(fmt::Error)?.copy_from_slice(text.as_bytes());
            Ok(())
        }
    }
    let mut bytes = [0; N];
    let _ = Rest(&mut bytes[..N - 1]).write_fmt(text);
    bytes
}

/// A `Cell` that the runtime can use in a `static`.
pub struct Global<T: Copy>(Cell<T>);

// SAFETY: The process has one kernel thread: the runtime starts before all other code, turns each
// new thread into a coroutine, and rejects `clone3`. Coroutines switch only in `switch_stack`, and
// signals are blocked in the handler. A signal can interrupt an interposed function, but an access
// only copies a value without a destructor, and leaves no reference into the cell.
unsafe impl<T: Copy + Send> Sync for Global<T> {}

impl<T: Copy> Global<T> {
    pub const fn new(value: T) -> Self {
        Self(Cell::new(value))
    }
}

impl<T: Copy> core::ops::Deref for Global<T> {
    type Target = Cell<T>;

    fn deref(&self) -> &Cell<T> {
        &self.0
    }
}
