//! Deliberately broken rules, which the model checker must catch. They exist only in this crate's tests.

/// A way to break one rule of the payment engine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mutant {
    /// Rule 1: another transaction frees the nonce before its block is settled.
    UnsettledBlockFreesNonce,
    /// Rule 1: a failed transaction is tried again before its block is settled.
    UnsettledFailureFreesNonce,
    /// Rule 1: a payment expires although its nonce is used.
    ExpiryIgnoresNonce,
    /// Rule 1: a transaction is submitted without a record of its nonce.
    SubmitWithoutRecord,
    /// Rule 2: a rejection ends a payment under a committee.
    RejectionEndsPayment,
    /// Rule 2: an equal request does not take over a rejected payment.
    NoTakeover,
    /// Rule 2: gaps below a payment's nonce stay unfilled.
    NoGapFilling,
    /// Rule 3: transactions have no salt.
    NoSalt,
    /// Rule 3: any equal transaction counts as the payment's own.
    EqualTransactionIsOwn,
    /// Rule 4: an unknown equal transaction frees the nonce.
    EqualTransactionFreesNonce,
    /// Rule 5: only the first node's response to a submission counts.
    FirstNodeDecides,
    /// Rule 6: a node's explanation that the nonce is used is believed.
    NodeIsBelieved,
}

#[cfg(test)]
thread_local! {
    /// The mutant that is active on this thread.
    pub(super) static ACTIVE: std::cell::Cell<Option<Mutant>> = const { std::cell::Cell::new(None) };
}

#[cfg(test)]
pub(super) fn is_broken(mutant: Mutant) -> bool {
    ACTIVE.get() == Some(mutant)
}

#[cfg(not(test))]
pub(super) const fn is_broken(_: Mutant) -> bool {
    false
}
