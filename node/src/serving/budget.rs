//! A resource limit that callers share fairly, such as a number of bytes or of WebSockets.
//!
//! A caller may take more only while it holds less than the amount that is still free. The first caller
//! therefore gets at most half, the second caller half of the rest, and some capacity remains for a caller
//! that holds nothing.
//!
//! Six resources are shared in this way: WebSockets, explorer tabs, miners' long polls (`synod_template` with
//! `wait_for_change_of`), and the memory for request bodies, for transactions that await sender recovery, and
//! for unread responses. Without tokens, loopback callers may use all of each, except for the last. A caller
//! that has used up its memory can still send requests of 16 KiB and receive responses of 64 KiB, as long as
//! it keeps reading.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::client::Client;

/// A resource limit that callers share fairly. Clones refer to the same budget.
#[derive(Debug, Clone)]
pub(crate) struct Budget {
    limit: usize,
    usage: Arc<Mutex<Usage>>,
}

#[derive(Debug, Default)]
struct Usage {
    total: usize,
    /// The amount that each caller holds. Callers that hold nothing have no entry.
    by_client: BTreeMap<Client, usize>,
}

/// The part of a [`Budget`] that a caller holds. Dropping the claim releases that part.
#[derive(Debug)]
pub(crate) struct Claim {
    budget: Budget,
    client: Client,
    amount: usize,
}

impl Budget {
    pub(crate) fn new(limit: usize) -> Self {
        Self { limit, usage: Arc::default() }
    }

    pub(crate) fn limit(&self) -> usize {
        self.limit
    }

    /// Creates an empty reservation of the shared resource for `client`, which can grow later.
    pub(crate) fn empty_claim(&self, client: &Client) -> Claim {
        Claim { budget: self.clone(), client: client.clone(), amount: 0 }
    }

    /// Claims one unit of the budget. Returns `None` if the limit or the caller's fair share is reached.
    pub(crate) fn take_one(&self, client: &Client) -> Option<Claim> {
        let mut claim = self.empty_claim(client);
        claim.try_grow(1).then_some(claim)
    }

    fn usage(&self) -> MutexGuard<'_, Usage> {
        self.usage.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Claim {
    pub(crate) fn amount(&self) -> usize {
        self.amount
    }

    /// Reserves `more` additional units of the shared resource. Returns false if the total limit or the
    /// caller's fair share does not allow that. All local programs count as one loopback caller, so that
    /// caller may use the whole limit.
    pub(crate) fn try_grow(&mut self, more: usize) -> bool {
        if more == 0 {
            return true;
        }
        let mut usage = self.budget.usage();
        let fits = usage.total.saturating_add(more) <= self.budget.limit;
        let has_share = self.client.is_local() || usage.is_below_share(&self.client, self.budget.limit);
        if !fits || !has_share {
            return false;
        }
        usage.update_amount(&self.client, 0, more);
        self.amount += more;
        true
    }

    /// Returns true if the caller is below its fair share of the resource: it holds less than the part of
    /// `limit` that no caller is using.
    pub(crate) fn is_below_share(&self, limit: usize) -> bool {
        self.budget.usage().is_below_share(&self.client, limit)
    }

    /// Sets the reserved amount without checking the limit. It is used to account for memory that is already
    /// allocated.
    pub(crate) fn resize(&mut self, amount: usize) {
        if amount != self.amount {
            self.budget.usage().update_amount(&self.client, self.amount, amount);
            self.amount = amount;
        }
    }

    /// Counts this reservation against the share of `client` instead of its current caller's.
    pub(crate) fn transfer(&mut self, client: &Client) {
        let amount = self.amount;
        self.resize(0);
        self.client = client.clone();
        self.resize(amount);
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        self.resize(0);
    }
}

impl Usage {
    fn is_below_share(&self, client: &Client, limit: usize) -> bool {
        let held = self.by_client.get(client).copied().unwrap_or(0);
        held < limit.saturating_sub(self.total)
    }

    fn update_amount(&mut self, client: &Client, before: usize, after: usize) {
        self.total = self.total - before + after;
        let held = self.by_client.entry(client.clone()).or_default();
        *held = *held - before + after;
        if *held == 0 {
            self.by_client.remove(client);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_client_can_claim_at_most_half_of_the_remaining_budget() {
        let budget = Budget::new(64);
        let claims = ["a", "b", "c"].map(|name| {
            let client = Client::Named(name.into());
            std::iter::from_fn(|| budget.take_one(&client)).collect::<Vec<_>>()
        });
        assert_eq!(claims.each_ref().map(Vec::len), [32, 16, 8]);
        drop(claims);
        assert_eq!(budget.usage().total, 0);
        assert!(budget.usage().by_client.is_empty());
    }
}
