//! Hosts proof-of-work replicas in scenes (scripted scenarios). Each miner has a model ledger and a mempool
//! of signed payments, and mines a block with real work when the script says so.

use std::collections::BTreeMap;

use alloy_primitives::{Address, B256, Bytes, U256};
use synod_consensus_core::pow::{self, Body, History, Job, Outcome, ProofOfWork, Rules};
use synod_consensus_core::{Effect, Input};
use synod_types::block::transactions_root;
use synod_types::transaction::NativeTransaction;
use synod_types::{Block, BlockHash, Gas, SecretKey, Transaction, UnixMillis};

use super::Stage;
use super::network::{Host, Network};
use super::script::{self, Line};
use super::story::{Kind, Log, State};
use crate::ledger::{Ledger as _, ModelLedger, SharedArchive, Template};
use crate::pow::{genesis, grind, parameters, recipient};
use crate::words::{Names, Vertex, mining_event};

/// The maximum number of blocks that a scripted scenario may mine. More would not fit into the diagram of the
/// block tree.
const BLOCKS: usize = 40;

pub(super) struct Miners {
    nodes: Vec<Node>,
    /// All mined blocks, with their names, in the order of their mining.
    blocks: Vec<(String, Block)>,
}

struct Node {
    ledger: ModelLedger,
    /// The miner's current job: the consensus protocol's latest request to build and mine a block.
    job: Option<Job>,
    pool: BTreeMap<u8, Transaction>,
}

/// Builds a signed payment that the script calls `letter`. Every payment uses nonce 0, so two payments from
/// the same account are a double spend, and no chain can contain both.
fn payment(letter: u8, account: &[u8]) -> Transaction {
    let key = SecretKey::from_seed(&synod_types::hash::sha256(&[account]).0);
    let payment = NativeTransaction {
        chain_id: 1,
        sender: key.public(),
        nonce: 0,
        max_fee: 0,
        max_tip: 0,
        gas_limit: Gas(21_000),
        to: Some(Address::repeat_byte(letter)),
        value: U256::from(1),
        data: Bytes::from(vec![letter]),
        access_list: Vec::new(),
        valid_until: None,
    };
    Transaction::Native(payment.sign(B256::ZERO, &key))
}

/// Returns a block's display label: its name, such as `2a` for the first block mined at height 2, followed by
/// the letters that name its payments, as in `2a with A`.
fn label((name, block): &(String, Block)) -> String {
    let letters: String = block.transactions.iter().map(|it| char::from(it.body().data[0])).collect();
    if letters.is_empty() { name.clone() } else { format!("{name} with {letters}") }
}

impl Miners {
    pub(super) fn open(count: usize, log: &mut Log) -> Result<Box<dyn Stage>, String> {
        let archive = SharedArchive::default();
        let node =
            |_| Node { ledger: ModelLedger::new(genesis(), archive.clone()), job: None, pool: [].into() };
        let mut names = Names::default();
        names.call(genesis().hash().0, "genesis".to_owned());
        Network::open(Self { nodes: (0..count).map(node).collect(), blocks: Vec::new() }, names, count, log)
    }

    fn block(&self, hash: BlockHash) -> Option<&(String, Block)> {
        self.blocks.iter().find(|(_, block)| block.header.hash() == hash)
    }

    fn chain(&self, at: usize) -> Vec<&(String, Block)> {
        self.nodes[at].ledger.history().chain.iter().filter_map(|header| self.block(header.hash())).collect()
    }

    /// Returns the first payment in a miner's mempool whose nonce is unused on the miner's chain.
    fn next_payment(&self, at: usize) -> Option<Transaction> {
        let spent: Vec<Address> = self
            .chain(at)
            .iter()
            .flat_map(|(_, block)| &block.transactions)
            .map(Transaction::sender)
            .collect();
        self.nodes[at].pool.values().find(|payment| !spent.contains(&payment.sender())).cloned()
    }
}

impl Network<Miners> {
    fn mine(&mut self, at: usize, log: &mut Log) -> Result<(), String> {
        if self.host.blocks.len() == BLOCKS {
            return Err(format!("a scene has at most {BLOCKS} blocks"));
        }
        self.now = self.now.plus_ms(u64::from(parameters().spacing_seconds) * 1000);
        self.feed(at, Input::Wake);
        self.settle(log)?;
        let busy = || format!("miner {at} does not mine while it fetches a heavier branch");
        let Some(Job::Assemble { parent, height, bits, earliest }) = self.host.nodes[at].job else {
            return Err(busy());
        };
        let time = UnixMillis(self.wall().0.max(u64::from(earliest) * 1000));
        let template = Template { parent, height, bits, time, recipient: recipient(at) };
        let mut block = self.host.nodes[at].ledger.assemble(&template).ok_or_else(busy)?;
        block.transactions.extend(self.host.next_payment(at));
        block.commitment.transactions_root = transactions_root(&block.transactions);
        block.header.commitment = block.commitment.digest();
        let body: Body = grind(&mut block, 0, 1 << 20).ok_or("a million hashes find no block")?;
        let mined = (self.names.block_at(body.hash(), height), block);
        log.note(
            Kind::Act,
            at,
            format!("finds block {}, on top of {}", label(&mined), self.names.block(parent)),
        );
        self.host.blocks.push(mined);
        self.feed(at, Input::Done(Outcome::Solved(body)));
        self.settle(log)
    }

