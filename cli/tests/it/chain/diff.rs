//! Tests `chain diff` on nodes that have pruned their blocks or their state.
//!
//! A real node prunes only after hundreds of blocks, so proxies present a short chain as pruned, lagging or forked.
//! `long_history` compares a node that has really pruned.

use serde_json::{Value, json};
use synod_api::types::{ErrorCode, Refusal};

use crate::support::falsifying_proxy::{Answer, Call, FalsifyingProxy};
use crate::support::net::Net;
use crate::support::ran;

const TIP: u64 = 5;

/// How a proxy presents the chain of the real node.
#[derive(Debug, Clone, Copy)]
struct Presented {
    tip: u64,
    /// The last pruned block, or 0.
    base: u64,
    /// The oldest block whose state is kept.
    state: u64,
    /// The blocks above this height have other hashes than the real ones.
    fork: u64,
}

const WHOLE: Presented = Presented { tip: TIP, base: 0, state: 0, fork: TIP };

impl Presented {
    fn pruned_up_to(base: u64) -> Self {
        Self { base, state: base, ..WHOLE }
    }

    fn hash_at(self, height: u64, real_hashes: &[Value]) -> Value {
        if height > self.fork {
            json!(format!("0x{height:064x}"))
        } else {
            real_hashes[height as usize].clone()
        }
    }

    fn respond(self, call: &Call<'_>, real_hashes: &[Value]) -> Answer {
        let mut response = call.forward()?;
        let height = response["height"].as_u64().unwrap_or_default();
        let pruned = Err(Refusal::new(ErrorCode::Pruned, "pruned"));
        match call.method {
            "synod_status" => {
                response["head"]["height"] = json!(self.tip);
                response["head"]["hash"] = self.hash_at(self.tip, real_hashes);
                response["base_height"] = json!(self.base);
                response["state_height"] = json!(self.state);
            }
            "synod_block" if (1..=self.base).contains(&height) => return pruned,
            "synod_block" if height > 0 => {
                response["hash"] = self.hash_at(height, real_hashes);
                response["header"]["parent"] = self.hash_at(height - 1, real_hashes);
            }
            "synod_account" if height < self.state => return pruned,
            "synod_account" => response["block_hash"] = self.hash_at(height, real_hashes),
            _ => {}
        }
        Ok(response)
    }
}

/// One real node behind two proxies.
struct Pair {
    net: Net,
    hashes: Vec<Value>,
    proxies: [FalsifyingProxy; 2],
}

impl Pair {
    fn new() -> Self {
        let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "1", "--no-sync"]);
        net.add_blocks(TIP);
        let hash_at = |height: u64| net.json(&["chain", "block", &height.to_string()])["hash"].clone();
        let hashes = (0..=TIP).map(hash_at).collect();
        let proxies = [0, 1].map(|_| FalsifyingProxy::in_front_of(net.rpc(0)));
        Self { net, hashes, proxies }
    }

    fn present(&self, sides: [Presented; 2]) {
        for (proxy, side) in self.proxies.iter().zip(sides) {
            let hashes = self.hashes.clone();
            proxy.respond_with(move |call| side.respond(call, &hashes));
        }
    }

    fn arguments(&self) -> [&str; 4] {
        ["chain", "diff", &self.proxies[0].url, &self.proxies[1].url]
    }

    /// The name by which the output refers to a side.
    fn name(&self, side: usize) -> &str {
        self.proxies[side].url.trim_start_matches("http://")
    }
}

#[test]
fn nodes_agree_on_the_lower_tip_whatever_they_have_pruned_below_it() {
    let pair = Pair::new();
    for tip in 0..=TIP {
        for base in 0..=tip {
            let pruned = Presented::pruned_up_to(base);
            let lagging = Presented { tip, ..WHOLE };
            for sides in [[pruned, lagging], [Presented { tip, ..pruned }, WHOLE], [WHOLE, pruned]] {
                pair.present(sides);
                let found = pair.net.json(&pair.arguments());
                let height = sides[0].tip.min(sides[1].tip);
                let common = json!({ "height": height, "hash": pair.hashes[height as usize] });
                assert_eq!((&found["agree"], &found["common"]), (&json!(true), &common), "{sides:?}");
                assert!(found["accounts_compared"].as_u64() > Some(0), "{sides:?}: {found}");
            }
        }
    }
}

