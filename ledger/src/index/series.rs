//! A series of tables, each for a range of blocks. The ranges follow each other without gaps.
//!
//! **The names are the manifest**: `SERIES.FIRST-LAST.LEVEL`. A table is written under another name, synced, and
//! renamed. Entries outside the range in its name do not count, so pruning and rewinding only rename and remove files.
//! They work from one end inwards, and sync each step. So after a crash there is no gap.
//!
//! **Merges stream.** Eight tables of one level become one of the next, so there are some 8 · log8(n) tables. A merge
//! goes in steps, and those of low levels come first: one that takes an hour holds up no checkpoint. If a crash leaves
//! both its result and its parts, the next start removes the parts.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};

use synod_types::B256;

use super::files::Files;
use super::keys::height_of;
use super::table::{Cursor, Table, TableWriter};
use crate::store::StoreError;

/// How many tables are merged into one. (Few in tests, so that short chains have several levels.)
const FAN: usize = if cfg!(test) { 3 } else { 8 };
/// How many entries a merge copies in one step.
pub(super) const STEP: usize = if cfg!(test) { 100 } else { 16 * 1024 };

/// A table, and the blocks for which it counts.
#[derive(Clone)]
pub(super) struct Part {
    table: Arc<Table>,
    pub(super) first: u64,
    pub(super) last: u64,
    level: u8,
}

impl Part {
    /// The entries that count, from `key` on.
    pub(super) fn seek(&self, key: &[u8]) -> Result<Entries, StoreError> {
        self.seek_within(key, &[])
    }

    /// The same, but it may end at the first key that does not begin with `prefix`.
    pub(super) fn seek_within(&self, key: &[u8], prefix: &[u8]) -> Result<Entries, StoreError> {
        let heights = self.first..=self.last;
        let mut entries = Entries { cursor: self.table.seek(key)?, heights, prefix: prefix.to_vec() };
        entries.skip()?;
        Ok(entries)
    }
}

/// Reads the entries of a part.
pub(super) struct Entries {
    cursor: Cursor,
    heights: std::ops::RangeInclusive<u64>,
    prefix: Vec<u8>,
}

impl Entries {
    pub(super) fn entry(&self) -> Option<(&[u8], &[u8])> {
        self.cursor.entry().filter(|(key, _)| key.starts_with(&self.prefix))
    }

    pub(super) fn advance(&mut self) -> Result<(), StoreError> {
        self.cursor.advance()?;
        self.skip()
    }

    fn skip(&mut self) -> Result<(), StoreError> {
        while let Some((key, _)) = self.entry() {
            if self.heights.contains(&height_of(key).ok_or(StoreError::Damaged("a key in a table"))?) {
                break;
            }
            self.cursor.advance()?;
        }
        Ok(())
    }
}

/// The parts at one moment, oldest first. They stay readable when their files are removed.
pub(super) type Parts = Arc<Vec<Part>>;

pub(super) struct Series {
    name: &'static str,
    files: Arc<dyn Files>,
    genesis: B256,
    parts: RwLock<Parts>,
    /// At most one for each level.
    merges: Mutex<Vec<Merge>>,
}

/// A merge that has begun.
struct Merge {
    parts: Vec<Part>,
    inputs: Vec<Entries>,
    output: TableWriter,
}

impl Series {
    pub(super) fn open(name: &'static str, files: Arc<dyn Files>, genesis: B256) -> Result<Self, StoreError> {
        let series = Self { name, files, genesis, parts: RwLock::default(), merges: Mutex::default() };
        // A rename may be visible and not durable. Nothing may be removed because of it before it is.
        series.files.sync_folder()?;
        let mut found = Vec::new();
        for file in series.files.list()? {
            match file.strip_prefix(name).map(read_name) {
                Some(Some(range)) => found.push((range, file)),
                Some(None) => series.files.remove(&file)?,
                None => {}
            }
        }
        found.sort_by_key(|((first, last, _), _)| (*first, std::cmp::Reverse(*last)));
        let mut parts: Vec<Part> = Vec::new();
        for ((first, last, level), file) in found {
            match parts.last() {
                Some(before) if last <= before.last => series.files.remove(&file)?,
                Some(before) if first != before.last + 1 => {
                    return Err(StoreError::Damaged("a table is missing"));
                }
                _ => {
                    let table = Arc::new(Table::open(series.files.open(&file)?, &genesis)?);
                    parts.push(Part { table, first, last, level });
                }
            }
        }
        series.files.sync_folder()?;
        series.change(|all| *all = parts);
        Ok(series)
    }

