//! Parses a command-line argument as a value of an ABI type.
//!
//! ```text
//! address     alice, dev0, TOKEN, 0x305498f8e08BC65DBacb4514475E01AFbE03f575
//! uint, int   42, 12e18, 1.5syn, 5gwei, 0x2a, -7
//! bool        true, false
//! string      taken verbatim; inside brackets also "with, commas"
//! bytes       0x0102
//! T[], T[3]   [1, 2, 3]
//! (A, B)      (alice, 12e18), [alice, 12e18], {"who": "alice", "amount": "12e18"}
//! ```
//!
//! A value may be in quotes of any kind, as JSON, Python and word processors write them. Only a string
//! outside brackets keeps its quotes: it is used exactly as the shell passes it.

use std::cell::RefCell;

use alloy_dyn_abi::{DynSolType, DynSolValue};
use alloy_json_abi::Param;
use alloy_primitives::{Address, Function, hex};

use super::number;
use super::quotes::{check_thousands_separators, split, split_members, split_name_and_value, unquote};
use crate::text::amount;
use crate::text::{count, escape_and_quote};

/// The maximum nesting depth of brackets in an argument. Manually written calls stay far below it.
const DEEPEST: usize = 16;

/// Resolves the names of accounts and contracts to addresses.
pub trait Addresses {
    /// Resolves a name or a literal address.
    ///
    /// # Errors
    /// Returns a sentence that explains why `text` cannot be resolved.
    fn address(&self, text: &str) -> Result<Address, String>;
}

/// Parses `text` as a value of type `wanted`. `components` provides the member names if the type is a struct.
///
/// # Errors
/// Returns a sentence that explains what is wrong with the argument.
pub fn read(
    wanted: &DynSolType,
    components: &[Param],
    text: &str,
    addresses: &dyn Addresses,
) -> Result<DynSolValue, String> {
    Reader { addresses, doubts: RefCell::default() }.parse_value(wanted, components, text, 0)
}

/// Returns a warning for each ambiguous number, such as `1.000`, in an otherwise valid argument.
pub fn ambiguous_number_warnings(
    wanted: &DynSolType,
    components: &[Param],
    text: &str,
    addresses: &dyn Addresses,
) -> Vec<String> {
    let reader = Reader { addresses, doubts: RefCell::default() };
    reader.parse_value(wanted, components, text, 0).map_or_default(|_| reader.doubts.take())
}

struct Reader<'a> {
    addresses: &'a dyn Addresses,
    doubts: RefCell<Vec<String>>,
}

