//! Payloads: checks one before a vote, reads a decided one, and makes a new one from waiting transactions.
//! The whole-node simulation runs the same code.

pub(in crate::driver) mod checked;
pub(super) mod footprint;

use synod_consensus_core::committee::Payload;
use synod_ledger::execution::Proposal;
use synod_types::codec::{self, BLOCK_LIMIT, DecodeError};
use synod_types::genesis::Limits;
use synod_types::transaction::{Chain, TransactionError};
use synod_types::{Address, Payload as Decoded, Transaction, UnixMillis, VerifiedTransaction};

use crate::mempool::{BlockRoom, Verdicts};

/// The bytes of a payload without its transactions: a time, two addresses, a count.
const FRAME: usize = 64;

/// Why a payload is invalid.
#[derive(Debug, thiserror::Error)]
pub(super) enum PayloadError {
    #[error("{0} bytes are more than a block has room for")]
    TooLong(usize),
    #[error("{0} transactions are more than a block has room for")]
    TooManyTransactions(usize),
    /// A proposed payload does not decode.
    #[error("it does not decode: {0}")]
    Malformed(DecodeError),
    /// A decided payload does not decode.
    #[error(transparent)]
    Unreadable(DecodeError),
    #[error("transaction {index}: {error}")]
    Transaction { index: usize, error: TransactionError },
}

/// Whether a member may vote for a payload: it decodes, fits into a block, and all signatures are valid.
/// Returns its content.
///
/// # Errors
/// The problem with the payload.
pub fn check_payload(
    payload: &Payload,
    limits: &Limits,
    verify: impl FnOnce(Vec<Transaction>) -> Verdicts,
) -> Result<Proposal, String> {
    checked_content(payload, limits, verify).map_err(|error| error.to_string())
}

/// The verdicts on signatures, with an error for each transaction of a kind that the epoch does not take.
pub(super) fn of_kinds(chain: &Chain, verdicts: Verdicts) -> Verdicts {
    let taken = |verified| chain.takes(&verified).map(|()| verified);
    verdicts.into_iter().map(|verdict| verdict.and_then(taken)).collect()
}

fn checked_content(
    payload: &Payload,
    limits: &Limits,
    verify: impl FnOnce(Vec<Transaction>) -> Verdicts,
) -> Result<Proposal, PayloadError> {
    let bytes = payload.bytes();
    if bytes.len() > limits.block_bytes as usize + 1024 {
        return Err(PayloadError::TooLong(bytes.len()));
    }
    let decoded: Decoded = codec::decode::<_, BLOCK_LIMIT>(bytes).map_err(PayloadError::Malformed)?;
    let count = decoded.transactions.len();
    if count > limits.block_transactions as usize {
        return Err(PayloadError::TooManyTransactions(count));
    }
    content_of(decoded, verify)
}

fn content_of(
    Decoded { time, proposer, fee_recipient, transactions }: Decoded,
    verify: impl FnOnce(Vec<Transaction>) -> Verdicts,
) -> Result<Proposal, PayloadError> {
    let verdicts = verify(transactions).into_iter().enumerate();
    let valid =
        verdicts.map(|(index, verdict)| verdict.map_err(|error| PayloadError::Transaction { index, error }));
    Ok(Proposal { time, proposer, fee_recipient, transactions: valid.collect::<Result<_, _>>()? })
}

/// A payload's content as the proposal for a block, whose time is never before its parent's.
pub(super) fn after(parent: UnixMillis, content: Proposal) -> Proposal {
    Proposal { time: content.time.max(parent), ..content }
}

/// The proposal in a decided payload. An empty payload becomes an empty block with its parent's time.
///
/// # Errors
/// Every member checked the payload before it voted. If it cannot be read, more members lie than the
/// committee tolerates.
pub fn proposal_of(
    body: &[u8],
    parent: UnixMillis,
    verify: impl FnOnce(Vec<Transaction>) -> Verdicts,
) -> Result<Proposal, String> {
    read_decided(body, parent, verify).map_err(|error| error.to_string())
}

/// [`proposal_of`], with the error as a type.
pub(super) fn read_decided(
    body: &[u8],
    parent: UnixMillis,
    verify: impl FnOnce(Vec<Transaction>) -> Verdicts,
) -> Result<Proposal, PayloadError> {
    if body.is_empty() {
        let nobody = Address::ZERO;
        let proposer = nobody;
        let fee_recipient = nobody;
        return Ok(Proposal { time: parent, proposer, fee_recipient, transactions: Vec::new() });
    }
    let payload: Decoded = codec::decode::<_, BLOCK_LIMIT>(body).map_err(PayloadError::Unreadable)?;
    Ok(after(parent, content_of(payload, verify)?))
}

/// The room for transactions in a payload of at most this many bytes and transactions. `whole` is a block's
/// room.
pub fn payload_room(whole: BlockRoom, max_bytes: usize, max_transactions: usize) -> BlockRoom {
    BlockRoom {
        bytes: whole.bytes.min(max_bytes.saturating_sub(FRAME)),
        transactions: whole.transactions.min(max_transactions),
        ..whole
    }
}

/// The payload of these transactions.
pub fn payload_of(
    time: UnixMillis,
    proposer: Address,
    fee_recipient: Address,
    selected: &[VerifiedTransaction],
) -> Option<Payload> {
    let transactions = selected.iter().map(|one| one.transaction().clone()).collect();
    let payload = Decoded { time, proposer, fee_recipient, transactions };
    Payload::new(codec::encode(&payload).into()).ok()
}
