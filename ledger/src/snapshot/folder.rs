//! A node's snapshots: plain files in one folder.
//!
//! `HEIGHT.manifest`, `HEIGHT.proof` and `HEIGHT.00000`, `HEIGHT.00001`, … The manifest is written last, when
//! everything else is durable: under another name, synced, renamed, then the folder is synced. When a
//! snapshot is removed, its manifest goes first.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};

use synod_types::{Genesis, Height};

use super::chunk::Item;
use super::intake::{Brought, ChunkError, Intake};
use super::manifest::{ChunkName, MANIFEST_LIMIT, Manifest, Untrue};
use crate::disk::{Disk, DiskError, DiskFile};
use crate::state::{Loading, State, System};

/// How many of the newest snapshots are kept.
const KEPT: usize = 2;
/// The largest proof that fits into an answer together with the manifest.
const PROOF_LIMIT: usize = 4 * 1024 * 1024;

/// Why a snapshot cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotError {
    /// The disk failed.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// There is no such snapshot.
    #[error("there is no snapshot at height {0}")]
    None(Height),
    /// Its manifest is damaged, or belongs to something else.
    #[error("the snapshot at height {height} cannot be used: {reason}")]
    Untrue {
        /// The snapshot's height.
        height: Height,
        /// The problem.
        reason: Untrue,
    },
    /// A chunk is damaged.
    #[error("chunk {index} of the snapshot at height {height} cannot be used: {reason}")]
    Chunk {
        /// The snapshot's height.
        height: Height,
        /// The chunk's number.
        index: u32,
        /// The problem.
        reason: ChunkError,
    },
    /// A file is longer than any file of a snapshot.
    #[error("a file of the snapshot at height {0} is too long: it is damaged")]
    TooLong(Height),
}

/// The folder of snapshots.
#[derive(Debug)]
pub struct Snapshots<D> {
    disk: D,
    whole: Mutex<BTreeMap<Height, Manifest>>,
}

impl<D: Disk> Snapshots<D> {
    /// Opens the folder and removes leftovers of interruptions. A snapshot with a damaged manifest is
    /// ignored: the returned error says why, and its files are removed when the next snapshot is made.
    ///
    /// # Errors
    /// The disk's.
    pub fn open(disk: D, genesis: &Genesis) -> Result<(Self, Vec<SnapshotError>), SnapshotError> {
        let (snapshots, damaged) = Self::open_to_read(disk, genesis)?;
        snapshots.remove_leftovers()?;
        Ok((snapshots, damaged))
    }

    /// As [`Snapshots::open`], and changes nothing.
    ///
    /// # Errors
    /// The disk's.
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

    /// The manifests, lowest first.
    pub fn manifests(&self) -> Vec<Manifest> {
        self.whole().values().cloned().collect()
    }

    /// The manifest of the newest snapshot.
    pub fn newest(&self) -> Option<Manifest> {
        self.whole().last_key_value().map(|(_, manifest)| manifest.clone())
    }

    /// The manifest at a height.
    pub fn manifest(&self, height: Height) -> Option<Manifest> {
        self.whole().get(&height).cloned()
    }

    /// The proof that its block is final.
    pub fn proof(&self, height: Height) -> Result<Vec<u8>, SnapshotError> {
        read(&self.disk, height, &proof_name(height), PROOF_LIMIT)
    }

    /// Reads a chunk and checks that its bytes are still those that the manifest names.
    pub fn chunk(&self, height: Height, index: u32) -> Result<Vec<u8>, SnapshotError> {
        let named = self.whole().get(&height).map(|manifest| manifest.chunks().get(index as usize).copied());
        let fail = |reason| SnapshotError::Chunk { height, index, reason };
        let name = named.ok_or(SnapshotError::None(height))?.ok_or(fail(ChunkError::Beyond))?;
        let bytes = read(&self.disk, height, &chunk_name(height, index), name.length as usize)?;
        if ChunkName::of(&bytes) == name { Ok(bytes) } else { Err(fail(ChunkError::Hash)) }
    }

