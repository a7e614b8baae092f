//! RPC types for committees (validator sets), finality certificates and evidence of faults.

use serde::{Deserialize, Serialize};
use synod_types::rules::NodeId;
use synod_types::{Address, B256, BlockHash, Bytes, Height, Position, PublicKey};

use super::{NoVote, text};

/// The result of `synod_certificate`: a proof that a block is final.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertificateView {
    /// The height of the certified block. The certificate also makes all of that block's ancestors final.
    pub height: Height,
    /// The hash of the certified block.
    #[serde(with = "text")]
    pub block_hash: BlockHash,
    /// The consensus sequence number at which the certified block's transactions were decided.
    pub position: Position,
    /// The indexes of the committee members that signed the certificate.
    pub signers: Vec<u8>,
    /// The names of the `signers` in the committee of the certificate's epoch, in the same order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub signer_names: Vec<String>,
    /// The number of signatures that a certificate needs.
    pub quorum: u32,
    /// The certificate's canonical bytes.
    pub certificate: Bytes,
    /// The height of the node's chain tip at the time of the request.
    pub tip_height: Height,
    /// The first epoch, up to the certificate's own, whose consensus protocol tolerates only crashes, or
    /// `None` if all of them tolerate Byzantine members.
    ///
    /// Each epoch's committee certifies the next committee. The certificate therefore relies on the honesty
    /// of that epoch's members, even if the network now uses PBFT.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub weakest: Option<WeakestView>,
}

/// The first epoch of the chain whose consensus protocol assumes that no member is Byzantine. Finality proofs
/// of later blocks rely on the same assumption.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WeakestView {
    /// The epoch number.
    pub epoch: u64,
    /// The name of the epoch's consensus protocol.
    pub ordering: String,
    /// A description of what the protocol assumes about the members.
    pub assumes: String,
}

/// The result of `synod_readiness`: whether each member is ready for a change of the consensus protocol or
/// the chain rules.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadinessView {
    /// The current epoch number.
    pub epoch: u64,
    /// The chain height of the node that queried the members.
    pub height: Height,
    /// The readiness of each member, ordered by member index.
    pub members: Vec<ReadyMemberView>,
    /// The members that are proven to be Byzantine, by evidence from this epoch or an earlier one.
    pub caught: Vec<CaughtView>,
    /// The validator keys with which this node and its peers could vote in the next epoch.
    pub candidates: Vec<CandidateView>,
    /// The validator keys that this node or its peers hold, but that have no usable vote journal. Such a key
    /// can vote only after `synod validator rejoin`.
    pub without_votes: Vec<PublicKey>,
}

/// A validator key that a connected node has proven to hold.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CandidateView {
    /// The public validator key.
    pub key: PublicKey,
    /// The chain height of the node that holds the key.
    pub height: Height,
    /// The incarnation (count of rejoins) that the committee must record for this key; with any other value
    /// the node cannot vote. `None` if the node's vote journal does not record it.
    pub incarnation: Option<u32>,
    /// The node's current key, if `key` is meant to replace it. The node keeps voting with its current key
    /// while that key is in the committee.
    pub replaces: Option<PublicKey>,
}

/// A committee member's response to a readiness query.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadyMemberView {
    /// The member's index in the committee.
    pub index: u8,
    /// The member's display name.
    pub name: String,
    /// The public key that verifies the member's votes.
    pub key: PublicKey,
    /// Whether the member responded to the query.
    pub answer: MemberAnswer,
    /// The committee consensus protocols that the member's release supports.
    pub orderings: Vec<String>,
    /// True if the member votes in this epoch.
    pub votes: bool,
    /// The height of the member's chain tip.
    pub height: Option<Height>,
    /// The chain rule changes that the member's release can apply.
    pub rules: Vec<String>,
    /// The member's connected peers that are not in the committee.
    pub followers: Vec<FollowerView>,
    /// True if the member's RPC server and explorer require an access token.
    pub has_tokens: bool,
}

/// A non-voting node that follows the chain through a committee member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FollowerView {
    /// The follower's libp2p peer id.
    pub peer_id: NodeId,
    /// The follower's IP address, as seen by the member.
    pub ip: String,
    /// Always false, because a release without changes of the chain rules cannot connect. The field is part of a
    /// peer message and of the RPC's response.
    pub is_old: bool,
}

/// The outcome of a readiness query to a committee member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MemberAnswer {
    /// The member responded.
    Answered,
    /// The member is not connected, is stalled, or did not respond in time. A node of release 0.9.0 reports
    /// `old_release` for a member that rejects the request's protocol.
    #[serde(alias = "old_release")]
    NotConnected,
}

