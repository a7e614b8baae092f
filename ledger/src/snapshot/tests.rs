//! Tests creating and verifying snapshots, starting from them, and recovering from interrupted or damaged
//! snapshots.

use std::assert_matches;
use std::sync::Arc;

use synod_log::blocks::{BlockLog, OpenedBlocks, Tip};
use synod_log::disk::{Choices, Disk, DiskFile, Faults, PowerCut, SimDisk};
use synod_log::{LogOptions, Salt};
use synod_types::genesis::Contract;
use synod_types::{Address, B256, Block, Bytes, Genesis, Header, Height, U256, UnixMillis, codec};

use super::chunk::{CHUNK_BYTES, Chunk, Item};
use super::*;
use crate::block_log::LoggedHistory;
use crate::execution::Proposal;
use crate::logs::{LogFilter, LogPlace, LogsError};
use crate::testing::{account, deploying, genesis, key, running, signed, transfer};
use crate::{BlockHistory, IndexFound, Ledger, MemoryHistory, OpenError, Options};

/// Stores BLOCKHASH(NUMBER - calldata) under NUMBER.
const REMEMBERS: [u8; 9] = [0x5f, 0x35, 0x43, 0x03, 0x40, 0x43, 0x55, 0x00, 0x00];
const PROOF: &[u8] = b"what the ordering says";

/// A chain that deploys contracts, fills their storage, and reads old block hashes.
pub(super) struct Story {
    chain: Ledger<MemoryHistory>,
    blocks: Vec<Block>,
    nonce: u64,
}

impl Story {
    fn new() -> Self {
        let chain = Ledger::open(genesis(), MemoryHistory::default(), Options::new([1; 32])).unwrap().0;
        Self { chain, blocks: Vec::new(), nonce: 0 }
    }

    /// Builds blocks up to a height.
    fn build_up_to(&mut self, to: u64) {
        while self.chain.head().height().0 < to {
            let height = self.chain.head().height().0 + 1;
            let rules = self.chain.rules().clone();
            let mut run = |to, data: Bytes| {
                let native = running(&rules, key(1).public(), self.nonce, to, data);
                self.nonce += 1;
                signed(&rules, &key(1), native)
            };
            // Each contract has its own code.
            let code = |number: u64| [&REMEMBERS[..], &number.to_be_bytes()].concat();
            let mut transactions = match height % 8 {
                1 => vec![run(None, deploying(&code(height)))],
                _ => {
                    let contract = synod_vm::create_address(&account(1), 0);
                    let back = U256::from([1, 200, 256, 257][height as usize % 4]);
                    vec![run(Some(contract), back.to_be_bytes::<32>().into())]
                }
            };
            transactions.push(transfer(&rules, &key(2), height - 1, key(50 + height).public(), 7));
            let time = UnixMillis(self.chain.head().time().0 + 1_000);
            let proposer = account(3);
            let fee_recipient = account(3);
            let block = self.chain.build(Proposal { time, proposer, fee_recipient, transactions }, 0).block;
            self.chain.append(&block, &()).unwrap();
            self.blocks.push(block);
        }
    }

    fn headers_up_to(&self, height: u64) -> Vec<Header> {
        let first = height.saturating_sub(256);
        self.blocks[first as usize..height as usize].iter().map(|block| block.header).collect()
    }

    /// Makes the snapshot of a recent height.
    pub(super) fn make(&self, disk: SimDisk, height: u64) -> Result<Manifest, MakeError> {
        let block = self.chain.reader().recent_block_at(Height(height)).unwrap();
        let (snapshots, _) = Snapshots::open(disk, &genesis())?;
        make(&snapshots, &genesis(), &block, self.headers_up_to(height), PROOF)
    }

    fn tip(&self, height: u64) -> Tip {
        Tip { height: Height(height), hash: self.blocks[height as usize - 1].hash() }
    }
}

