//! `synod join` creates a node's data directory from an invitation, and runs the node.
//!
//! [`report`] prints the network summary and the node's progress.
//!
//! If a default port is taken, the new node uses the next free port. The peers of a newer invitation are
//! added to `p2p.peers`, and the earlier addresses stay. If another node of the network responds at the
//! inviter's address, the genesis is fetched from that node.
//!
//! A public host name that the invitation lists for a peer other than the inviter goes into the address book
//! instead of `p2p.peers`, and is followed only to public addresses.

mod report;

use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::path::{Path, PathBuf};
use std::sync::mpsc::sync_channel;

use clap::Args;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_network::{Endpoint, Invitation, listen};
use synod_node::config::{Config, save_peers};
use synod_node::driver::NodeError;
use synod_node::home::{self, GENESIS_FILE, HomeError};
use synod_node::identity::KeyPaths;
use synod_types::Genesis;
use synod_wallet::home::network::{Network, Pin};
use synod_wallet::keys::keystore::random_secret;

use self::report::Joined;
use crate::client::local_address::local_url;
use crate::client::local_node;
use crate::context::Context;
use crate::node_start;
use crate::ownership::write_and_restore_owner;
use crate::settings::SettingsOptions;
use crate::setup::nodes::{CONFIG_FILE, Nodes, PEER_PORT, all_interfaces};
use crate::setup::{checks, invitation};
use crate::wallet::password::{Password, PasswordSource};

/// The number of consecutive ports to try when looking for a free port, starting at the default.
const PORTS: u16 = 200;

/// Join a network by invitation, and run a node
///
/// Downloads the genesis from a peer, verifies it against the invitation, creates a data directory, and runs
/// the node until you press Ctrl-C.
///
/// Repeat the command to restart the same node. The peers of a newer invitation are saved, but other flags
/// then apply only to that run. With --json, prints one object per line.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod join INVITATION --mine 2 --reward-to bob\n  A closed network:\n    synod join INVITATION --genesis genesis.json --name oslo"
)]
pub(crate) struct Join {
    /// Invitation code from `synod invite`
    invitation: Invitation,
    /// Data directory [default: a directory for this network in ~/.synod/networks]
    folder: Option<PathBuf>,
    /// Copy of the network's genesis.json; required for a closed network, whose peers do not serve it
    #[arg(long, value_name = "FILE")]
    genesis: Option<PathBuf>,
    /// Address at which peers reach this node, if different from its listen address
    #[arg(long, value_name = "HOST:PORT", conflicts_with = "p2p_announce")]
    address: Option<Endpoint>,
    #[command(flatten)]
    password: PasswordSource,
    #[command(flatten)]
    settings: SettingsOptions,
}

impl Join {
    /// Joins the network, and runs the node until a signal stops it.
    ///
    /// # Errors
    /// Fails if no peer provides the genesis, the data directory cannot be created, or the node fails.
    pub(crate) fn run(self, context: &Context) -> Outcome<()> {
        let folder = self
            .folder
            .clone()
            .map_or_else(|| local_node::default_data_directory(self.invitation.genesis), Ok)?;
        write_and_restore_owner(&folder, || self.run_in(context, folder.clone()))
    }

    fn run_in(self, context: &Context, folder: PathBuf) -> Outcome<()> {
        let mut settings = self.settings.clone().resolve(context, false)?;
        self.settings.reward_account_from_env(context, false)?;
        settings.announce.extend(self.address.as_ref().map(Endpoint::to_string));
        if home::is_locked(&folder) {
            return Err(node_start::failure(&NodeError::from(HomeError::Locked(folder)).into()));
        }
        // The genesis is written last, so its presence normally means that an earlier run created the node.
        let kept = Some(folder.join(GENESIS_FILE)).filter(|file| file.exists());
        if kept.is_some() && !folder.join(CONFIG_FILE).exists() {
            return Err(Failure::usage(
                codes::CONFIG,
                format!("{} has a {GENESIS_FILE}, but no node", folder.display()),
            )
            .hint("choose a new data directory, and pass that file with --genesis"));
        }
        let (genesis, height) = invitation::read_or_download_genesis(
            context,
            &self.invitation,
            kept.as_deref().or(self.genesis.as_deref()),
        )?;
        let password = match kept {
            Some(_) => {
                self.password.read_existing("the node's key", &KeyPaths::of_folder(&folder).identity_key())?
            }
            None => self.create_data_directory(context, &folder, &genesis)?,
        };

        let (mut config, _) = node_start::read_config_and_genesis(&folder.join(CONFIG_FILE))?;
        config.apply(settings);
        // A newer invitation may list this node among its peers, and the node must not dial itself.
        let name = node_start::decrypt_peer_id(&config, &password)?;
        let others = self.invitation.configured_peers().filter(|peer| peer.name != name);
        let invited_peers: Vec<_> = others.map(ToString::to_string).collect();
        // The invitation's addresses are dialled first, even if an older invitation has already named them.
        config.p2p.peers.retain(|peer| !invited_peers.contains(peer));
        config.p2p.add_peers(&invited_peers);
        if let Err(error) = save_peers(&folder.join(CONFIG_FILE), &invited_peers) {
            context
                .output
                .warning(format_args!("the invitation was not saved, and applies only to this run: {error}"));
        }
        invitation::save_host_names(context, &self.invitation, &folder);
        config
            .check()
            .and_then(|()| config.check_with(&genesis))
            .map_err(|error| node_start::failure(&error.into()))?;
        config.check_addresses().map_err(|error| {
            let failure = Failure::failed(codes::CANNOT_LISTEN, error.to_string()).hint(format!(
                "change the port in {}, or for one run with --p2p-listen, --rpc-listen or --web-listen",
                folder.join(CONFIG_FILE).display()
            ));
            node_start::with_testnet_hint(failure, &config)
        })?;
        if self.invitation.peers.first().is_some_and(|inviter| inviter.name == name) {
            context.output.warning(
                "this node has the inviter's key. If its data directory was copied from the inviter, the two nodes cannot \
                 connect: join in a new directory with `synod join INVITATION NEW_FOLDER`",
            );
        }
        config.warnings(&genesis).iter().for_each(|warning| context.output.warning(warning));
        let mut joined = Joined::new(&config, &genesis, height, name);
        joined.switch_wallet = record_node_and_bind_wallet(context, &config, &genesis)?;
        drop(genesis);
        context.output.result_ignoring_closed_pipe(&joined)?;

        let client = context.nested_for_node(local_url(config.rpc.listen)).node()?;
        let output = context.output;
        let joined = &joined;
        let (running, ended) = sync_channel(0);
        std::thread::scope(|scope| {
            scope.spawn(move || report::print_node_progress(output, &client, joined, &ended));
            // This sender is dropped when the node stops, which ends the reporting thread.
            let _running = running;
            synod_node::run::run(config, Some(password), Some(Path::new(&joined.log)))
                .map_err(|error| node_start::failure(&error))
        })
    }

