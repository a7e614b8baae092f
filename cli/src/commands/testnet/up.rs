//! `synod testnet up` and `reset`: `up` makes the network the first time and starts it every time; `reset` replaces
//! it.

use std::fmt;
use std::path::Path;
use std::time::Duration;

use clap::Args;
use serde::Serialize;
use synod_node::config::{CommitteeConfig, Span};
use synod_node::miner::{Kernel, measure};
use synod_testnet::folder::Endpoints;
use synod_testnet::network::{Started, Testnet};
use synod_testnet::plan::{MINERS, Options};
use synod_testnet::ports::Moved;
use synod_types::ForkName;
use synod_types::committee::usual_members;
use synod_types::genesis::{CHAIN_ID_LIMIT, Ordering};
use synod_types::rules::Consortium;

use super::failure;
use super::nodes::{Done, statuses};
use crate::choice::{forks, orderings};
use crate::context::Context;
use crate::failure::{Failure, Outcome};
use crate::output::count;

/// How long the mining kernel is measured to set a new network's first target.
const CALIBRATION: Duration = Duration::from_millis(200);

/// The distance from a node's RPC port to its getwork port, so that two networks do not share the latter.
const GETWORK_OFFSET: u16 = 9332 - 8545;

/// The hint for a user who wants to mine on a test network that a committee orders.
const ANEW_WITH_MINING: &str =
    "make a new one (this deletes its chain): synod testnet reset --only && synod testnet up --ordering pow";

/// Start the network, or those of its nodes that are not running
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod testnet up\n  synod testnet up --nodes 7\n  synod testnet up --ordering pow --spacing 5\n  synod testnet up --ordering zab\n  synod testnet up --heartbeat 2s\n  synod testnet up --chain-id 31337\n  synod testnet up --closed --free\n  synod testnet up --faults"
)]
pub(crate) struct Up {
    /// Number of nodes [default: 4, or 3 under paxos and zab]
    #[arg(long)]
    nodes: Option<usize>,
    /// The protocol that orders the transactions [default: pbft]
    #[arg(long, value_parser = orderings())]
    ordering: Option<Ordering>,
    /// Under proof of work: mining threads per node; 0 turns mining off [default: 1]
    #[arg(long)]
    mine: Option<usize>,
    /// Under proof of work: seconds between blocks [default: 2]
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=3600))]
    spacing: Option<u32>,
    /// Under a committee: make an empty block when none came for so long, such as 2s [default: never]
    #[arg(long, value_name = "TIME", value_parser = heartbeat)]
    heartbeat: Option<Span>,
    /// The chain's id; templates of Ethereum's tools expect 31337 [default: random]
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..CHAIN_ID_LIMIT))]
    chain_id: Option<u64>,
    /// The fork of Ethereum's virtual machine [default: osaka]
    #[arg(long, value_parser = forks())]
    fork: Option<ForkName>,
    /// Under a committee: let only members and listed nodes connect
    #[arg(long)]
    closed: bool,
    /// Under a committee: charge no fees
    #[arg(long)]
    free: bool,
    /// Under a committee: let `synod validator mint` make money
    #[arg(long)]
    mintable: bool,
    /// Show native transactions to Ethereum's tools as type 2; Go's client and `cast run` need it
    #[arg(long)]
    native_as_type_2: bool,
    /// Run all links through a proxy, so that `synod testnet fault` can cut them
    #[arg(long)]
    faults: bool,
    /// Derive the keys and the genesis' salt from this seed, to get the same ones again
    #[arg(long)]
    seed: Option<u64>,
    /// The first RPC port to try
    #[arg(long, default_value_t = 8545)]
    rpc_port: u16,
    /// The first peer port to try
    #[arg(long, default_value_t = 30300)]
    p2p_port: u16,
    /// The first port to try for metrics and health checks
    #[arg(long, default_value_t = 9100)]
    web_port: u16,
    /// Under proof of work: the first port to try for getwork miners, such as minerd and cpuminer-opt [default: 9332,
    /// shifted like --rpc-port from 8545]
    #[arg(long)]
    getwork_port: Option<u16>,
    /// Never sync to disk; this is faster, but a power cut can lose the chain
    #[arg(long)]
    no_sync: bool,
}

