//! Stateless validation of EPaxos messages: the sender, bounds and digests. The checks run outside the
//! consensus thread.

use super::Ballot;
use super::messages::{Command, Cut, Id, Kind, Message, State, Value};
use super::vector::Vector;
use crate::committee::fault::check_sender_is_author;
use crate::committee::{Committee, Fault, MemberIndex, Payload};

/// The highest valid instance or slot number. It is too large to be reached by incrementing.
const NUMBER_LIMIT: u64 = 1 << 62;
/// The maximum number of transaction batches in a cut (a group of batches that are ordered together). It
/// allows every member of the largest committee to contribute as many batches as it may have outstanding.
const CUT_PAYLOADS_LIMIT: usize = 1 << 14;

/// Validates a message received from member `from`.
pub(super) fn check(committee: &Committee, from: MemberIndex, message: &Message) -> Result<(), Fault> {
    match message {
        Message::PreAccept { id, initial, body } => {
            check_sender_is_author(from, id.at.member)?;
            check_value(*id, initial, committee)?;
            if initial.command == Command::Nop || initial.deps.of(id.at.member) != id.at.number - 1 {
                return Err(Fault::malformed(
                    "proposal",
                    "it is a no-op, or does not follow the sender's previous instance",
                ));
            }
            let is_other = |body: &Payload| initial.command != Command::Payload(body.digest());
            if body.as_ref().is_some_and(is_other) { Err(Fault::WrongBody) } else { Ok(()) }
        }
        Message::PreAccepted { id, deps } => {
            check_id(*id, committee)?;
            check_vector(deps, committee)
        }
        Message::Accept { id, ballot, value } => {
            check_value(*id, value, committee)?;
            check_ballot_owner(*id, *ballot, from, committee)
        }
        Message::Accepted { id, ballot } | Message::Refused { id, promised: ballot } => {
            check_id(*id, committee)?;
            check_ballot(*ballot, committee)
        }
        Message::Commit { id, value } => check_value(*id, value, committee),
        Message::Recover { id, ballot } => {
            check_id(*id, committee)?;
            ballot.check_owned_by(from, committee)
        }
        Message::Report { id, ballot, state } => {
            check_id(*id, committee)?;
            ballot.check(committee)?;
            check_state(*id, state, committee)
        }
        Message::Ask(ids) => ids.iter().try_for_each(|id| check_id(*id, committee)),
        Message::Cut(cut) => check_cut(cut, committee),
        Message::AskCut { .. }
        | Message::AskBody { .. }
        | Message::Body(_)
        | Message::Attestation(_)
        | Message::Certified(_)
        | Message::Standing(_) => Ok(()),
    }
}

fn check_id(id: Id, committee: &Committee) -> Result<(), Fault> {
    let is_valid = committee.has(id.at.member) && (1..=NUMBER_LIMIT).contains(&id.at.number);
    is_valid.ok_or_else(|| Fault::malformed("message", "its instance ID is invalid"))
}

fn check_vector(vector: &Vector, committee: &Committee) -> Result<(), Fault> {
    let is_valid = vector.rows() == committee.len() && vector.iter().all(|(_, reach)| reach <= NUMBER_LIMIT);
    if is_valid {
        Ok(())
    } else {
        Err(Fault::malformed("message", "its vector does not have one valid entry per member"))
    }
}

fn check_value(id: Id, value: &Value, committee: &Committee) -> Result<(), Fault> {
    check_id(id, committee)?;
    check_vector(&value.deps, committee)?;
    match (&value.command, id.kind) {
        (Command::Nop, _) | (Command::Payload(_), Kind::Payload) => Ok(()),
        (Command::Seal(cut), Kind::Seal) => check_vector(cut, committee),
        _ => Err(Fault::malformed("value", "its command does not match the kind of its instance")),
    }
}

fn check_state(id: Id, state: &State, committee: &Committee) -> Result<(), Fault> {
    check_ballot(state.promised, committee)?;
    check_ballot(state.accepted, committee)?;
    state.value.iter().chain(&state.initial).try_for_each(|value| check_value(id, value, committee))
}

/// Checks a ballot. The lowest ballot is valid, too: it belongs to the coordinator of each instance.
fn check_ballot(ballot: Ballot, committee: &Committee) -> Result<(), Fault> {
    if ballot == Ballot::default() { Ok(()) } else { ballot.check(committee) }
}

fn check_ballot_owner(id: Id, ballot: Ballot, from: MemberIndex, committee: &Committee) -> Result<(), Fault> {
    if ballot == Ballot::default() {
        check_sender_is_author(from, id.at.member)
    } else {
        ballot.check_owned_by(from, committee)
    }
}

fn check_cut(cut: &Cut, committee: &Committee) -> Result<(), Fault> {
    check_vector(&cut.covered, committee)?;
    check_vector(&cut.seals, committee)?;
    let is_valid = (1..=NUMBER_LIMIT).contains(&cut.first.0) && cut.payloads.len() <= CUT_PAYLOADS_LIMIT;
    is_valid.ok_or_else(|| Fault::malformed("cut", "its slots are out of bounds"))
}
