//! Downloads a snapshot from peers, some of which may be Byzantine (PBFT-15, S-B9).
//!
//! The node requests a snapshot from one peer after another. An offer is valid if its proof links the genesis
//! to the snapshot's block. The chunks are then fetched in order from any peer that has this snapshot,
//! starting with the fastest peer, or else with the peer that offered it.
//!
//! A chunk can be invalid in two ways. If it does not match the manifest, the peer that sent the chunk is
//! faulty. If it matches the manifest but not the certified state, the peer that sent the manifest is faulty,
//! and the offer and all downloaded data are discarded. Either fault is detected at the first invalid chunk.
//!
//! A peer is not penalised for reporting that it has no snapshot or has replaced it. Offers that would skip
//! too few blocks are ignored, so no peer can roll the node back.
//!
//! A download only writes files. The node then restarts its components within the process, and startup
//! continues from the complete snapshot. Installation thus has one code path, which also handles crashes, and
//! no state in memory has to be undone.

use std::collections::BTreeSet;

use alloy_primitives::Bytes;
use synod_ledger::snapshot::{ChunkError, Intake, Manifest, SnapshotError, Snapshots};
use synod_log::disk::Disk;
use synod_network::PeerName;
use synod_types::{B256, Genesis, Height, codec};

use super::queries::{ANSWER_LIMIT, SnapshotOffer, SyncRequest, SyncResponse};
use crate::driver::committee::proofs::snapshot::SnapshotProof;

/// The maximum number of times that a chunk is requested from each peer.
const ROUNDS: usize = 3;
/// The number of chunks between two progress messages in the log.
const LOG_PACE: u32 = 64;

/// The interface to the peers from which snapshots are downloaded.
pub(super) trait SnapshotPeers {
    /// Returns the peers to query, most promising first.
    fn peers(&self) -> Vec<PeerName>;
    /// Sends a request to one of `peers` after another, and yields each peer with its response, if there is one.
    /// A fast peer may overtake a slow one.
    fn responses(
        &self,
        peers: Vec<PeerName>,
        query: SyncRequest,
    ) -> impl Iterator<Item = (PeerName, Option<SyncResponse>)>;
    /// Penalises a peer for sending invalid data.
    fn penalise(&self, peer: PeerName);
    /// Sleeps briefly before the next round of requests. Returns `false` if the node is stopping.
    fn pause_before_retry(&self) -> bool;
}

/// The outcome of downloading a snapshot's chunks.
enum DownloadOutcome {
    Whole,
    /// The manifest does not describe the certified state.
    Lie(ChunkError),
    /// No peer supplied the next chunk.
    NobodyLeft,
    Stopping,
}

/// Downloads and stores a snapshot at height `lowest` or above. Returns `None` if no peer supplies such a
/// snapshot.
///
/// # Errors
/// Fails if the snapshot cannot be written to disk.
pub(super) fn fetch_snapshot<S: SnapshotPeers, D: Disk>(
    servers: &S,
    snapshots: &Snapshots<D>,
    genesis: &Genesis,
    lowest: Height,
) -> Result<Option<Manifest>, SnapshotError> {
    fetch_offered_snapshot(servers, snapshots, genesis, lowest, SyncRequest::Snapshot, servers.peers())
}

/// Like [`fetch_snapshot`], but prefers the snapshot at which the longest history among the peers begins. With a newer
/// snapshot, a node that does not prune would skip blocks that a peer still has.
///
/// # Errors
/// Fails if the snapshot cannot be written to disk.
pub(super) fn fetch_oldest_snapshot<S: SnapshotPeers, D: Disk>(
    servers: &S,
    snapshots: &Snapshots<D>,
    genesis: &Genesis,
    lowest: Height,
) -> Result<Option<Manifest>, SnapshotError> {
    let request = SyncRequest::BaseSnapshot;
    let mut bases = BTreeSet::new();
    for (peer, response) in servers.responses(servers.peers(), request) {
        if let Some(SyncResponse::Here(bytes)) = response
            && let Some((manifest, _)) = read_offer(&bytes, genesis)
        {
            bases.insert((manifest.height(), peer));
        }
    }
    let oldest_first = bases.into_iter().map(|(_, peer)| peer).collect();
    match fetch_offered_snapshot(servers, snapshots, genesis, lowest, request, oldest_first)? {
        Some(manifest) => Ok(Some(manifest)),
        None => fetch_snapshot(servers, snapshots, genesis, lowest),
    }
}

