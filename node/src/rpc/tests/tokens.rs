//! Tests a server that requires access tokens.

use std::net::SocketAddr;
use std::sync::Arc;

use hyper::header::{AUTHORIZATION, HeaderMap};
use serde_json::json;
use synod_api::types::ErrorCode;
use synod_test_features::wait::DEADLINE;

use super::client::{Http, Reply, Socket, refusal, request};
use super::mock::Mock;
use super::serve_with;
use crate::rpc::limits::{Rate, TrustedProxies};
use crate::rpc::tokens::{DefaultTokensFile, Pass, Tokens, TokensFile};
use crate::rpc::{RpcConfig, RpcServer};

struct Guarded {
    _server: RpcServer,
    address: SocketAddr,
    folder: tempfile::TempDir,
    file: TokensFile,
}

impl Guarded {
    /// A server whose file does not exist yet.
    async fn new(change: impl FnOnce(&mut RpcConfig)) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let (_server, _, address) = serve_with(Mock::new(), |config| {
            config.tokens = Some(Arc::new(Tokens::new(folder.path().join("tokens"))));
            change(config);
        })
        .await;
        Self { _server, address, folder, file: TokensFile::default() }
    }

    fn save(&self) {
        synod_files::write::replace(&self.folder.path().join("tokens"), self.file.text().as_bytes()).unwrap();
    }

    /// Adds a caller, and returns its headers.
    fn add(&mut self, name: &str) -> String {
        let token = self.file.add(name).unwrap();
        self.save();
        format!("Host: localhost\r\nAuthorization: Bearer {}\r\n", *token)
    }

    async fn call(&self, headers: &str) -> Reply {
        call(&mut Http::connect(self.address).await, headers, "synod_fees").await
    }

    async fn socket(&self, headers: &str) -> Option<Socket> {
        Socket::upgrade_with(Http::connect(self.address).await, headers).await
    }
}

async fn call(http: &mut Http, headers: &str, method: &str) -> Reply {
    http.post_with(headers, request(method, json!([])).to_string().as_bytes()).await.unwrap()
}

#[tokio::test]
async fn a_missing_or_empty_file_admits_nobody_and_hosts_and_origins_are_still_checked() {
    let mut node = Guarded::new(|config| config.cors = vec!["https://app.example".to_owned()]).await;
    let refused = node.call("Host: localhost\r\n").await;
    assert_eq!((refused.status, refusal(&refused.json()).code), (401, ErrorCode::Unauthorized));
    let alice = node.add("alice");
    assert_eq!(node.call(&alice).await.status, 200);
    assert_eq!(node.call(&alice.replace("_token_", "_token_0")).await.body, refused.body);
    assert_eq!(node.call(&alice.replace("localhost", "other.example")).await.status, 403);
    assert_eq!(node.call(&format!("{alice}Origin: https://other.example\r\n")).await.status, 403);

    // Browsers send no token with a preflight.
    let mut http = Http::connect(node.address).await;
    http.send(b"OPTIONS / HTTP/1.1\r\nHost: localhost\r\nOrigin: https://app.example\r\n\r\n").await.unwrap();
    assert!(http.reply().await.unwrap().head.contains("content-type, authorization"));
    // A proxy passes several callers over one connection.
    assert_eq!(call(&mut http, &alice, "synod_fees").await.status, 200);
    assert_eq!(call(&mut http, "Host: localhost\r\n", "synod_fees").await.status, 401);

    let path = node.folder.path().join("tokens");
    std::fs::write(&path, "").unwrap();
    assert_eq!(node.call(&alice).await.status, 401);
    node.save();
    assert_eq!(node.call(&alice).await.status, 200);
    std::fs::remove_file(&path).unwrap();
    assert_eq!(node.call(&alice).await.status, 401);
}

#[tokio::test]
async fn a_withdrawn_token_ends_its_websockets_and_no_others() {
    let mut node = Guarded::new(|_| {}).await;
    let alice = node.add("alice");
    let bob = node.add("bob");
    let mut idle = node.socket(&alice).await.unwrap();
    let mut calling = node.socket(&alice).await.unwrap();
    let mut other = node.socket(&bob).await.unwrap();
    assert!(idle.call("synod_subscribe", json!(["blocks"])).await.get("result").is_some());
    node.file.withdraw("alice");
    node.save();
    assert!(!calling.is_answered().await);
    assert_eq!(idle.receive().await, None);
    assert!(other.is_answered().await && node.socket(&alice).await.is_none());
}

