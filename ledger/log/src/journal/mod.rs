//! The vote journal holds a committee member's durable voting state. A member sends a vote only after the
//! journal has stored it.
//!
//! Records are opaque and keep their order. Each commit writes one **group** of records, and groups are
//! numbered from 1 without gaps. The replica uses group numbers as its frame numbers, so the [`Durable`]
//! returned by a commit names a group. A record is either *placed* at a consensus position, and is kept until
//! that position is erased, or it is the value of a *register* (such as a view or ballot), and is kept until
//! the register is overwritten.
//!
//! **A lost journal is never mistaken for an empty journal** (GEN-3), because only [`Journal::create`]
//! creates one. [`Journal::open`] fails if the journal is missing, is shorter than at an earlier startup, or
//! has a damaged frame. The member must then not vote until it has rejoined with a higher incarnation. The
//! incarnation is stored in the marker file.
//!
//! **Compaction** rewrites the live records as a snapshot of one or more frames, and then prunes the earlier
//! segments. A snapshot takes effect only when its last part is durable, and nothing is pruned before then,
//! so an interrupted compaction changes nothing (GEN-12).

pub(super) mod operation;

use std::collections::BTreeMap;

use synod_types::Position;

use super::{Durable, FrameLog, FrameNumber, LogError, LogOptions, Opened, Report, create, open_with};
use crate::disk::Disk;
use operation::{Content, Operation};

/// The key under which a journal record is stored, which determines how long the record is kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RecordPlace {
    /// The record belongs to one position (epoch and slot number) in the sequence of consensus decisions. It
    /// is kept until the journal erases the records of that position.
    At(Position),
    /// The record is the current value of a register, a numbered variable such as the view or ballot. It is
    /// kept until the register is overwritten.
    Register(u16),
}

/// A journal record that has not been erased or overwritten.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JournalRecord {
    /// The record's key: either a position in the sequence of consensus decisions, or a register (a numbered
    /// variable such as the view).
    pub place: RecordPlace,
    /// The record's content, which the journal treats as opaque bytes.
    pub bytes: Vec<u8>,
}

/// An error from the vote journal.
#[derive(Debug, thiserror::Error)]
pub enum JournalError {
    /// The log that stores the journal failed. If the error is [`LogError::Missing`], recorded votes may have
    /// been lost.
    #[error(transparent)]
    Log(#[from] LogError),
    /// The journal is shorter than it was at a previous startup.
    #[error(
        "the vote journal ends at frame {found}, but it once reached frame {had}: this member must \
         rejoin before it votes"
    )]
    RolledBack {
        /// The journal's last frame at the previous startup.
        had: FrameNumber,
        /// The last frame that the journal contains now.
        found: FrameNumber,
    },
    /// A frame in the middle of the journal is damaged.
    #[error(
        "the vote journal is damaged from frame {frame} on (byte {offset} of segment {segment}): \
         this member must rejoin before it votes"
    )]
    Damaged {
        /// The number of the segment in which the damage begins.
        segment: u32,
        /// The byte offset in the segment at which the damage begins.
        offset: u64,
        /// The first damaged frame.
        frame: FrameNumber,
    },
    /// A frame has a valid checksum, but does not contain valid journal data.
    #[error(
        "frame {frame} of the vote journal has a format that this version does not know: use the \
         version that wrote it"
    )]
    Undecodable {
        /// The number of the frame that cannot be decoded.
        frame: FrameNumber,
    },
}

impl JournalError {
    /// Returns true if the error means that recorded votes may have been lost. The member must then rejoin
    /// the committee before it votes again (GEN-3).
    pub fn is_amnesia(&self) -> bool {
        match self {
            JournalError::Log(error) => matches!(
                error,
                LogError::Missing { .. } | LogError::Unreadable { .. } | LogError::Damaged { .. }
            ),
            JournalError::RolledBack { .. } | JournalError::Damaged { .. } => true,
            JournalError::Undecodable { .. } => false,
        }
    }
}

