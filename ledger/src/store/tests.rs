//! Tests the sled store in a real directory (STO-3, STO-7, STO-8).
use std::assert_matches;

use super::*;

/// Bytes that do not compress.
fn noise(seed: u64, length: usize) -> Vec<u8> {
    let blocks = (0_u64..).flat_map(|at| sha256(&[&seed.to_be_bytes(), &at.to_be_bytes()]).0);
    blocks.take(length).collect()
}

fn page(number: u64, length: usize) -> Write {
    (number.to_be_bytes().to_vec(), Some(noise(number, length)))
}

/// A leaf of neighbouring keys with the longest values must not become a blob, because sled never syncs
/// blobs. (With sled's default segment size, this test finds some.)
#[test]
fn sto_3_adjacent_values_of_the_maximum_size_create_no_blob_file() {
    let home = tempfile::tempdir().unwrap();
    let folder = home.path().join("index");
    let pages = SledPages::open(&folder).unwrap();
    for first in (0..256).step_by(32) {
        pages.write((first..first + 32).map(|number| page(number, VALUE_LIMIT)).collect()).unwrap();
        pages.flush().unwrap();
    }
    drop(pages);
    let blobs = std::fs::read_dir(folder.join("blobs")).unwrap().count();
    assert_eq!(blobs, 0);
}

#[test]
fn sto_3_a_value_above_the_limit_is_rejected_and_fails_the_store() {
    let home = tempfile::tempdir().unwrap();
    let pages = SledPages::open(&home.path().join("index")).unwrap();
    pages.write(vec![page(1, VALUE_LIMIT)]).unwrap();
    let refused = pages.write(vec![page(2, 10), page(3, VALUE_LIMIT + 1)]);
    assert_matches!(refused, Err(StoreError::Failed(_)));
    assert_eq!(pages.page(&1_u64.to_be_bytes()), Err(refused.unwrap_err()));
}

/// Checkpoints constantly replace pages. Their space must be used again.
#[test]
fn sto_7_replaced_pages_do_not_grow_the_file_without_end() {
    const LIVE: u64 = 64;
    let home = tempfile::tempdir().unwrap();
    let pages = SledPages::open(&home.path().join("index")).unwrap();
    let mut sizes = Vec::new();
    for round in 0..48 {
        let batch = (0..LIVE)
            .map(|number| (number.to_be_bytes().to_vec(), Some(noise(round * LIVE + number, VALUE_LIMIT))));
        pages.write(batch.collect()).unwrap();
        pages.flush().unwrap();
        sizes.push(pages.db.size_on_disk().unwrap());
    }
    let written = 48 * LIVE * VALUE_LIMIT as u64;
    assert!(sizes[47] < written / 2, "{} bytes for {} written: {sizes:?}", sizes[47], written);
}

#[test]
fn sto_7_all_pages_are_stored_in_one_sled_tree() {
    let home = tempfile::tempdir().unwrap();
    let pages = SledPages::open(&home.path().join("index")).unwrap();
    pages.write((0..100).map(|number| page(number, 100)).collect()).unwrap();
    assert_eq!(pages.db.tree_names().len(), 1);
}

/// One process has one store: a folder can be opened again only after the earlier store was dropped.
#[test]
fn sto_8_a_store_opens_again_only_when_it_was_dropped() {
    let home = tempfile::tempdir().unwrap();
    let folder = home.path().join("index");
    let pages = SledPages::open(&folder).unwrap();
    assert!(!pages.db.was_recovered());
    pages.write(vec![page(1, 100)]).unwrap();
    pages.flush().unwrap();
    assert!(SledPages::open(&folder).is_err());
    drop(pages);
    let pages = SledPages::open(&folder).unwrap();
    assert!(pages.db.was_recovered());
    assert_eq!(pages.page(&1_u64.to_be_bytes()).unwrap(), page(1, 100).1);
}
