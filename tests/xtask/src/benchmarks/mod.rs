//! Measures every table of `docs/explanation/benchmarks.md` in one run, and then writes them all.

mod builds;
mod clusters;
mod local_cluster;
mod runs;
mod web;

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use clap::Args;
use clap::builder::PossibleValuesParser;
use tests::root;

use crate::command;

const PAGE: &str = "docs/explanation/benchmarks.md";

/// Measures a table with this `rehearsal` executable, and returns it as Markdown.
type Measure = fn(&Path) -> Result<String>;

/// In the page, each table follows a comment with its name, and ends at the next empty line.
const TABLES: [(&str, Measure); 8] = [
    ("machine", machine),
    ("web", web::table),
    ("runs", runs::simulations),
    ("clusters", clusters::analyses),
    ("plans", clusters::plans),
    ("real-programs", runs::real_programs),
    ("local-cluster", local_cluster::table),
    ("builds", builds::table),
];

#[derive(Args)]
pub struct BenchmarksArgs {
    /// Print only this table, and leave the page as it is
    #[arg(long, value_parser = PossibleValuesParser::new(TABLES.map(|(name, _)| name)))]
    only: Option<String>,
    /// Measure this executable instead of a release build of the workspace
    #[arg(long, value_name = "FILE")]
    rehearsal: Option<PathBuf>,
}

pub fn main(args: BenchmarksArgs) -> Result<()> {
    let rehearsal = match args.rehearsal {
        Some(file) => file.canonicalize().with_context(|| file.display().to_string())?,
        None => command::build_rehearsal(&root())?,
    };
    let mut measured = Vec::new();
    for (name, measure) in TABLES {
        if args.only.as_ref().is_none_or(|only| only == name) {
            eprintln!("measuring {name}");
            let table = measure(&rehearsal)?;
            println!("{table}");
            measured.push((name, table));
        }
    }
    if args.only.is_none() {
        let mut page = fs::read_to_string(root().join(PAGE))?;
        for (name, table) in measured {
            page = with_table(&page, name, &table)?;
        }
        fs::write(root().join(PAGE), page)?;
    }
    Ok(())
}

fn with_table(page: &str, name: &str, table: &str) -> Result<String> {
    let marker = format!("<!-- {name} -->\n\n");
    let (before, rest) =
        page.split_once(&marker).with_context(|| format!("{PAGE} has no table `{name}`"))?;
    let after = rest.find("\n\n").map_or("", |end| &rest[end + 1..]);
    Ok(format!("{before}{marker}{table}{after}"))
}

/// Formats a Markdown table.
fn markdown<const N: usize>(header: [&str; N], rows: &[[String; N]]) -> String {
    let mut text = format!("| {} |\n{}|\n", header.join(" | "), "|---".repeat(N));
    text.extend(rows.iter().map(|row| format!("| {} |\n", row.join(" | "))));
    text
}

fn machine(rehearsal: &Path) -> Result<String> {
    let first_line = |program: &Path| -> Result<String> {
        let version = command::read(&mut command::in_root(program, "--version"))?;
        Ok(version.lines().next().unwrap_or_default().to_owned())
    };
    let processors = fs::read_to_string("/proc/cpuinfo")?;
    let model =
        processors.lines().find_map(|line| line.strip_prefix("model name")?.split_once(':'));
    let (_, model) = model.context("/proc/cpuinfo names no processor")?;
    let row = [
        format!("{} cores of {}", std::thread::available_parallelism()?, model.trim()),
        first_line(rehearsal)?,
        first_line(Path::new("rustc"))?,
        first_line(Path::new("java"))?,
    ];
    Ok(markdown(["hardware", "build", "Rust", "Java"], &[row]))
}
