//! The mistakes in the files below `scenarios/clusters` have the reported consequences: the
//! scenarios beside these files pass on the imported clusters. (The `rehearsal` command fails such
//! runs because of the errors in the files; these tests only check the consequences.)

use std::fs;
use std::path::Path;

use cluster::Severity;
use report::run::Verdict;
use runner::RunObserver;
use scenario::plan;
use tests::{problems, root, scenarios, stem};

fn passes(path: &Path, seed: u64) -> Result<(), String> {
    let name = path.display();
    let (script, cluster) = tests::load(path);
    if !cluster.findings.iter().any(|one| one.severity == Severity::Error) {
        return Err(format!("{name}: no errors are found in its files"));
    }
    let plan = plan::make_plan(&script, &cluster, seed);
    let run = runner::run(&plan, &cluster, &mut RunObserver::default());
    match run.verdict {
        Verdict::Pass => Ok(()),
        _ => Err(format!("{name} with seed {seed}:\n{}", problems(&run))),
    }
}

#[test]
fn mistakes_have_the_reported_consequences() {
    let folders = fs::read_dir(root().join("scenarios/clusters")).expect("the folder exists");
    let folders = folders.map(|entry| entry.expect("an entry can be read").path());
    let folders = folders.filter(|path| path.is_dir());
    let files: Vec<_> =
        folders.flat_map(|path| scenarios(&format!("clusters/{}", stem(&path)))).collect();
    assert!(files.len() >= 3, "only {files:?}");
    let runs = files.iter().flat_map(|path| (1..=3).map(|seed| passes(path, seed)));
    let wrong: Vec<_> = runs.filter_map(Result::err).collect();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
