//! Tests a real in-process node with miners that speak only `getwork`.

mod emulator;
mod hostile;

use std::assert_matches;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::atomic::AtomicBool;

use emulator::{Connection, Failed, GBT_REQUEST, GETWORK_REQUEST, Kind, Miner, Work};
use serde_json::{Value, json};
use synod_node::config::Config;
use synod_node::getwork::{GetworkConfig, Password};
use synod_test_features::async_wait::until;
use synod_types::address::format_address;
use synod_types::{Address, Genesis, U256};

use crate::support::{RunningNode, folder_with, follower, free_port, genesis, signed, transfer};

/// About 16,000 hashes for a block: some work, but quick even with a simple hash function.
const BITS: u32 = 0x1f03_fffc;

fn node_fee_recipient() -> Address {
    Address::repeat_byte(9)
}

fn config(folder: &Path) -> Config {
    let mut config = follower(folder);
    config.getwork = GetworkConfig {
        enabled: true,
        listen: free_port(),
        user: "miner".to_owned(),
        password: Password::new("secret"),
        reward_to: Some(node_fee_recipient()),
    };
    config
}

/// A node that does not mine itself, and serves miners.
struct Running {
    config: Config,
    genesis: Genesis,
    node: RunningNode,
    _folder: tempfile::TempDir,
}

impl Running {
    async fn start() -> Self {
        let mut genesis = genesis(BITS);
        genesis.pow.half_life_seconds = 60;
        let folder = folder_with(&genesis);
        let config = config(folder.path());
        let running = Self { node: RunningNode::start(&config).await, config, genesis, _folder: folder };
        // The node holds the first request until there is work, because minerd would wait 30 seconds after an error.
        let mut connection = running.connection("miner.rig1");
        blocking(move || assert!(connection.call("/", GETWORK_REQUEST, false).is_ok())).await;
        running
    }

    fn address(&self) -> SocketAddr {
        self.config.getwork.listen
    }

    fn connection(&self, user: &str) -> Connection {
        Connection::new(self.address(), Kind::Minerd, user, "secret")
    }

    async fn call(&self, method: &str, parameters: Vec<Value>) -> Value {
        self.node.call(method, parameters).await
    }

    async fn height(&self) -> u64 {
        self.call("synod_status", vec![]).await["head"]["height"].as_u64().unwrap()
    }

    /// Polls until the tip is that high, so that the speed of the miners does not matter.
    async fn until_height(&self, height: u64) {
        until("the height", async || self.height().await >= height).await;
    }

    async fn stop(self) {
        self.node.stop().await;
    }
}

