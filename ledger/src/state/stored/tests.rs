//! Compares the stored tree and a partly loaded trie with a complete in-memory trie, using adversarially
//! chosen keys.
//!
//! `sto_7_cleaning` runs at a range of cache sizes. In random order, it writes new versions, keeps old ones
//! open for reading, abandons updates midway, and restarts the store. Every read must match a plain map, and
//! the store's size must stay bounded. `SYNOD_STORE_SEEDS` sets the number of seeds.

use std::collections::BTreeMap;
use std::sync::Arc;

use synod_hostile::{Decoder, alone, inputs, try_decoders};
use synod_log::disk::{Choices, SimDisk};
use synod_types::{Address, B256, U256, codec};

use super::branch::{self, Link};
use super::bucket::{self, Bucket};
use super::cache::Cache;
use super::{MANIFEST_KEY, Manifest, Version, Versions, pack};
use crate::execution::genesis_block;
use crate::index::home::Home;
use crate::state::item::{Item, Name, sort_by_tree_key};
use crate::state::{Account, Record, RecordKey};
use crate::store::memory::MemoryPages;
use crate::store::{Pages, SledPages};
use crate::testing::genesis;
use crate::trie::cold::Subtrees;
use crate::trie::piece::Prefix;
use crate::trie::{Change, Trie};

/// Accounts of which a third have keys that begin with the same ten bits.
fn addresses() -> Vec<Address> {
    let all = (0_u64..).map(|number| Address::left_padding_from(&number.to_be_bytes()));
    let ground = all.clone().skip(60).filter(|address| Name::Account(*address).key()[..2] < [0, 0x40][..]);
    all.take(60).chain(ground.take(30)).collect()
}

/// Applies the same values to the store and to a whole trie. Returns them as the trie's changes.
fn publish(versions: &Versions, whole: &mut Trie, values: BTreeMap<Address, u64>) -> Vec<Change> {
    let items = sort_by_tree_key(
        values
            .into_iter()
            .map(|(address, balance)| Item::account(address, &Account::funded(U256::from(balance)))),
    );
    publish_items(versions, whole, &items)
}

fn listed(version: &Version) -> Vec<Item> {
    version.items().map(|entry| entry.unwrap().1).collect()
}

/// Every page of a version, as it is on the disk.
fn live_pages(version: &Version) -> Vec<(Link, Vec<u8>)> {
    let mut ahead = vec![version.manifest.top];
    let mut pages = Vec::new();
    while let Some(link) = ahead.pop() {
        if link.is_branch {
            ahead.extend(version.store.load_branch(&link).unwrap());
        }
        pages.push((link, version.store.load(&link, |bytes| Some(bytes.to_vec())).unwrap()));
    }
    pages
}

#[test]
fn a_partly_loaded_trie_has_the_roots_and_proofs_of_a_complete_one() {
    let addresses = addresses();
    for seed in 0..8 {
        let mut choices = Choices::new(seed);
        let pages = Arc::new(MemoryPages::open(&SimDisk::new(0)).unwrap());
        let versions = Versions::open(pages.clone(), B256::ZERO, 2_000).unwrap();
        let mut whole = Trie::default();
        publish(&versions, &mut whole, addresses.iter().map(|address| (*address, 1)).collect());
        let mut cold = Trie::cold(whole.root());
        for round in 0..60 {
            let before = versions.newest().unwrap();
            let kept = listed(&before);
            let mut pick = || addresses[1 + choices.below(89) as usize];
            let values = (0..12).map(|at| (pick(), (round + at) % 2 * round)).collect();
            let changes = publish(&versions, &mut whole, values);
            cold.tick();
            let mut gaps = cold.gaps(&changes.iter().map(|change| change.key).collect::<Vec<_>>());
            while !gaps.is_empty() {
                gaps = cold.graft(&Subtrees::load(gaps, &*before));
            }
            cold.apply(&changes);
            if round % 3 == 0 {
                cold.evict(0, round as usize % 4 * 2_000);
            }
            let key = Name::Account(pick()).key();
            assert_eq!(
                (cold.root(), cold.prove_with_stored_nodes(&key, &*before)),
                (whole.root(), whole.prove(&key))
            );
            assert_eq!(listed(&before), kept, "a version stays while it is held");
        }
        let is_deep = |(link, _): &(Link, _)| link.prefix.length > 8;
        assert!(live_pages(&versions.newest().unwrap()).iter().any(is_deep), "there is a second level");
    }
}

