//! Stores a node's state snapshots as plain files in one directory.
//!
//! A snapshot consists of `HEIGHT.manifest`, `HEIGHT.proof`, and the chunks `HEIGHT.00000`, `HEIGHT.00001`
//! and so on. The manifest marks a snapshot as complete, so it is created last and deleted first. Once all
//! other files are durable, the manifest is written under a temporary name, synced and renamed, and then the
//! directory is synced.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};

use synod_log::disk::{Disk, DiskError, DiskFile};
use synod_types::{Genesis, Height};

use super::chunk::Item;
use super::intake::{ChunkError, Intake, VerifiedChunk};
use super::manifest::{ChunkName, MANIFEST_LIMIT, Manifest, Untrue};
use crate::state::{Loading, State, System};

/// The maximum size of a snapshot's finality proof, in bytes. The proof must fit into one network response
/// together with the manifest.
const PROOF_LIMIT: usize = 4 * 1024 * 1024;

/// An error from reading or writing a snapshot.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotError {
    /// A disk operation failed.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// There is no snapshot at the given height.
    #[error("there is no snapshot at height {0}")]
    None(Height),
    /// The snapshot's manifest is damaged, or belongs to another network, format or height.
    #[error("the snapshot at height {height} cannot be used: {reason}")]
    Untrue {
        /// The snapshot's height.
        height: Height,
        /// The reason why the manifest is invalid.
        reason: Untrue,
    },
    /// A chunk of the snapshot is damaged.
    #[error("chunk {index} of the snapshot at height {height} cannot be used: {reason}")]
    Chunk {
        /// The snapshot's height.
        height: Height,
        /// The index of the damaged chunk.
        index: u32,
        /// The reason why the chunk is invalid.
        reason: ChunkError,
    },
    /// A file of the snapshot at the given height exceeds its size limit.
    #[error("a file of the snapshot at height {0} is too long: it is damaged")]
    TooLong(Height),
}

/// The directory that holds a node's state snapshots.
#[derive(Debug)]
pub struct Snapshots<D> {
    disk: D,
    whole: Mutex<BTreeMap<Height, Manifest>>,
}

impl<D: Disk> Snapshots<D> {
    /// Opens the snapshot directory, and deletes the files of unfinished snapshots.
    ///
    /// A snapshot with a damaged manifest is ignored and reported in the returned list. Its files are deleted
    /// when the next snapshot is made.
    ///
    /// # Errors
    /// Fails on a disk error.
    pub fn open(disk: D, genesis: &Genesis) -> Result<(Self, Vec<SnapshotError>), SnapshotError> {
        let (snapshots, damaged) = Self::open_to_read(disk, genesis)?;
        snapshots.remove_leftovers()?;
        Ok((snapshots, damaged))
    }

    /// Opens the snapshot directory like [`Snapshots::open`], but without deleting anything.
    ///
    /// # Errors
    /// Fails on a disk error.
    pub fn open_to_read(disk: D, genesis: &Genesis) -> Result<(Self, Vec<SnapshotError>), SnapshotError> {
        let mut whole = BTreeMap::new();
        let mut damaged = Vec::new();
        let names = disk.list()?;
        for height in names.iter().filter_map(|name| name.strip_suffix(".manifest")?.parse().ok().map(Height))
        {
            let bytes = read(&disk, height, &manifest_name(height), MANIFEST_LIMIT)?;
            match Manifest::read(&bytes, genesis) {
                Ok(manifest) if manifest.height() == height => drop(whole.insert(height, manifest)),
                Ok(_) => damaged.push(SnapshotError::Untrue { height, reason: Untrue::Headers }),
                Err(reason) => damaged.push(SnapshotError::Untrue { height, reason }),
            }
        }
        Ok((Self { disk, whole: Mutex::new(whole) }, damaged))
    }

    fn remove_leftovers(&self) -> Result<(), SnapshotError> {
        let disk = &self.disk;
        let names = self.disk.list()?;
        let has_manifest: BTreeSet<_> =
            names.iter().filter_map(|name| name.strip_suffix(".manifest")).collect();
        let leftovers = names.iter().filter(|name| {
            height_of(name).is_some()
                && name.split_once('.').is_some_and(|(stem, _)| !has_manifest.contains(stem))
        });
        let removed = leftovers.map(|name| disk.remove(name)).collect::<Result<Vec<()>, _>>()?;
        if !removed.is_empty() {
            disk.sync_folder()?;
        }
        Ok(())
    }

