//! The flags of `synod testnet up` and `reset`. Every flag is either applied or rejected, never silently
//! ignored.

use std::path::PathBuf;
use std::sync::Arc;

use clap::Args;
use synod_api::codes;
use synod_api::shell::shell_quote;
use synod_client::failure::{Failure, Outcome};
use synod_node::config::{CommitteeConfig, Span};
use synod_testnet::folder::Endpoints;
use synod_testnet::plan::{ImportedAccounts, Options};
use synod_types::ForkName;
use synod_types::committee::{Quorums, fault_model, usual_members};
use synod_types::genesis::{CHAIN_ID_LIMIT, DEFAULT_CODE_BYTES, Ordering};
use synod_types::rules::Consortium;
use synod_wallet::tables::Mark;

use crate::choice::{fork_parser, ordering_parser};
use crate::context::Context;
use crate::rules::parse_code_bytes;
use crate::setup::allocation::Allocation;
use crate::testnet_errors::reset_hint;
use crate::wallet::values::decimal_mark_parser;

/// The offset of a node's getwork port from its RPC port. Networks with different RPC ports thus get
/// different getwork ports too.
const GETWORK_OFFSET: u16 = 9332 - 8545;
/// The chain id that Hardhat and anvil use by default.
pub(super) const HARDHAT_CHAIN_ID: u64 = 31_337;

#[derive(Debug, Args)]
pub(super) struct Flags {
    /// Number of nodes [default: 4, or 3 under paxos and zab]
    #[arg(long)]
    nodes: Option<usize>,
    /// Ordering (consensus protocol) of the network [default: pbft]
    #[arg(long, value_parser = ordering_parser())]
    pub(super) ordering: Option<Ordering>,
    /// Under proof of work: mining threads per node; 0 turns mining off [default: 1]
    #[arg(long)]
    mine: Option<usize>,
    /// Under proof of work: seconds between blocks [default: 2]
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=3600))]
    spacing: Option<u32>,
    /// Under a committee: produce an empty block after this much idle time, such as 2s [default: never]
    #[arg(long, value_name = "TIME", value_parser = parse_heartbeat)]
    heartbeat: Option<Span>,
    /// Chain id; the project templates of Ethereum tools expect 31337 [default: random]
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..CHAIN_ID_LIMIT))]
    chain_id: Option<u64>,
    /// Add the accounts and contracts of a geth or Besu genesis, or a list of balances, as `synod init` does
    #[arg(long, value_name = "FILE")]
    alloc_file: Option<PathBuf>,
    /// Decimal separator in the --alloc-file table, if it cannot be detected from the amounts
    #[arg(long, value_parser = decimal_mark_parser(), ignore_case = true, value_name = "MARK", requires = "alloc_file")]
    decimal: Option<Mark>,
    /// The contents of `alloc_file`, once [`Self::read_alloc_file`] has run.
    #[arg(skip)]
    imported: Option<Arc<ImportedAccounts>>,
    /// EVM hard fork to run; cancun implies --no-payment-names [default: osaka]
    #[arg(long, value_parser = fork_parser())]
    pub(super) fork: Option<ForkName>,
    /// The maximum size of a contract's code, up to 64KiB [default: 24KiB]
    #[arg(long, value_name = "SIZE", value_parser = parse_code_bytes)]
    pub(super) code_bytes: Option<u32>,
    /// Do not enforce payment names, as on a network of a release before 0.10.0
    #[arg(long)]
    no_payment_names: bool,
    /// Under a committee: let only members and listed nodes connect
    #[arg(long)]
    pub(super) closed: bool,
    /// Under a committee: charge no fees
    #[arg(long)]
    pub(super) free: bool,
    /// Under a committee: allow creating new coins with `synod validator mint`
    #[arg(long)]
    mintable: bool,
    /// Present native transactions to Ethereum tools as type 2, which the Go client and `cast run` require
    #[arg(long)]
    native_as_type_2: bool,
    /// Serve the snapshots, time and mining methods of Hardhat and anvil at the RPC port, and move the nodes to the
    /// following ports; implies --no-sync and --chain-id 31337
    #[arg(long, conflicts_with = "heartbeat")]
    test_controls: bool,
    /// Route all peer links through a proxy, so that `synod testnet fault` can disrupt them
    #[arg(long)]
    faults: bool,
    /// Derive the keys and the genesis salt from this seed, to make them reproducible
    #[arg(long)]
    seed: Option<u64>,
    /// The first RPC port, which must be free [default: 8545, or the next free port]
    #[arg(long)]
    rpc_port: Option<u16>,
    /// The first peer port, which must be free [default: 30300, or the next free port]
    #[arg(long)]
    p2p_port: Option<u16>,
    /// The first port for metrics and health checks, which must be free [default: 9100, or the next free port]
    #[arg(long)]
    web_port: Option<u16>,
    /// Under proof of work: the first port for getwork miners, such as minerd and cpuminer-opt [default: 9332,
    /// shifted like --rpc-port from 8545]
    #[arg(long)]
    getwork_port: Option<u16>,
    /// Never sync to disk; this is faster, but a power cut can lose the chain
    #[arg(long)]
    no_sync: bool,
}

