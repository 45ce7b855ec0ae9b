//! Tests of clients against scripted brokers, and of the exact output of the tools.

mod admin;
mod consumer;
mod load;
mod producer;
mod scripted;
