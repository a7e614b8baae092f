//! Tests the explorer's files and access rules: the explorer is disabled where third parties could reach it,
//! and rejects foreign host names and origins.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;

use synod_node::config::Config;
use synod_node::web::{Page, ReadyView, WebServer};
use synod_test_features::wait::DEADLINE;

/// The web server of a node with these settings, on a free port of the same address.
async fn server(listen: &str, page: Option<bool>, hosts: &[&str]) -> WebServer {
    let mut config = Config::default();
    config.web.listen = listen.parse().unwrap();
    config.web.page = page;
    config.rpc.hosts = hosts.iter().map(ToString::to_string).collect();
    let page = Page::of(&config, true);
    WebServer::start(config.web.listen, 8, page, Arc::default(), Arc::new(ReadyView::default)).await.unwrap()
}

async fn fetch(server: &WebServer, path: &str, headers: &str) -> String {
    let address = SocketAddr::from(([127, 0, 0, 1], server.address().port()));
    let head = format!("GET {path} HTTP/1.1\r\nConnection: close\r\n{headers}\r\n");
    let fetching = tokio::task::spawn_blocking(move || {
        let mut stream = TcpStream::connect(address).unwrap();
        stream.set_read_timeout(Some(DEADLINE)).unwrap();
        stream.write_all(head.as_bytes()).unwrap();
        let mut reply = String::new();
        stream.read_to_string(&mut reply).unwrap();
        reply
    });
    fetching.await.unwrap()
}

const HOST: &str = "Host: 127.0.0.1:9100\r\n";

#[tokio::test]
async fn the_explorer_is_served_by_default_only_on_loopback_and_a_setting_overrides_that() {
    for (listen, setting, is_on) in [
        ("127.0.0.1:0", None, true),
        ("0.0.0.0:0", None, false),
        ("0.0.0.0:0", Some(true), true),
        ("127.0.0.1:0", Some(false), false),
    ] {
        let server = server(listen, setting, &[]).await;
        let answers = [fetch(&server, "/", HOST).await, fetch(&server, "/page/main.js", HOST).await];
        let expected = if is_on { "HTTP/1.1 200" } else { "HTTP/1.1 404" };
        assert!(
            answers.iter().all(|answer| answer.starts_with(expected)),
            "{listen} {setting:?}: {answers:?}"
        );
        assert!(is_on || answers[0].contains("web.page = true"));
        // Payments leave from the reader's own machine only.
        let settings = fetch(&server, "/page/settings.json", HOST).await;
        assert_eq!(settings.contains("\"sends\":true"), listen.starts_with("127") && is_on, "{settings}");
    }
}

#[tokio::test]
async fn unknown_hosts_and_foreign_origins_are_rejected() {
    let server = server("127.0.0.1:0", None, &["node.example"]).await;
    for (headers, expected) in [
        (HOST, "200"),
        ("Host: localhost\r\n", "200"),
        ("Host: node.example\r\n", "200"),
        ("Host: node.example\r\nOrigin: https://node.example\r\n", "200"),
        ("Host: attacker.example\r\n", "403"),
        ("", "403"),
        ("Host: 127.0.0.1:9100\r\nOrigin: http://attacker.example\r\n", "403"),
        ("Host: 127.0.0.1:9100\r\nOrigin: http://127.0.0.1:8545\r\n", "403"),
    ] {
        for path in ["/", "/page/main.js", "/page/settings.json"] {
            let answer = fetch(&server, path, headers).await;
            assert!(answer.starts_with(&format!("HTTP/1.1 {expected}")), "{path} {headers}: {answer}");
        }
    }
    // A proxy's visitors come from loopback, too.
    let behind_proxy = fetch(&server, "/page/settings.json", "Host: node.example\r\n").await;
    assert!(behind_proxy.contains("\"sends\":false"), "{behind_proxy}");
    // Programs have the RPC port.
    assert!(fetch(&server, "/page/rpc", HOST).await.starts_with("HTTP/1.1 403"));
}

