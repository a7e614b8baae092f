//! Hosts proof-of-work replicas in scenes (scripted scenarios). Each miner has a model ledger and a mempool
//! of signed payments, and mines a block with real work when the script says so.

use std::collections::BTreeMap;

use alloy_primitives::{Address, B256, Bytes, U256};
use synod_consensus_core::pow::{
    self, Body, History, Job, Message, Outcome, Parent, ProofOfWork, Rules, Target,
};
use synod_consensus_core::{Effect, Input};
use synod_types::block::transactions_root;
use synod_types::transaction::NativeTransaction;
use synod_types::{Block, BlockHash, Gas, Height, SecretKey, Transaction, UnixMillis};

use super::decisions::Decision;
use super::moves::Move;
use super::network::{Host, Network};
use super::offers;
use super::stage::Stage;
use super::story::{Kind, Log};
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
    /// For each letter, the accounts from which clients have submitted a payment with that letter.
    accounts: BTreeMap<u8, Vec<String>>,
}

struct Node {
    ledger: ModelLedger,
    /// The miner's current job: the consensus protocol's latest request to build and mine a block.
    job: Option<Job>,
    pool: BTreeMap<u8, Transaction>,
}

/// Builds a signed payment that the script calls `letter`. Every payment uses nonce 0, so two payments from
/// the same account are a double spend, and no chain can contain both.
fn payment(letter: u8, name: &str, account: &[u8]) -> Transaction {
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
        data: Bytes::copy_from_slice(name.as_bytes()),
        access_list: Vec::new(),
        valid_until: None,
    };
    Transaction::Native(payment.sign(B256::ZERO, &key))
}

/// Describes a block by its name, such as `2a` for the first block mined at height 2, and its payment.
fn decision((name, block): &(String, Block)) -> Decision {
    let payment_name = |payment: &Transaction| String::from_utf8_lossy(&payment.body().data[..]).into_owned();
    Decision { name: name.clone(), payment: block.transactions.first().map(payment_name) }
}

fn empty_ledger() -> ModelLedger {
    ModelLedger::new(genesis(), SharedArchive::default())
}

fn rules() -> Rules {
    Rules::new(&parameters(), &genesis()).expect("the simulation's parameters are valid")
}

/// Replaces a block's payments, and updates the hashes that commit to them.
fn set_payments(block: &mut Block, payments: Vec<Transaction>) {
    block.transactions = payments;
    block.commitment.transactions_root = transactions_root(&block.transactions);
    block.header.commitment = block.commitment.digest();
}

/// Returns the expected number of hashes that it takes to mine a block.
fn work(block: &Block) -> u64 {
    Target::from_compact(block.header.bits).map_or(0, |target| target.work().0.saturating_to())
}

impl Miners {
    pub(super) fn open(count: usize, log: &mut Log) -> Result<Box<dyn Stage>, String> {
        let node = |_| Node { ledger: empty_ledger(), job: None, pool: [].into() };
        let mut names = Names::default();
        names.set_name(genesis().hash().0, "genesis".to_owned());
        Network::open(
            Self { nodes: (0..count).map(node).collect(), blocks: Vec::new(), accounts: BTreeMap::new() },
            names,
            count,
            log,
        )
    }

    /// Returns the name and the payment that a `submit` line stands for. If a script reuses a letter for another
    /// account, that payment is called AA instead of A, so that two payments never share a name.
    fn named_payment(&mut self, letter: u8, account: Option<&str>) -> (String, Transaction) {
        let plain_name = char::from(letter).to_string();
        let accounts = self.accounts.entry(letter).or_default();
        let account = account.unwrap_or(accounts.first().unwrap_or(&plain_name)).to_owned();
        let index = accounts.iter().position(|known| *known == account).unwrap_or(accounts.len());
        if index == accounts.len() {
            accounts.push(account);
        }
        let name = plain_name.repeat(index + 1);
        let payment = payment(letter, &name, accounts[index].as_bytes());
        (name, payment)
    }

