//! Collects and describes the requests of Ethereum tools that have failed at the nodes of a test network.
//!
//! Such a request exists only at the node that received it, so every node is polled. Each node has a thread of its own,
//! because a paused node must not hold up the blocks, or make the other nodes stop recording.
//!
//! A gateway is polled in place of its nodes, because they forget their requests at a revert. It also reports the
//! transactions with `console.log` messages that a revert has undone.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Weak};
use std::time::Duration;

use serde::Serialize;
use synod_api::types::{FailedCallView, FailedCallsPage};
use synod_client::failure::Outcome;
use synod_types::TransactionId;
use synod_types::address::format_address;
use synod_types::amount::format_syn;
use synod_wallet::contracts::reason::Reason;
use synod_wallet::names::Names;

use super::POLL_INTERVAL;
use super::connection::Connection;
use crate::client::locate::locate_all;
use crate::client::{CallError, Node};
use crate::commands::chain::transaction::report::named;
use crate::console;
use crate::context::Context;
use crate::decoder::{Callee, DecodedCall, Decoder};
use crate::output::{escape_line, row};

/// The number of pages that may wait to be printed. Beyond it, the nodes count what they cannot keep.
const MAX_WAITING_PAGES: usize = 16;
/// The number of printed transactions that are remembered, so that their messages are not repeated after a revert.
const MAX_PRINTED: usize = 1_000;
/// How long new nodes may take for their first response, with which they begin to record.
const FIRST_POLL_TIMEOUT: Duration = Duration::from_secs(5);
/// The pause after a rejected poll, for example by a node that requires a token.
const REJECTED_POLL_INTERVAL: Duration = Duration::from_secs(3);

/// The threads that poll the nodes.
pub(super) struct FailedCallFeed {
    /// Each node's URL, with a value whose removal ends that node's thread.
    pollers: BTreeMap<String, Arc<()>>,
    sender: SyncSender<FailedCallsPage>,
    pages: Receiver<FailedCallsPage>,
    /// The latest transactions that were printed from their blocks.
    printed: VecDeque<TransactionId>,
}

/// A failed request, decoded for display.
#[derive(Debug, Serialize)]
pub(super) struct FailedCall {
    node: String,
    #[serde(flatten)]
    view: FailedCallView,
    call: DecodedCall,
    /// The decoded reason why the execution failed, unless the request has a `rejection`.
    failure: Option<Reason>,
    /// Always false, because only the node knows of the request.
    verified: bool,
    #[serde(skip)]
    sender: Option<String>,
    #[serde(skip)]
    target: String,
}

impl FailedCallFeed {
    pub(super) fn new() -> Self {
        let (sender, pages) = sync_channel(MAX_WAITING_PAGES);
        Self { pollers: BTreeMap::new(), sender, pages, printed: VecDeque::new() }
    }

    pub(super) fn note_printed(&mut self, id: TransactionId) {
        if self.printed.len() == MAX_PRINTED {
            self.printed.pop_front();
        }
        self.printed.push_back(id);
    }

    /// Polls the test network's present nodes from now on, and waits until the new ones record.
    pub(super) fn update_polled_nodes(&mut self, context: &Context, connection: &Connection) {
        // During a reset, the list of nodes is briefly unreadable.
        let Ok(nodes) = nodes_of_test_network(context, connection) else { return };
        self.pollers.retain(|url, _| nodes.iter().any(|node| node.url().to_string() == *url));
        let (starting, all_started) = sync_channel::<()>(0);
        for node in nodes {
            self.pollers.entry(node.url().to_string()).or_insert_with(|| {
                let is_wanted = Arc::new(());
                let poller =
                    Poller { node, is_wanted: Arc::downgrade(&is_wanted), pages: self.sender.clone() };
                let starting = starting.clone();
                std::thread::spawn(move || poller.run(starting));
                is_wanted
            });
        }
        drop(starting);
        // Nothing is ever sent. The wait ends when each new thread has dropped its sender.
        let _ = all_started.recv_timeout(FIRST_POLL_TIMEOUT);
    }

    /// Returns the pages that have arrived from the watched network, without the transactions that were printed already.
    pub(super) fn take_pages(&mut self, connection: &Connection) -> Vec<FailedCallsPage> {
        let mut pages: Vec<_> = self.pages.try_iter().take(MAX_WAITING_PAGES).collect();
        pages.retain(|page| page.genesis_hash == connection.network.genesis_hash);
        for page in &mut pages {
            page.calls.retain(|call| !call.undone_transaction.is_some_and(|id| self.forget_printed(id)));
        }
        pages
    }

