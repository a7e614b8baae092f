//! Applies the ledger's validation to a pending transaction, and states how the mempool treats each [`LeftOut`] reason.
//!
//! The matches in this file have no wildcard arm, so a new reason does not compile until it is handled here.

use synod_types::{Address, U256, VerifiedTransaction};
use synod_vm::fork::Fork;
use synod_vm::inclusion::{self, BlockTerms, LeftOut, Sender};

use super::{AccountState, AccountView, Pool, Rejection};

impl Pool {
    /// Checks that the transaction would be valid in the best case: the next block is otherwise empty, the
    /// base fee is at its minimum, and the sender's earlier nonces have been executed. The balance is checked
    /// separately, together with the sender's other pending transactions.
    pub(super) fn validate(
        &self,
        transaction: &VerifiedTransaction,
        account: AccountState,
        view: &dyn AccountView,
    ) -> Result<(), Rejection> {
        let block = BlockTerms {
            height: self.next_height(),
            fork: Fork::named(self.rules.forks.at(self.next_height())),
            base_fee: self.rules.fee_floor,
            free: self.rules.free,
            has_committee: self.rules.has_committee,
            takes_ethereum: self.rules.takes_ethereum,
            transaction_gas: self.rules.transaction_gas,
            code_bytes: self.rules.code_bytes,
            gas_left: self.rules.block_gas,
            bytes_left: self.limits.transaction_bytes.min(self.rules.block_bytes),
            intrinsic_gas: self.rules.intrinsic_gas,
        };
        let code = if account.has_code { view.code(&transaction.sender()) } else { None };
        let highest_nonce = account.nonce.saturating_add(self.limits.nonces_per_sender.saturating_sub(1));
        let sender = Sender {
            nonce: transaction.body().nonce.clamp(account.nonce, highest_nonce),
            balance: account.balance,
            is_contract: code.is_some_and(|code| inclusion::forbids_signing(&code, block.fork, transaction)),
        };
        match inclusion::validate(transaction, &block, &sender) {
            Ok(_) | Err(LeftOut::Unaffordable { .. }) => Ok(()),
            Err(reason) => Err(Rejection::of(reason, transaction.sender(), account.nonce)),
        }
    }
}

impl Rejection {
    /// Converts the ledger's validation error into a mempool rejection. The transaction must have been
    /// validated against an empty block at the minimum base fee, so that the error does not depend on the
    /// current load.
    pub fn of(reason: LeftOut, sender: Address, next_nonce: u64) -> Self {
        match reason {
            LeftOut::BlockGas { wanted, left } => Self::GasTooHigh { limit: wanted, block: left },
            LeftOut::BlockBytes { wanted, left } => Self::TooLarge { bytes: wanted, limit: left },
            LeftOut::Expired { valid_until, height } => Self::Expired { valid_until, next: height },
            LeftOut::InitCodeTooLong { length, limit } => Self::InitCodeTooLong { bytes: length, limit },
            LeftOut::GasTooLow { needed, limit } => Self::GasTooLow { limit, needed },
            LeftOut::GasAboveCap { limit, cap } => Self::GasAboveCap { limit, cap },
            LeftOut::FeeTooLow { max_fee, base_fee } => Self::FeeTooLow { max_fee, floor: base_fee },
            LeftOut::NonceTooLow { expected, found } => Self::NonceTooLow { nonce: found, expected },
            LeftOut::NonceTooHigh { expected, found } => {
                Self::NonceTooHigh { nonce: found, expected: next_nonce, highest: expected }
            }
            LeftOut::Unaffordable { needed, balance } => {
                Self::InsufficientFunds { cost: needed.saturating_to(), waiting: U256::ZERO, balance }
            }
            LeftOut::SenderIsContract => Self::SenderIsContract(sender),
            LeftOut::MayNotSend => Self::MayNotSend(sender),
            LeftOut::MayNotDeploy => Self::MayNotDeploy(sender),
            LeftOut::BlockCount(_) | LeftOut::NoDelegation | LeftOut::NativeOnly => {
                Self::AgainstRules(reason)
            }
        }
    }
}

/// Returns true if the sender is at fault when execution skips its next transaction for this reason.
pub(super) fn is_caused_by_sender(reason: &LeftOut) -> bool {
    match reason {
        // The sender left no margin in the deadline or the fee, or let its balance be spent in another way.
        LeftOut::Expired { .. } | LeftOut::FeeTooLow { .. } | LeftOut::Unaffordable { .. } => true,
        LeftOut::InitCodeTooLong { .. } | LeftOut::GasTooLow { .. } | LeftOut::SenderIsContract => true,
        // Proposers decide what fits into a block, and in which order payloads run.
        LeftOut::BlockGas { .. } | LeftOut::BlockBytes { .. } | LeftOut::BlockCount(_) => false,
        LeftOut::NonceTooLow { .. } | LeftOut::NonceTooHigh { .. } => false,
        // The transaction was admitted, so the committee has changed the rules since.
        LeftOut::GasAboveCap { .. } | LeftOut::NoDelegation | LeftOut::NativeOnly => false,
        LeftOut::MayNotSend | LeftOut::MayNotDeploy => false,
    }
}
