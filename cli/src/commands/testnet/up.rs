//! `synod testnet up` and `reset`. `up` starts the test network, and creates it first if needed. `reset`
//! replaces it with a new network.

use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_miner::{Kernel, measure};
use synod_testnet::error::TestnetError;
use synod_testnet::folder::{Endpoints, Folder};
use synod_testnet::listen::Listen;
use synod_testnet::network::{Started, Testnet};
use synod_testnet::plan::{Options, Plan};
use synod_testnet::ports::Moved;
use synod_testnet::process::{LISTEN_VARIABLES, NODE_VARIABLES};
use synod_types::genesis::DEFAULT_CODE_BYTES;
use synod_wallet::home::network::Pin;

use super::container::ContainerFlags;
use super::flags::Flags;
use super::nodes::{Done, client, responding_statuses};
use super::requested_ports::{self, Mismatch};
use super::summary::{Ready, Renewed};
use super::to_failure;
use crate::client::local_node::switch_network_command;
use crate::context::Context;
use crate::output::count;
use crate::testnet_errors::reset_hint;

/// The duration of the hash rate measurement that determines a new network's initial difficulty.
const CALIBRATION: Duration = Duration::from_millis(200);
/// The hint shown when mining flags are given for a new network that would not use proof of work.
const TO_MINE: &str = "add --ordering pow";

/// Create and start the test network, or start its stopped nodes
///
/// The ports of an existing network can be changed while it is stopped. Other flags that conflict with the
/// existing network are rejected; use `synod testnet reset` to apply them.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod testnet up\n  synod testnet up --nodes 7\n  synod testnet up --ordering pow --spacing 5\n  synod testnet up --ordering zab\n  synod testnet up --heartbeat 2s\n  synod testnet up --chain-id 31337\n  synod testnet up --test-controls --ordering paxos --nodes 1\n  synod testnet up --closed --free\n  synod testnet up --faults\n  synod testnet up --foreground --listen 0.0.0.0"
)]
pub(crate) struct Up {
    #[command(flatten)]
    flags: Flags,
    #[command(flatten)]
    container: ContainerFlags,
}

/// Delete the network, and start a new one
///
/// This command takes the flags of `synod testnet up`. An omitted flag keeps the old network's value instead
/// of the default, except for --seed. If there is no network yet, the command creates one.
///
/// Snapshots belong to their network, so the command asks before it deletes a network that has any.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod testnet reset\n  synod testnet reset --ordering pow --faults\n  synod testnet reset --only"
)]
pub(crate) struct Reset {
    /// Delete the network without starting a new one
    #[arg(long, conflicts_with = "Flags")]
    only: bool,
    /// Delete the network's snapshots without asking
    #[arg(long, short)]
    yes: bool,
    #[command(flatten)]
    flags: Flags,
}

impl Up {
    fn from_flags(flags: Flags) -> Self {
        Self { flags, container: ContainerFlags::default() }
    }

    pub(super) fn run(mut self, testnet: &Testnet, context: &Context) -> Outcome<()> {
        self.flags.read_alloc_file(context)?;
        self.container.run(testnet, context, || {
            super::fault::run_and_report_ended_faults(testnet, context, || self.start(testnet, context))?;
            super::attack::warn_of_former_attackers(testnet, context);
            Ok(())
        })
    }

