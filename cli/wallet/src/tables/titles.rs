//! The meaning of the titles in a header.

use super::records::Record;
use crate::names::as_meant;
use crate::text::amount::Units;

/// The titles of the recipients' column, in the order of preference.
const RECIPIENTS: &[&str] =
    &["to", "address", "recipient", "to address", "recipient address", "wallet address"];
/// Those of other tools. They count only where the ones above are absent.
const RECEIVERS: &[&str] = &["receiver", "wallet", "receiver address"];
/// Words that may stand beside `amount`, and are no unit. Every other word is taken for one.
const PLAIN_WORDS: &str = "amount value a approved at be bonus claim claimed due final for gross in invoice invoiced month \
    monthly net of open outstanding owed owing paid pay payable payment payout per refund requested reward salary send sent \
    the this to total transfer transferred q1 q2 q3 q4 january february march april may june july august \
    september october november december jan feb mar apr jun jul aug sep oct nov dec earned receive required";
/// A title that contains one of these may name an asset.
const ASSET_STEMS: &str =
    "token asset currenc symbol ticker denom erc20 währung waehrung devise moneda moeda valuta";
/// So may one with such a word, unless another word gives it another sense, as in `business unit`.
const ASSET_WORDS: &str =
    "unit units uom einheit coin coins crypto ccy cur curr contract contractaddress mint in sym with";
const ASSET_DETAILS: &str = "address addr name code type measure smart account";

/// What a column holds, beside the recipients and the amounts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    /// `native`, `erc20` or `nft`, as in Safe's files.
    Standard,
    /// A token's address; nothing for the coin.
    Contract,
    /// A unit, or a token's name or address.
    Asset,
    /// Perhaps one of these, as in `fee currency`. It can refuse a row, but never selects its asset.
    Doubtful,
    /// The decimal places of the row's asset.
    Decimals,
    /// The number of an NFT.
    Nft,
    /// The note.
    Note,
    /// Anything else.
    Ignored,
}

/// The titles of a row, each as words in lower case.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Titles(Vec<String>);

impl Titles {
    pub(super) fn of(row: &Record) -> Self {
        let title = |cell| words(&as_meant(cell).to_lowercase()).collect::<Vec<_>>().join(" ");
        Self(row.cells().take(row.filled_width()).map(title).collect())
    }

    /// `None` if the row is no header. Of several rows, that with the lowest rank is the header.
    pub(super) fn rank(&self) -> Option<usize> {
        // With the wrong separator, a cell holds several titles.
        let is_one = |column: &usize| !self.0[*column].contains([';', ',']);
        let to = &self.0[*self.recipients().first()?];
        let amount = &self.0[self.amounts().into_iter().find(is_one)?];
        Some(usize::from(RECEIVERS.contains(&to.as_str()) || !amount.starts_with("amount")))
    }

    /// The columns that may hold the recipients, the likeliest first.
    pub(super) fn recipients(&self) -> Vec<usize> {
        let titled = |names: &[&str]| {
            Vec::from_iter(names.iter().flat_map(|name| self.columns(|title| title == *name)))
        };
        [RECIPIENTS, RECEIVERS].into_iter().map(titled).find(|found| !found.is_empty()).unwrap_or_default()
    }

    /// The columns that may hold the amounts.
    pub(super) fn amounts(&self) -> Vec<usize> {
        let tests: [fn(&str) -> bool; 4] = [
            |title| title == "amount",
            |title| title.starts_with("amount "),
            // Neither `tax amount` nor `value` beats the other.
            |title| has(title, "amount") || title == "value",
            |title| title.starts_with("value ") && !has(title, "date"),
        ];
        tests.into_iter().map(|test| self.columns(test)).find(|found| !found.is_empty()).unwrap_or_default()
    }

    /// Another column that may hold the amounts just as well, if theirs has a vague title such as `value`.
    pub(super) fn rival_of(&self, amount: usize, own: &Units) -> Option<usize> {
        let is_rival = |title: &str| {
            !title.is_empty() && (own.places(title).is_some() || has("quantity qty salary payout net", title))
        };
        self.columns(is_rival).first().copied().filter(|_| !self.0[amount].starts_with("amount"))
    }

