//! The ledger: owns the state, the state tree and the block log. It appends, rewinds, builds and commits
//! blocks.
//!
//! A [`Ledger`] belongs to one thread. Other threads use a [`Reader`], which it provides and keeps up to
//! date.
//!
//! **Append** checks a block, executes it, computes the state root, compares, and writes the log. Only then
//! do readers see the block. A refused block changes nothing. A block is **durable** once [`Ledger::commit`]
//! has returned a proof. Blocks that were appended but not committed may be lost in a power cut.
//!
//! **Rewind** removes blocks, newest first, by undoing each one's changes. A rewind below the window takes
//! the index's accounts back with their earlier values. Without these, it replays the log from a snapshot or from genesis.

use std::sync::{Arc, Mutex, MutexGuard, RwLock};

use rand_chacha::ChaCha20Rng;
use synod_types::block::{BodyMismatch, transactions_root};
use synod_types::mutant;
use synod_types::transaction::TransactionError;
use synod_types::{
    Address, B256, Block, BlockHash, Commitment, Genesis, Header, Height, Receipt, Transaction,
    TransactionId, UnixMillis, VerifiedTransaction,
};
use synod_vm::Vm;

use crate::beside::beside;
use crate::execution::{
    Beginning, Difference, LeftOut, Outcome, Parent, Proposal, Roots, Rules, compare, execute, fees,
    receipts_root, seal,
};
use crate::history::BlockHistory;
use crate::index::Index;
use crate::index::writer::Writer;
use crate::open_report::OpenError;
use crate::options::Options;
use crate::prove::AccountProof;
use crate::reader::{Reader, UNPOISONED};
use crate::recent::{Executed, Recent, included};
use crate::replay::{Replayed, Source};
use crate::state::{State, StateRead, View, leaves};
use crate::store::StoreError;
use crate::trie::{Change, Trie};
use crate::verify::{AlreadyVerified, verify};
use crate::window::{apply_to_tree, follow, raise};

/// The ledger over a block log.
pub struct Ledger<H> {
    pub(crate) beginning: Arc<Beginning>,
    pub(crate) rules: Arc<Rules>,
    pub(crate) options: Arc<Options>,
    pub(crate) history: Arc<Mutex<H>>,
    pub(crate) state: State,
    pub(crate) trie: Trie,
    /// At this size in bytes, most of the tree is dropped from memory.
    pub(crate) tree_room: usize,
    pub(crate) vm: Vm,
    pub(crate) recent: Arc<RwLock<Recent>>,
    pub(crate) index: Option<Arc<Index>>,
    pub(crate) writer: Option<Writer>,
    pub(crate) randomness: ChaCha20Rng,
}

