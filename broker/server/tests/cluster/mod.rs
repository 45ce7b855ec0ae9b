//! Real brokers with a real ZooKeeper server in the simulated world: startup and shutdown, the
//! controller, and the admin APIs.

mod admin;
mod control_planes;
mod controller;
mod groups;
mod harness;
mod reassignment;
mod startup;
mod transactions;
