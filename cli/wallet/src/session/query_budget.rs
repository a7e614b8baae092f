//! Makes read-only calls to the token contracts in an account's history, within a time budget.
//!
//! Anyone can send an account any number of tokens whose contracts are slow to execute. As the budget runs
//! out, calls to unnamed tokens first get a lower gas limit and are finally skipped. A token that has a name
//! in the wallet always gets the full gas limit.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use synod_api::types::{BlockReference, CallRequest};
use synod_client::failure::Outcome;
use synod_client::node::batch::{OUTPUT_LIMIT, QUESTIONS};
use synod_types::address::format_address;
use synod_types::{Address, Bytes};

use crate::session::Session;
use crate::text::count;

/// The reduced gas limit for a read-only call to a token that the user has not saved in the wallet. A typical
/// token behind a proxy needs about half of this gas.
const ORDINARY_GAS: u64 = 60_000;
/// Once a command has spent this long on expensive read-only token calls, calls to tokens that the user has
/// not saved in the wallet are limited to `ORDINARY_GAS`.
const GENEROUS: Duration = Duration::from_secs(3);
/// Once a command has spent this long on expensive read-only token calls, it stops querying tokens that the
/// user has not saved in the wallet.
const TIMEOUT: Duration = Duration::from_secs(30);
/// The maximum number of addresses listed in the warning about tokens that could not be queried.
const LISTED: usize = 5;

/// One command's time budget for read-only calls to token contracts.
#[derive(Debug, Default)]
pub struct QueryBudget(Mutex<Used>);

#[derive(Debug, Default)]
struct Used {
    time: Duration,
    /// The tokens whose balance or metadata may be missing from the output. A read-only call to each of them
    /// ran out of gas, or was skipped because the time budget was used up.
    left_out: BTreeSet<Address>,
}

/// Runs read-only token calls within the session's budget. Returns each call's output, truncated if long, or
/// `None` if the call failed or was skipped.
///
/// # Errors
/// Fails if the node does not respond.
pub fn call_within_budget(
    session: &Session,
    calls: &[(CallRequest, BlockReference)],
) -> Outcome<Vec<Option<Bytes>>> {
    let mut used = session.questions.lock_usage();
    let mut outputs = vec![None; calls.len()];
    for (group, outputs) in calls.chunks(QUESTIONS).zip(outputs.chunks_mut(QUESTIONS)) {
        let mut asked = Vec::new();
        let mut places = Vec::new();
        for ((call, at), place) in group.iter().zip(outputs) {
            let token = call.to.unwrap_or_default();
            let is_in_full = used.time < GENEROUS || session.names.title(token)?.is_some();
            if !is_in_full && used.time >= TIMEOUT {
                used.left_out.insert(token);
                continue;
            }
            let gas_limit = if is_in_full { call.gas_limit } else { Some(ORDINARY_GAS) };
            asked.push((CallRequest { gas_limit, ..call.clone() }, *at));
            places.push(place);
        }
        // Only batches with an expensive call count against the budget, so a slow connection alone does not
        // exhaust it.
        let begun = Instant::now();
        let answers = session.node.try_contract_calls(&asked)?;
        if answers
            .iter()
            .flatten()
            .any(|view| is_near_gas_limit(view.gas_used, ORDINARY_GAS) || view.output.len() == OUTPUT_LIMIT)
        {
            used.time += begun.elapsed();
        }
        for (((call, _), view), place) in asked.iter().zip(answers).zip(places) {
            match (view, call.gas_limit) {
                (Some(view), _) if view.succeeded => *place = Some(view.output),
                (Some(view), Some(gas)) if is_near_gas_limit(view.gas_used, gas) => {
                    used.left_out.extend(call.to);
                }
                _ => {}
            }
        }
    }
    Ok(outputs)
}

/// Returns true if a call used at least three quarters of its gas `limit`, which is treated as running out of
/// gas. An exact comparison would miss proxies, which retain some gas when the contract behind them runs out.
fn is_near_gas_limit(gas: u64, limit: u64) -> bool {
    gas >= limit - limit / 4
}

impl QueryBudget {
    /// Returns the number of tokens whose balance or metadata could not be read within the gas and time
    /// limits.
    pub fn unread_token_count(&self) -> usize {
        self.lock_usage().left_out.len()
    }

    /// Returns a warning that lists the tokens whose balance or metadata could not be read within the gas and
    /// time limits, if any.
    pub fn warning(&self) -> Option<String> {
        let tokens = &self.lock_usage().left_out;
        let listed = Vec::from_iter(tokens.iter().take(LISTED).map(format_address)).join(", ");
        let all = count(tokens.len() as u64, "token");
        let more = if tokens.len() > LISTED { ", …" } else { "" };
        (!tokens.is_empty()).then(|| {
            format!(
                "{all} did not respond within the gas and time limits, so balances and symbols may \
                 be left out, and amounts may be in the smallest unit: {listed}{more}; a token named \
                 with `synod contract add NAME ADDRESS` is always queried"
            )
        })
    }

    fn lock_usage(&self) -> MutexGuard<'_, Used> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
