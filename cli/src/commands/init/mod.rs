//! `synod init` creates the genesis of a production network and the data directories of its nodes.
//!
//! A network is created once, with all nodes known at that time. For a node that joins later, `synod init`
//! creates a data directory from a copy of the genesis. Existing files are never overwritten, because a new
//! genesis would define a different network, and a new key a different node.
//!
//! On a committee network, each new node also gets a validator key and an empty vote journal in `votes/`. A
//! node that joins later follows the chain without voting until the committee adds it.
//!
//! - [`committee`] selects the ordering and the first members.
//! - [`network`] builds the genesis.
//! - [`rule_flags`] sets the rules that have a plain flag, [`machine`] the EVM's fork, and [`consortium`] the permissions.
//!
//! [`crate::setup`] collects the initial balances, and writes the data directories.

mod committee;
mod consortium;
mod machine;
mod network;
mod rule_flags;

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_network::{Endpoint, Invitation};
use synod_types::amount::format_syn;
use synod_types::committee::{FaultModel, Quorums, fault_model};
use synod_types::genesis::{Member, Ordering};
use synod_types::rules::Consortium;
use synod_types::{Address, B256, ForkName, Genesis, U256};
use synod_wallet::payments::draft::Wei;

use self::committee::CommitteeOptions;
use self::consortium::RuleOptions;
use self::machine::MachineOptions;
use self::network::NetworkOptions;
use self::rule_flags::RuleFlags;
use crate::client::local_node::{self, LocalNode};
use crate::context::Context;
use crate::output::{count, escape_line, shell_quote};
use crate::ownership::write_and_restore_owner;
use crate::review::{AccountKind, Review, check_native_payer};
use crate::settings::SettingsOptions;
use crate::setup::checks::{read_genesis_to_join, reject_mining_flags_on_committee, validate_genesis};
use crate::setup::nodes::{MadeNode, NodeAddress, Nodes};
use crate::setup::state::StateFile;
use crate::setup::{allow_command, invitation};
use crate::wallet::password::PasswordSource;

/// Create a production network, or a node that joins one
///
/// By default, creates a new network: genesis.json, and a data directory for each node with its node.toml and
/// password-protected keys. With any --ordering other than pow, the new nodes form the committee (validator
/// set). Use --member to add members that generated their own keys with `synod validator key`.
///
/// With --genesis or --invitation, creates the data directory of one node on an existing network. On a
/// committee network, that node does not vote until it is added with `synod validator add`.
///
/// For a local test network, use `synod testnet up` instead.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  A network of one mining node, with an initial balance for alice:\n    synod init mainnet --alloc alice=1000000 --mine 1 --reward-to alice\n  Three nodes at known addresses, each with its own data directory:\n    synod init mainnet --alloc-file owners.txt --node paris=203.0.113.5:30300 \\\n      --node oslo=198.51.100.7:30300 --node rome=192.0.2.9:30300\n  A committee of four machines, which tolerates one failed or Byzantine member:\n    synod init acme --ordering pbft --alloc alice=1000000 --node paris=203.0.113.5:30300 \\\n      --node oslo=198.51.100.7:30300 --node rome=192.0.2.9:30300 --node bonn=192.0.2.14:30300\n  Join, with a copy of the network's genesis.json:\n    synod init node --genesis genesis.json --bootstrap /ip4/203.0.113.5/tcp/30300/p2p/12D3KooW…"
)]
pub(crate) struct Init {
    /// Directory to write the files to; with --node, each node gets a subdirectory
    folder: PathBuf,
    /// Join the network defined by this genesis file instead of creating a new one
    #[arg(long, value_name = "FILE", conflicts_with_all = ["network", "machine", "rules", "committee", "nodes"])]
    genesis: Option<PathBuf>,
    /// Join with an invitation code from `synod invite`; unlike `synod join`, does not start the node
    #[arg(long, conflicts_with_all = ["network", "machine", "rules", "committee", "nodes", "state"])]
    invitation: Option<Invitation>,
    /// Start from the accounts, contracts, rules and allowlists exported by `synod validator state`
    #[arg(long, value_name = "FILE", conflicts_with_all = ["genesis", "alloc_file"])]
    state: Option<PathBuf>,
    /// Create a node with this name, which peers reach at this address; can be repeated
    #[arg(long = "node", id = "nodes", value_name = "NAME=IP:PORT", conflicts_with_all = ["name", "p2p_listen", "address"])]
    nodes: Vec<NodeAddress>,
    /// Address at which peers reach this node, if different from its listen address
    #[arg(long, value_name = "IP:PORT")]
    address: Option<Endpoint>,
    #[command(flatten)]
    committee: CommitteeOptions,
    #[command(flatten)]
    network: NetworkOptions,
    #[command(flatten)]
    machine: MachineOptions,
    #[command(flatten)]
    rules: RuleOptions,
    #[command(flatten)]
    rule_flags: RuleFlags,
    #[command(flatten)]
    settings: SettingsOptions,
    #[command(flatten)]
    password: PasswordSource,
}

