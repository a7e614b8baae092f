//! The output of `synod chain watch`. With `--json`, each [`Line`] is one object.

use std::fmt;
use std::time::{Duration, Instant};

use serde::Serialize;
use synod_api::types::text;
use synod_client::failure::Failure;
use synod_types::address::format_address;
use synod_types::{Address, B256, Height};

use super::dropped::Reorganisation;
use super::failed_calls::FailedCall;
use super::pace::Relevance;
use crate::commands::chain::transaction::report::Report;
use crate::output::{Output, count, escape_line};

/// How long an empty payment is held back, to see whether another one follows.
const EMPTY_PAYMENT_DELAY: Duration = Duration::from_secs(1);

#[derive(Debug, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub(super) enum Line {
    /// The first line. All blocks after `height` follow.
    Watching {
        node: String,
        genesis_hash: B256,
        height: Height,
        #[serde(with = "text::checksummed::list")]
        accounts: Vec<Address>,
    },
    Transaction(Box<Report>),
    /// Consecutive transactions like those of `synod testnet mine`. With `--json`, each has its own line instead.
    EmptyPayments {
        transactions: u64,
        from_height: Height,
        to_height: Height,
    },
    FailedCall(Box<FailedCall>),
    /// Failed requests that were too many or too large to be shown.
    OmittedCalls {
        node: String,
        calls: u64,
    },
    Summary(Summary),
    Reorganisation(Reorganisation),
    /// Blocks that the node pruned before they were read.
    Gap {
        from_height: Height,
        to_height: Height,
    },
    /// The node's tip is below the last block that was read.
    Behind {
        height: Height,
        last_height: Height,
    },
    Disconnected {
        reason: String,
        last_height: Height,
    },
    NotReady {
        reason: String,
    },
    /// The node is ready again after [`Line::NotReady`].
    Ready,
    /// An outage has ended, or another node is now watched.
    Reconnected {
        node: String,
    },
    /// A name in the filter now has another address.
    Filter {
        #[serde(with = "text::checksummed::list")]
        accounts: Vec<Address>,
    },
    /// The test network has a new chain, which is read from its first block.
    Reset {
        genesis_hash: B256,
    },
}

/// The transactions of consecutive blocks that are only counted.
#[derive(Debug, Serialize)]
pub(super) struct Summary {
    from_height: Height,
    to_height: Height,
    /// The number of transactions that pass the filter.
    transactions: u64,
    /// The number of transactions that may pass the filter through an inner call or an event.
    unexamined: u64,
    /// Always false, because no proof is requested.
    verified: bool,
}

/// The empty payments that have not been printed yet.
struct EmptyPayments {
    first: Box<Report>,
    count: u64,
    from_height: Height,
    to_height: Height,
    last_seen_at: Instant,
}

/// Prints lines in their order. Consecutive summaries are joined, and so are empty payments. An outage is reported once
/// for each cause.
pub(super) struct Printer {
    output: Output,
    summary: Option<Summary>,
    empty_payments: Option<EmptyPayments>,
    node: String,
    /// The error code that was last reported, during an outage.
    outage: Option<String>,
    has_unreported_node: bool,
}

impl Summary {
    pub(super) fn of_block(height: Height) -> Self {
        Self { from_height: height, to_height: height, transactions: 0, unexamined: 0, verified: false }
    }

    pub(super) fn add(&mut self, relevance: Relevance, transactions: usize) {
        match relevance {
            Relevance::Certain => self.transactions += transactions as u64,
            Relevance::Possible => self.unexamined += transactions as u64,
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.transactions == 0 && self.unexamined == 0
    }
}

impl Printer {
    pub(super) fn new(output: Output, node: String) -> Self {
        Self { output, summary: None, empty_payments: None, node, outage: None, has_unreported_node: false }
    }

    /// Notes the node from which the next lines come.
    pub(super) fn set_source_node(&mut self, node: String) {
        self.has_unreported_node |= node != self.node;
        self.node = node;
    }

    pub(super) fn print(&mut self, line: &Line) {
        self.flush_empty_payments();
        self.flush_summary();
        self.report_recovery();
        self.output.result(line);
    }

    /// Prints a transaction, or holds it back if it may be one of many from `synod testnet mine`.
    pub(super) fn print_transaction(&mut self, report: Box<Report>) {
        let height = match report.height_if_empty_payment() {
            Some(height) if !self.output.is_json() => height,
            _ => return self.print(&Line::Transaction(report)),
        };
        self.flush_summary();
        let now = Instant::now();
        let held = self.empty_payments.get_or_insert(EmptyPayments {
            first: report,
            count: 0,
            from_height: height,
            to_height: height,
            last_seen_at: now,
        });
        held.count += 1;
        held.to_height = height;
        held.last_seen_at = now;
    }

    /// Prints what was held back, except for empty payments that may still be followed by others.
    pub(super) fn end_poll(&mut self) {
        self.flush_summary();
        if self.empty_payments.as_ref().is_some_and(|held| held.last_seen_at.elapsed() > EMPTY_PAYMENT_DELAY)
        {
            self.flush_empty_payments();
        }
    }

