//! Finds the payments from and to this wallet's accounts in the blocks that a reorganisation dropped.
//!
//! The search does not find incoming token transfers.

use std::collections::BTreeSet;
use std::fmt;
use std::time::{Duration, Instant};

use serde::Serialize;
use synod_api::types::{
    BlockReference, BlockTransactions, ReorganisationView, TransactionStatus, TransactionView,
};
use synod_types::Address;
use synod_types::address::format_address;

use crate::client::Node;
use crate::failure::Outcome;
use crate::home::Home;
use crate::node_flags::with_node_flags;
use crate::wallet::draft::Wei;
use crate::wallet::keystore::Keystore;
use crate::wallet::network::Network;
use crate::wallet::payments::store::Store;

/// The maximum number of payments reported for one reorganisation.
const PAYMENT_LIMIT: usize = 20;
/// The time limit for searching the dropped blocks of one reorganisation.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(3);

/// A payment whose block was dropped by a reorganisation.
#[derive(Debug, Serialize)]
pub(crate) struct DroppedPayment {
    id: String,
    from: String,
    to: Option<String>,
    value: Wei,
    /// The payment's status on the chain after the reorganisation: included again, pending or unknown.
    status: TransactionStatus,
    /// Whether this wallet sent the payment.
    outgoing: bool,
}

/// Returns the wallet's payments in the blocks that a reorganisation removed, newest first. The search stops
/// at the first block that the node cannot serve.
pub(crate) fn find(node: &Node, dropped: &ReorganisationView) -> Vec<DroppedPayment> {
    let accounts = wallet_accounts();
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
                && let Err(failure) = record_drop_in_journal(node, &transaction)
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
    pub(crate) fn is_included_again(&self) -> bool {
        self.status == TransactionStatus::Included
    }
}

impl fmt::Display for DroppedPayment {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { id, from, value, .. } = self;
        let to = self.to.as_deref().unwrap_or("a new contract");
        write!(formatter, "payment {id} of {value} from {from} to {to} was dropped, and ")?;
        match self.status {
            TransactionStatus::Included => write!(formatter, "has been included again"),
            TransactionStatus::Pending if self.outgoing => {
                write!(
                    formatter,
                    "is pending again; to withdraw it, run `{}`",
                    with_node_flags(&format!("synod wallet cancel {id}"))
                )
            }
            TransactionStatus::Pending => write!(formatter, "is pending again"),
            TransactionStatus::Unknown => {
                write!(
                    formatter,
                    "was not found on the new branch; check it with `{}`",
                    with_node_flags(&format!("synod chain tx {id}"))
                )
            }
        }
    }
}

/// Records the drop in the payment journal, so that repeating the payment's command does not pay twice.
fn record_drop_in_journal(node: &Node, transaction: &TransactionView) -> Outcome<()> {
    let network = Network::from(&node.status()?);
    Store::record_reported_drops(
        &Home::locate()?.wallet(),
        &network,
        transaction.sender,
        &[(transaction.nonce, transaction.id)],
    )
}

fn wallet_accounts() -> BTreeSet<Address> {
    let keys = Home::locate().and_then(|home| Keystore::new(&home.wallet()).readable_and_damaged());
    keys.into_iter().flat_map(|sorted| sorted.keys).map(|key| key.address()).collect()
}