fn parse_heartbeat(text: &str) -> Result<Span, String> {
    let heartbeat = Span(crate::duration::parse_any(text)?);
    CommitteeConfig::heartbeat_problem(heartbeat).map_or(Ok(heartbeat), Err)
}

impl Flags {
    /// Reads the file of `--alloc-file`, if the flag was given.
    pub(super) fn read_alloc_file(&mut self, context: &Context) -> Outcome<()> {
        let Some(path) = &self.alloc_file else { return Ok(()) };
        let mut allocation = Allocation::for_test_network(context);
        allocation.add_file(path, self.decimal)?;
        let contracts = std::mem::take(&mut allocation.contracts);
        self.imported = Some(Arc::new(ImportedAccounts { balances: allocation.into_balances(), contracts }));
        Ok(())
    }

    pub(super) fn has_alloc_file(&self) -> bool {
        self.alloc_file.is_some()
    }

    /// Returns `--alloc-file` with its value, if the file's accounts differ from the imported accounts of `has`.
    fn differing_alloc_file(&self, has: &Options) -> Option<String> {
        let path = self.alloc_file.as_ref()?;
        if self.imported.as_ref()?.is_equivalent(&has.imported, has) {
            return None;
        }
        let decimal = match self.decimal {
            Some(Mark::Point) => " --decimal point",
            Some(Mark::Comma) => " --decimal comma",
            None => "",
        };
        Some(format!("--alloc-file {}{decimal}", shell_quote(path.display())))
    }

    /// Returns the options for a new network: the defaults, overridden by these flags.
    pub(super) fn new_network_options(&self) -> Options {
        self.override_options(&Options::new(self.ordering.unwrap_or(Ordering::Pbft)))
    }

