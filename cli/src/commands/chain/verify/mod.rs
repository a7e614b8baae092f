//! `synod chain verify`: checks the proof of an account or of a payment without any node.
//!
//! The check goes from the header to the account: the header's hash meets its own target; the header contains the
//! commitment's hash; the commitment contains the state root; the account is in the tree below that root. A payment
//! and its receipt are below two other roots. No file can
//! prove that the header is on the best chain. For that, compare its hash with a trusted one (`--block`), or consider
//! the work that it shows.
//!
//! Under a committee, a certificate signed by a quorum contains the header's hash. The committee itself is in the
//! genesis document (`--genesis`), or follows from it epoch by epoch. So that document is all that needs to be
//! trusted.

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

/// The longest proof that is read. A proof has a few kilobytes, 17 at most, and 2 to 20 more for each epoch.
const LENGTH_LIMIT: usize = 32 * 1024 * 1024;
/// The most values in a proof. It has up to 100,000 headers, and one value for each epoch.
const VALUES_LIMIT: usize = 400_000;

/// Check the proof of a balance or of a payment without any node
///
/// Under a committee, --genesis checks the block's certificate. Under proof of work, a payment needs --block; for a balance
/// without it, the check shows only how much work the block has. A shop should pass --account, --token and --amount.
///
/// Exit code 6 means that the proof does not hold, 3 that the payment failed, and 5 that the proof does not show whether tokens moved.
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  synod chain proof alice --out alice.proof.json\n  synod chain verify alice.proof.json --block 0x0000…\n  synod chain verify alice.proof.json --genesis genesis.json --account alice\n  synod chain verify receipt.json --genesis genesis.json --account shop --token gold --amount 12.5e18"
)]
pub(crate) struct Verify {
    /// A file made by `synod chain proof`, or - for standard input
    file: PathBuf,
    /// The block's hash, from a source that you trust
    #[arg(long, value_name = "HASH", value_parser = parse_hash)]
    block: Option<BlockHash>,
    /// The network's genesis document, from a source that you trust
    #[arg(long, value_name = "FILE")]
    genesis: Option<PathBuf>,
    /// The account that the proof must be about, or the payment's recipient: a name or an address
    #[arg(long, value_name = "ACCOUNT")]
    account: Option<String>,
    /// The ERC-20 token that the payment must be in, or SYN; any contract can claim to have moved tokens
    #[arg(long, value_name = "TOKEN")]
    token: Option<String>,
    /// The exact amount that --account must have received: 12.5; for a token that this wallet has not used, with its decimals: 12.5e18
    #[arg(long, value_name = "AMOUNT", requires = "account")]
    amount: Option<String>,
}

/// The part of a proof that tells its kind, and the fields of a payment's proof that are not about its block. Reading only known
/// fields keeps the memory in proportion to the file.
#[derive(Deserialize)]
struct Outline {
    receipts: Option<IgnoredAny>,
    #[serde(default)]
    headers: Vec<Bytes>,
    #[serde(default)]
    epochs: Vec<Bytes>,
}

/// The reason to trust the block.
#[derive(Debug, Serialize)]
#[serde(rename_all = "snake_case", tag = "because")]
enum Ground {
    /// Its header shows this many hashes of work.
    Work { work: String },
    /// A quorum of the committee, which follows from the genesis, signed that it is final.
    Certificate {
        signers: usize,
        members: usize,
        quorum: usize,
        epoch: u64,
        genesis: String,
        /// The assumption about the members that this rests on.
        #[serde(skip_serializing_if = "Option::is_none")]
        assumes: Option<&'static str>,
        /// The first epoch with that assumption, and what ordered in it. Its committee vouches for all later ones.
        #[serde(skip_serializing_if = "Option::is_none")]
        weakest: Option<Weakest>,
    },
    /// Only its hash was compared with the given one.
    Hash,
}

/// The epoch that a proof rests on most.
#[derive(Debug, Clone, Serialize)]
struct Weakest {
    epoch: u64,
    ordering: String,
}

/// The result of a proof that holds.
#[derive(Debug, Serialize)]
struct Verified {
    #[serde(flatten)]
    subject: Subject,
    height: u64,
    block_hash: String,
    trusted: bool,
    #[serde(flatten)]
    ground: Ground,
}

/// What a proof shows.
#[derive(Debug, Serialize)]
#[serde(untagged)]
enum Subject {
    Account { address: String, exists: bool, balance: Wei, nonce: u64 },
    Payment(Box<ProvenPayment>),
}

