//! Simulates a group of friends who mine one chain for months, on laptops that are usually switched off.
//!
//! The main simulation ([`super`]) runs a few busy minutes with attackers and disk faults. Here every node is
//! honest, but the world is slow and uneven: everyone is offline for nights and weeks, hash power varies a
//! hundredfold, one clock is minutes off, and every link has a bandwidth.
//!
//! - [`plan`] draws the friends and their meetings from a seed.
//! - [`friend`] runs one node, and [`blocks`] mines its blocks.
//! - [`links`] carries messages.
//! - [`observer`] checks the invariants.
//!
//! A run has three to five nodes for about two months, on links down to 128 kbit/s. Half of the networks
//! forgive pauses. `SYNOD_FRIENDS_SEEDS` sets the number of runs, and a failure prints its replay command.

mod blocks;
mod friend;
mod links;
mod observer;
mod plan;
mod tests;

use std::collections::VecDeque;

use synod_consensus_core::effects::Effect;
use synod_consensus_core::pow::{
    Body, ClockReading, Config, Job, Limits, Message, Outcome, ProofOfWork, Rules,
};
use synod_consensus_core::protocol::{Input, Peer, Protocol};
use synod_consensus_core::random::Random;
use synod_consensus_core::time::Time;
use synod_types::UnixMillis;

use self::blocks::{Blocks, Template};
use self::friend::Friend;
use self::links::{Lane, Links, Route};
use self::observer::{Findings, Observer};
use self::plan::{Meeting, Plan};
use super::EPOCH_MS;
use crate::scheduler::Scheduler;

/// The interval at which the observer looks at every node, in milliseconds.
const AUDIT_MS: u64 = 10_000;

enum Event {
    Wake {
        friend: usize,
    },
    Solved {
        friend: usize,
        search: u64,
        body: Body,
    },
    /// The next piece of the oldest message on a route has arrived.
    Piece {
        route: Route,
        connection: u64,
    },
    Audit,
    /// The time has come for the meeting's next step.
    Continue,
}

struct World {
    config: Config,
    random: Random,
    scheduler: Scheduler<Event>,
    friends: Vec<Friend>,
    links: Links,
    blocks: Blocks,
    observer: Observer,
    is_mining: bool,
}

/// Runs the simulation for one seed, and returns what the observer found.
fn run(seed: u64) -> Findings {
    let mut random = Random::new(seed);
    let plan = Plan::draw(&mut random);
    let rules = Rules::new(&plan.parameters, &plan.genesis).expect("the plan's parameters are valid");
    let mut world = World {
        config: Config { rules, limits: Limits::default(), mines: true },
        random,
        scheduler: Scheduler::default(),
        friends: plan.machines.iter().map(|machine| Friend::new(*machine, &plan)).collect(),
        links: Links::new(&plan.machines),
        blocks: Blocks::new(plan.genesis),
        observer: Observer::new(&plan),
        is_mining: false,
    };
    for meeting in &plan.meetings {
        world.run_meeting(meeting);
    }
    world.observer.into_findings()
}

impl World {
    /// Runs one meeting, from the pause before it until the last friend has switched off.
    fn run_meeting(&mut self, meeting: &Meeting) {
        self.pass_seconds(meeting.pause_seconds);
        self.scheduler.schedule(self.scheduler.now(), Event::Audit);
        self.blocks.large_blocks_left = meeting.large_blocks;
        self.begin_meeting();
        self.is_mining = true;
        for (friend, delay_seconds) in &meeting.arrivals {
            self.pass_seconds(*delay_seconds);
            self.switch_on(*friend);
        }
        self.pass_seconds(meeting.seconds);
        if meeting.split_seconds > 0 {
            self.partition_for(meeting.split_seconds);
        }

        self.is_mining = false;
        self.await_one_chain();
        self.end_meeting();

        // The last friend mines a few blocks that nobody else sees before the next meeting.
        let mut present = self.online();
        let last = present.swap_remove(self.random.below(present.len() as u64) as usize);
        for friend in present {
            self.switch_off(friend);
        }
        self.is_mining = true;
        self.pass_seconds(meeting.alone_seconds);
        self.switch_off(last);
    }