impl Reader<'_> {
    fn parse_value(
        &self,
        wanted: &DynSolType,
        components: &[Param],
        text: &str,
        depth: usize,
    ) -> Result<DynSolValue, String> {
        if depth > DEEPEST {
            return Err(format!("more than {DEEPEST} levels of brackets"));
        }
        if *wanted == DynSolType::String {
            let value = if depth == 0 { text.to_owned() } else { unquote(text)? };
            return Ok(DynSolValue::String(value));
        }
        let unquoted = unquote(text)?;
        let trimmed = unquoted.trim();
        if matches!(wanted, DynSolType::Uint(_) | DynSolType::Int(_)) {
            self.doubts.borrow_mut().extend(amount::ambiguity_warning(trimmed));
        }
        let numbered = |error: number::NumberError| format!("{} {error}", escape_and_quote(trimmed));
        Ok(match wanted {
            DynSolType::Bool => DynSolValue::Bool(parse_bool(trimmed)?),
            DynSolType::Uint(bits) => {
                DynSolValue::Uint(number::unsigned(trimmed, *bits).map_err(numbered)?, *bits)
            }
            DynSolType::Int(bits) => {
                DynSolValue::Int(number::signed(trimmed, *bits).map_err(numbered)?, *bits)
            }
            DynSolType::Address => DynSolValue::Address(self.addresses.address(trimmed)?),
            DynSolType::Bytes => DynSolValue::Bytes(parse_bytes(trimmed)?),
            DynSolType::FixedBytes(length) => {
                let mut word = [0; 32];
                let given = parse_fixed_bytes(trimmed, *length)?;
                word[..*length].copy_from_slice(&given);
                DynSolValue::FixedBytes(word.into(), *length)
            }
            DynSolType::Function => {
                DynSolValue::Function(Function::from_slice(&parse_fixed_bytes(trimmed, 24)?))
            }
            DynSolType::String => DynSolValue::String(trimmed.to_owned()),
            DynSolType::Array(of) => DynSolValue::Array(self.parse_items(of, components, trimmed, depth)?),
            DynSolType::FixedArray(of, length) => {
                let items = self.parse_items(of, components, trimmed, depth)?;
                if items.len() != *length {
                    return Err(format!(
                        "{} has {}; expected {length}",
                        escape_and_quote(trimmed),
                        count(items.len() as u64, "item")
                    ));
                }
                DynSolValue::FixedArray(items)
            }
            DynSolType::Tuple(types) | DynSolType::CustomStruct { tuple: types, .. } => {
                DynSolValue::Tuple(self.parse_members(types, components, trimmed, depth)?)
            }
        })
    }

    fn parse_items(
        &self,
        of: &DynSolType,
        components: &[Param],
        text: &str,
        depth: usize,
    ) -> Result<Vec<DynSolValue>, String> {
        let parts = split(strip_brackets(text, ["[]", "()"])?)?;
        if matches!(of, DynSolType::Uint(_) | DynSolType::Int(_)) {
            self.doubts.borrow_mut().extend(check_thousands_separators(&parts)?);
        }
        parts.into_iter().map(|part| self.parse_value(of, components, part, depth + 1)).collect()
    }

    fn parse_members(
        &self,
        types: &[DynSolType],
        components: &[Param],
        text: &str,
        depth: usize,
    ) -> Result<Vec<DynSolValue>, String> {
        let parts = if text.starts_with('{') {
            split_named_members(components, text)?
        } else {
            split(strip_brackets(text, ["()", "[]"])?)?
        };
        if parts.len() != types.len() {
            return Err(format!(
                "{} has {}; expected {}",
                escape_and_quote(text),
                count(parts.len() as u64, "member"),
                types.len()
            ));
        }
        let inner = |index: usize| components.get(index).map_or(&[][..], |param| &param.components);
        let members = types.iter().zip(parts).enumerate();
        members
            .map(|(index, (wanted, part))| self.parse_value(wanted, inner(index), part, depth + 1))
            .collect()
    }
}

/// Splits a `{name: value}` object, and returns its values in the order of the struct's members.
fn split_named_members<'t>(components: &[Param], text: &'t str) -> Result<Vec<&'t str>, String> {
    let mut values = Vec::new();
    for part in split_members(strip_brackets(text, ["{}", "{}"])?)? {
        let (name, value) = split_name_and_value(part)
            .ok_or_else(|| format!("{} is not a struct member: write name: value", escape_and_quote(part)))?;
        values.push((unquote(name)?, value));
    }
    if let Some((name, _)) =
        values.iter().find(|(name, _)| !components.iter().any(|component| component.name == *name))
    {
        return Err(format!("the struct has no member {}", escape_and_quote(name)));
    }
    let value = |param: &Param| {
        let mut found = values.iter().filter(|(name, _)| *name == param.name);
        match (found.next(), found.next()) {
            (Some((_, value)), None) => Ok(*value),
            (None, _) => Err(format!("the struct's member {} is missing", param.name)),
            _ => Err(format!("the struct's member {} is given twice", param.name)),
        }
    };
    components.iter().map(value).collect()
}

fn parse_bool(text: &str) -> Result<bool, String> {
    match text {
        "true" | "True" => Ok(true),
        "false" | "False" => Ok(false),
        _ => Err(format!("{} is neither true nor false", escape_and_quote(text))),
    }
}

fn parse_bytes(text: &str) -> Result<Vec<u8>, String> {
    let digits = text
        .strip_prefix("0x")
        .ok_or_else(|| format!("{} is not bytes: write 0x and hex digits", escape_and_quote(text)))?;
    hex::decode(digits)
        .map_err(|_| format!("{} is not bytes: write pairs of hex digits after 0x", escape_and_quote(text)))
}

