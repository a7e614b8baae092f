//! Runs a transaction's call frames. The frames are kept on an explicit stack on the heap, so even the
//! deepest call chain needs no native recursion (EVM-3).
//!
//! The interpreter runs the top frame until it ends, or starts a call or creation. A call to a precompile or
//! to an account without code completes immediately, without a frame.

use crate::code::Code;
use crate::frame::{Environment, Frame, Input, Scope, Source, Stacks};
use crate::gas;
use crate::halt::Halt;
use crate::interpreter::{self, CallRequest, CreateRequest, Exit, SegmentCache};
use crate::journal::{AccountId, Checkpoint, Journal};
use crate::memory::Memory;
use crate::precompile::Precompile;
use crate::tracer::{CallEnd, CallKind, CallStart, Tracer};
use alloy_primitives::{Address, U256};
use std::sync::Arc;

/// The maximum call depth, at which a frame cannot start another call. The transaction's top-level frame has
/// depth 0 (EVM-2).
const DEPTH_LIMIT: usize = 1024;

/// The outcome of a transaction or call frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Status {
    /// Execution succeeded.
    Success,
    /// The code executed `REVERT`. Its changes are undone, and unused gas is returned.
    Revert,
    /// Execution ended with an exceptional halt, which undoes its changes and normally consumes all of its
    /// gas.
    Halt(Halt),
}

/// The status and remaining gas of a finished frame. The frame's output is in the shared return data buffer.
#[derive(Debug, Clone, Copy)]
pub(crate) struct End {
    pub(crate) status: Status,
    pub(crate) gas_left: u64,
}

/// The VM's frame, stack and memory buffers, which are reused across transactions to avoid allocations.
#[derive(Default)]
pub(crate) struct Buffers {
    frames: Vec<Frame>,
    stacks: Stacks,
    memory: Memory,
    return_data: Vec<u8>,
    pub(crate) segments: SegmentCache,
}

/// The executor of one transaction, which manages its stack of call frames.
pub(crate) struct Machine<'m, 'h, T> {
    pub(crate) buffers: &'m mut Buffers,
    pub(crate) journal: Journal<'h>,
    pub(crate) environment: Environment<'m>,
    pub(crate) tracer: &'m mut T,
}

impl Buffers {
    /// The capacity, in bytes, that the return data buffer retains between transactions.
    const KEPT_RETURN_BYTES: usize = 1 << 16;

    /// Clears the previous transaction's data, and releases excess capacity.
    pub(crate) fn reset(&mut self) {
        self.frames.clear();
        self.stacks.shrink();
        self.memory.reset();
        self.return_data.clear();
        self.return_data.shrink_to(Self::KEPT_RETURN_BYTES);
    }
}

impl<T: Tracer> Machine<'_, '_, T> {
    /// Runs the transaction's top-level call to completion, including all nested calls.
    pub(crate) fn run_call(&mut self, request: CallRequest) -> End {
        match self.start_call(request) {
            Some(end) => end,
            None => self.run(),
        }
    }

    /// Runs the transaction's top-level contract creation to completion, including all nested calls.
    pub(crate) fn run_create(&mut self, request: CreateRequest, creator: AccountId) -> End {
        match self.start_create(request, creator) {
            Some(end) => end,
            None => self.run(),
        }
    }

    /// Returns the output of the most recently finished frame.
    pub(crate) fn output(&self) -> &[u8] {
        &self.buffers.return_data
    }

    /// Runs frames until the top-level frame ends, and returns its result.
    fn run(&mut self) -> End {
        loop {
            match self.run_top_frame() {
                Exit::Call(request) => {
                    let output = request.output;
                    if let Some(end) = self.start_call(request) {
                        self.deliver_call(end, output);
                    }
                }
                Exit::Create(request) => {
                    let address = request.address;
                    let creator = self.top().account;
                    if let Some(end) = self.start_create(request, creator) {
                        self.deliver_creation(end, address);
                    }
                }
                exit => {
                    if let Some(last) = self.end_top_frame(exit) {
                        return last;
                    }
                }
            }
        }
    }

