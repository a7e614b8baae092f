//! Defines the signed messages that the view-based protocols, PBFT and BPCon, share.

use std::fmt;

use alloy_primitives::B256;
use serde::{Deserialize, Serialize};
use synod_types::codec::{self, fixed};
use synod_types::hash::sha256;
use synod_types::{Signature, Slot};

use crate::committee::{Certificate, Committee, MemberIndex, Signatures, Signer};

/// A view number, which determines the member that is the primary.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct View(pub u64);

impl View {
    /// Returns the primary of this view.
    pub fn primary(self, committee: &Committee) -> MemberIndex {
        MemberIndex((self.0 % committee.len() as u64) as u8)
    }

    /// Returns the next view.
    pub fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }
}

impl fmt::Display for View {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

/// The voting phases through which a proposal passes in PBFT or BPCon.
pub trait Phase: Copy + Eq + fmt::Display + Serialize {
    /// The three phases in order: the primary's proposal, the members' first votes, and the votes that
    /// decide.
    const ALL: [Self; 3];

    /// Returns the signature domain tag of this phase's votes (CRY-4).
    fn tag(self) -> &'static [u8];
}

/// Identifies a proposal by its view, its log slot and the digest of its transaction batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Choice {
    /// The view in which the proposal is made.
    pub view: View,
    /// The slot (sequence number) that the proposal is for.
    pub slot: Slot,
    /// The payload's digest; `None` for an empty payload (PBFT-9).
    #[serde(with = "fixed::option")]
    pub digest: Option<B256>,
}

/// A signed vote of any phase.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vote<P> {
    /// The protocol phase that the vote belongs to.
    pub phase: P,
    /// The proposal that the vote is for.
    pub choice: Choice,
    /// The member that signed the vote.
    pub member: MemberIndex,
    /// The member's signature over the phase's domain separation tag and the proposal.
    pub signature: Signature,
}

impl<P: Phase> Vote<P> {
    /// Signs a vote.
    pub fn new(committee: &Committee, signer: &Signer, phase: P, choice: Choice) -> Self {
        let signature = signer.sign(committee, phase.tag(), &codec::encode(&choice));
        Self { phase, choice, member: signer.index(), signature }
    }

    /// True if the vote has a valid signature by the member that it names.
    pub fn is_signed(&self, committee: &Committee) -> bool {
        committee.verify(self.member, self.phase.tag(), &codec::encode(&self.choice), &self.signature)
    }
}

/// A commit certificate: a quorum's last-phase votes, which prove that a proposal is decided.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Decision {
    /// The decided proposal.
    pub choice: Choice,
    /// The signatures of the quorum's last-phase votes.
    pub commits: Signatures,
}

/// The content of a VIEW-CHANGE: the proofs that a member carries over from earlier views.
pub trait Carried: Clone + PartialEq + Serialize {
    /// The domain tag of a VIEW-CHANGE.
    const VIEW_CHANGE_TAG: &'static [u8];
    /// The domain tag of a NEW-VIEW.
    const NEW_VIEW_TAG: &'static [u8];

    /// Returns the view that the sender moves to.
    fn view(&self) -> View;
    /// Returns the highest block certificate (stable checkpoint) that the sender knows, or `None` at the
    /// start of the epoch.
    fn stable(&self) -> Option<&Certificate>;
    /// Returns the prepared proposals above the stable checkpoint, sorted by slot. For each of them, the
    /// sender has a quorum's proof that no other value was decided in that view.
    fn proven(&self) -> impl Iterator<Item = Choice>;

    /// Returns the slot of the stable checkpoint, or 0 if there is none.
    fn stable_slot(&self) -> Slot {
        self.stable().map_or(Slot(0), Certificate::slot)
    }
}

/// VIEW-CHANGE: a member moves to a view, and votes in no lower one any more.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ViewChange<C> {
    /// The target view, and the proofs that the sender carries over from earlier views.
    pub content: C,
    /// The member that signed the VIEW-CHANGE.
    pub member: MemberIndex,
    /// The signature of [`Carried::VIEW_CHANGE_TAG`] and the content.
    pub signature: Signature,
}

impl<C: Carried> ViewChange<C> {
    /// Signs a VIEW-CHANGE.
    pub fn new(committee: &Committee, signer: &Signer, content: C) -> Self {
        let signature = signer.sign(committee, C::VIEW_CHANGE_TAG, &codec::encode(&content));
        Self { content, member: signer.index(), signature }
    }

    /// True if the VIEW-CHANGE has a valid signature by the member that it names.
    pub fn is_signed(&self, committee: &Committee) -> bool {
        committee.verify(self.member, C::VIEW_CHANGE_TAG, &codec::encode(&self.content), &self.signature)
    }

    /// Returns the view that the sender moves to.
    pub fn view(&self) -> View {
        self.content.view()
    }
}

/// NEW-VIEW: the message with which a new primary starts its view. It holds a quorum of VIEW-CHANGE messages,
/// and proposes again the values that they report as prepared.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewView<P, C> {
    /// The view that begins.
    pub view: View,
    /// The VIEW-CHANGEs (V in the paper), in the order of members.
    pub view_changes: Vec<ViewChange<C>>,
    /// The proposals (O in the paper), in the order of slots.
    pub pre_prepares: Vec<Vote<P>>,
    /// The primary's signature of [`Carried::NEW_VIEW_TAG`] and [`NewView::content`].
    pub signature: Signature,
}

impl<P: Phase, C: Carried> NewView<P, C> {
    /// Signs a NEW-VIEW.
    pub fn new(
        committee: &Committee,
        signer: &Signer,
        view: View,
        view_changes: Vec<ViewChange<C>>,
        pre_prepares: Vec<Vote<P>>,
    ) -> Self {
        let content = Self::content(view, &view_changes, &pre_prepares);
        let signature = signer.sign(committee, C::NEW_VIEW_TAG, &content);
        Self { view, view_changes, pre_prepares, signature }
    }

    /// Returns the bytes that the primary signed.
    pub fn signed_content(&self) -> Vec<u8> {
        Self::content(self.view, &self.view_changes, &self.pre_prepares)
    }

    /// Returns the bytes that a primary signs for a NEW-VIEW: the view, the hash of the view changes, and the
    /// hash of the pre-prepares.
    pub fn content(view: View, view_changes: &[ViewChange<C>], pre_prepares: &[Vote<P>]) -> Vec<u8> {
        let changes = sha256(&[&codec::encode(view_changes)]);
        let proposals = sha256(&[&codec::encode(pre_prepares)]);
        [&view.0.to_be_bytes(), changes.as_slice(), proposals.as_slice()].concat()
    }
}

/// A member's progress report. Members that are further ahead respond with what the sender lacks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ViewStatus {
    /// The sender's current view.
    pub view: View,
    /// True if the sender has entered the view, and false during a view change.
    pub is_active: bool,
    /// The last slot whose block is durable at the sender.
    pub executed: Slot,
    /// The slot of the highest block certificate that the sender knows.
    pub certified: Slot,
}
