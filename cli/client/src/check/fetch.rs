//! Fetches proofs from a node.

use std::ops::Range;

use serde_json::json;
use synod_api::types::{
    BlockReference, BlockTransactions, BlockView, ErrorCode, HeaderView, InclusionView, ProofView,
};
use synod_consensus_core::committee::succession::follow_all;
use synod_consensus_core::committee::{Certificate, Succession};
use synod_types::{Address, Block, Bytes, Commitment, Epoch, Header, Height, Transaction, TransactionId};

use super::proofs::{self, Excerpt, PaymentProof};
use super::{Check, Checked, Fault, missing_proof_failure, refuted, unproven};
use crate::failure::Outcome;
use crate::node::{CallError, Node};

/// The maximum number of end-of-epoch proofs to request in one RPC call. Each proof shows which committee
/// (validator set) took over after an epoch.
const EPOCHS: u64 = 500;
const HEADERS: u64 = 2_000;
/// The maximum number of headers between a block and the certified block that proves it final.
const FARTHEST: u64 = 100_000;

impl Node {
    /// Builds a transaction's inclusion proof in the form that `synod chain verify` checks.
    pub fn payment_proof(&self, id: TransactionId) -> Outcome<PaymentProof> {
        loop {
            match self.assemble_payment_proof(id) {
                Ok(proof) => return Ok(proof),
                Err(fault) => self
                    .handle_failed_verification(fault)?
                    .map_or(Ok(()), |reason| Err(missing_proof_failure(&reason)))?,
            }
        }
    }

    fn assemble_payment_proof(&self, id: TransactionId) -> Result<PaymentProof, Fault> {
        let view = self.transaction(id)?;
        let Some((height, index)) = view.height.zip(view.index) else {
            // The node says why the transaction is pending, or that it may be in a pruned block.
            let reason = view.reason.map_or_default(|reason| format!("; the node reports: {reason}"));
            return Err(unproven(&format!("no block of this node has the transaction{reason}")));
        };
        let inclusion = self.fetch_inclusion_proof(height, &[index])?;
        let Excerpt { header, entries, .. } = proofs::inclusion(&inclusion).map_err(refuted)?;
        if !entries.iter().map(|entry| entry.receipt.transaction).eq([id]) {
            return Err(refuted("it is about another transaction"));
        }
        let mut headers = Vec::new();
        let mut ends = Vec::new();
        if self.verifies_responses() {
            let certificate = decode_certificate(inclusion.certificate.as_ref())?;
            headers = self.verify_certified_header(&header, height, &certificate)?.value;
            let epoch = certificate.statement.position.epoch;
            while (ends.len() as u64) < epoch.0 {
                ends.extend(self.fetch_epoch_end_proofs(Epoch(ends.len() as u64)..epoch)?);
            }
            let first = self.committee(Epoch(0))?;
            follow_all(first.genesis(), first.record().clone(), &ends).map_err(refuted)?;
        }
        Ok(PaymentProof {
            inclusion,
            headers,
            epochs: ends.iter().map(|end| end.to_bytes().into()).collect(),
        })
    }

    /// Fetches and verifies the transactions at `indexes` in a certified block. Transactions that the node's
    /// proof omits are missing from the result.
    pub(super) fn fetch_verified_excerpt(
        &self,
        height: Height,
        indexes: &[u32],
    ) -> Result<Checked<Excerpt>, Fault> {
        let view = match self.fetch_inclusion_proof(height, indexes) {
            Err(Fault::Call(error)) if error.is_too_large() && indexes.len() > 1 => {
                let (first, second) = indexes.split_at(indexes.len() / 2);
                let mut both = self.fetch_verified_excerpt(height, first)?;
                both.value.entries.extend(self.fetch_verified_excerpt(height, second)?.value.entries);
                return Ok(both);
            }
            Err(Fault::Call(error)) => return Err(error.into()),
            view => view?,
        };
        let value = proofs::inclusion(&view).map_err(refuted)?;
        if value.commitment.height != height {
            return Err(refuted(format!("it is not about block {height}")));
        }
        let check = self
            .verify_certified_header(&value.header, height, &decode_certificate(view.certificate.as_ref())?)?
            .check;
        Ok(Checked { value, check })
    }

    /// Proves that a block is final.
    pub(super) fn prove_finality(&self, block: &Block) -> Result<Check, Fault> {
        let certificate = decode_certificate(self.covering_certificate(block.height())?.as_ref())?;
        Ok(self.verify_certified_header(&block.header, block.height(), &certificate)?.check)
    }

