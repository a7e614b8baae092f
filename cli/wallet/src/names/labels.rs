//! Stores labels, which are short notes about accounts and other addresses, in `wallet/labels.json`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_files::read::{self as files, FileError};
use synod_files::write::{Existing, write_private};
use synod_types::Address;
use synod_types::address::format_address;

use crate::home::create_private_directory;

/// The maximum length of a label, in characters.
const LENGTH_LIMIT: usize = 80;
/// The maximum size of the labels file, in bytes. This is enough for a million labels.
const FILE_LIMIT: usize = 256 * 1024 * 1024;

/// The wallet's free-text labels, by address.
#[derive(Debug, Clone)]
pub struct Labels {
    path: PathBuf,
    by_address: BTreeMap<String, String>,
}

impl Labels {
    /// Reads the labels from the directory `wallet`.
    ///
    /// # Errors
    /// Fails if the labels file is unreadable or damaged.
    pub fn read(wallet: &Path) -> Outcome<Self> {
        let path = wallet.join("labels.json");
        let by_address = match files::read_json(&path, FILE_LIMIT) {
            Ok(by_address) => by_address,
            Err(FileError::Read { source, .. }) if source.kind() == std::io::ErrorKind::NotFound => {
                BTreeMap::new()
            }
            Err(error @ FileError::Read { .. }) => return Err(error.into()),
            Err(error) => {
                return Err(Failure::failed(codes::LABELS_DAMAGED, error.to_string())
                    .hint("repair or delete the file; it holds nothing but labels"));
            }
        };
        Ok(Self { path, by_address })
    }

    /// Returns the label of `address`, if it has one.
    pub fn of(&self, address: Address) -> Option<&str> {
        self.by_address.get(&format_address(&address)).map(String::as_str)
    }

    /// Iterates over the addresses and their labels, sorted by address.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.by_address.iter().map(|(address, label)| (address.as_str(), label.as_str()))
    }

    /// Validates the text of a label.
    ///
    /// # Errors
    /// Fails if the label is too long or is not a single line.
    pub fn check(label: &str) -> Outcome<()> {
        if label.chars().count() > LENGTH_LIMIT || label.chars().any(char::is_control) {
            let message = format!("a label must be one line of at most {LENGTH_LIMIT} characters");
            return Err(Failure::usage(codes::BAD_LABEL, message));
        }
        Ok(())
    }

    /// Sets and saves the label of `address`. An empty label removes the existing one.
    ///
    /// # Errors
    /// Fails if [`Labels::check`] rejects the label, or on an I/O error.
    pub fn set(&mut self, address: Address, label: &str) -> Outcome<()> {
        Self::check(label)?;
        match label.trim() {
            "" => self.by_address.remove(&format_address(&address)),
            label => self.by_address.insert(format_address(&address), label.to_owned()),
        };
        if let Some(folder) = self.path.parent() {
            create_private_directory(folder)?;
        }
        let text = serde_json::to_string_pretty(&self.by_address).expect("labels always serialize") + "\n";
        write_private(&self.path, text.as_bytes(), Existing::Replace)
            .map_err(|error| Failure::file(&self.path, &error))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_label_can_be_saved_changed_and_removed() {
        let folder = tempfile::tempdir().unwrap();
        let address = Address::repeat_byte(1);
        Labels::read(folder.path()).unwrap().set(address, " rent ").unwrap();
        let mut labels = Labels::read(folder.path()).unwrap();
        assert_eq!(labels.of(address), Some("rent"));
        assert_eq!(labels.set(address, "a\nb").unwrap_err().code(), "bad_label");
        assert_eq!(labels.set(address, &"x".repeat(81)).unwrap_err().code(), "bad_label");
        labels.set(address, "").unwrap();
        assert_eq!(Labels::read(folder.path()).unwrap().of(address), None);
    }
}
