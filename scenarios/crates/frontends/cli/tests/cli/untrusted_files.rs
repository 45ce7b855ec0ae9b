//! A file from someone else cannot run commands, read the user's data or exhaust memory.
//! `hostile_strings` covers the text that such a file passes to outputs.

use std::fs;
use std::path::PathBuf;

use crate::{Finished, assert_has, command, run};

const CLUSTER: &str = "name = 'x'\nduration = '10s'\n[cluster]\ncontrollers = 1\nbrokers = 1\n\
    topics = [{ name = 'orders' }]\n";
const COMPOSE: &str = "services:\n  k:\n    image: apache/kafka:4.1.0\n";
const MSK: &str = "resource \"aws_msk_cluster\" \"c\" {\nkafka_version = \"3.9.x\"\n\
    number_of_broker_nodes = 3\n}\n";

/// A working directory whose parent contains the file `private.env`.
struct Project(tempfile::TempDir);

impl Project {
    fn with(files: &[(&str, &str)]) -> Self {
        let project = Self(tempfile::tempdir().expect("a temporary directory"));
        fs::create_dir_all(project.path(".git")).expect("the directory is writable");
        for (name, text) in files.iter().chain(&[("../private.env", "hunter2")]) {
            let path = project.path(name);
            fs::create_dir_all(path.with_file_name("")).expect("the directory is writable");
            fs::write(path, text).expect("the directory is writable");
        }
        project
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join("project").join(name)
    }

    /// Runs a command that must exit with `code`, and returns all its output as one line.
    #[track_caller]
    fn run(&self, line: &str, variables: &[(&str, &str)], code: i32) -> String {
        let words = shlex::split(line).expect("the quotes are balanced");
        let mut command = command(&[]);
        command.args(words).current_dir(self.path("")).envs(variables.iter().copied());
        let Finished { code: actual, out, err } = run(&mut command);
        assert_eq!(actual, Some(code), "{line}: {out}{err}");
        (out + &err).split_whitespace().collect::<Vec<_>>().join(" ")
    }
}

fn msk_with_topic(name: &str) -> String {
    format!(
        "{MSK}resource \"kafka_topic\" \"t\" {{\nname = {name}\npartitions = 1\nreplication_factor = 1\n}}\n"
    )
}

#[test]
fn commands_run_only_when_they_are_allowed() {
    let application = "[application]\nname = 'a'\ncommand = ['false']\ninput = 'orders'\n\
        clock = 'real'\nreset = 'touch ran; false'\nenv = ['PASSWORD=$(touch hidden)']";
    let project = Project::with(&[("s.toml", &format!("{CLUSTER}{application}"))]);
    for name in
        ["run", "run --chaos", "explain", "accept --dry-run", "sweep", "shrink", "confirm", "ui"]
    {
        let refusal = project.run(&format!("{name} s.toml"), &[], 3);
        assert_has(&refusal, &["`touch ran; false`", "touch hidden", "--allow-commands"]);
    }
    assert_has(&project.run("check s.toml", &[], 0), &["W0613", "`touch ran; false`"]);
    fs::write(
        project.path("options.toml"),
        application.replace("'touch ran; false'", "\"#\\nid\""),
    )
    .expect("ours");
    assert_has(
        &project.run("check options.toml", &[], 0),
        &["`#\\nid`", "without containment", "warning[W0613]"],
    );
    project.run("check s.toml --settings", &[], 0);
    assert!(!project.path("ran").exists());
    project.run("run s.toml --allow-commands", &[], 2);
    assert!(project.path("ran").exists());
}

#[test]
fn invalid_names_addresses_and_values_are_rejected() {
    let snapshot = "rehearsal-snapshot: 2\nkafka-version: '4.1'\ncontrollers: [{ id: 9 }]\n\
        brokers: [{ id: 1, address: '-oProxyCommand=id:9092' }]";
    let load =
        "[[clients]]\nid = 'p'\nproduce = { topic = 'orders', records = 99999, bytes = 99999 }";
    for (name, text, error) in [
        ("main.tf", msk_with_topic("\"a$(id)\""), "invalid topic name"),
        ("compose.yml", COMPOSE.replace(" k:", " k;id:"), "invalid name `k;id`"),
        ("snapshot.yaml", snapshot.to_owned(), "invalid address"),
        ("s.toml", format!("{CLUSTER}kafka-config.broker.rack = \"a\\nb=c\""), "line break"),
        ("s.toml", format!("{CLUSTER}{load}"), "do not fit"),
    ] {
        assert_has(
            &Project::with(&[(name, &text)]).run(&format!("check {name}"), &[], 3),
            &[error],
        );
    }
}

