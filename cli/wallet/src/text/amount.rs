//! Amounts as people write them: in the units of the coin or of a token, and with points that may separate thousands.

use synod_types::U256;
pub use synod_types::amount::format_decimal as decimal;
use synod_types::amount::{GWEI_DECIMALS, SYN_DECIMALS};

use crate::text::in_quotes;

/// The words that are taken for units, in any case.
const UNITS: [&str; 3] = ["syn", "gwei", "wei"];
/// The units of the coin or of a token, each with its decimal places. A bare number is in the first one.
#[derive(Debug, Clone)]
pub struct Units(Vec<(String, usize)>);

impl Units {
    /// SYN, gwei and wei.
    pub fn of_coin() -> Self {
        let units = [("SYN", SYN_DECIMALS), ("gwei", GWEI_DECIMALS), ("wei", 0)];
        Self(units.map(|(unit, places)| (unit.to_owned(), places)).into())
    }

    /// Several names for one unit with this number of decimal places.
    pub fn named(names: impl Iterator<Item = String>, decimals: usize) -> Self {
        Self(names.map(|name| (name, decimals)).collect())
    }

    /// The unit of a bare number.
    pub fn main(&self) -> &str {
        &self.0[0].0
    }

    /// The decimal places of a unit, in any letter case; `None` for a foreign one. No unit means the main one.
    pub fn places(&self, unit: &str) -> Option<usize> {
        let found = self.0.iter().find(|(own, _)| unit.is_empty() || own.eq_ignore_ascii_case(unit));
        found.map(|(_, places)| *places)
    }

    /// Reads `12.5` or `12.5 GLD`, and returns it in the smallest unit.
    ///
    /// # Errors
    /// The problem, as a sentence.
    pub fn read(&self, text: &str) -> Result<U256, String> {
        let text = text.trim();
        let is_number = |character: char| character.is_ascii_digit() || character == '.';
        let (number, unit) =
            text.split_at(text.find(|character| !is_number(character)).unwrap_or(text.len()));
        let (whole, fraction) = number.split_once('.').unwrap_or((number, "0"));
        let is_plain = !whole.is_empty() && !fraction.is_empty() && !fraction.contains('.');
        let text = in_quotes(text);
        let main = self.main();
        let Some(places) = self.places(unit.trim()).filter(|_| is_plain) else {
            return Err(format!(
                "{text} is not an amount of {main}: write 12.5, without commas or exponents"
            ));
        };
        scaled(whole, fraction, places).map_err(|problem| format!("{text} {problem}"))
    }
}

/// Whether a word is a unit of the coin, in any letter case.
pub fn is_coin_unit(word: &str) -> bool {
    UNITS.iter().any(|unit| word.eq_ignore_ascii_case(unit))
}

/// The number with these digits before and after its decimal mark, times 10^`places`.
///
/// # Errors
/// The problem, as the end of a sentence about the number.
pub fn scaled(whole: &str, fraction: &str, places: usize) -> Result<U256, String> {
    let fraction = fraction.trim_end_matches('0');
    if fraction.len() > places {
        return Err(format!("has more than {places} decimal places, and amounts are exact"));
    }
    let digits = format!("0{whole}{fraction:0<places$}");
    U256::from_str_radix(&digits, 10).map_err(|_| "is more than an account can hold".to_owned())
}

/// Joins each number with the unit in the next word: `1 SYN`. `is_amount` gets the words up to the number, and may forbid it.
pub fn join_units(words: &[String], is_amount: impl Fn(&[String]) -> bool) -> Vec<String> {
    join(words, |before, word| is_coin_unit(word) && is_amount(before))
}

/// The same for a command line with a word too many. Beside `--token`, any word may be a unit: `12.5 GLD`.
pub fn join_any_units(words: &[String]) -> Vec<String> {
    let has_token = words.iter().any(|word| word.split('=').next() == Some("--token"));
    join(words, |_, word| is_coin_unit(word) || has_token && word.starts_with(char::is_alphabetic))
}

fn join(words: &[String], is_unit: impl Fn(&[String], &str) -> bool) -> Vec<String> {
    let mut joined: Vec<String> = Vec::new();
    for word in words {
        let is_unit = is_unit(&joined, word);
        match joined.last_mut().filter(|last| is_unit && ends_with_number(last)) {
            Some(number) => *number = format!("{number} {word}"),
            None => joined.push(word.clone()),
        }
    }
    joined
}

/// `1.5`, `--value=1.5` or `alice=1.5`.
fn ends_with_number(word: &str) -> bool {
    let number = word.rsplit('=').next().unwrap_or(word);
    number.starts_with(|first: char| first.is_ascii_digit())
        && number.chars().all(|character| character.is_ascii_digit() || "._,".contains(character))
}

/// A warning if the point in an amount may be a thousands separator: `1.000`, `250.000 SYN`, `1.500e18`.
pub fn doubt(amount: &str) -> Option<String> {
    let amount = amount.trim();
    let (whole, rest) = amount.trim_start_matches('-').split_once('.')?;
    let digits = |text: &str| text.bytes().take_while(u8::is_ascii_digit).count();
    let is_doubtful = (1..=3).contains(&whole.len())
        && digits(whole) == whole.len()
        && !whole.starts_with('0')
        && digits(rest) == 3;
    is_doubtful.then(|| {
        format!("the point in {amount} is read as a decimal point; write thousands without separators")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_read_and_written_in_its_own_decimals() {
        let units = Units(vec![("GLD".to_owned(), 6), ("gold".to_owned(), 6)]);
        for text in ["12.5", "12.500000000", "12.5GLD", " 12.5 Gold"] {
            assert_eq!(units.read(text), Ok(U256::from(12_500_000)), "{text}");
        }
        for text in
            ["12.5 SYN", "1wei", "0.0000001", "1,5", "1e6", "-1", ".5", "1.", "1.2.3", "", &"9".repeat(75)]
        {
            assert!(units.read(text).is_err(), "{text}");
        }
        for (amount, places, text) in [(12_500_000, 6, "12.5"), (100, 0, "100"), (0, 2, "0"), (1, 3, "0.001")]
        {
            assert_eq!(decimal(U256::from(amount), places), text);
        }
    }

    #[test]
    fn an_amount_that_may_be_thousands_is_told_from_a_fraction() {
        for amount in ["1.000", "250.500", "250.000 SYN", "1.000gwei", "1.500e18", "-1.000syn"] {
            assert!(doubt(amount).is_some(), "{amount}");
        }
        for amount in ["0.125", "12.5", "1000.000", "1.0000", "1.5e18", "1000"] {
            assert_eq!(doubt(amount), None, "{amount}");
        }
    }
}
