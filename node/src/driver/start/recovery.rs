//! Opens the ledger at startup, first fetching from peers any required data that the data directory has lost.

use std::collections::BTreeSet;
use std::sync::Arc;

use synod_ledger::execution::genesis_block;
use synod_ledger::snapshot::SnapshotError;
use synod_ledger::{BlockHistory, LoggedHistory, OpenError};
use synod_network::KeyProof;
use synod_types::{Header, Height};

use super::{Startup, waiting};
use crate::driver::committee::seat::keys::OwnKeys;
use crate::driver::error::NodeError;
use crate::driver::maintenance::peers::RepairClient;
use crate::driver::maintenance::segment;
use crate::driver::storage::block_log::SharedBlocks;
use crate::driver::storage::headers;
use crate::driver::storage::jobs::JobError;
use crate::driver::storage::moved_log::plan_move;
use crate::driver::storage::stores::{self, Stores};

impl Startup<'_> {
    /// Opens the block log and rebuilds the state. Under proof of work it also returns the chain's headers.
    pub(super) async fn open_ledger(&self, keys: &OwnKeys) -> Result<(Stores, Vec<Header>), NodeError> {
        let Self { config, genesis, stop, progress, .. } = self;
        let mut repaired = BTreeSet::new();
        let mut may_move = !config.p2p.peers.is_empty() || genesis.members.len() > 1;
        loop {
            let log = self.context().block_log(progress)?;
            let sealed = Arc::clone(log.sealed().expect("a node's block log seals its segments"));
            let heights = log.heights();
            progress.report("opening the ledger");
            let error = match stores::replay(config, genesis, log, stop, progress.replay_callback()) {
                Ok(stores) => match self.headers(&stores, keys).await {
                    Ok(headers) => {
                        progress.report("connecting to peers");
                        return Ok((stores, headers));
                    }
                    Err(error) => error,
                },
                Err(error) => error,
            };
            // Opening failed. Try each remedy only once: repair a damaged segment, or else sync again from
            // peers.
            let suspect = sealed.take_suspect().filter(|segment| repaired.insert(*segment));
            drop(sealed);
            let lacks_state = matches!(error, NodeError::Ledger(OpenError::NoBase(_) | OpenError::Base(_)))
                && !matches!(error, NodeError::Ledger(OpenError::Base(SnapshotError::Disk(_))));
            match suspect {
                Some(segment) => self.repair_segment(segment, keys).await?,
                None if lacks_state && std::mem::take(&mut may_move) => {
                    tracing::error!("no intact snapshot matches the block log: the node syncs again");
                    let [base, tip] =
                        [heights.start, heights.end].map(|next| Height(next.0.saturating_sub(1)));
                    plan_move(&config.folder, base, tip)?;
                }
                None => return Err(error),
            }
        }
    }

    async fn repair_segment(&self, number: u32, keys: &OwnKeys) -> Result<(), NodeError> {
        let config = self.config.clone();
        let genesis = self.genesis.clone();
        let blocks =
            SharedBlocks::new(LoggedHistory::new(self.context().block_log(&self.progress)?, &genesis));
        self.repair_from_peers(keys, move |peers| {
            segment::repair(&config, &genesis, &blocks, number, peers).map(drop)
        })
        .await
    }

    /// Returns all headers from height 1 under proof of work, fetching lost headers from peers. Returns no
    /// headers under a committee.
    async fn headers(&self, stores: &Stores, keys: &OwnKeys) -> Result<Vec<Header>, NodeError> {
        let blocks = &stores.blocks;
        let folder = &self.config.folder;
        if self.genesis.ordering.has_committee() {
            return Ok(Vec::new());
        }
        let Some(base) = blocks.base() else { return blocks.headers().map_err(NodeError::Headers) };
        loop {
            let (removed, stored) = headers::read(folder, base, |height| blocks.header_at(height).ok()?);
            if headers::end_at(&removed, base) {
                headers::write(folder, stored as u64, &removed[stored..])?;
                return blocks.headers_after(removed).map_err(NodeError::Headers);
            }
            let folder = folder.clone();
            let genesis = genesis_block(&self.genesis).hash();
            let fetch = move |peers: &RepairClient| {
                let lost = "the headers of its pruned blocks are lost, and no connected peer has sent them";
                Ok(headers::write(&folder, 0, &peers.headers(genesis, base).ok_or(lost)?)?)
            };
            self.repair_from_peers(keys, fetch).await?;
        }
    }

    async fn repair_from_peers(
        &self,
        keys: &OwnKeys,
        attempt: impl Fn(&RepairClient) -> Result<(), JobError> + Send + Sync + 'static,
    ) -> Result<(), NodeError> {
        let mut settings = self.context().network()?;
        settings.door.pass = KeyProof::new(settings.genesis, settings.key.name(), &keys.advertised());
        Box::pin(waiting::repair_before_start(self.context(), settings, Arc::new(attempt))).await?;
        self.web.show(Arc::default(), self.progress.readiness());
        Ok(())
    }
}
