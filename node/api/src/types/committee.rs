//! Committees and their certificates.

use serde::{Deserialize, Serialize};
use synod_types::rules::NodeId;
use synod_types::{Address, B256, BlockHash, Bytes, Height, Position, PublicKey};

use super::{NoVote, text};

/// `synod_certificate`: proof that a block is final.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertificateView {
    /// The certified block's height. A certificate vouches for every block below, too.
    pub height: Height,
    /// The block.
    #[serde(with = "text")]
    pub block_hash: BlockHash,
    /// Its place.
    pub position: Position,
    /// The members that signed, by index.
    pub signers: Vec<u8>,
    /// How many are needed.
    pub quorum: u32,
    /// The certificate's canonical bytes.
    pub certificate: Bytes,
    /// The tip when this was read.
    pub tip_height: Height,
    /// The first epoch up to the certificate's own whose protocol assumes that members do not lie. The proof rests on
    /// that assumption, even if PBFT orders now. `None` if every epoch tolerates lying members.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub weakest: Option<WeakestView>,
}

/// The first epoch of a proof whose members are assumed not to lie.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WeakestView {
    /// The epoch.
    pub epoch: u64,
    /// The name of its ordering protocol.
    pub ordering: String,
    /// The assumption about its members.
    pub assumes: String,
}

/// `synod_readiness`: each member's state before the committee changes its ordering or its rules.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadinessView {
    /// The epoch.
    pub epoch: u64,
    /// The tip's height on the node that asked the members.
    pub height: Height,
    /// In the order of their indexes.
    pub members: Vec<ReadyMemberView>,
    /// The members that are proven to have lied, in this epoch or an earlier one.
    pub caught: Vec<CaughtView>,
    /// The keys with which this node and its peers could vote in the next epoch.
    #[serde(default)]
    pub candidates: Vec<CandidateView>,
    /// The keys that such nodes have, but cannot vote with until they rejoin.
    #[serde(default)]
    pub without_votes: Vec<PublicKey>,
}

/// A key that a connected node has proved to have.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CandidateView {
    /// The key.
    pub key: PublicKey,
    /// The height of that node's tip.
    pub height: Height,
    /// The only incarnation with which it can vote. `None` if its release does not tell.
    #[serde(default)]
    pub incarnation: Option<u32>,
    /// The node's present key, if this is its next one. It votes with the present one while that is a member's.
    #[serde(default)]
    pub replaces: Option<PublicKey>,
}

/// One member's answer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadyMemberView {
    /// Its index.
    pub index: u8,
    /// Its name, for people.
    pub name: String,
    /// The key of its votes.
    pub key: PublicKey,
    /// Whether it answered.
    pub answer: MemberAnswer,
    /// The committee orderings that its release supports.
    pub orderings: Vec<String>,
    /// Whether it votes in this epoch.
    pub votes: bool,
    /// The height of its tip.
    pub height: Option<Height>,
    /// The changes of the rules that its release can apply.
    #[serde(default)]
    pub rules: Vec<String>,
    /// Its peers that are no members.
    #[serde(default)]
    pub followers: Vec<FollowerView>,
    /// Whether its RPC and its page ask for a token.
    #[serde(default)]
    pub has_tokens: bool,
}

/// A node that follows the chain through a member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FollowerView {
    /// Its libp2p id.
    pub peer_id: NodeId,
    /// Its IP address, as the member sees it.
    pub ip: String,
    /// Whether its release is too old to follow a change of the rules.
    pub is_old: bool,
}

/// The outcome of a request to a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MemberAnswer {
    /// It answered.
    Answered,
    /// Its release does not support the request.
    OldRelease,
    /// It is not connected, or did not answer in time.
    NotConnected,
}

/// A member that is proven to have lied.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CaughtView {
    /// Its name then.
    pub name: String,
    /// Its key.
    pub key: PublicKey,
    /// The epoch that it was in.
    pub epoch: u64,
    /// The offence that is proven.
    pub proves: String,
}

/// `synod_readIndex`: the lowest height for a linearizable read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadIndexView {
    /// The block at this height is certified and in this node's chain. No block that was final anywhere at the time of
    /// the request is higher.
    pub height: Height,
}

/// `synod_validators`: the committee that orders, and how many of its members may fail.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommitteeView {
    /// The epoch.
    pub epoch: u64,
    /// The height of the block that it started from.
    pub base: Height,
    /// Its ordering protocol: `"pbft"`, `"paxos"`, `"zab"`, `"fast-paxos"`, `"bpcon"`, `"epaxos"`.
    pub ordering: String,
    /// How many faulty members it tolerates. Under PBFT these may lie, under the others they may only crash.
    pub faults: u32,
    /// How many members must agree on a decision.
    pub quorum: u32,
    /// In the order of their indexes.
    pub members: Vec<MemberView>,
    /// The height at which this was read.
    pub height: Height,
    /// Whether the block there is the epoch's last: the next one begins as soon as it is certified.
    pub ends: bool,
}

/// A member of a committee.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberView {
    /// Its index.
    pub index: u8,
    /// Its name, for people.
    pub name: String,
    /// The key of its votes.
    pub key: PublicKey,
    /// The account of that key.
    #[serde(with = "text::checksummed")]
    pub address: Address,
    /// How often it lost its disk and rejoined.
    pub incarnation: u32,
    /// Whether this node is connected to it, or is it.
    pub connected: bool,
    /// Whether it is this node.
    pub this_node: bool,
    /// The last height that it announced.
    pub height: Option<Height>,
    /// Whether it votes: a member that lost its disk runs without voting. `None` until it announces it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub votes: Option<bool>,
    /// Why it does not vote. A node knows that only of itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub no_vote: Option<NoVote>,
    /// The network identity with which this member connects, signed by it; `None` until it announces it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub peer_id: Option<String>,
    /// Where other members reach it, signed by it: at most four addresses.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub addresses: Vec<String>,
    /// The members that it is connected to, by index; `None` until it announces them (older releases never do).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub connected_to: Option<Vec<u8>>,
}

/// `synod_evidence`: a fault among the members that this node observed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "kind")]
pub enum EvidenceView {
    /// A member contradicted itself.
    Contradiction(ContradictionView),
    /// This node and the committee disagreed.
    Divergence(DivergenceView),
}

/// Two signed statements of one member that contradict each other.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContradictionView {
    /// The id of this evidence.
    pub id: B256,
    /// The epoch that it was in.
    pub epoch: u64,
    /// The member, by its index in that epoch.
    pub member: u8,
    /// Its name, for people.
    pub name: String,
    /// The key that signed both.
    pub key: Option<PublicKey>,
    /// The offence that the two statements prove.
    pub proves: String,
    /// The tip's height when the node found the evidence.
    pub height: Height,
    /// The time when the node found the evidence, in milliseconds since 1970.
    pub seen_ms: u64,
    /// The two signed statements in canonical bytes.
    pub evidence: Bytes,
}

/// Two blocks at one place: this node's and the committee's.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DivergenceView {
    /// The position of both blocks.
    pub position: Position,
    /// The height of both blocks.
    pub height: Height,
    /// This node's block.
    pub ours: String,
    /// The committee's block.
    pub theirs: String,
    /// When it was seen, in milliseconds since 1970.
    pub seen_ms: u64,
}
