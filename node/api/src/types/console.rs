//! Decodes the calls that the `console.log` of Hardhat and Foundry makes.
//!
//! Both libraries make a static call of `log(...)` to an address without code, so the messages are already in a
//! transaction's trace.
//!
//! A message may use `%s` and `%d`, and Foundry's `%x`, `%e` and `%18e`.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use alloy_primitives::{I256, address, hex, keccak256};
use synod_types::address::format_address;
use synod_types::amount::format_decimal;
use synod_types::{Address, B256, U256};

/// The address that `console.log` calls, which spells the function's name in ASCII.
pub const CONSOLE_ADDRESS: Address = address!("000000000000000000636F6e736F6c652e6c6f67");

/// The number of bytes of a string or a byte array that a message shows.
const MAX_VALUE_BYTES: usize = 1024;
/// The largest exponent in a placeholder such as `%18e`. A higher power of ten does not fit into 256 bits.
const MAX_DECIMALS: usize = 77;

/// The comma-separated parameter types of each overload of `log`, by selector.
static OVERLOADS: LazyLock<BTreeMap<[u8; 4], String>> = LazyLock::new(|| {
    let basic = ["uint256", "string", "bool", "address"];
    let mut lists = Vec::from(["", "int256", "bytes", "string,int256"].map(str::to_owned));
    lists.extend((1..=32).map(|length| format!("bytes{length}")));
    let mut combinations = Vec::from(basic.map(str::to_owned));
    for _ in 1..4 {
        let longer =
            combinations.iter().flat_map(|list| basic.map(|next| format!("{list},{next}"))).collect();
        lists.extend(std::mem::replace(&mut combinations, longer));
    }
    lists.extend(combinations);
    let mut overloads = BTreeMap::new();
    for list in lists {
        // Older versions of both libraries hash `uint` and `int` without their size.
        for spelling in [list.clone(), list.replace("int256", "int")] {
            let hash = keccak256(format!("log({spelling})"));
            overloads.insert([hash[0], hash[1], hash[2], hash[3]], list.clone());
        }
    }
    overloads
});

