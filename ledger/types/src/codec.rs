//! Implements the canonical binary encoding.
//!
//! Everything that is hashed, signed, stored or sent uses one bincode configuration, with fixed-width
//! big-endian integers. `decode` enforces a size limit set by the caller, and rejects trailing bytes. It also
//! re-encodes the value and compares the result with the input, so that each value has exactly one accepted
//! encoding.
//!
//! Hashes, addresses and 256-bit numbers are encoded as raw bytes through `fixed`, because serde's default
//! would add a length prefix. In JSON, the same adapters write `0x`-prefixed hex.

use bincode::config::{BigEndian, Configuration, Fixint, Limit, NoLimit};
use bincode::enc::write::Writer;
use bincode::error::EncodeError;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The maximum encoded size of a transaction, in bytes. It bounds the mempool memory that one transaction can
/// use.
pub const TRANSACTION_LIMIT: usize = 128 * 1024;
/// The maximum encoded size of a block, in bytes: 4 MiB of transactions, plus space for the header and
/// commitment.
#[doc(hidden)]
pub const BLOCK_LIMIT: usize = 4 * 1024 * 1024 + 64 * 1024;

const ENCODE: Configuration<BigEndian, Fixint, NoLimit> =
    bincode::config::standard().with_big_endian().with_fixed_int_encoding();

/// An error from decoding the canonical encoding.
///
/// The messages can differ between compilers, so they must never be hashed or signed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The bytes do not match the type's layout, or exceed the limit.
    #[error("malformed bytes: {0}")]
    Malformed(String),
    /// The given number of bytes remain after the decoded value.
    #[error("{0} bytes follow the value")]
    Trailing(usize),
    /// The input decodes to a value, but is not that value's canonical encoding.
    #[error("not the canonical encoding")]
    NotCanonical,
    /// The input exceeds the size limit.
    #[error("{length} bytes, where at most {limit} are allowed")]
    TooLong {
        /// The length of the input, in bytes.
        length: usize,
        /// The maximum allowed length, in bytes.
        limit: usize,
    },
}

/// Returns the canonical encoding of `value`.
///
/// # Panics
/// Panics if the type's `Serialize` implementation fails, which never happens for this project's types.
#[doc(hidden)]
pub fn encode<T: Serialize + ?Sized>(value: &T) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(USUAL_LENGTH);
    encode_into(&mut bytes, value);
    bytes
}

/// Appends the canonical encoding of `value` to `bytes`, which lets callers reuse a buffer.
///
/// # Panics
/// Panics if the type's `Serialize` implementation fails, which never happens for this project's types.
#[doc(hidden)]
pub fn encode_into<T: Serialize + ?Sized>(bytes: &mut Vec<u8>, value: &T) {
    bincode::serde::encode_into_writer(value, Appending(bytes), ENCODE).expect("our types always serialize");
}

/// Returns the length of the canonical encoding of `value`, without allocating a buffer.
///
/// # Panics
/// Panics if the type's `Serialize` implementation fails, which never happens for this project's types.
#[doc(hidden)]
pub fn encoded_length<T: Serialize + ?Sized>(value: &T) -> usize {
    let mut counter = bincode::enc::write::SizeWriter::default();
    bincode::serde::encode_into_writer(value, &mut counter, ENCODE).expect("our types always serialize");
    counter.bytes_written
}

/// The initial capacity of encoding buffers, in bytes. It fits a plain transfer, the most commonly encoded
/// value.
pub(crate) const USUAL_LENGTH: usize = 256;

struct Appending<'a>(&'a mut Vec<u8>);

impl Writer for Appending<'_> {
    #[inline]
    fn write(&mut self, bytes: &[u8]) -> Result<(), EncodeError> {
        self.0.extend_from_slice(bytes);
        Ok(())
    }
}

/// A writer that compares its output with the remaining expected bytes, and fails on a mismatch.
struct Comparing<'a>(&'a [u8]);

