//! Runs read-only calls (`eth_call`), gas estimates and traces of past transactions.
//!
//! These operations run on the state of a given block, on the reader's own thread, within the gas, memory and
//! time limits in [`Bounds`]. A call at a block sees the state after that block, together with that block's
//! number, time and fees. In contrast, [`crate::call_in_next_block`] runs a call as if it were in the next block.

use synod_types::{B256, BlockHash, Bytes, Height, TransactionId, U256};
use synod_vm::tracer::{Limited, NoTracer, Tracer};
use synod_vm::{Estimate, Execution, Host, InvalidTransaction};

use crate::block_log::BlockHistory;
use crate::execution::contract::{BlockHost, environment};
use crate::execution::{self, Ancestors, BLOCK_HASHES, LeftOut, Parent, TraceProgress, Traced};
use crate::overrides::CallQuery;
use crate::reader::{NoState, Reader};
use crate::recent::{Executed, Recent};
use crate::state::{DiffBuilder, StateRead};
use crate::store::StoreError;
pub use crate::vm_pool::{CODE_RELOADS, IDLE_VMS};

/// The resource limits for one read-only call, gas estimate or trace.
pub struct Bounds<'a> {
    /// The gas cap, which is also the default for a call that sets no gas limit.
    pub gas: u64,
    /// The maximum total memory of all call frames, in bytes.
    pub memory_bytes: usize,
    /// A callback that is polled during execution, and returns true once the call has timed out.
    pub is_time_up: &'a dyn Fn() -> bool,
}

/// An error that prevented a read-only call, gas estimate or trace from producing a result.
#[derive(Debug, thiserror::Error)]
pub enum CallError {
    /// The state at the requested block is not available.
    #[error(transparent)]
    NoState(#[from] NoState),
    /// The VM rejected the call before executing it.
    #[error(transparent)]
    Refused(#[from] InvalidTransaction),
    /// The call exceeded its time or memory limit.
    #[error("the call needs more time or memory than this node allows")]
    Stopped,
    /// Too little gas is left to simulate the call. The sender's pending transactions are executed first, and
    /// count against the same gas cap.
    #[error("the sender's pending transactions leave too little gas to simulate this transaction")]
    Crowded,
    /// A simulation request has too many blocks, or its blocks are out of order or too full.
    #[error("{0}")]
    Plan(&'static str),
    /// The chain was reorganised while the request was running.
    #[error("the chain changed during this request: try again")]
    Moved,
    /// Reading the on-disk index failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// Reading the block log failed.
    #[error("the block log failed: {0}")]
    History(String),
}

/// The result of re-executing a past transaction with a tracer.
#[derive(Debug)]
pub struct Watched<T> {
    /// The height of the block that contains the transaction.
    pub height: Height,
    /// The hash of the block that contains the transaction.
    pub block_hash: BlockHash,
    /// The transaction's index in its block.
    pub index: u32,
    /// The result of executing the transaction.
    pub execution: Execution,
    /// The tracer, which holds the recorded trace.
    pub tracer: T,
}

/// A query result, together with the block at which it was computed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct At<T> {
    /// The block's height.
    pub height: Height,
    /// The block's hash.
    pub block_hash: BlockHash,
    /// The result of the query.
    pub answer: T,
}

/// The hashes of a block's most recent ancestors, oldest first, for the `BLOCKHASH` opcode.
pub(crate) struct AncestorHashes<'a> {
    height: Height,
    hashes: Vec<BlockHash>,
    /// Loads an ancestor's hash on demand. Used for old blocks, whose ancestors are not in memory.
    read: Option<Box<dyn Fn(Height) -> Option<BlockHash> + 'a>>,
}

impl AncestorHashes<'_> {
    pub(crate) fn of(recent: &Recent, height: Height) -> Self {
        let lowest = height.0.saturating_sub(BLOCK_HASHES);
        let hashes = (lowest..height.0).filter_map(|below| recent.hash_at(Height(below))).collect();
        Self { height, hashes, read: None }
    }
}

impl Ancestors for AncestorHashes<'_> {
    fn block_hash(&self, height: Height) -> Option<BlockHash> {
        if let Some(read) = &self.read {
            return read(height);
        }
        let below = usize::try_from(self.height.0.checked_sub(height.0)?).ok()?;
        self.hashes.get(self.hashes.len().checked_sub(below)?).copied()
    }
}

