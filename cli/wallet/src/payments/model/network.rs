//! Simulates a chain and two nodes for model-checking the payment engine.

use std::collections::{BTreeMap, BTreeSet};

use synod_api::types::ErrorCode;
use synod_types::amount::GWEI;
use synod_types::{Address, B256, Height, TransactionId, U256};

use super::Event;
use super::user::Replacement;
use crate::payments::engine::{Observation, Query, Response, SettledAccount, Sign, Signed};
use crate::payments::fees::Fees;
use crate::payments::record::{Call, Inclusion};

/// The `valid_until` height of all expiring transactions in the model. [`Event::Expire`] moves the simulated
/// chain past this height.
pub(super) const EXPIRY: Height = Height(50);

/// A simulated transaction, with only the fields needed to distinguish it from other transactions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Transaction {
    nonce: u8,
    /// The amount transferred. It is 0 for a transaction that cancels a payment or fills a nonce gap.
    amount: u8,
    fee_gwei: u8,
    expires: bool,
    salt: u8,
}

/// The kind of simulated node that responds to the wallet's query about its account.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Source {
    Honest,
    /// A lagging node, which has only the given number of blocks.
    Lagging(usize),
    /// A node that proves the account's nonce, but has pruned or withholds the executed transactions.
    Pruned,
    /// A Byzantine node that reveals only the given number of blocks, and claims to have every transaction in
    /// its mempool.
    Boasting(usize),
    /// Three nodes respond to the same query: one lagging, one pruned and one up to date.
    All,
}

/// The way in which the simulated nodes handle a submitted transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Delivery {
    Honest,
    /// The wallet reaches a single node, which returns this response but does not relay the transaction for
    /// now.
    Withheld(Response),
    RejectedAndHonest,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Network {
    pub(super) has_committee: bool,
    /// The executed transactions, and whether each succeeded.
    chain: Vec<(Transaction, bool)>,
    settled_count: usize,
    pub(super) has_expired: bool,
    /// The transactions that have left a wallet, and that the simulated chain may therefore still execute.
    released: BTreeSet<Transaction>,
    /// The honest node's mempool.
    mempool: BTreeMap<u8, Transaction>,
    /// Maps each transaction to the intended payment (`Wish`) for which it was first signed, and to that
    /// payment's retry count at the time. This is the model's ground truth, which the payment engine never
    /// sees.
    pub(super) owners: BTreeMap<Transaction, (usize, u8)>,
}

/// A mock signing key, shared by both simulated wallets.
pub(super) struct Key;

