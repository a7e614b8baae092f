//! Prepares the engine's search for the transactions of other machines, and explains why that search has failed.

use serde_json::json;
use synod_api::codes;
use synod_api::types::AccountView;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_files::keyfile::AccountKey;
use synod_types::TransactionId;
use synod_types::address::format_address;

use super::Payer;
use crate::payments::engine::Settings;
use crate::payments::error::{PaymentError, Remedy};
use crate::payments::record::Status;
use crate::payments::tag::TagKey;

impl Payer<'_> {
    /// Returns true if the last call of [`Self::pay`] has ended because it cannot recognise its reference without
    /// [`Self::remember_tag_key`]. The payment may need no signature.
    pub fn needs_tag_key(&self) -> bool {
        self.needs_tag_key
    }

    /// Stores the key that derives the tags of the account's references.
    pub fn remember_tag_key(&mut self, key: &AccountKey) -> Outcome<()> {
        let tag_key = Some(TagKey::derive(key));
        if self.journal().account.tag_key == tag_key {
            return Ok(());
        }
        self.store.update(|journal| journal.account.tag_key = tag_key)
    }

    /// Returns the paying account as the node reports it. If [`Self::pay`] has just read it, no request is needed.
    pub fn account(&mut self) -> Outcome<AccountView> {
        match self.account.take() {
            Some(account) => Ok(account),
            None => Ok(self.session.node.account(self.sender)?),
        }
    }

    /// Synchronises the journal, and records the account's executed transactions that it lacks.
    pub(crate) fn catch_up(&mut self) -> Result<(), PaymentError> {
        // After a rollback, a stored nonce without a receipt would make every later payment skip nonces.
        if !self.is_writer {
            self.session.node.keep_proven_nonces_in_memory();
        }
        self.skip_nonces_of_separate_network()?;
        self.begin(Settings { prepares_list: true, ..Settings::default() }, Vec::new());
        self.run(None).map(drop)
    }

    /// Synchronises the journal before the payment `id` gets a higher fee. Fails if that payment has a name, which
    /// another machine may have paid.
    pub fn synchronise_for_bump(
        &mut self,
        id: TransactionId,
        signing_key: &AccountKey,
    ) -> Result<(), PaymentError> {
        let Some(key) = self.journal().find(id).filter(|key| self.journal().payment(*key).origin.is_some())
        else {
            return self.synchronise();
        };
        self.remember_tag_key(signing_key)?;
        self.skip_nonces_of_separate_network()?;
        self.begin(Settings { prepares_bump: Some(key), ..Settings::default() }, Vec::new());
        self.run(None)?;
        self.require_all_transactions()?;
        self.store.load_twins_of(&[key])?;
        let journal = self.journal();
        match self.engine.rival_of(journal, key) {
            Some(other) => Err(PaymentError::may_be_made_elsewhere(journal, key, other)),
            None => Ok(()),
        }
    }

    /// Fails if [`Self::catch_up`] has found a used nonce that no node explains.
    pub(crate) fn require_all_transactions(&self) -> Result<(), PaymentError> {
        if self.engine.lacks_transactions() { Err(self.incomplete_journal_error()) } else { Ok(()) }
    }

    /// Returns true if the node claims that the account has sent a transaction that the journal lacks. The user then
    /// learns before the simulation and the confirmation whether a name is already paid. The engine checks again later.
    pub(super) fn may_lack_transactions(&mut self) -> Outcome<bool> {
        // The engine waits for a node that does not respond.
        let Ok(account) = self.session.node.account(self.sender) else { return Ok(true) };
        let end = account.nonce.max(account.pending_nonce);
        let has_hidden_pending = account.pending_nonce == account.nonce && !account.pending_out.is_zero();
        self.account = Some(account);
        Ok(has_hidden_pending || self.store.has_unrecorded_nonce_below(end)?)
    }

    pub(super) fn incomplete_journal_error(&self) -> PaymentError {
        let failure = |message: String| Failure::new(Exit::Indeterminate, codes::JOURNAL_INCOMPLETE, message);
        let genesis_nonce = self.genesis_nonce().unwrap_or_default();
        if self.journal().account.first_unchecked_nonce() >= genesis_nonce {
            let mut message =
                "nothing was sent, because no node shows which transactions have used some of the \
                               account's nonces, and one of them may have made this payment"
                    .to_owned();
            let journal = self.journal();
            if let Some(own) = journal.unresolved().find(|key| journal.status(*key) == Status::Unknown) {
                let id = journal.id(own);
                message += &format!(
                    "\nthis wallet's payment {id} has one of those nonces; if you know that it was made, `synod wallet \
                     resolve {id} --paid` explains that nonce"
                );
            }
            return PaymentError::new(failure(message), Remedy::Salvage(self.sender));
        }
        let failure = failure(format!(
            "nothing was sent, because the account's nonces below {genesis_nonce} were used before this network began, \
             and one of those transactions may have made this payment"
        ));
        match self.undecided_networks().unwrap_or_default().into_iter().next() {
            Some(network) => {
                PaymentError::new(failure.details(json!({"network": network})), Remedy::DecideNetwork(network))
            }
            None => failure
                .hint(format!(
                    "if another machine has all payment records of the earlier network, pay from there; otherwise check \
                     your books, and run `synod wallet salvage --from {} --accept-risk`",
                    format_address(&self.sender)
                ))
                .into(),
        }
    }
}
