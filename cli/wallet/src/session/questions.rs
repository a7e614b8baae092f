//! Asks the tokens that an account has met, within a budget of time.
//!
//! Anybody can send an account any number of tokens that answer slowly. Once those have used their time, tokens without a
//! name get only the gas that an ordinary one needs, and in the end none. A token with a name is always asked in full.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use synod_api::types::{BlockReference, CallRequest};
use synod_client::failure::Outcome;
use synod_client::node::Settle;
use synod_client::node::batch::{OUTPUT_LIMIT, QUESTIONS};
use synod_types::address::format_address;
use synod_types::{Address, Bytes};

use crate::session::Session;
use crate::text::count;

/// A token behind a proxy needs about half of this.
const ORDINARY_GAS: u64 = 60_000;
/// After so much time for costly answers, unnamed tokens get the ordinary gas.
const GENEROUS: Duration = Duration::from_secs(3);
/// After so much, they are not asked.
const PATIENCE: Duration = Duration::from_secs(30);
/// How many tokens the warning names.
const LISTED: usize = 5;

/// The budget of one command.
#[derive(Debug, Default)]
pub struct Questions(Mutex<Used>);

#[derive(Debug, Default)]
struct Used {
    time: Duration,
    /// The tokens that ran out of gas, or were not asked.
    left_out: BTreeSet<Address>,
}

/// The first bytes that each call returns; `None` if it fails, or is left out.
///
/// # Errors
/// When the node does not answer.
pub fn ask(session: &Session, calls: &[(CallRequest, BlockReference)]) -> Outcome<Vec<Option<Bytes>>> {
    let mut used = session.questions.used();
    let mut outputs = vec![None; calls.len()];
    for (group, outputs) in calls.chunks(QUESTIONS).zip(outputs.chunks_mut(QUESTIONS)) {
        let mut asked = Vec::new();
        let mut places = Vec::new();
        for ((call, at), place) in group.iter().zip(outputs) {
            let token = call.to.unwrap_or_default();
            let is_in_full = used.time < GENEROUS || session.names.title(token)?.is_some();
            if !is_in_full && used.time >= PATIENCE {
                used.left_out.insert(token);
                continue;
            }
            let gas_limit = if is_in_full { call.gas_limit } else { Some(ORDINARY_GAS) };
            asked.push((CallRequest { gas_limit, ..call.clone() }, *at));
            places.push(place);
        }
        let begun = Instant::now();
        let answers = session.node.answers(&asked).settle()?;
        if answers
            .iter()
            .flatten()
            .any(|view| is_nearly(view.gas_used, ORDINARY_GAS) || view.output.len() == OUTPUT_LIMIT)
        {
            used.time += begun.elapsed();
        }
        for (((call, _), view), place) in asked.iter().zip(answers).zip(places) {
            match (view, call.gas_limit) {
                (Some(view), _) if view.succeeded => *place = Some(view.output),
                (Some(view), Some(gas)) if is_nearly(view.gas_used, gas) => used.left_out.extend(call.to),
                _ => {}
            }
        }
    }
    Ok(outputs)
}

/// A proxy keeps a little gas when the contract behind it runs out.
fn is_nearly(gas: u64, limit: u64) -> bool {
    gas >= limit - limit / 4
}

impl Questions {
    /// How many tokens were left out.
    pub fn left_out(&self) -> usize {
        self.used().left_out.len()
    }

    /// A sentence that names them, if there are any.
    pub fn warning(&self) -> Option<String> {
        let tokens = &self.used().left_out;
        let listed = Vec::from_iter(tokens.iter().take(LISTED).map(format_address)).join(", ");
        let all = count(tokens.len() as u64, "token");
        let more = if tokens.len() > LISTED { ", …" } else { "" };
        (!tokens.is_empty()).then(|| {
            format!(
                "{all} did not answer within the limits, so balances and symbols may be left out, and amounts be in the \
                 smallest unit: {listed}{more}; a token named with `synod contract add NAME ADDRESS` is always asked"
            )
        })
    }

    fn used(&self) -> MutexGuard<'_, Used> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
