//! The chain and the two nodes of the model.

use std::collections::{BTreeMap, BTreeSet};

use synod_api::types::ErrorCode;
use synod_types::amount::GWEI;
use synod_types::{Address, B256, Height, TransactionId, U256};

use super::Event;
use super::user::Replacement;
use crate::payments::engine::{Observation, Query, Response, SettledAccount, Sign, Signed};
use crate::payments::fees::Fees;
use crate::payments::record::{Call, Inclusion};

/// The last height of expiring transactions. The chain jumps over it at [`Event::Expire`].
pub(super) const EXPIRY: Height = Height(50);

/// A transaction, reduced to what tells it from others.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Transaction {
    nonce: u8,
    /// 0 for a cancellation or a filler.
    amount: u8,
    fee_gwei: u8,
    expires: bool,
    salt: u8,
}

/// Where an observation comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Source {
    Honest,
    /// A node that shows only this many blocks.
    Lagging(usize),
    /// A node that proves the nonce, and has pruned or hides the transactions.
    Pruned,
    /// The Byzantine node shows this many blocks, and claims to hold every transaction.
    Boasting(usize),
    /// A lagging, a pruned and a current node together.
    All,
}

/// What happens to a submission.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Delivery {
    Honest,
    /// The only node gives this response, and does not pass the transaction on for now.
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
    /// The transactions that may execute.
    released: BTreeSet<Transaction>,
    /// The honest node's mempool.
    mempool: BTreeMap<u8, Transaction>,
    /// The wish that each transaction was first signed for, and the wish's generation then. The engine never sees this.
    pub(super) owners: BTreeMap<Transaction, (usize, u8)>,
}

/// The shared key.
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

/// The call that pays an amount.
pub(super) fn call(amount: u8) -> Call {
    Call { value: U256::from(amount), ..Call::empty(Address::ZERO) }
}

impl Transaction {
    /// Reads the bytes or the id of a transaction.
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

    /// The wish that a transaction pays.
    pub(super) fn owner(&self, id: TransactionId) -> Option<usize> {
        self.owners.get(&Transaction::decode(id.0.as_slice())).map(|(wish, _)| *wish)
    }

    /// The successful transactions of a wish, with their generations.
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

    /// Submits and executes an empty transaction that was signed offline.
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

    /// Executes and settles what the honest node holds.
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

    /// The honest node's response to a transaction.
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

    /// Drops the transactions that can never execute, so that states which differ only in them are equal.
    fn forget_dead_transactions(&mut self) {
        let is_alive = |transaction: &Transaction| {
            usize::from(transaction.nonce) >= self.settled_count && !(transaction.expires && self.has_expired)
        };
        self.released.retain(is_alive);
        self.mempool.retain(|_, transaction| is_alive(transaction));
    }
}