impl Writer for Comparing<'_> {
    #[inline]
    fn write(&mut self, bytes: &[u8]) -> Result<(), EncodeError> {
        let Some(rest) = self.0.strip_prefix(bytes) else { return Err(EncodeError::UnexpectedEnd) };
        self.0 = rest;
        Ok(())
    }
}

/// Decodes a value from its canonical encoding. `LIMIT` bounds the length of the input. It does not bound the
/// decoded value, which can take several times as much memory, for example as a list of many small elements.
///
/// # Errors
/// Fails with a [`DecodeError`] if the input is too long, malformed or not canonical.
#[doc(hidden)]
pub fn decode<T: Serialize + DeserializeOwned, const LIMIT: usize>(bytes: &[u8]) -> Result<T, DecodeError> {
    if bytes.len() > LIMIT {
        return Err(DecodeError::TooLong { length: bytes.len(), limit: LIMIT });
    }
    let config: Configuration<BigEndian, Fixint, Limit<LIMIT>> = ENCODE.with_limit::<LIMIT>();
    let (value, read): (T, usize) = bincode::serde::decode_from_slice(bytes, config)
        .map_err(|error| DecodeError::Malformed(describe_decode_error(&error)))?;
    if read != bytes.len() {
        return Err(DecodeError::Trailing(bytes.len() - read));
    }
    let mut rest = Comparing(bytes);
    if bincode::serde::encode_into_writer(&value, &mut rest, ENCODE).is_err() || !rest.0.is_empty() {
        return Err(DecodeError::NotCanonical);
    }
    Ok(value)
}

/// Returns a readable message for a bincode error, because bincode prints most errors as Rust debug output.
fn describe_decode_error(error: &bincode::error::DecodeError) -> String {
    match error {
        bincode::error::DecodeError::UnexpectedEnd { .. } => "they end too early".to_owned(),
        bincode::error::DecodeError::LimitExceeded => {
            "they say that they are longer than they may be".to_owned()
        }
        bincode::error::DecodeError::OtherString(text) => text.clone(),
        error => error.to_string(),
    }
}

/// Serde adapters (`#[serde(with = "codec::fixed")]`) for values that are a fixed number of bytes.
#[doc(hidden)]
pub mod fixed {
    use std::fmt;
    use std::marker::PhantomData;

    use alloy_primitives::{Address, B256, Bloom, U256, hex};
    use serde::de::{Error, SeqAccess, Visitor};
    use serde::ser::SerializeTuple;
    use serde::{Deserializer, Serializer};

    /// A value that is encoded as a fixed number of raw bytes.
    pub trait Fixed: Sized {
        /// The byte array type that holds the encoded value.
        type Array: AsRef<[u8]> + AsMut<[u8]> + Zeroed;
        /// Converts the value to its bytes.
        fn to_array(&self) -> Self::Array;
        /// Creates a value from its bytes.
        fn from_array(array: Self::Array) -> Self;
    }

    /// A byte array type that can be created filled with zeros.
    pub trait Zeroed {
        /// Returns an array of zeros.
        fn zeroed() -> Self;
    }

    impl<const N: usize> Zeroed for [u8; N] {
        fn zeroed() -> Self {
            [0; N]
        }
    }

    macro_rules! fixed {
        ($type:ty, $length:literal, $to:expr, $from:expr) => {
            impl Fixed for $type {
                type Array = [u8; $length];
                #[inline]
                fn to_array(&self) -> Self::Array {
                    let to: fn(&Self) -> [u8; $length] = $to;
                    to(self)
                }
                #[inline]
                fn from_array(array: Self::Array) -> Self {
                    let from: fn([u8; $length]) -> Self = $from;
                    from(array)
                }
            }
        };
    }
    fixed!(B256, 32, |value| value.0, |array| B256::new(array));
    fixed!(Address, 20, |value| value.into_array(), |array| Address::new(array));
    fixed!(U256, 32, |value| value.to_be_bytes(), |array| U256::from_be_bytes(array));
    fixed!(Bloom, 256, |value| value.0.0, |array| Bloom::new(array));
    fixed!([u8; 32], 32, |value| *value, |array| array);
    fixed!([u8; 64], 64, |value| *value, |array| array);

