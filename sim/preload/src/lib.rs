//! The library that is preloaded into a program to run it on a simulated clock.
//!
//! This crate has most of the `unsafe` code. It is compiled twice: `build.rs` builds `runtime` as
//! a shared object, and the regular crate embeds that object for [`inject`]. The runtime uses
//! [`protocol`] to talk to its *supervisor*, the process that started the program.
//!
//! The library does not rely on interposing libc functions, because any function that was missed
//! would cause a hang. Instead, Linux redirects every system call to it (*syscall user dispatch*),
//! and the program's threads run as coroutines on one kernel thread. This only works on x86-64.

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
