//! Implements the checks of `synod doctor` for a proof-of-work network: whether new blocks arrive and, if
//! not, why.

use synod_api::codes;
use synod_api::diagnosis::{CLOCK, CLOCK_DISPUTED, duration, terminal_warnings};
use synod_api::types::{BlockReference, Concern, MiningView, StatusView};
use synod_client::failure::{Failure, Outcome};
use synod_types::{Height, U256};

use super::{HealthyReport, check_synced_and_ready, diagnosis_failure};
use crate::context::RespondingNode;
use crate::notices::{describe_dropped_payment, dropped_payments};
use crate::output::count;
use crate::reachability::{ASK_FOR_BLOCKS, left_behind_warning};

/// The number of target block intervals without a block after which the chain counts as stuck. By chance
/// alone, only one gap in 22,000 is this long.
const STALL_SPACINGS: u64 = 10;
/// The multiple of the target block interval above which the doctor reports too little hash power.
const SLOW_SPACINGS: u64 = 3;
/// The number of recent blocks used to estimate the network's hash power.
const RECENT_BLOCKS: u64 = 8;

/// Returns the node's warnings, with their hints.
pub(super) fn warnings(status: &StatusView) -> impl Iterator<Item = String> {
    terminal_warnings(status).into_iter().map(|concern| format!("{}; {}", concern.sentence, concern.hint))
}

/// Returns a warning about the deepest recent reorganisation that affected the node, if any.
pub(super) fn reorganisation_warning(status: &StatusView) -> Option<String> {
    let affecting: Vec<_> = status.reorganisations.iter().filter(|reorg| reorg.affects_node()).collect();
    let deepest = affecting.iter().rev().max_by_key(|reorg| reorg.blocks)?;
    let age = duration(status.clock.seconds().saturating_sub(deepest.time.seconds()));
    Some(match affecting.len() - 1 {
        0 => format!("{age} ago, {deepest}"),
        others => format!("{age} ago, {deepest}; `synod chain status --json` lists {others} more"),
    })
}

/// Returns a warning for each of the wallet's payments that a recent reorganisation dropped and no block has
/// included since.
pub(super) fn dropped_payment_warnings(answering: &RespondingNode) -> Vec<String> {
    let reorganisations = answering.status.reorganisations.iter();
    let payments = reorganisations.flat_map(|dropped| dropped_payments(&answering.node, dropped));
    payments
        .filter(|payment| !payment.is_included_again())
        .map(|payment| describe_dropped_payment(&payment))
        .collect()
}

/// Returns the mean interval between recent blocks, in seconds. Returns `None` if there are too few blocks
/// since the genesis, or since a test network's clock was moved.
pub(super) fn recent_block_interval(answering: &RespondingNode) -> Option<u64> {
    let RespondingNode { node, status, .. } = answering;
    let height = status.head.height.0.checked_sub(RECENT_BLOCKS).filter(|height| *height > 0)?;
    let since = node.block(BlockReference::Height(Height(height)), false).ok()?.time;
    (since >= status.test_time.unwrap_or_default().moved_to)
        .then(|| status.head.time.seconds().saturating_sub(since.seconds()) / RECENT_BLOCKS)
}

/// Returns the average time, in seconds, that the node's own miner needs to find a block.
fn own_miner_seconds_per_block(mining: &MiningView) -> Option<u64> {
    Some(mining.difficulty.checked_div(U256::from(mining.hash_rate))?.saturating_to())
}

/// Estimates the seconds until the next block from the recent block intervals. The estimate is capped at the
/// time that this node's miner would need alone, because other miners only add hash power.
fn seconds_to_next_block(status: &StatusView, recent_gap: Option<u64>) -> Option<u64> {
    match status.mining.as_ref().and_then(own_miner_seconds_per_block) {
        Some(own) if status.peers == 0 => Some(own),
        own => recent_gap.map(|gap| gap.min(own.unwrap_or(gap))),
    }
}

