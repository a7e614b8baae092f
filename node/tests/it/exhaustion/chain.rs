//! Builds a mined chain with one maximally full block of each kind: events, token transfers, calls, data and
//! transactions.

use alloy_primitives::{address, hex};
use serde_json::{Value, json};
use synod_api::client::{self, Url, http};
use synod_api::types::ApiError;
use synod_test_features::wait::poll;
use synod_types::amount::{GWEI, SYN};
use synod_types::ethereum::{EthereumKey, EthereumKind, EthereumRequest};
use synod_types::genesis::Contract;
use synod_types::{Address, Gas, Genesis, U256};

use crate::support::request_timeout;

/// The node signs for it.
pub(super) const UNLOCKED: Address = address!("f39Fd6e51aad88F6F4ce6aB8827279cffFb92266");
/// The bodies of loops that run until the gas is nearly gone.
const LOOPS: [&str; 4] = [
    // An empty event.
    "5f5fa0",
    // A token's transfer from the caller.
    "5a337fddf252ad1be2c89b69c2b068fc378daa952ba7f163c4a11628f55a4df523b3ef60205fa3",
    // A call.
    "5f5f5f5f335afa50",
    // An event of 1 KiB.
    "6104005fa0",
];

pub(super) struct FullChain {
    pub(super) url: Url,
    /// The size of blocks and requests, in percent of the largest.
    pub(super) percent: usize,
    /// The last transaction of each block, as `eth_getTransactionByHash` shows it.
    pub(super) last: Vec<Value>,
    /// The id of a filter of all events, from before the first block.
    pub(super) filter: Value,
}

pub(super) fn key(number: u8) -> EthereumKey {
    EthereumKey::from_bytes(&[number + 1; 32]).unwrap()
}

pub(super) fn contracts() -> [Address; LOOPS.len()] {
    std::array::from_fn(|at| Address::repeat_byte(0xc0 + at as u8))
}

pub(super) fn genesis(percent: usize) -> Genesis {
    let mut genesis = crate::ethereum::genesis();
    genesis.pow.bits = 0x207f_ffff;
    genesis.pow.half_life_seconds = 3_600;
    genesis.limits.block_gas.0 = genesis.limits.block_gas.0 / 100 * percent as u64;
    let owners = (0..10).map(|number| key(number).address()).chain([UNLOCKED]);
    genesis.alloc.extend(owners.map(|owner| (owner, U256::from(1_000_000 * SYN))));
    for (address, body) in contracts().into_iter().zip(LOOPS) {
        let code = hex::decode(format!("5b{body}6127105a115f57")).unwrap().into();
        genesis.contracts.insert(address, Contract { nonce: 1, code, storage: [].into() });
    }
    genesis
}

pub(super) fn signed(sender: u8, nonce: u64, to: Address, gas: u64, data_bytes: usize) -> String {
    let request = EthereumRequest {
        kind: EthereumKind::DynamicFee,
        chain_id: Some(77),
        nonce,
        max_tip: GWEI,
        max_fee: 10_000 * GWEI,
        gas_limit: Gas(gas),
        to: Some(to),
        value: U256::ONE,
        data: vec![0; data_bytes].into(),
        access_list: Vec::new(),
        authorizations: Vec::new(),
    };
    hex::encode_prefixed(request.sign(&key(sender)).raw())
}

impl FullChain {
    pub(super) fn fill(&mut self) {
        self.poll_until("synod_status", &json!([]), |status| status["ready"] == true);
        self.filter = self.request("eth_newFilter", json!([{ "fromBlock": "earliest" }]));
        let gas = genesis(self.percent).limits.block_gas.0;
        let payee = key(0).address();
        for (nonce, contract) in (0..).zip(contracts()) {
            self.mine(&[signed(0, nonce, contract, gas, 0)]);
        }
        self.mine(&Vec::from_iter(
            (0..self.percent as u64).map(|nonce| signed(1, nonce, payee, 200_000, 40_000)),
        ));
        self.mine(&Vec::from_iter(
            (0..gas / 21_000).map(|at| signed(2 + (at % 5) as u8, at / 5, payee, 21_000, 0)),
        ));
        // The pending block is full, too.
        self.request("eth_sendRawTransaction", json!([signed(7, 0, contracts()[0], gas, 0)]));
    }

    pub(super) fn request(&self, method: &str, params: Value) -> Value {
        self.try_request(method, params).unwrap_or_else(|refusal| panic!("{method}: {refusal}"))
    }

    fn try_request(&self, method: &str, params: Value) -> Result<Value, ApiError> {
        client::decode_response(
            &http::post(&self.url, &client::encode_request(1, method, params), request_timeout()).unwrap(),
        )
        .unwrap()
    }

    /// Repeats a request until its result fits.
    fn poll_until(&self, method: &str, params: &Value, fits: impl Fn(&Value) -> bool) -> Value {
        let request = || self.try_request(method, params.clone());
        let found = poll(|| request().ok().filter(&fits));
        found.unwrap_or_else(|| panic!("timed out waiting for the result of {method}: {:?}", request()))
    }

    fn mine(&mut self, transactions: &[String]) {
        let ids = Vec::from_iter(
            transactions.iter().map(|raw| self.request("eth_sendRawTransaction", json!([raw]))),
        );
        // A new recipient gets a new template.
        let recipient = Address::with_last_byte(0x80 + self.last.len() as u8);
        let height = self.last.len() + 1;
        let is_full =
            |template: &Value| template["height"] == height && template["transactions"] == ids.len();
        let template = self.poll_until("synod_template", &json!([recipient]), is_full);
        let solution = |nonce: u32| json!([template["template_id"], 0, template["min_time"], nonce]);
        assert!(
            (0..200).any(|nonce| self.request("synod_solve", solution(nonce))["outcome"] == "accepted"),
            "{template}"
        );
        self.poll_until("synod_fees", &json!([]), |fees| fees["height"] == height);
        self.last.push(self.poll_until("eth_getTransactionByHash", &json!([ids.last()]), |it| {
            it["blockNumber"].is_string()
        }));
    }
}
