//! The context that is passed to every command. It provides the output, the home directory and the node to
//! query.

use std::fs::File;
use std::io::{BufRead, IsTerminal, Write};
use std::path::PathBuf;
use std::sync::OnceLock;
use std::time::Duration;

use synod_api::client::{Credentials, Url};
use synod_api::codes;
use synod_api::types::StatusView;
use synod_client::Check;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_files::wallet_lock;
use synod_types::{B256, Genesis};
use synod_wallet::home::Home;
use synod_wallet::home::network::{Network, Pin, Pinned, proven_folder, root_of_trust};
use synod_wallet::keys::keystore::Keystore;
use synod_wallet::names::Names;
use synod_wallet::payments::alerts;
use synod_wallet::session::fetch_verified_genesis;
use synod_wallet::session::query_budget::QueryBudget;
pub(crate) use synod_wallet::session::{Session, has_committee};

use crate::client::access::Access;
use crate::client::checks::Checking;
use crate::client::local_node::{LocalNode, switch_network_command};
use crate::client::locate::{Endpoints, Located, first_listening, locate_all, read_testnet_endpoints};
use crate::client::{CallError, Node};
use crate::output::Output;

/// The timeout for a node's status response, after which the next node is tried.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The global options and environment of one CLI invocation.
#[derive(Debug)]
pub(crate) struct Context {
    /// The writer for results, warnings and errors.
    pub(crate) output: Output,
    /// Tokens and certificates for the nodes.
    pub(crate) access: Access,
    /// Whether the nodes' responses must be verified with proofs.
    pub(crate) checking: Checking,
    rpc: Vec<String>,
    /// False if the command examines the nodes themselves, and so must not query a test network's gateway.
    prefers_gateway: bool,
    /// Keeps a test network from saving or restoring the wallet's records, from the first session until the command ends.
    wallet_lock: OnceLock<Option<File>>,
}

/// A node that has responded to a status request. It may belong to any network.
#[derive(Debug)]
pub(crate) struct RespondingNode {
    /// The RPC client for the node.
    pub(crate) node: Node,
    /// The node's response to `synod_status`.
    pub(crate) status: StatusView,
    /// The genesis hash that the client expected, if the node responded at an address of the local test
    /// network but belongs to a different network. `None` otherwise.
    own_genesis: Option<String>,
}

/// A node selected for a read-only command.
pub(crate) struct Reading {
    pub(crate) node: Node,
    pub(crate) status: StatusView,
    /// The "not verified" result to report for every response, if the wallet has no network yet. Responses cannot
    /// be verified without a trusted genesis hash.
    pub(crate) unpinned: Option<Check>,
}

impl RespondingNode {
    /// Fetches the genesis document of the node's network.
    ///
    /// # Errors
    /// Fails if the document cannot be read, or does not match the genesis hash in the node's status.
    pub(crate) fn genesis(&self) -> Outcome<Genesis> {
        fetch_verified_genesis(&self.node, self.status.genesis_hash)
    }

    /// Returns an error if this node uses an address of the local test network but belongs to a different
    /// network.
    fn foreign_network_error(&self) -> Option<Failure> {
        let own = self.own_genesis.as_ref()?;
        let url = self.node.url();
        let network = Network::from(&self.status);
        let message = format!(
            "{url} is an address of your own test network, but another network answers there: {}",
            network.title()
        );
        let switch = switch_network_command(network.genesis_hash, None);
        let hint = if LocalNode::of(network.genesis_hash).is_some() {
            format!(
                "you have set up a node of that network; switch the wallet to it with `{switch}`, or return to the \
                 test network with `synod testnet up`"
            )
        } else {
            format!(
                "start your own network with `synod testnet up`, which finds free ports; to use the other one: {switch}"
            )
        };
        let details = serde_json::json!({"own": own, "node": network.genesis_hash.to_string()});
        Some(Failure::new(Exit::Verification, codes::WRONG_NETWORK, message).hint(hint).details(details))
    }
}

impl Context {
    /// Creates a context that queries the first listening node in `rpc`. If `rpc` is empty, [`locate_all`]
    /// chooses a default.
    pub(crate) fn new(output: Output, rpc: Vec<String>, access: Access, checking: Checking) -> Self {
        Self { output, access, checking, rpc, prefers_gateway: true, wallet_lock: OnceLock::new() }
    }

