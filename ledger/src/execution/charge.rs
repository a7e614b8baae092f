//! Runs one transaction: checks whether it can be charged, charges it, and moves its value.
//!
//! The checks have a fixed order, cheap ones first: the block's room, the transaction's own fields, the
//! sender's permission, its nonce, the sender's money. All of them come before any change.
//!
//! **Gas** before any code runs: 21,000; 4 for each zero byte of data and 16 for each other one (EIP-2028);
//! 2,400 for each declared address and 1,900 for each declared slot (EIP-2930); for a creation 32,000, and 2
//! for each word of its code (EIP-3860); 25,000 for each authorization (EIP-7702). A transfer to an account
//! without code uses only this and does not run in the VM. Data that is sent to such an account is paid for and
//! has no effect. Code that runs costs more, and at most a fifth of all gas is refunded ([`super::contract`]).
//! In Osaka, no transaction uses less than the floor for its data (EIP-7623).
//!
//! **Price** (EIP-1559): the base fee is burnt. The tip goes to the fee recipient. It is the offered tip, or
//! what `max_fee` leaves above the base fee if that is less. On a network without fees the price is 0, whatever the
//! transaction offers: some tools never offer less than 1 wei.

use alloy_primitives::U512;
use synod_types::committee::EpochRecord;
use synod_types::transaction::Body;
use synod_types::{
    Address, Bytes, Gas, Height, Position, Receipt, TransactionId, U256, UnixMillis, VerifiedTransaction,
};
use synod_vm::fork::{CANCUN, Fork};
use synod_vm::tracer::{NoTracer, Tracer};
use synod_vm::{Execution, Vm, gas};

use super::committee::{self, Next};
use super::contract::{self, BlockHost};
use super::{Parent, Payment, Rules, permission};
use crate::state::{DiffBuilder, StateRead};

/// The longest code for creating a contract, in bytes (EIP-3860). It is the same in all forks so far.
pub const INIT_CODE_LIMIT: usize = CANCUN.init_code_limit_bytes;

/// Why a transaction is left out of a block. It stays in the pool.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LeftOut {
    /// The block has too little gas left for its gas limit.
    #[error("its gas limit is {wanted}, and the block has only {left} gas left")]
    BlockGas {
        /// The transaction's limit.
        wanted: Gas,
        /// The gas that the block has left.
        left: Gas,
    },
    /// The block has too few bytes left.
    #[error("it has {wanted} bytes, and the block has only {left} bytes left")]
    BlockBytes {
        /// The length of its canonical encoding.
        wanted: usize,
        /// The bytes that the block has left.
        left: usize,
    },
    /// The block has the highest allowed number of transactions.
    #[error("the block already has {0} transactions, the highest allowed number")]
    BlockCount(u32),
    /// Its last valid height has passed.
    #[error(
        "it was valid until height {valid_until}, and this is height {height}: sign it again with a later \
         height"
    )]
    Expired {
        /// The last height at which it was valid.
        valid_until: Height,
        /// This block's height.
        height: Height,
    },
    /// It creates a contract with too much code (EIP-3860).
    #[error("its init code of {length} bytes is above the limit of {limit}: split the contract")]
    InitCodeTooLong {
        /// Its length.
        length: usize,
        /// The limit.
        limit: usize,
    },
    /// Its gas limit is below its lowest possible cost.
    #[error("it needs at least {needed} gas, but its gas limit is {limit}: raise the limit")]
    GasTooLow {
        /// The lowest possible cost.
        needed: Gas,
        /// Its gas limit.
        limit: Gas,
    },
    /// Its gas limit is above the network's cap (EIP-7825).
    #[error("its gas limit is {limit}, and one transaction may have at most {cap}: lower the limit")]
    GasAboveCap {
        /// Its gas limit.
        limit: Gas,
        /// The cap.
        cap: Gas,
    },
    /// It has authorizations (EIP-7702), and the block's fork does not know them.
    #[error("it sets an account's code (EIP-7702), which this block's fork does not allow")]
    NoDelegation,
    /// Its highest fee is below the base fee.
    #[error("it pays at most {max_fee} wei for a unit of gas, and the base fee is {base_fee}: raise its fee")]
    FeeTooLow {
        /// The highest fee that it pays.
        max_fee: u128,
        /// The block's base fee.
        base_fee: u128,
    },
    /// Its nonce was used before.
    #[error("its nonce {found} was used already; the next one is {expected}")]
    NonceTooLow {
        /// The sender's next nonce.
        expected: u64,
        /// The transaction's nonce.
        found: u64,
    },
    /// An earlier transaction of its sender is missing.
    #[error("its nonce {found} is ahead of the next one, {expected}: send the missing ones first")]
    NonceTooHigh {
        /// The sender's next nonce.
        expected: u64,
        /// The transaction's nonce.
        found: u64,
    },
    /// The sender is a contract (EIP-3607).
    #[error("its sender is a contract, and contracts cannot sign transactions")]
    SenderIsContract,
    /// The sender's balance is too low.
    #[error("it may cost {needed} wei including its value, and its sender has {balance}")]
    Unaffordable {
        /// Its highest possible cost, including its value.
        needed: U512,
        /// The sender's balance.
        balance: U256,
    },
    /// It is signed as Ethereum's tools sign, and the block's rules take native transactions only.
    #[error("it is an Ethereum transaction, and this network takes native ones only")]
    NativeOnly,
    /// Only listed accounts may send.
    #[error("its sender is not among the accounts that may send")]
    MayNotSend,
    /// It creates a contract, and only listed accounts may do that.
    #[error("its sender is not among the accounts that may deploy")]
    MayNotDeploy,
}

