//! Reconstructs the state at the tip of the block log, by replaying blocks on top of the index's checkpoint,
//! a snapshot or the genesis.

use std::sync::Arc;

use synod_types::transaction::Body;
use synod_types::{Address, Block, BlockHash, Header, Height, mutant};
use synod_vm::Vm;

use crate::block_log::BlockHistory;
use crate::execution::{
    BLOCK_HASHES, Beginning, Parent, Proposal, Rules, execute, genesis_entries, receipts_root,
};
use crate::index::writer::Writer;
use crate::index::{Index, SharedPrefix};
use crate::open_report::{IndexFound, OpenError, Unusable};
use crate::options::Options;
use crate::prefetch::{PreloadScope, Workers};
use crate::recent::{Executed, Recent, included};
use crate::snapshot::Base;
use crate::state::State;
use crate::store::StoreError;
use crate::tree::{SharedTree, Tree};
use crate::tree_rebuild::rebuild_tree;
use crate::trie::Trie;
use crate::window::push;

/// The inputs for reconstructing the state: the genesis, the block log and the ledger's options.
pub(crate) struct Source<'a, H> {
    pub(crate) rules: &'a Rules,
    pub(crate) beginning: &'a Beginning,
    pub(crate) history: &'a H,
    pub(crate) options: &'a Options,
}

/// The ledger's in-memory components, as reconstructed by replaying the block log.
pub(crate) struct Replayed {
    pub(crate) state: State,
    pub(crate) tree: SharedTree,
    pub(crate) recent: Recent,
    /// The checkpoint writer, which the caller must resume.
    pub(crate) writer: Option<Writer>,
    pub(crate) from: Height,
    pub(crate) found: IndexFound,
}

