//! Changes of the members, the ordering and the rules.
//!
//! - [`readiness`]: asks the members before a change. [`candidates`]: the keys that could vote. [`outlook`]: the rules that a
//!   member knows, and the nodes that follow it.
//! - [`allowlist`]: the peers that a closed network admits in an epoch.

pub(in crate::driver) mod allowlist;
pub(super) mod candidates;
pub(in crate::driver) mod outlook;
pub(in crate::driver) mod readiness;
