//! The file of `synod validator state`, and the genesis that takes its state over.

use std::path::Path;

use serde::{Deserialize, Serialize};
use synod_node::driver::CertifiedState;
use synod_node::files;
use synod_node::home::GENESIS_LIMIT;
use synod_types::rules::Who;
use synod_types::{B256, Genesis, Height};

use crate::failure::{Failure, Outcome};

const VERSION: u32 = 1;

/// A network's last state.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct StateFile {
    /// The version of this format.
    synod_state: u32,
    pub(crate) height: Height,
    pub(crate) block_hash: B256,
    /// The hash of `state`.
    pub(crate) checksum: B256,
    /// The old genesis, with the last block's time, accounts, rules and lists.
    pub(crate) state: Genesis,
}

impl StateFile {
    pub(crate) fn new(found: CertifiedState) -> Self {
        let CertifiedState { height, block_hash, state, .. } = found;
        Self { synod_state: VERSION, height, block_hash: block_hash.0, checksum: state.hash(), state }
    }

    /// The file's text. It is indented more than a genesis, so the genesis fits into the same limit.
    ///
    /// # Errors
    /// When no node would read so large a genesis.
    pub(crate) fn text(&self) -> Outcome<String> {
        let text = serde_json::to_string_pretty(self).expect("a state always serializes") + "\n";
        if text.len() <= GENESIS_LIMIT {
            return Ok(text);
        }
        let message = format!(
            "the state takes {} MiB, and a genesis at most {}",
            text.len().div_ceil(1 << 20),
            GENESIS_LIMIT >> 20
        );
        Err(Failure::failed("too_large", message)
            .hint("`synod validator balances` carries over the money alone"))
    }

    /// Whether this is such a file. A pipe is not looked at, since it can be read only once.
    pub(super) fn is_at(path: &Path) -> bool {
        path.is_file()
            && files::read_text(path, GENESIS_LIMIT).is_ok_and(|text| text.contains("\"synod_state\""))
    }

    /// Reads and checks the file.
    pub(super) fn read(path: &Path) -> Outcome<Self> {
        let refused = |problem: &dyn std::fmt::Display| {
            Failure::usage("bad_state", format!("{} is not a network's state: {problem}", path.display()))
                .hint("`synod validator state FOLDER --out FILE` writes one; a list of balances goes with --alloc-file")
        };
        let text = files::read_text(path, GENESIS_LIMIT)?;
        let file: Self = serde_json::from_str(&files::json(&text)).map_err(|error| refused(&error))?;
        if file.synod_state != VERSION {
            return Err(refused(&"a later release wrote it"));
        }
        if file.state.hash() != file.checksum {
            return Err(refused(&"it does not match its checksum, so it was edited or damaged"));
        }
        Ok(file)
    }

    /// What no new network can take over.
    pub(crate) fn warning(&self) -> String {
        format!(
            "the new network has another chain id, and its heights begin again at 0: check contracts that have stored a \
             block number (the last was {}) or the old id {}, as tokens with permits do",
            self.height, self.state.chain_id
        )
    }

    /// Puts the state into a new genesis, whose own balances are added. Returns the warnings.
    ///
    /// # Errors
    /// When the new network has the old chain id.
    pub(super) fn apply(self, genesis: &mut Genesis) -> Outcome<Vec<String>> {
        let mut warnings = vec![self.warning()];
        let mut state = self.state;
        if genesis.chain_id == state.chain_id {
            let message = "--chain-id is the old network's, so transactions that were signed for it could run here, too";
            return Err(
                Failure::usage("same_chain_id", message).hint("choose another one, or leave --chain-id out")
            );
        }
        if state.consortium.free && state.consortium.senders == Who::All {
            state.consortium.free = false;
            warnings.push(
                "the new network has fees: only a test network is free without listed senders".to_owned(),
            );
        }
        for (address, added) in &genesis.alloc {
            let balance = state.alloc.entry(*address).or_default();
            *balance = balance.saturating_add(*added);
        }
        let Genesis { chain_id, salt, time, ordering, members, pow, testnet, .. } = genesis.clone();
        // Contracts rely on a time that never goes back.
        *genesis =
            Genesis { chain_id, salt, time: time.max(state.time), ordering, members, pow, testnet, ..state };
        Ok(warnings)
    }
}
