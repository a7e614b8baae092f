//! Tests the `submissions` thread with real verification threads and a real `pool.log`.
use prometheus_client::registry::Registry;
use synod_consensus_core::agreement::Agreement;
use synod_ledger::block_log::MemoryHistory;
use synod_ledger::execution::Rules;
use synod_ledger::testing::{account, genesis, key, unsigned};
use synod_ledger::{Ledger, Options};
use synod_network::{NetworkConfig, NetworkEvents, NetworkKey};
use synod_pool::PoolLimits;
use synod_test_features::async_wait::with_deadline;
use synod_types::Genesis;

use super::super::IntakeParts;
use super::*;
use crate::driver::clock::Clock;
use crate::driver::ordering::queues;

/// Starts transaction admission with four verification threads, on a node that has no peers.
async fn start_intake(genesis: &Genesis, log: PoolLog, stop: &StopHandle) -> (Intake, NetworkEvents) {
    let config = NetworkConfig {
        genesis: genesis.hash(),
        key: NetworkKey::from_bytes([1; 32]),
        listen: vec![([127, 0, 0, 1], 0).into()],
        peers: Vec::new(),
        reserved: Vec::new(),
        door: Default::default(),
        limits: Default::default(),
        testnet: true,
    };
    let (network, events) = Box::pin(synod_network::start(config, &mut Registry::default())).await.unwrap();
    let (ledger, _) = Ledger::open(genesis.clone(), MemoryHistory::default(), Options::new([1; 32])).unwrap();
    let parts = IntakeParts {
        genesis,
        threads: 4,
        limits: PoolLimits::default(),
        log,
        head: &ledger.head(),
        network: &network,
        encode: |_| Bytes::new(),
        board: queues::<Agreement>().0.demand,
        clock: Clock::start(),
        stop,
    };
    let (intake, _) = Intake::start(parts).unwrap();
    (intake, events)
}

#[tokio::test]
async fn nonces_keep_their_order_when_later_batches_are_verified_first() {
    const PAYMENTS: u64 = 1_000;
    const FORGERIES: u64 = 300;
    let genesis = genesis();
    let rules = Rules::from(&genesis);
    let sign = |sender: u64, signer: u64, nonce: u64| {
        let transfer = unsigned(&rules, key(sender).public(), nonce, account(9), 1);
        Transaction::Native(transfer.sign(genesis.hash(), &key(signer)))
    };
    let payments: Vec<_> = (0..PAYMENTS).map(|nonce| sign(0, 0, nonce)).collect();
    // Invalid signatures make the early batches much slower to verify than the later ones.
    let mut submissions = Vec::new();
    for (nonce, payment) in (0..).zip(&payments) {
        submissions.push(payment.clone());
        if nonce < FORGERIES {
            submissions.push(sign(1, 2, nonce));
        }
    }

    let folder = tempfile::tempdir().unwrap();
    let open_log = || PoolLog::open(&folder.path().join("pool.log"), genesis.hash(), false).unwrap();
    let stop = StopHandle::new();
    let (intake, _events) = start_intake(&genesis, open_log().0, &stop).await;
    // The submissions are queued directly, so that their order does not depend on the order of polling.
    let mut replies = Vec::new();
    for transaction in submissions {
        let (reply, response) = oneshot::channel();
        let submission = QueuedSubmission { transaction: Box::new(transaction), reply };
        assert!(intake.submissions.try_send(submission).is_ok());
        replies.push(response);
    }
    let mut accepted = Vec::new();
    for reply in replies {
        if let Ok(submitted) = with_deadline("a response", reply).await.unwrap() {
            accepted.push(submitted);
        }
    }

    assert_eq!(accepted.len(), payments.len());
    for (nonce, submitted) in accepted.iter().enumerate() {
        assert_eq!(submitted.waiting, Some(Waiting::Turn), "nonce {nonce}");
    }
    assert!(open_log().1.transactions == payments, "pool.log has other transactions or another order");
    stop.request();
}

#[tokio::test]
async fn only_delayed_submissions_lower_the_threshold_for_direct_sending() {
    let genesis = genesis();
    let transfer = unsigned(&Rules::from(&genesis), key(0).public(), 0, account(9), 1);
    let payment = Transaction::Native(transfer.sign(genesis.hash(), &key(0)));
    let submission =
        || QueuedSubmission { transaction: Box::new(payment.clone()), reply: oneshot::channel().0 };

    let folder = tempfile::tempdir().unwrap();
    let open_log = |name: &str| PoolLog::open(&folder.path().join(name), genesis.hash(), false).unwrap().0;
    let stop = StopHandle::new();
    let (intake, _events) = start_intake(&genesis, open_log("pool.log"), &stop).await;
    // The test steps its own copy of the thread, at a fixed time.
    let now = Instant::now();
    let mut thread = SubmissionThread {
        intake: intake.clone(),
        log: open_log("stepped.log"),
        backlogs: [now; 2].map(Backlog::new),
        pipeline: Pipeline::default(),
        is_paced: true,
        stop: stop.clone(),
    };
    let usual = intake.route.load_threshold(now);

    thread.hold([submission()]);
    thread.release_groups(now);
    assert_eq!(intake.route.load_threshold(now), usual);

    thread.hold(std::iter::repeat_with(submission).take(QUEUE));
    thread.release_groups(now);
    assert!(intake.route.load_threshold(now) < usual);
    stop.request();
}
