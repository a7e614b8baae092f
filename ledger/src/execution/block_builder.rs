//! Executes one transaction: checks that it can be included, charges its fee, and transfers its value.
//!
//! The checks are the sender's [`permission`] and [`inclusion::validate`], both of which the mempool also
//! uses. All checks run before any state is changed.
//!
//! **Intrinsic gas** is charged before any code runs. It is the sum of:
//!
//! - 21,000 for the transaction;
//! - 4 per zero byte and 16 per non-zero byte of data (EIP-2028);
//! - 2,400 per address and 1,900 per slot in the access list (EIP-2930);
//! - 32,000 for a contract creation, plus 2 per word of init code (EIP-3860);
//! - 25,000 per authorization (EIP-7702).
//!
//! A transfer to an account without code uses only the intrinsic gas, and bypasses the VM unless it [claims a
//! name](synod_types::claim). Any data sent to such an account is paid for but has no effect. Running code costs
//! additional gas, and at most a fifth of the total is refunded ([`super::contract`]). In Osaka, every
//! transaction pays at least the floor cost of its data (EIP-7623).
//!
//! **The gas price** follows EIP-1559. The base fee is burnt, and the tip goes to the fee recipient. The tip
//! is capped at `max_fee` minus the base fee. On a network without fees, the price is 0 regardless of the
//! offer, because some tools never offer less than 1 wei.

use synod_types::claim::Claim;
use synod_types::committee::{ChangeFailure, EpochRecord};
use synod_types::receipt::revert_data;
use synod_types::transaction::Body;
use synod_types::{
    Address, Bytes, Gas, Height, Position, Receipt, TransactionId, U256, UnixMillis, VerifiedTransaction,
};
use synod_vm::fork::Fork;
use synod_vm::inclusion::{self, BlockTerms, LeftOut, Sender};
use synod_vm::tracer::{NoTracer, Tracer};
use synod_vm::{Execution, Vm, gas};

use super::committee::{self, ValidatedChange};
use super::contract::{self, BlockHost};
use super::{Parent, Payment, Rules, permission};
use crate::state::{DiffBuilder, StateRead};

/// Returns the gas that a transaction costs before any code runs. A plain transfer uses exactly this amount,
/// unless the EIP-7623 floor for its data is higher.
pub fn intrinsic_gas(transaction: &Body<'_>) -> Gas {
    let zeros = transaction.data.iter().filter(|&&byte| byte == 0).count() as u64;
    let non_zeros = transaction.data.len() as u64 - zeros;
    let slots: usize = transaction.access_list.iter().map(|item| item.slots.len()).sum();
    let parts = [
        zeros.saturating_mul(gas::DATA_ZERO_BYTE),
        non_zeros.saturating_mul(gas::DATA_BYTE),
        (transaction.access_list.len() as u64).saturating_mul(gas::ACCESS_LIST_ADDRESS),
        (slots as u64).saturating_mul(gas::ACCESS_LIST_SLOT),
        (transaction.authorizations.len() as u64).saturating_mul(gas::AUTHORIZATION),
        if transaction.to.is_none() { creation_gas(transaction.data) } else { 0 },
    ];
    Gas(parts.into_iter().fold(gas::TRANSACTION, u64::saturating_add))
}

fn creation_gas(init_code: &Bytes) -> u64 {
    gas::TRANSACTION_CREATE.saturating_add(gas::per_word(init_code.len(), gas::INIT_CODE_WORD))
}

/// Builds a block by executing transactions one at a time, and tracks the block's remaining capacity.
pub(super) struct BlockBuilder<'a> {
    rules: &'a Rules,
    fork: &'static Fork,
    parent: Parent<'a>,
    height: Height,
    /// The committee and consensus protocol of the current epoch, or `None` under proof of work.
    record: Option<EpochRecord>,
    /// The coins minted by the most recently executed transaction.
    pub(super) minted: Vec<Payment>,
    base_fee: u128,
    fee_recipient: Address,
    environment: synod_vm::Block,
    pub(super) progress: BlockProgress,
}

/// What a block's transactions so far have used up or decided, apart from their changes to the state.
#[derive(Clone)]
pub(super) struct BlockProgress {
    /// The valid committee change in this block, if any.
    committee_change: Option<ValidatedChange>,
    gas_used: u64,
    gas_left: u64,
    bytes_left: usize,
    pub(super) transaction_count: u32,
}