/// STO-6, STO-7: busy and idle accounts, held versions, abandoned updates and restarts, with caches of every size.
#[test]
fn sto_7_cleaning_bounds_the_packs_and_loses_nothing() {
    let addresses = addresses();
    let seeds = std::env::var("SYNOD_STORE_SEEDS").map_or(12, |text| text.parse().unwrap());
    for seed in synod_hostile::seed_range(seeds) {
        let mut choices = Choices::new(seed);
        let pages = Arc::new(MemoryPages::open(&SimDisk::new(0)).unwrap());
        let open = || Versions::open(pages.clone(), B256::ZERO, (1 << (seed % 12 * 2)) - 1).unwrap();
        let mut versions = open();
        let mut whole = Trie::default();
        let mut held = Vec::new();
        let mut model: BTreeMap<_, _> = addresses.iter().map(|address| (*address, 1)).collect();
        publish(&versions, &mut whole, model.clone());
        for round in 0..120 {
            match choices.below(12) {
                0 => held.push((versions.newest().unwrap(), model.clone())),
                1 => held.truncate(choices.below(2) as usize),
                2 => (versions, held) = (open(), Vec::new()),
                3 => versions
                    .begin_update()
                    .apply(&sort_by_tree_key([(Name::Account(addresses[0]), None)]))
                    .unwrap(),
                // Whole branches are emptied, and filled again.
                4 => {
                    publish(
                        &versions,
                        &mut whole,
                        addresses[60..].iter().map(|address| (*address, 0)).collect(),
                    );
                    publish(&versions, &mut whole, model.clone());
                }
                _ => {}
            }
            let busy = if round / 30 % 2 == 0 { 89 } else { 3 };
            let count = choices.below(20);
            let mut value = || (addresses[1 + choices.below(busy) as usize], choices.below(3));
            let values: BTreeMap<_, _> = (0..count).map(|_| value()).collect();
            model.extend(&values);
            publish(&versions, &mut whole, values);
            let newest = versions.newest().unwrap();
            for (version, model) in held.iter().chain([&(newest.clone(), model.clone())]) {
                for (address, balance) in model {
                    let (name, item) = Item::account(*address, &Account::funded(U256::from(*balance)));
                    assert_eq!(version.item(&name).unwrap(), item, "seed {seed}, round {round}");
                }
            }
            let Manifest { leaves, bytes, packs, .. } = newest.manifest;
            let live: usize = live_pages(&newest).iter().map(|(_, page)| page.len()).sum();
            assert_eq!((leaves, bytes), (whole.len() as u64, live as u64), "seed {seed}");
            assert!(packs.bytes < 5 * bytes, "seed {seed}: {packs:?} for {bytes} bytes");
            let is_swept = pages.keys(b"q").unwrap()[0] == pack::key(packs.first);
            assert!(is_swept || !held.is_empty(), "seed {seed}: old packs are left over");
        }
    }
}

#[test]
fn the_page_cache_keeps_used_pages_and_never_returns_a_wrong_one() {
    let link =
        |number: u16| Link { hash: B256::right_padding_from(&number.to_be_bytes()), ..Link::default() };
    let page = |number: u16| number.to_be_bytes().repeat(34);
    let mut cache = Cache::new(40_000);
    let found = |cache: &mut Cache| {
        let has =
            |number: &u16| cache.get(&link(*number)).inspect(|it| assert_eq!(*it, page(*number))).is_some();
        (0..2_000).filter(has).count()
    };
    (0..200).chain((0..10).cycle().take(2_000)).for_each(|number| cache.put(&link(number), &page(number)));
    assert_eq!(found(&mut cache), 200);
    for number in 200..2_000 {
        cache.put(&link(number), &page(number));
        assert!(cache.get(&link(7)).is_some());
    }
    assert!((200..=400).contains(&found(&mut cache)));
    assert_eq!(cache.get(&Link { hash: link(7).hash | B256::with_last_byte(1), ..link(7) }), None);
}

