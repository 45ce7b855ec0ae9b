//! Chooses a test's seeds. Environment variables override the seeds set in the test.

use std::ops::RangeInclusive;

use scenario::{ScenarioError, parse_seeds};

/// The environment variable for a single seed, to reproduce a failure.
pub const SEED_VARIABLE: &str = "REHEARSAL_SEED";
/// The environment variable for a range of seeds: `1..500`, both ends included.
pub const SEEDS_VARIABLE: &str = "REHEARSAL_SEEDS";

/// The seeds set in the environment, or `own` if there are none. The result is never empty.
pub fn seeds_to_run(own: &RangeInclusive<u64>) -> Result<RangeInclusive<u64>, ScenarioError> {
    choose_seeds(|name| std::env::var(name).ok(), own)
}

/// Whether the environment asks for a single seed.
pub fn is_replay() -> bool {
    std::env::var_os(SEED_VARIABLE).is_some()
}

fn choose_seeds(
    variable: impl Fn(&str) -> Option<String>,
    own: &RangeInclusive<u64>,
) -> Result<RangeInclusive<u64>, ScenarioError> {
    // A test with no runs would pass vacuously.
    if own.is_empty() {
        let message = format!("the seed range {own:?} is empty");
        return Err(ScenarioError::in_setup(message).with_help("put the smaller seed first"));
    }

    let invalid = |name: &str, value: &str, example: &str| {
        let message =
            format!("{name}=`{value}` in the environment is not a seed or a range of seeds");
        ScenarioError::in_setup(message).with_help(format!("for example, {name}={example}"))
    };
    if let Some(single) = variable(SEED_VARIABLE) {
        let seed = single.trim().parse().map_err(|_| invalid(SEED_VARIABLE, &single, "17"))?;
        return Ok(seed..=seed);
    }
    let Some(range) = variable(SEEDS_VARIABLE) else { return Ok(own.clone()) };
    parse_seeds(&range).map_err(|_| invalid(SEEDS_VARIABLE, &range, "1..50"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chosen(single: Option<&str>, range: Option<&str>) -> String {
        let variable = |name: &str| {
            let value = if name == SEED_VARIABLE { single } else { range };
            value.map(str::to_owned)
        };
        let seeds = choose_seeds(variable, &(7..=9));
        seeds.map_or_else(|error| error.to_string(), |seeds| format!("{seeds:?}"))
    }

    #[test]
    fn the_environment_overrides_test_seeds_and_a_single_seed_overrides_a_range() {
        assert_eq!(chosen(None, None), "7..=9");
        assert_eq!(chosen(Some("17"), Some("1..50")), "17..=17");
        assert_eq!(chosen(None, Some("1..50")), "1..=50");
        assert_eq!(chosen(None, Some("3..=3")), "3..=3");
        for invalid in ["5", "5..1", "..", "1..x", ""] {
            assert!(chosen(None, Some(invalid)).contains("is not a seed"), "{invalid}");
        }
        assert!(chosen(Some("many"), None).contains("for example, REHEARSAL_SEED=17"));
    }
}
