//! Keeps the documents true: their commands are run or at least parsed, their scenarios hold, their
//! Rust is that of tests, and their links lead somewhere.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use super::help::commands;
use super::{command, rehearsal, root, run, scenario};

/// A Markdown file, split at its code fences.
struct Document {
    path: PathBuf,
    /// Everything outside of the blocks.
    prose: String,
    /// Each with its language.
    blocks: Vec<(String, String)>,
}

impl Document {
    fn read(path: &Path) -> Self {
        let text = fs::read_to_string(path).expect("a document is text");
        let mut prose = String::new();
        let mut blocks = Vec::new();
        for (place, part) in format!("\n{text}").split("\n```").enumerate() {
            if place % 2 == 0 {
                prose += part;
            } else {
                let (language, block) = part.split_once('\n').unwrap_or((part, ""));
                blocks.push((language.to_owned(), block.replace("\\\n", " ")));
            }
        }
        Self { path: path.to_owned(), prose, blocks }
    }

    /// The anchors that GitHub makes of its headings.
    fn anchors(&self) -> Vec<String> {
        let headings = self.prose.lines().filter(|line| line.starts_with('#'));
        let anchor = |heading: &str| {
            let mut anchor = heading.trim_start_matches('#').trim().to_lowercase();
            anchor.retain(|letter| letter.is_alphanumeric() || " -_".contains(letter));
            anchor.replace(' ', "-")
        };
        headings.map(anchor).collect()
    }
}

fn documents() -> Vec<Document> {
    let mut found = Vec::new();
    let mut folders = vec![root()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).expect("a folder can be read") {
            let path = entry.expect("an entry can be read").path();
            let is_built = ["target", ".git", "node_modules"].iter().any(|it| path.ends_with(it));
            if path.is_dir() && !is_built {
                folders.push(path);
            } else if path.extension().is_some_and(|ending| ending == "md") {
                found.push(Document::read(&path));
            }
        }
    }
    found
}

/// The code blocks of all documents in this language.
fn blocks(language: &str) -> Vec<String> {
    let all = documents().into_iter().flat_map(|document| document.blocks);
    let found: Vec<_> = all.filter(|(of, _)| of == language).map(|(_, block)| block).collect();
    assert!(!found.is_empty(), "no document has a block of {language}");
    found
}

/// Splits a command line into words. Only double quotes are supported.
fn words(line: &str) -> Vec<String> {
    let mut words = Vec::new();
    for (place, part) in line.split('"').enumerate() {
        match place % 2 {
            0 => words.extend(part.split_whitespace().map(str::to_owned)),
            _ => words.push(part.to_owned()),
        }
    }
    words
}

/// Whether the line contains CPU time or memory, which differ between machines.
fn is_a_figure(line: &str) -> bool {
    ["CPU", "of memory"].iter().any(|word| line.contains(word))
}

/// Asserts that `out` starts with the lines shown. `...` stands for any number of lines, and a
/// document may omit everything after an empty line.
fn assert_came(shown: &[&str], out: &str) {
    let came: Vec<&str> =
        out.lines().filter(|line| !is_a_figure(line)).map(str::trim_end).collect();
    let mut at = 0;
    let mut gap = false;
    for line in shown.iter().filter(|line| !is_a_figure(line)).map(|line| line.trim_end()) {
        if line == "..." {
            gap = true;
            continue;
        }
        let rest = &came[at..];
        let within = if gap { rest.len() } else { 1 };
        let found = rest.iter().take(within).position(|here| *here == line);
        let Some(found) = found else {
            panic!("a document shows\n{line}\nand there came\n{}", rest.join("\n"));
        };
        at = at + found + 1;
        gap = false;
    }
    let rest = &came[at..];
    assert!(gap || rest.first().is_none_or(|line| line.is_empty()), "more came: {rest:#?}");
}

#[test]
#[ignore = "full suite"]
fn commands_print_what_is_shown() {
    for block in blocks("console") {
        for one in format!("\n{block}").split("\n$ ").skip(1) {
            let (line, shown) = one.split_once('\n').unwrap_or((one, ""));
            let by_cargo = line.strip_prefix("cargo run -- ");
            let args = by_cargo.or(line.strip_prefix("rehearsal ")).expect("it is our command");
            let args = words(args);
            let mut command = command(&args.iter().map(String::as_str).collect::<Vec<_>>());
            if by_cargo.is_some() {
                command.env("CARGO", "cargo");
            }
            assert_came(&shown.trim_end().lines().collect::<Vec<_>>(), &run(&mut command).out);
        }
    }
}

