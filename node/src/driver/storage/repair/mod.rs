//! Repairs a block log that is damaged in its middle. Under proof of work the node first repairs the log from
//! peers, as described here. A committee's node has a shorter way ([`cut`]).
//!
//! During the repair the node neither serves nor takes blocks. The RPC answers `not_ready` with a sentence
//! that says how far the repair is and what it waits for. `/ready` answers 503 with the same sentence. Peers
//! that ask for blocks are told that there are none. The repair ends when the log is whole. As long as no
//! peer has the lost blocks, it keeps asking, and tells the operator what to do.
//!
//! [`search`] finds out which blocks are lost and which peers to ask; [`walk`] gets the lost blocks' hashes
//! from headers. The fetched blocks are written back in place if the frames' chain of hashes confirms every
//! byte. It cannot if a lost frame held a block that had left the chain, since no peer has such a block any
//! more. The chain is then copied into a new folder, which replaces the old one
//! (`synod_ledger::log::blocks`).

mod backend;
pub(in crate::driver) mod cut;
mod search;
mod walk;

use std::sync::Arc;
use std::time::{Duration, Instant};

use prometheus_client::registry::Registry;
use synod_consensus_core::pow::{Message, Rules};
use synod_ledger::disk::RealFolders;
use synod_ledger::execution::genesis_block;
use synod_ledger::log::LogOptions;
use synod_ledger::log::blocks::{DamagedBlockLog, Tip, begin_copy, replace_by_copy};
use synod_types::Height;
use tokio::sync::watch;

use super::disk::{NodeDisk, open_disk};
use crate::driver::start::{NodeError, Opening};
use crate::driver::storage::history::BLOCKS;
use crate::network::{self, Class, Demerit, Network, NetworkEvent, Verdict};
use crate::rpc::RpcServer;
use crate::web::{Readiness, ReadyView};
pub(in crate::driver) use backend::RepairBackend;
use search::{Held, Search};

/// How often timeouts are checked.
const TICK: Duration = Duration::from_millis(250);
/// Progress is logged at most this often.
const LOG_PAUSE: Duration = Duration::from_secs(5);

/// Everything that a repair needs.
pub(in crate::driver) struct Repair<'a> {
    pub(in crate::driver) opening: Opening<'a>,
    /// For the files that it writes.
    pub(in crate::driver) options: LogOptions,
}

