//! Simulates blocks of calls on top of a state, as specified by `eth_simulateV1`. Nothing is persisted.
//!
//! Each call sees the changes of the earlier calls. All calls share one set of gas, memory and time limits.

use alloy_primitives::{Log, keccak256};
use synod_types::{B256, U256};
use synod_vm::tracer::{Limited, TransferTracer};
use synod_vm::{Block, Execution, Host, InvalidTransaction, Transaction, Vm};

use crate::call_at_block::{Bounds, CallError};
use crate::overrides::{BlockOverride, Overridden, Overrides};
use crate::reader::Reader;
use crate::vm_pool::CODE_RELOADS;

/// The maximum number of blocks in one simulation, including the empty blocks that fill gaps between
/// requested block numbers.
pub const MOST_BLOCKS: u64 = 256;
/// The maximum total size of all return data and logs in one simulation, in bytes.
const MOST_BYTES: usize = 4 * 1024 * 1024;
/// The default interval between simulated blocks, in seconds. `eth_simulateV1` specifies Ethereum's block
/// time.
const SPACING_SECONDS: u64 = 12;

/// A simulation request: the blocks of calls to run, and the options.
#[derive(Debug, Clone, Default)]
pub struct Plan {
    /// The blocks to simulate, in order.
    pub blocks: Vec<PlannedBlock>,
    /// True if nonces and fees are validated as in a real block. If false, the base fee defaults to 0.
    pub validates: bool,
    /// True if each transfer of the native coin is reported as a synthetic log.
    pub traces_transfers: bool,
}

/// One block of an `eth_simulateV1` request: its overrides and its calls.
#[derive(Debug, Clone, Default)]
pub struct PlannedBlock {
    /// The account overrides to apply before the block's calls, and the overrides of its header.
    pub overrides: Overrides,
    /// The calls to execute in the block, in order.
    pub calls: Vec<PlannedCall>,
}

/// One call to execute in a block of an `eth_simulateV1` request.
#[derive(Debug, Clone, Default)]
pub struct PlannedCall {
    /// The call to execute. Its nonce and gas limit are ignored in favour of the `nonce` and `gas_limit`
    /// fields.
    pub call: Transaction,
    /// The call's nonce, which defaults to the sender's current nonce.
    pub nonce: Option<u64>,
    /// The call's gas limit, which defaults to all remaining gas.
    pub gas_limit: Option<u64>,
}

/// The block on which a simulation builds.
pub struct Base<'a> {
    /// The state on which the simulation starts.
    pub host: &'a dyn Host,
    /// The VM environment of the block on which the simulation builds.
    pub block: &'a Block,
    /// The hash of the block on which the simulation builds.
    pub hash: B256,
    /// The current time, in Unix seconds. A simulated block's default timestamp is at least this time,
    /// because the latest block of an idle chain may be much older.
    pub now_seconds: u64,
}

/// The result of simulating one block. The hashes of the block and of its calls are unique placeholders, not
/// the hashes of a real block or transaction.
#[derive(Debug, Clone)]
pub struct SimulatedBlock {
    /// The VM environment in which the block was simulated.
    pub block: Block,
    /// The placeholder hash of the simulated block.
    pub hash: B256,
    /// The hash of the parent block.
    pub parent: B256,
    /// The results of the block's calls, in order.
    pub calls: Vec<SimulatedCall>,
}

/// The result of one simulated call.
#[derive(Debug, Clone)]
pub struct SimulatedCall {
    /// The placeholder transaction hash of the call.
    pub hash: B256,
    /// The call as executed, with its nonce and gas limit filled in.
    pub call: Transaction,
    /// The call's result, without its state diff. The logs include native transfers if the request asked for
    /// them.
    pub execution: Execution,
}

/// Simulates the blocks of `plan` on top of `base`. A call that reverts or halts is a normal result, and does
/// not stop the simulation.
///
/// # Errors
/// Fails with a [`CallError`] if a call is invalid, the blocks are out of order, or `bounds` are exceeded.
pub fn simulate(base: &Base<'_>, plan: &Plan, bounds: &Bounds<'_>) -> Result<Vec<SimulatedBlock>, CallError> {
    simulate_on(&mut Vm::for_simulation(CODE_RELOADS), base, plan, bounds)
}

impl<H> Reader<H> {
    /// Simulates blocks like [`simulate`], but reuses one of this ledger's VMs. The host of `base` must come
    /// from [`Self::inspect`] or [`Self::inspect_next`], because later calls trust the code that it returns.
    ///
    /// # Errors
    /// Fails in the same cases as [`simulate`].
    pub fn simulate(
        &self,
        base: &Base<'_>,
        plan: &Plan,
        bounds: &Bounds<'_>,
    ) -> Result<Vec<SimulatedBlock>, CallError> {
        simulate_on(&mut self.vms.take(), base, plan, bounds)
    }
}

fn simulate_on(
    vm: &mut Vm,
    base: &Base<'_>,
    plan: &Plan,
    bounds: &Bounds<'_>,
) -> Result<Vec<SimulatedBlock>, CallError> {
    let mut state = Overridden::new(base.host);
    state.block_hashes.insert(base.block.number, base.hash);
    let mut run = Run { vm, state, plan, bounds, gas_left: bounds.gas, bytes_left: MOST_BYTES };
    let mut blocks = Vec::<SimulatedBlock>::new();
    let empty = PlannedBlock::default();
    for planned in &plan.blocks {
        let top = base.block.number.saturating_add(blocks.len() as u64);
        let number = planned.overrides.block.number.unwrap_or(top.saturating_add(1));
        if number <= top {
            return Err(CallError::Plan("block numbers must be in order"));
        }
        if number - base.block.number > MOST_BLOCKS {
            return Err(CallError::Plan("too many blocks: at most 256 above the first one"));
        }
        for planned in (top + 1..number).map(|_| &empty).chain([planned]) {
            let (parent, hash) =
                blocks.last().map_or((base.block, base.hash), |last| (&last.block, last.hash));
            let block = child_block(parent, base, plan, &planned.overrides.block)?;
            blocks.push(run.simulate_block(block, hash, planned)?);
        }
    }
    Ok(blocks)
}

