//! Tests synchronisation with slow, trickling and lossy peers (POW-19).

use super::*;

impl TestNode {
    /// Removes and returns the bodies that were requested from `peer`.
    fn take_body_requests(&mut self, peer: u64) -> Vec<BlockHash> {
        let is_request = |(to, message): &mut (Peer, Message)| {
            *to == Peer(peer) && matches!(message, Message::AskBody { .. })
        };
        let hash = |(_, message)| match message {
            Message::AskBody { block_hash } => block_hash,
            _ => unreachable!("only requests for bodies are taken"),
        };
        self.sent.extract_if(.., is_request).map(hash).collect()
    }

    /// Removes the requests for the tip of `peer`, and returns their number.
    fn take_polls(&mut self, peer: u64) -> usize {
        self.sent.extract_if(.., |sent| *sent == (Peer(peer), Message::AskTip)).count()
    }

    /// Lets peer 1 respond to every poll and to nothing else, until it is reported or two minutes have passed.
    fn respond_only_to_polls(&mut self, chain: &[Body]) {
        for _ in 0..1_200 {
            for _ in 0..self.take_polls(1) {
                self.receive(1, tip_message(chain));
            }
            if !self.accused.is_empty() {
                return;
            }
            self.advance_ms(100);
        }
    }

    fn header_requests(&self) -> usize {
        self.sent.iter().filter(|(_, message)| matches!(message, Message::AskHeaders { .. })).count()
    }

    /// Lets a long message from `peer` arrive at about 4 kB per second.
    fn trickle(&mut self, peer: u64, seconds: u64) {
        for second in 0..seconds {
            let bytes = 4 + second / 15 * 60 * 1_024;
            self.step(Input::Done(Outcome::Receiving { peer: Peer(peer), bytes }));
            self.advance_ms(1_000);
        }
    }

    /// Responds to the requests for bodies that `peer` gets, each after `delay_ms`.
    fn serve(&mut self, peer: u64, chain: &[Body], delay_ms: u64, count: usize) {
        let mut requests = VecDeque::new();
        for _ in 0..count {
            requests.extend(self.take_body_requests(peer));
            let Some(hash) = requests.pop_front() else { return };
            self.advance_ms(delay_ms);
            self.receive(peer, Message::Body(chain.iter().find(|body| body.hash() == hash).unwrap().clone()));
        }
    }
}

/// Returns a node that has asked peer 1 for the headers of the returned chain.
fn node_syncing_from_peer(limits: Limits) -> (TestNode, Vec<Body>) {
    let config = config(limits);
    let chain = easy_branch(&config, &[], 40, 1);
    let mut node = TestNode::new(config);
    node.step(Input::Connected(Peer(1)));
    node.receive(1, tip_message(&chain));
    (node, chain)
}

#[test]
fn pow_19_a_response_may_take_minutes_while_it_makes_progress() {
    let (mut node, chain) = node_syncing_from_peer(Limits::default());
    node.trickle(1, 300);
    node.receive(1, Message::Headers { headers: headers(&chain) });
    node.serve(1, &chain, 0, 40);
    assert_eq!(node.tip(), chain[39].hash());
    assert_eq!((node.header_requests(), &node.accused[..]), (1, &[][..]));
}

#[test]
fn pow_19_a_stalled_peer_is_reported_and_its_late_response_is_used() {
    let (mut node, chain) = node_syncing_from_peer(Limits::default());
    node.advance_ms(31_000);
    assert_eq!(node.accused, [(Peer(1), Fault::TimedOut(30_000))]);
    node.receive(1, Message::Headers { headers: headers(&chain) });
    assert_eq!(node.replica.protocol().sizes()[1], 40);
}

#[test]
fn pow_19_other_messages_do_not_keep_a_request_open_for_ever() {
    let (mut node, _) = node_syncing_from_peer(Limits::default());
    for second in 0..60 {
        node.step(Input::Done(Outcome::Receiving { peer: Peer(1), bytes: (1 + second % 4) << 20 }));
        node.advance_ms(1_000);
    }
    assert_eq!(node.accused, [(Peer(1), Fault::TimedOut(30_000))]);
}

#[test]
fn pow_19_a_lost_request_is_repeated_without_penalty_and_a_duplicate_response_is_ignored() {
    let (mut node, chain) = node_syncing_from_peer(Limits { headers_per_message: 16, ..Limits::default() });
    node.advance_ms(2_000);
    node.receive(1, tip_message(&chain));
    assert_eq!((node.header_requests(), &node.accused[..]), (2, &[][..]));
    node.receive(1, Message::Headers { headers: headers(&chain[..16]) });
    node.receive(1, Message::Headers { headers: headers(&chain[..16]) });
    assert_eq!(node.header_requests(), 3);
}

