//! Holds the protocol-independent strategy of a Byzantine member: its current attack and its victims.

use alloy_primitives::Bytes;

use crate::swarm::{Fault, Swarm};
use synod_consensus_core::committee::{MemberIndex, Signatures};
use synod_consensus_core::random::Random;

/// All kinds of Byzantine behaviour that a member can choose from.
const LIES: &[Fault] = &[
    Fault::Equivocate,
    Fault::Silence,
    Fault::WithholdBody,
    Fault::BadCertificate,
    Fault::DoubleVote,
    Fault::ViewSpam,
    Fault::StaleReplay,
    Fault::LyingSync,
    Fault::SlowPrimary,
    Fault::Amnesia,
    Fault::Mutation,
    Fault::Impersonation,
    Fault::Stuffing,
];

/// The attack strategy of one Byzantine member.
pub(super) struct Strategy {
    /// The attacks that are enabled in this run.
    lies: Vec<Fault>,
    /// The current attack, or `None` while the member behaves honestly.
    pub(super) lie: Option<Fault>,
    /// A bitmap of the members that the attack targets.
    side: u64,
    /// True if this member coordinates its equivocation with the other Byzantine members.
    pub(super) conspires: bool,
}

impl Strategy {
    pub(super) fn new(swarm: &Swarm) -> Self {
        let lies = LIES.iter().copied().filter(|lie| swarm.has(*lie)).collect();
        Self { lies, lie: None, side: 0, conspires: false }
    }

    /// Picks a new attack and new victims in a committee of size `members`.
    pub(super) fn change(&mut self, members: usize, random: &mut Random) {
        self.lie = if random.chance(150_000) { None } else { random.pick(&self.lies).copied() };
        self.side = random.next_u64();
        self.conspires = false;
        if self.side & ((1 << members) - 1) == 0 {
            self.side = 1;
        }
    }

    /// Makes this member collude with the other Byzantine members, in simulations that have more of them than
    /// the committee tolerates. They all show one proposal to the members in the `victims` bitmap and a
    /// conflicting one to the rest, and support each group's version.
    pub(super) fn conspire(&mut self, lie: Option<Fault>, victims: u64) {
        self.lie = lie;
        self.side = victims;
        self.conspires = lie == Some(Fault::Equivocate);
    }

    /// True if the current attack targets member `to`.
    pub(super) fn is_victim(&self, to: MemberIndex) -> bool {
        self.side >> to.0 & 1 == 1
    }

    /// Drops or corrupts blocks in a sync response, if that is the current attack (S-B9).
    pub(super) fn corrupt_blocks(&self, bodies: &mut Vec<Bytes>, random: &mut Random) {
        if self.lie != Some(Fault::LyingSync) || bodies.is_empty() {
            return;
        }
        let at = random.below(bodies.len() as u64) as usize;
        match random.below(4) {
            0 => bodies.truncate(at),
            1 => drop(bodies.remove(at)),
            2 => bodies[at] = Bytes::new(),
            _ => bodies[at] = Bytes::from_static(b"no payload at all, far from it"),
        }
    }
}

/// Damages a certificate's signatures, so that they no longer prove a quorum (S-B5).
pub(super) fn corrupt_signatures(signatures: &Signatures, random: &mut Random) -> Signatures {
    let (bits, list) = signatures.parts();
    let mut list = list.to_vec();
    let Some(first) = list.first().copied() else { return signatures.clone() };
    match random.below(5) {
        0 => {
            list.pop();
            Signatures::from_parts(bits & (bits - 1), list)
        }
        1 => {
            list[0].0[5] ^= 1;
            Signatures::from_parts(bits, list)
        }
        2 => {
            // The same signature twice.
            if let Some(last) = list.last_mut() {
                *last = first;
            }
            Signatures::from_parts(1 << bits.trailing_zeros(), list)
        }
        3 => Signatures::from_parts(u64::MAX, list),
        _ => Signatures::from_parts(bits << 1, list),
    }
}
