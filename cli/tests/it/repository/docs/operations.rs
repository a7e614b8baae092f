//! Generates the operator's tables: the metrics from a running node, the alerts from `alerts.yml`, and the chain
//! rules from a new genesis and the CLI's help.

use synod_types::Genesis;
use synod_types::rules::{Setting, Settings, Unit};

use super::{format_size, help, inline_code, read, table};
use crate::support::Home;
use crate::support::net::Net;

/// The metrics that a committee member always exports. Those of the network appear only after their first event.
pub(super) fn metrics() -> String {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "1"]);
    net.until("the metrics of a member that votes", || net.metric(0, "synod_members_voting") == Some(1));
    let page = net.metrics(0).unwrap();

    let mut rows = Vec::new();
    for family in page.split("# HELP ").skip(1) {
        let (name, meaning) = family.lines().next().unwrap().split_once(' ').unwrap();
        let Some(sample) = family.lines().skip(1).find(|line| !line.starts_with('#')) else { continue };
        if name.starts_with("synod_") && !name.starts_with("synod_network_") {
            // A counter's series has a suffix that the name of its family lacks.
            let series = sample.split(['{', ' ']).next().unwrap();
            let labels: Vec<String> = label_names(sample).into_iter().map(inline_code).collect();
            rows.push([inline_code(series), labels.join(", "), meaning.to_owned()]);
        }
    }
    rows.sort();
    table(["metric", "labels", "meaning"], rows)
}

fn label_names(sample: &str) -> Vec<&str> {
    let Some((_, labels)) = sample.split_once('{') else { return Vec::new() };
    labels.split(',').filter_map(|label| Some(label.split_once('=')?.0)).collect()
}

pub(super) fn alerts() -> String {
    let rules = read("docs/monitoring/alerts.yml");
    let rows = rules.split("- alert: ").skip(1).map(|rule| {
        let field = |key: &str| rule.lines().find_map(|line| line.trim_start().strip_prefix(key));
        [
            inline_code(rule.lines().next().unwrap()),
            inline_code(field("expr: ").unwrap()),
            field("for: ").unwrap_or("immediately").to_owned(),
        ]
    });
    table(["alert", "condition", "fires after"], rows)
}

pub(super) fn chain_rules() -> String {
    let home = Home::new();
    home.run(&["init", "new", "--difficulty", "1000", "--json"]).json();
    let text = std::fs::read_to_string(home.folder().join("new/genesis.json")).unwrap();
    let defaults = Settings::of(&Genesis::from_json(&text).unwrap()).all();
    let rules_help = help(&["validator", "set"]);
    let init_help = help(&["init"]);

    let rows = defaults.into_iter().map(|default| {
        let rule = default.rule();
        let flag = format!("--{}", rule.flag_name());
        assert!(init_help.split_whitespace().any(|word| word == flag), "synod init has no {flag}");
        [
            inline_code(rule.key),
            rule.meaning.to_owned(),
            allowed_values(default, &rules_help),
            format_rule_value(default),
            inline_code(&flag),
        ]
    });
    table(["rule", "meaning", "values", "default", "flag of `synod init`"], rows)
}

/// The range of a numeric rule, or else the choices in the help of `synod validator set`.
fn allowed_values(default: Setting, rules_help: &str) -> String {
    let rule = default.rule();
    if let Some(range) = &rule.range {
        let end = |number: &u64| format_rule_value(Setting::parse(rule.key, &number.to_string()).unwrap());
        return format!("{} to {}", end(range.start()), end(range.end()));
    }
    let start = format!("{}=", rule.key);
    let choices = rules_help.split_whitespace().find_map(|word| word.strip_prefix(&start)).unwrap();
    choices.split('|').map(inline_code).collect::<Vec<_>>().join(", ")
}

/// A rule's value as `synod validator set` accepts it.
fn format_rule_value(setting: Setting) -> String {
    const GWEI: u64 = 1_000_000_000;
    inline_code(&match (setting.rule().unit, setting.number()) {
        (Unit::Fee, Some(wei)) if wei.is_multiple_of(GWEI) => format!("{}gwei", wei / GWEI),
        (Unit::Fee, Some(wei)) => format!("{wei}wei"),
        (Unit::Bytes, Some(bytes)) => format_size(bytes as u32).replace(' ', ""),
        _ => setting.value(),
    })
}
