//! Test fixtures: a chain that contains every kind of state change, and a simulated machine that stores it.

use std::error::Error;
use std::sync::{Arc, LazyLock};

use alloy_primitives::hex;
use synod_log::blocks::{BlockLog, OpenedBlocks, open_sealed};
use synod_log::disk::{Choices, SimDisk};
use synod_log::{LogOptions, Salt};
use synod_types::{Address, B256, Block, Height, NativeTransaction, U256, UnixMillis};

use crate::account_history::{MovementKind, MovementPlace, Movements};
use crate::execution::Proposal;
use crate::snapshot::{Bases, Snapshots, make};
use crate::state::StateRead;
use crate::testing::{account, deploying, genesis, key, running, signed, unsigned};
use crate::{BlockHistory, Ledger, LoggedHistory, MemoryHistory, OpenReport, Options, SimulatedIndex};

/// Takes a slot, a value and a payee. Stores the value, passes half of its money on, and emits a token's `Transfer`.
const MIXER: [u8; 69] = hex!(
    "602035805f525f3555" "5f5f5f5f600234046040355af150" "60403533"
    "7fddf252ad1be2c89b69c2b068fc378daa952ba7f163c4a11628f55a4df523b3ef" "60205fa3" "0000000000"
);

pub(super) type Failed = Box<dyn Error + Send + Sync>;

/// Those who pay, those who mine, and one without money.
pub(super) fn people() -> impl Iterator<Item = Address> {
    static PEOPLE: LazyLock<[Address; 8]> = LazyLock::new(|| [0, 1, 2, 3, 9, 20, 21, 77].map(account));
    PEOPLE.iter().copied()
}

pub(super) struct Story {
    /// Has every state in memory.
    pub(super) ledger: Ledger<MemoryHistory>,
    pub(super) blocks: Vec<Block>,
    pub(super) contract: Address,
}

impl Story {
    /// With `fork`, its blocks above that height differ from those of a story without.
    pub(super) fn new(length: u64, fork: Option<u64>) -> Self {
        let options = Options { layers: 1_000, ..Options::new([1; 32]) };
        let mut ledger = Ledger::open(genesis(), MemoryHistory::default(), options).unwrap().0;
        let rules = ledger.rules().clone();
        let contract = account(0).create(0);
        let mut blocks = Vec::new();
        let keys = [0, 1, 2, 3].map(key);
        let people = people().collect::<Vec<_>>();
        for height in 1..=length {
            let branch = u64::from(fork.is_some_and(|fork| height > fork));
            let mut choices = Choices::new(2 * height + branch);
            let mut next_transaction = |from: usize| {
                let public = keys[from].public();
                let nonce = height - 1;
                let run = |to, data: Vec<u8>| NativeTransaction {
                    value: U256::from(1_000),
                    ..running(&rules, public, nonce, to, data)
                };
                let stranger = Address::left_padding_from(&choices.bits().to_be_bytes());
                let known = people[choices.below(8) as usize];
                let words = [choices.below(12), choices.below(3)].map(|word| B256::from(U256::from(word)));
                let transaction = match if (height, from) == (1, 0) { 99 } else { choices.below(10) } {
                    99 => run(None, deploying(&MIXER).to_vec()),
                    0..4 => unsigned(&rules, public, nonce, stranger, 7),
                    4 => unsigned(&rules, public, nonce, known, 5),
                    // It destroys itself with its money, or fails.
                    5 => run(None, [&hex!("30ff")[..], &hex!("fe")][choices.below(2) as usize].to_vec()),
                    _ => run(Some(contract), [words[0], words[1], known.into_word()].concat()),
                };
                signed(&rules, &keys[from], transaction)
            };
            let time = UnixMillis(ledger.head().time().0 + 2_000);
            let fee_recipient = people[(4 + (height + branch) % 3) as usize];
            let transactions = (0..4).map(&mut next_transaction).collect();
            let block = ledger
                .build(Proposal { time, proposer: fee_recipient, fee_recipient, transactions }, 0)
                .block;
            assert_eq!(ledger.append(&block, &()).unwrap().receipts.len(), 4);
            blocks.push(block);
        }
        Self { ledger, blocks, contract }
    }
}

/// A ledger with its log, its index and its snapshots on one simulated disk.
pub(super) struct Machine {
    pub(super) ledger: Ledger<LoggedHistory<SimDisk>>,
    pub(super) report: OpenReport,
    pub(super) frames_read: u64,
    snapshots: Arc<Snapshots<SimDisk>>,
}

pub(super) fn log_options() -> LogOptions {
    LogOptions { segment_bytes: 24 << 10, step_bytes: 24 << 10, ..LogOptions::blocks(Salt([1; 16])) }
}

/// Signatures are not what these tests are about.
struct Trusted(B256);

impl crate::AlreadyVerified for Trusted {
    fn verified(&self, transaction: &synod_types::Transaction) -> Option<synod_types::VerifiedTransaction> {
        Some(transaction.clone().accepted_before(self.0))
    }
}

impl Machine {
    pub(super) fn start(disk: &SimDisk) -> Result<Self, Failed> {
        Self::start_with(disk, None)
    }

    /// With a folder, the index is in it, and has its own thread.
    pub(super) fn start_with(disk: &SimDisk, index: Option<std::path::PathBuf>) -> Result<Self, Failed> {
        Self::start_with_cache(disk, index, 8_000)
    }

