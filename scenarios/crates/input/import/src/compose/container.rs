//! Reads a container's restart policy and stop grace period.

use cluster::{Container, RestartPolicy};
use machine::Duration;
use report::finding_code::FindingCode;
use report::inspect::Severity::Warning;

use crate::importer::Importer;
use crate::interpolate::{field_text, text_of};
use crate::yaml::YamlNode;

/// Reads `restart` and `stop_grace_period`. `deploy.restart_policy` overrides `restart`
/// (`getRestartPolicy` in Compose).
pub(super) fn read_container(
    importer: &mut Importer<'_>,
    service: &str,
    node: &YamlNode,
) -> Container {
    let mut container = Container::default();
    if let Some(policy) = node.get("deploy").and_then(|deploy| deploy.get("restart_policy")) {
        let condition =
            field_text(importer, policy, "condition").unwrap_or_else(|| "any".to_owned());
        let max_retries = field_text(importer, policy, "max_attempts")
            .and_then(|count| count.trim().parse().ok());
        container.restart_policy =
            restart_policy(&condition, max_retries.unwrap_or(0)).unwrap_or_default();
    } else if let Some(value) = node.get("restart")
        && let Some(text) = text_of(importer, value)
    {
        let (name, count) = text.split_once(':').unwrap_or((&text, "0"));
        if let Some(policy) = restart_policy(name, count.trim().parse().unwrap_or(0)) {
            container.restart_policy = policy;
        } else {
            let message =
                format!("`restart: {text}` is not a valid restart policy, so Docker rejects it");
            let help = "use `no`, `always`, `unless-stopped` or `on-failure`";
            importer.report(
                Warning,
                FindingCode::NoRestartPolicy,
                &value.span,
                service,
                message,
                help,
            );
        }
    }

    let grace_period = field_text(importer, node, "stop_grace_period");
    if let Some(period) = grace_period.and_then(|text| parse_duration(&text)) {
        container.stop_grace_period = period;
    }
    container
}

fn restart_policy(name: &str, max_retries: u64) -> Option<RestartPolicy> {
    Some(match name.trim() {
        "no" | "none" | "false" | "" => RestartPolicy::No,
        "on-failure" => RestartPolicy::OnFailure { max_retries },
        "always" | "unless-stopped" | "any" => RestartPolicy::Always,
        _ => return None,
    })
}

/// Parses a duration such as `1m30s`. The units are `us`, `ms`, `s`, `m` and `h`.
fn parse_duration(text: &str) -> Option<Duration> {
    let mut rest = text.trim();
    let mut total = Duration::ZERO;
    while !rest.is_empty() {
        let digits = rest.find(|letter: char| !letter.is_ascii_digit())?;
        let (number, unit) = rest.split_at(digits);
        let length = unit.find(|letter: char| letter.is_ascii_digit()).unwrap_or(unit.len());
        let micros = match &unit[..length] {
            "us" => 1,
            "ms" => 1_000,
            "s" => 1_000_000,
            "m" => 60_000_000,
            "h" => 3_600_000_000,
            _ => return None,
        };
        total = total + Duration::from_micros(micros).saturating_mul(number.parse().ok()?);
        rest = &unit[length..];
    }
    Some(total)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_require_a_unit() {
        assert_eq!(parse_duration("1m30s"), Some(Duration::from_secs(90)));
        assert_eq!(parse_duration("500ms"), Some(Duration::from_millis(500)));
        for invalid in ["10", "s", "1.5s", "10 s"] {
            assert_eq!(parse_duration(invalid), None, "{invalid}");
        }
    }

    #[test]
    fn accepts_docker_and_swarm_policy_names() {
        let three = RestartPolicy::OnFailure { max_retries: 3 };
        assert_eq!(restart_policy("on-failure", 3), Some(three));
        assert_eq!(restart_policy("any", 0), restart_policy("unless-stopped", 0));
        assert_eq!(restart_policy("sometimes", 0), None);
    }
}
