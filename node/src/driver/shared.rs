//! Bundles the handles that most of a node's threads need.

use std::sync::Arc;

use crossbeam_channel::Sender;
use synod_consensus_core::{Input, Protocol};
use synod_ledger::Ledger;
use synod_network::Network;

use super::chain::SharedChain;
use super::clock::Clock;
use super::execution::{LedgerContext, UncommittedBlocks};
use super::intake::Intake;
use super::peers::PeerTable;
use super::stop::StopHandle;
use super::storage::block_log::SharedBlocks;
use super::storage::disk::NodeDisk;
use crate::port_mapping::NatStatus;

/// The handles that most of a node's threads need.
pub(super) struct NodeHandles {
    /// The shared read-only view of the chain.
    pub(super) chain: Arc<SharedChain>,
    pub(super) intake: Intake,
    pub(super) network: Network,
    pub(super) nat: NatStatus,
    /// The connected peers' connection numbers and announced heights.
    pub(super) peers: PeerTable,
    pub(super) clock: Clock,
    /// The node's shutdown handle.
    pub(super) stop: StopHandle,
}

impl NodeHandles {
    /// Creates the state of the ledger's thread. `answers` is the queue that carries its results to the
    /// consensus thread.
    pub(super) fn ledger_context<P: Protocol>(
        &self,
        ledger: Ledger<SharedBlocks<NodeDisk>>,
        answers: Sender<Input<P>>,
    ) -> LedgerContext<P> {
        LedgerContext {
            ledger,
            chain: Arc::clone(&self.chain),
            intake: self.intake.clone(),
            answers,
            clock: self.clock,
            uncommitted: UncommittedBlocks::default(),
            tip_log: Default::default(),
        }
    }
}