    /// The role of any other column.
    pub(super) fn role(&self, column: usize) -> Role {
        let title = self.0.get(column).map_or("", String::as_str);
        let is_known = |word| [ASSET_WORDS, ASSET_DETAILS, PLAIN_WORDS].iter().any(|list| has(list, word));
        let has_stem = |text: &str| ASSET_STEMS.split(' ').any(|stem| text.contains(stem));
        match title.replace(' ', "").as_str() {
            "note" | "notes" => Role::Note,
            "tokentype" | "assettype" | "tokenstandard" => Role::Standard,
            "tokenaddress" => Role::Contract,
            "decimals" | "tokendecimals" => Role::Decimals,
            "tokenid" | "nft" | "nftid" => Role::Nft,
            "contracttype" => Role::Ignored,
            "coinid" => Role::Doubtful,
            _ if has_stem(title) && words(title).all(|word| has_stem(word) || is_known(word)) => Role::Asset,
            _ if has_stem(title) => Role::Doubtful,
            _ if words(title).any(|word| has(ASSET_WORDS, word)) && words(title).all(is_known) => Role::Asset,
            _ => Role::Ignored,
        }
    }

    fn columns(&self, test: impl Fn(&str) -> bool) -> Vec<usize> {
        (0..self.0.len()).filter(|column| test(&self.0[*column])).collect()
    }
}

/// The words in the amounts' title that may be units, known or foreign: `Amount (gwei)`, `amount_dai`.
pub(super) fn units_in(title: &str, own: &Units) -> Vec<String> {
    let is_year = |word: &str| word.parse().is_ok_and(|year: u16| (2001..2100).contains(&year));
    let title = ["after tax", "After tax", "After Tax"]
        .iter()
        .fold(as_meant(title), |title, phrase| title.replace(phrase, ""));
    let is_month = |word: &str| {
        word.len() == 2 && matches!(word.parse::<u8>(), Ok(1..=12)) && words(&title).any(is_year)
    };
    // A token's name may have a hyphen.
    let parts = title.split([' ', '(', ')']).filter(|part| !part.is_empty());
    let all =
        parts.flat_map(|part| if own.places(part).is_some() { vec![part] } else { words(part).collect() });
    // In `Amount (PAY)`, the capitals make a symbol of a plain word.
    let is_symbol = |word: &str| {
        word.len() > 2
            && is_like_a_symbol(word)
            && title.contains(char::is_lowercase)
            && !has("amount value", word)
    };
    let units =
        all.filter(|word| is_symbol(word) || !has(PLAIN_WORDS, word) && !is_year(word) && !is_month(word));
    units.map(|unit| if unit.eq_ignore_ascii_case("token") { "tokens" } else { unit }.to_owned()).collect()
}

/// A word that may be another unit than the main one, in a line above the table that speaks of an amount or a value.
pub(super) fn stray_unit(line: &str, own: &Units) -> Option<String> {
    let line = line.replace(['=', ';', ','], " ");
    words(&line).find(|word| has("amount value", word))?;
    let is_title =
        |word: &str| RECIPIENTS.iter().chain(RECEIVERS).chain(&["note"]).any(|title| has(title, word));
    units_in(&line, own).into_iter().find(|word| !is_title(word) && own.places(word) != own.places(""))
}

/// Whether a text is written as tokens' symbols are: `OP`, `stETH`, `USDC.e`, `1INCH`.
pub(super) fn is_like_a_symbol(text: &str) -> bool {
    text.len() <= 8
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'.')
        && text.bytes().filter(u8::is_ascii_digit).count() <= 1
        && text.as_bytes().windows(2).any(|pair| pair.iter().all(u8::is_ascii_uppercase))
}

/// The words of a title.
pub(super) fn words(text: &str) -> impl Iterator<Item = &str> {
    let is_between = |character: char| character.is_whitespace() || "_-:.*/#\"()[]".contains(character);
    text.split(is_between).filter(|word| !word.is_empty())
}

fn has(list: &str, word: &str) -> bool {
    list.split(' ').any(|listed| listed.eq_ignore_ascii_case(word))
}
