//! Tests that Ethereum transactions follow the same rules for fees, nonces and contracts as native
//! transactions.

use synod_ledger::execution::Proposal;
use synod_ledger::state::StateRead;
use synod_ledger::testing::{account, deploying, genesis, key, transfer};
use synod_ledger::{AppendError, Ledger, MemoryHistory, Options, Refused};
use synod_types::amount::{GWEI, SYN};
use synod_types::block::transactions_root;
use synod_types::ethereum::{EthereumKey, EthereumKind, EthereumRequest};
use synod_types::transaction::{AccessListItem, TransactionError};
use synod_types::{
    Address, B256, Block, Bytes, Gas, Genesis, Receipt, Transaction, U256, UnixMillis, VerifiedTransaction,
};

type Chain = Ledger<MemoryHistory>;

fn signer() -> EthereumKey {
    EthereumKey::from_bytes(&[0x42; 32]).unwrap()
}

fn open(ethereum_transactions: bool) -> Chain {
    let mut genesis = Genesis { ethereum_transactions, ..genesis() };
    genesis.alloc.insert(signer().address(), U256::from(10 * SYN));
    Ledger::open(genesis, MemoryHistory::default(), Options::new([1; 32])).unwrap().0
}

fn request(kind: EthereumKind, nonce: u64, to: Option<Address>) -> EthereumRequest {
    let max_tip = if kind == EthereumKind::DynamicFee { GWEI } else { 5 * GWEI };
    EthereumRequest {
        kind,
        chain_id: Some(7),
        nonce,
        max_tip,
        max_fee: 5 * GWEI,
        gas_limit: Gas(200_000),
        to,
        value: U256::from(1_000),
        data: Bytes::new(),
        access_list: Vec::new(),
        authorizations: Vec::new(),
    }
}

fn verified(chain: &Chain, request: EthereumRequest) -> VerifiedTransaction {
    Transaction::Ethereum(request.sign(&signer())).verify(&chain.rules().chain()).unwrap()
}

fn build(chain: &mut Chain, transactions: Vec<VerifiedTransaction>) -> (Block, Vec<Receipt>) {
    let count = transactions.len();
    let time = UnixMillis(chain.head().time().0 + 2_000);
    let proposal = Proposal { time, proposer: account(15), fee_recipient: account(15), transactions };
    let built = chain.build(proposal, 0);
    assert_eq!(built.block.transactions.len(), count, "{:?}", built.left_out.first());
    (built.block, built.receipts)
}

#[test]
fn payments_of_every_transaction_type_pay_the_stated_amounts_and_are_found_by_hash() {
    let mut chain = open(true);
    let kinds = [EthereumKind::Legacy, EthereumKind::AccessList, EthereumKind::DynamicFee];
    let to = Some(account(30));
    let payments: Vec<_> =
        (0..).zip(kinds).map(|(nonce, kind)| verified(&chain, request(kind, nonce, to))).collect();
    let rules = chain.rules().clone();
    let native = transfer(&rules, &key(1), 0, key(30).public(), 5);
    let hashes: Vec<_> = payments.iter().map(VerifiedTransaction::id).collect();
    let (block, receipts) = build(&mut chain, payments.into_iter().chain([native]).collect());
    // Decoding the encoded block gives the same block.
    let block = Block::from_bytes(&block.to_bytes()).unwrap();
    chain.append(&block, &()).unwrap();
    let base_fee = block.commitment.base_fee;
    let prices = [5 * GWEI, 5 * GWEI, base_fee + GWEI];
    let mut left = U256::from(10 * SYN);
    for ((receipt, hash), price) in receipts.iter().zip(&hashes).zip(prices) {
        assert_eq!((receipt.transaction, receipt.gas_used), (*hash, Gas(21_000)));
        assert_eq!(receipt.effective_fee, price);
        left -= U256::from(21_000 * price + 1_000);
        assert!(chain.reader().transaction(hash).unwrap().is_some());
    }
    let sender = chain.view().account(&signer().address());
    assert_eq!((sender.nonce, sender.balance), (3, left));
    assert_eq!(chain.view().account(&account(30)).balance, U256::from(3_005));
}

/// EIP-2930: a declared slot is paid for, and is warm when the contract reads it.
#[test]
fn a_slot_in_the_access_list_is_paid_for_and_then_warm() {
    let mut chain = open(true);
    // PUSH0, SLOAD, STOP
    let creation = EthereumRequest {
        data: deploying(&[0x5f, 0x54, 0x00]),
        value: U256::ZERO,
        ..request(EthereumKind::Legacy, 0, None)
    };
    let creation = verified(&chain, creation);
    let (block, receipts) = build(&mut chain, vec![creation]);
    chain.append(&block, &()).unwrap();
    let contract = receipts[0].created.unwrap();
    assert_eq!(contract, signer().address().create(0));
    let cold = request(EthereumKind::AccessList, 1, Some(contract));
    let access_list = vec![AccessListItem { address: contract, slots: vec![B256::ZERO] }];
    let warm = EthereumRequest { access_list, nonce: 2, ..cold.clone() };
    let calls = [cold, warm].map(|call| verified(&chain, call)).into();
    let (block, receipts) = build(&mut chain, calls);
    chain.append(&block, &()).unwrap();
    let used: Vec<u64> = receipts.iter().map(|receipt| receipt.gas_used.0).collect();
    assert_eq!(used, [21_000 + 2 + 2_100, 21_000 + 2_400 + 1_900 + 2 + 100]);
}

/// A network whose genesis does not allow Ethereum transactions refuses them, also in a proposed block.
#[test]
fn ethereum_transactions_are_rejected_if_the_genesis_does_not_allow_them() {
    let mut new = open(true);
    let mut old = open(false);
    let payment = verified(&new, request(EthereumKind::DynamicFee, 0, Some(account(30))));
    let refused = payment.transaction().clone().verify(&old.rules().chain());
    assert_eq!(refused, Err(TransactionError::NativeOnly));
    let (with_payment, _) = build(&mut new, vec![payment]);
    let (mut block, _) = build(&mut old, Vec::new());
    block.transactions = with_payment.transactions;
    block.commitment.transactions_root = transactions_root(&block.transactions);
    block.header.commitment = block.commitment.digest();
    let refused = old.append(&block, &());
    let Err(AppendError::Refused(Refused::Transaction { index: 0, error })) = refused else {
        panic!("{refused:?}")
    };
    assert_eq!(error, TransactionError::NativeOnly);
}
