//! Determines how many tokens a transfer actually moved, and whether a transaction changed the committee.
//!
//! The return value of `transfer` is unreliable: some tokens move the funds and return `false`, and others
//! return nothing and move nothing. The token's `Transfer` events therefore determine the effect. If there
//! are none, the balances before and after the block are compared.

use std::collections::HashMap;

use serde::{Deserialize, Serialize};
use synod_api::types::{BlockReference, CallView, LogView, ReceiptView, TransactionStatusView, text};
use synod_client::node::{CallError, Node};
pub use synod_client::token_transfer::TRANSFER;
use synod_client::token_transfer::{net_received, transfers_in};
use synod_types::committee::{COMMITTEE_ADDRESS, SignedChange};
use synod_types::{Address, Height, Transaction, U256};

use crate::tokens::asset::Transfer;
use crate::tokens::{balance_of_request, number};

/// The effect of an executed token transfer on its recipient.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Effect {
    /// The recipient received this amount, which can be less than was sent if the token charges a fee.
    Arrived(#[serde(with = "text")] U256),
    /// The token emitted no `Transfer` event, and the recipient's balance did not change.
    Nothing,
    /// Neither the events nor the balances show whether the tokens arrived.
    Unclear,
}

/// An executed token transfer, with its block height and receipt.
pub type Included<'a> = (Transfer, Height, &'a ReceiptView);

/// Determines the effect of each of `sender`'s token transfers, from its events or from balance changes.
///
/// # Errors
/// Fails if the node does not respond.
pub fn determine_effects(
    node: &Node,
    sender: Address,
    all: &[Included<'_>],
) -> Result<Vec<Effect>, CallError> {
    let mut effects: Vec<Option<Effect>> = all.iter().map(effect_from_receipt).collect();
    let silent = Vec::from_iter((0..all.len()).filter(|index| effects[*index].is_none()));
    let questions = silent.iter().flat_map(|index| {
        let (Transfer { token, to, .. }, after, _) = all[*index];
        let before = Height(after.0.saturating_sub(1));
        [(to, before), (to, after), (sender, before), (sender, after)].map(|(holder, height)| {
            (balance_of_request(token.unwrap_or_default(), holder), BlockReference::Height(height))
        })
    });
    let answers = node.contract_call_outputs(&Vec::from_iter(questions))?;
    // Several rows in one block may pay the same recipient.
    let mut asked: HashMap<_, U256> = HashMap::new();
    for (transfer, height, _) in all.iter().filter(|(.., receipt)| receipt.succeeded) {
        let sum = asked.entry((transfer.token, transfer.to, *height)).or_default();
        *sum = sum.saturating_add(transfer.amount);
    }
    for (index, answers) in silent.into_iter().zip(answers.as_chunks::<4>().0) {
        let (Transfer { token, to, amount }, height, receipt) = all[index];
        // The receipt's return value is proven and the balances are not, so the balances may not contradict
        // it.
        let transfer_result = if node.verifies_responses() {
            number(&receipt.output).map(|word| !word.is_zero())
        } else {
            None
        };
        let balances = answers.each_ref().map(|output| number(output.as_ref()?));
        let [Some(had), Some(has), Some(held), Some(holds)] = balances else { continue };
        let others_paid = || {
            all.iter().zip(&effects).any(|((other, at, _), effect)| {
                (other.token, *at) == (token, height) && matches!(effect, Some(Effect::Arrived(_)))
            })
        };
        if has.checked_sub(had) == Some(asked[&(token, to, height)])
            && holds < held
            && transfer_result != Some(false)
        {
            effects[index] = Some(Effect::Arrived(amount));
        } else if has == had && (holds == held || others_paid()) && transfer_result != Some(true) {
            effects[index] = Some(Effect::Nothing);
        }
    }
    Ok(effects.into_iter().map(|effect| effect.unwrap_or(Effect::Unclear)).collect())
}

/// Predicts a token transfer's effect from a successful simulation.
///
/// A simulation does not report balances. Without events, the effect is therefore `Unclear` if the token
/// returns `true`, and `Nothing` if it returns `false` or no data.
pub fn predict_from_simulation(transfer: &Transfer, simulation: &CallView) -> Effect {
    let returned_true = number(&simulation.output).is_some_and(|word| !word.is_zero());
    effect_from_events(transfer, &simulation.logs).unwrap_or(if returned_true {
        Effect::Unclear
    } else {
        Effect::Nothing
    })
}

/// Returns the committee change that a transaction applied, if the transaction is final and succeeded.
pub fn applied_committee_change(view: &TransactionStatusView) -> Option<SignedChange> {
    let transaction = Transaction::from_bytes(&view.transaction.as_ref()?.raw).ok()?;
    let body = transaction.body();
    // A transaction with EIP-7702 authorisations runs as a plain call, so it succeeds without changing the
    // committee.
    let is_change = body.to == Some(COMMITTEE_ADDRESS) && body.authorizations.is_empty();
    (is_change && view.settled && view.receipt.as_ref()?.succeeded)
        .then(|| SignedChange::from_bytes(body.data).ok())?
}

fn effect_from_receipt((transfer, _, receipt): &Included<'_>) -> Option<Effect> {
    if receipt.succeeded { effect_from_events(transfer, &receipt.logs) } else { Some(Effect::Nothing) }
}

/// Determines a transfer's effect from the token's `Transfer` events. Returns `None` if the events show no
/// movement at all.
pub fn effect_from_events(transfer: &Transfer, logs: &[LogView]) -> Option<Effect> {
    let mut events = transfers_in(logs);
    events.retain(|event| Some(event.token) == transfer.token);
    let has_moved = !events.is_empty();
    // A payment to one's own account changes no balance, but it has arrived.
    for event in events.iter_mut().filter(|event| event.from == event.to) {
        event.from = Address::ZERO;
    }
    let arrived = transfer.token.map_or(U256::ZERO, |token| net_received(&events, token, transfer.to));
    if arrived.is_zero() && !transfer.amount.is_zero() {
        has_moved.then_some(Effect::Unclear)
    } else {
        Some(Effect::Arrived(arrived))
    }
}
