//! A client for a node's JSON-RPC, used by loads and checks.

use std::time::Duration;

use serde::de::DeserializeOwned;
use serde_json::Value;
use synod_api::client::{AsyncClient, Url};
use synod_api::types::{
    AccountView, BlockReference, BlockView, CommitteeView, FeesView, ReadIndexView, StatusView, SubmitView,
    TransactionStatusView,
};
use synod_types::address::format_address;
use synod_types::{Address, Transaction, TransactionId};

use crate::error::TestnetError;
use crate::folder::Endpoint;

/// A connection to one node.
#[derive(Debug, Clone)]
pub struct Client {
    name: String,
    http: AsyncClient,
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
        Ok(Self { name: name.to_owned(), http: AsyncClient::new(url, Duration::from_secs(5)) })
    }

    /// The node's name.
    pub fn name(&self) -> &str {
        &self.name
    }

    async fn call<T: DeserializeOwned>(
        &self,
        method: &str,
        parameters: Vec<Value>,
    ) -> Result<T, TestnetError> {
        let answer = self.http.call(method, parameters.into()).await;
        answer.map_err(|error| TestnetError::Rpc { node: self.name.clone(), problem: error.to_string() })
    }

    /// `synod_status`.
    ///
    /// # Errors
    /// [`TestnetError::Rpc`], as for every call.
    pub async fn status(&self) -> Result<StatusView, TestnetError> {
        self.call("synod_status", Vec::new()).await
    }

    /// `synod_validators`.
    ///
    /// # Errors
    /// [`TestnetError::Rpc`].
    pub async fn validators(&self) -> Result<CommitteeView, TestnetError> {
        self.call("synod_validators", Vec::new()).await
    }

    /// `synod_fees`.
    ///
    /// # Errors
    /// [`TestnetError::Rpc`].
    pub async fn fees(&self) -> Result<FeesView, TestnetError> {
        self.call("synod_fees", Vec::new()).await
    }

    /// `synod_account` at the tip.
    ///
    /// # Errors
    /// [`TestnetError::Rpc`].
    pub async fn account(&self, address: &Address) -> Result<AccountView, TestnetError> {
        self.call("synod_account", vec![format_address(address).into()]).await
    }

    /// `synod_account` at a block.
    ///
    /// # Errors
    /// [`TestnetError::Rpc`].
    pub async fn account_at(
        &self,
        address: &Address,
        block: BlockReference,
    ) -> Result<AccountView, TestnetError> {
        let block = serde_json::to_value(block).expect("references serialize");
        self.call("synod_account", vec![format_address(address).into(), block]).await
    }

    /// `synod_readIndex`.
    ///
    /// # Errors
    /// [`TestnetError::Rpc`].
    pub async fn read_index(&self) -> Result<ReadIndexView, TestnetError> {
        self.call("synod_readIndex", Vec::new()).await
    }

    /// `synod_submit`.
    ///
    /// # Errors
    /// [`TestnetError::Rpc`].
    pub async fn submit(&self, transaction: &Transaction) -> Result<SubmitView, TestnetError> {
        let raw = alloy_primitives::hex::encode_prefixed(transaction.to_bytes());
        self.call("synod_submit", vec![raw.into()]).await
    }

    /// `synod_transaction`.
    ///
    /// # Errors
    /// [`TestnetError::Rpc`].
    pub async fn transaction(&self, id: TransactionId) -> Result<TransactionStatusView, TestnetError> {
        self.call("synod_transaction", vec![id.to_string().into()]).await
    }

    /// `synod_block`, with transaction ids.
    ///
    /// # Errors
    /// [`TestnetError::Rpc`].
    pub async fn block(&self, reference: BlockReference) -> Result<BlockView, TestnetError> {
        let reference = serde_json::to_value(reference).expect("references serialize");
        self.call("synod_block", vec![reference, false.into()]).await
    }
}
