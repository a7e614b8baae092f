//! Keeps the snapshots of `evm_snapshot`.
//!
//! A snapshot has an [`Image`] of the nodes, the gateway's own state, and the wallet's records of this network. Without
//! those records, the wallet would report a rollback after each revert, and refuse to pay.

use std::collections::VecDeque;
use std::path::PathBuf;
use std::rc::Rc;

use synod_api::types::ErrorCode;
use synod_node::test_network::controls::Head;
use synod_testnet::images::Image;
use synod_testnet::network::Testnet;
use synod_testnet::wallet_copy::WalletCopy;

use crate::clock::Clock;
use crate::held::Held;
use crate::request::{Outcome, RpcError};

/// The maximum number of snapshots. Fixtures never release theirs, so the oldest are dropped.
const MAX_COUNT: usize = 1_000;
/// The maximum disk space and memory of all snapshots but the newest, in bytes.
const MAX_BYTES: u64 = 2 << 30;

/// The snapshots that a test may revert to.
#[derive(Default)]
pub(crate) struct Snapshots {
    /// The snapshots, oldest first.
    list: VecDeque<Snapshot>,
    last_id: u64,
    /// The id of the newest snapshot that was dropped to stay within the limits.
    dropped_id: u64,
    /// The nodes as they were last saved or restored. A fixture takes a new snapshot directly after each revert.
    recent: Option<Rc<SavedChain>>,
    /// The files of the chain without blocks, if the gateway has started on it.
    genesis: Option<Rc<SavedFiles>>,
    wallet_paths: Vec<PathBuf>,
    /// The number of copies so far, which names the next one.
    copy_count: u64,
    revert_count: u64,
}

struct Snapshot {
    id: u64,
    files: Rc<SavedFiles>,
    state: SavedState,
}

/// The gateway's own part of a snapshot.
pub(crate) struct SavedState {
    pub(crate) clock: Clock,
    pub(crate) held: Held,
    /// The tests' time when the snapshot was taken, in seconds.
    pub(crate) time: u64,
}

pub(crate) struct SavedFiles {
    pub(crate) chain: Rc<SavedChain>,
    pub(crate) wallet: WalletCopy,
}

pub(crate) struct SavedChain {
    pub(crate) image: Image,
    /// The latest block in the image.
    pub(crate) head: Head,
}

impl Snapshots {
    /// Saves the chain for a reset, if it has no blocks. The caller must hold the network's lock.
    pub(crate) fn new(testnet: &Testnet, wallet_paths: Vec<PathBuf>, head: Head) -> Outcome<Self> {
        let mut snapshots = Self { wallet_paths, ..Self::default() };
        if head.height.0 == 0 {
            let chain = snapshots.save_chain(testnet, head)?;
            snapshots.genesis = Some(snapshots.add_wallet(testnet, chain));
        }
        Ok(snapshots)
    }

    /// Takes a snapshot of `node_count` nodes whose chain ends with `head`, and returns its id.
    pub(crate) fn take(
        &mut self,
        testnet: &Testnet,
        head: Head,
        node_count: usize,
        state: SavedState,
    ) -> Outcome<u64> {
        let chain = match self.recent.clone() {
            Some(chain) if chain.head == head && chain.image.node_count() == node_count => chain,
            _ => {
                let _lock = testnet.lock()?;
                self.save_chain(testnet, head)?
            }
        };
        let files = self.add_wallet(testnet, chain);

        while self.list.len() >= MAX_COUNT || self.bytes() > MAX_BYTES {
            self.dropped_id = self.list.pop_front().map_or(self.dropped_id, |oldest| oldest.id);
        }
        self.last_id += 1;
        self.list.push_back(Snapshot { id: self.last_id, files, state });
        Ok(self.last_id)
    }

    /// Returns the files of a snapshot, or `None` if it never existed or is used up.
    pub(crate) fn files(&self, id: u64) -> Outcome<Option<Rc<SavedFiles>>> {
        if (1..=self.dropped_id).contains(&id) {
            let gib = MAX_BYTES >> 30;
            let message =
                format!("the snapshot is too old: the gateway keeps the last {MAX_COUNT}, up to {gib} GiB");
            return Err(RpcError::new(ErrorCode::LimitExceeded, message));
        }
        Ok(self.list.iter().find(|snapshot| snapshot.id == id).map(|snapshot| Rc::clone(&snapshot.files)))
    }

    /// Returns the files of the chain without blocks.
    pub(crate) fn genesis_files(&self) -> Outcome<Rc<SavedFiles>> {
        let message =
            "the chain had blocks when the gateway started; start a new one with `synod testnet reset`";
        self.genesis.clone().ok_or_else(|| RpcError::new(ErrorCode::Unavailable, message))
    }

    /// Records that `files` were restored, and drops the snapshots from `id` on. Returns the state of the first of them.
    pub(crate) fn note_restored(&mut self, files: &SavedFiles, id: u64) -> Option<SavedState> {
        self.revert_count += 1;
        self.recent = Some(Rc::clone(&files.chain));
        let kept = self.list.partition_point(|snapshot| snapshot.id < id);
        self.list.drain(kept..).next().map(|snapshot| snapshot.state)
    }

    /// Returns the number of reverts and resets so far.
    pub(crate) fn revert_count(&self) -> u64 {
        self.revert_count
    }

    fn save_chain(&mut self, testnet: &Testnet, head: Head) -> Outcome<Rc<SavedChain>> {
        let image = Image::save(testnet.root(), self.next_copy_number())?;
        Ok(Rc::clone(self.recent.insert(Rc::new(SavedChain { image, head }))))
    }

    fn add_wallet(&mut self, testnet: &Testnet, chain: Rc<SavedChain>) -> Rc<SavedFiles> {
        let number = self.next_copy_number();
        Rc::new(SavedFiles { chain, wallet: WalletCopy::save(testnet.root(), number, &self.wallet_paths) })
    }

    fn next_copy_number(&mut self) -> u64 {
        self.copy_count += 1;
        self.copy_count - 1
    }

    /// Returns the size of the snapshots. Neighbours that share an image count it once.
    fn bytes(&self) -> u64 {
        let mut chains: Vec<&Rc<SavedChain>> =
            self.list.iter().map(|snapshot| &snapshot.files.chain).collect();
        chains.dedup_by(|one, other| Rc::ptr_eq(one, other));
        let own_bytes =
            |snapshot: &Snapshot| snapshot.files.wallet.bytes() + snapshot.state.held.bytes() as u64;
        chains.iter().map(|chain| chain.image.bytes()).chain(self.list.iter().map(own_bytes)).sum()
    }
}
