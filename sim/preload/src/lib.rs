//! The library that is preloaded into a program to run it on a simulated clock.
//!
//! This is the only crate with `unsafe`. It is compiled twice: `build.rs` makes a shared object of
//! `runtime`, and the ordinary crate embeds that for [`inject`]. The [`protocol`] connects the
//! runtime with its *supervisor*, the process that started the program.
//!
//! The library does not replace functions of libc, where every function that is forgotten causes a
//! hang. Linux passes it every system call (*syscall user dispatch*), and the program's threads are
//! coroutines of one kernel thread. This only works on x86-64.

#![cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
#![cfg_attr(shared_object, no_std)]
#![allow(unsafe_code)]
#![deny(clippy::undocumented_unsafe_blocks, unsafe_op_in_unsafe_fn)]

#[cfg(not(shared_object))]
mod injection;
pub mod linux;
pub mod protocol;
#[cfg(any(shared_object, clippy))]
mod runtime;
mod syscall;

#[cfg(not(shared_object))]
pub use injection::inject;