#[test]
fn a_fork_is_found_down_to_the_last_pruned_block() {
    let pair = Pair::new();
    for fork in 0..TIP {
        for base in 0..=fork {
            let sides = [Presented { fork, ..WHOLE }, Presented::pruned_up_to(base)];
            pair.present(sides);
            let ended = ran(pair.net.synod(&[&pair.arguments()[..], &["--json"]].concat()));
            assert!(ended.code == 1 && ended.stderr.contains("chains_differ"), "{sides:?}: {ended:?}");
            let found: Value = serde_json::from_str(&ended.stdout).unwrap();
            assert_eq!(found["common"]["height"], fork, "{sides:?}");
        }
    }
}

#[test]
fn a_fork_among_the_pruned_blocks_is_reported_without_a_common_block() {
    let pair = Pair::new();
    for base in 3..=TIP {
        pair.present([Presented { fork: 2, ..WHOLE }, Presented::pruned_up_to(base)]);
        let error = pair.net.assert_fails_with(&pair.arguments(), &format!("block {base} or earlier"));
        assert_eq!((&error["code"], &error["exit"]), (&json!("chains_differ"), &json!(1)));
        assert!(error["message"].as_str().unwrap().contains(pair.name(1)), "{error}");
    }
}

#[test]
fn chains_without_an_overlap_are_not_reported_as_equal_or_different() {
    let pair = Pair::new();
    pair.present([Presented::pruned_up_to(3), Presented { tip: 2, ..WHOLE }]);
    let error = pair.net.error(&pair.arguments());
    assert_eq!(error["code"], "pruned");
    let message = error["message"].as_str().unwrap();
    assert!(message.contains(&format!("{} has pruned the blocks up to 3", pair.name(0))), "{error}");
    assert!(message.contains(&format!("{} ends at block 2", pair.name(1))), "{error}");
}

#[test]
fn blocks_are_compared_even_if_their_state_is_pruned() {
    let pair = Pair::new();
    pair.present([Presented { tip: 3, ..WHOLE }, Presented { state: 4, ..WHOLE }]);
    let found = pair.net.json(&pair.arguments());
    assert_eq!((&found["agree"], &found["accounts_compared"]), (&json!(true), &json!(0)));
    assert!(found["state_pruned_by"].as_str().unwrap().contains(pair.name(1)), "{found}");
    let text = ran(pair.net.synod(&pair.arguments())).stdout;
    assert!(text.contains("no accounts were compared") && text.contains("state at block 3"), "{text}");
}

#[test]
fn a_node_may_prune_during_the_comparison() {
    let pair = Pair::new();
    let hashes = pair.hashes.clone();
    let mut base = 1;
    pair.proxies[1].respond_with(move |call| {
        if call.method == "synod_block" {
            base = 4;
        }
        Presented::pruned_up_to(base).respond(call, &hashes)
    });
    assert_eq!(pair.net.json(&pair.arguments())["common"]["height"], TIP);
}

#[test]
fn a_lasting_refusal_keeps_its_code_and_names_the_node() {
    let pair = Pair::new();
    for code in [ErrorCode::Pruned, ErrorCode::Internal, ErrorCode::NotReady] {
        pair.proxies[1].respond_with(move |call| match call.method {
            "synod_account" => Err(Refusal::new(code, "no account today")),
            _ => call.forward(),
        });
        let error = pair.net.assert_fails_with(&pair.arguments(), "no account today");
        assert_eq!(error["code"], code.as_str());
        assert!(error["message"].as_str().unwrap().contains(pair.name(1)), "{error}");
    }
}
