//! Tests that hostile bytes in index entries are either rejected or decoded, and never cause a panic (STO-9).

use synod_hostile::{Decoder, alone, inputs, try_decoders};
use synod_types::Height;

use super::super::keys::{Batch, height_bytes, height_of, read_movement, read_previous_value, read_receipt};
use super::story::Story;

/// The first byte is the length of the key.
fn read_entry(bytes: &[u8]) -> Option<Vec<u8>> {
    let (length, rest) = bytes.split_first()?;
    let (key, value) = rest.split_at_checked(usize::from(*length))?;
    let _any = (read_previous_value(key, value), read_movement(key, value), read_receipt(value));
    height_of(key).map(|_| bytes.to_vec())
}

#[test]
fn sto_9_hostile_bytes_in_the_index_cause_no_panic() {
    alone(module_path!(), "sto_9_hostile_bytes_in_the_index_cause_no_panic", || {
        let block = Story::new(3, None).ledger.reader().state_at(Height(3)).unwrap();
        let mut batch = Batch::default();
        batch.add_receipt_entries(&block);
        batch.add_state_entries(&block);
        let samples = batch.sorted().map(|(key, value)| [&[key.len() as u8], key, value].concat()).collect();
        try_decoders(&[Decoder::bytes("entry", samples, read_entry)], inputs(6_000));
    });
}

/// Keys with a height sort by it, also where a byte overflows.
#[test]
fn sto_7_keys_are_big_endian() {
    let heights = [0, 1, 255, 256, 257, 65_535, 65_536, u64::from(u32::MAX), 1 << 32, u64::MAX];
    assert!(heights.map(height_bytes).is_sorted_by(|a, b| a < b));
}
