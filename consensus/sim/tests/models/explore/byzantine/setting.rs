//! Defines what stays fixed during a search: the bounds, the committee and the values.

use std::sync::{Arc, LazyLock};

use alloy_primitives::B256;
use synod_consensus_core::committee::{Attested, Committee, Config, Limits, MemberIndex, Payload, Signer};
use synod_consensus_core::views::messages::{Choice, View};
use synod_sim::committee::view_based::ViewBased;
use synod_types::{BlockHash, Epoch, Height, Position, Slot};

use crate::explore::member::{AnyBytes, WALL};
use crate::explore::system::committee;

pub(super) const MEMBERS: u8 = 4;
pub(super) const SLOT: Slot = Slot(1);

/// A fast map for look-ups. No result depends on the order of its entries.
pub(super) type Map<K, V> = stateright::util::HashableHashMap<K, V>;

/// The bounds of a search.
#[derive(Debug, Clone, Copy)]
pub(super) struct Bounds {
    /// The highest view. Member `v` is the primary of view `v`.
    pub(super) last_view: u64,
    /// The number of restarts of all honest members together.
    pub(super) restarts: usize,
    /// Whether a member continues after it has executed the slot. If not, every possible decision is still
    /// checked for agreement.
    pub(super) after_decision: bool,
}

/// The committee of a search.
pub(super) struct Setting {
    pub(super) bounds: Bounds,
    pub(super) committee: Committee,
    pub(super) byzantine: Vec<MemberIndex>,
    pub(super) honest: Vec<MemberIndex>,
    configs: Vec<Config>,
}

impl Setting {
    pub(super) fn new<P: ViewBased>(bounds: Bounds, byzantine: &[u8]) -> Self {
        let (committee, signers) = committee::<P>(MEMBERS);
        let (byzantine, honest) = committee.indexes().partition(|member| byzantine.contains(&member.0));
        let configure = |signer| {
            P::configure(Config {
                committee: committee.clone(),
                signer: Some(signer),
                validity: Arc::new(AnyBytes),
                limits: Limits::default(),
                horizon: Arc::default(),
            })
        };
        let configs = signers.into_iter().map(configure).collect();
        Self { bounds, committee, byzantine, honest, configs }
    }

    pub(super) fn config(&self, member: MemberIndex) -> &Config {
        &self.configs[usize::from(member.0)]
    }

    pub(super) fn signer(&self, member: MemberIndex) -> &Signer {
        self.config(member).signer.as_ref().expect("every member has a key")
    }

    pub(super) fn views(&self) -> impl Iterator<Item = View> + use<> {
        (0..=self.bounds.last_view).map(View)
    }
}

/// A value for the slot: one of two payloads, or the empty block that fills gaps.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Value {
    A,
    B,
    Empty,
}

impl Value {
    pub(super) const ALL: [Self; 3] = [Self::A, Self::B, Self::Empty];

    pub(super) fn of_digest(digest: Option<B256>) -> Self {
        Self::ALL.into_iter().find(|value| value.digest() == digest).expect("no other payload exists")
    }

    pub(super) fn of_block(block: Attested) -> Self {
        Self::ALL.into_iter().find(|value| value.block() == block).expect("no other block exists")
    }

    pub(super) fn payload(self) -> Option<&'static Payload> {
        static PAYLOADS: LazyLock<[Payload; 2]> = LazyLock::new(|| {
            [b"A", b"B"].map(|name| {
                let bytes = [&WALL.0.to_be_bytes()[..], name].concat();
                Payload::new(bytes.into()).expect("the payload has a timestamp")
            })
        });
        PAYLOADS.get(self as usize)
    }

    pub(super) fn choice(self, view: View) -> Choice {
        Choice { view, slot: SLOT, digest: self.digest() }
    }

    /// Returns the block that results from executing this value.
    pub(super) fn block(self) -> Attested {
        Attested {
            position: Position { epoch: Epoch(0), slot: SLOT },
            height: Height(SLOT.0),
            block_hash: BlockHash(B256::repeat_byte(self as u8 + 1)),
        }
    }

    fn digest(self) -> Option<B256> {
        self.payload().map(Payload::digest)
    }
}
