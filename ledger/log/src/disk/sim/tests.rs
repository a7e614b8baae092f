//! Tests that the simulated disk loses the data that a real disk may lose, keeps synced data, and is
//! deterministic for a given seed.
use std::assert_matches;

use super::*;
use crate::disk::DiskFile;

fn written(disk: &SimDisk, name: &str) -> SimFile {
    let file = disk.create(name).unwrap();
    disk.sync_folder().unwrap();
    file.write_at(0, &[1; 2048]).unwrap();
    file.sync_data().unwrap();
    file
}

#[test]
fn synced_bytes_and_names_survive_every_power_cut() {
    for seed in 0..50 {
        let disk = SimDisk::new(seed);
        let file = written(&disk, "a");
        file.write_at(2048, &[2; 4096]).unwrap();
        disk.power_cut(PowerCut::Tear, &mut Choices::new(seed));
        let bytes = disk.bytes("a").unwrap();
        assert_eq!(bytes[..2048], [1; 2048]);
        assert!(bytes[2048..].iter().all(|byte| [0, 2].contains(byte)));
    }
}

#[test]
fn s_d2_torn_writes_produce_every_kind_of_partial_result_across_seeds() {
    let mut lost = 0;
    let mut kept = 0;
    let mut prefix = 0;
    let mut suffix = 0;
    let mut holes = 0;
    for seed in 0..400 {
        let disk = SimDisk::new(0);
        let file = written(&disk, "a");
        file.write_at(0, &[2; 2048]).unwrap();
        disk.power_cut(PowerCut::Tear, &mut Choices::new(seed));
        let bytes = disk.bytes("a").unwrap();
        let changes = bytes.array_windows().filter(|[previous, next]| previous != next).count();
        match (bytes[0], bytes[2047], changes) {
            (1, 1, 0) => lost += 1,
            (2, 2, 0) => kept += 1,
            (2, 1, 1) => prefix += 1,
            (1, 2, 1) => suffix += 1,
            _ => holes += 1,
        }
    }
    assert!([lost, kept, prefix, suffix, holes].iter().all(|count| *count > 5));
}

#[test]
fn s_d2_overlapping_writes_land_in_any_order() {
    let results: std::collections::BTreeSet<u8> = (0..50)
        .map(|seed| {
            let disk = SimDisk::new(0);
            let file = written(&disk, "a");
            file.write_at(0, &[2; 512]).unwrap();
            file.write_at(0, &[3; 512]).unwrap();
            disk.power_cut(PowerCut::Tear, &mut Choices::new(seed));
            disk.bytes("a").unwrap()[0]
        })
        .collect();
    assert_eq!(results.into_iter().collect::<Vec<_>>(), [1, 2, 3]);
}

#[test]
fn a_synced_file_may_vanish_in_a_power_cut_if_its_directory_was_not_synced() {
    let disk = SimDisk::new(0);
    let file = disk.create("a").unwrap();
    file.write_at(0, b"bytes").unwrap();
    file.sync_data().unwrap();
    disk.power_cut(PowerCut::LoseUnsynced, &mut Choices::new(0));
    assert!(disk.list().unwrap().is_empty());
    assert_matches!(disk.open("a"), Err(DiskError::NotFound { .. }));
}

#[test]
fn s_d3_a_failed_sync_leaves_bytes_that_are_visible_clean_and_not_durable() {
    let disk = SimDisk::new(3);
    let file = written(&disk, "a");
    disk.set_faults(Faults { failing_syncs: [disk.syncs() + 1].into(), ..Faults::default() });
    file.write_at(0, &[2; 2048]).unwrap();
    assert_matches!(file.sync_data(), Err(DiskError::Failed { .. }));
    file.sync_data().unwrap();
    assert_eq!(disk.bytes("a").unwrap(), [2; 2048]);
    disk.power_cut(PowerCut::KeepUnsynced, &mut Choices::new(0));
    assert_ne!(disk.bytes("a").unwrap(), [2; 2048]);
}

#[test]
fn s_d4_a_full_disk_refuses_growth_and_nothing_else() {
    let disk = SimDisk::new(0);
    let file = written(&disk, "a");
    disk.set_faults(Faults { capacity_bytes: Some(2048), ..Faults::default() });
    file.write_at(0, &[3; 2048]).unwrap();
    assert!(file.write_at(2000, &[3; 100]).unwrap_err().is_no_space());
    disk.set_faults(Faults::default());
    file.write_at(2000, &[3; 100]).unwrap();
}

#[test]
fn s_c1_the_power_fails_at_the_chosen_operation_and_invalidates_open_files() {
    let disk = SimDisk::new(0);
    let file = written(&disk, "a");
    disk.set_faults(Faults { power_off_after: Some(disk.operations() + 1), ..Faults::default() });
    file.write_at(0, b"last").unwrap();
    assert_matches!(file.sync_data(), Err(DiskError::PowerLost));
    assert_matches!(disk.list(), Err(DiskError::PowerLost));
    disk.power_cut(PowerCut::LoseUnsynced, &mut Choices::new(0));
    assert_matches!(file.length(), Err(DiskError::PowerLost));
    assert_eq!(disk.bytes("a").unwrap()[0], 1);
}

#[test]
fn a_killed_process_leaves_its_writes_in_the_cache() {
    let disk = SimDisk::new(0);
    let file = written(&disk, "a");
    file.write_at(0, b"last").unwrap();
    disk.kill();
    assert_eq!(&disk.bytes("a").unwrap()[..4], b"last");
    disk.power_cut(PowerCut::LoseUnsynced, &mut Choices::new(0));
    assert_eq!(disk.bytes("a").unwrap()[0], 1);
}

#[test]
fn s_c5_restoring_a_disk_image_restores_the_earlier_content() {
    let disk = SimDisk::new(0);
    let file = written(&disk, "a");
    let past = disk.image();
    file.write_at(0, &[7; 2048]).unwrap();
    file.sync_data().unwrap();
    assert!(disk.forget_sector("a", 600, &past));
    let bytes = disk.bytes("a").unwrap();
    assert_eq!((bytes[511], bytes[512], bytes[1023], bytes[1024]), (7, 1, 1, 7));
    disk.restore(&past);
    assert_eq!(disk.bytes("a").unwrap(), [1; 2048]);
}

#[test]
fn directories_on_one_simulated_machine_have_separate_file_names_and_syncs() {
    let disk = SimDisk::new(0);
    let votes = disk.folder("votes");
    let blocks = disk.folder("blocks");
    votes.create("a").unwrap();
    blocks.create("a").unwrap();
    votes.sync_folder().unwrap();
    disk.power_cut(PowerCut::LoseUnsynced, &mut Choices::new(0));
    assert_eq!((votes.list().unwrap().len(), blocks.list().unwrap().len()), (1, 0));
}