/// Fails if a node that reports itself ready is far behind its peers. Any block that such a node mines will
/// be orphaned.
pub(super) fn check_not_left_behind(status: &StatusView, lowest_peer: Option<Height>) -> Outcome<()> {
    // Without headers that prove the peers' heights, one false claim would fail the check.
    let lowest_peer = lowest_peer.map(|claimed| claimed.min(status.proven_height().unwrap_or(claimed)));
    if !status.ready {
        return Ok(());
    }
    match left_behind_warning(status, lowest_peer) {
        Some(behind) => {
            Err(diagnosis_failure(codes::LEFT_BEHIND, format!("this node is {behind}")).hint(ASK_FOR_BLOCKS))
        }
        None => Ok(()),
    }
}

/// Checks that blocks are still arriving at time `now`, given a target interval of `spacing` seconds.
///
/// # Errors
/// Fails with the diagnosed reason if the chain is not advancing.
pub(super) fn check_health(
    status: &StatusView,
    now: u64,
    spacing: u64,
    recent_gap: Option<u64>,
) -> Outcome<HealthyReport> {
    // Check isolation first. The later hints suggest mining, which on an isolated node would only create an
    // orphaned branch.
    if let Some(isolation) = status.isolation() {
        return Err(super::concern_failure(&isolation));
    }
    check_synced_and_ready(status)?;
    if let Some(ahead) = status.concerns.iter().find(|concern| concern.code == codes::CHAIN_TIME) {
        return Err(super::concern_failure(ahead));
    }
    let time = status.test_time.unwrap_or_default();
    let now = now + time.ahead_ms / 1_000;
    let height = status.head.height;
    let age = now.saturating_sub(status.head.time.seconds());
    // Time that a test network skipped does not count, because nobody could mine during it.
    if age.min(now.saturating_sub(time.moved_to.seconds())) <= spacing.saturating_mul(STALL_SPACINGS) {
        let sentence = match height.0 {
            0 => format!("the chain has just begun and has no block yet; one is expected every {spacing} s"),
            _ if status.head.time < time.moved_to => {
                format!("the time has just been moved; a block is expected every {spacing} s")
            }
            _ => {
                format!("blocks arrive: block {height} is {age} s old, and one is expected every {spacing} s")
            }
        };
        let slow = seconds_to_next_block(status, recent_gap)
            .filter(|seconds| *seconds > spacing.saturating_mul(SLOW_SPACINGS));
        let slow = slow.map(|seconds| {
            format!("; the hash power is too low for that, so the next takes about {}", duration(seconds))
        });
        return Ok(HealthyReport::new(sentence + &slow.unwrap_or_default()));
    }
    // On a slow link, the first headers take a while. Mining now would only build on an outdated block.
    if status.is_fetching_headers() {
        return Ok(HealthyReport::new(
            "the node is fetching the headers of a longer chain that a peer reports".to_owned(),
        ));
    }
    // The check fails in any case, and a wrong clock is a likelier cause than a lack of miners.
    let is_about_clocks = |concern: &&Concern| [CLOCK, CLOCK_DISPUTED].contains(&concern.code.as_str());
    if let Some(clock) = status.concerns.iter().find(is_about_clocks) {
        return Err(super::concern_failure(clock));
    }
    if let Some(starved) = status.concerns.iter().find(|concern| concern.code == codes::MINER_STARVED) {
        return Err(super::concern_failure(starved));
    }
    let stuck =
        format!("no new block: block {height} is {age} s old, although one is expected every {spacing} s");
    Err(match &status.mining {
        _ if status.has_external_miner() => {
            diagnosis_failure(codes::TOO_DIFFICULT, format!("{stuck}: a miner is working for this node, but has found no block yet"))
                .hint("only a new block lowers the difficulty, so keep mining; the miner shows the expected time")
        }
        Some(mining) if mining.enabled => slow_miner_failure(mining, &stuck),
        _ if status.peers == 0 => {
            diagnosis_failure(codes::NOBODY_MINES, format!("{stuck}: this node does not mine and has no peers"))
                .hint("mine with `synod mine --to NAME`, set mining.enabled in node.toml, or add peers")
        }
        _ => diagnosis_failure(
            codes::NOBODY_MINES,
            format!(
                "{stuck}: this node does not mine, and no block came from its {}; if anybody still mines, the next may take another {} or more",
count(status.peers, "peer"), duration(age)
            ),
        )
        .hint("mine with `synod mine --to NAME`, or set mining.enabled in node.toml"),
    })
}

