//! Finds the bytes of a compiler's runtime code that differ between deployments.

use std::collections::BTreeMap;
use std::ops::Range;

use alloy_primitives::hex;
use serde::Deserialize;
use synod_api::catalogue::CodePattern;

const ADDRESS_BYTES: usize = 20;
const PUSH0: u8 = 0x5f;
const PUSH32: u8 = 0x7f;
/// A library begins by comparing its own address, which the deployment fills in, with `ADDRESS`.
const LIBRARY_GUARD: [u8; 23] = hex!("7300000000000000000000000000000000000000003014");

/// A contract's runtime code as the compiler writes it.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct RuntimeCode {
    /// The code as hex without `0x`, with placeholders for library addresses.
    pub(super) digits: String,
    /// The positions of each immutable, if the artifact lists them.
    pub(super) immutables: Option<BTreeMap<String, Vec<ByteRange>>>,
}

#[derive(Debug, Clone, PartialEq, Deserialize)]
pub(super) struct ByteRange {
    start: usize,
    length: usize,
}

impl RuntimeCode {
    /// Returns true for a library without external functions. Its code only reverts, and nobody deploys it.
    pub(super) fn is_internal_library(&self) -> bool {
        let preamble = hex::encode(LIBRARY_GUARD) + "6080604052";
        let reverts =
            |body: &str| ["5f5ffd", "5f80fd", "600080fd"].iter().any(|revert| body.starts_with(revert));
        self.digits.strip_prefix(&preamble).is_some_and(reverts)
    }

    /// Returns the pattern of the contract's deployments, or `None` if the code is empty or invalid.
    pub(super) fn pattern(&self) -> Option<CodePattern> {
        let mut code = Vec::new();
        let mut variable = Vec::new();
        let mut rest = self.digits.as_str();
        while let Some(placeholder) = rest.find("__") {
            code.extend(hex::decode(&rest[..placeholder]).ok()?);
            variable.push(code.len()..code.len() + ADDRESS_BYTES);
            code.extend([0xff; ADDRESS_BYTES]);
            rest = rest.get(placeholder + 2 * ADDRESS_BYTES..)?;
        }
        code.extend(hex::decode(rest).ok()?);
        if code.starts_with(&LIBRARY_GUARD) {
            variable.push(1..1 + ADDRESS_BYTES);
        }
        match &self.immutables {
            Some(listed) => variable.extend(
                listed.values().flatten().map(|range| range.start..range.start.saturating_add(range.length)),
            ),
            None => variable.extend(unlisted_immutables(&code)),
        }
        CodePattern::new(&code, variable)
    }
}

/// Finds the immutables in artifacts that do not list them, such as those of Hardhat 2. solc reserves a `PUSH32` of
/// zero for each, and pushes a real zero with a shorter instruction.
fn unlisted_immutables(code: &[u8]) -> Vec<Range<usize>> {
    let mut immutables = Vec::new();
    let mut position = 0;
    while let Some(&opcode) = code.get(position) {
        let operand_bytes = if (PUSH0..=PUSH32).contains(&opcode) { usize::from(opcode - PUSH0) } else { 0 };
        let operand = position + 1..position + 1 + operand_bytes;
        position = operand.end;
        if code.get(operand.clone()) == Some(&[0; 32]) {
            immutables.push(operand);
        }
    }
    immutables
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_code_pattern_ignores_immutables_and_library_addresses() {
        let placeholder = format!("__${}$__", "a".repeat(34));
        let digits = format!("{}7f{}73{placeholder}00", hex::encode(LIBRARY_GUARD), "00".repeat(32));
        let deployed =
            hex::decode(format!("73{0}30147f{1}73{0}00", "11".repeat(20), "22".repeat(32))).unwrap();
        let matches = |immutables: &str| {
            let code =
                RuntimeCode { digits: digits.clone(), immutables: serde_json::from_str(immutables).unwrap() };
            code.pattern().unwrap().matches(&deployed)
        };
        assert!(matches("null"));
        assert!(matches(r#"{"7": [{"start": 24, "length": 32}]}"#));
        assert!(!matches("{}"));
    }

    #[test]
    fn invalid_code_has_no_pattern() {
        for digits in ["", "6", "60__$", "60é"] {
            assert_eq!(RuntimeCode { digits: digits.to_owned(), immutables: None }.pattern(), None);
        }
    }
}
