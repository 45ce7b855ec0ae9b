//! Runs `server.c` as a hosted process in a simulated world.

use std::collections::BTreeSet;
use std::process::Command;
use std::rc::Rc;
use std::{fmt, fs};

use machine::{Context, Duration, Event, Input, Instant, Level, Machine};
use world::{DiskFault, Fault, HostSpec, NodeId, World};

use super::harness::{compile_file, sandbox};
use crate::hosted::{Host, HostedProcess, Mounts, Snapshot, SnapshotFile};
use crate::{Activity, Sandbox};

#[derive(Clone, Debug)]
struct Line(String);

impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl Event for Line {
    fn level(&self) -> Level {
        Level::Info
    }
}

struct Node(Option<HostedProcess>);

impl Machine for Node {
    type Event = Line;
    type View = ();

    fn handle(&mut self, input: Input, cx: &mut Context<'_, Line>) {
        let mut lines = Vec::new();
        let process = self.0.as_mut().expect("the process has started");
        let result = process.handle(input, cx, &mut |activity, _| {
            if let Activity::Printed(line) = activity {
                lines.push(Line(line.clone()));
            }
        });
        lines.into_iter().for_each(|line| cx.emit(line));
        if let Err(end) = result {
            cx.exit(0, &format!("{end:?}"));
        }
    }

    fn wake_at(&self) -> Option<Instant> {
        self.0.as_ref()?.wake_at()
    }

    fn view(&self) {}
}

struct Program {
    sandbox: Rc<Sandbox>,
    path: String,
}

impl Program {
    fn compile() -> Self {
        let sandbox = sandbox();
        Self { path: compile_file("server.c", &sandbox, &["-w"]), sandbox: sandbox.into() }
    }

    /// Starts the program on a new host that is named after its behaviour.
    fn start(&self, world: &mut World<Node>, behaviour: &'static str) -> NodeId {
        let sandbox = self.sandbox.clone();
        let path = self.path.clone();
        let host = Host {
            known_names: vec!["serve".to_owned()],
            mounts: Mounts::new([]).into(),
            ..Host::default()
        };
        boot(world, behaviour, move || {
            let mut command = Command::new(&path);
            command.arg(behaviour);
            HostedProcess::spawn(command, host.clone(), &sandbox).expect("the program starts")
        })
    }
}

fn boot(
    world: &mut World<Node>,
    name: &str,
    start: impl Fn() -> HostedProcess + 'static,
) -> NodeId {
    let host = world.add_host(HostSpec::simple(name));
    let node = world.add_node(name, host, move |_| Node(Some(start())));
    world.apply(&Fault::Boot { node });
    node
}

/// Returns the lines that are printed within the next `millis` milliseconds.
fn run(world: &mut World<Node>, millis: u64) -> Vec<String> {
    let end = world.now() + Duration::from_millis(millis);
    let mut lines = Vec::new();
    while let Some(step) = world.step_until(end) {
        assert_eq!(step.panicked, None);
        lines.extend(step.events.iter().map(Line::to_string));
    }
    world.advance_to(end);
    lines
}

#[test]
fn random_file_operations_give_the_same_results_as_on_linux() {
    let program = Program::compile();
    let native = program.sandbox.command(program.path.as_ref()).arg("files").output();
    let native = String::from_utf8(native.expect("the program runs").stdout).expect("ASCII");
    let mut world = World::new(1);
    program.start(&mut world, "files");
    let hosted = run(&mut world, 10_000);
    for (index, line) in native.lines().enumerate() {
        assert_eq!(hosted[index], line, "after {:?}", &hosted[index.saturating_sub(12)..index]);
    }
    assert!(native.lines().count() > 3_000);
}

#[test]
fn a_power_loss_can_drop_only_unsynced_writes_and_a_kill_drops_none() {
    let program = Program::compile();
    let survivors = |seed, is_power_loss| {
        let mut world = World::new(seed);
        let node = program.start(&mut world, "store");
        run(&mut world, 2_000);
        let host = world.host_of(node);
        world.apply(&if is_power_loss { Fault::PowerLoss { host } } else { Fault::Kill { node } });
        world.apply(&Fault::Restart { node });
        run(&mut world, 500).concat()
    };
    let over_seeds = |is_power_loss| {
        Vec::from_iter(BTreeSet::from_iter((1..8).map(|seed| survivors(seed, is_power_loss))))
    };
    assert_eq!(over_seeds(false), ["log=synced+dirty index=entry"]);
    assert_eq!(over_seeds(true), ["log=synced index=entry", "log=synced+dirty index=entry"]);
}