    fn run_top_frame(&mut self) -> Exit {
        if T::STOPS && self.tracer.stop(self.buffers.memory.total_len()) {
            return Exit::Halt(Halt::Stopped);
        }
        let Buffers { frames, stacks, memory, return_data, segments } = &mut *self.buffers;
        let segments = segments.of_fork(self.environment.block.fork);
        let depth = frames.len() - 1;
        let frame = &mut frames[depth];
        let stack = stacks.stack_at(frame.stack_base);
        let scope = &mut Scope {
            memory,
            journal: &mut self.journal,
            return_data,
            environment: &self.environment,
            tracer: self.tracer,
            depth,
        };
        interpreter::run(frame, stack, segments, scope)
    }

    fn top(&mut self) -> &mut Frame {
        self.buffers.frames.last_mut().expect("a frame is running")
    }

    /// Starts a call. Returns the result if the call completes immediately, or `None` if a new frame was
    /// pushed.
    fn start_call(&mut self, request: CallRequest) -> Option<End> {
        self.tracer.enter(&CallStart {
            kind: request.kind,
            depth: self.buffers.frames.len(),
            caller: request.caller,
            address: self.journal.address(request.account),
            code_address: request.code_address,
            value: request.value,
            gas: request.gas,
            input: resolve_input(request.input, &self.environment, &self.buffers.memory),
        });
        self.buffers.return_data.clear();
        let end = self.enter_call(request);
        if let Some(end) = end {
            self.trace_end(end);
        }
        end
    }

    fn enter_call(&mut self, request: CallRequest) -> Option<End> {
        let moved = if request.transfers { request.value } else { U256::ZERO };
        if let Err(halt) = self.check_depth_and_balance(request.payer, moved) {
            return Some(End { status: Status::Halt(halt), gas_left: request.gas });
        }
        let checkpoint = self.journal.checkpoint();
        if request.transfers {
            self.journal.transfer(request.payer, request.account, moved);
        }
        if let Some(precompile) = self.journal.fork().precompile(&request.code_address) {
            return Some(self.call_precompile(precompile, &request, checkpoint));
        }
        if !self.journal.account(request.code_account).has_code() {
            self.tracer.no_code();
            return Some(End { status: Status::Success, gas_left: request.gas });
        }
        if !T::DISABLED && self.journal.address(request.code_account) != request.code_address {
            self.tracer.delegated(&self.journal.address(request.code_account));
        }
        let code = match self.journal.code(request.code_account) {
            Ok(code) => code,
            Err(halt) => {
                self.journal.revert(checkpoint);
                return Some(End { status: Status::Halt(halt), gas_left: 0 });
            }
        };
        let frame = Frame {
            kind: request.kind,
            code,
            pc: 0,
            gas: request.gas,
            stack_base: self.next_stack_base(),
            stack_height: 0,
            caller_memory: self.buffers.memory.enter(),
            account: request.account,
            address: self.journal.address(request.account),
            caller: request.caller,
            value: request.value,
            input: request.input,
            is_static: request.is_static,
            checkpoint,
            output: request.output,
        };
        self.buffers.frames.push(frame);
        None
    }

    /// Checks the preconditions of a call or creation: the call depth limit, and that `payer` can afford
    /// `value`.
    fn check_depth_and_balance(&self, payer: AccountId, value: U256) -> Result<(), Halt> {
        let too_deep = DEPTH_LIMIT + usize::from(synod_types::mutant!("evm-one-frame-more"));
        if self.buffers.frames.len() > too_deep {
            return Err(Halt::TooDeep);
        }
        if self.journal.account(payer).balance < value {
            return Err(Halt::InsufficientBalance);
        }
        Ok(())
    }

    fn next_stack_base(&self) -> usize {
        self.buffers.frames.last().map_or(0, |caller| caller.stack_base + caller.stack_height)
    }

