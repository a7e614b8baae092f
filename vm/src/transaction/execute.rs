//! Executes one transaction: validates it, buys its gas, runs it, refunds unused gas, pays the tip, and
//! builds the state diff.

use super::validate::{Rules, validate};
use super::{Block, Burnt, Execution, InvalidTransaction, Transaction, Vm, intrinsic_gas, names};
use crate::fork::Fork;
use crate::frame::{Environment, Input, Source};
use crate::halt::Halt;
use crate::host::Host;
use crate::interpreter::{CallRequest, CreateRequest, create_address};
use crate::journal::{AccountId, Journal};
use crate::machine::{End, Machine, Status};
use crate::tracer::{CallEnd, CallKind, CallStart, Erased, NoTracer, Tracer};
use alloy_primitives::{Address, Bytes, U256};
use std::collections::BTreeSet;
use synod_types::ethereum::Authorization;

impl Vm {
    /// Executes a transaction on `host`. The host is not modified, and the changes are returned in
    /// [`Execution::diff`].
    ///
    /// # Errors
    ///
    /// Fails with an [`InvalidTransaction`] if the transaction is invalid in this block, in which case it pays nothing.
    pub fn execute(
        &mut self,
        host: &dyn Host,
        block: &Block,
        transaction: &Transaction,
    ) -> Result<Execution, InvalidTransaction> {
        self.execute_traced(host, block, transaction, &mut NoTracer)
    }

    /// Executes a transaction like [`Self::execute`], and reports its execution to `tracer`.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`Self::execute`].
    pub fn execute_traced<T: Tracer>(
        &mut self,
        host: &dyn Host,
        block: &Block,
        transaction: &Transaction,
        tracer: &mut T,
    ) -> Result<Execution, InvalidTransaction> {
        self.execute_with_rules(Rules::Consensus, host, block, transaction, tracer)
    }

    /// Executes a transaction like [`Self::execute_traced`], which never runs translated code. This function
    /// does, unless `tracer` needs steps or stops, so tests can observe the frames of translated code.
    ///
    /// It compiles another copy of the interpreter for each tracer, so only test builds have it.
    #[cfg(feature = "mutants")]
    pub fn execute_translated<T: Tracer>(
        &mut self,
        host: &dyn Host,
        block: &Block,
        transaction: &Transaction,
        tracer: &mut T,
    ) -> Result<Execution, InvalidTransaction> {
        let job = Job { rules: Rules::Consensus, host, block, transaction, reports_accesses: T::ACCESSES };
        self.run_job(job, tracer)
    }

    pub(super) fn execute_with_rules<T: Tracer>(
        &mut self,
        rules: Rules,
        host: &dyn Host,
        block: &Block,
        transaction: &Transaction,
        tracer: &mut T,
    ) -> Result<Execution, InvalidTransaction> {
        let job = Job { rules, host, block, transaction, reports_accesses: T::ACCESSES };
        if T::DISABLED {
            self.run_untraced(job)
        } else if T::STEPS {
            self.run_with_steps(job, Erased::new(tracer))
        } else {
            self.run_without_steps(job, Erased::new(tracer))
        }
    }

    // The next three functions are neither generic nor inlined, so only this crate compiles the interpreter.

    #[inline(never)]
    fn run_untraced(&mut self, job: Job<'_>) -> Result<Execution, InvalidTransaction> {
        self.run_job(job, &mut NoTracer)
    }

    #[inline(never)]
    fn run_with_steps(
        &mut self,
        job: Job<'_>,
        mut tracer: Erased<'_, true>,
    ) -> Result<Execution, InvalidTransaction> {
        self.run_job(job, &mut tracer)
    }

    #[inline(never)]
    fn run_without_steps(
        &mut self,
        job: Job<'_>,
        mut tracer: Erased<'_, false>,
    ) -> Result<Execution, InvalidTransaction> {
        self.run_job(job, &mut tracer)
    }

    fn run_job<T: Tracer>(&mut self, job: Job<'_>, tracer: &mut T) -> Result<Execution, InvalidTransaction> {
        let Job { rules, host, block, transaction, reports_accesses } = job;
        let unpriced = block.free.then(|| Transaction {
            max_fee_per_gas: U256::ZERO,
            max_tip_per_gas: U256::ZERO,
            ..transaction.clone()
        });
        let transaction = unpriced.as_ref().unwrap_or(transaction);
        let mut journal = Journal::new(host, block.rules(), &mut self.code_cache, &mut self.tables);
        let sender = journal.load(&transaction.sender);
        let is_contract = journal.is_contract(sender);
        let price = validate(transaction, block, journal.account(sender), is_contract, rules)?;
        // Only a simulation can pay less than the base fee. Report at least the base fee to `GASPRICE`, as in
        // any real block.
        let gas_price = price.max(block.base_fee);
        let environment = Environment {
            block,
            origin: transaction.sender,
            gas_price,
            data: &transaction.data,
            blob_hashes: transaction.blobs.as_ref().map_or(&[], |blobs| &blobs.hashes),
        };
        // Loading the record does not warm it, so the name changes no gas cost.
        let name_record = names::record_address(transaction, block).map(|address| journal.load(&address));
        let machine = Machine { buffers: &mut self.buffers, journal, environment, tracer };
        let execution = Run { machine, transaction, sender, name_record, price, reports_accesses }.execute();
        self.buffers.reset();
        if T::STOPS && self.was_stopped() {
            tracer.stop(usize::MAX);
        }
        Ok(execution)
    }
}

