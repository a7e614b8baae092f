//! `eth_sendRawTransaction`, and the methods that this node refuses.

use synod_types::Transaction;
use synod_types::codec::TRANSACTION_LIMIT;
use synod_types::ethereum::{EthereumError, EthereumTransaction};
use synod_types::transaction::TransactionError;

use super::{as_tools_know_it, beginning_with};
use crate::rpc::backend::Backend;
use crate::rpc::context::{Answer, Call, json};
use crate::rpc::types::{ErrorCode, Refusal, SubmitOutcome};

pub(super) async fn raw_transaction<B: Backend>(mut call: Call<'_, B>) -> Answer {
    let raw = call.arguments.bytes()?;
    let context = call.context()?;
    if raw.len() > TRANSACTION_LIMIT {
        let sentence = format!("a transaction is at most {TRANSACTION_LIMIT} bytes");
        return Err(as_tools_know_it(Refusal::new(ErrorCode::TooLarge, sentence)));
    }
    let signed = EthereumTransaction::from_raw(raw.into());
    let signed = signed.map_err(unreadable)?;
    let (tip, fee) = (signed.request().max_tip, signed.request().max_fee);
    if tip > fee {
        let refusal = Refusal::from(&TransactionError::TipAboveFee { tip, fee });
        return Err(beginning_with("max priority fee per gas higher than max fee per gas", refusal));
    }
    let submitted = context.backend.submit(Transaction::Ethereum(signed)).await.map_err(as_tools_know_it)?;
    // A tool that reuses a nonce signs the same bytes again. The hash would tell it that it has paid once more.
    if submitted.outcome == SubmitOutcome::Included {
        let refusal = Refusal::new(ErrorCode::NonceTooLow, "a block holds this transaction already")
            .hint("to pay once more, sign with the account's next nonce");
        return Err(as_tools_know_it(refusal));
    }
    Ok(json(&submitted.id))
}

/// The refusal for a transaction that this ledger cannot read.
pub(super) fn unreadable(error: EthereumError) -> Refusal {
    let is_of_other_type =
        matches!(error, EthereumError::Blobs | EthereumError::SetCode | EthereumError::UnknownType(_));
    let refusal = Refusal::from(&TransactionError::from(error));
    if is_of_other_type { beginning_with("transaction type not supported", refusal) } else { refusal }
}

/// The node signs nothing, not even on test networks.
pub(super) async fn without_keys<B: Backend>(_: Call<'_, B>) -> Answer {
    let sentence = "this node holds no keys: it takes transactions that a wallet signed";
    Err(Refusal::new(ErrorCode::Unavailable, sentence)
        .hint("sign in MetaMask, with cast --private-key, or with hardhat's `accounts`; then eth_sendRawTransaction"))
}

/// Blob transactions are refused, so blobs have no price.
pub(super) async fn without_blobs<B: Backend>(_: Call<'_, B>) -> Answer {
    Err(Refusal::new(ErrorCode::Unavailable, "this chain keeps no blobs (EIP-4844), so they have no price"))
}

/// The state is no Merkle-Patricia trie.
pub(super) async fn without_proofs<B: Backend>(_: Call<'_, B>) -> Answer {
    let sentence = "this ledger's state tree has another form than Ethereum's, so there is no eth_getProof";
    Err(Refusal::new(ErrorCode::Unavailable, sentence).hint("synod_proof proves a balance"))
}
