//! Parses integer arguments such as `42`, `0x2a`, `1_000`, `12e18`, `1.5syn`, `5gwei` and `-7`.
//!
//! A plain number is passed unscaled, in the contract's own unit. With a decimal point or an exponent, the
//! result must still be an integer.

use alloy_primitives::{I256, U256};

/// Units that may follow a number, with their decimal places.
const UNITS: [(&str, usize); 4] = [("gwei", 9), ("wei", 0), ("syn", 18), ("SYN", 18)];
/// The maximum decimal exponent: 10^77 is the largest power of ten below 2^256.
const LARGEST_EXPONENT: usize = 77;

/// An error from parsing an integer argument.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NumberError {
    /// The text is not in any supported number format.
    #[error("is not a number: write 42, 12e18, 1.5syn, 5gwei or 0x2a")]
    Form,
    /// The `.` in the number could be either a decimal point or a thousands separator, as in `1.000`.
    #[error("can mean {0} or {0}000: write one of them")]
    Point(String),
    /// The number has a fractional part.
    #[error("is not a whole number")]
    Fraction,
    /// The number is outside the range of its type.
    #[error("does not fit: {0}")]
    Range(String),
}

/// Parses an unsigned integer that must fit in `bits` bits.
pub fn unsigned(text: &str, bits: usize) -> Result<U256, NumberError> {
    let (negative, magnitude) = parse_sign_and_magnitude(text)?;
    let range = || NumberError::Range(format!("a uint{bits} is 0 to 2^{bits} - 1"));
    if (negative && !magnitude.is_zero()) || magnitude.bit_len() > bits {
        return Err(range());
    }
    Ok(magnitude)
}

/// Parses a signed integer that must fit in `bits` bits.
pub fn signed(text: &str, bits: usize) -> Result<I256, NumberError> {
    let (negative, magnitude) = parse_sign_and_magnitude(text)?;
    let range = || NumberError::Range(format!("an int{bits} is -2^{0} to 2^{0} - 1", bits.saturating_sub(1)));
    // In two's complement, the minimum's magnitude is one greater than the maximum's.
    let least = U256::ONE << bits.saturating_sub(1);
    let fits = if negative { magnitude <= least } else { magnitude < least };
    if !fits {
        return Err(range());
    }
    let raw = I256::from_raw(magnitude);
    Ok(if negative { raw.wrapping_neg() } else { raw })
}

/// Parses a number into its sign (true if negative) and its magnitude.
fn parse_sign_and_magnitude(text: &str) -> Result<(bool, U256), NumberError> {
    let text = text.trim();
    let (negative, text) = match text.strip_prefix('-') {
        Some(rest) => (true, rest),
        None => (false, text),
    };
    let magnitude = match text.strip_prefix("0x") {
        Some(digits) => parse_hex(digits)?,
        None => parse_decimal(text)?,
    };
    Ok((negative, magnitude))
}

fn parse_hex(digits: &str) -> Result<U256, NumberError> {
    if digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return Err(NumberError::Form);
    }
    U256::from_str_radix(digits, 16).map_err(|_| NumberError::Range("it has more than 256 bits".to_owned()))
}

fn parse_decimal(text: &str) -> Result<U256, NumberError> {
    let unit = UNITS.into_iter().find_map(|(unit, places)| Some((text.strip_suffix(unit)?, places)));
    let (number, mut places) = unit.unwrap_or((text, 0));
    let (number, exponent) = match number.trim_end().split_once(['e', 'E']) {
        // A unit together with an exponent is easy to misread.
        Some(_) if unit.is_some() => return Err(NumberError::Form),
        Some((number, exponent)) => (number, exponent.parse::<u8>().map_err(|_| NumberError::Form)?.into()),
        None => (number.trim_end(), 0),
    };
    places += exponent;
    if places > LARGEST_EXPONENT {
        return Err(NumberError::Range("it has more than 256 bits".to_owned()));
    }
    let (whole, fraction) = number.split_once('.').map_or((number, None), |(a, b)| (a, Some(b)));
    let digits = |part: &str| {
        let part = part.replace('_', "");
        (!part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit())).then_some(part)
    };
    let whole = digits(whole).ok_or(NumberError::Form)?;
    let fraction = fraction.map_or(Some(String::new()), digits).ok_or(NumberError::Form)?;
    if fraction == "000" && places == 0 && whole.len() <= 3 && !whole.starts_with('0') {
        return Err(NumberError::Point(whole));
    }
    let fraction = fraction.trim_end_matches('0');
    if fraction.len() > places {
        return Err(NumberError::Fraction);
    }
    U256::from_str_radix(&format!("{whole}{fraction:0<places$}"), 10)
        .map_err(|_| NumberError::Range("it has more than 256 bits".to_owned()))
}

