//! Tests the chain rule `payment_names`.

use synod_types::NativeTransaction;
use synod_types::claim::{CLAIM_GAS, Claim, NAME_USED_REASON};
use synod_types::receipt::revert_data;
use synod_vm::{Halt, Status};

use super::*;

const PAYEE: Address = Address::repeat_byte(0x77);
const CLAIM: Claim = Claim(B256::repeat_byte(9));
/// Reverts with its call data.
const ECHO: Address = Address::repeat_byte(0xc2);

fn named_network() -> Genesis {
    let mut genesis = network(Consortium { mintable: true, ..Consortium::default() });
    genesis.payment_names = true;
    genesis.fork = ForkName::Osaka;
    genesis.alloc.insert(ethereum_key(1).address(), U256::from(SYN));
    genesis
        .contracts
        .insert(ECHO, Contract { code: "365f5f37365ffd".parse().unwrap(), ..Contract::default() });
    genesis
}

/// A payment of 5 wei with the claim and the account's next nonce, after `change` has edited it.
fn named(chain: &Chain, from: u64, change: impl FnOnce(&mut NativeTransaction)) -> VerifiedTransaction {
    let nonce = chain.view().account(&account(from)).nonce;
    let mut native = running(chain.rules(), key(from).public(), nonce, Some(PAYEE), []);
    native.value = U256::from(5);
    native.access_list = CLAIM.to_access_list();
    change(&mut native);
    signed(chain.rules(), &key(from), native)
}

fn send(chain: &mut Chain, from: u64, change: impl FnOnce(&mut NativeTransaction)) -> Receipt {
    run(chain, |chain| named(chain, from, change)).unwrap()
}

fn pay(chain: &mut Chain, from: u64) -> Receipt {
    send(chain, from, |_| {})
}

fn record_nonce(chain: &Chain, sender: Address) -> u64 {
    chain.view().account(&CLAIM.name().record_address(sender)).nonce
}

fn traced_status(chain: &Chain, receipt: &Receipt) -> Status {
    let bounds = Bounds { gas: 10_000_000, memory_bytes: 1 << 20, is_time_up: &|| false };
    chain.reader().trace(&receipt.transaction, NoTracer, &bounds).unwrap().unwrap().execution.status
}

#[test]
fn a_repeated_name_uses_its_nonce_and_intrinsic_gas_and_pays_nothing() {
    let mut chain = open(named_network());
    run(&mut chain, |chain| call(chain, 1, Some(PAYEE), [])).unwrap();
    let first = send(&mut chain, 1, |native| native.gas_limit = Gas(21_000 + CLAIM_GAS.0));
    assert!(first.succeeded && !first.is_name_used());
    assert_eq!(record_nonce(&chain, account(1)), 2, "the transaction's nonce plus 1");

    let before = chain.view().account(&account(1));
    let second = pay(&mut chain, 1);
    assert!(second.is_name_used());
    assert_eq!([first.gas_used, second.gas_used], [Gas(25_300); 2]);
    let after = chain.view().account(&account(1));
    assert_eq!(after.nonce, 3);
    assert_eq!(before.balance - after.balance, U256::from(25_300 * second.effective_fee));
    assert_eq!(chain.view().account(&PAYEE).balance, U256::from(5));
    assert_eq!(record_nonce(&chain, account(1)), 2);

    assert_eq!(traced_status(&chain, &first), Status::Success);
    assert_eq!(traced_status(&chain, &second), Status::Halt(Halt::NameUsed));
    replay_on_second_node(&chain);
}

/// Receipts are part of block hashes.
#[test]
fn golden_reason_of_a_used_name() {
    assert_eq!(NAME_USED_REASON, "name_used: the sender has already paid under this payment name");
}

#[test]
fn a_name_succeeds_once_within_a_block() {
    let mut chain = open(named_network());
    let both = vec![named(&chain, 1, |_| {}), named(&chain, 1, |native| native.nonce = 1)];
    let (receipts, _) = extend(&mut chain, both);
    assert!(receipts[0].succeeded && receipts[1].is_name_used());
}

#[test]
fn a_name_is_the_first_half_of_the_claim_and_belongs_to_its_sender() {
    let mut chain = open(named_network());
    assert!(pay(&mut chain, 1).succeeded);
    assert!(pay(&mut chain, 2).succeeded);
    assert!(send(&mut chain, 1, |native| native.access_list[0].slots[0][16] ^= 1).is_name_used());
    assert!(send(&mut chain, 1, |native| native.access_list[0].slots[0][15] ^= 1).succeeded);
}

#[test]
fn a_failure_leaves_the_name_unused() {
    let mut chain = open(named_network());
    assert!(!send(&mut chain, 1, |native| native.to = Some(ECHO)).succeeded);
    assert_eq!(record_nonce(&chain, account(1)), 0);
    assert!(pay(&mut chain, 1).succeeded);
}

#[test]
fn coins_at_the_record_neither_use_nor_free_the_name() {
    let mut chain = open(named_network());
    let record = CLAIM.name().record_address(account(1));
    let fund = |native: &mut NativeTransaction| {
        native.to = Some(record);
        native.access_list.clear();
    };
    send(&mut chain, 2, fund);
    assert!(send(&mut chain, 1, |native| native.to = Some(record)).succeeded);
    send(&mut chain, 2, fund);

    assert_eq!(chain.view().account(&record).balance, U256::from(15));
    assert!(pay(&mut chain, 1).is_name_used());
}

