//! Generates token load: Ethereum accounts that hold an ERC-20 token, and signed transfers between them.

use std::time::{Duration, Instant};

use alloy_primitives::hex;
use synod_client::failure::Outcome;
use synod_types::ethereum::{EthereumKey, EthereumKind, EthereumRequest, EthereumTransaction};
use synod_types::hash::sha256;
use synod_types::{Address, B256, Bytes, Gas, Transaction, TransactionId, U256};
use synod_vm::bench::{token_data, transfer_data};

use super::connection::Connection;
use super::lane::{self, Item};
use super::network::Network;
use super::payers::{Terms, fetch_nonce, fund, pause_for_funding, random_salt, schedule_round_robin};
use super::step::TIMEOUT;

/// The RPC method used to submit the transfers.
pub(crate) const SEND: &str = "eth_sendRawTransaction";
/// The gas limits for a token transfer and for deploying the token.
const GAS: (u64, u64) = (80_000, 2_000_000);
/// Each holder's initial token balance, in the token's smallest unit. Each transfer moves one unit.
const TOKENS: u64 = 1_000_000;

/// The accounts that hold the benchmark's token.
pub(crate) struct Holders {
    keys: Vec<(EthereumKey, Address)>,
    next_nonce: Vec<u64>,
    token: Address,
}

impl Holders {
    /// Deploys a token and creates `count` accounts with coins and tokens. Returns once every node has their
    /// balances.
    pub(crate) fn funded(count: u32, terms: &Terms, network: &Network) -> Outcome<Self> {
        let salt = random_salt()?;
        let key = |number: u32| {
            EthereumKey::from_bytes(&sha256(&[b"synod/bench/holder/v1", &salt, &number.to_be_bytes()]).0)
        };
        let mut keys: Vec<_> = (0..=count)
            .filter_map(key)
            .map(|key| (key.address(), key))
            .map(|(address, key)| (key, address))
            .collect();
        fund(&keys.iter().map(|(_, address)| *address).collect::<Vec<_>>(), terms, network)?;
        let (owner, from) = keys.remove(0);
        let token = synod_vm::create_address(&from, 0);
        let gifts = keys.iter().map(|(_, holder)| (Some(token), transfer_data(*holder, TOKENS)));
        let calls = [(None, token_data(1_000))].into_iter().chain(gifts).zip(0..);
        let item = |((to, data), nonce)| Item {
            due: Duration::ZERO,
            number: 0,
            hex: id_and_hex(&sign_transaction(&owner, nonce, to, data, terms)).1,
        };
        let items: Vec<Item> = calls.map(item).collect();
        let begun = Instant::now();
        lane::submit(&mut Connection::open(&network.nodes[0])?, SEND, &items, begun, begun + TIMEOUT)?;
        for url in &network.nodes {
            let mut connection = Connection::open(url)?;
            while fetch_nonce(&mut connection, from)? < items.len() as u64 {
                pause_for_funding(begun)?;
            }
        }
        Ok(Self { next_nonce: vec![0; keys.len()], keys, token })
    }

    /// Signs and schedules `count` token transfers, as
    /// [`Payers::sign_and_schedule_transfers`](super::payers::Payers::sign_and_schedule_transfers) does for coin transfers.
    pub(crate) fn sign_and_schedule_transfers(
        &mut self,
        terms: &Terms,
        rate: u32,
        count: u32,
        lanes: usize,
    ) -> (Vec<Vec<Item>>, Vec<TransactionId>) {
        schedule_round_robin(&mut self.next_nonce, rate, count, lanes, |payer, payee, nonce| {
            id_and_hex(&sign_transaction(
                &self.keys[payer].0,
                nonce,
                Some(self.token),
                transfer_data(self.keys[payee].1, 1),
                terms,
            ))
        })
    }
}

/// Measures how many sender addresses one thread can recover per second from signed token transfers.
pub(crate) fn recoveries_per_second(terms: &Terms) -> f64 {
    const COUNT: u64 = 2_048;
    let key = EthereumKey::from_bytes(&[1; 32]).expect("a valid key");
    let sign =
        |nonce| sign_transaction(&key, nonce, Some(Address::ZERO), transfer_data(Address::ZERO, 1), terms);
    let transactions: Vec<_> = (0..COUNT).map(sign).collect();
    let begun = Instant::now();
    for transaction in &transactions {
        let sender = EthereumTransaction::from_raw(transaction.raw().clone()).map(|read| read.sender());
        assert_eq!(sender.ok(), Some(transaction.sender()), "it was just signed");
    }
    COUNT as f64 / begun.elapsed().as_secs_f64()
}

/// Signs a payment of 1 wei or, if `data` is not empty, a contract creation or token transfer.
pub(crate) fn sign_transaction(
    key: &EthereumKey,
    nonce: u64,
    to: Option<Address>,
    data: Bytes,
    terms: &Terms,
) -> EthereumTransaction {
    let (gas, value) = match to {
        Some(_) if data.is_empty() => (21_000, U256::ONE),
        Some(_) => (GAS.0, U256::ZERO),
        None => (GAS.1, U256::ZERO),
    };
    let request = EthereumRequest {
        kind: EthereumKind::DynamicFee,
        chain_id: Some(terms.chain_id),
        nonce,
        max_tip: terms.max_tip,
        max_fee: terms.max_fee,
        gas_limit: Gas(gas),
        to,
        value,
        data,
        access_list: Vec::new(),
        authorizations: Vec::new(),
    };
    request.sign(key)
}

/// Returns a transaction's id, and its hex encoding for use as the parameter of [`SEND`].
pub(crate) fn id_and_hex(signed: &EthereumTransaction) -> (TransactionId, Box<[u8]>) {
    (Transaction::Ethereum(signed.clone()).id(B256::ZERO), hex::encode(signed.raw()).into_bytes().into())
}
