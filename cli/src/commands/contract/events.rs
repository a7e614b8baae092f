//! `synod contract events` prints a contract's past events, and can follow new ones.
//!
//! A reorganisation invalidates the events of the blocks that it replaces. With `--follow`, each such event
//! is printed again and marked as removed.

use std::collections::VecDeque;
use std::fmt;
use std::time::Duration;

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_api::types::{BlockReference, Cursor, ErrorCode, LogItem, LogsFilter, LogsRequest, StatusView};
use synod_client::failure::{Exit, Failure, Outcome};
use synod_types::{Address, B256, Height};
use synod_wallet::contracts::event::selectors;

use super::{ContractSession, ResolvedContract, Target, proxy};
use crate::client::{CallError, interrupt};
use crate::closed_stdout::exit_when_stdout_closes;
use crate::context::{Context, Session};
use crate::decoder::{Decoder, EventLine, UpgradeTracker};

/// The interval at which `--follow` polls the node for new events.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// The number of printed events that `--follow` remembers, to report them as removed after a reorganisation.
const REMEMBERED_EVENTS: usize = 100_000;
/// The number of consecutive failed polls that `--follow` tolerates before it exits.
const RETRY_LIMIT: u32 = 120;

/// Show a contract's events
///
/// Prints one line per event, oldest first; with --json, one object per line.
///
/// If the node lacks early blocks that may hold events, the command prints the later events, and then fails with
/// the range that it could not search. With --follow, it reports that range first, and continues.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod contract events TOKEN\n  synod contract events TOKEN Transfer --from-block 10 --follow\n  synod contract events 0x5FbDB2315678afecb367f032d93F642f64180aa3 --abi out/Token.json --json"
)]
pub(crate) struct Events {
    #[command(flatten)]
    target: Target,
    /// Show only events with this name or signature
    event: Option<String>,
    /// First block to search [default: the start of the chain]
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

impl Events {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let contracts = ContractSession::open_read_only(context)?.for_target(&self.target);
        let found = self.target.resolve_contract(context, &contracts)?;
        let (from, unsearched) = match self.from_block {
            Some(from) => (from, None),
            None => default_start(&contracts.session, found.account.address),
        };
        if let (Some(from), Some(to)) = (self.from_block, self.to_block)
            && to < from
        {
            return Err(Failure::usage(codes::BAD_RANGE, format!("block {to} is before block {from}")));
        }
        let mut printer = EventPrinter {
            context,
            session: &contracts.session,
            decoder: contracts.decoder(context, None).with_abis(&found.chosen_abi),
            upgrades: UpgradeTracker::default(),
            filter: self
                .filter(&found)
                .map_err(|failure| proxy::add_proxy_hint(failure, &found, None, context, &contracts))?,
            first_height: Height(from),
            read_up_to: None,
            printed: VecDeque::new(),
            is_history_truncated: false,
        };
        if self.follow {
            match unsearched {
                // With --json, a warning would be hidden.
                Some(failure) if context.output.is_json() => context.output.failure(&failure),
                Some(failure) => context.output.warning(failure),
                None => {}
            }
            return printer.follow();
        }
        // The node caps the range at its tip.
        printer.print_new(Height(self.to_block.unwrap_or(u64::MAX)))?;
        unsearched.map_or(Ok(()), Err)
    }

    fn filter(&self, found: &ResolvedContract) -> Outcome<LogsFilter> {
        let topics: Vec<Vec<B256>> = match &self.event {
            Some(event) => vec![selectors(found.require_abi()?, event)?],
            None => Vec::new(),
        };
        Ok(LogsFilter { addresses: vec![found.account.address], topics })
    }
}

/// Returns the first block that the node can search, and an error if the contract may have earlier events.
fn default_start(session: &Session, contract: Address) -> (u64, Option<Failure>) {
    let last_missing = session.status.base_height.0;
    if last_missing == 0 {
        return (0, None);
    }
    let first_kept = last_missing.saturating_add(1);
    if was_deployed_in_kept_blocks(session, contract) {
        return (first_kept, None);
    }
    let message = format!(
        "blocks 1 to {last_missing} were not searched, because this node lacks them, so events may be missing"
    );
    let failure = Failure::new(Exit::Indeterminate, codes::PRUNED, message)
        .hint(format!(
            "use --rpc with a node that has all blocks; if the later events are enough, add --from-block {first_kept}"
        ))
        .details(serde_json::json!({ "first_height": first_kept }));
    (first_kept, Some(failure))
}

/// True if the contract has code now, but had none in the oldest state that follows all missing blocks.
fn was_deployed_in_kept_blocks(session: &Session, contract: Address) -> bool {
    let StatusView { base_height, state_height, .. } = session.status;
    let oldest = BlockReference::Height(base_height.max(state_height.unwrap_or_default()));
    session.node.code_at(contract, oldest).is_ok_and(|then| then.code.is_empty())
        && session.node.code(contract).is_ok_and(|now| !now.code.is_empty())
}

struct EventPrinter<'a> {
    context: &'a Context,
    session: &'a Session,
    decoder: Decoder<'a>,
    upgrades: UpgradeTracker,
    filter: LogsFilter,
    first_height: Height,
    /// The block up to which all events have been printed.
    read_up_to: Option<Cursor>,
    /// The latest printed events that have not been reported as removed, oldest first.
    printed: VecDeque<LogItem>,
    /// True if older events have been dropped from `printed`.
    is_history_truncated: bool,
}

