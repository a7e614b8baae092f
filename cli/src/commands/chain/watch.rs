//! `synod chain watch` prints each transaction when it arrives in a block.
//!
//! The command polls the node, and reads the blocks one by one. Each block must continue the last block that was
//! read, so the output covers every block exactly once, unless a line says otherwise. A block's lines are printed
//! only after all of its data has arrived, so a failed request can simply be repeated.
//!
//! - [`connection`] selects the node, and finds it again after a restart or a reset.
//! - [`history`] remembers the blocks that were read, and finds the fork point of a reorganisation.
//! - [`block`] makes the reports of a block's transactions.
//! - [`failed_calls`] collects the requests that have failed at a test network's nodes.
//! - [`filter`] selects transactions, and [`pace`] decides when there are too many.
//! - [`dropped`] describes what a reorganisation removed.
//! - [`lines`] defines and prints the output.

mod block;
mod connection;
mod dropped;
mod failed_calls;
mod filter;
mod history;
mod lines;
mod pace;

use std::time::Duration;

use clap::Args;
use synod_api::codes;
use synod_api::types::{BlockReference, Cursor, StatusView};
use synod_client::failure::{Failure, Outcome};
use synod_types::Height;

use self::block::BlockReader;
use self::connection::Connection;
use self::dropped::Reorganisation;
use self::failed_calls::FailedCallFeed;
use self::filter::Filter;
use self::history::History;
use self::lines::{Line, Printer};
use crate::client::checks::CheckFlags;
use crate::client::{CallError, interrupt};
use crate::closed_stdout::exit_when_stdout_closes;
use crate::context::Context;

const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// The number of consecutive polls after which a failure or a lagging node is reported. Both are brief during a
/// reorganisation.
const QUIET_POLLS: u32 = 3;
/// The number of polls between two searches for a better node, while the watched node is not ready.
const SEARCH_POLLS: u32 = 15;

/// Print each new transaction, with its events and console.log
///
/// Transactions appear as in `synod chain tx`, until you press Ctrl-C. Empty blocks are skipped. The command
/// reports reorganisations with what they dropped, waits for a stopped node, and follows a reset of the test
/// network. Above 50 transactions a second, after a burst of 500, it only counts them and says so.
///
/// On a test network, the command also shows the requests to eth_estimateGas, eth_call and eth_sendTransaction
/// that fail at a node, and so never reach the chain. With test controls, it also shows the console.log of
/// transactions that a revert has undone before they could be read.
///
/// With --json, each line is an object whose `kind` is watching, transaction, summary, reorganisation, gap,
/// behind, not_ready, ready, disconnected, reconnected, reset or filter.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod chain watch\n  synod chain watch --account alice --contract TOKEN\n  synod chain watch --json"
)]
pub(crate) struct Watch {
    /// Show only transactions that involve this account, also in an inner payment, an event or a delegation; can be repeated
    #[arg(long, value_name = "ACCOUNT")]
    account: Vec<String>,
    /// Show only transactions that create or call this contract, also from other contracts; can be repeated
    #[arg(long, value_name = "CONTRACT")]
    contract: Vec<String>,
    /// With --json, also list failed requests and undone transactions, as the kinds failed_call and omitted_calls
    #[arg(long)]
    failed_calls: bool,
    #[command(flatten)]
    checks: CheckFlags,
}

impl Watch {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let (connection, status) = Connection::open(context)?;
        let filter = Filter::resolve([self.account, self.contract].concat(), &connection.names(context)?)?;
        let history = History::ending_at(&connection.node, &status, connection.readable_height(&status))?;
        interrupt::start_catching_signals();
        exit_when_stdout_closes();
        let mut feed = (self.failed_calls || !context.output.is_json()).then(FailedCallFeed::new);
        if let Some(feed) = &mut feed {
            feed.update_polled_nodes(context, &connection);
        }
        let mut printer = Printer::new(context.output, connection.node.url().to_string());
        printer.print(&Line::Watching {
            node: connection.node.url().to_string(),
            genesis_hash: status.genesis_hash,
            height: history.last().height,
            accounts: filter.addresses(),
        });
        let reader = BlockReader::new(context, filter);
        let mut watcher = Watcher {
            context,
            connection,
            history,
            reader,
            feed,
            printer,
            polls_behind: 0,
            polls_not_ready: 0,
        };
        let outcome = watcher.run();
        watcher.printer.flush_empty_payments();
        outcome
    }
}

