//! Re-executes the transactions of a block with a tracer.

use synod_types::Address;
use synod_types::{UnixMillis, VerifiedTransaction};
use synod_vm::tracer::Tracer;
use synod_vm::{Execution, Vm};

use super::block_builder::BlockProgress;
use super::{LeftOut, Parent, Rules, open_block, seal};
use crate::state::{DetachedChanges, DiffBuilder, StateRead};

/// The block data needed to re-execute a transaction for tracing.
#[derive(Debug, Clone)]
pub struct Traced {
    /// The block's timestamp.
    pub time: UnixMillis,
    /// The account that received the block's tips.
    pub fee_recipient: Address,
    /// The transactions to execute, in order.
    pub transactions: Vec<VerifiedTransaction>,
}

/// The effects of a block's first transactions. A trace of a later transaction continues from here, instead of
/// executing them again.
pub struct TraceProgress {
    block: BlockProgress,
    changes: DetachedChanges,
}

impl TraceProgress {
    /// Returns the index of the first transaction that has not been applied.
    pub(crate) fn next_index(&self) -> u32 {
        self.block.transaction_count
    }

    pub(crate) fn heap_bytes(&self) -> usize {
        self.changes.heap_bytes()
    }
}

/// Executes the block's transactions in order, and traces the last one. `keep_running` is called before each
/// untraced transaction, and cancels the work by returning false. Returns `None` if the work was cancelled or
/// there are no transactions.
///
/// With `progress`, the transactions must begin where it ends. The returned progress ends before the traced
/// transaction.
///
/// # Errors
/// Fails with [`LeftOut`] if a transaction cannot be included, which means that `state` is not the state of
/// the block's parent.
#[allow(clippy::too_many_arguments)]
pub fn trace<S: StateRead + ?Sized, T: Tracer>(
    vm: &mut Vm,
    rules: &Rules,
    state: &S,
    parent: &Parent<'_>,
    block: &Traced,
    progress: Option<TraceProgress>,
    tracer: &mut T,
    keep_running: &dyn Fn() -> bool,
) -> Result<Option<(Execution, TraceProgress)>, LeftOut> {
    let Some((last, before)) = block.transactions.split_last() else { return Ok(None) };
    let rules = &*rules.in_force(state);
    let mut changes = DiffBuilder::new(state);
    let time = seal::clamp_time(block.time);
    let mut builder = open_block(rules, parent, time, block.fee_recipient, &mut changes);
    if let Some(progress) = progress {
        builder.progress = progress.block;
        changes = progress.changes.attach(state);
    }
    for transaction in before {
        if !keep_running() {
            return Ok(None);
        }
        builder.execute_transaction(vm, transaction, &mut changes)?;
    }
    builder.check_inclusion(last, &mut changes)?;
    let execution = builder.execute_with_tracer(vm, last, &changes, tracer);
    Ok(Some((execution, TraceProgress { block: builder.progress, changes: changes.detach() })))
}

/// Executes all transactions of a block in order, calling `each` before every transaction until it returns
/// false. `each` receives a closure that traces the transaction without changing the state.
///
/// # Errors
/// Fails in the same cases as [`trace`].
pub(crate) fn trace_each<S: StateRead + ?Sized, T: Tracer>(
    vm: &mut Vm,
    rules: &Rules,
    state: &S,
    parent: &Parent<'_>,
    block: &Traced,
    mut each: impl FnMut(&VerifiedTransaction, &mut dyn FnMut(&mut T) -> Execution) -> bool,
) -> Result<(), LeftOut> {
    let rules = &*rules.in_force(state);
    let mut changes = DiffBuilder::new(state);
    let mut builder =
        open_block(rules, parent, seal::clamp_time(block.time), block.fee_recipient, &mut changes);
    for transaction in &block.transactions {
        builder.check_inclusion(transaction, &mut changes)?;
        if !each(transaction, &mut |tracer| builder.execute_with_tracer(vm, transaction, &changes, tracer)) {
            break;
        }
        builder.execute_transaction(vm, transaction, &mut changes)?;
    }
    Ok(())
}
