//! Suggestions for misspelt names.

/// The names that are most similar to `wrong`, if at most a third of the letters differ.
pub fn nearest_names<'n>(wrong: &str, names: impl IntoIterator<Item = &'n str>) -> Vec<&'n str> {
    let wrong: String = wrong.chars().take(80).collect();
    let distances = names.into_iter().map(|name| (strsim::osa_distance(&wrong, name), name));
    let is_near =
        |(distance, name): &(usize, &str)| *distance <= (name.len().max(wrong.len()) / 3).max(1);
    let near: Vec<_> = distances.filter(is_near).collect();
    let least = near.iter().map(|(distance, _)| *distance).min();
    near.iter().filter(|(distance, _)| Some(*distance) == least).map(|(_, name)| *name).collect()
}

/// Returns ``did you mean `tickTime`?`` if there is a similar name.
pub fn did_you_mean<'n>(wrong: &str, names: impl IntoIterator<Item = &'n str>) -> Option<String> {
    let near = nearest_names(wrong, names);
    let near: Vec<_> = near.into_iter().map(|name| format!("`{name}`")).collect();
    (!near.is_empty()).then(|| format!("did you mean {}?", near.join(" or ")))
}

/// The setting that was almost certainly meant by a key: it differs only in its separators, in case
/// or in at most two letters. Other unknown keys may be read by plug-ins.
pub fn misspelt_key<'n>(wrong: &str, names: impl IntoIterator<Item = &'n str>) -> Option<&'n str> {
    let plain = |name: &str| name.to_lowercase().replace(['_', '-'], ".");
    let wrong = plain(wrong.get(..80).unwrap_or(wrong));
    let distances =
        names.into_iter().map(|name| (strsim::osa_distance(&wrong, &plain(name)), name));
    let near = distances.filter(|(distance, name)| *distance <= 2 && name.len() > 6);
    near.min_by_key(|(distance, _)| *distance).map(|(_, name)| name)
}
