//! Chooses a transaction's fees from the node's suggestions and the user's overrides.
//!
//! The default tip is the one that the node suggests. The default maximum fee allows the base fee to double
//! before a block includes the transaction; only the actual fee is charged. On a committee network, the
//! node's suggestions are capped, because validators receive the tips and could profit from inflating them.
//!
//! A command draws one random salt, which is enough because its payments have different nonces. The engine
//! receives the salt as an input, and needs no random numbers. `wallet sign` adds no salt, so its output is
//! reproducible.

use serde::{Deserialize, Serialize};
use synod_api::codes;
use synod_api::types::{BlockReference, BlockTransactions, FeesView, text};
use synod_client::failure::{Failure, Outcome};
use synod_client::node::Node;
use synod_types::amount::{AmountError, GWEI, format_gwei, parse_amount};
use synod_types::claim::{CLAIM_GAS, Claim};
use synod_types::committee::COMMITTEE_ADDRESS;
use synod_types::rules::{Amendment, Setting};
use synod_types::{Gas, Height, U256};

use super::mutants::{Mutant, is_broken};
use super::name::Tag;
use crate::tokens::effect::applied_committee_change;

/// The gas used by a plain coin transfer.
pub const TRANSFER_GAS: u64 = 21_000;
/// The highest fee that the user may set, in wei per gas. Anything higher is rejected as a mistake, because a
/// plain transfer would cost more than 21 SYN.
const MOST_SENSIBLE_FEE: u128 = 1_000_000_000_000_000;
/// Limits the tip and the next base fee that an untrusted node may suggest. Each is capped at `CAP *
/// max(verified base fee, 1 gwei)`.
const CAP: u128 = 4;
/// A block height that no chain will reach. A `valid_until` at or above it is not a real expiry, but a random
/// salt that makes the transaction unique. Salted values stay below 2^53, so JavaScript represents them
/// exactly.
const UNREACHABLE_HEIGHT: u64 = 1 << 52;
/// The bound, in wei, on the random adjustment to a gas price that makes a transaction unique. It equals
/// 0.001 gwei.
const PRICE_SALT: u128 = 1_000_000;

/// The parts of [`Fees`] that the user has set.
#[derive(Debug, Clone, Default)]
pub struct FeeChoice {
    pub max_fee: Option<u128>,
    pub tip: Option<u128>,
    pub gas_limit: Option<u64>,
    pub valid_until: Option<u64>,
}

/// The terms on which a transaction executes: its fees, its expiry, and the name that it claims.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Fees {
    /// The maximum price per unit of gas, in wei, including the tip.
    #[serde(with = "text")]
    pub max_fee: u128,
    /// The tip per unit of gas, in wei.
    #[serde(with = "text")]
    pub max_tip: u128,
    /// The maximum amount of gas that the transaction may use.
    pub gas_limit: Gas,
    /// The height of the last block that may include the transaction.
    pub valid_until: Option<Height>,
    /// The claim of a named payment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub claim: Option<Claim>,
}

impl Fees {
    /// Mixes a random `salt` into the fees, so that two commands that make identical payments sign
    /// transactions with different ids.
    ///
    /// The salt is normally stored as a `valid_until` height that the chain will never reach. If that field
    /// is in use, or the account's transactions cannot expire, the salt slightly lowers the fee cap or the
    /// tip. It raises the fee cap only if neither can be lowered.
    #[must_use]
    pub fn salted(mut self, salt: u64, can_expire: bool, base_fee: u128) -> Self {
        if is_broken(Mutant::NoSalt) {
            return self;
        }
        let digits = u128::from(salt) % PRICE_SALT;
        if can_expire && self.valid_until.is_none() {
            self.valid_until = Some(Height(UNREACHABLE_HEIGHT + salt % UNREACHABLE_HEIGHT));
        } else if self.max_fee >= base_fee.saturating_add(PRICE_SALT) {
            self.max_fee -= digits;
            self.max_tip = self.max_tip.min(self.max_fee);
        } else if self.max_tip >= PRICE_SALT {
            self.max_tip -= digits;
        } else {
            self.max_fee = self.max_fee.saturating_add(digits);
        }
        self
    }