pub(super) fn story(to: u64) -> Story {
    let mut story = Story::new();
    story.build_up_to(to);
    story
}

fn open_snapshots(disk: &SimDisk) -> Arc<Snapshots<SimDisk>> {
    let (snapshots, damaged) = Snapshots::open(disk.clone(), &genesis()).unwrap();
    assert!(damaged.is_empty(), "{damaged:?}");
    Arc::new(snapshots)
}

/// The data that a server sends: the manifest and the chunks.
pub(super) fn manifest_and_chunks(disk: &SimDisk, height: u64) -> (Manifest, Vec<Vec<u8>>) {
    let snapshots = open_snapshots(disk);
    let manifest = snapshots.manifest(Height(height)).unwrap();
    let chunks = 0..manifest.chunks().len() as u32;
    let chunks = chunks.map(|index| snapshots.chunk(Height(height), index).unwrap()).collect();
    (manifest, chunks)
}

/// Feeds a server's chunks into an intake until one is refused.
fn verify_chunks(manifest: &Manifest, chunks: &[Vec<u8>]) -> Result<(), (usize, ChunkError)> {
    let names = chunks.iter().map(|bytes| ChunkName::of(bytes)).collect();
    let lying = Manifest::new(&genesis(), headers(manifest), manifest.commitment().clone(), names);
    let lying = Manifest::read(&lying.to_bytes(), &genesis()).map_err(|_| (0, ChunkError::Impossible))?;
    let mut intake = Intake::new(lying);
    for (index, chunk) in chunks.iter().enumerate() {
        intake.take(chunk).map_err(|error| (index, error))?;
    }
    intake.finish().map(drop).map_err(|error| (chunks.len(), error))
}

fn headers(manifest: &Manifest) -> Vec<Header> {
    let lowest = manifest.height().0.saturating_sub(255).max(1);
    (lowest..=manifest.height().0).map(|height| *manifest.header_at(Height(height)).unwrap()).collect()
}

/// A14: a snapshot and the blocks above it give the same as all blocks, to the last byte, old block hashes
/// included.
#[test]
fn a14_a_snapshot_plus_later_blocks_gives_the_same_state_as_the_whole_chain() {
    let mut story = story(300);
    let disk = SimDisk::new(0);
    // The chain has moved on from this view, and has deployed more code since.
    let made = story.make(disk.clone(), 280).unwrap();
    story.build_up_to(340);
    let snapshots = open_snapshots(&disk);
    assert_eq!(
        (snapshots.newest(), snapshots.proof(Height(280)).unwrap()),
        (Some(made.clone()), PROOF.to_vec())
    );
    assert!(made.chunks().len() > 20 && made.bytes() > 20_000);
    let base = Base::at(&snapshots, story.tip(280)).unwrap();
    let options = || Options { base: Some(base.clone()), ..Options::new([2; 32]) };
    let mut log = MemoryHistory::above(story.tip(280));
    let (mut young, report) = Ledger::open(genesis(), log.clone(), options()).unwrap();
    assert_eq!((report.height, report.replayed_from), (Height(280), Height(280)));
    for block in &story.blocks[280..] {
        young.append(block, &()).unwrap();
        log.append(block).unwrap();
    }
    let (replayed, _) = Ledger::open(genesis(), log, options()).unwrap();
    for other in [&young, &replayed] {
        assert_eq!(other.head().hash, story.chain.head().hash);
        assert_eq!(other.recount_root(), story.chain.recount_root());
        assert_eq!(other.view().entries(), story.chain.view().entries());
    }
    assert_eq!(young.reader().base(), Height(280));
    let reader = young.reader();
    assert_eq!(reader.receipts(Height(200)).unwrap(), None, "not an empty list");
    let logs = |from| {
        let from = LogPlace { height: Height(from), index: 0 };
        reader.logs(&LogFilter::default(), from, Height(340), 10)
    };
    assert_matches!(logs(280), Err(LogsError::Pruned(Height(281))));
    assert_eq!(logs(281).unwrap().logs, []);
}

