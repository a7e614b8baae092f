//! Accepts transactions. A node checks each as its mempool would, and the gateway holds it for the next block.

use alloy_primitives::{B256, Bytes};
use serde_json::{Value, json};
use synod_api::types::{ErrorCode, SubmitOutcome, SubmitView, revert_reason};
use synod_node::rpc::ethereum::{Unsigned, as_submission_error, decode_raw_transaction};
use synod_node::test_network::controls::{ChainState, Head};
use synod_types::ethereum::{EthereumRequest, EthereumTransaction};
use synod_types::{Gas, Transaction, TransactionId, VerifiedTransaction};

use crate::request::{Outcome, Request, RpcError, decode, decode_number};
use crate::state::Gateway;

/// The gas limit of a transaction that names none, as on Hardhat Network.
const DEFAULT_GAS: u64 = 30_000_000;
/// The lowest gas limit of a contract call that follows held transactions, whose effects its estimate does not see.
const GAS_BEHIND_HELD: u64 = 1_000_000;
const SIGNED_BYTES: &str = "a signed transaction's bytes: 0x and hex digits";

/// A transaction that the gateway holds.
struct Accepted {
    transaction: VerifiedTransaction,
    /// The held transaction with the same sender and nonce that it has replaced.
    replaced: Option<TransactionId>,
}

impl Gateway {
    /// Handles `eth_sendTransaction`, `eth_sendRawTransaction` and `eth_sendRawTransactionSync`. With automine, the
    /// transaction is in a block when this returns.
    pub(crate) fn send(&mut self, request: &Request<'_>) -> Outcome {
        let is_unsigned = request.method == "eth_sendTransaction";
        let checked = if is_unsigned { self.sign_and_check(request) } else { self.decode_and_check(request) };
        let (transaction, state) = checked?;
        let hash = transaction.id().0;
        let succeeded = self.hold_and_automine(transaction, state).map_err(in_geths_words)?;

        match (request.method.as_str(), succeeded) {
            // A raw transaction gets its hash even if it reverts, as at every real node. viem then awaits the receipt.
            (_, Some(false)) if is_unsigned => Err(self.execution_error(hash)?),
            ("eth_sendRawTransactionSync", Some(_)) => {
                self.members.call("eth_getTransactionReceipt", json!([hash]))
            }
            ("eth_sendRawTransactionSync", None) => {
                let message = "automine is off, so the transaction waits for evm_mine".to_owned();
                Err(RpcError { code: ErrorCode::NotIncluded.number(), message, data: json!(hash) })
            }
            _ => Ok(json!(hash)),
        }
    }

