//! Takes a snapshot of the whole network, and returns to a snapshot or to the genesis.

use synod_testnet::wallet_copy::WalletLock;

use crate::request::{Outcome, Request, quantity};
use crate::snapshots::{SavedChain, SavedFiles, SavedState};
use crate::state::Gateway;

impl Gateway {
    /// Takes a snapshot, and returns its id.
    pub(crate) fn take_snapshot(&mut self) -> Outcome {
        let head = self.members.head()?;
        let state =
            SavedState { clock: self.clock, held: self.held.clone(), time: self.clock.current(self.now()) };
        self.snapshots.take(&self.testnet, head, self.members.count(), state).map(quantity)
    }

    /// Reverts to a snapshot, which uses up that snapshot and all later ones. Returns false if there is no such snapshot.
    pub(crate) fn revert(&mut self, request: &Request<'_>) -> Outcome<bool> {
        let id = request.number(0)?;
        let Some(files) = self.snapshots.files(id)? else { return Ok(false) };
        self.restore(&files, &request.method)?;

        let saved = self.snapshots.note_restored(&files, id).expect("the snapshot has its files");
        self.held = saved.held;
        // Like automine, the interval between timestamps is a setting, which anvil keeps at a revert.
        let interval = self.clock.interval;
        self.clock = saved.clock;
        self.clock.interval = interval;
        self.clock.set(saved.time, self.now())?;
        Ok(true)
    }

    /// Reverts the nodes and the wallet to the chain without blocks, and drops all snapshots.
    pub(crate) fn revert_to_genesis(&mut self, method: &str) -> Outcome<()> {
        let files = self.snapshots.genesis_files()?;
        self.restore(&files, method)?;
        self.snapshots.note_restored(&files, 0);
        Ok(())
    }

    fn restore(&mut self, files: &SavedFiles, method: &str) -> Outcome<()> {
        let SavedChain { image, head } = &*files.chain;
        // A wallet command that starts from now on waits, so that it sees both the chain and its records reverted.
        let wallet_lock = WalletLock::try_exclusive(self.testnet.root()).ok();
        // The members would decide a block that they still hold after the revert.
        if self.members.may_hold_undecided_blocks() || *head != self.members.head()? {
            self.watch_feed.before_revert(&mut self.members, method, head.height);
            image.restore(&self.testnet)?;
            self.members.note_restored()?;
            self.watch_feed.after_revert(&mut self.members);
        }
        if let Some(lock) = &wallet_lock {
            files.wallet.restore(lock);
        }
        self.expected_state = None;
        self.filters.note_revert(head.height.0);
        Ok(())
    }
}
