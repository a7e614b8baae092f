//! Handles wall-clock jumps during mining. If the clock is set back behind the chain, no new block is valid
//! until the clock has caught up.
//!
//! Meanwhile, miners get no work, and the miner, `chain status` and `doctor` show when mining will resume. On
//! a test network, `synod testnet time` ends the wait, and elsewhere `synod chain set-aside`.

use std::time::Duration;

use crossbeam_channel::Sender;
use synod_api::diagnosis;
use synod_api::types::Concern;
use synod_consensus_core::Input;
use synod_consensus_core::pow::ProofOfWork;
use synod_types::UnixMillis;

use super::peer_clocks::PeerClocks;
use crate::driver::chain::SharedChain;
use crate::driver::clock::{Clock, JumpDetector};

/// How often the clock is checked for a jump.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// Returns a warning if the local clock is too far behind the chain to mine a valid block on the tip.
pub(in crate::driver) fn chain_ahead_warning(
    chain: &SharedChain,
    peers: &PeerClocks,
    now: UnixMillis,
) -> Option<Concern> {
    let resumes_at = mining_resumes_at(chain, now)?;
    let genesis = chain.reader().genesis();
    let future_limit_seconds = genesis.pow.future_limit_seconds;
    // Dropping blocks cannot help if the genesis itself is dated in the future.
    if genesis.testnet || genesis.time.seconds() > now.seconds() + u64::from(future_limit_seconds) {
        return diagnosis::of_early_clock(now.seconds(), resumes_at, genesis.testnet);
    }
    diagnosis::of_future_blocks(now.seconds(), resumes_at, peers.assess_local_clock(future_limit_seconds))
}

/// Returns the Unix time from which a block on the tip is valid, if that time has not come yet.
pub(super) fn mining_resumes_at(chain: &SharedChain, now: UnixMillis) -> Option<u64> {
    let head = chain.reader().head();
    let genesis = chain.reader().genesis();
    let tip_time = head.time().seconds();
    let tip_is_valid_at = tip_time.saturating_sub(genesis.pow.future_limit_seconds.into());
    if tip_is_valid_at <= now.seconds() {
        return None;
    }
    let median = chain.median_time()?;
    let resumes_at = (median + 1).max(if genesis.pow.monotonic_time { tip_is_valid_at } else { 0 });
    (resumes_at > now.seconds()).then_some(resumes_at)
}

/// Requests a new mining template whenever the wall clock jumps. Mining may be waiting for the next valid
/// block timestamp, and the timer for that wait is monotonic, so it does not notice the jump.
pub(in crate::driver) async fn watch_clock_jumps(clock: Clock, ordering: Sender<Input<ProofOfWork>>) {
    let mut jumps = JumpDetector::new(clock);
    loop {
        synod_network::ticks::sleep(CHECK_INTERVAL).await;
        let demand = Input::Demand { oldest_since: None, turn_since: None, bytes: 0 };
        if jumps.has_jumped() && ordering.try_send(demand).is_ok() {
            jumps.reset();
        }
    }
}
