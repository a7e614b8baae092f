//! Tests the rules of new networks in blocks: EIP-7702 delegation, the calldata floor, the transaction gas
//! cap, and genesis contracts.

use synod_ledger::execution::{LeftOut, Proposal};
use synod_ledger::state::StateRead;
use synod_ledger::testing::{account, four_members, genesis, key, transfer};
use synod_ledger::{Built, Ledger, MemoryHistory, Options};
use synod_types::amount::{GWEI, SYN};
use synod_types::committee::COMMITTEE_ADDRESS;
use synod_types::ethereum::{Authorization, EthereumKey, EthereumKind, EthereumRequest};
use synod_types::genesis::{CREATE2_DEPLOYER, Contract, Ordering};
use synod_types::{
    Address, B256, Bytes, ForkName, Gas, Genesis, Transaction, U256, UnixMillis, VerifiedTransaction,
};

type Chain = Ledger<MemoryHistory>;

/// Adds 1 to slot 0.
const COUNTER: Address = Address::repeat_byte(0xc0);
/// Sends all its money to the caller, and creates an empty contract.
const SPENDER: Address = Address::repeat_byte(0xc1);

fn signer(number: u8) -> EthereumKey {
    EthereumKey::from_bytes(&[number; 32]).unwrap()
}

fn network(fork: ForkName) -> Genesis {
    let mut genesis = Genesis { ethereum_transactions: true, fork, ..genesis() };
    genesis.alloc.extend([1, 2].map(|number| (signer(number).address(), U256::from(10 * SYN))));
    let contract = |code: &str| Contract { code: code.parse().unwrap(), ..Contract::default() };
    let storage = [(B256::ZERO, B256::with_last_byte(41))].into();
    genesis.contracts = [
        (COUNTER, Contract { storage, ..contract("5f546001015f55") }),
        (SPENDER, contract("5f5f5f5f47335af15f5f5ff0")),
        (CREATE2_DEPLOYER, Contract::create2_deployer()),
    ]
    .into();
    genesis
}

fn open(genesis: Genesis) -> Chain {
    Ledger::open(genesis, MemoryHistory::default(), Options::new([1; 32])).unwrap().0
}

fn call(nonce: u64, to: Address) -> EthereumRequest {
    EthereumRequest {
        kind: EthereumKind::DynamicFee,
        chain_id: Some(7),
        nonce,
        max_tip: GWEI,
        max_fee: 5 * GWEI,
        gas_limit: Gas(200_000),
        to: Some(to),
        value: U256::ZERO,
        data: Bytes::new(),
        access_list: Vec::new(),
        authorizations: Vec::new(),
    }
}

fn authorizing(authorization: Authorization, call: EthereumRequest) -> EthereumRequest {
    EthereumRequest { kind: EthereumKind::SetCode, authorizations: vec![authorization], ..call }
}

/// The chain's own check is left out, so that the ledger's rules are what refuses.
fn signed_by(number: u8, request: EthereumRequest) -> VerifiedTransaction {
    Transaction::Ethereum(request.sign(&signer(number))).accepted_before(B256::ZERO)
}

fn extend(chain: &mut Chain, transactions: impl Into<Vec<VerifiedTransaction>>) -> Built {
    let time = UnixMillis(chain.head().time().0 + 2_000);
    let transactions = transactions.into();
    let built =
        chain.build(Proposal { time, proposer: account(15), fee_recipient: account(15), transactions }, 0);
    chain.append(&built.block, &()).unwrap();
    built
}

fn exclusion_codes(built: &Built) -> Vec<&'static str> {
    built.left_out.iter().map(|(_, reason)| reason.code()).collect()
}

#[test]
fn the_contracts_of_a_genesis_run_with_their_storage() {
    let mut chain = open(network(ForkName::Osaka));
    // The init code deploys one byte.
    let salt = [9; 32];
    let init_code = [0x60, 1, 0x5f, 0xf3];
    let deploying =
        EthereumRequest { data: [&salt[..], &init_code].concat().into(), ..call(1, CREATE2_DEPLOYER) };
    let built = extend(&mut chain, [signed_by(1, call(0, COUNTER)), signed_by(1, deploying)]);
    assert_eq!(chain.view().slot(&COUNTER, &B256::ZERO), U256::from(42));
    let created = CREATE2_DEPLOYER.create2_from_code(salt, init_code);
    assert_eq!(built.receipts[1].output[..], created[..]);
    assert!(chain.view().account(&created).has_code());
    // The hash under which Ethereum has the deployer's code.
    let hash = chain.view().account(&CREATE2_DEPLOYER).code_hash.unwrap();
    assert_eq!(hash.to_string(), "0x2fa86add0aed31f33a762c9d88e807c475bd51d0f52bd0955754b2608f7e4989");
}