#[test]
fn files_outside_the_project_are_read_only_when_they_are_allowed() {
    let project = Project::with(&[
        ("parent/main.tf", &msk_with_topic("file(\"../../private.env\")")),
        ("linked/main.tf", &msk_with_topic("file(\"../link\")")),
        ("git/main.tf", &msk_with_topic("file(\"../.git/config\")")),
        (".git/config", "hunter2"),
        ("compose.yml", &format!("{COMPOSE}    env_file: ../private.env")),
        ("s.toml", "name = 'x'\nduration = '9s'\ncluster.from = ['../private.env']"),
    ]);
    std::os::unix::fs::symlink("../private.env", project.path("link")).expect("it is writable");
    for line in [
        "check parent/main.tf",
        "check linked/main.tf",
        "check git/main.tf",
        "check compose.yml",
        "run s.toml",
        "what-if s.toml",
    ] {
        let refusal = project.run(line, &[], 3);
        assert!(refusal.contains("--allow-read") && !refusal.contains("hunter2"), "{refusal}");
    }
    assert_has(&project.run("check linked/main.tf --allow-read ..", &[], 0), &["hunter2"]);

    fs::write(project.path("../home.tf"), msk_with_topic("file(\"private.env\")")).expect("ours");
    let home = project.0.path().to_string_lossy();
    assert_has(&project.run("check ../home.tf", &[("HOME", &home)], 3), &["--allow-read"]);
}

#[test]
fn a_secret_from_the_environment_is_masked_or_rejected() {
    let project = Project::with(&[
        ("compose.yml", &format!("{COMPOSE}    restart: $CI_JOB_JWT")),
        ("main.tf", &(msk_with_topic("var.CI_JOB_JWT") + "variable CI_JOB_JWT {}\n")),
    ]);
    for (line, code, expected) in [
        ("check compose.yml --json", 0, "******"),
        ("check main.tf", 3, "a secret: TF_VAR_CI_JOB_JWT"),
    ] {
        let output =
            project.run(line, &[("CI_JOB_JWT", "hunter2"), ("TF_VAR_CI_JOB_JWT", "hunter2")], code);
        assert!(output.contains(expected) && !output.contains("hunter2"), "{output}");
    }
    assert_has(&project.run("check main.tf --env TF_VAR_CI_JOB_JWT=public", &[], 0), &["public"]);
}

#[test]
#[ignore = "full suite"]
fn every_kind_of_expansion_is_limited() {
    /// Defines `a0` as 100 kB of text, and each further variable as 30 times the previous one.
    fn chain(definition: &str, reference: &str) -> String {
        let mut text = definition.replace("NAME", "a0").replace("VALUE", &"x".repeat(100_000));
        for level in 1..=3 {
            let value = reference.replace("NAME", &format!("a{}", level - 1)).repeat(30);
            text += &definition.replace("NAME", &format!("a{level}")).replace("VALUE", &value);
        }
        text
    }
    let variables = chain("NAME=VALUE\n", "${NAME}");
    let locals = chain("locals { NAME = \"VALUE\" }\n", "${local.NAME}");
    let inventory = "kafka_controller: { hosts: { c: } }\nkafka_broker:\n  hosts: { k: }\n  vars:\n    \
        kafka_broker_custom_properties: { broker.rack: '{{ a3 }}' }\n";
    let inventory = inventory.to_owned() + &chain("    NAME: 'VALUE'\n", "{{ NAME }}");
    let cases: [&[(&str, &str)]; 5] = [
        &[("compose.yml", COMPOSE), (".env", &variables)],
        &[("compose.yml", &format!("{COMPOSE}    env_file: k.env")), ("k.env", &variables)],
        &[("compose.yml", &(chain("x-NAME: &NAME [VALUE]\n", "*NAME,") + COMPOSE))],
        &[("main.tf", &(msk_with_topic("local.a3") + &locals))],
        &[("hosts.yml", &inventory)],
    ];
    for files in cases {
        let refusal = Project::with(files).run(&format!("check {}", files[0].0), &[], 3);
        assert_has(&refusal, &["expand to more than 64 MiB"]);
    }
}

#[test]
#[ignore = "full suite"]
fn a_run_that_exceeds_the_memory_limit_is_inconclusive() {
    // The second client is still in its outage when the run is stopped.
    let rest = "[[clients]]\nid = 'p'\nproduce = { topic = 'orders', rate = '100/s', keys = 9, bytes = 99999 }\n\
        [[clients]]\nid = 'q'\nproduce = { topic = 'orders' }\n\
        [timeline]\nsteps = [{ at = '1s', do = 'isolate', nodes = 'q', for = '1h' }]\n\
        [expect]\nfinally = ['acked(q) > 0']";
    let project = Project::with(&[("s.toml", &(CLUSTER.replace("10s", "2h") + rest))]);
    let report = project.run("run s.toml", &[("REHEARSAL_MEMORY_LIMIT", "80MiB")], 2);
    assert_has(&report, &["INCONCLUSIVE x", "memory limit of 80 MiB"]);
    project.run("run s.toml", &[("REHEARSAL_MEMORY_LIMIT", "much")], 3);
}

