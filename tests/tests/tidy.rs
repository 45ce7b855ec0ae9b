//! Repository rules that can be checked automatically: dependencies between crates and modules, and
//! the format of every file.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use report::diagnostic_code::DiagnosticCode;
use tests::defects::{FailingScenario, INJECTED, declared_bugs};

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .expect("the workspace root is the parent directory")
        .to_path_buf()
}

/// All files under `directory` whose names end with `ending`, sorted, excluding build output.
pub fn files(directory: &Path, ending: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut directories = vec![directory.to_path_buf()];
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(&directory).expect("the directory is readable") {
            let path = entry.expect("the directory entry is readable").path();
            let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
            if path.is_dir() && !["target", ".git", "node_modules"].contains(&name) {
                directories.push(path);
            } else if name.ends_with(ending) {
                found.push(path);
            }
        }
    }
    found.sort();
    found
}

pub fn read(path: &Path) -> String {
    fs::read_to_string(path).expect("the source file is readable")
}

pub fn relative_path(path: &Path) -> String {
    path.strip_prefix(root()).unwrap_or(path).display().to_string()
}

/// The lines of a file without comments.
fn code(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let lines = text.lines().enumerate().map(|(index, line)| (index + 1, line));
    lines.filter(|(_, line)| !line.trim_start().starts_with("//"))
}

fn assert_none(what: &str, found: Vec<String>) {
    assert!(found.is_empty(), "{what}:\n{}", found.join("\n"));
}

/// All locations in the code under `directory` that contain one of `words`.
fn mentions(directory: &str, words: &[&str]) -> Vec<String> {
    let mut found = Vec::new();
    for path in files(&root().join(directory), ".rs") {
        let text = read(&path);
        for (line, content) in code(&text) {
            let is_named = |word: &str| {
                let before = |(at, _): (usize, &str)| content[..at].chars().next_back();
                content.match_indices(word).map(before).any(|symbol| {
                    symbol.is_none_or(|symbol| !symbol.is_alphanumeric() || !word.ends_with("::"))
                })
            };
            for word in words.iter().filter(|word| is_named(word)) {
                found.push(format!("{}:{line}: {word}", relative_path(&path)));
            }
        }
    }
    found
}

