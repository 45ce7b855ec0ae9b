//! Adds expected outages to a scenario file, preserving its comments and formatting.

use toml_edit::{Array, DocumentMut, InlineTable, Item, RawString, Value};

/// Returns `source`, a valid scenario, with `entries` appended to `expect.outage`.
pub fn add_expected_outages(source: &str, entries: &[InlineTable]) -> String {
    let mut document: DocumentMut = source.parse().expect("a scenario is valid TOML");
    if !document.contains_key("expect") {
        return add_expected_outages(&format!("{}\n\n[expect]\n", source.trim_end()), entries);
    }
    let before = document.to_string();
    match document["expect"]["outage"].or_insert(Item::Value(Array::new().into())) {
        Item::ArrayOfTables(tables) => {
            tables.extend(entries.iter().cloned().map(InlineTable::into_table));
        }
        item => append_lines(item.as_array_mut().expect("`outage` is an array"), entries),
    }
    let after = document.to_string();
    apply_change(source, &before, &after).unwrap_or(after)
}

/// Applies the diff between `before` and `after` to `source`. This is needed because `toml_edit`
/// normalises line endings and regroups dotted keys such as `log.retention.ms`. Returns `None` if
/// the change falls among the regrouped keys.
fn apply_change(source: &str, before: &str, after: &str) -> Option<String> {
    let source: Vec<_> = source.split_inclusive('\n').collect();
    let old: Vec<_> = before.split_inclusive('\n').collect();
    let new: Vec<_> = after.split_inclusive('\n').collect();
    // The change is one block of lines, between a common head and a common tail.
    let head = old.iter().zip(&new).take_while(|(old, new)| old == new).count();
    let tails = old[head..].iter().rev().zip(new[head..].iter().rev());
    let tail = tails.take_while(|(old, new)| old == new).count();
    let lines =
        [source.get(..head)?, &new[head..new.len() - tail], source.get(old.len() - tail..)?];
    let changed = lines.concat().concat();
    let normalised = changed.parse::<DocumentMut>().ok()?.to_string();
    if normalised == after { Some(changed) } else { None }
}

/// Appends each entry on a line of its own, below any comments at the end of the array.
fn append_lines(array: &mut Array, entries: &[InlineTable]) {
    let mut comments = text(Some(array.trailing())).to_owned();
    // Without a trailing comma, the last comment belongs to the last value, and the new comma would
    // follow it.
    if !array.trailing_comma()
        && let Some(last) = array.iter_mut().last()
    {
        comments.insert_str(0, text(last.decor().suffix()));
        last.decor_mut().set_suffix("");
    }
    for entry in entries {
        let prefix = format!("{}\n  ", std::mem::take(&mut comments).trim_end());
        array.push_formatted(Value::from(entry.clone()).decorated(prefix, ""));
    }
    array.set_trailing_comma(true);
    array.set_trailing(format!("{}\n", comments.trim_end()));
}

fn text(whitespace_and_comments: Option<&RawString>) -> &str {
    whitespace_and_comments.and_then(RawString::as_str).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use toml_edit::InlineTable;

    use super::add_expected_outages;

    /// In `expected`, `E` stands for the new entry.
    fn assert_edit(source: &str, expected: &str) {
        let entry = InlineTable::from_iter([("operation", "read(r1)"), ("begins", "a..b")]);
        let expected = expected.replace('E', r#"{ operation = "read(r1)", begins = "a..b" }"#);
        assert_eq!(add_expected_outages(source, &[entry]), expected);
    }

    #[test]
    fn entries_are_added_to_any_form_of_the_expect_table() {
        assert_edit("name = 1\n", "name = 1\n\n[expect]\noutage = [\n  E,\n]\n");
        assert_edit("[expect]\nfinally = []", "[expect]\nfinally = []\noutage = [\n  E,\n]\n");
        assert_edit("[ expect ]\n\n[z]\n", "[ expect ]\noutage = [\n  E,\n]\n\n[z]\n");
        assert_edit("expect = {a = 1}\n", "expect = {a = 1, outage = [\n  E,\n] }\n");
        assert_edit(
            "expect.a = 1\nname = 1\nexpect.outage = []\n",
            "expect.a = 1\nexpect.outage = [\n  E,\n]\nname = 1\n",
        );
        assert_edit(
            "[[expect.outage]]\na = 1\n",
            "[[expect.outage]]\na = 1\n\n\
             [[expect.outage]]\noperation = \"read(r1)\"\nbegins = \"a..b\"\n",
        );
    }

    #[test]
    fn comments_stay_with_their_entries() {
        assert_edit(
            "[expect]\noutage = [{ a = 1 }] # why\n",
            "[expect]\noutage = [{ a = 1 },\n  E,\n] # why\n",
        );
        for comma in ["", ","] {
            assert_edit(
                &format!("[expect]\noutage = [\n  {{ a = 1 }}{comma} # why #2\n]\n"),
                "[expect]\noutage = [\n  { a = 1 }, # why #2\n  E,\n]\n",
            );
        }
    }

    #[test]
    fn other_lines_do_not_change() {
        let other = "[kafka]\r\nlog.a = 1\r\n# why\r\nmin.b   = 2\r\nlog.c = 3\r\n# end\n";
        let expect = "[expect]\noutage = [\n  E,\n]\n";
        assert_edit(other, &format!("{other}\n{expect}"));
        assert_edit(&format!("[expect]\n{other}"), &format!("{expect}{other}"));
    }
}