/// Commands that cannot be run, because they name the reader's files or do not end.
#[test]
fn other_commands_and_their_options_exist() {
    let help = |name: String| (name.clone(), rehearsal(&[&name, "--help"]).out);
    let helps: BTreeMap<_, _> = commands().into_iter().map(help).collect();
    let mut wrong = Vec::new();
    for document in documents() {
        let inline = document.prose.split('`').skip(1).step_by(2);
        let in_blocks = document.blocks.iter().flat_map(|(_, block)| block.lines());
        for line in inline.chain(in_blocks) {
            let mut words = line.trim_start_matches(['$', ' ']).split_whitespace();
            let (Some("rehearsal"), Some(name)) = (words.next(), words.next()) else { continue };
            if name == "help" || !name.starts_with(char::is_lowercase) {
                continue;
            }
            // The options of `plan` are those of its operations.
            let operation = words.clone().next().filter(|_| name == "plan");
            let of_operation = operation.map(|it| rehearsal(&[name, it, "--help"]).out);
            let help = of_operation.as_ref().or(helps.get(name));
            let options =
                words.take_while(|word| *word != "--").filter(|word| word.starts_with("--"));
            // Only builds with the feature `fleet` have this option.
            let mut options =
                options.filter(|option| cfg!(feature = "fleet") || *option != "--fleet");
            let has = |help: &String, option: &str| help.split([' ', '\n']).any(|it| it == option);
            if !help.is_some_and(|help| options.all(|option| has(help, option))) {
                wrong.push(format!("{}: {line}", document.path.display()));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn scenarios_hold() {
    for text in blocks("toml").iter().filter(|block| block.contains("\nduration")) {
        let (_folder, file) = scenario(text);
        let output = rehearsal(&["run", "--quiet", "--seeds", "1..10", &file]);
        assert_eq!(output.code, Some(0), "{}{}", output.out, output.err);
    }
}

#[test]
fn rust_is_quoted_from_tests() {
    let read = |file| {
        fs::read_to_string(root().join("scenarios/crates/rehearsal/tests/testing").join(file))
    };
    let tests = ["documented.rs", "files.rs"].map(|file| read(file).expect("it is there"));
    for block in blocks("rust") {
        assert!(tests.iter().any(|test| test.contains(&block)), "no test has this:\n{block}");
    }
}

#[test]
fn links_lead_somewhere() {
    let mut wrong = Vec::new();
    for document in documents() {
        let links = document.prose.split("](").skip(1).filter_map(|rest| rest.split(')').next());
        for link in links.filter(|link| !link.contains("://")) {
            let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target = if file.is_empty() {
                document.path.clone()
            } else {
                document.path.with_file_name(file)
            };
            let has_anchor = || Document::read(&target).anchors().iter().any(|it| it == anchor);
            if !target.exists() || !anchor.is_empty() && !has_anchor() {
                wrong.push(format!("{}: {link}", document.path.display()));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// With `INSTA_UPDATE=always`, as for snapshots, the page is written instead.
#[test]
fn the_page_of_commands_is_their_help() {
    let help = |args: &[&str]| {
        let out = run(command(args).env("COLUMNS", "100")).out;
        let lines: Vec<_> = out.lines().map(str::trim_end).collect();
        format!("\n```text\n{}\n```\n", lines.join("\n"))
    };
    let mut page = "# Commands\n\nThis page is generated from `--help`.\n".to_owned();
    page += &help(&["--help"]);
    for name in commands() {
        page += &format!("\n## {name}\n{}", help(&[&name, "--help"]));
    }
    let file = root().join("docs/reference/commands.md");
    if std::env::var("INSTA_UPDATE").is_ok_and(|update| update == "always") {
        fs::write(&file, &page).expect("the workspace can be written");
    }
    let committed = fs::read_to_string(file).unwrap_or_default();
    assert!(committed == page, "commands.md is outdated: run this test with INSTA_UPDATE=always");
}