impl EventPrinter<'_> {
    fn follow(&mut self) -> Outcome<()> {
        self.poll()?;
        interrupt::start_catching_signals();
        exit_when_stdout_closes();
        let mut failures = 0;
        loop {
            match self.session.node.pause(LOOK_EVERY).and_then(|()| self.poll()) {
                Ok(()) => failures = 0,
                Err(CallError::Interrupted) => return Ok(()),
                Err(CallError::Denied(failure)) => return Err(failure),
                Err(error) if failures == RETRY_LIMIT => return Err(error.into()),
                Err(_) => failures += 1,
            }
        }
    }

    fn poll(&mut self) -> Result<(), CallError> {
        let StatusView { head, genesis_hash, .. } = self.session.node.status()?;
        if genesis_hash != self.session.network.genesis_hash {
            let failure = Failure::new(
                Exit::Verification,
                codes::WRONG_NETWORK,
                "the node now belongs to another network",
            );
            return Err(CallError::Denied(
                failure.hint("if the test network was reset, run the command again"),
            ));
        }
        // A committee's blocks are final, so a node that lacks one is only behind.
        if !self.session.network_has_committee() {
            self.print_removed()?;
            if self.read_up_to.is_none() {
                self.decoder.forget_contracts();
            }
        }
        self.print_new(head.height)?;
        self.read_up_to = Some(Cursor { height: head.height, hash: head.hash });
        Ok(())
    }

    /// Reports the printed events whose blocks have left the chain, newest first.
    fn print_removed(&mut self) -> Result<(), CallError> {
        if let Some(block) = self.read_up_to
            && !self.is_in_chain(block)?
        {
            self.read_up_to = None;
        }
        while let Some(last) = self.printed.back() {
            let block = Cursor { height: last.height, hash: last.block_hash };
            if self.is_in_chain(block)? {
                return Ok(());
            }
            self.read_up_to = None;
            let first_in_block = self.printed.partition_point(|item| item.height < block.height);
            for item in self.printed.split_off(first_in_block.min(self.printed.len() - 1)).iter().rev() {
                self.print(item, true);
            }
        }
        if self.is_history_truncated {
            let message = format!(
                "a reorganisation removed at least {REMEMBERED_EVENTS} events, and older ones may be gone too"
            );
            return Err(CallError::Denied(
                Failure::failed(codes::TOO_DEEP, message).hint("run the command again"),
            ));
        }
        Ok(())
    }

    /// Prints the events up to height `to` that follow the printed ones.
    fn print_new(&mut self, to: Height) -> Result<(), CallError> {
        let last = self.printed.back().map(|item| (item.height, item.index));
        let unread = self.read_up_to.map(|block| Height(block.height.0.saturating_add(1)));
        let from = unread.max(last.map(|(height, _)| height)).unwrap_or_default().max(self.first_height);
        if from > to {
            return Ok(());
        }
        let mut request = LogsRequest {
            filter: self.filter.clone(),
            from_height: Some(from),
            to_height: Some(to),
            ..LogsRequest::default()
        };
        loop {
            let page = self.session.node.logs(&request)?;
            self.require_same_branch()?;
            for item in page.logs.into_iter().filter(|item| Some((item.height, item.index)) > last) {
                self.print(&item, false);
                self.printed.push_back(item);
                if self.printed.len() > REMEMBERED_EVENTS {
                    self.printed.pop_front();
                    self.is_history_truncated = true;
                }
            }
            request.cursor = page.next_cursor;
            if request.cursor.is_none() {
                return Ok(());
            }
        }
    }

    /// Fails if the last printed event has just left the chain. Events of the new branch would otherwise hide it
    /// from [`Self::print_removed`].
    fn require_same_branch(&self) -> Result<(), CallError> {
        let Some(last) = self.printed.back() else { return Ok(()) };
        if self.session.network_has_committee()
            || self.is_in_chain(Cursor { height: last.height, hash: last.block_hash })?
        {
            return Ok(());
        }
        Err(CallError::Silent(
            Failure::failed(codes::BUSY, "the chain changed while its events were read").hint("try again"),
        ))
    }

    fn is_in_chain(&self, block: Cursor) -> Result<bool, CallError> {
        match self.session.node.block(BlockReference::Height(block.height), false) {
            Ok(current) => Ok(current.hash == block.hash),
            Err(CallError::Refused(refusal)) if refusal.code == ErrorCode::NotFound => Ok(false),
            // A node prunes only settled blocks.
            Err(CallError::Refused(refusal)) if refusal.code == ErrorCode::Pruned => Ok(true),
            Err(error) => Err(error),
        }
    }

    fn print(&mut self, item: &LogItem, removed: bool) {
        let emitter = if removed {
            item.log.address.into()
        } else {
            self.decoder.move_to_block(item.height);
            self.upgrades.emitter(item, &self.session.node, &self.decoder)
        };
        let line = Line {
            height: item.height.0,
            block_hash: item.block_hash.to_string(),
            transaction: item.transaction.to_string(),
            index: item.index,
            removed,
            event: self.decoder.decode_event(&item.log, &emitter),
        };
        self.context.output.result(&line);
    }
}

impl fmt::Display for Line {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let removed = if self.removed { "removed: " } else { "" };
        write!(formatter, "{:>8}  {removed}{}", self.height, self.event)
    }
}
