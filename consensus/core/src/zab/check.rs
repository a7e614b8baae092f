//! Stateless validation of Zab messages: epochs, histories and digests. The checks run outside the ordering
//! thread.

use super::messages::{Basis, ENTRIES_LIMIT, EPOCH_LIMIT, Entry, Message, State, Vote};
use super::zxid::ZabEpoch;
use crate::committee::fault::check_digest;
use crate::committee::{Committee, Fault};

/// Validates a received Zab message.
pub(super) fn check(committee: &Committee, message: &Message) -> Result<(), Fault> {
    let is_valid_epoch = |epoch: &ZabEpoch| (1..=EPOCH_LIMIT).contains(&epoch.0);
    if let Some(epoch) = message.epoch().filter(|epoch| !is_valid_epoch(epoch)) {
        return Err(invalid_epoch_fault(epoch));
    }
    match message {
        Message::Vote(Vote { accepted, state, .. }) => {
            check_epoch(*accepted)?;
            state.as_ref().map_or(Ok(()), check_state)
        }
        Message::FollowerInfo { accepted, .. } | Message::Refused { accepted, .. } => check_epoch(*accepted),
        Message::AckEpoch { state, .. } => check_state(state),
        Message::NewLeader { epoch, basis, entries } => check_history(committee, *epoch, basis, entries),
        Message::Propose { entry, body } => check_digest(Some(entry.digest), body.as_ref()),
        // The others have only an epoch, or are the same under every ordering.
        _ => Ok(()),
    }
}

fn invalid_epoch_fault(epoch: ZabEpoch) -> Fault {
    Fault::AgainstTheRules(format!("uses epoch {epoch}, which no leader has"))
}

fn check_epoch(epoch: ZabEpoch) -> Result<(), Fault> {
    if epoch.0 > EPOCH_LIMIT { Err(invalid_epoch_fault(epoch)) } else { Ok(()) }
}

fn check_state(state: &State) -> Result<(), Fault> {
    check_epoch(state.current)?;
    check_epoch(state.last.zxid.epoch)
}

/// Checks the log entries that a leader sends to synchronise a follower (NEWLEADER). They must be well
/// formed, and must continue without gaps from the log position in `basis` (ZAB-7).
fn check_history(
    committee: &Committee,
    epoch: ZabEpoch,
    basis: &Basis,
    entries: &[Entry],
) -> Result<(), Fault> {
    if entries.len() > ENTRIES_LIMIT {
        return Err(Fault::malformed("history", "it is longer than any log"));
    }
    if let Basis::Snap { point, certificate } = basis {
        certificate.verify(committee)?;
        if certificate.slot() != point.slot {
            return Err(Fault::malformed("history", "its certificate is of another slot"));
        }
    }
    let mut last = basis.point();
    for entry in entries {
        if !last.is_followed_by(entry) {
            return Err(Fault::malformed("history", "it has a hole"));
        }
        last = entry.point();
    }
    if last.zxid.epoch > epoch {
        return Err(Fault::malformed("history", "it is later than its leader"));
    }
    Ok(())
}