impl<H: BlockHistory> Source<'_, H> {
    /// Loads the best available starting state, and executes all later blocks in the log.
    ///
    /// Signatures are not verified again, because they were verified when the blocks arrived. The state root
    /// is checked against the header at each checkpoint and at the last block, and the receipts root at every
    /// block.
    pub(crate) fn replay(&self, index: Option<&Arc<Index>>) -> Result<Replayed, OpenError<H::Error>> {
        let (found, (block, mut state)) = match index {
            None => (IndexFound::None, self.start_in_memory()?),
            Some(index) => {
                let found = self.align_index_with_log(index)?;
                let version = index.checkpoint_state();
                let header = *version.header();
                let commitment = version.commitment().clone();
                let block = Block { header, commitment, transactions: Vec::new() };
                (found, (block, State::from_checkpoint(version)?))
            }
        };
        let from = block.height();
        let to = self.history.height();
        if from == Height(0) && to > from && self.read(Height(1))?.header.parent != block.hash() {
            return Err(OpenError::OtherNetwork);
        }
        // A checkpoint does not record how many transactions its block has, and that block may be the head.
        let block = if from > self.base() { self.read(from)? } else { block };
        let older = self.ancestor_hashes(&block.header, from)?;
        let mut recent = Recent::new(
            self.options.recent_block_limits(),
            Arc::new(Executed::from_stored_state(&block, state.view())),
            older,
        );
        let mut writer = index.map(|index| self.options.start_index_writer(index));
        writer.iter_mut().for_each(Writer::postpone);
        // The tree stays empty until all blocks are executed, so that a long replay hashes no paths.
        let tree = SharedTree::new(Tree::new(Trie::default(), &state, from));
        let mut workers = Workers::default();
        workers.start_if_needed(&tree, self.options);
        // Nothing announces the slots that contracts read, but their pages may already be cached. With one
        // thread, this would take its time from the replay.
        if self.options.threads > 1 {
            workers.begin_preload(state.cache(), PreloadScope::Pages);
        }
        let mut vm = Vm::new();
        let mut blocks = (from.0 + 1..=to.0).map(|height| self.read(Height(height))).peekable();
        while let Some(block) = blocks.next() {
            let block = block?;
            workers.load_entries(senders_and_bodies(&block), &state.cache());
            if let Some(Ok(next)) = blocks.peek() {
                workers.prefetcher().hint_bodies(&mut senders_and_bodies(next));
            }
            let executed = replay_block(&mut vm, self.rules, &mut state, &recent, block)?;
            let height = executed.height();
            push(Arc::new(executed), &mut recent, &state, index.zip(writer.as_mut()));
            if let Some(failure) = index.and_then(|index| index.failure()) {
                return Err(failure.clone().into());
            }
            workers.start_if_needed(&tree, self.options);
            self.options.on_progress.report(height, to);
        }
        rebuild_tree(&tree, &state, &recent, &workers, self.options.threads);
        if tree.lock().trie.root() != recent.head().commitment.state_root {
            let reason = "its state root differs from that of the replay".to_owned();
            return Err(OpenError::Broken { height: to, reason });
        }
        Ok(Replayed { state, tree, recent, writer, from, found })
    }

    /// Returns the height directly below the first block in the log.
    fn base(&self) -> Height {
        self.history.base().map_or(Height(0), |base| base.height)
    }

    fn start_in_memory(&self) -> Result<(Block, State), OpenError<H::Error>> {
        if self.base() == Height(0) {
            return Ok((
                self.beginning.block().clone(),
                State::new(genesis_entries(self.beginning.genesis())),
            ));
        }
        let snapshot = self.snapshots()?.into_iter().next().ok_or(OpenError::NoBase(self.base()))?;
        Ok((snapshot.block(), snapshot.load().map_err(OpenError::Base)?))
    }

    /// Ensures that the state stored in the index belongs to a block of the block log's chain (STO-4). If it
    /// does not, the state is rolled back, or reloaded from a snapshot or the genesis.
    ///
    /// The indexed history above that block is removed. The blocks there can be rewound in memory after the
    /// replay, which would leave their history stale.
    fn align_index_with_log(&self, index: &Index) -> Result<IndexFound, OpenError<H::Error>> {
        let log = self.history.height();
        let (shared, found) =
            match index.last_common_block(self.base(), log, |height| self.hash_at(height))? {
                SharedPrefix::UpTo(height) => (Some(height), IndexFound::Empty),
                SharedPrefix::Empty => (None, IndexFound::Empty),
                // After a node has synced from a snapshot, its index ends below the log without being at fault.
                SharedPrefix::Nothing(height) if height < self.base() => (None, IndexFound::Empty),
                SharedPrefix::Nothing(height) if height > log => {
                    (None, IndexFound::Rebuilt { reason: Unusable::Newer { height, log } })
                }
                SharedPrefix::Nothing(height) => {
                    (None, IndexFound::Rebuilt { reason: Unusable::OtherBranch { height } })
                }
            };
        // A checkpoint above the fork point must be rolled back. A lower checkpoint is usable if it is on the
        // chain and is above the pruned range.
        let is_usable = match shared.zip(index.checkpoint()) {
            Some((shared, (height, _))) if height > shared => match self.block_at(shared)? {
                Some(block) => match index.roll_back(&block) {
                    Err(StoreError::Table { .. }) => false,
                    rolled_back => rolled_back?,
                },
                None => false,
            },
            Some((_, (height, hash))) if height >= self.base().max(index.state_base()) => {
                height == Height(0) || mutant!("sto-4-branch") || self.hash_at(height)? == hash
            }
            _ => false,
        };
        if is_usable {
            index.cut_above(Some(index.checkpoint_state().height()))?;
            return Ok(IndexFound::Used { height: index.checkpoint_state().height() });
        }
        if let IndexFound::Rebuilt { reason } = &found {
            self.options.on_discard.report(reason);
        }
        self.rebuild_account_database(index, shared).map(|()| found)
    }

    /// Rebuilds the account database from a snapshot or the genesis. `shared` is the height up to which the
    /// indexed history matches the block log.
    ///
    /// The newest state at or below `shared` is preferred, because the history below it can then be kept.
    /// Otherwise the oldest state is used, because replaying from there regenerates the most history.
    fn rebuild_account_database(
        &self,
        index: &Index,
        shared: Option<Height>,
    ) -> Result<(), OpenError<H::Error>> {
        let genesis = self.beginning.genesis();
        let mut last_error = OpenError::NoBase(self.base());
        let (reached, above): (Vec<_>, Vec<_>) =
            self.snapshots()?.into_iter().partition(|snapshot| Some(snapshot.manifest.height()) <= shared);
        let is_whole = self.base() == Height(0);
        let fallbacks: &[Base] = if is_whole { &[] } else { above.as_slice() };
        for snapshot in reached.iter().rev().chain(fallbacks) {
            let mut update = index.begin_state_replacement();
            match snapshot.write_state_into(&mut update)? {
                Err(error) => last_error = OpenError::Base(error),
                Ok(system) => {
                    index.cut_above(
                        Some(snapshot.manifest.height()).filter(|height| Some(*height) <= shared),
                    )?;
                    return Ok(index.commit_full_state_at(update, &snapshot.block(), system, genesis)?);
                }
            }
        }
        if !is_whole {
            return Err(last_error);
        }
        let mut update = index.begin_state_replacement();
        let entries = genesis_entries(genesis);
        let system = entries.system;
        Index::write_genesis_entries(&mut update, entries)?;
        index.cut_above(shared.and(Some(Height(0))))?;
        Ok(index.commit_full_state_at(update, self.beginning.block(), system, genesis)?)
    }

    /// Schedules a rebuild of old index tables that are missing although they were never pruned. A rebuild
    /// replays blocks from a snapshot or the genesis, so heights below the oldest such starting point are not
    /// scheduled.
    pub(crate) fn schedule_missing_table_rebuild(&self, index: &Index) -> Result<(), OpenError<H::Error>> {
        let Some(floor) = self.options.floor else { return Ok(()) };
        let lowest = match self.base() {
            Height(0) => Some(Height(0)),
            _ => self.snapshots()?.first().map(|snapshot| snapshot.manifest.height()),
        };
        Ok(lowest.map_or(Ok(()), |lowest| index.add_placeholders_down_to(floor.at_least(lowest)))?)
    }

    /// Returns the snapshots that a replay can start from, lowest first. Each is on the log's chain, and the
    /// log has all later blocks.
    pub(crate) fn snapshots(&self) -> Result<Vec<Base>, OpenError<H::Error>> {
        let mut found = Vec::new();
        for snapshot in self.options.all_snapshots() {
            let height = snapshot.manifest.height();
            let hash = snapshot.manifest.hash();
            if (self.base()..=self.history.height()).contains(&height) && self.hash_at(height)? == hash {
                found.push(snapshot);
            }
        }
        found.sort_by_key(|snapshot| snapshot.manifest.height());
        Ok(found)
    }

    /// Returns the hash of the block at `height`. The block must be in the block log, or be the parent of the
    /// log's first block.
    fn hash_at(&self, height: Height) -> Result<BlockHash, OpenError<H::Error>> {
        match self.history.base().filter(|base| base.height == height) {
            Some(base) => Ok(base.hash),
            None if height == Height(0) => Ok(self.beginning.block().hash()),
            None => Ok(self.header_at(height)?.hash()),
        }
    }

    /// Returns the block at `height` from the log, or from a snapshot, in which case it has no transactions.
    fn block_at(&self, height: Height) -> Result<Option<Block>, OpenError<H::Error>> {
        match height {
            Height(0) => Ok(Some(self.beginning.block().clone())),
            _ if height > self.base() => self.read(height).map(Some),
            _ => Ok(self
                .snapshots()?
                .iter()
                .find(|snapshot| snapshot.manifest.height() == height)
                .map(Base::block)),
        }
    }

    fn header_at(&self, height: Height) -> Result<Header, OpenError<H::Error>> {
        if height > self.base() {
            return self
                .history
                .header_at(height)
                .map_err(OpenError::History)?
                .ok_or_else(|| missing_block_error(height));
        }
        // The log lacks these blocks. Their headers came with a snapshot.
        self.options.header_in_snapshots(height).ok_or(OpenError::NoBase(self.base()))
    }

    /// Returns the ancestor hashes of the block at `height` that later blocks can read with `BLOCKHASH`,
    /// oldest first.
    fn ancestor_hashes(
        &self,
        header: &Header,
        height: Height,
    ) -> Result<Vec<BlockHash>, OpenError<H::Error>> {
        let lowest = height.0.saturating_sub(BLOCK_HASHES).saturating_add(1);
        // Take each hash from the child's header, because the genesis block is not in the log.
        let parents = (lowest..height.0).map(|above| Ok(self.header_at(Height(above))?.parent));
        parents.chain((height > Height(0)).then_some(Ok(header.parent))).collect()
    }

    fn read(&self, height: Height) -> Result<Block, OpenError<H::Error>> {
        self.history.block_at(height).map_err(OpenError::History)?.ok_or_else(|| missing_block_error(height))
    }
}