fn child_block(
    parent: &Block,
    base: &Base<'_>,
    plan: &Plan,
    other: &BlockOverride,
) -> Result<Block, CallError> {
    let block = other.apply_to(&Block {
        number: parent.number + 1,
        time_seconds: parent.time_seconds.saturating_add(SPACING_SECONDS).max(base.now_seconds),
        base_fee: if plan.validates { parent.base_fee } else { U256::ZERO },
        prev_randao: B256::ZERO,
        ..parent.clone()
    });
    if block.time_seconds > parent.time_seconds {
        Ok(block)
    } else {
        Err(CallError::Plan("block timestamps must be in order"))
    }
}

/// The working state of an `eth_simulateV1` request: the VM, the simulated accounts, and the remaining gas
/// and output size.
struct Run<'a> {
    vm: &'a mut Vm,
    state: Overridden<'a>,
    plan: &'a Plan,
    bounds: &'a Bounds<'a>,
    gas_left: u64,
    bytes_left: usize,
}

impl Run<'_> {
    fn simulate_block(
        &mut self,
        block: Block,
        parent: B256,
        planned: &PlannedBlock,
    ) -> Result<SimulatedBlock, CallError> {
        let hash = synthetic_hash(b"block", &parent, block.number);
        self.state.apply_account_overrides(&planned.overrides.accounts);
        let mut calls = Vec::new();
        let mut room = block.gas_limit;
        for (index, planned) in (0..).zip(&planned.calls) {
            let call = self.prepare_call(planned, &block, room)?;
            // If the limit was defaulted or capped, raising it would not help, so report that the shared gas
            // has run out.
            let has_the_rest = planned.gas_limit != Some(call.gas_limit);
            let execution = self.call(&block, &call).map_err(|error| match error {
                CallError::Refused(InvalidTransaction::IntrinsicGasTooLow { .. }) if has_the_rest => CallError::Plan(
                    "block gas limit reached: all calls of a simulation share one block's gas, so simulate fewer at a time",
                ),
                error => error,
            })?;
            room -= execution.gas_used;
            calls.push(SimulatedCall { hash: synthetic_hash(b"call", &hash, index), call, execution });
        }
        self.state.block_hashes.insert(block.number, hash);
        Ok(SimulatedBlock { block, hash, parent, calls })
    }

    /// Fills in a call's default nonce and gas limit, and validates the call. `room` is the gas remaining in
    /// the block.
    fn prepare_call(
        &self,
        planned: &PlannedCall,
        block: &Block,
        room: u64,
    ) -> Result<Transaction, CallError> {
        let expected = self.state.account(&planned.call.sender).unwrap_or_default().nonce;
        let gas_cap = if self.plan.validates { block.transaction_gas_cap } else { None };
        let most = room.min(gas_cap.unwrap_or(u64::MAX));
        let found = planned.nonce.unwrap_or(expected);
        let gas_limit = planned.gas_limit.unwrap_or(most);
        if gas_limit > most {
            return Err(CallError::Plan(
                "block gas limit reached: a call has more gas than it may have in its block",
            ));
        }
        let max_fee = planned.call.max_fee_per_gas;
        let base_fee = block.base_fee;
        match self.plan.validates {
            true if found < expected => Err(InvalidTransaction::NonceTooLow { expected, found }.into()),
            true if found > expected => Err(InvalidTransaction::NonceTooHigh { expected, found }.into()),
            true if max_fee < base_fee => {
                Err(InvalidTransaction::FeeBelowBaseFee { max_fee, base_fee }.into())
            }
            _ => Ok(Transaction {
                nonce: found,
                gas_limit: gas_limit.min(self.gas_left),
                ..planned.call.clone()
            }),
        }
    }

    fn call(&mut self, block: &Block, call: &Transaction) -> Result<Execution, CallError> {
        let Bounds { memory_bytes, is_time_up, .. } = *self.bounds;
        let mut tracer = Limited::new(TransferTracer::default(), memory_bytes, is_time_up);
        let mut execution = self.vm.call_traced(&self.state, block, call, self.gas_left, &mut tracer)?;
        if tracer.was_stopped() || is_time_up() {
            return Err(CallError::Stopped);
        }
        if self.plan.traces_transfers {
            execution.logs = tracer.tracer.into_logs();
        }
        let logs = execution
            .logs
            .iter()
            .map(|log| size_of::<Log>() + size_of_val(log.topics()) + log.data.data.len());
        self.bytes_left = self
            .bytes_left
            .checked_sub(execution.output.len() + logs.sum::<usize>())
            .ok_or(CallError::Stopped)?;
        self.gas_left -= execution.gas_used;
        self.state.apply(std::mem::take(&mut execution.diff));
        Ok(execution)
    }
}

fn synthetic_hash(kind: &[u8], within: &B256, number: u64) -> B256 {
    keccak256([kind, within.as_slice(), &number.to_be_bytes()].concat())
}
