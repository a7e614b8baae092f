//! Describes the test network in the format that MetaMask and other browser wallets expect, and lists
//! the funded accounts that they can import.
//!
//! MetaMask allows each RPC URL for only one network, but every reset creates a new chain. The suggested URL
//! therefore ends with the chain id. The node ignores the path.

use std::fmt;

use serde::Serialize;
use synod_node::rpc::ethereum::WELL_KNOWN_KEYS;
use synod_testnet::folder::Endpoints;
use synod_types::address::format_address;
use synod_types::test_accounts::WELL_KNOWN;

/// The parameters of `wallet_addEthereumChain` (EIP-3085). The explorer passes the same values
/// (`wallets.js`).
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct AddedChain {
    chain_id: String,
    chain_name: String,
    native_currency: Currency,
    rpc_urls: [String; 1],
    block_explorer_urls: [String; 1],
    /// The chain id as a number, shown in decimal for manual entry.
    #[serde(skip)]
    number: u64,
}

#[derive(Debug, Serialize)]
struct Currency {
    name: &'static str,
    symbol: &'static str,
    decimals: u8,
}

impl AddedChain {
    /// Describes the network, using its first node's addresses. A gateway replaces the node's RPC, because a wallet would
    /// otherwise bypass the test controls.
    pub(super) fn of(endpoints: &Endpoints) -> Option<Self> {
        let node = endpoints.nodes.first()?;
        let number = endpoints.chain_id;
        Some(Self {
            chain_id: format!("{number:#x}"),
            chain_name: format!("Synod {number}"),
            native_currency: Currency { name: "SYN", symbol: "SYN", decimals: 18 },
            // MetaMask accepts each RPC URL for only one chain, and every reset creates a new chain. The
            // chain id makes the URL unique; nodes ignore the path.
            rpc_urls: [format!("{}/{number}", endpoints.gateway.as_ref().unwrap_or(&node.rpc))],
            block_explorer_urls: [node.web.clone()],
            number,
        })
    }
}

impl fmt::Display for AddedChain {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { number, rpc_urls: [rpc], block_explorer_urls: [page], .. } = self;
        writeln!(formatter, "MetaMask: open {page} and click \"Add to MetaMask\", or enter")?;
        writeln!(formatter, "  RPC URL {rpc}")?;
        write!(formatter, "  chain id {number}, symbol SYN")
    }
}

/// The default accounts of Hardhat and anvil, with their private keys. Only a test network funds them, so only
/// `synod testnet` may print them: on a real network, anybody could take what a user sends to one.
#[derive(Debug, Serialize)]
pub(super) struct FundedKeys(Vec<FundedKey>);

#[derive(Debug, Serialize)]
struct FundedKey {
    address: String,
    private_key: String,
}

impl FundedKeys {
    pub(super) fn all() -> Self {
        let keys = WELL_KNOWN.iter().zip(WELL_KNOWN_KEYS).map(|(address, key)| FundedKey {
            address: format_address(address),
            private_key: alloy_primitives::hex::encode_prefixed(key),
        });
        Self(keys.collect())
    }
}

impl fmt::Display for FundedKeys {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(formatter, "Funded accounts for MetaMask and other Ethereum tools:")?;
        for FundedKey { address, private_key } in &self.0 {
            writeln!(formatter, "  address     {address}")?;
            writeln!(formatter, "  private key {private_key}")?;
        }
        write!(formatter, "These keys are public. Never use them on a real network.")
    }
}