/// A proof whose subject matches its header.
struct Claim {
    subject: Subject,
    /// The account whose balance is proven.
    about: Option<Address>,
    header: Header,
    height: Height,
    /// The headers above it, up to the certified one.
    headers: Vec<Bytes>,
    certificate: Option<Bytes>,
    epochs: Vec<Bytes>,
}

fn parse_hash(text: &str) -> Result<BlockHash, String> {
    let digits = text.strip_prefix("0x").filter(|digits| digits.len() == 64);
    digits.and_then(|_| text.parse().ok()).ok_or_else(|| "a block's hash is 0x and 64 hex digits".to_owned())
}

impl Verify {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let text = files::read_input(&self.file, LENGTH_LIMIT)?;
        let malformed = |error: serde_json::Error| {
            Failure::usage("malformed", format!("{} is not a proof: {error}", self.file.display()))
                .hint("make a proof with `synod chain proof ACCOUNT --out FILE`")
        };
        let text = files::json(&text);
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
                "any contract can report a transfer of tokens; name the token that you accept with --token",
            );
        }
        payment.verdict()
    }

    /// Compares what the proof is about with the flags.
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
    Failure::new(Exit::Verification, "proof_refuted", format!("the proof does not hold: {problem}"))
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
        return Err("it is not about one transaction".to_owned());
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

/// Finds the reason to trust the block.
fn ground(claim: &Claim, is_trusted: bool, genesis: Option<&Genesis>) -> Result<Ground, String> {
    let committee = match genesis.and_then(|genesis| Some((genesis.hash(), EpochRecord::first(genesis)?))) {
        Some((genesis, first)) => Some(committee(claim, genesis, first)?),
        None => None,
    };
    match (committee, claim.header.bits) {
        (Some((committee, weakest)), _) => certified(claim, &committee, weakest),
        // A committee's blocks show no work.
        (None, 0) if is_trusted => Ok(Ground::Hash),
        (None, 0) if genesis.is_some() => {
            Err("a committee made the block, but the genesis names no committee".to_owned())
        }
        (None, 0) => {
            Err("a committee made the block, so its certificate must be checked: give --genesis genesis.json, or --block HASH".to_owned())
        }
        // Anybody can mine a chain of their own, and pay any address there.
        (None, _) if !is_trusted && matches!(claim.subject, Subject::Payment(_)) => Err(format!(
            "nothing in it shows that its mined block belongs to your network: get the hash from your own node with \
             `synod chain block {}`, and give it with --block",
            claim.height
        )),
        (None, _) => {
            let work = if claim.height.0 == 0 { U256::ZERO } else { work_of(&claim.header, claim.header.hash())? };
            Ok(Ground::Work { work: work.to_string() })
        }
    }
}

/// The block's committee, derived from the genesis' committee over the ends of the epochs between, and the first of these
/// whose members must not lie.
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

fn certified(claim: &Claim, committee: &Committee, weakest: Option<EpochRecord>) -> Result<Ground, String> {
    let bytes = claim.certificate.as_ref().ok_or("it has no certificate")?;
    let certificate = Certificate::from_bytes(bytes).map_err(|error| format!("certificate: {error}"))?;
    proofs::link(&claim.header, &claim.headers, &certificate)?;
    certificate.verify(committee).map_err(|error| format!("certificate: {error}"))?;
    Ok(Ground::Certificate {
        signers: certificate.signatures.count(),
        members: committee.len(),
        quorum: committee.quorum(),
        epoch: committee.epoch().0,
        genesis: committee.genesis().to_string(),
        assumes: weakest.as_ref().and_then(|record| record.model.assumption()),
        weakest: weakest.map(|record| Weakest { epoch: record.epoch.0, ordering: record.ordering }),
    })
}

/// The expected number of hashes for the header's own target, if its hash meets it.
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
        if self.trusted && !matches!(self.ground, Ground::Certificate { .. }) {
            return write!(formatter, "  which is the block given with --block");
        }
        match &self.ground {
            Ground::Work { work } => write!(
                formatter,
                "  which shows {work} hashes of work; to be sure, give the hash of a block that you trust with --block"
            ),
            Ground::Certificate { signers, members, quorum, epoch, genesis, assumes, weakest } => {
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
            Ground::Hash => Ok(()),
        }
    }
}
