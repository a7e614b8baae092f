//! Manages a set of immutable sorted tables, each of which covers a range of blocks. The ranges are
//! contiguous.
//!
//! **The file names serve as the manifest**: `NAME.FIRST-LAST.LEVEL`. A table is written under a temporary
//! name, synced and renamed. Entries outside the range in the name are ignored, so pruning and rewinding only
//! rename and delete files. Both work inwards from one end and sync each step, so a crash never leaves a gap.
//!
//! **Merges are incremental.** Eight tables of one level are merged into one table of the next level, which
//! keeps the count at about 8 · log8(n). Merges proceed in small steps, and lower levels have priority, so
//! even an hour-long merge does not delay a checkpoint. If a crash leaves both the output and the inputs of a
//! merge, the next startup deletes the inputs.
//!
//! **A damaged or lost table stays in the set as a placeholder** until [`crate::rebuild`] replaces it. Reads
//! that hit the damage fail, and merges skip the table.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};

use synod_log::disk::DiskError;
use synod_types::B256;

use super::files::Files;
use super::keys::height_of;
use super::table::{Cursor, FOREIGN, Table, TableWriter};
use crate::store::StoreError;

/// The number of index tables that one compaction merges into a larger table. Tests use a smaller number, so
/// that even short chains produce several compaction levels.
const FAN: usize = if cfg!(test) { 3 } else { 8 };
/// The number of entries that a merge of index tables copies before it yields to other work.
pub(super) const STEP: usize = if cfg!(test) { 100 } else { 16 * 1024 };

/// One sorted table file of the index, and the range of block heights that it covers. Entries of the file
/// outside that range are ignored.
#[derive(Clone)]
pub(crate) struct Part {
    /// The open table, or `None` if its file is lost.
    table: Option<Arc<Table>>,
    is_damaged: Arc<AtomicBool>,
    pub(crate) first: u64,
    pub(crate) last: u64,
    level: u8,
}

impl Part {
    pub(super) fn new(table: Option<Table>, (first, last, level): (u64, u64, u8)) -> Self {
        let is_damaged = Arc::new(AtomicBool::new(table.is_none()));
        Self { table: table.map(Arc::new), is_damaged, first, last, level }
    }

    pub(crate) fn is_damaged(&self) -> bool {
        self.is_damaged.load(Ordering::Relaxed)
    }

    /// Marks the table as damaged, and returns the error to report to the reader.
    pub(crate) fn mark_damaged(&self) -> StoreError {
        self.is_damaged.store(true, Ordering::Relaxed);
        StoreError::Table { first: self.first, last: self.last }
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.table.as_ref().map_or(0, |table| table.bytes)
    }

    /// Returns true if at least a quarter of the table's original height range has been pruned.
    fn has_pruned_quarter(&self) -> bool {
        let written = self.table.as_ref().map_or(self.first, |table| table.first);
        self.first > written && (self.first - written) * 4 >= self.last - written
    }

    /// Verifies the table by reading every entry. Stops early if `keep_running` returns false.
    pub(crate) fn verify(&self, keep_running: &dyn Fn() -> bool) -> Result<(), StoreError> {
        let mut entries = self.seek(&[])?;
        while entries.entry().is_some() && keep_running() {
            (0..STEP).try_for_each(|_| entries.advance())?;
        }
        Ok(())
    }

    /// Returns a cursor over the table's entries, starting at `key`. The cursor skips the entries of blocks
    /// that have been pruned or rewound.
    pub(super) fn seek(&self, key: &[u8]) -> Result<Entries, StoreError> {
        self.seek_within(key, &[])
    }

    /// Returns a cursor over the table's entries, from `key` until the first key that does not start with
    /// `prefix`. The cursor skips the entries of blocks that have been pruned or rewound.
    pub(super) fn seek_within(&self, key: &[u8], prefix: &[u8]) -> Result<Entries, StoreError> {
        let cursor =
            self.table.as_ref().and_then(|table| table.seek(key).ok()).ok_or_else(|| self.mark_damaged())?;
        let mut entries = Entries { cursor, part: self.clone(), prefix: prefix.to_vec() };
        entries.skip_out_of_range()?;
        Ok(entries)
    }
}

