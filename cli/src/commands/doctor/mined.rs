//! Examines a network under proof of work: whether blocks arrive, and if not, why nobody finds them.

use synod_api::types::{MiningView, StatusView};
use synod_types::U256;

use super::{Healthy, behind_or_not_ready, ill};
use crate::failure::{Failure, Outcome};
use crate::output::count;

/// A chain without a block for this many times the intended spacing counts as stuck. Mining is random, but only one
/// gap in 22,000 is that long.
const PATIENCE: u64 = 10;

/// The warning for a node that mines without a connection to its peers: it may lose all its blocks.
pub(super) fn loneliness(status: &StatusView) -> Option<String> {
    let mines = status.mining.as_ref().is_some_and(|mining| mining.enabled);
    (mines && status.ready && status.peers == 0 && status.configured_peers > 0).then(|| {
        format!(
            "this node mines alone: none of the {} in p2p.peers of its node.toml is connected. Once they connect, only \
             the branch with more work stays, and the blocks and rewards of the other are lost. Start the peers, or \
             correct their addresses; `synod chain diff NODE NODE` shows whether two nodes differ",
            count(status.configured_peers, "peer")
        )
    })
}

/// Checks whether blocks arrive, at the time `now`, if one is intended every `spacing` seconds.
///
/// # Errors
/// The reason why they do not.
pub(super) fn examine(status: &StatusView, now: u64, spacing: u64) -> Outcome<Healthy> {
    behind_or_not_ready(status)?;
    if let Some(ahead) = status.concerns.iter().find(|concern| concern.code == "chain_time") {
        return Err(super::ill_of(ahead));
    }
    let time = status.test_time.unwrap_or_default();
    let now = now + time.ahead_ms / 1_000;
    let (height, age) = (status.head.height, now.saturating_sub(status.head.time.seconds()));
    // Nobody could mine in the time that a test network has skipped.
    if age.min(now.saturating_sub(time.moved_to.seconds())) <= spacing.saturating_mul(PATIENCE) {
        let sentence = match height.0 {
            0 => format!("the chain has just begun and has no block yet; one is expected every {spacing} s"),
            _ if status.head.time < time.moved_to => {
                format!("the time has just been moved; a block is expected every {spacing} s")
            }
            _ => {
                format!("blocks arrive: block {height} is {age} s old, and one is expected every {spacing} s")
            }
        };
        return Ok(Healthy::new(sentence));
    }
    let stuck =
        format!("no new block: block {height} is {age} s old, although one is expected every {spacing} s");
    Err(match &status.mining {
        Some(mining) if mining.enabled => slow_miner(mining, &stuck),
        _ if status.peers == 0 => {
            ill("nobody_mines", format!("{stuck}: this node does not mine and has no peers"))
                .hint("mine with `synod mine --to NAME`, set mining.enabled in node.toml, or add peers")
        }
        _ => ill(
            "nobody_mines",
            format!(
                "{stuck}: this node does not mine, and no block came from its {}",
                count(status.peers, "peer")
            ),
        )
        .hint("mine with `synod mine --to NAME`, or set mining.enabled in node.toml"),
    })
}

fn slow_miner(mining: &MiningView, stuck: &str) -> Failure {
    if mining.hash_rate == 0 {
        return ill("miner_idle", format!("{stuck}: the node's miner is on but idle"))
            .hint("the node's log says why the miner is idle; restart the node");
    }
    let expected = mining.difficulty / U256::from(mining.hash_rate);
    ill(
        "too_difficult",
        format!(
            "{stuck}: at {} hashes per second, the node expects a block in {expected} s",
            mining.hash_rate
        ),
    )
    .hint("wait, since the difficulty falls with time, or add hash power with `synod mine --to NAME`")
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use synod_api::types::{BlockSummary, MempoolSummary, SyncView};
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
            mempool: MempoolSummary::default(),
            mining: None,
            syncing: None,
            started_at: UnixMillis(0),
            tokens: false,
            test_time: None,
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
    fn each_illness_has_its_sentence() {
        let code =
            |status: &StatusView| examine(status, 1000, 2).map_err(|failure| failure.code().to_owned());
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
        assert_eq!(code(&StatusView { syncing: Some(sync), ..status(1) }).unwrap_err(), "syncing");
        let alone = StatusView { mining: mining(10), configured_peers: 3, ..status(1) };
        assert!(loneliness(&alone).unwrap().contains("3 peers"));
        for fine in [
            StatusView { peers: 1, ..alone.clone() },
            StatusView { configured_peers: 0, ..alone.clone() },
            StatusView { mining: None, ..alone.clone() },
        ] {
            assert_eq!(loneliness(&fine), None);
        }
        let slow = examine(&StatusView { mining: mining(10_000), ..status(60) }, 1000, 2).unwrap_err();
        assert!(slow.to_string().contains("a block in 100 s"), "{slow}");
    }
}
