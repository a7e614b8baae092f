//! Views, as in PBFT and BPCon: members take turns as primary. Members may lie.
//!
//! A view's number names its primary, which proposes payloads for slots. If a member sees no progress, it
//! complains. Once a quorum does, it leaves the view with a signed VIEW-CHANGE that reports its votes. A quorum of
//! VIEW-CHANGEs determines the proposals that the next primary must repeat in its NEW-VIEW. Each ordering has its own
//! phases within a view.
//!
//! - [`messages`]: the signed messages. [`plan`]: the proposals that a NEW-VIEW must repeat.
//! - [`evidence`]: statements that prove that a member lied.
//! - [`horizon`]: the range of slots for which statements are kept, and which checks can be left out.
//! - `timers`: timeouts for a primary. `complaints`: when a member leaves a view. `votes`: the votes of one phase.

pub(crate) mod complaints;
pub mod evidence;
pub mod horizon;
pub mod messages;
pub mod plan;
pub(crate) mod timers;
pub(crate) mod votes;

pub use messages::View;
