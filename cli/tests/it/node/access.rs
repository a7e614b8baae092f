//! Tests nodes that require RPC tokens, and the CLI's access to them through TLS.

use std::assert_matches;
use std::os::unix::fs::PermissionsExt;

use serde_json::{Value, json};
use synod_api::client::{HttpError, Roots, TlsError, Url, WebSocket, http};
use synod_node::rpc::tokens::TokensFile;

use crate::support::browser::Browser;
use crate::support::deadline::{RunInTime, WaitInTime, request_timeout};
use crate::support::net::{Net, PAY};
use crate::support::{self, Home, Ran, tls};

const WRONG: &str = "synod_token_0123456789abcdef0123456789abcdef0123456789abcdef";

/// A committee of one node, which admits `alice` alone.
struct TokenProtectedNode {
    net: Net,
    token: String,
    /// The node's ports, as `HOST:PORT`.
    rpc: String,
    web: String,
}

impl TokenProtectedNode {
    fn new() -> Self {
        let (net, started) = Net::up(&["--nodes", "1", "--ordering", "paxos"]);
        let port =
            |name: &str| started["endpoints"]["nodes"][0][name].as_str().unwrap().replace("http://", "");
        let mut guarded = Self { net, token: String::new(), rpc: port("rpc"), web: port("web") };
        assert_eq!(guarded.net.json(&["chain", "status"])["tokens"], false);
        let made = guarded.node_token(&["alice"]);
        assert_eq!(made["restart_needed"], false);
        guarded.token = made["token"].as_str().unwrap().to_owned();
        guarded.net.until("a ready node", || guarded.get("", "/ready").starts_with("HTTP/1.1 200"));
        guarded
    }

    fn file(&self, name: &str) -> String {
        self.net.0.path().join("testnet/node0").join(name).display().to_string()
    }

    fn node_token(&self, words: &[&str]) -> Value {
        self.net.json(&[&["node", "token", "--config", &self.file("node.toml")], words].concat())
    }

    /// Runs the command, which must not print a token.
    fn run(&self, words: &[&str]) -> Ran {
        let ran = support::ran(self.net.synod(&[words, &["--json"]].concat()));
        assert!(!format!("{ran:?}").contains("synod_token_"), "{ran:?}");
        ran
    }

    fn get(&self, user: &str, path: &str) -> String {
        http::get(&Url::parse(&format!("{user}{}{path}", self.web)).unwrap(), request_timeout()).unwrap()
    }

    fn page_socket(&self, token: &str) -> Result<WebSocket, HttpError> {
        let web = &self.web;
        let url = Url::parse(&format!("{token}@{web}/page/rpc")).unwrap();
        WebSocket::open_with(&url, &[("Origin", &format!("http://{web}"))], request_timeout())
    }

    /// The files of the home, the node's log among them, that contain the token.
    fn files_containing_token(&self) -> String {
        let mut grep = std::process::Command::new("grep");
        support::ran(grep.args(["-rl", &self.token]).arg(self.net.0.path()).output_in_time()).stdout
    }
}

#[test]
fn requests_with_a_wrong_access_token_are_rejected() {
    let node = TokenProtectedNode::new();
    let right = format!("anybody:{}@", node.token);
    for user in ["", &format!("alice:{WRONG}@"), &format!("{WRONG}@")] {
        let url = format!("http://{user}{}", node.rpc);
        for line in [&["chain", "status"][..], &PAY, &["doctor"]] {
            assert_eq!(node.run(&[line, &["--rpc", &url]].concat()).error_code(1), "unauthorized");
        }
        let socket = WebSocket::open(&Url::parse(&url).unwrap(), request_timeout());
        assert_matches!(socket, Err(HttpError::Unauthorized));
        for path in ["/", "/page/main.js", "/page/settings.json", "/page/names.json", "/tx/1", "/metrics"] {
            let refused = node.get(user, path);
            assert!(refused.starts_with("HTTP/1.1 401") && refused.contains("Basic realm"), "{refused}");
            assert!(!node.get(&right, path).starts_with("HTTP/1.1 401"), "{path}");
        }
        assert!(
            node.get(user, "/health").ends_with("alive\n") && node.get(user, "/ready").ends_with("ready\n")
        );
    }
    assert_matches!(node.page_socket(WRONG), Err(HttpError::Unauthorized));
    let status = node.run(&["chain", "status", "--rpc", &format!("{right}{}", node.rpc)]).json();
    assert_eq!((&status["tokens"], &status["head"]["height"]), (&json!(true), &json!(0)));

    if let Some(mut browser) = Browser::open(&format!("http://{right}{}/#/block/0", node.web)) {
        browser.until_text(&status["head"]["hash"].as_str().unwrap()[..8]);
        assert_eq!(browser.evaluate("import('/page/settings.js').then((it) => it.settings)")["sends"], true);
    }

    let mut page = node.page_socket(&node.token).unwrap();
    node.node_token(&["alice", "--withdraw"]);
    assert_matches!(page.receive(request_timeout()), Err(HttpError::Broken(_)));
    assert!(node.get(&right, "/metrics").starts_with("HTTP/1.1 401"));
    assert_eq!(node.files_containing_token(), "");
}

