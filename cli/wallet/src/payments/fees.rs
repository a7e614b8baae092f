//! The fees of a transaction: sensible defaults, and flags to change them.
//!
//! The default tip is the one that the node suggests. The default maximum fee leaves room for the base fee to double
//! before a block includes the transaction; only the actual fee is charged. Under a committee the node's figures are capped,
//! because the tip goes to a member.

use serde::{Deserialize, Serialize};
use synod_api::types::{BlockReference, BlockTransactions, FeesView, text};
use synod_client::failure::{Failure, Outcome};
use synod_client::node::Node;
use synod_types::amount::{GWEI, format_gwei, parse_amount};
use synod_types::committee::COMMITTEE_ADDRESS;
use synod_types::rules::{Amendment, Setting};
use synod_types::{Gas, Height, U256};

use super::mutants::{Mutant, is_broken};
use crate::tokens::effect::change_made_by;

/// The gas of a plain transfer.
pub const TRANSFER_GAS: u64 = 21_000;
/// A higher fee per unit of gas is refused as a mistake: a transfer would cost more than 21 SYN.
const MOST_SENSIBLE_FEE: u128 = 1_000_000_000_000_000;
/// The suggested tip and next base fee are each at most this many times the proven base fee, or one gwei if that is more.
const CAP: u128 = 4;
/// No chain reaches this height, so a `valid_until` from here on is a salt. Twice this value is still exact in JavaScript.
const UNREACHABLE_HEIGHT: u64 = 1 << 52;
/// A salt changes a price by less than this many wei, which is a thousandth of a gwei.
const PRICE_SALT: u128 = 1_000_000;

/// The parts of [`Fees`] that the user has set.
#[derive(Debug, Clone, Default)]
pub struct FeeChoice {
    pub max_fee: Option<u128>,
    pub tip: Option<u128>,
    pub gas_limit: Option<u64>,
    pub valid_until: Option<u64>,
}

/// The fees that a transaction will carry.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Fees {
    /// The most to pay per unit of gas, in wei, tip included.
    #[serde(with = "text")]
    pub max_fee: u128,
    /// The tip per unit of gas, in wei.
    #[serde(with = "text")]
    pub max_tip: u128,
    /// The most gas.
    pub gas_limit: Gas,
    /// The last height at which a block may include it.
    pub valid_until: Option<Height>,
}

impl Fees {
    /// Makes the transactions with these fees differ from all that another command signs.
    ///
    /// The salt goes into an unreachable `valid_until`. If that field is in use, or the account's transactions cannot expire, the
    /// salt lowers the last digits of a price. It raises the fee cap only if neither price can be lowered.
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

    /// The last height at which a block may include the transaction, unless that height is only a salt.
    pub fn expiry(&self) -> Option<Height> {
        self.valid_until.filter(|height| height.0 < UNREACHABLE_HEIGHT)
    }

    /// Whether no block above `height` may include the transaction.
    pub fn has_expired_at(&self, height: Height) -> bool {
        self.expiry().is_some_and(|last| last <= height)
    }

    /// Whether both make the same offer, and have a salt in `valid_until`.
    pub(super) fn differs_only_in_salt(&self, other: &Self) -> bool {
        let is_salted = |fees: &Self| fees.valid_until != fees.expiry();
        is_salted(self) && is_salted(other) && *self == Self { valid_until: self.valid_until, ..*other }
    }

    /// The most that the whole transaction can cost in fees, in wei.
    pub fn most(&self) -> U256 {
        U256::from(self.max_fee).saturating_mul(U256::from(self.gas_limit.0))
    }

    /// As [`Self::most`], but 0 on a network without fees, where a fee cap is only a salt.
    pub fn most_at(&self, base_fee: u128) -> U256 {
        if base_fee == 0 && self.max_fee < PRICE_SALT { U256::ZERO } else { self.most() }
    }

