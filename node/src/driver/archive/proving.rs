//! Finds out how far some blocks are the network's: by certificates, or by their work. Nothing is executed here.

use std::collections::VecDeque;

use synod_consensus_core::committee::{Certificate, Committee, Succession};
use synod_consensus_core::pow::header::{MEDIAN_SPAN, check_work, is_too_early, median_time};
use synod_consensus_core::pow::{HashedHeader, Rules};
use synod_ledger::execution::committee::record_in_body;
use synod_ledger::log::blocks::Tip;
use synod_ledger::{BlockHistory, Reader};
use synod_types::{B256, Block, Height, Transaction};

use super::{ArchiveError, of_node, refused};
use crate::driver::clock::Clock;
use crate::driver::start::NodeError;

/// Follows blocks upwards from one that is trusted.
pub(super) struct Prover {
    /// The last block that was taken.
    pub(super) tip: Tip,
    /// All blocks up to this height are proven.
    pub(super) proven: Height,
    by: By,
}

enum By {
    /// The current committee, and the last block if it ends the epoch.
    Certificates(Committee, Option<Box<Block>>),
    /// The times of the last blocks, newest first.
    Work(Box<Rules>, VecDeque<u32>),
}

impl Prover {
    /// Begins at a ledger's head.
    pub(super) fn above<H: BlockHistory<Error: Into<NodeError>>>(
        reader: &Reader<H>,
    ) -> Result<Self, ArchiveError> {
        let head = reader.head();
        let header = |height| reader.header_at(Height(height)).map_err(of_node);
        let by = match reader.record_after(&head) {
            Some(record) => {
                By::Certificates(Committee::new(reader.rules().genesis, record).map_err(of_node)?, None)
            }
            None => {
                let first = header(0)?.expect("there is a genesis block");
                let below = (0..=head.height().0)
                    .rev()
                    .take(MEDIAN_SPAN)
                    .filter_map(|height| header(height).transpose());
                let times = below.map(|header| Ok(header?.time)).collect::<Result<_, ArchiveError>>()?;
                By::Work(Box::new(Rules::new(&reader.genesis().pow, &first).map_err(of_node)?), times)
            }
        };
        Ok(Self { tip: Tip { height: head.height(), hash: head.hash }, proven: head.height(), by })
    }

    /// Takes the block above the tip.
    pub(super) fn block(&mut self, block: &Block) -> Result<(), ArchiveError> {
        let height = block.height();
        if block.header.parent != self.tip.hash {
            return Err(refused(
                height,
                "does not follow the block below it: the archive is of another branch",
            ));
        }
        block.check_body().map_err(|error| refused(height, format!("was changed: {error}")))?;
        match &mut self.by {
            By::Certificates(_, Some(end)) => {
                return Err(refused(end.height(), "ends an epoch, but has no certificate"));
            }
            By::Certificates(_, end) => {
                *end = (block.commitment.next_committee != B256::ZERO).then(|| Box::new(block.clone()));
            }
            By::Work(rules, times) => {
                let (header, median) = (&block.header, median_time(times.make_contiguous()));
                let checked = check_work(&HashedHeader::new(*header), rules.limit());
                let checked =
                    checked.and_then(|_| rules.check_child(header, self.tip.height.0, times[0], median));
                checked.map_err(|error| refused(height, format!("breaks the rules of mining: {error}")))?;
                if is_too_early(header.time, Clock::start().wall().seconds(), rules.future_limit_seconds) {
                    return Err(refused(height, "is from the future: check this machine's clock"));
                }
                times.push_front(header.time);
                times.truncate(MEDIAN_SPAN);
                self.proven = height;
            }
        }
        self.tip = Tip { height, hash: block.hash() };
        Ok(())
    }

    /// Takes the tip's certificate.
    pub(super) fn certificate(&mut self, certificate: &Certificate) -> Result<(), ArchiveError> {
        let (statement, height) = (certificate.statement, self.tip.height);
        let wrong =
            |problem: &dyn std::fmt::Display| refused(height, format!("has a wrong certificate: {problem}"));
        let By::Certificates(committee, end) = &mut self.by else {
            return Err(wrong(&"this network has no committee"));
        };
        if (statement.height, statement.block_hash) != (height, self.tip.hash) {
            return Err(wrong(&"it names another block"));
        }
        match end.take().map(|block| *block) {
            None => certificate.verify(committee).map_err(|error| wrong(&error))?,
            Some(Block { header, commitment, transactions }) => {
                let next = record_in_body(
                    transactions.iter().map(Transaction::body),
                    commitment.next_committee,
                    height,
                );
                let next = next.ok_or_else(|| wrong(&"the block does not name the next committee"))?;
                let succession = Succession { header, commitment, certificate: certificate.clone(), next };
                *committee = succession.follow(committee).map_err(|error| wrong(&error))?;
            }
        }
        self.proven = height;
        Ok(())
    }
}
