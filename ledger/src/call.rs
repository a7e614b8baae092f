//! Calls without a transaction, gas estimates, and traces of past transactions, for readers.
//!
//! All of them run on the state of a block, on the reader's own thread, within [`Bounds`]: gas,
//! memory, and the caller's clock. A call at a block sees the state after it, with the block's own number,
//! time and fees. [`crate::trial`] runs a call as the next block would.

use synod_types::{B256, BlockHash, Bytes, Height, TransactionId, U256};
use synod_vm::tracer::{Limited, NoTracer, Tracer};
use synod_vm::{Estimate, Execution, Host, Refusal, Vm};

use crate::execution::contract::{BlockHost, environment};
use crate::execution::{self, Ancestors, BLOCK_HASHES, LeftOut, Parent, Traced};
use crate::history::BlockHistory;
use crate::overrides::Question;
use crate::reader::{NoState, Reader};
use crate::recent::{Executed, Recent};
use crate::state::{DiffBuilder, StateRead};
use crate::store::StoreError;

/// The limits of one question.
pub struct Bounds<'a> {
    /// The most gas. A call without a limit of its own gets all of it.
    pub gas: u64,
    /// How many bytes of memory the call's frames may use together.
    pub memory_bytes: usize,
    /// Called from time to time: whether the call has taken too long.
    pub is_time_up: &'a dyn Fn() -> bool,
}

/// Why a question about contracts has no answer.
#[derive(Debug, thiserror::Error)]
pub enum CallError {
    /// The state is not available.
    #[error(transparent)]
    NoState(#[from] NoState),
    /// The call cannot begin.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// It exceeded its time or memory.
    #[error("the call needs more time or memory than this node allows")]
    Stopped,
    /// The caller's own waiting transactions use up the gas for one question.
    #[error("the sender's waiting transactions leave too little gas to try this one")]
    Crowded,
    /// The blocks of a simulation are out of order, too many or too full.
    #[error("{0}")]
    Plan(&'static str),
    /// The chain was reorganised in the meantime.
    #[error("the chain changed during this request: try again")]
    Moved,
    /// The index failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The block log failed.
    #[error("the block log failed: {0}")]
    History(String),
}

/// A transaction, as it ran in its block.
#[derive(Debug)]
pub struct Watched<T> {
    /// The block.
    pub height: Height,
    /// Its hash.
    pub block_hash: BlockHash,
    /// The transaction's index in it.
    pub index: u32,
    /// The result.
    pub execution: Execution,
    /// The tracer, with its records.
    pub tracer: T,
}

/// An answer, and the block that it refers to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct At<T> {
    /// The block's height.
    pub height: Height,
    /// Its hash.
    pub block_hash: BlockHash,
    /// The answer.
    pub answer: T,
}

/// The hashes just below a block, newest last.
pub(crate) struct Below<'a> {
    height: Height,
    hashes: Vec<BlockHash>,
    /// For a block below the window, they are read when a contract asks.
    read: Option<Box<dyn Fn(Height) -> Option<BlockHash> + 'a>>,
}

impl Below<'_> {
    pub(crate) fn of(recent: &Recent, height: Height) -> Self {
        let lowest = height.0.saturating_sub(BLOCK_HASHES);
        let hashes = (lowest..height.0).filter_map(|below| recent.hash_at(Height(below))).collect();
        Self { height, hashes, read: None }
    }
}

impl Ancestors for Below<'_> {
    fn block_hash(&self, height: Height) -> Option<BlockHash> {
        if let Some(read) = &self.read {
            return read(height);
        }
        let below = usize::try_from(self.height.0.checked_sub(height.0)?).ok()?;
        self.hashes.get(self.hashes.len().checked_sub(below)?).copied()
    }
}

