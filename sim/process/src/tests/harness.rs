//! Runs a shell script against an echo server, which closes a connection after a `!`.

use std::process::Command;

use machine::{Duration, Instant, WallTime};

use crate::{Clock, Effect, Launch, Ports, Process, Sandbox};

pub const CLOCKS: &[Clock] = if cfg!(all(feature = "simulated-clock", target_arch = "x86_64")) {
    &[Clock::Real, Clock::Simulated]
} else {
    &[Clock::Real]
};

/// Compiles `program.c` into the sandbox, and returns its path.
pub fn compile(sandbox: &Sandbox, options: &[&str]) -> String {
    compile_file("program.c", sandbox, options)
}

pub fn compile_file(name: &str, sandbox: &Sandbox, options: &[&str]) -> String {
    let path = sandbox.dir().join("program").display().to_string();
    let source = &format!("{}/src/tests/{name}", env!("CARGO_MANIFEST_DIR"));
    let status = Command::new("cc").args([source, "-pthread", "-o", &path]).args(options).status();
    assert!(status.expect("a C compiler is installed").success());
    path
}

pub fn sandbox() -> Sandbox {
    Sandbox::new().expect("a temporary directory can be created")
}

pub fn launch(clock: Clock, seed: u64, command: &[&str]) -> Launch {
    let ports = Ports::open(clock, 2).expect("free ports are available");
    let variables = vec![("PORT".to_owned(), ports.numbers()[1].to_string())];
    Launch {
        command: command.iter().map(|&word| word.to_owned()).collect(),
        variables,
        ports,
        first_report_delay: None,
        on_file_change: Box::new(|_, _| None),
        seed,
        cancellation: Default::default(),
    }
}

pub struct Harness {
    pub process: Process,
    pub now: Instant,
    pub effects: Vec<Effect>,
}

impl Harness {
    pub fn new(sandbox: &Sandbox, launch: Launch) -> Self {
        let process = Process::spawn(launch, sandbox).expect("the program is executable");
        Self { process, now: Instant::ZERO, effects: Vec::new() }
    }

    pub fn script(sandbox: &Sandbox, clock: Clock, script: &str) -> Self {
        Self::new(sandbox, launch(clock, 1, &["sh", "-c", script]))
    }

    /// Runs the process once at the current time.
    pub fn run(&mut self) {
        for effect in self.process.run(self.now, WallTime::from_micros(self.now.as_micros())) {
            if let Effect::Sent { socket, bytes } = &effect {
                self.process.send(*socket, bytes);
                if bytes.ends_with(b"!") {
                    self.process.close(*socket);
                }
            }
            self.effects.push(effect);
        }
    }

    pub fn run_until(&mut self, is_done: impl Fn(&Self) -> bool) {
        self.run();
        while !is_done(self) {
            let wake_at = self.process.wake_at();
            self.now = wake_at.unwrap_or_else(|| panic!("stuck after {:?}", self.effects.last()));
            assert!(self.now < Instant::ZERO + Duration::from_secs(120), "the program timed out");
            self.run();
        }
    }

    pub fn run_until_printed(&mut self, line: &str) {
        self.run_until(|harness| harness.lines().contains(&line));
    }

    /// Runs the process to completion. Returns the exit code, or the reason it could not be
    /// simulated.
    pub fn finish(&mut self) -> Result<i32, String> {
        let end = |harness: &Self| match harness.effects.last()? {
            Effect::Exited { code } => Some(Ok(*code)),
            Effect::Escaped(reason) => Some(Err(reason.clone())),
            _ => None,
        };
        self.run_until(|harness| end(harness).is_some());
        end(self).expect("the program has exited")
    }

    pub fn lines(&self) -> Vec<&str> {
        let lines = self.effects.iter().filter_map(|effect| match effect {
            Effect::Printed(line) => Some(line.as_str()),
            _ => None,
        });
        lines.collect()
    }
}
