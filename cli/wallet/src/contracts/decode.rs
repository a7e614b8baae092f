//! Decodes ABI-encoded data from untrusted contracts. The explorer's decoder follows the same rules, and both are
//! tested against `node/api/src/catalogue/vectors.json`.
//!
//! Offsets can point to the same value many times, so a short input could decode to gigabytes. The decoded size is
//! therefore limited.

use alloy_dyn_abi::{DynSolType, DynSolValue, Specifier};
use alloy_json_abi::{InternalType, Param};
use alloy_primitives::{Address, B256, Function, I256, U256};

/// The maximum ratio of decoded size to encoded size. For ordinary ABI data, the ratio is about 1.
const MAX_EXPANSION: usize = 4;
const ALWAYS_ALLOWED_BYTES: usize = 1 << 20;
const WORD: usize = 32;

/// What to do with a word that has bits set outside its type.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Padding {
    /// Reject the data. An ABI that was found by its selector is probably the wrong one.
    Strict,
    /// Accept the word, because the user has chosen the type.
    Lenient,
}

/// The reason why data cannot be decoded.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum DecodeError {
    #[error("a parameter has an unknown type")]
    UnknownType,
    #[error("the data is too short")]
    TooShort,
    #[error("a value is out of range for its type")]
    OutOfRange,
    #[error("its offsets and lengths would expand to many times its bytes")]
    TooLarge,
}

/// Decodes one value for each parameter.
pub(super) fn values(
    parameters: &[Param],
    data: &[u8],
    padding: Padding,
) -> Result<Vec<DynSolValue>, DecodeError> {
    let types: Result<Vec<_>, _> = parameters.iter().map(resolve).collect();
    let types = types.map_err(|_| DecodeError::UnknownType)?;
    let mut reader = Reader { padding, budget_bytes: ALWAYS_ALLOWED_BYTES + MAX_EXPANSION * data.len() };
    Ok(reader.decode_sequence(types.iter(), data)?.0)
}

/// Returns a parameter's ABI type. A library's ABI writes enums and contracts by their names in the source code.
pub(super) fn resolve(parameter: &Param) -> alloy_dyn_abi::Result<DynSolType> {
    with_abi_types(parameter).resolve()
}

fn with_abi_types(parameter: &Param) -> Param {
    let (base, dimensions) = parameter.ty.split_at(parameter.ty.find('[').unwrap_or(parameter.ty.len()));
    let base = match parameter.internal_type() {
        _ if !parameter.components.is_empty() || DynSolType::parse(base).is_ok() => base,
        Some(InternalType::Enum { .. }) => "uint8",
        Some(InternalType::Contract(_)) => "address",
        _ => base,
    };
    let components = parameter.components.iter().map(with_abi_types).collect();
    Param { ty: format!("{base}{dimensions}"), components, ..Param::default() }
}

struct Reader {
    padding: Padding,
    budget_bytes: usize,
}

