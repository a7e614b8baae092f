//! Execution: a pure function from a parent and a payload to a block.
//!
//! [`execute`] runs a proposal's transactions in order on the parent's state. Each is included with a
//! receipt, or left out with a reason. [`seal()`] makes the block's header, once the state root is known.
//! There are no other inputs: no clock, no view or ballot, no order of arrival. So
//! `build(parent, payload_of(block)) == block` in every field except the three that a miner varies (bits,
//! nonce, extra nonce). To check a block, it is built again and compared.
//!
//! **Included or left out.** A transaction that cannot be charged in full (no room, a wrong nonce, too little
//! money) is left out, stays in the pool, and gets a reason. If somebody else's block contains such a
//! transaction, the block is invalid. One that can be charged is included, pays, and uses its nonce, even if
//! it fails.
//!
//! **Contracts.** A transaction that creates or calls a contract, or has authorizations, runs in the virtual
//! machine ([`contract`]). All others are transfers, and do not.
//!
//! **Committees.** A transaction to one special address changes the committee, if a quorum signed the change
//! ([`committee`]). It may amend the rules and the [`lists`] of who may take part, too ([`amend`], [`permission`]). Each
//! block runs under the rules in its parent's state.
//!
//! **Order within a block.** First the reward that matures is credited. Then the transactions run, one after
//! another. At the end, this block's own reward is added to the immature ones.
//!
//! **Money** (CRY-6). The highest possible cost of a transaction is computed in 512 bits, and compared with
//! the balance before anything changes. After every block, the totals are checked: balances, immature rewards
//! and burnt money together must have grown by exactly the issued amount. If not, the process stops.

pub mod amend;
mod charge;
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

pub use charge::{INIT_CODE_LIMIT, intrinsic_gas};
pub use contract::{Ancestors, BLOCK_HASHES, RECEIPT_OUTPUT_LIMIT};
pub use draft::Draft;
pub use genesis::{Beginning, genesis_block, genesis_entries};
pub use payments::Payment;
pub use rules::Rules;
pub use seal::{Difference, Roots, compare, receipts_root, seal};
use synod_types::committee::EpochRecord;
use synod_types::{
    Address, BlockHash, Gas, Height, Position, Receipt, U256, UnixMillis, VerifiedTransaction,
};
use synod_vm::Vm;
pub use synod_vm::inclusion::LeftOut;
pub(crate) use trace::trace_each;
pub use trace::{Traced, trace};

use crate::state::{Diff, DiffBuilder, StateRead};

/// The parent block's data that execution needs.
#[derive(Clone, Copy)]
pub struct Parent<'a> {
    /// Its hash.
    pub hash: BlockHash,
    /// Its height.
    pub height: Height,
    /// The parent and the blocks below it.
    pub ancestors: &'a dyn Ancestors,
}

/// A payload with checked signatures.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Proposal {
    /// The block's time. Headers have 32 bits for seconds, so a later time becomes the last possible one.
    pub time: UnixMillis,
    /// The address of the proposer.
    pub proposer: Address,
    /// The address for the tips and the reward.
    pub fee_recipient: Address,
    /// The transactions, in the order of execution.
    pub transactions: Vec<VerifiedTransaction>,
}

/// The result of a proposal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outcome {
    /// The block's height.
    pub height: Height,
    /// Its place in the order.
    pub position: Position,
    /// Its time.
    pub time: UnixMillis,
    /// The address of the proposer.
    pub proposer: Address,
    /// The address for the tips and the reward.
    pub fee_recipient: Address,
    /// The base fee, which is burnt, in wei for each unit of gas.
    pub base_fee: u128,
    /// The included transactions, in order.
    pub included: Vec<VerifiedTransaction>,
    /// One for each included transaction.
    pub receipts: Vec<Receipt>,
    /// The payments that their code made.
    pub payments: Vec<Payment>,
    /// The transactions that were left out, and why.
    pub left_out: Vec<(VerifiedTransaction, LeftOut)>,
    /// Gas used by all.
    pub gas_used: Gas,
    /// The block's limit of gas.
    pub gas_limit: Gas,
    /// The next epoch's record, if the block ends its epoch.
    pub next_committee: Option<EpochRecord>,
    /// The changes of the state.
    pub diff: Diff,
}

/// Runs a proposal on the state after `parent`. `vm` keeps analysed code and memory from earlier runs. That
/// makes it faster, and changes no result.
///
/// # Panics
/// If the totals do not balance afterwards. Only a bug can cause this.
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
    changes.fetch(named_accounts(&proposal));
    let mut block = open_block(rules, parent, time, proposal.fee_recipient, &mut changes);
    let height = block.height();
    let base_fee = block.base_fee();
    let mut included = Vec::new();
    let mut receipts = Vec::new();
    let mut left_out = Vec::new();
    let mut payments = Vec::new();
    for transaction in proposal.transactions {
        match block.run(vm, &transaction, &mut changes) {
            Ok(receipt) => {
                let index = receipts.len() as u32;
                let moved = std::mem::take(&mut changes.moved);
                payments.extend(payments::within(index, &transaction, moved));
                payments.append(&mut block.minted);
                receipts.push(receipt);
                included.push(transaction);
            }
            Err(reason) => left_out.push((transaction, reason)),
        }
    }
    let gas_used = block.gas_used();
    let (position, next) = block.close();
    fees::close_block(gas_used, changes.system());
    if let Some(next) = &next {
        fees::carry_over(rules, &next.constitution.settings, time, changes.system());
    }
    rewards::issue(rules, height, proposal.fee_recipient, &mut changes);
    let diff = changes.finish();
    check_books(&diff);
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

/// The accounts that a proposal names. Without running it, no others are known to be needed.
fn named_accounts(proposal: &Proposal) -> Vec<Address> {
    let named = |one: &VerifiedTransaction| [Some(one.sender()), one.body().to];
    let named = proposal.transactions.iter().flat_map(named).flatten();
    named.chain([proposal.fee_recipient]).collect()
}

/// The steps before a block's transactions: credits the reward that matures, and sets the base fee.
fn open_block<'a, S: StateRead + ?Sized>(
    rules: &'a Rules,
    parent: &Parent<'a>,
    time: UnixMillis,
    fee_recipient: Address,
    changes: &mut DiffBuilder<'_, S>,
) -> charge::Room<'a> {
    let height = parent.height.next().expect("no chain is 2^64 blocks long");
    rewards::mature(rules, height, changes);
    let base_fee = fees::open_period(rules, time, changes.system());
    let record = committee::record_in_force(rules, changes.parent());
    charge::Room::new(rules, parent, record, time, base_fee, fee_recipient)
}

/// Checks that no money was created or lost, using only the changed accounts. Balances, immature rewards and
/// burnt money together must have grown by the issued amount.
fn check_books(diff: &Diff) {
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