    /// Handles calls of `synod_submit`, and returns their outcomes. With automine, the transactions share blocks.
    pub(crate) fn submit_all(&mut self, requests: &[Request<'_>]) -> Vec<Outcome> {
        let accepted: Vec<_> = requests.iter().map(|request| self.accept_submission(request)).collect();
        // If the committee makes no block, the transactions stay pending, as they would at a node.
        let mined = if self.automine { self.mine_executable().unwrap_or_default() } else { Vec::new() };

        let mut outcomes = Vec::new();
        for (request, accepted) in requests.iter().zip(accepted) {
            outcomes.push(match accepted {
                // A node would tell a repeated submission from a stale nonce, and takes neither into its mempool.
                Err(error) if error.is(ErrorCode::NonceTooLow) => {
                    self.members.call(&request.method, json!(request.params))
                }
                Err(error) => Err(error),
                Ok(accepted) => self.submission_outcome(&accepted, &mined),
            });
        }
        outcomes
    }

    fn accept_submission(&mut self, request: &Request<'_>) -> Outcome<Accepted> {
        let encoded: Bytes = request.parse_param(0, SIGNED_BYTES)?;
        // The node verifies the signature, before the gateway holds the transaction.
        let transaction = Transaction::from_bytes(&encoded)?.accepted_before(self.style.chain.genesis);
        self.check(&transaction)?;
        let is_held = self.held.find(transaction.id().0).is_some();
        let replaced = if is_held { None } else { self.hold(&transaction)? };
        Ok(Accepted { transaction, replaced })
    }

    /// Reports a submission as pending, also if it is among the `mined` ones. Its sender asks for the receipt anyway.
    fn submission_outcome(&mut self, accepted: &Accepted, mined: &[(B256, bool)]) -> Outcome {
        let Accepted { transaction, replaced } = accepted;
        let id = transaction.id();
        let is_held = self.held.find(id.0).is_some();
        let is_mined = mined.iter().any(|(hash, _)| *hash == id.0);
        // A rejection must never be reported for a transaction that has run, so the node has the last word.
        if !is_held && !is_mined && self.members.call("eth_getTransactionReceipt", json!([id.0]))?.is_null() {
            return Err(self.left_out_error(transaction));
        }
        Ok(json!(SubmitView {
            id,
            outcome: SubmitOutcome::Pending,
            height: None,
            depth: None,
            replaced: *replaced,
            reason: is_held.then(|| self.waiting_reason().to_owned()),
        }))
    }

    /// Holds a transaction, and with automine makes its block. Returns whether it has succeeded, or `None` if it waits.
    fn hold_and_automine(
        &mut self,
        transaction: VerifiedTransaction,
        state: ChainState,
    ) -> Outcome<Option<bool>> {
        let nonce = transaction.body().nonce;
        let next = self.held.next_nonce(transaction.sender(), state.nonce);
        if self.automine && nonce > next {
            let message = format!(
                "the next nonce is {next}, and the transaction has {nonce}; transactions cannot be queued while \
                 automine is on"
            );
            return Err(RpcError::new(ErrorCode::NonceTooHigh, message));
        }
        self.hold(&transaction)?;
        if !self.automine {
            return Ok(None);
        }
        let succeeded = self.mine_at_once(&transaction, state.head)?;
        self.expected_state = Some((transaction.sender(), ChainState { nonce: nonce + 1, ..state }));
        Ok(Some(succeeded))
    }

    /// Makes blocks until one has the held `transaction`, and returns whether it has succeeded. The transaction is not
    /// held afterwards, so that it cannot run after its sender has got an error.
    fn mine_at_once(&mut self, transaction: &VerifiedTransaction, head: Head) -> Outcome<bool> {
        let hash = transaction.id().0;
        let mined = self.mine_until_gone(&[hash], head);
        self.held.remove(hash);
        match mined?.into_iter().find(|(included, _)| *included == hash) {
            Some((_, succeeded)) => Ok(succeeded),
            None => Err(self.left_out_error(transaction)),
        }
    }

    /// Rejects a transaction that the next block could not include, apart from a nonce gap.
    pub(crate) fn check(&mut self, transaction: &VerifiedTransaction) -> Outcome<ChainState> {
        let state = self.members.check(transaction)?;
        let max_fee = transaction.body().max_fee;
        let base_fee = state.fees.next_base_fee;
        if max_fee < base_fee {
            let message =
                format!("the next block's base fee is {base_fee} wei, and the transaction pays {max_fee}");
            return Err(RpcError::new(ErrorCode::FeeTooLow, message));
        }
        Ok(state)
    }

    fn hold(&mut self, transaction: &VerifiedTransaction) -> Outcome<Option<TransactionId>> {
        let replaced = self.held.insert(transaction.clone())?;
        self.filters.note_transaction(transaction.id().0, || json!(self.style.pending(transaction)));
        self.notify_subscribers();
        Ok(replaced)
    }

    /// Explains why a block has left out a transaction that had passed the check before.
    fn left_out_error(&mut self, transaction: &VerifiedTransaction) -> RpcError {
        self.check(transaction).err().unwrap_or_else(|| {
            let message = "the committee has left the transaction out of its block; `synod chain rules` shows the \
                           limits and who may send";
            RpcError::new(ErrorCode::NotPermitted, message)
        })
    }

    /// Returns the error of an included transaction that has failed. Hardhat's matchers expect a revert, also for a halt.
    fn execution_error(&mut self, hash: B256) -> Outcome<RpcError> {
        let tracer = json!({ "tracer": "callTracer", "tracerConfig": { "onlyTopCall": true } });
        let call = self.members.call("debug_traceTransaction", json!([hash, tracer]))?;
        let output = decode::<Option<Bytes>>(&call["output"])?.unwrap_or_default();
        let message = match revert_reason(&output) {
            Some(reason) => format!("execution reverted: {reason}"),
            None => call["error"].as_str().unwrap_or("execution reverted").to_owned(),
        };
        Ok(RpcError { code: ErrorCode::Reverted.number(), message, data: json!(output) })
    }

    fn decode_and_check(&mut self, request: &Request<'_>) -> Outcome<(VerifiedTransaction, ChainState)> {
        let signed = decode_raw_transaction(request.parse_param(0, SIGNED_BYTES)?)?;
        self.check_ethereum(signed)
    }

    fn check_ethereum(&mut self, signed: EthereumTransaction) -> Outcome<(VerifiedTransaction, ChainState)> {
        let transaction = Transaction::Ethereum(signed).accepted_before(self.style.chain.genesis);
        let state = self.check(&transaction).map_err(in_geths_words)?;
        Ok((transaction, state))
    }

    /// Signs a transaction of one of Hardhat's accounts, and checks it.
    fn sign_and_check(&mut self, request: &Request<'_>) -> Outcome<(VerifiedTransaction, ChainState)> {
        let expected = "a transaction with the address `from`";
        let unsigned: Unsigned = request.parse_param(0, expected)?;
        let sender = unsigned.sender().ok_or_else(|| request.malformed(0, expected))?;
        let Some(key) = self.keys.iter().find(|key| key.address() == sender).cloned() else {
            let message = "unknown account: the gateway signs only for the accounts of eth_accounts";
            return Err(RpcError::new(ErrorCode::Unavailable, message));
        };
        let fill = |gateway: &mut Self, state: &ChainState| -> Outcome<EthereumRequest> {
            let nonce = unsigned.nonce().unwrap_or_else(|| gateway.held.next_nonce(sender, state.nonce));
            let mut filled = unsigned.clone().into_transaction(gateway.style.chain.id, nonce, &state.fees)?;
            if filled.gas_limit == Gas(0) {
                filled.gas_limit = Gas(gateway.default_gas(request.param(0), !filled.data.is_empty(), state));
            }
            Ok(filled)
        };

        // The check returns the real state, so a wrong guess is noticed, and a right one saves a call to the node.
        if let Some((_, expected)) = self.expected_state.take().filter(|(account, _)| *account == sender) {
            let guess = fill(self, &expected)?;
            if let Ok((transaction, state)) = self.check_ethereum(guess.clone().sign(&key))
                && fill(self, &state)? == guess
            {
                return Ok((transaction, state));
            }
        }
        let state = self.members.chain_state(sender)?;
        let signed = fill(self, &state)?.sign(&key);
        self.check_ethereum(signed)
    }

    /// Chooses a gas limit. An estimate alone would not do, because a transaction that reverts has none.
    fn default_gas(&mut self, call: &Value, has_data: bool, state: &ChainState) -> u64 {
        let highest = DEFAULT_GAS.min(state.fees.transaction_gas.unwrap_or(state.head.gas_limit).0);
        if self.automine {
            return highest;
        }
        // The limits of a block's transactions add up, so only three with the highest limit would share a block.
        let estimate = self.estimate_gas(vec![call.clone()]).and_then(|gas| decode_number(&gas));
        let lowest = if has_data && !self.held.is_empty() { GAS_BEHIND_HELD } else { 0 };
        estimate.map_or(highest, |gas| (gas * 2).max(lowest).min(highest).max(gas))
    }
}

/// Words a rejection as Ethereum tools expect it.
fn in_geths_words(error: RpcError) -> RpcError {
    error.map(as_submission_error)
}
