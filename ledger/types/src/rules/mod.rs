//! Defines the chain rules that a committee can amend on a running network.
//!
//! - `Settings` holds the single-valued rules, such as the block gas limit. The genesis sets their initial
//!   values.
//! - [`Consortium`] is the genesis section for allowlists, free transactions and minting.
//! - `Amendment` is one rule change. It is part of a committee change, and takes effect in the next epoch.
//!
//! **Encoding.** A committee change names the next ordering (consensus protocol) as text, and amendments are
//! appended to that name: `pbft; closed=true; fork=osaka`. Every release since 728a9f0 stops before a block
//! in which a quorum chose an ordering that it cannot parse, so it also stops before an unknown rule. With
//! any other encoding, an older release would see a failed transaction and continue under the old rules.
//!
//! The text has a maximum length, which limits one change of the account allowlist to about 100 accounts.

mod amendment;
mod consortium;
mod declaration;
mod node_id;
mod settings;
#[cfg(test)]
mod tests;

#[doc(hidden)]
pub use amendment::{Amendment, Terms};
pub use consortium::{Consortium, Role, Who};
#[doc(hidden)]
pub use consortium::{NODES_LIMIT, is_node_name};
#[doc(hidden)]
pub use declaration::{Flag, Rule, Unit};
pub use node_id::{NodeId, NodeIdError};
#[doc(hidden)]
pub use settings::{RULES, RuleError, Setting, Settings};