#[test]
fn the_cache_distinguishes_emptied_branches_of_one_pack() {
    let emptied = |bits| Link {
        prefix: Prefix::of(&B256::repeat_byte(bits), 8),
        is_branch: true,
        pack: 9,
        hash: B256::ZERO,
    };
    let mut cache = Cache::new(40_000);
    cache.put(&emptied(1), b"links");
    assert_eq!(cache.get(&emptied(1)), Some(&b"links"[..]));
    assert_eq!(cache.get(&emptied(2)), None);
}

/// Writes a version as format 1 had it, with each page under a key of its own.
fn write_format_1(version: &Version, into: &dyn Pages) {
    let unpacked = |link: Link| Link { pack: link.pack.min(1), ..link };
    for (link, mut page) in live_pages(version) {
        if link.is_branch {
            let below: Vec<_> =
                branch::decode(link.prefix, &page).unwrap().into_iter().map(unpacked).collect();
            page = branch::encode(link.prefix, &below).split_off(below.len());
        }
        into.write(vec![(unpacked(link).unpacked_key(), Some(page))]).unwrap();
    }
    let old = Manifest {
        format: 1,
        generation: 1,
        top: unpacked(version.manifest.top),
        ..version.manifest.clone()
    };
    let bytes = codec::encode(&old).strip_suffix(&codec::encode(&old.packs)[..]).unwrap().to_vec();
    into.write(vec![(MANIFEST_KEY.to_vec(), Some(bytes))]).unwrap();
    into.flush().unwrap();
}

#[test]
fn a_store_of_format_1_is_usable_and_is_migrated_at_startup() {
    let home = tempfile::tempdir().unwrap();
    let addresses = addresses();
    let mut whole = Trie::default();
    let source =
        Versions::open(Arc::new(MemoryPages::open(&SimDisk::new(0)).unwrap()), B256::ZERO, 0).unwrap();
    publish(&source, &mut whole, addresses.iter().map(|address| (*address, 1)).collect());
    let pages = SledPages::open(&home.path().join("accounts")).unwrap();
    write_format_1(&source.newest().unwrap(), &pages);
    let mixed = Versions::open(Arc::new(pages), B256::ZERO, 0).unwrap();
    for (round, address) in (2..).zip(&addresses[..20]) {
        publish(&mixed, &mut whole, [(*address, round)].into());
    }
    let items = listed(&mixed.newest().unwrap());
    let preloaded = mixed.newest().unwrap().items_from(B256::ZERO, 10_000).unwrap();
    assert_eq!(preloaded, (items.clone(), None));
    drop(mixed);
    drop(home.path().to_owned().accounts(B256::ZERO, 0).unwrap());
    // As if that start had been killed just before its copy was in place.
    std::fs::rename(home.path().join("accounts"), home.path().join("accounts.copy")).unwrap();
    std::fs::create_dir(home.path().join("accounts.old")).unwrap();
    let copied = home.path().to_owned().accounts(B256::ZERO, 0).unwrap();
    assert_eq!((items.len(), &items), (90, &listed(&copied.newest().unwrap())));
    assert!(copied.pages().keys(b"p").unwrap().is_empty() && !copied.newest().unwrap().has_unpacked_pages());
}

