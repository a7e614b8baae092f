//! The signed messages of all orderings with views.

use std::fmt;

use alloy_primitives::B256;
use serde::{Deserialize, Serialize};
use synod_types::codec::{self, fixed};
use synod_types::hash::sha256;
use synod_types::{Signature, Slot};

use crate::committee::{Certificate, Committee, MemberIndex, Signatures, Signer};

/// A view. Its number decides which member is primary.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct View(pub u64);

impl View {
    /// The member that leads this view.
    pub fn primary(self, committee: &Committee) -> MemberIndex {
        MemberIndex((self.0 % committee.len() as u64) as u8)
    }

    /// The view after it.
    pub fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }
}

impl fmt::Display for View {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

/// The phases of an instance, in which members vote.
pub trait Phase: Copy + Eq + fmt::Display + Serialize {
    /// The primary's proposal, the answers to it, and the votes that decide.
    const ALL: [Self; 3];

    /// The domain tag of this phase's votes (CRY-4).
    fn tag(self) -> &'static [u8];
}

/// A proposal: a digest for a slot in a view.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Choice {
    /// The view.
    pub view: View,
    /// The slot.
    pub slot: Slot,
    /// The payload's digest; `None` for an empty payload (PBFT-9).
    #[serde(with = "fixed::option")]
    pub digest: Option<B256>,
}

/// A signed vote of any phase.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vote<P> {
    /// The phase.
    pub phase: P,
    /// The proposal.
    pub choice: Choice,
    /// The member that signed it.
    pub member: MemberIndex,
    /// The signature of the phase's tag and the proposal.
    pub signature: Signature,
}

impl<P: Phase> Vote<P> {
    /// Signs a vote.
    pub fn new(committee: &Committee, signer: &Signer, phase: P, choice: Choice) -> Self {
        let signature = signer.sign(committee, phase.tag(), &codec::encode(&choice));
        Self { phase, choice, member: signer.index(), signature }
    }

    /// Whether its member signed it.
    pub fn is_signed(&self, committee: &Committee) -> bool {
        committee.verify(self.member, self.phase.tag(), &codec::encode(&self.choice), &self.signature)
    }
}

/// Proof of a decision: a quorum's votes of the last phase.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Decision {
    /// The decided proposal.
    pub choice: Choice,
    /// The members' votes.
    pub commits: Signatures,
}

/// The content of a VIEW-CHANGE: the proofs that a member carries over from earlier views.
pub trait Carried: Clone + PartialEq + Serialize {
    /// The domain tag of a VIEW-CHANGE.
    const VIEW_CHANGE_TAG: &'static [u8];
    /// The domain tag of a NEW-VIEW.
    const NEW_VIEW_TAG: &'static [u8];

    /// The view that it moves to.
    fn view(&self) -> View;
    /// The highest certificate that it knows; `None` for the epoch's start.
    fn stable(&self) -> Option<&Certificate>;
    /// The proposals for slots above that certificate, in the order of slots. For each one, the member can
    /// prove that no other value was decided.
    fn proven(&self) -> impl Iterator<Item = Choice>;

    /// The slot of the certificate.
    fn stable_slot(&self) -> Slot {
        self.stable().map_or(Slot(0), Certificate::slot)
    }
}

/// VIEW-CHANGE: a member moves to a view, and votes in no lower one any more.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ViewChange<C> {
    /// The signed content.
    pub content: C,
    /// The member that signed it.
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

    /// Whether its member signed it.
    pub fn is_signed(&self, committee: &Committee) -> bool {
        committee.verify(self.member, C::VIEW_CHANGE_TAG, &codec::encode(&self.content), &self.signature)
    }

    /// The view that it moves to.
    pub fn view(&self) -> View {
        self.content.view()
    }
}

/// NEW-VIEW: a quorum's VIEW-CHANGEs, and the proposals that follow from them.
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

    /// The bytes that the primary signed.
    pub fn signed_content(&self) -> Vec<u8> {
        Self::content(self.view, &self.view_changes, &self.pre_prepares)
    }

    /// The bytes that a primary signs: the view and the hashes of V and O.
    pub fn content(view: View, view_changes: &[ViewChange<C>], pre_prepares: &[Vote<P>]) -> Vec<u8> {
        let changes = sha256(&[&codec::encode(view_changes)]);
        let proposals = sha256(&[&codec::encode(pre_prepares)]);
        [&view.0.to_be_bytes(), changes.as_slice(), proposals.as_slice()].concat()
    }
}

/// How far a member is. Members that are ahead answer with what it lacks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Standing {
    /// Its view.
    pub view: View,
    /// Whether the view has begun there.
    pub is_active: bool,
    /// The last block that is durable there.
    pub executed: Slot,
    /// The highest certificate that it knows.
    pub certified: Slot,
}