/// Sends `request` to the `remaining` peers in their order, and downloads the first usable snapshot that one offers.
fn fetch_offered_snapshot<S: SnapshotPeers, D: Disk>(
    servers: &S,
    snapshots: &Snapshots<D>,
    genesis: &Genesis,
    lowest: Height,
    request: SyncRequest,
    mut remaining: Vec<PeerName>,
) -> Result<Option<Manifest>, SnapshotError> {
    let peers = servers.peers();
    let mut liars = BTreeSet::new();
    loop {
        remaining.retain(|peer| !liars.contains(peer));
        let mut offers = servers.responses(remaining.clone(), request);
        let offer = offers.find_map(|(peer, answer)| {
            remaining.retain(|other| *other != peer);
            if let Some(SyncResponse::Here(bytes)) = answer { Some((peer, bytes)) } else { None }
        });
        drop(offers);
        let Some((peer, bytes)) = offer else { return Ok(None) };
        let Some((manifest, proof)) = read_offer(&bytes, genesis) else {
            tracing::warn!(%peer, "a peer offered a snapshot without a valid proof");
            servers.penalise(peer);
            liars.insert(peer);
            continue;
        };
        // An honest peer never offers an epoch's last block. A node that began there would not know the
        // committee that certified it.
        if manifest.height() < lowest || manifest.commitment().next_committee != B256::ZERO {
            continue;
        }
        let height = manifest.height();
        tracing::info!(
            %peer, %height, chunks = manifest.chunks().len(), bytes = manifest.bytes(), "fetching a snapshot"
        );
        let sources: Vec<PeerName> =
            [peer].into_iter().chain(peers.iter().copied().filter(|other| *other != peer)).collect();
        match download_chunks(servers, snapshots, &manifest, &proof, &sources, &mut liars)? {
            DownloadOutcome::Whole => return Ok(Some(manifest)),
            DownloadOutcome::Stopping => return Ok(None),
            DownloadOutcome::NobodyLeft => tracing::warn!(%height, "no peer sent all chunks of the snapshot"),
            DownloadOutcome::Lie(error) => {
                tracing::warn!(%peer, %height, %error, "a peer offered a snapshot that differs from the \
                                                        certified state");
                servers.penalise(peer);
                liars.insert(peer);
            }
        }
        snapshots.remove(height)?;
    }
}

fn read_offer(bytes: &[u8], genesis: &Genesis) -> Option<(Manifest, Bytes)> {
    let offer: SnapshotOffer = codec::decode::<_, ANSWER_LIMIT>(bytes).ok()?;
    let manifest = Manifest::read(&offer.manifest, genesis).ok()?;
    let proof = SnapshotProof::from_bytes(&offer.proof)?;
    // The chunks are checked only against the manifest's state root. Without the proof, a peer could invent
    // every balance.
    proof.proves(genesis, manifest.height(), manifest.hash()).then_some((manifest, offer.proof))
}

