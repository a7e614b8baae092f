//! Generates and stores a new node's keys. `node.key` identifies the node to its peers. A member also has
//! `validator.key`, which signs its votes, and a vote journal in `votes/`.
//!
//! All keys are encrypted with a password. If someone else creates the network, a member generates its keys
//! first with `synod validator key`, because the genesis must contain its public key. `synod init` later
//! finds those keys in the data directory and reuses them.

use std::path::{Path, PathBuf};

use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_files::write::{Existing, write_private};
use synod_network::PeerName;
use synod_node::driver::{begin_seat, journal_fits_genesis};
use synod_node::home::GENESIS_FILE;
use synod_node::identity::{self, NODE_KEY_FILE, VALIDATOR_KEY_FILE};
use synod_types::{Genesis, PublicKey, SecretKey};
use synod_wallet::home::create_private_directory;
use synod_wallet::keys::keystore::{random_secret, seal};
use zeroize::Zeroizing;

use super::nodes::{CONFIG_FILE, write_failure};
use crate::wallet::password::{Password, PasswordSource};

/// The name of the directory that holds a member's vote journal.
const VOTES: &str = "votes";
/// The names of the two key files and the vote journal in a node's data directory. [`NodeKeys::write`]
/// creates them.
pub(crate) const KEY_FILES: [&str; 3] = [NODE_KEY_FILE, VALIDATOR_KEY_FILE, VOTES];

/// A node's network and validator keys. Either all of them are already on disk, or all are newly generated.
pub(crate) struct NodeKeys {
    /// The node's peer id, derived from `node.key`.
    pub(crate) peer: PeerName,
    /// The public key that verifies the node's votes, or `None` on a network without a committee.
    pub(crate) validator: Option<PublicKey>,
    fresh: Option<Fresh>,
}

struct Fresh {
    node: Zeroizing<[u8; 32]>,
    validator: Option<Zeroizing<[u8; 32]>>,
}

impl NodeKeys {
    /// Generates new keys in memory, including a validator key if `votes` is true.
    ///
    /// # Errors
    /// Fails if the system's random number generator is unavailable.
    pub(crate) fn generate(votes: bool) -> Outcome<Self> {
        let node = random_secret()?;
        let validator = votes.then(random_secret).transpose()?;
        let public = |seed: &Zeroizing<[u8; 32]>| SecretKey::from_seed(seed).public();
        Ok(Self {
            peer: PeerName::from_bytes(public(&node).0),
            validator: validator.as_ref().map(public),
            fresh: Some(Fresh { node, validator }),
        })
    }

    /// Opens the keys that `synod validator key` wrote to `folder`. Returns `None` if there are no keys, or
    /// if the directory already holds an initialised node.
    ///
    /// # Errors
    /// Fails if the keys cannot be read or decrypted.
    pub(crate) fn load_existing(folder: &Path, password: &PasswordSource) -> Outcome<Option<Self>> {
        let is_there = |name: &str| folder.join(name).exists();
        let all_keys = KEY_FILES.into_iter().all(is_there);
        if !all_keys || [GENESIS_FILE, CONFIG_FILE, "blocks"].into_iter().any(is_there) {
            return Ok(None);
        }
        let failed = |message: String| Failure::failed(codes::VALIDATOR_KEY, message);
        let key = identity::KeyPaths::of_folder(folder).identity_key();
        let password = password.read_existing(&format!("the keys in {}", folder.display()), &key)?;
        let refused = |error: identity::IdentityError| failed(error.to_string());
        let node = identity::open(folder, false, &[0; 32], Some(&password)).map_err(refused)?;
        let validator = identity::open_validator(folder, false, Some(&password)).map_err(refused)?;
        Ok(Some(Self {
            peer: PeerName::from_bytes(node.public().0),
            validator: validator.map(|key| key.public()),
            fresh: None,
        }))
    }

    /// When existing validator keys are reused, checks that their vote journal (the record of votes cast)
    /// does not belong to a network other than `genesis`.
    pub(crate) fn check_journal(&self, folder: &Path, genesis: &Genesis) -> Outcome<()> {
        if self.are_fresh() {
            return Ok(());
        }
        let failed = |problem: &str| {
            Failure::failed(codes::VALIDATOR_KEY, format!("{}: {problem}", folder.join(VOTES).display()))
        };
        if journal_fits_genesis(folder, genesis.hash()).map_err(|error| failed(&error.to_string()))? {
            return Ok(());
        }
        Err(failed("this vote journal comes from an existing network and does not name this genesis, so it may belong to another network")
            .hint("generate new keys with `synod validator key NEW_FOLDER`, and have the founder use the \
                 new key in --member"))
    }

    /// Returns true if the keys are newly generated and must be written to disk.
    pub(crate) fn are_fresh(&self) -> bool {
        self.fresh.is_some()
    }

    /// Writes new keys to `folder` in encrypted form, and creates a member's vote journal. Does nothing for
    /// reused keys.
    ///
    /// # Errors
    /// Fails on an I/O error, or if the system's random number generator is unavailable.
    pub(crate) fn write(&self, folder: &Path, password: Option<&Password>) -> Outcome<()> {
        let (Some(fresh), Some(password)) = (&self.fresh, password) else { return Ok(()) };
        create_private_directory(folder)?;
        let write = |name: &str, seed: &[u8; 32]| {
            let path = folder.join(name);
            let text = seal(seed, password)?.to_json();
            write_private(&path, text.as_bytes(), Existing::Keep)
                .map_err(|error| write_failure(&path, &error))
        };
        write(NODE_KEY_FILE, &fresh.node)?;
        if let Some(seed) = &fresh.validator {
            let votes: PathBuf = folder.join(VOTES);
            begin_seat(folder, &SecretKey::from_seed(seed).public())
                .map_err(|error| Failure::failed(codes::FILE, format!("{}: {error}", votes.display())))?;
            write(VALIDATOR_KEY_FILE, seed)?;
        }
        Ok(())
    }
}