    /// Divides the friends into two groups that cannot reach each other for a while.
    fn partition_for(&mut self, seconds: u64) {
        let present = self.online();
        let (left, right) = present.split_at(present.len() / 2);
        let pairs = || left.iter().flat_map(|friend| right.iter().map(move |other| (*friend, *other)));
        for (one, other) in pairs() {
            self.disconnect(one, other);
        }
        self.pass_seconds(seconds);
        for (one, other) in pairs() {
            self.connect(one, other);
        }
    }

    fn pass_seconds(&mut self, seconds: u64) {
        self.scheduler.schedule(self.scheduler.now().plus_ms(seconds * 1_000), Event::Continue);
        while let Some(event) = self.scheduler.take() {
            match event {
                Event::Wake { friend } => self.wake(friend),
                Event::Solved { friend, search, body } => self.solved(friend, search, body),
                Event::Piece { route, connection } => self.piece_arrived(route, connection),
                Event::Audit => self.audit(),
                Event::Continue => return,
            }
        }
    }

    fn audit(&mut self) {
        let present = self.online();
        for friend in &present {
            self.read_peer_clocks(*friend);
            self.check_reports(*friend);
        }
        if !present.is_empty() || self.is_mining {
            self.scheduler.schedule(self.scheduler.now().plus_ms(AUDIT_MS), Event::Audit);
        }
    }

    fn online(&self) -> Vec<usize> {
        (0..self.friends.len()).filter(|friend| self.friends[*friend].replica.is_some()).collect()
    }

    fn peers_of(&self, friend: usize) -> Vec<usize> {
        (0..self.friends.len()).filter(|other| self.links.is_connected(friend, *other)).collect()
    }

    fn wall(&self, friend: usize) -> UnixMillis {
        let true_ms = EPOCH_MS + self.scheduler.now().0 / 1_000;
        UnixMillis(true_ms.saturating_add_signed(self.friends[friend].machine.clock_ahead_seconds * 1_000))
    }

    fn switch_on(&mut self, friend: usize) {
        let others = self.online();
        let seed = self.random.next_u64();
        let wall = self.wall(friend);
        self.friends[friend].start(self.config.clone(), seed, self.scheduler.now(), wall);
        self.feed(friend, Input::Wake);
        for other in others {
            self.connect(friend, other);
        }
    }

    fn switch_off(&mut self, friend: usize) {
        for other in self.peers_of(friend) {
            self.disconnect(friend, other);
        }
        self.friends[friend].stop();
    }

    fn connect(&mut self, one: usize, other: usize) {
        self.links.connect(one, other);
        self.feed(one, Input::Connected(Peer(other as u64)));
        self.feed(other, Input::Connected(Peer(one as u64)));
    }

    fn disconnect(&mut self, one: usize, other: usize) {
        self.links.disconnect(one, other);
        self.feed(one, Input::Disconnected(Peer(other as u64)));
        self.feed(other, Input::Disconnected(Peer(one as u64)));
    }

    fn read_peer_clocks(&mut self, friend: usize) {
        let requested = self.wall(friend);
        for other in self.peers_of(friend) {
            let reading = ClockReading { requested, reported: self.wall(other), received: requested };
            self.feed(friend, Input::Done(Outcome::ClockRead { peer: Peer(other as u64), reading }));
        }
    }

    fn wake(&mut self, friend: usize) {
        if self.friends[friend].wake_at == Some(self.scheduler.now()) {
            self.friends[friend].wake_at = None;
            self.feed(friend, Input::Wake);
        }
    }

    fn solved(&mut self, friend: usize, search: u64, body: Body) {
        if self.is_mining && self.friends[friend].search == search {
            self.blocks.add(&body);
            self.feed(friend, Input::Done(Outcome::Solved(body)));
        }
    }

