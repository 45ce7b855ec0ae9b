//! Formats scenario files in the style of the scenario library. See [`format_source`].
//!
//! The formatter changes whitespace, alignment, indentation, empty lines and trailing commas. It
//! keeps comments, line breaks and the order of keys. It works on the tokens of the text, so
//! nothing gets lost. Formatting is idempotent and never changes a value.

use toml_parser::Source;
use toml_parser::lexer::TokenKind;

use crate::Diagnostic;
use crate::syntax::file_context::FileContext;

/// Formats a scenario file.
///
/// # Errors
/// E0001: the file is not valid TOML.
pub fn format_source(source: &str, file: &str) -> Result<String, Vec<Diagnostic>> {
    let cx = FileContext::new(file, source);
    cx.parse_toml(source);
    // Invalid TOML cannot be formatted.
    cx.finish(Some(()))?;
    Ok(render_lines(&lines(normalize_breaks(tokenize(source)))))
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TomlTokenKind {
    /// A key segment, a number, a date, or a string of any kind.
    Word,
    /// `[` or `{`
    Open,
    /// `]` or `}`
    Close,
    Comma,
    Equals,
    Comment,
    Newline,
}

/// A token of the text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct TomlToken<'t> {
    kind: TomlTokenKind,
    text: &'t str,
    /// Whether there is whitespace before the token.
    has_space_before: bool,
}

/// Tokens that the formatter inserts.
const NEWLINE: TomlToken<'_> =
    TomlToken { kind: TomlTokenKind::Newline, text: "\n", has_space_before: false };
const COMMA: TomlToken<'_> =
    TomlToken { kind: TomlTokenKind::Comma, text: ",", has_space_before: false };

/// Splits the text into tokens, without whitespace.
fn tokenize(text: &str) -> Vec<TomlToken<'_>> {
    let mut tokens = Vec::new();
    let mut has_space_before = false;
    for token in Source::new(text).lex() {
        let kind = match token.kind() {
            TokenKind::Whitespace => {
                has_space_before = true;
                continue;
            }
            TokenKind::Eof => break,
            TokenKind::LeftSquareBracket | TokenKind::LeftCurlyBracket => TomlTokenKind::Open,
            TokenKind::RightSquareBracket | TokenKind::RightCurlyBracket => TomlTokenKind::Close,
            TokenKind::Comma => TomlTokenKind::Comma,
            TokenKind::Equals => TomlTokenKind::Equals,
            TokenKind::Comment => TomlTokenKind::Comment,
            TokenKind::Newline => TomlTokenKind::Newline,
            _ => TomlTokenKind::Word,
        };
        let text = text[token.span().start()..token.span().end()].trim_end();
        tokens.push(TomlToken { kind, text, has_space_before });
        has_space_before = false;
    }
    tokens
}

/// A line of the formatted file, without its line break.
struct Line<'t> {
    tokens: Vec<TomlToken<'t>>,
    /// The nesting depth of brackets opened on earlier lines.
    level: usize,
}

impl Line<'_> {
    /// `[cluster]`, `[[clients]]`
    fn is_header(&self) -> bool {
        self.level == 0 && self.starts_with(TomlTokenKind::Open)
    }

    fn is_comment(&self) -> bool {
        self.starts_with(TomlTokenKind::Comment)
    }

    fn starts_with(&self, kind: TomlTokenKind) -> bool {
        self.tokens.first().is_some_and(|token| token.kind == kind)
    }

    /// The number of tokens in the key, if the line starts a top-level value.
    fn key(&self) -> Option<usize> {
        if self.level > 0 {
            return None;
        }
        self.tokens.iter().position(|token| token.kind == TomlTokenKind::Equals)
    }

    /// Whether the line leaves a bracket open.
    fn is_open(&self) -> bool {
        let opened = self.tokens.iter().filter(|token| token.kind == TomlTokenKind::Open).count();
        let closed = self.tokens.iter().filter(|token| token.kind == TomlTokenKind::Close).count();
        opened > closed
    }
}