/// The workspace crates from the lowest layer to the highest, each with its directory and the
/// workspace crates that it may depend on. A dependency may name a group: see [`is_in_group`].
const CRATES: [(&str, &str, &[&str]); 42] = [
    ("locales-macro", "reports/locales-macro", &[]),
    ("locales", "reports/locales", &["locales-macro"]),
    ("machine", "sim/machine", &[]),
    ("world", "sim/world", &["machine"]),
    ("logging", "sim/logging", &["machine"]),
    ("live", "sim/live", &["machine", "logging"]),
    ("guest", "sim/guest", &["machine", "world"]),
    ("preload", "sim/preload", &[]),
    ("process", "sim/process", &["machine", "preload"]),
    ("zookeeper", "coordinator/zookeeper", &["machine"]),
    ("kafka-wire", "broker/kafka-wire", &["machine"]),
    ("kafka-client", "broker/kafka-client", &["machine", "kafka-wire"]),
    ("kafka-proxy", "broker/kafka-proxy", &["machine", "zookeeper", "kafka-wire"]),
    ("kraft", "coordinator/kraft", &["machine", "kafka-wire"]),
    ("broker", "broker/broker", &["machine", "zookeeper", "kafka-wire", "kraft"]),
    ("report", "reports/report", &[]),
    ("render", "reports/render", &["report"]),
    ("cluster", "scenarios/crates/input/cluster", &["protocols", "report"]),
    ("import", "scenarios/crates/input/import", &["protocols", "report", "cluster"]),
    ("snapshot", "scenarios/crates/input/snapshot", &["protocols", "cluster", "import"]),
    ("scenario", "scenarios/crates/input/scenario", &["input"]),
    // The client guarantee model must not depend on any server crate.
    (
        "guarantees",
        "scenarios/crates/evaluation/guarantees",
        &["machine", "kafka-wire", "kafka-client"],
    ),
    // Neither the history nor the invariants, so that nothing can waive an expectation.
    ("expectations", "scenarios/crates/evaluation/expectations", &["input"]),
    ("history", "scenarios/crates/evaluation/history", &["input", "world", "guarantees"]),
    (
        "invariants",
        "scenarios/crates/evaluation/invariants",
        &["input", "world", "guarantees", "history"],
    ),
    (
        "runner",
        "scenarios/crates/execution/runner",
        &["input", "world", "logging", "guarantees", "expectations", "history", "invariants"],
    ),
    ("application", "scenarios/crates/execution/application", &["input", "engine"]),
    ("apache", "scenarios/crates/execution/apache", &["input", "engine"]),
    (
        "local-cluster",
        "scenarios/crates/execution/local-cluster",
        &["input", "application", "live", "snapshot"],
    ),
    ("monitoring", "scenarios/crates/analysis/monitoring", &["input", "engine"]),
    ("explore", "scenarios/crates/analysis/explore", &["input", "engine", "render"]),
    ("inspect", "scenarios/crates/analysis/inspect", &["input", "engine", "render"]),
    ("what-if", "scenarios/crates/analysis/what-if", &["input", "engine", "render", "explore"]),
    (
        "operations",
        "scenarios/crates/analysis/operations",
        &["input", "engine", "render", "explore", "what-if"],
    ),
    ("lessons", "scenarios/crates/analysis/lessons", &["input", "engine", "what-if"]),
    (
        "differential",
        "scenarios/crates/analysis/differential",
        &["input", "engine", "render", "live", "apache"],
    ),
    // Users compile this crate for their tests, so it depends on no analysis crate except
    // `explore`.
    (
        "rehearsal",
        "scenarios/crates/frontends/rehearsal",
        &["input", "engine", "render", "guest", "explore", "apache"],
    ),
    ("web", "scenarios/crates/frontends/web", &["input", "engine", "render", "what-if", "lessons"]),
    ("rehearsal-browser", "scenarios/crates/frontends/browser", &["import", "web"]),
    (
        "rehearsal-cli",
        "scenarios/crates/frontends/cli",
        &[
            "input",
            "engine",
            "analyses",
            "render",
            "live",
            "apache",
            "snapshot",
            "local-cluster",
            "web",
        ],
    ),
    ("tests", "tests", &["input", "engine", "live"]),
    ("xtask", "tests/xtask", &["input", "engine", "explore", "apache", "tests"]),
];
const PROTOCOLS: [&str; 7] =
    ["machine", "zookeeper", "kraft", "kafka-wire", "kafka-client", "kafka-proxy", "broker"];

/// Returns whether `group` names `package` or a group of crates that contains it.
fn is_in_group(package: &str, group: &str) -> bool {
    let members: &[&str] = match group {
        "protocols" => &PROTOCOLS,
        "input" => &["protocols", "report", "cluster", "import", "scenario"],
        "engine" => &[
            "world",
            "logging",
            "process",
            "guarantees",
            "expectations",
            "history",
            "invariants",
            "application",
            "runner",
        ],
        "analyses" => &[
            "monitoring",
            "explore",
            "inspect",
            "what-if",
            "operations",
            "lessons",
            "differential",
        ],
        _ => return package == group,
    };
    members.iter().any(|member| is_in_group(package, member))
}

