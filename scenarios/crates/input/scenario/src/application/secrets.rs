//! The secrets in the commands, files and environments of a scenario's programs, and the
//! `{env:NAME}` references that keep them out of scenario files.

use std::ops::Range;

use cluster::secrets::{
    MASK, find_secrets, find_secrets_in_file, find_secrets_in_script, is_secret,
};
use cluster::shell;

use crate::application::{Application, ProcessOptions};
use crate::clients::java::JavaProgram;

const REFERENCE_START: &str = "{env:";
/// Takes the place of an option before the contents of a file.
const FILE_CONTENTS: &str = "--file-contents";
/// Secrets of at least this length are masked wherever they appear. A shorter secret is masked only
/// where it is declared, because it would match unrelated text.
const SEARCHED_BYTES_MIN: usize = 5;

/// Replaces each `{env:NAME}` with the value of that environment variable.
///
/// # Errors
/// The name of a variable that is not set.
pub fn expand_variables(word: &str) -> Result<String, String> {
    let mut parts = word.split(REFERENCE_START);
    let mut expanded = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match part.split_once('}') {
            Some((name, rest)) => {
                expanded += &std::env::var(name).map_err(|_| name.to_owned())?;
                expanded += rest;
            }
            None => expanded.extend([REFERENCE_START, part]),
        }
    }
    Ok(expanded)
}

/// The secret values that a program has access to.
#[derive(Default)]
pub struct Secrets {
    /// The secret values, longest first.
    values: Vec<String>,
    /// The names and values of the environment variables that are or contain a secret.
    variables: Vec<(String, String)>,
}

/// A text that may contain secrets, after the option that precedes it or would precede it on a
/// command line. The option determines how its secrets are recognised.
pub(crate) type Argument<'a> = (String, &'a mut String);

fn command_line(words: &mut [String]) -> impl Iterator<Item = Argument<'_>> {
    let options = [&[String::new()], &*words].concat();
    options.into_iter().zip(words)
}

pub(crate) fn property<'a>((name, value): (&String, &'a mut String)) -> Argument<'a> {
    (format!("--{name}"), value)
}

pub(crate) fn application_arguments(application: &mut Application) -> Vec<Argument<'_>> {
    let ProcessOptions {
        command,
        reset,
        postgres_template,
        env,
        security,
        users,
        dependencies,
        ..
    } = &mut application.process;
    let check = application.results.contract.iter_mut().flat_map(|contract| &mut contract.check);
    let scripts = reset
        .iter_mut()
        .chain(&mut application.results.commands)
        .chain(check)
        .map(|script| ("-c", script));
    let templates = application.input.samples.iter_mut().chain(&mut application.input.preload);
    let headers = templates.flat_map(|sample| &mut sample.headers);
    let assignments = env.iter_mut().chain(security).chain(headers).map(|entry| ("--env", entry));
    let urls = postgres_template.iter_mut().chain(dependencies).map(|url| ("", url));
    let others =
        scripts.chain(assignments).chain(users.iter_mut().map(|user| ("--user", user))).chain(urls);
    command_line(command).chain(others.map(|(option, text)| (option.to_owned(), text))).collect()
}

pub(crate) fn java_arguments(program: &mut JavaProgram) -> Vec<Argument<'_>> {
    command_line(&mut program.args)
        .chain(program.properties.iter_mut().map(property))
        .chain(program.files.values_mut().map(|text| (FILE_CONTENTS.to_owned(), text)))
        .chain(program.expect_output.iter_mut().map(|text| (String::new(), text)))
        .collect()
}

impl JavaProgram {
    /// The program with the values of its `{env:NAME}` references. A text that refers to a variable
    /// that is not set stays as it is: see [`Self::unset_variable`].
    #[must_use]
    pub fn expanded(&self) -> Self {
        let mut program = self.clone();
        for (_, text) in java_arguments(&mut program) {
            if let Ok(expanded) = expand_variables(text) {
                *text = expanded;
            }
        }
        program
    }

    /// The first variable that the program refers to, but that is not set.
    pub fn unset_variable(&self) -> Option<String> {
        java_arguments(&mut self.clone()).iter().find_map(|(_, text)| expand_variables(text).err())
    }
}

impl Secrets {
    /// The secrets in the application's commands and in the environment of this process.
    pub fn of(application: &Application) -> Self {
        Self::of_arguments(&application_arguments(&mut application.clone()))
    }

    /// Like [`Self::of`], for a `java` client or a tool.
    pub fn of_java(program: &JavaProgram) -> Self {
        Self::of_arguments(&java_arguments(&mut program.clone()))
    }

