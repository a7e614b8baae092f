//! Handles the reads that depend on the next block: its time, and the held transactions, of which no node knows.

use alloy_primitives::{Address, U64};
use serde_json::{Value, json};
use synod_api::types::{
    AccountView, PoolEntry, PoolView, StatusView, TransactionStatus, TransactionStatusView, TransactionView,
};
use synod_node::rpc::ethereum::encode_raw_transaction;
use synod_node::rpc::ethereum::pool::{Sorted, summary};
use synod_types::VerifiedTransaction;

use crate::request::{
    AN_ADDRESS, Outcome, Request, RpcError, decode, decode_number, is_pending_block, quantity,
};
use crate::state::Gateway;

impl Gateway {
    /// Handles a read that depends on the next block, or returns `None` if a node's own response is right.
    pub(crate) fn read_pending(&mut self, request: &Request<'_>) -> Outcome<Option<Value>> {
        let style = self.style;
        let result = match request.method.as_str() {
            "eth_call" => self.simulate("eth_call", request.params.clone())?,
            "eth_estimateGas" => self.estimate_gas(request.params.clone())?,
            "eth_getBlockByNumber" if request.is_pending_block(0) => self.pending_block(request)?,
            "synod_call" | "synod_estimate_gas" if request.params.len() == 1 => {
                let time = self.next_block_time()?;
                self.members.call(&request.method, json!([request.param(0), null, time]))?
            }
            _ if self.held.is_empty() => return Ok(None),

            "eth_getTransactionByHash" => {
                return Ok(self.find_held(request).map(|held| json!(style.pending(held))));
            }
            "eth_getRawTransactionByHash" => {
                return Ok(self
                    .find_held(request)
                    .map(|held| json!(encode_raw_transaction(held.transaction()))));
            }
            "eth_getTransactionCount" if request.is_pending_block(1) => {
                let address: Address = request.parse_param(0, AN_ADDRESS)?;
                quantity(self.held.next_nonce(address, self.members.chain_state(address)?.nonce))
            }
            "eth_getBlockTransactionCountByNumber" if request.is_pending_block(0) => {
                quantity(self.executable()?.len() as u64)
            }
            "txpool_status" => {
                let pending = self.executable()?.len();
                json!(Sorted { pending: U64::from(pending), queued: U64::from(self.held.len() - pending) })
            }
            "txpool_content" => json!(Sorted::new(&self.list_held()?, |held| style.pending(held))),
            "txpool_contentFrom" => {
                let sender = request.parse_param(0, AN_ADDRESS)?;
                json!(Sorted::new(&self.list_held()?, |held| style.pending(held)).of_sender(sender))
            }
            "txpool_inspect" => json!(Sorted::new(&self.list_held()?, summary)),
            "synod_account" if request.param(1).is_null() => json!(self.account_view(request)?),
            "synod_transaction" if self.find_held(request).is_some() => {
                json!(self.transaction_view(request)?)
            }
            "synod_status" => json!(self.status_view()?),
            "synod_pool" => json!(self.pool_view(request)?),
            _ => return Ok(None),
        };
        Ok(Some(result))
    }

    /// Handles `eth_pendingTransactions`, which nodes do not have.
    pub(crate) fn held_transactions(&self) -> Value {
        self.held.in_block_order().into_iter().map(|held| json!(self.style.pending(held))).collect()
    }

