//! Writes words for a POSIX shell. Every generated script and suggested command uses it.

/// Quotes a word, if necessary. A NUL character, which no argument can contain, is dropped.
pub fn quote(word: &str) -> String {
    shlex::try_quote(&word.replace('\0', "")).expect("only NUL cannot be quoted").into_owned()
}

/// Joins words into a command line.
pub fn join(words: &[impl AsRef<str>]) -> String {
    let quoted: Vec<String> = words.iter().map(|word| quote(word.as_ref())).collect();
    quoted.join(" ")
}