    /// The lowest fees that replace a transaction with these: an eighth more (pools demand a tenth), and at least as
    /// much as a new transaction would offer now. On a network without fees, that is 0 again.
    pub fn raised(&self, offer: &Self) -> Self {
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
    /// The fees to offer, from the flags and from the node's figures (`seen`), for `needed` gas unless a flag sets
    /// another limit. Without a node, the flags must give both fees.
    ///
    /// # Errors
    /// When the flags contradict each other or look like a mistake.
    pub fn decide(&self, seen: Option<&FeesView>, needed: u64) -> Outcome<Fees> {
        let missing = || {
            Failure::usage("fee_needed", "the fees are missing, and there is no node to ask")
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
            return Err(Failure::usage("tip_above_fee", message).hint("raise --max-fee or lower --tip"));
        }
        let given = self.max_fee.into_iter().chain(self.tip);
        if given.max().is_some_and(|fee| fee > MOST_SENSIBLE_FEE) {
            return Err(Failure::usage(
                "fee_absurd",
                "a fee above 1000000gwei per unit of gas must be a mistake",
            )
            .hint("fees are per unit of gas, and usually a few gwei"));
        }
        let gas_limit = self.gas_limit.unwrap_or(needed);
        if gas_limit < TRANSFER_GAS {
            return Err(Failure::usage(
                "gas_too_low",
                format!("the gas limit is too low: even a transfer uses {TRANSFER_GAS} gas"),
            ));
        }
        let valid_until = self.valid_until.map(Height);
        Ok(Fees { max_fee, max_tip, gas_limit: Gas(gas_limit), valid_until })
    }
}

/// A new salt for [`Fees::salted`].
///
/// # Errors
/// When the system has no randomness.
pub fn random_salt() -> Outcome<u64> {
    getrandom::u64()
        .map_err(|error| Failure::failed("randomness", format!("the system has no random numbers: {error}")))
}

/// The node's figures, capped.
///
/// # Errors
/// When the node does not answer.
pub fn suggested(node: &Node) -> Outcome<FeesView> {
    let url = node.url();
    let said = node.fees()?;
    let highest = said.suggested_tip.max(said.next_base_fee);
    if !node.checks_answers() || highest <= CAP * GWEI {
        return Ok(said);
    }
    let cap = proven_base_fee(node)?.max(GWEI).saturating_mul(CAP);
    if highest > cap {
        let [highest, cap] = [highest, cap].map(|wei| format_gwei(U256::from(wei)));
        node.warn(format!("the node at {url} suggests {highest} gwei per gas, which is capped at {cap} gwei; set the fees yourself to pay another price"));
    }
    Ok(FeesView {
        suggested_tip: said.suggested_tip.min(cap),
        next_base_fee: said.next_base_fee.min(cap),
        ..said
    })
}

/// The base fee of the newest certified block. If that ends an epoch, a higher floor may hold from the next block on.
fn proven_base_fee(node: &Node) -> Outcome<u128> {
    let Some(commitment) = node.proven_commitment()? else {
        return Ok(node.first_base_fee().unwrap_or_default());
    };
    if commitment.next_committee.is_zero() {
        return Ok(commitment.base_fee);
    }
    let mut fee = commitment.base_fee.max(node.first_base_fee().unwrap_or_default());
    let BlockTransactions::Full(all) =
        node.block(BlockReference::Height(commitment.height), true)?.transactions
    else {
        return Ok(fee);
    };
    let ids = Vec::from_iter(all.iter().filter(|one| one.to == Some(COMMITTEE_ADDRESS)).map(|one| one.id));
    for view in node.checked_transactions(&ids)? {
        for amendment in change_made_by(&view.value).iter().flat_map(|signed| signed.change.amendments()) {
            if let Amendment::Set(Setting::BaseFeeFloor(floor)) = amendment {
                fee = fee.max(floor.into());
            }
        }
    }
    Ok(fee)
}

/// Reads a fee per unit of gas. A number without a unit would be SYN, which cannot be meant here.
pub fn parse_fee(text: &str) -> Result<u128, String> {
    if text.ends_with(|last: char| last.is_ascii_digit()) {
        return Err(format!("the unit is missing: write {text}gwei or {text}wei, per unit of gas"));
    }
    let wei = parse_amount(text).map_err(|error| error.to_string())?;
    u128::try_from(wei).map_err(|_| "the fee is too large".to_owned())
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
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
    fn the_defaults_leave_room_for_the_base_fee_to_double() {
        let fees = options().decide(Some(&seen()), TRANSFER_GAS).unwrap();
        assert_eq!((fees.max_fee, fees.max_tip), (5 * GWEI, GWEI));
        assert_eq!(fees.most(), U256::from(105_000 * GWEI));
        let low =
            FeeChoice { max_fee: Some(GWEI / 2), ..options() }.decide(Some(&seen()), TRANSFER_GAS).unwrap();
        assert_eq!((low.max_fee, low.max_tip), (GWEI / 2, GWEI / 2), "a suggested tip gives way");
    }

    #[test]
    fn contradictions_and_slips_are_refused() {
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
    fn a_salt_changes_any_transaction_and_keeps_the_users_limits() {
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
    fn a_raise_is_always_enough_to_replace() {
        let offer = options().decide(Some(&seen()), TRANSFER_GAS).unwrap();
        for fee in [0, 1, 7, 9, 10, GWEI, 3 * GWEI + 1] {
            let old = Fees { max_fee: fee, max_tip: fee, ..offer };
            let new = old.raised(&offer);
            assert!(
                new.max_fee * 10 >= fee * 11 && new.max_tip * 10 >= fee * 11 && new.max_tip <= new.max_fee
            );
        }
    }
}
