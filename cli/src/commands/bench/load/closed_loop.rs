//! Generates closed-loop load on one node. Each account has one transfer in flight, and sends its next
//! transfer when the previous one is final at that node.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use serde_json::json;
use synod_client::failure::Outcome;
use synod_types::{Address, SecretKey, TransactionId, U256};

use super::connection::Connection;
use super::follower::Follower;
use super::lane;
use super::network::check_not_interrupted;
use super::payers::{Terms, load_item};
use super::step::{Block, TIMEOUT, fetch_tip_height};
use synod_api::client::Url;

/// The interval between checks for a new final block.
const GLANCE: Duration = Duration::from_millis(2);

/// The submission and finality times of one transfer.
pub(crate) struct TimedTransfer {
    pub(crate) submitted: Instant,
    /// The time at which the transfer's block was reported final, or `None` if the transfer was lost.
    pub(crate) settled: Option<Instant>,
}

/// Sends transfers between the accounts in `payers` until `end`, with one transfer in flight per account, and
/// returns the timing of each transfer. Waits for the last transfers to become final. The accounts must start
/// at nonce 0.
///
/// # Errors
/// Fails if the node does not respond, or rejects a transfer permanently.
pub(crate) fn run_closed_loop(
    url: &Url,
    payers: &[(SecretKey, Address)],
    terms: &Terms,
    end: Instant,
) -> Outcome<Vec<TimedTransfer>> {
    let follower = Follower::start(url)?;
    let mut connection = Connection::open(url)?;
    let mut height = fetch_tip_height(&mut connection)?;
    let give_up = end + TIMEOUT;
    // Accounts without a transfer in flight, with their next nonces.
    let mut free: Vec<(usize, u64)> = (0..payers.len()).map(|payer| (payer, 0)).collect();
    let mut in_flight: HashMap<TransactionId, (usize, u64, Instant)> = HashMap::new();
    let mut timed = Vec::new();
    loop {
        let now = Instant::now();
        let mut items = Vec::new();
        if now >= end {
            free.clear();
        }
        for (payer, nonce) in free.drain(..) {
            let to = payers[(payer + 1) % payers.len()].1;
            let (id, transfer) = terms.transfer(&payers[payer].0, nonce, to, U256::ONE);
            in_flight.insert(id, (payer, nonce, now));
            items.push(load_item(&transfer, Duration::ZERO, 0));
        }
        lane::submit(&mut connection, "synod_submit", &items, now, give_up)?;
        if in_flight.is_empty() || now > give_up {
            timed.extend(
                in_flight.into_values().map(|(.., submitted)| TimedTransfer { submitted, settled: None }),
            );
            return Ok(timed);
        }
        check_not_interrupted()?;
        std::thread::sleep(GLANCE);
        while let Some(newest) = follower.newest().filter(|newest| newest.height > height) {
            height += 1;
            let block: Block = connection.call("synod_block", json!([height, false]))?;
            for (payer, nonce, submitted) in block.transactions.iter().filter_map(|id| in_flight.remove(id)) {
                timed.push(TimedTransfer { submitted, settled: Some(newest.at) });
                free.push((payer, nonce + 1));
            }
        }
    }
}
