//! Simulates blocks of calls on top of a state, as `eth_simulateV1` defines it. Nothing is written.
//!
//! Each call sees the changes of those before it. All calls share one limit of gas, memory and time.

use alloy_primitives::{Log, keccak256};
use synod_types::{B256, U256};
use synod_vm::tracer::{Limited, TransferTracer};
use synod_vm::{Block, Execution, Host, Refusal, Transaction, Vm};

use crate::call::{Bounds, CallError};
use crate::overrides::{BlockOverride, Overridden, Overrides};

/// The most blocks of one simulation, with the empty ones between given numbers.
pub const MOST_BLOCKS: u64 = 256;
/// The most bytes of all outputs and logs.
const MOST_BYTES: usize = 4 * 1024 * 1024;
/// The seconds between blocks whose time is not given. The method's definition has Ethereum's.
const SPACING_SECONDS: u64 = 12;

/// The blocks to simulate.
#[derive(Debug, Clone, Default)]
pub struct Plan {
    /// The blocks, in order.
    pub blocks: Vec<PlannedBlock>,
    /// Whether nonces and fees are checked as in a real block. Otherwise the base fee is 0.
    pub validates: bool,
    /// Whether each transfer of wei gets a log.
    pub traces_transfers: bool,
}

/// One block of a [`Plan`].
#[derive(Debug, Clone, Default)]
pub struct PlannedBlock {
    /// The accounts that change before its calls, and its header.
    pub overrides: Overrides,
    /// Its calls.
    pub calls: Vec<PlannedCall>,
}

/// One call of a [`PlannedBlock`].
#[derive(Debug, Clone, Default)]
pub struct PlannedCall {
    /// The call. The two fields below replace its nonce and its gas limit.
    pub call: Transaction,
    /// Its nonce; by default the sender's.
    pub nonce: Option<u64>,
    /// Its gas limit; by default all that is left.
    pub gas_limit: Option<u64>,
}

/// The block on which a simulation builds.
pub struct Base<'a> {
    /// The state after it.
    pub host: &'a dyn Host,
    /// Its data.
    pub block: &'a Block,
    /// Its hash.
    pub hash: B256,
    /// The first simulated block is not earlier, unless its time is given. The tip of an idle chain may be old.
    pub now_seconds: u64,
}

/// A simulated block. Its hashes are made up: they differ from each other, and no chain has them.
#[derive(Debug, Clone)]
pub struct SimulatedBlock {
    /// Its data.
    pub block: Block,
    /// Its hash.
    pub hash: B256,
    /// The hash of the block below.
    pub parent: B256,
    /// Its calls.
    pub calls: Vec<SimulatedCall>,
}

/// A simulated call.
#[derive(Debug, Clone)]
pub struct SimulatedCall {
    /// Its hash.
    pub hash: B256,
    /// The call, with its nonce and gas limit.
    pub call: Transaction,
    /// Its result, without its diff. The logs include the transfers if the plan asks for them.
    pub execution: Execution,
}

/// Runs a plan. A call that reverts or halts is a result, and the next one runs.
///
/// # Errors
/// [`CallError`], when a call cannot begin, the blocks are out of order, or the bounds are exceeded.
pub fn simulate(base: &Base<'_>, plan: &Plan, bounds: &Bounds<'_>) -> Result<Vec<SimulatedBlock>, CallError> {
    let mut state = Overridden::new(base.host);
    state.block_hashes.insert(base.block.number, base.hash);
    let mut run = Run { vm: Vm::new(), state, plan, bounds, gas_left: bounds.gas, bytes_left: MOST_BYTES };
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
            let block = child(parent, base, plan, &planned.overrides.block)?;
            blocks.push(run.block(block, hash, planned)?);
        }
    }
    Ok(blocks)
}

fn child(parent: &Block, base: &Base<'_>, plan: &Plan, other: &BlockOverride) -> Result<Block, CallError> {
    let block = other.over(&Block {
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

/// A simulation in progress.
struct Run<'a> {
    vm: Vm,
    state: Overridden<'a>,
    plan: &'a Plan,
    bounds: &'a Bounds<'a>,
    gas_left: u64,
    bytes_left: usize,
}

impl Run<'_> {
    fn block(
        &mut self,
        block: Block,
        parent: B256,
        planned: &PlannedBlock,
    ) -> Result<SimulatedBlock, CallError> {
        let hash = made_up_hash(b"block", &parent, block.number);
        self.state.set(&planned.overrides.accounts);
        let mut calls = Vec::new();
        let mut room = block.gas_limit;
        for (index, planned) in (0..).zip(&planned.calls) {
            let call = self.complete(planned, &block, room)?;
            // A call that names no limit, or gets less than it names, cannot ask for more.
            let has_the_rest = planned.gas_limit != Some(call.gas_limit);
            let execution = self.call(&block, &call).map_err(|error| match error {
                CallError::Refused(Refusal::IntrinsicGasTooLow { .. }) if has_the_rest => CallError::Plan(
                    "block gas limit reached: all calls of a simulation share one block's gas, so simulate fewer at a time",
                ),
                error => error,
            })?;
            room -= execution.gas_used;
            calls.push(SimulatedCall { hash: made_up_hash(b"call", &hash, index), call, execution });
        }
        self.state.block_hashes.insert(block.number, hash);
        Ok(SimulatedBlock { block, hash, parent, calls })
    }

    /// The call with its nonce and gas limit, checked against the gas that its block has left.
    fn complete(&self, planned: &PlannedCall, block: &Block, room: u64) -> Result<Transaction, CallError> {
        let expected = self.state.account(&planned.call.sender).unwrap_or_default().nonce;
        let most = room.min(block.transaction_gas_cap.filter(|_| self.plan.validates).unwrap_or(u64::MAX));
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
            true if found < expected => Err(Refusal::NonceTooLow { expected, found }.into()),
            true if found > expected => Err(Refusal::NonceTooHigh { expected, found }.into()),
            true if max_fee < base_fee => Err(Refusal::FeeBelowBaseFee { max_fee, base_fee }.into()),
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

fn made_up_hash(kind: &[u8], within: &B256, number: u64) -> B256 {
    keccak256([kind, within.as_slice(), &number.to_be_bytes()].concat())
}
