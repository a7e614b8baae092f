//! Selects the contract function that a command names, and encodes its call data.
//!
//! A function is selected by its name or its full signature. Given only a name, overloads are resolved first
//! by the number of arguments, and then by the types as which the arguments can be parsed. If several
//! overloads still match, the call is rejected, and the error lists their signatures.

use alloy_dyn_abi::{DynSolType, DynSolValue, JsonAbiExt};
use alloy_json_abi::{Function, JsonAbi, Param, StateMutability};
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};

use super::argument::{self, Addresses};
use super::declaration::Declaration;
use super::decode::{self, Padding};
use super::show::{self, Titles};
use crate::text::amount;
use crate::text::suggest;
use crate::text::{count, escape_line};
use synod_types::Bytes;

/// A contract function with parsed and encoded arguments, ready to call.
#[derive(Debug, Clone, PartialEq)]
pub struct Call {
    /// The function's ABI entry.
    pub function: Function,
    /// The parsed argument values.
    pub arguments: Vec<DynSolValue>,
    /// The call data: the function selector followed by the encoded arguments.
    pub data: Bytes,
    /// Warnings about ambiguous numbers in the arguments, such as `1.000`.
    pub doubts: Vec<String>,
}

impl Call {
    /// Builds a call to the function `name` from the command-line arguments `words`.
    ///
    /// # Errors
    /// Fails if the ABI has no such function, or if the arguments do not match it.
    pub fn from_arguments(
        abi: &JsonAbi,
        name: &str,
        words: &[String],
        addresses: &dyn Addresses,
    ) -> Outcome<Self> {
        let name = name.trim();
        let mut fitting = find_functions(abi, name)?;
        let words =
            &join_unit_words(words, |count| fitting.iter().any(|function| function.inputs.len() == count));
        if fitting.len() > 1 {
            fitting.retain(|function| function.inputs.len() == words.len());
            match fitting.len() {
                0 => return Err(overload_count_error(name, &abi.functions[name], words.len())),
                1 => {}
                _ => {
                    let readable =
                        |function: &&Function| parse_arguments(&function.inputs, words, addresses).is_ok();
                    let readable: Vec<&Function> = fitting.iter().copied().filter(readable).collect();
                    // If no overload matches, keep the first, so that the error can say which argument is
                    // wrong.
                    match readable.len() {
                        0 => fitting.truncate(1),
                        _ => fitting = readable,
                    }
                }
            }
        }
        let [function] = fitting[..] else { return Err(ambiguous_overload_error(name, &fitting)) };
        if function.inputs.len() != words.len() {
            return Err(overload_count_error(name, std::slice::from_ref(function), words.len()));
        }
        let arguments = parse_arguments(&function.inputs, words, addresses)?;
        let data =
            [&function.selector()[..], &DynSolValue::Tuple(arguments.clone()).abi_encode_params()].concat();
        let doubts = ambiguity_warnings(&function.inputs, words, addresses);
        Ok(Self { function: function.clone(), arguments, data: data.into(), doubts })
    }

    /// Formats the call for display, such as `transfer(to: bob (0x…), value: 5)`.
    pub fn describe(&self, titles: &dyn Titles) -> String {
        let arguments = show::format_named_values(&self.function.inputs, &self.arguments, titles).join(", ");
        format!("{}({arguments})", self.function.name)
    }

    /// Returns true if the function may change the contract's state, so that calling it requires a
    /// transaction.
    pub fn changes_state(&self) -> bool {
        matches!(self.function.state_mutability, StateMutability::NonPayable | StateMutability::Payable)
    }

    /// Checks that the function can receive a value. Sending coins to a non-payable function would revert.
    ///
    /// # Errors
    /// Fails if the function is not payable.
    pub fn require_payable(&self) -> Outcome<()> {
        if self.function.state_mutability == StateMutability::Payable {
            return Ok(());
        }
        let message = format!("{} is not payable: it takes no money", self.function.signature());
        Err(Failure::usage(codes::NOT_PAYABLE, message).hint("leave out --value"))
    }

    /// Decodes the function's return data.
    ///
    /// # Errors
    /// Fails if the data does not match the ABI, or would need too much memory to decode.
    pub fn decode_output(&self, output: &[u8]) -> Outcome<Vec<DynSolValue>> {
        decode::values(&self.function.outputs, output, Padding::Lenient).map_err(|error| {
            let message =
                format!("the contract's return data does not fit {}: {error}", self.function.signature());
            let hint = if output.is_empty() {
                "the return data is empty: check that there is a contract at this address"
            } else {
                "check that this is the contract's own interface"
            };
            Failure::failed(codes::BAD_ANSWER, message).hint(hint)
        })
    }
}

