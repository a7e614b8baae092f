//! Loads a compiled contract (an artifact): its ABI and its creation bytecode.
//!
//! [`compiler`](super::compiler) parses the JSON formats. Raw hex is also accepted, from a file or from the
//! command line. If a file holds several contracts, `FILE:NAME` selects one, and `FILE:SOURCE:NAME`
//! distinguishes contracts with the same name.

use std::path::Path;

use alloy_json_abi::JsonAbi;
use serde::de::Error;
use serde_json::Value;
use synod_api::catalogue::{CatalogueEntry, CodePattern};
use synod_api::codes;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_files::read::{self as files, FileError, read_text};

use super::compiler::{self, Code, Found};
use super::library::{self, Library};
use super::nesting::{self, DEEPEST};
use super::runtime_code::RuntimeCode;
use crate::text::suggest;
use crate::text::{count, escape_line, shell_quote};
use synod_types::Bytes;

/// The maximum size of an artifact file. A large project's build-info file, with all its sources, fits.
pub(super) const LENGTH_LIMIT: usize = 256 << 20;
/// The maximum number of contracts listed in an error message.
const LISTED: usize = 12;

/// A compiled contract, loaded from a compiler's output.
#[derive(Debug, Clone, PartialEq)]
pub struct Artifact {
    /// The contract's name in the source code, if known.
    pub name: Option<String>,
    /// The contract's ABI, or `None` for raw bytecode.
    pub abi: Option<JsonAbi>,
    /// The creation bytecode. It is empty for an interface, an abstract contract or a bare ABI.
    code: Code,
    runtime: RuntimeCode,
    /// The `file:Name` of every contract in the artifact file, used to identify library placeholders in the
    /// bytecode.
    known: Vec<String>,
}

impl Artifact {
    /// Loads the artifact that `named` refers to: `FILE`, `FILE:NAME`, `FILE:SOURCE:NAME` or hex bytecode.
    ///
    /// # Errors
    /// Fails if the input is unreadable or invalid, or does not select exactly one contract.
    pub fn load(named: &str) -> Outcome<Self> {
        if (named.starts_with("0x") || named.starts_with("0X")) && !Path::new(named).exists() {
            return Self::from_raw_bytecode(named).ok_or_else(|| malformed("this", "it is not hex"));
        }
        let (path, contract) = split_file_and_name(named);
        if let Some(failure) = source_file_error(path, contract) {
            return Err(failure);
        }
        let text = read_text(Path::new(path), LENGTH_LIMIT).map_err(|error| read_error(&error))?;
        let text = files::json(&text);
        if !text.trim_start().starts_with(['{', '[']) {
            return Self::from_raw_bytecode(&text)
                .ok_or_else(|| malformed(path, "it is neither JSON nor hex"));
        }
        let all = compiler::parse_contracts(&text, &compiler::stem(path))
            .map_err(|error| malformed(path, &format!("its JSON is not valid: {error}")))?;
        let known = all.iter().map(qualified_name).collect();
        let found = choose_contract(all, contract, path)?;
        let abi = parse_abi(found.abi).map_err(|error| {
            malformed(path, &format!("cannot read the interface of {}: {error}", escape_line(&found.name)))
        })?;
        let name = Some(found.name).filter(|name| !name.is_empty());
        Ok(Self { name, abi, code: found.code, runtime: found.runtime, known })
    }

    /// Returns the creation bytecode, linked with the addresses of `libraries`.
    ///
    /// # Errors
    /// Fails if the artifact has no bytecode, or if a required library is missing.
    pub fn linked_creation_code(&self, libraries: &[Library]) -> Outcome<Bytes> {
        let name = self.name.as_deref().unwrap_or("this");
        if self.code.digits.is_empty() {
            return Err(Failure::usage(
                codes::NO_BYTECODE,
                format!(
                    "{} has no bytecode: an interface or an abstract contract cannot be deployed",
                    escape_line(name)
                ),
            )
            .hint("give the artifact of the contract that implements it"));
        }
        library::link(name, &self.code, libraries, &self.known)
    }

