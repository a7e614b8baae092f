//! Measures the structure of JSON in one pass over its bytes, without parsing it (RPC-1).
//!
//! The memory of parsed JSON depends on its structure rather than its length: the two bytes `{}` may become a
//! 400-byte struct.

use super::large_messages::LARGE_BYTES;

/// Estimates the memory that a JSON-RPC message's parameters need once parsed. The estimate is capped at 256
/// KiB, because a separate limit allows only a few calls with larger parameters at once.
pub(super) fn estimate_parsed_bytes(message: &[u8]) -> usize {
    const MOST: usize = 256 * 1024;
    let shape = (message.len() < LARGE_BYTES).then(|| Shape::of(message));
    shape.map_or(MOST, |shape| (768 * shape.containers + 32 * shape.values).min(MOST))
}

/// The nesting depth and the element counts of a JSON text.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Shape {
    /// The deepest nesting.
    pub(super) depth: usize,
    /// The number of objects and arrays. Arrays count too, because serde can deserialise a struct from an
    /// array.
    pub(super) containers: usize,
    /// The number of object members and array items. An empty container counts as having one.
    pub(super) values: usize,
}

impl Shape {
    pub(super) fn of(json: &[u8]) -> Self {
        let mut shape = Self::default();
        let mut depth = 0usize;
        let mut rest = json.iter();
        while let Some(byte) = rest.next() {
            match byte {
                b'"' => rest = skip_string(rest.as_slice()).iter(),
                b'[' | b'{' => {
                    depth += 1;
                    shape.depth = shape.depth.max(depth);
                    shape.containers += 1;
                    shape.values += 1;
                }
                b',' => shape.values += 1,
                b']' | b'}' => depth = depth.saturating_sub(1),
                _ => {}
            }
        }
        shape
    }
}

/// Skips the rest of a JSON string after its opening quote, and returns the bytes that follow. Uses `memchr`,
/// because large parameters consist mostly of strings.
fn skip_string(mut json: &[u8]) -> &[u8] {
    while let Some(at) = memchr::memchr2(b'"', b'\\', json) {
        let escapes = usize::from(json[at] == b'\\');
        json = json.get(at + 1 + escapes..).unwrap_or_default();
        if escapes == 0 {
            return json;
        }
    }
    &[]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rpc_1_values_are_counted_outside_strings() {
        assert_eq!(Shape::of(br#"[{"a":1,"b":",{["},[2],3]"#), Shape { depth: 2, containers: 3, values: 6 });
    }

    #[test]
    fn rpc_1_depth_is_counted_outside_strings() {
        let is_deeper_than = |json: &[u8], limit| Shape::of(json).depth > limit;
        let nested = |depth: usize| format!("{}1{}", "[".repeat(depth), "]".repeat(depth));
        assert!(!is_deeper_than(nested(64).as_bytes(), 64));
        assert!(is_deeper_than(nested(65).as_bytes(), 64));
        assert!(!is_deeper_than(format!("[\"{}\"]", "[".repeat(100)).as_bytes(), 64));
        assert!(!is_deeper_than(b"[\"\\\"[[[\", {}]", 2));
        assert!(is_deeper_than(b"[\"\\\\\", [[]]]", 2));
        assert!(!is_deeper_than("[]".repeat(1000).as_bytes(), 1));
        assert!(is_deeper_than(&[b'{'; 100_000], 64));
    }
}
