//! Parses a function or an event from its signature or its Solidity declaration, as copied from source code
//! or a block explorer.
//!
//! ```text
//! transfer(address,uint)
//! function total() external view returns (uint256)
//! function pay(address payable to, Kind kind) public virtual onlyOwner payable {
//! ```
//!
//! A user-defined type, such as `Kind` or `IERC20`, is recognised if the ABI lists it as an `internalType`.

use alloy_json_abi::{AbiItem, EventParam, Function, InternalType, Param};

use super::nesting::{self, DEEPEST};

/// A parsed Solidity function or event declaration. Types are canonical, so `uint` becomes `uint256`.
#[derive(Debug, PartialEq)]
pub struct Declaration<'a> {
    /// The name of the function or event.
    pub name: &'a str,
    inputs: Vec<Declared<'a>>,
    outputs: Vec<Declared<'a>>,
    mutability: &'static str,
}

#[derive(Debug, PartialEq)]
struct Declared<'a> {
    kind: String,
    name: &'a str,
    /// The members, if the parameter is a struct or an array of structs.
    members: Vec<Self>,
}

/// The Solidity keywords that may appear between a parameter's type and its name.
const PLACES: [&str; 5] = ["memory", "calldata", "storage", "indexed", "payable"];
const MUTABILITIES: [(&str, &str); 4] =
    [("view", "view"), ("pure", "pure"), ("payable", "payable"), ("constant", "view")];

impl<'a> Declaration<'a> {
    /// Parses a declaration. Returns `None` if `text` has no parameter list or is malformed.
    pub fn parse(text: &'a str) -> Option<Self> {
        let text = text.trim();
        let text = ["function ", "event "].iter().find_map(|word| text.strip_prefix(word)).unwrap_or(text);
        let text = text.split(['{', ';']).next().filter(|text| nesting::of_text(text) <= DEEPEST)?;
        let name = text[..text.find('(')?].trim();
        let is_name = |letter: char| letter.is_ascii_alphanumeric() || "_$".contains(letter);
        if name.is_empty() || !name.chars().all(is_name) {
            return None;
        }
        let (inputs, rest) = split_parenthesised(&text[text.find('(')?..])?;
        let (attributes, outputs) = match rest.split_once("returns") {
            Some((attributes, outputs)) => (attributes, split_parenthesised(outputs.trim_start())?.0),
            None => {
                if rest.trim_start_matches([' ', ':']).starts_with('(') {
                    ("", split_parenthesised(rest.trim_start_matches([' ', ':']))?.0)
                } else {
                    (rest, "")
                }
            }
        };
        let words = || attributes.split(|letter: char| !is_name(letter));
        let mutability = MUTABILITIES.iter().find(|(word, _)| words().any(|attribute| attribute == *word));
        Some(Self {
            name,
            inputs: parse_parameters(inputs)?,
            outputs: parse_parameters(outputs)?,
            mutability: mutability.map_or("", |(_, whole)| whole),
        })
    }

    /// Returns true if `function` has the declared parameter types.
    pub fn matches_function(&self, function: &Function) -> bool {
        let types =
            function.inputs.iter().map(|param: &Param| (param.selector_type(), param.internal_type()));
        self.has_parameter_types(types)
    }

    /// Returns true if an event's `inputs` have the declared parameter types.
    pub fn matches_event(&self, inputs: &[EventParam]) -> bool {
        self.has_parameter_types(inputs.iter().map(|param| (param.selector_type(), param.internal_type())))
    }

    fn has_parameter_types<'p, T: AsRef<str>>(
        &self,
        mut types: impl ExactSizeIterator<Item = (T, Option<&'p InternalType>)>,
    ) -> bool {
        types.len() == self.inputs.len()
            && self.inputs.iter().all(|input| {
                let is_same = |(whole, internal): (T, Option<&InternalType>)| {
                    whole.as_ref() == input.kind
                        || internal.is_some_and(|internal_type| has_source_name(internal_type, &input.kind))
                };
                types.next().is_some_and(is_same)
            })
    }

    /// Builds an ABI function from the declaration, for calling a contract whose ABI is unknown.
    pub fn function(&self) -> Option<Function> {
        let params = |list: &[Declared<'_>]| {
            list.iter()
                .map(|parameter| format!("{} {}", parameter.kind, parameter.name).trim_end().to_owned())
                .collect::<Vec<_>>()
                .join(",")
        };
        let mut whole = format!("function {}({}) {}", self.name, params(&self.inputs), self.mutability);
        if !self.outputs.is_empty() {
            whole += &format!(" returns ({})", params(&self.outputs));
        }
        let Ok(AbiItem::Function(function)) = AbiItem::parse(whole.trim_end()) else { return None };
        let mut function = function.into_owned();
        restore_member_names(&mut function.inputs, &self.inputs);
        restore_member_names(&mut function.outputs, &self.outputs);
        Some(function)
    }
}

