//! Budgets the process's file descriptors. Without a free descriptor, the node cannot open the next segment
//! of its block log and must stop. The node therefore raises its limit at startup, and the HTTP listeners use
//! only the descriptors that storage and peers leave.
//!
//! If the limit stays too low, the node first shortens the queues, and then lowers the connection limits and
//! logs a warning.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use synod_network::NetworkLimits;

use super::slots::{LEAVING, default_queue_capacity};

/// The soft limit on open files that the node requests at startup. The node never needs more, and a higher
/// limit would slow down programs that close every possible file descriptor.
const ENOUGH: u64 = 8192;
/// The file descriptors reserved for the block log, the vote journal, the index, snapshots, the log file and
/// briefly opened files.
const OF_THE_LEDGER: u64 = 96;
/// The maximum number of concurrent peer handshakes in each direction when the limit on open files is low.
const FEW_PENDING: u32 = 8;
/// The minimum number of connections per listener, however low the limit on open files is.
const FEWEST: usize = 8;

/// Raises this process's soft limit on open files, as far as the hard limit allows.
pub(crate) fn raise_open_file_limit() {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let wanted = maximum.map_or(ENOUGH, |maximum| maximum.min(ENOUGH));
    if current.is_some_and(|current| current < wanted)
        && let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: Some(wanted), maximum })
    {
        tracing::warn!(%error, current, wanted, "the limit of open files cannot be raised");
    }
}

/// The connection limit of each of the node's servers, chosen so that together they stay within the process's
/// limit on open files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Shares {
    /// The maximum number of JSON-RPC connections.
    pub(crate) rpc: usize,
    /// The maximum number of JSON-RPC connections that wait for a slot.
    pub(crate) rpc_queue: usize,
    /// The maximum number of connections to the web port (metrics, health checks and the explorer).
    pub(crate) web: usize,
    /// The maximum number of connections to the web port that wait for a slot.
    pub(crate) web_queue: usize,
    /// The maximum number of connections from getwork miners.
    pub(crate) getwork: usize,
    /// The maximum number of concurrent peer handshakes in each direction.
    pub(crate) pending: u32,
}

impl Shares {
    /// Computes the connection limits from this process's limit on open files, and logs a warning if they had
    /// to be reduced.
    pub(crate) fn for_this_process(rpc: usize, rpc_queue: usize, getwork: bool) -> Self {
        let limit = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
        let full = Self::unconstrained(rpc, rpc_queue, getwork);
        let shares = full.reduced_to_fit(limit);
        if shares.rpc < full.rpc {
            tracing::warn!(
                limit,
                rpc = shares.rpc,
                web = shares.web,
                getwork = shares.getwork,
                "the limit of open files is low, so this node accepts fewer connections: raise it with \
                 `ulimit -n {ENOUGH}`, or LimitNOFILE={ENOUGH} in a systemd unit"
            );
        }
        shares
    }

    /// Returns the connection limits that apply when there are enough file descriptors.
    fn unconstrained(rpc: usize, rpc_queue: usize, getwork: bool) -> Self {
        let pending = NetworkLimits::default().pending;
        Self { rpc, rpc_queue, web: 64, web_queue: 256, getwork: if getwork { 256 } else { 0 }, pending }
    }

    /// Reduces these limits to fit `limit` open files. The queues shrink first.
    fn reduced_to_fit(self, limit: u64) -> Self {
        let short = Self {
            rpc_queue: self.rpc_queue.min(default_queue_capacity(self.rpc)),
            web_queue: default_queue_capacity(self.web),
            ..self
        };
        if let Some(spare) = limit.min(self.required_descriptors()).checked_sub(short.required_descriptors())
        {
            let for_rpc = (self.rpc_queue - short.rpc_queue).min(spare as usize);
            let for_web = spare as usize - for_rpc;
            return Self {
                rpc_queue: short.rpc_queue + for_rpc,
                web_queue: short.web_queue + for_web,
                ..self
            };
        }
        // The web port needs few connections. The other listeners shrink in proportion.
        let scaled = |rpc: usize| Self {
            rpc,
            rpc_queue: self.rpc_queue.min(default_queue_capacity(rpc)),
            web: FEWEST,
            web_queue: default_queue_capacity(FEWEST),
            getwork: (self.getwork * rpc / self.rpc).max(FEWEST).min(self.getwork),
            pending: FEW_PENDING,
        };
        let fitting = (FEWEST..=self.rpc).rev().find(|rpc| scaled(*rpc).required_descriptors() <= limit);
        scaled(fitting.unwrap_or(FEWEST))
    }

    /// Returns the number of file descriptors that the node needs under these limits.
    fn required_descriptors(self) -> u64 {
        let peers = NetworkLimits::default();
        let listeners = [self.rpc, self.web, self.getwork].into_iter().filter(|most| *most > 0);
        let open: usize = listeners.map(|most| most + LEAVING).sum();
        let queued = self.rpc_queue + self.web_queue + default_queue_capacity(self.getwork);
        OF_THE_LEDGER + u64::from(peers.inbound + peers.outbound + 2 * self.pending) + (open + queued) as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connection_limits_fit_the_open_file_limit_and_reserve_files_for_the_ledger() {
        let peers = NetworkLimits::default();
        for getwork in [false, true] {
            let largest = Shares::unconstrained(2_048, 4_096, getwork);
            assert_eq!(largest.reduced_to_fit(ENOUGH), largest);
            let full = Shares::unconstrained(256, 1_024, getwork);
            assert_eq!(
                Shares { rpc_queue: full.rpc_queue, web_queue: full.web_queue, ..full.reduced_to_fit(1024) },
                full
            );
            for limit in [256, 300, 400, 512, 700, 1024] {
                let shares = full.reduced_to_fit(limit);
                let listeners = [shares.rpc, shares.web, shares.getwork].into_iter().filter(|most| *most > 0);
                let connections: usize = listeners.map(|most| most + LEAVING).sum();
                let others = peers.inbound + peers.outbound + 2 * shares.pending;
                let queued = shares.rpc_queue + shares.web_queue + shares.getwork / 4;
                let used = (connections + queued) as u64 + u64::from(others) + OF_THE_LEDGER;
                assert!(used <= limit, "{used} of {limit}: {shares:?}");
                assert!(shares.rpc >= 16, "{limit}: {shares:?}");
            }
            // Even with a lower limit, the listeners still answer.
            assert_eq!(full.reduced_to_fit(64).rpc, FEWEST);
        }
    }
}