fn missing_block_error<E>(height: Height) -> OpenError<E> {
    OpenError::Broken { height, reason: "it is missing".to_owned() }
}

fn senders_and_bodies(block: &Block) -> impl Iterator<Item = (Address, Body<'_>)> {
    block.transactions.iter().map(|transaction| (transaction.sender(), transaction.body()))
}

/// Executes a stored block on top of `state`, and checks that the receipts are those that the block commits to.
pub(crate) fn replay_block<E>(
    vm: &mut Vm,
    rules: &Rules,
    state: &mut State,
    recent: &Recent,
    block: Block,
) -> Result<Executed, OpenError<E>> {
    let head = recent.head();
    let height = Height(head.height().0 + 1);
    let parent = Parent { hash: head.hash, height: head.height(), ancestors: recent };
    if block.header.parent != parent.hash {
        return Err(OpenError::Broken { height, reason: "its parent is another block".to_owned() });
    }
    let header = block.header;
    let commitment = block.commitment.clone();
    let time = block.time();
    let accepted =
        block.transactions.into_iter().map(|transaction| transaction.accepted_before(rules.genesis));
    let proposal = Proposal {
        time,
        proposer: commitment.proposer,
        fee_recipient: commitment.fee_recipient,
        transactions: accepted.collect(),
    };
    let outcome = execute(vm, rules, &state.view(), &parent, proposal);
    if let Some((transaction, reason)) = outcome.left_out.first() {
        return Err(OpenError::Broken {
            height,
            reason: format!("transaction {}: {reason}", transaction.id()),
        });
    }
    // Receipts can differ while the state is equal. Without this check, the node would index and serve receipts
    // that contradict the block's header.
    if receipts_root(&outcome.receipts) != commitment.receipts_root && !mutant!("gen-20-any-receipts") {
        return Err(OpenError::ReceiptsDiffer(height));
    }
    let transactions = included(&outcome);
    let diff = Arc::new(outcome.diff);
    state.apply(diff.clone());
    let hash = header.hash();
    let receipts = outcome.receipts;
    let payments = outcome.payments;
    Ok(Executed {
        hash,
        header,
        commitment,
        transaction_count: transactions.len(),
        transactions,
        receipts,
        payments,
        diff: Some(diff),
        view: state.view(),
    })
}
