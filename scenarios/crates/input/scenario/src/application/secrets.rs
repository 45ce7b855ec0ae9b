//! The secrets in an application's command and environment, and the `{env:NAME}` references that
//! keep them out of scenario files.

use std::ops::Range;

use cluster::secrets::{MASK, find_secrets, find_secrets_in_script, is_secret};
use cluster::shell;

use crate::application::{Application, ProcessOptions};

const REFERENCE_START: &str = "{env:";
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

/// The secret values that an application has access to.
pub struct Secrets {
    /// The secret values, longest first.
    values: Vec<String>,
    /// The names and values of the environment variables that are or contain a secret.
    variables: Vec<(String, String)>,
}

/// The settings besides `command` that may contain a secret. Each comes with the option that would
/// precede it on a command line, which determines how its secrets are recognised.
fn other_settings(application: &mut Application) -> Vec<(&'static str, &mut String)> {
    let ProcessOptions { reset, postgres_template, env, security, users, .. } =
        &mut application.process;
    let check = application.results.contract.iter_mut().flat_map(|contract| &mut contract.check);
    let scripts = reset
        .iter_mut()
        .chain(&mut application.results.commands)
        .chain(check)
        .map(|script| ("-c", script));
    let templates = application.input.samples.iter_mut().chain(&mut application.input.preload);
    let headers = templates.flat_map(|sample| &mut sample.headers);
    let assignments = env.iter_mut().chain(security).chain(headers).map(|entry| ("--env", entry));
    let template = postgres_template.iter_mut().map(|url| ("--postgres-template", url));
    scripts
        .chain(assignments)
        .chain(users.iter_mut().map(|user| ("--user", user)))
        .chain(template)
        .collect()
}

impl Secrets {
    /// The secrets in the application's commands and in the environment of this process.
    pub fn of(application: &Application) -> Self {
        let variables = std::env::vars_os().filter_map(|(name, value)| {
            Some((name.into_string().ok()?, value.into_string().ok()?))
        });
        let mut words = application.process.command.clone();
        for (option, setting) in other_settings(&mut application.clone()) {
            words.extend([option.to_owned(), setting.clone()]);
        }
        let words = words.into_iter().map(|word| expand_variables(&word).unwrap_or(word));
        Self::new(&words.collect::<Vec<_>>(), variables)
    }

    fn new(words: &[String], environment: impl IntoIterator<Item = (String, String)>) -> Self {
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
        for (index, word) in words.iter().enumerate() {
            let ranges = declared_secrets(&words[..index], word);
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
        self.replace(words, &mut |_| MASK.to_owned())
    }

    /// Replaces each secret with a reference to the environment variable that currently holds it,
    /// or else to a new `REHEARSAL_SECRET_n`.
    /// Returns the names of the variables.
    pub fn redact(&self, application: &mut Application) -> Vec<String> {
        let original = format!("{application:?}");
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

        application.process.command = self.replace(&application.process.command, &mut refer);
        for (option, setting) in other_settings(application) {
            *setting = self.replace(&[option.to_owned(), setting.clone()], &mut refer).remove(1);
        }
        variables
    }

    fn replace(&self, words: &[String], with: &mut dyn FnMut(&str) -> String) -> Vec<String> {
        let mut replaced = Vec::new();
        for (index, word) in words.iter().enumerate() {
            let mut ranges = declared_secrets(&words[..index], word);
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
            replaced.push(text + &word[done..]);
        }
        replaced
    }
}

/// The parts of a word that are recognisable as secrets, from the word itself or from the preceding
/// option.
fn declared_secrets(words_before: &[String], word: &str) -> Vec<Range<usize>> {
    let option = words_before.last().filter(|last| last.starts_with('-') && !last.contains('='));
    let option = option.map_or("", String::as_str);
    let is_script =
        matches!(option, "-c" | "-ec" | "-euc" | "-exc" | "-lc" | "-xc" | "--reset" | "--results");

    let mut ranges = if is_script { find_secrets_in_script(word) } else { find_secrets(word) };
    if is_secret(option) && !word.starts_with("--") {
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

    // References are replaced when the program starts, by rehearsal or by a shell.
    let is_reference = |text: &str| {
        let is_variable = |name: &str| {
            name.chars().all(|letter| letter.is_ascii_uppercase() || "_{}".contains(letter))
        };
        text.contains(REFERENCE_START)
            || text.contains("{bootstrap}")
            || text.strip_prefix('$').is_some_and(is_variable)
    };
    ranges.retain(|range| !range.is_empty() && !is_reference(&word[range.clone()]));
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
            ("shop --no-password --verbose", "shop --no-password --verbose"),
            ("shop --token {env:T} --pw=$PW", "shop --token {env:T} --pw=$PW"),
            (
                "shop --api-key=abcdef abcdef http://a:b@c",
                "shop --api-key={env:REHEARSAL_SECRET_1} {env:REHEARSAL_SECRET_1} \
                 http://a:{env:REHEARSAL_SECRET_2}@c",
            ),
        ] {
            let secrets = Secrets::new(&words(line), environment.clone());
            let mut application = Application::new("");
            application.process.command = words(line);
            secrets.redact(&mut application);
            assert_eq!(application.process.command.join(" "), expected);
            assert_eq!(secrets.mask("key=17 letmein hunter2".to_owned()), "key=17 ****** ******");
        }
    }

    #[test]
    fn option_values_with_spaces_are_masked() {
        let command = ["shop", "--password=a b"].map(str::to_owned);
        assert_eq!(Secrets::new(&command, []).mask_words(&command)[1], "--password=******");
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
        Secrets::new(&command, []).redact(&mut redacted);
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