    fn start(&self, testnet: &Testnet, context: &Context) -> Outcome<()> {
        let progress = context.output.progress("measuring this machine, starting nodes");
        let existing =
            testnet.options().ok().map(|made| self.with_compared_accounts(testnet, made)).transpose()?;
        let before = testnet.endpoints().ok();
        let options = match &existing {
            Some(made) => self.reconcile_flags(testnet, made)?,
            None => {
                let options = prepare_new_options(&self.flags, self.flags.new_network_options())?;
                requested_ports::require_free(&self.flags, testnet, &options)?;
                options
            }
        };
        super::gateway::check_options(testnet, &options)?;
        let mut started = testnet.up(&options).map_err(to_failure)?;
        if !started.created {
            let made = match existing {
                Some(made) => made,
                None => {
                    // Another command created the network in the meantime, so the flags have not been checked
                    // against it yet.
                    let made =
                        self.with_compared_accounts(testnet, testnet.options().map_err(to_failure)?)?;
                    self.reconcile_flags(testnet, &made)?;
                    made
                }
            };
            if let Err(refusal) = self.check_flags_against_live_rules(&made, &mut started.endpoints, context)
            {
                stop_started_nodes(testnet, &started)?;
                return Err(refusal);
            }
        }
        stop_unless_on_requested_ports(&self.flags, testnet, &started)?;
        drop(progress);
        report_changed_rpc_addresses(context, before.as_ref(), &started);
        warn_of_differences(&self.flags, &started, context);
        context.output.result(&Ready { started });
        Ok(())
    }

    /// Adds an existing network's imported accounts to its options, if `--alloc-file` must be compared with them.
    fn with_compared_accounts(&self, testnet: &Testnet, mut made: Options) -> Outcome<Options> {
        if self.flags.has_alloc_file() {
            made.imported = Arc::new(testnet.imported_accounts().map_err(to_failure)?);
        }
        Ok(made)
    }

    /// Checks the flags against an existing network, and applies the port flags if the network is stopped.
    fn reconcile_flags(&self, testnet: &Testnet, made: &Options) -> Outcome<Options> {
        let flags = &self.flags;
        let wanted = self.flags.override_options(made);
        if wanted.ordering.has_committee() != made.ordering.has_committee() {
            let message =
                format!("the existing network was made with {}, not with {}", made.ordering, wanted.ordering);
            let hint = format!("start it unchanged with `synod testnet up`, or {}", flags.reset_hint(made));
            return Err(Failure::failed(codes::OTHER_ORDERING, message).hint(hint));
        }
        let to_mine = match flags.ordering {
            None => format!("{} --ordering pow", flags.reset_hint(made).trim_end()),
            Some(_) => reset_hint("--ordering pow"),
        };
        flags.check_applicable_to_ordering(made.ordering, &to_mine)?;
        let endpoints = Folder::lock(testnet.root()).and_then(|folder| folder.endpoints());
        // Ignore errors here: startup repairs an interrupted restore, and reports any other damage.
        let Ok(endpoints) = endpoints else { return Ok(wanted) };
        flags.require_match_with_network(made, &endpoints)?;
        requested_ports::require_free(flags, testnet, &wanted)?;
        if testnet.set_ports(&wanted).map_err(to_failure)? {
            return Ok(wanted);
        }
        let Some(Mismatch { flag, requested, actual }) =
            requested_ports::mismatches(flags, &endpoints).next()
        else {
            return Ok(wanted);
        };
        let all: Vec<String> =
            flags.ports().into_iter().flatten().map(|(flag, port)| format!("{flag} {port}")).collect();
        Err(Failure::failed(
            codes::OTHER_OPTIONS,
            format!("the network runs on port {actual}, so {flag} {requested} cannot be applied"),
        )
        .hint(format!(
            "restart the network, which keeps its chain: synod testnet down && synod testnet up {}",
            all.join(" ")
        )))
    }

