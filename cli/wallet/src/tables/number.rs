//! Parses amounts as spreadsheets write them: `12.5`, `12,50`, `1,234.50`, `1.234,50`, `1 234,50`, `12.5
//! SYN`, `7.5e-05`.
//!
//! Most numbers reveal whether the decimal mark is a point or a comma. `1.000` and `1,000` do not, so they
//! follow the table's other amounts, or `--decimal`. The cell separator is not used as evidence, because
//! spreadsheets let the user choose it freely.

use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_types::U256;
use synod_types::amount::SYN_DECIMALS;

use super::titles::is_capitalised;
use super::{Reader, meant_address, quote};
use crate::names::trim_pasted;
use crate::text::amount::{decimal, to_smallest_unit};

/// Well-known currencies and units that do not belong to the native coin.
const CURRENCIES: &str = "aud avax bnb brl btc busd cad cent cents chf cny czk dai dkk dollar dollars eth ether eur \
    euro euros finney gbp hkd inr jpy krw kwei matic millions mwei mxn nzd pln sats satoshi sek sgd \
    steth szabo thousands usd usdc usdt wbtc weth xdai";
/// The characters that can separate thousands but are never a decimal mark.
const SPACERS: [char; 3] = [' ', '\'', '_'];

/// The character that separates a number's integer part from its fraction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mark {
    /// A decimal point, as in 1,234.50
    Point,
    /// A decimal comma, as in 1.234,50
    Comma,
}

/// An amount as written in a cell.
#[derive(Debug)]
pub(super) struct Number {
    /// The amount's digits and separators, without its unit or exponent.
    text: String,
    /// The word before or after the digits, or an empty string.
    pub(super) unit: String,
    /// The magnitude of the amount's negative exponent, such as 5 for `7.5e-05`, or 0 if there is none.
    shift: usize,
}

/// The decimal mark of a table.
#[derive(Debug, Clone, Copy)]
pub(super) struct TableMark {
    mark: Mark,
    /// The first row whose amount reveals the mark, or `None` if the user gave it with `--decimal`.
    row: Option<usize>,
}

impl Mark {
    /// Returns the decimal mark as a character: `.` or `,`.
    pub fn as_char(self) -> char {
        if self == Self::Point { '.' } else { ',' }
    }

    fn other(self) -> Self {
        if self == Self::Point { Self::Comma } else { Self::Point }
    }

    fn name(self) -> &'static str {
        if self == Self::Point { "point" } else { "comma" }
    }
}

impl TableMark {
    /// Determines the table's decimal mark from `--decimal`, or else from the first amount that reveals it. Each cell
    /// comes with its row number.
    pub(super) fn detect<'a>(
        flag: Option<Mark>,
        mut cells: impl Iterator<Item = (usize, &'a str)>,
    ) -> Option<Self> {
        let shown = |(row, cell)| match Number::parse(cell).ok()?.split_by_each_mark() {
            [Some(_), None] => Some(Self { mark: Mark::Point, row: Some(row) }),
            [None, Some(_)] => Some(Self { mark: Mark::Comma, row: Some(row) }),
            _ => None,
        };
        flag.map(|mark| Self { mark, row: None }).or_else(|| cells.find_map(shown))
    }
}

impl Reader<'_> {
    /// Returns true if a cell is meant as a number, even in a form that cannot be paid, such as `600,-`, `600 uni`,
    /// `UNI 600` or a formula. `Invoice 12`, `INV-12`, `19%` and dates are text.
    pub(super) fn is_number(&self, cell: &str) -> bool {
        let text = normalise_characters(cell);
        let is_formula = text.starts_with('=');
        let (Some(start), Some(end)) = (text.find(is_digit), text.rfind(is_digit)) else { return is_formula };
        let before = &text[..start];
        let digits = &text[start..=end];
        let after = &text[end + 1..];
        let [prefix, suffix] =
            [before, after].map(|side| side.trim_matches(|sign| "+-−–—()'.,~ ".contains(sign)));

        // No list of tokens is complete, so any short word may be a unit.
        let is_short_word =
            |word: &str| word.len() <= 8 && word.split('.').all(|part| part.chars().all(char::is_alphabetic));
        let is_label = is_capitalised(prefix) && !text.contains(['.', ',']);
        let may_precede = before.ends_with(' ') && prefix.len() <= 5 && is_short_word(prefix) && !is_label;
        let may_follow = !after.starts_with('-') && is_short_word(suffix);
        let is_decimal = |group| {
            [Mark::Point, Mark::Comma].iter().any(|mark| split_at_decimal_mark(group, *mark).is_some())
        };
        let is_amount = split_exponent(digits).0.split(' ').all(is_decimal)
            && (may_precede || self.is_unit(prefix, self.units))
            && (may_follow || self.is_unit(suffix, self.units));
        let is_phone_number = before == "+" && digits.contains(' ') && Number::parse(cell).is_err();
        is_formula || is_amount && !is_phone_number && meant_address(&text).is_none()
    }

    /// Returns true if a cell can pass for a note: it is no number, or one with an unknown word, such as `10 GB`.
    pub(super) fn is_remark(&self, cell: &str) -> bool {
        !self.is_number(cell) || self.has_known_unit(cell) == Some(false)
    }

    /// Returns whether the amount in `cell` has a known unit or none. Returns `None` if it is no valid amount.
    pub(super) fn has_known_unit(&self, cell: &str) -> Option<bool> {
        Number::parse(cell).ok().map(|number| self.is_unit(&number.unit, self.units))
    }
}