#[test]
fn crates_depend_only_on_lower_layers() {
    let mut offenders = Vec::new();
    for (name, directory, allowed) in CRATES {
        let manifest = read(&root().join(directory).join("Cargo.toml"));
        let dependencies = manifest.split("[dev-dependencies]").next().unwrap_or_default();
        for line in dependencies.lines() {
            let package = line.split(['.', ' ']).next().unwrap_or_default();
            let is_ours = package != name && CRATES.iter().any(|(other, ..)| *other == package);
            // Any crate outside `sim/` may depend on `locales` to create messages.
            let is_ours = is_ours && (package != "locales" || directory.starts_with("sim/"));
            if is_ours && !allowed.iter().any(|group| is_in_group(package, group)) {
                offenders.push(format!("{directory} depends on {package}"));
            }
        }
    }
    assert_none("dependencies on a higher layer", offenders);
}

/// Both modes share the broker's replication and coordinator code. Only the control plane, and the
/// config that selects it, may depend on whether the cluster uses ZooKeeper or KRaft.
#[test]
fn only_the_control_plane_distinguishes_zookeeper_from_kraft() {
    let mut found = mentions(
        "broker/broker/src",
        &[".roles", "ProcessRoles", "is_kraft", "zookeeper_connect."],
    );
    found.retain(|place| !place.contains("/control_plane/") && !place.contains("/config/"));
    let shared =
        ["kafka_broker", "kafka_process", "metadata_cache", "replica", "log", "coordinator"];
    let sides =
        mentions("broker/broker/src", &["kraft", "Raft", "zookeeper::", "zk::", "ZkServer"]);
    let is_shared =
        |place: &String| shared.iter().any(|module| place.contains(&format!("/src/{module}")));
    found.extend(sides.into_iter().filter(is_shared));
    assert_none("code outside the control plane that depends on the cluster mode", found);
}

/// Release types have no ordering, so the compiler rejects comparisons such as `<`. This test
/// rejects the other ways to branch on a specific release. Only tests may name a row of the release
/// tables.
#[test]
fn code_queries_release_properties_instead_of_versions() {
    let patterns = [
        "table::V",
        "Release::named(\"",
        "release == ",
        "release != ",
        "== KafkaRelease::",
        "!= KafkaRelease::",
        "release.name() ==",
        "release.name() !=",
        "release.name() {",
        "release.first_version()",
    ];
    let mut found = Vec::new();
    for (_, directory, _) in CRATES.iter().filter(|(name, ..)| *name != "tests") {
        for (module, text) in modules(&root().join(directory).join("src")) {
            if module.first().is_none_or(|name| name != "release") {
                let matched = patterns.iter().filter(|pattern| text.contains(**pattern));
                found.extend(
                    matched.map(|pattern| format!("{directory}: {}: {pattern}", module.join("/"))),
                );
            }
        }
    }
    assert_none("code that branches on a release instead of a release property", found);
}

/// Only tests may name a diagnostic code by its text.
#[test]
fn diagnostic_codes_are_types() {
    let literals: Vec<_> = DiagnosticCode::all().map(|code| format!("\"{code}\"")).collect();
    let mut found = Vec::new();
    for (_, directory, _) in CRATES.iter().filter(|(name, ..)| *name != "tests") {
        for (module, text) in modules(&root().join(directory).join("src")) {
            if module != ["diagnostic_code"] && module != ["finding_code"] {
                let named = literals.iter().filter(|literal| text.contains(*literal));
                found
                    .extend(named.map(|code| format!("{directory}: {}: {code}", module.join("/"))));
            }
        }
    }
    assert_none("diagnostic codes as text", found);
}

/// The source of every module of a crate, by module path: `["log", "log_segment"]`.
type Modules = BTreeMap<Vec<String>, String>;

fn modules(src: &Path) -> Modules {
    let mut found = Modules::new();
    for path in files(src, ".rs") {
        let inside = path.strip_prefix(src).expect("the path is under `src`").with_extension("");
        let parts = inside.iter().map(|part| part.to_string_lossy().into_owned());
        let module: Vec<_> =
            parts.filter(|part| !["mod", "lib", "main"].contains(&part.as_str())).collect();
        if !module.iter().any(|part| part.ends_with("tests")) {
            let text = read(&path);
            let text = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
            found.insert(module, code(text).map(|(_, line)| line).collect::<Vec<_>>().join("\n"));
        }
    }
    found
}

