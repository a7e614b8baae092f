//! `synod chain proof` fetches a proof of a balance or a payment, which anyone can verify without trusting
//! the node.

use std::fmt;
use std::path::PathBuf;

use clap::Args;
use serde::Serialize;
use synod_api::types::ProofView;
use synod_client::check::proofs;
use synod_client::failure::{Failure, Outcome};
use synod_client::proof_file::ProofFile;
use synod_types::address::format_address;
use synod_types::{BlockHash, Bytes, Height, TransactionId};
use synod_wallet::names::trim_pasted;
use synod_wallet::payments::name::parse_name;

use crate::context::{Context, Session};
use crate::output::shell_quote;
use crate::output_file::OutputKind;
use crate::paying::reference::{payers_of_reference, transaction_of_reference};
use crate::wallet::values::parse_id;

const PROOF_FILE: OutputKind =
    OutputKind { flag: "--out", name: "a proof", is_own: |text| ProofFile::parse(text).is_ok() };

/// Fetch a proof of an account's balance or of a payment, for `synod chain verify`
#[derive(Debug, Args)]
#[command(
    override_usage = "synod chain proof [OPTIONS] <ACCOUNT>\n       synod chain proof [OPTIONS] --payment <ID>",
    after_help = "Example:\n  synod chain proof alice --out alice.proof.json\n  synod chain verify alice.proof.json\n  synod chain proof --payment 0xd5405721e9dba7f3b51da6ea30155cdf8bcdb611e3b72702da7bba4d4ce114a8 --out receipt.json\n  synod chain proof --payment invoice-17 --out receipt.json"
)]
pub(crate) struct Proof {
    /// Account whose balance to prove (name or address)
    #[arg(required = true)]
    account: Option<String>,
    /// Prove a transaction and its receipt instead of a balance; takes its id, or the reference of this wallet's payment
    #[arg(long, alias = "reference", value_name = "ID", value_parser = Payment::parse, conflicts_with = "account")]
    payment: Option<Payment>,
    /// Account that has paid the reference, if several accounts have used it
    #[arg(long, value_name = "ACCOUNT", requires = "payment", conflicts_with = "account")]
    from: Option<String>,
    /// Write the proof to this file instead of standard output; only an earlier proof is replaced
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

/// The value of `--payment`.
#[derive(Debug, Clone)]
enum Payment {
    Id(TransactionId),
    Reference(String),
}

impl Payment {
    fn parse(text: &str) -> Result<Self, String> {
        if trim_pasted(text).starts_with("0x") {
            parse_id(text).map(Self::Id)
        } else {
            parse_name(text).map(Self::Reference).map_err(|error| error.to_string())
        }
    }
}

/// The summary that is printed after a proof has been written to a file.
#[derive(Debug, Serialize)]
struct ProofFileReport {
    file: String,
    #[serde(flatten)]
    subject: Subject,
    height: Height,
    block_hash: String,
    /// The flag to suggest for verifying this proof with `synod chain verify`: `--genesis FILE` or `--block
    /// HASH`.
    #[serde(skip)]
    trust: String,
}

/// The account or transaction that a proof covers.
#[derive(Debug, Serialize)]
#[serde(rename_all = "snake_case")]
enum Subject {
    Address(String),
    Id(String),
}

/// A fetched proof in JSON form, with the block that it refers to.
struct Fetched {
    text: String,
    subject: Subject,
    height: Height,
    block_hash: BlockHash,
    certificate: Option<Bytes>,
}

impl Proof {
    pub(super) fn run(&self, context: &Context) -> Outcome<()> {
        let session = context.read_only_session()?;
        let proof = self.fetch(context, &session)?;
        let text = proof.text + "\n";
        let Some(path) = self.out.clone() else {
            context.output.text(&text);
            return Ok(());
        };
        PROOF_FILE.write(&path, &text)?;
        // A certificate can be verified from the genesis. Without one, the verifier must trust a block hash.
        let trust = match proof.certificate {
            Some(_) => {
                let local = context.home()?.testnet().join("genesis.json");
                let genesis = if local.is_file() { local } else { PathBuf::from("genesis.json") };
                format!("--genesis {}", shell_quote(genesis.display()))
            }
            None => format!("--block {}", proof.block_hash),
        };
        context.output.result(&ProofFileReport {
            file: path.display().to_string(),
            subject: proof.subject,
            height: proof.height,
            block_hash: proof.block_hash.to_string(),
            trust,
        });
        Ok(())
    }

    fn fetch(&self, context: &Context, session: &Session) -> Outcome<Fetched> {
        let Some(payment) = &self.payment else {
            let text = self.account.as_deref().unwrap_or_default();
            let account = session
                .names
                .account(text)
                .map_err(|failure| with_payment_hint(failure, context, session, text))?;
            let proof = session.node.proof(account.address)?;
            let text = to_pretty_json(&proof);
            let subject = Subject::Address(format_address(&account.address));
            let ProofView { height, block_hash, certificate, .. } = proof;
            return Ok(Fetched { text, subject, height, block_hash, certificate });
        };
        let id = match payment {
            Payment::Id(id) => *id,
            Payment::Reference(name) => {
                transaction_of_reference(context, session, self.from.as_deref(), name)?
            }
        };
        let proof = session.node.payment_proof(id)?;
        let block =
            proofs::inclusion(&proof.inclusion).map_err(synod_client::proof_file::invalid_proof_failure)?;
        let text = to_pretty_json(&proof);
        let subject = Subject::Id(id.to_string());
        let height = block.commitment.height;
        let block_hash = block.header.hash();
        Ok(Fetched { text, subject, height, block_hash, certificate: proof.inclusion.certificate })
    }
}

/// Points to `--payment` if `text`, which names no account, is a transaction's id or the reference of a payment.
fn with_payment_hint(failure: Failure, context: &Context, session: &Session, text: &str) -> Failure {
    let is_payment = match Payment::parse(text) {
        Ok(Payment::Id(_)) => true,
        Ok(Payment::Reference(name)) => {
            payers_of_reference(context, session, None, &name).is_ok_and(|payers| !payers.is_empty())
        }
        Err(_) => false,
    };
    if !is_payment {
        return failure;
    }
    failure.hint(format!("to prove a payment, run `synod chain proof --payment {}`", shell_quote(text)))
}

fn to_pretty_json(proof: &impl Serialize) -> String {
    serde_json::to_string_pretty(proof).expect("a proof always serializes")
}

impl fmt::Display for ProofFileReport {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { file, subject, height, trust, .. } = self;
        let what = match subject {
            Subject::Address(address) => format!("the balance of {address} at"),
            Subject::Id(id) => format!("the transaction {id} in"),
        };
        writeln!(formatter, "✓ {file} proves {what} block {height}")?;
        write!(formatter, "  next     synod chain verify {} {trust}", shell_quote(file))
    }
}
