//! The totals of each run. The index stores them, so that listing the runs does not read their rows.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use synod_types::{Address, U256, UnixMillis};

use crate::payments::record::{Payment, Status};

/// The summaries of an account's runs, by name.
pub type RunSummaries = BTreeMap<String, RunSummary>;

/// The totals of one run.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunSummary {
    pub began: Option<UnixMillis>,
    /// How many rows have each result.
    pub results: BTreeMap<String, usize>,
    /// The sum of the paid rows for each token, and under `None` for the coin.
    pub paid: Vec<(Option<Address>, U256)>,
}

/// Counts a payment in its run.
pub(super) fn add(runs: &mut RunSummaries, payment: &Payment, status: Status) {
    let Some(origin) = payment.origin.as_ref().filter(|_| !payment.is_superseded) else { return };
    let run = runs.entry(origin.run.clone()).or_default();
    run.began = run.began.into_iter().chain(origin.time).min();
    *run.results.entry(status.word().to_owned()).or_default() += 1;
    if status.is_paid() {
        let sent = payment.call.amount_sent();
        match run.paid.iter_mut().find(|(token, _)| *token == sent.token) {
            Some((_, sum)) => *sum = sum.saturating_add(sent.amount),
            None => run.paid.push((sent.token, sent.amount)),
        }
    }
}

/// Undoes [`add`] for an earlier state of a payment.
pub(super) fn subtract(runs: &mut RunSummaries, payment: &Payment, status: Status) {
    let Some(origin) = payment.origin.as_ref().filter(|_| !payment.is_superseded) else { return };
    let Some(run) = runs.get_mut(&origin.run) else { return };
    if let Some(rows) = run.results.get_mut(status.word()) {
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
