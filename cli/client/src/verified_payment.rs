//! Lets a program check a customer's proof of payment without a node.

use synod_api::codes;
use synod_types::{Address, BlockHash, Genesis, Height, TransactionId, U256};

use crate::failure::Failure;
use crate::proof_file::payment::ProvenPayment;
use crate::proof_file::trust::TrustBasis;
use crate::proof_file::{ProofError, ProofFile, ProofSubject, invalid_proof_failure};
use crate::token_transfer::TokenTransfer;

/// The one input that the verification of a proof must trust.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub enum TrustAnchor<'a> {
    /// The genesis of a network with a committee, whose certificate then shows that the payment is final.
    Genesis(&'a Genesis),
    /// The hash of the payment's block, from your own node. Proof of work needs this, and you must judge yourself
    /// whether the block is deep enough.
    Block(BlockHash),
}

/// A successful transaction in a trusted block. It may have paid anyone, so check what your account received.
#[derive(Debug)]
pub struct VerifiedPayment {
    payment: Box<ProvenPayment>,
    height: Height,
    basis: TrustBasis,
}

/// Verifies the text of a file that `synod chain proof --payment` wrote.
///
/// ```
#[doc = include_str!("proof_example.rs")]
/// ```
///
/// # Errors
/// The failure's kind is `InvalidInput` if the text is not a proof, and `FalseResponse` if the proof does not hold
/// under `anchor`. It is `TransactionFailed` or `OutcomeUnclear` if the transaction failed, or if a token
/// reports no transfer to the recipient.
pub fn verify_payment(proof: &str, anchor: TrustAnchor<'_>) -> Result<VerifiedPayment, Failure> {
    let proof = ProofFile::parse(proof).map_err(|error| match error {
        ProofError::Malformed(problem) => {
            Failure::usage(codes::MALFORMED, format!("the text is not a proof: {problem}"))
        }
        ProofError::Refuted(problem) => invalid_proof_failure(problem),
    })?;
    let basis = match anchor {
        TrustAnchor::Genesis(genesis) => proof.establish_trust(None, Some(genesis)),
        TrustAnchor::Block(hash) => proof.establish_trust(Some(hash), None),
    };
    let basis = basis.map_err(invalid_proof_failure)?;
    let ProofSubject::Payment(payment) = proof.subject else {
        return Err(invalid_proof_failure("it shows a balance, not a payment"));
    };
    // A failed transaction still has a value and a recipient, which must not count as received.
    payment.require_success()?;
    Ok(VerifiedPayment { payment, height: proof.block.height, basis })
}

impl VerifiedPayment {
    /// Returns the transaction's id. Anyone can present a proof any number of times, so accept each id only once.
    pub fn id(&self) -> TransactionId {
        self.payment.transaction.id
    }

    /// Returns the account that signed the transaction.
    pub fn sender(&self) -> Address {
        self.payment.transaction.sender
    }

    /// Returns the height of the transaction's block.
    pub fn height(&self) -> Height {
        self.height
    }

    /// Returns the wei that the transaction sent directly to `account`. No proof covers payments by contracts.
    ///
    /// This is the transaction's value. If `account` has code, that code may have refunded or forwarded it. A
    /// payment from `account` to itself also counts, so check [`Self::sender`].
    pub fn received(&self, account: Address) -> U256 {
        self.payment.net_amount_received(account, None)
    }

    /// Returns the amount of `token` that `account` received after any fees, in the token's smallest unit.
    pub fn received_tokens(&self, token: Address, account: Address) -> U256 {
        self.payment.net_amount_received(account, Some(token))
    }

    /// Returns all ERC-20 transfers that the transaction reports.
    pub fn token_transfers(&self) -> &[TokenTransfer] {
        &self.payment.token_transfers
    }

    /// Returns what the certificate assumes, if the chain has used an ordering that tolerates only crashes.
    pub fn assumption(&self) -> Option<&str> {
        match self.basis {
            TrustBasis::Certificate { assumes, .. } => assumes,
            _ => None,
        }
    }
}