impl<'a> BlockBuilder<'a> {
    /// Starts an empty block on top of `parent`.
    pub(super) fn new(
        rules: &'a Rules,
        parent: &Parent<'a>,
        record: Option<EpochRecord>,
        time: UnixMillis,
        base_fee: u128,
        fee_recipient: Address,
    ) -> Self {
        let height = parent.height.next().expect("no chain is 2^64 blocks long");
        Self {
            rules,
            fork: rules.fork_at(height),
            parent: *parent,
            height,
            record,
            minted: Vec::new(),
            base_fee,
            fee_recipient,
            environment: contract::environment(rules, height, &parent.hash, time, base_fee, fee_recipient),
            progress: BlockProgress {
                committee_change: None,
                gas_used: 0,
                gas_left: rules.limits.block_gas.0,
                bytes_left: rules.limits.block_bytes as usize,
                transaction_count: 0,
            },
        }
    }

    /// Returns the height of the block being built.
    pub(super) fn height(&self) -> Height {
        self.height
    }

    /// Returns the block's base fee, in wei per gas.
    pub(super) fn base_fee(&self) -> u128 {
        self.base_fee
    }

    /// Returns the gas used by the block's transactions so far.
    pub(super) fn gas_used(&self) -> Gas {
        Gas(self.progress.gas_used)
    }

    /// Finishes the block. Returns its position (its epoch and its sequence number in that epoch), and the
    /// committee change that it contains, if any.
    pub(super) fn finish(self) -> (Position, Option<ValidatedChange>) {
        (committee::position_in(self.record.as_ref(), self.height), self.progress.committee_change)
    }

    /// Executes one transaction and returns its receipt. If the transaction cannot be included, returns the
    /// reason and changes nothing.
    pub(super) fn execute_transaction<S: StateRead + ?Sized>(
        &mut self,
        vm: &mut Vm,
        transaction: &VerifiedTransaction,
        changes: &mut DiffBuilder<'_, S>,
    ) -> Result<Receipt, LeftOut> {
        let body = &transaction.body();
        let (bytes, gas) = self.check_inclusion(transaction, changes)?;
        let tip = if self.rules.free { 0 } else { gas::price_of(body, self.base_fee) - self.base_fee };
        let receipt = if committee::is_committee_change(self.rules, body) {
            let change_result = self.change_committee(body, changes);
            // Only the fee is charged. Any value would be lost, because nobody can spend from the committee's
            // address.
            self.charge_and_transfer(body, &transaction.sender(), gas, tip, U256::ZERO, changes);
            self.receipt_of_change(transaction.id(), gas, tip, change_result)
        } else if self.is_named(body) || contract::runs_code(self.fork, body, changes) {
            let execution = self.execute_with_tracer(vm, transaction, changes, &mut NoTracer);
            contract::apply_execution(&execution, changes);
            contract::receipt(self.rules, transaction.id(), execution, self.base_fee + tip)
        } else {
            self.charge_and_transfer(body, &transaction.sender(), gas, tip, body.value, changes);
            self.receipt_of_transfer(transaction.id(), gas, tip)
        };
        self.progress.transaction_count += 1;
        self.progress.gas_used += receipt.gas_used.0;
        // Capacity is counted by gas limit instead of gas used, so a payload can be filled without executing
        // it.
        self.progress.gas_left -= body.gas_limit.0;
        self.progress.bytes_left -= bytes;
        Ok(receipt)
    }

    /// Returns true if the transaction has a claim that this block enforces. The VM checks and records the name.
    fn is_named(&self, body: &Body<'_>) -> bool {
        self.rules.payment_names && Claim::find(body.access_list).is_some()
    }

    /// Checks that a transaction can be included in the block. Returns its encoded length, and the gas that
    /// it uses if it runs no code.
    pub(super) fn check_inclusion<S: StateRead + ?Sized>(
        &self,
        transaction: &VerifiedTransaction,
        changes: &mut DiffBuilder<'_, S>,
    ) -> Result<(usize, u64), LeftOut> {
        if self.progress.transaction_count >= self.rules.limits.block_transactions {
            return Err(LeftOut::BlockCount(self.progress.transaction_count));
        }
        self.check_permission(transaction, changes.parent())?;
        let account = changes.account(&transaction.sender()).clone();
        let is_contract = account.code_hash.is_some_and(|hash| {
            inclusion::forbids_signing(&changes.code(&hash).unwrap_or_default(), self.fork, transaction)
        });
        let sender = Sender { nonce: account.nonce, balance: account.balance, is_contract };
        // A plain transfer gets no other check of its nonce and balance. Without this one, a proposer could
        // replay a payment, or include one that its sender cannot afford.
        let gas = inclusion::validate(transaction, &self.inclusion_terms(), &sender)?;
        Ok((transaction.transaction().encoded_length(), gas.0))
    }

