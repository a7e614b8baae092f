//! Describes each protocol message and journal record in readable text, for scenes, traces and diagrams.
//!
//! Messages have the names used in their papers. Payloads are named A, B, C in order of appearance. Mined
//! blocks are named by their height and a letter, such as 2a and 2b.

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

/// The names of the messages that keep a network running but are not steps of the core algorithm.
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

/// The maximum number of items in a list of a message. In a longer list, the last item counts those omitted.
pub(crate) const LISTED_ITEMS: usize = 4;

/// True if messages with this name are housekeeping, such as heartbeats, and are hidden by default.
pub fn is_housekeeping(name: &str) -> bool {
    HOUSEKEEPING.contains(&name)
}

/// True if a member sends messages with this name only because it has waited too long for a leader.
pub(crate) fn calls_for_new_leader(name: &str) -> bool {
    ["COMPLAINT", "LOOKING", "PROBE", "RECOVER"].contains(&name)
}

/// True if a message with this name ends the session between a leader and its follower, so that the two must repeat
/// their handshake. Only Zab has such sessions.
pub(crate) fn restarts_handshake(name: &str) -> bool {
    name == "LOOKING"
}

/// A readable description of a message, such as `ACCEPT(ballot 1.0, slot 1, A)`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Words {
    /// The name of the message's kind, such as `ACCEPT`.
    pub name: &'static str,
    /// The message's fields as text, such as `ballot 1.0, slot 1, A`.
    pub detail: String,
    /// The reason why an honest member sends the message, as a clause that follows "because". Empty if no
    /// explanation is needed.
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

/// A readable description of a record that a replica writes to disk, as a subject and a value. In the
/// replica's displayed state, a later record with the same subject replaces it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fact {
    /// What the record is about, such as `accepted in slot 1`.
    pub subject: String,
    /// The recorded value, such as `A, ballot 1.0`.
    pub value: String,
    /// The record's vertex in the EPaxos dependency graph, if it has one.
    pub vertex: Option<Vertex>,
}

/// A vertex in a diagram: an EPaxos instance or a mined block.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct Vertex {
    /// The ID by which other vertices refer to this vertex in `after`.
    pub id: String,
    /// The text shown for the vertex: an instance's command, or a block's name and payments.
    pub label: String,
    /// The vertex's column in the diagram: the EPaxos instance's number, or the mined block's height.
    pub column: u64,
    /// The vertex's row in the diagram: the index of the replica that owns the EPaxos instance, or of the
    /// chain branch that contains the mined block.
    pub row: u64,
    /// The IDs of the vertices that this vertex has edges to: an EPaxos instance's dependencies, or a mined
    /// block's parent.
    pub after: Vec<String>,
    /// True if the vertex is a committed EPaxos instance, or a mined block that is on some miner's best
    /// chain.
    pub is_firm: bool,
    /// For a mined block, the work of the branch that ends with it: the expected number of hashes since the genesis.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub work: Option<u64>,
}

/// A protocol message that can be described in readable text.
pub trait DescribedMessage {
    /// Returns a readable description of the message.
    fn words(&self, names: &mut Names) -> Words;
}

/// A journal record that can be described in readable text.
pub trait Written {
    /// Returns a readable description of the record, or `None` for a record that is only bookkeeping.
    fn fact(&self, names: &mut Names) -> Option<Fact>;
}

/// Short display names that replace hashes in a simulation's output, such as `A` for a proposed value and
/// `2a` for a mined block.
#[derive(Debug, Default)]
pub struct Names {
    known: BTreeMap<B256, String>,
    /// The letters that values get when they first appear.
    preferred: BTreeMap<B256, char>,
    blocks_at: BTreeMap<Height, usize>,
}

impl Names {
    pub(crate) fn set_name(&mut self, digest: B256, name: String) {
        self.known.insert(digest, name);
    }

    /// Chooses the letter for a value that may appear later. If another value has that letter by then, the letter
    /// is doubled, so that two values never share a name.
    pub(crate) fn set_preferred_letter(&mut self, digest: B256, letter: char) {
        self.preferred.insert(digest, letter);
    }