impl<H: BlockHistory> Reader<H> {
    /// Executes a call at a block (EVM-15). Any sender and nonce are allowed, and with a fee of zero it costs
    /// nothing.
    ///
    /// # Errors
    /// [`CallError`]. A call that reverts or halts is an answer, not an error.
    pub fn call<'a>(
        &self,
        at: Height,
        question: impl Into<Question<'a>>,
        bounds: &Bounds<'_>,
    ) -> Result<At<Execution>, CallError> {
        self.call_traced(at, question, NoTracer, bounds).map(|(execution, NoTracer)| execution)
    }

    /// As [`Self::call`], with a tracer.
    ///
    /// # Errors
    /// As [`Self::call`].
    pub fn call_traced<'a, T: Tracer>(
        &self,
        at: Height,
        question: impl Into<Question<'a>>,
        tracer: T,
        bounds: &Bounds<'_>,
    ) -> Result<(At<Execution>, T), CallError> {
        let question = question.into();
        self.ask(at, question, tracer, bounds, |host, block, tracer| {
            Vm::new().call_traced(host, block, question.call, bounds.gas, tracer)
        })
    }

    /// Finds the gas that a call needs at a block.
    pub fn estimate<'a>(
        &self,
        at: Height,
        question: impl Into<Question<'a>>,
        bounds: &Bounds<'_>,
    ) -> Result<At<Estimate>, CallError> {
        let question = question.into();
        let found = self.ask(at, question, NoTracer, bounds, |host, block, tracer| {
            Vm::new().estimate_traced(host, block, question.call, bounds.gas, tracer)
        });
        found.map(|(estimate, NoTracer)| estimate)
    }

    fn ask<A, T: Tracer>(
        &self,
        at: Height,
        question: Question<'_>,
        tracer: T,
        bounds: &Bounds<'_>,
        run: impl FnOnce(&dyn Host, &synod_vm::Block, &mut Limited<'_, T>) -> Result<A, Refusal>,
    ) -> Result<(At<A>, T), CallError> {
        let (block, below) = self.block_and_below(at)?;
        let rules = self.rules_after(&block);
        let changes = DiffBuilder::new(&block.view);
        let host = BlockHost::new(&changes, &below).with(rules.permissions);
        let mut tracer = Limited::new(tracer, bounds.memory_bytes, bounds.is_time_up);
        let answer = question
            .on(&host, &environment_of(&rules, &block), |host, block| run(host, block, &mut tracer))?;
        if tracer.was_stopped() {
            return Err(CallError::Stopped);
        }
        Ok((At { height: block.height(), block_hash: block.hash, answer }, tracer.tracer))
    }

    /// Executes a transaction of the chain again, as it ran in its block, with a tracer. `None` when it is
    /// unknown.
    pub fn trace<T: Tracer>(
        &self,
        id: &TransactionId,
        tracer: T,
        bounds: &Bounds<'_>,
    ) -> Result<Option<Watched<T>>, CallError> {
        let Some(located) = self.transaction(id)? else { return Ok(None) };
        let height = located.height;
        let index = located.index;
        let body = self.block_at(height).map_err(|error| CallError::History(error.to_string()))?;
        let body = body.ok_or(CallError::Moved)?;
        let below_height = Height(height.0.checked_sub(1).ok_or(CallError::Moved)?);
        let (parent, below) = self.block_and_below(below_height)?;
        if body.header.parent != parent.hash {
            return Err(CallError::Moved);
        }
        let block_hash = body.hash();
        let time = body.time();
        let genesis = self.rules().genesis;
        let first = body.transactions.into_iter().take(index as usize + 1);
        let block = Traced {
            time,
            fee_recipient: body.commitment.fee_recipient,
            transactions: first.map(|one| one.accepted_before(genesis)).collect(),
        };
        let ancestors = OnParent { parent: &parent, below: &below };
        let on = Parent { hash: parent.hash, height: parent.height(), ancestors: &ancestors };
        let mut tracer = Limited::new(tracer, bounds.memory_bytes, bounds.is_time_up);
        let go_on = || !(bounds.is_time_up)();
        let rules = self.rules();
        let ran = execution::trace(&mut Vm::new(), rules, &parent.view, &on, &block, &mut tracer, &go_on);
        let execution = ran.map_err(|_: LeftOut| CallError::Moved)?.ok_or(CallError::Stopped)?;
        if tracer.was_stopped() {
            return Err(CallError::Stopped);
        }
        Ok(Some(Watched { height, block_hash, index, execution, tracer: tracer.tracer }))
    }

    /// Executes all transactions of a block again, each with a tracer from `tracer`, and gives the results to `each`. It
    /// stops when `each` returns false. The block may be the next one.
    pub fn trace_block<T: Tracer>(
        &self,
        body: &synod_types::Block,
        bounds: &Bounds<'_>,
        tracer: impl Fn() -> T,
        mut each: impl FnMut(TransactionId, Execution, T) -> bool,
    ) -> Result<(), CallError> {
        let Some(below_height) = body.height().0.checked_sub(1).filter(|_| !body.transactions.is_empty())
        else {
            return Ok(());
        };
        let (parent, below) = self.block_and_below(Height(below_height))?;
        if body.header.parent != parent.hash {
            return Err(CallError::Moved);
        }
        let transactions =
            body.transactions.iter().map(|one| one.clone().accepted_before(self.rules().genesis));
        let block = Traced {
            time: body.time(),
            fee_recipient: body.commitment.fee_recipient,
            transactions: transactions.collect(),
        };
        let ancestors = OnParent { parent: &parent, below: &below };
        let on = Parent { hash: parent.hash, height: parent.height(), ancestors: &ancestors };
        let mut is_stopped = false;
        let ran = execution::trace_each(self.rules(), &parent.view, &on, &block, |transaction, run| {
            let mut tracer = Limited::new(tracer(), bounds.memory_bytes, bounds.is_time_up);
            let execution = run(&mut tracer);
            is_stopped = tracer.was_stopped() || (bounds.is_time_up)();
            !is_stopped && each(transaction.id(), execution, tracer.tracer)
        });
        ran.map_err(|_: LeftOut| CallError::Moved)?;
        if is_stopped { Err(CallError::Stopped) } else { Ok(()) }
    }

    /// Shows the state after a block, and the block's data.
    pub fn inspect<A>(
        &self,
        at: Height,
        look: impl FnOnce(&dyn Host, &synod_vm::Block) -> A,
    ) -> Result<At<A>, CallError> {
        let (block, below) = self.block_and_below(at)?;
        let rules = self.rules_after(&block);
        let changes = DiffBuilder::new(&block.view);
        let answer =
            look(&BlockHost::new(&changes, &below).with(rules.permissions), &environment_of(&rules, &block));
        Ok(At { height: block.height(), block_hash: block.hash, answer })
    }

    /// An account's code at a block, with its hash. `None` for an account without code.
    pub fn code(
        &self,
        at: Height,
        address: &synod_types::Address,
    ) -> Result<At<Option<(B256, Bytes)>>, NoState> {
        let (block, _) = self.block_and_below(at)?;
        let code_hash = block.view.account(address).code_hash;
        let read = |hash: B256| block.view.code(&hash).map(|code| (hash, code)).ok_or(NoState::Code(at));
        let answer = code_hash.map(|hash| read(*hash)).transpose()?;
        Ok(At { height: block.height(), block_hash: block.hash, answer })
    }

    /// A storage slot at a block.
    pub fn slot(&self, at: Height, address: &synod_types::Address, slot: &B256) -> Result<At<U256>, NoState> {
        let (block, _) = self.block_and_below(at)?;
        let answer = block.view.slot(address, slot);
        Ok(At { height: block.height(), block_hash: block.hash, answer })
    }
}

