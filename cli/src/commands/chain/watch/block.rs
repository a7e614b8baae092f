//! Makes the reports of a block's transactions, and of the failed requests between blocks.

use std::rc::Rc;
use std::time::Instant;

use synod_api::catalogue::Catalogue;
use synod_api::types::{
    BlockReference, BlockTransactions, BlockView, Cursor, ErrorCode, FailedCallsPage, StatusView,
};
use synod_client::Checked;
use synod_client::failure::Outcome;
use synod_files::version::FileVersion;
use synod_types::{Address, Height, TransactionId};
use synod_wallet::home::Home;
use synod_wallet::names::Names;
use synod_wallet::names::directory::Directory;

use super::connection::Connection;
use super::failed_calls::FailedCall;
use super::filter::Filter;
use super::history::{BlockRecord, TransactionRecord, chain_changed_error};
use super::lines::Summary;
use super::pace::{Pace, Relevance};
use crate::client::{CallError, Node};
use crate::commands::chain::transaction::report::{self, Report, Reporter};
use crate::context::Context;
use crate::decoder::{Decoder, own_catalogue};

/// The number of transactions that share one request, one proof and one decoder.
const GROUP: usize = 20;

pub(super) struct BlockReader<'a> {
    context: &'a Context,
    filter: Filter,
    pace: Pace,
    /// The user's catalogue, which is read again when a build is imported.
    catalogue: Rc<Catalogue>,
    catalogue_version: Option<FileVersion>,
}

/// What to print and to remember of a block.
pub(super) struct BlockContent {
    pub(super) reports: Vec<Report>,
    pub(super) summary: Summary,
    pub(super) record: BlockRecord,
}

#[derive(Clone, Copy)]
struct Candidate {
    id: TransactionId,
    relevance: Relevance,
}

impl<'a> BlockReader<'a> {
    pub(super) fn new(context: &'a Context, filter: Filter) -> Self {
        Self {
            context,
            filter,
            pace: Pace::new(Instant::now()),
            catalogue: Rc::default(),
            catalogue_version: None,
        }
    }

    pub(super) fn filter(&self) -> &Filter {
        &self.filter
    }

    /// Resolves the filter's names again. Returns its addresses if they have changed.
    pub(super) fn refresh_filter(&mut self, connection: &Connection) -> Outcome<Option<Vec<Address>>> {
        let before = self.filter.addresses();
        self.filter.refresh(&connection.names(self.context)?);
        let after = self.filter.addresses();
        Ok((after != before).then_some(after))
    }

    pub(super) fn begin_poll(&mut self) {
        self.pace.begin_poll();
    }

    /// Fetches a block, with its full transactions if the filter needs them and they fit into a response.
    pub(super) fn fetch(&self, node: &Node, height: Height) -> Result<BlockView, CallError> {
        let reference = BlockReference::Height(height);
        let block = match node.block(reference, !self.filter.is_empty()) {
            Err(CallError::Refused(refusal)) if refusal.code == ErrorCode::LimitExceeded => {
                node.block(reference, false)
            }
            block => block,
        }?;
        if block.height != height {
            return Err(chain_changed_error());
        }
        Ok(block)
    }

    /// Reports or counts each transaction of `block`. `status` is the node's status from before the block was fetched.
    pub(super) fn report_or_count_transactions(
        &mut self,
        block: &BlockView,
        connection: &Connection,
        status: &StatusView,
    ) -> Result<BlockContent, CallError> {
        let cursor = Cursor { height: block.height, hash: block.hash };
        let mut content = BlockContent {
            reports: Vec::new(),
            summary: Summary::of_block(block.height),
            record: BlockRecord { block: cursor, shown: Vec::new(), is_complete: true },
        };
        let candidates = self.candidates(block);
        let admitted = self.apply_rate_limit(candidates, &mut content.summary);
        for group in admitted.chunks(GROUP) {
            let begun = Instant::now();
            let (timely, late): (Vec<Candidate>, Vec<Candidate>) =
                group.iter().partition(|candidate| self.pace.has_time_for(candidate.relevance));
            for candidate in late {
                content.summary.add(candidate.relevance, 1);
            }
            if !timely.is_empty() {
                self.report_transactions(&timely, connection, &mut content)?;
            }
            self.pace.spend(begun.elapsed());
        }
        // A report tolerates failed lookups. If the node has stopped meanwhile, the next poll makes a whole one.
        if !admitted.is_empty() && connection.status()?.started_at != status.started_at {
            return Err(chain_changed_error());
        }
        content.record.is_complete = content.summary.is_empty();
        Ok(content)
    }