/// The output of `synod init`.
#[derive(Debug, Serialize)]
struct InitReport {
    created: bool,
    chain_id: u64,
    genesis_hash: String,
    genesis_file: String,
    ordering: Ordering,
    #[serde(flatten, skip_serializing_if = "Option::is_none")]
    mining: Option<Mining>,
    #[serde(flatten, skip_serializing_if = "Option::is_none")]
    committee: Option<Committee>,
    supply: Wei,
    accounts: usize,
    fork: ForkName,
    contracts: usize,
    #[serde(skip_serializing_if = "Consortium::is_default")]
    consortium: Consortium,
    nodes: Vec<MadeNode>,
    /// The RPC URL of the node that will run on this machine, if that is known.
    rpc: Option<String>,
    /// The command that switches the wallet to this network, once the node is running.
    switch_wallet: String,
    warnings: Vec<String>,
    #[serde(skip)]
    mines: bool,
}

/// The network's initial proof-of-work parameters, as shown in the output.
#[derive(Debug, Serialize)]
struct Mining {
    bits: String,
    difficulty: String,
    spacing_seconds: u32,
    #[serde(skip)]
    measured: Option<String>,
}

/// The network's first committee and its fault tolerance, as shown in the output.
#[derive(Debug, Serialize)]
struct Committee {
    members: Vec<Member>,
    quorum: usize,
    faults: usize,
    /// True if the committee tolerates Byzantine members as well as crashes.
    #[serde(skip)]
    may_lie: bool,
}

impl Init {
    /// Creates a new network, or a node for an existing network.
    ///
    /// # Errors
    /// Fails without writing anything if the options are invalid or the files already exist. Also fails on an
    /// I/O error.
    pub(crate) fn run(self, context: &Context) -> Outcome<()> {
        write_and_restore_owner(&self.folder.clone(), || self.create_nodes(context))
    }