/// A cursor over one index table. It skips the entries of blocks that were pruned or rewound after the table
/// was written.
pub(super) struct Entries {
    cursor: Cursor,
    part: Part,
    prefix: Vec<u8>,
}

impl Entries {
    pub(super) fn entry(&self) -> Option<(&[u8], &[u8])> {
        self.cursor.entry().filter(|(key, _)| key.starts_with(&self.prefix))
    }

    pub(super) fn advance(&mut self) -> Result<(), StoreError> {
        self.cursor.advance().map_err(|_| self.part.mark_damaged())?;
        self.skip_out_of_range()
    }

    fn skip_out_of_range(&mut self) -> Result<(), StoreError> {
        while let Some((key, _)) = self.entry() {
            if (self.part.first..=self.part.last)
                .contains(&height_of(key).ok_or_else(|| self.part.mark_damaged())?)
            {
                break;
            }
            self.cursor.advance().map_err(|_| self.part.mark_damaged())?;
        }
        Ok(())
    }
}

/// A point-in-time list of index tables, oldest first. The list holds the files open, so they stay readable
/// even if compaction deletes them.
pub(super) type Parts = Arc<Vec<Part>>;

pub(crate) struct SortedTables {
    name: &'static str,
    files: Arc<dyn Files>,
    genesis: B256,
    parts: RwLock<Parts>,
    /// The unfinished merges of small index tables into larger ones, at most one per compaction level.
    merges: Mutex<Vec<Merge>>,
}

/// The outcome of one step of compaction, which merges small index tables into larger ones.
pub(super) enum Compaction {
    /// No index tables need to be merged.
    Idle,
    Working,
    /// The next merge of index tables is postponed until this many bytes of disk space are free.
    NoRoom(u64),
}

/// An unfinished compaction that merges several sorted index tables into one file.
struct Merge {
    parts: Vec<Part>,
    inputs: Vec<Entries>,
    output: TableWriter,
}

impl SortedTables {
    pub(super) fn open(name: &'static str, files: Arc<dyn Files>, genesis: B256) -> Result<Self, StoreError> {
        let set = Self { name, files, genesis, parts: RwLock::default(), merges: Mutex::default() };
        // A rename may be visible but not yet durable. Sync first, before deleting any file that the rename
        // made obsolete.
        set.files.sync_folder()?;
        let mut found = Vec::new();
        for file in set.files.list()? {
            match file.strip_prefix(name).map(parse_file_name) {
                Some(Some(range)) => found.push((range, file)),
                Some(None) => set.files.remove(&file)?,
                None => {}
            }
        }
        // Sort the widest range first, so that a merge's output is kept and its leftover inputs are deleted
        // below.
        found.sort_by_key(|((first, last, _), _)| (*first, std::cmp::Reverse(*last)));
        let mut parts: Vec<Part> = Vec::new();
        for ((first, last, level), file) in found {
            let next = parts.last().map_or(first, |before| before.last + 1);
            match (first >= next).then(|| set.open_table(&file)) {
                Some(Err(FOREIGN)) => return Err(FOREIGN),
                None | Some(Err(StoreError::Damaged(_))) => set.files.remove(&file)?,
                Some(table) => {
                    if first > next {
                        parts.push(Part::new(None, (next, first - 1, level)));
                    }
                    parts.push(Part::new(Some(table?), (first, last, level)));
                }
            }
        }
        set.files.sync_folder()?;
        set.change(|all| *all = parts);
        Ok(set)
    }

    fn open_table(&self, file: &str) -> Result<Table, StoreError> {
        Table::open(self.files.open(file)?, &self.genesis)
    }

    /// Reopens an index table's file by name, and marks the table as damaged if that fails. This detects a
    /// deleted file, which would still be readable through the open handle.
    pub(crate) fn check_file(&self, part: &Part) {
        if self.find_if_still_listed(part).is_some_and(|part| self.open_table(&self.name_of(&part)).is_err())
        {
            part.mark_damaged();
        }
    }

