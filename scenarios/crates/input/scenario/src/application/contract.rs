//! `[application.contract]`: what the user expects of an application's results.
//!
//! The default is strict: every input has a result, and its fields equal those of the fault-free
//! run. Each declaration is an exception to that.

use std::fmt;

use report::diagnostic_code::ScenarioCode::{InvalidValue, OutOfRange};
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::syntax::keys::Keys;

use crate::syntax::table_reader::{self, TableReader};
use crate::syntax::table_writer::{Table, Value};

/// The `[application.contract]` table. Its `Display` form is that table in TOML.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Contract {
    /// A shell command that replaces the comparison with the fault-free run. It reads the inputs
    /// and the results as JSON, and exits with 1 if they are wrong.
    pub check: Option<String>,
    /// The samples, counted from 1, whose inputs need a result only if they have one without
    /// faults.
    pub filtered_samples: Vec<usize>,
    /// The outputs that differ from the default.
    pub outputs: Vec<OutputContract>,
}

type Judge = dyn Fn(&[serde_json::Value], &[serde_json::Value]) -> Result<(), String> + Send + Sync;

/// A Rust test's counterpart of the `check` command. It gets the inputs and the results.
#[derive(Clone)]
pub struct CheckClosure(pub std::sync::Arc<Judge>);

impl CheckClosure {
    /// The `check` command of a file that was saved from such a test. It gives no verdict.
    pub const COMMAND: &str = "echo 'the check is in a Rust test; use Scenario::replay'; exit 2";
}

impl super::ResultOptions {
    /// Makes `check` judge the results, after the closures and besides the command that do already.
    pub fn add_check(&mut self, check: &CheckClosure) {
        let (earlier, check) = (self.check_closure.take(), check.clone());
        self.check_closure = Some(CheckClosure(std::sync::Arc::new(move |inputs, results| {
            earlier.iter().chain([&check]).try_for_each(|check| check.0(inputs, results))
        })));
        let contract = self.contract.get_or_insert_default();
        contract.check.get_or_insert(CheckClosure::COMMAND.to_owned());
    }
}

impl fmt::Debug for CheckClosure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("CheckClosure")
    }
}

impl PartialEq for CheckClosure {
    fn eq(&self, other: &Self) -> bool {
        std::sync::Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Eq for CheckClosure {}

/// How the results in one output are read and compared.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutputContract {
    /// The output as reports name it: a topic, `results` or `payments: POST /charges`.
    pub name: String,
    /// Whether the output holds no results.
    pub is_ignored: bool,
    /// An `.avsc` or `.proto` file with which values or request bodies are decoded.
    pub schema: Option<String>,
    /// The field whose elements or lines are separate results, such as `body.items`.
    pub batch: Option<String>,
    /// Set if the results do not belong to single inputs.
    pub aggregate: Option<Aggregate>,
    /// The fields that are not compared, with their nested fields. `*` stands for any one part.
    pub varying: Vec<String>,
}

/// Which results of an aggregation must equal those of the fault-free run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Aggregate {
    /// All of them, in any order.
    All,
    /// The last one of each record key or HTTP path.
    LastPerKey,
}

impl Contract {
    /// The declaration of an output, or the default.
    pub fn output(&self, name: &str) -> OutputContract {
        let declared = self.outputs.iter().find(|output| output.name == name).cloned();
        declared.unwrap_or_else(|| OutputContract { name: name.to_owned(), ..Default::default() })
    }

    /// Adds or replaces the declaration of an output.
    pub fn set_output(&mut self, output: OutputContract) {
        match self.outputs.iter_mut().find(|old| old.name == output.name) {
            Some(old) => *old = output,
            None => self.outputs.push(output),
        }
    }
}

impl OutputContract {
    /// Whether a field, such as `value.items.0.created`, is declared as varying.
    pub fn is_varying(&self, field: &str) -> bool {
        self.varying.iter().any(|pattern| {
            let mut parts = field.split('.');
            pattern.split('.').all(|own| parts.next().is_some_and(|part| own == "*" || own == part))
        })
    }
}

impl fmt::Display for Contract {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut text = "[application.contract]\n".to_owned();
        write(self).write_lines(&mut text)?;
        f.write_str(&text)
    }
}

fn keys(contract: &mut Contract, keys: &mut Keys<'_, '_>) {
    keys.key("check", "A shell command that reads the inputs and results as JSON, and judges them")
        .text(&mut contract.check);
    keys.key("filtered-samples", "The samples, counted from 1, whose inputs may have no result")
        .collection(&mut contract.filtered_samples, read_numbers, |numbers| {
            Value::list(numbers.iter().copied())
        });
    keys.key("outputs", "The outputs that are not compared field by field for each input")
        .collection(
            &mut contract.outputs,
            |fields, key, about| {
                fields.tables(key, about, read_output).into_iter().flatten().collect()
            },
            |outputs| Value::list(outputs.iter().map(write_output)),
        );
}

fn output_keys(output: &mut OutputContract, keys: &mut Keys<'_, '_>) {
    keys.key("ignore", "The output holds no results").flag(&mut output.is_ignored);
    keys.key("schema", "An .avsc or .proto file that decodes the values").text(&mut output.schema);
    keys.key("batch", "The field whose elements or lines are separate results")
        .text(&mut output.batch);
    keys.key("aggregate", "Compare these results as a whole, instead of for each input").word(
        &mut output.aggregate,
        &[("all", Aggregate::All), ("last-per-key", Aggregate::LastPerKey)],
    );
    keys.key("varying", "The fields that are not compared, such as `value.created`")
        .texts(&mut output.varying);
}

fn read_numbers(fields: &mut TableReader<'_>, key: &'static str, about: &str) -> Vec<usize> {
    let cx = fields.cx;
    let numbers = fields.list(
        key,
        about,
        || json!({ "type": "integer", "minimum": 1 }),
        |value| {
            table_reader::number(value, "each entry of `filtered-samples`", cx)?.try_into().ok()
        },
    );
    numbers.into_iter().flatten().collect()
}

fn read_output(fields: &mut TableReader<'_>) -> Option<OutputContract> {
    let name = fields.required_text("name", "The output, as the report names it");
    let mut output = OutputContract::default();
    Keys::read(output_keys, &mut output, fields);
    Some(OutputContract { name: name?.value, ..output })
}

fn write_output(output: &OutputContract) -> Table {
    let mut table = Table::from_iter([("name", &output.name)]);
    Keys::write(output_keys, output, &mut table);
    table
}

pub(crate) fn read(fields: &mut TableReader<'_>) -> Option<Contract> {
    let mut contract = Contract::default();
    Keys::read(keys, &mut contract, fields);
    Some(contract)
}

pub(crate) fn write(contract: &Contract) -> Table {
    let mut table = Table::default();
    Keys::write(keys, contract, &mut table);
    table
}

/// `samples` is the number of the application's samples.
pub(crate) fn check(contract: &Contract, samples: usize, fields: &TableReader<'_>) {
    let span = fields.key_span("contract");
    if let Some(number) = contract.filtered_samples.iter().find(|n| !(1..=samples).contains(n)) {
        let message = format!("`filtered-samples` names sample {number}, which does not exist");
        fields
            .cx
            .error(InvalidValue, &span, message)
            .help(format!("use a number from 1 to {samples}"));
    }
    for (index, OutputContract { name, .. }) in contract.outputs.iter().enumerate() {
        if contract.outputs[..index].iter().any(|earlier| earlier.name == *name) {
            let message = format!("the contract declares the output `{name}` twice");
            fields.cx.error(OutOfRange, &span, message).help("merge the two entries");
        }
    }
}