fn slow_miner_failure(mining: &MiningView, stuck: &str) -> Failure {
    let Some(expected) = own_miner_seconds_per_block(mining).map(duration) else {
        return diagnosis_failure(codes::MINER_IDLE, format!("{stuck}: the node's miner is on but idle"))
            .hint("if other programs keep the CPU busy, set mining.priority to \"normal\"; otherwise the node's log says why");
    };
    diagnosis_failure(
        codes::TOO_DIFFICULT,
        format!(
            "{stuck}: at {} hashes per second, the node expects a block in {expected}",
            mining.hash_rate
        ),
    )
    .hint("only a new block lowers the difficulty, so keep mining, or add hash power with `synod mine --to NAME`")
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_api::types::{BlockSummary, MempoolSummary, ReachView, ReachedFrom, SyncView};
    use synod_types::{Address, B256, BlockHash, Gas, Height, UnixMillis};

    fn status(age: u64) -> StatusView {
        let head = BlockSummary {
            hash: BlockHash::default(),
            height: Height(9),
            parent: BlockHash::default(),
            time: UnixMillis((1000 - age) * 1000),
            transactions: 0,
            gas_used: Gas(0),
            fee_recipient: Address::ZERO,
        };
        StatusView {
            version: "1".to_owned(),
            commit: None,
            name: "n".to_owned(),
            chain_id: 1,
            genesis_hash: B256::ZERO,
            ordering: "pow".to_owned(),
            facts: Default::default(),
            waits_for: String::new(),
            testnet: true,
            peer_id: String::new(),
            head,
            safe_height: Height(3),
            settled_height: Height(0),
            base_height: Height(0),
            state_height: None,
            snapshot_height: None,
            settled_reversals: 0,
            base_fee: 1,
            work: U256::ZERO,
            peers: 0,
            configured_peers: 0,
            isolated: false,
            reorganisations: Vec::new(),
            reach: None,
            mempool: MempoolSummary::default(),
            mining: None,
            syncing: None,
            started_at: UnixMillis(0),
            tokens: false,
            test_time: None,
            cache: None,
            ready: true,
            reason: None,
            concerns: Vec::new(),
            links: Vec::new(),
            clock: UnixMillis(0),
        }
    }

    fn mining(hash_rate: u64) -> Option<MiningView> {
        Some(MiningView {
            enabled: true,
            threads: 1,
            hash_rate,
            hash_rates: vec![hash_rate],
            difficulty: U256::from(1_000_000),
            kernel: "portable".to_owned(),
            reward_to: Address::ZERO,
            blocks_found: 0,
        })
    }

    #[test]
    fn dependence_on_a_single_node_and_an_unreachable_peer_port_are_reported() {
        use crate::reachability::{connectivity_warning, describe_reachability};
        let node = |peers, reachable, reached_from| {
            let listen = vec![([0; 4], 30307).into()];
            let reach =
                ReachView { listen, reachable_peers: Some(reachable), reached_from, ..ReachView::default() };
            StatusView { testnet: false, peers, reach: Some(reach), ..status(1) }
        };
        assert!(connectivity_warning(&node(1, 1, None)).unwrap().contains("on one peer"));
        assert!(connectivity_warning(&node(5, 0, None)).unwrap().contains("on this node"));
        assert_eq!(connectivity_warning(&node(5, 1, None)), None);
        assert!(
            describe_reachability(&node(1, 1, Some(ReachedFrom::Loopback)))
                .unwrap()
                .contains("30307 must be open")
        );
        assert!(
            describe_reachability(&node(1, 1, Some(ReachedFrom::Public)))
                .unwrap()
                .ends_with("from the internet")
        );
        assert!(describe_reachability(&node(0, 1, Some(ReachedFrom::Public))).unwrap().ends_with("earlier"));
    }

    #[test]
    fn a_node_that_syncs_headers_or_has_a_clock_problem_is_not_advised_to_mine() {
        let facts = [("fetching_headers".to_owned(), "true".to_owned())].into();
        assert!(check_health(&StatusView { facts, ..status(21) }, 1000, 2, None).unwrap().healthy);
        let concerns = vec![Concern::new(CLOCK_DISPUTED, false, String::new(), "")];
        let failure = check_health(&StatusView { concerns, ..status(21) }, 1000, 2, None).unwrap_err();
        assert_eq!(failure.code(), CLOCK_DISPUTED);
    }

    #[test]
    fn a_starved_miner_is_blamed_for_a_stuck_chain() {
        for hash_rate in [0, 10] {
            let concerns = vec![synod_api::diagnosis::of_starved_miner("the miner", 0, "")];
            let starved = StatusView { concerns, mining: mining(hash_rate), ..status(21) };
            assert_eq!(check_health(&starved, 1000, 2, None).unwrap_err().code(), "miner_starved");
        }
    }

    #[test]
    fn a_node_with_a_running_miner_is_not_advised_to_start_mining() {
        for mining in [None, mining(10)] {
            let facts = [(StatusView::EXTERNAL_MINER.to_owned(), "true".to_owned())].into();
            let failure =
                check_health(&StatusView { facts, mining, ..status(21) }, 1000, 2, None).unwrap_err();
            assert_eq!(failure.code(), "too_difficult");
            assert!(!format!("{failure:?}").contains("synod mine"), "{failure:?}");
        }
    }

    #[test]
    fn each_mining_problem_is_diagnosed_with_its_error_code_and_message() {
        let code = |status: &StatusView| {
            check_health(status, 1000, 2, None).map_err(|failure| failure.code().to_owned())
        };
        assert!(code(&status(20)).unwrap().healthy);
        assert_eq!(code(&status(21)).unwrap_err(), "nobody_mines");
        assert_eq!(code(&StatusView { mining: mining(0), ..status(21) }).unwrap_err(), "miner_idle");
        assert_eq!(code(&StatusView { mining: mining(10), ..status(21) }).unwrap_err(), "too_difficult");
        assert_eq!(code(&StatusView { ready: false, ..status(1) }).unwrap_err(), "not_ready");
        let sync = SyncView {
            target_height: Height(9),
            current_height: Height(1),
            waiting_for: "headers".to_owned(),
        };
        assert_eq!(check_not_left_behind(&status(21), Some(Height(110))).unwrap_err().code(), "left_behind");
        assert!(check_not_left_behind(&status(21), Some(Height(109))).is_ok());
        assert!(
            check_not_left_behind(
                &StatusView { syncing: Some(sync.clone()), ..status(21) },
                Some(Height(110))
            )
            .is_ok()
        );
        assert_eq!(code(&StatusView { syncing: Some(sync), ..status(1) }).unwrap_err(), "syncing");
        assert_eq!(code(&StatusView { isolated: true, ..status(21) }).unwrap_err(), "isolated");
        assert_eq!(code(&StatusView { configured_peers: 3, ..status(1) }).unwrap_err(), "isolated");
        let slow =
            check_health(&StatusView { mining: mining(10_000), ..status(60) }, 1000, 2, None).unwrap_err();
        assert!(slow.to_string().contains("a block in 100 s"), "{slow}");
        let sentence = |peers, gap| {
            check_health(&StatusView { mining: mining(10_000), peers, ..status(1) }, 1000, 2, Some(gap))
                .unwrap()
                .sentence
        };
        assert!(sentence(0, 2).ends_with("about 100 s") && sentence(1, 15).ends_with("about 15 s"));
        assert!(sentence(1, 2).ends_with("every 2 s"));
    }
}
