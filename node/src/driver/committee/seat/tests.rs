//! Tests the cases that the model omits: data directories from 0.3.0, forged signatures, lost blocks, late
//! responses and damaged files.
use std::assert_matches;
use std::fs;

use synod_consensus_core::committee::{Committee, Signer};
use synod_types::{B256, Epoch, Height, PublicKey};

use super::commands::{
    MemberMemory, RejoinError, create_journal_for_new_key, journal_fits_genesis, member_memory,
    prepare_rejoin,
};
use super::files::{NETWORK_NOTE, NEXT_NOTE, OUTDATED, SEAT_NOTE};
use super::model::{GENESIS, Machine, attestation, committee, members, other_member_keys};
use super::vote_journal::{JournalHeader, StoredJournal};
use super::{NoVote, VOTES};
use crate::identity::{self, NEXT_VALIDATOR_KEY_FILE};

fn committee_with(key: PublicKey, incarnation: u32, epoch: u64) -> Committee {
    committee(epoch, members(Some((key, incarnation))))
}

/// Creates the empty journal of incarnation 1 that release 0.3.0 wrote for a rejoin. It names no validator key.
fn rejoin_as_release_3(machine: &Machine) {
    let stored = StoredJournal::open(&machine.folder().join(VOTES), true).unwrap();
    stored.reset(JournalHeader { incarnation: 1, epoch: None }).unwrap();
}

/// A member that has voted for block 10 in epoch 2.
fn member() -> (Machine, PublicKey) {
    let mut machine = Machine::new();
    let key = machine.key().unwrap();
    machine.start(&committee_with(key, 0, 2), &[]).unwrap();
    machine.vote(&committee_with(key, 0, 2), Height(10)).unwrap();
    (machine, key)
}

fn signed(machine: &Machine, epoch: u64, height: u64) -> super::Certificate {
    let key = identity::open_validator(machine.folder(), true, None).unwrap().unwrap();
    let committee = committee_with(key.public(), 0, epoch);
    attestation(&committee, &Signer::new(&committee, key).unwrap(), Height(height))
}

fn as_of_release_3(machine: &mut Machine) {
    machine.stop();
    for note in [SEAT_NOTE, NEXT_NOTE, NETWORK_NOTE] {
        let _ = fs::remove_file(machine.folder().join(VOTES).join(note));
    }
}

#[test]
fn gen_3_an_own_signature_newer_than_the_data_directory_stops_voting_even_if_it_arrives_late() {
    for (epoch, height) in [(2, 11), (3, 1)] {
        let (mut machine, key) = member();
        machine.receive_certificates(&committee_with(key, 0, 2), &[signed(&machine, epoch, height)]).unwrap();
        assert_eq!(machine.reason_not_voting(), Some(NoVote::Outdated));
        assert_eq!(member_memory(machine.folder()).unwrap(), MemberMemory::Missing);
    }
}

#[test]
fn gen_3_replayed_or_forged_signatures_do_not_stop_a_member_from_voting() {
    let (mut machine, key) = member();
    let mut raised = signed(&machine, 2, 10);
    let mut moved = signed(&machine, 1, 11);
    let later = committee_with(key, 0, 3);
    raised.statement.height = Height(11);
    moved.statement.position.epoch = Epoch(3);
    let foreign =
        attestation(&later, &Signer::new(&later, other_member_keys()[0].clone()).unwrap(), Height(11));
    let shown = [signed(&machine, 2, 10), signed(&machine, 1, 11), foreign, raised, moved];
    machine.start(&committee_with(key, 0, 2), &shown).unwrap();
    assert_eq!(machine.journal_vote_count(), Some(1));
}

#[test]
fn a_member_that_lost_only_its_blocks_votes_again_on_reaching_its_journals_epoch() {
    let (mut machine, key) = member();
    machine.start(&committee_with(key, 0, 1), &[signed(&machine, 2, 11)]).unwrap();
    assert_eq!(machine.reason_not_voting(), Some(NoVote::Behind));
    machine.enter_epoch(&committee_with(key, 0, 2)).unwrap();
    assert_eq!(machine.journal_vote_count(), Some(1));
    machine.enter_epoch(&committee_with(key, 0, 3)).unwrap();
    assert_eq!(machine.journal_vote_count(), Some(0), "promises end with their epoch");
}

