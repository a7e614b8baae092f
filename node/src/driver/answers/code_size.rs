//! Finds the code size of a contract that exceeds the size limit. The VM's halt reason does not include the
//! size, so the creation is executed again under a tracer.

use synod_api::types::BlockReference;
use synod_types::Height;
use synod_vm::tracer::{Step, Tracer};
use synod_vm::{Execution, Halt, Status};

use super::backend::NodeBackend;
use super::contracts::{SHRINK, revert_or_halt_reason};
use crate::rpc::backend::{TraceWith, Traced};

/// A tracer that records the second operand of the last instruction. For the `RETURN` that ends a contract
/// creation, this operand is the code size.
struct CodeSizeTracer(u64);

impl Tracer for CodeSizeTracer {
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
    pub(super) fn failure_reason(&self, ran: &Execution, what: impl FnOnce() -> Traced) -> Option<String> {
        if ran.status == Status::Halt(Halt::CodeTooLong)
            && let traced = what()
            && let Some(limit) = self.code_size_limit_for(&traced)
            && let Ok((again, CodeSizeTracer(size))) = self.execute_with_tracer(&traced, CodeSizeTracer(0))
            && again.status == ran.status
        {
            return Some(format!(
                "max code size exceeded: the code has {size} bytes, and the limit is {limit}; {SHRINK}"
            ));
        }
        revert_or_halt_reason(ran.status, &ran.output)
    }

    /// Returns the code size limit that applied to a transaction or call. The committee may have raised it since.
    fn code_size_limit_for(&self, traced: &Traced) -> Option<u32> {
        let reader = self.chain.reader();
        let state_height = match traced {
            Traced::Transaction(id) => Height(reader.transaction(id).ok()??.height.0.checked_sub(1)?),
            Traced::Simulation(call) => self.resolve_block(call.at.unwrap_or(BlockReference::Latest)).ok()?.0,
        };
        let block = reader.state_at(state_height).ok()?;
        Some(reader.rules_after(&block).limits.code_limit_bytes())
    }
}
