//! One model of a report, with back ends for the terminal, Markdown and HTML. A report says what it
//! contains, and the back ends do all layout and escaping.

mod html;
mod markdown;
mod terminal;

use report::run::Verdict;
use report::style::{Paint, escape_control_chars};

/// One line of text. Every back end shows its characters as they are, and never as markup.
#[derive(Clone, Debug)]
pub struct Text {
    spans: Vec<Span>,
    paint: Paint,
    link: Option<String>,
}

#[derive(Clone, Debug)]
enum Span {
    Plain(String),
    Code(String),
    Command(String),
}

impl<T: AsRef<str>> From<T> for Text {
    fn from(words: T) -> Self {
        Self::new(vec![Span::Plain(escape_control_chars(words.as_ref().trim()))])
    }
}

impl Text {
    fn new(spans: Vec<Span>) -> Self {
        Self { spans, paint: Paint::Plain, link: None }
    }

    /// A sentence in which pairs of backticks mark code. Code starts only at the start of a word,
    /// so that a name such as ``zone(`a`)`` keeps its backticks.
    pub fn prose(words: impl AsRef<str>) -> Self {
        let words = escape_control_chars(words.as_ref().trim());
        let mut spans = Vec::new();
        let mut start = 0;
        for (at, _) in words.match_indices('`') {
            let before = words[..at].trim_end_matches('(');
            if at >= start
                && (before.is_empty() || before.ends_with(' '))
                && let Some(length @ 1..) = words[at + 1..].find('`')
            {
                spans.push(Span::Plain(words[start..at].to_owned()));
                spans.push(Span::Code(words[at + 1..][..length].to_owned()));
                start = at + length + 2;
            }
        }
        spans.push(Span::Plain(words[start..].to_owned()));
        Self::new(spans)
    }

    /// A command line. The terminal never wraps it, so that it can be copied.
    pub fn command(command: &str) -> Self {
        Self::new(vec![Span::Command(escape_control_chars(command))]).painted(Paint::Dim)
    }

    pub fn painted(self, paint: Paint) -> Self {
        Self { paint, ..self }
    }

    /// Links to a file beside the document. The name must be one of ours, not a user's.
    pub fn linked(self, file: String) -> Self {
        Self { link: Some(file), ..self }
    }
}

/// A table cell, with a text for each of its lines.
pub type Cell = Vec<Text>;

/// A table whose first column names the rows. All rows have one cell for each column.
#[derive(Clone, Debug)]
pub struct Table {
    pub columns: Vec<Text>,
    pub rows: Vec<Vec<Cell>>,
    /// Whether the terminal draws a line below the headings and wraps the cells. Otherwise it
    /// paints the cells, and the caller keeps the table narrow enough.
    pub is_ruled: bool,
}

/// Splits a row into its lines. A cell that has fewer lines than the others has `None`.
fn lines(row: &[Cell]) -> impl Iterator<Item = Vec<Option<&Text>>> {
    let height = row.iter().map(Vec::len).max().unwrap_or(0);
    (0..height).map(|index| row.iter().map(|cell| cell.get(index)).collect())
}

#[derive(Clone, Debug)]
pub enum Block {
    /// The result. The terminal omits `subject`, because the user has just typed the command.
    Verdict {
        verdict: Verdict,
        subject: Text,
        headline: Text,
    },
    /// A heading with its level, starting at 1.
    Heading(usize, Text),
    /// A numbered heading at level 3.
    Step(usize, Text),
    Paragraph(Text),
    /// A paragraph that the terminal indents below the preceding heading.
    Detail(Text),
    List(Vec<Text>),
    /// Statements, each after a short label.
    Facts(Vec<(Text, Text)>),
    Table(Table),
    /// Preformatted text with its language.
    Code(&'static str, String),
    /// An empty line in the terminal. The other formats separate all blocks.
    Gap,
    /// A picture or a script, which only the web page has. It is the only block that is not
    /// escaped.
    Html(String),
}

#[derive(Clone, Debug, Default)]
pub struct Document {
    pub blocks: Vec<Block>,
    /// The terminal pads the labels of facts to at least this width, to align several blocks.
    pub label_width: usize,
}

impl Document {
    pub fn push(&mut self, block: Block) {
        self.blocks.push(block);
    }

    pub fn heading(&mut self, title: impl Into<Text>) {
        self.push(Block::Heading(2, title.into()));
    }

    pub fn paragraph(&mut self, text: impl Into<Text>) {
        self.push(Block::Paragraph(text.into()));
    }

    pub fn facts(&mut self, facts: impl IntoIterator<Item = (impl Into<Text>, Text)>) {
        let facts = facts.into_iter().map(|(label, text)| (label.into(), text));
        self.push(Block::Facts(facts.collect()));
    }

    /// Adds a list below a heading, unless the list is empty.
    pub fn section(&mut self, title: &str, items: impl IntoIterator<Item = Text>) {
        let items = Vec::from_iter(items);
        if !items.is_empty() {
            self.heading(title);
            self.push(Block::List(items));
        }
    }
}

fn join<T>(items: impl IntoIterator<Item = T>, format: impl Fn(T) -> String) -> String {
    items.into_iter().map(format).collect()
}
