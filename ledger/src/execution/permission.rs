//! Checks which accounts may send transactions and deploy contracts on a permissioned network.
//!
//! The mempool runs the same checks, but only the ledger's checks are binding on a block proposer.

use synod_types::committee::SignedChange;
use synod_types::rules::{Role, Who};
use synod_types::{Address, Height, VerifiedTransaction};

use super::lists::Listing;
use super::{LeftOut, Rules, committee};
use crate::state::StateRead;

/// Says whether sending and deploying are open to all accounts, or restricted to the allowlist.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Permissions {
    /// The accounts that may send transactions.
    pub senders: Who,
    /// The accounts whose transactions may create contracts.
    pub deployers: Who,
}

impl Permissions {
    /// Returns true if the account may send transactions in the next block on `state`.
    pub fn may_send<S: StateRead + ?Sized>(self, state: &S, account: &Address) -> bool {
        self.senders == Who::All || Listing::of(state, account).is_some()
    }

    /// Returns true if the sender's transactions may create contracts in the next block on `state`.
    ///
    /// The zero address is always allowed, because it is the default sender of `eth_call`, and some client
    /// libraries read data by simulating a contract creation. The exception is safe, because nobody can sign
    /// a transaction for that address.
    pub fn may_deploy<S: StateRead + ?Sized>(self, state: &S, sender: &Address) -> bool {
        self.deployers == Who::All
            || sender.is_zero()
            || Listing::of(state, sender).is_some_and(|listed| listed.role == Role::Deploy)
    }
}

/// Checks that the sender has permission to send this transaction in the next block on `state`. `rules` must
/// be the rules in force in that state.
///
/// A valid committee change is accepted from any sender, so that the committee cannot lock itself out.
///
/// # Errors
/// Fails with [`LeftOut::MayNotSend`] or [`LeftOut::MayNotDeploy`] if the sender lacks the permission.
pub fn check<S: StateRead + ?Sized>(
    rules: &Rules,
    state: &S,
    transaction: &VerifiedTransaction,
) -> Result<(), LeftOut> {
    if rules.permissions == Permissions::default() {
        return Ok(());
    }
    let sender = transaction.sender();
    let body = transaction.body();
    let is_valid_change = || {
        let Some(current) = committee::record_in_force(rules, state) else { return false };
        if !committee::is_committee_change(rules, &body) {
            return false;
        }
        let Ok(signed) = SignedChange::from_bytes(body.data) else { return false };
        // Verify the signatures first, so that a forged change costs only one check. The height does not
        // affect validity.
        !signed.approvals.is_empty()
            && signed.check_approvals(&current, rules.genesis).is_ok()
            && committee::validate_committee_change(rules, state, &current, &body, Height(0)).is_ok()
    };
    if !rules.permissions.may_send(state, &sender) && !is_valid_change() {
        return Err(LeftOut::MayNotSend);
    }
    if body.to.is_none() && !rules.permissions.may_deploy(state, &sender) {
        return Err(LeftOut::MayNotDeploy);
    }
    Ok(())
}