    /// Returns the options for a network that replaces `old`. Options without a flag keep their old values
    /// where the consensus protocol allows it. The seed is not kept, so that the new chain differs from the
    /// old one.
    pub(super) fn override_options(&self, old: &Options) -> Options {
        let ordering = self.ordering.unwrap_or(old.ordering);
        let has_enough = fault_model(ordering).is_none_or(|model| Quorums::new(old.nodes, model).is_ok());
        let rpc_port = self.rpc_port.unwrap_or(old.rpc_port);
        // A default getwork port moves with the RPC port, while an explicitly chosen one stays.
        let getwork_port = match old.getwork_port.wrapping_sub(old.rpc_port) {
            GETWORK_OFFSET => rpc_port.wrapping_add(GETWORK_OFFSET),
            _ => old.getwork_port,
        };
        let options = Options {
            nodes: self.nodes.unwrap_or(if has_enough { old.nodes } else { usual_members(ordering) }),
            ordering,
            mining_threads: self.mine.unwrap_or(if old.ordering.has_committee() {
                1
            } else {
                old.mining_threads
            }),
            seed: self.seed,
            rpc_port,
            p2p_port: self.p2p_port.unwrap_or(old.p2p_port),
            web_port: self.web_port.unwrap_or(old.web_port),
            getwork_port: self.getwork_port.unwrap_or(getwork_port),
            sync: old.sync && !self.no_sync && !self.test_controls,
            faults: old.faults || self.faults,
            hash_rate: 1e6,
            spacing_seconds: self.spacing.unwrap_or(old.spacing_seconds),
            roomy: old.roomy,
            test_controls: old.test_controls || self.test_controls,
            imported: Arc::clone(self.imported.as_ref().unwrap_or(&old.imported)),
            heartbeat: self.heartbeat.unwrap_or(if self.test_controls {
                Span::default()
            } else {
                old.heartbeat
            }),
            chain_id: self.chain_id.or(self.test_controls.then_some(HARDHAT_CHAIN_ID)).or(old.chain_id),
            fork: self.fork.or(old.fork).or(Some(ForkName::NEWEST)),
            code_bytes: self.code_bytes.or(old.code_bytes),
            no_payment_names: old.no_payment_names || self.no_payment_names,
            native_as_type_2: old.native_as_type_2 || self.native_as_type_2,
            consortium: Consortium {
                closed: old.consortium.closed || self.closed,
                free: old.consortium.free || self.free,
                mintable: old.consortium.mintable || self.mintable,
                ..old.consortium.clone()
            },
        };
        if ordering.has_committee() {
            Options { mining_threads: 0, ..options }
        } else {
            Options { heartbeat: Span::default(), consortium: Consortium::default(), ..options }
        }
    }

    /// Rejects flags that do not apply to the consensus protocol `ordering`: validator flags under proof of
    /// work, and mining flags under any other protocol. `to_mine` is the error hint that explains how to get
    /// a proof-of-work network.
    pub(super) fn check_applicable_to_ordering(&self, ordering: Ordering, to_mine: &str) -> Outcome<()> {
        if self.heartbeat.is_some() && !ordering.has_committee() {
            let message = "--heartbeat needs a committee, but this network is mined";
            return Err(Failure::usage(codes::NO_COMMITTEE, message)
                .hint("miners make empty blocks anyway; --spacing sets how often"));
        }
        if (self.closed || self.free || self.mintable) && !ordering.has_committee() {
            let message = "--closed, --free and --mintable need a committee, but this network is mined";
            return Err(Failure::usage(codes::NO_COMMITTEE, message));
        }
        let mined = [("--mine", self.mine.is_some()), ("--spacing", self.spacing.is_some())];
        match mined.into_iter().find(|(_, given)| *given) {
            Some((flag, _)) if ordering.has_committee() => Err(Failure::usage(
                codes::NO_MINING,
                format!("{flag} needs proof of work, but a committee orders this network"),
            )
            .hint(to_mine)),
            _ => Ok(()),
        }
    }

