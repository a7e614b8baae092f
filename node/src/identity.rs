//! Loads a node's keys: the identity key `node.key`, by which peers know the node, and the validator keys.
//!
//! On a test network, the identity key is stored unencrypted as 64 hex digits, and is generated if it is
//! missing. On all other networks it is a password-encrypted [key file](synod_files::keyfile) that `synod init`
//! creates once. These networks reject an unencrypted key. They never regenerate a missing key, because peers
//! dial the identity that they were given.
//!
//! The functions that take a data directory also find keys at [configured paths](crate::config::KeysConfig).

mod paths;
mod rotation;

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use synod_files::keyfile::{KeyFile, KeyFileError};
use synod_files::password::Password;
use synod_files::read::{self, FileError};
use synod_files::write::{Existing, write_private};
use synod_types::address::address_of;
use synod_types::{Address, SecretKey};
use zeroize::Zeroizing;

pub use self::paths::KeyPaths;
pub use self::rotation::{ValidatorFile, ValidatorFiles};

/// The name of the identity key's file in the data directory.
pub const NODE_KEY_FILE: &str = "node.key";

/// The name of the validator key's file in a member's data directory.
pub const VALIDATOR_KEY_FILE: &str = "validator.key";

/// The name of the file with the key that will replace the validator key.
pub const NEXT_VALIDATOR_KEY_FILE: &str = "validator.next.key";
/// The maximum size of a key file. Both plain and encrypted keys are far smaller.
const LENGTH_LIMIT: usize = 16 * 1024;
/// The permission bits of a file's group.
const GROUP: u32 = 0o070;
/// The permission bits of all users outside a file's group.
const OTHERS: u32 = 0o007;

/// The reason why a node's key cannot be loaded.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// The file cannot be read or written.
    #[error("{path}: {source}")]
    File {
        /// The path of the key file.
        path: PathBuf,
        /// The system's error.
        source: std::io::Error,
    },
    /// The file contains neither a plain nor an encrypted key.
    #[error("{0}: expected 64 hex digits or a key file; restore it from a backup")]
    Form(PathBuf),
    /// Other users can read the key file.
    #[error("{0}: readable by others; run `chmod 600` on it, or use a file system with Unix permissions")]
    Mode(PathBuf),
    /// The key is unencrypted, which only test networks allow.
    #[error("{0}: a plain key is allowed only where genesis.json says \"testnet\": true")]
    Plain(PathBuf),
    /// The key file is missing, and only test networks generate a new key.
    #[error("{0}: the file is missing; restore it from a backup")]
    Missing(PathBuf),
    /// The `[keys]` section names a file that does not exist.
    #[error("{0}: the file is missing; mount it, or correct its path under [keys] in node.toml")]
    NotAtConfiguredPath(PathBuf),
    /// The key is encrypted, and no password was given.
    #[error(
        "{0}: the key is encrypted with a password; give --password-file FILE, or set SYNOD_PASSWORD_FILE"
    )]
    PasswordNeeded(PathBuf),
    /// The key file cannot be decrypted.
    #[error("{path}: {source}")]
    Sealed {
        /// The path of the key file.
        path: PathBuf,
        /// The reason why the key file could not be parsed or decrypted.
        source: KeyFileError,
    },
}

/// The contents of a key file: a plain or an encrypted key.
enum Stored {
    Plain(Box<SecretKey>),
    Sealed(Box<KeyFile>),
}

/// Returns true if the identity key or the validator key in `folder` is encrypted. A missing key needs no
/// password.
///
/// # Errors
/// Fails with an [`IdentityError`] if a key is malformed or readable by other users.
pub fn needs_password(folder: &Path) -> Result<bool, IdentityError> {
    KeyPaths::of_folder(folder).needs_password()
}

/// Checks, without decrypting it, that the identity key in `folder` is acceptable. Only test networks allow a
/// missing or unencrypted key.
pub fn check(folder: &Path, testnet: bool) -> Result<(), IdentityError> {
    KeyPaths::of_folder(folder).check_identity_key(testnet)
}

/// Loads the identity key from `folder`. On a test network, a missing key is created from `fresh_seed`.
pub fn open(
    folder: &Path,
    testnet: bool,
    fresh_seed: &[u8; 32],
    password: Option<&Password>,
) -> Result<SecretKey, IdentityError> {
    KeyPaths::of_folder(folder).open_identity_key(testnet, fresh_seed, password)
}