/// STO-4: a chain that begins at a snapshot uses its index. When the index is lost, the state is rebuilt from
/// the snapshot.
#[test]
fn sto_4_an_index_above_a_snapshot_is_used_and_rebuilt_from_there() {
    let mut story = story(300);
    let disk = SimDisk::new(0);
    let folder = tempfile::tempdir().unwrap();
    story.make(disk.clone(), 280).unwrap();
    story.build_up_to(340);
    let snapshots = open_snapshots(&disk);
    let index = folder.path().join("index");
    let options = || Options {
        layers: 4,
        checkpoint_every: 2,
        index: Some(index.clone()),
        base: Base::at(&snapshots, story.tip(280)),
        ..Options::new([2; 32])
    };
    let mut log = MemoryHistory::above(story.tip(280));
    let (mut chain, report) = Ledger::open(genesis(), log.clone(), options()).unwrap();
    assert_eq!(report.index, IndexFound::Empty);
    for block in &story.blocks[280..320] {
        chain.append(block, &()).unwrap();
        log.append(block).unwrap();
    }
    chain.close();
    let (mut chain, report) = Ledger::open(genesis(), log.clone(), options()).unwrap();
    assert_matches!(report.index, IndexFound::Used { height } if height > Height(280), "{report:?}");
    assert!(report.replayed_from > Height(280));
    // Contracts still read hashes from before the snapshot.
    for block in &story.blocks[320..] {
        chain.append(block, &()).unwrap();
        log.append(block).unwrap();
    }
    assert_eq!(chain.view().entries(), story.chain.view().entries());
    let reader = chain.reader();
    assert_eq!(reader.receipts(Height(290)).unwrap().map(|receipts| receipts.len()), Some(2));
    assert_eq!(reader.receipts(Height(280)).unwrap(), None);
    drop(reader);
    chain.close();
    std::fs::write(index.join("accounts/db"), b"nonsense").unwrap();
    let (chain, report) = Ledger::open(genesis(), log, options()).unwrap();
    assert_matches!(report.index, IndexFound::Rebuilt { .. }, "{report:?}");
    assert_eq!((report.replayed_from, report.height), (Height(280), Height(340)));
    assert_eq!(chain.view().entries(), story.chain.view().entries());
}

/// A node that joins from a snapshot has indexed only the genesis, which must not be reported as damage.
#[test]
fn an_index_below_the_snapshot_is_not_reported_as_unusable() {
    let story = story(20);
    let disk = SimDisk::new(0);
    story.make(disk.clone(), 20).unwrap();
    let folder = tempfile::tempdir().unwrap();
    let options = || Options { index: Some(folder.path().join("index")), ..Options::new([2; 32]) };
    let (empty, _) = Ledger::open(genesis(), MemoryHistory::default(), options()).unwrap();
    empty.close();

    let options = Options { base: Base::at(&open_snapshots(&disk), story.tip(20)), ..options() };
    let (chain, report) = Ledger::open(genesis(), MemoryHistory::above(story.tip(20)), options).unwrap();
    assert_eq!((report.index, report.height), (IndexFound::Empty, Height(20)));
    assert_eq!(chain.view().entries(), story.chain.view().entries());
}

/// All members make the same snapshot of a block, whatever their height by then.
#[test]
fn a_blocks_snapshot_is_identical_whenever_it_is_created() {
    let mut story = story(40);
    let early = SimDisk::new(0);
    let late = SimDisk::new(1);
    story.make(early.clone(), 40).unwrap();
    story.build_up_to(90);
    story.make(late.clone(), 40).unwrap();
    assert_eq!(manifest_and_chunks(&early, 40), manifest_and_chunks(&late, 40));
}