    /// Rejects flags that conflict with the existing network's consensus protocol or chain rules. Validators
    /// can change both while the chain runs, so the current values are queried from the nodes. If no node
    /// responds, the genesis values are used.
    fn check_flags_against_live_rules(
        &self,
        made: &Options,
        endpoints: &mut Endpoints,
        context: &Context,
    ) -> Outcome<()> {
        if endpoints.has_miners() {
            return Ok(());
        }
        let mut closed = made.consortium.closed;
        let mut free = made.consortium.free;
        let mut fork = made.fork.unwrap_or_default();
        let mut code_bytes = made.code_bytes.unwrap_or(DEFAULT_CODE_BYTES);
        let node_statuses = responding_statuses(endpoints.nodes.clone(), context)?;
        if let Some((node, status)) = node_statuses.into_iter().max_by_key(|(_, status)| status.head.height) {
            endpoints.ordering = status.ordering;
            if let Ok(rules) = client(&node)?.rules(None, None) {
                closed = rules.settings.closed;
                free = rules.settings.free;
                fork = rules.settings.fork;
                code_bytes = rules.settings.limits.code_limit_bytes();
            }
        }
        let flags = &self.flags;
        let present = &endpoints.ordering;
        let refuse = |code, problem: String, change: String| {
            Err(Failure::failed(code, format!("the existing network {problem}"))
                .hint(format!("start it with `synod testnet up`{change}; or {}", flags.reset_hint(made))))
        };
        if let Some(wanted) = flags.ordering.filter(|wanted| wanted.name() != present) {
            let change = format!(", then change its ordering with `synod validator order {wanted}`");
            return refuse(
                codes::OTHER_ORDERING,
                format!("is ordered by {present}, not by {wanted}"),
                change,
            );
        }
        if let Some(wanted) = flags.fork.filter(|wanted| *wanted != fork) {
            return refuse(
                codes::OTHER_OPTIONS,
                format!("runs without --fork {wanted} (it has {fork})"),
                String::new(),
            );
        }
        if let Some(wanted) = flags.code_bytes.filter(|wanted| *wanted != code_bytes) {
            let problem = format!("runs without --code-bytes {wanted} (it has {code_bytes})");
            let change = if wanted > code_bytes {
                format!(", then run `synod validator set code_bytes={wanted}`")
            } else {
                String::new()
            };
            return refuse(codes::OTHER_OPTIONS, problem, change);
        }
        match [("closed", flags.closed && !closed), ("free", flags.free && !free)]
            .into_iter()
            .find(|rule| rule.1)
        {
            Some((rule, _)) => refuse(
                codes::OTHER_OPTIONS,
                format!("runs without --{rule}"),
                format!(", then run `synod validator set {rule}=true`"),
            ),
            None => Ok(()),
        }
    }
}

fn stop_unless_on_requested_ports(flags: &Flags, testnet: &Testnet, started: &Started) -> Outcome<()> {
    let obtained = requested_ports::require_obtained(flags, testnet, &started.endpoints);
    if obtained.is_err() {
        stop_started_nodes(testnet, started)?;
    }
    obtained
}

fn stop_started_nodes(testnet: &Testnet, started: &Started) -> Outcome<()> {
    if started.started.len() == started.endpoints.nodes.len() {
        return testnet.down(false).map(drop).map_err(to_failure);
    }
    started.started.iter().try_for_each(|name| testnet.stop(name, false).map(drop).map_err(to_failure))
}

impl Reset {
    pub(super) fn run(mut self, testnet: &Testnet, context: &Context) -> Outcome<()> {
        self.flags.read_alloc_file(context)?;
        self.confirm_loss_of_snapshots(testnet, context)?;
        if self.only || !testnet.is_running() {
            Listen::store(testnet.root(), None).map_err(to_failure)?;
        }
        if self.only {
            testnet.remove().map_err(to_failure)?;
            context.output.result(&Done::new(&["the network".to_owned()], "deleted"));
            return Ok(());
        }
        // The network is deleted only if a new one can be made.
        let mut old = match testnet.options() {
            Err(TestnetError::NoNetwork(_)) => return Up::from_flags(self.flags).start(testnet, context),
            old => old.map_err(to_failure)?,
        };
        match testnet.imported_accounts() {
            Ok(imported) => old.imported = Arc::new(imported),
            Err(_) if self.flags.has_alloc_file() => {}
            // A reset is the remedy for a damaged network, so it must not fail here.
            Err(error) => context.output.warning(format_args!(
                "{error}; if the network had accounts of an --alloc-file, reset it again with that flag"
            )),
        }
        let options = self.flags.override_options(&old);
        self.flags.check_applicable_to_ordering(options.ordering, TO_MINE)?;
        super::gateway::check_options(testnet, &options)?;
        requested_ports::require_free(&self.flags, testnet, &options)?;
        Plan::new(&options).map_err(to_failure)?;
        let before = testnet.endpoints().ok();
        testnet.remove().map_err(to_failure)?;
        if !options.ordering.has_committee() && !old.consortium.is_default() {
            context.output.warning("a mined network cannot keep --closed, --free and --mintable");
        }
        let progress = context.output.progress("starting a new chain");
        let started = testnet.up(&prepare_new_options(&self.flags, options)?).map_err(to_failure)?;
        stop_unless_on_requested_ports(&self.flags, testnet, &started)?;
        drop(progress);
        warn_of_differences(&self.flags, &started, context);
        context.output.result(&Renewed { started, before, changed_flags: self.flags.changed_flags(&old) });
        Ok(())
    }

