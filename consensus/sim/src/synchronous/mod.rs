//! Implements Byzantine agreement in a synchronous network, among n = 2f + 1 members of which f are Byzantine
//! (Abraham, Devadas, Dolev, Nayak and Ren, "Synchronous Byzantine Agreement with Expected O(1) Rounds"
//! 2019).
//!
//! Under PBFT a message may take arbitrarily long, and tolerating f Byzantine members takes 3f + 1 members.
//! Here every message arrives within Δ, and an honest majority is enough: a member that sees no equivocation
//! within Δ knows that no honest member saw one earlier. The price is that **safety depends on Δ**. If a
//! single message takes longer, two members may decide differently. This protocol is therefore only for
//! teaching, and no Synod network runs it.
//!
//! All members proceed in rounds of length Δ. First each member broadcasts its input (INPUT). Iterations of
//! four rounds follow, each with a leader that an unpredictable common coin selects:
//!
//! 1. STATUS: each member sends the leader the newest certificate that it knows.
//! 2. PROPOSE: the leader proposes the value of the newest of these certificates.
//! 3. VOTE: each member broadcasts a vote for the proposal, together with the proposal itself.
//! 4. NOTIFY: a member that has received f + 1 votes, and no conflicting proposal during this Δ, sends a
//!    notice with the votes as a certificate. f + 1 notices decide the value.
//!
//! The protocol is safe (ADD-1) because a certificate contains an honest member's vote, whose proposal
//! reached all members before NOTIFY. Once an honest member sends a notice, this iteration therefore has no
//! certificate for another value. All honest members receive the notice, and from then on never vote for a
//! proposal with an older certificate.
//!
//! f + 1 equal inputs also form a certificate. If all honest members have the same input, no other value can
//! have a certificate.
//!
//! Departures from the paper: a proposal is justified by its certificate alone, which each member compares
//! with its own, instead of by f + 1 status messages. Certificates are enforced by types (`messages`) instead
//! of signatures.
//!
//! `tests` explores every behaviour of one Byzantine member among three over three iterations, first with all
//! messages on time, and then with one late message.

pub mod member;
pub mod messages;
pub mod network;
#[cfg(test)]
mod tests;
