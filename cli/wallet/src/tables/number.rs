//! Reads amounts as spreadsheets write them: `12.5`, `12,50`, `1,234.50`, `1.234,50`, `1 234,50`, `12.5 SYN`, `7.5e-05`.
//!
//! Most numbers show which mark is the decimal one. `1.000` and `1,000` do not: they follow the table's other amounts,
//! or `--decimal`. The separator of the cells tells nothing, because every spreadsheet lets its user choose it.

use synod_client::failure::{Failure, Outcome};
use synod_types::U256;

use super::quote;
use crate::names::as_meant;
use crate::text::amount::{Units, is_coin_unit, scaled};

/// Well-known units that are not the coin's.
const CURRENCIES: &[&str] = &[
    "aud",
    "avax",
    "bnb",
    "brl",
    "btc",
    "busd",
    "cad",
    "cent",
    "cents",
    "chf",
    "cny",
    "czk",
    "dai",
    "dkk",
    "dollar",
    "dollars",
    "eth",
    "ether",
    "eur",
    "euro",
    "euros",
    "finney",
    "gbp",
    "hkd",
    "inr",
    "jpy",
    "krw",
    "kwei",
    "matic",
    "millions",
    "mwei",
    "mxn",
    "nzd",
    "pln",
    "sats",
    "satoshi",
    "sek",
    "sgd",
    "steth",
    "szabo",
    "thousands",
    "usd",
    "usdc",
    "usdt",
    "wbtc",
    "weth",
    "xdai",
];
/// Marks that only ever separate thousands.
const SPACERS: [char; 3] = [' ', '\'', '_'];

/// A decimal mark.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mark {
    /// 1,234.50
    Point,
    /// 1.234,50
    Comma,
}

/// An amount as it is written.
#[derive(Debug)]
pub(super) struct Number {
    /// Its digits and marks.
    text: String,
    /// The decimal places of its unit.
    places: usize,
    /// By how many places its negative exponent moves the decimal mark.
    shift: usize,
}

/// The decimal mark of a table.
#[derive(Debug)]
pub(super) enum Marks {
    /// No amount shows it.
    Unknown,
    /// `--decimal` gives it.
    Given(Mark),
    /// The amount in this row is the first that shows it.
    Shown(Mark, usize),
}

/// The parts of a cell.
struct Parts<'a> {
    number: &'a str,
    unit: &'a str,
    is_negative: bool,
    exponent: Option<i32>,
}

impl Mark {
    /// The character.
    pub fn sign(self) -> char {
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
    /// The mark that the flag gives, or that the amounts show.
    pub(super) fn of<'a>(flag: Option<Mark>, mut amounts: impl Iterator<Item = (usize, &'a Number)>) -> Self {
        let shown = |(row, amount): (usize, &Number)| match amount.readings() {
            [Some(_), None] => Some(Self::Shown(Mark::Point, row)),
            [None, Some(_)] => Some(Self::Shown(Mark::Comma, row)),
            _ => None,
        };
        flag.map(Self::Given).or_else(|| amounts.find_map(shown)).unwrap_or(Self::Unknown)
    }
}

impl Number {
    /// Reads a cell. `stated` are the units that the header and the row give beside it, or nothing.
    ///
    /// # Errors
    /// When it is no amount, or not in one of `units`.
    pub(super) fn read(cell: &str, stated: &[&str], units: &Units) -> Outcome<Self> {
        let wrong = |problem: &str| Failure::usage("bad_amount", format!("{} {problem}", quote(cell)));
        let text = narrow(cell);
        if text.is_empty() {
            return Err(Failure::usage("bad_amount", "it has no amount"));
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
            let own = units.places(unit).ok_or_else(|| {
                let message =
                    format!("{} is in a foreign unit, {}, not in {}", quote(cell), quote(unit), units.main());
                Failure::usage("foreign_unit", message)
                    .hint("convert the amounts, or remove the word if it is no unit; a list in a token needs --token")
            })?;
            if *places.get_or_insert(own) != own {
                return Err(wrong("has another unit than its column"));
            }
        }
        let places = places.or_else(|| units.places("")).unwrap_or_default();
        let number = Self { text: parts.number.to_owned(), places, shift };
        if number.readings() == [None, None] { Err(wrong("is not an amount")) } else { Ok(number) }
    }

    /// Whether a cell is meant as an amount, even if it is a faulty one. `Invoice 12` and `1.3.2026` are not.
    pub(super) fn is_one(cell: &str, units: &Units) -> bool {
        let text = narrow(cell);
        Parts::of(&text).is_some_and(|Parts { number, unit, .. }| {
            let is_unit = units.places(unit).is_some() || is_coin_unit(unit) || is_currency(unit);
            is_unit && [Mark::Point, Mark::Comma].into_iter().any(|mark| digits(number, mark).is_some())
        }) && !is_mangled_address(&text)
    }

