//! Selects the transactions that involve certain accounts or contracts.

use synod_api::types::{
    FailedCallView, LogView, TraceView, TracedCall, TransactionStatusView, TransactionView,
};
use synod_client::failure::Outcome;
use synod_types::{Address, Transaction};
use synod_wallet::names::Names;

use super::pace::Relevance;
use crate::wallet::fees::TRANSFER_GAS;

const SELECTOR_BYTES: usize = 4;

/// The accounts and contracts of which a transaction must involve one. An empty filter passes all transactions.
pub(super) struct Filter(Vec<Subject>);

struct Subject {
    /// The name or address that the user typed.
    typed: String,
    address: Address,
}

impl Filter {
    pub(super) fn resolve(typed: Vec<String>, names: &Names) -> Outcome<Self> {
        let subject = |typed: String| Ok(Subject { address: names.account(&typed)?.address, typed });
        typed.into_iter().map(subject).collect::<Outcome<_>>().map(Self)
    }

    /// Resolves the names again, because a contract may have been deployed anew, as after a reset.
    pub(super) fn refresh(&mut self, names: &Names) {
        for subject in &mut self.0 {
            if let Ok(account) = names.account(&subject.typed) {
                subject.address = account.address;
            }
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn addresses(&self) -> Vec<Address> {
        self.0.iter().map(|subject| subject.address).collect()
    }

    /// Judges a transaction without its receipt. Returns `None` if it cannot pass.
    pub(super) fn relevance(&self, transaction: &TransactionView) -> Option<Relevance> {
        if self.is_empty() || self.has(transaction.sender) || transaction.to.is_some_and(|to| self.has(to)) {
            return Some(Relevance::Certain);
        }
        let has_gas_for_code = transaction.gas_limit > TRANSFER_GAS;
        has_gas_for_code.then_some(Relevance::Possible)
    }

    /// Returns true if the receipt or the trace involves one of the subjects.
    pub(super) fn matches_effects(&self, view: &TransactionStatusView, trace: Option<&TraceView>) -> bool {
        let in_receipt = view.receipt.as_ref().is_some_and(|receipt| {
            receipt.created.is_some_and(|created| self.has(created))
                || receipt.logs.iter().any(|log| self.matches_log(log))
        });
        in_receipt
            || trace.is_some_and(|trace| trace.calls.iter().any(|call| self.matches_call(call)))
            || view.transaction.as_ref().is_some_and(|transaction| self.matches_delegations(transaction))
    }

    /// Returns true if a failed request passes. It has no events, so its arguments count instead.
    pub(super) fn matches_failed_call(&self, call: &FailedCallView) -> bool {
        let mut accounts = call.from.iter().chain(&call.to).chain(&call.accessed);
        self.is_empty()
            || accounts.any(|address| self.has(*address))
            || self.matches_abi_words(call.data.get(SELECTOR_BYTES..).unwrap_or_default())
    }

    /// Returns true if a subject has signed one of the EIP-7702 authorisations, or is its delegate.
    fn matches_delegations(&self, transaction: &TransactionView) -> bool {
        let Ok(transaction) = Transaction::from_bytes(&transaction.raw) else { return false };
        transaction.body().authorizations.iter().any(|authorization| {
            self.has(authorization.address)
                || authorization.authority().is_some_and(|signer| self.has(signer))
        })
    }

    /// Returns true if ABI-encoded values include one of the subjects. The zero address would match every zero.
    fn matches_abi_words(&self, data: &[u8]) -> bool {
        let mut addresses = self.0.iter().map(|subject| subject.address).filter(|address| !address.is_zero());
        let (words, _) = data.as_chunks::<32>();
        addresses.any(|address| words.contains(&address.into_word().0))
    }

    fn matches_log(&self, log: &LogView) -> bool {
        self.has(log.address)
            || self.0.iter().any(|subject| log.topics.contains(&subject.address.into_word()))
            || self.matches_abi_words(&log.data)
    }

    fn matches_call(&self, call: &TracedCall) -> bool {
        [Some(call.code_address), call.delegate, call.self_destructed_to]
            .into_iter()
            .flatten()
            .any(|address| self.has(address))
    }

    fn has(&self, address: Address) -> bool {
        self.0.iter().any(|subject| subject.address == address)
    }
}
