//! Provides the clap parsers and help texts for the values of `--wait`, `--kind` and `--decimal`, and the
//! parser of transaction ids.

use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use synod_types::TransactionId;
use synod_wallet::keys::mnemonic::Kind;
use synod_wallet::names::trim_pasted;
use synod_wallet::payments::engine::Wait;
use synod_wallet::tables::Mark;

pub(crate) fn wait_parser() -> impl TypedValueParser<Value = Wait> {
    one_of([Wait::Submitted, Wait::Included, Wait::Final], |wait| match wait {
        Wait::Submitted => {
            PossibleValue::new("submitted").help("Wait until a node has accepted the transaction")
        }
        Wait::Included => PossibleValue::new("included").help("Wait until the transaction is in a block"),
        Wait::Final => {
            PossibleValue::new("final").help("Wait until the block is final, or settled under proof of work")
        }
    })
}

pub(crate) fn account_kind_parser() -> impl TypedValueParser<Value = Kind> {
    one_of([Kind::Native, Kind::Ethereum], |kind| match kind {
        Kind::Native => {
            PossibleValue::new("native").help("Native Synod account with an ed25519 key (m/44'/501'/INDEX')")
        }
        Kind::Ethereum => PossibleValue::new("ethereum")
            .help("Ethereum account with a secp256k1 key, as in MetaMask (m/44'/60'/0'/0/INDEX)"),
    })
}

pub(crate) fn decimal_mark_parser() -> impl TypedValueParser<Value = Mark> {
    one_of([Mark::Point, Mark::Comma], |mark| match mark {
        Mark::Point => PossibleValue::new("point").alias(".").help("1,234.50"),
        Mark::Comma => PossibleValue::new("comma").alias(",").help("1.234,50"),
    })
}

/// Parses a transaction id.
///
/// # Errors
/// Fails unless the text is `0x` followed by 64 hex digits.
pub(crate) fn parse_id(text: &str) -> Result<TransactionId, String> {
    let text = &trim_pasted(text);
    let digits = text.strip_prefix("0x").filter(|digits| digits.len() == 64);
    digits
        .and_then(|_| text.parse().ok())
        .ok_or_else(|| "a transaction id must be 0x followed by 64 hex digits".to_owned())
}

fn one_of<T: Copy + Send + Sync + 'static, const N: usize>(
    all: [T; N],
    word: fn(T) -> PossibleValue,
) -> impl TypedValueParser<Value = T> {
    PossibleValuesParser::new(all.map(word)).map(move |text| {
        all.into_iter()
            .find(|value| word(*value).matches(&text, true))
            .expect("clap has already validated the value")
    })
}
