//! Interprets the column titles in a table's header. Titles are compared as [`normalise`] writes them.

use super::Reader;
use super::number::is_currency;
use crate::names::trim_pasted;
use crate::text::amount::is_coin_unit;

/// The accepted titles of the recipient column, in order of preference.
pub(super) const RECIPIENTS: &[&str] =
    &["to", "address", "recipient", "to address", "recipient address", "wallet address"];
/// The titles that other tools use for the recipient column. They apply only if no title from `RECIPIENTS` is
/// present.
pub(super) const RECEIVERS: &[&str] = &["receiver", "wallet", "receiver address"];
/// The titles of a column with the recipient's name, in order of preference. Such a column never selects an account.
pub(super) const NAMES: &[&str] =
    &["recipient name", "receiver name", "payee name", "beneficiary name", "name", "payee", "beneficiary"];
/// The words that mark a column as the payer's.
const PAYERS: &str = "from sender payer source by";
/// The words that mark a column as free text.
pub(super) const NOTES: &str = "note notes memo memos comment comments remark remarks description";
/// The titles of columns whose numbers label a row, and are never amounts.
const LABELS: &[&str] = &["invoice", "row", "line", "year", "month", "date", "due date", "note", "notes"];
/// The last words of further such titles, as in `Employee ID` or `Invoice no.`.
const LABEL_ENDINGS: &str = "id no nr number reference ref decimals";
/// The titles with the word "amount" whose column is not the one to pay if it holds no numbers.
pub(super) const AMOUNT_DETAILS: &[&str] =
    &["amount paid", "paid amount", "amount in words", "amount currency", "amount unit"];
/// The words that mark a column as the amount that is still owed.
const DEBTS: &str = "due owed owing outstanding unpaid balance remaining payable net open left rest payout";
/// The words that turn the title of a debt into that of a detail, as in `Payout date`.
const DEBT_DETAILS: &str = "date days leave method address status currency";
/// The words with which a status says that a row is no longer owed.
const CLOSED: &str =
    "paid cancelled canceled void voided done sent settled complete completed closed rejected refunded";
/// The words that may appear in the amount column's title without naming a unit. Any other word is treated as
/// a unit.
const PLAIN_WORDS: &str = "amount value a approved at be bonus claim claimed due final for gross in invoice invoiced month \
    monthly net of open outstanding owed owing paid pay payable payment payout per refund requested reward salary send sent \
    the this to total transfer transferred q1 q2 q3 q4 january february march april may june july august \
    september october november december jan feb mar apr jun jul aug sep oct nov dec earned receive required \
    values daily left remaining rest";
/// The word stems that mark a column title as possibly naming the payment's asset.
const ASSET_STEMS: &str =
    "token asset currenc symbol ticker denom erc20 währung waehrung devise moneda moeda valuta";
/// Words in a column title, such as `unit` or `coin`, that suggest that the column names the payment's asset.
/// They do not count if the title also has an unknown word, as in `business unit`.
const ASSET_WORDS: &str =
    "unit units uom einheit coin coins crypto ccy cur curr contract contractaddress mint in sym with";
const ASSET_DETAILS: &str = "address addr name code type measure smart account";

/// The meaning of an additional column in a payment list, besides the recipient and amount columns.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    /// The asset type in the Safe wallet's CSV format: `native`, `erc20` or `nft`.
    Standard,
    /// A column that holds the token's contract address. An empty cell means the native coin.
    Contract,
    /// A column that names the payment's asset, as a unit such as `gwei`, or as a token's name or address.
    Asset,
    /// A column that may or may not name the payment's asset, such as `fee currency`. It never selects the
    /// asset, but a row is rejected if its cell disagrees with the asset being paid.
    Doubtful,
    /// A column that states the number of decimals of the asset being paid.
    Decimals,
    /// The token id of an NFT.
    Nft,
    /// A free-text note about the payment.
    Note,
    /// A column that describes the payer, such as `from` or `sender address`.
    Payer,
    /// A column with no recognised meaning.
    Ignored,
}

impl Role {
    /// Classifies a column other than the recipient and the amount by its title.
    pub(super) fn of(title: &str) -> Self {
        let is_known = |word| {
            [ASSET_WORDS, ASSET_DETAILS, PLAIN_WORDS].iter().any(|list| list_contains_word(list, word))
        };
        let has_stem = |text: &str| ASSET_STEMS.split(' ').any(|stem| text.contains(stem));
        match title.replace(' ', "").as_str() {
            "note" | "notes" => Self::Note,
            "tokentype" | "assettype" | "tokenstandard" => Self::Standard,
            "tokenaddress" => Self::Contract,
            "decimals" | "tokendecimals" => Self::Decimals,
            "tokenid" | "nft" | "nftid" => Self::Nft,
            "contracttype" => Self::Ignored,
            "coinid" => Self::Doubtful,
            _ if has_stem(title) && words(title).all(|word| has_stem(word) || is_known(word)) => Self::Asset,
            _ if has_stem(title) => Self::Doubtful,
            _ if has_any_word(title, ASSET_WORDS) && words(title).all(is_known) => Self::Asset,
            _ if has_any_word(title, PAYERS) || title.starts_with("from") => Self::Payer,
            _ => Self::Ignored,
        }
    }
}