    /// Returns why the held transactions are in no block.
    pub(crate) fn waiting_reason(&self) -> &'static str {
        if self.automine {
            "it waits at the gateway for an earlier nonce, or for the next block"
        } else {
            "automine is off, so it waits for evm_mine or `synod testnet mine`"
        }
    }

    /// Returns the held transactions that no nonce gap precedes, in the order of a block.
    pub(crate) fn executable(&mut self) -> Outcome<Vec<VerifiedTransaction>> {
        let listed = self.list_held()?.into_iter();
        Ok(listed.filter(|(_, is_executable)| *is_executable).map(|(held, _)| held).collect())
    }

    /// Returns the held transactions in the order of a block, each with whether it is executable.
    fn list_held(&mut self) -> Outcome<Vec<(VerifiedTransaction, bool)>> {
        let nonces = self.members.nonces(self.held.senders())?;
        self.held.drop_used_nonces(&nonces);
        Ok(self.held.list(&nonces))
    }

    fn find_held(&self, request: &Request<'_>) -> Option<&VerifiedTransaction> {
        self.held.find(decode(request.param(0)).ok()?)
    }

    /// Handles `eth_estimateGas`, whose default block is the pending one.
    pub(crate) fn estimate_gas(&mut self, mut params: Vec<Value>) -> Outcome {
        params.resize(params.len().max(2), Value::Null);
        if params[1].is_null() {
            params[1] = "pending".into();
        }
        let to = decode::<Address>(&params[0]["to"]).ok();
        let gas = decode_number(&self.simulate("eth_estimateGas", params)?)?;
        Ok(quantity(self.held.correct_estimate(to, gas)))
    }

    /// Calls `eth_call` or `eth_estimateGas`. In the pending block, the call sees the next block's time.
    fn simulate(&mut self, method: &str, mut params: Vec<Value>) -> Outcome {
        if params.get(1).is_some_and(is_pending_block) {
            params.resize(params.len().max(4), Value::Null);
            params[1] = "pending".into();
            let overrides = &mut params[3];
            if (overrides.is_null() || overrides.is_object()) && overrides["time"].is_null() {
                overrides["time"] = quantity(self.next_block_time()?);
            }
        }
        self.members.call(method, params.into()).map_err(RpcError::with_halt_as_revert)
    }

    fn pending_block(&mut self, request: &Request<'_>) -> Outcome {
        let mut block = self.members.call(&request.method, json!(request.params))?;
        block["timestamp"] = quantity(self.next_block_time()?);
        let executable = self.executable()?;
        block["transactions"] = if request.param(1) == true {
            executable.iter().map(|held| json!(self.style.pending(held))).collect()
        } else {
            executable.iter().map(|held| json!(held.id().0)).collect()
        };
        Ok(block)
    }

    fn status_view(&mut self) -> Outcome<StatusView> {
        let mut status: StatusView = self.members.call_as("synod_status", json!([]))?;
        status.mempool.transactions += self.held.len() as u64;
        status.mempool.bytes += self.held.bytes() as u64;
        if !self.automine {
            "evm_mine or `synod testnet mine`, because automine is off".clone_into(&mut status.waits_for);
        }
        Ok(status)
    }

    fn account_view(&mut self, request: &Request<'_>) -> Outcome<AccountView> {
        let mut account: AccountView = self.members.call_as(&request.method, json!(request.params))?;
        account.pending_nonce = self.held.next_nonce(account.address, account.pending_nonce);
        Ok(account)
    }

    fn transaction_view(&mut self, request: &Request<'_>) -> Outcome<TransactionStatusView> {
        let mut view: TransactionStatusView = self.members.call_as(&request.method, json!(request.params))?;
        if let Some(held) = self.find_held(request)
            && view.status == TransactionStatus::Unknown
        {
            view.status = TransactionStatus::Pending;
            view.transaction = Some(TransactionView::new(held.transaction(), held.id(), held.sender()));
            view.reason = Some(self.waiting_reason().to_owned());
        }
        Ok(view)
    }

    fn pool_view(&mut self, request: &Request<'_>) -> Outcome<PoolView> {
        let mut view: PoolView = self.members.call_as(&request.method, json!(request.params))?;
        let sender: Option<Address> = request.parse_param(0, AN_ADDRESS)?;
        view.transactions += self.held.len() as u64;
        view.bytes += self.held.bytes() as u64;
        view.senders += self.held.senders().len() as u64;

        let mut listed = self.held.in_block_order();
        listed.retain(|held| sender.is_none_or(|sender| sender == held.sender()));
        view.entries.extend(listed.into_iter().map(|held| self.pool_entry(held)));
        view.entries.sort_by_key(|entry| (entry.sender, entry.nonce));
        Ok(view)
    }

    fn pool_entry(&self, held: &VerifiedTransaction) -> PoolEntry {
        let body = held.body();
        PoolEntry {
            id: held.id(),
            sender: held.sender(),
            nonce: body.nonce,
            to: body.to,
            value: body.value,
            max_fee: body.max_fee,
            max_tip: body.max_tip,
            gas_limit: body.gas_limit.0,
            size: u32::try_from(held.transaction().encoded_length()).unwrap_or(u32::MAX),
            waiting_ms: 0,
            local: true,
            reason: Some(self.waiting_reason().to_owned()),
        }
    }
}
