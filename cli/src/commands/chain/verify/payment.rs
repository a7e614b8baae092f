//! Parses the amount that a proven payment must have, and prints the payment.

use std::fmt;

use synod_api::codes;
use synod_client::TokenTransfer;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_client::proof_file::payment::{ProvenPayment, describe_recipient};
use synod_types::address::format_address;
use synod_types::amount::parse_amount;
use synod_types::{Address, U256};
use synod_wallet::payments::draft::{Wei, format_syn_and_wei};
use synod_wallet::tokens::known_decimals;

use crate::amount::Units;
use crate::context::Context;

/// The largest supported number of token decimals. 10^77 is the largest power of ten that fits in a `U256`.
const MOST_DECIMALS: usize = 77;

/// Parses `--amount` into the asset's smallest unit. A payment proof does not state how many decimals a token
/// has. That number is taken from the amount's exponent, as in `12.5e18`, or else from the wallet's records.
pub(super) fn parse_expected_amount(context: &Context, text: &str, token: Option<Address>) -> Outcome<U256> {
    let Some(token) = token else {
        return parse_amount(text).map_err(|error| Failure::usage(codes::BAD_AMOUNT, error.to_string()));
    };
    let bad_amount = |problem: String| {
        Failure::usage(codes::BAD_AMOUNT, problem).hint("give the decimals as an exponent: 12.5e18 for 12.5 tokens with 18 decimals, 500e0 for 500 of the smallest unit")
    };
    let (digits, decimals) = match text.trim().split_once(['e', 'E']) {
        Some((digits, exponent)) => (digits, exponent.parse().ok()),
        None => (text, known_decimals(&context.home()?, token)),
    };
    let decimals = decimals.filter(|decimals| *decimals <= MOST_DECIMALS);
    let decimals = decimals.ok_or_else(|| {
        bad_amount("the token's decimals are unknown, and a proof does not show them".to_owned())
    })?;
    Units::named(std::iter::once("tokens".to_owned()), decimals)
        .read(digits)
        .map_err(|error| bad_amount(error.to_string()))
}

pub(super) fn write_payment(payment: &ProvenPayment, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
    let (mark, verb) = match payment.require_success().map_err(|failure| failure.exit()) {
        Ok(()) => ("✓", "paid"),
        Err(Exit::Refused) => ("✗", "FAILED to pay"),
        Err(_) => ("?", "tried to pay"),
    };
    let from = format_address(&payment.transaction.sender);
    let called = describe_recipient(payment.transaction.to);
    let token_recipient =
        if payment.transaction.value.is_zero() { payment.intended_recipient() } else { None };
    match token_recipient {
        Some(to) => {
            writeln!(formatter, "{mark} {from} {verb} {} in the token {called}", format_address(&to))?;
        }
        None => writeln!(
            formatter,
            "{mark} {from} {verb} {} to {called}",
            format_syn_and_wei(payment.transaction.value)
        )?,
    }
    for TokenTransfer { token, to, amount, .. } in &payment.token_transfers {
        writeln!(
            formatter,
            "  the token {} reports that {} received {amount} of its smallest unit",
            format_address(token),
            format_address(to)
        )?;
    }
    writeln!(formatter, "  in transaction {}, for a fee of {}", payment.id, Wei(payment.receipt.fee))
}
