//! The committed JSON schema is up to date, and accepts everything that the parser accepts.

use scenario::schema;

use super::mistakes::{complete_scenario, scenario_rules};
use super::schema_validator::validate;
use super::{assert_file, shipped};

#[test]
fn the_committed_schema_is_up_to_date() {
    assert_file("../../../scenario.schema.json", &schema::to_json_text());
}

fn errors(text: &str) -> Vec<String> {
    let table: toml::Table = toml::from_str(text).expect("the text is valid TOML");
    let value = serde_json::to_value(table).expect("TOML converts to JSON");
    let schema = schema::schema();
    let mut errors = Vec::new();
    validate(&value, &schema, &schema, "", &mut errors);
    errors
}

#[test]
#[ignore = "full suite"]
fn shipped_files_match_the_schema() {
    for (path, text) in shipped() {
        assert_eq!(errors(&text), Vec::<String>::new(), "{}", path.display());
    }
    assert_eq!(errors(include_str!("everything.toml")), Vec::<String>::new());
}

#[test]
fn the_schema_rejects_the_wrong_examples_of_structural_rules() {
    let structural =
        ["E0101", "E0102", "E0103", "E0105", "E0106", "E0107", "E0402", "E0406", "E0407"];
    for rule in scenario_rules() {
        let right = complete_scenario(rule.right);
        assert_eq!(errors(&right), Vec::<String>::new(), "{}", rule.code);
        if structural.contains(&rule.code.as_str()) {
            assert!(!errors(&complete_scenario(rule.wrong)).is_empty(), "{}", rule.code);
        }
    }
}

#[test]
fn the_schema_rejects_unknown_keys_and_wrong_types() {
    let text = r#"
name = "x"
duration = "ten seconds"
cluster = { zookeeper = "3" }
client = []

[[clients]]
id = "w1"
write = { path = "/app", evry = "1s" }

[timeline]
steps = [{ at = "5s", do = "kill", nodes = "zk-1", to = "zk-2" }]
"#;
    insta::assert_snapshot!(errors(text).join("\n"), @r"
    /client: no such key
    /clients/0: matches no alternative
    /cluster/zookeeper: not an integer
    /duration: does not match the pattern
    /timeline/steps/0: matches no alternative
    ");
}
