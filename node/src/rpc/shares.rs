//! A semaphore that is fair among clients rather than among calls.
//!
//! A running call cannot be interrupted, so a few spare permits are reserved for clients that hold none. One
//! client's first call therefore does not wait for another client's slow calls. A free permit goes to the
//! client that holds the fewest, and among those to the client that has waited longest.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use synod_api::types::{ApiError, ErrorCode};
use tokio::sync::oneshot;

use super::limits::{SPARE_THREADS, THREAD_WAIT};
use crate::serving::client::Client;

/// A semaphore that is fair among clients. Its wait queue is bounded by the server's limits on connections
/// and calls.
#[derive(Debug, Clone)]
pub(super) struct Shares(Arc<Mutex<State>>);

#[derive(Debug)]
struct State {
    /// The number of permits that any client may use. The semaphore also has a few spare permits, which go
    /// only to clients that currently hold none.
    common: usize,
    held: usize,
    /// A counter that increases whenever a call joins the queue or receives a permit. Its values serve as
    /// call ids, and as timestamps for finding the client that has waited longest.
    counter: u64,
    /// The clients that hold or await a permit.
    clients: BTreeMap<Client, Share>,
}

#[derive(Debug)]
struct Share {
    held: usize,
    /// The logical time at which the client joined the queue or last received a permit.
    last_turn: u64,
    waiting: BTreeMap<u64, oneshot::Sender<()>>,
}

/// A granted or pending permit. Dropping it releases the permit or cancels the wait.
#[derive(Debug)]
pub(super) struct Permit {
    shares: Shares,
    client: Client,
    number: u64,
}

impl Shares {
    pub(super) fn new(common: usize) -> Self {
        Self(Arc::new(Mutex::new(State { common, held: 0, counter: 0, clients: BTreeMap::new() })))
    }

    /// Waits for a permit for `client`. Fails with `busy` after `THREAD_WAIT`.
    pub(super) async fn acquire(&self, client: &Client) -> Result<Permit, ApiError> {
        let (permit, granted) = self.join_queue(client);
        tokio::time::timeout(THREAD_WAIT, granted).await.map(|_| permit).map_err(|_| busy())
    }

    fn join_queue(&self, client: &Client) -> (Permit, oneshot::Receiver<()>) {
        let mut state = self.state();
        let (grant, granted) = oneshot::channel();
        state.counter += 1;
        let number = state.counter;
        let new = || Share { held: 0, last_turn: number, waiting: BTreeMap::new() };
        state.clients.entry(client.clone()).or_insert_with(new).waiting.insert(number, grant);
        state.grant_waiting_permits();
        (Permit { shares: self.clone(), client: client.clone(), number }, granted)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn grant_waiting_permits(&mut self) {
        loop {
            let waiting = self.clients.values_mut().filter(|share| !share.waiting.is_empty());
            let Some(next) = waiting.min_by_key(|share| (share.held, share.last_turn)) else { return };
            let spare = if next.held == 0 { SPARE_THREADS } else { 0 };
            if self.held >= self.common + spare {
                return;
            }
            self.held += 1;
            self.counter += 1;
            next.held += 1;
            next.last_turn = self.counter;
            // A call that has just given up returns the permit when it is dropped.
            let _ = next.waiting.pop_first().map(|(_, grant)| grant.send(()));
        }
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let state = &mut *self.shares.state();
        let share = state.clients.get_mut(&self.client).expect("a client stays while it holds or waits");
        if share.waiting.remove(&self.number).is_none() {
            share.held -= 1;
            state.held -= 1;
        }
        if share.held == 0 && share.waiting.is_empty() {
            state.clients.remove(&self.client);
        }
        state.grant_waiting_permits();
    }
}

pub(super) fn busy() -> ApiError {
    ApiError::new(ErrorCode::Busy, "the node is busy: it is answering too many reads")
        .hint("try again shortly")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn client(number: usize) -> Client {
        Client::Named(number.to_string().into())
    }

    #[test]
    fn the_first_call_of_a_client_passes_the_queue_of_another() {
        let shares = Shares::new(2);
        let mut many: Vec<_> = (0..10).map(|_| shares.join_queue(&client(0))).collect();
        assert_eq!(many.iter_mut().flat_map(|(_, granted)| granted.try_recv()).count(), 2);
        let (_permit, mut granted) = shares.join_queue(&client(1));
        assert!(granted.try_recv().is_ok());
        drop(many);
        assert_eq!(shares.state().held, 1, "calls that give up keep nothing");
    }

    #[test]
    fn more_clients_than_permits_take_turns() {
        let shares = Shares::new(1);
        let clients = 3 * SPARE_THREADS;
        let mut waiting: Vec<_> = (0..3 * clients).map(|call| shares.join_queue(&client(call / 3))).collect();
        let mut running = std::collections::VecDeque::new();
        let mut order = Vec::new();
        loop {
            running.extend(waiting.extract_if(.., |(_, granted)| granted.try_recv().is_ok()));
            assert!(running.len() <= 1 + SPARE_THREADS);
            let Some((permit, _)) = running.pop_front() else { break };
            order.push(permit.client.clone());
        }
        assert!(waiting.is_empty() && shares.state().clients.is_empty());
        let first_round = &order[..clients + 1 + SPARE_THREADS];
        assert!((0..clients).all(|number| first_round.contains(&client(number))), "{order:?}");
    }
}
