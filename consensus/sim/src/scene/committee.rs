//! Hosts a committee's replicas in scenes (scripted scenarios). Each member has a mempool of payloads named
//! by letters and a chain of hashes, and can be made Byzantine.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use alloy_primitives::{Address, B256};
use synod_consensus_core::committee::{
    self, Certificate, Committee, Event, FaultModel, Footprint, History, InvalidPayload, Job, Limits,
    MemberIndex, Outcome, Payload, Quorums, Signer, Validity,
};
use synod_consensus_core::{Effect, Input, Random, Time};
use synod_types::hash::sha256;
use synod_types::{BlockHash, Slot};

use super::decisions::Decision;
use super::moves::{Lie, Move};
use super::network::{Config, Host, Network};
use super::offers;
use super::stage::Stage;
use super::story::{Kind, Log};
use super::traitors::{Adversary, Conspiracy};
use crate::committee::known_committee_with_model;
use crate::committee::ordering::{Lies, Simulated};
use crate::pow::EPOCH_MS;
use crate::swarm::{Fault, Swarm};
use crate::words::{Names, Written, committee_event, list};

/// The Byzantine behaviours that a script's `lie` line can select, as (lie in the script, simulator fault,
/// text shown to the reader). Protocols that tolerate only crashes support only `equivocate`.
const LIES: [(Lie, Fault, &str); 3] = [
    (Lie::Equivocate, Fault::Equivocate, "will tell another story to"),
    (Lie::Silence, Fault::Silence, "will say nothing to"),
    (Lie::Forge, Fault::BadCertificate, "will send forged proofs to"),
];
/// The random seed for the `forge` attack. It is chosen so that the Byzantine validator replaces or omits
/// previously accepted values in its messages. Other kinds of forgery would teach nothing, because they
/// simply fail the signature check.
const FORGERY: u64 = 2;
/// Explains why a value appears twice among a member's decisions.
const DECIDED_AGAIN: &str = "it was proposed more than once; a real ledger executes only the first copy";

pub(super) struct Members<P: Simulated> {
    committee: Committee,
    nodes: Vec<Node<P>>,
    /// The payloads that clients have submitted, by their letters.
    payloads: BTreeMap<u8, Payload>,
    /// Builds the traitors' messages. `None` if a script cannot control this protocol's members by hand.
    adversary: Option<Box<dyn Adversary<P>>>,
}

struct Node<P: Simulated> {
    signer: Signer,
    pool: Vec<PendingPayload>,
    chain: Vec<DecidedBlock>,
    certificate: Option<Certificate>,
    /// The adversary that makes this member Byzantine, and the members that it attacks.
    liar: Option<(P::Liar, Vec<usize>)>,
    is_traitor: bool,
}

/// A value in a member's mempool.
struct PendingPayload {
    name: String,
    payload: Payload,
    since: Time,
    is_proposed: bool,
    /// The value that an equivocating member has proposed to its victims in place of this one.
    substitute: Option<B256>,
}

#[derive(Clone, PartialEq)]
struct DecidedBlock {
    name: String,
    digest: Option<B256>,
    hash: BlockHash,
}

/// Builds a dummy value for validators to agree on in a scripted scenario. It consists of a timestamp, the
/// letter that names the value, and the one account that it touches.
fn payload(letter: u8, account: &[u8]) -> Payload {
    let bytes = [&EPOCH_MS.to_be_bytes()[..], &[letter], account].concat();
    Payload::new(bytes.into()).expect("it has a time")
}

/// Returns the value that `submit` creates for a letter if the line names no account.
fn plain_payload(letter: u8) -> Payload {
    payload(letter, &[letter])
}

/// Returns the second, conflicting value that an equivocating validator proposes: B for A, C for B, and so on. The
/// value is identical to a client's value with that letter.
fn conflicting_payload(first: &Payload) -> Payload {
    plain_payload(b'A' + (first.bytes()[8] - b'A' + 1) % 26)
}

