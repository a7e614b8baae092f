//! Defines the reasons why a call frame can fail. An exceptional halt consumes all of the frame's gas and
//! reverts its changes.
//!
//! Messages begin with geth's wording for the same halt, because indexers match on it to tell a failed call
//! from a failed node.

/// An exceptional halt (Yellow Paper, section 9.4.2).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum Halt {
    /// The instruction costs more gas than is left.
    #[error("out of gas: raise the gas limit")]
    OutOfGas,
    /// The instruction takes more items than the stack has.
    #[error("stack underflow: the code takes more items than the stack has")]
    StackUnderflow,
    /// The stack would have more than 1,024 items.
    #[error("stack limit reached 1024: the code pushes more than 1,024 items")]
    StackOverflow,
    /// The byte is not an instruction of this fork.
    #[error("invalid opcode: opcode 0x{0:02x} not defined; compile the contract for this network's fork")]
    UndefinedOpcode(u8),
    /// The code executed `INVALID`, which compilers emit for a failed assertion.
    #[error("invalid opcode: INVALID; one of the contract's own assertions failed")]
    Invalid,
    /// The code jumped to a byte that is not a `JUMPDEST`, or that is push data.
    #[error("invalid jump destination: the code jumps to a place that is not a JUMPDEST")]
    BadJump,
    /// A static frame tried to change the state (EIP-214).
    #[error("write protection: a static call tried to change the state")]
    WriteInStaticFrame,
    /// `RETURNDATACOPY` tried to read past the end of the return data (EIP-211).
    #[error("return data out of bounds: RETURNDATACOPY reads past its end")]
    ReturnDataOutOfBounds,
    /// The init code is longer than EIP-3860 allows.
    #[error(
        "max initcode size exceeded: the init code is longer than twice the chain rule code_bytes; split the contract"
    )]
    InitCodeTooLong,
    /// The deployed code is longer than the chain rule `code_bytes` allows (EIP-170).
    #[error(
        "max code size exceeded: the code is longer than the chain rule code_bytes allows; split the contract"
    )]
    CodeTooLong,
    /// The deployed code begins with 0xEF (EIP-3541).
    #[error("invalid code: must not begin with 0xef")]
    CodeBeginsWithEf,
    /// The new contract's address already has a nonce, code or storage.
    #[error("contract address collision: the new contract's address is already in use")]
    AddressInUse,
    /// A call or creation would exceed the depth limit of 1,024. The forwarded gas is returned.
    #[error("max call depth exceeded: calls are nested more than 1,024 deep")]
    TooDeep,
    /// A call or creation tried to send more than the caller's balance. The forwarded gas is returned.
    #[error("insufficient balance for transfer: the contract has less money than it tries to send")]
    InsufficientBalance,
    /// The creating account's nonce has reached its maximum. The forwarded gas is returned.
    #[error("nonce uint64 overflow: the creator has used up its nonces")]
    NonceUsedUp,
    /// The VM's caller aborted execution, for example on a timeout. This never happens during block
    /// execution.
    #[error("stopped: the call takes more time or memory than this node allows")]
    Stopped,
    /// A precompile rejected its input.
    #[error("a precompiled contract refused its input")]
    PrecompileFailed,
    /// A creation was attempted, but the transaction's sender lacks permission to deploy. The forwarded gas
    /// is returned.
    #[error("creation not permitted: the transaction's sender may not deploy contracts on this network")]
    MayNotDeploy,
    /// The sender has already paid under the name that the transaction claims, so nothing ran. The forwarded gas is
    /// returned.
    #[error("{}", synod_types::claim::NAME_USED_REASON)]
    NameUsed,
}
