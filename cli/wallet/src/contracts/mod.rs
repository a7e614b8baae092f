//! Reads what users give for a contract (artifacts, functions, arguments), and shows its answers as text.
//!
//! - [`artifact`]: the interface and the bytecode from a compiler. [`compiler`]: the formats of its documents.
//!   [`library`]: addresses of libraries in bytecode.
//! - [`interface`]: the function to call, and its call data. [`declaration`]: a function as Solidity declares it.
//! - [`argument`], [`number`], [`quotes`]: a word of the command line as an ABI value.
//! - [`show`]: ABI values as text and as JSON.
//! - [`reason`]: why a call was reverted. [`event`]: decoded logs.
//!
//! The rule: the signed transaction is exactly what the user typed. An ambiguous word is refused, never guessed, and
//! numbers are exact.

pub mod argument;
pub mod artifact;
mod compiler;
pub mod declaration;
pub mod event;
#[cfg(test)]
mod examples;
pub mod expansion;
pub mod interface;
pub mod library;
pub(crate) mod nesting;
pub mod number;
mod quotes;
pub mod reason;
pub mod show;
