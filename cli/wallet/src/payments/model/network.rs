//! Simulates a chain and its nodes.

use std::collections::{BTreeMap, BTreeSet};

use synod_api::types::ErrorCode;
use synod_types::amount::GWEI;
use synod_types::claim::{Claim, PaymentName};
use synod_types::{Address, B256, BlockHash, Height, TransactionId, U256};

use crate::payments::engine::{Held, Observation, Query, Response, SettledAccount, Sign, Signed};
use crate::payments::fees::Fees;
use crate::payments::mutants::{Mutant, is_broken};
use crate::payments::record::{Call, Inclusion};

/// The `valid_until` height of all expiring transactions. Only [`ChainEvent::Expire`] reaches it.
pub(super) const EXPIRY: Height = Height(1_024);
/// The amount by which an outside tool raises a fee. The wallets never offer that much.
const OUTSIDE_FEE_GWEI: u16 = 1_000;

/// A simulated transaction, with only the fields needed to distinguish it from other transactions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Transaction {
    nonce: u8,
    /// The amount transferred. It is 0 for a transaction that cancels a payment or fills a nonce gap.
    amount: u8,
    fee_gwei: u16,
    expires: bool,
    salt: u8,
    to: u8,
    claim: Option<Claim>,
}

/// The nodes that respond to the wallet's query about its account.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Source {
    Honest,
    /// A lagging node, which has only the given number of the account's transactions.
    Lagging(usize),
    /// A lagging node that is cut off, and holds the transactions that no other node has received.
    CutOff(usize),
    /// A node that proves the account's nonce, but has pruned or withholds the executed transactions.
    Pruned,
    /// A pruned node responds, while a second node is too slow.
    PrunedAndSlow,
    /// A Byzantine node that lags, and claims to have every transaction in its mempool.
    Boasting(usize),
    /// Three nodes respond to the same query: one lagging, one pruned and one up to date.
    All,
}

