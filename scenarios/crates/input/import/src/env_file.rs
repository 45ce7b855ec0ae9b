//! Reads Compose's env files: the project's `.env`, and the `env_file` of a service. The syntax is
//! that of compose-go's `dotenv/parser.go`.

use std::ops::Range;

use report::origin::Location;

use crate::compose_subset::outside_subset;
use crate::expansion::Expansion;
use crate::importer::{Importer, Lookup, join_path};
use crate::interpolate::interpolate;

/// Makes this compose file the current project, and loads the `.env` file next to it.
pub(super) fn open_project(importer: &mut Importer<'_>, compose_file: &str) {
    compose_file.clone_into(&mut importer.main_file);
    importer.env_file.clear();
    let name = join_path(compose_file, ".env");
    let text = importer.read(&name).unwrap_or_default();
    for entry in parse(importer, &name, &text) {
        let resolved = entry.resolve(&|name| importer.variable(name), &importer.expansion);
        if let Some((value, _)) = resolved {
            importer.env_file.insert(entry.name, value);
        }
    }
    for variable in ["COMPOSE_ENV_FILES", "COMPOSE_DISABLE_ENV_FILE"] {
        if importer.variable(variable).is_some() {
            outside_subset(importer, &Location::line(compose_file, 1), &format!("`{variable}`"));
        }
    }
}

/// A variable of an env file.
pub(super) struct EnvEntry {
    pub name: String,
    /// The value in the syntax of interpolation; `None` if it is inherited from the shell.
    template: Option<String>,
    pub span: Range<usize>,
}

impl EnvEntry {
    /// The value, and whether all variables in it are set. `None` if it inherits an unset variable.
    pub fn resolve(&self, variables: Lookup<'_>, expansion: &Expansion) -> Option<(String, bool)> {
        let Some(template) = &self.template else { return Some((variables(&self.name)?, true)) };
        Some(match interpolate(template, variables, expansion) {
            Ok((value, unset)) => (value, unset.is_empty()),
            Err(_) => (template.clone(), false),
        })
    }
}

/// Parses a file. A line that Compose rejects makes the settings unknown.
pub(super) fn parse(importer: &mut Importer<'_>, file: &str, text: &str) -> Vec<EnvEntry> {
    let mut entries = Vec::new();
    let mut has_invalid_line = false;
    let mut rest = text.trim_start();
    while !rest.is_empty() {
        let start = text.len() - rest.len();
        let next_line = rest.split_once('\n').map_or("", |(_, next)| next);
        if rest.starts_with('#') {
            rest = next_line;
        } else if let Some((name, template, after)) = parse_entry(rest) {
            let length = rest[..rest.len() - after.len()].trim_end().len();
            entries.push(EnvEntry { name: name.to_owned(), template, span: start..start + length });
            rest = after;
        } else {
            if !std::mem::replace(&mut has_invalid_line, true) {
                // The line is not shown, because it may be part of a secret.
                let line = text[..start].matches('\n').count() + 1;
                let what = format!("line {line} of `{file}`, which is not `NAME=value`,");
                outside_subset(importer, &Location::line(file, line), &what);
            }
            rest = next_line;
        }
        rest = rest.trim_start();
    }
    entries
}

/// Returns the name, the template of the value, and the text after the entry.
fn parse_entry(text: &str) -> Option<(&str, Option<String>, &str)> {
    let text =
        text.strip_prefix("export").filter(|rest| rest.starts_with([' ', '\t'])).unwrap_or(text);
    let (name, rest) = text.split_at(text.find(['=', ':', '\n']).unwrap_or(text.len()));
    let name = name.trim();
    if name.is_empty()
        || !name.chars().all(|letter| letter.is_alphanumeric() || "_.-[]".contains(letter))
    {
        return None;
    }
    let Some(value) = rest.strip_prefix(['=', ':']) else { return Some((name, None, rest)) };

    let value = value.trim_start_matches([' ', '\t']);
    let (template, rest) = match value.chars().next() {
        Some(quote @ ('"' | '\'')) => parse_quoted(&value[1..], quote)?,
        _ => {
            let (line, rest) = value.split_once('\n').unwrap_or((value, ""));
            (line.split(" #").next().unwrap_or_default().trim_end().to_owned(), rest)
        }
    };
    Some((name, Some(template), rest))
}

/// Parses the text after an opening quote. Only double quotes have escapes and variables.
fn parse_quoted(text: &str, quote: char) -> Option<(String, &str)> {
    let mut template = String::new();
    let mut letters = text.chars();
    loop {
        let mut letter = letters.next()?;
        if letter == quote {
            return Some((template, letters.as_str()));
        }
        let is_escaped = letter == '\\';
        if is_escaped {
            letter = match (letters.next()?, quote) {
                (next, _) if next == quote => quote,
                (next @ ('\\' | '$'), '"') => next,
                ('n', '"') => '\n',
                ('r', '"') => '\r',
                ('t', '"') => '\t',
                (next, _) => {
                    template.push('\\');
                    next
                }
            };
        }
        if letter == '$' && (is_escaped || quote == '\'') {
            template.push('$');
        }
        template.push(letter);
    }
}
