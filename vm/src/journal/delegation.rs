//! Implements EIP-7702 delegation, in which an account's code points to another account whose code runs
//! instead.

use super::{AccountId, Journal};
use crate::code::{Code, code_hash};
use crate::fork::DELEGATION_PREFIX;
use crate::gas;
use alloy_primitives::{Address, U256};
use std::sync::Arc;
use synod_types::committee::COMMITTEE_ADDRESS;
use synod_types::ethereum::Authorization;

/// An address that never has code. If an account is not permitted to send transactions, its EIP-7702
/// delegation is redirected here, so that calls to the account run no code.
const NOWHERE: Address = COMMITTEE_ADDRESS;

impl Journal<'_> {
    /// Applies an EIP-7702 authorization, or skips it if it is invalid. Authorizations are applied before the
    /// transaction's call starts, so they stay in effect even if the call reverts.
    pub(crate) fn apply_authorization(&mut self, authorization: &Authorization, chain_id: u64) {
        let is_for_this_chain = [U256::ZERO, U256::from(chain_id)].contains(&authorization.chain_id);
        if !is_for_this_chain || authorization.nonce == u64::MAX {
            return;
        }
        let Some(authority) = authorization.authority() else { return };
        let (id, _) = self.access(&authority);
        if self.is_contract(id)
            || self.account(id).nonce != authorization.nonce
            || !self.host.may_send(&authority)
        {
            return;
        }
        if self.entry(id).original.is_some() || !self.account(id).is_empty() {
            self.add_refund(gas::AUTHORIZATION_REFUND);
        }
        let address = authorization.address;
        let code =
            if address.is_zero() { Vec::new() } else { [&DELEGATION_PREFIX[..], &address[..]].concat() };
        let entry = self.entry_mut(id);
        entry.current.code_hash = code_hash(&code);
        entry.code = Some(Arc::new(Code::new(&code)));
        self.increment_nonce(id);
    }

    /// Returns true if the account has code other than an EIP-7702 delegation. Such an account cannot send
    /// transactions (EIP-3607).
    pub(crate) fn is_contract(&mut self, id: AccountId) -> bool {
        self.account(id).has_code() && self.delegation_target(id).is_none()
    }

    /// Loads and warms the delegation target of account `id`, if it has one. Returns the target's index and
    /// whether it was cold. Only one level of delegation is followed.
    #[inline]
    pub(crate) fn access_delegate(&mut self, id: AccountId) -> Option<(AccountId, bool)> {
        let delegate = self.delegation_target(id)?;
        let may_act = self.host.may_send(&self.address(id));
        Some(self.access(if may_act { &delegate } else { &NOWHERE }))
    }

    #[inline]
    fn delegation_target(&mut self, id: AccountId) -> Option<Address> {
        let fork = self.fork;
        if !fork.has_delegation || !self.account(id).has_code() {
            return None;
        }
        match &self.entry(id).code {
            Some(code) => fork.delegate(code.bytes()),
            None => fork.delegate(self.code(id).ok()?.bytes()),
        }
    }
}