/// Expands the braces of an import: `a::{b, c::d}` becomes `a::b` and `a::c::d`.
fn expand_braces(import: &str) -> Vec<String> {
    let Some((prefix, rest)) = import.split_once('{') else {
        return vec![import.split(" as ").next().unwrap_or_default().trim().to_owned()];
    };
    let inner = rest.rsplit_once('}').map_or(rest, |(inner, _)| inner);
    let mut depth = 0;
    let parts = inner.split(|symbol| {
        depth += i32::from(symbol == '{') - i32::from(symbol == '}');
        symbol == ',' && depth == 0
    });
    parts.flat_map(|part| expand_braces(&format!("{}{}", prefix.trim(), part.trim()))).collect()
}

/// The paths that the `use` statements of a module import.
fn imported_paths(text: &str) -> impl Iterator<Item = String> {
    let statements = text.split("use ").skip(1).filter_map(|rest| rest.split(';').next());
    // A trailing comma leaves a path without a name.
    statements.flat_map(expand_braces).filter(|path| !path.ends_with("::"))
}

/// The module in this crate that defines the item that `module` imports as `name`, if any.
fn follow_import(modules: &Modules, module: &[String], name: &str) -> Option<Vec<String>> {
    let definitions = ["struct", "enum", "trait", "type", "fn", "const", "static"];
    imported_paths(&modules[module]).find_map(|path| {
        let (parent, last) = path.rsplit_once("::")?;
        let source = target(modules, module, parent).filter(|source| source != module)?;
        let words = || identifiers(&modules[&source]).collect::<Vec<_>>();
        let defines = |pair: &[&str]| definitions.contains(&pair[0]) && pair[1] == name;
        let is_imported = last == name || last == "*" && words().windows(2).any(defines);
        is_imported.then(|| target(modules, module, &format!("{parent}::{name}")))?
    })
}

/// The module that defines the item to which a path refers, as seen from `here`. Re-exports are
/// followed.
fn target(modules: &Modules, here: &[String], path: &str) -> Option<Vec<String>> {
    let mut parts: Vec<_> = path.split("::").map(str::to_owned).collect();
    let mut from = here.to_vec();
    match parts[0].as_str() {
        "crate" => from.clear(),
        "self" => {}
        "super" => {
            while parts.first().is_some_and(|part| part == "super") {
                from.pop();
                parts.remove(0);
            }
            parts.insert(0, String::new());
        }
        first => {
            let child = [here, &[first.to_owned()]].concat();
            modules.get(&child)?;
            parts.insert(0, String::new());
        }
    }
    from.extend(parts.into_iter().skip(1));
    let mut item = None;
    while !modules.contains_key(&from) {
        item = Some(from.pop()?);
    }
    item.and_then(|name| follow_import(modules, &from, &name)).or(Some(from))
}

type Imports = BTreeMap<Vec<String>, BTreeSet<Vec<String>>>;

/// All modules that a module imports, directly or indirectly.
fn reached<'a>(imports: &'a Imports, from: &'a Vec<String>) -> BTreeSet<&'a Vec<String>> {
    let mut found = BTreeSet::new();
    let mut open = vec![from];
    while let Some(next) = open.pop() {
        open.extend(imports.get(next).into_iter().flatten().filter(|to| found.insert(*to)));
    }
    found
}