#[test]
#[ignore = "full suite"]
fn an_analysis_draws_no_conclusion_from_a_run_that_exceeds_the_memory_limit() {
    let load = "[[clients]]\nid = 'p'\nproduce = { topic = 'orders', rate = '100/s', keys = 9, bytes = 99999 }";
    let project = Project::with(&[("s.toml", &(CLUSTER.replace("10s", "2h") + load))]);
    for line in ["accept s.toml --dry-run", "explain s.toml", "shrink s.toml", "run s.toml --twice"]
    {
        let report = project.run(line, &[("REHEARSAL_MEMORY_LIMIT", "1MiB")], 2);
        assert_has(&report, &["INCONCLUSIVE", "memory limit"]);
    }
}

#[test]
fn confirm_starts_unconfined_processes_only_on_request() {
    let project = Project::with(&[("s.toml", &format!("{CLUSTER}catch-up-time = '1s'"))]);
    for options in ["", "--keep kept", "--record recording"] {
        let refusal = project.run(&format!("confirm s.toml {options}"), &[], 3);
        assert_has(&refusal, &["--wall-clock"]);
    }
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[test]
fn scripts_share_the_private_files_of_the_application() {
    let project = Project::with(&[("state", "real"), ("notes", "real")]);
    let line = "test --input orders --reset 'rm $PWD/notes; echo private > state' \
        --results 'echo copy >> state' -- sh -c 'echo seen: $(ls; cat state); exit 1'";
    assert_has(&project.run(line, &[], 2), &["seen: state private copy"]);
    for name in ["state", "notes"] {
        assert_eq!(fs::read_to_string(project.path(name)).expect("the file exists"), "real");
    }
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[test]
fn a_remote_host_needs_an_option() {
    let project = Project::with(&[]);
    let dependency = "--dependency postgres://localhost:5432=db.invalid:5432";
    for (options, code, expected) in [
        (dependency, 3, "--allow-host db.invalid"),
        (&format!("{dependency} --allow-host other.invalid"), 3, "--allow-host db.invalid"),
        (&format!("{dependency} --allow-host db.invalid --reset false"), 2, "exit code 1"),
        ("--reset 'bash -c \"read < /dev/tcp/db.invalid/1\"'", 2, "--allow-host db.invalid"),
    ] {
        let line = format!("test --input orders {options} -- true");
        assert_has(&project.run(&line, &[], code), &[expected]);
    }
}

#[test]
fn a_link_in_an_output_directory_is_not_followed() {
    let project = Project::with(&[("main.tf", MSK)]);
    std::os::unix::fs::symlink("../escaped", project.path("configs.sh")).expect("it is writable");
    assert_has(&project.run("what-if main.tf --fix .", &[], 3), &["symbolic link"]);
    assert!(!project.path("../escaped").exists());
}

#[test]
fn a_quoted_value_in_an_env_file_may_span_lines() {
    let compose = format!("{COMPOSE}    restart: ${{POLICY}}");
    let variables = "POLICY=always\nKEY=\"first\nPOLICY=hunter2\nlast\"\n";
    let project = Project::with(&[("compose.yml", &compose), (".env", variables)]);
    assert!(!project.run("check compose.yml --json", &[], 0).contains("hunter2"));
}

#[test]
fn an_error_does_not_reveal_a_secret() {
    for (name, text) in [
        ("scenario.toml", "x = \"postgres://u:a\"LEAK@h/db\"\n"),
        ("scenario.toml", &format!("{CLUSTER}password = [\n'LEAK']\nunknown = 1\n")),
        (
            "pod.yaml",
            "apiVersion: v1\nkind: Pod\nenv:\n- name: KEY_PASSWORD\n  value: \"LEAK\" x\n",
        ),
        ("compose.yml", &format!("{COMPOSE}    key: |\n    LEAK\n    LEAK\n")),
        ("compose.yml", &format!("{COMPOSE}    environment: {{ A_PASSWORD: 'a${{LEAK' }}\n")),
        ("scenario.toml", &format!("{CLUSTER}password = \"a\nLEAK\nLEAK\"\n")),
    ] {
        let output = Project::with(&[(name, text)]).run(&format!("check {name}"), &[], 3);
        assert!(output.contains(&format!("{name}:")) && !output.contains("LEAK"), "{output}");
    }
}

#[test]
fn a_misspelt_key_in_a_snapshot_is_an_error() {
    let snapshot = "rehearsal-snapshot: 2\nkafka-version: '4.1'\nbrokers: [{ id: 1 }]\n\
        controllers: [{ id: 2 }]\nsetings: { min.insync.replicas: 2 }\n";
    let output = Project::with(&[("cluster.yaml", snapshot)]).run("check cluster.yaml", &[], 3);
    assert_has(&output, &["cluster.yaml:5:1", "did you mean `settings`?"]);
}
