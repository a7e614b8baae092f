//! Tests Zab with real processes: a majority orders transactions, and certificates state their fault
//! assumption. A node's status shows phases, epochs and zxids.

use crate::support::majority;
use crate::support::net::{Net, PAY};

/// Zab's epoch and the counter in it, of the newest transaction of a node's log.
fn zxid(net: &Net, node: usize) -> (u64, u64) {
    let zxid = net.ordering_fact(node, "zxid");
    let (epoch, counter) = zxid.split_once(':').unwrap();
    (epoch.parse().unwrap(), counter.parse().unwrap())
}

#[test]
fn two_of_three_members_continue_in_a_later_zab_epoch_after_losing_their_leader() {
    let net = majority::assert_survives_leader_loss("zab");
    for node in 0..3 {
        net.until_fact(node, "phase", "broadcast");
    }
    // One leader died, and one was left without a quorum: two epochs ended. What the second had proposed by then keeps
    // its name.
    let begun: u64 = net.ordering_fact(0, "zab_epoch").parse().unwrap();
    assert!(begun >= 3, "{begun}");
    net.until("one log", || (1..3).all(|node| zxid(&net, node) == zxid(&net, 0)));

    // The wallet would take an equal payment for the one that timed out, and the new epoch would have no transaction.
    net.pay_with_command(0, &[&PAY[..], &["--again"]].concat());
    net.until_same_tip(&[0, 1, 2]);
    // A leader that the machine was too slow for is followed by another.
    net.until("a leader that says so", || {
        let leader = majority::leader(&net, 0);
        let epoch = net.ordering_fact(leader, "current_epoch");
        let (began_in, counter) = zxid(&net, leader);
        let status_output = net.synod(&["chain", "status", "--rpc", &net.rpc(leader)]);
        String::from_utf8_lossy(&status_output.stdout).contains(&format!(
            "zab: epoch {epoch}, zxid {began_in}:{counter}, leader member {leader}, which is this node; broadcast"
        ))
    });
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn members_under_zab_survive_a_soak() {
    Net::up(&["--ordering", "zab"]).0.assert_survives_soak();
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn an_offline_member_catches_up_across_a_finished_epoch() {
    majority::assert_catches_up_across_finished_epoch("zab");
}

#[test]
fn a_follower_that_is_downloading_payloads_follows_the_others_into_the_next_epoch() {
    let (net, _) = Net::up(&["--ordering", "zab", "--nodes", "3", "--faults", "--no-sync"]);
    net.json(&["testnet", "stop", "2"]);
    net.add_blocks(30);
    // With this delay, the download of the missed payloads takes longer than the change.
    net.json(&["testnet", "fault", "delay", "500", "2"]);
    net.json(&["testnet", "start", "2"]);
    net.until("the download", || ["synchronization", "broadcast"].contains(&&*net.ordering_fact(2, "phase")));
    net.json(&["validator", "set", "block_gas=50000000"]);
    net.json(&["testnet", "fault", "heal"]);
    // The wallet gives up after a minute without progress, and a follower would wait two minutes for a payload.
    net.pay(2);
}