    /// Returns the contract as an entry for a catalogue, if it has a name and an ABI within the limits. If the
    /// artifact lacks the runtime code, `deployed_code` may supply it.
    pub fn catalogue_entry(&self, deployed_code: impl FnOnce() -> Option<Bytes>) -> Option<CatalogueEntry> {
        Some(CatalogueEntry {
            name: self.name.clone()?.into(),
            abi: serde_json::to_value(self.abi.as_ref()?).ok()?.try_into().ok()?,
            code: self.runtime.pattern().or_else(|| CodePattern::new(&deployed_code()?, Vec::new()))?,
        })
    }

    /// Parses bytecode without an ABI, as `solc --bin` writes it. Comments below the code name the library of
    /// each placeholder.
    fn from_raw_bytecode(text: &str) -> Option<Self> {
        let (notes, lines): (Vec<&str>, Vec<&str>) = text.lines().partition(|line| line.starts_with("//"));
        let known =
            notes.iter().filter_map(|note| Some(note.split_once("-> ")?.1.trim().to_owned())).collect();
        let digits: String = lines.concat().split_whitespace().collect();
        let digits = compiler::strip_hex_decoration(&digits).to_owned();
        let is_hex =
            |text: &str| text.len().is_multiple_of(2) && text.bytes().all(|byte| byte.is_ascii_hexdigit());
        // The digits may contain placeholders for libraries.
        let begins = digits.split("__").next().is_some_and(|text| !text.is_empty() && is_hex(text));
        let code = Code { digits, ..Code::default() };
        begins.then_some(Self { name: None, abi: None, code, runtime: RuntimeCode::default(), known })
    }
}

/// Parses an ABI given as a JSON array, as a string that contains JSON, or as a list of human-readable
/// signatures.
fn parse_abi(abi: Value) -> serde_json::Result<Option<JsonAbi>> {
    match abi {
        Value::Null => Ok(None),
        // Old compilers wrote the interface as a string inside the JSON.
        Value::String(text) => parse_abi(Value::Array(serde_json::from_str(&text)?)),
        abi if nesting::of_json(&abi) > DEEPEST => {
            Err(Error::custom(format!("a type has more than {DEEPEST} arrays and structs within each other")))
        }
        // The human-readable format of ethers: `["function total() view returns (uint256)"]`.
        Value::Array(lines) if !lines.is_empty() && lines.iter().all(Value::is_string) => {
            JsonAbi::parse(lines.iter().filter_map(Value::as_str)).map(Some).map_err(Error::custom)
        }
        value => serde_json::from_value(value).map(Some),
    }
}

/// Splits `FILE:NAME` at the colon that ends an existing file's path.
fn split_file_and_name(named: &str) -> (&str, Option<&str>) {
    if Path::new(named).exists() {
        return (named, None);
    }
    let colons = || named.match_indices(':').map(|(at, _)| (&named[..at], Some(&named[at + 1..])));
    // If no such file exists, the part before the first colon is probably its path.
    colons().rfind(|(path, _)| Path::new(path).exists()).or_else(|| colons().next()).unwrap_or((named, None))
}

fn choose_contract(mut all: Vec<Found>, contract: Option<&str>, path: &str) -> Outcome<Found> {
    let names: Vec<String> = all.iter().map(|candidate| unambiguous_name(candidate, &all)).collect();
    if let Some(contract) = contract {
        // An exact match takes precedence over a suffix match.
        let is_exact =
            |candidate: &Found| candidate.name == contract || qualified_name(candidate) == contract;
        let exact = all.iter().any(is_exact);
        all.retain(|candidate| {
            if exact {
                is_exact(candidate)
            } else {
                qualified_name(candidate).ends_with(&format!("/{contract}"))
            }
        });
    }
    // Ignore interfaces if there is a deployable contract.
    if all.iter().any(has_code) {
        all.retain(has_code);
    }
    match (all.len(), contract) {
        (1, _) => Ok(all.remove(0)),
        (0, Some(contract)) => {
            let message = format!("{} has no contract called {}", escape_line(path), escape_line(contract));
            let failure = Failure::usage(codes::NO_CONTRACT, message);
            Err(match suggest::nearest(contract, names.iter().map(String::as_str)) {
                Some(meant) => failure.hint(format!("did you mean {}?", quoted_file_and_name(path, meant))),
                None => failure.hint(format!("it has {}", format_names(&names))),
            })
        }
        (0, None) => Err(malformed(path, "it contains no contract")),
        _ => {
            let open: Vec<String> = all.iter().map(|candidate| unambiguous_name(candidate, &all)).collect();
            let message = format!("{} holds several contracts: {}", escape_line(path), format_names(&open));
            Err(Failure::usage(codes::WHICH_CONTRACT, message)
                .hint(format!("name one: {}", quoted_file_and_name(path, &open[0]))))
        }
    }
}