#[tokio::test]
async fn each_caller_has_its_own_rate_and_shares_also_on_loopback() {
    let mut node = Guarded::new(|config| {
        config.limits.rate = Rate { per_second: 1, burst: 3 };
        config.limits.connections_of_one = 2;
        config.limits.queue_timeout = std::time::Duration::from_millis(10);
        config.limits.filters = 4;
    })
    .await;
    let [alice, bob, carol] = ["alice", "bob", "carol"].map(|name| node.add(name));

    let sockets = [node.socket(&alice).await, node.socket(&alice).await];
    assert!(sockets.iter().all(Option::is_some));
    assert_eq!(node.call(&alice).await.status, 429);

    let mut http = Http::connect(node.address).await;
    let begun = std::time::Instant::now();
    for (caller, has_room) in [(&bob, true), (&bob, false), (&carol, true)] {
        let answer = call(&mut http, caller, "eth_newBlockFilter").await.json();
        assert_eq!(answer.get("result").is_some(), has_room, "{answer}");
    }
    for _ in 0..2 {
        assert_eq!(call(&mut http, &bob, "synod_fees").await.status, 200);
    }
    assert!(begun.elapsed().as_millis() >= 900, "the fourth call waits");
}

#[tokio::test]
async fn a_burst_beyond_all_connection_limits_is_answered_in_full() {
    let mut node = Guarded::new(|config| {
        config.limits.connections = 8;
        config.limits.connections_of_one = 2;
        config.limits.queue_timeout = DEADLINE;
    })
    .await;
    let address = node.address;
    let mut calls = tokio::task::JoinSet::new();
    for headers in ["alice", "bob", "carol"].map(|name| node.add(name)).into_iter().cycle().take(45) {
        calls.spawn(async move {
            // The connection stays open after the call, as in a proxy's pool.
            let mut http = Http::connect(address).await;
            (call(&mut http, &headers, "synod_fees").await.status, http)
        });
    }
    assert!(calls.join_all().await.iter().all(|(status, _)| *status == 200));
}

#[tokio::test]
async fn without_tokens_each_caller_behind_a_trusted_proxy_has_its_own_limits() {
    let node = Guarded::new(|config| {
        config.tokens = None;
        config.trusted_proxies = TrustedProxies::parse(&["127.0.0.1".to_owned()]).unwrap();
        config.limits.connections_of_one = 1;
        config.limits.queued_connections = 0;
    })
    .await;
    let from = |hops: &str| format!("Host: localhost\r\nX-Forwarded-For: {hops}\r\n");
    let _socket = node.socket(&from("192.0.2.1")).await.unwrap();
    assert_eq!(node.call(&from("192.0.2.2, 192.0.2.1")).await.status, 429);
    assert_eq!(node.call(&from("192.0.2.2")).await.status, 200);
}

#[tokio::test]
async fn an_authenticated_session_stays_revoked_when_its_token_is_restored() {
    let saved = tempfile::NamedTempFile::new().unwrap();
    let mut file = TokensFile::default();
    let mut headers = HeaderMap::new();
    headers.insert(AUTHORIZATION, format!("Bearer {}", *file.add("alice").unwrap()).parse().unwrap());
    std::fs::write(&saved, file.text()).unwrap();
    let tokens = Arc::new(Tokens::new(saved.path().to_owned()));
    let admit = async || Pass::authenticate(Some(&tokens), &headers, [127, 0, 0, 1].into()).await.unwrap();
    let pass = admit().await;

    std::fs::write(&saved, "").unwrap();
    assert!(!pass.is_valid().await);
    std::fs::write(&saved, file.text()).unwrap();
    assert!(!pass.is_valid().await);
    assert!(admit().await.is_valid().await);
}

#[tokio::test]
async fn a_deleted_default_file_reopens_no_server_of_the_same_process() {
    let folder = tempfile::tempdir().unwrap();
    let default = DefaultTokensFile::in_folder(folder.path());
    let admit = async |tokens: Option<Arc<Tokens>>| {
        Pass::authenticate(tokens.as_ref(), &HeaderMap::new(), [127, 0, 0, 1].into()).await
    };
    let tokens = Tokens::of_node(None, &default);
    let pass = admit(tokens.clone()).await.unwrap();
    assert!(pass.is_valid().await);

    let file = folder.path().join("tokens.txt");
    std::fs::write(&file, "").unwrap();
    tokio::time::timeout(DEADLINE, pass.wait_until_revoked()).await.unwrap();
    std::fs::remove_file(&file).unwrap();
    assert!(admit(tokens).await.is_none());
    assert!(
        admit(Tokens::of_node(None, &default)).await.is_none(),
        "a node restarts within its process after a full disk"
    );
}