    /// Returns a context that queries a test network's nodes directly, even if the network has a gateway.
    pub(crate) fn bypassing_gateway(self) -> Self {
        Self { prefers_gateway: false, ..self }
    }

    /// Returns the gateway of the local test network, if the network has one.
    ///
    /// # Errors
    /// Fails if `endpoints.json` is damaged.
    pub(crate) fn testnet_gateway(&self) -> Outcome<Option<Located>> {
        Ok(self.own_testnet()?.and_then(|own| own.gateway()))
    }

    /// Returns the nodes that may be queried, in order of preference. The gateway of the local test network precedes its
    /// nodes, because a payment at a node's own port would ignore the tests' time and automine.
    fn candidates(&self) -> Outcome<Vec<Located>> {
        let mut candidates = locate_all(&self.rpc, &self.home()?, &self.access)?;
        let names_no_node = self.rpc.iter().all(String::is_empty);
        if self.prefers_gateway
            && names_no_node
            && let Some(gateway) = self.testnet_gateway()?
        {
            candidates.insert(0, gateway);
        }
        Ok(candidates)
    }

    /// Returns the token for the node whose URLs `is_node` accepts. A token in `--rpc` precedes the token file.
    ///
    /// # Errors
    /// Fails if the token file is unreadable or invalid.
    pub(crate) fn token_for(&self, is_node: impl Fn(&Url) -> bool) -> Outcome<Option<Credentials>> {
        let urls = self.rpc.iter().filter_map(|text| Url::parse(text).ok());
        match urls.filter(&is_node).find_map(|url| url.credentials().cloned()) {
            Some(token) => Ok(Some(token)),
            None => self.access.token_for(is_node),
        }
    }

    /// Returns a context with muted output, for running a nested command against the node at `rpc`.
    pub(crate) fn nested_for_node(&self, rpc: String) -> Self {
        Self::new(self.output.muted(), vec![rpc], self.access.clone(), self.checking)
    }

    /// Returns Synod's home directory.
    ///
    /// # Errors
    /// Fails if neither `SYNOD_HOME` nor `HOME` is set.
    pub(crate) fn home(&self) -> Outcome<Home> {
        Home::locate()
    }

    /// Returns the wallet's directory.
    ///
    /// # Errors
    /// Fails if [`Context::home`] fails.
    pub(crate) fn wallet_directory(&self) -> Outcome<PathBuf> {
        Ok(self.home()?.wallet())
    }

    /// Returns the wallet's keystore.
    ///
    /// # Errors
    /// Fails if [`Context::home`] fails.
    pub(crate) fn keystore(&self) -> Outcome<Keystore> {
        Ok(Keystore::new(&self.wallet_directory()?))
    }

    /// Returns a client for the preferred node, without checking that the node responds, or to which network it
    /// belongs. To show a chain's data, use [`Self::node_of_wallet_network`].
    ///
    /// # Errors
    /// Fails if the node's address is invalid.
    pub(crate) fn node(&self) -> Outcome<Node> {
        Ok(Node::new(first_listening(self.candidates()?)))
    }

    /// Returns clients for all candidate nodes in order of preference, whether or not they respond.
    ///
    /// # Errors
    /// Fails if an address is invalid.
    pub(crate) fn nodes(&self) -> Outcome<Vec<Node>> {
        Ok(self.candidates()?.into_iter().map(Node::new).collect())
    }

    /// Returns the nodes specified by `--rpc` or `SYNOD_RPC`, or an empty list if neither is set.
    ///
    /// # Errors
    /// Fails if [`Context::nodes`] fails.
    pub(crate) fn nodes_from_rpc_option(&self) -> Outcome<Vec<Node>> {
        if self.rpc.iter().all(String::is_empty) { Ok(Vec::new()) } else { self.nodes() }
    }

    /// Returns a node that responds, with its status. Another test network on this machine may be using the
    /// ports of the user's own test network. Among those ports, a node with the genesis hash of the user's
    /// own network is therefore preferred.
    ///
    /// # Errors
    /// Fails if no node responds.
    pub(crate) fn responding_node(&self) -> Outcome<RespondingNode> {
        let (node, status) = self.first_responding_node()?;
        let Some(own) = self.own_testnet()?.filter(|own| own.has_node_at(node.url())) else {
            return Ok(RespondingNode { node, status, own_genesis: None });
        };
        let is_own = |status: &StatusView| status.genesis_hash.to_string() == own.genesis_hash;
        if !is_own(&status) {
            for other in self.nodes()?.into_iter().filter(|other| other.url() != node.url()) {
                if let Some(status) = other.status().ok().filter(&is_own) {
                    return Ok(RespondingNode { node: other, status, own_genesis: None });
                }
            }
        }
        let own_genesis = (!is_own(&status)).then_some(own.genesis_hash);
        Ok(RespondingNode { node, status, own_genesis })
    }