    fn block(&self, hash: BlockHash) -> Option<&(String, Block)> {
        self.blocks.iter().find(|(_, block)| block.header.hash() == hash)
    }

    fn chain(&self, at: usize) -> Vec<&(String, Block)> {
        self.nodes[at].ledger.history().chain.iter().filter_map(|header| self.block(header.hash())).collect()
    }

    /// Returns the blocks from height 1 up to `tip`.
    fn branch(&self, mut tip: BlockHash) -> Vec<&Block> {
        let mut branch = Vec::new();
        for (_, block) in self.blocks.iter().rev() {
            if block.header.hash() == tip {
                branch.push(block);
                tip = block.header.parent;
            }
        }
        branch.reverse();
        branch
    }

    /// Returns the names and hashes of the blocks on which a miner can build: the blocks that it has mined, or
    /// that have ever been on its chain.
    fn parents(&self, at: usize) -> Vec<(&str, BlockHash)> {
        let mut parents = vec![("genesis", genesis().hash())];
        for (name, block) in &self.blocks {
            let hash = block.header.hash();
            if block.commitment.fee_recipient == recipient(at) || self.nodes[at].ledger.load(hash).is_some() {
                parents.push((name, hash));
            }
        }
        parents
    }

    /// Builds an unsolved block on any parent. It contains the first payment in the miner's mempool whose coin is
    /// unspent on that branch.
    fn assemble(&self, at: usize, parent: BlockHash, time: UnixMillis) -> Result<Block, String> {
        let branch = self.branch(parent);
        let mut ledger = empty_ledger();
        for block in &branch {
            ledger
                .execute(block.header.hash(), Body::from_block(block).bytes())
                .map_err(|error| error.to_string())?;
        }
        let height = branch.len() as u64;
        let parent_time = branch.last().map_or(genesis().time, |block| block.header.time);
        // The target does not depend on the median time, and the scene's network forgives no pauses.
        let target =
            rules().next_target(&Parent { height, time: parent_time, median_time: 0, forgiven_seconds: 0 });
        let template = Template {
            parent,
            height: Height(height + 1),
            bits: target.to_compact(),
            time,
            recipient: recipient(at),
        };
        let mut block = ledger.assemble(&template).ok_or("the parent is not a mined block")?;
        let spent: Vec<Address> =
            branch.iter().flat_map(|block| &block.transactions).map(Transaction::sender).collect();
        let payment = self.nodes[at].pool.values().find(|payment| !spent.contains(&payment.sender()));
        set_payments(&mut block, Vec::from_iter(payment.cloned()));
        Ok(block)
    }
}

impl Network<Miners> {
    fn mine(&mut self, at: usize, parent_name: Option<&str>, log: &mut Log) -> Result<(), String> {
        if self.host.blocks.len() == BLOCKS {
            return Err(format!("a scene has at most {BLOCKS} blocks"));
        }
        self.now = self.now.plus_ms(u64::from(parameters().spacing_seconds) * 1000);
        self.feed(at, Input::Wake);
        self.process_queued_inputs(log)?;
        let parent = match (parent_name, &self.host.nodes[at].job) {
            (Some(wanted), _) => {
                let found = self.host.parents(at).into_iter().find(|(name, _)| *name == wanted);
                found.ok_or_else(|| format!("miner {at} has neither mined nor followed a block {wanted}"))?.1
            }
            (None, Some(Job::Assemble { parent, .. })) => *parent,
            // The node hands out no template while it fetches a heavier branch, but a miner can keep its old one.
            (None, _) => self.host.nodes[at].ledger.tip(),
        };
        let mut block = self.host.assemble(at, parent, self.wall())?;
        let body: Body = grind(&mut block, 0, 1 << 20).ok_or("a million hashes find no block")?;
        let mined = (self.names.block_at(body.hash(), body.height()), block);
        log.note(
            Kind::Act,
            at,
            format!("finds block {}, on top of {}", decision(&mined), self.names.block(parent)),
        );
        self.host.blocks.push(mined);
        // A node may forget the blocks of a lighter branch, so a miner that extends one submits them again.
        let ancestors = self.host.branch(parent).into_iter().map(Body::from_block);
        let unstored: Vec<Body> =
            ancestors.filter(|body| self.host.nodes[at].ledger.load(body.hash()).is_none()).collect();
        for body in unstored.into_iter().chain([body]) {
            self.feed(at, Input::Done(Outcome::Solved(body)));
        }
        self.process_queued_inputs(log)
    }

