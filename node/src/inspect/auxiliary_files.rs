//! Checks the files other than the chain's logs and snapshots: settings, keys, the vote journal, pruned
//! headers and the index. The node may be running during the check.

use std::fs;
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;

use synod_ledger::{check_accounts, check_tables};
use synod_log::{LogError, LogOptions, ReadOnlyLog};
use synod_types::{B256, Genesis, Height};

use super::logs::{Damage, PrunedHeaders, SALT, disk, read_pruned_headers};
use crate::config::Config;
use crate::driver::committee::seat::vote_journal::VOTES;
use crate::driver::error::{NodeError, random_bytes};
use crate::driver::start::Node;
use crate::driver::storage::floor::{self, FLOOR};
use crate::driver::storage::headers::HEADERS;
use crate::driver::storage::stores::INDEX;
use crate::identity::{KeyPaths, VALIDATOR_KEY_FILE};

/// Returns the problems found in the settings, keys, vote journal and index. `lowest` is the height of the
/// oldest state from which index tables can be rebuilt.
pub(super) fn check(
    folder: &Path,
    genesis: &Genesis,
    lowest: Option<Height>,
) -> Result<Vec<Damage>, NodeError> {
    let mut damaged = check_once(folder, genesis, lowest)?;
    // A file that the node is changing may look damaged for a moment.
    for _ in 0..2 {
        if !damaged.is_empty() {
            let again = check_once(folder, genesis, lowest)?;
            damaged.retain(|damage| again.contains(damage));
        }
    }
    Ok(damaged)
}

fn check_once(folder: &Path, genesis: &Genesis, lowest: Option<Height>) -> Result<Vec<Damage>, NodeError> {
    let floor = floor::read(folder);
    let hash = genesis.hash();
    // An invalid environment variable is not damage to the data directory.
    let settings = Config::read_with_env(&folder.join("node.toml"), |_| None)
        .map_err(NodeError::from)
        .and_then(|config| Node::check(&config));
    let key_error =
        KeyPaths::of_folder(folder).validator_files().map_or_else(Some, |mut files| files.unreadable.pop());
    let faults = [
        ("node.toml", settings.err().map(|error| error.to_string())),
        (FLOOR, (floor.is_none() && folder.join(FLOOR).exists()).then(|| "its checksum is wrong".to_owned())),
        (VALIDATOR_KEY_FILE, key_error.map(|error| error.to_string())),
        ("votes/", check_vote_journal(folder)),
        (HEADERS, if genesis.ordering.has_committee() { None } else { check_pruned_headers(folder) }),
        ("index/accounts/", check_account_database(&folder.join(INDEX).join("accounts"), hash)?),
    ];
    let faults = faults.into_iter().filter_map(|(file, problem)| Some(Damage::of(file, problem?)));
    let floor = floor.zip(lowest).map(|(floor, lowest)| floor.at_least(lowest));
    let tables = check_tables(&folder.join(INDEX), hash, floor).into_iter();
    Ok(faults
        .chain(tables.map(|(file, problem)| Damage::of(&format!("index/past/{file}"), problem)))
        .collect())
}

fn check_vote_journal(folder: &Path) -> Option<String> {
    match ReadOnlyLog::open(disk(folder, VOTES).ok()?, LogOptions::votes(SALT), &mut |_, _| {}) {
        Ok(log) => (log.damaged() > 0 || log.ends_early()).then(|| "some of its frames are lost".to_owned()),
        Err(LogError::Missing { .. }) => None,
        Err(error) => Some(error.to_string()),
    }
}

fn check_pruned_headers(folder: &Path) -> Option<String> {
    let PrunedHeaders { headers, stored, is_complete } = read_pruned_headers(folder)?;
    let is_whole = is_complete && (stored == headers.len() || !folder.join(HEADERS).exists());
    (!is_whole).then(|| "the headers of some pruned blocks cannot be read".to_owned())
}

/// Checks the account database. sled has no read-only mode, so the check runs on a copy in the system's
/// temporary directory.
fn check_account_database(accounts: &Path, genesis: B256) -> Result<Option<String>, NodeError> {
    let Ok(files) = fs::read_dir(accounts) else { return Ok(None) };
    let copy = std::env::temp_dir().join(format!("synod-check-{}", u128::from_be_bytes(random_bytes()?)));
    let changed = || fs::metadata(accounts.join("db")).and_then(|file| file.modified()).ok();
    let before = changed();
    let mut files = files.flatten().filter(|file| file.path().is_file());
    let copied = fs::DirBuilder::new().mode(0o700).create(&copy);
    let copied = copied.and_then(|()| {
        files.try_for_each(|file| fs::copy(file.path(), copy.join(file.file_name())).map(drop))
    });
    // A copy that was made during a checkpoint may be torn.
    let is_steady = changed() == before;
    let problem = copied.map(|()| {
        let checked = check_accounts(&copy, genesis);
        if is_steady { checked.err() } else { None }
    });
    let _gone = fs::remove_dir_all(&copy);
    problem.map(|found| found.map(|_| "some accounts cannot be read".to_owned())).map_err(|error| {
        NodeError::Folder {
            path: copy,
            problem: format!(
                "the accounts cannot be copied here for checking ({error}): set TMPDIR to a \
                 directory with enough free space"
            ),
        }
    })
}