fn download_chunks<S: SnapshotPeers, D: Disk>(
    servers: &S,
    snapshots: &Snapshots<D>,
    manifest: &Manifest,
    proof: &[u8],
    sources: &[PeerName],
    liars: &mut BTreeSet<PeerName>,
) -> Result<DownloadOutcome, SnapshotError> {
    let mut draft = snapshots.begin(manifest.height())?;
    let mut intake = Intake::new(manifest.clone());
    let mut without = BTreeSet::new();
    'chunks: while let Some((index, _)) = intake.next() {
        let query = SyncRequest::Chunk { height: manifest.height(), index };
        for round in 0..ROUNDS {
            if round > 0 && !servers.pause_before_retry() {
                return Ok(DownloadOutcome::Stopping);
            }
            let mut peers = sources.to_vec();
            peers.retain(|peer| !liars.contains(peer) && !without.contains(peer));
            for (peer, answer) in servers.responses(peers, query) {
                let bytes = match answer {
                    Some(SyncResponse::Here(bytes)) => bytes,
                    Some(_) => {
                        without.insert(peer);
                        continue;
                    }
                    None => continue,
                };
                match intake.take(&bytes) {
                    Ok(()) => {
                        draft.add(&bytes)?;
                        if index % LOG_PACE == LOG_PACE - 1 {
                            tracing::info!(
                                chunk = index + 1,
                                of = manifest.chunks().len(),
                                "fetching a snapshot"
                            );
                        }
                        continue 'chunks;
                    }
                    Err(ChunkError::Hash) => {
                        tracing::warn!(%peer, index, "a peer sent a chunk that does not match the manifest");
                        servers.penalise(peer);
                        liars.insert(peer);
                    }
                    Err(error) => return Ok(DownloadOutcome::Lie(error)),
                }
            }
        }
        return Ok(DownloadOutcome::NobodyLeft);
    }
    match intake.finish() {
        Ok(manifest) => draft.finish(&manifest, proof).map(|()| DownloadOutcome::Whole),
        Err(error) => Ok(DownloadOutcome::Lie(error)),
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::collections::BTreeMap;

    use serde::{Deserialize, Serialize};
    use synod_consensus_core::committee::{
        Attestation, Attested, Certificate, Committee, EpochRecord, Signatures, Signer,
    };
    use synod_ledger::execution::Proposal;
    use synod_ledger::snapshot::{ChunkName, make};
    use synod_ledger::{Ledger, MemoryHistory, Options};
    use synod_log::disk::SimDisk;
    use synod_types::genesis::Member;
    use synod_types::hash::sha256;
    use synod_types::{Address, BlockHash, Commitment, Header, SecretKey, U256, UnixMillis};

    use super::*;
    use crate::driver::committee::fixture;

    /// The height of the snapshot's block. The certified block is at height `CERTIFIED`.
    const HEIGHT: u64 = 6;
    const CERTIFIED: u64 = 8;
    /// The number of accounts, chosen so that the snapshot has two chunks.
    const ACCOUNTS: u64 = 17_500;

    fn key(number: u8) -> SecretKey {
        SecretKey::from_seed(&[number; 32])
    }

    fn genesis() -> Genesis {
        let member = |number: u8| Member { name: format!("m{number}"), key: key(number).public() };
        let account = |number: u64| Address::from_slice(&sha256(&[&number.to_be_bytes()])[12..]);
        Genesis {
            members: (1..=4).map(member).collect(),
            alloc: (0..ACCOUNTS).map(|number| (account(number), U256::from(7))).collect(),
            ..fixture::genesis()
        }
    }

    fn certificate(genesis: &Genesis, height: u64, block_hash: BlockHash, signers: usize) -> Certificate {
        let committee = Committee::new(genesis.hash(), EpochRecord::first(genesis).unwrap()).unwrap();
        let position =
            synod_types::Position { epoch: synod_types::Epoch(0), slot: synod_types::Slot(height) };
        let statement = Attested { position, height: Height(height), block_hash };
        let attest = |number: u8| {
            let signer = Signer::new(&committee, key(number)).unwrap();
            (signer.index(), Attestation::new(&committee, &signer, statement).signature)
        };
        let signed = (1..=4).map(attest).take(signers).collect();
        Certificate { statement, signatures: Signatures::new(&signed) }
    }

    /// The snapshot data that an honest member serves in these tests.
    struct World {
        genesis: Genesis,
        offer: SnapshotOffer,
        proof: SnapshotProof,
        chunks: Vec<Bytes>,
        manifest: Manifest,
    }

    fn world() -> World {
        let genesis = genesis();
        let mut ledger =
            Ledger::open(genesis.clone(), MemoryHistory::default(), Options::new([1; 32])).unwrap().0;
        let mut blocks = Vec::new();
        for _ in 0..CERTIFIED {
            let time = UnixMillis(ledger.head().time().0 + 1_000);
            let proposer = Address::ZERO;
            let fee_recipient = Address::ZERO;
            let proposal = Proposal { time, proposer, fee_recipient, transactions: Vec::new() };
            blocks.push(ledger.extend(proposal).unwrap().executed);
        }
        let headers = |from: u64, to: u64| -> Vec<Header> {
            blocks[from as usize..to as usize].iter().map(|block| block.header).collect()
        };
        let certified = certificate(&genesis, CERTIFIED, blocks[CERTIFIED as usize - 1].hash, 3);
        let proof =
            SnapshotProof { ends: Vec::new(), certificate: certified, headers: headers(HEIGHT, CERTIFIED) };
        let (snapshots, _) = Snapshots::open(SimDisk::new(0), &genesis).unwrap();
        let block = &blocks[HEIGHT as usize - 1];
        let manifest = make(&snapshots, &genesis, block, headers(0, HEIGHT), &proof.to_bytes()).unwrap();
        let chunks = 0..manifest.chunks().len() as u32;
        let chunks: Vec<Bytes> =
            chunks.map(|index| snapshots.chunk(Height(HEIGHT), index).unwrap().into()).collect();
        assert_eq!(chunks.len(), 2);
        let offer = SnapshotOffer { manifest: manifest.to_bytes().into(), proof: proof.to_bytes().into() };
        World { genesis, offer, proof, chunks, manifest }
    }

    /// A manifest's fields, so that tests can forge one.
    #[derive(Serialize, Deserialize)]
    struct Written {
        format: u32,
        chain_id: u64,
        genesis: [u8; 32],
        headers: Vec<Header>,
        commitment: Commitment,
        chunks: Vec<ChunkName>,
    }

    impl World {
        /// Returns a forged snapshot offer whose manifest lists these chunks.
        fn offer_for(&self, chunks: &[Bytes]) -> SnapshotOffer {
            let mut written: Written = codec::decode::<_, ANSWER_LIMIT>(&self.offer.manifest).unwrap();
            // An endless list repeats a few chunks. Each is hashed once.
            let mut hashes = std::collections::BTreeMap::new();
            let name = |bytes: &Bytes| {
                let hash = *hashes.entry(bytes.as_ptr()).or_insert_with(|| sha256(&[bytes]));
                ChunkName { hash, length: bytes.len() as u32 }
            };
            written.chunks = chunks.iter().map(name).collect();
            SnapshotOffer { manifest: codec::encode(&written).into(), ..self.offer.clone() }
        }

        /// Returns a mock peer that serves this snapshot offer and these chunks.
        fn serving(&self, offer: &SnapshotOffer, chunks: &[Bytes]) -> Server {
            let offer = Bytes::from(codec::encode(offer));
            let chunks = chunks.to_vec();
            Box::new(move |query| match query {
                SyncRequest::Snapshot => Some(SyncResponse::Here(offer.clone())),
                SyncRequest::Chunk { height: Height(HEIGHT), index } => {
                    Some(chunks.get(index as usize).cloned().map_or(SyncResponse::None, SyncResponse::Here))
                }
                _ => Some(SyncResponse::None),
            })
        }

        fn honest(&self) -> Server {
            self.serving(&self.offer, &self.chunks)
        }

        /// Downloads a snapshot from these mock peers, querying them in order.
        fn fetch_from(&self, peers: Vec<Server>, lowest: u64) -> Fetched {
            let disk = SimDisk::new(1);
            let (snapshots, _) = Snapshots::open(disk.clone(), &self.genesis).unwrap();
            let peers = (1..).map(|number| PeerName::from_bytes([number; 32])).zip(peers).collect();
            let crowd = MockPeers { peers, blamed: RefCell::default(), asked: RefCell::default() };
            let taken = fetch_snapshot(&crowd, &snapshots, &self.genesis, Height(lowest)).unwrap();
            let is_whole = taken.is_some();
            if is_whole {
                assert_eq!(taken, Some(self.manifest.clone()));
                assert_eq!(
                    snapshots.load(Height(HEIGHT)).unwrap().view().entries().accounts.len(),
                    ACCOUNTS as usize
                );
                let proof = SnapshotProof::from_bytes(&snapshots.proof(Height(HEIGHT)).unwrap());
                assert_eq!(proof.as_ref(), Some(&self.proof));
            } else {
                assert_eq!(disk.list().unwrap(), Vec::<String>::new(), "no unfinished snapshot is left");
            }
            Fetched { is_whole, blamed: crowd.blamed.into_inner(), asked: crowd.asked.into_inner() }
        }
    }

    type Server = Box<dyn Fn(SyncRequest) -> Option<SyncResponse>>;

    struct MockPeers {
        peers: BTreeMap<PeerName, Server>,
        blamed: RefCell<Vec<u8>>,
        asked: RefCell<Vec<(u8, SyncRequest)>>,
    }

    /// The outcome of a test download: whether it completed, which peers were penalised, and which requests
    /// were sent.
    struct Fetched {
        is_whole: bool,
        blamed: Vec<u8>,
        asked: Vec<(u8, SyncRequest)>,
    }

    impl Fetched {
        fn highest_chunk(&self, peer: u8) -> Option<u32> {
            let chunks = self.asked.iter().filter(|(asked, _)| *asked == peer);
            let chunks = chunks.filter_map(|(_, query)| match query {
                SyncRequest::Chunk { index, .. } => Some(*index),
                _ => None,
            });
            chunks.max()
        }
    }

    impl SnapshotPeers for MockPeers {
        fn peers(&self) -> Vec<PeerName> {
            self.peers.keys().copied().collect()
        }

        fn responses(
            &self,
            peers: Vec<PeerName>,
            query: SyncRequest,
        ) -> impl Iterator<Item = (PeerName, Option<SyncResponse>)> {
            peers.into_iter().map(move |peer| {
                self.asked.borrow_mut().push((peer.as_bytes()[0], query));
                (peer, self.peers[&peer](query))
            })
        }

        fn penalise(&self, peer: PeerName) {
            self.blamed.borrow_mut().push(peer.as_bytes()[0]);
        }

        fn pause_before_retry(&self) -> bool {
            true
        }
    }

    fn nobody() -> Server {
        Box::new(|_| Some(SyncResponse::None))
    }

    fn silent() -> Server {
        Box::new(|_| None)
    }

    /// S-B9: one honest peer is enough, whatever the other peers serve, and only faulty peers are penalised.
    #[test]
    fn one_honest_peer_is_enough_and_only_faulty_peers_are_penalised() {
        let world = world();
        let fetched = world.fetch_from(vec![nobody(), silent(), world.honest()], 1);
        assert_eq!(
            (fetched.is_whole, fetched.blamed),
            (true, vec![]),
            "a peer without a snapshot, or without an answer, has not lied"
        );

        // Nonsense, and invalid proofs.
        let unproven = |change: &dyn Fn(&mut SnapshotProof)| {
            let mut proof = world.proof.clone();
            change(&mut proof);
            world.serving(
                &SnapshotOffer { proof: proof.to_bytes().into(), ..world.offer.clone() },
                &world.chunks,
            )
        };
        let other = BlockHash(B256::repeat_byte(9));
        let liars: Vec<Server> = vec![
            Box::new(|_| Some(SyncResponse::Here(Bytes::from_static(b"nonsense")))),
            unproven(&|proof| {
                let hash = proof.certificate.statement.block_hash;
                proof.certificate = certificate(&world.genesis, CERTIFIED, hash, 2);
            }),
            unproven(&|proof| proof.certificate = certificate(&world.genesis, CERTIFIED, other, 3)),
            unproven(&|proof| proof.headers.truncate(1)),
            unproven(&|proof| proof.headers.swap(0, 1)),
            unproven(&|proof| {
                proof.headers.clear();
                proof.certificate = certificate(&world.genesis, HEIGHT, other, 3);
            }),
        ];
        let count = liars.len() as u8;
        let fetched = world.fetch_from(liars.into_iter().chain([world.honest()]).collect(), 1);
        assert_eq!((fetched.is_whole, fetched.blamed), (true, (1..=count).collect()));

        // A wrong snapshot with a valid certificate. The peer that sent the manifest is found at the first
        // wrong chunk.
        for at in 0..2_usize {
            let mut chunks = world.chunks.clone();
            let mut bytes = chunks[at].to_vec();
            let last = bytes.len() - 2;
            bytes[last] ^= 1;
            chunks[at] = bytes.into();
            let liar = world.serving(&world.offer_for(&chunks), &chunks);
            let fetched = world.fetch_from(vec![liar, world.honest()], 1);
            assert_eq!((fetched.is_whole, &fetched.blamed), (true, &vec![1]), "chunk {at}");
            assert_eq!(fetched.highest_chunk(1), Some(at as u32));
        }

        // An endless list of chunks ends at the first one that is not in the state. A list that is too short
        // is refused.
        let endless: Vec<Bytes> = world.chunks.iter().cycle().take(60_000).cloned().collect();
        let fetched =
            world.fetch_from(vec![world.serving(&world.offer_for(&endless), &endless), world.honest()], 1);
        assert_eq!((fetched.is_whole, &fetched.blamed, fetched.highest_chunk(1)), (true, &vec![1], Some(2)));
        let few = &world.chunks[..1];
        let fetched = world.fetch_from(vec![world.serving(&world.offer_for(few), few), world.honest()], 1);
        assert_eq!((fetched.is_whole, &fetched.blamed), (true, &vec![1]));
    }

    #[test]
    fn the_download_continues_with_other_peers_after_a_bad_or_missing_chunk() {
        let world = world();
        // A chunk with the wrong index: its sender is penalised, and the download continues with other peers.
        let shifted = [&world.chunks[1..], &world.chunks[..1]].concat();
        let fetched = world.fetch_from(vec![world.serving(&world.offer, &shifted), world.honest()], 1);
        assert_eq!((fetched.is_whole, &fetched.blamed, fetched.highest_chunk(2)), (true, &vec![1], Some(1)));
        assert!(!fetched.asked.contains(&(2, SyncRequest::Snapshot)), "one manifest was enough");
        // A peer that replaces its snapshot in the middle.
        let cut = world.serving(&world.offer, &world.chunks[..1]);
        let fetched = world.fetch_from(vec![cut, silent(), world.honest()], 1);
        assert_eq!((fetched.is_whole, fetched.blamed), (true, vec![]));
        let cut = world.serving(&world.offer, &world.chunks[..1]);
        let fetched = world.fetch_from(vec![cut, nobody()], 1);
        assert_eq!((fetched.is_whole, fetched.blamed), (false, vec![]));
        // A peer that sometimes does not answer.
        let answers = RefCell::new(0);
        let honest = world.honest();
        let slow: Server = Box::new(move |query| {
            *answers.borrow_mut() += 1;
            if *answers.borrow() % 2 == 0 { None } else { honest(query) }
        });
        assert!(world.fetch_from(vec![slow], 1).is_whole);
    }

    #[test]
    fn a_snapshot_that_is_too_low_or_of_another_network_is_rejected() {
        let world = world();
        let fetched = world.fetch_from(vec![world.honest()], HEIGHT + 1);
        assert_eq!((fetched.is_whole, fetched.blamed), (false, vec![]), "it would save too few blocks");
        assert_eq!(fetched.asked, [(1, SyncRequest::Snapshot)]);
        assert!(world.fetch_from(vec![world.honest()], HEIGHT).is_whole);
        let fetched = world.fetch_from(vec![], 1);
        assert!(!fetched.is_whole);
        let abroad = Genesis { salt: B256::repeat_byte(5), ..world.genesis.clone() };
        assert!(world.proof.proves(&world.genesis, Height(HEIGHT), world.manifest.hash()));
        assert!(!world.proof.proves(&abroad, Height(HEIGHT), world.manifest.hash()));
        assert!(!world.proof.proves(&world.genesis, Height(HEIGHT - 1), world.manifest.hash()));
        assert_eq!(SnapshotProof::from_bytes(&[0xff; 100]), None);
    }
}