impl Repair<'_> {
    /// Repairs the log. After this it opens whole.
    ///
    /// # Errors
    /// The disk or a listener failed. Peers cannot cause an error: the repair waits.
    pub(in crate::driver) async fn run(self, mut log: DamagedBlockLog<NodeDisk>) -> Result<(), NodeError> {
        for lost in log.lost() {
            let (segment, byte) = lost.at;
            tracing::error!(
                segment, byte, frames = lost.frames, after = ?lost.after.map(|tip| tip.height),
                "the block log is damaged in its middle: the node serves no blocks until it is repaired from \
                 peers"
            );
        }
        let Opening { config, home, genesis, web, .. } = self.opening;
        home.write_pid()?;
        let limit = Rules::new(&genesis.pow, &genesis_block(genesis).header)?.limit();
        let mut search = Search::new(log.tip(), limit, &log);
        let (sentence, said) = watch::channel(self.sentence(&search));
        let mut registry = Registry::default();
        let (network, mut events) = network::start(self.opening.network()?, &mut registry).await?;
        let (name, network_too) = (network.name(), Some(network.clone()));
        let backend = Arc::new(RepairBackend::new(config, genesis, name, network_too, said.clone()));
        let rpc = RpcServer::start(self.opening.rpc(), backend).await?;
        let readiness: Readiness = Arc::new(move || ReadyView::not_yet(said.borrow().clone()));
        web.show(Arc::new(registry), readiness);

        let (mut ticks, mut logged) = (tokio::time::interval(TICK), None::<Instant>);
        while !search.is_complete() {
            let now = tokio::select! {
                event = events.recv() => {
                    let Some(event) = event else { return Err(NodeError::Damaged("the network ended".to_owned())) };
                    take(&mut search, &log, &network, event);
                    Instant::now()
                }
                _ = ticks.tick() => {
                    let now = Instant::now();
                    search.tick(&log, now);
                    now
                }
            };
            if search.is_too_much() {
                let hint = "too many blocks are lost for a repair: remove blocks/ and index/, and the node \
                            syncs the whole chain again";
                return Err(NodeError::Damaged(hint.to_owned()));
            }
            for (peer, demerit) in search.take_blamed() {
                tracing::warn!(%peer, ?demerit, "a peer gave a wrong answer or none during the repair");
                network.demote(peer, demerit);
            }
            for (peer, message) in search.take_outgoing() {
                // A message that a full queue drops is sent again after its timeout.
                network.send(peer, Class::Vote, message.to_bytes().into());
            }
            let changed = sentence.send_if_modified(|said| {
                let now = self.sentence(&search);
                let changed = *said != now;
                *said = now;
                changed
            });
            if changed && logged.is_none_or(|at| now.duration_since(at) >= LOG_PAUSE) {
                logged = Some(now);
                tracing::warn!("{}", *sentence.borrow());
            }
        }
        network.shutdown().await;
        rpc.stop().await;
        if log.repair_in_place(search.fetched())? {
            tracing::warn!(fetched = search.fetched().len(), "the block log was repaired in place");
            return Ok(());
        }
        self.replace(log, &search)
    }

    /// How far the repair is. If it depends on the operator, the sentence also says what to do.
    fn sentence(&self, search: &Search) -> String {
        let said = search.sentence();
        if search.needs_help() { format!("{said}. {}", self.choice()) } else { said }
    }

    fn choice(&self) -> String {
        let start = match self.opening.genesis.testnet {
            true => "start another node that has the chain (on a local network: `synod testnet start`)",
            false => "start another node that has the chain",
        };
        let add = match self.opening.config.p2p.peers.len() {
            0 => {
                "name one in p2p.peers of node.toml or with --peer (there is none yet) and restart this node"
                    .to_owned()
            }
            peers => format!(
                "add one to the {peers} in p2p.peers of node.toml, or with --peer, and restart this node"
            ),
        };
        format!(
            "Either {start}, or {add}, or, if there is no such node, stop this one and delete blocks/ and \
             index/ in its folder: it then syncs the whole chain again. Blocks that no other node has are \
             then lost, with the payments and rewards in them (without any other node: the whole chain). \
             Keys, wallets and node.toml stay"
        )
    }

    /// Copies the chain, and replaces the damaged log with the copy.
    fn replace(&self, log: DamagedBlockLog<NodeDisk>, search: &Search) -> Result<(), NodeError> {
        let home = RealFolders(self.opening.config.folder.clone());
        let copy = self.opening.config.folder.join(begin_copy(&home, BLOCKS)?);
        let disk = open_disk(&copy, self.opening.config.storage.sync)?;
        log.copy_chain(disk, self.options, search.fetched())?;
        drop(log);
        replace_by_copy(&home, BLOCKS)?;
        tracing::warn!(
            fetched = search.fetched().len(),
            "the block log was written again, without the blocks that had left the chain; the damaged one is \
             removed once the new one opens whole"
        );
        Ok(())
    }
}

fn take(search: &mut Search, log: &DamagedBlockLog<NodeDisk>, network: &Network, event: NetworkEvent) {
    let now = Instant::now();
    match event {
        NetworkEvent::Connected { peer, address, .. } => {
            tracing::info!(%peer, %address, "peer connected");
            search.connected(peer, log, now);
        }
        NetworkEvent::Disconnected { peer } => search.disconnected(peer, log, now),
        NetworkEvent::Message { from, data } => match Message::from_bytes(&data) {
            Ok(message) => search.message(from, message, log, now),
            Err(error) => {
                tracing::warn!(peer = %from, %error, "malformed message");
                network.demote(from, Demerit::Invalid);
            }
        },
        // Without the chain nothing can be judged.
        NetworkEvent::Gossip { id, .. } => network.report(id, Verdict::Ignore),
        NetworkEvent::Request { reply, .. } => reply.refuse(),
    }
}

impl Held for DamagedBlockLog<NodeDisk> {
    fn first_lost(&self, from: Tip) -> Option<Tip> {
        DamagedBlockLog::first_lost(self, from)
    }

    fn kept_below(&self, height: Height) -> Option<Tip> {
        self.lost()
            .iter()
            .filter_map(|lost| lost.after)
            .filter(|tip| tip.height < height)
            .max_by_key(|tip| tip.height)
    }
}