#[test]
fn disk_faults_fail_or_block_system_calls() {
    let program = Program::compile();
    for (fault, expected) in [
        (DiskFault::FailWrites, Some("write Input/output error")),
        (DiskFault::Full { free_bytes: 0 }, Some("write No space left on device")),
        (DiskFault::FailSyncs, Some("fsync Input/output error")),
        (DiskFault::Stall, None),
    ] {
        let mut world = World::new(1);
        let node = program.start(&mut world, "store");
        run(&mut world, 500);
        world.apply(&Fault::Disk { node, fault });
        let lines = run(&mut world, 5_000);
        assert_eq!(lines.iter().map(String::as_str).find(|line| *line != "write 6"), expected);
        if expected.is_none() {
            world.apply(&Fault::Disk { node, fault: DiskFault::Resume });
            assert_eq!(run(&mut world, 500), ["write 6", "fsync 0"]);
        }
    }
}

#[test]
fn a_connection_is_refused_by_a_dead_process_and_times_out_on_a_dead_host() {
    let program = Program::compile();
    let mut world = World::new(1);
    let server = program.start(&mut world, "serve");
    world.apply(&Fault::Kill { node: server });
    let client = program.start(&mut world, "send");
    assert_eq!(run(&mut world, 100), ["connect Connection refused"]);
    world.apply(&Fault::PowerLoss { host: world.host_of(server) });
    world.apply(&Fault::Restart { node: client });
    assert!(run(&mut world, 60_000).is_empty());
    assert_eq!(run(&mut world, 120_000), ["connect Connection timed out"]);
}

#[test]
fn a_sender_blocks_while_its_peer_is_paused() {
    let program = Program::compile();
    let mut world = World::new(1);
    let node = program.start(&mut world, "serve");
    program.start(&mut world, "send");
    assert_eq!(run(&mut world, 500), ["connect 0"]);
    world.apply(&Fault::Pause { node });
    assert!(run(&mut world, 10_000).is_empty());
    world.apply(&Fault::Resume { node });
    assert_eq!(run(&mut world, 10_000), ["sent", "received 2000000"]);
}

#[test]
fn the_real_host_is_hidden_and_an_unsupported_call_ends_the_process() {
    let mut world = World::new(1);
    let node = Program::compile().start(&mut world, "probe");
    let expected = [
        "program No such file or directory",
        "status No such file or directory",
        "library time 1577836800",
        "library write Read-only file system",
        "path 0",
        "user 1000",
        "fork Function not implemented",
    ];
    assert_eq!(run(&mut world, 100), expected);
    assert_eq!(world.exit_of(node), Some((0, r#"Escaped("starts another program")"#)));
}

fn snapshot_before_input(program: &Program) -> Rc<Snapshot> {
    let mut world = World::new(1);
    let node = program.start(&mut world, "input");
    assert!(run(&mut world, 100).is_empty());
    let process = world.machine_mut(node).and_then(|node| node.0.take());
    Rc::new(process.expect("the process waits for input").into_snapshot())
}

fn output_of_copy(snapshot: &Rc<Snapshot>, seed: u64, input: &'static str) -> String {
    let mut world = World::new(seed);
    let snapshot = snapshot.clone();
    let host = Host { input: input.into(), ..Host::default() };
    let node = boot(&mut world, "copy", move || snapshot.start(host.clone()).expect("a copy"));
    let lines = run(&mut world, 100);
    assert_eq!(world.exit_of(node), Some((0, "Exited(0)")));
    lines.concat()
}

#[test]
fn copies_of_a_snapshot_continue_with_their_own_input_and_seed() {
    let program = Program::compile();
    let snapshot = snapshot_before_input(&program);
    let output = |seed, input| output_of_copy(&snapshot, seed, input);
    assert!(output(1, "b\n").ends_with(" b"));
    assert_eq!(output(1, "a\n"), output(1, "a\n"));
    assert_ne!(output(1, "a\n"), output(2, "a\n"));
}

#[test]
fn a_saved_snapshot_behaves_like_the_original_and_is_rejected_after_any_change() {
    let program = Program::compile();
    let command = || {
        let mut command = Command::new(&program.path);
        command.arg("input");
        command
    };
    let directory = program.sandbox.dir().join("snapshots");
    let file = SnapshotFile::new(directory.clone(), &command(), &Host::default(), "");
    let file = file.expect("/proc is readable");
    let original = snapshot_before_input(&program);
    let expected = output_of_copy(&original, 1, "a\n");
    file.save(&original).expect("the snapshot is saved");
    let restored = file.restore(command(), &program.sandbox).expect("the snapshot is restored");
    for snapshot in [original, Rc::new(restored)] {
        assert_eq!(output_of_copy(&snapshot, 1, "a\n"), expected);
    }

    let saved = fs::read_dir(directory).expect("a directory").flatten().next().expect("a file");
    for (path, reason) in [(program.path.clone().into(), "out of date"), (saved.path(), "damaged")]
    {
        let mut bytes = fs::read(&path).expect("the file is readable");
        bytes[1_000] ^= 1;
        fs::write(&path, bytes).expect("the file is writable");
        let error = file.restore(command(), &program.sandbox).err().map(|error| error.to_string());
        assert_eq!(error, Some(format!("the snapshot is {reason}")));
    }
}