    /// Returns true if the transaction was printed. This holds once, because the next test may send it again.
    fn forget_printed(&mut self, id: TransactionId) -> bool {
        let position = self.printed.iter().position(|printed| *printed == id);
        position.and_then(|position| self.printed.remove(position)).is_some()
    }
}

/// Returns the nodes that were named, and all nodes of the user's own test network if that is being watched.
fn nodes_of_test_network(context: &Context, connection: &Connection) -> Outcome<Vec<Node>> {
    if !connection.network.testnet {
        return Ok(Vec::new());
    }
    if connection.is_own_test_network
        && let Some(gateway) = context.testnet_gateway()?
    {
        return Ok(vec![Node::new(gateway)]);
    }
    let mut candidates = context.nodes()?;
    if connection.is_own_test_network {
        candidates.extend(locate_all(&[], &context.home()?, &context.access)?.into_iter().map(Node::new));
    }
    let mut nodes: Vec<Node> = Vec::new();
    for candidate in candidates {
        if !nodes.iter().any(|node| node.url().is_same_node(candidate.url())) {
            nodes.push(candidate);
        }
    }
    Ok(nodes)
}

struct Poller {
    node: Node,
    is_wanted: Weak<()>,
    pages: SyncSender<FailedCallsPage>,
}

impl Poller {
    /// Polls until the node is no longer wanted, or until Ctrl-C. Drops `starting` after the first poll.
    fn run(self, starting: SyncSender<()>) {
        let mut cursor = None;
        let mut pause = self.poll(&mut cursor);
        drop(starting);
        while self.node.pause(pause).is_ok() && self.is_wanted.strong_count() > 0 {
            pause = self.poll(&mut cursor);
        }
    }

    /// Passes on the node's new failures, and returns the pause before the next poll.
    fn poll(&self, cursor: &mut Option<String>) -> Duration {
        match self.node.failed_calls(cursor.as_deref()) {
            Ok(page) => {
                *cursor = Some(page.next_cursor.clone());
                if !page.calls.is_empty() || page.omitted > 0 {
                    // The receiver is gone only if the command is ending.
                    let _ = self.pages.send(page);
                }
            }
            Err(CallError::Refused(_) | CallError::Denied(_)) => return REJECTED_POLL_INTERVAL,
            Err(_) => {}
        }
        POLL_INTERVAL
    }
}

impl FailedCall {
    pub(super) fn describe(node: &str, view: FailedCallView, decoder: &Decoder<'_>, names: &Names) -> Self {
        let contract = view.to.map(Callee::from);
        let call = match &contract {
            Some(contract) => decoder.decode_call(contract, &view.data, None),
            None => DecodedCall::of_creation(&view.data),
        };
        let target = match view.to {
            Some(to) => named(names, to, decoder.labelled_address(&to.into())),
            None => "a new contract".to_owned(),
        };
        let decode_reason =
            || decoder.decode_failure_reason(&view.output, view.reason.as_deref(), contract.as_ref());
        Self {
            node: node.to_owned(),
            failure: (view.rejection.is_none() && view.undone_transaction.is_none()).then(decode_reason),
            sender: view.from.map(|from| named(names, from, format_address(&from))),
            view,
            call,
            verified: false,
            target,
        }
    }
}

impl fmt::Display for FailedCall {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let view = &self.view;
        match view.undone_transaction {
            Some(id) => row!(formatter, "↩ {} has undone {id} (unverified)", view.method)?,
            None => {
                row!(formatter, "✗ {} FAILED at {}; not on the chain (unverified)", view.method, self.node)?;
            }
        }
        if let Some(failure) = &self.failure {
            row!(formatter, "  reason   {failure}")?;
        }
        if let Some(rejection) = &view.rejection {
            row!(formatter, "  reason   {}", escape_line(rejection))?;
        }
        if !view.value.is_zero() {
            row!(formatter, "  amount   {} SYN", format_syn(view.value))?;
        }
        if let Some(sender) = &self.sender {
            row!(formatter, "  from     {sender}")?;
        }
        row!(formatter, "  to       {}", self.target)?;
        if self.call.function.is_some() {
            row!(formatter, "  call     {}", self.call.brief)?;
        } else if !view.data.is_empty() {
            row!(formatter, "  data     {}", self.call.brief)?;
        }
        console::simulated_rows(&view.console, true).iter().try_for_each(|row| writeln!(formatter, "{row}"))
    }
}
