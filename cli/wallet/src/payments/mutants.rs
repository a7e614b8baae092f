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
    /// execute it later. Breaks engine rule 1.
    RejectionEndsPayment,
    /// Leaves nonce gaps below a payment unfilled, so that the payment cannot execute. Breaks engine rule 1.
    NoGapFilling,
    /// Omits the random salt from transactions, so that two separate payments can have the same transaction
    /// id. Breaks engine rule 2.
    NoSalt,
    /// Counts a payment as made if any transaction with the same nonce, recipient, value and data succeeds,
    /// even one signed elsewhere. Breaks engine rule 2.
    EqualTransactionIsOwn,
    /// Treats a payment as not made when an identical transaction signed elsewhere uses its nonce, although
    /// that transaction may be a fee bump of the payment. Breaks engine rule 4.
    EqualTransactionFreesNonce,
    /// Uses only the first node's response to a submitted transaction, and ignores the other nodes. Breaks
    /// engine rule 8.
    FirstNodeDecides,
    /// Abandons a payment when a node claims, without proof, that its nonce is already used. Breaks engine
    /// rule 8.
    NodeIsBelieved,
    /// Gives a forced row a nonce of its own, beside the row that it replaces. Breaks engine rule 4.
    NoNonceSharing,
    /// Lets a new name succeed through the transaction of an equal, rejected payment. Breaks engine rule 2.
    NewNameTakesReceipt,
    /// Stops listing a payment when its nonce is lost. Breaks engine rule 3.
    DebtEndsWithNonce,
    /// Makes a new payment for a plain request that equals an owed row. Breaks engine rule 5.
    RowByHandIsSeparate,
    /// Assumes that the user knows which rows a stopped run has paid. Breaks engine rule 5.
    StoppedRunIsForgotten,
    /// Makes a new payment when the user repeats one that was announced as dropped. Breaks engine rule 5.
    RetractionIsForgotten,
    /// Lets `--again` close an equal payment whose block is pruned. Breaks engine rule 5.
    AgainClosesUnknownPayment,
    /// Lets `--again` close an old, unseen success before it has printed anything. Breaks engine rule 5.
    AgainClosesStalePaymentEarly,
    /// Cancels a payment although that releases other rows. Breaks engine rule 6.
    CancelIgnoresRows,
    /// Cancels a run's rows in nonce order, which releases the later ones. Breaks engine rule 6.
    CancelLowestFirst,
    /// Fills a nonce gap without naming the rows behind it. Breaks engine rule 6.
    ReleasesSilently,
    /// Believes a first rejection under proof of work without a lookup. Breaks engine rule 1.
    RejectionIsNotLookedUp,
    /// Believes a first rejection although a block has used the nonce. Breaks engine rule 1.
    RejectionIgnoresBlock,
    /// Believes a first rejection although another wallet's pending transaction has the nonce. Breaks engine rule 1.
    RejectionIgnoresMempool,
    /// Submits a retry although another wallet's payment holds its nonce. Breaks engine rule 1.
    RetryEvicts,
    /// Never compares stored receipts with the chain. Breaks engine rule 7.
    JournalOutranksChain,
    /// Leaves a payment owed when it is retried early, as a new payment would. Breaks engine rule 9.
    EarlyRetryIsSeparate,
    /// Retries early although the cancellation is in no block. Breaks engine rule 9.
    PendingCancellationAllowsRetry,
    /// Goes on with an early retry although the first transaction has succeeded. Breaks engine rule 9.
    RevivalIsIgnored,
    /// Pays a name without looking for the transactions of other machines, as release 0.8.0 does. Breaks engine rule 10.
    PaysWithoutFetching,
    /// Compares a name only with the executed transactions. Breaks engine rule 10.
    PendingTransactionsAreIgnored,
    /// Pays a name although no node shows which transaction has used a nonce. Breaks engine rule 10.
    MissingTransactionIsIgnored,
    /// Takes a transaction with a reference's own tag for that of another reference. Breaks engine rule 10.
    TagIsIgnored,
    /// Submits a pending row again although another machine has paid it meanwhile. Breaks engine rule 10. Random
    /// walks rarely get there, so this mutant and the next have a test of their own, and are not in `ALL`.
    ResubmitsWithoutComparing,
    /// Submits the lost reference of an earlier command, although another machine has paid it. Breaks engine rule 10.
    ResubmitsOtherNames,
    /// Gives a reference a nonce of its own, beside an equal plain payment whose result was not shown. Breaks engine
    /// rule 4.
    AddedReferenceIsSeparate,
    /// Makes a new payment for a plain request that equals a reference whose result was not shown. Breaks engine rule 5.
    ReferenceCountsAsShown,
    /// Does not load the finished rows of a stopped run that equal a plain request. Only a comparison with a whole
    /// journal detects this mutant, so it is not in `ALL`.
    UnseenRowsStayOnDisk,
}

#[cfg(test)]
impl Mutant {
    pub(super) const ALL: [Self; 36] = [
        Self::UnsettledBlockFreesNonce,
        Self::UnsettledFailureFreesNonce,
        Self::ExpiryIgnoresNonce,
        Self::SubmitWithoutRecord,
        Self::RejectionEndsPayment,
        Self::NoGapFilling,
        Self::NoSalt,
        Self::EqualTransactionIsOwn,
        Self::EqualTransactionFreesNonce,
        Self::FirstNodeDecides,
        Self::NodeIsBelieved,
        Self::NoNonceSharing,
        Self::NewNameTakesReceipt,
        Self::DebtEndsWithNonce,
        Self::RowByHandIsSeparate,
        Self::StoppedRunIsForgotten,
        Self::RetractionIsForgotten,
        Self::AgainClosesUnknownPayment,
        Self::AgainClosesStalePaymentEarly,
        Self::CancelIgnoresRows,
        Self::CancelLowestFirst,
        Self::ReleasesSilently,
        Self::RejectionIsNotLookedUp,
        Self::RejectionIgnoresBlock,
        Self::RejectionIgnoresMempool,
        Self::RetryEvicts,
        Self::JournalOutranksChain,
        Self::EarlyRetryIsSeparate,
        Self::PendingCancellationAllowsRetry,
        Self::RevivalIsIgnored,
        Self::PaysWithoutFetching,
        Self::PendingTransactionsAreIgnored,
        Self::MissingTransactionIsIgnored,
        Self::TagIsIgnored,
        Self::AddedReferenceIsSeparate,
        Self::ReferenceCountsAsShown,
    ];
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