enum LoggedValue {
    Number { sign: &'static str, magnitude: U256 },
    Text(String),
}

/// Returns the message of a call to [`CONSOLE_ADDRESS`], or `None` if `input` is not a valid call of `log`.
pub(super) fn decode_log_message(input: &[u8]) -> Option<String> {
    let (selector, data) = input.split_first_chunk::<4>()?;
    let types = OVERLOADS.get(selector)?.split_terminator(',');
    let values: Option<Vec<_>> =
        types.enumerate().map(|(index, name)| decode(name, data, 32 * index)).collect();
    let mut values = values?.into_iter();
    let mut message = match values.next() {
        Some(LoggedValue::Text(template)) if values.len() > 0 => substitute(&template, &mut values),
        Some(first) => first.format("s"),
        None => String::new(),
    };
    for value in values {
        message.push(' ');
        message.push_str(&value.format("s"));
    }
    Some(message)
}

fn decode(type_name: &str, data: &[u8], offset: usize) -> Option<LoggedValue> {
    let word = word_at(data, offset)?;
    let text = match type_name {
        "uint256" => return Some(LoggedValue::Number { sign: "", magnitude: word }),
        "int256" => {
            let number = I256::from_raw(word);
            let sign = if number.is_negative() { "-" } else { "" };
            return Some(LoggedValue::Number { sign, magnitude: number.unsigned_abs() });
        }
        "bool" => (!word.is_zero()).to_string(),
        "address" => format_address(&Address::from_word(word.into())),
        "string" | "bytes" => {
            let start = usize::try_from(word).ok()?;
            let length = usize::try_from(word_at(data, start)?).ok()?;
            let bytes = &data[start + 32..].get(..length)?[..length.min(MAX_VALUE_BYTES)];
            let ellipsis = if length > MAX_VALUE_BYTES { "…" } else { "" };
            match type_name {
                "string" => format!("{}{ellipsis}", String::from_utf8_lossy(bytes)),
                _ => hex::encode_prefixed(bytes) + ellipsis,
            }
        }
        fixed => {
            let length: usize = fixed.strip_prefix("bytes")?.parse().ok()?;
            hex::encode_prefixed(&B256::from(word)[..length])
        }
    };
    Some(LoggedValue::Text(text))
}

fn word_at(data: &[u8], offset: usize) -> Option<U256> {
    Some(U256::from_be_bytes(*data.get(offset..)?.first_chunk::<32>()?))
}

/// Replaces the placeholders in `template`, such as `%s`, for as long as there are values.
fn substitute(mut template: &str, values: &mut impl Iterator<Item = LoggedValue>) -> String {
    let mut message = String::new();
    while let Some((before, after)) = template.split_once('%') {
        message.push_str(before);
        if let Some(placeholder) = placeholder_at(after)
            && let Some(value) = values.next()
        {
            message.push_str(&value.format(placeholder));
            template = &after[placeholder.len()..];
        } else {
            message.push('%');
            template = after.strip_prefix('%').unwrap_or(after);
        }
    }
    message + template
}

/// Returns the placeholder at the start of `text`, which follows a percent sign.
fn placeholder_at(text: &str) -> Option<&str> {
    let digits = text.bytes().take_while(u8::is_ascii_digit).count();
    let letters = if digits == 0 { "sdifjoOxe" } else { "e" };
    text.get(..=digits).filter(|placeholder| placeholder.ends_with(|letter| letters.contains(letter)))
}

impl LoggedValue {
    fn format(self, placeholder: &str) -> String {
        let (sign, magnitude) = match self {
            Self::Number { sign, magnitude } => (sign, magnitude),
            Self::Text(text) => return text,
        };
        let decimals = placeholder.strip_suffix('e').and_then(|digits| digits.parse().ok());
        match (placeholder, decimals) {
            ("x", _) => format!("{sign}{magnitude:#x}"),
            ("e", _) => {
                let exponent = magnitude.to_string().len() - 1;
                format!("{sign}{}e{exponent}", format_decimal(magnitude, exponent))
            }
            (_, Some(decimals @ ..=MAX_DECIMALS)) => format!("{sign}{}", format_decimal(magnitude, decimals)),
            _ => format!("{sign}{magnitude}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn call(types: &str, words: &[U256], tail: &str) -> Vec<u8> {
        let mut input = keccak256(format!("log({types})"))[..4].to_vec();
        input.extend(words.iter().flat_map(U256::to_be_bytes::<32>));
        input.extend(tail.bytes());
        input
    }

    #[test]
    fn placeholders_are_replaced_and_further_values_are_appended() {
        for (template, expected) in [
            ("paid", "paid 1500"),
            ("paid %s, %d", "paid 1500, %d"),
            ("%d%% of it", "1500% of it"),
            ("%x", "0x5dc"),
            ("%e", "1.5e3"),
            ("%4e", "0.15"),
            ("%999e", "1500"),
            ("5%é %", "5%é % 1500"),
        ] {
            for types in ["string,uint256", "string,uint"] {
                let input = call(types, &[64, 1500, template.len()].map(U256::from), template);
                assert_eq!(decode_log_message(&input).unwrap(), expected);
            }
        }
    }

    #[test]
    fn each_type_has_its_usual_notation() {
        assert_eq!(decode_log_message(&call("", &[], "")).unwrap(), "");
        assert_eq!(decode_log_message(&call("int256", &[U256::MAX], "")).unwrap(), "-1");
        assert_eq!(decode_log_message(&call("bytes2", &[U256::MAX], "")).unwrap(), "0xffff");
        assert_eq!(decode_log_message(&call("bytes", &[32, 2].map(U256::from), "ab")).unwrap(), "0x6162");
        let input = call("bool,bool,uint256,address", &[1, 0, 7, 0].map(U256::from), "");
        assert_eq!(decode_log_message(&input).unwrap(), format!("true false 7 {}", Address::ZERO));
    }

    #[test]
    fn offsets_and_lengths_beyond_the_data_are_rejected() {
        for words in [[u64::MAX, 0], [32, u64::MAX], [32, 3]] {
            assert_eq!(decode_log_message(&call("string", &words.map(U256::from), "ab")), None);
        }
    }
}