    fn submit(
        &mut self,
        letter: u8,
        to: &[usize],
        account: Option<&str>,
        log: &mut Log,
    ) -> Result<(), String> {
        self.check_running(to)?;
        let (name, payment) = self.host.named_payment(letter, account);
        let spends = account.map_or_default(|account| format!(", which spends the coin of {account}"));
        for &at in to {
            self.host.nodes[at].pool.insert(letter, payment.clone());
            log.note(Kind::Act, at, format!("gets payment {name}{spends}"));
        }
        Ok(())
    }
}

impl Host for Miners {
    type Ordering = ProofOfWork;
    const MEMBER: &'static str = "miner";
    const TELLS_WAITS: bool = false;

    fn start(&mut self, at: usize) -> (pow::Config, History) {
        (
            pow::Config { rules: rules(), limits: pow::Limits::default(), mines: true },
            self.nodes[at].ledger.history(),
        )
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
                    Err(reason) => Input::Refused { block_hash, reason: reason.to_string() },
                };
                log.note(Kind::Decide, at, format!("makes {} its tip", network.names.block(block_hash)));
                log.explain_last_event(
                    "no valid chain that it knows has more work than the one with this block",
                );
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

    fn perform(network: &mut Network<Self>, action: &Move, log: &mut Log) -> Result<(), String> {
        match action {
            Move::Mine { miners, parent } => {
                network.check_running(miners)?;
                miners.iter().try_for_each(|at| network.mine(*at, parent.as_deref(), log))
            }
            Move::Submit { letter, to, account } => network.submit(*letter, to, account.as_deref(), log),
            _ => Err(action.unsupported_error()),
        }
    }

    fn moves(&self, at: usize) -> Vec<Move> {
        let node = &self.nodes[at];
        let mut moves = Vec::new();
        if self.blocks.len() < BLOCKS {
            moves.push(Move::Mine { miners: vec![at], parent: None });
            for (name, _) in self.parents(at).into_iter().filter(|(_, hash)| *hash != node.ledger.tip()) {
                moves.push(Move::Mine { miners: vec![at], parent: Some(name.to_owned()) });
            }
        }
        let used_letters: Vec<u8> = self.accounts.keys().copied().collect();
        moves.extend(offers::submissions(&used_letters, at, &|letter| node.pool.contains_key(&letter)));
        moves
    }

    fn wipe(&mut self, at: usize) {
        self.nodes[at] = Node { ledger: empty_ledger(), job: None, pool: BTreeMap::new() };
    }

    fn tampered(message: &Message, names: &mut Names) -> Option<Message> {
        let Message::NewBlock(body) = message else { return None };
        let mut block =
            Block::from_bytes(body.bytes()).ok().filter(|block| !block.transactions.is_empty())?;
        set_payments(&mut block, Vec::new());
        // A scene's target is so easy that the old nonce may meet it by chance, which a real target rules out.
        let target = Target::from_compact(block.header.bits).ok()?;
        while target.is_met_by(block.header.hash()) {
            block.header.nonce += 1;
        }
        names.set_name(block.header.hash().0, format!("{}-altered", names.block(body.hash())));
        Some(Message::NewBlock(Body::from_block(&block)))
    }

    fn decisions(&self, at: usize) -> Vec<Decision> {
        self.chain(at).into_iter().map(decision).collect()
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
            work: None,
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
            let work = Some(self.branch(block.header.hash()).into_iter().map(work).sum());
            let is_on_a_chain = chains.contains(&name);
            tree.push(Vertex {
                work,
                ..vertex(name, decision(mined).to_string(), block.height().0, row, after, is_on_a_chain)
            });
        }
        tree
    }
}
