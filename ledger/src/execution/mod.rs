//! Block execution, a pure function from a parent block and a payload to a new block.
//!
//! [`execute`] runs a proposal's transactions in order on the parent's state. Each transaction is either
//! included with a receipt, or excluded with a reason. [`seal()`] builds the header once the state root is
//! known. The result does not depend on a clock, a view or ballot number, or the order of arrival. Therefore
//! `build(parent, payload_of(block)) == block` in every field except the three that a miner varies (bits,
//! nonce, extra nonce), and a block is validated by rebuilding and comparing it.
//!
//! **Inclusion.** A transaction is excluded if it cannot be charged in full, for example because the block is
//! full, its nonce is wrong, or the balance is too low. It then stays in the mempool, and a received block
//! that contains it is invalid. Any other transaction is included, pays its fee and consumes its nonce, even
//! if it fails.
//!
//! **Contracts.** A transaction that creates or calls a contract, has authorizations, or claims a payment name,
//! runs in the VM ([`contract`]). Plain transfers bypass the VM.
//!
//! **Committees.** A transaction to a reserved address changes the committee, if a quorum has signed the
//! change ([`committee`]). The change may also amend the rules and the allowlists ([`amend`], [`lists`],
//! [`permission`]). Each block runs under the rules in its parent's state.
//!
//! **Order within a block.** First, the block reward that matures at this height is credited. Then the
//! transactions run in sequence. Finally, the block's own reward is recorded as immature.
//!
//! **Conservation of supply** (CRY-6). A transaction's maximum cost is computed in 512 bits and compared with
//! the balance before anything changes. After every block, the sum of balances, immature rewards and burnt
//! coins must have grown by exactly the issued amount. Otherwise the process panics.

pub mod amend;
mod block_builder;
pub mod committee;
pub mod contract;
mod draft;
pub mod fees;
mod genesis;
pub mod lists;
mod payments;
pub mod permission;
mod rewards;
mod rules;
mod seal;
#[cfg(test)]
mod tests;
mod trace;

pub use block_builder::intrinsic_gas;
pub use contract::{Ancestors, BLOCK_HASHES, RECEIPT_OUTPUT_LIMIT};
pub(crate) use draft::DetachedDraft;
pub use draft::Draft;
pub use genesis::{Beginning, genesis_block, genesis_entries};
pub use payments::Payment;
pub use rules::Rules;
pub use seal::{Difference, Roots, compare, receipts_root, seal};
use synod_types::claim::Claim;
use synod_types::committee::EpochRecord;
use synod_types::{
    Address, BlockHash, Gas, Height, Position, Receipt, U256, UnixMillis, VerifiedTransaction,
};
use synod_vm::Vm;
pub use synod_vm::inclusion::LeftOut;
pub(crate) use trace::trace_each;
pub use trace::{TraceProgress, Traced, trace};

use crate::state::{Diff, DiffBuilder, StateRead};

/// The parent block's data that execution needs.
#[derive(Clone, Copy)]
pub struct Parent<'a> {
    /// The parent block's hash.
    pub hash: BlockHash,
    /// The parent block's height.
    pub height: Height,
    /// The hashes of the parent block and its ancestors.
    pub ancestors: &'a dyn Ancestors,
}

/// The input for building a block: its timestamp, proposer, fee recipient and transactions. The transactions'
/// signatures have been verified.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Proposal {
    /// The block's timestamp. It is clamped to the range of the header's 32-bit seconds field.
    pub time: UnixMillis,
    /// The address of the proposer.
    pub proposer: Address,
    /// The address that receives the tips and the block reward.
    pub fee_recipient: Address,
    /// The transactions, in the order of execution.
    pub transactions: Vec<VerifiedTransaction>,
}

/// The result of executing a proposed block.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outcome {
    /// The block's height.
    pub height: Height,
    /// The block's epoch, and its sequence number (slot) within that epoch.
    pub position: Position,
    /// The block's timestamp.
    pub time: UnixMillis,
    /// The address of the proposer.
    pub proposer: Address,
    /// The address that receives the tips and the block reward.
    pub fee_recipient: Address,
    /// The block's base fee, in wei per gas.
    pub base_fee: u128,
    /// The included transactions, in order.
    pub included: Vec<VerifiedTransaction>,
    /// The receipts of the included transactions, in order.
    pub receipts: Vec<Receipt>,
    /// The internal value transfers made by contract code or by minting.
    pub payments: Vec<Payment>,
    /// The proposed transactions that were excluded from the block, each with the reason.
    pub left_out: Vec<(VerifiedTransaction, LeftOut)>,
    /// The total gas used by the included transactions.
    pub gas_used: Gas,
    /// The block's gas limit.
    pub gas_limit: Gas,
    /// The committee and consensus protocol of the next epoch, if this block contains a committee change.
    pub next_committee: Option<EpochRecord>,
    /// The block's changes to the state.
    pub diff: Diff,
}