    /// Looks up `part`, a possibly outdated table handle, in the current list of tables. Returns the table
    /// with its current height range, or `None` if it has since been merged or removed.
    fn find_if_still_listed(&self, part: &Part) -> Option<Part> {
        self.parts().iter().find(|now| Arc::ptr_eq(&now.is_damaged, &part.is_damaged)).cloned()
    }

    /// Ensures that the index tables cover the blocks from `height` onwards. If the oldest table starts
    /// later, adds a placeholder for the gap. The placeholder counts as a lost table, and is therefore
    /// rebuilt.
    pub(super) fn add_placeholder_down_to(&self, height: u64) -> Result<(), StoreError> {
        let Some(lowest) = self.parts().first().filter(|lowest| lowest.first > height).cloned() else {
            return Ok(());
        };
        // A table set that began at a snapshot lacks the entries of its first block.
        self.cancel_merges()?;
        self.narrow(&lowest, (lowest.first < lowest.last).then_some((lowest.first + 1, lowest.last)))?;
        self.change(|parts| parts.insert(0, Part::new(None, (height, lowest.first, lowest.level))));
        Ok(())
    }

    /// Deletes the files of the index tables that are marked as damaged. Returns true if there were any.
    pub(super) fn remove_damaged(&self) -> Result<bool, StoreError> {
        let parts = self.parts();
        let damaged: Vec<_> = parts.iter().filter(|part| part.is_damaged() && part.table.is_some()).collect();
        damaged.iter().try_for_each(|part| self.remove(&self.name_of(part)))?;
        Ok(!damaged.is_empty())
    }

    /// Writes a replacement for the `damaged` index table to a temporary file, copying its entries from the
    /// regenerated tables in `source`. Returns `None` if `keep_running` cancels the copy.
    pub(crate) fn write_replacement(
        &self,
        source: &Self,
        damaged: &Part,
        keep_running: &dyn Fn() -> bool,
    ) -> Result<Option<TableWriter>, StoreError> {
        let parts = source.parts();
        let narrowed = parts.iter().map(|part| Part { first: part.first.max(damaged.first), ..part.clone() });
        let mut merge = self.begin_merge(narrowed.collect(), &self.rebuilt_draft_name())?;
        while merge.step()? {
            if !keep_running() {
                return Ok(None);
            }
        }
        Ok(Some(merge.output))
    }

    /// Replaces the `damaged` table with the rebuilt file `draft`, keeping the table's current height range.
    /// Does nothing if the table has since been removed.
    pub(crate) fn install(&self, damaged: &Part, draft: TableWriter) -> Result<(), StoreError> {
        let Some(old) = self.find_if_still_listed(damaged) else { return Ok(()) };
        self.cancel_merges()?;
        let new =
            self.finish_table_file(draft, &self.rebuilt_draft_name(), (old.first, old.last, old.level))?;
        self.replace(&[old], Some(new));
        Ok(())
    }

    pub(crate) fn remove_draft(&self) -> Result<(), StoreError> {
        self.remove(&self.rebuilt_draft_name())
    }

    fn rebuilt_draft_name(&self) -> String {
        format!("{}.rebuilt", self.name)
    }

    fn remove(&self, file: &str) -> Result<(), StoreError> {
        match self.files.remove(file) {
            Err(DiskError::NotFound { .. }) => Ok(()),
            removed => Ok(removed?),
        }
    }

    pub(crate) fn cancel_merges(&self) -> Result<(), StoreError> {
        let merges = std::mem::take(&mut *self.merges());
        merges.into_iter().try_for_each(|merge| self.remove(&self.merge_draft_name(&merge.parts)))
    }

