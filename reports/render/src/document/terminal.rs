//! Writes a document as text for a terminal.

use report::style::{Paint, Style, escape_control_chars};
use textwrap::core::display_width;

use super::{Block, Document, Span, Table, Text, join, lines};
use crate::text::verdict_text;

impl Document {
    pub fn to_text(&self, style: &Style) -> String {
        let mut output = String::new();
        for block in &self.blocks {
            if !output.is_empty() && matches!(block, Block::Heading(..) | Block::Table(_)) {
                output.push('\n');
            }
            output += &match block {
                Block::Verdict { verdict, headline, .. } => {
                    let width = verdict.word().len();
                    wrap(
                        &format!("{}  ", verdict_text(*verdict, style)),
                        width + 2,
                        headline,
                        style,
                    )
                }
                Block::Heading(_, title) => wrap("", 0, &title.clone().painted(Paint::Bold), style),
                Block::Step(number, title) => {
                    let number = format!("{number}. ");
                    wrap(&number, number.len(), title, style)
                }
                Block::Paragraph(text) => wrap("", 0, text, style),
                Block::Detail(text) => wrap("  ", 2, text, style),
                Block::List(items) => join(items, |item| wrap("  - ", 4, item, style)),
                Block::Facts(facts) => {
                    let widths = facts.iter().map(|(label, _)| width(label));
                    let width = widths.fold(self.label_width, usize::max);
                    join(facts, |(label, text)| {
                        wrap(&format!("  {}  ", pad(label, width, style)), width + 4, text, style)
                    })
                }
                Block::Table(table) => table.to_text(style),
                Block::Code(_, code) => {
                    join(code.lines(), |line| format!("    {}\n", escape_control_chars(line)))
                }
                Block::Gap => "\n".to_owned(),
                Block::Html(_) => String::new(),
            };
        }
        output
    }
}

fn words(text: &Text) -> String {
    join(&text.spans, |span| match span {
        Span::Plain(words) | Span::Command(words) => words.clone(),
        Span::Code(code) => format!("`{code}`"),
    })
}

fn width(text: &Text) -> usize {
    display_width(&words(text))
}

fn pad(text: &Text, to: usize, style: &Style) -> String {
    style.paint(text.paint, &words(text)) + &" ".repeat(to - width(text))
}

/// Wraps `text` after `first`, which is `indent` columns wide without its colour codes.
fn wrap(first: &str, indent: usize, text: &Text, style: &Style) -> String {
    let mut lines = words(text);
    if !matches!(text.spans[..], [Span::Command(_)]) {
        lines = style.wrap_after(&" ".repeat(indent), &lines).trim().to_owned();
    }
    format!("{first}{}", style.paint(text.paint, &lines)).trim_end().to_owned() + "\n"
}

impl Table {
    pub fn to_text(&self, style: &Style) -> String {
        if self.is_ruled {
            let rows = self.rows.iter().flat_map(|row| lines(row));
            let rows =
                rows.map(|line| line.iter().map(|t| t.map(words).unwrap_or_default()).collect());
            return crate::table::table(self.columns.iter().map(words), rows.collect(), style);
        }

        let mut grid = vec![Vec::from_iter(
            self.columns.iter().map(|column| column.clone().painted(Paint::Bold)),
        )];
        for (index, line) in self.rows.iter().flat_map(|row| lines(row).enumerate()) {
            let mut line =
                Vec::from_iter(line.iter().map(|text| text.cloned().unwrap_or("".into())));
            // Indent the further lines of a row's name, to show where the next row starts.
            if index > 0 {
                line[0].spans.insert(0, Span::Plain("  ".to_owned()));
            }
            grid.push(line);
        }

        let widths = Vec::from_iter(
            (0..self.columns.len())
                .map(|column| grid.iter().map(|line| width(&line[column])).max().unwrap_or(0)),
        );
        join(&grid, |line| {
            let cells = line.iter().zip(&widths);
            join(cells, |(text, width)| pad(text, width + 2, style)).trim_end().to_owned() + "\n"
        })
    }
}
