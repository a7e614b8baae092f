//! A reference model of the mempool, which keeps a single list and recomputes every rule from it. The model
//! shares only types with the implementation, and calculates with `u128`.

use synod_types::{Address, TransactionId, VerifiedTransaction};

use crate::fixture::{Accounts, FLOOR};
use crate::{AccountView, PoolLimits, Tip};

#[derive(Debug, Clone)]
pub(super) struct Held {
    pub(super) transaction: VerifiedTransaction,
    arrival: u64,
}

/// The result of an insertion. Rejections are reduced to their names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Outcome {
    Added { replaced: Option<TransactionId>, evicted: Vec<TransactionId> },
    Known,
    Rejected(&'static str),
}

#[derive(Debug, Clone)]
pub(super) struct Model {
    pub(super) limits: PoolLimits,
    pub(super) tip: Tip,
    pub(super) accounts: Accounts,
    pub(super) held: Vec<Held>,
    /// The line of senders, the first first.
    pub(super) line: Vec<Address>,
    arrivals: u64,
}

fn worst_cost(transaction: &VerifiedTransaction) -> u128 {
    let body = transaction.body();
    let value: u128 = body.value.try_into().unwrap();
    body.max_fee * u128::from(body.gas_limit.0) + value
}

fn bytes(transaction: &VerifiedTransaction) -> usize {
    transaction.transaction().to_bytes().len()
}

impl Model {
    pub(super) fn new(limits: PoolLimits, tip: Tip, accounts: Accounts) -> Self {
        Self { limits, tip, accounts, held: Vec::new(), line: Vec::new(), arrivals: 0 }
    }

    pub(super) fn ids(&self) -> Vec<TransactionId> {
        let mut ids: Vec<_> = self.held.iter().map(|held| held.transaction.id()).collect();
        ids.sort();
        ids
    }

    fn held_by(&self, sender: Address) -> Vec<&Held> {
        let mut own: Vec<_> = self.held.iter().filter(|held| held.transaction.sender() == sender).collect();
        own.sort_by_key(|held| held.transaction.body().nonce);
        own
    }

    /// Whether all nonces from the account's up to this one are there, and the balance covers them.
    fn executable(&self, sender: Address, nonce: u64) -> bool {
        let account = self.accounts.account(&sender);
        let own: Vec<_> =
            self.held_by(sender).into_iter().filter(|held| held.transaction.body().nonce <= nonce).collect();
        let total: u128 = own.iter().map(|held| worst_cost(&held.transaction)).sum();
        let complete = (account.nonce..=nonce)
            .all(|wanted| own.iter().any(|held| held.transaction.body().nonce == wanted));
        complete && total <= u128::try_from(account.balance).unwrap()
    }