    fn create_nodes(mut self, context: &Context) -> Outcome<()> {
        let created = self.genesis.is_none() && self.invitation.is_none();
        let state = self.read_state_file()?;
        let mut warnings = Vec::new();
        let is_own_money = created && state.is_none();
        let joined = match &self.invitation {
            Some(invitation) => {
                self.settings.peers.extend(invitation.configured_peers().cloned());
                Some(invitation::read_or_download_genesis(context, invitation, self.genesis.as_deref())?.0)
            }
            None => self.genesis.as_deref().map(read_genesis_to_join).transpose()?,
        };
        let ordering = joined.as_ref().map_or_else(|| self.committee.ordering(), |genesis| genesis.ordering);
        if ordering.has_committee() {
            reject_mining_flags_on_committee(ordering, &self.settings.mining_flags())?;
        }
        let nodes = Nodes::plan(&self.folder, &self.nodes, &self.settings, self.address.clone());
        // The keys come first, because a new genesis contains the members' public keys.
        let nodes = nodes.with_keys(ordering.has_committee(), &self.password)?;
        let (genesis, measured) = match joined {
            Some(genesis) => (genesis, None),
            None => {
                let miners = nodes.count().saturating_mul(self.settings.mine.unwrap_or(1).max(1));
                let members = self.committee.genesis_members(nodes.voters())?;
                let (mut genesis, measured) =
                    self.network.build_genesis(context, ordering, members, miners)?;
                if let Some(state) = state {
                    warnings = state.merge_into_genesis(&mut genesis)?;
                } else {
                    self.rule_flags.apply(&mut genesis);
                    self.machine.apply(&mut genesis);
                    self.rules.apply(context, &mut genesis)?;
                }
                (genesis, measured)
            }
        };
        let target = validate_genesis(&genesis)?;
        match unsafe_funding_problem(&genesis) {
            Some(problem) if is_own_money => return Err(Failure::usage(codes::GENESIS, problem)),
            // Only warn about inherited balances. Anyone can pay an account whose key is public, and that
            // must not block a recovery.
            problem => warnings.extend(problem),
        }
        if created && ordering.has_committee() {
            let for_money = "create the network again with --alloc ACCOUNT=AMOUNT";
            warnings.extend(Review::of_genesis(&genesis).warnings(for_money));
            warnings.extend(check_native_payer(&genesis, &account_kinds(context))?);
        }
        let settings = self.settings.resolve(context, false)?;
        let nodes = nodes.configure(settings, &genesis)?;
        // Finish all checks before asking for a new password or writing any file.
        nodes.require_unused_directories()?;
        let whose = nodes.key_description();
        let password =
            nodes.need_password().then(|| self.password.read_new(whose, &context.output)).transpose()?;
        let progress = context.output.progress("encrypting keys");
        let (made, of_nodes) = nodes.write(&genesis, password.as_ref())?;
        drop(progress);
        if let Some(invitation) = &self.invitation {
            for node in &made {
                invitation::save_host_names(context, invitation, node.folder.as_ref());
            }
        }
        warnings.splice(0..0, of_nodes);
        warnings.extend(self.machine.replay_attack_warning());
        if created {
            warnings.extend(consortium::warnings(&genesis));
        }
        let hash = genesis.hash();
        let local = nodes.local_node();
        let switch_wallet = match &local {
            None => local_node::switch_network_command(hash, Some("URL")),
            Some((folder, rpc)) => match record_first_node(context, hash, folder, rpc) {
                Ok(true) => local_node::switch_network_command(hash, None),
                Ok(false) => local_node::switch_network_command(hash, Some(rpc)),
                Err(failure) => {
                    warnings.push(format!("the wallet will need --rpc to find this node: {failure}"));
                    local_node::switch_network_command(hash, Some(rpc))
                }
            },
        };
        let rpc = local.map(|(_, rpc)| rpc);
        for warning in &warnings {
            context.output.warning(warning);
        }
        context.output.result(&InitReport {
            created,
            chain_id: genesis.chain_id,
            genesis_hash: hash.to_string(),
            genesis_file: nodes.genesis_file().display().to_string(),
            ordering,
            mining: (!ordering.has_committee()).then(|| Mining {
                bits: format!("{:#010x}", genesis.pow.bits),
                difficulty: target.work().0.to_string(),
                spacing_seconds: genesis.pow.spacing_seconds,
                measured,
            }),
            committee: Committee::first(&genesis),
            supply: Wei(genesis.supply()),
            accounts: genesis.alloc.len(),
            fork: genesis.fork,
            contracts: genesis.contracts.values().filter(|contract| !contract.code.is_empty()).count(),
            consortium: genesis.consortium.clone(),
            mines: nodes.any_node_mines(),
            nodes: made,
            switch_wallet,
            rpc,
            warnings,
        });
        Ok(())
    }

