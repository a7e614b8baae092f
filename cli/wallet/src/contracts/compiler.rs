//! Extracts contracts from the JSON output of compilers and build tools.
//!
//! ```text
//! one contract   Foundry out/*.sol/*.json, artifacts of Hardhat, Truffle, Remix and Ape, a bare interface
//! several        solc standard output   {contracts: {file: {Name: …}}}
//!                solc --combined-json   {contracts: {file:Name: …}}
//!                build-info             {output: {contracts: …}}
//!                vyper combined_json    {file: …}
//! ```
//!
//! A build-info holds megabytes of sources and syntax trees. The parser skips them and keeps only the fields
//! below.

use std::collections::BTreeMap;
use std::fmt;
use std::marker::PhantomData;
use std::path::Path;

use serde::Deserialize;
use serde::de::value::MapAccessDeserializer;
use serde::de::{Deserializer, Error, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::Value;

use super::runtime_code::RuntimeCode;

/// The positions of library addresses in the bytecode, by source file and library name.
pub(super) type Links = BTreeMap<String, BTreeMap<String, Vec<LinkReference>>>;

/// A position in the bytecode at which a library's address must be inserted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
pub(super) struct LinkReference {
    /// The byte offset of a library address placeholder, from the start of the contract's bytecode.
    pub(super) start: usize,
}

/// A contract found in a compiler's JSON output.
#[derive(Debug, Clone, PartialEq, Default)]
pub(super) struct Found {
    /// The contract's source file, if the compiler's output names it.
    pub(super) source: Option<String>,
    /// The contract's name, or the file's stem if the output has no name.
    pub(super) name: String,
    /// The contract's ABI, as unparsed JSON.
    pub(super) abi: Value,
    /// The contract's creation bytecode.
    pub(super) code: Code,
    pub(super) runtime: RuntimeCode,
}

/// A contract's creation bytecode, before libraries are linked.
#[derive(Debug, Clone, PartialEq, Default)]
pub(super) struct Code {
    /// The bytecode as hex without `0x`, with placeholders for library addresses.
    pub(super) digits: String,
    /// The positions of library addresses in the bytecode, if the compiler's output lists them.
    pub(super) links: Links,
}

/// Returns every contract in a JSON document. An unnamed contract gets the name `stem`.
///
/// # Errors
/// Fails if the text is not valid JSON. The error includes the line number.
pub(super) fn parse_contracts(text: &str, stem: &str) -> serde_json::Result<Vec<Found>> {
    if text.trim_start().starts_with('[') {
        let abi = serde_json::from_str(text)?;
        return Ok(vec![Found { name: stem.to_owned(), abi, ..Found::default() }]);
    }
    let document: Document = serde_json::from_str(text)?;
    let found = document.into_contracts(stem);
    if !found.is_empty() {
        return Ok(found);
    }
    // Vyper puts the files at the top level.
    let files: Files = serde_json::from_str(text)?;
    Ok(files.into_iter().flat_map(|(file, entry)| entry.0.into_contracts(&file)).collect())
}

/// Strips surrounding whitespace, quotes and the `0x` prefix from a hex string.
pub(super) fn strip_hex_decoration(text: &str) -> &str {
    let text = text.trim_matches(|letter: char| letter.is_whitespace() || letter == '"');
    text.strip_prefix("0x").or_else(|| text.strip_prefix("0X")).unwrap_or(text)
}

/// Returns a path's file name without its extension.
pub(super) fn stem(path: &str) -> String {
    Path::new(path).file_stem().map_or_default(|stem| stem.to_string_lossy().into_owned())
}

/// A JSON object from any supported tool, which describes one contract or contains several.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Document {
    contract_name: Value,
    source_name: Value,
    abi: Value,
    bytecode: Loose<Bytecode>,
    /// The bytecode offsets at which library addresses must be inserted. A Hardhat artifact lists them in
    /// this top-level field, instead of inside the `bytecode` object.
    link_references: Loose<Links>,
    deployed_bytecode: Loose<Bytecode>,
    /// The positions of the immutables in a Hardhat 3 artifact.
    immutable_references: Value,
    /// The bytecode in solc's standard JSON output.
    evm: Loose<Machine>,
    /// The bytecode in a Remix artifact.
    data: Loose<Machine>,
    /// The bytecode in an Ape artifact.
    deployment_bytecode: Loose<Machine>,
    contracts: Loose<Files>,
    output: Loose<Output>,
}

