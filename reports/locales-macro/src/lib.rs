//! The part of `locales::message!` that a declarative macro cannot do: it turns the placeholders of
//! a string literal into references to the caller's variables, as `format!` does.

use proc_macro::{Delimiter, Group, Ident, TokenStream, TokenTree};

/// Expands a string literal to an array of `(name, value)` pairs, one per placeholder.
///
/// `{name}` is formatted with `Display`. `{@name}` is a nested message, from `name.message()`.
#[proc_macro]
pub fn arguments(input: TokenStream) -> TokenStream {
    let Some(TokenTree::Literal(literal)) = input.into_iter().next() else {
        return code(r#"compile_error!("the English text must be a string literal")"#);
    };
    let text = literal.to_string();
    let mut names = Vec::new();
    let mut pairs = TokenStream::new();
    for after_brace in text.split('{').skip(1) {
        let placeholder = after_brace.split('}').next().unwrap_or_default();
        let name = placeholder.trim_start_matches('@');
        let is_variable = name.starts_with(|first: char| first.is_ascii_lowercase())
            && name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_');
        if !is_variable {
            return code(
                r#"compile_error!("a placeholder must be `{variable}` or `{@variable}`")"#,
            );
        }
        if names.contains(&name) {
            continue;
        }
        names.push(name);
        // Using the literal's span makes the name resolve to the caller's variable.
        let variable = TokenTree::from(Ident::new(name, literal.span()));
        let is_nested = placeholder.starts_with('@');
        let mut value = code("&");
        value.extend([variable]);
        value.extend(is_nested.then(|| code(".message()")));
        let variant = if is_nested { "Nested" } else { "Plain" };
        let mut pair = code(&format!("{name:?}, ::locales::Argument::{variant}"));
        pair.extend([TokenTree::from(Group::new(Delimiter::Parenthesis, value))]);
        pairs.extend([TokenTree::from(Group::new(Delimiter::Parenthesis, pair))]);
        pairs.extend(code(","));
    }
    TokenTree::from(Group::new(Delimiter::Bracket, pairs)).into()
}

fn code(source: &str) -> TokenStream {
    source.parse().expect("the source is valid Rust")
}
