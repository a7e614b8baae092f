//! The thing that a payment moves: the coin, or a token.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use synod_api::types::text;
use synod_client::failure::Outcome;
use synod_types::amount::format_syn;
use synod_types::{Address, Bytes, U256};

use crate::session::Session;
use crate::text::amount::{Units, decimal};
use crate::tokens::{Token, TokenAmount};

/// A payment, as lists are compared by it. Notes and the order of rows do not count.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Transfer {
    /// The token's contract; `None` for the coin.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token: Option<Address>,
    /// The recipient.
    pub to: Address,
    /// The amount, in the smallest unit.
    #[serde(with = "text")]
    pub amount: U256,
}

/// The coin, or a token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Asset {
    /// SYN.
    Coin,
    /// An ERC-20 token.
    Token(Token),
}

impl Asset {
    /// The token that `--token` names; without the flag, the coin.
    ///
    /// # Errors
    /// As [`Token::named`].
    pub fn named(session: &Session, token: Option<&str>) -> Outcome<Self> {
        token.map_or(Ok(Self::Coin), |text| Token::named(session, text).map(Self::Token))
    }

    /// The token, unless it is the coin.
    pub fn token(&self) -> Option<&Token> {
        match self {
            Self::Coin => None,
            Self::Token(token) => Some(token),
        }
    }

    /// The units in which the user may write its amounts.
    pub fn units(&self) -> Units {
        self.token().map_or_else(Units::of_coin, Token::units)
    }

    /// An amount in the smallest unit as a number of whole ones: `12.5`.
    pub fn number(&self, amount: U256) -> String {
        self.token().map_or_else(|| format_syn(amount), |token| decimal(amount, token.decimals))
    }

    /// The same with its unit: `12.5 SYN`, `12.5 GLD (gold)`.
    pub fn told(&self, amount: U256) -> String {
        self.token().map_or_else(|| format!("{} SYN", format_syn(amount)), |token| token.told(amount))
    }
}

/// The coin and some tokens, by their contracts.
#[derive(Debug)]
pub struct Assets(BTreeMap<Option<Address>, Asset>);

/// A sum for each asset, by its contract. The coin comes first.
pub type Sums = BTreeMap<Option<Address>, U256>;

impl Assets {
    pub fn new(tokens: impl IntoIterator<Item = Token>) -> Self {
        let tokens = tokens.into_iter().map(|token| (Some(token.contract.address), Asset::Token(token)));
        Self(tokens.chain([(None, Asset::Coin)]).collect())
    }

    /// One of them.
    pub fn of(&self, token: Option<Address>) -> &Asset {
        &self.0[&token]
    }

    /// `12.5 SYN and 3 GLD (gold)`.
    pub fn told(&self, sums: &Sums) -> String {
        let each = Vec::from_iter(sums.iter().map(|(token, sum)| self.of(*token).told(*sum)));
        if each.is_empty() { "nothing".to_owned() } else { each.join(" and ") }
    }

    /// The same for programs.
    pub fn totals(&self, sums: &Sums) -> Vec<Total> {
        let total = |(token, sum): (&Option<Address>, &U256)| Total {
            token: self.of(*token).token().map(|token| token.amount(*sum)),
            amount: sum.to_string(),
        };
        sums.iter().map(total).collect()
    }
}

/// The sum in one asset, for `--json`.
#[derive(Debug, serde::Serialize)]
pub struct Total {
    /// `None` for the coin.
    token: Option<TokenAmount>,
    amount: String,
}

/// Adds up payments.
pub fn sums(transfers: impl Iterator<Item = Transfer>) -> Sums {
    let mut sums = Sums::new();
    for Transfer { token, amount, .. } in transfers {
        let sum = sums.entry(token).or_default();
        *sum = sum.saturating_add(amount);
    }
    sums
}

/// The recipient, the value and the data of the transaction that pays `amount` of a token, or of the coin, to `to`.
pub fn call(token: Option<Address>, to: Address, amount: U256) -> (Address, U256, Bytes) {
    match token {
        Some(token) => (token, U256::ZERO, Token::transfer(to, amount)),
        None => (to, amount, Bytes::new()),
    }
}