impl Reader {
    /// Decodes consecutive values. Also returns the length of their heads.
    fn decode_sequence<'a>(
        &mut self,
        types: impl Iterator<Item = &'a DynSolType>,
        data: &[u8],
    ) -> Result<(Vec<DynSolValue>, usize), DecodeError> {
        let mut values = Vec::new();
        let mut head_bytes = 0;
        for of in types {
            let head = data.get(head_bytes..).ok_or(DecodeError::TooShort)?;
            if of.is_dynamic() {
                let tail = data.get(length(head)?..).ok_or(DecodeError::TooShort)?;
                values.push(self.value(of, tail)?.0);
                head_bytes += WORD;
            } else {
                let (value, bytes) = self.value(of, head)?;
                values.push(value);
                head_bytes += bytes;
            }
        }
        Ok((values, head_bytes))
    }

    /// Decodes the value at the start of `data`. Also returns its encoded length, if its type is static.
    fn value(&mut self, of: &DynSolType, data: &[u8]) -> Result<(DynSolValue, usize), DecodeError> {
        self.charge_budget(WORD)?;
        let value = match of {
            DynSolType::Tuple(members) | DynSolType::CustomStruct { tuple: members, .. } => {
                let (members, bytes) = self.decode_sequence(members.iter(), data)?;
                return Ok((DynSolValue::Tuple(members), bytes));
            }
            DynSolType::FixedArray(item, count) => {
                let (items, bytes) = self.decode_sequence(std::iter::repeat_n(&**item, *count), data)?;
                return Ok((DynSolValue::FixedArray(items), bytes));
            }
            DynSolType::Array(item) => {
                let types = std::iter::repeat_n(&**item, length(data)?);
                DynSolValue::Array(self.decode_sequence(types, &data[WORD..])?.0)
            }
            DynSolType::Bytes => DynSolValue::Bytes(self.bytes(data)?.to_vec()),
            DynSolType::String => {
                DynSolValue::String(String::from_utf8_lossy(self.bytes(data)?).into_owned())
            }
            _ => self.word_value(of, word(data)?)?,
        };
        Ok((value, WORD))
    }

    fn word_value(&self, of: &DynSolType, word: B256) -> Result<DynSolValue, DecodeError> {
        let number = U256::from_be_bytes(word.0);
        let is_zero_from = |start: usize| word[start..].iter().all(|byte| *byte == 0);
        let (value, is_in_range) = match *of {
            DynSolType::Bool => (DynSolValue::Bool(!number.is_zero()), number.bit_len() <= 1),
            DynSolType::Uint(bits) => (DynSolValue::Uint(number, bits), number.bit_len() <= bits),
            DynSolType::Int(bits) => {
                let magnitude = if number.bit(255) { !number } else { number };
                (DynSolValue::Int(I256::from_raw(number), bits), magnitude.bit_len() < bits)
            }
            DynSolType::Address => (DynSolValue::Address(Address::from_word(word)), number.bit_len() <= 160),
            DynSolType::FixedBytes(bytes) => (DynSolValue::FixedBytes(word, bytes), is_zero_from(bytes)),
            DynSolType::Function => {
                (DynSolValue::Function(Function::from_slice(&word[..24])), is_zero_from(24))
            }
            _ => return Err(DecodeError::UnknownType),
        };
        if !is_in_range && self.padding == Padding::Strict {
            return Err(DecodeError::OutOfRange);
        }
        Ok(value)
    }

    fn bytes<'a>(&mut self, data: &'a [u8]) -> Result<&'a [u8], DecodeError> {
        let count = length(data)?;
        let bytes = data[WORD..].get(..count).ok_or(DecodeError::TooShort)?;
        self.charge_budget(count)?;
        Ok(bytes)
    }

    fn charge_budget(&mut self, bytes: usize) -> Result<(), DecodeError> {
        self.budget_bytes = self.budget_bytes.checked_sub(bytes).ok_or(DecodeError::TooLarge)?;
        Ok(())
    }
}

fn word(data: &[u8]) -> Result<B256, DecodeError> {
    data.first_chunk().copied().map(B256::new).ok_or(DecodeError::TooShort)
}

/// Reads the first word as an offset or a length.
fn length(data: &[u8]) -> Result<usize, DecodeError> {
    usize::try_from(U256::from_be_bytes(word(data)?.0)).map_err(|_| DecodeError::TooShort)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn problem(parameter: &str, data: &[u8]) -> Option<DecodeError> {
        values(&[Param::parse(parameter).unwrap()], data, Padding::Strict).err()
    }

    #[test]
    fn a_long_list_is_decoded_unless_its_items_share_their_bytes() {
        let mut items = vec![DynSolValue::Bytes(Vec::new()); 4_000];
        items[0] = DynSolValue::Bytes(vec![7; 2_000_000]);
        let mut data = DynSolValue::Array(items).abi_encode();
        assert_eq!(problem("bytes[]", &data), None);
        (3..20).for_each(|item| data.copy_within(2 * WORD..3 * WORD, item * WORD));
        assert_eq!(problem("bytes[]", &data), Some(DecodeError::TooLarge));
        assert_eq!(problem("uint8[99999999999]", &[]), Some(DecodeError::TooShort));
    }

    #[test]
    fn lenient_decoding_accepts_nonzero_padding() {
        let decoded = values(&[Param::parse("bool").unwrap()], &[2; WORD], Padding::Lenient);
        assert_eq!(decoded, Ok(vec![DynSolValue::Bool(true)]));
    }
}
