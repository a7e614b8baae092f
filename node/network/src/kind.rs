//! The kinds of traffic: gossip topics, subjects of requests, classes of direct messages, verdicts and
//! demerits.

use super::config::{KIB, MIB};
use super::name::PeerName;
use alloy_primitives::B256;
use libp2p::gossipsub::{IdentTopic, TopicHash};

/// A gossip topic.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Topic {
    /// Batches of transactions. A batch normally has at most 64 KiB; a larger transaction travels alone.
    Transactions,
    /// Mined blocks.
    Blocks,
}

impl Topic {
    /// All topics. Peers may subscribe to no others.
    pub const ALL: [Self; 2] = [Self::Transactions, Self::Blocks];

    /// The longest message, in bytes.
    pub const fn limit(self) -> usize {
        match self {
            Self::Transactions => 256 * KIB,
            Self::Blocks => 4 * MIB + 64 * KIB,
        }
    }

    /// Its name on the wire.
    pub(super) fn topic(self, genesis: &B256) -> IdentTopic {
        let word = match self {
            Self::Transactions => "batch",
            Self::Blocks => "block",
        };
        IdentTopic::new(wire_name(genesis, word))
    }

    pub(super) fn of(hash: &TopicHash, genesis: &B256) -> Option<Self> {
        Self::ALL.into_iter().find(|topic| topic.topic(genesis).hash() == *hash)
    }
}

/// The subject of a request. Each one has a protocol name of its own, so peers of an older release are never
/// sent requests that they cannot read.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Subject {
    /// Blocks, snapshots, and members' heights.
    Sync,
    /// Waiting transactions.
    Pool,
    /// The addresses of a committee's members.
    Members,
    /// A member's readiness for a change of its committee's ordering.
    Readiness,
    /// Bytes without meaning, which measure a link. The network answers them itself.
    Probe,
    /// Which keys a node could vote with, and what members have signed.
    Membership,
    /// With which incarnations a node could vote.
    Seats,
    /// The addresses of peers ([`Network::discover`](super::Network::discover)).
    Peers,
    /// The genesis file ([`Network::serve_genesis`](super::Network::serve_genesis)).
    Genesis,
}

impl Subject {
    /// All subjects.
    pub const ALL: [Self; 9] = [
        Self::Sync,
        Self::Pool,
        Self::Members,
        Self::Readiness,
        Self::Probe,
        Self::Membership,
        Self::Seats,
        Self::Peers,
        Self::Genesis,
    ];

    /// Its protocol's name on the wire.
    pub(super) fn name(self, genesis: &B256) -> String {
        let word = match self {
            Self::Sync => "sync",
            Self::Pool => "pool",
            Self::Members => "members",
            Self::Readiness => "readiness",
            Self::Probe => "probe",
            Self::Membership => "membership",
            Self::Seats => "seats",
            Self::Peers => "peers",
            Self::Genesis => "genesis",
        };
        wire_name(genesis, word)
    }
}

/// The class of a direct message. A full queue drops in this order: transactions first, votes last.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Class {
    /// Transactions that are passed on.
    Transaction,
    /// Blocks, bodies and their parts.
    Block,
    /// Messages that ordering depends on: votes, headers, locators.
    Vote,
}

/// The node's verdict on a gossiped message.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Verdict {
    /// Valid: it is passed on.
    Accept,
    /// Provably wrong: it is not passed on, and the peer that sent it loses score.
    Reject,
    /// Neither: it is not passed on, and no peer loses score.
    Ignore,
}

/// A gossiped message that waits for its verdict: its topic, its content's hash, and the peer that sent it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct GossipId {
    pub(super) topic: Topic,
    pub(super) content: [u8; 32],
    pub(super) from: PeerName,
}

/// A fault of a peer (P2P-9).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Demerit {
    /// It sent more requests or gossip than its share. This costs little, but a flood adds up.
    Eager,
    /// It did not answer in time, or sent less than it had announced.
    Slow,
    /// It sent something with a gap, stale or useless.
    Useless,
    /// It sent something provably wrong. After two of these it is banned for a while.
    Invalid,
}

impl Demerit {
    /// The points that the fault costs. A peer starts at 0, earns back one point a second, and is dropped at
    /// [`OUT`].
    pub(super) const fn points(self) -> f64 {
        match self {
            Self::Eager => 0.25,
            Self::Slow => 5.0,
            Self::Useless => 20.0,
            Self::Invalid => 50.0,
        }
    }

    pub(super) const fn label(self) -> &'static str {
        match self {
            Self::Eager => "eager",
            Self::Slow => "slow",
            Self::Useless => "useless",
            Self::Invalid => "invalid",
        }
    }
}

/// At this score a peer is dropped and banned for a while. Gossip ignores a peer from the same score on.
pub(super) const OUT: f64 = -80.0;

/// `/synod/<first 8 hex digits of the genesis hash>/<word>/1`.
pub(super) fn wire_name(genesis: &B256, word: &str) -> String {
    versioned_name(genesis, word, 1)
}

/// The same with another version.
pub(super) fn versioned_name(genesis: &B256, word: &str, version: u8) -> String {
    format!("/synod/{}/{word}/{version}", alloy_primitives::hex::encode(&genesis[..4]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wire_names_are_as_agreed() {
        let genesis = B256::repeat_byte(0xab);
        assert_eq!(wire_name(&genesis, "vote"), "/synod/abababab/vote/1");
        let subjects = Subject::ALL.map(|subject| subject.name(&genesis));
        let expected =
            ["sync", "pool", "members", "readiness", "probe", "membership", "seats", "peers", "genesis"]
                .map(|word| format!("/synod/abababab/{word}/1"));
        assert_eq!(subjects, expected);
        assert_eq!(Topic::Transactions.topic(&genesis).hash().as_str(), "/synod/abababab/batch/1");
        assert_eq!(Topic::of(&Topic::Blocks.topic(&genesis).hash(), &genesis), Some(Topic::Blocks));
        assert_eq!(Topic::of(&Topic::Blocks.topic(&genesis).hash(), &B256::ZERO), None);
    }

    #[test]
    fn p2p_8_transactions_are_dropped_first_and_votes_last() {
        assert!(Class::Transaction < Class::Block && Class::Block < Class::Vote);
    }
}
