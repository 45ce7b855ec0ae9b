//! Tests of the formatter: the shipped scenarios are formatted, whitespace is normalised, and no
//! token is lost.

use proptest::prelude::*;
use scenario::format_source;

use super::shipped;

fn formatted(text: &str) -> String {
    format_source(text, "scenario.toml").expect("the text is valid TOML")
}

fn values(text: &str) -> toml::Table {
    toml::from_str(text).expect("the text is valid TOML")
}

#[test]
fn shipped_files_are_formatted() {
    let differs = |(_, text): &&(_, String)| formatted(text) != *text;
    let files = shipped();
    let wrong: Vec<_> = files.iter().filter(differs).map(|(path, _)| path.display()).collect();
    assert!(wrong.is_empty(), "`rehearsal fmt` would change {wrong:?}");
}

#[test]
fn an_untidy_file_is_formatted() {
    let text = r##"

name="a-mess"   # what it is
duration = '60s'
description = """
Nothing   in here   is touched,  not = even this.
"""
[cluster]
# as in production
zookeeper=3
brokers    =3


kafka-config = {"auto.create.topics.enable"=false,replica.lag.time.max.ms = 10_000}
topics = [ {name="orders" , replicas=[ [1,2,3],[2, 3,1] ]}, ]
[[clients]]
  id = "p1"
  produce = { topic = "orders", rate = "20/s" }
# The other one.
[[ clients ]]
id = "c1"
consume = { topic = "orders" }
[timeline]
steps = [ { id = "down", at = "5s", do = "kill", nodes = "kafka-1" },
    # Back again.
  {id = "up", at="down + 5s",   do="start",nodes="victims(down)"}


  , { at = "20s", do = "create-topic", topic = "new", expect-output = [
 "Created", # by the tool
        "topic"
] }
]

[expect]
finally = ["failed(p1) = 0",
"lost(orders) = 0" # never
]
never = [ ]
sometimes = [
]"##;
    let once = formatted(text);
    assert_eq!(values(text), values(&once));
    assert_eq!(formatted(&once), once);
    insta::assert_snapshot!(once);
}

#[test]
fn invalid_toml_is_rejected() {
    let found = format_source("name = \"x\nduration = 3", "x.toml").expect_err("invalid TOML");
    assert!(found.iter().all(|error| error.code == "E0001"));
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, ..ProptestConfig::default() })]

    /// Arbitrary whitespace around tokens and at the start of lines does not change the result.
    #[test]
    fn extra_whitespace_does_not_change_the_output(
        which in any::<prop::sample::Index>(),
        blanks in prop::collection::vec(0..4_usize, 1..40),
    ) {
        let files = shipped();
        let text = &which.get(&files).1;
        let mut blanks = blanks.iter().cycle();
        let mut padded = String::new();
        let mut string = None;
        for line in text.split_inclusive('\n') {
            let is_text = string.is_some();
            if line.contains("\"\"\"") {
                string = if is_text { None } else { Some(()) };
            }
            let begins = line.trim_start();
            if is_text || string.is_some() || begins.is_empty() || begins.starts_with(['[', '#']) {
                padded.push_str(line);
                continue;
            }
            let mut quoted = false;
            padded.push_str(&" ".repeat(*blanks.next().expect("the cycle is infinite")));
            for (index, letter) in begins.char_indices() {
                quoted ^= letter == '"' && !begins[..index].ends_with('\\');
                if !quoted && letter == '#' {
                    padded.push_str(&begins[index..]);
                    break;
                }
                let is_sign = !quoted && "={},[]".contains(letter);
                let count = if is_sign { *blanks.next().expect("the cycle is infinite") } else { 0 };
                padded.push_str(&" ".repeat(count));
                padded.push(letter);
                padded.push_str(&" ".repeat(count / 2));
            }
        }
        prop_assert_eq!(values(text), values(&padded));
        prop_assert_eq!(formatted(text), formatted(&padded));
    }
}
