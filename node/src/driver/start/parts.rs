//! The parts that an ordering starts with, and those that it hands back.

use std::sync::Arc;
use std::thread::JoinHandle;

use crossbeam_channel::Sender;
use synod_consensus_core::agreement::Agreement;
use synod_consensus_core::pow::ProofOfWork;
use synod_consensus_core::{Input, Protocol, Status};
use synod_ledger::Ledger;
use synod_types::genesis::Ordering;
use synod_types::{Genesis, Header};
use tokio::sync::watch;
use tokio::task::AbortHandle;

use super::NodeError;
use super::stores::Stores;
use crate::config::Config;
use crate::driver::answers::{OrderingSide, Prove};
use crate::driver::chain::Chain;
use crate::driver::clock::Clock;
use crate::driver::committee::keys::OwnKeys;
use crate::driver::execution::{Command, Group, LedgerContext};
use crate::driver::intake::Intake;
use crate::driver::ordering::{self, DemandBoard, Inbox, Inputs};
use crate::driver::peers::PeerTable;
use crate::driver::stop::Stop;
use crate::driver::storage::disk::NodeDisk;
use crate::driver::storage::history::SharedBlocks;
use crate::driver::{committee, pow};

use crate::network::{Network, NetworkEvents};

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

/// The handles that most of a node's threads need.
pub(in crate::driver) struct Shared {
    /// The chain as readers see it.
    pub(in crate::driver) chain: Arc<Chain<NodeDisk>>,
    pub(in crate::driver) intake: Intake,
    pub(in crate::driver) network: Network,
    /// The peers' numbers and heights.
    pub(in crate::driver) peers: PeerTable,
    pub(in crate::driver) clock: Clock,
    /// Ends the node.
    pub(in crate::driver) stop: Stop,
}

impl Shared {
    /// The state of the ledger's thread. `answers` is its queue into ordering.
    pub(in crate::driver) fn ledger_context<P: Protocol>(
        &self,
        ledger: Ledger<SharedBlocks<NodeDisk>>,
        answers: Sender<Input<P>>,
    ) -> LedgerContext<NodeDisk, P> {
        LedgerContext {
            ledger,
            chain: Arc::clone(&self.chain),
            intake: self.intake.clone(),
            answers,
            clock: self.clock,
            group: Group::default(),
            tip_log: Default::default(),
        }
    }
}

/// A running ordering, as the RPC reads it.
pub(in crate::driver) struct Running {
    pub(in crate::driver) status: watch::Receiver<Status>,
    /// Asks the ledger's thread for proofs.
    pub(in crate::driver) prove: Prove,
    pub(in crate::driver) side: OrderingSide<NodeDisk>,
}

/// An ordering's threads and tasks. They run until the node stops.
pub(in crate::driver) struct Workers {
    pub(in crate::driver) threads: Vec<JoinHandle<()>>,
    /// Each task with its name for the log.
    pub(in crate::driver) tasks: Vec<(&'static str, AbortHandle)>,
}

/// The queues into ordering. The pool needs them before ordering starts.
pub(super) enum OrderingQueues {
    Pow(Inputs<ProofOfWork>, Inbox<ProofOfWork>),
    Committee(Inputs<Agreement>, Inbox<Agreement>),
}

impl OrderingQueues {
    pub(super) fn new(ordering: Ordering) -> Result<Self, NodeError> {
        match ordering {
            Ordering::Pow => {
                let (inputs, inbox) = ordering::queues();
                Ok(Self::Pow(inputs, inbox))
            }
            Ordering::Pbft
            | Ordering::Paxos
            | Ordering::Zab
            | Ordering::FastPaxos
            | Ordering::Bpcon
            | Ordering::EPaxos => {
                let (inputs, inbox) = ordering::queues();
                Ok(Self::Committee(inputs, inbox))
            }
            unknown => Err(NodeError::Ordering(unknown)),
        }
    }

    pub(super) fn demand(&self) -> DemandBoard {
        match self {
            Self::Pow(inputs, _) => inputs.demand.clone(),
            Self::Committee(inputs, _) => inputs.demand.clone(),
        }
    }

    /// Starts the ordering that reads these queues.
    pub(super) fn start(self, parts: Parts<'_>, keys: OwnKeys) -> Result<(Running, Workers), NodeError> {
        match self {
            Self::Pow(inputs, inbox) => pow::start(parts, inputs, inbox),
            Self::Committee(inputs, inbox) => committee::start(parts, keys, inputs, inbox),
        }
    }
}

/// Asks the ledger's thread for a proof.
pub(in crate::driver) fn prove_through<T: Send + 'static>(commands: Sender<Command<T>>) -> Prove {
    Box::new(move |address, reply| commands.try_send(Command::Prove { address, reply }).is_ok())
}
