//! Measures the longest time without a new certified block at a node, while the soak test puts load on it.

use std::time::{Duration, Instant};

use synod_types::address::address_of;
use synod_types::test_accounts::{DEV_ACCOUNTS, dev_key};
use tokio::sync::watch;

use super::committee::GLANCE;
use super::milliseconds;
use crate::client::Client;
use crate::error::TestnetError;
use crate::load::transfer;

/// A background monitor that tracks the longest interval between a node's certified blocks, until it is
/// dropped.
pub(super) struct Pulse(watch::Receiver<Duration>);

impl Pulse {
    pub(super) fn start(client: &Client) -> Self {
        let (longest, pulse) = watch::channel(Duration::ZERO);
        let client = client.clone();
        let mut since = Instant::now();
        let mut height = None;
        let payer = client.clone();
        let watched = longest.clone();
        tokio::spawn(async move {
            tokio::select! {
                // Errors are ignored, because a failed node shows up as a long interval.
                _ = keep_one_payment_pending(&payer) => {}
                () = watched.closed() => {}
            }
        });
        tokio::spawn(async move {
            while !longest.is_closed() {
                let status = client.status().await;
                longest.send_modify(|longest| *longest = since.elapsed().max(*longest));
                if let Ok(status) = status
                    && height.replace(status.settled_height).is_some_and(|last| last < status.settled_height)
                {
                    since = Instant::now();
                }
                tokio::time::sleep(GLANCE).await;
            }
        });
        Self(pulse)
    }

    pub(super) fn longest_block_gap_ms(self) -> u64 {
        milliseconds(*self.0.borrow())
    }
}

/// Keeps one payment pending at all times, so that the validators always have a reason to produce a block.
/// The main load generator pauses while it fetches receipts, and the resulting gap between blocks would
/// otherwise look like a consensus stall. The payments come from the one dev account that the generator does
/// not use.
async fn keep_one_payment_pending(client: &Client) -> Result<(), TestnetError> {
    let key = dev_key(DEV_ACCOUNTS - 1);
    let status = client.status().await?;
    let fees = client.fees().await?;
    let fee = fees.next_base_fee.saturating_mul(4).saturating_add(fees.suggested_tip);
    let mut paid = None;
    loop {
        let nonce = client.account(&address_of(&key.public())).await?.nonce;
        if paid.replace(nonce) != Some(nonce) {
            let (_, payment) =
                transfer(&key, status.chain_id, status.genesis_hash, nonce, fee, fees.suggested_tip);
            // An earlier monitor's last payment may still be pending with this nonce.
            let _ = client.submit(&payment).await;
        }
        tokio::time::sleep(GLANCE).await;
    }
}