/// Finds import cycles between modules in the same directory. `x.rs` and everything in `x/` count
/// as one module. Imports between a directory's `mod.rs` and its own submodules are ignored.
fn cycles(modules: &Modules) -> Vec<BTreeSet<Vec<String>>> {
    let mut imports = Imports::new();
    for (here, text) in modules {
        let named = text.split(|symbol: char| !symbol.is_alphanumeric() && !"_:".contains(symbol));
        let named = named.filter(|word| word.starts_with("crate::") || word.starts_with("super::"));
        // The prefix of `super::{a, b}` names no item.
        let named = named.filter(|word| !word.ends_with("::"));
        for path in imported_paths(text).chain(named.map(str::to_owned)) {
            let Some(there) = target(modules, here, &path) else { continue };
            let shared = here.iter().zip(&there).take_while(|(part, other)| part == other).count();
            if shared < here.len() && shared < there.len() {
                let from = here[..=shared].to_vec();
                let to = there[..=shared].to_vec();
                imports.entry(from).or_default().insert(to);
            }
        }
    }
    let all: BTreeMap<_, _> =
        imports.keys().map(|module| (module, reached(&imports, module))).collect();
    let cycle = |module: &Vec<String>| -> BTreeSet<Vec<String>> {
        let back = |other: &&Vec<String>| all.get(*other).is_some_and(|to| to.contains(module));
        all[module].iter().copied().filter(back).cloned().collect()
    };
    let found: BTreeSet<_> =
        imports.keys().map(cycle).filter(|members| members.len() > 1).collect();
    found.into_iter().collect()
}

/// A cycle between two files in one directory is allowed if ARCHITECTURE.md names both on one line,
/// with the reason. Cycles between directories are not allowed.
#[test]
#[ignore = "full suite"]
fn modules_import_in_one_direction() {
    let architecture = read(&root().join("ARCHITECTURE.md"));
    let mut offenders = Vec::new();
    for (_, directory, _) in CRATES {
        let modules = modules(&root().join(directory).join("src"));
        for cycle in cycles(&modules) {
            let has_submodules = |module: &Vec<String>| {
                modules.keys().any(|other| other.len() > module.len() && other.starts_with(module))
            };
            let file = |module: &Vec<String>| format!("`{}.rs`", module[module.len() - 1]);
            let is_explained = architecture.lines().any(|line| {
                line.contains(directory) && cycle.iter().all(|module| line.contains(&file(module)))
            });
            if cycle.iter().any(has_submodules) || !is_explained {
                let names: Vec<_> = cycle.iter().map(|module| module.join("/")).collect();
                offenders.push(format!("{directory}: {}", names.join(", ")));
            }
        }
    }
    assert_none("import cycles between modules", offenders);
}

#[test]
fn an_import_cycle_is_found() {
    let file = |path: &str, text: &str| {
        (path.split('/').map(str::to_owned).collect::<Vec<_>>(), text.to_owned())
    };
    let straight = [
        file("log", "mod segment;\nuse segment::Segment;"),
        file("log/segment", "use crate::{id::Offset, wire};"),
        file("id", ""),
        file("wire", "fn size() -> crate::id::Offset {}"),
    ];
    let mut modules = Modules::from(straight);
    assert!(cycles(&modules).is_empty());
    modules.extend([file("wire/frame", "use crate::{id, log::{segment::{self, Segment}, Log}};")]);
    let cycle = BTreeSet::from([vec!["log".to_owned()], vec!["wire".to_owned()]]);
    assert_eq!(cycles(&modules), [cycle]);
}

#[test]
fn a_cycle_through_re_exports_is_found() {
    let file = |path: &str, text: &str| {
        (path.split_terminator('/').map(str::to_owned).collect::<Vec<_>>(), text.to_owned())
    };
    for re_export in ["pub use testing::Scenario;", "pub use testing::scenario::*;"] {
        let modules = Modules::from([
            file("", re_export),
            file("testing", "pub use scenario::Scenario;"),
            file("testing/scenario", "use crate::chaos::draw;\npub struct Scenario;"),
            file("chaos", "use crate::Scenario;"),
        ]);
        let cycle = BTreeSet::from([vec!["chaos".to_owned()], vec!["testing".to_owned()]]);
        assert_eq!(cycles(&modules), [cycle], "{re_export}");
    }
}

