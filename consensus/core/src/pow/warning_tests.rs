//! Tests the warnings about clocks (POW-17) and private branches (POW-18).

use std::assert_matches;

use alloy_primitives::U256;

use super::*;

impl TestNode {
    fn status_fact(&self, name: &str) -> String {
        self.replica.status().facts.into_iter().find(|(key, _)| *key == name).unwrap().1
    }

    /// Returns how far the local clock is ahead of most clocks, and of half of them.
    fn clock_vote(&self) -> [String; 2] {
        ["clock_ahead_seconds", "clock_disputed_seconds"].map(|name| self.status_fact(name))
    }

    fn read_clock(&mut self, peer: u64, ahead_seconds: i64) {
        let requested = self.wall_clock();
        let reported = UnixMillis(requested.0.saturating_add_signed(ahead_seconds * 1_000));
        let reading = ClockReading { requested, reported, received: requested };
        self.step(Input::Done(Outcome::ClockRead { peer: Peer(peer), reading }));
    }
}

fn with_peers(config: Config, peers: u64) -> TestNode {
    let mut node = TestNode::new(config);
    (1..=peers).for_each(|peer| node.step(Input::Connected(Peer(peer))));
    node
}

#[test]
fn pow_17_the_local_clock_is_reported_as_wrong_only_if_a_majority_of_clocks_disagrees() {
    let mut node = with_peers(config(Limits::default()), 2);
    node.read_clock(1, 90);
    node.read_clock(2, 0);
    assert_eq!(node.clock_vote(), ["0", "0"]);
    node.read_clock(2, 80);
    assert_eq!(node.clock_vote(), ["-80", "-80"]);
    node.step(Input::Disconnected(Peer(2)));
    assert_eq!(node.clock_vote(), ["0", "-90"]);
}

#[test]
fn pow_17_setting_the_local_clock_voids_earlier_readings() {
    let mut node = with_peers(config(Limits::default()), 2);
    (1..=2).for_each(|peer| node.read_clock(peer, 90));
    node.clock_set_ms = 90_000;
    node.step(Input::Wake);
    assert_eq!(node.clock_vote(), ["0", "0"]);
}

#[test]
fn pow_17_a_slow_response_and_extreme_readings_do_no_harm() {
    let ahead = |requested, reported, received| {
        let [requested, reported, received] = [requested, reported, received].map(UnixMillis);
        ClockReading { requested, reported, received }.ahead_seconds()
    };
    assert_eq!([ahead(50_000, 50_001, 90_000), ahead(50_000, 89_999, 90_000)], [0, 0]);
    assert_eq!([ahead(50_000, 20_000, 90_000), ahead(50_000, 100_000, 90_000)], [30, -10]);
    assert!(ahead(50_000, u64::MAX, 90_000) < 0 && ahead(50_000, 0, 90_000) == 50);
}

#[test]
fn pow_17_only_future_blocks_on_a_peers_own_chain_reveal_its_clock() {
    let config = config(Limits::default());
    let mut node = with_peers(config.clone(), 1);
    let old = easy_branch(&config, &[], 1, 1);
    node.receive(1, Message::NewBlock(old[0].clone()));
    let future = block_at(&config, &old, node.wall_clock().seconds() as u32 + 105);
    node.receive(1, Message::NewBlock(future.clone()));
    assert_eq!(node.clock_vote(), ["0", "0"], "gossip relays blocks of any age and of other nodes");

    node.receive(1, tip_message(&[old[0].clone(), future.clone()]));
    node.receive(1, Message::Headers { headers: headers(&[future]) });
    assert_eq!(node.clock_vote(), ["0", "-100"]);
}

#[test]
fn pow_18_a_block_is_private_until_a_peer_reports_it() {
    let config = config(Limits::default());
    let chain = easy_branch(&config, &[], 3, 1);
    let mut node = with_peers(config, 1);
    node.receive(1, Message::NewBlock(chain[0].clone()));
    node.step(Input::Done(Outcome::Solved(chain[1].clone())));
    node.step(Input::Done(Outcome::Solved(chain[2].clone())));
    node.sent.clear();
    node.advance_ms(100);
    assert_eq!(node.sent, [(Peer(1), Message::AskTip)]);
    node.receive(1, tip_message(&chain[..1]));
    assert_eq!([node.status_fact("shared_height"), node.status_fact("private_branch")], ["1", "false"]);
    node.advance_ms(2_400);
    assert_eq!([node.status_fact("shared_height"), node.status_fact("private_branch")], ["1", "true"]);
    node.receive(1, tip_message(&chain));
    assert_eq!([node.status_fact("shared_height"), node.status_fact("private_branch")], ["3", "false"]);
}

#[test]
fn pow_18_an_unproven_claim_causes_a_warning_but_stops_neither_mining_nor_settling() {
    let config = Config { mines: true, ..config(Limits::default()) };
    let chain = easy_branch(&config, &[], 1, 1);
    let mut node = with_peers(config, 1);
    let work = Work(U256::from(2_002));
    node.receive(1, Message::Tip { block_hash: BlockHash::default(), height: Height(1_000), work });
    node.step(Input::Done(Outcome::Solved(chain[0].clone())));
    assert_matches!(node.jobs.last(), Some(Job::Assemble { height: Height(2), .. }));
    assert_eq!([node.status_fact("peer_lead_blocks"), node.status_fact("proven_height")], ["1000", "1"]);
    assert_eq!(node.status_fact("caught_up_with_peers"), "0");
    node.advance_ms(13_000);
    assert_eq!(node.status_fact("caught_up_with_peers"), "1");
    node.advance_ms(30_000);
    assert_eq!(node.status_fact("peer_lead_blocks"), "1000", "the warning outlasts the failed session");
}

#[test]
fn pow_18_a_proven_chain_counts_even_if_its_peer_has_pruned_the_bodies() {
    let config = config(Limits::default());
    let chain = easy_branch(&config, &[], 9, 1);
    let mut node = with_peers(config, 1);
    node.receive(1, tip_message(&chain));
    assert_eq!([node.status_fact("fetching_headers"), node.status_fact("outweighed")], ["true", "false"]);
    node.receive(1, Message::Headers { headers: headers(&chain) });
    for _ in 0..2 {
        node.advance_ms(13_000);
        chain.iter().for_each(|body| node.receive(1, Message::NoBody { block_hash: body.hash() }));
    }
    assert_eq!([node.status_fact("caught_up_with_peers"), node.status_fact("outweighed")], ["0", "true"]);
}
