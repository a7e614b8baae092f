//! `synod chain verify` verifies the proof of an account or a payment offline.
//!
//! Verification proceeds from the block header to the account. The header's hash must meet its own target.
//! The header contains the commitment's hash, the commitment contains the state root, and the account must be
//! in the tree under that root. A transaction and its receipt are proven against two other roots. No file can
//! prove that a mined header is on the best chain, so the user must compare it with a trusted hash
//! (`--block`) or rely on the amount of work.
//!
//! Under a committee, a quorum signs a certificate that contains the header's hash. The committee is either
//! defined in the genesis (`--genesis`) or derived from it epoch by epoch. The genesis is therefore the only
//! input that must be trusted.

mod payment;

use std::fmt;
use std::path::PathBuf;

use clap::Args;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use synod_api::types::{ProofView, TransactionView};
use synod_client::check::proofs::{self, Entry, PaymentProof};
use synod_consensus::committee::succession::follow_all;
use synod_consensus::committee::{Certificate, Committee, EpochRecord, Succession};
use synod_consensus::pow::Target;
use synod_node::files;
use synod_types::address::format_address;
use synod_types::{Address, B256, BlockHash, Bytes, Genesis, Header, Height, U256};

use self::payment::{Expected, ProvenPayment, parse_expected_amount};
use crate::context::Context;
use crate::failure::{Exit, Failure, Outcome};
use crate::genesis::read_genesis;
use crate::output::count;
use crate::wallet::draft::{Wei, both};
use crate::wallet::names::{Names, address_in};

/// The maximum size of a proof file, in bytes. A proof takes up to 17 kB, plus 2 to 20 kB for each epoch.
const LENGTH_LIMIT: usize = 32 * 1024 * 1024;
/// The maximum number of JSON values in a proof file. A valid proof has up to 100,000 headers, plus one value
/// for each epoch.
const VALUES_LIMIT: usize = 400_000;

