//! Statistics of the difficulty rule on a test network (a block every 2 s, a half-life of 8 s): after a
//! tenfold change of the hash power, and while the power is steady. Solve times are drawn from an exponential
//! distribution.
use super::*;
use crate::random::Random;

const SPACING: f64 = 2.0;
const GENESIS_TIME: f64 = 1_700_000_000.0;

/// A simulated chain for testing the difficulty adjustment. It tracks only the height and the time, in
/// fractional seconds.
struct SimulatedChain {
    rule: Asert,
    height: u64,
    time: f64,
}

impl SimulatedChain {
    fn new() -> Self {
        let anchor_target = Target::from_compact(0x1f00_ffff).unwrap();
        let limit = Target::from_compact(0x207f_ffff).unwrap();
        let anchor_parent_time = GENESIS_TIME as i64 - 2;
        let rule =
            Asert { anchor_height: 0, anchor_parent_time, anchor_target, spacing: 2, half_life: 8, limit };
        Self { rule, height: 0, time: GENESIS_TIME }
    }

    /// Returns how many times easier the next block is to mine than the genesis block.
    fn target_relative_to_genesis(&self) -> f64 {
        let target = self.rule.next_target(self.height, self.time as u32).to_number();
        f64::from(target) / f64::from(self.rule.anchor_target.to_number())
    }

    /// Simulates mining one block. `power` is the hash rate as a multiple of the rate that the genesis
    /// difficulty assumes.
    fn mine(&mut self, power: f64, random: &mut Random) {
        let uniform = (random.next_u64() >> 11) as f64 / (1_u64 << 53) as f64;
        self.time += -(1.0 - uniform).ln() * SPACING / (power * self.target_relative_to_genesis());
        self.height += 1;
    }
}

fn runs() -> u64 {
    std::env::var("SYNOD_ASERT_RUNS").ok().and_then(|text| text.parse().ok()).unwrap_or(500)
}

/// Returns the fraction of runs in which the target came within 2x of the ideal target, at most 20 blocks
/// after the hash rate changed by `factor`.
fn fraction_of_runs_adapted(factor: f64) -> f64 {
    let mut random = Random::new(7);
    let mut recovered = 0;
    for _ in 0..runs() {
        let mut chain = SimulatedChain::new();
        (0..200).for_each(|_| chain.mine(1.0, &mut random));
        recovered += u64::from((0..20).any(|_| {
            chain.mine(factor, &mut random);
            (0.5..=2.0).contains(&(chain.target_relative_to_genesis() * factor))
        }));
    }
    recovered as f64 / runs() as f64
}

#[test]
fn pow_4_the_target_adapts_to_a_tenfold_hash_rate_change_within_twenty_blocks() {
    for factor in [10.0, 0.1] {
        let share = fraction_of_runs_adapted(factor);
        println!(
            "power x{factor}: within 2x of the right target in 20 blocks in {:.1} % of runs",
            share * 100.0
        );
        assert!(share >= 0.94, "{share}");
    }
}

#[test]
fn pow_4_a_steady_hash_rate_keeps_the_target_within_a_factor_of_six() {
    let mut chain = SimulatedChain::new();
    let mut random = Random::new(8);
    let mut eases: Vec<f64> = (0..20 * runs())
        .map(|_| {
            chain.mine(1.0, &mut random);
            chain.target_relative_to_genesis()
        })
        .collect();
    eases.sort_by(f64::total_cmp);
    let low = eases[eases.len() / 100];
    let high = eases[eases.len() * 99 / 100];
    println!("steady: p99/p1 of the target = {:.2}", high / low);
    assert!(high / low <= 6.0, "{}", high / low);
    let mean = (chain.time - GENESIS_TIME) / chain.height as f64;
    assert!((1.9..=2.1).contains(&mean), "mean spacing {mean}");
}
