//! Uses several nodes, so that one that lags, refuses or stays silent does not decide a result.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::mpsc::sync_channel;
use std::time::{Duration, Instant};

use synod_api::types::StatusView;

use super::{CallError, Node};

/// How long the other nodes may take to show that they are ahead.
const COMPARISON_TIMEOUT: Duration = Duration::from_secs(1);
/// The methods whose responses depend on no earlier response, so that any node can stand in.
const INDEPENDENT: [&str; 6] =
    ["synod_account", "synod_call", "synod_code", "synod_estimate_gas", "synod_fees", "synod_rules"];

impl Node {
    /// A client that shares this one's proofs and warnings, but turns to other nodes independently. Each thread needs its own,
    /// because another thread's change of node could make it blame the wrong node.
    #[must_use]
    pub fn fork(&self) -> Self {
        Self {
            candidates: self.candidates.clone(),
            current: AtomicUsize::new(self.current.load(Ordering::Relaxed)),
            checks: self.checks.clone(),
            uses_all: self.uses_all,
            pool: None,
            timeout: self.timeout,
            abandoned: self.abandoned.clone(),
            next_request: AtomicU64::new(1),
        }
    }

    /// A client for each node that payments go through, the current node first.
    pub fn each(&self) -> Vec<Self> {
        if !self.uses_all {
            return vec![self.fork()];
        }
        let only = |located| Self { candidates: vec![located], current: AtomicUsize::new(0), ..self.fork() };
        let mut nodes: Vec<_> = self.candidates.iter().cloned().map(only).collect();
        nodes.rotate_left(self.current.load(Ordering::Relaxed));
        nodes
    }

    /// Uses all candidates from now on, beginning with the one that has the highest block. `status` is that of the current node,
    /// before and afterwards.
    pub fn use_all(&mut self, status: &mut StatusView) {
        self.uses_all = true;
        let others = self.each().split_off(1);
        let (sender, receiver) = sync_channel(others.len());
        for other in others {
            let sender = sender.clone();
            let known = status.clone();
            std::thread::spawn(move || {
                if let Some(ahead) = other.status_if_ahead(&known) {
                    // The comparison may be over.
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

    /// The node's status, if the node has a higher block of the same network. Under a committee it must prove that.
    fn status_if_ahead(&self, known: &StatusView) -> Option<StatusView> {
        let mut status = self.status().ok().filter(|status| status.genesis_hash == known.genesis_hash)?;
        if self.checks_answers() && status.head.height > known.head.height {
            status.head.height = status.head.height.min(self.proven_commitment().ok()??.height);
        }
        (status.head.height > known.head.height).then_some(status)
    }

    /// Repeats a failed call at the next node, if the method allows that.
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
            if !may_fail_over || !self.ask_next(&format!("gives no result for {method}")) {
                return result;
            }
        }
    }
}
