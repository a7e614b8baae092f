//! Guards and performs the operations of [`crate::test_controls`].

use synod_types::{B256, Bytes, Genesis, Transaction, VerifiedTransaction};

use super::backend::NodeBackend;
use crate::config::Config;
use crate::rpc::types::{ErrorCode, Refusal};
use crate::serving::authorization::constant_time_eq;
use crate::test_controls::{
    GivenBlocks, LATEST_SECONDS, MAX_BLOCKS, Operation, SECRET_FILE, decode_transaction, unavailable_error,
};
use crate::{faults, files, test_time};

const SECRET_FILE_BYTES: usize = 128;

/// The secret of a node that accepts the operations.
#[derive(Clone, Copy)]
pub(in crate::driver) struct Secret(B256);

impl Secret {
    /// Reads the secret, or returns `None` if this node must not accept the operations.
    pub(in crate::driver) fn load(config: &Config, genesis: &Genesis) -> Option<Self> {
        // On any other node, whoever obtains the file could end time locks and keep transactions out of blocks.
        if !faults::are_possible(config, genesis) || !genesis.ordering.has_committee() {
            return None;
        }
        let text = files::read_text(&config.folder.join(SECRET_FILE), SECRET_FILE_BYTES).ok()?;
        text.trim().parse().ok().map(Self)
    }

    /// Rejects a request that presents another secret.
    fn check(self, presented: B256) -> Result<(), Refusal> {
        if constant_time_eq(&self.0, &presented) {
            return Ok(());
        }
        Err(Refusal::new(ErrorCode::Unavailable, "the secret of the test controls is wrong")
            .hint("call the evm_*, hardhat_* and anvil_* methods of the network's gateway instead"))
    }
}

impl NodeBackend {
    pub(super) fn perform_test_operation(&self, secret: B256, operation: Operation) -> Result<(), Refusal> {
        self.test_secret.ok_or_else(unavailable_error)?.check(secret)?;
        match operation {
            Operation::SetClock { ahead_ms } => {
                let (machine_time, _) = self.clock.wall_and_test_offset();
                check_time(machine_time.0.saturating_add(ahead_ms))?;
                test_time::raise_offset(ahead_ms);
                Ok(())
            }
            Operation::Propose(blocks) => self.accept_given_blocks(blocks),
        }
    }

    fn accept_given_blocks(&self, mut blocks: GivenBlocks) -> Result<(), Refusal> {
        // Two empty payloads with the same time would have the same digest.
        if !(1..=MAX_BLOCKS).contains(&blocks.count) || blocks.interval_ms == 0 {
            let message = format!("the count must be from 1 to {MAX_BLOCKS}, and the interval at least 1 ms");
            return Err(Refusal::new(ErrorCode::Malformed, message));
        }
        check_time(blocks.time_at(blocks.last_height()).0)?;
        let transactions = self.verify_given_transactions(std::mem::take(&mut blocks.transactions))?;
        let demand = &self.intake.demand;
        if !blocks.standby || demand.has_one_proposer() {
            demand.given.replace(blocks, transactions, self.clock.now());
            demand.report();
        }
        Ok(())
    }

    /// Applies the checks that the other members apply to a payload. They would treat the proposer of an invalid
    /// payload as faulty.
    fn verify_given_transactions(&self, raw: Vec<Bytes>) -> Result<Vec<VerifiedTransaction>, Refusal> {
        let decode = |raw| decode_transaction(raw).map(Transaction::Ethereum);
        let transactions = raw.into_iter().map(decode).collect::<Result<Vec<_>, _>>()?;
        let rules = self.intake.pool.rules();
        let bytes: usize = transactions.iter().map(Transaction::encoded_length).sum();
        let limits = &rules.limits;
        if bytes > limits.block_bytes as usize || transactions.len() > limits.block_transactions as usize {
            return Err(Refusal::new(ErrorCode::TooLarge, "the transactions do not fit into one block"));
        }
        let mut verified = Vec::new();
        for verdict in self.intake.signatures.verify(transactions) {
            let transaction = verdict.map_err(|error| Refusal::from(&error))?;
            rules.chain().takes(&transaction).map_err(|error| Refusal::from(&error))?;
            verified.push(transaction);
        }
        Ok(verified)
    }
}

fn check_time(time_ms: u64) -> Result<(), Refusal> {
    if time_ms / 1_000 > LATEST_SECONDS {
        return Err(Refusal::new(ErrorCode::Malformed, "the time must be before February 2106"));
    }
    Ok(())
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
