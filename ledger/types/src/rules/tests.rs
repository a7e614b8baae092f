use std::assert_matches;

use alloy_primitives::{Address, U256};

use super::*;
use crate::ForkName;
use crate::number::Gas;

/// Members sign this text, and blocks contain it.
#[test]
fn golden_text_of_all_amendments() {
    let account = Address::repeat_byte(0xab);
    let mut amendments: Vec<_> = Settings::of_new_network().all().into_iter().map(Amendment::Set).collect();
    amendments.extend([
        Amendment::AllowNode("audit-1".to_owned(), NodeId([7; 32])),
        Amendment::DenyNode("old".to_owned()),
        Amendment::AllowAccount(account, Role::Send),
        Amendment::AllowAccount(account, Role::Deploy),
        Amendment::DenyAccount(account),
        Amendment::Mint(account, U256::from(12)),
    ]);
    let known = Amendment::known_names();
    assert!(amendments.iter().all(|amendment| known.contains(&amendment.name())));
    let terms = Terms { ordering: "pbft".to_owned(), amendments };
    let account = "0xABaBaBaBABabABabAbAbABAbABabababaBaBABaB";
    let text = format!(
        "pbft; closed=false; senders=all; deployers=all; free=false; base_fee_floor=1000000000; \
         target_gas_per_second=50000000; fee_period_ms=2000; block_gas=100000000; block_bytes=4194304; \
         block_transactions=10000; transaction_gas=none; fork=osaka; ethereum_transactions=true; code_bytes=24576; \
         payment_names=true; \
         allow_node=audit-1:12D3KooWAHoEkEqnKzM5PXFygh2movVBCSX3k8tDsT2cneU68Gyt; deny_node=old; allow_account={account}; \
         allow_deployer={account}; deny_account={account}; mint={account}:12"
    );
    assert_eq!(terms.to_string(), text);
    assert_eq!(Terms::parse(&text), Some(terms));
}

#[test]
fn unknown_or_non_canonical_amendments_fail_to_parse() {
    for text in [
        "pbft; ",
        "pbft; colour=red",
        "pbft; fork=amsterdam",
        "pbft; block_gas=+5",
        "pbft; block_gas=05",
        "pbft; block_bytes=4294967296",
        "pbft; deny_node=a b",
        "pbft; allow_node=a:12D3KooW",
        "pbft; deny_account=0xabababababababababababababababababababab",
    ] {
        assert_eq!(Terms::parse(text), None, "{text}");
    }
}

#[test]
fn values_that_could_stop_a_committee_are_refused() {
    let amended = |changes: &[Setting]| Settings::of_new_network().amended(changes.iter().copied(), false);
    for setting in [
        Setting::BlockGas(999_999),
        Setting::BlockGas(1_000_000_001),
        Setting::TransactionGas(Some(21_000)),
        Setting::BlockBytes(16_384),
        Setting::BlockTransactions(0),
        Setting::BaseFeeFloor(0),
        Setting::BaseFeeFloor(u64::MAX),
        Setting::TargetGasPerSecond(0),
        Setting::FeePeriodMs(0),
    ] {
        assert_matches!(amended(&[setting]), Err(RuleError::OutOfBounds { .. }), "{setting}");
    }
    let above = RuleError::CapAboveBlock { cap: Gas(3_000_000), block: Gas(2_000_000) };
    assert_eq!(
        amended(&[Setting::TransactionGas(Some(3_000_000)), Setting::BlockGas(2_000_000)]),
        Err(above)
    );
    assert_eq!(amended(&[Setting::Fork(ForkName::Cancun)]), Err(RuleError::ForkGoesBack(ForkName::Osaka)));
}

#[test]
fn only_a_test_network_may_have_no_fees_and_unrestricted_senders() {
    assert!(Settings::of_new_network().amended([Setting::Free(true)], true).is_ok());
    assert_eq!(Settings::of_new_network().amended([Setting::Free(true)], false), Err(RuleError::FreeForAll));
    let free = Settings::of_new_network()
        .amended([Setting::Free(true), Setting::Senders(Who::Listed)], false)
        .unwrap();
    assert_eq!(free.amended([Setting::Senders(Who::All)], false), Err(RuleError::FreeForAll));
}

#[test]
fn the_code_limit_can_only_be_raised_and_only_to_64_kib() {
    let raised = Settings::of_new_network().amended([Setting::CodeBytes(40_000)], false).unwrap();
    let amend = |bytes| raised.amended([Setting::CodeBytes(bytes)], false);
    assert_eq!(amend(65_536).unwrap().limits.code_bytes, Some(65_536));
    assert_matches!(amend(65_537), Err(RuleError::OutOfBounds { least: 24_576, most: 65_536, .. }));
    assert_eq!(amend(39_999), Err(RuleError::CodeLimitLowered(40_000)));
    assert_eq!(amend(24_576), Err(RuleError::CodeLimitLowered(40_000)));
}

#[test]
fn payment_names_can_be_turned_on_but_not_off() {
    let old = Settings { payment_names: false, ..Settings::of_new_network() };
    let new = old.amended([Setting::PaymentNames(true)], false).unwrap();
    assert!(new.payment_names);
    assert_eq!(new.amended([Setting::PaymentNames(false)], true), Err(RuleError::PaymentNamesTurnedOff));
}

#[test]
fn each_rule_reads_the_field_that_it_writes_and_no_other() {
    let defaults = Settings::of_new_network();
    for (index, default) in defaults.all().into_iter().enumerate() {
        let mut values = ["true", "false", "listed", "cancun", "30000"].into_iter();
        let other =
            values.find_map(|value| Setting::parse(default.key(), value).filter(|other| *other != default));
        let mut expected = defaults.all();
        expected[index] = other.unwrap();

        let mut changed = defaults.clone();
        changed.set(expected[index]);
        assert_eq!(changed.all(), expected);
        assert_eq!(default.rule().range.is_some(), expected[index].number().is_some(), "{default}");
    }
}
