//! Fuzzes chain archives and state snapshots.

use synod_hostile::Decoder;
use synod_ledger::execution::Proposal;
use synod_ledger::snapshot::{self, ChunkName, Intake, Manifest, Snapshots};
use synod_ledger::{Ledger, MemoryHistory, Options, testing};
use synod_log::disk::SimDisk;
use synod_node::archive::{ArchiveCheck, check_archive};
use synod_node::driver::fuzzing::{ARCHIVE_BLOCK, ARCHIVE_CERTIFICATE, archive_entry, archive_header};
use synod_types::genesis::Ordering;
use synod_types::hash::sha256;
use synod_types::{Address, B256, Block, Bytes, Genesis, Height, UnixMillis, codec};
use tempfile::TempDir;

use crate::chain::{self, Consortium};
use crate::oracles::{decode, parser};
use crate::scratch_file;

/// The length of the checksum at the end of an archive's entry.
const CHECKSUM_BYTES: usize = 8;

/// Builds the target.
pub fn decoders() -> Vec<Decoder> {
    let network = Consortium::new(Ordering::Pbft);
    let (manifest, chunks) = snapshot();
    vec![
        archive("archive", network.clone(), <[u8]>::to_vec),
        archive("archive with correct checksums", network.clone(), with_correct_checksums),
        certified_chain(network),
        mined_chain(),
        snapshot_manifest(&manifest),
        snapshot_chunks(manifest, chunks),
    ]
}

/// No mutation can sign a certificate, so the last proven block and its certificate must be those of the seed.
fn archive(name: &'static str, network: Consortium, prepare: fn(&[u8]) -> Vec<u8>) -> Decoder {
    let directory = scratch_file::directory();
    let blocks = network.epoch_blocks();
    let sample = certified_archive(&network, &blocks);
    let genuine: Vec<_> = blocks.iter().map(|block| certified_entries(&network, block)).collect();
    parser(name, vec![sample], move |bytes| {
        let archive = prepare(bytes);
        let Some(checked) = check(&directory, &archive, &network.genesis) else { return false };
        if checked.is_proven && checked.last > Height(0) {
            let entries = genuine.get(checked.last.0 as usize - 1).expect("a forged block is proven");
            for entry in entries {
                let is_present = archive.windows(entry.len()).any(|window| window == entry);
                assert!(is_present, "a forged block or certificate is accepted");
            }
        }
        true
    })
}

/// The input is a list of blocks, which are then linked and certified.
fn certified_chain(network: Consortium) -> Decoder {
    let directory = scratch_file::directory();
    parser("certified chain", vec![codec::encode(&network.epoch_blocks())], move |bytes| {
        let Some(mut blocks) = decode::<Vec<Block>>(bytes) else { return false };
        chain::link(&network.genesis, &mut blocks);
        check(&directory, &certified_archive(&network, &blocks), &network.genesis).is_some()
    })
}

/// The input is a list of blocks, which are then linked and mined.
fn mined_chain() -> Decoder {
    let directory = scratch_file::directory();
    let genesis = testing::genesis();
    parser("mined chain", vec![codec::encode(&chain::blocks(&genesis))], move |bytes| {
        let Some(mut blocks) = decode::<Vec<Block>>(bytes) else { return false };
        chain::link(&genesis, &mut blocks);
        let mut archive = archive_header(genesis.hash());
        for block in &blocks {
            archive.extend(archive_entry(ARCHIVE_BLOCK, &block.to_bytes()));
        }
        check(&directory, &archive, &genesis).is_some()
    })
}

/// Checks an archive without a genesis and with one, and returns the second result.
fn check(directory: &TempDir, archive: &[u8], genesis: &Genesis) -> Option<ArchiveCheck> {
    let path = directory.path().join("archive");
    scratch_file::write(&path, archive);
    let _ = check_archive(&path, None, &|_, _, _| ()).map_err(|error| error.to_string());
    check_archive(&path, Some(genesis), &|_, _, _| ()).ok()
}

fn certified_archive(network: &Consortium, blocks: &[Block]) -> Vec<u8> {
    let mut archive = archive_header(network.committee.genesis());
    for block in blocks {
        archive.extend(certified_entries(network, block).concat());
    }
    archive
}

/// Returns the archive entries of a block and its certificate.
fn certified_entries(network: &Consortium, block: &Block) -> [Vec<u8>; 2] {
    [
        archive_entry(ARCHIVE_BLOCK, &block.to_bytes()),
        archive_entry(ARCHIVE_CERTIFICATE, &network.certify(block).to_bytes()),
    ]
}