impl Sign for Key {
    fn sign(&self, nonce: u64, call: &Call, fees: &Fees) -> Signed {
        let transaction = Transaction {
            nonce: nonce as u8,
            amount: call.value.to(),
            fee_gwei: fees.max_fee.div_ceil(GWEI) as u8,
            expires: fees.expiry().is_some(),
            salt: fees.valid_until.unwrap_or_default().0 as u8 ^ fees.max_fee as u8,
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

/// Builds a plain transfer of `amount` wei to the zero address.
pub(super) fn call(amount: u8) -> Call {
    Call { value: U256::from(amount), ..Call::empty(Address::ZERO) }
}

impl Transaction {
    /// Decodes a simulated transaction from its raw bytes or from its id. In the model, the id is just the
    /// padded encoding.
    pub(super) fn decode(bytes: &[u8]) -> Self {
        Self { nonce: bytes[0], amount: bytes[1], fee_gwei: bytes[2], expires: bytes[3] == 1, salt: bytes[4] }
    }

    pub(super) fn id(self) -> TransactionId {
        TransactionId(B256::right_padding_from(&self.encode()))
    }

    fn encode(self) -> [u8; 5] {
        [self.nonce, self.amount, self.fee_gwei, self.expires.into(), self.salt]
    }
}

impl Network {
    pub(super) fn new(has_committee: bool) -> Self {
        Self { has_committee, ..Self::default() }
    }

    pub(super) fn next_nonce(&self) -> u64 {
        self.chain.len() as u64
    }

    /// Returns the index of the intended payment (`Wish`) for which the transaction `id` was signed.
    pub(super) fn owner(&self, id: TransactionId) -> Option<usize> {
        self.owners.get(&Transaction::decode(id.0.as_slice())).map(|(wish, _)| *wish)
    }

    /// Returns the successfully executed transactions for the intended payment `wish`. Each comes with the
    /// payment's retry count at the time of signing.
    pub(super) fn successes(&self, wish: usize) -> impl Iterator<Item = (Transaction, u8)> {
        self.chain.iter().filter_map(move |(transaction, succeeded)| {
            let (owner, generation) = *self.owners.get(transaction)?;
            (*succeeded && owner == wish).then_some((*transaction, generation))
        })
    }

    pub(super) fn events(&self) -> Vec<Event> {
        let mut events = Vec::new();
        for transaction in self
            .released
            .iter()
            .copied()
            .filter(|transaction| u64::from(transaction.nonce) == self.next_nonce())
        {
            events.push(Event::Execute { transaction, succeeds: true });
            if transaction.amount > 0 {
                events.push(Event::Execute { transaction, succeeds: false });
                events.extend(
                    [Replacement::Bump, Replacement::Cancel]
                        .map(|how| Event::ReplaceOutside(transaction, how)),
                );
            }
        }
        if self.settled_count < self.chain.len() {
            events.extend([Event::Settle, Event::Reorganise]);
        } else if !self.has_expired && self.owners.keys().any(|transaction| transaction.expires) {
            events.push(Event::Expire);
        }
        events
    }

    pub(super) fn apply(&mut self, event: Event) {
        match event {
            Event::Execute { transaction, succeeds } => {
                self.chain.push((transaction, succeeds));
                self.mempool.remove(&transaction.nonce);
                self.settled_count += usize::from(self.has_committee);
            }
            Event::ReplaceOutside(original, how) => {
                let amount = if how == Replacement::Bump { original.amount } else { 0 };
                let replacement = Transaction { amount, fee_gwei: original.fee_gwei + 10, ..original };
                if how == Replacement::Bump {
                    self.owners.insert(replacement, self.owners[&original]);
                }
                self.admit(replacement);
            }
            Event::Settle => self.settled_count += 1,
            Event::Reorganise => self.chain.truncate(self.chain.len() - 1),
            Event::Expire => self.has_expired = true,
            _ => unreachable!("{event:?} is not an event of the network"),
        }
        self.forget_dead_transactions();
    }

    /// Fills a nonce gap by submitting and executing a zero-value transaction, as if the user had signed it
    /// offline.
    pub(super) fn fill_next_nonce(&mut self) {
        self.admit(Transaction {
            nonce: self.chain.len() as u8,
            amount: 0,
            fee_gwei: 1,
            expires: false,
            salt: 0,
        });
        self.execute_mempool();
    }

    /// Executes the transactions in the honest node's mempool in nonce order, and makes all blocks
    /// irreversible.
    pub(super) fn execute_mempool(&mut self) {
        while let Some(transaction) = self.mempool.get(&(self.chain.len() as u8)).copied() {
            self.apply(Event::Execute { transaction, succeeds: true });
        }
        self.settled_count = self.chain.len();
    }

    pub(super) fn sources(&self) -> Vec<Source> {
        let mut sources = vec![Source::Honest, Source::Pruned, Source::All];
        sources.extend((0..=self.chain.len()).map(Source::Lagging));
        if self.has_committee {
            sources.extend((0..=self.chain.len()).map(Source::Boasting));
        }
        sources
    }

    pub(super) fn deliveries(&self) -> Vec<Delivery> {
        let mut responses =
            vec![Response::Accepted, Response::Silent, Response::Rejected(ErrorCode::FeeTooLow)];
        if self.has_committee {
            responses.push(Response::Rejected(ErrorCode::NonceTooLow));
        }
        [Delivery::Honest, Delivery::RejectedAndHonest]
            .into_iter()
            .chain(responses.into_iter().map(Delivery::Withheld))
            .collect()
    }

    pub(super) fn observe(&self, query: &Query, source: Source) -> Vec<Observation> {
        let block_count = match source {
            Source::All => {
                return [Source::Lagging(0), Source::Pruned, Source::Honest]
                    .map(|one| self.observe(query, one))
                    .concat();
            }
            Source::Lagging(count) | Source::Boasting(count) => count,
            Source::Honest | Source::Pruned => self.chain.len(),
        };
        let nonce = block_count as u64;
        let is_current = matches!(source, Source::Honest | Source::Pruned);
        let mut seen =
            Observation { height: Height(nonce), nonce, pending_nonce: nonce, ..Observation::default() };
        if is_current && self.has_expired {
            seen.height.0 += EXPIRY.0;
            seen.settled =
                Some(SettledAccount { height: EXPIRY, nonce: self.settled_count as u64, epoch: 0 });
        }
        while is_current && self.mempool.contains_key(&(seen.pending_nonce as u8)) {
            seen.pending.insert(seen.pending_nonce);
            seen.pending_nonce += 1;
        }
        if let Source::Boasting(_) = source {
            seen.pending = self.released.iter().map(|transaction| transaction.nonce.into()).collect();
            seen.pending_nonce = u64::MAX;
        }
        for (nonce, (transaction, succeeded)) in
            (0..).zip(&self.chain[..block_count]).filter(|(nonce, _)| query.nonces.contains_key(nonce))
        {
            let settled = nonce < self.settled_count as u64;
            if source == Source::Pruned && settled {
                seen.hidden.insert(nonce);
                seen.pruned_height = Height(nonce + 1);
                continue;
            }
            let inclusion = Inclusion {
                id: transaction.id(),
                call: call(transaction.amount).digest(),
                height: Height(nonce + 1),
                succeeded: *succeeded,
                settled,
                checked: self.has_committee,
                ..Inclusion::default()
            };
            seen.inclusions.insert(nonce, inclusion);
        }
        vec![seen]
    }

    pub(super) fn deliver(&mut self, transaction: Transaction, delivery: Delivery) -> Vec<Response> {
        let responses = match delivery {
            Delivery::Honest => vec![self.admit(transaction)],
            Delivery::Withheld(response) => vec![response],
            Delivery::RejectedAndHonest => {
                vec![Response::Rejected(ErrorCode::FeeTooLow), self.admit(transaction)]
            }
        };
        // Under proof of work the user's own nodes do not keep what they reject.
        if self.has_committee || responses.iter().any(|response| !matches!(response, Response::Rejected(_))) {
            self.released.insert(transaction);
        }
        self.forget_dead_transactions();
        responses
    }

    /// Submits a transaction to the simulated honest node's mempool, and returns that node's response.
    fn admit(&mut self, transaction: Transaction) -> Response {
        let executed = self.chain.get(usize::from(transaction.nonce)).map(|(executed, _)| executed);
        let rival = self.mempool.get(&transaction.nonce);
        if executed.or(rival) == Some(&transaction) {
            return Response::Accepted;
        }
        if transaction.expires && self.has_expired {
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
        let is_alive = |transaction: &Transaction| {
            usize::from(transaction.nonce) >= self.settled_count && !(transaction.expires && self.has_expired)
        };
        self.released.retain(is_alive);
        self.mempool.retain(|_, transaction| is_alive(transaction));
    }
}
