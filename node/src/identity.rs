//! A node's identity key, `node.key`. Its peers know the node by it.
//!
//! On a test network the key is 64 hex digits in plain text, and a node without a key makes one. On all other
//! networks it is a [key file](crate::keyfile) encrypted with a password, made once by `synod init`. There a
//! plain key is refused. A missing one is not replaced, since peers dial the identity that they were given.

use std::fs::{OpenOptions, Permissions};
use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use synod_types::address::address_of;
use synod_types::{Address, SecretKey};
use zeroize::Zeroizing;

use crate::files::{self, FileError};
use crate::keyfile::{KeyFile, KeyFileError};
pub use crate::password::Password;

/// The identity key's name in a node's folder.
pub const NODE_KEY_FILE: &str = "node.key";

/// The validator key's name in a member's folder.
pub const VALIDATOR_KEY_FILE: &str = "validator.key";

/// The name of the key that is to replace it.
pub const NEXT_VALIDATOR_KEY_FILE: &str = "validator.next.key";
/// Keys in either form are far smaller.
const LENGTH_LIMIT: usize = 16 * 1024;

/// Why a node has no identity.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// The file cannot be read or written.
    #[error("{path}: {source}")]
    File {
        /// The file.
        path: PathBuf,
        /// The system's error.
        source: std::io::Error,
    },
    /// The file holds neither form of a key.
    #[error("{0}: expected 64 hex digits or a key file; restore it, or delete it to get a new identity")]
    Form(PathBuf),
    /// The file can be read by others.
    #[error("{0}: readable by others; run `chmod 600` on it, or use a file system with Unix permissions")]
    Mode(PathBuf),
    /// A plain key outside a test network.
    #[error(
        "{0}: a plain key is allowed only where genesis.json says \"testnet\": true; `synod init` makes an \
         encrypted one"
    )]
    Plain(PathBuf),
    /// There is no key, and this is no test network.
    #[error("{0}: the file is missing; restore it, or make a new folder with `synod init`")]
    Missing(PathBuf),
    /// The key is encrypted, and no password was given.
    #[error(
        "{0}: the key is encrypted with a password; give --password-file FILE, or set SYNOD_PASSWORD_FILE"
    )]
    PasswordNeeded(PathBuf),
    /// The key file cannot be decrypted.
    #[error("{path}: {source}")]
    Sealed {
        /// The file.
        path: PathBuf,
        /// The problem.
        source: KeyFileError,
    },
}

/// The content of `node.key`.
enum Stored {
    Plain(Box<SecretKey>),
    Sealed(Box<KeyFile>),
}

/// Whether a key in `folder` needs a password.
///
/// # Errors
/// [`IdentityError`]: a key is malformed, or readable by others. A missing key needs no password.
pub fn needs_password(folder: &Path) -> Result<bool, IdentityError> {
    let is_sealed = |name| Ok(matches!(read(&folder.join(name))?, Some(Stored::Sealed(_))));
    Ok(is_sealed(NODE_KEY_FILE)? || is_sealed(VALIDATOR_KEY_FILE)?)
}

/// Checks, without a password, that the node may run with the key in `folder`.
pub fn check(folder: &Path, testnet: bool) -> Result<(), IdentityError> {
    let path = folder.join(NODE_KEY_FILE);
    match read(&path)? {
        Some(Stored::Plain(_)) if !testnet => Err(IdentityError::Plain(path)),
        None if !testnet => Err(IdentityError::Missing(path)),
        _ => Ok(()),
    }
}

/// Reads the key in `folder`. On a test network a missing one is made from `fresh_seed`.
pub fn open(
    folder: &Path,
    testnet: bool,
    fresh_seed: &[u8; 32],
    password: Option<&Password>,
) -> Result<SecretKey, IdentityError> {
    check(folder, testnet)?;
    let path = folder.join(NODE_KEY_FILE);
    match read(&path)? {
        Some(Stored::Plain(key)) => Ok(*key),
        Some(Stored::Sealed(file)) => unseal(&file, path, password),
        None => {
            write_plain(&path, fresh_seed)?;
            Ok(SecretKey::from_seed(fresh_seed))
        }
    }
}

