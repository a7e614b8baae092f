//! Builds the messages that a script can send for a traitor: a committee member that the script controls by hand.
//!
//! Traitors share their keys and see every message, but cannot sign for an honest member. They attack the first
//! slot, with the values A and B. The receiver validates their messages with the code of real nodes.

mod paxos;
mod views;

use synod_consensus_core::Protocol;
use synod_consensus_core::committee::{Committee, MemberIndex, Payload, Signer};
use synod_types::Slot;

pub(super) use self::paxos::PaxosAdversary;
pub(super) use self::views::ViewAdversary;

const ATTACKED_SLOT: Slot = Slot(1);

/// The traitors' knowledge under one protocol.
pub(super) trait Adversary<P: Protocol> {
    /// Remembers the signatures in a message that a replica has sent.
    fn overhear(&mut self, _message: &P::Message) {}
    /// Returns the messages that a traitor can send to member `to`, for the view or ballot that the member's
    /// replica `receiver` is in, and for the next one.
    fn messages(&self, conspiracy: &Conspiracy<'_>, to: MemberIndex, receiver: &P) -> Vec<P::Message>;
}

/// The keys and values from which a traitor's message is built. No honest member's key is among them.
pub(super) struct Conspiracy<'a> {
    pub(super) committee: &'a Committee,
    pub(super) traitors: Vec<&'a Signer>,
    /// The traitor that sends the message.
    pub(super) sender: &'a Signer,
    pub(super) values: [Payload; 2],
}
