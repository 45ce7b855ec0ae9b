//! Verifies the documentation: commands either run or at least use only options that exist,
//! scenarios pass, Rust examples are copied from tests, and links resolve.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use super::help::commands;
use super::{command, rehearsal, root, run, scenario};

/// A Markdown file, split at its code fences.
struct Document {
    path: PathBuf,
    /// The text outside code blocks.
    prose: String,
    /// The code blocks, as pairs of language and content.
    blocks: Vec<(String, String)>,
}

impl Document {
    fn read(path: &Path) -> Self {
        let text = fs::read_to_string(path).expect("a document is text");
        let mut prose = String::new();
        let mut blocks = Vec::new();
        for (index, part) in format!("\n{text}").split("\n```").enumerate() {
            if index % 2 == 0 {
                prose += part;
            } else {
                let (language, block) = part.split_once('\n').unwrap_or((part, ""));
                blocks.push((language.to_owned(), block.replace("\\\n", " ")));
            }
        }
        Self { path: path.to_owned(), prose, blocks }
    }

    /// The anchors that GitHub generates for the headings.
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
    let mut directories = vec![root()];
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(directory).expect("the directory is readable") {
            let path = entry.expect("directory entries are readable").path();
            let is_built =
                ["target", ".git", "node_modules"].iter().any(|name| path.ends_with(name));
            if path.is_dir() && !is_built {
                directories.push(path);
            } else if path.extension().is_some_and(|extension| extension == "md") {
                found.push(Document::read(&path));
            }
        }
    }
    found
}

/// Returns the code blocks in this language from all documents.
fn blocks(language: &str) -> Vec<String> {
    let all = documents().into_iter().flat_map(|document| document.blocks);
    let found: Vec<_> = all.filter(|(of, _)| of == language).map(|(_, block)| block).collect();
    assert!(!found.is_empty(), "no document has a {language} code block");
    found
}

/// Splits a command line into words. Only double quotes are supported.
fn words(line: &str) -> Vec<String> {
    let mut words = Vec::new();
    for (index, part) in line.split('"').enumerate() {
        match index % 2 {
            0 => words.extend(part.split_whitespace().map(str::to_owned)),
            _ => words.push(part.to_owned()),
        }
    }
    words
}

/// Whether the line contains CPU time or memory, which differ between machines.
fn is_machine_dependent(line: &str) -> bool {
    ["CPU", "of memory"].iter().any(|word| line.contains(word))
}

/// Asserts that `out` starts with the lines shown. `...` stands for any number of lines, and a
/// document may omit everything after an empty line.
fn assert_output_matches(shown: &[&str], out: &str) {
    let actual: Vec<&str> =
        out.lines().filter(|line| !is_machine_dependent(line)).map(str::trim_end).collect();
    let mut at = 0;
    let mut gap = false;
    for line in shown.iter().filter(|line| !is_machine_dependent(line)).map(|line| line.trim_end())
    {
        if line == "..." {
            gap = true;
            continue;
        }
        let rest = &actual[at..];
        let within = if gap { rest.len() } else { 1 };
        let found = rest.iter().take(within).position(|here| *here == line);
        let Some(found) = found else {
            panic!("the documentation shows\n{line}\nbut the output was\n{}", rest.join("\n"));
        };
        at = at + found + 1;
        gap = false;
    }
    let rest = &actual[at..];
    assert!(
        gap || rest.first().is_none_or(|line| line.is_empty()),
        "unexpected extra output: {rest:#?}"
    );
}

#[test]
#[ignore = "full suite"]
fn documented_commands_print_the_documented_output() {
    for block in blocks("console") {
        for example in format!("\n{block}").split("\n$ ").skip(1) {
            let (line, shown) = example.split_once('\n').unwrap_or((example, ""));
            let by_cargo = line.strip_prefix("cargo run -- ");
            let args =
                by_cargo.or(line.strip_prefix("rehearsal ")).expect("the example runs rehearsal");
            let args = words(args);
            let mut command = command(&args.iter().map(String::as_str).collect::<Vec<_>>());
            if by_cargo.is_some() {
                command.env("CARGO", "cargo");
            }
            assert_output_matches(
                &shown.trim_end().lines().collect::<Vec<_>>(),
                &run(&mut command).out,
            );
        }
    }
}

