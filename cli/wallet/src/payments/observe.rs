//! Turns one node's responses into an [`Observation`] for the payment engine.
//!
//! On a committee network, used nonces and executed transactions are reported only once the light client has
//! verified them. Deciding what they mean for a payment is left to the engine.
//!
//! A node's claim about an account's next nonce is not trusted. That nonce follows from the proven account
//! state, the wallet's own records, and pending transactions with valid signatures.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use synod_api::types::{
    AccountView, BlockReference, HistoryItem, HistoryKinds, NonceUse, StatusView, TransactionStatusView,
    TransactionView,
};
use synod_client::check::{TransactionPosition, missing_proof_failure};
use synod_client::node::batch::BATCH;
use synod_client::node::{CallError, Node};
use synod_client::{Check, Checked};
use synod_types::{Address, Bytes, Height, Transaction, TransactionId};

use super::engine::{Held, Observation, Query, SettledAccount, Signed};
use super::fees::Fees;
use super::record::{Call, Inclusion};
use crate::session::confirmation::branch_warning;
use crate::session::has_committee;
use crate::session::pages::{PAGE, Pages};
use crate::tokens::effect;

/// The smallest number of entries that a search requests per page of an account's history.
const SEARCH_PAGE: u32 = 200;
/// The maximum number of transactions that are fetched and verified in one batch.
const LOOKUP_BATCH_SIZE: usize = 5_000;
/// The maximum number of transactions in a small lookup. A small lookup fetches the transactions by id
/// instead of scanning the account's history, and keeps their receipts for display.
const SMALL_LOOKUP_LIMIT: usize = 8;
/// An upper bound on one account's pending transactions in any mempool. A node's claim to hold more is capped
/// at this number.
const MOST_PENDING: u64 = 100_000;

/// The result of querying one node about the paying account: the `Observation` for the payment engine, and
/// further details for messages to the user.
#[derive(Debug, Default)]
pub(super) struct AccountReport {
    pub(super) observation: Observation,
    /// The executed transactions that the query found, with their receipts. They are kept only for lookups of
    /// at most `SMALL_LOOKUP_LIMIT` transactions.
    pub(super) receipts: Vec<Checked<TransactionStatusView>>,
    /// The reason why part of the node's response could not be verified, if any.
    pub(super) unproven: Option<String>,
    /// True if a proof-of-work node has no peers or has only just reconnected. It may be on a private fork,
    /// so none of its blocks is treated as irreversible.
    pub(super) is_isolated: bool,
    /// The node's warning that its peers may be on another branch, if any.
    pub(super) branch_warning: Option<String>,
}

struct AccountReader<'a> {
    node: &'a Node,
    sender: Address,
    query: &'a Query,
    account: AccountView,
    status: Option<StatusView>,
    /// The queried nonces that are used on the chain, but whose transactions have not been found yet.
    missing: BTreeSet<u64>,
    /// The executed transactions that carry one of the account's EIP-7702 authorisations, by the authorisation's nonce.
    authorizations: BTreeMap<u64, Inclusion>,
    report: AccountReport,
}

/// Queries one node for the nonces of `sender`, and for the transactions that used the nonces in `query`.
pub(super) fn observe(node: &Node, sender: Address, query: &Query) -> Result<AccountReport, CallError> {
    loop {
        let url = node.url();
        // The mempool is read first, so that a transaction that leaves it meanwhile is found in its block.
        let mut observation = Observation::default();
        let account = match idle_account(node, sender, query)? {
            Some(account) => {
                observation.mempool = Some(Vec::new());
                account
            }
            None => {
                if query.needs_mempool || query.needs_mempool_unless_idle {
                    list_mempool(node, sender, query, &mut observation)?;
                }
                node.account(sender)?
            }
        };
        let mut reader = AccountReader {
            node,
            sender,
            query,
            account,
            status: None,
            missing: BTreeSet::new(),
            authorizations: BTreeMap::new(),
            report: AccountReport { observation, ..AccountReport::default() },
        };
        let awaits_outcome = query.nonces.values().any(|wanted| wanted.receipt.is_none());
        if awaits_outcome {
            reader.read_branch_status()?;
        }
        reader.find_inclusions()?;
        reader.read_settled_account()?;
        reader.read_names()?;
        reader.read_nonces()?;
        if !reader.report.observation.hidden.is_empty() {
            node.switch_to_next_node("does not show which transaction has used a nonce");
        }
        // The client may have turned to another node. The claims of two nodes must not be mixed.
        if node.url() == url {
            return Ok(reader.report);
        }
    }
}

