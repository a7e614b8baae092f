//! An async wrapper around [`synod_client`] for load generators and checks. Each call runs on tokio's
//! blocking thread pool.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use synod_api::client::{Pool, Url, UrlError};
use synod_api::types::{
    AccountView, BlockReference, BlockView, CommitteeView, FeesView, ReadIndexView, StatusView, SubmitView,
    TransactionStatusView,
};
use synod_client::Failure;
use synod_client::node::{CallError, Node};
use synod_types::{Address, Transaction, TransactionId};

use crate::error::TestnetError;
use crate::folder::Endpoint;

/// An async RPC client for one node.
#[derive(Debug, Clone)]
pub struct Client {
    name: String,
    url: Url,
    pool: Pool,
}

/// A guard that cancels the blocking call, and so frees its thread, when the call's future is dropped.
struct Abandon(Arc<AtomicBool>);

impl Drop for Abandon {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

impl Client {
    /// Creates a client for the node called `name` at `url`. The client connects on its first call.
    ///
    /// # Errors
    /// Fails if the URL is invalid.
    pub fn new(name: &str, url: &str) -> Result<Self, TestnetError> {
        Self::at(name, Url::parse(url))
    }

    /// Creates a client for a node of the test network, using the node's RPC token if there is one.
    pub(crate) fn of(node: &Endpoint) -> Result<Self, TestnetError> {
        Self::at(&node.name, node.with_token(&node.rpc))
    }

    fn at(name: &str, url: Result<Url, UrlError>) -> Result<Self, TestnetError> {
        let url =
            url.map_err(|error| TestnetError::Rpc { node: name.to_owned(), problem: error.to_string() })?;
        Ok(Self { name: name.to_owned(), url, pool: Pool::default() })
    }

    /// Returns the node's name.
    pub fn name(&self) -> &str {
        &self.name
    }

    async fn call<T: Send + 'static>(
        &self,
        ask: impl FnOnce(Node) -> Result<T, CallError> + Send + 'static,
    ) -> Result<T, TestnetError> {
        let abandon = Abandon(Arc::default());
        let node =
            Node::pooled(self.url.clone(), self.pool.clone(), Duration::from_secs(5), Arc::clone(&abandon.0));
        let answer = tokio::task::spawn_blocking(|| ask(node)).await.unwrap_or(Err(CallError::Interrupted));
        answer
            .map_err(Failure::from)
            .map_err(|error| TestnetError::Rpc { node: self.name.clone(), problem: error.to_string() })
    }

    /// Returns the node's status (`synod_status`).
    ///
    /// # Errors
    /// Like every call of this client, fails with [`TestnetError::Rpc`] if the request fails.
    pub async fn status(&self) -> Result<StatusView, TestnetError> {
        self.call(|node| node.status()).await
    }

    /// Returns the current committee (`synod_validators`).
    pub async fn validators(&self) -> Result<CommitteeView, TestnetError> {
        self.call(|node| node.validators()).await
    }

    /// Returns the current transaction fees (`synod_fees`).
    pub async fn fees(&self) -> Result<FeesView, TestnetError> {
        self.call(|node| node.fees()).await
    }

    /// Returns an account's state at the chain tip (`synod_account`).
    pub async fn account(&self, address: &Address) -> Result<AccountView, TestnetError> {
        let address = *address;
        self.call(move |node| node.account(address)).await
    }

    /// Returns an account's state at the given block (`synod_account`).
    pub async fn account_at(
        &self,
        address: &Address,
        block: BlockReference,
    ) -> Result<AccountView, TestnetError> {
        let address = *address;
        self.call(move |node| node.account_at(address, block)).await
    }

    /// Returns the height at which a read is linearizable (`synod_readIndex`).
    pub async fn read_index(&self) -> Result<ReadIndexView, TestnetError> {
        self.call(|node| node.read_index()).await
    }

    /// Submits a signed transaction (`synod_submit`).
    pub async fn submit(&self, transaction: &Transaction) -> Result<SubmitView, TestnetError> {
        let raw = transaction.to_bytes();
        self.call(move |node| node.submit(&raw)).await
    }

    /// Returns a transaction's status (`synod_transaction`).
    pub async fn transaction(&self, id: TransactionId) -> Result<TransactionStatusView, TestnetError> {
        self.call(move |node| node.transaction(id)).await
    }

    /// Returns a block with the ids of its transactions (`synod_block`).
    pub async fn block(&self, reference: BlockReference) -> Result<BlockView, TestnetError> {
        self.call(move |node| node.block(reference, false)).await
    }
}
