//! Defines the file that `synod validator state` exports, and imports that file into a new genesis.

use std::path::Path;

use serde::{Deserialize, Serialize};
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_files::read;
use synod_node::home::GENESIS_LIMIT;
use synod_node::inspect::CertifiedState;
use synod_types::rules::Who;
use synod_types::{B256, Genesis, Height};

const VERSION: u32 = 1;

/// A network's last certified state, exported so that a new network can start from it.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct StateFile {
    /// The version of the state file format.
    synod_state: u32,
    pub(crate) height: Height,
    pub(crate) block_hash: B256,
    /// The hash of `state`, which detects edits and corruption.
    pub(crate) checksum: B256,
    /// The old network's genesis, updated with the time, accounts, rules and allowlists of its last block.
    pub(crate) state: Genesis,
}

impl StateFile {
    pub(crate) fn new(found: CertifiedState) -> Self {
        let CertifiedState { height, block_hash, state, .. } = found;
        Self { synod_state: VERSION, height, block_hash: block_hash.0, checksum: state.hash(), state }
    }

    /// Serialises the exported state as JSON, and checks it against the size limit for a genesis file. A
    /// genesis built from this state has less indentation, so it will also fit the limit.
    ///
    /// # Errors
    /// Fails if the text exceeds the genesis size limit.
    pub(crate) fn to_json(&self) -> Outcome<String> {
        let text = serde_json::to_string_pretty(self).expect("a state always serializes") + "\n";
        if text.len() <= GENESIS_LIMIT {
            return Ok(text);
        }
        let message = format!(
            "the state takes {} MiB, but a genesis is limited to {} MiB",
            text.len().div_ceil(1 << 20),
            GENESIS_LIMIT >> 20
        );
        Err(Failure::failed(codes::TOO_LARGE, message)
            .hint("use `synod validator balances` to export only the balances"))
    }

    /// Returns true if `path` is an exported state file. Pipes are not inspected, because they can be read
    /// only once.
    pub(crate) fn is_state_file(path: &Path) -> bool {
        path.is_file()
            && read::read_text(path, GENESIS_LIMIT).is_ok_and(|text| text.contains("\"synod_state\""))
    }

    /// Reads a state file, and verifies its version and checksum.
    pub(crate) fn read(path: &Path) -> Outcome<Self> {
        let refused = |problem: &dyn std::fmt::Display| {
            Failure::usage(
                codes::BAD_STATE,
                format!("{} is not a network's state: {problem}", path.display()),
            )
            .hint(
                "create a state file with `synod validator state FOLDER --out FILE`; for a list of \
                     balances, use --alloc-file",
            )
        };
        let text = read::read_text(path, GENESIS_LIMIT)?;
        let file: Self = serde_json::from_str(&read::json(&text)).map_err(|error| refused(&error))?;
        if file.synod_state != VERSION {
            return Err(refused(&"it was written by a later release"));
        }
        if file.state.hash() != file.checksum {
            return Err(refused(&"it does not match its checksum, so it was edited or damaged"));
        }
        Ok(file)
    }

    /// Returns a warning that the chain id and block heights do not carry over to the new network.
    pub(crate) fn warning(&self) -> String {
        format!(
            "the new network has another chain id, and its heights begin again at 0: check contracts that have stored a \
             block number (the last was {}) or the old id {}, as tokens with permits do",
            self.height, self.state.chain_id
        )
    }

    /// Merges the exported state into a new genesis, and returns warnings for the operator. Balances already
    /// in `genesis` are added to the exported ones. The new network has payment names even if the old one had none.
    ///
    /// # Errors
    /// Fails if the new network reuses the old chain id.
    pub(crate) fn merge_into_genesis(self, genesis: &mut Genesis) -> Outcome<Vec<String>> {
        let mut warnings = vec![self.warning()];
        let mut state = self.state;
        if genesis.chain_id == state.chain_id {
            let message = "--chain-id is the old network's, so transactions signed for that network could be \
                 replayed here";
            return Err(Failure::usage(codes::SAME_CHAIN_ID, message)
                .hint("choose a different chain id, or omit --chain-id"));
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
        let Genesis { chain_id, salt, time, ordering, members, pow, testnet, payment_names, .. } =
            genesis.clone();
        // Contracts rely on block time never going backwards.
        *genesis = Genesis {
            chain_id,
            salt,
            time: time.max(state.time),
            ordering,
            members,
            pow,
            testnet,
            payment_names,
            ..state
        };
        Ok(warnings)
    }
}