/// Returns the data of a contract creation (the bytecode followed by the encoded constructor arguments), and
/// any warnings about the arguments.
///
/// # Errors
/// Fails if the arguments do not match the constructor.
pub fn encode_creation(
    code: &Bytes,
    abi: Option<&JsonAbi>,
    words: &[String],
    addresses: &dyn Addresses,
) -> Outcome<(Bytes, Vec<String>)> {
    let Some(constructor) = abi.and_then(|abi| abi.constructor.as_ref()) else {
        if words.is_empty() {
            return Ok((code.clone(), Vec::new()));
        }
        let message = "the contract's constructor takes no arguments, or its interface is not known";
        return Err(Failure::usage(codes::ARGUMENT_COUNT, message)
            .hint("with raw bytecode, append the encoded arguments to it"));
    };
    let words = &join_unit_words(words, |count| count == constructor.inputs.len());
    if constructor.inputs.len() != words.len() {
        let signature = format!("constructor({})", format_parameter_types(&constructor.inputs));
        return Err(argument_count_error(&signature, constructor.inputs.len(), words.len())
            .hint(format!("--args {}", format_placeholders(&constructor.inputs))));
    }
    let arguments = parse_arguments(&constructor.inputs, words, addresses)?;
    let encoded = constructor.abi_encode_input_raw(&arguments).map_err(|error| encoding_error(&error))?;
    Ok(([&code[..], &encoded].concat().into(), ambiguity_warnings(&constructor.inputs, words, addresses)))
}

/// Lists an ABI's functions with their parameters, one per line.
pub fn format_functions(abi: &JsonAbi) -> String {
    let line = |function: &Function| {
        format!(
            "\n  {}",
            escape_line(format!("{} {}", function.name, format_placeholders(&function.inputs)).trim_end())
        )
    };
    if abi.functions.is_empty() { " it has none".to_owned() } else { abi.functions().map(line).collect() }
}

/// Merges a number and a following unit, such as `1` and `SYN`, into one argument. The merge happens only if
/// `fits` rejects the original number of arguments and accepts the new one.
fn join_unit_words(words: &[String], fits: impl Fn(usize) -> bool) -> Vec<String> {
    let joined = amount::join_units(words, |_| true);
    if !fits(words.len()) && fits(joined.len()) { joined } else { words.to_vec() }
}

fn ambiguity_warnings(inputs: &[Param], words: &[String], addresses: &dyn Addresses) -> Vec<String> {
    let of = |(param, word): (&Param, &String)| {
        Some(argument::ambiguous_number_warnings(&type_of(param).ok()?, &param.components, word, addresses))
    };
    inputs.iter().zip(words).filter_map(of).flatten().collect()
}

/// Resolves the ABI type of a parameter.
///
/// # Errors
/// Fails if the ABI names an unknown type.
pub fn type_of(param: &Param) -> Outcome<DynSolType> {
    decode::resolve(param).map_err(|error| {
        Failure::failed(
            codes::BAD_INTERFACE,
            format!("the interface has a parameter of an unknown type: {error}"),
        )
    })
}

fn find_functions<'a>(abi: &'a JsonAbi, name: &str) -> Outcome<Vec<&'a Function>> {
    let Some(declared) = Declaration::parse(name) else {
        let functions = abi.functions.get(name).ok_or_else(|| unknown_function_error(abi, name))?;
        return Ok(functions.iter().collect());
    };
    let same_name =
        abi.functions.get(declared.name).ok_or_else(|| unknown_function_error(abi, declared.name))?;
    match same_name.iter().find(|function| declared.matches_function(function)) {
        Some(function) => Ok(vec![function]),
        None => Err(Failure::usage(codes::NO_FUNCTION, format!("the contract has no function {name}"))
            .hint(format!("it has {}", signatures(same_name.iter())))),
    }
}

fn parse_arguments(
    inputs: &[Param],
    words: &[String],
    addresses: &dyn Addresses,
) -> Outcome<Vec<DynSolValue>> {
    let mut values = Vec::new();
    for (index, (param, word)) in inputs.iter().zip(words).enumerate() {
        let value =
            argument::read(&type_of(param)?, &param.components, word, addresses).map_err(|problem| {
                let place = format!("argument {} ({})", index + 1, format_parameter(param));
                Failure::usage(codes::BAD_ARGUMENT, format!("{place}: {problem}"))
                    .hint(syntax_hint(&param.ty))
            })?;
        values.push(value);
    }
    Ok(values)
}

fn syntax_hint(type_name: &str) -> &'static str {
    match type_name {
        name if name.ends_with(']') => "write lists as '[1, 2, 3]', quoted for the shell",
        name if name.starts_with("tuple") => "write structs as '(alice, 12e18)', quoted for the shell",
        name if name.starts_with("uint") || name.starts_with("int") => {
            "a plain number is passed as it is; 12e18, 1.5syn and 5gwei work, too"
        }
        "address" => "give the name of an account or a contract, or 0x and 40 hex digits",
        name if name.starts_with("bytes") => "write bytes as 0x and hex digits",
        _ => "`synod contract call --help` has examples",
    }
}