/// A call at a block runs on the state after it, and so under the rules after it.
fn environment_of(rules: &execution::Rules, block: &Executed) -> synod_vm::Block {
    let parent = &block.header.parent;
    let bound = &block.commitment;
    let base_fee = if rules.free { 0 } else { bound.base_fee };
    environment(rules, block.height(), parent, block.time(), base_fee, bound.fee_recipient)
}

/// The ancestors of a child of `parent`.
pub(crate) struct OnParent<'a> {
    pub(crate) parent: &'a Executed,
    pub(crate) below: &'a Below<'a>,
}

impl Ancestors for OnParent<'_> {
    fn block_hash(&self, height: Height) -> Option<BlockHash> {
        if height == self.parent.height() { Some(self.parent.hash) } else { self.below.block_hash(height) }
    }
}

impl<H: BlockHistory> Reader<H> {
    /// A block whose state is available, and the hashes below it.
    fn block_and_below(&self, height: Height) -> Result<(std::sync::Arc<Executed>, Below<'_>), NoState> {
        let recent = self.with_recent(|recent| Some((recent.at(height)?.clone(), Below::of(recent, height))));
        // An answer with a hash of zero would be wrong, so a failed read unwinds, as that of an account does.
        let read = |height| match self.header_at(height) {
            Ok(header) => header.map(|header| header.hash()),
            Err(error) => std::panic::resume_unwind(Box::new(error.to_string())),
        };
        recent.map_or_else(
            || Ok((self.state_at(height)?, Below { height, hashes: Vec::new(), read: Some(Box::new(read)) })),
            Ok,
        )
    }
}
