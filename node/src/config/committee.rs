//! The `[committee]` section of `node.toml`, which sets a member's leader timeout and how it proposes blocks.
//! Members may use different values.

use serde::{Deserialize, Serialize};
use synod_consensus_core::committee::Limits;

use super::{ConfigError, Span};

const LONGEST_TIMEOUT: Span = Span::from_ms(10_000);
const SHORTEST_HEARTBEAT: Span = Span::from_ms(100);

/// The `[committee]` section of `node.toml`. Keys with default values are not written, because older releases
/// reject them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct CommitteeConfig {
    /// The minimum time that a committee member waits for progress before it asks to replace the leader. The
    /// actual timeout grows on slow links and disks.
    #[serde(skip_serializing_if = "is_usual_timeout")]
    pub timeout: Span,
    /// The idle time after which the leader proposes an empty block. 0 disables empty blocks.
    #[serde(skip_serializing_if = "is_zero")]
    pub heartbeat: Span,
    /// The minimum time between two block proposals of this committee member.
    #[serde(skip_serializing_if = "is_zero")]
    pub block_interval: Span,
}

impl Default for CommitteeConfig {
    fn default() -> Self {
        let timeout = Span::from_ms(Limits::USUAL_TIMEOUT_MS);
        let zero = Span::default();
        Self { timeout, heartbeat: zero, block_interval: zero }
    }
}

impl CommitteeConfig {
    /// The interval between empty blocks that is configured for a new network.
    pub const NEW_HEARTBEAT: Span = Span::from_ms(30_000);

    pub(super) fn is_default(&self) -> bool {
        *self == Self::default()
    }

    /// Returns the reason why `heartbeat` is not a valid interval between empty blocks on an idle chain, or
    /// `None` if it is valid.
    pub fn heartbeat_problem(heartbeat: Span) -> Option<String> {
        let is_short = !is_zero(&heartbeat) && heartbeat < SHORTEST_HEARTBEAT;
        is_short.then(|| format!("must be at least {SHORTEST_HEARTBEAT}, or 0 for none"))
    }

    pub(super) fn check(&self) -> Result<(), ConfigError> {
        let least = Span::from_ms(Limits::LEAST_TIMEOUT_MS);
        let timeout = (!(least..=LONGEST_TIMEOUT).contains(&self.timeout))
            .then(|| format!("is {}, and must be from {least} to {LONGEST_TIMEOUT}", self.timeout));
        let interval = (self.block_interval.0 > self.timeout.0 / 2).then(|| {
            format!(
                "is {}, and must be at most half of committee.timeout, which is {}: raise that at all members",
                self.block_interval, self.timeout
            )
        });
        let problems = [
            ("committee.timeout", timeout),
            ("committee.heartbeat", Self::heartbeat_problem(self.heartbeat)),
            ("committee.block_interval", interval),
        ];
        let first = problems.into_iter().find_map(|(key, problem)| Some((key, problem?)));
        first.map_or(Ok(()), |(key, problem)| Err(ConfigError::Value { key, problem }))
    }

    /// Returns the consensus protocol's limits and timeouts under these settings.
    pub(crate) fn limits(&self) -> Limits {
        let usual = Limits::default();
        Limits {
            base_timeout_ms: self.timeout.ms(),
            timeout_cap_ms: usual.timeout_cap_ms.max(self.timeout.ms().saturating_mul(8)),
            idle_block_ms: Some(self.heartbeat.ms()).filter(|ms| *ms > 0),
            block_interval_ms: self.block_interval.ms(),
            ..usual
        }
    }
}

fn is_usual_timeout(timeout: &Span) -> bool {
    timeout.ms() == Limits::USUAL_TIMEOUT_MS
}

fn is_zero(span: &Span) -> bool {
    span.0.is_zero()
}

#[cfg(test)]
mod tests {
    use crate::config::Config;

    fn read(line: &str) -> Result<Config, String> {
        let config: Config =
            toml::from_str(&format!("[committee]\n{line}")).map_err(|error| error.to_string())?;
        config.check().map(|()| config).map_err(|error| error.to_string())
    }

    #[test]
    fn configured_timeouts_reach_consensus_and_defaults_are_not_serialised() {
        assert!(!Config::default().to_toml().contains("committee"));
        let config = read("heartbeat = 30").unwrap();
        assert!(config.to_toml().contains("[committee]\nheartbeat = \"30s\"\n\n"), "{}", config.to_toml());
        assert_eq!(config.committee.limits().idle_block_ms, Some(30_000));
        let limits = read("timeout = '2s'\nblock_interval = '1s'\nheartbeat = 0").unwrap().committee.limits();
        assert_eq!(
            (limits.base_timeout_ms, limits.block_interval_ms, limits.idle_block_ms),
            (2_000, 1_000, None)
        );
    }

    #[test]
    fn an_invalid_timeout_or_interval_is_rejected_with_the_reason() {
        for (line, expected) in [
            ("timeout = 400", "is 400s, and must be from 100ms to 10s"),
            ("timeout = 'soon'", "write a time such as"),
            ("heartbeat = '5ms'", "at least 100ms"),
            ("heartbeat = -1", "write a time such as"),
            ("block_interval = '1s'", "at most half of committee.timeout, which is 400ms"),
        ] {
            let error = read(line).unwrap_err();
            assert!(error.contains(expected), "{line}: {error}");
        }
    }
}
