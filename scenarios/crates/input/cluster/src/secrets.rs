//! Masks passwords, keys and tokens, so that they never appear in reports or saved files.

use std::ops::Range;

/// The replacement text for a secret.
pub const MASK: &str = "******";

/// Bounds the search for the `@` after URL credentials, which keeps scanning linear in the line
/// length.
const LOGIN_BYTES_MAX: usize = 256;
/// The same bound after a `://`.
const URL_BYTES_MAX: usize = 4096;

/// Word suffixes that indicate a secret.
const SECRET_WORDS: [&str; 12] = [
    "apikey",
    "credentials",
    "digest",
    "jaas",
    "license",
    "pass",
    "passphrase",
    "passwd",
    "password",
    "passwords",
    "secret",
    "token",
];

/// The syntax of the scanned text, which determines where a value ends.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Syntax {
    /// A single value or argument. A leading `NAME=VALUE` extends to the end of the line.
    Text,
    /// Like `Text`, but `NAME: VALUE` is also a setting, and a value may continue on the following
    /// lines.
    File,
    /// A shell script, in which a command may follow `NAME=VALUE`.
    Shell,
}

/// Whether a setting's name shows that its value is not a secret.
pub fn is_harmless(name: &str) -> bool {
    let last = name.rsplit('.').next().unwrap_or_default();
    is_harmless_end(last) || matches!(last, "mechanisms" | "protocol" | "protocols")
}

/// Whether a name that ends with this word only describes a secret rather than containing it
/// (`password.encoder.iterations`, `ssl.keystore.password.file`).
fn is_harmless_end(word: &str) -> bool {
    matches!(
        word,
        "algorithm"
            | "class"
            | "count"
            | "enable"
            | "enabled"
            | "endpoint"
            | "file"
            | "filename"
            | "format"
            | "hours"
            | "id"
            | "interval"
            | "iterations"
            | "length"
            | "location"
            | "mechanism"
            | "ms"
            | "name"
            | "path"
            | "provider"
            | "seconds"
            | "size"
            | "type"
            | "url"
    )
}

/// Whether a setting or variable with this name contains a secret.
pub fn is_secret(name: &str) -> bool {
    let name = name.to_lowercase();
    let words = name.rsplit(|letter: char| !letter.is_ascii_alphanumeric());
    let mut words = words.filter(|word| !word.is_empty());
    let Some(last) = words.next().filter(|last| !is_harmless_end(last)) else {
        return false;
    };
    let previous = words.clone().next();
    // `PWD` alone is the working directory.
    let is_abbreviated = last == "pw" || (last == "pwd" && previous.is_some());
    is_abbreviated
        || last.ends_with("key")
        || matches!(last, "authorization" | "credential" | "sig")
        || last.ends_with("signature")
        || (previous, last) == (Some("user"), "info")
        || is_secret_word(last)
        || words.any(is_secret_word)
}

fn is_secret_word(word: &str) -> bool {
    SECRET_WORDS.iter().any(|secret| word.ends_with(secret))
}

/// The value of a setting or variable as reports show it.
pub fn mask_value(name: &str, value: &str) -> String {
    if is_secret(name) && !value.is_empty() { MASK.to_owned() } else { mask_text(value) }
}

/// The value of one of the user's environment variables, as an input file may see it. More names
/// count as secret than among Kafka's settings, where `ssl.client.auth` is harmless.
pub fn mask_environment_value(name: &str, value: &str) -> String {
    let upper = name.to_uppercase();
    let has_secret_word = upper.split('_').any(|word| {
        matches!(word, "AUTH" | "COOKIE" | "CREDS" | "DSN" | "JWT" | "PAT" | "WEBHOOK")
    });
    let is_switch =
        matches!(value, "" | "true" | "false" | "yes" | "no" | "none" | "required" | "requested");
    if has_secret_word && !is_switch { MASK.to_owned() } else { mask_value(name, value) }
}

/// Masks passwords in URLs, and the value in `NAME=VALUE` if the name indicates a secret.
pub fn mask_text(text: &str) -> String {
    mask(text, &find_secrets(text), |_| MASK.to_owned())
}

/// The ranges that [`mask_text`] masks, in order.
pub fn find_secrets(text: &str) -> Vec<Range<usize>> {
    secret_ranges(text, Syntax::Text)
}

/// Like [`find_secrets`], but for a shell script.
pub fn find_secrets_in_script(script: &str) -> Vec<Range<usize>> {
    secret_ranges(script, Syntax::Shell)
}

/// Like [`find_secrets`], but for a file in any format.
pub fn find_secrets_in_file(text: &str) -> Vec<Range<usize>> {
    secret_ranges(text, Syntax::File)
}