/// Returns the account if the query allows it to be read instead of the mempool, and it has no pending transaction.
fn idle_account(node: &Node, sender: Address, query: &Query) -> Result<Option<AccountView>, CallError> {
    if query.needs_mempool || !query.needs_mempool_unless_idle {
        return Ok(None);
    }
    let account = node.account(sender)?;
    Ok((account.pending_out.is_zero() && account.pending_nonce == account.nonce).then_some(account))
}

/// Adds the account's transactions in a node's mempool to `observation`, unless the node does not say. The
/// transactions that the query does not name are verified.
fn list_mempool(
    node: &Node,
    sender: Address,
    query: &Query,
    observation: &mut Observation,
) -> Result<(), CallError> {
    let mempool = match node.pool(Some(sender)) {
        Err(error) if matches!(error, CallError::Refused(_)) || error.is_unparsable_response() => {
            return Ok(());
        }
        mempool => mempool?,
    };
    let mut held = Vec::new();
    let mut foreign = Vec::new();
    for entry in mempool.entries {
        if query.nonces.get(&entry.nonce).is_some_and(|wanted| wanted.ids.contains(&entry.id)) {
            held.push(Held { nonce: entry.nonce, id: entry.id, call: None });
        } else {
            foreign.push(entry.id);
        }
    }
    for Checked { value: view, .. } in node.checked_transactions(&foreign)? {
        if let Some(transaction) = view.transaction.filter(|transaction| transaction.sender == sender) {
            let transaction = Signed::from(&transaction);
            held.push(Held { nonce: transaction.nonce, id: view.id, call: Some(transaction.call.digest()) });
            observation.foreign.push(transaction);
        }
    }
    observation.mempool = Some(held);
    observation.is_mempool_truncated = mempool.truncated;
    Ok(())
}