/// Cargo does not notice a test file that no `mod` declares.
#[test]
fn every_test_file_is_compiled() {
    let mut missing = Vec::new();
    for main in files(&root(), "main.rs") {
        if !relative_path(&main).contains("tests/") {
            continue;
        }
        let directory = main.parent().expect("the file is in a directory");
        let declared = read(&main);
        for path in files(directory, ".rs").iter().filter(|path| path.parent() == Some(directory)) {
            let name = tests::stem(path);
            // `limits` is an executable of its own.
            if !["main", "limits"].contains(&name) && !declared.contains(&format!("mod {name};")) {
                missing.push(relative_path(path));
            }
        }
    }
    assert_none("test files that are not compiled", missing);
}

#[test]
fn protocol_crates_are_independent_of_their_environment() {
    let outside = [
        "world::",
        "madsim",
        "tokio",
        "std::time",
        "std::fs",
        "std::net",
        "std::thread",
        "std::env",
        "HashMap",
        "HashSet",
        "SystemTime",
    ];
    for (name, directory, _) in CRATES {
        if PROTOCOLS.contains(&name) {
            let found = mentions(&format!("{directory}/src"), &outside);
            assert_none("protocol code that depends on its environment", found);
        }
    }
}

/// Separates the `defect!` statements of a file from the rest of its code. A `defect!` that is part
/// of an expression stays in the rest.
fn split_defects(text: &str) -> (Vec<String>, String) {
    let mut statements = Vec::new();
    let mut rest = String::new();
    let mut lines = code(text).map(|(_, line)| line.trim());
    while let Some(line) = lines.next() {
        if !line.starts_with("defect!(") || !rest.trim_end().ends_with([';', '{', '}']) {
            rest += line;
            rest.push('\n');
            continue;
        }
        let mut statement = line.to_owned();
        while statement.matches('(').count() > statement.matches(')').count() {
            statement += lines.next().expect("the statement ends");
        }
        if statement.ends_with(");") {
            statements.push(statement);
        } else {
            rest += &statement;
        }
    }
    (statements, rest)
}

fn identifiers(text: &str) -> impl Iterator<Item = &str> {
    text.split(|symbol: char| !symbol.is_alphanumeric() && symbol != '_')
}

#[test]
fn a_defect_macro_in_an_expression_is_not_a_statement() {
    let text = "fn f() {\ndefect!(cx, A => {\ng();\n});\nlet a =\ndefect!(cx, B => \
         1);\ndefect!(cx, C => 1)\n}";
    let (statements, rest) = split_defects(text);
    assert_eq!(statements, ["defect!(cx, A => {g();});"]);
    assert_eq!(rest.matches("defect!").count(), 2);
}

/// Outside `defect!` statements, protocol code must not refer to injected bugs, except where a
/// state machine passes the configured bugs to its context. CI also compiles the code without these
/// statements.
#[test]
#[ignore = "full suite"]
fn injected_bugs_occur_only_in_defect_statements() {
    let declared = declared_bugs();
    let switches = [
        "pub injected_bugs: SortedSet<defect::InjectedBug>,",
        "cx.inject_defects(&self.config.injected_bugs);",
        "cx.inject_defects(&self.config.mechanisms.injected_bugs);",
    ];
    let is_forbidden = |word: &str| {
        word != "defect" && word.to_lowercase().contains("defect")
            || declared.iter().any(|defect| defect.variant == word)
    };
    let mut offenders = Vec::new();
    let mut sites = BTreeSet::new();
    for (directory, table) in [
        ("broker/kafka-wire", "kafka-mechanisms"),
        ("broker/kafka-client", "kafka-mechanisms"),
        ("broker/broker", "kafka-mechanisms"),
        ("coordinator/kraft", "kraft-mechanisms"),
        ("coordinator/zookeeper", "zookeeper-mechanisms"),
    ] {
        for (module, text) in modules(&root().join(directory).join("src")) {
            if module == ["defect"] || module == ["mechanism"] {
                continue;
            }
            let (statements, rest) = split_defects(&text);
            for line in rest.lines().filter(|line| !switches.contains(line)) {
                if line.contains("defect!") || identifiers(line).any(is_forbidden) {
                    offenders.push(format!("{directory}: {}: {line}", module.join("/")));
                }
            }
            for statement in statements {
                let name =
                    statement.split([',', ' ']).nth(2).expect("the second argument names the bug");
                sites.insert(match name.strip_prefix("kraft::") {
                    Some(name) => ("kraft-mechanisms", name.to_owned()),
                    None => (table, name.to_owned()),
                });
            }
        }
    }
    assert_none("injected bugs outside a defect! statement", offenders);
    let unused = declared.iter().filter(|bug| !sites.contains(&(bug.table, bug.variant.clone())));
    assert_none(
        "injected bugs without a defect! statement",
        unused.map(|bug| bug.variant.clone()).collect(),
    );
}