/// A transaction to execute, and the conditions under which it runs.
struct Job<'a> {
    rules: Rules,
    host: &'a dyn Host,
    block: &'a Block,
    transaction: &'a Transaction,
    /// The value of [`Tracer::ACCESSES`] for the caller's tracer.
    reports_accesses: bool,
}

/// The execution state of a transaction that has passed validation.
struct Run<'r, 'm, 'h, T> {
    machine: Machine<'m, 'h, T>,
    transaction: &'r Transaction,
    sender: AccountId,
    /// The record of the payment name that the transaction claims, if the block enforces the claim.
    name_record: Option<AccountId>,
    /// The effective gas price, in wei per gas.
    price: U256,
    reports_accesses: bool,
}

impl<T: Tracer> Run<'_, '_, '_, T> {
    fn execute(mut self) -> Execution {
        self.buy_gas();
        self.warm_initial_accesses();
        let gas = self.transaction.gas_limit - intrinsic_gas(self.transaction);
        let (end, created) = match self.name_record {
            Some(record) => self.run_once(record, gas),
            None => self.run(gas),
        };
        let output = self.output(end, created);
        self.refund_and_pay_fees(end, output, created)
    }

    /// Runs the transaction's call or creation. Returns the result, and the address of a new contract.
    fn run(&mut self, gas: u64) -> (End, Option<Address>) {
        match self.transaction.to {
            Some(to) => (self.call(to, gas), None),
            None => self.create(gas),
        }
    }

    /// Runs a named transaction unless its name has succeeded before, and notes a success in the name's `record`.
    fn run_once(&mut self, record: AccountId, gas: u64) -> (End, Option<Address>) {
        // Only the nonce counts. If the balance did, a third party could block a payment by funding its record.
        if self.machine.journal.account(record).nonce != 0 {
            return (self.fail_with_used_name(gas), None);
        }

        // In a block, the sender's nonce is the transaction's nonce. A simulation may give none.
        let nonce = self.machine.journal.account(self.sender).nonce;
        let (end, created) = self.run(gas);
        if end.status == Status::Success {
            self.machine.journal.set_nonce(record, nonce.saturating_add(1));
        }
        (end, created)
    }

    /// Uses the sender's nonce, and runs nothing, not even authorizations. A tracer sees one frame that fails at once.
    fn fail_with_used_name(&mut self, gas: u64) -> End {
        let Transaction { sender, to, value, .. } = *self.transaction;
        let nonce = self.machine.journal.account(self.sender).nonce;
        self.machine.journal.set_nonce(self.sender, nonce.saturating_add(1));

        let status = Status::Halt(Halt::NameUsed);
        let address = to.unwrap_or_else(|| create_address(&sender, nonce));
        self.machine.tracer.enter(&CallStart {
            kind: if to.is_some() { CallKind::Call } else { CallKind::Create },
            depth: 0,
            caller: sender,
            address,
            code_address: address,
            value,
            gas,
            input: &self.transaction.data,
        });
        self.machine.tracer.leave(&CallEnd { status, gas_left: gas, output: &[] });
        End { status, gas_left: gas }
    }

    /// Charges the sender for all gas and blobs before anything runs.
    fn buy_gas(&mut self) {
        let gas = U256::from(self.transaction.gas_limit) * self.price;
        let cost = gas + self.blob_fee();
        let journal = &mut self.machine.journal;
        let balance = journal.account(self.sender).balance;
        journal.set_balance(self.sender, balance.checked_sub(cost).expect("the funds were checked"));
    }

    fn blob_fee(&self) -> U256 {
        let blobs = self.transaction.blobs.as_ref();
        blobs.map_or(U256::ZERO, |blobs| blobs.gas() * self.machine.environment.block.blob_base_fee)
    }

    /// Warms the sender (EIP-2929), the coinbase (EIP-3651) and the access list (EIP-2930). Precompiles are
    /// always warm (EVM-5).
    fn warm_initial_accesses(&mut self) {
        let journal = &mut self.machine.journal;
        journal.warm(self.sender);
        journal.access(&self.machine.environment.block.coinbase);
        for (address, slots) in &self.transaction.access_list {
            let (account, _) = journal.access(address);
            for &slot in slots {
                journal.warm_slot(account, slot);
            }
        }
    }

    fn call(&mut self, to: Address, gas: u64) -> End {
        let journal = &mut self.machine.journal;
        let (account, _) = journal.access(&to);
        // The nonce can be at its maximum only in a simulation, which skips the nonce check.
        if journal.account(self.sender).nonce != u64::MAX {
            journal.increment_nonce(self.sender);
        }
        for authorization in self.transaction.authorizations.iter().flatten() {
            journal.apply_authorization(authorization, self.machine.environment.block.chain_id);
        }
        let code_account = journal.access_delegate(account).map_or(account, |(delegate, _)| delegate);
        self.machine.run_call(CallRequest {
            kind: CallKind::Call,
            code_address: to,
            code_account,
            payer: self.sender,
            account,
            caller: self.transaction.sender,
            value: self.transaction.value,
            transfers: true,
            is_static: false,
            gas,
            input: self.data(),
            output: (0, 0),
        })
    }

    /// Runs a contract creation transaction. Returns the result, and the new address on success.
    fn create(&mut self, gas: u64) -> (End, Option<Address>) {
        let nonce = self.machine.journal.account(self.sender).nonce;
        let address = create_address(&self.transaction.sender, nonce);
        let value = self.transaction.value;
        let request = CreateRequest { kind: CallKind::Create, address, value, gas, init_code: self.data() };
        let end = self.machine.run_create(request, self.sender);
        (end, (end.status == Status::Success).then_some(address))
    }

    fn data(&self) -> Input {
        Input { source: Source::Transaction, start: 0, len: self.transaction.data.len() }
    }

    /// Returns the transaction's output: the return or revert data, or the deployed code after a successful
    /// creation.
    fn output(&mut self, end: End, created: Option<Address>) -> Bytes {
        match (end.status, created) {
            (Status::Halt(_), _) => Bytes::new(),
            (_, Some(address)) => {
                let account = self.machine.journal.load(&address);
                self.machine.journal.code(account).expect("new code is held").bytes().clone()
            }
            _ => Bytes::copy_from_slice(self.machine.output()),
        }
    }

    /// Refunds gas, pays the coinbase, counts the burnt wei, and builds the diff.
    fn refund_and_pay_fees(self, end: End, output: Bytes, created: Option<Address>) -> Execution {
        let blob_fee = self.blob_fee();
        let Machine { mut journal, environment: Environment { block, .. }, tracer, .. } = self.machine;
        let gas_limit = self.transaction.gas_limit;
        let spent = gas_limit - end.gas_left;
        let refund = journal.refund().min(spent / refund_quotient(journal.fork()));
        let gas_used = (spent - refund).max(journal.fork().data_floor(&self.transaction.data));
        let gas_refunded = spent.saturating_sub(gas_used);

        journal.credit(self.sender, self.price * U256::from(gas_limit - gas_used));
        let burnt_price = self.price.min(block.base_fee);
        let tip = (self.price - burnt_price) * U256::from(gas_used);
        let coinbase = journal.load(&block.coinbase);
        journal.credit(coinbase, tip);

        if !T::DISABLED && self.reports_accesses {
            let mut warm = implicitly_warm_accounts(&mut journal, self.transaction, block);
            // Reading the record costs no gas, so an access list gains nothing from listing it.
            warm.extend(self.name_record.map(|record| journal.address(record)));
            tracer.accessed(journal.accessed(&warm));
        }
        let finished = journal.finish();
        Execution {
            status: end.status,
            gas_limit,
            gas_used,
            gas_refunded,
            output,
            created,
            logs: finished.logs,
            transfers: finished.transfers,
            diff: finished.diff,
            burnt: Burnt {
                base_fee: burnt_price * U256::from(gas_used),
                blob_fee,
                self_destruct: finished.burnt,
            },
            tip,
        }
    }
}

/// Returns the accounts that are warm without an access list, apart from precompiles and newly created
/// contracts.
fn implicitly_warm_accounts(
    journal: &mut Journal<'_>,
    transaction: &Transaction,
    block: &Block,
) -> BTreeSet<Address> {
    let to = transaction.to.map(|to| journal.load(&to));
    let delegate =
        to.and_then(|to| journal.access_delegate(to)).map(|(delegate, _)| journal.address(delegate));
    let authorities = transaction.authorizations.iter().flatten().map(Authorization::authority);
    [Some(transaction.sender), transaction.to, delegate, Some(block.coinbase)]
        .into_iter()
        .chain(authorities)
        .flatten()
        .collect()
}

/// Returns the divisor that caps gas refunds. Under EIP-3529, at most a fifth of the used gas is refunded.
fn refund_quotient(fork: &Fork) -> u64 {
    if synod_types::mutant!("evm-refund-half") { 2 } else { fork.refund_quotient }
}
