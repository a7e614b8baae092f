//! Finds the payments from and to a wallet's accounts in the blocks that a reorganisation dropped.
//!
//! A user who hears that an own payment was dropped may repeat its command. The drop is therefore recorded in the
//! payment journal first, so that the repeated command resumes the payment instead of paying twice.
//!
//! The search does not find incoming token transfers.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, Instant};

use serde::Serialize;
use synod_api::types::{
    BlockReference, BlockTransactions, ReorganisationView, TransactionStatus, TransactionView,
};
use synod_client::failure::Outcome;
use synod_client::node::Node;
use synod_types::Address;
use synod_types::address::format_address;

use super::draft::Wei;
use super::store::Store;
use crate::home::network::Network;
use crate::keys::keystore::Keystore;

/// The maximum number of payments reported for one reorganisation.
const PAYMENT_LIMIT: usize = 20;
/// The time limit for searching the dropped blocks of one reorganisation.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(3);

/// A payment whose block was dropped by a reorganisation.
#[derive(Debug, Serialize)]
pub struct DroppedPayment {
    pub id: String,
    pub from: String,
    pub to: Option<String>,
    pub value: Wei,
    /// The payment's status on the chain after the reorganisation: included again, pending or unknown.
    pub status: TransactionStatus,
    /// Whether this wallet sent the payment.
    pub outgoing: bool,
}

/// Returns the wallet's payments in the blocks that a reorganisation removed, newest first. The search stops
/// at the first block that the node cannot serve. The caller must show the result, because the journal now records
/// that the user knows of each drop.
pub fn find_and_record(wallet: &Path, node: &Node, dropped: &ReorganisationView) -> Vec<DroppedPayment> {
    let accounts = wallet_accounts(wallet);
    if dropped.transactions == 0 || accounts.is_empty() {
        return Vec::new();
    }
    let is_own = |transaction: &TransactionView| {
        accounts.contains(&transaction.sender) || transaction.to.is_some_and(|to| accounts.contains(&to))
    };
    let began = Instant::now();
    let mut payments = Vec::new();
    let mut hash = dropped.last_block;
    for _ in 0..dropped.blocks {
        let Ok(block) = node.block(BlockReference::Hash(hash), true) else { break };
        let transactions = match block.transactions {
            BlockTransactions::Full(transactions) => transactions,
            // An empty JSON list is read as a list of ids.
            BlockTransactions::Ids(_) => Vec::new(),
        };
        for transaction in transactions.into_iter().rev().filter(is_own).take(PAYMENT_LIMIT - payments.len())
        {
            let status =
                node.transaction(transaction.id).map_or(TransactionStatus::Unknown, |found| found.status);
            if status != TransactionStatus::Included
                && accounts.contains(&transaction.sender)
                && let Err(failure) = record_drop_in_journal(wallet, node, &transaction)
            {
                node.warn(format!(
                    "do not send the dropped payment {} again, because the wallet cannot record the drop: \
                     {failure}",
                    transaction.id
                ));
            }
            payments.push(DroppedPayment {
                id: transaction.id.to_string(),
                from: format_address(&transaction.sender),
                to: transaction.to.as_ref().map(format_address),
                value: Wei(transaction.value),
                status,
                outgoing: accounts.contains(&transaction.sender),
            });
        }
        if payments.len() == PAYMENT_LIMIT || began.elapsed() > SEARCH_TIMEOUT {
            break;
        }
        hash = block.header.parent;
    }
    payments
}

impl DroppedPayment {
    /// Returns true if the new branch of the chain also includes the payment.
    pub fn is_included_again(&self) -> bool {
        self.status == TransactionStatus::Included
    }
}

fn record_drop_in_journal(wallet: &Path, node: &Node, transaction: &TransactionView) -> Outcome<()> {
    let network = Network::from(&node.status()?);
    Store::record_reported_drops(wallet, &network, transaction.sender, &[(transaction.nonce, transaction.id)])
}

fn wallet_accounts(wallet: &Path) -> BTreeSet<Address> {
    let keys = Keystore::new(wallet).readable_and_damaged();
    keys.into_iter().flat_map(|sorted| sorted.keys).map(|key| key.address()).collect()
}
