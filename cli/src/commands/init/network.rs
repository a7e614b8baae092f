//! Builds a new network's genesis: its balances, block timing and initial difficulty.
//!
//! A committee network does no mining, so it rejects mining flags rather than ignoring them.
//!
//! The initial target is chosen so that this machine would find one block per block interval, using as many
//! threads as the new nodes mine with. The ASERT algorithm adjusts the target from then on. ASERT uses
//! absolute times: if mining starts long after the genesis time, the network catches up with easier blocks,
//! down to the minimum difficulty.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use synod_api::codes;
use synod_api::diagnosis::duration;
use synod_client::failure::{Failure, Outcome};
use synod_consensus_core::pow::Target;
use synod_miner::{Kernel, measure};
use synod_types::amount::parse_amount;
use synod_types::genesis::{CHAIN_ID_LIMIT, Fees, Genesis, Limits, Member, Ordering, ProofOfWork};
use synod_types::{B256, ForkName, U256, UnixMillis};
use synod_wallet::keys::keystore::random;
use synod_wallet::text::date::now;

use crate::context::Context;
use crate::formats::hash_rate;
use crate::setup::allocation::Allocation;
use crate::setup::checks::reject_mining_flags_on_committee;

/// The duration of the hash rate benchmark that determines the initial difficulty.
const CALIBRATION: Duration = Duration::from_millis(500);
/// The ratio of a network's initial difficulty to its minimum difficulty.
const EASIEST: u64 = 1024;
/// The default half-life of the ASERT difficulty adjustment, in block intervals. At the default interval of
/// 30 s, this is one hour.
const HALF_LIFE_SPACINGS: u32 = 120;

/// The placeholder mining target in a committee network's genesis. The target must be valid, but is never
/// used.
const UNUSED_BITS: u32 = 0x207f_ffff;

/// The `synod init` flags for a new network's balances, mining parameters and chain id.
#[derive(Debug, Args)]
#[command(next_help_heading = "New network")]
#[group(id = "network", multiple = true)]
pub(super) struct NetworkOptions {
    /// Give an account an initial balance; can be repeated
    #[arg(long, value_name = "NAME|ADDRESS=AMOUNT")]
    alloc: Vec<String>,
    /// Read the initial balances from a file
    ///
    /// The file can have one ACCOUNT=AMOUNT per line, or be a table with the columns `to` and `amount`. It
    /// can also be a geth or Besu genesis, whose accounts and contracts are imported.
    #[arg(long, value_name = "FILE")]
    pub(super) alloc_file: Option<PathBuf>,
    /// Decimal separator in the --alloc-file table, if it cannot be detected from the amounts
    #[arg(long, value_parser = crate::wallet::values::decimal_mark_parser(), ignore_case = true, value_name = "MARK", requires = "alloc_file")]
    decimal: Option<synod_wallet::tables::Mark>,
    /// Target interval between blocks, in seconds [default: 30]
    #[arg(long, value_name = "SECONDS", value_parser = crate::duration::whole_seconds_parser::<u32>(1..=86_400))]
    spacing: Option<u32>,
    /// Difficulty half-life: a block this many seconds late halves the difficulty [default: 120 times
    /// --spacing]
    #[arg(long, value_name = "SECONDS", value_parser = crate::duration::whole_seconds_parser::<u32>(1..=31_536_000))]
    half_life: Option<u32>,
    /// Initial difficulty, in expected hashes per block [default: calibrated to this machine and --spacing]
    #[arg(long, value_name = "HASHES", conflicts_with = "bits", value_parser = clap::value_parser!(u64).range(1..))]
    difficulty: Option<u64>,
    /// Initial difficulty as a compact target, such as 0x1d00ffff
    #[arg(long, value_parser = parse_bits)]
    bits: Option<u32>,
    /// Initial block reward [default: 5]
    #[arg(long, value_name = "AMOUNT", value_parser = parse_amount)]
    reward: Option<U256>,
    /// Number of blocks between halvings of the reward [default: 4200000]
    #[arg(long, value_name = "BLOCKS", value_parser = clap::value_parser!(u64).range(1..))]
    halving: Option<u64>,
    /// Depth at which a block counts as settled and its reward can be spent [default: 100]
    #[arg(long, value_name = "BLOCKS", value_parser = clap::value_parser!(u64).range(1..=100_000))]
    settled_depth: Option<u64>,
    /// Chain id [default: random]
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..CHAIN_ID_LIMIT))]
    chain_id: Option<u64>,
    /// Genesis time as a Unix timestamp in seconds; no block can be older [default: now]
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(1..u64::from(u32::MAX)))]
    time: Option<u64>,
}