#[test]
fn every_injected_bug_has_a_failing_scenario() {
    let failing = FailingScenario::all();
    let mut missing = declared_bugs();
    missing.retain(|bug| {
        !failing.iter().any(|scenario| scenario.enables(bug.table, INJECTED, &bug.word))
    });
    assert_none(
        "injected bugs without a failing scenario",
        missing.into_iter().map(|bug| bug.word).collect(),
    );
}

#[test]
fn simulated_code_uses_no_sockets_threads_or_runtimes() {
    let outside = ["tokio::", "madsim::", "std::net", "std::thread"];
    for directory in [
        "sim/world",
        "scenarios/crates/input/cluster",
        "scenarios/crates/input/scenario",
        "scenarios/crates/input/import",
        "scenarios/crates/evaluation/history",
        "scenarios/crates/evaluation/invariants",
    ] {
        let found = mentions(&format!("{directory}/src"), &outside);
        assert_none("sockets, threads or a runtime in simulated code", found);
    }
}

/// Lines end at 100 columns, except tables, diagrams, links and quoted text.
#[test]
fn files_have_a_module_comment_and_fit_in_100_columns() {
    let mut offenders = Vec::new();
    for path in files(&root(), ".rs") {
        let text = read(&path);
        if !text.starts_with("//!") && !text.starts_with("#!") {
            offenders.push(format!("{}: does not open with //!", relative_path(&path)));
        }
    }
    for path in [files(&root(), ".rs"), files(&root(), ".md")].concat() {
        let text = read(&path);
        let mut is_quoted = false;
        for (index, line) in text.lines().enumerate() {
            let content = line.trim_start().trim_start_matches(['/', '!']).trim_start();
            is_quoted ^= content.starts_with("```");
            // Skip multi-line strings, such as snapshots.
            is_quoted |= line.ends_with("r#\"") || line.ends_with("@\"") || line.ends_with("@r\"");
            is_quoted &= !content.starts_with('"');
            let is_free =
                is_quoted || ["|", "](", "://", "\""].iter().any(|free| line.contains(free));
            if line.chars().count() > 100 && !is_free {
                offenders.push(format!(
                    "{}:{}: more than 100 columns",
                    relative_path(&path),
                    index + 1
                ));
            }
        }
    }
    assert_none("badly formatted files", offenders);
}

/// The lines of product code, each with its location. Unit tests come last in a file.
fn product_lines() -> Vec<(String, String)> {
    let mut lines = Vec::new();
    for directory in ["reports", "scenarios/crates"] {
        for path in files(&root().join(directory), ".rs") {
            let (name, text) = (relative_path(&path), read(&path));
            if !name.contains("tests") {
                let product = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
                lines.extend(
                    code(product).map(|(line, text)| (format!("{name}:{line}"), text.to_owned())),
                );
            }
        }
    }
    lines
}

