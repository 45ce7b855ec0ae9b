//! The given code: messages, networking and the test scenarios. You do not need to read it.

mod client;
mod history;
pub mod kafka;
mod message;
mod net;
pub mod scenarios;
mod server;

pub use client::{Client, Replies};
pub use message::{Entry, Value, Version};
pub use server::{Server, sync};
