//! Checks on committee members that both `synod init` and `synod validator` apply. [`connections`] finds
//! the members that do not reach each other.

pub(crate) mod connections;
#[cfg(test)]
pub(crate) mod fixture;

use synod_consensus_core::epaxos;
use synod_types::genesis::Ordering;
use synod_types::{B256, PublicKey};

/// Parses a validator public key from 64 hex digits.
pub(crate) fn parse_key(text: &str) -> Result<PublicKey, String> {
    let key = text.parse::<B256>().map(|bytes| PublicKey(bytes.0));
    key.ok()
        .filter(PublicKey::may_own_account)
        .ok_or_else(|| "a key must be 64 hex digits and a valid public key for signatures".to_owned())
}

/// Returns an error message if `members` is too many validators for the consensus protocol named `ordering`.
/// Only EPaxos has its own limit.
pub(crate) fn too_many_members_problem(ordering: &str, members: usize) -> Option<String> {
    let most = *epaxos::SIZES.end();
    (ordering == Ordering::EPaxos.name() && members > most).then(|| {
        let fast = epaxos::Quorums::new(members, (members - 1) / 2).fast;
        format!(
            "{members} members are too many under epaxos: for a decision in one exchange of messages, {members} − {} = \
             {fast} members must give the same answer, so the slowest ones set the pace; use at most {most}, or paxos",
            members - fast
        )
    })
}
