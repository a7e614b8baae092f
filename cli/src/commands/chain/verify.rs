//! `synod chain verify`: checks an account's proof without any node.
//!
//! The check goes from the header to the account: the header's hash meets its own target; the header contains the
//! commitment's hash; the commitment contains the state root; the account is in the tree below that root. No file can
//! prove that the header is on the best chain. For that, compare its hash with a trusted one (`--block`), or consider
//! the work that it shows.
//!
//! Under a committee, a certificate signed by a quorum contains the header's hash. The committee itself is in the
//! genesis document (`--genesis`), or follows from it epoch by epoch. So that document is all that needs to be
//! trusted.

use std::fmt;
use std::path::PathBuf;

use clap::Args;
use serde::Serialize;
use synod_api::types::ProofView;
use synod_consensus::committee::succession::follow_all;
use synod_consensus::committee::{Certificate, Committee, EpochRecord, Succession};
use synod_consensus::pow::Target;
use synod_ledger::prove::AccountProof;
use synod_ledger::state::Account;
use synod_ledger::trie::Proof;
use synod_node::files;
use synod_types::address::format_address;
use synod_types::block::HEADER_LENGTH;
use synod_types::{B256, BlockHash, Bytes, Commitment, Genesis, Header, Height, U256, codec};

use crate::context::Context;
use crate::failure::{Exit, Failure, Outcome};
use crate::genesis::read_genesis;
use crate::output::count;
use crate::wallet::draft::{Wei, both};
use crate::wallet::names::{Names, address_in};

/// The longest proof that is read. A proof has a few kilobytes, 17 at most, and 2 to 20 more for each epoch.
const LENGTH_LIMIT: usize = 32 * 1024 * 1024;

/// Check an account's proof without any node
///
/// Exit code 6 means that the proof does not hold. Under proof of work, without --block, the check shows how much
/// work was spent on this block, but not that it is on the best chain. Under a committee, --genesis also checks the
/// block's certificate: then the balance is final.
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  synod chain proof alice --out alice.proof.json\n  synod chain verify alice.proof.json --block 0x0000…\n  synod chain verify alice.proof.json --genesis genesis.json --account alice"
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
    /// The account that the proof must be about: a name or an address
    #[arg(long, value_name = "ACCOUNT")]
    account: Option<String>,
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
    address: String,
    exists: bool,
    balance: Wei,
    nonce: u64,
    height: u64,
    block_hash: String,
    trusted: bool,
    #[serde(flatten)]
    ground: Ground,
}

fn parse_hash(text: &str) -> Result<BlockHash, String> {
    let digits = text.strip_prefix("0x").filter(|digits| digits.len() == 64);
    digits.and_then(|_| text.parse().ok()).ok_or_else(|| "a block's hash is 0x and 64 hex digits".to_owned())
}

impl Verify {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let text = files::read_input(&self.file, LENGTH_LIMIT)?;
        let view: ProofView = serde_json::from_str(&files::json(&text)).map_err(|error| {
            Failure::usage("malformed", format!("{} is not a proof: {error}", self.file.display()))
                .hint("make a proof with `synod chain proof ACCOUNT --out FILE`")
        })?;
        let proof = decode(&view).map_err(refuted)?;
        let genesis = self.genesis.as_ref().map(|path| read_genesis(path, bad_genesis)).transpose()?;
        self.check_account(&view, context)?;
        let verified = check(&view, &proof, self.block, genesis.as_ref()).map_err(refuted)?;
        context.output.result(&verified);
        Ok(())
    }

    fn check_account(&self, view: &ProofView, context: &Context) -> Outcome<()> {
        let Some(account) = &self.account else { return Ok(()) };
        let meant = match address_in(account)? {
            Some(address) => address,
            None => Names::offline(context.home()?).account(account)?.address,
        };
        if meant == view.address {
            return Ok(());
        }
        Err(refuted(format!("it is about {}, not about {account}", format_address(&view.address))))
    }
}

fn bad_genesis(problem: String) -> Failure {
    Failure::usage("bad_genesis", problem)
}

fn refuted(problem: String) -> Failure {
    Failure::new(Exit::Verification, "proof_refuted", format!("the proof does not hold: {problem}"))
}