impl Number {
    /// Parses an amount cell, which has one number, and a unit on at most one side.
    ///
    /// # Errors
    /// Fails if the cell has another form, is negative, or has lost digits to an exponent.
    pub(super) fn parse(cell: &str) -> Outcome<Self> {
        let wrong = |problem: &str| Failure::usage(codes::BAD_AMOUNT, format!("{} {problem}", quote(cell)));
        let text = normalise_characters(cell);
        if text.is_empty() {
            return Err(Failure::usage(codes::BAD_AMOUNT, "this row has no amount"));
        }
        let is_of_number = |character: char| character.is_ascii_digit() || ".,".contains(character);
        let (before, rest) = text.split_at(text.find(is_of_number).unwrap_or(text.len()));
        let end = rest.find(|character| !is_of_number(character) && !SPACERS.contains(&character));
        let (digits, after) = rest.split_at(end.unwrap_or(rest.len()));
        let (first_word, other_words) = after.split_once(' ').unwrap_or((after, ""));
        let (exponent, after) = match split_exponent(first_word) {
            ("", Some(exponent)) => (Some(exponent), other_words),
            _ => (None, after),
        };

        let is_one_word = |unit: &str| !unit.contains([' ', '/', ':', '=']) && !unit.starts_with(is_digit);
        let unit = match [before, after].map(|side| side.trim_matches(|sign| "+-−() ".contains(sign))) {
            [unit, ""] | ["", unit] if is_one_word(unit) => unit,
            _ => return Err(wrong("is not an amount")),
        };
        let shift = match exponent {
            None => 0,
            Some(small @ -99..0) => small.unsigned_abs() as usize,
            Some(_) => {
                return Err(wrong("has an exponent, so the spreadsheet may have rounded it")
                    .hint("format the amounts as numbers with all their digits"));
            }
        };
        let number = Self { text: digits.trim_end().to_owned(), unit: unit.to_owned(), shift };
        if number.split_by_each_mark() == [None, None] {
            return Err(wrong("is not an amount"));
        }
        if before.contains(['-', '−', '(']) || after.trim() == "-" {
            return Err(wrong("is negative"));
        }
        Ok(number)
    }

    /// Returns the amount in the asset's smallest unit, if its own unit has `places` decimal places.
    ///
    /// # Errors
    /// Fails if the amount is ambiguous, uses a different decimal mark from the table, has too many decimal
    /// places, or is too large.
    pub(super) fn value(&self, places: usize, mark: Option<TableMark>) -> Outcome<U256> {
        let text = &self.text;
        let (whole, fraction) = match (mark, self.split_by_each_mark()) {
            (None, [Some(by_point), Some(by_comma)]) if by_point != by_comma => {
                return Err(ambiguous_amount_error(text));
            }
            (None, [by_point, by_comma]) => by_point.or(by_comma).unwrap_or_default(),
            (Some(TableMark { mark, row }), _) => self.split_by_mark(mark).ok_or_else(|| {
                let own = mark.other().name();
                let source = row.map_or("--decimal".to_owned(), |row| format!("row {row}"));
                let message = format!("{text} needs a decimal {own}, but {source} has a {}", mark.name());
                Failure::usage(codes::BAD_AMOUNT, message).hint("write all amounts in the same way")
            })?,
        };
        let padded = "0".repeat(self.shift) + &whole;
        let (whole, moved) = padded.split_at(whole.len());
        to_smallest_unit(whole, &[moved, fraction].concat(), places).map_err(|problem| {
            let exponent = if self.shift > 0 { format!("e-{}", self.shift) } else { String::new() };
            Failure::usage(codes::BAD_AMOUNT, format!("{text}{exponent} {problem}"))
        })
    }

    /// Returns true if `cell` looks like a small number that a spreadsheet rounded for display: a capital `E`
    /// and at most six digits.
    pub(super) fn may_be_rounded(&self, cell: &str) -> bool {
        self.shift > 0 && cell.contains('E') && self.text.len() <= "1.23456".len()
    }

    /// Returns the integer and fraction digits under both interpretations: first with a decimal point, then
    /// with a decimal comma.
    fn split_by_each_mark(&self) -> [Option<(String, &str)>; 2] {
        [Mark::Point, Mark::Comma].map(|mark| self.split_by_mark(mark))
    }