    pub(super) fn start_with_cache(
        disk: &SimDisk,
        index: Option<std::path::PathBuf>,
        cache_bytes: usize,
    ) -> Result<Self, Failed> {
        let sealed = open_sealed(disk.folder("blocks"), log_options(), true)?;
        while sealed.seal_next()? {}
        let OpenedBlocks::Whole(log, found) =
            BlockLog::open_after(disk.folder("blocks"), log_options(), sealed)?
        else {
            panic!("a crash damages nothing");
        };
        let snapshots = Arc::new(Snapshots::open(disk.folder("snapshots"), &genesis())?.0);
        let options = Options {
            layers: 3,
            checkpoint_every: 2,
            cache_bytes,
            simulated: index.is_none().then(|| SimulatedIndex(disk.folder("index"))),
            index,
            snapshots: Bases::of(&snapshots),
            ..Options::new([1; 32])
        };
        let (ledger, report) = Ledger::open(genesis(), LoggedHistory::new(log, &genesis()), options)?;
        Ok(Self { ledger, report, frames_read: found.frames, snapshots })
    }

    /// Makes these blocks the chain, whatever it was.
    pub(super) fn follow(&mut self, blocks: &[Block]) -> Result<(), Failed> {
        let reader = self.ledger.reader();
        let is_shared = |block: &Block| reader.header_at(block.height()).ok().flatten() == Some(block.header);
        let shared = blocks.iter().rposition(is_shared).map_or(0, |at| at + 1);
        if let Some(next) = blocks.get(shared) {
            self.ledger.rewind(&next.header.parent)?;
        }
        for block in &blocks[shared..] {
            self.ledger.append(block, &Trusted(reader.rules().genesis))?;
            self.ledger.commit()?;
            self.ledger.index_failure().cloned().map_or(Ok(()), Err)?;
            let sealed = self.ledger.log().log().sealed().cloned().unwrap();
            while sealed.seal_next()? {}
            self.ledger.log().shrink(Height(0))?;
        }
        Ok(())
    }

    pub(super) fn snapshot(&self, story: &Story, height: u64) -> Result<(), Failed> {
        if self.snapshots.manifest(Height(height)).is_none() {
            let headers = story.blocks[height.saturating_sub(256) as usize..height as usize]
                .iter()
                .map(|block| block.header);
            make(
                &self.snapshots,
                &genesis(),
                &*self.ledger.reader().state_at(Height(height))?,
                headers.collect(),
                &[],
            )?;
        }
        if let [older @ .., _, _] = self.snapshots.manifests().as_slice() {
            older.iter().try_for_each(|manifest| self.snapshots.remove(manifest.height()))?;
        }
        Ok(())
    }

    pub(super) fn prune(&self, receipts: u64, state: u64) -> Result<(), Failed> {
        let reader = self.ledger.reader();
        reader.forget_below(Height(receipts), Height(state));
        reader.compact()?;
        let kept = reader.base().min(Height(receipts));
        Ok(self.ledger.log().shrink(kept)?)
    }

    /// Checks that everything it claims to have is as in the story.
    pub(super) fn compare(&self, story: &Story) {
        let reader = self.ledger.reader();
        let oracle = story.ledger.reader();
        let base = reader.base();
        let head = reader.head().height();
        assert_eq!(
            (self.ledger.log().height(), reader.head().hash),
            (head, oracle.header_at(head).unwrap().unwrap().hash())
        );
        for height in (reader.state_base().0..=head.0).map(Height) {
            let view = reader.state_at(height).unwrap().view.clone();
            let expected = oracle.view_at(height).unwrap();
            let slot = B256::from(U256::from(height.0 % 12));
            assert!(people().all(|who| view.account(&who) == expected.account(&who)), "{height}");
            assert_eq!(
                (view.system(), view.slot(&story.contract, &slot)),
                (expected.system(), expected.slot(&story.contract, &slot))
            );
            if height.0 % 7 == head.0 % 7 {
                let found = view.entries();
                let expected = expected.entries();
                assert_eq!(
                    (found.accounts, found.records),
                    (expected.accounts, expected.records),
                    "{height}"
                );
            }
        }
        for block in &story.blocks[base.0 as usize..head.0 as usize] {
            let receipts = reader.receipts(block.height()).unwrap().unwrap();
            assert_eq!(receipts, oracle.receipts(block.height()).unwrap().unwrap());
            assert_eq!(
                reader.transaction(&receipts[2].transaction),
                oracle.transaction(&receipts[2].transaction)
            );
            assert_eq!(reader.block(&block.hash()).unwrap().as_ref(), Some(block));
            assert_eq!(block.encoded_length(), block.to_bytes().len());
        }
        for who in people() {
            assert_eq!(self.ledger.proof(&who).verify(), Ok(reader.head().hash));
            let all = Movements { transactions: true, money: true, tokens: true };
            let mut found = Vec::new();
            let mut last = Some(MovementPlace::end_of(head));
            while let Some(place) = last {
                let page = reader.movements(&who, all, place, 23).unwrap();
                last = page.last().and_then(|movement| movement.place.previous());
                found.extend(page.into_iter().filter(|movement| movement.kind != MovementKind::Genesis));
            }
            let mut expected = oracle.movements(&who, all, MovementPlace::end_of(head), usize::MAX).unwrap();
            expected.retain(|movement| movement.place.height > base);
            assert_eq!(found, expected);
        }
    }
}
