//! Reads a service's environment variables, in increasing order of precedence: from its Dockerfile,
//! `env_file` and `environment` (a mapping or a list). A variable without a value is inherited from
//! the shell.

use machine::SortedMap;
use report::finding_code::FindingCode;
use report::inspect::Severity::{Information, Warning};

use super::Variable;
use crate::importer::Importer;
use crate::interpolate::{interpolate, parse_env_lines, text_of, unquote};
use crate::yaml::{YamlNode, YamlValue};

const NOT_IN_SHELL: &str = "has no value and is not set in the shell environment";

/// Returns the variables in file order.
pub(super) fn read_environment(
    importer: &mut Importer<'_>,
    service: &str,
    node: &YamlNode,
    of_image: Vec<Variable>,
) -> Vec<Variable> {
    let variables = of_image.into_iter().map(|variable| (variable.name.clone(), variable));
    let mut variables: SortedMap<String, Variable> = variables.collect();
    read_env_files(importer, service, node, &mut variables);

    let mut set = |importer: &mut Importer<'_>, variable: Variable| {
        if let Some(old) = variables.insert(variable.name.clone(), variable) {
            let reason = "overridden by `environment`";
            importer.ignore(service, &old.name, &old.value, &old.span, reason);
        }
    };

    for (key, value) in node.entries_of("environment") {
        check_yaml_type(importer, service, value);
        let name = key.text.to_string();
        let span = key.span.clone();
        if value.is_null() {
            match importer.variable(&name) {
                Some(value) => set(importer, Variable { name, value, span }),
                None => importer.ignore(service, &name, "", &span, NOT_IN_SHELL),
            }
        } else if let Some(value) = text_of(importer, value) {
            set(importer, Variable { name, value, span });
        } else if value.text().is_none() {
            let message = format!("the value of `{name}` is not a string or a number");
            let help = "use a string, quoted if necessary";
            importer.refuse(
                FindingCode::UnexpectedYamlType,
                &value.span,
                message,
                "a list or a mapping",
                help,
            );
        }
    }

    for item in node.items_of("environment") {
        let Some(text) = text_of(importer, item) else { continue };
        let Some((name, value)) = text.split_once('=') else {
            match importer.variable(&text) {
                Some(value) => {
                    set(importer, Variable { name: text, value, span: item.span.clone() });
                }
                None => importer.ignore(service, &text, "", &item.span, NOT_IN_SHELL),
            }
            continue;
        };
        if let Some(bare) = unquote(value, '"').or(unquote(value, '\'')) {
            let message = format!("the quotes in `{text}` are part of the value");
            let help = format!("use `{name}={bare}`");
            importer.report(
                Warning,
                FindingCode::UnexpectedYamlType,
                &item.span,
                service,
                message,
                help,
            );
        }
        let name = name.trim().to_owned();
        let value = value.to_owned();
        let span = item.span.clone();
        set(importer, Variable { name, value, span });
    }

    // The map is ordered by name, so restore the order of the files.
    let mut variables: Vec<Variable> = variables.into_values().collect();
    variables.sort_by_key(|variable| variable.span.start);
    variables
}

/// Y05: reports unquoted values that YAML does not parse as strings.
fn check_yaml_type(importer: &mut Importer<'_>, service: &str, node: &YamlNode) {
    const BOOLEANS: [&str; 8] = ["yes", "no", "on", "off", "true", "false", "y", "n"];
    let YamlValue::Scalar { text, plain: true } = &node.value else { return };
    let is_digits = text.bytes().all(|byte| byte.is_ascii_digit());
    let is_hex = text
        .strip_prefix("0x")
        .is_some_and(|digits| digits.bytes().all(|byte| byte.is_ascii_hexdigit()));

    if BOOLEANS.contains(&text.to_lowercase().as_str()) {
        let message = format!("unquoted `{text}` is a boolean, which Compose 1.x rejects");
        return importer.remark(
            Information,
            FindingCode::UnexpectedYamlType,
            &node.span,
            service,
            message,
        );
    }

    let message = if text.len() > 1 && text.starts_with('0') && is_digits {
        format!("unquoted `{text}` is a number in YAML and may lose its leading zeros")
    } else if is_hex {
        format!("unquoted `{text}` is a hexadecimal number in YAML")
    } else {
        return;
    };
    importer.report(
        Warning,
        FindingCode::UnexpectedYamlType,
        &node.span,
        service,
        message,
        format!("quote it: \"{text}\""),
    );
}

fn read_env_files(
    importer: &mut Importer<'_>,
    service: &str,
    node: &YamlNode,
    variables: &mut SortedMap<String, Variable>,
) {
    let Some(listed) = node.get("env_file").filter(|files| !files.is_null()) else { return };
    for file in listed.one_or_many() {
        let path = file.get("path").unwrap_or(file);
        let Some(name) = text_of(importer, path) else { continue };
        let full_name = importer.resolve_path(&name);
        if let Some(text) = importer.read(&full_name) {
            read_env_file(importer, service, &full_name, &text, variables);
        } else if file.get_text("required") == Some("false") {
            importer.ignore(service, "env_file", &name, &path.span, "optional file not found");
        } else {
            let message = format!(
                "cannot read `env_file: {name}`, so its variables are missing, and Compose would \
                 not start the service"
            );
            let help = "create the file at that path, relative to the compose file";
            importer.report(
                Warning,
                FindingCode::UnsetVariable,
                &path.span,
                service,
                message,
                help,
            );
        }
    }
}

fn read_env_file(
    importer: &mut Importer<'_>,
    service: &str,
    name: &str,
    text: &str,
    variables: &mut SortedMap<String, Variable>,
) {
    let base = importer.add_file(name, text);
    let mut defined: SortedMap<String, String> = SortedMap::new();
    for line in parse_env_lines(text) {
        let span = line.span.start + base..line.span.end + base;
        let Some(value) = line.value else {
            match line.name.as_str() {
                "" => importer.ignore(service, &text[line.span], "", &span, "not a variable"),
                name => importer.ignore(service, name, "", &span, NOT_IN_SHELL),
            }
            continue;
        };
        let value = if line.is_literal {
            value
        } else {
            // A dollar sign that does not start a variable is kept.
            let lookup =
                |name: &str| defined.get(name).cloned().or_else(|| importer.variable(name));
            interpolate(&value, &lookup, &importer.expansion).map_or(value, |(text, _)| text)
        };
        defined.insert(line.name.clone(), value.clone());
        let variable = Variable { name: line.name.clone(), value, span };
        if let Some(old) = variables.insert(line.name, variable) {
            let reason = "overridden by a later `env_file` line";
            importer.ignore(service, &old.name, &old.value, &old.span, reason);
        }
    }
}