    /// Returns a responding node of the wallet's network, or of any network if the wallet has none yet. Unlike
    /// [`Self::session`], this method never saves a genesis hash.
    ///
    /// # Errors
    /// Fails if no node responds, or if the node belongs to a different network.
    pub(crate) fn node_of_wallet_network(&self) -> Outcome<RespondingNode> {
        let responding = self.prefer_node_on_pinned_network(self.responding_node()?)?;
        self.require_wallet_network(&responding)?;
        Ok(responding)
    }

    /// Returns a warning if the node belongs to another network than the wallet. Commands that diagnose a node
    /// still run, because an operator needs them before switching the wallet.
    pub(crate) fn other_network_warning(&self, responding: &RespondingNode) -> Option<String> {
        let failure = self.require_wallet_network(responding).err()?;
        Some(match failure.next_step() {
            Some(hint) => format!("{failure}; {hint}"),
            None => failure.to_string(),
        })
    }

    fn require_wallet_network(&self, responding: &RespondingNode) -> Outcome<()> {
        // Another network may use the test network's address if the user has explicitly accepted its genesis hash.
        if let Some(error) = responding.foreign_network_error()
            && self.pinned_genesis_hash() != Some(responding.status.genesis_hash)
        {
            return Err(error);
        }
        let local = self.own_testnet()?.map(|own| own.genesis_hash);
        Pin::new(&self.wallet_directory()?).check(&Network::from(&responding.status), local.as_deref())
    }

    /// Returns the addresses of the local test network. A damaged file is ignored if the user has named a node.
    fn own_testnet(&self) -> Outcome<Option<Endpoints>> {
        match read_testnet_endpoints(&self.home()?) {
            Err(_) if !self.rpc.iter().all(String::is_empty) => Ok(None),
            endpoints => endpoints,
        }
    }

    /// Returns the status of each responding node of the local test network. The list is empty if `status`
    /// comes from a different network.
    ///
    /// # Errors
    /// Fails if `endpoints.json` is damaged.
    pub(crate) fn testnet_statuses(&self, status: &StatusView) -> Outcome<Vec<StatusView>> {
        let home = self.home()?;
        let genesis = status.genesis_hash.to_string();
        if read_testnet_endpoints(&home)?.is_none_or(|own| own.genesis_hash != genesis) {
            return Ok(Vec::new());
        }
        let nodes = locate_all(&[], &home, &self.access)?;
        // Query in parallel, because each node that hangs costs a full timeout.
        let statuses = std::thread::scope(|scope| {
            let ask = |node: Located| scope.spawn(move || Node::new(node).status().ok());
            let asked: Vec<_> = nodes.into_iter().map(ask).collect();
            asked.into_iter().filter_map(|thread| thread.join().ok().flatten()).collect::<Vec<_>>()
        });
        Ok(statuses.into_iter().filter(|other| other.genesis_hash == status.genesis_hash).collect())
    }

    /// Returns the preferred node and its status. Falls back to the other nodes if the token or certificate
    /// is not accepted, or if the node accepts the connection but never responds, as a suspended process
    /// does.
    fn first_responding_node(&self) -> Outcome<(Node, StatusView)> {
        let node = self.node()?;
        let others: Vec<Node> = self.nodes()?.into_iter().filter(|other| other.url() != node.url()).collect();
        if others.is_empty() {
            let status = node.status()?;
            return Ok((node, status));
        }
        let failure = match node.status_within(TIMEOUT) {
            Err(CallError::Silent(failure) | CallError::Denied(failure)) => failure,
            answer => {
                let status = answer?;
                return Ok((node, status));
            }
        };
        let ask = |node: Node| node.status_within(TIMEOUT).ok().map(|status| (node, status));
        others.into_iter().find_map(ask).ok_or(failure)
    }

