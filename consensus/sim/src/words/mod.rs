//! The one description of each message and record, for scenes, traces and pictures.
//!
//! Messages have the names of their papers. Payloads are called A, B, C in the order of their appearance, and mined
//! blocks by their height and a letter: 2a, 2b.

mod ballots;
mod epaxos;
mod pow;
mod views;
mod zab;

use std::collections::BTreeMap;
use std::fmt;

use alloy_primitives::{B256, hex};
use synod_consensus_core::agreement;
use synod_consensus_core::committee::{Attestation, Certificate, Event, Payload, Signatures};
use synod_types::{BlockHash, Height, Slot};

pub(crate) use self::pow::mining_event;

/// The messages that keep a network running, but are no step of its algorithm.
const HOUSEKEEPING: [&str; 19] = [
    "ASK",
    "ASK-BLOCKS",
    "ASK-PAYLOAD",
    "ASK-TIP",
    "ATTESTATION",
    "BLOCKS",
    "CERTIFICATE",
    "EPOCH",
    "FOLLOWING",
    "HEARTBEAT",
    "LOOKING",
    "PAYLOAD",
    "PING",
    "PONG",
    "PROBE",
    "SEAL",
    "STANDING",
    "TIP",
    "WILLING",
];

/// Whether messages of this name are hidden unless all are asked for.
pub fn is_housekeeping(name: &str) -> bool {
    HOUSEKEEPING.contains(&name)
}

/// A message in words: `ACCEPT(ballot 1.0, slot 1, A)`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Words {
    /// Its kind.
    pub name: &'static str,
    /// Its content.
    pub detail: String,
    /// The rule that lets an honest member send it, as a clause after "because"; empty if there is none to tell.
    pub why: &'static str,
}

impl Words {
    pub(crate) fn new(name: &'static str, detail: impl Into<String>) -> Self {
        Self { name, detail: detail.into(), why: "" }
    }

    fn because(self, why: &'static str) -> Self {
        Self { why, ..self }
    }
}

impl fmt::Display for Words {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.detail.as_str() {
            "" => formatter.write_str(self.name),
            detail => write!(formatter, "{}({detail})", self.name),
        }
    }
}

/// A record of the journal in words. A later record with the same subject replaces it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fact {
    /// What it is about: `accepted in slot 1`.
    pub subject: String,
    /// What holds: `A, ballot 1.0`.
    pub value: String,
    /// Its place in a graph of dependencies.
    pub vertex: Option<Vertex>,
}

/// An EPaxos instance, or a mined block.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct Vertex {
    /// Its name in `after`.
    pub id: String,
    /// What it contains.
    pub label: String,
    /// The instance's number, or the block's height.
    pub column: u64,
    /// The instance's coordinator, or the block's branch.
    pub row: u64,
    /// Its dependencies, or its parent.
    pub after: Vec<String>,
    /// Whether it is committed, or on a miner's chain.
    pub is_firm: bool,
}

/// A message that can be told.
pub trait Spoken {
    /// The message in words.
    fn words(&self, names: &mut Names) -> Words;
}

/// A record that can be told.
pub trait Written {
    /// The record in words; `None` for housekeeping.
    fn fact(&self, names: &mut Names) -> Option<Fact>;
}

/// The short names of a run's payloads and blocks.
#[derive(Debug, Default)]
pub struct Names {
    known: BTreeMap<B256, String>,
    blocks_at: BTreeMap<Height, usize>,
}

impl Names {
    pub(crate) fn call(&mut self, digest: B256, name: String) {
        self.known.insert(digest, name);
    }

    /// A payload's name. The empty payload is the no-op.
    pub(crate) fn payload(&mut self, digest: impl Into<Option<B256>>) -> String {
        let Some(digest) = digest.into() else { return "no-op".to_owned() };
        let next = self.known.len();
        self.known.entry(digest).or_insert_with(|| letters(next)).clone()
    }

    /// The name of the payload with these bytes.
    pub(crate) fn body(&mut self, bytes: &alloy_primitives::Bytes) -> String {
        self.payload(Payload::new(bytes.clone()).ok().map(|payload| payload.digest()))
    }