impl<H: BlockHistory> Reader<H> {
    /// Executes a read-only call on the state after block `at` (EVM-15). Any sender and nonce are allowed,
    /// and a call with a zero fee is not charged.
    ///
    /// # Errors
    /// Fails with a [`CallError`]. A call that reverts or halts is a normal result, not an error.
    pub fn call<'a>(
        &self,
        at: Height,
        query: impl Into<CallQuery<'a>>,
        bounds: &Bounds<'_>,
    ) -> Result<At<Execution>, CallError> {
        self.call_traced(at, query, NoTracer, bounds).map(|(execution, NoTracer)| execution)
    }

    /// Executes a read-only call like [`Self::call`], and records it with `tracer`.
    ///
    /// # Errors
    /// Fails in the same cases as [`Self::call`].
    pub fn call_traced<'a, T: Tracer>(
        &self,
        at: Height,
        query: impl Into<CallQuery<'a>>,
        tracer: T,
        bounds: &Bounds<'_>,
    ) -> Result<(At<Execution>, T), CallError> {
        let query = query.into();
        self.run_at_block(at, query, tracer, bounds, |host, block, tracer| {
            self.vms.take().call_traced(host, block, query.call, bounds.gas, tracer)
        })
    }

    /// Estimates the gas that a call needs on the state after block `at`.
    pub fn estimate<'a>(
        &self,
        at: Height,
        query: impl Into<CallQuery<'a>>,
        bounds: &Bounds<'_>,
    ) -> Result<At<Estimate>, CallError> {
        let query = query.into();
        let found = self.run_at_block(at, query, NoTracer, bounds, |host, block, tracer| {
            self.vms.take().estimate_traced(host, block, query.call, bounds.gas, tracer)
        });
        found.map(|(estimate, NoTracer)| estimate)
    }

    fn run_at_block<A, T: Tracer>(
        &self,
        at: Height,
        query: CallQuery<'_>,
        tracer: T,
        bounds: &Bounds<'_>,
        run: impl FnOnce(&dyn Host, &synod_vm::Block, &mut Limited<'_, T>) -> Result<A, InvalidTransaction>,
    ) -> Result<(At<A>, T), CallError> {
        let (block, below) = self.block_with_ancestor_hashes(at)?;
        let rules = self.rules_after(&block);
        let changes = DiffBuilder::new(&block.view);
        let host = BlockHost::new(&changes, &below).with(rules.permissions);
        let mut tracer = Limited::new(tracer, bounds.memory_bytes, bounds.is_time_up);
        let answer =
            query.with_overrides_applied(&host, &environment_of(&rules, &block), |host, block| {
                run(host, block, &mut tracer)
            })?;
        if tracer.was_stopped() {
            return Err(CallError::Stopped);
        }
        Ok((At { height: block.height(), block_hash: block.hash, answer }, tracer.tracer))
    }

    /// Re-executes a past transaction with a tracer, in the context of its block. Returns `None` if the
    /// transaction is unknown.
    pub fn trace<T: Tracer>(
        &self,
        id: &TransactionId,
        tracer: T,
        bounds: &Bounds<'_>,
    ) -> Result<Option<Watched<T>>, CallError> {
        let Some(located) = self.transaction(id)? else { return Ok(None) };
        let height = located.height;
        let index = located.index;
        let body = self.cached_block_at(height).map_err(|error| CallError::History(error.to_string()))?;
        let body = body.ok_or(CallError::Moved)?;
        let below_height = Height(height.0.checked_sub(1).ok_or(CallError::Moved)?);
        let (parent, below) = self.block_with_ancestor_hashes(below_height)?;
        if body.header.parent != parent.hash {
            return Err(CallError::Moved);
        }
        let block_hash = body.hash();
        let time = body.time();
        let genesis = self.rules().genesis;
        // The earlier transactions of the block are needed to recreate the state that the traced transaction
        // saw. A previous trace may have executed some of them.
        let progress = self.block_cache.take_trace_progress(block_hash, index);
        let first = progress.as_ref().map_or(0, TraceProgress::next_index);
        let remaining = body.transactions.get(first as usize..=index as usize).ok_or(CallError::Moved)?;
        let block = Traced {
            time,
            fee_recipient: body.commitment.fee_recipient,
            transactions: remaining
                .iter()
                .map(|transaction| transaction.clone().accepted_before(genesis))
                .collect(),
        };
        let ancestors = OnParent { parent: &parent, below: &below };
        let on = Parent { hash: parent.hash, height: parent.height(), ancestors: &ancestors };
        let mut tracer = Limited::new(tracer, bounds.memory_bytes, bounds.is_time_up);
        let go_on = || !(bounds.is_time_up)();
        let rules = self.rules();
        let mut vm = self.vms.take();
        let ran = execution::trace(&mut vm, rules, &parent.view, &on, &block, progress, &mut tracer, &go_on);
        if vm.was_stopped() || tracer.was_stopped() {
            return Err(CallError::Stopped);
        }
        let (execution, progress) = ran.map_err(|_: LeftOut| CallError::Moved)?.ok_or(CallError::Stopped)?;
        self.block_cache.insert_trace_progress(block_hash, progress);
        Ok(Some(Watched { height, block_hash, index, execution, tracer: tracer.tracer }))
    }

    /// Re-executes all transactions of a block, each with a new tracer from `tracer`, and passes the results
    /// to `each` until it returns false. The block may also be a pending block on top of the head.
    pub fn trace_block<T: Tracer>(
        &self,
        body: &synod_types::Block,
        bounds: &Bounds<'_>,
        tracer: impl Fn() -> T,
        mut each: impl FnMut(TransactionId, Execution, T) -> bool,
    ) -> Result<(), CallError> {
        if body.transactions.is_empty() {
            return Ok(());
        }
        let Some(below_height) = body.height().0.checked_sub(1) else {
            return Ok(());
        };
        let (parent, below) = self.block_with_ancestor_hashes(Height(below_height))?;
        if body.header.parent != parent.hash {
            return Err(CallError::Moved);
        }
        let transactions = body
            .transactions
            .iter()
            .map(|transaction| transaction.clone().accepted_before(self.rules().genesis));
        let block = Traced {
            time: body.time(),
            fee_recipient: body.commitment.fee_recipient,
            transactions: transactions.collect(),
        };
        let ancestors = OnParent { parent: &parent, below: &below };
        let on = Parent { hash: parent.hash, height: parent.height(), ancestors: &ancestors };
        let mut is_stopped = false;
        let mut vm = self.vms.take();
        let ran =
            execution::trace_each(&mut vm, self.rules(), &parent.view, &on, &block, |transaction, run| {
                let mut tracer = Limited::new(tracer(), bounds.memory_bytes, bounds.is_time_up);
                let execution = run(&mut tracer);
                is_stopped = tracer.was_stopped() || (bounds.is_time_up)();
                !is_stopped && each(transaction.id(), execution, tracer.tracer)
            });
        if is_stopped || vm.was_stopped() {
            return Err(CallError::Stopped);
        }
        ran.map_err(|_: LeftOut| CallError::Moved)
    }

    /// Calls `look` with the state after block `at` and that block's VM environment.
    pub fn inspect<A>(
        &self,
        at: Height,
        look: impl FnOnce(&dyn Host, &synod_vm::Block) -> A,
    ) -> Result<At<A>, CallError> {
        let (block, below) = self.block_with_ancestor_hashes(at)?;
        let rules = self.rules_after(&block);
        let changes = DiffBuilder::new(&block.view);
        let answer =
            look(&BlockHost::new(&changes, &below).with(rules.permissions), &environment_of(&rules, &block));
        Ok(At { height: block.height(), block_hash: block.hash, answer })
    }

    /// Returns an account's code hash and code at block `at`, or `None` if the account has no code.
    pub fn code(
        &self,
        at: Height,
        address: &synod_types::Address,
    ) -> Result<At<Option<(B256, Bytes)>>, NoState> {
        let (block, _) = self.block_with_ancestor_hashes(at)?;
        let code_hash = block.view.account(address).code_hash;
        let read = |hash: B256| block.view.code(&hash).map(|code| (hash, code)).ok_or(NoState::Code(at));
        let answer = code_hash.map(|hash| read(*hash)).transpose()?;
        Ok(At { height: block.height(), block_hash: block.hash, answer })
    }

    /// Returns the value of a contract's storage slot at block `at`.
    pub fn slot(&self, at: Height, address: &synod_types::Address, slot: &B256) -> Result<At<U256>, NoState> {
        let (block, _) = self.block_with_ancestor_hashes(at)?;
        let answer = block.view.slot(address, slot);
        Ok(At { height: block.height(), block_hash: block.hash, answer })
    }
}