impl LeftOut {
    /// A stable name for programs.
    pub fn code(&self) -> &'static str {
        match self {
            Self::BlockGas { .. } => "block_gas_full",
            Self::BlockBytes { .. } => "block_bytes_full",
            Self::BlockCount(_) => "block_count_full",
            Self::Expired { .. } => "expired",
            Self::InitCodeTooLong { .. } => "init_code_too_long",
            Self::GasTooLow { .. } => "gas_too_low",
            Self::GasAboveCap { .. } => "gas_too_high",
            Self::NoDelegation => "no_delegation",
            Self::FeeTooLow { .. } => "fee_too_low",
            Self::NonceTooLow { .. } => "nonce_too_low",
            Self::NonceTooHigh { .. } => "nonce_too_high",
            Self::SenderIsContract => "sender_is_contract",
            Self::Unaffordable { .. } => "insufficient_funds",
            Self::NativeOnly => "native_only",
            Self::MayNotSend | Self::MayNotDeploy => "not_permitted",
        }
    }

    /// Whether a later block may include the transaction unchanged.
    pub fn may_pass_later(&self) -> bool {
        match self {
            Self::BlockGas { .. } | Self::BlockBytes { .. } | Self::BlockCount(_) => true,
            Self::FeeTooLow { .. } | Self::NonceTooHigh { .. } | Self::Unaffordable { .. } => true,
            Self::Expired { .. } | Self::InitCodeTooLong { .. } | Self::GasTooLow { .. } => false,
            Self::NonceTooLow { .. } | Self::SenderIsContract => false,
            Self::GasAboveCap { .. } | Self::NoDelegation | Self::NativeOnly => false,
            Self::MayNotSend | Self::MayNotDeploy => false,
        }
    }
}

