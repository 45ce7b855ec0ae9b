//! Variable interpolation in compose files (`$NAME`, `${NAME}`, `:-`, `-`, `:?`, `?`, `:+`, `+`,
//! and `$$` for a dollar sign).
//!
//! As in Compose, environment variables take precedence over the `.env` file next to the compose
//! file.
use std::ops::Range;

use report::finding_code::FindingCode;
use report::inspect::Severity::Warning;

use super::expansion::Expansion;
use super::importer::{Importer, Located, Lookup};
use super::yaml::YamlNode;

/// The maximum nesting depth of default values, as in `${A:-${B:-x}}`.
const DEPTH_MAX: usize = 8;

/// The text of a scalar with its variables resolved; `None` for null and for other types.
pub(super) fn text_of(importer: &mut Importer<'_>, node: &YamlNode) -> Option<String> {
    if node.is_null() {
        return None;
    }
    let text = node.text()?;
    match interpolate(text, &|name| importer.variable(name), &importer.expansion) {
        Ok((resolved, unset)) => {
            for name in unset {
                // Do not print the variable name: in `pa$sword`, it is part of the secret.
                let written = format!("${name}");
                let is_inside = text.contains(&written) && text != written;
                if is_inside && importer.is_masked(&written, &node.span) {
                    let message =
                        "the `$` in this secret is parsed as a variable, which is not set";
                    let help = "set the variable, or use `$$` for a literal dollar sign";
                    importer.report(
                        Warning,
                        FindingCode::UnsetVariable,
                        &node.span,
                        "",
                        message,
                        help,
                    );
                    continue;
                }
                let message = format!(
                    "`${{{name}}}` is not set in the environment or `.env` and has no default, \
                     so it expands to an empty string"
                );
                let help =
                    format!("set it with `export {name}=…`, with `--env {name}=…`, or in `.env`");
                importer.report(Warning, FindingCode::UnsetVariable, &node.span, "", message, help);
                importer.unset_variables.insert(name);
            }
            Some(resolved)
        }
        Err(message) => {
            let help = "use Compose's interpolation syntax: ${NAME}, ${NAME:-default} or $$";
            importer.refuse(FindingCode::UnsetVariable, &node.span, message, "here", help);
            None
        }
    }
}

/// Whether every variable in `text` is set or has a default.
pub(super) fn is_resolved(importer: &Importer<'_>, text: &str) -> bool {
    interpolate(text, &|name| importer.variable(name), &importer.expansion)
        .is_ok_and(|(_, unset)| unset.is_empty())
}

/// Like [`text_of`], for the value of a key in a mapping.
pub(super) fn field_text(
    importer: &mut Importer<'_>,
    mapping: &YamlNode,
    key: &str,
) -> Option<String> {
    text_of(importer, mapping.get(key)?)
}

pub(super) fn located_field(
    importer: &mut Importer<'_>,
    mapping: &YamlNode,
    key: &str,
) -> Option<Located<String>> {
    let node = mapping.get(key)?;
    Some(Located { value: text_of(importer, node)?, span: node.span.clone() })
}

/// Finds the first variable in `span` that is empty or unset and has no default.
pub(super) fn empty_variable(importer: &Importer<'_>, span: &Range<usize>) -> Option<Range<usize>> {
    let text = importer.text_in(span);
    for (at, _) in text.match_indices('$') {
        let name = variable_name(text[at + 1..].trim_start_matches('{'));
        let is_empty = importer.variable(name).unwrap_or_default().is_empty();
        let end = text[at..].find('}').map_or(at + 1 + name.len(), |end| at + end + 1);
        let has_default = text[at..end].contains('-');
        if is_empty && !has_default && !name.is_empty() {
            return Some(span.start + at..span.start + end);
        }
    }
    None
}