/// The key that signs this node's votes. A folder without one belongs to a follower.
pub fn open_validator(
    folder: &Path,
    testnet: bool,
    password: Option<&Password>,
) -> Result<Option<SecretKey>, IdentityError> {
    open_at(folder.join(VALIDATOR_KEY_FILE), testnet, password)
}

/// The key that is to replace it, if there is one.
pub fn open_next_validator(
    folder: &Path,
    testnet: bool,
    password: Option<&Password>,
) -> Result<Option<SecretKey>, IdentityError> {
    open_at(folder.join(NEXT_VALIDATOR_KEY_FILE), testnet, password)
}

/// The address of the key in a file, which needs no password. `None` if there is no such file.
#[doc(hidden)]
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

/// Where a change of the password writes the key at `path`, before it replaces that file.
#[doc(hidden)]
pub fn resealed_path(path: &Path) -> PathBuf {
    path.canonicalize().as_deref().unwrap_or(path).with_added_extension("resealed")
}

/// The key in `file`, if an interrupted change has left it beside `path` under this password.
#[doc(hidden)]
pub fn open_resealed(path: &Path, file: &KeyFile, password: &Password) -> Option<SecretKey> {
    match read(&resealed_path(path)).ok()?? {
        Stored::Sealed(resealed) if resealed.address() == file.address() => resealed.open_with(password).ok(),
        _ => None,
    }
}

/// Writes a plain key, readable by its owner only. An existing file is not replaced.
///
/// # Errors
/// [`IdentityError::File`].
pub fn write_plain(path: &Path, seed: &[u8; 32]) -> Result<(), IdentityError> {
    let fail = |source| IdentityError::File { path: path.to_owned(), source };
    let mut options = OpenOptions::new();
    options.write(true).create_new(true);
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    let mut file = options.open(path).map_err(fail)?;
    let text = Zeroizing::new(format!("{}\n", alloy_primitives::hex::encode(seed)));
    file.write_all(text.as_bytes()).map_err(fail)?;
    file.sync_all().map_err(fail)
}

/// A warning for each key in `folder` that others can read because its mode cannot be changed. Only encrypted keys are
/// accepted in that state.
#[doc(hidden)]
pub fn exposure_warnings(folder: &Path) -> Vec<String> {
    let mut warnings = Vec::new();
    for name in [NODE_KEY_FILE, VALIDATOR_KEY_FILE, NEXT_VALIDATOR_KEY_FILE] {
        let path = folder.join(name);
        if is_exposed(&path) && !can_be_made_private(&path) {
            warnings.push(format!(
                "other users of this machine can read {}, and its mode cannot be changed, so only the password protects \
                 the key; prefer a file system with Unix permissions",
                path.display()
            ));
        }
    }
    warnings
}

fn is_exposed(path: &Path) -> bool {
    path.metadata().is_ok_and(|file| file.permissions().mode() & 0o077 != 0)
}

/// Whether `chmod 600` works on the file. Some file systems report success and change nothing, so the only test is to try.
/// The mode is put back, so that the operator learns that the key was exposed.
fn can_be_made_private(path: &Path) -> bool {
    let Ok(before) = path.metadata() else { return false };
    if std::fs::set_permissions(path, Permissions::from_mode(0o600)).is_err() || is_exposed(path) {
        return false;
    }
    let _ = std::fs::set_permissions(path, before.permissions());
    true
}