    fn confirm_loss_of_snapshots(&self, testnet: &Testnet, context: &Context) -> Outcome<()> {
        if self.yes {
            return Ok(());
        }
        let names = testnet.snapshot_names().map_err(to_failure)?;
        if names.is_empty() {
            return Ok(());
        }
        let snapshots = format!("{} ({})", count(names.len() as u64, "snapshot"), names.join(", "));
        match context.confirm(&format!("Delete the network together with {snapshots}?"), false) {
            Err(failure) if failure.code() == codes::CONFIRMATION_NEEDED => {
                let message = format!("nothing was reset, because that would also delete {snapshots}");
                Err(Failure::usage(codes::CONFIRMATION_NEEDED, message).hint(
                    "add --yes to delete the snapshots too, or set another SYNOD_HOME for the new network",
                ))
            }
            confirmed => confirmed,
        }
    }
}

/// Checks the options of a new network, and adds this machine's hash rate if its nodes mine.
fn prepare_new_options(flags: &Flags, mut options: Options) -> Outcome<Options> {
    flags.check_applicable_to_ordering(options.ordering, TO_MINE)?;
    if options.mining_threads > 0 {
        options.hash_rate = measure(Kernel::best(), 1, CALIBRATION).per_second();
    }
    Ok(options)
}

/// Warns wherever the started network differs from what the user requested.
fn warn_of_differences(flags: &Flags, started: &Started, context: &Context) {
    let pinned = context.wallet_directory().and_then(|wallet| Pin::new(&wallet).read()).unwrap_or_default();
    // The wallet follows a reset of the test network by itself, but never leaves a real network.
    if let Some(network) = pinned.filter(|network| !network.testnet)
        && let Some(node) = started.endpoints.nodes.first()
    {
        context.output.warning(format_args!(
            "the wallet uses {}; set another SYNOD_HOME for tests, or switch with `{}`",
            network.title(),
            switch_network_command(&started.endpoints.genesis_hash, Some(&node.rpc))
        ));
    }
    for variable in LISTEN_VARIABLES.into_iter().chain(NODE_VARIABLES) {
        if std::env::var_os(variable).is_some_and(|value| !value.is_empty()) {
            context.output.warning(format_args!(
                "{variable} is for a single node, so a test network ignores it; use flags such as \
                 --rpc-port, --listen and --mine"
            ));
        }
    }
    for Mismatch { flag, requested, actual } in requested_ports::mismatches(flags, &started.endpoints) {
        context.output.warning(format_args!(
            "{flag} {requested} is overridden by node0/node.toml, so node0 has port {actual}"
        ));
    }
    report_moved_ports(context, started);
}

/// Tells the user which nodes have new ports, because other programs use the old ones.
pub(super) fn report_moved_ports(context: &Context, started: &Started) {
    for Moved { name, from, to } in &started.moved {
        context.output.note(format_args!("{from} is taken, so {name} now listens on {to}"));
    }
}

/// Reports the nodes whose RPC address has changed since `before` for a reason other than a port conflict.
pub(super) fn report_changed_rpc_addresses(context: &Context, before: Option<&Endpoints>, started: &Started) {
    for (old, new) in before.iter().flat_map(|before| &before.nodes).zip(&started.endpoints.nodes) {
        if old.rpc != new.rpc && started.moved.iter().all(|moved| moved.name != new.name) {
            context
                .output
                .note(format_args!("{} now listens at {} instead of {}", new.name, new.rpc, old.rpc));
        }
    }
}
