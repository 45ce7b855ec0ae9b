//! A validator for the parts of JSON Schema that our schemas use.

use serde_json::Value;

/// Adds an error for each way in which `value`, found at the path `at`, violates `schema`.
pub fn validate(value: &Value, schema: &Value, root: &Value, at: &str, errors: &mut Vec<String>) {
    let mut wrong = |what: &str| errors.push(format!("{at}: {what}"));
    if let Some(reference) = schema["$ref"].as_str() {
        let name = reference.strip_prefix("#/$defs/").expect("all references are local");
        return validate(value, &root["$defs"][name], root, at, errors);
    }
    if let Some(words) = schema["enum"].as_array()
        && !words.contains(value)
    {
        wrong("not in the enum");
    }
    let is = |kind: &str| match kind {
        "string" => value.is_string(),
        "integer" => value.is_i64() || value.is_u64(),
        "boolean" => value.is_boolean(),
        "array" => value.is_array(),
        "number" => value.is_number(),
        "null" => value.is_null(),
        _ => value.is_object(),
    };
    match &schema["type"] {
        Value::String(kind) if !is(kind) => {
            return wrong(&format!("not an {kind}").replace("an s", "a s"));
        }
        Value::Array(kinds) if !kinds.iter().any(|kind| is(kind.as_str().expect("a word"))) => {
            return wrong("matches none of the types");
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
    if let (Some(pattern), Some(text)) = (schema["pattern"].as_str(), value.as_str())
        && !if pattern.contains("ms") { is_duration(text) } else { is_version(text) }
    {
        wrong("does not match the pattern");
    }
    if let Some(alternatives) = schema["anyOf"].as_array() {
        let fits = |item: &Value| {
            let mut errors = Vec::new();
            validate(value, item, root, at, &mut errors);
            errors.is_empty()
        };
        if !alternatives.iter().any(fits) {
            wrong("matches no alternative");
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
        match (&schema["properties"][key], &schema["additionalProperties"]) {
            (Value::Null, Value::Bool(false)) => errors.push(format!("{at}: no such key")),
            (Value::Null, Value::Null) => {}
            (Value::Null, others) => validate(inner, others, root, &at, errors),
            (known, _) => validate(inner, known, root, &at, errors),
        }
    }
}

/// Matches the version pattern. The only other pattern in the schemas is for durations.
fn is_version(text: &str) -> bool {
    let numbers: Result<Vec<u32>, _> = text.split('.').map(str::parse).collect();
    numbers.is_ok_and(|numbers| matches!(numbers.len(), 2 | 3))
}

fn is_duration(text: &str) -> bool {
    let text = text.trim();
    let number = text.trim_end_matches(|letter: char| letter.is_alphabetic());
    let units = ["us", "µs", "ms", "s", "m", "min", "h"];
    let (whole, decimals) = number.split_once('.').unwrap_or((number, "0"));
    let digits = |text: &str| !text.is_empty() && text.bytes().all(|item| item.is_ascii_digit());
    units.contains(&&text[number.len()..])
        && digits(whole)
        && digits(decimals)
        && decimals.len() <= 6
}