#[test]
fn a_next_key_of_release_3_works_only_beside_a_journal_from_before_its_first_epoch() {
    for (first_epoch, remembered) in [(3, Some(0)), (2, None)] {
        let (mut machine, _) = member();
        let next = machine.next_key().unwrap();
        as_of_release_3(&mut machine);
        for _restart in 0..2 {
            machine.start(&committee_with(next, 0, first_epoch), &[]).unwrap();
            assert_eq!((machine.key(), machine.journal_vote_count()), (Some(next), remembered));
        }
    }
}

#[test]
fn gen_3_a_rejoin_journal_of_release_3_is_not_used_for_an_earlier_key_or_incarnation() {
    let (mut machine, key) = member();
    let next = machine.next_key().unwrap();
    machine.lose_votes();
    rejoin_as_release_3(&machine);
    machine.start(&committee_with(key, 1, 3), &[]).unwrap();
    assert_eq!(machine.reason_not_voting(), Some(NoVote::OtherKey));
    machine.enter_epoch(&committee_with(next, 0, 4)).unwrap();
    assert_eq!(machine.reason_not_voting(), Some(NoVote::OtherIncarnation));
    machine.enter_epoch(&committee_with(next, 1, 5)).unwrap();
    assert_eq!(machine.journal_vote_count(), Some(0));
}

#[test]
fn gen_3_peer_responses_are_checked_again_when_the_epoch_of_a_rejoin_begins() {
    for (signed_in, no_vote) in [(2, None), (3, Some(NoVote::Outdated))] {
        let (mut machine, key) = member();
        machine.stop();
        rejoin_as_release_3(&machine);
        machine.start(&committee_with(key, 0, 2), &[signed(&machine, signed_in, 12)]).unwrap();
        machine.enter_epoch(&committee_with(key, 1, 3)).unwrap();
        assert_eq!(machine.reason_not_voting(), no_vote);
    }
}

#[test]
fn a_repeated_rejoin_confirms_its_moved_journal_only_while_that_is_unused() {
    let (mut machine, key) = member();
    let committee = committee_with(key, 0, 2);
    let ours = &committee.record().members[2];
    machine.lose_votes();
    machine.rejoin(ours, &committee).unwrap();
    machine.start(&committee, &[]).unwrap();
    machine.move_directory();
    machine.start(&committee, &[]).unwrap();
    assert_eq!(machine.offered_incarnation(&key), None);

    assert_eq!(machine.rejoin(ours, &committee).unwrap(), Some(1));
    assert_eq!(machine.offered_incarnation(&key), Some(1));
    let next = committee_with(key, 1, 3);
    machine.enter_epoch(&next).unwrap();
    machine.vote(&next, Height(11)).unwrap();

    // The command has fetched its committee before the change.
    machine.move_directory();
    machine.rejoin(ours, &committee).unwrap();
    assert!(machine.has_unconfirmed_copy());
    machine.confirm_move().unwrap();
    machine.start(&next, &[]).unwrap();
    assert_eq!(machine.journal_vote_count(), Some(1));
}

#[test]
fn gen_3_a_repeated_rejoin_does_not_confirm_a_copy_that_a_replacement_key_may_use() {
    let (mut machine, key) = member();
    let committee = committee_with(key, 0, 2);
    let ours = &committee.record().members[2];
    machine.lose_votes();
    machine.rejoin(ours, &committee).unwrap();
    machine.start(&committee, &[]).unwrap();
    machine.next_key().unwrap();
    machine.move_directory();
    assert_eq!(machine.rejoin(ours, &committee).unwrap(), Some(1));
    assert!(machine.has_unconfirmed_copy());

    fs::write(machine.folder().join(VOTES).join(NEXT_NOTE), "unreadable").unwrap();
    assert_eq!(machine.rejoin(ours, &committee).unwrap(), Some(1));
    assert!(machine.has_unconfirmed_copy());
}

#[test]
fn rejoin_finds_the_key_that_release_3_put_aside() {
    let (mut machine, _) = member();
    let next = machine.next_key().unwrap();
    machine.stop();
    let folder = machine.folder();
    let hidden = machine.folder().join(OUTDATED).join(NEXT_VALIDATOR_KEY_FILE);
    fs::rename(folder.join(VOTES), folder.join(OUTDATED)).unwrap();
    fs::rename(folder.join(NEXT_VALIDATOR_KEY_FILE), &hidden).unwrap();
    let refused = prepare_rejoin(folder, &members(Some((next, 0)))[2], Epoch(3), GENESIS);
    assert_matches!(refused, Err(RejoinError::NoKey(Some(found))) if found == hidden);
    assert!(!folder.join(VOTES).exists());
}

