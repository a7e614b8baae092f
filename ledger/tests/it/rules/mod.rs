//! Tests rule amendments and the allowlists for sending and deploying. No mempool filters the transactions
//! here, so the payloads are those that a Byzantine leader could propose.

mod payment_names;

use std::assert_matches;

use synod_ledger::account_history::{MovementKind, MovementPlace, Movements};
use synod_ledger::call_at_block::Bounds;
use synod_ledger::execution::lists::{self, Register};
use synod_ledger::execution::{LeftOut, Proposal};
use synod_ledger::state::StateRead;
use synod_ledger::testing::{account, deploying, four_members, genesis, key, running, signed, transfer};
use synod_ledger::{Ledger, MemoryHistory, Options};
use synod_types::amount::{GWEI, SYN};
use synod_types::committee::{COMMITTEE_ADDRESS, CommitteeChange, SignedChange};
use synod_types::ethereum::{Authorization, EthereumKey, EthereumKind, EthereumRequest};
use synod_types::genesis::{CREATE2_DEPLOYER, Contract, Ordering};
use synod_types::rules::{Consortium, NodeId, Role, Who};
use synod_types::{
    Address, B256, Bytes, Epoch, ForkName, Gas, Genesis, Height, Receipt, Transaction, U256, UnixMillis,
    VerifiedTransaction,
};
use synod_vm::tracer::NoTracer;

type Chain = Ledger<MemoryHistory>;

/// Adds 1 to slot 0.
const COUNTER: Address = Address::repeat_byte(0xc0);
/// Runs `CLZ`, which only Osaka has.
const NEEDS_OSAKA: Address = Address::repeat_byte(0xc1);

fn network(consortium: Consortium) -> Genesis {
    let contract = |code: &str| Contract { code: code.parse().unwrap(), ..Contract::default() };
    let contracts = [
        (COUNTER, contract("5f546001015f55")),
        (NEEDS_OSAKA, contract("5f1e")),
        (CREATE2_DEPLOYER, Contract::create2_deployer()),
    ];
    Genesis {
        ordering: Ordering::Pbft,
        ethereum_transactions: true,
        members: four_members(100),
        contracts: contracts.into(),
        consortium,
        ..genesis()
    }
}

/// Account 0 may send and deploy, and account 1 may send.
fn consortium_with_allowlists() -> Consortium {
    let accounts = [(account(0), Role::Deploy), (account(1), Role::Send)].into();
    Consortium { senders: Who::Listed, deployers: Who::Listed, accounts, ..Consortium::default() }
}

fn open(genesis: Genesis) -> Chain {
    Ledger::open(genesis, MemoryHistory::default(), Options::new([1; 32])).unwrap().0
}

/// A transaction of a native account, with its next nonce.
fn call(chain: &Chain, from: u64, to: Option<Address>, data: impl Into<Bytes>) -> VerifiedTransaction {
    let nonce = chain.view().account(&account(from)).nonce;
    let mut native = running(chain.rules(), key(from).public(), nonce, to, data);
    native.gas_limit = Gas(1_000_000);
    signed(chain.rules(), &key(from), native)
}

fn ethereum_key(number: u8) -> EthereumKey {
    EthereumKey::from_bytes(&[number; 32]).unwrap()
}

fn ethereum_transaction(
    chain: &Chain,
    number: u8,
    change: impl FnOnce(&mut EthereumRequest),
) -> VerifiedTransaction {
    let mut request = EthereumRequest {
        kind: EthereumKind::DynamicFee,
        chain_id: Some(7),
        nonce: chain.view().account(&ethereum_key(number).address()).nonce,
        max_tip: 1,
        max_fee: 5 * GWEI,
        gas_limit: Gas(200_000),
        to: Some(COUNTER),
        value: U256::ZERO,
        data: Bytes::new(),
        access_list: Vec::new(),
        authorizations: Vec::new(),
    };
    change(&mut request);
    Transaction::Ethereum(request.sign(&ethereum_key(number))).accepted_before(B256::ZERO)
}

/// A change with these amendments, approved by so many members.
fn change(chain: &Chain, amendments: &str, approvals: u64) -> SignedChange {
    let current = chain.reader().record_after(&chain.head()).unwrap();
    let ordering = format!("pbft; {amendments}");
    let members = current.members.clone();
    let mut change = SignedChange::new(CommitteeChange { epoch: current.epoch, ordering, members });
    (0..approvals)
        .for_each(|member| assert!(change.approve(&current, chain.rules().genesis, &key(100 + member))));
    change
}

