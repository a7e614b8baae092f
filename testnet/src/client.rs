//! The calls of [`synod_client`] for loads and checks, which are async. Each waits on a thread of tokio's blocking pool.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use synod_api::client::{Pool, Url};
use synod_api::types::{
    AccountView, BlockReference, BlockView, CommitteeView, FeesView, ReadIndexView, StatusView, SubmitView,
    TransactionStatusView,
};
use synod_client::node::{CallError, Node, Settle};
use synod_types::{Address, Transaction, TransactionId};

use crate::error::TestnetError;
use crate::folder::Endpoint;

/// A connection to one node.
#[derive(Debug, Clone)]
pub struct Client {
    name: String,
    url: Url,
    pool: Pool,
}

/// Frees the waiting thread when the call's future is dropped.
struct Abandon(Arc<AtomicBool>);

impl Drop for Abandon {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

impl Client {
    /// A client for the node called `name` at `url`. It connects at the first call.
    ///
    /// # Errors
    /// When the URL is not valid.
    pub fn new(name: &str, url: &str) -> Result<Self, TestnetError> {
        Self::at(name, Url::parse(url))
    }

    /// A client for a node of the network, with its token.
    pub(crate) fn of(node: &Endpoint) -> Result<Self, TestnetError> {
        Self::at(&node.name, node.with_token(&node.rpc))
    }

    fn at(name: &str, url: Result<Url, String>) -> Result<Self, TestnetError> {
        let url = url.map_err(|problem| TestnetError::Rpc { node: name.to_owned(), problem })?;
        Ok(Self { name: name.to_owned(), url, pool: Pool::default() })
    }

    /// The node's name.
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
            .settle()
            .map_err(|error| TestnetError::Rpc { node: self.name.clone(), problem: error.to_string() })
    }

    /// `synod_status`.
    ///
    /// # Errors
    /// [`TestnetError::Rpc`], as for every call.
    pub async fn status(&self) -> Result<StatusView, TestnetError> {
        self.call(|node| node.status()).await
    }

    /// `synod_validators`.
    pub async fn validators(&self) -> Result<CommitteeView, TestnetError> {
        self.call(|node| node.validators()).await
    }

    /// `synod_fees`.
    pub async fn fees(&self) -> Result<FeesView, TestnetError> {
        self.call(|node| node.fees()).await
    }

    /// `synod_account` at the tip.
    pub async fn account(&self, address: &Address) -> Result<AccountView, TestnetError> {
        let address = *address;
        self.call(move |node| node.account(address)).await
    }

    /// `synod_account` at a block.
    pub async fn account_at(
        &self,
        address: &Address,
        block: BlockReference,
    ) -> Result<AccountView, TestnetError> {
        let address = *address;
        self.call(move |node| node.account_at(address, block)).await
    }

    /// `synod_readIndex`.
    pub async fn read_index(&self) -> Result<ReadIndexView, TestnetError> {
        self.call(|node| node.read_index()).await
    }

    /// `synod_submit`.
    pub async fn submit(&self, transaction: &Transaction) -> Result<SubmitView, TestnetError> {
        let raw = transaction.to_bytes();
        self.call(move |node| node.submit(&raw)).await
    }

    /// `synod_transaction`.
    pub async fn transaction(&self, id: TransactionId) -> Result<TransactionStatusView, TestnetError> {
        self.call(move |node| node.transaction(id)).await
    }

    /// `synod_block`, with transaction ids.
    pub async fn block(&self, reference: BlockReference) -> Result<BlockView, TestnetError> {
        self.call(move |node| node.block(reference, false)).await
    }
}