/// Returns the VM environment for a read-only call at `block`. The call uses the state after the block, so
/// `rules` must be the rules in force after the block.
fn environment_of(rules: &execution::Rules, block: &Executed) -> synod_vm::Block {
    let parent = &block.header.parent;
    let bound = &block.commitment;
    let base_fee = if rules.free { 0 } else { bound.base_fee };
    environment(rules, block.height(), parent, block.time(), base_fee, bound.fee_recipient)
}

/// Provides the ancestor hashes for a block that is executed on top of `parent`.
pub(crate) struct OnParent<'a> {
    pub(crate) parent: &'a Executed,
    pub(crate) below: &'a AncestorHashes<'a>,
}

impl Ancestors for OnParent<'_> {
    fn block_hash(&self, height: Height) -> Option<BlockHash> {
        if height == self.parent.height() { Some(self.parent.hash) } else { self.below.block_hash(height) }
    }
}

impl<H: BlockHistory> Reader<H> {
    /// Returns the block at `height` with its state, and a source of its ancestors' hashes.
    fn block_with_ancestor_hashes(
        &self,
        height: Height,
    ) -> Result<(std::sync::Arc<Executed>, AncestorHashes<'_>), NoState> {
        let recent =
            self.with_recent(|recent| Some((recent.at(height)?.clone(), AncestorHashes::of(recent, height))));
        // Treating a failed read as a zero hash would give a wrong result, so unwind instead, as a failed
        // account read does.
        let read = |height| match self.header_at(height) {
            Ok(header) => header.map(|header| header.hash()),
            Err(error) => std::panic::resume_unwind(Box::new(error.to_string())),
        };
        recent.map_or_else(
            || {
                Ok((
                    self.state_at(height)?,
                    AncestorHashes { height, hashes: Vec::new(), read: Some(Box::new(read)) },
                ))
            },
            Ok,
        )
    }
}
