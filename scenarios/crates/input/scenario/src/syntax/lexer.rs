//! The lexer for expressions in strings (times, selectors, conditions). Its tokens have locations
//! in the file.

use report::diagnostic_code::ScenarioCode::{self, NestedTooDeeply, UnexpectedCharacter};

use crate::syntax::file_context::{FileContext, Located, Span};

/// A token, and its range in the string.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Token<'t> {
    pub text: &'t str,
    range: Span,
}

/// A string that is being parsed.
pub struct Lexer<'t> {
    pub cx: &'t FileContext,
    text: &'t Located<String>,
    tokens: Vec<Token<'t>>,
    next: usize,
    depth: usize,
    /// Whether the string appears verbatim in the file, without escape sequences.
    is_verbatim: bool,
    /// The locations of the comparisons parsed so far, in source order.
    pub comparisons: Vec<Span>,
}

/// The maximum nesting depth of parentheses.
const DEPTH_MAX: usize = 32;

/// A syntax error that has already been reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SyntaxError;

pub type Parse<T> = Result<T, SyntaxError>;

/// Parses a whole string. `code` is the error code to report if tokens are left over.
pub fn parse_text<T>(
    text: &Located<String>,
    cx: &FileContext,
    code: ScenarioCode,
    read: impl FnOnce(&mut Lexer<'_>) -> Parse<T>,
) -> Option<T> {
    let mut lexer = Lexer::new(text, cx).ok()?;
    let value = read(&mut lexer).ok()?;
    lexer.expect_end(code).ok()?;
    Some(value)
}

impl<'t> Lexer<'t> {
    /// Splits the text into tokens. Reports invalid characters.
    pub fn new(text: &'t Located<String>, cx: &'t FileContext) -> Parse<Self> {
        let is_verbatim = cx.source().get(text.span.clone()) == Some(&text.value);
        let mut lexer = Self {
            cx,
            text,
            tokens: Vec::new(),
            next: 0,
            depth: 0,
            is_verbatim,
            comparisons: Vec::new(),
        };

        let mut at = 0;
        while let Some(letter) = text.value[at..].chars().next() {
            if letter.is_whitespace() {
                at += letter.len_utf8();
                continue;
            }
            let length = token_length(&text.value[at..]);
            if length == 0 {
                let span = lexer.span_of(at..at + letter.len_utf8());
                cx.error(UnexpectedCharacter, &span, format!("unexpected character `{letter}`")).help(
                    "an expression can only contain names, numbers, keywords such as `and`, `or` \
                     and `not`, and `( ) , - + .. < <= = != >= >`",
                );
                return Err(SyntaxError);
            }
            let range = at..at + length;
            lexer.tokens.push(Token { text: &text.value[range.clone()], range });
            at += length;
        }
        Ok(lexer)
    }

    /// The next token; empty at the end.
    pub fn peek(&self) -> &'t str {
        self.tokens.get(self.next).map_or("", |token| token.text)
    }

    /// The token after the next one; empty at the end.
    pub fn peek_second(&self) -> &'t str {
        self.tokens.get(self.next + 1).map_or("", |token| token.text)
    }

    /// If the next token is `(`, returns the token after the matching `)`. Otherwise returns an
    /// empty string.
    pub fn after_parenthesis(&self) -> &'t str {
        let mut open = 0;
        for (index, token) in self.tokens.iter().enumerate().skip(self.next) {
            match token.text {
                "(" => open += 1,
                ")" if open == 1 => return self.tokens.get(index + 1).map_or("", |next| next.text),
                ")" if open > 1 => open -= 1,
                _ if open == 0 => break,
                _ => {}
            }
        }
        ""
    }

    /// Consumes the next token if it is `text`.
    pub fn take_if(&mut self, text: &str) -> bool {
        let is_match = self.peek() == text;
        if is_match {
            self.next += 1;
        }
        is_match
    }

    /// Consumes `name` and an opening parenthesis, if both are next.
    pub fn take_call(&mut self, name: &str) -> bool {
        let is_match = self.peek() == name && self.peek_second() == "(";
        if is_match {
            self.next += 2;
        }
        is_match
    }

    /// Consumes a name, number or keyword. Otherwise reports that `what` was expected.
    pub fn take_word(&mut self, what: &str, code: ScenarioCode) -> Parse<Located<&'t str>> {
        let text = self.peek();
        if text == "-" || !text.starts_with(is_word_letter) {
            return Err(self.expected(what, code));
        }
        self.next += 1;
        Ok(Located { value: text, span: self.span_since(self.next - 1) })
    }

    /// Consumes everything up to the next parenthesis, comma or `as` as one name, including special
    /// characters.
    pub fn take_name(&mut self, what: &str, code: ScenarioCode) -> Parse<Located<&'t str>> {
        let first = self.next;
        while !matches!(self.peek(), "" | "(" | ")" | ",")
            && (self.peek() != "as" || self.next == first)
        {
            self.next += 1;
        }
        if self.next == first {
            return Err(self.expected(what, code));
        }
        let range = self.tokens[first].range.start..self.tokens[self.next - 1].range.end;
        Ok(Located { value: &self.text.value[range], span: self.span_since(first) })
    }

    /// Parses `name)`: a topic after an opening parenthesis.
    pub fn take_topic(&mut self, code: ScenarioCode) -> Parse<String> {
        let topic = self.take_name("a topic", code)?;
        self.cx.mention(&topic, &topic.span);
        self.expect(")", code)?;
        Ok(topic.to_string())
    }

    /// Takes the name of a consumer group and the closing parenthesis.
    pub fn take_group(&mut self, code: ScenarioCode) -> Parse<String> {
        let group = self.take_name("a consumer group", code)?;
        self.cx.mention(&group, &group.span);
        self.expect(")", code)?;
        Ok(group.to_string())
    }

    /// Consumes the next token if it is `word`, a keyword that is only valid on some clusters, and
    /// records its location for later validation.
    pub fn take_keyword(&mut self, word: &str) -> bool {
        if self.peek() == word {
            self.cx.mention(word, &self.span_since(self.next));
        }
        self.take_if(word)
    }

    /// The index of the next token.
    pub fn position(&self) -> usize {
        self.next
    }

    /// The location in the file from token number `first` up to the next token.
    pub fn span_since(&self, first: usize) -> Span {
        let start = self.tokens.get(first).map_or(0, |token| token.range.start);
        let last = self.tokens.get(self.next.max(first + 1) - 1);
        self.span_of(start..last.map_or(start, |token| token.range.end).max(start))
    }

    /// The location of a part of the string. If the string contains escape sequences, returns the
    /// location of the whole string.
    fn span_of(&self, part: Span) -> Span {
        let whole = &self.text.span;
        if self.is_verbatim {
            whole.start + part.start..whole.start + part.end
        } else {
            whole.clone()
        }
    }

    /// Parses a nested expression, up to the maximum depth.
    pub fn nested<T>(&mut self, read: impl FnOnce(&mut Self) -> Parse<T>) -> Parse<T> {
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            let span = self.span_since(self.next);
            self.cx
                .error(NestedTooDeeply, &span, "too many nested parentheses")
                .help(format!("simplify the expression to fewer than {DEPTH_MAX} levels"));
            return Err(SyntaxError);
        }
        let value = read(self)?;
        self.depth -= 1;
        Ok(value)
    }

    /// Consumes `sign`. Reports `code` if something else is next.
    pub fn expect(&mut self, sign: &str, code: ScenarioCode) -> Parse<()> {
        if self.take_if(sign) { Ok(()) } else { Err(self.expected(&format!("`{sign}`"), code)) }
    }

    /// Reports that `what` was expected here.
    pub fn expected(&self, what: &str, code: ScenarioCode) -> SyntaxError {
        let label = format!("expected {what}");
        if self.peek().is_empty() {
            let end = self.text.value.len();
            let span = self.span_of(end.saturating_sub(1)..end);
            let message = format!("{label}, found the end of the expression");
            self.cx.error(code, &span, message).label(format!("{label} after this"));
        } else {
            let message = format!("{label}, found `{}`", self.peek());
            self.cx.error(code, &self.span_since(self.next), message).label(label);
        }
        SyntaxError
    }

    /// Reports an error if any tokens are left.
    pub fn expect_end(&self, code: ScenarioCode) -> Parse<()> {
        if self.peek().is_empty() {
            return Ok(());
        }
        let message = format!("unexpected `{}` after a complete expression", self.peek());
        self.cx.error(code, &self.span_since(self.next), message).label("unexpected token").help(
            "separate selectors with `,`, combine conditions with `and` or `or`, or remove the \
             extra text",
        );
        Err(SyntaxError)
    }
}