/// Loads the validator key, which signs this node's votes. Returns `None` if there is no such file, as on a
/// non-voting node.
pub fn open_validator(
    folder: &Path,
    testnet: bool,
    password: Option<&Password>,
) -> Result<Option<SecretKey>, IdentityError> {
    let current = KeyPaths::of_folder(folder).validator_files()?.current;
    current.map(|file| file.open(testnet, password)).transpose()
}

/// Loads the key that will replace the validator key, if there is one.
pub fn open_next_validator(
    folder: &Path,
    testnet: bool,
    password: Option<&Password>,
) -> Result<Option<SecretKey>, IdentityError> {
    let next = KeyPaths::of_folder(folder).validator_files()?.into_newest_replacement()?;
    next.map(|file| file.open(testnet, password)).transpose()
}

impl KeyPaths {
    /// Implements [`needs_password`].
    pub fn needs_password(&self) -> Result<bool, IdentityError> {
        let is_sealed = |path: PathBuf| Ok(matches!(read(&path)?, Some(Stored::Sealed(_))));
        Ok(is_sealed(self.identity_key())? || is_sealed(self.validator())?)
    }

    /// Checks the identity key, and that a configured validator key exists. A forgotten mount would otherwise
    /// turn a member into a follower.
    pub(crate) fn check(&self, testnet: bool) -> Result<(), IdentityError> {
        self.check_identity_key(testnet)?;
        if self.configured.validator.is_some() {
            let files = self.validator_files()?;
            if files.current.is_none() && files.pending.is_empty() && !self.validator().exists() {
                return Err(IdentityError::NotAtConfiguredPath(self.validator()));
            }
        }
        Ok(())
    }

    /// Checks that `password` opens the identity key, if that key exists.
    pub(crate) fn check_identity_password(
        &self,
        testnet: bool,
        password: Option<&Password>,
    ) -> Result<(), IdentityError> {
        open_at(self.identity_key(), testnet, password).map(drop)
    }

    /// Checks that `password` opens the validator key in use, or else its replacement. A missing key is an error only if
    /// the key `is_needed`.
    pub(crate) fn check_validator_key(
        &self,
        testnet: bool,
        password: Option<&Password>,
        is_needed: bool,
    ) -> Result<(), IdentityError> {
        let files = self.validator_files()?;
        match files.current.as_ref().or(files.pending.first()) {
            Some(file) => file.open(testnet, password).map(drop),
            None if is_needed => Err(IdentityError::Missing(self.validator())),
            None => Ok(()),
        }
    }

    fn check_identity_key(&self, testnet: bool) -> Result<(), IdentityError> {
        let path = self.identity_key();
        match read(&path)? {
            Some(Stored::Plain(_)) if !testnet => Err(IdentityError::Plain(path)),
            None if self.configured.node.is_some() => Err(IdentityError::NotAtConfiguredPath(path)),
            None if !testnet => Err(IdentityError::Missing(path)),
            _ => Ok(()),
        }
    }

    /// Implements [`open`].
    pub fn open_identity_key(
        &self,
        testnet: bool,
        fresh_seed: &[u8; 32],
        password: Option<&Password>,
    ) -> Result<SecretKey, IdentityError> {
        self.check_identity_key(testnet)?;
        if let Some(key) = open_at(self.identity_key(), testnet, password)? {
            return Ok(key);
        }
        write_plain(&self.identity_key(), fresh_seed)?;
        Ok(SecretKey::from_seed(fresh_seed))
    }

    /// Returns a warning for each key that is open to its group, or to all users because its mode cannot be
    /// changed. Only encrypted keys are accepted in that state.
    pub fn exposure_warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        for path in self.all() {
            if has_permission_bits(&path, OTHERS) && !can_be_made_private(&path) {
                warnings.push(format!(
                    "other users of this machine can read {}, and its mode cannot be changed, so only the password \
                     protects the key; prefer a file system with Unix permissions",
                    path.display()
                ));
            } else if has_permission_bits(&path, GROUP) {
                warnings.push(format!(
                    "the group of {} has access to it, so only the password protects the key from that group; run \
                     `chmod 600` on the file unless the node needs the group's access",
                    path.display()
                ));
            }
        }
        warnings
    }
}

/// Returns the account address of the key in a file, without needing the password. Returns `None` if the file
/// does not exist.
pub fn address_in(path: &Path) -> Result<Option<Address>, IdentityError> {
    Ok(read(path)?.map(|stored| match stored {
        Stored::Plain(key) => address_of(&key.public()),
        Stored::Sealed(file) => file.address(),
    }))
}

