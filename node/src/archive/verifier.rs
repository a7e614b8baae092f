//! Verifies that a sequence of blocks belongs to the network's chain, using certificates or proof of work. No
//! transactions are executed.

use std::fmt::Display;

use synod_consensus_core::committee::{Certificate, Committee, EpochRecord, Succession};
use synod_consensus_core::pow::header::is_too_early;
use synod_consensus_core::pow::{Rules, Target};
use synod_ledger::execution::genesis_block;
use synod_ledger::{BlockHistory, Reader};
use synod_log::blocks::Tip;
use synod_types::{B256, Block, Genesis, Height};

use super::mining_rules::MinedChain;
use super::{node_error, rejected_block_error};
use crate::driver::clock::Clock;
use crate::driver::committee::proofs::epoch_ends::next_record;
use crate::driver::committee::seat::imported::LatestSignatures;
use crate::driver::error::NodeError;
use crate::driver::storage::archive_file::ArchiveError;

/// The number of certificates whose signatures are verified together in one parallel batch.
const DEFERRED: usize = 1_024;

/// Verifies blocks in ascending order, starting from a trusted block.
pub(super) struct ChainVerifier {
    /// The last block that was added.
    pub(super) tip: Tip,
    /// The height up to which certificates or proof of work cover the blocks.
    pub(super) proven: Height,
    /// The latest signatures of each member, from the certificates seen so far.
    pub(super) signatures: LatestSignatures,
    method: ProofMethod,
    /// The certificates whose signatures [`ChainVerifier::check_deferred`] has yet to verify. `None` if each
    /// certificate is verified immediately.
    deferred: Option<Vec<(Committee, Certificate)>>,
    /// The number of threads that verify the deferred certificates; at least 1.
    threads: usize,
}

/// How archived blocks are verified: by finality certificates or by proof of work. If the committee or the
/// mining rules are unknown, these proofs are checked only for well-formedness.
enum ProofMethod {
    /// Blocks are verified by finality certificates. The first field is the current committee, if known. The
    /// second is the latest block, if that block changes the committee and still awaits its certificate.
    Certificates(Option<Committee>, Option<Box<Block>>),
    /// Blocks are verified by proof of work, and by the mining rules if those are known.
    Work(Option<Box<MinedChain>>),
}

impl ChainVerifier {
    /// Creates a verifier for the blocks that follow a ledger's head. It postpones signature checks in order
    /// to batch them, so call [`ChainVerifier::check_deferred`] before relying on its `proven` height.
    pub(super) fn above_head<H: BlockHistory<Error: Into<NodeError>>>(
        reader: &Reader<H>,
        threads: usize,
    ) -> Result<Self, ArchiveError> {
        let head = reader.head();
        let header = |height| reader.header_at(Height(height)).map_err(node_error);
        let method = match reader.record_after(&head) {
            Some(record) => ProofMethod::Certificates(
                Some(Committee::new(reader.rules().genesis, record).map_err(node_error)?),
                None,
            ),
            None => {
                let first = header(0)?.expect("there is a genesis block");
                let mut chain =
                    MinedChain::at_genesis(Rules::new(&reader.genesis().pow, &first).map_err(node_error)?);
                for height in 1..=head.height().0 {
                    match header(height)? {
                        Some(header) => chain.push(header.time),
                        None => chain.skip_unknown_headers(),
                    }
                }
                ProofMethod::Work(Some(Box::new(chain)))
            }
        };
        Ok(Self {
            tip: Tip { height: head.height(), hash: head.hash },
            proven: head.height(),
            signatures: LatestSignatures::default(),
            method,
            deferred: Some(Vec::new()),
            threads,
        })
    }

    /// Creates a verifier that starts at the parent of `block`. `record` describes the committee of the
    /// block's epoch, and is not needed for the first epoch.
    pub(super) fn starting_at_parent_of(
        block: &Block,
        genesis: Option<&Genesis>,
        record: Option<EpochRecord>,
    ) -> Result<Self, ArchiveError> {
        let mut tip = Tip { height: Height(block.height().0.saturating_sub(1)), hash: block.header.parent };
        let method = match genesis {
            Some(genesis) if genesis.ordering.has_committee() => {
                let is_first = block.commitment.position.epoch.0 == 0 || tip.height == Height(0);
                let record = if is_first { EpochRecord::first(genesis) } else { record };
                let committee = record.map(|record| Committee::new(genesis.hash(), record));
                ProofMethod::Certificates(committee.transpose().map_err(node_error)?, None)
            }
            Some(genesis) => {
                let first = genesis_block(genesis).header;
                let mut chain = MinedChain::at_genesis(Rules::new(&genesis.pow, &first).map_err(node_error)?);
                if tip.height == Height(0) {
                    tip.hash = first.hash();
                } else {
                    chain.skip_unknown_headers();
                }
                ProofMethod::Work(Some(Box::new(chain)))
            }
            None if block.header.bits == 0 => ProofMethod::Certificates(None, None),
            None => ProofMethod::Work(None),
        };
        Ok(Self {
            tip,
            proven: tip.height,
            signatures: LatestSignatures::default(),
            method,
            deferred: None,
            threads: 1,
        })
    }

