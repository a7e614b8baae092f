//! `synod chain verify` verifies the proof of an account or a payment offline.

mod payment;

use std::fmt;
use std::path::PathBuf;

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_client::proof_file::payment::{Expected, ProvenPayment};
use synod_client::proof_file::trust::{TrustBasis, TrustError, Weakest};
use synod_client::proof_file::{LENGTH_LIMIT, ProofError, ProofFile, ProofSubject, invalid_proof_failure};
use synod_files::read;
use synod_types::address::format_address;
use synod_types::{BlockHash, UnixMillis};
use synod_wallet::names::{Names, address_in};
use synod_wallet::payments::draft::{Wei, format_syn_and_wei};
use synod_wallet::text::date;

use self::payment::{parse_expected_amount, write_payment};
use crate::context::Context;
use crate::genesis::read_genesis;
use crate::output::count;

/// Verify the proof of a balance or a payment offline
///
/// On a committee network, pass --genesis to verify the block's certificate. Under proof of work, pass --block
/// instead; a balance proof with neither flag shows only how much work went into the block. To accept a payment
/// as a merchant, also pass --account, --token and --amount, and check the sender and the date.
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
    ///
    /// The recipient must have received a positive amount of SYN, or of the token given with --token. A positive
    /// balance passes too, so add --token or --amount to accept only a payment.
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

/// The output of `synod chain verify` for a valid proof.
#[derive(Debug, Serialize)]
struct Verified {
    #[serde(flatten)]
    subject: Subject,
    height: u64,
    block_hash: String,
    time: UnixMillis,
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

fn parse_hash(text: &str) -> Result<BlockHash, String> {
    let digits = text.strip_prefix("0x").filter(|digits| digits.len() == 64);
    digits
        .and_then(|_| text.parse().ok())
        .ok_or_else(|| "a block hash must be 0x followed by 64 hex digits".to_owned())
}

impl Verify {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let text = read::read_input(&self.file, LENGTH_LIMIT)?;
        let proof = ProofFile::parse(&text).map_err(|error| match error {
            ProofError::Malformed(problem) => {
                Failure::usage(codes::MALFORMED, format!("{} is not a proof: {problem}", self.file.display()))
                    .hint("create a proof with `synod chain proof ACCOUNT --out FILE`")
            }
            ProofError::Refuted(problem) => invalid_proof_failure(problem),
        })?;
        let genesis =
            self.genesis.as_ref().map(|path| read_genesis(path, bad_genesis_failure)).transpose()?;
        self.check_subject(&proof.subject, context)?;
        let verified = Verified {
            ground: proof.establish_trust(self.block, genesis.as_ref()).map_err(untrusted_block_failure)?,
            height: proof.block.height.0,
            block_hash: proof.block.header.hash().to_string(),
            time: proof.block.time,
            trusted: self.block.is_some(),
            subject: proof.subject.into(),
        };
        context.output.result(&verified);
        if genesis.is_some() && matches!(verified.ground, TrustBasis::Work { .. }) {
            context.output.warning("a mined block does not name its genesis, so only --block was checked");
        }
        let Subject::Payment(payment) = &verified.subject else { return Ok(()) };
        if !payment.token_transfers.is_empty() && self.token.is_none() {
            context.output.warning(
                "any contract can report a transfer of tokens; specify the token that you accept \
                 with --token",
            );
        }
        payment.require_success()
    }

