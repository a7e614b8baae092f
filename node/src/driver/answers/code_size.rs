//! Finds the code size of a contract that exceeds the size limit. The VM's halt reason does not include the
//! size, so the creation is executed again under a tracer.

use synod_vm::tracer::{Step, Tracer};
use synod_vm::{Execution, Halt, Status};

use super::backend::NodeBackend;
use super::contracts::{SHRINK, reason};
use crate::rpc::Traced;

/// A tracer that records the second operand of the last instruction. For the `RETURN` that ends a contract
/// creation, this operand is the code size.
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
    /// Returns a message that explains why an execution failed. `what` identifies the call or transaction, in
    /// case it must be re-executed to find the code size.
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
