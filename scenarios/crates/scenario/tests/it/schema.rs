//! The committed JSON schema is up to date, and accepts everything that the parser accepts.

use scenario::schema;
use serde_json::Value;

use super::mistakes::{complete_scenario, scenario_rules};
use super::{assert_file, shipped};

#[test]
fn the_committed_schema_is_up_to_date() {
    assert_file("../../scenario.schema.json", &schema::to_json_text());
}

fn errors(text: &str) -> Vec<String> {
    let table: toml::Table = toml::from_str(text).expect("it is TOML");
    let value = serde_json::to_value(table).expect("it is like JSON");
    let schema = schema::schema();
    let mut errors = Vec::new();
    validate(&value, &schema, &schema, "", &mut errors);
    errors
}

#[test]
#[ignore = "full suite"]
fn shipped_files_fit_the_schema() {
    for (path, text) in shipped() {
        assert_eq!(errors(&text), Vec::<String>::new(), "{}", path.display());
    }
    assert_eq!(errors(include_str!("everything.toml")), Vec::<String>::new());
}

#[test]
fn examples_of_rules_about_shape_do_not_fit_the_schema() {
    let of_shape =
        ["E0101", "E0102", "E0103", "E0105", "E0106", "E0107", "E0402", "E0406", "E0407"];
    for rule in scenario_rules() {
        let right = complete_scenario(rule.right);
        assert_eq!(errors(&right), Vec::<String>::new(), "{}", rule.code);
        if of_shape.contains(&rule.code) {
            assert!(!errors(&complete_scenario(rule.wrong)).is_empty(), "{}", rule.code);
        }
    }
}

#[test]
fn other_keys_are_refused() {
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
    /clients/0: fits none of several
    /cluster/zookeeper: not an integer
    /duration: not as its pattern has it
    /timeline/steps/0: fits none of several
    ");
}

/// A minimal validator for the parts of JSON Schema that are used here.
fn validate(value: &Value, schema: &Value, root: &Value, at: &str, errors: &mut Vec<String>) {
    let mut wrong = |what: &str| errors.push(format!("{at}: {what}"));
    if let Some(reference) = schema["$ref"].as_str() {
        let name = reference.strip_prefix("#/$defs/").expect("all are local");
        return validate(value, &root["$defs"][name], root, at, errors);
    }
    if let Some(words) = schema["enum"].as_array()
        && !words.contains(value)
    {
        wrong("not one of the words");
    }
    let is = |kind: &str| match kind {
        "string" => value.is_string(),
        "integer" => value.is_i64() || value.is_u64(),
        "boolean" => value.is_boolean(),
        "array" => value.is_array(),
        _ => value.is_object(),
    };
    match &schema["type"] {
        Value::String(kind) if !is(kind) => {
            return wrong(&format!("not an {kind}").replace("an s", "a s"));
        }
        Value::Array(kinds) if !kinds.iter().any(|kind| is(kind.as_str().expect("a word"))) => {
            return wrong("of none of the kinds");
        }
        _ => {}
    }
    let too = |bound: &str, over: fn(i64, i64) -> bool| {
        let bound = schema[bound].as_i64();
        value.as_i64().zip(bound).is_some_and(|(value, bound)| over(value, bound))
    };
    if too("minimum", |value, min| value < min) || too("maximum", |value, max| value > max) {
        wrong("out of range");
    }
    if let (Some(_), Some(text)) = (schema["pattern"].as_str(), value.as_str())
        && !is_duration(text)
    {
        wrong("not as its pattern has it");
    }
    if let Some(alternatives) = schema["anyOf"].as_array() {
        let fits = |one: &Value| {
            let mut errors = Vec::new();
            validate(value, one, root, at, &mut errors);
            errors.is_empty()
        };
        if !alternatives.iter().any(fits) {
            wrong("fits none of several");
        }
    }
    for key in schema["required"].as_array().into_iter().flatten() {
        if value.get(key.as_str().expect("a key")).is_none() {
            wrong(&format!("no {key}"));
        }
    }
    for (index, item) in value.as_array().into_iter().flatten().enumerate() {
        if !schema["items"].is_null() {
            validate(item, &schema["items"], root, &format!("{at}/{index}"), errors);
        }
    }
    for (key, inner) in value.as_object().into_iter().flatten() {
        let at = format!("{at}/{key}");
        // The only `patternProperties` are `server.N`, `group.N` and `weight.N`.
        let is_numbered = ["server.", "group.", "weight."].iter().any(|name| key.starts_with(name));
        let numbered = schema["patternProperties"].as_object().and_then(|all| all.values().next());
        if is_numbered && let Some(numbered) = numbered {
            validate(inner, numbered, root, &at, errors);
            continue;
        }
        match (&schema["properties"][key], &schema["additionalProperties"]) {
            (Value::Null, Value::Bool(false)) => errors.push(format!("{at}: no such key")),
            (Value::Null, Value::Null) => {}
            (Value::Null, others) => validate(inner, others, root, &at, errors),
            (known, _) => validate(inner, known, root, &at, errors),
        }
    }
}

/// The only `pattern` in the schema.
fn is_duration(text: &str) -> bool {
    let text = text.trim();
    let number = text.trim_end_matches(|letter: char| letter.is_alphabetic());
    let units = ["us", "µs", "ms", "s", "m", "min", "h"];
    let (whole, decimals) = number.split_once('.').unwrap_or((number, "0"));
    let digits = |text: &str| !text.is_empty() && text.bytes().all(|one| one.is_ascii_digit());
    units.contains(&&text[number.len()..])
        && digits(whole)
        && digits(decimals)
        && decimals.len() <= 6
}