    /// Runs a precompile. If the precompile fails, the call is reverted and consumes all of its gas (EVM-14).
    fn call_precompile(
        &mut self,
        precompile: Precompile,
        request: &CallRequest,
        checkpoint: Checkpoint,
    ) -> End {
        let Buffers { memory, return_data, .. } = &mut *self.buffers;
        let input = resolve_input(request.input, &self.environment, memory);
        match precompile(input, request.gas, return_data) {
            Ok(gas_left) => End { status: Status::Success, gas_left },
            Err(halt) => {
                return_data.clear();
                self.journal.revert(checkpoint);
                let gas_left = if synod_types::mutant!("evm-precompile-keeps-gas") { request.gas } else { 0 };
                End { status: Status::Halt(halt), gas_left }
            }
        }
    }

    /// Starts a contract creation. Returns the result if the creation fails immediately, or `None` if a new
    /// frame was pushed.
    fn start_create(&mut self, request: CreateRequest, creator: AccountId) -> Option<End> {
        self.tracer.enter(&CallStart {
            kind: request.kind,
            depth: self.buffers.frames.len(),
            caller: self.journal.address(creator),
            address: request.address,
            code_address: request.address,
            value: request.value,
            gas: request.gas,
            input: resolve_input(request.init_code, &self.environment, &self.buffers.memory),
        });
        self.buffers.return_data.clear();
        let end = self.enter_create(request, creator);
        if let Some(end) = end {
            self.trace_end(end);
        }
        end
    }

    fn enter_create(&mut self, request: CreateRequest, creator: AccountId) -> Option<End> {
        let nonce_is_last = self.journal.account(creator).nonce == u64::MAX;
        let allowed = self.check_depth_and_balance(creator, request.value);
        if let Err(halt) = allowed.and(if nonce_is_last { Err(Halt::NonceUsedUp) } else { Ok(()) }) {
            return Some(End { status: Status::Halt(halt), gas_left: request.gas });
        }
        if !self.journal.may_deploy(&self.environment.origin) {
            return Some(End { status: Status::Halt(Halt::MayNotDeploy), gas_left: request.gas });
        }
        // The nonce increment and the warming of the address persist even if the creation fails (EVM-9).
        let before = self.journal.checkpoint();
        self.journal.increment_nonce(creator);
        let (account, _) = self.journal.access(&request.address);
        if !self.journal.can_create_contract_at(account) {
            return Some(End { status: Status::Halt(Halt::AddressInUse), gas_left: 0 });
        }
        let nonce_is_lost = synod_types::mutant!("evm-creation-nonce-reverted");
        let checkpoint = if nonce_is_lost { before } else { self.journal.checkpoint() };
        self.journal.mark_created(account);
        self.journal.transfer(creator, account, request.value);
        let code = Code::new(resolve_input(request.init_code, &self.environment, &self.buffers.memory));
        let frame = Frame {
            kind: request.kind,
            code: Arc::new(code),
            pc: 0,
            gas: request.gas,
            stack_base: self.next_stack_base(),
            stack_height: 0,
            caller_memory: self.buffers.memory.enter(),
            account,
            address: request.address,
            caller: self.journal.address(creator),
            value: request.value,
            input: Input { source: Source::Transaction, start: 0, len: 0 },
            is_static: false,
            checkpoint,
            output: (0, 0),
        };
        self.buffers.frames.push(frame);
        None
    }

    /// Pops the current frame, and passes its result to the calling frame. If there is no calling frame,
    /// returns the result instead.
    fn end_top_frame(&mut self, exit: Exit) -> Option<End> {
        let frame = self.buffers.frames.pop().expect("a frame is running");
        let end = self.end_frame(&frame, exit);
        if end.status != Status::Success {
            self.journal.revert(frame.checkpoint);
        }
        self.buffers.memory.leave(frame.caller_memory);
        self.trace_end(end);
        if self.buffers.frames.is_empty() {
            return Some(end);
        }
        if frame.kind.is_creation() {
            self.deliver_creation(end, frame.address);
        } else {
            self.deliver_call(end, frame.output);
        }
        None
    }