fn has_code(found: &Found) -> bool {
    !found.code.digits.is_empty()
}

/// Returns a contract's fully qualified name, such as `contracts/Box.sol:Box`.
fn qualified_name(found: &Found) -> String {
    match &found.source {
        Some(source) => format!("{source}:{}", found.name),
        None => found.name.clone(),
    }
}

/// Returns the contract's plain name if it is unique in `all`, and otherwise its fully qualified name.
fn unambiguous_name(found: &Found, all: &[Found]) -> String {
    match all.iter().filter(|other| other.name == found.name).count() {
        0 | 1 => found.name.clone(),
        _ => qualified_name(found),
    }
}

fn format_names(names: &[String]) -> String {
    let listed: Vec<_> = names.iter().take(LISTED).map(|name| escape_line(name)).collect();
    match names.len().saturating_sub(LISTED) {
        0 => listed.join(", "),
        more => format!("{} and {} more", listed.join(", "), count(more as u64, "contract")),
    }
}

/// Formats `FILE:NAME`, quoted for the shell if needed.
fn quoted_file_and_name(path: &str, name: &str) -> String {
    shell_quote(format!("{path}:{name}"))
}

/// Returns an error if `path` is a source file instead of an artifact. The hint gives the command that
/// compiles it.
fn source_file_error(path: &str, contract: Option<&str>) -> Option<Failure> {
    let file = Path::new(path);
    let compiler = match file.extension()?.to_str()? {
        "sol" => "solc --evm-version cancun --optimize --combined-json abi,bin",
        "vy" => "vyper --evm-version cancun -f combined_json",
        _ => return None,
    };
    let stem = file.file_stem()?.to_str()?;
    let name = contract.unwrap_or(stem);
    // Foundry names its artifact directories after the source files.
    if file.is_dir() {
        let artifact = shell_quote(file.join(format!("{name}.json")).display());
        let failure = Failure::usage(codes::BAD_ARTIFACT, format!("{} is a directory", escape_line(path)));
        return Some(failure.hint(format!("give the artifact in it: {artifact}")));
    }
    let source = shell_quote(path);
    let built = format!("{stem}.json");
    let artifact = contract.map_or_else(|| shell_quote(&built), |name| quoted_file_and_name(&built, name));
    let hint = format!(
        "compile it with `{compiler} {source} > {}`, and give {artifact} instead",
        shell_quote(built)
    );
    let message = format!("{} is source code, not a compiled contract", escape_line(path));
    file.exists().then(|| Failure::usage(codes::BAD_ARTIFACT, message).hint(hint))
}

fn read_error(error: &FileError) -> Failure {
    let (exit, code) = match error {
        FileError::Read { .. } => (Exit::Failed, codes::FILE),
        _ => (Exit::Usage, codes::BAD_ARTIFACT),
    };
    Failure::new(exit, code, error.to_string()).hint(
        "give a compiler's artifact (Foundry: out/NAME.sol/NAME.json), FILE:NAME, or 0x and the bytecode",
    )
}

