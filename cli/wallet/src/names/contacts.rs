//! Stores contacts, which are names for other people's addresses, in `wallet/contacts.json`.
//!
//! Contacts need their own file, because earlier releases treat every entry of `labels.json` as a label.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_files::read::{self as files, FileError};
use synod_files::write::{Existing, write_private};
use synod_types::Address;
use synod_types::address::{format_address, parse_address};

use crate::home::locks::open_lock_file;
use crate::text::escape_and_quote;
use crate::text::name::Name;

/// The maximum size of the contacts file, in bytes. This is enough for a million contacts.
const FILE_LIMIT: usize = 128 * 1024 * 1024;

/// The wallet's contacts, as a map from name to address.
pub type Contacts = BTreeMap<Name, Address>;

/// Reads the contacts from the directory `wallet`.
///
/// # Errors
/// Fails if the contacts file is unreadable or damaged.
pub fn read(wallet: &Path) -> Outcome<Contacts> {
    let path = path(wallet);
    let damaged = |problem: String| {
        Failure::failed(codes::CONTACTS_DAMAGED, problem)
            .hint("repair or delete the file; it holds nothing but the contacts' names and addresses")
    };
    let texts: BTreeMap<String, String> = match files::read_json(&path, FILE_LIMIT) {
        Ok(texts) => texts,
        Err(FileError::Read { source, .. }) if source.kind() == std::io::ErrorKind::NotFound => {
            BTreeMap::new()
        }
        Err(error @ FileError::Read { .. }) => return Err(error.into()),
        Err(error) => return Err(damaged(error.to_string())),
    };
    let contact = |(name, address): (&String, &String)| {
        let wrong = || {
            damaged(format!(
                "{}: the entry {} has an invalid name or address",
                path.display(),
                escape_and_quote(name)
            ))
        };
        name.parse().ok().zip(parse_address(address).ok()).ok_or_else(wrong)
    };
    texts.iter().map(contact).collect()
}

/// Applies `edit` to the contacts under a file lock, and syncs the result to disk.
///
/// # Errors
/// Fails if `edit` fails, or on an I/O error.
pub fn change<T>(wallet: &Path, edit: impl FnOnce(&mut Contacts) -> Outcome<T>) -> Outcome<T> {
    let (lock, lock_path) = open_lock_file(wallet, "contacts")?;
    lock.lock().map_err(|error| Failure::file(&lock_path, &error))?;
    let mut contacts = read(wallet)?;
    let result = edit(&mut contacts)?;
    let texts: BTreeMap<&str, String> =
        contacts.iter().map(|(name, address)| (name.as_ref(), format_address(address))).collect();
    let text = serde_json::to_string_pretty(&texts).expect("contacts always serialize") + "\n";
    let path = path(wallet);
    write_private(&path, text.as_bytes(), Existing::Replace).map_err(|error| Failure::file(&path, &error))?;
    Ok(result)
}

/// Builds the error for a name that already belongs to a contact.
pub fn name_taken_error(name: &Name, address: Address) -> Failure {
    Failure::usage(
        codes::NAME_TAKEN,
        format!("the name {name} is taken by the contact {}", format_address(&address)),
    )
    .hint(format!(
        "choose another name, or forget that contact's address: synod wallet contact remove {name}"
    ))
}

fn path(wallet: &Path) -> PathBuf {
    wallet.join("contacts.json")
}