#[derive(Debug)]
struct OneAccount;

impl Validity for OneAccount {
    fn check(&self, _: &Payload) -> Result<(), InvalidPayload> {
        Ok(())
    }

    fn footprint(&self, payload: &Payload) -> Footprint {
        let account = Address::from_word(sha256(&[&payload.bytes()[9..]]));
        Footprint { pays: [account].into(), ..Footprint::default() }
    }
}

impl<P: Simulated<Record: Written>> Members<P> {
    /// Starts `count` members, whose quorums follow from `model`.
    pub(super) fn open(
        count: usize,
        model: FaultModel,
        adversary: Option<Box<dyn Adversary<P>>>,
        log: &mut Log,
    ) -> Result<Box<dyn Stage>, String> {
        Quorums::new(count, model).map_err(|error| error.to_string())?;
        let (committee, signers) = known_committee_with_model(B256::ZERO, count, P::NAME, model);
        let node = |signer| Node {
            signer,
            pool: Vec::new(),
            chain: Vec::new(),
            certificate: None,
            liar: None,
            is_traitor: false,
        };
        let nodes = signers.into_iter().map(node).collect();
        let mut names = Names::default();
        for letter in b'A'..=b'Z' {
            names.set_preferred_letter(plain_payload(letter).digest(), letter.into());
        }
        Network::open(Self { committee, nodes, payloads: BTreeMap::new(), adversary }, names, count, log)
    }

    /// Returns the value that a letter stands for if the line names `account`, or no account.
    fn value(&self, letter: u8, account: Option<&str>) -> Payload {
        match account {
            Some(account) => payload(letter, account.as_bytes()),
            None => self.payloads.get(&letter).cloned().unwrap_or_else(|| plain_payload(letter)),
        }
    }

    fn supported_lies() -> &'static [(Lie, Fault, &'static str)] {
        if P::MODEL == FaultModel::Byzantine { &LIES } else { &LIES[..1] }
    }
}

impl<P: Simulated<Record: Written>> Network<Members<P>> {
    /// Executes a script line such as `submit A to 0 touching x`, which adds a payload to members' mempools.
    fn submit(
        &mut self,
        letter: u8,
        to: &[usize],
        account: Option<&str>,
        log: &mut Log,
    ) -> Result<(), String> {
        // A traitor has no mempool, so `all` stands for the other members.
        let mut to = to.to_vec();
        if to.len() == self.count() {
            to.retain(|at| !self.host.is_traitor(*at));
        }
        self.check_running(&to)?;
        let payload = self.host.value(letter, account);
        if *self.host.payloads.entry(letter).or_insert(payload.clone()) != payload {
            return Err(format!("{} was submitted before, and touches another account", char::from(letter)));
        }
        self.names.set_preferred_letter(payload.digest(), letter.into());
        let name = self.names.payload_name(payload.digest());
        let touches = account.map_or_default(|account| format!(", which touches account {account}"));
        let has_liar = self.host.nodes.iter().any(|node| node.liar.is_some() || node.is_traitor);
        for at in to {
            let node = &mut self.host.nodes[at];
            // A liar may have invented this value before any client submitted it.
            if has_liar && node.has_decided(&payload) {
                log.note(Kind::Act, at, format!("gets {name} from a client, but has already decided it"));
                continue;
            }
            if node.has_payload(&payload) {
                return Err(format!("member {at} has {name} already"));
            }
            node.pool.push(PendingPayload {
                name: name.clone(),
                payload: payload.clone(),
                since: self.now,
                is_proposed: false,
                substitute: None,
            });
            log.note(Kind::Act, at, format!("gets {name} from a client{touches}"));
            if name.len() > 1 {
                log.explain_last_event(
                    "a liar has invented another value with this letter, so the letter is doubled",
                );
            }
            self.pool_changed(at);
        }
        Ok(())
    }

