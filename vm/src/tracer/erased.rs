//! Hides a tracer's type from the VM, so that the interpreter is not compiled again for every tracer, in every
//! crate that uses the tracer.

use super::{Accessed, CallEnd, CallStart, Step, Tracer};
use alloy_primitives::{Address, Log, U256};

/// The methods of [`Tracer`] without its constants, which a trait object cannot have.
trait Hooks {
    fn on_stop(&mut self, memory_bytes: usize) -> bool;
    fn on_step(&mut self, step: &Step<'_>);
    fn on_enter(&mut self, start: &CallStart<'_>);
    fn on_no_code(&mut self);
    fn on_delegated(&mut self, delegate: &Address);
    fn on_deployed(&mut self, code: &[u8]);
    fn on_leave(&mut self, end: &CallEnd<'_>);
    fn on_log(&mut self, log: &Log);
    fn on_self_destruct(&mut self, contract: &Address, beneficiary: &Address, balance: &U256);
    fn on_accessed(&mut self, accessed: Accessed);
}

impl<T: Tracer> Hooks for T {
    fn on_stop(&mut self, memory_bytes: usize) -> bool {
        T::STOPS && self.stop(memory_bytes)
    }

    fn on_step(&mut self, step: &Step<'_>) {
        self.step(step);
    }

    fn on_enter(&mut self, start: &CallStart<'_>) {
        self.enter(start);
    }

    fn on_no_code(&mut self) {
        self.no_code();
    }

    fn on_delegated(&mut self, delegate: &Address) {
        self.delegated(delegate);
    }

    fn on_deployed(&mut self, code: &[u8]) {
        self.deployed(code);
    }

    fn on_leave(&mut self, end: &CallEnd<'_>) {
        self.leave(end);
    }

    fn on_log(&mut self, log: &Log) {
        self.log(log);
    }

    fn on_self_destruct(&mut self, contract: &Address, beneficiary: &Address, balance: &U256) {
        self.self_destruct(contract, beneficiary, balance);
    }

    fn on_accessed(&mut self, accessed: Accessed) {
        self.accessed(accessed);
    }
}

/// A tracer that forwards to a tracer of any type. `WITH_STEPS` must equal the inner tracer's
/// [`Tracer::STEPS`].
pub(crate) struct Erased<'a, const WITH_STEPS: bool> {
    hooks: &'a mut dyn Hooks,
}

impl<'a, const WITH_STEPS: bool> Erased<'a, WITH_STEPS> {
    pub(crate) fn new<T: Tracer>(tracer: &'a mut T) -> Self {
        Self { hooks: tracer }
    }
}

impl<const WITH_STEPS: bool> Tracer for Erased<'_, WITH_STEPS> {
    const STEPS: bool = WITH_STEPS;
    const STOPS: bool = true;

    fn stop(&mut self, memory_bytes: usize) -> bool {
        self.hooks.on_stop(memory_bytes)
    }

    fn step(&mut self, step: &Step<'_>) {
        self.hooks.on_step(step);
    }

    fn enter(&mut self, start: &CallStart<'_>) {
        self.hooks.on_enter(start);
    }

    fn no_code(&mut self) {
        self.hooks.on_no_code();
    }

    fn delegated(&mut self, delegate: &Address) {
        self.hooks.on_delegated(delegate);
    }

    fn deployed(&mut self, code: &[u8]) {
        self.hooks.on_deployed(code);
    }

    fn leave(&mut self, end: &CallEnd<'_>) {
        self.hooks.on_leave(end);
    }

    fn log(&mut self, log: &Log) {
        self.hooks.on_log(log);
    }

    fn self_destruct(&mut self, contract: &Address, beneficiary: &Address, balance: &U256) {
        self.hooks.on_self_destruct(contract, beneficiary, balance);
    }

    fn accessed(&mut self, accessed: Accessed) {
        self.hooks.on_accessed(accessed);
    }
}
