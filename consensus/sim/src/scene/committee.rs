//! Hosts a committee's replicas in scenes (scripted scenarios). Each member has a mempool of payloads named
//! by letters and a chain of hashes, and can be made Byzantine.

use std::collections::BTreeMap;
use std::sync::Arc;

use alloy_primitives::{Address, B256, Bytes};
use synod_consensus_core::committee::{
    self, Certificate, Committee, Event, FaultModel, Footprint, History, Job, Limits, MemberIndex, Outcome,
    Payload, Quorums, Signer, Validity,
};
use synod_consensus_core::{Effect, Input, Random, Time};
use synod_types::hash::sha256;
use synod_types::{BlockHash, Slot};

use super::Stage;
use super::network::{Config, Host, Network};
use super::script::{self, Line};
use super::story::{Kind, Log, State};
use crate::committee::known_committee;
use crate::committee::ordering::{Lies, Simulated};
use crate::pow::EPOCH_MS;
use crate::swarm::{Fault, Swarm};
use crate::words::{Names, Written, committee_event, list};

/// The Byzantine behaviours that a script's `lie` line can select, as (name in the script, simulator fault,
/// text shown to the reader). Protocols that tolerate only crashes support only `equivocate`.
const LIES: [(&str, Fault, &str); 3] = [
    ("equivocate", Fault::Equivocate, "will tell another story to"),
    ("silence", Fault::Silence, "will say nothing to"),
    ("forge", Fault::BadCertificate, "will send forged proofs to"),
];
/// The random seed for the `forge` attack. It is chosen so that the Byzantine validator replaces or omits
/// previously accepted values in its messages. Other kinds of forgery would teach nothing, because they
/// simply fail the signature check.
const FORGERY: u64 = 2;

pub(super) struct Members<P: Simulated> {
    committee: Committee,
    nodes: Vec<Node<P>>,
    payloads: BTreeMap<u8, Payload>,
}

struct Node<P: Simulated> {
    signer: Signer,
    /// The validator's mempool: the values that wait to be decided, each with whether it has been proposed
    /// and when it arrived.
    pool: Vec<(Payload, bool, Time)>,
    chain: Vec<(String, BlockHash)>,
    certificate: Option<Certificate>,
    /// The adversary that makes this member Byzantine, and the members that it attacks.
    liar: Option<(P::Liar, Vec<usize>)>,
}

/// Builds a dummy value for validators to agree on in a scripted scenario. It consists of a timestamp, the
/// letter that names the value, and the one account that it touches.
fn payload(letter: u8, account: &[u8]) -> Payload {
    let bytes = [&EPOCH_MS.to_be_bytes()[..], &[letter], account].concat();
    Payload::new(bytes.into()).expect("it has a time")
}

/// Returns the second, conflicting value that an equivocating validator proposes. Values are named by
/// letters, and the conflicting value gets the next letter: B for A.
fn another(first: &Payload) -> Payload {
    payload(b'A' + (first.bytes()[8] - b'A' + 1) % 26, b"liar's")
}

fn name(bytes: &Bytes) -> String {
    bytes.get(8).map_or("no-op".to_owned(), |letter| char::from(*letter).to_string())
}

#[derive(Debug)]
struct OneAccount;

impl Validity for OneAccount {
    fn check(&self, _: &Payload) -> Result<(), String> {
        Ok(())
    }

    fn footprint(&self, payload: &Payload) -> Footprint {
        let account = Address::from_word(sha256(&[&payload.bytes()[9..]]));
        Footprint { pays: [account].into(), ..Footprint::default() }
    }
}

