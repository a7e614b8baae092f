//! Builds the most expensive parameters for each RPC method, from the parameter names in the server's method
//! table.

use serde_json::{Value, json};
use synod_node::rpc::methods::Method;
use synod_node::rpc::{Form, Parameter};
use synod_types::{Address, B256, U256};

use super::chain::{FullChain, UNLOCKED, contracts, key, signed};

impl FullChain {
    /// The parameters of calls: each value of the first one with each form of the answer, and each value of the others.
    /// A parameter that is not in `seen` also gets values of the wrong type.
    pub(super) fn requests(&self, method: &Method, seen: &mut Vec<Parameter>) -> Vec<String> {
        let texts =
            |parameter| Vec::from_iter(self.values(method.name, parameter).iter().map(Value::to_string));
        let values = Vec::from_iter(method.parameters.iter().map(texts));
        let with = |changes: &[(usize, &String)]| {
            let mut all = Vec::from_iter(values.iter().map(|values| values[0].as_str()));
            changes.iter().for_each(|(at, value)| all[*at] = value);
            format!("[{}]", all.join(","))
        };
        let mut requests = vec![with(&[])];
        for (at, parameter) in method.parameters.iter().enumerate() {
            for first in &values[0]
                [..if ["options", "trace_types"].contains(&parameter.name) { values[0].len() } else { 1 }]
            {
                requests.extend(values[at][1..].iter().map(|value| with(&[(0, first), (at, value)])));
            }
            if !seen.contains(parameter) {
                seen.push(*parameter);
                requests.extend(self.oversized_parameters().iter().map(|value| with(&[(at, value)])));
            }
        }
        requests
    }