/// Delete the network and its snapshots, and start a new one with the same options
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  synod testnet reset\n  synod testnet reset --only")]
pub(crate) struct Reset {
    /// Only delete the network
    #[arg(long)]
    only: bool,
    /// Derive the keys and the genesis' salt from this seed, to get the same ones again
    #[arg(long)]
    seed: Option<u64>,
}

fn heartbeat(text: &str) -> Result<Span, String> {
    let heartbeat = text.parse()?;
    CommitteeConfig::heartbeat_problem(heartbeat).map_or(Ok(heartbeat), Err)
}

impl Up {
    pub(super) fn run(self, testnet: &Testnet, context: &Context) -> Outcome<()> {
        let existing = testnet.options().ok();
        if let Some(existing) = &existing {
            self.check_kind(existing.ordering)?;
        }
        self.check(existing.as_ref().map(|existing| existing.ordering))?;
        let progress = context.output.progress("measuring this machine, starting nodes");
        let mut started = testnet.up(&self.options(existing.is_some())).map_err(failure)?;
        if !started.created && !started.endpoints.has_miners() {
            started.endpoints.ordering = present_ordering(&started.endpoints, context)?;
            self.check_ordering(testnet, &started)?;
        }
        drop(progress);
        let ignored =
            existing.map(|existing| self.ignored(&existing, &started.endpoints)).unwrap_or_default();
        if !started.created && !ignored.is_empty() {
            context.output.warning(format_args!(
                "the existing network keeps its options, so {} had no effect; to make a new one, delete it with `synod testnet reset --only`",
                ignored.join(", ")
            ));
        }
        tell_moved(context, &started);
        context.output.result(&Ready::new(testnet, started));
        Ok(())
    }

    /// Refuses to start a mined network when `--ordering` names a committee's protocol, and the reverse.
    fn check_kind(&self, first: Ordering) -> Outcome<()> {
        let Some(wanted) = self.ordering.filter(|wanted| wanted.has_committee() != first.has_committee())
        else {
            return Ok(());
        };
        let message = format!("the existing network was made with {first}, not with {wanted}");
        let hint = format!("start it as it is with `synod testnet up`, or {}", anew_with(wanted));
        Err(Failure::failed("other_ordering", message).hint(hint))
    }

    /// Stops the nodes that were just started if the committee's ordering is not the one that `--ordering` names. A
    /// committee can change its ordering, so only its running nodes know it.
    fn check_ordering(&self, testnet: &Testnet, started: &Started) -> Outcome<()> {
        let present = &started.endpoints.ordering;
        let Some(wanted) = self.ordering.filter(|wanted| wanted.name() != present) else { return Ok(()) };
        if started.started.len() == started.endpoints.nodes.len() {
            testnet.down(false).map_err(failure)?;
        } else {
            for name in &started.started {
                testnet.stop(name, false).map_err(failure)?;
            }
        }
        let message = format!("the existing network is ordered by {present}, not by {wanted}");
        Err(Failure::failed("other_ordering", message).hint(format!(
            "start it with `synod testnet up`, then change its ordering with `synod validator order {wanted}`; or {}",
            anew_with(wanted)
        )))
    }

    fn options(&self, exists: bool) -> Options {
        let ordering = self.ordering();
        let mining_threads = if ordering.has_committee() { 0 } else { self.mine.unwrap_or(1) };
        // An existing network already has its target.
        let hash_rate = if exists || mining_threads == 0 { 1e6 } else { hash_rate() };
        Options {
            nodes: self.nodes.unwrap_or_else(|| usual_members(ordering)),
            ordering,
            mining_threads,
            seed: self.seed,
            rpc_port: self.rpc_port,
            p2p_port: self.p2p_port,
            web_port: self.web_port,
            getwork_port: self.getwork_port.unwrap_or(self.rpc_port.wrapping_add(GETWORK_OFFSET)),
            sync: !self.no_sync,
            faults: self.faults,
            hash_rate,
            spacing_seconds: self.spacing.unwrap_or(2),
            roomy: false,
            heartbeat: self.heartbeat.unwrap_or_default(),
            chain_id: self.chain_id,
            fork: Some(self.fork.unwrap_or(ForkName::NEWEST)),
            native_as_type_2: self.native_as_type_2,
            consortium: Consortium {
                closed: self.closed,
                free: self.free,
                mintable: self.mintable,
                ..Consortium::default()
            },
        }
    }