struct Watcher<'a> {
    context: &'a Context,
    connection: Connection,
    history: History,
    reader: BlockReader<'a>,
    /// `None` if failed requests are not shown.
    feed: Option<FailedCallFeed>,
    printer: Printer,
    /// The number of consecutive polls in which the node lacked the last block that was read.
    polls_behind: u32,
    polls_not_ready: u32,
}

impl Watcher<'_> {
    fn run(&mut self) -> Outcome<()> {
        let mut failures = 0_u32;
        loop {
            let before = self.history.last();
            let polled = self.poll();
            self.printer.end_poll();
            if polled.is_ok() || self.history.last() != before {
                failures = 0;
            }
            match polled {
                Ok(()) => self.printer.report_recovery(),
                Err(CallError::Interrupted) => return Ok(()),
                Err(CallError::Denied(failure)) if !self.may_be_caused_by_reset(&failure) => {
                    return Err(failure);
                }
                Err(error) => {
                    failures = failures.saturating_add(1);
                    if failures >= QUIET_POLLS {
                        self.printer.report_outage(&error.into(), self.history.last().height);
                    }
                    self.reconnect()?;
                }
            }
            self.print_failed_calls()?;
            if self.connection.node.pause(POLL_INTERVAL).is_err() {
                return Ok(());
            }
        }
    }

    fn print_failed_calls(&mut self) -> Outcome<()> {
        let Some(feed) = &mut self.feed else { return Ok(()) };
        feed.update_polled_nodes(self.context, &self.connection);
        for page in feed.take_pages(&self.connection) {
            let node = page.node.clone();
            let (calls, omitted) = self.reader.read_failed_calls(page, &self.connection)?;
            if omitted > 0 {
                self.printer.print(&Line::OmittedCalls { node, calls: omitted });
            }
            for call in calls {
                self.printer.print(&Line::FailedCall(Box::new(call)));
            }
        }
        Ok(())
    }

    /// Returns true if a reset of the test network can explain a failure that is otherwise final: the new network has
    /// other tokens, and another committee signs its proofs.
    fn may_be_caused_by_reset(&self, failure: &Failure) -> bool {
        let has_new_token = self.connection.is_own_test_network && failure.code() == codes::UNAUTHORIZED;
        has_new_token
            || matches!(self.connection.status(), Err(CallError::Silent(_) | CallError::Unreachable(_)))
    }

    /// Prints everything that has happened since the last poll.
    fn poll(&mut self) -> Result<(), CallError> {
        let status = self.connection.status()?;
        self.printer.set_source_node(self.connection.node.url().to_string());
        if self.report_and_switch_if_not_ready(&status) {
            return Ok(());
        }
        if self.history.last().height < self.connection.readable_height(&status) {
            self.connection.start_verifying_if_trusted(self.context);
        }
        self.skip_pruned_blocks(&status)?;
        if status.head.height <= self.history.last().height {
            self.handle_tip_not_advanced(&status)?;
        } else {
            self.polls_behind = 0;
        }
        self.reader.begin_poll();
        while self.history.last().height < self.connection.readable_height(&status) {
            let last = self.history.last();
            if let Some(accounts) = self.reader.refresh_filter(&self.connection).map_err(CallError::Denied)? {
                self.printer.print(&Line::Filter { accounts });
            }
            let block = self.reader.fetch(&self.connection.node, Height(last.height.0 + 1))?;
            if block.header.parent != last.hash {
                self.follow_reorganisation(last.height)?;
                continue;
            }
            let content = self.reader.report_or_count_transactions(&block, &self.connection, &status)?;
            for report in content.reports {
                self.printer.print_transaction(Box::new(report));
            }
            if let Some(feed) = &mut self.feed {
                content.record.shown.iter().for_each(|shown| feed.note_printed(shown.id));
            }
            self.printer.add_to_pending_summary(content.summary);
            self.history.push(content.record);
        }
        Ok(())
    }

    /// Reports a node that is not ready, because a node that is cut off looks like an idle chain. Returns true
    /// after a switch to a node with a higher block.
    fn report_and_switch_if_not_ready(&mut self, status: &StatusView) -> bool {
        if status.ready && self.polls_not_ready >= QUIET_POLLS {
            self.printer.print(&Line::Ready);
        }
        self.polls_not_ready = if status.ready { 0 } else { self.polls_not_ready.saturating_add(1) };
        if self.polls_not_ready == QUIET_POLLS {
            self.printer.print(&Line::NotReady { reason: status.reason.clone().unwrap_or_default() });
        }
        self.polls_not_ready % SEARCH_POLLS == QUIET_POLLS && self.connection.switch_to_highest_node(status)
    }

    /// Handles a node whose tip is no higher than the last block that was read.
    fn handle_tip_not_advanced(&mut self, status: &StatusView) -> Result<(), CallError> {
        let head = &status.head;
        let last_height = self.history.last().height;
        if self.history.hash_at(head.height).is_some_and(|hash| hash != head.hash) {
            return self.follow_reorganisation(head.height);
        }
        self.polls_behind = if head.height < last_height { self.polls_behind.saturating_add(1) } else { 0 };
        if self.polls_behind == QUIET_POLLS {
            self.printer.print(&Line::Behind { height: head.height, last_height });
        }
        Ok(())
    }

    /// Goes back to the fork point. The node's block at `differing` is not the block that was read.
    fn follow_reorganisation(&mut self, differing: Height) -> Result<(), CallError> {
        let node = &self.connection.node;
        let fork = self.history.find_fork(node, differing)?;
        // A reset between two requests must not pass for a reorganisation.
        self.connection.status()?;
        let dropped = self.history.rewind(&fork);
        if dropped.is_empty() {
            return Err(history::chain_changed_error());
        }
        let reorganisation = Reorganisation::describe(&fork, dropped, node, self.reader.filter());
        self.printer.print(&Line::Reorganisation(reorganisation));
        Ok(())
    }

    /// Continues with the node's oldest block, if the node no longer has the next block.
    fn skip_pruned_blocks(&mut self, status: &StatusView) -> Result<(), CallError> {
        let base = status.base_height;
        let last = self.history.last();
        if last.height >= base {
            return Ok(());
        }
        let hash = if status.head.height == base {
            status.head.hash
        } else {
            self.connection.node.block(BlockReference::Height(Height(base.0 + 1)), false)?.header.parent
        };
        self.printer.print(&Line::Gap { from_height: Height(last.height.0 + 1), to_height: base });
        self.history = History::with_single_block(Cursor { height: base, hash });
        Ok(())
    }

    /// Looks for a node again. If the test network was reset, continues with the first block of the new chain.
    fn reconnect(&mut self) -> Outcome<()> {
        let Some(connection) = self.connection.reopen(self.context)? else { return Ok(()) };
        let genesis_hash = connection.network.genesis_hash;
        if genesis_hash != self.connection.network.genesis_hash {
            let Ok(genesis) = connection.node.block(BlockReference::Genesis, false) else { return Ok(()) };
            self.history = History::with_single_block(Cursor { height: Height(0), hash: genesis.hash });
            self.printer.print(&Line::Reset { genesis_hash });
        }
        self.connection = connection;
        Ok(())
    }
}
