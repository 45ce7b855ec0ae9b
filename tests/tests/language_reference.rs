//! Generates the reference pages for steps and keys from the declarations of the scenario language.
//! Run with `INSTA_UPDATE=always` to update them.

use report::style::Style;
use serde_json::{Map, Value};
use tests::assert_generated;

const STYLE: Style = Style { colour: false, width: 100 };

/// The schemas of a table's keys.
type Keys = Map<String, Value>;

#[test]
fn the_reference_lists_every_step() {
    let schema = scenario::schema::schema();
    let steps = tables_of(&schema["properties"]["timeline"]["properties"]["steps"]);
    let common = keys_of_verb("nothing", &steps);
    let mut page = heading("Steps", "the-timeline");
    page += "\nEvery step has these keys, and those of its verb. A fault also takes `for`.\n";
    page += &table(common);
    page += "\n`request` and `response` have these keys.\n";
    page += &table(tables_of(&common["request"])[0]);
    let mut described: Vec<(&str, Keys)> = Vec::new();
    for verb in scenario::VERBS {
        page += &format!("\n## {}\n\n{}", verb.name, STYLE.wrap_after("", verb.description));
        let mut keys = keys_of_verb(verb.name, &steps).clone();
        // The schema allows `for` on some verbs that cannot be undone.
        keys.remove("for");
        keys.retain(|key, schema| key != "do" && common.get(key) != Some(schema));
        if let Some((first, _)) = described.iter().find(|(_, same)| *same == keys) {
            page += &format!("\nThe keys are those of [`{first}`](#{first}).\n");
        } else if !keys.is_empty() {
            page += &table(&keys);
            described.push((verb.name, keys));
        }
    }
    assert_generated("docs/reference/steps.md", &page);
}

#[test]
fn the_reference_lists_every_client_key() {
    let schema = scenario::schema::schema();
    let mut page = heading("Client workloads", "clients");
    for client in tables_of(&schema["properties"]["clients"]) {
        for workload in scenario::client::workload_names() {
            let Some(schema) = client.get(workload) else { continue };
            page += &format!("\n## {workload}\n\n{}.\n", description(schema));
            page += &table(tables_of(schema)[0]);
        }
    }
    assert_generated("docs/reference/workloads.md", &page);
}

#[test]
fn the_reference_lists_every_other_key() {
    let schema = scenario::schema::schema();
    let top_level = tables_of(&schema)[0];
    let mut page = heading("Scenario keys", "the-scenario-language");
    page += "[Steps](steps.md) and [workloads](workloads.md) have their own pages.\n";
    page += &table(top_level);
    for (name, schema) in top_level {
        if name != "timeline" && name != "clients" {
            add_sections(name, schema, &mut page);
        }
    }
    assert_generated("docs/reference/keys.md", &page);
}

/// Adds a section for a table, and one for each table in it.
fn add_sections(path: &str, schema: &Value, page: &mut String) {
    // Kafka and ZooKeeper document their own settings, and the schema lists the mechanisms.
    if path.ends_with("config") || path.ends_with("-mechanisms") {
        return;
    }
    let mut tables = tables_of(schema);
    tables.dedup();
    for keys in tables {
        *page += &format!("\n## {path}\n{}", table(keys));
        for (name, schema) in keys {
            add_sections(&format!("{path}.{name}"), schema, page);
        }
    }
}

fn heading(title: &str, section: &str) -> String {
    format!(
        "# {title}\n\nThis page is generated. See also [the language](language.md#{section}).\n"
    )
}

/// The tables that a value, or an element of it, can be.
fn tables_of(schema: &Value) -> Vec<&Keys> {
    if let Some(keys) = schema["properties"].as_object() {
        return vec![keys];
    }
    if let Some(items) = schema.get("items") {
        return tables_of(items);
    }
    schema["anyOf"].as_array().into_iter().flatten().flat_map(tables_of).collect()
}

fn keys_of_verb<'s>(verb: &str, steps: &[&'s Keys]) -> &'s Keys {
    for keys in steps {
        let verbs = keys["do"]["enum"].as_array().expect("`do` lists its verbs");
        if verbs.contains(&verb.into()) {
            return keys;
        }
    }
    panic!("the schema has no step `{verb}`")
}

fn table(keys: &Keys) -> String {
    let mut text = "\n| key | value | meaning |\n|---|---|---|\n".to_owned();
    for (key, schema) in keys {
        let value = if key == "do" { "a verb".to_owned() } else { value_type(schema) };
        text += &format!("| `{key}` | {value} | {} |\n", description(schema));
    }
    text
}

fn description(schema: &Value) -> &str {
    schema["description"].as_str().expect("every key has a description")
}

fn value_type(schema: &Value) -> String {
    if let Some(words) = schema["enum"].as_array() {
        let words = words.iter().filter_map(Value::as_str).map(|word| format!("`{word}`"));
        return words.collect::<Vec<_>>().join(", ");
    }
    let name = match schema["type"].as_str() {
        Some("string")
            if schema["pattern"].as_str().is_some_and(|units| units.contains("|ms|")) =>
        {
            "duration"
        }
        Some("object") => "table",
        None if schema.get("$ref").is_some() => "table",
        other => other.unwrap_or_default(),
    };
    name.to_owned()
}
