//! The EIP-7702 details of a transaction: its authorisations, and the delegate of its recipient.

use std::fmt;

use serde::Serialize;
use synod_api::types::{AuthorizationView, BlockReference, TransactionStatusView};
use synod_types::Address;
use synod_types::address::format_address;
use synod_vm::fork::OSAKA;

use crate::client::Node;
use crate::output::row;

/// The EIP-7702 code delegations that a transaction sets up through its authorisations, or uses by calling a
/// delegating account.
#[derive(Debug, Serialize)]
pub(super) struct Delegations {
    /// The contract to which the transaction's recipient delegates its code (EIP-7702), in the state after
    /// the transaction's block.
    #[serde(skip_serializing_if = "Option::is_none")]
    delegate: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    authorizations: Vec<AuthorizationView>,
}

impl Delegations {
    pub(super) fn of(view: &TransactionStatusView, node: &Node) -> Self {
        let delegate_at = |account: Address, block: BlockReference| {
            let code = node.code_at(account, block).ok()?.code;
            Some(OSAKA.delegate(&code).unwrap_or(Address::ZERO))
        };
        let block = view.height.map_or(BlockReference::Latest, BlockReference::Height);
        let recipient = view.transaction.as_ref().and_then(|transaction| transaction.to);
        let delegate = recipient.and_then(|to| delegate_at(to, block)).filter(|delegate| !delegate.is_zero());
        let authorizations = AuthorizationView::list(view, |account, height| {
            delegate_at(account, BlockReference::Height(height))
        });
        Self { delegate: delegate.as_ref().map(format_address), authorizations }
    }
}

impl fmt::Display for Delegations {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(delegate) = &self.delegate {
            row!(formatter, "           an account that delegates to {delegate}")?;
        }
        for AuthorizationView { authority, delegate, chain_id, nonce, in_effect } in &self.authorizations {
            let signer = authority.as_ref().map_or_else(|| "an invalid signature".to_owned(), format_address);
            let chain = if chain_id.is_zero() { "any chain".to_owned() } else { format!("chain {chain_id}") };
            row!(formatter, "  EIP-7702 authorisation by {signer} (nonce {nonce}, {chain})")?;
            let warning = if *in_effect == Some(false) { "; not in effect after this block" } else { "" };
            if delegate.is_zero() {
                row!(formatter, "           removes the delegation{warning}")?;
            } else {
                row!(formatter, "           delegates to {}{warning}", format_address(delegate))?;
            }
        }
        Ok(())
    }
}