    /// Creates the data directory like `synod init`, but picks free ports. Returns the password of the node's
    /// keys.
    fn create_data_directory(
        &self,
        context: &Context,
        folder: &Path,
        genesis: &Genesis,
    ) -> Outcome<Password> {
        checks::validate_genesis(genesis)?;
        let mut options = self.settings.clone();
        let usual = Config::default();
        if genesis.ordering.has_committee() {
            checks::reject_mining_flags_on_committee(genesis.ordering, &options.mining_flags())?;
        }
        if self.folder.is_none() {
            // A node is normally named after its directory, but the default directory has the same name on
            // every machine.
            options
                .name
                .get_or_insert(format!("node-{}", alloy_primitives::hex::encode(&random_secret()?[..3])));
        }
        options.peers.extend(self.invitation.configured_peers().cloned());
        if options.p2p_listen.is_empty() && self.address.is_none() {
            options.p2p_listen =
                all_interfaces(next_free_address((Ipv4Addr::UNSPECIFIED, PEER_PORT).into()).port());
        }
        let nodes = Nodes::plan(folder, &[], &options, self.address.clone());
        let mut settings = options.resolve(context, false)?;
        settings.reward_to = settings.reward_to.or(self.settings.reward_account_from_env(context, false)?);
        if settings.mine.is_some_and(|threads| threads > 0) && settings.reward_to.is_none() {
            return Err(Failure::usage(codes::CONFIG, "--mine needs --reward-to ACCOUNT")
                .hint("create an account with `synod wallet new NAME`"));
        }
        settings.rpc.get_or_insert_with(|| next_free_address(usual.rpc.listen));
        settings.web.get_or_insert_with(|| next_free_address(usual.web.listen));
        let nodes = nodes
            .with_keys(genesis.ordering.has_committee(), &self.password)?
            .configure(settings, genesis)?;
        nodes.require_unused_directories()?;
        let password = if nodes.need_password() {
            self.password.read_new(nodes.key_description(), &context.output)?
        } else {
            self.password
                .read_existing(nodes.key_description(), &KeyPaths::of_folder(folder).identity_key())?
        };
        nodes.write(genesis, Some(&password))?;
        Ok(password)
    }
}

/// Records the node, so that the wallet can find it. If the wallet is not yet bound to a network, binds it to this
/// one. If the wallet is bound to a different network, returns the command that switches it.
fn record_node_and_bind_wallet(
    context: &Context,
    config: &Config,
    genesis: &Genesis,
) -> Outcome<Option<String>> {
    let hash = genesis.hash();
    let rpc = local_url(config.rpc.listen);
    local_node::record(hash, &config.folder, &rpc)?;
    let network = Network { chain_id: genesis.chain_id, genesis_hash: hash, testnet: false };
    let is_other = Pin::new(&context.wallet_directory()?).check_or_pin(&network, None).is_err();
    Ok(is_other.then(|| local_node::switch_network_command(hash, Some(&rpc))))
}

/// Returns `usual` if its port is free, and otherwise the address with the next free port.
///
/// The node binds the port only some seconds later. To keep a concurrent `synod join` from choosing it too,
/// this process holds the loopback UDP port with the same number as a lock.
fn next_free_address(usual: SocketAddr) -> SocketAddr {
    let mut addresses = (0..PORTS).map(|step| SocketAddr::new(usual.ip(), usual.port() + step));
    let lock = |port| UdpSocket::bind((Ipv4Addr::LOCALHOST, port)).map(std::mem::forget).is_ok();
    let is_free = |address: &SocketAddr| {
        let listeners =
            if address.ip().is_unspecified() { all_interfaces(address.port()) } else { vec![*address] };
        listeners.into_iter().all(|listener| {
            listen::bind_single_family(listener).is_ok() || listen::is_family_missing(listener)
        })
    };
    addresses.find(|address| lock(address.port()) && is_free(address)).unwrap_or(usual)
}
