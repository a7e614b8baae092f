//! Defines the assets that a payment can transfer, which are SYN and ERC-20 tokens, and sums payments by
//! asset.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use synod_api::types::text;
use synod_client::failure::Outcome;
use synod_types::amount::format_syn;
use synod_types::{Address, Bytes, U256};

use crate::session::Session;
use crate::text::amount::{Units, decimal};
use crate::tokens::{Token, TokenAmount};

/// The asset, recipient and amount of a payment. Rows of payment lists are compared by these fields alone,
/// ignoring notes and row order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Transfer {
    /// The token's contract address, or `None` for SYN.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token: Option<Address>,
    /// The address of the payment's recipient.
    pub to: Address,
    /// The amount to pay, in the asset's smallest unit.
    #[serde(with = "text")]
    pub amount: U256,
}

/// The currency of a payment: the native coin or an ERC-20 token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Asset {
    /// The native coin, SYN.
    Coin,
    /// An ERC-20 token.
    Token(Token),
}

impl Asset {
    /// Resolves the value of `--token` to a token, or returns the native coin if there is none.
    ///
    /// # Errors
    /// Fails if [`Token::named`] fails.
    pub fn named(session: &Session, token: Option<&str>) -> Outcome<Self> {
        token.map_or(Ok(Self::Coin), |text| Token::named(session, text).map(Self::Token))
    }

    /// Returns the token, or `None` for the native coin.
    pub fn token(&self) -> Option<&Token> {
        match self {
            Self::Coin => None,
            Self::Token(token) => Some(token),
        }
    }

    /// Returns the units in which the user may write amounts of this asset.
    pub fn units(&self) -> Units {
        self.token().map_or_else(Units::of_coin, Token::units)
    }

    /// Formats an amount, given in the smallest unit, as a decimal number such as `12.5`.
    pub fn format_without_unit(&self, amount: U256) -> String {
        self.token().map_or_else(|| format_syn(amount), |token| decimal(amount, token.decimals))
    }

    /// Formats an amount with its unit, such as `12.5 SYN` or `12.5 GLD (gold)`.
    pub fn format_amount(&self, amount: U256) -> String {
        self.token()
            .map_or_else(|| format!("{} SYN", format_syn(amount)), |token| token.format_amount(amount))
    }
}

/// A set of assets, keyed by token contract address. The native coin is always present under `None`.
#[derive(Debug)]
pub struct Assets(BTreeMap<Option<Address>, Asset>);

/// A total for each asset, keyed by token contract address. The native coin has the key `None` and sorts
/// first.
pub type Sums = BTreeMap<Option<Address>, U256>;

impl Assets {
    pub fn new(tokens: impl IntoIterator<Item = Token>) -> Self {
        let tokens = tokens.into_iter().map(|token| (Some(token.contract.address), Asset::Token(token)));
        Self(tokens.chain([(None, Asset::Coin)]).collect())
    }

    /// Returns the asset with the contract address `token`, or the native coin for `None`. The token must be
    /// in the set.
    pub fn of(&self, token: Option<Address>) -> &Asset {
        &self.0[&token]
    }

    /// Formats the totals as text, such as `12.5 SYN and 3 GLD (gold)`.
    pub fn format_sums(&self, sums: &Sums) -> String {
        let each = Vec::from_iter(sums.iter().map(|(token, sum)| self.of(*token).format_amount(*sum)));
        if each.is_empty() { "nothing".to_owned() } else { each.join(" and ") }
    }

    /// Converts the totals to their JSON representation.
    pub fn totals(&self, sums: &Sums) -> Vec<Total> {
        let total = |(token, sum): (&Option<Address>, &U256)| Total {
            token: self.of(*token).token().map(|token| token.amount_with_metadata(*sum)),
            amount: sum.to_string(),
        };
        sums.iter().map(total).collect()
    }
}

/// The total amount of one asset, as shown in the JSON output.
#[derive(Debug, serde::Serialize)]
pub struct Total {
    /// The token's details, or `None` if the total is in SYN.
    token: Option<TokenAmount>,
    amount: String,
}

/// Sums the amounts of the transfers for each asset.
pub fn sum_by_asset(transfers: impl Iterator<Item = Transfer>) -> Sums {
    let mut sums = Sums::new();
    for Transfer { token, amount, .. } in transfers {
        let sum = sums.entry(token).or_default();
        *sum = sum.saturating_add(amount);
    }
    sums
}

/// Returns the destination, value and call data of a transaction that pays `amount` of `token` (or SYN, for
/// `None`) to `to`.
pub fn call(token: Option<Address>, to: Address, amount: U256) -> (Address, U256, Bytes) {
    match token {
        Some(token) => (token, U256::ZERO, Token::encode_transfer(to, amount)),
        None => (to, amount, Bytes::new()),
    }
}