/// Verify the proof of a balance or a payment offline
///
/// On a committee network, pass --genesis to verify the block's certificate. Under proof of work, a payment
/// proof requires --block; a balance proof without --block shows only how much work went into the block. To
/// accept a payment as a merchant, also pass --account, --token and --amount.
///
/// Exit code 6 means that the proof is invalid, 3 that the payment failed, and 5 that the proof does not show
/// whether tokens were transferred.
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  synod chain proof alice --out alice.proof.json\n  synod chain verify alice.proof.json --block 0x0000…\n  synod chain verify alice.proof.json --genesis genesis.json --account alice\n  synod chain verify receipt.json --genesis genesis.json --account shop --token gold --amount 12.5e18"
)]
pub(crate) struct Verify {
    /// Proof file from `synod chain proof`, or - for standard input
    file: PathBuf,
    /// Hash of the proof's block, from a source that you trust
    #[arg(long, value_name = "HASH", value_parser = parse_hash)]
    block: Option<BlockHash>,
    /// The network's genesis file, from a source that you trust
    #[arg(long, value_name = "FILE")]
    genesis: Option<PathBuf>,
    /// Require this account as the balance's owner or the payment's recipient (name or address)
    #[arg(long, value_name = "ACCOUNT")]
    account: Option<String>,
    /// Require a payment in this ERC-20 token, or in SYN (any contract can emit transfer events)
    #[arg(long, value_name = "TOKEN")]
    token: Option<String>,
    /// Require that --account received exactly this amount, such as 12.5
    ///
    /// For a token that this wallet has not used, give the token's decimals as an exponent: 12.5e18.
    #[arg(long, value_name = "AMOUNT", requires = "account")]
    amount: Option<String>,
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

/// The basis on which a proof's block is trusted.
#[derive(Debug, Serialize)]
#[serde(rename_all = "snake_case", tag = "because")]
enum TrustBasis {
    /// The block header has a valid proof of work, which takes `work` hashes on average.
    Work { work: String },
    /// A quorum of the committee, which was verified from the genesis, certified the block as final.
    Certificate {
        signers: usize,
        members: usize,
        quorum: usize,
        epoch: u64,
        genesis: String,
        /// The fault assumption that must hold for the certificate to prove finality. Present only if the
        /// chain has used a consensus protocol that does not tolerate Byzantine validators.
        #[serde(skip_serializing_if = "Option::is_none")]
        assumes: Option<&'static str>,
        /// The first epoch whose consensus protocol did not tolerate Byzantine validators. Each committee
        /// certifies its successor, so all later certificates also rely on the honesty of that epoch's
        /// committee.
        #[serde(skip_serializing_if = "Option::is_none")]
        weakest: Option<Weakest>,
    },
    /// The block is trusted only because its hash matches `--block`.
    Hash,
}

/// The first epoch in a proof whose consensus protocol does not tolerate Byzantine members.
#[derive(Debug, Clone, Serialize)]
struct Weakest {
    epoch: u64,
    ordering: String,
}

/// The output of `synod chain verify` for a valid proof.
#[derive(Debug, Serialize)]
struct Verified {
    #[serde(flatten)]
    subject: Subject,
    height: u64,
    block_hash: String,
    trusted: bool,
    #[serde(flatten)]
    ground: TrustBasis,
}

/// The account state or payment that a proof establishes.
#[derive(Debug, Serialize)]
#[serde(untagged)]
enum Subject {
    Account { address: String, exists: bool, balance: Wei, nonce: u64 },
    Payment(Box<ProvenPayment>),
}

/// A proof whose contents have been verified against its block header. The header itself is not yet trusted.
struct Claim {
    subject: Subject,
    /// The account whose balance is proven.
    about: Option<Address>,
    header: Header,
    height: Height,
    /// The headers that link the proof's block to a later, certified block.
    headers: Vec<Bytes>,
    certificate: Option<Bytes>,
    epochs: Vec<Bytes>,
}

fn parse_hash(text: &str) -> Result<BlockHash, String> {
    let digits = text.strip_prefix("0x").filter(|digits| digits.len() == 64);
    digits
        .and_then(|_| text.parse().ok())
        .ok_or_else(|| "a block hash must be 0x followed by 64 hex digits".to_owned())
}

impl Verify {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let text = files::read_input(&self.file, LENGTH_LIMIT)?;
        let malformed = |error: serde_json::Error| {
            Failure::usage("malformed", format!("{} is not a proof: {error}", self.file.display()))
                .hint("create a proof with `synod chain proof ACCOUNT --out FILE`")
        };
        let text = files::json(&text);
        // Counting commas bounds the number of values before the parser allocates memory for them.
        if text.matches(',').count() > VALUES_LIMIT {
            return Err(malformed(serde::de::Error::custom(format!(
                "it has more than {VALUES_LIMIT} values"
            ))));
        }
        let Outline { receipts, headers, epochs } = serde_json::from_str(&text).map_err(malformed)?;
        let claim = match receipts {
            Some(_) => payment(PaymentProof {
                inclusion: serde_json::from_str(&text).map_err(malformed)?,
                headers,
                epochs,
            }),
            None => account(serde_json::from_str(&text).map_err(malformed)?),
        };
        let claim = claim.map_err(refuted)?;
        let genesis = self.genesis.as_ref().map(|path| read_genesis(path, bad_genesis)).transpose()?;
        self.check_subject(&claim, context)?;
        let verified = check(claim, self.block, genesis.as_ref()).map_err(refuted)?;
        context.output.result(&verified);
        let Subject::Payment(payment) = &verified.subject else { return Ok(()) };
        if payment.has_token_transfers() && self.token.is_none() {
            context.output.warning(
                "any contract can report a transfer of tokens; specify the token that you accept \
                 with --token",
            );
        }
        payment.verdict()
    }

