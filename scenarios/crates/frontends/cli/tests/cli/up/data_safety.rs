//! Tests that `up` never destroys the records in its data directory.

use std::path::Path;
use std::process::Command;

use super::*;

/// Runs `up` until it exits, with a limit on the size of files, in blocks of 512 bytes. Unlike a
/// full disk, this needs no privileges. A write beyond the limit is partial, and then fails.
fn up_with_file_size_limit(blocks: u32, options: &str, data: &Path) -> crate::Finished {
    let script =
        format!("trap '' XFSZ; ulimit -f {blocks}; exec \"$0\" up {options} --data \"$1\"");
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", &script, env!("CARGO_BIN_EXE_rehearsal")]).arg(data);
    run(shell.env("XDG_CACHE_HOME", data))
}

#[test]
fn an_io_error_stops_the_cluster_and_keeps_its_records() {
    for servers in ["--controllers 1", "--zookeepers 1"] {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let data = directory.path().canonicalize().expect("the directory exists");
        let options = format!("{servers} --brokers 1 --topic orders");
        let up = Up::start(&options, &data);
        assert_eq!(produce(up.broker()), 0);
        drop(up);

        // With no block, recovery fails. With one, the first append to the metadata log does.
        for blocks in [0, 1] {
            let output = up_with_file_size_limit(blocks, &options, &data);
            assert_eq!(output.code, Some(3), "{}", output.err);
            let problem = format!("the data directory `{}` has an I/O error", data.display());
            assert_has(&output.err, &[&problem, "File too large"]);
        }
        let up = Up::start(&options, &data);
        assert_eq!(produce(up.broker()), 1, "{servers}: the first record survived");
    }
}

fn ctl(up: &Up, line: &str) -> String {
    let output = run(command(&["ctl", "--url", up.printed("control")]).args(line.split(' ')));
    assert_eq!(output.code, Some(0), "{line}: {}", output.err);
    output.out.trim().to_owned()
}

#[test]
fn records_that_a_replica_truncates_are_saved() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let up = Up::start("--controllers 1 --brokers 2 --topic orders", directory.path());
    let address = leader(up.broker());
    let (old, new) =
        if address == up.broker() { ("kafka-1", "kafka-2") } else { ("kafka-2", "kafka-1") };

    // The follower's last fetch can return one record, but not the one after it.
    ctl(&up, &format!("pause {new}"));
    for value in ["first", "only on the old leader"] {
        let request = ProduceRequest { acks: 1, ..produce_request(batch_of(value)) };
        send_request(&address, request, 8);
    }
    for action in [format!("kill {old}"), format!("expire-session {old}"), format!("resume {new}")]
    {
        ctl(&up, &action);
    }
    ctl(&up, &format!("restart {old}"));
    ctl(&up, "wait");

    let copies = directory.path().join(old).join("truncated/kafka/orders-0");
    let copy = std::fs::read_dir(copies).expect("there is a copy").flatten().next();
    let bytes = std::fs::read(copy.expect("there is a copy").path()).expect("it is readable");
    assert_has(&String::from_utf8_lossy(&bytes), &["only on the old leader"]);
}