/// Restores the names of the structs' members, which the ABI library's parser drops.
fn restore_member_names(parameters: &mut [Param], declared: &[Declared<'_>]) {
    for (parameter, declared) in parameters.iter_mut().zip(declared) {
        for (component, member) in parameter.components.iter_mut().zip(&declared.members) {
            member.name.clone_into(&mut component.name);
        }
        restore_member_names(&mut parameter.components, &declared.members);
    }
}

/// Returns true if `written` is the source-level name of the type, with or without the declaring contract as
/// a prefix.
fn has_source_name(internal: &InternalType, written: &str) -> bool {
    let name = match internal {
        InternalType::AddressPayable(_) => return false,
        InternalType::Contract(name) => name,
        InternalType::Enum { ty, .. } | InternalType::Struct { ty, .. } | InternalType::Other { ty, .. } => {
            ty
        }
    };
    written.rsplit('.').next() == Some(name)
}

/// Splits text that starts with `(` into the part inside the matching parentheses and the part after them.
fn split_parenthesised(text: &str) -> Option<(&str, &str)> {
    let mut open = 0_usize;
    for (at, letter) in text.char_indices() {
        match letter {
            '(' => open += 1,
            ')' => open = open.checked_sub(1)?,
            _ => {}
        }
        if open == 0 {
            return text.starts_with('(').then(|| (&text[1..at], &text[at + 1..]));
        }
    }
    None
}

fn parse_parameters(text: &str) -> Option<Vec<Declared<'_>>> {
    if text.trim().is_empty() {
        return Some(Vec::new());
    }
    let mut parts = Vec::new();
    let mut open = 0_usize;
    let mut from = 0;
    for (at, letter) in text.char_indices() {
        match letter {
            '(' => open += 1,
            ')' => open = open.checked_sub(1)?,
            ',' if open == 0 => {
                parts.push(&text[from..at]);
                from = at + 1;
            }
            _ => {}
        }
    }
    parts.push(&text[from..]);
    parts.into_iter().map(parse_parameter).collect()
}

/// Parses one parameter, such as `uint[] memory amounts` or `(address,uint) order`.
fn parse_parameter(text: &str) -> Option<Declared<'_>> {
    let text = text.trim();
    let tuple = text.strip_prefix("tuple").unwrap_or(text);
    let mut members = Vec::new();
    let (kind, rest) = if tuple.starts_with('(') {
        let (inside, rest) = split_parenthesised(tuple)?;
        members = parse_parameters(inside)?;
        let kinds: Vec<&str> = members.iter().map(|member| member.kind.as_str()).collect();
        let end = rest.find(|letter: char| !"[]0123456789".contains(letter)).unwrap_or(rest.len());
        (format!("({}){}", kinds.join(","), &rest[..end]), &rest[end..])
    } else {
        let end = text.find(char::is_whitespace).unwrap_or(text.len());
        let (base, lists) = text[..end].split_at(text[..end].find('[').unwrap_or(end));
        let base = match base {
            "" => return None,
            "uint" => "uint256",
            "int" => "int256",
            "byte" => "bytes1",
            other => other,
        };
        (format!("{base}{lists}"), &text[end..])
    };
    let name = rest.split_whitespace().find(|word| !PLACES.contains(word)).unwrap_or_default();
    Some(Declared { kind, name, members })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn signature(text: &str) -> Option<String> {
        Some(Declaration::parse(text)?.function()?.signature_with_outputs())
    }

    #[test]
    fn solidity_declarations_are_parsed_into_canonical_signatures() {
        for (text, whole) in [
            ("f()", "f()()"),
            ("f(uint)", "f(uint256)()"),
            ("f( uint , int[] , byte[2][] )", "f(uint256,int256[],bytes1[2][])()"),
            ("until() view returns (uint)", "until()(uint256)"),
            ("function until() external view returns (uint256);", "until()(uint256)"),
            ("balanceOf(address owner)(uint balance)", "balanceOf(address)(uint256)"),
            ("function pay(address payable to, string memory why) public payable", "pay(address,string)()"),
            (
                "function take(uint[] calldata ids) external onlyRole(ADMIN) nonReentrant returns (bool) {",
                "take(uint256[])(bool)",
            ),
            ("order((address,uint)[] orders, tuple(uint a) b)", "order((address,uint256)[],(uint256))()"),
        ] {
            assert_eq!(signature(text).as_deref(), Some(whole), "{text}");
        }
        for text in ["", "f", "f(", "f(,)", "(uint)", "a b(uint)", "f(uint) returns bool"] {
            assert_eq!(signature(text), None, "{text}");
        }
        let payable = Declaration::parse("deposit(uint256) payable").unwrap().function().unwrap();
        assert_eq!(payable.state_mutability, alloy_json_abi::StateMutability::Payable);
    }

    #[test]
    fn a_declaration_keeps_the_names_of_nested_members() {
        let text = "function get() view returns (tuple(tuple(uint256 id) key, string text)[] notes)";
        assert_eq!(Declaration::parse(text).unwrap().function().unwrap().full_signature(), text);
    }

    #[test]
    fn enum_and_contract_type_names_match_through_the_abis_internal_types() {
        let input = |kind: &str, internal: &str| serde_json::json!({"name": "", "type": kind, "internalType": internal});
        let function = serde_json::json!({"type": "function", "name": "set", "outputs": [], "stateMutability": "view",
            "inputs": [input("uint8", "enum Box.Kind"), input("address", "contract IERC20"), input("uint256", "uint256")]});
        let function: Function = serde_json::from_value(function).unwrap();
        for text in [
            "set(Kind kind, IERC20 token, uint amount)",
            "set(Box.Kind,IERC20,uint256)",
            "set(uint8,address,uint)",
        ] {
            assert!(Declaration::parse(text).unwrap().matches_function(&function), "{text}");
        }
        for text in ["set(Kind,IERC20)", "set(Sort,IERC20,uint256)", "set(uint256,address,uint256)", "set()"]
        {
            assert!(!Declaration::parse(text).unwrap().matches_function(&function), "{text}");
        }
    }
}
