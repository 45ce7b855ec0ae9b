//! The configuration errors in the files under `scenarios/clusters` have the reported consequences:
//! the scenarios next to those files pass on the imported clusters. (The `rehearsal` command fails
//! such runs because of the configuration errors; these tests only check the consequences.)

use std::fs;
use std::path::Path;

use cluster::Severity;
use report::run::Verdict;
use runner::Case;
use tests::{problems, root, scenarios, stem};

fn passes(path: &Path, seed: u64) -> Result<(), String> {
    let name = path.display();
    let (scenario, cluster) = tests::load(path);
    if !cluster.findings.iter().any(|finding| finding.severity == Severity::Error) {
        return Err(format!("{name}: no errors found in the cluster files"));
    }
    let run = Case::new(&scenario, &cluster, seed).ignoring_cluster_files().run();
    match run.verdict {
        Verdict::Pass => Ok(()),
        _ => Err(format!("{name} with seed {seed}:\n{}", problems(&run))),
    }
}

#[test]
fn configuration_errors_have_the_reported_consequences() {
    let directories =
        fs::read_dir(root().join("scenarios/clusters")).expect("the directory exists");
    let directories =
        directories.map(|entry| entry.expect("the directory entry is readable").path());
    let directories = directories.filter(|path| path.is_dir());
    let files: Vec<_> =
        directories.flat_map(|path| scenarios(&format!("clusters/{}", stem(&path)))).collect();
    assert!(files.len() >= 3, "only {files:?}");
    let runs = files.iter().flat_map(|path| (1..=3).map(|seed| passes(path, seed)));
    let failures: Vec<_> = runs.filter_map(Result::err).collect();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}