    /// Executes a script line such as `traitor 0`, which hands a member and its key over to the script.
    fn make_traitors(&mut self, members: &[usize], log: &mut Log) -> Result<(), String> {
        if self.host.adversary.is_none() {
            return Err(format!(
                "{} has no traitors to control by hand; write `lie 0 equivocate to 1`",
                P::NAME
            ));
        }
        self.check_running(members)?;
        for &at in members {
            self.host.nodes[at].is_traitor = true;
            log.note(Kind::Act, at, "is a traitor");
        }
        self.deliver_to_traitors();
        Ok(())
    }

    /// Executes a script line such as `lie 0 equivocate to 3`, which makes a member follow a Byzantine strategy.
    fn lie(&mut self, liars: &[usize], lie: Lie, to: &[usize], log: &mut Log) -> Result<(), String> {
        let lies = Members::<P>::supported_lies();
        let usage =
            || format!("write `lie 0 equivocate to 1`; the lies are {}", list(lies.iter().map(|it| it.0)));
        let (_, lie, description) = lies.iter().find(|(known, ..)| *known == lie).ok_or_else(usage)?;
        self.check_running(liars)?;
        let to: Vec<usize> = to.iter().copied().filter(|victim| !liars.contains(victim)).collect();
        if to.is_empty() {
            return Err(usage());
        }
        for &at in liars {
            let node = &mut self.host.nodes[at];
            let committee = self.host.committee.clone();
            let mut liar =
                P::Liar::new(node.signer.clone(), committee, &Swarm::only(&[]), conflicting_payload);
            liar.conspire(Some(*lie), to.iter().fold(0, |bits, victim| bits | 1 << victim));
            node.liar = Some((liar, to.clone()));
            log.note(Kind::Act, at, format!("turns liar, and {description} {}", list(&to)));
        }
        Ok(())
    }

    fn pool_changed(&mut self, at: usize) {
        let pool = &self.host.nodes[at].pool;
        let free = pool.iter().filter(|pending| !pending.is_proposed);
        let bytes = free.map(|pending| pending.payload.bytes().len() as u64).sum();
        let since = pool.first().map(|pending| pending.since);
        self.feed(at, Input::Demand { oldest_since: since, turn_since: since, bytes });
    }

    /// Simulates block sync: validator `at` copies its missing blocks, up to the block that `goal` certifies,
    /// from a connected validator that has them.
    fn fetch(&mut self, at: usize, goal: &Certificate, log: &mut Log) {
        let goal = goal.statement;
        let has = self.host.nodes[at].chain.len();
        let height = goal.height.0 as usize;
        let leads_there = |peer: &usize| {
            let chain = &self.host.nodes[*peer].chain;
            chain.get(height.wrapping_sub(1)).is_some_and(|block| block.hash == goal.block_hash)
                && chain.starts_with(&self.host.nodes[at].chain)
        };
        if let Some(peer) = self.peers(at).into_iter().find(leads_there)
            && has < height
        {
            let blocks = self.host.nodes[peer].chain[has..height].to_vec();
            let names = list(blocks.iter().map(|block| &block.name));
            log.note(Kind::Decide, at, format!("fetches {names} from {peer}, with a certificate"));
            blocks.into_iter().for_each(|block| self.host.nodes[at].append(block));
            self.pool_changed(at);
        }
        let node = &self.host.nodes[at];
        let mut position = goal.position;
        position.slot = Slot(node.chain.len() as u64);
        self.feed(at, Input::Done(Outcome::Installed { position, block_hash: node.tip() }));
    }

    fn log_protocol_event(&mut self, at: usize, event: Event, log: &mut Log) {
        let text = committee_event(&event, &mut self.names);
        let node = &mut self.host.nodes[at];
        let is_news = matches!(event, Event::Abandoned { .. } | Event::Caught(_) | Event::Diverged { .. });
        if node.liar.is_none() && (is_news || log.includes_housekeeping()) {
            log.note(if is_news { Kind::Object } else { Kind::Know }, at, text);
        }
        match event {
            Event::Certified(certificate) => node.certificate = Some(certificate),
            Event::Abandoned { digest } => {
                for pending in node.pool.iter_mut().filter(|pending| pending.payload.digest() == digest) {
                    pending.is_proposed = false;
                }
                self.pool_changed(at);
            }
            _ => {}
        }
    }
}

