//! Prepares the engine's search for the transactions of other machines, and explains why that search has failed.

use serde_json::json;
use synod_api::codes;
use synod_api::types::AccountView;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_files::keyfile::AccountKey;
use synod_types::address::format_address;

use super::Payer;
use crate::payments::engine::Settings;
use crate::payments::error::{PaymentError, Remedy};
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
        self.skip_nonces_of_separate_network()?;
        self.begin(Settings { prepares_list: true, ..Settings::default() }, Vec::new());
        self.run(None).map(drop)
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
            let message = "nothing was sent, because the account has sent transactions that neither this wallet nor a \
                           node has, and one of them may have made this payment";
            return PaymentError::new(failure(message.to_owned()), Remedy::Salvage(self.sender));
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
                    "copy `wallet/payments` from the machine that paid on the earlier network, and repeat the \
                     command; if there is none, check your books, and run `synod wallet salvage --from {} \
                     --accept-risk`",
                    format_address(&self.sender)
                ))
                .into(),
        }
    }
}
