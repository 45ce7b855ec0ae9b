//! The `rehearsal::tests!` macro, which generates one `#[test]` per scenario file in a directory.
//! The files are listed at compile time, and an extra test fails if files were added or removed
//! since then.

use std::path::{Path, PathBuf};

use proc_macro::{TokenStream, TokenTree};

/// Generates a test for every scenario file (`*.toml`) in a directory. The path is relative to the
/// package root.
///
/// ```ignore
/// rehearsal::tests!("tests/scenarios");
/// ```
///
/// Further arguments are methods that are called on each
/// [`Scenario`](../rehearsal/struct.Scenario.html) before it is run:
///
/// ```ignore
/// rehearsal::tests!("tests/scenarios", on("docker-compose.yml"), seeds(1..=20));
/// ```
///
/// Each test is named after its file (`lose-the-leader.toml` becomes `lose_the_leader`), and is
/// recompiled when the file changes.
#[proc_macro]
pub fn tests(input: TokenStream) -> TokenStream {
    let expanded = MacroInput::parse(input).and_then(|call| call.expand());
    let text = expanded.unwrap_or_else(|message| format!("compile_error!({message:?});"));
    text.parse().expect("the generated code is valid Rust")
}

/// The parsed arguments of the macro.
struct MacroInput {
    directory: String,
    /// The `Scenario` method calls to apply, in order, such as `seeds(1..=20)`.
    methods: Vec<String>,
}

impl MacroInput {
    fn parse(input: TokenStream) -> Result<Self, String> {
        let usage = "expected the scenario directory as a string literal: \
             rehearsal::tests!(\"tests/scenarios\")";
        let mut tokens = input.into_iter();
        let directory = match tokens.next() {
            Some(TokenTree::Literal(literal)) => literal.to_string(),
            _ => return Err(usage.to_owned()),
        };
        let directory = directory
            .strip_prefix('"')
            .and_then(|directory| directory.strip_suffix('"'))
            .filter(|directory| !directory.contains('\\'))
            .ok_or(usage)?
            .to_owned();

        // Commas between a call's arguments are inside a group token, so they do not split it.
        let mut calls = vec![TokenStream::new()];
        for token in tokens {
            match &token {
                TokenTree::Punct(punct) if punct.as_char() == ',' => calls.push(TokenStream::new()),
                _ => calls.last_mut().expect("the list is never empty").extend([token]),
            }
        }
        if !calls[0].is_empty() {
            return Err("expected a comma after the directory".to_owned());
        }
        let calls = calls.iter().filter(|tokens| !tokens.is_empty()).map(ToString::to_string);
        Ok(Self { directory, methods: calls.collect() })
    }

    fn expand(&self) -> Result<String, String> {
        let package = std::env::var("CARGO_MANIFEST_DIR")
            .map_err(|_| "CARGO_MANIFEST_DIR is not set".to_owned())?;
        let files = scenario_files(&Path::new(&package).join(&self.directory))?;
        let calls: String = self.methods.iter().map(|method| format!(".{method}")).collect();

        let mut text = String::new();
        let mut names: Vec<String> = Vec::new();
        for file in &files {
            let name = file.file_name().and_then(|name| name.to_str()).unwrap_or_default();
            let test = test_name(name);
            if names.contains(&test) {
                return Err(format!(
                    "two files in `{}` map to the same test name `{test}`",
                    self.directory
                ));
            }

            let relative = format!("{}/{name}", self.directory);
            let absolute = file.display();
            // The unused `include_str!` makes Cargo rebuild the test when the file changes.
            text.push_str(&format!(
                "#[test] fn {test}() {{
                    const _: &str = include_str!({absolute:?});
                    match ::rehearsal::Scenario::open({relative:?}) {{
                        Ok(scenario) => {{ scenario{calls}.assert_holds(); }}
                        Err(error) => panic!(\"{{error}}\"),
                    }}
                }}\n",
                absolute = absolute.to_string(),
            ));
            names.push(test);
        }

        // Cargo does not notice a new file, so one more test checks the number of files.
        let directory = &self.directory;
        let count = files.len();
        text.push_str(&format!(
            "#[test] fn every_scenario_file_has_its_test() {{
                let found = ::std::fs::read_dir({directory:?})
                    .into_iter()
                    .flatten()
                    .flatten()
                    .filter(|entry| entry.path().extension().is_some_and(|extension| extension == \"toml\"))
                    .count();
                assert_eq!(found, {count}, \"files in `{{}}` were added or removed since this test was \\
                    compiled; touch the file that calls rehearsal::tests! to rebuild it\", {directory:?});
            }}\n"
        ));
        Ok(text)
    }
}

/// Returns the sorted scenario files in a directory.
fn scenario_files(directory: &Path) -> Result<Vec<PathBuf>, String> {
    let shown = directory.display();
    let entries =
        std::fs::read_dir(directory).map_err(|error| format!("cannot read `{shown}`: {error}"))?;
    let paths = entries.filter_map(|entry| entry.ok().map(|entry| entry.path()));
    let mut files: Vec<_> = paths
        .filter(|path| path.extension().is_some_and(|extension| extension == "toml"))
        .collect();
    files.sort();
    if files.is_empty() {
        return Err(format!("no scenario files (*.toml) found in `{shown}`"));
    }
    Ok(files)
}

/// The name of the test for a file: `lose_the_leader` for `lose-the-leader.toml`.
fn test_name(file: &str) -> String {
    let stem = file.strip_suffix(".toml").unwrap_or(file);
    let name = stem.replace(|letter: char| !letter.is_ascii_alphanumeric(), "_");
    if name.starts_with(|first: char| first.is_ascii_alphabetic()) {
        // The name may be a keyword, as for `loop.toml`.
        format!("r#{name}")
    } else {
        format!("scenario_{name}")
    }
}