impl<P: Simulated> Node<P> {
    fn tip(&self) -> BlockHash {
        self.chain.last().map_or_else(BlockHash::default, |block| block.hash)
    }

    fn has_payload(&self, payload: &Payload) -> bool {
        self.pool.iter().any(|pending| pending.payload == *payload) || self.has_decided(payload)
    }

    fn has_decided(&self, payload: &Payload) -> bool {
        self.chain.iter().any(|block| block.digest == Some(payload.digest()))
    }

    /// True if the value in the block at `index` is also in an earlier block.
    fn is_decided_again(&self, index: usize) -> bool {
        let digest = self.chain[index].digest;
        digest.is_some() && self.chain[..index].iter().any(|block| block.digest == digest)
    }

    /// Returns the oldest pending value that is not being proposed, and marks it as proposed.
    fn next_proposal(&mut self) -> Option<Payload> {
        let pending = self.pool.iter_mut().find(|pending| !pending.is_proposed)?;
        pending.is_proposed = true;
        if self.liar.as_ref().is_some_and(|(liar, _)| liar.lie() == Some(Fault::Equivocate)) {
            pending.substitute = Some(conflicting_payload(&pending.payload).digest());
        }
        Some(pending.payload.clone())
    }

    fn append(&mut self, block: DecidedBlock) {
        // A liar whose substitute is decided has reached its aim. If it kept the original, it would propose both
        // again in every later slot.
        if let Some(digest) = block.digest {
            self.pool
                .retain(|pending| pending.payload.digest() != digest && pending.substitute != Some(digest));
        }
        self.chain.push(block);
    }
}

impl<P: Simulated<Record: Written>> Host for Members<P> {
    type Ordering = P;
    const MEMBER: &'static str = "member";

    fn start(&mut self, at: usize) -> (Config<Self>, History) {
        let node = &mut self.nodes[at];
        node.pool.clear();
        let config = P::configure(committee::Config {
            committee: self.committee.clone(),
            signer: Some(node.signer.clone()),
            validity: Arc::new(OneAccount),
            limits: Limits::default(),
            horizon: Arc::default(),
        });
        let certified = node.certificate.as_ref().map_or(0, |it| it.statement.height.0 as usize);
        let history = History {
            executed: Slot(node.chain.len() as u64),
            block_hash: node.tip(),
            certificate: node.certificate.clone(),
            uncertified: node.chain.iter().skip(certified).map(|block| block.hash).collect(),
            has_ended: false,
        };
        (config, history)
    }

    fn carry_out(network: &mut Network<Self>, at: usize, effect: Effect<P>, log: &mut Log) {
        let node = &mut network.host.nodes[at];
        match effect {
            Effect::Append { position, body, .. } => {
                let block_hash = BlockHash(sha256(&[node.tip().0.as_slice(), &body]));
                let digest = Payload::new(body).ok().map(|payload| payload.digest());
                let name = network.names.payload_name(digest);
                node.append(DecidedBlock { name: name.clone(), digest, hash: block_hash });
                if node.liar.is_none() {
                    log.note(Kind::Decide, at, format!("decides {name} for slot {}", position.slot));
                    log.explain_last_event(if node.is_decided_again(node.chain.len() - 1) {
                        DECIDED_AGAIN
                    } else {
                        network.reasons[at].for_decision(P::NAME, position.slot, network.count())
                    });
                }
                network.pool_changed(at);
                network.feed(at, Input::Executed { position, block_hash });
            }
            Effect::Start(Job::Assemble { .. } | Job::Heartbeat) => {
                let offer = node.next_proposal();
                network.pool_changed(at);
                network.feed(at, Input::Done(Outcome::Assembled(offer)));
            }
            Effect::Start(Job::Fetch { certificate }) => network.fetch(at, &certificate, log),
            Effect::Tell(event) => network.log_protocol_event(at, event, log),
            _ => {}
        }
    }