fn malformed(path: &str, problem: &str) -> Failure {
    Failure::usage(
        codes::BAD_ARTIFACT,
        format!("{} is not a contract artifact: {problem}", escape_line(path)),
    )
    .hint("give JSON from solc, Foundry, Hardhat, Remix or Vyper, or raw hex")
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn abi() -> Value {
        json!([{"type": "function", "name": "poke", "inputs": [], "outputs": [], "stateMutability": "nonpayable"}])
    }

    fn load(value: &Value) -> Outcome<Artifact> {
        load_as(&value.to_string(), "")
    }

    fn load_as(text: &str, contract: &str) -> Outcome<Artifact> {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("Thing.json");
        std::fs::write(&path, text).unwrap();
        Artifact::load(&format!("{}{contract}", path.display()))
    }

    #[test]
    fn every_compilers_artifact_format_is_loaded() {
        for (form, value, name) in [
            (
                "foundry",
                json!({"abi": abi(), "bytecode": {"object": "0x6001"}, "deployedBytecode": {}}),
                "Thing",
            ),
            ("hardhat", json!({"contractName": "Box", "abi": abi(), "bytecode": "0x6001"}), "Box"),
            ("one of solc", json!({"abi": abi(), "evm": {"bytecode": {"object": "6001"}}}), "Thing"),
            (
                "standard",
                json!({"contracts": {
                    "a.sol": {"IBox": {"abi": [], "evm": {"bytecode": {"object": ""}}},
                              "Box": {"abi": abi(), "evm": {"bytecode": {"object": "6001"}}}}}}),
                "Box",
            ),
            (
                "remix",
                json!({"data": {"bytecode": {"object": "6001", "opcodes": "", "linkReferences": {}}}, "abi": abi()}),
                "Thing",
            ),
            (
                "build-info",
                json!({"input": {"language": "Solidity", "settings": 7}, "output": {"sources": {"a.sol": {"ast": [7]}},
                    "contracts": {"a.sol": {"Box": {"abi": abi(), "evm": {"bytecode": {"object": "6001"}}}}}}}),
                "Box",
            ),
            ("vyper", json!({"a/Box.vy": {"bytecode": "0x6001", "abi": abi()}, "version": "0.4.0"}), "Box"),
            (
                "ape",
                json!({"contractName": "Box", "abi": abi(), "deploymentBytecode": {"bytecode": "0x6001"},
                    "runtimeBytecode": {"bytecode": "0x00"}}),
                "Box",
            ),
            (
                "ethers",
                json!({"abi": ["function poke()", "event Poked(uint256)"], "bytecode": " 0X6001\n"}),
                "Thing",
            ),
            ("combined", json!({"contracts": {"a.sol:Box": {"abi": abi(), "bin": "6001"}}}), "Box"),
            (
                "old combined",
                json!({"contracts": {"a.sol:Box": {"abi": abi().to_string(), "bin": "6001"}}}),
                "Box",
            ),
        ] {
            let artifact = load(&value).unwrap();
            assert_eq!(artifact.name.as_deref(), Some(name), "{form}");
            assert_eq!(artifact.linked_creation_code(&[]).unwrap()[..], [0x60, 0x01], "{form}");
            assert!(artifact.abi.unwrap().functions.contains_key("poke"), "{form}");
        }
    }

    #[test]
    fn raw_hex_bytecode_loads_as_a_contract_without_an_abi() {
        for artifact in [
            Artifact::load("0x6001").unwrap(),
            Artifact::load("0X6001").unwrap(),
            load_as("6001\n", "").unwrap(),
            load_as("\"0X60 \n01\"\n", "").unwrap(),
        ] {
            assert_eq!(
                (artifact.linked_creation_code(&[]).unwrap()[..].to_vec(), artifact.abi),
                (vec![0x60, 0x01], None)
            );
        }
    }

    #[test]
    fn an_abi_without_bytecode_loads_but_cannot_be_deployed() {
        let artifact = load(&abi()).unwrap();
        assert!(artifact.abi.as_ref().unwrap().functions.contains_key("poke"));
        assert_eq!(artifact.linked_creation_code(&[]).unwrap_err().code(), "no_bytecode");
    }

    #[test]
    fn a_file_with_several_contracts_requires_a_contract_name() {
        let two = json!({"contracts": {"a.sol": {
            "Box": {"abi": [], "evm": {"bytecode": {"object": "6001"}}},
            "Bag": {"abi": [], "evm": {"bytecode": {"object": "6002"}}}}}})
        .to_string();
        let error = load_as(&two, "").unwrap_err();
        assert_eq!(error.code(), "which_contract");
        assert!(error.to_string().contains("Bag, Box"));
        assert_eq!(load_as(&two, ":Bag").unwrap().linked_creation_code(&[]).unwrap()[..], [0x60, 0x02]);
        assert!(load_as(&two, ":Bax").unwrap_err().next_step().unwrap().contains("did you mean"));
    }

    #[test]
    fn contracts_with_the_same_name_are_selected_by_the_qualified_name_in_the_hint() {
        let code = |object: &str| json!({"Box": {"abi": [], "evm": {"bytecode": {"object": object}}}});
        let build =
            json!({"contracts": {"a/Box.sol": code("6001"), "b/c/Box.sol": code("6002")}}).to_string();
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("build.json").display().to_string();
        std::fs::write(&path, build).unwrap();
        for asked in [path.clone(), format!("{path}:Box"), format!("{path}:Box.sol:Box")] {
            let error = Artifact::load(&asked).unwrap_err();
            assert!(
                error.to_string().ends_with("several contracts: a/Box.sol:Box, b/c/Box.sol:Box"),
                "{error}"
            );
            let hint = error.next_step().unwrap().strip_prefix("name one: ").unwrap();
            assert_eq!(Artifact::load(hint).unwrap().linked_creation_code(&[]).unwrap()[..], [0x60, 0x01]);
        }
        let second = Artifact::load(&format!("{path}:c/Box.sol:Box")).unwrap();
        assert_eq!(second.linked_creation_code(&[]).unwrap()[..], [0x60, 0x02]);
    }

    #[test]
    fn a_json_syntax_error_reports_the_file_and_line() {
        let error = load_as("{\n  \"abi\": [],,\n}", "").unwrap_err();
        assert!(error.to_string().contains("Thing.json") && error.to_string().contains("line 2"), "{error}");
    }

    #[test]
    fn raw_bytecode_with_library_comments_loads_and_is_reported_as_unlinked() {
        let mark = "__$1234567890123456789012345678901234$__";
        let text = format!("60{mark}00\n\n// $1234567890123456789012345678901234$ -> a.sol:Math\n");
        assert_eq!(load_as(&text, "").unwrap().linked_creation_code(&[]).unwrap_err().code(), "unlinked");
    }

    #[test]
    fn unlinked_malformed_and_missing_artifacts_fail_with_their_error_codes() {
        let unlinked = json!({"abi": [], "bytecode": {"object": "0x60__$aabb$__"}});
        assert_eq!(load(&unlinked).unwrap().linked_creation_code(&[]).unwrap_err().code(), "unlinked");
        let code = |text: &str| load_as(text, "").unwrap_err().code().to_owned();
        for text in ["", "{}", "hello", "0x", "7", r#"{"contracts": {}}"#, r#"{"abi": 7}"#] {
            assert_eq!(code(text), "bad_artifact", "{text:?}");
        }
        let odd = load(&json!({"abi": [], "bytecode": "0xzz"})).unwrap();
        assert_eq!(odd.linked_creation_code(&[]).unwrap_err().code(), "bad_artifact");
        assert_eq!(Artifact::load("/nowhere/Thing.json").unwrap_err().code(), "file");
        assert_eq!(Artifact::load("0x6").unwrap_err().code(), "bad_artifact");
    }

    #[test]
    fn a_source_file_is_rejected_with_a_hint_to_compile_it() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name).display().to_string();
        let hint = |named: &str| Artifact::load(named).unwrap_err().next_step().unwrap().to_owned();
        std::fs::write(path("Token.sol"), "contract Token {}").unwrap();
        std::fs::write(path("token.vy"), "# pragma version ^0.4").unwrap();
        std::fs::create_dir(path("Box.sol")).unwrap();
        let compiles = format!("abi,bin {} > Token.json`, and give Token.json instead", path("Token.sol"));
        assert!(hint(&path("Token.sol")).ends_with(&compiles));
        assert!(hint(&path("Token.sol:Gold")).contains("give Token.json:Gold"));
        assert!(hint(&path("token.vy")).contains("`vyper "));
        assert!(hint(&path("Box.sol")).ends_with("Box.sol/Box.json"));
    }
}