/// Whether a line of a file, other than a comment, names a secret or may have credentials in a URL.
pub fn mentions_secret(text: &str) -> bool {
    text.lines().filter(|line| !line.trim_start().starts_with('#')).any(|line| {
        let has_login = line.split_once("://").is_some_and(|(_, rest)| rest.contains('@'));
        has_login
            || line
                .split(|letter| !is_name(letter))
                .any(|word| is_secret(word) || matches!(word, "secrets" | "sensitive"))
    })
}

/// Masks the secrets in a file while preserving all offsets.
pub fn mask_source(text: &str) -> String {
    mask(text, &find_secrets_in_file(text), |secret| {
        let stars = secret.len().min(MASK.len());
        format!("{}{}", &MASK[..stars], " ".repeat(secret.len() - stars))
    })
}

fn mask(text: &str, secrets: &[Range<usize>], masked: impl Fn(&str) -> String) -> String {
    let mut result = String::with_capacity(text.len());
    let mut rest = 0;
    for secret in secrets {
        result.push_str(&text[rest..secret.start]);
        result.push_str(&masked(&text[secret.clone()]));
        rest = secret.end;
    }
    result.push_str(&text[rest..]);
    result
}

/// The secrets in a text, in order.
fn secret_ranges(text: &str, syntax: Syntax) -> Vec<Range<usize>> {
    let mut found = Vec::new();
    let mut start = 0;
    // The indentation of a secret's key, if its value follows on the next lines.
    let mut block: Option<usize> = None;
    let mut open_quotes = None;

    for line in text.split_inclusive('\n') {
        let content = line.trim_end();
        let indentation = content.len() - content.trim_start().len();
        if let Some(quotes) = open_quotes {
            found.push(start..start + content.len());
            if content.contains(quotes) {
                open_quotes = None;
            }
        } else if block.is_some_and(|outer| content.is_empty() || indentation > outer) {
            if indentation < content.len() {
                found.push(start + indentation..start + content.len());
            }
        } else {
            let mut scanner = LineScanner { line: content, syntax, at: 0, open_quotes: None };
            while let Some(secret) = scanner.next_secret() {
                found.push(start + secret.start..start + secret.end);
            }
            block = if scanner.begins_block() { Some(indentation) } else { None };
            open_quotes = scanner.open_quotes;
        }
        start += line.len();
    }
    found
}

struct LineScanner<'t> {
    line: &'t str,
    syntax: Syntax,
    /// The offset up to which the line has been scanned.
    at: usize,
    /// The delimiter of a secret that is a multi-line TOML string and continues after this line.
    open_quotes: Option<&'static str>,
}

/// The offset of the quote that ends a string. Only double quotes can be escaped.
fn closing_quote(text: &str, quote: char) -> Option<usize> {
    let mut letters = text.char_indices();
    while let Some((offset, letter)) = letters.next() {
        if letter == quote {
            return Some(offset);
        }
        if letter == '\\' && quote == '"' {
            letters.next();
        }
    }
    None
}

fn is_name(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || matches!(letter, '_' | '.' | '-')
}

/// The length of the `user:password` that follows the `://` of a URL.
fn login_length(text: &str) -> Option<usize> {
    let url = text[..text.floor_char_boundary(URL_BYTES_MAX)]
        .split(|letter: char| letter.is_whitespace() || matches!(letter, ',' | '"' | '\''))
        .next()?;
    let authority = url.split('/').next()?;
    if let Some(length) = authority.rfind('@') {
        return Some(length);
    }
    // If the text after the colon is not a port, it starts a password that contains an unescaped
    // `/`.
    let (_, last) = authority.rsplit_once(':')?;
    let is_port = last.starts_with('$') || last.trim_end_matches(']').parse::<u16>().is_ok();
    if is_port { None } else { url.find('@') }
}

