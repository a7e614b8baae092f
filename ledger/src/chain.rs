//! The ledger owns the state, the state tree and the block log. It appends, rewinds, builds and commits
//! blocks.
//!
//! A [`Ledger`] belongs to one thread. Other threads use a [`Reader`], which the ledger keeps up to date.
//!
//! **Appending** validates and executes a block, checks the resulting state root, and stages the block in the
//! log. Only then do readers see the block, and a rejected block changes nothing. A block is **durable** once
//! [`Ledger::commit`] has returned. Blocks that were appended but not committed may be lost in a power
//! failure.
//!
//! **Rewinding** removes blocks, newest first, by undoing their changes. A rewind below the in-memory window
//! of recent blocks restores the stored accounts from the historical values in the index. If those values are
//! unavailable, the ledger replays the log from a snapshot or from the genesis.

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

use crate::block_cache::BlockCache;
use crate::block_log::BlockHistory;
use crate::execution::{
    Beginning, Difference, LeftOut, Outcome, Parent, Proposal, Roots, Rules, compare, execute, fees,
    receipts_root, seal,
};
use crate::index::Index;
use crate::index::writer::Writer;
use crate::open_report::OpenError;
use crate::options::{Options, REPLAY_WEIGHT};
use crate::parallel::run_both;
use crate::prefetch::{PreloadScope, Workers};
use crate::prove::AccountProof;
use crate::reader::{Reader, UNPOISONED};
use crate::recent::{Executed, Extent, Recent, included};
use crate::replay::{Replayed, Source};
use crate::state::{State, StateRead, View, leaves};
use crate::store::StoreError;
use crate::tree::SharedTree;
use crate::trie::Change;
use crate::verify::{AlreadyVerified, verify};
use crate::vm_pool::VmPool;
use crate::window::{push_and_take_blocks_to_index, switch_to_newest_checkpoint, weight_of_a_change};

/// The single writer of the chain, which executes blocks, maintains the state, and stores the blocks in the
/// log `H`.
pub struct Ledger<H> {
    pub(crate) beginning: Arc<Beginning>,
    pub(crate) rules: Arc<Rules>,
    pub(crate) options: Arc<Options>,
    pub(crate) history: Arc<Mutex<H>>,
    pub(crate) state: State,
    pub(crate) tree: SharedTree,
    pub(crate) workers: Workers,
    pub(crate) vm: Vm,
    /// The VMs for read-only requests, which never execute a real block.
    pub(crate) reader_vms: VmPool,
    pub(crate) block_cache: BlockCache,
    pub(crate) recent: Arc<RwLock<Recent>>,
    pub(crate) index: Option<Arc<Index>>,
    pub(crate) writer: Option<Writer>,
    pub(crate) randomness: ChaCha20Rng,
}