fn change_transaction(chain: &Chain, from: u64, change: &SignedChange) -> VerifiedTransaction {
    call(chain, from, Some(COMMITTEE_ADDRESS), change.to_bytes())
}

fn extend(chain: &mut Chain, transactions: Vec<VerifiedTransaction>) -> (Vec<Receipt>, Vec<LeftOut>) {
    let time = UnixMillis(chain.head().time().0 + 700);
    let extended = chain
        .extend(Proposal { time, proposer: account(15), fee_recipient: account(15), transactions })
        .unwrap();
    (extended.executed.receipts.clone(), extended.left_out.into_iter().map(|(_, reason)| reason).collect())
}

/// Runs one transaction in a block of its own.
fn run(chain: &mut Chain, make: impl FnOnce(&Chain) -> VerifiedTransaction) -> Result<Receipt, LeftOut> {
    let transaction = make(chain);
    let (mut receipts, mut left_out) = extend(chain, vec![transaction]);
    receipts.pop().ok_or_else(|| left_out.remove(0))
}

fn amend(chain: &mut Chain, amendments: &str) -> bool {
    run(chain, |chain| change_transaction(chain, 0, &change(chain, amendments, 3))).unwrap().succeeded
}

/// A second node executes all blocks, with the checks of their signatures.
fn replay_on_second_node(chain: &Chain) {
    let mut follower = open(Genesis::clone(chain.genesis()));
    for height in 1..=chain.head().height().0 {
        follower.append(&chain.reader().block_at(Height(height)).unwrap().unwrap(), &()).unwrap();
    }
    assert_eq!(follower.head().hash, chain.head().hash);
}

#[test]
fn new_rules_hold_from_the_next_block_and_old_blocks_keep_theirs() {
    let mut chain = open(network(Consortium::default()));
    let before = call(&chain, 1, Some(NEEDS_OSAKA), []);
    let amendment = change_transaction(
        &chain,
        0,
        &change(&chain, "fork=osaka; block_gas=3000000; base_fee_floor=3000000000", 3),
    );
    let (receipts, _) = extend(&mut chain, vec![amendment, before.clone()]);
    assert_eq!([receipts[0].succeeded, receipts[1].succeeded], [true, false]);
    assert_eq!(chain.head().commitment.gas_limit, Gas(100_000_000));

    assert!(run(&mut chain, |chain| call(chain, 1, Some(NEEDS_OSAKA), [])).unwrap().succeeded);
    let head = chain.head();
    assert_eq!((head.commitment.gas_limit, head.commitment.base_fee), (Gas(3_000_000), 3 * GWEI));
    let four = (2..6).map(|from| call(&chain, from, Some(COUNTER), [])).collect();
    assert_matches!(extend(&mut chain, four).1[..], [LeftOut::BlockGas { .. }]);

    let bounds = Bounds { gas: 1_000_000, memory_bytes: 1 << 20, is_time_up: &|| false };
    let again = chain.reader().trace(&before.id(), NoTracer, &bounds).unwrap().unwrap();
    assert_matches!(again.execution.status, synod_vm::Status::Halt(_), "the trace uses Cancun");

    // A later change keeps the earlier values.
    assert!(amend(&mut chain, "closed=true"));
    assert_eq!(chain.next_rules().settings().fork, ForkName::Osaka);
    let since = Register::of(&chain.view()).since;
    assert_eq!((since["fork"], since["closed"], since.len()), (Height(2), Height(5), 4));
    assert_eq!(chain.reader().record_after(&chain.head()).unwrap().ordering, "pbft");
    replay_on_second_node(&chain);
}

#[test]
fn amendments_take_effect_together_or_not_at_all() {
    let mut chain = open(Genesis { testnet: false, fork: ForkName::Osaka, ..network(Consortium::default()) });
    let mint = format!("mint={}:5", account(1));
    let id = NodeId([1; 32]);
    let twice = format!("allow_node=a:{id}; allow_node=b:{id}");
    for wrong in ["block_gas=21000", "fork=cancun", "free=true", &mint, &twice] {
        assert!(!amend(&mut chain, &format!("closed=true; {wrong}")), "{wrong}");
    }
    assert!(!chain.next_rules().closed);
    assert_eq!(chain.reader().record_after(&chain.head()).unwrap().epoch, Epoch(0));
}

