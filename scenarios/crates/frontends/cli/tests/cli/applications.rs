//! `rehearsal test` isolates an application from real clusters and keeps its secrets out of all
//! output files.

#![cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]

use std::io::ErrorKind;
use std::net::TcpListener;
use std::path::Path;

use super::{Finished, assert_has, command, run, scenario};

pub const SCENARIO: &str = r#"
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

/// Makes the first run fail, regardless of the application's behaviour.
pub const FAILING_TIMELINE: &str = r#"
[timeline]
steps = [{ at = "1s", do = "nothing" }]

[expect]
finally = ["kafka-1 is down"]
"#;

/// Runs the command and collapses whitespace in stdout, so that assertions do not depend on line
/// wrapping.
fn run_in(directory: &Path, args: &[&str], variables: &[(&str, &str)]) -> Finished {
    let finished = run(command(args).current_dir(directory).envs(variables.iter().copied()));
    Finished { out: finished.out.split_whitespace().collect::<Vec<_>>().join(" "), ..finished }
}

#[test]
fn a_program_reaches_external_addresses_only_with_the_real_clock() {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    listener.set_nonblocking(true).expect("the socket is open");
    let address = listener.local_addr().expect("the socket is bound");
    let (directory, file) = scenario(SCENARIO);
    let script = format!("echo invoice > /dev/tcp/127.0.0.1/{}\n", address.port());
    std::fs::write(directory.path().join("shop.sh"), script).expect("the file is writable");
    for args in [&["test", &file][..], &["run", &file, "--allow-commands"]] {
        let stopped = run_in(directory.path(), args, &[]);
        assert_eq!(listener.accept().err().map(|error| error.kind()), Some(ErrorKind::WouldBlock));
        assert_eq!(stopped.code, Some(2), "{}{}", stopped.out, stopped.err);
        let refused = format!("connections to localhost:{} were refused", address.port());
        assert_has(&stopped.out, &[&refused, "--dependency"]);
    }
    let real = run_in(directory.path(), &["test", &file, "--clock", "real"], &[]);
    assert_has(&real.err, &["not contained"]);
    listener.accept().expect("the program connects without the sandbox");
}

#[test]
fn secrets_stay_out_of_all_files_and_a_failure_can_still_be_replayed() {
    let (directory, file) = scenario(&format!("{SCENARIO}{FAILING_TIMELINE}"));
    let directory = directory.path();
    let script = r#"echo "using $* $API_TOKEN"
        [ "$2 $3" = "hunter-1 -phunter-2" ] && echo 'secrets accepted'"#;
    std::fs::write(directory.join("shop.sh"), script).expect("the file is writable");
    let mut variables = vec![("DB_PASSWORD", "hunter-2"), ("API_TOKEN", "hunter-3")];
    let program = ["--", "bash", "shop.sh", "--password", "hunter-1", "-phunter-2"];
    let reports = "--html report.html --junit report.xml --markdown report.md --verbose";
    let mut texts = Vec::new();
    // With `--save /dev/null`, the reports show the original command line instead of a file name.
    for options in [reports, &format!("{reports} --save /dev/null"), "--json"] {
        let options = options.split(' ').chain(["--reset", "true pg://me:hunter-4@db"]);
        let args: Vec<_> = ["test", &file].into_iter().chain(options).chain(program).collect();
        let failed = run_in(directory, &args, &variables);
        assert_eq!(failed.code, Some(1), "{}{}", failed.out, failed.err);
        assert_has(&failed.out, &["using --password ****** -p****** ******", "secrets accepted"]);
        texts.push(failed.out + &failed.err);
        for name in ["report.html", "report.xml", "report.md", "shop.failure.toml"] {
            texts
                .push(std::fs::read_to_string(directory.join(name)).expect("the file was written"));
        }
    }
    for text in &texts {
        assert_eq!(text.lines().find(|line| line.contains("hunter")), None);
    }
    let saved = texts.last().expect("the failure file");
    assert_has(saved, &["REHEARSAL_SECRET_1, DB_PASSWORD, REHEARSAL_SECRET_2"]);

    let replay = ["run", "shop.failure.toml", "--allow-commands"];
    let incomplete = run_in(directory, &replay, &variables);
    assert_has(&incomplete.out, &["REHEARSAL_SECRET_2 is not set"]);
    assert!(!incomplete.err.contains("matches the saved run"), "{}", incomplete.err);
    variables.extend([("REHEARSAL_SECRET_1", "hunter-1"), ("REHEARSAL_SECRET_2", "hunter-4")]);
    let replayed = run_in(directory, &replay, &variables);
    assert_eq!(replayed.code, Some(1), "{}", replayed.out);
    assert_has(&replayed.err, &["matches the saved run"]);
}