    /// Checks that a finality certificate is valid for this block or for one of its descendants. Returns the
    /// headers that link the block to the certified block.
    pub(super) fn verify_certified_header(
        &self,
        header: &Header,
        height: Height,
        certificate: &Certificate,
    ) -> Result<Checked<Vec<Bytes>>, Fault> {
        let check = self.verify_certificate(certificate)?;
        let distance = certificate.statement.height.0.saturating_sub(height.0);
        let mut headers = Vec::new();
        for done in (0..distance).step_by(HEADERS as usize) {
            let count = HEADERS.min(distance - done);
            let page: Vec<Bytes> = self.call("synod_headers", json!([height.0 + 1 + done, count]))?;
            if page.len() as u64 != count || distance > FARTHEST {
                return Err(unproven("the node has no certificate near the block"));
            }
            headers.extend(page);
        }
        proofs::verify_header_chain(header, &headers, certificate).map_err(refuted)?;
        Ok(Checked { value: headers, check })
    }

    /// Fetches the proofs of which committee (validator set) took over at the end of each epoch in `epochs`.
    /// The result may cover only the start of the range, but is never empty.
    pub(super) fn fetch_epoch_end_proofs(&self, epochs: Range<Epoch>) -> Result<Vec<Succession>, Fault> {
        let count = EPOCHS.min(epochs.end.0 - epochs.start.0);
        let all: Vec<Bytes> = self.call("synod_epochs", json!([epochs.start.0, count]))?;
        let mut ends: Vec<_> = all
            .iter()
            .map(|bytes| Succession::from_bytes(bytes).map_err(refuted))
            .collect::<Result<_, _>>()?;
        ends.retain(|end| epochs.contains(&end.commitment.position.epoch));
        if ends.first().is_none_or(|end| end.commitment.position.epoch != epochs.start) {
            return Err(Fault::Unproven(format!("the node lacks the end of epoch {}", epochs.start)));
        }
        Ok(ends)
    }

    pub(super) fn account_proof(&self, address: Address) -> Result<ProofView, CallError> {
        self.call("synod_proof", json!([address, false]))
    }

    fn fetch_inclusion_proof(&self, height: Height, indexes: &[u32]) -> Result<InclusionView, Fault> {
        self.call("synod_inclusion", json!([height, indexes])).map_err(|error| match &error {
            CallError::Refused(refusal) if refusal.code == ErrorCode::MethodNotFound => error.into(),
            _ => Fault::Call(error),
        })
    }

    fn covering_certificate(&self, height: Height) -> Result<Option<Bytes>, CallError> {
        match self.certificate(Some(BlockReference::Height(height))) {
            Err(CallError::Refused(_)) => Ok(None),
            view => Ok(Some(view?.certificate)),
        }
    }
}

pub(super) fn decode_certificate(bytes: Option<&Bytes>) -> Result<Certificate, Fault> {
    Certificate::from_bytes(bytes.ok_or_else(|| unproven("the block is not certified yet"))?).map_err(refuted)
}

/// Rebuilds a block from an RPC response with full transactions, and checks the body against the header.
pub(super) fn block_from_view(view: &BlockView) -> Result<Block, Fault> {
    let HeaderView { version, parent, commitment, time, bits, nonce, .. } = view.header.clone();
    let reported = &view.commitment;
    let whole = if let BlockTransactions::Full(whole) = &view.transactions { &whole[..] } else { &[] };
    let block = Block {
        header: Header { version, parent, commitment, time, bits, nonce },
        commitment: Commitment {
            height: view.height,
            format: reported.format,
            position: reported.position,
            millis: reported.millis,
            transactions_root: reported.transactions_root,
            state_root: reported.state_root,
            receipts_root: reported.receipts_root,
            logs_bloom: reported.logs_bloom,
            gas_used: reported.gas_used,
            gas_limit: reported.gas_limit,
            base_fee: reported.base_fee,
            proposer: reported.proposer,
            fee_recipient: reported.fee_recipient,
            next_committee: reported.next_committee,
            extra_nonce: reported.extra_nonce,
        },
        transactions: whole
            .iter()
            .map(|transaction| Transaction::from_bytes(&transaction.raw).map_err(refuted))
            .collect::<Result<_, _>>()?,
    };
    block.check_body().map_err(|error| Fault::Refuted(format!("in its block {}, {error}", view.height)))?;
    Ok(block)
}
