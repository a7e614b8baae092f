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
    /// Stops listing a payment when its nonce is lost. Breaks engine rule 3.
    DebtEndsWithNonce,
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
    /// Submits a retry although another wallet's payment holds its nonce. Breaks engine rule 1.
    RetryEvicts,
    /// Never compares stored receipts with the chain. Breaks engine rule 7.
    JournalOutranksChain,
    /// Goes on with a retry although a superseded transaction has succeeded. Breaks engine rule 2.
    RevivalIsIgnored,
    /// Pays a name without looking for the transactions of other machines, as release 0.8.0 does. Breaks engine rule 9.
    PaysWithoutFetching,
    /// Compares a name only with the executed transactions. Breaks engine rule 9.
    PendingTransactionsAreIgnored,
    /// Pays a name although no node shows which transaction has used a nonce. Breaks engine rule 9.
    MissingTransactionIsIgnored,
    /// Submits the lost reference of an earlier command, although another machine has paid it. Breaks engine rule 9.
    ResubmitsOtherNames,
    /// Makes a new payment for a plain request that equals a reference whose result was not shown. Breaks engine rule 4.
    ReferenceCountsAsShown,
    /// Signs a named payment without its claim, so that the ledger cannot guard it. Breaks engine rule 2.
    NoClaim,
    /// Retries a named payment early although the network lacks the rule `payment_names`. Breaks engine rule 1.
    RuleIsAssumed,
    /// Overlooks another machine's payment of a name. Breaks engine rule 2.
    ForeignClaimIsIgnored,
    /// Replaces a group although one of its names is paid, or can still succeed. Breaks engine rule 2.
    OtherContentIsIgnored,
    /// Pays a file that adds a group to its run and lacks another. Breaks engine rule 4.
    ExchangedGroupIsPaid,
    /// Pays a cancelled name that the command does not reopen. Breaks engine rule 3.
    CancelledNameIsPaid,
    /// Makes a new payment beside an equal one that is unfinished. Breaks engine rule 4.
    EqualPaymentIsIgnored,
    /// Pays an owed name although an equal payment has succeeded since. Breaks engine rule 4.
    LaterPaymentIsIgnored,
    /// Treats an edited name as new, so that a payment by hand since its first version is missed. Breaks engine rule 4.
    EditForgetsEarlierVersion,
    /// Pays a name although an equal transaction without a name has succeeded. Breaks engine rule 4.
    NamelessPaymentIsIgnored,
    /// Pays a name without looking for its record, although transactions are missing. Breaks engine rule 9.
    NameIsNotLookedUp,
    /// The simulated ledger lacks its check, although the wallet relies on it.
    #[cfg(test)]
    LedgerIgnoresClaims,
    /// Does not load the finished rows of a stopped run that equal a plain request. Only a comparison with a whole
    /// journal detects this mutant, so it is not in `ALL`.
    UnseenRowsStayOnDisk,
}

#[cfg(test)]
impl Mutant {
    pub(super) const ALL: &[Self] = &[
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
        Self::DebtEndsWithNonce,
        Self::StoppedRunIsForgotten,
        Self::RetractionIsForgotten,
        Self::AgainClosesUnknownPayment,
        Self::AgainClosesStalePaymentEarly,
        Self::CancelIgnoresRows,
        Self::CancelLowestFirst,
        Self::ReleasesSilently,
        Self::RetryEvicts,
        Self::JournalOutranksChain,
        Self::RevivalIsIgnored,
        Self::PaysWithoutFetching,
        Self::PendingTransactionsAreIgnored,
        Self::MissingTransactionIsIgnored,
        Self::ReferenceCountsAsShown,
        Self::ResubmitsOtherNames,
        Self::LedgerIgnoresClaims,
        Self::NoClaim,
        Self::RuleIsAssumed,
        Self::ForeignClaimIsIgnored,
        Self::OtherContentIsIgnored,
        Self::ExchangedGroupIsPaid,
        Self::CancelledNameIsPaid,
        Self::EqualPaymentIsIgnored,
        Self::LaterPaymentIsIgnored,
        Self::EditForgetsEarlierVersion,
        Self::NamelessPaymentIsIgnored,
        Self::NameIsNotLookedUp,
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
