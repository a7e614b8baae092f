//! Prints the output of `synod join`: a short summary of the network, followed by the node's progress.

use std::cmp::Reverse;
use std::fmt;
use std::path::PathBuf;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use serde::Serialize;
use synod_api::diagnosis::CLOCK;
use synod_api::types::{Concern, StatusView};
use synod_network::PeerName;
use synod_node::config::Config;
use synod_types::address::format_address;
use synod_types::genesis::Ordering;
use synod_types::{Address, B256, Genesis, Height};
use synod_wallet::payments::draft::Wei;
use synod_wallet::text::progress_bar;

use crate::client::Node;
use crate::client::local_address::local_url;
use crate::mining::earnings::Earnings;
use crate::notices::{Notice, Notices, insert_data_directory};
use crate::output::{Output, count, shell_quote};
use crate::reachability::{ASK_FOR_BLOCKS, left_behind_warning, lowest_peer_height};
use crate::setup::{allow_command, nodes::CONFIG_FILE};

/// The number of genesis balances listed in the network summary.
const BALANCES: usize = 3;
const POLL: Duration = Duration::from_millis(500);
/// The interval between sync progress lines, and the delay before reporting that the node has no peers.
const LINES: Duration = Duration::from_secs(5);

/// The summary of the network and the local node that `synod join` prints at startup.
#[derive(Serialize)]
pub(super) struct Joined {
    event: &'static str,
    chain_id: u64,
    genesis_hash: B256,
    ordering: Ordering,
    /// The unverified chain height reported by the peer that served the genesis, if the genesis was
    /// downloaded.
    height: Option<Height>,
    supply: Wei,
    accounts: usize,
    /// The largest balances in the genesis.
    balances: Vec<Balance>,
    name: String,
    peer_id: String,
    peers: Vec<String>,
    config: String,
    pub(super) log: String,
    rpc: String,
    page: String,
    /// The command that switches the wallet to the joined network, if the wallet currently uses a different
    /// network.
    pub(super) switch_wallet: Option<String>,
    /// The account whose mining rewards are shown.
    #[serde(skip)]
    reward_to: Option<Address>,
    #[serde(skip)]
    folder: PathBuf,
}

#[derive(Serialize)]
struct Balance {
    address: String,
    balance: Wei,
}

impl Joined {
    pub(super) fn new(config: &Config, genesis: &Genesis, height: Option<Height>, peer: PeerName) -> Self {
        let mut all: Vec<_> = genesis.alloc.iter().collect();
        all.sort_by_key(|(_, balance)| Reverse(**balance));
        let largest = all.into_iter().take(BALANCES);
        Self {
            event: "joined",
            chain_id: genesis.chain_id,
            genesis_hash: genesis.hash(),
            ordering: genesis.ordering,
            height,
            supply: Wei(genesis.supply()),
            accounts: genesis.alloc.len(),
            balances: largest
                .map(|(of, wei)| Balance { address: format_address(of), balance: Wei(*wei) })
                .collect(),
            name: config.name.clone(),
            peer_id: peer.to_string(),
            peers: config.p2p.peers.clone(),
            config: config.folder.join(CONFIG_FILE).display().to_string(),
            log: config.folder.join("logs/node.log").display().to_string(),
            rpc: local_url(config.rpc.listen),
            page: local_url(config.web.listen),
            switch_wallet: None,
            reward_to: if genesis.ordering.has_committee() { None } else { config.mining.reward_to },
            folder: config.folder.clone(),
        }
    }
}

impl fmt::Display for Joined {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(formatter, "✓ chain {}, genesis {}", self.chain_id, self.genesis_hash)?;
        let height = self.height.map_or_default(|height| format!("; a peer is at block {height}"));
        writeln!(formatter, "  order    {} in the genesis{height}", self.ordering)?;
        writeln!(
            formatter,
            "  supply   {} in {} at the start",
            self.supply,
            count(self.accounts as u64, "account")
        )?;
        for Balance { address, balance } in &self.balances {
            writeln!(formatter, "           {address}  {balance}")?;
        }
        writeln!(formatter, "  node     {}, explorer {}\n  log      {}", self.rpc, self.page, self.log)?;
        if let Some(command) = &self.switch_wallet {
            writeln!(
                formatter,
                "The wallet uses another network. To switch, run in another terminal:\n  {command}"
            )?;
        }
        write!(formatter, "To invite others: synod invite --config {}", shell_quote(&self.config))
    }
}

/// A progress report on the joined node. `event` is `refused`, `alone`, `syncing`, `behind` or `ready`.
#[derive(Serialize)]
struct State {
    event: &'static str,
    height: Height,
    peers: u32,
    isolated: bool,
    message: String,
    /// True if the message repeats a warning, which a terminal shows as a notice.
    #[serde(skip)]
    repeats_warning: bool,
}