    fn submit(&mut self, line: &Line, log: &mut Log) -> Result<(), String> {
        let (letter, [to, touching]) = line.parts(["to", "touching"]);
        let letter = script::letter(&letter)?;
        let account = touching.map(|account| account.join(" "));
        let payment = payment(letter, account.as_ref().map_or(&[letter][..], |account| account.as_bytes()));
        let spends =
            account.map(|account| format!(", which spends the coin of {account}")).unwrap_or_default();
        for at in self.running(&to.unwrap_or_default())? {
            self.host.nodes[at].pool.insert(letter, payment.clone());
            log.note(Kind::Act, at, format!("gets payment {}{spends}", char::from(letter)));
        }
        Ok(())
    }
}

impl Host for Miners {
    type Ordering = ProofOfWork;
    const MEMBER: &'static str = "miner";
    const TELLS_WAITS: bool = false;

    fn start(&mut self, at: usize) -> (pow::Config, History) {
        let rules = Rules::new(&parameters(), &genesis()).expect("the simulation's parameters are valid");
        (pow::Config { rules, limits: pow::Limits::default(), mines: true }, self.nodes[at].ledger.history())
    }

    fn carry_out(network: &mut Network<Self>, at: usize, effect: Effect<ProofOfWork>, log: &mut Log) {
        let tip = network.host.nodes[at].ledger.tip();
        if let Effect::Append { block_hash: Some(hash), .. } = &effect
            && let Some((name, _)) = network.host.block(*hash).filter(|(_, block)| block.header.parent != tip)
        {
            return log.note(Kind::Object, at, format!("cannot append {name}: its parent is not the tip"));
        }
        let node = &mut network.host.nodes[at];
        match effect {
            Effect::Append { position, block_hash: Some(block_hash), body, .. } => {
                let input = match node.ledger.execute(block_hash, &body) {
                    Ok(()) => Input::Executed { position, block_hash },
                    Err(reason) => Input::Refused { block_hash, reason },
                };
                log.note(Kind::Decide, at, format!("makes {} its tip", network.names.block(block_hash)));
                log.because("no valid chain that it knows has more work than the one with this block");
                network.feed(at, input);
            }
            Effect::Rewind { block_hash, .. } => {
                if let Err(reason) = node.ledger.rewind(block_hash) {
                    log.note(Kind::Object, at, format!("cannot undo blocks: {reason}"));
                }
            }
            Effect::Load { block_hash } => {
                let body = node.ledger.load(block_hash);
                network.feed(at, Input::Loaded { block_hash, body });
            }
            Effect::Start(job @ Job::Assemble { .. }) => node.job = Some(job),
            Effect::Cancel => node.job = None,
            Effect::Tell(event) => log.note(Kind::Object, at, mining_event(&event, &mut network.names)),
            _ => {}
        }
    }

    fn perform(network: &mut Network<Self>, line: &Line, log: &mut Log) -> Result<(), String> {
        match line.verb.as_str() {
            "mine" => network.running(&line.words())?.into_iter().try_for_each(|at| network.mine(at, log)),
            "submit" => network.submit(line, log),
            _ => Err(line.unknown()),
        }
    }

    fn possible(&self, at: usize) -> Vec<String> {
        let mine =
            self.nodes[at].job.as_ref().filter(|_| self.blocks.len() < BLOCKS).map(|_| format!("mine {at}"));
        mine.into_iter().chain([format!("submit A to {at}")]).collect()
    }

    fn describe(&self, at: usize, state: &mut State) {
        state.decided = Some(self.chain(at).into_iter().map(label).collect());
    }

    /// Returns the tree of all mined blocks, laid out for a diagram. A block's first child is drawn in its
    /// parent's row, and each further child starts a new row.
    fn graph(&self) -> Vec<Vertex> {
        let vertex = |id: &str, label, column, row, after, is_firm| Vertex {
            id: id.to_owned(),
            label,
            column,
            row,
            after,
            is_firm,
        };
        let mut tree = vec![vertex("genesis", "genesis".to_owned(), 0, 0, Vec::new(), true)];
        let chains: Vec<_> =
            (0..self.nodes.len()).flat_map(|at| self.chain(at)).map(|(name, _)| name).collect();
        for mined @ (name, block) in &self.blocks {
            let parent = self.block(block.header.parent).map_or("genesis", |(name, _)| name);
            let is_first = tree.iter().all(|known| known.after != [parent]);
            let branch = tree.iter().find(|known| is_first && known.id == parent).map(|known| known.row);
            let row = branch.unwrap_or_else(|| tree.iter().map(|known| known.row + 1).max().unwrap_or(0));
            let after = vec![parent.to_owned()];
            tree.push(vertex(name, label(mined), block.height().0, row, after, chains.contains(&name)));
        }
        tree
    }
}
