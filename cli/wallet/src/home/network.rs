//! Pins the wallet to one network.
//!
//! The wallet records the genesis hash of the first network that it connects to in `wallet/network.json`.
//! From then on it rejects nodes of other networks, because their balances would be misleading and a payment
//! signed for them would not reach its recipient. The one exception is the local test network: a reset
//! creates a new chain, and the wallet switches to it automatically.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use synod_api::codes;
use synod_api::types::StatusView;
use synod_client::check::Trust;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_files::write::{Existing, write_private};
use synod_types::B256;

use crate::home::{Home, create_private_directory};

/// The identity of a network, to which transaction signatures are bound.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Network {
    /// The network's chain id.
    pub chain_id: u64,
    /// The hash of the network's genesis.
    pub genesis_hash: B256,
    /// True if the genesis marks the network as a test network.
    pub testnet: bool,
}

impl From<&StatusView> for Network {
    fn from(status: &StatusView) -> Self {
        Self { chain_id: status.chain_id, genesis_hash: status.genesis_hash, testnet: status.testnet }
    }
}

impl Network {
    /// Returns the first eight hex digits of the genesis hash, for directory names and messages.
    pub fn short_genesis_hash(&self) -> String {
        self.genesis_hash.to_string()[2..10].to_owned()
    }

    /// Describes the network for messages, such as `test network 1234 (genesis 0a1b2c3d)`.
    pub fn title(&self) -> String {
        let kind = if self.testnet { "test network" } else { "network" };
        format!("{kind} {} (genesis {})", self.chain_id, self.short_genesis_hash())
    }
}

/// Returns the light client's root of trust for a network: the genesis hash, local genesis files, and the
/// directory of earlier verification results.
pub fn root_of_trust(home: &Home, genesis_hash: B256) -> Trust {
    let genesis_files = [home.wallet(), home.testnet()].map(|folder| folder.join("genesis.json")).into();
    Trust { genesis_hash, folder: Some(proven_folder(home, genesis_hash)), genesis_files }
}

/// Returns the directory that caches a network's verified chain data and token decimals.
pub fn proven_folder(home: &Home, genesis_hash: B256) -> PathBuf {
    home.wallet().join("proven").join(genesis_hash.to_string())
}

/// The file that pins the wallet to one network by recording its genesis hash. The wallet rejects nodes of
/// any other network.
#[derive(Debug, Clone)]
pub struct Pin(PathBuf);

/// The result of comparing a node's network with the wallet's pinned network.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Pinned {
    /// The node is on the wallet's pinned network.
    Same,
    /// The wallet had no pinned network, and is now pinned to the node's network.
    First,
    /// The local test network was reset, and the wallet is now pinned to its new chain.
    Renewed,
}

impl Pin {
    /// Returns a handle to `network.json` in the directory `wallet`. That file records which network the
    /// wallet uses.
    pub fn new(wallet: &Path) -> Self {
        Self(wallet.join("network.json"))
    }

    /// Returns the pinned network, if there is one.
    ///
    /// # Errors
    /// Fails if the pin file is unreadable or damaged.
    pub fn read(&self) -> Outcome<Option<Network>> {
        let text = match std::fs::read_to_string(&self.0) {
            Ok(text) => text,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(Failure::file(&self.0, &error)),
        };
        serde_json::from_str(&text).map(Some).map_err(|error| {
            Failure::failed(codes::PIN_DAMAGED, format!("{}: {error}", self.0.display()))
                .hint("`synod wallet network --accept HASH` pins the network again")
        })
    }

    /// Pins the wallet to `network`.
    ///
    /// # Errors
    /// Fails if the pin file cannot be written.
    pub fn write(&self, network: &Network) -> Outcome<()> {
        if let Some(folder) = self.0.parent() {
            create_private_directory(folder)?;
        }
        let text = serde_json::to_string_pretty(network).expect("a network always serializes") + "\n";
        write_private(&self.0, text.as_bytes(), Existing::Replace)
            .map_err(|error| Failure::file(&self.0, &error))
    }