/// Returns true if `title` says that its column holds amounts.
pub(super) fn is_amount_title(title: &str) -> bool {
    has_any_word(title, "amount") || words(title).next() == Some("value") && !has_any_word(title, "date")
}

/// Returns true if `title` has a word that describes money, as `Paid` and `Remaining` do.
pub(super) fn may_describe_money(title: &str) -> bool {
    [PLAIN_WORDS, CLOSED, "balance fee tax"].iter().any(|list| has_any_word(title, list))
}

/// Returns true if `title` names what is still owed, as `Due` and `Net pay` do, but `Due date` does not.
pub(super) fn describes_debt(title: &str) -> bool {
    let has_debt_word = has_any_word(title, DEBTS);
    let has_debt_phrase =
        ["to pay", "to be paid", "to send", "to transfer"].iter().any(|phrase| title.contains(phrase));
    let is_date = title.contains("due date") || ["due by", "due on"].contains(&title);
    // In a longer title, such a word often only qualifies the debt, as in `Outstanding 30 days`.
    let is_detail =
        words(title).count() == 2 && [DEBT_DETAILS, NOTES].iter().any(|list| has_any_word(title, list));
    (has_debt_word || has_debt_phrase)
        && !is_label(title)
        && (is_amount_title(title) || !(is_date || is_detail))
}

/// Returns true if `title` leaves no doubt that its addresses are those of a token, a payer or a note. A single word such
/// as "by" in `Address provided by employee` does not suffice.
pub(super) fn excludes_recipients(title: &str) -> bool {
    let is_plain = |word: &str| {
        [PAYERS, NOTES, "address wallet account"].iter().any(|list| list_contains_word(list, word))
    };
    matches!(Role::of(title), Role::Contract | Role::Asset)
        || title.starts_with("from")
        || title.ends_with(" by")
        || words(title).all(is_plain)
}

/// Returns true if `title` says that its column's numbers are no amounts, as `Invoice` and `Employee ID` do.
pub(super) fn is_label(title: &str) -> bool {
    LABELS.contains(&title) || words(title).last().is_some_and(|word| list_contains_word(LABEL_ENDINGS, word))
}

/// Returns the words in the amount column's title that may be units, whether known or not, as in `Amount
/// (gwei)` or `amount_dai`.
pub(super) fn units_in(title: &str, reader: &Reader<'_>) -> Vec<String> {
    let title = trim_pasted(title);
    let normalised = normalise(&title);
    let is_year = |word: &str| word.parse().is_ok_and(|year: u16| (2001..2100).contains(&year));
    let is_plain = |word: &str| match word {
        "after" | "tax" => normalised.contains("after tax"),
        "smallest" | "base" | "atomic" | "unit" | "units" => names_smallest_unit(&title),
        _ if matches!(word.parse(), Ok(1..=12_u8)) => word.len() == 2 && words(&title).any(is_year),
        _ => is_year(word) || list_contains_word(PLAIN_WORDS, word),
    };
    let may_be_unit = |word: &&str| {
        // Capitals turn an ordinary word into a ticker symbol, as in `Amount (PAY)`.
        let is_symbol = word.len() > 2 && is_like_a_symbol(word) && title.contains(char::is_lowercase);
        is_symbol && !list_contains_word("amount value", word)
            || reader.is_unit(word, reader.units)
            || !words(&normalise(word).replace("amounts", " ").replace("amount", " ")).all(is_plain)
    };

    // A token's name may have a hyphen.
    let parts = title.split([' ', '(', ')']).filter(|part| !part.is_empty());
    let all = parts
        .flat_map(|part| if reader.is_unit(part, reader.units) { vec![part] } else { words(part).collect() });
    all.filter(may_be_unit)
        .map(|unit| if unit.eq_ignore_ascii_case("token") { "tokens" } else { unit }.to_owned())
        .collect()
}

