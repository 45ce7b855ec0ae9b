//! Evaluates Ansible variables and templates with MiniJinja, adding the filters and methods that
//! Kafka roles commonly use. A value that cannot be determined becomes [`UNKNOWN`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, LazyLock, Mutex, MutexGuard};

use minijinja::syntax::SyntaxConfig;
use minijinja::value::{Enumerator, Kwargs, Object, ObjectRepr, Rest, ValueKind};
use minijinja::{Environment, Error, ErrorKind, State, UndefinedBehavior, Value};
use regex_lite::Regex;

use super::inventory::{Variables, entries_of};
use crate::expansion::Expansion;

/// Stands for a secret, a lookup, or a variable that none of the files defines.
pub const UNKNOWN: &str = "<unknown>";
/// Variables may refer to each other in circles, so their nesting is limited.
const DEPTH_MAX: usize = 12;
/// The limit on the instructions for one template.
const FUEL: u64 = 1_000_000;
/// MiniJinja compiles a chain of operators recursively, so a long one would overflow the stack.
const TOKENS_MAX: usize = 8_000;

fn check_length(template: &str) -> Result<(), Error> {
    let tokens = minijinja::machinery::tokenize(template, false, SyntaxConfig::default());
    if tokens.map_while(Result::ok).count() > TOKENS_MAX {
        let message = format!("it has more than {TOKENS_MAX} tokens");
        return Err(Error::new(ErrorKind::InvalidOperation, message));
    }
    Ok(())
}

fn regex(pattern: &str) -> Result<Regex, Error> {
    Regex::new(pattern).map_err(|error| Error::new(ErrorKind::InvalidOperation, error.to_string()))
}

fn regex_replace(text: String, pattern: &str, replacement: Option<&str>) -> Result<String, Error> {
    if text.contains(UNKNOWN) {
        return Ok(UNKNOWN.to_owned());
    }
    // Python writes a group as `\1`.
    let literal = replacement.unwrap_or_default().replace('$', "$$");
    let replacement = regex(r"\\(\d+)")?.replace_all(&literal, "$${$1}");
    Ok(regex(pattern)?.replace_all(&text, &*replacement).into_owned())
}

fn regex_search(text: String, pattern: &str) -> Result<Value, Error> {
    if text.contains(UNKNOWN) {
        return Ok(UNKNOWN.into());
    }
    Ok(regex(pattern)?.find(&text).map(|found| found.as_str()).into())
}

/// The methods of Python's strings, lists and dictionaries.
fn call_method(
    state: &mut State,
    value: &Value,
    name: &str,
    args: &[Value],
) -> Result<Value, Error> {
    let with_value = [std::slice::from_ref(value), args].concat();
    match (name, args) {
        ("items" | "split" | "lower" | "upper" | "replace", _) => {
            state.apply_filter(name, &with_value)
        }
        ("strip", _) => state.apply_filter("trim", &with_value),
        ("startswith", [start]) => Ok(value.to_string().starts_with(&start.to_string()).into()),
        ("append", [item]) if let Some(list) = value.downcast_object_ref::<GrowingList>() => {
            // A list that contains itself would overflow the stack when it is printed.
            if item.as_object().is_some() {
                let message = "only strings and numbers can be appended";
                return Err(Error::new(ErrorKind::InvalidOperation, message));
            }
            list.items().push(item.clone());
            Ok(Value::from(()))
        }
        ("keys", []) => Ok(entries_of(value).into_keys().collect()),
        ("values", []) => Ok(entries_of(value).into_values().collect()),
        ("index", [item]) => match value.try_iter()?.position(|other| other == *item) {
            Some(index) => Ok(index.into()),
            None => {
                Err(Error::new(ErrorKind::InvalidOperation, format!("{item} is not in the list")))
            }
        },
        _ => Err(ErrorKind::UnknownMethod.into()),
    }
}

/// A list that a template starts with `{% set name = [] %}`. MiniJinja's own lists are immutable,
/// but templates often fill such a list with `append`.
#[derive(Debug, Default)]
struct GrowingList(Mutex<Vec<Value>>);

