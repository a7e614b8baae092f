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

use super::quote;
use crate::names::trim_pasted;
use crate::text::amount::{Units, decimal, is_coin_unit, to_smallest_unit};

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

/// An amount as written in a cell, before its decimal mark is known.
#[derive(Debug)]
pub(super) struct Number {
    /// The amount's digits and separators, without its unit or exponent.
    text: String,
    /// The number of decimal places in the amount's unit, such as 18 for SYN or 9 for gwei.
    places: usize,
    /// The magnitude of the amount's negative exponent, such as 5 for `7.5e-05`, or 0 if there is none.
    shift: usize,
}

/// The decimal mark of a table, and how it was determined.
#[derive(Debug)]
pub(super) enum Marks {
    /// No amount in the table shows whether the decimal separator is a point or a comma.
    Unknown,
    /// The user specified the decimal mark with `--decimal`.
    Given(Mark),
    /// The decimal mark was inferred from the amount in the given row, which is the first to reveal it.
    Inferred(Mark, usize),
}

/// An amount cell, split into its number, unit, sign and exponent.
struct Parts<'a> {
    number: &'a str,
    unit: &'a str,
    is_negative: bool,
    exponent: Option<i32>,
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

impl Marks {
    /// Determines the table's decimal mark from `--decimal`, or else from the first amount that reveals it.
    pub(super) fn detect<'a>(
        flag: Option<Mark>,
        mut amounts: impl Iterator<Item = (usize, &'a Number)>,
    ) -> Self {
        let shown = |(row, amount): (usize, &Number)| match amount.split_by_each_mark() {
            [Some(_), None] => Some(Self::Inferred(Mark::Point, row)),
            [None, Some(_)] => Some(Self::Inferred(Mark::Comma, row)),
            _ => None,
        };
        flag.map(Self::Given).or_else(|| amounts.find_map(shown)).unwrap_or(Self::Unknown)
    }
}

impl Number {
    /// Parses an amount cell. `stated` lists any units that the header or the row's other cells specify.
    ///
    /// # Errors
    /// Fails if the cell is not an amount, or if its unit is not in `units`.
    pub(super) fn read(cell: &str, stated: &[&str], units: &Units) -> Outcome<Self> {
        let wrong = |problem: &str| Failure::usage(codes::BAD_AMOUNT, format!("{} {problem}", quote(cell)));
        let text = normalise_characters(cell);
        if text.is_empty() {
            return Err(Failure::usage(codes::BAD_AMOUNT, "this row has no amount"));
        }
        let parts = Parts::of(&text).ok_or_else(|| wrong("is not an amount"))?;
        if parts.is_negative {
            return Err(wrong("is negative"));
        }
        let shift = match parts.exponent {
            None => 0,
            Some(small @ -99..0) => small.unsigned_abs() as usize,
            Some(_) => {
                return Err(wrong("has an exponent, so the spreadsheet may have rounded it")
                    .hint("format the amounts as numbers with all their digits"));
            }
        };
        let mut places = None;
        for unit in stated.iter().chain([&parts.unit]).filter(|unit| !unit.is_empty()) {
            let own = units.decimals_of(unit).ok_or_else(|| {
                let message =
                    format!("{} is in a foreign unit, {}, not in {}", quote(cell), quote(unit), units.main());
                Failure::usage(codes::FOREIGN_UNIT, message).hint(
                    "convert the amounts, or remove the word if it is not a unit; a list in a token \
                         needs --token, and amounts in its smallest unit need the title `amount (base units)`",
                )
            })?;
            if *places.get_or_insert(own) != own {
                return Err(wrong("has another unit than its column"));
            }
        }
        let places = places.or_else(|| units.decimals_of("")).unwrap_or_default();
        let number = Self { text: parts.number.to_owned(), places, shift };
        if number.split_by_each_mark() == [None, None] { Err(wrong("is not an amount")) } else { Ok(number) }
    }

    /// Parses an amount cell like [`Self::read`], but in the asset's smallest unit. The `stated` units may name the
    /// asset, but the cell itself must not have a larger unit.
    pub(super) fn read_in_smallest_unit(cell: &str, stated: &[&str], units: &Units) -> Outcome<Self> {
        let own = Self::read(cell, &[], units)?;
        let with_stated = Self::read(&own.text, stated, units)?;
        let has_unit = Parts::of(&normalise_characters(cell)).is_some_and(|parts| !parts.unit.is_empty());
        let names_only_asset = with_stated.places == 0 || Some(with_stated.places) == units.decimals_of("");
        if has_unit && own.places != 0 || !names_only_asset {
            return Err(Failure::usage(
                codes::BAD_AMOUNT,
                format!("{} has another unit than its column", quote(cell)),
            ));
        }
        Ok(Self { places: 0, ..own })
    }