#[tokio::test]
async fn the_browser_may_load_nothing_but_the_pages_own_files() {
    let server = server("127.0.0.1:0", None, &[]).await;
    let page = fetch(&server, "/", HOST).await;
    let (head, body) = page.split_once("\r\n\r\n").unwrap();
    let policy = head.lines().find_map(|line| line.strip_prefix("content-security-policy: ")).unwrap();
    assert!(policy.starts_with("default-src 'none'; script-src 'self'; style-src 'self';"), "{policy}");
    assert!(!policy.contains("unsafe") && !policy.contains("http"), "{policy}");
    let files = body.split(['"', '\'']).filter(|text| text.starts_with("/page/"));
    let mut scripts: Vec<String> = files.map(str::to_owned).collect();
    assert!(scripts.len() >= 4, "{scripts:?}");
    // Every file that the page names is there, and so is every file that a script names.
    let mut at = 0;
    while at < scripts.len() {
        let text = fetch(&server, &scripts[at], HOST).await;
        assert!(text.starts_with("HTTP/1.1 200"), "{}: {text}", scripts[at]);
        for name in text.split('"').filter_map(|text| text.strip_prefix("./")) {
            let path = format!("/page/{name}");
            if !scripts.contains(&path) {
                scripts.push(path);
            }
        }
        at += 1;
    }
    assert!(scripts.iter().any(|path| path == "/page/account.js"), "{scripts:?}");
}

/// Wallets link to transactions and accounts as block explorers have them, and need the RPC's address.
#[tokio::test]
async fn only_local_visitors_get_the_rpc_url_and_wallet_links_redirect_to_explorer_views() {
    let server = server("127.0.0.1:0", None, &["node.example"]).await;
    let own = fetch(&server, "/page/settings.json", HOST).await;
    assert!(own.contains("\"rpc\":\"http://127.0.0.1:8545\""), "{own}");
    let remote = fetch(&server, "/page/settings.json", "Host: node.example\r\n").await;
    assert!(remote.contains("\"rpc\":null"), "{remote}");
    for (address, view) in
        [("/tx/0xab", "/#/tx/0xab"), ("/address/0xCD", "/#/account/0xCD"), ("/block/7", "/#/block/7")]
    {
        let answer = fetch(&server, address, HOST).await;
        assert!(
            answer.starts_with("HTTP/1.1 307") && answer.contains(&format!("location: {view}\r\n")),
            "{answer}"
        );
    }
    for address in ["/tx/..%2f..", "/tx/a%0d%0ab", "/tx/%2f%2fattacker.example"] {
        let answer = fetch(&server, address, HOST).await;
        assert!(answer.starts_with("HTTP/1.1 404"), "{address}: {answer}");
    }
}

#[tokio::test]
async fn account_names_are_served_only_to_local_visitors_of_a_test_network() {
    let network = tempfile::tempdir().unwrap();
    let mut config = Config { folder: network.path().join("node0"), ..Config::default() };
    config.web.listen = "127.0.0.1:0".parse().unwrap();
    config.rpc.hosts = vec!["node.example".to_owned()];
    std::fs::create_dir(&config.folder).unwrap();
    let names = r#"{"bob":"0x305498f8e08BC65DBacb4514475E01AFbE03f575"}"#;
    for (file, testnet, host, expected) in [
        (names, true, HOST, names),
        (names, true, "Host: node.example\r\n", ""),
        (names, false, HOST, ""),
        (r#"{"password":"secret"}"#, true, HOST, "{}"),
    ] {
        std::fs::write(network.path().join("names.json"), file).unwrap();
        let page = Page::of(&config, testnet);
        let ready = Arc::new(ReadyView::default);
        let server = WebServer::start(config.web.listen, 8, page, Arc::default(), ready).await.unwrap();
        let answer = fetch(&server, "/page/names.json", host).await;
        assert_eq!(answer.split_once("\r\n\r\n").unwrap().1, expected, "{testnet} {host}");
    }
}
