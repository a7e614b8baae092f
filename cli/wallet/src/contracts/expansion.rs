//! Limits the decoded size of ABI data from untrusted contracts. Offsets can point to the same value many
//! times, so a short response could decode to gigabytes.

use alloy_dyn_abi::{DynSolType, Specifier};
use synod_types::U256;

/// The maximum ratio of decoded size to encoded size. For ordinary ABI data, the ratio is about 1.
const MOST_TIMES: usize = 4;
const ALWAYS_BYTES: usize = 1 << 20;
const WORD: usize = 32;

/// Returns true if decoding `data` as `parameters` stays within the memory limit. The data may still be
/// malformed.
pub fn is_small<'a, P: Specifier<DynSolType> + 'a>(
    parameters: impl IntoIterator<Item = &'a P>,
    data: &[u8],
) -> bool {
    let types = Vec::from_iter(parameters.into_iter().filter_map(|parameter| parameter.resolve().ok()));
    sequence(types.iter(), data, &mut (ALWAYS_BYTES + MOST_TIMES * data.len())).is_some()
}

/// Subtracts the decoded size of a sequence of values from the budget `left`, and returns the length of their
/// ABI heads. Returns `None` if the budget is exhausted.
fn sequence<'a>(types: impl Iterator<Item = &'a DynSolType>, data: &[u8], left: &mut usize) -> Option<usize> {
    let mut at = 0;
    for of in types {
        let head = data.get(at..).unwrap_or_default();
        at += match of.is_dynamic() {
            true => value(of, data.get(number(head)..).unwrap_or_default(), left).map(|_| WORD)?,
            false => value(of, head, left)?,
        };
    }
    Some(at)
}

fn value(of: &DynSolType, data: &[u8], left: &mut usize) -> Option<usize> {
    let bytes =
        if matches!(of, DynSolType::Bytes | DynSolType::String) { number(data).min(data.len()) } else { 0 };
    *left = left.checked_sub(WORD + bytes)?;
    match of {
        DynSolType::Array(item) => {
            sequence(std::iter::repeat_n(&**item, number(data)), data.get(WORD..).unwrap_or_default(), left)
        }
        DynSolType::FixedArray(item, length) => sequence(std::iter::repeat_n(&**item, *length), data, left),
        DynSolType::Tuple(tuple) | DynSolType::CustomStruct { tuple, .. } => {
            sequence(tuple.iter(), data, left)
        }
        _ => Some(WORD),
    }
}

/// Reads the first 32-byte word as an offset or length. High bytes are ignored, because the decoder rejects
/// oversized values later.
fn number(data: &[u8]) -> usize {
    data.get(..WORD).map_or(0, |word| U256::from_be_slice(word).wrapping_to())
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use alloy_dyn_abi::DynSolValue;
    use alloy_json_abi::Param;

    use super::*;

    #[test]
    fn a_long_list_is_small_unless_its_items_share_their_bytes() {
        let list = [Param::parse("bytes[]").unwrap()];
        let mut items = vec![DynSolValue::Bytes(Vec::new()); 4_000];
        items[0] = DynSolValue::Bytes(vec![7; 2_000_000]);
        let mut data = DynSolValue::Array(items).abi_encode();
        assert!(is_small(&list, &data));
        (3..20).for_each(|item| data.copy_within(2 * WORD..3 * WORD, item * WORD));
        assert!(!is_small(&list, &data));
        assert!(!is_small(&[Param::parse("uint8[99999999999]").unwrap()], &[]));
    }
}