    /// Reads the state exported from an old network, if `--state` or `--alloc-file` names such a file. The
    /// new network then defaults to the old network's consensus protocol.
    fn read_state_file(&mut self) -> Outcome<Option<StateFile>> {
        let path = self
            .state
            .take()
            .or_else(|| self.network.alloc_file.take_if(|path| StateFile::is_state_file(path)));
        let Some(path) = path else { return Ok(None) };
        if self.machine != MachineOptions::default()
            || self.rules != RuleOptions::default()
            || self.rule_flags != RuleFlags::default()
        {
            let message =
                format!("{} contains its own rules and allowlists, so flags cannot set them", path.display());
            return Err(Failure::usage(codes::RULES_OF_STATE, message).hint(
                "omit those flags; `synod validator set` and `allow` change the rules once the \
                     network is running",
            ));
        }
        let file = StateFile::read(&path)?;
        self.committee.ordering.get_or_insert(file.state.ordering);
        Ok(Some(file))
    }
}

impl Committee {
    /// Returns the committee of the first epoch, or `None` under proof of work.
    fn first(genesis: &Genesis) -> Option<Self> {
        let model = fault_model(genesis.ordering)?;
        let Quorums { quorum, faults, .. } = Quorums::new(genesis.members.len(), model).ok()?;
        let may_lie = model == FaultModel::Byzantine;
        Some(Self { members: genesis.members.clone(), quorum, faults, may_lie })
    }
}

/// Records the new node for the wallet, unless this machine already has a node of the network. A further data
/// directory is often meant for another machine. Returns true if the node was recorded.
fn record_first_node(context: &Context, genesis: B256, folder: &Path, rpc: &str) -> Outcome<bool> {
    let has_node = LocalNode::of(genesis).is_some_and(|node| node.config_path().is_some());
    // A service account may have no home directory, and then has no wallet either.
    if has_node || context.home().is_err() {
        return Ok(false);
    }
    local_node::record(genesis, folder, rpc)?;
    Ok(true)
}

/// Returns the kind (native or Ethereum) of each account in the local wallet. The map is empty if the wallet
/// cannot be read.
fn account_kinds(context: &Context) -> BTreeMap<Address, AccountKind> {
    let keys =
        context.keystore().and_then(|keystore| keystore.readable_and_damaged()).map(|sorted| sorted.keys);
    let mut kinds = BTreeMap::new();
    for key in keys.unwrap_or_default() {
        let kind = if key.file.is_ethereum() { AccountKind::Ethereum } else { AccountKind::Native };
        kinds.insert(key.address(), kind);
    }
    kinds
}

/// Returns a message if the genesis funds a test account whose private key is publicly known, or the zero
/// address.
fn unsafe_funding_problem(genesis: &Genesis) -> Option<String> {
    // Ethereum's genesis files customarily give 1 wei to each of the lowest addresses, starting at zero.
    if genesis.alloc.get(&Address::ZERO).is_some_and(|balance| *balance > U256::ONE) {
        return Some(
            "alloc: nobody could spend the balance of the zero address; correct or delete that entry"
                .to_owned(),
        );
    }
    let address = genesis.alloc.keys().find(|address| synod_types::test_accounts::is_public(address))?;
    let address = synod_types::address::format_address(address);
    Some(format!("alloc: the key of {address} is public, so anyone could spend its balance"))
}