    /// The most objects and values that a call may have, more than that, and the longest text.
    fn oversized_parameters(&self) -> [String; 4] {
        let list =
            |item: &str, most: usize| format!("[{}{item}]", format!("{item},").repeat(self.scaled(most)));
        [
            format!(r#"{{"type":{}}}"#, list(r#"{"":0}"#, 24_000)),
            format!(r#"{{"topics":[{}]}}"#, list("null", 190_000)),
            format!(r#"{{"blockStateCalls":[{{"calls":{}}}]}}"#, list("{}", 1_700_000)),
            format!(r#""0x{}""#, "00".repeat(self.scaled(2_500_000))),
        ]
    }

    fn scaled(&self, most: usize) -> usize {
        most * self.percent / 100
    }

    /// The first value is a light one that the method takes.
    fn values(&self, method: &str, parameter: &Parameter) -> Vec<Value> {
        let of_blocks = |field: &str| Vec::from_iter(self.last.iter().rev().map(|last| last[field].clone()));
        let words = |most| Vec::from_iter((0..self.scaled(most)).map(|at| B256::from(U256::from(at))));
        let addresses =
            |most| Vec::from_iter(words(most).into_iter().map(Address::from_word).chain(contracts()));
        let is_own = method.starts_with("synod");
        let calls = contracts().map(|to| json!({ "to": to }));
        let one = match (parameter.name, parameter.form) {
            (_, Form::Count { most, .. }) => json!(most),
            ("block", _) if is_own => return (1..=self.last.len()).rev().map(Value::from).collect(),
            ("block", _) => return [of_blocks("blockNumber"), vec![json!("pending")]].concat(),
            ("hash", _) if method.contains("Block") => return of_blocks("blockHash"),
            ("hash" | "id", _) => return of_blocks("hash"),
            ("address", _) if method.contains("sign") => json!(UNLOCKED),
            ("below", _) => json!(u64::MAX),
            ("implementations", _) => json!(contracts()[..3]),
            ("address" | "reward_to", _) => json!(key(0).address()),
            ("call", _) => {
                let light = json!({ "from": UNLOCKED, "to": UNLOCKED });
                let long =
                    json!({ "to": UNLOCKED, "data": format!("0x{}", "00".repeat(self.scaled(2_500_000))) });
                let listed = json!({ "accessList": [{ "address": UNLOCKED, "storageKeys": words(45_000) }] });
                return [&[light, long, listed][..], &calls].concat();
            }
            ("simulation", _) => {
                let payments = |most| json!(vec![json!({ "to": UNLOCKED }); self.scaled(most)]);
                let all = [payments(100), payments(4_700), payments(24_000)]
                    .into_iter()
                    .chain(calls.map(|call| json!([call])));
                return all.map(|calls| json!({ "blockStateCalls": [{ "calls": calls }], "returnFullTransactions": true })).collect();
            }
            ("state_overrides", _) => {
                let accounts = addresses(24_000)
                    .into_iter()
                    .map(|address| (address.to_string(), json!({ "code": "0x00" })));
                return vec![Value::Null, accounts.collect()];
            }
            ("options", _) if is_own => {
                let genesis = self.request("synod_block", json!([0]));
                json!({ "cursor": format!("0:{}", genesis["hash"].as_str().unwrap()) })
            }
            ("options", _) => {
                let tree = json!({ "tracer": "callTracer", "tracerConfig": { "withLog": true } });
                return vec![tree, json!({ "tracer": "prestateTracer" }), json!({ "enableMemory": true })];
            }
            ("filter", Form::Phrase("a filter's id")) => json!(self.filter),
            ("filter" | "detail", _) => {
                let all = [of_blocks("blockNumber"), vec![json!("pending")]].concat();
                return all
                    .iter()
                    .map(|at| json!({ "fromBlock": at, "toBlock": at, "address": addresses(990) }))
                    .collect();
            }
            ("trace_types", _) => return vec![json!(["trace", "stateDiff"]), json!(["stateDiff"])],
            ("trace_filter", _) => {
                let single_blocks =
                    of_blocks("blockNumber").into_iter().map(|at| json!({ "fromBlock": at, "toBlock": at }));
                let whole_chain = [json!({}), json!({ "toAddress": addresses(990) })];
                return single_blocks.chain(whole_chain).collect();
            }
            ("logs", _) => {
                let filter = json!({ "addresses": addresses(990) });
                return (1..=4)
                    .map(|from| json!({ "from_height": from, "limit": 10_000, "filter": filter }))
                    .collect();
            }
            ("typed_data", _) => json!({
                "types": { "A": [{ "name": "a", "type": "uint8[]" }] },
                "primaryType": "A", "domain": {}, "message": { "a": vec![1; self.scaled(60_000)] },
            }),
            ("topic", _) if is_own => return vec![json!("logs"), json!("transactions"), json!("blocks")],
            ("topic", _) => json!("logs"),
            ("transaction", _) => json!(signed(8, 0, UNLOCKED, 600_000, self.scaled(130_000))),
            ("kinds", _) => return vec![json!("all"), json!("tokens"), json!("transactions")],
            ("percentiles", _) => (0..100).collect(),
            ("blocks", _) => {
                json!({ "height": 1, "count": 1, "time": 0, "interval_ms": 1, "transactions": [], "standby": true })
            }
            ("ahead_ms", _) => json!(1),
            ("slot" | "selector" | "secret", _) => json!(B256::ZERO),
            ("full" | "epochs", _) => json!(true),
            ("indexes", _) => (0..self.scaled(190_000)).collect(),
            ("nonces", _) => return vec![(0..5_000).collect(), (0..self.scaled(190_000)).collect()],
            ("count", _) => json!("0x80"),
            ("index" | "data" | "message" | "subscription" | "template_id", _) => json!("0x00"),
            ("from_height" | "from_epoch" | "extra_nonce" | "time" | "nonce" | "timeout", _) => json!(1),
            ("cursor" | "wait_for_change_of" | "password" | "slots" | "block_overrides", _) => Value::Null,
            (name, _) => panic!("{method}: add the heaviest values of its parameter {name} here"),
        };
        vec![one]
    }
}