impl LineScanner<'_> {
    fn next_secret(&mut self) -> Option<Range<usize>> {
        while self.at < self.line.len() {
            let rest = &self.line[self.at..];
            if let Some(after) = rest.strip_prefix("://") {
                self.at += "://".len();
                let Some(user) = login_length(after) else { continue };
                let password = after[..user].find(':').map_or(0, |colon| colon + 1);
                let secret = self.at + password..self.at + user;
                self.at += user;
                if secret.is_empty() {
                    continue;
                }
                return Some(secret);
            }
            if let Some(secret) = self.password_without_scheme() {
                self.at = secret.end;
                return Some(secret);
            }
            let length = rest.find(|letter| !is_name(letter)).unwrap_or(rest.len());
            if length == 0 {
                self.at += rest.chars().next().map_or(1, char::len_utf8);
                continue;
            }
            let name = self.at..self.at + length;
            self.at = name.end;
            if let Some(value) = self.value_of(&name).filter(|value| !value.is_empty()) {
                self.at = value.end;
                return Some(value);
            }
        }
        None
    }

    /// The password of `user:password@tcp(host)` (MySQL) or `thin:user/password@host` (Oracle).
    fn password_without_scheme(&self) -> Option<Range<usize>> {
        let rest = self.line[self.at..].strip_prefix(':')?;
        let rest = &rest[..rest.floor_char_boundary(LOGIN_BYTES_MAX)];
        let (login, host) = rest.split(char::is_whitespace).next()?.rsplit_once('@')?;
        let start = if self.line[..self.at].ends_with(":thin") {
            login.find('/')? + 1
        } else if host.starts_with("tcp(") && !login.contains("://") {
            0
        } else {
            return None;
        };
        let login_start = self.at + ":".len();
        let secret = login_start + start..login_start + login.len();
        if secret.is_empty() { None } else { Some(secret) }
    }

    /// The value that follows a name, if it is a secret.
    fn value_of(&mut self, name: &Range<usize>) -> Option<Range<usize>> {
        let before = &self.line[..name.start];
        let after = &self.line[name.end..];
        // Fast path: most words are not followed by a value separator.
        let is_port =
            after.strip_prefix(':').is_some_and(|rest| rest.starts_with(char::is_numeric));
        if after.is_empty() || is_port {
            return None;
        }

        let word = &self.line[name.clone()];
        let is_jaas_user = word.starts_with("user_") && after.starts_with("=\"");
        let is_odbc_password = before.ends_with(';') && word.eq_ignore_ascii_case("pwd");
        if !is_secret(word) && !is_jaas_user && !is_odbc_password {
            return None;
        }

        // The default in `${PASSWORD:-default}`.
        if before.ends_with("${") {
            let default = after.strip_prefix(':').unwrap_or(after).strip_prefix('-')?;
            let start = self.line.len() - default.len();
            return Some(start..start + default.find('}').unwrap_or(default.len()));
        }

        let separator = after.strip_prefix(['"', '\'']).unwrap_or(after).trim_start();
        let is_assignment = separator.starts_with('=');
        let is_json = after.starts_with('"') && separator.starts_with(':');
        let is_mapping = is_json
            || (self.syntax == Syntax::File || word.eq_ignore_ascii_case("authorization"))
                && separator.starts_with(':')
                && separator[1..].chars().next().is_none_or(char::is_whitespace);
        let is_option = word.starts_with("--") && after.starts_with(' ');
        let value = if is_assignment || is_mapping {
            separator[1..].trim_start()
        } else if is_option {
            after.trim_start()
        } else if word.starts_with("--") && after.starts_with(['"', '\'']) {
            // As in `["--password", "x"]`.
            separator.strip_prefix(',')?.trim_start()
        } else {
            return None;
        };
        let start = self.line.len() - value.len();

        for quotes in ["\"\"\"", "'''"] {
            if let (Syntax::File, Some(inner)) = (self.syntax, value.strip_prefix(quotes)) {
                let length = inner.find(quotes);
                if length.is_none() {
                    self.open_quotes = Some(quotes);
                }
                let start = start + quotes.len();
                return Some(start..start + length.unwrap_or(inner.len()));
            }
        }
        if let Some(quote) = value.chars().next().filter(|letter| matches!(letter, '"' | '\'')) {
            let inner = &value[1..];
            return Some(start + 1..start + 1 + closing_quote(inner, quote).unwrap_or(inner.len()));
        }

        // The value is not quoted, so its context decides where it ends.
        let lead = before.trim_start().trim_start_matches("- ").trim_start_matches(['"', '\'']);
        let is_whole_line = (lead.is_empty() || lead == "export ") && !word.starts_with('-');
        let end = if is_mapping && before.contains('{') {
            value.find([',', '}'])
        } else if is_whole_line && is_assignment && self.syntax == Syntax::Shell {
            value.find(|letter: char| letter.is_whitespace() || matches!(letter, ';' | '&' | '|'))
        } else if is_mapping || is_whole_line || word.to_lowercase().contains("jaas") {
            None
        } else {
            value.find(|letter: char| {
                letter.is_whitespace() || matches!(letter, ',' | ';' | '&' | '"' | '\'')
            })
        };
        Some(start..start + end.unwrap_or(value.len()))
    }

    /// Whether the line names a secret whose value follows on the next lines: `KEY: |`, or
    /// `- name: KEY` in Kubernetes.
    fn begins_block(&self) -> bool {
        if self.syntax != Syntax::File {
            return false;
        }
        let Some((key, value)) = self.line.split_once(':') else { return false };
        if key.trim() == "- name" {
            return is_secret(value);
        }
        let key = key.trim().trim_start_matches("- ").trim_matches(['"', '\'']);
        let value = value.trim();
        is_secret(key) && (value.is_empty() || value.starts_with(['|', '>']))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recognises_secret_names() {
        let secret = "ssl.keystore.password SSL_KEY_PASSWORD ZOO_SERVER_PASSWORDS \
                      sasl.jaas.config listener.name.client.plain.sasl.jaas.config \
                      delegation.token.master.key password.encoder.old.secret \
                      AWS_SECRET_ACCESS_KEY confluent.license basic.auth.user.info API_TOKEN \
                      keyStorePassword ssl.keystore.key PW KEYSTORE_PWD";
        let harmless = "broker.id delegation.token.expiry.time.ms password.encoder.iterations \
                        password.encoder.cipher.algorithm ssl.keystore.location secrets \
                        ssl.keystore.type sasl.oauthbearer.token.endpoint.url super.users \
                        KAFKA_ZOOKEEPER_CONNECT passwords.file PWD";
        assert_eq!(secret.split(' ').find(|name| !is_secret(name)), None);
        assert_eq!(harmless.split(' ').find(|name| is_secret(name)), None);
    }

    #[test]
    fn masks_secrets_in_values() {
        for (text, expected) in [
            ("http://me:hunter2@registry/x", "http://me:******@registry/x"),
            ("https://ghp_12@host/a b@c", "https://******@host/a b@c"),
            ("postgres://me:a/b@db/shop", "postgres://me:******@db/shop"),
            ("https://a:8443/@b http://[::1]/@c", "https://a:8443/@b http://[::1]/@c"),
            (r#"["--password", "abc", "now"]"#, r#"["--password", "******", "now"]"#),
            ("PLAINTEXT://a:9092,SSL://b:9093", "PLAINTEXT://a:9092,SSL://b:9093"),
            ("-Dssl.keyStorePassword=a1 -Dx=1", "-Dssl.keyStorePassword=****** -Dx=1"),
            (
                "required username=\"a\" password=\"b c\";",
                "required username=\"a\" password=\"******\";",
            ),
            ("x required user_bob=\"b\";", "x required user_bob=\"******\";"),
            ("run --password abc now", "run --password ****** now"),
            ("x://me:@host password=abc", "x://me:@host password=******"),
            ("AccountName=a;AccountKey=b+/==;X=1", "AccountName=a;AccountKey=******;X=1"),
            ("Server=a;Uid=b;Pwd=c;", "Server=a;Uid=b;Pwd=******;"),
            ("https://a/b?sv=1&sig=c%3D&se=2", "https://a/b?sv=1&sig=******&se=2"),
            ("me:hunter2@tcp(db:3306)/shop", "me:******@tcp(db:3306)/shop"),
            ("jdbc:oracle:thin:me/hunter2@db", "jdbc:oracle:thin:me/******@db"),
            (r#"{"user":"a","password":"b"}"#, r#"{"user":"a","password":"******"}"#),
            ("Authorization: Bearer abc", "Authorization: ******"),
            ("kafka:3.9@sha256:1f 1@k:9093,2@l:9093", "kafka:3.9@sha256:1f 1@k:9093,2@l:9093"),
            ("expected token: a word", "expected token: a word"),
        ] {
            assert_eq!(mask_text(text), expected);
        }
        assert_eq!(mask_value("ssl.key.password", "abc"), MASK);
        assert_eq!(mask_value("ssl.key.password", ""), "");
    }

    #[test]
    fn a_secret_may_contain_escaped_quotes_and_span_lines() {
        for file in [
            r#"a = { "sasl.jaas.config" = "Plain password=\"LEAK\";", next = 1 }"#,
            "\"ssl.keystore.key\" = \"\"\"\nLEAK\n\nLEAK\"\"\"\nnext = 1",
            "ssl.keystore.key = '''LEAK\nLEAK\n'''\nnext = 1",
            "password = '''LEAK'''\nnext = 1",
            "- name: DB_PASSWORD\n  value: LEAK\n- name: next = 1",
        ] {
            let masked = mask_source(file);
            assert!(!masked.contains("LEAK") && masked.contains("next = 1"), "{masked}");
            assert_eq!(masked.len(), file.len());
        }
    }

    #[test]
    fn masking_a_file_preserves_offsets() {
        let file = "a:\n  DB_PASSWORD: hunter2 and more\n  - B_PASSWORD=x\n  f: { C_TOKEN: abc, \
             D: 1 }\n  JAAS: |\n    one two\n\n    three\n  E: ${F_SECRET:-abcdefgh}\n";
        let masked = "a:\n  DB_PASSWORD: ******          \n  - B_PASSWORD=*\n  f: { C_TOKEN: \
             ***, D: 1 }\n  JAAS: *\n    ****** \n\n    *****\n  E: ${F_SECRET:-******  }\n";
        assert_eq!(mask_source(file), masked);
    }
}