impl fmt::Display for InitReport {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let what = if self.created { "a new network" } else { "a node of an existing network" };
        writeln!(formatter, "✓ {what}: chain {}, genesis {}", self.chain_id, self.genesis_hash)?;
        if let Some(mining) = &self.mining {
            let measured = mining.measured.as_ref().map(|measured| format!(", {measured}"));
            writeln!(
                formatter,
                "  blocks   one every {} s; the first takes {} hashes{}",
                mining.spacing_seconds,
                mining.difficulty,
                measured.unwrap_or_default()
            )?;
        }
        if let Some(Committee { members, quorum, faults, may_lie }) = &self.committee {
            let names: Vec<_> = members.iter().map(|member| escape_line(&member.name)).collect();
            writeln!(
                formatter,
                "  members  {}; ordered by {}: {quorum} needed for a decision, {faults} may {}",
                names.join(", "),
                self.ordering,
                if *may_lie { "fail or be Byzantine" } else { "fail" }
            )?;
        }
        let supply = format_syn(self.supply.0);
        let accounts = self.accounts;
        match accounts {
            0 if self.consortium.mintable && self.consortium.free => {
                writeln!(formatter, "  supply   none until the committee mints coins")?;
            }
            0 if self.consortium.free => writeln!(formatter, "  supply   none, and none is needed")?,
            0 if self.committee.is_some() => {
                writeln!(
                    formatter,
                    "  supply   none, and there are no rewards: use --alloc to fund accounts"
                )?;
            }
            0 => writeln!(formatter, "  supply   none at the start; all coins come from mining rewards")?,
            1 => writeln!(formatter, "  supply   {supply} SYN in one account")?,
            _ => writeln!(formatter, "  supply   {supply} SYN in {accounts} accounts")?,
        }
        writeln!(
            formatter,
            "  code     fork {}; {} at the start",
            self.fork,
            count(self.contracts as u64, "contract")
        )?;
        if let Some(rules) = consortium::summary(&self.consortium) {
            writeln!(formatter, "  rules    {rules}")?;
        }
        for node in &self.nodes {
            writeln!(formatter, "  node     {} in {}", escape_line(&node.name), node.folder)?;
            writeln!(formatter, "           {}", node.shown_address())?;
        }
        self.write_next_steps(formatter)
    }
}

impl InitReport {
    fn write_next_steps(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.nodes.as_slice() {
            [node] => {
                let idle = self.created && self.mining.is_some() && !self.mines;
                let mining = if idle { " --mine 1 --reward-to NAME" } else { "" };
                writeln!(formatter, "Next, start the node:")?;
                writeln!(formatter, "  synod node --config {}{mining}", shell_quote(&node.config))?;
            }
            _ => writeln!(
                formatter,
                "Next, move each data directory to its machine, and run there:\n  synod node --config NAME/node.toml"
            )?,
        }
        writeln!(
            formatter,
            "In another terminal, switch the wallet to this network:\n  {}",
            self.switch_wallet
        )?;
        if !self.created {
            let rpc = shell_quote(self.rpc.as_deref().unwrap_or("URL"));
            write!(formatter, "To see when the node has caught up:\n  synod chain status --rpc {rpc}")?;
            return self.write_committee_join_steps(formatter);
        }
        if let [node] = self.nodes.as_slice() {
            writeln!(formatter, "To print an invitation code for other nodes:")?;
            writeln!(formatter, "  synod invite --config {}", shell_quote(&node.config))?;
        }
        let first = self.nodes.first().map(MadeNode::shown_address).map_or_default(shell_quote);
        write!(
            formatter,
            "To add a node later, give it {} and an address:\n  synod init FOLDER --genesis genesis.json --bootstrap {first}",
            self.genesis_file
        )
    }

    /// Prints the commands that add a new node to the committee, unless the node is already a member.
    fn write_committee_join_steps(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Some(committee), [node]) = (&self.committee, self.nodes.as_slice()) else { return Ok(()) };
        let Some(key) = node.validator_key else { return Ok(()) };
        if committee.members.iter().any(|member| member.key == key) {
            return Ok(());
        }
        if self.consortium.closed && !self.consortium.nodes.values().any(|id| id.to_string() == node.peer_id)
        {
            write!(
                formatter,
                "\nThe network is closed; a member must list the node before it can connect:\n  {}",
                allow_command(&node.name, &node.peer_id)
            )?;
        }
        write!(
            formatter,
            "\nThe node has no vote yet; a member can add it to the committee:\n  synod validator add {} --key {key} --out change.json --member FOLDER",
            shell_quote(&node.name)
        )
    }
}