    fn perform(network: &mut Network<Self>, action: &Move, log: &mut Log) -> Result<(), String> {
        match action {
            Move::Submit { letter, to, account } => network.submit(*letter, to, account.as_deref(), log),
            Move::Traitor(members) => network.make_traitors(members, log),
            Move::Lie { liars, lie, to } => network.lie(liars, *lie, to, log),
            _ => Err(action.unsupported_error()),
        }
    }

    fn moves(&self, at: usize) -> Vec<Move> {
        let used_letters: Vec<u8> = self.payloads.keys().copied().collect();
        let mut moves = offers::submissions(&used_letters, at, &|letter| {
            self.nodes[at].has_payload(&self.value(letter, None))
        });
        if self.adversary.is_some() {
            moves.push(Move::Traitor(vec![at]));
        }
        for (lie, ..) in Self::supported_lies() {
            let victims = (0..self.nodes.len()).filter(|victim| *victim != at);
            moves.extend(victims.map(|victim| Move::Lie { liars: vec![at], lie: *lie, to: vec![victim] }));
        }
        moves
    }

    fn wipe(&mut self, at: usize) {
        self.nodes[at].chain.clear();
        self.nodes[at].certificate = None;
    }

    fn decisions(&self, at: usize) -> Vec<Decision> {
        self.nodes[at].chain.iter().map(|block| Decision::named(&block.name)).collect()
    }

    fn value_unknown_to(&self, at: usize, leader: usize) -> Option<&str> {
        if self.lies(leader) {
            return None;
        }
        let unknown =
            self.nodes[at].pool.iter().find(|pending| !self.nodes[leader].has_payload(&pending.payload))?;
        Some(&unknown.name)
    }

    fn remarks(&self, at: usize) -> Vec<(String, String)> {
        let node = &self.nodes[at];
        let repeats = (0..node.chain.len()).filter(|index| node.is_decided_again(*index));
        let names: BTreeSet<&str> = repeats.map(|index| node.chain[index].name.as_str()).collect();
        names.into_iter().map(|name| (format!("repeated {name}"), DECIDED_AGAIN.to_owned())).collect()
    }

    fn lies(&self, at: usize) -> bool {
        self.nodes[at].liar.is_some() || self.is_traitor(at)
    }

    fn is_traitor(&self, at: usize) -> bool {
        self.nodes[at].is_traitor
    }

    fn overhear(&mut self, message: &P::Message) {
        if let Some(adversary) = &mut self.adversary {
            adversary.overhear(message);
        }
    }

    fn traitor_messages(&self, from: usize, to: usize, receiver: &P) -> Vec<P::Message> {
        let Some(adversary) = &self.adversary else { return Vec::new() };
        let conspiracy = Conspiracy {
            committee: &self.committee,
            traitors: self.nodes.iter().filter(|node| node.is_traitor).map(|node| &node.signer).collect(),
            sender: &self.nodes[from].signer,
            values: [self.value(b'A', None), self.value(b'B', None)],
        };
        adversary.messages(&conspiracy, MemberIndex(to as u8), receiver)
    }

    fn alter(&mut self, at: usize, to: usize, message: P::Message) -> Vec<P::Message> {
        match &mut self.nodes[at].liar {
            Some((liar, victims)) if victims.contains(&to) || liar.lie() == Some(Fault::Equivocate) => {
                liar.alter(MemberIndex(to as u8), &message, &mut Random::new(FORGERY))
            }
            _ => vec![message],
        }
    }

    fn echo(&mut self, at: usize, heard: &P::Message) -> Vec<P::Message> {
        self.nodes[at].liar.as_mut().map_or_default(|(liar, _)| liar.echo(heard))
    }
}
