//! Agreement in a synchronous network among n = 2f + 1 members of whom f lie (Abraham, Devadas, Dolev, Nayak and Ren,
//! "Synchronous Byzantine Agreement with Expected O(1) Rounds" 2019).
//!
//! Under PBFT a message may take any time, and f liars need 3f + 1 members. Here every message arrives within Δ, and an
//! honest majority is enough: a member that heard of no lie within Δ knows that no honest member heard of one before.
//! The price: **safety depends on Δ**. If one message takes longer, two members may decide differently. So this protocol
//! is here to learn from, and no network of Synod runs on it.
//!
//! All members move in rounds of Δ. First each tells its input (INPUT). Then iterations follow, of four rounds each. A
//! coin that no member can predict names the leader of each iteration.
//!
//! 1. STATUS: each member sends the leader the newest certificate that it knows.
//! 2. PROPOSE: the leader proposes the value of the newest of these certificates.
//! 3. VOTE: each member votes for the proposal, and its vote carries the proposal to all.
//! 4. NOTIFY: a member that got f + 1 votes, and no other proposal of the leader during this Δ, sends a notice with the
//!    votes as a certificate. f + 1 notices decide.
//!
//! Why it is safe (ADD-1): a certificate contains an honest member's vote, whose proposal reached all members before
//! NOTIFY. So once an honest member sends a notice, no certificate of this iteration is for another value. All honest
//! members get the notice, and from then on vote for nothing with an older certificate.
//!
//! f + 1 equal inputs are a certificate, too. If all honest members have the same input, no other value has one.
//!
//! Where it departs from the paper: a proposal is justified by its certificate alone, which each member compares with
//! its own, instead of by f + 1 status messages. Certificates are types (`messages`) instead of signatures.
//!
//! `tests` tries every lie of one member among three over three iterations, first with all messages in time, then with
//! one late.

pub mod member;
pub mod messages;
pub mod network;
#[cfg(test)]
mod tests;
