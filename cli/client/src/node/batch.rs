//! Batched JSON-RPC calls, which combine many calls of one method into a few HTTP requests.

use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use synod_api::client::{self, Answers};
use synod_api::types::{
    AccountView, BlockReference, CallRequest, CallView, ErrorCode, SubmitView, TransactionStatusView,
};
use synod_types::{Address, Bytes, TransactionId};

use super::{CallError, Node};

/// The maximum number of calls in one batch. A node serves a remote client this many calls per second.
pub const BATCH: usize = 500;
/// The maximum number of read-only contract calls in one batch. A batch of this size completes before the
/// timeout even with the slowest calls and the largest outputs.
pub const QUESTIONS: usize = 48;
/// The number of bytes that [`Node::try_contract_calls`] keeps of each contract call's output.
pub const OUTPUT_LIMIT: usize = 1_024;

impl Node {
    /// Calls `synod_submit` for each transaction. The node verifies a batch together and syncs to disk once.
    ///
    /// # Errors
    /// Fails with a [`CallError`], like the other calls. Some of the transactions may have been accepted
    /// anyway.
    pub fn submit_all(&self, raw: &[Bytes]) -> Result<Answers<SubmitView>, CallError> {
        self.call_in_batches("synod_submit", raw, |raw| json!([raw]))
    }

    /// Calls `synod_transaction` for each id.
    pub fn transactions(&self, ids: &[TransactionId]) -> Result<Vec<TransactionStatusView>, CallError> {
        self.call_for_each("synod_transaction", ids, |id| json!([id.to_string()]))
    }

    /// Calls `synod_account` for each address, at the chain tip.
    pub fn accounts(&self, addresses: &[Address]) -> Result<Vec<AccountView>, CallError> {
        self.call_for_each("synod_account", addresses, |address| json!([address]))
    }

    /// Calls `synod_call` for each request, on the state of the block `at`.
    pub fn call_contracts(
        &self,
        requests: &[CallRequest],
        at: BlockReference,
    ) -> Result<Vec<CallView>, CallError> {
        self.call_for_each("synod_call", requests, |request| json!([request, at]))
    }

    /// Runs each contract call on the state of its block, and returns the first bytes of each output. An
    /// entry is `None` if the call fails or the node has pruned that state.
    pub fn contract_call_outputs(
        &self,
        calls: &[(CallRequest, BlockReference)],
    ) -> Result<Vec<Option<Bytes>>, CallError> {
        let output = |view: Option<CallView>| view.filter(|view| view.succeeded).map(|view| view.output);
        Ok(self.try_contract_calls(calls)?.into_iter().map(output).collect())
    }

    /// Runs each read-only contract call on the state of its block, and returns its outcome, gas and the
    /// first bytes of its output. An untrusted contract may return too much data for a batch, so calls that
    /// exceed the node's response limit are repeated one at a time.
    pub fn try_contract_calls(
        &self,
        calls: &[(CallRequest, BlockReference)],
    ) -> Result<Vec<Option<CallView>>, CallError> {
        self.with_failover("synod_call", || self.try_contract_calls_without_failover(calls))
    }

    fn try_contract_calls_without_failover(
        &self,
        calls: &[(CallRequest, BlockReference)],
    ) -> Result<Vec<Option<CallView>>, CallError> {
        let mut answers = Vec::with_capacity(calls.len());
        for group in calls.chunks(QUESTIONS) {
            for (call, answer) in
                group.iter().zip(self.call_in_batches("synod_call", group, |call| json!(call))?)
            {
                let answer: Result<CallView, _> = match answer {
                    Err(refusal) if refusal.code == ErrorCode::LimitExceeded => {
                        self.call("synod_call", json!(call))
                    }
                    answer => answer.map_err(|refusal| self.refusal_error(refusal)),
                };
                let view = match answer {
                    Err(CallError::Refused(refusal)) if refusal.code == ErrorCode::Pruned => None,
                    answer => Some(answer?),
                };
                answers.push(view.map(|view| {
                    let output = view.output.iter().take(OUTPUT_LIMIT).collect();
                    CallView { output, logs: Vec::new(), console: Default::default(), ..view }
                }));
            }
        }
        Ok(answers)
    }

    /// Calls `method` once for each argument. Fails if the node rejects any of the calls.
    fn call_for_each<A, T: DeserializeOwned>(
        &self,
        method: &str,
        arguments: &[A],
        params: impl Fn(&A) -> Value,
    ) -> Result<Vec<T>, CallError> {
        self.with_failover(method, || {
            let answers = self.call_in_batches(method, arguments, &params)?;
            answers.into_iter().map(|answer| answer.map_err(|refusal| self.refusal_error(refusal))).collect()
        })
    }

    /// Sends the calls in batches, halving the batch size whenever a node or a proxy rejects a batch as too
    /// large.
    fn call_in_batches<A, T: DeserializeOwned>(
        &self,
        method: &str,
        mut arguments: &[A],
        params: impl Fn(&A) -> Value,
    ) -> Result<Answers<T>, CallError> {
        let mut answers = Vec::with_capacity(arguments.len());
        let mut size = BATCH;
        while !arguments.is_empty() {
            let (now, later) = arguments.split_at(size.min(arguments.len()));
            match self.send_batch(method, now.iter().map(&params)) {
                Err(error) if error.is_too_large() && now.len() > 1 => size = now.len() / 2,
                answered => {
                    answers.extend(answered?);
                    arguments = later;
                }
            }
        }
        Ok(answers)
    }

    fn send_batch<T: DeserializeOwned>(
        &self,
        method: &str,
        params: impl ExactSizeIterator<Item = Value>,
    ) -> Result<Answers<T>, CallError> {
        let calls = params.len();
        let request = client::encode_batch_request(method, params);
        let body = self.post(method, &request, self.timeout)?;
        client::decode_batch_response(&body, calls)
            .map_err(|error| self.unparsable_response_error(method, &error))?
            .map_err(|refusal| self.refusal_error(refusal))
    }
}