    fn first_rejection(&self, transaction: &VerifiedTransaction, funded: bool) -> Option<&'static str> {
        let body = transaction.body();
        let account = self.accounts.account(&transaction.sender());
        let lower: u128 = self
            .held_by(transaction.sender())
            .iter()
            .filter(|held| held.transaction.body().nonce < body.nonce)
            .map(|held| worst_cost(&held.transaction))
            .sum();
        let too_poor = worst_cost(transaction) + lower > u128::try_from(account.balance).unwrap();
        let rival = self
            .held_by(transaction.sender())
            .into_iter()
            .find(|held| held.transaction.body().nonce == body.nonce)
            .map(|held| held.transaction.body());
        let underpriced = rival.is_some_and(|rival| {
            let enough = |new: u128, old: u128| new * 100 >= old * 110 && new > old;
            !enough(body.max_fee, rival.max_fee) || !enough(body.max_tip, rival.max_tip)
        });
        let reasons = [
            (bytes(transaction) > self.limits.transaction_bytes, "too_large"),
            (body.valid_until.is_some_and(|until| until.0 <= self.tip.height.0), "expired"),
            (body.max_fee < FLOOR, "fee_too_low"),
            (body.nonce < account.nonce, "nonce_too_low"),
            (body.nonce >= account.nonce + self.limits.nonces_per_sender, "nonce_too_high"),
            (funded && too_poor, "insufficient_funds"),
            (underpriced, "replacement_underpriced"),
        ];
        reasons.into_iter().find(|(applies, _)| *applies).map(|(_, name)| name)
    }

    pub(super) fn insert(&mut self, transaction: &VerifiedTransaction, funded: bool) -> Outcome {
        if self.ids().contains(&transaction.id()) {
            return Outcome::Known;
        }
        if let Some(reason) = self.first_rejection(transaction, funded) {
            return Outcome::Rejected(reason);
        }
        let before = self.clone();
        let sender = transaction.sender();
        let nonce = transaction.body().nonce;
        let same =
            |held: &Held| held.transaction.sender() == sender && held.transaction.body().nonce == nonce;
        let replaced = self.held.iter().find(|held| same(held)).map(|held| held.transaction.id());
        self.held.retain(|held| !same(held));
        self.arrivals += 1;
        self.held.push(Held { transaction: transaction.clone(), arrival: self.arrivals });
        let mut evicted = Vec::new();
        while self.held.iter().map(|held| bytes(&held.transaction)).sum::<usize>() > self.limits.bytes {
            let victim = self.cheapest_tail();
            if victim == transaction.id() {
                *self = before;
                return Outcome::Rejected("pool_full");
            }
            self.held.retain(|held| held.transaction.id() != victim);
            evicted.push(victim);
        }
        self.update_sender_order();
        Outcome::Added { replaced, evicted }
    }

    fn cheapest_tail(&self) -> TransactionId {
        let tails = self.held.iter().filter(|held| {
            let own = self.held_by(held.transaction.sender());
            own.last().unwrap().transaction.id() == held.transaction.id()
        });
        let rank = |held: &&Held| {
            let body = held.transaction.body();
            let executable = self.executable(held.transaction.sender(), body.nonce);
            (executable, body.max_fee, body.max_tip, u64::MAX - held.arrival)
        };
        tails.min_by_key(rank).unwrap().transaction.id()
    }

    pub(super) fn update_sender_order(&mut self) {
        let waiting: Vec<Address> = self.held.iter().map(|held| held.transaction.sender()).collect();
        self.line.retain(|sender| waiting.contains(sender));
        for sender in waiting {
            if !self.line.contains(&sender) {
                self.line.push(sender);
            }
        }
    }

    /// The tip and the accounts are the new ones already.
    pub(super) fn reset(
        &mut self,
        included: &[(Address, TransactionId)],
        mut reverted: Vec<VerifiedTransaction>,
    ) {
        let tip = self.tip;
        let accounts = self.accounts.clone();
        let window = self.limits.nonces_per_sender;
        self.held.retain(|held| {
            let body = held.transaction.body();
            let next = accounts.account(&held.transaction.sender()).nonce;
            let alive = body.valid_until.is_none_or(|until| until.0 > tip.height.0);
            alive && body.nonce >= next && body.nonce < next + window
        });
        self.update_sender_order();
        for (sender, _) in included {
            if let Some(at) = self.line.iter().position(|queued| queued == sender) {
                let sender = self.line.remove(at);
                self.line.push(sender);
            }
        }
        reverted.sort_by_key(|transaction| transaction.body().nonce);
        for transaction in reverted {
            if !included.iter().any(|(_, id)| *id == transaction.id()) {
                self.insert(&transaction, false);
            }
        }
    }

    /// One transaction from each sender in turn, until no sender adds one.
    pub(super) fn select(&self, count: usize, gas: u64, base_fee: u128) -> Vec<TransactionId> {
        let by_age = self.select_round_robin(count, gas, base_fee);
        let everything = self.select_round_robin(usize::MAX, u64::MAX, base_fee);
        if self.tip.height.0.is_multiple_of(2) || by_age == everything {
            return by_age;
        }
        let mut weighed = Vec::new();
        for (place, sender) in self.line.iter().enumerate() {
            let mut sum = 0;
            for held in
                self.held_by(*sender).iter().filter(|held| everything.contains(&held.transaction.id()))
            {
                let declared = held.transaction.body().gas_limit.0;
                sum += declared;
                weighed.push((sum, place, declared, held.transaction.id()));
            }
        }
        weighed.sort_unstable();
        let mut chosen = Vec::new();
        let mut out = Vec::new();
        let mut gas = gas;
        for (_, place, declared, id) in weighed {
            if chosen.len() < count && declared <= gas && !out.contains(&place) {
                gas -= declared;
                chosen.push(id);
            } else {
                out.push(place);
            }
        }
        chosen
    }

    fn select_round_robin(&self, count: usize, gas: u64, base_fee: u128) -> Vec<TransactionId> {
        let mut chosen = Vec::new();
        let mut gas = gas;
        let mut out: Vec<Address> = Vec::new();
        for round in 0.. {
            let mut served = false;
            for sender in &self.line {
                if out.contains(sender) {
                    continue;
                }
                let nonce = self.accounts.account(sender).nonce + round;
                let own = self.held_by(*sender);
                let next = own.iter().find(|held| held.transaction.body().nonce == nonce);
                let fitting = next.filter(|held| {
                    let body = held.transaction.body();
                    let fits = chosen.len() < count && body.gas_limit.0 <= gas;
                    self.executable(*sender, nonce) && body.max_fee >= base_fee && fits
                });
                match fitting {
                    Some(held) => {
                        gas -= held.transaction.body().gas_limit.0;
                        chosen.push(held.transaction.id());
                        served = true;
                    }
                    None => out.push(*sender),
                }
            }
            if !served {
                break;
            }
        }
        chosen
    }
}