    /// The name of a block whose height is known.
    pub(crate) fn block_at(&mut self, hash: BlockHash, height: Height) -> String {
        let name = self.known.entry(hash.0).or_insert_with(|| {
            let rivals = self.blocks_at.entry(height).or_default();
            *rivals += 1;
            if height == Height(0) && *rivals == 1 {
                return "genesis".to_owned();
            }
            format!("{height}{}", letters(*rivals - 1).to_lowercase())
        });
        name.clone()
    }

    /// A block's name, or the beginning of its hash if it has none yet.
    pub(crate) fn block(&self, hash: BlockHash) -> String {
        self.known.get(&hash.0).cloned().unwrap_or_else(|| short(hash))
    }
}

/// A to Z, then AA, AB and so on.
fn letters(number: usize) -> String {
    let before = if number < 26 { String::new() } else { letters(number / 26 - 1) };
    format!("{before}{}", char::from(b'A' + (number % 26) as u8))
}

pub(crate) fn short(hash: BlockHash) -> String {
    hex::encode_prefixed(&hash.0[29..])
}

/// `0, 1 and 2`.
pub(crate) fn list<T: fmt::Display>(items: impl IntoIterator<Item = T>) -> String {
    let mut items: Vec<String> = items.into_iter().map(|item| item.to_string()).collect();
    match items.pop() {
        None => "nothing".to_owned(),
        Some(last) if items.is_empty() => last,
        Some(last) => format!("{} and {last}", items.join(", ")),
    }
}

/// The same, cut short so that a message fits into a line.
fn few(items: impl IntoIterator<Item = String>) -> String {
    let mut items: Vec<String> = items.into_iter().collect();
    if items.len() > 4 {
        let rest = items.split_off(3).len();
        items.push(format!("{rest} more"));
    }
    list(items)
}

fn signers(signatures: &Signatures) -> String {
    let (bits, _) = signatures.parts();
    few((0..u64::BITS).filter(|member| bits >> member & 1 == 1).map(|member| member.to_string()))
}

fn fact(subject: impl Into<String>, value: impl Into<String>) -> Option<Fact> {
    Some(Fact { subject: subject.into(), value: value.into(), vertex: None })
}

fn ask_payload(digest: B256, names: &mut Names) -> Words {
    Words::new("ASK-PAYLOAD", names.payload(digest))
}

fn payload(body: &Payload, names: &mut Names) -> Words {
    Words::new("PAYLOAD", names.payload(body.digest()))
}

fn attestation(attestation: &Attestation) -> Words {
    let statement = attestation.statement;
    Words::new("ATTESTATION", format!("block {} is {}", statement.height, short(statement.block_hash)))
}

fn certificate(certificate: &Certificate) -> Words {
    let height = certificate.statement.height;
    let signers = signers(&certificate.signatures);
    Words::new("CERTIFICATE", format!("block {height}, signed by {signers}"))
}

fn standing(executed: Slot, certified: Slot) -> Words {
    Words::new("STANDING", format!("executed {executed}, certified {certified}"))
}

/// What a member of a committee reports, as a clause with the member as its subject.
pub(crate) fn committee_event(event: &Event, names: &mut Names) -> String {
    match event {
        Event::Certified(certificate) => {
            format!("knows that block {} is final", certificate.statement.height)
        }
        Event::Abandoned { digest } => format!("puts {} back into its pool", names.payload(*digest)),
        Event::LeaderChanged { view, leader } => format!("knows that {leader} leads round {view}"),
        Event::Pickup(_) => "changes how long it leaves other members' clients to them".to_owned(),
        Event::Urge { leader } => format!("urges {leader} to propose a transaction that waits"),
        Event::Caught(evidence) => format!("has proof that {} lied: two signed statements", evidence.member),
        Event::Diverged { height, .. } => format!("halts: others have another block {height}"),
    }
}

impl Spoken for agreement::Message {
    fn words(&self, names: &mut Names) -> Words {
        match self {
            Self::Pbft(message) => message.words(names),
            Self::Paxos(message) => message.words(names),
            Self::Zab(message) => message.words(names),
            Self::FastPaxos(message) => message.words(names),
            Self::Bpcon(message) => message.words(names),
            Self::EPaxos(message) => message.words(names),
        }
    }
}
