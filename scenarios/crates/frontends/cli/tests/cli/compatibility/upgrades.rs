//! The frozen commands whose result has changed, each with the upgrade step that restores it.

pub struct Upgrade {
    pub release: &'static str,
    pub command: &'static str,
    /// The title of the step in `CHANGELOG.md`.
    pub step: &'static str,
    /// What a user changes by following the step.
    pub changes: &'static [Change],
}

pub enum Change {
    Edit {
        file: &'static str,
        old: &'static str,
        new: &'static str,
    },
    Command(&'static str),
    /// The user's script expects this exit code instead.
    ExitCode(i32),
    /// The old result was wrong, and cannot be restored. Only this exit code is checked.
    NewResult(i32),
}

const CONTRACT: Change = Change::Edit {
    file: "application/relay.toml",
    old: r#"ignore       = ["body.trace"]"#,
    new: r#"contract.outputs = [{ name = "billing: POST /invoices", varying = ["body.trace"] }]"#,
};

pub const UPGRADES: &[Upgrade] = &[
    Upgrade {
        release: "0c08d7ab",
        command: "explain saved/shrunk.toml",
        step: "Exit code of `explain`",
        changes: &[Change::ExitCode(1)],
    },
    Upgrade {
        release: "0c08d7ab",
        command: "sweep --combine sweep/slow-stop.sqlite --baseline sweep/baseline.txt --json",
        step: "Baselines of sweeps",
        changes: &[Change::Command("sweep --combine sweep/slow-stop.sqlite"), Change::NewResult(5)],
    },
    Upgrade {
        release: "0c08d7ab",
        command: "sweep sweep/slow-stop.toml --seeds 1..5 --baseline sweep/baseline.txt --json",
        step: "Baselines of sweeps",
        changes: &[Change::Command("sweep sweep/slow-stop.toml --seeds 1..5 --json")],
    },
    Upgrade {
        release: "92a7b0e8",
        command: "run scenarios/unlisted-outage.toml --quiet",
        step: "Unlisted outages",
        changes: &[Change::Edit {
            file: "scenarios/unlisted-outage.toml",
            old: "[expect]",
            new: "[expect]\noutage = []",
        }],
    },
    Upgrade {
        release: "92a7b0e8",
        command: "run scenarios/follower-never-rejoins.toml --quiet",
        step: "Recovery",
        changes: &[Change::Edit {
            file: "scenarios/follower-never-rejoins.toml",
            old: "[expect]",
            new: "[expect]\nrecovers = { within = '60s', nodes = 'zk-1, kafka-1, kafka-2' }",
        }],
    },
    Upgrade {
        release: "92a7b0e8",
        command: "run scenarios/client-metadata-lists-only-dead-brokers.toml --quiet",
        step: "Permitted failures to recover",
        changes: &[Change::Edit {
            file: "scenarios/client-metadata-lists-only-dead-brokers.toml",
            old: "recovers ",
            new: "recovery-phase ",
        }],
    },
    Upgrade {
        release: "92a7b0e8",
        command: "run saved/random-faults.toml --quiet",
        step: "Permitted failures to recover",
        changes: &[Change::Edit {
            file: "saved/random-faults.toml",
            old: "recovers ",
            new: "recovery-phase ",
        }],
    },
    Upgrade {
        release: "92a7b0e8",
        command: "run scenarios/lose-the-leader-with-acks-1.toml --quiet",
        step: "Outdated metadata",
        changes: &[Change::Edit {
            file: "scenarios/lose-the-leader-with-acks-1.toml",
            old: "isr(orders-0).size = 3 and leader-epoch(orders-0) = 0",
            new: "believed(isr(orders-0).size = 3 and leader-epoch(orders-0) = 0)",
        }],
    },
    Upgrade {
        release: "92a7b0e8",
        command: "learn lesson-with-picture --check --json",
        step: "Lesson pictures",
        changes: &[Change::Edit {
            file: "lesson-with-picture/one-of-three.lesson.toml",
            old: r#""work""#,
            new: r#"["work"]"#,
        }],
    },
    Upgrade {
        release: "92a7b0e8",
        command: "sweep --combine sweep/slow-stop.sqlite --json",
        step: "Sweeps",
        changes: &[Change::ExitCode(5)],
    },
    Upgrade {
        release: "92a7b0e8",
        command: "sweep sweep/slow-stop.toml --seeds 1..5 --database sweep/slow-stop.sqlite --resume \
            --json",
        step: "Slow restarts in sweeps",
        changes: &[Change::NewResult(0)],
    },
    Upgrade {
        release: "0c08d7ab",
        command: "sweep sweep/slow-stop.toml --seeds 1..5 --database sweep/slow-stop.sqlite --resume \
            --json",
        step: "Slow restarts in sweeps",
        changes: &[Change::NewResult(0)],
    },
    Upgrade {
        release: "92a7b0e8",
        command: "test application/relay.toml --points 1 --json",
        step: "Contracts",
        changes: &[CONTRACT],
    },
    Upgrade {
        release: "92a7b0e8",
        command: "test application/relay.toml --rate 10 --json",
        step: "Options of `test`",
        changes: &[
            CONTRACT,
            Change::Edit {
                file: "application/relay.toml",
                old: "records ",
                new: "rate = 10\nrecords ",
            },
            Change::Command("test application/relay.toml --json"),
        ],
    },
];
