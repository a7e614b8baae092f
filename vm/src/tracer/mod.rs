//! Tracers observe a transaction's call tree, its individual instructions, or the state that it accesses.
//!
//! The VM is compiled separately for [`NoTracer`], which therefore has no overhead. It calls every other
//! [`Tracer`] through a trait object. [`Limited`] aborts execution that uses too much time or memory.

mod accessed;
mod calls;
mod erased;
mod limited;
mod steps;
mod transfers;

pub use accessed::{Accessed, AccessedAccount};
pub use calls::{CallRecord, CallTracer, LogOrder};
pub(crate) use erased::Erased;
pub use limited::Limited;
pub use steps::{SlotAccess, StepOptions, StepRecord, StepTracer};
pub use transfers::TransferTracer;

use crate::machine::Status;
use alloy_primitives::{Address, Log, U256};

/// The instruction that started a frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CallKind {
    /// A `CALL` instruction, or a transaction's top-level call.
    Call,
    /// A `CALLCODE` instruction.
    CallCode,
    /// A `DELEGATECALL` instruction.
    DelegateCall,
    /// A `STATICCALL` instruction.
    StaticCall,
    /// A `CREATE` instruction, or a contract creation transaction.
    Create,
    /// A `CREATE2` instruction.
    Create2,
}

/// The parameters of a call or creation, as reported to a tracer when it starts.
#[derive(Debug, Clone, Copy)]
pub struct CallStart<'a> {
    /// The instruction that started the call or creation.
    pub kind: CallKind,
    /// The call depth, which is 0 for the top-level frame.
    pub depth: usize,
    /// The address that `CALLER` returns in the called code.
    pub caller: Address,
    /// The account whose storage the code uses; for a creation, the new contract.
    pub address: Address,
    /// The account whose code runs.
    pub code_address: Address,
    /// The call's value, in wei.
    pub value: U256,
    /// The gas that is available to the new frame.
    pub gas: u64,
    /// Call data or init code.
    pub input: &'a [u8],
}

/// The result of the innermost call or creation, as reported to a tracer when it ends.
#[derive(Debug, Clone, Copy)]
pub struct CallEnd<'a> {
    /// Whether the frame succeeded, reverted or halted.
    pub status: Status,
    /// The gas that is returned to the caller.
    pub gas_left: u64,
    /// The output, or the revert data.
    pub output: &'a [u8],
}

/// The VM's state just before an instruction runs, as reported to a tracer.
#[derive(Debug, Clone, Copy)]
pub struct Step<'a> {
    /// The call depth, which is 0 for the top-level frame.
    pub depth: usize,
    /// The instruction's position in the code.
    pub pc: usize,
    /// The opcode of the instruction.
    pub opcode: u8,
    /// The remaining gas before the instruction.
    pub gas: u64,
    /// The stack before the instruction, with the top item last.
    pub stack: &'a [U256],
    /// The frame's memory before the instruction.
    pub memory: &'a [u8],
    /// The output of the frame's last call.
    pub return_data: &'a [u8],
    /// The transaction's gas refund counter before the instruction.
    pub refund: u64,
}

/// A set of hooks that observe the execution of one transaction.
pub trait Tracer {
    /// True if the VM should call [`Self::step`] for every instruction, which slows execution down.
    const STEPS: bool;

    /// True if the VM should poll [`Self::stop`], which lets the tracer abort execution.
    const STOPS: bool = false;

    /// True if the VM should report the accessed state through [`Self::accessed`].
    const ACCESSES: bool = false;

    /// True if the VM should call none of the hooks, and run at full speed.
    const DISABLED: bool = false;

    /// Returns true to abort execution. The VM polls this at every jump, and whenever a frame starts or
    /// resumes. `memory_bytes` is the combined memory size of all frames. A VM that
    /// [has stopped itself](crate::Vm::was_stopped) reports `usize::MAX` at the end of the transaction.
    ///
    /// Abort only simulations, never the transactions of a block.
    fn stop(&mut self, _memory_bytes: usize) -> bool {
        false
    }

    /// Called before each instruction runs.
    fn step(&mut self, _step: &Step<'_>) {}

    /// Called when a call or creation starts.
    fn enter(&mut self, _start: &CallStart<'_>) {}

    /// Called if the call that has just started finds neither code nor a precompile to run.
    fn no_code(&mut self) {}

    /// Called if the call that has just started runs the code of its account's EIP-7702 delegate.
    fn delegated(&mut self, _delegate: &Address) {}

    /// Called with the deployed code, just before a successful creation ends.
    fn deployed(&mut self, _code: &[u8]) {}

    /// Called when the innermost call or creation ends.
    fn leave(&mut self, _end: &CallEnd<'_>) {}

    /// Called when a log is emitted. A later revert may still discard the log.
    fn log(&mut self, _log: &Log) {}

    /// Called when a contract self-destructs, sending its balance to the beneficiary.
    fn self_destruct(&mut self, _contract: &Address, _beneficiary: &Address, _balance: &U256) {}

    /// Called at the end of the transaction, with the prior values of all state that it accessed.
    fn accessed(&mut self, _accessed: Accessed) {}
}

/// A tracer that records nothing and adds no overhead.
#[derive(Debug, Clone, Copy, Default)]
pub struct NoTracer;

impl Tracer for NoTracer {
    const STEPS: bool = false;
    const DISABLED: bool = true;
}