    pub(super) fn knows_rules(&self) -> bool {
        matches!(self.method, ProofMethod::Certificates(Some(_), _) | ProofMethod::Work(Some(_)))
    }

    /// Checks the next block and makes it the verifier's tip.
    pub(super) fn add_block(&mut self, block: &Block) -> Result<(), ArchiveError> {
        let height = block.height();
        // A certificate covers earlier blocks only through their hashes. Without this link, an archive could
        // insert forged blocks below a real certificate.
        if block.header.parent != self.tip.hash || self.tip.height.next() != Some(height) {
            return Err(rejected_block_error(
                height,
                "does not follow the previous block: the archive belongs to another branch",
            ));
        }
        block.check_body().map_err(|error| rejected_block_error(height, format!("was changed: {error}")))?;
        match &mut self.method {
            // Only this block's own certificate hands over to the next committee. Without it, the replaced
            // members could certify the later blocks.
            ProofMethod::Certificates(_, Some(end)) => {
                return Err(rejected_block_error(end.height(), "ends an epoch, but has no certificate"));
            }
            ProofMethod::Certificates(_, end) => {
                *end = (block.commitment.next_committee != B256::ZERO).then(|| Box::new(block.clone()));
            }
            ProofMethod::Work(None) => {
                if !Target::from_compact(block.header.bits).is_ok_and(|target| target.is_met_by(block.hash()))
                {
                    return Err(rejected_block_error(height, "lacks its proof of work"));
                }
                self.proven = height;
            }
            ProofMethod::Work(Some(chain)) => {
                let header = &block.header;
                let broken =
                    |error| rejected_block_error(height, format!("breaks the rules of mining: {error}"));
                chain.check(header, self.tip.height.0).map_err(broken)?;
                if is_too_early(header.time, Clock::start().wall().seconds(), chain.future_limit_seconds()) {
                    return Err(rejected_block_error(
                        height,
                        "is from the future: check this machine's clock",
                    ));
                }
                chain.push(header.time);
                self.proven = height;
            }
        }
        self.tip = Tip { height, hash: block.hash() };
        Ok(())
    }

    /// Processes the certificate of the last added block, and marks that block as verified.
    pub(super) fn add_certificate(&mut self, certificate: &Certificate) -> Result<(), ArchiveError> {
        let statement = certificate.statement;
        let height = self.tip.height;
        let wrong = |problem: &dyn Display| wrong_certificate(height, problem);
        let ProofMethod::Certificates(committee, end) = &mut self.method else {
            return Err(wrong(&"this network has no committee"));
        };
        // Without this check, any valid certificate of the epoch would prove a forged block.
        if (statement.height, statement.block_hash) != (height, self.tip.hash) {
            return Err(wrong(&"it names another block"));
        }
        if let Some(committee) = committee {
            self.signatures.record(committee, certificate);
        }
        match (committee, end.take()) {
            (None, _) => {}
            (Some(committee), None) => match &mut self.deferred {
                Some(deferred) => deferred.push((committee.clone(), certificate.clone())),
                None => certificate.verify(committee).map_err(|error| wrong(&error))?,
            },
            (Some(committee), Some(block)) => {
                let next = next_record(&block)
                    .ok_or_else(|| wrong(&"the block does not name the next committee"))?;
                let Block { header, commitment, .. } = *block;
                let succession = Succession { header, commitment, certificate: certificate.clone(), next };
                *committee = succession.follow(committee).map_err(|error| wrong(&error))?;
            }
        }
        self.proven = height;
        if self.deferred.as_ref().is_some_and(|deferred| deferred.len() >= DEFERRED) {
            self.check_deferred()?;
        }
        Ok(())
    }

    /// Verifies the signatures of the deferred certificates in parallel.
    pub(super) fn check_deferred(&mut self) -> Result<(), ArchiveError> {
        let deferred = self.deferred.as_mut().map_or_default(std::mem::take);
        let check = |(committee, certificate): &(Committee, Certificate)| {
            certificate
                .verify(committee)
                .map_err(|error| wrong_certificate(certificate.statement.height, &error))
        };
        let share = DEFERRED.div_ceil(self.threads);
        std::thread::scope(|scope| {
            let threads: Vec<_> =
                deferred.chunks(share).map(|some| scope.spawn(|| some.iter().try_for_each(check))).collect();
            threads.into_iter().try_for_each(|thread| thread.join().expect("a check does not panic"))
        })
    }
}

fn wrong_certificate(height: Height, problem: &dyn Display) -> ArchiveError {
    rejected_block_error(height, format!("has a wrong certificate: {problem}"))
}
