//! Runs the user's `reset` and `results` commands in the same containment as the application.
//!
//! A script therefore sees the run's private files and cannot change real ones. Unlike the
//! application, it talks directly to real servers, so its clock follows the real one.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use std::{fs, io};

use machine::{Instant, WallTime};
use process::{Clock, Effect, Launch, Ports, Process, RUN_DIRECTORY, Sandbox, Socket};
use scenario::application::Application;

use crate::remote_hosts::check_host;
use crate::upstream::Upstream;

/// The file in the run's directory that receives a script's standard output. Process effects would
/// mix it with the error output, and truncate long lines.
const OUTPUT_FILE: &str = "script-output";
const POLL_INTERVAL: Duration = Duration::from_micros(200);

pub struct ScriptOutput {
    pub exit_code: i32,
    pub stdout: Vec<u8>,
    pub stderr: String,
}

/// Runs a shell script to its end.
///
/// # Errors
/// The script cannot be started or contained, or it connects to a host that is not allowed.
pub fn run(
    script: &str,
    variables: Vec<(String, String)>,
    application: &Application,
    sandbox: &Sandbox,
) -> io::Result<ScriptOutput> {
    if application.process.has_real_clock {
        return run_uncontained(script, variables, sandbox);
    }
    let script = format!("exec > {RUN_DIRECTORY}/{OUTPUT_FILE}; {script}");
    let launch = Launch {
        command: vec!["/bin/sh".to_owned(), "-c".to_owned(), script],
        variables,
        ports: Ports::open(Clock::Simulated, 0)?,
        seed: 0,
        first_report_delay: None,
        on_file_change: Box::new(|_, _| None),
    };
    let (exit_code, stderr) = supervise(Process::spawn(launch, sandbox)?, application)?;
    let output_file = sandbox.private_files().run_directory().join(OUTPUT_FILE);
    // After a syntax error, the shell has not created the file.
    let stdout = if exit_code == 0 { fs::read(output_file)? } else { Vec::new() };
    Ok(ScriptOutput { exit_code, stdout, stderr })
}

fn run_uncontained(
    script: &str,
    variables: Vec<(String, String)>,
    sandbox: &Sandbox,
) -> io::Result<ScriptOutput> {
    let mut shell = sandbox.command("/bin/sh".as_ref());
    shell.current_dir(std::env::current_dir()?).args(["-c", script]).envs(variables);
    let output = shell.output()?;
    Ok(ScriptOutput {
        exit_code: output.status.code().unwrap_or(-1),
        stdout: output.stdout,
        stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
    })
}

/// Relays the connections of a process until it exits. Returns its exit code and error output.
fn supervise(mut process: Process, application: &Application) -> io::Result<(i32, String)> {
    let started = std::time::Instant::now();
    let mut servers: BTreeMap<Socket, Upstream> = BTreeMap::new();
    let mut stderr = String::new();

    loop {
        let now = Instant::from_micros(started.elapsed().as_micros() as u64);
        let wall = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        for effect in process.run(now, WallTime::from_micros(wall.as_micros() as u64)) {
            match effect {
                Effect::Connected { socket, address } => {
                    check_host(&address, application).map_err(io::Error::other)?;
                    match Upstream::connect(&address) {
                        Ok(server) => {
                            servers.insert(socket, server);
                        }
                        Err(error) => {
                            stderr += &format!("cannot connect to {address}: {error}\n");
                            process.close(socket);
                        }
                    }
                }
                Effect::Sent { socket, bytes } => {
                    if let Some(server) = servers.get_mut(&socket) {
                        server.send(&bytes);
                    }
                }
                Effect::Closed { socket } => {
                    if let Some(server) = servers.remove(&socket) {
                        server.close();
                    }
                }
                Effect::Printed(line) => stderr += &format!("{line}\n"),
                Effect::Exited { code } => return Ok((code, stderr)),
                Effect::Escaped(reason) => return Err(io::Error::other(format!("it {reason}"))),
                Effect::Listening { .. }
                | Effect::DroppedDatagram { .. }
                | Effect::SignalNotForwarded => {}
            }
        }

        std::thread::park_timeout(POLL_INTERVAL);
        for (socket, server) in &mut servers {
            server.read(Duration::ZERO);
            process.send(*socket, &server.received.split());
            if server.is_closed {
                process.close(*socket);
            }
        }
        servers.retain(|_, server| !server.is_closed);
    }
}