    pub(super) fn parts(&self) -> Parts {
        Arc::clone(&self.parts.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// Returns the first and last height that the tables cover, or `None` if the set is empty.
    pub(crate) fn span(&self) -> Option<(u64, u64)> {
        let parts = self.parts.read().unwrap_or_else(PoisonError::into_inner);
        Some((parts.first()?.first, parts.last()?.last))
    }

    /// Durably adds a table for the blocks `first..=last`. `entries` must be sorted by key.
    pub(super) fn add<'a>(
        &self,
        first: u64,
        last: u64,
        entries: impl Iterator<Item = (&'a [u8], &'a [u8])>,
    ) -> Result<(), StoreError> {
        let draft = format!("{}.new", self.name);
        let mut output = TableWriter::new(self.files.create(&draft)?);
        for (key, value) in entries {
            output.add(key, value)?;
        }
        let part = self.finish_table_file(output, &draft, (first, last, 0))?;
        self.change(|parts| parts.push(part));
        Ok(())
    }

    /// Removes the entries of the blocks above `height` from the index tables, or all entries if `height` is
    /// `None`.
    pub(super) fn cut_above(&self, height: Option<u64>) -> Result<(), StoreError> {
        while let Some(last) = self.parts().last().filter(|last| Some(last.last) > height) {
            self.cancel_merges()?;
            self.narrow(
                last,
                height.filter(|height| last.first <= *height).map(|height| (last.first, height)),
            )?;
        }
        Ok(())
    }

    /// Prunes the index entries of the blocks below `height`, oldest table first. Stops early at a table that
    /// a compaction is reading. The newest block's entries are always kept.
    pub(crate) fn cut_below(&self, height: u64) -> Result<(), StoreError> {
        let height = height.min(self.span().map_or(0, |(_, last)| last));
        while let Some(first) = self.parts().first().filter(|first| first.first < height) {
            if self.merges().iter().any(|merge| merge.parts[0].first == first.first) {
                break;
            }
            self.narrow(first, (first.last >= height).then_some((height, first.last)))?;
        }
        Ok(())
    }

    /// Restricts the oldest or newest table to the block heights in `range`, or deletes the table if `range`
    /// is `None`. A table's file name defines its height range, so the file is only renamed.
    fn narrow(&self, part: &Part, range: Option<(u64, u64)>) -> Result<(), StoreError> {
        let narrowed = range.map(|(first, last)| Part { first, last, ..part.clone() });
        match &narrowed {
            Some(narrowed) => match self.files.rename(&self.name_of(part), &self.name_of(narrowed)) {
                Err(DiskError::NotFound { .. }) => drop(part.mark_damaged()),
                renamed => renamed?,
            },
            None => self.remove(&self.name_of(part))?,
        }
        self.files.sync_folder()?;
        self.replace(std::slice::from_ref(part), narrowed);
        Ok(())
    }

    /// Performs one step of merging index tables, at the lowest compaction level that has work. `room`
    /// returns the free disk space in bytes, and a new merge starts only if its output fits.
    pub(super) fn merge_step(&self, room: &dyn Fn() -> u64) -> Result<Compaction, StoreError> {
        let mut merges = self.merges();
        let Some(parts) = self.next_tables_to_merge(&merges) else { return Ok(Compaction::Idle) };
        let draft = self.merge_draft_name(&parts);
        let begun = merges.iter().position(|merge| merge.parts[0].first == parts[0].first);
        let bytes = parts.iter().map(Part::bytes).sum();
        if begun.is_none() && bytes > room() {
            return Ok(Compaction::NoRoom(bytes));
        }
        let merge = begun.map_or_else(|| self.begin_merge(parts, &draft), |at| Ok(merges.remove(at)));
        let stepped = merge.and_then(|mut merge| {
            if merge.step()? { Ok(Some(merge)) } else { self.finish_merge(merge, &draft).map(|()| None) }
        });
        match stepped {
            Ok(merge) => merges.extend(merge),
            Err(StoreError::Table { .. }) => self.remove(&draft)?,
            Err(StoreError::Full) => return self.remove(&draft).map(|()| Compaction::NoRoom(bytes)),
            Err(error) => return Err(error),
        }
        Ok(Compaction::Working)
    }

    /// Chooses the index tables to merge next, from the lowest compaction level at which a merge is needed or
    /// in progress. The result may be a single table: once a quarter of a table's height range has been
    /// pruned, the table is rewritten to reclaim space.
    fn next_tables_to_merge(&self, merges: &[Merge]) -> Option<Vec<Part>> {
        let parts = self.parts();
        let due = |level: &[Part]| {
            let begun = merges.iter().find(|merge| merge.parts[0].level == level[0].level);
            let fresh = level.get(..FAN).or_else(|| level[0].has_pruned_quarter().then(|| &level[..1]));
            let fresh = fresh.filter(|parts| !parts[0].is_damaged());
            begun.map(|merge| &merge.parts[..]).or(fresh).map(<[Part]>::to_vec)
        };
        parts
            .chunk_by(|left, right| left.level == right.level && left.is_damaged() == right.is_damaged())
            .rev()
            .find_map(due)
    }

    fn begin_merge(&self, parts: Vec<Part>, draft: &str) -> Result<Merge, StoreError> {
        let inputs = parts.iter().map(|part| part.seek(&[])).collect::<Result<_, _>>()?;
        Ok(Merge { parts, inputs, output: TableWriter::new(self.files.create(draft)?) })
    }

    fn finish_merge(&self, Merge { parts, output, .. }: Merge, draft: &str) -> Result<(), StoreError> {
        let level = parts[0].level + u8::from(parts.len() > 1);
        let merged =
            self.finish_table_file(output, draft, (parts[0].first, parts[parts.len() - 1].last, level))?;
        self.replace(&parts, Some(merged));
        if parts.len() > 1 {
            parts.iter().try_for_each(|part| self.remove(&self.name_of(part)))?;
            self.files.sync_folder()?;
        }
        Ok(())
    }

    fn finish_table_file(
        &self,
        output: TableWriter,
        draft: &str,
        range: (u64, u64, u8),
    ) -> Result<Part, StoreError> {
        let table = Table::open(output.finish(range.0, &self.genesis)?, &self.genesis)?;
        let part = Part::new(Some(table), range);
        self.files.rename(draft, &self.name_of(&part))?;
        self.files.sync_folder()?;
        Ok(part)
    }

    fn replace(&self, old: &[Part], new: Option<Part>) {
        self.change(|parts| {
            let at = parts.partition_point(|part| part.first < old[0].first);
            parts.splice(at..at + old.len(), new);
        });
    }

    fn change(&self, change: impl FnOnce(&mut Vec<Part>)) {
        change(Arc::make_mut(&mut self.parts.write().unwrap_or_else(PoisonError::into_inner)));
    }

    fn merges(&self) -> MutexGuard<'_, Vec<Merge>> {
        self.merges.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn name_of(&self, part: &Part) -> String {
        format!("{}.{}-{}.{}", self.name, part.first, part.last, part.level)
    }

    fn merge_draft_name(&self, parts: &[Part]) -> String {
        format!("{}.new{}", self.name, parts[0].level)
    }
}

/// Parses the `.FIRST-LAST.LEVEL` suffix of a table's file name.
pub(super) fn parse_file_name(name: &str) -> Option<(u64, u64, u8)> {
    let (range, level) = name.strip_prefix('.')?.split_once('.')?;
    let (first, last) = range.split_once('-')?;
    let first = first.parse().ok()?;
    let last = last.parse().ok()?;
    let level = level.parse().ok()?;
    (first <= last && last < 1 << 48 && level < 64).then_some((first, last, level))
}

impl Merge {
    /// Copies the next batch of entries to the merged table. Returns false once all inputs are exhausted.
    fn step(&mut self) -> Result<bool, StoreError> {
        for _ in 0..STEP {
            let heads =
                self.inputs.iter().enumerate().filter_map(|(at, input)| Some((at, input.cursor.entry()?)));
            let Some((at, (key, value))) =
                heads.reduce(|least, next| if is_less(next.1.0, least.1.0) { next } else { least })
            else {
                return Ok(false);
            };
            self.output.add(key, value)?;
            self.inputs[at].advance()?;
        }
        Ok(true)
    }
}

/// Returns true if key `left` sorts before key `right`. Most keys differ in their first eight bytes, which are
/// compared as integers to avoid a `memcmp` call.
fn is_less(left: &[u8], right: &[u8]) -> bool {
    match left.first_chunk().zip(right.first_chunk()) {
        Some((left, right)) if left != right => u64::from_be_bytes(*left) < u64::from_be_bytes(*right),
        _ => left < right,
    }
}
