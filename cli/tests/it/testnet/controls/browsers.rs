//! Tests which web pages may call a network with test controls.

use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};

use serde_json::json;
use synod_api::client::{Url, WebSocket};
use synod_types::test_accounts::WELL_KNOWN;
use synod_types::{Address, U256};

use super::{Controlled, ONE_NODE};
use crate::node::explorer::web_address;
use crate::support::browser::Browser;
use crate::support::deadline::request_timeout;

/// Serves an empty page on a port of its own, and returns its URL.
fn serve_empty_page() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://localhost:{}", listener.local_addr().unwrap().port());
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            // A browser may open a connection that it never uses.
            std::thread::spawn(move || {
                BufReader::new(&stream).lines().map_while(Result::ok).find(String::is_empty);
                stream
                    .write_all(b"HTTP/1.1 200 OK\r\nContent-Type: text/html\r\nContent-Length: 3\r\n\r\n<p>")
            });
        }
    });
    url
}

#[test]
fn a_page_from_another_port_of_localhost_pays_through_the_gateway_and_reads_from_a_node() {
    let chain = Controlled::up(&ONE_NODE);
    let Some(mut browser) = Browser::open(&serve_empty_page()) else { return };
    let mut call = |url: &str, method: &str, params| {
        let body = json!({ "jsonrpc": "2.0", "id": 1, "method": method, "params": params }).to_string();
        let request =
            json!({ "method": "POST", "headers": { "Content-Type": "application/json" }, "body": body });
        browser.evaluate(&format!("fetch('{url}', {request}).then((response) => response.json())"))
    };
    let payee = Address::repeat_byte(0xa1);
    call(&chain.url, "eth_sendTransaction", json!([{ "from": WELL_KNOWN[0], "to": payee, "value": "0x7" }]));
    assert_eq!(chain.balance(payee), U256::from(7));
    assert_eq!(call(&chain.net.rpc(0), "eth_getBalance", json!([payee, "latest"]))["result"], "0x7");
}

#[test]
fn the_explorer_offers_the_gateway_to_a_browser_wallet() {
    let chain = Controlled::up(&ONE_NODE);
    let settings = Url::parse(&format!("{}/page/settings.json", web_address(&chain.net, 0))).unwrap();
    let response = synod_api::client::http::get(&settings, request_timeout()).unwrap();
    assert!(response.contains(&format!(r#""rpc":"{}""#, chain.url)), "{response}");
}

#[test]
fn the_gateway_and_its_nodes_admit_local_origins_and_no_other_site() {
    let chain = Controlled::up(&ONE_NODE);
    for url in [chain.url.clone(), chain.net.rpc(0)] {
        for (host, origin, is_admitted) in [
            ("localhost", "http://localhost:5173", true),
            ("127.0.0.1", "chrome-extension://wallet", true),
            ("localhost", "https://shop.example", false),
            ("localhost", "http://localhost.example", false),
            ("localhost", "null", false),
            ("shop.example", "http://localhost:5173", false),
        ] {
            let headers = [("Host", host), ("Origin", origin)];
            let upgraded = WebSocket::open_with(&Url::parse(&url).unwrap(), &headers, request_timeout());
            assert_eq!(upgraded.is_ok(), is_admitted, "{url} {origin}");

            let mut stream = TcpStream::connect(url.trim_start_matches("http://")).unwrap();
            write!(
                stream,
                "OPTIONS / HTTP/1.1\r\nHost: {host}\r\nOrigin: {origin}\r\nConnection: close\r\n\r\n"
            )
            .unwrap();
            let response = std::io::read_to_string(stream).unwrap();
            let status = if is_admitted { "HTTP/1.1 204" } else { "HTTP/1.1 403" };
            assert!(response.starts_with(status), "{url} {origin}: {response}");
            assert_eq!(response.contains("access-control-allow-origin"), is_admitted, "{response}");
        }
    }
}
