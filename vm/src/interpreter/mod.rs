//! The interpreter runs one frame's code until the frame ends, halts, or starts another frame.
//!
//! [`run`] is the fetch-decode-execute loop. Each match arm handles one instruction or family, mostly in
//! opcode order. Short instructions are implemented inline, and longer ones in submodules that follow the
//! Yellow Paper's grouping ([`storage`] has `SSTORE`, and [`calls`] has `CALL`). Stack limits, base gas and
//! the static-call check are driven by the opcode table, so no arm repeats them.
//!
//! For speed, the program counter, gas and stack height are local variables that the compiler can keep in
//! registers. Helper functions therefore take the gas by value and return the remainder. Frequently executed
//! code is translated and run by [`segment`].

mod arithmetic;
mod calls;
mod creation;
mod data;
mod environment;
mod segment;
mod storage;

pub(crate) use calls::CallRequest;
pub(crate) use creation::CreateRequest;
pub use creation::create_address;
pub(crate) use segment::SegmentCache;

use crate::frame::{Frame, Scope};
use crate::gas;
use crate::halt::Halt;
use crate::memory::saturating_usize;
use crate::opcode::{self as op, Opcode};
use crate::tracer::{Step, Tracer};
use alloy_primitives::{Address, U256};
use arithmetic::from_bool;
use segment::Segments;

/// The maximum number of items on a frame's stack.
pub(crate) const STACK_LIMIT: usize = 1024;
/// The bit mask applied to stack indexes, which lets the compiler omit bounds checks.
const MASK: usize = STACK_LIMIT - 1;
/// The number of words allocated for a frame's stack: a full EVM stack, plus scratch space for hot bytecode
/// that has been translated into register operations.
pub(crate) const STACK_ROOM: usize = STACK_LIMIT + segment::REGISTERS;

/// The buffer that holds a frame's operand stack.
pub(crate) type Stack = [U256; STACK_ROOM];

/// The reason why the interpreter loop ([`run`]) stopped executing a frame.
pub(crate) enum Exit {
    /// The frame succeeded. Its output is a range of its memory.
    Return { offset: usize, len: usize },
    /// The frame reverted its changes. Its output is a range of its memory.
    Revert { offset: usize, len: usize },
    /// The frame ended with an exceptional halt.
    Halt(Halt),
    /// The frame makes a call and waits for the result.
    Call(CallRequest),
    /// The frame creates a contract and waits for the result.
    Create(CreateRequest),
}

