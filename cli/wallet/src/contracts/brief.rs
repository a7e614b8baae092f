//! Formats ABI values for a line of limited length.
//!
//! Each value is shortened by itself, and says how much is missing. Cutting the whole line instead could join the
//! beginning of one value to the end of another, and so show a value that nobody has sent.

use alloy_dyn_abi::DynSolValue;
use alloy_json_abi::Param;
use alloy_primitives::hex;

use super::show::{self, Titles};
use crate::text::{escape_and_quote, escape_and_truncate};

/// The number of characters up to which a list of values is shown whole. A longer list ends after this many.
const MAX_LIST_CHARS: usize = 600;
/// The number of characters after which an array ends, so that the values after it still have space.
const MAX_ARRAY_CHARS: usize = 150;
/// The number of bytes that are shown of a long byte string: a selector and one word.
const SHOWN_BYTES: usize = 36;
/// The number of characters that are shown of a long string.
const SHOWN_CHARS: usize = 80;

/// Formats values like [`show::format_named_values`], joined by commas. If that is too long, shortens the long values.
pub fn list(params: &[Param], values: &[DynSolValue], titles: &dyn Titles) -> String {
    let whole = show::format_named_values(params, values, titles).join(", ");
    if whole.chars().count() <= MAX_LIST_CHARS { whole } else { format_members(params, values, titles) }
}

/// Formats bytes in hex. A long byte string is reduced to its beginning and its length.
pub fn format_bytes(bytes: &[u8]) -> String {
    if bytes.len() <= SHOWN_BYTES {
        return hex::encode_prefixed(bytes);
    }
    format!("{}… ({} bytes)", hex::encode_prefixed(&bytes[..SHOWN_BYTES]), bytes.len())
}

fn format_members(params: &[Param], values: &[DynSolValue], titles: &dyn Titles) -> String {
    let named = |(index, member): (usize, &DynSolValue)| match params.get(index) {
        None => format_value(member, &[], titles),
        Some(param) if param.name.is_empty() => format_value(member, &param.components, titles),
        Some(param) => format!(
            "{}: {}",
            escape_and_truncate(&param.name),
            format_value(member, &param.components, titles)
        ),
    };
    join_within(values.iter().enumerate().map(named), MAX_LIST_CHARS)
}

fn format_value(decoded: &DynSolValue, components: &[Param], titles: &dyn Titles) -> String {
    match decoded {
        DynSolValue::Bytes(data) => format_bytes(data),
        DynSolValue::String(text) if text.chars().count() > SHOWN_CHARS => {
            let beginning: String = text.chars().take(SHOWN_CHARS).collect();
            format!("{}… ({} characters)", escape_and_quote(&beginning), text.chars().count())
        }
        DynSolValue::Array(items) | DynSolValue::FixedArray(items) => {
            let items = items.iter().map(|item| format_value(item, components, titles));
            format!("[{}]", join_within(items, MAX_ARRAY_CHARS))
        }
        DynSolValue::Tuple(tuple) | DynSolValue::CustomStruct { tuple, .. } => {
            format!("({})", format_members(components, tuple, titles))
        }
        _ => show::text(decoded, components, titles),
    }
}

/// Joins texts by commas until they exceed `limit` characters, and counts the remaining ones.
fn join_within(mut texts: impl ExactSizeIterator<Item = String>, limit: usize) -> String {
    let mut joined = Vec::new();
    let mut length = 0;
    while length <= limit
        && let Some(text) = texts.next()
    {
        length += text.chars().count() + ", ".len();
        joined.push(text);
    }
    if texts.len() > 0 {
        joined.push(format!("… {} more", texts.len()));
    }
    joined.join(", ")
}

#[cfg(test)]
mod tests {
    use alloy_primitives::U256;

    use super::*;
    use crate::contracts::show::tests::Alice;

    fn uint(number: u64) -> DynSolValue {
        DynSolValue::Uint(U256::from(number), 256)
    }

    #[test]
    fn long_values_are_shortened_one_by_one_and_the_values_between_them_stay() {
        let values = [
            DynSolValue::Bytes(vec![0xaa; 196]),
            uint(987),
            DynSolValue::Array(vec![uint(7); 1_000]),
            DynSolValue::String("é".repeat(500)),
        ];
        let expected = format!(
            "0x{}… (196 bytes), 987, [{}… 949 more], \"{}\"… (500 characters)",
            "aa".repeat(36),
            "7, ".repeat(51),
            "é".repeat(80)
        );
        assert_eq!(list(&[], &values, &Alice), expected);
    }

    #[test]
    fn a_short_list_keeps_its_values_whole() {
        let values = [DynSolValue::Bytes(vec![0xaa; 100]), uint(5)];
        assert_eq!(list(&[], &values, &Alice), format!("0x{}, 5", "aa".repeat(100)));
    }
}