    /// Returns the manifests of all complete snapshots, in ascending order of height.
    pub fn manifests(&self) -> Vec<Manifest> {
        self.lock_manifests().values().cloned().collect()
    }

    /// Returns the manifest of the newest snapshot.
    pub fn newest(&self) -> Option<Manifest> {
        self.lock_manifests().last_key_value().map(|(_, manifest)| manifest.clone())
    }

    /// Returns the manifest of the snapshot at `height`, if there is such a snapshot.
    pub fn manifest(&self, height: Height) -> Option<Manifest> {
        self.lock_manifests().get(&height).cloned()
    }

    /// Reads the finality proof of the snapshot at `height`.
    pub fn proof(&self, height: Height) -> Result<Vec<u8>, SnapshotError> {
        read(&self.disk, height, &proof_name(height), PROOF_LIMIT)
    }

    /// Reads a snapshot chunk, and verifies it against the hash in the manifest.
    pub fn chunk(&self, height: Height, index: u32) -> Result<Vec<u8>, SnapshotError> {
        let named =
            self.lock_manifests().get(&height).map(|manifest| manifest.chunks().get(index as usize).copied());
        let fail = |reason| SnapshotError::Chunk { height, index, reason };
        let name = named.ok_or(SnapshotError::None(height))?.ok_or(fail(ChunkError::Beyond))?;
        let bytes = read(&self.disk, height, &chunk_name(height, index), name.length as usize)?;
        if ChunkName::of(&bytes) == name { Ok(bytes) } else { Err(fail(ChunkError::Hash)) }
    }

    /// Loads a snapshot's whole state into memory, verifying every chunk against the block's state root.
    pub fn load(&self, height: Height) -> Result<State, SnapshotError> {
        let mut loading = Loading::default();
        let system = self.read_all(height, &mut |brought| match brought {
            VerifiedChunk::Leaves(items) => items.into_iter().for_each(|item| loading.item(item)),
            VerifiedChunk::Code(codes) => codes.into_iter().for_each(|(hash, code)| loading.code(hash, code)),
        })?;
        Ok(loading.finish(system))
    }

    /// Reads the whole snapshot from the disk, and checks it against its block's state root.
    pub fn verify(&self, height: Height) -> Result<(), SnapshotError> {
        self.read_all(height, &mut drop).map(drop)
    }

    /// Reads and verifies all chunks of a snapshot, passing the content of each to `each`. Returns the
    /// snapshot's chain-wide values, such as the coin supply and the base fee.
    pub(super) fn read_all(
        &self,
        height: Height,
        each: &mut dyn FnMut(VerifiedChunk),
    ) -> Result<System, SnapshotError> {
        let mut intake = Intake::new(self.manifest(height).ok_or(SnapshotError::None(height))?);
        let mut at = 0;
        let mut system = None;
        while let Some((index, _)) = intake.next() {
            at = index;
            let brought = intake.verify_next_chunk(&self.chunk(height, index)?);
            let brought = brought.map_err(|reason| SnapshotError::Chunk { height, index, reason })?;
            if let VerifiedChunk::Leaves(items) = &brought {
                system = system.or(items
                    .iter()
                    .find_map(|item| if let Item::System(found) = item { Some(*found) } else { None }));
            }
            each(brought);
        }
        let whole = intake.finish().and_then(|_| system.ok_or(ChunkError::Incomplete));
        whole.map_err(|reason| SnapshotError::Chunk { height, index: at, reason })
    }

