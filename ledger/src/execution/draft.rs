//! Provides a scratch version of the next block, in which calls and transactions can be simulated. The block
//! is never sealed or stored.

use synod_types::{Address, Height, UnixMillis, VerifiedTransaction};
use synod_vm::{Execution, Vm};

use super::block_builder::BlockBuilder;
use super::contract::{self, Ancestors, BlockHost};
use super::permission::Permissions;
use super::{Parent, Rules, committee, fees, rewards};
use crate::state::{DiffBuilder, StateRead};

/// The state and VM environment of a hypothetical next block, used to simulate calls and transactions.
pub struct Draft<'a, S: ?Sized> {
    changes: DiffBuilder<'a, S>,
    environment: synod_vm::Block,
    ancestors: &'a dyn Ancestors,
    permissions: Permissions,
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
        let rules = &*rules.in_force(state);
        let mut changes = DiffBuilder::new(state);
        rewards::credit_matured(rules, height, &mut changes);
        let base_fee = fees::advance_fee_period(rules, time, changes.system());
        let environment = contract::environment(rules, height, &parent.hash, time, base_fee, fee_recipient);
        Self { changes, environment, ancestors: parent.ancestors, permissions: rules.permissions }
    }

    /// Executes transactions as a real block would, skipping any that are not eligible for inclusion.
    pub(crate) fn include(
        &mut self,
        vm: &mut Vm,
        rules: &Rules,
        parent: &Parent<'_>,
        transactions: &[VerifiedTransaction],
    ) {
        if transactions.is_empty() {
            return;
        }
        let rules = &*rules.in_force(self.changes.parent());
        let synod_vm::Block { time_seconds, base_fee, coinbase, .. } = self.environment;
        let record = committee::record_in_force(rules, self.changes.parent());
        let time = UnixMillis(time_seconds * 1000);
        let mut builder = BlockBuilder::new(rules, parent, record, time, base_fee.to(), coinbase);
        for transaction in transactions {
            let _left_out = builder.execute_transaction(vm, transaction, &mut self.changes);
        }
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
        BlockHost::new(&self.changes, self.ancestors).with(self.permissions)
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
