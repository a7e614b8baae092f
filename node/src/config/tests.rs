//! Tests of loading the configuration from the file, the environment and flags, including invalid values in
//! each.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::path::PathBuf;

use synod_types::Address;

use super::*;

fn load(text: &str, variables: &[(&str, &str)]) -> Result<Config, String> {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("node.toml");
    std::fs::write(&path, text).expect("written");
    let find =
        |name: &str| variables.iter().find(|(key, _)| *key == name).map(|(_, value)| (*value).to_owned());
    let config = Config::read_with_env(&path, find).map_err(|error| error.to_string())?;
    config.check().map_err(|error| error.to_string())?;
    Ok(config)
}

#[test]
fn an_empty_file_defaults_to_loopback_listeners_and_no_mining() {
    let config = load("", &[]).expect("valid");
    assert_eq!(config.rpc.listen, loopback(8545));
    assert!(config.rpc.listen.ip().is_loopback() && config.web.listen.ip().is_loopback());
    assert!(!config.mining.enabled && config.storage.sync);
}

#[test]
fn the_environment_wins_over_the_file() {
    let config =
        load("[rpc]\nlisten = \"127.0.0.1:1\"", &[("SYNOD_RPC_LISTEN", "127.0.0.1:2")]).expect("valid");
    assert_eq!(config.rpc.listen, loopback(2));
    let error = load("", &[("SYNOD_RPC_LISTEN", "here")]).expect_err("no address");
    assert!(error.contains("SYNOD_RPC_LISTEN"), "{error}");
}

#[test]
fn flags_override_file_and_environment_and_keep_other_settings() {
    let text = "name = \"one\"\n[rpc]\nlisten = \"127.0.0.1:1\"\n[mining]\nthreads = 3";
    let mut config = load(text, &[("SYNOD_RPC_LISTEN", "127.0.0.1:2")]).expect("valid");
    let before = config.clone();
    config.apply(Settings::default());
    assert_eq!(config, before);
    let reward_to = Some(Address::repeat_byte(1));
    config.apply(Settings { rpc: Some(loopback(3)), mine: Some(2), reward_to, ..Settings::default() });
    assert_eq!((config.rpc.listen, config.name.as_str()), (loopback(3), "one"));
    assert_eq!(
        config.mining,
        MiningConfig { enabled: true, threads: 2, reward_to, ..MiningConfig::default() }
    );
    config.apply(Settings { mine: Some(0), ..Settings::default() });
    assert!(!config.mining.enabled);
}

#[test]
fn p2p_11_too_few_peers_cause_a_warning_except_on_testnets() {
    let mut genesis = synod_types::Genesis { testnet: false, ..synod_ledger::testing::genesis() };
    let mut config = load("[p2p]\npeers = [\"a\", \"b\"]", &[]).expect("valid");
    assert!(config.warnings(&genesis).is_empty(), "a miner finds more peers");
    config.p2p.learn = false;
    assert!(config.warnings(&genesis)[0].contains("2 of the 3"));
    config.p2p.peers.push("c".to_owned());
    assert!(config.warnings(&genesis).is_empty());
    config.p2p.peers.clear();
    config.p2p.learn = true;
    assert!(config.warnings(&genesis)[0].contains("does not mine"));
    genesis.testnet = true;
    assert!(config.warnings(&genesis).is_empty());
}

#[test]
fn trusting_every_address_as_a_proxy_causes_a_warning() {
    let genesis = synod_types::Genesis { testnet: true, ..synod_ledger::testing::genesis() };
    for (subnet, count) in [("0.0.0.0/0", 1), ("::/0", 1), ("10.0.0.0/8", 0)] {
        let config = load(&format!("[rpc]\ntrusted_proxies = [\"{subnet}\"]"), &[]).expect("valid");
        assert_eq!(config.warnings(&genesis).len(), count, "{subnet}");
    }
}

#[test]
fn an_unreachable_announce_address_is_rejected() {
    let announcing = |place: &str| load(&format!("[p2p]\nannounce = [{place:?}]"), &[]);
    for place in ["203.0.113.5:30300", "paris.example:30300", "[2001:db8::7]:30300"] {
        assert!(announcing(place).is_ok(), "{place}");
    }
    for place in
        ["0.0.0.0:30300", "[::]:30300", "224.0.0.1:30300", "255.255.255.255:30300", "paris:0", "paris"]
    {
        let refused = announcing(place).expect_err(place);
        assert!(refused.contains("p2p.announce"), "{refused}");
    }
}

