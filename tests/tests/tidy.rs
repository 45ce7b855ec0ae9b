//! Repository rules that can be checked automatically: dependencies between crates and modules, and
//! the format of every file.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use tests::defects::{FailingScenario, INJECTED, declared_defects};

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the workspace is above").to_path_buf()
}

/// All files below `folder` with this extension, sorted, without build output.
pub fn files(folder: &Path, ending: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut folders = vec![folder.to_path_buf()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(&folder).expect("a folder can be read") {
            let path = entry.expect("an entry can be read").path();
            let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
            if path.is_dir() && !["target", ".git", "node_modules"].contains(&name) {
                folders.push(path);
            } else if name.ends_with(ending) {
                found.push(path);
            }
        }
    }
    found.sort();
    found
}

pub fn read(path: &Path) -> String {
    fs::read_to_string(path).expect("a source file is text")
}

fn shown(path: &Path) -> String {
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

/// All places in the code below `folder` that contain one of `words`.
fn mentions(folder: &str, words: &[&str]) -> Vec<String> {
    let mut found = Vec::new();
    for path in files(&root().join(folder), ".rs") {
        let text = read(&path);
        for (line, content) in code(&text) {
            let is_named = |word: &str| {
                let before = |(at, _): (usize, &str)| content[..at].chars().next_back();
                content.match_indices(word).map(before).any(|symbol| {
                    symbol.is_none_or(|symbol| !symbol.is_alphanumeric() || !word.ends_with("::"))
                })
            };
            for word in words.iter().filter(|word| is_named(word)) {
                found.push(format!("{}:{line}: {word}", shown(&path)));
            }
        }
    }
    found
}

/// The crates of this workspace from bottom to top, each with its folder and the workspace crates
/// on which it may depend. Those may be given as a group: see [`is_in_group`].
const CRATES: [(&str, &str, &[&str]); 38] = [
    ("locales-macro", "reports/locales-macro", &[]),
    ("locales", "reports/locales", &["locales-macro"]),
    ("machine", "sim/machine", &[]),
    ("world", "sim/world", &["machine"]),
    ("live", "sim/live", &["machine"]),
    ("guest", "sim/guest", &["machine", "world"]),
    ("preload", "sim/preload", &[]),
    ("process", "sim/process", &["machine", "preload"]),
    ("zookeeper", "coordinator/zookeeper", &["machine"]),
    ("kafka-wire", "broker/kafka-wire", &["machine"]),
    ("kafka-client", "broker/kafka-client", &["machine", "kafka-wire"]),
    ("kafka-proxy", "broker/kafka-proxy", &["machine", "kafka-wire"]),
    ("kraft", "coordinator/kraft", &["machine", "kafka-wire"]),
    ("broker", "broker/broker", &["machine", "zookeeper", "kafka-wire", "kraft"]),
    ("report", "reports/report", &[]),
    ("render", "reports/render", &["report"]),
    ("cluster", "scenarios/crates/cluster", &["protocols", "report"]),
    ("import", "scenarios/crates/import", &["protocols", "report", "cluster"]),
    ("snapshot", "scenarios/crates/snapshot", &["protocols", "cluster", "import"]),
    ("scenario", "scenarios/crates/scenario", &["input"]),
    // The model of what clients may expect knows no server.
    ("guarantees", "scenarios/crates/guarantees", &["machine", "kafka-wire", "kafka-client"]),
    ("history", "scenarios/crates/history", &["input", "world", "guarantees"]),
    ("invariants", "scenarios/crates/invariants", &["input", "world", "guarantees", "history"]),
    ("application", "scenarios/crates/application", &["input", "process", "history", "invariants"]),
    ("runner", "scenarios/crates/runner", &["input", "engine"]),
    ("launcher", "scenarios/crates/launcher", &["protocols", "process", "cluster"]),
    ("explore", "scenarios/crates/explore", &["input", "engine", "render"]),
    ("inspect", "scenarios/crates/inspect", &["input", "engine", "render"]),
    ("what-if", "scenarios/crates/what-if", &["input", "engine", "render", "explore"]),
    (
        "operations",
        "scenarios/crates/operations",
        &["input", "engine", "render", "explore", "what-if"],
    ),
    ("lessons", "scenarios/crates/lessons", &["input", "engine", "what-if"]),
    ("witness", "scenarios/crates/witness", &["input", "engine", "render", "live", "launcher"]),
    // A user's tests compile this crate, so it needs no other analysis.
    ("rehearsal", "scenarios/crates/rehearsal", &["input", "engine", "render", "guest", "explore"]),
    ("web", "scenarios/crates/web", &["input", "engine", "render", "what-if", "lessons"]),
    ("rehearsal-browser", "scenarios/crates/browser", &["import", "web"]),
    (
        "rehearsal-cli",
        "scenarios/crates/cli",
        &["input", "engine", "analyses", "render", "live", "launcher", "snapshot", "web"],
    ),
    ("tests", "tests", &["input", "engine", "live"]),
    ("xtask", "tests/xtask", &["input", "engine", "explore", "launcher", "tests"]),
];
const PROTOCOLS: [&str; 7] =
    ["machine", "zookeeper", "kraft", "kafka-wire", "kafka-client", "kafka-proxy", "broker"];

/// Whether `group` is the name of this crate, or of a group of crates that contains it.
fn is_in_group(package: &str, group: &str) -> bool {
    let members: &[&str] = match group {
        "protocols" => &PROTOCOLS,
        "input" => &["protocols", "report", "cluster", "import", "scenario"],
        "engine" => {
            &["world", "process", "guarantees", "history", "invariants", "application", "runner"]
        }
        "analyses" => &["explore", "inspect", "what-if", "operations", "lessons", "witness"],
        _ => return package == group,
    };
    members.iter().any(|member| is_in_group(package, member))
}

#[test]
fn crates_depend_only_on_those_below() {
    let mut wrong = Vec::new();
    for (name, folder, allowed) in CRATES {
        let manifest = read(&root().join(folder).join("Cargo.toml"));
        let dependencies = manifest.split("[dev-dependencies]").next().unwrap_or_default();
        for line in dependencies.lines() {
            let package = line.split(['.', ' ']).next().unwrap_or_default();
            let is_ours = package != name && CRATES.iter().any(|(other, ..)| *other == package);
            // Any crate above the machines may create messages.
            let is_ours = is_ours && (package != "locales" || folder.starts_with("sim/"));
            if is_ours && !allowed.iter().any(|group| is_in_group(package, group)) {
                wrong.push(format!("{folder} depends on {package}"));
            }
        }
    }
    assert_none("dependencies that point up", wrong);
}

/// A broker has one replication and one set of coordinators. Only its control plane, and the config
/// that chooses it, know whether the cluster has ZooKeeper or KRaft.
#[test]
fn only_the_control_plane_knows_who_coordinates() {
    let mut found = mentions(
        "broker/broker/src",
        &[".roles", "ProcessRoles", "is_kraft", "zookeeper_connect."],
    );
    found.retain(|place| !place.contains("/control_plane/") && !place.contains("/config/"));
    let shared =
        ["kafka_broker", "kafka_process", "metadata_cache", "replica", "log", "coordinator"];
    let sides =
        mentions("broker/broker/src", &["kraft", "Raft", "zookeeper::", "zk::", "ZkServer"]);
    let is_shared = |place: &String| shared.iter().any(|it| place.contains(&format!("/src/{it}")));
    found.extend(sides.into_iter().filter(is_shared));
    assert_none("code outside the control plane that depends on one of its sides", found);
}

/// Releases have no order, so the compiler rejects `<`. This rejects the other ways to ask which
/// release it is. Only tests name a row of the tables.
#[test]
fn code_asks_releases_for_facts() {
    let questions = [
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
    for (_, folder, _) in CRATES.iter().filter(|(name, ..)| *name != "tests") {
        for (module, text) in modules(&root().join(folder).join("src")) {
            if module.first().is_none_or(|name| name != "release") {
                let asked = questions.iter().filter(|question| text.contains(**question));
                found.extend(asked.map(|it| format!("{folder}: {}: {it}", module.join("/"))));
            }
        }
    }
    assert_none("code that asks for a release instead of a fact in its row", found);
}

/// The source of every module of a crate, by module path: `["log", "log_segment"]`.
type Modules = BTreeMap<Vec<String>, String>;

fn modules(src: &Path) -> Modules {
    let mut found = Modules::new();
    for path in files(src, ".rs") {
        let inside = path.strip_prefix(src).expect("it lies below").with_extension("");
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
fn written_out(import: &str) -> Vec<String> {
    let Some((prefix, rest)) = import.split_once('{') else {
        return vec![import.split(" as ").next().unwrap_or_default().trim().to_owned()];
    };
    let inner = rest.rsplit_once('}').map_or(rest, |(inner, _)| inner);
    let mut depth = 0;
    let parts = inner.split(|symbol| {
        depth += i32::from(symbol == '{') - i32::from(symbol == '}');
        symbol == ',' && depth == 0
    });
    parts.flat_map(|part| written_out(&format!("{}{}", prefix.trim(), part.trim()))).collect()
}

/// The paths that the `use` statements of a module import.
fn imported_paths(text: &str) -> impl Iterator<Item = String> {
    let statements = text.split("use ").skip(1).filter_map(|rest| rest.split(';').next());
    // A trailing comma leaves a path without a name.
    statements.flat_map(written_out).filter(|path| !path.ends_with("::"))
}

/// The module of this crate that defines what `module` imports under this name, if there is one.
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

/// Import cycles between modules in the same folder. `x.rs` and everything in `x/` count as one
/// module. Imports of a folder's `mod.rs` from its own submodules are ignored.
fn circles(modules: &Modules) -> Vec<BTreeSet<Vec<String>>> {
    let mut imports = Imports::new();
    for (here, text) in modules {
        let named = text.split(|symbol: char| !symbol.is_alphanumeric() && !"_:".contains(symbol));
        let named = named.filter(|word| word.starts_with("crate::") || word.starts_with("super::"));
        // The prefix of `super::{a, b}` names no item.
        let named = named.filter(|word| !word.ends_with("::"));
        for path in imported_paths(text).chain(named.map(str::to_owned)) {
            let Some(there) = target(modules, here, &path) else { continue };
            let shared = here.iter().zip(&there).take_while(|(one, other)| one == other).count();
            if shared < here.len() && shared < there.len() {
                let from = here[..=shared].to_vec();
                let to = there[..=shared].to_vec();
                imports.entry(from).or_default().insert(to);
            }
        }
    }
    let all: BTreeMap<_, _> =
        imports.keys().map(|module| (module, reached(&imports, module))).collect();
    let circle = |module: &Vec<String>| -> BTreeSet<Vec<String>> {
        let back = |other: &&Vec<String>| all.get(*other).is_some_and(|to| to.contains(module));
        all[module].iter().copied().filter(back).cloned().collect()
    };
    let found: BTreeSet<_> = imports.keys().map(circle).filter(|one| one.len() > 1).collect();
    found.into_iter().collect()
}

/// A cycle between two files of one folder is allowed if ARCHITECTURE.md names both on one line,
/// with the reason. Cycles between folders are not allowed.
#[test]
fn modules_import_in_one_direction() {
    let architecture = read(&root().join("ARCHITECTURE.md"));
    let mut wrong = Vec::new();
    for (_, folder, _) in CRATES {
        let modules = modules(&root().join(folder).join("src"));
        for circle in circles(&modules) {
            let has_inside = |module: &Vec<String>| {
                modules.keys().any(|other| other.len() > module.len() && other.starts_with(module))
            };
            let file = |module: &Vec<String>| format!("`{}.rs`", module[module.len() - 1]);
            let is_explained = architecture.lines().any(|line| {
                line.contains(folder) && circle.iter().all(|one| line.contains(&file(one)))
            });
            if circle.iter().any(has_inside) || !is_explained {
                let names: Vec<_> = circle.iter().map(|module| module.join("/")).collect();
                wrong.push(format!("{folder}: {}", names.join(", ")));
            }
        }
    }
    assert_none("modules that import each other in a circle", wrong);
}

#[test]
fn a_circle_is_found() {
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
    assert!(circles(&modules).is_empty());
    modules.extend([file("wire/frame", "use crate::{id, log::{segment::{self, Segment}, Log}};")]);
    let circle = BTreeSet::from([vec!["log".to_owned()], vec!["wire".to_owned()]]);
    assert_eq!(circles(&modules), [circle]);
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
        assert_eq!(circles(&modules), [cycle], "{re_export}");
    }
}

#[test]
fn protocols_do_not_know_their_environment() {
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
    for (name, folder, _) in CRATES {
        if PROTOCOLS.contains(&name) {
            let found = mentions(&format!("{folder}/src"), &outside);
            assert_none("protocol code that names its environment", found);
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
fn a_defect_in_an_expression_is_no_statement() {
    let text = "fn f() {\ndefect!(cx, A => {\ng();\n});\nlet a =\ndefect!(cx, B => 1);\ndefect!(cx, C => 1)\n}";
    let (statements, rest) = split_defects(text);
    assert_eq!(statements, ["defect!(cx, A => {g();});"]);
    assert_eq!(rest.matches("defect!").count(), 2);
}

/// Protocol code without its `defect!` statements knows nothing of defects, except that each
/// machine hands those of its config to its context. CI also compiles it without them.
#[test]
fn defects_occur_only_in_defect_statements() {
    let declared = declared_defects();
    let switches = [
        "pub injected_defects: SortedSet<defect::InjectedDefect>,",
        "cx.inject_defects(&self.config.injected_defects);",
        "cx.inject_defects(&self.config.mechanisms.injected_defects);",
    ];
    let is_forbidden = |word: &str| {
        word != "defect" && word.to_lowercase().contains("defect")
            || declared.iter().any(|defect| defect.variant == word)
    };
    let mut wrong = Vec::new();
    let mut sites = BTreeSet::new();
    for (folder, table) in [
        ("broker/kafka-wire", "kafka-mechanisms"),
        ("broker/kafka-client", "kafka-mechanisms"),
        ("broker/broker", "kafka-mechanisms"),
        ("coordinator/kraft", "kraft-mechanisms"),
        ("coordinator/zookeeper", "zookeeper-mechanisms"),
    ] {
        for (module, text) in modules(&root().join(folder).join("src")) {
            if module == ["defect"] || module == ["mechanism"] {
                continue;
            }
            let (statements, rest) = split_defects(&text);
            for line in rest.lines().filter(|line| !switches.contains(line)) {
                if line.contains("defect!") || identifiers(line).any(is_forbidden) {
                    wrong.push(format!("{folder}: {}: {line}", module.join("/")));
                }
            }
            for statement in statements {
                let name =
                    statement.split([',', ' ']).nth(2).expect("the second argument names it");
                sites.insert(match name.strip_prefix("kraft::") {
                    Some(name) => ("kraft-mechanisms", name.to_owned()),
                    None => (table, name.to_owned()),
                });
            }
        }
    }
    assert_none("defects outside of a defect! statement", wrong);
    let unused = declared.iter().filter(|it| !sites.contains(&(it.table, it.variant.clone())));
    assert_none("defects without a statement", unused.map(|it| it.variant.clone()).collect());
}

#[test]
fn every_defect_has_a_failing_scenario() {
    let failing = FailingScenario::all();
    let mut missing = declared_defects();
    missing.retain(|it| !failing.iter().any(|one| one.switches_on(it.table, INJECTED, &it.word)));
    assert_none("defects without a scenario", missing.into_iter().map(|it| it.word).collect());
}

#[test]
fn only_environments_reach_the_outside() {
    let outside = ["tokio::", "madsim::", "std::net", "std::thread"];
    for folder in [
        "sim/world",
        "scenarios/crates/cluster",
        "scenarios/crates/scenario",
        "scenarios/crates/import",
        "scenarios/crates/history",
        "scenarios/crates/invariants",
    ] {
        let found = mentions(&format!("{folder}/src"), &outside);
        assert_none("sockets, threads or a runtime in simulated code", found);
    }
}

/// Lines end at 100 columns, except tables, diagrams, links and quoted text.
#[test]
fn files_say_what_they_are_for_and_fit_the_page() {
    let mut wrong = Vec::new();
    for path in files(&root(), ".rs") {
        let text = read(&path);
        if !text.starts_with("//!") && !text.starts_with("#!") {
            wrong.push(format!("{}: does not open with //!", shown(&path)));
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
                wrong.push(format!("{}:{}: more than 100 columns", shown(&path), index + 1));
            }
        }
    }
    assert_none("files", wrong);
}

#[test]
fn nothing_is_left_undone_or_silenced() {
    let marks = [
        concat!("to", "do!("),
        concat!("unimple", "mented!("),
        concat!("allow(", "dead_code"),
        concat!("allow(", "clippy"),
        concat!("doc(", "hidden)"),
        concat!(".unw", "rap()"),
        concat!("std::thread::sl", "eep"),
    ];
    let mut found = Vec::new();
    for folder in ["sim", "coordinator", "broker", "reports", "scenarios", "tests"] {
        found.extend(mentions(folder, &marks));
    }
    assert_none("left undone", found);
}

/// `.ci/full-suite` runs every ignored test. No test is ignored for any other reason.
#[test]
fn only_the_full_suite_is_ignored() {
    let attribute = concat!("#[ig", "nore");
    let mut found = Vec::new();
    for path in files(&root(), ".rs") {
        for (line, content) in code(&read(&path)) {
            if content.contains(attribute) && !content.ends_with(" = \"full suite\"]") {
                found.push(format!("{}:{line}", shown(&path)));
            }
        }
    }
    assert_none("ignored tests", found);
    assert!(read(&root().join(".ci/full-suite")).contains("\ncargo test -- --ignored\n"));
}

#[test]
fn every_scenario_of_the_library_tells_its_story() {
    let mut wrong = Vec::new();
    for path in files(&root().join("scenarios/library"), ".toml") {
        let text = read(&path);
        let stem = path.file_stem().and_then(|stem| stem.to_str()).unwrap_or_default();
        if !text.contains(&format!("\"{stem}\"")) {
            wrong.push(format!("{}: its name is not that of its file", shown(&path)));
        }
        for part in ["about", "[expect]"] {
            if !text.contains(part) {
                wrong.push(format!("{}: no {part}", shown(&path)));
            }
        }
    }
    assert_none("library", wrong);
}