/// Interpolates the variables in `text`. Also returns the names of unset variables that have no
/// default.
///
/// # Errors
/// Fails on expressions that Compose rejects: invalid syntax, or a required variable (`:?`) that is
/// not set.
pub(super) fn interpolate(
    text: &str,
    variables: Lookup<'_>,
    expansion: &Expansion,
) -> Result<(String, Vec<String>), String> {
    let variables = &|name: &str| {
        if expansion.is_exceeded() {
            return None;
        }
        variables(name).filter(|value| expansion.admit(value.len()))
    };
    let mut result = Interpolation { variables, text: String::new(), unset: Vec::new() };
    result.add_text(text, 0)?;
    Ok((result.text, result.unset))
}

struct Interpolation<'v> {
    variables: Lookup<'v>,
    text: String,
    unset: Vec<String>,
}

impl Interpolation<'_> {
    fn add_text(&mut self, text: &str, depth: usize) -> Result<(), String> {
        if depth > DEPTH_MAX {
            return Err(format!("defaults are nested more than {DEPTH_MAX} levels deep"));
        }

        let mut rest = text;
        while let Some((before, after)) = rest.split_once('$') {
            self.text.push_str(before);
            if let Some(next) = after.strip_prefix('$') {
                self.text.push('$');
                rest = next;
            } else if let Some(inner) = after.strip_prefix('{') {
                let end = closing_brace(inner).ok_or("`${` without `}`")?;
                self.add_braced(&inner[..end], depth)?;
                rest = &inner[end + 1..];
            } else {
                let name = variable_name(after);
                if name.is_empty() {
                    self.text.push('$');
                } else {
                    self.add_variable(name);
                }
                rest = &after[name.len()..];
            }
        }
        self.text.push_str(rest);
        Ok(())
    }

    /// Resolves the expression inside `${…}`.
    fn add_braced(&mut self, inner: &str, depth: usize) -> Result<(), String> {
        let name = variable_name(inner);
        if name.is_empty() {
            return Err(format!("`${{{inner}}}` has no variable name"));
        }
        let form = &inner[name.len()..];
        // With a colon, an empty variable counts as unset.
        let bare_form = form.strip_prefix(':');
        let value = (self.variables)(name);
        let value = value.filter(|value| bare_form.is_none() || !value.is_empty());
        let form = bare_form.unwrap_or(form);
        match (form.chars().next(), form.get(1..), value) {
            (None, _, _) if bare_form.is_none() => self.add_variable(name),
            (Some('-' | '?'), _, Some(value)) => self.text.push_str(&value),
            (Some('-'), Some(default), None) => self.add_text(default, depth + 1)?,
            (Some('?'), Some(message), None) => {
                return Err(format!("required variable {name} is missing a value: {message}"));
            }
            (Some('+'), Some(other), Some(_)) => self.add_text(other, depth + 1)?,
            (Some('+'), _, _) => {}
            _ => return Err(format!("Compose does not support the syntax `${{{inner}}}`")),
        }
        Ok(())
    }

    fn add_variable(&mut self, name: &str) {
        match (self.variables)(name) {
            Some(value) => self.text.push_str(&value),
            None => self.unset.push(name.to_owned()),
        }
    }
}

/// Finds the matching `}` in `inner`, which is the text after an opening `${`.
fn closing_brace(inner: &str) -> Option<usize> {
    let mut depth = 1_usize;
    for (at, letter) in inner.char_indices() {
        match letter {
            '{' => depth += 1,
            '}' => depth -= 1,
            _ => {}
        }
        if depth == 0 {
            return Some(at);
        }
    }
    None
}

fn variable_name(text: &str) -> &str {
    if text.starts_with(|letter: char| letter.is_ascii_digit()) {
        return "";
    }
    let end = text.find(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
    &text[..end.unwrap_or(text.len())]
}

/// The text between the quotes, if `value` starts and ends with `quote`.
pub(super) fn unquote(value: &str, quote: char) -> Option<&str> {
    value.strip_prefix(quote)?.strip_suffix(quote)
}