    fn ordering(&self) -> Ordering {
        self.ordering.unwrap_or(Ordering::Pbft)
    }

    /// Refuses flags of the other kind of ordering. `existing` is the ordering of the network that is there.
    fn check(&self, existing: Option<Ordering>) -> Outcome<()> {
        let ordering = existing.unwrap_or_else(|| self.ordering());
        if self.heartbeat.is_some() && !ordering.has_committee() {
            let message = "--heartbeat needs a committee, but this network is mined";
            return Err(Failure::usage("no_committee", message)
                .hint("miners make empty blocks anyway; --spacing sets how often"));
        }
        if (self.closed || self.free || self.mintable) && !ordering.has_committee() {
            let message = "--closed, --free and --mintable need a committee, but this network is mined";
            return Err(Failure::usage("no_committee", message));
        }
        let hint = match existing {
            None => "add --ordering pow",
            Some(_) => ANEW_WITH_MINING,
        };
        let mined = [("--mine", self.mine.is_some()), ("--spacing", self.spacing.is_some())];
        match mined.into_iter().find(|(_, given)| *given) {
            Some((flag, _)) if ordering.has_committee() => Err(Failure::usage(
                "no_mining",
                format!("{flag} needs proof of work, but a committee orders this network"),
            )
            .hint(hint)),
            _ => Ok(()),
        }
    }

    /// The flags that have no effect on an existing network.
    fn ignored(&self, existing: &Options, endpoints: &Endpoints) -> Vec<String> {
        let mut ignored = Vec::new();
        if let Some(nodes) = self.nodes.filter(|nodes| *nodes != existing.nodes) {
            ignored.push(format!("--nodes {nodes} (it has {})", existing.nodes));
        }
        if let Some(mine) = self.mine.filter(|mine| *mine != existing.mining_threads) {
            ignored.push(format!("--mine {mine} (it has {})", existing.mining_threads));
        }
        if let Some(spacing) = self.spacing.filter(|spacing| *spacing != existing.spacing_seconds) {
            ignored.push(format!("--spacing {spacing} (it has {})", existing.spacing_seconds));
        }
        if let Some(heartbeat) = self.heartbeat.filter(|heartbeat| *heartbeat != existing.heartbeat) {
            ignored.push(format!("--heartbeat {heartbeat} (committee.heartbeat in each node.toml sets it)"));
        }
        if let Some(id) = self.chain_id.filter(|id| *id != endpoints.chain_id) {
            ignored.push(format!("--chain-id {id} (it has {})", endpoints.chain_id));
        }
        // Earlier releases stored no fork.
        let has = existing.fork.unwrap_or_default();
        if let Some(fork) = self.fork.filter(|fork| *fork != has) {
            ignored.push(format!("--fork {fork} (it has {has})"));
        }
        let first = &existing.consortium;
        for (rule, is_new) in [("closed", self.closed && !first.closed), ("free", self.free && !first.free)] {
            ignored.extend(is_new.then(|| format!("--{rule} (`synod validator set {rule}=true` sets it)")));
        }
        ignored.extend((self.mintable && !first.mintable).then(|| "--mintable".to_owned()));
        if self.native_as_type_2 && !existing.native_as_type_2 {
            ignored.push("--native-as-type-2 (rpc.native_as_type_2 in each node.toml sets it)".to_owned());
        }
        if self.faults && !existing.faults {
            ignored.push("--faults".to_owned());
        }
        if let Some(seed) = self.seed.filter(|seed| Some(*seed) != existing.seed) {
            ignored.push(format!("--seed {seed}"));
        }
        if self.no_sync && existing.sync {
            ignored.push("--no-sync".to_owned());
        }
        ignored
    }
}

impl Reset {
    pub(super) fn run(self, testnet: &Testnet, context: &Context) -> Outcome<()> {
        if self.only {
            testnet.remove().map_err(failure)?;
            context.output.result(&Done::new(&["the network".to_owned()], "deleted"));
            return Ok(());
        }
        // Read the options first: if that fails, the network must not be deleted.
        let mut options = testnet.options().map_err(failure)?;
        testnet.remove().map_err(failure)?;
        options.seed = self.seed;
        options.fork.get_or_insert(ForkName::NEWEST);
        let progress = context.output.progress("starting a new chain");
        if options.mining_threads > 0 {
            options.hash_rate = hash_rate();
        }
        let started = testnet.up(&options).map_err(failure)?;
        drop(progress);
        tell_moved(context, &started);
        context.output.result(&Ready::new(testnet, started));
        Ok(())
    }
}

