//! Stores the wallet's encrypted keys, with one file per account at `wallet/keys/NAME.json`.

use std::path::{Path, PathBuf};

use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_files::keyfile::{AccountKey, Freshness, KeyFile, KeyFileError};
use synod_files::password::Password;
use synod_files::read::{self as files, FileError};
use synod_files::write::{Existing, write_private};
use synod_types::address::format_address;
use synod_types::{Address, SecretKey};
use zeroize::Zeroizing;

use crate::home::create_private_directory;
use crate::text::name::Name;
use crate::text::shell_quote;

/// The maximum size of a key file, in bytes. A real key file has about 500 bytes.
const LENGTH_LIMIT: usize = 16 * 1024;

/// The wallet's directory of encrypted key files.
#[derive(Debug, Clone)]
pub struct Keystore(PathBuf);

/// An encrypted key in the wallet, with its account name.
#[derive(Debug, Clone)]
pub struct StoredKey {
    /// The name of the key's account.
    pub name: Name,
    /// The contents of the encrypted key file.
    pub file: KeyFile,
}

/// The keystore's contents, split into readable and damaged key files.
#[derive(Debug, Default)]
pub struct Sorted {
    /// The readable keys, sorted by name.
    pub keys: Vec<StoredKey>,
    /// The names of the key files that cannot be read, each with its error.
    pub damaged: Vec<(Name, Failure)>,
}

impl Keystore {
    /// Returns the keystore in the directory `wallet`.
    pub fn new(wallet: &Path) -> Self {
        Self(wallet.join("keys"))
    }

    /// Returns all readable keys, sorted by name. Files that are not named `NAME.json` are ignored.
    ///
    /// # Errors
    /// Fails if the key directory cannot be read.
    pub fn all(&self) -> Outcome<Vec<StoredKey>> {
        Ok(self.readable_and_damaged()?.keys)
    }

    /// Returns all readable keys, and an error for each damaged file, so that one damaged file does not block
    /// the other keys.
    ///
    /// # Errors
    /// Fails in the same cases as [`Keystore::all`].
    pub fn readable_and_damaged(&self) -> Outcome<Sorted> {
        let mut names = self.names()?;
        names.sort();
        let mut sorted = Sorted::default();
        for name in names {
            match self.read(&name) {
                Ok(key) => sorted.keys.extend(key),
                Err(failure) => sorted.damaged.push((name, failure)),
            }
        }
        Ok(sorted)
    }

    /// Returns the names of all stored keys, in arbitrary order.
    ///
    /// # Errors
    /// Fails if the key directory cannot be read.
    pub fn names(&self) -> Outcome<Vec<Name>> {
        let entries = match std::fs::read_dir(&self.0) {
            Ok(entries) => entries,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(Vec::new()),
            Err(error) => return Err(Failure::file(&self.0, &error)),
        };
        let mut names = Vec::new();
        for entry in entries {
            let file = entry.map_err(|error| Failure::file(&self.0, &error))?.file_name();
            let stem = file.to_str().and_then(|file| file.strip_suffix(".json"));
            names.extend(stem.and_then(|stem| stem.parse().ok()));
        }
        Ok(names)
    }

    /// Returns the key called `name`, if there is one.
    ///
    /// # Errors
    /// Fails if the key file is unreadable or damaged.
    pub fn read(&self, name: &Name) -> Outcome<Option<StoredKey>> {
        let path = self.path(name);
        let text = match files::read_text(&path, LENGTH_LIMIT) {
            Ok(text) => text,
            Err(FileError::Read { source, .. }) if source.kind() == std::io::ErrorKind::NotFound => {
                return Ok(None);
            }
            Err(error) => return Err(error.into()),
        };
        let file = KeyFile::from_json(&text).map_err(|error| key_file_error(&error, &path))?;
        Ok(Some(StoredKey { name: name.clone(), file }))
    }

    /// Encrypts a new key with `password`, and stores it under `name`.
    ///
    /// # Errors
    /// Fails if the name is taken, the key is already stored, or the file cannot be written.
    pub fn create(&self, name: &Name, key: &AccountKey, password: &Password) -> Outcome<StoredKey> {
        self.require_unused_name(name)?;
        self.insert(name, encrypt_key(key, password)?)
    }

    /// Stores an already encrypted key file under `name`.
    ///
    /// # Errors
    /// Fails in the same cases as [`Keystore::create`].
    pub fn insert(&self, name: &Name, file: KeyFile) -> Outcome<StoredKey> {
        self.require_unused_name(name)?;
        let address = file.address();
        if let Some(same) = self.all()?.into_iter().find(|key| key.file.address() == address) {
            return Err(Failure::failed(
                codes::KEY_EXISTS,
                format!("this key exists already, as {}", same.name),
            ));
        }
        self.write_new(name, &file)?;
        Ok(StoredKey { name: name.clone(), file })
    }

    /// Renames a key. A crash may leave the key under both names, but never loses it.
    ///
    /// # Errors
    /// Fails if the new name is taken, or on an I/O error.
    pub fn rename(&self, key: &StoredKey, name: &Name) -> Outcome<()> {
        self.write_new(name, &key.file)?;
        self.delete(&key.name)
    }

    /// Re-encrypts the key called `name` with a new password, and replaces its file atomically.
    ///
    /// # Errors
    /// Fails on an I/O error, in which case the file is unchanged.
    pub fn change_password(&self, name: &Name, key: &AccountKey, password: &Password) -> Outcome<()> {
        let text = encrypt_key(key, password)?.to_json();
        let path = self.path(name);
        let written =
            path.canonicalize().and_then(|file| write_private(&file, text.as_bytes(), Existing::Replace));
        written.map_err(|error| Failure::file(&path, &error))
    }

