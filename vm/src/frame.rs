//! A frame: one run of one contract's code, and everything that its instructions can use.

use crate::code::Code;
use crate::interpreter::{STACK_LIMIT, STACK_ROOM, Stack};
use crate::journal::{AccountId, Checkpoint, Journal};
use crate::memory::Memory;
use crate::tracer::CallKind;
use crate::transaction::Block;
use alloy_primitives::{Address, B256, U256};
use std::sync::Arc;

/// A frame on the explicit stack of frames.
pub(crate) struct Frame {
    pub(crate) kind: CallKind,
    pub(crate) code: Arc<Code>,
    pub(crate) pc: usize,
    pub(crate) gas: u64,
    /// The start of the frame's stack in [`Stacks`], and its height.
    pub(crate) stack_base: usize,
    pub(crate) stack_height: usize,
    /// The memory window of the calling frame, restored when this one ends.
    pub(crate) caller_memory: usize,
    /// The account whose storage the code uses.
    pub(crate) account: AccountId,
    pub(crate) address: Address,
    pub(crate) caller: Address,
    pub(crate) value: U256,
    pub(crate) input: Input,
    pub(crate) is_static: bool,
    /// The state to which a revert returns.
    pub(crate) checkpoint: Checkpoint,
    /// The place for a call's output in the caller's memory: (offset, length).
    pub(crate) output: (usize, usize),
}

/// The place of a frame's input: its call data, or init code.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Input {
    pub(crate) source: Source,
    pub(crate) start: usize,
    pub(crate) len: usize,
}

/// The source of an [`Input`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Source {
    /// The transaction's data.
    Transaction,
    /// The memory of the calling frame.
    CallerMemory,
}

/// Values that are the same for all frames of a transaction.
pub(crate) struct Environment<'a> {
    pub(crate) block: &'a Block,
    pub(crate) origin: Address,
    /// The price that the sender really pays for a unit of gas, in wei.
    pub(crate) gas_price: U256,
    pub(crate) data: &'a [u8],
    pub(crate) blob_hashes: &'a [B256],
}

/// Everything that an instruction can use besides its own frame's stack.
pub(crate) struct Scope<'s, 'h, T> {
    pub(crate) memory: &'s mut Memory,
    pub(crate) journal: &'s mut Journal<'h>,
    /// The output of this frame's last call. All frames share one buffer: a call clears it, and a return
    /// replaces it (EVM-8).
    pub(crate) return_data: &'s mut Vec<u8>,
    pub(crate) environment: &'s Environment<'s>,
    pub(crate) tracer: &'s mut T,
    pub(crate) depth: usize,
}

impl<T> Scope<'_, '_, T> {
    /// The frame's call data.
    #[inline(always)]
    pub(crate) fn input(&self, frame: &Frame) -> &[u8] {
        let Input { source, start, len } = frame.input;
        match source {
            Source::Transaction => &self.environment.data[start..start + len],
            Source::CallerMemory => self.memory.absolute(start, len),
        }
    }
}

/// The stacks of all frames, one after the other. A frame's stack begins where its caller's ends, and has
/// room for 1,024 items.
#[derive(Debug, Default)]
pub(crate) struct Stacks(Vec<U256>);

impl Stacks {
    /// How many items may stay allocated between transactions: enough for calls of ordinary depth.
    const KEPT_ITEMS: usize = 32 * STACK_LIMIT;

    /// The stack that begins at `base`.
    #[inline]
    pub(crate) fn window(&mut self, base: usize) -> &mut Stack {
        let end = base + STACK_ROOM;
        if self.0.len() < end {
            self.0.resize(end, U256::ZERO);
        }
        self.0[base..].first_chunk_mut().expect("the vector was just resized")
    }

    /// Frees the memory that only a very deep transaction needs.
    pub(crate) fn shrink(&mut self) {
        self.0.truncate(Self::KEPT_ITEMS);
        self.0.shrink_to(Self::KEPT_ITEMS);
    }
}