impl NetworkOptions {
    /// Builds the genesis. If the initial mining difficulty was calibrated on this machine, also returns a
    /// description of the measurement.
    ///
    /// # Errors
    /// Fails if an initial balance is invalid, a flag does not apply to the chosen consensus protocol, or the
    /// system's random number generator is unavailable.
    pub(super) fn build_genesis(
        &self,
        context: &Context,
        ordering: Ordering,
        members: Vec<Member>,
        miners: usize,
    ) -> Outcome<(Genesis, Option<String>)> {
        let mut alloc = Allocation::for_real_network(context);
        if let Some(path) = &self.alloc_file {
            alloc.add_file(path, self.decimal)?;
        }
        for text in &self.alloc {
            alloc.add(text)?;
        }
        let mut salt = B256::ZERO;
        random(salt.as_mut_slice())?;
        let (pow, measured) = if ordering.has_committee() {
            reject_mining_flags_on_committee(ordering, &self.mining_flags())?;
            (ProofOfWork::testnet(UNUSED_BITS), None)
        } else {
            self.proof_of_work(context, miners)?
        };
        self.time
            .and_then(|time| future_genesis_warning(time, now()))
            .iter()
            .for_each(|late| context.output.warning(late));
        let genesis = Genesis {
            chain_id: self.chain_id.map_or_else(random_chain_id, Ok)?,
            salt,
            time: self.time.map_or_else(now, |seconds| UnixMillis(seconds.saturating_mul(1000))),
            ordering,
            ethereum_transactions: true,
            members,
            contracts: std::mem::take(&mut alloc.contracts),
            alloc: alloc.into_balances(),
            fees: Fees::default(),
            limits: Limits::default(),
            pow,
            testnet: false,
            fork: ForkName::default(),
            unprotected_transactions: false,
            consortium: Default::default(),
            payment_names: true,
            left_out: None,
        };
        Ok((genesis, measured))
    }

    /// Returns each flag that requires proof of work, paired with whether the user passed it.
    fn mining_flags(&self) -> [(&'static str, bool); 7] {
        [
            ("--spacing", self.spacing.is_some()),
            ("--half-life", self.half_life.is_some()),
            ("--difficulty", self.difficulty.is_some()),
            ("--bits", self.bits.is_some()),
            ("--reward", self.reward.is_some()),
            ("--halving", self.halving.is_some()),
            ("--settled-depth", self.settled_depth.is_some()),
        ]
    }

    fn proof_of_work(&self, context: &Context, miners: usize) -> Outcome<(ProofOfWork, Option<String>)> {
        let spacing_seconds = self.spacing.unwrap_or(30);
        let (target, measured) = self.first_target(context, spacing_seconds, miners)?;
        let easiest = target.work().0 / U256::from(EASIEST);
        let reward = self
            .reward
            .map(u128::try_from)
            .transpose()
            .map_err(|_| Failure::usage(codes::BAD_AMOUNT, "--reward: the amount is too large"))?;
        let defaults = ProofOfWork::of_new_network(Ordering::Pow, target.to_compact());
        let pow = ProofOfWork {
            limit_bits: target_for_difficulty(easiest).to_compact(),
            spacing_seconds,
            half_life_seconds: self
                .half_life
                .unwrap_or(spacing_seconds.saturating_mul(HALF_LIFE_SPACINGS).min(31_536_000)),
            future_limit_seconds: 15,
            reward: reward.unwrap_or(defaults.reward),
            halving_interval: self.halving.unwrap_or(4_200_000),
            settled_depth: self.settled_depth.unwrap_or(defaults.settled_depth),
            ..defaults
        };
        Ok((pow, measured))
    }

    fn first_target(
        &self,
        context: &Context,
        spacing: u32,
        miners: usize,
    ) -> Outcome<(Target, Option<String>)> {
        if let Some(bits) = self.bits {
            let target = Target::from_compact(bits)
                .map_err(|error| Failure::usage(codes::BAD_BITS, format!("--bits {bits:#010x}: {error}")))?;
            return Ok((target, None));
        }
        if let Some(hashes) = self.difficulty {
            return Ok((target_for_difficulty(U256::from(hashes)), None));
        }
        let progress = context.output.progress("measuring this machine's hash rate");
        let rate_per_thread = measure(Kernel::best(), 1, CALIBRATION).per_second().max(1.0);
        drop(progress);
        let hashes = (rate_per_thread * miners as f64 * f64::from(spacing)).clamp(2.0, 1e18);
        let threads = if miners == 1 { "one thread".to_owned() } else { format!("{miners} threads") };
        let measured = format!("for {threads} at this machine's {}", hash_rate(rate_per_thread as u64));
        Ok((target_for_difficulty(U256::from(hashes as u64)), Some(measured)))
    }
}

/// Returns the target that a miner meets once in `hashes` attempts on average.
fn target_for_difficulty(hashes: U256) -> Target {
    Target::at_least_one(U256::MAX / hashes.max(U256::from(2)))
}

fn random_chain_id() -> Outcome<u64> {
    let mut bytes = [0; 8];
    random(&mut bytes)?;
    Ok(synod_testnet::plan::random_chain_id(bytes))
}

/// Returns a warning if the genesis `time` (in seconds) is further in the future than clock skew can explain.
fn future_genesis_warning(time: u64, now: UnixMillis) -> Option<String> {
    const CLOCKS_DIFFER_SECONDS: u64 = 10;
    let ahead = time.checked_sub(now.seconds()).filter(|ahead| *ahead > CLOCKS_DIFFER_SECONDS)?;
    Some(format!(
        "--time {time} is {} in the future, and no block can be older than the genesis: until then miners find no block, \
         and a committee's blocks carry that time",
        duration(ahead)
    ))
}

fn parse_bits(text: &str) -> Result<u32, String> {
    let digits = text.strip_prefix("0x").unwrap_or(text);
    u32::from_str_radix(digits, 16)
        .map_err(|_| "a compact target is 8 hex digits, such as 0x1d00ffff".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_genesis_time_in_the_future_gets_a_warning() {
        let now = UnixMillis(1_000_000);
        assert_eq!((future_genesis_warning(1, now), future_genesis_warning(1_005, now)), (None, None));
        assert!(
            future_genesis_warning(4_600, now)
                .is_some_and(|warning| warning.contains("60 minutes in the future"))
        );
    }
}
