//! Performs the operations of [`crate::test_network::controls`].

use synod_api::types::{ApiError, ErrorCode};
use synod_types::genesis::Ordering;
use synod_types::{B256, Bytes, Transaction, VerifiedTransaction};

use super::backend::NodeBackend;
use crate::rpc::backend::TestNetworkApi;
use crate::test_network::clock;
use crate::test_network::controls::{GivenBlocks, LATEST_SECONDS, MAX_BLOCKS, Operation, unavailable_error};
use crate::test_network::permit::LoopbackPermit;

impl TestNetworkApi for NodeBackend {
    fn unlocks_test_accounts(&self) -> bool {
        let genesis = self.chain.reader().genesis();
        self.config.unlocks_test_accounts(genesis) && self.intake.pool.rules().ethereum_transactions
    }

    fn has_test_controls(&self) -> bool {
        self.test_secret.is_some()
    }

    fn test_operation(&self, secret: B256, operation: Operation) -> Result<(), ApiError> {
        let permit = self.test_secret.ok_or_else(unavailable_error)?.check(secret)?;
        match operation {
            Operation::SetClock { ahead_ms } => {
                let (machine_time, _) = self.clock.wall_and_test_offset();
                check_time(machine_time.0.saturating_add(ahead_ms))?;
                clock::raise_offset(permit, ahead_ms);
                Ok(())
            }
            Operation::Check(None) => Ok(()),
            Operation::Check(Some(transaction)) => self.check_transaction(*transaction),
            Operation::Propose(blocks) => self.accept_given_blocks(permit, blocks),
        }
    }
}

impl NodeBackend {
    fn check_transaction(&self, transaction: Transaction) -> Result<(), ApiError> {
        let verified =
            transaction.verify(&self.intake.pool.rules().chain()).map_err(|error| ApiError::from(&error))?;
        // The mempool learns of a block slightly after the gateway does, so its own state may lack the sender's funds.
        let view = self.chain.reader().view();
        self.intake.pool.check(&verified, view).map_err(|rejection| ApiError::from(&rejection))
    }

    fn accept_given_blocks(&self, permit: LoopbackPermit, mut blocks: GivenBlocks) -> Result<(), ApiError> {
        // Two empty payloads with the same time would have the same digest.
        if !(1..=MAX_BLOCKS).contains(&blocks.count) || blocks.interval_ms == 0 {
            let message = format!("the count must be from 1 to {MAX_BLOCKS}, and the interval at least 1 ms");
            return Err(ApiError::new(ErrorCode::Malformed, message));
        }
        check_time(blocks.time_at(blocks.last_height()).0)?;
        let transactions = self.verify_given_transactions(std::mem::take(&mut blocks.transactions))?;
        let committee = self.rpc_backend.committee().ok_or_else(unavailable_error)?;
        let epoch = committee.shared_epoch.current();
        let ordering =
            Ordering::from_name(&epoch.committee().record().ordering).ok_or_else(unavailable_error)?;
        self.intake.demand.given.replace(permit, ordering, blocks, transactions, self.clock.now());
        self.intake.demand.report();
        Ok(())
    }

    /// Applies the checks that the other members apply to a payload. They would treat the proposer of an invalid
    /// payload as faulty.
    fn verify_given_transactions(&self, raw: Vec<Bytes>) -> Result<Vec<VerifiedTransaction>, ApiError> {
        let decode = |raw: Bytes| Transaction::from_bytes(&raw).map_err(|error| ApiError::from(&error));
        let transactions = raw.into_iter().map(decode).collect::<Result<Vec<_>, _>>()?;
        let rules = self.intake.pool.rules();
        let bytes: usize = transactions.iter().map(Transaction::encoded_length).sum();
        let limits = &rules.limits;
        if bytes > limits.block_bytes as usize || transactions.len() > limits.block_transactions as usize {
            return Err(ApiError::new(ErrorCode::TooLarge, "the transactions do not fit into one block"));
        }
        let mut verified = Vec::new();
        for verdict in self.intake.signatures.verify(transactions) {
            let transaction = verdict.map_err(|error| ApiError::from(&error))?;
            rules.chain().takes(&transaction).map_err(|error| ApiError::from(&error))?;
            verified.push(transaction);
        }
        Ok(verified)
    }
}

fn check_time(time_ms: u64) -> Result<(), ApiError> {
    if time_ms / 1_000 > LATEST_SECONDS {
        return Err(ApiError::new(ErrorCode::Malformed, "the time must be before February 2106"));
    }
    Ok(())
}