#[test]
fn a_tokens_file_is_enforced_from_its_appearance_until_a_restart_without_it() {
    let (net, _) = Net::up(&["--nodes", "1", "--ordering", "paxos"]);
    let url = Url::parse(&net.rpc(0)).unwrap();
    let mut socket = WebSocket::open(&url, request_timeout()).unwrap();
    let mut tokens = TokensFile::default();
    let with_token = net.rpc(0).replace("//", &format!("//{}@", *tokens.add("alice").unwrap()));
    let file = net.folder(0).join("tokens.txt");
    synod_files::write::replace(&file, tokens.text().as_bytes()).unwrap();

    assert_matches!(socket.receive(request_timeout()), Err(HttpError::Broken(_)));
    assert_eq!(net.error(&["chain", "status"])["code"], "unauthorized");
    assert_eq!(net.json(&["chain", "status", "--rpc", &with_token])["tokens"], true);
    let config = net.folder(0).join("node.toml");
    assert_eq!(
        net.json(&["node", "token", "--list", "--config", config.to_str().unwrap()])["callers"],
        json!(["alice"])
    );

    let restart = || {
        net.json(&["testnet", "stop", "0"]);
        net.json(&["testnet", "start", "0"]);
    };
    restart();
    std::fs::remove_file(&file).unwrap();
    assert_eq!(net.error(&["chain", "status"])["code"], "unauthorized");
    restart();
    assert_eq!(net.json(&["chain", "status"])["tokens"], false);
}

#[test]
fn the_restore_of_a_test_network_keeps_the_current_tokens() {
    let (net, _) = Net::up(&["--nodes", "1", "--ordering", "paxos"]);
    let config = net.folder(0).join("node.toml").display().to_string();
    let status_with = |token: &str| {
        let url = net.rpc(0).replace("//", &format!("//{token}@"));
        support::ran(net.synod(&["chain", "status", "--json", "--rpc", &url]))
    };
    let new_token = || {
        let made = net.json(&["node", "token", "bob", "--replace", "--config", &config]);
        made["token"].as_str().unwrap().to_owned()
    };
    net.json(&["testnet", "snapshot", "open"]);
    let revoked = new_token();
    net.json(&["testnet", "snapshot", "closed"]);
    let current = new_token();

    for snapshot in ["open", "closed"] {
        net.json(&["testnet", "restore", snapshot]);
        assert_eq!(net.error(&["chain", "status"])["code"], "unauthorized");
        assert_eq!(status_with(&revoked).error_code(1), "unauthorized");
        status_with(&current).json();
    }
}