    /// Moves a key file to `wallet/removed`, and returns its new path.
    ///
    /// # Errors
    /// Fails on an I/O error.
    pub fn move_to_removed(&self, key: &StoredKey) -> Outcome<PathBuf> {
        let folder = self.0.with_file_name("removed");
        create_private_directory(&folder)?;
        let path = folder.join(format!("{}-{}.json", key.name, format_address(&key.address())));
        write_private(&path, key.file.to_json().as_bytes(), Existing::Replace)
            .map_err(|error| Failure::file(&path, &error))?;
        self.delete(&key.name).map(|()| path)
    }

    fn write_new(&self, name: &Name, file: &KeyFile) -> Outcome<()> {
        create_private_directory(&self.0)?;
        let path = self.path(name);
        write_private(&path, file.to_json().as_bytes(), Existing::Keep).map_err(|error| match error.kind() {
            std::io::ErrorKind::AlreadyExists => name_taken_error(name),
            _ => Failure::file(&path, &error),
        })
    }

    fn delete(&self, name: &Name) -> Outcome<()> {
        let path = self.path(name);
        let deleted = std::fs::remove_file(&path).and_then(|()| synod_files::write::sync_folder(&self.0));
        deleted.map_err(|error| Failure::file(&path, &error))
    }

    /// Checks that no key is called `name`. Call this early, so that the user is not prompted for a password
    /// only to learn that the name is taken.
    ///
    /// # Errors
    /// Fails if the name is taken.
    pub fn require_unused_name(&self, name: &Name) -> Outcome<()> {
        if self.path(name).exists() { Err(name_taken_error(name)) } else { Ok(()) }
    }

    /// Returns a warning if other users can read the key file of the account `name`.
    pub fn permissions_warning(&self, name: &Name) -> Option<String> {
        let path = self.path(name);
        let mode = mode_of(&path)?;
        (mode & 0o077 != 0).then(|| {
            format!(
                "other users of this machine can read {path} (mode {mode:o}), so only the password protects the key; \
                 run `chmod 600 {path}`",
                path = shell_quote(path.display())
            )
        })
    }

    /// Returns the path of the key file for the account `name`.
    pub fn path(&self, name: &Name) -> PathBuf {
        self.0.join(format!("{name}.json"))
    }
}

impl StoredKey {
    /// Returns the address of the key's account.
    pub fn address(&self) -> Address {
        self.file.address()
    }

    /// Decrypts the key with `password`.
    ///
    /// # Errors
    /// Fails if the password is wrong.
    pub fn decrypt(&self, password: &Password) -> Outcome<AccountKey> {
        self.file.open_key(password).map_err(|error| {
            let code = if error == KeyFileError::Password { codes::WRONG_PASSWORD } else { codes::KEY_FILE };
            Failure::failed(code, format!("{}: {error}", self.name))
        })
    }
}

/// Encrypts a native key's seed with `password`, using a fresh salt and nonce.
///
/// # Errors
/// Fails if key derivation runs out of memory, or if the system's random number generator is unavailable.
pub fn seal(seed: &[u8; 32], password: &Password) -> Outcome<KeyFile> {
    encrypt_key(&AccountKey::Native(SecretKey::from_seed(seed)), password)
}

fn encrypt_key(key: &AccountKey, password: &Password) -> Outcome<KeyFile> {
    let mut fresh = Freshness { salt: [0; 16], nonce: [0; 24] };
    random(&mut fresh.salt)?;
    random(&mut fresh.nonce)?;
    KeyFile::seal_key(key, password.as_bytes(), &fresh)
        .map_err(|error| Failure::failed(codes::KEY_FILE, error.to_string()))
}

/// Returns a file's Unix permission bits, or `None` if the file does not exist or the platform is not Unix.
#[cfg(unix)]
fn mode_of(path: &Path) -> Option<u32> {
    use std::os::unix::fs::PermissionsExt;
    Some(std::fs::metadata(path).ok()?.permissions().mode() & 0o777)
}

#[cfg(not(unix))]
fn mode_of(_: &Path) -> Option<u32> {
    None
}

/// Fills `bytes` with random bytes from the operating system.
///
/// # Errors
/// Fails if the system's random number generator is unavailable.
pub fn random(bytes: &mut [u8]) -> Outcome<()> {
    getrandom::fill(bytes).map_err(|error| {
        Failure::failed(
            codes::NO_RANDOMNESS,
            format!("cannot get random bytes from the operating system: {error}"),
        )
    })
}

/// Generates a random 32-byte secret.
///
/// # Errors
/// Fails if [`random`] fails.
pub fn random_secret() -> Outcome<Zeroizing<[u8; 32]>> {
    let mut secret = Zeroizing::new([0; 32]);
    random(secret.as_mut())?;
    Ok(secret)
}

fn key_file_error(error: &KeyFileError, path: &Path) -> Failure {
    Failure::failed(codes::KEY_FILE, format!("{}: {error}", path.display()))
        .hint("restore the file from a backup, or import the account's recovery phrase under another name")
}

fn name_taken_error(name: &Name) -> Failure {
    Failure::failed(codes::NAME_TAKEN, format!("there is already a key called {name}"))
        .hint("choose another name; `synod wallet list` shows those in use")
}