impl<P: Simulated<Record: Written>> Members<P> {
    pub(super) fn open(count: usize, log: &mut Log) -> Result<Box<dyn Stage>, String> {
        Quorums::new(count, P::MODEL).map_err(|error| error.to_string())?;
        let (committee, signers) = known_committee::<P>(B256::ZERO, count, 0);
        let node =
            |signer| Node { signer, pool: Vec::new(), chain: Vec::new(), certificate: None, liar: None };
        let nodes = signers.into_iter().map(node).collect();
        let mut names = Names::default();
        for lie in (b'A'..=b'Z').map(|letter| another(&payload(letter, &[]))) {
            names.call(lie.digest(), name(lie.bytes()));
        }
        Network::open(Self { committee, nodes, payloads: BTreeMap::new() }, names, count, log)
    }
}

impl<P: Simulated<Record: Written>> Network<Members<P>> {
    /// Executes a script line such as `submit A to 0 touching x`, which adds a payload to members' mempools.
    fn submit(&mut self, line: &Line, log: &mut Log) -> Result<(), String> {
        let (letter, [to, touching]) = line.parts(["to", "touching"]);
        let letter = script::letter(&letter)?;
        let to = self.running(&to.unwrap_or_default())?;
        let account = touching.as_ref().map_or(vec![letter], |account| account.join(" ").into_bytes());
        let new = payload(letter, &account);
        let known = self.host.payloads.entry(letter).or_insert(new.clone()).clone();
        let name = name(known.bytes());
        if touching.is_some() && known != new {
            return Err(format!("{name} was submitted before, and touches another account"));
        }
        self.names.call(known.digest(), name.clone());
        let touches = touching.map(|account| format!(", which touches account {}", account.join(" ")));
        for at in to {
            let node = &mut self.host.nodes[at];
            if node.pool.iter().any(|it| it.0 == known) || node.chain.iter().any(|it| it.0 == name) {
                return Err(format!("member {at} has {name} already"));
            }
            node.pool.push((known.clone(), false, self.now));
            log.note(Kind::Act, at, format!("gets {name} from a client{}", touches.as_deref().unwrap_or("")));
            self.pool_changed(at);
        }
        Ok(())
    }

    /// Executes a script line such as `lie 0 equivocate to 3`, which makes a member Byzantine.
    fn lie(&mut self, line: &Line, log: &mut Log) -> Result<(), String> {
        let lies = &LIES[..if P::MODEL == FaultModel::Byzantine { LIES.len() } else { 1 }];
        let usage =
            || format!("write `lie 0 equivocate to 1`; the lies are {}", list(lies.iter().map(|it| it.0)));
        let (mut who, [to]) = line.parts(["to"]);
        let how = who.pop().unwrap_or_default();
        let (_, lie, told) = lies.iter().find(|(name, ..)| *name == how).ok_or_else(usage)?;
        let liars = self.running(&who)?;
        let mut to = script::members(&to.unwrap_or(vec!["all"]), self.count())?;
        to.retain(|victim| !liars.contains(victim));
        if to.is_empty() {
            return Err(usage());
        }
        for at in liars {
            let node = &mut self.host.nodes[at];
            let committee = self.host.committee.clone();
            let mut liar = P::Liar::new(node.signer.clone(), committee, &Swarm::only(&[]), another);
            liar.conspire(Some(*lie), to.iter().fold(0, |bits, victim| bits | 1 << victim));
            node.liar = Some((liar, to.clone()));
            log.note(Kind::Act, at, format!("turns liar, and {told} {}", list(&to)));
        }
        Ok(())
    }

