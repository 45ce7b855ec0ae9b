//! `rehearsal test` keeps a program away from real clusters, and its secrets out of all files.

#![cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]

use std::io::ErrorKind;
use std::net::TcpListener;
use std::path::Path;

use super::{Finished, assert_has, command, run, scenario};

const SCENARIO: &str = r#"
name = "shop"
duration = "10s"

[cluster]
controllers = 1
brokers = 1
topics = [{ name = "invoices", partitions = 1, replication-factor = 1 }]

[application]
name = "shop"
output = "invoices"
command = ["bash", "shop.sh"]
"#;

/// The output has single spaces, so that assertions do not depend on line wrapping.
fn run_in(directory: &Path, args: &[&str], variables: &[(&str, &str)]) -> Finished {
    let finished = run(command(args).current_dir(directory).envs(variables.iter().copied()));
    Finished { out: finished.out.split_whitespace().collect::<Vec<_>>().join(" "), ..finished }
}

#[test]
fn only_an_explicit_option_lets_a_program_reach_an_outside_address() {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    listener.set_nonblocking(true).expect("it is a socket");
    let address = listener.local_addr().expect("it is bound");
    let (directory, file) = scenario(SCENARIO);
    let script = format!("echo invoice > /dev/tcp/127.0.0.1/{}\n", address.port());
    std::fs::write(directory.path().join("shop.sh"), script).expect("it is writable");
    for subcommand in ["test", "run"] {
        let stopped = run_in(directory.path(), &[subcommand, &file], &[]);
        assert_eq!(listener.accept().err().map(|error| error.kind()), Some(ErrorKind::WouldBlock));
        assert_eq!(stopped.code, Some(2), "{}{}", stopped.out, stopped.err);
        let connects = format!("connects to {address}");
        assert_has(&stopped.out, &[&connects, "--bootstrap-variable", "--clock real"]);
    }
    run_in(directory.path(), &["test", &file, "--clock", "real"], &[]);
    listener.accept().expect("the unconfined program has connected");
}
