//! Sends payments during an attack, and measures whether all become final and how long the slowest takes.
//!
//! Each payment is also submitted directly to the leader. Honest members stop gossiping to a peer that has
//! just misbehaved. Without direct submissions, the leader would have no payments to propose, and would be
//! replaced before it could continue its attack.

use std::time::{Duration, Instant};

use serde::Serialize;
use synod_api::codes;
use synod_api::types::StatusView;
use synod_client::failure::{Failure, Outcome};
use synod_testnet::folder::Endpoint;
use synod_testnet::load::transfer;
use synod_types::address::address_of;
use synod_types::test_accounts::dev_key;
use synod_types::{SecretKey, Transaction, TransactionId};

use super::client;
use crate::client::{CallError, Node};

/// The numbers of the dev accounts that send the payments: `dev4` to `dev7`.
const PAYERS: std::ops::Range<u8> = 4..8;
/// The timeout after which a payment that is not final counts as lost.
const TIMEOUT: Duration = Duration::from_secs(30);
/// The interval between queries for a payment's status.
const PAUSE: Duration = Duration::from_millis(5);

/// Statistics on the payments made during an attack.
#[derive(Debug, Clone, Copy, Default, Serialize)]
pub(super) struct Paid {
    /// The number of payments that became final.
    pub(super) payments: u64,
    /// The number of payments that did not become final in time.
    pub(super) lost: u64,
    /// The slowest payment's time from submission to finality.
    pub(super) longest_wait_ms: u64,
}

/// Sends payments for the duration `length`. Each account pays at least once, one payment at a time, and the
/// accounts are spread over `nodes`.
///
/// # Errors
/// Fails if a node does not respond, or if the user presses Ctrl-C.
pub(super) fn send_payments_for(nodes: &[&Endpoint], leader: &Endpoint, length: Duration) -> Outcome<Paid> {
    let until = Instant::now() + length;
    std::thread::scope(|scope| {
        let payers = PAYERS.zip(nodes.iter().copied().cycle());
        let payers = payers
            .map(|(account, node)| scope.spawn(move || Payer::new(account, node, leader)?.pay_until(until)));
        let payers: Vec<_> = payers.collect();
        payers.into_iter().try_fold(Paid::default(), |all, payer| {
            let paid = payer.join().map_err(|_| Failure::failed(codes::SYSTEM, "a thread panicked"))??;
            Ok(Paid {
                payments: all.payments + paid.payments,
                lost: all.lost + paid.lost,
                longest_wait_ms: all.longest_wait_ms.max(paid.longest_wait_ms),
            })
        })
    })
}

/// Makes one payment through `node`, and waits until it is final. `payer` is an index into `PAYERS`.
///
/// # Errors
/// Fails if the payment does not become final in time.
pub(super) fn pay_once(payer: u8, node: &Endpoint) -> Outcome<()> {
    let payer = Payer::new(PAYERS.start + payer, node, node)?;
    let (id, payment) = payer.sign(payer.nonce()?)?;
    let late = || {
        Failure::failed(
            codes::TOO_SLOW,
            format!("a payment was not final at {} after {TIMEOUT:?}", node.name),
        )
    };
    payer.submit_and_wait(id, &payment)?.map(drop).ok_or_else(late)
}

struct Payer {
    key: SecretKey,
    network: StatusView,
    node: Node,
    leader: Node,
}

impl Payer {
    fn new(account: u8, node: &Endpoint, leader: &Endpoint) -> Outcome<Self> {
        let node = client(node)?;
        let leader = client(leader)?;
        Ok(Self { key: dev_key(account), network: node.status()?, node, leader })
    }

    fn nonce(&self) -> Outcome<u64> {
        Ok(self.node.account(address_of(&self.key.public()))?.pending_nonce)
    }

    fn sign(&self, nonce: u64) -> Outcome<(TransactionId, Transaction)> {
        let fees = self.node.fees()?;
        let fee = fees.next_base_fee.max(fees.base_fee).saturating_mul(4) + fees.suggested_tip;
        let chain = self.network.chain_id;
        let genesis = self.network.genesis_hash;
        Ok(transfer(&self.key, chain, genesis, nonce, fee, fees.suggested_tip))
    }

    fn submit(&self, payment: &Transaction) -> Result<(), CallError> {
        let bytes = payment.to_bytes();
        self.node.submit(&bytes)?;
        // The leader may be the Byzantine member, so ignore its response.
        let _ = self.leader.submit(&bytes);
        Ok(())
    }

    fn pay_until(&self, until: Instant) -> Outcome<Paid> {
        let mut nonce = self.nonce()?;
        let mut paid = Paid::default();
        while (paid.payments == 0 || Instant::now() < until) && paid.lost == 0 {
            let (id, payment) = self.sign(nonce)?;
            match self.submit_and_wait(id, &payment)? {
                Some(wait) => {
                    paid.payments += 1;
                    paid.longest_wait_ms = paid.longest_wait_ms.max(wait.as_millis() as u64);
                }
                None => paid.lost += 1,
            }
            nonce += 1;
        }
        Ok(paid)
    }

    /// Submits a payment, and returns its time to finality, or `None` on timeout.
    fn submit_and_wait(&self, id: TransactionId, payment: &Transaction) -> Outcome<Option<Duration>> {
        let begun = Instant::now();
        let mut is_submitted = false;
        while begun.elapsed() < TIMEOUT {
            if !is_submitted {
                is_submitted = match self.submit(payment) {
                    Ok(()) => true,
                    // The node may only be busy, so try again in the next iteration.
                    Err(CallError::Refused(_) | CallError::Silent(_)) => false,
                    Err(error) => return Err(error.into()),
                };
            }
            if self.node.transaction(id).is_ok_and(|view| view.settled) {
                return Ok(Some(begun.elapsed()));
            }
            self.node.pause(PAUSE)?;
        }
        Ok(None)
    }
}