    /// Describes the failed requests that pass the filter. Also returns the number of those that cannot be shown.
    pub(super) fn read_failed_calls(
        &mut self,
        page: FailedCallsPage,
        connection: &Connection,
    ) -> Outcome<(Vec<FailedCall>, u64)> {
        let mut calls = page.calls;
        calls.retain(|call| self.filter.matches_failed_call(call));
        // A tool that repeats a failing call must not use up the allowance of the transactions.
        if !self.pace.try_take_allowance(calls.len(), Relevance::Possible, Instant::now()) {
            return Ok((Vec::new(), page.omitted.saturating_add(calls.len() as u64)));
        }
        let names = connection.names(self.context)?;
        let decoder = self.decoder(&connection.node, &names, &self.context.home()?, None);
        let described =
            calls.into_iter().map(|call| FailedCall::describe(&page.node, call, &decoder, &names));
        Ok((described.collect(), page.omitted))
    }

    /// Returns a decoder with the user's present catalogue.
    fn decoder<'d>(
        &mut self,
        node: &'d Node,
        names: &'d Names,
        home: &Home,
        height: Option<Height>,
    ) -> Decoder<'d>
    where
        'a: 'd,
    {
        let version = FileVersion::of(&home.catalogue());
        if version != self.catalogue_version {
            self.catalogue = Rc::new(own_catalogue(self.context));
            self.catalogue_version = version;
        }
        let directory = Directory { names, book: names.book() };
        Decoder::new(self.context, node, directory, height).with_catalogue(Rc::clone(&self.catalogue))
    }

    fn candidates(&self, block: &BlockView) -> Vec<Candidate> {
        match &block.transactions {
            BlockTransactions::Ids(ids) => {
                let relevance = if self.filter.is_empty() { Relevance::Certain } else { Relevance::Possible };
                ids.iter().map(|id| Candidate { id: *id, relevance }).collect()
            }
            BlockTransactions::Full(transactions) => transactions
                .iter()
                .filter_map(|transaction| {
                    Some(Candidate { id: transaction.id, relevance: self.filter.relevance(transaction)? })
                })
                .collect(),
        }
    }

    /// Returns the candidates for which the pace leaves time, and counts the others.
    fn apply_rate_limit(&mut self, mut candidates: Vec<Candidate>, summary: &mut Summary) -> Vec<Candidate> {
        for relevance in [Relevance::Certain, Relevance::Possible] {
            let count = candidates.iter().filter(|candidate| candidate.relevance == relevance).count();
            if !self.pace.try_take_allowance(count, relevance, Instant::now()) {
                candidates.retain(|candidate| candidate.relevance != relevance);
                summary.add(relevance, count);
            }
        }
        candidates
    }

    fn report_transactions(
        &mut self,
        group: &[Candidate],
        connection: &Connection,
        content: &mut BlockContent,
    ) -> Result<(), CallError> {
        let node = &connection.node;
        let block = content.record.block;
        let home = self.context.home().map_err(CallError::Denied)?;
        let names = connection.names(self.context).map_err(CallError::Denied)?;
        let decoder = self.decoder(node, &names, &home, Some(block.height));
        let reporter =
            Reporter { node, names: &names, home: &home, decoder, has_committee: connection.has_committee };

        let ids: Vec<TransactionId> = group.iter().map(|candidate| candidate.id).collect();
        for (candidate, Checked { value: view, check }) in group.iter().zip(node.checked_transactions(&ids)?)
        {
            let trace = report::trace(&view, node);
            let traced = trace.as_ref().and_then(|trace| trace.as_ref().ok());
            if view.block_hash != Some(block.hash)
                || traced.is_some_and(|trace| trace.block_hash != block.hash)
            {
                return Err(chain_changed_error());
            }
            let transaction = view.transaction.as_ref().ok_or_else(chain_changed_error)?;
            let is_direct = self.filter.relevance(transaction) == Some(Relevance::Certain);
            if !is_direct && !self.filter.matches_effects(&view, traced) {
                let is_whole = trace.is_none() || traced.is_some_and(|trace| trace.omitted == 0);
                if !is_whole {
                    content.summary.add(candidate.relevance, 1);
                }
                continue;
            }
            let check = connection.unpinned.clone().unwrap_or(check);
            self.context.checking.require_proof_if_checked(&check).map_err(CallError::Denied)?;
            content.record.shown.push(TransactionRecord::from(transaction));
            content.reports.push(reporter.report(view, check, trace));
        }
        Ok(())
    }
}
