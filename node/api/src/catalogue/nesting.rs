//! Limits the nesting depth of ABI types. The ABI library parses, encodes and drops types recursively, so a
//! very deep type could overflow the stack.

use serde_json::Value;

/// The maximum nesting depth of arrays and structs in an ABI type.
pub const DEEPEST: usize = 64;

/// Returns the greatest nesting depth of the types in a JSON ABI.
pub fn of_json(abi: &Value) -> usize {
    match abi {
        Value::String(text) => of_text(text),
        Value::Array(items) => items.iter().map(of_json).max().unwrap_or(0),
        Value::Object(members) => {
            let deepest =
                |names: &[&str]| names.iter().filter_map(|name| members.get(*name)).map(of_json).max();
            let inner = deepest(&["components", "inputs", "outputs"]).map_or(0, |inner| inner + 1);
            deepest(&["type", "internalType"]).unwrap_or(0) + inner
        }
        _ => 0,
    }
}

/// Returns the nesting depth of a type or declaration given as text. Counting stops once the limit is
/// exceeded.
pub fn of_text(text: &str) -> usize {
    // For each open parenthesis, `open` holds the greatest depth among the members before the current one.
    let mut open = Vec::new();
    let mut current = 0;
    let mut deepest = 0;
    for byte in text.bytes() {
        match (byte, open.last_mut()) {
            (b'(', _) => open.push(std::mem::take(&mut current)),
            (b'[', _) => current += 1,
            (b',', Some(earlier)) => *earlier = std::mem::take(&mut current).max(*earlier),
            (b')', _) => current = current.max(open.pop().unwrap_or(0)) + 1,
            _ => {}
        }
        deepest = deepest.max(open.len() + current);
        if deepest > DEEPEST {
            break;
        }
    }
    deepest
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn nesting_depth_ignores_the_number_of_sibling_types() {
        assert_eq!(of_text(&format!("f({}bool)", "uint8[],".repeat(500))), 2);
        assert_eq!(of_text("(uint8[][],bool)[3]"), 4);
        assert!(of_text(&"(".repeat(50_000)) > DEEPEST && of_text(&"[]".repeat(50_000)) > DEEPEST);
        assert_eq!(
            of_json(&json!([{ "inputs": [{ "type": "tuple[]", "components": [{ "type": "bool[]" }] }] }])),
            4
        );
    }
}