#[test]
fn creating_a_snapshot_fails_if_the_headers_or_state_do_not_match_the_block() {
    let story = story(12);
    let block = story.chain.reader().recent_block_at(Height(12)).unwrap();
    let snapshots = open_snapshots(&SimDisk::new(0));
    let made = make(&snapshots, &genesis(), &block, story.headers_up_to(11), PROOF);
    assert_matches!(made, Err(MakeError::Headers));
    let later = story.chain.reader().recent_block_at(Height(11)).unwrap();
    let wrong = crate::Executed {
        payments: Vec::new(),
        hash: block.hash,
        header: block.header,
        commitment: block.commitment.clone(),
        transactions: Vec::new(),
        receipts: Vec::new(),
        diff: None,
        view: later.view.clone(),
        transaction_count: 0,
    };
    let made = make(&snapshots, &genesis(), &wrong, story.headers_up_to(12), PROOF);
    assert_matches!(made, Err(MakeError::Root(Height(12))));
    assert_eq!(snapshots.newest(), None);
}

/// S-B9: a false chunk is refused as soon as it arrives, even if the manifest names exactly that chunk.
#[test]
fn a_forged_chunk_is_rejected_on_arrival_even_if_the_manifest_lists_it() {
    let story = story(40);
    let disk = SimDisk::new(0);
    story.make(disk.clone(), 40).unwrap();
    let (manifest, chunks) = manifest_and_chunks(&disk, 40);
    assert_eq!(verify_chunks(&manifest, &chunks), Ok(()));
    let changed = |at: usize, change: &dyn Fn(&mut Chunk)| {
        let mut lying = chunks.clone();
        let mut chunk = Chunk::from_bytes(&lying[at]).unwrap();
        change(&mut chunk);
        lying[at] = chunk.to_bytes();
        verify_chunks(&manifest, &lying)
    };
    let leaves = |change: fn(&mut Vec<Item>)| {
        move |chunk: &mut Chunk| match chunk {
            Chunk::Leaves { items, .. } => change(items),
            Chunk::Code(_) => panic!("leaves come first"),
        }
    };
    let richer = leaves(|items| {
        let account = items.iter_mut().find_map(|item| match item {
            Item::Account(_, account) => Some(account),
            _ => None,
        });
        account.unwrap().balance += U256::from(1);
    });
    let shorter = leaves(|items| drop(items.pop()));
    let empty = leaves(Vec::clear);
    let twice = leaves(|items| items.push(items[0].clone()));
    for at in [0, 2] {
        assert_eq!(changed(at, &richer), Err((at, ChunkError::Root)));
        assert_eq!(changed(at, &shorter), Err((at, ChunkError::Root)));
        assert_eq!(changed(at, &twice), Err((at, ChunkError::Root)));
        assert_eq!(changed(at, &empty), Err((at, ChunkError::Impossible)));
    }
    let code = chunks.len() - 1;
    let codes = |change: fn(&mut Vec<Bytes>)| {
        move |chunk: &mut Chunk| match chunk {
            Chunk::Code(codes) => change(codes),
            Chunk::Leaves { .. } => panic!("code comes last"),
        }
    };
    assert_eq!(
        changed(code, &codes(|codes| codes[0] = Bytes::from_static(&[0]))),
        Err((code, ChunkError::Code))
    );
    assert_eq!(changed(code, &codes(|codes| codes.swap(0, 1))), Err((code, ChunkError::Code)));
    assert_eq!(changed(code, &codes(|codes| codes.push(Bytes::new()))), Err((code, ChunkError::Code)));
    assert_eq!(changed(code, &codes(|codes| drop(codes.pop()))), Err((code + 1, ChunkError::Incomplete)));

    let mut swapped = chunks.clone();
    swapped.swap(0, 1);
    assert_eq!(verify_chunks(&manifest, &swapped), Err((0, ChunkError::Root)));
    let without = [&chunks[..1], &chunks[2..]].concat();
    assert_eq!(verify_chunks(&manifest, &without), Err((1, ChunkError::Root)));
    assert_eq!(verify_chunks(&manifest, &chunks[..2]), Err((2, ChunkError::Incomplete)));
    assert_eq!(
        verify_chunks(&manifest, &[&chunks[..], &chunks[..1]].concat()),
        Err((chunks.len(), ChunkError::Root))
    );
    assert_eq!(
        verify_chunks(&manifest, &[&chunks[..], &chunks[code..]].concat()),
        Err((code + 1, ChunkError::Code))
    );
    assert_eq!(
        verify_chunks(&manifest, &[&chunks[..1], &[b"nonsense".to_vec()]].concat()),
        Err((1, ChunkError::Malformed))
    );
    // A chunk that the manifest does not name is not even decoded.
    let mut intake = Intake::new(manifest);
    assert_eq!(intake.take(&chunks[1]), Err(ChunkError::Hash));
    assert_eq!(intake.take(&chunks[0]), Ok(()));
}