fn open_at(
    path: PathBuf,
    testnet: bool,
    password: Option<&Password>,
) -> Result<Option<SecretKey>, IdentityError> {
    match read(&path)? {
        Some(Stored::Plain(_)) if !testnet => Err(IdentityError::Plain(path)),
        Some(Stored::Plain(key)) => Ok(Some(*key)),
        Some(Stored::Sealed(file)) => unseal(&file, path, password).map(Some),
        None => Ok(None),
    }
}

fn unseal(file: &KeyFile, path: PathBuf, password: Option<&Password>) -> Result<SecretKey, IdentityError> {
    let Some(password) = password else { return Err(IdentityError::PasswordNeeded(path)) };
    file.open_with(password)
        .or_else(|source| open_resealed(&path, file, password).ok_or(IdentityError::Sealed { path, source }))
}

/// Returns the temporary path to which a password change writes the re-encrypted key before it replaces the
/// file at `path`.
pub fn resealed_path(path: &Path) -> PathBuf {
    path.canonicalize().as_deref().unwrap_or(path).with_added_extension("resealed")
}

/// Decrypts the re-encrypted copy of `file` that an interrupted password change left next to `path`. Returns
/// `None` if there is no such copy or the password does not match.
pub fn open_resealed(path: &Path, file: &KeyFile, password: &Password) -> Option<SecretKey> {
    match read(&resealed_path(path)).ok()?? {
        Stored::Sealed(resealed) if resealed.address() == file.address() => resealed.open_with(password).ok(),
        _ => None,
    }
}

/// Atomically writes an unencrypted key file that only its owner can read.
///
/// # Errors
/// Fails with [`IdentityError::File`] if the file already exists or cannot be written.
pub fn write_plain(path: &Path, seed: &[u8; 32]) -> Result<(), IdentityError> {
    let text = Zeroizing::new(format!("{}\n", alloy_primitives::hex::encode(seed)));
    write_private(path, text.as_bytes(), Existing::Keep)
        .map_err(|source| IdentityError::File { path: path.to_owned(), source })
}

fn has_permission_bits(path: &Path, users: u32) -> bool {
    path.metadata().is_ok_and(|file| file.permissions().mode() & users != 0)
}

/// Returns true if `chmod 600` works on the key file. Some file systems report success and change nothing, so
/// the only test is to try.
///
/// The original mode is restored afterwards. Fixing it silently would hide from the operator that other users
/// could read the key.
fn can_be_made_private(path: &Path) -> bool {
    let Ok(before) = path.metadata() else { return false };
    if std::fs::set_permissions(path, Permissions::from_mode(0o600)).is_err()
        || has_permission_bits(path, GROUP | OTHERS)
    {
        return false;
    }
    let _ = std::fs::set_permissions(path, before.permissions());
    true
}

