//! Measures the longest time without a new certified block at a node, while the soak puts load on it.

use std::time::{Duration, Instant};

use tokio::sync::watch;

use super::committee::GLANCE;
use super::milliseconds;
use crate::client::Client;

/// Watches a node until it is dropped. It holds the longest pause so far.
pub(super) struct Pulse(watch::Receiver<Duration>);

impl Pulse {
    pub(super) fn of(client: &Client) -> Self {
        let (longest, pulse) = watch::channel(Duration::ZERO);
        let (client, mut since, mut height) = (client.clone(), Instant::now(), None);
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

    pub(super) fn longest_pause_ms(self) -> u64 {
        milliseconds(*self.0.borrow())
    }
}
