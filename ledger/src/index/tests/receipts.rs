//! Tests that the index reads back every receipt that it writes.

use std::sync::Arc;

use synod_log::disk::SimDisk;
use synod_types::{Address, B256, Gas, Log, Receipt, TransactionId};
use synod_vm::gas::LOG_BYTE;

use crate::index::files::{Files, On};
use crate::index::keys::{read_receipt, write_receipt};
use crate::index::table::{Table, TableWriter};

/// Returns a receipt that uses every field, and whose events hold as much data as `gas` pays for.
fn receipt(gas: u64) -> Receipt {
    let log = Log {
        address: Address::repeat_byte(1),
        topics: vec![B256::repeat_byte(2), B256::repeat_byte(3)],
        data: vec![4; (gas / LOG_BYTE / 10) as usize].into(),
    };
    Receipt {
        transaction: TransactionId(B256::repeat_byte(5)),
        succeeded: true,
        gas_used: Gas(gas),
        effective_fee: 6,
        created: Some(Address::repeat_byte(7)),
        output: vec![8; 9].into(),
        logs: vec![log; 10],
    }
}

fn encoded(receipt: &Receipt) -> Vec<u8> {
    let mut bytes = Vec::new();
    write_receipt(receipt, &mut bytes);
    bytes
}

fn survives_a_table(receipt: &Receipt) -> bool {
    let mut writer = TableWriter::new(On(SimDisk::new(0)).create("table").unwrap());
    writer.add(b"r", &encoded(receipt)).unwrap();
    let table = Table::open(writer.finish(0, &B256::ZERO).unwrap(), &B256::ZERO).unwrap();
    let cursor = Arc::new(table).seek(b"r").unwrap();
    read_receipt(cursor.entry().unwrap().1).as_ref() == Some(receipt)
}

#[test]
fn a_receipt_at_the_highest_gas_limit_of_a_rule_change_is_read_back() {
    let receipt = receipt(1_000_000_000);
    assert!(read_receipt(&encoded(&receipt)) == Some(receipt));
}

/// The receipt's length needs a fifth byte in the table.
#[test]
#[ignore = "long: .ci/long runs it"]
fn a_receipt_whose_length_needs_five_bytes_is_read_back() {
    assert!(survives_a_table(&receipt(LOG_BYTE << 28)));
}

#[test]
fn a_receipt_is_read_only_at_its_exact_length() {
    for receipt in [receipt(800), Receipt { succeeded: false, created: None, ..receipt(0) }] {
        assert!(survives_a_table(&receipt));
        let mut bytes = encoded(&receipt);
        assert!((0..bytes.len()).all(|length| read_receipt(&bytes[..length]).is_none()));
        bytes.push(0);
        assert_eq!(read_receipt(&bytes), None);
    }
}
