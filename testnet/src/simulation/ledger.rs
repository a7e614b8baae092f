//! A simulated node with the real ledger, block log and mempool. A miner needs nothing more, and a committee
//! member ([`super::committee`]) builds on this node.

use std::rc::Rc;

use alloy_primitives::Bytes;
use synod_consensus_core::Time;
use synod_consensus_core::committee::InvalidPayload;
use synod_consensus_core::pow::History;
use synod_consensus_core::random::Random;
use synod_ledger::execution::{Proposal, intrinsic_gas};
use synod_ledger::state::{StateRead, View};
use synod_ledger::{
    AppendError, BlockHistory as _, Executed, HistoryError, Ledger, Options, Refused, RewindError,
    VerifiedCache,
};
use synod_pool::{
    AccountState, AccountView, BlockCapacity, ChainRules, Changed, NewTip, Origin, Pool, PoolLimits, Tip,
};
use synod_sim::{Complaint, DiskState, SyncError, Template};
use synod_types::codec::DecodeError;
use synod_types::{Address, Block, BlockHash, Height, TransactionId, UnixMillis, VerifiedTransaction};

use super::Common;
use super::clients::Clients;
use super::disk::{Blocks, Storage};
use super::reference_ledger::violation;

/// The number of recent blocks whose states the ledger keeps in memory. It is small, so that the simulation
/// also tests reorganisations that reach further back.
const LAYERS: usize = 6;
/// The capacity of a node's cache of verified signatures.
const REMEMBERED: usize = 512;