#[test]
fn gen_3_a_missing_journal_or_damaged_seat_note_prevents_voting_until_a_rejoin() {
    for is_note_whole in [true, false] {
        let (mut machine, key) = member();
        let path = machine.folder().join(VOTES).join(SEAT_NOTE);
        let mut note = fs::read(&path).unwrap();
        if is_note_whole {
            machine.lose_votes();
            fs::create_dir(path.parent().unwrap()).unwrap();
        } else {
            note.truncate(20);
        }
        fs::write(&path, note).unwrap();
        machine.start(&committee_with(key, 0, 2), &[]).unwrap();
        assert_eq!(
            (machine.reason_not_voting(), machine.offered_incarnation(&key)),
            (Some(NoVote::Missing), None)
        );
        assert_eq!(machine.rejoin(&members(Some((key, 0)))[2], &committee_with(key, 0, 2)).unwrap(), Some(1));
        assert_eq!(machine.offered_incarnation(&key), Some(1));
    }
}

#[test]
fn gen_3_a_key_copied_beside_a_followers_journal_of_release_3_does_not_vote() {
    let mut machine = Machine::new();
    let without = committee(0, members(None));
    as_of_release_3(&mut machine);
    machine.start(&without, &[]).unwrap();
    fs::write(machine.folder().join(identity::VALIDATOR_KEY_FILE), "ff".repeat(32)).unwrap();
    machine.start(&without, &[]).unwrap();
    assert_eq!(machine.reason_not_voting(), Some(NoVote::OtherKey));
}

#[test]
fn an_intact_journal_that_returns_while_the_node_runs_is_not_put_aside() {
    let (mut machine, key) = member();
    let votes = machine.folder().join(VOTES);
    let away = machine.folder().join("away");
    let committee = committee_with(key, 0, 2);
    let shown = [signed(&machine, 2, 10)];
    fs::rename(&votes, &away).unwrap();
    machine.start(&committee, &shown).unwrap();
    fs::rename(&away, &votes).unwrap();
    machine.receive_certificates(&committee, &shown).unwrap();
    machine.start(&committee, &shown).unwrap();
    assert_eq!(machine.journal_vote_count(), Some(1));
}

#[test]
fn gen_3_an_own_signature_on_a_fetched_block_stops_voting_even_in_a_later_epoch() {
    let (mut machine, key) = member();
    machine.start(&committee_with(key, 0, 2), &[]).unwrap();
    machine.fetch(Height(12));
    machine.enter_epoch(&committee_with(key, 0, 3)).unwrap();
    machine.enter_epoch(&committee_with(key, 0, 4)).unwrap();
    machine.receive_certificates(&committee_with(key, 0, 4), &[signed(&machine, 2, 11)]).unwrap();
    assert_eq!(machine.reason_not_voting(), Some(NoVote::Outdated));
}

#[test]
fn a_journal_of_release_4_names_its_genesis_after_the_first_start() {
    let (mut machine, key) = member();
    machine.stop();
    fs::remove_file(machine.folder().join(VOTES).join(NETWORK_NOTE)).unwrap();
    assert!(!journal_fits_genesis(machine.folder(), GENESIS).unwrap());

    machine.start(&committee_with(key, 0, 2), &[]).unwrap();
    assert_eq!(machine.journal_vote_count(), Some(1));
    machine.stop();
    assert!(journal_fits_genesis(machine.folder(), GENESIS).unwrap());
    assert!(!journal_fits_genesis(machine.folder(), B256::ZERO).unwrap());
}

#[test]
fn attesting_stored_blocks_in_a_new_epoch_does_not_mark_the_journal_outdated() {
    let (mut machine, key) = member();
    let committee = committee_with(key, 0, 3);
    machine.start(&committee, &[]).unwrap();
    machine.attest_stored(&committee, 2);
    machine.receive_certificates(&committee, &[signed(&machine, 3, 1), signed(&machine, 3, 2)]).unwrap();
    assert_eq!(machine.reason_not_voting(), None);
    machine.receive_certificates(&committee, &[signed(&machine, 3, 3)]).unwrap();
    assert_eq!(machine.reason_not_voting(), Some(NoVote::Outdated));
}