/// An open, undamaged vote journal, which stores a committee member's voting state durably.
#[derive(Debug)]
pub struct Journal<D: Disk> {
    frames: FrameLog<D>,
    live: Live,
    staged: Vec<u8>,
}

impl<D: Disk> Journal<D> {
    /// Creates an empty vote journal. `incarnation` is the member's rejoin counter, which is stored with the
    /// journal.
    ///
    /// # Errors
    /// Fails with [`LogError::Exists`] if the directory contains a journal, or frames without a marker file.
    pub fn create(disk: D, options: LogOptions, incarnation: u64) -> Result<Self, JournalError> {
        let mut frames = create(disk, options, incarnation)?;
        let mut live = Live::default();
        let empty = Content::Snapshot { groups: 0, part: 0, parts: 1 }.encode(&[]);
        let frame = frames.append(&empty)?;
        frames.commit()?;
        live.replay(frame, &empty)?;
        frames.note_end()?;
        Ok(Journal { frames, live, staged: Vec::new() })
    }

    /// Opens an existing journal, and reads and verifies all of its frames.
    ///
    /// # Errors
    /// Fails if the journal is missing, rolled back, damaged or unreadable. The member must not vote after an
    /// error for which [`JournalError::is_amnesia`] is true.
    pub fn open(disk: D, options: LogOptions) -> Result<(Self, Report), JournalError> {
        let mut live = Live::default();
        let mut refused = None;
        let opened = open_with(disk, options, &mut |frame, payload| {
            if refused.is_none() {
                refused = live.replay(frame, payload).err();
            }
        })?;
        let (frames, report) = match opened {
            Opened::Whole(frames, report) => (frames, report),
            Opened::Damaged(log) => return Err(first_damage_error(log.damage())),
        };
        let found = frames.durable().through();
        if let Some(had) = report.rolled_back_from {
            return Err(JournalError::RolledBack { had, found });
        }
        match refused {
            Some(error) => Err(error),
            None if !live.complete => Err(JournalError::Undecodable { frame: found }),
            None => Ok((Journal { frames, live, staged: Vec::new() }, report)),
        }
    }

    /// Returns the member's incarnation (rejoin counter) for which the journal was created.
    pub fn incarnation(&self) -> u64 {
        self.frames.incarnation()
    }

    /// Stages a record at a consensus position for the next commit.
    ///
    /// # Errors
    /// Fails with [`LogError::TooLarge`], without staging the record, if the commit would not fit into one
    /// frame.
    pub fn put(&mut self, position: Position, bytes: &[u8]) -> Result<(), JournalError> {
        self.stage(&Operation::Put { place: RecordPlace::At(position), bytes })
    }

    /// Stages a new value of a register for the next commit. A register is a numbered variable, such as the
    /// current view, of which only the latest value is kept.
    ///
    /// # Errors
    /// Fails in the same cases as [`Journal::put`].
    pub fn put_register(&mut self, register: u16, bytes: &[u8]) -> Result<(), JournalError> {
        self.stage(&Operation::Put { place: RecordPlace::Register(register), bytes })
    }

    /// Stages the removal of all records for consensus positions below `position`. Registers, which hold
    /// values such as the current view, are not affected.
    ///
    /// # Errors
    /// Fails in the same cases as [`Journal::put`].
    pub fn erase_below(&mut self, position: Position) -> Result<(), JournalError> {
        self.stage(&Operation::EraseBelow(position))
    }

    /// Writes and syncs the staged operations as one commit, and returns a token that proves that they are on
    /// disk. Commits are numbered consecutively, including empty commits.
    ///
    /// # Errors
    /// If the disk is full, the operations remain staged. Any other error stops the journal permanently.
    pub fn commit(&mut self) -> Result<Durable, JournalError> {
        let payload = Content::Group { number: self.live.groups + 1 }.encode(&self.staged);
        let frame = self.frames.append(&payload)?;
        self.frames.commit()?;
        self.staged.clear();
        self.live.replay(frame, &payload)?;
        Ok(self.durable())
    }

