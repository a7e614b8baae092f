//! Finds the size of a contract that is too large. The VM's halt does not carry it, so the creation runs once more.

use synod_vm::tracer::{Step, Tracer};
use synod_vm::{Execution, Halt, Status};

use super::backend::NodeBackend;
use super::contracts::{SHRINK, reason};
use crate::rpc::Traced;

/// The second operand of the last instruction. For the `RETURN` that ends a creation, that is the code's size.
struct Returned(u64);

impl Tracer for Returned {
    const STEPS: bool = true;

    fn step(&mut self, step: &Step<'_>) {
        if let [.., size, _] = step.stack {
            self.0 = size.saturating_to();
        }
    }
}

impl NodeBackend {
    /// Why a run failed, as a sentence. `what` names the run.
    pub(super) fn failure(&self, ran: &Execution, what: impl FnOnce() -> Traced) -> Option<String> {
        if ran.status == Status::Halt(Halt::CodeTooLong)
            && let Ok((again, Returned(size))) = self.run_traced(&what(), Returned(0))
            && again.status == ran.status
        {
            let limit = synod_vm::fork::CANCUN.code_limit_bytes;
            return Some(format!(
                "max code size exceeded: the code has {size} bytes, and the limit is {limit}; {SHRINK}"
            ));
        }
        reason(ran.status, &ran.output)
    }
}
