//! Defines mutants: deliberate bugs in the payment engine that the model checker must detect. They can be
//! activated only in this crate's tests. The rule numbers refer to the list in the `engine` module.

/// A deliberate bug in the payment engine, used to test that the model checker detects it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mutant {
    /// Treats a payment as not made as soon as another transaction uses its nonce, although a reorganisation
    /// could still undo that transaction. Breaks engine rule 1.
    UnsettledBlockFreesNonce,
    /// Retries a failed payment with a new nonce, although a reorganisation could still make the original
    /// succeed. Breaks engine rule 1.
    UnsettledFailureFreesNonce,
    /// Declares a payment expired without checking that its nonce is unused, so the payment may in fact have
    /// executed. Breaks engine rule 1.
    ExpiryIgnoresNonce,
    /// Submits a transaction without first saving it in the payment journal. Breaks engine rule 1.
    SubmitWithoutRecord,
    /// Treats a rejected payment as not made, although a Byzantine validator could keep the transaction and
    /// execute it later. Breaks engine rule 2.
    RejectionEndsPayment,
    /// Creates a new payment when the user repeats a rejected one, instead of reusing the rejected payment
    /// and its nonce. Breaks engine rule 2.
    NoTakeover,
    /// Leaves nonce gaps below a payment unfilled, so that the payment cannot execute. Breaks engine rule 2.
    NoGapFilling,
    /// Omits the random salt from transactions, so that two separate payments can have the same transaction
    /// id. Breaks engine rule 3.
    NoSalt,
    /// Counts a payment as made if any transaction with the same nonce, recipient, value and data succeeds,
    /// even one signed elsewhere. Breaks engine rule 3.
    EqualTransactionIsOwn,
    /// Treats a payment as not made when an identical transaction signed elsewhere uses its nonce, although
    /// that transaction may be a fee bump of the payment. Breaks engine rule 4.
    EqualTransactionFreesNonce,
    /// Uses only the first node's response to a submitted transaction, and ignores the other nodes. Breaks
    /// engine rule 5.
    FirstNodeDecides,
    /// Abandons a payment when a node claims, without proof, that its nonce is already used. Breaks engine
    /// rule 6.
    NodeIsBelieved,
}

#[cfg(test)]
thread_local! {
    /// The deliberate bug that a test has enabled on this thread, if any.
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