/// Returns true if a `word` that [`units_in`] has found contains a known unit, as `netusd` does, or if `title` writes it
/// as units are written: as a ticker symbol, as a factor, in parentheses, after "in", or after "amount".
pub(super) fn is_written_as_unit(word: &str, title: &str, reader: &Reader<'_>) -> bool {
    let is_known = |part: &str| part.len() > 2 && reader.is_unit(part, reader.units) || is_currency(part);
    // Ordinary words such as `Weighted` begin with a unit of the native coin.
    let begins_with_unit = |(start, rest): (&str, &str)| {
        is_known(start) && (!is_coin_unit(start) || list_contains_word(PLAIN_WORDS, rest))
    };
    let has_unit_at_edge = |part: &str| {
        part.char_indices().any(|(at, _)| begins_with_unit(part.split_at(at)) || is_known(&part[at..]))
    };
    let has_unit = word == "tokens"
        || reader.is_unit(word, reader.units)
        || words(&normalise(word)).any(has_unit_at_edge);

    let is_short = word.len() <= 4;
    let is_symbol = has_two_capitals(word) && (is_short || title.contains(char::is_lowercase));
    let is_factor = word.contains("000");
    let word = word.to_lowercase();
    let title = title.to_lowercase();
    let follows = |before: &str| normalise(&title).contains(&format!("{before} {word}"));
    let follows_amount =
        ["amount", "value"].iter().any(|stem| word.contains(stem) || is_short && follows(stem));
    let is_enclosed = title.contains(&format!("({word})"));
    has_unit || is_symbol || is_factor || follows_amount || follows(" in") || is_enclosed
}

/// Returns true if a lower-case `status` says that its row is no longer owed.
pub(super) fn is_closed_status(status: &str) -> bool {
    // Only the word before counts, so "not been paid" and "to be paid" are open, but "paid, not reconciled" is closed.
    let words = || words(status).filter(|word| *word != "been");
    let previous_words = std::iter::once("").chain(words());
    words()
        .zip(previous_words)
        .any(|(word, previous)| is_closed_word(word) && !list_contains_word("not yet be", previous))
}

/// Returns true if a `cell` is a closing word, alone or with a date or a number, as in `Paid 5 Jan`.
pub(super) fn is_closing_mark(cell: &str) -> bool {
    is_closed_word(cell) || words(cell).next().is_some_and(is_closed_word) && cell.contains(char::is_numeric)
}

/// Returns true for a title such as `paid`, `date paid`, `paid ref` or `tx hash`, under which any entry may close a row.
pub(super) fn is_flag_title(title: &str) -> bool {
    let is_filler = |word| list_contains_word("already is was on at date y n yes no", word);
    let has_no_other_meaning =
        is_label(title) || words(title).all(|word| is_closed_word(word) || is_filler(word));
    words(title).any(is_closed_word) && has_no_other_meaning || has_any_word(title, "hash txhash txid")
}

pub(super) fn is_closed_word(word: &str) -> bool {
    list_contains_word(CLOSED, word.trim_matches(|character: char| !character.is_alphabetic()))
}

/// Returns true if a title or a caption says that amounts are in the asset's smallest unit, as in `Amount (base units)`.
pub(super) fn names_smallest_unit(text: &str) -> bool {
    Vec::from_iter(words(&normalise(text)))
        .array_windows()
        .any(|pair| matches!(pair, ["smallest" | "base" | "atomic", "unit" | "units"]))
}

/// Returns true if only the first letter of `word` is a capital, as in a name.
pub(super) fn is_capitalised(word: &str) -> bool {
    word.starts_with(char::is_uppercase) && word.chars().skip(1).all(char::is_lowercase)
}

/// Returns true if `text` looks like a token's ticker symbol, such as `OP`, `stETH`, `USDC.e` or `1INCH`.
pub(super) fn is_like_a_symbol(text: &str) -> bool {
    text.len() <= 8
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'.')
        && text.bytes().filter(u8::is_ascii_digit).count() <= 1
        && has_two_capitals(text)
}

fn has_two_capitals(text: &str) -> bool {
    text.as_bytes().windows(2).any(|pair| pair.iter().all(u8::is_ascii_uppercase))
}

/// Splits a title into words at whitespace and punctuation.
pub(super) fn words(text: &str) -> impl Iterator<Item = &str> {
    let is_between = |character: char| character.is_whitespace() || "_-:.,;=*/#\"()[]".contains(character);
    text.split(is_between).filter(|word| !word.is_empty())
}

/// Converts a title such as `Net pay:` or `netPay` to lower-case words.
pub(super) fn normalise(title: &str) -> String {
    let mut spaced = String::new();
    for character in trim_pasted(title).chars() {
        if character.is_uppercase() && spaced.ends_with(char::is_lowercase) {
            spaced.push(' ');
        }
        spaced.push(character);
    }
    words(&spaced.to_lowercase()).collect::<Vec<_>>().join(" ")
}

pub(super) fn has_any_word(text: &str, list: &str) -> bool {
    words(text).any(|word| list_contains_word(list, word))
}

pub(super) fn list_contains_word(list: &str, word: &str) -> bool {
    list.split(' ').any(|listed| listed.eq_ignore_ascii_case(word))
}
