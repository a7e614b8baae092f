//! Computes the totals of each run (named execution of a payment list). The journal's index stores these
//! totals, so that runs can be listed without reading their payments.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use synod_types::{Address, U256, UnixMillis};

use crate::payments::record::{Payment, Status};

/// The totals of an account's runs (named executions of payment lists), keyed by run name.
pub type RunSummaries = BTreeMap<String, RunSummary>;

/// The row counts and paid amounts of one run, which is a named execution of a payment list.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunSummary {
    /// True if the name is the reference of a single payment.
    #[serde(default)]
    pub is_reference: bool,
    pub began: Option<UnixMillis>,
    /// The number of list rows with each payment status, such as `paid` or `failed`.
    pub results: BTreeMap<String, usize>,
    /// The total amount paid in each asset. An asset is a token's address, or `None` for the native coin.
    pub paid: Vec<(Option<Address>, U256)>,
}

/// Adds a payment to the totals of the run (named execution of a payment list) that it belongs to, if any.
pub(super) fn add(runs: &mut RunSummaries, payment: &Payment, status: Status) {
    if payment.is_superseded {
        return;
    }
    let Some(origin) = &payment.origin else { return };
    let run = runs.entry(origin.run.clone()).or_default();
    run.is_reference = origin.is_reference() && (run.is_reference || run.results.is_empty());
    run.began = run.began.into_iter().chain(origin.time).min();
    *run.results.entry(status.label().to_owned()).or_default() += 1;
    if status.is_paid() {
        let sent = payment.call.amount_sent();
        match run.paid.iter_mut().find(|(token, _)| *token == sent.token) {
            Some((_, sum)) => *sum = sum.saturating_add(sent.amount),
            None => run.paid.push((sent.token, sent.amount)),
        }
    }
}

/// Removes a payment from its batch's totals, reversing [`add`]. Used to take out the payment's old status
/// before its new status is counted.
pub(super) fn subtract(runs: &mut RunSummaries, payment: &Payment, status: Status) {
    if payment.is_superseded {
        return;
    }
    let Some(origin) = &payment.origin else { return };
    let Some(run) = runs.get_mut(&origin.run) else { return };
    if let Some(rows) = run.results.get_mut(status.label()) {
        *rows = rows.saturating_sub(1);
    }
    run.results.retain(|_, rows| *rows > 0);
    let sent = payment.call.amount_sent();
    if status.is_paid()
        && let Some((_, sum)) = run.paid.iter_mut().find(|(token, _)| *token == sent.token)
    {
        *sum = sum.saturating_sub(sent.amount);
    }
    if run.results.is_empty() {
        runs.remove(&origin.run);
    }
}
