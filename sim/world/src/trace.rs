//! The full trace as JSON lines: a header, then one line for each step and each fault.
//!
//! ```json
//! {"format":"rehearsal-trace","version":1,"seed":7}
//! {"at":0,"cause":null,"id":1,"incarnation":1,"input":{"kind":"booted"},"node":"zk-1",...}
//! {"at":5000000,"fault":{"do":"kill","node":0}}
//! ```
//!
//! Times are in µs of world time. Byte strings are shown as their length and the first 64 bytes in
//! hexadecimal.

use std::io::{self, Write};

use machine::{Event, Instant};
use serde_json::json;

use crate::fault::Fault;
use crate::step::Step;

/// Writes a trace.
#[derive(Debug)]
pub struct Trace<W>(W);

impl<W: Write> Trace<W> {
    /// Writes the header.
    ///
    /// # Errors
    /// Fails if the write fails.
    pub fn new(mut writer: W, seed: u64) -> io::Result<Self> {
        let header = json!({ "format": "rehearsal-trace", "version": 1, "seed": seed });
        writeln!(writer, "{header}")?;
        Ok(Self(writer))
    }

    /// Writes a step. `node` is the name of the node that handled it.
    ///
    /// # Errors
    /// Fails if the write fails.
    pub fn step<E: Event>(&mut self, node: &str, step: &Step<E>) -> io::Result<()> {
        let mut line = json!({
            "id": step.id,
            "at": step.at,
            "node": node,
            "incarnation": step.incarnation,
            "input": step.input,
            "outputs": step.outputs,
            "events": step.events.iter().map(E::to_string).collect::<Vec<_>>(),
            "cause": step.cause,
        });
        if let Some(panic) = &step.panicked {
            line["panicked"] = json!(panic.to_string());
        }
        writeln!(self.0, "{line}")
    }

    /// Writes a fault that was applied at `at`.
    ///
    /// # Errors
    /// Fails if the write fails.
    pub fn fault(&mut self, at: Instant, fault: &Fault) -> io::Result<()> {
        writeln!(self.0, "{}", json!({ "at": at, "fault": fault }))
    }

    /// Flushes the trace and returns the writer.
    ///
    /// # Errors
    /// Fails if the flush fails.
    pub fn into_inner(mut self) -> io::Result<W> {
        self.0.flush()?;
        Ok(self.0)
    }
}
