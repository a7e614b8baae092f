//! The keys of this home, one file each: `wallet/keys/NAME.json`.

use std::path::{Path, PathBuf};

use synod_client::failure::{Failure, Outcome};
use synod_files::keyfile::{AccountKey, Freshness, KeyFile, KeyFileError};
use synod_files::password::Password;
use synod_files::read::{self as files, FileError};
use synod_files::write::{Existing, write_private};
use synod_types::address::format_address;
use synod_types::{Address, SecretKey};
use zeroize::Zeroizing;

use crate::home::private_folder;
use crate::text::name::Name;
use crate::text::shell_word;

/// The longest key file that is read; one has some 500 bytes.
const LENGTH_LIMIT: usize = 16 * 1024;

/// The folder of key files.
#[derive(Debug, Clone)]
pub struct Keystore(PathBuf);

/// A key that this home holds.
#[derive(Debug, Clone)]
pub struct StoredKey {
    /// Its account's name.
    pub name: Name,
    /// Its file.
    pub file: KeyFile,
}

/// The folder's contents.
#[derive(Debug, Default)]
pub struct Sorted {
    /// Keys, by name.
    pub keys: Vec<StoredKey>,
    /// Files that are named like keys but cannot be read, with the reason.
    pub damaged: Vec<(Name, Failure)>,
}

impl Keystore {
    /// The keys below the wallet's folder.
    pub fn new(wallet: &Path) -> Self {
        Self(wallet.join("keys"))
    }

    /// All keys that can be read, by name. Files with other names are ignored.
    ///
    /// # Errors
    /// When the folder cannot be read.
    pub fn all(&self) -> Outcome<Vec<StoredKey>> {
        Ok(self.sorted()?.keys)
    }

    /// All keys that can be read, and why the others cannot: a damaged file must not make the other keys unusable.
    ///
    /// # Errors
    /// As [`Keystore::all`].
    pub fn sorted(&self) -> Outcome<Sorted> {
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

    /// The names of all keys, in no order.
    ///
    /// # Errors
    /// When the folder cannot be read.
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

    /// The key called `name`, if there is one.
    ///
    /// # Errors
    /// When its file cannot be read.
    pub fn read(&self, name: &Name) -> Outcome<Option<StoredKey>> {
        let path = self.path(name);
        let text = match files::read_text(&path, LENGTH_LIMIT) {
            Ok(text) => text,
            Err(FileError::Read { source, .. }) if source.kind() == std::io::ErrorKind::NotFound => {
                return Ok(None);
            }
            Err(error) => return Err(error.into()),
        };
        let file = KeyFile::from_json(&text).map_err(|error| failure(&error, &path))?;
        Ok(Some(StoredKey { name: name.clone(), file }))
    }

    /// Seals a new key under `password` and writes it.
    ///
    /// # Errors
    /// When the name is taken, the key exists already, or the disk fails.
    pub fn create(&self, name: &Name, key: &AccountKey, password: &Password) -> Outcome<StoredKey> {
        self.demand_free(name)?;
        self.insert(name, seal_key(key, password)?)
    }

    /// Stores a key file that was made elsewhere.
    ///
    /// # Errors
    /// As [`Keystore::create`].
    pub fn insert(&self, name: &Name, file: KeyFile) -> Outcome<StoredKey> {
        self.demand_free(name)?;
        let address = file.address();
        if let Some(same) = self.all()?.into_iter().find(|key| key.file.address() == address) {
            return Err(Failure::failed("key_exists", format!("this key exists already, as {}", same.name)));
        }
        self.write_new(name, &file)?;
        Ok(StoredKey { name: name.clone(), file })
    }

    /// Gives a key another name. A crash may leave it under both names, but never under none.
    ///
    /// # Errors
    /// When the name is taken, or the disk fails.
    pub fn rename(&self, key: &StoredKey, name: &Name) -> Outcome<()> {
        self.write_new(name, &key.file)?;
        self.delete(&key.name)
    }

    /// Replaces the file of the key called `name` by one under another password, in one step.
    ///
    /// # Errors
    /// When the disk fails; then the file is as it was.
    pub fn reseal(&self, name: &Name, key: &AccountKey, password: &Password) -> Outcome<()> {
        let text = seal_key(key, password)?.to_json();
        let path = self.path(name);
        let written =
            path.canonicalize().and_then(|file| write_private(&file, text.as_bytes(), Existing::Replace));
        written.map_err(|error| Failure::file(&path, &error))
    }

    /// Moves a key to `wallet/removed`, and returns its file there.
    ///
    /// # Errors
    /// When the disk fails.
    pub fn set_aside(&self, key: &StoredKey) -> Outcome<PathBuf> {
        let folder = self.0.with_file_name("removed");
        private_folder(&folder)?;
        let path = folder.join(format!("{}-{}.json", key.name, format_address(&key.address())));
        write_private(&path, key.file.to_json().as_bytes(), Existing::Replace)
            .map_err(|error| Failure::file(&path, &error))?;
        self.delete(&key.name).map(|()| path)
    }

    fn write_new(&self, name: &Name, file: &KeyFile) -> Outcome<()> {
        private_folder(&self.0)?;
        let path = self.path(name);
        write_private(&path, file.to_json().as_bytes(), Existing::Keep).map_err(|error| match error.kind() {
            std::io::ErrorKind::AlreadyExists => taken(name),
            _ => Failure::file(&path, &error),
        })
    }

    fn delete(&self, name: &Name) -> Outcome<()> {
        let path = self.path(name);
        let deleted = std::fs::remove_file(&path).and_then(|()| synod_files::write::sync_folder(&self.0));
        deleted.map_err(|error| Failure::file(&path, &error))
    }

    /// Refuses a name that is taken. Call this before any question to the user.
    ///
    /// # Errors
    /// When the name is taken.
    pub fn demand_free(&self, name: &Name) -> Outcome<()> {
        if self.path(name).exists() { Err(taken(name)) } else { Ok(()) }
    }

    /// A warning if other users may read the file of the key called `name`.
    pub fn exposure(&self, name: &Name) -> Option<String> {
        let path = self.path(name);
        let mode = mode_of(&path)?;
        (mode & 0o077 != 0).then(|| {
            format!(
                "other users of this machine can read {path} (mode {mode:o}), so only the password protects the key; \
                 run `chmod 600 {path}`",
                path = shell_word(path.display())
            )
        })
    }

    /// The file of the key called `name`.
    pub fn path(&self, name: &Name) -> PathBuf {
        self.0.join(format!("{name}.json"))
    }
}

impl StoredKey {
    /// The address of the key's account.
    pub fn address(&self) -> Address {
        self.file.address()
    }

