//! Measures the line coverage of the protocol crates under the default sweeps, on one core.

use std::fs;
use std::path::PathBuf;

use anyhow::{Result, ensure};
use clap::Args;
use tests::root;

use crate::command;

const VARIANTS: [&str; 4] = ["2.5-zookeeper", "3.9-zookeeper", "3.9-kraft", "4.4-kraft"];

#[derive(Args)]
pub struct CoverageArgs {
    /// The duration of each of the four sweeps
    #[arg(long, value_name = "TIME", default_value = "150s")]
    time_limit: String,
    /// The directory containing llvm-profdata and llvm-cov, which must match the LLVM version in
    /// `rustc -vV` [default: where `rustup component add llvm-tools` installs them]
    #[arg(long, value_name = "DIRECTORY")]
    llvm_bin: Option<PathBuf>,
}

pub fn main(args: &CoverageArgs) -> Result<()> {
    let llvm = llvm_directory(args)?;
    let out = root().join("target/coverage");
    let rehearsal = out.join("release/rehearsal");
    let mut build = command::cargo_build(&root(), &out);
    build.env("RUSTFLAGS", "-C instrument-coverage");
    command::run(build.env("LLVM_PROFILE_FILE", out.join("build.profraw")))?;

    let merged = out.join("sweeps.profdata");
    let mut merge = command::new(llvm.join("llvm-profdata"));
    merge.args(["merge", "-sparse", "-o"]).arg(&merged);
    for kafka_variant in VARIANTS {
        let profile = out.join(format!("{kafka_variant}.profraw"));
        if profile.exists() {
            fs::remove_file(&profile)?;
        }
        let mut sweep = command::new(&rehearsal);
        sweep.env("LLVM_PROFILE_FILE", &profile).args(["sweep", "--kafka-version", kafka_variant]);
        sweep.args(["--jobs", "1", "--time-limit", &args.time_limit]);
        // A sweep that finds a violation still produces valid coverage data.
        command::run_accepting(&mut sweep, &[0, 1])?;
        merge.arg(profile);
    }
    command::run(&mut merge)?;

    let llvm_cov = |arguments: &str| {
        let mut llvm_cov = command::new(llvm.join("llvm-cov"));
        llvm_cov.current_dir(root()).args(arguments.split(' ')).arg(&rehearsal);
        llvm_cov.arg("--instr-profile").arg(&merged).args(["--sources", "broker", "coordinator"]);
        command::run(&mut llvm_cov)
    };
    llvm_cov("show --output-dir target/coverage/lines")?;
    llvm_cov("report --show-region-summary=false --show-branch-summary=false")?;
    println!("Execution counts by line: {}", out.join("lines").display());
    Ok(())
}

fn llvm_directory(args: &CoverageArgs) -> Result<PathBuf> {
    let directory = if let Some(directory) = &args.llvm_bin {
        std::path::absolute(directory)?
    } else {
        let libraries = command::read(command::new("rustc").args(["--print", "target-libdir"]))?;
        PathBuf::from(libraries.trim_end()).with_file_name("bin")
    };
    ensure!(
        directory.join("llvm-cov").exists(),
        "no llvm-cov in {}: run `rustup component add llvm-tools`, or pass --llvm-bin",
        directory.display()
    );
    Ok(directory)
}
