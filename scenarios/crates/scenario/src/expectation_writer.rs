//! Adds expected outages to the text of a scenario. Everything else in the file stays as it is.

use toml::de::DeTable;

/// The source with these entries of `outage` in its `[expect]` table. Each is a TOML table on one
/// line. The source must be a valid scenario.
pub fn add_expected_outages(source: &str, entries: &[String]) -> String {
    let document = DeTable::parse(source).ok();
    let table = document.as_ref().map(|document| document.get_ref());
    let expect = table.and_then(|table| table.get("expect"));
    let outages = expect.and_then(|expect| expect.get_ref().as_table()?.get("outage"));
    let lines: String = entries.iter().map(|entry| format!("  {entry},\n")).collect();
    let array =
        outages.map(|outages| outages.span()).filter(|span| source[span.clone()].starts_with('['));
    // `[[expect.outage]]` spans the header of its first table.
    if let Some(span) = array.filter(|span| !source[span.clone()].starts_with("[[")) {
        let end = span.end - 1;
        let before = source[..end].trim_end();
        // The last entry may have a comma or none, and a comment that would swallow a new one.
        let with = |comma| format!("{before}{comma}\n{lines}{}", &source[end..]);
        let mut candidates = ["", ",", "\n  ,"].into_iter().map(with);
        let found = candidates.find(|text| DeTable::parse(text).is_ok());
        return found.expect("a comma on a line of its own is valid TOML");
    }
    if outages.is_some() {
        let tables = entries.iter().map(|entry| {
            let fields = entry.trim_start_matches('{').trim_end_matches('}').trim();
            format!("\n[[expect.outage]]\n{}\n", fields.replace("\", ", "\"\n"))
        });
        return format!("{}\n{}", source.trim_end(), tables.collect::<String>());
    }
    let header = source.lines().scan(0, |at, line| {
        let start = *at;
        *at += line.len() + 1;
        Some((start + line.len(), line))
    });
    let header = header.filter(|(_, line)| line.trim_start().starts_with("[expect]")).last();
    match header {
        Some((end, _)) => {
            format!("{}\noutage = [\n{lines}]{}", &source[..end], &source[end..])
        }
        None => format!("{}\n\n[expect]\noutage = [\n{lines}]\n", source.trim_end()),
    }
}

#[cfg(test)]
mod tests {
    use super::add_expected_outages;

    #[test]
    fn entries_are_added_wherever_the_scenario_has_its_expectations() {
        let entry = [r#"{ operation = "read(r1)", begins = "a..b" }"#.to_owned()];
        let cases = [
            ("name = 1\n", "name = 1\n\n[expect]\noutage = [\n  E,\n]\n"),
            ("[expect]\nfinally = []\n", "[expect]\noutage = [\n  E,\n]\nfinally = []\n"),
            (
                "[expect]\noutage = [{ a = 1 }] # why\n",
                "[expect]\noutage = [{ a = 1 },\n  E,\n] # why\n",
            ),
            (
                "[expect]\noutage = [\n  { a = 1 } # why #2\n]\n",
                "[expect]\noutage = [\n  { a = 1 } # why #2\n  ,\n  E,\n]\n",
            ),
            (
                "[expect]\noutage = [\n  { a = 1 }, # why\n]\n",
                "[expect]\noutage = [\n  { a = 1 }, # why\n  E,\n]\n",
            ),
            (
                "[[expect.outage]]\na = 1\n",
                "[[expect.outage]]\na = 1\n\n[[expect.outage]]\noperation = \"read(r1)\"\nbegins = \"a..b\"\n",
            ),
        ];
        for (source, expected) in cases {
            assert_eq!(add_expected_outages(source, &entry), expected.replace('E', &entry[0]));
        }
    }
}