    /// Loads the whole state. Every chunk is checked against the block's state root.
    pub fn load(&self, height: Height) -> Result<State, SnapshotError> {
        let mut loading = Loading::default();
        let system = self.read_all(height, &mut |brought| match brought {
            Brought::Leaves(items) => items.into_iter().for_each(|item| loading.item(item)),
            Brought::Code(codes) => codes.into_iter().for_each(|(hash, code)| loading.code(hash, code)),
        })?;
        Ok(loading.finish(system))
    }

    /// Reads the whole snapshot from the disk, and checks it against its block's state root.
    pub fn verify(&self, height: Height) -> Result<(), SnapshotError> {
        self.read_all(height, &mut drop).map(drop)
    }

    /// Calls `each` with every chunk that is checked. Returns the system record.
    pub(super) fn read_all(
        &self,
        height: Height,
        each: &mut dyn FnMut(Brought),
    ) -> Result<System, SnapshotError> {
        let mut intake = Intake::new(self.manifest(height).ok_or(SnapshotError::None(height))?);
        let mut at = 0;
        let mut system = None;
        while let Some((index, _)) = intake.next() {
            at = index;
            let brought = intake.bring(&self.chunk(height, index)?);
            let brought = brought.map_err(|reason| SnapshotError::Chunk { height, index, reason })?;
            if let Brought::Leaves(items) = &brought {
                system = system.or(items
                    .iter()
                    .find_map(|item| if let Item::System(found) = item { Some(*found) } else { None }));
            }
            each(brought);
        }
        let whole = intake.finish().and_then(|_| system.ok_or(ChunkError::Incomplete));
        whole.map_err(|reason| SnapshotError::Chunk { height, index: at, reason })
    }

    /// Starts writing a snapshot. An old one of the same height is removed.
    ///
    /// # Errors
    /// The disk's.
    pub fn begin(&self, height: Height) -> Result<Draft<'_, D>, SnapshotError> {
        self.remove(height)?;
        Ok(Draft { snapshots: self, height, chunks: Vec::new() })
    }

    /// Removes all snapshots except the two newest and the one at which the block log begins.
    ///
    /// # Errors
    /// The disk's.
    pub fn keep_newest(&self, base: Option<Height>) -> Result<(), SnapshotError> {
        let heights: Vec<Height> = self.whole().keys().copied().collect();
        let newest = &heights[heights.len().saturating_sub(KEPT)..];
        let old: BTreeSet<Height> = self.disk.list()?.iter().filter_map(|name| height_of(name)).collect();
        let is_old =
            |height: &Height| newest.first().is_some_and(|lowest| height < lowest) && base != Some(*height);
        old.into_iter().filter(is_old).try_for_each(|height| self.remove(height))
    }

    /// Removes a snapshot, its manifest first.
    ///
    /// # Errors
    /// The disk's.
    pub fn remove(&self, height: Height) -> Result<(), SnapshotError> {
        self.whole().remove(&height);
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

    fn whole(&self) -> MutexGuard<'_, BTreeMap<Height, Manifest>> {
        self.whole.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A snapshot that is being written. If it is dropped unfinished, the next start removes its files.
#[derive(Debug)]
pub struct Draft<'a, D> {
    snapshots: &'a Snapshots<D>,
    height: Height,
    chunks: Vec<ChunkName>,
}

impl<D: Disk> Draft<'_, D> {
    /// Writes the next chunk.
    ///
    /// # Errors
    /// The disk's.
    pub fn add(&mut self, bytes: &[u8]) -> Result<(), SnapshotError> {
        let index = u32::try_from(self.chunks.len()).unwrap_or(u32::MAX);
        write(&self.snapshots.disk, &chunk_name(self.height, index), bytes)?;
        self.chunks.push(ChunkName::of(bytes));
        Ok(())
    }

    /// The chunks so far.
    pub fn chunks(&self) -> &[ChunkName] {
        &self.chunks
    }

    /// Completes the snapshot, in one step.
    ///
    /// # Errors
    /// The disk's.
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
        self.snapshots.whole().insert(self.height, manifest.clone());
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

/// The height in a file name, if it is one of a snapshot's.
fn height_of(name: &str) -> Option<Height> {
    let (stem, kind) = name.split_once('.')?;
    let is_ours = ["manifest", "manifest.new", "proof"].contains(&kind) || kind.parse::<u32>().is_ok();
    is_ours.then(|| stem.parse().ok().map(Height)).flatten()
}
