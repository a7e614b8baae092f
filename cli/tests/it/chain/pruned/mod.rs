//! Tests the commands that compare nodes, on nodes that have pruned their blocks or their state.
//!
//! A real node prunes only after hundreds of blocks, so proxies present a short chain as pruned, lagging or forked.
//! `long_history` compares a node that has really pruned.

mod audit;
mod diff;

use serde_json::{Value, json};
use synod_api::types::{ApiError, ErrorCode};

use crate::support::falsifying_proxy::{Answer, Call, FalsifyingProxy};
use crate::support::net::Net;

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
        let pruned = Err(ApiError::new(ErrorCode::Pruned, "pruned"));
        match call.method {
            "synod_status" => {
                response["head"]["height"] = json!(self.tip);
                response["head"]["hash"] = self.hash_at(self.tip, real_hashes);
                response["settled_height"] = json!(self.tip);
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
            "synod_certificate" if height < self.base => return pruned,
            _ => {}
        }
        Ok(response)
    }
}

/// One real node behind `N` proxies, which a `chain` command compares.
struct Compared<const N: usize> {
    command: &'static str,
    net: Net,
    hashes: Vec<Value>,
    proxies: [FalsifyingProxy; N],
}

impl<const N: usize> Compared<N> {
    fn new(command: &'static str) -> Self {
        let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "1", "--no-sync"]);
        net.add_blocks(TIP);
        net.until("the last certificate", || net.json(&["chain", "status"])["settled_height"] == TIP);
        let hash_at = |height: u64| net.json(&["chain", "block", &height.to_string()])["hash"].clone();
        let hashes = (0..=TIP).map(hash_at).collect();
        let proxies = std::array::from_fn(|_| FalsifyingProxy::in_front_of(net.rpc(0)));
        Self { command, net, hashes, proxies }
    }

    fn present(&self, sides: [Presented; N]) {
        for (proxy, side) in self.proxies.iter().zip(sides) {
            let hashes = self.hashes.clone();
            proxy.respond_with(move |call| side.respond(call, &hashes));
        }
    }

    /// Makes a side prune more blocks than its first status has reported.
    fn prune_after_the_first_status(&self, side: usize) {
        let hashes = self.hashes.clone();
        let mut base = 1;
        self.proxies[side].respond_with(move |call| {
            if call.method == "synod_block" {
                base = 4;
            }
            Presented::pruned_up_to(base).respond(call, &hashes)
        });
    }

    fn arguments(&self) -> Vec<&str> {
        let urls = self.proxies.iter().map(|proxy| proxy.url.as_str());
        ["chain", self.command].into_iter().chain(urls).collect()
    }

    /// The name by which the output refers to a side.
    fn name(&self, side: usize) -> &str {
        &self.proxies[side].url
    }
}