/// `rehearsal snapshot` serves as the Kafka client.
#[test]
fn an_options_file_enables_tls_and_sasl_for_a_hard_coded_address() {
    let options = "[application]\noutput = \"o\"\ntls = true\nusers = [\"alice:wonderland\"]\n";
    let (directory, file) = scenario(options);
    for (password, expected) in [("wonderland", "has a snapshot"), ("x", "authentication failed")] {
        let config = format!(
            "security.protocol=SASL_SSL\nssl.truststore.type=PEM\n\
             ssl.truststore.location=/rehearsal/ca.pem\nsasl.mechanism=PLAIN\n\
             sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \
             username=\"alice\" password=\"{password}\";\n"
        );
        std::fs::write(directory.path().join("client"), config).expect("the file is writable");
        let script = "\"$0\" snapshot --bootstrap-server kafka.example.com:9093 \
            --command-config client >/dev/null && echo has a snapshot";
        let args = ["test", &file, "--", "sh", "-c", script, env!("CARGO_BIN_EXE_rehearsal")];
        assert_has(&run_in(directory.path(), &args, &[]).out, &[expected]);
    }
}

#[test]
fn a_sample_that_does_not_match_its_schema_is_invalid_input() {
    let (directory, file) = scenario("[application]\ninput = \"i\"\nschema = \"a.proto\"\n");
    let schema = "message Order { optional int64 order_id = 1; }";
    std::fs::write(directory.path().join("a.proto"), schema).expect("the file is writable");
    let rejected = run_in(directory.path(), &["test", &file, "--", "true"], &[]);
    let expected =
        if cfg!(feature = "schemas") { ["sample 1", "'id'"] } else { ["a.proto", "--features"] };
    assert_has(&rejected.err, &expected);
}

#[test]
fn the_env_option_overrides_the_shell_for_the_application_and_its_reset() {
    let (directory, file) = scenario(SCENARIO);
    let options = ["test", &file, "--env", "DB=scratch", "--reset", "[ $DB = scratch ]"];
    let args = [&options[..], &["--", "sh", "-c", "echo uses $DB"]].concat();
    assert_has(&run_in(directory.path(), &args, &[("DB", "real")]).out, &["uses scratch"]);
}

#[test]
fn options_that_cannot_work_are_invalid_input() {
    let registry = "dependencies = ['registry://localhost']";
    for (options, expected) in [
        (format!("{registry}\nschema = 'a.avsc'"), "`schema-id` is missing"),
        (format!("{registry}\nkey-schema = 'a.avsc'"), "requires the embedded registry"),
        ("call-fault = { call = 'a: b', nth = 0, do = 'fail' }".to_owned(), "at least 1"),
    ] {
        let (directory, file) = scenario(&format!("[application]\ninput = 'i'\n{options}"));
        let rejected = run_in(directory.path(), &["test", &file, "--", "true"], &[]);
        assert_eq!(rejected.code, Some(3));
        assert_has(&rejected.err, &[expected]);
    }
}

#[test]
fn the_key_and_headers_of_an_options_file_apply_to_its_samples() {
    let (directory, file) = scenario(
        "[application]\ninput = 'i'\nkey = 'shared'\nheaders = ['a=b']\n\
         samples = ['first', { key = 'own', value = 'second' }]",
    );
    run_in(directory.path(), &["test", &file, "--save", "saved.toml", "--", "true"], &[]);
    let saved = std::fs::read_to_string(directory.path().join("saved.toml"));
    let saved = saved.expect("the file was written");
    let counts = ["\"shared\"", "\"own\"", "a=b"].map(|text| saved.matches(text).count());
    assert_eq!(counts, [1, 1, 2], "{saved}");
}
