//! Simulates a committee that switches its ordering (consensus protocol) in every epoch, covering every
//! ordered pair of protocols.
//!
//! Most switches also add or remove members: the first three to five of five nodes vote, and the other nodes
//! follow the certificates. Members may crash but are never Byzantine, even under PBFT. Each protocol has its
//! own invariant checker.

#[cfg(feature = "mutants")]
pub mod mutants {
    //! Lists the mutant (deliberate bug) that affects switching between protocols.

    use crate::mutants::{Mutant, caught_by_simulation};

    /// All mutants (deliberate bugs) that the protocol-switching tests must detect.
    pub const MUTANTS: &[Mutant] = &[caught_by_simulation(
        "certificate-of-one-ordering",
        "a certificate is read only out of the own ordering's message",
    )];
}

use std::collections::BTreeSet;

use synod_types::Epoch;

use super::ordering::{Broken, Judge, Nobody, Simulated};
use super::{bpcon, epaxos, fast_paxos, paxos, pbft, zab};
use crate::report::Subject;
use synod_consensus_core::agreement::{self, Agreement, Message};
use synod_consensus_core::bpcon::Bpcon;
use synod_consensus_core::committee::{Committee, Evidence, FaultModel, MemberIndex};
use synod_consensus_core::epaxos::EPaxos;
use synod_consensus_core::fast_paxos::FastPaxos;
use synod_consensus_core::paxos::Paxos;
use synod_consensus_core::pbft::Pbft;
use synod_consensus_core::protocol::{Peer, Protocol as _};
use synod_consensus_core::random::Random;
use synod_consensus_core::zab::Zab;

const ORDERINGS: [(&str, FaultModel); 6] = [
    (Pbft::NAME, FaultModel::Byzantine),
    (Paxos::NAME, FaultModel::Crash),
    (Zab::NAME, FaultModel::Crash),
    (FastPaxos::NAME, FaultModel::Crash),
    (Bpcon::NAME, FaultModel::Byzantine),
    (EPaxos::NAME, FaultModel::Crash),
];

/// The order in which the simulation switches consensus protocols. The cycle contains each of the 30 possible
/// switches between two of the six protocols exactly once. By protocol index, it runs 0 1 0 2 … 0 5, 1 2 1 3
/// … 1 5, and so on.
const ROUND: [(&str, FaultModel); 30] = {
    let mut round = [ORDERINGS[0]; 30];
    let mut at = 0;
    let mut one = 0;
    while one < ORDERINGS.len() {
        let mut later = one + 1;
        while later < ORDERINGS.len() {
            (round[at], round[at + 1]) = (ORDERINGS[one], ORDERINGS[later]);
            at += 2;
            later += 1;
        }
        one += 1;
    }
    round
};

macro_rules! each {
    ($kind:ident: $value:expr, $own:ident => $answer:expr) => {
        match $value {
            $kind::Pbft($own) => $answer,
            $kind::Paxos($own) => $answer,
            $kind::Zab($own) => $answer,
            $kind::FastPaxos($own) => $answer,
            $kind::Bpcon($own) => $answer,
            $kind::EPaxos($own) => $answer,
        }
    };
}

/// The votes that a simulated process has sent in its current epoch. Only the field for that epoch's protocol
/// is used.
#[derive(Debug, Default)]
pub struct Sent {
    pbft: <Pbft as Simulated>::Sent,
    paxos: <Paxos as Simulated>::Sent,
    zab: <Zab as Simulated>::Sent,
    fast_paxos: <FastPaxos as Simulated>::Sent,
    bpcon: <Bpcon as Simulated>::Sent,
    epaxos: <EPaxos as Simulated>::Sent,
}

impl Simulated for Agreement {
    const SUBJECT: Subject = Subject::Switching;
    const FIRST_VIEW: u64 = 1;
    const EVERYBODY_PROPOSES: bool = true;
    const SWITCHES: bool = true;
    type Sent = Sent;
    type Judge = Observed;
    type Liar = Nobody;

    fn in_epoch(seed: u64, epoch: Epoch) -> (&'static str, FaultModel) {
        ROUND[(seed.wrapping_add(epoch.0) % ROUND.len() as u64) as usize]
    }