fn unknown_function_error(abi: &JsonAbi, name: &str) -> Failure {
    let failure = Failure::usage(codes::NO_FUNCTION, format!("the contract has no function called {name}"));
    match suggest::nearest(name, abi.functions.keys().map(String::as_str)) {
        Some(meant) => failure.hint(format!("did you mean {meant}?")),
        None if abi.functions.is_empty() => failure.hint("its interface is empty"),
        None => failure.hint(format!("it has {}", signatures(abi.functions()))),
    }
}

fn overload_count_error(name: &str, functions: &[Function], given: usize) -> Failure {
    match functions {
        [only] => argument_count_error(&only.signature(), only.inputs.len(), given)
            .hint(format!("{name} {}", format_placeholders(&only.inputs)).trim_end().to_owned()),
        _ => Failure::usage(
            codes::ARGUMENT_COUNT,
            format!("no {name} takes {}", count(given as u64, "argument")),
        )
        .hint(format!("it has {}", signatures(functions.iter()))),
    }
}

fn argument_count_error(signature: &str, wanted: usize, given: usize) -> Failure {
    Failure::usage(
        codes::ARGUMENT_COUNT,
        format!("{signature} takes {}, not {given}", count(wanted as u64, "argument")),
    )
}

fn ambiguous_overload_error(name: &str, fitting: &[&Function]) -> Failure {
    Failure::usage(codes::WHICH_FUNCTION, format!("several functions called {name} fit these arguments"))
        .hint(format!("give the full signature, in quotes: {}", signatures(fitting.iter().copied())))
}

fn encoding_error(error: &alloy_dyn_abi::Error) -> Failure {
    Failure::failed(codes::BAD_INTERFACE, format!("the arguments cannot be encoded: {error}"))
}

fn signatures<'a>(functions: impl Iterator<Item = &'a Function>) -> String {
    functions.map(|function| function.signature()).collect::<Vec<_>>().join(", ")
}

fn format_parameter_types(inputs: &[Param]) -> String {
    inputs.iter().map(|param| param.selector_type().into_owned()).collect::<Vec<_>>().join(",")
}

/// Formats a parameter like `to: address`, or as its type alone if it has no name.
fn format_parameter(param: &Param) -> String {
    match param.name.as_str() {
        "" => param.selector_type().into_owned(),
        name => format!("{name}: {}", param.selector_type()),
    }
}