    /// Opens a wallet session with a responding node of the wallet's network. On first use, the wallet saves
    /// the node's genesis hash, which identifies its network from then on.
    ///
    /// # Errors
    /// Fails if no node responds, or if the node belongs to a different network.
    pub(crate) fn session(&self) -> Outcome<Session> {
        self.lock_wallet_records()?;
        self.read_only_session()
    }

    /// Keeps the local test network from saving or restoring the wallet's records until the command ends.
    ///
    /// # Errors
    /// Fails if the home directory is unknown.
    pub(crate) fn lock_wallet_records(&self) -> Outcome<()> {
        let testnet = self.home()?.testnet();
        self.wallet_lock.get_or_init(|| wallet_lock::shared(&testnet));
        Ok(())
    }

    /// Opens a session like [`Self::session`], for a command that changes no payment record. It does not keep a test
    /// network from saving or restoring those records.
    ///
    /// # Errors
    /// Fails if no node responds, or if the node belongs to a different network.
    pub(crate) fn read_only_session(&self) -> Outcome<Session> {
        let home = self.home()?;
        let pin = Pin::new(&home.wallet());
        let RespondingNode { node, mut status, .. } = self.node_of_wallet_network()?;
        let mut node = self.start_verification(node, &mut status)?;
        if self.nodes_from_rpc_option()?.len() > 1 {
            node.use_all_nodes_and_read_from_highest(&mut status);
        }
        let network = Network::from(&status);
        let local = self.own_testnet()?.map(|own| own.genesis_hash);
        // Without the genesis document, the chain id is an unverified claim, so it must not become the first
        // pin.
        let may_pin = node.require_genesis_if_verifying().is_ok() || pin.read()?.is_some();
        if may_pin && pin.check_or_pin(&network, local.as_deref())? == Pinned::Renewed {
            self.output
                .note(format_args!("the local network was reset; the wallet now uses {}", network.title()));
        }
        if !node.verifies_responses() {
            self.checking.require_proof_if_checked(&Check::Skipped)?;
        }
        if !has_committee(&status) {
            crate::notices::warn_of_new_reorganisations(&node, &status, &home);
            if let Some(warning) = crate::notices::low_work_warning(&status) {
                node.warn(warning);
            }
        }
        let find_alerts = if has_committee(&status) {
            alerts::executed_rejection_warnings
        } else {
            alerts::dropped_payment_warnings
        };
        // A node that fails here must not stop a command that other nodes can serve.
        for warning in find_alerts(&node, &home.wallet(), &network).unwrap_or_default() {
            node.warn(warning);
        }
        let decimals = (self.checking != Checking::Off).then(|| proven_folder(&home, network.genesis_hash));
        let names = Names::on(home, &network);
        Ok(Session { node, status, network, names, questions: QueryBudget::default(), decimals })
    }

    /// Selects a node for a read-only command, as [`Self::node_of_wallet_network`] does. Responses are verified only
    /// if the wallet has already saved that network's genesis hash as trusted, or if the network is the user's own
    /// test network.
    ///
    /// # Errors
    /// Fails if no node responds, or if the node belongs to a different network.
    pub(crate) fn open_reading(&self) -> Outcome<Reading> {
        let RespondingNode { node, mut status, .. } = self.node_of_wallet_network()?;
        for warning in crate::notices::settlement_warnings(&status) {
            // The client has no observer yet, so it only stores the warning for the JSON result.
            node.warn(warning.clone());
            self.output.warning(warning);
        }
        let is_trusted =
            self.pinned_genesis_hash() == Some(status.genesis_hash) || self.would_adopt_testnet(&status);
        let (node, unpinned) = if self.checking == Checking::Off {
            (node, None)
        } else if is_trusted {
            (self.start_verification(node, &mut status)?, None)
        } else {
            let reason = "the wallet has no network yet; pin one with `synod wallet network --accept HASH`";
            (node, has_committee(&status).then_some(reason))
        };
        let unpinned = unpinned.map(|reason| Check::Unproven(reason.to_owned()));
        if let Some(Err(failure)) =
            unpinned.as_ref().map(|check| self.checking.require_proof_if_checked(check))
        {
            return Err(failure.hint("take the genesis hash from a source that you trust, and run `synod wallet network --accept HASH`"));
        }
        Ok(Reading { node, status, unpinned })
    }

    /// Selects a node as [`Self::open_reading`] does, but prefers the node of `--rpc` that has the highest block.
    pub(crate) fn open_reading_at_highest_node(&self) -> Outcome<Reading> {
        let mut reading = self.open_reading()?;
        if self.rpc.len() > 1 {
            reading.node.use_all_nodes_and_read_from_highest(&mut reading.status);
        }
        Ok(reading)
    }

