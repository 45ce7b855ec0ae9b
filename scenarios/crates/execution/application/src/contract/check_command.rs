//! Asks the contract's `check` command, or a test's closure, whether a run's results are right.

use scenario::application::contract::CheckClosure;
use serde_json::{Value, json};

use crate::exact_json;
use crate::results::{ResultItem, Results};
use crate::setup::RunSetup;

const VIOLATION_EXIT_CODE: i32 = 1;

fn to_json(item: &ResultItem) -> Value {
    let mut object = Value::Object((*item.content).clone());
    object["output"] = json!(item.sink.to_string());
    object["partition"] = json!(item.partition);
    object["ids"] = item.ids.iter().flat_map(|id| id.parse::<u64>()).collect();
    object
}

/// Returns the command's objection, which is its last line, or `None` if it accepts the results.
///
/// # Errors
/// The command did not give a verdict.
pub fn run_check(
    setup: &RunSetup,
    command: &str,
    inputs: &[u64],
    results: &Results,
) -> Result<Option<String>, String> {
    let source = setup.source();
    let document = json!({
        "inputs": Vec::from_iter(inputs.iter().map(|id| source.to_json(*id))),
        "results": Vec::from_iter(results.values().flatten().map(to_json)),
    });
    let text = exact_json::to_text(&document);
    if let Some(check) = &setup.application.results.check_closure {
        let document: Value = serde_json::from_str(&text).map_err(|error| error.to_string())?;
        let list = |name| document[name].as_array().expect("it has just been written as a list");
        let objection = check.0(list("inputs"), list("results")).err();
        if objection.is_some() || command == CheckClosure::COMMAND {
            return Ok(objection);
        }
    }

    let (exit_code, output) = setup.run_with_input("check", command, &text)?;
    let last_line = output.trim().lines().last().unwrap_or("it printed nothing");
    match exit_code {
        0 => Ok(None),
        VIOLATION_EXIT_CODE => Ok(Some(format!("{last_line:.300}"))),
        _ => {
            Err(format!("the `check` command failed with exit code {exit_code}: {last_line:.300}"))
        }
    }
}
