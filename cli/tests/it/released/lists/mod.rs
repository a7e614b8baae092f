//! Compares the program's interfaces with their committed lists in `testnet/released/lists`.
//!
//! A list has one entry on each line, in sorted order. An entry that no release has had yet ends with [`UNRELEASED`], and
//! `testnet/released/record.sh` removes that mark. Rewriting a list never removes a released entry.

mod commands;
mod outputs;
mod rust;

use std::collections::BTreeSet;

use synod_node::config::KEYS;
use synod_node::rpc;

const UNRELEASED: &str = "  (unreleased)";

/// Parameters are positional, so an entry such as `synod_block(block, full)` means that a call may end with `full`.
#[test]
fn released_rpc_methods_still_exist() {
    let mut calls = BTreeSet::new();
    for method in rpc::methods::all().chain(rpc::ethereum::methods()) {
        let names: Vec<&str> = method.parameters.iter().map(|parameter| parameter.name).collect();
        let last_required = method.parameters.iter().rposition(|parameter| !parameter.optional);
        for count in last_required.map_or(0, |index| index + 1)..=names.len() {
            calls.insert(format!("{}({})", method.name, names[..count].join(", ")));
        }
    }
    assert_list_is_compatible("rpc.txt", &calls, |_| false);
}

#[test]
fn released_settings_still_exist() {
    let names = KEYS.iter().flat_map(|key| [key.name, key.variable]).filter(|name| !name.is_empty());
    assert_list_is_compatible("settings.txt", &names.map(str::to_owned).collect(), |_| false);
}

/// Fails if a released entry no longer works, or if the list is outdated. `UPDATE_SNAPSHOTS=1` rewrites an outdated list.
///
/// `offered` has the entries that the next release would promise. `still_works` is asked about each released entry that
/// is not among them, such as a flag that the help now hides.
fn assert_list_is_compatible(file: &str, offered: &BTreeSet<String>, still_works: impl Fn(&str) -> bool) {
    let path = super::directory().join("lists").join(file);
    let committed = std::fs::read_to_string(&path).unwrap();
    let current = updated_list(&committed, offered, still_works).unwrap_or_else(|missing| {
        panic!("these released entries of {file} must keep working, so restore them:\n{}", missing.join("\n"))
    });
    if std::env::var_os("UPDATE_SNAPSHOTS").is_some() {
        std::fs::write(&path, current).unwrap();
        return;
    }
    assert!(
        current == committed,
        "{file} is outdated:\n{}\nthis command rewrites it:\n\
         UPDATE_SNAPSHOTS=1 cargo test -p synod-cli --test it released::lists -- --include-ignored",
        differences(&committed, &current)
    );
}

/// Returns the text that the list should have, or the released entries that are missing.
fn updated_list(
    committed: &str,
    offered: &BTreeSet<String>,
    still_works: impl Fn(&str) -> bool,
) -> Result<String, Vec<String>> {
    let released: BTreeSet<String> =
        committed.lines().filter(|line| !line.ends_with(UNRELEASED)).map(str::to_owned).collect();
    let missing: Vec<String> =
        released.difference(offered).filter(|entry| !still_works(entry)).cloned().collect();
    if !missing.is_empty() {
        return Err(missing);
    }
    let lines = released.union(offered).map(|entry| {
        let mark = if released.contains(entry) { "" } else { UNRELEASED };
        format!("{entry}{mark}\n")
    });
    Ok(lines.collect())
}

fn differences(committed: &str, current: &str) -> String {
    let before: BTreeSet<&str> = committed.lines().collect();
    let after: BTreeSet<&str> = current.lines().collect();
    if before == after {
        return "its lines are not sorted, or a line is repeated".to_owned();
    }
    let removed = before.difference(&after).map(|line| format!("- {line}"));
    let added = after.difference(&before).map(|line| format!("+ {line}"));
    removed.chain(added).collect::<Vec<_>>().join("\n")
}

fn entries(names: &[&str]) -> BTreeSet<String> {
    names.iter().map(|name| (*name).to_owned()).collect()
}

#[test]
fn a_released_entry_cannot_disappear() {
    let result = updated_list("pay\nsend\n", &entries(&["send"]), |_| false);
    assert_eq!(result, Err(vec!["pay".to_owned()]));
}

#[test]
fn a_released_entry_that_is_only_hidden_stays_in_the_list() {
    let result = updated_list("pay\nsend\n", &entries(&["send"]), |entry| entry == "pay");
    assert_eq!(result.unwrap(), "pay\nsend\n");
}

#[test]
fn unreleased_entries_may_be_added_and_removed() {
    let result = updated_list("draft  (unreleased)\nsend\n", &entries(&["send", "sign"]), |_| false);
    assert_eq!(result.unwrap(), "send\nsign  (unreleased)\n");
}
