//! The parts that an ordering starts with, and those that it hands back.

use std::thread::JoinHandle;

use crossbeam_channel::Sender;
use synod_consensus_core::Status;
use synod_types::{Genesis, Header};
use tokio::sync::watch;
use tokio::task::AbortHandle;

use crate::config::Config;
use crate::driver::answers::{OrderingSide, Prove};
use crate::driver::execution::Command;
use crate::driver::shared::Shared;
use crate::driver::storage::stores::Stores;
use crate::network::NetworkEvents;

/// Everything that is needed to start ordering.
pub(in crate::driver) struct Parts<'a> {
    pub(in crate::driver) config: &'a Config,
    pub(in crate::driver) genesis: &'a Genesis,
    pub(in crate::driver) shared: &'a Shared,
    pub(in crate::driver) stores: Stores,
    /// Under proof of work, the chain's headers from height 1.
    pub(in crate::driver) headers: Vec<Header>,
    /// Messages from peers.
    pub(in crate::driver) events: NetworkEvents,
}

/// A running ordering, as the RPC reads it.
pub(in crate::driver) struct Running {
    pub(in crate::driver) status: watch::Receiver<Status>,
    /// Asks the ledger's thread for proofs.
    pub(in crate::driver) prove: Prove,
    pub(in crate::driver) side: OrderingSide,
}

/// An ordering's threads and tasks. They run until the node stops.
pub(in crate::driver) struct Workers {
    pub(in crate::driver) threads: Vec<JoinHandle<()>>,
    /// Each task with its name for the log.
    pub(in crate::driver) tasks: Vec<(&'static str, AbortHandle)>,
}

/// Asks the ledger's thread for a proof.
pub(in crate::driver) fn prove_through<T: Send + 'static>(commands: Sender<Command<T>>) -> Prove {
    Box::new(move |address, reply| commands.try_send(Command::Prove { address, reply }).is_ok())
}