    /// Runs a command that only reads. If the node lacks the data, tries the other nodes of `--rpc` that belong
    /// to the same network. If all lack it, returns the first error.
    pub(crate) fn read_with_node_fallback(&self, read: impl Fn(&Self) -> Outcome<()>) -> Outcome<()> {
        let lacks_data = |failure: &Failure| {
            matches!(failure.code(), codes::NOT_FOUND | codes::PRUNED | codes::NOT_CHECKED)
        };
        let failure = match read(self) {
            Err(failure) if lacks_data(&failure) && self.rpc.len() > 1 => failure,
            result => return result,
        };
        let network = self.node_of_wallet_network()?.status.genesis_hash;
        for url in &self.rpc {
            let other = Self::new(self.output, vec![url.clone()], self.access.clone(), self.checking);
            if !other.node()?.status_within(TIMEOUT).is_ok_and(|status| status.genesis_hash == network) {
                continue;
            }
            match read(&other) {
                Err(failure) if failure.code() != codes::REPLACED => {}
                result => return result,
            }
        }
        Err(failure)
    }

    /// Returns true if `status` is from the user's own test network, and the wallet is not bound to a real network.
    /// The test network's genesis hash comes from a local file, so it needs no confirmation.
    fn would_adopt_testnet(&self, status: &StatusView) -> bool {
        let Ok(home) = self.home() else { return false };
        let Ok(Some(own)) = read_testnet_endpoints(&home) else { return false };
        let Ok(pinned) = Pin::new(&home.wallet()).read() else { return false };
        own.genesis_hash == status.genesis_hash.to_string() && pinned.is_none_or(|network| network.testnet)
    }

    fn pinned_genesis_hash(&self) -> Option<B256> {
        Some(Pin::new(&self.wallet_directory().ok()?).read().ok()??.genesis_hash)
    }

    /// Prefers a node on the network whose genesis hash the wallet trusts. Returns `first` unless it is on
    /// another network and one of the `--rpc` nodes is on the trusted network.
    fn prefer_node_on_pinned_network(&self, first: RespondingNode) -> Outcome<RespondingNode> {
        let Some(pinned) = self.pinned_genesis_hash().filter(|hash| *hash != first.status.genesis_hash)
        else {
            return Ok(first);
        };
        for node in self.nodes_from_rpc_option()?.into_iter().filter(|other| other.url() != first.node.url())
        {
            if let Some(status) =
                node.status_within(TIMEOUT).ok().filter(|status| status.genesis_hash == pinned)
            {
                self.output.warning(format_args!(
                    "the node at {} belongs to another network; asking {} instead",
                    first.node.url(),
                    node.url()
                ));
                return Ok(RespondingNode { node, status, own_genesis: None });
            }
        }
        Ok(first)
    }

    fn start_verification(&self, node: Node, status: &mut StatusView) -> Outcome<Node> {
        let home = self.home()?;
        let mut node = node.with_fallbacks(self.candidates()?, self.output);
        if self.checking != Checking::Off {
            node.enable_verification(root_of_trust(&home, status.genesis_hash), status)?;
        }
        Ok(node)
    }

    /// Asks the user for confirmation on the terminal, unless `yes` is set.
    ///
    /// # Errors
    /// Fails if the user declines, or if there is no terminal.
    pub(crate) fn confirm(&self, question: &str, yes: bool) -> Outcome<()> {
        if yes {
            return Ok(());
        }
        if !std::io::stdin().is_terminal() {
            return Err(Failure::usage(
                codes::CONFIRMATION_NEEDED,
                "this needs your confirmation, and there is no terminal to ask on",
            )
            .hint("add --yes to confirm"));
        }
        let mut stderr = std::io::stderr();
        let prompt = crate::output::wrap_for_terminal(&format!("{question} [y/N]"), &stderr);
        let asked = write!(stderr, "{prompt} ").and_then(|()| stderr.flush());
        let mut answer = String::new();
        let read = asked.and_then(|()| std::io::stdin().lock().read_line(&mut answer));
        match read {
            Ok(_) if matches!(answer.trim(), "y" | "Y" | "yes") => Ok(()),
            _ => Err(Failure::failed(codes::DECLINED, "nothing was done")),
        }
    }
}