#[test]
fn a_token_without_a_url_goes_only_to_the_one_node_that_was_named_with_it() {
    let node = TokenProtectedNode::new();
    let home = Home::new();
    std::fs::write(home.folder().join("token"), &node.token).unwrap();
    // The node accepts the token at both addresses, so a success shows that the token was sent.
    let own = format!("http://{}", node.rpc);
    let other = format!("https://localhost:{}", tls::proxy(node.rpc.clone()));
    let run = |line: &str, environment: &[(&str, &str)]| {
        let mut command = home.command(&["--json", "--rpc-ca", tls::CERTIFICATE, "chain"]);
        support::ran(command.args(line.split(' ')).envs(environment.iter().copied()).output_in_time())
    };
    let file = ("SYNOD_RPC_TOKEN_FILE", "token");
    let exported = [file, ("SYNOD_RPC", &own)];

    run("status", &exported).json();
    run(&format!("status --rpc {other} --rpc-token-file token"), &[file]).json();
    assert_eq!(run(&format!("status --rpc {other}"), &[file]).error_code(1), "unauthorized");
    assert_eq!(run(&format!("audit {other} {}", node.file("")), &[file]).error_code(1), "unauthorized");
    assert_eq!(run(&format!("status --rpc {other}"), &exported).error_code(1), "unauthorized");
    for command in ["diff", "audit"] {
        for environment in [&exported[..], &[file]] {
            assert_eq!(run(&format!("{command} {other} {own}"), environment).error_code(1), "unauthorized");
        }
    }
    let both = format!("status --rpc {other},{own} --rpc-token-file token");
    assert_eq!(run(&both, &[]).error_code(2), "bad_token_file");

    std::fs::write(home.folder().join("token"), format!("{own} {0}\n{other} {0}", node.token)).unwrap();
    run(&both, &[]).json();
    run(&format!("diff {other} {own}"), &exported).json();
}

#[test]
#[ignore = "long tier"]
fn soaks_and_attacks_send_the_token_of_each_node() {
    let (net, _) = Net::up(&["--no-sync"]);
    let path = |name: &str| net.0.path().join(name).display().to_string();
    let line = |node: usize| {
        let made = net.json(&[
            "node",
            "token",
            "alice",
            "--config",
            &path(&format!("testnet/node{node}/node.toml")),
        ]);
        format!("{} {}\n", net.rpc(node), made["token"].as_str().unwrap())
    };
    let tokens = path("tokens");
    std::fs::write(&tokens, String::from_iter((0..4).map(line))).unwrap();
    let token_flags = ["--rpc-token-file", &tokens];
    let run = |line: &str| {
        let words: Vec<&str> = line.split(' ').collect();
        net.json(&[&["testnet"], &token_flags[..], &words].concat());
    };
    run("down");
    run("up");
    net.soak_committee(1, &token_flags);
    run("attack --all --only censor --for 1s");
    run("attack --split --force");
}

#[test]
fn a_test_network_is_watched_and_joined_with_a_token() {
    let node = TokenProtectedNode::new();
    std::fs::write(node.file("alice.token"), &node.token).unwrap();
    let with_token =
        |words: &[&str]| node.run(&[words, &["--rpc-token-file", &node.file("alice.token")]].concat());
    with_token(&["validator", "set", "closed=true", "--yes"]).json();
    let height = |status: Ran, node: usize| status.json()["nodes"][node]["height"].as_u64();
    let tip = with_token(&["chain", "status"]).json()["head"]["height"].as_u64();
    node.net.until("the reason", || node.run(&["testnet", "status"]).stdout.contains("demands a token"));
    for line in [&["testnet", "soak"][..], &["testnet", "attack", "0", "silent"]] {
        assert_eq!(node.run(line).error_code(1), "unauthorized");
    }

    let unlisted = support::ran(node.net.synod(&["testnet", "join"]));
    assert!(unlisted.stderr.contains("synod validator allow node node1"), "{unlisted:?}");
    with_token(&["testnet", "join"]).json();
    with_token(&["validator", "allow", "node", "node1"]).json();
    for joined in [1, 2] {
        node.net.until("the chain", || height(with_token(&["testnet", "status"]), joined) > tip);
    }
}

