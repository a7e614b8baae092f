//! Budgets the process's file descriptors. Without a free descriptor, the node cannot open the next segment
//! of its block log and must stop. The node therefore raises its limit at startup, and the HTTP listeners use
//! only the descriptors that storage and peers leave.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use super::slots::LEAVING;
use crate::network::NetworkLimits;

/// The soft limit on open files that the node requests at startup. The node never needs more, and a higher
/// limit would slow down programs that close every possible file descriptor.
const ENOUGH: u64 = 4096;
/// The file descriptors reserved for the block log, the vote journal, the index, snapshots, the log file and
/// briefly opened files.
const OF_THE_LEDGER: u64 = 96;
/// The maximum number of concurrent peer handshakes in each direction when the limit on open files is low.
const FEW_PENDING: u32 = 8;
/// The minimum number of connections per listener, however low the limit on open files is.
const FEWEST: u64 = 8;

/// Raises this process's soft limit on open files, as far as the hard limit allows.
pub(crate) fn raise() {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let wanted = maximum.map_or(ENOUGH, |maximum| maximum.min(ENOUGH));
    if current.is_some_and(|current| current < wanted)
        && let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: Some(wanted), maximum })
    {
        tracing::warn!(%error, ?current, wanted, "the limit of open files cannot be raised");
    }
}

/// The connection limit of each of the node's servers, chosen so that together they stay within the process's
/// limit on open files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Shares {
    /// The maximum number of JSON-RPC connections.
    pub(crate) rpc: usize,
    /// The maximum number of connections to the web port (metrics, health checks and the explorer).
    pub(crate) web: usize,
    /// The maximum number of connections from getwork miners.
    pub(crate) getwork: usize,
    /// The maximum number of concurrent peer handshakes in each direction.
    pub(crate) pending: u32,
}

impl Shares {
    /// Computes the connection limits from this process's limit on open files, and logs a warning if they had
    /// to be reduced.
    pub(crate) fn now(getwork: bool) -> Self {
        let limit = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
        let shares = Self::under(limit, getwork);
        if shares.rpc < Self::full(getwork).rpc {
            tracing::warn!(
                limit,
                rpc = shares.rpc,
                web = shares.web,
                getwork = shares.getwork,
                "the limit of open files is low, so this node accepts fewer connections: raise it with \
                 `ulimit -n 1024`, or LimitNOFILE=1024 in a systemd unit"
            );
        }
        shares
    }

    /// Returns the connection limits that apply when there are enough file descriptors.
    fn full(getwork: bool) -> Self {
        let pending = NetworkLimits::default().pending;
        Self { rpc: 256, web: 64, getwork: if getwork { 256 } else { 0 }, pending }
    }

    fn under(limit: u64, getwork: bool) -> Self {
        let full = Self::full(getwork);
        let peers = NetworkLimits::default();
        let listeners = [full.rpc, full.web, full.getwork];
        let wanted: usize = listeners.iter().sum();
        let leaving = listeners.iter().filter(|most| **most > 0).count() * LEAVING;
        let left = |pending: u32| {
            let peers = peers.inbound + peers.outbound + 2 * pending;
            limit.saturating_sub(OF_THE_LEDGER + u64::from(peers) + leaving as u64)
        };
        if left(full.pending) >= wanted as u64 {
            return full;
        }
        // The web port needs few connections. The other listeners share the rest proportionally.
        let left = left(FEW_PENDING).saturating_sub(FEWEST);
        let share = |most: usize| {
            let share = (left * most as u64 / (full.rpc + full.getwork) as u64).max(FEWEST);
            usize::try_from(share).unwrap_or(most).min(most)
        };
        Self {
            rpc: share(full.rpc),
            web: FEWEST as usize,
            getwork: share(full.getwork),
            pending: FEW_PENDING,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_follow_the_limit_and_leave_the_ledger_its_files() {
        let peers = NetworkLimits::default();
        for getwork in [false, true] {
            assert_eq!(Shares::under(1024, getwork), Shares::full(getwork));
            for limit in [256, 300, 400, 512, 700] {
                let shares = Shares::under(limit, getwork);
                let listeners = [shares.rpc, shares.web, shares.getwork].into_iter().filter(|most| *most > 0);
                let connections: usize = listeners.map(|most| most + LEAVING).sum();
                let others = peers.inbound + peers.outbound + 2 * shares.pending;
                let used = connections as u64 + u64::from(others) + OF_THE_LEDGER;
                assert!(used <= limit, "{used} of {limit}: {shares:?}");
                assert!(shares.rpc >= 16, "{limit}: {shares:?}");
            }
            // Even with a lower limit, the listeners still answer.
            assert!(Shares::under(64, getwork).rpc as u64 == FEWEST);
        }
    }
}
