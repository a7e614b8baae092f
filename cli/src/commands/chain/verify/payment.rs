//! Determines what a proven transaction paid, from its value and its ERC-20 `Transfer` events, and compares
//! the result with the payment that the user expects.

use std::fmt;

use serde::Serialize;
use synod_api::types::{LogView, ReceiptView, TransactionView, text};
use synod_types::address::format_address;
use synod_types::amount::parse_amount;
use synod_types::{Address, U256};

use super::recipient;
use crate::amount::Units;
use crate::commands::wallet::payment::verdict_of;
use crate::context::Context;
use crate::failure::{Exit, Failure, Outcome};
use crate::wallet::draft::{Wei, both};
use crate::wallet::effect::TRANSFER;
use crate::wallet::tokens::{known_decimals, number};

/// The selectors of ERC-20's `transfer` and `transferFrom`, with the position of the recipient among their arguments.
const TRANSFER_FUNCTIONS: [([u8; 4], usize); 2] =
    [([0xa9, 0x05, 0x9c, 0xbb], 0), ([0x23, 0xb8, 0x72, 0xdd], 1)];
/// The largest supported number of token decimals. 10^77 is the largest power of ten that fits in a `U256`.
const MOST_DECIMALS: usize = 77;

/// A transaction and its receipt, both proven to be in a block.
#[derive(Debug, Serialize)]
pub(super) struct ProvenPayment {
    id: String,
    transaction: TransactionView,
    receipt: ReceiptView,
    token_transfers: Vec<TokenTransfer>,
}

/// An ERC-20 `Transfer` event with a non-zero amount.
#[derive(Debug, Serialize)]
struct TokenTransfer {
    #[serde(with = "text::checksummed")]
    token: Address,
    #[serde(with = "text::checksummed")]
    from: Address,
    #[serde(with = "text::checksummed")]
    to: Address,
    #[serde(with = "text")]
    amount: U256,
}

/// The recipient, asset and amount that a payment must have, as given on the command line.
pub(super) struct Expected {
    pub(super) account: Option<Address>,
    /// True if the user requires a specific asset: `token`, or SYN if `token` is `None`.
    pub(super) names_asset: bool,
    pub(super) token: Option<Address>,
    pub(super) amount: Option<U256>,
}

impl ProvenPayment {
    pub(super) fn new(transaction: TransactionView, receipt: ReceiptView) -> Self {
        let token_transfers = receipt.logs.iter().filter_map(TokenTransfer::in_log).collect();
        Self { id: transaction.id.to_string(), transaction, receipt, token_transfers }
    }

    pub(super) fn has_token_transfers(&self) -> bool {
        !self.token_transfers.is_empty()
    }

    /// Checks the payment against `expected`, and describes any mismatch. An unsuccessful payment to the
    /// expected account passes this check, so that [`Self::verdict`] can report why it failed.
    pub(super) fn check(&self, expected: &Expected) -> Result<(), String> {
        let called = self.transaction.to;
        let is_addressed = expected.account.is_none() || expected.account == called;
        if self.verdict().is_err() && (is_addressed || expected.account == self.intended_recipient()) {
            return Ok(());
        }
        let Some(account) = expected.account else {
            let moves_asset = match expected.token {
                Some(token) => self.token_transfers.iter().any(|transfer| transfer.token == token),
                None => !expected.names_asset || !self.transaction.value.is_zero(),
            };
            return if moves_asset {
                Ok(())
            } else {
                Err(format!("it shows no payment of {}", asset_name(expected.token)))
            };
        };
        let name = format_address(&account);
        if !expected.names_asset {
            let mut incoming = self.token_transfers.iter().filter(|transfer| transfer.to == account);
            if is_addressed
                || incoming.any(|transfer| !self.received(account, Some(transfer.token)).is_zero())
            {
                return Ok(());
            }
            return Err(format!(
                "it is about {}, not about {name}",
                recipient(self.intended_recipient().or(called))
            ));
        }
        let received = self.received(account, expected.token);
        match (expected.amount, expected.token) {
            _ if received.is_zero() => {
                Err(format!("it shows no payment of {} to {name}", asset_name(expected.token)))
            }
            (Some(amount), None) if amount != received => {
                Err(format!("{name} received {}, not {}", Wei(received), Wei(amount)))
            }
            (Some(amount), Some(_)) if amount != received => {
                Err(format!("{name} received {received} of the token's smallest unit, not {amount}"))
            }
            _ => Ok(()),
        }
    }