    fn pool_changed(&mut self, at: usize) {
        let pool = &self.host.nodes[at].pool;
        let free = pool.iter().filter(|(_, is_proposed, _)| !is_proposed);
        let bytes = free.map(|(payload, ..)| payload.bytes().len() as u64).sum();
        let since = pool.first().map(|(.., since)| *since);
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
            chain.get(height.wrapping_sub(1)).is_some_and(|(_, hash)| *hash == goal.block_hash)
                && chain.starts_with(&self.host.nodes[at].chain)
        };
        if let Some(peer) = self.peers(at).into_iter().find(leads_there).filter(|_| has < height) {
            let blocks = self.host.nodes[peer].chain[has..height].to_vec();
            let names = list(blocks.iter().map(|(name, _)| name));
            log.note(Kind::Decide, at, format!("fetches {names} from {peer}, with a certificate"));
            blocks.into_iter().for_each(|block| self.host.nodes[at].append(block));
            self.pool_changed(at);
        }
        let node = &self.host.nodes[at];
        let mut position = goal.position;
        position.slot = Slot(node.chain.len() as u64);
        self.feed(at, Input::Done(Outcome::Installed { position, block_hash: node.tip() }));
    }

    fn told(&mut self, at: usize, event: Event, log: &mut Log) {
        let text = committee_event(&event, &mut self.names);
        let node = &mut self.host.nodes[at];
        let is_news = matches!(event, Event::Abandoned { .. } | Event::Caught(_) | Event::Diverged { .. });
        if node.liar.is_none() && (is_news || log.is_all()) {
            log.note(if is_news { Kind::Object } else { Kind::Know }, at, text);
        }
        match event {
            Event::Certified(certificate) => node.certificate = Some(certificate),
            Event::Abandoned { digest } => {
                node.pool.iter_mut().filter(|it| it.0.digest() == digest).for_each(|it| it.1 = false);
                self.pool_changed(at);
            }
            _ => {}
        }
    }
}

impl<P: Simulated> Node<P> {
    fn tip(&self) -> BlockHash {
        self.chain.last().map_or_else(BlockHash::default, |(_, hash)| *hash)
    }

    fn append(&mut self, block: (String, BlockHash)) {
        self.pool.retain(|(payload, ..)| name(payload.bytes()) != block.0);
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
            uncertified: node.chain.iter().skip(certified).map(|(_, hash)| *hash).collect(),
            has_ended: false,
        };
        (config, history)
    }

    fn carry_out(network: &mut Network<Self>, at: usize, effect: Effect<P>, log: &mut Log) {
        let node = &mut network.host.nodes[at];
        match effect {
            Effect::Append { position, body, .. } => {
                let block_hash = BlockHash(sha256(&[node.tip().0.as_slice(), &body]));
                node.append((name(&body), block_hash));
                if node.liar.is_none() {
                    log.note(Kind::Decide, at, format!("decides {} for slot {}", name(&body), position.slot));
                    log.because(network.reasons[at].for_decision(P::NAME, position.slot, network.count()));
                }
                network.pool_changed(at);
                network.feed(at, Input::Executed { position, block_hash });
            }
            Effect::Start(Job::Assemble { .. } | Job::Heartbeat) => {
                let free = node.pool.iter_mut().find(|(_, is_proposed, _)| !is_proposed);
                let offer = free.map(|(payload, is_proposed, _)| {
                    *is_proposed = true;
                    payload.clone()
                });
                network.pool_changed(at);
                network.feed(at, Input::Done(Outcome::Assembled(offer)));
            }
            Effect::Start(Job::Fetch { certificate }) => network.fetch(at, &certificate, log),
            Effect::Tell(event) => network.told(at, event, log),
            _ => {}
        }
    }

    fn perform(network: &mut Network<Self>, line: &Line, log: &mut Log) -> Result<(), String> {
        match line.verb.as_str() {
            "submit" => network.submit(line, log),
            "lie" => network.lie(line, log),
            _ => Err(line.unknown()),
        }
    }

    fn possible(&self, at: usize) -> Vec<String> {
        let letter = ('A'..='Z').find(|letter| !self.payloads.contains_key(&(*letter as u8)));
        let submit = letter.map(|letter| format!("submit {letter} to {at}"));
        submit.into_iter().chain([format!("lie {at} equivocate to {}", usize::from(at == 0))]).collect()
    }

    fn describe(&self, at: usize, state: &mut State) {
        state.decided = Some(self.nodes[at].chain.iter().map(|(name, _)| name.clone()).collect());
    }

    fn lies(&self, at: usize) -> bool {
        self.nodes[at].liar.is_some()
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
        self.nodes[at].liar.as_mut().map(|(liar, _)| liar.echo(heard)).unwrap_or_default()
    }
}
