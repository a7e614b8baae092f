//! Deprecated aliases that keep code written for version 0.3.0 compiling.

#![allow(missing_docs, reason = "each note names the replacement, which has the documentation")]

use std::sync::Arc;

use crate::blocks::{BlockLog, BlockLogError, OpenedBlocks, open_sealed};
use crate::disk::Disk;
use crate::sealed::{Boundary, SealedSegments};
use crate::{LogError, LogOptions};

#[deprecated(since = "0.4.0", note = "use `sealed`, with `Boundary` and `SealedSegments`")]
pub mod shelf {
    pub use crate::sealed::{Contents, Frame, Row, Summary, Tables};

    pub type Seam = super::Boundary;
    pub type Shelf<D> = super::SealedSegments<D>;
}

#[deprecated(since = "0.4.0", note = "use `open_sealed`")]
pub fn open_shelf<D: Disk>(
    disk: D,
    options: LogOptions,
    keeps_headers: bool,
) -> Result<Arc<SealedSegments<D>>, LogError> {
    open_sealed(disk, options, keeps_headers)
}

impl<D: Disk> SealedSegments<D> {
    #[deprecated(since = "0.4.0", note = "use `boundary`")]
    pub fn seam(&self) -> Boundary {
        self.boundary()
    }

    #[deprecated(since = "0.4.0", note = "use `seal_next`")]
    pub fn shelve_next(&self) -> Result<bool, LogError> {
        self.seal_next()
    }

    #[deprecated(since = "0.4.0", note = "use `unseal`")]
    pub fn unshelve(&self, segment: u32) -> Result<(), LogError> {
        self.unseal(segment)
    }
}

impl<D: Disk> BlockLog<D> {
    #[deprecated(since = "0.4.0", note = "use `open_after`")]
    pub fn open_shelved(
        disk: D,
        options: LogOptions,
        sealed: Arc<SealedSegments<D>>,
    ) -> Result<OpenedBlocks<D>, BlockLogError> {
        Self::open_after(disk, options, sealed)
    }

    #[deprecated(since = "0.4.0", note = "use `sealed`")]
    pub fn shelf(&self) -> Option<&Arc<SealedSegments<D>>> {
        self.sealed()
    }

    #[deprecated(since = "0.4.0", note = "use `forget_sealed`")]
    pub fn follow_shelf(&mut self) {
        self.forget_sealed();
    }
}