/// Adds line breaks after `[` and before `]` in multi-line arrays. Adds a comma after their last
/// element, and removes trailing commas everywhere else.
fn normalize_breaks(tokens: Vec<TomlToken<'_>>) -> Vec<TomlToken<'_>> {
    let is_multiline = multiline_arrays(&tokens);
    let mut output: Vec<TomlToken<'_>> = Vec::new();
    // For each open bracket, whether it starts a multi-line array.
    let mut open: Vec<bool> = Vec::new();
    let mut after_open = false;

    for (token, is_multiline) in tokens.into_iter().zip(is_multiline) {
        if after_open && !matches!(token.kind, TomlTokenKind::Newline | TomlTokenKind::Comment) {
            output.push(NEWLINE);
        }
        after_open = false;
        match token.kind {
            TomlTokenKind::Open => {
                open.push(is_multiline);
                after_open = is_multiline;
            }
            TomlTokenKind::Close if open.pop() == Some(true) => close_multiline_array(&mut output),
            TomlTokenKind::Close => drop(output.pop_if(|last| last.kind == TomlTokenKind::Comma)),
            TomlTokenKind::Comma => {
                // A comma directly follows its element, before any comment or line break.
                let last = last_element(&output).map_or(output.len(), |last| last + 1);
                output.insert(last, token);
                continue;
            }
            _ => {}
        }
        output.push(token);
    }
    output
}

/// The last token that is neither a line break nor a comment.
fn last_element(output: &[TomlToken<'_>]) -> Option<usize> {
    output
        .iter()
        .rposition(|token| !matches!(token.kind, TomlTokenKind::Newline | TomlTokenKind::Comment))
}

/// Adds a comma and a line break before the `]` of a multi-line array, unless it is empty.
fn close_multiline_array(output: &mut Vec<TomlToken<'_>>) {
    if let Some(last) = last_element(output)
        && !matches!(output[last].kind, TomlTokenKind::Open | TomlTokenKind::Comma)
    {
        output.insert(last + 1, COMMA);
    }
    while output.pop_if(|last| last.kind == TomlTokenKind::Newline).is_some() {}
    if output.last().is_some_and(|token| token.kind != TomlTokenKind::Open) {
        output.push(NEWLINE);
    }
}

/// For every token, whether it opens an array with a line break between its elements.
fn multiline_arrays(tokens: &[TomlToken<'_>]) -> Vec<bool> {
    let mut is_multiline = vec![false; tokens.len()];
    let mut open: Vec<usize> = Vec::new();
    for (index, token) in tokens.iter().enumerate() {
        match token.kind {
            TomlTokenKind::Open => open.push(index),
            TomlTokenKind::Close => drop(open.pop()),
            TomlTokenKind::Newline => {
                if let Some(array) = open.last().filter(|at| tokens[**at].text == "[") {
                    is_multiline[*array] = true;
                }
            }
            _ => {}
        }
    }
    is_multiline
}

/// Splits the tokens into lines with their indentation levels. A line increases the level by at
/// most one, no matter how many brackets it opens.
fn lines(tokens: Vec<TomlToken<'_>>) -> Vec<Line<'_>> {
    let mut lines = Vec::new();
    // The line on which each open bracket was opened.
    let mut open: Vec<usize> = Vec::new();
    for (number, tokens) in tokens.split(|token| token.kind == TomlTokenKind::Newline).enumerate() {
        let closing = tokens.iter().take_while(|token| token.kind == TomlTokenKind::Close).count();
        let left = &open[..open.len().saturating_sub(closing)];
        let mut levels = left.to_vec();
        levels.dedup();
        for token in tokens {
            match token.kind {
                TomlTokenKind::Open => open.push(number),
                TomlTokenKind::Close => drop(open.pop()),
                _ => {}
            }
        }
        lines.push(Line { tokens: tokens.to_vec(), level: levels.len() });
    }
    lines
}

fn render_lines(lines: &[Line<'_>]) -> String {
    let widths = key_widths(lines);
    let mut text = String::new();
    let mut before: Option<&Line<'_>> = None;
    let mut had_empty_line = false;

    for (index, (line, width)) in lines.iter().zip(widths).enumerate() {
        if line.tokens.is_empty() {
            had_empty_line = true;
            continue;
        }
        if let Some(before) = before {
            let begins = begins_section(&lines[index..]);
            let opens =
                before.is_header() && !begins || before.is_open() && line.level > before.level;
            let closes = line.starts_with(TomlTokenKind::Close);
            let wants_empty_line = had_empty_line || begins && !before.is_comment();
            // Neither a table nor an array starts with an empty line, and no array ends with one.
            if wants_empty_line && !closes && !opens {
                text.push('\n');
            }
        }

        text.push_str(&"  ".repeat(line.level));
        write_line(line, width, &mut text);
        text.push('\n');
        before = Some(line);
        had_empty_line = false;
    }
    text
}

/// Whether the next line is a table header, or a comment above one.
fn begins_section(lines: &[Line<'_>]) -> bool {
    let mut rest = lines.iter().skip_while(|line| line.level == 0 && line.is_comment());
    rest.next().is_some_and(Line::is_header)
}

/// The column width of the key on every line. Consecutive `key = value` lines are aligned to the
/// widest key. Values that span several lines are not aligned, unless they are strings.
fn key_widths(lines: &[Line<'_>]) -> Vec<usize> {
    let mut widths = vec![0; lines.len()];
    let mut group: Vec<usize> = Vec::new();
    let mut widest = 0;
    for (index, line) in lines.iter().enumerate() {
        let key = if line.is_open() { None } else { line.key() };
        if let Some(key) = key {
            group.push(index);
            widest = widest.max(key_text(&line.tokens[..key]).chars().count());
        }
        if key.is_none() || index + 1 == lines.len() {
            for member in group.drain(..) {
                widths[member] = widest;
            }
            widest = 0;
        }
    }
    widths
}

/// The text of a key. Dotted keys stay together (`a.b`).
fn key_text(key: &[TomlToken<'_>]) -> String {
    let mut text = String::new();
    for (index, token) in key.iter().enumerate() {
        if index > 0 && token.has_space_before {
            text.push(' ');
        }
        text.push_str(token.text);
    }
    text
}

fn write_line(line: &Line<'_>, width: usize, text: &mut String) {
    let mut rest = line.tokens.as_slice();
    let is_header = line.is_header();
    if let Some(key) = line.key() {
        let name = key_text(&rest[..key]);
        text.push_str(&name);
        text.push_str(&" ".repeat(width.saturating_sub(name.chars().count())));
        rest = &rest[key..];
        text.push(' ');
    }
    for (index, token) in rest.iter().enumerate() {
        if index > 0 && needs_space(&rest[index - 1], token, is_header) {
            text.push(' ');
        }
        text.push_str(token.text);
    }
}

/// Whether to write a space between two tokens of a line.
fn needs_space(before: &TomlToken<'_>, token: &TomlToken<'_>, is_header: bool) -> bool {
    match (before.kind, token.kind) {
        (_, TomlTokenKind::Comment) => true,
        _ if is_header => {
            before.kind == TomlTokenKind::Word
                && token.kind == TomlTokenKind::Word
                && token.has_space_before
        }
        (_, TomlTokenKind::Comma) => false,
        (TomlTokenKind::Open, TomlTokenKind::Close) => false,
        (TomlTokenKind::Open, _) => before.text == "{",
        (_, TomlTokenKind::Close) => token.text == "}",
        (TomlTokenKind::Word, TomlTokenKind::Word) => token.has_space_before,
        _ => true,
    }
}