/// `Verdict::Pass` is public, so that users' tests can compare with it. Our code only matches it.
#[test]
fn only_the_verdict_module_constructs_a_pass() {
    let constructs = |line: &str| {
        line.split("Verdict::Pass")
            .skip(1)
            .any(|rest| !rest.starts_with(" =>") && !rest.starts_with(" if "))
            || line.contains("use Verdict::")
    };
    let mut found = product_lines();
    found.retain(|(place, line)| {
        constructs(line) && !place.starts_with("reports/report/src/verdict.rs")
    });
    assert_none(
        "use `Verdict::of` or `is_pass`",
        found.into_iter().map(|(place, _)| place).collect(),
    );
}

#[test]
fn rules_are_not_compared_by_name() {
    let compares = |line: &str| {
        ["invariant", "rule", ".id"].iter().any(|subject| {
            [" == \"", " != \"", ".as_str() =="]
                .iter()
                .any(|rest| line.contains(&format!("{subject}{rest}")))
        })
    };
    let mut found = product_lines();
    found
        .retain(|(place, line)| compares(line) && !place.starts_with("reports/report/src/rule.rs"));
    assert_none("compare with a `Rule`", found.into_iter().map(|(place, _)| place).collect());
}

#[test]
fn there_are_no_placeholders_or_suppressed_lints() {
    let forbidden = [
        concat!("to", "do!("),
        concat!("unimple", "mented!("),
        concat!("allow(", "dead_code"),
        concat!("allow(", "clippy"),
        concat!("doc(", "hidden)"),
        concat!(".unw", "rap()"),
        concat!("std::thread::sl", "eep"),
    ];
    let mut found = Vec::new();
    for directory in ["sim", "coordinator", "broker", "reports", "scenarios", "tests"] {
        found.extend(mentions(directory, &forbidden));
    }
    // Students fill in the lab's skeletons.
    found.retain(|mention| !mention.starts_with("scenarios/lab/src/stage"));
    // This test shows that a guest's sleep is refused.
    found.retain(|mention| !(mention.contains("/guest_guards.rs") && mention.ends_with("sleep")));
    assert_none("forbidden constructs", found);
}

#[test]
fn korean_texts_use_one_term_per_concept() {
    let guide = read(&root().join("docs/how-to/write-a-lesson.md"));
    let (_, section) = guide.split_once("## Korean terms").expect("the guide lists the terms");
    let mut synonyms = Vec::new();
    for row in section.lines().filter(|line| line.starts_with('|')).skip(2) {
        let cell = row.split('|').nth(3).expect("the table has three columns");
        synonyms.extend(cell.split(',').map(str::trim).filter(|word| !word.is_empty()));
    }
    assert!(!synonyms.is_empty(), "the guide lists no synonyms");

    let mut paths = files(&root(), ".ko.md");
    for directory in ["scenarios/lessons", "scenarios/puzzles", "reports/locales/ko"] {
        paths.extend(files(&root().join(directory), ""));
    }
    let mut offenders = Vec::new();
    for path in paths {
        // A term of two words may be wrapped.
        let text = read(&path).replace('\n', " ");
        for synonym in &synonyms {
            if text.contains(*synonym) {
                offenders.push(format!("{}: {synonym}", relative_path(&path)));
            }
        }
    }
    assert_none("Korean terms that docs/how-to/write-a-lesson.md rules out", offenders);
}

#[test]
fn every_library_scenario_has_a_name_a_description_and_expectations() {
    let mut offenders = Vec::new();
    for path in files(&root().join("scenarios/library"), ".toml") {
        let text = read(&path);
        let stem = path.file_stem().and_then(|stem| stem.to_str()).unwrap_or_default();
        if !text.contains(&format!("\"{stem}\"")) {
            offenders.push(format!(
                "{}: the scenario name differs from the file name",
                relative_path(&path)
            ));
        }
        for part in ["description", "[expect]"] {
            if !text.contains(part) {
                offenders.push(format!("{}: no {part}", relative_path(&path)));
            }
        }
    }
    assert_none("incomplete library scenarios", offenders);
}
