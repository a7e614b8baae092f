//! `synod contract events` prints a contract's past events, and can follow new ones.
//!
//! A reorganisation invalidates the events of the blocks that it replaces. With `--follow`, each such event
//! is printed again and marked as removed.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use alloy_json_abi::JsonAbi;
use clap::Args;
use serde::Serialize;
use synod_api::types::{LogItem, LogsFilter, LogsRequest};
use synod_types::{B256, BlockHash, Height};

use super::line::EventLine;
use super::{ContractSession, Found, Target};
use crate::client::{CallError, Settle, interrupt};
use crate::context::Context;
use crate::contract::event::selectors;
use crate::failure::{Failure, Outcome};
use crate::reader::end_with_reader;

/// The number of recent blocks searched for events by default. The node also scans this many blocks per page
/// of results.
const RECENT: u64 = 1_000;
/// The interval at which `--follow` polls the node for new events.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// The number of recent blocks that `--follow` reads again on each poll, to detect events removed by a chain
/// reorganisation.
const AGAIN: u64 = 24;
/// The number of consecutive failed polls that `--follow` tolerates before it exits.
const RETRY_LIMIT: u32 = 120;

/// Show a contract's events
///
/// Prints one line per event, oldest first; with --json, one object per line.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod contract events TOKEN\n  synod contract events TOKEN Transfer --from-block 10 --follow\n  synod contract events 0x5FbDB2315678afecb367f032d93F642f64180aa3 --abi out/Token.json --json"
)]
pub(crate) struct Events {
    #[command(flatten)]
    target: Target,
    /// Show only events with this name or signature
    event: Option<String>,
    /// First block to search [default: search the last 1,000 blocks]
    #[arg(long, value_name = "HEIGHT")]
    from_block: Option<u64>,
    /// Last block to search [default: the latest block]
    #[arg(long, value_name = "HEIGHT", conflicts_with = "follow")]
    to_block: Option<u64>,
    /// Keep printing new events until Ctrl-C is pressed or the output pipe is closed
    #[arg(long)]
    follow: bool,
}

/// One line of output: a decoded event and its position in the chain.
#[derive(Debug, Clone, Serialize)]
struct Line {
    height: u64,
    block_hash: String,
    transaction: String,
    index: u32,
    /// True if a reorganisation has removed the event's block from the chain.
    removed: bool,
    #[serde(flatten)]
    event: EventLine,
}

/// An event's block height, log index and block hash. These tuples sort in chain order.
type Place = (Height, u32, BlockHash);

impl Events {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let contracts = ContractSession::about(context, &self.target)?;
        let found = self.target.find(&contracts)?;
        let watch = Watch { context, contracts: &contracts, found: &found, filter: self.filter(&found)? };
        let tip = contracts.session.status.head.height.0;
        let from = self.from_block.unwrap_or(tip.saturating_sub(RECENT - 1));
        if let Some(to) = self.to_block.filter(|to| *to < from) {
            return Err(Failure::usage("bad_range", format!("block {to} is before block {from}")));
        }
        let mut shown = BTreeMap::new();
        watch.show(from, self.to_block, &mut shown).settle()?;
        if self.follow { watch.follow(from, shown) } else { Ok(()) }
    }

    fn filter(&self, found: &Found) -> Outcome<LogsFilter> {
        let topics: Vec<Vec<B256>> = match &self.event {
            Some(event) => vec![selectors(found.interface()?, event)?],
            None => Vec::new(),
        };
        Ok(LogsFilter { addresses: vec![found.account.address], topics })
    }
}

struct Watch<'a> {
    context: &'a Context,
    contracts: &'a ContractSession,
    found: &'a Found,
    filter: LogsFilter,
}

impl Watch<'_> {
    /// Prints the events at or above height `from` that were added or removed since the last call. Returns
    /// the height of the node's tip.
    fn show(&self, from: u64, to: Option<u64>, shown: &mut BTreeMap<Place, Line>) -> Result<u64, CallError> {
        let mut request = LogsRequest {
            filter: self.filter.clone(),
            from_height: Some(Height(from)),
            // The node caps the range at its tip.
            to_height: Some(Height(to.unwrap_or(u64::MAX))),
            ..LogsRequest::default()
        };
        let mut seen = BTreeMap::new();
        let tip = loop {
            let page = self.contracts.session.node.logs(&request)?;
            for item in &page.logs {
                let place = (item.height, item.index, item.block_hash);
                let line = self.line(item);
                // Print each line immediately, so that output starts before a long history is fully read.
                if !shown.contains_key(&place) {
                    self.print(&line);
                }
                seen.insert(place, line);
            }
            match page.next_cursor {
                Some(cursor) => request.cursor = Some(cursor),
                None => break page.height.0,
            }
        };
        // A printed event that the node no longer returns was removed by a reorganisation.
        let gone = shown.range((Height(from), 0, BlockHash::default())..);
        for (_, line) in gone.filter(|(place, _)| !seen.contains_key(*place)) {
            self.print(&Line { removed: true, ..line.clone() });
        }
        *shown = seen;
        Ok(tip)
    }

    fn follow(&self, begin: u64, mut shown: BTreeMap<Place, Line>) -> Outcome<()> {
        interrupt::arm();
        end_with_reader();
        let node = &self.contracts.session.node;
        let mut tip = self.contracts.session.status.head.height.0;
        let mut silent = 0;
        loop {
            if matches!(node.pause(LOOK_EVERY), Err(CallError::Interrupted)) {
                return Ok(());
            }
            let from = tip.saturating_sub(AGAIN).max(begin);
            shown.retain(|(height, ..), _| height.0 >= from);
            match self.show(from, None, &mut shown) {
                Ok(now) => (tip, silent) = (now, 0),
                Err(CallError::Interrupted) => return Ok(()),
                Err(error) if silent == RETRY_LIMIT => return Err(error.into()),
                Err(_) => silent += 1,
            }
        }
    }

    fn line(&self, item: &LogItem) -> Line {
        let log = &item.log;
        let own: Option<&JsonAbi> = self.found.abi.as_ref();
        let interfaces = own.into_iter().chain(self.contracts.book.interfaces(None));
        let directory = self.contracts.directory();
        Line {
            height: item.height.0,
            block_hash: item.block_hash.to_string(),
            transaction: item.transaction.to_string(),
            index: item.index,
            removed: false,
            event: EventLine::new(log.address, &log.topics, &log.data, interfaces, &directory),
        }
    }

    fn print(&self, line: &Line) {
        match self.context.output.is_json() {
            true => self.context.output.line(line),
            false => self.context.output.text(&line.to_string()),
        }
    }
}

impl fmt::Display for Line {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let removed = if self.removed { "removed: " } else { "" };
        write!(formatter, "{:>8}  {removed}{}", self.height, self.event)
    }
}
