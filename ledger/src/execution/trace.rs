//! Executes transactions of a block again, with a tracer.

use synod_types::Address;
use synod_types::{UnixMillis, VerifiedTransaction};
use synod_vm::tracer::Tracer;
use synod_vm::{Execution, Vm};

use super::{LeftOut, Parent, Rules, open_block, seal};
use crate::state::{DiffBuilder, StateRead};

/// The block of the traced transaction.
#[derive(Debug, Clone)]
pub struct Traced {
    /// Its time.
    pub time: UnixMillis,
    /// The account that got its tips.
    pub fee_recipient: Address,
    /// Its transactions, up to the traced one, in order.
    pub transactions: Vec<VerifiedTransaction>,
}

/// Runs the block's transactions in order, and traces the last one. `None` when there is none. `go_on` is
/// asked before each of them; if it returns false, the result is `None`, too.
///
/// # Errors
/// [`LeftOut`] when one of them cannot be charged. `state` is then not the state of the block's parent.
pub fn trace<S: StateRead + ?Sized, T: Tracer>(
    vm: &mut Vm,
    rules: &Rules,
    state: &S,
    parent: &Parent<'_>,
    block: &Traced,
    tracer: &mut T,
    go_on: &dyn Fn() -> bool,
) -> Result<Option<Execution>, LeftOut> {
    let Some((last, before)) = block.transactions.split_last() else { return Ok(None) };
    let rules = &*rules.in_force(state);
    let mut changes = DiffBuilder::new(state);
    let time = seal::clamp_time(block.time);
    let mut room = open_block(rules, parent, time, block.fee_recipient, &mut changes);
    for transaction in before {
        if !go_on() {
            return Ok(None);
        }
        room.run(vm, transaction, &mut changes)?;
    }
    room.check(last, &mut changes)?;
    Ok(Some(room.watch(vm, last, &changes, tracer)))
}

/// Runs all transactions of a block in order. `each` gets a function for each of them, which runs it with a tracer and
/// changes nothing. The run ends when `each` returns false.
///
/// # Errors
/// As [`trace`].
pub(crate) fn trace_each<S: StateRead + ?Sized, T: Tracer>(
    rules: &Rules,
    state: &S,
    parent: &Parent<'_>,
    block: &Traced,
    mut each: impl FnMut(&VerifiedTransaction, &mut dyn FnMut(&mut T) -> Execution) -> bool,
) -> Result<(), LeftOut> {
    let rules = &*rules.in_force(state);
    let mut vm = Vm::new();
    let mut changes = DiffBuilder::new(state);
    let mut room = open_block(rules, parent, seal::clamp_time(block.time), block.fee_recipient, &mut changes);
    for transaction in &block.transactions {
        room.check(transaction, &mut changes)?;
        if !each(transaction, &mut |tracer| room.watch(&mut vm, transaction, &changes, tracer)) {
            break;
        }
        room.run(&mut vm, transaction, &mut changes)?;
    }
    Ok(())
}