#[test]
fn a_damaged_genesis_note_is_written_again() {
    let (mut machine, key) = member();
    let path = machine.folder().join(VOTES).join(NETWORK_NOTE);
    let note = fs::read_to_string(&path).unwrap();
    for damaged in [String::new(), note.replacen("0101", "0103", 1)] {
        fs::write(&path, damaged).unwrap();
        machine.start(&committee_with(key, 0, 2), &[]).unwrap();
        assert_eq!(machine.journal_vote_count(), Some(1));
        assert_eq!(fs::read_to_string(&path).unwrap(), note);
    }
}

/// A member with a read-only key that has rotated in epochs 3 and 4, and voted once with each of its keys.
fn rotated_twice() -> (Machine, Vec<PublicKey>) {
    let (mut machine, key) = member();
    machine.mount_key();
    machine.start(&committee_with(key, 0, 2), &[]).unwrap();
    let mut keys = vec![key];
    for epoch in [3, 4] {
        let next = machine.next_key().unwrap();
        assert!(!keys.contains(&next));
        keys.push(next);
        machine.enter_epoch(&committee_with(next, 0, epoch)).unwrap();
        machine.vote(&committee_with(next, 0, epoch), Height(10)).unwrap();
    }
    (machine, keys)
}

#[test]
fn the_committee_selects_the_key_if_the_record_of_rotations_is_lost() {
    let (mut machine, keys) = rotated_twice();
    let pending = machine.next_key().unwrap();
    fs::remove_file(machine.folder().join("validator.json")).unwrap();
    machine.start(&committee_with(keys[2], 0, 4), &[]).unwrap();
    assert_eq!((machine.key(), machine.journal_vote_count()), (Some(keys[2]), Some(1)));
    assert_eq!(machine.next_key().unwrap(), pending);
}

#[test]
fn gen_3_a_retired_key_does_not_vote_when_its_epoch_is_fetched_again() {
    let (mut machine, keys) = rotated_twice();
    for (key, epoch, remembered) in [(keys[0], 2, None), (keys[1], 3, None), (keys[2], 4, Some(1))] {
        machine.start(&committee_with(key, 0, epoch), &[]).unwrap();
        assert_eq!((machine.key(), machine.journal_vote_count()), (Some(keys[2]), remembered));
    }
}

/// Mounted keys are not rolled back with the data directory, so an old journal meets several later keys.
#[test]
fn gen_3_a_restored_journal_does_not_pass_to_a_mounted_key_that_has_voted() {
    let (mut later, keys) = rotated_twice();
    later.next_key().unwrap();
    for (shown, no_vote) in [(vec![], None), (vec![signed(&later, 4, 10)], Some(NoVote::Outdated))] {
        let (mut restored, key) = member();
        for path in identity::KeyPaths::of_folder(later.folder()).replacements() {
            fs::copy(&path, restored.folder().join(path.file_name().unwrap())).unwrap();
        }
        restored.start(&committee_with(key, 0, 2), &shown).unwrap();
        restored.enter_epoch(&committee_with(keys[2], 0, 4)).unwrap();
        assert_eq!(restored.reason_not_voting(), no_vote);
    }
}

const OTHER_GENESIS: B256 = B256::repeat_byte(2);

/// A stopped member whose journal `synod validator rejoin` has created in epoch 0 of another network.
fn member_with_rejoin_journal_of_other_network() -> (Machine, PublicKey) {
    let mut machine = Machine::new();
    let key = machine.key().unwrap();
    machine.lose_votes();
    prepare_rejoin(machine.folder(), &members(Some((key, 0)))[2], Epoch(0), OTHER_GENESIS).unwrap();
    (machine, key)
}

#[test]
fn gen_3_an_unused_rejoin_journal_of_another_network_is_not_offered_for_any_key() {
    let (mut machine, key) = member_with_rejoin_journal_of_other_network();
    let next = machine.next_key().unwrap();
    machine.start(&committee_with(key, 0, 0), &[]).unwrap();
    assert_eq!(machine.reason_not_voting(), Some(NoVote::OtherNetwork));
    assert_eq!(machine.offered_incarnation(&key), None);
    assert_eq!(machine.offered_incarnation(&next), None);
}

#[test]
fn gen_3_a_journal_of_another_network_that_arrives_while_the_node_runs_is_not_offered() {
    let (source, _) = member_with_rejoin_journal_of_other_network();
    let (mut machine, key) = member();
    machine.lose_votes();
    machine.start(&committee_with(key, 0, 2), &[]).unwrap();
    fs::rename(source.folder().join(VOTES), machine.folder().join(VOTES)).unwrap();
    assert_eq!(machine.offered_incarnation(&key), None);

    let unchecked =
        synod_types::mutant::with("gen-3-offer-any-genesis", || machine.offered_incarnation(&key));
    assert_eq!(unchecked, Some(1), "only the genesis hash prevents the offer");
}