    /// Completes a call frame, and returns its status and remaining gas. A successful contract creation
    /// deploys its output as code. Any other output is copied to the return data buffer.
    fn end_frame(&mut self, frame: &Frame, exit: Exit) -> End {
        let Buffers { memory, return_data, .. } = &mut *self.buffers;
        return_data.clear();
        match exit {
            Exit::Return { offset, len } if frame.kind.is_creation() => {
                let limit_bytes = self.journal.fork().code_limit(self.environment.block.code_bytes);
                match deploy(&mut self.journal, frame, memory.slice(offset, len), limit_bytes) {
                    Ok(gas_left) => {
                        self.tracer.deployed(memory.slice(offset, len));
                        if synod_types::mutant!("evm-return-data-not-cleared") {
                            return_data.extend_from_slice(memory.slice(offset, len));
                        }
                        End { status: Status::Success, gas_left }
                    }
                    Err(halt) => End { status: Status::Halt(halt), gas_left: 0 },
                }
            }
            Exit::Return { offset, len } => {
                return_data.extend_from_slice(memory.slice(offset, len));
                End { status: Status::Success, gas_left: frame.gas }
            }
            Exit::Revert { offset, len } => {
                return_data.extend_from_slice(memory.slice(offset, len));
                End { status: Status::Revert, gas_left: frame.gas }
            }
            Exit::Halt(halt) => End { status: Status::Halt(halt), gas_left: 0 },
            Exit::Call(_) | Exit::Create(_) => unreachable!("the frame has ended"),
        }
    }

    /// Pushes a call's result on the caller's stack, and copies its output into the caller's memory.
    fn deliver_call(&mut self, end: End, (offset, len): (usize, usize)) {
        let Buffers { memory, return_data, .. } = &mut *self.buffers;
        let copied = len.min(return_data.len());
        memory.copy_padded(offset, copied, return_data, 0);
        self.deliver(end, U256::from(end.status == Status::Success));
    }

    /// Pushes the result of a contract creation onto the creator's stack: the new contract's address, or zero
    /// on failure.
    fn deliver_creation(&mut self, end: End, address: Address) {
        let success = end.status == Status::Success;
        self.deliver(end, if success { address.into_word().into() } else { U256::ZERO });
    }

    /// Returns a finished call's unused gas to the caller, and pushes `result`. The stack cannot overflow,
    /// because the call's operands were popped.
    fn deliver(&mut self, end: End, result: U256) {
        let caller = self.buffers.frames.last_mut().expect("a call has a caller");
        caller.gas += end.gas_left;
        let stack = self.buffers.stacks.stack_at(caller.stack_base);
        stack[caller.stack_height] = result;
        caller.stack_height += 1;
    }

    fn trace_end(&mut self, end: End) {
        self.tracer.leave(&CallEnd {
            status: end.status,
            gas_left: end.gas_left,
            output: &self.buffers.return_data,
        });
    }
}

/// Stores the code that init code returned, and returns the gas left after the deposit cost (EVM-9). Fails if
/// the code is too long, starts with 0xEF, or cannot be paid for.
fn deploy(journal: &mut Journal<'_>, frame: &Frame, code: &[u8], limit_bytes: usize) -> Result<u64, Halt> {
    if code.first() == Some(&0xef) && !synod_types::mutant!("evm-ef-code-allowed") {
        return Err(Halt::CodeBeginsWithEf);
    }
    if code.len() > limit_bytes {
        return Err(Halt::CodeTooLong);
    }
    let gas_left = gas::charge(frame.gas, code.len() as u64 * gas::CODE_DEPOSIT)?;
    journal.set_code(frame.account, code);
    Ok(gas_left)
}

/// Returns the bytes that `input` refers to, in the transaction's data or in the caller's memory.
fn resolve_input<'a>(input: Input, environment: &Environment<'a>, memory: &'a Memory) -> &'a [u8] {
    match input.source {
        Source::Transaction => &environment.data[input.start..input.start + input.len],
        Source::CallerMemory => memory.absolute_slice(input.start, input.len),
    }
}

impl CallKind {
    /// Returns true for `CREATE` and `CREATE2`.
    pub fn is_creation(self) -> bool {
        matches!(self, Self::Create | Self::Create2)
    }
}