fn decode(view: &ProofView) -> Result<AccountProof, String> {
    let part = |name: &str, error: &dyn fmt::Display| format!("{name}: {error}");
    let header: &[u8; HEADER_LENGTH] =
        view.header.as_ref().try_into().map_err(|_| format!("header: not {HEADER_LENGTH} bytes"))?;
    let commitment: Commitment =
        codec::decode::<_, 4096>(&view.commitment).map_err(|error| part("commitment", &error))?;
    let account = match &view.account {
        Some(bytes) => read_account(bytes).map_err(|error| part("account", &error))?,
        None => Account::default(),
    };
    let proof = Proof::from_bytes(&view.proof).map_err(|error| part("proof", &error))?;
    Ok(AccountProof { header: Header::from_bytes(header), commitment, address: view.address, account, proof })
}

fn read_account(bytes: &Bytes) -> Result<Account, codec::DecodeError> {
    codec::decode::<Account, 4096>(bytes)
}

fn check(
    view: &ProofView,
    proof: &AccountProof,
    trusted: Option<BlockHash>,
    genesis: Option<&Genesis>,
) -> Result<Verified, String> {
    let hash = proof.verify().map_err(|error| error.to_string())?;
    if trusted.is_some_and(|trusted| trusted != hash) {
        return Err(format!("it is about block {hash}, not about the one given with --block"));
    }
    let height = proof.commitment.height;
    let said = (view.block_hash, view.height, view.state_root);
    if said != (hash, height, proof.commitment.state_root) {
        return Err("the file's data about the block does not match the block's header".to_owned());
    }
    let ground = ground(view, proof, hash, trusted.is_some(), genesis)?;
    Ok(Verified {
        address: format_address(&proof.address),
        exists: view.account.is_some(),
        balance: Wei(proof.account.balance),
        nonce: proof.account.nonce,
        height: height.0,
        block_hash: hash.to_string(),
        trusted: trusted.is_some(),
        ground,
    })
}

/// Finds the reason to trust the block.
fn ground(
    view: &ProofView,
    proof: &AccountProof,
    hash: BlockHash,
    is_trusted: bool,
    genesis: Option<&Genesis>,
) -> Result<Ground, String> {
    let committee = match genesis.and_then(|genesis| Some((genesis.hash(), EpochRecord::first(genesis)?))) {
        Some((genesis, first)) => Some(committee(view, genesis, first)?),
        None => None,
    };
    let height = proof.commitment.height;
    match (committee, proof.header.bits) {
        (Some((committee, weakest)), _) => certified(view, &committee, weakest, height, hash),
        // A committee's blocks show no work.
        (None, 0) if is_trusted => Ok(Ground::Hash),
        (None, 0) if genesis.is_some() => {
            Err("a committee made the block, but the genesis names no committee".to_owned())
        }
        (None, 0) => {
            Err("a committee made the block, so its certificate must be checked: give --genesis genesis.json, or --block HASH".to_owned())
        }
        (None, _) => {
            let work = if height.0 == 0 { U256::ZERO } else { work_of(&proof.header, hash)? };
            Ok(Ground::Work { work: work.to_string() })
        }
    }
}

/// The block's committee, derived from the genesis' committee over the ends of the epochs between, and the first of these
/// whose members must not lie.
fn committee(
    view: &ProofView,
    genesis: B256,
    first: EpochRecord,
) -> Result<(Committee, Option<EpochRecord>), String> {
    let ends: Result<Vec<_>, _> = view.epochs.iter().map(|bytes| Succession::from_bytes(bytes)).collect();
    let ends = ends.map_err(|error| error.to_string())?;
    let mut records = std::iter::once(&first).chain(ends.iter().map(|end| &end.next));
    let weakest = records.find(|record| record.model.assumption().is_some()).cloned();
    let committee = follow_all(genesis, first, &ends).map_err(|error| error.to_string())?;
    Ok((committee, weakest))
}

fn certified(
    view: &ProofView,
    committee: &Committee,
    weakest: Option<EpochRecord>,
    height: Height,
    hash: BlockHash,
) -> Result<Ground, String> {
    let bytes = view.certificate.as_ref().ok_or("it has no certificate")?;
    let certificate = Certificate::from_bytes(bytes).map_err(|error| format!("certificate: {error}"))?;
    let statement = certificate.statement;
    if (statement.height, statement.block_hash) != (height, hash) {
        return Err(format!("its certificate is for block {} {}", statement.height, statement.block_hash));
    }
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

impl fmt::Display for Verified {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.exists {
            writeln!(formatter, "✓ {} holds {}, nonce {}", self.address, both(self.balance.0), self.nonce)?;
        } else {
            writeln!(formatter, "✓ {} does not exist", self.address)?;
        }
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
