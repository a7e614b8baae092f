//! Verifies the file with a proof of an account or a payment, without a node.
//!
//! Verification proceeds from the block header to the account. The header's hash must meet its own target.
//! The header contains the commitment's hash, the commitment contains the state root, and the account must be
//! in the tree under that root. A transaction and its receipt are proven against two other roots. No file can
//! prove that a mined header is on the best chain, so the user must compare it with a trusted hash
//! or rely on the amount of work.
//!
//! Under a committee, a quorum signs a certificate that contains the header's hash. The committee is either
//! defined in the genesis or derived from it epoch by epoch. The genesis is therefore the only
//! input that must be trusted.

pub mod payment;
pub mod trust;

use std::fmt::Display;

use serde::Deserialize;
use serde::de::IgnoredAny;
use synod_api::codes;
use synod_api::types::{ProofView, TransactionView};
use synod_types::{Address, Bytes, Commitment, Header, Height, U256, UnixMillis};

use self::payment::ProvenPayment;
use crate::check::proofs::{self, Entry, PaymentProof};
use crate::failure::{Exit, Failure};

/// The maximum size of a proof file, in bytes. A proof takes up to 17 kB, plus 2 to 20 kB for each epoch.
pub const LENGTH_LIMIT: usize = 32 * 1024 * 1024;
/// The maximum number of JSON values in a proof file. A valid proof has up to 100,000 headers, plus one value
/// for each epoch.
const VALUES_LIMIT: usize = 400_000;

/// A proof whose contents have been verified against its block header. The header itself is not yet trusted.
pub struct ProofFile {
    pub subject: ProofSubject,
    pub block: ClaimedBlock,
}

/// The account state or payment that a proof establishes.
pub enum ProofSubject {
    Account { address: Address, exists: bool, balance: U256, nonce: u64 },
    Payment(Box<ProvenPayment>),
}

/// A proof's block, with the evidence that it is final.
pub struct ClaimedBlock {
    pub header: Header,
    pub height: Height,
    /// The block's timestamp, which the header's hash covers.
    pub time: UnixMillis,
    /// The headers that link the proof's block to a later, certified block.
    headers: Vec<Bytes>,
    certificate: Option<Bytes>,
    epochs: Vec<Bytes>,
}

/// The reason why a text is not a valid proof.
pub enum ProofError {
    Malformed(String),
    Refuted(String),
}

/// The fields that are read first from a proof file, to find out which kind of proof it is. Only a payment
/// proof has `receipts`; `headers` and `epochs` link its block to the committee that certified it. All other
/// fields are skipped, which keeps memory use proportional to the file size.
#[derive(Deserialize)]
struct Outline {
    receipts: Option<IgnoredAny>,
    #[serde(default)]
    headers: Vec<Bytes>,
    #[serde(default)]
    epochs: Vec<Bytes>,
}

impl ProofFile {
    /// Parses a proof, and checks its contents against its block header.
    pub fn parse(text: &str) -> Result<Self, ProofError> {
        if text.len() > LENGTH_LIMIT {
            return Err(ProofError::Malformed(format!("it is larger than {} MiB", LENGTH_LIMIT >> 20)));
        }
        let text = synod_files::read::json(text.trim_start_matches('\u{feff}'));
        // Counting commas bounds the number of values before the parser allocates memory for them.
        if text.matches(',').count() > VALUES_LIMIT {
            return Err(ProofError::Malformed(format!("it has more than {VALUES_LIMIT} values")));
        }
        let malformed = |error: serde_json::Error| ProofError::Malformed(error.to_string());
        let Outline { receipts, headers, epochs } = serde_json::from_str(&text).map_err(malformed)?;
        let proof = if receipts.is_some() {
            let inclusion = serde_json::from_str(&text).map_err(malformed)?;
            Self::of_payment(PaymentProof { inclusion, headers, epochs })
        } else {
            Self::of_account(serde_json::from_str(&text).map_err(malformed)?)
        };
        proof.map_err(ProofError::Refuted)
    }

    fn of_account(view: ProofView) -> Result<Self, String> {
        let proof = proofs::account(&view).map_err(|error| error.to_string())?;
        let ProofView { address, account, height, certificate, epochs, .. } = view;
        Ok(Self {
            subject: ProofSubject::Account {
                address,
                exists: account.is_some(),
                balance: proof.account.balance,
                nonce: proof.account.nonce,
            },
            block: ClaimedBlock {
                header: proof.header,
                height,
                time: block_time(&proof.header, &proof.commitment),
                headers: Vec::new(),
                certificate,
                epochs,
            },
        })
    }

    fn of_payment(PaymentProof { inclusion, headers, epochs }: PaymentProof) -> Result<Self, String> {
        let block = proofs::inclusion(&inclusion).map_err(|error| error.to_string())?;
        let [Entry { transaction, receipt, .. }] = &block.entries[..] else {
            return Err("it does not contain exactly one transaction".to_owned());
        };
        let transaction = TransactionView::new(transaction, receipt.transaction, transaction.sender());
        let height = block.commitment.height;
        Ok(Self {
            subject: ProofSubject::Payment(Box::new(ProvenPayment::new(transaction, receipt.into()))),
            block: ClaimedBlock {
                header: block.header,
                height,
                time: block_time(&block.header, &block.commitment),
                headers,
                certificate: inclusion.certificate,
                epochs,
            },
        })
    }
}

fn block_time(header: &Header, commitment: &Commitment) -> UnixMillis {
    UnixMillis(u64::from(header.time) * 1000 + u64::from(commitment.millis))
}

/// Returns the failure for a proof that does not hold.
pub fn invalid_proof_failure(problem: impl Display) -> Failure {
    Failure::new(
        Exit::Verification,
        codes::PROOF_REFUTED,
        format!("the proof failed verification: {problem}"),
    )
}