    /// Serialises a value as raw bytes, or as `0x`-prefixed hex in human-readable formats.
    pub fn serialize<T: Fixed, S: Serializer>(value: &T, serializer: S) -> Result<S::Ok, S::Error> {
        let array = value.to_array();
        if serializer.is_human_readable() {
            return serializer.serialize_str(&hex::encode_prefixed(array.as_ref()));
        }
        let (words, halves, single) = pieces(array.as_ref());
        let mut tuple = serializer.serialize_tuple(words.len() + halves.len() + single.len())?;
        words.iter().try_for_each(|word| tuple.serialize_element(&u128::from_be_bytes(*word)))?;
        halves.iter().try_for_each(|half| tuple.serialize_element(&u32::from_be_bytes(*half)))?;
        single.iter().try_for_each(|byte| tuple.serialize_element(byte))?;
        tuple.end()
    }

    /// Splits bytes into 16-, 4- and 1-byte pieces, to be serialised as big-endian integers. This gives the
    /// same output as serialising each byte, but is faster: a 32-byte hash takes two serde calls instead of
    /// 32.
    #[inline]
    fn pieces(bytes: &[u8]) -> (&[[u8; 16]], &[[u8; 4]], &[u8]) {
        let (words, rest) = bytes.as_chunks();
        let (halves, single) = rest.as_chunks();
        (words, halves, single)
    }

    /// Deserialises a value that [`serialize`] wrote.
    pub fn deserialize<'de, T: Fixed, D: Deserializer<'de>>(deserializer: D) -> Result<T, D::Error> {
        if deserializer.is_human_readable() {
            let text = <std::borrow::Cow<'de, str> as serde::Deserialize>::deserialize(deserializer)?;
            let mut array = T::Array::zeroed();
            hex::decode_to_slice(text.as_ref(), array.as_mut()).map_err(D::Error::custom)?;
            return Ok(T::from_array(array));
        }
        let array = T::Array::zeroed();
        let (words, halves, single) = pieces(array.as_ref());
        let length = words.len() + halves.len() + single.len();
        deserializer.deserialize_tuple(length, BareBytes::<T>(PhantomData))
    }

    struct BareBytes<T>(PhantomData<T>);

    impl<'de, T: Fixed> Visitor<'de> for BareBytes<T> {
        type Value = T;

        fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
            write!(formatter, "{} bytes", T::Array::zeroed().as_ref().len())
        }