    /// Returns true if a cell is meant as an amount, even an invalid one. `Invoice 12` and `1.3.2026` are not
    /// amounts.
    pub(super) fn looks_like_amount(cell: &str, units: &Units) -> bool {
        let text = normalise_characters(cell);
        Parts::of(&text).is_some_and(|Parts { number, unit, .. }| {
            let is_unit = units.decimals_of(unit).is_some() || is_coin_unit(unit) || is_currency(unit);
            is_unit
                && [Mark::Point, Mark::Comma]
                    .into_iter()
                    .any(|mark| split_at_decimal_mark(number, mark).is_some())
        }) && !is_mangled_address(&text)
    }

    /// Returns the amount in the asset's smallest unit.
    ///
    /// # Errors
    /// Fails if the amount is ambiguous, uses a different decimal mark from the table, has too many decimal
    /// places, or is too large.
    pub(super) fn value(&self, marks: &Marks) -> Outcome<U256> {
        let text = &self.text;
        let (whole, fraction) = match (marks, self.split_by_each_mark()) {
            (Marks::Unknown, [Some(by_point), Some(by_comma)]) if by_point != by_comma => {
                return Err(ambiguous_amount_error(text));
            }
            (Marks::Unknown, [by_point, by_comma]) => by_point.or(by_comma).unwrap_or_default(),
            (Marks::Given(mark), _) => self.split_by_mark(*mark).ok_or_else(|| {
                Failure::usage(codes::BAD_AMOUNT, format!("{text} does not fit --decimal {}", mark.name()))
            })?,
            (Marks::Inferred(mark, row), _) => self.split_by_mark(*mark).ok_or_else(|| {
                let own = mark.other().name();
                let other = mark.name();
                Failure::usage(
                    codes::BAD_AMOUNT,
                    format!("{text} needs a decimal {own}, but row {row} a decimal {other}"),
                )
                .hint("write all amounts in the same way")
            })?,
        };
        let padded = "0".repeat(self.shift) + &whole;
        let (whole, moved) = padded.split_at(whole.len());
        to_smallest_unit(whole, &[moved, fraction].concat(), self.places).map_err(|problem| {
            let exponent = if self.shift > 0 { format!("e-{}", self.shift) } else { String::new() };
            Failure::usage(codes::BAD_AMOUNT, format!("{text}{exponent} {problem}"))
        })
    }

    /// Returns true if `cell` looks like a small number that a spreadsheet rounded for display: a capital `E`
    /// and at most six digits.
    pub(super) fn may_be_rounded(&self, cell: &str) -> bool {
        self.shift > 0 && cell.contains('E') && self.text.len() <= "1.23456".len()
    }

    /// Returns the number of decimal places in the amount's unit, such as 18 for SYN or 9 for gwei.
    pub(super) fn unit_decimals(&self) -> usize {
        self.places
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

impl<'a> Parts<'a> {
    /// Splits a cell into its parts. Returns `None` unless the cell has one number, with a unit on at most
    /// one side.
    fn of(text: &'a str) -> Option<Self> {
        let is_of_number = |character: char| character.is_ascii_digit() || ".,".contains(character);
        let (before, rest) = text.split_at(text.find(is_of_number)?);
        let end = rest.find(|character| !is_of_number(character) && !SPACERS.contains(&character));
        let (number, after) = rest.split_at(end.unwrap_or(rest.len()));
        let (first, others) = after.split_once(' ').unwrap_or((after, ""));
        let exponent = exponent(first);
        let after = if exponent.is_some() { others } else { after };
        let is_sign = |character: char| "+-−() ".contains(character);
        let unit = match (before.trim_matches(is_sign), after.trim_matches(is_sign)) {
            (unit, "") | ("", unit) => unit,
            _ => return None,
        };
        let is_negative = before.contains(['-', '−', '(']) || after.trim() == "-";
        let is_word =
            !unit.contains([' ', '/', ':']) && !unit.starts_with(|first: char| first.is_ascii_digit());
        is_word.then_some(Self { number: number.trim_end(), unit, is_negative, exponent })
    }
}

/// Sums the numbers in a column, whatever their unit. Returns `None` if one is negative or ambiguous.
pub(super) fn format_total<'a>(cells: impl Iterator<Item = &'a str>, flag: Option<Mark>) -> Option<String> {
    let mut numbers = Vec::new();
    for cell in cells.map(normalise_characters) {
        let Some(parts) = Parts::of(&cell) else { continue };
        let units = Units::named([parts.unit.to_owned()].into_iter(), SYN_DECIMALS);
        numbers.push(Number::read(&cell, &[], &units).ok()?);
    }
    let marks = Marks::detect(flag, numbers.iter().enumerate());
    let total =
        numbers.iter().try_fold(U256::ZERO, |sum, number| sum.checked_add(number.value(&marks).ok()?))?;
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
    let length = text.find(|character: char| !character.is_ascii_digit() && !".,".contains(character));
    match text.split_at(length.unwrap_or(text.len())) {
        (number, "") => number.len() > 40,
        (number, rest) => !number.is_empty() && exponent(rest).is_some_and(|exponent| exponent >= 30),
    }
}

/// Parses an exponent suffix such as `E+47`.
fn exponent(text: &str) -> Option<i32> {
    text.strip_prefix(['e', 'E'])?.parse().ok()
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