    /// Checks that the proven balance or payment matches `--account`, `--token` and `--amount`.
    fn check_subject(&self, claim: &Claim, context: &Context) -> Outcome<()> {
        let resolve = |text: &str| match address_in(text)? {
            Some(address) => Ok::<_, Failure>(address),
            None => Ok(Names::offline(context.home()?).account(text)?.address),
        };
        let account = self.account.as_deref().map(resolve).transpose()?;
        let names_asset = self.token.is_some() || self.amount.is_some();
        let Subject::Payment(payment) = &claim.subject else {
            return match &self.account {
                _ if names_asset => Err(refuted("it shows a balance, not a payment".to_owned())),
                Some(name) if account != claim.about => {
                    Err(refuted(format!("it is about {}, not about {name}", recipient(claim.about))))
                }
                _ => Ok(()),
            };
        };
        let token = self
            .token
            .as_deref()
            .filter(|name| !name.trim().eq_ignore_ascii_case("syn"))
            .map(resolve)
            .transpose()?;
        let amount =
            self.amount.as_deref().map(|text| parse_expected_amount(context, text, token)).transpose()?;
        payment.check(&Expected { account, token, amount, names_asset }).map_err(refuted)
    }
}

fn bad_genesis(problem: String) -> Failure {
    Failure::usage("bad_genesis", problem)
}

pub(super) fn refuted(problem: String) -> Failure {
    Failure::new(Exit::Verification, "proof_refuted", format!("the proof failed verification: {problem}"))
}

fn account(view: ProofView) -> Result<Claim, String> {
    let proof = proofs::account(&view)?;
    let ProofView { address, account, height, certificate, epochs, .. } = view;
    let balance = Wei(proof.account.balance);
    let nonce = proof.account.nonce;
    let subject =
        Subject::Account { address: format_address(&address), exists: account.is_some(), balance, nonce };
    Ok(Claim {
        subject,
        about: Some(address),
        header: proof.header,
        height,
        headers: Vec::new(),
        certificate,
        epochs,
    })
}

fn payment(PaymentProof { inclusion, headers, epochs }: PaymentProof) -> Result<Claim, String> {
    let block = proofs::inclusion(&inclusion)?;
    let [Entry { transaction, receipt, .. }] = &block.entries[..] else {
        return Err("it does not contain exactly one transaction".to_owned());
    };
    let transaction = TransactionView::new(transaction, receipt.transaction, transaction.sender());
    let subject = Subject::Payment(Box::new(ProvenPayment::new(transaction, receipt.into())));
    let height = block.commitment.height;
    Ok(Claim {
        subject,
        about: None,
        header: block.header,
        height,
        headers,
        certificate: inclusion.certificate,
        epochs,
    })
}

fn recipient(to: Option<Address>) -> String {
    to.map_or_else(|| "a new contract".to_owned(), |to| format_address(&to))
}

fn check(claim: Claim, trusted: Option<BlockHash>, genesis: Option<&Genesis>) -> Result<Verified, String> {
    let hash = claim.header.hash();
    if trusted.is_some_and(|trusted| trusted != hash) {
        return Err(format!("it is about block {hash}, not about the one given with --block"));
    }
    let trusted = trusted.is_some();
    let height = claim.height.0;
    let ground = ground(&claim, trusted, genesis)?;
    Ok(Verified { subject: claim.subject, height, block_hash: hash.to_string(), trusted, ground })
}

/// Establishes trust in the proof's block, through a certificate, a trusted hash or proof of work.
fn ground(claim: &Claim, is_trusted: bool, genesis: Option<&Genesis>) -> Result<TrustBasis, String> {
    let committee = match genesis.and_then(|genesis| Some((genesis.hash(), EpochRecord::first(genesis)?))) {
        Some((genesis, first)) => Some(committee(claim, genesis, first)?),
        None => None,
    };
    match (committee, claim.header.bits) {
        (Some((committee, weakest)), _) => certified(claim, &committee, weakest),
        // A committee's blocks have no proof of work, so their `bits` field is zero.
        (None, 0) if is_trusted => Ok(TrustBasis::Hash),
        (None, 0) if genesis.is_some() => {
            Err("the block was produced by a committee, but the genesis does not define one".to_owned())
        }
        (None, 0) => Err("the block was produced by a committee, so its certificate must be checked: pass \
                 --genesis genesis.json, or --block HASH"
            .to_owned()),
        // Work alone is not enough: anyone can mine a private chain and pay any address on it.
        (None, _) if !is_trusted && matches!(claim.subject, Subject::Payment(_)) => Err(format!(
            "nothing shows that the mined block belongs to your network: get its hash from your own \
             node with `synod chain block {}`, and pass it with --block",
            claim.height
        )),
        (None, _) => {
            let work =
                if claim.height.0 == 0 { U256::ZERO } else { work_of(&claim.header, claim.header.hash())? };
            Ok(TrustBasis::Work { work: work.to_string() })
        }
    }
}

