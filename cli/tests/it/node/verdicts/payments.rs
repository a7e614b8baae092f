//! Makes the payments that judge the verdicts. They bypass the wallet, whose behaviour depends on those verdicts.

use std::sync::mpsc::{RecvTimeoutError, SyncSender, sync_channel};
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use synod_api::client::{self, RequestTimeout, Url, http};
use synod_ledger::execution::Rules;
use synod_ledger::testing;
use synod_test_features::wait::poll;
use synod_types::{Bytes, SecretKey};

use crate::support::consortium::Consortium;

/// How long a payment that must not become final is watched. No event shows that it never will, and a slow machine can
/// only make this check pass.
const WATCH_TIME: Duration = Duration::from_secs(10);
/// The timeout of one request. A node with a hung disk never acknowledges a payment.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// The pause between the requests for a busy chain.
const LOAD_PAUSE: Duration = Duration::from_millis(100);

/// A funded account that has not paid yet, and the only node that it uses.
pub(super) struct Payer {
    url: Url,
    rules: Rules,
    key: SecretKey,
}

impl Payer {
    pub(super) fn new(net: &Consortium, node: usize, account: u64) -> Self {
        let genesis = synod_node::home::read_genesis(&net.folder(node)).unwrap();
        Self {
            url: Url::parse(&net.rpc(node)).unwrap(),
            rules: Rules::from(&genesis),
            key: testing::key(account),
        }
    }

    /// Makes a payment, and returns true if its outcome is the predicted one.
    pub(super) fn payment_matches_prediction(&self, becomes_final: bool) -> bool {
        let begun = Instant::now();
        let outcome = poll(|| {
            if self.pay(0) {
                return Some(true);
            }
            (!becomes_final && begun.elapsed() > WATCH_TIME).then_some(false)
        });
        outcome == Some(becomes_final)
    }

    /// Submits the payment with this nonce, which may be repeated. Returns true if the node reports it as final.
    fn pay(&self, nonce: u64) -> bool {
        let payment = testing::transfer(&self.rules, &self.key, nonce, self.key.public(), 1);
        let raw = Bytes::from(payment.transaction().to_bytes());
        let submitted = self.call("synod_submit", json!([raw]));
        let status = submitted.and_then(|submitted| self.call("synod_transaction", json!([submitted["id"]])));
        status.is_some_and(|status| status["settled"] == true)
    }

    fn call(&self, method: &str, parameters: Value) -> Option<Value> {
        let request = client::encode_request(1, method, parameters);
        let response = http::post(&self.url, &request, RequestTimeout::of(REQUEST_TIMEOUT)).ok()?;
        client::decode_response(&response).unwrap().ok()
    }
}

/// A thread that makes one payment after another, until this handle is dropped.
pub(super) struct Load {
    _running: SyncSender<()>,
}

impl Load {
    /// Returns once the first payment is final.
    pub(super) fn start(payer: Payer) -> Self {
        assert!(payer.payment_matches_prediction(true), "the first payment of the load did not become final");
        let (running, stopped) = sync_channel(0);
        std::thread::spawn(move || {
            let mut nonce = 1;
            while stopped.recv_timeout(LOAD_PAUSE) == Err(RecvTimeoutError::Timeout) {
                if payer.pay(nonce) {
                    nonce += 1;
                }
            }
        });
        Self { _running: running }
    }
}