    pub(crate) fn of_arguments(arguments: &[Argument<'_>]) -> Self {
        let variables = std::env::vars_os().filter_map(|(name, value)| {
            Some((name.into_string().ok()?, value.into_string().ok()?))
        });
        Self::new(arguments, variables)
    }

    fn new(
        arguments: &[Argument<'_>],
        environment: impl IntoIterator<Item = (String, String)>,
    ) -> Self {
        let mut values = Vec::new();
        let mut variables = Vec::new();
        for (name, value) in environment {
            let inner = find_secrets(&value);
            if is_secret(&name) || !inner.is_empty() {
                values.extend(inner.into_iter().map(|range| value[range].to_owned()));
                // Output is masked line by line, and a private key spans several lines.
                values.extend(value.lines().chain([value.as_str()]).map(str::to_owned));
                variables.push((name, value));
            }
        }
        for (option, word) in arguments {
            let word = expand_variables(word).unwrap_or_else(|_| (*word).clone());
            let ranges = declared_secrets(option, &word);
            values.extend(ranges.into_iter().map(|range| word[range].to_owned()));
        }
        values.retain(|value| value.len() >= SEARCHED_BYTES_MIN);
        values.sort_by_key(|value| std::cmp::Reverse(value.len()));
        variables.sort();
        Self { values, variables }
    }

    /// Masks the secrets in a text, such as a line of the program's output.
    pub fn mask(&self, mut text: String) -> String {
        for value in &self.values {
            if text.contains(value) {
                text = text.replace(value, MASK);
            }
        }
        text
    }

    /// Masks only the secrets that a shell could not execute. A file could otherwise hide a command
    /// from its reviewer by calling it a password.
    pub fn mask_plain_words(mut self, text: String) -> String {
        self.values.retain(|value| !value.contains('/') && shell::quote(value) == *value);
        self.mask(text)
    }

    /// Masks the secrets in a command line.
    pub fn mask_words(&self, words: &[String]) -> Vec<String> {
        let mut words = words.to_vec();
        for (option, word) in command_line(&mut words) {
            *word = self.replace(&option, word, &mut |_| MASK.to_owned());
        }
        words
    }

    /// Replaces each secret with a reference to the environment variable that currently holds it,
    /// or else to a new `REHEARSAL_SECRET_n`.
    /// Returns the names of the variables.
    pub(crate) fn redact(&self, arguments: Vec<Argument<'_>>) -> Vec<String> {
        let original = format!("{arguments:?}");
        let mut known = self.variables.clone();
        let mut new_names = (1..)
            .map(|number| format!("REHEARSAL_SECRET_{number}"))
            .filter(|name| !original.contains(name))
            .filter(|name| self.variables.iter().all(|(taken, _)| taken != name));

        let mut variables = Vec::new();
        let mut refer = |secret: &str| {
            let index = known.iter().position(|(_, value)| value == secret).unwrap_or_else(|| {
                known.push((
                    new_names.next().expect("the sequence of names is infinite"),
                    secret.to_owned(),
                ));
                known.len() - 1
            });
            let name = &known[index].0;
            if !variables.contains(name) {
                variables.push(name.clone());
            }
            format!("{REFERENCE_START}{name}}}")
        };

        for (option, word) in arguments {
            *word = self.replace(&option, word, &mut refer);
        }
        variables
    }

    fn replace(&self, option: &str, word: &str, with: &mut dyn FnMut(&str) -> String) -> String {
        let mut ranges = declared_secrets(option, word);
        for value in &self.values {
            ranges.extend(word.match_indices(value).map(|(at, _)| at..at + value.len()));
        }
        ranges.sort_by_key(|range| range.start);
        let mut ranges = ranges.into_iter().peekable();
        let mut text = String::new();
        let mut done = 0;
        while let Some(mut secret) = ranges.next() {
            while let Some(overlapping) = ranges.next_if(|next| next.start < secret.end) {
                secret.end = secret.end.max(overlapping.end);
            }
            text += &word[done..secret.start];
            done = secret.end;
            text += &with(&word[secret]);
        }
        text + &word[done..]
    }
}

/// The parts of a word that are recognisable as secrets, from the word itself or from the preceding
/// option.
fn declared_secrets(previous: &str, word: &str) -> Vec<Range<usize>> {
    let option = match previous {
        // The ZooKeeper shell's `addauth digest USER:PASSWORD`.
        "digest" => "--user",
        _ if previous.starts_with('-') && !previous.contains('=') => previous,
        _ => "",
    };
    let is_script =
        matches!(option, "-c" | "-ec" | "-euc" | "-exc" | "-lc" | "-xc" | "--reset" | "--results");

    let mut ranges = if is_script { find_secrets_in_script(word) } else { find_secrets(word) };
    if option == FILE_CONTENTS {
        ranges = find_secrets_in_file(word);
    } else if is_secret(option) && !word.starts_with("--") {
        ranges.clear();
        ranges.push(0..word.len());
    } else if let Some((name, _)) = word.split_once('=')
        && (name.starts_with('-') || option == "--env")
        && !name.contains(' ')
        && is_secret(name)
    {
        ranges.clear();
        ranges.push(name.len() + 1..word.len());
    } else if let ("-u" | "--user", Some((user, password))) = (option, word.split_once(':'))
        // The part after the colon is a password, unless it is a URL, a port or a group id.
        && !password.starts_with("//")
        && password.parse::<u16>().is_err()
    {
        ranges.clear();
        ranges.push(user.len() + 1..word.len());
    }

    // The bracket in `SCRAM-SHA-256=[password=secret]` is not part of the password.
    for range in &mut ranges {
        if word[..range.start].contains("=[") && word[range.clone()].ends_with(']') {
            range.end -= 1;
        }
    }

    // References are replaced when the program starts, by rehearsal or by a shell.
    let is_reference = |text: &str| {
        let is_variable = |name: &str| {
            name.chars().all(|letter| letter.is_ascii_uppercase() || "_{}".contains(letter))
        };
        text.contains(REFERENCE_START)
            || text.contains("{bootstrap}")
            || text.strip_prefix('$').is_some_and(is_variable)
    };
    ranges.retain(|range| {
        // A switch such as `print.key=true` only has the name of a secret.
        let text = &word[range.clone()];
        !matches!(text, "" | "true" | "false") && !is_reference(text)
    });
    ranges
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(line: &str) -> Vec<String> {
        line.split(' ').map(str::to_owned).collect()
    }

    #[test]
    fn secrets_become_references() {
        let environment =
            [("DB_PASSWORD", "hunter2"), ("DB", "pg://me:letmein@db"), ("A", "shop.py")];
        let environment = environment.map(|(name, value)| (name.to_owned(), value.to_owned()));
        for (line, expected) in [
            ("python shop.py --brokers {bootstrap}", "python shop.py --brokers {bootstrap}"),
            ("shop -phunter2", "shop -p{env:DB_PASSWORD}"),
            ("shop pg://me:letmein@db", "shop {env:DB}"),
            ("shop --token p --verbose", "shop --token {env:REHEARSAL_SECRET_1} --verbose"),
            ("shop --user me:pw", "shop --user me:{env:REHEARSAL_SECRET_1}"),
            ("shop --property print.key=true", "shop --property print.key=true"),
            ("shop --no-password --verbose", "shop --no-password --verbose"),
            ("shop --token {env:T} --pw=$PW", "shop --token {env:T} --pw=$PW"),
            (
                "shop --api-key=abcdef abcdef http://a:b@c",
                "shop --api-key={env:REHEARSAL_SECRET_1} {env:REHEARSAL_SECRET_1} \
                 http://a:{env:REHEARSAL_SECRET_2}@c",
            ),
        ] {
            let mut command = words(line);
            let arguments = Vec::from_iter(command_line(&mut command));
            let secrets = Secrets::new(&arguments, environment.clone());
            secrets.redact(arguments);
            assert_eq!(command.join(" "), expected);
            assert_eq!(secrets.mask("key=17 letmein hunter2".to_owned()), "key=17 ****** ******");
        }
    }

    #[test]
    fn option_values_with_spaces_are_masked() {
        let command = ["shop", "--password=a b"].map(str::to_owned);
        assert_eq!(Secrets::new(&[], []).mask_words(&command)[1], "--password=******");
    }

    #[test]
    fn redacting_a_script_preserves_the_command_after_a_password() {
        let command = ["sh", "-c", "DB_PASSWORD=a,b ./shop --verbose"].map(str::to_owned);
        let reset = "export PGPASSWORD=hunter2; psql -f empty.sql".to_owned();
        let mut redacted = Application::new("");
        redacted.process.command = command.to_vec();
        redacted.process.reset = Some(reset);
        redacted.process.env = words("TOKEN=abc A=b");
        redacted.process.users = words("me:pw");
        Secrets::new(&[], []).redact(application_arguments(&mut redacted));
        assert_eq!(redacted.process.env, ["TOKEN={env:REHEARSAL_SECRET_3}", "A=b"]);
        assert_eq!(redacted.process.users, ["me:{env:REHEARSAL_SECRET_4}"]);
        assert_eq!(
            redacted.process.command[2],
            "DB_PASSWORD={env:REHEARSAL_SECRET_1} ./shop --verbose"
        );
        let expected = "export PGPASSWORD={env:REHEARSAL_SECRET_2}; psql -f empty.sql";
        assert_eq!(redacted.process.reset.as_deref(), Some(expected));
    }
}
