//! Explains why a pending transaction has not been included in a block yet.

use synod_types::{TransactionId, U256};

use super::Pool;

/// The reason why a transaction is still pending. The messages are addressed to its sender.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Waiting {
    /// The transaction is executable, and only needs to be selected for a block.
    #[error("it waits for its sender's turn in a block")]
    Turn,
    /// An earlier nonce is missing.
    #[error("nonce {missing} of the same sender is missing and must come first")]
    Gap {
        /// The first missing nonce.
        missing: u64,
    },
    /// The account's balance does not cover the transaction.
    #[error("the account has {balance} wei, but this transaction and those before it may cost {needed}")]
    Funds {
        /// The maximum total cost of this transaction and the sender's earlier pending transactions.
        needed: U256,
        /// The account's balance.
        balance: U256,
    },
    /// The base fee exceeds the transaction's maximum fee.
    #[error(
        "the base fee is {base_fee} wei per gas, and this transaction pays at most {max_fee}: raise \
         its fee or wait"
    )]
    BaseFee {
        /// The next block's base fee, in wei per gas.
        base_fee: u128,
        /// The transaction's maximum fee, in wei per gas.
        max_fee: u128,
    },
    /// An earlier transaction of the sender is blocked.
    #[error("nonce {nonce} of the same sender comes first: {reason}")]
    Behind {
        /// The first blocked nonce.
        nonce: u64,
        /// The reason why the earlier transaction is blocked.
        reason: Box<Waiting>,
    },
}

impl Pool {
    /// Returns the reason why a transaction is still pending, given the next block's `base_fee` in wei per
    /// gas. Returns `None` if the transaction is not in the mempool.
    pub fn waiting(&self, id: TransactionId, base_fee: u128) -> Option<Waiting> {
        let (sender, wanted) = self.ids.get(&id)?;
        let queue = self.queues.get(sender)?;
        let mut needed = U256::ZERO;
        for (entry, expected) in queue.entries().iter().zip(queue.account.nonce..) {
            needed = needed.saturating_add(entry.cost);
            let nonce = entry.nonce;
            let max_fee = entry.max_fee;
            let balance = queue.account.balance;
            let wait_reason = if nonce != expected {
                // The missing nonce blocks all later ones alike.
                return Some(Waiting::Gap { missing: expected });
            } else if needed > balance {
                Some(Waiting::Funds { needed, balance })
            } else if max_fee < base_fee {
                Some(Waiting::BaseFee { base_fee, max_fee })
            } else {
                None
            };
            match wait_reason {
                Some(reason) if nonce == *wanted => return Some(reason),
                Some(reason) => return Some(Waiting::Behind { nonce, reason: Box::new(reason) }),
                None if nonce == *wanted => return Some(Waiting::Turn),
                None => {}
            }
        }
        None
    }
}