    /// Returns the short display name of the proposed value with this digest. A new value gets the next
    /// unused letter, and an empty proposal is named "no-op".
    pub(crate) fn payload_name(&mut self, digest: impl Into<Option<B256>>) -> String {
        let Some(digest) = digest.into() else { return "no-op".to_owned() };
        if let Some(name) = self.known.get(&digest) {
            return name.clone();
        }
        let name = match self.preferred.get(&digest).map(char::to_string) {
            Some(letter) if self.known.values().any(|name| *name == letter) => letter.repeat(2),
            Some(letter) => letter,
            None => letters(self.known.len()),
        };
        self.known.insert(digest, name.clone());
        name
    }

    /// Returns the short display name, such as `A`, of the proposed value with these bytes.
    pub(crate) fn body_name(&mut self, bytes: &alloy_primitives::Bytes) -> String {
        self.payload_name(Payload::new(bytes.clone()).ok().map(|payload| payload.digest()))
    }

    /// Returns a block's short name, assigning a name from its height if the block is new.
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

    /// Returns a block's short name, or its abbreviated hash if it has no name yet.
    pub(crate) fn block(&self, hash: BlockHash) -> String {
        self.known.get(&hash.0).cloned().unwrap_or_else(|| short(hash))
    }
}

/// Converts a number to a name: A to Z, then AA, AB and so on.
fn letters(number: usize) -> String {
    let before = if number < 26 { String::new() } else { letters(number / 26 - 1) };
    format!("{before}{}", char::from(b'A' + (number % 26) as u8))
}

pub(crate) fn short(hash: BlockHash) -> String {
    hex::encode_prefixed(&hash.0[29..])
}

/// Joins items into an English list, such as `0, 1 and 2`.
pub(crate) fn list<T: fmt::Display>(items: impl IntoIterator<Item = T>) -> String {
    let mut items: Vec<String> = items.into_iter().map(|item| item.to_string()).collect();
    match items.pop() {
        None => "nothing".to_owned(),
        Some(last) if items.is_empty() => last,
        Some(last) => format!("{} and {last}", items.join(", ")),
    }
}

/// Joins items into an English list, truncating a long list so that it fits on one line.
fn truncated_list(items: impl IntoIterator<Item = String>) -> String {
    let mut items: Vec<String> = items.into_iter().collect();
    if items.len() > LISTED_ITEMS {
        let rest = items.split_off(LISTED_ITEMS - 1).len();
        items.push(format!("{rest} more"));
    }
    list(items)
}

fn signers(signatures: &Signatures) -> String {
    let (bits, _) = signatures.parts();
    truncated_list((0..u64::BITS).filter(|member| bits >> member & 1 == 1).map(|member| member.to_string()))
}

fn fact(subject: impl Into<String>, value: impl Into<String>) -> Option<Fact> {
    Some(Fact { subject: subject.into(), value: value.into(), vertex: None })
}

fn ask_payload(digest: B256, names: &mut Names) -> Words {
    Words::new("ASK-PAYLOAD", names.payload_name(digest))
}

fn payload(body: &Payload, names: &mut Names) -> Words {
    Words::new("PAYLOAD", names.payload_name(body.digest()))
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

fn sync_status(executed: Slot, certified: Slot) -> Words {
    Words::new("STANDING", format!("executed {executed}, certified {certified}"))
}

/// Describes a validator's consensus event in a phrase that can follow the validator's name, such as "knows
/// that block 3 is final".
pub(crate) fn committee_event(event: &Event, names: &mut Names) -> String {
    match event {
        Event::Certified(certificate) => {
            format!("knows that block {} is final", certificate.statement.height)
        }
        Event::Abandoned { digest } => format!("puts {} back into its pool", names.payload_name(*digest)),
        Event::LeaderChanged { view, leader } => format!("knows that {leader} leads round {view}"),
        Event::Pickup(_) => "changes how long it leaves other members' clients to them".to_owned(),
        Event::Urge { leader } => format!("urges {leader} to propose a transaction that waits"),
        Event::Caught(evidence) => format!("has proof that {} lied: two signed statements", evidence.member),
        Event::Dissent { member, height, .. } => format!("sees that {member} has another block {height}"),
        Event::Diverged { height, .. } => format!("halts: others have another block {height}"),
    }
}

impl DescribedMessage for agreement::Message {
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