    /// Returns the gas limit that the same call needs with a claim. Earlier releases signed names without one.
    pub fn gas_limit_with_claim(&self) -> u64 {
        self.gas_limit.0.saturating_add(if self.claim.is_some() { 0 } else { CLAIM_GAS.0 })
    }

    pub(super) fn tag(&self) -> Option<Tag> {
        self.valid_until.and_then(Tag::from_height)
    }

    /// Returns the height of the last block that may include the transaction. Returns `None` if `valid_until`
    /// is unset, or holds an unreachable height that only serves to make the transaction unique.
    pub fn expiry(&self) -> Option<Height> {
        self.valid_until.filter(|height| height.0 < UNREACHABLE_HEIGHT)
    }

    /// Returns true if no block above `height` may include the transaction.
    pub fn has_expired_at(&self, height: Height) -> bool {
        self.expiry().is_some_and(|last| last <= height)
    }

    /// Returns true if both sets of fees have a random salt in `valid_until` instead of a real expiry, and
    /// are equal in all other fields.
    pub(super) fn differs_only_in_salt(&self, other: &Self) -> bool {
        let is_salted = |fees: &Self| fees.valid_until != fees.expiry();
        is_salted(self) && is_salted(other) && *self == Self { valid_until: self.valid_until, ..*other }
    }

    /// Returns the transaction's maximum total fee, in wei: the fee cap times the gas limit.
    pub fn max_total(&self) -> U256 {
        U256::from(self.max_fee).saturating_mul(U256::from(self.gas_limit.0))
    }

    /// Returns the transaction's maximum total fee in wei, or 0 on a network without fees. On such a network,
    /// a tiny fee cap only makes the transaction unique, and is not charged.
    pub fn max_total_at(&self, base_fee: u128) -> U256 {
        if base_fee == 0 && self.max_fee < PRICE_SALT { U256::ZERO } else { self.max_total() }
    }

    /// Returns the fees for a transaction that replaces a pending one with the fees `self`.
    ///
    /// The fee cap and the tip rise by an eighth (mempools require a tenth), and at least to the current
    /// prices in `offer`. On a network without fees, both are 0.
    pub fn raised_for_replacement(&self, offer: &Self) -> Self {
        if offer.max_fee == 0 {
            return Self { max_fee: 0, max_tip: 0, ..*self };
        }
        let eighth_more = |fee: u128| fee.saturating_add(fee / 8).saturating_add(1);
        let max_tip = eighth_more(self.max_tip).max(offer.max_tip);
        let max_fee = eighth_more(self.max_fee).max(offer.max_fee).max(max_tip);
        Self { max_fee, max_tip, ..*self }
    }
}

impl FeeChoice {
    /// Chooses a transaction's fees. The user's settings take precedence over the node's suggestions (`seen`)
    /// and the gas estimate (`needed`). Without a node, the user must set both the fee cap and the tip.
    ///
    /// # Errors
    /// Fails if the user's settings are incomplete, contradictory or implausible.
    pub fn decide(&self, seen: Option<&FeesView>, needed: u64) -> Outcome<Fees> {
        let missing = || {
            Failure::usage(codes::FEE_NEEDED, "the fees are missing, and there is no node to ask")
                .hint("add --max-fee 3gwei --tip 1gwei")
        };
        let suggested_tip = seen.map(|seen| seen.suggested_tip);
        let tip = self.tip.or(suggested_tip).ok_or_else(missing)?;
        let room = |seen: &FeesView| seen.next_base_fee.saturating_mul(2).saturating_add(tip);
        let max_fee = self.max_fee.or(seen.map(room)).ok_or_else(missing)?;
        let max_tip = if self.tip.is_none() { tip.min(max_fee) } else { tip };
        if max_tip > max_fee {
            let message = format!(
                "the tip of {} gwei is above the whole fee of {} gwei",
                format_gwei(U256::from(max_tip)),
                format_gwei(U256::from(max_fee))
            );
            return Err(Failure::usage(codes::TIP_ABOVE_FEE, message).hint("raise --max-fee or lower --tip"));
        }
        let given = self.max_fee.into_iter().chain(self.tip);
        if given.max().is_some_and(|fee| fee > MOST_SENSIBLE_FEE) {
            return Err(Failure::usage(
                codes::FEE_ABSURD,
                "a fee above 1000000gwei per unit of gas must be a mistake",
            )
            .hint("fees are per unit of gas, and usually a few gwei"));
        }
        let gas_limit = self.gas_limit.unwrap_or(needed);
        if gas_limit < TRANSFER_GAS {
            return Err(Failure::usage(
                codes::GAS_TOO_LOW,
                format!("the gas limit is too low: even a transfer uses {TRANSFER_GAS} gas"),
            ));
        }
        let valid_until = self.valid_until.map(Height);
        Ok(Fees { max_fee, max_tip, gas_limit: Gas(gas_limit), valid_until, claim: None })
    }

