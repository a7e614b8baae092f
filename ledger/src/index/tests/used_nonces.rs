//! Tests the search for the transactions that have used an account's nonces.

use synod_log::disk::SimDisk;
use synod_types::{Address, Block, Height, UnixMillis};

use super::story::{Machine, Story};
use crate::execution::Proposal;
use crate::testing::{account, genesis, key, signed, unsigned};
use crate::used_nonces::UsedNonce;
use crate::{BlockHistory, Ledger, MemoryHistory, Options, Reader};

/// Searches for the nonces of account 0 to the end. Returns the results, and the number of requests.
fn search<H: BlockHistory>(reader: &Reader<H>, nonces: &[u64], work_limit: usize) -> (Vec<UsedNonce>, usize) {
    let mut found = Vec::new();
    let mut from = None;
    for requests in 1..1_000 {
        let page = reader.used_nonces(account(0), nonces, reader.head().height(), from, work_limit).unwrap();
        found.splice(..0, page.found);
        from = page.next;
        if from.is_none() {
            return (found, requests);
        }
    }
    panic!("the search makes no progress");
}

fn sent_by(sender: Address, blocks: &[Block]) -> Vec<UsedNonce> {
    let genesis = genesis().hash();
    let mut sent = Vec::new();
    for block in blocks {
        for (transaction, index) in block.transactions.iter().zip(0..) {
            if transaction.sender() == sender {
                let nonce = transaction.body().nonce;
                let id = transaction.id(genesis);
                sent.push(UsedNonce { nonce, id, height: block.height(), index, is_authorization: false });
            }
        }
    }
    sent
}

/// Builds a chain in which each block has the given numbers of transfers from account 0, and to account 0.
fn chain_with(transfers: &[(u64, u64)]) -> Vec<Block> {
    let mut ledger = Ledger::open(genesis(), MemoryHistory::default(), Options::new([1; 32])).unwrap().0;
    let rules = ledger.rules().clone();
    let keys = [key(0), key(1)];
    let mut nonces = [0, 0];
    let mut blocks = Vec::new();
    for &(sent, received) in transfers {
        let mut transactions = Vec::new();
        for (from, count) in [sent, received].into_iter().enumerate() {
            let to = account(1 - from as u64);
            for nonce in nonces[from]..nonces[from] + count {
                transactions.push(signed(
                    &rules,
                    &keys[from],
                    unsigned(&rules, keys[from].public(), nonce, to, 1),
                ));
            }
            nonces[from] += count;
        }
        let time = UnixMillis(ledger.head().time().0 + 2_000);
        let proposal = Proposal { time, proposer: account(9), fee_recipient: account(9), transactions };
        let block = ledger.build(proposal, 0).block;
        ledger.append(&block, &()).unwrap();
        blocks.push(block);
    }
    blocks
}

#[test]
fn used_nonces_are_found_after_restarts_and_reorganisations() {
    let nonces: Vec<u64> = (0..50).collect();
    let disk = SimDisk::new(0);
    for story in [Story::new(30, None), Story::new(40, Some(12))] {
        let expected = sent_by(account(0), &story.blocks);
        let mut machine = Machine::start(&disk).unwrap();
        machine.follow(&story.blocks).unwrap();
        assert_eq!(search(&machine.ledger.reader(), &nonces, usize::MAX), (expected.clone(), 1));
        drop(machine);
        let machine = Machine::start(&disk).unwrap();
        let reader = machine.ledger.reader();
        assert_eq!(search(&reader, &nonces, 0), (expected.clone(), expected.len()));
        let scattered = search(&reader, &[29, 0, 13, 13, u64::MAX], usize::MAX).0;
        assert_eq!(scattered, [0, 13, 29].map(|nonce| expected[nonce]));
    }
}

#[test]
fn incoming_transfers_do_not_add_to_the_search() {
    let blocks = chain_with(&[&[(2, 0)][..], &[(0, 5); 100], &[(1, 0)]].concat());
    let mut machine = Machine::start(&SimDisk::new(0)).unwrap();
    machine.follow(&blocks).unwrap();
    // The limit allows for a bisection, but not for reading a fifth of the blocks.
    assert_eq!(search(&machine.ledger.reader(), &[0, 1, 2], 300), (sent_by(account(0), &blocks), 1));
}

#[test]
fn a_block_is_read_once_for_all_its_nonces() {
    let blocks = chain_with(&[(50, 0); 3]);
    let mut machine = Machine::start(&SimDisk::new(0)).unwrap();
    machine.follow(&blocks).unwrap();
    let nonces: Vec<u64> = (0..150).collect();
    assert_eq!(search(&machine.ledger.reader(), &nonces, 250), (sent_by(account(0), &blocks), 1));
}

#[test]
fn a_pruned_ledger_searches_all_its_blocks_even_without_their_states() {
    let blocks = chain_with(&[(2, 1), (0, 1), (0, 0), (1, 0)].repeat(15));
    let mut machine = Machine::start(&SimDisk::new(0)).unwrap();
    machine.follow(&blocks).unwrap();
    machine.prune(10, 40).unwrap();
    let reader = machine.ledger.reader();
    assert!(Height(0) < reader.base() && reader.base().0 + 20 < reader.state_base().0);
    let expected = sent_by(account(0), &blocks[reader.base().0 as usize..]);
    let nonces: Vec<u64> = (0..50).collect();
    for work_limit in [0, 100, usize::MAX] {
        assert_eq!(search(&reader, &nonces, work_limit).0, expected, "{work_limit}");
    }
}
