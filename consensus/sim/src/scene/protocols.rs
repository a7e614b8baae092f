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

/// The maximum number of members in a scene. More would not fit into its sequence diagram.
const MEMBERS: usize = 7;

type Open = fn(usize, &mut Log) -> Result<Box<dyn Stage>, String>;

/// The protocols that a script can name, each with its default number of members and its constructor.
const PROTOCOLS: [(&str, usize, Open); 15] = [
    ("paxos", 3, |count, log| Members::<Paxos>::open(count, Crash, Some(Box::new(PaxosAdversary)), log)),
    ("fast-paxos", 4, |count, log| Members::<FastPaxos>::open(count, Crash, None, log)),
    ("epaxos", 3, |count, log| Members::<EPaxos>::open(count, Crash, None, log)),
    ("zab", 3, |count, log| Members::<Zab>::open(count, Crash, None, log)),
    ("pbft", 4, |count, log| Members::<Pbft>::open(count, Byzantine, Some(ViewAdversary::boxed()), log)),
    ("bpcon", 4, |count, log| Members::<Bpcon>::open(count, Byzantine, Some(ViewAdversary::boxed()), log)),
    ("pow", 3, Miners::open),
    ("lock", 2, |count, _| Registers::open(Algorithm::Lock, count)),
    ("cas", 2, |count, _| Registers::open(Algorithm::CompareAndSwap, count)),
    ("torn-versions", 2, |count, _| Registers::open(Algorithm::Torn, count)),
    ("versions", 2, |count, _| Registers::open(Algorithm::Versions, count)),
    ("generals", 4, |count, _| Generals::open(Messengers::Oral, count)),
    ("signed-generals", 3, |count, _| Generals::open(Messengers::Signed, count)),
    ("synchronous", 3, |count, _| Rounds::open(count)),
    // The unchanged PBFT code, in a committee with the quorums for crash faults. A real node derives its
    // quorums from the protocol's name, so only a scene can build this committee.
    ("pbft-majority", 3, |count, log| Members::<Pbft>::open(count, Crash, Some(ViewAdversary::boxed()), log)),
];

/// Returns the names that a script's `protocol` line accepts.
pub fn protocol_names() -> impl Iterator<Item = &'static str> {
    PROTOCOLS.iter().map(|(name, ..)| *name)
}

/// Starts the members of a line such as `protocol paxos with 5 members`. Also returns the protocol's name.
pub(super) fn open(words: &[&str], log: &mut Log) -> Result<(&'static str, Box<dyn Stage>), String> {
    let name = words.first().copied().unwrap_or_default();
    let known = PROTOCOLS.iter().find(|(known, ..)| *known == name);
    let (name, usual, open) = known.ok_or_else(|| format!("there is no protocol \"{name}\""))?;
    let count = match words[1..] {
        [] => Some(*usual),
        ["with", count] | ["with", count, "members"] => count.parse().ok(),
        _ => None,
    };
    let count = count
        .filter(|count| (2..=MEMBERS).contains(count))
        .ok_or_else(|| format!("write `protocol {name} with {usual} members`, with 2 to {MEMBERS}"))?;
    Ok((name, open(count, log)?))
}
