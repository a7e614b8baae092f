//! Lists the protocols that a scene can run, and starts their members.

use synod_consensus_core::bpcon::Bpcon;
use synod_consensus_core::committee::FaultModel::{Byzantine, Crash};
use synod_consensus_core::epaxos::EPaxos;
use synod_consensus_core::fast_paxos::FastPaxos;
use synod_consensus_core::paxos::Paxos;
use synod_consensus_core::pbft::Pbft;
use synod_consensus_core::zab::Zab;

use super::committee::Members;
use super::generals::{Generals, Messengers};
use super::miners::Miners;
use super::registers::{Algorithm, Registers};
use super::rounds::Rounds;
use super::stage::Stage;
use super::story::Log;
use super::traitors::{PaxosAdversary, ViewAdversary};
use super::vocabulary::Vocabulary;
use super::vocabulary::forms::{self, ProtocolForms};

/// The maximum number of members in a scene. More would not fit into its sequence diagram.
const MEMBERS: usize = 7;

type StageConstructor = fn(usize, &mut Log) -> Result<Box<dyn Stage>, String>;

/// A protocol that a script can name.
struct ListedProtocol {
    name: &'static str,
    default_count: usize,
    forms: &'static ProtocolForms,
    open: StageConstructor,
}

const PROTOCOLS: [ListedProtocol; 15] = [
    ListedProtocol {
        name: "paxos",
        default_count: 3,
        forms: &forms::PAXOS,
        open: |count, log| Members::<Paxos>::open(count, Crash, Some(Box::new(PaxosAdversary)), log),
    },
    ListedProtocol {
        name: "fast-paxos",
        default_count: 4,
        forms: &forms::FAST_PAXOS,
        open: |count, log| Members::<FastPaxos>::open(count, Crash, None, log),
    },
    ListedProtocol {
        name: "epaxos",
        default_count: 3,
        forms: &forms::EPAXOS,
        open: |count, log| Members::<EPaxos>::open(count, Crash, None, log),
    },
    ListedProtocol {
        name: "zab",
        default_count: 3,
        forms: &forms::ZAB,
        open: |count, log| Members::<Zab>::open(count, Crash, None, log),
    },
    ListedProtocol {
        name: "pbft",
        default_count: 4,
        forms: &forms::PBFT,
        open: |count, log| Members::<Pbft>::open(count, Byzantine, Some(ViewAdversary::boxed()), log),
    },
    ListedProtocol {
        name: "bpcon",
        default_count: 4,
        forms: &forms::BPCON,
        open: |count, log| Members::<Bpcon>::open(count, Byzantine, Some(ViewAdversary::boxed()), log),
    },
    ListedProtocol { name: "pow", default_count: 3, forms: &forms::PROOF_OF_WORK, open: Miners::open },
    ListedProtocol {
        name: "lock",
        default_count: 2,
        forms: &forms::SHARED_MEMORY,
        open: |count, _| Registers::open(Algorithm::Lock, count),
    },
    ListedProtocol {
        name: "cas",
        default_count: 2,
        forms: &forms::SHARED_MEMORY,
        open: |count, _| Registers::open(Algorithm::CompareAndSwap, count),
    },
    ListedProtocol {
        name: "torn-versions",
        default_count: 2,
        forms: &forms::SHARED_MEMORY,
        open: |count, _| Registers::open(Algorithm::Torn, count),
    },
    ListedProtocol {
        name: "versions",
        default_count: 2,
        forms: &forms::SHARED_MEMORY,
        open: |count, _| Registers::open(Algorithm::Versions, count),
    },
    ListedProtocol {
        name: "generals",
        default_count: 4,
        forms: &forms::ORAL_GENERALS,
        open: |count, _| Generals::open(Messengers::Oral, count),
    },
    ListedProtocol {
        name: "signed-generals",
        default_count: 3,
        forms: &forms::SIGNED_GENERALS,
        open: |count, _| Generals::open(Messengers::Signed, count),
    },
    ListedProtocol {
        name: "synchronous",
        default_count: 3,
        forms: &forms::SYNCHRONOUS,
        open: |count, _| Rounds::open(count),
    },
    // The unchanged PBFT code, in a committee with the quorums for crash faults. A real node derives its
    // quorums from the protocol's name, so only a scene can build this committee.
    ListedProtocol {
        name: "pbft-majority",
        default_count: 3,
        forms: &forms::PBFT,
        open: |count, log| Members::<Pbft>::open(count, Crash, Some(ViewAdversary::boxed()), log),
    },
];

/// Returns the names that a script's `protocol` line accepts.
pub fn protocol_names() -> impl Iterator<Item = &'static str> {
    PROTOCOLS.iter().map(|protocol| protocol.name)
}

/// Starts the members of a line such as `protocol paxos with 5 members`.
pub(super) fn open(words: &[&str], log: &mut Log) -> Result<(Vocabulary, Box<dyn Stage>), String> {
    let name = words.first().copied().unwrap_or_default();
    let protocol = PROTOCOLS.iter().find(|protocol| protocol.name == name);
    let protocol = protocol.ok_or_else(|| format!("there is no protocol \"{name}\""))?;
    let default_count = protocol.default_count;
    let count = match words[1..] {
        [] => Some(default_count),
        ["with", count] | ["with", count, "members"] => count.parse().ok(),
        _ => None,
    };
    let count = count.filter(|count| (2..=MEMBERS).contains(count)).ok_or_else(|| {
        format!("write `protocol {name} with {default_count} members`, with 2 to {MEMBERS}")
    })?;
    let stage = (protocol.open)(count, log)?;
    let vocabulary = Vocabulary {
        protocol: protocol.name,
        forms: protocol.forms,
        member_count: count,
        participant_count: stage.cast().len(),
        deciders: stage.deciders(),
        letters: None,
    };
    Ok((vocabulary, stage))
}
