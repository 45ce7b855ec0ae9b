//! Parses a YAML file and explains syntax errors: tabs, placeholders and duplicate keys.

use std::ops::Range;
use std::rc::Rc;

use report::finding_code::FindingCode;

use super::importer::Importer;
use super::yaml::{self, YamlError, YamlNode, YamlValue};

/// Limits the search for tabs, which visits an aliased value once for each alias.
const VISITED_NODES_MAX: usize = 50_000;

/// Parses the file at offset `base`. Returns its documents, or `None` if it is invalid.
pub(super) fn parse_file(importer: &mut Importer<'_>, base: usize) -> Option<Vec<Rc<YamlNode>>> {
    let text = importer.text_at(base);
    let parsed = yaml::parse(&text, base)
        .or_else(|error| parse_with_tabs_in_quotes(&text, base).ok_or(error));
    let documents = match parsed {
        Ok(documents) => documents,
        Err(error) => {
            report_malformed(importer, base, &text, &error);
            return None;
        }
    };
    if documents.is_empty() {
        importer.refuse(
            FindingCode::MisplacedKey,
            &(base..base),
            "this file is empty",
            "",
            "add `services:`",
        );
        return None;
    }

    let mut starts = Vec::new();
    let mut visited = 0;
    for root in &documents {
        collect_starts(root, &mut starts, &mut visited);
    }
    if let Some(tab) = starts.into_iter().filter_map(|at| tab_before(&text, at - base)).min() {
        report_tab(importer, base, tab);
        return None;
    }
    Some(documents)
}

/// Retries parsing with leading tabs removed from the continuation lines of quoted strings. YAML
/// forbids these tabs, but Compose's parser skips them (go-yaml, `yaml_parser_scan_flow_scalar`).
fn parse_with_tabs_in_quotes(text: &str, base: usize) -> Option<Vec<Rc<YamlNode>>> {
    let mut is_in_quotes = false;
    let mut with_spaces = String::new();
    for line in text.split_inclusive('\n') {
        let content = line.trim_start_matches([' ', '\t']);
        let indentation = &line[..line.len() - content.len()];
        if is_in_quotes && indentation.contains('\t') {
            // Join the lines, which preserves all offsets and avoids insufficient indentation.
            let end = with_spaces.trim_end().trim_end_matches('\\').len();
            let removed = with_spaces.len() - end;
            with_spaces.truncate(end);
            with_spaces += &" ".repeat(removed + indentation.len());
            with_spaces += content;
        } else {
            with_spaces += line;
        }
        if is_in_quotes || !content.starts_with('#') {
            let quotes = content.replace("\\\"", "").matches('"').count();
            if !quotes.is_multiple_of(2) {
                is_in_quotes = !is_in_quotes;
            }
        }
    }
    yaml::parse(&with_spaces, base).ok()
}

/// Reports the most likely cause of a syntax error.
fn report_malformed(importer: &mut Importer<'_>, base: usize, text: &str, error: &YamlError) {
    let offset = text.floor_char_boundary(error.offset.saturating_sub(base));
    let line_end = text[offset..].find('\n').map_or(text.len(), |newline| offset + newline);
    let word = text[offset..].find(char::is_whitespace).unwrap_or(text.len() - offset);
    let word = base + offset..base + offset + word;
    if let Some(first) = &error.duplicate_of {
        let help = format!("first defined at {}: remove the duplicate", importer.location(first));
        return importer.refuse(
            FindingCode::DuplicateKey,
            &word,
            error.message.clone(),
            "duplicate",
            help,
        );
    }
    if let Some(tab) = first_tab(&text[..line_end]) {
        return report_tab(importer, base, tab);
    }
    if let Some(span) = placeholder_before(text, line_end) {
        return report_placeholder(importer, &(base + span.start..base + span.end));
    }
    let message = format!("not valid YAML: {}", error.message);
    let help = "check the indentation and quotes on this line and the previous one";
    importer.refuse(FindingCode::InvalidYaml, &word, message, "here", help);
}

/// Y02: reports a placeholder that was not replaced with a path.
pub(super) fn report_placeholder(importer: &mut Importer<'_>, span: &Range<usize>) {
    let message = "expected a path, found a placeholder";
    let help = "use a path (`./data`) or a volume name (`data`, declared under `volumes:`)";
    importer.refuse(FindingCode::Placeholder, span, message, "not filled in", help);
}

/// Y01: reports a tab in the indentation. The tab is not replaced, because its intended width is
/// unknown.
fn report_tab(importer: &mut Importer<'_>, base: usize, tab: usize) {
    let name = importer.location(&(base..base)).path;
    let help = format!(
        "YAML does not allow tabs here, so Compose also rejects this file. Convert them with \
         `expand -t 2 {name}`, check the output and save it under a different name"
    );
    let span = base + tab..base + tab + 1;
    importer.refuse(
        FindingCode::TabIndentation,
        &span,
        "tab character in indentation",
        "this tab",
        help,
    );
}

/// The first tab in the indentation of a line that is neither blank nor a comment.
fn first_tab(text: &str) -> Option<usize> {
    let mut start = 0;
    for line in text.split_inclusive('\n') {
        let content = line.trim_start_matches([' ', '\t']);
        let indentation = &line[..line.len() - content.len()];
        let is_blank = content.trim_end().is_empty() || content.starts_with('#');
        if !is_blank && let Some(tab) = indentation.find('\t') {
            return Some(start + tab);
        }
        start += line.len();
    }
    None
}

/// The tab in the indentation before a token, if there is only whitespace before it.
fn tab_before(text: &str, start: usize) -> Option<usize> {
    let line = text[..start].rfind('\n').map_or(0, |newline| newline + 1);
    let before = &text[line..start];
    let is_indentation = before.chars().all(|letter| matches!(letter, ' ' | '\t' | '-'));
    let tab = before.find('\t').filter(|tab| before[..*tab].chars().all(|letter| letter == ' '))?;
    if is_indentation { Some(line + tab) } else { None }
}

/// Collects the start offsets of keys and values in block collections. Flow collections are
/// skipped, because they allow tabs.
fn collect_starts(node: &YamlNode, starts: &mut Vec<usize>, visited: &mut usize) {
    *visited += 1;
    if node.is_flow || *visited > VISITED_NODES_MAX {
        return;
    }
    if let YamlValue::Scalar { .. } = node.value {
        starts.push(node.span.start);
    }
    for item in node.items() {
        collect_starts(item, starts, visited);
    }
    for (key, value) in node.entries() {
        starts.push(key.span.start);
        collect_starts(value, starts, visited);
    }
}

/// Finds `- {placeholder}:/path` on the last two lines before `end`.
fn placeholder_before(text: &str, end: usize) -> Option<Range<usize>> {
    let newlines = text[..end].rmatch_indices('\n');
    let mut start = newlines.map(|(at, _)| at + 1).nth(1).unwrap_or(0);
    for line in text[start..end].split_inclusive('\n') {
        if let Some(span) = placeholder_in(line) {
            return Some(start + span.start..start + span.end);
        }
        start += line.len();
    }
    None
}

fn placeholder_in(line: &str) -> Option<Range<usize>> {
    let code = line.split(" #").next().unwrap_or_default();
    // `${` starts a variable instead.
    let (open, _) = code.match_indices('{').find(|(open, _)| !code[..*open].ends_with('$'))?;
    let close = open + code[open..].find('}')?;
    let is_path = code[close + 1..].trim_start_matches(['"', '\'']).starts_with([':', '/']);
    if is_path { Some(open..close + 1) } else { None }
}