    /// Returns a token that proves that all commits so far are durable.
    pub fn durable(&self) -> Durable {
        Durable { through: FrameNumber(self.live.groups) }
    }

    /// Reads and verifies the live records, and returns them in the order in which they were written.
    pub fn records(&self) -> Result<Vec<JournalRecord>, JournalError> {
        let mut records = Vec::with_capacity(self.live.records.len());
        self.each_record(&mut |place, bytes| {
            records.push(JournalRecord { place, bytes: bytes.to_vec() });
        })?;
        Ok(records)
    }

    /// Returns the total size of the live records, in bytes.
    pub fn live_bytes(&self) -> u64 {
        self.live.live_bytes
    }

    /// Returns the total size, in bytes, of the records erased or overwritten since the last compaction.
    pub fn dead_bytes(&self) -> u64 {
        self.live.written_bytes - self.live.live_bytes
    }

    /// Compacts the journal by rewriting the live records and pruning the earlier segments. Compaction is
    /// worthwhile when [`Journal::dead_bytes`] exceeds both [`Journal::live_bytes`] and the segment size.
    ///
    /// # Errors
    /// If the disk is full, the journal is unchanged. Any other error stops the journal permanently.
    pub fn compact(&mut self) -> Result<(), JournalError> {
        let parts = self.snapshot_parts()?;
        let count = parts.len() as u32;
        let groups = self.live.groups;
        let mut first = None;
        for (part, operations) in (0..).zip(parts) {
            let payload = Content::Snapshot { groups, part, parts: count }.encode(&operations);
            let frame = self.frames.append(&payload)?;
            self.frames.commit()?;
            self.live.replay(frame, &payload)?;
            first.get_or_insert(frame);
        }
        if let Some(first) = first {
            self.frames.trim_below(first)?;
        }
        self.frames.note_end()?;
        Ok(())
    }

    /// Performs one step of preallocating the next segment, and returns true if more steps remain. Call this
    /// method while the node is idle.
    pub fn prepare_ahead(&mut self) -> Result<bool, JournalError> {
        Ok(self.frames.prepare_ahead()?)
    }

    fn stage(&mut self, operation: &Operation<'_>) -> Result<(), JournalError> {
        let limit = self.frames.largest_payload() - operation::CONTENT_HEADER;
        let length = self.staged.len() + operation.length();
        if length > limit {
            return Err(LogError::TooLarge { length, limit }.into());
        }
        operation.encode(&mut self.staged);
        Ok(())
    }

    /// Encodes the live records in parts that each fit into a frame. Returns at least one part, which may be
    /// empty.
    fn snapshot_parts(&self) -> Result<Vec<Vec<u8>>, JournalError> {
        let limit = self.frames.largest_payload() - operation::CONTENT_HEADER;
        let mut parts = vec![Vec::new()];
        self.each_record(&mut |place, bytes| {
            let operation = Operation::Put { place, bytes };
            if parts.last().is_some_and(|part: &Vec<u8>| part.len() + operation.length() > limit) {
                parts.push(Vec::new());
            }
            if let Some(part) = parts.last_mut() {
                operation.encode(part);
            }
        })?;
        Ok(parts)
    }

    fn each_record(&self, visit: &mut dyn FnMut(RecordPlace, &[u8])) -> Result<(), JournalError> {
        let mut read = (FrameNumber(0), Vec::new());
        for record in self.live.records.values() {
            // Consecutive records often share a frame, so read and verify each frame only once.
            if read.0 != record.frame {
                read = (record.frame, self.frames.read(record.frame)?);
            }
            let start = record.at as usize;
            let bytes = read.1.get(start..start + record.length as usize);
            visit(record.place, bytes.ok_or(JournalError::Undecodable { frame: record.frame })?);
        }
        Ok(())
    }
}