/// Covers commands that cannot be run because they refer to the reader's files or never exit.
#[test]
fn other_commands_and_their_options_exist() {
    let help = |name: String| (name.clone(), rehearsal(&[&name, "--help"]).out);
    let helps: BTreeMap<_, _> = commands().into_iter().map(help).collect();
    let mut problems = Vec::new();
    for document in documents() {
        let inline = document.prose.split('`').skip(1).step_by(2);
        let in_blocks = document.blocks.iter().flat_map(|(_, block)| block.lines());
        for line in inline.chain(in_blocks) {
            let mut words = line.trim_start_matches(['$', ' ']).split_whitespace();
            let (Some("rehearsal"), Some(name)) = (words.next(), words.next()) else { continue };
            if name == "help" || !name.starts_with(char::is_lowercase) {
                continue;
            }
            // The options of `plan` are defined on its subcommands.
            let operation = words.clone().next().filter(|_| name == "plan");
            let operation_help =
                operation.map(|operation| rehearsal(&[name, operation, "--help"]).out);
            let help = operation_help.as_ref().or(helps.get(name));
            let options =
                words.take_while(|word| *word != "--").filter(|word| word.starts_with("--"));
            // `--fleet` exists only in builds with the `fleet` feature.
            let mut options =
                options.filter(|option| cfg!(feature = "fleet") || *option != "--fleet");
            let has = |help: &String, option: &str| {
                help.split([' ', '\n', '[']).any(|word| Some(word) == option.split('=').next())
            };
            if !help.is_some_and(|help| options.all(|option| has(help, option))) {
                problems.push(format!("{}: {line}", document.path.display()));
            }
        }
    }
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

#[test]
#[ignore = "full suite"]
fn documented_scenarios_pass() {
    for text in blocks("toml").iter().filter(|block| block.contains("\nduration")) {
        let (_directory, file) = scenario(text);
        let output = rehearsal(&["run", "--quiet", "--seeds", "1..10", &file]);
        assert_eq!(output.code, Some(0), "{}{}", output.out, output.err);
    }
}

#[test]
fn rust_examples_are_copied_from_tests() {
    let tests = [
        "scenarios/crates/frontends/rehearsal/tests/testing/documented.rs",
        "scenarios/crates/frontends/rehearsal/tests/testing/files.rs",
        "scenarios/examples/rdkafka-service/tests/rehearsal.rs",
    ];
    let tests = tests.map(|file| fs::read_to_string(root().join(file)).expect("the file exists"));
    for block in blocks("rust") {
        assert!(
            tests.iter().any(|test| test.contains(&block)),
            "no test contains this example:\n{block}"
        );
    }
}

#[test]
fn relative_links_resolve() {
    let mut problems = Vec::new();
    for document in documents() {
        let links = document.prose.split("](").skip(1).filter_map(|rest| rest.split(')').next());
        for link in links.filter(|link| !link.contains("://")) {
            let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target = if file.is_empty() {
                document.path.clone()
            } else {
                document.path.with_file_name(file)
            };
            let has_anchor =
                || Document::read(&target).anchors().iter().any(|heading| heading == anchor);
            if !target.exists() || !anchor.is_empty() && !has_anchor() {
                problems.push(format!("{}: {link}", document.path.display()));
            }
        }
    }
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

/// The pages below `docs`, with their paths from the root.
fn manual() -> Vec<(String, Document)> {
    let relative = |path: &Path| Some(path.strip_prefix(root()).ok()?.display().to_string());
    let pages = documents().into_iter().filter_map(|page| Some((relative(&page.path)?, page)));
    Vec::from_iter(pages.filter(|(path, _)| path.starts_with("docs/")))
}

#[test]
fn the_readme_links_every_page_and_the_index_every_bug() {
    let readme = Document::read(&root().join("README.md")).prose;
    let bugs = Document::read(&root().join("docs/found-in-kafka/README.md")).prose;
    let pages = manual();
    assert!(pages.len() > 40);
    for (path, _) in pages {
        let is_linked = match path.strip_prefix("docs/found-in-kafka/") {
            Some(name) if name != "README.md" => bugs.contains(&format!("]({name})")),
            _ => path == "docs/README.md" || readme.contains(&format!("]({path}")),
        };
        assert!(is_linked, "{path} is not listed");
    }
}

/// A bold figure in the README follows the link to its page.
#[test]
fn each_headline_figure_stands_in_one_page() {
    let readme = Document::read(&root().join("README.md")).prose;
    let parts = Vec::from_iter(readme.split("**"));
    assert!(parts.len() > 1);
    let pages = manual();
    for pair in parts.as_chunks::<2>().0 {
        let link = pair[0].rsplit("](").next().and_then(|rest| rest.split(')').next());
        let with_figure = pages.iter().filter(|(_, page)| page.prose.contains(pair[1]));
        let paths = Vec::from_iter(with_figure.map(|(path, _)| path.as_str()));
        assert_eq!(paths, Vec::from_iter(link), "{}", pair[1]);
    }
}

#[test]
fn the_manual_states_the_present_and_credits_no_people() {
    let phrases = [
        "an earlier version",
        "first attempt,",
        "predates",
        "since fixed",
        "reviewer",
        "annotator",
        "hand-labelled",
        "reproduced manually",
    ];
    for (path, page) in manual() {
        let text = Vec::from_iter(page.prose.split_whitespace()).join(" ").to_lowercase();
        assert_eq!(phrases.iter().find(|phrase| text.contains(*phrase)), None, "{path}");
    }
}

/// With `INSTA_UPDATE=always`, this test regenerates the page, as for snapshots.
#[test]
fn the_command_reference_matches_the_help() {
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