/// Abbreviates a number with many trailing zeros, as in `12e18` or `1.5e18`. Returns `None` if that would not
/// be easier to read.
pub fn abbreviate_with_exponent(number: U256) -> Option<String> {
    let digits = number.to_string();
    let significant = digits.trim_end_matches('0');
    if digits.len() < 10 || significant.len() + 6 > digits.len() {
        return None;
    }
    // Coins and most tokens have 18 decimals. Below a ten-thousandth of those, gwei are easier to read.
    let exponent = if digits.len() > 14 { 18 } else { 9 };
    let digits = format!("{digits:0>width$}", width = exponent + 1);
    let (whole, fraction) = digits.split_at(digits.len() - exponent);
    let fraction = fraction.trim_end_matches('0');
    Some(if fraction.is_empty() {
        format!("{whole}e{exponent}")
    } else {
        format!("{whole}.{fraction}e{exponent}")
    })
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn numbers_are_parsed_in_decimal_hex_exponent_and_unit_forms() {
        let coin = U256::from(10).pow(U256::from(18));
        for (text, value) in [
            ("0", U256::ZERO),
            ("-0", U256::ZERO),
            ("42", U256::from(42)),
            ("1_000_000", U256::from(1_000_000)),
            ("0x2a", U256::from(42)),
            ("0xFF", U256::from(255)),
            ("12e18", U256::from(12) * coin),
            ("1.5e18", U256::from(15) * coin / U256::from(10)),
            ("1.5syn", U256::from(15) * coin / U256::from(10)),
            ("1.50 SYN", U256::from(15) * coin / U256::from(10)),
            ("5gwei", U256::from(5_000_000_000u64)),
            ("7wei", U256::from(7)),
            ("2.0", U256::from(2)),
            ("0e77", U256::ZERO),
        ] {
            assert_eq!(unsigned(text, 256), Ok(value), "{text}");
        }
        assert_eq!(unsigned(&U256::MAX.to_string(), 256), Ok(U256::MAX));
    }

    #[test]
    fn malformed_and_fractional_numbers_are_rejected_and_never_rounded() {
        for text in
            ["", "-", "x", "1,000", "1e", "1e-3", "0x", "0xg", ".5", "5.", "1.5.2", "1e18gwei", "1 2", "+1"]
        {
            assert_eq!(unsigned(text, 256), Err(NumberError::Form), "{text}");
        }
        for text in ["1.000", "120.000"] {
            assert_matches!(unsigned(text, 256), Err(NumberError::Point(_)), "{text}");
        }
        assert_eq!(unsigned("1.000syn", 256), unsigned("1syn", 256));
        for text in ["1.5", "1.23e1", "0.5wei", "1.0000000001gwei"] {
            assert_eq!(unsigned(text, 256), Err(NumberError::Fraction), "{text}");
        }
        for (text, bits) in [("-1", 256), ("256", 8), ("1e78", 256), ("2e77", 256), ("1e255", 256)] {
            assert_matches!(unsigned(text, bits), Err(NumberError::Range(_)), "{text}");
        }
    }

    #[test]
    fn signed_numbers_are_parsed_up_to_the_limits_of_their_type() {
        assert_eq!(signed("-128", 8), Ok(I256::try_from(-128).unwrap()));
        assert_eq!(signed("127", 8), Ok(I256::try_from(127).unwrap()));
        assert!(signed("-129", 8).is_err() && signed("128", 8).is_err());
        assert_eq!(signed(&I256::MIN.to_string(), 256), Ok(I256::MIN));
        assert_eq!(signed("-1e3", 256), Ok(I256::try_from(-1_000).unwrap()));
    }

    #[test]
    fn large_numbers_are_abbreviated_with_an_exponent_and_parse_back() {
        let number = |text: &str| unsigned(text, 256).unwrap();
        for (text, short) in [
            ("12e18", "12e18"),
            ("1.5e18", "1.5e18"),
            ("5gwei", "5e9"),
            ("120e18", "120e18"),
            ("1e9", "1e9"),
            ("975e15", "0.975e18"),
            ("1e14", "0.0001e18"),
            ("5e13", "50000e9"),
        ] {
            assert_eq!(abbreviate_with_exponent(number(text)).as_deref(), Some(short), "{text}");
            assert_eq!(number(short), number(text));
        }
        for text in ["0", "1000000", "1234567890123", "1000000000000000001"] {
            assert_eq!(abbreviate_with_exponent(number(text)), None, "{text}");
        }
    }
}
