//! Znode paths: `/` is the root, and `/a/b` is the child `b` of `/a`.

use std::sync::Arc;

/// Splits a path into its parent path and child name. Returns `None` for the root or a string
/// without a slash.
pub fn split(path: &str) -> Option<(&str, &str)> {
    match path.rsplit_once('/')? {
        ("", "") => None,
        ("", name) => Some(("/", name)),
        (parent, name) => Some((parent, name)),
    }
}

/// The path of the child `name` of `parent`.
pub fn join(parent: &str, name: &str) -> Arc<str> {
    if parent == "/" { format!("/{name}").into() } else { format!("{parent}/{name}").into() }
}

/// Validates a znode path (`PathUtils.validatePath`). Java checks UTF-16 code units, so characters
/// outside the Basic Multilingual Plane are rejected like private-use characters.
///
/// # Errors
/// Returns the byte offset of the first invalid character and the reason.
pub fn validate(path: &str) -> Result<(), (usize, &'static str)> {
    let forbidden = |c: char| c.is_control() || matches!(c, '\u{e000}'..='\u{f8ff}' | '\u{fff0}'..);
    let names = path.strip_prefix('/').ok_or((0, "a path must begin with /"))?;
    if names.is_empty() {
        return Ok(());
    }
    let mut at = 1;
    for name in names.split('/') {
        match name {
            "" => return Err((at, "a path must not contain an empty name or end with /")),
            "." | ".." => return Err((at, "a path must not contain . or ..")),
            _ => {}
        }
        if let Some(bad) = name.find(forbidden) {
            return Err((at + bad, "this character is not allowed in a path"));
        }
        at += name.len() + 1;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::{join, split, validate};

    #[test]
    fn invalid_paths_are_rejected() {
        for path in ["", "a", "a/b", "/a/", "//", "/a//b", "/.", "/..", "/a/../b", "/a/.", "/\0"] {
            assert!(validate(path).is_err(), "{path:?}");
        }
        for path in ["/\u{1f}", "/\u{85}", "/\u{e000}", "/\u{ffff}", "/\u{1f600}"] {
            assert!(validate(path).is_err(), "{path:?}");
        }
        for path in ["/", "/a", "/a.b", "/...", "/.a/b..", "/ä/ö ü"] {
            assert_eq!(validate(path), Ok(()), "{path:?}");
        }
    }

    #[test]
    fn a_path_splits_into_parent_and_name() {
        assert_eq!(split("/"), None);
        for (path, parent, name) in [("/a", "/", "a"), ("/a/b", "/a", "b")] {
            assert_eq!(split(path), Some((parent, name)));
            assert_eq!(&*join(parent, name), path);
        }
    }
}