#[test]
fn mining_and_getwork_are_rejected_on_a_committee_network() {
    let mut genesis = synod_ledger::testing::genesis();
    genesis.ordering = synod_types::genesis::Ordering::Pbft;
    let mut config = load("", &[]).expect("valid");
    assert_eq!(config.check_with(&genesis).map_err(|error| error.to_string()), Ok(()));
    config.mining = MiningConfig {
        enabled: true,
        threads: 1,
        reward_to: Some(Address::repeat_byte(1)),
        ..MiningConfig::default()
    };
    let refused = config.check_with(&genesis).expect_err("refused").to_string();
    assert!(refused.contains("mining.enabled") && refused.contains("a committee"), "{refused}");
    config.mining.enabled = false;
    config.getwork.enabled = true;
    assert!(config.check_with(&genesis).expect_err("refused").to_string().contains("getwork.enabled"));
}

#[test]
fn the_mining_priority_is_idle_unless_the_file_or_the_environment_changes_it() {
    let default = load("", &[]).expect("valid");
    assert_eq!(default.mining.priority, MiningPriority::Idle);
    assert!(!default.to_toml().contains("priority"), "earlier releases reject the key");

    let file = "[mining]\npriority = \"normal\"";
    assert_eq!(load(file, &[]).expect("valid").mining.priority, MiningPriority::Normal);
    let overridden = load(file, &[(MINING_PRIORITY_VARIABLE, "idle")]).expect("valid");
    assert_eq!(overridden.mining.priority, MiningPriority::Idle);
    let error = load("", &[(MINING_PRIORITY_VARIABLE, "high")]).expect_err("no such priority");
    assert!(error.contains(MINING_PRIORITY_VARIABLE) && error.contains("`normal`"), "{error}");
}

#[test]
fn a_config_round_trips_through_toml() {
    let mut config = load("", &[]).expect("valid");
    config.mining = MiningConfig {
        enabled: true,
        threads: 2,
        reward_to: Some(Address::repeat_byte(1)),
        ..MiningConfig::default()
    };
    config.folder = PathBuf::from(".");
    let read: Config = toml::from_str(&config.to_toml()).expect("valid");
    assert_eq!(read, config);
}

/// For a misspelt key, serde's error lists all valid keys. The table must have the same ones.
#[test]
fn the_key_table_lists_every_config_key() {
    let offered = |section: &str| -> Vec<String> {
        let error = toml::from_str::<Config>(&format!("{section}\nmisspelt = 0")).expect_err("misspelt");
        let (_, expected) = error.message().split_once("expected").expect("an offer");
        expected.split('`').skip(1).step_by(2).map(str::to_owned).collect()
    };
    let mut keys = BTreeSet::new();
    for name in offered("") {
        // Only sections are left out while they have their defaults.
        match toml::Value::try_from(Config { threads: Some(1), ..Config::default() })
            .expect("a table")
            .get(&name)
        {
            None | Some(toml::Value::Table(_)) => {
                keys.extend(offered(&format!("[{name}]")).iter().map(|key| format!("{name}.{key}")));
            }
            _ => assert!(keys.insert(name)),
        }
    }
    assert_eq!(KEYS.iter().map(|key| key.name.to_owned()).collect::<BTreeSet<_>>(), keys);
}

#[test]
fn the_key_table_lists_every_environment_variable_and_default() {
    let asked = RefCell::new(BTreeSet::new());
    let find = |name: &str| {
        asked.borrow_mut().insert(name.to_owned());
        None
    };
    let file = tempfile::NamedTempFile::new().expect("a file");
    Config::read_with_env(file.path(), find).expect("valid");
    let variables = KEYS.iter().map(|key| key.variable.to_owned()).filter(|variable| !variable.is_empty());
    assert_eq!(variables.collect::<BTreeSet<_>>(), asked.into_inner());
    let default = |name: &str| KEYS.iter().find(|key| key.name == name).and_then(Key::default_value);
    assert_eq!(default("rpc.listen").as_deref(), Some("\"127.0.0.1:8545\""));
    assert_eq!(default("p2p.announce").as_deref(), Some("[]"));
    assert_eq!(default("mining.reward_to"), None);
}

