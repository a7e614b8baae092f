//! A tracer that aborts execution when it exceeds a time or memory limit.
//!
//! The VM reads no clock, so the caller decides when time is up. An aborted frame fails as if it had run out
//! of gas, and its caller continues with its reserved gas until it is aborted too. The result of an aborted
//! execution is therefore meaningless, and callers must check [`Limited::was_stopped`].

use super::{Accessed, CallEnd, CallStart, Step, Tracer};
use alloy_primitives::{Address, Log, U256};

/// The interval between two checks of the execution timeout, counted in EVM jumps and in switches between
/// call frames.
const ASK_EVERY: u32 = 256;

/// A wrapper around the tracer `T` that aborts execution on a timeout or on excessive memory use.
pub struct Limited<'a, T> {
    /// The inner tracer.
    pub tracer: T,
    memory_limit: usize,
    is_time_up: &'a dyn Fn() -> bool,
    until_asked: u32,
    stopped: bool,
}

impl<'a, T> Limited<'a, T> {
    /// Wraps `tracer`, so that execution is aborted when `is_time_up` returns true, or when all frames
    /// together use more than `memory_limit` bytes.
    pub fn new(tracer: T, memory_limit: usize, is_time_up: &'a dyn Fn() -> bool) -> Self {
        Self { tracer, memory_limit, is_time_up, until_asked: 0, stopped: false }
    }

    /// Returns true if execution was aborted because it exceeded a limit.
    pub fn was_stopped(&self) -> bool {
        self.stopped
    }
}

impl<T: Tracer> Tracer for Limited<'_, T> {
    const STEPS: bool = T::STEPS;
    const STOPS: bool = true;
    const ACCESSES: bool = T::ACCESSES;

    fn stop(&mut self, memory_bytes: usize) -> bool {
        if self.until_asked == 0 {
            self.until_asked = ASK_EVERY;
            self.stopped |= (self.is_time_up)();
        }
        self.until_asked -= 1;
        self.stopped |= memory_bytes > self.memory_limit;
        self.stopped
    }

    fn step(&mut self, step: &Step<'_>) {
        self.tracer.step(step);
    }

    fn enter(&mut self, start: &CallStart<'_>) {
        self.tracer.enter(start);
    }

    fn no_code(&mut self) {
        self.tracer.no_code();
    }

    fn delegated(&mut self, delegate: &Address) {
        self.tracer.delegated(delegate);
    }

    fn deployed(&mut self, code: &[u8]) {
        self.tracer.deployed(code);
    }

    fn leave(&mut self, end: &CallEnd<'_>) {
        self.tracer.leave(end);
    }

    fn log(&mut self, log: &Log) {
        self.tracer.log(log);
    }

    fn self_destruct(&mut self, contract: &Address, beneficiary: &Address, balance: &U256) {
        self.tracer.self_destruct(contract, beneficiary, balance);
    }

    fn accessed(&mut self, accessed: Accessed) {
        if !self.stopped {
            self.tracer.accessed(accessed);
        }
    }
}