/// Tells the user which nodes have new ports, because other programs use the old ones.
pub(super) fn tell_moved(context: &Context, started: &Started) {
    for Moved { name, from, to } in &started.moved {
        context.output.note(format_args!("{from} is taken, so {name} now listens on {to}"));
    }
}

/// The ordering at the node that is furthest ahead, or that of the genesis if no node answers.
fn present_ordering(endpoints: &Endpoints, context: &Context) -> Outcome<String> {
    let told = statuses(endpoints.nodes.clone(), context)?.into_iter().map(|(_, status)| status);
    let furthest = told.max_by_key(|status| status.head.height);
    Ok(furthest.map_or_else(|| endpoints.ordering.clone(), |status| status.ordering))
}

fn anew_with(ordering: Ordering) -> String {
    format!(
        "make a new one (this deletes its chain): synod testnet reset --only && synod testnet up --ordering {ordering}"
    )
}

/// The hash rate of one thread on this machine.
fn hash_rate() -> f64 {
    measure(Kernel::best(), 1, CALIBRATION).per_second()
}

/// The network is up.
#[derive(Serialize)]
struct Ready {
    #[serde(flatten)]
    started: Started,
    #[serde(skip)]
    has_committee: bool,
}

impl Ready {
    fn new(testnet: &Testnet, started: Started) -> Self {
        let has_committee = testnet.options().is_ok_and(|options| options.ordering.has_committee());
        Self { started, has_committee }
    }
}

impl fmt::Display for Ready {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Started { endpoints, started, created, ready_ms, .. } = &self.started;
        let what = match (created, started.len()) {
            (true, nodes) => {
                format!("ready: a new network of {}, up in {ready_ms} ms", count(nodes as u64, "node"))
            }
            (false, 0) => "ready: all nodes were already running".to_owned(),
            (false, nodes) => format!("ready: {} started in {ready_ms} ms", count(nodes as u64, "node")),
        };
        writeln!(formatter, "{what}")?;
        writeln!(formatter, "  chain {}  genesis {}", endpoints.chain_id, endpoints.genesis_hash)?;
        for node in &endpoints.nodes {
            writeln!(formatter, "  {:<7} {:<24} page {}", node.name, node.rpc, node.web)?;
        }
        if !self.has_committee {
            miners(formatter, endpoints)?;
        }
        accounts(formatter, endpoints)?;
        writeln!(formatter, "Try: synod wallet new alice && synod wallet send --from dev0 --to alice 12.5")?;
        write!(formatter, "export PATH=\"{}:$PATH\"", binary_folder())
    }
}

fn miners(formatter: &mut fmt::Formatter<'_>, endpoints: &Endpoints) -> fmt::Result {
    let Some(url) = endpoints.nodes.iter().find_map(|node| node.getwork.as_ref()) else { return Ok(()) };
    let (user, password) = MINERS;
    writeln!(
        formatter,
        "Miners: minerd -a sha256d -o {url} -u {user} -p {password}   (with -u ADDRESS, the rewards go there)"
    )
}

fn accounts(formatter: &mut fmt::Formatter<'_>, endpoints: &Endpoints) -> fmt::Result {
    writeln!(formatter, "Funded accounts with 1,000,000 SYN each; their keys are public:")?;
    for account in &endpoints.accounts {
        writeln!(formatter, "  {:<5} {}", account.name, account.address)?;
    }
    Ok(())
}

/// The folder of this binary, as `$PWD/target/release` if it was built here, so that the line can be copied.
fn binary_folder() -> String {
    let folder = std::env::current_exe().ok().and_then(|exe| exe.parent().map(Path::to_owned));
    let folder = folder.unwrap_or_default();
    let here = std::env::current_dir().unwrap_or_default();
    match folder.strip_prefix(&here) {
        Ok(relative) if !relative.as_os_str().is_empty() => format!("$PWD/{}", relative.display()),
        _ => folder.display().to_string(),
    }
}