#[test]
fn the_error_for_an_invalid_setting_names_its_key() {
    let cases = [
        ("nam = \"x\"", "nam"),
        ("[rpc]\nlisten = 5", "listen"),
        ("[mining]\nenabled = true", "mining.reward_to"),
        ("[mining]\nreward_to = \"0x12\"", "40 hex digits"),
        ("name = \"\"", "name"),
        ("[getwork]\nenabled = true", "getwork.password"),
        ("[sync]\nsnapshot_beyond = 0", "sync.snapshot_beyond"),
        ("[log]\nlevel = \"info,synod=loud\"", "log.level"),
        ("[log]\nlevel = \"debgu\"", "log.level"),
        ("[rpc]\nhosts = [\"http://node1\"]", "rpc.hosts"),
        ("name = \"  \"", "name"),
        ("[rpc]\nmax_connections = 0", "rpc.max_connections: must be from 8 to"),
        ("[rpc]\nmax_connections_per_caller = 129", "must be from 1 to 128"),
        ("[rpc]\ntrusted_proxies = [\"10.0.0.0/33\"]", "rpc.trusted_proxies"),
        ("[rpc]\ntrusted_proxies = [\"proxy.example\"]", "an IP address or a subnet"),
        ("[rpc]\nmax_batch = 0", "rpc.max_batch: must be from 1 to"),
        ("[pool]\nmax_per_account = 63", "pool.max_per_account: must be from 64 to"),
    ];
    for (text, expected) in cases {
        let error = load(text, &[]).expect_err(text);
        assert!(error.contains(expected), "{text}: {error}");
    }
}

#[test]
fn cors_origins_are_normalised_and_invalid_ones_are_rejected() {
    let cors = |typed: &str| {
        load(&format!("[rpc]\ncors = [{typed:?}]"), &[]).map(|config| config.rpc.cors.join(" "))
    };
    for (typed, read) in [
        ("http://localhost:3000/", "http://localhost:3000"),
        (" HTTPS://App.Example:443 ", "https://app.example"),
        (
            "http://a.example:80/,http://b.example:443, http://a.example",
            "http://a.example http://b.example:443",
        ),
        ("http://[0:0:0:0:0:0:0:1]:3000 http://[::2]", "http://[::1]:3000 http://[::2]"),
        ("*, null, chrome-extension://abc/", "* null chrome-extension://abc"),
    ] {
        assert_eq!(cors(typed).as_deref(), Ok(read), "{typed}");
    }
    for (typed, expected) in [
        ("localhost:3000", "must begin with http://"),
        ("https://a.example/app", "https://a.example allows all of its pages"),
        ("https://*.example", "patterns"),
        ("http://localhost:*", "patterns"),
        ("ws://localhost:8545", "the page that calls"),
        ("http://localhost:70000", "port"),
        ("http://a.example:1;http://b.example", "one host"),
        ("http://me@a.example", "host name"),
        ("https://münchen.example", "xn--"),
    ] {
        let refused = cors(typed).expect_err(typed);
        assert!(refused.contains("rpc.cors") && refused.contains(expected), "{refused}");
    }
}

#[test]
fn lists_and_strings_are_trimmed_split_and_deduplicated_in_file_and_flags() {
    let text = "name = \" one \"\n[rpc]\nhosts = [\"a:8545, b\", \"b\"]\n[p2p]\nannounce = [\" a:1,b:2 \"]\n\
                listen = [\"127.0.0.1:1\", \"127.0.0.1:1\"]\n\
                [mining]\nreward_to = \" 0x0101010101010101010101010101010101010101 \"";
    let mut config = load(text, &[]).expect("valid");
    assert_eq!((config.name.as_str(), config.mining.reward_to), ("one", Some(Address::repeat_byte(1))));
    assert_eq!(
        (config.rpc.hosts.join("|"), config.p2p.announce.join("|")),
        ("a:8545|b".into(), "a:1|b:2".into())
    );
    assert_eq!(config.p2p.listen, [loopback(1)]);
    let cors = vec!["http://a/,http://b".to_owned()];
    let peers = vec!["x,y".to_owned(), "x".to_owned()];
    config.apply(Settings { cors, peers, ..Settings::default() });
    assert_eq!(
        (config.rpc.cors.join("|"), config.p2p.peers.join("|")),
        ("http://a|http://b".into(), "x|y".into())
    );
}

