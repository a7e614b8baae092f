//! Builds payloads from pending transactions, validates proposed payloads before a vote, and decodes decided
//! payloads. The whole-node simulation runs the same code.

pub(in crate::driver) mod checked;
pub(super) mod footprint;

use synod_consensus_core::committee::{InvalidPayload, Payload};
use synod_ledger::execution::Proposal;
use synod_pool::{BlockCapacity, Verdicts};
use synod_types::codec;
use synod_types::genesis::Limits;
use synod_types::transaction::Chain;
use synod_types::{Address, Payload as Decoded, Transaction, UnixMillis, VerifiedTransaction};

/// The bytes reserved for a payload's fixed fields: a timestamp, two addresses and the transaction count.
const FRAME: usize = 64;

/// Validates a payload before a member votes for it, and returns its content.
///
/// # Errors
/// Fails if the payload does not decode, does not fit into a block, or contains an invalid signature.
pub fn check_payload(
    payload: &Payload,
    limits: &Limits,
    verify: impl FnOnce(Vec<Transaction>) -> Verdicts,
) -> Result<Proposal, InvalidPayload> {
    let bytes = payload.bytes();
    if bytes.len() > limits.block_bytes as usize + 1024 {
        return Err(InvalidPayload::TooLong(bytes.len()));
    }
    let decoded = Decoded::from_bytes(bytes).map_err(InvalidPayload::Malformed)?;
    let count = decoded.transactions.len();
    if count > limits.block_transactions as usize {
        return Err(InvalidPayload::TooManyTransactions(count));
    }
    verify_into_proposal(decoded, verify)
}

/// Replaces the verification result of each transaction whose type the chain does not accept with an error.
pub(super) fn reject_disabled_types(chain: &Chain, verdicts: Verdicts) -> Verdicts {
    let taken = |verified| chain.takes(&verified).map(|()| verified);
    verdicts.into_iter().map(|verdict| verdict.and_then(taken)).collect()
}

fn verify_into_proposal(
    Decoded { time, proposer, fee_recipient, transactions }: Decoded,
    verify: impl FnOnce(Vec<Transaction>) -> Verdicts,
) -> Result<Proposal, InvalidPayload> {
    let verdicts = verify(transactions).into_iter().enumerate();
    let valid = verdicts
        .map(|(index, verdict)| verdict.map_err(|error| InvalidPayload::Transaction { index, error }));
    Ok(Proposal { time, proposer, fee_recipient, transactions: valid.collect::<Result<_, _>>()? })
}

/// Raises a block proposal's timestamp to its parent's timestamp, if it is earlier.
pub(super) fn clamp_time_to_parent(parent: UnixMillis, content: Proposal) -> Proposal {
    Proposal { time: content.time.max(parent), ..content }
}

/// Decodes a decided payload into a block proposal. An empty payload becomes an empty block with its parent's
/// time.
///
/// # Errors
/// Fails if the payload is invalid. Members validate payloads before voting, so this means that more members
/// are faulty than the committee tolerates.
pub fn proposal_of(
    body: &[u8],
    parent: UnixMillis,
    verify: impl FnOnce(Vec<Transaction>) -> Verdicts,
) -> Result<Proposal, InvalidPayload> {
    if body.is_empty() {
        let nobody = Address::ZERO;
        let proposer = nobody;
        let fee_recipient = nobody;
        return Ok(Proposal { time: parent, proposer, fee_recipient, transactions: Vec::new() });
    }
    let payload = Decoded::from_bytes(body).map_err(InvalidPayload::Unreadable)?;
    Ok(clamp_time_to_parent(parent, verify_into_proposal(payload, verify)?))
}

/// Returns the capacity for transactions in a payload with these limits. `whole` is the capacity of an empty
/// block.
pub fn payload_room(whole: BlockCapacity, max_bytes: usize, max_transactions: usize) -> BlockCapacity {
    BlockCapacity {
        bytes: whole.bytes.min(max_bytes.saturating_sub(FRAME)),
        transactions: whole.transactions.min(max_transactions),
        ..whole
    }
}

/// Encodes the selected transactions as a payload.
pub fn payload_of(
    time: UnixMillis,
    proposer: Address,
    fee_recipient: Address,
    selected: &[VerifiedTransaction],
) -> Option<Payload> {
    let transactions: Vec<&Transaction> = selected.iter().map(VerifiedTransaction::transaction).collect();
    let length: usize = transactions.iter().map(|transaction| transaction.encoded_length()).sum();
    let mut bytes = Vec::with_capacity(FRAME + length);
    codec::encode_into(&mut bytes, &BorrowedPayload { time, proposer, fee_recipient, transactions });
    Payload::new(bytes.into()).ok()
}

/// A payload that borrows its transactions. Its encoding equals that of [`synod_types::Payload`].
#[derive(serde::Serialize)]
struct BorrowedPayload<'a> {
    time: UnixMillis,
    #[serde(with = "codec::fixed")]
    proposer: Address,
    #[serde(with = "codec::fixed")]
    fee_recipient: Address,
    transactions: Vec<&'a Transaction>,
}

#[cfg(test)]
mod tests {
    use synod_pool::fixture::{Terms, verified};

    use super::*;

    #[test]
    fn a_built_payload_has_the_canonical_encoding() {
        let selected = [0, 1].map(|nonce| verified(&Terms { nonce, ..Terms::default() }));
        let expected = Decoded {
            time: UnixMillis(7),
            proposer: Address::repeat_byte(1),
            fee_recipient: Address::repeat_byte(2),
            transactions: selected.iter().map(|verified| verified.transaction().clone()).collect(),
        };
        let built = payload_of(expected.time, expected.proposer, expected.fee_recipient, &selected);
        assert_eq!(built.expect("the payload is small").bytes().to_vec(), codec::encode(&expected));
    }
}
