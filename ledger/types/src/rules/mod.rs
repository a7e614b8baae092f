//! The rules that a committee can change while its chain runs.
//!
//! - [`Settings`]: the rules with one value each, such as a block's gas. The genesis gives the first ones.
//! - [`Consortium`]: the part of a genesis that says who may take part, and whether money is needed or made.
//! - [`Amendment`]: one change. It travels in a change of the committee, and holds from the next epoch on.
//!
//! **How amendments are encoded.** A change of the committee names the next ordering as text, and amendments follow that
//! name: `pbft; closed=true; fork=osaka`. Every release since 728a9f0 stops before a block in which a quorum chose an
//! ordering that it cannot read. So it also stops before a rule that it does not know. Any other encoding would be a
//! failed transaction there, and the node would go on under the old rules.

mod amendment;
mod consortium;
mod node_id;
mod settings;
#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests;

pub use amendment::{Amendment, Terms};
pub use consortium::{Consortium, NODES_LIMIT, Role, Who, is_node_name};
pub use node_id::{NodeId, NodeIdError};
pub use settings::{RuleError, Setting, Settings};