#[test]
fn pow_19_a_peer_that_responds_to_every_poll_but_to_no_request_is_reported() {
    let (mut node, chain) = node_syncing_from_peer(Limits::default());
    node.respond_only_to_polls(&chain);
    assert_eq!(node.accused, [(Peer(1), Fault::TimedOut(2_000))]);
    assert_eq!(node.header_requests(), 3);
}

/// Returns a node whose polls have waited behind a large block, and whose peer has just responded to all of them.
fn node_after_old_polls() -> (TestNode, Vec<Body>) {
    let config = config(Limits::default());
    let chain = easy_branch(&config, &[], 40, 1);
    let mut node = TestNode::new(config);
    node.step(Input::Connected(Peer(1)));
    node.advance_ms(550_000);
    for _ in 0..node.take_polls(1) {
        node.receive(1, tip_message(&chain));
        node.advance_ms(100);
    }
    assert_eq!(node.header_requests(), 3, "the back-off follows the third loss");
    (node, chain)
}

#[test]
fn pow_19_responses_to_old_polls_cause_a_back_off_but_no_report() {
    let accusations = || node_after_old_polls().0.accused;
    assert_eq!(accusations(), []);
    #[cfg(feature = "mutants")]
    assert_eq!(
        synod_types::mutant::with("pow-19-old-tip-blames", accusations),
        [(Peer(1), Fault::TimedOut(2_000))]
    );
}

#[test]
fn pow_19_unproven_losses_do_not_count_towards_a_later_report() {
    let (mut node, chain) = node_after_old_polls();
    node.respond_only_to_polls(&chain);
    assert_eq!(node.accused, [(Peer(1), Fault::TimedOut(2_000))]);
    assert_eq!(node.header_requests(), 6);
}

#[test]
fn pow_19_a_congested_peer_is_not_polled_for_each_block_until_it_responds() {
    let polls_before_and_after_response = || {
        let config = config(Limits::default());
        let chain = easy_branch(&config, &[], 41, 1);
        let mut node = TestNode::new(config);
        node.step(Input::Connected(Peer(1)));
        node.step(Input::Connected(Peer(2)));
        for height in 1..=40 {
            node.step(Input::Done(Outcome::Solved(chain[height - 1].clone())));
            node.advance_ms(100);
            node.receive(2, tip_message(&chain[..height]));
        }
        let before = node.take_polls(1);
        node.receive(1, tip_message(&chain[..1]));
        node.step(Input::Done(Outcome::Solved(chain[40].clone())));
        node.advance_ms(100);
        (before, node.take_polls(1))
    };
    assert_eq!(polls_before_and_after_response(), (8, 1));
    #[cfg(feature = "mutants")]
    assert!(synod_types::mutant::with("pow-19-polls-queue-up", polls_before_and_after_response).0 > 40);
}

#[test]
fn pow_19_a_peer_that_trickles_does_not_hold_up_a_faster_one() {
    let height_after_three_seconds = || {
        let (mut node, chain) = node_syncing_from_peer(Limits::default());
        node.receive(1, Message::Headers { headers: headers(&chain) });
        node.step(Input::Connected(Peer(2)));
        node.receive(2, tip_message(&chain));
        node.serve(2, &chain, 0, 40);
        node.trickle(1, 3);
        node.serve(2, &chain, 0, 40);
        assert_eq!(node.accused, []);
        node.replica.protocol().tip().height
    };
    assert_eq!(height_after_three_seconds(), Height(40));
    #[cfg(feature = "mutants")]
    assert_eq!(
        synod_types::mutant::with("pow-19-waits-for-slow-peer", height_after_three_seconds),
        Height(0)
    );
}

#[test]
fn pow_19_the_number_of_open_requests_follows_the_peers_rate() {
    let open_requests = |delay_ms| {
        let (mut node, chain) = node_syncing_from_peer(Limits::default());
        node.receive(1, Message::Headers { headers: headers(&chain) });
        node.serve(1, &chain, delay_ms, 20);
        node.replica.protocol().sizes()[4]
    };
    assert_eq!([open_requests(10), open_requests(1_500)], [16, 1]);
}

#[test]
fn pow_19_the_future_headers_of_a_fast_clock_are_not_fetched_for_each_of_its_blocks() {
    let config = config(Limits::default());
    let mut node = TestNode::new(config.clone());
    let mut chain = vec![block_at(&config, &[], node.wall_clock().seconds() as u32 + 90)];
    chain.extend(easy_branch(&config, &chain, 10, 1));
    node.step(Input::Connected(Peer(1)));
    node.receive(1, tip_message(&chain[..2]));
    node.receive(1, Message::Headers { headers: headers(&chain[..2]) });
    chain[2..].iter().for_each(|body| node.receive(1, Message::NewBlock(body.clone())));
    assert_eq!(node.header_requests(), 1);
}