fn read(path: &Path) -> Result<Option<Stored>, IdentityError> {
    let fail = |source| IdentityError::File { path: path.to_owned(), source };
    let text = match files::read_text(path, LENGTH_LIMIT) {
        Ok(text) => Zeroizing::new(text),
        Err(FileError::Read { source, .. }) if source.kind() == std::io::ErrorKind::NotFound => {
            return Ok(None);
        }
        Err(FileError::Read { source, .. }) => return Err(fail(source)),
        Err(_) => return Err(IdentityError::Form(path.to_owned())),
    };
    let is_sealed = text.trim_start().starts_with('{');
    if is_exposed(path) && (!is_sealed || can_be_made_private(path)) {
        return Err(IdentityError::Mode(path.to_owned()));
    }
    if is_sealed {
        let file = KeyFile::from_json(&text)
            .map_err(|source| IdentityError::Sealed { path: path.to_owned(), source })?;
        return Ok(Some(Stored::Sealed(Box::new(file))));
    }
    let bytes = files::hex(&text).map(Zeroizing::new).ok();
    let seed = bytes.as_ref().and_then(|bytes| <&[u8; 32]>::try_from(bytes.as_slice()).ok());
    let seed = seed.ok_or_else(|| IdentityError::Form(path.to_owned()))?;
    Ok(Some(Stored::Plain(Box::new(SecretKey::from_seed(seed)))))
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::keyfile::Freshness;

    fn write(folder: &Path, text: &str) {
        let path = folder.join(NODE_KEY_FILE);
        std::fs::write(&path, text).unwrap();
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600)).unwrap();
    }

    fn password(text: &str) -> Password {
        Password::new(text)
    }

    #[test]
    fn a_test_networks_identity_is_made_once_and_kept() {
        let folder = tempfile::tempdir().unwrap();
        let first = open(folder.path(), true, &[1; 32], None).unwrap().public();
        assert_eq!(open(folder.path(), true, &[2; 32], None).unwrap().public(), first);
        assert!(!needs_password(folder.path()).unwrap());
        write(folder.path(), "zz");
        assert!(matches!(open(folder.path(), true, &[2; 32], None), Err(IdentityError::Form(_))));
    }

    #[test]
    fn a_real_networks_identity_opens_with_its_password_alone() {
        let folder = tempfile::tempdir().unwrap();
        let open = |password: Option<&Password>| open(folder.path(), false, &[9; 32], password);
        assert!(matches!(open(None), Err(IdentityError::Missing(_))), "a missing key is not replaced");
        write(folder.path(), &alloy_primitives::hex::encode([7; 32]));
        assert!(matches!(open(None), Err(IdentityError::Plain(_))));

        let fresh = Freshness { salt: [1; 16], nonce: [2; 24] };
        let sealed = KeyFile::seal(&[7; 32], b"correct horse", &fresh).unwrap();
        write(folder.path(), &sealed.to_json());
        assert!(needs_password(folder.path()).unwrap());
        assert!(check(folder.path(), false).is_ok());
        assert!(matches!(open(None), Err(IdentityError::PasswordNeeded(_))));
        let wrong = open(Some(&password("wrong")));
        assert!(matches!(wrong, Err(IdentityError::Sealed { source: KeyFileError::Password, .. })));
        let key = open(Some(&password("correct horse"))).unwrap();
        assert_eq!(key.public(), SecretKey::from_seed(&[7; 32]).public());
    }

    /// Encrypted by release 0.1.0 with a password file that had a byte order mark.
    #[test]
    fn a_nodes_key_of_an_earlier_version_opens_with_the_typed_password() {
        let folder = tempfile::tempdir().unwrap();
        write(folder.path(), include_str!("../tests/fixtures/keys/node.key"));
        assert!(open(folder.path(), false, &[9; 32], Some(&password("grüne Wiese"))).is_ok());
    }

    #[test]
    fn an_exposed_key_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        open(folder.path(), true, &[1; 32], None).unwrap();
        let path = folder.path().join(NODE_KEY_FILE);
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o644)).unwrap();
        assert!(matches!(open(folder.path(), true, &[1; 32], None), Err(IdentityError::Mode(_))));
    }
}
