//! Runs the user's `reset` and `results` commands in the same containment as the application.
//!
//! A script therefore sees the run's private files and cannot change real ones. Unlike the
//! application, it talks directly to real servers, so its clock follows the real one.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use std::{fs, io};

use machine::{Instant, WallTime};
use process::{
    Cancellation, Clock, Effect, Launch, Ports, Process, RUN_DIRECTORY, Sandbox, Socket,
};
use scenario::application::Application;

use crate::postgres_clone::PostgresClone;
use crate::postgres_startup::ScriptSession;
use crate::remote_hosts::check_host;
use crate::upstream::Upstream;

/// The file in the run's directory that receives a script's standard output. Process effects would
/// mix it with the error output, and truncate long lines.
const OUTPUT_FILE: &str = "script-output";
const ERROR_FILE: &str = "script-errors";
const POLL_INTERVAL: Duration = Duration::from_micros(200);

pub struct ScriptOutput {
    pub exit_code: i32,
    pub stdout: Vec<u8>,
    pub stderr: String,
}

/// Runs a shell script to its end.
///
/// # Errors
/// The script cannot be started or contained, or it connects to a host that is not allowed, or
/// it is cancelled.
/// With a `database`, it may reach only that database and the other dependencies.
pub fn run(
    script: &str,
    variables: Vec<(String, String)>,
    application: &Application,
    sandbox: &Sandbox,
    database: Option<&PostgresClone>,
    cancellation: &Cancellation,
) -> io::Result<ScriptOutput> {
    if application.process.has_real_clock {
        return run_uncontained(script, variables, sandbox, cancellation);
    }
    let script = format!("exec > {RUN_DIRECTORY}/{OUTPUT_FILE}; {script}");
    let launch = Launch {
        command: vec!["/bin/sh".to_owned(), "-c".to_owned(), script],
        variables,
        ports: Ports::open(Clock::Simulated, 0)?,
        seed: 0,
        first_report_delay: None,
        on_file_change: Box::new(|_, _| None),
        cancellation: cancellation.clone(),
    };
    let (exit_code, stderr) = supervise(Process::spawn(launch, sandbox)?, application, database)?;
    let output_file = sandbox.private_files().run_directory().join(OUTPUT_FILE);
    // After a syntax error, the shell has not created the file.
    let stdout = if exit_code == 0 { fs::read(output_file)? } else { Vec::new() };
    Ok(ScriptOutput { exit_code, stdout, stderr })
}

fn run_uncontained(
    script: &str,
    variables: Vec<(String, String)>,
    sandbox: &Sandbox,
    cancellation: &Cancellation,
) -> io::Result<ScriptOutput> {
    let mut shell = sandbox.command("/bin/sh".as_ref());
    shell.current_dir(std::env::current_dir()?).args(["-c", script]).envs(variables);
    // Unlike pipes, files need no reader while the script runs.
    let stdout = sandbox.dir().join(OUTPUT_FILE);
    let stderr = sandbox.dir().join(ERROR_FILE);
    shell.stdout(fs::File::create(&stdout)?).stderr(fs::File::create(&stderr)?);

    let mut child = shell.spawn()?;
    while child.try_wait()?.is_none() {
        if cancellation.is_cancelled() {
            // The sandbox kills the shell's children at the end of the run.
            child.kill()?;
            child.wait()?;
            return Err(io::ErrorKind::Interrupted.into());
        }
        std::thread::park_timeout(POLL_INTERVAL);
    }
    Ok(ScriptOutput {
        exit_code: child.wait()?.code().unwrap_or(-1),
        stdout: fs::read(stdout)?,
        stderr: String::from_utf8_lossy(&fs::read(stderr)?).into_owned(),
    })
}

/// Relays the connections of a process until it exits. Returns its exit code and error output.
fn supervise(
    mut process: Process,
    application: &Application,
    database: Option<&PostgresClone>,
) -> io::Result<(i32, String)> {
    let started = std::time::Instant::now();
    let mut servers: BTreeMap<Socket, Upstream> = BTreeMap::new();
    let mut sessions: BTreeMap<Socket, ScriptSession> = BTreeMap::new();
    let mut stderr = String::new();

    loop {
        let now = Instant::from_micros(started.elapsed().as_micros() as u64);
        let wall = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        for effect in process.run(now, WallTime::from_micros(wall.as_micros() as u64)) {
            match effect {
                Effect::Connected { socket, address } => {
                    check_host(&address, application).map_err(io::Error::other)?;
                    if let Some(session) = database.and_then(|own| own.script_session(&address)) {
                        sessions.insert(socket, session);
                    }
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
                    let Some(server) = servers.get_mut(&socket) else { continue };
                    if let Some(session) = sessions.get_mut(&socket) {
                        let relayed = session.relay(&bytes)?;
                        server.send(&relayed.to_server);
                        process.send(socket, &relayed.to_script);
                    } else {
                        server.send(&bytes);
                    }
                }
                Effect::Closed { socket } => {
                    sessions.remove(&socket);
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
