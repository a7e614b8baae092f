//! Evaluates the conditions of the alerts about availability on one scrape, without their delays.
//! `testnet/operators/monitoring.sh` runs the rules in a real Prometheus.

use crate::repository::architecture::root;

/// An alert of `docs/monitoring/alerts.yml`, without the prefix `Synod`.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Alert {
    NodeDown,
    NodeNotReady,
    NodeStalled,
    MemberMissing,
    QuorumLost,
}

/// Returns the alerts whose conditions hold for this response from `/metrics`.
pub(super) fn active_alerts(page: &str) -> Vec<Alert> {
    Alert::ALL.into_iter().filter(|alert| alert.holds(page)).collect()
}

impl Alert {
    const ALL: [Self; 5] =
        [Self::NodeDown, Self::NodeNotReady, Self::NodeStalled, Self::MemberMissing, Self::QuorumLost];

    /// Returns the expression that [`Self::holds`] implements.
    fn expression(self) -> &'static str {
        match self {
            Self::NodeDown => r#"up{job="synod"} == 0"#,
            Self::NodeNotReady => "synod_ready == 0",
            Self::NodeStalled => "synod_stalled_seconds > 0",
            Self::MemberMissing => "synod_member_voting == 0",
            Self::QuorumLost => "synod_members_voting + synod_members_lagging < synod_members_quorum",
        }
    }

    fn holds(self, page: &str) -> bool {
        let sum = |name| metric_values(page, name).sum::<u64>();
        match self {
            Self::NodeDown => !page.starts_with("HTTP/1.1 200"),
            Self::NodeNotReady => metric_values(page, "synod_ready").any(|ready| ready == 0),
            Self::NodeStalled => sum("synod_stalled_seconds") > 0,
            Self::MemberMissing => metric_values(page, "synod_member_voting").any(|voting| voting == 0),
            Self::QuorumLost => metric_values(page, "synod_members_voting")
                .any(|voting| voting + sum("synod_members_lagging") < sum("synod_members_quorum")),
        }
    }
}

/// Returns the value of each series of a metric.
fn metric_values(page: &str, name: &str) -> impl Iterator<Item = u64> {
    let series = page.lines().filter(move |line| line.split(['{', ' ']).next() == Some(name));
    series.map(|line| line.rsplit(' ').next().unwrap().parse().unwrap())
}

#[test]
fn the_evaluated_conditions_are_those_of_the_shipped_rules() {
    let rules = std::fs::read_to_string(root().join("docs/monitoring/alerts.yml")).unwrap();
    for alert in Alert::ALL {
        let (_, rule) = rules.split_once(&format!("alert: Synod{alert:?}\n")).unwrap();
        let expression = rule.lines().find_map(|line| line.trim().strip_prefix("expr: "));
        assert_eq!(expression, Some(alert.expression()));
    }
}
