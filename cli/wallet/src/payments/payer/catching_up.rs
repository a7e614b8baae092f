//! Prepares the engine's search for the transactions of other machines, and explains why that search has failed.

use serde_json::json;
use synod_api::codes;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_files::keyfile::AccountKey;
use synod_types::B256;
use synod_types::address::format_address;

use super::Payer;
use crate::payments::error::{PaymentError, Remedy};
use crate::payments::name::TagKey;
use crate::payments::record::Status;

impl Payer<'_> {
    /// Returns true if the last call of [`Self::pay`] has ended because it cannot recognise its reference without
    /// [`Self::remember_tag_key`]. The payment may need no signature.
    pub fn needs_tag_key(&self) -> bool {
        self.needs_tag_key
    }

    /// Stores the key that derives the claims of the account's names.
    pub fn remember_tag_key(&mut self, key: &AccountKey) -> Outcome<()> {
        let tag_key = Some(TagKey::derive(key));
        if self.journal().account.tag_key == tag_key {
            return Ok(());
        }
        self.store.update(|journal| journal.account.tag_key = tag_key)
    }

    /// Lets a dry run go on without the key. No payment from elsewhere then has any of its names.
    pub fn ignore_names_from_elsewhere(&mut self) -> Outcome<()> {
        assert!(!self.is_writer, "a stored journal would keep the wrong key");
        self.store.update(|journal| journal.account.tag_key = Some(TagKey(B256::ZERO)))
    }

    /// Reads from the genesis, once for each journal, whether the ledger has guarded names from the start.
    pub(super) fn prepare_for_names(&mut self) -> Outcome<()> {
        self.skip_nonces_of_separate_network()?;
        if self.journal().account.has_read_genesis {
            return Ok(());
        }
        // Without the genesis, payments keep their nonces as they do without the rule.
        let Ok((nonce, has_rule)) = self.read_genesis() else { return Ok(()) };
        self.store.update(|journal| {
            journal.account.has_read_genesis = true;
            if has_rule {
                journal.account.under_rule_from = Some(nonce);
            }
        })
    }

    /// Returns the account's nonce in the genesis, and whether the genesis has the rule `payment_names`.
    pub(super) fn read_genesis(&self) -> Outcome<(u64, bool)> {
        let genesis = self.session.genesis()?;
        Ok((genesis.nonce(self.sender), genesis.has_payment_names))
    }

    pub(super) fn incomplete_journal_error(&self) -> PaymentError {
        let failure = |message: String| Failure::new(Exit::Indeterminate, codes::JOURNAL_INCOMPLETE, message);
        let genesis_nonce = self.genesis_nonce().unwrap_or_default();
        if self.journal().account.recorded_below >= genesis_nonce {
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
