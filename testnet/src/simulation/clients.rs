//! Simulated clients. Each client queries a node for its nonce, signs a transfer, and resubmits it to random
//! nodes until it is executed. Some clients sign several transfers with the same nonce (S-B14), of which at
//! most one may ever be executed.

use std::collections::{BTreeMap, BTreeSet};

use synod_consensus_core::Time;
use synod_consensus_core::random::Random;
use synod_ledger::execution::Rules;
use synod_ledger::testing::{account, key, signed, unsigned};
use synod_types::{Address, TransactionId, VerifiedTransaction};

/// The number of simulated clients, each with a funded account.
pub(super) const CLIENTS: u64 = 10;
/// The number of accounts that receive payments: the clients and a few additional accounts.
const PAYEES: u64 = 14;
/// The maximum number of conflicting transfers that a client signs with one nonce.
const RIVALS: usize = 3;
/// The maximum payment in wei, which is a thousandth of a client's initial balance.
const PAYMENT: u64 = 1_000_000_000_000_000_000;

/// The competing transfers that one simulated client has signed with the same nonce, and the time at which it
/// signed the first.
#[derive(Debug)]
struct PaymentIntent {
    since: Time,
    transfers: Vec<VerifiedTransaction>,
}

/// The state of all simulated clients in a run.
#[derive(Debug, Default)]
pub(super) struct Clients {
    intents: BTreeMap<(Address, u64), PaymentIntent>,
    signed: BTreeSet<TransactionId>,
}

impl Clients {
    /// Picks the client that acts next: with equal probability, either the client that has waited longest or
    /// a random client.
    pub(super) fn pick_next_client(
        nonce_of: impl Fn(Address) -> u64,
        clients: &Self,
        random: &mut Random,
    ) -> u64 {
        let any = random.below(CLIENTS);
        let waits = |client: u64| {
            let address = account(client);
            clients.intents.get(&(address, nonce_of(address))).map(|intent| intent.since)
        };
        let oldest = (0..CLIENTS).filter_map(|client| Some((waits(client)?, client))).min();
        let Some((_, oldest_client)) = oldest else { return any };
        if random.chance(500_000) { oldest_client } else { any }
    }

    /// Returns the transfer that `client` submits when a node reports `nonce` as its next nonce.
    pub(super) fn transfer(
        &mut self,
        rules: &Rules,
        client: u64,
        nonce: u64,
        now: Time,
        random: &mut Random,
    ) -> VerifiedTransaction {
        let intent = self
            .intents
            .entry((account(client), nonce))
            .or_insert_with(|| PaymentIntent { since: now, transfers: Vec::new() });
        let another = intent.transfers.len() < RIVALS && random.chance(100_000);
        if intent.transfers.is_empty() || another {
            let to = account(random.below(PAYEES));
            let value = u128::from(random.below(PAYMENT));
            let key = key(client);
            let transfer = signed(rules, &key, unsigned(rules, key.public(), nonce, to, value));
            self.signed.insert(transfer.id());
            intent.transfers.push(transfer);
        }
        let last = intent.transfers.len() as u64;
        intent.transfers[random.below(last) as usize].clone()
    }

    /// Returns the pending transfers that a node would have received by gossip. For each client, this is the
    /// first transfer that it signed with the nonce that the node expects next (`nonce_of`).
    pub(super) fn gossiped_transfers(&self, nonce_of: impl Fn(Address) -> u64) -> Vec<VerifiedTransaction> {
        let first = |client| {
            let address = account(client);
            let intent = self.intents.get(&(address, nonce_of(address)))?;
            intent.transfers.first().cloned()
        };
        (0..CLIENTS).filter_map(first).collect()
    }

    /// Records a transaction that the simulated operator has signed.
    pub(super) fn record_operator_transaction(&mut self, id: TransactionId) {
        self.signed.insert(id);
    }

    /// Returns true if a client or the operator signed this transaction.
    pub(super) fn has_signed(&self, id: TransactionId) -> bool {
        self.signed.contains(&id)
    }

    /// Returns the creation time of the oldest transfer whose nonce is still unused according to `nonce_of`.
    pub(super) fn oldest_pending_time(&self, nonce_of: impl Fn(Address) -> u64) -> Option<Time> {
        let waiting = self.intents.iter().filter(|((address, nonce), _)| nonce_of(*address) <= *nonce);
        waiting.map(|(_, intent)| intent.since).min()
    }
}
