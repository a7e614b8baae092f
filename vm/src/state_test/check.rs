//! Compares the result of a case with the expected one, and describes the first difference.

use super::fixture::Expected;
use super::root::{logs_hash, state_root};
use crate::machine::Status;
use crate::transaction::{Execution, InvalidTransaction};
use crate::world::World;
use alloy_primitives::{Address, B256};
use std::collections::BTreeSet;

/// The first mismatch between a state test's actual and expected results.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Difference {
    /// The transaction was executed, but should have been rejected.
    #[error("the transaction was executed ({status:?}), but must be refused with {expected}")]
    NotRefused {
        /// The name of the error with which the test expects the transaction to be rejected.
        expected: String,
        /// How the transaction ended.
        status: Status,
    },
    /// The transaction was rejected, but should have been executed.
    #[error("the transaction was refused, but must be executed: {}", .0.map_or("a number does not fit".to_owned(), |why| why.to_string()))]
    Refused(Option<InvalidTransaction>),
    /// An account differs from the expected one.
    #[error("account {address}: {what} is {found}, expected {expected}{note}")]
    Account {
        /// The account's address.
        address: Address,
        /// The name of the account field that differs, such as the balance.
        what: String,
        /// The field's actual value.
        found: String,
        /// The field's expected value.
        expected: String,
        /// A note with the transaction's status and gas usage.
        note: String,
    },
    /// The resulting state root differs from the expected root. The test case does not list the expected
    /// accounts, so the differing account cannot be named.
    #[error("state root {found}, expected {expected}{note}")]
    Root {
        /// The actual state root.
        found: B256,
        /// The expected state root.
        expected: B256,
        /// A note with the transaction's status and gas usage.
        note: String,
    },
    /// The hash of the logs differs from the expected hash.
    #[error("logs hash {found}, expected {expected}, with {count} logs")]
    Logs {
        /// The actual hash of the logs.
        found: B256,
        /// The expected hash of the logs.
        expected: B256,
        /// The number of logs that the transaction emitted.
        count: usize,
    },
}

/// Compares a test case's execution with the expected result, and returns the first mismatch, if any.
pub(super) fn difference(
    pre: &World,
    execution: &Result<Execution, Option<InvalidTransaction>>,
    expected: &Expected,
) -> Option<Difference> {
    let mut world = pre.clone();
    let execution = match (execution, &expected.exception) {
        (Ok(execution), Some(exception)) => {
            return Some(Difference::NotRefused { expected: exception.clone(), status: execution.status });
        }
        (Err(refusal), None) => return Some(Difference::Refused(*refusal)),
        (Err(_), Some(_)) => None,
        (Ok(execution), None) => Some(execution),
    };
    if let Some(execution) = execution {
        world.apply(&execution.diff);
    }
    let note = execution.map_or_else(
        || " (refused)".to_owned(),
        |execution| format!(" ({:?}, {} gas used)", execution.status, execution.gas_used),
    );
    if let Some(accounts) = &expected.accounts
        && let Some(difference) = account_difference(&world, accounts, &note)
    {
        return Some(difference);
    }
    let found = state_root(&world);
    if found != expected.root {
        return Some(Difference::Root { found, expected: expected.root, note });
    }
    let logs = execution.map_or(&[][..], |execution| &execution.logs);
    let found = logs_hash(logs);
    let difference = Difference::Logs { found, expected: expected.logs, count: logs.len() };
    (found != expected.logs).then_some(difference)
}

/// Compares two states, and describes the first account that differs.
fn account_difference(found: &World, expected: &World, note: &str) -> Option<Difference> {
    let addresses: BTreeSet<_> = found.accounts.keys().chain(expected.accounts.keys()).collect();
    addresses.into_iter().find_map(|address| {
        let (what, found, expected) = field_difference(found, expected, address)?;
        Some(Difference::Account { address: *address, what, found, expected, note: note.to_owned() })
    })
}

/// Returns the first field of an account that differs between two states, as (field name, actual value,
/// expected value).
fn field_difference(found: &World, expected: &World, address: &Address) -> Option<(String, String, String)> {
    let pair = |what: &str, found: String, expected: String| {
        (found != expected).then(|| (what.to_owned(), found, expected))
    };
    let (ours, theirs) = match (found.accounts.get(address), expected.accounts.get(address)) {
        (Some(ours), Some(theirs)) => (ours, theirs),
        (ours, _) => {
            let words = |there: bool| if there { "present" } else { "absent" }.to_owned();
            return pair("the account", words(ours.is_some()), words(ours.is_none()));
        }
    };
    pair("the balance", ours.balance.to_string(), theirs.balance.to_string())
        .or_else(|| pair("the nonce", ours.nonce.to_string(), theirs.nonce.to_string()))
        .or_else(|| {
            let code = |world: &World| world.code_of(address).to_string();
            pair("the code", code(found), code(expected))
        })
        .or_else(|| slot_difference(found, expected, address))
}

fn slot_difference(found: &World, expected: &World, address: &Address) -> Option<(String, String, String)> {
    let empty = Default::default();
    let ours = found.storage.get(address).unwrap_or(&empty);
    let theirs = expected.storage.get(address).unwrap_or(&empty);
    let slots: BTreeSet<_> = ours.keys().chain(theirs.keys()).collect();
    slots.into_iter().find_map(|slot| {
        let [ours, theirs] = [ours, theirs].map(|slots| slots.get(slot).copied().unwrap_or_default());
        (ours != theirs).then(|| (format!("slot {slot:#x}"), format!("{ours:#x}"), format!("{theirs:#x}")))
    })
}