    /// Returns an error if the transaction failed, or if a token transfer emitted no matching `Transfer`
    /// event.
    pub(super) fn verdict(&self) -> Outcome<()> {
        verdict_of(&self.receipt)?;
        let Some(to) = self.intended_recipient() else { return Ok(()) };
        // ERC-721 uses the same selector and event name, but its event has a fourth topic.
        let is_nft_event = |log: &LogView| matches!(log.topics[..], [TRANSFER, _, _, _]);
        let has_event = self
            .token_transfers
            .iter()
            .any(|transfer| Some(transfer.token) == self.transaction.to && transfer.to == to);
        if has_event || self.receipt.logs.iter().any(is_nft_event) {
            return Ok(());
        }
        if number(&self.receipt.output) == Some(U256::ZERO) {
            let message =
                "the token returned false and reports no transfer to the recipient, so this is not a payment";
            return Err(Failure::new(Exit::Refused, "transaction_failed", message));
        }
        let message =
            "the token reports no transfer to the recipient, so the proof does not show that tokens arrived";
        Err(Failure::new(Exit::Indeterminate, "outcome_unclear", message)
            .hint("check the recipient's balance at your own node"))
    }

    /// Returns the recipient argument if the transaction calls `transfer` or `transferFrom`. Trailing call
    /// data is ignored, as token contracts also ignore it.
    fn intended_recipient(&self) -> Option<Address> {
        TRANSFER_FUNCTIONS.iter().find_map(|(selector, position)| {
            let arguments = self.transaction.data.strip_prefix(selector)?;
            Some(Address::from_slice(&arguments.chunks_exact(32).nth(*position)?[12..]))
        })
    }

    /// Returns the net amount of `token` (or of SYN, for `None`) that `account` received. Outgoing token
    /// transfers are subtracted, because some tokens charge the recipient a fee.
    fn received(&self, account: Address, token: Option<Address>) -> U256 {
        let Some(token) = token else {
            return if self.transaction.to == Some(account) { self.transaction.value } else { U256::ZERO };
        };
        let sum = |side: fn(&TokenTransfer) -> Address| {
            let transfers = self
                .token_transfers
                .iter()
                .filter(|transfer| transfer.token == token && side(transfer) == account);
            transfers.map(|transfer| transfer.amount).fold(U256::ZERO, U256::saturating_add)
        };
        sum(|transfer| transfer.to).saturating_sub(sum(|transfer| transfer.from))
    }
}

impl TokenTransfer {
    fn in_log(log: &LogView) -> Option<Self> {
        let [TRANSFER, from, to] = log.topics[..] else { return None };
        let amount = number(&log.data).filter(|amount| !amount.is_zero())?;
        Some(Self { token: log.address, from: Address::from_word(from), to: Address::from_word(to), amount })
    }
}

/// Parses `--amount` into the asset's smallest unit. A payment proof does not state how many decimals a token
/// has. That number is taken from the amount's exponent, as in `12.5e18`, or else from the wallet's records.
pub(super) fn parse_expected_amount(context: &Context, text: &str, token: Option<Address>) -> Outcome<U256> {
    let Some(token) = token else {
        return parse_amount(text).map_err(|error| Failure::usage("bad_amount", error.to_string()));
    };
    let bad_amount = |problem: String| {
        Failure::usage("bad_amount", problem).hint("give the decimals as an exponent: 12.5e18 for 12.5 tokens with 18 decimals, 500e0 for 500 of the smallest unit")
    };
    let (digits, decimals) = match text.trim().split_once(['e', 'E']) {
        Some((digits, exponent)) => (digits, exponent.parse().ok()),
        None => (text, known_decimals(&context.home()?, token)),
    };
    let decimals = decimals.filter(|decimals| *decimals <= MOST_DECIMALS);
    let decimals = decimals.ok_or_else(|| {
        bad_amount("the token's decimals are unknown, and a proof does not show them".to_owned())
    })?;
    Units::named(std::iter::once("tokens".to_owned()), decimals).read(digits).map_err(bad_amount)
}

fn asset_name(token: Option<Address>) -> String {
    token.map_or_else(|| "SYN".to_owned(), |token| format!("the token {}", format_address(&token)))
}

impl fmt::Display for ProvenPayment {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (mark, verb) = match self.verdict().map_err(|failure| failure.exit()) {
            Ok(()) => ("✓", "paid"),
            Err(Exit::Refused) => ("✗", "FAILED to pay"),
            Err(_) => ("?", "tried to pay"),
        };
        let from = format_address(&self.transaction.sender);
        let called = recipient(self.transaction.to);
        match self.intended_recipient().filter(|_| self.transaction.value.is_zero()) {
            Some(to) => {
                writeln!(formatter, "{mark} {from} {verb} {} in the token {called}", format_address(&to))?;
            }
            None => writeln!(formatter, "{mark} {from} {verb} {} to {called}", both(self.transaction.value))?,
        }
        for TokenTransfer { token, to, amount, .. } in &self.token_transfers {
            writeln!(
                formatter,
                "  the token {} reports that {} received {amount} of its smallest unit",
                format_address(token),
                format_address(to)
            )?;
        }
        writeln!(formatter, "  in transaction {}, for a fee of {}", self.id, Wei(self.receipt.fee))
    }
}