    /// Chooses the fees of a named payment, whose call alone needs `needed` gas.
    ///
    /// # Errors
    /// Fails like [`Self::decide`], and if the user's gas limit leaves too little for the claim.
    pub fn decide_for_name(&self, seen: &FeesView, needed: u64) -> Outcome<Fees> {
        let fees = self.decide(Some(seen), self.gas_limit_for_name(needed))?;
        let least = TRANSFER_GAS + CLAIM_GAS.0;
        if fees.gas_limit.0 < least {
            let message = format!(
                "the gas limit is too low: with a reference or a run, even a transfer uses {least} gas"
            );
            return Err(Failure::usage(codes::GAS_TOO_LOW, message));
        }
        Ok(fees)
    }

    /// Returns the gas limit of a named payment, whose call alone needs `needed` gas.
    pub fn gas_limit_for_name(&self, needed: u64) -> u64 {
        self.gas_limit.unwrap_or(needed.saturating_add(CLAIM_GAS.0))
    }
}

/// Generates the random number with which [`Fees::salted`] makes a transaction unique.
///
/// # Errors
/// Fails if the operating system cannot supply random numbers.
pub fn random_salt() -> Outcome<u64> {
    getrandom::u64().map_err(|error| {
        Failure::failed(codes::RANDOMNESS, format!("the system has no random numbers: {error}"))
    })
}

/// Fetches the node's fee suggestions. If the light client is active, they are capped at a multiple of the
/// verified base fee, so that the node cannot inflate them.
///
/// # Errors
/// Fails if the node does not respond.
pub fn fetch_suggested_fees(node: &Node) -> Outcome<FeesView> {
    let url = node.url();
    let reported = node.fees()?;
    let highest = reported.suggested_tip.max(reported.next_base_fee);
    if !node.verifies_responses() || highest <= CAP * GWEI {
        return Ok(reported);
    }
    let cap = proven_base_fee(node)?.max(GWEI).saturating_mul(CAP);
    if highest > cap {
        let [highest, cap] = [highest, cap].map(|wei| format_gwei(U256::from(wei)));
        node.warn(format!("the node at {url} suggests {highest} gwei per gas, which is capped at {cap} gwei; set the fees yourself to pay another price"));
    }
    Ok(FeesView {
        suggested_tip: reported.suggested_tip.min(cap),
        next_base_fee: reported.next_base_fee.min(cap),
        ..reported
    })
}

/// Returns the verified base fee of the newest certified block. A block that ends an epoch can raise the
/// chain's minimum base fee, in which case the result is at least the new minimum.
fn proven_base_fee(node: &Node) -> Outcome<u128> {
    let genesis_base_fee = || node.trusted_genesis().map_or(0, |genesis| genesis.base_fee);
    let Some(commitment) = node.proven_commitment()? else {
        return Ok(genesis_base_fee());
    };
    if commitment.next_committee.is_zero() {
        return Ok(commitment.base_fee);
    }
    let mut fee = commitment.base_fee.max(genesis_base_fee());
    let BlockTransactions::Full(all) =
        node.block(BlockReference::Height(commitment.height), true)?.transactions
    else {
        return Ok(fee);
    };
    let ids = Vec::from_iter(
        all.iter()
            .filter(|transaction| transaction.to == Some(COMMITTEE_ADDRESS))
            .map(|transaction| transaction.id),
    );
    for view in node.checked_transactions(&ids)? {
        for amendment in
            applied_committee_change(&view.value).iter().flat_map(|signed| signed.change.amendments())
        {
            if let Amendment::Set(Setting::BaseFeeFloor(floor)) = amendment {
                fee = fee.max(floor.into());
            }
        }
    }
    Ok(fee)
}