#[test]
fn a_delegated_account_runs_code_when_it_is_paid_and_still_signs() {
    let mut chain = open(network(ForkName::Osaka));
    let owner = signer(2).address();
    // The recipient has no code, so only the authorization takes this to the VM.
    let sponsored = authorizing(Authorization::signed(7, COUNTER, 0, &signer(2)), call(0, account(30)));
    let built = extend(
        &mut chain,
        [signed_by(1, sponsored), signed_by(1, call(1, owner)), signed_by(2, call(1, account(30)))],
    );
    assert_eq!((exclusion_codes(&built), built.receipts[0].gas_used), (vec![], Gas(46_000 - 46_000 / 5)));
    assert_eq!((chain.view().slot(&owner, &B256::ZERO), chain.view().account(&owner).nonce), (U256::ONE, 2));

    let ending = authorizing(Authorization::signed(0, Address::ZERO, 3, &signer(2)), call(2, owner));
    let built = extend(&mut chain, [signed_by(2, ending), signed_by(1, call(2, owner))]);
    assert_eq!(built.receipts[1].gas_used, Gas(21_000));
    assert!(!chain.view().account(&owner).has_code());
    assert_eq!(chain.view().slot(&owner, &B256::ZERO), U256::ONE, "the storage stays");
}

#[test]
fn others_can_use_up_a_delegated_accounts_nonce_and_money_within_a_block() {
    let mut chain = open(network(ForkName::Osaka));
    let owner = signer(2).address();
    let draining = authorizing(Authorization::signed(7, SPENDER, 0, &signer(2)), call(0, owner));
    let own = [0, 1, 2].map(|nonce| signed_by(2, call(nonce, account(30))));
    let built = extend(&mut chain, [&[signed_by(1, draining)][..], &own].concat());
    assert_eq!(exclusion_codes(&built), ["nonce_too_low", "nonce_too_low", "insufficient_funds"]);
}

#[test]
fn a_native_account_cannot_delegate() {
    let mut genesis = network(ForkName::Osaka);
    let code = [&[0xef, 1, 0], COUNTER.as_slice()].concat().into();
    genesis.contracts.insert(account(1), Contract { code, ..Contract::default() });
    let mut chain = open(genesis);
    let payment = transfer(chain.rules(), &key(1), 0, key(30).public(), 5);
    assert_eq!(exclusion_codes(&extend(&mut chain, [payment])), ["sender_is_contract"]);
}

#[test]
fn authorizations_are_applied_also_when_they_are_sent_to_the_committees_address() {
    let members = four_members(0);
    let mut chain = open(Genesis { ordering: Ordering::Pbft, members, ..network(ForkName::Osaka) });
    let sent = authorizing(Authorization::signed(7, COUNTER, 0, &signer(2)), call(0, COMMITTEE_ADDRESS));
    extend(&mut chain, [signed_by(1, sent)]);
    assert!(chain.view().account(&signer(2).address()).has_code());
}

#[test]
fn cancun_has_none_of_osakas_rules() {
    let with_data = |nonce, gas| EthereumRequest {
        data: vec![1; 100].into(),
        gas_limit: Gas(gas),
        ..call(nonce, account(30))
    };
    let to_p256 = call(0, Address::left_padding_from(&[1, 0]));
    let delegating = authorizing(Authorization::signed(7, COUNTER, 0, &signer(3)), call(1, account(30)));
    let all = [
        signed_by(1, with_data(0, 24_999)),
        signed_by(1, with_data(0, 25_000)),
        signed_by(2, to_p256),
        signed_by(2, delegating),
    ];
    let run = |fork| {
        let built = extend(&mut open(network(fork)), all.clone());
        (built.receipts.iter().map(|receipt| receipt.gas_used.0).collect::<Vec<_>>(), exclusion_codes(&built))
    };
    assert_eq!(run(ForkName::Cancun), (vec![22_600, 21_000], vec!["nonce_too_low", "no_delegation"]));
    assert_eq!(run(ForkName::Osaka), (vec![25_000, 27_900, 46_000], vec!["gas_too_low"]));
}

#[test]
fn a_transaction_may_have_a_blocks_gas_unless_the_genesis_has_a_cap() {
    let with_gas = |gas| signed_by(1, EthereumRequest { gas_limit: Gas(gas), ..call(0, COUNTER) });
    let mut genesis = network(ForkName::Osaka);
    assert_eq!(extend(&mut open(genesis.clone()), [with_gas(genesis.limits.block_gas.0)]).receipts.len(), 1);
    let cap = Gas(1 << 24);
    genesis.limits.transaction_gas = Some(cap);
    let built = extend(&mut open(genesis), [with_gas(cap.0 + 1), with_gas(cap.0)]);
    assert_eq!(
        (&built.left_out[0].1, built.receipts.len()),
        (&LeftOut::GasAboveCap { limit: Gas(cap.0 + 1), cap }, 1)
    );
}
