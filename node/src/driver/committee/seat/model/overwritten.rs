//! Tests each trace that a restore over the existing files leaves, and the restarts that must leave none.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;

use synod_api::types::NoVote;
use synod_consensus_core::committee::Committee;
use synod_types::{Height, mutant};

use super::machine::{Machine, Overwrite, Restore};
use super::{WRITES_LEFT, committee, members};
use crate::driver::committee::seat::copies::identity::forget_journal_identity;
use crate::driver::committee::seat::vote_journal::VOTES;

fn voting_member() -> (Machine, Committee) {
    let mut machine = Machine::new();
    let committee = committee(0, members(Some((machine.key().unwrap(), 0))));
    machine.start(&committee, &[]).unwrap();
    machine.vote(&committee, Height(1)).unwrap();
    (machine, committee)
}

/// Returns a stopped member whose second vote was erased by a restore.
fn overwritten_member(how: Overwrite, backup_has_marker: bool) -> (Machine, Committee) {
    let (mut machine, committee) = voting_member();
    let mut backup = machine.back_up();
    if !backup_has_marker {
        backup.remove_marker();
    }
    machine.vote(&committee, Height(2)).unwrap();
    machine.restore(&backup, Restore::InPlace(how));
    (machine, committee)
}

fn waits_after_start(machine: &mut Machine, committee: &Committee) -> bool {
    machine.start(committee, &[]).unwrap();
    machine.reason_not_voting() == Some(NoVote::Copied)
}

fn journal_files(machine: &Machine) -> Vec<PathBuf> {
    fs::read_dir(machine.folder().join(VOTES)).unwrap().map(|entry| entry.unwrap().path()).collect()
}

#[test]
fn gen_3_each_trace_of_a_restore_in_place_makes_a_member_wait() {
    for (how, backup_has_marker, mutant) in [
        (Overwrite::Tar, true, "gen-3-marker-ignored"),
        (Overwrite::Cp, true, "gen-3-marker-ignored"),
        (Overwrite::Cp, false, "gen-3-marker-any-frame"),
        (Overwrite::RsyncDelete, true, "gen-3-marker-any-identity"),
        (Overwrite::RsyncDelete, false, "gen-3-marker-optional"),
    ] {
        let waits = || {
            let (mut machine, committee) = overwritten_member(how, backup_has_marker);
            waits_after_start(&mut machine, &committee)
        };
        assert!(waits(), "{how:?}");
        assert!(!mutant::with(mutant, waits), "{mutant} survives");
    }
}

#[test]
fn gen_3_no_crash_or_restart_ends_the_wait_after_a_restore_in_place() {
    let always_waits = || {
        (0..8).all(|writes| {
            let (mut machine, committee) = overwritten_member(Overwrite::Tar, true);
            WRITES_LEFT.set(writes);
            let _ = machine.start(&committee, &[]);
            WRITES_LEFT.set(u64::MAX);
            waits_after_start(&mut machine, &committee)
        })
    };
    assert!(always_waits());
    assert!(!mutant::with("gen-3-marker-repaired-first", always_waits));
}

#[test]
fn gen_3_a_repeated_restore_does_not_end_the_wait_but_a_confirmation_does() {
    let waits_twice = || {
        let (mut machine, committee) = voting_member();
        let mut backup = machine.back_up();
        backup.remove_marker();
        machine.vote(&committee, Height(2)).unwrap();
        let waits = [(); 2].map(|()| {
            machine.restore(&backup, Restore::InPlace(Overwrite::Tar));
            waits_after_start(&mut machine, &committee)
        });
        machine.confirm_move().unwrap();
        assert!(!waits_after_start(&mut machine, &committee));
        waits == [true; 2]
    };
    assert!(waits_twice());
    assert!(!mutant::with("gen-3-marker-repaired-while-waiting", waits_twice));
}

#[test]
fn gen_3_a_crash_while_the_first_marker_is_created_causes_no_wait() {
    for writes in 0..8 {
        let mut machine = Machine::new();
        let committee = committee(0, members(Some((machine.key().unwrap(), 0))));
        WRITES_LEFT.set(writes);
        let _ = machine.start(&committee, &[]);
        WRITES_LEFT.set(u64::MAX);
        assert!(!waits_after_start(&mut machine, &committee), "after {writes} writes");
    }
}

#[test]
fn gen_3_a_lagging_marker_and_new_permissions_cause_no_wait() {
    let (mut machine, committee) = voting_member();
    machine.stop();
    for path in journal_files(&machine) {
        fs::set_permissions(&path, fs::Permissions::from_mode(0o660)).unwrap();
        if path.file_stem().unwrap() == "reached" {
            fs::rename(&path, path.with_extension("1")).unwrap();
        }
    }
    assert!(!waits_after_start(&mut machine, &committee));
}

#[test]
fn gen_3_a_move_that_is_confirmed_before_the_first_start_causes_no_wait() {
    let (mut machine, committee) = voting_member();
    machine.move_directory();
    machine.confirm_move().unwrap();
    assert!(!waits_after_start(&mut machine, &committee));
}

#[test]
fn gen_3_a_backup_from_between_a_confirmation_and_the_next_start_is_noticed() {
    let (mut machine, committee) = voting_member();
    machine.move_directory();
    machine.confirm_move().unwrap();
    let backup = machine.back_up();
    machine.start(&committee, &[]).unwrap();
    machine.vote(&committee, Height(2)).unwrap();
    machine.restore(&backup, Restore::InPlace(Overwrite::RsyncDelete));
    assert!(waits_after_start(&mut machine, &committee));
}

#[test]
fn a_test_network_can_forget_a_restore_in_place() {
    let (mut machine, committee) = overwritten_member(Overwrite::Tar, true);
    forget_journal_identity(machine.folder()).unwrap();
    assert!(!waits_after_start(&mut machine, &committee));
}