        fn visit_seq<A: SeqAccess<'de>>(self, mut sequence: A) -> Result<T, A::Error> {
            let mut array = T::Array::zeroed();
            let few = || A::Error::custom("too few bytes");
            let (words, rest) = array.as_mut().as_chunks_mut();
            let (halves, single) = rest.as_chunks_mut();
            for word in words {
                *word = sequence.next_element::<u128>()?.ok_or_else(few)?.to_be_bytes();
            }
            for half in halves {
                *half = sequence.next_element::<u32>()?.ok_or_else(few)?.to_be_bytes();
            }
            for byte in single {
                *byte = sequence.next_element()?.ok_or_else(few)?;
            }
            Ok(T::from_array(array))
        }
    }

    /// A wrapper that applies the fixed-length encoding to an element of an `Option` or `Vec`.
    struct Bare<T>(T);

    impl<T: Fixed> serde::Serialize for Bare<&T> {
        fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
            serialize(self.0, serializer)
        }
    }

    impl<'de, T: Fixed> serde::Deserialize<'de> for Bare<T> {
        fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
            deserialize(deserializer).map(Bare)
        }
    }

    /// The fixed-length serde adapter for `Option<T>`.
    pub mod option {
        use super::{Bare, Fixed};
        use serde::{Deserialize, Deserializer, Serialize, Serializer};

        /// Serialises an optional value as a one-byte tag and raw bytes, or as `null` or hex in
        /// human-readable formats.
        pub fn serialize<T: Fixed, S: Serializer>(
            value: &Option<T>,
            serializer: S,
        ) -> Result<S::Ok, S::Error> {
            value.as_ref().map(Bare).serialize(serializer)
        }

        /// Deserialises an optional value that [`serialize`] wrote.
        pub fn deserialize<'de, T: Fixed, D: Deserializer<'de>>(
            deserializer: D,
        ) -> Result<Option<T>, D::Error> {
            Ok(Option::<Bare<T>>::deserialize(deserializer)?.map(|bare| bare.0))
        }
    }

    /// The fixed-length serde adapter for `Vec<T>`.
    pub mod list {
        use super::{Bare, Fixed};
        use serde::{Deserialize, Deserializer, Serializer};

        /// Serialises a list as its length, followed by each value's raw bytes.
        pub fn serialize<T: Fixed, S: Serializer>(values: &[T], serializer: S) -> Result<S::Ok, S::Error> {
            serializer.collect_seq(values.iter().map(Bare))
        }

        /// Deserialises a list that [`serialize`] wrote.
        pub fn deserialize<'de, T: Fixed, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<T>, D::Error> {
            Ok(Vec::<Bare<T>>::deserialize(deserializer)?.into_iter().map(|bare| bare.0).collect())
        }
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;
    use alloy_primitives::{B256, U256};

    #[derive(Debug, PartialEq, serde::Serialize, serde::Deserialize)]
    struct Sample {
        number: u32,
        #[serde(with = "fixed")]
        hash: B256,
        #[serde(with = "fixed::option")]
        maybe: Option<U256>,
        #[serde(with = "fixed::list")]
        many: Vec<B256>,
    }

    fn sample() -> Sample {
        Sample { number: 7, hash: B256::repeat_byte(1), maybe: Some(U256::from(9)), many: vec![B256::ZERO] }
    }

    #[test]
    fn cry_4_values_have_one_bare_encoding() {
        let bytes = encode(&sample());
        assert_eq!(bytes.len(), 4 + 32 + (1 + 32) + (8 + 32));
        assert_eq!(decode::<Sample, 1024>(&bytes), Ok(sample()));
    }

    #[test]
    fn cry_4_a_second_encoding_of_a_value_is_refused() {
        // A set is written in order, and each member once.
        let as_set = |list: &[u8]| decode::<std::collections::BTreeSet<u8>, 64>(&encode(list));
        assert_eq!(as_set(&[1, 2]), Ok([1, 2].into()));
        assert_eq!(as_set(&[2, 1]), Err(DecodeError::NotCanonical));
        assert_eq!(as_set(&[1, 1]), Err(DecodeError::NotCanonical));
    }

    #[test]
    fn sto_9_trailing_bytes_and_long_inputs_are_refused() {
        let mut bytes = encode(&sample());
        bytes.push(0);
        assert_eq!(decode::<Sample, 1024>(&bytes), Err(DecodeError::Trailing(1)));
        assert_matches!(decode::<Sample, 16>(&bytes), Err(DecodeError::TooLong { limit: 16, .. }));
    }

    #[test]
    fn sto_9_a_huge_count_is_refused_before_it_is_allocated() {
        let mut bytes = encode(&sample());
        let count = bytes.len() - 32 - 8;
        bytes[count..count + 8].fill(0xff);
        assert_matches!(decode::<Sample, 1024>(&bytes), Err(DecodeError::Malformed(_)));
    }

    #[test]
    fn bytes_are_hex_strings_in_json_and_round_trip() {
        let text = serde_json::to_string(&sample()).expect("serializes");
        assert!(text.contains("\"0x0101"));
        assert_eq!(serde_json::from_str::<Sample>(&text).expect("reads back"), sample());
    }
}