    /// Opens the key.
    ///
    /// # Errors
    /// For a wrong password.
    pub fn open(&self, password: &Password) -> Outcome<AccountKey> {
        self.file.open_key(password).map_err(|error| {
            let code = if error == KeyFileError::Password { "wrong_password" } else { "key_file" };
            Failure::failed(code, format!("{}: {error}", self.name))
        })
    }
}

/// Seals the seed of a native key under `password`, with fresh randomness.
///
/// # Errors
/// When the system has no memory or no randomness left.
pub fn seal(seed: &[u8; 32], password: &Password) -> Outcome<KeyFile> {
    seal_key(&AccountKey::Native(SecretKey::from_seed(seed)), password)
}

fn seal_key(key: &AccountKey, password: &Password) -> Outcome<KeyFile> {
    let mut fresh = Freshness { salt: [0; 16], nonce: [0; 24] };
    random(&mut fresh.salt)?;
    random(&mut fresh.nonce)?;
    KeyFile::seal_key(key, password.as_bytes(), &fresh)
        .map_err(|error| Failure::failed("key_file", error.to_string()))
}

/// A file's permission bits; `None` if there is no such file, or the system has no such bits.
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
/// When the system has none.
pub fn random(bytes: &mut [u8]) -> Outcome<()> {
    getrandom::fill(bytes).map_err(|error| {
        Failure::failed("no_randomness", format!("the operating system gives no random bytes: {error}"))
    })
}

/// A fresh random secret.
///
/// # Errors
/// As [`random`].
pub fn random_secret() -> Outcome<Zeroizing<[u8; 32]>> {
    let mut secret = Zeroizing::new([0; 32]);
    random(secret.as_mut())?;
    Ok(secret)
}

fn failure(error: &KeyFileError, path: &Path) -> Failure {
    Failure::failed("key_file", format!("{}: {error}", path.display()))
        .hint("restore the file from a backup, or import the key's mnemonic again under another name")
}

fn taken(name: &Name) -> Failure {
    Failure::failed("name_taken", format!("there is already a key called {name}"))
        .hint("choose another name; `synod wallet list` shows those in use")
}
