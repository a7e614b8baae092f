//! Who may send, and who may deploy. The pool asks the same questions as the ledger, but only the ledger's answers bind a
//! proposer.

use synod_types::committee::SignedChange;
use synod_types::rules::{Role, Who};
use synod_types::{Address, Height, VerifiedTransaction};

use super::lists::Listing;
use super::{LeftOut, Rules, committee};
use crate::state::StateRead;

/// Whether a list is in force.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Permissions {
    /// Who may send transactions.
    pub senders: Who,
    /// Whose transactions may create contracts.
    pub deployers: Who,
}

impl Permissions {
    /// Whether the account may send in the next block on `state`.
    pub fn may_send<S: StateRead + ?Sized>(self, state: &S, account: &Address) -> bool {
        self.senders == Who::All || Listing::of(state, account).is_some()
    }

    /// Whether the sender's transactions may create contracts in the next block on `state`. Nobody can sign for the zero
    /// address, but calls without a sender come from it, and libraries read data with such creations.
    pub fn may_deploy<S: StateRead + ?Sized>(self, state: &S, sender: &Address) -> bool {
        self.deployers == Who::All
            || sender.is_zero()
            || Listing::of(state, sender).is_some_and(|listed| listed.role == Role::Deploy)
    }
}

/// Checks whether the sender may send this transaction in the next block on `state`. `rules` are those in force there.
///
/// A valid change of the committee passes from any sender, so that the committee cannot lock itself out.
///
/// # Errors
/// [`LeftOut::MayNotSend`] or [`LeftOut::MayNotDeploy`].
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
        let current = committee::record_in_force(rules, state).filter(|_| committee::is_change(rules, &body));
        let Some((current, signed)) = current.zip(SignedChange::from_bytes(body.data).ok()) else {
            return false;
        };
        // Signatures come first, so that a stranger's forgery costs one check. The height does not matter for the verdict.
        !signed.approvals.is_empty()
            && signed.check_approvals(&current, rules.genesis).is_ok()
            && committee::judge(rules, state, &current, &body, Height(0)).is_ok()
    };
    if !rules.permissions.may_send(state, &sender) && !is_valid_change() {
        return Err(LeftOut::MayNotSend);
    }
    if body.to.is_none() && !rules.permissions.may_deploy(state, &sender) {
        return Err(LeftOut::MayNotDeploy);
    }
    Ok(())
}