fn read(path: &Path) -> Result<Option<Stored>, IdentityError> {
    let fail = |source| IdentityError::File { path: path.to_owned(), source };
    let text = match read::read_text(path, LENGTH_LIMIT) {
        Ok(text) => Zeroizing::new(text),
        Err(FileError::Read { source, .. }) if source.kind() == std::io::ErrorKind::NotFound => {
            return Ok(None);
        }
        Err(FileError::Read { source, .. }) => return Err(fail(source)),
        Err(_) => return Err(IdentityError::Form(path.to_owned())),
    };
    let is_sealed = text.trim_start().starts_with('{');
    // Kubernetes gives the pod's group access to a volume at every mount, so `chmod` would not last.
    let is_refused = if is_sealed {
        has_permission_bits(path, OTHERS) && can_be_made_private(path)
    } else {
        has_permission_bits(path, GROUP | OTHERS)
    };
    if is_refused {
        return Err(IdentityError::Mode(path.to_owned()));
    }
    if is_sealed {
        let file = KeyFile::from_json(&text)
            .map_err(|source| IdentityError::Sealed { path: path.to_owned(), source })?;
        return Ok(Some(Stored::Sealed(Box::new(file))));
    }
    let bytes = read::hex(&text).map(Zeroizing::new).ok();
    let seed = bytes.as_ref().and_then(|bytes| <&[u8; 32]>::try_from(bytes.as_slice()).ok());
    let seed = seed.ok_or_else(|| IdentityError::Form(path.to_owned()))?;
    Ok(Some(Stored::Plain(Box::new(SecretKey::from_seed(seed)))))
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use synod_files::keyfile::Freshness;

    use super::*;

    fn write(folder: &Path, text: &str) {
        let path = folder.join(NODE_KEY_FILE);
        std::fs::write(&path, text).unwrap();
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600)).unwrap();
    }

    fn password(text: &str) -> Password {
        Password::new(text)
    }

    #[test]
    fn a_testnet_node_key_is_generated_once_and_reused() {
        let folder = tempfile::tempdir().unwrap();
        let first = open(folder.path(), true, &[1; 32], None).unwrap().public();
        assert_eq!(open(folder.path(), true, &[2; 32], None).unwrap().public(), first);
        assert!(!needs_password(folder.path()).unwrap());
        write(folder.path(), "zz");
        assert_matches!(open(folder.path(), true, &[2; 32], None), Err(IdentityError::Form(_)));
    }

    #[test]
    fn an_encrypted_node_key_opens_only_with_its_password() {
        let folder = tempfile::tempdir().unwrap();
        let open = |password: Option<&Password>| open(folder.path(), false, &[9; 32], password);
        assert_matches!(open(None), Err(IdentityError::Missing(_)), "a missing key is not replaced");
        write(folder.path(), &alloy_primitives::hex::encode([7; 32]));
        assert_matches!(open(None), Err(IdentityError::Plain(_)));

        let fresh = Freshness { salt: [1; 16], nonce: [2; 24] };
        let sealed = KeyFile::seal(&[7; 32], b"correct horse", &fresh).unwrap();
        write(folder.path(), &sealed.to_json());
        assert!(needs_password(folder.path()).unwrap());
        assert!(check(folder.path(), false).is_ok());
        assert_matches!(open(None), Err(IdentityError::PasswordNeeded(_)));
        let wrong = open(Some(&password("wrong")));
        assert_matches!(wrong, Err(IdentityError::Sealed { source: KeyFileError::Password, .. }));
        let key = open(Some(&password("correct horse"))).unwrap();
        assert_eq!(key.public(), SecretKey::from_seed(&[7; 32]).public());
    }

    /// Checks that a node key from release 0.1.0 opens with the typed password, although it was encrypted
    /// using a password file that began with a byte order mark.
    #[test]
    fn a_nodes_key_of_an_earlier_version_opens_with_the_typed_password() {
        let folder = tempfile::tempdir().unwrap();
        write(folder.path(), include_str!("../tests/fixtures/keys/node.key"));
        assert!(open(folder.path(), false, &[9; 32], Some(&password("grüne Wiese"))).is_ok());
    }

    /// A power cut can preserve any state of the file that a concurrent reader can see.
    #[test]
    fn a_plain_key_file_is_written_atomically() {
        let folder = tempfile::tempdir().unwrap();
        for number in 0..20 {
            let path = folder.path().join(format!("{number}.key"));
            std::thread::scope(|scope| {
                let writer = scope.spawn(|| write_plain(&path, &[1; 32]).unwrap());
                while !writer.is_finished() {
                    assert!(!path.metadata().is_ok_and(|file| file.len() == 0));
                }
            });
        }
    }

    #[test]
    fn a_world_readable_key_file_is_rejected() {
        let folder = tempfile::tempdir().unwrap();
        open(folder.path(), true, &[1; 32], None).unwrap();
        let path = folder.path().join(NODE_KEY_FILE);
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o644)).unwrap();
        assert_matches!(open(folder.path(), true, &[1; 32], None), Err(IdentityError::Mode(_)));
    }

    #[test]
    fn group_permissions_are_a_warning_only_for_an_encrypted_key() {
        let folder = tempfile::tempdir().unwrap();
        let paths = KeyPaths::of_folder(folder.path());
        let is_accepted = |text: &str, mode| {
            write(folder.path(), text);
            std::fs::set_permissions(paths.identity_key(), Permissions::from_mode(mode)).unwrap();
            paths.check(true).is_ok()
        };
        let sealed = include_str!("../tests/fixtures/keys/node.key");
        assert!(is_accepted(sealed, 0o600) && paths.exposure_warnings().is_empty());
        assert!(is_accepted(sealed, 0o660) && paths.exposure_warnings()[0].contains("group"));
        assert!(!is_accepted(sealed, 0o664));
        assert!(!is_accepted(&"07".repeat(32), 0o660));
    }
}
