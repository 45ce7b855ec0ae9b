//! Suggestions for misspelt names.

/// Longer input is truncated, which bounds the cost of computing edit distances.
const INPUT_LENGTH_MAX: usize = 80;
const TYPO_EDITS_MAX: usize = 2;
/// Shorter keys are within [`TYPO_EDITS_MAX`] edits of unrelated words.
const TYPO_KEY_LENGTH_MIN: usize = 7;

/// The number of insertions, deletions, substitutions and swaps that turn `input` into `name`.
pub fn edit_distance(input: &str, name: &str) -> usize {
    strsim::osa_distance(input.get(..INPUT_LENGTH_MAX).unwrap_or(input), name)
}

/// The names closest to `input`, provided that at most a third of the characters differ.
pub fn nearest_names<'n>(input: &str, names: impl IntoIterator<Item = &'n str>) -> Vec<&'n str> {
    let input: String = input.chars().take(INPUT_LENGTH_MAX).collect();
    let mut near = Vec::new();
    for name in names {
        let distance = strsim::osa_distance(&input, name);
        let distance_max = (name.len().max(input.len()) / 3).max(1);
        if distance <= distance_max {
            near.push((distance, name));
        }
    }
    let least = near.iter().map(|(distance, _)| *distance).min();
    near.iter().filter(|(distance, _)| Some(*distance) == least).map(|(_, name)| *name).collect()
}

/// Returns ``did you mean `tickTime`?`` if there is a similar name.
pub fn did_you_mean<'n>(input: &str, names: impl IntoIterator<Item = &'n str>) -> Option<String> {
    let near = nearest_names(input, names);
    if near.is_empty() {
        return None;
    }
    let near: Vec<_> = near.into_iter().map(|name| format!("`{name}`")).collect();
    Some(format!("did you mean {}?", near.join(" or ")))
}

/// Returns the setting that was almost certainly meant: one that differs from `input` only in
/// separators, in case, or in at most two characters. Other unknown keys may belong to plug-ins.
pub fn misspelt_key<'n>(input: &str, names: impl IntoIterator<Item = &'n str>) -> Option<&'n str> {
    let input = normalize_key(input.get(..INPUT_LENGTH_MAX).unwrap_or(input));
    names
        .into_iter()
        .map(|name| (strsim::osa_distance(&input, &normalize_key(name)), name))
        .filter(|(distance, name)| *distance <= TYPO_EDITS_MAX && name.len() >= TYPO_KEY_LENGTH_MIN)
        .min_by_key(|(distance, _)| *distance)
        .map(|(_, name)| name)
}

fn normalize_key(key: &str) -> String {
    key.to_lowercase().replace(['_', '-'], ".")
}