    /// Checks that a node is on the network that the wallet has recorded (pinned). The node's network is
    /// recorded instead if the wallet has none yet, or if the local test network was reset. `local` is the
    /// genesis hash of the local test network.
    ///
    /// # Errors
    /// Fails if the node is on a different network.
    pub fn check_or_pin(&self, network: &Network, local: Option<&str>) -> Outcome<Pinned> {
        let pinned = match self.read()? {
            None => Pinned::First,
            Some(pinned) if pinned == *network => return Ok(Pinned::Same),
            Some(pinned) if is_local_testnet_reset(&pinned, network, local) => Pinned::Renewed,
            Some(pinned) => return Err(wrong_network_error(&pinned, network)),
        };
        self.write(network)?;
        Ok(pinned)
    }

    /// Rejects the networks that [`Self::check_or_pin`] rejects, but records nothing. Only the genesis hash is
    /// compared, because the rest of `network` may be a node's unverified claim.
    ///
    /// # Errors
    /// Fails if the node is on a different network.
    pub fn check(&self, network: &Network, local: Option<&str>) -> Outcome<()> {
        let Some(pinned) = self.read()? else { return Ok(()) };
        if pinned.genesis_hash == network.genesis_hash || is_local_testnet_reset(&pinned, network, local) {
            return Ok(());
        }
        Err(wrong_network_error(&pinned, network))
    }
}

fn is_local_testnet_reset(pinned: &Network, network: &Network, local: Option<&str>) -> bool {
    pinned.testnet && network.testnet && local == Some(network.genesis_hash.to_string().as_str())
}

fn wrong_network_error(pinned: &Network, network: &Network) -> Failure {
    let message = format!("this node belongs to {}, but the wallet uses {}", network.title(), pinned.title());
    Failure::new(Exit::Verification, codes::WRONG_NETWORK, message)
        .hint(format!(
            "to use this network from now on: synod wallet network --accept {}",
            network.genesis_hash
        ))
        .details(serde_json::json!({
            "pinned": pinned.genesis_hash.to_string(),
            "node": network.genesis_hash.to_string(),
        }))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn network(byte: u8, testnet: bool) -> Network {
        Network { chain_id: u64::from(byte), genesis_hash: B256::repeat_byte(byte), testnet }
    }

    #[test]
    fn the_first_network_is_pinned_and_another_is_rejected() {
        let folder = tempfile::tempdir().unwrap();
        let pin = Pin::new(folder.path());
        assert_eq!(pin.check_or_pin(&network(1, false), None).unwrap(), Pinned::First);
        assert_eq!(pin.check_or_pin(&network(1, false), None).unwrap(), Pinned::Same);
        let refused = pin.check_or_pin(&network(2, false), None).unwrap_err();
        assert_eq!((refused.code(), refused.exit()), ("wrong_network", Exit::Verification));
        assert_eq!(pin.read().unwrap(), Some(network(1, false)));
    }

    #[test]
    fn only_a_reset_of_the_local_test_network_renews_the_pin() {
        let folder = tempfile::tempdir().unwrap();
        let pin = Pin::new(folder.path());
        let local = network(2, true).genesis_hash.to_string();
        pin.check_or_pin(&network(1, true), None).unwrap();
        assert!(pin.check_or_pin(&network(3, true), Some(&local)).is_err(), "not the local one");
        assert!(pin.check_or_pin(&network(2, false), Some(&local)).is_err(), "no test network");
        assert_eq!(pin.check_or_pin(&network(2, true), Some(&local)).unwrap(), Pinned::Renewed);
        pin.write(&network(1, false)).unwrap();
        assert!(pin.check_or_pin(&network(2, true), Some(&local)).is_err(), "the pinned one is real");
    }
}