#[test]
fn only_a_remote_node_is_reached_through_the_proxy() {
    let (net, _) = Net::up(&["--nodes", "1", "--ordering", "paxos"]);
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let proxy = listener.local_addr().unwrap().to_string();
    let status = |variable: &str, url: &str| {
        let mut command = net.command(&["chain", "status", "--json", "--rpc", url]);
        for name in ["ALL_PROXY", "HTTPS_PROXY", "HTTP_PROXY", "NO_PROXY"] {
            command.env_remove(name).env_remove(name.to_lowercase());
        }
        command.env("ALL_PROXY", "socks5://127.0.0.1:1").env(variable, &proxy);
        support::ran(command.output_in_time())
    };
    status("HTTPS_PROXY", &net.rpc(0)).json();
    let socks = status("HTTP_PROXY", "https://node.invalid").error(2);
    assert!(socks["message"].as_str().unwrap().contains("ALL_PROXY does not name an HTTP proxy"), "{socks}");

    std::thread::scope(|scope| {
        let first_line = scope.spawn(move || {
            let lines = std::io::BufRead::lines(std::io::BufReader::new(listener.accept().unwrap().0));
            lines.map(Result::unwrap).next()
        });
        let error = status("HTTPS_PROXY", "https://node.invalid").error(4);
        assert!(
            error["message"].as_str().unwrap().contains(&format!("through the proxy {proxy}")),
            "{error}"
        );
        assert_eq!(first_line.join().unwrap().unwrap(), "CONNECT node.invalid:443 HTTP/1.1");
    });
}

#[test]
fn the_cli_pays_over_tls_and_never_prints_the_access_token() {
    let node = TokenProtectedNode::new();
    let port = tls::proxy(node.rpc.clone());
    let bare = format!("https://localhost:{port}");
    let url = format!("https://al:{}@localhost:{port}", node.token);
    let trusting = |words: &[&str]| node.run(&[words, &["--rpc-ca", tls::CERTIFICATE]].concat());
    assert_eq!(trusting(&[&PAY[..], &["--rpc", &url]].concat()).json()["status"], "settled");
    assert_eq!(trusting(&["chain", "diff", &url, &url]).json()["left"]["node"], bare);
    trusting(&["chain", "audit", &url, &node.file("")]).json();
    let doctor = trusting(&["doctor", "--rpc", &format!("{},{url}", node.rpc)]);
    assert_eq!(doctor.error_code(1), "not_compared", "the node's own port demands a token");
    assert!(!doctor.stderr.contains(&node.token), "{doctor:?}");
    assert_eq!(node.files_containing_token(), "");

    let unknown = node.run(&["chain", "status", "--rpc", &url]).error(4);
    assert!(unknown["hint"].as_str().unwrap().contains("--rpc-ca"), "{unknown}");
    let other_name = trusting(&["chain", "status", "--rpc", &url.replace("localhost", "127.0.0.1")]).error(4);
    assert!(other_name["message"].as_str().unwrap().contains("not valid for name"), "{other_name}");

    // A new token works at once, from a file, with the system's authorities.
    let home = Home::new();
    let out = home.folder().join("bob.token");
    node.node_token(&["bob", "--out", out.to_str().unwrap()]);
    let token = std::fs::read_to_string(&out).unwrap();
    let status = |text: String| {
        std::fs::write(&out, text).unwrap();
        let mut command =
            home.command(&["chain", "status", "--json", "--rpc", &bare, "--rpc-token-file", "bob.token"]);
        support::ran(command.env("SSL_CERT_FILE", tls::CERTIFICATE).output_in_time())
    };
    status(format!("\u{FEFF}{}\r\n", token.trim())).json();
    status(format!("{WRONG}\nhttps://localhost:1 {WRONG}\n{bare} {token}")).json();
    assert_eq!(status(format!("https://localhost:1 {token}")).error_code(1), "unauthorized");
    assert_eq!(
        status(std::fs::read_to_string(node.file("tokens.txt")).unwrap()).error_code(2),
        "bad_token_file"
    );
}

#[test]
fn a_websocket_opens_over_tls_only_if_the_certificate_is_trusted() {
    let node = TokenProtectedNode::new();
    let port = tls::proxy(node.rpc.clone());
    let url = Url::parse(&format!("https://al:{}@localhost:{port}", node.token)).unwrap();
    assert_matches!(
        WebSocket::open(&url, request_timeout()),
        Err(HttpError::Tls(TlsError::UnknownAuthority))
    );

    let roots = Roots::from_pem(&std::fs::read_to_string(tls::CERTIFICATE).unwrap()).unwrap();
    assert_matches!(WebSocket::open(&url.with_roots(roots), request_timeout()), Ok(_));
}