fn parse_fixed_bytes(text: &str, length: usize) -> Result<Vec<u8>, String> {
    let given = parse_bytes(text)?;
    if given.len() == length {
        return Ok(given);
    }
    Err(format!(
        "{} has {}; expected exactly {length}",
        escape_and_quote(text),
        count(given.len() as u64, "byte")
    ))
}

/// Strips the enclosing brackets from `text`. Both of `pairs` are accepted, but the error message names only
/// the first.
fn strip_brackets<'t>(text: &'t str, pairs: [&str; 2]) -> Result<&'t str, String> {
    let between = |pair: &str| {
        let (open, close) = pair.split_at(1);
        text.strip_prefix(open)?.strip_suffix(close)
    };
    let (open, close) = pairs[0].split_at(1);
    pairs
        .into_iter()
        .find_map(between)
        .ok_or_else(|| format!("{} must be enclosed in {open} and {close}", escape_and_quote(text)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloy_primitives::{I256, U256};

    struct Alice;

    impl Addresses for Alice {
        fn address(&self, text: &str) -> Result<Address, String> {
            if text == "alice" { Ok(Address::repeat_byte(0xa1)) } else { Err(format!("{text:?} is nobody")) }
        }
    }

    fn value(wanted: &str, text: &str) -> Result<DynSolValue, String> {
        read(&DynSolType::parse(wanted).unwrap(), &[], text, &Alice)
    }

    fn uint(number: u64) -> DynSolValue {
        DynSolValue::Uint(U256::from(number), 256)
    }

    #[test]
    fn text_arguments_are_parsed_into_every_abi_type() {
        let alice = DynSolValue::Address(Address::repeat_byte(0xa1));
        let text = |text: &str| DynSolValue::String(text.to_owned());
        for (wanted, typed, expected) in [
            ("bool", "true", DynSolValue::Bool(true)),
            ("uint256", "5gwei", uint(5_000_000_000)),
            ("int8", "-7", DynSolValue::Int(I256::try_from(-7).unwrap(), 8)),
            ("address", "alice", alice.clone()),
            ("bytes", "0x", DynSolValue::Bytes(Vec::new())),
            ("bytes", "0x0aFF", DynSolValue::Bytes(vec![0x0a, 0xff])),
            (
                "bytes2",
                "0x0102",
                DynSolValue::FixedBytes(alloy_primitives::B256::right_padding_from(&[1, 2]), 2),
            ),
            ("string", " as, it \"stands\" ", text(" as, it \"stands\" ")),
            ("string", "", text("")),
            ("uint256[]", "[]", DynSolValue::Array(Vec::new())),
            ("uint256[]", "[1, 2,3]", DynSolValue::Array(vec![uint(1), uint(2), uint(3)])),
            ("uint256[2]", "[1,0x2]", DynSolValue::FixedArray(vec![uint(1), uint(2)])),
            ("(address,uint256)", "(alice, 3)", DynSolValue::Tuple(vec![alice, uint(3)])),
            (
                "string[]",
                r#"[plain, "a, b]", "say \"hi\""]"#,
                DynSolValue::Array(vec![text("plain"), text("a, b]"), text("say \"hi\"")]),
            ),
            (
                "(uint256,(uint256[],bool))[]",
                "[(1,([2,3],true)),(4,([],false))]",
                DynSolValue::Array(vec![
                    DynSolValue::Tuple(vec![
                        uint(1),
                        DynSolValue::Tuple(vec![
                            DynSolValue::Array(vec![uint(2), uint(3)]),
                            DynSolValue::Bool(true),
                        ]),
                    ]),
                    DynSolValue::Tuple(vec![
                        uint(4),
                        DynSolValue::Tuple(vec![DynSolValue::Array(Vec::new()), DynSolValue::Bool(false)]),
                    ]),
                ]),
            ),
        ] {
            assert_eq!(value(wanted, typed).as_ref(), Ok(&expected), "{wanted} {typed}");
        }
    }

    #[test]
    fn arrays_and_structs_are_parsed_with_any_quotes_and_brackets() {
        let text = |text: &str| DynSolValue::String(text.to_owned());
        let numbers = DynSolValue::Array(vec![uint(1), uint(2)]);
        for typed in ["[\"1\",\"2\"]", "['1', '2']", "[“1”, „2“]", "(1, 2)", "'[1, 2]'"] {
            assert_eq!(value("uint256[]", typed).as_ref(), Ok(&numbers), "{typed}");
        }
        let alice = DynSolValue::Address(Address::repeat_byte(0xa1));
        assert_eq!(value("address[]", "['alice']"), Ok(DynSolValue::Array(vec![alice.clone()])));
        assert_eq!(value("address", "\"alice\""), Ok(alice));
        assert_eq!(
            value("string[]", "['a,b', don't]"),
            Ok(DynSolValue::Array(vec![text("a,b"), text("don't")]))
        );
        assert_eq!(value("string", "'a'"), Ok(text("'a'")), "a string outside of brackets keeps its quotes");
        let both = DynSolValue::Tuple(vec![text("Gold"), DynSolValue::Bool(true)]);
        for typed in ["['Gold', True]", "(\"Gold\", \"true\")"] {
            assert_eq!(value("(string,bool)", typed).as_ref(), Ok(&both), "{typed}");
        }
        assert!(value("uint256[]", "[1,000, 2,500]").unwrap_err().contains("can be one number"));
    }

    #[test]
    fn a_struct_argument_is_parsed_from_an_object_with_named_members() {
        let param: Param =
            serde_json::from_value(serde_json::json!({"name": "one", "type": "tuple[]", "components": [
            {"name": "note", "type": "string"}, {"name": "amount", "type": "uint256"}]}))
            .unwrap();
        let wanted = DynSolType::parse("(string,uint256)[]").unwrap();
        let read = |text: &str| read(&wanted, &param.components, text, &Alice);
        let member = DynSolValue::Tuple(vec![DynSolValue::String("a: b, c".to_owned()), uint(5)]);
        for typed in [r#"[{"amount": "5", "note": "a: b, c"}]"#, "[{'amount': 5, 'note': 'a: b, c'}]"] {
            assert_eq!(read(typed), Ok(DynSolValue::Array(vec![member.clone()])), "{typed}");
        }
        for (typed, expected_error) in [
            ("[{'amount': 5}]", "note is missing"),
            ("[{'amount': 5, 'note': 'a', 'who': 1}]", "no member \"who\""),
            ("[{'amount': 5, 'amount': 6, 'note': 'a'}]", "given twice"),
            ("[{5, 'a'}]", "is not a struct member"),
        ] {
            assert!(read(typed).unwrap_err().contains(expected_error), "{typed}");
        }
    }

    #[test]
    fn invalid_arguments_are_rejected_with_an_explanation() {
        for (wanted, typed, expected_error) in [
            ("bool", "yes", "neither true nor false"),
            ("uint8", "256", "does not fit"),
            ("uint256", "alice", "is not a number"),
            ("address", "bob", "is nobody"),
            ("bytes", "0102", "write 0x"),
            ("bytes", "0x012", "pairs of hex digits"),
            ("bytes4", "0x010203", "3 bytes; expected exactly 4"),
            ("uint256[]", "1,2", "must be enclosed in [ and ]"),
            ("uint256[2]", "[1]", "1 item; expected 2"),
            ("uint256[]", "[1,]", "is not a number"),
            ("uint256[][]", "[[1,2]", "do not match"),
            ("uint256[][]", "[[1)]", "do not match"),
            ("(uint256,bool)", "(1)", "1 member; expected 2"),
            ("string[]", r#"["open]"#, "do not match"),
            ("string[]", r#"["a"b]"#, "not a quoted string"),
        ] {
            let error = value(wanted, typed).unwrap_err();
            assert!(error.contains(expected_error), "{wanted} {typed}: {error}");
        }
        let deep = format!("uint256{}", "[]".repeat(20));
        let typed = format!("{}{}", "[".repeat(20), "]".repeat(20));
        assert!(value(&deep, &typed).unwrap_err().contains("more than 16 levels of brackets"));
    }
}
