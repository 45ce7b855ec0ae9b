//! Writes a document as GitHub Flavored Markdown. Names from input files cannot add links, images
//! or HTML to a job summary, or commands to a runbook.

use report::style::Paint;

use super::{Block, Document, Span, Text, join, lines};

impl Document {
    pub fn to_markdown(&self) -> String {
        let blocks = self.blocks.iter().map(block).filter(|markdown| !markdown.is_empty());
        Vec::from_iter(blocks).join("\n")
    }
}

fn block(block: &Block) -> String {
    match block {
        Block::Verdict { verdict, subject, headline } => {
            format!("# {}: {}\n\n{}\n", verdict.word(), inline(subject), inline(headline))
        }
        Block::Heading(level, title) => format!("{} {}\n", "#".repeat(*level), inline(title)),
        Block::Step(number, title) => format!("### {number}. {}\n", inline(title)),
        Block::Paragraph(text) | Block::Detail(text) => format!("{}\n", inline(text)),
        Block::List(items) => join(items, |item| format!("- {}\n", inline(item))),
        Block::Facts(facts) => {
            join(facts, |(label, text)| format!("- **{}:** {}\n", spans(label), inline(text)))
        }
        Block::Table(table) => {
            let head = row(table.columns.iter().map(Some).collect());
            let body = join(table.rows.iter().flat_map(|row| lines(row)), row);
            format!("{head}|{}\n{body}", "---|".repeat(table.columns.len()))
        }
        Block::Code(language, code) => {
            let fence = fence(code, 3);
            format!("{fence}{language}\n{}\n{fence}\n", code.trim_end())
        }
        Block::Gap | Block::Html(_) => String::new(),
    }
}

fn row(cells: Vec<Option<&Text>>) -> String {
    // A bar ends a cell even inside code.
    let cell = |text: Option<&Text>| text.map(inline).unwrap_or_default().replace('|', "\\|");
    join(cells, |text| format!("| {} ", cell(text))) + "|\n"
}

fn inline(text: &Text) -> String {
    let mut markdown = spans(text);
    if let Some(file) = &text.link {
        // At the start of a line, code with `]:` would turn the link into a hidden definition.
        let space = if markdown.contains("]:") { "&#32;" } else { "" };
        markdown = format!("{space}[{markdown}]({file})");
    }
    if matches!(text.paint, Paint::Failure | Paint::Bold) && !markdown.is_empty() {
        markdown = format!("**{markdown}**");
    }
    markdown
}

fn spans(text: &Text) -> String {
    let mut markdown = join(&text.spans, |span| match span {
        Span::Plain(words) => escape(words),
        Span::Code(code) | Span::Command(code) if code.is_empty() => String::new(),
        Span::Code(code) | Span::Command(code) => {
            // Markdown removes one space from each end.
            let padding = if code.contains('`') || code.starts_with(' ') { " " } else { "" };
            format!("{0}{padding}{code}{padding}{0}", fence(code, 1))
        }
    });

    // At the start of a line, these begin a list, a rule or a quote.
    let first_word = markdown.split(' ').next().unwrap_or_default();
    let digits = first_word.find(|letter: char| !letter.is_ascii_digit()).unwrap_or(0);
    if markdown.starts_with(['-', '+', '>']) || matches!(&first_word[digits..], "." | ")") {
        markdown.insert(digits, '\\');
    }
    markdown
}

fn escape(words: &str) -> String {
    let mut escaped = String::new();
    for (at, letter) in words.char_indices() {
        // An underscore inside a word is not emphasis, so `NOT_LEADER` stays readable.
        let is_in_word = words[..at].ends_with(char::is_alphanumeric)
            && words[at + letter.len_utf8()..].starts_with(char::is_alphanumeric);
        if matches!(letter, '\\' | '`' | '*' | '~' | '<' | '[' | ']' | '&' | '#' | '$')
            || (letter == '_' && !is_in_word)
        {
            escaped.push('\\');
        }
        escaped.push(letter);
    }
    escaped
}

/// A run of backticks that is longer than any in `code`.
fn fence(code: &str, length_min: usize) -> String {
    let longest = code.split(|letter| letter != '`').map(str::len).max().unwrap_or(0);
    "`".repeat(length_min.max(longest + 1))
}
