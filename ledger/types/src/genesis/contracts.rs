//! Defines the code, storage and nonce of contracts that are predeployed in the genesis. Their balances are
//! in `alloc`.

use std::collections::BTreeMap;
use std::fmt;
use std::marker::PhantomData;

use alloy_primitives::{Address, B256, Bytes, address, bytes};
use serde::de::{Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};

use super::GenesisError;
use crate::address::format_address;
use crate::committee::COMMITTEE_ADDRESS;

/// The address of the CREATE2 deployer that Foundry, Hardhat and ERC-4337 bundlers use.
pub const CREATE2_DEPLOYER: Address = address!("4e59b44847b379578588920cA78FbF26c0B4956C");

/// The exclusive upper bound for genesis nonces, which keeps any account from reaching the maximum nonce.
const NONCE_LIMIT: u64 = 1 << 63;

/// The initial code, storage and nonce of an account that is predeployed in the genesis.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Contract {
    /// The account's initial nonce. A normally deployed contract starts with 1.
    pub nonce: u64,
    /// The contract's runtime bytecode.
    pub code: Bytes,
    /// The contract's initial storage values, by slot.
    #[serde(deserialize_with = "deserialize_unique_keys")]
    pub storage: BTreeMap<B256, B256>,
}

impl Contract {
    /// Returns the contract to predeploy at [`CREATE2_DEPLOYER`]. The contract takes a salt and init code,
    /// and returns the new address.
    ///
    /// Its 69 bytes are the runtime code of Arachnid's `deterministic-deployment-proxy`, exactly as deployed
    /// on Ethereum, because tools compare the code.
    pub fn create2_deployer() -> Self {
        let code = bytes!(
            "7fffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffe0"
            "3601600081602082378035828234f58015156039578182fd5b8082525050506014600cf3"
        );
        Self { nonce: 1, code, storage: BTreeMap::new() }
    }

    pub(super) fn check(&self, address: &Address, code_limit_bytes: u32) -> Result<(), GenesisError> {
        let problem = if *address == COMMITTEE_ADDRESS {
            "the ledger keeps its committee at this address: use another one"
        } else if self.code.len() > code_limit_bytes as usize {
            &format!(
                "its code is longer than {code_limit_bytes} bytes: split the contract, or raise the chain rule code_bytes"
            )
        } else if self.nonce >= NONCE_LIMIT {
            "its nonce must be below 2^63"
        } else if self.nonce == 0 && self.code.is_empty() && !self.storage.is_empty() {
            // The ledger would treat this address as unused, so a contract created there would inherit the
            // storage.
            "it has storage, so it needs code or a nonce"
        } else {
            return Ok(());
        };
        let problem = format!("{}: {problem}", format_address(address));
        Err(GenesisError::Value { field: "contracts", problem })
    }
}

/// Deserialises a map, and rejects duplicate keys. By default, serde would silently keep the last value.
pub(crate) fn deserialize_unique_keys<'de, D, K, V>(deserializer: D) -> Result<BTreeMap<K, V>, D::Error>
where
    D: Deserializer<'de>,
    K: Deserialize<'de> + Ord + fmt::Display,
    V: Deserialize<'de>,
{
    deserializer.deserialize_map(EachKeyOnce(PhantomData))
}

struct EachKeyOnce<K, V>(PhantomData<(K, V)>);

impl<'de, K, V> Visitor<'de> for EachKeyOnce<K, V>
where
    K: Deserialize<'de> + Ord + fmt::Display,
    V: Deserialize<'de>,
{
    type Value = BTreeMap<K, V>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Self::Value, A::Error> {
        let mut map = BTreeMap::new();
        while let Some((key, value)) = entries.next_entry::<K, V>()? {
            if map.contains_key(&key) {
                return Err(A::Error::custom(format!("{key} is listed twice: list it once")));
            }
            map.insert(key, value);
        }
        Ok(map)
    }
}
