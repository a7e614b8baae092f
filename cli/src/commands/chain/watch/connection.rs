//! Selects the node to watch, and finds a node again after a restart or a reset.

use synod_api::codes;
use synod_api::types::StatusView;
use synod_client::Check;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_types::{B256, Height};
use synod_wallet::home::network::Network;
use synod_wallet::names::Names;

use crate::client::locate::read_testnet_endpoints;
use crate::client::{CallError, Node};
use crate::context::{Context, Reading, has_committee};

pub(super) struct Connection {
    pub(super) node: Node,
    /// The result of every verification, if the wallet does not trust the network's genesis.
    pub(super) unpinned: Option<Check>,
    pub(super) network: Network,
    pub(super) has_committee: bool,
    /// True if the node belongs to the test network in the user's home directory.
    pub(super) is_own_test_network: bool,
}

impl Connection {
    pub(super) fn open(context: &Context) -> Outcome<(Self, StatusView)> {
        let Reading { node, status, unpinned } = context.open_reading_at_highest_node()?;
        if !node.verifies_responses() {
            context.checking.require_proof_if_checked(&Check::Skipped)?;
        }
        let connection = Self {
            node,
            unpinned,
            network: Network::from(&status),
            has_committee: has_committee(&status),
            is_own_test_network: testnet_genesis_hash(context) == Some(status.genesis_hash),
        };
        Ok((connection, status))
    }

    /// Connects to a node of the same network, or of the test network that has replaced it. Returns `None` if there
    /// is no such node yet.
    ///
    /// # Errors
    /// Fails if the node now belongs to another network, unless both are test networks and the wallet accepts the new
    /// one. Also fails if waiting cannot help, because the node rejects the token or cannot supply what `--checked` requires.
    pub(super) fn reopen(&self, context: &Context) -> Outcome<Option<Self>> {
        // During a reset, the test network has no addresses, and an unrelated node may listen at the default one.
        let is_chosen_by_default = context.nodes_from_rpc_option()?.is_empty();
        let follows_own = self.is_own_test_network && is_chosen_by_default;
        let is_being_reset = self.is_own_test_network && testnet_genesis_hash(context).is_none();
        if follows_own && is_being_reset {
            return Ok(None);
        }
        let new = match Self::open(context) {
            Ok((new, _)) => new,
            Err(failure) if failure.code() == codes::NOT_CHECKED => return Err(failure),
            Err(failure) if failure.code() == codes::UNAUTHORIZED && !self.is_own_test_network => {
                return Err(failure);
            }
            Err(failure) if failure.code() == codes::WRONG_NETWORK && !follows_own && !is_being_reset => {
                return Err(failure);
            }
            Err(_) => return Ok(None),
        };
        if new.network.genesis_hash == self.network.genesis_hash {
            return Ok(Some(Self { is_own_test_network: self.is_own_test_network, ..new }));
        }
        if follows_own && !new.is_own_test_network {
            return Ok(None);
        }
        if self.network.testnet && new.network.testnet {
            return Ok(Some(new));
        }
        Err(other_network_failure(&new.node)
            .hint("check --rpc and SYNOD_RPC; to watch that network, run the command again"))
    }

    /// Switches to the known node with the highest block, and returns true if that is another node.
    pub(super) fn switch_to_highest_node(&mut self, status: &StatusView) -> bool {
        let before = self.node.url().clone();
        self.node.use_all_nodes_and_read_from_highest(&mut status.clone());
        *self.node.url() != before
    }

    /// Starts to verify a committee's responses, if the user has accepted its genesis since the last call.
    pub(super) fn start_verifying_if_trusted(&mut self, context: &Context) {
        if self.unpinned.is_some()
            && self.has_committee
            && let Ok((new, _)) = Self::open(context)
            && new.unpinned.is_none()
            && new.network == self.network
            && new.node.url() == self.node.url()
        {
            *self = new;
        }
    }

    /// Returns the node's status, if the node still serves the same chain.
    pub(super) fn status(&self) -> Result<StatusView, CallError> {
        let status = self.node.status()?;
        if status.genesis_hash != self.network.genesis_hash {
            return Err(CallError::Silent(other_network_failure(&self.node)));
        }
        if !status.serves_chain() {
            let reason = status.reason.as_deref().unwrap_or("it has just started");
            return Err(CallError::Silent(Failure::failed(
                codes::NOT_READY,
                format!("the node is not ready: {reason}"),
            )));
        }
        Ok(status)
    }

    /// Returns the height up to which blocks are read. A committee certifies a block within milliseconds, and only
    /// then can its transactions be verified.
    pub(super) fn readable_height(&self, status: &StatusView) -> Height {
        if self.has_committee { status.settled_height } else { status.head.height }
    }

    /// Returns the wallet's current names, which include the contracts that were deployed since the last call.
    pub(super) fn names(&self, context: &Context) -> Outcome<Names> {
        Ok(Names::on(context.home()?, &self.network))
    }
}

fn testnet_genesis_hash(context: &Context) -> Option<B256> {
    read_testnet_endpoints(&context.home().ok()?).ok()??.genesis_hash.parse().ok()
}

fn other_network_failure(node: &Node) -> Failure {
    let message = format!("the node at {} now belongs to another network", node.url());
    Failure::new(Exit::Verification, codes::WRONG_NETWORK, message)
}