/// Earlier releases refuse keys that they do not know.
#[test]
fn configured_limits_take_effect_and_defaults_are_not_serialised() {
    let written = Config::default().to_toml();
    assert!(!["max_", "per_second", "[pool]"].iter().any(|key| written.contains(key)), "{written}");
    let text = "[rpc]\nmax_batch = 5\nmax_calls = 6\nmax_subscriptions = 7\nmax_filter_values = 8\ncalls_per_second = 9\n\
                [pool]\nmax_per_account = 100";
    let config = load(&load(text, &[]).expect("valid").to_toml(), &[]).expect("valid");
    let rpc = config.rpc.limits();
    assert_eq!((rpc.batch, rpc.calls, rpc.subscriptions, rpc.filter_values), (5, 6, 7, 8));
    assert_eq!((rpc.rate.per_second, rpc.rate.burst, config.pool.limits().nonces_per_sender), (9, 18, 100));
}

#[test]
fn a_file_with_a_bom_crlf_or_utf_16_is_read() {
    let text = "\u{FEFF}name = \"Zürich\"\r\n[rpc]\r\nhosts = [\"node1\"]\r\n";
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("node.toml");
    let utf16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for bytes in [text.as_bytes(), &utf16] {
        std::fs::write(&path, bytes).expect("written");
        let config = Config::read_with_env(&path, |_| None).expect("read");
        assert_eq!((config.name.as_str(), &config.rpc.hosts[..]), ("Zürich", &["node1".to_owned()][..]));
    }
}

#[test]
fn non_breaking_and_zero_width_spaces_are_accepted_as_whitespace() {
    let config = load("[log]\n\u{a0}\u{a0}level\u{a0}= \"debug\"\u{200b}", &[]).expect("valid");
    assert_eq!(config.log.level, "debug");
}

#[test]
fn a_huge_or_garbled_file_is_rejected_with_a_short_escaped_error() {
    // `/dev/zero` never ends.
    let refused = Config::read_with_env(std::path::Path::new("/dev/zero"), |_| None).expect_err("no text");
    assert!(refused.to_string().contains("larger than"), "{refused}");
    let one_line = format!("a = 1\n{}\u{1b}[2J = =", "x".repeat(500_000));
    let refused = load(&one_line, &[]).expect_err("no settings");
    assert!(refused.len() < 5_000 && refused.contains("line 2"), "{refused}");
    let coloured = load("name = \"a\" \u{1b}[31m", &[]).expect_err("no settings");
    assert!(!coloured.contains('\u{1b}') && coloured.contains("line 1"), "{coloured}");
}

#[test]
fn environment_variables_are_trimmed_and_empty_ones_are_ignored() {
    let variables =
        [("SYNOD_RPC_LISTEN", " 127.0.0.1:2\n"), ("SYNOD_LOG", " Warning "), ("SYNOD_WEB_LISTEN", "")];
    let config = load("[log]\nlevel = \"debug\"", &variables).expect("valid");
    assert_eq!((config.rpc.listen, config.web.listen), (loopback(2), loopback(9100)));
    assert_eq!(config.log.level, "Warning");
    let config = load("[log]\nlevel = \"debug\"", &[("SYNOD_LOG", "")]).expect("valid");
    assert_eq!(config.log.level, "debug", "nothing is not a level");
    let error = load("", &[("SYNOD_LOG", "verbose")]).expect_err("no level");
    assert!(error.starts_with("SYNOD_LOG=\"verbose\"") && !error.contains("node.toml"), "{error}");
}

#[test]
fn the_error_for_an_address_in_use_names_its_setting() {
    let taken = std::net::TcpListener::bind("127.0.0.1:0").expect("a free port");
    let free: SocketAddr = "127.0.0.1:0".parse().expect("an address");
    let mut config = Config::default();
    config.rpc.listen = free;
    config.web.listen = free;
    config.p2p.listen = vec![free];
    config.check_addresses().expect("the system chooses free ports");
    config.p2p.listen = vec![free, taken.local_addr().expect("bound")];
    let error = config.check_addresses().expect_err("taken").to_string();
    assert!(error.contains("p2p.listen") && error.contains("choose another"), "{error}");
}