    pub(super) fn parts(&self) -> Parts {
        Arc::clone(&self.parts.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// The first and the last height; `None` without tables.
    pub(super) fn span(&self) -> Option<(u64, u64)> {
        let parts = self.parts.read().unwrap_or_else(PoisonError::into_inner);
        Some((parts.first()?.first, parts.last()?.last))
    }

    /// Adds the table for the next blocks, durably. The entries are sorted.
    pub(super) fn add<'a>(
        &self,
        (first, last): (u64, u64),
        entries: impl Iterator<Item = (&'a [u8], &'a [u8])>,
    ) -> Result<(), StoreError> {
        let draft = format!("{}.new", self.name);
        let mut output = TableWriter::new(self.files.create(&draft)?);
        for (key, value) in entries {
            output.add(key, value)?;
        }
        let part = self.complete(output, &draft, (first, last, 0))?;
        self.change(|parts| parts.push(part));
        Ok(())
    }

    /// Removes the blocks above a height, or all of them.
    pub(super) fn cut_above(&self, height: Option<u64>) -> Result<(), StoreError> {
        while let Some(last) = self.parts().last().filter(|last| Some(last.last) > height) {
            let merges = std::mem::take(&mut *self.merges());
            merges.into_iter().try_for_each(|merge| self.files.remove(&self.draft_of(&merge.parts)))?;
            self.narrow(
                last,
                height.filter(|height| last.first <= *height).map(|height| (last.first, height)),
            )?;
        }
        Ok(())
    }

    /// Removes the blocks below a height, as far as no merge is reading them. The last block stays.
    pub(super) fn cut_below(&self, height: u64) -> Result<(), StoreError> {
        let height = height.min(self.span().map_or(0, |(_, last)| last));
        while let Some(first) = self.parts().first().filter(|first| first.first < height) {
            if self.merges().iter().any(|merge| merge.parts[0].first == first.first) {
                break;
            }
            self.narrow(first, (first.last >= height).then_some((height, first.last)))?;
        }
        Ok(())
    }

    /// Lets a part at one end count for fewer blocks, or for none.
    fn narrow(&self, part: &Part, range: Option<(u64, u64)>) -> Result<(), StoreError> {
        let narrowed = range.map(|(first, last)| Part { first, last, ..part.clone() });
        match &narrowed {
            Some(narrowed) => self.files.rename(&self.name_of(part), &self.name_of(narrowed))?,
            None => self.files.remove(&self.name_of(part))?,
        }
        self.files.sync_folder()?;
        self.replace(std::slice::from_ref(part), narrowed);
        Ok(())
    }

    /// Does one step of the most urgent merge. Returns false if there is none, or the disk has no room for it.
    pub(super) fn merge_step(&self) -> Result<bool, StoreError> {
        let mut merges = self.merges();
        let Some(parts) = self.most_urgent(&merges) else { return Ok(false) };
        let (draft, begun) =
            (self.draft_of(&parts), merges.iter().position(|merge| merge.parts[0].first == parts[0].first));
        let merge = begun.map_or_else(|| self.begin(parts, &draft), |at| Ok(merges.remove(at)));
        let stepped = merge.and_then(|mut merge| match merge.step()? {
            true => Ok(Some(merge)),
            false => self.finish(merge, &draft).map(|()| None),
        });
        match stepped {
            Ok(merge) => merges.extend(merge),
            Err(StoreError::Full) if self.files.list()?.contains(&draft) => {
                return Ok(self.files.remove(&draft).map(|()| false)?);
            }
            Err(StoreError::Full) => return Ok(false),
            Err(error) => return Err(error),
        }
        Ok(true)
    }

    /// The parts of the lowest level's merge, begun or not. A first table of which a quarter is pruned is written again.
    fn most_urgent(&self, merges: &[Merge]) -> Option<Vec<Part>> {
        let parts = self.parts();
        let due = |level: &[Part]| {
            let begun = merges.iter().find(|merge| merge.parts[0].level == level[0].level);
            let Part { table, first, last, .. } = &level[0];
            let is_hollow = *first > table.first && (first - table.first) * 4 >= last - table.first;
            let fresh = level.get(..FAN).or_else(|| is_hollow.then(|| &level[..1]));
            begun.map(|merge| &merge.parts[..]).or(fresh).map(<[Part]>::to_vec)
        };
        parts.chunk_by(|one, other| one.level == other.level).rev().find_map(due)
    }

    fn begin(&self, parts: Vec<Part>, draft: &str) -> Result<Merge, StoreError> {
        let inputs = parts.iter().map(|part| part.seek(&[])).collect::<Result<_, _>>()?;
        Ok(Merge { parts, inputs, output: TableWriter::new(self.files.create(draft)?) })
    }

    fn finish(&self, Merge { parts, output, .. }: Merge, draft: &str) -> Result<(), StoreError> {
        let level = parts[0].level + u8::from(parts.len() > 1);
        let merged = self.complete(output, draft, (parts[0].first, parts[parts.len() - 1].last, level))?;
        self.replace(&parts, Some(merged));
        if parts.len() > 1 {
            parts.iter().try_for_each(|part| self.files.remove(&self.name_of(part)))?;
            self.files.sync_folder()?;
        }
        Ok(())
    }

    fn complete(&self, output: TableWriter, draft: &str, range: (u64, u64, u8)) -> Result<Part, StoreError> {
        let (first, last, level) = range;
        let table = Arc::new(Table::open(output.finish(first, &self.genesis)?, &self.genesis)?);
        let part = Part { table, first, last, level };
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

    fn draft_of(&self, parts: &[Part]) -> String {
        format!("{}.new{}", self.name, parts[0].level)
    }
}

/// Reads `.FIRST-LAST.LEVEL`.
fn read_name(name: &str) -> Option<(u64, u64, u8)> {
    let (range, level) = name.strip_prefix('.')?.split_once('.')?;
    let (first, last) = range.split_once('-')?;
    let (first, last, level) = (first.parse().ok()?, last.parse().ok()?, level.parse().ok()?);
    (first <= last && last < 1 << 48 && level < 64).then_some((first, last, level))
}

impl Merge {
    /// Copies some entries. Returns false after the last one.
    fn step(&mut self) -> Result<bool, StoreError> {
        for _ in 0..STEP {
            let heads =
                self.inputs.iter().enumerate().filter_map(|(at, input)| Some((at, input.cursor.entry()?)));
            let Some((at, (key, value))) = heads.min_by_key(|(_, (key, _))| *key) else { return Ok(false) };
            self.output.add(key, value)?;
            self.inputs[at].advance()?;
        }
        Ok(true)
    }
}
