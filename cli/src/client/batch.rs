//! Many calls of one method in few requests.

use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use synod_api::client::{self, Answers, Patience, http};
use synod_api::types::{
    AccountView, BlockReference, CallRequest, CallView, ErrorCode, SubmitView, TransactionStatusView,
};
use synod_types::{Address, Bytes, TransactionId};

use super::{CALL_TIMEOUT, CallError, Node};

/// The most calls in one request. A node on another machine answers as many in a second.
pub(crate) const BATCH: usize = 500;

impl Node {
    /// `synod_submit` for each transaction. The node checks them together, and syncs once.
    ///
    /// # Errors
    /// [`CallError`], as every call below. Some of the transactions may have been taken.
    pub(crate) fn submit_all(&self, raw: &[Bytes]) -> Result<Answers<SubmitView>, CallError> {
        self.batch("synod_submit", raw, |raw| json!([raw]))
    }

    /// `synod_transaction` for each id.
    pub(crate) fn transactions(
        &self,
        ids: &[TransactionId],
    ) -> Result<Vec<TransactionStatusView>, CallError> {
        all(self.batch("synod_transaction", ids, |id| json!([id.to_string()]))?)
    }

    /// `synod_account` at the tip, for each address.
    pub(crate) fn accounts(&self, addresses: &[Address]) -> Result<Vec<AccountView>, CallError> {
        all(self.batch("synod_account", addresses, |address| json!([address]))?)
    }

    /// `synod_call` on the state of a block, for each request.
    pub(crate) fn calls(
        &self,
        requests: &[CallRequest],
        at: BlockReference,
    ) -> Result<Vec<CallView>, CallError> {
        all(self.batch("synod_call", requests, |request| json!([request, at]))?)
    }

    /// Halves the batches for a node whose limit is lower.
    fn batch<A, T: DeserializeOwned>(
        &self,
        method: &str,
        mut arguments: &[A],
        params: impl Fn(&A) -> Value,
    ) -> Result<Answers<T>, CallError> {
        let (mut answers, mut size) = (Vec::with_capacity(arguments.len()), BATCH);
        while !arguments.is_empty() {
            let (now, later) = arguments.split_at(size.min(arguments.len()));
            match self.one_batch(method, now.iter().map(&params)) {
                Err(CallError::Refused(refusal))
                    if refusal.code == ErrorCode::LimitExceeded && now.len() > 1 =>
                {
                    size = now.len() / 2;
                }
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
        let (calls, request) = (params.len(), client::batch_request(method, params));
        let patience = Patience::of(CALL_TIMEOUT).unless(self.interrupted);
        let body = http::post(&self.url, &request, patience).map_err(|error| self.no_answer(error))?;
        client::batch_answer(&body, calls)
            .map_err(|error| self.garbled(method, &error))?
            .map_err(CallError::Refused)
    }
}

fn all<T>(answers: Answers<T>) -> Result<Vec<T>, CallError> {
    answers.into_iter().map(|answer| answer.map_err(CallError::Refused)).collect()
}