/// The reason why a simulated node cannot build, execute or revert a block.
#[derive(Debug, thiserror::Error)]
pub(super) enum LedgerError {
    #[error(transparent)]
    Decode(#[from] DecodeError),
    #[error(transparent)]
    Payload(#[from] InvalidPayload),
    #[error(transparent)]
    Refused(#[from] Refused),
    #[error(transparent)]
    History(#[from] HistoryError),
    #[error(transparent)]
    Rewind(#[from] RewindError<HistoryError>),
    #[error("the block is not in its log")]
    NotInLog,
}

/// A simulated node's ledger, storage and mempool.
pub(super) struct NodeLedger {
    pub(super) common: Rc<Common>,
    seed: u64,
    pub(super) storage: Storage,
    /// The node's in-memory ledger state, which is `None` only during a restart.
    running: Option<Running>,
    pub(super) pool: Pool,
    /// The current simulated time, by which a validator's mempool measures how long transactions have waited.
    /// If `None`, the latest block's timestamp is used. Validators cannot use that timestamp, because it may
    /// be wrong and their consensus timeouts depend on the waiting times.
    pub(super) pool_time: Option<UnixMillis>,
    pub(super) known: VerifiedCache,
    complaint: Option<Complaint>,
    pub(super) happened: Vec<&'static str>,
}

/// The parts of a simulated node that are lost when its process exits.
pub(super) struct Running {
    pub(super) ledger: Ledger<Blocks>,
    pub(super) blocks: Blocks,
}

/// An adapter that lets the mempool read the accounts at the chain tip.
struct Accounts<'a>(&'a View);

impl AccountView for Accounts<'_> {
    fn account(&self, address: &Address) -> AccountState {
        let account = self.0.account(address);
        AccountState { nonce: account.nonce, balance: account.balance, has_code: account.has_code() }
    }
}

impl NodeLedger {
    pub(super) fn new(common: Rc<Common>, seed: u64) -> Self {
        Self::from_storage(Storage::new(seed), common, seed)
    }

    /// Boots a node from existing storage.
    pub(super) fn from_storage(storage: Storage, common: Rc<Common>, seed: u64) -> Self {
        let pool = empty_pool(&common);
        let mut node = Self {
            storage,
            running: None,
            pool_time: None,
            pool,
            known: VerifiedCache::new(REMEMBERED),
            complaint: None,
            happened: Vec::new(),
            common,
            seed,
        };
        node.boot();
        node
    }

    /// Starts the simulated process, which reads the block log, rebuilds the state, and begins with an empty
    /// mempool.
    fn boot(&mut self) {
        if let Err(refused) = self.try_to_boot() {
            self.report_violation(violation("A5", format!("the node does not start again: {}", refused.0)));
            self.replace_disk();
        }
    }

    fn try_to_boot(&mut self) -> Result<(), super::disk::Refused> {
        let blocks = self.storage.open_block_log(&self.common.genesis)?;
        let mut seed = [0; 32];
        seed[..8].copy_from_slice(&self.seed.to_be_bytes());
        // Half of the nodes have their accounts on a disk, behind a cache that holds only some of them.
        let simulated =
            self.seed.is_multiple_of(2).then(|| synod_ledger::SimulatedIndex(self.storage.index.clone()));
        let options = Options {
            layers: LAYERS,
            checkpoint_every: 4,
            cache_bytes: 4_000,
            simulated,
            ..Options::new(seed)
        };
        let opened = Ledger::open(self.common.genesis.clone(), blocks.clone(), options);
        let (ledger, _) = opened.map_err(|error| super::disk::Refused(error.to_string()))?;
        self.running = Some(Running { ledger, blocks });
        self.pool = empty_pool(&self.common);
        self.reset_pool(&[], Vec::new());
        self.check_state();
        Ok(())
    }

    /// Replaces an unrecoverable disk with an empty one, and starts the node.
    fn replace_disk(&mut self) {
        self.storage.drop_image();
        self.storage.restore_image();
        self.happened.push("damaged disk replaced");
        if let Err(refused) = self.try_to_boot() {
            panic!("an empty disk is refused: {}", refused.0);
        }
    }

    pub(super) fn running(&self) -> &Running {
        self.running.as_ref().expect("the node is not used during a restart")
    }

    pub(super) fn ledger(&mut self) -> &mut Ledger<Blocks> {
        &mut self.running.as_mut().expect("the node is not used during a restart").ledger
    }

    pub(super) fn view(&self) -> View {
        self.running().ledger.view()
    }

    pub(super) fn report_violation(&mut self, complaint: Complaint) {
        self.complaint.get_or_insert(complaint);
    }

    pub(super) fn take_violation(&mut self) -> Option<Complaint> {
        self.complaint.take()
    }

    fn report_if_violated(&mut self, result: Result<(), Complaint>) {
        if let Err(complaint) = result {
            self.report_violation(complaint);
        }
    }

    /// Checks that the node's whole state equals the state that the simple reference ledger computed, and
    /// that the recomputed state root matches the tip block's.
    fn check_state(&mut self) {
        let head = self.running().ledger.head();
        let verdict = self.common.books.borrow().compare(head.hash, &head.view);
        self.report_if_violated(verdict);
        if self.running().ledger.recount_root() != head.commitment.state_root {
            let message =
                format!("the state after {} does not have the root that its header binds", head.hash);
            self.report_violation(violation("A14", message));
        }
    }

    pub(super) fn reset_pool(
        &mut self,
        included: &[(Address, TransactionId)],
        reverted: Vec<VerifiedTransaction>,
    ) {
        let ledger = &self.running.as_ref().expect("the process runs").ledger;
        let head = ledger.head();
        self.pool.reset(NewTip {
            tip: Tip { height: head.height(), base_fee: ledger.base_fee_at(head.time()) },
            view: &Accounts(&head.view),
            changed: Changed::Unknown,
            included,
            reverted,
            now: self.pool_time.unwrap_or(head.time()),
        });
        // This mempool does not enforce the sender allowlist, so every proposer tests whether the ledger
        // does.
        if let std::borrow::Cow::Owned(rules) = ledger.next_rules() {
            self.pool.amend(ChainRules::under(&rules.settings(), intrinsic_gas), &Accounts(&head.view));
        }
    }

    pub(super) fn submit(&mut self, transfer: VerifiedTransaction, origin: Origin, wall: UnixMillis) {
        self.known.insert(transfer.clone());
        let view = self.view();
        // The mempool rejects duplicates, and replacements that do not pay more. The simulated client ignores
        // this.
        let _ = self.pool.insert(transfer, origin, wall, &Accounts(&view));
    }

    pub(super) fn urged(&mut self, member: u8, transfer: &VerifiedTransaction, wall: UnixMillis) {
        self.known.insert(transfer.clone());
        let view = self.view();
        // The transfer may already be in a block, so ignore a rejection.
        let _ = self.pool.urged(member, transfer, wall, &Accounts(&view));
    }

    /// Ends the simulated process with a power cut, possibly in the middle of a commit.
    pub(super) fn lose_power(&mut self, random: &mut Random) {
        if self.storage.maybe_fail_next_commit(random) {
            self.happened.push("power lost within a commit");
            // The process dies here, so the result does not matter.
            let _ = self.ledger().commit();
        }
        self.running = None;
    }

    /// Ends the simulated process, dropping its in-memory ledger.
    pub(super) fn stop(&mut self) {
        self.running = None;
    }

    /// Starts the process after a power cut, and checks that everything durable is still there.
    pub(super) fn restart_after_power_cut(&mut self) {
        self.boot();
        let running = self.running.take().expect("it has just started");
        let verdict = self.storage.check_committed_blocks_survive(&running.blocks);
        self.running = Some(running);
        self.report_if_violated(verdict);
    }

    /// Replaces the disk with an empty one, and restarts the node.
    pub(super) fn lose_disk(&mut self) {
        self.running = None;
        self.storage.drop_image();
        self.storage.restore_image();
        self.boot();
    }

    /// Makes all blocks durable.
    pub(super) fn commit(&mut self) -> Result<(), SyncError> {
        let running = self.running.as_mut().expect("the node is not used during a restart");
        let result = running.ledger.commit().map(drop);
        match self.storage.record_commit_result(result, || running.ledger.commit().map(drop)) {
            Ok(outcome) => outcome,
            Err(complaint) => {
                self.report_violation(complaint);
                Err(SyncError::Failed)
            }
        }
    }

    /// Executes another node's block on top of the chain tip, and writes it to the log. Returns the ids of
    /// its transactions.
    pub(super) fn append_block(&mut self, block: &Block) -> Result<Vec<TransactionId>, LedgerError> {
        let running = self.running.as_mut().expect("the node is not used during a restart");
        let executed = match running.ledger.append(block, &self.known) {
            Ok(executed) => executed,
            Err(AppendError::Refused(refusal)) => return Err(refusal.into()),
            Err(AppendError::History(error)) => {
                self.report_violation(violation(
                    "A8",
                    format!("a block does not fit into the open group: {error}"),
                ));
                return Err(error.into());
            }
        };
        self.record_new_tip(block, &executed);
        Ok(executed.transactions.iter().map(|transaction| transaction.id).collect())
    }

    /// Records a new tip block, compares the resulting state with the reference ledger, and updates the
    /// mempool.
    pub(super) fn record_new_tip(&mut self, block: &Block, executed: &Executed) {
        let included: Vec<_> =
            executed.transactions.iter().map(|transaction| (transaction.sender, transaction.id)).collect();
        self.check_executed_block(block, &included);
        let verdict = self.common.books.borrow().compare(executed.hash, &executed.view);
        self.report_if_violated(verdict);
        self.reset_pool(&included, Vec::new());
    }

    /// Checks that clients signed all of an executed block's transactions, and applies the block to the
    /// reference ledger.
    fn check_executed_block(&mut self, block: &Block, included: &[(Address, TransactionId)]) {
        let clients = self.common.clients.borrow();
        let stranger = included.iter().map(|(_, id)| *id).find(|id| !clients.has_signed(*id));
        drop(clients);
        if let Some(id) = stranger {
            self.report_violation(violation(
                "A2",
                format!("transaction {id} was executed, although no client signed it"),
            ));
        }
        let kept = self.common.books.borrow_mut().execute_once(block);
        self.report_if_violated(kept);
        if !block.transactions.is_empty() {
            self.happened.push("block with transfers");
        }
        self.storage.record_written_block(block.clone());
    }
}

impl synod_sim::Ledger for NodeLedger {
    type Error = LedgerError;

    const HAS_CLIENTS: bool = true;
    const ROTS: bool = true;

    fn history(&self) -> History {
        let blocks = &self.running().blocks;
        let header = |height| {
            let block = blocks.block_at(Height(height)).expect("the log was read at the start");
            block.expect("it is not above the tip").header
        };
        History {
            chain: (1..=blocks.height().0).map(header).collect(),
            undone: blocks.undone().expect("the log was read at the start"),
        }
    }

    fn assemble(&mut self, template: &Template) -> Option<Block> {
        if self.tip() != template.parent {
            return None;
        }
        let view = self.view();
        let heard = self.common.clients.borrow().gossiped_transfers(|address| view.account(&address).nonce);
        for transfer in heard {
            self.submit(transfer, Origin::Network, template.time);
        }
        let base_fee = self.ledger().base_fee_at(template.time);
        let transactions = self.pool.select(BlockCapacity::of(&self.common.genesis), base_fee);
        let proposal = Proposal {
            time: template.time,
            proposer: template.recipient,
            fee_recipient: template.recipient,
            transactions,
        };
        let built = self.ledger().build(proposal, template.bits);
        for (transaction, reason) in &built.left_out {
            if !reason.may_pass_later() {
                self.pool.remove(transaction.id());
            }
        }
        Some(built.block)
    }

    fn execute(&mut self, _: BlockHash, body: &Bytes) -> Result<(), LedgerError> {
        self.append_block(&Block::from_bytes(body)?).map(|_| ())
    }

    fn rewind(&mut self, to: BlockHash) -> Result<(), LedgerError> {
        let rewound = self.ledger().rewind(&to)?;
        if rewound.blocks.is_empty() {
            return Ok(());
        }
        self.storage.record_written_rewind();
        if rewound.replayed {
            self.happened.push("rewind below the layers");
        }
        let transactions: Vec<_> =
            rewound.blocks.into_iter().rev().flat_map(|block| block.transactions).collect();
        if !transactions.is_empty() {
            self.happened.push("transfers reverted");
        }
        let running = self.running.as_mut().expect("the node is not used during a restart");
        let verdicts = running.ledger.verify(&transactions, &self.known);
        let reverted = verdicts.into_iter().filter_map(Result::ok).collect();
        self.reset_pool(&[], reverted);
        self.check_state();
        Ok(())
    }

    fn sync(&mut self) -> Result<(), SyncError> {
        self.commit()
    }

    fn load(&self, block_hash: BlockHash) -> Option<Bytes> {
        let block = self.running().blocks.any_block(block_hash).ok().flatten()?;
        Some(block.to_bytes().into())
    }

    fn power_cut(&mut self, random: &mut Random) {
        self.lose_power(random);
        self.storage.simulate_crash(random);
        self.restart_after_power_cut();
    }

    fn tip(&self) -> BlockHash {
        self.running().ledger.head().hash
    }

    fn set_disk(&mut self, disk: DiskState) {
        self.storage.set_state(disk);
    }

    fn keep_image(&mut self) {
        self.storage.save_image();
    }

    fn restore_image(&mut self) {
        self.running = None;
        self.storage.restore_image();
        self.boot();
    }

    fn drop_image(&mut self) {
        self.storage.drop_image();
    }

    fn rot(&mut self, random: &mut Random) -> bool {
        self.running = None;
        let flipped = self.storage.flip_random_bit(random);
        let Ok(()) = self.try_to_boot() else {
            self.happened.push("damage refused");
            self.replace_disk();
            return true;
        };
        if !flipped {
            return false;
        }
        let running = self.running.take().expect("it has just started");
        let verdict = self.storage.check_after_bit_flip(&running.blocks);
        self.running = Some(running);
        match verdict {
            Ok(is_shorter) => {
                self.happened.push(if is_shorter {
                    "damage cut off as a tail"
                } else {
                    "damage without harm"
                });
                is_shorter
            }
            Err(complaint) => {
                self.report_violation(complaint);
                true
            }
        }
    }

    fn client(&mut self, now: Time, wall: UnixMillis, random: &mut Random) {
        let view = self.view();
        let nonce_of = |address: Address| view.account(&address).nonce;
        let common = Rc::clone(&self.common);
        let client = Clients::pick_next_client(nonce_of, &common.clients.borrow(), random);
        let nonce = nonce_of(synod_ledger::testing::account(client));
        let transfer = common.clients.borrow_mut().transfer(&common.rules, client, nonce, now, random);
        self.submit(transfer, Origin::Local, wall);
    }

    fn waits_since(&self) -> Option<Time> {
        let view = self.view();
        self.common.clients.borrow().oldest_pending_time(|address| view.account(&address).nonce)
    }

    fn complaint(&mut self) -> Option<Complaint> {
        self.take_violation()
    }

    fn happened(&mut self) -> Vec<&'static str> {
        std::mem::take(&mut self.happened)
    }
}

fn empty_pool(common: &Common) -> Pool {
    let rules = ChainRules::of(&common.genesis, intrinsic_gas);
    let base_fee = u128::from(common.genesis.fees.initial_base_fee);
    Pool::new(PoolLimits::default(), rules, Tip { height: synod_types::Height(0), base_fee })
}