/// The reason why a text is not a fee per unit of gas.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum ParseFeeError {
    /// The text is a bare number.
    #[error("the unit is missing: write {0}gwei or {0}wei, per unit of gas")]
    MissingUnit(String),
    /// The text is not an amount.
    #[error(transparent)]
    Amount(#[from] AmountError),
    /// The fee does not fit into 128 bits.
    #[error("the fee is too large")]
    TooLarge,
}

/// Parses a fee per unit of gas, such as `3gwei`. The unit is required, because a bare number would mean
/// whole SYN, which is far too much for a gas price.
pub fn parse_fee(text: &str) -> Result<u128, ParseFeeError> {
    if text.ends_with(|last: char| last.is_ascii_digit()) {
        return Err(ParseFeeError::MissingUnit(text.to_owned()));
    }
    let wei = parse_amount(text)?;
    u128::try_from(wei).map_err(|_| ParseFeeError::TooLarge)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seen() -> FeesView {
        FeesView {
            base_fee: GWEI,
            next_base_fee: 2 * GWEI,
            suggested_tip: GWEI,
            gas_target_per_second: 50_000_000,
            fork: Default::default(),
            transaction_gas: None,
            height: Height(1),
        }
    }

    fn options() -> FeeChoice {
        FeeChoice::default()
    }

    #[test]
    fn the_default_fee_cap_allows_the_base_fee_to_double() {
        let fees = options().decide(Some(&seen()), TRANSFER_GAS).unwrap();
        assert_eq!((fees.max_fee, fees.max_tip), (5 * GWEI, GWEI));
        assert_eq!(fees.max_total(), U256::from(105_000 * GWEI));
        let low =
            FeeChoice { max_fee: Some(GWEI / 2), ..options() }.decide(Some(&seen()), TRANSFER_GAS).unwrap();
        assert_eq!((low.max_fee, low.max_tip), (GWEI / 2, GWEI / 2), "a suggested tip gives way");
    }

    #[test]
    fn contradictory_and_absurd_fee_options_are_rejected() {
        let code =
            |options: FeeChoice| options.decide(Some(&seen()), TRANSFER_GAS).unwrap_err().code().to_owned();
        assert_eq!(code(FeeChoice { max_fee: Some(1), tip: Some(2), ..options() }), "tip_above_fee");
        assert_eq!(code(FeeChoice { max_fee: Some(u128::MAX), ..options() }), "fee_absurd");
        assert_eq!(code(FeeChoice { gas_limit: Some(20_999), ..options() }), "gas_too_low");
        assert_eq!(options().decide(None, TRANSFER_GAS).unwrap_err().code(), "fee_needed");
        assert!(parse_fee("3").is_err() && parse_fee("x").is_err());
        assert_eq!(parse_fee("3gwei"), Ok(3 * GWEI));
    }

    #[test]
    fn different_salts_give_different_fees_within_the_users_limits() {
        let base_fee = seen().next_base_fee;
        for max_fee in [None, Some(base_fee), Some(9 * GWEI)] {
            for (valid_until, can_expire) in [(None, true), (Some(7), true), (None, false)] {
                let choice = FeeChoice { max_fee, valid_until, ..options() };
                let plain = choice.decide(Some(&seen()), TRANSFER_GAS).unwrap();
                let [one, other] = [5, u64::MAX].map(|salt| plain.salted(salt, can_expire, base_fee));
                assert_ne!(one, other);
                assert_eq!(other.expiry(), plain.valid_until);
                assert!(can_expire || other.valid_until.is_none());
                assert!(
                    (base_fee..=max_fee.unwrap_or(u128::MAX)).contains(&other.max_fee)
                        && other.max_tip <= plain.max_tip
                );
            }
        }
    }

    #[test]
    fn a_fee_bump_raises_cap_and_tip_by_at_least_ten_percent() {
        let offer = options().decide(Some(&seen()), TRANSFER_GAS).unwrap();
        for fee in [0, 1, 7, 9, 10, GWEI, 3 * GWEI + 1] {
            let old = Fees { max_fee: fee, max_tip: fee, ..offer };
            let new = old.raised_for_replacement(&offer);
            assert!(
                new.max_fee * 10 >= fee * 11 && new.max_tip * 10 >= fee * 11 && new.max_tip <= new.max_fee
            );
        }
    }
}