#[test]
fn two_listeners_on_one_port_are_rejected_unless_one_is_ipv4_and_one_ipv6() {
    let any: SocketAddr = "127.0.0.1:0".parse().expect("an address");
    let free = synod_network::ports::unused().expect("a free port");
    let mut config = Config::default();
    config.rpc.listen = free;
    config.web.listen = free;
    config.p2p.listen = vec![any];
    let error = config.check_addresses().expect_err("one port").to_string();
    assert!(error.contains("rpc.listen") && error.contains("web.listen has this port"), "{error}");
    config.web.listen = any;
    for order in [["0.0.0.0", "[::]"], ["[::]", "0.0.0.0"]] {
        let port = synod_network::ports::unused().expect("a free port").port();
        let both = order.map(|host| format!("{host}:{port}").parse().expect("an address"));
        config.p2p.listen = both.to_vec();
        config.check_addresses().expect("IPv4 and IPv6 are two listeners");
    }
}

#[test]
fn a_password_from_the_environment_keeps_its_spaces() {
    let password = |given: &str| {
        let config = load("[getwork]\npassword = \"of the file\"", &[("SYNOD_GETWORK_PASSWORD", given)]);
        config.expect("valid").getwork.password.as_str().to_owned()
    };
    assert_eq!(password(" grüne Wiese \r\n"), " grüne Wiese ");
    assert_eq!(password(" "), "of the file");
}

#[test]
fn peers_host_names_and_mining_come_from_the_environment() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let read = |set: &str, value: &str| {
        Config::read_with_env(file.path(), |name| (name == set).then(|| value.to_owned()))
    };
    assert_eq!(read("SYNOD_PEERS", "one, two").unwrap().p2p.peers, ["one", "two"]);
    assert_eq!(read("SYNOD_P2P_ANNOUNCE", "paris:1").unwrap().p2p.announce, ["paris:1"]);
    assert_eq!(read("SYNOD_RPC_HOSTS", "paris").unwrap().rpc.hosts, ["paris"]);
    assert!(read("SYNOD_MINE", "2").is_ok_and(|config| config.mining.enabled && config.mining.threads == 2));
    assert!(read("SYNOD_REWARD_TO", &format!("0x{:040}", 1)).unwrap().mining.reward_to.is_some());
    for name in ["SYNOD_MINE", "SYNOD_REWARD_TO"] {
        assert!(read(name, "yes").unwrap_err().to_string().starts_with(name));
    }
}

#[test]
fn threads_come_from_the_flag_then_the_environment_then_the_file() {
    assert_eq!(load("threads = 3", &[("SYNOD_THREADS", " ")]).expect("valid").threads(), 3);
    let mut config = load("threads = 3", &[("SYNOD_THREADS", "5")]).expect("valid");
    assert_eq!(config.threads(), 5);
    config.apply(Settings { threads: Some(7), ..Settings::default() });
    assert_eq!(config.runtime().expect("a runtime").metrics().num_workers(), 7);
}

#[test]
fn a_top_level_key_inside_a_section_is_explained() {
    let error = load("[log]\nthreads = 4", &[]).expect_err("the section has no such key");
    assert!(error.contains("above the first [section]: move this line"), "{error}");
    let error = load("[log]\ncolour = 4", &[]).expect_err("the section has no such key");
    assert!(!error.contains("above the first [section]"), "{error}");
}

#[test]
fn an_invalid_thread_count_is_rejected_with_the_range() {
    for count in ["0", "257"] {
        let error = load(&format!("threads = {count}"), &[]).expect_err(count);
        assert!(error.contains("threads: must be from 1 to 256"), "{error}");
    }
    for count in ["0", "257", "-1", "all"] {
        let error = load("", &[("SYNOD_THREADS", count)]).expect_err(count);
        assert!(error.contains("SYNOD_THREADS") && error.contains("1 to 256"), "{error}");
    }
}

#[test]
fn rpc_pools_grow_with_the_threads_within_bounds() {
    let pools = |threads| {
        let limits = RpcConfig::default().limits().with_threads(threads);
        (limits.readers, limits.executors, limits.parsers)
    };
    assert_eq!([1, 8, 256].map(pools), [(4, 2, 1), (8, 4, 2), (16, 8, 4)]);
}

#[test]
fn the_call_rate_can_raise_the_loopback_limit_but_not_lower_it() {
    for (calls, expected) in [(9, 20_000), (50_000, 50_000)] {
        let rpc = RpcConfig { calls_per_second: Some(calls), ..RpcConfig::default() };
        assert_eq!(rpc.limits().loopback_rate.per_second, expected);
    }
}
