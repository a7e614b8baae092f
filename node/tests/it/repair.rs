//! Tests recovery from a byte that is corrupted in the middle of a stopped node's block log. At startup the
//! node truncates the log there and issues no mining work. It resumes as soon as a peer sends the lost
//! blocks.

use std::path::Path;

use serde_json::{Value, json};
use synod_test_features::async_wait::until;
use synod_types::Address;

use crate::support::{RunningNode, folder_with, follower, genesis, miner, with_peer};

const SEGMENT: &str = "blocks/0000000000.seg";
/// The first frame's place in a segment.
const FRAMES_START: usize = 8192;
/// The damage is at the first byte from here on that is not zero.
const DAMAGE: usize = FRAMES_START + 5 * 1024 + 300;

fn height(status: &Value) -> u64 {
    status["head"]["height"].as_u64().unwrap()
}

/// How many frames begin after [`DAMAGE`].
fn count_frames_after_damage(folder: &Path) -> usize {
    let bytes = std::fs::read(folder.join(SEGMENT)).unwrap();
    bytes.chunks(512).skip(DAMAGE.div_ceil(512)).filter(|sector| sector.starts_with(b"SYNF")).count()
}

/// Flips a bit in one of the first ten blocks.
fn flip_a_bit(folder: &Path) {
    let segment = folder.join(SEGMENT);
    let mut bytes = std::fs::read(&segment).unwrap();
    let at = (DAMAGE..).find(|at| bytes[*at] != 0).unwrap();
    bytes[at] ^= 0x10;
    std::fs::write(&segment, bytes).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_flipped_byte_in_the_block_log_is_repaired_from_a_peer() {
    let genesis = genesis(0x1f0f_ffff);
    let miner_folder = folder_with(&genesis);
    let folder = folder_with(&genesis);
    let miner_config = miner(miner_folder.path());
    let follower_config = with_peer(follower(folder.path()), &miner_config);

    let follower = RunningNode::start(&follower_config).await;
    let first_miner = RunningNode::start(&miner_config).await;
    let before = follower.status_until(|status| status["ready"] == true && height(status) >= 14).await;
    // Many blocks may share a frame, and damage in the last frame counts as a torn tail.
    until("two frames after the damage", async || count_frames_after_damage(folder.path()) >= 2).await;
    follower.stop().await;
    first_miner.stop().await;
    flip_a_bit(folder.path());

    let follower = RunningNode::start(&follower_config).await;
    let damaged = follower.status_until(|_| true).await;
    assert!(height(&damaged) < height(&before), "{damaged}");
    assert!(["blocks.aside", "blocks.lost"].iter().all(|name| folder.path().join(name).exists()));
    let template = || follower.try_call("synod_template", vec![json!(Address::repeat_byte(9))]);
    assert!(template().await.unwrap_err().contains("no template"));

    let second_miner = RunningNode::start(&miner_config).await;
    let after = follower.status_until(|status| height(status) >= height(&before)).await;
    until("a template", async || template().await.is_ok()).await;
    let grown = height(&after) + 1;
    follower.status_until(|status| height(status) > grown).await;
    for height in 1..=grown {
        let theirs = second_miner.call("synod_block", vec![json!(height)]).await;
        let ours = follower.call("synod_block", vec![json!(height)]).await;
        assert_eq!(ours["hash"], theirs["hash"], "height {height}");
    }
    follower.stop().await;

    // The repaired log is whole at the next start, so the node does not need its peer.
    second_miner.stop().await;
    let follower = RunningNode::start(&follower_config).await;
    let again = follower.status_until(|status| height(status) > 0).await;
    assert!(height(&again) >= grown);
    follower.stop().await;

    // Without the two folders the node syncs again, and keeps everything else.
    flip_a_bit(folder.path());
    for lost in ["blocks", "index"] {
        std::fs::remove_dir_all(folder.path().join(lost)).unwrap();
    }
    let third_miner = RunningNode::start(&miner_config).await;
    let follower = RunningNode::start(&follower_config).await;
    follower.status_until(|status| status["ready"] == true && height(status) >= grown).await;
    follower.stop().await;
    third_miner.stop().await;
}
