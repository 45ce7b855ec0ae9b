//! The library that is preloaded into a program to run it on a simulated clock.
//!
//! This is the only crate with `unsafe`. It is compiled twice: `build.rs` makes a shared object of
//! `runtime`, and the ordinary crate embeds that for [`inject`]. The [`protocol`] connects the
//! runtime with its *supervisor*, the process that started the program.

#![cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
#![cfg_attr(shared_object, no_std)]
#![allow(unsafe_code)]
#![deny(clippy::undocumented_unsafe_blocks, unsafe_op_in_unsafe_fn)]

#[cfg(not(shared_object))]
mod injection;
#[doc(hidden)]
pub mod linux;
pub mod protocol;
#[cfg(any(shared_object, clippy))]
mod runtime;
mod syscall;

#[cfg(not(shared_object))]
pub use injection::inject;