/// The `output` field, which holds the contracts in a build-info file, or the ABI in a metadata file.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Output {
    abi: Value,
    contracts: Loose<Files>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Machine {
    bytecode: Loose<Bytecode>,
    deployed_bytecode: Loose<Bytecode>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Bytecode {
    object: Value,
    immutable_references: Value,
    link_references: Loose<Links>,
}

/// The contracts in a compiler's output, keyed by source file or by `file:Name`.
type Files = BTreeMap<String, Loose<Entry>>;

/// An entry in a compiler's output: either a single contract, or all contracts of one source file.
#[derive(Default)]
struct Entry {
    own: Option<(Value, Bytecode)>,
    inner: Vec<(String, Document)>,
}

impl Document {
    fn into_contracts(self, stem: &str) -> Vec<Found> {
        let runtime = self.runtime_code();
        let Output { abi, contracts } = self.output.0;
        let files = self.contracts.0.into_iter().chain(contracts.0);
        let many: Vec<Found> = files.flat_map(|(file, entry)| entry.0.into_contracts(&file)).collect();
        if !many.is_empty() {
            return many;
        }
        let machines = [self.evm, self.data, self.deployment_bytecode].map(|machine| machine.0.bytecode.0);
        let forms = std::iter::once(self.bytecode.0).chain(machines);
        let codes = forms.map(Code::from);
        let mut code = codes
            .reduce(|first, next| if first.digits.is_empty() { next } else { first })
            .unwrap_or_default();
        if code.links.is_empty() {
            code.links = self.link_references.0;
        }
        let abi = if self.abi.is_null() { abi } else { self.abi };
        if abi.is_null() && code.digits.is_empty() {
            return Vec::new();
        }
        let name = self.contract_name.as_str().unwrap_or(stem).to_owned();
        vec![Found { source: self.source_name.as_str().map(str::to_owned), name, abi, code, runtime }]
    }

    fn runtime_code(&self) -> RuntimeCode {
        for Loose(code) in
            [&self.deployed_bytecode, &self.evm.0.deployed_bytecode, &self.data.0.deployed_bytecode]
        {
            if let Some(text) = code.object.as_str() {
                let lists = [&code.immutable_references, &self.immutable_references];
                let immutables = lists.into_iter().find_map(|list| Deserialize::deserialize(list).ok());
                return RuntimeCode { digits: strip_hex_decoration(text).to_owned(), immutables };
            }
        }
        RuntimeCode::default()
    }
}

impl Entry {
    fn into_contracts(self, key: &str) -> Vec<Found> {
        if let Some((abi, code)) = self.own {
            let (source, name) = match key.rsplit_once(':') {
                Some((source, name)) => (source, name.to_owned()),
                None => (key, stem(key)),
            };
            return vec![Found {
                source: Some(source.to_owned()),
                name,
                abi,
                code: code.into(),
                ..Found::default()
            }];
        }
        let of_file = |found: Found| Found { source: Some(key.to_owned()), ..found };
        let inner = self.inner.into_iter().flat_map(|(name, document)| document.into_contracts(&name));
        inner.map(of_file).collect()
    }
}

impl From<Bytecode> for Code {
    fn from(code: Bytecode) -> Self {
        let text = code.object.as_str().unwrap_or_default();
        Self { digits: strip_hex_decoration(text).to_owned(), links: code.link_references.0 }
    }
}

impl<'de> Deserialize<'de> for Entry {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Members;
        impl<'de> Visitor<'de> for Members {
            type Value = Entry;

            fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
                formatter.write_str("contracts")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Entry, A::Error> {
                let mut entry = Entry::default();
                while let Some(key) = map.next_key::<String>()? {
                    match key.as_str() {
                        "abi" => entry.own.get_or_insert_default().0 = map.next_value()?,
                        "bin" | "bytecode" => {
                            entry.own.get_or_insert_default().1 = map.next_value::<Loose<_>>()?.0;
                        }
                        _ => entry.inner.push((key, map.next_value::<Loose<_>>()?.0)),
                    }
                }
                Ok(entry)
            }
        }
        deserializer.deserialize_map(Members)
    }
}

/// A wrapper that deserialises to the default value if the JSON has an unexpected type, because different
/// tools use the same keys for different things.
#[derive(Default)]
struct Loose<T>(T);

/// Defines the value to use when the JSON has a string where an object is expected.
trait OfText: Default {
    fn of_text(_text: &str) -> Self {
        Self::default()
    }
}

impl OfText for Links {}
impl OfText for Machine {}
impl OfText for Files {}
impl OfText for Output {}
impl OfText for Entry {}
impl OfText for Document {}
impl OfText for Bytecode {
    fn of_text(text: &str) -> Self {
        Self { object: text.into(), ..Self::default() }
    }
}

impl<'de, T: Deserialize<'de> + OfText> Deserialize<'de> for Loose<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(Form(PhantomData))
    }
}

struct Form<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de> + OfText> Visitor<'de> for Form<T> {
    type Value = Loose<T>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("anything")
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Loose<T>, A::Error> {
        T::deserialize(MapAccessDeserializer::new(map)).map(Loose)
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Loose<T>, E> {
        Ok(Loose(T::of_text(text)))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Loose<T>, A::Error> {
        while items.next_element::<IgnoredAny>()?.is_some() {}
        Ok(Loose(T::default()))
    }

    fn visit_unit<E: Error>(self) -> Result<Loose<T>, E> {
        Ok(Loose(T::default()))
    }

    fn visit_bool<E: Error>(self, _: bool) -> Result<Loose<T>, E> {
        self.visit_unit()
    }

    fn visit_i64<E: Error>(self, _: i64) -> Result<Loose<T>, E> {
        self.visit_unit()
    }

    fn visit_u64<E: Error>(self, _: u64) -> Result<Loose<T>, E> {
        self.visit_unit()
    }

    fn visit_f64<E: Error>(self, _: f64) -> Result<Loose<T>, E> {
        self.visit_unit()
    }
}
