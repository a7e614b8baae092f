//! Tracing of a transaction: its call tree with gas, single steps, and the state that it accesses.
//!
//! The VM is compiled for each [`Tracer`], so [`NoTracer`] costs nothing. [`Limited`] stops a run that takes
//! too long or too much memory.

mod accessed;
mod calls;
mod limited;
mod steps;
mod transfers;

pub use accessed::{Accessed, AccessedAccount};
pub use calls::{CallRecord, CallTracer, LogOrder};
pub use limited::Limited;
pub use steps::{SlotAccess, StepOptions, StepRecord, StepTracer};
pub use transfers::TransferTracer;

use crate::machine::Status;
use alloy_primitives::{Address, Log, U256};

/// The instruction that started a frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CallKind {
    /// `CALL`, or a transaction's call.
    Call,
    /// `CALLCODE`
    CallCode,
    /// `DELEGATECALL`
    DelegateCall,
    /// `STATICCALL`
    StaticCall,
    /// `CREATE`, or a transaction's creation.
    Create,
    /// `CREATE2`
    Create2,
}

/// The start of a call or creation.
#[derive(Debug, Clone, Copy)]
pub struct CallStart<'a> {
    /// The instruction that made it.
    pub kind: CallKind,
    /// 0 for the transaction's own frame.
    pub depth: usize,
    /// The caller as seen by the code.
    pub caller: Address,
    /// The account whose storage the code uses; for a creation, the new contract.
    pub address: Address,
    /// The account whose code runs.
    pub code_address: Address,
    /// The value, in wei.
    pub value: U256,
    /// The gas that it may use.
    pub gas: u64,
    /// Call data or init code.
    pub input: &'a [u8],
}

/// The end of a call or creation: always of the one that started last.
#[derive(Debug, Clone, Copy)]
pub struct CallEnd<'a> {
    /// How it ended.
    pub status: Status,
    /// The gas that is returned to the caller.
    pub gas_left: u64,
    /// The output, or the revert data.
    pub output: &'a [u8],
}

/// An instruction that is about to run.
#[derive(Debug, Clone, Copy)]
pub struct Step<'a> {
    /// 0 for the transaction's own frame.
    pub depth: usize,
    /// The instruction's position in the code.
    pub pc: usize,
    /// The instruction.
    pub opcode: u8,
    /// The gas left before it.
    pub gas: u64,
    /// The stack before it; the last item is the top.
    pub stack: &'a [U256],
    /// The memory before it.
    pub memory: &'a [u8],
    /// The output of the frame's last call.
    pub return_data: &'a [u8],
    /// The transaction's refund counter before it.
    pub refund: u64,
}

/// Observes one transaction.
pub trait Tracer {
    /// Whether to call [`Self::step`]. It slows execution down.
    const STEPS: bool;

    /// Whether to call [`Self::stop`].
    const STOPS: bool = false;

    /// Whether to call [`Self::accessed`].
    const ACCESSES: bool = false;

    /// Returns true to stop the transaction because it costs this node too much. It is called at every jump,
    /// and whenever a frame starts or continues. `memory_bytes` is the memory of all frames. Use it only for
    /// simulations, never for transactions of a block.
    fn stop(&mut self, _memory_bytes: usize) -> bool {
        false
    }

    /// An instruction is about to run.
    fn step(&mut self, _step: &Step<'_>) {}

    /// A call or creation starts.
    fn enter(&mut self, _start: &CallStart<'_>) {}

    /// The creation that started last has stored this code, and is about to end.
    fn deployed(&mut self, _code: &[u8]) {}

    /// The call or creation that started last ends.
    fn leave(&mut self, _end: &CallEnd<'_>) {}

    /// A log was written; a later revert may undo it.
    fn log(&mut self, _log: &Log) {}

    /// A contract destroys itself and sends `balance` wei.
    fn self_destruct(&mut self, _contract: &Address, _beneficiary: &Address, _balance: &U256) {}

    /// The transaction has ended, and has accessed this part of the state.
    fn accessed(&mut self, _accessed: Accessed) {}
}

/// Traces nothing and costs nothing.
#[derive(Debug, Clone, Copy, Default)]
pub struct NoTracer;

impl Tracer for NoTracer {
    const STEPS: bool = false;
}