/// Executes a proposal on the state after `parent`. `vm` caches analysed code and buffers from earlier runs,
/// which affects only speed.
///
/// # Panics
/// Panics if the coin supply does not balance afterwards, which indicates a bug.
pub fn execute<S: StateRead + ?Sized>(
    vm: &mut Vm,
    rules: &Rules,
    state: &S,
    parent: &Parent<'_>,
    proposal: Proposal,
) -> Outcome {
    let rules = &*rules.in_force(state);
    let time = seal::clamp_time(proposal.time);
    let mut changes = DiffBuilder::new(state);
    changes.preload_accounts(accounts_to_prefetch(rules, &proposal));
    let mut block = open_block(rules, parent, time, proposal.fee_recipient, &mut changes);
    let height = block.height();
    let base_fee = block.base_fee();
    let mut included = Vec::with_capacity(proposal.transactions.len());
    let mut receipts = Vec::with_capacity(proposal.transactions.len());
    let mut left_out = Vec::new();
    let mut payments = Vec::new();
    for transaction in proposal.transactions {
        match block.execute_transaction(vm, &transaction, &mut changes) {
            Ok(receipt) => {
                let index = receipts.len() as u32;
                let moved = std::mem::take(&mut changes.moved);
                payments.extend(payments::internal_payments(index, &transaction, moved));
                payments.append(&mut block.minted);
                receipts.push(receipt);
                included.push(transaction);
            }
            Err(reason) => left_out.push((transaction, reason)),
        }
    }
    // The receipts stay in memory with the block, and most of the proposal may have been left out.
    receipts.shrink_to_fit();
    let gas_used = block.gas_used();
    let (position, next) = block.finish();
    fees::add_block_gas(gas_used, changes.system());
    if let Some(next) = &next {
        fees::apply_fee_amendments(rules, &next.constitution.settings, time, changes.system());
    }
    rewards::issue_mining_reward(rules, height, proposal.fee_recipient, &mut changes);
    let diff = changes.finish();
    // Every node runs the same code, so without this check all would agree on a block in which a bug has
    // created or destroyed coins.
    assert_supply_conserved(&diff);
    Outcome {
        height,
        position,
        time,
        proposer: proposal.proposer,
        fee_recipient: proposal.fee_recipient,
        base_fee,
        included,
        receipts,
        payments,
        left_out,
        gas_used,
        gas_limit: rules.limits.block_gas,
        next_committee: next.map(|next| next.record),
        diff,
    }
}

/// Returns the senders, the recipients, the records of payment names and the fee recipient of a proposal, so that
/// their accounts can be prefetched.
fn accounts_to_prefetch(rules: &Rules, proposal: &Proposal) -> Vec<Address> {
    let mut named = Vec::with_capacity(2 * proposal.transactions.len() + 1);
    for transaction in &proposal.transactions {
        named.push(transaction.sender());
        let body = transaction.body();
        named.extend(body.to);
        if rules.payment_names
            && let Some(claim) = Claim::find(body.access_list)
        {
            named.push(claim.name().record_address(transaction.sender()));
        }
    }
    named.push(proposal.fee_recipient);
    named
}

/// Starts a new block. Credits the earlier mining reward that becomes spendable at this height, and sets the
/// base fee.
fn open_block<'a, S: StateRead + ?Sized>(
    rules: &'a Rules,
    parent: &Parent<'a>,
    time: UnixMillis,
    fee_recipient: Address,
    changes: &mut DiffBuilder<'_, S>,
) -> block_builder::BlockBuilder<'a> {
    let height = parent.height.next().expect("no chain is 2^64 blocks long");
    rewards::credit_matured(rules, height, changes);
    let base_fee = fees::advance_fee_period(rules, time, changes.system());
    let record = committee::record_in_force(rules, changes.parent());
    block_builder::BlockBuilder::new(rules, parent, record, time, base_fee, fee_recipient)
}

/// Asserts that a block conserves the coin supply, looking only at the changed accounts. The sum of balances,
/// immature rewards and burnt coins must have grown by exactly the issued amount.
fn assert_supply_conserved(diff: &Diff) {
    let add = |sum: U256, more: U256| sum.checked_add(more).expect("all money together is below 2^192");
    let (before, after) = diff.system;
    let mut left = add(add(before.immature, before.burnt), after.issued);
    let mut right = add(add(after.immature, after.burnt), before.issued);
    for change in &diff.accounts {
        left = add(left, change.before.balance);
        right = add(right, change.after.balance);
    }
    assert_eq!(left, right, "the books do not balance: money was made or lost");
}
