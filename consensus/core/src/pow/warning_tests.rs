//! Tests the warnings about clocks (POW-17) and private branches (POW-18).

use alloy_primitives::U256;

use super::*;

impl Story {
    fn fact(&self, name: &str) -> String {
        self.replica.status().facts.into_iter().find(|(key, _)| *key == name).unwrap().1
    }

    /// Returns how far the local clock is ahead of most clocks, and of half of them.
    fn clock_vote(&self) -> [String; 2] {
        ["clock_ahead_seconds", "clock_disputed_seconds"].map(|name| self.fact(name))
    }

    fn read_clock(&mut self, peer: u64, ahead_seconds: i64) {
        let requested = self.wall();
        let reported = UnixMillis(requested.0.saturating_add_signed(ahead_seconds * 1_000));
        let reading = ClockReading { requested, reported, received: requested };
        self.give(Input::Done(Outcome::ClockRead { peer: Peer(peer), reading }));
    }
}

fn with_peers(config: Config, peers: u64) -> Story {
    let mut story = Story::new(config);
    (1..=peers).for_each(|peer| story.give(Input::Connected(Peer(peer))));
    story
}

#[test]
fn pow_17_the_local_clock_is_reported_as_wrong_only_if_a_majority_of_clocks_disagrees() {
    let mut story = with_peers(config(Limits::default()), 2);
    story.read_clock(1, 90);
    story.read_clock(2, 0);
    assert_eq!(story.clock_vote(), ["0", "0"]);
    story.read_clock(2, 80);
    assert_eq!(story.clock_vote(), ["-80", "-80"]);
    story.give(Input::Disconnected(Peer(2)));
    assert_eq!(story.clock_vote(), ["0", "-90"]);
}

#[test]
fn pow_17_setting_the_local_clock_voids_earlier_readings() {
    let mut story = with_peers(config(Limits::default()), 2);
    (1..=2).for_each(|peer| story.read_clock(peer, 90));
    story.clock_set_ms = 90_000;
    story.give(Input::Wake);
    assert_eq!(story.clock_vote(), ["0", "0"]);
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
    let mut story = with_peers(config.clone(), 1);
    let old = easy(&config, &[], 1, 1);
    story.hear(1, Message::NewBlock(old[0].clone()));
    let future = block_at(&config, &old, story.wall().seconds() as u32 + 105);
    story.hear(1, Message::NewBlock(future.clone()));
    assert_eq!(story.clock_vote(), ["0", "0"], "gossip relays blocks of any age and of other nodes");

    story.hear(1, tip_message(&[old[0].clone(), future.clone()]));
    story.hear(1, Message::Headers { headers: headers(&[future]) });
    assert_eq!(story.clock_vote(), ["0", "-100"]);
}

#[test]
fn pow_18_a_block_is_private_until_a_peer_reports_it() {
    let config = config(Limits::default());
    let chain = easy(&config, &[], 3, 1);
    let mut story = with_peers(config, 1);
    story.hear(1, Message::NewBlock(chain[0].clone()));
    story.give(Input::Done(Outcome::Solved(chain[1].clone())));
    story.give(Input::Done(Outcome::Solved(chain[2].clone())));
    story.sent.clear();
    story.pass_ms(100);
    assert_eq!(story.sent, [(Peer(1), Message::AskTip)]);
    story.hear(1, tip_message(&chain[..1]));
    assert_eq!([story.fact("shared_height"), story.fact("private_branch")], ["1", "false"]);
    story.pass_ms(2_400);
    assert_eq!([story.fact("shared_height"), story.fact("private_branch")], ["1", "true"]);
    story.hear(1, tip_message(&chain));
    assert_eq!([story.fact("shared_height"), story.fact("private_branch")], ["3", "false"]);
}

#[test]
fn pow_18_an_unproven_claim_causes_a_warning_but_stops_neither_mining_nor_settling() {
    let config = Config { mines: true, ..config(Limits::default()) };
    let chain = easy(&config, &[], 1, 1);
    let mut story = with_peers(config, 1);
    let work = Work(U256::from(2_002));
    story.hear(1, Message::Tip { block_hash: BlockHash::default(), height: Height(1_000), work });
    story.give(Input::Done(Outcome::Solved(chain[0].clone())));
    assert!(matches!(story.jobs.last(), Some(Job::Assemble { height: Height(2), .. })));
    assert_eq!([story.fact("peer_lead_blocks"), story.fact("proven_height")], ["1000", "1"]);
    assert_eq!(story.fact("caught_up_with_peers"), "0");
    story.pass_ms(13_000);
    assert_eq!(story.fact("caught_up_with_peers"), "1");
    story.pass_ms(30_000);
    assert_eq!(story.fact("peer_lead_blocks"), "1000", "the warning outlasts the failed session");
}

#[test]
fn pow_18_a_proven_chain_counts_even_if_its_peer_has_pruned_the_bodies() {
    let config = config(Limits::default());
    let chain = easy(&config, &[], 9, 1);
    let mut story = with_peers(config, 1);
    story.hear(1, tip_message(&chain));
    assert_eq!([story.fact("fetching_headers"), story.fact("outweighed")], ["true", "false"]);
    story.hear(1, Message::Headers { headers: headers(&chain) });
    for _ in 0..2 {
        story.pass_ms(13_000);
        chain.iter().for_each(|body| story.hear(1, Message::NoBody { block_hash: body.hash() }));
    }
    assert_eq!([story.fact("caught_up_with_peers"), story.fact("outweighed")], ["0", "true"]);
}