    /// The amount in the smallest unit.
    ///
    /// # Errors
    /// When it is ambiguous, has another decimal mark than the table, or is too fine or too large.
    pub(super) fn value(&self, marks: &Marks) -> Outcome<U256> {
        let text = &self.text;
        let (whole, fraction) = match (marks, self.readings()) {
            (Marks::Unknown, [Some(by_point), Some(by_comma)]) if by_point != by_comma => {
                return Err(ambiguous(text));
            }
            (Marks::Unknown, [by_point, by_comma]) => by_point.or(by_comma).unwrap_or_default(),
            (Marks::Given(mark), _) => self.reading(*mark).ok_or_else(|| {
                Failure::usage("bad_amount", format!("{text} does not fit --decimal {}", mark.name()))
            })?,
            (Marks::Shown(mark, row), _) => self.reading(*mark).ok_or_else(|| {
                let own = mark.other().name();
                let other = mark.name();
                Failure::usage(
                    "bad_amount",
                    format!("{text} needs a decimal {own}, but row {row} a decimal {other}"),
                )
                .hint("write all amounts in the same way")
            })?,
        };
        let padded = "0".repeat(self.shift) + &whole;
        let (whole, moved) = padded.split_at(whole.len());
        scaled(whole, &[moved, fraction].concat(), self.places).map_err(|problem| {
            let exponent = if self.shift > 0 { format!("e-{}", self.shift) } else { String::new() };
            Failure::usage("bad_amount", format!("{text}{exponent} {problem}"))
        })
    }

    /// Whether its `cell` is as a spreadsheet shows a small number: with a capital E, and at most six digits.
    pub(super) fn may_be_rounded(&self, cell: &str) -> bool {
        self.shift > 0 && cell.contains('E') && self.text.len() <= "1.23456".len()
    }

    /// The decimal places of its unit.
    pub(super) fn places(&self) -> usize {
        self.places
    }

    /// The digits before and after the decimal mark, if that is a point, and if it is a comma.
    fn readings(&self) -> [Option<(String, &str)>; 2] {
        [Mark::Point, Mark::Comma].map(|mark| self.reading(mark))
    }

    /// A number with an exponent has no thousands.
    fn reading(&self, mark: Mark) -> Option<(String, &str)> {
        digits(&self.text, mark).filter(|_| self.shift == 0 || !self.text.contains(mark.other().sign()))
    }
}

impl<'a> Parts<'a> {
    /// A cell has one number, and a unit on at most one side.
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

/// Whether a word is a well-known foreign unit, or the sign of a currency.
pub(super) fn is_currency(word: &str) -> bool {
    word.contains(|sign| matches!(sign, '$' | '¢'..='¥' | '\u{20A0}'..='\u{20CF}'))
        && !word.contains(|letter: char| letter.is_lowercase() || letter.is_ascii_digit())
        || CURRENCIES.iter().any(|currency| word.eq_ignore_ascii_case(currency))
}

/// Whether a text is a number as large as an address: `2.75917E+47`, or all of its digits.
pub(super) fn is_mangled_address(text: &str) -> bool {
    let length = text.find(|character: char| !character.is_ascii_digit() && !".,".contains(character));
    match text.split_at(length.unwrap_or(text.len())) {
        (number, "") => number.len() > 40,
        (number, rest) => !number.is_empty() && exponent(rest).is_some_and(|exponent| exponent >= 30),
    }
}

/// The exponent in `E+47`.
fn exponent(text: &str) -> Option<i32> {
    text.strip_prefix(['e', 'E'])?.parse().ok()
}

/// The digits before and after `mark`; `None` if the number cannot have this decimal mark.
fn digits(number: &str, mark: Mark) -> Option<(String, &str)> {
    let is_digits = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    let (whole, fraction) = number.split_once(mark.sign()).unwrap_or((number, "0"));
    let groups: Vec<&str> =
        whole.split(|character| character == mark.other().sign() || SPACERS.contains(&character)).collect();
    let is_grouped = match groups[..] {
        [only] => only.is_empty() && !number.is_empty() || is_digits(only),
        // India groups all but the last three digits in pairs.
        [first, ref middle @ .., last] => {
            let has = |size: usize| first.len() <= size && middle.iter().all(|group| group.len() == size);
            let is_one_mark = !(whole.contains(SPACERS) && whole.contains(mark.other().sign()));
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

/// A cell without invisible characters, and with ASCII for the full-width digits of East Asian keyboards.
fn narrow(cell: &str) -> String {
    let ascii = |character: char| match character {
        '\u{FF01}'..='\u{FF5E}' => char::from_u32(u32::from(character) - 0xFEE0).unwrap_or(character),
        '’' => '\'',
        _ => character,
    };
    if cell.is_ascii() { cell.to_owned() } else { as_meant(cell).chars().map(ascii).collect() }
}

fn ambiguous(text: &str) -> Failure {
    let mark = if text.contains('.') { Mark::Point } else { Mark::Comma };
    let thousands = text.replace(mark.sign(), "");
    let fraction = text.replace(',', ".");
    let fraction = fraction.trim_end_matches('0').trim_end_matches('.');
    let message = format!(
        "{text} is ambiguous: it is {fraction} with --decimal {}, and {thousands} with --decimal {}",
        mark.name(),
        mark.other().name()
    );
    Failure::usage("ambiguous_amount", message).hint("name the file's decimal mark with --decimal")
}