/// Recomputes the checksum of every complete entry, and leaves the other bytes as they are.
fn with_correct_checksums(archive: &[u8]) -> Vec<u8> {
    let (header, mut rest) = archive.split_at(archive_header(B256::ZERO).len().min(archive.len()));
    let mut corrected = header.to_vec();
    while let Some((&[kind, ref length @ ..], after_length)) = rest.split_first_chunk::<5>()
        && let Some((content, after_content)) =
            after_length.split_at_checked(u32::from_be_bytes(*length) as usize)
        && let Some(next_entry) = after_content.get(CHECKSUM_BYTES..)
    {
        corrected.extend(archive_entry(kind, content));
        rest = next_entry;
    }
    corrected.extend_from_slice(rest);
    corrected
}

fn snapshot_manifest(sample: &Manifest) -> Decoder {
    let genesis = testing::genesis();
    Decoder::bytes("snapshot manifest", vec![sample.to_bytes()], move |bytes| {
        let manifest = Manifest::read(bytes, &genesis).ok()?;
        assert_eq!(manifest.header_at(manifest.height()).map(|header| header.hash()), Some(manifest.hash()));
        Some(manifest.to_bytes())
    })
}

/// The input is a list of chunks. A forged manifest lists their hashes, so only the state root can reject
/// them. The seed has one chunk of leaves and one of code, and no other two chunks hold the same state.
fn snapshot_chunks(manifest: Manifest, genuine: Vec<Bytes>) -> Decoder {
    let genesis = testing::genesis();
    // The list of chunks is the manifest's last field.
    let mut before_chunks = manifest.to_bytes();
    before_chunks.truncate(before_chunks.len() - codec::encoded_length(manifest.chunks()));
    parser("snapshot chunks", vec![codec::encode(&genuine)], move |bytes| {
        let Some(chunks) = decode::<Vec<Bytes>>(bytes) else { return false };
        let name = |chunk: &Bytes| ChunkName { hash: sha256(&[chunk]), length: chunk.len() as u32 };
        let mut forged = before_chunks.clone();
        codec::encode_into(&mut forged, &chunks.iter().map(name).collect::<Vec<_>>());
        let Ok(forged) = Manifest::read(&forged, &genesis) else { return false };

        let mut intake = Intake::new(forged);
        let is_verified = chunks.iter().all(|chunk| intake.take(chunk).is_ok()) && intake.finish().is_ok();
        assert!(
            !is_verified || chunks.len() != genuine.len() || chunks == genuine,
            "a forged state is verified"
        );
        is_verified
    })
}

/// Makes the snapshot of a chain with accounts, a mining reward, a contract and its storage.
fn snapshot() -> (Manifest, Vec<Bytes>) {
    // PUSH1 1, PUSH1 1, SSTORE, PUSH1 1, PUSH0, RETURN
    const INIT_CODE: [u8; 9] = [0x60, 1, 0x60, 1, 0x55, 0x60, 1, 0x5f, 0xf3];
    let genesis = testing::genesis();
    let opened = Ledger::open(genesis.clone(), MemoryHistory::default(), Options::new([1; 32]));
    let (mut ledger, _) = opened.expect("a ledger opens in memory");
    let rules = ledger.rules().clone();
    let key = testing::key(1);
    let creation = testing::signed(&rules, &key, testing::running(&rules, key.public(), 0, None, INIT_CODE));
    let proposal = Proposal {
        time: UnixMillis(genesis.time.0 + 2_000),
        proposer: Address::repeat_byte(1),
        fee_recipient: Address::repeat_byte(1),
        transactions: vec![creation],
    };
    let block = ledger.build(proposal, 0).block;
    ledger.append(&block, &()).expect("a block that was just built is valid");

    let executed = ledger.reader().recent_block_at(Height(1)).expect("the tip is recent");
    let (snapshots, _) = Snapshots::open(SimDisk::new(0), &genesis).expect("the simulated disk works");
    let made = snapshot::make(&snapshots, &genesis, &executed, vec![block.header], b"proof");
    let manifest = made.expect("the simulated disk works");
    let chunk = |index| snapshots.chunk(Height(1), index).expect("the snapshot has leaves and code").into();
    (manifest, vec![chunk(0), chunk(1)])
}
