//! Defines the inputs and outputs of starting a consensus protocol.

use std::thread::JoinHandle;

use crossbeam_channel::Sender;
use synod_consensus_core::Status;
use synod_network::NetworkEvents;
use synod_types::{Genesis, Header};
use tokio::sync::watch;
use tokio::task::AbortHandle;

use crate::config::Config;
use crate::driver::answers::{OrderingBackend, RequestProof};
use crate::driver::execution::LedgerCommand;
use crate::driver::shared::NodeHandles;
use crate::driver::storage::stores::Stores;

/// The components needed to start a consensus protocol.
pub(in crate::driver) struct ConsensusParts<'a> {
    pub(in crate::driver) config: &'a Config,
    pub(in crate::driver) genesis: &'a Genesis,
    pub(in crate::driver) shared: &'a NodeHandles,
    pub(in crate::driver) stores: Stores,
    /// Under proof of work, the chain's headers from height 1.
    pub(in crate::driver) headers: Vec<Header>,
    /// The stream of messages and connection events from peers.
    pub(in crate::driver) events: NetworkEvents,
}

/// The handles through which the RPC backend accesses a running consensus protocol.
pub(in crate::driver) struct ConsensusHandles {
    pub(in crate::driver) status: watch::Receiver<Status>,
    /// Requests account proofs from the ledger's thread.
    pub(in crate::driver) prove: RequestProof,
    pub(in crate::driver) rpc_backend: OrderingBackend,
}

/// The threads and tasks of a consensus protocol. They run until the node stops.
pub(in crate::driver) struct ConsensusWorkers {
    pub(in crate::driver) threads: Vec<JoinHandle<()>>,
    /// The tokio tasks, each with a name for log messages.
    pub(in crate::driver) tasks: Vec<(&'static str, AbortHandle)>,
}

/// Returns a callback that requests account proofs from the ledger's thread.
pub(in crate::driver) fn prove_through<T: Send + 'static>(
    commands: Sender<LedgerCommand<T>>,
) -> RequestProof {
    Box::new(move |address, reply| commands.try_send(LedgerCommand::Prove { address, reply }).is_ok())
}
