//! Tests the wallet's contacts, and renaming and removing accounts.

use synod_types::amount::SYN;

use crate::support::Home;
use crate::support::node::FakeNode;

const LANDLORD: &str = "0x305498f8e08BC65DBacb4514475E01AFbE03f575";
const OTHER: &str = "0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed";

#[test]
fn a_contact_is_paid_by_its_name_and_shown_with_its_address() {
    let node = FakeNode::start();
    let home = Home::connected_to(&node);
    home.run(&["wallet", "contact", "add", "landlord", LANDLORD, "--json"]).json();
    let paid = home.run(&["wallet", "send", "--from", "dev0", "--to", "landlord", "8"]);
    assert!(paid.stderr.contains(&format!("landlord  {LANDLORD}")), "{paid:?}");
    assert!(paid.stdout.starts_with("✓ 8 SYN to landlord"), "{paid:?}");
    let from = ["wallet", "send", "--from", "landlord", "--to", "dev0", "8", "--json"];
    assert_eq!(home.run(&from).error_code(1), "unknown_key");

    home.run(&["wallet", "rename", "landlord", "owner", "--json"]).json();
    let listed = home.run(&["wallet", "contact", "list", "--json"]).json();
    assert_eq!(
        listed["contacts"],
        serde_json::json!([{"name": "owner", "address": LANDLORD, "label": null}])
    );
    home.run(&["wallet", "contact", "remove", "owner", "--json"]).json();
    assert_eq!(home.run(&["wallet", "balance", "owner", "--json"]).error_code(1), "unknown_name");
    assert_eq!(node.payments(), [(0, 8 * SYN)]);
}

#[test]
fn a_name_cannot_refer_to_two_addresses() {
    let node = FakeNode::start();
    let home = Home::connected_to(&node);
    let add = |name, address| home.run(&["wallet", "contact", "add", name, address, "--json"]);
    add("landlord", LANDLORD).json();
    add("landlord", LANDLORD).json();
    assert_eq!(add("landlord", OTHER).error_code(2), "name_taken");
    assert_eq!(add("dev3", OTHER).error_code(2), "bad_name");
    assert_eq!(home.run(&["wallet", "new", "landlord", "--json"]).error_code(2), "name_taken");
    assert_eq!(home.run(&["contract", "add", "landlord", OTHER, "--json"]).error_code(2), "name_taken");

    // An earlier release does not know contacts, and may give the name to a key.
    home.run(&["wallet", "new", "alice", "--json"]).json();
    assert_eq!(add("alice", OTHER).error_code(2), "name_taken");
    let keys = home.folder().join("wallet/keys");
    std::fs::rename(keys.join("alice.json"), keys.join("landlord.json")).unwrap();
    assert_eq!(home.run(&["wallet", "balance", "landlord", "--json"]).error_code(2), "ambiguous_name");
}

#[test]
fn removing_a_funded_account_warns_and_its_key_file_can_be_imported_again() {
    let node = FakeNode::start();
    let home = Home::connected_to(&node);
    let address = home.run(&["wallet", "new", "alice", "--json"]).json()["address"].clone();
    assert_eq!(home.run(&["wallet", "rename", "alice", "savings", "--json"]).json()["address"], address);
    let asked = home.run(&["wallet", "remove", "savings"]);
    assert!(asked.code == 2 && asked.stderr.contains("savings still holds 1000000 SYN"), "{asked:?}");

    let removed = home.run(&["wallet", "remove", "savings", "--yes", "--json"]).json();
    assert_eq!(home.run(&["wallet", "list", "--json"]).json()["accounts"], serde_json::json!([]));
    let import = ["wallet", "import", "back", "--from-file", removed["key_file"].as_str().unwrap(), "--json"];
    assert_eq!(home.run(&import).json()["address"], address);
    node.set_balance(address.as_str().unwrap().parse().unwrap(), 0);
    assert!(home.run(&["wallet", "remove", "back", "--yes", "--json"]).json()["warning"].is_null());
}
