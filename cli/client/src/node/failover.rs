//! Spreads calls over several nodes, so that a node that lags, rejects requests or does not respond cannot
//! determine a result.
//!
//! Under proof of work, the wallet follows the node with the highest block.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::mpsc::sync_channel;
use std::time::{Duration, Instant};

use synod_api::types::StatusView;

use super::{CallError, Node};

/// How long the client waits for the other nodes' status when it selects the node with the highest block.
const COMPARISON_TIMEOUT: Duration = Duration::from_secs(1);
/// The RPC methods that can be retried at another node after a failure, because their results do not depend
/// on an earlier response from the same node.
const INDEPENDENT: [&str; 6] =
    ["synod_account", "synod_call", "synod_code", "synod_estimate_gas", "synod_fees", "synod_rules"];

impl Node {
    /// Returns a client that shares this client's proofs and warnings, but fails over independently. Each
    /// thread needs its own fork; otherwise a failover in one thread could make another thread blame the
    /// wrong node.
    #[must_use]
    pub fn fork(&self) -> Self {
        Self {
            candidates: self.candidates.clone(),
            current: AtomicUsize::new(self.current.load(Ordering::Relaxed)),
            checks: self.checks.clone(),
            uses_all: self.uses_all,
            pool: self.pool.clone(),
            timeout: self.timeout,
            abandoned: self.abandoned.clone(),
            next_request: AtomicU64::new(1),
        }
    }

    /// Returns a client for each node that payments are submitted to, starting with the current node.
    pub fn submission_clients(&self) -> Vec<Self> {
        if !self.uses_all {
            return vec![self.fork()];
        }
        let only = |located| Self { candidates: vec![located], current: AtomicUsize::new(0), ..self.fork() };
        let mut nodes: Vec<_> = self.candidates.iter().cloned().map(only).collect();
        nodes.rotate_left(self.current.load(Ordering::Relaxed));
        nodes
    }

    /// Makes the client submit payments to every configured node, and read from the node with the highest
    /// block. `status` must be the current node's status, and is updated if the client switches nodes.
    pub fn use_all_nodes_and_read_from_highest(&mut self, status: &mut StatusView) {
        self.uses_all = true;
        let others = self.submission_clients().split_off(1);
        let (sender, receiver) = sync_channel(others.len());
        for other in others {
            let sender = sender.clone();
            let known = status.clone();
            std::thread::spawn(move || {
                if let Some(ahead) = other.status_if_ahead(&known) {
                    // The receiver is gone if the deadline has passed.
                    let _ = sender.send((other.url().clone(), ahead));
                }
            });
        }
        drop(sender);
        let deadline = Instant::now() + COMPARISON_TIMEOUT;
        let ahead = std::iter::from_fn(|| {
            receiver.recv_timeout(deadline.saturating_duration_since(Instant::now())).ok()
        });
        let Some((url, mut best)) = ahead.max_by_key(|(_, status)| status.head.height) else { return };
        let current = *self.current.get_mut();
        if let Some(position) = self.candidates.iter().position(|candidate| candidate.url == url) {
            self.candidates.swap(current, position);
            // These fields follow from the genesis, and have been checked.
            best.chain_id = status.chain_id;
            best.testnet = status.testnet;
            best.ordering.clone_from(&status.ordering);
            *status = best;
        }
    }

    /// Returns the node's status if the node is on the same network and has a higher block than `known`. If
    /// responses are verified, the node must prove its height with a finality certificate.
    fn status_if_ahead(&self, known: &StatusView) -> Option<StatusView> {
        let mut status = self.status().ok().filter(|status| status.genesis_hash == known.genesis_hash)?;
        if self.verifies_responses() && status.head.height > known.head.height {
            status.head.height = status.head.height.min(self.proven_commitment().ok()??.height);
        }
        (status.head.height > known.head.height).then_some(status)
    }

    /// Runs `call`, and retries it at the next node after a failure if `method` allows failover.
    pub(super) fn with_failover<T>(
        &self,
        method: &str,
        call: impl Fn() -> Result<T, CallError>,
    ) -> Result<T, CallError> {
        loop {
            let result = call();
            let has_failed = matches!(
                result,
                Err(CallError::Refused(_) | CallError::Silent(_) | CallError::Unreachable(_))
            );
            let may_fail_over = has_failed && self.uses_all && INDEPENDENT.contains(&method);
            if !may_fail_over || !self.switch_to_next_node(&format!("gives no result for {method}")) {
                return result;
            }
        }
    }
}
