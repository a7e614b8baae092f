//! The format of a catalogue's file.
//!
//! The file may be hostile, so each count and size is checked before the part that it limits is parsed.

use std::fmt;
use std::marker::PhantomData;

use serde::de::{Error, IgnoredAny, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::value::RawValue;

use super::bounded::is_small_enough_to_parse;
use super::{
    BoundedAbi, Catalogue, CatalogueEntry, CatalogueError, ContractName, MAX_CONTRACTS, MAX_FILE_BYTES,
    NamedAbi, VERSION,
};

#[derive(Serialize)]
struct WrittenFile<'a> {
    version: u32,
    contracts: &'a [CatalogueEntry],
    /// Release 0.6.0 ignores this field.
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    interfaces: &'a [NamedAbi],
}

#[derive(Deserialize)]
struct UnparsedFile<'a> {
    version: u32,
    #[serde(borrow)]
    contracts: LimitedList<UnparsedEntry<'a>>,
    #[serde(borrow)]
    interfaces: Option<LimitedList<UnparsedEntry<'a>>>,
}

#[derive(Deserialize)]
struct UnparsedEntry<'a> {
    name: ContractName,
    #[serde(borrow)]
    code: Option<&'a RawValue>,
    #[serde(borrow)]
    abi: &'a RawValue,
}

/// The items of a JSON array, or `None` if it has more than [`MAX_CONTRACTS`].
struct LimitedList<T>(Option<Vec<T>>);

impl Catalogue {
    /// Parses the text of a catalogue's file.
    pub fn from_json(text: &str) -> Result<Self, CatalogueError> {
        if text.len() > MAX_FILE_BYTES {
            return Err(CatalogueError::TooLarge);
        }
        let file: UnparsedFile<'_> = serde_json::from_str(text)?;
        if file.version != VERSION {
            return Err(CatalogueError::Version(file.version));
        }
        let contracts = file.contracts.0.ok_or(CatalogueError::TooLarge)?;
        let interfaces = file.interfaces.map_or(Some(Vec::new()), |list| list.0);
        let interfaces = interfaces.ok_or(CatalogueError::TooLarge)?;
        Ok(Self {
            contracts: contracts.iter().map(UnparsedEntry::parse_contract).collect::<Result<_, _>>()?,
            interfaces: interfaces.iter().map(UnparsedEntry::parse_interface).collect::<Result<_, _>>()?,
            ..Self::default()
        })
    }

    /// Returns the text of the catalogue's file.
    pub fn to_json(&self) -> Result<String, CatalogueError> {
        let file = WrittenFile { version: VERSION, contracts: &self.contracts, interfaces: &self.interfaces };
        let text = serde_json::to_string(&file)? + "\n";
        if self.contracts.len().max(self.interfaces.len()) > MAX_CONTRACTS || text.len() > MAX_FILE_BYTES {
            return Err(CatalogueError::TooLarge);
        }
        Ok(text)
    }
}

impl UnparsedEntry<'_> {
    fn parse_contract(&self) -> serde_json::Result<CatalogueEntry> {
        let code = self.code.ok_or_else(|| self.error("it has no code"))?;
        if !is_small_enough_to_parse(code) {
            return Err(self.error("its code pattern is too large"));
        }
        let code = serde_json::from_str(code.get()).map_err(|error| self.error(error))?;
        let NamedAbi { name, abi } = self.parse_interface()?;
        Ok(CatalogueEntry { name, code, abi })
    }

    fn parse_interface(&self) -> serde_json::Result<NamedAbi> {
        let abi = BoundedAbi::from_json(self.abi).map_err(|problem| self.error(problem))?;
        Ok(NamedAbi { name: self.name.clone(), abi })
    }

    fn error(&self, problem: impl fmt::Display) -> serde_json::Error {
        Error::custom(format_args!("{:?}: {problem}", &*self.name))
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for LimitedList<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_seq(ListVisitor(PhantomData))
    }
}

struct ListVisitor<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for ListVisitor<T> {
    type Value = LimitedList<T>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a list of contracts")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut sequence: A) -> Result<Self::Value, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = sequence.next_element()? {
            if items.len() == MAX_CONTRACTS {
                while sequence.next_element::<IgnoredAny>()?.is_some() {}
                return Ok(LimitedList(None));
            }
            items.push(item);
        }
        Ok(LimitedList(Some(items)))
    }
}
