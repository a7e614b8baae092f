//! Interprets the column titles in a table's header.

use super::number::is_currency;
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
const PAYERS: &str = "from sender payer source";
/// The words that make a column of numbers a possible sum to pay, if its title has no unknown word.
const SUMS: &str = "net netto amt amounts payout payable payment due outstanding owed total takehome";
/// The words that may accompany one of `SUMS`, besides `PLAIN_WORDS`.
const SUM_DETAILS: &str = "wage wages income earnings balance sum grand take home after";
/// The words that may appear in the amount column's title without naming a unit. Any other word is treated as
/// a unit.
const PLAIN_WORDS: &str = "amount value a approved at be bonus claim claimed due final for gross in invoice invoiced month \
    monthly net of open outstanding owed owing paid pay payable payment payout per refund requested reward salary send sent \
    the this to total transfer transferred q1 q2 q3 q4 january february march april may june july august \
    september october november december jan feb mar apr jun jul aug sep oct nov dec earned receive required";
/// The words that make a title such as `tax amount` a charge, which is not the amount to pay.
const CHARGES: &str = "tax taxes vat fee fees";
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
    /// A column with no recognised meaning.
    Ignored,
}

/// The cells of a possible header row, each normalised to lower-case words.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Titles(Vec<String>);

impl Titles {
    pub(super) fn of(row: &Record) -> Self {
        let title = |cell| words(&trim_pasted(cell).to_lowercase()).collect::<Vec<_>>().join(" ");
        Self(row.cells().take(row.filled_width()).map(title).collect())
    }

    /// Like [`Self::of`], but also splits a title such as `netAmount` into words. These titles serve only to reject
    /// a table, and never select a column.
    pub(super) fn with_camel_case_split(row: &Record) -> Self {
        let title = |cell| {
            let spaced = split_camel_case(&trim_pasted(cell)).to_lowercase();
            words(&spaced).collect::<Vec<_>>().join(" ")
        };
        Self(row.cells().take(row.filled_width()).map(title).collect())
    }

    /// Ranks this row as a header candidate, where the lowest rank wins. Returns `None` if the row is not a
    /// header.
    pub(super) fn header_rank(&self) -> Option<usize> {
        // With the wrong separator, a cell holds several titles.
        let is_one = |column: &usize| !self.0[*column].contains([';', ',']);
        let to = &self.0[*self.recipient_columns().first()?];
        let amount = &self.0[self.amount_columns().into_iter().find(is_one)?];
        Some(usize::from(RECEIVERS.contains(&to.as_str()) || !amount.starts_with("amount")))
    }

    /// Returns the columns that may hold the recipients, most likely first.
    pub(super) fn recipient_columns(&self) -> Vec<usize> {
        self.recipient_columns_by_priority().concat()
    }

    /// Returns the columns with a standard title for recipients, and those with another tool's title.
    pub(super) fn recipient_columns_by_priority(&self) -> [Vec<usize>; 2] {
        [RECIPIENTS, RECEIVERS]
            .map(|names| Vec::from_iter(names.iter().flat_map(|name| self.columns(|title| title == *name))))
    }

    /// Returns the columns with the recipient's name, most likely first.
    pub(super) fn name_columns(&self) -> Vec<usize> {
        NAMES.iter().flat_map(|name| self.columns(|title| title == *name)).collect()
    }

    /// Returns the columns that describe the payer, such as `from` or `sender address`.
    pub(super) fn payer_columns(&self) -> Vec<usize> {
        self.columns(|title| words(title).any(|word| list_contains_word(PAYERS, word)))
    }

    /// Returns the columns with a title such as `Net wage` or `Due`, which could be paid if they hold numbers.
    pub(super) fn sum_columns(&self, own: &Units) -> Vec<usize> {
        let is_known = |word: &str| {
            [PLAIN_WORDS, SUMS, SUM_DETAILS].iter().any(|list| list_contains_word(list, word))
                || word.bytes().all(|byte| byte.is_ascii_digit())
                || own.decimals_of(word).is_some()
        };
        self.columns(|title| {
            let names_sum = words(title).any(|word| list_contains_word(SUMS, word))
                || ["to pay", "to be paid", "take home", "after tax"]
                    .iter()
                    .any(|phrase| title.contains(phrase));
            // In any other position, `tax` makes the column a charge, as in `tax due`.
            let title = title.replace("after tax", "").replace("net of tax", "");
            names_sum && words(&title).all(is_known)
        })
    }

