//! Produces warnings about earlier payments, which any wallet command may show. The checks need no account
//! lock.
//!
//! Announcing a dropped payment writes to the journal. If the payment is mined again before the next command,
//! nothing else would show that the user believes it to be unpaid.

use std::path::Path;

use synod_api::types::TransactionStatus;
use synod_client::failure::Outcome;
use synod_client::node::Node;
use synod_types::{Address, TransactionId};

use super::engine::{Query, Wanted};
use super::error::amount_and_recipient;
use super::journal::Journal;
use super::observe::observe;
use super::record::PaymentKey;
use super::store::Store;
use crate::home::network::Network;

/// The maximum number of transactions per account that are looked up when checking earlier payments for
/// unexpected outcomes.
const MOST_CHECKED: usize = 20;

/// Returns a warning for each of the wallet's transactions that the nodes rejected, but that was later
/// executed anyway.
pub fn executed_rejection_warnings(node: &Node, wallet: &Path, network: &Network) -> Outcome<Vec<String>> {
    let mut ids = Vec::new();
    for (_, store) in open_all_journals(wallet, network)? {
        let journal = store.journal();
        let rejected = journal.unresolved().filter(|key| journal.is_rejected(*key));
        let attempts = rejected.flat_map(|key| journal.slot_of(key).attempts_of(key.index));
        ids.extend(attempts.take(MOST_CHECKED).map(|attempt| attempt.id));
    }
    let views = node.checked_transactions(&ids)?;
    let executed = views.iter().filter(|view| view.check.is_proven()).map(|view| view.value.id);
    Ok(executed
        .map(|id| {
            format!(
                "a rejected transaction was executed anyway; `synod wallet resume {id}` shows its receipt"
            )
        })
        .collect())
}

/// Returns a warning for each payment that the wallet saw in a block, but that a chain reorganisation has
/// since removed. The journal records the warning, because the user may now send the payment again.
pub fn dropped_payment_warnings(node: &Node, wallet: &Path, network: &Network) -> Outcome<Vec<String>> {
    let mut warnings = Vec::new();
    for (sender, mut store) in open_all_journals(wallet, network)? {
        let status = node.status()?;
        if status.syncing.is_some() {
            break;
        }
        let mut keys = store.open_or_later_payments(node.account(sender)?.nonce)?;
        let journal = store.journal();
        let should_be_known = |key: &PaymentKey| {
            let inclusion = journal.status(*key).inclusion();
            !journal.slot_of(*key).is_carried_over
                && !journal.payment(*key).is_foreign()
                && !journal.payment(*key).is_superseded
                && inclusion
                    .is_some_and(|own| status.base_height < own.height && own.height <= status.head.height)
        };
        keys.retain(should_be_known);
        keys.reverse();
        keys.truncate(MOST_CHECKED);
        let ids: Vec<_> = keys.iter().map(|key| journal.id(*key)).collect();
        let mut dropped = Vec::new();
        for (key, view) in keys.into_iter().zip(node.transactions(&ids)?).rev() {
            if view.status != TransactionStatus::Included {
                warnings.push(dropped_message(journal, key));
                dropped.push((key.nonce, journal.id(key)));
            }
        }
        Store::record_reported_drops(wallet, network, sender, &dropped)?;
    }
    Ok(warnings)
}

/// Returns the transaction that was executed instead of `id`, with the same sender and nonce, if the node
/// knows one.
pub fn replacement(
    node: &Node,
    sender: Address,
    nonce: u64,
    id: TransactionId,
) -> Outcome<Option<TransactionId>> {
    let query = Query { nonces: [(nonce, Wanted::default())].into(), ..Query::default() };
    let inclusions = observe(node, sender, &query)?.observation.inclusions;
    Ok(inclusions.get(&nonce).map(|inclusion| inclusion.id).filter(|other| *other != id))
}

pub(super) fn dropped_message(journal: &Journal, key: PaymentKey) -> String {
    format!(
        "a reorganisation has dropped {}, which is in no block now: {}",
        payment_title(journal, key),
        journal.id(key)
    )
}

fn payment_title(journal: &Journal, key: PaymentKey) -> String {
    format!("the payment of {}", amount_and_recipient(journal.payment(key)))
}

/// Opens the payment journals of all accounts, read-only. Damaged journals are skipped, so that they do not
/// block commands for other accounts.
fn open_all_journals(wallet: &Path, network: &Network) -> Outcome<impl Iterator<Item = (Address, Store)>> {
    let accounts = Store::accounts(wallet, network)?.into_iter();
    Ok(accounts.filter_map(|sender| Some((sender, Store::read_open_payments(wallet, network, sender).ok()?))))
}