/// Executes a frame from its current program counter until the frame ends, or starts a call or creation.
pub(crate) fn run<T: Tracer>(
    frame: &mut Frame,
    stack: &mut Stack,
    segments: &mut Segments,
    scope: &mut Scope<'_, '_, T>,
) -> Exit {
    let analysed = frame.code.clone();
    let code = analysed.padded();
    let mut pc = frame.pc;
    let mut gas = frame.gas;
    let mut height = frame.stack_height;
    // Translated segments do not report single steps or jumps, so they are disabled for tracers that need
    // those.
    let uses_segments = !T::STEPS && !T::STOPS;

    // The `$n`th stack item, counting from 1 at the top. Item 0 is the free slot above the top.
    macro_rules! item {
        ($n:expr) => {
            stack[height.wrapping_sub($n) & MASK]
        };
    }
    let exit = 'run: loop {
        macro_rules! halt {
            ($halt:expr) => {{
                std::hint::cold_path();
                break 'run Exit::Halt($halt);
            }};
        }
        macro_rules! attempt {
            ($result:expr) => {
                match $result {
                    Ok(value) => value,
                    Err(halt) => halt!(halt),
                }
            };
        }
        // Applies the opcode table's stack limits, static-call check and base gas.
        macro_rules! begin {
            ($name:ident) => {
                const ROW: Opcode = op::properties(op::$name);
                const INPUTS: usize = ROW.inputs as usize;
                const OUTPUTS: usize = ROW.outputs as usize;
                if height < INPUTS {
                    halt!(Halt::StackUnderflow);
                }
                if OUTPUTS > INPUTS && height > STACK_LIMIT - (OUTPUTS - INPUTS) {
                    halt!(Halt::StackOverflow);
                }
                if ROW.writes && frame.is_static {
                    halt!(Halt::WriteInStaticFrame);
                }
                gas = attempt!(gas::charge(gas, ROW.gas as u64));
            };
        }
        // Runs an instruction. The body reads its inputs from `item!(1)` onwards, and writes any output over
        // the last input.
        macro_rules! instruction {
            ($name:ident, $body:expr) => {{
                begin!($name);
                $body;
                height = height.wrapping_add(OUTPUTS).wrapping_sub(INPUTS);
                if uses_segments && const { !segment::is_translated(op::$name) } {
                    continue 'run;
                }
            }};
        }
        // Pushes one value.
        macro_rules! push {
            ($name:ident, $value:expr) => {
                instruction!($name, item!(0) = $value)
            };
        }
        // Replaces the top item.
        macro_rules! unary {
            ($name:ident, $operation:expr) => {
                instruction!($name, item!(1) = $operation(&item!(1)))
            };
        }
        // Replaces the two top items with one.
        macro_rules! binary {
            ($name:ident, $operation:expr) => {
                instruction!($name, item!(2) = $operation(&item!(1), &item!(2)))
            };
        }
        macro_rules! push_data {
            ($length:expr) => {
                instruction!(PUSH1, {
                    item!(0) = data::read_push_data(code, pc, $length);
                    pc = pc.wrapping_add($length);
                })
            };
        }
        // Jumps to the offset on top of the stack. Unless steps are traced, this also executes the `JUMPDEST`
        // there.
        macro_rules! jump {
            () => {
                if T::STOPS && scope.tracer.stop(scope.memory.total_len()) {
                    halt!(Halt::Stopped);
                }
                pc = attempt!(analysed.jump_destination(&item!(1)).ok_or(Halt::BadJump));
                if !T::STEPS {
                    gas = attempt!(gas::charge(gas, op::properties(op::JUMPDEST).gas as u64));
                    pc = pc.wrapping_add(1);
                }
            };
        }
        macro_rules! log {
            ($name:ident) => {
                instruction!($name, {
                    const TOPICS: usize = op::properties(op::$name).inputs as usize - 2;
                    let topics: [U256; TOPICS] = std::array::from_fn(|n| item!(n + 3));
                    gas = attempt!(data::log(scope, frame, gas, &item!(1), &item!(2), &topics));
                })
            };
        }
        // Ends the frame, with its output in memory.
        macro_rules! finish {
            ($name:ident, $exit:ident) => {{
                begin!($name);
                let (left, offset, len) =
                    attempt!(data::expand_for_range(scope.memory, gas, &item!(1), &item!(2)));
                gas = left;
                break 'run Exit::$exit { offset, len };
            }};
        }
        // Leaves the loop for another frame. The machine pushes its result later.
        macro_rules! descend {
            ($name:ident, $exit:ident, $prepare:path) => {{
                begin!($name);
                let operands: [U256; INPUTS] = std::array::from_fn(|n| item!(n + 1));
                height = height.wrapping_sub(INPUTS);
                let (left, request) = attempt!($prepare(scope, frame, gas, operands));
                gas = left;
                break 'run Exit::$exit(request);
            }};
        }

        // A translated segment can start wherever a frame resumes, after a jump, or after an untranslatable
        // instruction.
        if uses_segments && segments.get_or_translate(&analysed, pc).is_some() {
            frame.pc = pc;
            frame.gas = gas;
            frame.stack_height = height;
            attempt!(segments.run(frame, stack, scope));
            pc = frame.pc;
            gas = frame.gas;
            height = frame.stack_height;
        }
        loop {
            let Some(&opcode) = code.get(pc) else { break 'run Exit::Return { offset: 0, len: 0 } };
            if T::STEPS {
                let stack = &stack[..height];
                let memory = scope.memory.frame_bytes();
                let depth = scope.depth;
                let return_data = &scope.return_data[..];
                let refund = scope.journal.refund();
                scope.tracer.step(&Step { depth, pc, opcode, gas, stack, memory, return_data, refund });
            }
            pc = pc.wrapping_add(1);

            match opcode {
                // `DUP` and `SWAP` come first, because a range comparison is predicted better than a jump
                // table. After the depth check, each can use the table row of `DUP1` or `SWAP1`.
                op::DUP1..=op::DUP16 => {
                    let Some(index) = height.checked_sub(usize::from(opcode - op::DUP1) + 1) else {
                        halt!(Halt::StackUnderflow)
                    };
                    push!(DUP1, stack[index & MASK]);
                }
                op::SWAP1..=op::SWAP16 => {
                    let Some(index) = height.checked_sub(usize::from(opcode - op::SWAP1) + 2) else {
                        halt!(Halt::StackUnderflow)
                    };
                    instruction!(SWAP1, stack.swap(index & MASK, (height - 1) & MASK));
                }

                op::STOP => break 'run Exit::Return { offset: 0, len: 0 },
                op::ADD => binary!(ADD, |a: &U256, b: &U256| a.wrapping_add(*b)),
                op::MUL => binary!(MUL, |a: &U256, b: &U256| a.wrapping_mul(*b)),
                op::SUB => binary!(SUB, |a: &U256, b: &U256| a.wrapping_sub(*b)),
                op::DIV => binary!(DIV, arithmetic::div),
                op::SDIV => binary!(SDIV, arithmetic::sdiv),
                op::MOD => binary!(MOD, arithmetic::rem),
                op::SMOD => binary!(SMOD, arithmetic::smod),
                op::ADDMOD => {
                    instruction!(ADDMOD, item!(3) = arithmetic::addmod(&item!(1), &item!(2), &item!(3)));
                }
                op::MULMOD => {
                    instruction!(MULMOD, item!(3) = arithmetic::mulmod(&item!(1), &item!(2), &item!(3)));
                }
                op::EXP => instruction!(EXP, {
                    gas = attempt!(gas::charge(gas, gas::exp_cost(&item!(2))));
                    item!(2) = arithmetic::exp(&item!(1), &item!(2));
                }),
                op::SIGNEXTEND => binary!(SIGNEXTEND, arithmetic::signextend),

                op::LT => binary!(LT, |a: &U256, b: &U256| from_bool(a < b)),
                op::GT => binary!(GT, |a: &U256, b: &U256| from_bool(a > b)),
                op::SLT => binary!(SLT, |a, b| from_bool(arithmetic::signed_cmp(a, b).is_lt())),
                op::SGT => binary!(SGT, |a, b| from_bool(arithmetic::signed_cmp(a, b).is_gt())),
                op::EQ => binary!(EQ, |a: &U256, b: &U256| from_bool(a == b)),
                op::ISZERO => unary!(ISZERO, |a: &U256| from_bool(a.is_zero())),
                op::AND => binary!(AND, |a: &U256, b: &U256| *a & *b),
                op::OR => binary!(OR, |a: &U256, b: &U256| *a | *b),
                op::XOR => binary!(XOR, |a: &U256, b: &U256| *a ^ *b),
                op::NOT => unary!(NOT, |a: &U256| !*a),
                op::BYTE => binary!(BYTE, arithmetic::byte),
                op::SHL => binary!(SHL, arithmetic::shl),
                op::SHR => binary!(SHR, arithmetic::shr),
                op::SAR => binary!(SAR, arithmetic::sar),
                op::CLZ if scope.journal.fork().opcodes[op::CLZ as usize].is_some() => {
                    unary!(CLZ, |a: &U256| U256::from(a.leading_zeros()));
                }

                op::KECCAK256 => instruction!(KECCAK256, {
                    let (left, hash) = attempt!(data::keccak256(scope.memory, gas, &item!(1), &item!(2)));
                    gas = left;
                    item!(2) = hash;
                }),

                op::ADDRESS => push!(ADDRESS, word(&frame.address)),
                op::BALANCE => instruction!(BALANCE, {
                    gas = attempt!(environment::balance(scope, gas, &mut item!(1)));
                }),
                op::ORIGIN => push!(ORIGIN, word(&scope.environment.origin)),
                op::CALLER => push!(CALLER, word(&frame.caller)),
                op::CALLVALUE => push!(CALLVALUE, frame.value),
                op::CALLDATALOAD => unary!(CALLDATALOAD, |at| data::call_data_word(scope, frame, at)),
                op::CALLDATASIZE => push!(CALLDATASIZE, U256::from(frame.input.len)),
                op::CALLDATACOPY => instruction!(CALLDATACOPY, {
                    gas =
                        attempt!(data::call_data_copy(scope, frame, gas, [&item!(1), &item!(2), &item!(3)]));
                }),
                op::CODESIZE => push!(CODESIZE, U256::from(analysed.bytes().len())),
                op::CODECOPY => instruction!(CODECOPY, {
                    let operands = [&item!(1), &item!(2), &item!(3)];
                    gas = attempt!(data::copy(scope.memory, gas, operands, analysed.bytes()));
                }),
                op::GASPRICE => push!(GASPRICE, scope.environment.gas_price),
                op::EXTCODESIZE => instruction!(EXTCODESIZE, {
                    gas = attempt!(environment::extcodesize(scope, gas, &mut item!(1)));
                }),
                op::EXTCODECOPY => instruction!(EXTCODECOPY, {
                    let operands = [&item!(2), &item!(3), &item!(4)];
                    gas = attempt!(environment::extcodecopy(scope, gas, &item!(1), operands));
                }),
                op::RETURNDATASIZE => push!(RETURNDATASIZE, U256::from(scope.return_data.len())),
                op::RETURNDATACOPY => instruction!(RETURNDATACOPY, {
                    gas = attempt!(data::return_data_copy(scope, gas, [&item!(1), &item!(2), &item!(3)]));
                }),
                op::EXTCODEHASH => instruction!(EXTCODEHASH, {
                    gas = attempt!(environment::extcodehash(scope, gas, &mut item!(1)));
                }),

                op::BLOCKHASH => unary!(BLOCKHASH, |number| environment::blockhash(scope, number)),
                op::COINBASE => push!(COINBASE, word(&scope.environment.block.coinbase)),
                op::TIMESTAMP => push!(TIMESTAMP, environment::timestamp(scope)),
                op::NUMBER => push!(NUMBER, U256::from(scope.environment.block.number)),
                op::PREVRANDAO => push!(PREVRANDAO, scope.environment.block.prev_randao.into()),
                op::GASLIMIT => push!(GASLIMIT, U256::from(scope.environment.block.gas_limit)),
                op::CHAINID => push!(CHAINID, U256::from(scope.environment.block.chain_id)),
                op::SELFBALANCE => push!(SELFBALANCE, scope.journal.account(frame.account).balance),
                op::BASEFEE => push!(BASEFEE, scope.environment.block.base_fee),
                op::BLOBHASH => unary!(BLOBHASH, |at| environment::blobhash(scope, at)),
                op::BLOBBASEFEE => push!(BLOBBASEFEE, scope.environment.block.blob_base_fee),

                op::POP => instruction!(POP, {}),
                op::MLOAD => instruction!(MLOAD, {
                    let offset = saturating_usize(&item!(1));
                    gas = attempt!(scope.memory.expand(gas, offset, 32));
                    item!(1) = scope.memory.word(offset);
                }),
                op::MSTORE => instruction!(MSTORE, {
                    let offset = saturating_usize(&item!(1));
                    gas = attempt!(scope.memory.expand(gas, offset, 32));
                    scope.memory.set_word(offset, &item!(2));
                }),
                op::MSTORE8 => instruction!(MSTORE8, {
                    let offset = saturating_usize(&item!(1));
                    gas = attempt!(scope.memory.expand(gas, offset, 1));
                    scope.memory.set_byte(offset, item!(2).byte(0));
                }),
                op::SLOAD => instruction!(SLOAD, {
                    gas = attempt!(storage::sload(scope, frame, gas, &mut item!(1)));
                }),
                op::SSTORE => instruction!(SSTORE, {
                    gas = attempt!(storage::sstore(scope, frame, gas, &item!(1), &item!(2)));
                }),
                op::JUMP => instruction!(JUMP, {
                    jump!();
                }),
                op::JUMPI => instruction!(JUMPI, {
                    if !item!(2).is_zero() {
                        jump!();
                    }
                }),
                op::PC => push!(PC, U256::from(pc - 1)),
                op::MSIZE => push!(MSIZE, U256::from(scope.memory.len())),
                op::GAS => push!(GAS, U256::from(gas)),
                op::JUMPDEST => instruction!(JUMPDEST, {}),
                op::TLOAD => unary!(TLOAD, |key: &U256| scope.journal.transient(frame.account, *key)),
                op::TSTORE => {
                    instruction!(TSTORE, scope.journal.set_transient(frame.account, item!(1), item!(2)));
                }
                op::MCOPY => instruction!(MCOPY, {
                    gas = attempt!(data::mcopy(scope.memory, gas, [&item!(1), &item!(2), &item!(3)]));
                }),

                op::PUSH0 => push!(PUSH0, U256::ZERO),
                op::PUSH1 => push_data!(1),
                op::PUSH2 => push_data!(2),
                op::PUSH3..=op::PUSH32 => push_data!(usize::from(opcode - op::PUSH0)),

                op::LOG0 => log!(LOG0),
                op::LOG1 => log!(LOG1),
                op::LOG2 => log!(LOG2),
                op::LOG3 => log!(LOG3),
                op::LOG4 => log!(LOG4),

                op::CREATE => descend!(CREATE, Create, creation::create),
                op::CALL => descend!(CALL, Call, calls::call),
                op::CALLCODE => descend!(CALLCODE, Call, calls::callcode),
                op::RETURN => finish!(RETURN, Return),
                op::DELEGATECALL => descend!(DELEGATECALL, Call, calls::delegatecall),
                op::CREATE2 => descend!(CREATE2, Create, creation::create2),
                op::STATICCALL => descend!(STATICCALL, Call, calls::staticcall),
                op::REVERT => finish!(REVERT, Revert),
                op::INVALID => halt!(Halt::Invalid),
                op::SELFDESTRUCT => {
                    begin!(SELFDESTRUCT);
                    gas = attempt!(creation::self_destruct(scope, frame, gas, &item!(1)));
                    break 'run Exit::Return { offset: 0, len: 0 };
                }
                _ => halt!(Halt::UndefinedOpcode(opcode)),
            }
        }
    };
    frame.pc = pc;
    frame.gas = gas;
    frame.stack_height = height;
    exit
}

/// Converts an address to a stack word.
#[inline(always)]
fn word(address: &Address) -> U256 {
    address.into_word().into()
}