    pub(super) fn flush_empty_payments(&mut self) {
        let line = match self.empty_payments.take() {
            None => return,
            Some(EmptyPayments { first, count: 1, .. }) => Line::Transaction(first),
            Some(EmptyPayments { count, from_height, to_height, .. }) => {
                Line::EmptyPayments { transactions: count, from_height, to_height }
            }
        };
        self.report_recovery();
        self.output.result(&line);
    }

    /// Adds a block's summary to the summary that precedes the next line.
    pub(super) fn add_to_pending_summary(&mut self, block: Summary) {
        if block.is_empty() {
            return;
        }
        match &mut self.summary {
            None => self.summary = Some(block),
            Some(summary) => {
                summary.to_height = block.to_height;
                summary.transactions += block.transactions;
                summary.unexamined += block.unexamined;
            }
        }
    }

    fn flush_summary(&mut self) {
        if let Some(summary) = self.summary.take() {
            self.print(&Line::Summary(summary));
        }
    }

    pub(super) fn report_outage(&mut self, failure: &Failure, last_height: Height) {
        if self.outage.as_deref() != Some(failure.code()) {
            self.flush_empty_payments();
            self.output.result(&Line::Disconnected { reason: failure.to_string(), last_height });
            self.outage = Some(failure.code().to_owned());
        }
    }

    pub(super) fn report_recovery(&mut self) {
        if self.outage.is_some() || self.has_unreported_node {
            self.output.result(&Line::Reconnected { node: self.node.clone() });
        }
        self.outage = None;
        self.has_unreported_node = false;
    }
}

fn write_accounts(formatter: &mut fmt::Formatter<'_>, accounts: &[Address]) -> fmt::Result {
    accounts.iter().try_for_each(|account| write!(formatter, "\n  involving {}", format_address(account)))
}

impl fmt::Display for Line {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        // An empty line separates the entries.
        if !matches!(self, Self::Watching { .. }) {
            writeln!(formatter)?;
        }
        match self {
            Self::Watching { node, height, accounts, .. } => {
                write!(formatter, "watching {node} for transactions after block {height}; Ctrl-C stops")?;
                write_accounts(formatter, accounts)
            }
            Self::Transaction(report) => report.fmt(formatter),
            Self::EmptyPayments { transactions, from_height, to_height } => write!(
                formatter,
                "✓ {transactions} empty payments in {}, as `synod testnet mine` makes them",
                format_block_range(*from_height, *to_height)
            ),
            Self::FailedCall(call) => call.fmt(formatter),
            Self::OmittedCalls { node, calls } => {
                write!(
                    formatter,
                    "! {} at {} not shown: too many, or too large",
                    count(*calls, "failed request"),
                    escape_line(node)
                )
            }
            Self::Ready => formatter.write_str("the node is ready again"),
            Self::Summary(summary) => summary.fmt(formatter),
            Self::Reorganisation(reorganisation) => reorganisation.fmt(formatter),
            Self::Gap { from_height, to_height } => write!(
                formatter,
                "! skipped {}, which the node has pruned; a node with the whole chain has the transactions",
                format_block_range(*from_height, *to_height)
            ),
            Self::Behind { height, last_height } => write!(
                formatter,
                "! the node is back at block {height}, after block {last_height} was read; waiting to see whether it \
                 catches up, or replaces those blocks as after `synod testnet restore`"
            ),
            Self::Disconnected { reason, last_height } => {
                write!(
                    formatter,
                    "! {}\n  waiting for the node, to continue after block {last_height}",
                    escape_line(reason)
                )
            }
            Self::NotReady { reason } => {
                write!(
                    formatter,
                    "! the node is not ready, so it may lack new blocks: {}",
                    escape_line(reason)
                )
            }
            Self::Reconnected { node } => write!(formatter, "connected to {node}"),
            Self::Filter { accounts } => {
                write!(formatter, "! a name has a new address; now watching for transactions")?;
                write_accounts(formatter, accounts)
            }
            Self::Reset { genesis_hash } => {
                write!(
                    formatter,
                    "! the test network was reset; following the new chain from its start\n  genesis {genesis_hash}"
                )
            }
        }
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            formatter,
            "! summary of {} (unverified)",
            format_block_range(self.from_height, self.to_height)
        )?;
        if self.transactions > 0 {
            let transactions = count(self.transactions, "transaction");
            write!(
                formatter,
                "\n  {transactions} not shown because of heavy load; `synod chain block {}` lists a block",
                self.to_height
            )?;
        }
        if self.unexamined > 0 {
            let transactions = count(self.unexamined, "other transaction");
            write!(
                formatter,
                "\n  {transactions} not searched for inner calls and events, because of heavy load or a failed trace"
            )?;
        }
        Ok(())
    }
}

/// Formats a range of heights as `block 5` or `blocks 5 to 7`.
pub(super) fn format_block_range(first: Height, last: Height) -> String {
    if first == last { format!("block {first}") } else { format!("blocks {first} to {last}") }
}