    fn members_in(seed: u64, epoch: Epoch, nodes: usize) -> usize {
        let least = if Self::in_epoch(seed, epoch).1 == FaultModel::Byzantine { 4 } else { 3 };
        Random::new(seed << 16 | epoch.0).between(least, nodes as u64) as usize
    }

    fn leadership(&self) -> Option<((u64, u8), MemberIndex)> {
        each!(Agreement: self, machine => machine.leadership())
    }

    fn foremost(&self) -> Option<((u64, u8), MemberIndex)> {
        each!(Agreement: self, machine => machine.foremost())
    }

    fn lost_promise(&self, sent: &Sent) -> Option<String> {
        match self {
            Self::Pbft(machine) => machine.lost_promise(&sent.pbft),
            Self::Paxos(machine) => machine.lost_promise(&sent.paxos),
            Self::Zab(machine) => machine.lost_promise(&sent.zab),
            Self::FastPaxos(machine) => machine.lost_promise(&sent.fast_paxos),
            Self::Bpcon(machine) => machine.lost_promise(&sent.bpcon),
            Self::EPaxos(machine) => machine.lost_promise(&sent.epaxos),
        }
    }

    fn note_restored(&self, sent: &mut Sent) {
        if let Self::FastPaxos(machine) = self {
            machine.note_restored(&mut sent.fast_paxos);
        }
    }

    fn is_proof(evidence: &Evidence, committee: &Committee) -> bool {
        agreement::proves(evidence, committee).is_some()
    }

    fn kind(message: &Message) -> &'static str {
        match message {
            Message::Pbft(message) => Pbft::kind(message),
            Message::Paxos(message) => Paxos::kind(message),
            Message::Zab(message) => Zab::kind(message),
            Message::FastPaxos(message) => FastPaxos::kind(message),
            Message::Bpcon(message) => Bpcon::kind(message),
            Message::EPaxos(message) => EPaxos::kind(message),
        }
    }
}

/// The invariant checkers for one epoch. Only the checker for that epoch's protocol is used.
#[derive(Default)]
pub struct Observed {
    pbft: pbft::Observed,
    paxos: paxos::Observed,
    zab: zab::Observed,
    fast_paxos: fast_paxos::Observed,
    bpcon: bpcon::Observed,
    epaxos: epaxos::Observed,
}

impl Judge<Agreement> for Observed {
    fn check_sent(
        &mut self,
        machine: &Agreement,
        sent: &mut Sent,
        to: Option<Peer>,
        message: &Message,
        committee: &Committee,
    ) -> Broken {
        match (machine, message) {
            (Agreement::Pbft(machine), Message::Pbft(message)) => {
                self.pbft.check_sent(machine, &mut sent.pbft, to, message, committee)
            }
            (Agreement::Paxos(machine), Message::Paxos(message)) => {
                self.paxos.check_sent(machine, &mut sent.paxos, to, message, committee)
            }
            (Agreement::Zab(machine), Message::Zab(message)) => {
                self.zab.check_sent(machine, &mut sent.zab, to, message, committee)
            }
            (Agreement::FastPaxos(machine), Message::FastPaxos(message)) => {
                self.fast_paxos.check_sent(machine, &mut sent.fast_paxos, to, message, committee)
            }
            (Agreement::Bpcon(machine), Message::Bpcon(message)) => {
                self.bpcon.check_sent(machine, &mut sent.bpcon, to, message, committee)
            }
            (Agreement::EPaxos(machine), Message::EPaxos(message)) => {
                self.epaxos.check_sent(machine, &mut sent.epaxos, to, message, committee)
            }
            _ => vec![("A1", "a machine speaks another protocol than its own".to_owned())],
        }
    }

    /// Does nothing. Received messages are checked only to identify Byzantine members, and this simulation
    /// has none.
    fn check_received(&mut self, _: &Message, _: &Committee) -> Broken {
        Vec::new()
    }

    fn named(&self) -> BTreeSet<MemberIndex> {
        BTreeSet::new()
    }

    fn worthless(&self) -> u64 {
        0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_switching_schedule_covers_every_ordered_pair_of_protocols() {
        let next = |at: usize| (ROUND[at].0, ROUND[(at + 1) % ROUND.len()].0);
        let pairs: BTreeSet<_> = (0..ROUND.len()).map(next).filter(|(from, to)| from != to).collect();
        assert_eq!(pairs.len(), 30);
    }
}