/// Derives the block's committee by following the proof's committee changes from the genesis. Also returns
/// the first epoch whose protocol does not tolerate Byzantine members, if there is one.
fn committee(
    claim: &Claim,
    genesis: B256,
    first: EpochRecord,
) -> Result<(Committee, Option<EpochRecord>), String> {
    let ends: Result<Vec<_>, _> = claim.epochs.iter().map(|bytes| Succession::from_bytes(bytes)).collect();
    let ends = ends.map_err(|error| error.to_string())?;
    let mut records = std::iter::once(&first).chain(ends.iter().map(|end| &end.next));
    let weakest = records.find(|record| record.model.assumption().is_some()).cloned();
    let committee = follow_all(genesis, first, &ends).map_err(|error| error.to_string())?;
    Ok((committee, weakest))
}

fn certified(
    claim: &Claim,
    committee: &Committee,
    weakest: Option<EpochRecord>,
) -> Result<TrustBasis, String> {
    let bytes = claim.certificate.as_ref().ok_or("it has no certificate")?;
    let certificate = Certificate::from_bytes(bytes).map_err(|error| format!("certificate: {error}"))?;
    proofs::link(&claim.header, &claim.headers, &certificate)?;
    certificate.verify(committee).map_err(|error| format!("certificate: {error}"))?;
    Ok(TrustBasis::Certificate {
        signers: certificate.signatures.count(),
        members: committee.len(),
        quorum: committee.quorum(),
        epoch: committee.epoch().0,
        genesis: committee.genesis().to_string(),
        assumes: weakest.as_ref().and_then(|record| record.model.assumption()),
        weakest: weakest.map(|record| Weakest { epoch: record.epoch.0, ordering: record.ordering }),
    })
}

/// Verifies the header's proof of work, and returns the expected number of hashes needed to meet its target.
fn work_of(header: &Header, hash: BlockHash) -> Result<U256, String> {
    let target = Target::from_compact(header.bits).map_err(|error| error.to_string())?;
    if target.is_met_by(hash) {
        Ok(target.work().0)
    } else {
        Err("the block's hash does not meet its target".to_owned())
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Account { address, exists: false, .. } => writeln!(formatter, "✓ {address} does not exist"),
            Self::Account { address, balance, nonce, .. } => {
                writeln!(formatter, "✓ {address} holds {}, nonce {nonce}", both(balance.0))
            }
            Self::Payment(payment) => payment.fmt(formatter),
        }
    }
}

impl fmt::Display for Verified {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}", self.subject)?;
        writeln!(formatter, "  at block {} {}", self.height, self.block_hash)?;
        if self.trusted && !matches!(self.ground, TrustBasis::Certificate { .. }) {
            return write!(formatter, "  which is the block given with --block");
        }
        match &self.ground {
            TrustBasis::Work { work } => write!(
                formatter,
                "  which shows {work} hashes of work; to confirm that it is on your chain, pass a \
                 trusted block hash with --block"
            ),
            TrustBasis::Certificate { signers, members, quorum, epoch, genesis, assumes, weakest } => {
                write!(
                    formatter,
                    "  which is final: {signers} of the {} of epoch {epoch} of genesis {genesis} signed it; {quorum} {} needed",
                    count(*members as u64, "member"),
                    if *quorum == 1 { "is" } else { "are" }
                )?;
                assumes.map_or(Ok(()), |assumes| write!(formatter, "\n  safe if {assumes}"))?;
                match weakest.as_ref().filter(|weakest| weakest.epoch != *epoch) {
                    Some(Weakest { epoch, ordering }) => {
                        write!(formatter, " in epoch {epoch}, which {ordering} ordered")
                    }
                    None => Ok(()),
                }
            }
            TrustBasis::Hash => Ok(()),
        }
    }
}