async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    tokio::task::spawn_blocking(work).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn mined_blocks_pay_the_address_that_the_miner_gives_as_its_user_name() {
    let node = Running::start().await;
    let account = Address::repeat_byte(0x42);
    let address = node.address();
    let user = format_address(&account);
    let mined =
        blocking(move || Miner::new(address, Kind::Minerd, &user, "secret").mine_until(|found| found >= 6))
            .await;
    assert!(mined.accepted >= 6 && mined.pushed >= 1, "{mined:?}");
    // A miner learns of the tip after its own block with a short delay. Solutions from that time are stale, never
    // wrong.
    assert!(mined.rejected.iter().all(|reason| reason == "stale job"), "{mined:?}");
    node.until_height(mined.accepted).await;
    assert_eq!(
        node.height().await,
        mined.accepted,
        "every accepted solution is a block, and nothing else is"
    );
    for height in 1..=mined.accepted {
        let block = node.call("synod_block", vec![json!(height)]).await;
        assert_eq!(block["commitment"]["fee_recipient"], format_address(&account), "block {height}");
        assert_eq!(block["reward"], "5000000000000000000");
    }
    let paid = node.call("synod_account", vec![json!(format_address(&account))]).await;
    assert_eq!(
        paid["immature"],
        (U256::from(mined.accepted) * U256::from(5_000_000_000_000_000_000u64)).to_string()
    );
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn two_different_miner_programs_share_a_node_and_mine_its_transactions() {
    let node = Running::start().await;
    let to = Address::repeat_byte(0x77);
    let submitted = node.call("synod_submit", vec![signed(&node.genesis, transfer(0, to))]).await;
    assert_eq!(submitted["outcome"], "pending");

    let address = node.address();
    let miner = move |kind| Miner::new(address, kind, "miner", "secret").mine_until(|found| found >= 4);
    let (one, other) =
        tokio::join!(blocking(move || miner(Kind::Minerd)), blocking(move || miner(Kind::Opt)));
    assert!(
        one.rejected.iter().chain(&other.rejected).all(|reason| reason == "stale job"),
        "{one:?} {other:?}"
    );
    let included = node.call("synod_transaction", vec![submitted["id"].clone()]).await;
    assert_eq!(included["status"], "included", "work is renewed when transactions come");
    let block = node.call("synod_block", vec![json!(1)]).await;
    assert_eq!(block["commitment"]["fee_recipient"], format_address(&node_fee_recipient()));
    node.stop().await;
}

/// The endpoint's verdict on a solution: whether it was accepted, and the reason if not.
fn submit(connection: &mut Connection, work: &Work) -> (bool, String) {
    let reply = connection.call("/", &work.submission_request(Kind::Minerd), false).unwrap();
    assert_eq!((reply.status, &reply.json["error"], &reply.json["id"]), (200, &Value::Null, &json!(1)));
    (reply.json["result"].as_bool().unwrap(), reply.reject_reason.unwrap_or_default())
}

#[tokio::test(flavor = "multi_thread")]
async fn late_repeated_and_wrong_solutions_get_answers_that_miners_understand() {
    let node = Running::start().await;
    let mut connection = node.connection("miner");
    let (mut connection, first, second) = blocking(move || {
        let mut ask = || Work::decode(&connection.call("/", GETWORK_REQUEST, false).unwrap().json["result"]);
        let mut first = ask();
        let mut second = ask();
        let third = ask();
        assert!(first.search(&AtomicBool::new(false)) && second.search(&AtomicBool::new(false)));
        let mut unsolved = third;
        while unsolved.is_solved() {
            unsolved.data[19] += 1;
        }
        let mut invented = third;
        let mut altered = first;
        invented.data[12] ^= 1;
        altered.data[17] ^= 0x0100_0000;
        let mut judge = |work: &Work| submit(&mut connection, work);
        assert_eq!(judge(&unsolved), (false, "high hash".to_owned()));
        assert_eq!(judge(&invented), (false, "unknown job".to_owned()));
        assert_eq!(judge(&altered), (false, "altered header".to_owned()));
        assert_eq!(judge(&first), (true, String::new()));
        assert_eq!(judge(&first), (false, "duplicate".to_owned()));
        (connection, first, second)
    })
    .await;
    node.until_height(1).await;
    blocking(move || {
        assert_eq!(submit(&mut connection, &second), (false, "stale job".to_owned()));
        assert_eq!(submit(&mut connection, &first), (false, "duplicate".to_owned()), "a tip later, too");
        let garbage = "{\"method\": \"getwork\", \"params\": [ \"beef\" ], \"id\":1}\r\n";
        let garbage = connection.call("/", garbage, false).unwrap();
        assert_eq!(
            (&garbage.json["result"], garbage.reject_reason.as_deref()),
            (&json!(false), Some("no header"))
        );
    })
    .await;
    assert_eq!(node.height().await, 1);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn getblocktemplate_is_not_found_so_miners_fall_back_to_getwork() {
    let node = Running::start().await;
    let address = node.address();
    blocking(move || {
        for kind in [Kind::Minerd, Kind::Opt] {
            let mut connection = Connection::new(address, kind, "miner", "secret");
            assert_matches!(connection.call("/", GBT_REQUEST, true), Err(Failed::Answer), "{kind:?}");
            let reply = connection.post("/", GBT_REQUEST).unwrap();
            assert_eq!(reply.status, 404);
            assert_eq!(reply.json["error"]["code"].as_f64(), Some(-32601.0));
            assert_eq!(reply.json["error"]["message"], "Method not found");
            let miner = Miner::new(address, kind, "miner", "secret");
            let one = miner.first_work(&mut connection).unwrap();
            let other = connection.call("/", GETWORK_REQUEST, false).unwrap();
            assert_eq!(one.long_poll.as_deref(), Some("/long-poll"));
            let units = [&one, &other].map(|reply| Work::decode(&reply.json["result"]));
            assert_ne!(units[0].data[9..17], units[1].data[9..17], "every request gets a header of its own");
            assert_eq!(units[0].parent_hash(), units[1].parent_hash());
        }
        for (user, password) in [("miner", "wrong"), ("somebody", "secret"), ("miner", "")] {
            let mut connection = Connection::new(address, Kind::Minerd, user, password);
            assert_eq!(connection.post("/", GETWORK_REQUEST).unwrap().status, 401, "{user}:{password}");
        }
    })
    .await;
    node.stop().await;
}
