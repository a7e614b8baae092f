//! Provides a scratch version of the next block, in which calls and transactions can be simulated. The block
//! is never stored.

use synod_types::{Address, Gas, Height, Receipt, UnixMillis, VerifiedTransaction};
use synod_vm::{Execution, Vm};

use super::block_builder::{BlockBuilder, BlockProgress};
use super::contract::{self, BlockHost};
use super::permission::Permissions;
use super::{Outcome, Parent, Rules, committee, fees, rewards, seal};
use crate::state::{DetachedChanges, DiffBuilder, StateRead};

/// The state and VM environment of a hypothetical next block, used to simulate calls and transactions.
#[derive(Clone)]
pub struct Draft<'a, S: ?Sized> {
    changes: DiffBuilder<'a, S>,
    body: DraftBody,
    environment: synod_vm::Block,
    parent: Parent<'a>,
    time: UnixMillis,
    permissions: Permissions,
}

/// The transactions that a draft has included as a real block would.
#[derive(Clone, Default)]
struct DraftBody {
    progress: Option<BlockProgress>,
    transactions: Vec<VerifiedTransaction>,
    receipts: Vec<Receipt>,
}

/// The effects of a draft's transactions, without the borrowed parent block.
pub(crate) struct DetachedDraft {
    changes: DetachedChanges,
    body: DraftBody,
}

impl DetachedDraft {
    /// Returns the approximate size of the state changes on the heap, in bytes.
    pub(crate) fn changes_bytes(&self) -> usize {
        self.changes.heap_bytes()
    }
}

impl<'a, S: StateRead + ?Sized> Draft<'a, S> {
    /// Starts an empty draft block on top of `parent`, whose state is `state`.
    pub fn new(
        rules: &Rules,
        state: &'a S,
        parent: &Parent<'a>,
        time: UnixMillis,
        fee_recipient: Address,
    ) -> Self {
        let height = parent.height.next().expect("no chain is 2^64 blocks long");
        let time = seal::clamp_time(time);
        let rules = &*rules.in_force(state);
        let mut changes = DiffBuilder::new(state);
        rewards::credit_matured(rules, height, &mut changes);
        let base_fee = fees::advance_fee_period(rules, time, changes.system());
        let environment = contract::environment(rules, height, &parent.hash, time, base_fee, fee_recipient);
        let body = DraftBody::default();
        Self { changes, body, environment, parent: *parent, time, permissions: rules.permissions }
    }

    /// Releases the parent block, so that a later draft can [resume](Self::resume) this one.
    pub(crate) fn detach(self) -> DetachedDraft {
        DetachedDraft { changes: self.changes.detach(), body: self.body }
    }

    /// Replaces the content of this draft with that of an `earlier` draft on the same parent.
    pub(crate) fn resume(&mut self, earlier: DetachedDraft) {
        self.changes = earlier.changes.attach(self.changes.parent());
        self.body = earlier.body;
    }

    /// Executes further transactions as a real block would, skipping any that are not eligible for inclusion.
    /// Returns their receipts.
    pub(crate) fn include(
        &mut self,
        vm: &mut Vm,
        rules: &Rules,
        transactions: &[VerifiedTransaction],
    ) -> &[Receipt] {
        if transactions.is_empty() {
            return &[];
        }
        let rules = &*rules.in_force(self.changes.parent());
        let mut builder = self.block_builder(rules);
        let first_new = self.body.receipts.len();
        for transaction in transactions {
            if let Ok(receipt) = builder.execute_transaction(vm, transaction, &mut self.changes) {
                self.body.transactions.push(transaction.clone());
                self.body.receipts.push(receipt);
            }
        }
        self.body.progress = Some(builder.progress);
        &self.body.receipts[first_new..]
    }

    /// Returns what is needed to seal the included transactions as a block. The state changes and the internal
    /// payments are omitted.
    pub(crate) fn outcome(&self, rules: &Rules, proposer: Address) -> Outcome {
        let rules = &*rules.in_force(self.changes.parent());
        let builder = self.block_builder(rules);
        let height = builder.height();
        let base_fee = builder.base_fee();
        let gas_used = builder.gas_used();
        let (position, next) = builder.finish();
        Outcome {
            height,
            position,
            time: self.time,
            proposer,
            fee_recipient: self.environment.coinbase,
            base_fee,
            included: self.body.transactions.clone(),
            receipts: self.body.receipts.clone(),
            payments: Vec::new(),
            left_out: Vec::new(),
            gas_used,
            gas_limit: Gas(self.environment.gas_limit),
            next_committee: next.map(|next| next.record),
            diff: DiffBuilder::new(self.changes.parent()).finish(),
        }
    }

    /// Returns a builder that continues after the included transactions.
    fn block_builder<'r>(&self, rules: &'r Rules) -> BlockBuilder<'r>
    where
        'a: 'r,
    {
        let synod_vm::Block { base_fee, coinbase, .. } = self.environment;
        let record = committee::record_in_force(rules, self.changes.parent());
        let mut builder = BlockBuilder::new(rules, &self.parent, record, self.time, base_fee.to(), coinbase);
        if let Some(progress) = &self.body.progress {
            builder.progress = progress.clone();
        }
        builder
    }

    /// Overrides the block number that contracts see.
    pub fn number_as(&mut self, height: Height) {
        self.environment.number = height.0;
    }

    /// Returns the block environment that contracts see.
    pub fn environment(&self) -> &synod_vm::Block {
        &self.environment
    }

    /// Returns a VM host that reads the draft block's current state.
    pub fn host(&self) -> BlockHost<'_, 'a, S> {
        BlockHost::new(&self.changes, self.parent.ancestors).with(self.permissions)
    }

    /// Returns the account's next nonce in the draft block.
    pub fn nonce(&self, address: &Address) -> u64 {
        self.changes.look(address).nonce
    }

    /// Applies the state changes of an executed transaction to the simulated block.
    pub fn take_over(&mut self, execution: &Execution) {
        contract::apply_execution(execution, &mut self.changes);
    }
}
