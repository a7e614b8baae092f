//! Supports changes of the committee's members, consensus protocol and chain rules.
//!
//! - [`readiness`] queries the members before a change.
//! - [`candidates`] discovers the keys that could vote.
//! - [`capabilities`] reports the rules that a member supports and the nodes that follow it.
//! - [`allowlist`] determines which peers a closed network admits in an epoch.

pub(in crate::driver) mod allowlist;
pub(crate) mod candidates;
pub(crate) mod capabilities;
pub(in crate::driver) mod readiness;
