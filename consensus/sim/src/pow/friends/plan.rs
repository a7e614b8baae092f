//! Draws a group of friends, their network's rules and their meetings from a seed.

use alloy_primitives::U256;
use synod_consensus_core::pow::Target;
use synod_consensus_core::random::Random;
use synod_types::Header;
use synod_types::genesis::{Ordering, ProofOfWork as Parameters};

const MINUTE: u64 = 60;
const HOUR: u64 = 60 * MINUTE;
const WEEK: u64 = 7 * 24 * HOUR;

/// The block interval is four times the default, and the half-life and the settled depth are about a quarter.
/// All durations therefore equal those of a default network, with a quarter of the blocks to simulate.
const SPACING_SECONDS: u32 = 120;
const HALF_LIFE_SECONDS: u32 = 3_600;
const SETTLED_DEPTH: u64 = 25;

/// The hash rate of the weakest machine, in hashes per thousand seconds.
const WEAKEST: u64 = 500;
/// 128 kbit/s, the slowest link that Synod supports, in bytes per second.
const SLOWEST_LINK: u64 = 16_000;
const FAST_LINK: u64 = 5_000_000;
/// The upload rate of a friend whose connection only trickles, in bytes per second.
const TRICKLE: u64 = 3_000;
const MEETINGS: usize = 8;

pub(super) struct Plan {
    pub(super) parameters: Parameters,
    pub(super) genesis: Header,
    /// False if the network has the rules of release 0.5.0.
    pub(super) is_new_network: bool,
    pub(super) machines: Vec<Machine>,
    pub(super) meetings: Vec<Meeting>,
}

/// A friend's laptop and internet connection.
#[derive(Debug, Clone, Copy)]
pub(super) struct Machine {
    pub(super) hashes_per_1000_seconds: u64,
    pub(super) clock_ahead_seconds: i64,
    /// The download bandwidth, which all connections share.
    pub(super) download_bytes_per_second: u64,
    /// The upload bandwidth of each connection.
    pub(super) upload_bytes_per_second: u64,
    pub(super) latency_ms: u64,
}

/// A period in which some of the friends are online.
pub(super) struct Meeting {
    /// The time since the previous meeting.
    pub(super) pause_seconds: u64,
    /// The friends who take part, each with its delay after the previous arrival.
    pub(super) arrivals: Vec<(usize, u64)>,
    /// The time for which all of them mine together.
    pub(super) seconds: u64,
    /// The time for which the friends then mine in two groups.
    pub(super) split_seconds: u64,
    /// The time for which the last friend mines alone.
    pub(super) alone_seconds: u64,
    /// The number of blocks with megabytes of transactions.
    pub(super) large_blocks: u32,
}

impl Plan {
    pub(super) fn draw(random: &mut Random) -> Self {
        let count = random.between(3, 5) as usize;
        let mut machines: Vec<Machine> = (0..count).map(|_| Machine::draw(random)).collect();
        if random.chance(600_000) {
            let seconds = random.between(MINUTE, 6 * MINUTE).cast_signed();
            machines[0].clock_ahead_seconds = if random.chance(600_000) { seconds } else { -seconds };
        }
        if random.chance(400_000) {
            machines[1].upload_bytes_per_second = TRICKLE;
        }

        // As in `synod init`, the founder's machine sets the first difficulty, and the floor is far below it.
        let founder = machines.iter().map(|machine| machine.hashes_per_1000_seconds).max().unwrap_or(WEAKEST);
        let difficulty = founder * u64::from(SPACING_SECONDS) / 1_000;
        let bits = bits_of(difficulty);
        let is_new_network = random.chance(500_000);
        let defaults = if is_new_network {
            Parameters::of_new_network(Ordering::Pow, bits)
        } else {
            Parameters { monotonic_time: true, ..Parameters::testnet(bits) }
        };
        let parameters = Parameters {
            limit_bits: bits_of((difficulty / 1_024).max(2)),
            spacing_seconds: SPACING_SECONDS,
            half_life_seconds: HALF_LIFE_SECONDS,
            future_limit_seconds: 15,
            settled_depth: SETTLED_DEPTH,
            ..defaults
        };
        let mut meetings: Vec<Meeting> = (0..MEETINGS).map(|_| Meeting::draw(count, random)).collect();
        meetings[0].pause_seconds = 10 * MINUTE;
        let genesis = Header { bits, ..crate::pow::genesis() };
        Self { parameters, genesis, is_new_network, machines, meetings }
    }
}

impl Machine {
    fn draw(random: &mut Random) -> Self {
        let mut link = || *random.pick(&[SLOWEST_LINK, 4 * SLOWEST_LINK, FAST_LINK]).expect("not empty");
        let download_bytes_per_second = link();
        let upload_bytes_per_second = link();
        Self {
            hashes_per_1000_seconds: WEAKEST * random.pick(&[1, 10, 30, 100]).expect("not empty"),
            clock_ahead_seconds: random.between(0, 6).cast_signed() - 3,
            download_bytes_per_second,
            upload_bytes_per_second,
            latency_ms: random.between(5, 100),
        }
    }
}

impl Meeting {
    fn draw(friends: usize, random: &mut Random) -> Self {
        let pause_seconds = if random.chance(500_000) {
            random.between(9 * HOUR, 20 * HOUR)
        } else {
            random.between(WEEK, 3 * WEEK)
        };
        let mut absent: Vec<usize> = (0..friends).collect();
        let mut arrivals = Vec::new();
        for _ in 0..random.between(2, friends as u64) {
            let friend = absent.swap_remove(random.below(absent.len() as u64) as usize);
            let delay = if random.chance(300_000) { random.between(MINUTE, 20 * MINUTE) } else { 0 };
            arrivals.push((friend, delay));
        }
        Self {
            pause_seconds,
            arrivals,
            seconds: random.between(20 * MINUTE, 2 * HOUR),
            split_seconds: if random.chance(300_000) { random.between(20, 3 * MINUTE) } else { 0 },
            alone_seconds: random.between(0, 6 * MINUTE),
            large_blocks: if random.chance(250_000) { 3 } else { 0 },
        }
    }
}

/// Returns the compact target at which a block takes `difficulty` hashes on average.
fn bits_of(difficulty: u64) -> u32 {
    Target::at_least_one(U256::MAX / U256::from(difficulty)).to_compact()
}