#[test]
fn a_manifest_of_another_network_or_with_inconsistent_headers_is_rejected() {
    let story = story(300);
    let disk = SimDisk::new(0);
    let manifest = story.make(disk, 290).unwrap();
    let of = |headers: Vec<Header>, chunks: Vec<ChunkName>| {
        let manifest = Manifest::new(&genesis(), headers, manifest.commitment().clone(), chunks);
        Manifest::read(&manifest.to_bytes(), &genesis()).map(drop)
    };
    let headers = headers(&manifest);
    let chunks = manifest.chunks().to_vec();
    assert_eq!(headers.len(), 256);
    assert_eq!(of(headers.clone(), chunks.clone()), Ok(()));
    assert_eq!(of(headers[1..].to_vec(), chunks.clone()), Err(Untrue::Headers));
    assert_eq!(of(Vec::new(), chunks.clone()), Err(Untrue::Headers));
    let mut broken = headers.clone();
    broken[100].time += 1;
    assert_eq!(of(broken, chunks.clone()), Err(Untrue::Headers));
    assert_eq!(of(headers[..255].to_vec(), chunks.clone()), Err(Untrue::Headers));
    assert_eq!(of(headers.clone(), Vec::new()), Err(Untrue::Chunks));
    let impossible = ChunkName { length: u32::MAX, ..chunks[0] };
    assert_eq!(of(headers.clone(), vec![impossible]), Err(Untrue::Chunks));
    assert_eq!(of(headers, vec![ChunkName { length: 0, ..chunks[0] }]), Err(Untrue::Chunks));
    let other = Genesis { salt: B256::ZERO, ..genesis() };
    assert_eq!(Manifest::read(&manifest.to_bytes(), &other), Err(Untrue::OtherNetwork));
    let mut newer = manifest.to_bytes();
    newer[3] = 9;
    assert_eq!(Manifest::read(&newer, &genesis()), Err(Untrue::Format { found: 9 }));
    let mut longer = manifest.to_bytes();
    longer.push(0);
    assert_eq!(Manifest::read(&longer, &genesis()), Err(Untrue::Malformed));
    // A list that claims a huge length must not make the decoder allocate as much.
    let mut endless = codec::encode(&(1_u32, 7_u64, [0_u8; 32]));
    endless.extend_from_slice(&u64::MAX.to_be_bytes());
    assert_eq!(Manifest::read(&endless, &genesis()), Err(Untrue::Malformed));
}

