//! Tests of complete brokers and a ZooKeeper server in a simulation: startup and shutdown, the
//! controller, and the admin APIs.

mod admin;
mod broker_configs;
mod control_planes;
mod controller;
mod features;
mod groups;
mod harness;
mod reassignment;
mod registrations;
mod startup;
mod transactions;
