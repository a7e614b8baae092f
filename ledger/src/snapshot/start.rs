//! Starts the ledger's state from a snapshot instead of the genesis.

use std::fmt;
use std::sync::Arc;

use synod_log::blocks::Tip;
use synod_log::disk::Disk;
use synod_types::{Block, Height};

use super::folder::{SnapshotError, Snapshots};
use super::intake::VerifiedChunk;
use super::manifest::Manifest;
use crate::state::stored::Update;
use crate::state::{State, System};
use crate::store::StoreError;

/// Type-erased access to a snapshot directory on a real or simulated disk.
trait Folder: Send + Sync {
    fn manifests(&self) -> Vec<Manifest>;
    fn load(&self, height: Height) -> Result<State, SnapshotError>;
    fn read_all(&self, height: Height, each: &mut dyn FnMut(VerifiedChunk)) -> Result<System, SnapshotError>;
}

impl<D: Disk + Send + Sync> Folder for Snapshots<D> {
    fn manifests(&self) -> Vec<Manifest> {
        self.manifests()
    }

    fn load(&self, height: Height) -> Result<State, SnapshotError> {
        self.load(height)
    }

    fn read_all(&self, height: Height, each: &mut dyn FnMut(VerifiedChunk)) -> Result<System, SnapshotError> {
        self.read_all(height, each)
    }
}

/// A handle through which the ledger lists the currently available snapshots when it must rebuild its state.
#[derive(Clone, Default)]
pub struct Bases(Option<Arc<dyn Folder>>);

impl fmt::Debug for Bases {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Bases")
    }
}

impl Bases {
    /// Creates a handle to the given snapshot directory.
    pub fn of<D: Disk + Send + Sync + 'static>(snapshots: &Arc<Snapshots<D>>) -> Self {
        Self(Some(Arc::clone(snapshots) as _))
    }

    pub(crate) fn list(&self) -> Vec<Base> {
        let Some(folder) = &self.0 else { return Vec::new() };
        folder.manifests().into_iter().map(|manifest| Base { manifest, folder: Arc::clone(folder) }).collect()
    }
}

/// A snapshot on top of which a log's blocks are replayed.
#[derive(Clone)]
pub struct Base {
    pub(crate) manifest: Manifest,
    folder: Arc<dyn Folder>,
}

impl fmt::Debug for Base {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Base({})", self.manifest.height())
    }
}

impl Base {
    /// Returns the snapshot of the block `base`, if the snapshot directory has it.
    pub fn at<D>(snapshots: &Arc<Snapshots<D>>, base: Tip) -> Option<Self>
    where
        D: Disk + Send + Sync + 'static,
    {
        let manifest = snapshots.manifest(base.height).filter(|manifest| manifest.hash() == base.hash)?;
        Some(Self { manifest, folder: Arc::clone(snapshots) as _ })
    }

    pub(crate) fn block(&self) -> Block {
        self.manifest.block()
    }

    pub(crate) fn load(&self) -> Result<State, SnapshotError> {
        self.folder.load(self.manifest.height())
    }

    /// Writes the snapshot's state into the account database, chunk by chunk. Returns the snapshot's base fee
    /// and supply totals. The outer error is a database failure, and the inner error is a problem with the
    /// snapshot.
    pub(crate) fn write_state_into(
        &self,
        update: &mut Update<'_>,
    ) -> Result<Result<System, SnapshotError>, StoreError> {
        let mut written = Ok(());
        let read = self.folder.read_all(self.manifest.height(), &mut |brought| {
            written = written.clone().and_then(|()| match brought {
                VerifiedChunk::Leaves(items) => update.apply(
                    &items.into_iter().map(|item| (item.name().key(), Some(item))).collect::<Vec<_>>(),
                ),
                VerifiedChunk::Code(codes) => {
                    codes.iter().try_for_each(|(hash, code)| update.add_code(hash, code))
                }
            });
        });
        written.map(|()| read)
    }
}