/// GEN-12: wherever the power fails, the snapshot is whole or does not exist.
#[test]
fn a_crash_during_creation_leaves_a_complete_snapshot_or_none() {
    let story = story(12);
    let mut finished = false;
    for (crash, cut) in (1..).flat_map(|crash| CUTS.map(|cut| (crash, cut))) {
        let disk = SimDisk::new(crash);
        let before = story.make(disk.clone(), 8).unwrap();
        let start = disk.operations();
        disk.set_faults(Faults { power_off_after: Some(start + crash), ..Faults::default() });
        finished = story.make(disk.clone(), 12).is_ok();
        disk.set_faults(Faults::default());
        disk.power_cut(cut, &mut Choices::new(crash));
        let snapshots = open_snapshots(&disk);
        assert_eq!(snapshots.manifest(Height(8)), Some(before));
        match snapshots.manifest(Height(12)) {
            Some(_) => {
                assert_eq!(
                    snapshots.load(Height(12)).unwrap().view().entries(),
                    story.chain.view().entries()
                );
            }
            None => {
                assert!(disk.list().unwrap().iter().all(|name| name.starts_with("8.")), "leftovers are gone");
            }
        }
        if finished {
            break;
        }
    }
    assert!(finished);
}

const CUTS: [PowerCut; 3] = [PowerCut::LoseUnsynced, PowerCut::KeepUnsynced, PowerCut::Tear];

/// A node's folders.
#[derive(Clone)]
struct Node(SimDisk);

impl Node {
    fn snapshots(&self) -> SimDisk {
        self.0.folder("snapshots")
    }

    fn log_options() -> LogOptions {
        LogOptions { segment_bytes: 8 << 10, step_bytes: 4 << 10, ..LogOptions::blocks(Salt([1; 16])) }
    }

    fn log(&self) -> BlockLog<SimDisk> {
        match BlockLog::open(self.0.folder("blocks"), Self::log_options()).unwrap() {
            OpenedBlocks::Whole(log, _) => log,
            OpenedBlocks::Damaged(_) => panic!("nothing was damaged"),
        }
    }

    /// The log of a member that went offline after the chain's first blocks.
    fn with_blocks(self, blocks: &[Block]) -> Self {
        let mut log = self.log();
        for block in blocks {
            let tip = Tip { height: block.height(), hash: block.hash() };
            log.append(tip, block.header.parent, &block.to_bytes()).unwrap();
            log.commit().unwrap();
        }
        self
    }

    /// Does the last steps of a fetch, once all chunks are here and good.
    fn store_snapshot(&self, manifest: &Manifest, chunks: &[Vec<u8>]) -> Result<(), SnapshotError> {
        let (snapshots, _) = Snapshots::open(self.snapshots(), &genesis())?;
        let mut draft = snapshots.begin(manifest.height())?;
        chunks.iter().try_for_each(|chunk| draft.add(chunk))?;
        draft.finish(manifest, PROOF)
    }

    /// Starts the node, as far as opening the ledger.
    fn start(&self) -> Result<Ledger<LoggedHistory<SimDisk>>, String> {
        let (snapshots, _) =
            Snapshots::open(self.snapshots(), &genesis()).map_err(|error| error.to_string())?;
        let snapshots = Arc::new(snapshots);
        let opened = BlockLog::open(self.0.folder("blocks"), Self::log_options());
        let OpenedBlocks::Whole(mut log, _) = opened.map_err(|error| error.to_string())? else {
            return Err("damaged".to_owned());
        };
        let above_tip =
            snapshots.newest().filter(|newest| Some(newest.height()) > log.tip().map(|tip| tip.height));
        if let Some(manifest) = above_tip.filter(|manifest| snapshots.verify(manifest.height()).is_ok()) {
            let tip = Tip { height: manifest.height(), hash: manifest.hash() };
            log.restart(tip).map_err(|error| error.to_string())?;
            log.commit().map_err(|error| error.to_string())?;
        }
        let base = log.base().map_err(|error| error.to_string())?;
        let base = base.and_then(|base| Base::at(&snapshots, base));
        let history = LoggedHistory::new(log, &genesis());
        let options = Options { base, ..Options::new([3; 32]) };
        Ledger::open(genesis(), history, options).map(|(ledger, _)| ledger).map_err(|error| error.to_string())
    }
}