/// Keywords that cannot be used as names.
pub(crate) const RESERVED: [&str; 11] = [
    "start",
    "end",
    "clients",
    "all",
    "any",
    "is",
    "not",
    "brokers",
    "controller",
    "controllers",
    "nobody",
];

/// Whether `text` is a single name, number or keyword.
pub fn is_word(text: &str) -> bool {
    text != "-" && text.starts_with(is_word_letter) && token_length(text) == text.len()
}

fn is_word_letter(letter: char) -> bool {
    letter.is_alphanumeric() || matches!(letter, '_' | '*' | '?' | '.' | '-')
}

/// The length of the first token in `rest`; 0 if it does not start with a valid one.
fn token_length(rest: &str) -> usize {
    // Longer signs come first, so that `<=` is not read as `<`.
    let signs = ["..", "<=", ">=", "==", "!=", "<", ">", "=", "(", ")", ",", "+"];
    if let Some(sign) = signs.into_iter().find(|sign| rest.starts_with(sign)) {
        return sign.len();
    }
    let end = rest
        .char_indices()
        .find(|&(at, letter)| !is_word_letter(letter) || rest[at..].starts_with(".."));
    let length = end.map_or(rest.len(), |(at, _)| at);
    // In `zk.followers.size`, `.size` is a separate token.
    match rest[..length].strip_suffix(".size") {
        Some(before) if !before.is_empty() => before.len(),
        _ => length,
    }
}
