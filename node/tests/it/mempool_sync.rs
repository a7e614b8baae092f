//! Tests mempool synchronisation. An isolated node collects more payments than fit into one message, and a
//! peer that connects later must receive and mine all of them.

use serde_json::json;
use synod_types::address::address_of;
use synod_types::genesis::{Ordering, ProofOfWork};
use synod_types::{Address, Gas, NativeTransaction};

use crate::support::{RunningNode, folder_with, follower, genesis, key, miner, signed, transfer, with_peer};

/// 4 MB in all: several pieces.
const PAYMENTS: u64 = 40;
const DATA: usize = 100_000;

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_that_connects_late_receives_all_pending_transactions() {
    let mut genesis = genesis(0x1f0f_ffff);
    let pow = ProofOfWork::of_new_network(Ordering::Pow, genesis.pow.bits);
    genesis.pow = ProofOfWork { spacing_seconds: 1, half_life_seconds: 4, ..pow };
    let shop_folder = folder_with(&genesis);
    let miner_folder = folder_with(&genesis);
    let shop = follower(shop_folder.path());
    let miner = with_peer(miner(miner_folder.path()), &shop);
    let shop = RunningNode::start(&shop).await;
    for nonce in 0..PAYMENTS {
        let gas_limit = Gas(2_000_000);
        let data = vec![0; DATA].into();
        let payment = NativeTransaction { gas_limit, data, ..transfer(nonce, Address::repeat_byte(8)) };
        assert_eq!(shop.call("synod_submit", vec![signed(&genesis, payment)]).await["outcome"], "pending");
    }

    let miner = RunningNode::start(&miner).await;
    let payer = json!(address_of(&key().public()));
    shop.until("synod_account", vec![payer], |account| account["nonce"] == PAYMENTS).await;
    miner.stop().await;
    shop.stop().await;
}