/// The reason why a block was rejected. A rejected block leaves the ledger unchanged.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refused {
    /// The block's parent is not the current head.
    #[error("its parent is {parent}, but the head is {head}")]
    NotOnHead {
        /// The parent hash in the rejected block.
        parent: BlockHash,
        /// The hash of the ledger's current head.
        head: BlockHash,
    },
    /// The body does not match the header. The peer that sent the body is at fault, and the header may still
    /// belong to a valid block (POW-6).
    #[error("its body does not match its header: {0}")]
    Body(#[from] BodyMismatch),
    /// A transaction is malformed, or its signature is wrong.
    #[error("transaction {index}: {error}")]
    Transaction {
        /// The index of the invalid transaction in the block.
        index: usize,
        /// The reason why the transaction is invalid.
        error: TransactionError,
    },
    /// The block contains a transaction that is not eligible for inclusion, for example because its sender
    /// cannot pay.
    #[error("transaction {id} must not be in the block: {reason}")]
    LeftOut {
        /// The id of the ineligible transaction.
        id: TransactionId,
        /// The reason why the transaction cannot be included.
        reason: Box<LeftOut>,
    },
    /// A field of the block differs from the value computed by executing the block.
    #[error(transparent)]
    Difference(#[from] Difference),
}

/// An error from appending a block to the ledger.
#[derive(Debug, thiserror::Error)]
pub enum AppendError<E> {
    /// The block was rejected, and the ledger is unchanged.
    #[error("block rejected: {0}")]
    Refused(#[from] Refused),
    /// The block log failed. The ledger must not be used again (GEN-4).
    #[error("the block log failed: {0}")]
    History(E),
}

/// An error from rewinding the chain to an earlier block.
#[derive(Debug, thiserror::Error)]
pub enum RewindError<E> {
    /// The target block is not on the current chain.
    #[error("{0} is not on the current chain")]
    NotOnChain(BlockHash),
    /// The blocks or state needed for the rewind have been pruned. The ledger is unchanged.
    #[error(
        "a reorganisation leads below the blocks and states that this node keeps: move blocks/, index/ and \
         snapshots/ away, and the node syncs the winning branch from its peers; a longer storage.keep and storage.keep_state prevent this"
    )]
    BelowKept,
    /// The log failed or cannot be replayed. The ledger must not be used again (GEN-4).
    #[error(transparent)]
    Open(#[from] OpenError<E>),
}

/// The result of rewinding the chain to an earlier block.
#[derive(Debug)]
pub struct Rewound {
    /// The removed blocks, newest first. The caller returns their transactions to the mempool (POW-9).
    pub blocks: Vec<Block>,
    /// True if the rewind went deeper than the recent blocks in memory, so that the state was reloaded by
    /// replaying the log.
    pub replayed: bool,
    /// The height from which blocks were re-executed to reconstruct the state after the rewind. If none were
    /// re-executed, this is the new head's height.
    pub replayed_from: Height,
}

/// A block that has been built but not appended to the chain.
#[derive(Debug, Clone)]
pub struct Built {
    /// The block, with its mining nonces set to zero.
    pub block: Block,
    /// The receipts of the block's transactions, in order.
    pub receipts: Vec<Receipt>,
    /// The proposed transactions that were excluded from the block, each with the reason.
    pub left_out: Vec<(VerifiedTransaction, LeftOut)>,
}

/// The result of appending a block built from a batch of transactions that the committee has agreed on.
#[derive(Debug, Clone)]
pub struct Extended {
    /// The new head block and its execution results.
    pub executed: Arc<Executed>,
    /// The transactions of the agreed batch that were excluded from the block, each with the reason.
    pub left_out: Vec<(VerifiedTransaction, LeftOut)>,
}

impl<H: BlockHistory> Ledger<H> {
    /// Returns the chain rules as defined in the genesis, without later amendments.
    pub fn rules(&self) -> &Arc<Rules> {
        &self.rules
    }

    /// Returns the chain rules that apply to the next block.
    pub fn next_rules(&self) -> std::borrow::Cow<'_, Rules> {
        self.rules.in_force(&self.state.view())
    }

    /// Returns the genesis document.
    pub fn genesis(&self) -> &Arc<Genesis> {
        self.beginning.genesis()
    }

    /// Returns the head (latest) block of the chain.
    pub fn head(&self) -> Arc<Executed> {
        self.recent.read().expect(UNPOISONED).head().clone()
    }

    /// Returns an immutable snapshot of the state after the head block.
    pub fn view(&self) -> View {
        self.state.view()
    }

    /// Returns a handle through which other threads can read the ledger.
    pub fn reader(&self) -> Reader<H> {
        Reader {
            beginning: self.beginning.clone(),
            rules: self.rules.clone(),
            history: self.history.clone(),
            recent: self.recent.clone(),
            index: self.index.clone(),
            options: self.options.clone(),
            prefetcher: self.workers.prefetcher(),
            vms: self.reader_vms.clone(),
            block_cache: self.block_cache.clone(),
        }
    }

    /// Returns the base fee that the next block would have if it were built at `time`, in wei per gas.
    pub fn base_fee_at(&self, time: UnixMillis) -> u128 {
        fees::base_fee_at(&self.next_rules(), time, &self.state.view().system())
    }

    /// Verifies the format and signature of each transaction. Transactions found in `remembered`, a cache of
    /// verified transactions, skip the signature check. The other signatures are checked in one batch.
    pub fn verify(
        &mut self,
        transactions: &[Transaction],
        remembered: &dyn AlreadyVerified,
    ) -> Vec<Result<VerifiedTransaction, TransactionError>> {
        verify(transactions, &self.rules.in_force(&self.state.view()), remembered, &mut self.randomness)
    }

    /// Builds the next block from `proposal` without appending it. `bits` is the proof-of-work target, or 0
    /// under a committee.
    pub fn build(&mut self, proposal: Proposal, bits: u32) -> Built {
        let outcome = self.execute(proposal);
        let (block, inverse) = self.update_tree_and_seal(&outcome, bits);
        // The changes were applied only to obtain the root. They are undone again, because this block may
        // never be appended.
        self.change_tree(&inverse);
        Built { block, receipts: outcome.receipts, left_out: outcome.left_out }
    }

    /// Validates and executes a block, and makes it the new head. The consensus layer is responsible for
    /// checking the proof-of-work target, the nonce and the timestamp.
    ///
    /// # Errors
    /// Fails if the block is invalid or the block log fails. After [`AppendError::Refused`], the ledger is
    /// unchanged.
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
        let (body, attempt) = run_both(
            self.is_worth_a_thread(block.transactions.len()),
            || block.check_body(),
            || self.execute_and_compare(block, remembered),
        );
        // A body mismatch takes precedence, because executing the wrong body says nothing about the header's
        // validity (POW-6).
        let verdict = body.map_err(Refused::Body);
        let Attempt { outcome, inverse, difference } = match (verdict, attempt) {
            (Ok(()), Ok(attempt)) => attempt,
            (Err(refused), Ok(Attempt { inverse, .. })) => {
                self.change_tree(&inverse);
                return Err(refused.into());
            }
            (Err(refused), Err(_)) | (Ok(()), Err(refused)) => return Err(refused.into()),
        };
        let logged = difference
            .map_or(Ok(()), |difference| Err(Refused::from(difference).into()))
            .and_then(|()| self.log().append(block).map_err(AppendError::History));
        if let Err(error) = logged {
            self.change_tree(&inverse);
            return Err(error);
        }
        Ok(self.publish_head(block, outcome))
    }

    /// Builds a block from a batch of transactions that the committee has agreed on, and makes it the new
    /// head. This combines [`Self::build`] and [`Self::append`], but executes the block only once.
    ///
    /// # Errors
    /// Fails if the block log fails. The ledger must not be used afterwards (GEN-4).
    pub fn extend(&mut self, proposal: Proposal) -> Result<Extended, H::Error> {
        let mut outcome = self.execute(proposal);
        let (block, _) = self.update_tree_and_seal(&outcome, 0);
        let left_out = std::mem::take(&mut outcome.left_out);
        self.log().append(&block)?;
        Ok(Extended { executed: self.publish_head(&block, outcome), left_out })
    }

    /// Removes every block above `to`, and returns them.
    pub fn rewind(&mut self, to: &BlockHash) -> Result<Rewound, RewindError<H::Error>> {
        // A pruned node cannot tell an unknown block from a block that it has deleted.
        let is_pruned = self.index.as_ref().is_some_and(|index| index.receipts_base() > Height(0));
        let unknown = if is_pruned { RewindError::BelowKept } else { RewindError::NotOnChain(*to) };
        let height = self.height_of(to).map_err(OpenError::History)?.ok_or(unknown)?;
        if !self.can_rewind_to(height)? {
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
            self.undo_recent_blocks(height);
        }
        Ok(Rewound { blocks, replayed, replayed_from })
    }

    /// Makes all appended blocks durable with one group commit.
    ///
    /// # Errors
    /// Fails if the block log fails. The ledger must not be used afterwards (GEN-4).
    pub fn commit(&mut self) -> Result<H::Durable, H::Error> {
        let sync = self.log().write()?;
        // The log's lock is not held during the sync, so that readers do not wait for the disk.
        let synced = sync.map_or(Ok(()), |sync| sync());
        self.log().finish_commit(synced)
    }

    /// Performs one step of preallocating space for the block log, and returns true if more steps remain.
    /// Call this method while the node is idle.
    ///
    /// # Errors
    /// Fails if the block log fails. The ledger must not be used afterwards (GEN-4).
    pub fn prepare(&mut self) -> Result<bool, H::Error> {
        self.log().prepare()
    }

    /// Returns the error that stopped writes to the on-disk index, if any. The error is also reported through
    /// [`Options::on_index_failure`]. The node must then stop, and a restart rebuilds the index (STO-5).
    pub fn index_failure(&self) -> Option<&StoreError> {
        self.index.as_ref()?.failure()
    }

    /// Shuts the ledger down cleanly, waiting until the blocks below the in-memory window are written as a final
    /// checkpoint. Readers and views keep the index open, so drop them too before reopening the directory.
    pub fn close(mut self) {
        self.writer = None;
    }

    /// Shuts the ledger down like [`Self::close`], and checks that every checkpoint was written.
    ///
    /// # Errors
    /// Fails if the index has failed, which the final checkpoint may be the first to find out. The block log is
    /// not affected, and the next start rebuilds the index (STO-5).
    pub fn try_close(mut self) -> Result<(), StoreError> {
        self.writer = None;
        match self.index_failure() {
            Some(error) => Err(error.clone()),
            None => Ok(()),
        }
    }

    /// Commits the log, and shuts the ledger down like [`Self::close`], but with a checkpoint of the head. The next
    /// start then replays nothing. Any rewind after that start must roll the index back, so this method suits a
    /// chain without reorganisations.
    ///
    /// The window is left out of the checkpoint if the disk is nearly full. [`Reader::checkpoint`] shows the result.
    ///
    /// # Errors
    /// Fails if the block log fails. A failure of the index is reported through [`Options::on_index_failure`].
    pub fn close_at_head(mut self) -> Result<(), H::Error> {
        // The index is derived from the log, so it must not hold a block that a power failure could still erase.
        self.commit()?;
        // A preload would take processor time from the checkpoint.
        drop(self.workers);
        let (window, weight) = self.recent.read().expect(UNPOISONED).undoable_blocks();
        if let Some(writer) = self.writer {
            writer.finish_with(window, weight);
        }
        Ok(())
    }

    /// Returns a Merkle proof of an account in the head's state. The proof can be verified offline.
    pub fn proof(&self, address: &Address) -> AccountProof {
        let head = self.head();
        let account = head.view.account(address);
        let key = leaves::account_key(address);
        let proof = self.tree.lock().prove(&key);
        AccountProof {
            header: head.header,
            commitment: head.commitment.clone(),
            address: *address,
            account,
            proof,
        }
    }

    /// Returns the block with this hash, if it is on the current chain.
    ///
    /// # Errors
    /// Fails if the block log cannot be read.
    pub fn block(&self, hash: &BlockHash) -> Result<Option<Block>, H::Error> {
        self.reader().block(hash)
    }

    /// Executes the transactions of a proposed block on the head block's state, without changing the ledger.
    fn execute(&mut self, proposal: Proposal) -> Outcome {
        let named =
            proposal.transactions.iter().map(|transaction| (transaction.sender(), transaction.body()));
        self.workers.load_entries(named, &self.state.cache());
        let recent = self.recent.read().expect(UNPOISONED);
        let head = recent.head();
        let parent = Parent { hash: head.hash, height: head.height(), ancestors: &*recent };
        execute(&mut self.vm, &self.rules, &head.view, &parent, proposal)
    }

    /// Applies an executed block's changes to the state tree, and seals the block on top of the head. Also
    /// returns the changes that restore the tree.
    fn update_tree_and_seal(&self, outcome: &Outcome, bits: u32) -> (Block, Vec<Change>) {
        let (inverse, (transactions, transactions_root, receipts)) =
            self.update_tree_concurrently_with(outcome, || {
                let transactions: Vec<_> =
                    outcome.included.iter().map(|included| included.transaction().clone()).collect();
                let root = transactions_root(&transactions);
                (transactions, root, receipts_root(&outcome.receipts))
            });
        let roots = Roots { transactions: transactions_root, state: self.tree.lock().trie.root(), receipts };
        let (header, commitment) = seal(&self.rules, self.head().hash, outcome, roots, bits);
        (Block { header, commitment, transactions }, inverse)
    }

    /// Applies an executed block's changes to the state tree, and runs `other`. For a large block, another
    /// thread changes the tree meanwhile. Returns the changes that restore the tree, and the result of `other`.
    fn update_tree_concurrently_with<T>(
        &self,
        outcome: &Outcome,
        other: impl FnOnce() -> T,
    ) -> (Vec<Change>, T) {
        let Self { tree, workers, .. } = self;
        let is_parallel = self.is_worth_a_thread(outcome.included.len().min(outcome.diff.accounts.len()));
        let threads = self.options.threads - usize::from(is_parallel);
        run_both(
            is_parallel,
            || apply_to_tree(tree, workers, &leaves::changes(&outcome.diff), threads),
            other,
        )
    }

    /// Applies `changes` to the state tree.
    pub(crate) fn change_tree(&self, changes: &[Change]) {
        apply_to_tree(&self.tree, &self.workers, changes, self.options.threads);
    }

    /// Returns true if hashing this many transactions or accounts should run on a thread of its own.
    fn is_worth_a_thread(&self, count: usize) -> bool {
        self.options.threads > 1 && count >= WORTH_A_THREAD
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

    /// Executes a block on top of the head, applies its changes to the state tree, and compares the results
    /// with the values that the block claims.
    fn execute_and_compare(
        &mut self,
        block: &Block,
        remembered: &dyn AlreadyVerified,
    ) -> Result<Attempt, Refused> {
        let proposal = self.proposal_of(block, remembered)?;
        let outcome = self.execute(proposal);
        if let Some((transaction, reason)) = outcome.left_out.first() {
            return Err(Refused::LeftOut { id: transaction.id(), reason: Box::new(reason.clone()) });
        }
        let (inverse, receipts) =
            self.update_tree_concurrently_with(&outcome, || receipts_root(&outcome.receipts));
        let transactions = block.commitment.transactions_root;
        let roots = Roots { transactions, state: self.tree.lock().trie.root(), receipts };
        let built: (Header, Commitment) =
            seal(&self.rules, block.header.parent, &outcome, roots, block.header.bits);
        let difference = compare((&built.0, &built.1), (&block.header, &block.commitment)).err();
        Ok(Attempt { outcome, inverse, difference })
    }

    /// Publishes a block to readers as the new head. The block must already be applied to the state tree and
    /// staged in the log.
    fn publish_head(&mut self, block: &Block, outcome: Outcome) -> Arc<Executed> {
        let transactions = included(&outcome);
        let diff = Arc::new(outcome.diff);
        self.state.apply(diff.clone());
        let executed = Arc::new(Executed {
            hash: block.hash(),
            header: block.header,
            commitment: block.commitment.clone(),
            transaction_count: transactions.len(),
            transactions,
            receipts: outcome.receipts,
            payments: outcome.payments,
            diff: Some(diff),
            view: self.state.view(),
        });
        let mut recent = self.recent.write().expect(UNPOISONED);
        let index = self.index.as_ref().zip(self.writer.as_mut());
        let floors = push_and_take_blocks_to_index(
            executed.clone(),
            &mut recent,
            index.as_ref().map(|(index, _)| &***index),
        );
        drop(recent);
        // The checkpoint writer may apply backpressure, so the lock is released first to avoid blocking
        // readers.
        index.into_iter().for_each(|(_, writer)| {
            floors.iter().for_each(|(floor, weight)| writer.push(floor.clone(), *weight));
        });
        self.evict_if_caches_full();
        executed
    }

    /// If the caches are full, evicts state entries and tree nodes that can be reloaded from the last
    /// checkpoint.
    fn evict_if_caches_full(&mut self) {
        let (Some(index), recent) = (&self.index, self.recent.read().expect(UNPOISONED)) else { return };
        let checkpoint = switch_to_newest_checkpoint(index, &self.state, &recent);
        self.tree.lock().advance(recent.head().height(), checkpoint);
        self.workers.start_if_needed(&self.tree, &self.options);
    }

    /// Returns true if the state at `height` can still be reconstructed from the retained data.
    fn can_rewind_to(&self, height: Height) -> Result<bool, OpenError<H::Error>> {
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

    /// Reads all blocks above `height`, newest first.
    fn blocks_above(&self, height: Height) -> Result<Vec<Block>, RewindError<H::Error>> {
        let log = self.log();
        let bodies = (height.0 + 1..=log.height().0).rev().map(|at| {
            let body = log.block_at(Height(at)).map_err(OpenError::History)?;
            Ok(body.expect("the log has every block up to its height"))
        });
        bodies.collect()
    }

    /// Undoes the blocks above height `to`, newest first, using their in-memory diffs.
    fn undo_recent_blocks(&mut self, to: Height) {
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
            self.change_tree(&leaves::changes_back(&diff));
            self.state.revert(diff);
        }
    }

    pub(crate) fn log(&self) -> MutexGuard<'_, H> {
        self.history.lock().expect(UNPOISONED)
    }

    /// Reconstructs the state at the log's tip by re-executing blocks. This is needed after a rewind that
    /// goes below the recent blocks held in memory. Returns the height from which blocks were re-executed.
    fn replay(&mut self) -> Result<Height, OpenError<H::Error>> {
        // Stop the writer first, because its queued blocks may no longer be on the chain.
        self.writer.take().into_iter().for_each(Writer::abandon);
        let history = self.history.lock().expect(UNPOISONED);
        let source = Source {
            rules: &self.rules,
            beginning: &self.beginning,
            history: &*history,
            options: &self.options,
        };
        let Replayed { state, tree, recent, writer, from, .. } = source.replay(self.index.as_ref())?;
        drop(history);
        self.state = state;
        // The workers keep their handles, so the new tree moves in behind the existing lock.
        std::mem::swap(&mut *self.tree.lock(), &mut *tree.lock());
        self.writer = writer;
        self.writer.iter_mut().for_each(Writer::resume);
        *self.recent.write().expect(UNPOISONED) = recent;
        self.workers.start_if_needed(&self.tree, &self.options);
        self.workers.begin_preload(self.state.cache(), PreloadScope::All);
        Ok(from)
    }
}

