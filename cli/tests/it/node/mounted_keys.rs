//! Tests a member whose keys are read-only files outside its data directory.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use crate::support::net::Net;

#[test]
fn a_member_with_read_only_keys_rotates_twice_and_then_signs_a_change() {
    // The network has one member, so each final payment proves that this member votes.
    let net = Net::up(&["--ordering", "paxos", "--nodes", "1", "--no-sync"]).0;
    let folder = net.folder(0);
    let member = folder.to_str().unwrap();
    let secrets = net.0.path().join("secrets");
    net.json(&["testnet", "stop", "0"]);
    let config = folder.join("node.toml");
    let keys = "[keys]\nnode = '../../secrets/node'\nvalidator = '../../secrets/validator'\n\
                next_validator = '../../secrets/next'\n";
    let without_keys = fs::read_to_string(&config).unwrap();
    fs::write(&config, format!("{without_keys}\n{keys}")).unwrap();
    fs::create_dir(&secrets).unwrap();
    for name in ["node", "validator"] {
        net.assert_fails_with(&["node", "--check", "--config", config.to_str().unwrap()], "mount it");
        fs::rename(folder.join(format!("{name}.key")), secrets.join(name)).unwrap();
        fs::set_permissions(secrets.join(name), fs::Permissions::from_mode(0o400)).unwrap();
    }
    net.assert_fails_with(&["node", "password", member], "outside this data directory");
    let first_key = fs::read(secrets.join("validator")).unwrap();
    net.json(&["testnet", "start", "0"]);

    for epoch in ["1", "2"] {
        let next = net.json(&["validator", "key", member, "--next"]);
        if epoch == "1" {
            fs::rename(next["file"].as_str().unwrap(), secrets.join("next")).unwrap();
        }
        net.json(&["validator", "replace", "node0", "--key", next["key"].as_str().unwrap()]);
        net.until_fact(0, "epoch", epoch);
        net.pay(0);
    }
    net.json(&["testnet", "down"]);
    net.json(&["testnet", "up"]);
    net.pay(0);

    let path = net.0.path().join("change.json");
    let change = path.to_str().unwrap();
    net.json(&["validator", "set", "block_gas=30000000", "--out", change]);
    let mut unsigned: serde_json::Value = serde_json::from_slice(&fs::read(change).unwrap()).unwrap();
    unsigned["approvals"] = serde_json::json!([]);
    fs::write(change, unsigned.to_string()).unwrap();
    // Commands also find the keys if the node was started with a configuration that is stored elsewhere.
    fs::write(&config, without_keys).unwrap();
    assert_eq!(
        synod_node::identity::KeyPaths::of_folder(&folder).validator_files().unwrap().retired.len(),
        2
    );
    assert_eq!(net.json(&["validator", "sign", change, "--member", member])["approvals"], 1);
    net.json(&["validator", "submit", change]);
    net.until_fact(0, "epoch", "3");

    assert_eq!(fs::read(secrets.join("validator")).unwrap(), first_key);
    assert_eq!(fs::read_dir(&secrets).unwrap().count(), 3);
    assert!(!folder.join("node.key").exists() && !folder.join("validator.key").exists());

    // A retired key must not hide a forgotten mount.
    net.json(&["testnet", "down"]);
    let without_keys = fs::read_to_string(&config).unwrap();
    fs::write(&config, format!("{without_keys}\n{keys}")).unwrap();
    fs::remove_file(secrets.join("validator")).unwrap();
    fs::rename(folder.join("validator.next.key"), folder.join("validator.key")).unwrap();
    net.assert_fails_with(&["node", "--check", "--config", config.to_str().unwrap()], "mount it");

    // Commands find keys that were moved back before the node has started again.
    fs::write(&config, without_keys).unwrap();
    fs::rename(secrets.join("node"), folder.join("node.key")).unwrap();
    net.json(&["validator", "key", member, "--next"]);
}