/// Anybody can send such a change, and older releases do not stop at it.
#[test]
fn amendments_without_a_quorum_fail_as_in_releases_that_lack_them() {
    let mut chain = open(network(Consortium::default()));
    let receipt =
        run(&mut chain, |chain| change_transaction(chain, 0, &change(chain, "closed=true", 2))).unwrap();
    let reason = String::from_utf8_lossy(&receipt.output[68..]).trim_end_matches('\0').to_owned();
    assert_eq!(reason, r#"no committee orders by "pbft; closed=true""#);
}

#[test]
fn only_listed_accounts_may_send_but_anybody_may_submit_an_approved_committee_change() {
    let mut chain = open(network(consortium_with_allowlists()));
    let pay = |from| move |chain: &Chain| call(chain, from, Some(account(9)), []);
    assert!(run(&mut chain, pay(1)).is_ok());
    assert_eq!(run(&mut chain, pay(2)), Err(LeftOut::MayNotSend));
    let denial = format!("deny_account={}", account(1));
    let listing = format!("allow_account={}", account(2));
    let by_stranger = |approvals| {
        move |chain: &Chain| {
            change_transaction(chain, 5, &change(chain, &format!("{denial}; {listing}"), approvals))
        }
    };
    assert_eq!(run(&mut chain, by_stranger.clone()(2)), Err(LeftOut::MayNotSend));

    // The lists change after the block, and a second copy of the change is no longer valid.
    let copy = change_transaction(&chain, 6, &change(&chain, "closed=true", 3));
    let block = vec![by_stranger(3)(&chain), copy, pay(1)(&chain), pay(2)(&chain)];
    let (receipts, left_out) = extend(&mut chain, block);
    assert!(receipts.len() == 2 && receipts.iter().all(|receipt| receipt.succeeded));
    assert_eq!(left_out, [LeftOut::MayNotSend, LeftOut::MayNotSend]);
    assert_eq!(run(&mut chain, pay(1)), Err(LeftOut::MayNotSend));
    assert!(run(&mut chain, pay(2)).is_ok());
    replay_on_second_node(&chain);
}

#[test]
fn the_list_of_accounts_agrees_with_a_plain_map() {
    let mut chain = open(network(consortium_with_allowlists()));
    let mut expected = consortium_with_allowlists().accounts;
    for step in 0u64..40 {
        let target = account(1 + step * step % 7);
        let role = [None, Some(Role::Send), Some(Role::Deploy)][(step * 5 / 4 % 3) as usize];
        let word =
            role.map_or(
                "deny_account",
                |role| if role == Role::Send { "allow_account" } else { "allow_deployer" },
            );
        assert!(amend(&mut chain, &format!("{word}={target}")));
        match role {
            Some(role) => expected.insert(target, role),
            None => expected.remove(&target),
        };
        let view = chain.view();
        let mut found: Vec<_> =
            lists::accounts(&view).map(|(account, listing)| (account, listing.role)).collect();
        found.sort();
        assert_eq!(
            (lists::count(&view), found),
            (expected.len() as u64, expected.clone().into_iter().collect())
        );
    }
}

#[test]
fn creation_fails_at_any_depth_unless_the_sender_may_deploy() {
    let mut chain = open(network(consortium_with_allowlists()));
    let through_deployer = |from| {
        move |chain: &Chain| {
            call(chain, from, Some(CREATE2_DEPLOYER), [&[0; 32][..], &deploying(&[0])].concat())
        }
    };
    assert_eq!(run(&mut chain, |chain| call(chain, 1, None, deploying(&[0]))), Err(LeftOut::MayNotDeploy));
    assert!(!run(&mut chain, through_deployer(1)).unwrap().succeeded);
    assert!(run(&mut chain, through_deployer(0)).unwrap().succeeded);
    assert!(run(&mut chain, |chain| call(chain, 0, None, deploying(&[0]))).unwrap().created.is_some());
}

#[test]
fn an_account_that_may_not_send_neither_delegates_nor_runs_delegated_code() {
    let owner = ethereum_key(1).address();
    let sponsor = ethereum_key(2).address();
    let mut consortium = Consortium { free: true, ..consortium_with_allowlists() };
    consortium.accounts.insert(sponsor, Role::Send);
    let mut chain = open(Genesis { fork: ForkName::Osaka, ..network(consortium) });
    let delegate = |chain: &Chain| {
        ethereum_transaction(chain, 2, |request| {
            request.kind = EthereumKind::SetCode;
            request.to = Some(owner);
            request.authorizations = vec![Authorization::signed(7, COUNTER, 0, &ethereum_key(1))];
        })
    };
    let counted = |chain: &Chain| chain.view().slot(&owner, &B256::ZERO).to::<u64>();
    assert!(run(&mut chain, delegate).unwrap().succeeded);
    assert!(chain.view().account(&owner).is_empty());

    assert!(amend(&mut chain, &format!("allow_account={owner}")));
    assert!(run(&mut chain, delegate).unwrap().succeeded);
    assert_eq!(counted(&chain), 1);

    assert!(amend(&mut chain, &format!("deny_account={owner}")));
    assert!(
        run(&mut chain, |chain| call(chain, 1, Some(owner), [])).unwrap().succeeded,
        "it can still be paid"
    );
    assert_eq!(counted(&chain), 1);
}

#[test]
fn on_a_free_network_an_empty_account_can_send_whatever_fee_it_offers() {
    let mut genesis = network(Consortium { free: true, ..Consortium::default() });
    genesis.fees.target_gas_per_second = 21_000;
    let mut chain = open(genesis);
    for _ in 0..8 {
        let transactions =
            vec![call(&chain, 50, Some(account(9)), []), ethereum_transaction(&chain, 1, |_| {})];
        let (receipts, _) = extend(&mut chain, transactions);
        assert!(
            receipts.len() == 2
                && receipts.iter().all(|receipt| receipt.succeeded && receipt.effective_fee == 0)
        );
    }
    assert_eq!((chain.head().commitment.base_fee, chain.view().system().burnt), (0, U256::ZERO));
    let too_much = |chain: &Chain| transfer(chain.rules(), &key(51), 0, key(9).public(), 1);
    assert_matches!(run(&mut chain, too_much), Err(LeftOut::Unaffordable { .. }));

    assert!(amend(&mut chain, "free=false; ethereum_transactions=false"));
    assert_matches!(
        run(&mut chain, |chain| call(chain, 50, Some(COUNTER), [])),
        Err(LeftOut::Unaffordable { .. })
    );
    assert_eq!(run(&mut chain, |chain| ethereum_transaction(chain, 1, |_| {})), Err(LeftOut::NativeOnly));
    assert_eq!(chain.head().commitment.base_fee, GWEI);
    replay_on_second_node(&chain);
}

/// Periods are counted from the genesis, so a longer period has a lower number than the last one.
#[test]
fn the_base_fee_still_moves_after_its_period_has_grown() {
    let mut chain = open(network(Consortium::default()));
    (0..30).for_each(|_| drop(extend(&mut chain, Vec::new())));
    assert!(amend(&mut chain, "fee_period_ms=4000; target_gas_per_second=1000000"));
    for _ in 0..12 {
        let failing = (1..4).map(|from| call(&chain, from, Some(NEEDS_OSAKA), [])).collect();
        extend(&mut chain, failing);
    }
    assert!(chain.head().commitment.base_fee > GWEI);
}

#[test]
fn minted_money_is_in_the_supply_and_in_the_history() {
    let mut chain = open(network(Consortium { mintable: true, ..Consortium::default() }));
    assert!(amend(&mut chain, &format!("mint={}:{}", account(30), 7 * SYN)));
    let view = chain.view();
    let minted = U256::from(7 * SYN);
    assert_eq!((view.account(&account(30)).balance, view.system().issued), (minted, minted));
    let all = Movements { transactions: true, money: true, tokens: true };
    let history = chain.reader().movements(&account(30), all, MovementPlace::end_of(Height(1)), 10).unwrap();
    let history: Vec<_> =
        history.iter().map(|movement| (movement.kind, movement.from, movement.value)).collect();
    assert_eq!(history, [(MovementKind::Minted, None, minted)]);
    assert!(!amend(&mut chain, &format!("mint={}:{}", account(30), u128::MAX)), "sums could overflow");
    replay_on_second_node(&chain);
}
