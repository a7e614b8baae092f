//! The marker is a small file that records that a log exists, where it starts, and how far it is known to
//! extend.
//!
//! The marker distinguishes a new log from a log whose segments have vanished (GEN-3), and a pruned log from
//! a damaged log (GEN-13). It also reveals a rollback, because the log then ends earlier than recorded. The
//! marker is replaced atomically: the new file is written under a temporary name, synced and renamed, and
//! then the directory is synced (GEN-12).

use synod_types::B256;

use super::error::LogError;
use super::layout::{VERSION, array, read_u32_be, short_checksum};
use super::sealed::Boundary;
use super::{FrameNumber, LogKind};
use crate::disk::{Disk, DiskError, DiskFile};

pub(super) const MARKER: &str = "marker";
const NEW_MARKER: &str = "marker.new";
const MAGIC: &[u8; 8] = b"SYNODLOG";
const LENGTH: usize = 84;

/// The content of a log's marker file, which records where the log starts and its minimum length.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Marker {
    /// The member's incarnation (rejoin counter) for a vote journal, or 0 for a block log.
    pub(super) incarnation: u64,
    /// The number of the oldest retained segment.
    pub(super) floor_segment: u32,
    /// The oldest retained frame, which is the first frame in `floor_segment`.
    pub(super) floor: FrameNumber,
    /// The hash of the frame just before the oldest retained frame (`floor`). Verification of the log's hash
    /// chain starts from this hash.
    pub(super) floor_previous: B256,
    /// The last durable frame when the marker was written. A log that ends before this frame has been rolled
    /// back.
    pub(super) at_least: FrameNumber,
}

impl Marker {
    /// Returns the marker for a new, empty log.
    pub(super) fn new(incarnation: u64) -> Self {
        Marker {
            incarnation,
            floor_segment: 0,
            floor: FrameNumber(1),
            floor_previous: B256::ZERO,
            at_least: FrameNumber(0),
        }
    }

    /// Returns a copy of this marker with the start of the log moved to `boundary`.
    pub(super) fn with_start(self, boundary: Boundary) -> Self {
        Marker {
            floor_segment: boundary.segment,
            floor: boundary.frame,
            floor_previous: boundary.previous,
            ..self
        }
    }

    /// Reads the marker file, or returns `None` if it does not exist.
    pub(super) fn read<D: Disk>(disk: &D, kind: LogKind) -> Result<Option<Self>, LogError> {
        let file = match disk.open(MARKER) {
            Ok(file) => file,
            Err(DiskError::NotFound { .. }) => return Ok(None),
            Err(error) => return Err(error.into()),
        };
        let mut bytes = [0; LENGTH];
        match file.read_at(0, &mut bytes) {
            Err(DiskError::ShortRead { .. }) => return Err(unreadable("it is too short")),
            read => read?,
        }
        Self::decode(&bytes, kind).map(Some)
    }

    /// Replaces the marker file atomically and durably.
    pub(super) fn write<D: Disk>(&self, disk: &D, kind: LogKind) -> Result<(), DiskError> {
        match disk.remove(NEW_MARKER) {
            Err(DiskError::NotFound { .. }) => {}
            removed => removed?,
        }
        let file = disk.create(NEW_MARKER)?;
        file.write_at(0, &self.encode(kind))?;
        file.sync_data()?;
        disk.rename(NEW_MARKER, MARKER)?;
        disk.sync_folder()
    }

    pub(super) fn encode(&self, kind: LogKind) -> [u8; LENGTH] {
        let mut bytes = [0; LENGTH];
        bytes[..8].copy_from_slice(MAGIC);
        bytes[8..12].copy_from_slice(&VERSION.to_be_bytes());
        bytes[12..16].copy_from_slice(&kind.code().to_be_bytes());
        bytes[16..24].copy_from_slice(&self.incarnation.to_be_bytes());
        bytes[24..28].copy_from_slice(&self.floor_segment.to_be_bytes());
        bytes[28..36].copy_from_slice(&self.floor.0.to_be_bytes());
        bytes[36..68].copy_from_slice(self.floor_previous.as_slice());
        bytes[68..76].copy_from_slice(&self.at_least.0.to_be_bytes());
        let check = short_checksum(b"synod/log/marker/v1", &bytes[..76]);
        bytes[76..].copy_from_slice(&check);
        bytes
    }

    pub(super) fn decode(bytes: &[u8; LENGTH], kind: LogKind) -> Result<Self, LogError> {
        if &bytes[..8] != MAGIC || bytes[76..] != short_checksum(b"synod/log/marker/v1", &bytes[..76]) {
            return Err(unreadable("its checksum does not match"));
        }
        let version = read_u32_be(&bytes[8..]);
        if version != VERSION {
            return Err(LogError::Version { file: MARKER.to_owned(), found: version, known: VERSION });
        }
        if read_u32_be(&bytes[12..]) != kind.code() {
            return Err(LogError::Kind { file: MARKER.to_owned(), kind });
        }
        Ok(Marker {
            incarnation: u64::from_be_bytes(array(&bytes[16..])),
            floor_segment: read_u32_be(&bytes[24..]),
            floor: FrameNumber(u64::from_be_bytes(array(&bytes[28..]))),
            floor_previous: B256::new(array(&bytes[36..])),
            at_least: FrameNumber(u64::from_be_bytes(array(&bytes[68..]))),
        })
    }
}

fn unreadable(what: &'static str) -> LogError {
    LogError::Unreadable { file: MARKER.to_owned(), what }
}