    fn inclusion_terms(&self) -> BlockTerms {
        BlockTerms {
            height: self.height,
            fork: self.fork,
            base_fee: self.base_fee,
            free: self.rules.free,
            has_committee: self.rules.committee.is_some(),
            takes_ethereum: self.rules.ethereum_transactions,
            transaction_gas: self.rules.limits.transaction_gas,
            code_bytes: self.rules.limits.code_bytes,
            gas_left: Gas(self.progress.gas_left),
            bytes_left: self.progress.bytes_left,
            intrinsic_gas,
        }
    }

    fn check_permission<S: StateRead + ?Sized>(
        &self,
        transaction: &VerifiedTransaction,
        parent: &S,
    ) -> Result<(), LeftOut> {
        // A valid committee change is exempt from the sender allowlist. A block can have only one, so the
        // exemption ends after the first.
        if self.progress.committee_change.is_some()
            && !self.rules.permissions.may_send(parent, &transaction.sender())
        {
            return Err(LeftOut::MayNotSend);
        }
        permission::check(self.rules, parent, transaction)
    }

    /// Executes a validated transaction in the VM with a tracer, and returns the result without applying it
    /// to the state.
    pub(super) fn execute_with_tracer<S: StateRead + ?Sized, T: Tracer>(
        &self,
        vm: &mut Vm,
        transaction: &VerifiedTransaction,
        changes: &DiffBuilder<'_, S>,
        tracer: &mut T,
    ) -> Execution {
        let host = BlockHost::new(changes, self.parent.ancestors).with(self.rules.permissions);
        let vm_transaction = contract::to_vm_transaction(&transaction.body(), transaction.sender());
        let execution = vm.execute_traced(&host, &self.environment, &vm_transaction, tracer);
        execution.expect("the earlier checks refuse everything that the VM refuses")
    }

    /// Validates and applies a committee change. A block can contain only one valid change, because the first
    /// change ends the epoch.
    fn change_committee<S: StateRead + ?Sized>(
        &mut self,
        body: &Body<'_>,
        changes: &mut DiffBuilder<'_, S>,
    ) -> Result<(), ChangeFailure> {
        let current =
            self.progress.committee_change.as_ref().map(|next| &next.record).or(self.record.as_ref());
        let current = current.expect("a change needs a committee");
        let next =
            committee::validate_committee_change(self.rules, changes.parent(), current, body, self.height)?;
        // A second change would skip an epoch. The block would then name a committee that does not follow the
        // one that certifies it, and nobody could verify the handover.
        if self.progress.committee_change.is_some() {
            return Err(ChangeFailure::EpochEnded);
        }
        self.minted = committee::apply_committee_change(&next, self.progress.transaction_count, changes);
        self.progress.committee_change = Some(next);
        Ok(())
    }

    /// Charges the fee and transfers the value of a transaction that does not need the VM.
    fn charge_and_transfer<S: StateRead + ?Sized>(
        &self,
        body: &Body<'_>,
        sender: &Address,
        gas: u64,
        tip: u128,
        value: U256,
        changes: &mut DiffBuilder<'_, S>,
    ) {
        let gas = U256::from(gas);
        let burnt = gas * U256::from(self.base_fee);
        let tips = gas * U256::from(tip);
        let recipient = body.to.expect("creations run code");
        let account = changes.account(sender);
        account.nonce += 1;
        account.balance -= burnt + tips + value;
        let account = changes.account(&recipient);
        account.balance = account.balance.checked_add(value).expect(MONEY_FITS);
        let account = changes.account(&self.fee_recipient);
        account.balance = account.balance.checked_add(tips).expect(MONEY_FITS);
        let system = changes.system();
        system.burnt = system.burnt.checked_add(burnt).expect(MONEY_FITS);
    }

    fn receipt_of_change(
        &self,
        transaction: TransactionId,
        gas: u64,
        tip: u128,
        change_result: Result<(), ChangeFailure>,
    ) -> Receipt {
        let mut receipt = self.receipt_of_transfer(transaction, gas, tip);
        if let Err(reason) = change_result {
            receipt.succeeded = false;
            receipt.output = revert_data(&reason.receipt_text());
        }
        receipt
    }

    fn receipt_of_transfer(&self, transaction: TransactionId, gas: u64, tip: u128) -> Receipt {
        Receipt {
            transaction,
            succeeded: true,
            gas_used: Gas(gas),
            effective_fee: self.base_fee + tip,
            created: None,
            output: Bytes::new(),
            logs: Vec::new(),
        }
    }
}

pub(super) const MONEY_FITS: &str = "all money together is below 2^192";
