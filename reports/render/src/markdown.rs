//! Writes text as GitHub Flavored Markdown, so that names from input files cannot add links, images
//! or HTML to a job summary, or commands to a runbook.

use report::style::escape_control_chars;

/// Formats one line of text in which pairs of backticks mark code.
pub fn text(text: &str) -> String {
    let text = escape_control_chars(text);
    let mut markdown = String::new();
    let mut rest = text.as_str();
    while let Some((prose, after)) = rest.split_once('`')
        && let Some((inner, after)) = after.split_once('`')
    {
        markdown += &escape(prose);
        if !inner.is_empty() {
            // Adjacent backticks would form a longer delimiter.
            if markdown.ends_with('`') {
                markdown.push(' ');
            }
            markdown += &code(inner);
        }
        rest = after;
    }
    markdown + &escape(rest)
}

fn escape(prose: &str) -> String {
    let mut escaped = String::new();
    for letter in prose.chars() {
        if matches!(letter, '\\' | '`' | '<' | '[' | ']') {
            escaped.push('\\');
        }
        escaped.push(letter);
    }
    // `__consumer_offsets` is not emphasis.
    escaped.replace("__", "\\_\\_")
}

/// Formats one line of code, which may contain backticks.
pub fn code(code: &str) -> String {
    let fence = fence(code, 1);
    let padding = if code.contains('`') { " " } else { "" };
    format!("{fence}{padding}{}{padding}{fence}", escape_control_chars(code))
}

pub fn code_block(language: &str, code: &str) -> String {
    let fence = fence(code, 3);
    format!("{fence}{language}\n{}\n{fence}\n", code.trim_end())
}

/// A run of backticks that is longer than any in `code`.
fn fence(code: &str, length_min: usize) -> String {
    let longest = code.split(|letter| letter != '`').map(str::len).max().unwrap_or(0);
    "`".repeat(length_min.max(longest + 1))
}

/// Joins cells that are already Markdown into a table row.
pub fn row(cells: impl IntoIterator<Item = String>) -> String {
    let cells: Vec<String> = cells.into_iter().map(|cell| cell.replace('|', "\\|")).collect();
    format!("| {} |\n", cells.join(" | "))
}
