//! Lists what scripts and monitors read: JSON field names, exit codes and metric names.

use std::collections::BTreeSet;

use serde_json::Value;
use synod_client::failure::Exit;

use super::assert_list_is_compatible;
use crate::support::net::{Net, PAY};

/// The fields whose content depends on the machine or the moment, so that only their own names are listed.
const OPAQUE_FIELDS: [&str; 3] = ["facts", "reach", "syncing"];
/// The fields that are not listed, because their presence depends on the build or the moment.
const OCCASIONAL_FIELDS: [&str; 4] = ["bytes_per_second", "commit", "reorganisations", "warnings"];

#[test]
fn released_exit_codes_keep_their_numbers() {
    let exits = [
        Exit::Failed,
        Exit::Usage,
        Exit::Refused,
        Exit::Unreachable,
        Exit::Indeterminate,
        Exit::Verification,
        Exit::Violation,
        Exit::Forked,
        Exit::Interrupted,
    ];
    assert_list_is_compatible(
        "exit-codes.txt",
        &exits.map(|exit| format!("{exit:?} {}", exit as u8)).into(),
        |_| false,
    );
}

#[test]
fn released_json_fields_and_metrics_still_exist() {
    let (committee, _) = Net::up(&["--ordering", "paxos", "--nodes", "3"]);
    let (mined, _) = Net::up(&["--ordering", "pow", "--nodes", "1"]);
    let skew = r#"synod_member_clock_skew_seconds{member="node1"}"#;
    committee.until("a reading of a member's clock", || committee.metric(0, skew).is_some());

    let mut fields = BTreeSet::new();
    let mut metrics = BTreeSet::new();
    // A repeated payment has further fields.
    let pay = [&PAY[..], &["--reference", "invoice-1"]].concat();
    for net in [&committee, &mined] {
        for command in [&pay[..], &pay, &["wallet", "balance", "dev5"], &["chain", "status"]] {
            let result = net.json(&[command, &["--rpc", &net.rpc(0)]].concat());
            add_fields(&format!("{} ", command[..2].join(" ")), &result, &mut fields);
        }
        let page = net.metrics(0).unwrap();
        let families = page.lines().filter_map(|line| line.strip_prefix("# TYPE "));
        // The network's metrics appear only after their first event, so `node/network/src/metrics.rs` pins their names.
        let is_listed = |family: &&str| family.starts_with("synod_") && !family.starts_with("synod_network_");
        metrics.extend(families.filter(is_listed).map(str::to_owned));
    }
    committee.json(&["testnet", "stop", "2"]);
    committee.until("a status with a warning", || {
        let status = committee.json(&["chain", "status", "--rpc", &committee.rpc(0)]);
        add_fields("chain status ", &status, &mut fields);
        status["concerns"].is_array()
    });
    assert_list_is_compatible("json.txt", &fields, |_| false);
    assert_list_is_compatible("metrics.txt", &metrics, |_| false);
}

/// Adds the path of every field in `value`, in the notation of `jq`.
fn add_fields(path: &str, value: &Value, fields: &mut BTreeSet<String>) {
    match value {
        Value::Object(object) => {
            for (name, value) in object.iter().filter(|(name, _)| !OCCASIONAL_FIELDS.contains(&name.as_str()))
            {
                let path = format!("{path}.{name}");
                if !OPAQUE_FIELDS.contains(&name.as_str()) {
                    add_fields(&path, value, fields);
                }
                fields.insert(path);
            }
        }
        Value::Array(items) => {
            for item in items {
                add_fields(&format!("{path}[]"), item, fields);
            }
        }
        _ => {}
    }
}