/// GEN-12: a crash anywhere between writing the first chunk and opening the ledger leaves the node at its old
/// height or at the snapshot, and the next start completes it.
#[test]
fn a_crash_during_installation_leaves_the_old_chain_or_the_new_one() {
    let story = story(30);
    let source = SimDisk::new(0);
    story.make(source.clone(), 24).unwrap();
    let (manifest, chunks) = manifest_and_chunks(&source, 24);
    let mut finished = false;
    for (crash, cut) in (1..).flat_map(|crash| CUTS.map(|cut| (crash, cut))) {
        let node = Node(SimDisk::new(crash)).with_blocks(&story.blocks[..9]);
        let start = node.0.operations();
        node.0.set_faults(Faults { power_off_after: Some(start + crash), ..Faults::default() });
        let fetched = node.store_snapshot(&manifest, &chunks);
        let begun = fetched.is_ok().then(|| node.start().map(|ledger| ledger.head().height()));
        finished = begun == Some(Ok(Height(24)));
        node.0.set_faults(Faults::default());
        let mut choices = Choices::new(crash);
        node.0.power_cut(cut, &mut choices);
        let height = node.start().unwrap().head().height();
        let is_whole = fetched.is_ok() && height == Height(24);
        assert!(is_whole || (fetched.is_err() && [9, 24].contains(&height.0)), "crash {crash}: {height}");
        // Once the log begins at the snapshot it keeps doing so, and the chain continues.
        node.0.power_cut(cut, &mut choices);
        let mut again = node.start().unwrap();
        assert_eq!(again.head().height(), height);
        for block in &story.blocks[height.0 as usize..] {
            again.append(block, &()).unwrap();
        }
        again.commit().unwrap();
        drop(again);
        node.0.power_cut(cut, &mut choices);
        let last = node.start().unwrap();
        assert_eq!(last.view().entries(), story.chain.view().entries());
        if height == Height(24) {
            assert_eq!(last.reader().base(), Height(24));
            assert!(last.reader().block_at(Height(9)).is_err(), "pruned, and said so (GEN-13)");
            assert!(last.reader().block_at(Height(25)).unwrap().is_some());
        }
        if finished {
            break;
        }
    }
    assert!(finished);
}

#[test]
fn a_ledger_without_blocks_opens_at_an_installed_snapshot() {
    let story = story(60);
    let source = SimDisk::new(0);
    story.make(source.clone(), 56).unwrap();
    let (manifest, chunks) = manifest_and_chunks(&source, 56);
    let node = Node(SimDisk::new(0));
    node.store_snapshot(&manifest, &chunks).unwrap();
    assert_eq!(node.start().unwrap().head().height(), Height(56));
}

fn damage(disk: &SimDisk, name: &str) {
    let file = Disk::open(disk, name).unwrap();
    let mut byte = [0];
    file.read_at(file.length().unwrap() / 2, &mut byte).unwrap();
    file.write_at(file.length().unwrap() / 2, &[byte[0] ^ 1]).unwrap();
    file.sync_data().unwrap();
}