    /// Returns the name and value of each port flag that was given, in the order of
    /// [`synod_testnet::ports::first_ports`].
    pub(super) fn ports(&self) -> [Option<(&'static str, u16)>; 4] {
        let ports = [
            ("--rpc-port", self.rpc_port),
            ("--p2p-port", self.p2p_port),
            ("--web-port", self.web_port),
            ("--getwork-port", self.getwork_port),
        ];
        ports.map(|(flag, port)| Some((flag, port?)))
    }

    /// Rejects flags that conflict with the existing network. Settings that a committee can change at runtime
    /// are not checked here.
    pub(super) fn require_match_with_network(&self, made: &Options, endpoints: &Endpoints) -> Outcome<()> {
        let mut present = Options { chain_id: Some(endpoints.chain_id), ..made.clone() };
        // Compare with the current state, because nodes may have joined and users may have edited the
        // settings.
        if self.nodes != Some(made.nodes) {
            present.nodes = endpoints.nodes.len();
        }
        if let Some(settings) = endpoints.nodes.first().and_then(|node| node.settings().ok()) {
            present.mining_threads = if settings.mining.enabled { settings.mining.threads } else { 0 };
            present.heartbeat = settings.committee.heartbeat;
            present.native_as_type_2 = settings.rpc.native_as_type_2;
            present.sync = settings.storage.sync;
        }
        if made.ordering.has_committee() {
            present.code_bytes = self.code_bytes;
            present.ordering = self.ordering.unwrap_or(made.ordering);
            present.fork = self.fork;
            present.consortium.closed = true;
            present.consortium.free = true;
        }
        let unmet: Vec<String> =
            self.differing_flags(&present).into_iter().map(|(flag, has)| flag + &has).collect();
        if unmet.is_empty() {
            return Ok(());
        }
        Err(Failure::failed(
            codes::OTHER_OPTIONS,
            format!("the existing network was made without {}", unmet.join(", ")),
        )
        .hint(format!("start it unchanged with `synod testnet up`, or {}", self.reset_hint(made))))
    }

    /// Returns a hint with the `synod testnet reset` command that recreates the test network with these
    /// flags. `made` holds the existing network's options, so that unchanged options can be omitted.
    pub(super) fn reset_hint(&self, made: &Options) -> String {
        let flags = self.changed_flags(made).into_iter();
        let ports = self.ports().into_iter().flatten().map(|(flag, port)| format!("{flag} {port}"));
        reset_hint(&flags.chain(ports).collect::<Vec<_>>().join(" "))
    }

    /// Returns the flags, with their values, by which a reset changes the options `made`. Port flags are ignored.
    pub(super) fn changed_flags(&self, made: &Options) -> Vec<String> {
        self.differing_flags(&Options { seed: None, ..made.clone() })
            .into_iter()
            .map(|(flag, _)| flag)
            .collect()
    }

    /// Returns the command-line flags whose values differ from the existing network's options (`has`), each
    /// with a note that gives the existing value. Port flags are ignored.
    fn differing_flags(&self, has: &Options) -> Vec<(String, String)> {
        fn value<T: PartialEq + std::fmt::Display>(
            flag: &str,
            given: Option<T>,
            has: Option<T>,
        ) -> Option<(String, String)> {
            let given = given.filter(|given| Some(given) != has.as_ref())?;
            Some((format!("{flag} {given}"), has.map_or_default(|has| format!(" (it has {has})"))))
        }
        let switch =
            |flag: &str, given: bool, has: bool| (given && !has).then(|| (flag.to_owned(), String::new()));
        let flags = [
            value("--ordering", self.ordering, Some(has.ordering)),
            value("--nodes", self.nodes, Some(has.nodes)),
            value("--mine", self.mine, (!has.ordering.has_committee()).then_some(has.mining_threads)),
            value("--spacing", self.spacing, Some(has.spacing_seconds)),
            value("--heartbeat", self.heartbeat, Some(has.heartbeat)),
            value("--chain-id", self.chain_id, has.chain_id),
            // Earlier releases stored no fork.
            value("--fork", self.fork, Some(has.fork.unwrap_or_default())),
            value("--code-bytes", self.code_bytes, Some(has.code_bytes.unwrap_or(DEFAULT_CODE_BYTES))),
            value("--seed", self.seed, has.seed),
            self.differing_alloc_file(has).map(|flag| (flag, String::new())),
            switch("--no-payment-names", self.no_payment_names, has.no_payment_names),
            switch("--closed", self.closed, has.consortium.closed),
            switch("--free", self.free, has.consortium.free),
            switch("--mintable", self.mintable, has.consortium.mintable),
            switch("--native-as-type-2", self.native_as_type_2, has.native_as_type_2),
            switch("--test-controls", self.test_controls, has.test_controls),
            switch("--faults", self.faults, has.faults),
            switch("--no-sync", self.no_sync, !has.sync),
        ];
        flags.into_iter().flatten().collect()
    }
}