/// Why a block is refused. The ledger is unchanged.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refused {
    /// It does not build on the head.
    #[error("its parent is {parent}, but the head is {head}")]
    NotOnHead {
        /// The block's parent.
        parent: BlockHash,
        /// This ledger's head.
        head: BlockHash,
    },
    /// The body does not belong to the header. The sender is to blame, and another body may match (POW-6).
    #[error("its body does not match its header: {0}")]
    Body(#[from] BodyMismatch),
    /// A transaction is malformed, or its signature is wrong.
    #[error("transaction {index}: {error}")]
    Transaction {
        /// Its index in the block.
        index: usize,
        /// The problem.
        error: TransactionError,
    },
    /// A transaction cannot be charged, so no honest builder includes it.
    #[error("transaction {id} must not be in the block: {reason}")]
    LeftOut {
        /// The transaction.
        id: TransactionId,
        /// The problem.
        reason: Box<LeftOut>,
    },
    /// A field differs from what the payload gives.
    #[error(transparent)]
    Difference(#[from] Difference),
}

impl Refused {
    /// Whether only the body is wrong, so that the header may belong to a valid block (POW-6).
    pub fn blames_the_body_alone(&self) -> bool {
        matches!(self, Self::Body(_))
    }
}

/// Why an append failed.
#[derive(Debug, thiserror::Error)]
pub enum AppendError<E> {
    /// The block is refused, and the ledger is unchanged.
    #[error("block refused: {0}")]
    Refused(#[from] Refused),
    /// The log failed. The ledger must not be used again (GEN-4).
    #[error("the block log failed: {0}")]
    History(E),
}

/// Why a rewind failed.
#[derive(Debug, thiserror::Error)]
pub enum RewindError<E> {
    /// The block is not on the current chain.
    #[error("{0} is not on the current chain")]
    NotOnChain(BlockHash),
    /// The node has removed the blocks or the state that it would need. The ledger is unchanged.
    #[error(
        "a reorganisation leads below the blocks and states that this node keeps: remove blocks/, index/ and \
         snapshots/, and the node syncs again; a longer storage.keep and storage.keep_state prevent this"
    )]
    BelowKept,
    /// The log failed or cannot be replayed. The ledger must not be used again (GEN-4).
    #[error(transparent)]
    Open(#[from] OpenError<E>),
}

/// The result of a rewind.
#[derive(Debug)]
pub struct Rewound {
    /// The removed blocks, newest first. Their transactions return to the pool (POW-9).
    pub blocks: Vec<Block>,
    /// Whether the rewind went below the window, so that the log was replayed.
    pub replayed: bool,
    /// From which height the log was replayed. Without a replay, the head's height.
    pub replayed_from: Height,
}

/// A new block that is not appended.
#[derive(Debug, Clone)]
pub struct Built {
    /// The block, with nonces of zero.
    pub block: Block,
    /// One for each transaction.
    pub receipts: Vec<Receipt>,
    /// Transactions of the proposal that were left out, and why.
    pub left_out: Vec<(VerifiedTransaction, LeftOut)>,
}

/// The block of a decided payload, as the new head.
#[derive(Debug, Clone)]
pub struct Extended {
    /// The block.
    pub executed: Arc<Executed>,
    /// Transactions of the payload that were left out, and why.
    pub left_out: Vec<(VerifiedTransaction, LeftOut)>,
}

impl<H: BlockHistory> Ledger<H> {
    /// The rules of the genesis.
    pub fn rules(&self) -> &Arc<Rules> {
        &self.rules
    }

    /// The rules of the next block.
    pub fn next_rules(&self) -> std::borrow::Cow<'_, Rules> {
        self.rules.in_force(&self.state.view())
    }

    /// The genesis document.
    pub fn genesis(&self) -> &Arc<Genesis> {
        self.beginning.genesis()
    }

    /// The top block.
    pub fn head(&self) -> Arc<Executed> {
        self.recent.read().expect(UNPOISONED).head().clone()
    }

    /// The state after the head. It never changes.
    pub fn view(&self) -> View {
        self.state.view()
    }

    /// A reader for other threads.
    pub fn reader(&self) -> Reader<H> {
        Reader {
            beginning: self.beginning.clone(),
            rules: self.rules.clone(),
            history: self.history.clone(),
            recent: self.recent.clone(),
            index: self.index.clone(),
            options: self.options.clone(),
        }
    }

    /// The base fee of a block at `time` on the head, in wei for each unit of gas.
    pub fn base_fee_at(&self, time: UnixMillis) -> u128 {
        fees::base_fee_at(&self.next_rules(), time, &self.state.view().system())
    }

    /// Checks transactions' forms and signatures. Those that `remembered` does not remember are checked in one
    /// batch.
    pub fn verify(
        &mut self,
        transactions: &[Transaction],
        remembered: &dyn AlreadyVerified,
    ) -> Vec<Result<VerifiedTransaction, TransactionError>> {
        verify(transactions, &self.rules.in_force(&self.state.view()), remembered, &mut self.randomness)
    }

    /// Builds a block from `proposal` on the head, with the target `bits` (0 under a committee). The ledger
    /// is unchanged.
    pub fn build(&mut self, proposal: Proposal, bits: u32) -> Built {
        let parent = self.head().hash;
        let outcome = self.execute(proposal);
        let inverse = apply_to_tree(&mut self.trie, &self.state, &leaves::changes(&outcome.diff));
        let state_root = self.trie.root();
        self.trie.apply(&inverse);
        let transactions: Vec<_> = outcome.included.iter().map(|one| one.transaction().clone()).collect();
        let roots = Roots {
            transactions: transactions_root(&transactions),
            state: state_root,
            receipts: receipts_root(&outcome.receipts),
        };
        let (header, commitment) = seal(&self.rules, parent, &outcome, roots, bits);
        let block = Block { header, commitment, transactions };
        Built { block, receipts: outcome.receipts, left_out: outcome.left_out }
    }

    /// Checks a block and makes it the head. The ordering checks the target, the nonce, and the time against
    /// the clock.
    ///
    /// # Errors
    /// [`AppendError`]. After [`AppendError::Refused`] the ledger is unchanged.
    pub fn append(
        &mut self,
        block: &Block,
        remembered: &dyn AlreadyVerified,
    ) -> Result<Arc<Executed>, AppendError<H::Error>> {
        let head = self.head().hash;
        if block.header.parent != head {
            let parent = block.header.parent;
            return Err(Refused::NotOnHead { parent, head }.into());
        }
        let (body, attempt) =
            beside(is_large(block), || block.check_body(), || self.attempt(block, remembered));
        // The body's verdict comes first. If the body is wrong, its execution says nothing about the header
        // (POW-6).
        let verdict = body.map_err(Refused::Body);
        let Attempt { outcome, inverse, difference } = match (verdict, attempt) {
            (Ok(()), Ok(attempt)) => attempt,
            (Err(refused), Ok(Attempt { inverse, .. })) => {
                self.trie.apply(&inverse);
                return Err(refused.into());
            }
            (Err(refused), Err(_)) | (Ok(()), Err(refused)) => return Err(refused.into()),
        };
        let logged = difference
            .map_or(Ok(()), |difference| Err(Refused::from(difference).into()))
            .and_then(|()| self.log().append(block).map_err(AppendError::History));
        if let Err(error) = logged {
            self.trie.apply(&inverse);
            return Err(error);
        }
        Ok(self.install(block, outcome))
    }

    /// Builds the block of a payload that a committee decided, and makes it the head. This does what
    /// [`Self::build`] and [`Self::append`] do, with a single execution.
    ///
    /// # Errors
    /// The log failed. The ledger must not be used again (GEN-4).
    pub fn extend(&mut self, proposal: Proposal) -> Result<Extended, H::Error> {
        let parent = self.head().hash;
        let mut outcome = self.execute(proposal);
        apply_to_tree(&mut self.trie, &self.state, &leaves::changes(&outcome.diff));
        let transactions: Vec<_> = outcome.included.iter().map(|one| one.transaction().clone()).collect();
        let roots = Roots {
            transactions: transactions_root(&transactions),
            state: self.trie.root(),
            receipts: receipts_root(&outcome.receipts),
        };
        let (header, commitment) = seal(&self.rules, parent, &outcome, roots, 0);
        let left_out = std::mem::take(&mut outcome.left_out);
        let block = Block { header, commitment, transactions };
        self.log().append(&block)?;
        Ok(Extended { executed: self.install(&block, outcome), left_out })
    }

    /// Removes every block above `to`, and returns them.
    pub fn rewind(&mut self, to: &BlockHash) -> Result<Rewound, RewindError<H::Error>> {
        let is_pruned = self.index.as_ref().is_some_and(|index| index.base() > Height(0));
        let unknown = if is_pruned { RewindError::BelowKept } else { RewindError::NotOnChain(*to) };
        let height = self.height_of(to).map_err(OpenError::History)?.ok_or(unknown)?;
        if !self.can_return_to(height)? {
            return Err(RewindError::BelowKept);
        }
        let blocks = self.blocks_above(height)?;
        if blocks.is_empty() {
            return Ok(Rewound { blocks, replayed: false, replayed_from: height });
        }
        self.log().rewind(height).map_err(OpenError::History)?;
        let replayed = height < self.recent.read().expect(UNPOISONED).floor().height();
        let mut replayed_from = height;
        if replayed {
            replayed_from = self.replay()?;
        } else {
            self.drop_layers(height);
        }
        Ok(Rewound { blocks, replayed, replayed_from })
    }

    /// Makes all appended blocks durable, in one group.
    ///
    /// # Errors
    /// The log failed. The ledger must not be used again (GEN-4).
    pub fn commit(&mut self) -> Result<H::Durable, H::Error> {
        let sync = self.log().write()?;
        // The log's lock is not held during the sync, so that readers do not wait for the disk.
        let synced = sync.map_or(Ok(()), |sync| sync());
        self.log().finish_commit(synced)
    }

    /// Does one step of preparing space for the log, while the node is idle. Returns true while there is more
    /// to do.
    ///
    /// # Errors
    /// The log failed. The ledger must not be used again (GEN-4).
    pub fn prepare(&mut self) -> Result<bool, H::Error> {
        self.log().prepare()
    }

    /// Why the index is no longer written, if that is so. The caller also hears it through
    /// [`Options::on_index_failure`], and must stop; a restart rebuilds the index (STO-5).
    pub fn index_failure(&self) -> Option<&StoreError> {
        self.index.as_ref()?.failure()
    }

    /// Writes the last checkpoint and waits for it, before a normal stop. Readers and views read from the index, so drop
    /// them, too, before the folder is opened again.
    pub fn close(mut self) {
        self.writer = None;
    }

    /// Proves an account in the head's state. The proof can be checked offline.
    pub fn proof(&self, address: &Address) -> AccountProof {
        let head = self.head();
        let account = head.view.account(address);
        let key = leaves::account_key(address);
        let proof = self
            .state
            .stored()
            .map_or_else(|| self.trie.prove(&key), |stored| self.trie.prove_through(&key, &*stored));
        AccountProof {
            header: head.header,
            commitment: head.commitment.clone(),
            address: *address,
            account,
            proof,
        }
    }

    /// The block with this hash, if it is on the current chain.
    ///
    /// # Errors
    /// The log failed.
    pub fn block(&self, hash: &BlockHash) -> Result<Option<Block>, H::Error> {
        self.reader().block(hash)
    }

    /// How many bytes of memory the state tree uses.
    pub fn tree_bytes(&self) -> usize {
        self.trie.memory_bytes()
    }

    /// Executes a proposal on the head. The ledger is unchanged.
    fn execute(&mut self, proposal: Proposal) -> Outcome {
        let recent = self.recent.read().expect(UNPOISONED);
        let head = recent.head();
        let parent = Parent { hash: head.hash, height: head.height(), ancestors: &*recent };
        execute(&mut self.vm, &self.rules, &head.view, &parent, proposal)
    }

    fn proposal_of(&mut self, block: &Block, remembered: &dyn AlreadyVerified) -> Result<Proposal, Refused> {
        let verdicts = self.verify(&block.transactions, remembered).into_iter().enumerate();
        let transactions: Result<Vec<_>, _> = verdicts
            .map(|(index, verdict)| verdict.map_err(|error| Refused::Transaction { index, error }))
            .collect();
        Ok(Proposal {
            time: block.time(),
            proposer: block.commitment.proposer,
            fee_recipient: block.commitment.fee_recipient,
            transactions: transactions?,
        })
    }

    /// Executes a block on the head, updates the tree to the state after it, and compares the result with the
    /// block.
    fn attempt(&mut self, block: &Block, remembered: &dyn AlreadyVerified) -> Result<Attempt, Refused> {
        let proposal = self.proposal_of(block, remembered)?;
        let outcome = self.execute(proposal);
        if let Some((transaction, reason)) = outcome.left_out.first() {
            return Err(Refused::LeftOut { id: transaction.id(), reason: Box::new(reason.clone()) });
        }
        let (receipts, inverse) = beside(
            is_large(block),
            || receipts_root(&outcome.receipts),
            || apply_to_tree(&mut self.trie, &self.state, &leaves::changes(&outcome.diff)),
        );
        let transactions = block.commitment.transactions_root;
        let roots = Roots { transactions, state: self.trie.root(), receipts };
        let built: (Header, Commitment) =
            seal(&self.rules, block.header.parent, &outcome, roots, block.header.bits);
        let difference = compare((&built.0, &built.1), (&block.header, &block.commitment)).err();
        Ok(Attempt { outcome, inverse, difference })
    }

    /// Makes a block the head for all readers. It is in the tree and the log already.
    fn install(&mut self, block: &Block, outcome: Outcome) -> Arc<Executed> {
        let transactions = included(&outcome);
        let diff = Arc::new(outcome.diff);
        self.state.apply(diff.clone());
        let executed = Arc::new(Executed {
            hash: block.hash(),
            header: block.header,
            commitment: block.commitment.clone(),
            transactions,
            receipts: outcome.receipts,
            payments: outcome.payments,
            diff: Some(diff),
            view: self.state.view(),
        });
        let mut recent = self.recent.write().expect(UNPOISONED);
        let index = self.index.as_ref().zip(self.writer.as_mut());
        let floors =
            raise(executed.clone(), &mut recent, index.as_ref().map(|(index, _)| &***index), &self.options);
        drop(recent);
        // The writer may make this thread wait. Readers must not wait with it.
        index.into_iter().for_each(|(_, writer)| {
            floors.iter().for_each(|(floor, weight)| writer.push(floor.clone(), *weight));
        });
        self.make_room();
        executed
    }

    /// Drops what the last checkpoint has, as far as the cache is full.
    fn make_room(&mut self) {
        let (Some(index), recent) = (&self.index, self.recent.read().expect(UNPOISONED)) else { return };
        let height = follow(index, &self.state, &recent, &self.options);
        if self.trie.filled_bytes() > self.tree_room {
            let diffs = recent.diffs_above(height);
            let keys: Vec<B256> =
                diffs.iter().flat_map(|diff| leaves::changes(diff)).map(|change| change.key).collect();
            self.trie = self.trie.cooled(&keys);
            self.tree_room = self.options.cache().tree.max(2 * self.trie.filled_bytes());
        }
    }

    /// Whether the state at a height can be made again.
    fn can_return_to(&self, height: Height) -> Result<bool, OpenError<H::Error>> {
        let history = self.log();
        if history.base().is_none() || self.index.as_ref().is_none_or(|index| index.state_base() <= height) {
            return Ok(true);
        }
        let source = Source {
            rules: &self.rules,
            beginning: &self.beginning,
            history: &*history,
            options: &self.options,
        };
        Ok(source.snapshots()?.first().is_some_and(|snapshot| snapshot.manifest.height() <= height))
    }

    fn height_of(&self, hash: &BlockHash) -> Result<Option<Height>, H::Error> {
        if let Some(block) = self.recent.read().expect(UNPOISONED).by_hash(hash) {
            return Ok(Some(block.height()));
        }
        Ok(self.block(hash)?.map(|block| block.height()))
    }

    /// The blocks above a height, newest first.
    fn blocks_above(&self, height: Height) -> Result<Vec<Block>, RewindError<H::Error>> {
        let log = self.log();
        let bodies = (height.0 + 1..=log.height().0).rev().map(|at| {
            let body = log.block_at(Height(at)).map_err(OpenError::History)?;
            Ok(body.expect("the log has every block up to its height"))
        });
        bodies.collect()
    }

    /// Undoes blocks within the window, newest first.
    fn drop_layers(&mut self, to: Height) {
        let mut recent = self.recent.write().expect(UNPOISONED);
        let mut dropped = Vec::new();
        while recent.head().height() > to {
            dropped.push(recent.pop().expect("the floor is not above the target"));
        }
        if mutant!("pow-9-layer-order") {
            dropped.reverse();
        }
        for block in dropped {
            let diff = block.diff.clone().expect("only a floor has no diff");
            apply_to_tree(&mut self.trie, &self.state, &leaves::changes_back(&diff));
            self.state.revert(diff);
        }
    }

    pub(crate) fn log(&self) -> MutexGuard<'_, H> {
        self.history.lock().expect(UNPOISONED)
    }

    /// Makes the state at the log's tip again, after a rewind below the window. Returns the height from which the log
    /// was replayed.
    fn replay(&mut self) -> Result<Height, OpenError<H::Error>> {
        // Blocks that wait for a checkpoint may be leaving the chain, so the writer is stopped first.
        self.writer.take().into_iter().for_each(Writer::abandon);
        let history = self.history.lock().expect(UNPOISONED);
        let source = Source {
            rules: &self.rules,
            beginning: &self.beginning,
            history: &*history,
            options: &self.options,
        };
        let Replayed { state, trie, recent, writer, from, .. } = source.replay(self.index.as_ref())?;
        drop(history);
        self.state = state;
        self.trie = trie;
        self.writer = writer;
        *self.recent.write().expect(UNPOISONED) = recent;
        Ok(from)
    }
}

/// The result of executing a block on the head. The tree has been updated.
struct Attempt {
    outcome: Outcome,
    /// Undoes the update of the tree.
    inverse: Vec<Change>,
    /// Where the block differs from what its payload gives.
    difference: Option<Difference>,
}

/// With fewer transactions, a second thread costs more than it saves.
const WORTH_A_THREAD: usize = 128;

fn is_large(block: &Block) -> bool {
    block.transactions.len() >= WORTH_A_THREAD
}

/// For tests and diagnosis.
impl<H: BlockHistory> Ledger<H> {
    /// The state tree's root, computed again from every entry of the state.
    pub fn recount_root(&self) -> B256 {
        leaves::tree(&self.state.view()).root()
    }
}
