//! Many calls of one method in few requests.

use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use synod_api::client::{self, Answers};
use synod_api::types::{
    AccountView, BlockReference, CallRequest, CallView, ErrorCode, SubmitView, TransactionStatusView,
};
use synod_types::{Address, Bytes, TransactionId};

use super::{CallError, Node};

/// The most calls in one request. A node on another machine answers as many in a second.
pub const BATCH: usize = 500;
/// The most questions to contracts in one request. Even the slowest and the longest answers to so many come in time.
pub const QUESTIONS: usize = 48;
/// How many bytes [`Node::answers`] keeps of each output.
pub const OUTPUT_LIMIT: usize = 1_024;

impl Node {
    /// `synod_submit` for each transaction. The node checks them together, and syncs once.
    ///
    /// # Errors
    /// [`CallError`], as every call below. Some of the transactions may have been taken.
    pub fn submit_all(&self, raw: &[Bytes]) -> Result<Answers<SubmitView>, CallError> {
        self.batch("synod_submit", raw, |raw| json!([raw]))
    }

    /// `synod_transaction` for each id.
    pub fn transactions(&self, ids: &[TransactionId]) -> Result<Vec<TransactionStatusView>, CallError> {
        self.all("synod_transaction", ids, |id| json!([id.to_string()]))
    }

    /// `synod_account` at the tip, for each address.
    pub fn accounts(&self, addresses: &[Address]) -> Result<Vec<AccountView>, CallError> {
        self.all("synod_account", addresses, |address| json!([address]))
    }

    /// `synod_call` on the state of a block, for each request.
    pub fn calls(&self, requests: &[CallRequest], at: BlockReference) -> Result<Vec<CallView>, CallError> {
        self.all("synod_call", requests, |request| json!([request, at]))
    }

    /// The first bytes that each call returns, on the state of its own block. `None` if it fails, or the node lacks that
    /// state.
    pub fn outputs(&self, calls: &[(CallRequest, BlockReference)]) -> Result<Vec<Option<Bytes>>, CallError> {
        let output = |view: Option<CallView>| view.filter(|view| view.succeeded).map(|view| view.output);
        Ok(self.answers(calls)?.into_iter().map(output).collect())
    }

    /// The same with the outcome and the gas of each call. A stranger's contract may return so much that the node
    /// answers only one call at a time.
    pub fn answers(
        &self,
        calls: &[(CallRequest, BlockReference)],
    ) -> Result<Vec<Option<CallView>>, CallError> {
        self.with_failover("synod_call", || self.answers_of_one_node(calls))
    }

    fn answers_of_one_node(
        &self,
        calls: &[(CallRequest, BlockReference)],
    ) -> Result<Vec<Option<CallView>>, CallError> {
        let mut answers = Vec::with_capacity(calls.len());
        for group in calls.chunks(QUESTIONS) {
            for (call, answer) in group.iter().zip(self.batch("synod_call", group, |call| json!(call))?) {
                let answer: Result<CallView, _> = match answer {
                    Err(refusal) if refusal.code == ErrorCode::LimitExceeded => {
                        self.call("synod_call", json!(call))
                    }
                    answer => answer.map_err(|refusal| self.refusal(refusal)),
                };
                let view = match answer {
                    Err(CallError::Refused(refusal)) if refusal.code == ErrorCode::Pruned => None,
                    answer => Some(answer?),
                };
                answers.push(view.map(|view| {
                    let output = view.output.iter().take(OUTPUT_LIMIT).collect();
                    CallView { output, logs: Vec::new(), ..view }
                }));
            }
        }
        Ok(answers)
    }

    /// The results of many calls, none of which may be refused.
    fn all<A, T: DeserializeOwned>(
        &self,
        method: &str,
        arguments: &[A],
        params: impl Fn(&A) -> Value,
    ) -> Result<Vec<T>, CallError> {
        self.with_failover(method, || {
            let answers = self.batch(method, arguments, &params)?;
            answers.into_iter().map(|answer| answer.map_err(|refusal| self.refusal(refusal))).collect()
        })
    }

    /// Halves the batches for a node or a proxy whose limit is lower.
    fn batch<A, T: DeserializeOwned>(
        &self,
        method: &str,
        mut arguments: &[A],
        params: impl Fn(&A) -> Value,
    ) -> Result<Answers<T>, CallError> {
        let mut answers = Vec::with_capacity(arguments.len());
        let mut size = BATCH;
        while !arguments.is_empty() {
            let (now, later) = arguments.split_at(size.min(arguments.len()));
            match self.one_batch(method, now.iter().map(&params)) {
                Err(error) if error.is_too_large() && now.len() > 1 => size = now.len() / 2,
                answered => {
                    answers.extend(answered?);
                    arguments = later;
                }
            }
        }
        Ok(answers)
    }

    fn one_batch<T: DeserializeOwned>(
        &self,
        method: &str,
        params: impl ExactSizeIterator<Item = Value>,
    ) -> Result<Answers<T>, CallError> {
        let calls = params.len();
        let request = client::batch_request(method, params);
        let body = self.post(method, &request, self.timeout)?;
        client::batch_answer(&body, calls)
            .map_err(|error| self.garbled(method, &error))?
            .map_err(|refusal| self.refusal(refusal))
    }
}