impl AccountReader<'_> {
    /// Notes how far the blocks of a proof-of-work node can be relied on.
    fn read_branch_status(&mut self) -> Result<(), CallError> {
        if self.node.verifies_responses() {
            return Ok(());
        }
        let can_settle = self.trusts_settlement()?;
        let status = self.status()?;
        let settled_height = status.settled_height;
        let has_peers = status.peers > 0;
        let warning = branch_warning(status);
        self.report.is_isolated = !can_settle;
        if can_settle {
            self.report.observation.provisional_height = settled_height;
        }
        if has_peers {
            self.report.branch_warning = warning;
        }
        Ok(())
    }

    fn find_inclusions(&mut self) -> Result<(), CallError> {
        let query = self.query;
        for (nonce, wanted) in query.nonces.range(..self.account.nonce) {
            if wanted.skip_until_settled.is_none()
                || wanted.skip_until_settled <= Some(self.status()?.settled_height)
            {
                self.missing.insert(*nonce);
            }
        }
        self.confirm_receipts()?;
        self.search_recent_history()?;
        let ids: Vec<_> = self.missing.iter().flat_map(|nonce| &query.nonces[nonce].ids).copied().collect();
        for group in ids.chunks(LOOKUP_BATCH_SIZE) {
            self.record(self.node.checked_transactions(group)?)?;
        }
        self.search_by_nonce()?;
        self.record_authorizations();
        self.missing.retain(|nonce| query.nonces[nonce].receipt.is_none());
        self.report.observation.unexplained.clone_from(&self.missing);
        if self.missing.is_empty() {
            return Ok(());
        }
        let pruned_height = self.node.status()?.base_height;
        let used_below = if self.node.verifies_responses() {
            self.proven_account()?.map_or(0, |account| account.nonce)
        } else if pruned_height.0 == 0 {
            // A node with all blocks misses a transaction only because of a reorganisation during the search.
            0
        } else {
            self.account.nonce
        };
        self.report.observation.pruned_height = pruned_height;
        self.report.observation.hidden = self.missing.range(..used_below).copied().collect();
        Ok(())
    }

    /// Ends the search for the stored receipts that the node confirms or has pruned. Only a contradiction
    /// needs a proof.
    fn confirm_receipts(&mut self) -> Result<(), CallError> {
        let stored = |nonce: &u64| Some((*nonce, self.query.nonces[nonce].receipt?));
        let receipts: Vec<_> = self.missing.iter().filter_map(stored).collect();
        for group in receipts.chunks(LOOKUP_BATCH_SIZE) {
            let ids: Vec<_> = group.iter().map(|(_, receipt)| receipt.id).collect();
            for ((nonce, receipt), view) in group.iter().zip(self.node.transactions(&ids)?) {
                let needs_no_search = match view.height {
                    Some(height) => receipt.is_at(view.id, height, view.block_hash),
                    None => receipt.height <= self.status()?.base_height,
                };
                if needs_no_search {
                    self.missing.remove(nonce);
                }
            }
        }
        Ok(())
    }

    /// Looks for the wallet's plain coin transfers in the newest entries of the account's history. For many
    /// transfers, this is cheaper than a lookup by id, because the node reads each block only once.
    fn search_recent_history(&mut self) -> Result<(), CallError> {
        let plain = self
            .missing
            .iter()
            .map(|nonce| (*nonce, &self.query.nonces[nonce]))
            .filter(|(_, wanted)| wanted.is_plain);
        let mut nonces: HashMap<TransactionId, u64> =
            plain.flat_map(|(nonce, wanted)| wanted.ids.iter().map(move |id| (*id, nonce))).collect();
        if nonces.len() <= SMALL_LOOKUP_LIMIT {
            return Ok(());
        }
        // The height is read first, so that it holds for the blocks of the pages.
        let settled_height = self.status()?.settled_height;
        let trusted_limit = self.max_trusted_settled_height()?;
        // More blocks may come meanwhile. Older transactions are cheaper to find by their ids.
        let mut budget = nonces.len() as u64 + u64::from(PAGE);
        let mut pages = Pages::new(self.node, self.sender, HistoryKinds::Transactions, None);
        let mut positions = Vec::new();
        while !nonces.is_empty() && budget > 0 {
            let limit = u32::try_from(nonces.len()).unwrap_or(PAGE).clamp(SEARCH_PAGE, PAGE);
            let Some(page) = pages.next(limit)? else { break };
            budget = budget.saturating_sub(limit.into());
            for HistoryItem { id, height, time, index, to, value, fee, succeeded, .. } in page.items {
                let Some((id, nonce)) = id.and_then(|id| nonces.remove_entry(&id)) else { continue };
                let settled = height <= settled_height.min(trusted_limit);
                if self.node.verifies_responses() && settled {
                    positions.push(TransactionPosition { id, height, index });
                    continue;
                }
                self.missing.remove(&nonce);
                if !self.node.verifies_responses() {
                    let call = Call { to, value, data: Bytes::new() }.digest();
                    let block_time = Some(time);
                    let inclusion = Inclusion {
                        id,
                        call,
                        height,
                        block_time,
                        fee,
                        succeeded,
                        settled,
                        ..Inclusion::default()
                    };
                    self.report.observation.inclusions.insert(nonce, inclusion);
                }
            }
        }
        positions
            .chunks(LOOKUP_BATCH_SIZE)
            .try_for_each(|group| self.record(self.node.verify_transactions_at(group)?))
    }

    /// Looks up the transactions that used the nonces in `self.missing`. This finds transactions that were signed
    /// outside this wallet.
    fn search_by_nonce(&mut self) -> Result<(), CallError> {
        if self.missing.is_empty() {
            return Ok(());
        }
        let nonces = Vec::from_iter(self.missing.iter().copied());
        let uses = self.node.nonce_uses(self.sender, &nonces)?;
        // A proof covers many transactions of a block at once, which is cheaper than a lookup for each id.
        if self.node.verifies_responses() && uses.len() > SMALL_LOOKUP_LIMIT {
            let settled_height = self.status()?.settled_height;
            let settled = uses.iter().filter(|used| used.height <= settled_height && !used.is_authorization);
            let positions: Vec<_> = settled
                .map(|&NonceUse { id, height, index, .. }| TransactionPosition { id, height, index })
                .collect();
            for group in positions.chunks(LOOKUP_BATCH_SIZE) {
                self.record(self.node.verify_transactions_at(group)?)?;
            }
        }
        // In the order of the chain, the node decodes each block only once, however few blocks its cache holds.
        let remaining = uses.iter().filter(|used| self.missing.contains(&used.nonce));
        let places = BTreeSet::from_iter(remaining.map(|used| (used.height, used.index, used.id)));
        Vec::from_iter(places.into_iter().map(|(.., id)| id))
            .chunks(LOOKUP_BATCH_SIZE)
            .try_for_each(|group| self.record(self.node.checked_transactions(group)?))
    }

    /// Explains the remaining nonces by the authorisations that were found, as if empty transactions had used them.
    fn record_authorizations(&mut self) {
        for (nonce, inclusion) in std::mem::take(&mut self.authorizations) {
            // A block may contain an authorisation that had no effect. A Byzantine node could show it, and withhold the
            // wallet's own transaction, which would then be paid again.
            let has_own_transaction = self
                .query
                .nonces
                .get(&nonce)
                .is_some_and(|wanted| wanted.ids.iter().any(|id| *id != inclusion.id));
            if !has_own_transaction && self.missing.remove(&nonce) {
                let observation = &mut self.report.observation;
                observation.inclusions.insert(nonce, inclusion);
                observation.foreign.push(Signed {
                    id: inclusion.id,
                    nonce,
                    call: Call::default(),
                    fees: Fees::default(),
                    raw: Bytes::new(),
                });
            }
        }
    }

    /// Notes the account's EIP-7702 authorisations in an executed transaction of any sender.
    fn note_authorizations(&mut self, transaction: &TransactionView, carrier: Inclusion) {
        if transaction.public_key.is_some() {
            return;
        }
        let Ok(decoded) = Transaction::from_bytes(&transaction.raw) else { return };
        for authorization in decoded.body().authorizations {
            if self.missing.contains(&authorization.nonce) && authorization.authority() == Some(self.sender) {
                let call = Call::default().digest();
                self.authorizations
                    .insert(authorization.nonce, Inclusion { call, succeeded: true, ..carrier });
            }
        }
    }

    /// Adds each executed transaction in `views` to the report, if its nonce is still being searched for.
    /// Transactions that could not be verified are left out.
    fn record(&mut self, mut views: Vec<Checked<TransactionStatusView>>) -> Result<(), CallError> {
        for view in views.iter_mut().filter(|view| view.value.settled) {
            view.value.settled = view.value.height <= Some(self.max_trusted_settled_height()?);
        }
        let mut token_nonces = Vec::new();
        let mut token_transfers = Vec::new();
        let mut proven_nonce = 0;
        for Checked { value: view, check } in &views {
            let (Some(transaction), Some(receipt), Some(height)) =
                (&view.transaction, &view.receipt, view.height)
            else {
                continue;
            };
            if let Check::Unproven(reason) = check {
                if let Some(nonce) = self.nonce_in(view) {
                    self.report.unproven = Some(reason.clone());
                    self.missing.remove(&nonce);
                }
                continue;
            }
            let call = Call::from(transaction);
            let inclusion = Inclusion {
                id: view.id,
                call: call.digest(),
                height,
                block_hash: view.block_hash,
                block_time: view.block_time,
                fee: receipt.fee,
                gas_used: Some(receipt.gas_used.0),
                succeeded: receipt.succeeded,
                settled: view.settled,
                effect: None,
                checked: check.is_proven(),
            };
            self.note_authorizations(transaction, inclusion);
            let Some(nonce) = self.nonce_in(view).filter(|nonce| self.missing.remove(nonce)) else {
                continue;
            };
            if check.is_proven() {
                proven_nonce = proven_nonce.max(nonce.saturating_add(1));
            }
            if let Some(transfer) = call.transfer().filter(|transfer| transfer.token.is_some()) {
                token_nonces.push(nonce);
                token_transfers.push((transfer, height, receipt));
            }
            if !self.query.nonces[&nonce].ids.contains(&view.id) {
                self.report.observation.foreign.push(Signed::from(transaction));
            }
            self.report.observation.inclusions.insert(nonce, inclusion);
        }
        let effects = effect::determine_effects(self.node, self.sender, &token_transfers)?;
        for (nonce, effect) in token_nonces.into_iter().zip(effects) {
            self.report
                .observation
                .inclusions
                .entry(nonce)
                .and_modify(|inclusion| inclusion.effect = Some(effect));
        }
        self.node.record_proven_nonce(self.sender, proven_nonce);
        if views.len() <= SMALL_LOOKUP_LIMIT {
            self.report.receipts.extend(views);
        }
        Ok(())
    }

    /// Reads the account's nonce at an irreversible block, which can prove that a transaction has expired or
    /// was rolled back.
    fn read_settled_account(&mut self) -> Result<(), CallError> {
        let mut unused = self.query.nonces.range(self.account.nonce..);
        let may_have_expired =
            unused.any(|(_, wanted)| wanted.valid_until.is_some_and(|last| last <= self.account.height));
        let has_change = self
            .query
            .nonces
            .range(self.account.pending_nonce..)
            .any(|(_, wanted)| wanted.has_committee_change);
        let lacks_receipt =
            self.query.nonces.range(self.account.nonce..).any(|(_, wanted)| wanted.receipt.is_some());
        if !may_have_expired && !has_change && !lacks_receipt {
            return Ok(());
        }
        let account = if self.node.verifies_responses() {
            self.proven_account()?
        } else if self.trusts_settlement()? {
            let height = self.status()?.settled_height.min(self.max_trusted_settled_height()?);
            match self.node.account_at(self.sender, BlockReference::Height(height)) {
                Err(CallError::Refused(_)) => None,
                account => Some(AccountView { height, ..account? }),
            }
        } else {
            None
        };
        let Some(AccountView { height, nonce, .. }) = account else { return Ok(()) };
        let mut epoch = 0;
        if has_change && has_committee(self.status()?) {
            let Checked { value: committee, check } = self.node.checked_validators()?;
            if !matches!(check, Check::Unproven(_)) && committee.base <= height {
                epoch = committee.epoch;
            }
        }
        self.report.observation.settled = Some(SettledAccount { height, nonce, epoch });
        Ok(())
    }

    /// Reads the ledger's records of the queried names. Only a used name needs a proof.
    fn read_names(&mut self) -> Result<(), CallError> {
        let names = Vec::from_iter(self.query.names.iter().copied());
        for group in names.chunks(BATCH) {
            let addresses = Vec::from_iter(group.iter().map(|name| name.record_address(self.sender)));
            for ((name, address), claimed) in
                group.iter().zip(&addresses).zip(self.node.accounts(&addresses)?)
            {
                if claimed.nonce == 0 {
                    continue;
                }
                let mut record = claimed;
                if self.node.verifies_responses() {
                    let Checked { value, check } = self.node.checked_account(*address, false)?;
                    if let Check::Unproven(reason) = check {
                        return Err(CallError::Denied(missing_proof_failure(&reason)));
                    }
                    record = value;
                }
                self.report
                    .observation
                    .used_names
                    .extend(record.nonce.checked_sub(1).map(|nonce| (*name, nonce)));
            }
        }
        Ok(())
    }

    /// Determines which of the account's nonces are used or pending. Proofs are fetched only if the node
    /// reports nonces that the wallet's payment journal does not account for.
    fn read_nonces(&mut self) -> Result<(), CallError> {
        let AccountView { height, nonce, pending_nonce, .. } = self.account;
        self.report.observation.height = height;
        self.report.observation.claimed_nonce = nonce;
        self.report.observation.pending_nonce = pending_nonce;
        if !self.node.verifies_responses() {
            self.report.observation.nonce = nonce;
            self.report.observation.pending =
                (nonce..pending_nonce.min(nonce.saturating_add(MOST_PENDING))).collect();
            return Ok(());
        }
        if self.query.needs_free_nonce && self.has_unexplained_nonce() {
            let is_complete = self.read_mempool()?;
            self.report.observation.has_unproven_nonces = !is_complete && self.has_unexplained_nonce();
        }
        self.report.observation.nonce = self.node.proven_nonce(self.sender);
        Ok(())
    }

    fn has_unexplained_nonce(&self) -> bool {
        let mut claimed = self.node.proven_nonce(self.sender)..self.account.pending_nonce;
        claimed.any(|nonce| {
            self.query.nonces.get(&nonce).is_none_or(|wanted| wanted.receipt.is_some())
                && !self.report.observation.pending.contains(&nonce)
        })
    }

    /// Fetches and verifies the account's pending transactions and its nonce. Returns false if the result may
    /// be incomplete, because the node truncated its mempool listing or could not prove the nonce.
    fn read_mempool(&mut self) -> Result<bool, CallError> {
        // The mempool is read first, so that the account's proof covers what has left it.
        let mempool = self.node.pool(Some(self.sender))?;
        let mut ids: Vec<_> = mempool.entries.iter().map(|entry| entry.id).collect();
        if mempool.truncated {
            self.report.unproven =
                Some("the account has more pending transactions than the node lists".to_owned());
        }
        let is_proven = self.proven_account()?.is_some();
        if !is_proven {
            let newest = self.node.history(self.sender, None, SEARCH_PAGE, HistoryKinds::Transactions)?;
            let sent = newest.items.iter().filter(|item| item.sender == Some(self.sender));
            ids.extend(sent.filter_map(|item| item.id));
        }
        for Checked { value, check } in self.node.checked_transactions(&ids)? {
            match self.nonce_in(&value) {
                Some(nonce) if check.is_proven() => {
                    self.node.record_proven_nonce(self.sender, nonce.saturating_add(1));
                }
                nonce => self.report.observation.pending.extend(nonce),
            }
        }
        Ok(is_proven && !mempool.truncated)
    }

    fn proven_account(&mut self) -> Result<Option<AccountView>, CallError> {
        let Checked { value: account, check } = self.node.checked_account(self.sender, false)?;
        if let Check::Unproven(reason) = check {
            self.report.unproven = Some(reason);
            return Ok(None);
        }
        self.node.record_proven_nonce(self.sender, account.nonce);
        Ok(Some(account))
    }

    /// Returns true if the wallet may believe this node when it reports a block as irreversible. An isolated
    /// proof-of-work node is not believed, because it may be mining a branch that the network will drop.
    fn trusts_settlement(&mut self) -> Result<bool, CallError> {
        if self.node.verifies_responses() {
            return Ok(true);
        }
        let status = self.status()?;
        Ok(status.testnet || !status.may_be_on_own_branch())
    }

    /// Returns the highest block that may free a nonce if the node reports it as settled.
    ///
    /// If a block with little work on top, or one that no peer has, could free a nonce, the wallet would retry a
    /// payment that failed there. After a reorganisation, both attempts could succeed.
    fn max_trusted_settled_height(&mut self) -> Result<Height, CallError> {
        if !self.trusts_settlement()? {
            return Ok(Height(0));
        }
        if self.node.verifies_responses() {
            return Ok(Height(u64::MAX));
        }
        let status = self.status()?;
        Ok(if status.testnet || has_committee(status) { Height(u64::MAX) } else { status.reliable_height() })
    }

    fn status(&mut self) -> Result<&StatusView, CallError> {
        let status = self.status.take().map_or_else(|| self.node.status(), Ok)?;
        Ok(self.status.insert(status))
    }

    fn nonce_in(&self, view: &TransactionStatusView) -> Option<u64> {
        let transaction =
            view.transaction.as_ref().filter(|transaction| transaction.sender == self.sender)?;
        Some(transaction.nonce)
    }
}
