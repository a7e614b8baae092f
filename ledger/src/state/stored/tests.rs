//! The stored tree and a trie with cold links, against a trie in memory. The keys are chosen, as an attacker would.

#![allow(clippy::unwrap_used)]

use std::collections::BTreeMap;
use std::sync::Arc;

use synod_types::{Address, B256, U256};

use super::page::{Link, Page};
use super::{Version, Versions};
use crate::disk::{Choices, SimDisk};
use crate::execution::genesis_block;
use crate::hostile::{Decoder, alone, inputs, try_decoders};
use crate::index::home::Home;
use crate::state::Account;
use crate::state::item::{Item, Name, sorted};
use crate::store::Pages;
use crate::store::memory::MemoryPages;
use crate::testing::genesis;
use crate::trie::{Change, Trie};

/// Accounts of which a third have keys that begin with the same ten bits.
fn addresses() -> Vec<Address> {
    let all = (0_u64..).map(|number| Address::left_padding_from(&number.to_be_bytes()));
    let ground = all.clone().skip(60).filter(|address| Name::Account(*address).key()[..2] < [0, 0x40][..]);
    all.take(60).chain(ground.take(30)).collect()
}

/// Applies the same values to the store and to a whole trie. Returns them as the trie's changes.
fn publish(versions: &Versions, whole: &mut Trie, values: BTreeMap<Address, u64>) -> Vec<Change> {
    let items = sorted(
        values
            .into_iter()
            .map(|(address, balance)| Item::account(address, &Account::funded(U256::from(balance)))),
    );
    let changes: Vec<_> = items
        .iter()
        .map(|(key, item)| Change { key: *key, value: item.as_ref().and_then(Item::value_hash) })
        .collect();
    whole.apply(&changes);
    let (mut block, mut update) = (genesis_block(&genesis()), versions.update());
    block.commitment.state_root = whole.root();
    block.header.commitment = block.commitment.digest();
    update.apply(&items).unwrap();
    update.publish(block.header, block.commitment).unwrap();
    changes
}

fn listed(version: &Version) -> Vec<Item> {
    version.items().map(|entry| entry.unwrap().1).collect()
}

#[test]
fn a_cold_trie_has_the_roots_and_proofs_of_a_whole_one() {
    let addresses = addresses();
    for seed in 0..8 {
        let (mut choices, pages) =
            (Choices::new(seed), Arc::new(MemoryPages::open(&SimDisk::new(0)).unwrap()));
        let (versions, mut whole) =
            (Versions::open(pages.clone(), B256::ZERO, 2_000).unwrap(), Trie::default());
        publish(&versions, &mut whole, addresses.iter().map(|address| (*address, 1)).collect());
        let mut cold = Trie::cold(whole.root());
        for round in 0..60 {
            let before = versions.newest().unwrap();
            let (kept, mut pick) = (listed(&before), || addresses[1 + choices.below(89) as usize]);
            let values = (0..12).map(|at| (pick(), (round + at) % 2 * round)).collect();
            let changes = publish(&versions, &mut whole, values);
            cold.warm(changes.iter().map(|change| &change.key), &*before);
            cold.apply(&changes);
            if round % 3 == 0 {
                cold = cold.cooled(&changes.iter().map(|change| change.key).collect::<Vec<_>>());
            }
            let key = Name::Account(pick()).key();
            assert_eq!((cold.root(), cold.prove_through(&key, &*before)), (whole.root(), whole.prove(&key)));
            assert_eq!(listed(&before), kept, "a version stays while it is held");
        }
        versions.sweep().unwrap();
        let newest = versions.newest().unwrap();
        let keys = pages.keys(b"p").unwrap();
        let stored: usize = keys.iter().map(|key| pages.page(key).unwrap().unwrap().len()).sum();
        assert_eq!(
            (newest.leaves(), newest.bytes()),
            (whole.len() as u64, stored as u64),
            "no page is left over"
        );
        assert!(keys.iter().any(|key| key[key.len() - 9] > 8), "the ground keys made a second level");
    }
}

/// STO-7: sled's file shrinks only at its end.
#[test]
fn sto_7_a_start_copies_a_swollen_store() {
    let home = tempfile::tempdir().unwrap();
    let (folder, mut whole) = (home.path().to_owned(), Trie::default());
    let size = || std::fs::metadata(folder.join("accounts/db")).unwrap().len();
    let versions = folder.accounts(B256::ZERO, 1 << 20).unwrap();
    for number in 0..1_000_u32 {
        versions.pages().write(vec![(number.to_be_bytes().to_vec(), Some(vec![7; 16_000]))]).unwrap();
    }
    publish(&versions, &mut whole, addresses().into_iter().map(|address| (address, 1)).collect());
    let (items, swollen) = (listed(&versions.newest().unwrap()), size());
    drop(versions);
    assert_eq!(listed(&folder.accounts(B256::ZERO, 1 << 20).unwrap().newest().unwrap()), items);
    assert!(size() < swollen / 2, "{} of {swollen}", size());
}

#[test]
fn sto_9_hostile_bytes_in_a_page_are_refused_or_kept_exactly() {
    alone(module_path!(), "sto_9_hostile_bytes_in_a_page_are_refused_or_kept_exactly", || {
        let pages = Arc::new(MemoryPages::open(&SimDisk::new(0)).unwrap());
        let versions = Versions::open(pages.clone(), B256::ZERO, 0).unwrap();
        publish(
            &versions,
            &mut Trie::default(),
            addresses().into_iter().take(9).map(|address| (address, 5)).collect(),
        );
        let samples = |is_branch| {
            let all = pages.keys(b"p").unwrap().into_iter().map(|key| pages.page(&key).unwrap().unwrap());
            all.filter(|bytes| again(is_branch, bytes).is_some()).collect()
        };
        fn again(is_branch: bool, bytes: &[u8]) -> Option<Vec<u8>> {
            let link = Link { is_branch, ..Link::default() };
            Page::read(&link, bytes).inspect(|page| _ = page.hash()).map(|page| page.to_bytes(link.prefix))
        }
        let decoders = [
            Decoder::bytes("branch", samples(true), |bytes| again(true, bytes)),
            Decoder::bytes("bucket", samples(false), |bytes| again(false, bytes)),
        ];
        try_decoders(&decoders, inputs(6_000));
    });
}
