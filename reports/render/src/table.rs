//! Terminal tables. Cells wrap only between words, so that every name can be searched for and
//! copied. If the words are too long for the columns, each row is printed as a paragraph.

use comfy_table::{ColumnConstraint, ContentArrangement, LineStyle, Table, TableStyle, Width};
use report::style::{Style, wrap_words};
use textwrap::core::display_width;

/// The total padding of a cell: one space on each side.
const PADDING: usize = 2;

/// A table with a line below the heading and no other borders.
pub fn table(
    columns: impl IntoIterator<Item = impl ToString>,
    rows: Vec<Vec<String>>,
    style: &Style,
) -> String {
    let columns: Vec<_> = columns.into_iter().map(|column| column.to_string()).collect();
    render(&columns, &rows, &longest_words(&columns, &rows), style)
}

/// A table whose first and last columns are wrapped only as a last resort.
pub fn table_with_fixed_ends(
    columns: Vec<String>,
    rows: Vec<Vec<String>>,
    style: &Style,
) -> String {
    let mut narrowest = longest_words(&columns, &rows);
    let widest = widths(&columns, &rows, length);
    for place in [columns.len() - 1, 0] {
        let mut wider = narrowest.clone();
        wider[place] = widest[place].min(style.columns() / 2).max(narrowest[place]);
        if fits(&wider, style) {
            narrowest = wider;
        }
    }
    render(&columns, &rows, &narrowest, style)
}

fn length(text: &str) -> usize {
    text.lines().map(display_width).max().unwrap_or(0)
}

fn wrapped_length(text: &str, room: usize) -> usize {
    if length(text) <= room {
        return length(text);
    }
    let lines = text.lines().flat_map(|line| wrap_words(line, room));
    lines.map(|line| length(&line)).max().unwrap_or(0)
}

/// The maximum of `measure` over the cells of each column.
fn widths(columns: &[String], rows: &[Vec<String>], measure: impl Fn(&str) -> usize) -> Vec<usize> {
    let mut widths: Vec<usize> = columns.iter().map(|heading| measure(heading).max(1)).collect();
    for row in rows {
        for (width, cell) in widths.iter_mut().zip(row) {
            *width = measure(cell).max(*width);
        }
    }
    widths
}

fn longest_words(columns: &[String], rows: &[Vec<String>]) -> Vec<usize> {
    widths(columns, rows, |cell| cell.split_whitespace().map(length).max().unwrap_or(0))
}

/// Whether the columns fit the terminal. Each line starts with a space, columns are separated by
/// one space, and trailing padding is not printed.
fn fits(widths: &[usize], style: &Style) -> bool {
    widths.iter().map(|width| width + PADDING + 1).sum::<usize>() <= style.columns()
}

fn render(columns: &[String], rows: &[Vec<String>], narrowest: &[usize], style: &Style) -> String {
    const LINES: TableStyle =
        TableStyle::new().header_separator(LineStyle::none().fill('─').junction('─'));
    let mut widths = widths(columns, rows, length);
    // Narrow the widest column until the table fits.
    while !fits(&widths, style) {
        let can_shrink = (0..widths.len()).filter(|place| widths[*place] > narrowest[*place]);
        let Some(widest) = can_shrink.max_by_key(|place| widths[*place]) else {
            return paragraphs(columns, rows, style);
        };
        widths[widest] -= 1;
    }

    // A wrapped column needs only the width of its longest line.
    for (place, width) in widths.iter_mut().enumerate() {
        let cells = rows.iter().filter_map(|row| row.get(place)).chain([&columns[place]]);
        *width = cells.map(|cell| wrapped_length(cell, *width)).max().unwrap_or(0).max(1);
    }

    let mut table = Table::new();
    table.load_style(LINES).set_content_arrangement(ContentArrangement::Disabled);
    table.set_header(columns).add_rows(rows);
    table.set_constraints(widths.into_iter().map(|width| {
        ColumnConstraint::Absolute(Width::Fixed(u16::try_from(width + PADDING).unwrap_or(u16::MAX)))
    }));
    table
        .lines()
        .map(|line| format!(" {}", line.trim_end()))
        .map(|line| format!("{}\n", line.trim_end()))
        .collect()
}

/// Formats each row as a paragraph: the first cell on its own line, and the other cells below it
/// with their column headings.
fn paragraphs(columns: &[String], rows: &[Vec<String>], style: &Style) -> String {
    let mut text = String::new();
    let mut previous = None;
    for row in rows {
        let first = row.first().filter(|cell| !cell.is_empty());
        if first != previous
            && let Some(first) = first
        {
            text.push_str(&style.wrap_after("  ", first));
        }
        previous = first;
        let cells = columns.iter().zip(row).skip(1).filter(|(_, cell)| !cell.is_empty());
        let cells: Vec<_> = cells.map(|(heading, cell)| format!("{heading}: {cell}")).collect();
        text.push_str(&style.wrap_after("      ", &cells.join("; ")));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_name_is_broken_at_any_width() {
        let names =
            ["committed-record-lost--acknowledged-before-replicated", "zookeeper-epoch-order"];
        let long = "begins late - 1s..unheard + 26s, ends 0s..unheard + 36s";
        let row = [names[0], "12 of 12", names[1], long].map(str::to_owned).to_vec();
        let columns = ["scenario", "runs", "checks", "expected"].map(str::to_owned).to_vec();
        for width in 56..170 {
            let style = Style { colour: false, width };
            let plain = table(&columns, vec![row.clone()], &style);
            let fixed = table_with_fixed_ends(columns.clone(), vec![row.clone()], &style);
            for text in [plain, fixed] {
                let mut words = row.iter().flat_map(|cell| cell.split(' '));
                assert!(words.all(|word| text.contains(word)), "{text}");
                assert!(text.lines().all(|line| length(line) <= width), "{width}\n{text}");
            }
        }
    }
}