    /// Returns the columns that may hold the amounts.
    pub(super) fn amount_columns(&self) -> Vec<usize> {
        let tests: [fn(&str) -> bool; 5] = [
            |title| title == "amount",
            |title| title.starts_with("amount ") && !is_charge(title),
            |title| list_contains_word(title, "amount") && !is_charge(title) || title == "value",
            |title| title.starts_with("value ") && !list_contains_word(title, "date"),
            // Such a column is never paid, but choosing it gives an error that names its title.
            is_charge,
        ];
        tests.into_iter().map(|test| self.columns(test)).find(|found| !found.is_empty()).unwrap_or_default()
    }

    /// Returns the columns whose titles suggest that they, and not the chosen column `amount`, may be the one to pay.
    pub(super) fn rival_amount_columns(&self, amount: usize, own: &Units) -> Vec<usize> {
        let is_vague = !self.0[amount].starts_with("amount");
        let is_rival = |title: &str| {
            let has_word = |word| list_contains_word(title, word);
            let is_foreign = words(title).any(|word| is_currency(word) && own.decimals_of(word).is_none());
            let is_plain = words(title)
                .all(|word| list_contains_word(PLAIN_WORDS, word) || own.decimals_of(word).is_some());
            let names_payment = has_word("amount") || is_plain && (has_word("net") || has_word("payout"));
            let names_quantity =
                own.decimals_of(title).is_some() || list_contains_word("quantity qty salary", title);
            names_payment && !is_charge(title) && !is_foreign || is_vague && names_quantity
        };
        let mut rivals = self.columns(|title| !title.is_empty() && is_rival(title));
        rivals.retain(|column| *column != amount);
        rivals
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
            _ if words(title).any(|word| list_contains_word(ASSET_WORDS, word))
                && words(title).all(is_known) =>
            {
                Role::Asset
            }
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

/// Returns true if a title or a caption says that amounts are in the asset's smallest unit, as in `Amount (base units)`.
pub(super) fn names_smallest_unit(text: &str) -> bool {
    Vec::from_iter(words(&trim_pasted(text))).windows(2).any(is_smallest_unit)
}

fn is_smallest_unit(pair: &[&str]) -> bool {
    matches!(pair, [first, second] if list_contains_word(SMALLEST, first) && list_contains_word("unit units", second))
}

/// Returns true for a title such as `tax amount` or `amount of fees (SYN)`, but not for `amount after tax`.
fn is_charge(title: &str) -> bool {
    let words: Vec<_> = words(title).filter(|word| *word != "of").collect();
    let precedes_amount = |position: usize| words.get(position + 1) == Some(&"amount");
    let follows_amount = |position: usize| words[..position] == ["amount"];
    // `Pre-tax amount` and `after tax amount` are what is paid.
    let is_qualified = words.iter().any(|word| {
        list_contains_word(
            "pre post before after with without incl including excl excluding ex less net free",
            word,
        )
    });
    let mut charges = (0..words.len()).filter(|position| list_contains_word(CHARGES, words[*position]));
    !is_qualified && charges.any(|position| precedes_amount(position) || follows_amount(position))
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
        && text.as_bytes().windows(2).any(|pair| pair.iter().all(u8::is_ascii_uppercase))
}

/// Splits a title into words at whitespace and punctuation.
pub(super) fn words(text: &str) -> impl Iterator<Item = &str> {
    let is_between = |character: char| character.is_whitespace() || "_-:.*/#\"()[]".contains(character);
    text.split(is_between).filter(|word| !word.is_empty())
}

fn split_camel_case(text: &str) -> String {
    let mut spaced = String::new();
    for character in text.chars() {
        if character.is_uppercase() && spaced.ends_with(char::is_lowercase) {
            spaced.push(' ');
        }
        spaced.push(character);
    }
    spaced
}

fn list_contains_word(list: &str, word: &str) -> bool {
    list.split(' ').any(|listed| listed.eq_ignore_ascii_case(word))
}
