//! Defines the file format of an index table: an immutable, sequentially written file of sorted key-value
//! entries.
//!
//! Entries are stored in pages of about 4 KiB, and each key omits the prefix that it shares with the previous
//! key. Higher levels of pages, in the same format, hold the last key and the location ("place") of each page
//! below. The footer points to the root page. Neither writing nor reading needs memory proportional to the
//! file size.
//!
//! ```text
//! entry   shared u8, rest u8, length of the value (LEB128), the rest of the key, the value
//! page    entries, CRC-32 of the page's offset and the entries
//! footer  a page of: format u8, levels u8, place of the top page, first height u64, genesis hash
//! place   offset u64, length u32
//! ```

use std::ops::Range;
use std::sync::Arc;

use synod_types::B256;

use super::files::File;
use crate::compact::Input;
use crate::store::StoreError;

const FORMAT: u8 = 1;
/// The target size of a table page, in bytes. Tests use small pages, so that small tables have several
/// levels.
const PAGE_BYTES: usize = if cfg!(test) { 200 } else { 4 * 1024 };
const FOOTER_BYTES: u32 = 2 + 12 + 8 + 32 + 4;
const BUFFER_BYTES: usize = if cfg!(test) { 8 * 1024 } else { 256 * 1024 };
/// The number of bytes between intermediate syncs while a table is written, which keep the final sync short.
const SYNC_BYTES: u64 = 32 << 20;
pub(super) const FOREIGN: StoreError = StoreError::Damaged("it belongs to another network");
const MALFORMED: StoreError = StoreError::Damaged("a page of a table");

/// Writes a table file from entries that are supplied in key order.
pub(crate) struct TableWriter {
    file: File,
    /// The page that is being filled at each level of the table's tree of pages, with the last key added to
    /// it. The leaf level comes first.
    levels: Vec<(Vec<u8>, Vec<u8>)>,
    buffer: Vec<u8>,
    written: u64,
}

impl TableWriter {
    pub(super) fn new(file: File) -> Self {
        Self { file, levels: vec![Default::default()], buffer: Vec::new(), written: 0 }
    }

    /// Appends an entry to the table. `key` must be greater than the previous key, and at most 255 bytes
    /// long.
    pub(super) fn add(&mut self, key: &[u8], value: &[u8]) -> Result<(), StoreError> {
        // Give a large value its own page. A receipt may be megabytes long, and reading the preceding entries
        // should not load it.
        if value.len() >= PAGE_BYTES && !self.levels[0].0.is_empty() {
            self.close_page(0);
        }
        self.add_at(0, key, value);
        if self.buffer.len() < BUFFER_BYTES { Ok(()) } else { self.flush_buffer() }
    }

    /// Writes the remaining pages and the footer, and syncs the file. `first` is the lowest block height that
    /// the table covers.
    pub(super) fn finish(mut self, first: u64, genesis: &B256) -> Result<File, StoreError> {
        let mut level = 0;
        while level + 1 < self.levels.len() {
            if !self.levels[level].0.is_empty() {
                self.close_page(level);
            }
            level += 1;
        }
        let top = std::mem::take(&mut self.levels[level].0);
        let top = self.buffer_page(&top);
        self.buffer_page(
            &[&[FORMAT, level as u8][..], &top, &first.to_be_bytes(), genesis.as_slice()].concat(),
        );
        self.flush_buffer()?;
        self.file.sync_data()?;
        Ok(self.file)
    }

    fn add_at(&mut self, level: usize, key: &[u8], value: &[u8]) {
        if level == self.levels.len() {
            self.levels.push(Default::default());
        }
        let (page, last) = &mut self.levels[level];
        let shared = last.iter().zip(key).take_while(|(left, right)| left == right).count();
        page.extend([shared as u8, (key.len() - shared) as u8]);
        let mut length = value.len();
        while length >= 0x80 {
            page.push(length as u8 | 0x80);
            length >>= 7;
        }
        page.push(length as u8);
        page.extend_from_slice(&key[shared..]);
        page.extend_from_slice(value);
        last.truncate(shared);
        last.extend_from_slice(&key[shared..]);
        if page.len() >= PAGE_BYTES {
            self.close_page(level);
        }
    }

    fn close_page(&mut self, level: usize) {
        let (mut page, last) = std::mem::take(&mut self.levels[level]);
        let place = self.buffer_page(&page);
        page.clear();
        self.levels[level].0 = page;
        self.add_at(level + 1, &last, &place);
    }

    fn buffer_page(&mut self, page: &[u8]) -> Vec<u8> {
        let offset = self.written + self.buffer.len() as u64;
        self.buffer.extend_from_slice(page);
        self.buffer.extend(checksum(offset, page));
        [&offset.to_be_bytes()[..], &(page.len() as u32 + 4).to_be_bytes()].concat()
    }

    fn flush_buffer(&mut self) -> Result<(), StoreError> {
        self.file.write_at(self.written, &self.buffer)?;
        let before = self.written;
        self.written += self.buffer.len() as u64;
        self.buffer.clear();
        if before / SYNC_BYTES < self.written / SYNC_BYTES {
            self.file.sync_data()?;
        }
        Ok(())
    }
}

