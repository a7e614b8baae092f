//! Tests that the limits which consensus fixes fit the largest values that the chain rules allow.

use synod_ledger::testing::{extend, genesis};
use synod_ledger::{Ledger, MemoryHistory, Options};
use synod_types::codec::{BLOCK_LIMIT, encoded_length};
use synod_types::committee::{EpochRecord, FaultModel, MEMBERS_LIMIT, Member, NAME_LIMIT, RECORD_LIMIT};
use synod_types::rules::Setting;
use synod_types::{Epoch, Height, PublicKey, Transaction};

#[test]
fn no_rule_allows_a_block_above_the_decoding_limit() {
    let mut chain = Ledger::open(genesis(), MemoryHistory::default(), Options::new([1; 32])).unwrap().0;
    let block = extend(&mut chain, 1, 0).remove(0);
    let transaction_bytes: usize = block.transactions.iter().map(Transaction::encoded_length).sum();
    let overhead = encoded_length(&block) - transaction_bytes;
    let too_large = u32::try_from(BLOCK_LIMIT - overhead + 1).unwrap();
    assert!(Setting::BlockBytes(too_large).check().is_err());
    let mut genesis = genesis();
    genesis.limits.block_bytes = too_large;
    assert!(genesis.check().unwrap_err().to_string().contains("block_bytes"));
}

#[test]
fn the_largest_committee_fits_into_an_epoch_record() {
    let name = "n".repeat(NAME_LIMIT);
    let members = vec![Member::new(&name, PublicKey([1; 32])); MEMBERS_LIMIT];
    let record =
        EpochRecord { epoch: Epoch(1), ordering: name, model: FaultModel::Crash, base: Height(1), members };
    assert!(encoded_length(&record) <= RECORD_LIMIT);
}