#[test]
fn a_token_in_the_wrong_place_is_neither_sent_nor_shown() {
    let home = Home::new();
    std::fs::write(home.folder().join("token"), WRONG).unwrap();
    // This address leads to the listener, but is not loopback.
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let plain = format!("http://0.0.0.0:{}", listener.local_addr().unwrap().port());
    let with_user = plain.replace("//", "//al:s3cret@");
    let damaged = "al:s3cret@localhost:99999";
    for (words, code) in [
        (&["status", "--rpc", &with_user][..], "token_over_http"),
        (&["status", "--rpc", &plain, "--rpc-token-file", "token"], "token_over_http"),
        (&["diff", &with_user, &with_user], "token_over_http"),
        (&["status", "--rpc", &plain, "--rpc-token-file", WRONG], "bad_token_file"),
        (&["status", "--rpc", &plain.replace("http", "https"), "--rpc-ca", "token"], "bad_rpc_ca"),
        (&["status", "--rpc", damaged], "bad_rpc"),
        (&["diff", damaged, damaged], "bad_rpc"),
        (&["status", &with_user], "usage"),
    ] {
        let text = home.run(&[&["chain"], words].concat());
        let json = home.run(&[&["chain", "--json"], words].concat());
        assert_eq!(json.error_code(2), code, "{words:?}");
        let shown = format!("{text:?} {json:?}");
        assert!(!shown.contains("s3cret") && !shown.contains(WRONG), "{shown}");
    }
    let help =
        support::ran(home.command(&["doctor", "--help"]).env("SYNOD_RPC", &with_user).output_in_time());
    assert!(help.stdout.contains("SYNOD_RPC") && !help.stdout.contains("s3cret"));
    listener.set_nonblocking(true).unwrap();
    assert!(listener.accept().is_err());
}

#[test]
fn access_tokens_can_be_created_replaced_and_revoked() {
    let home = Home::new();
    let read = |name: &str| std::fs::read_to_string(home.folder().join(name)).unwrap();
    let token = |words: &[&str]| home.run(&[&["node", "token", "--json"], words].concat());
    std::fs::write(home.folder().join("node.toml"), "# ours\n[rpc] # here\ncors = []").unwrap();
    assert_eq!(token(&["--list"]).error_code(1), "no_tokens");
    assert_eq!(token(&["al", "--out", "tokens.txt"]).error_code(2), "usage");
    std::fs::write(home.folder().join("node.toml.new"), "# a draft").unwrap();
    let shown = home.run(&["node", "token", "al"]).stdout;
    assert_eq!(read("node.toml.new"), "# a draft");
    assert!(shown.starts_with("synod_token_") && shown.lines().count() == 1, "{shown}");
    assert_eq!(read("node.toml"), "# ours\n[rpc] # here\ntokens_file = \"tokens.txt\"\ncors = []\n");
    assert_eq!(token(&["al"]).error_code(1), "caller_exists");
    let before = read("tokens.txt");
    assert_eq!(token(&["al", "--replace", "--out", "al.token"]).json()["token"], Value::Null);
    assert!(read("tokens.txt") != before && read("tokens.txt").len() == before.len());
    assert_eq!(token(&["bo", "--out", "al.token"]).error_code(1), "file");
    assert_eq!(token(&["al", "--replace", "--out", "node.toml"]).error_code(1), "file");
    token(&["al", "--replace", "--out", "al.token"]).json();
    for name in ["tokens.txt", "al.token"] {
        assert_eq!(home.folder().join(name).metadata().unwrap().permissions().mode() & 0o777, 0o600);
    }
    let at_once = ["bo", "cy", "di", "ed"].map(|name| home.start(&["node", "token", name]));
    assert!(at_once.into_iter().all(|mut child| child.wait_in_time().success()));
    token(&["al", "--withdraw"]).json();
    assert_eq!(token(&["al", "--withdraw"]).error_code(1), "no_such_caller");
    assert_eq!(token(&["--list"]).json()["callers"].as_array().unwrap().len(), 4);
}