    fn piece_arrived(&mut self, route: Route, connection: u64) {
        let Some(arrival) = self.links.take_piece(route, connection, &mut self.scheduler) else { return };
        let from = Peer(route.from as u64);
        if let Some(message) = arrival.message {
            let message =
                ProofOfWork::check(&self.config, from, message).expect("friends send valid messages");
            self.feed(route.to, Input::Message { from, message });
        } else if route.lane == Lane::Direct {
            self.feed(route.to, Input::Done(Outcome::Receiving { peer: from, bytes: arrival.bytes }));
        }
    }

    /// Gives a node one input, and then all inputs that follow from its effects.
    fn feed(&mut self, friend: usize, input: Input<ProofOfWork>) {
        let now = self.scheduler.now();
        let wall = self.wall(friend);
        let mut inputs = VecDeque::from([input]);
        while let Some(input) = inputs.pop_front() {
            for effect in self.friends[friend].step(input, now, wall) {
                inputs.extend(self.carry_out(friend, effect));
            }
        }
        if let Some(at) = self.friends[friend].schedule_earlier_wake(now) {
            self.scheduler.schedule(at, Event::Wake { friend });
        }
    }

    fn carry_out(&mut self, friend: usize, effect: Effect<ProofOfWork>) -> Option<Input<ProofOfWork>> {
        match effect {
            Effect::Send { to, message } => {
                let route = Route { from: friend, to: to.0 as usize, lane: Lane::Direct };
                self.links.send(route, message, &mut self.scheduler);
            }
            Effect::Broadcast(message) => self.gossip(friend, &message),
            Effect::Append { position, block_hash, .. } => {
                let block_hash = block_hash.expect("proof of work knows its blocks before execution");
                let now = self.scheduler.now();
                let wall = self.wall(friend);
                self.friends[friend].append(self.blocks.header(block_hash), now, wall);
                return Some(Input::Executed { position, block_hash });
            }
            Effect::Rewind { to, .. } => {
                self.check_rewind(friend, to.slot.0);
                self.friends[friend].rewind(to.slot.0);
            }
            Effect::Load { block_hash } => {
                return Some(Input::Loaded { block_hash, body: self.blocks.bytes(block_hash) });
            }
            Effect::Start(job) => self.mine(friend, &job),
            Effect::Cancel => self.friends[friend].search += 1,
            Effect::Accuse { peer, fault } => {
                self.report("A9", format!("friend {friend} blames friend {peer}, who {fault}"));
            }
            Effect::Tell(_) => {}
        }
        None
    }

    /// Announces a block. Like real gossip, the announcement skips the peers that already have the block.
    fn gossip(&mut self, friend: usize, message: &Message) {
        let hash = match message {
            Message::NewBlock(body) => body.hash(),
            Message::NewHeader(header) => header.hash(),
            _ => panic!("only blocks are gossiped"),
        };
        let height = self.blocks.facts.height(hash);
        for to in self.peers_of(friend) {
            if self.friends[to].hash_at(height) != Some(hash) {
                let route = Route { from: friend, to, lane: Lane::Gossip };
                self.links.send(route, message.clone(), &mut self.scheduler);
            }
        }
    }

    /// Searches for as many nonces as the friend's machine tries before the next template replaces this one.
    fn mine(&mut self, friend: usize, job: &Job) {
        let Job::Assemble { parent, height, bits, earliest } = *job else { return };
        self.friends[friend].search += 1;
        if !self.is_mining {
            return;
        }
        let time = UnixMillis(self.wall(friend).0.max(u64::from(earliest) * 1_000));
        let template = Template { parent, height, bits, time, miner: friend };
        let hash_us = 1_000_000_000 / self.friends[friend].machine.hashes_per_1000_seconds;
        // The first hash is already under way, so that a slow machine is not reset by every template.
        let first_us = self.random.below(hash_us);
        let lifetime_us = self.config.limits.template_interval_ms * 1_000;
        let tries = lifetime_us.saturating_sub(first_us).div_ceil(hash_us);
        if let Some((body, failures)) = self.blocks.search(&template, tries, &mut self.random) {
            let at: Time = self.scheduler.now().plus_us(first_us + failures * hash_us);
            self.scheduler.schedule(at, Event::Solved { friend, search: self.friends[friend].search, body });
        }
    }
}
