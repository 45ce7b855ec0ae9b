//! Access to the program's memory, and the runtime's own state.
//!
//! An address comes from a system call of the program, and is trusted to be what that call
//! requires. A wrong one crashes the program, where the kernel would answer `EFAULT`.

use core::cell::Cell;
use core::ffi::CStr;
use core::fmt::{self, Write};

pub fn load<T: Copy>(address: i64) -> T {
    unsafe { (address as *const T).read_unaligned() }
}

/// Does nothing for a null pointer, with which a program declines a result.
pub fn store<T>(address: i64, value: T) {
    if address != 0 {
        unsafe { (address as *mut T).write_unaligned(value) }
    }
}

pub fn copy(from: i64, to: i64, bytes: i64) {
    if from != 0 && to != 0 {
        unsafe { core::ptr::copy(from as *const u8, to as *mut u8, bytes as usize) }
    }
}

/// Valid during the system call. Empty if the length is an error.
pub fn bytes<'a>(address: i64, length: i64) -> &'a [u8] {
    if address == 0 || length <= 0 {
        return &[];
    }
    unsafe { core::slice::from_raw_parts(address as *const u8, length as usize) }
}

/// A C string, valid during the system call. Empty if it is null or not UTF-8.
pub fn string<'a>(address: i64) -> &'a str {
    if address == 0 {
        return "";
    }
    unsafe { CStr::from_ptr(address as *const _) }.to_str().unwrap_or_default()
}

/// The address of what the kernel writes.
pub fn output<T>(value: &mut T) -> i64 {
    core::ptr::from_mut(value).expose_provenance() as i64
}

/// Formats a C string. What does not fit is left out.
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

/// A `Cell` for a `static`.
pub struct Global<T>(Cell<T>);

// SAFETY: The process has one kernel thread.
unsafe impl<T> Sync for Global<T> {}

impl<T> Global<T> {
    pub const fn new(value: T) -> Self {
        Self(Cell::new(value))
    }
}

impl<T> core::ops::Deref for Global<T> {
    type Target = Cell<T>;

    fn deref(&self) -> &Cell<T> {
        &self.0
    }
}