    /// Splits the amount into its integer and fraction digits, taking `mark` (point or comma) as the decimal
    /// separator. Returns `None` if the amount is invalid in that format. With an exponent, points and commas
    /// are not accepted as thousands separators.
    fn split_by_mark(&self, mark: Mark) -> Option<(String, &str)> {
        if self.shift != 0 && self.text.contains(mark.other().as_char()) {
            return None;
        }
        split_at_decimal_mark(&self.text, mark)
    }
}

/// Sums the numbers in a column, whatever their unit. Returns `None` if one is negative, ambiguous or a formula.
pub(super) fn format_total<'a>(cells: impl Iterator<Item = &'a str>, flag: Option<Mark>) -> Option<String> {
    let cells: Vec<&str> =
        cells.filter(|cell| cell.contains(char::is_numeric) || cell.starts_with('=')).collect();
    let mark = TableMark::detect(flag, cells.iter().copied().enumerate());
    let mut total = U256::ZERO;
    for cell in cells {
        total = total.checked_add(Number::parse(cell).ok()?.value(SYN_DECIMALS, mark).ok()?)?;
    }
    Some(decimal(total, SYN_DECIMALS))
}

/// Returns true if `word` is a currency sign, or a well-known unit other than the native coin's.
pub(super) fn is_currency(word: &str) -> bool {
    word.contains(|sign| matches!(sign, '$' | '¢'..='¥' | '\u{20A0}'..='\u{20CF}'))
        && !word.contains(|letter: char| letter.is_lowercase() || letter.is_ascii_digit())
        || CURRENCIES.split(' ').any(|currency| word.eq_ignore_ascii_case(currency))
}

/// Returns true if `text` looks like an address that a spreadsheet converted to a number, such as
/// `2.75917E+47` or the same value written out in full.
pub(super) fn is_mangled_address(text: &str) -> bool {
    let (number, exponent) = split_exponent(text);
    let is_large = exponent.map_or(number.len() > 40, |exponent| exponent >= 30);
    is_large
        && number.starts_with(is_digit)
        && number.chars().all(|character| is_digit(character) || ".,".contains(character))
}

/// Splits off an exponent suffix such as `E+47`, if `text` has one.
fn split_exponent(text: &str) -> (&str, Option<i32>) {
    let split =
        text.split_once(['e', 'E']).and_then(|(number, exponent)| Some((number, exponent.parse().ok()?)));
    split.map_or((text, None), |(number, exponent)| (number, Some(exponent)))
}

fn is_digit(character: char) -> bool {
    character.is_ascii_digit()
}

/// Splits a number into its integer and fraction digits. Returns `None` if the number is invalid with `mark`
/// as its decimal mark.
fn split_at_decimal_mark(number: &str, mark: Mark) -> Option<(String, &str)> {
    let is_digits = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    let (whole, fraction) = number.split_once(mark.as_char()).unwrap_or((number, "0"));
    let groups: Vec<&str> = whole
        .split(|character| character == mark.other().as_char() || SPACERS.contains(&character))
        .collect();
    let is_grouped = match groups[..] {
        [only] => only.is_empty() && !number.is_empty() || is_digits(only),
        // The Indian numbering system groups all but the last three digits in pairs.
        [first, ref middle @ .., last] => {
            let has = |size: usize| first.len() <= size && middle.iter().all(|group| group.len() == size);
            let is_one_mark = !(whole.contains(SPACERS) && whole.contains(mark.other().as_char()));
            groups.iter().all(|group| is_digits(group))
                && !first.starts_with('0')
                && last.len() == 3
                && (has(3) || has(2))
                && is_one_mark
        }
        [] => false,
    };
    (is_grouped && is_digits(fraction)).then(|| (groups.concat(), fraction))
}

/// Removes invisible characters from a cell, and converts the full-width characters of East Asian keyboards
/// to ASCII.
fn normalise_characters(cell: &str) -> String {
    let ascii = |character: char| match character {
        '\u{FF01}'..='\u{FF5E}' => char::from_u32(u32::from(character) - 0xFEE0).unwrap_or(character),
        '’' => '\'',
        _ => character,
    };
    if cell.is_ascii() { cell.to_owned() } else { trim_pasted(cell).chars().map(ascii).collect() }
}

fn ambiguous_amount_error(text: &str) -> Failure {
    let mark = if text.contains('.') { Mark::Point } else { Mark::Comma };
    let thousands = text.replace(mark.as_char(), "");
    let fraction = text.replace(',', ".");
    let fraction = fraction.trim_end_matches('0').trim_end_matches('.');
    let message = format!(
        "{text} is ambiguous: it is {fraction} with --decimal {}, and {thousands} with --decimal {}",
        mark.name(),
        mark.other().name()
    );
    Failure::usage(codes::AMBIGUOUS_AMOUNT, message).hint("name the file's decimal mark with --decimal")
}
