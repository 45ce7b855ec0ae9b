//! The responsiveness of the HTML report and of the static site, as their scripts print it.

use std::path::Path;

use anyhow::{Result, ensure};
use tests::root;

use super::markdown;
use crate::command::{self, in_root};

/// A run with 12 nodes.
const SCENARIO: &str = "tests/benchmarks/twelve-nodes.toml";

pub fn table(rehearsal: &Path) -> Result<String> {
    ensure!(root().join("target/site").exists(), "build the site first: cargo xtask site");
    let directory = tempfile::tempdir()?;
    let report = directory.path().join("report.html");
    command::run(in_root(rehearsal, &format!("run --quiet {SCENARIO} --html")).arg(&report))?;

    let script = |name: &str| {
        let mut node = in_root(Path::new("node"), &format!("reports/page/scripts/{name}"));
        node.env("REHEARSAL", rehearsal);
        node
    };
    let mut rows = Vec::new();
    for tab in ["Logs", "Metrics", "Requests"] {
        let output = command::read(script("benchmark.mjs").arg(&report).args(["100000", tab]))?;
        rows.push([format!("report, {tab} tab"), one_line(&output)]);
    }
    let output = command::read(&mut script("benchmark-site.mjs"))?;
    rows.push(["site".to_owned(), one_line(&output)]);
    Ok(markdown(["page", "results"], &rows))
}

fn one_line(output: &str) -> String {
    Vec::from_iter(output.lines().map(str::trim)).join("<br>")
}
