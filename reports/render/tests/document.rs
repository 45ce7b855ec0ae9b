//! For generated documents with hostile text, every back end shows the words that were put in, and
//! no markup but its own.

use proptest::collection::vec;
use proptest::prelude::*;
use pulldown_cmark::{Event, Options, Parser, Tag};
use render::document::{Block, Document, Table, Text};
use report::run::Verdict;
use report::style::{Paint, Style};

const PIECES: &str = "a b_c 1 . ) 1. - --- + * ** _ __ ` ``` ~~ ~~~ # > < <i> </p> <!-- & &amp; \" \
                      [ ] [x](y) ![x](y) [^1] ]: | \\ $ : = é 주 \n \r \t \x1b[2J";

/// A block, with the words that a reader must see.
type Sample = (Block, String);

fn hostile() -> impl Strategy<Value = String> {
    let pieces = Vec::from_iter(PIECES.split(' ').chain([" "; 8]));
    vec(proptest::sample::select(pieces), 0..6).prop_map(|pieces| pieces.concat())
}

fn visible(words: &str) -> String {
    let words = words.replace('\n', "\\n").replace('\r', "\\r").replace('\t', "\\t");
    words.replace('\x1b', "\\u{1b}")
}

fn text() -> impl Strategy<Value = (Text, String)> {
    let paint = proptest::sample::select(vec![Paint::Plain, Paint::Failure, Paint::Dim]);
    let text = prop_oneof![
        hostile().prop_map(|words| (Text::from(&words), visible(words.trim()))),
        hostile().prop_map(|words| (Text::prose(&words), visible(words.trim()))),
        hostile().prop_map(|words| (Text::command(&words), visible(&words))),
    ];
    (text, paint, any::<bool>()).prop_map(|((text, words), paint, is_linked)| {
        let text = if is_linked { text.linked("run.html".to_owned()) } else { text };
        (text.painted(paint), words + " ")
    })
}

fn block() -> impl Strategy<Value = Sample> {
    (0..10, vec(text(), 7), hostile()).prop_map(|(kind, texts, code)| {
        let (texts, words): (Vec<_>, Vec<_>) = texts.into_iter().unzip();
        let (first, one) = (texts[0].clone(), words[0].clone());
        match kind {
            0 => {
                let verdict = Verdict::Inconclusive;
                let block = Block::Verdict { verdict, subject: "".into(), headline: first };
                (block, format!("INCONCLUSIVE: {one}"))
            }
            1 => (Block::Heading(2, first), one),
            2 => (Block::Step(7, first), format!("7. {one}")),
            3 => (Block::Paragraph(first), one),
            4 => (Block::Detail(first), one),
            5 => (Block::List(texts), words.concat()),
            6 => (Block::Facts(vec![("label".into(), first)]), format!("label: {one}")),
            7 => {
                let code = code.replace(['\r', '\t', '\x1b'], "\n");
                (Block::Code("sh", code.clone()), code + " ")
            }
            _ => {
                let rows = vec![vec![texts[2..4].to_vec(), texts[4..].to_vec()]];
                let table = Table { columns: texts[..2].to_vec(), rows, is_ruled: kind == 8 };
                (Block::Table(table), words.concat())
            }
        }
    })
}

fn markdown_words(markdown: &str) -> String {
    let mut words = String::new();
    let options = Options::ENABLE_TABLES
        | Options::ENABLE_STRIKETHROUGH
        | Options::ENABLE_TASKLISTS
        | Options::ENABLE_FOOTNOTES
        | Options::ENABLE_MATH;
    for event in Parser::new_ext(markdown, options) {
        match event {
            Event::Text(text) | Event::Code(text) => words += &text,
            Event::Start(Tag::Link { dest_url, .. }) => assert_eq!(&*dest_url, "run.html"),
            Event::Start(Tag::Image { .. } | Tag::HtmlBlock) => panic!("{event:?} in {markdown}"),
            Event::Start(_) | Event::End(_) => words.push(' '),
            _ => panic!("{event:?} in {markdown}"),
        }
    }
    words
}

fn html_words(html: &str) -> String {
    let mut words = String::new();
    for (tag, text) in html.split('<').filter_map(|part| part.split_once('>')) {
        words += match tag {
            "code" | "/code" => "",
            "/b" | "/dt" => ": ",
            _ => " ",
        };
        let text = text.replace("&lt;", "<").replace("&gt;", ">").replace("&quot;", "\"");
        words += &text.replace("&amp;", "&").replace("Inconclusive", "INCONCLUSIVE");
    }
    words
}

/// Sorted, because the lines of a table row are read in different orders. Backticks are removed,
/// because they can mark code; the next test covers them.
fn normalise(words: &str) -> Vec<String> {
    let mut words = Vec::from_iter(words.replace('`', "").split_whitespace().map(str::to_owned));
    words.sort();
    words
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..Default::default() })]

    #[test]
    fn every_back_end_shows_the_same_words(samples in vec(block(), 1..4), colour: bool) {
        let (blocks, words): (Vec<_>, String) = samples.into_iter().unzip();
        let bullets = blocks.iter().map(|block| match block {
            Block::List(items) => " - ".repeat(items.len()),
            _ => String::new(),
        });
        let in_terminal = words.replace("label:", "label").replace("IVE:", "IVE")
            + &String::from_iter(bullets);
        let document = Document { blocks, label_width: 0 };

        let markdown = document.to_markdown();
        prop_assert_eq!(normalise(&markdown_words(&markdown)), normalise(&words), "{}", markdown);
        let html = document.to_html();
        prop_assert_eq!(normalise(&html_words(&html)), normalise(&words), "{}", html);
        let mut text = document.to_text(&Style { colour, width: 200 }).replace('─', "");
        for code in ["0", "1", "2", "1;31", "1;33"] {
            text = text.replace(&format!("\x1b[{code}m"), "");
        }
        prop_assert_eq!(normalise(&text), normalise(&in_terminal), "{}", text);
    }

    #[test]
    fn a_name_keeps_its_backticks(name in hostile()) {
        let mut document = Document::default();
        document.paragraph(&name);
        let name = visible(name.trim());
        prop_assert_eq!(markdown_words(&document.to_markdown()).trim().to_owned(), name.clone());
        prop_assert_eq!(html_words(&document.to_html()).trim().to_owned(), name);
    }
}

#[test]
fn backticks_in_prose_mark_code_except_inside_a_word() {
    let mut document = Document::default();
    document.paragraph(Text::prose("zone(`a`) needs (`--host`)"));
    assert_eq!(document.to_html(), "<p>zone(`a`) needs (<code>--host</code>)</p>\n");
    assert_eq!(document.to_markdown(), "zone(\\`a\\`) needs (`--host`)\n");
}
