//! Parses amounts that users type in SYN or token units, and detects decimal points that may have been meant
//! as thousands separators.

use synod_types::U256;
pub use synod_types::amount::format_decimal as decimal;
use synod_types::amount::{GWEI_DECIMALS, SYN_DECIMALS};

use crate::text::escape_and_quote;

/// The unit names of the native coin, which are matched case-insensitively.
const UNITS: [&str; 3] = ["syn", "gwei", "wei"];
/// The accepted units of SYN or of a token, each with its number of decimals. The first unit is the default.
#[derive(Debug, Clone)]
pub struct Units(Vec<(String, usize)>);

/// The reason why a text is not an amount. Each `text` is escaped and quoted.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadAmountError {
    /// The text is not a plain decimal number with a known unit.
    #[error("{text} is not an amount of {unit}: write 12.5, without commas or exponents")]
    Malformed { text: String, unit: String },
    /// The number cannot be expressed in the smallest unit.
    #[error("{text} {problem}")]
    OutOfRange { text: String, problem: RangeError },
}

/// The reason why a number cannot be expressed in the smallest unit. The message is meant to follow the number.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum RangeError {
    /// The number is not a whole multiple of the smallest unit.
    #[error("has more than {places} decimal places, and amounts are never rounded")]
    TooPrecise { places: usize },
    /// The result does not fit into 256 bits.
    #[error("is more than an account can hold")]
    TooLarge,
}

impl Units {
    /// Returns the units of the native coin: SYN, gwei and wei.
    pub fn of_coin() -> Self {
        let units = [("SYN", SYN_DECIMALS), ("gwei", GWEI_DECIMALS), ("wei", 0)];
        Self(units.map(|(unit, places)| (unit.to_owned(), places)).into())
    }

    /// Creates a single unit with `decimals` decimal places and several alternative names.
    pub fn named(names: impl Iterator<Item = String>, decimals: usize) -> Self {
        Self(names.map(|name| (name, decimals)).collect())
    }

    /// Returns the name of the default unit, which applies to a number without a unit.
    pub fn main(&self) -> &str {
        &self.0[0].0
    }

    /// Returns the number of decimals of `unit`, ignoring case, or `None` for an unknown unit. An empty
    /// string selects the default unit.
    pub fn decimals_of(&self, unit: &str) -> Option<usize> {
        let found = self.0.iter().find(|(own, _)| unit.is_empty() || own.eq_ignore_ascii_case(unit));
        found.map(|(_, places)| *places)
    }

    /// Parses an amount such as `12.5` or `12.5 GLD` into the asset's smallest unit.
    ///
    /// # Errors
    /// Fails if the amount is malformed, too precise or too large.
    pub fn read(&self, text: &str) -> Result<U256, ReadAmountError> {
        let text = text.trim();
        let is_number = |character: char| character.is_ascii_digit() || character == '.';
        let (number, unit) =
            text.split_at(text.find(|character| !is_number(character)).unwrap_or(text.len()));
        let (whole, fraction) = number.split_once('.').unwrap_or((number, "0"));
        let is_plain = !whole.is_empty() && !fraction.is_empty() && !fraction.contains('.');
        let text = escape_and_quote(text);
        let places = if is_plain { self.decimals_of(unit.trim()) } else { None };
        let Some(places) = places else {
            return Err(ReadAmountError::Malformed { text, unit: self.main().to_owned() });
        };
        to_smallest_unit(whole, fraction, places)
            .map_err(|problem| ReadAmountError::OutOfRange { text, problem })
    }
}

/// Returns true if `word` is SYN, gwei or wei, ignoring case.
pub fn is_coin_unit(word: &str) -> bool {
    UNITS.iter().any(|unit| word.eq_ignore_ascii_case(unit))
}

/// Returns the decimal number `whole.fraction` multiplied by 10^`places`.
///
/// # Errors
/// Fails if the result is not an integer or overflows.
pub fn to_smallest_unit(whole: &str, fraction: &str, places: usize) -> Result<U256, RangeError> {
    let fraction = fraction.trim_end_matches('0');
    if fraction.len() > places {
        return Err(RangeError::TooPrecise { places });
    }
    let digits = format!("0{whole}{fraction:0<places$}");
    U256::from_str_radix(&digits, 10).map_err(|_| RangeError::TooLarge)
}

/// Merges a numeric command-line argument with a coin unit that follows it, so `1` and `SYN` become `1 SYN`.
/// A pair is merged only if `is_amount` returns true for the arguments up to and including the number.
pub fn join_units(words: &[String], is_amount: impl Fn(&[String]) -> bool) -> Vec<String> {
    join(words, |before, word| is_coin_unit(word) && is_amount(before))
}

/// Merges each number on a command line with the unit that follows it, so that an unquoted `12.5 SYN` becomes
/// one argument. If `--token` is present, any word counts as a unit, as in `12.5 GLD`.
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

/// Returns true if the argument is a number or assigns one, such as `1.5`, `--value=1.5` or `alice=1.5`.
fn ends_with_number(word: &str) -> bool {
    let number = word.rsplit('=').next().unwrap_or(word);
    number.starts_with(|first: char| first.is_ascii_digit())
        && number.chars().all(|character| character.is_ascii_digit() || "._,".contains(character))
}

/// Returns a warning if the point in an amount may be a thousands separator, as in `1.000`, `250.000 SYN` or
/// `1.500e18`.
pub fn ambiguity_warning(amount: &str) -> Option<String> {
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
    fn token_amounts_are_parsed_and_formatted_with_the_tokens_decimals() {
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
    fn only_a_point_that_may_be_a_thousands_separator_causes_a_warning() {
        for amount in ["1.000", "250.500", "250.000 SYN", "1.000gwei", "1.500e18", "-1.000syn"] {
            assert!(ambiguity_warning(amount).is_some(), "{amount}");
        }
        for amount in ["0.125", "12.5", "1000.000", "1.0000", "1.5e18", "1000"] {
            assert_eq!(ambiguity_warning(amount), None, "{amount}");
        }
    }
}