#[test]
fn a_used_name_runs_no_code_and_creates_no_contract() {
    let mut chain = open(named_network());
    let create = |native: &mut NativeTransaction| {
        native.to = None;
        native.data = deploying(&[0]);
    };
    assert!(send(&mut chain, 1, create).created.is_some());
    let creation = send(&mut chain, 1, create);
    assert!(creation.is_name_used() && creation.created.is_none());

    assert!(send(&mut chain, 1, |native| native.to = Some(COUNTER)).is_name_used());
    assert_eq!(chain.view().slot(&COUNTER, &B256::ZERO), U256::ZERO);
    assert_eq!(chain.view().account(&account(1)).nonce, 3);
}

#[test]
fn a_used_name_still_pays_the_floor_for_its_data() {
    let mut chain = open(named_network());
    pay(&mut chain, 1);
    let receipt = send(&mut chain, 1, |native| native.data = vec![1; 1_000].into());
    assert!(receipt.is_name_used());
    assert_eq!(receipt.gas_used, Gas(21_000 + 40 * 1_000));
}

#[test]
fn a_used_name_of_an_ethereum_account_applies_no_authorization() {
    let mut chain = open(named_network());
    let mut delegate = |authority: u8| {
        let edit = |request: &mut EthereumRequest| {
            request.kind = EthereumKind::SetCode;
            request.access_list = CLAIM.to_access_list();
            request.authorizations = vec![Authorization::signed(7, COUNTER, 0, &ethereum_key(authority))];
        };
        let receipt = run(&mut chain, |chain| ethereum_transaction(chain, 1, edit)).unwrap();
        (receipt, chain.view().account(&ethereum_key(authority).address()).has_code())
    };
    let (first, is_delegated) = delegate(2);
    assert!(first.succeeded && is_delegated);
    let (second, is_delegated) = delegate(3);
    assert!(second.is_name_used() && !is_delegated);
    assert_eq!(second.gas_used, Gas(25_300 + 25_000));
}

#[test]
fn a_contract_cannot_imitate_a_used_name() {
    let mut chain = open(named_network());
    let mut revert_with = |reason: &str| {
        send(&mut chain, 1, |native| {
            native.to = Some(ECHO);
            native.data = revert_data(reason);
        })
    };
    assert_eq!(revert_with("other").output, revert_data("other"));
    assert!(!revert_with(NAME_USED_REASON).is_name_used());
}

#[test]
fn claims_count_from_the_block_after_the_amendment_and_for_good() {
    let mut chain = open(Genesis { payment_names: false, ..named_network() });
    assert!(pay(&mut chain, 1).succeeded);
    let amendment = change_transaction(&chain, 0, &change(&chain, "payment_names=true", 3));
    let beside_amendment = named(&chain, 1, |_| {});
    let (receipts, _) = extend(&mut chain, vec![amendment, beside_amendment]);
    assert!(receipts[0].succeeded && receipts[1].succeeded);
    assert_eq!(record_nonce(&chain, account(1)), 0);

    assert!(pay(&mut chain, 1).succeeded);
    assert!(!amend(&mut chain, "payment_names=false"));
    assert!(amend(&mut chain, "closed=true"));
    assert!(pay(&mut chain, 1).is_name_used());
    replay_on_second_node(&chain);
}

#[test]
fn a_committee_change_ignores_its_claim() {
    let mut chain = open(named_network());
    let mint = |chain: &mut Chain| {
        let data = change(chain, &format!("mint={}:5", account(30)), 3).to_bytes();
        send(chain, 1, |native| {
            native.to = Some(COMMITTEE_ADDRESS);
            native.value = U256::ZERO;
            native.data = data.into();
        })
    };
    assert!(mint(&mut chain).succeeded);
    assert_eq!(record_nonce(&chain, account(1)), 0);

    assert!(pay(&mut chain, 1).succeeded);
    let with_used_name = mint(&mut chain);
    assert!(with_used_name.succeeded);
    assert_eq!(traced_status(&chain, &with_used_name), Status::Success);
}

#[test]
fn a_mined_chain_enforces_claims_even_at_the_committees_address() {
    let mut chain = open(Genesis { payment_names: true, ..genesis() });
    let to_committee = |native: &mut NativeTransaction| native.to = Some(COMMITTEE_ADDRESS);
    let transactions = vec![
        named(&chain, 1, to_committee),
        named(&chain, 1, |native| {
            to_committee(native);
            native.nonce = 1;
        }),
    ];
    let time = UnixMillis(chain.head().time().0 + 2_000);
    let built = chain.build(Proposal { time, proposer: PAYEE, fee_recipient: PAYEE, transactions }, 0);
    assert!(built.receipts[0].succeeded && built.receipts[1].is_name_used());
}

#[test]
fn a_record_in_the_genesis_keeps_its_name_used() {
    let mut genesis = named_network();
    let record = Contract { nonce: 4, ..Contract::default() };
    genesis.contracts.insert(CLAIM.name().record_address(account(1)), record);
    assert!(pay(&mut open(genesis), 1).is_name_used());
}
