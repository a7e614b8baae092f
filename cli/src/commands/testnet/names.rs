//! Publishes the names of the wallet's accounts and contracts to the local test network's explorer.
//!
//! The nodes never open the wallet. They read `testnet/names.json`, which contains only names and their
//! addresses, and no contacts, labels or notes.

use std::collections::BTreeMap;

use synod_files::write::{Existing, write_private};
use synod_node::web::NAMES_FILE;
use synod_testnet::folder::read_endpoints;
use synod_types::address::format_address;
use synod_wallet::home::network::Network;
use synod_wallet::names::book::Book;

use crate::context::Context;

/// Updates `testnet/names.json` if the home directory has a test network. Errors are ignored, because the
/// explorer also works without names.
pub(crate) fn update_names_file(context: &Context) {
    let _ = write_names_file(context);
}

fn write_names_file(context: &Context) -> Option<()> {
    let home = context.home().ok()?;
    let endpoints = read_endpoints(&home.testnet()).ok()?;
    let genesis_hash = endpoints.genesis_hash.parse().ok()?;
    let network = Network { chain_id: endpoints.chain_id, genesis_hash, testnet: true };
    let book = Book::open(&home, &network).unwrap_or_default();
    let contracts = book.entries().iter().map(|entry| (entry.name.to_string(), entry.address));
    let accounts =
        context.keystore().ok()?.all().ok()?.into_iter().map(|key| (key.name.to_string(), key.address()));
    let names: BTreeMap<String, String> =
        contracts.chain(accounts).map(|(name, address)| (name, format_address(&address))).collect();
    let path = home.testnet().join(NAMES_FILE);
    let text = serde_json::to_string_pretty(&names).ok()? + "\n";
    let is_current = std::fs::read_to_string(&path).map_or(names.is_empty(), |written| written == text);
    if is_current { Some(()) } else { write_private(&path, text.as_bytes(), Existing::Replace).ok() }
}