/// The gas that a transaction costs before any code runs. A plain transfer uses this, or the floor for its data.
pub fn intrinsic_gas(transaction: &Body<'_>) -> Gas {
    let zeros = transaction.data.iter().filter(|&&byte| byte == 0).count() as u64;
    let others = transaction.data.len() as u64 - zeros;
    let slots: usize = transaction.access_list.iter().map(|item| item.slots.len()).sum();
    let parts = [
        zeros.saturating_mul(gas::DATA_ZERO_BYTE),
        others.saturating_mul(gas::DATA_BYTE),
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

/// A block that is being filled.
pub(super) struct Room<'a> {
    rules: &'a Rules,
    fork: &'static Fork,
    parent: Parent<'a>,
    height: Height,
    /// The epoch's record.
    record: Option<EpochRecord>,
    /// The change of the committee, if the block has one.
    next: Option<Next>,
    /// The money that the last transaction minted.
    pub(super) minted: Vec<Payment>,
    base_fee: u128,
    fee_recipient: Address,
    environment: synod_vm::Block,
    gas_used: u64,
    gas_left: u64,
    bytes_left: usize,
    count: u32,
}

impl<'a> Room<'a> {
    /// An empty block.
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
            next: None,
            minted: Vec::new(),
            base_fee,
            fee_recipient,
            environment: contract::environment(rules, height, &parent.hash, time, base_fee, fee_recipient),
            gas_used: 0,
            gas_left: rules.limits.block_gas.0,
            bytes_left: rules.limits.block_bytes as usize,
            count: 0,
        }
    }

    /// The block's height.
    pub(super) fn height(&self) -> Height {
        self.height
    }

    /// Its base fee, in wei for each unit of gas.
    pub(super) fn base_fee(&self) -> u128 {
        self.base_fee
    }

    /// Gas used so far.
    pub(super) fn gas_used(&self) -> Gas {
        Gas(self.gas_used)
    }

    /// The block's place in the order, and the change if the block ends its epoch.
    pub(super) fn close(self) -> (Position, Option<Next>) {
        (committee::position_in(self.record.as_ref(), self.height), self.next)
    }

    /// Runs one transaction. If it cannot be charged, returns the reason and changes nothing.
    pub(super) fn run<S: StateRead + ?Sized>(
        &mut self,
        vm: &mut Vm,
        transaction: &VerifiedTransaction,
        changes: &mut DiffBuilder<'_, S>,
    ) -> Result<Receipt, LeftOut> {
        let body = &transaction.body();
        let (bytes, gas) = self.check(transaction, changes)?;
        let tip = body.max_tip.min(self.highest_price(body) - self.base_fee);
        let receipt = if committee::is_change(self.rules, body) {
            let verdict = self.change_committee(body, changes);
            self.pay(body, &transaction.sender(), gas, tip, U256::ZERO, changes);
            self.receipt_of_change(transaction.id(), gas, tip, verdict)
        } else if contract::runs_code(self.fork, body, changes) {
            let execution = self.watch(vm, transaction, changes, &mut NoTracer);
            contract::take_over(&execution, changes);
            contract::receipt(transaction.id(), execution, self.base_fee + tip)
        } else {
            self.pay(body, &transaction.sender(), gas, tip, body.value, changes);
            self.receipt_of_transfer(transaction.id(), gas, tip)
        };
        self.count += 1;
        self.gas_used += receipt.gas_used.0;
        self.gas_left -= body.gas_limit.0;
        self.bytes_left -= bytes;
        Ok(receipt)
    }

    /// Checks whether a transaction can be charged. Returns its length, and the gas that it uses without code.
    pub(super) fn check<S: StateRead + ?Sized>(
        &self,
        transaction: &VerifiedTransaction,
        changes: &mut DiffBuilder<'_, S>,
    ) -> Result<(usize, u64), LeftOut> {
        let body = &transaction.body();
        let bytes = transaction.transaction().encoded_length();
        self.check_room(body, bytes)?;
        let gas = self.check_form(body)?;
        if !self.rules.ethereum_transactions && transaction.transaction().public_key().is_none() {
            return Err(LeftOut::NativeOnly);
        }
        self.check_permission(transaction, changes.parent())?;
        let sender = changes.account(&transaction.sender()).clone();
        check_sender(
            body,
            self.highest_price(body),
            &sender,
            self.is_contract(&sender, transaction, changes),
        )?;
        Ok((bytes, gas))
    }

    /// The most that a transaction pays for a unit of gas, in wei.
    fn highest_price(&self, body: &Body<'_>) -> u128 {
        if self.rules.free { 0 } else { body.max_fee }
    }

    fn check_permission<S: StateRead + ?Sized>(
        &self,
        transaction: &VerifiedTransaction,
        parent: &S,
    ) -> Result<(), LeftOut> {
        // After the block's change no other is valid, so no sender is exempt.
        if self.next.is_some() && !self.rules.permissions.may_send(parent, &transaction.sender()) {
            return Err(LeftOut::MayNotSend);
        }
        permission::check(self.rules, parent, transaction)
    }

    /// Whether the sender has code that forbids it to sign (EIP-3607). An account of Ethereum's kind may delegate
    /// (EIP-7702). A native one can get such code only from a genesis, and then counts as a contract.
    fn is_contract<S: StateRead + ?Sized>(
        &self,
        sender: &crate::state::Account,
        transaction: &VerifiedTransaction,
        changes: &DiffBuilder<'_, S>,
    ) -> bool {
        let Some(hash) = &sender.code_hash else { return false };
        let delegates = changes.code(hash).is_some_and(|code| self.fork.delegate(&code).is_some());
        !delegates || transaction.transaction().public_key().is_some()
    }

    /// Runs a checked transaction in the VM. The state is unchanged.
    pub(super) fn watch<S: StateRead + ?Sized, T: Tracer>(
        &self,
        vm: &mut Vm,
        transaction: &VerifiedTransaction,
        changes: &DiffBuilder<'_, S>,
        tracer: &mut T,
    ) -> Execution {
        let host = BlockHost::new(changes, self.parent.ancestors).with(self.rules.permissions);
        let wanted = contract::for_machine(&transaction.body(), transaction.sender());
        let execution = vm.execute_traced(&host, &self.environment, &wanted, tracer);
        execution.expect("the earlier checks refuse everything that the VM refuses")
    }

    fn check_room(&self, body: &Body<'_>, bytes: usize) -> Result<(), LeftOut> {
        if self.count >= self.rules.limits.block_transactions {
            return Err(LeftOut::BlockCount(self.count));
        }
        if body.gas_limit.0 > self.gas_left {
            return Err(LeftOut::BlockGas { wanted: body.gas_limit, left: Gas(self.gas_left) });
        }
        if bytes > self.bytes_left {
            return Err(LeftOut::BlockBytes { wanted: bytes, left: self.bytes_left });
        }
        Ok(())
    }

    /// Checks the transaction's own fields. Returns the gas that it uses without code.
    fn check_form(&self, body: &Body<'_>) -> Result<u64, LeftOut> {
        if let Some(valid_until) = body.valid_until.filter(|&last| last < self.height) {
            return Err(LeftOut::Expired { valid_until, height: self.height });
        }
        let (length, limit) = (body.data.len(), self.fork.init_code_limit_bytes);
        if body.to.is_none() && length > limit {
            return Err(LeftOut::InitCodeTooLong { length, limit });
        }
        if let Some(cap) = self.rules.limits.transaction_gas.filter(|&cap| body.gas_limit > cap) {
            return Err(LeftOut::GasAboveCap { limit: body.gas_limit, cap });
        }
        if !body.authorizations.is_empty() && !self.fork.has_delegation {
            return Err(LeftOut::NoDelegation);
        }
        let change = if committee::is_change(self.rules, body) { committee::CHANGE_GAS } else { 0 };
        let needed = Gas(intrinsic_gas(body).0.saturating_add(change).max(self.fork.data_floor(body.data)));
        if body.gas_limit < needed {
            return Err(LeftOut::GasTooLow { needed, limit: body.gas_limit });
        }
        if body.max_fee < self.base_fee {
            return Err(LeftOut::FeeTooLow { max_fee: body.max_fee, base_fee: self.base_fee });
        }
        Ok(needed.0)
    }

    /// Applies a change of the committee. Only one in a block can be valid, because it ends the epoch that
    /// any further one names.
    fn change_committee<S: StateRead + ?Sized>(
        &mut self,
        body: &Body<'_>,
        changes: &mut DiffBuilder<'_, S>,
    ) -> Result<(), String> {
        let current = self.next.as_ref().map(|next| &next.record).or(self.record.as_ref());
        let current = current.expect("a change needs a committee");
        let next = committee::judge(self.rules, changes.parent(), current, body, self.height)?;
        if self.next.is_some() {
            return Err("the epoch ends in this block already: send it again in the next".to_owned());
        }
        self.minted = committee::write(&next, self.count, changes);
        self.next = Some(next);
        Ok(())
    }

    /// Charges a transaction that does not run in the VM, and moves its value.
    fn pay<S: StateRead + ?Sized>(
        &self,
        body: &Body<'_>,
        sender: &Address,
        gas: u64,
        tip: u128,
        value: U256,
        changes: &mut DiffBuilder<'_, S>,
    ) {
        let gas = U256::from(gas);
        let (burnt, tips) = (gas * U256::from(self.base_fee), gas * U256::from(tip));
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
        verdict: Result<(), String>,
    ) -> Receipt {
        let mut receipt = self.receipt_of_transfer(transaction, gas, tip);
        if let Err(reason) = verdict {
            receipt.succeeded = false;
            receipt.output = committee::reason_bytes(&reason);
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

/// Checks the sender's nonce, and that its balance covers the highest possible cost.
fn check_sender(
    body: &Body<'_>,
    price: u128,
    sender: &crate::state::Account,
    is_contract: bool,
) -> Result<(), LeftOut> {
    let (expected, found) = (sender.nonce, body.nonce);
    if found < expected {
        return Err(LeftOut::NonceTooLow { expected, found });
    }
    if found > expected || found == u64::MAX {
        return Err(LeftOut::NonceTooHigh { expected, found });
    }
    if is_contract {
        return Err(LeftOut::SenderIsContract);
    }
    let gas = U512::from(body.gas_limit.0) * U512::from(price);
    let needed = gas + U512::from(body.value);
    if needed > U512::from(sender.balance) {
        return Err(LeftOut::Unaffordable { needed, balance: sender.balance });
    }
    Ok(())
}
