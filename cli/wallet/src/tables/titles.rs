//! Interprets the column titles in a table's header.

use super::records::Record;
use crate::names::trim_pasted;
use crate::text::amount::Units;

/// The accepted titles of the recipient column, in order of preference.
const RECIPIENTS: &[&str] =
    &["to", "address", "recipient", "to address", "recipient address", "wallet address"];
/// The titles that other tools use for the recipient column. They apply only if no title from `RECIPIENTS` is
/// present.
const RECEIVERS: &[&str] = &["receiver", "wallet", "receiver address"];
/// The titles of a column with the recipient's name, in order of preference. Such a column never selects an account.
const NAMES: &[&str] =
    &["recipient name", "receiver name", "payee name", "beneficiary name", "name", "payee", "beneficiary"];
/// The words that mark a column as the payer's.
const PAYERS: &str = "from sender payer source by";
/// The words that mark a column as free text.
const NOTES: &str = "note notes memo memos comment comments remark remarks description";
/// The titles of columns whose numbers label a row, and are never amounts.
const LABELS: &[&str] = &["invoice", "row", "line", "year", "month", "date", "due date", "note", "notes"];
/// The last words of further such titles, as in `Employee ID` or `Invoice no.`.
const LABEL_ENDINGS: &str = "id no nr number reference ref decimals";
/// The words with which a status says that a row is no longer owed.
const CLOSED: &str =
    "paid cancelled canceled void voided done sent settled complete completed closed rejected refunded";
/// The words that may appear in the amount column's title without naming a unit. Any other word is treated as
/// a unit.
const PLAIN_WORDS: &str = "amount value a approved at be bonus claim claimed due final for gross in invoice invoiced month \
    monthly net of open outstanding owed owing paid pay payable payment payout per refund requested reward salary send sent \
    the this to total transfer transferred q1 q2 q3 q4 january february march april may june july august \
    september october november december jan feb mar apr jun jul aug sep oct nov dec earned receive required";
/// The words that, followed by `unit` or `units`, mean an asset's smallest unit.
const SMALLEST: &str = "smallest base atomic";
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

/// The cells of a possible header row, each normalised to lower-case words.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Titles(Vec<String>);

impl Titles {
    pub(super) fn of(row: &Record) -> Self {
        Self(row.cells().take(row.filled_width()).map(normalise).collect())
    }

    /// Ranks a row that has titles for both recipients and amounts, where the lowest rank is the likeliest header.
    /// `chosen` is the user's title for the amounts.
    pub(super) fn header_rank(&self, chosen: Option<&str>) -> Option<usize> {
        // With the wrong separator, a cell holds several titles.
        let is_one = |column: &usize| !self.0[*column].contains([';', ',']);
        let to = &self.0[*self.recipient_columns().concat().first()?];
        if chosen.is_some_and(|title| !self.columns_titled(title).is_empty()) {
            return Some(0);
        }
        let amount = &self.0[self.amount_columns().into_iter().find(is_one)?];
        Some(usize::from(RECEIVERS.contains(&to.as_str()) || !amount.starts_with("amount")))
    }

    /// Returns true for the header of the results that `wallet pay --out` writes.
    pub(super) fn are_of_results(&self) -> bool {
        ["result", "transaction", "block"].iter().all(|title| !self.columns_titled(title).is_empty())
    }

    /// Returns the columns with a standard title for recipients, and those with another tool's title.
    pub(super) fn recipient_columns(&self) -> [Vec<usize>; 2] {
        [RECIPIENTS, RECEIVERS].map(|names| names.iter().flat_map(|name| self.columns_titled(name)).collect())
    }

    /// Returns the columns with the recipient's name, most likely first.
    pub(super) fn name_columns(&self) -> Vec<usize> {
        NAMES.iter().flat_map(|name| self.columns_titled(name)).collect()
    }

    /// Returns the columns whose titles allow them to hold recipients, because they describe no token, note or payer.
    pub(super) fn possible_recipient_columns(&self) -> Vec<usize> {
        let mut columns = self.columns(|title| !has_any_word(title, NOTES) && !title.starts_with("from"));
        columns.retain(|column| self.role(*column) == Role::Ignored);
        columns
    }

    /// Returns the columns whose titles say that they hold amounts.
    pub(super) fn amount_columns(&self) -> Vec<usize> {
        let tests: [fn(&str) -> bool; 3] = [
            |title| title == "amount",
            |title| list_contains_word(title, "amount"),
            |title| words(title).next() == Some("value") && !list_contains_word(title, "date"),
        ];
        tests.into_iter().map(|test| self.columns(test)).find(|found| !found.is_empty()).unwrap_or_default()
    }

    /// Returns the columns that may say whether a row is still owed.
    pub(super) fn status_columns(&self) -> Vec<usize> {
        self.columns(|title| title.contains("status") || title == "result" || is_flag_title(title))
    }

    /// Returns true if the title says that the column's numbers are no amounts, as `Invoice` and `Employee ID` do.
    pub(super) fn is_label(&self, column: usize) -> bool {
        let title = self.0.get(column).map_or("", String::as_str);
        LABELS.contains(&title)
            || words(title).last().is_some_and(|word| list_contains_word(LABEL_ENDINGS, word))
    }

    /// Returns the columns that have `title`, ignoring case and punctuation.
    pub(super) fn columns_titled(&self, title: &str) -> Vec<usize> {
        self.columns(|own| own.replace(' ', "") == normalise(title).replace(' ', ""))
    }