/// A committee member that is proven to be Byzantine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CaughtView {
    /// The member's name at the time of the offence.
    pub name: String,
    /// The member's public validator key.
    pub key: PublicKey,
    /// The epoch in which the offence occurred.
    pub epoch: u64,
    /// A description of the proven offence.
    pub proves: String,
}

/// The result of `synod_readIndex`: the lowest height at which a read is linearizable.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadIndexView {
    /// The height of a certified block in this node's chain. No higher block was final on any node when the
    /// request arrived.
    pub height: Height,
}

/// The result of `synod_validators`: the current committee (validator set) and its fault tolerance.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommitteeView {
    /// The committee's epoch number.
    pub epoch: u64,
    /// The height of the last block before this committee's epoch.
    pub base: Height,
    /// The committee's consensus protocol: `"pbft"`, `"paxos"`, `"zab"`, `"fast-paxos"`, `"bpcon"` or
    /// `"epaxos"`.
    pub ordering: String,
    /// The number of faulty members that the committee tolerates. Under PBFT and BPCon they may be Byzantine;
    /// under the other protocols they may only crash.
    pub faults: u32,
    /// How many members must agree on a decision.
    pub quorum: u32,
    /// The committee's members, ordered by index.
    pub members: Vec<MemberView>,
    /// The height of the block at which the committee was read.
    pub height: Height,
    /// True if the block at `height` is the epoch's last block. The next epoch begins as soon as that block
    /// is certified.
    pub ends: bool,
}

/// A member of a committee.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberView {
    /// The member's index in the committee.
    pub index: u8,
    /// The member's display name.
    pub name: String,
    /// The public key that verifies the member's votes.
    pub key: PublicKey,
    /// The account address derived from the member's key.
    #[serde(with = "text::checksummed")]
    pub address: Address,
    /// The number of times that the member has rejoined with a new vote journal, such as after losing its
    /// disk.
    pub incarnation: u32,
    /// True if the member is this node, or is connected to this node and not `stalled`.
    pub connected: bool,
    /// True if the member has told this node that its consensus or its execution makes no progress, usually because
    /// its disk hangs. The member counts as absent until it recovers.
    pub stalled: bool,
    /// True if the member is this node.
    pub this_node: bool,
    /// The latest chain height that the member announced.
    pub height: Option<Height>,
    /// Whether the member votes, or `None` if it has not announced that yet. A member that lost its vote
    /// journal runs without voting.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub votes: Option<bool>,
    /// True if the member is connected, but stays behind this node's certified height. Members report their own
    /// heights, so this field is only a warning, and does not affect `votes`.
    pub lagging: bool,
    /// The number of seconds by which the member's clock is ahead of this node's; negative if it is behind. `None`
    /// until the member has reported its clock.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock_ahead_seconds: Option<i64>,
    /// The reason why the member does not vote. Known only if the member is this node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub no_vote: Option<NoVote>,
    /// The libp2p peer id from the member's signed announcement, or `None` if no announcement has arrived.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub peer_id: Option<String>,
    /// Up to four network addresses from the member's signed announcement, at which other members can reach
    /// it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub addresses: Vec<String>,
    /// The indexes of the members that this member is connected to, without stalled members. `None` until the
    /// member announces them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub connected_to: Option<Vec<u8>>,
}

/// An item in the result of `synod_evidence`: a fault in the committee that this node observed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "kind")]
pub enum EvidenceView {
    /// A member signed two conflicting statements (equivocation).
    Contradiction(ContradictionView),
    /// This node built a different block than the committee did.
    Divergence(DivergenceView),
}

/// Two signed statements of one member that contradict each other.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContradictionView {
    /// The id of this evidence.
    pub id: B256,
    /// The epoch in which the statements were signed.
    pub epoch: u64,
    /// The faulty member's index in the committee of that epoch.
    pub member: u8,
    /// The faulty member's display name.
    pub name: String,
    /// The key that signed both statements.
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

/// A record that this node built a different block than the committee did for the same consensus sequence
/// number.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DivergenceView {
    /// The consensus sequence number for which this node and the committee built different blocks.
    pub position: Position,
    /// The height at which this node's block differs from the committee's block.
    pub height: Height,
    /// A description of this node's block, such as its hash.
    pub ours: String,
    /// A description of the committee's block, such as its hash.
    pub theirs: String,
    /// True if a peer has shown a certificate for another block than this node's final one. The node keeps running.
    /// Release 0.9.0 omits the field.
    #[serde(default)]
    pub both_final: bool,
    /// The time when the node detected the divergence, in milliseconds since the Unix epoch.
    pub seen_ms: u64,
}
