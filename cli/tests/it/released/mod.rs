//! Checks the promises of `docs/upgrade.md` against what earlier releases offered and stored, as recorded in
//! `testnet/released`. The promise to peers needs an old binary, so `.ci/long released` checks it.

mod lists;
mod stored;

use std::path::PathBuf;

fn directory() -> PathBuf {
    crate::repository::architecture::root().join("testnet/released")
}
