//! Suggestions for misspelt names.

/// The names closest to `input`, provided that at most a third of the characters differ.
pub fn nearest_names<'n>(input: &str, names: impl IntoIterator<Item = &'n str>) -> Vec<&'n str> {
    let input: String = input.chars().take(80).collect();
    let distances = names.into_iter().map(|name| (strsim::osa_distance(&input, name), name));
    let is_near =
        |(distance, name): &(usize, &str)| *distance <= (name.len().max(input.len()) / 3).max(1);
    let near: Vec<_> = distances.filter(is_near).collect();
    let least = near.iter().map(|(distance, _)| *distance).min();
    near.iter().filter(|(distance, _)| Some(*distance) == least).map(|(_, name)| *name).collect()
}

/// Returns ``did you mean `tickTime`?`` if there is a similar name.
pub fn did_you_mean<'n>(input: &str, names: impl IntoIterator<Item = &'n str>) -> Option<String> {
    let near = nearest_names(input, names);
    let near: Vec<_> = near.into_iter().map(|name| format!("`{name}`")).collect();
    (!near.is_empty()).then(|| format!("did you mean {}?", near.join(" or ")))
}

/// Returns the setting that was almost certainly meant: one that differs from `input` only in
/// separators, in case, or in at most two characters. Other unknown keys may belong to plug-ins.
pub fn misspelt_key<'n>(input: &str, names: impl IntoIterator<Item = &'n str>) -> Option<&'n str> {
    let plain = |name: &str| name.to_lowercase().replace(['_', '-'], ".");
    let input = plain(input.get(..80).unwrap_or(input));
    let distances =
        names.into_iter().map(|name| (strsim::osa_distance(&input, &plain(name)), name));
    let near = distances.filter(|(distance, name)| *distance <= 2 && name.len() > 6);
    near.min_by_key(|(distance, _)| *distance).map(|(_, name)| name)
}