/// The way in which the nodes handle a submitted transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Delivery {
    Honest,
    /// The honest node rejects this amount for lack of funds, and handles other transactions normally.
    Unaffordable(u8),
    /// The wallet reaches a single node, which returns this response but does not relay the transaction for
    /// now.
    Withheld(Response),
    RejectedAndHonest,
    /// One node rejects the transaction. A second node admits it, but responds too late.
    RejectedAndSlow,
    /// A proxy sends the request twice. The node admits the first copy, and the wallet sees a rejection.
    Duplicated,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ChainEvent {
    Execute(Transaction),
    Fail(Transaction),
    Settle,
    BumpOutside(Transaction),
    CancelOutside(Transaction),
    LoseMempool,
    Reorganise,
    Expire,
    /// All nodes lose their settled blocks after the first `kept` transactions. If the chain `regrows`, empty
    /// blocks restore its height.
    RollBack {
        kept: usize,
        regrows: bool,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
struct Block {
    transaction: Transaction,
    succeeded: bool,
    height: Height,
    /// The number of earlier rollbacks, which distinguishes blocks of the same height.
    branch: u8,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Network {
    pub(super) has_committee: bool,
    /// True if the genesis has the rule `payment_names`.
    pub(super) has_rule: bool,
    /// The blocks with the account's transactions.
    chain: Vec<Block>,
    height: Height,
    settled_count: usize,
    rollbacks: u8,
    /// The transactions that have left a wallet, and that the chain may therefore still execute.
    released: BTreeSet<Transaction>,
    /// The honest node's mempool.
    mempool: BTreeMap<u8, Transaction>,
}

/// A mock signing key, shared by both simulated wallets.
pub(super) struct Key;

impl Sign for Key {
    fn sign(&self, nonce: u64, call: &Call, fees: &Fees) -> Signed {
        let transaction = Transaction {
            nonce: nonce as u8,
            amount: call.value.to(),
            fee_gwei: fees.max_fee.div_ceil(GWEI) as u16,
            expires: fees.expiry().is_some(),
            salt: fees.valid_until.unwrap_or_default().0 as u8 ^ fees.max_fee as u8,
            to: call.amount_sent().to[19],
            claim: fees.claim,
        };
        Signed {
            id: transaction.id(),
            nonce,
            call: call.clone(),
            fees: *fees,
            raw: transaction.encode().into(),
        }
    }
}

/// Builds a plain transfer of `amount` wei to the address that ends with the byte `to`.
pub(super) fn transfer_call(to: u8, amount: u8) -> Call {
    Call { value: U256::from(amount), ..Call::empty(Address::with_last_byte(to)) }
}

pub(super) fn nonce_of(id: TransactionId) -> u64 {
    id.0[0].into()
}

impl Transaction {
    pub(super) fn decode(bytes: &[u8]) -> Self {
        let fee_gwei = u16::from_be_bytes([bytes[2], bytes[3]]);
        let claim = B256::try_from(&bytes[7..]).ok().map(Claim);
        Self {
            nonce: bytes[0],
            amount: bytes[1],
            fee_gwei,
            expires: bytes[4] == 1,
            salt: bytes[5],
            to: bytes[6],
            claim,
        }
    }

    pub(super) fn call_of(id: TransactionId) -> Call {
        transfer_call(id.0[6], id.0[1])
    }

    /// Returns the transaction's id, which in the model is the encoding without the start of the claim.
    pub(super) fn id(self) -> TransactionId {
        let bytes = self.encode();
        TransactionId(B256::right_padding_from(&[&bytes[..7], bytes.get(14..).unwrap_or_default()].concat()))
    }

    /// Returns the fee bump that an outside tool would sign.
    pub(super) fn bumped(self) -> Self {
        Self { fee_gwei: self.fee_gwei + OUTSIDE_FEE_GWEI, ..self }
    }

    fn encode(self) -> Vec<u8> {
        let [high, low] = self.fee_gwei.to_be_bytes();
        let mut bytes = vec![self.nonce, self.amount, high, low, self.expires.into(), self.salt, self.to];
        bytes.extend(self.claim.into_iter().flat_map(|claim| claim.0));
        bytes
    }

    /// Returns the transaction as a wallet fetches it from a node.
    fn fetched(self) -> Signed {
        let max_fee = u128::from(self.fee_gwei) * GWEI;
        let fees = Fees {
            max_fee,
            valid_until: self.expires.then_some(EXPIRY),
            claim: self.claim,
            ..Fees::default()
        };
        let call = Self::call_of(self.id());
        Signed { id: self.id(), nonce: self.nonce.into(), call, fees, raw: self.encode().into() }
    }
}

impl Network {
    pub(super) fn new(has_committee: bool, has_rule: bool) -> Self {
        Self { has_committee, has_rule, ..Self::default() }
    }

    pub(super) fn next_nonce(&self) -> u64 {
        self.chain.len() as u64
    }

    pub(super) fn has_expired(&self) -> bool {
        self.height >= EXPIRY
    }

    /// Returns the transactions that have succeeded on the current chain.
    pub(super) fn successes(&self) -> impl Iterator<Item = TransactionId> {
        self.chain.iter().filter(|block| block.succeeded).map(|block| block.transaction.id())
    }

    /// Returns the transactions that a wallet can learn of from `source`, at least by their used nonces.
    pub(super) fn visible_from(&self, source: Source) -> BTreeSet<TransactionId> {
        let executed = self.chain.iter().map(|block| block.transaction.id());
        match source {
            Source::Lagging(count) | Source::Boasting(count) | Source::CutOff(count) => {
                executed.take(count).collect()
            }
            _ => executed.chain(self.mempool.values().map(|held| held.id())).collect(),
        }
    }

    /// Returns true if the transaction `id` has succeeded, or its nonce is not settled.
    pub(super) fn may_succeed(&self, id: TransactionId) -> bool {
        nonce_of(id) >= self.settled_count as u64 || self.successes().any(|success| success == id)
    }

    pub(super) fn pending_nonce(&self) -> u64 {
        let mut nonce = self.next_nonce();
        while self.mempool.contains_key(&(nonce as u8)) {
            nonce += 1;
        }
        nonce
    }

    /// Returns the transactions in the honest mempool, and whether each waits behind a nonce gap.
    pub(super) fn mempool(&self) -> BTreeMap<TransactionId, bool> {
        let gap = self.pending_nonce();
        self.mempool.values().map(|held| (held.id(), u64::from(held.nonce) > gap)).collect()
    }

    pub(super) fn events(&self) -> Vec<ChainEvent> {
        let mut events = Vec::new();
        for next in self.released.iter().copied().filter(|next| u64::from(next.nonce) == self.next_nonce()) {
            events.push(ChainEvent::Execute(next));
            if next.amount > 0 {
                events.extend([
                    ChainEvent::Fail(next),
                    ChainEvent::BumpOutside(next),
                    ChainEvent::CancelOutside(next),
                ]);
            }
        }
        if !self.mempool.is_empty() {
            events.push(ChainEvent::LoseMempool);
        }
        if self.settled_count < self.chain.len() {
            events.extend([ChainEvent::Settle, ChainEvent::Reorganise]);
        } else if self.can_expire() {
            events.push(ChainEvent::Expire);
        }
        events
    }

    /// Returns the possible rollbacks of the last one or two settled transactions.
    pub(super) fn rollbacks(&self) -> Vec<ChainEvent> {
        let kept = self.settled_count.saturating_sub(2)..self.settled_count;
        kept.flat_map(|kept| [false, true].map(|regrows| ChainEvent::RollBack { kept, regrows })).collect()
    }

    pub(super) fn apply(&mut self, event: ChainEvent) {
        match event {
            ChainEvent::Execute(transaction) | ChainEvent::Fail(transaction) => {
                let is_name_used = transaction
                    .claim
                    .is_some_and(|claim| self.record_of(claim.name(), self.chain.len()).is_some());
                let succeeded = matches!(event, ChainEvent::Execute(_)) && !is_name_used;
                self.height.0 += 1;
                self.chain.push(Block {
                    transaction,
                    succeeded,
                    height: self.height,
                    branch: self.rollbacks,
                });
                self.mempool.remove(&transaction.nonce);
                self.settled_count += usize::from(self.has_committee);
            }
            ChainEvent::BumpOutside(original) => {
                self.admit(original.bumped());
            }
            ChainEvent::CancelOutside(original) => {
                self.admit(Transaction { amount: 0, claim: None, ..original.bumped() });
            }
            ChainEvent::Settle => self.settled_count += 1,
            ChainEvent::LoseMempool => self.mempool.clear(),
            ChainEvent::Reorganise => {
                self.chain.pop();
            }
            ChainEvent::Expire => self.height = EXPIRY,
            ChainEvent::RollBack { kept, regrows } => {
                let lost = self.chain.split_off(kept);
                let is_replayed =
                    |block: &&Block| block.succeeded || self.has_rule && block.transaction.claim.is_some();
                self.released.extend(lost.iter().filter(is_replayed).map(|block| block.transaction));
                self.mempool.clear();
                self.settled_count = kept;
                self.rollbacks += 1;
                if !regrows {
                    self.height = self.height_after(kept);
                }
            }
        }
        self.forget_dead_transactions();
    }

    /// Returns the transactions that have failed on the current chain.
    pub(super) fn failures(&self) -> impl Iterator<Item = TransactionId> {
        self.chain.iter().filter(|block| !block.succeeded).map(|block| block.transaction.id())
    }

    /// Executes the honest mempool in nonce order, and makes all blocks irreversible.
    pub(super) fn execute_mempool(&mut self) {
        while let Some(transaction) = self.mempool.get(&(self.chain.len() as u8)).copied() {
            self.apply(ChainEvent::Execute(transaction));
        }
        self.settled_count = self.chain.len();
    }

    /// Fills the mempool's nonce gaps with empty transactions, as if the user had signed them offline.
    pub(super) fn fill_gaps(&mut self) {
        let highest = self.mempool.keys().next_back().copied().unwrap_or_default();
        for nonce in self.chain.len() as u8..highest {
            self.admit(Transaction {
                nonce,
                amount: 0,
                fee_gwei: 0,
                expires: false,
                salt: 0,
                to: 0,
                claim: None,
            });
        }
    }

    pub(super) fn drop_outside_transactions(&mut self) {
        self.mempool.retain(|_, held| held.fee_gwei < OUTSIDE_FEE_GWEI);
    }

    pub(super) fn sources(&self) -> Vec<Source> {
        let lags = self.chain.len().saturating_sub(2)..=self.chain.len();
        let mut sources = vec![Source::Honest, Source::All];
        sources.extend(lags.clone().map(Source::Lagging));
        sources.extend(lags.clone().map(Source::CutOff));
        // Missing data can hide a rollback from any wallet.
        if self.rollbacks == 0 {
            sources.extend([Source::Pruned, Source::PrunedAndSlow]);
        }
        if self.has_committee {
            sources.extend(lags.map(Source::Boasting));
        }
        sources
    }

    pub(super) fn deliveries(&self) -> Vec<Delivery> {
        let mut deliveries = vec![
            Delivery::Honest,
            Delivery::Unaffordable(1),
            Delivery::Unaffordable(2),
            Delivery::RejectedAndHonest,
            Delivery::RejectedAndSlow,
            Delivery::Duplicated,
            Delivery::Withheld(Response::Accepted),
            Delivery::Withheld(Response::Silent),
            Delivery::Withheld(Response::Rejected(ErrorCode::FeeTooLow)),
        ];
        if self.has_committee {
            deliveries.push(Delivery::Withheld(Response::Rejected(ErrorCode::NonceTooLow)));
        }
        deliveries
    }

    pub(super) fn observe(&self, query: &Query, source: Source) -> Vec<Observation> {
        let (count, is_current) = match source {
            Source::All => {
                let sources = [Source::Lagging(0), Source::Pruned, Source::Honest];
                return sources.map(|source| self.observe(query, source)).concat();
            }
            Source::Lagging(count) | Source::Boasting(count) | Source::CutOff(count) => (count, false),
            Source::Honest | Source::Pruned | Source::PrunedAndSlow => (self.chain.len(), true),
        };
        let nonce = count as u64;
        let mut seen = Observation {
            height: self.height_after(count),
            nonce,
            pending_nonce: nonce,
            ..Observation::default()
        };
        seen.claimed_nonce = nonce;
        if is_current {
            seen.height = self.height;
            seen.pending_nonce = self.pending_nonce();
            seen.pending.extend(nonce..seen.pending_nonce);
            seen.settled = Some(self.settled_account());
        }
        let mut mempool = if is_current { self.mempool.clone() } else { BTreeMap::new() };
        if let Source::CutOff(_) = source {
            let withheld = self
                .released
                .iter()
                .filter(|held| u64::from(held.nonce) >= nonce && self.mempool.get(&held.nonce) != Some(held));
            mempool.extend(withheld.map(|held| (held.nonce, *held)));
            while mempool.contains_key(&(seen.pending_nonce as u8)) {
                seen.pending.insert(seen.pending_nonce);
                seen.pending_nonce += 1;
            }
        }
        seen.used_names =
            query.names.iter().filter_map(|name| Some((*name, self.record_of(*name, count)?))).collect();
        let is_foreign = |transaction: &Transaction| {
            let wanted = query.nonces.get(&transaction.nonce.into());
            wanted.is_none_or(|wanted| !wanted.ids.contains(&transaction.id()))
        };
        if query.needs_mempool || query.needs_mempool_unless_idle {
            let held = mempool.values();
            seen.foreign.extend(held.clone().copied().filter(is_foreign).map(Transaction::fetched));
            let describe = |held: &Transaction| Held {
                nonce: held.nonce.into(),
                id: held.id(),
                call: Some(Transaction::call_of(held.id()).digest()),
            };
            seen.mempool = Some(held.map(describe).collect());
        }
        if let Source::Boasting(_) = source {
            seen.pending = self.released.iter().map(|transaction| transaction.nonce.into()).collect();
            seen.pending_nonce = u64::MAX;
        }
        for (nonce, wanted) in query.nonces.range(..nonce) {
            let block = self.chain[*nonce as usize];
            let settled = *nonce < self.settled_count as u64;
            if wanted.skip_until_settled > Some(self.settled_account().height) {
                continue;
            }
            if matches!(source, Source::Pruned | Source::PrunedAndSlow) && settled {
                seen.hidden.insert(*nonce);
                seen.unexplained.insert(*nonce);
                seen.pruned_height = block.height;
                continue;
            }
            let inclusion = Inclusion {
                id: block.transaction.id(),
                call: Transaction::call_of(block.transaction.id()).digest(),
                height: block.height,
                block_hash: Some(BlockHash(B256::with_last_byte(block.branch))),
                succeeded: block.succeeded,
                settled,
                checked: self.has_committee,
                ..Inclusion::default()
            };
            seen.inclusions.insert(*nonce, inclusion);
            if is_foreign(&block.transaction) {
                seen.foreign.push(block.transaction.fetched());
            }
        }
        vec![seen]
    }

    pub(super) fn deliver(&mut self, transaction: Transaction, delivery: Delivery) -> Vec<Response> {
        let rejection = Response::Rejected(ErrorCode::FeeTooLow);
        let responses = match delivery {
            Delivery::Unaffordable(amount) if amount == transaction.amount => {
                vec![Response::Rejected(ErrorCode::InsufficientFunds)]
            }
            Delivery::Honest | Delivery::Unaffordable(_) => vec![self.admit(transaction)],
            Delivery::Withheld(response) => vec![response],
            Delivery::RejectedAndHonest => vec![rejection, self.admit(transaction)],
            Delivery::RejectedAndSlow => {
                self.admit(transaction);
                vec![rejection, Response::Silent]
            }
            Delivery::Duplicated => {
                self.admit(transaction);
                vec![Response::Rejected(ErrorCode::NonceTooLow)]
            }
        };
        self.released.insert(transaction);
        self.forget_dead_transactions();
        responses
    }

    /// Returns the nonce with which `name` has succeeded among the first `count` transactions, if the ledger records that.
    fn record_of(&self, name: PaymentName, count: usize) -> Option<u64> {
        if !self.has_rule || is_broken(Mutant::LedgerIgnoresClaims) {
            return None;
        }
        let has_name = |block: &Block| {
            block.succeeded && block.transaction.claim.is_some_and(|claim| claim.name() == name)
        };
        self.chain[..count].iter().position(has_name).map(|nonce| nonce as u64)
    }

    fn can_expire(&self) -> bool {
        let mut known = self.released.iter().chain(self.chain.iter().map(|block| &block.transaction));
        !self.has_expired() && known.any(|transaction| transaction.expires)
    }

    fn height_after(&self, count: usize) -> Height {
        self.chain[..count].last().map_or(Height(0), |block| block.height)
    }

    fn settled_account(&self) -> SettledAccount {
        let first_unsettled = self.chain.get(self.settled_count);
        let height = first_unsettled.map_or(self.height, |block| Height(block.height.0 - 1));
        SettledAccount { height, nonce: self.settled_count as u64, epoch: 0 }
    }

    /// Submits a transaction to the honest node's mempool, and returns that node's response.
    fn admit(&mut self, transaction: Transaction) -> Response {
        let executed = self.chain.get(usize::from(transaction.nonce)).map(|block| &block.transaction);
        let rival = self.mempool.get(&transaction.nonce);
        if executed.or(rival) == Some(&transaction) {
            return Response::Accepted;
        }
        if transaction.expires && self.has_expired() {
            return Response::Rejected(ErrorCode::Expired);
        }
        if executed.is_some() {
            return Response::Rejected(ErrorCode::NonceTooLow);
        }
        if rival.is_some_and(|rival| rival.fee_gwei >= transaction.fee_gwei) {
            return Response::Rejected(ErrorCode::ReplacementUnderpriced);
        }
        self.mempool.insert(transaction.nonce, transaction);
        self.released.insert(transaction);
        Response::Accepted
    }

    /// Drops the transactions that can never execute. The model checker can then merge states that differ
    /// only in such transactions.
    fn forget_dead_transactions(&mut self) {
        let has_expired = self.has_expired();
        let is_alive = |transaction: &Transaction| {
            usize::from(transaction.nonce) >= self.settled_count && !(transaction.expires && has_expired)
        };
        self.released.retain(is_alive);
        self.mempool.retain(|_, transaction| is_alive(transaction));
    }
}