impl GrowingList {
    fn items(&self) -> MutexGuard<'_, Vec<Value>> {
        self.0.lock().expect("no thread panics")
    }

    /// Replaces the empty list in each such statement with a call that creates a growing list.
    fn insert_into(template: &str) -> String {
        static EMPTY_LIST: LazyLock<Regex> =
            LazyLock::new(|| regex(r"(\{%-?\s*set\s+\w+\s*=\s*)\[\s*\]").expect("it is valid"));
        EMPTY_LIST.replace_all(template, "${1}_list()").into_owned()
    }
}

impl Object for GrowingList {
    fn repr(self: &Arc<Self>) -> ObjectRepr {
        ObjectRepr::Seq
    }

    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        self.items().get(key.as_usize()?).cloned()
    }

    fn enumerate(self: &Arc<Self>) -> Enumerator {
        Enumerator::Seq(self.items().len())
    }
}

pub fn is_true(value: &Value) -> bool {
    matches!(&*value.to_string().to_lowercase(), "true" | "yes" | "on" | "1")
}

static ENVIRONMENT: LazyLock<Environment<'static>> = LazyLock::new(|| {
    let mut environment = Environment::new();
    environment.set_syntax(SyntaxConfig::builder().trim_blocks(true).build().expect("it is valid"));
    environment.set_undefined_behavior(UndefinedBehavior::Strict);
    environment.set_auto_escape_callback(|_| minijinja::AutoEscape::None);
    environment.set_fuel(Some(FUEL));
    environment.set_unknown_method_callback(call_method);
    environment.add_filter("regex_replace", regex_replace);
    environment.add_filter("regex_search", regex_search);
    environment.add_filter("bool", |value: &Value| is_true(value));
    environment.add_filter("mandatory", |value: Value| value);
    environment.add_filter("comment", |_: Rest<Value>| "#");
    environment.add_filter(
        "ternary",
        |test: &Value, yes: Value, no: Value| if test.is_true() { yes } else { no },
    );
    environment.add_filter("extract", |key: &Value, from: &Value, path: Rest<Value>| {
        path.iter().try_fold(from.get_item(key)?, |value, key| value.get_item(key))
    });
    environment.add_function("_list", || Value::from_object(GrowingList::default()));
    // A namespace can contain itself, which would overflow the stack when it is printed.
    environment.add_function("namespace", |_: Kwargs| -> Result<Value, Error> {
        Err(Error::new(ErrorKind::InvalidOperation, "`namespace()` is not supported"))
    });
    environment.add_function("lookup", |_: Rest<Value>| UNKNOWN);
    environment
});

/// The variables of all hosts, for one role.
#[derive(Debug, Default)]
pub struct Hosts {
    pub variables: BTreeMap<String, Variables>,
    /// The variables that a template needs but no file defines.
    undefined: Mutex<BTreeSet<String>>,
    /// The last variable that was looked up in vain.
    last_miss: Mutex<Option<String>>,
    pub expansion: Expansion,
}

/// The variables of one host, which are evaluated when they are looked up.
#[derive(Clone, Debug)]
pub struct HostVariables {
    hosts: Arc<Hosts>,
    host: String,
    depth: usize,
}

impl Object for HostVariables {
    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        let name = key.as_str()?;
        if name == "hostvars" {
            let scope = |host: &String| {
                Value::from_object(Self { host: host.clone(), ..Self::clone(self) })
            };
            return Some(Value::from_pairs(
                self.hosts.variables.keys().map(|host| (host.clone(), scope(host))),
            ));
        }
        let value = self.get(name);
        if value.is_some() || ENVIRONMENT.globals().any(|(global, _)| global == name) {
            return value;
        }
        *self.hosts.last_miss.lock().expect("no thread panics") = Some(name.to_owned());
        self.undefined().contains(name).then(|| UNKNOWN.into())
    }
}

impl HostVariables {
    pub fn new(hosts: &Arc<Hosts>, host: &str) -> Self {
        Self { hosts: hosts.clone(), host: host.to_owned(), depth: 0 }
    }

