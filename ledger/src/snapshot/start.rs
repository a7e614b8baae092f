//! Starting from a snapshot.

use std::fmt;
use std::sync::Arc;

use synod_types::{Block, Height};

use super::folder::{SnapshotError, Snapshots};
use super::intake::Brought;
use super::manifest::Manifest;
use crate::disk::Disk;
use crate::log::blocks::{BlockLog, BlockLogError, Tip};
use crate::state::stored::Update;
use crate::state::{State, System};
use crate::store::StoreError;

/// A folder of snapshots on any disk.
trait Folder: Send + Sync {
    fn manifests(&self) -> Vec<Manifest>;
    fn load(&self, height: Height) -> Result<State, SnapshotError>;
    fn read_all(&self, height: Height, each: &mut dyn FnMut(Brought)) -> Result<System, SnapshotError>;
}

impl<D: Disk + Send + Sync> Folder for Snapshots<D> {
    fn manifests(&self) -> Vec<Manifest> {
        self.manifests()
    }

    fn load(&self, height: Height) -> Result<State, SnapshotError> {
        self.load(height)
    }

    fn read_all(&self, height: Height, each: &mut dyn FnMut(Brought)) -> Result<System, SnapshotError> {
        self.read_all(height, each)
    }
}

/// The snapshots in a folder, whichever it has when a ledger needs one.
#[derive(Clone, Default)]
pub struct Bases(Option<Arc<dyn Folder>>);

impl fmt::Debug for Bases {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Bases")
    }
}

impl Bases {
    /// Those of this folder.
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
    /// The snapshot of the block `base`, if the folder has it.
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

    /// Writes the state into the store, chunk by chunk. The inner result has the system record, or the snapshot's fault.
    pub(crate) fn fill(&self, update: &mut Update<'_>) -> Result<Result<System, SnapshotError>, StoreError> {
        let mut written = Ok(());
        let read = self.folder.read_all(self.manifest.height(), &mut |brought| {
            written = written.clone().and_then(|()| match brought {
                Brought::Leaves(items) => update.apply(
                    &items.into_iter().map(|item| (item.name().key(), Some(item))).collect::<Vec<_>>(),
                ),
                Brought::Code(codes) => codes.iter().try_for_each(|(hash, code)| update.add_code(hash, code)),
            });
        });
        written.map(|()| read)
    }
}

/// Restarts the block log at the newest whole snapshot above its tip, if there is one: it was fetched before
/// the process ended, or the log was lost. Returns its manifest. A damaged snapshot is removed, and the next
/// one is tried. Blocks below the log's new beginning are trimmed, since their state is durable in the
/// snapshot (GEN-13).
///
/// # Errors
/// The disks'. After a crash in here, the next start does the same again.
pub fn begin_above<D: Disk, L: Disk>(
    snapshots: &Snapshots<D>,
    log: &mut BlockLog<L>,
) -> Result<Option<Manifest>, BeginError> {
    let above: Vec<Manifest> = snapshots
        .manifests()
        .into_iter()
        .rev()
        .filter(|manifest| log.tip().is_none_or(|tip| tip.height < manifest.height()))
        .collect();
    let mut begun = None;
    for manifest in above {
        let height = manifest.height();
        match snapshots.verify(height) {
            Ok(()) => {
                log.restart(Tip { height, hash: manifest.hash() })?;
                log.commit()?;
                begun = Some(manifest);
                break;
            }
            Err(SnapshotError::Disk(error)) => return Err(SnapshotError::Disk(error).into()),
            Err(_) => snapshots.remove(height)?,
        }
    }
    let base = log.base()?.filter(|base| snapshots.manifest(base.height).is_some());
    if base.is_some() {
        log.trim_to_base()?;
    }
    Ok(begun)
}

/// Why the block log cannot begin at a snapshot.
#[derive(Debug, thiserror::Error)]
pub enum BeginError {
    /// The snapshots failed.
    #[error("snapshots/: {0}")]
    Snapshot(#[from] SnapshotError),
    /// The log failed.
    #[error("blocks/: {0}")]
    Log(#[from] BlockLogError),
}
