//! The macro `rehearsal::tests!`: generates one `#[test]` for each scenario file in a folder. The
//! files are listed at compile time; an additional test fails if files were added or removed since.

use std::path::{Path, PathBuf};

use proc_macro::{TokenStream, TokenTree};

/// Generates a test for every scenario file (`*.toml`) in a folder. The path is relative to the
/// root of the package.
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
    let made = MacroInput::parse(input).and_then(|call| call.expand());
    let text = made.unwrap_or_else(|wrong| format!("compile_error!({wrong:?});"));
    text.parse().expect("what is generated here is Rust")
}

/// The parsed arguments of the macro.
struct MacroInput {
    folder: String,
    /// Calls of `Scenario` methods, in order: `seeds(1..=20)`.
    methods: Vec<String>,
}

impl MacroInput {
    fn parse(input: TokenStream) -> Result<Self, String> {
        let usage =
            "write the folder of the scenario files: rehearsal::tests!(\"tests/scenarios\")";
        let mut tokens = input.into_iter();
        let folder = match tokens.next() {
            Some(TokenTree::Literal(literal)) => literal.to_string(),
            _ => return Err(usage.to_owned()),
        };
        let folder = folder.strip_prefix('"').and_then(|folder| folder.strip_suffix('"'));
        let folder = folder.filter(|folder| !folder.contains('\\')).ok_or(usage)?.to_owned();
        let mut asked = vec![TokenStream::new()];
        for token in tokens {
            match &token {
                TokenTree::Punct(sign) if sign.as_char() == ',' => asked.push(TokenStream::new()),
                _ => asked.last_mut().expect("there is one").extend([token]),
            }
        }
        if !asked[0].is_empty() {
            return Err("write a comma behind the folder".to_owned());
        }
        let asked = asked.iter().filter(|one| !one.is_empty()).map(ToString::to_string);
        Ok(Self { folder, methods: asked.collect() })
    }

    fn expand(&self) -> Result<String, String> {
        let package = std::env::var("CARGO_MANIFEST_DIR")
            .map_err(|_| "cargo did not say where the package is".to_owned())?;
        let files = scenario_files(&Path::new(&package).join(&self.folder))?;
        let asked: String = self.methods.iter().map(|one| format!(".{one}")).collect();
        let mut text = String::new();
        let mut names: Vec<String> = Vec::new();
        for file in &files {
            let name = file.file_name().and_then(|name| name.to_str()).unwrap_or_default();
            let test = test_name(name);
            if names.contains(&test) {
                return Err(format!("two files of `{}` make a test `{test}`", self.folder));
            }
            let relative = format!("{}/{name}", self.folder);
            let absolute = file.display();
            text.push_str(&format!(
                "#[test] fn {test}() {{
                    const _: &str = include_str!({absolute:?});
                    match ::rehearsal::Scenario::open({relative:?}) {{
                        Ok(scenario) => {{ scenario{asked}.assert_holds(); }}
                        Err(wrong) => panic!(\"{{wrong}}\"),
                    }}
                }}\n",
                absolute = absolute.to_string(),
            ));
            names.push(test);
        }
        let folder = &self.folder;
        let count = files.len();
        text.push_str(&format!(
            "#[test] fn every_scenario_file_has_its_test() {{
                let found = ::std::fs::read_dir({folder:?})
                    .into_iter()
                    .flatten()
                    .flatten()
                    .filter(|entry| entry.path().extension().is_some_and(|it| it == \"toml\"))
                    .count();
                assert_eq!(found, {count}, \"files came to or left `{{}}` since this test was \\
                    compiled: save the file that calls rehearsal::tests! again\", {folder:?});
            }}\n"
        ));
        Ok(text)
    }
}

/// The scenario files of a folder, sorted.
fn scenario_files(folder: &Path) -> Result<Vec<PathBuf>, String> {
    let shown = folder.display();
    let entries =
        std::fs::read_dir(folder).map_err(|error| format!("cannot read `{shown}`: {error}"))?;
    let paths = entries.filter_map(|entry| entry.ok().map(|entry| entry.path()));
    let mut files: Vec<_> =
        paths.filter(|path| path.extension().is_some_and(|ending| ending == "toml")).collect();
    files.sort();
    if files.is_empty() {
        return Err(format!("there is no scenario file (*.toml) in `{shown}`"));
    }
    Ok(files)
}

/// The name of the test for a file: `lose_the_leader` for `lose-the-leader.toml`.
fn test_name(file: &str) -> String {
    let stem = file.strip_suffix(".toml").unwrap_or(file);
    let letter = |letter: char| if letter.is_ascii_alphanumeric() { letter } else { '_' };
    let name: String = stem.chars().map(letter).collect();
    if name.starts_with(|first: char| first.is_ascii_alphabetic()) {
        format!("r#{name}")
    } else {
        format!("scenario_{name}")
    }
}
