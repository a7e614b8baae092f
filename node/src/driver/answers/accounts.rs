//! Reads an account, or proves it against the state of the chain tip.

use std::time::{Duration, Instant};

use crossbeam_channel::bounded;
use synod_api::types::{AccountView, ApiError, BlockReference, ErrorCode, ProofView};
use synod_consensus_core::committee::Certificate;
use synod_ledger::AccountProof;
use synod_ledger::state::StateRead;
use synod_types::{Address, Epoch, codec};

use super::backend::NodeBackend;
use super::errors;
use crate::rpc::backend::{AccountApi, CommitteeApi};

/// How long an RPC request waits for the ledger's thread, or for a block's certificate.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The delay before retrying an account proof when the tip block has no finality certificate.
const PROOF_RETRY_DELAY: Duration = Duration::from_millis(10);

impl AccountApi for NodeBackend {
    fn account(&self, address: Address, at: Option<BlockReference>) -> Result<AccountView, ApiError> {
        let block = self.resolve_block(at.unwrap_or(BlockReference::Latest))?;
        let view = self.chain.reader().view_at(block.0).map_err(errors::no_state)?;
        // States are read by height, so a reverted block would otherwise be reported with the balance of
        // another branch.
        if !self.chain.is_on_best_chain(block.0, block.1) {
            return Err(errors::not_on_best_chain(block.1));
        }
        let account = view.account(&address);
        let immature = self.immature_rewards(&view, block.0, address);
        let pool = self.intake.pool.lock();
        Ok(AccountView {
            address,
            nonce: account.nonce,
            balance: account.balance,
            immature,
            pending_nonce: pool.next_nonce(address).unwrap_or(account.nonce).max(account.nonce),
            pending_out: pool.outgoing(address),
            pending_in: pool.incoming(address),
            code_hash: account.code_hash.map(|hash| *hash),
            height: block.0,
            block_hash: block.1,
        })
    }

    fn proof(&self, address: Address, with_epochs: bool) -> Result<ProofView, ApiError> {
        let (proof, certificate) = self.certified_proof(address)?;
        let epochs = match &certificate {
            Some(certificate) if with_epochs => {
                self.epoch_ends(Epoch(0)..certificate.statement.position.epoch)?
            }
            _ => Vec::new(),
        };
        let is_absent = proof.account.is_empty();
        Ok(ProofView {
            address,
            account: (!is_absent).then(|| codec::encode(&proof.account).into()),
            proof: proof.proof.to_bytes().into(),
            state_root: proof.commitment.state_root,
            block_hash: proof.header.hash(),
            height: proof.commitment.height,
            header: proof.header.to_bytes().into(),
            commitment: codec::encode(&proof.commitment).into(),
            certificate: certificate.map(|certificate| certificate.to_bytes().into()),
            epochs,
        })
    }
}

impl NodeBackend {
    /// Returns an account proof at the chain tip, with the tip's finality certificate. Under EPaxos, only
    /// some blocks have their own certificate, so the proof is retried at later tips until a timeout.
    fn certified_proof(&self, address: Address) -> Result<(AccountProof, Option<Certificate>), ApiError> {
        let busy = || ApiError::new(ErrorCode::Busy, "the ledger is busy").hint("try again in a few seconds");
        let begun = Instant::now();
        loop {
            let (reply, answer) = bounded(1);
            if !(self.prove)(address, reply) {
                return Err(busy());
            }
            let proof = answer.recv_timeout(TIMEOUT).map_err(|_| busy())?;
            let Some(rpc_backend) = self.rpc_backend.committee() else { return Ok((proof, None)) };
            let certificate = rpc_backend.wait_for_certificate(proof.commitment.height, TIMEOUT);
            if certificate.is_some() || begun.elapsed() >= TIMEOUT {
                return Ok((proof, certificate));
            }
            std::thread::sleep(PROOF_RETRY_DELAY);
        }
    }
}