    /// Checks that the proven balance or payment matches `--account`, `--token` and `--amount`.
    fn check_subject(&self, subject: &ProofSubject, context: &Context) -> Outcome<()> {
        let resolve = |text: &str| match address_in(text)? {
            Some(address) => Ok::<_, Failure>(address),
            None => Ok(Names::offline(context.home()?).account(text)?.address),
        };
        let account = self.account.as_deref().map(resolve).transpose()?;
        let names_asset = self.token.is_some() || self.amount.is_some();
        let payment = match (subject, &self.account) {
            (ProofSubject::Payment(payment), _) => payment,
            _ if names_asset => {
                return Err(invalid_proof_failure("it shows a balance, not a payment".to_owned()));
            }
            (ProofSubject::Account { address, .. }, Some(name)) if account != Some(*address) => {
                return Err(invalid_proof_failure(format!(
                    "it is about {}, not about {name}",
                    format_address(address)
                )));
            }
            (ProofSubject::Account { balance, .. }, Some(name)) if balance.is_zero() => {
                return Err(invalid_proof_failure(format!(
                    "it shows no payment, only that {name} holds nothing"
                ))
                .hint("to verify that an account is empty, omit --account"));
            }
            _ => return Ok(()),
        };
        let token = self
            .token
            .as_deref()
            .filter(|name| !name.trim().eq_ignore_ascii_case("syn"))
            .map(resolve)
            .transpose()?;
        let amount =
            self.amount.as_deref().map(|text| parse_expected_amount(context, text, token)).transpose()?;
        payment.check(&Expected { account, token, amount, names_asset }).map_err(|problem| {
            let failure = invalid_proof_failure(problem);
            if self.token.is_some() || payment.token_transfers.is_empty() {
                return failure;
            }
            // The hint must not name the proof's token, which may be an imitation.
            failure.hint("if you accept a token, take its address from its issuer, and pass it with --token")
        })
    }
}

fn bad_genesis_failure(problem: String) -> Failure {
    Failure::usage(codes::BAD_GENESIS, problem)
}

/// Words a reason to distrust the proof's block in terms of the command's flags.
fn untrusted_block_failure(error: TrustError) -> Failure {
    invalid_proof_failure(match error {
        TrustError::OtherBlock(hash) => {
            format!("it is about block {hash}, not about the one given with --block")
        }
        TrustError::NeedsGenesis => format!("{error}: pass --genesis genesis.json, or --block HASH"),
        TrustError::NeedsBlockHash(height) => format!(
            "{error}: get its hash from your own node with `synod chain block {height}`, and pass it with --block"
        ),
        TrustError::Invalid(problem) => problem,
    })
}

impl From<ProofSubject> for Subject {
    fn from(subject: ProofSubject) -> Self {
        match subject {
            ProofSubject::Account { address, exists, balance, nonce } => {
                Self::Account { address: format_address(&address), exists, balance: Wei(balance), nonce }
            }
            ProofSubject::Payment(payment) => Self::Payment(payment),
        }
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Account { address, exists: false, .. } => writeln!(formatter, "✓ {address} does not exist"),
            Self::Account { address, balance, nonce, .. } => {
                writeln!(formatter, "✓ {address} holds {}, nonce {nonce}", format_syn_and_wei(balance.0))
            }
            Self::Payment(payment) => write_payment(payment, formatter),
        }
    }
}

impl fmt::Display for Verified {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}", self.subject)?;
        if matches!(self.subject, Subject::Account { .. }) {
            writeln!(formatter, "  this is a balance, and no proof of a payment")?;
        }
        writeln!(formatter, "  at block {} {}", self.height, self.block_hash)?;
        writeln!(formatter, "  dated {} UTC", date::format_to_minute(self.time))?;
        if self.trusted && !matches!(self.ground, TrustBasis::Certificate { .. }) {
            return write!(formatter, "  the block is the one given with --block");
        }
        match &self.ground {
            TrustBasis::Work { work } => write!(
                formatter,
                "  the block shows {work} hashes of work; to confirm that it is on your chain, pass a \
                 trusted block hash with --block"
            ),
            TrustBasis::Certificate { signers, members, quorum, epoch, genesis, assumes, weakest } => {
                write!(
                    formatter,
                    "  the block is final: {signers} of the {} of epoch {epoch} of genesis {genesis} signed it; {quorum} {} needed",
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