/// A damaged snapshot is not used for a start. If blocks already build on it, the start says what to do.
#[test]
fn a_damaged_snapshot_is_detected_at_startup() {
    let story = story(30);
    let source = SimDisk::new(0);
    story.make(source.clone(), 24).unwrap();
    let (manifest, chunks) = manifest_and_chunks(&source, 24);
    let away = || {
        let node = Node(SimDisk::new(0)).with_blocks(&story.blocks[..9]);
        node.store_snapshot(&manifest, &chunks).unwrap();
        node
    };
    type Harm = (&'static str, fn(&SimDisk));
    let harms: [Harm; 4] = [
        ("a damaged chunk", |disk| damage(disk, "24.00001")),
        ("a missing chunk", |disk| disk.remove("24.00002").unwrap()),
        ("a damaged manifest", |disk| damage(disk, "24.manifest")),
        ("a missing manifest", |disk| disk.remove("24.manifest").unwrap()),
    ];
    for (what, harm) in harms {
        let node = away();
        harm(&node.snapshots());
        assert_eq!(node.start().unwrap().head().height(), Height(9), "{what} before the log began there");
        let node = away();
        assert_eq!(node.start().unwrap().head().height(), Height(24));
        harm(&node.snapshots());
        let refused = node.start().map(|ledger| ledger.head().height()).unwrap_err();
        assert!(refused.contains("move blocks/, index/ and snapshots/ away"), "{what}: {refused}");
    }
    // A snapshot with another state root than its header's counts as damaged.
    let node = Node(SimDisk::new(0)).with_blocks(&story.blocks[..9]);
    let names = chunks[..2].iter().map(|bytes| ChunkName::of(bytes)).collect();
    let short = Manifest::new(&genesis(), headers(&manifest), manifest.commitment().clone(), names);
    node.store_snapshot(&short, &chunks[..2]).unwrap();
    assert_eq!(node.start().unwrap().head().height(), Height(9));
    let lost = Options { base: None, ..Options::new([3; 32]) };
    let begun = Ledger::open(genesis(), MemoryHistory::above(story.tip(24)), lost);
    assert_matches!(begun.map(drop), Err(OpenError::NoBase(Height(24))));
}

#[test]
fn removing_a_snapshot_deletes_only_its_files() {
    let mut story = story(4);
    let disk = SimDisk::new(0);
    for height in [4, 8, 12, 16] {
        story.build_up_to(height);
        story.make(disk.clone(), height).unwrap();
    }
    let heights = |snapshots: &Snapshots<SimDisk>| -> Vec<u64> {
        snapshots.manifests().iter().map(|manifest| manifest.height().0).collect()
    };
    let snapshots = open_snapshots(&disk);
    snapshots.remove(Height(8)).unwrap();
    assert_eq!(heights(&snapshots), [4, 12, 16]);
    snapshots.remove(Height(4)).unwrap();
    assert_eq!((heights(&snapshots), heights(&open_snapshots(&disk))), (vec![12, 16], vec![12, 16]));
    assert!(disk.list().unwrap().iter().all(|name| name.starts_with("12.") || name.starts_with("16.")));
    let gone = snapshots.chunk(Height(4), 0);
    assert_matches!(gone, Err(SnapshotError::None(Height(4))), "no longer that one");
    assert_matches!(snapshots.chunk(Height(16), 9_999), Err(SnapshotError::Chunk { .. }));
}

#[test]
fn the_largest_contract_does_not_overflow_a_nearly_full_chunk() {
    let code_lengths = [CHUNK_BYTES - 1, 65_536].repeat(8);
    let mut genesis = genesis();
    genesis.limits.code_bytes = Some(65_536);
    for (number, length) in (1..=u8::MAX).zip(code_lengths) {
        let contract = Contract { code: vec![number; length].into(), ..Contract::default() };
        genesis.contracts.insert(Address::repeat_byte(number), contract);
    }
    let chain = Ledger::open(genesis.clone(), MemoryHistory::default(), Options::new([1; 32])).unwrap().0;
    let mut story = Story { chain, blocks: Vec::new(), nonce: 0 };
    story.build_up_to(1);
    let block = story.chain.reader().recent_block_at(Height(1)).unwrap();
    let (snapshots, _) = Snapshots::open(SimDisk::new(0), &genesis).unwrap();
    let manifest = make(&snapshots, &genesis, &block, story.headers_up_to(1), PROOF).unwrap();
    let mut intake = Intake::new(manifest.clone());
    for index in 0..manifest.chunks().len() as u32 {
        intake.take(&snapshots.chunk(Height(1), index).unwrap()).unwrap();
    }
    intake.finish().unwrap();
}