    pub fn undefined(&self) -> BTreeSet<String> {
        self.hosts.undefined.lock().expect("no thread panics").clone()
    }

    /// The evaluated variable, or `None` if it is not defined.
    pub fn get(&self, name: &str) -> Option<Value> {
        let written = self.hosts.variables.get(&self.host)?.get(name)?;
        if self.depth > DEPTH_MAX {
            return Some(UNKNOWN.into());
        }
        Some(Self { depth: self.depth + 1, ..self.clone() }.evaluate(written))
    }

    fn evaluate(&self, written: &Value) -> Value {
        if self.hosts.expansion.is_exceeded() {
            return UNKNOWN.into();
        }
        let value = self.expand(written);
        if self.hosts.expansion.admit(value.as_str().map_or(0, str::len)) {
            value
        } else {
            UNKNOWN.into()
        }
    }

    fn expand(&self, written: &Value) -> Value {
        match (written.kind(), written.as_str()) {
            (_, Some(text)) if text.starts_with("$ANSIBLE_VAULT") => UNKNOWN.into(),
            (_, Some(text)) if text.contains("{{") || text.contains("{%") => {
                // Unlike in a template file, a backslash in a variable is not an escape.
                let text = GrowingList::insert_into(&text.replace('\\', r"\\"));
                if check_length(&text).is_err() {
                    return UNKNOWN.into();
                }
                let context = Value::from_object(self.clone());
                let inner = text.trim().strip_prefix("{{").and_then(|rest| rest.strip_suffix("}}"));
                let value = match inner.filter(|inner| !inner.contains("{{")) {
                    Some(inner) => {
                        ENVIRONMENT.compile_expression(inner).and_then(|code| code.eval(context))
                    }
                    None => ENVIRONMENT.render_str(&text, context).map(Value::from),
                };
                value.ok().filter(|value| !value.is_undefined()).unwrap_or(UNKNOWN.into())
            }
            (ValueKind::Map, _) => Value::from_pairs(
                entries_of(written).into_iter().map(|(key, value)| (key, self.evaluate(&value))),
            ),
            (ValueKind::Seq, _) => {
                let items = written.try_iter().into_iter().flatten();
                Vec::from_iter(items.map(|item| self.evaluate(&item))).into()
            }
            _ => written.clone(),
        }
    }

    /// Renders a template. Each variable that it needs and no file defines is added to
    /// [`Self::undefined`].
    pub fn render(&self, template: &str) -> Result<String, Error> {
        let template = &GrowingList::insert_into(template);
        check_length(template)?;
        loop {
            let result = ENVIRONMENT.render_str(template, Value::from_object(self.clone()));
            let missing = self.hosts.last_miss.lock().expect("no thread panics").take();
            let is_undefined =
                result.as_ref().is_err_and(|error| error.kind() == ErrorKind::UndefinedError);
            let mut undefined = self.hosts.undefined.lock().expect("no thread panics");
            if !is_undefined || missing.is_none_or(|name| !undefined.insert(name)) {
                let length = result.as_ref().map_or(0, String::len);
                return if self.hosts.expansion.admit(length) { result } else { Ok(String::new()) };
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_expression_does_not_overflow_the_stack() {
        let scope = HostVariables::new(&Arc::default(), "host");
        let long = format!("{{{{ {}1 }}}}", "1+".repeat(30_000));
        let error = scope.render(&long).expect_err("the template is too long");
        assert_eq!(error.detail(), Some("it has more than 8000 tokens"));
        assert_eq!(scope.evaluate(&long.into()).as_str(), Some(UNKNOWN));
    }

    #[test]
    fn a_value_cannot_contain_itself() {
        let scope = HostVariables::new(&Arc::default(), "host");
        for template in [
            "{% set n = namespace(a=1) %}{% set n.a = n %}{{ n }}",
            "{% set list = [] %}{{ list.append([list]) }}{{ list }}",
        ] {
            let error = scope.render(template).expect_err("the value is cyclic");
            assert_eq!(error.kind(), ErrorKind::InvalidOperation, "{error}");
        }
    }
}