/// The result of tentatively executing a received block, whose changes have been applied to the state tree.
struct Attempt {
    outcome: Outcome,
    /// The changes that restore the state tree if the block is rejected.
    inverse: Vec<Change>,
    /// The first field in which the block differs from the computed result, if any.
    difference: Option<Difference>,
}

/// The minimum number of transactions or changed accounts that are hashed on a second thread. For fewer, the
/// overhead exceeds the gain.
const WORTH_A_THREAD: usize = if cfg!(test) { 8 } else { 256 };

/// Applies changes to the state tree on up to `threads` threads, first loading any missing paths from disk.
/// Returns the changes that undo the update.
fn apply_to_tree(tree: &SharedTree, workers: &Workers, changes: &[Change], threads: usize) -> Vec<Change> {
    let apply = || tree.lock().trie.try_apply(changes, threads);
    apply().unwrap_or_else(|cold_keys| {
        workers.load_paths(&cold_keys, tree);
        apply().expect("only the ledger evicts paths")
    })
}

/// Methods for tests and diagnostics.
impl<H: BlockHistory> Ledger<H> {
    /// Recomputes the state root from scratch, from all entries of the state.
    pub fn recount_root(&self) -> B256 {
        leaves::tree(&self.state.view()).root()
    }

    /// Writes the queued blocks, and then no checkpoint until the ledger closes. A benchmark can then reach the
    /// worst moment for a crash.
    pub fn suspend_checkpoints(&mut self) {
        self.writer = None;
        let never = Extent { blocks: usize::MAX, weight: usize::MAX };
        self.writer = self.index.as_ref().map(|index| Writer::start(index, never, false));
    }

    /// Returns true if the unwritten blocks weigh as much as a restart ever has to replay.
    pub fn has_reached_max_replay_cost(&self) -> bool {
        let Some(stored) = self.index.as_ref().map(|index| index.checkpoint_state()) else { return true };
        let recent = self.recent.read().expect(UNPOISONED);
        let unwritten = recent.newest_first().take_while(|block| block.height() > stored.height());
        unwritten.map(|block| block.weight(weight_of_a_change(&stored))).sum::<usize>() >= REPLAY_WEIGHT
    }
}
