//! Determines the seeds of a test: its own, or those set in the environment.

use std::ops::RangeInclusive;

use scenario::{ScenarioError, parse_seeds};

/// The environment variable for a single seed, to reproduce a failure.
pub const SEED_VARIABLE: &str = "REHEARSAL_SEED";
/// The environment variable for a range of seeds: `1..500`, both ends included.
pub const SEEDS_VARIABLE: &str = "REHEARSAL_SEEDS";

/// The seeds set in the environment, or `own` otherwise. The result is never empty.
pub fn seeds_to_run(own: &RangeInclusive<u64>) -> Result<RangeInclusive<u64>, ScenarioError> {
    choose_seeds(|name| std::env::var(name).ok(), own)
}

fn choose_seeds(
    variable: impl Fn(&str) -> Option<String>,
    own: &RangeInclusive<u64>,
) -> Result<RangeInclusive<u64>, ScenarioError> {
    // A test without any run would pass.
    if own.is_empty() {
        let message = format!("the range of seeds {own:?} is empty");
        return Err(ScenarioError::new("", message, "write the smaller seed first"));
    }
    let invalid = |name: &str, value: &str, example: &str| {
        let message =
            format!("{name}=`{value}` in the environment is not a seed or a range of seeds");
        ScenarioError::new("", message, &format!("write it as in {name}={example}"))
    };
    if let Some(one) = variable(SEED_VARIABLE) {
        let seed = one.trim().parse().map_err(|_| invalid(SEED_VARIABLE, &one, "17"))?;
        return Ok(seed..=seed);
    }
    let Some(several) = variable(SEEDS_VARIABLE) else { return Ok(own.clone()) };
    parse_seeds(&several).map_err(|_| invalid(SEEDS_VARIABLE, &several, "1..50"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chosen(one: Option<&str>, several: Option<&str>) -> String {
        let variable = |name: &str| {
            let value = if name == SEED_VARIABLE { one } else { several };
            value.map(str::to_owned)
        };
        let seeds = choose_seeds(variable, &(7..=9));
        seeds.map_or_else(|error| error.to_string(), |seeds| format!("{seeds:?}"))
    }

    #[test]
    fn the_environment_takes_precedence_and_one_seed_over_several() {
        assert_eq!(chosen(None, None), "7..=9");
        assert_eq!(chosen(Some("17"), Some("1..50")), "17..=17");
        assert_eq!(chosen(None, Some("1..50")), "1..=50");
        assert_eq!(chosen(None, Some("3..=3")), "3..=3");
        for wrong in ["5", "5..1", "..", "1..x", ""] {
            assert!(chosen(None, Some(wrong)).contains("is not a seed"), "{wrong}");
        }
        assert!(chosen(Some("many"), None).contains("write it as in REHEARSAL_SEED=17"));
    }
}