fn format_placeholders(inputs: &[Param]) -> String {
    inputs.iter().map(|param| format!("<{}>", format_parameter(param))).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use synod_types::Address;

    pub(crate) struct Nobody;

    impl Addresses for Nobody {
        fn address(&self, text: &str) -> Result<Address, String> {
            text.parse().map_err(|_| format!("{text:?} is nobody"))
        }
    }

    fn abi() -> JsonAbi {
        JsonAbi::parse([
            "function transfer(address to, uint256 value) returns (bool)",
            "function set(uint256 value)",
            "function set(string value)",
            "function set(bytes value)",
            "function set(uint256 key, uint256 value)",
            "function pay() payable",
            "function total() view returns (uint256)",
        ])
        .unwrap()
    }

    fn call(name: &str, words: &[&str]) -> Outcome<Call> {
        let words: Vec<String> = words.iter().map(ToString::to_string).collect();
        Call::from_arguments(&abi(), name, &words, &Nobody)
    }

    #[test]
    fn a_call_is_encoded_as_solidity_does() {
        let to = "0x00000000000000000000000000000000000000a1";
        let call = call("transfer", &[to, "12e18"]).unwrap();
        let expected = "0xa9059cbb00000000000000000000000000000000000000000000000000000000000000a1000000000000000000000000000000000000000000000000a688906bd8b00000";
        assert_eq!(call.data.to_string(), expected);
        assert!(call.changes_state() && call.require_payable().is_err());
        let mut one = [0; 32];
        one[31] = 1;
        assert_eq!(call.decode_output(&one).unwrap(), [DynSolValue::Bool(true)]);
        assert_eq!(call.decode_output(&[]).unwrap_err().code(), "bad_answer");
    }

    #[test]
    fn overloads_are_resolved_by_argument_count_types_or_signature() {
        let signature = |name: &str, words: &[&str]| call(name, words).unwrap().function.signature();
        assert_eq!(signature("set", &["1", "2"]), "set(uint256,uint256)");
        assert_eq!(signature("set", &["hello"]), "set(string)");
        assert_eq!(signature("set(uint256)", &["7"]), "set(uint256)");
        assert_eq!(signature("set( bytes )", &["0x07"]), "set(bytes)");
        // A number can also be a string, so the call is ambiguous.
        let open = call("set", &["7"]).unwrap_err();
        assert_eq!(open.code(), "which_function");
        assert!(open.next_step().unwrap().contains("set(string)"));
        assert_eq!(call("set", &["1", "x"]).unwrap_err().code(), "bad_argument");
    }

    #[test]
    fn wrong_function_names_and_arguments_fail_with_helpful_hints() {
        let hint = |name: &str, words: &[&str]| {
            let error = call(name, words).unwrap_err();
            (error.code().to_owned(), error.next_step().unwrap().to_owned())
        };
        assert_eq!(hint("trasnfer", &[]), ("no_function".into(), "did you mean transfer?".into()));
        assert!(hint("nothing", &[]).1.contains("total()"));
        assert!(hint("transfer(address)", &[]).1.contains("transfer(address,uint256)"));
        assert_eq!(
            hint("transfer", &["0x1"]),
            ("argument_count".into(), "transfer <to: address> <value: uint256>".into())
        );
        assert_eq!(hint("set", &["1", "2", "3"]).0, "argument_count");
        let error = call("transfer", &["mallory", "1"]).unwrap_err();
        assert_eq!(error.to_string(), "argument 1 (to: address): \"mallory\" is nobody");
    }

    #[test]
    fn ambiguous_numbers_are_accepted_with_a_warning() {
        let abi =
            JsonAbi::parse(["function f(uint256[] all, uint256 one)", "constructor(uint256 one)"]).unwrap();
        let read = |words: &[&str]| {
            Call::from_arguments(
                &abi,
                "f",
                &words.iter().map(ToString::to_string).collect::<Vec<_>>(),
                &Nobody,
            )
            .unwrap()
        };
        let doubtful = read(&["[2,500e18]", "1.000", "SYN"]);
        let plain = read(&["[2, 500e18]", "1syn"]);
        assert_eq!((doubtful.data, doubtful.doubts.len()), (plain.data, 2), "{:?}", doubtful.doubts);
        assert_eq!(plain.doubts, Vec::<String>::new());
        assert_eq!(
            encode_creation(&Bytes::new(), Some(&abi), &["1.500e18".into()], &Nobody).unwrap().1.len(),
            1
        );
        assert_eq!(format_functions(&abi), "\n  f <all: uint256[]> <one: uint256>");
    }

    #[test]
    fn constructor_arguments_are_appended_to_the_bytecode() {
        let code = Bytes::from_static(&[0x60, 0x01]);
        let abi = JsonAbi::parse(["constructor(uint8 a, bool b)"]).unwrap();
        let (data, _) = encode_creation(&code, Some(&abi), &["7".into(), "true".into()], &Nobody).unwrap();
        assert_eq!((data.len(), data[..2].to_vec(), data[33], data[65]), (66, vec![0x60, 0x01], 7, 1));
        let error = encode_creation(&code, Some(&abi), &[], &Nobody).unwrap_err();
        assert_eq!(error.next_step(), Some("--args <a: uint8> <b: bool>"));
        assert_eq!(encode_creation(&code, None, &[], &Nobody).unwrap().0, code);
        assert_eq!(
            encode_creation(&code, None, &["1".into()], &Nobody).unwrap_err().code(),
            "argument_count"
        );
    }

    /// Runs the `ABITests` vectors of `ethereum/tests`. The vectors give byte strings as text, which this
    /// test converts to hex.
    #[test]
    #[ignore = "needs SYNOD_VECTORS"]
    fn calls_are_encoded_as_in_the_official_vectors() {
        let text = crate::vectors("../ethereum/ABITests/basic_abi_tests.json");
        let tests: serde_json::Value = serde_json::from_str(&text).unwrap();
        for (name, test) in tests.as_object().unwrap() {
            let types: Vec<&str> = test["types"]
                .as_array()
                .unwrap()
                .iter()
                .map(|type_name| type_name.as_str().unwrap())
                .collect();
            let typed = |(type_name, value): (&&str, &serde_json::Value)| match value.as_str() {
                Some(text) if type_name.starts_with("bytes") => alloy_primitives::hex::encode_prefixed(text),
                Some(text) => text.to_owned(),
                None => value.to_string(),
            };
            let words: Vec<String> = types.iter().zip(test["args"].as_array().unwrap()).map(typed).collect();
            let abi = JsonAbi::parse([format!("function f({})", types.join(",")).as_str()]).unwrap();
            let call = Call::from_arguments(&abi, "f", &words, &Nobody).unwrap();
            assert_eq!(
                alloy_primitives::hex::encode(&call.data[4..]),
                test["result"].as_str().unwrap(),
                "{name}"
            );
            assert_eq!(call.function.abi_decode_input(&call.data[4..]).unwrap(), call.arguments);
        }
    }
}
