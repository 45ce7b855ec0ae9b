//! Writes a document as a self-contained web page, styled by the page's `report/overview.css`.

use report::style::Paint;

use super::{Block, Cell, Document, Span, Text, join};
use crate::html::{escape, style_sheet, word};

/// A page shows this many items of a long list, and folds the rest.
const UNFOLDED_MAX: usize = 6;

impl Document {
    pub fn to_page(&self, title: &str) -> String {
        format!(
            "<!doctype html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">\n\
             <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
             <meta http-equiv=\"Content-Security-Policy\" content=\"default-src 'none'; \
             style-src 'unsafe-inline'; img-src data:; script-src 'unsafe-inline'\">\n\
             <title>{}</title>\n<style>{}</style>\n\
             <main class=\"overview\">\n{}</main>\n</html>\n",
            escape(title),
            style_sheet(),
            self.to_html()
        )
    }

    /// The blocks alone, to be a part of a page.
    pub fn to_html(&self) -> String {
        join(&self.blocks, |each| block(each) + "\n")
    }
}

fn block(block: &Block) -> String {
    match block {
        Block::Verdict { verdict, subject, headline } => {
            let (word, subject) = (word(*verdict), element("span", subject));
            let headline = element("h1", headline);
            format!("<p class=\"verdict {word}\"><b>{word}</b> {subject}</p>{headline}")
        }
        Block::Heading(level, title) => element(&format!("h{level}"), title),
        Block::Step(number, title) => format!("<h3>{number}. {}</h3>", inline(title)),
        Block::Paragraph(text) | Block::Detail(text) => element("p", text),
        Block::List(items) if items.len() > 2 * UNFOLDED_MAX => {
            let (first, rest) = items.split_at(UNFOLDED_MAX);
            let count = rest.len();
            format!(
                "{}<details><summary>{count} more</summary>{}</details>",
                list(first),
                list(rest)
            )
        }
        Block::List(items) => list(items),
        Block::Facts(facts) => {
            let facts = join(facts, |(label, text)| element("dt", label) + &element("dd", text));
            format!("<dl>{facts}</dl>")
        }
        Block::Table(table) => {
            let head =
                join(&table.columns, |text| format!("<th scope=\"col\">{}</th>", inline(text)));
            let body = join(&table.rows, |cells| row(cells));
            format!("<div class=\"wide\" tabindex=\"0\"><table><tr>{head}</tr>{body}</table></div>")
        }
        Block::Code(_, code) => format!("<pre tabindex=\"0\">{}</pre>", escape(code)),
        Block::Gap => String::new(),
        Block::Html(markup) => markup.clone(),
    }
}

fn list(items: &[Text]) -> String {
    format!("<ul>{}</ul>", join(items, |item| element("li", item)))
}

fn row(cells: &[Cell]) -> String {
    let lines = |cell: &Cell| join(cell, |line| element("span", line));
    let values = join(&cells[1..], |cell| format!("<td>{}</td>", lines(cell)));
    format!("\n<tr><th scope=\"row\">{}</th>{values}</tr>", lines(&cells[0]))
}

fn element(tag: &str, text: &Text) -> String {
    let class = match text.paint {
        Paint::Success => " class=\"good\"",
        Paint::Failure => " class=\"stop\"",
        Paint::Warning => " class=\"warning\"",
        Paint::Dim => " class=\"ok\"",
        Paint::Bold => " class=\"bold\"",
        Paint::Plain => "",
    };
    format!("<{tag}{class}>{}</{tag}>", inline(text))
}

fn inline(text: &Text) -> String {
    let html = join(&text.spans, |span| match span {
        Span::Plain(words) => escape(words),
        Span::Code(code) | Span::Command(code) => format!("<code>{}</code>", escape(code)),
    });
    match &text.link {
        Some(file) => format!("<a href=\"{}\">{html}</a>", escape(file)),
        None => html,
    }
}