/// STO-7: sled's file shrinks only at its end.
#[test]
fn sto_7_startup_compacts_a_bloated_store() {
    let home = tempfile::tempdir().unwrap();
    let folder = home.path().to_owned();
    let mut whole = Trie::default();
    let size = || std::fs::metadata(folder.join("accounts/db")).unwrap().len();
    let versions = folder.accounts(B256::ZERO, 1 << 20).unwrap();
    for number in 0..1_000_u32 {
        versions.pages().write(vec![(number.to_be_bytes().to_vec(), Some(vec![7; 16_000]))]).unwrap();
    }
    publish(&versions, &mut whole, addresses().into_iter().map(|address| (address, 1)).collect());
    let items = listed(&versions.newest().unwrap());
    let swollen = size();
    drop(versions);
    assert_eq!(listed(&folder.accounts(B256::ZERO, 1 << 20).unwrap().newest().unwrap()), items);
    assert!(size() < swollen / 2, "{} of {swollen}", size());
}

#[test]
fn sto_9_malformed_pages_are_rejected_or_round_trip_exactly() {
    alone(module_path!(), "sto_9_malformed_pages_are_rejected_or_round_trip_exactly", || {
        let pages = Arc::new(MemoryPages::open(&SimDisk::new(0)).unwrap());
        let versions = Versions::open(pages.clone(), B256::ZERO, 0).unwrap();
        publish(
            &versions,
            &mut Trie::default(),
            addresses().into_iter().take(9).map(|address| (address, 5)).collect(),
        );
        let samples = |is_branch| {
            let all = live_pages(&versions.newest().unwrap()).into_iter();
            all.filter(|(link, _)| link.pack > 0 && link.is_branch == is_branch)
                .map(|(_, page)| page)
                .collect()
        };
        let decoders = [
            Decoder::bytes("branch", samples(true), |bytes| {
                let links =
                    branch::decode(Prefix::default(), bytes).inspect(|links| _ = branch::root(links))?;
                Some(branch::encode(Prefix::default(), &links).split_off(links.len()))
            }),
            Decoder::bytes("bucket", samples(false), |bytes| {
                Some(
                    Bucket::of(Prefix::default(), &bucket::decode(Prefix::default(), bytes)?)
                        .encoded()
                        .flatten()
                        .copied()
                        .collect(),
                )
            }),
        ];
        try_decoders(&decoders, inputs(6_000));
    });
}

#[test]
fn buckets_of_large_entries_are_split_by_size_and_keep_every_entry() {
    let pages = Arc::new(MemoryPages::open(&SimDisk::new(0)).unwrap());
    let versions = Versions::open(pages, B256::ZERO, 2_000).unwrap();
    let mut choices = Choices::new(1);
    let mut whole = Trie::default();
    for _ in 0..40 {
        // A value's length varies, so a bucket can outgrow its limit without a new entry.
        let mut change = || (choices.below(200) as u8, (U256::ONE << (choices.below(3) * 127)) - U256::ONE);
        let values: BTreeMap<_, _> = (0..30).map(|_| change()).collect();
        let slots = values.into_iter().map(|(number, value)| {
            let key = RecordKey::Slot(Address::ZERO, B256::with_last_byte(number));
            Item::record(key, (!value.is_zero()).then_some(Record::Slot(value)))
        });
        // Publishing fails unless the stored tree has the root of `whole`.
        publish_items(&versions, &mut whole, &sort_by_tree_key(slots));
        let newest = versions.newest().unwrap();
        assert_eq!(listed(&newest).len(), whole.len());
        let buckets = live_pages(&newest).into_iter().filter(|(link, _)| !link.is_branch);
        assert!(buckets.map(|(_, page)| page.len()).max().unwrap() <= bucket::BUCKET_BYTES);
    }
}

/// Applies sorted changes to the store and to a whole trie. Returns them as the trie's changes.
fn publish_items(versions: &Versions, whole: &mut Trie, items: &[bucket::ItemChange]) -> Vec<Change> {
    let changes: Vec<_> = items
        .iter()
        .map(|(key, item)| Change { key: *key, value: item.as_ref().and_then(Item::value_hash) })
        .collect();
    whole.apply(&changes);
    let mut block = genesis_block(&genesis());
    let mut update = versions.begin_update();
    block.commitment.state_root = whole.root();
    block.header.commitment = block.commitment.digest();
    update.apply(items).unwrap();
    update.publish(block.header, block.commitment).unwrap();
    changes
}
