//! Defines call frames. A frame is one execution of a contract's code, with the context that its instructions
//! can access.

use crate::code::Code;
use crate::interpreter::{STACK_LIMIT, STACK_ROOM, Stack};
use crate::journal::{AccountId, Checkpoint, Journal};
use crate::memory::Memory;
use crate::tracer::CallKind;
use crate::transaction::Block;
use alloy_primitives::{Address, B256, U256};
use std::sync::Arc;

/// The execution state of one call or creation. Frames are kept on an explicit stack instead of the native
/// call stack.
pub(crate) struct Frame {
    pub(crate) kind: CallKind,
    pub(crate) code: Arc<Code>,
    pub(crate) pc: usize,
    pub(crate) gas: u64,
    /// The index in [`Stacks`] at which this frame's operand stack begins.
    pub(crate) stack_base: usize,
    pub(crate) stack_height: usize,
    /// The start of the calling frame's memory in the shared buffer, which is restored when this frame ends.
    pub(crate) caller_memory: usize,
    /// The account whose storage the code uses.
    pub(crate) account: AccountId,
    pub(crate) address: Address,
    pub(crate) caller: Address,
    pub(crate) value: U256,
    pub(crate) input: Input,
    pub(crate) is_static: bool,
    /// The journal position to roll back to if this frame reverts.
    pub(crate) checkpoint: Checkpoint,
    /// The offset and length of the region in the caller's memory that receives this frame's output.
    pub(crate) output: (usize, usize),
}

/// The location of a frame's input, which is call data or init code.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Input {
    pub(crate) source: Source,
    pub(crate) start: usize,
    pub(crate) len: usize,
}

/// The buffer that holds a frame's [`Input`].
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
    /// The effective gas price that the sender pays, in wei per gas.
    pub(crate) gas_price: U256,
    pub(crate) data: &'a [u8],
    pub(crate) blob_hashes: &'a [B256],
}

/// The resources that instructions can access besides their frame's stack, such as memory, state and the
/// tracer.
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
    /// Returns the frame's call data.
    #[inline(always)]
    pub(crate) fn input(&self, frame: &Frame) -> &[u8] {
        let Input { source, start, len } = frame.input;
        match source {
            Source::Transaction => &self.environment.data[start..start + len],
            Source::CallerMemory => self.memory.absolute_slice(start, len),
        }
    }
}

/// The operand stacks of all frames in one buffer. Each frame's stack starts at the top of its caller's
/// stack, and can hold 1,024 items.
#[derive(Debug, Default)]
pub(crate) struct Stacks(Vec<U256>);

impl Stacks {
    /// The number of stack items that stay allocated between transactions, which is enough for ordinary call
    /// depths.
    const KEPT_ITEMS: usize = 32 * STACK_LIMIT;

    /// Returns the operand stack that starts at index `base`, growing the buffer if necessary.
    #[inline]
    pub(crate) fn stack_at(&mut self, base: usize) -> &mut Stack {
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