impl State {
    /// Builds a progress report from the node's status. `lowest` is the lowest chain height that any peer
    /// reports.
    fn of(status: &StatusView, joined: &Joined, lowest: Option<Height>) -> Self {
        let height = status.head.height;
        let peers = status.peers;
        let mut repeats_warning = false;
        let (event, message) = if peers == 0 && status.links.iter().any(|link| link.refuses) {
            let command = allow_command(&joined.name, &joined.peer_id);
            (
                "refused",
                format!("the network is closed; this node waits until a member has listed it:\n  {command}"),
            )
        } else if let Some(Concern { sentence, hint, .. }) = status.isolation() {
            let tried: String = joined.peers.iter().map(|peer| format!("\n  tried {peer}")).collect();
            ("alone", format!("{sentence}\n  {hint}{tried}"))
        } else if let Some(clock) = status.concerns.iter().find(|concern| concern.code == CLOCK) {
            repeats_warning = true;
            ("behind", format!("{}\n  {}", clock.sentence, clock.hint))
        } else if let Some(sync) = &status.syncing {
            (
                "syncing",
                progress_bar(height.0, sync.target_height.max(joined.height.unwrap_or_default()).0, "block"),
            )
        } else if status.is_fetching_headers() {
            ("syncing", format!("at block {height}; fetching the headers of a longer chain"))
        } else if let Some(behind) = left_behind_warning(status, lowest) {
            ("behind", format!("{behind}\n  {ASK_FOR_BLOCKS}"))
        } else {
            let mined = status
                .mining
                .as_ref()
                .map(|own| format!("; mining, {} found", count(own.blocks_found, "block")));
            (
                "ready",
                format!(
                    "at block {height} with {}{}; Ctrl-C stops the node",
                    count(peers, "peer"),
                    mined.unwrap_or_default()
                ),
            )
        };
        Self { event, height, peers, isolated: status.isolated, message, repeats_warning }
    }
}

impl fmt::Display for State {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.message)
    }
}

/// An output event with the mining earnings of the node's reward account.
#[derive(Serialize)]
#[serde(tag = "event", rename = "earnings")]
struct Earned {
    earnings: Earnings,
}

impl fmt::Display for Earned {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.earnings.fmt(formatter)
    }
}

/// Polls the reward account's mining earnings, and remembers the last result.
#[derive(Default)]
struct EarningsPoll {
    read_at: Option<Instant>,
    shown: Option<Earnings>,
}

impl EarningsPoll {
    /// Returns the mining earnings if a poll is due and the amounts have changed.
    fn poll_if_changed(&mut self, node: &Node, joined: &Joined) -> Option<Earned> {
        if self.read_at.is_some_and(|at| at.elapsed() < Earnings::INTERVAL) {
            return None;
        }
        self.read_at = Some(Instant::now());
        let earnings = Earnings::fetch(node, joined.genesis_hash, joined.reward_to?)?;
        earnings.differs_from(self.shown.replace(earnings)).then_some(Earned { earnings })
    }
}

/// Updates a progress line, and prints changes in the node's state, warnings, earnings and reorganisation
/// losses. Runs until the sender of `ended` is dropped.
pub(super) fn print_node_progress(output: Output, node: &Node, joined: &Joined, ended: &Receiver<()>) {
    let progress = output.progress("starting the node");
    let mut seen = "";
    let mut printed_event = "";
    let mut printed_at = Instant::now();
    let mut notices = Notices::default();
    let mut earnings = EarningsPoll::default();
    while ended.recv_timeout(POLL) == Err(RecvTimeoutError::Timeout) {
        let Ok(mut status) = node.status_within(LINES) else { continue };
        insert_data_directory(&mut status, &joined.folder);
        let state = State::of(&status, joined, lowest_peer_height(node));
        progress.set_message(state.message.lines().next().unwrap_or_default());
        // A node briefly appears ready between its first connection and the first headers, so wait for two
        // polls that agree.
        let is_steady = std::mem::replace(&mut seen, state.event) == state.event;
        let is_new = state.event != printed_event;
        let is_due = printed_at.elapsed() >= LINES;
        let must_print = match state.event {
            "alone" | "behind" => is_new && is_due && is_steady,
            "syncing" => is_new || is_due,
            _ => is_new && is_steady,
        };
        if must_print {
            printed_event = state.event;
            printed_at = Instant::now();
            if output.is_json() || !state.repeats_warning {
                // Ignore write errors: the node must keep running even if its output is closed.
                progress.suspend(|| drop(output.result_ignoring_closed_pipe(&state)));
            }
        }
        let losses = notices.unreported_reorganisations(node, &status, status.started_at);
        let mut warnings = notices.warning_changes(&status);
        // The state above reports isolation, together with the peers that were tried.
        warnings.retain(|notice| !matches!(notice, Notice::Isolated { .. }));
        for notice in notices.port_mapping_change(&status).into_iter().chain(warnings).chain(losses) {
            progress.suspend(|| drop(output.result_ignoring_closed_pipe(&notice)));
        }
        if matches!(printed_event, "ready" | "alone")
            && let Some(earned) = earnings.poll_if_changed(node, joined)
        {
            progress.suspend(|| drop(output.result_ignoring_closed_pipe(&earned)));
        }
    }
}