fn checksum(offset: u64, page: &[u8]) -> [u8; 4] {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&offset.to_be_bytes());
    hasher.update(page);
    hasher.finalize().to_be_bytes()
}

/// A sorted table file that is open for reading.
pub(super) struct Table {
    file: File,
    /// The number of index levels above the leaf pages.
    levels: usize,
    top: Vec<u8>,
    /// The lowest block height that the table covered when it was written.
    pub(super) first: u64,
    pub(super) bytes: u64,
}

impl Table {
    pub(super) fn open(file: File, genesis: &B256) -> Result<Self, StoreError> {
        let file_bytes = file.length()?;
        let end = file_bytes.checked_sub(u64::from(FOOTER_BYTES)).ok_or(MALFORMED)?;
        let footer =
            read_page(&file, file_bytes, &[&end.to_be_bytes()[..], &FOOTER_BYTES.to_be_bytes()].concat())?;
        let mut input = Input(&footer);
        let (Some([FORMAT, levels]), Some(top), Some(first)) = (input.array(), input.take(12), input.array())
        else {
            return Err(StoreError::Damaged("a table of another format"));
        };
        if input.0 != genesis.as_slice() {
            return Err(FOREIGN);
        }
        let top = read_page(&file, end, top)?;
        Ok(Self { file, levels: usize::from(levels), top, first: u64::from_be_bytes(first), bytes: end })
    }

    /// Returns a cursor at the first entry whose key is greater than or equal to `key`.
    pub(super) fn seek(self: &Arc<Self>, key: &[u8]) -> Result<Cursor, StoreError> {
        let mut cursor = Cursor { table: Arc::clone(self), path: vec![LoadedPage::new(self.top.clone())] };
        while let Some(page) = cursor.path.last_mut() {
            if !page.step()? {
                cursor.path.clear();
            } else if page.key.as_slice() >= key && !cursor.descend()? {
                break;
            }
        }
        Ok(cursor)
    }
}

/// Reads a page that lies in the first `file_bytes` of the file. A page has no other size limit, because it
/// may hold a receipt of any size that the gas limit allows.
fn read_page(file: &File, file_bytes: u64, place: &[u8]) -> Result<Vec<u8>, StoreError> {
    let mut input = Input(place);
    let (offset, length) = input.array().zip(input.array()).ok_or(MALFORMED)?;
    let offset = u64::from_be_bytes(offset);
    let length = u32::from_be_bytes(length);
    if length < 4 || offset.saturating_add(u64::from(length)) > file_bytes {
        return Err(MALFORMED);
    }
    let mut page = vec![0; length as usize];
    file.read_at(offset, &mut page)?;
    let end = page.len() - 4;
    if page[end..] != checksum(offset, &page[..end]) {
        return Err(StoreError::Damaged("a wrong checksum in a table"));
    }
    page.truncate(end);
    Ok(page)
}

/// Reads a table in the order of its keys.
pub(super) struct Cursor {
    table: Arc<Table>,
    /// The current page at each level, starting with the root. The path is empty once the cursor has passed
    /// the last entry.
    path: Vec<LoadedPage>,
}

impl Cursor {
    /// Returns the current key and value, or `None` at the end of the table.
    pub(super) fn entry(&self) -> Option<(&[u8], &[u8])> {
        self.path.last().map(|page| (&page.key[..], &page.bytes[page.value.clone()]))
    }

    pub(super) fn advance(&mut self) -> Result<(), StoreError> {
        while let Some(page) = self.path.last_mut() {
            if !page.step()? {
                self.path.pop();
            } else if !self.descend()? {
                break;
            }
        }
        Ok(())
    }

    /// Loads the child page that the current entry points to. Returns false if the cursor is already on a
    /// leaf page.
    fn descend(&mut self) -> Result<bool, StoreError> {
        let Some((_, place)) = self.entry() else { return Ok(false) };
        if self.path.len() > self.table.levels {
            return Ok(false);
        }
        let page = read_page(&self.table.file, self.table.bytes, place)?;
        self.path.push(LoadedPage::new(page));
        Ok(true)
    }
}

/// A loaded table page, and the cursor's current entry in that page.
struct LoadedPage {
    bytes: Vec<u8>,
    key: Vec<u8>,
    value: Range<usize>,
}

impl LoadedPage {
    fn new(bytes: Vec<u8>) -> Self {
        Self { bytes, key: Vec::with_capacity(64), value: 0..0 }
    }

    /// Reads the next entry. Returns false at the end of the page.
    fn step(&mut self) -> Result<bool, StoreError> {
        if self.value.end == self.bytes.len() {
            return Ok(false);
        }
        self.decode_next_entry().map(|()| true).ok_or(MALFORMED)
    }

    fn decode_next_entry(&mut self) -> Option<()> {
        let mut input = Input(&self.bytes[self.value.end..]);
        let [shared, rest] = input.array()?;
        let mut length = 0;
        for shift in [0, 7, 14, 21, 28] {
            let byte = input.byte()?;
            length |= usize::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                break;
            }
        }
        self.key.truncate(usize::from(shared));
        self.key.extend_from_slice(input.take(usize::from(rest))?);
        input.take(length)?;
        let end = self.bytes.len() - input.0.len();
        self.value = end - length..end;
        Some(())
    }
}
