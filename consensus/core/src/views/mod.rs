//! Implements the views and view changes that the Byzantine-fault-tolerant protocols, PBFT and BPCon, share.
//!
//! The view number determines the primary, which proposes payloads for slots. A member that sees no progress
//! sends a complaint. Once a quorum complains, each member leaves the view with a signed VIEW-CHANGE that
//! reports its votes. A quorum of VIEW-CHANGEs determines the proposals that the next primary must repeat in
//! its NEW-VIEW. Each protocol has its own phases within a view.
//!
//! - [`messages`]: the signed messages.
//! - [`plan`]: the proposals that a NEW-VIEW must repeat.
//! - [`evidence`]: the statements that prove that a member is Byzantine.
//! - [`horizon`]: the range of slots for which statements are kept, and which signature checks can be
//!   skipped.
//! - `timers`: the timeouts for a primary.
//! - `complaints`: when a member leaves a view.
//! - `votes`: the votes of one phase.

pub(crate) mod complaints;
pub mod evidence;
pub mod horizon;
pub mod messages;
pub mod plan;
pub(crate) mod timers;
pub(crate) mod votes;

pub use messages::View;
