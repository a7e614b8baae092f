//! Decides which record of a [payment name](synod_types::claim) guards a transaction.
//!
//! The ledger sends every named transaction through the VM, even a plain transfer. Blocks, simulations and traces
//! thus share one implementation of the chain rule `payment_names`.

use alloy_primitives::{Address, B256};
use synod_types::claim::Claim;

use super::{Block, Transaction};
use crate::inclusion::is_change_target;

/// Returns the address of the record of the transaction's name, or `None` if there is no claim or the block ignores it.
pub(super) fn record_address(transaction: &Transaction, block: &Block) -> Option<Address> {
    if !block.payment_names {
        return None;
    }
    let entries = transaction.access_list.iter();
    let claim =
        Claim::find_among(entries.map(|(address, keys)| (*address, keys.first().copied().map(B256::from))))?;

    // A committee change that failed for its name would publish the quorum's signatures, and anyone could then send the
    // change again. The ledger therefore ignores its claim, and simulations and traces must agree.
    if block.has_committee && is_change_target(transaction.to, transaction.authorizations.is_some()) {
        return None;
    }
    Some(claim.name().record_address(transaction.sender))
}