    /// Starts writing a snapshot, after deleting any existing snapshot at the same height.
    ///
    /// # Errors
    /// Fails on a disk error.
    pub fn begin(&self, height: Height) -> Result<Draft<'_, D>, SnapshotError> {
        self.remove(height)?;
        Ok(Draft { snapshots: self, height, chunks: Vec::new() })
    }

    /// Deletes a snapshot. The manifest is deleted first, so that a partly deleted snapshot never looks
    /// complete.
    ///
    /// # Errors
    /// Fails on a disk error.
    pub fn remove(&self, height: Height) -> Result<(), SnapshotError> {
        self.lock_manifests().remove(&height);
        let names: Vec<_> =
            self.disk.list()?.into_iter().filter(|name| height_of(name) == Some(height)).collect();
        if names.contains(&manifest_name(height)) {
            self.disk.remove(&manifest_name(height))?;
            self.disk.sync_folder()?;
        }
        for name in names.iter().filter(|name| **name != manifest_name(height)) {
            self.disk.remove(name)?;
        }
        if names.is_empty() { Ok(()) } else { Ok(self.disk.sync_folder()?) }
    }

    fn lock_manifests(&self) -> MutexGuard<'_, BTreeMap<Height, Manifest>> {
        self.whole.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A snapshot that is being written. If the draft is dropped unfinished, the next startup deletes its files.
#[derive(Debug)]
pub struct Draft<'a, D> {
    snapshots: &'a Snapshots<D>,
    height: Height,
    chunks: Vec<ChunkName>,
}

impl<D: Disk> Draft<'_, D> {
    /// Writes the snapshot's next chunk.
    ///
    /// # Errors
    /// Fails on a disk error.
    pub fn add(&mut self, bytes: &[u8]) -> Result<(), SnapshotError> {
        let index = u32::try_from(self.chunks.len()).unwrap_or(u32::MAX);
        write(&self.snapshots.disk, &chunk_name(self.height, index), bytes)?;
        self.chunks.push(ChunkName::of(bytes));
        Ok(())
    }

    /// Returns the hashes and lengths of the chunks written so far.
    pub fn chunks(&self) -> &[ChunkName] {
        &self.chunks
    }

    /// Writes the finality proof and the manifest, which atomically marks the snapshot as complete.
    ///
    /// # Errors
    /// Fails on a disk error.
    pub fn finish(self, manifest: &Manifest, proof: &[u8]) -> Result<(), SnapshotError> {
        assert!(
            manifest.height() == self.height && manifest.chunks() == self.chunks,
            "the manifest is this draft's"
        );
        let disk = &self.snapshots.disk;
        let name = manifest_name(self.height);
        write(disk, &proof_name(self.height), proof)?;
        let beside = format!("{name}.new");
        write(disk, &beside, &manifest.to_bytes())?;
        // All other files must be durable before the manifest gets its name.
        disk.sync_folder()?;
        disk.rename(&beside, &name)?;
        disk.sync_folder()?;
        self.snapshots.lock_manifests().insert(self.height, manifest.clone());
        Ok(())
    }
}

fn write<D: Disk>(disk: &D, name: &str, bytes: &[u8]) -> Result<(), DiskError> {
    let file = disk.create(name)?;
    file.write_at(0, bytes)?;
    file.sync_data()
}

fn read<D: Disk>(disk: &D, height: Height, name: &str, limit: usize) -> Result<Vec<u8>, SnapshotError> {
    let file = match disk.open(name) {
        Err(DiskError::NotFound { .. }) => return Err(SnapshotError::None(height)),
        file => file?,
    };
    let length = usize::try_from(file.length()?).ok().filter(|length| *length <= limit);
    let mut bytes = vec![0; length.ok_or(SnapshotError::TooLong(height))?];
    file.read_at(0, &mut bytes)?;
    Ok(bytes)
}

fn manifest_name(height: Height) -> String {
    format!("{}.manifest", height.0)
}

fn proof_name(height: Height) -> String {
    format!("{}.proof", height.0)
}

fn chunk_name(height: Height, index: u32) -> String {
    format!("{}.{index:05}", height.0)
}

/// Parses the height from the name of a snapshot file. Returns `None` for other files.
fn height_of(name: &str) -> Option<Height> {
    let (stem, kind) = name.split_once('.')?;
    let is_ours = ["manifest", "manifest.new", "proof"].contains(&kind) || kind.parse::<u32>().is_ok();
    is_ours.then(|| stem.parse().ok().map(Height)).flatten()
}