    /// Classifies a column other than the recipient and the amount by its title.
    pub(super) fn role(&self, column: usize) -> Role {
        let title = self.0.get(column).map_or("", String::as_str);
        let is_known = |word| {
            [ASSET_WORDS, ASSET_DETAILS, PLAIN_WORDS].iter().any(|list| list_contains_word(list, word))
        };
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
            _ if has_any_word(title, ASSET_WORDS) && words(title).all(is_known) => Role::Asset,
            _ if has_any_word(title, PAYERS) => Role::Payer,
            _ => Role::Ignored,
        }
    }

    fn columns(&self, test: impl Fn(&str) -> bool) -> Vec<usize> {
        (0..self.0.len()).filter(|column| test(&self.0[*column])).collect()
    }
}

/// Returns the words in the amount column's title that may be units, whether known or not, as in `Amount
/// (gwei)` or `amount_dai`.
pub(super) fn units_in(title: &str, own: &Units) -> Vec<String> {
    let is_year = |word: &str| word.parse().is_ok_and(|year: u16| (2001..2100).contains(&year));
    let title = ["after tax", "After tax", "After Tax"]
        .iter()
        .fold(trim_pasted(title), |title, phrase| title.replace(phrase, ""));
    let is_month = |word: &str| {
        word.len() == 2 && matches!(word.parse::<u8>(), Ok(1..=12)) && words(&title).any(is_year)
    };
    // A token's name may have a hyphen.
    let parts = title.split([' ', '(', ')']).filter(|part| !part.is_empty());
    let mut all: Vec<_> = parts
        .flat_map(|part| if own.decimals_of(part).is_some() { vec![part] } else { words(part).collect() })
        .collect();
    if let Some(position) = all.windows(2).position(is_smallest_unit) {
        all.drain(position..position + 2);
    }
    // Capitals turn an ordinary word into a ticker symbol, as in `Amount (PAY)`.
    let is_symbol = |word: &str| {
        word.len() > 2
            && is_like_a_symbol(word)
            && title.contains(char::is_lowercase)
            && !list_contains_word("amount value", word)
    };
    let units = all.into_iter().filter(|word| {
        is_symbol(word) || !list_contains_word(PLAIN_WORDS, word) && !is_year(word) && !is_month(word)
    });
    units.map(|unit| if unit.eq_ignore_ascii_case("token") { "tokens" } else { unit }.to_owned()).collect()
}

/// Returns true if `title` writes `word` as a unit is written: in parentheses, after "in", as a ticker symbol, as a
/// short word after "amount", or joined to that word.
pub(super) fn is_written_as_unit(word: &str, title: &str) -> bool {
    let is_short = |word: &str| word.len() <= 4;
    let is_symbol = has_two_capitals(word) && (is_short(word) || title.contains(char::is_lowercase));
    let follows_amount = Vec::from_iter(words(title))
        .array_windows()
        .any(|[before, next]| list_contains_word("amount value", before) && *next == word && is_short(word));
    let is_joined = ["amount", "value"].iter().any(|stem| word.to_lowercase().starts_with(stem))
        && !words(&normalise(word)).all(|part| {
            list_contains_word(PLAIN_WORDS, part) || list_contains_word("amounts values remaining", part)
        });
    is_symbol
        || follows_amount
        || is_joined
        || title.contains(&format!("({word})"))
        || title.contains(&format!(" in {word}"))
}

/// Returns true if a lower-case `status` under `title` says that its row is no longer owed.
pub(super) fn is_closed_status(title: &str, status: &str) -> bool {
    if is_flag_title(&normalise(title)) {
        return !status.is_empty() && !list_contains_word("no n false 0 -", status);
    }
    // Only the word before counts, so "not paid" and "to be paid" are open, but "paid, not reconciled" is closed.
    let previous_words = std::iter::once("").chain(words(status));
    words(status)
        .zip(previous_words)
        .any(|(word, previous)| is_closed_word(word) && !list_contains_word("not yet be", previous))
}

/// Returns true for a title such as `paid`, `is paid` or `date paid`, under which any entry may close a row.
fn is_flag_title(title: &str) -> bool {
    words(title).any(is_closed_word)
        && words(title).all(|word| {
            is_closed_word(word) || list_contains_word("already is was on at date y n yes no", word)
        })
}

fn is_closed_word(word: &str) -> bool {
    list_contains_word(CLOSED, word.trim_matches(|character: char| !character.is_alphabetic()))
}

/// Returns true if a title or a caption says that amounts are in the asset's smallest unit, as in `Amount (base units)`.
pub(super) fn names_smallest_unit(text: &str) -> bool {
    Vec::from_iter(words(&trim_pasted(text))).windows(2).any(is_smallest_unit)
}

fn is_smallest_unit(pair: &[&str]) -> bool {
    matches!(pair, [first, second] if list_contains_word(SMALLEST, first) && list_contains_word("unit units", second))
}

/// Looks for a unit other than the default in a caption above a payment table, such as the `EUR` in `Amount
/// in EUR`. Only lines that contain the word "amount" or "value" are examined.
pub(super) fn foreign_unit_in_caption(line: &str, own: &Units) -> Option<String> {
    let line = line.replace(['=', ';', ','], " ");
    words(&line).find(|word| list_contains_word("amount value", word))?;
    let is_title = |word: &str| {
        RECIPIENTS.iter().chain(RECEIVERS).chain(&["note"]).any(|title| list_contains_word(title, word))
    };
    units_in(&line, own)
        .into_iter()
        .find(|word| !is_title(word) && own.decimals_of(word) != own.decimals_of(""))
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
    let is_between = |character: char| character.is_whitespace() || "_-:.*/#\"()[]".contains(character);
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

fn has_any_word(text: &str, list: &str) -> bool {
    words(text).any(|word| list_contains_word(list, word))
}

fn list_contains_word(list: &str, word: &str) -> bool {
    list.split(' ').any(|listed| listed.eq_ignore_ascii_case(word))
}
