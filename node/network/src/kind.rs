//! The enums that classify network traffic: gossip topics, request protocols, priorities of direct messages,
//! validation results, and peer faults.

use super::config::{KIB, MIB};
use super::name::PeerName;
use alloy_primitives::B256;
use libp2p::gossipsub::{IdentTopic, TopicHash};

/// A gossip topic.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Topic {
    /// Batches of transactions. A batch normally has at most 64 KiB; a larger transaction is sent on its own.
    Transactions,
    /// Mined blocks.
    Blocks,
}

impl Topic {
    /// All topics. Peers may subscribe to no others.
    pub const ALL: [Self; 2] = [Self::Transactions, Self::Blocks];

    /// Returns the maximum size of a message on this topic, in bytes.
    pub const fn limit(self) -> usize {
        match self {
            Self::Transactions => 256 * KIB,
            Self::Blocks => 4 * MIB + 64 * KIB,
        }
    }

    /// Returns the gossipsub topic for the network with this genesis hash.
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

/// The kind of a request. Each kind has its own libp2p protocol name, so peers with an older release never
/// receive requests that they cannot decode.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Subject {
    /// Requests for blocks, snapshots, and the chain heights of committee members.
    Sync,
    /// Requests for pending transactions from a peer's mempool.
    Pool,
    /// Requests for the addresses of committee members.
    Members,
    /// Requests that check whether a member is ready for a change of the consensus protocol.
    Readiness,
    /// Requests with filler bytes that measure a link's bandwidth. The network layer responds without
    /// involving the node.
    Probe,
    /// Requests for the validator keys that a node could vote with, and for statements that members have
    /// signed.
    Membership,
    /// Requests that ask a node which incarnation each of its validator keys can vote with. The incarnation
    /// counts how often a member has rejoined the committee with a new vote journal.
    Seats,
    /// Peer exchange requests ([`Network::discover`](super::Network::discover)).
    Peers,
    /// Requests for the genesis file ([`Network::serve_genesis`](super::Network::serve_genesis)).
    Genesis,
    /// Requests for a proof-of-work node's wall clock.
    Clock,
    /// Notices that the sender has stalled or recovered. The network layer handles them without involving the node.
    Stall,
    /// Requests that ask a member whether it waits with a copied vote journal.
    Waiting,
    /// Requests for the snapshot at which a peer's history begins.
    Base,
}

impl Subject {
    /// All kinds of request.
    pub const ALL: [Self; 13] = [
        Self::Sync,
        Self::Pool,
        Self::Members,
        Self::Readiness,
        Self::Probe,
        Self::Membership,
        Self::Seats,
        Self::Peers,
        Self::Genesis,
        Self::Clock,
        Self::Stall,
        Self::Waiting,
        Self::Base,
    ];

    /// Returns the libp2p protocol name for this kind of request.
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
            Self::Clock => "clock",
            Self::Stall => "stall",
            Self::Waiting => "waiting",
            Self::Base => "base",
        };
        wire_name(genesis, word)
    }
}

/// The priority class of a direct message. A full queue drops transactions first and votes last.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Class {
    /// Forwarded transactions.
    Transaction,
    /// Blocks, bodies and their parts.
    Block,
    /// Messages that consensus depends on: votes, headers and block locators.
    Vote,
}

/// The result of validating a gossiped message.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Verdict {
    /// The message is valid, and is relayed.
    Accept,
    /// The message is provably invalid. It is not relayed, and the peer that sent it is penalised.
    Reject,
    /// The message is not relayed, but no peer is penalised.
    Ignore,
}

/// Identifies a gossiped message that awaits validation, by its topic, its content hash and the peer that
/// sent it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct GossipId {
    pub(super) topic: Topic,
    pub(super) content: [u8; 32],
    pub(super) from: PeerName,
}

/// A fault that lowers a peer's score (rule P2P-9).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Demerit {
    /// The peer exceeded its rate limit for requests or gossip. The penalty is small, but adds up during a
    /// flood.
    Eager,
    /// The peer did not respond in time, or sent less than it had announced.
    Slow,
    /// The peer sent data that is incomplete, stale or otherwise useless.
    Useless,
    /// The peer sent provably invalid data. Two such faults lead to a temporary ban.
    Invalid,
}

impl Demerit {
    /// Returns the penalty for the fault. A peer's score starts at 0 and recovers one point per second. The
    /// peer is banned at [`OUT`].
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

/// The score at which a peer is disconnected and temporarily banned. It is also gossipsub's graylist
/// threshold.
pub(super) const OUT: f64 = -80.0;

/// Returns a protocol or topic name of the form `/synod/<first 8 hex digits of the genesis hash>/<word>/1`.
pub(super) fn wire_name(genesis: &B256, word: &str) -> String {
    versioned_name(genesis, word, 1)
}

/// Returns a protocol name like `wire_name`, but with the given version number.
pub(super) fn versioned_name(genesis: &B256, word: &str, version: u8) -> String {
    format!("/synod/{}/{word}/{version}", alloy_primitives::hex::encode(&genesis[..4]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn protocol_and_topic_names_are_stable() {
        let genesis = B256::repeat_byte(0xab);
        assert_eq!(versioned_name(&genesis, "vote", 3), "/synod/abababab/vote/3");
        let subjects = Subject::ALL.map(|subject| subject.name(&genesis));
        let expected = [
            "sync",
            "pool",
            "members",
            "readiness",
            "probe",
            "membership",
            "seats",
            "peers",
            "genesis",
            "clock",
            "stall",
            "waiting",
            "base",
        ]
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
