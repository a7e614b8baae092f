//! Decides whether this node accepts the operations of [`crate::test_network::controls`], and from whom.

use synod_api::types::{ApiError, ErrorCode};
use synod_files::read;
use synod_types::{B256, Genesis};

use crate::config::Config;
use crate::serving::authorization::constant_time_eq;
use crate::test_network::controls::SECRET_FILE;
use crate::test_network::permit::LoopbackPermit;

const SECRET_FILE_BYTES: usize = 128;

/// The secret of a node that accepts the operations.
#[derive(Clone, Copy)]
pub(in crate::driver) struct Secret(B256, LoopbackPermit);

impl Secret {
    /// Reads the secret, or returns `None` if this node must not accept the operations.
    pub(in crate::driver) fn load(config: &Config, genesis: &Genesis) -> Option<Self> {
        // On any other node, whoever obtains the file could end time locks and keep transactions out of blocks.
        let permit = config.loopback_permit(genesis)?;
        if !genesis.ordering.has_committee() {
            return None;
        }
        let text = read::read_text(&config.folder.join(SECRET_FILE), SECRET_FILE_BYTES).ok()?;
        text.trim().parse().ok().map(|secret| Self(secret, permit))
    }

    /// Rejects a request that presents another secret.
    pub(super) fn check(self, presented: B256) -> Result<LoopbackPermit, ApiError> {
        if constant_time_eq(&self.0, &presented) {
            return Ok(self.1);
        }
        Err(ApiError::new(ErrorCode::Unavailable, "the secret of the test controls is wrong")
            .hint("call the evm_*, hardhat_* and anvil_* methods of the network's gateway instead"))
    }
}

#[cfg(test)]
mod tests {
    use synod_types::genesis::Ordering;

    use super::*;

    #[test]
    fn only_a_member_of_a_test_network_on_loopback_loads_its_secret() {
        let folder = tempfile::tempdir().expect("a folder");
        let config = Config { folder: folder.path().to_owned(), ..Config::default() };
        let genesis = Genesis { testnet: true, ordering: Ordering::Pbft, ..synod_ledger::testing::genesis() };
        assert!(Secret::load(&config, &genesis).is_none(), "there is no file yet");

        let own = B256::repeat_byte(7);
        std::fs::write(folder.path().join(SECRET_FILE), own.to_string()).expect("written");
        let secret = Secret::load(&config, &genesis).expect("all conditions hold");
        assert!(secret.check(own).is_ok());
        assert!(secret.check(B256::ZERO).is_err());

        assert!(Secret::load(&config, &Genesis { testnet: false, ..genesis.clone() }).is_none());
        assert!(Secret::load(&config, &Genesis { ordering: Ordering::Pow, ..genesis.clone() }).is_none());
        let mut exposed = config;
        exposed.rpc.listen = ([0, 0, 0, 0], 8545).into();
        assert!(Secret::load(&exposed, &genesis).is_none());
    }
}