/// An in-memory index of the journal's live records. The records' contents stay on disk.
#[derive(Debug, Default, PartialEq, Eq)]
struct Live {
    /// The locations of the live records, keyed by write order.
    records: BTreeMap<u64, LiveRecord>,
    registers: BTreeMap<u16, u64>,
    next_order: u64,
    groups: u64,
    live_bytes: u64,
    written_bytes: u64,
    /// True once a complete compaction snapshot has been replayed. Commits that precede the snapshot are
    /// ignored.
    complete: bool,
    /// The compaction snapshot that is being replayed, and the number of its parts seen so far.
    partial: Option<(Box<Live>, u32)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct LiveRecord {
    place: RecordPlace,
    frame: FrameNumber,
    at: u32,
    length: u32,
}

impl Live {
    /// Applies one frame to the index. Both startup and commit use this function.
    fn replay(&mut self, frame: FrameNumber, payload: &[u8]) -> Result<(), JournalError> {
        let undecodable = || JournalError::Undecodable { frame };
        let (content, operations) = Content::decode(payload).ok_or_else(undecodable)?;
        match content {
            // After a trim the log may begin with groups that the next snapshot covers: skip them.
            Content::Group { .. } if !self.complete => Ok(()),
            Content::Group { number } => {
                self.partial = None;
                if number != self.groups + 1 {
                    return Err(undecodable());
                }
                self.groups = number;
                self.apply_all(frame, payload.len() - operations.len(), operations)
            }
            Content::Snapshot { groups, part, parts } => {
                let (mut snapshot, done) = match self.partial.take() {
                    _ if part == 0 => (Box::default(), 0),
                    Some(partial) => partial,
                    // The parts before this one were trimmed together with an older snapshot's segment.
                    None => return Ok(()),
                };
                if done != part {
                    return Ok(());
                }
                snapshot.groups = groups;
                snapshot.apply_all(frame, payload.len() - operations.len(), operations)?;
                if part + 1 == parts {
                    snapshot.complete = true;
                    *self = *snapshot;
                } else {
                    self.partial = Some((snapshot, part + 1));
                }
                Ok(())
            }
        }
    }

    fn apply_all(&mut self, frame: FrameNumber, start: usize, operations: &[u8]) -> Result<(), JournalError> {
        let mut at = 0;
        while at < operations.len() {
            let (operation, length) =
                Operation::decode(&operations[at..]).ok_or(JournalError::Undecodable { frame })?;
            at += length;
            match operation {
                Operation::Put { place, bytes } => {
                    let record = LiveRecord {
                        place,
                        frame,
                        at: (start + at - bytes.len()) as u32,
                        length: bytes.len() as u32,
                    };
                    self.put(record);
                }
                Operation::EraseBelow(position) => self.erase_below(position),
            }
        }
        Ok(())
    }

    fn put(&mut self, record: LiveRecord) {
        let order = self.next_order;
        self.next_order += 1;
        if let RecordPlace::Register(register) = record.place
            && let Some(replaced) = self.registers.insert(register, order)
            && let Some(old) = self.records.remove(&replaced)
        {
            self.live_bytes -= u64::from(old.length);
        }
        self.records.insert(order, record);
        self.live_bytes += u64::from(record.length);
        self.written_bytes += u64::from(record.length);
    }

    fn erase_below(&mut self, position: Position) {
        let live_bytes = &mut self.live_bytes;
        self.records.retain(|_, record| {
            let kept = !matches!(record.place, RecordPlace::At(at) if at < position);
            *live_bytes -= if kept { 0 } else { u64::from(record.length) };
            kept
        });
    }
}

fn first_damage_error(damage: &[super::Damage]) -> JournalError {
    let (segment, offset, frame) =
        damage.first().map_or((0, 0, FrameNumber(0)), |first| (first.segment, first.offset, first.first));
    JournalError::Damaged { segment, offset, frame }
}
