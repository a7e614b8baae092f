//! Parses user input for contracts (artifacts, functions and arguments), and formats what contracts return.
//!
//! - [`artifact`] loads a contract's ABI and bytecode, in the formats that [`compiler`] parses.
//! - [`build_folder`] reads a whole build, whose contracts [`catalogue_file`] stores.
//! - [`library`] links library addresses into bytecode.
//! - [`interface`] selects a function and encodes its call data.
//! - [`declaration`] parses Solidity declarations.
//! - [`argument`], [`number`] and [`quotes`] parse a command-line argument into an ABI value.
//! - [`show`] formats ABI values as text and as JSON.
//! - [`call`] decodes calls, [`reason`] revert reasons, and [`event`] logs. All three use [`decode`].
//!
//! The signed transaction must be exactly what the user typed. Ambiguous input is rejected instead of
//! guessed, and numbers are never rounded.

pub mod argument;
pub mod artifact;
pub mod brief;
pub mod build_folder;
pub mod call;
pub mod catalogue_file;
mod compiler;
pub mod declaration;
mod decode;
pub mod event;
#[cfg(test)]
mod examples;
pub mod interface;
pub mod library;
pub mod number;
mod quotes;
pub mod reason;
mod runtime_code;
pub mod show;
#[cfg(test)]
mod vectors;

pub(crate) use synod_api::catalogue::nesting;