#[test]
fn a_running_node_offers_a_new_journal_that_differs_from_the_rejected_one_only_in_its_network() {
    let (mut machine, key) = member_with_rejoin_journal_of_other_network();
    let other_committee = Committee::new(OTHER_GENESIS, committee_with(key, 1, 1).record().clone()).unwrap();
    machine.start(&other_committee, &[]).unwrap();
    machine.start(&committee_with(key, 0, 0), &[]).unwrap();
    assert_eq!(machine.reason_not_voting(), Some(NoVote::OtherNetwork));

    assert_eq!(machine.rejoin(&members(Some((key, 0)))[2], &committee_with(key, 0, 0)).unwrap(), Some(1));
    assert_eq!(machine.offered_incarnation(&key), Some(1));
    machine.enter_epoch(&committee_with(key, 1, 1)).unwrap();
    assert_eq!(machine.journal_vote_count(), Some(0));
}

#[test]
fn gen_3_init_accepts_an_unused_journal_for_a_later_epoch_only_in_its_own_network() {
    let machine = Machine::new();
    assert!(journal_fits_genesis(machine.folder(), OTHER_GENESIS).unwrap());

    create_journal_for_new_key(machine.folder(), &machine.key().unwrap(), Epoch(3), GENESIS).unwrap();
    assert!(!journal_fits_genesis(machine.folder(), OTHER_GENESIS).unwrap());
    assert!(journal_fits_genesis(machine.folder(), GENESIS).unwrap());
}

#[test]
fn gen_3_a_copy_that_starts_without_its_key_is_not_confirmed_by_the_others() {
    let is_confirmed = || {
        let (mut machine, key) = member();
        machine.move_directory();
        fs::remove_file(machine.folder().join(identity::VALIDATOR_KEY_FILE)).unwrap();
        machine.start(&committee_with(key, 0, 2), &[]).unwrap();
        machine.hear_witnesses(&committee_with(key, 0, 2), &other_member_keys()).unwrap();
        !machine.has_unconfirmed_copy()
    };
    assert!(!is_confirmed());
    assert!(synod_types::mutant::with("gen-3-copy-without-key", is_confirmed));
}

#[test]
fn gen_3_the_members_of_an_earlier_epoch_cannot_confirm_a_copy() {
    let (mut machine, key) = member();
    machine.move_directory();
    machine.start(&committee_with(key, 0, 1), &[]).unwrap();
    machine.hear_witnesses(&committee_with(key, 0, 1), &other_member_keys()).unwrap();
    machine.enter_epoch(&committee_with(key, 0, 2)).unwrap();
    assert_eq!(machine.reason_not_voting(), Some(NoVote::Copied));
}

#[test]
fn gen_3_a_damaged_identity_makes_a_member_wait_and_a_missing_one_does_not() {
    let (mut machine, key) = member();
    let note = machine.folder().join(VOTES).join("identity.json");
    fs::write(&note, "{").unwrap();
    machine.start(&committee_with(key, 0, 2), &[]).unwrap();
    assert_eq!(machine.reason_not_voting(), Some(NoVote::Copied));
    fs::remove_file(&note).unwrap();
    machine.hear_witnesses(&committee_with(key, 0, 2), &[]).unwrap();
    assert_eq!(machine.reason_not_voting(), Some(NoVote::Copied), "only a start takes the journal as intact");
    machine.start(&committee_with(key, 0, 2), &[]).unwrap();
    assert_eq!(machine.journal_vote_count(), Some(1));
}

#[test]
fn the_only_member_votes_at_once_after_a_move_and_only_repeated_moves_are_reported() {
    let mut machine = Machine::new();
    let alone = committee(0, members(Some((machine.key().unwrap(), 0))).split_off(2));
    let mut is_reported = Vec::new();
    for has_moved in [false, true, false, false, false, true, true] {
        if has_moved {
            machine.move_directory();
        }
        machine.start(&alone, &[]).unwrap();
        assert_eq!(machine.reason_not_voting(), None);
        is_reported.push(machine.has_unstable_identity());
    }
    assert_eq!(is_reported, [false, false, false, false, false, false, true]);
}
